/// Replaces the state of this replica by the leader's: refusals, the transfer of the leadership, and the answers to the callers.
/// The snapshot travels like any other; see raft/raft_core_snapshots.cpp.
///
/// No disk records a reseed. After a crash, the replica has its old state or the new one, and the caller has no success.
#pragma once

#include <vector>

#include "actors/partition/replies.hpp"

namespace kommander {

class reseeding {
public:
  /// Maximum number of requests that wait for the end of a reseed.
  static constexpr std::size_t callers_max = 64;

  reseeding(local_replica& replica, machine_driver& machine, replies& callers, const partition_parts& parts)
    : replica_{replica},
      machine_{machine},
      replies_{callers},
      former_failure_{parts.former_failure} {}

  /// A replica that had failed must not apply an entry to its old state. Call it before the first flush.
  void start();

  void handle(const reseed& request, responder<operation_result> to);

  /// Takes the number of the core's next write. `refusal`: reason why a snapshot was not imported; empty: none.
  void note_output(write_sequence write, const std::string& refusal);

  void note_written(const wal_written& written);
  void note_heartbeat(const heartbeat& beat);

  /// Ends a reseed with snapshots that begin again and again.
  void note_chunk(const snapshot_chunk& chunk);

  /// Starts the reseed for a rebuilt store. Answers late callers, and ends a reseed without another leader, or with a silent state machine.
  void tick();

  void answer_all(status code, const std::string& reason);

private:
  enum class stage : std::uint8_t { none, handing_over, receiving, writing };

  struct caller {
    responder<operation_result> to;
    time_point deadline;
  };

  [[nodiscard]] std::optional<operation_result> refuse() const;
  void hand_over();
  void ask_leader();
  void give_up(status code, const std::string& why);

  local_replica& replica_;
  machine_driver& machine_;
  replies& replies_;
  std::string former_failure_; ///< Empty: the old state is usable.
  stage stage_ = stage::none;
  std::vector<caller> callers_;
  time_point led_at_{}; ///< Last time with another node as the leader.
  time_point asked_at_{};
  time_point retry_at_{};
  snapshot_session session_ = 0; ///< Last snapshot that has begun to arrive.
  std::size_t sessions_ = 0;     ///< Their number in this reseed.
  write_sequence awaited_;       ///< Write with the new kept state.
};

} // namespace kommander
