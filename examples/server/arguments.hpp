/// Parses the command line and the configuration file of kommander-server.
#pragma once

#include "declarations.hpp"

namespace server {

/// An option's value and where it came from.
struct option_value {
  std::string text;
  std::string source; ///< Prefix for error messages: "--raft-port", or "server.conf:3: port".
};

/// Keyed by the option name that the help shows.
using option_values = std::map<std::string, option_value>;

/// Aborts `parse` with a usage error.
[[noreturn]] inline void reject(std::string message) {
  throw early_exit{bad_usage, std::move(message)};
}

/// Merges the command line over the --config file, and translates the original server's options into ours. `--check`
/// appears under the name "check". Throws `early_exit` on an error, and for --help and --version.
option_values read_arguments(const std::vector<std::string>& arguments, const declared_options& declared);

} // namespace server
