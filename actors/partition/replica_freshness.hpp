/// Tells when a follower last had all committed entries, for the age of a local query. Pure.
#pragma once

#include <optional>

#include "kommander/detail/raft_message.hpp"

namespace kommander {

class replica_freshness {
public:
  /// Notes a message of the leader. An ordinary heartbeat proves nothing: its commit index ends at this replica's log.
  void heard(const raft_message& message, time_point now, log_index applied) {
    complete_at(applied);
    const auto* append = std::get_if<append_request>(&message.body);
    const auto* beat = std::get_if<heartbeat>(&message.body);
    if (!awaited_ && (append != nullptr || (beat != nullptr && beat->sleep)))
      awaited_ = known_commit{append != nullptr ? append->commit : beat->commit.index, now};
  }

  /// Returns the last known time at which no entry after `applied` was committed.
  time_point complete_at(log_index applied) {
    if (awaited_ && awaited_->index <= applied) {
      complete_at_ = awaited_->time;
      awaited_.reset();
    }
    return complete_at_;
  }

private:
  struct known_commit {
    log_index index;
    time_point time;
  };

  std::optional<known_commit> awaited_;
  time_point complete_at_{};
};

} // namespace kommander
