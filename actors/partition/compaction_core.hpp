/// Decides when the library's own state is stored beside the log, and which entries may be removed. Pure.
///
/// A restart delivers the entries after the kept state. An entry can therefore go only when these conditions hold:
///  - the state machine holds it durably. The durable index that it reports counts, or without one the checkpoint;
///  - the kept state covers it, and is already written (`state_snapshot`);
///  - no actor retains it (`hold`), and no follower needs it (log_tail.hpp);
///  - it is older than the history for feeds (log_history.hpp).
/// Without a durable index and without a checkpoint, nothing is removed, unless the log has no entries for the state
/// machine.
///
/// The state is captured at each checkpoint and, if the state machine reports its durable index, periodically. A
/// capture waits until the state machine holds everything up to its index.
#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "actors/partition/log_sizes.hpp"
#include "actors/partition/stall_timer.hpp"
#include "kommander/config.hpp"
#include "kommander/types.hpp"
#include "kommander/wal.hpp"

namespace kommander {

/// Identifies an actor that retains entries.
using hold_id = std::uint64_t;

/// Reason why a due compaction does not advance.
enum class compaction_limit : std::uint8_t { none, no_durable_index, machine, hold, tail, failed_write };

class compaction_core {
public:
  struct start {
    log_index boundary;
    log_index kept;
    log_index checkpoint; ///< Last checkpoint at or below `kept`; 0: none.
    /// Durable index of the state machine. Empty: not reported, or not yet known.
    std::optional<log_index> durable;
  };

  compaction_core(const compaction_settings& options, const start& from);

  /// Counts committed entries that go to the state machine.
  void committed(std::uint64_t entries, std::uint64_t bytes);

  /// Counts results of the state machine, which stores them until the next kept state.
  void answered(std::uint64_t bytes) noexcept {
    capture_bytes_ += bytes;
  }

  /// Notes a checkpoint. It takes effect when the state machine has answered for everything before it.
  void checkpoint_at(log_index index) {
    checkpoints_.push_back(index);
  }

  /// The state machine has answered for everything up to `index`, and holds `durable` durably; 0: not reported.
  void handled(log_index index, log_index durable);

  /// The state machine needs no entry up to `index`; 0: it needs some.
  void machine_needs_nothing(log_index index) noexcept {
    silent_ = index;
  }

  /// Sets the durable index that the state machine reported at the start. It may be above the handled index.
  void machine_holds(log_index durable) {
    durable_ = durable;
  }

  /// A snapshot as of `index` was installed, and the log begins after it.
  void installed(log_index index, log_index checkpoint);

  /// True if the state should be captured now, without a checkpoint.
  [[nodiscard]] bool wants_capture() const noexcept {
    return (durable_ || silent_) && exceeds(capture_entries_, capture_bytes_);
  }

  /// Adds a captured state. Its index must be above that of the last capture.
  void capture(state_snapshot state);

  /// Write `keep` first, then remove the entries up to `up_to`. Either may be missing.
  struct step {
    std::optional<state_snapshot> keep;
    log_index up_to;
    bool repeats = false; ///< True if the last write has failed. The present boundary must then be written in any case.
  };

  /// Returns the next step, which runs until `ended`. Empty while a step runs, or if there is nothing to do.
  std::optional<step> next();

  /// Ends the step. The log now begins after `boundary`.
  void ended(log_index boundary);

  /// Ends the step after a failed write. `look` allows its repetition after a pause.
  void failed(time_point now);

  /// Advances the time. Call it with each tick, and before `stalled_for`.
  void look(time_point now);

  /// While a disk is nearly full, passes begin after few bytes.
  void hurry(bool is_urgent) noexcept {
    hurries_ = is_urgent;
  }

  /// Keeps the entries after `index` for followers. Unset: none.
  void keep_tail(std::optional<log_index> index) noexcept {
    tail_ = index;
  }

  /// Each further pass keeps this many bytes of the newest entries. 0 gives up the present history at once.
  void keep_history(std::uint64_t bytes) noexcept;

  /// True if a pass runs, is due, or has left entries for a hold or a follower.
  [[nodiscard]] bool is_due() const noexcept {
    return step_entries_ > 0 || held_back_ || exceeds(entries_, bytes_);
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

  /// Returns the bytes that could be removed without a hold from `index` on.
  [[nodiscard]] std::uint64_t retained_from(log_index index) const noexcept {
    auto held = sizes_.after(index - 1);
    return held - std::min(held, sizes_.after(std::min(removable(), tail_.value_or(kept_))));
  }

  [[nodiscard]] log_index kept() const noexcept {
    return kept_;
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
  [[nodiscard]] std::optional<log_index> machine_floor() const noexcept;
  [[nodiscard]] log_index target() const noexcept;
  [[nodiscard]] log_index before_history() const noexcept;
  void begin_pass() noexcept;

  /// Returns the last entry that only a hold or a follower can keep.
  [[nodiscard]] log_index removable() const noexcept {
    return std::min(kept_, history_.value_or(kept_));
  }

  [[nodiscard]] bool is_worth_resuming() const noexcept;
  [[nodiscard]] bool exceeds(std::uint64_t entries, std::uint64_t bytes) const noexcept {
    auto bytes_max = hurries_ ? std::min(options_.compact_every_bytes, hurried_bytes) : options_.compact_every_bytes;
    return options_.compact_every_operations > 0
           && (entries >= options_.compact_every_operations || bytes >= bytes_max);
  }

  void end_pass() noexcept {
    step_entries_ = 0;
    entries_ = bytes_ = 0;
    held_back_ = target() < removable();
  }

  static constexpr std::uint64_t hurried_bytes = std::uint64_t{1} << 20;

  compaction_settings options_;
  log_index boundary_, kept_, checkpoint_, handled_;
  log_index silent_; ///< Up to this index, all entries are the library's own.
  std::optional<log_index> durable_;
  std::list<log_index> checkpoints_;   ///< Checkpoints above the handled index.
  std::list<state_snapshot> captures_; ///< Above `kept_`, ascending.
  std::map<hold_id, log_index> holds_;
  std::uint64_t entries_ = 0, bytes_ = 0;                 ///< Since the last pass.
  std::uint64_t capture_entries_ = 0, capture_bytes_ = 0; ///< Since the last capture.
  std::uint64_t step_entries_ = 0;                        ///< Maximum entries per step of this pass; 0: no pass runs.
  bool busy_ = false;
  bool held_back_ = false; ///< True if the last pass has left removable entries.
  bool hurries_ = false;
  bool has_failed_ = false;                 ///< True from a failed write until a successful one.
  std::optional<time_point> repeat_at_;     ///< End of the pause after a failed write.
  std::optional<state_snapshot> unwritten_; ///< Kept state that may not be on the disk.
  std::optional<log_index> tail_;
  std::optional<log_index>
    history_; ///< Last entry before the history. A pass fixes it, or it would never end under load.
  log_sizes sizes_;
  stall_timer stall_;
};

} // namespace kommander
