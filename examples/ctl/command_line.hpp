/// The command and option tree, shared by the parser, the help and shell completion.
#pragma once

#include "options.hpp"

#include <CLI/CLI.hpp>

#include <map>

namespace ctl {

/// Options that a configuration file may set, in addition to `timeout`.
inline constexpr const char* connection_group = "Connection";

/// Raw option values, validated after the whole command line is parsed.
struct raw_options {
  std::vector<std::string> nodes;
  std::vector<std::string> members;
  std::string survivor;
  std::string config_file;
  std::string token_file;
};

struct command_info {
  void (*run)(const options&) = nullptr;
  /// Minimum permission. With `none`, the command neither connects nor reads a configuration file.
  kommander::access_level permission = kommander::access_level::none;
  bool allows_backup = false; ///< True if the permission `backup` is enough too.
};

struct command_line {
  /// Declares all commands and options: declarations.cpp.
  command_line();
  command_line(const command_line&) = delete; // the options point into this object

  CLI::App app;
  std::map<const CLI::App*, command_info> commands; ///< Leaf commands only, not objects such as `member`.
  raw_options raw;
  options out;
};

// -- help.cpp ---------------------------------------------------------------------------------------------------------

/// Returns the visible subcommands of `parent`.
std::vector<const CLI::App*> commands_of(const CLI::App& parent);

/// Returns a command's positional arguments, in order.
std::vector<const CLI::Option*> arguments_of(const CLI::App& command);

/// Returns the full name of a command, such as "kommanderctl member list".
std::string command_path(const CLI::App& command);

/// Returns the line that begins with "Usage:".
std::string usage_of(const CLI::App& command);

/// Returns the help for the program, an object or a command, wrapped at 100 columns.
std::string help_of(const command_line& cli, const CLI::App& command);

/// Returns a bash script that completes commands, options and member names.
std::string bash_completion(const CLI::App& app);

// -- configuration.cpp ------------------------------------------------------------------------------------------------

/// Fills `out.connection`. The command line and environment variables take precedence over the configuration file.
/// Throws `command_exit`.
void configure_connection(command_line& cli);

} // namespace ctl
