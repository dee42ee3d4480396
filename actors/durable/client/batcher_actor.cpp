#include "actors/durable/client/batcher_actor.hpp"

#include <list>
#include <mutex>

#include "actors/common/actor_metrics.hpp"
#include "actors/common/entropy.hpp"
#include "actors/common/node_local.hpp"
#include "actors/common/real_time.hpp"
#include "actors/common/times.hpp"
#include "actors/durable/bundler.hpp"
#include "actors/durable/client/wait_core.hpp"
#include "actors/durable/host_calls.hpp"
#include "actors/durable/schema/schema.hpp"
#include "kommander/detail/caf/relay.hpp"
#include "kommander/detail/overload_counter.hpp"

namespace kommander::durable {

namespace {

failure client_stopped_error() {
  return {status::stopping, "the node or client of this handle has stopped, so the request was not applied: keep the "
                            "result of spawn_durable or connect_durable while its handles are in use"};
}

struct submission_burst;

/// Terminates a batcher's handles. The batcher and the requests in its mailbox share it, so that the monitors of a
/// handle see the down message after all responses.
struct handle_registry {
  ~handle_registry() {
    for (const auto& weak : handles)
      if (auto handle = caf::actor_cast<caf::strong_actor_ptr>(weak))
        cafx::end_relay(handle);
  }

  std::mutex mutex;
  std::vector<caf::weak_actor_ptr> handles;
  std::vector<std::size_t> free_positions; ///< In `handles`.
  std::weak_ptr<submission_burst> unread;  ///< New requests join it until the batcher reads it.
};

/// Links a caller to its wait, which starts only after the first response.
struct wait_link {
  std::uint64_t id = 0;       ///< In the `wait_core`. Only the batcher uses it.
  std::recursive_mutex mutex; ///< Held while a listener runs, which may cancel its own watch.
  bool is_cancelled = false;
};

/// Cancels a wait, or resumes a watch.
struct wait_signal {
  std::shared_ptr<wait_link> link;
  bool cancels = false;
};

/// CAF silently drops the messages of a terminated actor, so a request that is destroyed unread fails itself.
struct submission {
  ~submission() {
    if (wait.callback)
      wait.callback(client_stopped_error());
  }

  wait_request wait;
  std::shared_ptr<wait_link> link;                ///< Null if the caller cannot cancel.
  caf::actor_clock::time_point submitted_at = {}; ///< When its burst began.
  time_point read_at = {};
};

/// Requests that share one message to the batcher.
struct submission_burst {
  std::shared_ptr<handle_registry> registry; ///< Its mutex guards `requests`, which it must outlive.
  std::list<submission> requests;
  caf::actor_clock::time_point started_at = {};
};

struct submit_request {
  std::shared_ptr<submission_burst> burst;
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
KOMMANDER_LOCAL_MESSAGE(20'910, kommander::durable::wait_signal)

namespace kommander::durable {

namespace {

using batcher_handle = cafx::typed<void(submit_request), void(flush_requests), void(batcher_timer), void(wait_signal)>;

/// Timers are kept short because CAF cannot cancel them, and a pending one keeps an idle batcher alive.
constexpr millis timer_delay_max{100};

/// How long an attempt may wait for its partition's window. The share of its timeout is less than half of the core's
/// grace period, so no request expires with an unknown outcome because it was held back.
constexpr millis hold_time_max{4};
constexpr int hold_timeout_divisor = 16;

class batcher_impl final : public batcher_handle::base {
public:
  batcher_impl(caf::actor_config& config, caf::weak_actor_ptr source, std::shared_ptr<handle_registry> registry,
               batcher_options options)
    : batcher_handle::base{config},
      source_{std::move(source)},
      registry_{std::move(registry)},
      core_{options},
      waits_{{.id = ~options.id, .requests_max = durable_waits_max, .bytes_max = durable_request_bytes_max}} {}

  const char* name() const override {
    return "kommander.durable.batcher";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler([this](const caf::down_msg&) { quit(); });
    if (auto source = running_source(); source && source->node() == node())
      metrics_ = node_local<actor_metrics>(&system(), source->id());
    if (auto source = running_source())
      monitor(source);
    else
      send(this, flush_requests{}); // makes the actor quit
    return {
      [this](const submit_request& message) { on_burst(*message.burst); },
      [this](const wait_signal& signal) {
        signal.cancels ? waits_.cancel(signal.link->id) : waits_.resume(signal.link->id);
        schedule_flush();
      },
      [this](const flush_requests&) {
        is_flush_pending_ = false;
        advance();
      },
      [this](const batcher_timer& timer) {
        timers_.erase(timer.at);
        advance();
      },
    };
  }

  void on_exit() override {
    for (const auto& unsent : bundler_.take())
      for (const auto& attempt : unsent.tags)
        if (attempt.id != 0)
          core_.on_response(attempt.actor, attempt.id, client_stopped_error(), now_);
    core_.stop();
    waits_.stop();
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
  void on_burst(submission_burst& burst) {
    if (!running_source())
      return quit();
    {
      std::lock_guard guard{registry_->mutex};
      registry_->unread.reset();
    }
    read_clock();
    while (!burst.requests.empty()) {
      auto next = burst.requests.begin();
      submissions_.splice(submissions_.end(), burst.requests, next);
      next->submitted_at = burst.started_at;
      next->read_at = now_;
      on_request(next);
    }
    schedule_flush();
  }

  void on_request(std::list<submission>::iterator next) {
    // These captures fit into a `std::function` without an allocation.
    auto on_first = [this, next](failure_or<bytes> first) {
      on_first_response(*next, std::move(first));
      submissions_.erase(next);
    };
    // A watch over HTTP follows no earlier request. In the queue, it would escape its caller's limit and cancellation.
    if (!next->wait.limit && !next->wait.caller.empty())
      on_first(failure{status::not_yet, {}});
    else if (!core_.add(next->wait.actor, next->wait.content, on_first, now_, next->wait.schema))
      rejections_->record(now_);
  }

  void on_first_response(submission& next, failure_or<bytes> first) {
    if (metrics_ && next.wait.limit) // a watch has no latency
      metrics_->of(next.wait.actor.type, next.wait.content.message.type)
        .at_caller.record(metric_outcome_of(first ? status::success : first.error().code),
                          clock().now() - next.submitted_at);
    auto id = waits_.add(std::move(next.wait), std::move(first), next.read_at, now_);
    next.wait.callback = nullptr; // a moved-from function need not be empty
    if (!next.link)
      return;
    next.link->id = id;
    std::unique_lock lock{next.link->mutex};
    auto is_cancelled = next.link->is_cancelled;
    lock.unlock();
    if (is_cancelled)
      waits_.cancel(id);
  }

  void schedule_flush() {
    if (cafx::mailbox_is_empty(this))
      advance();
    else if (!std::exchange(is_flush_pending_, true))
      send(this, flush_requests{});
  }

  void advance() {
    auto source = running_source();
    if (!source)
      return quit();
    read_clock();
    for (auto& attempt : core_.take_attempts(now_))
      add_to_bundle(std::move(attempt));
    for (auto& attempt : waits_.take_attempts(now_))
      add_to_bundle(std::move(attempt));
    for (auto& poll : waits_.take_polls(now_))
      send_task(source, poll.key_hash, poll.content, poll_time_max + std::chrono::seconds{2},
                [this, sent = poll.content](const failure_or<bytes>& reply) {
                  read_clock();
                  waits_.on_poll_response(sent, reply, now_);
                  advance();
                });
    for (auto& each : bundler_.take_due(now_))
      send_bundle(source, std::move(each));
    if (auto due = bundler_.next_due())
      set_timer(*due);
    if (auto due = core_.next_due())
      set_timer(*due);
    if (auto due = waits_.next_due())
      set_timer(*due, poll_time_max);
  }

  void add_to_bundle(batch_attempt&& attempt) {
    auto key_hash = attempt.key_hash;
    auto item = attempt.payload;
    auto is_retry = attempt.is_retry;
    auto send_by = now_ + std::min(hold_time_max, attempt.timeout / hold_timeout_divisor);
    bundler_.add(key_hash, std::move(item), std::move(attempt), is_retry, send_by);
  }

  void set_timer(time_point due, millis delay_max = timer_delay_max) {
    if (!timers_.empty() && *timers_.begin() <= due)
      return;
    auto delay = std::clamp(std::chrono::ceil<millis>(due - now_), millis{0}, delay_max);
    delayed_send(this, delay, batcher_timer{*timers_.insert(std::min<time_point>(due, now_ + delay)).first});
  }

  void on_response(const attempt_group& sent, const failure_or<bytes>& response) {
    read_clock();
    auto source = running_source();
    if (!response && response.error().code == status::unauthorized && sent.tags.size() > 1 && source) {
      bundler_.release(sent);
      for (const auto& each : sent.tags) // the port rejects a whole bundle for one forbidden message
        send_bundle(source, {each.key_hash, {{each.payload}}, {each}});
      return;
    }
    bundler_.on_response(sent, response, [this](const batch_attempt& attempt, const failure_or<bytes>& item) {
      if (attempt.id != 0)
        core_.on_response(attempt.actor, attempt.id, item, now_);
      else
        waits_.on_response(attempt.actor, item, now_);
    });
    advance();
  }

  void send_bundle(const caf::strong_actor_ptr& source, attempt_group next) {
    host_task content{std::exchange(next.content, {})};
    auto key_hash = next.key_hash;
    auto timeout = std::ranges::min_element(next.tags, {}, &batch_attempt::timeout)->timeout;
    send_task(source, key_hash, content, timeout,
              [this, sent = std::move(next)](failure_or<bytes> reply) { on_response(sent, std::move(reply)); });
  }

  void send_task(const caf::strong_actor_ptr& source, std::uint32_t key_hash, const host_task& what, millis timeout,
                 request_callback on_reply) {
    // A remote node's process may be paused, so we cannot rely on its timeout alone.
    auto limit = source->node() == node() ? millis{0} : timeout + std::chrono::seconds{1};
    auto task = request_to_host(key_hash, encode(what), timeout);
    task.fail_fast = std::holds_alternative<change_poll>(what);
    call_host(*this, source, std::move(task), std::move(on_reply), limit);
  }

  void read_clock() {
    now_ = local_time(clock().now());
  }

  caf::weak_actor_ptr source_;
  std::shared_ptr<handle_registry> registry_;
  std::shared_ptr<actor_metrics> metrics_; ///< Exported if the source is a node in this process.
  std::list<submission> submissions_;      ///< Those that wait for their first response.
  batcher_core core_;
  wait_core waits_;
  bundler<batch_attempt> bundler_;
  time_point now_{}; ///< Shared by all requests of a burst or a bundle.
  std::set<time_point> timers_;
  bool is_flush_pending_ = false;
  std::shared_ptr<detail::overload_counter> rejections_ = detail::client_overload_counter(&system());
};

} // namespace

} // namespace kommander::durable

namespace kommander::detail {

class request_batcher : public std::enable_shared_from_this<request_batcher> {
public:
  request_batcher(caf::actor_system& home, std::weak_ptr<durable::handle_registry> handles,
                  durable::batcher_handle running, durable::millis wait)
    : system{home},
      registry{std::move(handles)},
      actor{std::move(running)},
      wait_limit{wait} {}

  caf::actor_system& system;
  std::weak_ptr<durable::handle_registry> registry;
  durable::batcher_handle actor;
  durable::millis wait_limit;
  durable::trace_context trace;
  std::uint64_t key_owner = 0;
  bool is_administrator = false;
  std::weak_ptr<request_batcher>
    original; ///< Of a copy. Copies own it rather than each other, so that they form no chain.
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

/// Only the first request of a burst costs a message.
void join_burst(const request_batcher& batcher, std::list<durable::submission> requests) {
  auto registry = batcher.registry.lock();
  if (!registry)
    return;                                         // the requests fail themselves
  std::shared_ptr<durable::submission_burst> burst; // outlives the lock, because its destructor may run callbacks
  {
    std::lock_guard guard{registry->mutex};
    burst = registry->unread.lock();
    if (burst) {
      burst->requests.splice(burst->requests.end(), requests);
      return;
    }
    burst = std::make_shared<durable::submission_burst>();
    burst->registry = registry;
    burst->requests = std::move(requests);
    burst->started_at = batcher.system.clock().now();
    registry->unread = burst;
  }
  caf::anon_send(batcher.actor, durable::submit_request{std::move(burst)});
}

/// Adds the request to `requests`, unless it fails at once.
void prepare_submission(const batcher_ptr& batcher, durable::wait_request&& next,
                        std::shared_ptr<durable::wait_link> link, std::list<durable::submission>& requests) {
  if (auto allowed = cafx::may_send("a message through a handle"); !allowed)
    return next.callback(allowed.error());
  if (next.schema && !next.schema->content)
    return next.callback(next.schema->content.error());
  if (auto error = validate_request(next.actor, next.content))
    return next.callback(*std::move(error));
  if (cafx::has_ended(caf::actor_cast<caf::strong_actor_ptr>(batcher->actor))) // or busy senders would pin the registry
    return next.callback(durable::client_stopped_error());
  if (next.limit)
    next.limit = std::clamp(*next.limit, durable::millis{0}, wait_time_max);
  next.content.trace = batcher->trace;
  next.content.set_caller(batcher->key_owner, batcher->is_administrator);
  auto& added = requests.emplace_back();
  added.wait = std::move(next);
  added.link = std::move(link);
}

void submit(const batcher_ptr& batcher, durable::wait_request&& next, std::shared_ptr<durable::wait_link> link = {}) {
  std::list<durable::submission> requests;
  prepare_submission(batcher, std::move(next), std::move(link), requests);
  if (!requests.empty())
    join_burst(*batcher, std::move(requests));
}

void signal_wait(const caf::actor_addr& batcher, const std::shared_ptr<durable::wait_link>& link, bool cancels) {
  if (cancels) {
    std::lock_guard guard{link->mutex};
    link->is_cancelled = true;
  }
  if (auto alive = caf::actor_cast<durable::batcher_handle>(batcher))
    caf::anon_send(alive, durable::wait_signal{link, cancels});
}

/// Dropping the result cancels the wait.
std::shared_ptr<void> submit_cancellable(const batcher_ptr& batcher, durable::wait_request next, wait_options options,
                                         const std::shared_ptr<durable::wait_link>& link) {
  next.schema = std::move(options.schema);
  next.caller = std::move(options.caller);
  next.on_waiting = std::move(options.on_waiting);
  submit(batcher, std::move(next), link);
  return {link.get(), [to = batcher->actor, link](void*) { signal_wait(to.address(), link, /*cancels=*/true); }};
}

/// Returns the exception message if the listener throws.
std::optional<std::string> call_listener(const packed_listener& listener, failure_or<bytes> next,
                                         std::function<void()> more) try {
  listener(std::move(next), std::move(more));
  return std::nullopt;
} catch (const std::exception& error) {
  return error.what();
} catch (...) {
  return "an exception of an unknown type";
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
    if (auto registry = batcher_->registry.lock(); registry && position_) {
      std::lock_guard guard{registry->mutex};
      registry->handles[*position_].reset();
      registry->free_positions.push_back(*position_);
    }
  }

  /// Makes `handle` terminate with the batcher.
  void register_handle(const caf::strong_actor_ptr& handle) {
    auto registry = batcher_->registry.lock();
    if (!registry)
      return cafx::end_relay(handle);
    std::lock_guard guard{registry->mutex};
    if (registry->free_positions.empty()) {
      position_ = registry->handles.size();
      registry->handles.emplace_back();
    } else {
      position_ = registry->free_positions.back();
      registry->free_positions.pop_back();
    }
    registry->handles[*position_] = caf::weak_actor_ptr{handle.get()};
  }

  bool try_send(cafx::message_content& content, const cafx::reply_route& reply_to) const {
    for (const auto& kind : messages_) {
      std::optional<bytes> payload;
      try {
        payload = kind.encoded(content);
      } catch (const std::out_of_range& e) { // an enum with an unlisted number
        fail(kind, reply_to, {status::invalid_argument, e.what()});
        return true;
      } catch (const std::exception& e) {
        fail(kind, reply_to, {status::payload_too_large, e.what()});
        return true;
      }
      if (!payload)
        continue;
      if (cafx::has_ended(reply_to.relay))
        fail(kind, reply_to, durable::client_stopped_error());
      else
        submit(batcher_, request_for(kind, *std::move(payload), reply_to));
      return true;
    }
    return false;
  }

private:
  durable::wait_request request_for(const handle_message& kind, bytes payload,
                                    const cafx::reply_route& reply_to) const {
    auto waits = reply_to.sender && reply_to.id.is_request();
    auto callback = [self = shared_from_this(), &kind, reply_to, waits](const failure_or<bytes>& result) {
      if (waits || result || result.error().code != status::accepted)
        self->forward_result(kind, reply_to, result);
    };
    return {.actor = to_,
            .content = {{kind.name(), std::move(payload)}, key_},
            .callback = std::move(callback),
            .schema = schema_,
            .limit = waits ? batcher_->wait_limit : durable::millis{0},
            .is_abandoned = [sender = reply_to.sender.get()] {
              return cafx::has_ended(caf::strong_actor_ptr{sender});
            }}; // the callback owns it
  }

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
         {kind.is_workflow ? status::accepted : status::result_lost,
          "the actor handled the message, but this release cannot read the response: " + response.error().message});
  }

  /// An application's constructor may throw.
  static failure_or<caf::message> decode_response(const handle_message& kind, const bytes& data) try {
    return kind.response(data);
  } catch (const std::exception& e) {
    return failure{status::errored, e.what()};
  } catch (...) {
    return failure{status::errored, "a constructor threw"};
  }

  void fail(const handle_message& kind, const cafx::reply_route& reply_to, const failure& error) const {
    reply_to.fail(error, kind.name() + (" to " + durable::describe_actor(to_)));
  }

  batcher_ptr batcher_;
  durable_id to_;
  std::optional<std::string> key_;
  std::span<const handle_message> messages_;
  client_schema_ptr schema_;
  std::optional<std::size_t> position_; ///< In the registry.
};

} // namespace

std::shared_ptr<void> send_and_await(const batcher_ptr& batcher, durable_id to, packed message,
                                     std::optional<std::string> key, std::function<void(failure_or<bytes>)> callback,
                                     wait_options options) {
  durable::wait_request next{std::move(to), {std::move(message), std::move(key)}, std::move(callback)};
  next.limit = options.limit.value_or(batcher->wait_limit);
  return submit_cancellable(batcher, std::move(next), std::move(options), std::make_shared<durable::wait_link>());
}

std::shared_ptr<void> watch_packed(const batcher_ptr& batcher, durable_id to, packed read, packed_listener listener,
                                   wait_options options) {
  auto link = std::make_shared<durable::wait_link>();
  auto callback = [link, address = batcher->actor.address(), own = std::move(listener)](const failure_or<bytes>& next) {
    std::lock_guard guard{link->mutex};
    if (link->is_cancelled)
      return;
    auto thrown = call_listener(own, next, [link, address] { signal_wait(address, link, /*cancels=*/false); });
    if (!thrown || !next || link->is_cancelled)
      return;
    call_listener(
      own, failure{status::result_lost, "the watch cannot read a result, or its listener threw: " + *thrown}, [] {});
    signal_wait(address, link, /*cancels=*/true);
  };
  return submit_cancellable(batcher, {std::move(to), {std::move(read)}, std::move(callback)}, std::move(options), link);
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
  auto wall = std::chrono::system_clock::now().time_since_epoch();
  auto offset = (log_time ? *log_time : wall) - system.clock().now().time_since_epoch();
  if (seed == 0 || is_real_time(system.clock())) // clients with one seed would get each other's receipts
    seed = random_nonzero();
  batcher_options options{seed, timeout, durable_requests_max, durable_request_bytes_max,
                          std::chrono::duration_cast<time_span>(offset)};
  auto registry = std::make_shared<handle_registry>();
  batcher_handle actor = system.spawn<batcher_impl>(caf::weak_actor_ptr{source.get()}, registry, options);
  return std::make_shared<detail::request_batcher>(system, registry, std::move(actor), timeout);
}

void send_together(const detail::batcher_ptr& batcher, std::vector<std::pair<durable_id, actor_request>> requests,
                   const detail::client_schema_ptr& schema,
                   std::function<void(std::vector<failure_or<bytes>>)> on_done) {
  if (requests.empty())
    return on_done({});
  struct collector {
    std::vector<failure_or<bytes>> results;
    std::atomic<std::size_t> pending; // an invalid request fails on the caller's thread
    std::function<void(std::vector<failure_or<bytes>>)> on_done;
  };
  std::shared_ptr<collector> all{new collector{{requests.size(), bytes{}}, requests.size(), std::move(on_done)}};
  std::list<submission> submissions;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    auto collect = [all, i](failure_or<bytes> result) {
      all->results[i] = std::move(result);
      if (--all->pending == 0)
        all->on_done(std::move(all->results));
    };
    auto& [actor, request] = requests[i];
    detail::prepare_submission(batcher, {std::move(actor), std::move(request), collect, schema, millis{0}}, {},
                               submissions);
  }
  if (!submissions.empty())
    detail::join_burst(*batcher, std::move(submissions));
}

static detail::batcher_ptr copy_of(const detail::batcher_ptr& batcher) {
  auto copy = std::make_shared<detail::request_batcher>(*batcher);
  if (copy->original.expired())
    copy->original = batcher;
  return {std::make_shared<std::array<detail::batcher_ptr, 2>>(std::array{copy->original.lock(), copy}),
          copy.get()}; // keeps an owned client
}

detail::batcher_ptr with_wait_limit(detail::batcher_ptr batcher, millis limit) {
  batcher = copy_of(batcher);
  batcher->wait_limit = limit;
  return batcher;
}

detail::batcher_ptr with_trace(detail::batcher_ptr batcher, std::string_view traceparent) {
  if (auto trace = trace_context::parse(traceparent); trace || batcher->trace) {
    batcher = copy_of(batcher);
    batcher->trace = trace;
  }
  return batcher;
}

detail::batcher_ptr with_key_owner(const detail::batcher_ptr& batcher, const caller& sender) {
  auto copy = copy_of(batcher);
  copy->key_owner = sender.key_owner;
  copy->is_administrator = sender.permission == access_level::administer;
  return copy;
}

detail::batcher_ptr with_owned_client(detail::batcher_ptr batcher, client_actor client) {
  auto end = [batcher, client](detail::request_batcher*) mutable {
    caf::anon_send_exit(std::exchange(client, {}), caf::exit_reason::user_shutdown);
    batcher.reset();
  };
  return {batcher.get(), std::move(end)};
}

} // namespace kommander::durable
