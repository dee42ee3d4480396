// Every fault at every involved node and every step of an operation: directly before the step's entry is in the log of
// partition 0, and directly after. Keys change behind the cursor of the copy.
#include "tests/support/cluster/keyed_cluster.hpp"
#include "tests/support/seeds.hpp"

#define CAF_SUITE cluster_phases
#include <caf/test/unit_test.hpp>

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id p0{0}, p1{1}, p2{2};

enum class victim { leader_of_source, leader_of_target, leader_of_map, follower };
/// A paused node is cut off without noticing: after its return, it still considers itself the leader.
enum class fault { crash, isolate, cut_to_others, cut_from_others, stand_still };

constexpr victim victims[] = {victim::leader_of_source, victim::leader_of_target, victim::leader_of_map,
                              victim::follower};
constexpr fault faults[] = {fault::crash, fault::isolate, fault::cut_to_others, fault::cut_from_others,
                            fault::stand_still};

/// An operation and its partitions.
struct deed {
  const char* name;
  bool merges;
  bool cancels;
  keyed_cluster::machine_kind machine = keyed_cluster::divisible_under_writes;
};

constexpr deed split{"split", false, false};
constexpr deed fenced_split{"split with the fence first", false, false, keyed_cluster::divisible};
constexpr deed merge{"merge", true, false};
constexpr deed cancelled_split{"cancelled split", false, true};
constexpr deed cancelled_merge{"cancelled merge", true, true};

change_partitions request_of(const deed& x) {
  if (x.merges)
    return merge_partitions{p1, p2};
  return split_partition{p1};
}

partition_id source_of(const deed& x) {
  return x.merges ? p2 : p1;
}

partition_id target_of(const deed& x) {
  return x.merges ? p1 : p2;
}

/// A new phase of the operation, as received by the first node.
struct turn {
  std::uint64_t steps;
  operation_phase phase;
};

/// All cases have the same cluster and seed, so they are equal up to the fault.
struct course {
  /// A leader that is cut off steps down, or still considers itself the leader.
  course(const deed& what, bool notices)
    : x{{.partitions = what.merges ? 2u : 1u,
         .seed = 5,
         .adjust =
           [notices](raft_config& config) {
             config.proposal_timeout = 1s;
             config.enable_check_quorum = notices;
             config.snapshot_chunk_bytes = 10; // parts of three keys
           }},
        what.machine} {
    for (std::size_t i = 0; i < 12; ++i)
      x.put("key" + std::to_string(i) + "/x", "w" + std::to_string(i));
    x.leader_of(p0);
    listen();
    response = x.ask<change_result>(x.node(1), request_of(what));
    write_during_copy();
    if (what.cancels) {
      x.scheduler.run_until([&] { return response->done(); }, 10s);
      auto id = response->value ? response->value->operation : operation_id{};
      x.ask<change_result>(x.node(2), cancel_operation(id));
    }
  }

  /// The first import causes a write to each key. Without a fault, an operation would end before the test could write.
  void write_during_copy() {
    x.watches[0]->on_import = [this] {
      if (x.watches[0]->imports > 1 || !x.is_up(1))
        return;
      for (std::size_t i = 0; i < 12; ++i) {
        auto key = "key" + std::to_string(i) + "/x";
        auto word = "copy" + std::to_string(writes.size());
        writes.push_back(
          {key, word,
           x.ask<propose_result>(x.node(1), propose{.type = "put", .payloads = bytes{key + "=" + word}, .key = key})});
      }
    };
  }

  /// Adds the acknowledged writes to those that the cluster checks.
  void note_writes() {
    for (const auto& each : writes)
      if (each.response->value && each.response->value->code == status::success)
        x.expect(each.key, each.word);
  }

  void listen() {
    x.watch_maps([this](const partition_map& y) {
      if (!y.operations.empty() && (turns.empty() || turns.back().phase != y.operations.back().phase))
        turns.push_back({x.scheduler.steps(), y.operations.back().phase});
    });
  }

  struct open_write {
    std::string key;
    std::string word;
    pending_ptr<propose_result> response;
  };

  std::vector<open_write> writes;
  std::vector<turn> turns;
  pending_ptr<change_result> response;
  keyed_cluster x; ///< The last member, because events of the nodes use it until the cluster ends.
};

/// Runs the operation without a fault.
std::vector<turn> turns_of(const deed& what, bool notices) {
  course plain{what, notices};
  auto is_ended = [&] { return !plain.turns.empty() && is_over(plain.turns.back().phase); };
  CAF_REQUIRE(plain.x.scheduler.run_until(is_ended, 1min));
  CAF_CHECK(what.cancels || !plain.writes.empty());
  return plain.turns;
}

std::size_t node_of(course& y, victim role, const deed& what) {
  auto leader = [&](partition_id id) -> std::size_t {
    for (auto i : y.x.up()) {
      auto response = y.x.await(y.x.ask<leader_result>(y.x.node(i), is_leader{id}));
      if (response.code == status::success)
        return i;
    }
    return 0;
  };
  switch (role) {
    case victim::leader_of_source: return leader(source_of(what));
    case victim::leader_of_target: return leader(target_of(what));
    case victim::leader_of_map: return leader(p0);
    default: {
      for (std::size_t i = 1; i <= 3; ++i)
        if (i != leader(p0) && i != leader(source_of(what)) && i != leader(target_of(what)))
          return i;
      return 0;
    }
  }
}

void strike(keyed_cluster& x, fault how, std::size_t number) {
  switch (how) {
    case fault::crash: x.crash(number); break;
    case fault::isolate:
    case fault::stand_still: x.network->isolate(raft_id{number}); break;
    default:
      for (std::size_t other = 1; other <= 3; ++other)
        if (other != number) {
          auto out = how == fault::cut_to_others;
          x.network->cut(raft_id{out ? number : other}, raft_id{out ? other : number});
        }
  }
}

/// Checks that the operation ends without the victim, and that nothing is lost or duplicated after the victim's return.
void check_case(const deed& what, std::uint64_t at, victim role, fault how, const std::string& name) {
  course y{what, how != fault::stand_still};
  auto& scheduler = y.x.scheduler;
  scheduler.run_until([&] { return scheduler.steps() >= at; }, 1min);
  auto number = node_of(y, role, what);
  if (number == 0)
    return; // no node has this role now
  strike(y.x, how, number);
  try {
    y.x.scheduler.run_for(3s);
    for (std::size_t i = 0; i < 12; i += 3)
      y.x.put("key" + std::to_string(i) + "/x", "meanwhile" + std::to_string(i));
    y.x.network->heal();
    if (how == fault::crash)
      CAF_REQUIRE(y.x.start(number).ok());
    for (std::size_t i = 0; i < 12; i += 3)
      y.x.put("key" + std::to_string(i) + "/x", "after" + std::to_string(i));
    y.x.check();
    y.note_writes();
    y.x.check();
  } catch (const testing::cluster_failure& e) {
    CAF_ERROR(name << ": " << e.what());
  }
}

const char* text(victim x) {
  constexpr const char* names[] = {"leader of the source", "leader of the target", "leader of the map", "follower"};
  return names[static_cast<int>(x)];
}

const char* text(fault x) {
  constexpr const char* names[] = {"crash", "isolation", "cut to the others", "cut from the others", "standstill"};
  return names[static_cast<int>(x)];
}

/// Returns the number of cases. With KOMMANDER_FEW_SEEDS, only every fifth one runs.
std::size_t check_all(const deed& what) {
  std::size_t cases = 0;
  for (auto how : faults)
    for (const auto& [steps, phase] : turns_of(what, how != fault::stand_still))
      // Before the first node has applied the entry, when it has, and when the others have too.
      for (auto at : {steps - 40, steps - 12, steps, steps + 12})
        for (auto role : victims) {
          if (cases++ % 5 >= kommander::test::seeds_of(5))
            continue;
          check_case(what, at, role, how,
                     std::string{what.name} + ", " + std::string{to_string(phase)} + ", step " + std::to_string(at)
                       + ", " + text(how) + " of the " + text(role));
        }
  return cases;
}

} // namespace

CAF_TEST(a split survives every fault at every step) {
  CAF_CHECK(check_all(split) >= 200);
}

CAF_TEST(a split with the fence first survives every fault at every step) {
  CAF_CHECK(check_all(fenced_split) >= 200);
}

CAF_TEST(a merge survives every fault at every step) {
  CAF_CHECK(check_all(merge) >= 200);
}

CAF_TEST(a cancelled split survives every fault at every step) {
  CAF_CHECK(check_all(cancelled_split) >= 100);
}

CAF_TEST(a cancelled merge survives every fault at every step) {
  CAF_CHECK(check_all(cancelled_merge) >= 100);
}
