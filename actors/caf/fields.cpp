/// The message fields in wire order. Extend a released message only through `KOMMANDER_INSPECT_WITH`.
/// The lists of the status types are in status_fields.hpp.
#include "actors/caf/status_fields.hpp"
#include "kommander/messages.hpp"

namespace kommander {

void register_messages(caf::actor_system_config& config) {
  cafx::add_types<caf::id_block::kommander_messages>(config);
}

template <class Inspector, detail::status_type T>
static auto inspect_fields(Inspector& f, T& x) {
  auto added = detail::status_fields<T>::added(x, [](auto... each) { return std::tie(each.value...); });
  return detail::status_fields<T>::fixed(x,
                                         [&](auto... each) { return cafx::inspect_fields(f, added, each.value...); });
}

KOMMANDER_INSPECT(propose, x.partition, x.type, x.payloads, x.auto_commit, x.expected_generation, x.key, x.client,
                  x.sequence, x.decide_within, x.forward, x.timeout, x.expected_term, x.not_before, x.owner)
KOMMANDER_INSPECT(batch_entry, x.type, x.payload, x.auto_commit, x.expected_generation, x.key)
KOMMANDER_INSPECT(propose_batch, x.partition, x.entries, x.client, x.sequence, x.decide_within, x.forward, x.timeout,
                  x.expected_term, x.not_before, x.owner)
KOMMANDER_INSPECT(propose_batch_result, x.results)
KOMMANDER_INSPECT(commit_proposal, x.partition, x.ticket, x.forward, x.timeout, x.key, x.expected_term, x.owner)
KOMMANDER_INSPECT(rollback_proposal, x.partition, x.ticket, x.forward, x.timeout, x.key, x.expected_term, x.owner)
KOMMANDER_INSPECT(checkpoint, x.partition, x.forward, x.timeout)
KOMMANDER_INSPECT(query, x.partition, x.payload, x.policy, x.expected_generation, x.key, x.forward, x.timeout,
                  x.expected_term)
KOMMANDER_INSPECT(query_result, x.code, x.response, x.index, x.age, x.leader, x.reason, x.time, x.retry_after)
KOMMANDER_INSPECT(worker_request, x.partition, x.name, x.payload, x.key, x.forward, x.timeout)
KOMMANDER_INSPECT(worker_result, x.code, x.response, x.leader, x.reason, x.retry_after)
KOMMANDER_INSPECT(get_pending_tickets, x.partition)
KOMMANDER_INSPECT(pending_ticket, x.ticket, x.index, x.entries, x.bytes, x.decide_before)
KOMMANDER_INSPECT(pending_tickets, x.code, x.tickets, x.reason)
KOMMANDER_INSPECT(payload_result, x.response, x.rejected)
KOMMANDER_INSPECT(propose_result, x.code, x.ticket, x.index, x.leader, x.reason, x.first_sequence, x.response,
                  x.results, x.retry_after)
KOMMANDER_INSPECT(wait_for_leader, x.partition, x.stable_for, x.timeout)
KOMMANDER_INSPECT(get_leader, x.partition)
KOMMANDER_INSPECT(is_leader, x.partition)
KOMMANDER_INSPECT(leader_result, x.code, x.leader, x.term, x.reason)
KOMMANDER_INSPECT_WITH(transfer_leadership, (x.timeout), x.partition, x.target)
KOMMANDER_INSPECT(step_down, x.partition)
KOMMANDER_INSPECT(reseed, x.partition, x.timeout)
KOMMANDER_INSPECT_WITH(erase_deleted, (x.drop_results), x.timeout)
KOMMANDER_INSPECT(read_barrier, x.partition, x.policy, x.expected_generation, x.key, x.forward, x.timeout,
                  x.expected_term)
KOMMANDER_INSPECT(read_result, x.code, x.index, x.leader, x.reason, x.machine_version, x.retry_after)
KOMMANDER_INSPECT(get_partition_map)
KOMMANDER_INSPECT(hash_range, x.first, x.last)
KOMMANDER_INSPECT(partition_placement, x.factor, x.replicas, x.former, x.phase, x.version, x.read_only)
KOMMANDER_INSPECT(leader_preference, x.node, x.zone)
KOMMANDER_INSPECT(partition_info, x.id, x.state, x.routed, x.range, x.current, x.created, x.created_by_split,
                  x.initial_range, x.initial_voters, x.placement, x.preferred, x.initial_machine_version,
                  x.automatic_boundary)
KOMMANDER_INSPECT(operation_info, x.id, x.kind, x.phase, x.source, x.target, x.routed, x.moving,
                  x.application_moves_data, x.source_generation, x.target_generation, x.reason, x.automatic)
KOMMANDER_INSPECT(member_info, x.id, x.address, x.zone, x.role, x.joined, x.evicted, x.name, x.client, x.maintenance,
                  x.format, x.machine_version, x.read_only)
KOMMANDER_INSPECT(cluster_roster, x.version, x.members)
KOMMANDER_INSPECT(former_member, x.id, x.name, x.is_removed)
KOMMANDER_INSPECT(partition_map, x.version, x.partitions, x.operations, x.next_id, x.replication_factor, x.roster,
                  x.preferred, x.format, x.machine_version, x.paused, x.former_members)
KOMMANDER_INSPECT(change_partitions, x.what, x.partition, x.other, x.routed, x.range, x.boundary,
                  x.application_moves_data, x.allow_unowned_range, x.force, x.operation, x.replication_factor,
                  x.timeout, x.wait, x.preferred)
KOMMANDER_INSPECT(create_partition, x.partition, x.routed, x.range, x.replication_factor, x.timeout)
KOMMANDER_INSPECT(remove_partition, x.partition, x.allow_unowned_range, x.timeout)
KOMMANDER_INSPECT(split_partition, x.source, x.boundary, x.target, x.application_moves_data, x.timeout)
KOMMANDER_INSPECT(merge_partitions, x.survivor, x.source, x.application_moves_data, x.timeout)
KOMMANDER_INSPECT(change_result, x.code, x.operation, x.partition, x.current, x.phase, x.reason)
KOMMANDER_INSPECT(get_membership)
KOMMANDER_INSPECT(peer_contact, x.node, x.suspected, x.heard, x.silent_for, x.other_disk)
KOMMANDER_INSPECT_WITH(membership, (x.peers), x.self, x.roster, x.suspects, x.dead)
KOMMANDER_INSPECT(change_membership, x.what, x.node, x.expected, x.timeout)
KOMMANDER_INSPECT(membership_result, x.code, x.version, x.reason)
KOMMANDER_INSPECT(wait_for_join)
KOMMANDER_INSPECT(stop)
KOMMANDER_INSPECT(operation_result, x.code, x.reason)
KOMMANDER_INSPECT(get_status, x.partitions, x.node, x.brief, x.with_audit)
KOMMANDER_INSPECT(get_partition_status, x.partition)
KOMMANDER_INSPECT(get_settings)
KOMMANDER_INSPECT(setting_value, x.name, x.value)
KOMMANDER_INSPECT(node_settings, x.settings)
KOMMANDER_INSPECT(get_metrics)
KOMMANDER_INSPECT(node_metrics, x.text)
KOMMANDER_INSPECT(any_actor, x.pointer)
KOMMANDER_INSPECT(retain, x.partition, x.index, x.owner)
KOMMANDER_INSPECT(release, x.partition, x.owner)
KOMMANDER_INSPECT(split_basis, x.current, x.middle.key_hash, x.middle.bytes_below, x.divisible)
KOMMANDER_INSPECT(application_report, x.tables, x.problems)
KOMMANDER_INSPECT(member_diagnosis, x.node, x.health, x.available_bytes)
KOMMANDER_INSPECT(partition_diagnosis, x.partition, x.health, x.leader, x.voters, x.blocker, x.state_bytes, x.basis,
                  x.missing, x.tolerates)
KOMMANDER_INSPECT(get_diagnosis, x.without, x.departs, x.age_max)
KOMMANDER_INSPECT(diagnosis, x.node, x.findings, x.members, x.partitions, x.blocker, x.without)
KOMMANDER_INSPECT(log_cursor, x.stage, x.partition, x.next, x.keys, x.keyless, x.routed, x.operation, x.source,
                  x.cluster, x.era)
KOMMANDER_INSPECT(read_applied, x.from, x.until, x.bytes_max, x.turn, x.waits)
KOMMANDER_INSPECT(applied_page, x.code, x.leader, x.reason, x.next, x.entries, x.merged)

KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, worker_problem)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, blocked_resize)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, quiesced_replica)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, reported_problem)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, peer_status)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, partition_load)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, partition_status)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, stalled_work)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, metric_column)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, metric_row)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, metric_table)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, audit_line)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, node_status)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, finding)
KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, stop_verdict)

} // namespace kommander
