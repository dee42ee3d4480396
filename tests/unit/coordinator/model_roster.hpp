/// Simulates nodes with a `roster_manager` and a `placement_core`, and model groups. Nodes join and leave while leaders
/// change, nodes crash, and messages are late, lost or duplicated. After each step, each group must have members, all
/// of them in the roster, and no voter that may have dropped the partition. In the end, all groups must have the
/// members of the roster or of their placement. The seed determines the whole run.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/coordinator/members/roster_manager.hpp"
#include "actors/coordinator/placement/placement_core.hpp"
#include "actors/replicated/map_state.hpp"
#include "tests/sim/random.hpp"
#include "tests/unit/replicated/map_checker.hpp"

namespace kommander::test {

struct roster_report {
  std::string wrong;                         ///< First error. Empty: none.
  std::map<std::string, std::size_t> counts; ///< Number of events of each kind, to show that the run had them.
};

class model_roster {
public:
  explicit model_roster(std::uint64_t seed);

  /// Runs this number of steps with faults, and then without faults until nothing changes.
  roster_report run(std::uint64_t steps);

private:
  static constexpr std::uint64_t nodes_max = 8;

  struct model_node {
    std::unique_ptr<roster_manager> core; ///< Null: the node is down.
    std::unique_ptr<placement_core> places;
    std::uint64_t life = 0;
    std::size_t seen = 0;        ///< Number of maps that it has seen.
    std::uint64_t news_from = 0; ///< Step of the next leadership update, at the earliest. They arrive in order.
    std::map<raft_id, node_liveness> beliefs;
  };

  struct config {
    std::vector<raft_id> voters;
    std::vector<raft_id> learners;

    bool operator==(const config&) const = default;
  };

  struct caller {
    raft_id node;
    std::uint64_t life = 0;
    std::uint64_t number = 0;
    bool places = false; ///< True for its `placement_core`.
  };

  struct model_group {
    config now;
    std::optional<config> next; ///< With a joint configuration: the new members.
    std::uint64_t next_from = 0;
    std::vector<caller> waiting; ///< Callers that wait for `next`.
    raft_id leader;
    roster_version followed;
    map_version followed_placement;
    std::uint64_t created = 0; ///< Step of the creation.
    std::map<raft_id, std::uint64_t> lag;
    std::map<raft_id, std::uint64_t> close_at; ///< Last step at which the node had caught up.
  };

  // -- time and messages --
  [[nodiscard]] time_point time() const;
  void at(std::uint64_t step, std::function<void()> what);
  void later(const std::function<void()>& what); ///< Delivers a message: late, never or twice.
  std::uint64_t draw_delay();
  void step();

  // -- nodes --
  void start(raft_id id);
  void crash(raft_id id);
  void step_node(raft_id id);
  void look_around(raft_id id, model_node& host);
  void tell_leadership();
  void tell(raft_id id, std::optional<raft_term> term);
  void send(raft_id from, const task_request& request, bool places);
  void show(model_node& host, std::size_t map);
  void arrive(const caller& from, const node_request& request);
  template <class Response>
  void respond(const caller& to, const Response& reply);
  template <class Response>
  void deliver(const caller& to, const Response& reply);

  // -- logs --
  map_outcome apply(const map_command& command);
  void applied(const member_change& change);
  void applied(const map_place_replicas& move);
  void ask(const caller& from, const group_request& request);
  void step_group(partition_id id, model_group& group);
  void step_lags(model_group& group);
  void end_change(model_group& group);
  void depose(model_group& group);
  [[nodiscard]] bool is_up(raft_id id) const;
  [[nodiscard]] bool has_quorum(const config& members) const;
  [[nodiscard]] bool can_work(const model_group& group) const;
  [[nodiscard]] group_report report_of(const model_group& group) const;

  void step_users();
  void draw_member_change();
  void draw_replication();
  void check();
  [[nodiscard]] bool rests() const;
  [[nodiscard]] std::string groups_as_text() const;
  void fail(const std::string& why);

  sim::random_source random_;
  std::uint64_t now_ = 0;
  bool faulty_ = true;
  double loss_ = 0, doubling_ = 0, lateness_ = 0, unrest_ = 0, crashes_ = 0;
  membership_options options_;
  placement_options placement_;
  std::multimap<std::uint64_t, std::function<void()>> events_;
  std::map<raft_id, model_node> nodes_;
  map_state state_;
  map_checker checker_;
  std::uint64_t index_ = 0;
  std::vector<std::shared_ptr<const partition_map>> history_;
  std::map<partition_id, model_group> groups_;
  std::uint64_t term_ = 0;
  raft_id told_leader_;
  std::uint64_t told_term_ = 0;
  roster_report report_;
};

} // namespace kommander::test
