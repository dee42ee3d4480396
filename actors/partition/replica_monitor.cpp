#include "actors/partition/replica_monitor.hpp"

#include <algorithm>
#include <utility>

namespace kommander {

void replica_monitor::update(const raft_core& core, log_index applied, const snapshot_export& exports, time_point now) {
  const auto* self = std::get_if<leader>(&core.role());
  auto commit = core.commit_index();
  apply_stall_.update(applied < commit, applied.value(), now);
  commit_stall_.update(self != nullptr && commit < core.log().last(), commit.value(), now);
  if (std::exchange(term_, core.current_term()) != core.current_term() || self == nullptr)
    peers_.clear();
  if (self == nullptr)
    return;
  std::erase_if(peers_, [self](const auto& each) { return !self->peers.contains(each.first); });
  for (const auto& [id, state] : self->peers) {
    auto& peer = peers_[id];
    // A peer in a reseed stores entries, but only its snapshot lets it apply them.
    auto has_more = std::exchange(peer.match, state.match()) < state.match() && !state.wants_snapshot;
    auto sent = exports.sent_to(id).value_or(0);
    if (std::exchange(peer.sent, sent) < sent || has_more)
      ++peer.advances;
    if (has_more)
      peer.problem.clear();
    if (state.match() >= commit)
      peer.snapshot_index = {};
    peer.stall.update(state.match() < core.log().last() || state.wants_snapshot, peer.advances, now);
  }
}

void replica_monitor::record_problem(raft_id peer, std::string description) {
  peers_[peer].problem = std::move(description);
  peers_[peer].has_transfer_problem = true;
}

void replica_monitor::on_snapshot_started(raft_id peer) {
  peers_[peer].has_transfer_problem = false;
}

void replica_monitor::snapshot_sent(raft_id peer, log_index index, std::uint64_t size) {
  peers_[peer].snapshot_index = index;
  peers_[peer].snapshot_size = size;
}

void replica_monitor::on_snapshot_aborted(raft_id peer) {
  if (!peers_[peer].has_transfer_problem)
    record_problem(peer, "its last snapshot ended early: the peer restarted, or the export, the link or the import "
                         "did not advance for snapshot_step_timeout");
}

const std::vector<tail_requirement>& replica_monitor::needs(const raft_core& core, const snapshot_export& exports,
                                                            time_span grace, time_point now, const partition_map* map) {
  tail_requirements_.clear();
  auto boundary = core.log().boundary().index;
  auto add = [&](const tail_requirement& need) {
    if (need.after >= boundary)
      tail_requirements_.push_back(need);
  };
  const auto* self = std::get_if<leader>(&core.role());
  if (self == nullptr) {
    add({std::max(compactable_index_, boundary)});
    return tail_requirements_;
  }
  for (const auto& [id, state] : self->peers) {
    const auto& peer = peers_[id];
    auto unresponsive = is_unresponsive(core, id, now) || (map != nullptr && map->roster.is_read_only(id));
    if (auto index = exports.index_for(id))
      add({*index, unresponsive, peer.sent, id});
    if (silent_for(id, state, now) >= grace)
      continue;
    if (peer.snapshot_index)
      add({std::max(peer.snapshot_index, state.match()), unresponsive, peer.snapshot_size});
    if (state.mode() == replication_mode::replicate)
      add({state.match(), unresponsive});
    if (state.mode() == replication_mode::probe) { // the end of its log is somewhere between these two
      add({std::max(state.match(), boundary), unresponsive});
      add({state.next() - 1, unresponsive});
    }
  }
  return tail_requirements_;
}

std::chrono::milliseconds replica_monitor::stalled_for(time_point now) const noexcept {
  return std::max({apply_stall_.stalled_for(now), commit_stall_.stalled_for(now), read_stall_.stalled_for(now)});
}

std::chrono::milliseconds replica_monitor::stalled_for(raft_id peer, time_point now) const {
  auto found = peers_.find(peer);
  return found != peers_.end() ? found->second.stall.stalled_for(now) : std::chrono::milliseconds{0};
}

bool replica_monitor::is_unresponsive(const raft_core& core, raft_id peer, time_point now) const {
  const auto* self = std::get_if<leader>(&core.role());
  return self != nullptr && self->peers.contains(peer)
         && silent_for(peer, self->peers.at(peer), now) >= 2 * core.options().end_election_timeout;
}

std::string replica_monitor::problem(raft_id peer) const {
  auto found = peers_.find(peer);
  return found != peers_.end() ? found->second.problem : std::string{};
}

/// Silence counts only while the peer lacks entries, because peers of an idle partition send nothing.
time_span replica_monitor::silent_for(raft_id peer, const progress& state, time_point now) const {
  time_span stalled = stalled_for(peer, now);
  return state.last_contact == time_point{} ? stalled : std::min(stalled, now - state.last_contact);
}

} // namespace kommander
