/// Finds cycles of messages whose transactions each wait for the next message (docs/internals/durable-transactions.md). Pure.
#pragma once

#include <set>

#include "actors/durable/storage/rows.hpp"

namespace kommander::durable {

/// Edge chasing (Chandy, Misra and Haas, 1983). The probes travel in the errors of blocked channels, which each receiver
/// reports to its sender anyway.
class wait_chain {
public:
  /// `waiter` identifies the input whose transaction must follow earlier messages.
  explicit wait_chain(std::string_view waiter);

  /// Adds a channel to a participant that is blocked with this error.
  void add_blocked_channel(const durable_id& participant, std::string_view error);

  /// Returns a rejection if the waiter is part of a cycle, and otherwise the error with which it waits. Unset if no channel is
  /// blocked.
  [[nodiscard]] std::optional<actor_response> verdict() const;

private:
  std::string own_probe_;
  std::set<std::string> awaited_probes_;
  std::optional<durable_id> participant_; ///< Of the first blocked channel.
};

} // namespace kommander::durable
