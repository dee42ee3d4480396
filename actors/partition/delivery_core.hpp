/// Decides which committed entries the state machine gets, and when. Pure.
///
/// One message is outstanding at a time. Entries that were committed when the node started are delivered as a restore,
/// later ones as new; a message never mixes the two. The replicated state selects the entries to deliver. The others
/// count as delivered when their turn comes. The raft core limits the number of waiting entries.
///
/// After a restore, the other entries that were in the log at the start are delivered one at a time. If the state
/// machine stops at one of them, as it did before the restart, the error then names the entry.
#pragma once

#include <algorithm>
#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "actors/raft/configuration.hpp"
#include "actors/replicated/replicated_state.hpp"
#include "kommander/entry.hpp"

namespace kommander {

/// One message for the state machine.
struct delivery_batch {
  bool restore = false;
  std::vector<entry> entries; ///< Ascending, never empty; all of kind `command`, or one of kind `control`.
};

class delivery_core {
public:
  /// Delivery begins after `state.index()`. Entries up to `restore_until` are a restore. `last` is the end of the log.
  delivery_core(replicated_state state, log_index restore_until, log_index last = {});

  /// Adds committed entries, which must follow those of the last call.
  void push(std::vector<entry> committed);

  /// Returns the next message, which is then outstanding. Empty if one is outstanding already, or no entry waits.
  std::optional<delivery_batch> next();

  /// The state machine has answered the outstanding message.
  void answered() {
    handled_ = outstanding_;
    skip_silent();
  }

  /// The state machine has applied the outstanding message up to the first entry of `rest`. That entry stays outstanding,
  /// and the others wait again.
  void stopped(std::vector<entry> rest);

  /// Sets the entries that are not delivered. An entry with a decision above `commit` waits until the decision is
  /// committed or removed from the log. Returns a skipped entry that the state machine has already applied; 0: none.
  log_index leave_out(const std::vector<skipped_entry>& all, log_index commit);

  /// True if the outstanding message is a single entry that is now skipped. `pass` then counts it as answered.
  [[nodiscard]] bool may_pass() const {
    return outstanding_ != handled_ && is_left_out(only_);
  }

  void pass() {
    passed_.insert(only_);
    answered();
  }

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

  /// Call this when all callers up to `index` have their answers.
  void forget_outcomes(log_index index) {
    outcomes_.erase(outcomes_.begin(), outcomes_.upper_bound(index));
  }

  /// Index of the last installed snapshot. The results of entries up to this index are unknown.
  [[nodiscard]] log_index taken_over() const noexcept {
    return taken_over_;
  }

  /// The state machine already holds everything up to `index`, so these entries are not delivered.
  void skip_until(log_index index);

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
  static bool needs_delivery(const entry& waiting) noexcept {
    return waiting.kind != entry_kind::noop;
  }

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
  /// A `noop` stands for each entry that needs no delivery. Usually, the vector of `push` becomes the next message.
  std::vector<entry> waiting_;
  std::size_t taken_ = 0; ///< Number of entries at the beginning of `waiting_` that no longer wait.
  std::map<log_index, entry_outcome> outcomes_;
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
};

} // namespace kommander
