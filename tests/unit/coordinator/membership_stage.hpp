/// A `roster_manager`, the roster that it drives, the groups that it changes, and its requests as text.
#pragma once

#include "tests/unit/replicated/map_story.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actors/coordinator/members/roster_manager.hpp"

namespace kommander::test {

using std::chrono::milliseconds;
using std::chrono::seconds;

inline std::string text_of(const std::vector<raft_id>& all) {
  std::string result;
  for (auto x : all)
    result += (result.empty() ? "" : " ") + to_string(x);
  return result;
}

inline std::string describe(const member_change& change) {
  constexpr const char* names[] = {"join ", "promote ", "leave ", "stay ", "remove "};
  return (change.evicted ? "evict " : names[static_cast<int>(change.what)]) + to_string(change.node);
}

/// "look 0", "0: 1 2 3 + 4" (voters and learners), "promote 4"
inline std::string describe_request(const node_request& request) {
  if (const auto* proposal = std::get_if<control_proposal>(&request)) {
    auto command = decode_map_command(proposal->payload);
    const auto* change = command && !proposal->partition ? std::get_if<member_change>(&*command) : nullptr;
    return change != nullptr ? describe(*change) : "nonsense";
  }
  if (std::holds_alternative<leader_load_request>(request))
    return "probe";
  const auto& group = std::get<group_request>(request);
  if (!group.has_target)
    return "look " + to_string(group.partition);
  return to_string(group.partition) + ": " + text_of(group.voters)
         + (group.learners.empty() ? "" : " + " + text_of(group.learners));
}

class membership_stage {
public:
  static constexpr std::uint64_t self = 1;

  explicit membership_stage(std::uint64_t partitions, std::uint64_t members = 3, membership_options options = {})
    : story{partitions, members},
      core{with_self(options)} {
    core.tick(now);
    for (std::uint64_t i = 0; i <= partitions; ++i)
      groups[partition_id{i}] = {story.state.map().roster.in_role(member_role::voter), {}};
  }

  /// Passes the present map to the core.
  void show() {
    core.map(std::make_shared<const partition_map>(story.state.map()));
  }

  /// Commits a step of another node, and shows the new map.
  void commit(const map_command& command) {
    story.commit(command);
    show();
  }

  void lead(std::uint64_t term = 1) {
    show();
    core.set_leader_term(raft_term{term});
  }

  void pass(time_span time) {
    now += time;
    core.tick(now);
  }

  /// Sets the state of one node. At first, all nodes are alive.
  void believe(std::uint64_t id, liveness state) {
    auto& x = believed[raft_id{id}];
    x.node = raft_id{id};
    if (x.state != state)
      x.since = now;
    x.state = state;
    show_liveness();
  }

  void show_liveness() {
    auto view = std::make_shared<liveness_view>();
    for (const auto& x : story.state.map().roster.members)
      if (x.id != raft_id{self}) {
        auto known = believed.find(x.id);
        view->nodes.push_back(known != believed.end() ? known->second : node_liveness{x.id, liveness::alive, 0, {}});
      }
    core.set_liveness(view);
  }

  /// Returns the new requests, separated by commas, and stores them for responses. Without `shows_probes`, direct
  /// requests to dead nodes time out at once.
  std::string asked() {
    std::string result;
    auto all = core.take_requests();
    for (std::size_t i = 0; i < all.size(); ++i) {
      auto x = all[i];
      if (!shows_probes && std::holds_alternative<leader_load_request>(x.what)) {
        core.on_response(x.number, load_report{status::proposal_timeout, {}, "r", false, {}});
        for (auto& more : core.take_requests())
          all.push_back(std::move(more));
        continue;
      }
      result += (result.empty() ? "" : ", ") + describe_request(x.what);
      open.push_back(std::move(x));
      ++sent;
    }
    return result;
  }

  /// Returns the oldest pending request whose description starts with `begin`.
  task_request take(const std::string& begin) {
    auto found = std::ranges::find_if(open, [&](const auto& x) { return describe_request(x.what).starts_with(begin); });
    CAF_REQUIRE(found != open.end());
    auto result = std::move(*found);
    open.erase(found);
    return result;
  }

  void reject(const std::string& begin, status code = status::node_is_not_leader) {
    auto x = take(begin);
    if (std::holds_alternative<control_proposal>(x.what))
      core.on_response(x.number, control_result{code, {}, {}, "r"});
    else
      core.on_response(x.number, group_report{code, {}, "r", false, {}, {}, {}});
  }

  /// Carries out a request: changes the group or the roster.
  void grant(const std::string& begin) {
    grant(take(begin));
  }

  /// Carries out all requests until there are no new ones. Returns them, separated by commas.
  std::string grant_all() {
    auto result = asked();
    while (!open.empty()) {
      auto x = std::move(open.front());
      open.erase(open.begin());
      grant(x);
      auto more = asked();
      result += (result.empty() || more.empty() ? "" : ", ") + more;
    }
    return result;
  }

  /// Passes the time in steps, and carries out all requests. Returns the changes of the roster, separated by commas.
  std::string run(time_span time, time_span step = milliseconds{50}) {
    std::string result;
    for (auto end = now + time; now < end;) {
      pass(step);
      for (asked(); !open.empty(); asked()) {
        auto x = std::move(open.front());
        open.erase(open.begin());
        if (std::holds_alternative<control_proposal>(x.what))
          result += (result.empty() ? "" : ", ") + describe_request(x.what);
        grant(x);
      }
    }
    return result;
  }

  std::string roster() const {
    return text_of(story.state.map().roster);
  }

  struct group {
    std::vector<raft_id> voters;
    std::vector<raft_id> learners;
  };

  map_story story;
  roster_manager core;
  std::vector<task_request> open;
  std::map<partition_id, group> groups;
  std::map<std::pair<raft_id, partition_id>, std::uint64_t> lag; ///< Missing entries. Not listed: 0.
  std::set<std::pair<raft_id, partition_id>> unknown;            ///< Nodes that the leader has not heard of.
  std::map<raft_id, node_liveness> believed;
  time_point now{seconds{1000}};
  std::size_t sent = 0; ///< Number of requests.
  bool shows_probes = false;

private:
  static membership_options with_self(membership_options options) {
    options.self = raft_id{self};
    return options;
  }

  void grant(const task_request& request) {
    if (const auto* proposal = std::get_if<control_proposal>(&request.what)) {
      auto outcome = story.commit(*decode_map_command(proposal->payload));
      core.on_response(request.number, control_result{outcome.code, log_index{story.index}, {}, outcome.reason});
      show();
      return;
    }
    const auto& goal = std::get<group_request>(request.what);
    auto& members = groups[goal.partition];
    if (goal.has_target)
      members = {goal.voters, goal.learners};
    core.on_response(request.number, report_of(goal.partition, members));
  }

  group_report report_of(partition_id id, const group& reporter) const {
    group_report result{status::success, reporter.voters.front(), {}, true, reporter.voters, reporter.learners, {}};
    for (const auto* members : {&reporter.voters, &reporter.learners})
      for (auto member : *members)
        if (member != result.leader)
          result.peers.push_back(
            {member, lag.contains({member, id}) ? lag.at({member, id}) : 0, !unknown.contains({member, id})});
    std::ranges::sort(result.peers, {}, &group_peer::node);
    return result;
  }
};

} // namespace kommander::test
