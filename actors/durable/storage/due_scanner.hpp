/// Finds a partition's due rows. One cursor per `due_queue` follows the clock, and reports each row once.
///
/// A periodic *backlog scan* reads the rows that are still due. It measures the `backlog`, and starts a retry pass over them.
/// That has a second cursor, so rows that stay due never delay new ones.
#pragma once

#include "actors/durable/host_context.hpp"
#include "actors/store/partition_access.hpp"

namespace kommander::durable {

/// One page of due rows, sorted by who handles them.
struct due_work {
  std::vector<std::pair<std::string, millis>> for_actors; ///< Name and deadline of timer, effect and garbage rows.
  std::vector<channel_id> channels;
  std::vector<row> inbox_receipts;
  std::vector<cleanup_change> expiries;
  std::optional<row_storage::deadline_cursor> next;
  bool is_retry = false;
};

class due_scanner {
public:
  due_scanner(host_io& io, std::function<void(due_queue, due_work&)> on_due) : io_{io}, on_due_{std::move(on_due)} {}

  /// Reads the queue's next page, if it is due. The pages of a retry pass start at least `retry_pause` apart.
  void poll(due_queue queue, millis retry_pause = {});
  void poll_backlog_scan();

  void on_commit(const earliest_deadlines& added);

  /// Makes the next retry page start at `deadline`. Returns false while a page is being read, since that would arrive first.
  bool try_rewind(due_queue queue, millis deadline);

  [[nodiscard]] bool is_retrying(due_queue queue) const;

  [[nodiscard]] const std::shared_ptr<const backlog>& latest_backlog() const noexcept {
    return backlog_;
  }

private:
  using cursor = row_storage::deadline_cursor;

  static constexpr time_span never = steady_time_max;

  struct pass {
    cursor next;
    bool is_reading = false;
  };

  struct queue_state {
    pass first = {}, retry = {{never}};
    time_span reached = {}; ///< The first pass has reported rows before this deadline, so a retry pass ends here.
    millis retry_read_at = {};
  };

  void read_next_page(due_queue queue, bool is_retry, time_span end);

  host_io& io_;
  std::function<void(due_queue, due_work&)> on_due_;
  std::array<queue_state, due_queues.size()> queues_;
  std::shared_ptr<const backlog> backlog_ = std::make_shared<backlog>();
  millis backlog_scan_at_ = {};
  millis backlog_scan_not_before_ = {};
  std::uint64_t idle_backlog_scans_ = 0;
};

} // namespace kommander::durable
