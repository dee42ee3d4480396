#include "net/security/credentials.hpp"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <sstream>

#include "actors/common/byte_order.hpp"
#include "kommander/text_encoding.hpp"
#include "net/security/certificate.hpp"
#include "net/security/keys.hpp"

namespace kommander::net {

namespace {

constexpr std::size_t credentials_bytes_max = std::size_t{1} << 20;
constexpr std::size_t credential_name_bytes_max = 64;
constexpr std::string_view wildcard_credential_name = "*";
constexpr std::size_t token_bytes_min = 16;
constexpr std::string_view short_token_marker = "short"; ///< No hash has this form.

/// "anonymous" is reserved for the callers of a node without authentication.
bool is_credential_name(std::string_view name) {
  auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_'
           || c == '.' || c == '@';
  };
  return !name.empty() && name.size() <= credential_name_bytes_max && std::ranges::all_of(name, is_allowed)
         && name != "anonymous";
}

/// The following functions return the violated rule, or an empty string. A word may be a misplaced token, so errors
/// quote very little of it.
std::string add_hash(std::string_view key, std::string_view value, std::vector<std::string>& to) {
  auto hash = parse_pin(value);
  if (!hash)
    return std::string{key}
           + " needs the 64 hexadecimal digits of a SHA-256, for example from: printf %s TOKEN | sha256sum";
  to.push_back(to_text(*hash));
  return {};
}

std::string parse_credential_attribute(std::string_view word, credential& to) {
  auto key = word.substr(0, word.find('='));
  auto value = word.substr(std::min(key.size() + 1, word.size()));
  if (key == "token-sha256")
    return add_hash(key, value, to.tokens);
  if (key == "certificate-sha256")
    return add_hash(key, value, to.certificates);
  if ((key == "prefix" && value.contains("/,")) || (key == "actor" && value.contains(',')))
    return "\"" + escaped(value) + "\" has a comma, but is read as one value: write " + std::string{key}
           + "= before each";
  if (key == "prefix" && !value.ends_with('/'))
    return "the prefix \"" + escaped(value) + "\" must end with '/', because the keys of one key group change together";
  if (key == "prefix")
    to.prefixes.emplace_back(value);
  else if (key == "actor")
    to.actors.emplace_back(value);
  else if (word == "inspect")
    to.inspects = true;
  else if (word == "certificate")
    to.matches_common_name = true;
  else
    return "the word that begins with \"" + escaped(key.substr(0, 6))
           + "\" is unknown: use certificate, certificate-sha256=HEX, token-sha256=HEX, prefix=PREFIX/, actor=TYPE or "
             "inspect";
  return {};
}

std::string validate_credential(const credential& x) {
  auto has_proof = x.matches_common_name || !x.tokens.empty() || !x.certificates.empty();
  if (x.name == wildcard_credential_name && x.permission == access_level::administer)
    return "callers that are not listed cannot administer: give * at most the permission write";
  if (x.name == wildcard_credential_name && x.backs_up)
    return "callers that are not listed cannot take backups: give the permission backup to a named credential";
  if (x.name == wildcard_credential_name && has_proof)
    return "* stands for the callers that are not listed: give it no token and no certificate";
  if (x.name != wildcard_credential_name && !has_proof)
    return "the credential has no proof: add certificate, certificate-sha256=HEX or token-sha256=HEX";
  if ((!x.prefixes.empty() || !x.actors.empty()) && x.permission != access_level::read
      && x.permission != access_level::write)
    return std::string{x.prefixes.empty() ? "an actor pattern" : "a prefix"}
           + " limits only the permissions read and write, but the permission is "
           + std::string{to_string(x.permission)};
  if (x.inspects && x.permission < access_level::read)
    return "inspect needs at least the permission read, but the permission is " + std::string{to_string(x.permission)};
  auto valid = check_actor_patterns(x.actors);
  return valid ? std::string{} : valid.error().message;
}

std::string read_credential(const std::vector<std::string>& words, credential& to) {
  to.name = words[0];
  if (to.name != wildcard_credential_name && !is_credential_name(to.name))
    return "a name has 1 to 64 letters, digits, '-', '_', '.' and '@', and is not \"anonymous\"";
  std::string_view level = words.size() > 1 ? std::string_view{words[1]} : std::string_view{};
  to.backs_up = level == "backup";
  if (to.backs_up)
    level = to_string(access_level::monitor);
  while (to.permission != access_level::administer && level != to_string(to.permission))
    to.permission = static_cast<access_level>(static_cast<int>(to.permission) + 1);
  if (level != to_string(to.permission))
    return "the second word must be the permission: none, monitor, read, write, backup or administer";
  for (const auto& word : std::span{words}.subspan(2))
    if (auto violation = parse_credential_attribute(word, to); !violation.empty())
      return violation;
  return validate_credential(to);
}

/// Each name, token and certificate may appear on only one line, so that line order does not matter.
std::string check_duplicates(const credential& x, std::set<std::string>& seen) {
  if (!seen.insert("name " + x.name).second)
    return "an earlier line has the name " + x.name + ": put all its proofs on one line";
  for (const auto* hashes : {&x.tokens, &x.certificates})
    for (const auto& hash : *hashes)
      if (!seen.insert(hash).second)
        return "the file already has this token or certificate: give each credential its own";
  return {};
}

std::string credentials_digest_of(const std::map<std::string, credential, std::less<>>& all) {
  std::string text;
  for (const auto& [name, x] : all) {
    text += name + ' ' + std::string{to_string(x.permission)} + (x.matches_common_name ? " certificate" : "");
    for (const auto* words : {&x.tokens, &x.certificates, &x.prefixes}) {
      for (const auto& word : std::set<std::string>{words->begin(), words->end()})
        text += ' ' + word;
      text += '\n';
    }
    // Nodes of different releases compare this digest, so its input must not change.
    for (const auto& pattern : std::set<std::string>{x.actors.begin(), x.actors.end()})
      text += " actor=" + pattern + '\n';
    if (x.inspects)
      text += " inspect\n";
    if (x.backs_up)
      text += " backup\n";
  }
  return token_hash(text).substr(0, 16);
}

failure_or<std::string> read_credentials_file(const std::string& file) {
  std::error_code failed;
  std::ignore = std::filesystem::file_size(file, failed); // rejects a pipe, which would block
  if (failed)
    return invalid_argument("it cannot be read: " + failed.message());
  auto text = read_text_file(file, credentials_bytes_max);
  return text ? text : invalid_argument("it " + text.error().message);
}

/// A certificate keeps its name, and thus its sessions (`owner_number`), when a cluster gets its first credentials
/// file.
std::string unlisted_name_of(const layer_peer& peer, bool is_name_taken) {
  if (!peer.authenticated)
    return "*anonymous";
  if (peer.fingerprint.empty())
    return "*holder of the secret";
  if (peer.client && !is_name_taken && is_credential_name(peer.common_name))
    return "*" + peer.common_name;
  return (peer.client ? "*unlisted " : "*node ") + peer.common_name;
}

auth_result unauthenticated_caller(const std::string& address, std::string problem) {
  return {{"*no credential", address}, std::move(problem)};
}

} // namespace

failure_or<std::vector<credential>> parse_credentials(std::string_view text) {
  std::vector<credential> all;
  std::set<std::string> seen;
  std::istringstream lines{std::string{text}};
  std::size_t number = 0;
  for (std::string line; ++number, std::getline(lines, line);) {
    std::vector<std::string> words;
    std::istringstream in{line};
    for (std::string word; in >> word && !word.starts_with('#');)
      words.push_back(word);
    if (words.empty())
      continue;
    auto violation = read_credential(words, all.emplace_back());
    if (violation.empty())
      violation = check_duplicates(all.back(), seen);
    if (!violation.empty())
      return invalid_argument("has an error on line " + std::to_string(number) + ": " + violation);
  }
  if (all.empty()) // an editor may be writing the file
    return invalid_argument("it has no credential: add one, or the line \"* none\" to reject all callers");
  return all;
}

std::string token_hash(std::string_view token) {
  key_array hash{};
  return hash_of({token}, hash) ? to_text(hash) : "no hash";
}

std::string proof_of_token(std::string_view token) {
  if (token.empty())
    return {};
  return token.size() < token_bytes_min ? std::string{short_token_marker} : token_hash(token);
}

struct access_control::credential_table {
  std::string text;
  std::string digest = {};
  std::map<std::string, credential, std::less<>> by_name = {};
  std::map<std::string, const credential*> by_token = {}, by_certificate = {};

  [[nodiscard]] const credential* named(std::string_view name) const {
    auto found = by_name.find(name);
    return found != by_name.end() ? &found->second : nullptr;
  }

  [[nodiscard]] const credential* of(const layer_peer& peer) const {
    if (!peer.authenticated || peer.fingerprint.empty())
      return nullptr;
    if (auto found = by_certificate.find(peer.fingerprint); found != by_certificate.end())
      return found->second;
    const auto* found = peer.client ? named(peer.common_name) : nullptr;
    return found != nullptr && found->matches_common_name ? found : nullptr;
  }
};

access_control::access_control(const security_config& config, std::shared_ptr<audit_trail> audit)
  : mode_{config.mode},
    file_{config.credentials_file},
    audit_{std::move(audit)},
    reader_{"it", [file = file_] { return read_credentials_file(file); }} {}

failure_or<std::shared_ptr<access_control>> access_control::open(const security_config& config,
                                                                 std::shared_ptr<audit_trail> audit,
                                                                 std::shared_ptr<const cluster_format> format) {
  std::shared_ptr<access_control> opened{new access_control{config, std::move(audit)}};
  opened->format_ = std::move(format);
  if (auto read = opened->read_file(); !read)
    return read.error();
  return opened;
}

/// Compares the content, because a change may leave the file's timestamps the same.
failure_or<done> access_control::read_file() {
  if (file_.empty()) {
    audit_->set_credentials_digest(file_, "none", 0);
    return done{};
  }
  auto failed = [this](const failure& reason) {
    return invalid_argument("credentials_file is \"" + file_ + "\", but " + reason.message);
  };
  auto text = table_ ? reader_.read() : read_credentials_file(file_); // a slow disk must not fail the start
  if (!text)
    return failed(text.error());
  if (!table_ || table_->text != *text) {
    auto parsed = parse_credentials(*text);
    if (!parsed)
      return failed(parsed.error());
    auto next = std::make_shared<credential_table>(credential_table{std::move(*text)});
    for (const auto& each : *parsed) {
      const auto* stored = &next->by_name.emplace(each.name, each).first->second;
      for (const auto& token : each.tokens)
        next->by_token.emplace(token, stored);
      for (const auto& certificate : each.certificates)
        next->by_certificate.emplace(certificate, stored);
    }
    next->digest = credentials_digest_of(next->by_name);
    table_ = std::move(next);
    for (const auto& [id, changed] : listeners_)
      changed();
  }
  audit_->set_credentials_digest(file_, table_->digest, table_->by_name.size());
  return done{};
}

std::shared_ptr<const access_control::credential_table> access_control::current_table(clock::time_point now) {
  std::scoped_lock guard{mutex_};
  if (now >= next_reload_) {
    next_reload_ = now + reload_interval;
    if (auto read = read_file(); !read)
      audit_->set_credentials_problem(file_, read.error().message);
  }
  return table_;
}

void access_control::on_change(std::uint64_t id, std::function<void()> changed) {
  std::scoped_lock guard{mutex_};
  if (changed)
    listeners_[id] = std::move(changed);
  else
    listeners_.erase(id);
}

/// Stored keys depend on the hash, so it must never change. A certificate keeps its keys when the file begins to list it.
auth_result access_control::identify(const presented_credentials& proof, clock::time_point now) {
  auto found = authenticate(proof, now);
  std::string_view name = found.sender.name;
  auto has_credentials = !file_.empty() || mode_ != auth_mode::disabled;
  found.sender.format = format_ ? format_->value.load() : 0;
  if (has_credentials && found.sender.format >= key_owner_format)
    found.sender.key_owner = hash64(name.substr(name.starts_with(wildcard_credential_name) ? 1 : 0)) | 1;
  return found;
}

auth_result access_control::authenticate(const presented_credentials& proof, clock::time_point now) {
  if (file_.empty() && !proof.user_refusal.empty())
    return unauthenticated_caller(proof.address, proof.user_refusal);
  if (file_.empty() && mode_ == auth_mode::disabled)
    return {{"*anonymous", proof.address, access_level::administer}, {}};
  auto table = current_table(now);
  auto as = [&](const credential& x) {
    return auth_result{{x.name, proof.address, x.permission, x.prefixes, x.actors, x.inspects, x.backs_up}, {}};
  };
  if (!proof.token.empty()) {
    if (!table)
      return unauthenticated_caller(proof.address, "the node knows no tokens, because it has no credentials file");
    if (proof.token == short_token_marker)
      return unauthenticated_caller(proof.address, "the token has fewer than 16 characters, so it is invalid. Create a "
                                                   "valid one with kommanderctl credential add");
    auto found = table->by_token.find(proof.token);
    return found != table->by_token.end()
             ? as(*found->second)
             : unauthenticated_caller(proof.address, "the token is wrong, or is not in this node's credentials file");
  }
  if (const auto* found = table ? table->of(proof.peer) : nullptr)
    return as(*found);
  const auto* wildcard = table ? table->named(wildcard_credential_name) : nullptr;
  if (!proof.peer.authenticated && (mode_ != auth_mode::disabled || wildcard == nullptr))
    return unauthenticated_caller(proof.address,
                                  mode_ == auth_mode::mutual_tls
                                    ? "the request needs a certificate or a token from the credentials file"
                                    : "the request needs a token from the credentials file");
  auto unlisted =
    as(wildcard != nullptr ? *wildcard : credential{{}, table ? access_level::none : access_level::write});
  unlisted.sender.name = unlisted_name_of(proof.peer, table && table->named(proof.peer.common_name) != nullptr);
  return unlisted;
}

std::string missing_permission(const caller& sender, access_level needed, bool checks_keys, bool checks_actors) {
  auto is_unlisted = sender.name.starts_with(wildcard_credential_name);
  auto lacks_permission = sender.permission < needed;
  auto is_checked = (checks_keys && !sender.prefixes.empty()) || (checks_actors && !sender.actors.empty());
  if (!lacks_permission && (!sender.is_limited() || is_checked || needed < access_level::read))
    return {};
  auto subject = is_unlisted ? "the caller (" + sender.name.substr(1) + ") is not in the node's credentials file, and"
                             : "the credential " + sender.name;
  if (!lacks_permission && checks_actors)
    return subject + " is limited to key prefixes, but this request is for durable actors: give it actor=TYPE";
  if (!lacks_permission && sender.prefixes.empty())
    return subject + " is limited to durable actors, but this request can reach other data: use another credential";
  if (!lacks_permission)
    return subject
           + " is limited to key prefixes, but this request can reach any key: use a credential without prefixes";
  return subject + " has the permission " + (sender.backs_up ? "backup" : std::string{to_string(sender.permission)})
         + ", but this request needs " + std::string{to_string(needed)} + ": use another credential, or "
         + (is_unlisted ? "add this one to the file" : "raise its permission in the credentials file");
}

bool keeps_permissions(const caller& before, const caller& now) {
  if ((before.may_inspect() && !now.may_inspect()) || (before.may_back_up() && !now.may_back_up()))
    return false;
  return before.permission == access_level::none
         || (now.permission >= before.permission && now.prefixes == before.prefixes && now.actors == before.actors);
}

std::uint64_t owner_number(const caller& sender) {
  key_array hash{};
  auto name = std::string_view{sender.name}.substr(sender.name.starts_with(wildcard_credential_name) ? 1 : 0);
  if (!hash_of({"kommander owner ", name}, hash))
    throw std::bad_alloc{}; // the only possible cause; a fallback number would expose another caller's sessions
  return std::max<std::uint64_t>(read_big_endian(view_of(hash).substr(0, 8)), 1);
}

} // namespace kommander::net
