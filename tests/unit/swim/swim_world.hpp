/// Simulated cluster of failure detectors, with the cores of the actors. Packets may be lost or late, links may break,
/// and nodes may stop, pause or be slow. A seed determines each run.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/common/seeded_random.hpp"
#include "actors/swim/swim_core.hpp"
#include "tests/support/seeds.hpp"

namespace swim_test {

using namespace kommander;
using kommander::test::seeds_of;
using std::chrono::milliseconds;
using std::chrono::seconds;

struct world_options {
  std::size_t nodes = 3;
  std::uint64_t seed = 1;
  int loss_percent = 0;
  milliseconds delay_min{1};
  milliseconds delay_max{5};
  swim_options swim; ///< Options of all nodes, except id, incarnation and seed.
};

/// Change in the state of another node, as one node sees it.
struct turn_of_belief {
  time_point when{};
  raft_id viewer;
  raft_id subject;
  liveness state = liveness::alive;
  bool is_wrong = false; ///< True if the subject was running and reachable.
};

class swim_world {
public:
  explicit swim_world(const world_options& options);

  // -- time ---------------------------------------------------------------------------------------------------------

  void run_for(time_span time);

  /// Runs until `condition` holds, and returns the needed time. Unset after the time `most`. Checks the condition after
  /// each change of a member state or roster.
  std::optional<time_span> run_until(const std::function<bool()>& condition, time_span most);

  [[nodiscard]] time_point now() const noexcept {
    return now_;
  }

  // -- faults of the nodes 1 to n -----------------------------------------------------------------------------------

  void kill(std::size_t node);
  /// Adds `incarnation_step` to the previous first incarnation.
  void restart(std::size_t node, std::int64_t incarnation_step = 1'000'000);
  /// Stops the node. Its packets wait until `resume`.
  void pause(std::size_t node);
  void resume(std::size_t node);
  /// Sets the time that the node needs for each event.
  void slow_down(std::size_t node, milliseconds work);
  void cut(std::size_t from, std::size_t to);
  void resolve(std::size_t from, std::size_t to);
  void cut_off(std::size_t node, bool sending, bool receiving);
  void resolve_all();
  void set_loss(int percent);
  void set_members(const std::vector<raft_id>& members);

  // -- looking at it ------------------------------------------------------------------------------------------------

  swim_core& at(std::size_t node) {
    return *nodes_.at(node - 1).core;
  }

  [[nodiscard]] std::size_t size() const noexcept {
    return nodes_.size();
  }

  [[nodiscard]] bool is_up(std::size_t node) const {
    return nodes_.at(node - 1).up;
  }

  /// Returns the state of `subject` as `viewer` sees it.
  [[nodiscard]] liveness belief(std::size_t viewer, std::size_t subject) const;

  /// True if all running nodes except `subject` see it in this state.
  [[nodiscard]] bool all_believe(std::size_t subject, liveness state) const;
  [[nodiscard]] bool is_doubted(std::size_t subject) const;
  /// True if all running nodes know the state of all nodes.
  [[nodiscard]] bool all_know_the_truth() const;

  [[nodiscard]] const std::vector<turn_of_belief>& turns() const noexcept {
    return turns_;
  }

  /// Returns the number of changes to `state` about nodes that were running and reachable.
  [[nodiscard]] std::size_t wrong(liveness state) const;

  /// Returns the number of packets that each node has sent.
  [[nodiscard]] const std::vector<std::uint64_t>& packets() const noexcept {
    return packets_;
  }

  [[nodiscard]] std::uint64_t bytes_sent() const noexcept {
    return bytes_sent_;
  }

  [[nodiscard]] std::size_t largest_packet() const noexcept {
    return largest_packet_;
  }

  void forget_counts();

  [[nodiscard]] std::vector<gossiped_roster>& rosters(std::size_t node) {
    return nodes_.at(node - 1).rosters;
  }

  /// Returns a hash of all sent packets, to compare two runs.
  [[nodiscard]] std::uint64_t digest() const noexcept {
    return digest_;
  }

  seeded_random& random() noexcept {
    return random_;
  }

private:
  /// Packet, or a tick if `from` is 0.
  struct event {
    time_point when{};
    std::uint64_t order = 0;
    std::size_t node = 0;
    std::uint64_t life = 0;
    raft_id from;
    bytes packet;

    friend bool operator>(const event& x, const event& y) noexcept {
      return std::pair{x.when, x.order} > std::pair{y.when, y.order};
    }
  };

  struct simulated_node {
    std::unique_ptr<swim_core> core;
    bool up = true;
    bool paused = false;
    std::uint64_t life = 0;
    std::uint64_t incarnation = 1000;
    milliseconds work{0};
    time_point busy_until{};
    std::vector<event> inbox; ///< Events of a pause.
    liveness_view_ptr view;
    std::vector<gossiped_roster> rosters;
  };

  void start(std::size_t index);
  void push(event&& x);
  bool handle_next(time_point end);
  void handle(event&& x);
  void carry_out(std::size_t index);
  void transmit(std::size_t index, swim_packet&& x);
  void compare(std::size_t index, const liveness_view_ptr& view);
  [[nodiscard]] bool is_reachable(std::size_t index) const;

  world_options options_;
  time_span tick_interval_;
  seeded_random random_;
  std::vector<raft_id> members_;
  std::vector<simulated_node> nodes_;
  std::set<std::pair<std::size_t, std::size_t>> cuts_;
  std::vector<event> events_; ///< Heap with the earliest event first.
  std::deque<event> ticks_;   ///< Regular ticks. They are most of the events, and arise in the order of their times.
  std::uint64_t order_ = 0;
  std::uint64_t changes_ = 0; ///< Number of changed member states and rosters.
  time_point now_{};
  std::vector<turn_of_belief> turns_;
  std::vector<std::uint64_t> packets_;
  std::uint64_t bytes_sent_ = 0;
  std::size_t largest_packet_ = 0;
  std::uint64_t digest_ = 0;
};

} // namespace swim_test
