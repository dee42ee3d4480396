#include "tests/bench/durable/faults.hpp"

#include <csignal>
#include <future>
#include <random>

#include "tests/bench/durable/workload.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench::bank {

namespace {

/// Longer than an election timeout, so that a paused leader wakes up deposed.
constexpr auto pause_time = 5s;

/// Each fault hits a cluster that has served this many requests since the previous one.
constexpr std::size_t requests_between_faults = 5000;

class failing_nodes : public remote_nodes {
public:
  using remote_nodes::remote_nodes;

  void kill_and_restart(std::size_t i) {
    processes[i].kill();
    start(i);
    poll_until("a node had restarted", 50ms, [&] { return !partitions_of(i).empty(); });
  }

  void pause(std::size_t i) {
    processes[i].signal(SIGSTOP);
    std::this_thread::sleep_for(pause_time);
    processes[i].signal(SIGCONT);
  }

  /// Returns the partitions that own keys, in key order, once no split or merge is running.
  std::vector<partition_info> settled_partitions() {
    partition_map latest;
    poll_until("all splits and merges had ended", 50ms, [&] {
      latest = map();
      return !latest.partitions.empty() && std::ranges::all_of(latest.operations, is_over, &operation_info::phase);
    });
    std::erase_if(latest.partitions, [](const auto& each) { return each.state != partition_state::active; });
    std::ranges::sort(latest.partitions, {}, [](const auto& each) { return each.range.first; });
    return latest.partitions;
  }

  std::size_t leader_of(partition_id partition) {
    std::size_t found = 0;
    poll_until("a partition had a leader", 50ms, [&] {
      auto leads = [&](const partition_status& each) { return each.partition == partition && each.ready; };
      found = (found + 1) % processes.size();
      return std::ranges::any_of(partitions_of(found), leads);
    });
    return found;
  }
};

class fault_run {
public:
  explicit fault_run(const bench_options& options) : options_{options} {}

  void run() {
    const auto start = steady_clock::now();
    load_.emplace(nodes_.system, call_plan{}, accounts_.requests(load_kind::mixed));
    for (std::uint64_t round = 0; seconds_since(start) < options_.seconds || splits_ == 0 || merges_ == 0; ++round)
      run_round(round);
    await_progress();
    load_.reset();
    auto seconds = seconds_since(start);
    auto client = connect_durable(nodes_.system, nodes_.reach).value();
    poll_until("all transfers were credited", 20ms, [&] { return count_accounts(client).outbox == 0; });
    accounts_.audit(options_.actors);
    json_line{}
      .add("bench", "durable")
      .add("row", "faults")
      .add("seed", static_cast<double>(seed_))
      .add("seconds", seconds)
      .add("accepted", accepted_)
      .add("unknown_outcomes", unknown_)
      .add("kills", kills_)
      .add("pauses", pauses_)
      .add("splits", splits_)
      .add("merges", merges_)
      .print();
  }

private:
  /// Starts a split or a merge, and kills or pauses the leader of its source at a random moment.
  void run_round(std::uint64_t round) {
    await_progress();
    const auto before = nodes_.settled_partitions();
    const auto position = random_() % before.size();
    const auto source = before[position].id;
    change_partitions change = split_partition{.source = source};
    if (before.size() > options_.partitions.front())
      change = merge_partitions{.survivor = before[position > 0 ? position - 1 : 1].id, .source = source};
    const auto victim = nodes_.leader_of(source);
    const auto bystander = (victim + 1) % nodes_.processes.size();
    poll_until("a node responded", 50ms, [&] { return !nodes_.partitions_of(bystander).empty(); });
    // A fault may roll the change back, so only the map tells its outcome.
    auto response = std::async(std::launch::async, [&] { return call(nodes_.handles[bystander], change).ok(); });
    std::this_thread::sleep_for(random_() % 1000 * 1ms);
    if (round % 3 == 1) {
      nodes_.pause(victim);
      ++pauses_;
    } else {
      nodes_.kill_and_restart(victim);
      ++kills_;
    }
    response.wait();
    const auto after = nodes_.settled_partitions().size();
    if (after > before.size())
      ++splits_;
    if (after < before.size())
      ++merges_;
  }

  void await_progress() {
    count(load_->take());
    const auto wanted = accepted_ + requests_between_faults;
    poll_until("the callers had made progress", 20ms, [&] {
      count(load_->take());
      return accepted_ >= wanted;
    });
  }

  void count(const call_stats& calls) {
    accepted_ += static_cast<double>(calls.accepted.size());
    unknown_ += static_cast<double>(calls.unknown);
  }

  const bench_options& options_;
  const std::uint32_t seed_ = std::random_device{}();
  std::mt19937 random_{seed_};
  failing_nodes nodes_{options_};
  workload accounts_{nodes_, options_.actors};
  std::optional<callers> load_;
  double accepted_ = 0, unknown_ = 0, kills_ = 0, pauses_ = 0, splits_ = 0, merges_ = 0;
};

} // namespace

void measure_faults(const bench_options& options) {
  fault_run{options}.run();
}

} // namespace kommander::bench::bank
