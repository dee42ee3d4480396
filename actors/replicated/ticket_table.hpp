/// Undecided manual proposals and recent decisions. Derived from the log alone, so every leader knows its predecessors'
/// tickets. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "kommander/detail/encoding.hpp"
#include "kommander/entry.hpp"
#include "kommander/partition_map.hpp"

namespace kommander {

enum class verdict : std::uint8_t { commit = 0, rollback = 1 };

/// Payload of a `decision` entry. Committing a ticket with n entries takes a proposal of n decisions. Each delivers one
/// entry, so that every delivered entry has its own index. A rollback takes a single decision.
struct ticket_decision {
  hlc_timestamp ticket;
  verdict what = verdict::commit;
  std::uint64_t part = 0, parts = 1;
  /// True if the fields below hold a copy of the prepared entry. Feeds need it, because the original may be compacted
  /// or in another partition's log.
  bool has_content = false;
  std::string type = {};
  bytes payload = {};
  entry_origin origin = {};
  std::uint32_t key_hash = any_key;
  /// If set, the decision takes effect only if the ticket has this owner. Unset in a decision with content, because its
  /// leader knew the ticket and has already checked the owner.
  std::uint64_t owner = 0;

  friend bool operator==(const ticket_decision&, const ticket_decision&) = default;
};

/// Maximum size of an encoded decision excluding its type and payload, in bytes.
inline constexpr std::size_t decision_overhead = 64;

bytes encode(const ticket_decision& decision);
std::optional<ticket_decision> decode_decision(const bytes& data);

/// Returns the payload of a `prepared` entry: deadline (microseconds of the steady time; 0: none), key hash, the owner
/// unless it is 0, and the application's payload.
bytes prepare(std::uint64_t decide_before, const bytes& payload, std::uint32_t key_hash = any_key,
              std::uint64_t owner = 0);

/// Returns the error for deciding someone else's proposal.
std::string wrong_owner_error(const hlc_timestamp& ticket);

/// Encodes a key hash and an optional owner. Bit 32 of the first number indicates that an owner follows.
template <class Codec>
void key_and_owner_fields(Codec& codec, std::uint32_t& key_hash, std::uint64_t& owner) {
  constexpr auto has_owner = std::uint64_t{1} << 32;
  auto marked = key_hash | (owner != 0 ? has_owner : 0);
  codec.number(marked, has_owner | any_key);
  if (marked >= has_owner) {
    codec.fixed(owner);
    codec.require(owner != 0);
  }
  if constexpr (Codec::reads)
    key_hash = static_cast<std::uint32_t>(marked);
}

class ticket_table {
public:
  /// Size of the decision history. Older tickets get `proposal_not_found`. All replicas must use the same value.
  static constexpr std::size_t decision_history_max = 4096;

  struct prepared_entry {
    std::string type;
    bytes payload;
    entry_origin origin;

    friend bool operator==(const prepared_entry&, const prepared_entry&) = default;

    template <class Codec>
    friend void fields(Codec& codec, prepared_entry& entry) {
      codec(entry.type, entry.payload, entry.origin.client, entry.origin.sequence);
    }
  };

  struct undecided {
    log_index index;                  ///< Index of the last entry.
    std::uint64_t decide_before = 0;  ///< Deadline in microseconds of steady time. 0: none.
    std::uint32_t key_hash = any_key; ///< Key hash of the written key.
    std::vector<prepared_entry> entries;
    hlc_timestamp committed_by; ///< Decision that is delivering it. 0: none.
    std::uint64_t owner = 0;    ///< See `propose::owner`.

    friend bool operator==(const undecided&, const undecided&) = default;

    template <class Codec>
    friend void fields(Codec& codec, undecided& ticket) {
      codec(ticket.index, ticket.decide_before);
      key_and_owner_fields(codec, ticket.key_hash, ticket.owner);
      codec(ticket.committed_by);
      codec.require(ticket.key_hash <= key_hash_max || ticket.key_hash == any_key);
      codec.list(ticket.entries);
    }
  };

  struct decided {
    verdict what = verdict::commit;
    log_index index;         ///< Index of the decision's last entry.
    std::uint64_t owner = 0; ///< Owner of the proposal.

    friend bool operator==(const decided&, const decided&) = default;
  };

  /// Effect of a decision.
  enum class effect : std::uint8_t {
    applied,     ///< The decision is in effect.
    duplicate,   ///< The ticket has the same decision already, at `index`.
    conflict,    ///< The ticket has the opposite decision, at `index`.
    unknown,     ///< The ticket is unknown or too old.
    moved,       ///< The ticket has moved to another partition; see `find_moved`.
    wrong_owner, ///< The ticket has another owner.
  };

  struct outcome {
    effect what = effect::applied;
    log_index index;
    std::optional<prepared_entry> deliver;
  };

  /// Adds a committed `prepared` entry. Ignores a malformed one.
  void commit(const entry& prepared);

  /// Applies a committed `decision` entry with this content.
  outcome commit(const entry& by, const ticket_decision& decision);

  /// Both return null if the ticket is unknown.
  [[nodiscard]] const undecided* find_undecided(const hlc_timestamp& ticket) const;
  [[nodiscard]] const decided* find_decided(const hlc_timestamp& ticket) const;

  /// True if `owner` is set and the ticket, open or decided, belongs to someone else.
  [[nodiscard]] bool has_other_owner(const hlc_timestamp& ticket, std::uint64_t owner) const;

  /// Returns the partition that the last move took this open ticket to, or 0 if it has not moved.
  [[nodiscard]] partition_id find_moved(const hlc_timestamp& ticket) const;

  [[nodiscard]] const std::map<hlc_timestamp, undecided>& open() const noexcept {
    return open_tickets_;
  }

  /// Returns the memory that open tickets use.
  [[nodiscard]] std::size_t open_bytes() const noexcept {
    return open_ticket_bytes_;
  }

  // -- tickets that move to another partition -----------------------------------------------------------------------

  /// Returns the open tickets that move with `what`, and all known decisions, for the target.
  [[nodiscard]] ticket_table moving(const moving_state& what) const;

  /// Rebases the deadlines from the source's steady time to the target's, preserving the remaining time.
  void rebase_deadlines(time_span source, time_span target);

  /// Adds the tickets of a source.
  void add(const ticket_table& other);

  /// Removes the tickets that have moved.
  void drop(const moving_state& what);

  void encode(byte_writer& out) const;
  static ticket_table decode(byte_reader& in);

  template <class Codec>
  friend void fields(Codec& codec, ticket_table& table) {
    if constexpr (Codec::reads)
      table = decode(codec);
    else
      table.encode(codec);
  }

  friend bool operator==(const ticket_table&, const ticket_table&) = default;

private:
  outcome close(std::map<hlc_timestamp, undecided>::iterator open, const entry& by, const ticket_decision& decision);
  void remember(const hlc_timestamp& ticket, decided decision);

  std::map<hlc_timestamp, undecided> open_tickets_;
  std::size_t open_ticket_bytes_ = 0;
  std::map<hlc_timestamp, decided> decided_tickets_;
  std::list<hlc_timestamp> decided_order_;              ///< Oldest first.
  std::map<hlc_timestamp, partition_id> moved_tickets_; ///< Tickets that have left with the last move.
};

} // namespace kommander
