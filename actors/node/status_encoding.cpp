#include "actors/node/status_encoding.hpp"

#include <bit>

#include "actors/peers/application_fields.hpp"
#include "kommander/detail/encoding.hpp"

namespace kommander {

template <class Codec>
void fields(Codec& codec, peer_status& peer) {
  codec(peer.peer, peer.match, peer.next, peer.recently_active, peer.lag, peer.snapshot_bytes);
  codec.choice(peer.state, catch_up_state::saturated);
  codec.choice(peer.snapshot, snapshot_progress::snapshot_required);
  span_field(codec, peer.silent_for);
  span_field(codec, peer.stalled_for);
  codec(peer.problem);
  codec.flags(peer.quarantined, peer.votes);
}

template <class Codec>
void fields(Codec& codec, partition_load& load) {
  codec(load.uncommitted_entries, load.uncommitted_bytes, load.wal_queue_entries, load.wal_queue_bytes,
        load.waiting_reads);
  auto rate = static_cast<std::uint64_t>(load.operations_per_second * 1000);
  codec(rate);
  load.operations_per_second = static_cast<double>(rate) / 1000;
  span_field(codec, load.commit_wait_p50);
  span_field(codec, load.commit_wait_p99);
  codec.flags(load.disk_stalled, load.machine_stalled);
}

template <class Codec>
void fields(Codec& codec, split_basis& basis) {
  codec(basis.current);
  if (basis.current)
    codec(basis.middle.key_hash, basis.middle.bytes_below, basis.divisible);
}

template <class Codec>
void fields(Codec& codec, blocked_resize& resize) {
  codec(resize.partition, resize.text, resize.remedy);
}

template <class Codec>
void fields(Codec& codec, partition_status& partition) {
  codec(partition.partition, partition.term, partition.leader.id, partition.first, partition.kept, partition.holds,
        partition.last, partition.commit, partition.applied, partition.waiting_proposals, partition.pending_tickets,
        partition.sessions, partition.counted_sessions, partition.checkpoint, partition.load, partition.failure);
  codec.choice(partition.role, raft_role::failed);
  codec.flags(partition.ready, partition.votes, partition.restored, partition.quiesced, partition.snapshot_required,
              partition.quarantined, partition.reseeding);
  codec.list(partition.peers);
  codec(partition.quarantine_reason);
  codec.choice(partition.compaction, compaction_blocker::write_failed);
  span_field(codec, partition.compaction_stalled_for);
  span_field(codec, partition.stalled_for);
  codec.list(partition.voters);
  codec.list(partition.former_voters);
  codec(partition.log_bytes, partition.state_bytes, partition.machine_version, partition.basis);
}

template <class Codec>
void fields(Codec& codec, node_info& node) {
  codec(node.id, node.address.host, node.address.port, node.name);
}

template <class Codec>
void fields(Codec& codec, stalled_work& work) {
  codec.choice(work.kind, work_kind::leave);
  codec(work.operation, work.partition, work.node, work.cause);
  span_field(codec, work.stalled_for);
}

template <class Codec>
void fields(Codec& codec, quiesced_replica& replica) {
  codec(replica.partition, replica.leader, replica.log_bytes, replica.state_bytes, replica.machine_version,
        replica.basis);
}

template <class Codec>
void fields(Codec& codec, worker_problem& problem) {
  codec(problem.partition, problem.text);
}

template <class Codec>
void fields(Codec& codec, metric_column& column) {
  codec(column.name, column.help);
}

template <class Codec>
void fields(Codec& codec, metric_row& row) {
  codec(row.key);
  codec.list(row.values, application_report::columns_max, [&](double& value) {
    auto bits = std::bit_cast<std::uint64_t>(value);
    codec.fixed(bits);
    value = std::bit_cast<double>(bits);
  });
}

template <class Codec>
void fields(Codec& codec, metric_table& table) {
  codec(table.name, table.label);
  codec.list(table.columns, application_report::columns_max);
  codec.list(table.rows, application_report::rows_max);
  for (const auto& row : table.rows)
    codec.require(row.values.size() == table.columns.size());
}

template <class Codec>
void fields(Codec& codec, reported_problem& problem) {
  codec(problem.subject, problem.text, problem.remedy);
}

template <class Codec>
void fields(Codec& codec, audit_line& line) {
  codec(line.time, line.credential, line.address, line.request, line.result, line.is_rejection);
}

/// Adapts a list for `since`, which only ever compares it with an empty one.
struct problem_list_field {
  std::vector<reported_problem>* problems = nullptr;

  bool operator==(const problem_list_field&) const {
    return problems->empty();
  }
};

template <class Codec>
void fields(Codec& codec, problem_list_field& list) {
  codec.list(*list.problems);
}

/// Encodes a number that may be negative.
template <class Codec>
void signed_number(Codec& codec, std::int64_t& number) {
  auto bits = static_cast<std::uint64_t>(number);
  codec(bits);
  number = static_cast<std::int64_t>(bits);
}

template <class Codec>
void fields(Codec& codec, node_status& node) {
  codec(node.self, node.cluster_id, node.syncs, node.group_writes, node.writes, node.queued_entries, node.queued_bytes,
        node.wal_queue_entries, node.wal_queue_bytes, node.clock, node.maintenance);
  codec.list(node.members);
  codec.list(node.partitions);
  codec.list(node.disconnected);
  codec.list(node.rejections);
  codec.flags(node.superseded);
  codec.list(node.quiesced);
  codec(node.machine_version, node.cluster_machine_version, node.machine_name);
  codec(node.version, node.descriptors, node.descriptors_max);
  signed_number(codec, node.certificate_seconds);
  signed_number(codec, node.certificate_seconds_left);
  codec(node.certificate_problem);
  codec.list(node.stalled);
  codec.list(node.worker_problems);
  codec(node.disk_bytes, node.disk_free_bytes, node.disk_full, node.disk_shortage, node.log_failure);
  codec(node.available_bytes);
  codec.list(node.blocked_resizes);
  codec.list(node.application.tables, application_report::tables_max);
  codec.list(node.application.problems);
  span_field(codec, node.overloaded_for);
  span_field(codec, node.uptime);
  codec(node.http_port, node.http_encrypted, node.disk_reserve_bytes, node.credentials_problem,
        node.credentials_digest);
  codec.list(node.audit);
  codec.since(2, node.wal_write_milliseconds);
  codec.since(2, node.store_failure, node.store_rebuilding, node.store_rebuilds);
  problem_list_field client_limits{&node.client_limits};
  codec.since(2, client_limits);
  codec.since(2, node.wall_clock);
}

bytes encode(const node_status& node, std::uint8_t format) {
  std::string result;
  byte_writer out{result, format};
  out.put_byte(format);
  out(node);
  return bytes{std::move(result)};
}

std::optional<node_status> decode_node_status(const bytes& content) {
  byte_reader in{content};
  node_status result;
  in.formatted(result);
  return in.complete() ? std::optional{std::move(result)} : std::nullopt;
}

} // namespace kommander
