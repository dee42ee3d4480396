/// Clients that write values over HTTP, and remember what the store must contain. Free of CAF.
#pragma once

#include <mutex>
#include <thread>

#include "tests/process/growth/servers.hpp"

namespace growth {

/// Writes since the last sample.
struct write_stats {
  std::uint64_t acknowledged = 0;
  std::uint64_t failed = 0;  ///< Requests without the status 200 or 201. The writer retries each at the next node.
  clock::duration longest{}; ///< Longest time from a write's first request to its acknowledgement.
  std::string last_failure;
};

/// For each key, the number of its acknowledged writes.
using versions = std::vector<std::uint32_t>;

/// Each key has one writer. The writers first write each key once, as fast as they can. Then they write the keys again, with pauses.
class writers {
public:
  writers(const servers& cluster, std::size_t keys, std::size_t value_bytes);

  /// True if each key has a value.
  [[nodiscard]] bool has_filled() const;

  [[nodiscard]] versions acknowledged() const;
  write_stats take_stats();

  /// Ends the writers after the acknowledgement of their pending writes, which `has_ended` tells.
  void finish() noexcept {
    finishes_ = true;
  }

  [[nodiscard]] bool has_ended() const noexcept {
    return running_ == 0;
  }

  /// Reads all keys through the nodes of `from`. Throws unless the store has exactly these keys, each with the right value of a version
  /// between `least` and `most`.
  void compare(const servers& from, const versions& least, const versions& most) const;

private:
  static constexpr std::size_t count = 16;
  static constexpr auto pause = 200ms; ///< After each write that replaces a value.

  void run(std::size_t writer, const std::stop_token& stop);
  [[nodiscard]] std::string value_of(std::size_t key, std::uint32_t version) const;
  void compare_list(const servers& from) const;

  const servers& cluster_;
  const std::size_t value_bytes_;
  mutable std::mutex mutex_; ///< Protects the next two fields.
  versions versions_;
  write_stats stats_;
  std::atomic<bool> finishes_{false};
  std::atomic<std::size_t> running_{count};
  std::vector<std::jthread> threads_;
};

} // namespace growth
