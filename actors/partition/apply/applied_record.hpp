/// Tracks which commands and decisions in the log the state machine really applied. Feeds need this because the log
/// does not show duplicates, rejections or skipped entries. Only those exceptions use memory. Pure.
///
/// It is local to one replica and persisted with the state record. A restart recomputes the part after that record.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "kommander/detail/encoding.hpp"

namespace kommander {

enum class apply_status : std::uint8_t {
  applied,
  not_applied, ///< Duplicate, rejected, skipped, or a decision that delivers nothing.
  unknown,     ///< Handled before a restart by a state machine that did not persist the result.
};

class applied_record {
public:
  /// Limit on 64-entry blocks that contain an exception. Beyond it, the oldest entries are forgotten.
  static constexpr std::size_t blocks_max = 65'536;

  /// Resumes from the output of `encode(index)`. Without that, only entries after `index` are known.
  explicit applied_record(log_index index, const bytes& stored = {}) {
    byte_reader in{stored};
    in(forgotten_up_to_);
    in.list(blocks_);
    if (in.complete())
      return;
    forgotten_up_to_ = index;
    blocks_.clear();
  }

  /// `applied` is the default, so it is not stored.
  void set_status(log_index index, apply_status applied_as) {
    if (applied_as == apply_status::applied)
      return;
    auto& block = blocks_[index.value() / block_size];
    (applied_as == apply_status::not_applied ? block.not_applied : block.unknown) |= bit_of(index);
    if (blocks_.size() > blocks_max)
      forget(log_index{(blocks_.begin()->first + 1) * block_size - 1});
  }

  /// `index` must be a handled command or decision after `forgotten()`.
  [[nodiscard]] apply_status status_at(log_index index) const {
    auto found = blocks_.find(index.value() / block_size);
    if (found == blocks_.end())
      return apply_status::applied;
    if ((found->second.not_applied & bit_of(index)) != 0)
      return apply_status::not_applied;
    return (found->second.unknown & bit_of(index)) != 0 ? apply_status::unknown : apply_status::applied;
  }

  /// Forgets the entries up to `index`.
  void forget(log_index index) {
    forgotten_up_to_ = std::max(forgotten_up_to_, index);
    blocks_.erase(blocks_.begin(), blocks_.lower_bound((forgotten_up_to_.value() + 1) / block_size));
  }

  /// Nothing is known about the entries up to this index.
  [[nodiscard]] log_index forgotten() const noexcept {
    return forgotten_up_to_;
  }

  [[nodiscard]] std::size_t blocks() const noexcept {
    return blocks_.size();
  }

  /// Encodes the statuses of the entries up to `index`.
  [[nodiscard]] bytes encode(log_index index) const {
    auto last = index.value() / block_size;
    std::map<std::uint64_t, bitmaps> prefix{blocks_.begin(), blocks_.upper_bound(last)};
    if (auto partial = prefix.find(last); partial != prefix.end()) {
      auto mask = bit_of(index) | (bit_of(index) - 1);
      partial->second = {partial->second.not_applied & mask, partial->second.unknown & mask};
    }
    std::string result;
    byte_writer out{result};
    out(forgotten_up_to_);
    out.list(prefix);
    return bytes{std::move(result)};
  }

private:
  static constexpr std::uint64_t block_size = 64;

  /// One bit for each entry of a block.
  struct bitmaps {
    std::uint64_t not_applied = 0;
    std::uint64_t unknown = 0;

    template <class Codec>
    friend void fields(Codec& codec, bitmaps& block) {
      codec(block.not_applied, block.unknown);
    }
  };

  static std::uint64_t bit_of(log_index index) noexcept {
    return std::uint64_t{1} << (index.value() % block_size);
  }

  std::map<std::uint64_t, bitmaps> blocks_;
  log_index forgotten_up_to_;
};

} // namespace kommander
