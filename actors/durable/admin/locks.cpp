#include "actors/durable/admin/locks.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/store/partition_access.hpp"

namespace kommander::durable {

namespace {

/// A decision usually takes one more commit.
constexpr millis lock_pause_min{2}, lock_pause_max{250};

/// Leaves out the intents of actors that were only read.
void for_each_lock(const partition_rows& rows, hash_range keys,
                   const std::function<void(const std::string& name, const intent_row&)>& visit) {
  auto visit_row = [&](const row& each) {
    if (kind_of(each.name) == row_kind::intent)
      if (auto intent = decode<intent_row>(each.value); intent && intent->record)
        visit(each.name, *intent);
    return true;
  };
  const auto& first_rows = rows.of(request_key::of_hash(keys.first));
  if (keys.first == keys.last)
    return first_rows.scan({lock_group}, visit_row);
  const auto& deadlines = dynamic_cast<const row_storage::deadline_reader&>(first_rows);
  for (std::optional cursor{row_storage::deadline_cursor{transaction_index_key()}}; cursor;) {
    auto page = deadlines.scan_deadlines(static_cast<std::uint8_t>(due_queue::waits), keys, *cursor, steady_time_max);
    std::ranges::for_each(page.rows, visit_row);
    cursor = std::move(page.next);
  }
}

std::string describe_stalled(const listed_locks::value_type& lock, std::string_view consequence) {
  return fmt::format("{} is locked by a transaction of {}, which may have committed, so {}; check the findings, and "
                     "retry",
                     describe_actor(lock.first), describe_actor(lock.second.receiver), consequence);
}

} // namespace

// -- at a partition ---------------------------------------------------------------------------------------------------

bool asks_for_locks(const list_query& request) {
  return !request.prefixes.empty() && kind_of(request.prefixes.front()) == row_kind::intent;
}

list_response list_locks(const list_query& request, hash_range served, const partition_rows& rows) {
  list_response found{.last_hash = std::min(request.last_hash, served.last)};
  for_each_lock(rows, {request.first_hash, found.last_hash}, [&](const std::string& name, const intent_row& intent) {
    auto has_prefix = [&](const std::string& prefix) { return name.starts_with(prefix); };
    if (name >= request.first && std::ranges::any_of(request.prefixes, has_prefix)) {
      auto& lock = found.rows.emplace_back(name).problem.emplace();
      lock.id = std::to_string(intent.id);
      lock.receiver = intent.coordinator;
    }
  });
  std::ranges::sort(found.rows, {}, &listed_row::name);
  if (auto limit = std::clamp<std::size_t>(request.limit, 1, inspection_page_max); found.rows.size() > limit) {
    found.rest = found.rows[limit].name;
    found.is_full = true;
    found.rows.resize(limit);
  }
  return found;
}

void count_locks(hash_range served, const partition_rows& rows, row_counts& counts) {
  for_each_lock(rows, served, [&](const std::string&, const intent_row&) { ++counts[lock_group]; });
}

// -- at the inspector -------------------------------------------------------------------------------------------------

lock_scan::lock_scan(list_query request, const std::vector<hash_range>& keys, millis patience, const partition_map& map)
  : request_{std::move(request)},
    partitions_{detail::partition_ranges(map)},
    patience_{patience} {
  start_round(keys);
}

void lock_scan::start_round(const std::vector<hash_range>& keys) {
  for (auto partition : partitions_) {
    hash_range hull{key_hash_max, 0};
    for (auto each : keys)
      if (each.overlaps(partition))
        hull = {std::min(hull.first, each.first), std::max(hull.last, each.last)};
    if (hull.first <= hull.last)
      add_query({std::max(hull.first, partition.first), std::min(hull.last, partition.last)}, request_.first);
  }
}

void lock_scan::add_query(hash_range keys, const std::string& first) {
  waiting_.push_back({keys, list_query{request_.prefixes, first, {}, request_.limit, keys.first, keys.last}});
  ++open_queries_;
}

std::optional<scan_query> lock_scan::next() {
  if (waiting_.empty())
    return std::nullopt;
  auto first = std::move(waiting_.front());
  waiting_.pop_front();
  return first;
}

void lock_scan::on_response(const scan_query& sent, list_response found) {
  if (found.last_hash < sent.keys.last)
    add_query({found.last_hash + 1, sent.keys.last}, std::get<list_query>(sent.body).first);
  if (found.rest)
    add_query({sent.keys.first, found.last_hash}, *found.rest);
  for (auto& each : found.rows)
    if (auto name = parse_name(each.name); name && each.problem) // a leader of Kommander 0.11 identifies no intent
      seen_.emplace(std::move(name->actor), *std::move(each.problem));
  if (--open_queries_ == 0)
    finish_round();
}

void lock_scan::finish_round() {
  if (pause_ != millis{0})
    std::erase_if(seen_, [this](const auto& each) {
      auto earlier = awaited_.find(each.first);
      return earlier == awaited_.end() || earlier->second.id != each.second.id;
    });
  awaited_ = std::exchange(seen_, {});
  if (awaited_.empty() || patience_ <= millis{0})
    return;
  std::vector<hash_range> keys;
  for (const auto& [actor, lock] : awaited_)
    keys.push_back({hash_of(actor), hash_of(actor)});
  start_round(keys);
  pause_ = std::clamp(2 * pause_, lock_pause_min, lock_pause_max);
  patience_ -= pause_;
  waiting_.front().delay = pause_; // only one, or the pauses of many partitions would add up
}

actor_details mark_stalled(const listed_locks& stalled, const show_actor& request, actor_details found) {
  if (auto lock = stalled.find(request.actor); lock != stalled.end())
    found.state_error +=
      (found.state_error.empty() ? "" : ". Also, ") + describe_stalled(*lock, "this view may be outdated");
  return found;
}

actor_summaries mark_stalled(const listed_locks& stalled, const show_states& request, actor_summaries found) {
  actor_summaries marked;
  auto next = found.actors.begin();
  for (const auto& name : request.names) {
    auto* stored = next != found.actors.end() && next->name == name ? &*next++ : nullptr;
    if (auto lock = stalled.find({request.type, name}); lock != stalled.end())
      marked.actors.push_back({.name = name, .state_error = describe_stalled(*lock, "its state is unknown")});
    else if (stored != nullptr)
      marked.actors.push_back(std::move(*stored));
  }
  return marked;
}

failure_or<actor_page> mark_stalled(const listed_locks& stalled, const list_actors& request, actor_page found) {
  for (const auto& lock : stalled) {
    const auto& name = lock.first.name;
    if (name > request.after && (!found.next || name < *found.next) && !std::ranges::binary_search(found.names, name))
      return failure{status::lock_conflict, describe_stalled(lock, "the list may lack that actor")};
  }
  return found;
}

} // namespace kommander::durable
