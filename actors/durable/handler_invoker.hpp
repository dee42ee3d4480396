/// Runs one actor's handlers. Each run is atomic: it makes all of its row and record changes, or none.
#pragma once

#include <atomic>
#include <set>
#include <thread>

#include "actors/durable/host_context.hpp"

namespace kommander::durable {

/// Delay from a write set until its effects are retried, in case their host has stopped.
inline constexpr millis effect_retry_delay = std::chrono::seconds{2};

/// Work that the host starts once a batch's write set is committed. A row deadline retries each item.
struct post_commit_actions {
  std::set<durable_id> receivers = {};            ///< Actors with messages waiting.
  std::map<std::string, effect_row> effects = {}; ///< By row name.
};

/// Truncates to 1,024 bytes.
std::string truncate_reason(std::string reason);

class handler_invoker final : private detail::invocation {
public:
  handler_invoker(const host_context& context, actor_rows& rows, actor_record& record, post_commit_actions& post_commit)
    : context_{context},
      rows_{rows},
      record_{record},
      post_commit_{post_commit} {}

  /// Runs the handler for `message`; `rejection` is set if the message has bounced (see `envelope`). Returns
  /// `unknown_fields` if this release does not know the type, the message or part of the data. Throws on a disk error.
  /// A handler that adds to a congested part of `admission` is rolled back, with `proposal_queue_full`.
  actor_response run(const packed& message, std::optional<durable_id> from,
                     const std::optional<detail::rejection_info>& rejection, const backlog* admission);

  /// Destroys the object under supervision, because a handler's damage may show only in its destructor.
  void unload();

  /// Replaces the encoded state. Without one, it destroys the actor.
  void set_state(std::optional<bytes> state);

  /// Decodes the state, with tables that read through this invoker.
  std::unique_ptr<detail::durable_object> load(const detail::durable_type& type) {
    return type.load(record_.state, *this);
  }

  /// Puts a message into the outbox.
  void post(const durable_id& to, packed message, const std::optional<detail::rejection_info>& rejection = {});

private:
  [[nodiscard]] const durable_id& self() const noexcept override {
    return rows_.actor();
  }

  [[nodiscard]] const std::optional<durable_id>& sender() const noexcept override {
    return sender_;
  }

  millis now() override;
  void send(durable_id to, packed message) override;
  void reply(packed message, const std::type_info& identity) override;
  void set_timer(std::string_view name, millis delay, packed message, const std::type_info& identity) override;
  void cancel_timer(std::string_view name) override;
  void emit(packed effect, const std::type_info& identity) override;
  void destroy() override;
  std::uint64_t new_table() override;
  void drop_table(std::uint64_t table) override;
  std::optional<bytes> get_row(std::uint64_t table, std::string_view key) override;
  detail::table_rows list_rows(std::uint64_t table, std::string_view first, std::size_t limit) override;
  void set_row(std::uint64_t table, std::string_view key, std::optional<bytes> value) override;
  void record_decode_error(const failure& error) override;

  actor_response invoke_handler(const detail::durable_type& type, const detail::durable_handler& handler,
                                const bytes& payload, const detail::rejection_info& reason);
  actor_response handler_failure(const detail::durable_handler& handler, status code, const std::string& text);
  void check_backlog(due_queue queue, const durable_id& target);
  void erase_lazily(const std::string& first, const std::string& end);
  void require_capacity(std::size_t extra_bytes);
  void require_alive(const char* function) const;
  void check_thread();
  [[nodiscard]] std::string table_row_name(std::uint64_t table, std::string_view key = {}) const;
  [[nodiscard]] std::string timer_row_name(std::string_view name) const;

  const host_context& context_;
  actor_rows& rows_;
  actor_record& record_;
  post_commit_actions& post_commit_;
  std::unique_ptr<detail::durable_object> object_; ///< Null until loaded, and after a failed run.
  const std::thread::id thread_ = std::this_thread::get_id();
  // State of the current run:
  std::string message_type_;
  std::atomic<bool> has_left_thread_ = false;
  std::optional<durable_id> sender_;
  std::optional<failure> decode_error_;
  const backlog* admission_ = nullptr;
  std::optional<std::string> congestion_;
  post_commit_actions staged_post_commit_;
  bool is_destroyed_ = false;
  bool has_thrown_ = false;
};

} // namespace kommander::durable
