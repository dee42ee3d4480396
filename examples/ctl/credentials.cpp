/// `credential`: edits the credentials file in a cluster directory, and issues certificates and tokens.
#include "cluster_directory.hpp"
#include "commands.hpp"
#include "output.hpp"

#include <algorithm>

namespace ctl {

namespace {

constexpr std::string_view token_prefix = "token-sha256=";

credential_row& existing_credential(cluster_directory& directory, const std::string& name) {
  if (auto* row = directory.find(name); row != nullptr && !row->is_revoked())
    return *row;
  throw rejection(directory.path_of("credentials") + " has no valid credential \"" + name
                  + "\": see kommanderctl credential list");
}

credential_row& new_credential(cluster_directory& directory, const directory_options& args) {
  if (args.permission.empty())
    throw wrong_usage("a new credential needs --permission: monitor, read, write, backup or administer");
  if ((!args.prefixes.empty() || !args.actors.empty()) && args.permission != "read" && args.permission != "write")
    throw wrong_usage(std::string{args.prefixes.empty() ? "--actor" : "--prefix"}
                      + " limits only the permissions read and write, but the permission is " + args.permission);
  if (args.inspects && (args.permission == "monitor" || args.permission == "backup"))
    throw wrong_usage("--inspect needs at least the permission read, but the permission is " + args.permission);
  auto& row = directory.add(args.name, args.permission);
  if (args.inspects)
    row.words.emplace_back("inspect");
  for (const auto& prefix : args.prefixes) {
    if (!prefix.ends_with('/') || std::ranges::any_of(prefix, [](unsigned char c) { return c <= ' '; }))
      throw wrong_usage("--prefix is \"" + prefix + "\", but must end with '/', and have no spaces");
    if (prefix.contains("/,"))
      throw wrong_usage("--prefix is \"" + prefix + "\", but takes one prefix: repeat the option for each");
    row.words.push_back("prefix=" + prefix);
  }
  value_or_exit(kommander::check_actor_patterns(args.actors), exit_status::wrong_usage);
  for (const auto& pattern : args.actors)
    row.words.push_back("actor=" + pattern);
  return row;
}

credential_row& renewed_credential(cluster_directory& directory, const directory_options& args) {
  if (!args.permission.empty() || !args.prefixes.empty() || !args.actors.empty() || args.inspects)
    throw wrong_usage("--renew keeps the permission and the limits: change them in "
                      + directory.path_of("credentials"));
  validate_name("the name of the credential", args.name, "-_.@", 64);
  return existing_credential(directory, args.name);
}

} // namespace

void add_credential(const options& opts) {
  const auto& args = opts.setup;
  cluster_directory directory{args, false};
  auto& row = args.renews ? renewed_credential(directory, args) : new_credential(directory, args);
  auto had_token = !row.values_of(token_prefix).empty();
  auto is_requested = [&](const char* proof) { return std::ranges::contains(args.proofs, proof); };
  auto gets_token = args.proofs.empty() ? had_token : is_requested("token");
  auto gets_certificate = args.proofs.empty() ? !args.renews || row.accepts_certificate() : is_requested("certificate");
  if (!gets_token && !gets_certificate)
    throw rejection(args.name + " has only pinned certificates: change them in " + directory.path_of("credentials")
                    + ", or name a new proof with --proof");
  auto is_changed = gets_token || !row.accepts_certificate();
  auto home = directory.path_of(directory.directory_of(args.name));
  std::string steps;
  if (gets_certificate) {
    directory.issue_certificate(row);
    steps += "The certificate of " + args.name + " is in " + home + ", with a configuration for kommanderctl.\n";
  }
  if (gets_token) {
    directory.issue_token(row);
    steps += "The token of " + args.name + " is in " + home + "/token.\n";
  }
  steps += is_changed ? directory.credentials_step() : "";
  if (gets_token && had_token)
    steps += "When the client uses the new token, run:\n  kommanderctl credential remove " + args.path + " " + args.name
             + " --old-tokens\n";
  directory.finish(opts, steps);
}

void list_credentials(const options& opts) {
  cluster_directory directory{opts.setup, false};
  table all{{{"NAME", "name"},
             {"PERMISSION", "permission"},
             {"CERTIFICATE", "certificate"},
             {"EXPIRES", "certificate_expiry"},
             {"TOKENS", "tokens", true},
             {"PREFIXES", "prefixes"},
             {"ACTORS", "actors"},
             {"INSPECT", "may_inspect"}}};
  for (const auto& row : directory.rows) {
    if (row.words.empty())
      continue;
    auto expiry = certificate_expiry(directory.path_of(directory.directory_of(row.words[0]) + "/client.pem"));
    auto expires_soon = expiry && *expiry - std::time(nullptr) < std::time_t{certificate_validity_days} * 24 * 3600 / 5;
    auto may_inspect =
      row.words[1] == "administer" || std::count(row.words.begin() + 2, row.words.end(), "inspect") > 0;
    all.rows.push_back({row.words[0], row.words[1],
                        row.accepts_certificate() || !row.values_of("certificate-sha256=").empty(),
                        value{expiry ? format_date(*expiry) : "", expires_soon ? tone::warning : tone::plain},
                        row.values_of(token_prefix).size(), value::strings(row.values_of("prefix=")),
                        value::strings(row.values_of("actor=")), may_inspect});
  }
  print_result(opts, {{"credentials", all.json()}}, all);
}

void remove_credential(const options& opts) {
  const auto& args = opts.setup;
  cluster_directory directory{args, false};
  auto& row = existing_credential(directory, args.name);
  if (args.removes_old) {
    auto tokens = row.values_of(token_prefix);
    if (tokens.size() < 2)
      throw rejection(args.name + " has no old token: make a new one with credential add --renew");
    std::erase_if(row.words,
                  [&](const std::string& x) { return x.starts_with(token_prefix) && !x.ends_with(tokens.back()); });
    return directory.finish(opts, args.name + " has only its newest token.\n" + directory.credentials_step());
  }
  auto administers = [](const credential_row& x) { return !x.words.empty() && x.words[1] == "administer"; };
  if (administers(row) && std::ranges::count_if(directory.rows, administers) == 1)
    throw rejection(args.name + " is the last credential with the permission administer: add another one first");
  confirm(opts, "Revoke the credential " + args.name + ", and delete its files in " + args.path
                  + "? The data of the cluster stay.");
  directory.revoke(args.name);
  if (std::ranges::all_of(directory.rows, [](const credential_row& x) { return x.words.empty(); }))
    directory.rows.push_back({{"*", "none"}, {}}); // nodes reject an empty file and keep the old credentials
  directory.finish(opts, "The credential " + args.name + " is revoked.\n" + directory.credentials_step());
}

} // namespace ctl
