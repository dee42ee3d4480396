#include "actors/node/worker_core.hpp"

#include <algorithm>

namespace kommander {

// -- inputs -------------------------------------------------------------------------------------------------------

void worker_core::add(std::uint64_t number, std::optional<partition_id> partition, std::string name, time_point now) {
  registrations_.emplace(number, registration{partition, std::move(name)});
  for (const auto& [id, scope] : scopes_)
    reconcile({number, id}, now);
  dispatch(now);
}

void worker_core::remove(std::uint64_t number, time_point now) {
  auto found = registrations_.find(number);
  if (found == registrations_.end())
    return;
  found->second.is_removed = true;
  for (const auto& [id, scope] : scopes_)
    reconcile({number, id}, now);
  dispatch(now);
}

void worker_core::set_scope(partition_id partition, const std::optional<worker_scope>& scope, time_point now) {
  if (scope)
    scopes_.insert_or_assign(partition, *scope);
  else if (scopes_.erase(partition) == 0)
    return;
  for (const auto& [number, each] : registrations_)
    reconcile({number, partition}, now);
  dispatch(now);
}

void worker_core::clear_scopes(time_point now) {
  for (const auto& [partition, scope] : std::exchange(scopes_, {}))
    for (const auto& [number, each] : registrations_)
      reconcile({number, partition}, now);
  dispatch(now);
}

void worker_core::on_started(worker_id id, const std::string& problem, time_point now) {
  auto& owner = registrations_.at(id.registration);
  auto& worker = owner.slots.at(id.partition);
  owner.is_starting = false;
  worker.state = phase::running;
  worker.due = now + stable_time;
  if (!problem.empty())
    fail(id, worker, "has not started: " + problem, now);
  else if (worker.failures == 0)
    worker.problem.clear();
  reconcile(id, now);
  dispatch(now);
}

void worker_core::on_exited(worker_id id, const std::string& problem, time_point now) {
  auto& worker = registrations_.at(id.registration).slots.at(id.partition);
  if (worker.state == phase::exiting)
    worker = slot{worker.scope};
  else if (problem.empty())
    worker = slot{worker.scope, phase::finished};
  else
    fail(id, worker, "has crashed: " + problem, now);
  reconcile(id, now);
  dispatch(now);
}

void worker_core::tick(time_point now) {
  for (auto id : std::vector<worker_id>{workers_to_tick_.begin(), workers_to_tick_.end()})
    reconcile(id, now);
  dispatch(now);
}

// -- decisions ----------------------------------------------------------------------------------------------------

/// Moves one worker towards the desired state given by its registration and partition.
void worker_core::reconcile(worker_id id, time_point now) {
  auto& owner = registrations_.at(id.registration);
  auto led = owner.covers(id.partition) ? scopes_.find(id.partition) : scopes_.end();
  auto is_led = led != scopes_.end();
  if (!is_led && !owner.slots.contains(id.partition))
    return;
  auto& worker = owner.slots[id.partition];
  supervise(id, worker, is_led && led->second == worker.scope, now);
  owner.due.erase(id.partition);
  workers_to_tick_.erase(id);
  if (worker.state == phase::waiting || worker.state == phase::finished) {
    if (!is_led) {
      owner.slots.erase(id.partition);
      return;
    }
    if (led->second != worker.scope)
      worker = slot{led->second};
  }
  if (worker.state == phase::waiting && worker.due <= now) {
    auto holder = owner.name.empty() ? id.registration : name_owner(id.partition, owner.name);
    if (holder == id.registration)
      owner.due.insert(id.partition);
    else if (registrations_.at(holder).is_removed)
      worker.due = now + backoff_min; // its worker is stopping
    else
      fail(id, worker, "has not started: an earlier registration has the same name; use another name, or end that one",
           now);
  }
  auto is_steady =
    worker.state == phase::running || worker.state == phase::finished || owner.due.contains(id.partition);
  if (!is_steady || !worker.problem.empty())
    workers_to_tick_.insert(id);
}

/// Supervises a worker that exists or is being created.
void worker_core::supervise(worker_id id, slot& worker, bool is_wanted, time_point now) {
  if (worker.state == phase::running && !is_wanted) {
    worker = slot{worker.scope, phase::exiting, now + exit_timeout};
    actions_.push_back({worker_action_kind::request_exit, id});
  } else if (worker.state == phase::running && worker.due <= now) {
    worker.failures = 0;
    worker.problem.clear();
  } else if (worker.state == phase::exiting && worker.due <= now && worker.is_killed) { // it is blocked in a handler
    worker = slot{worker.scope};
    actions_.push_back({worker_action_kind::abandon, id});
  } else if (worker.state == phase::exiting && worker.due <= now) {
    worker.is_killed = true;
    worker.due = now + exit_timeout;
    actions_.push_back(
      {worker_action_kind::log_error, id, {}, label_of(id) + " ignored its exit message, and was killed"});
    actions_.push_back({worker_action_kind::kill, id});
  } else if (worker.state == phase::starting && worker.due <= now) {
    worker.due = time_point::max();
    worker.problem = "does not start: its factory has not returned for " + std::to_string(start_timeout.count())
                     + " s, and the other partitions wait for it";
    actions_.push_back({worker_action_kind::log_error, id, {}, label_of(id) + " " + worker.problem});
  }
}

void worker_core::fail(worker_id id, slot& worker, const std::string& problem, time_point now) {
  auto backoff = std::min<std::chrono::milliseconds>(backoff_min * (1 << std::min(worker.failures, 16U)), backoff_max);
  worker = slot{worker.scope, phase::waiting, now + backoff, worker.failures + 1, problem};
  actions_.push_back(
    {worker_action_kind::log_error,
     id,
     {},
     label_of(id) + " " + problem + "; the next attempt follows in " + std::to_string(backoff.count()) + " ms"});
}

/// Gives each idle factory its next partition, and erases removed registrations.
void worker_core::dispatch(time_point now) {
  for (auto& [number, each] : registrations_) {
    if (each.is_starting || each.due.empty())
      continue;
    worker_id id{number, each.due.extract(each.due.begin()).value()};
    auto& worker = each.slots.at(id.partition);
    each.is_starting = true;
    worker.state = phase::starting;
    worker.due = now + start_timeout;
    workers_to_tick_.insert(id);
    actions_.push_back({worker_action_kind::start, id, worker.scope});
  }
  std::erase_if(registrations_, [this](const auto& each) {
    auto is_done = each.second.is_removed && each.second.slots.empty();
    if (is_done)
      actions_.push_back({worker_action_kind::release, {each.first, {}}});
    return is_done;
  });
}

// -- queries ------------------------------------------------------------------------------------------------------

/// Returns the oldest registration that has this name in a partition. 0: none.
std::uint64_t worker_core::name_owner(partition_id partition, const std::string& name) const {
  for (const auto& [number, each] : registrations_)
    if (each.name == name && (each.covers(partition) || each.slots.contains(partition)))
      return number;
  return 0;
}

failure_or<worker_id> worker_core::receiver(partition_id partition, const std::string& name,
                                            std::uint32_t key_hash) const {
  worker_id id{name_owner(partition, name), partition};
  auto none = [&](const std::string& reason) {
    return failure{status::no_worker, "worker \"" + name + "\" of partition " + to_string(partition) + " " + reason};
  };
  if (id.registration == 0)
    return none("is not registered on the leader: call spawn_on_leader with this name on each node");
  auto led = scopes_.find(partition);
  if (led == scopes_.end())
    return failure{status::partition_moved,
                   "partition " + to_string(partition) + " has no workers while its keys move"};
  if (const auto& range = led->second.keys.range; key_hash != any_key && range && !range->contains(key_hash))
    return failure{status::partition_moved, "partition " + to_string(partition) + " serves the key hashes "
                                              + to_string(*range) + ", not " + std::to_string(key_hash)};
  const auto& worker = registrations_.at(id.registration).slots.at(partition);
  if (worker.state == phase::running)
    return id;
  if (worker.state == phase::finished)
    return none("has ended normally, and starts again in the next term or generation");
  return none(worker.problem.empty() ? "has not started yet" : worker.problem);
}

std::map<worker_id, std::string> worker_core::problems() const {
  std::map<worker_id, std::string> found;
  for (auto id : workers_to_tick_)
    if (const auto& worker = registrations_.at(id.registration).slots.at(id.partition); !worker.problem.empty())
      found.emplace(id, label_of(id) + " " + worker.problem);
  return found;
}

std::string worker_core::label_of(worker_id id) const {
  const auto& name = registrations_.at(id.registration).name;
  return name.empty() ? "a worker without a name" : "worker \"" + name + "\"";
}

} // namespace kommander
