// Commands that change the partition map. They display each phase until the operation finishes.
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

/// Timeout for partition 0 to accept a change.
constexpr std::chrono::seconds accept_timeout{15};

constexpr milliseconds poll_interval{250};

std::string name_of(partition_id id) {
  return "partition " + to_string(id);
}

/// Detects that a wait has gone `timeout` without progress.
class stall_detector {
public:
  stall_detector(cluster_connection& cluster, milliseconds timeout) : cluster_{cluster}, timeout_{timeout} {
    record_progress();
  }

  void record_progress() {
    deadline_ = steady_clock::now() + timeout_;
  }

  /// True if none of the `pending` tasks matching `is_awaited` has advanced in time. The leader of partition 0 tracks
  /// their progress; it is consulted only once the local deadline has passed.
  template <class Predicate>
  bool has_stalled(std::size_t pending, Predicate is_awaited) {
    if (steady_clock::now() < deadline_)
      return false;
    auto leader = cluster_.read(get_leader{system_partition}).leader.id;
    auto response = cluster_.ask(cluster_.any_node(), get_status{{system_partition}, leader});
    if (!response || response->partitions.empty() || !response->partitions.front().ready || pending == 0)
      return true;
    auto stalled = response->stalled;
    auto is_complete = stalled.size() < stalled_work_max;
    std::erase_if(stalled, [&](const stalled_work& work) { return !is_awaited(work); });
    auto all_stalled = !stalled.empty() && (stalled.size() >= pending || !is_complete);
    cause_ = all_stalled ? ": " + stalled.front().cause : "";
    deadline_ = steady_clock::now() + timeout_ - (all_stalled ? stalled.back().stalled_for : milliseconds{0});
    return steady_clock::now() >= deadline_;
  }

  /// Returns ": <cause>", or an empty string if the cause is unknown.
  [[nodiscard]] const std::string& cause() const noexcept {
    return cause_;
  }

private:
  static constexpr std::size_t stalled_work_max = 64; ///< See `node_status::stalled`.

  cluster_connection& cluster_;
  milliseconds timeout_;
  steady_clock::time_point deadline_;
  std::string cause_;
};

/// Waits for an operation to finish. Any node can report the result, so the wait survives a node failure.
change_result wait_for_operation(cluster_connection& cluster, const std::string& what, change_result last,
                                 milliseconds timeout) {
  stall_detector detector{cluster, timeout};
  progress status_line;
  while (!detector.has_stalled(1, [id = last.operation](const stalled_work& work) { return work.operation == id; })) {
    status_line.show(what + ": " + std::string{to_string(last.phase)});
    auto response = cluster.read(await_operation(last.operation, poll_interval), rpc_timeout);
    if (response.code == status::pending)
      last = response;
    else if (response.code != status::proposal_not_found)
      return response;
    else // the node does not know the operation yet
      std::this_thread::sleep_for(poll_interval);
  }
  last.code = status::pending;
  last.reason = "operation " + to_string(last.operation) + " is still in progress" + detector.cause()
                + ". kommanderctl status shows it";
  return last;
}

/// Submits a change and waits for it to finish. Throws unless it succeeds.
change_result change(cluster_connection& cluster, const options& opts, const std::string& what,
                     change_partitions request) {
  request.wait = false;
  request.timeout = accept_timeout;
  request.application_moves_data = opts.application_moves_data;
  auto accepted = cluster.ask(cluster.any_node(), request, accept_timeout + rpc_timeout);
  if (!accepted)
    check(what, accepted.error());
  auto result = *accepted;
  if (result.code == status::snapshot_required)
    result.reason += " (--application-moves-data)";
  check(what, failure_of(result));
  if (result.operation && result.phase != operation_phase::done)
    result = after_acceptance(what, [&] { return wait_for_operation(cluster, what, result, opts.timeout); });
  check(what, failure_of(result));
  return result;
}

void report_change(const options& opts, const change_result& result, const std::string& text) {
  print_result(opts,
               {{"status", to_string(result.code)},
                {"partition", result.partition.value()},
                {"operation", result.operation.value()}},
               text);
}

/// Counts the partitions that are under-replicated, over-replicated or moving replicas. Returns at least 1 until the
/// map shows the new replication factor of `changed`.
std::size_t count_unsettled(const partition_map& map, partition_id changed, std::uint32_t replicas) {
  auto voters = map.roster.in_role(member_role::voter).size();
  auto is_unsettled = [&](const partition_info& partition) {
    const auto& placement = partition.placement;
    auto factor = placement.factor != 0 ? placement.factor : map.replication_factor;
    auto desired = factor == 0 ? voters : std::min<std::size_t>(factor, voters);
    auto current = placement.is_placed() ? placement.replicas.size() : voters;
    return partition.state != partition_state::removed
           && (placement.phase != placement_phase::settled || current != desired);
  };
  auto count = static_cast<std::size_t>(std::ranges::count_if(map.partitions, is_unsettled));
  const auto* partition = map.find(changed);
  auto current = partition != nullptr ? partition->placement.factor : map.replication_factor;
  return current == replicas ? count : std::max<std::size_t>(count, 1);
}

} // namespace

void create(const options& opts) {
  cluster_connection cluster{opts.connection};
  change_partitions request =
    opts.keys ? create_partition(hash_range{opts.keys->first, opts.keys->second}, partition_id{opts.other})
              : create_partition(partition_id{opts.other});
  request.replication_factor = opts.factor;
  auto result = change(cluster, opts, "creation", request);
  report_change(opts, result, "Created " + name_of(result.partition) + ".");
}

void split(const options& opts) {
  cluster_connection cluster{opts.connection};
  partition_id source{*opts.partition};
  partition_id target{opts.other};
  auto map = cluster.read(get_partition_map{});
  const auto* found = map.find(source);
  auto owns_keys = found == nullptr || found->routed || opts.boundary != any_key;
  auto request = owns_keys ? split_partition(source, opts.boundary, target) : split_unrouted(source, target);
  confirm_risks(cluster, opts, {.kind = admin_action::split, .partition = source});
  auto result = change(cluster, opts, "split of " + name_of(source), request);
  report_change(opts, result,
                "Split " + name_of(source) + ": a part of its keys is now in " + name_of(result.partition) + ".");
}

void merge(const options& opts) {
  cluster_connection cluster{opts.connection};
  partition_id survivor{*opts.partition};
  partition_id source{opts.other};
  confirm_risks(cluster, opts, {.kind = admin_action::merge, .partition = survivor, .source = source});
  auto result = change(cluster, opts, "merge of " + name_of(source), merge_partitions(survivor, source));
  report_change(opts, result, "Merged " + name_of(source) + " into " + name_of(survivor) + ".");
}

void remove(const options& opts) {
  cluster_connection cluster{opts.connection};
  partition_id id{*opts.partition};
  change_partitions request = remove_partition(id, opts.allow_unowned_keys);
  auto map = cluster.read(get_partition_map{});
  if (const auto* found = map.find(id);
      found != nullptr && found->routed && found->state != partition_state::removed && !opts.allow_unowned_keys)
    throw rejection(name_of(id) + " owns key hashes " + to_string(found->range)
                    + ": merge it into a neighbour, or add --allow-unowned-keys");
  if (opts.force) {
    const auto report = diagnose(cluster);
    auto leads = [&](const partition_diagnosis& x) { return x.partition == id && x.leader; };
    if (std::ranges::any_of(report.partitions, leads))
      throw rejection(name_of(id) + " has a leader: remove it without --force");
    request = remove_lost(id, opts.allow_unowned_keys);
  }
  confirm_risks(cluster, opts, {.kind = admin_action::remove_partition, .partition = id},
                (opts.force ? "All that is left of " + name_of(id) + " will be deleted, even if its disks return."
                            : "This deletes " + name_of(id) + " and its data on all nodes.")
                  + " Continue?");
  auto result = change(cluster, opts, "removal of " + name_of(id), request);
  report_change(opts, result, "Removed " + name_of(id) + ".");
}

namespace {

value preference_cell(cluster_connection& cluster, const leader_preference& preferred) {
  return preferred.node ? cluster.name_of(preferred.node) : preferred.zone.empty() ? "" : "zone " + preferred.zone;
}

void list_preferences(cluster_connection& cluster, const options& opts) {
  cluster.members();
  auto map = cluster.read(get_partition_map{});
  table all{{{"PARTITION", "partition"}, {"PREFERRED LEADER", "preferred_leader"}}};
  all.rows.push_back({value{std::uint64_t{0}}.displayed_as("all others"), preference_cell(cluster, map.preferred)});
  for (const auto& partition : map.partitions)
    if (partition.state != partition_state::removed && partition.preferred.is_set())
      all.rows.push_back({partition.id.value(), preference_cell(cluster, partition.preferred)});
  print_result(opts, {{"preferences", all.json()}}, all);
}

} // namespace

void set_preferred_leader(const options& opts) {
  cluster_connection cluster{opts.connection};
  auto choices = (opts.node.empty() ? 0 : 1) + (opts.zone.empty() ? 0 : 1) + (opts.clears ? 1 : 0);
  if (choices > 1)
    throw wrong_usage("use only one of NODE, --zone and --none");
  if (choices == 0)
    return list_preferences(cluster, opts);
  partition_id id{opts.partition.value_or(0)};
  auto request = clear_preference(id);
  request.preferred.zone = opts.zone;
  if (!opts.node.empty())
    request.preferred.node = cluster.find_member(opts.node).id;
  auto scope = id ? name_of(id) : "all partitions without their own preference";
  auto result = change(cluster, opts, "preference for " + scope, request);
  report_change(opts, result,
                opts.clears ? "Removed the preferred leader of " + scope + "."
                            : "The balancer moves the leaders of " + scope + " when the cluster is stable.");
}

void cancel(const options& opts) {
  cluster_connection cluster{opts.connection};
  operation_id id{opts.operation};
  auto what = "cancellation of operation " + to_string(id);
  confirm_risks(cluster, opts, {.kind = admin_action::cancel, .operation = id});
  auto response = cluster.ask(cluster.any_node(), cancel_operation(id), opts.timeout + rpc_timeout);
  if (!response)
    check(what, response.error());
  // For this command, a cancelled operation means success.
  auto is_done = response->code == status::operation_cancelled || response->phase == operation_phase::cancelled;
  if (!is_done)
    check(what, failure_of(*response));
  response->code = status::success;
  report_change(opts, *response, "Cancelled operation " + to_string(id) + ". Its partitions are as before.");
}

void finalize(const options& opts) {
  cluster_connection cluster{opts.connection};
  cluster.members();
  confirm(opts, "The previous release cannot run on this cluster afterwards. Finalize the upgrade?");
  auto result = change(cluster, opts, "finalizing the upgrade", finalize_upgrade());
  print_result(opts, {{"status", to_string(result.code)}}, "The upgrade is finalized.");
}

void set_replication(const options& opts) {
  cluster_connection cluster{opts.connection};
  partition_id id{opts.partition.value_or(0)};
  auto what = "replication of " + (id ? name_of(id) : "all partitions");
  auto voters = cluster.members().roster.in_role(member_role::voter).size();
  confirm_risks(cluster, opts, {.kind = admin_action::replication, .partition = id, .factor = opts.factor});
  auto accepted = change(cluster, opts, what, set_replication_factor(opts.factor, id));
  after_acceptance(what, [&] {
    progress status_line;
    stall_detector detector{cluster, opts.timeout};
    for (auto least = SIZE_MAX;;) {
      auto map = cluster.read(get_partition_map{});
      auto remaining = count_unsettled(map, id, opts.factor);
      if (remaining == 0)
        return;
      if (remaining < std::exchange(least, std::min(least, remaining)))
        detector.record_progress();
      auto text = "replicas of " + pluralize(remaining, "partition") + " still move";
      status_line.show(what + ": " + text);
      auto unsettled = std::ranges::count_if(map.partitions, [](const partition_info& partition) {
        return partition.state != partition_state::removed && partition.placement.phase != placement_phase::settled;
      });
      auto is_move = [](const stalled_work& work) { return work.kind == work_kind::replica_move; };
      if (detector.has_stalled(static_cast<std::size_t>(unsettled), is_move))
        throw command_exit{exit_status::outcome_unknown,
                           text + detector.cause() + ". See: kommanderctl partition list"};
      std::this_thread::sleep_for(poll_interval);
    }
  });
  auto limit =
    opts.factor > voters ? " Until more nodes join, there are only " + pluralize(voters, "replica") + "." : "";
  report_change(opts, accepted, "The new number of replicas is in effect." + limit);
}

} // namespace ctl
