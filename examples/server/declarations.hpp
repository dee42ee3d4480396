/// The options of kommander-server, for the command line and the configuration file.
#pragma once

#include "options.hpp"

#include <CLI/CLI.hpp>

namespace server {

/// Environment variable with the secret, used if the command line names none.
constexpr const char* secret_variable = "KOMMANDER_NODE_SHARED_SECRET";

/// Values that `options` has in another form.
struct command_line {
  std::string initial_cluster;
  std::string join;
  std::string discovery = "static";
  std::string discovery_key_file;
  std::uint16_t discovery_port = 0;
};

/// Declares all options. They write into `line` and `out`.
void declare_all(CLI::App& app, command_line& line, options& out);

/// Returns the help without the advanced settings.
std::string short_help(CLI::App& app);

} // namespace server
