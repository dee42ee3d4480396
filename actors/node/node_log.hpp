/// A node's own metadata in its log, and the checks that a log must pass at startup.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/node/hosted_record.hpp"
#include "actors/rpc/node_directory.hpp"
#include "kommander/status.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Metadata key for the node id, including the disk number.
inline constexpr const char* node_id_key = "node_id";

/// Metadata keys for this log's recovery count and for each recovery's report, numbered from 1.
inline constexpr const char* recoveries_key = "recoveries";
std::string recovery_report_key(std::uint32_t number);

/// Returns the error for a stored value that this version cannot read.
failure unreadable_value(const std::string& value);

/// Reads a decimal number. Returns `number` if the log has none.
failure_or<std::uint32_t> read_decimal(wal& log, const char* key, std::uint32_t number);

/// Stores the values one by one, in this order, and stops at the first error.
failure_or<done> write_metadata(wal& log, std::initializer_list<std::pair<std::string, std::string>> values);

/// Placeholder for the node id during a copy or restore, so that no node can start from a partial log.
inline constexpr const char* incomplete_log_marker = "incomplete copy";

/// Metadata key for the newest format that the cluster uses (kommander/detail/formats.hpp).
inline constexpr const char* format_key = "format";

/// Returns the newest format in the log. Fails if this release cannot read it.
failure_or<std::uint8_t> read_format(wal& log);

/// Metadata key for the cluster's state machine version.
inline constexpr const char* machine_version_key = "machine_version";

failure_or<std::uint32_t> read_machine_version(wal& log);

/// Metadata key for `machine_handle::name`, in quotes because the name may be empty.
inline constexpr const char* machine_name_key = "machine_name";

/// Returns the name of the state machine that owns the log. Unset if the log was never used and any may claim it, so
/// that a node rejected by its cluster can restart with the correct state machine.
failure_or<std::optional<std::string>> read_machine_name(wal& log);
failure_or<done> write_machine_name(wal& log, const std::string& name);

/// Returns an error if the log belongs to a state machine with another name.
failure_or<done> check_machine_name(wal& log, const std::string& name);

/// Returns 'the state machine "kv"', or a phrase for an unnamed one.
std::string machine_text(const std::string& name);

/// Opens a log, and checks its format.
failure_or<std::unique_ptr<wal>> open_log(const wal_factory& factory);

/// Metadata key for the node name, for error messages.
inline constexpr const char* node_name_key = "node_name";

/// Metadata key for the setting `cluster_id`.
inline constexpr const char* cluster_name_key = "cluster_id";

/// Resets a log that has a different node or cluster name but was never used, so that no other node knows it. A failed
/// start, for example because of its port, thus leaves no name behind.
failure_or<done> reset_unused_log(wal& log, raft_id number, const std::string& cluster_name);

/// Returns the id of node `number` with this log. A new log gets a random disk number, or `disk_number` if it is set.
/// An error names the node that owns the log, by its name in `nodes` or else by its number.
failure_or<raft_id> bind_node(wal& log, raft_id number, std::optional<std::uint32_t> disk_number,
                              const node_directory& nodes = node_directory{});

/// Returns the log's random cluster id. 0: it belongs to no cluster yet.
failure_or<std::uint64_t> read_cluster(wal& log);
failure_or<done> write_cluster(wal& log, std::uint64_t cluster);

/// Returns the ids that the cluster had before its recoveries from this log.
failure_or<std::vector<std::uint64_t>> read_former_clusters(wal& log);
failure_or<done> add_former_cluster(wal& log, std::uint64_t cluster);

/// History of node starts from this disk.
struct start_history {
  std::uint64_t number = 0;            ///< Number of the last start, from 1.
  std::vector<std::uint64_t> values;   ///< Random values of the last 64 starts at most, newest first.
  std::vector<std::uint64_t> renewals; ///< Renewal count for each of these starts.
};

/// Metadata key that is set once a member reports another start of this disk. Without it, a process in a restart loop
/// would soon share no start with the members' records, and they could no longer reject it.
inline constexpr const char* superseded_key = "superseded";

/// The value of `superseded_key` in a log that `copy_offline` has replaced.
inline constexpr const char* copied_mark = "copied";

/// Metadata key for the `start_history`.
inline constexpr const char* starts_key = "starts";

std::string encode(const start_history& starts);

/// Records a new start and returns the updated history.
failure_or<start_history> record_start(wal& log);

/// Parses the value of `initial_members_key`.
failure_or<std::vector<raft_id>> parse_initial_members(const std::string& stored);

failure_or<hosted_record> load_hosted_record(wal& log);

/// Returns an error if the node's last vote may be lost. It must then not vote with this log again.
failure_or<done> check_vote(partition_id partition, const recovered_partition& found);

/// Returns an error if a partition cannot start: its state is unreadable, entries are missing, or the log is damaged
/// and no other replica exists.
failure_or<done> check_recovered(partition_id partition, const recovered_partition& found, std::size_t replicas);

/// Reads and checks a partition.
failure_or<recovered_partition> recover_partition(wal& log, partition_id id, std::size_t replicas);

} // namespace kommander
