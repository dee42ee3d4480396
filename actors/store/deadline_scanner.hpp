/// Finds a partition's due rows for its worker. It has no clock: each call passes in the steady time.
///
/// A cursor moves through the deadline index once, so it never rereads the tombstones behind it. After a backoff, a
/// separate *retry pass* proposes the rows that are still due, so those never delay other rows.
///
/// Tombstones stay until a compaction. Each step skips a limited number of them, and future ones only once they are
/// due.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "actors/store/slot.hpp"

namespace kommander::row_storage {

/// A worker's poll. It polls again only after the previous proposals have completed.
struct find_due {
  partition_id partition;
  std::uint64_t worker = 0; ///< Worker id. A new one restarts the scan.
  hash_range keys;          ///< Keys that the worker serves.
  time_span now = {};
  std::function<void()> wake = {}; ///< Called once, on any thread, if a row gets a deadline before `due_work::next`.
};

struct due_work {
  std::vector<propose> proposals;
  std::optional<time_span> next; ///< Steady time of the next poll. If unset, wait for `wake`.
  std::string exception_message; ///< Set if `on_deadline` threw.
  bool is_stuck = false;         ///< The same rows stayed due up to the maximum backoff.
};

class deadline_scanner {
public:
  due_work find(const find_due& request, const slot& from, const store_rules& rules);

  /// Called for each new key in the deadline index.
  void on_deadline_added(const std::string& key);

  /// Starts over after all rows were replaced.
  void restart();

private:
  static constexpr time_span backoff_min = std::chrono::milliseconds{20}, backoff_max = std::chrono::seconds{12};

  /// One step of a pass.
  struct scan_step {
    std::map<std::uint32_t, std::vector<row>> due; ///< By key hash.
    std::optional<time_span> next;                 ///< When the pass can continue. Unset if it is complete.
    std::uint64_t digest = 0;                      ///< Digest of the index keys in `due`.
  };

  struct retry_pass {
    std::string cursor;
    std::string end;
    std::uint64_t digest = 0;
  };

  scan_step advance(std::string& cursor, const std::string& end, const slot& from);
  void finish_retry_pass(due_work& work);

  find_due request_;
  std::string cursor_;                    ///< First key that the first pass has not read.
  std::optional<std::string> retry_from_; ///< Lowest key proposed since the last retry pass started.
  std::optional<time_span> retry_at_;
  std::optional<retry_pass> retry_;
  std::uint64_t last_retry_digest_ = 0;
  time_span backoff_ = backoff_min;
  time_span wake_before_ = time_span::min();
  /// Deadline behind the last `wake`. The worker polls then even if that row is gone, so later rows need no `wake`.
  std::optional<time_span> last_wake_deadline_;
};

} // namespace kommander::row_storage
