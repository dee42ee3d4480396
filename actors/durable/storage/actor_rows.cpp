#include "actors/durable/storage/actor_rows.hpp"

#include <algorithm>
#include <limits>

namespace kommander::durable {

namespace {

// Limits for one `erase_range_limited` call: the bytes of names it removes, and of values it reads.
constexpr std::size_t erased_names_bytes_max = std::size_t{64} << 10, erased_values_bytes_max = std::size_t{8} << 20;

/// Returns what a timer's id adds to its row, including the empty trace that must then precede it.
std::size_t timer_id_bytes(const row_change& x) {
  if (!x.value || kind_of(x.name) != row_kind::timer)
    return 0;
  auto timer = decode<timer_row>(unpack_guarded(*x.value).content);
  if (!timer || timer->id == 0)
    return 0;
  return encode(timer->id).size() + (timer->trace ? 0 : encode(timer->trace).size());
}

/// A timer's id does not count, or a handler or transaction that fits its limit would fail once the cluster stores ids.
/// It takes at most 16 bytes, and the encoding of a change leaves that much of `change_overhead_bytes`.
std::size_t size_of(const row_change& x) {
  return x.name.size() + (x.value ? x.value->size() : 0) - timer_id_bytes(x) + change_overhead_bytes;
}

/// The changes from `next` to `end` are those within `names`, in the order of the scan.
template <class Iterator>
void merge_with_changes(const key_rows& stored, const name_range& names, Iterator next, Iterator end,
                        const actor_rows::visitor& visit) {
  auto keep_going = true;
  auto visit_change = [&] {
    if (const auto& value = next->second.value)
      keep_going = visit(next->first, *value);
    ++next;
  };
  stored.scan(names, [&](const row& each) {
    while (keep_going && next != end && (names.reverse ? next->first > each.name : next->first < each.name))
      visit_change();
    if (keep_going && (next == end || next->first != each.name))
      keep_going = visit(each.name, each.value);
    return keep_going;
  });
  while (keep_going && next != end)
    visit_change();
}

} // namespace

void throw_corrupt_row(std::string_view name, const failure& error) {
  auto kind = kind_of(name);
  if (kind == row_kind::last_batch || kind == row_kind::receipts || kind == row_kind::index_state
      || is_staging_row(name))
    throw std::runtime_error{"a shared row of the partition is damaged: " + error.message};
  throw std::runtime_error{"a row of " + describe_actor(parse_name(name).value_or(row_name{}).actor)
                           + " is damaged: " + error.message};
}

void scan_changed_rows(const key_rows& stored, const change_map& changes, const name_range& names,
                       const actor_rows::visitor& visit) {
  if (names.first >= names.end)
    return;
  auto first = changes.lower_bound(names.first);
  auto end = changes.lower_bound(names.end);
  if (names.reverse)
    merge_with_changes(stored, names, std::make_reverse_iterator(end), std::make_reverse_iterator(first), visit);
  else
    merge_with_changes(stored, names, first, end, visit);
}

template <class Access>
auto actor_rows::track_disk_error(Access access) const {
  try {
    return access();
  } catch (...) {
    disk_error_ = std::current_exception();
    throw;
  }
}

void actor_rows::rethrow_disk_error() const {
  if (disk_error_)
    std::rethrow_exception(disk_error_);
}

std::optional<row_change> actor_rows::get(const std::string& name) const {
  if (auto changed = changes_.find(name); changed != changes_.end())
    return changed->second.value ? std::optional{changed->second} : std::nullopt;
  auto found = track_disk_error([&] { return stored_rows_.get(name); });
  if (!found)
    return std::nullopt;
  auto deadline = found->deadline ? std::optional{std::chrono::floor<millis>(*found->deadline)} : std::nullopt;
  return row_change{std::move(found->name), std::move(found->value), found->listed, deadline};
}

void actor_rows::scan(const std::string& first, const std::string& end, const visitor& visit) const {
  scan({.first = first, .end = end}, visit);
}

void actor_rows::scan(const name_range& names, const visitor& visit) const {
  track_disk_error([&] { scan_changed_rows(stored_rows_, changes_, names, visit); });
}

bool actor_rows::had_row(const std::string& prefix) const {
  auto end = prefix;
  ++end.back();
  auto found = false;
  stored_rows_.scan({.first = prefix, .end = end}, [&](const row&) {
    found = true;
    return false;
  });
  return found;
}

void actor_rows::scan_outbox(const durable_id& receiver, std::uint64_t first, const visitor& visit) const {
  scan(envelope_row_name(receiver, first), envelope_row_name(receiver, std::numeric_limits<std::uint64_t>::max()),
       visit);
}

bool actor_rows::has_envelope(const durable_id& receiver, const message_position& position) const {
  auto found = load<envelope>(envelope_row_name(receiver, position.number));
  return found && (position.id == 0 || found->position == position);
}

void actor_rows::scan(row_kind kind, const visitor& visit) const {
  auto first = name(kind), end = first;
  end.back() = '\1';
  scan(first, end, visit);
}

void actor_rows::change(row_change next) {
  auto [it, is_new] = changes_.try_emplace(next.name);
  undo_.try_emplace(it->first, is_new ? std::nullopt : std::optional{it->second});
  changed_bytes_ += size_of(next) - (is_new ? 0 : size_of(it->second));
  it->second = std::move(next);
}

std::optional<std::string> actor_rows::erase_range_limited(const std::string& first, const std::string& end,
                                                           std::size_t limit) {
  std::vector<std::string> names;
  std::optional<std::string> rest;
  std::size_t names_size = 0, values_size = 0;
  scan(first, end, [&](const std::string& name, const bytes& value) {
    if (names.size() == limit || names_size > erased_names_bytes_max || values_size > erased_values_bytes_max)
      rest = name;
    else
      names.push_back(name);
    names_size += name.size();
    values_size += value.size();
    return !rest;
  });
  for (auto& each : names)
    erase(std::move(each));
  return rest;
}

bool actor_rows::frees_space(std::size_t state_before, std::size_t state_after) const {
  // Every input needs a receipt, which soon expires, and a garbage row stands for rows about to be removed.
  // The history is bounded, and must not keep a handler from freeing space.
  auto is_counted = [](const row_change& x) {
    auto kind = static_cast<row_kind>(x.name.front());
    return kind != row_kind::history
           && (!x.value || (kind != row_kind::receipt && kind != row_kind::inbox && kind != row_kind::garbage));
  };
  if (state_after >= state_before
      && std::ranges::none_of(changes_, [&](const auto& x) { return !x.second.value && is_counted(x.second); }))
    return false;
  auto freed = state_before;
  auto needed = state_after + change_overhead_bytes; // a number with fewer digits is not a removal
  for (const auto& [name, each] : changes_)
    needed += each.value && is_counted(each) ? size_of(each) : 0;
  for (auto next = changes_.begin(); next != changes_.end() && freed < needed; ++next) {
    auto is_new_message = kind_of(next->first) == row_kind::outbox && next->second.value;
    if (!is_counted(next->second) || is_new_message)
      continue;
    if (auto old = track_disk_error([&] { return stored_rows_.get(next->first); }))
      freed += size_of({old->name, old->value});
  }
  return freed >= needed;
}

void actor_rows::set_savepoint() {
  undo_.clear();
  savepoint_size_ = changed_bytes_;
}

void actor_rows::rollback() {
  for (auto& [name, before] : std::exchange(undo_, {})) {
    auto changed = changes_.find(name);
    if (before)
      changed->second = std::move(*before);
    else
      changes_.erase(changed);
  }
  changed_bytes_ = savepoint_size_;
}

} // namespace kommander::durable
