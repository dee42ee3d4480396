/// A node-wide limit on pending entries and bytes, and each partition's share of it. Pure and thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

namespace kommander {

struct queue_cost {
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;

  friend bool operator==(const queue_cost&, const queue_cost&) = default;
};

class node_budget {
public:
  explicit node_budget(queue_cost limit) noexcept : limit_{limit} {}

  /// Acquires all of `cost`, or nothing if it does not fit. A request larger than the whole budget is charged as the
  /// whole budget.
  bool try_acquire(queue_cost cost) noexcept {
    cost = clamped(cost);
    // Near the limit, two concurrent requests may both be rejected although one of them would fit.
    auto fits_entries = entries_.fetch_add(cost.entries) + cost.entries <= limit_.entries;
    auto fits_bytes = bytes_.fetch_add(cost.bytes) + cost.bytes <= limit_.bytes;
    if (fits_entries && fits_bytes)
      return true;
    release(cost);
    return false;
  }

  /// Acquires `cost` even if that exceeds the limit.
  void acquire(queue_cost cost) noexcept {
    entries_.fetch_add(cost.entries);
    bytes_.fetch_add(cost.bytes);
  }

  void release(queue_cost cost) noexcept {
    entries_.fetch_sub(cost.entries);
    bytes_.fetch_sub(cost.bytes);
  }

  [[nodiscard]] bool exhausted() const noexcept {
    return entries_.load() >= limit_.entries || bytes_.load() >= limit_.bytes;
  }

  [[nodiscard]] queue_cost used() const noexcept {
    return {entries_.load(), bytes_.load()};
  }

  /// Returns the amount actually charged for `cost`.
  [[nodiscard]] queue_cost clamped(queue_cost cost) const noexcept {
    return {std::min(cost.entries, limit_.entries), std::min(cost.bytes, limit_.bytes)};
  }

private:
  queue_cost limit_;
  std::atomic<std::uint64_t> entries_{0};
  std::atomic<std::uint64_t> bytes_{0};
};

/// One partition's share. `close` releases all of it, including requests that have not reached the partition yet.
class budget_share {
public:
  explicit budget_share(std::shared_ptr<node_budget> parent) noexcept : parent_{std::move(parent)} {}

  ~budget_share() {
    close();
  }

  budget_share(const budget_share&) = delete;
  budget_share& operator=(const budget_share&) = delete;

  bool try_acquire(queue_cost cost) noexcept {
    if (!parent_->try_acquire(cost))
      return false;
    cost = parent_->clamped(cost);
    entries_.fetch_add(cost.entries);
    bytes_.fetch_add(cost.bytes);
    return true;
  }

  void release(queue_cost cost) noexcept {
    cost = parent_->clamped(cost);
    entries_.fetch_sub(cost.entries);
    bytes_.fetch_sub(cost.bytes);
    parent_->release(cost);
  }

  /// Sets the size of the share. Only for a single user that does not otherwise acquire or release.
  void hold(queue_cost cost) noexcept {
    if (cost == queue_cost{entries_.load(), bytes_.load()})
      return;
    // If the share shrinks, the unsigned difference wraps around, so the addition subtracts.
    parent_->acquire({cost.entries - entries_.exchange(cost.entries), cost.bytes - bytes_.exchange(cost.bytes)});
  }

  void close() noexcept {
    hold({});
  }

  [[nodiscard]] const node_budget& budget() const noexcept {
    return *parent_;
  }

private:
  std::shared_ptr<node_budget> parent_;
  std::atomic<std::uint64_t> entries_{0};
  std::atomic<std::uint64_t> bytes_{0};
};

} // namespace kommander
