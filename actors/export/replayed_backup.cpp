#include "actors/export/replayed_backup.hpp"

#include <algorithm>

#include <spdlog/fmt/fmt.h>

#include "actors/common/disk_space.hpp"
#include "actors/durable/runtime.hpp"
#include "actors/durable/storage/actor_rows.hpp"
#include "actors/node/hosted_record.hpp"
#include "actors/replicated/restored_part.hpp"

namespace kommander::durable {

namespace {

constexpr std::size_t scratch_memory_bytes = std::size_t{64} << 20;

/// Size of the pieces in which states, entries and rows pass through memory.
constexpr std::size_t piece_bytes = std::size_t{1} << 20;

failure replay_error(partition_id id, const std::string& reason) {
  return {status::storage_failed,
          fmt::format("partition {} of the backup cannot be replayed: {}. Use another backup", id.value(), reason)};
}

void require_imported(partition_id id, const import_result& result) {
  if (!result.ok)
    throw replay_error(id, result.reason);
}

/// The store has indexes besides the rows, and a compaction holds two copies of its files for a moment.
void require_scratch_space(const std::string& directory, const backup_report& report) {
  std::uint64_t needed = 0;
  for (const auto& each : report.partitions)
    needed += 2 * each.state_bytes + each.log_bytes;
  auto disk = measure_disk(directory);
  if (disk.disk_bytes != 0 && needed > disk.available_bytes)
    throw failure{status::disk_full, fmt::format("the export needs {} MiB of scratch space in {}, but only {} MiB are "
                                                 "free: use a larger disk",
                                                 (needed >> 20) + 1, directory, disk.available_bytes >> 20)};
}

/// Passes the entries of one log to the store, as `machine_driver` does in a node.
class entry_applier {
public:
  entry_applier(partition_id id, row_storage::partition_store& rows) : rows_{rows}, batch_{id, {}} {}

  /// `next` is what the replicated state delivers, and `version` the state machine version at its index.
  void add(entry next, std::uint32_t version) {
    if (next.kind == entry_kind::control || version != batch_.version || batch_bytes_ >= piece_bytes)
      flush();
    batch_.version = version;
    if (next.kind == entry_kind::control)
      return apply_step(next);
    batch_bytes_ += next.weight();
    batch_.entries.push_back(std::move(next));
  }

  void flush() {
    if (batch_.entries.empty())
      return;
    batch_.results_kept = batch_.entries.back().index;
    // A rejected entry is no error: the cluster has rejected it too.
    if (auto result = rows_.handle(batch_); result.stop)
      std::rethrow_exception(result.stop->thrown);
    batch_.entries.clear();
    batch_bytes_ = 0;
  }

private:
  void apply_step(const entry& step) {
    auto id = batch_.partition;
    if (auto part = decode_restored_part(step.payload))
      return require_imported(id, rows_.handle(import_state{id, 0, part->index, part->offset, part->data, part->last}));
    auto change = decode_ownership_change(step.payload).value(); // the replicated state has decoded it too
    if (change.step == ownership_step::import)
      require_imported(id, rows_.handle(import_range{change.what, step.index, change.offset, change.data, change.last,
                                                     batch_.version, step.steady_time}));
    else
      rows_.handle(drop_range{change.what, id, step.index});
  }

  row_storage::partition_store& rows_;
  apply_entries batch_;
  std::size_t batch_bytes_ = 0;
};

void require_known_version(partition_id id, std::uint32_t version) {
  if (version > rules_version)
    throw invalid_argument(
      fmt::format("partition {} of the backup has state machine version {}, but this release reads "
                  "up to version {}: upgrade it to the release of the cluster",
                  id.value(), version, rules_version));
}

/// Returns the staging rows in the order in which they must be spilled: a later receipt replaces an earlier one.
std::vector<shared_row_id> staging_rows_in(const key_rows& rows, hash_range keys) {
  const auto& reader = dynamic_cast<const row_storage::deadline_reader&>(rows);
  std::multimap<std::uint64_t, shared_row_id> by_sequence;
  for (std::optional cursor{row_storage::deadline_cursor{}}; cursor;) {
    auto page = reader.scan_deadlines(row_storage::shared_rows_queue, keys, *cursor, steady_time_max);
    for (const auto& each : page.rows)
      if (is_staging_row(each.name))
        by_sequence.emplace(decode_row<staging_row>(each.name, each.value).sequence,
                            shared_row_id{each.key_hash, each.name});
    cursor = page.next;
  }
  std::vector<shared_row_id> ordered;
  for (auto& [sequence, id] : by_sequence)
    ordered.push_back(std::move(id));
  return ordered;
}

} // namespace

replayed_backup::replayed_backup(const export_request& request, const backup_reader& backup, const backup_cut& cut)
  : request_{request} {
  require_scratch_space(request.scratch_directory, cut.report);
  store_options options{.directory = request.scratch_directory, .memory_bytes = scratch_memory_bytes};
  store_ = std::make_shared<row_storage::shared_store>(options, make_rules(nullptr, nullptr)); // it gets no query
  for (const auto& each : cut.report.partitions)
    total_bytes_ += each.state_bytes + each.log_bytes;
  for (const auto& each : cut.report.partitions) {
    const auto* info = each.partition ? cut.report.map.find(each.partition) : nullptr;
    if (info == nullptr || !info->routed) // it has no actors
      continue;
    auto& added = partitions_[info->range.last];
    added = {each.partition, info->range, std::make_unique<row_storage::partition_store>(store_, each.partition)};
    replay(added, backup, cut, each);
    spill_staging_rows(added);
  }
  for (auto& [last_hash, each] : partitions_)
    commit_intents(each);
}

void replayed_backup::replay(replayed_partition& to, const backup_reader& backup, const backup_cut& cut,
                             const backup_partition& from) {
  to.rows->load();
  replicated_state library{{}, initial_info_of(*cut.report.map.find(to.id))};
  if (auto state = value_or_throw(state_file::open(state_file_of(backup.directory, to.id)))) {
    require_known_version(to.id, state->library.machine_version());
    import_file(to, *state);
    library = std::move(state->library);
  }
  entry_applier applier{to.id, *to.rows};
  auto visit = [&](entry&& next) -> failure_or<done> {
    on_progress("replaying", next.payload.size() * 4 / 3); // the file has it in base64
    if (cut.skipped.at(to.id).contains(next.index))
      next.kind = entry_kind::noop;
    auto effect = library.commit(std::move(next));
    require_known_version(to.id, library.machine_version());
    if (effect.deliver)
      applier.add(*std::move(effect.deliver), library.machine_version());
    return done{};
  };
  auto limit = backup.limit_of(to.id, cut.report.milliseconds);
  value_or_throw(read_log_file(log_file_of(backup.directory, to.id), library.index() + 1, limit, visit));
  applier.flush();
  to.last = library.index();
  if (to.last != from.last)
    throw replay_error(to.id, "its files changed during the export");
}

void replayed_backup::import_file(replayed_partition& to, state_file& from) {
  for (std::uint64_t offset = 0; offset < from.machine_bytes;) {
    auto data = value_or_throw(from.read(piece_bytes));
    if (data.empty())
      throw replay_error(to.id, "its files changed during the export");
    auto is_last = offset + data.size() >= from.machine_bytes;
    require_imported(to.id, to.rows->handle(import_state{to.id, 0, from.library.index(), offset, data, is_last}));
    offset += data.size();
    on_progress("replaying", data.size());
  }
}

/// A new processor does the same (rule 15 of docs/internals/durable-staging.md). Each message and receipt then has a row of its own.
void replayed_backup::spill_staging_rows(replayed_partition& to) {
  std::vector<shared_row_id> staged;
  read(to.keys.last, [&](const key_rows& rows) { staged = staging_rows_in(rows, to.keys); });
  for (const auto& id : staged) // one entry each, because the size of an entry's changes is limited
    apply(to, {.spills = {spill{id}}});
}

/// A cut has a decision from its coordinator's commit until after that of each participant (docs/internals/durable-transactions.md).
void replayed_backup::commit_intents(replayed_partition& to) {
  for (std::optional cursor{row_storage::deadline_cursor{transaction_index_key()}}; cursor;) {
    row_storage::deadline_page page;
    read(to.keys.last, [&](const key_rows& rows) {
      page = dynamic_cast<const row_storage::deadline_reader&>(rows).scan_deadlines(
        static_cast<std::uint8_t>(due_queue::waits), to.keys, *cursor, steady_time_max);
    });
    cursor = page.next;
    for (const auto& each : page.rows) {
      auto intent =
        kind_of(each.name) == row_kind::intent ? decode_row<intent_row>(each.name, each.value) : intent_row{};
      if (!intent.record)
        continue;
      decision_row decided;
      read(hash_of(intent.coordinator), [&](const key_rows& rows) {
        actor_rows own{rows, intent.coordinator};
        auto name = own.name(row_kind::decision, encode_number(intent.transaction.attempt));
        decided = own.load<decision_row>(name).value_or(decision_row{});
      });
      if (!std::ranges::contains(decided.intents, intent.id, &prepared_intent::intent)) {
        ++aborted_intents_;
        continue;
      }
      intent.changes.push_back({.name = name_of(row_kind::record, parse_name(each.name).value().actor),
                                .value = encode(*intent.record),
                                .listed = intent.record->state.has_value()});
      apply(to, {.changes = std::move(intent.changes)});
    }
  }
}

void replayed_backup::apply(replayed_partition& to, commit_batch batch) {
  batch.id = 1;
  read(to.keys.last, [&](const key_rows& rows) {
    if (auto last_batch = rows.get(last_batch_row(to.keys.last).name))
      batch.previous = value_or_throw(decode<std::uint64_t>(last_batch->value));
  });
  entry next{++to.last, {}, {}, entry_kind::command, batch_type, encode(batch)};
  next.key_hash = to.keys.last;
  auto result = to.rows->handle(apply_entries{.partition = to.id, .entries = {next}, .version = rules_version});
  if (result.stop)
    std::rethrow_exception(result.stop->thrown);
  if (!result.results.empty())
    throw replay_error(to.id, std::string{result.results.front().response.view()});
}

void replayed_backup::scan(const std::function<void(const row&)>& visit) {
  done_bytes_ = 0;
  total_bytes_ = 0;
  for (auto& [last_hash, each] : partitions_)
    total_bytes_ += each.rows->handle(get_durable_index{each.id}).state_bytes;
  for (auto& [last_hash, each] : partitions_) {
    // The store verifies an export against its sizes, so a row cannot be lost unnoticed.
    for (state_chunk chunk; !chunk.last;) {
      chunk = each.rows->handle(export_state{each.id, 0, each.last, chunk.cursor, piece_bytes});
      auto unpacked = row_storage::unpack(chunk.data).value();
      std::uint64_t size = 0;
      for (const auto& [row_key, body] : unpacked.rows) {
        size += body->size_at(row_key);
        if (each.keys.contains(row_storage::key_hash_of(row_key)))
          visit(body->at(row_key));
      }
      on_progress("exporting", size);
    }
    each.rows->handle(end_export{each.id, 0});
  }
}

void replayed_backup::read(std::uint32_t key_hash, const std::function<void(const key_rows&)>& reader) const {
  auto owner = partitions_.lower_bound(key_hash);
  if (owner != partitions_.end() && owner->second.keys.contains(key_hash))
    store_->partitions->read(store_->db, owner->second.id, key_hash, reader);
}

void replayed_backup::on_progress(std::string_view step, std::uint64_t size) {
  if (request_.is_cancelled != nullptr && *request_.is_cancelled)
    throw failure{status::stopping, "the export was cancelled"};
  done_bytes_ += size;
  if (request_.source.progress)
    request_.source.progress(step, std::min(done_bytes_, total_bytes_), total_bytes_);
}

} // namespace kommander::durable
