/// Tells which commands and decisions of this replica's log the state machine has applied, for feeds. The log itself does
/// not show repetitions, refusals and removals. Only these exceptions take memory. Pure.
///
/// The record belongs to one replica. It is stored with the kept state, and a restart computes the later part again.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "kommander/detail/encoding.hpp"

namespace kommander {

enum class entry_fate : std::uint8_t {
  applied,
  passed,  ///< Repeated, refused, removed, or a decision that delivers nothing.
  unknown, ///< The state machine has handled it before a restart, and has not stored its result.
};

class applied_record {
public:
  /// Maximum number of blocks of 64 entries with an exception. Above it, the oldest entries are forgotten.
  static constexpr std::size_t blocks_max = 65'536;

  /// Continues a record from `encode(index)`. Without one, it knows only the entries after `index`.
  explicit applied_record(log_index index, const bytes& stored = {}) {
    byte_reader in{stored};
    in(forgotten_);
    in.list(blocks_);
    if (in.complete())
      return;
    forgotten_ = index;
    blocks_.clear();
  }

  /// Notes an exception.
  void note(log_index index, entry_fate fate) {
    if (fate == entry_fate::applied)
      return;
    auto& block = blocks_[index.value() / block_size];
    (fate == entry_fate::passed ? block.passed : block.unknown) |= bit_of(index);
    if (blocks_.size() > blocks_max)
      forget(log_index{(blocks_.begin()->first + 1) * block_size - 1});
  }

  /// Returns the fate of a handled command or decision after `forgotten`.
  [[nodiscard]] entry_fate fate_of(log_index index) const {
    auto found = blocks_.find(index.value() / block_size);
    if (found == blocks_.end())
      return entry_fate::applied;
    if ((found->second.passed & bit_of(index)) != 0)
      return entry_fate::passed;
    return (found->second.unknown & bit_of(index)) != 0 ? entry_fate::unknown : entry_fate::applied;
  }

  /// Forgets the entries up to `index`.
  void forget(log_index index) {
    forgotten_ = std::max(forgotten_, index);
    blocks_.erase(blocks_.begin(), blocks_.lower_bound((forgotten_.value() + 1) / block_size));
  }

  /// Returns the last entry of which nothing is known.
  [[nodiscard]] log_index forgotten() const noexcept {
    return forgotten_;
  }

  [[nodiscard]] std::size_t blocks() const noexcept {
    return blocks_.size();
  }

  /// Returns the record of the entries up to `index`.
  [[nodiscard]] bytes encode(log_index index) const {
    auto last = index.value() / block_size;
    std::map<std::uint64_t, marks> kept{blocks_.begin(), blocks_.upper_bound(last)};
    if (auto cut = kept.find(last); cut != kept.end()) {
      auto mask = bit_of(index) | (bit_of(index) - 1);
      cut->second = {cut->second.passed & mask, cut->second.unknown & mask};
    }
    std::string result;
    byte_writer out{result};
    out(forgotten_);
    out.list(kept);
    return bytes{std::move(result)};
  }

private:
  static constexpr std::uint64_t block_size = 64;

  /// One bit for each entry of a block.
  struct marks {
    std::uint64_t passed = 0;
    std::uint64_t unknown = 0;

    template <class Codec>
    friend void fields(Codec& codec, marks& block) {
      codec(block.passed, block.unknown);
    }
  };

  static std::uint64_t bit_of(log_index index) noexcept {
    return std::uint64_t{1} << (index.value() % block_size);
  }

  std::map<std::uint64_t, marks> blocks_;
  log_index forgotten_;
};

} // namespace kommander
