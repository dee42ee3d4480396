/// Command line of kommanderctl.
#pragma once

#include "cluster_connection.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace ctl {

/// Options of the key-value commands. The key or prefix is in `options::key`.
struct key_options {
  std::optional<std::string> value;      ///< Put: the value. "-": standard input.
  std::string file;                      ///< Put: file with the value.
  std::optional<std::uint64_t> expected; ///< Revision that the key must have. 0: the key must be absent.
  std::chrono::milliseconds ttl{0};      ///< TTL of a new lease. 0: no lease, or the default of `lock`.
  std::string idempotency_key;
  bool keys_only = false;                        ///< True if `list` omits the values.
  bool exact = false;                            ///< True if `watch` matches one key instead of a prefix.
  std::string position;                          ///< Position after which `watch` resumes. Empty: now.
  std::optional<std::chrono::milliseconds> wait; ///< Maximum wait for a lock. Unset: unlimited.
  std::vector<std::string> command;              ///< Lock: the program and its arguments.
  bool is_prefix = false;                        ///< True if `del` removes all keys with a prefix.
};

/// Options of the durable actor commands.
struct actor_options {
  std::string type;                              ///< Empty: all types.
  std::string name;                              ///< The actor. List: the name to start after.
  std::string kind;                              ///< Problem kind to list. Empty: all kinds.
  std::string section;                           ///< Section to show in full. Empty: the first page of each.
  std::vector<std::string> problems;             ///< Ids to retry or to delete.
  std::string repair;                            ///< Name of the repair.
  std::map<std::string, std::string> parameters; ///< Query parameters of the repair.
  bool resumes_all = false;                      ///< True to resume a type's suspended actors along with it.
  bool shows_states = false;                     ///< True if `list` and `find` add the state of each actor.
};

/// Options of `actor find`. The actor type is in `actor_options`.
struct find_options {
  std::string index;
  std::vector<std::string> values; ///< Of the leading fields.
  std::string from;                ///< Lowest value of the next field. Empty: unlimited.
  std::string until;               ///< End of its values, exclusive. Empty: unlimited.
  bool reverse = false;
  bool only_duplicates = false;
  bool prints_total = false; ///< True to print the number of matching entries instead of the names.
};

/// Options of `actor send-all`. The actor type is in `actor_options`, and the message's fields are in `options::text`.
struct send_all_options {
  std::string message;              ///< Type of the message.
  std::string job_file;             ///< Holds the list of actors, and the progress.
  std::string input;                ///< File with the actors. "-": standard input. Empty: all actors of the type.
  std::uint32_t parallel = 32;      ///< Requests in flight.
  std::uint64_t failures_max = 100; ///< A run stops once this many of its messages were not applied. 0: unlimited.
};

/// Where `backup salvage` ends the partitions.
enum class salvage_cut {
  unchosen,   ///< Fails if the two below keep different writes.
  consistent, ///< All at one time, which may drop writes that have survived.
  latest,     ///< Each at its last surviving entry.
};

/// Options of `backup export`.
struct export_options {
  std::string output;            ///< A new file, or a new directory for JSON lines.
  std::string format = "sqlite"; ///< "sqlite" or "jsonl".
};

/// Options of `init` and `credential`, which work on the cluster directory.
struct directory_options {
  std::string path;
  std::vector<std::string> nodes;      ///< Each is "name@host", "name@host:port" or, for a renewal, "name".
  std::vector<std::string> host_names; ///< Further names for all node certificates.
  bool writes_secret = false;          ///< True to create the directory for a Kubernetes Secret.
  std::uint16_t client_port = 7101;    ///< Client port of the first node on each host.
  std::uint16_t http_port = 8080;      ///< HTTP port of the first node on each host.
  std::string password_file;           ///< Password file for the CA key. Empty: the key is unencrypted.
  bool adds = false;                   ///< True to add the nodes to an existing cluster.
  bool renews = false;                 ///< True to reissue the certificates or tokens of existing nodes or credentials.
  bool adds_ca = false;                ///< True to create a new CA, which signs from now on.
  bool removes_old = false;            ///< True to keep only the newest CA or token.
  std::string name;                    ///< Name of a credential.
  std::string permission;
  std::vector<std::string> proofs; ///< "certificate" and "token".
  std::vector<std::string> prefixes;
  std::vector<std::string> actors;
  bool inspects = false; ///< True to add the grant `inspect`.
};

/// Options and arguments of all commands. A command uses those that it declares.
struct options {
  connection_options connection;
  bool json = false;
  bool yes = false;                          ///< True to skip confirmation prompts.
  std::vector<std::string> nodes;            ///< Names or numbers of members, for can-stop.
  bool waits = false;                        ///< True if can-stop polls until `timeout`.
  std::chrono::milliseconds timeout{60'000}; ///< Maximum time to wait for an operation without progress.

  std::optional<std::uint64_t> partition;
  std::uint64_t other = 0; ///< Merge: the source. Split: the new partition. Create: its id. 0: the next free id.
  std::uint64_t operation = 0;
  std::uint32_t factor = 0; ///< Number of replicas.
  std::string node;         ///< Name or number of a member.
  std::string zone;         ///< Prefer: zone of the leaders.
  bool on = false;          ///< Maintenance: true to enter it, false to leave it.
  bool clears = false;      ///< Prefer: true to clear the preference.
  std::string type;         ///< Type of a proposal.
  std::string text;         ///< Payload of a proposal or a query, or ticket of a decision.
  std::string key;          ///< Key of a proposal, a decision or a query. Empty: none.
  bool manual = false;      ///< True if a proposal waits for a decision.
  kommander::read_policy policy = kommander::read_policy::leader;
  std::uint32_t boundary = kommander::any_key;
  std::optional<std::pair<std::uint32_t, std::uint32_t>> keys;
  bool application_moves_data = false;
  bool allow_unowned_keys = false;

  std::chrono::milliseconds interval{2000}; ///< Refresh interval of `top`.
  std::uint64_t pages = 0;                  ///< Refreshes of `top`. 0: unlimited on a terminal, otherwise one.

  std::uint64_t lines = 0;       ///< Maximum lines of `events`, `log`, `list` and `watch`. 0: unlimited.
  std::uint64_t first_index = 0; ///< First entry of `log`. 0: the oldest retained one.
  bool follows = false;          ///< True if `log` waits for new entries.

  std::string target_adapter = "segment"; ///< Backend that `disk copy` converts to.
  std::string wal_adapter = "auto";       ///< Backend name for `wal_by_name`.
  std::string data_dir;
  kommander::raft_id survivor;                ///< Node that owns the log.
  std::vector<kommander::named_node> members; ///< Voters of a cluster without a majority, or of a restored one.
  std::string reason;
  std::string directory;   ///< Directory of a backup or an archive. "-": standard input or output.
  std::uint64_t until = 0; ///< Time to restore to, in milliseconds since 1970. 0: the latest.
  std::optional<std::chrono::milliseconds> keep; ///< How far an archive must reach back. Unset: it keeps everything.
  salvage_cut cut = salvage_cut::unchosen;
  bool force = false;
  bool drop_results = false;
  key_options store;
  actor_options actors;
  find_options find;
  send_all_options send_all;
  export_options exported;
  directory_options setup;

  void (*run)(const options&) = nullptr; ///< The command. Throws `command_exit` unless it succeeds.
};

/// Throws `command_exit` on a usage error, and for built-in output such as the help.
options parse(int argc, char** argv);

} // namespace ctl
