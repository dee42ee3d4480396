/// Reconciles the partitions that run on this node with the partition map. Pure: emits actions, and is notified when
/// they complete.
///
/// The steps are ordered so that a crash between any two is harmless:
///  - A new partition is recorded first, then its log is read, and then it starts. A restart finds the record and
///    continues.
///  - A removed partition stops and is recorded as dropping. Then its log is dropped, and then its record. Without the
///    record, a restart would start a partition that has forgotten its votes.
///  - A partition that moved to other nodes is dropped likewise, but its record stays, with the node's term and vote.
///    They apply again if the partition returns.
///  - The local map may lag behind a partition's Raft group: it says that the node has left the partition,
///    while the group has re-added it and counts its acknowledgements. The configuration in the log records the
///    placement version it implements, and an older placement never causes the log to be dropped.
///  - A stale map is ignored. Otherwise, a partition that was removed for good would start as a new one.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "actors/node/hosted_record.hpp"

namespace kommander {

class hosting_core {
public:
  /// Actions for the node, to be executed in field order.
  struct actions {
    std::optional<hosted_record> record;     ///< Record to store. The next one waits for `on_recorded`.
    std::vector<partition_id> stop;          ///< Running partitions to stop. Then call `on_stopped`.
    std::vector<partition_id> recover;       ///< Partitions to read and start. Then `on_started` or `on_stopped`.
    std::vector<partition_id> load_votes;    ///< Dropping partitions whose votes to read. Then `votes_loaded`.
    std::vector<partition_id> drop;          ///< Partitions whose log to delete. Then call `on_dropped`.
    std::vector<partition_id> failed_starts; ///< Partitions that cannot start, because no record can be stored.
  };

  /// The caller has started all recorded partitions that are neither dropping nor moved away.
  explicit hosting_core(hosted_record stored = {}, raft_id self = {});

  /// Applies a new map. Returns false if it is not newer.
  bool apply_map(std::shared_ptr<const partition_map> map);

  /// The last emitted record was stored, or has failed permanently.
  void on_recorded(bool success);

  void on_started(partition_id id);

  /// `vote` is the node's term and vote in a dropping partition. `joined` is the placement version that made it a
  /// member, according to the last configuration in its log; 0 if it is not a member there.
  void votes_loaded(partition_id id, const hard_state& vote, map_version joined = {});

  /// The partition is not running.
  void on_stopped(partition_id id);

  void on_dropped(partition_id id);

  /// Restarts a stopped partition from its log. False if it is leaving, is running, or has no stored record.
  bool restart_partition(partition_id id);

  actions take_actions();

  /// Returns the newest map; null if there is none yet.
  [[nodiscard]] const std::shared_ptr<const partition_map>& map() const noexcept {
    return map_;
  }

  /// Returns the record of a partition; null if this node does not host it.
  [[nodiscard]] const hosted_partition* find(partition_id id) const noexcept;

  /// True if the partition should run on this node.
  [[nodiscard]] bool should_host(partition_id id) const noexcept;

  /// Returns a partition that has a log on this node but is starting, leaving or stopped; 0 if there is none.
  [[nodiscard]] partition_id first_unsettled() const noexcept {
    for (const auto& [id, replica] : slots_)
      if (replica.at != stage::running || !should_host(id))
        return id;
    return {};
  }

  /// True if the partition was removed or has moved away, and its log is gone.
  [[nodiscard]] bool has_dropped(partition_id id) const noexcept {
    return id && !slots_.contains(id) && (record_.partitions.contains(id) || (map_ && map_->was_removed(id)));
  }

private:
  enum class stage : std::uint8_t { recording, recovering, running, stopped, loading_votes, dropping };

  struct slot {
    stage at = stage::recording;
    std::uint64_t change = 0; ///< Sequence number of the last change to its record.
    bool has_votes = false;   ///< True if the record contains the node's term and vote.
    map_version joined = {};  ///< Placement version in the log. An older placement must not drop the log.
  };

  [[nodiscard]] bool is_wanted(const partition_info& partition) const noexcept;
  void reconcile(const partition_info& partition);
  void remove_unlisted_partitions();
  void add(const partition_info& partition);
  void remove(const partition_info& partition);
  void drop_if_due(partition_id id, slot& replica);
  bool keeps_log(partition_id id, slot& replica);

  raft_id self_;
  std::shared_ptr<const partition_map> map_;
  hosted_record record_;
  std::map<partition_id, slot> slots_; ///< Recorded partitions that have not moved away.
  actions actions_;
  std::uint64_t record_version_ = 0;           ///< Sequence number of the last change to the record.
  std::uint64_t submitted_record_version_ = 0; ///< Last change submitted for storing.
  std::uint64_t durable_record_version_ = 0;   ///< Last change stored.
  bool is_recording_ = false;                  ///< True while a record is being stored.
  bool write_failed_ = false;                  ///< True if no further record can be stored.
};

} // namespace kommander
