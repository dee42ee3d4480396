/// Decides which committed entries the state machine gets, and when. Pure.
///
/// One batch is outstanding at a time. Entries that were already committed at startup are delivered as a restore, later
/// ones as new. A batch never mixes the two, nor two state machine versions. The replicated state selects the entries
/// to deliver; the rest count as handled once delivery reaches them. The Raft core bounds the backlog.
///
/// After the restore, the remaining entries from before the restart are delivered one at a time. If the state machine
/// halts on one of them again, the error can then identify it.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "actors/partition/apply/applied_record.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/replicated/replicated_state.hpp"
#include "kommander/entry.hpp"

namespace kommander {

/// One message for the state machine.
struct delivery_batch {
  bool restore = false;
  std::vector<entry> entries; ///< Ascending, never empty; all of kind `command`, or one of kind `control`.
  std::uint32_t version = 1;  ///< State machine version for these entries.
};

/// An entry in the most recent batch.
struct sent_entry {
  log_index index;
  hlc_timestamp ticket;
};

class delivery_core {
public:
  /// Delivery begins after `state.index()`. Entries up to `restore_until` are a restore. `last` is the end of the log.
  /// `machine_version` is the newest version that the state machine can apply.
  delivery_core(replicated_state state, log_index restore_until, log_index last = {},
                std::uint32_t machine_version = 1);

  /// Adds committed entries, which must follow those of the last call.
  void push(std::vector<entry> committed);

  /// Returns the next batch and marks it outstanding. Empty if one is already outstanding or nothing is waiting.
  std::optional<delivery_batch> next();

  /// The entries of the most recent batch.
  [[nodiscard]] std::span<const sent_entry> sent() const noexcept {
    return last_batch_entries_;
  }

  /// True if the most recent batch was a `control` entry.
  [[nodiscard]] bool sent_control() const noexcept {
    return sent_control_;
  }

  /// Completes the outstanding batch with the state machine's `applied::results`.
  void on_applied(std::span<const entry_result> results = {});

  /// The state machine applied the outstanding batch only up to the first entry of `rest`. That entry stays outstanding
  /// and the others are requeued.
  void stopped(std::vector<entry> rest, std::span<const entry_result> results = {});

  /// Sets the entries to skip. If a skip decision lies above `commit`, its entry waits until the decision is committed
  /// or truncated. Returns a skipped entry that the state machine has applied, or whose effect may be in a stored
  /// or imported state from before the decision; 0: none.
  log_index set_skipped(const std::vector<skipped_entry>& all, log_index commit);

  /// Sets the decisions that the log had at the start. The stored state was checked against them when they arrived.
  void set_skipped_at_start(const std::vector<skipped_entry>& all) {
    for (const auto& each : all)
      absent_from_base_.insert(each.index);
  }

  /// True if the outstanding batch is a single entry that is now skipped. `skip_outstanding` then completes it.
  [[nodiscard]] bool can_skip() const {
    return outstanding_index_ != handled_index_ && is_skipped(single_entry_);
  }

  void skip_outstanding();

  /// Returns the state machine's last entry if that was skipped instead of applied, and otherwise 0.
  [[nodiscard]] log_index removed_last_entry() const {
    return never_applied_.contains(state_.last_delivered()) ? state_.last_delivered() : log_index{};
  }

  /// Stops delivery and drops the waiting entries.
  void give_up() {
    delivery_abandoned_ = true;
    take_waiting(queued().size());
  }

  [[nodiscard]] bool has_given_up() const noexcept {
    return delivery_abandoned_;
  }

  /// Returns the result for the proposer of the entry at `index`, if it differs from success.
  std::optional<entry_outcome> take_outcome(log_index index) {
    auto found = outcomes_.extract(index);
    return found.empty() ? std::nullopt : std::optional{std::move(found.mapped())};
  }

  /// Adds the state machine's result to the successful proposal that ends at `index`, which must be handled.
  /// `result_of` comes from the proposal's `entry_outcome`.
  void explain(log_index index, const std::optional<entry_origin>& result_of, propose_result& result) const;

  /// Call once all callers up to `index` have their responses.
  void forget_outcomes(log_index index) {
    outcomes_.erase(outcomes_.begin(), outcomes_.upper_bound(index));
    responses_.erase(responses_.begin(), responses_.upper_bound(index));
  }

  /// Index of the last installed snapshot. The results of entries up to this index are unknown.
  [[nodiscard]] log_index snapshot_index() const noexcept {
    return snapshot_index_;
  }

  /// The state machine already holds everything up to `index`, so these entries are not delivered. `stored`: their
  /// results; unset: unknown.
  void skip_until(log_index index, std::optional<stored_results> stored = {});

  /// The state machine has installed a snapshot as of `state.index()`. Delivery continues after it.
  void installed(replicated_state state);

  /// True if the state machine holds entries above `handled`.
  [[nodiscard]] bool is_ahead() const noexcept {
    return skip_until_ > handled_index_;
  }

  /// True if no entry waits, and the state machine holds exactly the entries up to `handled`.
  [[nodiscard]] bool is_idle() const noexcept {
    return waiting() == 0 && !is_ahead();
  }

  /// Every entry up to this index has been applied or needed no delivery.
  [[nodiscard]] log_index handled() const noexcept {
    return handled_index_;
  }

  /// Replicated state as of the last pushed entry.
  [[nodiscard]] const replicated_state& state() const noexcept {
    return state_;
  }

  /// Returns the version in effect after the entry at `index`, which is between the start and the last pushed entry.
  [[nodiscard]] std::uint32_t version_at(log_index index) const {
    return std::prev(versions_.upper_bound(index))->second;
  }

  /// The version for a query sent after the last batch. Unset if it is not known yet: the state machine is ahead of the
  /// pushed entries, and one of those still to come may raise the version.
  [[nodiscard]] std::optional<std::uint32_t> current_version() const {
    auto version = version_at(std::max(outstanding_index_, skip_until_));
    return skip_until_ > state_.index() && version < machine_version_ ? std::nullopt : std::optional{version};
  }

  /// True if the log requires a version that the state machine does not support. `next` then returns nothing.
  [[nodiscard]] bool is_too_old() const noexcept {
    return state_.machine_version() > machine_version_;
  }

  /// Which entries up to `handled` the state machine really applied.
  [[nodiscard]] const applied_record& record() const noexcept {
    return record_;
  }

  /// The log now begins after `boundary`.
  void compacted(log_index boundary) {
    record_.forget(boundary);
  }

  void trim_results() {
    state_.trim_results();
  }

  void drop_results(const erasable_results& which) {
    state_.drop_results(which);
  }

  /// Adds to a state captured at `index` the results and apply statuses that became known after the capture.
  [[nodiscard]] bytes complete(const bytes& captured, log_index index) const {
    return replicated_state::with_applied_record(state_.with_results(captured),
                                                 index <= handled_index_ ? record_.encode(index) : bytes{});
  }

  /// True if the restore is complete.
  [[nodiscard]] bool restored() const noexcept {
    return handled_index_ >= restore_until_;
  }

  /// True if the state machine had a state at the start, or has imported a snapshot since.
  [[nodiscard]] bool has_stored_state() const noexcept {
    return skip_until_ != log_index{};
  }

  [[nodiscard]] bool is_outstanding() const noexcept {
    return outstanding_index_ != handled_index_;
  }

  /// Number of waiting entries, including the outstanding batch.
  [[nodiscard]] std::size_t waiting() const noexcept {
    return queued().size() + distance(handled_index_, outstanding_index_);
  }

  /// True if an entry after the outstanding batch matches.
  [[nodiscard]] bool has_waiting(const auto& matches) const {
    return std::ranges::any_of(queued(), [&](const entry& each) { return needs_delivery(each) && matches(each); });
  }

private:
  /// Results of one proposal, kept for its original caller.
  struct proposal_results {
    hlc_timestamp ticket;
    log_index last;
    proposal_record record = {};
  };

  [[nodiscard]] bool needs_delivery(const entry& waiting) const noexcept {
    return waiting.kind != entry_kind::noop && waiting.index > skip_until_;
  }

  /// Called once, in order, for each committed command that is not a duplicate. A null `result` means unknown.
  void record_result(sent_entry command, const payload_result* result);
  void record_batch_results(log_index before, std::span<const entry_result> results);
  void record_undelivered(sent_entry command);

  [[nodiscard]] std::span<const entry> queued() const noexcept {
    return std::span{waiting_}.subspan(consumed_entries_);
  }

  /// Removes the first `count` waiting entries, and returns them.
  std::vector<entry> take_waiting(std::size_t count);
  void advance_past_noops();
  [[nodiscard]] bool is_skipped(log_index index) const {
    auto found = skipped_.find(index);
    return found != skipped_.end() && found->second;
  }

  replicated_state state_;
  applied_record record_{state_.index(), state_.take_record()};
  /// Entries that need no delivery are replaced by `noop`s. Usually the pushed vector itself becomes the next batch.
  std::vector<entry> waiting_;
  std::size_t consumed_entries_ = 0; ///< Length of the consumed prefix of `waiting_`.
  std::map<log_index, entry_outcome> outcomes_;
  std::vector<sent_entry> last_batch_entries_;
  bool sent_control_ = false;                       ///< The last batch was a `control` entry.
  proposal_results latest_results_;                 ///< Proposal of the latest result; more of its entries may follow.
  std::map<log_index, proposal_results> responses_; ///< Earlier proposals with non-plain results, by last index.
  std::optional<stored_results> stored_results_;    ///< Results of the entries up to `skip_until_`.
  log_index handled_index_;
  log_index outstanding_index_; ///< Last index of the outstanding batch; equals `handled_index_` if there is none.
  log_index single_entry_;      ///< Index of the outstanding entry, if the batch has only one.
  log_index restore_until_;
  log_index skip_until_;
  log_index snapshot_index_;
  log_index delivery_base_index_;        ///< Delivery to the state machine started after this index.
  log_index single_delivery_until_;      ///< Up to this index, entries are delivered one at a time.
  std::map<log_index, bool> skipped_;    ///< Skipped entries. True if the decision is committed.
  std::set<log_index> never_applied_;    ///< Skipped entries that the state machine has not applied.
  std::set<log_index> absent_from_base_; ///< The same, in the state as of `delivery_base_index_`.
  bool delivery_abandoned_ = false;
  std::uint32_t machine_version_;
  std::map<log_index, std::uint32_t> versions_{{log_index{}, state_.machine_version()}}; ///< By their first entry.
};

} // namespace kommander
