#include "tests/bench/load.hpp"

#include <chrono>
#include <thread>

#include "tests/bench/process.hpp"

namespace kommander::bench {

namespace {

using clock = std::chrono::steady_clock;

struct start_counting {};
struct stop_counting {};

} // namespace

} // namespace kommander::bench

KOMMANDER_LOCAL_MESSAGE(1110, kommander::bench::start_counting)
KOMMANDER_LOCAL_MESSAGE(1111, kommander::bench::stop_counting)
KOMMANDER_LOCAL_MESSAGE(1112, kommander::bench::load_stats)

namespace kommander::bench {

namespace {

using load_actor = cafx::typed<load_stats(stop_counting), void(start_counting)>;

struct load_state {
  raft_actor node;
  load_plan plan;
  bytes payload;
  std::uint64_t next = 0;
  bool counting = false;
  clock::time_point since;
  load_stats stats;

  load_state() = default; // not an aggregate, because CAF would try to create one from the actor's pointer
};

void propose_next(load_actor::stateful_pointer<load_state> self) {
  auto& state = cafx::state(self);
  auto begun = clock::now();
  partition_id where{1 + state.next++ % state.plan.partitions};
  self
    ->request(state.node, caf::infinite,
              propose{where, state.plan.type, std::vector<bytes>(state.plan.batch, state.payload)})
    .then(
      [self, begun](const propose_result& x) {
        auto& st = cafx::state(self);
        if (st.counting && x.code == status::success) {
          ++st.stats.committed;
          st.stats.microseconds.push_back(std::chrono::duration<double, std::micro>(clock::now() - begun).count());
        } else if (st.counting) {
          ++st.stats.rejected;
        }
        propose_next(self);
      },
      [](const caf::error&) {});
}

load_actor::behavior_type load(load_actor::stateful_pointer<load_state> self, raft_actor node, load_plan plan) {
  cafx::state(self).node = std::move(node);
  cafx::state(self).plan = plan;
  cafx::state(self).payload = bytes{std::string(plan.payload_bytes, 'p')};
  cafx::state(self).stats.microseconds.reserve(std::size_t{1} << 20);
  for (std::size_t i = 0; i < plan.in_flight; ++i)
    propose_next(self);
  return {
    [self](stop_counting) {
      cafx::state(self).counting = false;
      cafx::state(self).stats.seconds = std::chrono::duration<double>(clock::now() - cafx::state(self).since).count();
      self->quit();
      return std::move(cafx::state(self).stats);
    },
    [self](start_counting) {
      cafx::state(self).counting = true;
      cafx::state(self).since = clock::now();
    },
  };
}

double total_cpu(const std::vector<int>& processes) {
  double sum = 0;
  for (auto x : processes)
    sum += cpu_seconds(x);
  return sum;
}

node_status status_of(caf::scoped_actor& self, const raft_actor& node) {
  node_status result;
  self->request(node, caf::infinite, get_status{{partition_id{1}}})
    .receive([&](const node_status& x) { result = x; }, [](const caf::error&) {});
  return result;
}

void pause(double seconds) {
  std::this_thread::sleep_for(std::chrono::duration<double>{seconds});
}

} // namespace

load_stats run_load(caf::actor_system& system, const raft_actor& node, const load_plan& plan,
                    const std::vector<int>& processes) {
  caf::scoped_actor self{system};
  auto loader = system.spawn(load, node, plan);
  pause(plan.warm_up_seconds);
  auto before = status_of(self, node);
  auto cpu_before = total_cpu(processes);
  self->send(loader, start_counting{});
  pause(plan.seconds);
  load_stats result;
  self->request(loader, caf::infinite, stop_counting{})
    .receive([&](const load_stats& x) { result = x; }, [](const caf::error&) {});
  result.cpu_seconds = total_cpu(processes) - cpu_before;
  auto after = status_of(self, node);
  result.syncs = after.syncs - before.syncs;
  result.group_writes = after.group_writes - before.group_writes;
  result.writes = after.writes - before.writes;
  return result;
}

} // namespace kommander::bench
