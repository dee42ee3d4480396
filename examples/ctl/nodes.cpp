// Commands that move leaders and change the members.
#include "commands.hpp"
#include "output.hpp"
#include "survey.hpp"

#include <algorithm>
#include <thread>
#include <utility>

namespace ctl {

using namespace kommander;
using std::chrono::milliseconds;
using std::chrono::steady_clock;

namespace {

/// A transfer ends within the election timeout, which may be long.
constexpr std::chrono::seconds transfer_timeout{30};

/// Returns the leader of a partition. Waits for an election, and for a leader other than `former`.
raft_id leader_of(session& cluster, partition_id partition, raft_id former = {}) {
  constexpr std::chrono::seconds election{10};
  for (auto end = steady_clock::now() + election;;) {
    auto seen = diagnose(cluster);
    auto found = std::ranges::find(seen.partitions, partition, &partition_diagnosis::partition);
    if (found == seen.partitions.end())
      throw ending{exit_status::refused,
                   "there is no partition " + to_string(partition) + ". See: kommanderctl partition list"};
    auto is_late = steady_clock::now() > end;
    if (found->leader && (found->leader != former || is_late))
      return found->leader;
    if (is_late || found->health == partition_health::no_majority)
      throw ending{exit_status::refused,
                   "partition " + to_string(partition) + " has no leader. kommanderctl status shows the cause"};
    std::this_thread::sleep_for(pause_between_tries);
  }
}

/// Transfers a leadership. `target` 0: to the most complete replica. Repeats the request at a new leader.
operation_result transfer_once(session& cluster, partition_id partition, raft_id leader, raft_id target) {
  auto node = cluster.node(leader);
  if (!node)
    throw ending{exit_status::refused, "the leader cannot be asked: " + node.error().message};
  auto answer = cluster.ask(*node, transfer_leadership{partition, target}, transfer_timeout);
  if (!answer)
    return {answer.error().code, answer.error().message};
  return *answer;
}

/// Returns the partitions that the node leads.
std::vector<partition_id> led_by(session& cluster, const raft_actor& node) {
  auto status = cluster.ask(node, get_status{});
  if (!status)
    throw ending{exit_status::outcome_unknown, "the node does not answer: " + status.error().message};
  std::vector<partition_id> result;
  for (const auto& partition : status->partitions)
    if (partition.role == raft_role::leader)
      result.push_back(partition.partition);
  return result;
}

/// Asks for a leave or a removal. The node delays its answer while the member's replicas move, so the request is repeated
/// as long as the node runs. A repetition only waits for the same leave.
failure_or<membership_result> await_leave(session& cluster, const raft_actor& node, const change_membership& request) {
  for (auto is_repeated = false;; is_repeated = true) {
    auto answer = cluster.ask(node, request, request.timeout + patience);
    if (is_repeated && answer && answer->code == status::member_not_found)
      return membership_result{status::success, {}, {}};
    if (answer || answer.error().code != status::proposal_timeout || !cluster.ask(node, get_membership{}))
      return answer;
  }
}

/// Removes a dead or failed member. Repeats the request if its outcome is unknown, which does no harm: the node that leads
/// partition 0 may have just died as well.
failure_or<membership_result> remove_through_others(session& cluster, raft_id id, milliseconds timeout,
                                                    bool is_repeated = false) {
  auto end = steady_clock::now() + timeout;
  for (;; is_repeated = true) {
    auto answer = await_leave(cluster, cluster.any_node(), remove_member(id, timeout));
    auto code = answer ? answer->code : answer.error().code;
    if (is_repeated && code == status::member_not_found)
      return membership_result{status::success, {}, {}};
    if (exit_status_of(code) != exit_status::outcome_unknown || steady_clock::now() > end)
      return answer;
  }
}

/// Returns a warning if writes would end with the node. Empty: it can be stopped.
std::string danger_of_stop(session& cluster, raft_id id) {
  auto name = cluster.name_of(id);
  auto verdict = after_acceptance("the command for " + name, [&] { return diagnose(cluster, {{id}}).without; });
  return verdict.safe ? ""
                      : "Do not stop " + name + " yet: " + verdict.reason
                          + ". To wait: kommanderctl member can-stop --wait " + name;
}

} // namespace

void transfer(const options& line) {
  session cluster{line.where};
  partition_id partition{*line.partition};
  cluster.members();
  auto target = line.node.empty() ? raft_id{} : cluster.find_member(line.node).id;
  auto what = "transfer of partition " + to_string(partition);
  auto before = leader_of(cluster, partition);
  auto end = steady_clock::now() + line.timeout;
  auto leader = before;
  while (leader != target) {
    auto answer = transfer_once(cluster, partition, leader, target);
    if (answer.code != status::node_is_not_leader || steady_clock::now() > end) {
      check(what, {answer.code, answer.reason});
      break;
    }
    std::this_thread::sleep_for(pause_between_tries);
    leader = leader_of(cluster, partition);
  }
  auto now = leader == target ? target : after_acceptance(what, [&] { return leader_of(cluster, partition, before); });
  screen out;
  if (line.json)
    return out.write_json(
      {{"partition", partition.value()}, {"former_leader", cluster.name_of(before)}, {"leader", cluster.name_of(now)}});
  out.write(cluster.name_of(now) + " leads partition " + to_string(partition) + (now == before ? ", as before." : "."));
}

void reseed_replica(const options& line) {
  session cluster{line.where};
  partition_id partition{*line.partition};
  auto member = cluster.find_member(line.node);
  auto name = cluster.name_of(member.id);
  auto what = "reseed of partition " + to_string(partition) + " on " + name;
  auto node = cluster.node(member.id);
  if (!node)
    throw ending{exit_status::refused, what + ": " + node.error().message + ". Start the node first"};
  confirm(line,
          "The leader's state replaces the state of partition " + to_string(partition) + " on " + name + ". Continue?");
  progress news;
  news.show(what + ": waiting for the leader's state");
  auto answer = cluster.ask(*node, reseed{partition, line.timeout}, line.timeout + patience);
  news.end();
  check(what, answer ? failure{answer->code, answer->reason} : answer.error());
  screen out;
  if (line.json)
    return out.write_json({{"node", name}, {"partition", partition.value()}});
  out.write(name + " has the leader's state of partition " + to_string(partition) + ".");
}

void drain(const options& line) {
  session cluster{line.where};
  auto member = cluster.find_member(line.node);
  auto name = cluster.name_of(member.id);
  auto node = cluster.node(member.id);
  if (!node)
    throw ending{exit_status::refused,
                 name + " cannot be drained: " + node.error().message + ". If it is down, it leads no partition"};
  auto led = led_by(cluster, *node);
  auto total = led.size();
  auto least = total;
  auto end = steady_clock::now() + line.timeout;
  std::string reason;
  progress news;
  for (; !led.empty(); led = led_by(cluster, *node)) {
    total = std::max(total, led.size());
    if (led.size() < std::exchange(least, std::min(least, led.size())))
      end = steady_clock::now() + line.timeout;
    for (auto partition : led) {
      news.show(name + ": " + std::to_string(total - led.size()) + " of " + counted(total, "leader")
                + " transferred, now partition " + to_string(partition));
      auto answer = transfer_once(cluster, partition, member.id, {});
      if (answer.code == status::insufficient_voters || answer.code == status::member_not_found)
        check("drain of " + name, {answer.code, answer.reason});
      if (answer.code != status::success && answer.code != status::node_is_not_leader)
        reason = "partition " + to_string(partition) + ": " + answer.reason;
      if (steady_clock::now() > end)
        throw ending{exit_status::outcome_unknown,
                     name + " still leads " + counted(led.size(), "partition") + (reason.empty() ? "" : ": " + reason)};
    }
    std::this_thread::sleep_for(pause_between_tries);
  }
  news.end();
  auto danger = danger_of_stop(cluster, member.id);
  screen out;
  if (line.json)
    return out.write_json({{"node", name}, {"transferred", total}, {"can_stop", danger.empty()}});
  out.write(name + " leads no partition: " + counted(total, "leader") + " transferred.");
  if (!danger.empty())
    return out.write(danger, tone::bad, "! ");
  out.write("Stop it soon: the cluster balances its leaders again after leader_balancer_interval, by default 10s.");
}

void maintain(const options& line) {
  session cluster{line.where};
  auto member = cluster.find_member(line.node);
  auto name = cluster.name_of(member.id);
  auto timeout = line.timeout;
  progress news;
  news.show(name + (line.on ? ": its leaders move to other nodes" : ": its maintenance ends"));
  auto request = line.on ? begin_maintenance(member.id, timeout) : end_maintenance(member.id, timeout);
  auto answer = cluster.ask(cluster.any_node(), request, timeout + patience);
  news.end();
  check("maintenance of " + name, answer ? failure{answer->code, answer->reason} : answer.error());
  auto danger = line.on ? danger_of_stop(cluster, member.id) : "";
  screen out;
  if (line.json)
    return out.write_json({{"node", name}, {"maintenance", line.on}, {"can_stop", line.on && danger.empty()}});
  if (!line.on)
    return out.write(name + " is no longer in maintenance."
                     + (member.read_only ? "" : " It gets leaders again when the cluster balances them."));
  out.write(name + " is in maintenance and leads no partition.");
  if (!danger.empty())
    return out.write(danger, tone::bad, "! ");
  out.write("It can be stopped. When it runs again: kommanderctl member maintenance off " + name);
}

void remove_node(const options& line) {
  session cluster{line.where};
  auto map = cluster.read(get_partition_map{});
  const auto* former = map.find_former(line.node);
  auto id = former != nullptr ? former->id : cluster.find_member(line.node).id;
  auto seen = cluster.members();
  auto is_member = former == nullptr || seen.roster.find(id) != nullptr;
  auto name = is_member ? cluster.name_of(id) : line.node;
  // A running node asks for its own leave, so it knows that it has left.
  auto node = is_member ? cluster.node(id) : failure{status::member_not_found, {}};
  auto is_down = std::ranges::count(seen.dead, id) + std::ranges::count(seen.suspects, id) > 0;
  auto state = !is_member ? " has left or is evicted"
               : node     ? " runs"
               : is_down  ? " is down"
                          : " does not answer here, but the other members reach it";
  confirm(line, name + state + ". After its removal, it cannot join until you admit it. Remove it from the cluster?");
  auto timeout = line.timeout;
  progress news;
  news.show("removal of " + name + ": waiting until other nodes have its replicas");
  auto answer =
    node ? await_leave(cluster, *node, remove_member(id, timeout)) : remove_through_others(cluster, id, timeout);
  if (node && (!answer || answer->code != status::success) && cluster.has_failed(*node)) {
    cluster.forget(*node);
    answer = remove_through_others(cluster, id, timeout, true);
  }
  news.end();
  if (is_member || !answer || answer->code != status::member_not_found || !former->is_removed)
    check("removal of " + name, answer ? failure{answer->code, answer->reason} : answer.error());
  screen out;
  if (line.json)
    return out.write_json({{"node", name}, {"left", node.ok()}});
  out.write(name + " is no longer a member." + (node ? " It still runs: stop it, and empty its data directory." : ""));
  out.write(
    "If init has set it up, its machine can still administer. End that: kommanderctl credential remove FOLDER root@"
    + name);
  out.write("To let it join again: kommanderctl member admit " + name);
}

void admit_node(const options& line) {
  session cluster{line.where};
  auto map = cluster.read(get_partition_map{});
  const auto* former = map.find_former(line.node);
  auto id = former != nullptr ? former->id : cluster.find_member(line.node).id;
  auto request = admit_member(id, line.timeout);
  auto answer = cluster.ask(cluster.any_node(), request, request.timeout + patience);
  check("admission of " + line.node, answer ? failure{answer->code, answer->reason} : answer.error());
  screen out;
  if (line.json)
    return out.write_json({{"node", line.node}});
  out.write(line.node + " may join the cluster.");
}

} // namespace ctl
