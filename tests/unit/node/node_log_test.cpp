/// Identity, starts and votes in a node's log.
#define CAF_SUITE node_identity
#include <caf/test/unit_test.hpp>

#include <set>

#include "actors/common/log_metadata.hpp"
#include "actors/node/node_log.hpp"

using namespace kommander;

namespace {

constexpr raft_id n1{1};
constexpr raft_id n2{2};

std::unique_ptr<wal> new_log() {
  auto opened = memory_wal()();
  CAF_REQUIRE(opened);
  return std::move(*opened);
}

/// Returns the node's id with this log.
raft_id bound(wal& log, raft_id number, std::optional<std::uint32_t> disk_number = {}) {
  auto id = bind_node(log, number, disk_number);
  CAF_REQUIRE(id);
  return *id;
}

bool says(const failure& error, const std::string& words) {
  return error.message.find(words) != std::string::npos;
}

/// Returns a partition with term 4 and a last entry of term `last`.
recovered_partition with_last_term(std::uint64_t last) {
  recovered_partition found;
  found.state = hard_state{raft_term{4}, n1};
  found.last = log_index{1};
  found.terms = {{log_index{1}, raft_term{last}}};
  return found;
}

} // namespace

CAF_TEST(each new log gets its own disk number and keeps it) {
  std::set<raft_id> seen{n1}; // an id without a disk
  for (int i = 0; i < 100; ++i) {
    auto log = new_log();
    auto id = bound(*log, n1);
    CAF_CHECK(is_same_node(id, n1));
    CAF_CHECK(seen.insert(id).second);
    CAF_CHECK(bound(*log, n1) == id);
    CAF_CHECK(bound(*log, n1, 7) == id);
  }
}

CAF_TEST(a test can choose the disk number) {
  CAF_CHECK(bound(*new_log(), n1, 7) == raft_id{std::uint64_t{7} << 32 | 1});
  CAF_CHECK(bound(*new_log(), n1, 0) == n1);
}

CAF_TEST(the log of another node is rejected with both names) {
  auto log = new_log();
  auto id = bound(*log, n1);
  auto rejected = bind_node(*log, n2, {});
  CAF_REQUIRE(!rejected);
  CAF_CHECK(says(rejected.error(), "belongs to node 1,"));
  CAF_CHECK(says(rejected.error(), "this node is node 2:"));
  node_directory nodes;
  nodes.set_names({{n1, "ann"}, {n2, "bob"}});
  CAF_CHECK(says(bind_node(*log, n2, {}, nodes).error(), "belongs to ann, but this node is bob:"));
  CAF_CHECK(bound(*log, n1) == id);
}

CAF_TEST(a start that was rejected leaves no name in an unused log) {
  auto log = new_log();
  auto first = bound(*log, n1);
  CAF_REQUIRE(log->set_metadata(cluster_name_key, "shop"));
  CAF_REQUIRE(reset_unused_log(*log, n1, "shop")); // nothing to forget
  CAF_CHECK(bound(*log, n1) == first);
  CAF_REQUIRE(
    log->set_metadata(initial_members_key, to_string(first))); // it was about to bootstrap a cluster of its own
  CAF_REQUIRE(reset_unused_log(*log, n2, "shop"));
  CAF_CHECK(is_same_node(bound(*log, n2), n2));
  CAF_CHECK(*log->get_metadata(initial_members_key) == "");
  CAF_REQUIRE(log->set_metadata(initial_members_key, std::string{not_initial_member})); // it was about to join
  CAF_REQUIRE(reset_unused_log(*log, n1, "shop"));
  CAF_CHECK(is_same_node(bound(*log, n1), n1));
}

CAF_TEST(a log that was used keeps its names) {
  auto bootstrapped = new_log();
  bound(*bootstrapped, n1);
  CAF_REQUIRE(bootstrapped->set_metadata(initial_members_key, "1,2,3"));
  auto voted = new_log();
  bound(*voted, n1);
  partition_write vote;
  vote.state = hard_state{raft_term{1}, n1};
  CAF_REQUIRE(voted->write({&vote, 1}));
  for (auto* log : {bootstrapped.get(), voted.get()}) {
    CAF_REQUIRE(reset_unused_log(*log, n2, "shop"));
    CAF_CHECK(!bind_node(*log, n2, {}));
  }
}

CAF_TEST(unreadable ids and numbers of starts are rejected) {
  for (const auto* text : {"0", "x", "1,2", "none"}) {
    auto log = new_log();
    CAF_REQUIRE(log->set_metadata(node_id_key, text));
    CAF_CHECK(!bind_node(*log, n1, {}));
  }
  for (const auto* text : {"1", "0123456789abcdef", "-1"}) {
    auto log = new_log();
    CAF_REQUIRE(log->set_metadata("starts", text));
    CAF_CHECK(!record_start(*log));
  }
}

CAF_TEST(the starts from a disk are counted) {
  auto log = new_log();
  for (std::uint64_t expected = 1; expected <= 20; ++expected) {
    auto start = record_start(*log);
    CAF_REQUIRE(start);
    CAF_CHECK_EQUAL(start->number, expected);
    CAF_CHECK_EQUAL(start->values.size(), expected);
  }
  CAF_CHECK(record_start(*new_log())->number == 1u);
}

CAF_TEST(a log belongs to no cluster until one is written) {
  auto log = new_log();
  CAF_CHECK(*read_cluster(*log) == 0u);
  CAF_REQUIRE(write_cluster(*log, 0xa1));
  CAF_CHECK(*read_cluster(*log) == 0xa1u);
}

CAF_TEST(a node does not start after the loss of its vote) {
  CAF_CHECK(check_vote(partition_id{3}, {}));
  CAF_CHECK(check_vote(partition_id{3}, with_last_term(4)));
  auto damaged = with_last_term(4);
  damaged.vote_lost = true;
  auto compacted = with_last_term(4);
  compacted.terms.clear();
  compacted.boundary = {log_index{1}, raft_term{5}};
  // An entry of a later term shows that the record is missing or old.
  for (const auto& found : {damaged, compacted, with_last_term(5)}) {
    auto rejected = check_vote(partition_id{3}, found);
    CAF_REQUIRE(!rejected);
    CAF_CHECK(says(rejected.error(), "partition 3: "));
    CAF_CHECK(says(rejected.error(), "empty log"));
  }
}
