/// Command line of kommanderctl.
#pragma once

#include "session.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace ctl {

/// Options of the commands for the key-value store. Their key or prefix is `options::key`.
struct key_options {
  std::optional<std::string> value;      ///< Put: the value. "-": standard input.
  std::string file;                      ///< Put: file with the value.
  std::optional<std::uint64_t> expected; ///< Revision that the key must have. 0: the key must be absent.
  std::chrono::milliseconds ttl{0};      ///< Length of a new lease. 0: none, or the default of `lock`.
  std::string idempotency_key;
  bool keys_only = false;                        ///< True if `list` leaves the values out.
  bool exact = false;                            ///< True if `watch` has a key instead of a prefix.
  std::string position;                          ///< Place after which `watch` continues. Empty: now.
  std::optional<std::chrono::milliseconds> wait; ///< Maximum wait for a lock. Unset: unlimited.
  std::vector<std::string> command;              ///< Lock: the program and its arguments.
  bool is_prefix = false;                        ///< True if `del` removes all keys with a prefix.
};

/// Options of the commands for durable actors.
struct actor_options {
  std::string type;                  ///< Empty: all types.
  std::string name;                  ///< Show: the actor. List: the name after which the list begins.
  std::string kind;                  ///< Kind of the problems. Empty: all kinds.
  std::vector<std::string> problems; ///< Ids to retry or to delete.
};

/// Options of the commands for the folder of a cluster: `init` and `credential`.
struct folder_options {
  std::string path;
  std::vector<std::string> nodes;   ///< Each is "name@host", "name@host:port" or, for a renewal, "name".
  std::uint16_t client_port = 7101; ///< Port of the first node of each host.
  std::uint16_t http_port = 8080;   ///< The same.
  std::string password_file;        ///< File with the password of the authority's key. Empty: it has none.
  bool adds = false;                ///< True if the nodes join the cluster of the folder.
  bool renews = false;              ///< True if existing nodes or credentials get new proofs.
  bool adds_authority = false;      ///< True if a new authority signs from now on.
  bool removes_old = false;         ///< True if only the newest authority, or the newest token, remains.
  std::string name;                 ///< Name of a credential.
  std::string right;
  std::vector<std::string> proofs; ///< "certificate" and "token".
  std::vector<std::string> prefixes;
  std::vector<std::string> actors;
};

/// Options and arguments of all commands. A command uses those that it declares.
struct options {
  access where;
  bool json = false;
  bool yes = false;                          ///< True if no command asks a question.
  std::vector<std::string> nodes;            ///< Names or numbers of members, for can-stop.
  bool waits = false;                        ///< True if can-stop repeats its question until `timeout`.
  std::chrono::milliseconds timeout{60'000}; ///< Maximum time to wait for an operation without progress.

  std::optional<std::uint64_t> partition;
  std::uint64_t other = 0; ///< Merge: the source. Split: the new partition. Create: its id. 0: the next free id.
  std::uint64_t operation = 0;
  std::uint32_t factor = 0; ///< Number of replicas.
  std::string node;         ///< Name or number of a member.
  std::string zone;         ///< Prefer: zone of the leaders.
  bool on = false;          ///< Maintenance: true if it begins.
  bool clears = false;      ///< Prefer: true if the preference ends.
  std::string type;         ///< Type of a proposal.
  std::string text;         ///< Payload of a proposal or a query, or ticket of a decision.
  std::string key;          ///< Key of a proposal, a decision or a query. Empty: none.
  bool manual = false;      ///< True if a proposal waits for a decision.
  kommander::read_policy policy = kommander::read_policy::leader;
  std::uint32_t boundary = kommander::any_key;
  std::optional<std::pair<std::uint32_t, std::uint32_t>> keys;
  bool application_moves_data = false;
  bool allow_unowned_keys = false;

  std::chrono::milliseconds interval{2000}; ///< Time between two pages of `top`.
  std::uint64_t pages = 0;                  ///< Pages of `top`. 0: without end on a terminal, otherwise one.

  std::uint64_t lines = 0;       ///< Maximum lines of `events`, `log`, `list` and `watch`. 0: unlimited.
  std::uint64_t first_index = 1; ///< First entry of `log`.
  bool follows = false;          ///< True if `log` waits for new entries.

  std::string target_adapter = "segment"; ///< As `wal_adapter`.
  std::string wal_adapter = "auto";       ///< A name for `wal_by_name`.
  std::string data_dir;
  kommander::raft_id survivor;                ///< Node that owns the log.
  std::vector<kommander::named_node> members; ///< Voters of a cluster without a majority.
  std::string reason;
  std::string folder; ///< Folder of a backup.
  bool force = false;
  key_options store;
  actor_options actors;
  folder_options setup;

  void (*run)(const options&) = nullptr; ///< The command. Throws `ending` unless it succeeds.
};

/// Throws `ending` for wrong usage and for texts that the program prints itself, such as the help.
options parse(int argc, char** argv);

} // namespace ctl
