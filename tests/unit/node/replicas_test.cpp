// The start and the end of replicas, the notifications that they get, and their load.
#define CAF_SUITE node_parts
#include <caf/test/unit_test.hpp>

#include "actors/node/load_meter.hpp"
#include "actors/node/node_log.hpp"
#include "actors/node/replica_notifier.hpp"
#include "tests/unit/node/node_stage.hpp"

using namespace node_test;

namespace {

void add_replica(stage& x, partition_id id, raft_id leader) {
  x.running[id].actor = x.fake<partition_actor>(
    [&x](const maintenance_changed&) { x.note("maintenance"); },
    [&x, id](const peer_suspected& news) { x.note(to_string(id) + " suspects " + to_string(news.peer)); });
  x.set_leader(id, leader);
}

void follow_map(staged_replicas& hosted) {
  hosted.x.run([&] {
    hosted.replicas.core().apply_map(two_partitions());
    hosted.replicas.reconcile();
    CAF_CHECK(!hosted.replicas.running().contains(p));
  });
}

} // namespace

CAF_TEST(a partition of the map gets a record and then a replica with a route) {
  stage x;
  staged_replicas hosted{x};
  CAF_CHECK(x.node.routes->find(system_partition) && !x.node.routes->find(p));
  follow_map(hosted);
  CAF_CHECK(load_hosted_record(*x.log)->partitions.contains(p));
  CAF_CHECK(x.node.routes->find(p) && !x.node.routes->find(q));
  CAF_CHECK(x.take_notes().empty());
}

CAF_TEST(a factory that throws stops only its partition) {
  stage x;
  staged_replicas hosted{x};
  hosted.factory_throws = true;
  follow_map(hosted);
  CAF_CHECK(x.take_notes() == texts{"partition 1 could not be started: the state machine factory failed: ⟦no room⟧"});
  CAF_CHECK(x.node.routes->find(system_partition) && !x.node.routes->find(p));
}

CAF_TEST(a replica ends with its reader) {
  stage x;
  staged_replicas hosted{x};
  x.run([&] { shut_down(x.logs.reader_of(system_partition)); });
  CAF_CHECK(contains(x.take_notes().at(0), "its access to the log has ended"));
  CAF_CHECK(hosted.replicas.all_stopped() && !x.node.routes->find(system_partition));
  CAF_CHECK(contains(x.node.disk->log_failure(), "a WAL actor has ended"));
}

CAF_TEST(followers learn of the own maintenance at once and leaders in portions) {
  stage x;
  replica_notifier alerts{x.node, x.running, x.shares, x.leaders};
  for (std::uint64_t id = 0; id < concurrent_transfers_max + 5; ++id)
    add_replica(x, partition_id{id}, id < 2 ? n2 : n1);
  auto roster = roster_of(1, {n1, n2});
  roster.members.front().maintenance = true;
  x.run([&] { alerts.update_maintenance(roster); });
  CAF_CHECK(x.take_notes().size() == 2 + concurrent_transfers_max);
  CAF_CHECK(alerts.is_in_maintenance() && !alerts.is_drained());
  x.run([&] { alerts.drain_leaders(); });
  CAF_CHECK(x.take_notes().size() == 3);
  CAF_CHECK(alerts.is_drained());
}

CAF_TEST(a suspicion wakes the quiesced replicas that follow the node or lead) {
  stage x;
  replica_notifier alerts{x.node, x.running, x.shares, x.leaders};
  add_replica(x, system_partition, n1);
  add_replica(x, p, n2);
  add_replica(x, q, n3);
  auto view = view_of(liveness::suspect, liveness::alive);
  x.run([&] { alerts.update_liveness(view); });
  CAF_CHECK((x.take_notes() == texts{"0 suspects 2", "1 suspects 2"}));
  x.run([&] { alerts.wake_if_suspected(q, led_by(n2), *view); });
  CAF_CHECK(x.take_notes() == texts{"2 suspects 2"});
}

CAF_TEST(the load is measured once per second and a stall counts for a minute) {
  stage x;
  load_meter meter{std::make_shared<cpu_source>()};
  add_replica(x, system_partition, n1);
  add_replica(x, p, n1);
  add_replica(x, q, n2);
  auto report = [&](time_span later) { return meter.report(x.running, x.leaders, x.node.now() + later); };
  meter.on_disk_stalled(x.node.now());
  CAF_CHECK(report(0s).leaders == 2);
  x.running[p].operations = 100;
  CAF_CHECK((report(999ms).led == std::vector<leader_load_entry>{{p, 0, 0}}));
  CAF_CHECK((report(2s).led == std::vector<leader_load_entry>{{p, 2, 50}}));
  CAF_CHECK(report(59s).reluctant);
  CAF_CHECK(!report(60s).reluctant);
}
