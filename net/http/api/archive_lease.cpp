#include "net/http/api/archive_lease.hpp"

#include "actors/caf/monitor.hpp"

namespace kommander::net {

namespace {

/// How often the lease looks for new partitions. Their first compaction takes longer.
constexpr std::chrono::milliseconds new_partition_interval{500};

} // namespace

std::shared_ptr<archive_lease> archive_lease::open(const raft_actor& node, consumer client) {
  auto lease = std::make_shared<archive_lease>();
  auto& system = *caf::actor_cast<caf::strong_actor_ptr>(node)->home_system;
  lease->node_ = caf::actor_cast<caf::weak_actor_ptr>(node);
  lease->client_ = std::move(client);
  lease->expires_at_ = system.clock().now() + duration;
  auto owner = system.spawn([lease, address = node.address()](caf::event_based_actor* self) -> caf::behavior {
    cafx::use_library_handlers(self);
    cafx::monitor_until_exit(self, address);
    self->set_down_handler([self](const caf::down_msg&) { self->quit(); });
    return {[self, lease](const http_task& task) { task.run(self); }};
  });
  lease->actor_ = caf::actor_cast<caf::weak_actor_ptr>(owner);
  caf::anon_send(owner, http_task{[raw = lease.get()](caf::event_based_actor* self) { raw->on_tick(self); }});
  return lease;
}

void archive_lease::renew(archive_positions positions) {
  auto owner = caf::actor_cast<caf::actor>(actor_.lock());
  if (!owner)
    return;
  caf::anon_send(owner, http_task{[this, positions = std::move(positions)](caf::event_based_actor* self) {
                   positions_ = positions;
                   expires_at_ = self->clock().now() + duration;
                   for (const auto& [partition, index] : positions_)
                     retain(self, partition, index);
                 }});
}

/// The pending tick also keeps the actor alive.
void archive_lease::on_tick(caf::event_based_actor* self) {
  auto node = caf::actor_cast<raft_actor>(node_.lock());
  if (!node || self->clock().now() >= expires_at_)
    return self->quit();
  self->delayed_send(self, new_partition_interval,
                     http_task{[this](caf::event_based_actor* actor) { on_tick(actor); }});
  self->request(node, node_call_timeout, get_partition_map{})
    .then(
      [this, self](const partition_map& map) {
        for (const auto& partition : map.partitions)
          if (partition.state != partition_state::removed && !positions_.contains(partition.id))
            retain(self, partition.id, {});
      },
      [](const caf::error&) {}); // the next tick retries
}

/// Ignores the response. A node without the replica or the entry retains nothing, and the archiver asks another one.
void archive_lease::retain(caf::event_based_actor* self, partition_id partition, log_index index) const {
  if (auto node = caf::actor_cast<copy_source>(node_.lock()))
    caf::anon_send(node, retain_for_client{partition, index, caf::actor_cast<caf::actor>(self), client_});
}

} // namespace kommander::net
