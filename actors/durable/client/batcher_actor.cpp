#include "actors/durable/client/batcher_actor.hpp"

#include <mutex>
#include <random>

#include "actors/durable/bundler.hpp"
#include "actors/durable/client/batcher_core.hpp"
#include "actors/durable/schema/schema.hpp"
#include "kommander/detail/caf/relay.hpp"
#include "kommander/detail/overload_counter.hpp"

namespace kommander::durable {

namespace {

failure client_stopped_error() {
  return {status::stopping, "the node or client of this handle has ended, so the request was not applied: keep the "
                            "result of spawn_durable or connect_durable while its handles are in use"};
}

/// Terminates a batcher's handles. The batcher and the requests in its mailbox share it, so that the monitors of a
/// handle see the down message after all responses.
struct handle_registry {
  ~handle_registry() {
    for (const auto& [id, weak] : handles)
      if (auto handle = caf::actor_cast<caf::strong_actor_ptr>(weak))
        cafx::end_relay(handle);
  }

  std::mutex mutex;
  std::map<caf::actor_id, caf::weak_actor_ptr> handles;
};

/// CAF silently drops the messages of a terminated actor, so a request that is destroyed unread fails itself.
struct submission {
  ~submission() {
    if (callback)
      callback(client_stopped_error());
  }

  std::shared_ptr<handle_registry> registry;
  durable_id actor;
  actor_request content;
  request_callback callback;
  detail::client_schema_ptr schema;
};

struct submit_request {
  std::shared_ptr<submission> request;
};

/// From the batcher to itself, behind a burst of requests.
struct flush_requests {};

/// Delayed message from the batcher to itself.
struct batcher_timer {
  time_point at;
};

} // namespace

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'880, kommander::durable::flush_requests)
KOMMANDER_LOCAL_MESSAGE(20'885, kommander::durable::submit_request)
KOMMANDER_LOCAL_MESSAGE(20'886, kommander::durable::batcher_timer)

namespace kommander::durable {

namespace {

using batcher_handle = cafx::typed<void(submit_request), void(flush_requests), void(batcher_timer)>;

/// Timers are kept short because CAF cannot cancel them, and a pending one keeps an idle batcher alive.
constexpr millis timer_delay_max{100};

/// With this many bundles in flight, new requests wait up to a millisecond for others to share theirs.
constexpr std::size_t eager_bundles_max = 8;

class batcher_impl final : public batcher_handle::base {
public:
  batcher_impl(caf::actor_config& config, caf::weak_actor_ptr source, std::shared_ptr<handle_registry> registry,
               batcher_options options)
    : batcher_handle::base{config},
      source_{std::move(source)},
      registry_{std::move(registry)},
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
      send(this, flush_requests{}); // makes the actor quit
    return {
      [this](const submit_request& message) { on_request(*message.request); },
      [this](const flush_requests&) {
        is_flush_pending_ = false;
        advance();
      },
      [this](const batcher_timer& timer) {
        if (timer_at_ == timer.at)
          timer_at_.reset();
        advance();
      },
    };
  }

  void on_exit() override {
    core_.stop();
    registry_.reset();
    if (auto source = caf::actor_cast<caf::strong_actor_ptr>(std::exchange(source_, {})))
      demonitor(source->address()); // otherwise the source pins this actor's memory until it terminates
  }

private:
  using attempt_group = bundler<batch_attempt>::group;

  caf::strong_actor_ptr running_source() const {
    auto source = caf::actor_cast<caf::strong_actor_ptr>(source_);
    return source && !cafx::has_ended(source) ? source : nullptr;
  }

  /// A lone request leaves at once. A burst is collected first, so that it can share a batch.
  void on_request(submission& next) {
    if (!running_source())
      return quit();
    if (auto at = now();
        !core_.add(next.actor, std::move(next.content), std::exchange(next.callback, {}), at, std::move(next.schema)))
      rejections_->record(at);
    if (bundles_in_flight_ >= eager_bundles_max)
      set_timer(now() + millis{1});
    else if (cafx::mailbox_is_empty(this))
      advance();
    else if (!std::exchange(is_flush_pending_, true))
      send(this, flush_requests{});
  }

  void advance() {
    auto source = running_source();
    if (!source)
      return quit();
    for (auto& attempt : core_.take_attempts(now()))
      bundler_.add(hash_of(attempt.actor), attempt.payload, attempt, attempt.is_retry);
    for (auto& each : bundler_.take())
      send_bundle(source, std::move(each));
    if (auto due = core_.next_due())
      set_timer(*due);
  }

  void set_timer(time_point due) {
    if (timer_at_ && *timer_at_ <= due)
      return;
    auto at = now();
    auto delay = std::clamp(std::chrono::ceil<millis>(due - at), millis{0}, timer_delay_max);
    timer_at_ = std::min<time_point>(due, at + delay);
    delayed_send(this, delay, batcher_timer{*timer_at_});
  }

  void on_response(const attempt_group& sent, failure_or<bytes> response) {
    --bundles_in_flight_;
    auto source = running_source();
    if (!response && response.error().code == status::unauthorized && sent.tags.size() > 1 && source) {
      for (const auto& each : sent.tags) // the port rejects a whole bundle for one forbidden message
        send_bundle(source, {hash_of(each.actor), {{each.payload}}, {each}});
      return;
    }
    if (!response && response.error().code == status::rejected) // only a host that cannot read bundles rejects one
      response = upgrade_error();
    bundler_.on_response(sent, response,
                         [this, at = now()](const batch_attempt& attempt, const failure_or<bytes>& item) {
                           core_.on_response(attempt.actor, attempt.id, item, at);
                         });
    advance();
  }

  void send_bundle(const caf::strong_actor_ptr& source, attempt_group next) {
    ++bundles_in_flight_;
    worker_request task{.name = host_name,
                        .payload = encode(host_task{std::exchange(next.content, {})}),
                        .key = request_key::of_hash(next.key_hash),
                        .timeout = std::ranges::min_element(next.tags, {}, &batch_attempt::timeout)->timeout};
    auto callback = [this, sent = std::move(next)](cafx::message_content* content, const caf::error& error) {
      auto result = content != nullptr ? cafx::take<worker_result>(*content) : std::nullopt;
      auto reply = result ? checked(*std::move(result)) : failure_or<worker_result>{failure_of(error)};
      on_response(sent, reply ? failure_or<bytes>{std::move(reply->response)} : reply.error());
    };
    // A remote node's process may be paused, so we cannot rely on its timeout alone.
    auto limit = source->node() == node() ? millis{0} : task.timeout + std::chrono::seconds{1};
    detail::send_request(*this, source, caf::make_message(std::move(task)), std::move(callback), limit);
  }

  time_point now() {
    return time_point{std::chrono::duration_cast<time_span>(clock().now().time_since_epoch())};
  }

  caf::weak_actor_ptr source_;
  std::shared_ptr<handle_registry> registry_;
  batcher_core core_;
  bundler<batch_attempt> bundler_;
  std::size_t bundles_in_flight_ = 0;
  std::optional<time_point> timer_at_;
  bool is_flush_pending_ = false;
  std::shared_ptr<detail::overload_counter> rejections_ = detail::client_overload_counter(&system());
};

} // namespace

} // namespace kommander::durable

namespace kommander::detail {

class request_batcher : public std::enable_shared_from_this<request_batcher> {
public:
  request_batcher(caf::actor_system& home, std::weak_ptr<durable::handle_registry> handles,
                  durable::batcher_handle running)
    : system{home},
      registry{std::move(handles)},
      actor{std::move(running)} {}

  caf::actor_system& system;
  std::weak_ptr<durable::handle_registry> registry;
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
               std::span<const handle_message> messages, client_schema_ptr schema)
    : batcher_{std::move(batcher)},
      to_{std::move(to)},
      key_{std::move(key)},
      messages_{messages},
      schema_{std::move(schema)} {}

  ~handle_state() {
    if (auto registry = batcher_->registry.lock()) {
      std::lock_guard guard{registry->mutex};
      registry->handles.erase(handle_id_);
    }
  }

  /// Makes `handle` terminate with the batcher.
  void register_handle(const caf::strong_actor_ptr& handle) {
    auto registry = batcher_->registry.lock();
    if (!registry)
      return cafx::end_relay(handle);
    handle_id_ = handle->id();
    std::lock_guard guard{registry->mutex};
    registry->handles.emplace(handle_id_, caf::weak_actor_ptr{handle.get()});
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
        send_packed(
          batcher_, to_, {kind.name(), *std::move(payload)}, key_,
          [self = shared_from_this(), &kind, reply_to](failure_or<bytes> result) {
            self->forward_result(kind, reply_to, result);
          },
          schema_);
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
  client_schema_ptr schema_;
  caf::actor_id handle_id_ = 0;
};

} // namespace

void send_packed(const batcher_ptr& batcher, durable_id to, packed message, std::optional<std::string> key,
                 std::function<void(failure_or<bytes>)> callback, client_schema_ptr schema) {
  if (auto allowed = cafx::may_send("a message through a handle"); !allowed)
    return callback(allowed.error());
  if (schema && !schema->content)
    return callback(schema->content.error());
  durable::actor_request content{std::move(message), std::move(key)};
  if (auto error = validate_request(to, content))
    return callback(*std::move(error));
  if (cafx::has_ended(caf::actor_cast<caf::strong_actor_ptr>(batcher->actor))) // or busy senders would pin the registry
    return callback(durable::client_stopped_error());
  std::shared_ptr<durable::submission> request{new durable::submission{
    batcher->registry.lock(), std::move(to), std::move(content), std::move(callback), std::move(schema)}};
  caf::anon_send(batcher->actor, durable::submit_request{std::move(request)});
}

client_schema_ptr make_client_schema(const char* type, std::span<const handle_message> messages) {
  auto found = durable::schema_of(type, messages);
  return std::make_shared<client_schema>(client_schema{found ? failure_or<bytes>{encode(*found)} : found.error()});
}

caf::strong_actor_ptr spawn_handle(const batcher_ptr& batcher, durable_id to, std::optional<std::string> key,
                                   std::span<const handle_message> messages, client_schema_ptr schema) {
  // `batcher` may also own a client actor, which a handle must not keep alive.
  auto state = std::make_shared<handle_state>(batcher->shared_from_this(), std::move(to), std::move(key), messages,
                                              std::move(schema));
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
  auto registry = std::make_shared<handle_registry>();
  batcher_handle actor = system.spawn<batcher_impl>(caf::weak_actor_ptr{source.get()}, registry, options);
  return std::make_shared<detail::request_batcher>(system, registry, std::move(actor));
}

detail::batcher_ptr with_owned_client(detail::batcher_ptr batcher, client_actor client) {
  auto end = [batcher, client](detail::request_batcher*) mutable {
    caf::anon_send_exit(std::exchange(client, {}), caf::exit_reason::user_shutdown);
    batcher.reset();
  };
  return {batcher.get(), std::move(end)};
}

} // namespace kommander::durable
