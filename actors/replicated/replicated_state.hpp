/// The library state that a partition's log defines alongside the application state: client sessions, manual proposals,
/// the last checkpoint, key ownership and, in partition 0, the partition map. Every replica derives it from the
/// committed entries alone. It also decides what reaches the state machine: duplicate requests are dropped, and a
/// prepared entry is delivered at the index of its decision. Pure.
///
/// State machine results arrive later, through `record_result`. A replica may lack some of them.
///
/// It is tied to the application state: to resume after index i, following a restart or a snapshot, a node needs the
/// `replicated_state` as of index i.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "actors/replicated/key_moves.hpp"
#include "actors/replicated/map_state.hpp"
#include "actors/replicated/ownership.hpp"
#include "actors/replicated/result_table.hpp"
#include "actors/replicated/session_table.hpp"
#include "actors/replicated/ticket_table.hpp"
#include "kommander/entry.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// The response to a proposer, if it is anything but a plain success.
struct entry_outcome {
  status code = status::success;
  hlc_timestamp ticket;
  log_index index;
  std::string reason;               ///< Explanation for the user; empty on success.
  std::uint64_t first_sequence = 0; ///< Sequence number with which a new session can begin.
  /// Set if the proposer gets the state machine's result for `ticket`: its session, or client 0 for a decision.
  std::optional<entry_origin> result_of = {};
};

/// Explains `request_state::reused`. `first` is the index of the proposal that has the sequence number.
std::string reused_sequence_error(std::uint64_t sequence, log_index first);

class replicated_state {
public:
  /// Creates a blank state at `index`, for an empty log or one that began with an application snapshot. `initial`
  /// describes the partition at its creation; id 0 means partition 0.
  explicit replicated_state(log_index index = {}, const partition_info& initial = {},
                            const session_table::limits& sessions = {}) noexcept
    : index_{index},
      machine_version_{initial.initial_machine_version},
      is_system_partition_{!initial.id},
      sessions_{sessions},
      ownership_{initial} {}

  struct effect {
    /// Entry of kind `command`, or a `control` entry with a step for the state machine.
    std::optional<entry> deliver;
    std::optional<entry_outcome> outcome;
  };

  /// Applies the next committed entry.
  effect commit(entry next);

  /// Fast path for a command without a session, which is always delivered unchanged. If false, the entry needs
  /// `commit`.
  bool try_commit_sessionless(const entry& next) noexcept;

  /// Records the state machine's result for the next delivered entry with this ticket. Null means unknown.
  void record_result(const hlc_timestamp& ticket, const payload_result* result);

  /// Drops the results that no retry can ask for.
  void trim_results();

  void drop_results(const erasable_results& which) {
    results_.drop(which);
  }

  /// Fills in the original result for a duplicate request. `origin` comes from `entry_outcome::result_of`.
  void explain(const entry_origin& origin, propose_result& result) const;

  /// Re-encodes an earlier state of this replica, adding the results that have arrived since.
  [[nodiscard]] bytes with_results(const bytes& earlier) const;

  /// Returns null if the state is consistent (design rule 11). Takes constant time, so it does not check the map.
  [[nodiscard]] const char* broken_invariant() const noexcept;

  /// Returns the last committed entry.
  [[nodiscard]] log_index index() const noexcept {
    return index_;
  }

  /// Returns the last entry delivered to the state machine. Later entries do not affect it.
  [[nodiscard]] log_index last_delivered() const noexcept {
    return last_delivered_;
  }

  /// Returns the last entry that is relevant to feeds: one that was delivered, or that moved keys.
  [[nodiscard]] log_index last_change() const noexcept {
    return std::max(last_delivered_, moves_.last());
  }

  [[nodiscard]] const key_moves& moves() const noexcept {
    return moves_;
  }

  /// Appends a replica's `applied_record` to an encoded state. Replica state records have one; snapshots do not.
  static bytes with_applied_record(const bytes& state, const bytes& record);

  /// Removes and returns that record, which is empty if there is none.
  bytes take_record() noexcept {
    return std::exchange(applied_record_, {});
  }

  /// Returns the last entry that imported sessions and tickets from another partition. Their own indexes refer to the
  /// other log; the state machine reflects them once it has applied this entry.
  [[nodiscard]] log_index last_import_index() const noexcept {
    return last_import_index_;
  }

  /// Returns the last entry missing from this replica's state machine because no member could export it, or 0. Applies
  /// to partition 0 only, and may differ between replicas.
  [[nodiscard]] log_index missing_up_to() const noexcept {
    return missing_up_to_;
  }

  void set_missing_up_to(log_index index) noexcept {
    missing_up_to_ = index;
  }

  /// Moves the state to the beginning of a restored log, which continues after `index`. The state machine has received
  /// nothing from this log yet.
  void begin_restored_log(log_index index) noexcept;

  /// 0: none.
  [[nodiscard]] log_index checkpoint() const noexcept {
    return checkpoint_;
  }

  /// Returns the latest entry time, in milliseconds since 1970, including the logs from which keys have moved here.
  [[nodiscard]] std::uint64_t milliseconds() const noexcept {
    return log_time_ms_;
  }

  /// Returns the state machine version in effect from `index()` on.
  [[nodiscard]] std::uint32_t machine_version() const noexcept {
    return is_system_partition_ ? map_.map().machine_version : machine_version_;
  }

  /// True if a `version_raise` to `version` would take effect. A fence defers it, because the fenced data must not
  /// change version while it is being copied.
  [[nodiscard]] bool can_raise_version(std::uint32_t version) const noexcept {
    return !is_system_partition_ && version > machine_version_ && !ownership_.fence();
  }

  /// Returns the steady time of the latest entry.
  [[nodiscard]] time_span steady_time() const noexcept {
    return sessions_.steady_time();
  }

  [[nodiscard]] const session_table& sessions() const noexcept {
    return sessions_;
  }

  [[nodiscard]] const ticket_table& tickets() const noexcept {
    return tickets_;
  }

  [[nodiscard]] const result_table& results() const noexcept {
    return results_;
  }

  [[nodiscard]] const ownership& owner() const noexcept {
    return ownership_;
  }

  /// Returns the served keys, if any, excluding those that arrived after index `applied`: a state machine at that index
  /// does not have their data yet.
  [[nodiscard]] std::optional<served_keys> readable(partition_id self, log_index applied) const noexcept;

  /// Returns the map in partition 0; in other partitions it is empty.
  [[nodiscard]] const map_state& map() const noexcept {
    return map_;
  }

  /// Encodes the library state that accompanies moving keys.
  [[nodiscard]] bytes encode_for_key_move(const moving_state& what) const;

  [[nodiscard]] bytes encode() const;

  /// Encodes the part that is identical on all replicas, for comparison. This excludes the results.
  [[nodiscard]] bytes encode_without_results() const;

  /// Parses a state. Unset if `data` is invalid or of another version.
  static std::optional<replicated_state> decode(const bytes& data);

  friend bool operator==(const replicated_state&, const replicated_state&) = default;

private:
  template <class Codec>
  void serialize(Codec& codec);

  void advance_time(const entry& next) noexcept;
  effect commit_by_entry_kind(entry&& next);
  effect commit_decision(const entry& next);
  effect commit_control(entry&& next);
  effect commit_ownership(entry&& next, const ownership_change& change);
  log_index import_library_state(const bytes& library);

  log_index index_;
  log_index last_delivered_;
  log_index last_import_index_;
  log_index checkpoint_;
  log_index missing_up_to_;
  std::uint64_t log_time_ms_ = 0;
  std::uint32_t machine_version_;
  bool is_system_partition_;
  session_table sessions_;
  ticket_table tickets_;
  result_table results_;
  ownership ownership_;
  map_state map_;
  key_moves moves_;
  bytes applied_record_;
};

} // namespace kommander
