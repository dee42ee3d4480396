#include "actors/partition/read/page_reader.hpp"

#include <algorithm>

namespace kommander {

namespace {

applied_page lost_page(const std::string& reason) {
  return {status::snapshot_required, {}, reason + "; follow from now on, and read the state again with a query"};
}

/// `first`: first entry at which the cursor could continue.
applied_page lost_page(const std::string& reason, log_cursor cursor, log_index first) {
  auto page = lost_page(reason);
  cursor.next = first;
  page.next = {cursor};
  return page;
}

operation_id era_at(log_index index, const feed_view& view) {
  const auto& moves = view.delivery.state().moves();
  const auto* later = moves.from(index);
  if (later == nullptr)
    return moves.last() ? moves.from(moves.last())->what.operation : operation_id{};
  auto is_creation = later->what.target == view.id && !later->what.all;
  return operation_id{later->what.operation.value() - (is_creation ? 0 : 1)};
}

std::string entry_name(log_index index, partition_id partition) {
  return "entry " + to_string(index) + " of partition " + to_string(partition);
}

hash_range owned_at(log_index index, const replicated_state& state) {
  const auto* later = state.moves().from(index);
  return later != nullptr ? later->previous_range : state.owner().owns();
}

hash_range common_keys(hash_range x, hash_range y) {
  return {std::max(x.first, y.first), std::min(x.last, y.last)};
}

/// Returns the entry that the state machine sees for a command or decision. Unset: the decision has no content.
std::optional<entry> delivered_for(const entry& logged) {
  if (logged.kind == entry_kind::command) {
    auto delivered = logged;
    delivered.origin.fingerprint = 0; // the reader may be a program of an older release
    return delivered;
  }
  auto decision = decode_decision(logged.payload);
  if (!decision || !decision->has_content)
    return std::nullopt;
  return entry{logged.index,      logged.term,      decision->ticket,   entry_kind::command, decision->type,
               decision->payload, decision->origin, decision->key_hash, logged.steady_time};
}

} // namespace

bytes page_encoder::encode(const std::vector<entry>& entries) {
  std::vector<log_index> indexes;
  for (const auto& each : entries)
    indexes.push_back(each.index);
  auto [found, is_new] = cache_.try_emplace(std::move(indexes));
  if (is_new) {
    std::string content;
    for (const auto& each : entries)
      byte_writer{content}.put(each);
    size_ += content.size();
    found->second = bytes{std::move(content)};
  }
  return found->second;
}

std::optional<applied_page> page_reader::try_complete(const feed_view& view) {
  if (!cursor_.keys.is_valid() || cursor_.stage > cursor_stage::arriving
      || (cursor_.stage >= cursor_stage::reading && !cursor_.next))
    return applied_page{status::invalid_argument, {}, "the position is invalid; use one that a feed returned"};
  if (cursor_.stage == cursor_stage::arriving)
    return arrive(view);
  if (cursor_.stage != cursor_stage::reading)
    return start(view);
  const auto& state = view.delivery.state();
  if (cursor_.next > state.last_change()) { // later entries are irrelevant to feeds and may have been compacted
    cursor_.next = std::max(cursor_.next, std::min(view.last + 1, request_.until));
    if (const auto& fence = state.owner().fence(); fence && fence->all)
      cursor_.operation = std::max(cursor_.operation, fence->operation);
    auto has_update = cursor_.operation != request_.from.operation || cursor_.next >= request_.until;
    return has_update ? std::optional{progress()} : std::nullopt;
  }
  auto first = std::max({view.first, view.delivery.record().forgotten() + 1, state.moves().forgotten() + 1});
  if (cursor_.next < first)
    return lost_page(entry_name(cursor_.next, view.id) + " has been compacted, and a feed can begin at "
                       + to_string(first) + ". Keep entries with history_bytes_max or `retain`",
                     cursor_, std::min(first, state.last_change() + 1));
  return cursor_.next >= request_.until ? std::optional{progress()} : std::nullopt;
}

/// Narrows the keys to those that the partition owns at the first entry.
std::optional<applied_page> page_reader::start(const feed_view& view) {
  const auto& state = view.delivery.state();
  auto next = cursor_.next ? cursor_.next : view.delivery.handled() + 1;
  if (next - 1 > view.delivery.handled())
    return std::nullopt;
  if (next <= state.moves().forgotten())
    return lost_page("the keys of " + entry_name(next, view.id) + " are no longer known");
  if (cursor_.stage == cursor_stage::seeking && !state.owner().served() && !state.owner().fence())
    return std::nullopt; // the keys of a split have not arrived, so their era is unknown
  auto found = cursor_;
  found.era = era_at(next, view);
  found.stage = cursor_stage::reading;
  found.next = next;
  found.routed = state.owner().is_routed();
  auto owned = found.routed ? owned_at(next, state) : cursor_.keys;
  auto seeks = cursor_.stage == cursor_stage::seeking;
  if (seeks ? !owned.contains(cursor_.keys.first) : !owned.overlaps(cursor_.keys))
    return applied_page{seeks ? status::partition_moved : status::invalid_argument,
                        {},
                        "at " + entry_name(next, view.id) + ", it owns the key hashes " + to_string(owned) + ", not "
                          + to_string(cursor_.keys)};
  found.keys = common_keys(owned, cursor_.keys);
  applied_page page{status::success, {}, {}, {found}};
  if (seeks && found.keys.last < cursor_.keys.last)
    page.next.emplace_back(cursor_).keys.first = found.keys.last + 1;
  return page;
}

std::optional<applied_page> page_reader::arrive(const feed_view& view) {
  const auto& state = view.delivery.state();
  const auto* move = state.moves().find(cursor_.operation);
  if (move == nullptr && state.owner().has_ended(cursor_.operation))
    return lost_page("partition " + to_string(view.id) + " no longer knows where the keys of operation "
                     + to_string(cursor_.operation) + " have arrived");
  if (move == nullptr || move->index > view.delivery.handled())
    return std::nullopt;
  if (cursor_.next != end_of_log && (!move->source_last_index || cursor_.next <= move->source_last_index))
    return lost_page("the merge into partition " + to_string(view.id) + " has deleted the log of partition "
                       + to_string(cursor_.source) + " before the feed has read it from entry "
                       + to_string(cursor_.next),
                     cursor_, move->source_last_index ? move->source_last_index + 1 : cursor_.next + 1);
  cursor_.era = cursor_.operation;
  cursor_.stage = cursor_stage::reading;
  cursor_.next = move->index + 1;
  cursor_.operation = {};
  cursor_.source = {};
  return progress();
}

bool page_reader::selects(const entry& next, const replicated_state& state) const {
  if (next.key_hash != any_key)
    return cursor_.keys.contains(next.key_hash);
  return cursor_.keyless && (!cursor_.routed || cursor_.keys.contains(owned_at(next.index, state).first));
}

/// Returns the cursors after a split.
std::vector<log_cursor> page_reader::split_cursor(const moving_state& leaving) const {
  auto moved = cursor_;
  moved.stage = cursor_stage::arriving;
  moved.partition = leaving.target;
  moved.next = end_of_log;
  moved.routed = leaving.routed;
  moved.operation = leaving.operation;
  moved.source = leaving.source;
  if (!leaving.routed)
    return {cursor_, moved};
  moved.keys = common_keys(cursor_.keys, leaving.range);
  std::vector<log_cursor> all{moved};
  if (cursor_.keys.first < moved.keys.first)
    all.emplace_back(cursor_).keys.last = moved.keys.first - 1;
  if (cursor_.keys.last > moved.keys.last)
    all.emplace_back(cursor_).keys.first = moved.keys.last + 1;
  return all;
}

std::optional<applied_page> page_reader::consume(std::span<const entry> entries, const feed_view& view,
                                                 page_encoder& encoder) {
  if (!next_to_read(view) || entries.empty() || cursor_.next < entries.front().index
      || cursor_.next > entries.back().index)
    return std::nullopt;
  const auto& state = view.delivery.state();
  std::vector<entry> content;
  std::uint64_t weight = 0;
  applied_page page{status::success};
  for (const auto& logged : entries.subspan(distance(entries.front().index, cursor_.next))) {
    if (logged.index >= std::min(request_.until, view.last + 1)
        || (!content.empty() && weight + logged.weight() > std::min(request_.bytes_max, feed_page_bytes)))
      break;
    auto may_deliver = logged.kind == entry_kind::command || logged.kind == entry_kind::decision;
    auto applied_as = may_deliver ? view.delivery.record().status_at(logged.index) : apply_status::not_applied;
    auto next = applied_as != apply_status::not_applied ? delivered_for(logged) : std::nullopt;
    if (applied_as != apply_status::not_applied && (!next || selects(*next, state))) {
      if (next && applied_as == apply_status::applied)
        weight += content.emplace_back(std::move(*next)).weight();
      else if (content.empty())
        return lost_page("the result of " + entry_name(logged.index, view.id)
                         + " is unknown, because the state machine has restarted without durable_state::results");
      else
        break;
    }
    cursor_.next = logged.index + 1;
    const auto* move = logged.kind == entry_kind::control ? state.moves().from(logged.index) : nullptr;
    if (move == nullptr || move->index != logged.index)
      continue;
    if (move->what.source == view.id && (!move->what.routed || move->what.range.overlaps(cursor_.keys)))
      page.next = split_cursor(move->what);
    else if (!cursor_.routed && move->what.all)
      page.merged = move->what.source;
    if (!page.next.empty() || page.merged)
      break;
  }
  if (page.next.empty() && content.empty() && !page.merged)
    return try_complete(view);
  if (page.next.empty())
    page.next = {cursor_};
  page.entries = encoder.encode(content);
  return page;
}

applied_page page_after_removal(const log_cursor& cursor, const partition_map& map) {
  auto name = "partition " + to_string(cursor.partition);
  auto has_removed = [&](const operation_info& each) {
    return each.source == cursor.partition
           && (each.kind == operation_kind::merge || each.kind == operation_kind::remove)
           && (each.phase == operation_phase::committed || each.phase == operation_phase::done);
  };
  auto found = std::ranges::find_if(map.operations, has_removed);
  if (found != map.operations.end() && found->kind == operation_kind::remove)
    return {status::unknown_partition, {}, name + " was removed with its log"};
  if (found == map.operations.end() || cursor.stage != cursor_stage::reading)
    return lost_page(name + " was removed or merged, which has deleted its log before the feed has read it", cursor,
                     end_of_log - 1);
  auto moved = cursor;
  moved.stage = cursor_stage::arriving;
  moved.partition = found->target;
  moved.next = cursor.operation == found->id ? end_of_log : cursor.next;
  moved.operation = found->id;
  moved.source = cursor.partition;
  return {status::success, {}, {}, {moved}};
}

} // namespace kommander
