// Format 1 orders and packs some status types differently from their field lists. Those layouts are frozen: a new
// field goes into caf/status_fields.hpp only.
#include "actors/node/status_encoding.hpp"

#include <bit>

#include "actors/caf/status_fields.hpp"
#include "actors/common/formatted.hpp"
#include "actors/rpc/application_fields.hpp"
#include "kommander/detail/encoding.hpp"

namespace kommander {

void format_1_layout(auto& codec, peer_status& peer) {
  codec(peer.peer, peer.match, peer.next, peer.recently_active, peer.lag, peer.snapshot_bytes);
  codec.choice(peer.state, catch_up_state::saturated);
  codec.choice(peer.snapshot, snapshot_progress::snapshot_required);
  duration_field(codec, peer.silent_for);
  duration_field(codec, peer.stalled_for);
  codec(peer.problem);
  codec.flags(peer.quarantined, peer.votes);
}

void format_1_layout(auto& codec, partition_load& load) {
  codec(load.uncommitted_entries, load.uncommitted_bytes, load.wal_queue_entries, load.wal_queue_bytes,
        load.waiting_reads);
  auto rate = static_cast<std::uint64_t>(load.operations_per_second * 1000);
  codec(rate);
  load.operations_per_second = static_cast<double>(rate) / 1000;
  duration_field(codec, load.commit_wait_p50);
  duration_field(codec, load.commit_wait_p99);
  codec.flags(load.disk_stalled, load.machine_stalled);
}

template <class Codec>
void fields(Codec& codec, split_basis& basis) {
  codec(basis.current);
  if (basis.current)
    codec(basis.middle.key_hash, basis.middle.bytes_below, basis.divisible);
}

void format_1_layout(auto& codec, partition_status& partition) {
  codec(partition.partition, partition.term, partition.leader.id, partition.first, partition.kept, partition.holds,
        partition.last, partition.commit, partition.applied, partition.waiting_proposals, partition.pending_tickets,
        partition.sessions, partition.counted_sessions, partition.checkpoint, partition.load, partition.failure);
  codec.choice(partition.role, raft_role::failed);
  codec.flags(partition.ready, partition.votes, partition.restored, partition.quiesced, partition.snapshot_required,
              partition.quarantined, partition.reseeding);
  codec.list(partition.peers);
  codec(partition.quarantine_reason);
  codec.choice(partition.compaction, compaction_blocker::write_failed);
  duration_field(codec, partition.compaction_stalled_for);
  duration_field(codec, partition.stalled_for);
  codec.list(partition.voters);
  codec.list(partition.former_voters);
  codec(partition.log_bytes, partition.state_bytes, partition.machine_version, partition.basis);
}

template <class Codec>
void fields(Codec& codec, node_info& node) {
  codec(node.id, node.address.host, node.address.port, node.name);
}

void format_1_layout(auto& codec, stalled_work& work) {
  codec.choice(work.kind, work_kind::leave);
  codec(work.operation, work.partition, work.node, work.cause);
  duration_field(codec, work.stalled_for);
}

void format_1_layout(auto& codec, metric_row& row) {
  codec(row.key);
  codec.list(row.values, application_report::columns_max, [&](double& value) {
    auto bits = std::bit_cast<std::uint64_t>(value);
    codec.fixed(bits);
    value = std::bit_cast<double>(bits);
  });
}

void format_1_layout(auto& codec, metric_table& table) {
  codec(table.name, table.label);
  codec.list(table.columns, application_report::columns_max);
  codec.list(table.rows, application_report::rows_max);
  for (const auto& row : table.rows)
    codec.require(row.values.size() == table.columns.size());
}

/// Encodes a number that may be negative.
template <class Codec>
void signed_number(Codec& codec, std::int64_t& number) {
  auto bits = static_cast<std::uint64_t>(number);
  codec(bits);
  number = static_cast<std::int64_t>(bits);
}

void format_1_layout(auto& codec, node_status& node) {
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
  duration_field(codec, node.overloaded_for);
  duration_field(codec, node.uptime);
  codec(node.http_port, node.http_encrypted, node.disk_reserve_bytes, node.credentials_problem,
        node.credentials_digest);
  codec.list(node.audit);
}

/// Adapts a field of any type for `since`. It compares as empty, because a status for an older node may drop it.
template <class T>
struct added_status_field {
  T* value = nullptr;

  bool operator==(const added_status_field&) const {
    return true;
  }

  friend void fields(auto& codec, added_status_field& field) {
    if constexpr (detail::is_instance<T, std::vector>)
      codec.list(*field.value);
    else if constexpr (detail::is_instance<T, std::chrono::duration>)
      duration_field(codec, *field.value);
    else if constexpr (std::is_enum_v<T>)
      codec.choice(*field.value, T{UINT8_MAX}); // an unknown value must not cost the whole status
    else
      codec(*field.value);
  }
};

template <class Codec, detail::status_type T>
void fields(Codec& codec, T& x) {
  if constexpr (requires { format_1_layout(codec, x); })
    format_1_layout(codec, x);
  else
    detail::status_fields<T>::fixed(x, [&](auto... each) { codec(each.value...); });
  detail::for_each_status_field(x, [&](auto field) {
    if constexpr (decltype(field)::format > 1) {
      added_status_field<std::remove_reference_t<decltype(field.value)>> added{&field.value};
      codec.since(field.format, added);
    }
  });
}

bytes encode(const node_status& node, std::uint8_t format) {
  std::string result;
  byte_writer out{result, format};
  out.put_byte(format);
  out(node);
  return bytes{std::move(result)};
}

std::optional<node_status> decode_node_status(const bytes& content) {
  return from_formatted<node_status>(content);
}

} // namespace kommander
