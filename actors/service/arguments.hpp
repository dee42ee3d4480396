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

inline constexpr std::size_t caf_file_bytes_max = std::size_t{16} << 20;

/// Aborts `parse` with a usage error.
[[noreturn]] inline void reject(std::string message) {
  throw early_exit{bad_usage, std::move(message)};
}

/// Returns the rest of the error message for an unknown name. `dashes` is the prefix for the suggested name.
std::string no_such_option(const std::string& name, const declared_options& all, const std::string& dashes);

/// Errors in single settings. The functions below collect them, so that one run shows all, and throw `early_exit` for others.
using problem_list = std::vector<std::string>;

/// Aborts `parse` if there are any.
void reject_all(const problem_list& problems);

/// Adds the lines of a configuration file to `values`, whose entries take precedence.
void read_settings_file(const std::string& path, const declared_options& declared, option_values& values,
                        problem_list& problems);

/// Merges the command line over the --config file, and translates the original server's options into ours. `--check`,
/// `--help` and the like appear under their names.
option_values read_arguments(const std::vector<std::string>& arguments, const declared_options& declared,
                             std::vector<std::string>& caf_arguments, problem_list& problems);

/// Stores each value in its option's target.
void assign_values(const option_values& values, const declared_options& declared, problem_list& problems);

} // namespace kommander::server
