/// One field list for each status type. It defines the type's CAF encoding, its JSON and its OpenAPI schema, and
/// extends its encoding between nodes (docs/internals/formats.md). Only the files that implement those include it.
#pragma once

#include <cstdint>
#include <string_view>
#include <type_traits>

#include "kommander/encoding.hpp"
#include "kommander/messages.hpp"

namespace kommander::detail {

/// Reference to a field. `Format` is the format between nodes that added it.
template <class T, bool InJson = true, std::uint8_t Format = 1>
struct field_ref {
  static constexpr bool in_json = InJson;
  static constexpr std::uint8_t format = Format;
  std::string_view name;
  T& value;
};

/// Gives a field another JSON key than its member name. A temporary lives until the end of the enclosing statement.
template <class T>
field_ref<std::remove_reference_t<T>> named(std::string_view key, T&& value) {
  return {key, value};
}

/// Leaves a field out of JSON, which any credential with the `monitor` permission can read.
template <class T>
field_ref<T, false> hidden(T& value) {
  return {{}, value};
}

/// Names a field after the last member in `expression`, unless it has a name.
template <class T>
auto make_field(std::string_view expression, T&& field) {
  expression.remove_prefix(expression.rfind('.') + 1);
  auto name = expression.substr(0, expression.find_first_of("()"));
  if constexpr (requires { field.in_json; })
    return std::remove_cvref_t<T>{field.name.empty() ? name : field.name, field.value};
  else
    return detail::named(name, field);
}

/// Sends an added field to the nodes that read `Format`.
template <std::uint8_t Format, class T>
auto since(T&& added) {
  auto field = detail::make_field({}, added);
  return field_ref<std::remove_reference_t<decltype(field.value)>, decltype(field)::in_json, Format>{field.name,
                                                                                                     field.value};
}

template <class T>
struct status_fields {};

template <class T>
concept status_type = requires {
  status_fields<std::remove_const_t<T>>::schema;
};

/// Calls `visit` with each `field_ref` of `x`.
template <status_type T>
void for_each_status_field(T& x, auto visit) {
  auto visit_all = [&](auto... each) { (visit(each), ...); };
  status_fields<std::remove_const_t<T>>::fixed(x, visit_all);
  status_fields<std::remove_const_t<T>>::added(x, visit_all);
}

/// Turns expressions such as `x.term` into `field_ref` arguments.
#define KOMMANDER_NAMED(...) __VA_OPT__(KOMMANDER_EACH(KOMMANDER_MAKE_FIELD, __VA_ARGS__))
#define KOMMANDER_MAKE_FIELD(expression) ::kommander::detail::make_field(#expression, expression)

/// Like `KOMMANDER_INSPECT_WITH`, with the name of the schema. New fields go at the end of the parenthesized list.
#define KOMMANDER_STATUS(type, schema_name, added_fields, ...)                                                         \
  template <>                                                                                                          \
  struct status_fields<type> {                                                                                         \
    static constexpr const char* schema = schema_name;                                                                 \
    static auto fixed(auto& x, auto use) {                                                                             \
      return use(KOMMANDER_NAMED(__VA_ARGS__));                                                                        \
    }                                                                                                                  \
    static auto added([[maybe_unused]] auto& x, auto use) {                                                            \
      return use(KOMMANDER_NAMED added_fields);                                                                        \
    }                                                                                                                  \
  };

KOMMANDER_STATUS(worker_problem, "WorkerProblem", (), x.partition, x.text)
KOMMANDER_STATUS(blocked_resize, "BlockedResize", (), x.partition, x.text, x.remedy)
KOMMANDER_STATUS(quiesced_replica, "QuiescedReplica", (), x.partition, x.leader, x.log_bytes, x.state_bytes,
                 x.machine_version, x.basis)
KOMMANDER_STATUS(reported_problem, "ReportedProblem",
                 (since<2>(x.actor_type), since<2>(x.actor_name), since<3>(x.code), since<3>(hidden(x.faults)),
                  since<3>(hidden(x.causes)), since<3>(hidden(x.count)), since<3>(hidden(x.examples))),
                 x.subject, x.text, x.remedy)
KOMMANDER_STATUS(peer_status, "Peer", (hidden(x.name)), x.peer, x.match, hidden(x.next), x.recently_active,
                 x.silent_for, x.lag, x.state, x.snapshot, x.snapshot_bytes, x.problem, x.quarantined, x.votes,
                 x.stalled_for)
KOMMANDER_STATUS(partition_load, "Load", (), x.uncommitted_entries, x.uncommitted_bytes, x.wal_queue_entries,
                 x.wal_queue_bytes, x.waiting_reads, x.operations_per_second, x.commit_wait_p50, x.commit_wait_p99,
                 x.disk_stalled, x.machine_stalled)
KOMMANDER_STATUS(partition_status, "Replica", (hidden(x.code), since<3>(x.last_term)), x.partition, x.role, x.term,
                 x.leader, x.first, hidden(x.kept), x.holds, x.last, x.commit, x.applied, x.waiting_proposals,
                 x.pending_tickets, x.sessions, x.counted_sessions, x.checkpoint, x.ready, hidden(x.votes), x.restored,
                 x.quiesced, x.load, x.snapshot_required, x.quarantined, x.peers, x.failure, x.quarantine_reason,
                 x.compaction, x.compaction_stalled_for, x.stalled_for, x.voters, x.former_voters, x.log_bytes,
                 x.state_bytes, x.machine_version, x.reseeding, hidden(x.basis))
KOMMANDER_STATUS(stalled_work, "StalledWork", (), x.kind, x.operation, x.partition, x.node, x.stalled_for, x.cause)
KOMMANDER_STATUS(metric_column, "MetricColumn", (), x.name, x.help)
KOMMANDER_STATUS(metric_row, "MetricRow", (), x.key, x.values)
KOMMANDER_STATUS(metric_table, "MetricTable", (), x.name, x.label, x.columns, x.rows)
KOMMANDER_STATUS(audit_line, "AuditLine", (), named("time_ms", x.time), x.credential, x.address, x.request, x.result,
                 named("rejected", x.is_rejection))
KOMMANDER_STATUS(node_status, "Status",
                 (x.rejections, since<2>(hidden(x.wal_write_milliseconds)), since<2>(x.store_failure),
                  since<2>(x.store_rebuilding), since<2>(x.store_rebuilds), since<2>(hidden(x.client_limits)),
                  since<2>(hidden(x.wall_clock)), since<2>(x.application.restart_reason),
                  since<2>(x.application.release), since<3>(x.random_cluster_id), since<3>(hidden(x.is_stopping)),
                  since<3>(hidden(x.bootstraps_with))),
                 hidden(x.self), x.cluster_id, hidden(x.members), hidden(x.partitions), x.syncs, x.group_writes,
                 x.writes, x.queued_entries, x.queued_bytes, x.wal_queue_entries, x.wal_queue_bytes, hidden(x.clock),
                 x.maintenance, hidden(x.quiesced), x.version, hidden(x.descriptors), hidden(x.descriptors_max),
                 hidden(x.certificate_seconds), hidden(x.certificate_seconds_left), hidden(x.certificate_problem),
                 x.disconnected, x.superseded, x.stalled, x.disk_bytes, x.disk_free_bytes, x.disk_full, x.disk_shortage,
                 x.log_failure, hidden(x.worker_problems), x.machine_version, x.cluster_machine_version,
                 hidden(x.available_bytes), hidden(x.blocked_resizes), x.machine_name, hidden(x.application),
                 hidden(x.overloaded_for), x.uptime, x.http_port, hidden(x.http_encrypted), x.disk_reserve_bytes,
                 hidden(x.credentials_problem), hidden(x.credentials_digest), hidden(x.audit))
KOMMANDER_STATUS(finding, "Finding", (x.actor_type, x.actor_name, hidden(x.subject)), x.code, x.severity, x.node,
                 x.partitions, x.text, x.remedy)
KOMMANDER_STATUS(stop_verdict, "Verdict", (), named("can_stop", x.safe), x.partitions, x.reason)

} // namespace kommander::detail
