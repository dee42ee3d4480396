/// Copies the states and logs of a running cluster into a backup, from whichever replica responds.
#pragma once

#include "http_client.hpp"
#include "output.hpp"

#include <kommander/backup.hpp>

#include <functional>
#include <map>

namespace ctl {

/// Thrown when the cluster cannot supply a partition right now.
struct copy_failure {
  kommander::partition_id partition;
  std::string reasons;
  bool is_gap = false; ///< True if no replica has the entries anymore, so that a retry cannot help.

  [[nodiscard]] std::string text() const {
    return "partition " + to_string(partition) + " cannot be copied. " + reasons;
  }
};

/// The files of a piped backup, which the system frees however the process ends, even after SIGKILL or a power cut. Each
/// file is deleted while it is still empty, and its path becomes a symbolic link to its open descriptor.
class staged_files {
public:
  /// Raises the soft limit on descriptors, because each partition needs two.
  staged_files();
  staged_files(const staged_files&) = delete;
  staged_files& operator=(const staged_files&) = delete;
  ~staged_files();

  /// Creates an empty file, which this process can open at `path`, unless there is one. Throws `command_exit`.
  void provide(const std::string& path);

private:
  std::map<std::string, int> descriptors_; ///< By path.
};

/// A backup that is being written.
struct open_backup {
  std::string directory;
  kommander::backup_writer writer;
  std::uint64_t milliseconds = 0; ///< No state in it is later, and it is not sealed past this time.
  staged_files* staged = nullptr; ///< Set if the backup goes to a pipe.
};

/// Its functions throw `command_exit` if the backup cannot be written, or the credential is rejected.
class backup_copier {
public:
  backup_copier(cluster_connection& cluster, const options& opts);

  /// Refreshes the members, and returns the status of a node.
  kommander::node_status refresh();

  /// Copies the state of every partition. The nodes retain the later entries until `release_holds`. Calls `between`
  /// after each partition.
  void copy_states(open_backup& to, const std::function<void()>& between = {});

  /// Copies one state from the first of `hosts` that sends it. Entries that no state machine exports stay in the log.
  void copy_state(open_backup& to, kommander::partition_id id, const std::vector<kommander::raft_id>& hosts,
                  const std::string& parameters = {});

  /// Appends the entries of all partitions up to the present, and advances `to.milliseconds`. Tries each replica once.
  void copy_logs(open_backup& to, bool shows_progress);

  /// Appends entries from the first of `hosts` that sends all that `parameters` select.
  void copy_log(open_backup& to, kommander::partition_id id, const std::vector<kommander::raft_id>& hosts,
                const std::string& parameters);

  /// Copies the logs of a backup that has its states, and seals it for the first time.
  void complete(open_backup& backup);

  /// Repeats `attempt` while it throws `copy_failure`, until one partition has failed for `--timeout`.
  void retry(const std::function<void()>& attempt);

  void release_holds();

  /// Copies logs under this archive's name from now on, and has all nodes retain what `backup` needs next.
  void renew_archive(const std::string& name, const open_backup& backup, std::uint64_t sealed_ms);

  /// Tells all nodes that a backup is complete, for their metrics.
  void report_backup(std::uint64_t time_ms);

  /// Returns the members that may have a partition, the most promising first.
  std::vector<kommander::raft_id> hosts_of(kommander::partition_id id, const kommander::partition_map& map);

  progress status_line;

private:
  using clock = std::chrono::steady_clock;

  /// Returns null, and adds the reason, if the node is unreachable.
  http_client* connect(kommander::raft_id id, std::string& reasons);
  void mark_unreachable(kommander::raft_id id);
  [[nodiscard]] bool is_suspect(kommander::raft_id id) const;
  const std::string& hold_parameter(kommander::raft_id id);
  http_result read_log(open_backup& to, kommander::partition_id id, http_client& node, const std::string& parameters);
  void copy_last_entries(open_backup& to, kommander::partition_id id);
  http_result post(kommander::raft_id id, const std::string& path, const std::string& body);

  cluster_connection& cluster_;
  const options& opts_;
  kommander::cluster_roster roster_;
  std::map<kommander::raft_id, http_client> nodes_;
  std::map<kommander::raft_id, log_hold> holds_;
  std::map<kommander::raft_id, clock::time_point> suspect_until_;
  std::map<kommander::partition_id, kommander::raft_id> sources_; ///< The node that has last sent each partition.
  std::string archive_;                                           ///< Empty unless `renew_archive` was called.
};

/// Returns a time such as "2027-01-04 08:30:00.250 UTC", which `--until` accepts.
std::string format_precise_time(std::uint64_t time_ms);

/// Throws `command_exit` unless the directory is new or empty. What a fresh volume or a failed start leaves is ignored.
void require_empty(const std::string& what, const std::string& directory);

/// Creates an empty directory that only its owner can read. Throws `command_exit`.
void create_backup_directory(const std::string& directory);

/// Creates the directory, and runs `write`. If that throws, its files are removed, so that the command can be repeated.
kommander::backup_report write_backup_directory(const std::string& directory,
                                                const std::function<kommander::backup_report()>& write);

/// Keeps the directory itself, which may be a mount point or a symbolic link.
void remove_files(const std::string& directory);

/// Prints the partitions and warnings. `intervals` are the restorable times, if they are of interest.
void print_report(const options& opts, const kommander::backup_report& report, const std::string& title,
                  const std::vector<kommander::backup_interval>& intervals = {});

/// Returns a function that shows the progress of the library's work in `line`.
kommander::backup_progress show_in(progress& line);

} // namespace ctl
