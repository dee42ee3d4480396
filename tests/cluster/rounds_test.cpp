/// A round is the unit of work: what it waits for, and how little each of its entries costs.
#define CAF_SUITE cluster_rounds
#include <caf/test/unit_test.hpp>

#include <array>
#include <map>

#include "kommander/client.hpp"
#include "tests/support/allocation.hpp"
#include "tests/support/cluster/stalling_disks.hpp"
#include "tests/support/seeds.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id first{1};

/// Responds to each entry with its payload, unless that is "-".
machine_handle spawn_echo(caf::actor_system& system, std::size_t) {
  return system.spawn([]() -> state_machine::behavior_type {
    auto apply = [](const apply_entries& committed) {
      applied reply;
      for (const auto& each : committed.entries)
        if (each.payload.view() != "-")
          reply.results.push_back({each.index, each.payload});
      return reply;
    };
    return {apply, no_queries};
  });
}

/// Callers that each propose again as soon as they have their result.
struct closed_loop {
  std::size_t left = 0;
  std::size_t succeeded = 0;
  std::size_t open = 0;

  void propose_to(caf::event_based_actor* self, const raft_actor& node, partition_id partition) {
    --left;
    ++open;
    self->request(node, caf::infinite, propose{partition, "t", "-"}).then([=, this](const propose_result& result) {
      --open;
      succeeded += result.code == status::success ? 1 : 0;
      if (left > 0)
        propose_to(self, node, partition);
    });
  }
};

/// For each committed entry, summed over three nodes and the caller. The test kit has other links, logs and batches than
/// real nodes, and its own checks allocate, so the limits are a tenth above what it needs.
struct work {
  double messages = 0;
  double allocations = 0;
  double clock_readings = 0; ///< Of the log clock, which reads two clocks of the system.
};

/// Node 1 leads all partitions, and the callers use node `at`.
work work_per_entry(std::uint32_t partitions, std::size_t in_flight, std::size_t at = 1) {
  constexpr std::size_t entries = 8192;
  std::size_t readings = 0;
  testing::cluster_options options{.partitions = partitions};
  options.complete = [&](raft_parts& parts, std::size_t) {
    parts.clocks = [&readings, inner = parts.clocks](time_point now) { return ++readings, inner(now); };
  };
  testing::cluster x{spawn_echo, options};
  x.start_all();
  for (std::uint32_t id = 1; id <= partitions; ++id)
    x.move_leader(partition_id{id}, 1);
  x.scheduler.settle();
  closed_loop load{entries};
  auto before = std::array{x.scheduler.steps(), test::allocation_count(), readings};
  x.system->spawn([&](caf::event_based_actor* self) {
    for (std::size_t i = 0; i < in_flight; ++i)
      load.propose_to(self, x.node(at), partition_id{1 + i % partitions});
  });
  x.wait_until([&] { return load.left == 0 && load.open == 0; }, "the load ends");
  CAF_REQUIRE_EQUAL(load.succeeded, entries);
  auto each = [](std::size_t count) { return static_cast<double>(count) / entries; };
  work found{each(x.scheduler.steps() - before[0]), each(test::allocation_count() - before[1]),
             each(readings - before[2])};
  CAF_MESSAGE(partitions << "/" << in_flight << ": " << found.messages << " messages, " << found.allocations
                         << " allocations, " << found.clock_readings << " readings");
  return found;
}

} // namespace

CAF_TEST(the work for each entry stays within its limits) {
  auto alone = work_per_entry(1, 1);
  CAF_CHECK(alone.messages < 28 && alone.allocations < 140);
  auto busy = work_per_entry(1, 256);
  CAF_CHECK(busy.messages < 3.7 && busy.allocations < 17 && busy.clock_readings < 0.25);
  auto wide = work_per_entry(64, 256);
  CAF_CHECK(wide.messages < 11 && wide.allocations < 52 && wide.clock_readings < 1.8);
  CAF_CHECK_LESS(work_per_entry(1, 256, /*at=*/2).messages, 6.0);
}

CAF_TEST(a client sends its writes as lists and each gets its own result) {
  testing::cluster x{spawn_echo};
  x.start_all();
  auto leader = x.leader_of(first);
  auto client = spawn_client(*x.system, {.nodes = {{.id = raft_id{leader}, .local = x.node(leader)}}}).value();
  CAF_REQUIRE(x.await(x.ask<client_write_result>(client, client_write{"key", "t", "-"})).result.code
              == status::success);
  std::vector<testing::pending_ptr<client_write_result>> open(64);
  auto payload_of = [](std::size_t i) { return std::to_string(i); };
  auto before = x.scheduler.steps();
  for (std::size_t i = 0; i < open.size(); ++i)
    open[i] = x.ask<client_write_result>(client, client_write{payload_of(i), "t", payload_of(i)});
  for (std::size_t i = 0; i < open.size(); ++i)
    CAF_REQUIRE(x.await(open[i]).result.response.view() == payload_of(i));
  CAF_CHECK_LESS(x.scheduler.steps() - before, 7 * open.size());
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
}

CAF_TEST(the reads of all partitions share their exchange with each peer) {
  constexpr std::uint32_t partitions = 32;
  testing::cluster x{spawn_echo, {.partitions = partitions}};
  x.start_all();
  for (std::uint32_t id = 1; id <= partitions; ++id)
    x.move_leader(partition_id{id}, 1);
  auto read_all = [&] {
    std::vector<testing::pending_ptr<read_result>> open(partitions);
    for (std::uint32_t id = 1; id <= partitions; ++id)
      open[id - 1] = x.ask<read_result>(x.node(1), read_barrier{partition_id{id}});
    for (const auto& each : open)
      CAF_REQUIRE_EQUAL(x.await(each).code, status::success);
    x.scheduler.settle();
  };
  read_all();
  std::size_t messages = 0;
  x.network->lose([&](const raft_message&) { return ++messages, false; });
  auto begin = x.now();
  read_all();
  x.lose<>();
  CAF_CHECK(x.now() == begin);
  CAF_CHECK_LESS(messages, partitions / 2); // heartbeats would take four for each partition
}

CAF_TEST(a silent follower delays only one read and only briefly) {
  for (std::size_t silent = 2; silent <= 3; ++silent) {
    testing::cluster x{spawn_echo};
    x.start_all();
    x.move_leader(first, 1);
    CAF_REQUIRE(x.call(1, read_barrier{first}).ok());
    x.silence(silent);
    auto begin = x.now();
    for (auto i = 0; i < 20; ++i)
      CAF_REQUIRE(x.call(1, read_barrier{first}).ok());
    CAF_CHECK(x.now() - begin <= 20ms);
  }
}

CAF_TEST(a deposed leader serves no read although its claims reach the other nodes) {
  testing::cluster_options options;
  options.adjust = [](raft_config& config) { config.enable_check_quorum = config.enable_quiescence = false; };
  testing::cluster x{spawn_echo, options};
  x.start_all();
  x.move_leader(first, 1);
  x.scheduler.run_for(200ms);
  x.network->lose([](const raft_message& message) {
    return message.partition == first && (message.to == raft_id{1} || message.from == raft_id{1});
  });
  const read_barrier read{.partition = first, .forward = false};
  CAF_REQUIRE(x.call(1, read).ok()); // without any heartbeat
  x.wait_until([&] { return x.call(2, is_leader{first}).ok() || x.call(3, is_leader{first}).ok(); }, "a new leader");
  CAF_REQUIRE(x.call(1, is_leader{first}).ok());
  CAF_CHECK(!x.call(1, read).ok());
  x.lose<>();
}

CAF_TEST(no single disk delays a commit) {
  for (std::size_t slow = 1; slow <= 3; ++slow) {
    cluster_test::virtual_cluster x{cluster_test::cluster_options{}};
    cluster_test::stalling_disks disks{x, 3};
    x.start_all();
    x.move_leader(first, 1);
    x.scheduler.run_for(200ms);
    closed_loop load{20};
    auto begin = x.now();
    disks.stall(slow, [&] { return load.succeeded == 20; });
    x.system->spawn([&](caf::event_based_actor* self) { load.propose_to(self, x.node(1), first); });
    CAF_REQUIRE(x.scheduler.run_until([&] { return load.succeeded == 20; }, 1min));
    CAF_CHECK_EQUAL((x.now() - begin).count(), 0);
  }
}

CAF_TEST(a leader outruns its disk only as far as its write queue allows) {
  cluster_test::cluster_options options;
  options.adjust = [](raft_config& config) { config.wal_queue_entries_max = 8; };
  cluster_test::virtual_cluster x{options};
  cluster_test::stalling_disks disks{x, 3};
  x.start_all();
  x.move_leader(first, 1);
  x.scheduler.run_for(200ms);
  closed_loop load{20};
  std::size_t during_stall = 0;
  disks.stall(1, [&, begin = x.now()] {
    during_stall = x.now() == begin ? load.succeeded : during_stall; // a tick releases entries in any case
    return x.now() > begin;
  });
  x.system->spawn([&](caf::event_based_actor* self) { load.propose_to(self, x.node(1), first); });
  CAF_REQUIRE(x.scheduler.run_until([&] { return load.succeeded == 20; }, 1min));
  CAF_CHECK(during_stall > 1 && during_stall <= 8);
}

CAF_TEST(each proposal of a round or a list gets its own ticket and result) {
  for (auto is_forwarded : {false, true}) {
    testing::cluster_options options;
    options.adjust = [](raft_config& config) { config.apply_bytes_max = 8 << 10; }; // a round is applied in parts
    testing::cluster x{spawn_echo, options};
    x.start_all();
    x.scheduler.run_for(200ms);
    auto leader = x.leader_of(first);
    auto node = x.node(is_forwarded ? leader % 3 + 1 : leader);
    auto payload_of = [](std::size_t i) { return std::to_string(i) + std::string(4096, 'x'); };
    std::vector<testing::pending_ptr<propose_result>> open;
    for (std::size_t i = 0; i < 600; ++i) {
      propose request{first, i % 7 == 3 ? std::string(256, 't') : "t", payload_of(i)};
      if (i % 25 == 0)
        request.payloads.insert(request.payloads.begin(), bytes{"-"});
      open.push_back(x.ask<propose_result>(node, std::move(request)));
    }
    propose_result previous;
    for (std::size_t i = 0; i < open.size(); ++i) {
      auto result = x.await(open[i]);
      CAF_REQUIRE_EQUAL(result.code, i % 7 == 3 ? status::invalid_argument : status::success);
      if (result.code != status::success)
        continue;
      const auto& response = result.results.empty() ? result.response : result.results.back().response;
      CAF_REQUIRE(response.view() == payload_of(i) && result.ticket > previous.ticket);
      CAF_REQUIRE(!previous.index || result.index == previous.index + (i % 25 == 0 ? 2 : 1));
      previous = result;
    }
  }
}

CAF_TEST(a list loses none of the largest responses) {
  auto spawn_verbose = [](caf::actor_system& system, std::size_t) -> machine_handle {
    return system.spawn([]() -> state_machine::behavior_type {
      auto apply = [](const apply_entries& committed) {
        applied reply;
        for (const auto& each : committed.entries)
          reply.results.push_back({each.index, bytes{std::string(result_bytes_max, 'r')}});
        return reply;
      };
      return {apply, no_queries};
    });
  };
  testing::cluster x{spawn_verbose};
  x.start_all();
  auto follower = x.node(x.leader_of(first) % 3 + 1);
  std::vector<testing::pending_ptr<propose_result>> open(100);
  for (std::size_t i = 0; i < open.size(); ++i)
    open[i] = x.ask<propose_result>(follower, propose{first, "t", "a"});
  for (const auto& each : open)
    CAF_REQUIRE_EQUAL(x.await(each).response.size(), result_bytes_max);
}

CAF_TEST(each proposal of a list keeps its own timeout and is applied once after a failover) {
  for (std::uint64_t seed = 1; seed <= test::seeds_of(50); ++seed) {
    cluster_test::virtual_cluster x{cluster_test::cluster_options{.seed = seed, .adjust = {}, .hooks = {}}};
    x.start_all();
    x.scheduler.run_for(200ms);
    auto leader = x.leader_of(first);
    auto follower = leader % 3 + 1;
    x.lose<node_response>();
    std::vector<testing::pending_ptr<propose_result>> open(100);
    for (std::size_t i = 0; i < open.size(); ++i)
      open[i] = x.ask<propose_result>(
        x.node(follower),
        propose{.partition = first, .type = "t", .payloads = std::to_string(i), .timeout = i % 10 == 5 ? 100ms : 30s});
    for (std::uint64_t step = 0; step < 12 * seed; ++step)
      x.scheduler.step();
    x.crash(leader);
    x.scheduler.run_for(200ms);
    x.lose<>();
    std::map<std::string, std::size_t> applied;
    for (const auto& each : open)
      x.await(each);
    x.scheduler.run_for(1s);
    for (const auto& line : x.journal_of(follower).of(first))
      ++applied[line.payload];
    for (std::size_t i = 0; i < open.size(); ++i) {
      CAF_REQUIRE_EQUAL(open[i]->value->code == status::success, i % 10 != 5);
      CAF_REQUIRE(applied[std::to_string(i)] == 1 || (i % 10 == 5 && applied[std::to_string(i)] == 0));
    }
  }
}

CAF_TEST(no other request overtakes a waiting proposal) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    testing::cluster x{spawn_echo, {.seed = seed}};
    x.start_all();
    auto leader = x.leader_of(first);
    auto single = x.ask<propose_result>(x.node(leader), propose{first, "t", "a"});
    auto batch = x.ask<propose_batch_result>(x.node(leader), propose_batch{first, {{"t", bytes{"b"}}}});
    auto last = x.ask<propose_result>(x.node(leader), propose{first, "t", "c"});
    auto moved = x.ask<operation_result>(x.node(leader), transfer_leadership{first, raft_id{leader % 3 + 1}});
    CAF_REQUIRE_EQUAL(x.await(moved).code, status::success);
    CAF_CHECK_EQUAL(x.await(batch).results.at(0).index, x.await(single).index + 1);
    CAF_CHECK_EQUAL(x.await(last).index, x.await(single).index + 2);
  }
}

CAF_TEST(a node that stops responds to each waiting proposal) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    testing::cluster x{spawn_echo, {.seed = seed}};
    x.start_all();
    auto leader = x.leader_of(first);
    std::vector<testing::pending_ptr<propose_result>> open(50);
    for (std::size_t i = 0; i < open.size(); ++i)
      open[i] = x.ask<propose_result>(x.node(leader), propose{first, "t", "a"});
    for (std::uint64_t step = 0; step < 5 * seed; ++step)
      x.scheduler.step();
    x.stop(leader);
    x.scheduler.settle();
    CAF_CHECK(std::ranges::all_of(open, [](const auto& each) { return each->value.has_value(); }));
  }
}
