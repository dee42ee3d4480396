/// The partitions whose state machine has thrown while it imported a snapshot, or has applied a removed entry, and has
/// imported no snapshot since. Pure.
///
/// The node keeps this set in the log's metadata. A state machine may have stored half of the snapshot, and would serve
/// it after a restart. The exception is not stored, because it may quote data that an erasure must remove.
#pragma once

#include <ranges>
#include <set>
#include <string>
#include <string_view>

#include "kommander/types.hpp"

namespace kommander {

class broken_imports {
public:
  static constexpr const char* name = "broken_imports"; ///< The metadata key.

  broken_imports() = default;

  /// Takes the result of `encode`.
  explicit broken_imports(std::string_view stored) {
    for (auto id : std::views::split(stored, ','))
      ids_.emplace(std::string_view{id});
  }

  [[nodiscard]] bool contains(partition_id id) const {
    return ids_.contains(to_string(id));
  }

  /// Returns true if the set has changed, and must be stored.
  bool set(partition_id id, bool is_broken) {
    return is_broken ? ids_.insert(to_string(id)).second : ids_.erase(to_string(id)) > 0;
  }

  /// Returns the ids, separated by commas.
  [[nodiscard]] std::string encode() const {
    std::string result;
    for (const auto& id : ids_)
      result += (result.empty() ? "" : ",") + id;
    return result;
  }

private:
  std::set<std::string> ids_; ///< Decimal.
};

} // namespace kommander
