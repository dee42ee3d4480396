/// `credential`: changes the file of credentials in the folder of a cluster, and makes certificates and tokens.
#include "cluster_folder.hpp"
#include "commands.hpp"
#include "output.hpp"

#include <algorithm>

namespace ctl {

namespace {

constexpr std::string_view token_word = "token-sha256=";

credential_row& listed_credential(cluster_folder& folder, const std::string& name) {
  if (auto* row = folder.find(name); row != nullptr && !row->is_revoked())
    return *row;
  throw ending{exit_status::refused, folder.shown("credentials") + " has no valid credential \"" + name
                                       + "\": see kommanderctl credential list"};
}

credential_row& new_credential(cluster_folder& folder, const folder_options& given) {
  if (given.right.empty())
    throw ending{exit_status::wrong_usage, "a new credential needs --right: monitor, read, write or administer"};
  if ((!given.prefixes.empty() || !given.actors.empty()) && given.right != "read" && given.right != "write")
    throw ending{exit_status::wrong_usage, std::string{given.prefixes.empty() ? "--actor" : "--prefix"}
                                             + " limits only the rights read and write, but the right is "
                                             + given.right};
  auto& row = folder.add(given.name, given.right);
  for (const auto& prefix : given.prefixes) {
    if (!prefix.ends_with('/') || std::ranges::any_of(prefix, [](unsigned char c) { return c <= ' '; }))
      throw ending{exit_status::wrong_usage,
                   "--prefix is \"" + prefix + "\", but must end with '/', and have no blanks"};
    row.words.push_back("prefix=" + prefix);
  }
  if (auto valid = kommander::check_actor_patterns(given.actors); !valid)
    throw ending{exit_status::wrong_usage, valid.error().message};
  for (const auto& pattern : given.actors)
    row.words.push_back("actor=" + pattern);
  return row;
}

credential_row& renewed_credential(cluster_folder& folder, const folder_options& given) {
  if (!given.right.empty() || !given.prefixes.empty() || !given.actors.empty())
    throw ending{exit_status::wrong_usage,
                 "--renew keeps the right and the limits: change them in " + folder.shown("credentials")};
  check_plain_name("the name of the credential", given.name, "-_.@", 64);
  return listed_credential(folder, given.name);
}

value cell_of_texts(const std::vector<std::string>& texts) {
  std::string shown;
  for (const auto& text : texts)
    shown += (shown.empty() ? "" : " ") + text;
  return value::array({texts.begin(), texts.end()}).shown_as(shown);
}

} // namespace

void add_credential(const options& line) {
  const auto& given = line.setup;
  cluster_folder folder{given, false};
  auto& row = given.renews ? renewed_credential(folder, given) : new_credential(folder, given);
  auto had_token = !row.values_of(token_word).empty();
  auto is_asked = [&](const char* proof) { return std::ranges::count(given.proofs, proof) > 0; };
  auto gets_token = given.proofs.empty() ? had_token : is_asked("token");
  auto gets_certificate = given.proofs.empty() ? !given.renews || row.takes_certificate() : is_asked("certificate");
  if (!gets_token && !gets_certificate)
    throw ending{exit_status::refused, given.name + " has only pinned certificates: change them in "
                                         + folder.shown("credentials") + ", or name a new proof with --proof"};
  auto is_changed = gets_token || !row.takes_certificate();
  auto home = folder.shown(folder.home_of(given.name));
  std::string steps;
  if (gets_certificate) {
    folder.give_certificate(row);
    steps += "The certificate of " + given.name + " is in " + home + ", with a configuration for kommanderctl.\n";
  }
  if (gets_token) {
    folder.give_token(row);
    steps += "The token of " + given.name + " is in " + home + "/token.\n";
  }
  steps += is_changed ? folder.credentials_step() : "";
  if (gets_token && had_token)
    steps += "When the client uses the new token, run:\n  kommanderctl credential remove " + given.path + " "
             + given.name + " --old-tokens\n";
  folder.finish(line, steps);
}

void list_credentials(const options& line) {
  cluster_folder folder{line.setup, false};
  table all{{{"NAME", "name"},
             {"RIGHT", "right"},
             {"CERTIFICATE", "certificate"},
             {"UNTIL", "certificate_end"},
             {"TOKENS", "tokens", true},
             {"PREFIXES", "prefixes"},
             {"ACTORS", "actors"}},
            {}};
  for (const auto& row : folder.rows) {
    if (row.words.empty())
      continue;
    auto end = certificate_end(folder.shown(folder.home_of(row.words[0]) + "/client.pem"));
    auto is_near = end && *end - std::time(nullptr) < std::time_t{certificate_days} * 24 * 3600 / 5;
    all.rows.push_back(
      {row.words[0], row.words[1], row.takes_certificate() || !row.values_of("certificate-sha256=").empty(),
       value{end ? day_of(*end) : "", is_near ? tone::warning : tone::plain}, row.values_of(token_word).size(),
       cell_of_texts(row.values_of("prefix=")), cell_of_texts(row.values_of("actor="))});
  }
  if (line.json)
    screen{}.write_json({{"credentials", all.json()}});
  else
    screen{}.write(all);
}

void remove_credential(const options& line) {
  const auto& given = line.setup;
  cluster_folder folder{given, false};
  auto& row = listed_credential(folder, given.name);
  if (given.removes_old) {
    auto tokens = row.values_of(token_word);
    if (tokens.size() < 2)
      throw ending{exit_status::refused, given.name + " has no old token: make a new one with credential add --renew"};
    std::erase_if(row.words,
                  [&](const std::string& x) { return x.starts_with(token_word) && !x.ends_with(tokens.back()); });
    return folder.finish(line, given.name + " has only its newest token.\n" + folder.credentials_step());
  }
  auto administers = [](const credential_row& x) { return !x.words.empty() && x.words[1] == "administer"; };
  if (administers(row) && std::ranges::count_if(folder.rows, administers) == 1)
    throw ending{exit_status::refused, given.name + " is the last credential that administers: add another one first"};
  confirm(line, "Revoke the credential " + given.name + ", and delete its files in " + given.path
                  + "? The data of the cluster stay.");
  folder.revoke(given.name);
  if (std::ranges::all_of(folder.rows, [](const credential_row& x) { return x.words.empty(); }))
    folder.rows.push_back({{"*", "none"}, {}}); // a node refuses a file without credentials, and keeps the old ones
  folder.finish(line, "The credential " + given.name + " is revoked.\n" + folder.credentials_step());
}

} // namespace ctl
