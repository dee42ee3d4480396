/// The entries of a partition's log at which keys have arrived or left, for feeds. They outlive the compaction of these
/// entries. Every replica computes them from the log only. Pure.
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
  hash_range owned_before;
  /// Arrival: last entry of the source that concerns a feed. 0: unknown, because the application has moved the data.
  log_index source_end = {};

  friend bool operator==(const key_move&, const key_move&) = default;

  template <class Codec>
  friend void fields(Codec& codec, key_move& move) {
    codec(move.index, move.what, move.owned_before, move.source_end);
  }
};

class key_moves {
public:
  /// Number of remembered moves. All replicas must use the same value.
  static constexpr std::size_t moves_max = 256;

  void add(const key_move& move) {
    moves_.push_back(move);
    if (moves_.size() <= moves_max)
      return;
    forgotten_ = moves_.front().index;
    moves_.erase(moves_.begin());
  }

  /// Returns the first move at or after this entry; null: none.
  [[nodiscard]] const key_move* from(log_index index) const noexcept {
    auto found = std::ranges::lower_bound(moves_, index, {}, &key_move::index);
    return found != moves_.end() ? &*found : nullptr;
  }

  /// Returns null if the operation has moved nothing here, or is forgotten.
  [[nodiscard]] const key_move* find(operation_id operation) const noexcept {
    auto found = std::ranges::find(moves_, operation, [](const key_move& each) { return each.what.operation; });
    return found != moves_.end() ? &*found : nullptr;
  }

  /// Returns the entry of the last move. 0: none.
  [[nodiscard]] log_index last() const noexcept {
    return moves_.empty() ? log_index{} : moves_.back().index;
  }

  /// Returns the entry of the last forgotten move. 0: none.
  [[nodiscard]] log_index forgotten() const noexcept {
    return forgotten_;
  }

  friend bool operator==(const key_moves&, const key_moves&) = default;

  template <class Codec>
  friend void fields(Codec& codec, key_moves& all) {
    codec(all.forgotten_);
    codec.list(all.moves_, moves_max);
  }

private:
  std::vector<key_move> moves_; ///< Ascending.
  log_index forgotten_;
};

} // namespace kommander
