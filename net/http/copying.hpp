/// Copies of partitions for visitors: state and log. Each copy retains the entries that the visitor still needs.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <mutex>
#include <optional>

#include "actors/caf/copy_messages.hpp"
#include "net/http/node_access.hpp"

namespace kommander::net {

/// Copies and holds in progress at a port. Thread-safe.
struct port_copies {
  admission_ptr admission;
  std::mutex mutex; ///< Guards `holds`.
  /// Owners of the entries that visitors retain between their copies, by the numbers of their holds.
  std::map<std::uint64_t, caf::actor> holds;
};

/// One copy. Its end releases the entries, and the export in the state machine.
class partition_copy {
public:
  /// Throws `problem` if there are too many copies.
  partition_copy(const node_access& node, port_copies& all, partition_id partition, consumer client);
  ~partition_copy();
  partition_copy(const partition_copy&) = delete;
  partition_copy& operator=(const partition_copy&) = delete;

  /// Retains the entries from `index` on. 0: all. Throws `problem` if some of them are compacted away.
  void hold(log_index index);

  /// Returns the next part of the state after `offset` bytes. Throws `problem`, also if it takes longer than `patience`.
  state_part read_state(std::uint64_t offset, std::chrono::milliseconds patience, log_index at = {});

  /// Returns the entries from `first` on. Empty if there is none within `patience`. Throws `problem`.
  std::vector<entry> read_log(log_index first, std::chrono::milliseconds patience);

  /// Returns the last entry that can have a time up to `milliseconds`. Unset while this is not certain: the clock of the
  /// leader must have passed this time, and a majority must have confirmed that leader since.
  std::optional<log_index> last_until(std::uint64_t milliseconds);

private:
  [[nodiscard]] bool is_confirmed(const partition_status& leader) const;

  const node_access& node_;
  const consumer client_;
  admission_control::claim place_;
  const partition_id partition_;
  const copy_number number_;
  caf::actor holder_; ///< Owner of the retained entries.
};

} // namespace kommander::net
