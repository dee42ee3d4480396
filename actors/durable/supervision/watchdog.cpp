#include "actors/durable/supervision/watchdog.hpp"

#include "actors/common/log.hpp"
#include "actors/durable/cluster_metadata.hpp"
#include "actors/durable/host_calls.hpp"

namespace kommander::durable {

namespace {

constexpr millis incident_timeout{3000};

/// Suspends the actor, and then counts the incident against its handler. Both steps are idempotent.
void report_incident(caf::event_based_actor* self, const raft_actor& node,
                     const std::shared_ptr<supervisor>& supervision, const incident& next) {
  auto count = [=](const bytes& current) -> failure_or<bytes> {
    auto all = type_suspensions::parse(current);
    if (!all)
      return all.error();
    all->add(next, supervision->limits.suspension_threshold);
    return encode(*all);
  };
  // A permanent error must not keep the actor from being resumed.
  auto on_counted = [=](const failure_or<bytes>& value) {
    supervision->on_reported(next, value || retry_of(value.error().code) == retry::never);
  };
  auto on_response = [=](const failure_or<bytes>& result) {
    self->demonitor(node.address());
    auto response = result ? decode<actor_response>(*result) : result.error();
    if (response && response->code == status::success)
      update_metadata(node, type_suspensions_key, count, incident_timeout, on_counted);
    else
      supervision->on_reported(next, response && response->code == status::not_found);
  };
  cafx::use_library_handlers(self);
  call_host(*self, node, hash_of(next.actor), encode(host_task{next}), incident_timeout, on_response);
  self->monitor(node); // CAF never completes a request that is lost with its receiver
  self->set_down_handler([self](const caf::down_msg&) { self->quit(); });
}

} // namespace

std::shared_ptr<void> start_watchdog(const raft_actor& node, std::shared_ptr<supervisor> supervision,
                                     std::vector<std::shared_ptr<blocking_pool>> pools) {
  auto& system = *caf::actor_cast<caf::strong_actor_ptr>(node)->home_system;
  system.spawn<caf::detached>([&system, supervision, pools, address = node.address()](caf::blocking_actor*) {
    defer_log_lines_of_this_thread();
    auto abandon = [&](std::thread::id thread) {
      for (const auto& pool : pools)
        pool->abandon(thread);
    };
    for (auto continues = true; continues;) {
      continues = supervision->await_tick();
      for (const auto& each : supervision->tick(abandon))
        if (auto alive = caf::actor_cast<raft_actor>(address))
          system.spawn([=](caf::event_based_actor* self) { report_incident(self, alive, supervision, each); });
    }
    for (const auto& pool : pools)
      pool->finish();
  });
  return {nullptr, [supervision](void*) { supervision->stop(); }};
}

} // namespace kommander::durable
