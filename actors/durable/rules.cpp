// The replica's side: applies commit batches, and serves receipt checks. It runs no handlers.
#include <spdlog/fmt/fmt.h>

#include "actors/durable/admin/inspection.hpp"
#include "actors/durable/admin/leftovers.hpp"
#include "actors/durable/runtime.hpp"
#include "actors/durable/storage/actor_rows.hpp"
#include "actors/store/partition_access.hpp"

namespace kommander::durable {

namespace {

/// An administrator can propose anything, so a malformed entry is rejected instead of stopping the partition. That
/// includes unknown fields, so a new field needs a new state machine version: see actors/design/formats.md.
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

void apply_shared(shared_change change, row_storage::partition_writer& rows) {
  if (change.row.key_hash > key_hash_max)
    throw rejection{"a shared row has an invalid key hash"};
  rows.select(change.row.key_hash);
  if (!change.value)
    return rows.erase(change.row.name);
  rows.put_in_queue({.name = std::move(change.row.name), .value = *std::move(change.value), .deadline = time_span{}},
                    row_storage::shared_rows_queue);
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

bytes apply_batch(const entry& next, row_storage::partition_writer& rows) {
  auto batch = decode_or_reject<commit_batch>(next.payload, "the entry");
  auto last_batch = last_batch_row(next.key_hash);
  auto stored = rows.get(last_batch.name);
  if (batch.previous != (stored ? decode_or_reject<std::uint64_t>(stored->value, "the last batch's id") : 0))
    throw rejection{"the commit batch does not follow the last applied one"};
  apply_shared({last_batch, encode(batch.id)}, rows);
  // Not a rejection: if only this replica were wrong, it would reject all later batches too.
  auto mismatch = check_sample(batch, rows);
  for (auto& [name, value, replaced_bytes] : batch.records) {
    std::optional<row_storage::replaced_row> before;
    if (replaced_bytes != 0)
      before = {.value_bytes = std::min<std::size_t>(replaced_bytes, row_value_bytes_max), .listed = true};
    rows.select(hash_of_row(name));
    row record{.name = std::move(name), .value = std::move(value), .listed = true};
    if (mismatch)
      rows.put(std::move(record));
    else
      rows.put_blind(std::move(record), 0, before);
  }
  for (auto& change : batch.inserts) {
    auto queue = static_cast<std::uint8_t>(queue_of(change.name));
    rows.select(hash_of_row(change.name));
    rows.put_blind(to_row(std::move(change)), queue, std::nullopt);
  }
  for (auto& change : batch.changes) {
    rows.select(hash_of_row(change.name));
    apply_change(change, rows);
  }
  apply_cleanup(batch.cleanup, rows);
  for (auto& change : batch.shared)
    apply_shared(std::move(change), rows);
  return bytes{std::move(mismatch).value_or("")};
}

/// The only changes that bypass the processor. It neither caches these rows nor replaces them without a read.
void apply_redactions(const entry& next, row_storage::partition_writer& rows) {
  auto content = decode_or_reject<cleanup_entry>(next.payload, "the entry");
  for (const auto& [change, expected] : content.changes) {
    auto kind = kind_of(change.name);
    if (expected.value_or(0) == 0 || (kind != row_kind::key && kind != row_kind::history))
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
  for (const auto& item : checks.items) {
    auto [sender, receiver, handled] = decode_or_reject<receipt_check>(item, "the query");
    if (auto key = request_key::of_hash(hash_of(sender)); keys.contains(key.hash()))
      result.responses.push_back(
        {status::success, encode(actor_rows{rows.of(key), sender}.has_envelope(receiver, handled))});
    else
      result.responses.push_back({status::partition_moved});
  }
  return result;
}

} // namespace

store_rules make_rules(std::shared_ptr<const application> app) {
  store_rules rules{.name = host_name,
                    .version = rules_version,
                    .apply = apply_entry,
                    .group_of = group_of,
                    .groups_version = UINT32_MAX, // unchanged since release 0.10
                    .deadlines_are_dates = true};
  rules.query = [app = std::move(app)](const machine_query& request, const partition_rows& rows) {
    if (request.payload.view() == time_query)
      return encode(partition_time{request.steady_time, request.version});
    auto decoded = decode_or_reject<store_query>(request.payload, "the query");
    if (const auto* checks = std::get_if<bundle>(&decoded))
      return encode(check_receipts(*checks, request.keys.value(), rows));
    return serve_inspection(*app, std::get<bytes>(decoded), request, rows);
  };
  rules.may_use_reserve = [](std::string_view type, const bytes&) {
    return type == removal_batch_type || type == cleanup_type;
  };
  rules.delays_erasure = digest_of_leftover;
  rules.redact = redact_result;
  rules.survives_erasure = describe_stuck_payloads;
  return rules;
}

} // namespace kommander::durable
