/// Makes the handlers of a cluster in virtual time take random time, and compete for few threads.
#pragma once

#include <algorithm>
#include <random>
#include <vector>

#include "actors/common/node_local.hpp"
#include "actors/durable/processor/job_timing.hpp"
#include "kommander/testing/cluster.hpp"

namespace durable_test {

/// The thread pools of one node.
class simulated_threads {
public:
  using millis = std::chrono::milliseconds;
  using time_point = caf::actor_clock::time_point;

  explicit simulated_threads(std::uint64_t seed) : random_{seed} {
    handlers_.resize(2 + random_() % 4);
    internal_.resize(2);
  }

  /// Gives a job the thread that is free first. It does its work at the start or at the end of its time there, so its
  /// reads are sometimes early and sometimes late.
  kommander::durable::job_delays schedule(kommander::durable::job_kind kind, time_point now) {
    auto is_internal = kind == kommander::durable::job_kind::internal;
    auto& free_at = *std::ranges::min_element(is_internal ? internal_ : handlers_);
    auto wait = std::chrono::ceil<millis>(std::max(free_at, now) - now);
    auto duration = is_internal && random_() % 4 != 0 ? millis{0} : draw_duration();
    free_at = now + wait + duration;
    if (random_() % 2 == 0)
      return {wait, duration};
    return {wait + duration, millis{0}};
  }

private:
  /// The slow ones outlast a commit, the wait for a local message, or a backoff.
  millis draw_duration() {
    if (random_() % 100 >= slow_percent_)
      return millis{random_() % 2 == 0 ? 0 : 1 + random_() % 4};
    return millis{random_() % 4 != 0 ? 5 + random_() % 95 : 100 + random_() % 400};
  }

  std::mt19937_64 random_;
  std::uint64_t slow_percent_ = 8 + random_() % 16;
  std::vector<time_point> handlers_, internal_; ///< When each thread is free.
};

/// Returns `options` for a `durable_cluster` whose nodes have `simulated_threads`. Its seed determines their timing.
inline kommander::testing::cluster_options with_slow_handlers(kommander::testing::cluster_options options) {
  options.started = [seeds = std::make_shared<std::mt19937_64>(~options.seed),
                     earlier = std::move(options.started)](const kommander::raft_actor& node, std::size_t number) {
    auto* system = caf::actor_cast<caf::strong_actor_ptr>(node)->home_system;
    kommander::node_local<kommander::durable::job_timing>(system, node.id())->next =
      [system, threads = simulated_threads{(*seeds)()}](kommander::durable::job_kind kind) mutable {
        return threads.schedule(kind, system->clock().now());
      };
    if (earlier)
      earlier(node, number);
  };
  return options;
}

} // namespace durable_test
