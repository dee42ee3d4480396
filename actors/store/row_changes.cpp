#include "actors/store/row_changes.hpp"

#include <algorithm>
#include <array>

namespace kommander::row_storage {

namespace {

constexpr std::size_t tracked_row_bytes = 160;

void enforce_size_limit(const char* what, std::size_t size, std::size_t limit) {
  if (size > limit)
    throw rejection{std::string{what} + " " + std::to_string(size) + " bytes, but the maximum is "
                    + std::to_string(limit) + "; divide the data"};
}

void put_body(rocksdb::WriteBatch& batch, const std::string& key, const row_body& body) {
  auto head = body.head();
  rocksdb::Slice whole_key{key};
  std::array parts{rocksdb::Slice{head}, body.value.empty() ? rocksdb::Slice{} : rocksdb::Slice{body.value.view()}};
  require_ok(batch.Put(rocksdb::SliceParts{&whole_key, 1}, rocksdb::SliceParts{parts.data(), 2}));
}

} // namespace

row_changes::row_metadata row_changes::metadata_of(std::string_view row_key, const std::optional<row_body>& body) {
  return body
           ? row_metadata{static_cast<std::int64_t>(body->size_at(row_key)), body->listed, body->deadline, body->queue}
           : row_metadata{};
}

/// A row that is already tracked keeps its metadata.
row_changes::row_map::iterator row_changes::track(std::string row_key, const row_metadata& stored) {
  auto [tracked, is_new] = rows_.try_emplace(std::move(row_key), tracked_row{stored});
  if (is_new)
    memory_usage_ += tracked->first.size() + tracked_row_bytes;
  return tracked;
}

std::optional<row_body> row_changes::get(const std::string& row_key) {
  if (auto known = rows_.find(row_key); known != rows_.end() && known->second.pending.is_set)
    return known->second.pending.body;
  auto stored = base_.read_row_body(row_key);
  track(row_key, metadata_of(row_key, stored));
  return stored;
}

void row_changes::iterate(const std::string& first, const std::string& end, const body_visitor& visit) const {
  auto next = rows_.lower_bound(first);
  auto keep_going = true;
  auto visit_changes_before = [&](std::string_view row_key) {
    for (; keep_going && next != rows_.end() && next->first < row_key; ++next)
      if (const auto& body = next->second.pending.body)
        keep_going = visit(next->first, *body);
  };
  base_.iterate_rows(first, end, [&](std::string_view row_key, const row_body& stored) {
    visit_changes_before(row_key);
    auto is_replaced = next != rows_.end() && next->first == row_key && next->second.pending.is_set;
    if (keep_going && !is_replaced) {
      keep_going = visit(row_key, stored);
      next = rows_.upper_bound(row_key); // the visitor may have changed rows
    }
    return keep_going;
  });
  visit_changes_before(end);
}

/// Seeks anew for each row, because the visitor may have changed any.
void row_changes::iterate_in_reverse(const std::string& first, std::string end, const body_visitor& visit) const {
  for (;;) {
    std::optional<std::string> last;
    std::optional<row_body> body;
    base_.iterate_rows_in_reverse(first, end, [&](std::string_view row_key, const row_body& stored) {
      last = row_key;
      body = stored;
      return false;
    });
    auto changed = std::make_reverse_iterator(rows_.lower_bound(end));
    while (changed != rows_.rend() && changed->first >= last.value_or(first) && !changed->second.pending.is_set)
      ++changed;
    if (changed != rows_.rend() && changed->first >= last.value_or(first)) {
      last = changed->first;
      body = changed->second.pending.body;
    }
    if (!last || (body && !visit(*last, *body)))
      return;
    end = *std::move(last);
  }
}

void row_changes::replace(row_map::iterator tracked, std::optional<row_body> body) {
  memory_usage_ += body ? body->value.size() : 0;
  undo_.emplace_back(tracked, std::exchange(tracked->second.pending, change{true, std::move(body)}));
}

void row_changes::set(std::string row_key, std::optional<row_body> body) {
  auto tracked = rows_.find(row_key);
  if (tracked == rows_.end()) {
    auto stored = metadata_of(row_key, base_.read_row_body(row_key));
    tracked = track(std::move(row_key), stored);
  }
  replace(tracked, std::move(body));
}

void row_changes::set_blind(std::string row_key, row_body body, std::optional<replaced_row> before) {
  row_metadata stated{.is_stated = true};
  if (before) {
    stated.size = static_cast<std::int64_t>(row_size(row_key, before->value_bytes));
    stated.listed = before->listed;
  }
  replace(track(std::move(row_key), stated), std::move(body));
}

void row_changes::erase_shared_blind(std::string row_key, replaced_row before, std::uint32_t limit) {
  row_metadata stated{.size = static_cast<std::int64_t>(row_size(row_key, before.value_bytes)),
                      .listed = before.listed,
                      .deadline = shared_row_limit(limit),
                      .queue = shared_rows_queue,
                      .is_stated = true};
  replace(track(std::move(row_key), stated), std::nullopt);
}

void row_changes::add_new_row(const std::string& row_key, row_body body) {
  track(row_key, {})->second.pending = {true, std::move(body)};
}

void row_changes::commit() noexcept {
  undo_.clear();
}

void row_changes::rollback() {
  for (; !undo_.empty(); undo_.pop_back()) {
    auto& [tracked, previous] = undo_.back();
    if (previous.is_set)
      tracked->second.pending = std::move(previous);
    else
      rows_.erase(tracked); // a rejected entry may have stated wrong metadata
  }
}

change_summary row_changes::add_to(rocksdb::WriteBatch& batch, const store_rules& rules) const {
  change_summary summary;
  const auto& prefix = base_.prefix;
  std::vector<std::pair<std::string, bool>> index_keys; // true: added
  std::string key;                                      // reused, to save an allocation per record
  summary.row_keys.reserve(rows_.size());
  for (const auto& [row_key, each] : rows_) {
    const auto& body = each.pending.body;
    const auto& before = each.stored;
    // Replicas group entries into different writes, so skipping a deletion on a wrong statement would make them differ.
    auto is_known_absent = before.size == 0 && !before.is_stated;
    if (!each.pending.is_set || (!body && is_known_absent))
      continue;
    auto after = metadata_of(row_key, body);
    key.assign(prefix).append(concat_key(table::rows)).append(row_key);
    body ? put_body(batch, key, *body) : require_ok(batch.Delete(key));
    if (after.listed != before.listed)
      index_keys.emplace_back(name_key(row_key), after.listed);
    auto is_rescheduled = after.deadline != before.deadline || after.queue != before.queue;
    if (before.deadline && is_rescheduled)
      index_keys.emplace_back(deadline_key(before.queue, *before.deadline, row_key), false);
    if (after.deadline && is_rescheduled) {
      index_keys.emplace_back(deadline_key(after.queue, *after.deadline, row_key), true);
      if (after.queue == 0)
        summary.deadline_keys.push_back(index_keys.back().first);
    }
    if (after.size != before.size || after.listed != before.listed) {
      auto& delta = summary.sizes[bucket_of(key_hash_of(row_key))];
      delta.size += after.size - before.size;
      auto name = std::string_view{row_key}.substr(hash_bytes);
      auto keeps_group = before.size > 0 && body && after.listed == before.listed;
      if (!keeps_group && before.size > 0)
        delta.count(rules, name, before.listed, -1);
      if (!keeps_group && body)
        delta.count(rules, name, after.listed, 1);
    }
    summary.row_keys.emplace_back(row_key, after.size - before.size);
  }
  std::ranges::sort(index_keys); // RocksDB inserts a key much faster if it follows the previous one
  for (const auto& [index_key, is_added] : index_keys) {
    key.assign(prefix).append(index_key);
    require_ok(is_added ? batch.Put(key, {}) : batch.Delete(key));
  }
  return summary;
}

// -- one entry ------------------------------------------------------------------------------------------------------

template <class Access>
auto entry_writer::track_disk_error(Access access) const {
  if (disk_error_)
    std::rethrow_exception(disk_error_);
  try {
    return access();
  } catch (...) {
    disk_error_ = std::current_exception();
    throw;
  }
}

std::optional<row> entry_writer::get(std::string_view name) const {
  auto row_key = concat_key(key_hash_, name);
  auto body = track_disk_error([&] { return changes_.get(row_key); });
  return body ? std::optional{body->at(row_key)} : std::nullopt;
}

void entry_writer::scan(const name_range& names, const row_visitor& visit) const {
  auto row_keys = row_key_range(key_hash_, names);
  std::exception_ptr visitor_error; // must not count as a disk error
  auto adapter = [&](std::string_view row_key, const row_body& body) {
    try {
      return visit(body.at(row_key));
    } catch (...) {
      visitor_error = std::current_exception();
      return false;
    }
  };
  track_disk_error([&] {
    if (names.reverse)
      changes_.iterate_in_reverse(row_keys.first, row_keys.second, adapter);
    else
      changes_.iterate(row_keys.first, row_keys.second, adapter);
  });
  if (visitor_error)
    std::rethrow_exception(visitor_error);
}

void entry_writer::charge(std::size_t size) {
  changed_bytes_ += size + row_overhead_bytes;
  enforce_size_limit("the changes of the entry have", changed_bytes_, entry_rows_bytes_max);
}

row_body entry_writer::admit(const row& next, std::uint8_t queue) {
  enforce_size_limit("the name of a row has", next.name.size(), row_name_bytes_max);
  enforce_size_limit("the value of a row has", next.value.size(), row_value_bytes_max);
  charge(next.name.size() + next.value.size());
  row_body body{next.value, next.listed, {}, queue};
  if (next.deadline)
    body.deadline = clamp_deadline(*next.deadline);
  return body;
}

void entry_writer::put_in_queue(row next, std::uint8_t queue) {
  auto body = admit(next, queue);
  track_disk_error([&] { changes_.set(concat_key(key_hash_, next.name), std::move(body)); });
}

void entry_writer::put_blind(row next, std::uint8_t queue, std::optional<replaced_row> before) {
  auto body = admit(next, queue);
  track_disk_error([&] { changes_.set_blind(concat_key(key_hash_, next.name), std::move(body), before); });
}

void entry_writer::erase_shared_blind(std::string_view name, replaced_row before, std::uint32_t limit) {
  charge(name.size());
  track_disk_error([&] { changes_.erase_shared_blind(concat_key(key_hash_, name), before, limit); });
}

void entry_writer::erase(std::string_view name) {
  charge(name.size());
  track_disk_error([&] { changes_.set(concat_key(key_hash_, name), std::nullopt); });
}

} // namespace kommander::row_storage
