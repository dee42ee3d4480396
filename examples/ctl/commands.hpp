/// Commands of kommanderctl. Each one prints its result, and throws `command_exit` if it fails.
#pragma once

#include "options.hpp"
#include "output.hpp"

namespace ctl {

// The key-value store: store.cpp, lock.cpp
void put_value(const options& opts);
void get_value(const options& opts);
void delete_value(const options& opts);
void list_values(const options& opts);
void watch_values(const options& opts);
void run_transaction(const options& opts);
void run_with_lock(const options& opts);

// Durable actors: actors.cpp, actor_lists.cpp, send_all.cpp
void show_actor_types(const options& opts);
void list_actor_names(const options& opts);
void show_actor_indexes(const options& opts);
void find_actors(const options& opts);
void show_actor_state(const options& opts);
void list_actor_problems(const options& opts);
void retry_actor_problems(const options& opts);
void delete_actor_problems(const options& opts);
void run_repair(const options& opts);
void send_to_all(const options& opts);

// The state of the cluster: status.cpp, top.cpp
void show_status(const options& opts);
void show_members(const options& opts);
void show_partitions(const options& opts);
void show_top(const options& opts);
void show_settings(const options& opts);
void show_metrics(const options& opts);
void show_names(const options& opts); ///< For shell completion.

// Health checks for scripts: health.cpp
void show_health(const options& opts);
void can_stop(const options& opts);

// Leaders and members: members.cpp
void drain(const options& opts);
void set_maintenance(const options& opts);
void set_preferred_leader(const options& opts);
void transfer(const options& opts);
void reseed_replica(const options& opts);
void erase_deleted_data(const options& opts);
void remove_node(const options& opts);
void admit_node(const options& opts);

// The partition map: partitions.cpp
void create(const options& opts);
void split(const options& opts);
void merge(const options& opts);
void remove(const options& opts);
void set_replication(const options& opts);
void finalize(const options& opts);
void cancel(const options& opts);

// The log and the state machines: log.cpp
void propose_entry(const options& opts);
void commit_entry(const options& opts);
void roll_back_entry(const options& opts);
void query_state_machine(const options& opts);

// HTTP streams: streams.cpp
void show_events(const options& opts);
void show_log(const options& opts);

// A stopped node: recover.cpp
void inspect(const options& opts);
void recover(const options& opts);
void copy_log(const options& opts);

// The cluster directory: init.cpp, credentials.cpp
void init_cluster(const options& opts);
void add_credential(const options& opts);
void list_credentials(const options& opts);
void remove_credential(const options& opts);

// Backups: backup.cpp, archive.cpp, salvage.cpp, check.cpp, export.cpp
void create_backup(const options& opts);
void follow_cluster(const options& opts);
void salvage_cluster(const options& opts);
void restore(const options& opts);
void resume_cluster(const options& opts);
void verify_backup(const options& opts);
void export_backup(const options& opts);
void compare_cluster(const options& opts);

/// Returns the content of a file, or of standard input for "-".
std::string read_input(const std::string& path, std::size_t bytes_max);

/// Prompts before a destructive command. Throws `command_exit` unless the user confirms.
void confirm(const options& opts, const std::string& prompt);

/// Throws `command_exit` if the request failed. `what` prefixes the message, for example "split of partition 1".
void check(const std::string& what, const kommander::failure& cause);

/// Returns the response if both the call and the request have succeeded. Otherwise throws like the overload above.
template <class Response>
Response check(const std::string& what, kommander::failure_or<Response> response) {
  check(what, response ? kommander::failure_of(*response) : response.error());
  return *std::move(response);
}

/// Prints `fields` with `--json`, and otherwise `content`, which is a string or a table.
void print_result(const options& opts, const members& fields, const auto& content) {
  opts.json ? screen{}.write_json(fields) : screen{}.write(content);
}

/// Runs the follow-up to an accepted change. Any failure from here on means that the outcome is unknown.
template <class Function>
auto after_acceptance(const std::string& what, Function follow) {
  try {
    return follow();
  } catch (const command_exit& error) {
    throw command_exit{exit_status::outcome_unknown,
                       what + " was accepted, but its outcome is unknown: " + error.message};
  }
}

} // namespace ctl
