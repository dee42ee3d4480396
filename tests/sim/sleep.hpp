/// Conditions for quiescence in a simulation: times without requests, and a failure detector per node. It suspects
/// nodes that are dead or unreachable for a while, and sometimes healthy ones. Also checks that no node remains
/// quiescent for too long.
#pragma once

#include <memory>
#include <vector>

#include "tests/sim/node.hpp"

namespace kommander::sim {

class sleep_watch {
public:
  sleep_watch(node_context context, const std::vector<std::unique_ptr<sim_node>>& nodes);

  /// Returns the maximum time until all nodes suspect a dead node, in ticks.
  static std::uint64_t timeout_max(const plan& settings) {
    return 6 * settings.suspect_after;
  }

  /// Returns true if all clients are silent in this tick. Must be called once per tick.
  bool clients_are_silent(std::uint64_t tick);

  /// Informs each node of its current suspicions. `reach` returns whether two nodes can communicate.
  template <class Reach>
  void observe(std::uint64_t tick, Reach reach) {
    if (!context_.settings.core.enable_quiescence)
      return;
    for (const auto& a : nodes_) {
      a->trust_all();
      for (const auto& b : nodes_)
        if (a != b)
          observe_pair(*a, *b, tick, a->is_running(tick) && !(b->is_running(tick) && reach(a->id(), b->id())));
    }
  }

  /// Like `tell_suspicions`, for nodes with real failure detectors.
  void ask_detectors();

  /// Lets a node suspect a healthy one.
  void suspect_wrongly();

  /// Reports crashed nodes as disconnected, and sometimes healthy ones.
  void report_disconnects();

  /// If several nodes consider themselves leaders, clients send a request to each of them.
  void ask_rivals();

  /// Must be called once per tick in the second phase, with the surviving nodes. Throws if one of them remains
  /// quiescent although its leader, which survives as well, has long been active.
  template <class Survives>
  void check_nobody_oversleeps(Survives survives) {
    for (const auto& node : nodes_)
      for (auto p = context_.settings.first_partition(); p <= context_.settings.partitions; ++p) {
        const auto* core = node->core(partition_id{p});
        auto follows = core != nullptr && core->leader_id() && survives(core->leader_id());
        check_replica(*node, partition_id{p}, follows && survives(node->id()));
      }
  }

private:
  /// Knowledge of a node about another one.
  struct contact {
    std::uint64_t lost_since = 0; ///< Tick of the last contact. 0: the contact exists.
    std::uint64_t timeout = 0;
    std::uint64_t life = 0; ///< Incarnation of the other node at the last contact. 0: there was none.
  };

  std::uint64_t draw_timeout(raft_id observer);
  void observe_pair(sim_node& a, const sim_node& b, std::uint64_t tick, bool lost);
  void check_replica(const sim_node& node, partition_id partition, bool both_survive);

  node_context context_;
  const std::vector<std::unique_ptr<sim_node>>& nodes_;
  random_source random_;
  std::uint64_t silent_until_ = 0;
  std::vector<contact> contacts_;        ///< Contacts by observer and observed node.
  std::vector<std::uint64_t> overslept_; ///< Excessive quiescence by node and partition, in ticks.
};

} // namespace kommander::sim
