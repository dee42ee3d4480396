#include "actors/store/row_changes.hpp"

#include <array>

namespace kommander::row_storage {

namespace {

constexpr std::size_t slot_bytes = 160;

void refuse_above(const char* what, std::size_t size, std::size_t most) {
  if (size > most)
    throw refused{std::string{what} + " " + std::to_string(size) + " bytes, but the maximum is " + std::to_string(most)
                  + "; divide the data"};
}

void put_body(rocksdb::WriteBatch& batch, const std::string& key, const row_body& body) {
  auto head = body.head();
  rocksdb::Slice whole_key{key};
  std::array parts{rocksdb::Slice{head}, body.value.empty() ? rocksdb::Slice{} : rocksdb::Slice{body.value.view()}};
  require_ok(batch.Put(rocksdb::SliceParts{&whole_key, 1}, rocksdb::SliceParts{parts.data(), 2}));
}

} // namespace

row_changes::facts row_changes::facts_of(std::string_view place, const std::optional<row_body>& body) {
  return body ? facts{static_cast<std::int64_t>(body->size_at(place)), body->listed, body->deadline} : facts{};
}

row_changes::slot& row_changes::note(const std::string& place, const std::optional<row_body>& stored) {
  held_bytes_ += place.size() + slot_bytes;
  return slots_.try_emplace(place, slot{facts_of(place, stored)}).first->second;
}

std::optional<row_body> row_changes::get(const std::string& place) {
  if (auto known = slots_.find(place); known != slots_.end() && known->second.pending.is_made)
    return known->second.pending.body;
  auto stored = base_.body_at(place);
  note(place, stored);
  return stored;
}

void row_changes::walk(const std::string& first, const std::string& end, const body_visitor& visit) const {
  auto next = slots_.lower_bound(first);
  auto goes_on = true;
  auto visit_changes_before = [&](std::string_view place) {
    for (; goes_on && next != slots_.end() && next->first < place; ++next)
      if (const auto& body = next->second.pending.body)
        goes_on = visit(next->first, *body);
  };
  base_.walk_rows(first, end, [&](std::string_view place, const row_body& stored) {
    visit_changes_before(place);
    auto is_replaced = next != slots_.end() && next->first == place && next->second.pending.is_made;
    if (goes_on && !is_replaced)
      goes_on = visit(place, stored);
    return goes_on;
  });
  visit_changes_before(end);
}

void row_changes::set(const std::string& place, std::optional<row_body> body) {
  auto known = slots_.find(place);
  auto& own = known != slots_.end() ? known->second : note(place, base_.body_at(place));
  held_bytes_ += body ? body->value.size() : 0;
  undo_.emplace_back(&own, std::exchange(own.pending, change{true, std::move(body)}));
}

void row_changes::add_new(const std::string& place, row_body body) {
  note(place, std::nullopt).pending = {true, std::move(body)};
}

void row_changes::keep() noexcept {
  undo_.clear();
}

void row_changes::undo() {
  for (; !undo_.empty(); undo_.pop_back())
    undo_.back().first->pending = std::move(undo_.back().second);
}

change_summary row_changes::add_to(rocksdb::WriteBatch& batch, const store_rules& rules) const {
  change_summary summary;
  const auto& prefix = base_.prefix;
  for (const auto& [place, each] : slots_) {
    const auto& body = each.pending.body;
    const auto& before = each.stored;
    if (!each.pending.is_made || (!body && before.size == 0))
      continue;
    auto after = facts_of(place, body);
    auto key = joined(prefix, table::rows, place);
    body ? put_body(batch, key, *body) : require_ok(batch.Delete(key));
    if (after.listed != before.listed)
      require_ok(after.listed ? batch.Put(prefix + name_key(place), {}) : batch.Delete(prefix + name_key(place)));
    if (before.deadline && after.deadline != before.deadline)
      require_ok(batch.Delete(prefix + deadline_key(*before.deadline, place)));
    if (after.deadline && after.deadline != before.deadline)
      require_ok(batch.Put(prefix + summary.deadline_keys.emplace_back(deadline_key(*after.deadline, place)), {}));
    if (after.size != before.size || after.listed != before.listed) {
      auto& growth = summary.sizes[bucket_of(hash_in(place))];
      growth.size += after.size - before.size;
      auto name = std::string_view{place}.substr(hash_bytes);
      auto keeps_group = before.size > 0 && body && after.listed == before.listed;
      if (!keeps_group && before.size > 0)
        growth.count(rules, name, before.listed, -1);
      if (!keeps_group && body)
        growth.count(rules, name, after.listed, 1);
    }
    summary.places.emplace_back(place, after.size - before.size);
  }
  return summary;
}

// -- one entry ------------------------------------------------------------------------------------------------------

template <class Access>
auto entry_writer::on_disk(Access access) const {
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
  auto place = joined(key_hash_, name);
  auto body = on_disk([&] { return changes_.get(place); });
  return body ? std::optional{body->at(place)} : std::nullopt;
}

void entry_writer::scan(const name_range& names, const row_visitor& visit) const {
  auto places = places_of(key_hash_, names);
  std::exception_ptr of_visitor; // is no error of the disk
  auto pass = [&](std::string_view place, const row_body& body) {
    try {
      return visit(body.at(place));
    } catch (...) {
      of_visitor = std::current_exception();
      return false;
    }
  };
  on_disk([&] { changes_.walk(places.first, places.second, pass); });
  if (of_visitor)
    std::rethrow_exception(of_visitor);
}

void entry_writer::charge(std::size_t size) {
  changed_bytes_ += size + row_overhead_bytes;
  refuse_above("the changes of the entry have", changed_bytes_, entry_rows_bytes_max);
}

void entry_writer::put(row next) {
  refuse_above("the name of a row has", next.name.size(), row_name_bytes_max);
  refuse_above("the value of a row has", next.value.size(), row_value_bytes_max);
  charge(next.name.size() + next.value.size());
  row_body body{std::move(next.value), next.listed};
  if (next.deadline)
    body.deadline = bounded(*next.deadline);
  on_disk([&] { changes_.set(joined(key_hash_, next.name), std::move(body)); });
}

void entry_writer::erase(std::string_view name) {
  charge(name.size());
  on_disk([&] { changes_.set(joined(key_hash_, name), std::nullopt); });
}

} // namespace kommander::row_storage
