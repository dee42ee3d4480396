#include "actors/durable/processor/activation.hpp"

namespace kommander::durable {

namespace {

std::size_t memory_of(const activation& actor) {
  constexpr std::size_t overhead_bytes = 256; // the key, the containers' nodes and the state's buffer
  const auto& state = actor.cached->record.state;
  return sizeof actor + overhead_bytes + actor.id->type.size() + actor.id->name.size()
         + (state ? 2 * state->size() : 0); // a buffer grows by doubling
}

} // namespace

run_class class_of(const actor_input& input) {
  if (std::holds_alternative<request_batch>(input))
    return run_class::request;
  if (std::holds_alternative<local_messages>(input))
    return run_class::local;
  if (std::holds_alternative<repair_actor>(input) || std::holds_alternative<incident>(input))
    return run_class::repair;
  if (std::holds_alternative<prepare_input>(input) || std::holds_alternative<decision_input>(input))
    return run_class::transaction;
  return run_class::accepted;
}

std::size_t activation_cache::id_hash::operator()(const durable_id& id) const {
  return hash64(id.name) + 31 * hash64(id.type);
}

activation_cache::activation_cache(const host_context& context) : context_{context} {
  for (const auto& type : context.app->types)
    types_.push_back({type.name});
  types_.push_back({});
}

activation_cache::~activation_cache() {
  for (const auto* actor : all_active())
    context_.counters->adjust_gauges(actor->id->type, {.active = -1});
}

type_queues& activation_cache::queues_of(std::string_view type) {
  return *std::ranges::find(types_.begin(), types_.end() - 1, type, &type_queues::name);
}

activation* activation_cache::find(const durable_id& id) {
  auto found = actors_.find(id);
  return found == actors_.end() ? nullptr : &found->second;
}

activation* activation_cache::find_active(const durable_id& id) {
  auto* found = find(id);
  return found == nullptr || found->is<phase::idle>() ? nullptr : found;
}

std::vector<activation*> activation_cache::all_active() {
  std::vector<activation*> found;
  for (auto& [id, actor] : actors_)
    if (!actor.is<phase::idle>())
      found.push_back(&actor);
  return found;
}

activation& activation_cache::activate(const durable_id& id) {
  auto [position, is_new] = actors_.try_emplace(id);
  auto& actor = position->second;
  if (is_new) {
    actor.id = &position->first;
    actor.queues = &queues_of(id.type);
  } else if (const auto* idle = std::get_if<phase::idle>(&actor.state)) {
    idle_bytes_ -= idle->size;
    idle_.erase(idle->position);
    actor.state = phase::blocked{};
  } else {
    return actor;
  }
  context_.counters->adjust_gauges(id.type, {.active = 1});
  return actor;
}

void activation_cache::deactivate(activation& actor) {
  require_invariant(actor.is<phase::blocked>() && actor.finished.empty() && !actor.is_dirty,
                    "an idle actor has no uncommitted changes");
  require_invariant(actor.input_bytes == 0 && actor.reserved_bytes == 0 && actor.due_rows.empty(),
                    "an idle actor holds no queue capacity");
  context_.counters->adjust_gauges(actor.id->type, {.active = -1});
  if (!actor.cached || !actor.cached->stored_bytes) {
    actor.state = phase::idle{};
    removed_.push_back(actors_.extract(*actor.id));
    return;
  }
  auto size = memory_of(actor);
  actor.fenced.clear();
  actor.state = phase::idle{idle_.insert(idle_.end(), &actor), size};
  idle_bytes_ += size;
}

void activation_cache::reserve(activation& actor) {
  require_invariant(actor.reserved_bytes == 0, "a record is charged once");
  if (!actor.cached || !actor.finished.empty()) // an uncommitted record counts with its run
    return;
  auto size = memory_of(actor);
  if (reserved_bytes_ + size > limit_) {
    actor.cached.reset();
    return;
  }
  actor.reserved_bytes = size;
  reserved_bytes_ += size;
}

void activation_cache::unreserve(activation& actor) {
  reserved_bytes_ -= std::exchange(actor.reserved_bytes, 0);
}

void activation_cache::trim() {
  removed_.clear();
  limit_ = context_.cache_bytes();
  for (; !idle_.empty() && idle_bytes_ + reserved_bytes_ > limit_; idle_.pop_front()) {
    idle_bytes_ -= std::get<phase::idle>(idle_.front()->state).size;
    actors_.erase(actors_.find(*idle_.front()->id));
  }
}

} // namespace kommander::durable
