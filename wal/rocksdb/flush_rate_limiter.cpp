#include "wal/rocksdb/flush_rate_limiter.hpp"

#include <algorithm>

namespace kommander {

namespace {

using std::chrono::microseconds;

constexpr microseconds refill_time{1 + 1'000'000 * flush_budget::burst_bytes / flush_budget::bytes_per_second_min};

constexpr std::int64_t refill_bytes_for(microseconds time) noexcept {
  return flush_budget::bytes_per_second_min * time.count() / 1'000'000;
}

} // namespace

bool flush_budget::on_log_write(std::int64_t bytes) noexcept {
  auto credit = bytes * bytes_per_logged_byte;
  available_bytes_ =
    std::max(available_bytes_, std::min(available_bytes_ + credit, std::max(credit_bytes_max, credit)));
  return available_bytes_ >= burst_bytes;
}

microseconds flush_budget::take(std::int64_t bytes, time_point now) noexcept {
  auto elapsed = std::chrono::duration_cast<microseconds>(now - last_refill_);
  if (elapsed > microseconds{0}) {
    last_refill_ += elapsed;
    available_bytes_ = std::max(
      available_bytes_, std::min(available_bytes_ + refill_bytes_for(std::min(elapsed, refill_time)), burst_bytes));
  }
  auto needed = std::min(bytes, burst_bytes);
  if (needed > available_bytes_)
    return microseconds{1 + (needed - available_bytes_) * 1'000'000 / bytes_per_second_min};
  available_bytes_ -= needed;
  return microseconds{0};
}

void flush_rate_limiter::on_log_write(std::size_t bytes) {
  std::lock_guard guard{mutex_};
  if (budget_.on_log_write(static_cast<std::int64_t>(bytes)))
    refilled_.notify_one();
}

void flush_rate_limiter::set_enabled(bool enabled) {
  std::lock_guard guard{mutex_};
  enabled_ = enabled;
  refilled_.notify_all();
}

void flush_rate_limiter::Request(std::int64_t bytes, rocksdb::Env::IOPriority priority, rocksdb::Statistics*) {
  requests_.fetch_add(1, std::memory_order_relaxed);
  bytes_.fetch_add(bytes, std::memory_order_relaxed);
  if (priority >= rocksdb::Env::IO_USER)
    return;
  std::unique_lock guard{mutex_};
  while (enabled_) {
    auto wait = budget_.take(bytes, std::chrono::steady_clock::now());
    if (wait == microseconds{0})
      return;
    refilled_.wait_for(guard, wait);
  }
}

} // namespace kommander
