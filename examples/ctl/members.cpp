// Commands for leadership transfer and membership changes.
#include "cluster_snapshot.hpp"
#include "commands.hpp"
#include "output.hpp"
#include "risks.hpp"

#include <algorithm>
#include <thread>
#include <utility>

namespace ctl {

using namespace kommander;
using std::chrono::milliseconds;
using std::chrono::steady_clock;

namespace {

/// A transfer can take up to the election timeout, which may be long.
constexpr std::chrono::seconds transfer_timeout{30};

/// Returns the leader of a partition. Waits for an election, and for a leader other than `former`.
raft_id leader_of(cluster_connection& cluster, partition_id partition, raft_id former = {}) {
  constexpr std::chrono::seconds election_wait{10};
  for (auto deadline = steady_clock::now() + election_wait;;) {
    auto view = diagnose(cluster);
    auto found = std::ranges::find(view.partitions, partition, &partition_diagnosis::partition);
    if (found == view.partitions.end())
      throw rejection("there is no partition " + to_string(partition) + ". See: kommanderctl partition list");
    auto timed_out = steady_clock::now() > deadline;
    if (found->leader && (found->leader != former || timed_out))
      return found->leader;
    if (timed_out || found->health == partition_health::no_majority)
      throw rejection("partition " + to_string(partition) + " has no leader. kommanderctl status shows the cause");
    std::this_thread::sleep_for(retry_delay);
  }
}

/// Sends one leadership transfer request to `leader`. A `target` of 0 picks the most up-to-date replica.
operation_result transfer_once(cluster_connection& cluster, partition_id partition, raft_id leader, raft_id target) {
  auto node = cluster.node(leader);
  if (!node)
    throw rejection("the leader is unreachable: " + node.error().message);
  auto response = cluster.ask(*node, transfer_leadership{partition, target}, transfer_timeout);
  if (!response)
    return {response.error().code, response.error().message};
  return *response;
}

/// Requests a removal at the member itself or, if `member` is invalid, at any node. A retry just waits for the same removal.
failure request_removal(cluster_connection& cluster, const raft_actor& member, const change_membership& request,
                        retry_tracker& tracker) {
  for (auto deadline = steady_clock::now() + request.timeout;;) {
    auto node = member ? member : cluster.any_node();
    auto is_retry = tracker.begin_attempt(idempotence::deduplicated) > 1;
    auto response = cluster.ask(node, request, request.timeout + rpc_timeout);
    auto result = response ? failure_of(*response) : response.error();
    auto is_lost =
      tracker.on_result(result.code) == retry::only_with_session && result.code != status::operation_cancelled;
    if (is_retry && result.code == status::member_not_found)
      return {status::success, {}};
    // A node does not respond until the member's replicas have moved, so wait for as long as it is up.
    if (!response && result.code == status::proposal_timeout && cluster.ask(node, get_membership{}))
      continue;
    if (!is_lost || member || steady_clock::now() > deadline) // a dead member may have led partition 0
      return tracker.report(result);
  }
}

/// Returns a warning if stopping the node would stop writes, otherwise an empty string.
std::string stop_warning(cluster_connection& cluster, raft_id id) {
  auto name = cluster.name_of(id);
  auto verdict = after_acceptance("the command for " + name, [&] { return diagnose(cluster, {{id}}).without; });
  return verdict.safe ? ""
                      : "Do not stop " + name + " yet: " + verdict.reason
                          + ". To wait: kommanderctl member can-stop --wait " + name;
}

/// Sends a request that has a `timeout` of its own, and shows `activity` until the response arrives.
auto ask_with_progress(cluster_connection& cluster, const raft_actor& node, const auto& request,
                       const std::string& activity) {
  progress status_line;
  status_line.show(activity);
  return cluster.ask(node, request, request.timeout + rpc_timeout);
}

} // namespace

void transfer(const options& opts) {
  cluster_connection cluster{opts.connection};
  partition_id partition{*opts.partition};
  cluster.members();
  auto target = opts.node.empty() ? raft_id{} : cluster.find_member(opts.node).id;
  auto what = "transfer of partition " + to_string(partition);
  confirm_risks(cluster, opts, {admin_action::transfer, target, partition});
  auto before = leader_of(cluster, partition);
  auto deadline = steady_clock::now() + opts.timeout;
  auto leader = before;
  for (retry_tracker tracker; leader != target;) {
    tracker.begin_attempt(idempotence::none);
    auto response = transfer_once(cluster, partition, leader, target);
    if (tracker.on_result(response.code) != retry::other_node || steady_clock::now() > deadline) {
      check(what, failure_of(response));
      break;
    }
    std::this_thread::sleep_for(retry_delay);
    leader = leader_of(cluster, partition);
  }
  auto now = leader == target ? target : after_acceptance(what, [&] { return leader_of(cluster, partition, before); });
  print_result(
    opts,
    {{"partition", partition.value()}, {"former_leader", cluster.name_of(before)}, {"leader", cluster.name_of(now)}},
    cluster.name_of(now) + " leads partition " + to_string(partition) + (now == before ? ", as before." : "."));
}

void reseed_replica(const options& opts) {
  cluster_connection cluster{opts.connection};
  partition_id partition{*opts.partition};
  auto member = cluster.find_member(opts.node);
  auto name = cluster.name_of(member.id);
  auto what = "reseed of partition " + to_string(partition) + " on " + name;
  auto node = cluster.node(member.id);
  if (!node)
    throw rejection(what + ": " + node.error().message + ". Start the node first");
  confirm_risks(cluster, opts, {admin_action::reseed, member.id, partition},
                "The leader's state replaces the state of partition " + to_string(partition) + " on " + name
                  + ". Continue?");
  check(what,
        ask_with_progress(cluster, *node, reseed{partition, opts.timeout}, what + ": waiting for the leader's state"));
  print_result(opts, {{"node", name}, {"partition", partition.value()}},
               name + " has the leader's state of partition " + to_string(partition) + ".");
}

void erase_deleted_data(const options& opts) {
  cluster_connection cluster{opts.connection};
  std::string effect = "All members rewrite their logs and stores, and watches lose their history.";
  if (opts.drop_results)
    effect += " All actor histories lose their contents. After a minute, a retry of any earlier request may get "
              "result_lost, even with an idempotency key.";
  confirm(opts, effect + " Continue?");
  auto response = ask_with_progress(cluster, cluster.any_node(), erase_deleted{opts.timeout, opts.drop_results},
                                    "erasure: waiting for all members; durable actors need a few minutes");
  if (auto cause = response ? failure_of(*response) : response.error(); cause.code != status::success)
    throw command_exit{exit_status_of(cause.code),
                       "the erasure is incomplete: " + reason_of(cause) + (response ? "" : ". Erase again")};
  print_result(opts, {{"erased", true}},
               "All members have erased the deleted data from their logs and stores. Backups still have it.");
}

void drain(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto member = cluster.find_member(opts.node);
  auto name = cluster.name_of(member.id);
  auto node = cluster.node(member.id);
  if (!node)
    throw rejection(name + " cannot be drained: " + node.error().message + ". If it is down, it leads no partition");
  confirm_risks(cluster, opts, {admin_action::drain, member.id});
  progress status_line;
  auto drained = drain_member(*node, member.id, opts.timeout, [&](std::size_t transferred) {
    status_line.show(name + ": " + pluralize(transferred, "leader") + " transferred");
  });
  status_line.end();
  if (!drained)
    check("drain of " + name, drained.error());
  auto total = *drained;
  auto warning = stop_warning(cluster, member.id);
  screen out;
  if (opts.json)
    return out.write_json({{"node", name}, {"transferred", total}, {"can_stop", warning.empty()}});
  out.write(name + " leads no partition: " + pluralize(total, "leader") + " transferred.");
  if (!warning.empty())
    return out.write(warning, tone::bad, "! ");
  out.write("Stop it soon: the cluster balances its leaders again after leader_balancer_interval, by default 10s.");
}

void set_maintenance(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto member = cluster.find_member(opts.node);
  auto name = cluster.name_of(member.id);
  confirm_risks(cluster, opts, {opts.on ? admin_action::maintenance : admin_action::end_maintenance, member.id});
  auto request = opts.on ? begin_maintenance(member.id, opts.timeout) : end_maintenance(member.id, opts.timeout);
  auto activity = name + (opts.on ? ": its leaders move to other nodes" : ": its maintenance ends");
  check("maintenance of " + name, ask_with_progress(cluster, cluster.any_node(), request, activity));
  auto warning = opts.on ? stop_warning(cluster, member.id) : "";
  screen out;
  if (opts.json)
    return out.write_json({{"node", name}, {"maintenance", opts.on}, {"can_stop", opts.on && warning.empty()}});
  if (!opts.on)
    return out.write(name + " is no longer in maintenance."
                     + (member.read_only ? "" : " It gets leaders again when the cluster balances them."));
  out.write(name + " is in maintenance and leads no partition.");
  if (!warning.empty())
    return out.write(warning, tone::bad, "! ");
  out.write("It can be stopped. When it runs again: kommanderctl member maintenance off " + name);
}

void remove_node(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto map = cluster.read(get_partition_map{});
  const auto* former = map.find_former(opts.node);
  auto id = former != nullptr ? former->id : cluster.find_member(opts.node).id;
  auto view = cluster.members();
  auto is_member = former == nullptr || view.roster.find(id) != nullptr;
  auto name = is_member ? cluster.name_of(id) : opts.node;
  // A running node requests its own removal, so it knows that it has left.
  auto node = is_member ? cluster.node(id) : failure{status::member_not_found, {}};
  auto is_down = std::ranges::contains(view.dead, id) || std::ranges::contains(view.suspects, id);
  auto state = !is_member ? " has left or is evicted"
               : node     ? " runs"
               : is_down  ? " is down"
                          : " does not respond here, but the other members reach it";
  confirm_risks(cluster, opts, {admin_action::remove_member, id},
                name + state + ". After its removal, it cannot join until you admit it. Remove it from the cluster?");
  auto timeout = opts.timeout;
  progress status_line;
  status_line.show("removal of " + name + ": waiting until other nodes have its replicas");
  retry_tracker tracker;
  auto result = request_removal(cluster, node ? *node : raft_actor{}, remove_member(id, timeout), tracker);
  if (node && result.code != status::success && cluster.has_failed(*node)) {
    cluster.forget(*node);
    result = request_removal(cluster, {}, remove_member(id, timeout), tracker);
  }
  status_line.end();
  if (is_member || result.code != status::member_not_found || !former->is_removed)
    check("removal of " + name, result);
  screen out;
  if (opts.json)
    return out.write_json({{"node", name}, {"left", node.ok()}});
  out.write(name + " is no longer a member."
            + (node ? " It is still running: stop it, and empty its data directory." : ""));
  out.write("If init set it up, its machine can still administer the cluster. To revoke that: kommanderctl credential "
            "remove DIRECTORY root@"
            + name);
  out.write("To let it join again: kommanderctl member admit " + name);
}

void admit_node(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto map = cluster.read(get_partition_map{});
  const auto* former = map.find_former(opts.node);
  auto id = former != nullptr ? former->id : cluster.find_member(opts.node).id;
  auto request = admit_member(id, opts.timeout);
  check("admission of " + opts.node, cluster.ask(cluster.any_node(), request, request.timeout + rpc_timeout));
  print_result(opts, {{"node", opts.node}}, opts.node + " may join the cluster.");
}

} // namespace ctl
