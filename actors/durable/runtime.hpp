/// What the hosts of one node share: the application's types, the store, the threads and the counters.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "actors/durable/backlog.hpp"
#include "actors/durable/release_gate.hpp"
#include "kommander/durable.hpp"
#include "kommander/store.hpp"

namespace kommander::durable {

class supervisor;

/// Returns a supervisor with the default limits and no file.
std::shared_ptr<supervisor> make_supervisor();

/// The application's actor types and effect handlers. Immutable.
struct application {
  std::vector<detail::durable_type> types;
  decltype(durable_options::effects) effects = {};
  millis key_retention = std::chrono::hours{24};
  std::shared_ptr<supervisor> supervision = make_supervisor(); ///< This node's; never null.
  std::shared_ptr<release_gate> release = std::make_shared<release_gate>();

  /// Returns null if this release does not know the type.
  [[nodiscard]] const detail::durable_type* find(std::string_view type) const noexcept;
  [[nodiscard]] const detail::effect_handler* find_effect(std::string_view type) const noexcept;

  /// Returns the default policy if this release does not know the effect.
  [[nodiscard]] effect_policy policy_of(std::string_view effect) const noexcept;
};

/// Calls of one effect function that have timed out, and still occupy their threads.
struct hung_calls {
  std::size_t count = 0;
  durable_id oldest = {}; ///< The emitter of the oldest one.
};

/// With this many, a node no longer calls the function.
inline constexpr std::size_t hung_calls_max = 256;

/// One node's metrics for one actor type, since startup.
struct type_metrics {
  std::int64_t active = 0;    ///< Actors with messages in memory or a pending write set.
  std::uint64_t messages = 0; ///< Handler runs.
  std::uint64_t failures = 0; ///< Handler runs that threw, excluding rejections.
  std::chrono::nanoseconds handler_time{0};
};

/// A failure that leaves no row behind, so a finding reports it for a while.
struct recent_failure {
  std::string reason;
  std::chrono::steady_clock::time_point at;
};

/// Last error message by row kind and actor type.
using last_error_map = std::map<std::pair<row_kind, std::string>, std::string>;

/// Metrics shared by a node's hosts. Thread-safe.
class host_metrics {
public:
  struct snapshot {
    std::map<std::string, type_metrics> types;                    ///< Only types that this release knows.
    std::vector<partition_id> hosted;                             ///< Partitions with a host on this node, ascending.
    std::map<partition_id, recent_failure> unknown_requests = {}; ///< The last one for each current host.
    std::map<std::string, recent_failure> handler_failures = {};  ///< The last logged one for each actor type.
    std::map<partition_id, std::shared_ptr<const backlog>> backlogs = {};
    std::size_t newer_states = 0; ///< See `record_newer_state`.
    durable_id newer_state_sample = {};
    std::map<std::string, hung_calls> hung = {}; ///< By effect type.
  };

  [[nodiscard]] snapshot read() const;

  void add_host(partition_id partition, int delta);
  void add_active(const std::string& type, std::int64_t delta);

  /// Counts a handler run that has just ended. `error` is empty unless the handler has a bug, which is also logged.
  void record_run(const std::string& type, std::chrono::steady_clock::time_point start, std::string_view error);

  void set_backlog(partition_id partition, std::shared_ptr<const backlog> latest);
  void set_hung_calls(const std::string& effect, hung_calls latest);
  void record_unknown_request(partition_id partition, std::string reason);

  /// Counts an actor whose state has a used unknown field, for as long as its host runs. Stops at `newer_states_max`.
  void record_newer_state(partition_id partition, const durable_id& actor);
  static constexpr std::size_t newer_states_max = 10'000;

  /// Records the error in a row, if it has one, for findings to quote.
  void record_error(const row_change& change);
  [[nodiscard]] last_error_map last_errors() const;

private:
  mutable std::mutex mutex_;
  std::map<std::string, type_metrics> types_;
  std::map<partition_id, int> hosts_;
  std::map<partition_id, recent_failure> unknown_requests_;
  std::map<std::string, recent_failure> handler_failures_;
  std::map<partition_id, std::shared_ptr<const backlog>> backlogs_;
  std::map<durable_id, partition_id> newer_states_;
  last_error_map last_errors_;
  std::map<std::string, hung_calls> hung_;
};

/// Returns the store rules. Operator queries are passed to `serve_inspection` along with `app`.
store_rules make_rules(std::shared_ptr<const application> app);

/// Starts a node's hosts, which hold `store` until the node stops. Uses only the thread and
/// seed settings from `setup`.
failure_or<done> start_hosts(const raft_actor& node, const row_store& store, std::shared_ptr<const application> app,
                             std::shared_ptr<host_metrics> counters, const detail::durable_setup& setup);

} // namespace kommander::durable
