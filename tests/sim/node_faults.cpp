// Crashes, repairs and faults of a simulated node.
#include "tests/sim/bugs/active_bug.hpp"
#include "tests/sim/checker/violation.hpp"
#include "tests/sim/node.hpp"
#include <algorithm>
#include <utility>

namespace kommander::sim {

void sim_node::hold() {
  up_ = false;
  restart_at_ = never;
}

void sim_node::crash(std::uint64_t restart) {
  if (is_held())
    return;
  if (context_.trace.on())
    context_.trace.line(id_, "dies");
  up_ = false;
  restart_at_ = restart;
  paused_until_ = slow_until_ = 0;
  inbox_.clear();
  requests_.clear();
  elastic_requests_.clear();
  maintenance_.clear();
  if (elastic_)
    elastic_->crash();
  disk_.crash();
  if (seeded("disk-forgets-synced-tail") && !repaired_)
    disk_.roll_back(2);
  if (seeded("disk-forgets-vote") && !repaired_)
    disk_.forget_votes();
  for (auto& x : replicas_) {
    stop(x);
    x.restart_at = 0; // the disk determines whether the partition is hosted then
  }
}

void sim_node::repair(std::uint64_t tick) {
  repaired_ = true;
  disk_.repair();
  clock_.repair();
  paused_until_ = slow_until_ = 0;
  // A pending membership change may name voters that are missing from now on. It could leave the group without a
  // possible leader, and the survivors depend on the current configurations.
  std::erase_if(requests_, [](const auto& x) { return x.kind == request_kind::change; });
  if (!up_ && !is_held())
    restart_at_ = tick;
  if (elastic_)
    elastic_->repair();
  for (auto& x : replicas_) {
    if (x.restart_at > 0)
      x.restart_at = tick;
    for (auto& job : x.reads)
      job.due = tick;
    for (auto& job : x.applies)
      job.due = tick;
    for (auto& job : x.snapshots)
      job.due = tick;
  }
}

void sim_node::disturb(std::uint64_t tick) {
  const auto& plan = context_.settings;
  auto& counts = context_.counts;
  if (random_.chance(plan.stalled_disk)) {
    counts.hit(fault::stalled_disk);
    disk_.stall(tick + random_.log_between(20, 2000));
  }
  if (random_.chance(plan.disk_full))
    disk_.fill(tick + random_.log_between(5, plan.full_max));
  if (random_.chance(plan.clock_jump)) {
    counts.hit(fault::clock_jump);
    clock_.jump(tick_length * static_cast<time_span::rep>(random_.log_between(1, 360'000)));
  }
  if (random_.chance(plan.clock_freeze)) {
    counts.hit(fault::clock_freeze);
    clock_.freeze_until(tick + random_.log_between(5, 500));
  }
  if (!up_)
    return;
  if (random_.chance(plan.pause)) {
    counts.hit(fault::pause);
    paused_until_ = tick + random_.log_between(5, plan.pause_max);
  }
  if (random_.chance(plan.slow_node)) {
    counts.hit(fault::slow_node);
    slowness_ = random_.between(2, 20);
    slow_until_ = tick + random_.log_between(20, 1000);
  }
  if (random_.chance(plan.crash)) {
    counts.hit(fault::crash);
    crash(tick + random_.log_between(1, plan.down_max));
  }
}

} // namespace kommander::sim
