/// Command line of a service.
#pragma once

#include "kommander/service.hpp"

#include <map>
#include <string>
#include <vector>

namespace kommander::server {

/// How to find nodes that the command line does not list.
enum class discovery_kind { none, multicast, dns };

struct options {
  raft_config raft;
  std::vector<node_info> members;       ///< Initial members, or with `join` the members to contact.
  std::map<raft_id, std::string> names; ///< Names of `members`.
  bool join = false;                    ///< True if the node joins an existing cluster.
  discovery_kind discovery = discovery_kind::none;
  multicast_options multicast;
  dns_options dns;
  std::string wal_adapter = "auto"; ///< "memory", or a name for `wal_by_name`.
  std::size_t store_memory_bytes = store_options{}.memory_bytes;
  bool check_only = false; ///< Check the settings and the log, but do not start a node.
  std::string log_file;    ///< File for log lines. Empty: a standard stream.
  std::string log_format = "text";
  std::map<std::string, std::string> texts; ///< For `service::option`.
  std::vector<std::string> caf_arguments;   ///< Left to CAF's own parser.
};

/// Exit status and message for a program that exits before it starts a node.
struct early_exit : std::runtime_error {
  early_exit(int code, const std::string& text) : runtime_error{text}, status{code}, message{text} {}

  int status;
  std::string message;
};

/// Exit status for invalid options.
constexpr int bad_usage = 2;

/// Creates the discovery that the options select, or returns null. DNS discovery probes node ids through `net`.
discovery_ptr select_discovery(const options& x, const transport_ptr& net);

/// Generates server.conf: every option commented out with its default, plus the values that the service needs.
std::string settings_file(const service_definition& definition);

/// Rewrites the setting names in a library message as options: `http_port` becomes `--http-port`.
std::string with_option_names(const std::string& text);

/// Throws `early_exit` for options that have no effect with this state machine, or that endanger its store.
void check_store_options(const options& opts, const service_machine& machine);

/// Parses a command line, which begins with the program's path. Throws `early_exit` on an error, and for --help and
/// --version.
options parse(std::vector<std::string> arguments, const service_definition& definition);

} // namespace kommander::server
