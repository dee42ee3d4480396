/// Runs one actor's handlers. Each run is atomic: it makes all of its row and record changes, or none.
#pragma once

#include <atomic>
#include <set>
#include <thread>

#include "actors/durable/handler/effect_ids.hpp"
#include "actors/durable/host_context.hpp"

namespace kommander::durable {

/// Work that the host starts once a run is committed. A row deadline retries each item.
struct post_commit_actions {
  std::set<durable_id> receivers = {};            ///< Actors with messages waiting.
  std::map<std::string, effect_row> effects = {}; ///< By row name. One with an outcome must no longer start.
  effect_gate::permit permit = {};                ///< Set if the run has dispatched an attempt.
};

/// The messages that a handler has enlisted for one participant, in order.
struct enlistment {
  durable_id participant;
  std::vector<packed> messages;
};

/// What a handler or a repair cannot commit by itself.
struct transaction_needs {
  std::vector<enlistment> enlisted;
  std::size_t enlisted_size = 0; ///< Counts towards `transaction_bytes_max`.
  bool changes_claims = false;
  std::vector<std::uint64_t> claimed_keys; ///< The ids of the unique keys in which it takes a value.
  bool handles_rejection = false;          ///< True if it runs again after a rejection, instead of failing with it.
  /// Name of a unique key that it changes, and that the partition has not adopted yet. It must wait for that.
  std::optional<std::string> unenforced_key;

  [[nodiscard]] bool empty() const noexcept {
    return enlisted.empty() && !changes_claims && !unenforced_key;
  }
};

/// How a run takes part in the transaction of another actor.
enum class participation : std::uint8_t {
  none,
  local, ///< It commits in the coordinator's batch.
  remote, ///< It becomes an intent, which may never commit. So its effects are stored as due instead of being dispatched.
};

/// The reason in the outcome of a cancelled effect. Stored outcomes have no other mark of that, so it must never change.
inline constexpr const char* cancelled_effect_reason = "the effect was cancelled";

/// Truncates to 1,024 bytes.
std::string truncate_reason(std::string reason);

/// True if the input must wait for another release, a resumption, or a limit to be lifted.
inline bool is_blocked(const actor_response& x) noexcept {
  return x.code == status::unknown_fields || x.code == status::suspended || x.code == status::proposal_queue_full;
}

/// Returns what the sender of a message learns from its response.
call_outcome to_outcome(const actor_response& result);

/// A handler has misused the API or exceeded a limit.
struct usage_error : std::runtime_error {
  explicit usage_error(const failure& error) : std::runtime_error{error.message}, code{error.code} {}

  status code;
};

/// A state exceeds a limit of an index. The value usually comes from a caller, so this is no bug in the handler.
struct index_limit_exceeded : usage_error {
  using usage_error::usage_error;
};

/// Throws a `usage_error`.
void throw_if_error(const std::optional<failure>& error);

/// True if the outcome handler takes this very struct, rather than another with its name, and this result or none.
bool takes_outcome(const detail::durable_handler* handler, detail::shape_source message, const std::type_info& result);

/// What the current input passes on to the outputs of its handler.
struct input_origin {
  trace_context trace;
  effect_cause cause;
};

class handler_invoker final : private detail::invocation {
public:
  /// `indexes` are those of the partition, or null if there is none.
  handler_invoker(const host_context& context, actor_rows& rows, actor_record& record, post_commit_actions& post_commit,
                  const index_catalog* indexes = nullptr)
    : context_{context},
      indexes_{indexes},
      rows_{rows},
      record_{record},
      post_commit_{post_commit} {}

  /// Runs the handler for `message` or its `outcome`. A read may return `not_yet`, and a promise `accepted`. Returns
  /// `unknown_fields` if this release does not know the type, the message or part of the data. Throws on a disk error.
  /// A handler that adds to a congested part of `admission` is rolled back, with `proposal_queue_full`.
  /// `rejected` is what the handler gets from `context::transaction_rejection`.
  actor_response run(const packed& message, std::optional<durable_id> from, const call_outcome& outcome,
                     const backlog* admission, std::optional<failure> rejected = {});

  /// Destroys the object under supervision, because a handler's damage may show only in its destructor.
  void unload();

  /// Replaces the encoded state. Without one, it destroys the actor. Throws a `usage_error` before any change if the
  /// state exceeds a limit.
  void set_state(std::optional<bytes> state);

  /// Decodes the state, with tables that read through this invoker.
  std::unique_ptr<detail::durable_object> load(const detail::durable_type& type) {
    return type.load(record_.state, *this);
  }

  /// Returns the trace of the current input, which new messages, timers and effects inherit. Set it with a `trace_scope`.
  trace_context& trace() noexcept {
    return origin_.trace;
  }

  /// Returns what new effects derive their ids from. Set it with a `cause_scope`.
  effect_cause& cause() noexcept {
    return origin_.cause;
  }

  /// Gives a message its position and trace, and puts it into the outbox.
  void post(const durable_id& to, envelope content);

  /// `is_relative` protects the remaining time against a correction of the log clock.
  void put_timer(std::string row, const timer_row& timer, bool is_relative);

  // transactions.cpp
  /// Marks all further handlers as enlisted.
  void become_participant(participation role) noexcept {
    participation_ = role;
  }

  [[nodiscard]] bool is_participant() const noexcept {
    return participation_ != participation::none;
  }

  /// Returns those of the last run, or of a change since then.
  transaction_needs take_needs() noexcept {
    return std::exchange(needs_, {});
  }

  // indexes.cpp
  void change_index_entry(const index_definition& index, row_change change);

  // history.cpp
  /// 0 if the actor's type keeps no history.
  [[nodiscard]] std::size_t history_size() const noexcept {
    return history_size_;
  }

  /// Returns those of the last run, if the type keeps a history.
  [[nodiscard]] const history_outputs& outputs() const noexcept {
    return outputs_;
  }

  void record_output(output_kind kind, const std::string& message, const durable_id* receiver = nullptr);

  /// Removes all but the newest `kept` entries.
  void trim_history(std::uint64_t kept);

  // promises.cpp
  [[nodiscard]] bool is_pending(std::uint64_t promise) const override;
  /// These two say who gets the result of the promise that the last run has returned.
  void keep_result(const promise_ticket& ticket, millis retention);
  void return_result(const promise_ticket& ticket, const durable_id& asker, const envelope& ask);
  [[nodiscard]] actor_response broken_response(const promise_row& content) const;
  /// Gives results to some of the promises that are no longer pending, and removes the row that calls for this after the last.
  void complete_broken_promises();

  // effects.cpp
  /// Stores a new effect, and dispatches it unless it must wait for its predecessor.
  void add_effect(effect_row effect, post_commit_actions& actions);
  /// Records the next attempt, which starts after the commit. A stopping node leaves that to the next leader.
  void dispatch_effect(const std::string& row, effect_row effect, post_commit_actions& actions);
  /// Stores the effect's one outcome, frees its name, and makes it due for delivery.
  void settle_effect(const std::string& row, effect_row& effect, call_outcome outcome, post_commit_actions& actions);
  /// Also dispatches the successor of an ordered effect.
  void remove_effect(const std::string& row, effect_row effect);

private:
  /// Maximum number of rows that `destroy` or `clear` removes in the handler's own run.
  static constexpr std::size_t inline_erase_rows_max = 16;

  struct made_promise {
    std::uint64_t number = 0;                    ///< 0 if the handler has made none.
    std::optional<actor_response> response = {}; ///< Set if it has also settled that promise.
  };

  [[nodiscard]] const durable_id& self() const noexcept override {
    return rows_.actor();
  }

  [[nodiscard]] const std::optional<durable_id>& sender() const noexcept override {
    return sender_;
  }

  millis now() override;
  void send(durable_id to, packed message) override;
  void ask(durable_id to, packed message) override;
  void transact(durable_id to, packed message) override;
  const std::optional<failure>& transaction_rejection() override;
  void reply(packed message, const std::type_info& identity) override;
  void set_timer(std::string_view name, detail::timer_schedule schedule, packed message,
                 const std::type_info& identity) override;
  void cancel(std::string_view name) override;
  void emit(std::optional<std::string_view> name, std::optional<std::string_view> key, packed effect,
            const std::type_info& identity) override;
  void destroy() override;
  std::uint64_t make_promise() override;
  void settle_promise(std::uint64_t promise, status code, bytes result) override;
  std::uint64_t new_table() override;
  void drop_table(std::uint64_t table) override;
  std::optional<bytes> get_row(std::uint64_t table, std::string_view key) override;
  detail::table_rows list_rows(std::uint64_t table, const detail::table_scan& scan) override;
  void set_row(std::uint64_t table, std::string_view key, std::optional<bytes> value) override;
  void record_decode_error(const failure& error) override;

  actor_response invoke_handler(const detail::durable_type& type, const detail::durable_handler& handler,
                                const bytes& payload, const call_outcome& outcome);
  actor_response handler_failure(handler_kind kind, status code, const std::string& text);
  void check_receiver(const durable_id& to, const packed& message) const;
  void validate_and_post(durable_id to, packed message, std::uint64_t ask);
  void check_backlog(due_queue queue, const durable_id& target);
  void erase_lazily(const std::string& first, const std::string& end, std::size_t inline_rows = inline_erase_rows_max);
  void require_capacity(std::size_t extra_bytes);
  void require_alive(const char* function) const;
  trace_context pass_trace();
  void check_thread();
  [[nodiscard]] std::string table_row_name(std::uint64_t table, std::string_view key = {}) const;
  [[nodiscard]] std::string timer_row_name(std::string_view name) const;
  [[nodiscard]] std::string effect_name_row(std::uint64_t incarnation, std::string_view name) const;
  [[nodiscard]] std::optional<std::string> find_effect(std::string_view name) const;
  void record_attempt(const std::string& row, effect_row effect, post_commit_actions& actions);
  void release_name(effect_row& effect);
  void update_indexes(const bytes& state); // indexes.cpp
  void check_pending_indexes(const bytes& state);
  [[nodiscard]] std::vector<row_change> entry_changes(const index_definition& index, const bytes& state) const;
  void remove_index_entries();
  void require_write(const char* action) const;
  void find_broken_promises();
  actor_response respond_with_promise(const detail::durable_handler& handler, const bytes& returned);
  [[nodiscard]] promise_row load_promise(std::uint64_t promise) const;
  void put_promise(std::uint64_t promise, const promise_row& content);
  void complete_promise(std::uint64_t promise, promise_row content, actor_response result,
                        post_commit_actions& actions);

  const host_context& context_;
  const index_catalog* indexes_;
  actor_rows& rows_;
  actor_record& record_;
  post_commit_actions& post_commit_;
  std::unique_ptr<detail::durable_object> object_; ///< Null until loaded, and after a failed run.
  const std::thread::id thread_ = std::this_thread::get_id();
  const std::size_t history_size_ = context_.app->history_size(rows_.actor().type);
  input_origin origin_;
  participation participation_ = participation::none;
  // State of the current run:
  transaction_needs needs_;
  std::size_t traced_outputs_ = 0;
  history_outputs outputs_;
  std::string message_type_;
  std::atomic<bool> has_left_thread_ = false;
  std::optional<durable_id> sender_;
  std::optional<failure> decode_error_;
  std::optional<failure> transaction_rejection_;
  const backlog* admission_ = nullptr;
  std::optional<std::string> congestion_;
  post_commit_actions staged_post_commit_;
  made_promise new_promise_;
  bool is_read_ = false;
  bool is_destroyed_ = false;
  bool has_thrown_ = false;
};

} // namespace kommander::durable
