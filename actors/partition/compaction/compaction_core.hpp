/// Decides when to persist the replicated state as a state record, and which entries to compact away. Pure.
///
/// A restart replays the entries after the state record, so an entry can be removed only when:
///  - the state machine has persisted it, according to its reported durable index or else the last checkpoint;
///  - a state record that covers it is on disk (`state_snapshot`);
///  - no actor retains it (`hold`), and no follower needs it (log_tail.hpp);
///  - it is older than the feed history (log_history.hpp).
/// With neither a durable index nor a checkpoint, nothing is removed unless the log holds only internal entries.
///
/// The state is captured at every checkpoint, and also periodically if the state machine reports a durable index. A
/// capture is written only once the state machine has persisted everything up to its index. One that saves only on
/// request is asked when a capture waits for it, and the log has outgrown its last snapshot. So a save costs each entry
/// the same, however large the state is.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "actors/partition/compaction/log_sizes.hpp"
#include "actors/partition/stall_timer.hpp"
#include "kommander/config.hpp"
#include "kommander/types.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Identifies an actor that retains entries.
using hold_id = std::uint64_t;

/// What blocks a compaction that is due.
enum class compaction_limit : std::uint8_t { none, no_durable_index, machine, hold, tail, failed_write };

class compaction_core {
public:
  struct start {
    log_index boundary;
    log_index record_index;
    log_index checkpoint; ///< Last checkpoint at or below `record_index`; 0: none.
    /// Durable index of the state machine. Empty: not reported, or not yet known.
    std::optional<log_index> durable;
    bool saves_on_request = false; ///< True if the state machine persists nothing until `begin_save`.
  };

  compaction_core(const compaction_settings& options, const start& from);

  /// Counts committed entries that go to the state machine.
  void committed(std::uint64_t entries, std::uint64_t bytes);

  /// Results count towards the next capture, because the state machine must store them until the next state record.
  void add_result_bytes(std::uint64_t bytes) noexcept {
    bytes_since_capture_ += bytes;
    save_.bytes_since += bytes;
  }

  /// The checkpoint takes effect once the state machine has handled everything before it.
  void add_checkpoint(log_index index) {
    checkpoints_.push_back(index);
  }

  /// The state machine has handled everything up to `index` and persisted up to `durable` (0: not reported).
  void handled(log_index index, log_index durable);

  /// The state machine needs none of the entries up to `index`; 0: it needs some.
  void set_internal_prefix(log_index index) noexcept {
    internal_prefix_ = index;
  }

  /// While frozen, only an erasure replaces the state record, so the log keeps all entries after it.
  void freeze_record(bool is_frozen) noexcept {
    is_record_frozen_ = is_frozen;
  }

  /// Sets the durable index reported at startup, which may exceed the handled index.
  void set_durable_index(log_index durable) {
    durable_index_ = durable;
  }

  /// A snapshot as of `index` was installed, and the log begins after it.
  void installed(log_index index, log_index checkpoint);

  /// True if the state should be captured now, without a checkpoint.
  [[nodiscard]] bool wants_capture() const noexcept {
    // Even without compaction, only a state record frees the results that such a state machine keeps in memory.
    if (save_.is_on_request && bytes_since_capture_ >= options_.compact_every_bytes)
      return true;
    return (durable_index_ || internal_prefix_) && exceeds(entries_since_capture_, bytes_since_capture_);
  }

  /// Adds a captured state. Its index must be above that of the last capture.
  void capture(state_snapshot state);

  /// Captures a state whose entries must leave the log regardless of thresholds and history. `delivered` is the last of
  /// them that the state machine gets. A snapshot cancels the erasure.
  void begin_erasure(state_snapshot state, log_index delivered);

  /// Starts a pass if the erasure needs one. Returns true once its state record and boundary are on disk.
  bool continue_erasure() noexcept;

  /// The last entry of the latest erasure; 0: none.
  [[nodiscard]] log_index erasure_index() const noexcept {
    return erasure_.index;
  }

  /// Returns true if the state machine must save now. Its last snapshot has `snapshot_bytes`. Call `end_save` afterwards.
  bool begin_save(std::uint64_t snapshot_bytes);

  /// Like `begin_save`, for a save that no capture needs. False while one is running, and during the backoff.
  bool begin_extra_save() noexcept {
    return !save_.retry_at && !std::exchange(save_.is_running, true);
  }

  /// Report the new durable index to `handled`. After a failure, `update` allows a retry after a backoff.
  void end_save(bool has_succeeded, time_point now) noexcept;

  [[nodiscard]] bool has_failed_save() const noexcept {
    return save_.has_failed;
  }

  /// Write `record` first, then remove the entries up to `up_to`. Both are optional.
  struct step {
    std::optional<state_snapshot> record;
    log_index up_to;
    bool is_retry = false; ///< The last write failed, so the boundary must be written even if it is unchanged.
  };

  /// Starts the next step, which lasts until `complete_step`. Empty if one is running or there is nothing to do.
  std::optional<step> next();

  /// The step succeeded, and the log now starts after `boundary`.
  void complete_step(log_index boundary);

  /// The step's write failed. `update` allows a retry after a backoff.
  void failed(time_point now);

  /// Advances time. Call on every tick and before `stalled_for`.
  void update(time_point now);

  /// Lowers the byte threshold for a pass while a disk is nearly full.
  void set_urgent(bool is_urgent) noexcept {
    urgent_ = is_urgent;
  }

  /// Keeps the entries after `index` for followers. Unset: none.
  void keep_tail(std::optional<log_index> index) noexcept {
    tail_boundary_ = index;
  }

  /// Later passes retain this many bytes of the newest entries. 0 releases the current history immediately.
  void keep_history(std::uint64_t bytes) noexcept;

  /// True if a pass is running or due, or has left entries behind for a hold or a follower.
  [[nodiscard]] bool is_due() const noexcept {
    return step_entries_max_ > 0 || held_back_ || exceeds(entries_since_pass_, bytes_since_pass_);
  }

  [[nodiscard]] compaction_limit limit() const noexcept;

  [[nodiscard]] std::chrono::milliseconds stalled_for(time_point now) const noexcept {
    return stall_.stalled_for(now);
  }

  [[nodiscard]] const log_sizes& sizes() const noexcept {
    return sizes_;
  }

  /// Returns an estimate of the committed bytes in the log.
  [[nodiscard]] std::uint64_t log_bytes() const noexcept {
    return sizes_.after(boundary_);
  }

  /// Retains the entries from `index` on. This replaces the owner's previous hold.
  void hold(hold_id owner, log_index index) {
    holds_[owner] = index;
  }

  void release(hold_id owner) {
    holds_.erase(owner);
  }

  /// Returns the bytes that stay in the log only because of a hold at `index`.
  [[nodiscard]] std::uint64_t bytes_retained_from(log_index index) const noexcept {
    auto held = sizes_.after(index - 1);
    return held - std::min(held, sizes_.after(std::min(removable(), tail_boundary_.value_or(record_index_))));
  }

  [[nodiscard]] log_index record_index() const noexcept {
    return record_index_;
  }

  [[nodiscard]] log_index checkpoint() const noexcept {
    return checkpoint_;
  }

  [[nodiscard]] std::size_t holds() const noexcept {
    return holds_.size();
  }

  [[nodiscard]] std::size_t captures() const noexcept {
    return captures_.size();
  }

private:
  [[nodiscard]] std::optional<log_index> machine_persisted_index() const noexcept;
  [[nodiscard]] log_index target() const noexcept;
  [[nodiscard]] log_index last_index_before_history() const noexcept;
  void begin_pass() noexcept;

  /// The last entry that could be removed if there were no holds or lagging followers.
  [[nodiscard]] log_index removable() const noexcept {
    return std::min(record_index_, history_boundary_.value_or(record_index_));
  }

  [[nodiscard]] bool is_worth_resuming() const noexcept;
  [[nodiscard]] bool exceeds(std::uint64_t entries, std::uint64_t bytes) const noexcept {
    auto bytes_max = urgent_ ? std::min(options_.compact_every_bytes, urgent_pass_bytes) : options_.compact_every_bytes;
    return options_.compact_every_operations > 0
           && (entries >= options_.compact_every_operations || bytes >= bytes_max);
  }

  void end_pass() noexcept {
    step_entries_max_ = 0;
    entries_since_pass_ = bytes_since_pass_ = 0;
    held_back_ = target() < removable();
  }

  static constexpr std::uint64_t urgent_pass_bytes = std::uint64_t{1} << 20;

  compaction_settings options_;
  log_index boundary_, record_index_, checkpoint_, handled_index_;
  log_index internal_prefix_; ///< All entries up to this index are internal to the library.
  std::optional<log_index> durable_index_;
  std::list<log_index> checkpoints_;   ///< Checkpoints above the handled index.
  std::list<state_snapshot> captures_; ///< Above `record_index_`, ascending.
  std::map<hold_id, log_index> holds_;
  std::uint64_t entries_since_pass_ = 0, bytes_since_pass_ = 0;       ///< Since the last pass.
  std::uint64_t entries_since_capture_ = 0, bytes_since_capture_ = 0; ///< Since the last capture.
  std::uint64_t step_entries_max_ = 0; ///< Entry limit per step in this pass; 0: no pass is running.
  bool step_running_ = false;
  bool held_back_ = false; ///< The last pass left removable entries behind.
  bool urgent_ = false;
  bool is_record_frozen_ = false;
  bool has_failed_ = false;                        ///< True from a failed write until a successful one.
  std::optional<time_point> retry_at_;             ///< End of the backoff after a failed write.
  std::optional<state_snapshot> unwritten_record_; ///< State record that may not be on disk yet.
  std::optional<log_index> tail_boundary_;
  std::optional<log_index>
    history_boundary_; ///< Last entry before the history. Fixed per pass, or a pass would never finish under load.
  struct {
    log_index index, delivered;
  } erasure_;
  struct {
    bool is_on_request = false;
    bool is_running = false;
    bool has_failed = false;
    log_index capture = {};        ///< The capture that the latest save is for.
    std::uint64_t bytes_since = 0; ///< Of entries and results since that save.
    std::optional<time_point> retry_at = {};
  } save_;
  log_sizes sizes_;
  stall_timer stall_;
};

} // namespace kommander
