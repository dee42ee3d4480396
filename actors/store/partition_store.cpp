#include "actors/store/partition_store.hpp"

#include <algorithm>

namespace kommander::row_storage {

namespace {

// Last byte of the prefix of a partition's records.
constexpr char first_half = '0', second_half = '1', size_table = 'g', head_record = 'h', result_table = 'r',
               after_all = '\x7f';

/// Size of the changes after which a message with entries writes them, and continues.
constexpr std::size_t held_bytes_max = std::size_t{4} << 20;

/// Number of entries after which a partition asks for a sync. Only an answer reports the durable index, so this limits the log
/// of a partition that becomes idle. Each sync adds a file that all reads must ask, so a busy partition needs a high number.
constexpr std::uint64_t unsynced_entries_max = 50'000;

/// Number of keys that one `sweep` reads.
constexpr std::size_t sweep_keys_max = 1024;

template <class T>
T intact(std::string_view record, const char* what) {
  auto found = decode<T>(record);
  if (!found)
    throw_damaged(what + (" (" + found.error().message + ")"));
  return *std::move(found);
}

void erase_half(rocksdb::WriteBatch& batch, const half& which) {
  require_ok(batch.DeleteRange(which.prefix, which.prefix + after_all));
}

/// Adds the removal of the rows of `keys` to the changes. It reads only buckets that the range divides.
void leave_out(size_changes& changes, hash_range keys, const size_histogram& sizes, const half& from,
               const store_rules& rules) {
  const auto& all = sizes.buckets();
  for (auto i = all.lower_bound(bucket_of(keys.first)); i != all.end() && i->first <= bucket_of(keys.last); ++i) {
    auto whole = hashes_of(i->first);
    hash_range part{std::max(whole.first, keys.first), std::min(whole.last, keys.last)};
    auto subtract = [&](std::string_view place, const row_body& body) {
      auto& growth = changes[i->first];
      growth.size -= static_cast<std::int64_t>(body.size_at(place));
      growth.count(rules, place.substr(hash_bytes), body.listed, -1);
      return true;
    };
    if (part == whole)
      changes[i->first].size = -i->second.size;
    else
      from.walk_rows(joined(part.first), joined(part.last + 1), subtract, in_bulk());
  }
}

std::uint64_t size_after(std::uint64_t size, const size_changes& changes) {
  for (const auto& [bucket, growth] : changes)
    size += static_cast<std::uint64_t>(growth.size);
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
    prefix_{joined('p', id.value())} {}

half partition_store::half_of(bool is_second) const {
  return {db_, prefix_ + (is_second ? second_half : first_half)};
}

half partition_store::in_use() const {
  return half_of(head_.uses_second_half);
}

std::string partition_store::results_key(log_index last) const {
  return joined(prefix_, result_table, last.value());
}

std::string partition_store::sizes_key(std::uint32_t number) const {
  return joined(prefix_, size_table, number);
}

// -- start and end --------------------------------------------------------------------------------------------------

void partition_store::load() {
  if (is_loaded_)
    return;
  auto record = db_.get(prefix_ + head_record);
  auto head = record ? intact<partition_head>(*record, "head of a partition") : partition_head{};
  auto sizes = read_sizes(head.size_records);
  result_records_.clear();
  db_.walk(results_key(head.results_after + 1), prefix_ + after_all, [&](std::string_view key, auto) {
    result_records_.emplace_back(number_in<std::uint64_t>(key.substr(prefix_.size() + 1)));
    return true;
  });
  half_of(!head.uses_second_half).walk({}, joined(after_all), [&](auto, auto) {
    arrival_ = arrival{UINT64_MAX}; // a restart has interrupted an import
    return false;
  });
  head_ = std::move(head);
  durable_ = head_.applied;
  sizes_ = std::move(sizes);
  is_loaded_ = true;
  show();
}

size_histogram partition_store::read_sizes(std::uint32_t records) const {
  size_histogram sizes;
  db_.walk(sizes_key(0), sizes_key(records), [&](auto, std::string_view record) {
    auto changed = intact<bucket_list>(record, "list of sizes");
    for (const auto& [bucket, next] : changed)
      if (!next.counts.empty())
        intact<row_counts>(next.counts, "count of rows");
    sizes.set(std::move(changed));
    --records;
    return true;
  });
  if (records != 0)
    throw_damaged("list of sizes");
  return sizes;
}

void partition_store::show() {
  shared_->partitions->open(id_, in_use().prefix, sizes_.counts());
}

durable_state partition_store::handle(const get_durable_index& question) {
  db_.set_reserve(question.disk_reserve_bytes);
  sync(); // the node may have restarted without this store
  exports_ = {};
  discard_arrival();
  if (!head_.applied)
    head_.cluster = question.cluster;
  auto state = report();
  stored_results results{head_.results_after, results_after(head_.results_after)};
  return {head_.applied, head_.cluster, state.state_bytes, db_.folder(), std::move(results), state.middle, true};
}

void partition_store::handle(const drop_partition&) {
  rocksdb::WriteBatch batch;
  require_ok(batch.DeleteRange(prefix_, prefix_ + after_all));
  shared_->partitions->close(id_);
  unsynced_ = {{db_.write(batch), {}}};
  db_.note_removed(sizes_.total());
  head_ = {};
  sizes_ = {};
  durable_ = {};
  result_records_.clear();
  arrival_.reset();
  exports_ = {};
  deadlines_.restart();
  db_.sync(); // after a crash, no further message would delete the rows
  is_loaded_ = false;
}

// -- writes ---------------------------------------------------------------------------------------------------------

/// One record has the changes of all buckets, so a new row costs no operation for its size.
void partition_store::add_sizes(rocksdb::WriteBatch& batch, partition_head& next, const size_histogram& before,
                                const bucket_list& changed) const {
  constexpr std::size_t record_weight = 8; // as many buckets take as long to read
  auto begins_again = next.size_records == 0 || next.size_weight > 4 * (before.buckets().size() + record_weight);
  bucket_list whole;
  if (begins_again) {
    whole.assign(before.buckets().begin(), before.buckets().end());
    whole.insert(whole.end(), changed.begin(), changed.end());
    next.size_records = 0;
    next.size_weight = 0;
  }
  const auto& record = begins_again ? whole : changed;
  require_ok(batch.Put(sizes_key(next.size_records++), encode(record).view()));
  next.size_weight += record.size() + record_weight;
}

void partition_store::write(rocksdb::WriteBatch& batch, partition_head next, const change_summary& summary) {
  auto sizes = sizes_.after(summary.sizes);
  if (!sizes.empty())
    add_sizes(batch, next, sizes_, sizes);
  require_ok(batch.Put(prefix_ + head_record, encode(next).view()));
  auto first_sync = db_.write(batch);
  if (unsynced_.empty() || unsynced_.back().sync != first_sync)
    unsynced_.push_back({first_sync, {}});
  unsynced_.back().applied = next.applied;
  if (distance(unsynced_.size() > 1 ? unsynced_.end()[-2].applied : durable_, next.applied) >= unsynced_entries_max)
    db_.hasten_sync();
  head_ = std::move(next);
  auto before = sizes_.total();
  if (sizes_.set(std::move(sizes)))
    shared_->partitions->set_counts(id_, sizes_.counts());
  db_.note_removed(before - std::min(before, sizes_.total()));
  for (auto [place, growth] : summary.places)
    exports_.note(place, growth);
  for (const auto& key : summary.deadline_keys)
    deadlines_.note(key);
}

void partition_store::sync() {
  if (!unsynced_.empty() && unsynced_.back().sync > db_.synced())
    db_.sync();
}

applied partition_store::report() {
  for (; !unsynced_.empty() && unsynced_.front().sync <= db_.synced(); unsynced_.erase(unsynced_.begin()))
    durable_ = unsynced_.front().applied;
  return {durable_, {}, {}, std::max<std::uint64_t>(sizes_.total(), 1), sizes_.middle()};
}

// -- entries and queries --------------------------------------------------------------------------------------------

std::vector<entry_result> partition_store::results_after(log_index after) const {
  std::vector<entry_result> found;
  db_.walk(results_key(after + 1), prefix_ + after_all, [&](auto, std::string_view record) {
    for (auto& each : intact<std::vector<entry_result>>(record, "list of results"))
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
    row_changes changes{in_use()};
    auto head = head_;
    std::vector<entry_result> fresh;
    std::exception_ptr disk_error;
    for (; next != entries.end() && !stop && !disk_error && changes.held_bytes() < held_bytes_max; ++next) {
      try {
        if (auto said = apply_one(*next, committed.version, changes, head.times, disk_error); !said.empty())
          fresh.push_back({next->index, said.compacted()});
      } catch (const refused& why) {
        fresh.push_back({next->index, bytes{why.what()}, true});
      } catch (...) {
        stop = apply_stop{{next, entries.end()}, std::current_exception()};
      }
      head.applied = stop ? head.applied : next->index;
    }
    if (disk_error)
      std::rethrow_exception(disk_error);
    write_entries(changes, std::move(head), fresh, committed.results_kept);
    results.insert(results.end(), fresh.begin(), fresh.end());
  }
  auto answer = report();
  answer.results = std::move(results);
  answer.stop = std::move(stop);
  return answer;
}

bytes partition_store::apply_one(const entry& next, std::uint32_t version, row_changes& changes, latest_times& times,
                                 std::exception_ptr& disk_error) const {
  db_.note_logged(next.weight());
  if (next.key_hash > key_hash_max)
    throw refused{"the entry has no key, but each row of the store belongs to one; set the key of the proposal"};
  entry_writer rows{changes, next.key_hash, version, times.of({next.key_hash, next.key_hash})};
  try {
    auto said = shared_->rules.apply(next, rows);
    disk_error = rows.disk_error();
    changes.keep();
    times.own = std::max(times.own, next.time);
    return said;
  } catch (...) {
    disk_error = rows.disk_error();
    changes.undo();
    throw;
  }
}

void partition_store::write_entries(const row_changes& changes, partition_head next,
                                    const std::vector<entry_result>& results, log_index results_kept) {
  rocksdb::WriteBatch batch{changes.held_bytes() + 1024}; // a growing batch would copy large values again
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

size_changes partition_store::keeping_only(hash_range keys) const {
  size_changes others;
  if (keys.first > 0)
    leave_out(others, {0, keys.first - 1}, sizes_, in_use(), shared_->rules);
  if (keys.last < key_hash_max)
    leave_out(others, {keys.last + 1, key_hash_max}, sizes_, in_use(), shared_->rules);
  return others;
}

/// Reads no row of `keys`, even where they divide a bucket. So the result can verify a scan of them.
std::uint64_t partition_store::size_of(hash_range keys) const {
  return size_after(sizes_.total(), keeping_only(keys));
}

machine_answer partition_store::handle(const machine_query& question) {
  if (!shared_->rules.query)
    throw std::logic_error{"it answers no queries: set store_rules::query"};
  auto rows = in_use();
  auto keys = question.keys.value_or(hash_range{});
  auto count = [&] { return sizes_.counts_after(keeping_only(keys)); };
  return {shared_->rules.query(question, partition_reader{rows, keys, count})};
}

due_work partition_store::handle(const find_due& question) {
  return deadlines_.find(question, in_use(), shared_->rules);
}

// -- snapshots ------------------------------------------------------------------------------------------------------

state_chunk partition_store::handle(const export_state& request) {
  return exports_.next(request, in_use(), {shared_->rules.name, head_.times}, sizes_.total());
}

void partition_store::handle(const end_export& request) {
  exports_.end(request.session);
}

std::optional<std::string> partition_store::refuse_import(const std::optional<unpacked>& found, bool is_whole) const {
  if (!found || (is_whole && !found->rest.empty()))
    return "the data are damaged, or not those of a store";
  if (const auto& own = shared_->rules.name; found->header && found->header->rules != own)
    return "the data have the rows of \"" + found->header->rules + "\", but the rules are \"" + own + "\"";
  return std::nullopt;
}

import_result partition_store::handle(const import_state& part) {
  if (part.offset == 0) {
    discard_arrival();
    arrival_ = arrival{};
  }
  if (!arrival_ || arrival_->offset != part.offset)
    return {false, "the part before offset " + std::to_string(part.offset) + " is missing"};
  auto found = unpack(arrival_->rest.empty() ? part.data : bytes{joined(arrival_->rest.view(), part.data.view())},
                      arrival_->tally);
  if (auto why = refuse_import(found, part.last))
    return {false, *why};
  auto other = half_of(!head_.uses_second_half);
  row_changes changes{other};
  std::string_view last_place = arrival_->last_place;
  for (const auto& [place, body] : found->rows) {
    if (!body || std::exchange(last_place, place) >= place)
      return {false, "the data are damaged: their rows are not in order"};
    changes.add_new(place, *body);
  }
  rocksdb::WriteBatch batch;
  auto sizes = arrival_->sizes.after(changes.add_to(batch, shared_->rules).sizes);
  auto times = found->header ? found->header->times : arrival_->times;
  if (part.last) {
    if (auto why = found->tally.mismatch())
      return {false, "the data are damaged: " + *why};
    switch_halves(batch, part.index, times, std::move(sizes));
    return accepted(report());
  }
  db_.write(batch);
  arrival_->sizes.set(std::move(sizes));
  arrival_->offset += part.data.size();
  arrival_->rest = found->rest.compacted();
  arrival_->last_place = std::string{last_place};
  arrival_->times = times;
  arrival_->tally = found->tally;
  return {true, {}};
}

void partition_store::switch_halves(rocksdb::WriteBatch& batch, log_index index, const latest_times& times,
                                    bucket_list last_sizes) {
  if (head_.applied || sizes_.total() > 0) { // an empty partition needs no range deletion, which slows down reads
    erase_half(batch, in_use());
    require_ok(batch.DeleteRange(results_key({}), prefix_ + after_all));
  }
  partition_head next{index, head_.cluster, !head_.uses_second_half, times, index};
  add_sizes(batch, next, arrival_->sizes, last_sizes);
  shared_->partitions->stop_readers(id_);
  try {
    write(batch, std::move(next));
  } catch (...) {
    show(); // the former rows stay
    throw;
  }
  unsynced_.erase(unsynced_.begin(), unsynced_.end() - 1); // the former state may have had a higher index
  durable_ = {};
  db_.note_removed(sizes_.total());
  sizes_ = std::exchange(arrival_, std::nullopt)->sizes;
  sizes_.set(std::move(last_sizes));
  show();
  result_records_.clear();
  exports_ = {};
  deadlines_.restart();
}

void partition_store::handle(const abort_import&) {
  discard_arrival();
}

void partition_store::discard_arrival() {
  if (!arrival_)
    return;
  rocksdb::WriteBatch batch;
  erase_half(batch, half_of(!head_.uses_second_half));
  db_.write(batch);
  db_.note_removed(arrival_->sizes.total());
  arrival_.reset();
}

// -- keys that move -------------------------------------------------------------------------------------------------

state_chunk partition_store::handle(const export_range& request) {
  auto wanted = request;
  if (shared_->rules.deadlines_are_dates)
    wanted.steady_time = {};
  return exports_.next(wanted, in_use(), {shared_->rules.name, {head_.times.of(request.what.range)}},
                       request.cursor.empty() ? size_of(request.what.range) : 0);
}

import_result partition_store::handle(const import_range& part) {
  if (part.index <= head_.applied)
    return accepted(report());
  if (!part.what.routed)
    return {false, "the store moves rows only between partitions that own keys"};
  auto found = unpack(part.data);
  if (auto why = refuse_import(found, true))
    return {false, *why};
  if (!std::ranges::all_of(found->rows, [&](const auto& x) { return part.what.range.contains(hash_in(x.first)); }))
    return {false, "the data have rows outside of the keys " + to_string(part.what.range)};
  auto& tally = found->tally;
  if (tally.declared && tally.declared->digest != tally.counted.digest)
    return {false, "the data are damaged: the digest of a part differs from that of its source"};
  if (part.offset == 0)
    drop_rows(part.what.range, head_.applied);
  row_changes changes{in_use()};
  for (auto& [place, body] : found->rows) {
    if (body && body->deadline)
      body->deadline =
        bounded(bounded(*body->deadline) + (shared_->rules.deadlines_are_dates ? time_span{} : part.steady_time));
    changes.set(place, std::move(body));
  }
  auto next = head_;
  next.applied = part.index;
  if (found->header)
    next.times.add_arrival(part.what.range, found->header->times.own);
  rocksdb::WriteBatch batch;
  auto summary = changes.add_to(batch, shared_->rules);
  if (part.last) { // after this part, the operation commits and the source deletes its rows
    tally.counted.size = size_after(size_of(part.what.range), summary.sizes);
    if (auto why = tally.mismatch())
      return {false, *why};
  }
  write(batch, std::move(next), summary);
  return accepted(report());
}

/// A partition without keys has received nothing, because `import_range` refuses its parts.
applied partition_store::handle(const drop_range& request) {
  if (request.index > head_.applied && request.what.routed)
    drop_rows(request.what.range, request.index);
  return report();
}

void partition_store::drop_rows(hash_range keys, log_index applied_then) {
  auto rows = in_use();
  change_summary summary;
  leave_out(summary.sizes, keys, sizes_, rows, shared_->rules);
  auto next = head_;
  next.applied = applied_then;
  if (keys == next.times.arrived_keys())
    next.times = {next.times.own};
  rocksdb::WriteBatch batch;
  if (!summary.sizes.empty()) {
    require_ok(
      batch.DeleteRange(joined(rows.prefix, table::rows, keys.first), joined(rows.prefix, table::rows, keys.last + 1)));
    next.dropped_first = needs_sweep() ? std::min(next.dropped_first, keys.first) : keys.first;
    next.dropped_last = needs_sweep() ? std::max(next.dropped_last, keys.last) : keys.last;
    next.sweep_from = joined(table::deadlines);
  }
  write(batch, std::move(next), summary);
  exports_.end_ranges(keys);
}

void partition_store::sweep() {
  if (!needs_sweep())
    return;
  auto rows = in_use();
  auto next = head_;
  next.sweep_from.clear();
  rocksdb::WriteBatch batch;
  std::size_t keys = 0;
  auto check = [&](std::string_view key, auto) {
    if (keys++ == sweep_keys_max) {
      next.sweep_from = key;
      return false;
    }
    auto place = place_in(key);
    if (hash_range{next.dropped_first, next.dropped_last}.contains(hash_in(place))
        && !confirms(rows.body_at(place), key))
      require_ok(batch.Delete(joined(rows.prefix, key)));
    return true;
  };
  rows.walk(head_.sweep_from, end_of(table::names), check, in_bulk());
  write(batch, std::move(next));
}

} // namespace kommander::row_storage
