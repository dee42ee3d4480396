/// Simulated network. The delay and loss of each message are random.
#pragma once

#include <vector>

#include "kommander/detail/raft_message.hpp"
#include "tests/sim/dose.hpp"
#include "tests/sim/plan.hpp"
#include "tests/sim/random.hpp"

namespace kommander::sim {

class sim_network {
public:
  sim_network(const plan& plan, dose& counts);

  /// Sends `message`, which is lost, delayed or duplicated according to the plan. No message arrives in the same tick.
  void send(raft_message message, std::uint64_t tick);

  /// Returns the messages that arrive at `tick`, in order. Must be called once per tick.
  std::vector<raft_message> arrivals(std::uint64_t tick);

  /// Begins the network faults of this tick, and replays old messages.
  void disturb(std::uint64_t tick);

  // -- links ----------------------------------------------------------------------------------------------------------

  /// Loses all messages from `from` to `to` that leave before `until`.
  void cut(raft_id from, raft_id to, std::uint64_t until);

  /// Returns true if a message that leaves now is lost.
  [[nodiscard]] bool is_cut(raft_id from, raft_id to, std::uint64_t tick);

  /// Loses all messages in flight, and the sample of earlier ones.
  void forget();

  /// Ends all faults. Each message, also those in flight, arrives once.
  void heal();

private:
  struct link {
    std::uint64_t cut_until = 0;
    std::uint64_t clogged_until = 0;
  };

  link& link_of(raft_id from, raft_id to) {
    return links_[(from.value() - 1) * plan_.nodes + to.value() - 1];
  }

  void put(raft_message message, std::uint64_t tick, std::uint64_t due);
  std::uint64_t delay();
  void keep_for_later(const raft_message& message);
  void cut_groups(std::uint64_t tick);
  void cut_one_way(std::uint64_t tick);

  const plan& plan_;
  dose& dose_;
  random_source random_;
  bool healed_ = false;
  std::vector<link> links_;
  std::vector<std::vector<raft_message>> ring_; ///< Messages by the tick of their arrival.
  std::vector<raft_message> old_;               ///< Sample of all earlier messages.
};

} // namespace kommander::sim
