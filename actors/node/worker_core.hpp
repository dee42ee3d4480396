/// Decides when a node's workers start and stop. Pure.
///
/// A registration has at most one worker per partition. A successor starts only after its predecessor has exited or
/// been abandoned. A registration's factory creates one worker at a time.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/replicated/ownership.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// The term and generation that a worker is tied to.
struct worker_scope {
  raft_term term;
  served_keys keys;

  friend bool operator==(const worker_scope&, const worker_scope&) = default;
};

struct worker_id {
  std::uint64_t registration = 0; ///< Later registrations have higher numbers.
  partition_id partition;

  auto operator<=>(const worker_id&) const = default;
};

enum class worker_action_kind : std::uint8_t {
  start,        ///< Call the factory, then `on_started`.
  request_exit, ///< Send the exit message.
  kill,         ///< Kill the worker.
  abandon,      ///< Forget a killed worker that has not exited. `on_exited` must not follow.
  log_error,    ///< Log the text.
  release,      ///< The registration was removed and has no workers left.
};

struct worker_action {
  worker_action_kind kind = worker_action_kind::start;
  worker_id worker;
  worker_scope scope = {}; ///< For `start`.
  std::string text = {};   ///< For `log_error`.
};

class worker_core {
public:
  static constexpr std::chrono::milliseconds backoff_min{100}; ///< Initial restart backoff. Doubles per failure.
  static constexpr std::chrono::seconds backoff_max{30};
  static constexpr std::chrono::seconds exit_timeout{2};   ///< Grace period between exit message and kill.
  static constexpr std::chrono::seconds stable_time{10};   ///< Uptime that resets the failure count.
  static constexpr std::chrono::seconds start_timeout{10}; ///< After this, a factory counts as blocked.

  /// Adds a registration. `partition` unset: all partitions.
  void add(std::uint64_t number, std::optional<partition_id> partition, std::string name, time_point now);
  void remove(std::uint64_t number, time_point now);

  /// Sets the scope of a partition's workers. Unset: it has none on this node.
  void set_scope(partition_id partition, const std::optional<worker_scope>& scope, time_point now);
  void clear_scopes(time_point now);

  /// The factory has returned. `problem` is empty if it created a worker.
  void on_started(worker_id id, const std::string& problem, time_point now);

  /// A worker has exited. `problem` is empty for a normal exit.
  void on_exited(worker_id id, const std::string& problem, time_point now);

  void tick(time_point now);

  /// True if the core needs no ticks.
  [[nodiscard]] bool is_idle() const noexcept {
    return workers_to_tick_.empty();
  }

  std::vector<worker_action> take_actions() {
    return std::exchange(actions_, {});
  }

  /// Returns the running worker for a request, or the reason why there is none.
  [[nodiscard]] failure_or<worker_id> receiver(partition_id partition, const std::string& name,
                                               std::uint32_t key_hash) const;

  /// Returns the current problems, each prefixed with its worker's name.
  [[nodiscard]] std::map<worker_id, std::string> problems() const;

  /// Returns `worker "mail"`, or "a worker without a name".
  [[nodiscard]] std::string label_of(worker_id id) const;

private:
  enum class phase : std::uint8_t { waiting, starting, running, exiting, finished };

  struct slot {
    worker_scope scope;
    phase state = phase::waiting;
    time_point due{};      ///< End of the backoff, or deadline of the phase.
    unsigned failures = 0; ///< Failures since the worker last ran for `stable_time`.
    std::string problem = {};
    bool is_killed = false;
  };

  struct registration {
    std::optional<partition_id> partition;
    std::string name;
    std::map<partition_id, slot> slots = {};
    std::set<partition_id> due = {}; ///< Partitions that wait for the factory.
    bool is_starting = false;        ///< True while the factory runs.
    bool is_removed = false;

    [[nodiscard]] bool covers(partition_id id) const noexcept {
      return !is_removed && (!partition || partition == id);
    }
  };

  void reconcile(worker_id id, time_point now);
  void supervise(worker_id id, slot& worker, bool is_wanted, time_point now);
  void fail(worker_id id, slot& worker, const std::string& problem, time_point now);
  void dispatch(time_point now);
  [[nodiscard]] std::uint64_t name_owner(partition_id partition, const std::string& name) const;

  std::map<std::uint64_t, registration> registrations_;
  std::map<partition_id, worker_scope> scopes_;
  std::set<worker_id> workers_to_tick_; ///< Workers with a pending deadline or a problem.
  std::vector<worker_action> actions_;
};

} // namespace kommander
