#include "actors/durable/index/definitions.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/durable/schema/index_fields.hpp"
#include "actors/durable/schema/trim.hpp"

namespace kommander::durable {

namespace {

/// Reads the indexed fields of an encoded state, without decoding the others.
class field_reader {
public:
  explicit field_reader(std::string_view state) : in_{state} {}

  /// Unset if the state lacks the field.
  failure_or<std::optional<field_values>> read(const detail::shape& state, const std::vector<std::uint32_t>& path) {
    const auto* field = seek(state, path);
    std::optional<field_values> values;
    if (field != nullptr)
      values = read_values(*field);
    if (!in_.ok())
      return in_.finish().value();
    return values;
  }

private:
  using form = detail::shape::form;

  const detail::shape* seek(const detail::shape& state, const std::vector<std::uint32_t>& path) {
    const auto* current = &state;
    for (auto position : path) {
      auto stored = in_.begin_struct(current->name);
      if (position >= stored)
        return nullptr;
      if (current->is != form::structure || position >= current->parts.size()) {
        in_.expect_known("field", position + 1, current->parts.size());
        in_.fail("the index names a field that this release lacks");
        return nullptr;
      }
      for (std::size_t i = 0; i < position; ++i)
        skip(current->parts[i].source());
      current = &current->parts[position].source();
    }
    return current;
  }

  field_values read_values(const detail::shape& field) {
    if (!has_elements(field))
      return {read_value(field)};
    field_values values;
    for (auto count = in_.get_count(); count > 0 && in_.ok(); --count)
      values.push_back(read_value(field.parts.front().source()));
    std::ranges::sort(values);
    values.erase(std::unique(values.begin(), values.end()), values.end());
    return values;
  }

  std::string read_value(const detail::shape& type) {
    std::string value;
    if (type.is == form::text)
      detail::put_ordered_text(value, in_.get_text());
    else if (type.target != nullptr) // a `ref`, whose empty name is trimmed
      detail::put_ordered_text(value, in_.get_count() > 0 ? in_.get_text() : "");
    else if (type.is == form::integer && type.min < 0)
      detail::put_ordered(value, in_.get_signed(INT64_MIN, INT64_MAX));
    else if (type.is == form::integer || type.is == form::flag)
      detail::put_ordered(value, in_.get_unsigned());
    else
      in_.fail("the index names a field whose type cannot be indexed");
    return value;
  }

  void skip(const detail::shape& type) {
    switch (type.is) {
      case form::timestamp: in_.get_fixed(); [[fallthrough]];
      case form::flag:
      case form::integer: in_.get_unsigned(); break;
      case form::real: in_.get_fixed(type.size); break;
      case form::text: in_.get_text(); break;
      case form::table: skip(detail::shape_of<detail::table_head>()); break;
      case form::structure: skip_struct(type); break;
      case form::pair:
      case form::tuple: skip_parts(type, type.parts.size()); break;
      case form::variant: skip_alternative(type); break;
      default: // an optional has 0 or 1 element
        for (auto count = in_.get_count(); count > 0 && in_.ok(); --count)
          skip_parts(type, type.parts.size());
    }
  }

  void skip_parts(const detail::shape& type, std::size_t count) {
    for (std::size_t i = 0; i < count && in_.ok(); ++i)
      skip(type.parts[i].source());
  }

  void skip_struct(const detail::shape& type) {
    auto outer = in_.at;
    auto stored = in_.begin_struct(type.name);
    in_.expect_known("field", stored, type.parts.size());
    skip_parts(type, std::min(stored, type.parts.size()));
    in_.at = outer;
  }

  void skip_alternative(const detail::shape& type) {
    auto alternative = in_.get_unsigned(type.parts.size() - 1);
    if (in_.ok())
      skip(type.parts[alternative].source());
  }

  detail::value_reader in_;
};

index_definition define_index(const detail::index_declaration& declared) {
  auto fields = resolve_fields(declared);
  index_definition index{0, declared.type, declared.name, digest_of(declared), {}, declared.is_unique};
  auto initial = default_value(declared.state_shape());
  for (auto& field : fields) {
    auto defaults = field_reader{initial.view()}.read(declared.state_shape(), field.path);
    if (!defaults)
      throw invalid_argument("the index " + index.full_name() + " is invalid: " + defaults.error().message);
    index.fields.push_back({std::move(field.path), defaults->value(), field.is_text()});
  }
  return index;
}

failure index_limit_error(const index_definition& index, const std::string& actor, const std::string& excess) {
  return {status::payload_too_large,
          fmt::format("in the index {}, {} has {}", index.name, describe_actor({index.type, actor}), excess)};
}

/// Otherwise all actors that have not set the key yet would collide. One empty string among others is an ordinary value.
bool has_only_empty_text(const index_definition& index, std::string_view values) {
  auto has_text = false;
  for (const auto& field : index.fields) {
    has_text = has_text || field.is_text;
    if (!field.is_text)
      detail::take_ordered_number(values);
    else if (!detail::take_ordered_text(values).empty())
      return false;
  }
  return has_text;
}

} // namespace

const index_definition* index_catalog::find(std::uint64_t id) const noexcept {
  auto found = std::ranges::find(indexes, id, &index_definition::id);
  return found != indexes.end() ? &*found : nullptr;
}

const index_definition* index_catalog::find(std::string_view type, std::string_view name) const noexcept {
  auto found = std::ranges::find_if(indexes, [&](const auto& each) { return each.name == name && each.type == type; });
  return found != indexes.end() ? &*found : nullptr;
}

std::vector<index_definition> define_indexes(const std::vector<detail::durable_type>& types) {
  std::vector<index_definition> all;
  for (const auto& type : types)
    for (const auto* declared : type.indexes)
      all.push_back(define_index(*declared));
  return all;
}

index_catalog apply_release(index_catalog current, const std::vector<index_definition>& declared,
                            const std::set<std::string>& retired_names, hlc_timestamp now, millis salvage_time) {
  auto after_salvage = static_cast<std::uint64_t>(salvage_time.count() + 1) << hlc_timestamp::counter_bits;
  auto next_version = [&] { return current.version = std::max({current.version + 1, now.time, after_salvage}); };
  const index_catalog own{0, declared};
  auto is_dropped = [&](const index_definition& stored) {
    if (const auto* same = own.find(stored.type, stored.name)) // only `replace_schema` lets a definition change
      return same->digest != stored.digest;
    return retired_names.contains(stored.full_name()) || retired_names.contains(stored.type);
  };
  if (std::erase_if(current.indexes, is_dropped) > 0)
    next_version();
  for (auto& index : current.indexes)
    if (index.needs_rebuild(salvage_time))
      index.id = next_version();
  for (auto index : declared) {
    if (current.find(index.type, index.name) != nullptr)
      continue;
    index.id = next_version();
    current.indexes.push_back(std::move(index));
  }
  return current;
}

// -- entries ----------------------------------------------------------------------------------------------------------

failure_or<std::vector<field_values>> values_of(const index_definition& index, const detail::shape& type,
                                                const bytes& state) {
  std::vector<field_values> values;
  for (const auto& field : index.fields) {
    auto stored = field_reader{state.view()}.read(type, field.path);
    if (!stored)
      return stored.error();
    values.push_back(std::move(*stored).value_or(field.defaults));
  }
  return values;
}

failure_or<std::vector<std::string>> entries_of(const index_definition& index, const std::string& actor,
                                                const std::vector<field_values>& values) {
  if (std::ranges::any_of(values, &field_values::empty))
    return std::vector<std::string>{};
  const auto prefix = prefix_of(index);
  const auto count_max = index.is_unique ? unique_entries_max : index_entries_max;
  std::vector<std::string> entries{prefix};
  for (const auto& field : values) {
    if (auto count = entries.size() * field.size(); count > count_max)
      return index_limit_error(
        index, actor,
        fmt::format("at least {} entries, but the maximum is {}; index fewer elements", count, count_max));
    std::vector<std::string> longer;
    for (const auto& leading : entries) {
      for (const auto& value : field) {
        if (auto size = leading.size() - prefix.size() + value.size(); size > index_value_bytes_max)
          return index_limit_error(index, actor,
                                   fmt::format("values of at least {} bytes, but the maximum is {}; index a prefix or "
                                               "a hash instead",
                                               size, index_value_bytes_max));
        longer.push_back(leading + value);
      }
    }
    entries = std::move(longer);
  }
  if (index.is_unique)
    std::erase_if(entries,
                  [&](std::string_view each) { return has_only_empty_text(index, each.substr(prefix.size())); });
  std::size_t total = 0;
  for (auto& entry : entries) {
    entry += '\0' + actor + '\0';
    total += entry.size() + change_overhead_bytes;
  }
  if (total > index_entries_bytes_max)
    return index_limit_error(
      index, actor,
      fmt::format("entries of {} bytes in all, but the maximum is {}; index fewer or shorter values", total,
                  index_entries_bytes_max));
  return entries;
}

failure_or<std::vector<std::string>> entries_of(const index_definition& index, const std::string& actor,
                                                const detail::shape& type, const bytes& state) {
  auto values = values_of(index, type, state);
  return values ? entries_of(index, actor, *values) : values.error();
}

failure_or<std::vector<row_change>> index_changes(const index_definition& index, const std::string& actor,
                                                  const detail::shape& type, const std::optional<bytes>& before,
                                                  const bytes& after) {
  const std::vector<field_values> none{field_values{}};
  auto old_values = before ? values_of(index, type, *before) : none;
  if (!old_values)
    return old_values.error();
  auto new_values = values_of(index, type, after);
  if (!new_values)
    return new_values.error();
  std::vector<row_change> changes;
  // This comes first, so that an actor that had exceeded a limit before the index existed can still change other fields.
  if (*old_values == *new_values)
    return changes;
  auto added = entries_of(index, actor, *new_values);
  if (!added)
    return added.error();
  // A state beyond a limit has never had entries.
  auto stored = entries_of(index, actor, *old_values);
  auto removed = stored ? *std::move(stored) : std::vector<std::string>{};
  for (const auto& name : removed)
    if (!std::ranges::binary_search(*added, name))
      changes.push_back({name});
  for (auto& name : *added)
    if (!std::ranges::binary_search(removed, name))
      changes.push_back({.name = std::move(name), .value = bytes{}, .listed = true});
  return changes;
}

std::vector<claim_change> claim_changes(const index_catalog& catalog, const change_map& changes) {
  std::vector<claim_change> found;
  for (const auto& index : catalog.indexes) {
    if (!index.is_unique)
      continue;
    const auto prefix = prefix_of(index);
    for (auto next = changes.lower_bound(prefix); next != changes.end() && next->first.starts_with(prefix); ++next)
      found.push_back({static_cast<char>(row_kind::claim) + next->first.substr(1), !next->second.value});
  }
  return found;
}

std::string prefix_of(const index_definition& index, row_kind kind) {
  return static_cast<char>(kind) + index.type + '\0' + encode_number(index.id);
}

std::string_view actor_at(std::string_view position) {
  position.remove_suffix(position.empty() ? 0 : 1);
  return position.substr(position.rfind('\0') + 1);
}

std::string end_of_prefix(std::string prefix) {
  prefix.erase(prefix.find_last_not_of('\xff') + 1);
  if (!prefix.empty())
    prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

} // namespace kommander::durable
