/// A summary of one partition's accepted but unfinished work, for metrics and admission control.
#pragma once

#include <map>
#include <set>

#include "actors/durable/storage/rows.hpp"

namespace kommander::durable {

/// With this many ordered effects of one type, an actor takes no requests that emit more.
inline constexpr std::size_t ordered_effects_max = 10'000;

/// `row_kind::ask` or `row_kind::promise`, and an actor type.
using wait_group = std::pair<row_kind, std::string>;

class backlog {
public:
  /// A message, timer or effect.
  struct item {
    durable_id owner;
    durable_id target; ///< The actor that must handle it. For an effect, the effect's type without a name.
    millis age = {};
  };

  /// Work that waits for a suspension congests nothing, or it would lock out healthy actors and handlers.
  void add(due_queue queue, item next, bool is_suspended = false);

  /// Returns why a request from outside may not add work for this target. Unset if it may.
  [[nodiscard]] std::optional<std::string> congestion(due_queue queue, const durable_id& target) const;

  std::map<std::pair<due_queue, std::string>, item> oldest;        ///< By queue and by the owner's type.
  std::set<std::pair<durable_id, std::string>> full_effect_queues; ///< By actor and effect type.
  std::vector<incident> suspended;                                 ///< The first few suspended actors.
  std::map<wait_group, open_wait> oldest_waits;
  std::map<std::string, std::uint64_t> due_timers; ///< By actor type.
  millis time = {};                                ///< Of the backlog scan, in log time.

private:
  /// Queue, target type and one of 64 hash ranges. A slow type or partition therefore congests no other.
  using group = std::tuple<due_queue, std::string, std::uint64_t>;

  std::map<group, std::map<std::string, std::size_t>> overdue_; ///< Number of items by target name.
};

} // namespace kommander::durable
