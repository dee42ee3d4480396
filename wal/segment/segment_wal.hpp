/// Log in segment files. Each `write` is one batch with one write and one sync. docs/internals/wal-segment.md has the design.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "wal/directory.hpp"
#include "wal/disk_log.hpp"
#include "wal/segment/segment_store.hpp"

namespace kommander {

/// Marks a directory as a segment log. Contains the format version and the log id in plain text.
inline constexpr const char* segment_log_file = "segment-log";

class segment_log final : public disk_log {
public:
  /// Opens or creates the log; see `segment_wal`. Tests pass `disk` to inject faults; null selects the real calls.
  static failure_or<std::unique_ptr<wal>> open(const std::string& path, const segment_wal_options& options,
                                               std::shared_ptr<segment_disk> disk = nullptr);

  failure_or<done> write(std::span<const partition_write> writes) override;
  failure_or<done> drop(partition_id partition) override;
  failure_or<done> erase_removed() override;
  failure_or<done> set_metadata(const std::string& key, const std::string& value) override;

  wal_space space() override {
    return store_->space();
  }

  [[nodiscard]] time_span sync_time() const noexcept override {
    return store_->sync_time();
  }

private:
  segment_log(const std::string& path, directory_lock lock) : disk_log{path}, lock_{std::move(lock)} {}

  failure_or<done> open_store(const segment_wal_options& options, std::shared_ptr<segment_disk> disk);
  failure_or<done> stage(const partition_write& part, log_bounds& bounds);
  failure_or<done> store_boundary(partition_id partition, log_position boundary, bool is_last) override;

  /// Makes the batch durable. After a failure with an unknown outcome, the log accepts no further batch.
  failure_or<done> commit(bool is_metadata = false);

  /// Commits a batch that deletes records, and reclaims their space if the disk is low.
  failure_or<done> commit_removal();

  record_access access_records(partition_id) override {
    return {store_.get(), {}};
  }

  directory_lock lock_;
  std::unique_ptr<segment_store> store_;
  std::mutex write_mutex_; ///< Protects the fields below. Held for the duration of a write.
  segment_batch batch_;    ///< Empty between two writes.
  std::string record_;
  bounds_map staged_bounds_;
};

} // namespace kommander
