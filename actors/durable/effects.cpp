// Records effect results and schedules retries. The effect handlers themselves run in host_actor.cpp.
#include "actors/durable/actor_batch.hpp"

namespace kommander::durable {

/// The host skips an effect that is still running.
void actor_batch::retry_effect(const std::string& name, effect_row effect) {
  if (find_suspension(effect.effect.type))
    return;
  auto retry_at = context_.backoff_deadline(effect_retry_delay, ++effect.attempts, std::chrono::minutes{1});
  rows_.put(name, encode(effect), retry_at, effect.failures != 0);
  outcome_.post_commit.effects.insert_or_assign(name, std::move(effect));
}

input_result actor_batch::handle(const effect_result& input) {
  auto effect = rows_.load<effect_row>(input.row);
  if (!effect || effect->id != input.id)
    return {};
  outcome_.post_commit.effects.erase(input.row);
  if (!input.last_error) {
    rows_.erase(input.row);
    return {};
  }
  auto retry_at = context_.backoff_deadline(millis{500}, effect->failures++, std::chrono::minutes{5});
  effect->attempts = 0;
  effect->last_error = truncate_reason(*input.last_error);
  rows_.put(input.row, encode(*effect), retry_at, true);
  return {};
}

} // namespace kommander::durable
