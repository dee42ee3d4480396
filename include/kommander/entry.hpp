/// Entry of a partition's log, and the small state that is stored beside the log. Free of CAF.
#pragma once

#include <cstdint>
#include <string>

#include "kommander/bytes.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Purpose of an entry. Part of the disk and wire formats.
enum class entry_kind : std::uint8_t {
  noop = 0,       ///< First entry of each leader's term (Raft paper, section 8). Never delivered to the application.
  command = 1,    ///< Proposal of the application.
  prepared = 2,   ///< Proposal that waits for a decision.
  decision = 3,   ///< Commits or rolls back a prepared proposal.
  checkpoint = 4, ///< Allows the compaction of all earlier entries.
  config = 5,     ///< Voters and learners of the group.
  control = 6,    ///< Internal entry of the library: partition map and ownership of keys.
};

/// True if `x` is a value of the enumeration.
constexpr bool is_valid(entry_kind x) noexcept {
  return static_cast<std::uint8_t>(x) <= static_cast<std::uint8_t>(entry_kind::control);
}

/// Client session and request number of an entry, which identify a retry. Client 0: no session.
struct entry_origin {
  client_id client;           ///< Id of the client's session.
  std::uint64_t sequence = 0; ///< Number of the proposal in the session, at least 1.

  friend bool operator==(const entry_origin&, const entry_origin&) = default;
};

/// Entry of the log. Its index and term identify it permanently within the partition (log matching).
struct entry {
  log_index index;
  raft_term term;
  hlc_timestamp time; ///< Time of the proposal, which is also its ticket.
  entry_kind kind = entry_kind::command;
  /// Name or key that the application gives to the entry, e.g. "OrderCreated"; up to 255 bytes.
  std::string type;
  /// May share its memory with neighbouring entries. To keep it for long, keep `payload.compacted()`.
  bytes payload;
  entry_origin origin = {};

  friend bool operator==(const entry&, const entry&) = default;

  /// Returns the size that counts against limits in bytes: the content and a fixed overhead.
  [[nodiscard]] std::size_t weight() const noexcept {
    return payload.size() + type.size() + (origin.client ? 68 : 48);
  }
};

/// True if the neighbouring entries `x` and `y` belong to one proposal: same term and same ticket. Logs and messages
/// contain such entries together or not at all. An entry without a time stands alone.
inline bool same_proposal(const entry& x, const entry& y) noexcept {
  return x.time.time != 0 && x.time == y.time && x.term == y.term;
}

/// Term and vote in one record. It is durable before any message that depends on it (design rule 1).
struct hard_state {
  raft_term current_term; ///< Latest term that this node knows.
  node_id voted_for;      ///< Node that received the vote in this term. 0: no vote.
  /// True if the log may lack acknowledged entries. The replica does not vote until it has caught up.
  bool incomplete = false;
  /// True if the log has moved or has lost its end, so that this record may be old. The replica first asks the other voters.
  bool unconfirmed = false;

  friend bool operator==(const hard_state&, const hard_state&) = default;
};

/// Index and term of an entry, for comparisons of logs.
struct log_position {
  log_index index;
  raft_term term;

  friend bool operator==(const log_position&, const log_position&) = default;
};

} // namespace kommander
