/// Decides when a confirmed query goes to the store. Free of CAF, clocks and I/O.
///
/// The store serves a partition's messages in order, so each query in its queue delays all later reads and writes, even
/// if its caller has given up. Only a window of queries is therefore outstanding. The others wait here, where writes
/// overtake them and keys take turns.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>

namespace kommander {

template <class Query>
class query_scheduler {
public:
  static constexpr std::size_t window_min = 2; ///< So that the store need not wait for the next query.
  static constexpr std::size_t window_max = 256;
  static constexpr std::size_t window_bytes = std::size_t{2} << 20; ///< Expected responses of a full window.
  static constexpr std::size_t waiting_max = 16'384;

  [[nodiscard]] bool is_window_open() const noexcept {
    return outstanding_ < std::clamp(window_bytes / (recent_response_bytes_ + 1), window_min, window_max);
  }

  [[nodiscard]] std::size_t waiting() const noexcept {
    return waiting_;
  }

  void on_sent() noexcept {
    ++outstanding_;
  }

  /// One large response shrinks the window at once. It grows again over the following small ones.
  void on_response(std::size_t response_bytes) noexcept {
    --outstanding_;
    recent_response_bytes_ = std::max(response_bytes, recent_response_bytes_ - recent_response_bytes_ / 16);
  }

  void push(std::uint32_t key_hash, Query query) {
    auto& queue = queues_[key_hash];
    if (queue.empty())
      round_robin_.push_back(key_hash);
    queue.push_back(std::move(query));
    ++waiting_;
  }

  /// Returns the oldest query of the next key. Requires a waiting query.
  Query pop() {
    auto key_hash = round_robin_.front();
    round_robin_.pop_front();
    auto& queue = queues_.at(key_hash);
    auto query = std::move(queue.front());
    queue.pop_front();
    --waiting_;
    if (queue.empty())
      queues_.erase(key_hash);
    else
      round_robin_.push_back(key_hash);
    return query;
  }

private:
  std::map<std::uint32_t, std::list<Query>> queues_; ///< By key hash. None is empty.
  std::list<std::uint32_t> round_robin_;             ///< The keys of `queues_`, in service order.
  std::size_t waiting_ = 0;
  std::size_t outstanding_ = 0;
  std::size_t recent_response_bytes_ = 0;
};

} // namespace kommander
