// Resolves nodes and credentials from options, the environment and the configuration file. See docs/operations/kommanderctl.md.
#include "certificate_authority.hpp"
#include "command_line.hpp"
#include "output.hpp"

#include <kommander/text_encoding.hpp>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <sstream>

#include <unistd.h>

namespace ctl {

using namespace kommander;

namespace {

constexpr const char* system_config_path = "/etc/kommander/kommanderctl.conf";

/// `what` prefixes the error message, for example "--private-key".
void require_readable(const std::string& what, const std::string& path) {
  if (::access(path.c_str(), R_OK) == 0)
    return;
  auto error = errno;
  throw wrong_usage(what + ": cannot read " + path + ": " + std::strerror(error)
                    + (error == EACCES ? ". Run the command with sudo, or name your own files with --config" : ""));
}

/// Returns the path of the configuration file, or an empty string if there is none.
std::string find_config_file(command_line& cli) {
  if (!cli.raw.config_file.empty())
    return cli.raw.config_file;
  if (const auto* home = std::getenv("HOME"); home != nullptr && *home != 0)
    if (auto user_config = std::string{home} + "/.config/kommander/kommanderctl.conf";
        ::access(user_config.c_str(), F_OK) == 0)
      return user_config;
  if (::access(system_config_path, R_OK) == 0)
    return system_config_path;
  if (errno != EACCES)
    return {};
  if (cli.raw.nodes.empty() && ::access(system_config_path, F_OK) == 0)
    return system_config_path; // the default node may belong to another cluster
  cli.out.connection.advice =
    std::string{"This user cannot read "} + system_config_path + ". If that file names the cluster, use sudo.";
  return {};
}

std::vector<std::string> configurable_names(const CLI::App& app) {
  std::vector<std::string> names{"timeout"};
  for (const auto* option : app.get_options())
    if (option->get_group() == connection_group && option->get_lnames().front() != "config")
      names.push_back(option->get_lnames().front());
  return names;
}

void apply_config_file(CLI::App& app, const std::string& path) {
  require_readable("the configuration file", path);
  auto lines = value_or_exit(read_config_file(path), exit_status::wrong_usage);
  const auto names = configurable_names(app);
  // A token determines the caller's identity, so the file's token must not override a command-line certificate.
  auto has_own_certificate = app.count("--certificate") > 0;
  for (const auto& each : lines) {
    if (!std::ranges::contains(names, each.name)) {
      auto suggestion = similar_name(each.name, names);
      throw wrong_usage(
        each.rejection("is not an option of this file. ").message
        + (suggestion.empty() ? "See \"Connection\" in: kommanderctl --help" : "Did you mean " + suggestion + "?"));
    }
    auto* option = app.get_option("--" + each.name);
    value_or_exit(each.check(option->get_option_text() == "FILE"), exit_status::wrong_usage);
    if (option->count() > 0
        || (has_own_certificate && (each.name == "token-file" || each.name.starts_with("private-key"))))
      continue;
    try {
      option->add_result(option->get_option_text() == "FILE" ? each.path() : each.value)->run_callback();
    } catch (const CLI::ParseError& error) {
      throw wrong_usage(each.rejection(std::string{"is wrong: "} + error.what()).message);
    }
  }
}

std::string read_token(const std::string& path) {
  auto line = read_first_line(path);
  if (!line)
    throw wrong_usage("--token-file: " + path + " " + line.error().message);
  std::string token;
  if (!(std::istringstream{*line} >> token))
    throw wrong_usage("--token-file: " + path + " has no token in its first line");
  return token;
}

void choose_security(security_config& security) {
  // The node would just close the connection without saying why.
  if (auto expiry = certificate_expiry(security.certificate_file); expiry && *expiry < std::time(nullptr))
    throw wrong_usage("--certificate: " + security.certificate_file + " expired on " + format_date(*expiry)
                      + ". Make a new one: kommanderctl credential add DIRECTORY NAME --renew");
  security.mode = !security.shared_secret_file.empty() ? auth_mode::shared_secret
                  : !security.certificate_file.empty() ? auth_mode::mutual_tls
                                                       : auth_mode::disabled;
  auto checks_nodes = !security.pinned_certificates.empty() || !security.ca_file.empty();
  if (checks_nodes && !security.require_tls) // pins and CAs have no effect without TLS
    security.require_tls = true;
}

} // namespace

void configure_connection(command_line& cli) {
  auto& connection = cli.out.connection;
  // Ignoring the old variable could silently switch TLS off.
  if (const auto* old = std::getenv("KOMMANDER_AUTHORITIES");
      old != nullptr && *old != 0 && cli.app.count("--ca-file") == 0)
    throw wrong_usage("the variable KOMMANDER_AUTHORITIES has been renamed: use KOMMANDER_CA_FILE");
  if (auto path = find_config_file(cli); !path.empty()) {
    apply_config_file(cli.app, path);
    if (path != "/dev/null")
      connection.advice = "The command uses the options in " + path + ". To ignore them: --config /dev/null";
  } else if (connection.advice.empty()) {
    connection.advice =
      "For a cluster of kommanderctl init, set KOMMANDER_CONFIG to DIRECTORY/clients/admin/kommanderctl.conf.";
  }
  for (const auto* option : cli.app.get_options())
    if (option->get_option_text() == "FILE" && option->count() > 0 && !option->results().back().empty())
      require_readable(option->get_name(), option->results().back());
  for (const auto& item : cli.raw.nodes) {
    auto text = CLI::detail::trim_copy(item);
    auto node = parse_endpoint(text.substr(text.find('@') + 1)); // also accept name@host:port
    if (!node)
      throw wrong_usage("--node: " + node.error().message);
    connection.nodes.push_back(*node);
  }
  if (connection.nodes.empty())
    connection.nodes.push_back({"127.0.0.1", 7101});
  if (!cli.raw.token_file.empty())
    connection.security.token = read_token(cli.raw.token_file);
  choose_security(connection.security.security);
}

} // namespace ctl
