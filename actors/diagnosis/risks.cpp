#include "kommander/administration.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/common/member_text.hpp"

namespace kommander {

namespace {

/// Returns `partitions_text`, capitalized.
std::string partitions_subject(const std::vector<partition_id>& ids) {
  return "P" + partitions_text(ids).substr(1);
}

class risk_assessor {
public:
  risk_assessor(const planned_action& action, const diagnosis& diagnosed, const partition_map& map)
    : action_{action},
      diagnosis_{diagnosed},
      map_{map},
      member_name_{member_text(map.roster, action.member)} {}

  action_risk assess() {
    const auto* member = map_.roster.find(action_.member);
    if (diagnosis_.partitions.empty())
      return {impossible, {}, {"This node does not know its cluster yet."}, {}};
    if (action_.kind <= admin_action::remove_member && member == nullptr)
      return {impossible, {}, {member_name_ + " is not a member."}, {}};
    switch (action_.kind) {
      case admin_action::stop: stop(); break;
      case admin_action::drain: drain(); break;
      case admin_action::maintenance: begin_maintenance(*member); break;
      case admin_action::end_maintenance: end_maintenance(*member); break;
      case admin_action::remove_member: remove_member(*member); break;
      case admin_action::transfer: transfer(); break;
      case admin_action::split: split(); break;
      case admin_action::merge: merge(); break;
      case admin_action::remove_partition: remove_partition(); break;
      case admin_action::reseed: reseed(); break;
      case admin_action::replication: replicate(); break;
      case admin_action::cancel: cancel(); break;
    }
    return std::move(result_);
  }

private:
  using enum risk_verdict;

  void add(risk_verdict verdict, std::string text) {
    if (result_.verdict == impossible && verdict != impossible)
      return;
    if (result_.verdict != impossible && verdict == impossible)
      result_.risks.clear();
    result_.verdict = std::max(result_.verdict, verdict);
    result_.risks.push_back(std::move(text));
  }

  void reject(std::string text) {
    add(impossible, std::move(text));
  }

  template <class Predicate>
  [[nodiscard]] std::vector<partition_id> partitions_with(Predicate predicate) const {
    std::vector<partition_id> result;
    for (const auto& each : diagnosis_.partitions)
      if (predicate(each))
        result.push_back(each.partition);
    return result;
  }

  [[nodiscard]] bool is_up(raft_id node) const {
    auto found = std::ranges::find(diagnosis_.members, node, &member_diagnosis::node);
    return found != diagnosis_.members.end() && found->health == member_health::up;
  }

  [[nodiscard]] static bool is_healthy_voter(const partition_diagnosis& partition, raft_id node) {
    return std::ranges::contains(partition.voters, node) && !std::ranges::contains(partition.missing, node);
  }

  [[nodiscard]] bool may_lead(const partition_diagnosis& partition, raft_id node) const {
    const auto* member = map_.roster.find(node);
    return is_healthy_voter(partition, node) && member != nullptr && !member->maintenance;
  }

  [[nodiscard]] bool has_successor(const partition_diagnosis& partition, raft_id of) const {
    return std::ranges::any_of(partition.voters, [&](raft_id x) { return x != of && may_lead(partition, x); });
  }

  void require_system_partition() {
    if (!takes_writes(diagnosis_.partitions.front().health))
      reject("Partition 0 stores this change, and is not accepting writes. Resolve the findings first.");
  }

  // -- members ----------------------------------------------------------------------------------------------------------

  /// `verdict` applies if some partition cannot do without the member.
  void assess_member_outage(risk_verdict verdict) {
    if (!diagnosis_.without.safe)
      return add(verdict, "Do not stop " + member_name_ + " now. Without it, " + diagnosis_.without.reason + ".");
    auto last = partitions_with([&](const auto& x) { return x.tolerates <= 1 && is_healthy_voter(x, action_.member); });
    if (!last.empty())
      add(safe, "While " + member_name_ + " is stopped, the next failure stops " + partitions_text(last) + ".");
  }

  void stop() {
    result_.subject = member_name_;
    result_.effect = "The partitions that " + member_name_ + " leads elect other leaders.";
    assess_member_outage(dangerous);
  }

  void drain() {
    auto led = partitions_with([&](const auto& x) { return x.leader == action_.member; });
    result_.effect = led.empty() ? member_name_ + " leads no partition, so nothing changes."
                                 : member_name_ + " transfers the leadership of " + partitions_text(led)
                                     + ". It may get new leaders later.";
    if (!is_up(action_.member))
      reject(member_name_ + " does not respond.");
    auto stuck =
      partitions_with([&](const auto& x) { return x.leader == action_.member && !has_successor(x, x.leader); });
    if (!stuck.empty())
      reject("No other voter can lead " + partitions_text(stuck) + " now.");
    assess_member_outage(risky);
  }

  void begin_maintenance(const member_info& member) {
    result_.effect =
      member_name_ + " transfers its leaderships, and takes on no new ones until the maintenance ends. It still votes.";
    require_system_partition();
    if (member.maintenance)
      reject(member_name_ + " is already in maintenance.");
    auto stuck =
      partitions_with([&](const auto& x) { return is_healthy_voter(x, member.id) && !has_successor(x, member.id); });
    if (!stuck.empty())
      reject("No other voter can lead " + partitions_text(stuck) + " now.");
    assess_member_outage(risky);
  }

  void end_maintenance(const member_info& member) {
    result_.effect = member_name_ + " takes leaders again.";
    require_system_partition();
    if (!member.maintenance)
      reject(member_name_ + " is not in maintenance.");
    if (!is_up(member.id))
      add(risky, member_name_ + " does not respond. Outside maintenance, the cluster may remove a dead member.");
  }

  void remove_member(const member_info& member) {
    result_.subject = member_name_;
    result_.effect =
      member_name_ + " leaves the cluster. Its replicas move to other members first, if these lack them.";
    require_system_partition();
    if (!diagnosis_.without.safe)
      reject("Without " + member_name_ + ", " + diagnosis_.without.reason + ".");
    add(dangerous,
        "The removal is permanent: " + member_name_
          + " cannot return with its current disk, and with an empty one only after: kommanderctl member admit "
          + member_name_);
    auto remaining = map_.roster.in_role(member_role::voter).size() - (member.role == member_role::voter ? 1 : 0);
    if (member.role == member_role::voter && remaining <= 2)
      add(risky, fmt::format("Only {} would remain, so the next failure stops all writes.",
                             remaining == 1 ? "one voter" : "two voters"));
    else if (member.role == member_role::voter && remaining < map_.replication_factor)
      add(risky, fmt::format("Only {} voters would remain, fewer than the replication factor.", remaining));
  }

  // -- partitions -------------------------------------------------------------------------------------------------------

  /// Rejects the action, and returns null, unless the partition exists and has a leader.
  const partition_diagnosis* require_leader(partition_id id) {
    auto found = std::ranges::find(diagnosis_.partitions, id, &partition_diagnosis::partition);
    if (found == diagnosis_.partitions.end() || (id && map_.find(id) == nullptr))
      reject("There is no partition " + to_string(id) + ".");
    else if (!found->leader)
      reject(partitions_subject({id}) + " has no leader. Resolve the findings first.");
    else
      return &*found;
    return nullptr;
  }

  /// Like `require_leader`, but the partition must also be available for a split, merge or removal.
  const partition_diagnosis* require_no_operation(partition_id id) {
    if (!id) {
      reject("Partition 0 stores the members and the partitions of the cluster, and always stays as it is.");
      return nullptr;
    }
    if (const auto* other = map_.running_at(id))
      reject("Operation " + to_string(other->id) + " is in progress in partition " + to_string(id)
             + ". Wait for it to finish.");
    return require_leader(id);
  }

  /// `size`: bytes that each voter receives.
  void assess_copy(const partition_diagnosis& partition, std::uint64_t size) {
    auto subject = partitions_subject({partition.partition});
    if (!takes_writes(partition.health))
      reject(subject + " is not accepting writes. Resolve the findings first.");
    if (!partition.missing.empty())
      add(risky, subject + " lacks the voter " + member_text(map_.roster, partition.missing.front())
                   + ". A further failure stalls the operation.");
    if (partition.basis.current && !partition.basis.divisible)
      reject("The state machine of partition " + to_string(partition.partition) + " is not a divisible_state_machine.");
    for (const auto& member : diagnosis_.members)
      if (member.available_bytes < size && std::ranges::contains(partition.voters, member.node))
        add(risky, fmt::format("The copy needs about {} MiB, and may fill the disk of {}.", (size >> 20) + 1,
                               member_text(map_.roster, member.node)));
  }

  void transfer() {
    result_.effect = (action_.member ? member_name_ : "Another voter") + " takes over partition "
                     + to_string(action_.partition) + ". Its writes pause for a moment.";
    const auto* partition = require_leader(action_.partition);
    if (partition == nullptr)
      return;
    if (!action_.member && !has_successor(*partition, partition->leader))
      reject("No other voter can lead the partition now.");
    else if (action_.member == partition->leader)
      reject(member_name_ + " already leads the partition.");
    else if (action_.member && !std::ranges::contains(partition->voters, action_.member))
      reject(member_name_ + " is not a voter of the partition.");
    else if (action_.member && !may_lead(*partition, action_.member))
      reject(
        member_name_
        + (is_healthy_voter(*partition, action_.member) ? " is in maintenance." : " is down, or has not caught up."));
    const auto* info = map_.find(action_.partition);
    const auto& preferred = info != nullptr ? map_.preference_of(*info) : map_.preferred;
    const auto* target = map_.roster.find(action_.member);
    auto fits = target != nullptr && (preferred.node ? preferred.node == target->id : preferred.zone == target->zone);
    if (preferred.is_set() && !fits)
      add(risky, "The partition has another preferred leader, so the balancer may undo the transfer.");
  }

  void split() {
    result_.effect = "A part of partition " + to_string(action_.partition)
                     + " moves to a new partition. Requests for the moving keys wait during the last step.";
    require_system_partition();
    const auto* partition = require_no_operation(action_.partition);
    if (partition == nullptr)
      return;
    if (const auto* info = map_.find(action_.partition); info->routed && info->range.first == info->range.last)
      reject("The partition owns only one key hash.");
    assess_copy(*partition, partition->state_bytes / 2);
  }

  void merge() {
    result_.effect = "All data of partition " + to_string(action_.source) + " move to partition "
                     + to_string(action_.partition) + ", and partition " + to_string(action_.source) + " ends.";
    require_system_partition();
    if (action_.source == action_.partition)
      return reject("A partition cannot be merged with itself.");
    const auto* source = require_no_operation(action_.source);
    const auto* target = require_no_operation(action_.partition);
    if (source == nullptr || target == nullptr)
      return;
    const auto &from = *map_.find(action_.source), &to = *map_.find(action_.partition);
    if (from.routed != to.routed)
      reject("Only one of the two partitions owns keys.");
    else if (from.routed && from.range.last + 1 != to.range.first && to.range.last + 1 != from.range.first)
      reject("The key hashes of the two partitions are not neighbours.");
    assess_copy(*source, 0);
    assess_copy(*target, source->state_bytes);
  }

  void remove_partition() {
    result_.subject = to_string(action_.partition);
    result_.effect = "All nodes delete partition " + result_.subject + ".";
    require_system_partition();
    if (require_no_operation(action_.partition) == nullptr)
      return;
    add(dangerous, "All its data are lost. Only a backup can bring them back.");
    if (const auto* info = map_.find(action_.partition); info->routed) {
      auto share = 100.0 * (info->range.last - info->range.first + 1.0) / (key_hash_max + 1.0);
      add(dangerous, fmt::format("{:.3g} % of all keys then have no partition, and their requests fail. A merge keeps "
                                 "the keys and their data.",
                                 share));
    }
  }

  void reseed() {
    auto replica = action_.member ? action_.member : diagnosis_.node;
    auto name = member_text(map_.roster, replica);
    result_.effect =
      name + " replaces its copy of partition " + to_string(action_.partition) + " with that of another replica.";
    const auto* partition = require_leader(action_.partition);
    if (partition == nullptr)
      return;
    const auto* info = map_.find(action_.partition);
    if (info != nullptr && !info->placement.hosts(replica))
      reject(name + " has no replica of the partition.");
    if (partition->leader == replica && !has_successor(*partition, replica))
      reject("No other voter can lead the partition and send its state.");
    add(risky, "The current state on " + name + " is lost. Find the right replica first: kommanderctl check");
  }

  void replicate() {
    auto voters = map_.roster.in_role(member_role::voter).size();
    auto requested = action_.factor == 0 && action_.partition ? map_.replication_factor : action_.factor;
    auto next = requested == 0 ? voters : std::min<std::uint64_t>(requested, voters);
    result_.subject = action_.partition ? to_string(action_.partition) : "all";
    result_.effect = fmt::format("{} gets {} replica{}. The replicas move one partition after another.",
                                 action_.partition ? partitions_subject({action_.partition})
                                                   : "Each partition without its own replication factor",
                                 next, next == 1 ? "" : "s");
    require_system_partition();
    if (action_.factor > members_max)
      reject(fmt::format("The replication factor is {}, but must be at most {}.", action_.factor, members_max));
    if (action_.partition && require_leader(action_.partition) == nullptr)
      return;
    auto shrinking = partitions_with([&](const partition_diagnosis& x) {
      const auto* info = map_.find(x.partition);
      return info != nullptr && x.voters.size() > next
             && (action_.partition ? x.partition == action_.partition : info->placement.factor == 0);
    });
    if (!shrinking.empty() && next == 1)
      add(dangerous, "With one replica, the loss of one disk destroys the data of a partition.");
    else if (!shrinking.empty())
      add(risky, fmt::format("The cluster deletes replicas of {}. With {}, a partition tolerates {} failure{}.",
                             partitions_text(shrinking), next, (next - 1) / 2, (next - 1) / 2 == 1 ? "" : "s"));
    if (next % 2 == 0)
      add(safe, fmt::format("{} replicas tolerate as many failures as {}.", next, next - 1));
    if (requested > voters)
      add(risky, fmt::format("The cluster has only {} of the {} voters that this number needs.", voters, requested));
    if (!std::ranges::all_of(map_.roster.in_role(member_role::voter), [&](raft_id x) { return is_up(x); }))
      add(risky, "A voter does not respond, so the replicas may not move until it returns.");
  }

  void cancel() {
    auto name = "Operation " + to_string(action_.operation);
    result_.effect = name + " is rolled back. Its keys and data stay where they were.";
    require_system_partition();
    const auto* operation = map_.find(action_.operation);
    if (operation == nullptr || is_over(operation->phase))
      reject(name + " is not in progress.");
    else if (operation->phase >= operation_phase::committed)
      reject(name
             + (operation->phase == operation_phase::committed ? " is committed." : " is already being rolled back."));
  }

  const planned_action& action_;
  const diagnosis& diagnosis_;
  const partition_map& map_;
  const std::string member_name_; ///< Name of the action's member.
  action_risk result_;
};

} // namespace

std::string_view to_string(risk_verdict x) noexcept {
  constexpr std::string_view names[] = {"safe", "risky", "dangerous", "impossible"};
  return names[static_cast<std::size_t>(x)];
}

get_diagnosis diagnosis_request_for(const planned_action& action) {
  get_diagnosis result;
  if (action.kind <= admin_action::remove_member && action.kind != admin_action::end_maintenance)
    result.without = {action.member};
  result.departs = action.kind == admin_action::remove_member;
  return result;
}

action_risk assess_risk(const planned_action& action, const diagnosis& diagnosed, const partition_map& map) {
  return risk_assessor{action, diagnosed, map}.assess();
}

} // namespace kommander
