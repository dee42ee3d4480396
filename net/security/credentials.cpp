#include "net/security/credentials.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>

#include "actors/common/byte_order.hpp"
#include "net/security/certificate.hpp"
#include "net/security/keys.hpp"

namespace kommander::net {

namespace {

constexpr std::size_t credentials_bytes_max = std::size_t{1} << 20;
constexpr std::size_t credential_name_bytes_max = 64;
constexpr std::string_view unlisted_name = "*";
constexpr std::size_t token_bytes_min = 16;
constexpr std::string_view short_token = "short"; ///< No hash has this form.

/// "anonymous" names the callers of a node without authentication.
bool is_credential_name(std::string_view name) {
  auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_'
           || c == '.' || c == '@';
  };
  return !name.empty() && name.size() <= credential_name_bytes_max && std::ranges::all_of(name, is_allowed)
         && name != "anonymous";
}

/// Each of these functions returns the broken rule, or an empty text. A word may be a token in the wrong place, so the
/// errors show little of it.
std::string add_hash(std::string_view key, std::string_view value, std::vector<std::string>& to) {
  auto hash = parse_pin(value);
  if (!hash)
    return std::string{key}
           + " needs the 64 hexadecimal digits of a SHA-256, for example from: printf %s TOKEN | sha256sum";
  to.push_back(to_text(*hash));
  return {};
}

std::string add_proof_or_limit(std::string_view word, credential& to) {
  auto key = word.substr(0, word.find('='));
  auto value = word.substr(std::min(key.size() + 1, word.size()));
  if (key == "token-sha256")
    return add_hash(key, value, to.tokens);
  if (key == "certificate-sha256")
    return add_hash(key, value, to.certificates);
  if (key == "prefix" && !value.ends_with('/'))
    return "the prefix \"" + escaped(value) + "\" must end with '/', because the keys of one folder change together";
  if (key == "prefix")
    to.prefixes.emplace_back(value);
  else if (key == "actor")
    to.actors.emplace_back(value);
  else if (word == "certificate")
    to.takes_certificate = true;
  else
    return "the word that begins with \"" + escaped(key.substr(0, 6))
           + "\" is unknown: use certificate, certificate-sha256=HEX, token-sha256=HEX, prefix=FOLDER/ or actor=TYPE";
  return {};
}

std::string broken_rule_of(const credential& x) {
  auto has_proof = x.takes_certificate || !x.tokens.empty() || !x.certificates.empty();
  if (x.name == unlisted_name && x.right == access_right::administer)
    return "callers that are not listed cannot administer: give * at most the right write";
  if (x.name == unlisted_name && has_proof)
    return "* stands for the callers that are not listed: give it no token and no certificate";
  if (x.name != unlisted_name && !has_proof)
    return "the credential has no proof: add certificate, certificate-sha256=HEX or token-sha256=HEX";
  if ((!x.prefixes.empty() || !x.actors.empty()) && x.right != access_right::read && x.right != access_right::write)
    return std::string{x.prefixes.empty() ? "an actor pattern" : "a prefix"}
           + " limits only the rights read and write, but the right is " + std::string{to_string(x.right)};
  auto valid = check_actor_patterns(x.actors);
  return valid ? std::string{} : valid.error().message;
}

std::string read_credential(const std::vector<std::string>& words, credential& to) {
  to.name = words[0];
  if (to.name != unlisted_name && !is_credential_name(to.name))
    return "a name has 1 to 64 letters, digits, '-', '_', '.' and '@', and is not \"anonymous\"";
  while (words.size() > 1 && to.right != access_right::administer && words[1] != to_string(to.right))
    to.right = static_cast<access_right>(static_cast<int>(to.right) + 1);
  if (words.size() < 2 || words[1] != to_string(to.right))
    return "the second word must be the right: none, monitor, read, write or administer";
  for (const auto& word : std::span{words}.subspan(2))
    if (auto broken = add_proof_or_limit(word, to); !broken.empty())
      return broken;
  return broken_rule_of(to);
}

/// One name and one proof belong to one line, so that the order of the lines has no meaning.
std::string repetition_in(const credential& x, std::set<std::string>& seen) {
  if (!seen.insert("name " + x.name).second)
    return "an earlier line has the name " + x.name + ": write all its proofs into one line";
  for (const auto* hashes : {&x.tokens, &x.certificates})
    for (const auto& hash : *hashes)
      if (!seen.insert(hash).second)
        return "the file already has this token or certificate: give each credential its own";
  return {};
}

std::string credentials_digest_of(const std::map<std::string, credential, std::less<>>& all) {
  std::string text;
  for (const auto& [name, x] : all) {
    text += name + ' ' + std::string{to_string(x.right)} + (x.takes_certificate ? " certificate" : "");
    for (const auto* words : {&x.tokens, &x.certificates, &x.prefixes}) {
      for (const auto& word : std::set<std::string>{words->begin(), words->end()})
        text += ' ' + word;
      text += '\n';
    }
    // Without patterns, the digest is that of release 0.9.0, whose nodes compare it during an upgrade.
    for (const auto& pattern : std::set<std::string>{x.actors.begin(), x.actors.end()})
      text += " actor=" + pattern + '\n';
  }
  return token_hash(text).substr(0, 16);
}

failure_or<std::string> credentials_text_of(const std::string& file) {
  std::error_code failed;
  auto size = std::filesystem::file_size(file, failed); // also refuses a pipe, which would block
  if (failed)
    return invalid_argument("it cannot be read: " + failed.message());
  if (size > credentials_bytes_max)
    return invalid_argument("it has " + std::to_string(size)
                            + " bytes, but may have 1 MiB: let callers share credentials");
  std::ifstream in{file, std::ios::binary};
  std::string text(size, '\0');
  if (!in.read(text.data(), static_cast<std::streamsize>(size)))
    return invalid_argument("it cannot be read: allow the node's user to read it");
  return text;
}

/// A certificate keeps its name while a cluster gets its first file, and with it its sessions (see `owner_number`).
std::string unlisted_name_of(const channel_peer& peer, bool is_name_taken) {
  if (!peer.proved)
    return "*anonymous";
  if (peer.fingerprint.empty())
    return "*holder of the secret";
  if (peer.client && !is_name_taken && is_credential_name(peer.common_name))
    return "*" + peer.common_name;
  return (peer.client ? "*unlisted " : "*node ") + peer.common_name;
}

identified stranger_at(const std::string& address, std::string problem) {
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
    auto broken = read_credential(words, all.emplace_back());
    if (broken.empty())
      broken = repetition_in(all.back(), seen);
    if (!broken.empty())
      return invalid_argument("line " + std::to_string(number) + ": " + broken);
  }
  if (all.empty()) // an editor may be writing the file
    return invalid_argument("it has no credential: add one, or the line \"* none\" to refuse all callers");
  return all;
}

std::string token_hash(std::string_view token) {
  key_array hash{};
  return hash_of({token}, hash) ? to_text(hash) : "no hash";
}

std::string proof_of_token(std::string_view token) {
  if (token.empty())
    return {};
  return token.size() < token_bytes_min ? std::string{short_token} : token_hash(token);
}

struct access_control::listing {
  std::string text;
  std::string digest = {};
  std::map<std::string, credential, std::less<>> by_name = {};
  std::map<std::string, const credential*> by_token = {}, by_certificate = {};

  [[nodiscard]] const credential* named(std::string_view name) const {
    auto found = by_name.find(name);
    return found != by_name.end() ? &found->second : nullptr;
  }

  [[nodiscard]] const credential* of(const channel_peer& peer) const {
    if (!peer.proved || peer.fingerprint.empty())
      return nullptr;
    if (auto found = by_certificate.find(peer.fingerprint); found != by_certificate.end())
      return found->second;
    const auto* found = peer.client ? named(peer.common_name) : nullptr;
    return found != nullptr && found->takes_certificate ? found : nullptr;
  }
};

access_control::access_control(const security_config& config, std::shared_ptr<audit_trail> audit)
  : mode_{config.mode},
    file_{config.credentials_file},
    audit_{std::move(audit)} {}

failure_or<std::shared_ptr<access_control>> access_control::open(const security_config& config,
                                                                 std::shared_ptr<audit_trail> audit) {
  std::shared_ptr<access_control> opened{new access_control{config, std::move(audit)}};
  if (auto read = opened->read_file(); !read)
    return read.error();
  return opened;
}

/// Compares the content, because the times of a file can stay the same.
failure_or<done> access_control::read_file() {
  if (file_.empty()) {
    audit_->set_credentials_digest(file_, "none", 0);
    return done{};
  }
  auto failed = [this](const failure& why) {
    return invalid_argument("credentials_file is \"" + file_ + "\", but " + why.message);
  };
  auto text = credentials_text_of(file_);
  if (!text)
    return failed(text.error());
  if (!listed_ || listed_->text != *text) {
    auto parsed = parse_credentials(*text);
    if (!parsed)
      return failed(parsed.error().message.starts_with("line")
                      ? invalid_argument("has a mistake in " + parsed.error().message)
                      : parsed.error());
    auto next = std::make_shared<listing>(listing{std::move(*text)});
    for (const auto& each : *parsed) {
      const auto* stored = &next->by_name.emplace(each.name, each).first->second;
      for (const auto& token : each.tokens)
        next->by_token.emplace(token, stored);
      for (const auto& certificate : each.certificates)
        next->by_certificate.emplace(certificate, stored);
    }
    next->digest = credentials_digest_of(next->by_name);
    listed_ = std::move(next);
    for (const auto& [id, changed] : listeners_)
      changed();
  }
  audit_->set_credentials_digest(file_, listed_->digest, listed_->by_name.size());
  return done{};
}

std::shared_ptr<const access_control::listing> access_control::present(clock::time_point now) {
  std::scoped_lock guard{mutex_};
  if (now >= next_look_) {
    next_look_ = now + reload_interval;
    if (auto read = read_file(); !read)
      audit_->set_credentials_problem(file_, read.error().message);
  }
  return listed_;
}

void access_control::on_change(std::uint64_t id, std::function<void()> changed) {
  std::scoped_lock guard{mutex_};
  if (changed)
    listeners_[id] = std::move(changed);
  else
    listeners_.erase(id);
}

identified access_control::identify(const shown_proof& proof, clock::time_point now) {
  if (file_.empty() && mode_ == auth_mode::disabled)
    return {{"*anonymous", proof.address, access_right::administer}, {}};
  auto listed = present(now);
  auto as = [&](const credential& x) { return identified{{x.name, proof.address, x.right, x.prefixes, x.actors}, {}}; };
  if (!proof.token.empty()) {
    if (!listed)
      return stranger_at(proof.address, "the node knows no tokens, because it has no file of credentials");
    if (proof.token == short_token)
      return stranger_at(proof.address, "the token has fewer than 16 characters, so it counts as wrong. "
                                        "The command kommanderctl credential add makes a valid one");
    auto found = listed->by_token.find(proof.token);
    return found != listed->by_token.end()
             ? as(*found->second)
             : stranger_at(proof.address, "the token is wrong, or is not in this node's file of credentials");
  }
  if (const auto* found = listed ? listed->of(proof.peer) : nullptr)
    return as(*found);
  const auto* others = listed ? listed->named(unlisted_name) : nullptr;
  if (!proof.peer.proved && (mode_ != auth_mode::disabled || others == nullptr))
    return stranger_at(proof.address, mode_ == auth_mode::mutual_tls
                                        ? "the request needs a certificate or a token of the file of credentials"
                                        : "the request needs a token of the file of credentials");
  auto unlisted = as(others != nullptr ? *others : credential{{}, listed ? access_right::none : access_right::write});
  unlisted.sender.name = unlisted_name_of(proof.peer, listed && listed->named(proof.peer.common_name) != nullptr);
  return unlisted;
}

std::string missing_right(const caller& sender, access_right needed, bool checks_keys, bool checks_actors) {
  auto is_unlisted = sender.name.starts_with(unlisted_name);
  auto lacks_right = sender.right < needed;
  auto is_checked = (checks_keys && !sender.prefixes.empty()) || (checks_actors && !sender.actors.empty());
  if (!lacks_right && (!sender.is_limited() || is_checked || needed < access_right::read))
    return {};
  auto subject = is_unlisted
                   ? "the caller (" + sender.name.substr(1) + ") is not in the node's file of credentials, and"
                   : "the credential " + sender.name;
  if (!lacks_right && checks_actors)
    return subject + " is limited to key prefixes, but this request is for durable actors: give it actor=TYPE";
  if (!lacks_right && sender.prefixes.empty())
    return subject + " is limited to durable actors, but this request can reach other data: use another credential";
  if (!lacks_right)
    return subject
           + " is limited to prefixes of keys, but this request can reach any key: use a credential without prefixes";
  return subject + " has the right " + std::string{to_string(sender.right)} + ", but this request needs "
         + std::string{to_string(needed)} + ": use another credential, or "
         + (is_unlisted ? "add this one to the file" : "raise its right in the file of credentials");
}

bool keeps_permissions(const caller& before, const caller& now) {
  return before.right == access_right::none
         || (now.right >= before.right && now.prefixes == before.prefixes && now.actors == before.actors);
}

std::uint64_t owner_number(const caller& sender) {
  key_array hash{};
  auto name = std::string_view{sender.name}.substr(sender.name.starts_with(unlisted_name) ? 1 : 0);
  if (!hash_of({"kommander owner ", name}, hash))
    throw std::bad_alloc{}; // the only cause. Any number would give this caller the sessions of another
  return std::max<std::uint64_t>(read_big_endian(view_of(hash).substr(0, 8)), 1);
}

} // namespace kommander::net
