/// Decides which committed entries the state machine gets, and when. Pure.
///
/// One message is outstanding at a time. Entries that were committed when the node started are delivered as a restore,
/// later ones as new; a message never mixes the two, or two versions of the state machine.
/// The replicated state selects the entries to deliver. The others
/// count as delivered when their turn comes. The raft core limits the number of waiting entries.
///
/// After a restore, the other entries that were in the log at the start are delivered one at a time. If the state
/// machine stops at one of them, as it did before the restart, the error then names the entry.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "actors/partition/applied_record.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/replicated/replicated_state.hpp"
#include "kommander/entry.hpp"

namespace kommander {

/// One message for the state machine.
struct delivery_batch {
  bool restore = false;
  std::vector<entry> entries; ///< Ascending, never empty; all of kind `command`, or one of kind `control`.
  std::uint32_t version = 1;  ///< Version of the state machine for these entries.
};

/// Entry of the last message for the state machine.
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

  /// Returns the next message, which is then outstanding. Empty if one is outstanding already, or no entry waits.
  std::optional<delivery_batch> next();

  /// Returns the entries of the last message.
  [[nodiscard]] std::span<const sent_entry> sent() const noexcept {
    return sent_;
  }

  /// True if the last message was a `control` entry.
  [[nodiscard]] bool sent_step() const noexcept {
    return sent_step_;
  }

  /// The state machine has answered the outstanding message, as in `applied::results`.
  void answered(std::span<const entry_result> results = {});

  /// The state machine has applied the outstanding message up to the first entry of `rest`. That entry stays outstanding,
  /// and the others wait again.
  void stopped(std::vector<entry> rest, std::span<const entry_result> results = {});

  /// Sets the entries that are not delivered. An entry with a decision above `commit` waits until the decision is
  /// committed or removed from the log. Returns a skipped entry that the state machine has already applied; 0: none.
  log_index leave_out(const std::vector<skipped_entry>& all, log_index commit);

  /// True if the outstanding message is a single entry that is now skipped. `pass` then counts it as answered.
  [[nodiscard]] bool may_pass() const {
    return outstanding_ != handled_ && is_left_out(only_);
  }

  void pass();

  /// Ends delivery, and drops the entries that wait.
  void give_up() {
    gave_up_ = true;
    take_waiting(queued().size());
  }

  [[nodiscard]] bool has_given_up() const noexcept {
    return gave_up_;
  }

  /// Returns the result for the proposer of the entry at `index`, if it differs from success.
  std::optional<entry_outcome> take_outcome(log_index index) {
    auto found = outcomes_.extract(index);
    return found.empty() ? std::nullopt : std::optional{std::move(found.mapped())};
  }

  /// Adds the state machine's result to the success of the proposal that ends at `index`, which is handled. `result_of`:
  /// as in its outcome.
  void explain(log_index index, const std::optional<entry_origin>& result_of, propose_result& result) const;

  /// Call this when all callers up to `index` have their answers.
  void forget_outcomes(log_index index) {
    outcomes_.erase(outcomes_.begin(), outcomes_.upper_bound(index));
    answers_.erase(answers_.begin(), answers_.upper_bound(index));
  }

  /// Index of the last installed snapshot. The results of entries up to this index are unknown.
  [[nodiscard]] log_index taken_over() const noexcept {
    return taken_over_;
  }

  /// The state machine already holds everything up to `index`, so these entries are not delivered. `stored`: their
  /// results; unset: unknown.
  void skip_until(log_index index, std::optional<stored_results> stored = {});

  /// The state machine has installed a snapshot as of `state.index()`. Delivery continues after it.
  void installed(replicated_state state);

  /// True if the state machine holds entries above `handled`.
  [[nodiscard]] bool is_ahead() const noexcept {
    return skip_until_ > handled_;
  }

  /// True if no entry waits, and the state machine holds exactly the entries up to `handled`.
  [[nodiscard]] bool rests() const noexcept {
    return waiting() == 0 && !is_ahead();
  }

  /// Last index up to which every entry was answered, or needed no delivery.
  [[nodiscard]] log_index handled() const noexcept {
    return handled_;
  }

  /// Replicated state as of the last pushed entry.
  [[nodiscard]] const replicated_state& state() const noexcept {
    return state_;
  }

  /// Returns the version in effect after the entry at `index`, which is between the start and the last pushed entry.
  [[nodiscard]] std::uint32_t version_at(log_index index) const {
    return std::prev(versions_.upper_bound(index))->second;
  }

  /// Returns the version for a question that follows the last message. Unset: not known yet, because the state machine
  /// holds entries that are not pushed, and one of them may raise the version.
  [[nodiscard]] std::optional<std::uint32_t> version_of_machine() const {
    auto version = version_at(std::max(outstanding_, skip_until_));
    return skip_until_ > state_.index() && version < machine_version_ ? std::nullopt : std::optional{version};
  }

  /// True if the log has a version that the state machine lacks. `next` then returns nothing.
  [[nodiscard]] bool is_too_old() const noexcept {
    return state_.machine_version() > machine_version_;
  }

  /// Tells which entries up to `handled` the state machine has applied.
  [[nodiscard]] const applied_record& record() const noexcept {
    return record_;
  }

  /// The log now begins after `boundary`.
  void compacted(log_index boundary) {
    record_.forget(boundary);
  }

  /// Returns a captured state as of `index` with all that this replica has learnt about its entries since.
  [[nodiscard]] bytes complete(const bytes& captured, log_index index) const {
    return replicated_state::with_record(state_.with_results(captured),
                                         index <= handled_ ? record_.encode(index) : bytes{});
  }

  /// True if the restore is complete.
  [[nodiscard]] bool restored() const noexcept {
    return handled_ >= restore_until_;
  }

  [[nodiscard]] bool is_outstanding() const noexcept {
    return outstanding_ != handled_;
  }

  /// Number of waiting entries, including those of the outstanding message.
  [[nodiscard]] std::size_t waiting() const noexcept {
    return queued().size() + distance(handled_, outstanding_);
  }

  /// True if an entry after the outstanding message matches.
  [[nodiscard]] bool has_waiting(const auto& matches) const {
    return std::ranges::any_of(queued(), [&](const entry& each) { return needs_delivery(each) && matches(each); });
  }

private:
  /// Results of one proposal, for its first caller.
  struct answered_proposal {
    hlc_timestamp ticket;
    log_index last;
    proposal_record record = {};
  };

  [[nodiscard]] bool needs_delivery(const entry& waiting) const noexcept {
    return waiting.kind != entry_kind::noop && waiting.index > skip_until_;
  }

  /// Each committed command that is no repetition passes here once, in order. `result` null: it is unknown.
  void note_result(sent_entry which, const payload_result* result);
  void note_sent(log_index before, std::span<const entry_result> results);
  void note_undelivered(sent_entry which);

  [[nodiscard]] std::span<const entry> queued() const noexcept {
    return std::span{waiting_}.subspan(taken_);
  }

  /// Removes the first `count` waiting entries, and returns them.
  std::vector<entry> take_waiting(std::size_t count);
  void skip_silent();
  [[nodiscard]] bool is_left_out(log_index index) const {
    auto found = left_out_.find(index);
    return found != left_out_.end() && found->second;
  }

  replicated_state state_;
  applied_record record_{state_.index(), state_.take_record()};
  /// A `noop` stands for each entry that needs no delivery. Usually, the vector of `push` becomes the next message.
  std::vector<entry> waiting_;
  std::size_t taken_ = 0; ///< Number of entries at the beginning of `waiting_` that no longer wait.
  std::map<log_index, entry_outcome> outcomes_;
  std::vector<sent_entry> sent_;
  bool sent_step_ = false;                         ///< True if the last message was a `control` entry.
  answered_proposal latest_;                       ///< Proposal of the last result. Further entries of it may follow.
  std::map<log_index, answered_proposal> answers_; ///< Earlier ones, unless plain, by their last entry.
  std::optional<stored_results> stored_;           ///< Results of the entries up to `skip_until_`.
  log_index handled_;
  log_index outstanding_; ///< Last index of the outstanding message; `handled_`: none.
  log_index only_;        ///< Entry of the outstanding message, if it has only one.
  log_index restore_until_;
  log_index skip_until_;
  log_index taken_over_;
  log_index began_;                    ///< The state machine was given the entries after this index.
  log_index single_until_;             ///< Up to this index, entries are delivered one at a time.
  std::map<log_index, bool> left_out_; ///< Skipped entries. True if the decision is committed.
  std::set<log_index> passed_;         ///< Skipped entries that the state machine has not applied.
  bool gave_up_ = false;
  std::uint32_t machine_version_;
  std::map<log_index, std::uint32_t> versions_{{log_index{}, state_.machine_version()}}; ///< By their first entry.
};

} // namespace kommander
