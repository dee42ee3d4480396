/// Parses the command line and the configuration file of a service.
#pragma once

#include "actors/service/declarations.hpp"

namespace kommander::server {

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

/// Returns the rest of the error message for an unknown name. `dashes` is the prefix for the suggested name.
std::string no_such_option(const std::string& name, const declared_options& all, const std::string& dashes);

/// Adds the lines of a configuration file to `values`, whose entries take precedence. Throws `early_exit` on an error.
void read_settings_file(const std::string& path, const declared_options& declared, option_values& values);

/// Merges the command line over the --config file, and translates the original server's options into ours. `--check`,
/// `--help` and the like appear under their names. Throws `early_exit` on an error.
option_values read_arguments(const std::vector<std::string>& arguments, const declared_options& declared,
                             std::vector<std::string>& caf_arguments);

/// Stores each value in its option's target. Throws `early_exit` on an error.
void assign_values(const option_values& values, const declared_options& declared);

} // namespace kommander::server
