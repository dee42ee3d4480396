/// Records, for feeds, the log indexes at which keys moved into or out of a partition. The records survive compaction
/// of those entries. Every replica derives them from the log alone. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

#include "actors/replicated/map_fields.hpp"

namespace kommander {

/// An `activate` or a `release` that has taken effect.
struct key_move {
  log_index index;
  moving_state what;
  hash_range previous_range;
  /// For incoming keys, the source's last entry that is relevant to feeds. 0 if the application moved the data.
  log_index source_last_index = {};

  friend bool operator==(const key_move&, const key_move&) = default;

  template <class Codec>
  friend void fields(Codec& codec, key_move& move) {
    codec(move.index, move.what, move.previous_range, move.source_last_index);
  }
};

class key_moves {
public:
  /// Size of the move history. All replicas must use the same value.
  static constexpr std::size_t moves_max = 256;

  void add(const key_move& move) {
    moves_.push_back(move);
    if (moves_.size() <= moves_max)
      return;
    last_evicted_index_ = moves_.front().index;
    moves_.erase(moves_.begin());
  }

  /// Returns the first move at or after `index`, or null.
  [[nodiscard]] const key_move* from(log_index index) const noexcept {
    auto found = std::ranges::lower_bound(moves_, index, {}, &key_move::index);
    return found != moves_.end() ? &*found : nullptr;
  }

  /// Returns null if the operation moved nothing here, or has been evicted from the history.
  [[nodiscard]] const key_move* find(operation_id operation) const noexcept {
    auto found = std::ranges::find(moves_, operation, [](const key_move& each) { return each.what.operation; });
    return found != moves_.end() ? &*found : nullptr;
  }

  /// Returns the index of the last move, or 0.
  [[nodiscard]] log_index last() const noexcept {
    return moves_.empty() ? log_index{} : moves_.back().index;
  }

  /// Returns the index of the last evicted move, or 0.
  [[nodiscard]] log_index forgotten() const noexcept {
    return last_evicted_index_;
  }

  friend bool operator==(const key_moves&, const key_moves&) = default;

  template <class Codec>
  friend void fields(Codec& codec, key_moves& all) {
    codec(all.last_evicted_index_);
    codec.list(all.moves_, moves_max);
  }

private:
  std::vector<key_move> moves_; ///< Ascending.
  log_index last_evicted_index_;
};

} // namespace kommander
