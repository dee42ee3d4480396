/// The messages of a state machine, for one partition. Its functions block, and one thread at a time calls them.
///
/// Each function changes memory only after its write has succeeded. So after `must_wait`, the same call can follow again.
#pragma once

#include <deque>
#include <memory>

#include "actors/store/deadline_watch.hpp"
#include "actors/store/exports.hpp"
#include "actors/store/open_partitions.hpp"
#include "actors/store/row_changes.hpp"
#include "kommander/encoding.hpp"

namespace kommander::row_storage {

/// The parts that all partitions share. The database closes with the last reference.
struct shared_store {
  shared_store(const store_options& options, store_rules own) : rules{std::move(own)}, db{options, rules.name} {}

  const store_rules rules;
  database db;
  /// Has its own owners, because `row_store::counts` must not be the one that closes the database.
  const std::shared_ptr<open_partitions> partitions = std::make_shared<open_partitions>();
};

/// Record that each write of a partition replaces.
struct partition_head {
  log_index applied;
  std::uint64_t cluster = 0;
  bool uses_second_half = false;
  latest_times times = {};
  log_index results_after = {};
  std::string sweep_from = {}; ///< Next key of the indexes that may refer to a dropped row. Empty: none does.
  std::uint32_t dropped_first = 0;
  std::uint32_t dropped_last = 0; ///< With `sweep_from`: the dropped rows had hashes between these two.
  std::uint32_t size_records = 0; ///< Number of valid records with sizes.
  std::uint64_t size_weight = 0;  ///< Work to read them, in buckets.
};
KOMMANDER_FIELDS(partition_head, applied, cluster, uses_second_half, times, results_after, sweep_from, dropped_first,
                 dropped_last, size_records, size_weight)

class partition_store {
public:
  partition_store(std::shared_ptr<shared_store> shared, partition_id id);

  /// Reads the head and the sizes, unless that is done. Call it before each other function.
  void load();

  durable_state handle(const get_durable_index& question);
  applied handle(const apply_entries& committed);
  machine_answer handle(const machine_query& question);
  state_chunk handle(const export_state& request);
  state_chunk handle(const export_range& request);
  import_result handle(const import_state& part); ///< The last part needs a `sync` before its answer.
  import_result handle(const import_range& part);
  applied handle(const drop_range& request);
  due_work handle(const find_due& question);
  void handle(const end_export& request);
  void handle(const abort_import& request);
  void handle(const drop_partition& request);

  /// Lets all writes of this partition survive a crash.
  void sync();

  /// Deletes some keys of the indexes that refer to dropped rows.
  void sweep();

  [[nodiscard]] bool needs_sweep() const noexcept {
    return !head_.sweep_from.empty();
  }

  /// False if this object knows nothing that the database lacks.
  [[nodiscard]] bool is_loaded() const noexcept {
    return is_loaded_;
  }

private:
  /// Unfinished import of a snapshot.
  struct arrival {
    std::uint64_t offset = 0;
    bytes rest = {};
    std::string last_place = {};
    latest_times times = {};
    size_histogram sizes = {};
    export_tally tally = {};
  };

  /// Writes that wait for the same sync.
  struct unsynced {
    std::uint64_t sync = 0;
    log_index applied;
  };

  [[nodiscard]] half half_of(bool is_second) const;
  [[nodiscard]] half in_use() const;
  [[nodiscard]] std::string results_key(log_index last) const;
  [[nodiscard]] std::string sizes_key(std::uint32_t number) const;
  [[nodiscard]] size_histogram read_sizes(std::uint32_t records) const;
  [[nodiscard]] size_changes keeping_only(hash_range keys) const;
  [[nodiscard]] std::uint64_t size_of(hash_range keys) const;
  [[nodiscard]] std::vector<entry_result> results_after(log_index after) const;
  [[nodiscard]] std::optional<std::string> refuse_import(const std::optional<unpacked>& found, bool is_whole) const;

  bytes apply_one(const entry& next, std::uint32_t version, row_changes& changes, latest_times& times,
                  std::exception_ptr& disk_error) const;
  void write_entries(const row_changes& changes, partition_head next, const std::vector<entry_result>& results,
                     log_index results_kept);
  void add_sizes(rocksdb::WriteBatch& batch, partition_head& next, const size_histogram& before,
                 const bucket_list& changed) const;
  void write(rocksdb::WriteBatch& batch, partition_head next, const change_summary& summary = {});
  void drop_rows(hash_range keys, log_index applied_then);
  void switch_halves(rocksdb::WriteBatch& batch, log_index index, const latest_times& times, bucket_list last_sizes);
  void show();
  void discard_arrival();
  applied report();

  std::shared_ptr<shared_store> shared_; ///< Outlives the snapshots of `exports_`.
  database& db_;
  partition_id id_;
  std::string prefix_;
  bool is_loaded_ = false;
  partition_head head_;
  size_histogram sizes_;
  std::deque<log_index> result_records_; ///< Last index of each record with results.
  std::vector<unsynced> unsynced_;
  log_index durable_;
  std::optional<arrival> arrival_;
  exports exports_;
  deadline_watch deadlines_;
};

} // namespace kommander::row_storage
