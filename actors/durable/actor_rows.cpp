#include "actors/durable/actor_rows.hpp"

#include <algorithm>
#include <limits>

namespace kommander::durable {

namespace {

/// More than the encoding of a change adds to its name and value.
constexpr std::size_t change_overhead_bytes = 32;

// Maximum size of the names that one call of `erase_some` removes, and of the values that it passes.
constexpr std::size_t erased_names_bytes_max = std::size_t{64} << 10, erased_values_bytes_max = std::size_t{8} << 20;

std::size_t size_of(const row_change& x) {
  return x.name.size() + (x.value ? x.value->size() : 0) + change_overhead_bytes;
}

} // namespace

void throw_damaged(std::string_view name, const failure& why) {
  throw std::runtime_error{"a row of " + text_of(parse_name(name).value_or(row_name{}).actor)
                           + " is damaged: " + why.message};
}

template <class Access>
auto actor_rows::on_disk(Access access) const {
  try {
    return access();
  } catch (...) {
    disk_error_ = std::current_exception();
    throw;
  }
}

void actor_rows::require_disk() const {
  if (disk_error_)
    std::rethrow_exception(disk_error_);
}

std::optional<row_change> actor_rows::get(const std::string& name) const {
  if (auto changed = changes_.find(name); changed != changes_.end())
    return changed->second.value ? std::optional{changed->second} : std::nullopt;
  auto found = on_disk([&] { return stored_.get(name); });
  if (!found)
    return std::nullopt;
  auto deadline = found->deadline ? std::optional{std::chrono::floor<millis>(*found->deadline)} : std::nullopt;
  return row_change{std::move(found->name), std::move(found->value), found->listed, deadline};
}

void actor_rows::scan(const std::string& first, const std::string& end, const visitor& visit) const {
  auto next = changes_.lower_bound(first);
  auto goes_on = true;
  auto visit_changes_before = [&](const std::string& name) {
    for (; goes_on && next != changes_.end() && next->first < name; ++next)
      if (const auto& value = next->second.value)
        goes_on = visit(next->first, *value);
  };
  on_disk([&] {
    stored_.scan({.first = first, .end = end}, [&](const row& each) {
      visit_changes_before(each.name);
      if (goes_on && (next == changes_.end() || next->first != each.name))
        goes_on = visit(each.name, each.value);
      return goes_on;
    });
  });
  visit_changes_before(end);
}

void actor_rows::scan_letters(const durable_id& receiver, std::uint64_t first, const visitor& visit) const {
  scan(letter_name(receiver, first), letter_name(receiver, std::numeric_limits<std::uint64_t>::max()), visit);
}

bool actor_rows::has_letter(const durable_id& receiver, const message_mark& mark) const {
  auto found = load<letter>(letter_name(receiver, mark.number));
  return found && found->mark == mark;
}

bool actor_rows::has_other_rows() const {
  auto found = std::ranges::any_of(changes_, [](const auto& each) { return each.second.value.has_value(); });
  // An outbox has a link, and the rows of former tables and timers have their garbage row.
  for (auto kind : {row_kind::receipt, row_kind::key, row_kind::inbox, row_kind::link, row_kind::effect,
                    row_kind::dead_letter, row_kind::garbage}) {
    auto first = name(kind), end = first;
    end.back() = '\1';
    if (!found)
      scan(first, end, [&](const auto&, const auto&) { return !(found = true); });
  }
  return found;
}

void actor_rows::change(row_change next) {
  auto [place, is_new] = changes_.try_emplace(next.name);
  undo_.try_emplace(next.name, is_new ? std::nullopt : std::optional{place->second});
  size_ += size_of(next) - (is_new ? 0 : size_of(place->second));
  place->second = std::move(next);
}

std::optional<std::string> actor_rows::erase_some(const std::string& first, const std::string& end, std::size_t most) {
  std::vector<std::string> names;
  std::optional<std::string> rest;
  std::size_t names_size = 0, values_size = 0;
  scan(first, end, [&](const std::string& name, const bytes& value) {
    if (names.size() == most || names_size > erased_names_bytes_max || values_size > erased_values_bytes_max)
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

bool actor_rows::frees_space(bool state_has_shrunk) const {
  if (!state_has_shrunk
      && std::ranges::all_of(changes_, [](const auto& each) { return each.second.value.has_value(); }))
    return false;
  // Each request needs a receipt, which soon expires. A garbage row stands for rows that are about to go.
  auto counts = [](const row_change& x) {
    auto kind = static_cast<row_kind>(x.name.front());
    return !x.value || (kind != row_kind::receipt && kind != row_kind::inbox && kind != row_kind::garbage);
  };
  std::size_t freed = 0, needed = change_overhead_bytes; // a number with fewer digits is not a removal
  for (const auto& [name, each] : changes_)
    needed += each.value && counts(each) ? size_of(each) : 0;
  for (auto next = changes_.begin(); next != changes_.end() && freed < needed; ++next)
    if (auto old = counts(next->second) ? on_disk([&] { return stored_.get(next->first); }) : std::nullopt)
      freed += size_of({old->name, old->value});
  return freed >= needed;
}

void actor_rows::mark() {
  undo_.clear();
  marked_size_ = size_;
}

void actor_rows::undo() {
  for (auto& [name, before] : std::exchange(undo_, {})) {
    if (before)
      changes_[name] = std::move(*before);
    else
      changes_.erase(name);
  }
  size_ = marked_size_;
}

std::vector<row_change> actor_rows::take_changes() {
  std::vector<row_change> all;
  all.reserve(changes_.size());
  for (auto& each : std::exchange(changes_, {}))
    all.push_back(std::move(each.second));
  return all;
}

} // namespace kommander::durable
