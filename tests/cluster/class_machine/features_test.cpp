/// A plain class beside the other features of the log.
#define CAF_SUITE class_features
#include <caf/test/unit_test.hpp>

#include "tests/cluster/class_machine/notebook.hpp"

using namespace class_test;
using namespace std::chrono_literals;

namespace {

propose in_session(class_cluster& x, propose request, std::uint64_t client) {
  request.client = client_id{client};
  request.sequence = static_cast<std::uint64_t>(std::chrono::microseconds{x.time().time_since_epoch()}.count());
  return request;
}

/// Version 1 counts entries. Version 2 counts them twice.
struct counter {
  std::int64_t count = 0;

  std::string apply(const entry&, std::uint32_t version) {
    return std::to_string(count += version);
  }

  [[nodiscard]] std::string query(const machine_query& request) const {
    return std::to_string(count) + " in version " + std::to_string(request.version);
  }
};
KOMMANDER_FIELDS(counter, count)

} // namespace

CAF_TEST(a retry gets its first result from any snapshot) {
  // The distance decides whether the entry is in the log, only in the snapshot's results, or in the state record.
  for (std::size_t later : {0U, 5U, 60U}) {
    class_cluster x;
    x.fill(30);
    auto accepted = in_session(x, writing("page", "once"), 1);
    auto rejected = in_session(x, writing("page", "no"), 2);
    CAF_REQUIRE(x.call(1, accepted) && !x.call(1, rejected));
    x.fill(later);
    CAF_REQUIRE_EQUAL(complaint_of(x), ""); // its exports save beyond the state record
    x.restart_all();
    x.lose_disk(3);
    for (std::size_t node : {1U, 2U, 3U}) {
      x.move_leader(one, node);
      CAF_CHECK(x.call(node, accepted).value().response.view() == "once");
      CAF_CHECK_EQUAL(x.call(node, rejected).error().message, "not on page");
    }
    CAF_CHECK_EQUAL(x.read(1, "page"), "once");
  }
}

CAF_TEST(an undecided proposal outlasts snapshots and is applied once) {
  class_cluster x;
  auto manual = writing("page", "decided");
  manual.auto_commit = false;
  auto ticket = x.call(1, manual).value().ticket;
  x.fill(100);
  x.restart_all();
  x.lose_disk(2);
  CAF_CHECK_EQUAL(x.read(2, "page"), "");
  x.move_leader(one, 2);
  CAF_CHECK(x.call(2, commit_proposal{one, ticket}).value().response.view() == "decided");
  x.fill(200);
  x.restart_all();
  for (std::size_t node : {1U, 2U, 3U})
    CAF_CHECK_EQUAL(x.read(node, "page"), "decided");
}

CAF_TEST(a class gets the version of each entry also when it is replayed) {
  std::uint32_t version = 1;
  class_cluster x{[&](observer&, std::size_t) { return machine_of<counter>({.version = version}); }};
  x.fill(30);
  version = 2;
  x.restart_all();
  x.fill(1);
  CAF_CHECK_EQUAL(x.read(1, "count"), "31 in version 1");
  x.wait_until([&] { return x.call(1, finalize_upgrade()).ok(); }, "the upgrade is finalized");
  x.wait_until([&] { return x.read(1, "count") == "31 in version 2"; }, "the partition has the version");
  x.fill(2);
  x.restart_all();
  x.lose_disk(3);
  for (std::size_t node : {1U, 2U, 3U})
    CAF_CHECK_EQUAL(x.read(node, "count"), "35 in version 2");
}

CAF_TEST(an erasure removes deleted data and their results from the snapshots of an idle cluster) {
  class_cluster x;
  x.fill(50, one, std::string(10'000, 'x')); // no save is due for a long time
  for (auto partition : {one, system_partition})
    x.propose_with_retry(partition, "ann", "secret");
  CAF_REQUIRE_EQUAL(complaint_of(x), "");
  CAF_REQUIRE(x.any_file_has("secret"));
  for (auto partition : {one, system_partition})
    x.propose_with_retry(partition, "ann", "");
  auto erased = x.call(1, erase_deleted{.timeout = 1min});
  CAF_CHECK_EQUAL(erased ? "" : erased.error().message, "");
  CAF_CHECK(!x.any_file_has("secret"));
  CAF_CHECK_EQUAL(x.status_of(2).log_bytes, 0U);
  x.restart_all();
  CAF_CHECK_EQUAL(x.read(2, ""), "50");
}

CAF_TEST(a removed partition loses its snapshot and an erasure finds one that a crash has left) {
  constexpr partition_id two{2};
  class_cluster x{class_cluster::with_fields, {.partitions = 2}};
  x.fill(30, two, "secret");
  std::filesystem::copy_file(x.file_of(1, two), x.root / "copy");
  CAF_REQUIRE(x.call(1, remove_partition{two, true}));
  x.wait_until([&] { return !std::filesystem::exists(x.file_of(1, two)); }, "the snapshot is deleted");
  std::filesystem::rename(x.root / "copy", x.file_of(1, two));
  auto erased = x.call(1, erase_deleted{.timeout = 1min});
  CAF_CHECK_EQUAL(erased ? "" : erased.error().message, "");
  CAF_CHECK(!x.any_file_has("secret"));
}

CAF_TEST(each partition has its own object and partition 0 is compacted too) {
  class_cluster x{class_cluster::with_fields, {.partitions = 2}};
  x.fill(100, system_partition);
  x.fill(3, partition_id{2});
  CAF_CHECK_GREATER(x.status_of(1, system_partition).first.value(), 50U);
  x.lose_disk(2);
  x.restart_all();
  CAF_CHECK_EQUAL(x.read(2, "", system_partition), "100");
  CAF_CHECK_EQUAL(x.read(2, "", one), "0");
  CAF_CHECK_EQUAL(x.read(2, "", partition_id{2}), "3");
  CAF_CHECK_EQUAL(complaint_of(x), "");
}

CAF_TEST(a split and a merge are refused and change nothing) {
  class_cluster x{class_cluster::with_fields, {.partitions = 2}};
  x.fill(3);
  auto before = x.call(1, get_partition_map{}).value();
  const std::vector<change_partitions> changes{split_partition{one}, merge_partitions{one, partition_id{2}}};
  for (const auto& change : changes)
    CAF_CHECK(x.call(1, change).error().message.contains("cannot move parts of its state"));
  CAF_CHECK(x.call(1, get_partition_map{})->version == before.version);
}

CAF_TEST(the kit keeps the snapshots of a stopped node and loses them with its disk) {
  observer seen;
  testing::cluster x{class_cluster::observed<bound_leaves>(seen),
                     {.adjust = [](raft_config& config) { config.compact_every_operations = 20; }}};
  x.start_all();
  for (auto i = 0; i < 30; ++i)
    x.propose_with_retry(one, "page", "x");
  x.scheduler.run_for(1s);
  x.stop(1);
  x.start_all();
  CAF_CHECK_EQUAL(seen.loads, 1U);
  auto applied = seen.applied;
  x.crash(1);
  x.replace_disk(1);
  CAF_REQUIRE(x.start(1).ok());
  x.scheduler.settle();
  CAF_CHECK(seen.loads == 1 && seen.applied == applied);
  CAF_CHECK_EQUAL(complaint_of(x), "");
}
