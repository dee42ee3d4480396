#include "actors/node/hosting_core.hpp"

#include <algorithm>
#include <utility>

namespace kommander {

hosting_core::hosting_core(hosted_record stored, raft_id self) : self_{self}, record_{std::move(stored)} {
  for (const auto& [id, hosted] : record_.partitions) {
    if (hosted.moved_away)
      continue;
    auto& replica = slots_[id];
    replica.at = hosted.dropping ? stage::stopped : stage::running;
    drop_if_due(id, replica);
  }
}

// -- the map ------------------------------------------------------------------------------------------------------

bool hosting_core::apply_map(std::shared_ptr<const partition_map> map) {
  if (!map->version || map->version < record_.last_map || (map_ && map->version <= map_->version))
    return false;
  map_ = std::move(map);
  for (const auto& partition : map_->partitions)
    reconcile(partition);
  remove_unlisted_partitions();
  for (auto& [id, replica] : slots_)
    if (replica.joined)
      drop_if_due(id, replica);
  record_.last_map = map_->version; // persisted with the next change; it does not matter before then
  return true;
}

bool hosting_core::is_wanted(const partition_info& partition) const noexcept {
  return partition.state != partition_state::removed && partition.placement.hosts(self_);
}

void hosting_core::reconcile(const partition_info& partition) {
  if (!is_wanted(partition))
    remove(partition);
  else if (!slots_.contains(partition.id))
    add(partition);
}

/// A node that was offline may skip every map version that lists a partition as removed.
void hosting_core::remove_unlisted_partitions() {
  std::vector<partition_info> forgotten;
  for (const auto& [id, hosted] : record_.partitions)
    if (map_->find(id) == nullptr && map_->was_removed(id)) {
      forgotten.emplace_back().id = id;
      forgotten.back().state = partition_state::removed;
    }
  for (const auto& partition : forgotten)
    remove(partition);
}

void hosting_core::add(const partition_info& partition) {
  record_.partitions.try_emplace(partition.id, hosted_partition{initial_info_of(partition)}).first->second.moved_away =
    false;
  auto& replica = slots_[partition.id];
  replica.change = ++record_version_;
  if (!write_failed_)
    return;
  replica.at = stage::stopped;
  actions_.failed_starts.push_back(partition.id);
}

void hosting_core::remove(const partition_info& partition) {
  auto hosted = record_.partitions.find(partition.id);
  if (hosted == record_.partitions.end() || hosted->second.dropping)
    return;
  if (hosted->second.moved_away) {
    if (partition.state == partition_state::removed) {
      record_.partitions.erase(hosted);
      ++record_version_;
    }
    return;
  }
  auto& replica = slots_.at(partition.id);
  hosted->second.dropping = true;
  replica.change = ++record_version_;
  if (replica.at == stage::running)
    actions_.stop.push_back(partition.id);
  else if (replica.at == stage::recording)
    replica.at = stage::stopped;
}

// -- completed actions --------------------------------------------------------------------------------------------

void hosting_core::on_recorded(bool success) {
  is_recording_ = false;
  write_failed_ = write_failed_ || !success;
  if (!write_failed_)
    durable_record_version_ = submitted_record_version_;
  for (auto& [id, replica] : slots_) {
    if (replica.at == stage::recording && write_failed_) {
      replica.at = stage::stopped;
      actions_.failed_starts.push_back(id);
    } else if (replica.at == stage::recording && replica.change <= durable_record_version_) {
      replica.at = stage::recovering;
      actions_.recover.push_back(id);
    }
    drop_if_due(id, replica);
  }
}

void hosting_core::on_started(partition_id id) {
  if (auto found = slots_.find(id); found != slots_.end())
    found->second.at = stage::running;
}

void hosting_core::votes_loaded(partition_id id, const hard_state& vote, map_version joined) {
  auto found = slots_.find(id);
  if (found == slots_.end() || found->second.at != stage::loading_votes)
    return;
  auto& hosted = record_.partitions[id];
  // The votes from the record may be newer than those in the log.
  if (!hosted.saved_vote || hosted.saved_vote->current_term <= vote.current_term)
    hosted.saved_vote = vote;
  found->second = {stage::stopped, ++record_version_, true, joined};
}

void hosting_core::on_stopped(partition_id id) {
  auto found = slots_.find(id);
  if (found == slots_.end())
    return;
  found->second.at = stage::stopped;
  drop_if_due(id, found->second);
}

bool hosting_core::restart_partition(partition_id id) {
  auto found = slots_.find(id);
  if (!should_host(id) || found == slots_.end() || found->second.at != stage::stopped
      || found->second.change > durable_record_version_)
    return false;
  found->second.at = stage::recovering;
  actions_.recover.push_back(id);
  return true;
}

void hosting_core::on_dropped(partition_id id) {
  const auto* current = map_ ? map_->find(id) : nullptr;
  auto& hosted = record_.partitions[id];
  slots_.erase(id);
  ++record_version_;
  if (!hosted.saved_vote || (map_ && map_->was_removed(id))) {
    record_.partitions.erase(id);
    return;
  }
  hosted.dropping = false;
  hosted.moved_away = true;
  if (current != nullptr && is_wanted(*current))
    add(*current);
}

/// The votes are not needed if the partition was removed from the cluster.
void hosting_core::drop_if_due(partition_id id, slot& replica) {
  if (replica.at != stage::stopped || replica.change > durable_record_version_ || !record_.partitions[id].dropping)
    return;
  auto is_removed = map_ && map_->was_removed(id);
  if (!is_removed && replica.joined && keeps_log(id, replica))
    return;
  replica.at = replica.has_votes || is_removed ? stage::dropping : stage::loading_votes;
  (replica.at == stage::dropping ? actions_.drop : actions_.load_votes).push_back(id);
}

/// True if the group may have re-added this node. The partition then restarts from its log, or waits for a newer map.
bool hosting_core::keeps_log(partition_id id, slot& replica) {
  const auto* current = map_ ? map_->find(id) : nullptr;
  if (current == nullptr || current->placement.version < replica.joined)
    return true;
  if (!is_wanted(*current))
    return false;
  record_.partitions[id].dropping = false;
  replica = slot{stage::recording, ++record_version_};
  return true;
}

hosting_core::actions hosting_core::take_actions() {
  auto result = std::exchange(actions_, {});
  if (submitted_record_version_ == record_version_ || is_recording_ || write_failed_)
    return result;
  result.record = record_;
  submitted_record_version_ = record_version_;
  is_recording_ = true;
  return result;
}

// -- queries ------------------------------------------------------------------------------------------------------

const hosted_partition* hosting_core::find(partition_id id) const noexcept {
  auto found = record_.partitions.find(id);
  return found == record_.partitions.end() || found->second.moved_away ? nullptr : &found->second;
}

bool hosting_core::should_host(partition_id id) const noexcept {
  const auto* found = find(id);
  return found != nullptr && !found->dropping;
}

} // namespace kommander
