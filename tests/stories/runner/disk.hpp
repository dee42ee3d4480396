/// Durable content of a node's disk in a story. Free of CAF.
#pragma once

#include <vector>

#include "actors/raft/raft_core.hpp"
#include "kommander/wal.hpp"

namespace kommander::stories {

/// Write of a core.
struct pending_write {
  write_sequence number;
  std::optional<hard_state> state;
  std::optional<snapshot_boundary> install;
  log_index truncate_from;
  std::vector<entry> entries;
  log_index commit;
  std::optional<raft_message> acknowledgement = {}; ///< Leaves when the write is durable.
};

/// Content that survives a crash.
class disk {
public:
  hard_state state;
  log_position boundary;
  std::vector<entry> entries; ///< Contiguous after the boundary.
  log_index commit;
  std::optional<entry> compacted_config; ///< Last configuration up to the boundary.
  log_index damaged_at;                  ///< First unreadable entry. 0: none.

  [[nodiscard]] log_index last() const noexcept {
    return boundary.index + entries.size();
  }

  /// Returns the entry at `index`, or null.
  [[nodiscard]] const entry* find(log_index index) const noexcept;

  /// True if the log contains this entry, or has compacted it.
  [[nodiscard]] bool holds(const log_position& position) const noexcept;

  /// Makes a write durable. Throws `story_error` if it would leave a hole or remove compacted entries.
  void write(const pending_write& pending);

  /// Compacts the entries up to `to`, which must be on the disk.
  void compact(const log_position& to);

  /// Loses all entries from `first` on.
  void cut(log_index first);

  /// Returns the entries from `first` to `last` like a `wal`. Empty if one of them is missing.
  [[nodiscard]] std::vector<entry> read(const log_read& what) const;

  /// Returns the content for a starting node.
  [[nodiscard]] recovered_partition recover() const;

private:
  void take_over(const snapshot_boundary& installed);
};

} // namespace kommander::stories
