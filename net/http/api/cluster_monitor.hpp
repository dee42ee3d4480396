/// Cluster-wide data for the console: current state, events, and the last hour of metrics.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "actors/common/redaction.hpp"
#include "net/http/api/json.hpp"
#include "net/http/api/node_access.hpp"
#include "net/http/api/timeline.hpp"

namespace kommander::net {

class json_object;

/// Collects the newest audit lines from all members. Throws `problem`.
json collect_audit_lines(const node_access& node);

/// Polls all members on its own thread: often while a console is open or membership changes, otherwise rarely.
class cluster_monitor {
public:
  /// The thread also calls `housekeeping` every few seconds.
  cluster_monitor(const node_access& node, std::function<void()> housekeeping)
    : node_{node},
      housekeeping_{std::move(housekeeping)} {}

  /// Runs until `stop`.
  void run() noexcept;
  void stop() noexcept;

  /// Returns the state as JSON, at most a few seconds old. Throws `problem` if there is none.
  std::shared_ptr<const std::string> latest(problem_details details);

  /// Returns the samples newer than `after`, in columnar form.
  json history(std::uint64_t after);

  /// Returns the events numbered above `after`, newest first.
  json events(std::uint64_t after, problem_details details);

  /// Returns a partition's recent events, newest first.
  json events_of(partition_id id);

  /// Returns the schemas of these responses and of the audit lines, by name.
  static json schemas();

private:
  using clock = std::chrono::steady_clock;

  /// A change in a partition's leader or health.
  struct partition_event {
    std::uint64_t time = 0; ///< Milliseconds since 1970.
    raft_id leader;
    raft_term term;    ///< 0 if unknown because the leader is quiesced.
    std::string state; ///< Description of its health.
    std::string text;
  };

  friend void describe(json_object& out, const partition_event& x);

  void poll();
  void record_partition_events(const cluster_snapshot& snapshot);
  [[nodiscard]] bool poll_membership() noexcept;
  [[nodiscard]] cluster_snapshot take_snapshot() const;

  const node_access node_;
  const std::function<void()> housekeeping_;
  std::chrono::milliseconds poll_interval_{0}; ///< Poll interval while a console is open. Used only by `run`.
  membership members_;                         ///< Last result of `poll_membership`. Used only by `run`.
  std::mutex mutex_;                           ///< Protects the fields below. Only `run` changes `timeline_`.
  std::condition_variable changed_;
  std::map<problem_details, std::shared_ptr<const std::string>> latest_json_;
  sample_history history_;
  timeline timeline_;
  std::map<partition_id, std::vector<partition_event>> partition_events_; ///< Newest first.
  std::string last_error_ = "the state of the cluster is not known yet";
  clock::time_point polled_at_{};
  clock::time_point last_console_request_at_{};
  bool stopping_ = false;
};

} // namespace kommander::net
