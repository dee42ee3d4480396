#include "actors/durable/messaging/staging_area.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// A staging row takes no more rows at this size.
constexpr std::size_t staging_row_bytes_target = std::size_t{256} << 10;

/// Beyond the first limit rows are spilled early, which also bounds the work that a new processor inherits.
constexpr std::size_t open_staged_bytes_max = std::size_t{4} << 20, staged_bytes_max = std::size_t{16} << 20;

/// Memory of a staged row beyond its name and value.
constexpr std::size_t staged_row_overhead_bytes = 192;

/// How long an obsolete staging row waits to be overwritten, which takes one record, whereas replacing it takes four.
constexpr millis overwrite_wait{100};

} // namespace

// -- writing ----------------------------------------------------------------------------------------------------------

void staging_area::stage(std::string_view prefix, staged_row next, update& to) {
  auto target = std::ranges::find_if(
    to, [&](const group& each) { return each.name == prefix && each.size < staging_row_bytes_target; });
  if (target == to.end()) {
    target = to.insert(target, group{std::string{prefix}});
    if (auto open = open_groups(); !open.empty() && open.front().live_rows == 0)
      remove_oldest(); // frees its name for this batch
  }
  target->size += next.change.name.size() + next.change.value.value().size() + staged_row_overhead_bytes;
  target->rows.push_back(std::move(next));
}

void staging_area::write(update& added, commit_batch& to) {
  for (auto& each : added) {
    std::vector<row_change> changes;
    changes.reserve(each.rows.size());
    staging_row content{.sequence = ++last_sequence_, .oldest_message = UINT64_MAX};
    for (auto& row : each.rows) {
      if (kind_of(row.change.name) == row_kind::outbox)
        content.oldest_message = std::min(content.oldest_message, message_number(row.change.name));
      changes.push_back(std::move(row.change)); // lent, to save a copy of each name
    }
    content.rows = encode(changes);
    for (std::size_t i = 0; i < each.rows.size(); ++i)
      each.rows[i].change = std::move(changes[i]);
    each.name = choose_name(each.name, to);
    ++name_users_[each.name];
    to.staged.push_back({{io_.context->keys.first, each.name}, encode(content)});
    each.value_bytes = to.staged.back().value.size();
  }
}

std::string staging_area::choose_name(const std::string& prefix, const commit_batch& batch) {
  for (const auto& removed : batch.spills)
    if (removed.row.name.starts_with(prefix) && !std::ranges::contains(batch.staged, removed.row, &staging_write::row))
      return removed.row.name;
  for (const auto& [name, users] : name_users_)
    if (users == 0 && name.starts_with(prefix))
      return name;
  return prefix + encode_number(io_.context->random());
}

void staging_area::on_committed(update applied) {
  for (auto& each : applied) {
    auto& added = groups_.emplace_back(std::move(each));
    added.live_rows = added.rows.size();
    added.checked_at = io_.now();
    added.remove_at = added.checked_at + lifetime_;
    bytes_ += added.size;
    open_bytes_ += added.size;
    for (auto& row : added.rows) {
      row.owner = &added;
      auto position = index_.lower_bound(row.change.name);
      if (position != index_.end() && position->first == row.change.name) {
        mark_obsolete(*position->second);
        position = index_.erase(position); // its key refers to the older row
      }
      index_.emplace_hint(position, row.change.name, &row);
    }
  }
}

void staging_area::on_discarded(const update& failed) {
  for (const auto& each : failed)
    --name_users_.at(each.name);
}

// -- reading ----------------------------------------------------------------------------------------------------------

staging_area::staged_row* staging_area::find(std::string_view name) const {
  auto found = index_.find(name);
  return found != index_.end() ? found->second : nullptr;
}

bool staging_area::is_full() const noexcept {
  return bytes_ >= staged_bytes_max;
}

// -- removing ---------------------------------------------------------------------------------------------------------

void staging_area::mark_obsolete(staged_row& row) {
  if (!std::exchange(row.is_obsolete, true) && --row.owner->live_rows == 0)
    row.owner->remove_at = std::min(row.owner->remove_at, io_.now() + overwrite_wait);
}

void staging_area::spill_soon(const staged_row& row) {
  if (row.owner->remove_at == millis{0})
    return;
  for (auto& each : groups_) {
    each.remove_at = {};
    if (&each == row.owner)
      break;
  }
}

void staging_area::spill_all() {
  if (!groups_.empty())
    spill_soon(groups_.back().rows.back());
}

void staging_area::poll() {
  while (!open_groups().empty() && (open_bytes_ > open_staged_bytes_max || io_.is_due(open_groups().front().remove_at)))
    remove_oldest();
}

/// Only ever the oldest, so that a channel's stored messages precede its staged ones, and leave the outbox first.
void staging_area::remove_oldest() {
  auto& oldest = groups_.at(removing_++);
  open_bytes_ -= oldest.size;
  std::vector<std::uint32_t> kept;
  for (std::uint32_t i = 0; i < oldest.rows.size(); ++i) {
    oldest.rows[i].is_spilled = !oldest.rows[i].is_obsolete;
    if (oldest.rows[i].is_spilled)
      kept.push_back(i);
  }
  auto spilled_bytes = kept.empty() ? 0 : oldest.size;
  cleanup_.add({{io_.context->keys.first, oldest.name}, std::move(kept), oldest.value_bytes}, spilled_bytes,
               [this] { on_oldest_removed(); });
}

void staging_area::on_oldest_removed() {
  require_invariant(removing_ > 0, "staging rows are removed in order");
  const auto& oldest = groups_.front();
  for (const auto& row : oldest.rows) {
    if (auto found = index_.find(row.change.name); found->second == &row)
      index_.erase(found);
    if (row.is_spilled) {
      ++spills_;
      cleanup_.on_spilled(row.change);
    }
    on_removed_(row);
  }
  --name_users_.at(oldest.name);
  bytes_ -= oldest.size;
  --removing_;
  groups_.pop_front();
}

} // namespace kommander::durable
