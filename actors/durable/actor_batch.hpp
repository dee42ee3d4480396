/// A batch turns one actor's queued inputs into one write set. It reads the store and runs handlers, but writes
/// nothing.
#pragma once

#include "actors/durable/handler_invoker.hpp"

namespace kommander::durable {

/// How long a write set remains valid for appending.
inline constexpr millis write_set_ttl = std::chrono::seconds{30};

struct inbox_input {
  push content;
  bool is_fresh = false; ///< False if the push may be older than a removed receipt.
};

/// A timer, effect or garbage row that may be due.
struct due_row {
  std::string name;
};

using actor_input =
  std::variant<request_batch, inbox_input, due_row, effect_result, resolve_request, repair_actor, incident>;
using input_result = std::variant<std::monostate, request_batch_result, push_result, actor_response>;

/// Everything that a batch needs from its host's state, as of its start.
struct batch_job {
  durable_id actor;
  std::vector<std::shared_ptr<const actor_input>> inputs;
  millis committed_time = {}; ///< The partition has a committed entry at or after this time.
  std::shared_ptr<const backlog> admission;
  bool follows_fence = false;          ///< True if a fenced batch of this actor may still be running.
  std::atomic<bool> is_fenced = false; ///< Set by the host, which then ignores the outcome.
  mutable std::atomic<bool> has_run_handler = false;
};

struct batch_outcome {
  std::vector<input_result> results = {}; ///< One for each handled input, and at least one.
  std::uint64_t version = 0;              ///< Record version that the batch read.
  bytes payload = {};                     ///< The encoded write set. Empty if nothing changed.
  bool needs_read_barrier = false; ///< Results must wait for the commit or, without a write set, for a read barrier.
  earliest_deadlines deadlines = {};
  post_commit_actions post_commit = {};
  bool is_removal = false; ///< True if the write set may use the disk reserve.
};

/// Handles inputs from the front until the write set is large. Throws on a disk error.
batch_outcome run_batch(const host_context& context, const batch_job& job);

/// Implements `run_batch`, with one source file per kind of input.
class actor_batch {
public:
  actor_batch(const host_context& context, actor_rows& rows, const batch_job& job);

  batch_outcome run();

private:
  /// Maximum number of rows that one input removes as garbage.
  static constexpr std::size_t erased_rows_max = 1024;

  [[nodiscard]] millis now() const;
  [[nodiscard]] bool is_full(std::size_t more = 0) const noexcept;
  actor_response run_handler(const packed& message, std::optional<durable_id> sender = {},
                             const std::optional<detail::rejection_info>& rejection = {},
                             const backlog* admission = nullptr);
  void put_receipt(std::string name, bytes value, const std::optional<row_change>& stored, millis deadline);
  [[nodiscard]] bool is_removal(const std::optional<bytes>& state_before) const;
  void write_record();

  // requests.cpp
  input_result handle(const request_batch& batch);
  [[nodiscard]] bool is_read(const actor_request& request) const;
  std::vector<actor_response> run_requests(const std::vector<actor_request>& requests);
  actor_response deduplicate_and_run(const actor_request& request);
  bool is_outbox_full();
  actor_response admit(const actor_request& request);

  // inbox_dedup.cpp
  input_result handle(const inbox_input& input);
  void post(const durable_id& to, packed message, const std::optional<detail::rejection_info>& rejection = {});
  std::string deliver(const durable_id& sender, const envelope& next);

  // timers.cpp
  input_result handle(const due_row& input);
  void on_due(const row_name& parts, const std::string& name, const bytes& value);
  void fire_timer(const std::string& name, timer_row timer);

  // effects.cpp
  void retry_effect(const std::string& name, effect_row effect);
  input_result handle(const effect_result& input);

  // dead_letters.cpp
  void add_dead_letter(const durable_id& receiver, packed message, std::string reason);
  input_result handle(const resolve_request& input);

  // repairs.cpp
  [[nodiscard]] std::optional<std::string> find_suspension(const std::string& handler) const;
  void suspend(const incident& cause);
  void resume();
  void overrule_incidents();
  input_result handle(const incident& input);
  input_result handle(const repair_actor& input);
  failure_or<repair_result> repair(const repair_actor& input);
  failure_or<repair_result> replace_state(const detail::durable_type& type, const repair_actor& input);
  failure_or<repair_result> send_as_operator(const detail::durable_type& type, const repair_actor& input);
  failure_or<repair_result> purge(const repair_actor& input);

  const host_context& context_;
  const batch_job& job_;
  millis started_at_ = now();
  actor_rows& rows_;
  batch_outcome outcome_;
  write_set writes_;
  actor_record record_;
  handler_invoker handlers_;
  millis request_deadline_ = millis::max(); ///< Earliest deadline of the request batches in the write set.
  const repair_actor* repair_ = nullptr;
  bool is_outbox_counted_ = false;
  bool is_time_budget_spent_ = false;
};

} // namespace kommander::durable
