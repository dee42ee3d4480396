// Compares index entries with states, in both directions. Entries commit with their state, so each step sees them agree
// whatever is written between the steps.
#include <algorithm>

#include "actors/durable/admin/queries.hpp"
#include "kommander/text_encoding.hpp"

namespace kommander::durable {

namespace {

/// The partition's entries wait for each step.
constexpr std::size_t checked_rows_max = 2048, mismatches_max = 100;

class index_checker {
public:
  index_checker(const application& app, const partition_rows& rows, index_state state)
    : app_{app},
      rows_{rows},
      state_{std::move(state)} {}

  /// Returns the prefixes of all rows to check, in ascending order.
  [[nodiscard]] std::set<std::string> prefixes() const {
    std::set<std::string> all;
    for (const auto& index : state_.catalog.indexes) {
      all.insert(prefix_of(index));
      all.insert(static_cast<char>(row_kind::record) + index.type + '\0');
    }
    return all;
  }

  [[nodiscard]] bool is_full() const noexcept {
    return rows_read_ >= checked_rows_max || bytes_read_ >= scanned_bytes_max
           || result.mismatches.size() >= mismatches_max;
  }

  void check(const row& listed) {
    ++rows_read_;
    auto actor = parse_name(listed.name).value_or(row_name{}).actor;
    const auto& own_rows = rows_.of(request_key::of_hash(listed.key_hash));
    if (kind_of(listed.name) == row_kind::record)
      check_state(actor, listed, own_rows);
    else
      check_entry(actor, listed.name, own_rows);
  }

  index_check result;

private:
  void check_state(const durable_id& actor, const row& record, const key_rows& own_rows) {
    ++result.actors;
    for (const auto& index : state_.catalog.indexes) {
      if (index.type != actor.type || state_.backfills.contains(index.id))
        continue;
      auto expected = expected_entries(index, actor, record);
      if (!expected && expected.error().code == status::unknown_fields) { // as after a rollback; that is no damage
        --result.actors;
        ++result.skipped;
        return;
      }
      if (!expected) {
        report(actor, index, "the state cannot be compared: " + expected.error().message);
        continue;
      }
      rows_read_ += expected->size();
      auto is_stored = [&](const std::string& name) { return own_rows.get(name).value_or(row{}).listed; };
      if (!std::ranges::all_of(*expected, is_stored))
        report(actor, index, "an entry is missing, so queries omit the actor");
    }
  }

  void check_entry(const durable_id& actor, const std::string& name, const key_rows& own_rows) {
    ++result.entries;
    auto record = own_rows.get(name_of(row_kind::record, actor));
    for (const auto& index : state_.catalog.indexes) {
      if (!name.starts_with(prefix_of(index)))
        continue;
      auto expected = record ? expected_entries(index, actor, *record) : std::vector<std::string>{};
      if (expected && !std::ranges::binary_search(*expected, name)) // `check_state` reports an unreadable state
        report(actor, index, "an entry does not match the state, so queries return the actor by mistake");
    }
  }

  failure_or<std::vector<std::string>> expected_entries(const index_definition& index, const durable_id& actor,
                                                        const row& stored) {
    bytes_read_ += stored.value.size();
    auto record = decode<actor_record>(stored.value);
    if (!record)
      return record.error();
    if (!record->state)
      return std::vector<std::string>{};
    const auto* type = app_.find(actor.type);
    if (type == nullptr)
      return failure{status::unknown_fields, unknown_type_error(actor.type, type_names(app_)).message};
    return entries_of(index, actor.name, type->state_shape(), *record->state);
  }

  void report(const durable_id& actor, const index_definition& index, std::string reason) {
    result.mismatches.push_back({actor, index.name, std::move(reason)});
  }

  const application& app_;
  const partition_rows& rows_;
  index_state state_;
  std::size_t rows_read_ = 0;
  std::size_t bytes_read_ = 0;
};

} // namespace

index_check serve_index_check(const application& app, const index_check_query& request, hash_range served,
                              const partition_rows& rows) {
  const hash_range keys{request.first_hash, std::min(request.last_hash, served.last)};
  index_checker checker{app, rows, read_index_state(rows, served, keys)};
  std::optional<std::string> rest;
  auto visit = [&](const row& each) {
    if (checker.is_full())
      rest = each.name;
    else
      checker.check(each);
    return !rest;
  };
  for (const auto& prefix : checker.prefixes()) {
    if (auto yielded = rows.list({prefix, request.first}, keys, visit))
      rest = std::move(yielded);
    if (rest)
      break;
  }
  if (rest)
    checker.result.next = to_hex(encode(index_check_query{keys.first, keys.last, *rest}).view());
  else if (keys.last < key_hash_max)
    checker.result.next = to_hex(encode(index_check_query{keys.last + 1}).view());
  return std::move(checker.result);
}

} // namespace kommander::durable
