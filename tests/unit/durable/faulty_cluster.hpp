/// The seeded fault schedule that the bank and the orders share.
#pragma once

#include <array>
#include <fstream>
#include <random>

#include "actors/caf/copy_messages.hpp"
#include "actors/common/entry_line.hpp"
#include "kommander/backup.hpp"
#include "tests/unit/durable/bank_run.hpp"
#include "tests/unit/durable/inspected_cluster.hpp"
#include "tests/unit/durable/slow_handlers.hpp"

namespace durable_test {

inline void expect(bool condition, const std::string& otherwise) {
  if (!condition)
    throw testing::cluster_failure{otherwise};
}

inline std::vector<node_info> restored_members(std::uint64_t count) {
  std::vector<node_info> members;
  for (std::uint64_t number = 1; number <= count; ++number)
    members.push_back(
      {raft_id{number}, {"127.0.0.1", static_cast<std::uint16_t>(7000 + number)}, "n" + std::to_string(number)});
  return members;
}

/// Returns the options of a cluster whose nodes have restored a backup.
inline testing::cluster_options restored_options(const backup_source& source, std::size_t nodes, std::uint64_t seed) {
  auto members = restored_members(nodes);
  std::vector<wal_factory> logs;
  for (const auto& member : members)
    must(restore_offline(logs.emplace_back(memory_wal()), {source, member.id, members}));
  return {.nodes = nodes, .seed = ~seed, .log = [logs](std::size_t number) { return logs.at(number - 1); }};
}

class faulty_cluster : public inspected_cluster {
public:
  using millis = std::chrono::milliseconds;

  faulty_cluster(testing::durable_release code, const testing::cluster_options& options, bank_stats& run_stats)
    : inspected_cluster{std::move(code), options},
      sum{run_stats},
      random_{options.seed} {}

  static testing::cluster_options options_of(std::uint64_t seed) {
    return options_of(seed, /*has_slow_handlers=*/seed % 3 == 2);
  }

  static testing::cluster_options options_of(std::uint64_t seed, bool has_slow_handlers) {
    auto adjust = [seed](raft_config& config) {
      config.proposal_timeout = seed % 3 == 0 ? 300ms : 1500ms;
      config.log_level = "critical"; // for `run_seeds`
      config.learner_promotion_stable_window = 200ms;
      if (seed % 5 < 2) { // replicas that lag need snapshots
        config.compact_every_operations = 20;
        config.log_tail_grace = 100ms;
      }
    };
    testing::cluster_options options{.partitions = seed % 7 == 0 ? 1U : 2U, .seed = seed, .adjust = adjust};
    return has_slow_handlers ? with_slow_handlers(options) : options;
  }

  /// With one replica of each partition, only the durable actors carry the time from one node to another.
  static testing::cluster_options backup_options_of(std::uint64_t seed) {
    auto adjust = [seed](raft_config& config) { config.replication_factor = seed % 4 == 0 ? 0 : 1; };
    return {.partitions = 3, .seed = seed, .adjust = adjust};
  }

  std::uint64_t draw(std::uint64_t below) {
    return random_() % below;
  }

  template <class T>
  T any_of(const std::vector<T>& all) {
    return all.at(draw(all.size()));
  }

  /// Sends requests, with pauses of up to `pause`. No time passes if it is 0.
  void load(int requests, millis pause) {
    for (; requests > 0; --requests) {
      send_request();
      if (pause > 0ms && draw(3) != 0)
        run_for(1ms * draw(static_cast<std::uint64_t>(pause.count())));
    }
  }

  void start_node(std::size_t number) {
    must(start(number));
    ++starts[number];
  }

  void advance_clock(std::size_t number, millis by) {
    auto clock = must(call(number, get_clock{}));
    auto later = clock.now();
    later.time += static_cast<std::uint64_t>(by.count()) << hlc_timestamp::counter_bits;
    must(detail::follow_peer_clock(clock, later));
    has_jumped = true;
  }

  /// Returns a running node, or 0 for the client that outlives them.
  std::size_t any_client() {
    auto running = up();
    running.push_back(0);
    return any_of(running);
  }

  /// Each round has load and one fault. Afterwards all nodes run and the network works, but suspensions remain.
  void run_faults(int rounds, bool has_operator) {
    for (auto round = 0; round < rounds; ++round) {
      network->set_faults(draw(3) == 0 ? network_faults{0, 0, 0, 1ms, 5ms} : network_faults{0.02, 0.1, 0.1, 0ms, 30ms});
      load(3, 30ms);
      if (draw(2) == 0)
        change_cluster();
      load(3, 30ms);
      if (has_operator)
        operate();
      break_something();
      load(4, 400ms); // a former leader must not respond to these
      resolve(draw(3) != 0);
    }
    network->set_faults({});
    resolve(true);
  }

  /// Does not wait for the change, and ignores its rejection.
  void change_cluster() {
    auto all = owners();
    if (all.empty())
      return;
    auto key_hash = key_hash_of(any_actor());
    auto at = draw(all.size());
    change_partitions request = split_partition{all[at].id};
    for (const auto& each : all)
      if (each.range.contains(key_hash) && each.range.first != key_hash)
        request = split_partition{each.id, key_hash};
    if (auto choice = draw(8); choice == 0) {
      request = set_replication_factor(static_cast<std::uint32_t>(2 + draw(2)));
      if (nodes_ == 3 && draw(2) == 0)
        start_node(nodes_ = add_node());
    } else if (all.size() > 1 && (choice < 4 || all.size() > 3)) {
      at = draw(all.size() - 1);
      auto side = draw(2);
      request = merge_partitions{all[at + side].id, all[at + 1 - side].id};
    }
    ask<change_result>(node(any_of(up())), request);
  }

  void cut_all_power() {
    for (auto number : up())
      cut_power(number);
    resolve(true);
  }

  /// Runs until the partitions have stopped changing and have leaders.
  void await_partitions() {
    leader_of(system_partition);
    run_for(2s); // a merge that has waited for this leader must be in the map before it counts as settled
    auto is_settled = [this] {
      auto known = map();
      return std::ranges::all_of(known.operations, [](const auto& each) { return is_over(each.phase); })
             && std::ranges::all_of(known.partitions, [](const auto& each) {
                  return each.state == partition_state::removed || each.placement.phase == placement_phase::settled;
                });
    };
    wait_until(is_settled, "each split, merge and move ends", 3min);
    await_leaders();
  }

  void await_leaders() {
    for (const auto& each : owners())
      leader_of(each.id);
  }

  /// Copies the partitions as `kommanderctl backup create` does, while requests go on and the clocks drift apart.
  void back_up(const std::string& directory) {
    network->set_faults({0, 0.1, 0.1, 0ms, 30ms});
    load(10, 30ms);
    std::map<partition_id, log_index> copied{{partition_id{}, {}}};
    for (const auto& each : owners())
      copied[each.id] = {};
    for (auto& [partition, index] : copied) {
      advance_clock(any_of(up()), 1ms * draw(100));
      load(3, 30ms);
      index = copy_state_of(partition, directory);
    }
    advance_clock(any_of(up()), 1ms * (200 + draw(800)));
    std::uint64_t time = 0;
    for (auto number : up())
      time = std::max(time, must(call(number, get_clock{})).now().milliseconds());
    load(30, 60ms);
    run_for(2s); // all clocks pass the time of the backup
    for (const auto& [partition, index] : copied)
      copy_log_of(partition, index + 1, time, directory);
    must(seal_backup(directory, time, must(call(1, get_status{})).machine_name));
  }

  // The steps of a backup.
  copy_source source_of(partition_id partition) {
    return caf::actor_cast<copy_source>(node(leader_of(partition)));
  }

  log_index copy_state_of(partition_id partition, const std::string& directory) {
    auto source = source_of(partition);
    std::ofstream file{state_file_of(directory, partition), std::ios::binary};
    state_part part;
    for (std::uint64_t offset = 0; !part.last; offset += part.data.size()) {
      part = must(checked(await(ask<state_part>(source, copy_state{partition, 1, offset, std::size_t{1} << 20}))));
      file << part.data.view();
    }
    caf::anon_send(source, end_copy{partition, 1});
    return part.index;
  }

  void copy_log_of(partition_id partition, log_index next, std::uint64_t until, const std::string& directory) {
    auto source = source_of(partition);
    std::ofstream file{log_file_of(directory, partition), std::ios::binary};
    for (auto goes_on = true; goes_on;) {
      auto part =
        must(checked(await(ask<log_part>(source, copy_log{partition, 2, next, std::size_t{1} << 20, false}))));
      goes_on = !part.entries.empty();
      for (const auto& each : part.entries)
        if (goes_on = goes_on && each.time.milliseconds() <= until; goes_on)
          file << to_line(each), next = each.index + 1;
    }
    caf::anon_send(source, end_copy{partition, 2});
  }

  void count_changes() {
    auto known = map();
    for (const auto& each : known.operations)
      sum[std::string{to_string(each.kind)} + "s"] += each.phase == operation_phase::done ? 1 : 0;
    for (const auto& each : owners())
      sum["partitions with moved replicas"] += each.placement.is_placed() ? 1 : 0;
    sum["joins"] += known.roster.members.size() - 3;
  }

  bank_stats& sum;
  bool has_jumped = false;                     ///< True if a log clock has jumped.
  bool jumps_far = false;                      ///< True if the clock may jump beyond the retention of keys.
  std::map<std::size_t, std::uint64_t> starts; ///< By node.

private:
  virtual void send_request() = 0;

  /// Returns an actor to move or to suspend.
  virtual durable_id any_actor() = 0;
  virtual std::string suspended_type() = 0;

  /// Returns the leader of a partition according to some node, or else any running node.
  std::size_t likely_leader(partition_id partition) {
    auto known = call(any_of(up()), get_leader{partition});
    return known && known->leader.id && is_up(known->leader.id) ? std::size_t{testing::node_number{known->leader.id}}
                                                                : any_of(up());
  }

  /// Waits for nothing, so that these requests meet running batches and the next fault.
  void operate() {
    for (auto kind : {repair_kind::suspend, repair_kind::resume, repair_kind::resume}) {
      load(2, 0ms);
      ask<repair_result>(client().inspector(),
                         repair_actor{draw(6) == 0 ? durable_id{suspended_type(), ""} : any_actor(), kind});
    }
    if (draw(3) == 0)
      ask<operation_result>(node(any_of(up())), erase_deleted{10s});
  }

  void break_something() {
    auto all = owners();
    auto partition = all.empty() ? partition_id{1} : any_of(all).id;
    auto victim = draw(4) != 0 ? likely_leader(partition) : any_of(up());
    auto may_end = up().size() > 2;
    load(2, 4ms); // the fault meets pending write sets
    constexpr std::array names{"crashes",
                               "power cuts",
                               "isolations",
                               "silences",
                               "cut links",
                               "leader transfers",
                               "clock jumps",
                               "lost responses",
                               "lost appends",
                               "stalls",
                               "blackouts or lost calls"};
    auto fault = draw(names.size());
    sum[names[fault]] += fault > 1 || may_end ? 1 : 0;
    switch (fault) {
      case 0: return may_end ? crash(victim) : void();
      case 1: return may_end ? cut_power(victim) : void();
      case 2: return isolate(victim);
      case 3: return silence(victim);
      case 4: return cut(any_of(up()), victim);
      case 5: ask<operation_result>(node(victim), transfer_leadership{partition, raft_id{any_of(up())}}); return;
      case 6: return advance_clock(victim, 1ms * draw(jumps_far ? 100'000 : 2000));
      case 7: return lose<node_response>();
      case 8: return lose<append_request>();
      case 9: return stall_and_crash_hosts();
      default: return draw(3) == 0 ? cut_all_power() : lose<node_call>();
    }
  }

  void stall_and_crash_hosts() {
    lose<append_request>();
    for (auto i = 0; i < 3; ++i) {
      load(2, 10ms);
      load(2, 0ms);
      sum["hosts crashed"] += crash_host(20ms) ? 1 : 0;
    }
  }

  void resolve(bool wholly) {
    lose<>();
    if (wholly || draw(2) == 0)
      heal();
    for (std::size_t number = 1; wholly && number <= nodes_; ++number)
      if (!is_up(number))
        start_node(number), ++sum["restarts"];
  }

  std::mt19937_64 random_;
  std::size_t nodes_ = 3;
};

} // namespace durable_test
