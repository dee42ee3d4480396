/// Recovery of a stopped node's log: entries, rejections and crashes.
#define CAF_SUITE recovery

#include "actors/common/log_metadata.hpp"
#include "actors/coordinator/bootstrap/bootstrap_actor.hpp"
#include "actors/node/hosted_record.hpp"
#include "actors/node/node_log.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/replicated/map_command.hpp"
#include "kommander/raft.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/node/wrapped_wal.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <map>

using namespace kommander;
using namespace kommander::test;

namespace {

constexpr raft_id n1{1}, n2{2}, n3{3};

/// Returns the id of a node with its disk, as in the log. Requests and reports have no disks.
constexpr raft_id with_disk(raft_id node) {
  return raft_id{(100 + node.value()) << 32 | node.value()};
}

constexpr raft_id d1 = with_disk(n1), d2 = with_disk(n2), d3 = with_disk(n3);
constexpr raft_term old_term{7};
constexpr std::uint64_t old_cluster = 0xa1;

/// A port of this machine that accepts or rejects connections.
class port {
public:
  explicit port(bool listens) : socket_{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)} {
    sockaddr_in where{};
    where.sin_family = AF_INET;
    where.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof where;
    auto* at = reinterpret_cast<sockaddr*>(&where);
    CAF_REQUIRE(::bind(socket_, at, size) == 0 && ::getsockname(socket_, at, &size) == 0);
    CAF_REQUIRE(!listens || ::listen(socket_, 512) == 0);
    number_ = ntohs(where.sin_port);
  }

  port(const port&) = delete;
  port& operator=(const port&) = delete;

  ~port() {
    ::close(socket_);
  }

  [[nodiscard]] endpoint where() const {
    return {"127.0.0.1", number_};
  }

private:
  int socket_;
  std::uint16_t number_ = 0;
};

entry command(std::uint64_t index, std::uint64_t term) {
  return {
    log_index{index}, raft_term{term}, {}, entry_kind::command, "t", bytes::copy("content " + std::to_string(index))};
}

entry configuration(std::uint64_t index, std::uint64_t term, const group_configuration& x) {
  return {log_index{index}, raft_term{term}, {}, entry_kind::config, {}, encode(x)};
}

partition_write content(std::uint64_t partition, std::vector<entry> entries) {
  partition_write x;
  x.partition = partition_id{partition};
  x.state = hard_state{old_term, d1};
  x.commit = log_index{1};
  x.entries = std::move(entries);
  return x;
}

/// Writes the log of node 3 in a cluster of nodes 1, 2 and 3. Partition 1 has the initial members as voters, partition 2
/// only nodes 2 and 3, and partition 4 a joint configuration. Partition 9 was removed.
void fill(wal& log) {
  hosted_record hosted;
  for (std::uint64_t id : {1, 2, 4, 9}) {
    hosted.partitions[partition_id{id}].initial.id = partition_id{id};
    hosted.partitions[partition_id{id}].initial.initial_voters = {d1, d2, d3};
  }
  hosted.partitions[partition_id{9}].dropping = true;
  CAF_REQUIRE(log.set_metadata("cluster_id", "orders"));
  CAF_REQUIRE(log.set_metadata(node_id_key, to_string(d3)));
  CAF_REQUIRE(log.set_metadata(initial_members_key, format_node_list({d1, d2, d3})));
  CAF_REQUIRE(write_cluster(log, old_cluster));
  CAF_REQUIRE(log.set_metadata(hosted_record::name, encode(hosted)));
  auto pair = group_configuration::of({d2, d3});
  auto joint = group_configuration::of({d1, d2}, {d3});
  joint.old_voters = {d1, d2, d3};
  const partition_write all[] = {
    content(0, {command(1, 2), command(2, 5)}),
    content(1, {command(1, 6)}),
    content(2, {command(1, 2), configuration(2, 3, pair), command(3, 7)}),
    content(4, {command(1, 2), configuration(2, 3, joint)}),
  };
  CAF_REQUIRE(log.write(all));
}

/// The log from `fill`.
struct stored_node {
  explicit stored_node(wal_factory x) : factory{std::move(x)} {
    fill(*open());
  }

  std::unique_ptr<wal> open() const {
    auto log = factory();
    if (!log)
      CAF_FAIL(log.error().message);
    return std::move(*log);
  }

  recovered_partition found(std::uint64_t partition) const {
    return open()->recover(partition_id{partition}).value();
  }

  group_configuration present(std::uint64_t partition) const {
    return configuration_history{group_configuration::of({d1, d2, d3}), found(partition).configs}.current();
  }

  [[nodiscard]] std::uint64_t cluster() const {
    return *read_cluster(*open());
  }

  /// Returns the id of the cluster in the last entry of partition 0. 0: the entry is another one.
  [[nodiscard]] std::uint64_t cluster_in_map() const {
    auto last = found(0).last;
    auto entries = open()->read(partition_id{0}, last, last, SIZE_MAX);
    CAF_REQUIRE(entries && entries->size() == 1);
    auto command = decode_map_command(entries->front().payload);
    const auto* rename = command ? std::get_if<map_set_cluster_id>(&*command) : nullptr;
    return rename != nullptr ? rename->cluster : 0;
  }

  /// True if the log is unchanged.
  [[nodiscard]] bool is_untouched() const {
    return cluster() == old_cluster && found(0).last.value() == 2 && found(1).last.value() == 1
           && found(2).last.value() == 3 && found(4).last.value() == 2 && found(0).state.current_term == old_term;
  }

  wal_factory factory;
};

recovery_request request_with(const port& first, const port& second) {
  recovery_request x;
  x.survivor = n3;
  x.members = {{n1, first.where()}, {n2, second.where()}, {n3, {"127.0.0.1", 1}}};
  x.reason = "two machines burnt; decided by the test";
  return x;
}

std::map<std::string, wal_factory> all_kinds(const temporary_directory& where) {
  return {{"memory", memory_wal()},
          {"rocksdb", rocksdb_wal(where.path() + "/rocksdb")},
          {"sqlite", sqlite_wal(where.path() + "/sqlite")},
          {"sqlite in shards", sqlite_wal(where.path() + "/shards", {3, true})},
          {"segment", segment_wal(where.path() + "/segment")}};
}

using kommander::test::contains;

} // namespace

CAF_TEST(the survivor is the only voter of all its partitions in a new cluster on every kind of log) {
  temporary_directory where{true};
  port gone{false};
  for (const auto& [kind, factory] : all_kinds(where)) {
    CAF_MESSAGE(kind);
    stored_node node{factory};
    auto report = recover_offline(factory, request_with(gone, gone));
    if (!report)
      CAF_FAIL(report.error().message);
    CAF_CHECK(node.cluster() != 0 && node.cluster() != old_cluster);
    CAF_CHECK_EQUAL(report->cluster, format_cluster_id(node.cluster()));
    CAF_CHECK_EQUAL(node.cluster_in_map(), node.cluster());
    CAF_CHECK(*read_former_clusters(*node.open()) == std::vector{old_cluster}); // state machines have stored it
    for (auto [partition, last] : std::map<std::uint64_t, std::uint64_t>{{0, 2}, {1, 1}, {2, 3}, {4, 2}}) {
      auto found = node.found(partition);
      // Partition 0 also gets six changes of the roster and the new id of the cluster.
      CAF_CHECK_EQUAL(found.last.value(), last + (partition == 0 ? 8 : 1));
      CAF_CHECK(found.state == (hard_state{old_term + 1, d3}));
      CAF_CHECK(found.terms.back() == (term_run{log_index{last + 1}, old_term + 1}));
      CAF_CHECK(node.present(partition).is_only_voter(d3));
      CAF_CHECK_EQUAL(found.commit.value(), 1u);
      auto before = node.open()->read(partition_id{partition}, log_index{1}, log_index{1}, SIZE_MAX);
      CAF_CHECK(before && before->front().payload == command(1, 1).payload);
    }
    CAF_CHECK_EQUAL(node.found(9).last.value(), 0u);
    // The report has the former state, and the log has the record of the recovery.
    CAF_REQUIRE_EQUAL(report->groups.size(), 4u);
    CAF_CHECK(report->groups[0].last == (log_position{log_index{2}, raft_term{5}}));
    CAF_CHECK(report->groups[2].voters == (std::vector<raft_id>{n2, n3}));
    CAF_CHECK(report->groups[3].voters == (std::vector<raft_id>{n1, n2, n3}));
    auto inspected = inspect_offline(factory);
    CAF_REQUIRE(inspected);
    CAF_CHECK_EQUAL(inspected->cluster, report->cluster);
    CAF_CHECK(inspected->audit == report->audit);
    CAF_REQUIRE_EQUAL(report->audit.size(), 1u);
    for (const auto* part : {"two machines burnt",
                             "partition 2: voters 2,3 became 3, with entry 4 of term 8 after entry 3 "
                             "of term 7",
                             "orders", "UTC", "\ncomplete\n"})
      CAF_CHECK(contains(report->audit[0], part));
    // A second recovery has nothing to do.
    auto again = recover_offline(factory, request_with(gone, gone));
    CAF_CHECK(!again && contains(again.error().message, "only voter"));
    CAF_CHECK_EQUAL(format_cluster_id(node.cluster()), report->cluster);
  }
}

CAF_TEST(an inspection changes nothing) {
  stored_node node{memory_wal()};
  auto report = inspect_offline(node.factory);
  CAF_REQUIRE(report);
  CAF_CHECK(node.is_untouched());
  CAF_CHECK_EQUAL(report->node.value(), 3u);
  CAF_CHECK_EQUAL(report->cluster_id, "orders");
  CAF_CHECK_EQUAL(report->cluster, "00000000000000a1");
  CAF_CHECK(report->audit.empty());
  CAF_CHECK(report->groups[1].voters == (std::vector<raft_id>{n1, n2, n3}));
  CAF_CHECK(report->groups[1].term == old_term);
}

CAF_TEST(a recovery is rejected while a majority may be alive unless it is forced) {
  stored_node node{memory_wal()};
  port gone{false};
  port here{true};
  auto request = request_with(here, gone);
  auto rejected = recover_offline(node.factory, request);
  CAF_REQUIRE(!rejected);
  CAF_MESSAGE(rejected.error().message);
  CAF_CHECK(rejected.error().code == status::insufficient_voters);
  CAF_CHECK(contains(rejected.error().message, "node 1 accepts connections at " + to_string(here.where())));
  CAF_CHECK(node.is_untouched());
  // A voter without an address may be alive.
  request = request_with(gone, gone);
  std::erase_if(request.members, [](const node_info& x) { return x.id == n2; });
  CAF_CHECK(!recover_offline(node.factory, request));
  CAF_CHECK(node.is_untouched());
  request = request_with(here, here);
  request.force = true;
  auto forced = recover_offline(node.factory, request);
  CAF_REQUIRE(forced);
  CAF_CHECK_EQUAL(forced->reachable.size(), 2u);
  CAF_CHECK(node.present(1).is_only_voter(d3));
  CAF_CHECK(contains(forced->audit[0], ", forced"));
  CAF_CHECK(contains(forced->audit[0], "warning: node 1 accepts connections"));
}

CAF_TEST(the report warns of a live minority) {
  stored_node node{memory_wal()};
  auto log = node.open();
  std::vector<partition_write> all;
  auto five = group_configuration::of({d1, d2, d3, with_disk(raft_id{4}), with_disk(raft_id{5})});
  for (std::uint64_t partition : {0, 1, 2, 4}) {
    auto last = node.found(partition).last.value();
    all.push_back(content(partition, {configuration(last + 1, 7, five)}));
  }
  CAF_REQUIRE(log->write(all));
  port gone{false};
  port here{true};
  auto request = request_with(here, gone);
  request.members.push_back({raft_id{4}, gone.where()});
  request.members.push_back({raft_id{5}, gone.where()});
  auto report = recover_offline(node.factory, request);
  CAF_REQUIRE(report);
  CAF_REQUIRE_EQUAL(report->warnings.size(), 1u);
  CAF_CHECK(contains(report->warnings[0], "node 1"));
}

CAF_TEST(invalid requests are rejected and change nothing) {
  stored_node node{memory_wal()};
  port gone{false};
  auto complaint = [&](const std::function<void(recovery_request&)>& change) {
    auto request = request_with(gone, gone);
    request.force = true; // has no effect on these errors
    change(request);
    auto done = recover_offline(node.factory, request);
    CAF_CHECK(node.is_untouched());
    return done ? std::string{} : done.error().message;
  };
  CAF_CHECK(contains(complaint([](auto& x) { x.survivor = n2; }), "node 2"));
  CAF_CHECK(contains(complaint([](auto& x) { x.reason.clear(); }), "0 bytes"));
  CAF_CHECK(contains(complaint([](auto& x) { x.reason.assign(1001, 'r'); }), "1001 bytes"));
  auto unused = recover_offline(memory_wal(), request_with(gone, gone));
  CAF_CHECK(!unused && contains(unused.error().message, "never been used"));
  CAF_CHECK(!recover_offline({}, request_with(gone, gone)));
  CAF_CHECK(!inspect_offline([]() -> failure_or<std::unique_ptr<wal>> { throw std::runtime_error{"broken"}; }));
}

CAF_TEST(a log in use is rejected) {
  temporary_directory where{true};
  stored_node node{rocksdb_wal(where.path())};
  auto held = node.open();
  port gone{false};
  auto rejected = recover_offline(node.factory, request_with(gone, gone));
  CAF_REQUIRE(!rejected);
  CAF_CHECK(contains(rejected.error().message, where.path()));
}

CAF_TEST(a recovery of a learner or an incomplete or empty log must be forced) {
  port gone{false};
  auto others = group_configuration::of({d1, d2}, {d3});
  partition_write quarantined;
  quarantined.partition = partition_id{1};
  quarantined.state = hard_state{old_term, {}, true};
  hosted_record with_empty;
  with_empty.partitions[partition_id{1}].initial.id = partition_id{1};
  with_empty.partitions[partition_id{1}].initial.initial_voters = {d1, d2, d3};
  with_empty.partitions[partition_id{6}].initial.id = partition_id{6};
  with_empty.partitions[partition_id{6}].initial.initial_voters = {d1, d2, d3};
  const std::pair<std::string, std::function<void(wal&)>> cases[] = {
    {"partition 1: this node is not one of its voters",
     [&](wal& log) { CAF_REQUIRE(log.write(std::vector{content(1, {configuration(2, 7, others)})})); }},
    {"partition 1: this node has lost entries", [&](wal& log) { CAF_REQUIRE(log.write(std::vector{quarantined})); }},
    {"partition 6: the log is empty",
     [&](wal& log) { CAF_REQUIRE(log.set_metadata(hosted_record::name, encode(with_empty))); }},
  };
  for (const auto& [why, change] : cases) {
    stored_node node{memory_wal()};
    change(*node.open());
    auto request = request_with(gone, gone);
    auto rejected = recover_offline(node.factory, request);
    CAF_CHECK(!rejected && contains(rejected.error().message, why));
    CAF_CHECK_EQUAL(node.cluster(), old_cluster);
    request.force = true;
    CAF_CHECK(recover_offline(node.factory, request));
    CAF_CHECK(!node.found(1).state.incomplete);
    CAF_CHECK(node.present(1).is_only_voter(d3));
  }
}

CAF_TEST(a recovery that loses partitions on other nodes must be forced) {
  stored_node node{memory_wal()};
  std::vector<member_info> members;
  for (auto id : {d1, d2, d3})
    members.push_back({id, {"h", 7000}, {}, member_role::voter, roster_version{1}, false});
  const std::pair<std::uint64_t, map_command> said[] = {
    {3, map_initialize{2, members, 3}},
    {4, map_create{partition_id{5}, false, {}, 1}},
    {5, map_place_replicas{partition_id{5}, map_version{2}, placement_phase::adding, {d2}}},
  };
  partition_write more;
  more.partition = partition_id{};
  for (const auto& [index, what] : said)
    more.entries.push_back({log_index{index}, raft_term{5}, {}, entry_kind::control, {}, encode(what), {}});
  const partition_write all[] = {std::move(more)};
  CAF_REQUIRE(node.open()->write(all));
  port gone{false};
  auto rejected = recover_offline(node.factory, request_with(gone, gone));
  CAF_REQUIRE(!rejected.ok());
  CAF_CHECK_NOT_EQUAL(
    rejected.error().message.find("partition 5: it was on nodes 2, and this log has none of its entries"),
    std::string::npos);
}

CAF_TEST(a recovery that removes damaged entries must be forced) {
  stored_node node{memory_wal()};
  port gone{false};
  auto damaged = wrapping(node.factory, [](wrapped_wal& x) {
    x.on_recover = [](partition_id id, recovered_partition& found) {
      if (id.value() != 2)
        return;
      found.damaged_at = found.last;
      found.damage = "the record of entry " + to_string(found.last) + " does not verify";
      found.last = found.last - 1;
      found.terms.pop_back();
    };
  });
  auto request = request_with(gone, gone);
  auto rejected = recover_offline(damaged, request);
  CAF_CHECK(!rejected && contains(rejected.error().message, "does not verify"));
  CAF_CHECK(node.is_untouched());
  request.force = true;
  CAF_CHECK(recover_offline(damaged, request));
  CAF_CHECK_EQUAL(node.found(2).last.value(), 3u);
  CAF_CHECK(node.found(2).terms.back() == (term_run{log_index{3}, old_term + 1}));
  CAF_CHECK(node.present(2).is_only_voter(d3));
}

CAF_TEST(a damaged log of a node alone is recovered and its map gets the new id) {
  port gone{false};
  const std::function<void(recovered_partition&)> defects[] = {
    [](recovered_partition& found) { found.damage = "the record of the commit index does not verify"; },
    [](recovered_partition& found) { found.state = {}; }, // with this log, the node does not start (`check_vote`)
  };
  for (const auto& defect : defects) {
    stored_node node{memory_wal()};
    auto request = request_with(gone, gone);
    CAF_REQUIRE(recover_offline(node.factory, request)); // now the node is the only voter
    auto before = node.cluster();
    auto defective = wrapping(node.factory, [&](wrapped_wal& x) {
      x.on_recover = [&](partition_id id, recovered_partition& found) {
        if (id.value() == 2)
          defect(found);
      };
    });
    request.force = true;
    CAF_CHECK(recover_offline(defective, request));
    CAF_CHECK(node.cluster() != before);
    CAF_CHECK_EQUAL(node.cluster_in_map(), node.cluster()); // otherwise, nodes that join learn the old id
  }
}

CAF_TEST(a recovery after a crash has no quorum in the old cluster and can be retried) {
  port gone{false};
  auto steps = 0;
  for (auto survived = 0;; ++survived) {
    stored_node node{memory_wal()};
    auto left = std::make_shared<int>(survived);
    auto dying = wrapping(node.factory, [left](wrapped_wal& x) {
      x.before_change = [left]() -> failure_or<done> {
        if ((*left)-- > 0)
          return done{};
        return failure{status::storage_failed, "the power is gone"};
      };
    });
    if (recover_offline(dying, request_with(gone, gone)))
      break;
    ++steps;
    auto decides_alone = node.present(1).is_only_voter(d3);
    CAF_CHECK(!decides_alone || node.cluster() != old_cluster);
    auto left_behind = node.cluster();
    auto repeated = recover_offline(node.factory, request_with(gone, gone));
    if (decides_alone) { // only the record was incomplete
      CAF_CHECK(!repeated);
      auto inspected = inspect_offline(node.factory);
      CAF_REQUIRE(inspected && inspected->audit.size() == 1);
      CAF_CHECK(contains(inspected->audit[0], "not complete"));
      continue;
    }
    CAF_REQUIRE(repeated);
    CAF_CHECK(node.cluster() != left_behind && node.cluster_in_map() == node.cluster());
    for (std::uint64_t partition : {0, 1, 2, 4})
      CAF_CHECK(node.present(partition).is_only_voter(d3));
  }
  CAF_CHECK_EQUAL(steps, 7);
}

CAF_TEST(two separate recoveries give the cluster different ids) {
  port gone{false};
  stored_node x{memory_wal()};
  stored_node y{memory_wal()};
  auto first = recover_offline(x.factory, request_with(gone, gone));
  auto second = recover_offline(y.factory, request_with(gone, gone));
  CAF_REQUIRE(first && second);
  CAF_CHECK_NOT_EQUAL(first->cluster, second->cluster);
}

CAF_TEST(nodes that accept connections are found) {
  port gone{false};
  port here{true};
  std::vector<node_info> nodes{{n1, here.where()}, {n2, gone.where()}, {n3, {"not.numeric.example", 7}}};
  auto found = find_listening(nodes, std::chrono::milliseconds{2000});
  CAF_CHECK(found == (std::vector<node_info>{nodes[0], nodes[2]}));
  std::vector<node_info> many;
  for (std::uint64_t i = 1; i <= 200; ++i)
    many.push_back({raft_id{i}, i % 2 == 0 ? here.where() : gone.where()});
  CAF_CHECK_EQUAL(find_listening(many, std::chrono::milliseconds{20'000}).size(), 100u);
  CAF_CHECK(find_listening({}, std::chrono::milliseconds{0}).empty());
}
