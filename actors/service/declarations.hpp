/// The options of a service, for the command line and the configuration file.
#pragma once

#include "actors/service/options.hpp"

#include <functional>

namespace kommander::server {

/// Environment variable that holds the shared secret if no option provides one.
constexpr const char* secret_variable = "KOMMANDER_NODE_SHARED_SECRET";

/// Heading of the application's own options in the help.
constexpr const char* application_group = "Application";

/// Raw values that must be converted before they go into `options`.
struct command_line {
  std::string discovery = "static";
  std::string discovery_key_file;
  std::uint16_t discovery_port = 0;
};

enum class value_kind { single, flag, list, path };

struct declared_option {
  std::string name;  ///< Without its dashes.
  std::string value; ///< Placeholder in the help, for example "FILE".
  std::string text;
  std::string default_value; ///< Empty: none.
  /// Stores a value. Returns an empty string, or an error message that is to follow the option's name.
  std::function<std::string(const std::string&)> assign;
  value_kind kind = value_kind::single;
  std::string group = {};
};

using declared_options = std::vector<declared_option>;

/// Returns one option for each setting, in the order of `all_settings`. They write into `raft`.
declared_options declare_settings(raft_config& raft);

/// Returns all options allowed in a configuration file, ordered by group. They write into `line` and `out`.
declared_options declare_all(command_line& line, options& out, const service_definition& definition);

/// Returns the text of --help-all, or that of --help.
std::string help_text(const std::string& program, const service_definition& definition, bool is_long);

} // namespace kommander::server
