/// State that a partition's log defines besides the application's state: client sessions, manual proposals, the last
/// checkpoint, the owned keys and, in partition 0, the partition map. Every replica computes it from the committed
/// entries only. It also selects the entries for the state machine: a repeated request is not delivered, and a prepared
/// entry is delivered at the position of its decision. Pure.
///
/// It belongs to the state machine's state: to continue after index i, after a restart or a snapshot, a node needs the
/// `replicated_state` of index i.
#pragma once

#include <optional>
#include <string>

#include "actors/replicated/map_state.hpp"
#include "actors/replicated/ownership.hpp"
#include "actors/replicated/session_table.hpp"
#include "actors/replicated/ticket_table.hpp"
#include "kommander/entry.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Answer to a proposer that differs from a plain success.
struct entry_outcome {
  status code = status::success;
  hlc_timestamp ticket;
  log_index index;
  std::string reason;               ///< Explanation for the user; empty on success.
  std::uint64_t first_sequence = 0; ///< As in `propose_result`.
};

class replicated_state {
public:
  /// State at `index` without any earlier decision, for an empty log or a log that began with an application's
  /// snapshot. `birth`: the partition at its creation. Id 0: partition 0.
  explicit replicated_state(log_index index = {}, const partition_info& birth = {},
                            const session_table::limits& sessions = {}) noexcept
    : index_{index},
      is_system_{!birth.id},
      sessions_{sessions},
      ownership_{birth} {}

  struct effect {
    /// Entry of kind `command`, or a `control` entry with a step for the state machine.
    std::optional<entry> deliver;
    std::optional<entry_outcome> outcome;
  };

  /// Applies the next committed entry.
  effect commit(entry next);

  /// Does the same for a command without a client, which is always delivered unchanged. False: the entry needs `commit`.
  bool commit_if_plain(const entry& next) noexcept;

  /// Returns the last committed entry.
  [[nodiscard]] log_index index() const noexcept {
    return index_;
  }

  /// Returns the last entry for the state machine. Later ones do not concern it.
  [[nodiscard]] log_index last_delivered() const noexcept {
    return last_delivered_;
  }

  /// Returns the last entry that has imported sessions and tickets from another partition. Their own indexes belong to
  /// the other log. Their effects are in the state machine when it has applied everything up to this entry.
  [[nodiscard]] log_index taken_over_at() const noexcept {
    return taken_over_at_;
  }

  /// Returns the last entry that this replica's state machine lacks, because no member could export it (partition 0
  /// only). 0: none. Replicas may differ.
  [[nodiscard]] log_index lacks() const noexcept {
    return lacks_;
  }

  void set_lacks(log_index index) noexcept {
    lacks_ = index;
  }

  /// Moves the state to the beginning of a restored log, which continues after `index`. The state machine has received
  /// nothing from this log yet.
  void begin_restored_log(log_index index) noexcept;

  /// 0: none.
  [[nodiscard]] log_index checkpoint() const noexcept {
    return checkpoint_;
  }

  /// Returns the time of the log's latest entry, in milliseconds since 1970.
  [[nodiscard]] std::uint64_t milliseconds() const noexcept {
    return milliseconds_;
  }

  [[nodiscard]] const session_table& sessions() const noexcept {
    return sessions_;
  }

  [[nodiscard]] const ticket_table& tickets() const noexcept {
    return tickets_;
  }

  [[nodiscard]] const ownership& owner() const noexcept {
    return ownership_;
  }

  /// Returns the map in partition 0; in other partitions it is empty.
  [[nodiscard]] const map_state& map() const noexcept {
    return map_;
  }

  /// Returns the library's part of an export of moving keys.
  [[nodiscard]] bytes encode_moving(const moving_state& what) const;

  [[nodiscard]] bytes encode() const;

  /// Parses a state. Unset if `data` is invalid or of another version.
  static std::optional<replicated_state> decode(const bytes& data);

  friend bool operator==(const replicated_state&, const replicated_state&) = default;

private:
  template <class Codec>
  void content(Codec& codec);

  effect commit_kind(entry&& next);
  effect commit_decision(const entry& next);
  effect commit_control(entry&& next);
  effect commit_ownership(entry&& next, const ownership_change& change);
  void take_over(const bytes& library);

  log_index index_;
  log_index last_delivered_;
  log_index taken_over_at_;
  log_index checkpoint_;
  log_index lacks_;
  std::uint64_t milliseconds_ = 0;
  bool is_system_;
  session_table sessions_;
  ticket_table tickets_;
  ownership ownership_;
  map_state map_;
};

} // namespace kommander
