/// Decisions of a host: which actor has its next round, and what follows a step. Without CAF, threads and timers.
///
/// `take` never blocks. `work` reads the store and runs handlers. No two calls may overlap.
#pragma once

#include <bitset>

#include "actors/durable/round.hpp"

namespace kommander::durable {

struct task_arrived {
  task_id task = 0;
  std::uint32_t key_hash = any_key;
  bytes payload = {};
};

/// Result of a proposed step.
struct step_ended {
  durable_id actor;
  failure why; ///< May be `success`.
};

/// Result of the read barrier for `host_output::readers`.
struct barrier_ended {
  std::vector<durable_id> actors;
  failure why;
};

struct pull_ended {
  pull asked;
  failure_or<bytes> answer = failure{};
  hlc_timestamp time = {}; ///< As in `query_result`.
};

struct hint_ended {
  hint sent;
  failure_or<bytes> answer = failure{};
};

/// An effect has not run, or its result has not reached a host. Its deadline repeats it.
struct effect_lost {
  std::string id;
};

/// Follows `host_output::wants_pause`.
struct pause_ended {};

using host_input =
  std::variant<task_arrived, step_ended, barrier_ended, pull_ended, hint_ended, effect_lost, pause_ended>;

struct effect_order {
  durable_id actor;
  std::string row;
  effect_row content;
};

/// Each step, barrier, pull and hint needs its `…_ended`. An effect needs the task `effect_result`, or `effect_lost`.
struct host_output {
  std::vector<std::pair<task_id, failure_or<bytes>>> answers;
  std::vector<std::pair<durable_id, bytes>> steps;
  std::set<durable_id> removals;   ///< Actors in `steps` with a step that may use the disk reserve.
  std::vector<durable_id> readers; ///< Actors that wait for a read barrier, which must begin now.
  std::vector<pull> pulls;
  std::vector<hint> hints;
  std::vector<effect_order> effects;
  bool wants_pause = false;
};

class host_state {
public:
  explicit host_state(surroundings around);
  ~host_state();

  host_state(const host_state&) = delete;
  host_state& operator=(const host_state&) = delete;

  void take(host_input input);

  [[nodiscard]] bool has_work() const noexcept;

  /// Does a bounded part of the work.
  void work();

  host_output take_output() {
    return std::exchange(output_, {});
  }

private:
  /// Actor with inputs. It has no state in memory: each round reads the store.
  struct activation {
    std::deque<actor_input> inputs;
    std::optional<round_outcome> open; ///< Round that waits for its step or its barrier.
    bool is_uncertain = false;         ///< True if an attempt of the open step had an unknown outcome.
    int refusals = 0;                  ///< Number of rounds in a row that were too late.
  };

  struct open_pull {
    std::vector<task_id> hints = {};
    bool is_check = false;
  };

  using place = std::map<durable_id, activation>::iterator;
  using actor_pair = std::pair<durable_id, durable_id>; ///< Sender and receiver.

  void on(task_arrived& input);
  void on(step_ended& input);
  void on(barrier_ended& input);
  void on(pull_ended& input);
  void on(hint_ended& input);
  void on(effect_lost& input);
  void on(pause_ended& input);

  void enqueue(const durable_id& actor, actor_input input);
  void take_hint(task_id task, const hint& told);
  open_pull& want_pull(const actor_pair& between);
  void begin_pull(const actor_pair& between);
  void send_step(place at);
  void begin_round(place at);
  void confirm_read(place at);
  void repeat_round(place at, const failure& why);
  void end_round(place at, const std::optional<failure>& why);
  void end_input(const durable_id& actor, actor_input& input, const std::optional<failure>& why);
  void end_pull(const actor_pair& between, const failure_or<bytes>& answer);
  void follow_up(const durable_id& actor, follow_ups& later);
  void count_active(const durable_id& actor, int change);

  surroundings around_;
  std::map<durable_id, activation> actors_;
  std::deque<place> ready_;      ///< Actors with inputs and without an open round.
  std::vector<place> confirmed_; ///< Actors after their read barrier.
  std::vector<place> paused_;    ///< Actors with a step to propose again.
  std::size_t open_bytes_ = 0;   ///< Size of all open steps.
  /// Each entry of these three lasts until the round of its result has ended.
  std::map<actor_pair, open_pull> pulls_;
  std::set<actor_pair> hints_;
  std::set<std::string> effects_; ///< Ids.
  std::vector<actor_pair> unsent_pulls_;
  std::size_t open_checks_ = 0; ///< Number of `pulls_` with `is_check`.
  host_output output_;
  std::size_t waiting_hints_ = 0;  ///< Number of the tasks in `pulls_`.
  std::bitset<256> silent_ranges_; ///< Equal parts of all key hashes. True if the last hint to this part has failed.
};

} // namespace kommander::durable
