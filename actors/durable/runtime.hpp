/// What the hosts of one node share: the application's types, the store, the threads and the counters.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "actors/caf/blocking_pool.hpp"
#include "actors/common/actor_metrics.hpp"
#include "actors/durable/backlog.hpp"
#include "actors/durable/effects/effect_gate.hpp"
#include "actors/durable/release/release_gate.hpp"
#include "actors/durable/tracer.hpp"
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
  decltype(durable_options::history_sizes) history_sizes = {};
  std::shared_ptr<tracer> tracing = {}; ///< Null without a span sink.
  std::size_t cache_bytes = 0;          ///< For the activation caches of all hosts on the node.
  std::shared_ptr<effect_gate> effect_dispatch = std::make_shared<effect_gate>();
  std::vector<index_definition> indexes = {}; ///< Those that this release declares.

  /// These return null if this release does not know the type or the message.
  [[nodiscard]] const detail::durable_type* find(std::string_view type) const noexcept;
  [[nodiscard]] const detail::durable_handler* find_handler(const durable_id& actor, std::string_view message,
                                                            handler_kind kind = handler_kind::message) const noexcept;
  [[nodiscard]] const detail::effect_handler* find_effect(std::string_view type) const noexcept;

  /// Returns 0 if the type keeps no history.
  [[nodiscard]] std::size_t history_size(std::string_view type) const noexcept {
    auto found = history_sizes.find(type);
    return found != history_sizes.end() ? found->second : 0;
  }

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

/// One node's gauges and counters for one actor type.
template <class Number>
struct type_gauges {
  Number active = 0;        ///< Actors with messages in memory or uncommitted changes.
  Number subscriptions = 0; ///< Pairs of an actor and a client that waits for its next change.
  Number locks = 0;         ///< Actors with an intent.
  // These only grow. They count the attempts of transactions by how they have ended.
  Number commits = 0;
  Number rejections = 0;
  Number conflicts = 0;
  Number failures = 0;
};

using type_metrics = type_gauges<std::int64_t>;

/// A failure that leaves no row behind, so a finding reports it for a while.
struct recent_failure {
  std::string reason;
  std::chrono::steady_clock::time_point at;
  durable_id actor = {};
  std::uint64_t count = 0;  ///< Of a type's handler failures since startup.
  std::string handler = {}; ///< Message type of the failed handler.
};

/// The error in a row, with its links for a `reported_problem`.
struct row_error {
  durable_id actor;
  std::string text;
  std::vector<std::uint64_t> faults = {};
  std::vector<std::uint64_t> causes = {};
};

/// By row kind and actor type.
using last_error_map = std::map<std::pair<row_kind, std::string>, row_error>;

/// Metrics shared by a node's hosts. Thread-safe.
class host_metrics {
public:
  struct snapshot {
    std::map<std::string, type_metrics> types;                    ///< Only types that this release knows.
    std::map<partition_id, int> hosted;                           ///< Number of hosts on this node; never 0.
    std::map<partition_id, recent_failure> unknown_requests = {}; ///< The last one for each current host.
    std::map<std::string, recent_failure> handler_failures = {};  ///< The last logged one for each actor type.
    std::map<partition_id, std::shared_ptr<const backlog>> backlogs = {};
    std::size_t newer_states = 0; ///< See `record_newer_state`.
    durable_id newer_state_sample = {};
    std::map<std::string, hung_calls> hung = {}; ///< By effect type.
    last_error_map last_errors = {};
    std::map<std::string, saturated_share> saturated_types = {}; ///< Their jobs are waiting for handler threads.
    std::set<partition_id> awaiting_rules = {};                  ///< Their hosts wait for `rules_version`.
    std::map<std::pair<std::string, partition_id>, row_error> blocked_indexes = {}; ///< By `full_name`.
    std::set<std::pair<std::string, partition_id>> refusing_keys = {}; ///< Incomplete ones that have refused a write.
    std::map<partition_id, row_error> stalled_locks = {};              ///< The oldest of each.
  };

  explicit host_metrics(const application& app);

  const std::shared_ptr<actor_metrics> operations = std::make_shared<actor_metrics>();

  [[nodiscard]] snapshot read() const;

  void add_host(partition_id partition, int delta);
  [[nodiscard]] std::size_t hosted_partitions() const;

  /// Takes no lock, and ignores a type that this release does not know.
  void adjust_gauges(const std::string& type, type_metrics delta);

  /// Logs a bug in a handler, and keeps it for the finding.
  void record_handler_failure(const durable_id& actor, const std::string& handler, std::string_view error);

  void set_handler_pool(std::weak_ptr<const blocking_pool> pool);
  void set_backlog(partition_id partition, std::shared_ptr<const backlog> latest);
  /// Returns null before the first backlog scan of the partition's host.
  [[nodiscard]] std::shared_ptr<const backlog> backlog_of(partition_id partition) const;
  void set_awaiting_rules(partition_id partition, bool is_waiting);
  /// Without an error, the backfill has advanced again.
  void set_blocked_index(partition_id partition, const std::string& index, std::optional<row_error> error);
  void set_refusing_key(partition_id partition, const std::string& key, bool is_refusing);
  void clear_blocked_indexes(partition_id partition);
  /// Without a lock, the partition no longer has a stalled one.
  void set_stalled_lock(partition_id partition, std::optional<row_error> oldest);
  void set_hung_calls(const std::string& effect, hung_calls latest);
  void record_unknown_request(partition_id partition, std::string reason);

  /// Counts an actor whose state has a used unknown field, for as long as its host runs. Stops at `newer_states_max`.
  void record_newer_state(partition_id partition, const durable_id& actor);
  static constexpr std::size_t newer_states_max = 10'000;

  /// Records the error in a row, if it has one, for findings to quote.
  void record_error(const row_change& change);

  /// Does the same for a channel, whose row does not show the `causes`.
  void record_blocked_channel(const durable_id& sender, const durable_id& receiver, const std::string& error,
                              std::vector<std::uint64_t> causes);

private:
  std::map<std::string, type_gauges<std::atomic<std::int64_t>>> types_; ///< Its keys never change.
  mutable std::mutex mutex_;
  snapshot live_; ///< `read` adds the gauges, the newer states and the saturated types.
  std::map<durable_id, partition_id> newer_states_;
  std::weak_ptr<const blocking_pool> handler_pool_;
};

/// Returns the store rules. Operator queries are passed to `serve_inspection` along with the arguments.
store_rules make_rules(std::shared_ptr<const application> app, std::shared_ptr<const host_metrics> counters);

/// Starts a node's hosts, which hold `store` until the node stops. Uses only the thread and
/// seed settings from `setup`.
failure_or<done> start_hosts(const raft_actor& node, const row_store& store, std::shared_ptr<const application> app,
                             std::shared_ptr<host_metrics> counters, const detail::durable_setup& setup);

} // namespace kommander::durable
