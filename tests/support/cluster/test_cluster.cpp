#include "tests/support/cluster/test_cluster.hpp"

namespace cluster_test {

using namespace kommander;

namespace {

event_listener::behavior_type listener(event_listener::pointer, event_log log) {
  return {
    [=](const restore_started& x) { log->push_back("restore_started " + to_string(x.partition)); },
    [=](const restore_finished& x) {
      log->push_back("restore_finished " + to_string(x.partition) + " at " + to_string(x.index));
    },
    [=](const replication_error& x) {
      log->push_back("replication_error " + to_string(x.partition) + " at " + to_string(x.index) + ": " + x.reason);
    },
    [=](const leader_changed& x) {
      log->push_back("leader_changed " + to_string(x.partition) + " to " + to_string(x.leader.id));
    },
    [=](const partition_failed& x) { log->push_back("partition_failed " + to_string(x.partition) + ": " + x.reason); },
    [=](const disk_stalled& x) { log->push_back("disk_stalled " + to_string(x.partition)); },
    [=](const partition_map_changed& x) { log->push_back("partition_map_changed 0 to " + to_string(x.map->version)); },
    [=](const join_progress& x) { log->push_back("join_progress " + std::string{to_string(x.phase)}); },
  };
}

} // namespace

partition_status test_cluster::status_of(std::size_t number, partition_id partition) {
  return respond(number, get_status{{partition}}).partitions.at(0);
}

std::size_t test_cluster::follower() {
  auto leads = leader_of(p);
  for (auto number : up())
    if (number != leads)
      return number;
  throw testing::cluster_failure{"no node follows the leader"};
}

void test_cluster::restart_all() {
  for (auto number : up())
    crash(number);
  start_all();
}

event_log test_cluster::listen(std::size_t number) {
  auto log = std::make_shared<std::vector<std::string>>();
  event_listener handle = system->spawn(listener, log);
  caf::anon_send(node(number), subscribe{handle}); // at once, before any other event
  return log;
}

machine_handle spawn_idle_machine(caf::actor_system& system, std::size_t) {
  return system.spawn([](state_machine::pointer) -> state_machine::behavior_type {
    return {[](const apply_entries&) { return applied{}; }, no_queries};
  });
}

} // namespace cluster_test
