/// A round: the waiting inputs of one actor become one step. It reads the store, runs handlers, and changes nothing.
#pragma once

#include <deque>

#include "actors/durable/handler_turn.hpp"

namespace kommander::durable {

/// Number of an unanswered `worker_task`.
using task_id = std::uint64_t;

/// Time for which a step can be appended.
inline constexpr millis step_life = std::chrono::seconds{30};

struct batch_input {
  task_id task = 0;
  batch content;
  batch_result result = {}; ///< Set by the round.
};

/// Result of a pull.
struct mail_input {
  durable_id sender;
  std::optional<message_mark> asked_with; ///< `pull::handled`.
  kommander::failure_or<pulled> found = failure{};
  bool is_check = false;       ///< True if the receipt is due.
  acknowledgement result = {}; ///< Set by the round.
};

/// Answer to a hint.
struct acknowledgement_input {
  durable_id receiver;
  acknowledgement content;
};

struct due_input {
  task_id task = 0;
  due_rows content;
};

struct effect_input {
  task_id task = 0;
  effect_result content;
};

struct mend_input {
  task_id task = 0;
  mend content;
  answer result = {}; ///< Set by the round.
};

using actor_input = std::variant<batch_input, mail_input, acknowledgement_input, due_input, effect_input, mend_input>;

struct round_outcome {
  std::size_t taken = 0;     ///< Number of inputs that the round has handled, at least 1.
  std::uint64_t version = 0; ///< Version that the round has read.
  bytes step = {};           ///< Encoded. Empty: nothing has changed.
  bool has_read = false;     ///< True if a result needs the step, or else a read barrier.
  millis time = {};          ///< The entry of the step is not earlier.
  follow_ups later = {};
  bool is_removal = false; ///< True if the step destroys the actor, or shrinks its rows.
};

/// Handles the first inputs, until the step is large. Throws after an error of the disk.
round_outcome run_round(surroundings& around, const durable_id& actor, std::deque<actor_input>& inputs);

/// Return the stored version of an actor, and its receipt for a sender. They throw after an error of the disk.
std::uint64_t read_version(surroundings& around, const durable_id& actor);
std::optional<message_mark> read_receipt(surroundings& around, const durable_id& receiver, const durable_id& sender);

} // namespace kommander::durable
