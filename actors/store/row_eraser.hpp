/// Finds the rows of a partition that may hold deleted data, for one pass of an erasure (docs/internals/erasure.md).
#pragma once

#include <deque>

#include "actors/caf/erasure_messages.hpp"
#include "actors/store/slot.hpp"

namespace kommander::row_storage {

class row_eraser {
public:
  /// Does a bounded amount of work, because entries wait meanwhile. The result has a blocker until all is done.
  erasure_readiness poll(const prepare_erasure& request, const slot& rows, const store_rules& rules);

private:
  /// See `store_rules::redact`.
  struct stored_result {
    std::string row_key;
    time_point found_at;
  };

  /// See `store_rules::delays_erasure`.
  struct expiring_row {
    std::string row_key;
    std::uint64_t digest = 0;
  };

  void find_results(const prepare_erasure& request, const slot& rows, const store_rules& rules);
  std::vector<propose> due_redactions(time_point now, const slot& rows, const store_rules& rules);
  void find_expiring(const slot& rows, const store_rules& rules);
  void forget_expired(const slot& rows, const store_rules& rules);

  std::uint64_t id_ = 0;
  erasure_pass pass_ = erasure_pass::unknown;
  std::optional<std::string> next_row_;      ///< Where the search for results continues. Unset once it is complete.
  std::deque<stored_result> results_;        ///< Those to drop, in the order in which they were found.
  std::set<std::string> kept_results_;       ///< Descriptions of the others.
  std::optional<std::string> next_deadline_; ///< Where the search for expiring rows continues.
  std::deque<expiring_row> expiring_;
  bool awaits_shared_rows_ = true;
};

} // namespace kommander::row_storage
