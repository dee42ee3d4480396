/// Bookkeeping changes, such as the removal of acknowledged messages and expired receipts. They are piggybacked on the
/// next commit batch, so only an idle partition or a large backlog needs an entry for them.
#pragma once

#include <deque>

#include "actors/durable/storage/due_scanner.hpp"

namespace kommander::durable {

/// How long the removal of an expired row waits for a commit batch.
inline constexpr millis expiry_delay{2000};

/// Changes are applied in order: a prefix of the queue is in flight, and is retried until it succeeds.
class cleanup_queue {
public:
  cleanup_queue(host_io& io, due_scanner& scanner) : io_{io}, scanner_{scanner} {}

  /// The change waits at most `delay` for a commit batch.
  void add(cleanup_change next, millis delay);
  void add(shared_change next, millis delay);

  /// Joins the next commit batch, in which it precedes the changes above. `callback` runs at that commit.
  void add(spill next, std::size_t spilled_bytes, std::function<void()> callback);

  /// Tells the scanner about the deadline of a row that a spill has written.
  void on_spilled(const row_change& change);

  /// Runs `callback` once all earlier changes are applied, along with an entry that is proposed after this call.
  void after_commit(millis delay, std::function<void()> callback);

  /// Ends the delay of the changes that are queued.
  void hurry() noexcept {
    if (in_flight_ < items_.size())
      flush_at_ = {};
  }

  /// True if the changes need a commit batch of their own now.
  bool is_due();

  /// True if `take` would find an item.
  [[nodiscard]] bool can_take() const noexcept;

  /// Adds the next items to a commit batch, and returns their number.
  std::size_t take(commit_batch& to);
  void on_committed(std::size_t count);

  /// All batches in flight have failed.
  void on_discarded();

  [[nodiscard]] std::size_t size_bytes() const noexcept {
    return bytes_;
  }

private:
  struct item {
    std::variant<std::monostate, cleanup_change, spill, shared_change> content = {};
    std::size_t size = 0;
    std::function<void()> callback = {};
  };

  void push(item next, millis delay);

  host_io& io_;
  due_scanner& scanner_;
  std::deque<item> items_;
  std::size_t bytes_ = 0;
  std::size_t waiting_bytes_ = 0; ///< Of the items that are not in flight.
  millis flush_at_ = millis::max();
  std::size_t in_flight_ = 0; ///< Length of the prefix.
};

} // namespace kommander::durable
