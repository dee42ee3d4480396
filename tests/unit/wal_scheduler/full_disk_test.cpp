// The reserve on a disk, and a log that continues after its disk was full.
#define CAF_SUITE full_disk
#include <caf/test/unit_test.hpp>

#include "actors/wal_scheduler/disk_gauge.hpp"
#include "kommander/testing/memory_wal_faults.hpp"
#include "tests/unit/wal/failing_disk.hpp"
#include "tests/unit/wal/support.hpp"
#include "tests/unit/wal/watched_segments.hpp"
#include "wal/rocksdb/rocksdb_wal.hpp"

using namespace wal_test;

namespace {

constexpr std::uint64_t mib = std::uint64_t{1} << 20;

wal_space with_free_space(std::uint64_t free_space, std::uint64_t size = 10'000 * mib) {
  return {"/data", size, free_space, free_space};
}

disk_level level_of(const wal_space& log, disk_level before = disk_level::ample) {
  return evaluate_disks(log, false, {}, 100 * mib, before).level;
}

/// A node's log that counts its openings.
struct node_log {
  explicit node_log(const wal_factory& factory)
    : log{open(factory),
          [this, factory] {
            ++openings;
            return factory();
          },
          state} {}

  /// Retries a change as the writer does. `free_space` runs after the first rejection.
  failure_or<done> repeat(const std::function<failure_or<done>()>& change, const std::function<void()>& free_space) {
    auto outcome = change();
    for (auto i = 0; i < 100 && rejection_of(outcome) == status::disk_full; ++i) {
      if (i == 2)
        free_space();
      outcome = change();
    }
    return outcome;
  }

  std::shared_ptr<disk_state> state = std::make_shared<disk_state>();
  int openings = 0;
  reopening_wal log;
};

/// Makes changes of each kind, and checks the result, even after a restart. Returns the number of further openings.
int change_everything(const wal_factory& factory, const std::function<void()>& arm,
                      const std::function<void()>& free_space) {
  partition_write snapshot;
  snapshot.partition = partition_id{2};
  snapshot.install = snapshot_boundary{at(50, 2), false, {}, {}};
  snapshot.state = hard_state{raft_term{2}, raft_id{3}};
  const std::vector<std::vector<partition_write>> groups{{append(1, 1, 9, 1), append(2, 1, 3, 1), append(3, 1, 1, 1)},
                                                         {append(1, 10, 12, 1), replace(1, 8, 10, 2)},
                                                         {append(2, 4, 5, 1), snapshot, append(2, 51, 52, 2)}};
  auto check = [](wal& log) {
    CAF_REQUIRE(recover(log, 1).boundary == at(7, 1));
    CAF_REQUIRE(holds(log, 1, make_entries(8, 10, 2)));
    CAF_REQUIRE(holds(log, 2, make_entries(51, 52, 2)));
    CAF_REQUIRE(recover(log, 2).state.current_term == raft_term{2});
    CAF_REQUIRE(!recover(log, 3).last);
    CAF_REQUIRE_EQUAL(value_of(log.get_metadata("key")), "new");
  };
  auto openings = 0;
  {
    node_log node{factory};
    value_of(node.log.set_metadata("key", "old"));
    arm();
    for (const auto& group : groups)
      value_of(node.repeat([&] { return node.log.write(group); }, free_space));
    value_of(node.repeat([&] { return node.log.set_metadata("key", "new"); }, free_space));
    value_of(node.repeat([&] { return node.log.compact(partition_id{1}, at(7, 1)); }, free_space));
    value_of(node.repeat([&] { return node.log.drop(partition_id{3}); }, free_space));
    free_space();
    check(node.log);
    CAF_REQUIRE_EQUAL(node.state->log_failure(), "");
    openings = node.openings;
  }
  check(*open(factory));
  return openings;
}

} // namespace

CAF_TEST(a disk is low below twice the reserve and full below the reserve) {
  CAF_CHECK(level_of(with_free_space(200 * mib)) == disk_level::ample);
  CAF_CHECK(level_of(with_free_space(199 * mib)) == disk_level::low);
  CAF_CHECK(level_of(with_free_space(100 * mib)) == disk_level::low);
  CAF_CHECK(level_of(with_free_space(99 * mib)) == disk_level::full);
  CAF_CHECK(level_of(with_free_space(124 * mib), disk_level::full) == disk_level::full);
  CAF_CHECK(level_of(with_free_space(125 * mib), disk_level::full) == disk_level::low);
  CAF_CHECK(level_of(with_free_space(20 * mib, 100 * mib)) == disk_level::ample); // a tenth of a small disk
  CAF_CHECK(level_of({}) == disk_level::ample);
}

CAF_TEST(the disk of a state machine and a quota count as well) {
  wal_space store[] = {{"/store", 10'000 * mib, 50 * mib, 50 * mib}};
  auto facts = evaluate_disks(with_free_space(5000 * mib), false, store, 100 * mib, disk_level::ample);
  CAF_CHECK(facts.level == disk_level::full && facts.machine_disk_full);
  CAF_CHECK_EQUAL(
    facts.shortage,
    "the disk of the state machine in '/store' has space for 50 MiB, but needs 125 MiB (disk_reserve_bytes)");
  CAF_CHECK_EQUAL(facts.free_bytes, 5000 * mib);
  facts = evaluate_disks(with_free_space(5000 * mib), true, {}, 0, disk_level::ample);
  CAF_CHECK(facts.level == disk_level::full && !facts.machine_disk_full);
  CAF_CHECK(contains(facts.shortage, "quota"));
}

CAF_TEST(a segment log continues after a full disk at each operation) {
  quiet no_lines;
  auto faults = 0;
  for (auto has_failed = true; has_failed; ++faults) {
    temporary_directory directory{true};
    auto disk = std::make_shared<watched_segments>();
    auto left = -1; // operations until the disk is full; negative: never
    disk->before = [&](watched_segments::operation what) {
      if (what == watched_segments::operation::read || left < 0)
        return 0;
      return left == 0 ? ENOSPC : (--left, 0);
    };
    segment_wal_options options;
    options.segment_bytes = std::size_t{64} << 10;
    auto factory = [&] { return segment_log::open(directory / "log", options, disk); };
    has_failed = change_everything(
                   factory, [&] { left = faults; }, [&] { left = -1; })
                 > 0;
  }
  CAF_CHECK(faults > 12); // a write and a sync for each change
}

CAF_TEST(a log in RocksDB continues after a full disk at each operation) {
  quiet no_lines;
  std::uint64_t faults = 0;
  for (auto has_failed = true; has_failed; ++faults) {
    temporary_directory directory{true};
    auto plan = std::make_shared<fault_plan>();
    auto factory = [&] {
      return rocksdb_log::open(directory / "log", {true, std::size_t{1} << 20}, std::make_shared<failing_disk>(plan));
    };
    auto arm = [&] { plan->fails_from = plan->operations + faults; };
    has_failed = change_everything(factory, arm, [&] { plan->fails_from = UINT64_MAX; }) > 0;
  }
  CAF_CHECK(faults > 12);
}

CAF_TEST(the log is not opened again before the disk has space) {
  quiet no_lines;
  auto store = make_memory_wal_store();
  node_log node{memory_wal(store)};
  write(node.log, append(1, 1, 2, 1));
  set_space(*store, 1000 * mib, 0);
  for (auto i = 0; i < 10; ++i)
    CAF_CHECK(rejection_of(try_write(node.log, append(1, 3, 3, 1))) == status::disk_full);
  set_space(*store, 1000 * mib, mib);
  CAF_CHECK(rejection_of(try_write(node.log, append(1, 3, 3, 1))) == status::disk_full);
  CAF_CHECK(node.log.waits_for_space());
  CAF_CHECK(holds(node.log, 1, make_entries(1, 2, 1)));
  CAF_CHECK_EQUAL(node.openings, 0);
  set_space(*store, 1000 * mib, 100 * mib);
  write(node.log, append(1, 3, 3, 1));
  CAF_CHECK_EQUAL(node.openings, 1);
  CAF_CHECK_EQUAL(node.log.sync_count(), 2u);
}

CAF_TEST(a log that has lost its content while it was closed stops for good) {
  quiet no_lines;
  auto store = make_memory_wal_store();
  node_log node{[&] { return memory_wal(store)(); }};
  value_of(node.log.set_metadata("node_id", "7"));
  set_space(*store, 1000 * mib, 0);
  auto first = store;
  auto outcome = node.repeat([&] { return try_write(node.log, append(1, 1, 1, 1)); },
                             [&] {
                               set_space(*first, 1000 * mib, 500 * mib);
                               store = make_memory_wal_store();
                             });
  CAF_CHECK(rejection_of(outcome) == status::storage_failed);
  CAF_CHECK(contains(node.state->log_failure(), "'node_id' has changed"));
  CAF_CHECK(rejection_of(node.log.recover(partition_id{1})) == status::storage_failed);
}

CAF_TEST(a log that has lost its tail while it was closed stops for good) {
  quiet no_lines;
  temporary_directory directory{true};
  auto disk = std::make_shared<watched_segments>();
  segment_wal_options options;
  options.segment_bytes = std::size_t{64} << 10;
  auto factory = [&] { return segment_log::open(directory / "log", options, disk); };
  image older;
  auto cuts = false;
  node_log node{[&] {
    for (const auto& [name, content] : older)
      if (cuts && name.ends_with(".log"))
        std::ofstream{directory / ("log/" + name), std::ios::binary} << content;
    return factory();
  }};
  CAF_CHECK(node.log.fingerprint() != log_fingerprint{});
  write(node.log, append(1, 1, 1, 1));
  older = image_of(directory / "log");
  write(node.log, append(2, 1, 1, 1));
  disk->before = [&](watched_segments::operation) { return cuts ? 0 : ENOSPC; };
  auto outcome = node.repeat([&] { return try_write(node.log, append(1, 2, 2, 1)); }, [&] { cuts = true; });
  CAF_CHECK(rejection_of(outcome) == status::storage_failed);
  CAF_CHECK(contains(node.state->log_failure(), "has lost its end"));
}

CAF_TEST(another error of the disk is never retried) {
  auto store = make_memory_wal_store();
  node_log node{memory_wal(store)};
  CAF_CHECK(rejection_of(try_write(node.log, append(1, 5, 5, 1))) == status::invalid_argument);
  CAF_CHECK_EQUAL(node.state->log_failure(), "");
  fail_writes(*store, 0, "Input/output error");
  CAF_CHECK(rejection_of(try_write(node.log, append(1, 1, 1, 1))) == status::storage_failed);
  CAF_CHECK(contains(node.state->log_failure(), "Input/output error"));
  CAF_CHECK(!node.log.waits_for_space());
}

CAF_TEST(entries of another term or a missing truncation show that a write is not on the disk) {
  recovered_partition found;
  found.last = log_index{10};
  found.terms = {{log_index{1}, raft_term{1}}};
  auto has = [&](std::vector<partition_write> writes) { return log_reflects_writes(found, partition_id{1}, writes); };
  CAF_CHECK(has({append(1, 9, 10, 1), append(2, 1, 1, 1)}));
  CAF_CHECK(!has({replace(1, 9, 10, 2)}));
  CAF_CHECK(!has({append(1, 11, 11, 1)}));
  CAF_CHECK(!has({replace(1, 10, 9, 2)}));
  CAF_CHECK(has({append(1, 11, 12, 1), replace(1, 11, 10, 2)}));
  found.last = log_index{8}; // before this write, and after it with entries 9 and 10
  CAF_CHECK(!has({append(1, 9, 12, 1), replace(1, 11, 10, 2)}));
}
