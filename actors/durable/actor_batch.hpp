/// A batch turns one actor's queued inputs into one write set. It reads the store and runs handlers, but writes
/// nothing.
#pragma once

#include <deque>

#include "actors/durable/handler_invoker.hpp"

namespace kommander::durable {

/// Identifies a pending `worker_task`.
using task_id = std::uint64_t;

/// How long a write set remains valid for appending.
inline constexpr millis write_set_ttl = std::chrono::seconds{30};

struct request_input {
  task_id task = 0;
  request_batch content;
  request_batch_result result = {}; ///< Set by `run_batch`.
};

/// Result of a pull.
struct inbox_input {
  durable_id sender;
  std::optional<message_position> receipt_at_pull; ///< Copy of `pull_request::handled`.
  kommander::failure_or<pull_response> found = failure{};
  bool is_receipt_check = false; ///< True if the receipt is due.
  acknowledgement result = {};   ///< Set by `run_batch`.
};

/// Response to a hint.
struct acknowledgement_input {
  durable_id receiver;
  acknowledgement content;
};

struct due_rows_input {
  task_id task = 0;
  due_rows content;
};

struct effect_input {
  task_id task = 0;
  effect_result content;
};

struct resolve_problem_input {
  task_id task = 0;
  resolve_request content;
  actor_response result = {}; ///< Set by `run_batch`.
};

using actor_input =
  std::variant<request_input, inbox_input, acknowledgement_input, due_rows_input, effect_input, resolve_problem_input>;

struct batch_outcome {
  std::size_t inputs_handled = 0;  ///< At least 1.
  std::uint64_t version = 0;       ///< Record version that the batch read.
  bytes payload = {};              ///< The encoded write set. Empty if nothing changed.
  bool needs_read_barrier = false; ///< Results must wait for the commit or, without a write set, for a read barrier.
  millis time = {};                ///< Lower bound on the time of the write set's entry.
  post_commit_actions post_commit = {};
  bool is_removal = false; ///< True if the write set destroys the actor or shrinks its rows.
};

/// Handles inputs from the front until the write set is large. Throws on a disk error.
batch_outcome run_batch(host_context& context, const durable_id& actor, std::deque<actor_input>& inputs);

/// These read an actor's stored version, and its inbox receipt for a sender. Both throw on a disk error.
std::uint64_t read_version(host_context& context, const durable_id& actor);
std::optional<message_position> read_receipt(host_context& context, const durable_id& receiver,
                                             const durable_id& sender);

template <class Row>
std::optional<Row> read_row(host_context& context, const durable_id& actor, row_kind kind,
                            std::string_view suffix = {}) {
  std::optional<Row> found;
  context.read(hash_of(actor), [&](const key_rows& stored) {
    found = actor_rows{stored, actor}.load<Row>(name_of(kind, actor, suffix));
  });
  return found;
}

/// Implements `run_batch`, with one source file per kind of input.
class actor_batch {
public:
  actor_batch(host_context& context, const key_rows& stored, const durable_id& actor);

  batch_outcome run(std::deque<actor_input>& inputs);

private:
  /// Maximum number of rows that one input removes from an outbox, or as garbage.
  static constexpr std::size_t erased_rows_max = 1024;

  [[nodiscard]] millis now() const;
  [[nodiscard]] bool is_full(std::size_t more = 0) const noexcept;
  [[nodiscard]] millis backoff_deadline(millis first, std::uint64_t times, millis limit) const;
  actor_response run_handler(const packed& message, std::optional<durable_id> sender = {},
                             const std::optional<std::string>& rejection = {});
  [[nodiscard]] bool is_removal(const std::optional<bytes>& state_before) const;
  void write_record();

  // requests.cpp
  void handle(request_input& input);
  [[nodiscard]] bool is_read(const actor_request& request) const;
  std::vector<actor_response> run_requests(const std::vector<actor_request>& requests);
  actor_response deduplicate_and_run(const actor_request& request);
  void store_idempotency_key(const std::string& name, const bytes& content);
  actor_response admit(const actor_request& request);

  // outbox.cpp
  void post(const durable_id& to, packed message, std::optional<std::string> rejection = {});
  void handle(const acknowledgement_input& input);
  void trim_outbox(const durable_id& receiver, channel_row channel, std::uint64_t last, std::size_t limit);
  void retry_hint(const std::string& name, const durable_id& receiver, channel_row channel);

  // inbox_dedup.cpp
  void handle(inbox_input& input);
  std::string deliver(const durable_id& sender, const envelope& next);

  // timers.cpp
  void handle(const due_rows_input& input);
  bool postpone(const std::string& name, const bytes& value);
  void on_due(const row_name& parts, const std::string& name, const bytes& value);
  void fire_timer(const std::string& name, timer_row timer);

  // effects.cpp
  void retry_effect(const std::string& name, effect_row effect);
  void handle(const effect_input& task);

  // dead_letters.cpp
  void add_dead_letter(const durable_id& receiver, packed message, std::string reason);
  void handle(resolve_problem_input& input);
  [[nodiscard]] std::uint64_t problem_fingerprint(const row_name& parts, const row_change& stored) const;

  host_context& context_;
  millis started_at_ = now();
  actor_rows rows_;
  batch_outcome outcome_;
  write_set writes_;
  actor_record record_;
  handler_invoker handlers_;
  millis request_deadline_ = millis::max(); ///< Earliest deadline of the request batches in the write set.
  bool is_record_due_ = false;
  bool is_time_budget_spent_ = false;
};

} // namespace kommander::durable
