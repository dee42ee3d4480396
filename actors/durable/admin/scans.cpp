#include "actors/durable/admin/scans.hpp"

#include <algorithm>

#include "actors/durable/admin/locks.hpp"

namespace kommander::durable {

std::optional<scan_query> page_scan::next() {
  auto request = next_query();
  return request ? std::optional{scan_query{{request->first_hash, request->last_hash}, *request}} : std::nullopt;
}

void page_scan::on_response(const scan_query& sent, list_response found) {
  types_.insert(found.types.begin(), found.types.end());
  merge(std::get<list_query>(sent.body), found, std::move(found.rows));
}

std::optional<scan_query> index_scan::next() {
  constexpr millis intent_poll_interval{5};
  auto request = next_query();
  if (!request)
    return std::nullopt;
  auto awaits_intents = request->intents_until != 0 && request->intents_until != UINT64_MAX;
  return scan_query{
    {request->first_hash, request->last_hash}, *request, awaits_intents ? intent_poll_interval : millis{0}};
}

void index_scan::on_response(const scan_query& sent, index_response found) {
  merge(std::get<index_query>(sent.body), std::move(found));
}

states_scan::states_scan(show_states request, const partition_map& map)
  : request_{std::move(request)},
    unqueried_ranges_{detail::partition_ranges(map)} {}

std::optional<scan_query> states_scan::next() {
  while (!unqueried_ranges_.empty()) {
    auto keys = unqueried_ranges_.front();
    unqueried_ranges_.pop_front();
    states_query share{request_.type, {}, keys.first};
    for (const auto& name : request_.names)
      if (keys.contains(hash_of({request_.type, name})))
        share.names.push_back(name);
    if (!share.names.empty())
      return scan_query{keys, std::move(share)};
  }
  return std::nullopt;
}

void states_scan::on_response(const scan_query& sent, states_response found) {
  if (found.last_hash < sent.keys.last)
    unqueried_ranges_.push_back({found.last_hash + 1, sent.keys.last});
  for (auto& each : found.actors)
    found_.emplace(std::string{each.name}, std::move(each));
}

actor_summaries states_scan::summaries() const {
  actor_summaries all;
  for (const auto& name : request_.names)
    if (auto each = found_.find(name); each != found_.end())
      all.actors.push_back(each->second);
  return all;
}

count_scan::count_scan(const partition_map& map) : unqueried_ranges_{detail::partition_ranges(map)} {}

std::optional<scan_query> count_scan::next() {
  if (unqueried_ranges_.empty())
    return std::nullopt;
  auto keys = unqueried_ranges_.front();
  unqueried_ranges_.pop_front();
  return scan_query{keys, count_query{.with_names = true}};
}

void count_scan::on_response(const scan_query& sent, count_response found) {
  if (found.last_hash < sent.keys.last)
    unqueried_ranges_.push_back({found.last_hash + 1, sent.keys.last});
  for (auto& type : std::exchange(found.types, {}))
    types_.insert(std::move(type));
  if (auto& known = responses_by_hash_[found.first_hash]; found.last_hash >= known.last_hash)
    known = std::move(found);
}

actor_counts count_scan::counts() const {
  actor_counts all;
  row_counts sum;
  std::map<std::string, std::uint64_t> due_timers;
  std::map<std::string, std::map<std::string, index_status>> indexes; // by type and name
  std::uint64_t partitions = 0;
  std::optional<std::uint32_t> covered;
  for (const auto& [first, each] : responses_by_hash_) {
    if (covered && each.last_hash <= *covered) // its partition has merged into an earlier one, or has split from it
      continue;
    covered = each.last_hash;
    ++partitions;
    for (const auto& index : each.indexes) {
      auto& total = indexes[index.type].try_emplace(index.name, index_status{index.name}).first->second;
      if (total.fields.empty())
        total.fields = index.fields;
      total.entries += index.entries;
      total.is_unique = index.is_unique;
      total.duplicates += index.duplicates;
      total.ready_partitions += index.is_ready ? 1 : 0;
    }
    for (const auto& [group, number] : each.rows)
      sum[group] += number;
    for (const auto& [type, number] : each.due_timers)
      due_timers[type] += number;
    if (each.paused_backup_time)
      all.paused_backup_time = each.paused_backup_time;
    all.is_backup_inconsistent = all.is_backup_inconsistent || each.is_backup_inconsistent;
  }
  for (auto& [type, each] : counts_by_type(sum, {types_.begin(), types_.end()})) {
    // These are from the last backlog scan, so they may lag behind the counts.
    each.due_timers = std::min(due_timers[type], each.timers);
    if (each.asks > 0)
      each.oldest_ask = find_oldest(type, &count_response::oldest_asks);
    if (each.promises > 0)
      each.oldest_promise = find_oldest(type, &count_response::oldest_promises);
    for (auto& [name, index] : indexes[type]) {
      index.partitions = partitions;
      each.indexes.push_back(std::move(index));
    }
    all.types.push_back(std::move(each));
  }
  return all;
}

bool count_scan::has_locks() const {
  return std::ranges::any_of(responses_by_hash_,
                             [](const auto& each) { return each.second.rows.contains(lock_group); });
}

std::optional<open_wait> count_scan::find_oldest(const std::string& type, wait_map count_response::*waits) const {
  std::optional<open_wait> oldest;
  for (const auto& [first, each] : responses_by_hash_) {
    auto found = (each.*waits).find(type);
    if (found != (each.*waits).end() && (!oldest || found->second.time < oldest->time))
      oldest = found->second;
  }
  return oldest;
}

} // namespace kommander::durable
