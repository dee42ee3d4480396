/// Ownership of keys in a partition, derived from the steps in its log: see docs/internals/split-and-merge.md.
/// The code is independent of actors/replicated/ownership.cpp.
#pragma once

#include <optional>
#include <string>

#include "actors/replicated/ownership.hpp"
#include "tests/sim/elastic/keys.hpp"

namespace kommander::sim {

class owner_facts {
public:
  explicit owner_facts(const partition_info& birth);

  /// Applies the next step in the log. Returns true if it has an effect.
  bool follow(const ownership_change& x);

  /// Returns the reason why a write of `key` is invalid at this position of the log. Unset: it is valid.
  [[nodiscard]] std::optional<std::string> rejection(key_id key, std::uint64_t expected) const;

  /// Returns true if a write of this key hash would be accepted.
  [[nodiscard]] bool takes(std::uint32_t key_hash) const {
    return routed_ && !rejection(key_hash, 0);
  }

  [[nodiscard]] bool fenced_by(operation_id x) const noexcept {
    return fence_ && fence_->operation == x;
  }

  /// Returns the last operation that has ended in this partition.
  [[nodiscard]] operation_id over() const noexcept {
    return over_;
  }

private:
  void end(const ownership_change& x);

  bool serves_;
  bool routed_;
  hash_range range_;
  std::uint64_t generation_ = 1;
  std::optional<moving_state> fence_;
  operation_id arriving_, complete_; ///< Operations with some or all parts imported.
  std::uint64_t attempt_ = 0, parts_ = 0;
  operation_id over_;
};

} // namespace kommander::sim
