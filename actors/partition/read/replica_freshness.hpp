/// Tracks when a follower was last fully caught up, which gives a local query its age. Pure.
#pragma once

#include <optional>

#include "actors/raft/raft_log.hpp"
#include "kommander/detail/raft_message.hpp"

namespace kommander {

class replica_freshness {
public:
  /// An ordinary heartbeat proves nothing, because its commit index is capped at this replica's log.
  void on_leader_message(const raft_message& message, time_point now, log_index applied, const raft_log& log) {
    last_caught_up_at(applied, log);
    const auto* append = std::get_if<append_request>(&message.body);
    const auto* beat = std::get_if<heartbeat>(&message.body);
    if (!awaited_commit_ && (append != nullptr || (beat != nullptr && beat->sleep)))
      awaited_commit_ = known_commit{append != nullptr ? append->commit : beat->commit.index, message.term, now};
  }

  /// The last time at which nothing after `applied` is known to have been committed. 0: not since startup.
  time_point last_caught_up_at(log_index applied, const raft_log& log) {
    if (awaited_commit_ && awaited_commit_->index <= applied) {
      // A leader knows all committed entries only when one of its own term is among them (Raft paper, section 8).
      if (log.term_at(awaited_commit_->index) == awaited_commit_->term)
        caught_up_at_ = awaited_commit_->time;
      awaited_commit_.reset();
    }
    return caught_up_at_;
  }

private:
  struct known_commit {
    log_index index;
    raft_term term;
    time_point time;
  };

  std::optional<known_commit> awaited_commit_;
  time_point caught_up_at_{};
};

} // namespace kommander
