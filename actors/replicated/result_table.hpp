/// Results of the state machine for the proposals that may be repeated: those in a session, and the decided ones. Pure.
///
/// The log's state is ahead of the state machine, so a record begins when its entry is committed, and is complete when
/// the state machine has answered. A record that never becomes complete, or loses its answers, stands for a lost result.
/// One entry with an empty answer, the usual case, leaves no record.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>

#include "kommander/detail/encoding.hpp"
#include "kommander/proposals.hpp"

namespace kommander {

/// Results of the entries of one proposal.
struct proposal_record {
  entry_origin origin = {};                          ///< Session that needs the record. Client 0: a decision needs it.
  std::uint64_t entries = 0;                         ///< Committed entries.
  std::uint64_t answered = 0;                        ///< Entries with a result.
  std::uint64_t size = 0;                            ///< Bytes of all answers, also of dropped ones.
  bool is_lost = false;                              ///< True if a result is unknown or dropped.
  std::map<std::uint64_t, payload_result> said = {}; ///< Answers and refusals, by position in the proposal.

  /// Adds the result of the next entry. Null: it is unknown.
  void add(const payload_result* result);

  /// True for one entry with an empty answer.
  [[nodiscard]] bool is_plain() const noexcept {
    return entries == 1 && answered == 1 && !is_lost && said.empty();
  }

  /// Returns the memory of the answers, in bytes.
  [[nodiscard]] std::size_t weight() const noexcept;

  /// Sets status, reason and answers of a committed proposal.
  void explain(propose_result& result) const;

  friend bool operator==(const proposal_record&, const proposal_record&) = default;
};

class result_table {
public:
  /// Maximum weight of all answers. Above it, the oldest ones are lost.
  static constexpr std::size_t bytes_max = std::size_t{4} << 20;

  /// The same in a split or merge, where they share one part with the sessions.
  static constexpr std::size_t moved_bytes_max = std::size_t{1} << 20;

  /// True if a session or a decision still has this ticket.
  using is_needed = std::function<bool(const hlc_timestamp&, const entry_origin&)>;

  /// Notes a committed entry for the state machine.
  void expect(const hlc_timestamp& ticket, const entry_origin& origin);

  /// Adds the result of the next entry with this ticket, if it is expected. Null: it is unknown.
  void note(const hlc_timestamp& ticket, const payload_result* result);

  /// Returns null if the ticket has no record.
  [[nodiscard]] const proposal_record* find(const hlc_timestamp& ticket) const;

  /// True if `trim` is due.
  [[nodiscard]] bool is_crowded() const noexcept {
    return bytes_ > bytes_max || records_.size() > crowded_at_;
  }

  /// Removes the needless records, and drops the oldest answers above `most` bytes.
  void trim(const is_needed& needed, std::size_t most);

  /// Takes the results that are unknown here from another table, which serves the tickets of `needed_there`.
  void complete_from(const result_table& other, const is_needed& needed_there);

  /// Adds the records of a partition with keys that move here.
  void add(const result_table& other);

  [[nodiscard]] std::size_t size() const noexcept {
    return records_.size();
  }

  [[nodiscard]] std::size_t weight() const noexcept {
    return bytes_;
  }

  friend void fields(byte_writer& out, result_table& table);
  friend void fields(byte_reader& in, result_table& table);

  friend bool operator==(const result_table& x, const result_table& y) {
    return x.records_ == y.records_;
  }

private:
  static constexpr std::size_t crowd_min = 256;

  void weigh() noexcept;

  std::map<hlc_timestamp, proposal_record> records_;
  hlc_timestamp newest_; ///< Ticket of the last expected entry. Further entries may follow, so its record stays.
  std::size_t bytes_ = 0;
  std::size_t crowded_at_ =
    crowd_min; ///< Twice the records after the last `trim`, so that its cost per record is constant.
};

} // namespace kommander
