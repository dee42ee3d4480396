/// Replaces this replica's state with the leader's: checks preconditions, transfers leadership away, and responds to
/// the callers. The snapshot itself is sent like any other; see raft/raft_core_snapshots.cpp.
///
/// A reseed is not persisted. After a crash, the replica has either the old or the new state, and the request fails.
#pragma once

#include <vector>

#include "actors/partition/pending_replies.hpp"

namespace kommander {

class reseeder {
public:
  /// Limit on requests waiting for a reseed to finish.
  static constexpr std::size_t callers_max = 64;

  reseeder(local_replica& replica, machine_driver& machine, pending_replies& callers, const partition_parts& parts)
    : replica_{replica},
      machine_{machine},
      replies_{callers},
      previous_failure_{parts.previous_failure} {}

  /// Call before the first flush: a previously failed replica must not apply entries to its old state.
  void start();

  void handle(const reseed& request, responder<operation_result> reply_to);

  /// `write`: the sequence of the core's next write. `rejection`: why a snapshot was not imported; empty: none.
  void on_output(write_sequence write, const std::string& rejection);

  void on_written(const wal_written& written);
  void on_heartbeat(const heartbeat& beat);

  /// Aborts a reseed whose snapshots keep restarting.
  void on_chunk(const snapshot_chunk& chunk);

  /// Starts the reseed of a lost state, times out callers, and aborts if no other node leads or the machine hangs.
  void tick();

  void respond_to_all(status code, const std::string& reason);

private:
  enum class stage : std::uint8_t { none, transferring, receiving, writing };

  struct caller {
    responder<operation_result> reply_to;
    time_point deadline;
  };

  [[nodiscard]] std::optional<operation_result> check_reseed_possible() const;
  void begin_transfer();
  void request_snapshot();
  void give_up(status code, const std::string& cause);

  local_replica& replica_;
  machine_driver& machine_;
  pending_replies& replies_;
  std::string previous_failure_; ///< Empty: the old state is usable.
  stage stage_ = stage::none;
  std::vector<caller> callers_;
  time_point leader_seen_at_{}; ///< When another node was last seen leading.
  time_point requested_at_{};
  time_point retry_at_{};
  snapshot_session session_ = 0;      ///< Latest snapshot that started arriving.
  std::size_t snapshots_started_ = 0; ///< Snapshots started during this reseed.
  write_sequence awaited_write_;      ///< The write that carries the new state record.
};

} // namespace kommander
