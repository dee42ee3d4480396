/// Handles the state machine messages for one partition. The functions block, and only one thread may call at a time.
///
/// Each function updates memory only after its write succeeds, so it can be retried after `resource_exhausted`.
#pragma once

#include <deque>
#include <memory>

#include "actors/store/deadline_scanner.hpp"
#include "actors/store/exports.hpp"
#include "actors/store/open_partitions.hpp"
#include "actors/store/recount.hpp"
#include "actors/store/row_changes.hpp"
#include "actors/store/row_eraser.hpp"
#include "kommander/encoding.hpp"

namespace kommander::row_storage {

/// State shared by all partitions. The database closes with the last reference.
struct shared_store {
  shared_store(const store_options& options, store_rules app_rules) : rules{std::move(app_rules)}, db{options, rules} {}

  const store_rules rules;
  database db;
  /// Owned separately, so that `row_store::counts` never ends up closing the database.
  const std::shared_ptr<open_partitions> partitions = std::make_shared<open_partitions>();
};

/// Partition metadata, rewritten with every write.
struct partition_head {
  log_index applied;
  std::uint64_t cluster = 0;
  bool uses_second_slot = false;
  latest_times times = {};
  log_index results_after = {};
  std::string sweep_from = {}; ///< Next index key that may refer to a dropped row. Empty if none does.
  std::uint32_t dropped_first = 0;
  std::uint32_t dropped_last = 0; ///< While sweeping, these two bound the hashes of the dropped rows.
  std::uint32_t size_records = 0; ///< Number of valid size records.
  std::uint64_t size_weight = 0;  ///< Cost of reading them, in buckets.
};
KOMMANDER_FIELDS(partition_head, applied, cluster, uses_second_slot, times, results_after, sweep_from, dropped_first,
                 dropped_last, size_records, size_weight)

class partition_store {
public:
  partition_store(std::shared_ptr<shared_store> shared, partition_id id);

  /// Reads the head and the sizes on first use. Call it before any function but `recount`.
  void load();

  /// Durably replaces the sizes, counts and name index by what the rows imply. It must precede `load`.
  /// This erases the evidence of lost rows, so only an operator may ask for it.
  recount_result recount();

  durable_state handle(const get_durable_index& request);
  applied handle(const apply_entries& committed);
  machine_response handle(const machine_query& request);
  state_chunk handle(const export_state& request);
  state_chunk handle(const export_range& request);
  import_result handle(const import_state& part); ///< The last part needs a `sync` before its response.
  import_result handle(const import_range& part);
  applied handle(const drop_range& request);
  due_work handle(const find_due& request);
  erasure_readiness handle(const prepare_erasure& request);
  void handle(const end_export& request);
  void handle(const abort_import& request);
  void handle(const drop_partition& request);

  /// Makes all of this partition's writes durable.
  void sync();

  /// Deletes a limited number of index keys that refer to dropped rows.
  void sweep();

  [[nodiscard]] bool needs_sweep() const noexcept {
    return !head_.sweep_from.empty();
  }

  /// If false, this object holds no state beyond what is in the database.
  [[nodiscard]] bool is_loaded() const noexcept {
    return is_loaded_;
  }

private:
  /// A snapshot import in progress.
  struct snapshot_import {
    std::uint64_t offset = 0;
    bytes rest = {};
    std::string last_row_key = {};
    latest_times times = {};
    size_histogram sizes = {};
    export_tally tally = {};
  };

  /// Writes that wait for the same sync.
  struct unsynced_writes {
    std::uint64_t sync = 0;
    log_index applied;
  };

  [[nodiscard]] slot slot_at(bool is_second) const;
  [[nodiscard]] slot active_slot() const;
  [[nodiscard]] std::string results_key(log_index last) const;
  [[nodiscard]] std::string sizes_key(std::uint32_t number) const;
  [[nodiscard]] size_histogram read_sizes(std::uint32_t records) const;
  [[nodiscard]] size_changes size_changes_outside(hash_range keys, hash_range all) const;
  [[nodiscard]] row_counts counts_of(hash_range keys);
  [[nodiscard]] std::uint64_t size_of(hash_range keys) const;
  [[nodiscard]] std::vector<entry_result> results_after(log_index after) const;
  [[nodiscard]] std::optional<std::string> validate_import(const std::optional<unpacked_export>& found,
                                                           bool is_complete) const;

  bytes apply_one(const entry& next, std::uint32_t version, row_changes& changes, latest_times& times,
                  std::exception_ptr& disk_error) const;
  void write_entries(const row_changes& changes, partition_head next, const std::vector<entry_result>& results,
                     log_index results_kept);
  void add_sizes(rocksdb::WriteBatch& batch, partition_head& next, const size_histogram& before,
                 const bucket_list& changed) const;
  void write(rocksdb::WriteBatch& batch, partition_head next, const change_summary& summary = {});
  void drop_rows(hash_range keys, log_index new_applied);
  void switch_slots(rocksdb::WriteBatch& batch, log_index index, const latest_times& times, bucket_list last_sizes);
  void publish();
  void discard_import();
  void erase_results(log_index kept);
  applied report();

  std::shared_ptr<shared_store> shared_; ///< Outlives the snapshots of `exports_`.
  database& db_;
  partition_id id_;
  std::string prefix_;
  bool is_loaded_ = false;
  partition_head head_;
  size_histogram sizes_;
  std::uint32_t loaded_groups_version_ = 0; ///< Of the counts that `load` has found.
  std::deque<log_index> result_records_;    ///< Last log index in each result record.
  std::vector<unsynced_writes> unsynced_writes_;
  log_index durable_index_;
  std::optional<snapshot_import> import_;
  exports exports_;
  deadline_scanner deadlines_;
  row_eraser erasure_;
};

} // namespace kommander::row_storage
