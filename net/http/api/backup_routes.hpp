/// Streams a partition's state and log to clients. Each copy retains the entries that its client still needs.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <optional>

#include "actors/caf/copy_messages.hpp"
#include "net/http/api/node_access.hpp"

namespace kommander::net {

/// The port's active copies and holds. Thread-safe.
struct copy_registry {
  admission_ptr admission;
  std::mutex mutex; ///< Guards `holds`.
  /// Actors that retain entries between a client's copies, by hold number.
  std::map<std::uint64_t, caf::actor> holds;
};

/// One copy in progress. Destroying it releases the retained entries and the state machine's export.
class partition_copy {
public:
  /// Throws `problem` if there are too many copies.
  partition_copy(const node_access& node, copy_registry& registry, partition_id partition, consumer client);
  ~partition_copy();
  partition_copy(const partition_copy&) = delete;
  partition_copy& operator=(const partition_copy&) = delete;

  /// Retains the entries from `index` on, or all if it is 0. Throws `problem` if some are already compacted.
  void hold(log_index index);

  /// Returns the part of the state at `offset`. Throws `problem` on failure or after `timeout`.
  state_part read_state(std::uint64_t offset, std::chrono::milliseconds timeout, log_index at = {});

  /// Returns the entries from `first` on. Empty if there is none within `timeout`. Throws `problem`.
  std::vector<entry> read_log(log_index first, std::chrono::milliseconds timeout);

  /// Returns the last index whose timestamp can be at most `milliseconds`, or nothing while that is uncertain: the
  /// leader's clock must have passed that time, and a majority must have confirmed the leader since.
  std::optional<log_index> last_index_at_time(std::uint64_t milliseconds);

private:
  [[nodiscard]] bool is_leadership_confirmed(const partition_status& leader) const;

  const node_access& node_;
  const consumer client_;
  admission_control::claim slot_;
  const partition_id partition_;
  const copy_number number_;
  caf::actor holder_; ///< Owner of the retained entries.
};

} // namespace kommander::net
