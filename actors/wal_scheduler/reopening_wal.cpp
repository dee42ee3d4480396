#include "actors/wal_scheduler/reopening_wal.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "actors/common/disk_space.hpp"
#include "actors/common/log.hpp"

namespace kommander {

namespace {

/// Free space required to reopen the log, capped at a twentieth of the disk.
constexpr std::uint64_t reopen_free_bytes = std::uint64_t{16} << 20;

/// Maximum retries between reopens. Reopening reads the whole log, and free space does not reveal an exhausted quota.
constexpr unsigned reopen_backoff_max = 32;

/// An erasure that rewrites the log more slowly, or for longer, counts as hung.
constexpr std::uint64_t rewrite_bytes_per_second_min = std::uint64_t{8} << 20;
constexpr std::uint64_t rewrite_seconds_max = 3600;

} // namespace

bool log_reflects_writes(const recovered_partition& found, partition_id partition,
                         std::span<const partition_write> writes) {
  std::optional<log_position> boundary;
  std::vector<log_position> ends; // positions of the surviving new entries, or the new boundary
  log_index removed_from;         // first truncated index among the old entries
  for (const auto& part : writes) {
    if (part.partition != partition)
      continue;
    if (part.install)
      boundary = part.install->position;
    if (part.install && !part.install->keeps_tail)
      ends = {*boundary};
    if (part.truncate_from) {
      std::erase_if(ends, [&part](const log_position& x) { return x.index >= part.truncate_from; });
      removed_from = removed_from ? std::min(removed_from, part.truncate_from) : part.truncate_from;
    }
    for (const auto& added : part.entries)
      ends.push_back({added.index, added.term});
  }
  if (boundary && found.boundary != *boundary)
    return false;
  if (ends.empty())
    return !removed_from || found.last < removed_from;
  return ends.back() == log_position{found.last, found.terms.empty() ? found.boundary.term : found.terms.back().term};
}

reopening_wal::reopening_wal(std::unique_ptr<wal> log, wal_factory factory, std::shared_ptr<disk_state> state)
  : factory_{std::move(factory)},
    state_{std::move(state)},
    log_{std::move(log)} {}

// -- reading ----------------------------------------------------------------------------------------------------------

failure_or<recovered_partition> reopening_wal::recover(partition_id partition) {
  std::shared_lock shared{log_mutex_};
  return log_ ? log_->recover(partition) : reason();
}

failure_or<std::vector<entry>> reopening_wal::read(partition_id partition, log_index first, log_index last,
                                                   std::size_t bytes_max) {
  std::shared_lock shared{log_mutex_};
  return log_ ? log_->read(partition, first, last, bytes_max) : reason();
}

failure_or<std::string> reopening_wal::get_metadata(const std::string& key) {
  std::shared_lock shared{log_mutex_};
  auto found = log_ ? log_->get_metadata(key) : reason();
  std::lock_guard guard{mutex_};
  if (found && !out_of_space_)
    metadata_[key] = *found;
  return found;
}

wal_space reopening_wal::space() {
  std::shared_lock shared{log_mutex_};
  return current_space();
}

tail_loss reopening_wal::loss() const {
  std::shared_lock shared{log_mutex_};
  return log_ ? log_->loss() : tail_loss{};
}

log_fingerprint reopening_wal::fingerprint() const {
  std::shared_lock shared{log_mutex_};
  return log_ ? log_->fingerprint() : log_fingerprint{};
}

wal_space reopening_wal::current_space() {
  return log_ ? log_->space() : measure_disk(directory_);
}

std::uint64_t reopening_wal::sync_count() const noexcept {
  if (std::shared_lock shared{log_mutex_, std::try_to_lock}; shared && log_)
    syncs_ = earlier_syncs_ + log_->sync_count();
  return syncs_;
}

time_span reopening_wal::sync_time() const noexcept {
  if (std::shared_lock shared{log_mutex_, std::try_to_lock}; shared && log_)
    sync_time_ = earlier_sync_time_ + log_->sync_time();
  return sync_time_;
}

failure reopening_wal::reason() {
  std::lock_guard guard{mutex_};
  return last_failure_;
}

// -- changes ----------------------------------------------------------------------------------------------------------

template <class F>
failure_or<done> reopening_wal::change(F apply, time_span extra_time) {
  detail::storage_calls::scope pending{state_->log_calls, "writing", "the log",
                                       detail::storage_calls::write_extra_time + extra_time};
  if (out_of_space_)
    reopen_if_space();
  std::shared_lock shared{log_mutex_};
  if (out_of_space_ || !log_)
    return reason();
  auto outcome = apply();
  if (outcome && reopen_backoff_ != 0)
    reopen_backoff_ = 0;
  if (outcome || !is_out_of_space(outcome.error()))
    return outcome;
  if (!out_of_space_ && reopen_backoff_ == 0)
    component_logger("wal")->error("the log is waiting for space: {}", outcome.error().message);
  std::lock_guard guard{mutex_};
  out_of_space_ = true;
  return last_failure_ = {status::disk_full, outcome.error().message};
}

/// After `storage_failed`, a log rejects all further changes.
failure_or<done> reopening_wal::record_failure(failure_or<done> outcome) {
  if (!outcome && outcome.error().code == status::storage_failed)
    state_->record_log_failure(outcome.error().message);
  return outcome;
}

failure_or<done> reopening_wal::write(std::span<const partition_write> writes) {
  return record_failure(change([&] {
    auto written = has_uncertain_writes_ ? write_missing(writes) : log_->write(writes);
    auto is_uncertain = !written && is_out_of_space(written.error());
    if (!is_uncertain && !has_uncertain_writes_)
      return written;
    std::lock_guard guard{mutex_};
    for (const auto& part : writes)
      if (is_uncertain)
        uncertain_partitions_.insert(part.partition);
      else
        uncertain_partitions_.erase(part.partition);
    has_uncertain_writes_ = !uncertain_partitions_.empty();
    return written;
  }));
}

/// Skips entries that are already on disk. Term, vote, commit hint and state record are safe to write twice.
failure_or<done> reopening_wal::write_missing(std::span<const partition_write> writes) {
  auto uncertain = [this] {
    std::lock_guard guard{mutex_};
    return uncertain_partitions_;
  }();
  std::vector<partition_write> missing{writes.begin(), writes.end()};
  for (const auto& next : writes) {
    auto partition = next.partition;
    if (uncertain.erase(partition) == 0)
      continue;
    auto found = log_->recover(partition);
    if (!found)
      return found.error();
    if (!found->damage.empty())
      return failure{status::storage_failed, found->damage};
    if (!log_reflects_writes(*found, partition, writes))
      continue;
    for (auto& part : missing)
      if (part.partition == partition)
        part = {partition, part.state, {}, {}, part.commit, {}, std::move(part.kept)};
  }
  return log_->write(missing);
}

/// A single unreadable entry can fail a compaction, so its error says nothing about the log as a whole.
failure_or<done> reopening_wal::compact(partition_id partition, log_position boundary) {
  return change([&] { return log_->compact(partition, boundary); });
}

failure_or<done> reopening_wal::drop(partition_id partition) {
  return record_failure(change([&] { return log_->drop(partition); }));
}

failure_or<done> reopening_wal::erase_removed() {
  // A log does not report its size, but it cannot be larger than what its disk holds.
  auto disk = state_->facts();
  auto used_bytes = disk.disk_bytes - std::min(disk.disk_bytes, disk.free_bytes);
  std::chrono::seconds rewrite_time{std::min(used_bytes / rewrite_bytes_per_second_min, rewrite_seconds_max)};
  auto erased = change([&] { return log_->erase_removed(); }, rewrite_time);
  if (!erased && erased.error().code == status::storage_failed) // only a write shows whether the log has stopped
    (void)set_metadata("erasure_probe", "1");
  return erased;
}

failure_or<done> reopening_wal::clear_loss() {
  return record_failure(change([&] { return log_->clear_loss(); }));
}

failure_or<done> reopening_wal::set_metadata(const std::string& key, const std::string& value) {
  return record_failure(change([&] {
    auto stored = log_->set_metadata(key, value);
    std::lock_guard guard{mutex_};
    if (stored)
      metadata_[key] = value;
    else
      metadata_.erase(key);
    return stored;
  }));
}

// -- opening ----------------------------------------------------------------------------------------------------------

void reopening_wal::reopen_if_space() {
  std::unique_lock exclusive{log_mutex_};
  if (!out_of_space_)
    return; // another writer was faster
  auto found = current_space();
  directory_ = found.directory;
  if (std::min(found.free_bytes, found.available_bytes) < std::min(reopen_free_bytes, found.disk_bytes / 20)
      || skipped_reopens_++ < reopen_backoff_)
    return;
  skipped_reopens_ = 0;
  reopen_backoff_ = std::min(2 * reopen_backoff_ + 1, reopen_backoff_max);
  auto opened = reopen();
  if (opened) {
    component_logger("wal")->info("the log was reopened and verified after a full disk");
    out_of_space_ = false;
    return;
  }
  std::lock_guard guard{mutex_};
  out_of_space_ = is_out_of_space(opened.error());
  last_failure_ = {out_of_space_ ? status::disk_full : status::storage_failed,
                   "the log cannot continue after a full disk: " + opened.error().message};
  if (!out_of_space_)
    state_->record_log_failure(last_failure_.message);
}

/// A closed log holds no lock. Its metadata reveals whether the directory was wiped or used in the meantime.
failure_or<done> reopening_wal::reopen() {
  if (log_) {
    earlier_syncs_ += log_->sync_count();
    earlier_sync_time_ += log_->sync_time();
    log_.reset();
  }
  try {
    auto opened = factory_();
    if (!opened)
      return opened.error();
    if (auto lost = (*opened)->loss(); !lost.evidence.empty()) // only a restart can quarantine the replicas
      return failure{status::storage_failed, lost.evidence + "; start the node again"};
    std::lock_guard guard{mutex_};
    for (const auto& [key, value] : metadata_) {
      auto found = (*opened)->get_metadata(key);
      if (!found)
        return found.error();
      if (*found != value)
        return failure{status::storage_failed, "its value '" + key + "' has changed; start the node again"};
    }
    log_ = std::move(*opened);
    return done{};
  } catch (const std::exception& error) {
    return failure{status::storage_failed, error.what()};
  }
}

} // namespace kommander
