#include "actors/durable/backlog.hpp"

#include "kommander/detail/overload_gate.hpp"

namespace kommander::durable {

namespace {

/// Younger work is merely in flight.
constexpr millis overdue_age{2000};

/// Overdue items that congest one target. Effects get more, because an outside service may be down for a while.
constexpr std::size_t overdue_items_max = 1000, overdue_effects_max = 65'536;

/// With this many targets behind, the cause is not any one of them, so their whole group is congested.
constexpr std::size_t overdue_targets_max = 32;

} // namespace

void backlog::add(due_queue queue, item next, bool is_suspended) {
  if (is_suspended && queue != due_queue::messages) // these cannot grow, and would mask a real backlog
    return;
  if (next.age >= overdue_age && !is_suspended)
    if (auto& targets = overdue_[{queue, next.target.type, detail::flow_of_key(hash_of(next.target))}];
        targets.size() < overdue_targets_max)
      ++targets[next.target.name];
  if (auto& known = oldest[{queue, next.owner.type}]; next.age > known.age)
    known = std::move(next);
}

std::optional<std::string> backlog::congestion(due_queue queue, const durable_id& target) const {
  auto found = overdue_.find({queue, target.type, detail::flow_of_key(hash_of(target))});
  if (found == overdue_.end())
    return std::nullopt;
  const auto& targets = found->second;
  auto count = targets.contains(target.name) ? targets.at(target.name) : 0;
  auto is_general = targets.size() == overdue_targets_max;
  if (!is_general && count < (queue == due_queue::effects ? overdue_effects_max : overdue_items_max))
    return std::nullopt;
  auto work = queue == due_queue::effects
                ? "effects of the type " + target.type
                : (queue == due_queue::timers ? "due timers of " : "messages to ")
                    + (is_general ? "many actors of the type " + target.type : describe_actor(target));
  const auto* hint = queue == due_queue::messages ? ", and check whether the receiver is suspended" : "";
  return "the request would add to a backlog: " + (is_general ? "" : std::to_string(count) + " ") + work
         + " have waited for more than " + std::to_string(overdue_age.count()) + " ms; retry once they are handled"
         + hint;
}

} // namespace kommander::durable
