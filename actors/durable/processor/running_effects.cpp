#include "actors/durable/processor/running_effects.hpp"

namespace kommander::durable {

running_effects::~running_effects() {
  for (const auto& each : attempts_)
    *each.second.is_claimed = true;
}

void running_effects::revoke_settled(const batch_outcome& outcome) {
  for (const auto& [row, effect] : outcome.post_commit.effects) {
    auto found = attempts_.find(row);
    if (effect.outcome && found != attempts_.end() && !found->second.is_claimed->exchange(true))
      attempts_.erase(found);
  }
}

void running_effects::start(const durable_id& actor, batch_outcome& outcome) {
  for (auto& [row, effect] : outcome.post_commit.effects) {
    if (effect.outcome)
      continue;
    const auto& added = attempts_[row] = {effect.id, effect.attempts};
    io_.output.effects.push_back({actor, row, std::move(effect), io_.context, added.is_claimed});
  }
  if (!outcome.is_suspended)
    return;
  auto prefix = name_of(row_kind::effect, actor);
  for (auto next = attempts_.lower_bound(prefix); next != attempts_.end() && next->first.starts_with(prefix); ++next)
    *next->second.is_claimed = true;
}

void running_effects::remove(const std::string& row, const std::string& id, std::uint64_t attempt) {
  auto found = attempts_.find(row);
  if (found != attempts_.end() && found->second.id == id && found->second.number == attempt)
    attempts_.erase(found);
}

} // namespace kommander::durable
