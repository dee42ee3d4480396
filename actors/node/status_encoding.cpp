#include "actors/node/status_encoding.hpp"

#include "actors/peers/application_fields.hpp"
#include "kommander/detail/encoding.hpp"

namespace kommander {

template <class Codec>
void fields(Codec& codec, peer_status& peer) {
  codec(peer.peer, peer.match, peer.next, peer.recently_active, peer.lag, peer.snapshot_bytes);
  codec.choice(peer.state, catch_up_state::saturated);
  codec.choice(peer.snapshot, snapshot_progress::snapshot_required);
  time_span(codec, peer.silent_for);
}

template <class Codec>
void fields(Codec& codec, partition_load& load) {
  codec(load.uncommitted_entries, load.uncommitted_bytes, load.wal_queue_entries, load.wal_queue_bytes,
        load.waiting_reads);
  auto rate = static_cast<std::uint64_t>(load.operations_per_second * 1000);
  codec(rate);
  load.operations_per_second = static_cast<double>(rate) / 1000;
  time_span(codec, load.commit_wait_p50);
  time_span(codec, load.commit_wait_p99);
  codec.flags(load.disk_stalled, load.machine_stalled);
}

template <class Codec>
void fields(Codec& codec, partition_status& partition) {
  codec(partition.partition, partition.term, partition.leader.id, partition.first, partition.kept, partition.holds,
        partition.last, partition.commit, partition.applied, partition.waiting_proposals, partition.pending_tickets,
        partition.sessions, partition.checkpoint, partition.load, partition.failure);
  codec.choice(partition.role, raft_role::failed);
  codec.flags(partition.ready, partition.restored, partition.quiesced, partition.snapshot_required,
              partition.quarantined);
  codec.list(partition.peers);
}

template <class Codec>
void fields(Codec& codec, node_info& node) {
  codec(node.id, node.address.host, node.address.port, node.name);
}

template <class Codec>
void fields(Codec& codec, node_status& node) {
  codec(node.self, node.cluster_id, node.syncs, node.group_writes, node.writes, node.queued_entries, node.queued_bytes,
        node.wal_queue_entries, node.wal_queue_bytes, node.clock, node.maintenance);
  codec.list(node.members);
  codec.list(node.partitions);
  codec.list(node.disconnected);
  codec.list(node.refusals);
}

bytes encode(const node_status& what) {
  std::string result;
  byte_writer{result}.formatted(what);
  return bytes{std::move(result)};
}

std::optional<node_status> decode_node_status(const bytes& content) {
  byte_reader in{content};
  node_status result;
  in.formatted(result);
  return in.complete() ? std::optional{std::move(result)} : std::nullopt;
}

} // namespace kommander
