/// Starts with a log that has lost its tail, has moved, or was superseded.
#define CAF_SUITE log_guard
#include <caf/test/unit_test.hpp>

#include "actors/common/log_metadata.hpp"
#include "actors/node/log_guard.hpp"
#include "actors/node/node_log.hpp"
#include "tests/unit/node/wrapped_wal.hpp"

using namespace kommander;
using namespace kommander::test;

namespace {

constexpr raft_id n1{1}, n2{2}, n3{3};
constexpr partition_id data{4};

/// Log of node 1 with partition 0 and one more.
struct guarded_log {
  wrapped_wal log{memory_wal()().value()};
  hosted_record hosted;
  std::map<partition_id, recovered_partition> recovered;

  explicit guarded_log(const std::vector<raft_id>& members = {n1, n2, n3}) {
    CAF_REQUIRE(log.set_metadata(initial_members_key, format_node_list(members)));
    hosted.partitions[data].initial.initial_voters = members;
    log.files = {5, 6};
    CAF_REQUIRE(start("first:1"));
  }

  failure_or<done> start(const std::string& address, bool trusts_move = false) {
    recovered = {{system_partition, *log.recover(system_partition)}, {data, *log.recover(data)}};
    return guard_replicas(log, {n1, address, trusts_move}, hosted, recovered);
  }

  /// True if both replicas have these marks, in the log and for their start.
  bool is_marked(bool incomplete, bool unconfirmed) {
    return std::ranges::all_of(recovered, [&](const auto& each) {
      const auto& state = each.second.state;
      return log.recover(each.first)->state == state && state.incomplete == incomplete
             && state.unconfirmed == unconfirmed;
    });
  }
};

bool names(const failure_or<done>& outcome, const std::string& words) {
  return !outcome && outcome.error().message.find(words) != std::string::npos;
}

} // namespace

CAF_TEST(a restart does not count as a move but a copy or another host does) {
  const start_location before{"a:1", {5, 6}};
  CAF_CHECK(!has_moved(before, before));
  CAF_CHECK(!has_moved(before, {"a:1", {5, 7}})); // the machine has restarted
  CAF_CHECK(!has_moved(before, {"b:1", {5, 6}})); // the lock of the same files keeps the old process out
  CAF_CHECK(has_moved(before, {"b:1", {5, 7}}));
  CAF_CHECK(has_moved(before, {"a:1", {8, 7}}));
  CAF_CHECK(!has_moved({"a:1", {}}, {"a:1", {}}));
  CAF_CHECK(has_moved({"a:1", {}}, {"b:1", {}}));
}

CAF_TEST(the replicas of a moved log stay unconfirmed over restarts until the operator trusts it) {
  guarded_log node;
  CAF_CHECK(node.start("first:1") && node.is_marked(false, false));
  node.log.files = {7, 8};
  CAF_CHECK(node.start("second:1") && node.is_marked(false, true));
  CAF_CHECK(node.start("second:1") && node.is_marked(false, true));
  CAF_CHECK(node.start("second:1", true) && node.is_marked(false, false));
  CAF_CHECK(node.start("second:1") && node.is_marked(false, false));
}

CAF_TEST(a forgotten trust covers no later copy until the node has started without it) {
  guarded_log node;
  node.log.files = {7, 8};
  CAF_CHECK(node.start("second:1", true) && node.is_marked(false, false));
  CAF_CHECK(node.start("second:1", true) && node.is_marked(false, false));
  node.log.files = {9, 10};
  CAF_CHECK(node.start("third:1", true) && node.is_marked(false, true));
  CAF_CHECK(node.start("third:1", true) && node.is_marked(false, true));
  CAF_CHECK(node.start("third:1") && node.is_marked(false, true));
  CAF_CHECK(node.start("third:1", true) && node.is_marked(false, false));
}

CAF_TEST(the quarantine of all replicas is durable before the log forgets its loss) {
  guarded_log node;
  node.log.lost = {"the end is lost", false};
  node.log.before_change = []() -> failure_or<done> { return failure{status::storage_failed, "crash"}; };
  CAF_CHECK(names(node.start("first:1"), "crash"));
  CAF_CHECK_EQUAL(node.log.loss().evidence, "the end is lost");
  node.log.before_change = []() -> failure_or<done> { return done{}; };
  CAF_CHECK(node.start("first:1") && node.is_marked(true, true));
  CAF_CHECK_EQUAL(node.recovered.at(data).damage, "the end is lost");
  CAF_CHECK_EQUAL(node.log.loss().evidence, "");
  CAF_CHECK(node.start("first:1", true) && node.is_marked(true, true)); // trust does not bring entries back
}

CAF_TEST(a replica that has returned to a moved node keeps its term and its quarantine) {
  guarded_log node;
  node.hosted.partitions[data].saved_vote = hard_state{raft_term{9}, n2};
  node.log.files = {7, 8};
  CAF_REQUIRE(node.start("second:1"));
  CAF_CHECK(node.recovered.at(data).state == (hard_state{raft_term{9}, n2, true, true}));
}

CAF_TEST(a loss that no other voter can repair fails the start and names the remedy) {
  guarded_log alone{{n1}};
  alone.log.lost = {"the end is lost", false};
  CAF_CHECK(names(alone.start("first:1"), "recover --force"));
  guarded_log with_single_replica;
  with_single_replica.hosted.partitions[data].initial.initial_voters = {n1};
  with_single_replica.log.lost = {"the end is lost", false};
  CAF_CHECK(names(with_single_replica.start("first:1"), "Partition 4 has no other voter"));
  guarded_log without_values;
  without_values.log.lost = {"the end is lost", true};
  CAF_CHECK(names(without_values.start("first:1"), "empty directories"));
  CAF_CHECK_EQUAL(without_values.log.loss().evidence, "the end is lost");
}

CAF_TEST(a log that was superseded never starts again) {
  guarded_log node;
  CAF_REQUIRE(node.log.set_metadata(superseded_key, "1"));
  CAF_CHECK(names(node.start("first:1"), "old copy"));
}
