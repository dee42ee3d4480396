/// A listener for `follow_log` that keeps what it gets.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "kommander/client.hpp"
#include "tests/support/cluster/respond_after.hpp"

namespace cluster_test {

/// With real threads, lock `mutex` to read it.
struct heard_entries {
  std::mutex mutex;
  std::vector<kommander::entry> entries;
  kommander::bytes position; ///< Empty: the feed has not begun.
  std::size_t messages = 0;
  std::optional<kommander::follow_ended> end;
  std::chrono::milliseconds response_time{0};
  bool has_receded = false; ///< True if a position has not covered the one before, or the entries of its message.
  bool listens = true;      ///< False: it ignores all further messages, as after a crash.

  /// Returns the payloads, each with a space behind it.
  [[nodiscard]] std::string text() const {
    std::string all;
    for (const auto& each : entries)
      all += std::string{each.payload.view()} + " ";
    return all;
  }
};

inline bool recedes(const kommander::bytes& position, const kommander::followed_entries& next) {
  auto before = kommander::feed_position::parse(position), after = kommander::feed_position::parse(next.position);
  auto is_misplaced = [&](const kommander::entry& each) {
    return each.key_hash != kommander::any_key
           && (before->is_after(next.partition, each.index, each.key_hash, *after)
               || !after->is_after(next.partition, each.index, each.key_hash, *after));
  };
  return before && after && (!after->covers(*before) || std::ranges::any_of(next.entries, is_misplaced));
}

inline kommander::entry_listener spawn_hearer(caf::actor_system& system, std::shared_ptr<heard_entries> heard) {
  using namespace kommander;
  return system.spawn([heard](entry_listener::pointer self) -> entry_listener::behavior_type {
    return {
      [heard, self](const followed_entries& next) -> caf::result<entries_seen> {
        std::lock_guard lock{heard->mutex};
        if (!heard->listens)
          return entries_seen{};
        heard->entries.insert(heard->entries.end(), next.entries.begin(), next.entries.end());
        heard->has_receded = heard->has_receded || recedes(heard->position, next);
        heard->position = next.position;
        ++heard->messages;
        if (heard->response_time.count() == 0)
          return entries_seen{};
        return respond_after(self, heard->response_time, entries_seen{});
      },
      [heard](const follow_ended& end) {
        std::lock_guard lock{heard->mutex};
        heard->end = end;
      },
    };
  });
}

} // namespace cluster_test
