#include "actors/coordinator/split_merge/growth_planner.hpp"

#include <algorithm>

#include "actors/common/application_report.hpp"
#include "actors/common/strings.hpp"
#include "actors/replicated/placement_steps.hpp"
#include "actors/replicated/roster_steps.hpp"

namespace kommander {

namespace {

/// Reported sizes are capped at this value, so that their sums cannot overflow.
constexpr std::uint64_t counted_bytes_max = std::uint64_t{1} << 46;

/// A node with a smaller idle share is saturated. The rest is needed for the copy.
constexpr std::uint64_t saturated_idle_percent = 20;

/// A node with this idle share can take over half of a saturated leader's work, which it may be replicating already.
constexpr std::uint64_t spare_idle_percent = 40;

/// A partition is a pipeline of a few sequential stages, so it cannot use all cores of a large machine.
constexpr std::uint64_t partition_millicores_max = 2000;

/// True for an unknown load, so that only an overload splits partitions where /proc is hidden.
bool has_idle_share(const cpu_load& cpu, std::uint64_t percent) {
  return 100 * cpu.idle >= percent * cpu.capacity;
}

/// Estimates the CPU use of a partition from its share of the leader's operations.
bool exhausts_pipeline(const leader_load_entry& partition, const load_report& leader) {
  std::uint64_t operations = 0;
  for (const auto& each : leader.led)
    operations += each.operations_per_second;
  return leader.cpu.used * partition.operations_per_second >= partition_millicores_max * operations;
}

/// True if a copy would add to the problem, or would probably fail.
bool blocks_resizing(finding_code code) {
  switch (code) {
    case finding_code::few_voters:
    case finding_code::compaction_stalled:
    case finding_code::worker_failing:
    case finding_code::resize_blocked:
    case finding_code::overloaded: // a split may be the cure
    case finding_code::disk_near_limit:
    case finding_code::sessions_near_limit:
    case finding_code::descriptors_near_limit:
    case finding_code::certificate_expiring:
    case finding_code::certificate_not_loaded:
    case finding_code::credentials_rejected:
    case finding_code::credentials_differ:
    case finding_code::clock_skew:
    case finding_code::client_limit:
    case finding_code::zone_majority:
    case finding_code::leader_disk_slow:
    case finding_code::unsafe_member_list:
    case finding_code::upgrade_not_finalized:
    case finding_code::cluster_near_limit: return false;
    default: return !is_from_application(code);
  }
}

/// Routed partition with a reported size.
struct sized_partition {
  const partition_info* info = nullptr;
  std::uint64_t bytes = 0;
  split_basis basis;
};

struct growth_blocker {
  std::string cause;
  std::string remedy;
  bool is_persistent = true; ///< Transient blockers produce a finding only for a greatly oversized partition.
};

class growth_planner {
public:
  growth_planner(const partition_map& map, const diagnosis& report, std::uint64_t split_bytes,
                 const growth_history& history)
    : map_{map},
      diagnosis_{report},
      split_bytes_{split_bytes},
      history_{history},
      sizes_{replica_sizes_from(report, map, split_bytes)},
      replica_selector_{map, map.roster.in_role(member_role::voter), sizes_},
      voter_count_{map.roster.in_role(member_role::voter).size()},
      cluster_blocker_{find_cluster_blocker()} {
    for (const auto& each : report.partitions)
      if (const auto* info = map.find(each.partition);
          info != nullptr && info->routed && info->state == partition_state::active && each.state_bytes != 0)
        partitions_.push_back({info, sizes_.of(info->id), each.basis});
  }

  growth_plan run() {
    std::ranges::stable_sort(partitions_, std::ranges::greater{}, &sized_partition::bytes);
    for (const auto& partition : partitions_)
      if (partition.bytes > split_bytes_)
        consider_size_split(partition);
      else if (history_.bottlenecks.contains(partition.info->id) && is_wide(partition.info->range))
        consider_load_split(partition);
    std::ranges::sort(partitions_, {}, [](const sized_partition& x) { return x.info->range; });
    for (std::size_t i = 1; i < partitions_.size(); ++i)
      consider_merge(partitions_[i - 1], partitions_[i]);
    std::ranges::stable_sort(plan_.blocked, {}, &blocked_resize::partition);
    return std::move(plan_);
  }

private:
  // -- the cluster ------------------------------------------------------------------------------------------------

  /// No majority depends on a read-only member, or on a new replica that is still catching up.
  [[nodiscard]] bool concerns_voters(const finding& found) const {
    auto is_read_only = [&](const member_info& x) { return x.read_only && is_same_node(x.id, found.node); };
    auto moves = [this](partition_id id) {
      const auto* partition = map_.find(id);
      return partition != nullptr && partition->placement.phase != placement_phase::settled;
    };
    return std::ranges::none_of(map_.roster.members, is_read_only)
           && !(found.code == finding_code::replica_behind && std::ranges::all_of(found.partitions, moves));
  }

  [[nodiscard]] std::optional<growth_blocker> find_cluster_blocker() const {
    for (const auto& found : diagnosis_.findings)
      if (blocks_resizing(found.code) && concerns_voters(found))
        return {{"the cluster has the finding " + std::string{to_string(found.code)},
                 "Resolve that finding. The split then starts automatically.", false}};
    for (const auto& member : map_.roster.members)
      if (!member.read_only && (member.role != member_role::voter || member.maintenance))
        return {{member_name(map_.roster, member.id) + " is joining, leaving or in maintenance",
                 "Wait. The split starts once all members are voters.", false}};
    if (history_.is_paused)
      return {{"a backup or another caller of pause_resizing has paused splits",
               "Wait for it to finish. The split then starts automatically.", false}};
    return std::nullopt;
  }

  [[nodiscard]] bool may_begin() const {
    auto has_ended = [](const operation_info& x) { return is_over(x.phase); };
    return !plan_.next && !cluster_blocker_ && std::ranges::all_of(map_.operations, has_ended);
  }

  /// Returns a node without space for a copy of this size, or 0. Empty `replicas` means all voters.
  [[nodiscard]] raft_id node_without_space(const std::vector<raft_id>& replicas, std::uint64_t size) const {
    for (auto id : replicas.empty() ? map_.roster.in_role(member_role::voter) : replicas)
      if (!sizes_.fits(id, size))
        return id;
    return {};
  }

  [[nodiscard]] bool is_wide(hash_range range) const {
    return history_.splits_by_load && voter_count_ > 1 && range.last - range.first > key_hash_max / (2 * voter_count_);
  }

  static bool is_current(const sized_partition& partition) {
    return partition.basis.current == partition.info->current;
  }

  void block(partition_id id, std::string text, std::string remedy) {
    if (plan_.blocked.size() < blocked_resizes_max)
      plan_.blocked.push_back({id, std::move(text), std::move(remedy)});
  }

  /// Reports a failed attempt. Returns true if the next one must wait.
  bool check_backoff(partition_id id, const std::string& operation) {
    auto failed = history_.failures.find(id);
    if (failed == history_.failures.end())
      return false;
    block(id, "{is|are} due for a " + operation + ", but the last attempt was rolled back: " + failed->second.reason,
          "Fix the cause. The cluster retries with a backoff of up to an hour.");
    return !failed->second.may_retry;
  }

  // -- splits -----------------------------------------------------------------------------------------------------

  /// Returns the size of the upper part.
  static std::uint64_t moving_bytes(const sized_partition& partition) {
    const auto& middle = partition.basis.middle;
    return middle.key_hash == any_key ? partition.bytes / 2
                                      : partition.bytes - std::min(partition.bytes, middle.bytes_below);
  }

  [[nodiscard]] bool has_split_point(const sized_partition& partition) const {
    const auto& range = partition.info->range;
    auto boundary = partition.basis.middle.key_hash;
    auto moving = moving_bytes(partition);
    return (boundary == any_key ? range.first < range.last : range.first < boundary && boundary <= range.last)
           && std::min(moving, partition.bytes - moving) >= split_bytes_ / 8;
  }

  /// Returns the new partition's voters. Empty if it has no placement of its own.
  [[nodiscard]] std::vector<raft_id> nodes_for_target(const sized_partition& source) const {
    partition_placement placement;
    placement.factor = source.info->placement.factor;
    auto replica_count = target_replica_count(map_, placement, voter_count_);
    return replica_selector_.choose(replica_count, {}, moving_bytes(source));
  }

  [[nodiscard]] std::optional<growth_blocker> split_blocker(const sized_partition& partition) const {
    if (!is_current(partition))
      return cluster_blocker_.value_or(growth_blocker{"the leader has not reported the current size",
                                                      "Wait. The leader reports it after the last split or merge.",
                                                      false});
    if (!partition.basis.divisible)
      return {{"the state machine is not a divisible_state_machine",
               "Use a state machine that exports and imports ranges of keys, or set split_bytes to 0.", false}};
    if (partition.bytes > split_bytes_ && !has_split_point(partition))
      return {{"one key hash has nearly all the data",
               "Keys with the same part before their last / stay together. Spread the data over several such "
               "key groups, delete some, or raise split_bytes."}};
    if (diagnosis_.partitions.size() > automatic_partitions_max) // the count includes partition 0
      return {{"the cluster has " + std::to_string(automatic_partitions_max)
                 + " partitions, the maximum for automatic splits",
               "Raise split_bytes on all nodes, or merge or remove partitions."}};
    if (auto full = node_without_space(nodes_for_target(partition), moving_bytes(partition)))
      return {{"the disk of " + member_name(map_.roster, full) + " has no space for the copy",
               "Free space there, or enlarge the disk. With a replication factor, another node also helps."}};
    if (!cluster_blocker_ && partition.info->placement.phase != placement_phase::settled)
      return {{"replicas move", "Wait. The split starts after the move.", false}};
    return cluster_blocker_;
  }

  void consider_size_split(const sized_partition& partition) {
    auto id = partition.info->id;
    if (auto found = split_blocker(partition)) {
      if (found->is_persistent || partition.bytes / 2 > split_bytes_)
        block(id, "{is|are} larger than split_bytes, and not split: " + found->cause, found->remedy);
      return;
    }
    begin_split(partition, "its " + format_rounded_size(partition.bytes) + " exceed split_bytes ("
                             + format_rounded_size(split_bytes_) + ")");
  }

  void consider_load_split(sized_partition partition) {
    partition.basis.middle = {}; // halves the key hashes instead of the data
    if (auto found = split_blocker(partition); !found)
      begin_split(partition, "it saturates its leader while the cluster has idle CPUs");
    else if (found->is_persistent)
      block(partition.info->id, "{is|are} busy, and not split: " + found->cause, found->remedy);
  }

  void begin_split(const sized_partition& partition, const std::string& cause) {
    auto id = partition.info->id;
    if (check_backoff(id, "split") || !may_begin())
      return;
    auto& split = begin(operation_kind::split, id);
    split.routed = true;
    split.boundary = partition.basis.middle.key_hash;
    split.replicas = nodes_for_target(partition);
    plan_.reason = "partition " + to_string(id) + " is split, because " + cause + ". About "
                   + format_rounded_size(moving_bytes(partition)) + " move";
  }

  // -- merges -----------------------------------------------------------------------------------------------------

  [[nodiscard]] bool may_merge(const sized_partition& partition) const {
    return is_current(partition) && partition.basis.divisible && history_.merge_candidates.contains(partition.info->id)
           && !history_.busy.contains(partition.info->id)
           && partition.info->placement.phase == placement_phase::settled;
  }

  /// A merge must preserve any boundary, replication factor or preferred leader that an operator chose.
  static bool are_mergeable(const partition_info& lower, const partition_info& upper) {
    return lower.range.last + 1 == upper.range.first && upper.automatic_boundary
           && lower.placement.factor == upper.placement.factor && lower.preferred == upper.preferred;
  }

  void consider_merge(const sized_partition& lower, const sized_partition& upper) {
    if (!are_mergeable(*lower.info, *upper.info) || !may_merge(lower) || !may_merge(upper)
        || !is_below_merge_size(lower.bytes + upper.bytes, split_bytes_)
        || is_wide({lower.info->range.first, upper.info->range.last}))
      return;
    const auto& source = lower.bytes < upper.bytes ? lower : upper;
    const auto& survivor = lower.bytes < upper.bytes ? upper : lower;
    if (check_backoff(source.info->id, "merge") || !may_begin()
        || node_without_space(survivor.info->placement.replicas, source.bytes))
      return;
    begin(operation_kind::merge, source.info->id).target = survivor.info->id;
    plan_.reason = "partition " + to_string(source.info->id) + " is merged into partition "
                   + to_string(survivor.info->id) + ", because their " + format_rounded_size(lower.bytes + upper.bytes)
                   + " are below a quarter of split_bytes (" + format_rounded_size(split_bytes_) + ")";
  }

  map_begin_operation& begin(operation_kind kind, partition_id source) {
    plan_.next = map_begin_operation{};
    plan_.next->kind = kind;
    plan_.next->source = source;
    plan_.next->planned_map_version = map_.version;
    return *plan_.next;
  }

  const partition_map& map_;
  const diagnosis& diagnosis_;
  std::uint64_t split_bytes_;
  const growth_history& history_;
  replica_sizes sizes_;
  replica_selector replica_selector_;
  std::uint64_t voter_count_;
  std::optional<growth_blocker> cluster_blocker_; ///< Blocks all operations, cluster-wide.
  std::vector<sized_partition> partitions_;
  growth_plan plan_;
};

} // namespace

replica_sizes replica_sizes_from(const diagnosis& report, const partition_map& map, std::uint64_t split_bytes) {
  replica_sizes result;
  if (split_bytes != 0)
    result.full_partition_bytes = std::min(split_bytes, counted_bytes_max);
  for (const auto& each : report.partitions)
    if (each.partition && each.state_bytes != 0)
      result.bytes.emplace_hint(result.bytes.end(), each.partition, std::min(each.state_bytes, counted_bytes_max));
  for (const auto& member : map.roster.members)
    for (const auto& each : report.members)
      if (is_same_node(each.node, member.id) && each.available_bytes != UINT64_MAX)
        result.available_bytes.emplace(member.id, each.available_bytes);
  return result;
}

std::size_t count_spare_nodes(const std::map<raft_id, load_report>& loads) {
  std::size_t count = 0;
  for (const auto& [node, report] : loads)
    if (!report.reluctant && has_idle_share(report.cpu, spare_idle_percent))
      ++count;
  return count;
}

std::set<partition_id> find_bottlenecks(const std::map<raft_id, load_report>& loads,
                                        const std::set<raft_id>& overloaded_nodes) {
  if (count_spare_nodes(loads) == 0)
    return {};
  std::set<partition_id> bottlenecks;
  for (const auto& [node, report] : loads) {
    auto is_this_node = [id = node](raft_id other) { return is_same_node(id, other); };
    // Handlers that block overload a node without using its CPUs.
    auto is_saturated =
      !has_idle_share(report.cpu, saturated_idle_percent) || std::ranges::any_of(overloaded_nodes, is_this_node);
    for (const auto& each : report.led)
      if (each.operations_per_second >= busy_rate_min && (is_saturated || exhausts_pipeline(each, report)))
        bottlenecks.insert(each.partition);
  }
  return bottlenecks;
}

growth_plan plan_growth(const partition_map& map, const diagnosis& report, std::uint64_t split_bytes,
                        const growth_history& history) {
  return growth_planner{map, report, split_bytes, history}.run();
}

} // namespace kommander
