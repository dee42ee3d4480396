#include "actors/durable/processor/running_effects.hpp"

namespace kommander::durable {

running_effects::~running_effects() {
  for (const auto& each : attempts_) {
    each.second.flags->is_claimed = true;
    each.second.flags->is_orphaned = true;
  }
}

void running_effects::revoke_settled(const batch_outcome& outcome) {
  for (const auto& [row, effect] : outcome.post_commit.effects) {
    auto found = attempts_.find(row);
    if (effect.outcome && found != attempts_.end() && !found->second.flags->is_claimed.exchange(true))
      attempts_.erase(found);
  }
}

void running_effects::start(const durable_id& actor, batch_outcome& outcome) {
  for (auto& [row, effect] : outcome.post_commit.effects) {
    if (!effect.outcome) {
      const auto& added = attempts_[row] = {effect.id, effect.attempt_id};
      io_.output.effects.push_back(
        {actor, row, std::move(effect), io_.context, added.flags, outcome.post_commit.permit});
    } else if (auto running = attempts_.find(row); running != attempts_.end()) {
      running->second.flags->is_cancelled = true;
    }
  }
  if (!outcome.is_suspended)
    return;
  auto prefix = name_of(row_kind::effect, actor);
  for (auto next = attempts_.lower_bound(prefix); next != attempts_.end() && next->first.starts_with(prefix); ++next)
    next->second.flags->is_claimed = true;
}

std::vector<effect_job> running_effects::abandon(const durable_id& actor, batch_outcome& outcome) const {
  auto revoked = std::make_shared<attempt_flags>();
  revoked->is_claimed = true;
  std::vector<effect_job> jobs;
  for (auto& [row, effect] : std::exchange(outcome.post_commit.effects, {}))
    if (!effect.outcome)
      jobs.push_back({actor, row, std::move(effect), io_.context, revoked, outcome.post_commit.permit});
  return jobs;
}

void running_effects::remove(const std::string& row, const std::string& id, std::uint64_t attempt) {
  auto found = attempts_.find(row);
  if (found != attempts_.end() && found->second.id == id && found->second.attempt_id == attempt)
    attempts_.erase(found);
}

} // namespace kommander::durable
