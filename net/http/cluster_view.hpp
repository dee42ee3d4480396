/// State of the whole cluster for the page: leaders, problems with their remedies, and the last minutes.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string>

#include "net/http/node_access.hpp"
#include "net/http/values.hpp"

namespace kommander::net {

/// Sums over all partitions at one time.
struct cluster_sample {
  std::uint64_t milliseconds = 0; ///< Since 1970.
  double operations_per_second = 0;
  std::uint64_t commit_p50 =
    0; ///< Microseconds. Highest median of a partition with at least a tenth of the operations.
  std::uint64_t commit_p99 = 0; ///< Microseconds. Highest 99th percentile of a partition.
  std::uint64_t lag = 0;        ///< Largest number of entries that a follower lacks.
};

/// State of the cluster, as its members report it.
struct page_facts {
  membership members;
  partition_map map;
  diagnosis judged;
  std::map<node_id, node_status> statuses; ///< For the figures of the load. In a large cluster: brief ones.
};

/// Returns the newest sample of `facts`, and its description for the page without the history.
std::pair<cluster_sample, json> describe_cluster(const page_facts& facts);

/// Change of the leader or the health of a partition.
struct partition_event {
  std::uint64_t milliseconds = 0; ///< Time at which this node has noticed it, since 1970.
  std::string text;
};

/// Asks all members from a thread of its own: often while the page is open, rarely otherwise.
class cluster_watch {
public:
  /// `administration`: true if the page may offer changes.
  cluster_watch(const node_access& node, bool administration) : node_{node}, administration_{administration} {}

  /// Runs until `stop`.
  void run() noexcept;
  void stop() noexcept;

  /// Returns the state as JSON, at most a few seconds old. Throws `problem` if there is none.
  std::shared_ptr<const std::string> latest();

  /// Returns the last events of a partition, the newest first.
  json events_of(partition_id id);

private:
  using clock = std::chrono::steady_clock;

  void look();
  void note_events(const page_facts& facts, std::uint64_t milliseconds);
  [[nodiscard]] page_facts ask_members() const;

  const node_access node_;
  const bool administration_;
  std::deque<cluster_sample> history_;    ///< The oldest first. Only for `run`.
  std::chrono::milliseconds interval_{0}; ///< Time between two looks while the page is open. Only for `run`.
  std::mutex mutex_;                      ///< Protects the fields below.
  std::condition_variable changed_;
  std::shared_ptr<const std::string> latest_;
  std::map<partition_id, std::vector<partition_event>> events_; ///< The newest first.
  std::string trouble_ = "the state of the cluster is not known yet";
  clock::time_point looked_at_{};
  clock::time_point watched_at_{};
  bool stops_ = false;
};

} // namespace kommander::net
