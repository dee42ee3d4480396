#include "actors/store/partition_store.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "actors/common/invariant.hpp"

namespace kommander::row_storage {

namespace {

// The key byte that follows the partition prefix.
constexpr char first_slot = '0', second_slot = '1', groups_record = 'c', size_table = 'g', head_record = 'h',
               result_table = 'r', prefix_end = '\x7f';

/// While applying entries, buffered changes are written out at this size.
constexpr std::size_t buffered_bytes_max = std::size_t{4} << 20;

/// A partition requests a sync after this many entries. Only responses report the durable index, so this bounds the log
/// of a partition that goes idle. Each sync adds a file for all reads to check, so busy partitions need it high.
constexpr std::uint64_t unsynced_entries_max = 50'000;

/// Number of keys that one `sweep` reads.
constexpr std::size_t sweep_keys_max = 1024;

/// The `store_rules::groups_version` of a partition without a record for it, as release 0.10 has left them, and as rules
/// without groups do. Durable actors use it too, so that an upgrade needs no scan.
constexpr std::uint32_t implied_groups_version = UINT32_MAX;

/// As `partition_head::size_weight`, makes the next write replace all size records.
constexpr std::uint64_t outdated_sizes_weight = UINT64_MAX;

template <class T>
T decode_or_fail(std::string_view record, const char* what) {
  auto found = decode<T>(record);
  if (!found)
    throw_corruption(what + (" (" + found.error().message + ")"));
  return *std::move(found);
}

void erase_slot(rocksdb::WriteBatch& batch, const slot& which) {
  require_ok(batch.DeleteRange(which.prefix, which.prefix + prefix_end));
}

/// Adds the removal of the rows in `keys` to `changes`. Reads only the buckets that the range covers partly.
void subtract_range(size_changes& changes, hash_range keys, const size_histogram& sizes, const slot& from,
                    const store_rules& rules) {
  const auto& all = sizes.buckets();
  for (auto i = all.lower_bound(bucket_of(keys.first)); i != all.end() && i->first <= bucket_of(keys.last); ++i) {
    auto whole = hashes_of(i->first);
    hash_range part{std::max(whole.first, keys.first), std::min(whole.last, keys.last)};
    auto subtract = [&](std::string_view row_key, const row_body& body) {
      auto& delta = changes[i->first];
      delta.size -= static_cast<std::int64_t>(body.size_at(row_key));
      delta.count(rules, row_key.substr(hash_bytes), body.listed, -1);
      return true;
    };
    if (part == whole)
      changes[i->first].size = -i->second.size;
    else
      from.iterate_rows(concat_key(part.first), concat_key(part.last + 1), subtract, bulk_read_options());
  }
}

bool has_rows_in(hash_range keys, const slot& from) {
  auto found = false;
  auto stop = [&](std::string_view, const row_body&) {
    found = true;
    return false;
  };
  from.iterate_rows(concat_key(keys.first), concat_key(keys.last + 1), stop, bulk_read_options());
  return found;
}

/// True if another `group_of` may have produced the stored counts.
bool needs_recount(const size_histogram& stored, std::uint32_t groups_version, const store_rules& rules) {
  if (!rules.group_of)
    return !stored.counts().empty();
  return rules.groups_version == 0 || rules.groups_version != groups_version;
}

/// Keeps the stored sizes, which verify this scan like any other.
size_histogram recount_groups(partition_id id, const size_histogram& stored, const slot& from,
                              const store_rules& rules) {
  size_histogram counted;
  for (const auto& [bucket, content] : stored.buckets()) {
    bucket_delta found;
    auto add = [&](std::string_view row_key, const row_body& body) {
      found.size += static_cast<std::int64_t>(body.size_at(row_key));
      found.count(rules, row_key.substr(hash_bytes), body.listed, 1);
      return true;
    };
    auto keys = hashes_of(bucket);
    from.iterate_rows(concat_key(keys.first), concat_key(keys.last + 1), add, bulk_read_options());
    require_recorded_size(id, static_cast<std::uint64_t>(found.size), static_cast<std::uint64_t>(content.size));
    counted.set(counted.after({{bucket, std::move(found)}}));
  }
  return counted;
}

std::uint64_t size_after(std::uint64_t size, const size_changes& changes) {
  for (const auto& [bucket, delta] : changes)
    size += static_cast<std::uint64_t>(delta.size);
  return size;
}

import_result accepted(const applied& state) {
  return {true, {}, state.durable_index, state.state_bytes, state.middle};
}

} // namespace

partition_store::partition_store(std::shared_ptr<shared_store> shared, partition_id id)
  : shared_{std::move(shared)},
    db_{shared_->db},
    id_{id},
    prefix_{concat_key('p', id.value())} {}

slot partition_store::slot_at(bool is_second) const {
  return {db_, prefix_ + (is_second ? second_slot : first_slot)};
}

slot partition_store::active_slot() const {
  return slot_at(head_.uses_second_slot);
}

std::string partition_store::results_key(log_index last) const {
  return concat_key(prefix_, result_table, last.value());
}

std::string partition_store::sizes_key(std::uint32_t number) const {
  return concat_key(prefix_, size_table, number);
}

// -- open and drop --------------------------------------------------------------------------------------------------

void partition_store::load() {
  if (is_loaded_)
    return;
  auto record = db_.get(prefix_ + head_record);
  auto head = record ? decode_or_fail<partition_head>(*record, "partition head") : partition_head{};
  auto sizes = read_sizes(head.size_records);
  auto groups = record ? db_.get(prefix_ + groups_record) : std::nullopt;
  loaded_groups_version_ = groups ? decode_or_fail<std::uint32_t>(*groups, "groups version") : implied_groups_version;
  if (needs_recount(sizes, loaded_groups_version_, shared_->rules)) {
    sizes = recount_groups(id_, sizes, slot_at(head.uses_second_slot), shared_->rules);
    head.size_weight = outdated_sizes_weight; // not written now, because the disk may be full
  }
  result_records_.clear();
  db_.iterate(results_key(head.results_after + 1), prefix_ + prefix_end, [&](std::string_view key, auto) {
    result_records_.emplace_back(read_big_endian<std::uint64_t>(key.substr(prefix_.size() + 1)));
    return true;
  });
  slot_at(!head.uses_second_slot).iterate({}, concat_key(prefix_end), [&](auto, auto) {
    import_ = snapshot_import{UINT64_MAX}; // a restart has interrupted an import
    return false;
  });
  head_ = std::move(head);
  durable_index_ = head_.applied;
  sizes_ = std::move(sizes);
  is_loaded_ = true;
  publish();
}

recount_result partition_store::recount() {
  require_invariant(!is_loaded_, "a recount precedes the first use of its partition");
  auto record = db_.get(prefix_ + head_record);
  auto head = record ? decode_or_fail<partition_head>(*record, "partition head") : partition_head{};
  auto found = count_and_index_rows(db_, slot_at(head.uses_second_slot), shared_->rules);
  log_recount(id_, head.applied, read_sizes(head.size_records), found); // first, so that no change goes unreported
  // A sweep over all hashes deletes the stale index keys.
  head.sweep_from = concat_key(table::deadlines);
  head.dropped_first = 0;
  head.dropped_last = key_hash_max;
  head.size_weight = outdated_sizes_weight;
  rocksdb::WriteBatch batch;
  add_sizes(batch, head, found.sizes, {});
  require_ok(batch.Put(prefix_ + head_record, encode(head).view()));
  db_.write(batch);
  db_.sync();
  return found;
}

size_histogram partition_store::read_sizes(std::uint32_t records) const {
  size_histogram sizes;
  db_.iterate(sizes_key(0), sizes_key(records), [&](auto, std::string_view record) {
    auto changed = decode_or_fail<bucket_list>(record, "list of sizes");
    for (const auto& [bucket, next] : changed)
      if (!next.counts.empty())
        decode_or_fail<row_counts>(next.counts, "count of rows");
    sizes.set(std::move(changed));
    --records;
    return true;
  });
  if (records != 0)
    throw_corruption("list of sizes");
  return sizes;
}

void partition_store::publish() {
  shared_->partitions->open(id_, active_slot().prefix, sizes_.counts());
}

durable_state partition_store::handle(const get_durable_index& request) {
  db_.set_reserve(request.disk_reserve_bytes);
  sync(); // the node may have restarted without this store
  exports_ = {};
  discard_import();
  if (!head_.applied || head_.cluster == 0) // a joining node starts partition 0 before it knows its cluster
    head_.cluster = request.cluster;
  auto state = report();
  stored_results results{head_.results_after, results_after(head_.results_after)};
  return {head_.applied, head_.cluster, state.state_bytes, db_.directory(), std::move(results), state.middle, true};
}

void partition_store::handle(const drop_partition&) {
  rocksdb::WriteBatch batch;
  require_ok(batch.DeleteRange(prefix_, prefix_ + prefix_end));
  shared_->partitions->close(id_);
  unsynced_writes_ = {{db_.write(batch), {}}};
  db_.add_removed_bytes(sizes_.total());
  head_ = {};
  sizes_ = {};
  durable_index_ = {};
  result_records_.clear();
  import_.reset();
  exports_ = {};
  deadlines_.restart();
  db_.sync(); // after a crash, no further message would delete the rows
  is_loaded_ = false;
}

// -- writes ---------------------------------------------------------------------------------------------------------

/// One record holds the changes to all buckets, so a new row needs no extra put for its size.
void partition_store::add_sizes(rocksdb::WriteBatch& batch, partition_head& next, const size_histogram& before,
                                const bucket_list& changed) const {
  constexpr std::size_t record_weight = 8; // reading a record costs as much as this many buckets
  auto rewrites_all = next.size_records == 0 || next.size_weight > 4 * (before.buckets().size() + record_weight);
  bucket_list whole;
  if (rewrites_all) {
    whole.assign(before.buckets().begin(), before.buckets().end());
    whole.insert(whole.end(), changed.begin(), changed.end());
    next.size_records = 0;
    next.size_weight = 0;
    auto version = shared_->rules.group_of ? shared_->rules.groups_version : implied_groups_version;
    if (version != implied_groups_version || version != loaded_groups_version_)
      require_ok(batch.Put(prefix_ + groups_record, encode(version).view()));
  }
  const auto& record = rewrites_all ? whole : changed;
  require_ok(batch.Put(sizes_key(next.size_records++), encode(record).view()));
  next.size_weight += record.size() + record_weight;
}

void partition_store::write(rocksdb::WriteBatch& batch, partition_head next, const change_summary& summary) {
  require_invariant(next.applied >= head_.applied || next.uses_second_slot != head_.uses_second_slot,
                    "only a snapshot lowers the applied index of the store");
  auto sizes = sizes_.after(summary.sizes);
  if (!sizes.empty() || next.size_weight == outdated_sizes_weight)
    add_sizes(batch, next, sizes_, sizes);
  require_ok(batch.Put(prefix_ + head_record, encode(next).view()));
  auto first_sync = db_.write(batch);
  if (unsynced_writes_.empty() || unsynced_writes_.back().sync != first_sync)
    unsynced_writes_.push_back({first_sync, {}});
  unsynced_writes_.back().applied = next.applied;
  if (distance(unsynced_writes_.size() > 1 ? unsynced_writes_.end()[-2].applied : durable_index_, next.applied)
      >= unsynced_entries_max)
    db_.request_sync();
  head_ = std::move(next);
  auto before = sizes_.total();
  if (sizes_.set(std::move(sizes)))
    shared_->partitions->set_counts(id_, sizes_.counts());
  db_.add_removed_bytes(before - std::min(before, sizes_.total()));
  for (auto [row_key, delta] : summary.row_keys)
    exports_.on_row_changed(row_key, delta);
  for (const auto& key : summary.deadline_keys)
    deadlines_.on_deadline_added(key);
}

void partition_store::sync() {
  if (!unsynced_writes_.empty() && unsynced_writes_.back().sync > db_.synced())
    db_.sync();
}

applied partition_store::report() {
  for (; !unsynced_writes_.empty() && unsynced_writes_.front().sync <= db_.synced();
       unsynced_writes_.erase(unsynced_writes_.begin()))
    durable_index_ = unsynced_writes_.front().applied;
  // The log may drop every entry up to this index.
  require_invariant(durable_index_ <= head_.applied, "the store reports only applied entries as durable");
  return {durable_index_, {}, {}, std::max<std::uint64_t>(sizes_.total(), 1), sizes_.middle()};
}

// -- entries and queries --------------------------------------------------------------------------------------------

std::vector<entry_result> partition_store::results_after(log_index after) const {
  std::vector<entry_result> found;
  db_.iterate(results_key(after + 1), prefix_ + prefix_end, [&](auto, std::string_view record) {
    for (auto& each : decode_or_fail<std::vector<entry_result>>(record, "list of results"))
      if (each.index > after)
        found.push_back(std::move(each));
    return true;
  });
  return found;
}

applied partition_store::handle(const apply_entries& committed) {
  const auto& entries = committed.entries;
  auto next = std::ranges::upper_bound(entries, head_.applied, {}, &entry::index);
  std::vector<entry_result> results;
  if (next != entries.begin()) { // a full disk has interrupted this message, or an import has overtaken it
    results = results_after(entries.front().index - 1);
    std::erase_if(results, [&](const entry_result& each) { return each.index > entries.back().index; });
  }
  std::optional<apply_stop> stop;
  while (next != entries.end() && !stop) {
    row_changes changes{active_slot()};
    auto head = head_;
    std::vector<entry_result> new_results;
    std::exception_ptr disk_error;
    for (; next != entries.end() && !stop && !disk_error && changes.memory_usage() < buffered_bytes_max; ++next) {
      try {
        if (auto result = apply_one(*next, committed.version, changes, head.times, disk_error); !result.empty())
          new_results.push_back({next->index, result.compacted()});
      } catch (const rejection& reason) {
        new_results.push_back({next->index, bytes{reason.what()}, true});
      } catch (...) {
        stop = apply_stop{{next, entries.end()}, std::current_exception()};
      }
      head.applied = stop ? head.applied : next->index;
    }
    if (disk_error)
      std::rethrow_exception(disk_error);
    write_entries(changes, std::move(head), new_results, committed.results_kept);
    results.insert(results.end(), new_results.begin(), new_results.end());
  }
  auto response = report();
  response.results = std::move(results);
  response.stop = std::move(stop);
  return response;
}

bytes partition_store::apply_one(const entry& next, std::uint32_t version, row_changes& changes, latest_times& times,
                                 std::exception_ptr& disk_error) const {
  db_.add_raft_log_bytes(next.weight());
  if (next.key_hash > key_hash_max)
    throw rejection{"the entry has no key, but each row of the store belongs to one; set the key of the proposal"};
  cafx::callback_scope scope{cafx::callback_scope::kind::state_machine};
  entry_writer rows{changes, next.key_hash, version, times.of({next.key_hash, next.key_hash})};
  try {
    auto result = shared_->rules.apply(next, rows);
    disk_error = rows.disk_error();
    changes.commit();
    times.local = std::max(times.local, next.time);
    return result;
  } catch (...) {
    disk_error = rows.disk_error();
    changes.rollback();
    throw;
  }
}

void partition_store::write_entries(const row_changes& changes, partition_head next,
                                    const std::vector<entry_result>& results, log_index results_kept) {
  rocksdb::WriteBatch batch{changes.memory_usage() + 1024}; // a growing batch would copy large values again
  next.results_after = std::max(next.results_after, std::min(results_kept, head_.applied));
  auto needed = std::ranges::upper_bound(result_records_, next.results_after);
  for (auto old = result_records_.begin(); old != needed; ++old)
    require_ok(batch.Delete(results_key(*old)));
  if (!results.empty())
    require_ok(batch.Put(results_key(results.back().index), encode(results).view()));
  write(batch, std::move(next), changes.add_to(batch, shared_->rules));
  result_records_.erase(result_records_.begin(), needed);
  if (!results.empty())
    result_records_.push_back(results.back().index);
}

/// Returns the removal of the rows in `all` that are not in `keys`.
size_changes partition_store::size_changes_outside(hash_range keys, hash_range all) const {
  size_changes others;
  if (keys.first > all.first)
    subtract_range(others, {all.first, keys.first - 1}, sizes_, active_slot(), shared_->rules);
  if (keys.last < all.last)
    subtract_range(others, {keys.last + 1, all.last}, sizes_, active_slot(), shared_->rules);
  return others;
}

row_counts partition_store::counts_of(hash_range keys) {
  hash_range whole_buckets{hashes_of(bucket_of(keys.first)).first, hashes_of(bucket_of(keys.last)).last};
  return sizes_.counts_in(keys, size_changes_outside(keys, whole_buckets));
}

/// Reads no row in `keys`, even in partly covered buckets, so the result can verify a scan of that range.
std::uint64_t partition_store::size_of(hash_range keys) const {
  return size_after(sizes_.total(), size_changes_outside(keys, {0, key_hash_max}));
}

machine_response partition_store::handle(const machine_query& request) {
  if (!shared_->rules.query)
    throw std::logic_error{"it serves no queries: set store_rules::query"};
  auto rows = active_slot();
  auto keys = request.keys.value_or(hash_range{});
  auto count = [&] { return counts_of(keys); };
  cafx::callback_scope scope{cafx::callback_scope::kind::state_machine};
  return {shared_->rules.query(request, partition_reader{rows, keys, count})};
}

due_work partition_store::handle(const find_due& request) {
  return deadlines_.find(request, active_slot(), shared_->rules);
}

// -- erasure --------------------------------------------------------------------------------------------------------

erasure_readiness partition_store::handle(const prepare_erasure& request) {
  const auto& rules = shared_->rules;
  auto reply = erasure_.poll(request, active_slot(), rules);
  reply.responses_hold_data = rules.responses_hold_data;
  if (rules.survives_erasure)
    reply.stuck_rows = rules.survives_erasure(sizes_.counts());
  if (needs_sweep() || import_)
    reply.blocker = "its store is importing a snapshot, or removing rows that have moved";
  if (!reply.blocker.empty())
    return reply;
  erase_results(request.results_kept);
  db_.request_sync();
  reply.durable_index = report().durable_index;
  return reply;
}

/// Otherwise only the next entry would delete them. The first remaining record may also have some.
void partition_store::erase_results(log_index kept) {
  if (!kept || result_records_.empty())
    return;
  write_entries(row_changes{active_slot()}, head_, {}, kept);
  if (result_records_.empty())
    return;
  auto key = results_key(result_records_.front());
  auto results = decode_or_fail<std::vector<entry_result>>(db_.get(key).value_or(""), "list of results");
  std::erase_if(results, [this](const entry_result& each) { return each.index <= head_.results_after; });
  rocksdb::WriteBatch batch;
  require_ok(batch.Put(key, encode(results).view()));
  db_.write(batch);
}

// -- snapshots ------------------------------------------------------------------------------------------------------

state_chunk partition_store::handle(const export_state& request) {
  return exports_.next(request, active_slot(), {shared_->rules.name, head_.times}, sizes_.total(),
                       dates_choice(shared_->rules));
}

void partition_store::handle(const end_export& request) {
  exports_.end(request.session);
}

std::optional<std::string> partition_store::validate_import(const std::optional<unpacked_export>& found,
                                                            bool is_complete) const {
  if (!found || (is_complete && !found->rest.empty()))
    return "the data are damaged, or not those of a store";
  if (const auto& local = shared_->rules.name; found->header && found->header->rules != local)
    return "the data have the rows of \"" + found->header->rules + "\", but the rules are \"" + local + "\"";
  if (auto local = dates_choice(shared_->rules); local && found->has_dates && *local != *found->has_dates)
    return fmt::format("deadlines_are_dates is {}, so the imported deadlines would be compared with the wrong clock; "
                       "set it back to {}, and start over with an empty store",
                       *local, *found->has_dates);
  return std::nullopt;
}

import_result partition_store::handle(const import_state& part) {
  if (part.offset == 0) {
    discard_import();
    import_ = snapshot_import{};
  }
  if (!import_ || import_->offset != part.offset)
    return {false, "the part before offset " + std::to_string(part.offset) + " is missing"};
  auto found = unpack(import_->rest.empty() ? part.data : bytes{concat_key(import_->rest.view(), part.data.view())},
                      import_->tally);
  if (auto reason = validate_import(found, part.last))
    return {false, *reason};
  auto other = slot_at(!head_.uses_second_slot);
  row_changes changes{other};
  std::string_view last_row_key = import_->last_row_key;
  for (const auto& [row_key, body] : found->rows) {
    if (!body || std::exchange(last_row_key, row_key) >= row_key)
      return {false, "the data are damaged: their rows are not in order"};
    changes.add_new_row(row_key, *body);
  }
  rocksdb::WriteBatch batch;
  auto sizes = import_->sizes.after(changes.add_to(batch, shared_->rules).sizes);
  auto times = found->header ? found->header->times : import_->times;
  if (part.last) {
    if (auto reason = found->tally.mismatch())
      return {false, "the data are damaged: " + *reason};
    switch_slots(batch, part.index, times, std::move(sizes));
    return accepted(report());
  }
  db_.write(batch);
  import_->sizes.set(std::move(sizes));
  import_->offset += part.data.size();
  import_->rest = found->rest.compacted();
  import_->last_row_key = std::string{last_row_key};
  import_->times = times;
  import_->tally = found->tally;
  return {true, {}};
}

void partition_store::switch_slots(rocksdb::WriteBatch& batch, log_index index, const latest_times& times,
                                   bucket_list last_sizes) {
  if (head_.applied || sizes_.total() > 0) { // an empty partition needs no range deletion, which slows down reads
    erase_slot(batch, active_slot());
    require_ok(batch.DeleteRange(results_key({}), prefix_ + prefix_end));
  }
  partition_head next{index, head_.cluster, !head_.uses_second_slot, times, index};
  add_sizes(batch, next, import_->sizes, last_sizes);
  shared_->partitions->stop_readers(id_);
  try {
    write(batch, std::move(next));
  } catch (...) {
    publish(); // the old rows remain
    throw;
  }
  unsynced_writes_.erase(unsynced_writes_.begin(),
                         unsynced_writes_.end() - 1); // the old state may have had a higher index
  durable_index_ = {};
  db_.add_removed_bytes(sizes_.total());
  sizes_ = std::exchange(import_, std::nullopt)->sizes;
  sizes_.set(std::move(last_sizes));
  publish();
  erasure_ = {};
  result_records_.clear();
  exports_ = {};
  deadlines_.restart();
}

void partition_store::handle(const abort_import&) {
  discard_import();
}

void partition_store::discard_import() {
  if (!import_)
    return;
  rocksdb::WriteBatch batch;
  erase_slot(batch, slot_at(!head_.uses_second_slot));
  db_.write(batch);
  db_.add_removed_bytes(import_->sizes.total());
  import_.reset();
}

// -- range moves ----------------------------------------------------------------------------------------------------

state_chunk partition_store::handle(const export_range& request) {
  auto adjusted = request;
  if (shared_->rules.deadlines_are_dates)
    adjusted.steady_time = {};
  return exports_.next(adjusted, active_slot(), {shared_->rules.name, {head_.times.of(request.what.range)}},
                       request.cursor.empty() ? size_of(request.what.range) : 0);
}

import_result partition_store::handle(const import_range& part) {
  if (part.index <= head_.applied)
    return accepted(report());
  if (!part.what.routed)
    return {false, "the store moves rows only between partitions that own keys"};
  auto found = unpack(part.data);
  if (auto reason = validate_import(found, /*is_complete=*/true))
    return {false, *reason};
  if (!std::ranges::all_of(found->rows, [&](const auto& x) { return part.what.range.contains(key_hash_of(x.first)); }))
    return {false, "the data have rows outside of the keys " + to_string(part.what.range)};
  auto& tally = found->tally;
  if (tally.declared && tally.declared->digest != tally.counted.digest)
    return {false, "the data are damaged: the digest of a part differs from that of its source"};
  if (part.offset == 0)
    drop_rows(part.what.range, head_.applied);
  row_changes changes{active_slot()};
  for (auto& [row_key, body] : found->rows) {
    if (body && body->deadline)
      body->deadline = clamp_deadline(clamp_deadline(*body->deadline)
                                      + (shared_->rules.deadlines_are_dates ? time_span{} : part.steady_time));
    changes.set(row_key, std::move(body));
  }
  auto next = head_;
  next.applied = part.index;
  if (found->header)
    next.times.record_import(part.what.range, found->header->times.local);
  rocksdb::WriteBatch batch;
  auto summary = changes.add_to(batch, shared_->rules);
  if (part.last) { // after this part, the operation commits and the source deletes its rows
    tally.counted.size = size_after(size_of(part.what.range), summary.sizes);
    if (auto reason = tally.mismatch())
      return {false, *reason};
  }
  write(batch, std::move(next), summary);
  return accepted(report());
}

/// A partition without keys has received nothing, because `import_range` rejects its parts.
applied partition_store::handle(const drop_range& request) {
  if (request.index > head_.applied && request.what.routed)
    drop_rows(request.what.range, request.index);
  return report();
}

void partition_store::drop_rows(hash_range keys, log_index new_applied) {
  auto rows = active_slot();
  change_summary summary;
  subtract_range(summary.sizes, keys, sizes_, rows, shared_->rules);
  auto next = head_;
  next.applied = new_applied;
  if (keys == next.times.imported_keys())
    next.times = {next.times.local};
  rocksdb::WriteBatch batch;
  // A wrong size may be 0, and must not decide which rows this replica keeps.
  if (!summary.sizes.empty() || has_rows_in(keys, rows)) {
    require_ok(batch.DeleteRange(concat_key(rows.prefix, table::rows, keys.first),
                                 concat_key(rows.prefix, table::rows, keys.last + 1)));
    next.dropped_first = needs_sweep() ? std::min(next.dropped_first, keys.first) : keys.first;
    next.dropped_last = needs_sweep() ? std::max(next.dropped_last, keys.last) : keys.last;
    next.sweep_from = concat_key(table::deadlines);
  }
  limit_shared_rows(rows, keys, shared_->rules, batch);
  write(batch, std::move(next), summary);
  exports_.end_range_exports(keys);
}

void partition_store::sweep() {
  if (!needs_sweep())
    return;
  auto rows = active_slot();
  auto next = head_;
  next.sweep_from.clear();
  rocksdb::WriteBatch batch;
  std::size_t keys = 0;
  auto check = [&](std::string_view key, auto) {
    if (keys++ == sweep_keys_max) {
      next.sweep_from = key;
      return false;
    }
    auto row_key = row_key_of(key);
    if (hash_range{next.dropped_first, next.dropped_last}.contains(key_hash_of(row_key))
        && !matches_index_key(rows.read_row_body(row_key), key))
      require_ok(batch.Delete(concat_key(rows.prefix, key)));
    return true;
  };
  rows.iterate(head_.sweep_from, end_of(table::names), check, bulk_read_options());
  write(batch, std::move(next));
}

} // namespace kommander::row_storage
