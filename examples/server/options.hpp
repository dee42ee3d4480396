/// Command line of kommander-server.
#pragma once

#include "data_dir.hpp"

#include <kommander/kommander.hpp>

#include <map>
#include <string>
#include <variant>
#include <vector>

namespace server {

/// How to find nodes that the command line does not list.
enum class discovery_kind { none, multicast, dns };

/// Returns the defaults for the key-value store.
kommander::raft_config store_defaults();

struct options {
  kommander::raft_config raft = store_defaults();
  std::vector<kommander::node_info> members;       ///< Initial members, or with `join` the members to contact.
  std::map<kommander::raft_id, std::string> names; ///< Names of `members`.
  bool join = false;                               ///< True if the node joins an existing cluster.
  discovery_kind discovery = discovery_kind::none;
  kommander::multicast_options multicast;
  kommander::dns_options dns;
  std::string wal_adapter = "auto"; ///< "memory", or a name for `wal_by_name`.
  std::string machine = store_machine;
  std::size_t store_memory_bytes = kommander::store_options{}.memory_bytes;
  bool check_only = false; ///< Check the settings and the log, but do not start a node.
  std::string log_file;    ///< File for log lines. Empty: standard output.
  std::string apply_log;   ///< Directory for one file per partition with the applied entries. Empty: none.
  std::string digest_file; ///< File for hashes of the partitions. Empty: none.
};

/// Exit status and message for a program that exits before it starts a node.
struct early_exit {
  int status = 0;
  std::string message;
};

/// Exit status for invalid options.
constexpr int bad_usage = 2;

/// Creates the discovery that the options select, or returns null. DNS discovery probes node ids through `net`.
kommander::discovery_ptr select_discovery(const options& x, const kommander::transport_ptr& net);

/// Generates server.conf: every option commented out with its default, plus the values that the service needs.
std::string settings_file();

/// Rewrites the setting names in a library message as options: `http_port` becomes `--http-port`.
std::string with_option_names(const std::string& text);

std::variant<options, early_exit> parse(int argc, char** argv);

} // namespace server
