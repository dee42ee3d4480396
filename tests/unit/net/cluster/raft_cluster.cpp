#include "tests/unit/net/cluster/raft_cluster.hpp"

#include <algorithm>

#include "net/middleman/system_module.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/sequences.hpp"

namespace kommander::test {

namespace {

using namespace std::chrono_literals;

const client_id proposer{77};

std::string payload_of(std::size_t number) {
  return "entry-" + std::to_string(number) + std::string(100, '.');
}

raft_config settings_of(std::uint64_t id, security_config security) {
  raft_config x;
  x.node_name = "node" + std::to_string(id);
  x.node_id = id;
  x.host = own_address();
  x.port = next_port();
  x.client_port = next_port();
  x.cluster_id = raft_cluster::cluster_id();
  x.heartbeat_interval = 100ms;
  x.check_leader_interval = 50ms;
  x.start_election_timeout = 600ms;
  x.end_election_timeout = 1200ms;
  x.ping_interval = 200ms;
  x.ping_timeout = 100ms;
  x.log_level = "warn";
  x.security = std::move(security);
  return x;
}

} // namespace

raft_cluster::node_config::node_config(raft_config settings) : raft{std::move(settings)} {
  load<caf::io::middleman>();
  setup(*this, raft);
}

raft_cluster::raft_cluster(const security_maker& security) {
  std::vector<node_info> all;
  for (std::uint64_t id = 1; id <= nodes_.size(); ++id) {
    of(id).settings = settings_of(id, security(id));
    of(id).log = directory_ / of(id).settings.node_name;
    all.push_back({raft_id{id}, raft_address(id)});
  }
  for (auto& x : nodes_)
    x.others = all;
}

raft_cluster::~raft_cluster() {
  for (std::uint64_t id = 1; id <= nodes_.size(); ++id)
    stop(id);
}

void raft_cluster::detour(std::uint64_t from, std::uint64_t to, endpoint where) {
  for (auto& x : of(from).others)
    if (x.id == raft_id{to})
      x.address = where;
}

std::string raft_cluster::start(std::uint64_t id) {
  auto& x = of(id);
  x.config = std::make_unique<node_config>(x.settings);
  if (adjust)
    adjust(*x.config);
  x.system = std::make_unique<caf::actor_system>(*x.config);
  x.applied = std::make_shared<cluster_test::journal>();
  auto made = spawn_raft(*x.system, x.config->raft, {rocksdb_wal(x.log), middleman_transport(), {x.others}},
                         cluster_test::spawn_machine(*x.system, x.applied));
  if (!made)
    return made.error().message;
  x.handle = *made;
  return {};
}

std::string raft_cluster::start_all() {
  std::string wrong;
  for (std::uint64_t id = 1; id <= nodes_.size() && wrong.empty(); ++id)
    wrong = start(id);
  return wrong;
}

void raft_cluster::stop(std::uint64_t id) {
  auto& x = of(id);
  if (x.handle)
    call(x.handle, kommander::stop{});
  x.handle = raft_actor{};
  x.system = nullptr;
  x.config = nullptr;
}

bool raft_cluster::commit(std::size_t n) {
  for (; n > 0; --n) {
    propose x{partition_id{1}, "entry", bytes{payload_of(committed_ + 1)}};
    x.forward = false;
    x.client = proposer;
    x.sequence = kommander::test::sequence_of(committed_ + 1);
    if (!eventually([&] { return commit_one(x); }))
      return false;
    ++committed_;
  }
  return true;
}

bool raft_cluster::commit_one(const propose& x) {
  return std::ranges::any_of(nodes_, [&](const auto& node) { return node.handle && call(node.handle, x); });
}

std::string raft_cluster::verdict() {
  std::vector<std::string> expected;
  for (std::size_t i = 1; i <= committed_; ++i)
    expected.push_back(payload_of(i));
  for (auto& node : nodes_) {
    if (!node.handle)
      continue;
    eventually([&] { return node.applied->size(partition_id{1}) >= expected.size(); });
    auto found = node.applied->of(partition_id{1});
    if (!std::ranges::equal(found, expected, {}, &cluster_test::journal_line::payload)
        || node.applied->size(partition_id{}) > 0)
      return node.settings.node_name + " has applied " + std::to_string(found.size()) + " entries, not the "
             + std::to_string(expected.size()) + " that were committed, or others";
  }
  return {};
}

endpoint raft_cluster::raft_address(std::uint64_t id) const {
  return {of(id).settings.host, of(id).settings.port};
}

endpoint raft_cluster::client_address(std::uint64_t id) const {
  return {of(id).settings.host, of(id).settings.client_port};
}

net::socket_counters& raft_cluster::counters(std::uint64_t id) {
  return net::state_of(*of(id).system)->counters;
}

std::uint64_t raft_cluster::term(std::uint64_t id) {
  auto found = call_unchecked(of(id).handle, wait_for_leader{partition_id{1}, {}, timeout});
  return found ? found->term.value() : 0;
}

} // namespace kommander::test
