/// Monitors the progress of a replica and, on a leader, its peers: what is stalled, why, and what they still need.
/// Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "actors/partition/compaction/log_tail.hpp"
#include "actors/partition/snapshot/snapshot_stream.hpp"
#include "actors/partition/stall_timer.hpp"
#include "actors/raft/raft_core.hpp"
#include "kommander/partition_map.hpp"

namespace kommander {

class replica_monitor {
public:
  /// Call on every tick and before using the accessors.
  void update(const raft_core& core, log_index applied, const snapshot_export& exports, time_point now);

  /// A leader that cannot read its state has no stalled entries, because requests hang before they are proposed. Call on every tick.
  void update_reads(bool is_stalled, time_point now) noexcept {
    read_stall_.update(is_stalled, 0, now);
  }

  /// The leader's peers need no entry up to `index`.
  void set_compactable_index(log_index index) noexcept {
    compactable_index_ = index;
  }

  /// Records why `peer` is not advancing. Cleared when it acknowledges more entries.
  void record_problem(raft_id peer, std::string description);

  void on_snapshot_started(raft_id peer);

  /// The last part has been sent. The peer needs the entries after `index`, however long its import takes.
  void snapshot_sent(raft_id peer, log_index index, std::uint64_t size);

  /// A transfer has ended, and the peer still needs a snapshot.
  void on_snapshot_aborted(raft_id peer);

  /// Returns the entries that followers need. A non-leader retains whatever its leader retains. `map` identifies the
  /// read-only members and may be null.
  const std::vector<tail_requirement>& needs(const raft_core& core, const snapshot_export& exports, time_span grace,
                                             time_point now, const partition_map* map);

  [[nodiscard]] log_index unneeded() const noexcept {
    return compactable_index_;
  }

  /// How long the applied index or, on a leader, the commit index or reading has been stalled.
  [[nodiscard]] std::chrono::milliseconds stalled_for(time_point now) const noexcept;

  [[nodiscard]] std::chrono::milliseconds stalled_for(raft_id peer, time_point now) const;

  /// True if `peer` lacks entries and has not responded for two election timeouts.
  [[nodiscard]] bool is_unresponsive(const raft_core& core, raft_id peer, time_point now) const;

  [[nodiscard]] std::string problem(raft_id peer) const;

private:
  struct peer_record {
    stall_timer stall;
    std::uint64_t advances = 0; ///< Number of updates that saw progress.
    log_index match;
    std::uint64_t sent = 0;   ///< Bytes sent of the current snapshot.
    log_index snapshot_index; ///< Index of the last complete snapshot, until the peer has caught up. 0: none.
    std::uint64_t snapshot_size = 0;
    std::string problem;
    bool has_transfer_problem = false; ///< A problem has already been recorded for the current transfer.
  };

  [[nodiscard]] time_span silent_for(raft_id peer, const progress& state, time_point now) const;

  stall_timer apply_stall_, commit_stall_, read_stall_;
  raft_term term_; ///< Term of `peers_`.
  std::map<raft_id, peer_record> peers_;
  log_index compactable_index_;
  std::vector<tail_requirement> tail_requirements_;
};

} // namespace kommander
