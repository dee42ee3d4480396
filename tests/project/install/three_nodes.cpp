// The application of the suite `subproject`. Its library has no HTTP port, SQLite or RocksDB.
#include <kommander/kommander.hpp>
#include <kommander/testing/cluster.hpp>

#include <cassert>
#include <iostream>

using namespace kommander;

namespace {

state_machine::behavior_type journal() {
  auto apply = [all = std::string{}](const apply_entries& committed) mutable {
    return apply_each(committed, [&](const entry& next) { return all += std::string{next.payload.view()} + " "; });
  };
  return {apply, no_queries};
}

machine_handle spawn_journal(caf::actor_system& system, std::size_t) {
  return system.spawn(journal);
}

void survive_the_leader() {
  auto on_disk = [](std::size_t number) { return wal_by_name("auto", "log-" + std::to_string(number)); };
  testing::cluster nodes{spawn_journal, {.log = on_disk}};
  nodes.start_all();
  nodes.propose_with_retry(partition_id{1}, "word", "before");
  nodes.crash(nodes.leader_of(partition_id{1}));
  std::cout << "journal: " << nodes.propose_with_retry(partition_id{1}, "word", "after").response.view() << '\n';
  nodes.start_all();
  nodes.check_replicas();
}

void try_to_start(const std::string& name, testing::cluster_options options) {
  testing::cluster nodes{spawn_journal, std::move(options)};
  auto node = nodes.start(1);
  std::cout << name << ": " << (node ? "runs" : node.error().message) << '\n';
}

} // namespace

int main() {
  assert(std::cout << "assertions are on\n");
  survive_the_leader();
  for (const std::string name : {"rocksdb", "sqlite"})
    try_to_start(name, {.log = [&](std::size_t) { return wal_by_name(name, name); }});
  try_to_start("http", {.adjust = [](raft_config& config) { config.http_port = 8080; }});
  std::cout << "a route answers " << http_error(invalid_argument("no")).status << '\n';
}
