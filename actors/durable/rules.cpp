// The replica's side: applies commit batches, and serves receipt checks. It runs no handlers.
#include <spdlog/fmt/fmt.h>

#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/admin/leftovers.hpp"
#include "actors/durable/runtime.hpp"
#include "actors/durable/storage/staging_rows.hpp"
#include "actors/store/partition_access.hpp"

namespace kommander::durable {

namespace {

/// An administrator can propose anything, so a malformed entry is rejected instead of stopping the partition. That
/// includes unknown fields, so a new field needs a new state machine version: see docs/internals/formats.md.
template <class T>
T decode_or_reject(const bytes& data, const char* what) {
  auto found = decode<T>(data);
  if (!found)
    throw rejection{std::string{what} + " is not from a durable actor (" + found.error().message
                    + "); send messages through a handle"};
  return std::move(found).value();
}

row to_row(row_change change) {
  if (change.deadline) // a larger number would overflow
    change.deadline = std::clamp(*change.deadline, millis{0}, std::chrono::floor<millis>(steady_time_max));
  return {std::move(change.name), std::move(change.value).value_or(bytes{}), change.listed, change.deadline};
}

void apply_change(row_change& change, row_storage::partition_writer& rows) {
  if (!change.value)
    return rows.erase(change.name);
  auto queue = rows.version() >= 2 ? queue_of(change.name) : due_queue::timers;
  rows.put_in_queue(to_row(std::move(change)), static_cast<std::uint8_t>(queue));
}

void apply_cleanup(std::vector<cleanup_change>& changes, row_storage::partition_writer& rows) {
  for (auto& [change, expected] : changes) {
    rows.select(hash_of_row(change.name));
    if (auto stored = rows.get(change.name); !expected || expected == (stored ? hash64(stored->value.view()) : 0))
      apply_change(change, rows);
  }
}

// -- commit batches ---------------------------------------------------------------------------------------------------

void select_shared(const shared_row_id& id, row_storage::partition_writer& rows) {
  if (id.key_hash > key_hash_max)
    throw rejection{"a shared row has an invalid key hash"};
  rows.select(id.key_hash);
}

void apply_shared(shared_change change, row_storage::partition_writer& rows) {
  select_shared(change.row, rows);
  if (!change.value)
    return rows.erase(change.row.name);
  auto is_listed = kind_of(change.row.name) == row_kind::index_state;
  rows.put_in_queue({.name = std::move(change.row.name),
                     .value = *std::move(change.value),
                     .listed = is_listed,
                     .deadline = row_storage::shared_row_limit(change.limit)},
                    row_storage::shared_rows_queue);
}

std::vector<row_change> staged_rows_of(const staging_row& content) {
  return decode_or_reject<std::vector<row_change>>(content.rows, "the staging row");
}

/// A split may still be rolled back, so the rows above `last_hash` stay in the staging row until the store limits it.
void spill_inherited(row stored, std::uint32_t last_hash, row_storage::partition_writer& rows) {
  auto content = decode_or_reject<staging_row>(stored.value, "the staging row");
  std::vector<row_change> fenced;
  for (auto& change : staged_rows_of(content)) {
    auto hash = hash_of_row(change.name);
    if (!keys_of_staging_row(stored).contains(hash))
      continue;
    rows.select(hash);
    if (hash <= last_hash)
      apply_change(change, rows);
    else
      fenced.push_back(std::move(change));
  }
  if (fenced.empty())
    return;
  content.rows = encode(fenced);
  stored.value = encode(content);
  rows.select(stored.key_hash);
  rows.put_in_queue(std::move(stored), row_storage::shared_rows_queue);
}

void erase_obsolete(const spill& next, std::uint32_t last_hash, row_storage::partition_writer& rows) {
  if (!is_staging_row(next.row.name))
    throw rejection{"the commit batch spills a row that is no staging row"};
  row_storage::replaced_row before{.value_bytes = std::min<std::size_t>(next.value_bytes, row_value_bytes_max),
                                   .listed = kind_of(next.row.name) == row_kind::staged_messages};
  rows.erase_shared_blind(next.row.name, before, last_hash);
}

void apply_spill(const spill& next, std::uint32_t last_hash, row_storage::partition_writer& rows) {
  select_shared(next.row, rows);
  if (next.kept && next.kept->empty())
    return erase_obsolete(next, last_hash, rows);
  auto stored = rows.get(next.row.name);
  if (!stored || !is_staging_row(stored->name))
    throw rejection{"the commit batch spills a staging row that does not exist"};
  rows.erase(stored->name);
  if (!next.kept)
    return spill_inherited(*std::move(stored), last_hash, rows);
  auto staged = staged_rows_of(decode_or_reject<staging_row>(stored->value, "the staging row"));
  for (auto position : *next.kept) {
    if (position >= staged.size())
      throw rejection{"the commit batch spills a row that is not staged"};
    auto change = staged[position];
    rows.select(hash_of_row(change.name));
    apply_change(change, rows);
  }
}

/// Reads one record of the batch. Returns an error if the leader's cache is wrong about it.
std::optional<std::string> check_sample(const commit_batch& batch, row_storage::partition_writer& rows) {
  if (batch.records.empty())
    return std::nullopt;
  const auto& sample = batch.records[batch.id / 2 % batch.records.size()]; // ids are odd
  rows.select(hash_of_row(sample.name));
  auto size = rows.get(sample.name).value_or(row{}).value.size();
  if (size == sample.replaced_bytes)
    return std::nullopt;
  return fmt::format("the leader has cached a record with {} bytes, but the store had {}; run kommanderctl check",
                     sample.replaced_bytes, size);
}

/// After a mismatch, none of the stated sizes is trusted.
void apply_records(commit_batch& batch, bool has_mismatch, row_storage::partition_writer& rows) {
  bytes values{std::move(batch.record_values)};
  std::size_t offset = 0;
  for (auto& [name, value_bytes, replaced_bytes] : batch.records) {
    if (value_bytes > values.size() - offset)
      throw rejection{"the commit batch lacks the value of a record"};
    std::optional<row_storage::replaced_row> before;
    if (replaced_bytes != 0)
      before = {.value_bytes = std::min<std::size_t>(replaced_bytes, row_value_bytes_max), .listed = true};
    rows.select(hash_of_row(name));
    row record{.name = std::move(name), .value = values.slice(offset, value_bytes), .listed = true};
    offset += value_bytes;
    if (has_mismatch)
      rows.put(std::move(record));
    else
      rows.put_blind(std::move(record), 0, before);
  }
}

bytes apply_batch(const entry& next, row_storage::partition_writer& rows) {
  auto batch = decode_or_reject<commit_batch>(next.payload, "the entry");
  auto last_batch = last_batch_row(next.key_hash);
  auto stored = rows.get(last_batch.name);
  if (batch.previous != (stored ? decode_or_reject<std::uint64_t>(stored->value, "the last batch's id") : 0))
    throw rejection{"the commit batch does not follow the last applied one"};
  apply_shared({last_batch, encode(batch.id)}, rows);
  // Not a rejection: if only this replica were wrong, it would reject all later batches too.
  auto mismatch = check_sample(batch, rows);
  apply_records(batch, mismatch.has_value(), rows);
  for (auto& change : batch.inserts) {
    auto queue = static_cast<std::uint8_t>(queue_of(change.name));
    rows.select(hash_of_row(change.name));
    rows.put_blind(to_row(std::move(change)), queue, std::nullopt);
  }
  for (auto& change : batch.changes) {
    rows.select(hash_of_row(change.name));
    apply_change(change, rows);
  }
  for (const auto& each : batch.spills)
    apply_spill(each, next.key_hash, rows);
  apply_cleanup(batch.cleanup, rows);
  for (auto& change : batch.shared)
    apply_shared(std::move(change), rows);
  for (auto& [id, value] : batch.staged) {
    select_shared(id, rows);
    auto limit = row_storage::shared_row_limit(next.key_hash);
    auto is_listed = kind_of(id.name) == row_kind::staged_messages;
    rows.put_blind({.name = std::move(id.name), .value = std::move(value), .listed = is_listed, .deadline = limit},
                   row_storage::shared_rows_queue, std::nullopt);
  }
  return bytes{std::move(mismatch).value_or("")};
}

/// The only changes that bypass the processor. It neither caches these rows nor replaces them without a read.
void apply_redactions(const entry& next, row_storage::partition_writer& rows) {
  auto content = decode_or_reject<cleanup_entry>(next.payload, "the entry");
  for (const auto& [change, expected] : content.changes) {
    auto kind = kind_of(change.name);
    if (expected.value_or(0) == 0 || (kind != row_kind::key && kind != row_kind::result && kind != row_kind::history))
      throw rejection{"only a commit batch may change this row"};
  }
  apply_cleanup(content.changes, rows);
}

// -- entries of rules versions 1 and 2 --------------------------------------------------------------------------------

void apply_write_set(const entry& next, const bytes& payload, row_storage::partition_writer& rows) {
  auto writes = decode_or_reject<write_set>(payload, "the entry");
  auto record = rows.get(writes.record);
  auto version = record ? decode_or_reject<actor_record>(record->value, "the stored record").version : 0;
  if (version == writes.after)
    return;
  if (version != writes.before)
    throw rejection{"another write set has changed the actor"};
  if (time_of(next.time) > writes.deadline)
    throw rejection{"the write set has missed its deadline"};
  for (auto& change : writes.changes)
    apply_change(change, rows);
}

void apply_old_entry(const entry& next, row_storage::partition_writer& rows) {
  auto has_cleanup = rows.version() >= 2 && (next.type == cleanup_type || next.type == combined_type);
  auto content =
    has_cleanup ? decode_or_reject<cleanup_entry>(next.payload, "the entry") : cleanup_entry{{}, next.payload};
  if (!has_cleanup || !content.writes.empty())
    apply_write_set(next, content.writes, rows);
  apply_cleanup(content.changes, rows);
}

// -- dispatch ---------------------------------------------------------------------------------------------------------

bytes apply_entry(const entry& next, entry_rows& own_rows) {
  auto& rows = dynamic_cast<row_storage::partition_writer&>(own_rows);
  if (rows.version() < 3)
    apply_old_entry(next, rows);
  else if (next.type == batch_type || next.type == removal_batch_type)
    return apply_batch(next, rows);
  else if (next.type == cleanup_type)
    apply_redactions(next, rows);
  else
    throw rejection{"the entry is not from a durable actor; send messages through a handle"};
  return {};
}

bundle_result check_receipts(const bundle& checks, hash_range keys, const partition_rows& rows) {
  bundle_result result{keys.first, keys.last};
  std::vector<receipt_check> decoded;
  std::uint64_t newest = 0;
  for (const auto& item : checks.items) {
    decoded.push_back(decode_or_reject<receipt_check>(item, "the query"));
    newest = std::max(newest, decoded.back().handled.number);
  }
  outbox_view outbox{rows, keys, newest};
  auto needed = encode(true);
  auto gone = encode(false);
  for (const auto& check : decoded) {
    if (keys.contains(hash_of(check.sender)))
      result.responses.push_back({status::success, outbox.contains(check) ? needed : gone});
    else
      result.responses.push_back({status::partition_moved});
  }
  return result;
}

} // namespace

store_rules make_rules(std::shared_ptr<const application> app, std::shared_ptr<const host_metrics> counters) {
  store_rules rules{.name = host_name,
                    .version = rules_version,
                    .apply = apply_entry,
                    .group_of = group_of,
                    .groups_version = UINT32_MAX, // unchanged for the rows of release 0.10
                    .deadlines_are_dates = true};
  rules.survives_erasure = [app](const row_counts& rows) {
    return describe_stuck_payloads(rows, *app->release->indexes());
  };
  rules.query = [app = std::move(app), counters = std::move(counters)](const machine_query& request,
                                                                       const partition_rows& rows) {
    if (request.payload.view() == time_query)
      return encode(partition_time{request.steady_time, request.version});
    auto decoded = decode_or_reject<store_query>(request.payload, "the query");
    if (const auto* checks = std::get_if<bundle>(&decoded))
      return encode(check_receipts(*checks, request.keys.value(), rows));
    return serve_inspection(*app, *counters, std::get<bytes>(decoded), request, rows);
  };
  rules.may_use_reserve = [](std::string_view type, const bytes&) {
    return type == removal_batch_type || type == cleanup_type;
  };
  rules.delays_erasure = digest_of_leftover;
  rules.redact = redact_result;
  return rules;
}

} // namespace kommander::durable
