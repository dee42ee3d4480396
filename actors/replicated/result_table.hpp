/// Caches state machine results for proposals that may be retried: those in a session, and decided manual ones. Pure.
///
/// The library state runs ahead of the state machine, so a record is created when its entry commits, and completed when
/// the state machine responds. A record that is never completed, or whose responses are evicted, represents a lost
/// result. The common case, a single entry with an empty response, leaves no record.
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
  entry_origin origin = {};    ///< Session that needs the record. Client 0: a decision needs it.
  std::uint64_t entries = 0;   ///< Committed entries.
  std::uint64_t completed = 0; ///< Entries with a result.
  std::uint64_t size = 0;      ///< Total response bytes, including dropped ones.
  bool is_lost = false;        ///< True if a result is unknown or dropped.
  std::map<std::uint64_t, payload_result> results = {}; ///< Responses and rejections, by position in the proposal.

  /// Adds the next entry's result. Null means unknown.
  void add(const payload_result* result);

  /// True for one entry with an empty response.
  [[nodiscard]] bool is_plain() const noexcept {
    return entries == 1 && completed == 1 && !is_lost && results.empty();
  }

  /// Returns the memory used by the responses, in bytes.
  [[nodiscard]] std::size_t weight() const noexcept;

  /// Fills in the status, reason and responses of a committed proposal.
  void explain(propose_result& result) const;

  friend bool operator==(const proposal_record&, const proposal_record&) = default;
};

/// The results that may hold data that an erasure removes.
struct erasable_results {
  std::uint64_t until_ms = 0; ///< Latest time of their tickets.
  bool only_rejections = false;

  [[nodiscard]] bool contains(const hlc_timestamp& ticket, const proposal_record& record) const;
};

class result_table {
public:
  /// Limit on the total weight of all responses. Beyond it, the oldest are evicted.
  static constexpr std::size_t bytes_max = std::size_t{4} << 20;

  /// The limit during a split or merge, where the results share one part with the sessions.
  static constexpr std::size_t moved_result_bytes_max = std::size_t{1} << 20;

  /// True if a session or a decision still refers to this ticket.
  using is_needed = std::function<bool(const hlc_timestamp&, const entry_origin&)>;

  /// Registers a committed entry that will be delivered to the state machine.
  void expect(const hlc_timestamp& ticket, const entry_origin& origin);

  /// Records the result of the next entry with this ticket, if one is expected. Null means unknown.
  void record_result(const hlc_timestamp& ticket, const payload_result* result);

  /// Returns null if the ticket has no record.
  [[nodiscard]] const proposal_record* find(const hlc_timestamp& ticket) const;

  /// True if `trim` is due.
  [[nodiscard]] bool needs_trim() const noexcept {
    return response_bytes_ > bytes_max || records_.size() > trim_threshold_;
  }

  /// Removes unreferenced records, then evicts the oldest responses down to `max_bytes`.
  void trim(const is_needed& needed, std::size_t max_bytes);

  [[nodiscard]] bool has_any(const erasable_results& which) const;

  /// Evicts these results. Their records stay, so a retry gets `result_lost`.
  void drop(const erasable_results& which);

  /// Fills in unknown results from another table, which covers the tickets selected by `needed_by_other`.
  void fill_missing_results(const result_table& other, const is_needed& needed_by_other);

  /// Merges in the records of a partition whose keys are moving here.
  void add(const result_table& other);

  [[nodiscard]] std::size_t size() const noexcept {
    return records_.size();
  }

  [[nodiscard]] std::size_t weight() const noexcept {
    return response_bytes_;
  }

  friend void fields(byte_writer& out, result_table& table);
  friend void fields(byte_reader& in, result_table& table);

  friend bool operator==(const result_table& x, const result_table& y) {
    return x.records_ == y.records_;
  }

private:
  static constexpr std::size_t trim_threshold_min = 256;

  void recompute_weight() noexcept;

  std::map<hlc_timestamp, proposal_record> records_;
  hlc_timestamp newest_ticket_; ///< Ticket of the last expected entry. Further entries may follow, so its record stays.
  std::size_t response_bytes_ = 0;
  std::size_t trim_threshold_ = trim_threshold_min; ///< Twice the size after the last `trim`, which amortizes its cost.
};

} // namespace kommander
