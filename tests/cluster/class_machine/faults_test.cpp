/// Damaged snapshots, and classes that fail.
#define CAF_SUITE class_faults
#include <caf/test/unit_test.hpp>

#include <array>
#include <fstream>

#include "tests/cluster/class_machine/notebook.hpp"

using namespace class_test;
using namespace std::chrono_literals;

namespace {

void run_out_of_memory() {
  throw std::runtime_error{"out of memory"};
}

void flip_bit(const std::string& path, std::size_t position) {
  auto content = test::read_file(path);
  content.at(position) ^= 1;
  std::ofstream{path, std::ios::binary} << content;
}

bool serves_local_reads(class_cluster& x, std::size_t node) {
  return x.call(node, query{.partition = one, .policy = read_policy::local, .forward = false}).ok();
}

} // namespace

CAF_TEST(a replica with a damaged or missing snapshot takes the state of its leader) {
  using damage = std::function<void(const std::string& path, std::size_t size)>;
  class_cluster x;
  x.fill(100);
  CAF_REQUIRE_EQUAL(complaint_of(x), "");
  for (const damage& harm : std::initializer_list<damage>{
         [](const auto&path, auto) { flip_bit(path, 0); },
         [](const auto&path, auto) { flip_bit(path, 40); },
         [](const auto&path, auto size) { flip_bit(path, size - 42); },
         [](const auto&path, auto size) { flip_bit(path, size - 34); },
         [](const auto&path, auto size) { flip_bit(path, size - 1); },
         [](const auto&path, auto size) { std::filesystem::resize_file(path, size / 2); },
         [](const auto&path, auto) { std::filesystem::resize_file(path, 0); },
         [](const auto&path, auto) { std::filesystem::remove(path); },
       }) {
    auto victim = x.follower();
    x.crash(victim);
    harm(x.file_of(victim), std::filesystem::file_size(x.file_of(victim)));
    auto loads = x.seen[victim].loads;
    CAF_REQUIRE(x.start(victim).ok());
    CAF_CHECK_EQUAL(x.read(victim, ""), "100");
    CAF_CHECK_EQUAL(x.seen[victim].loads, loads + 2); // partition 0 and the import: no damaged bytes are loaded
    CAF_CHECK_EQUAL(complaint_of(x), "");
    CAF_CHECK(!x.call(victim, get_status{})->store_rebuilding);
  }
}

CAF_TEST(a single node with a damaged snapshot serves nothing and keeps the file) {
  class_cluster x{class_cluster::with_fields, {.nodes = 1}};
  x.fill(100);
  x.crash(1);
  flip_bit(x.file_of(1), 40);
  x.start_all();
  CAF_CHECK(!serves_local_reads(x, 1) && !x.call(1, writing("page", "new")));
  CAF_CHECK(x.status_of(1).failure.contains("give the state machine its data back"));
  x.crash(1);
  flip_bit(x.file_of(1), 40);
  x.start_all();
  CAF_CHECK_EQUAL(x.read(1, ""), "100");
}

CAF_TEST(a snapshot that rots on the leader reaches no follower) {
  class_cluster x;
  x.fill(100);
  CAF_REQUIRE_EQUAL(complaint_of(x), ""); // the next export would use the same file
  flip_bit(x.file_of(x.leader_of(one)), 40);
  auto victim = x.follower();
  x.lose_disk(victim);
  CAF_CHECK_EQUAL(x.read(victim, ""), "100");
  x.restart_all();
  CAF_CHECK_EQUAL(complaint_of(x), "");
}

CAF_TEST(half of an import is never served) {
  for (auto throws : {true, false}) {
    class_cluster x;
    x.fill(100);
    auto victim = x.follower();
    CAF_REQUIRE_EQUAL(x.read(victim, ""), "100");
    x.isolate(victim);
    x.fill(200);
    x.seen[victim].on_load = throws ? run_out_of_memory : nullptr;
    x.seen[victim].loads_half = !throws;
    x.heal();
    x.wait_until([&] { return x.seen[victim].loads >= 3; }, "the import is retried");
    auto stale = x.call(victim, query{.partition = one, .policy = read_policy::local, .forward = false});
    CAF_CHECK(stale && stale->response.view() == "100");
    x.seen[victim] = {};
    CAF_CHECK_EQUAL(x.read(victim, ""), "300");
  }
}

CAF_TEST(a load that fails at the start stops the replica until a reseed) {
  class_cluster x;
  x.fill(100);
  auto victim = x.follower();
  x.crash(victim);
  x.seen[victim].on_load = [&, loads = x.seen[victim].loads] {
    if (x.seen[victim].loads <= loads + 2) // the reseed opens the file again
      run_out_of_memory();
  };
  CAF_REQUIRE(x.start(victim).ok());
  x.scheduler.run_for(5s);
  auto failure = x.status_of(victim).failure;
  CAF_CHECK(failure.contains("1.snapshot") && failure.contains("out of memory") && failure.contains("reseed"));
  CAF_CHECK(!serves_local_reads(x, victim));
  CAF_CHECK(x.call(victim, reseed{one}));
  CAF_CHECK_EQUAL(x.read(victim, ""), "100");
  x.restart_all();
  CAF_CHECK_EQUAL(complaint_of(x), "");
}

CAF_TEST(a failed save keeps the log and the old snapshot and is retried while idle) {
  class_cluster x;
  x.fill(30);
  auto first = x.status_of(1).first;
  auto snapshot = test::read_file(x.file_of(1));
  x.seen[1].on_save = run_out_of_memory;
  x.fill(100);
  CAF_CHECK(x.status_of(1).first == first && x.status_of(1).compaction == compaction_blocker::machine_lags);
  CAF_CHECK(test::read_file(x.file_of(1)) == snapshot);
  CAF_CHECK(!std::filesystem::exists(x.root / "1/1.save.unfinished"));
  CAF_CHECK_EQUAL(x.seen[1].saves, 2U);
  auto erased = x.call(1, erase_deleted{.timeout = 10s});
  CAF_CHECK(!erased && erased.error().message.contains("cannot save"));
  x.seen[1].on_save = {};
  x.scheduler.run_for(40s);
  CAF_CHECK(x.status_of(1).first > log_index{100} && x.status_of(1).compaction == compaction_blocker::none);
}

CAF_TEST(an entry that throws halfway is never saved) {
  class_cluster x;
  x.fill(10);
  auto victim = x.follower();
  x.read(victim, "");
  x.seen[victim].on_apply = run_out_of_memory;
  x.propose_with_retry(one, "page", "once");
  x.fill(30);
  auto machine_fails = x.status_of(victim).failure.contains("out of memory");
  CAF_CHECK(machine_fails && !x.call(victim, erase_deleted{.timeout = 5s}));
  x.seen[victim].on_apply = {};
  x.stop(victim);
  x.start_all();
  CAF_CHECK_EQUAL(x.read(victim, "page"), "once");
}

CAF_TEST(an idle partition is saved and exported after its last entry was removed) {
  for (auto restarts : {false, true}) {
    class_cluster x;
    x.fill(5);
    auto stuck = x.await(x.ask<propose_result>(x.node(x.leader_of(one)), writing("page", "bug")));
    x.wait_until([&] { return x.call(1, rollback_proposal{one, stuck.ticket}).ok(); }, "the entry is removed");
    x.scheduler.run_for(1s);
    if (restarts)
      x.restart_all();
    x.read(1, "");
    auto erased = x.call(1, erase_deleted{.timeout = 1min});
    CAF_CHECK_EQUAL(erased ? "" : erased.error().message, "");
    x.restart_all();
    x.lose_disk(2);
    for (std::size_t node : {1U, 2U, 3U})
      CAF_CHECK_EQUAL(x.read(node, ""), "5");
  }
}

CAF_TEST(a replica that has stored a removed entry takes the state of its leader) {
  enum class absence : std::uint8_t { down, isolated, restarts_during_reseed };
  for (auto kind : {absence::down, absence::isolated, absence::restarts_during_reseed}) {
    CAF_MESSAGE("absence " << static_cast<int>(kind));
    class_cluster x;
    x.fill(5);
    auto victim = x.leader_of(one);
    const std::array others{victim % 3 + 1, (victim + 1) % 3 + 1};
    for (auto node : others)
      x.seen[node].fails_on = "ghost";
    auto removed = x.call(victim, writing("ghost", "boo")).value();
    auto saves = x.seen[victim].saves;
    x.fill(30);
    CAF_REQUIRE_GREATER(x.seen[victim].saves, saves);
    kind == absence::down ? x.crash(victim) : x.isolate(victim);
    x.wait_until(
      [&] {
        return x.call(others[0], rollback_proposal{one, removed.ticket}).ok();
      },
      "the entry is removed");
    CAF_REQUIRE_EQUAL(x.read(others[0], ""), "35");
    if (kind == absence::restarts_during_reseed)
      x.seen[victim].on_load = run_out_of_memory;
    kind == absence::down ? x.start_all() : x.heal();
    if (kind == absence::restarts_during_reseed) {
      x.scheduler.run_for(5s);
      CAF_CHECK(x.status_of(victim).failure.contains("was removed") && !serves_local_reads(x, victim));
      x.crash(victim);
      x.seen[victim].on_load = {};
      x.start_all();
    }
    CAF_CHECK_EQUAL(x.read(victim, "ghost"), "");
    auto loads = x.seen[victim].loads;
    x.restart_all();
    CAF_CHECK_EQUAL(x.read(victim, ""), "35");
    CAF_CHECK_LESS_OR_EQUAL(x.seen[victim].loads, loads + 2); // its own two files: no further reseed
    CAF_CHECK_EQUAL(complaint_of(x), "");
  }
}

CAF_TEST(an erasure retries its second save only after the backoff) {
  class_cluster x{class_cluster::observed<bound_leaves>, {.nodes = 1}};
  x.fill(5);
  x.seen[1].on_save = [&, before = x.seen[1].saves] {
    if (x.seen[1].saves > before + 1)
      run_out_of_memory();
  };
  auto saves = x.seen[1].saves;
  auto erased = x.call(1, erase_deleted{.timeout = 20s});
  CAF_CHECK(!erased && erased.error().message.contains("cannot save"));
  CAF_CHECK_EQUAL(x.seen[1].saves, saves + 2);
  x.seen[1].on_save = {};
  CAF_CHECK(x.call(1, erase_deleted{.timeout = 1min}));
}

CAF_TEST(a replica goes on saving after a reseed has failed) {
  class_cluster x;
  x.fill(5);
  auto victim = x.follower();
  x.seen[victim].on_load = run_out_of_memory;
  CAF_REQUIRE(!x.call(victim, reseed{one}));
  x.fill(100);
  CAF_CHECK_GREATER(x.status_of(victim).first.value(), 50U);
}

CAF_TEST(an object refuses to export half of an entry) {
  class_cluster x{class_cluster::with_fields, {.nodes = 1}};
  observer seen;
  seen.on_apply = run_out_of_memory;
  auto machine = class_cluster::observed<bound_leaves>(seen).spawn(*x.system, x.root / "alone").value();
  x.await(x.ask<durable_state>(machine.full, get_durable_index{one, 7}));
  entry next{.index = log_index{1}, .term = {}, .time = {}, .type = "page", .payload = bytes{"half"}};
  CAF_CHECK(x.await(x.ask<applied>(machine.plain, apply_entries{one, {next}})).stop.has_value());
  auto chunk = x.ask<state_chunk>(machine.full, export_state{one, 1, {}, {}, 100});
  x.scheduler.settle();
  CAF_CHECK(chunk->error && seen.saves == 0);
}

CAF_TEST(snapshots are private and belong to one node of one cluster) {
  class_cluster x{class_cluster::with_fields, {.nodes = 1}};
  x.fill(30);
  using std::filesystem::perms;
  CAF_CHECK(std::filesystem::status(x.root / "1").permissions() == perms::owner_all);
  CAF_CHECK(std::filesystem::status(x.file_of(1)).permissions() == (perms::owner_read | perms::owner_write));
  CAF_CHECK(machine_of<notebook>().spawn(*x.system, x.root / "1").error().message.contains("its own data_dir"));
  x.crash(1);
  x.set_log(1, memory_wal());
  x.start_all();
  CAF_CHECK(x.status_of(1).failure.contains("has data of cluster") && !serves_local_reads(x, 1));
}
