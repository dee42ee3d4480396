#include "actors/durable/client/batcher_actor.hpp"

#include <mutex>
#include <random>

#include "actors/durable/client/batcher_core.hpp"
#include "kommander/detail/caf/relay.hpp"
#include "kommander/detail/overload_counter.hpp"

namespace kommander::durable {

namespace {

/// The submission queue is no longer empty.
struct requests_submitted {};

/// Delayed message from the batcher to itself.
struct batcher_timer {
  time_point at;
};

} // namespace

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'885, kommander::durable::requests_submitted)
KOMMANDER_LOCAL_MESSAGE(20'886, kommander::durable::batcher_timer)

namespace kommander::durable {

namespace {

using batcher_handle = cafx::typed<void(requests_submitted), void(batcher_timer)>;

/// Timers are kept short because CAF cannot cancel them, and a pending one keeps an idle batcher alive.
constexpr millis timer_delay_max{100};

struct submitted_request {
  durable_id actor;
  actor_request content;
  request_callback callback;
};

/// Shared between calling threads and the actor. Unlike a mailbox, it tells a sender at once that the actor has
/// stopped.
struct submission_queue {
  std::mutex mutex;
  std::vector<submitted_request> requests;
  std::map<std::uint64_t, caf::weak_actor_ptr> handles; ///< Terminated with the batcher.
  std::uint64_t last_handle = 0;
  bool is_closed = false;   ///< The batcher accepts no more requests.
  bool is_finished = false; ///< It has also completed all pending ones.
};

failure client_stopped_error() {
  return {status::stopping, "the node or client of this handle has ended, and the request is not applied: keep the "
                            "result of spawn_durable or connect_durable while its handles are in use"};
}

class batcher_impl final : public batcher_handle::base {
public:
  batcher_impl(caf::actor_config& config, caf::weak_actor_ptr source, std::shared_ptr<submission_queue> queue,
               batcher_options options)
    : batcher_handle::base{config},
      source_{std::move(source)},
      queue_{std::move(queue)},
      core_{options} {}

  const char* name() const override {
    return "kommander.durable.batcher";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler([this](const caf::down_msg&) { quit(); });
    if (auto source = running_source())
      monitor(source);
    else
      send(this, requests_submitted{}); // makes the actor quit
    return {
      [this](const requests_submitted&) { advance(); },
      [this](const batcher_timer& timer) {
        if (timer_at_ == timer.at)
          timer_at_.reset();
        advance();
      },
    };
  }

  /// Handles terminate last, so that their monitors see the down message after all responses.
  void on_exit() override {
    std::unique_lock lock{queue_->mutex};
    queue_->is_closed = true;
    auto submitted = std::exchange(queue_->requests, {});
    lock.unlock();
    core_.stop();
    for (auto& each : submitted)
      each.callback(client_stopped_error());
    lock.lock();
    queue_->is_finished = true;
    auto handles = std::exchange(queue_->handles, {});
    lock.unlock();
    for (const auto& [number, weak] : handles)
      if (auto handle = caf::actor_cast<caf::strong_actor_ptr>(weak))
        cafx::end_relay(handle);
    if (auto source = caf::actor_cast<caf::strong_actor_ptr>(std::exchange(source_, {})))
      demonitor(source->address()); // otherwise the source pins this actor's memory until it terminates
  }

private:
  caf::strong_actor_ptr running_source() const {
    auto source = caf::actor_cast<caf::strong_actor_ptr>(source_);
    return source && !cafx::has_ended(source) ? source : nullptr;
  }

  void advance() {
    auto source = running_source();
    if (!source)
      return quit();
    auto at = now();
    for (auto& each : take_submitted())
      if (!core_.add(each.actor, std::move(each.content), std::move(each.callback), at))
        rejections_->record(at);
    for (auto& attempt : core_.take_attempts(at))
      send_attempt(source, std::move(attempt));
    if (auto due = core_.next_due(); due && (!timer_at_ || *due < *timer_at_)) {
      auto delay = std::min(std::chrono::ceil<millis>(*due - at), timer_delay_max);
      timer_at_ = std::min<time_point>(*due, at + delay);
      delayed_send(this, delay, batcher_timer{*timer_at_});
    }
  }

  std::vector<submitted_request> take_submitted() {
    std::lock_guard guard{queue_->mutex};
    return std::exchange(queue_->requests, {});
  }

  void send_attempt(const caf::strong_actor_ptr& source, batch_attempt attempt) {
    worker_request task{.name = host_name,
                        .payload = std::move(attempt.payload),
                        .key = request_key::of_hash(hash_of(attempt.actor)),
                        .timeout = attempt.timeout};
    auto callback = [this, actor = std::move(attempt.actor), id = attempt.id](cafx::message_content* content,
                                                                              const caf::error& error) {
      auto result = content != nullptr ? cafx::take<worker_result>(*content) : std::nullopt;
      auto reply = result ? checked(*std::move(result)) : failure_or<worker_result>{failure_of(error)};
      core_.on_response(actor, id, reply ? failure_or<bytes>{std::move(reply->response)} : reply.error(), now());
      advance();
    };
    // A remote node's process may be paused, so we cannot rely on its timeout alone.
    auto limit = source->node() == node() ? millis{0} : attempt.timeout + std::chrono::seconds{1};
    detail::send_request(*this, source, caf::make_message(std::move(task)), std::move(callback), limit);
  }

  time_point now() {
    return time_point{std::chrono::duration_cast<time_span>(clock().now().time_since_epoch())};
  }

  caf::weak_actor_ptr source_;
  std::shared_ptr<submission_queue> queue_;
  batcher_core core_;
  std::optional<time_point> timer_at_;
  std::shared_ptr<detail::overload_counter> rejections_ = detail::client_overload_counter(&system());
};

} // namespace

} // namespace kommander::durable

namespace kommander::detail {

class request_batcher : public std::enable_shared_from_this<request_batcher> {
public:
  request_batcher(caf::actor_system& home, std::shared_ptr<durable::submission_queue> shared,
                  durable::batcher_handle running)
    : system{home},
      queue{std::move(shared)},
      actor{std::move(running)} {}

  caf::actor_system& system;
  std::shared_ptr<durable::submission_queue> queue;
  durable::batcher_handle actor;
};

namespace {

std::optional<failure> validate_request(const durable_id& to, const durable::actor_request& content) {
  if (auto error = durable::check_name("the name of an actor", to.name))
    return error;
  if (auto error = content.key ? durable::check_name("an idempotency key", *content.key) : std::nullopt)
    return error;
  for (const auto* type : {&to.type, &content.message.type})
    if (type->size() > durable_type_name_bytes_max)
      return invalid_argument("the type " + type->substr(0, durable_type_name_bytes_max) + "... has a name of "
                              + std::to_string(type->size()) + " bytes, but the maximum is "
                              + std::to_string(durable_type_name_bytes_max) + ": rename it");
  if (content.message.payload.size() > durable_message_bytes_max)
    return durable::check_size("the message " + content.message.type, content.message.payload.size(),
                               durable_message_bytes_max);
  return std::nullopt;
}

/// State of one handle, shared by its pending requests.
class handle_state : public std::enable_shared_from_this<handle_state> {
public:
  handle_state(batcher_ptr batcher, durable_id to, std::optional<std::string> key,
               std::span<const handle_message> messages)
    : batcher_{std::move(batcher)},
      to_{std::move(to)},
      key_{std::move(key)},
      messages_{messages} {}

  ~handle_state() {
    std::lock_guard guard{batcher_->queue->mutex};
    batcher_->queue->handles.erase(number_);
  }

  /// Makes `handle` terminate with the batcher.
  void register_handle(const caf::strong_actor_ptr& handle) {
    auto& queue = *batcher_->queue;
    std::unique_lock lock{queue.mutex};
    if (!queue.is_finished) {
      number_ = ++queue.last_handle;
      queue.handles.emplace(number_, caf::weak_actor_ptr{handle.get()});
      return;
    }
    lock.unlock();
    cafx::end_relay(handle);
  }

  bool try_send(cafx::message_content& content, const cafx::reply_route& reply_to) const {
    for (const auto& kind : messages_) {
      std::optional<bytes> payload;
      try {
        payload = kind.encoded(content);
      } catch (const std::exception& e) {
        fail(kind, reply_to, {status::payload_too_large, e.what()});
        return true;
      }
      if (!payload)
        continue;
      if (cafx::has_ended(reply_to.relay))
        fail(kind, reply_to, durable::client_stopped_error());
      else
        send_packed(batcher_, to_, {kind.name(), *std::move(payload)}, key_,
                    [self = shared_from_this(), &kind, reply_to](failure_or<bytes> result) {
                      self->forward_result(kind, reply_to, result);
                    });
      return true;
    }
    return false;
  }

private:
  void forward_result(const handle_message& kind, const cafx::reply_route& reply_to,
                      const failure_or<bytes>& result) const {
    if (!result)
      return fail(kind, reply_to, result.error());
    if (!reply_to.sender)
      return;
    auto response = decode_response(kind, *result);
    if (response)
      return reply_to.respond(std::move(response).value());
    fail(kind, reply_to,
         {status::result_lost,
          "the actor has handled the message, but this release cannot read the response: " + response.error().message});
  }

  /// An application's constructor may throw.
  static failure_or<caf::message> decode_response(const handle_message& kind, const bytes& data) {
    try {
      return kind.response(data);
    } catch (const std::exception& e) {
      return failure{status::errored, e.what()};
    } catch (...) {
      return failure{status::errored, "a constructor has thrown"};
    }
  }

  void fail(const handle_message& kind, const cafx::reply_route& reply_to, const failure& error) const {
    reply_to.fail(error, kind.name() + (" to " + durable::describe_actor(to_)));
  }

  batcher_ptr batcher_;
  durable_id to_;
  std::optional<std::string> key_;
  std::span<const handle_message> messages_;
  std::uint64_t number_ = 0; ///< Key in `submission_queue::handles`.
};

} // namespace

void send_packed(const batcher_ptr& batcher, durable_id to, packed message, std::optional<std::string> key,
                 std::function<void(failure_or<bytes>)> callback) {
  durable::actor_request content{std::move(message), std::move(key)};
  if (auto error = validate_request(to, content))
    return callback(*std::move(error));
  auto& queue = *batcher->queue;
  std::unique_lock lock{queue.mutex};
  if (queue.is_closed) {
    lock.unlock();
    return callback(durable::client_stopped_error());
  }
  queue.requests.push_back({std::move(to), std::move(content), std::move(callback)});
  auto is_first = queue.requests.size() == 1;
  lock.unlock();
  if (is_first)
    caf::anon_send(batcher->actor, durable::requests_submitted{});
}

caf::strong_actor_ptr spawn_handle(const batcher_ptr& batcher, durable_id to, std::optional<std::string> key,
                                   std::span<const handle_message> messages) {
  // `batcher` may also own a client actor, which a handle must not keep alive.
  auto state = std::make_shared<handle_state>(batcher->shared_from_this(), std::move(to), std::move(key), messages);
  auto handle =
    cafx::spawn_relay(batcher->system, [state](cafx::message_content& content, const cafx::reply_route& reply_to) {
      return state->try_send(content, reply_to);
    });
  state->register_handle(handle);
  return handle;
}

} // namespace kommander::detail

namespace kommander::durable {

detail::batcher_ptr spawn_batcher(const feed_source& to, millis timeout, std::uint64_t seed,
                                  std::optional<millis> log_time) {
  auto source = caf::actor_cast<caf::strong_actor_ptr>(to);
  auto& system = *source->home_system;
  if (seed == 0) {
    std::random_device device;
    seed = std::uniform_int_distribution<std::uint64_t>{1, UINT64_MAX}(device);
  }
  auto wall = std::chrono::system_clock::now().time_since_epoch();
  auto offset = (log_time ? *log_time : wall) - system.clock().now().time_since_epoch();
  batcher_options options{seed, timeout, durable_requests_max, durable_request_bytes_max,
                          std::chrono::duration_cast<time_span>(offset)};
  auto queue = std::make_shared<submission_queue>();
  batcher_handle actor = system.spawn<batcher_impl>(caf::weak_actor_ptr{source.get()}, queue, options);
  return std::make_shared<detail::request_batcher>(system, std::move(queue), std::move(actor));
}

detail::batcher_ptr with_owned_client(detail::batcher_ptr batcher, client_actor client) {
  auto end = [batcher, client](detail::request_batcher*) mutable {
    caf::anon_send_exit(std::exchange(client, {}), caf::exit_reason::user_shutdown);
    batcher.reset();
  };
  return {batcher.get(), std::move(end)};
}

} // namespace kommander::durable
