/// Bookkeeping changes, such as the removal of acknowledged messages and expired receipts. They are piggybacked on the
/// next write set of any actor, so only an idle partition or a large backlog needs an entry for them.
#pragma once

#include <deque>

#include "actors/durable/processor/due_scanner.hpp"

namespace kommander::durable {

/// Delay before a failed proposal is retried.
inline constexpr millis proposal_backoff{20};

/// How long the removal of an expired row waits for a write set.
inline constexpr millis expiry_delay{2000};

/// Changes are applied in order: one prefix of the queue is in flight at a time, and is retried until it succeeds.
class cleanup_queue {
public:
  cleanup_queue(host_io& io, due_scanner& scanner) : io_{io}, scanner_{scanner} {}

  /// The change waits at most `delay` for a write set.
  void add(cleanup_change next, millis delay);

  /// Runs `callback` once all earlier changes are applied, along with an entry that is proposed after this call.
  void after_commit(millis delay, std::function<void()> callback);

  /// Attaches changes to one of the output's proposals, or proposes them alone if they are due.
  void flush();

  [[nodiscard]] std::size_t size_bytes() const noexcept {
    return bytes_;
  }

private:
  struct item {
    std::variant<cleanup_change, std::function<void()>> content;
    std::size_t size = 0;
  };

  void on_result(std::size_t count, const failure& result);

  host_io& io_;
  due_scanner& scanner_;
  std::deque<item> items_;
  std::size_t bytes_ = 0;
  millis flush_at_ = millis::max();
  std::optional<millis>
    retry_at_; ///< Set after a failure, which the write set may have caused, so the retry goes alone.
  bool is_in_flight_ = false;
};

} // namespace kommander::durable
