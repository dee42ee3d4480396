/// State machine of a partition in an elastic cluster: registers under keys that move between partitions.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "actors/replicated/ownership.hpp"
#include "tests/sim/elastic/keys.hpp"

namespace kommander::sim {

/// Register. If a removed key is covered again, it is another register with another lineage.
struct key_cell {
  partition_id lineage; ///< Partition in which it was created.
  linearizability::register_value value = 0;

  friend bool operator==(const key_cell&, const key_cell&) = default;
};

using key_cells = std::map<key_id, key_cell>;

/// Returns the initial content of a partition that was created as `birth`. Id 0: partition 0.
key_cells cells_of(const partition_info& birth);

/// Returns true if `key` moves. Of the keys without a place, the odd ones move.
bool moves(const moving_state& what, key_id key) noexcept;

class keyed_machine {
public:
  explicit keyed_machine(const partition_info& birth) : cells_{cells_of(birth)} {
    // nop
  }

  /// Returns null if the key does not exist here.
  [[nodiscard]] const key_cell* find(key_id key) const;

  /// Returns the operation that moved `key` here. 0: it was created here.
  [[nodiscard]] operation_id came_with(key_id key) const {
    auto found = came_with_.find(key);
    return found == came_with_.end() ? operation_id{} : found->second;
  }

  [[nodiscard]] const key_cells& cells() const noexcept {
    return cells_;
  }

  /// Applies the request to an existing key. Returns true if it has written a value.
  bool apply(const key_request& x);

  /// Imports a part of the moving keys.
  void import(const ownership_change& x);

  /// Removes the keys that have moved away from `self`, or that a rolled back operation has brought.
  void drop(const moving_state& what, partition_id self);

  struct exported_part {
    std::string data;
    bool last = false; ///< As in `state_chunk`.
  };

  /// Returns moving keys that differ from `sent`, in about `bytes_max`, and adds them there. New keys come first.
  [[nodiscard]] exported_part next_part(const moving_state& what, std::size_t bytes_max, bool fenced,
                                        key_cells& sent) const;

  [[nodiscard]] std::string encode() const;

  /// Returns false if `x` is invalid.
  bool decode(const std::string& x);

private:
  key_cells cells_;
  std::map<key_id, operation_id> came_with_;
  operation_id arriving_; ///< Operation of `arrived_`.
  key_cells arrived_;     ///< Imported parts, until the last one arrives.
};

} // namespace kommander::sim
