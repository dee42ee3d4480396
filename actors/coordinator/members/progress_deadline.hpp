/// Deadline for a request that waits for a join or leave. Any progress extends it. Pure.
#pragma once

#include <algorithm>
#include <string>

#include "actors/rpc/node_request.hpp"

namespace kommander {

class progress_deadline {
public:
  progress_deadline(time_span timeout, time_point now)
    : timeout_{timeout},
      deadline_{now + timeout},
      next_poll_{now + poll_interval()} {}

  /// True if the caller should poll the leader of partition 0 now. It then stays false until `on_response`.
  [[nodiscard]] bool start_poll(time_point now) {
    if (now < next_poll_)
      return false;
    next_poll_ = time_point::max();
    return true;
  }

  void on_response(const progress_report& report, time_point now) {
    next_poll_ = now + poll_interval();
    if (report.code != status::success)
      return;
    cause_ = report.blocker;
    deadline_ = std::max(deadline_, now + timeout_ - std::min<time_span>(report.idle, timeout_));
  }

  [[nodiscard]] bool has_passed(time_point now) const noexcept {
    return now >= deadline_;
  }

  /// Returns what blocks progress, or an empty string if unknown.
  [[nodiscard]] const std::string& cause() const noexcept {
    return cause_;
  }

private:
  [[nodiscard]] time_span poll_interval() const noexcept {
    return std::min<time_span>(timeout_ / 4, std::chrono::seconds{1});
  }

  time_span timeout_;
  time_point deadline_;
  time_point next_poll_;
  std::string cause_;
};

} // namespace kommander
