/// The clients of the mixed workload: random requests that set off transactions, messages, asks, promises, timers and
/// changes of a unique key, all at the same few actors. It runs in virtual time and against real processes.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "tests/support/mix/actors.hpp"
#include "tests/support/mix/checker.hpp"

namespace kommander::mix {

/// The cluster that a workload runs on.
class stage {
public:
  using response_handler = std::function<void(failure_or<bytes>)>;

  virtual ~stage() = default;

  /// Sends a request that may wait for its result as long as the test runs. `on_response` may run on any thread.
  virtual void send(durable_id to, detail::packed message, std::optional<std::string> key,
                    response_handler on_response) = 0;

  /// Returns a client that outlives the nodes.
  virtual durable_client queries() = 0;

  /// Lets the cluster run until `condition` holds. Returns false after a time that only a stalled cluster needs.
  virtual bool run_until(const std::function<bool()>& condition) = 0;

  /// Lets the cluster run between two polls.
  virtual void pause() = 0;

  // What an operator can do. The results are unset if the cluster does not respond.
  virtual std::optional<type_counts> count_work() = 0;
  virtual std::optional<std::vector<actor_problem>> find_problems() = 0;
  virtual void retry_dead_letter(const actor_problem& letter) = 0;
};

class workload {
public:
  /// With `is_calm`, the cluster has no faults, so a request that ends without a result has starved.
  workload(stage& cluster, cast actors, bool is_calm);

  /// Sends a random request, and does not wait.
  void send_request();

  /// Returns the number of requests without a response, apart from those that may wait for a version or a promise.
  [[nodiscard]] std::size_t open_requests() const;

  /// Returns the number of requests that have been applied.
  [[nodiscard]] std::size_t applied_requests() const;

  /// Runs the cluster until all work has ended, and checks the history. All nodes must be able to serve.
  complaints finish();

  /// Adds how often each case has occurred. Call it after `finish`.
  void count_cases(std::map<std::string, std::uint64_t>& sum) const;

private:
  struct records;

  void send_write(const task& order, std::uint32_t actor, bool is_workflow, std::optional<std::string> key);
  void send_read(std::uint32_t actor, bool waits);
  void send_snapshot_read();
  task_id next_id();
  [[nodiscard]] std::vector<std::string> names() const;

  template <class Value>
  std::optional<Value> run(const durable_query<Value>& query);

  complaints poll(const std::function<complaints()>& find_missing);
  complaints find_open_work(bool includes_waits);
  void retry_rejected_outcomes();
  complaints close_actors();
  complaints look_up_aliases();
  complaints check_history();
  complaints find_leftovers();

  stage& cluster_;
  cast actors_;
  dice random_;
  task_id last_id_ = 0;
  std::shared_ptr<records> records_; ///< Shared with the response handlers, which may outlive the workload.
  history history_;
};

} // namespace kommander::mix
