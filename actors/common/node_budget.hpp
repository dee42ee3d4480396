/// Limit for the open entries and bytes of all partitions of a node, with the share of each partition. Pure.
/// Thread-safe.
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

  /// Takes all of `cost`, or nothing if it exceeds the rest. A request above the whole budget counts as the whole
  /// budget.
  bool try_take(queue_cost cost) noexcept {
    cost = limited(cost);
    // Near the limit, two concurrent requests may both be refused although one of them would fit.
    auto fits_entries = entries_.fetch_add(cost.entries) + cost.entries <= limit_.entries;
    auto fits_bytes = bytes_.fetch_add(cost.bytes) + cost.bytes <= limit_.bytes;
    if (fits_entries && fits_bytes)
      return true;
    give_back(cost);
    return false;
  }

  /// Takes `cost` even if it exceeds the rest.
  void take(queue_cost cost) noexcept {
    entries_.fetch_add(cost.entries);
    bytes_.fetch_add(cost.bytes);
  }

  void give_back(queue_cost cost) noexcept {
    entries_.fetch_sub(cost.entries);
    bytes_.fetch_sub(cost.bytes);
  }

  [[nodiscard]] bool exhausted() const noexcept {
    return entries_.load() >= limit_.entries || bytes_.load() >= limit_.bytes;
  }

  [[nodiscard]] queue_cost taken() const noexcept {
    return {entries_.load(), bytes_.load()};
  }

  /// Returns the counted size of `cost`.
  [[nodiscard]] queue_cost limited(queue_cost cost) const noexcept {
    return {std::min(cost.entries, limit_.entries), std::min(cost.bytes, limit_.bytes)};
  }

private:
  queue_cost limit_;
  std::atomic<std::uint64_t> entries_{0};
  std::atomic<std::uint64_t> bytes_{0};
};

/// Share of one partition. `close` returns all of it, including requests that have not reached the partition.
class budget_share {
public:
  explicit budget_share(std::shared_ptr<node_budget> from) noexcept : from_{std::move(from)} {}

  ~budget_share() {
    close();
  }

  budget_share(const budget_share&) = delete;
  budget_share& operator=(const budget_share&) = delete;

  bool try_take(queue_cost cost) noexcept {
    if (!from_->try_take(cost))
      return false;
    cost = from_->limited(cost);
    entries_.fetch_add(cost.entries);
    bytes_.fetch_add(cost.bytes);
    return true;
  }

  void give_back(queue_cost cost) noexcept {
    cost = from_->limited(cost);
    entries_.fetch_sub(cost.entries);
    bytes_.fetch_sub(cost.bytes);
    from_->give_back(cost);
  }

  /// Sets the size of the share. Only for a single user that does not take or return amounts otherwise.
  void hold(queue_cost cost) noexcept {
    if (cost == queue_cost{entries_.load(), bytes_.load()})
      return;
    // If the share shrinks, the unsigned difference wraps around, so the addition subtracts.
    from_->take({cost.entries - entries_.exchange(cost.entries), cost.bytes - bytes_.exchange(cost.bytes)});
  }

  void close() noexcept {
    hold({});
  }

  [[nodiscard]] const node_budget& budget() const noexcept {
    return *from_;
  }

private:
  std::shared_ptr<node_budget> from_;
  std::atomic<std::uint64_t> entries_{0};
  std::atomic<std::uint64_t> bytes_{0};
};

} // namespace kommander
