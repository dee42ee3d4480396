/// Wraps a running node's log so that it survives a full disk. Thread-safe. Free of CAF.
///
/// A change that runs out of space returns `status::disk_full`, and the caller retries exactly that change until it
/// gets another result. The disk may hold all of the change or none, and a failed sync may have discarded its pages, so
/// a retry never uses the old log instance. Once there is space, it reopens the log, which verifies the files and makes
/// their tail durable, and then writes only what is missing.
///
/// Replicas therefore just see a slow write. They keep their state, and no entry is applied twice.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <shared_mutex>
#include <string>
#include <vector>

#include "actors/common/disk_state.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// True if `found` has the entries and boundary that `writes` would leave in `partition`. Equal last entries imply
/// equal logs (Raft paper, section 5.3).
bool log_reflects_writes(const recovered_partition& found, partition_id partition,
                         std::span<const partition_write> writes);

class reopening_wal final : public wal {
public:
  /// `log` comes from `factory`. A permanent failure is reported to `state`.
  reopening_wal(std::unique_ptr<wal> log, wal_factory factory, std::shared_ptr<disk_state> state);

  /// Reads return `status::disk_full` only while the log is closed because there was no space to reopen it.
  failure_or<recovered_partition> recover(partition_id partition) override;
  failure_or<std::vector<entry>> read(partition_id partition, log_index first, log_index last,
                                      std::size_t bytes_max) override;
  failure_or<std::string> get_metadata(const std::string& key) override;

  failure_or<done> write(std::span<const partition_write> writes) override;
  failure_or<done> compact(partition_id partition, log_position boundary) override;
  failure_or<done> drop(partition_id partition) override;
  failure_or<done> erase_removed() override;
  failure_or<done> set_metadata(const std::string& key, const std::string& value) override;

  wal_space space() override;
  [[nodiscard]] tail_loss loss() const override;
  failure_or<done> clear_loss() override;
  [[nodiscard]] log_fingerprint fingerprint() const override;

  /// These two never block, and accumulate across reopens.
  [[nodiscard]] std::uint64_t sync_count() const noexcept override;
  [[nodiscard]] time_span sync_time() const noexcept override;

  /// True from the time a change runs out of space until the log is reopened.
  [[nodiscard]] bool waits_for_space() const noexcept {
    return out_of_space_;
  }

private:
  template <class F>
  failure_or<done> change(F apply, time_span extra_time = {});
  failure_or<done> record_failure(failure_or<done> outcome);
  failure_or<done> write_missing(std::span<const partition_write> writes);
  void reopen_if_space();
  failure_or<done> reopen();
  [[nodiscard]] wal_space current_space();
  [[nodiscard]] failure reason();

  wal_factory factory_;
  std::shared_ptr<disk_state> state_;
  std::atomic<bool> out_of_space_{false};
  std::atomic<bool> has_uncertain_writes_{false}; ///< True if `uncertain_partitions_` is not empty.
  std::atomic<unsigned> reopen_backoff_{0};       ///< Retries to skip between reopens. Grows until a change succeeds.
  mutable std::atomic<std::uint64_t> syncs_{0};
  mutable std::atomic<time_span> sync_time_{};

  mutable std::shared_mutex log_mutex_; ///< Shared by calls, exclusive for a reopen. Guards the next fields.
  std::unique_ptr<wal> log_;            ///< Null: reopening failed.
  std::string directory_;               ///< Directory of the closed log.
  std::uint64_t earlier_syncs_ = 0;     ///< Syncs by previous log instances.
  time_span earlier_sync_time_{};
  unsigned skipped_reopens_ = 0; ///< Retries skipped despite free space since the last reopen.

  std::mutex mutex_;                            ///< Protects the next fields.
  failure last_failure_;                        ///< Last out-of-space or reopen error.
  std::set<partition_id> uncertain_partitions_; ///< Partitions with a failed write that may have reached the disk.
  std::map<std::string, std::string> metadata_; ///< Metadata that the node has written or read.
};

} // namespace kommander
