/// Records in a chain of segment files. Each batch is one write and one sync at the end of the newest segment.
///
/// *Cleaning.* Segments without live records are recycled, oldest first. If the oldest segment has few live records, or
/// the files take more than twice the size of the live data, each batch also rewrites some of that segment's records.
/// So an idle partition does not pin old segments, and each written byte is copied at most about once.
#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "kommander/wal.hpp"
#include "wal/disk_log.hpp"
#include "wal/segment/direct_appender.hpp"
#include "wal/segment/segment_files.hpp"

namespace kommander {

/// Changes that become durable together.
struct segment_batch {
  std::string directory;
  std::string records;
  std::vector<std::uint32_t> sizes; ///< Size of each record.

  /// Adds a change whose record `encode_record` appends to a string.
  template <class F>
  void put(segment_format::change next, F encode_record) {
    auto before = records.size();
    encode_record(records);
    next.size = static_cast<std::uint32_t>(records.size() - before);
    sizes.push_back(next.size);
    encode(directory, next);
  }

  void put(const segment_format::change& next) {
    encode(directory, next);
  }

  /// Adds the changes of another batch.
  void add(const segment_batch& later);

  /// Keeps the capacity, unless it is large.
  void clear();
};

class segment_store final : public record_map {
public:
  segment_store(std::string path, std::uint64_t log, const segment_wal_options& options,
                std::shared_ptr<segment_disk> disk);

  /// Writes the first segment of a new log.
  failure_or<done> create();

  /// Loads the segments of an existing log.
  failure_or<done> load();

  /// Makes a batch durable. Calls must be serialized. If it fails while `has_failed` stays false, nothing was written
  /// and a later batch may succeed.
  failure_or<done> commit(segment_batch& batch);

  /// If disk space is low, returns the space of deleted records to the file system. Writer thread only.
  failure_or<done> reclaim();

  /// Moves all live records into new files, and deletes the others. The caller holds the writer's lock, and `pause`
  /// releases it between two batches. An error from `pause` ends the work.
  failure_or<done> rewrite(const std::function<failure_or<done>()>& pause);

  /// Thread-safe.
  [[nodiscard]] wal_space space() const;

  /// Returns the sequence number of the last durable batch. Writer thread only.
  [[nodiscard]] std::uint64_t last_batch_sequence() const noexcept {
    return next_sequence_ - 1;
  }

  /// Describes the newest file if it is shorter than its header says, else returns an empty string. Call after `load`.
  [[nodiscard]] std::string describe_truncation() const;

  /// True if the on-disk state is unknown.
  [[nodiscard]] bool has_failed() const noexcept {
    return has_failed_;
  }

  /// Returns the total time spent syncing batches. Thread-safe.
  [[nodiscard]] time_span sync_time() const noexcept {
    return sync_time_.load(std::memory_order_relaxed);
  }

  failure_or<std::optional<bytes>> get(std::string_view key) override;
  failure_or<std::optional<std::pair<std::string, bytes>>> last(const wal_keys::range& keys) override;
  failure_or<done> scan(const wal_keys::range& keys, const scan_callback& visit, std::size_t size_hint) override;

private:
  // -- writing ------------------------------------------------------------------------------------------------------

  failure_or<done> open_directory();
  failure_or<done> start_segment(std::uint64_t batch_size);
  failure_or<segment_ptr> acquire_file(std::uint64_t size);
  failure_or<segment_ptr> create_file(std::uint64_t size);
  int open_new_file(const std::string& name, file_ptr& file);
  failure_or<done> write(segment_batch& batch, std::string head, std::uint64_t size);
  void release_segments();
  void remove_spare_files();
  failure failed(const open_file& file, const std::string& action, int error);

  // -- cleaning -----------------------------------------------------------------------------------------------------

  [[nodiscard]] bool needs_cleaning() const;
  failure_or<done> start_small_segment();
  [[nodiscard]] std::uint64_t unused_bytes() const noexcept;
  void relocate_live_records(segment_batch& batch);
  bool copy_batch(buffered_file_reader& from, const segment& oldest, segment_batch& into);

  // -- reading ------------------------------------------------------------------------------------------------------

  /// Requires `mutex_`.
  [[nodiscard]] const segment_ptr& segment_of(const record_location& location) const;
  void prefetch_around(segment& in, std::uint32_t offset);
  failure_or<bool> visit_records(const segment& in, partition_id partition,
                                 std::span<const segment_index::found_record> records, const scan_callback& visit);

  const std::string path_;
  const std::uint64_t log_id_;
  const segment_wal_options options_;
  const std::shared_ptr<segment_disk> disk_;
  file_ptr directory_;
  std::atomic<time_span> sync_time_{};
  segment_ptr active_segment_;              ///< Segment for the next batch. If null, that batch starts a new one.
  direct_appender direct_appender_{*disk_}; ///< Once open, writes all further batches of that segment.
  bool may_open_direct_ = false;            ///< Opening is attempted only once per segment.
  std::vector<segment_ptr> spare_segments_;
  std::uint64_t next_sequence_ = 1;
  std::uint64_t next_file_number_ = 1;
  std::uint64_t cleaned_generation_ = 0;              ///< Segment that is being cleaned.
  std::uint64_t cleaned_up_to_ = 0;                   ///< All live records before this offset have been rewritten.
  std::uint64_t first_reusable_generation_ = 0;       ///< During `rewrite`, older files are never recycled.
  bool is_reclaiming_ = false;                        ///< True while `reclaim` moves records.
  std::atomic<std::uint64_t> free_bytes_in_files_{0}; ///< Free space inside the files, as of the last batch.
  std::atomic<bool> has_failed_{false};
  bool has_started_segment_ = true;        ///< False from opening the log until the first new segment.
  bool has_copied_damaged_record_ = false; ///< True if the next batch contains a copy of a damaged record.

  mutable std::mutex mutex_; ///< Protects the fields below. Only the writer thread modifies them.
  std::deque<segment_ptr> segments_;
  segment_index index_;
};

} // namespace kommander
