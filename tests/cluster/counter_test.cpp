/// A counter returns each number exactly once, through failovers, restarts, snapshots, splits and merges. The clients retry
/// requests in their own sessions, and each retry gets the first result.
#define CAF_SUITE cluster_counter

#include <caf/test/unit_test.hpp>

#include <cstdlib>
#include <filesystem>
#include <random>

#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/counter.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/seeds.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

/// Events that the runs have reached.
struct coverage {
  std::uint64_t numbers = 0;
  std::uint64_t repetitions = 0;
  std::uint64_t snapshots = 0;
  std::uint64_t files_ahead = 0; ///< Crashes at which only the state machine's file has some results.
  std::uint64_t splits = 0;
  std::uint64_t merges = 0;
};

class counter_run {
public:
  counter_run(std::uint64_t seed, coverage& reached)
    : random_{seed},
      reached_{reached},
      save_every_{std::array{1U, 3U, 10U}[seed % 3]},
      nodes_{[this](caf::actor_system& system, std::size_t number) { return machine_of(system, number); },
             {.seed = seed, .adjust = compact_often}} {
    for (std::uint32_t i = 0; i < 6; ++i)
      clients_.emplace_back(test::counter_key(i % 4), i + 1);
    open_.resize(clients_.size());
    nodes_.start_all();
    if (seed % 2 == 0)
      nodes_.network->set_faults(
        {.loss = 0.02, .duplication = 0.02, .reordering = 0.1, .delay_min = 1ms, .delay_max = 20ms});
  }

  /// Has each fault once, in a random order. A split or merge runs during the next fault.
  void run() {
    using fault = void (counter_run::*)();
    std::vector<fault> faults{&counter_run::crash_leader, &counter_run::isolate_leader, &counter_run::stop_one,
                              &counter_run::crash_all,    &counter_run::stop_all,       &counter_run::leave_behind,
                              &counter_run::change_map,   &counter_run::change_map,     &counter_run::change_map};
    for (; !faults.empty(); work(1 + random_() % 3)) {
      std::swap(faults[random_() % faults.size()], faults.back());
      (this->*faults.back())();
      faults.pop_back();
    }
    finish();
  }

  /// Lets the files lose their results in a crash of all nodes.
  void run_without_stored_results() {
    for (auto round = 0; round < 10; ++round) {
      work(5);
      crash_at_once();
      for (std::size_t number = 1; number <= 3; ++number)
        if (auto stored = test::saved_map::read(file_of(number, nodes_.p))) {
          stored->results = {stored->index};
          stored->write(file_of(number, nodes_.p));
        }
      nodes_.start_all();
    }
    finish();
  }

private:
  struct open_request {
    propose request;
    testing::pending_ptr<propose_result> response;
    std::chrono::milliseconds given_up_at{0};
  };

  static void compact_often(raft_config& config) {
    config.compact_every_operations = 20;
    config.log_tail_bytes_max = 0;
    config.snapshot_chunk_bytes = 200;
  }

  [[nodiscard]] std::string file_of(std::size_t number, partition_id partition) const {
    return directory_ / (std::to_string(number) + "/partition-" + to_string(partition));
  }

  /// Each start creates the data of a partition once, and each import again.
  machine_handle machine_of(caf::actor_system& system, std::size_t number) {
    auto make = [this, opened = std::set<partition_id>{}](partition_id partition) mutable {
      reached_.snapshots += partition && !opened.insert(partition).second ? 1 : 0;
      return std::make_unique<test::counters>();
    };
    return test::spawn_map(
      system, make, {.directory = directory_ / std::to_string(number), .save_every = save_every_, .detached = false});
  }

  // -- clients ------------------------------------------------------------------------------------------------------

  std::size_t any_node() {
    auto up = nodes_.up();
    return up[random_() % up.size()];
  }

  /// Returns with requests in flight at any stage.
  void work(std::size_t rounds) {
    for (; rounds > 0; --rounds) {
      nodes_.scheduler.run_for(std::chrono::milliseconds{random_() % 200});
      for (std::size_t i = 0; i < clients_.size(); ++i) {
        auto& open = open_[i];
        if (open.response && open.response->value)
          clients_[i].take(open.request, *open.response->value);
        if (open.response && !open.response->done() && nodes_.now() < open.given_up_at)
          continue;
        open.request = clients_[i].request(random_() % 3 == 0 ? 1 + random_() % 8 : 0);
        open.response = nodes_.ask<propose_result>(nodes_.node(any_node()), open.request);
        open.given_up_at = nodes_.now() + std::chrono::milliseconds{random_() % 2000}; // the attempt may still arrive
      }
      for (auto steps = random_() % 300; steps > 0 && nodes_.scheduler.step();)
        --steps;
    }
  }

  void complete(test::counter_client& client, std::uint64_t back) {
    auto request = client.request(back);
    nodes_.wait_until([&] { return client.take(request, nodes_.respond(any_node(), request)); },
                      "a request gets its result");
  }

  void finish() {
    for (const auto& operation : settled_map().operations) {
      reached_.splits += operation.kind == operation_kind::split && operation.phase == operation_phase::done ? 1 : 0;
      reached_.merges += operation.kind == operation_kind::merge && operation.phase == operation_phase::done ? 1 : 0;
    }
    nodes_.network->set_faults({});
    for (auto& client : clients_) {
      complete(client, 0);
      for (std::uint64_t back = 1; back <= 32; back += 1 + back / 4)
        complete(client, back);
      reached_.numbers += client.numbers.size();
      reached_.repetitions += client.repetitions;
    }
    for (const auto& client : clients_) {
      query_result found;
      query question{.payload = bytes{client.key}, .key = client.key};
      nodes_.wait_until([&] { return (found = nodes_.respond(any_node(), question)).code == status::success; },
                        "a query is answered");
      test::check_numbers(clients_, client.key, found.response.view());
    }
    nodes_.check_replicas();
  }

  // -- faults -------------------------------------------------------------------------------------------------------

  /// Returns the leader of the first partition, or of the map, as seen before the requests that are now in flight.
  std::size_t busy_leader() {
    auto number = nodes_.leader_of(random_() % 4 == 0 ? partition_id{} : nodes_.p);
    work(1);
    return number;
  }

  void crash_leader() {
    nodes_.crash(busy_leader());
    work(10);
    nodes_.start_all();
  }

  void isolate_leader() {
    nodes_.isolate(busy_leader());
    work(12);
    nodes_.heal();
  }

  void stop_one() {
    nodes_.stop(any_node());
    work(3);
    nodes_.start_all();
  }

  void stop_all() {
    for (auto number : nodes_.up())
      nodes_.stop(number);
    nodes_.start_all();
  }

  void crash_at_once() {
    for (auto number : nodes_.up())
      caf::anon_send_exit(nodes_.node(number), caf::exit_reason::kill);
    for (auto number : nodes_.up())
      nodes_.crash(number);
  }

  void crash_all() {
    auto replica = nodes_.respond(1, get_partition_status{nodes_.p});
    auto stored = test::saved_map::read(file_of(1, nodes_.p));
    reached_.files_ahead += stored && stored->index > replica.kept ? 1 : 0;
    work(1);
    crash_at_once();
    nodes_.start_all();
  }

  /// The others compact their logs. The node returns, and often leads with the results from its snapshot.
  void leave_behind() {
    auto number = any_node();
    nodes_.crash(number);
    work(25);
    nodes_.start_all();
    work(3);
    nodes_.ask<operation_result>(nodes_.node(nodes_.leader_of(nodes_.p)),
                                 transfer_leadership{nodes_.p, raft_id{number}});
  }

  partition_map settled_map() {
    partition_map map;
    auto is_settled = [&] {
      work(1);
      map = nodes_.respond(nodes_.leader_of({}), get_partition_map{});
      return (!change_ || change_->done()) && std::ranges::all_of(map.operations, is_over, &operation_info::phase);
    };
    nodes_.wait_until(is_settled, "the split or merge ends", 5min);
    return map;
  }

  /// The first partition always survives, and owns the lowest keys.
  void change_map() {
    auto map = settled_map();
    const auto* other = map.route(map.find(nodes_.p)->range.last + 1);
    change_partitions change = split_partition{.source = nodes_.p};
    if (map.find(nodes_.p)->range.last != key_hash_max && random_() % 4 != 0)
      change = merge_partitions{nodes_.p, other->id};
    change_ = nodes_.ask<change_result>(nodes_.node(any_node()), change);
    work(random_() % 3);
  }

  test::temporary_directory directory_{true};
  std::mt19937_64 random_;
  coverage& reached_;
  std::uint64_t save_every_;
  std::vector<test::counter_client> clients_;
  std::vector<open_request> open_;
  testing::pending_ptr<change_result> change_;
  cluster_test::test_cluster nodes_;
};

std::uint64_t number_from(const char* name, std::uint64_t otherwise) {
  const auto* text = std::getenv(name);
  return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

} // namespace

CAF_TEST(a counter returns each number exactly once) {
  auto first = number_from("KOMMANDER_COUNTER_FIRST", 1);
  auto count = number_from("KOMMANDER_COUNTER_SEEDS", test::seeds_of(30));
  coverage reached;
  for (auto seed = first; seed < first + count; ++seed) {
    try {
      counter_run{seed, reached}.run();
    } catch (const std::exception& wrong) {
      CAF_ERROR("seed " << seed << ": " << wrong.what());
    }
  }
  CAF_MESSAGE(count << " seeds: " << reached.numbers << " numbers, " << reached.repetitions << " repetitions, "
                    << reached.snapshots << " snapshots, " << reached.files_ahead << " crashes with the file ahead, "
                    << reached.splits << " splits, " << reached.merges << " merges");
  if (count >= 5) // a single seed may miss an event
    for (auto each : {reached.repetitions / 50, reached.snapshots, reached.files_ahead, reached.splits, reached.merges})
      CAF_CHECK_GREATER_OR_EQUAL(each, count / 3);
}

CAF_TEST(a state machine that loses its stored results gives result_lost and no wrong number) {
  coverage reached;
  std::string wrong;
  try {
    counter_run{3, reached}.run_without_stored_results();
  } catch (const std::exception& why) {
    wrong = why.what();
  }
  CAF_MESSAGE(wrong);
  CAF_CHECK(test::contains(wrong, "has got \"result_lost"));
}
