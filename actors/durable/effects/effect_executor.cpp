#include "actors/durable/effects/effect_executor.hpp"

#include "actors/durable/effects/fair_queue.hpp"
#include "actors/durable/handler/handler_invoker.hpp"
#include "actors/durable/host_calls.hpp"

namespace kommander::durable {

namespace {

using executor_actor = cafx::typed<void(local_task)>;

constexpr int report_attempts_max = 30;
constexpr millis report_retry_delay{100};

/// Reports in flight for each host. This leaves the host capacity for other tasks, but fills its window for requests,
/// which then slow down.
constexpr std::size_t inflight_reports_max = 512;

/// While this many results of a host are queued, its attempts do not start. Effects could otherwise outrun their reports
/// without bound, and each result that is not committed in time repeats its effect.
constexpr std::size_t queued_results_max = 512;

/// Beyond this many queued reports of skipped attempts, a host counts further ones as lost.
constexpr std::size_t queued_skips_max = 65'536;

/// Memory limit for queued effects of one type. Each counts as its payload plus the overhead.
constexpr std::size_t waiting_effect_bytes_max = std::size_t{16} << 20, effect_overhead_bytes = 1024;

/// How often the executor gives back revoked attempts, sends heartbeats and signals stop tokens. A new host waits several
/// times as long before it counts an attempt as lost.
constexpr millis sweep_interval{500};

/// A rate limit makes up for timers that are this late.
constexpr millis rate_tolerance{10};

/// Keeps a few effects that always hang from using up `hung_calls_max`.
constexpr std::ptrdiff_t hung_calls_per_effect_max = 3;

class effect_executor;

/// The way into the executor, which is safe to use even after the actor system has ended.
struct executor_port {
  std::mutex mutex;
  executor_actor receiver;
  effect_executor* self = nullptr; ///< Valid only within a task.

  void post(std::function<void()> task, bool is_last = false) {
    std::scoped_lock lock{mutex};
    if (receiver)
      caf::anon_send(receiver, local_task{std::move(task)});
    if (is_last)
      receiver = nullptr;
  }
};

void run_attempt(const std::function<void()>& start, const detail::effect_callback& on_done) {
  try {
    start();
  } catch (const rejection& error) {
    on_done(failure{status::rejected, error.what()});
  } catch (const std::exception& error) {
    on_done(failure{status::errored, error.what()});
  } catch (...) {
    on_done(failure{status::errored, "an exception of an unknown type"});
  }
}

class effect_executor final : public executor_actor::base {
public:
  effect_executor(caf::actor_config& config, caf::actor_addr node, const application* app,
                  std::shared_ptr<host_metrics> counters, std::shared_ptr<blocking_pool> threads,
                  std::shared_ptr<executor_port> port)
    : executor_actor::base{config},
      node_{std::move(node)},
      supervision_{app->supervision},
      gate_{app->effect_dispatch},
      counters_{std::move(counters)},
      threads_{std::move(threads)},
      port_{std::move(port)} {
    port_->self = this;
    for (const auto& [type, handler] : app->effects)
      types_[type].handler = std::make_shared<detail::effect_handler>(handler);
  }

  const char* name() const override {
    return "kommander.effect_executor";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {[](const local_task& task) { task.run(); }};
  }

  /// A pending message keeps this object alive, and it must not keep the application's handles.
  void on_exit() override {
    types_.clear();
    reports_.clear();
  }

  void submit(effect_job job, caf::actor_addr host) {
    auto& type = types_.at(job.content.effect.type);
    attempt next{std::move(job), std::move(host)};
    if (next.job.flags->is_claimed || !type.waiting.has_space_for(next))
      return skip_attempt(type, next);
    type.waiting.push(std::move(next));
    advance(type);
  }

private:
  using time_point = caf::actor_clock::time_point;

  struct attempt {
    effect_job job;
    caf::actor_addr host;
    millis started_at = {}; ///< In log time.
    time_point deadline = {};
    span_ptr span = {};
    std::stop_source stop{std::nostopstate};
    bool is_interrupted = false;
    bool awaits_heartbeat_response = false;

    [[nodiscard]] const durable_id& owner() const noexcept {
      return job.actor;
    }

    [[nodiscard]] std::size_t weight() const noexcept {
      return job.content.effect.payload.size() + effect_overhead_bytes;
    }

    [[nodiscard]] effect_result empty_result() const {
      return {.row = job.row, .id = job.content.id, .attempt = job.content.attempt_id};
    }
  };

  struct effect_type {
    std::shared_ptr<const detail::effect_handler> handler;
    fair_queue<attempt> waiting{waiting_effect_bytes_max};
    std::map<std::uint64_t, attempt> running; ///< By call number, and so by deadline.
    std::map<std::uint64_t, attempt> hung;    ///< Timed out, but still on their threads.
    time_point next_start = {};               ///< By the rate limit.
    time_point next_sweep = {};
    std::set<time_point> wakeups;
  };

  struct report {
    effect_result content;
    effect_gate::permit permit = {};
    std::function<void(const failure_or<bytes>&)> on_response = {};
  };

  struct report_queue {
    std::size_t inflight = 0;
    std::deque<report> results; ///< Including heartbeats. They go first, because new attempts wait for them.
    std::deque<report> skips;
  };

  /// Does not consider the rate limit.
  [[nodiscard]] bool can_start_next(const effect_type& type) const {
    if (type.waiting.empty() || type.running.size() >= type.handler->policy.concurrency)
      return false;
    const auto& next = type.waiting.front();
    if (next.job.flags->is_claimed) // its host may have stopped, and must not hold up the attempts of others
      return true;
    auto queue = reports_.find(next.host);
    return queue == reports_.end() || queue->second.results.size() < queued_results_max;
  }

  void advance(effect_type& type) {
    while (can_start_next(type) && type.next_start <= clock().now())
      start_attempt(type, type.waiting.pop());
    if (type.waiting.empty() && type.running.empty())
      return;
    auto due = type.next_sweep;
    if (!type.running.empty())
      due = std::min(due, type.running.begin()->second.deadline);
    if (can_start_next(type))
      due = std::min(due, type.next_start);
    wake_at(type, due);
  }

  /// CAF cannot cancel timers, so this sets one only if no pending one comes in time.
  void wake_at(effect_type& type, time_point due) {
    if (!type.wakeups.empty() && *type.wakeups.begin() <= due)
      return;
    type.wakeups.insert(due);
    auto now = clock().now();
    delayed_send(this, std::chrono::ceil<millis>(std::max(due, now + millis{1}) - now), local_task{[this, &type, due] {
                   type.wakeups.erase(due);
                   on_wakeup(type);
                 }});
  }

  void on_wakeup(effect_type& type) {
    expire_attempts(type);
    if (auto now = clock().now(); type.next_sweep <= now) {
      type.next_sweep = now + sweep_interval;
      sweep(type);
    }
    advance(type);
  }

  void sweep(effect_type& type) {
    auto is_stopping = gate_->is_closed();
    auto may_not_start = [is_stopping](const attempt& each) { return is_stopping || each.job.flags->is_claimed; };
    for (const auto& each : type.waiting.extract_if(may_not_start))
      skip_attempt(type, each);
    for (auto& [call, each] : type.running) {
      if (each.job.flags->is_cancelled || gate_->is_grace_period_over())
        interrupt(each);
      if (each.job.flags->is_orphaned && !each.awaits_heartbeat_response)
        send_heartbeat(type, call, each);
    }
  }

  /// Keeps the next host from repeating an attempt after a leader transfer, a split or a merge.
  void send_heartbeat(effect_type& type, std::uint64_t call, attempt& running) {
    report heartbeat{running.empty_result()};
    heartbeat.content.is_heartbeat = true;
    heartbeat.on_response = [this, &type, call](const failure_or<bytes>& response) {
      auto found = type.running.find(call);
      if (found == type.running.end())
        return;
      found->second.awaits_heartbeat_response = false;
      auto verdict = response ? decode<actor_response>(*response) : response.error();
      if (verdict && verdict->code == status::not_found)
        found->second.job.flags->is_cancelled = true;
    };
    running.awaits_heartbeat_response = true;
    queue_report(running.host, std::move(heartbeat));
  }

  /// The token runs the application's callbacks, which may block or crash, so each gets a supervised thread.
  void interrupt(attempt& running) {
    if (running.is_interrupted)
      return;
    auto signal = [supervision = supervision_, stop = running.stop, actor = running.job.actor,
                   effect = running.job.content.effect.type, time = running.started_at]() mutable {
      supervisor::scope supervised{*supervision, actor, effect, time, true};
      stop.request_stop();
    };
    running.is_interrupted = threads_->submit({.key = {}, .run = std::move(signal)});
  }

  /// Returns the log time, unless the job may not start.
  std::optional<millis> claim(const effect_job& job) const try {
    auto now = time_of(job.context->now());
    auto is_held = supervision_->is_exhausted() || supervision_->paused_backup_time()
                   || supervision_->find_suspension(job.actor, job.content.effect.type);
    if (is_held || gate_->is_closed() || job.flags->is_claimed.exchange(true))
      return std::nullopt;
    return now;
  } catch (const run_aborted&) { // its host has stopped
    return std::nullopt;
  }

  void apply_rate_limit(effect_type& type) {
    auto rate = type.handler->policy.rate;
    if (rate == 0)
      return;
    auto interval = std::chrono::ceil<time_point::duration>(std::chrono::duration<double>{1 / rate});
    type.next_start = std::max(type.next_start, clock().now() - rate_tolerance) + interval;
  }

  void start_attempt(effect_type& type, attempt next) {
    auto now = claim(next.job);
    if (!now)
      return skip_attempt(type, next);
    const auto& policy = type.handler->policy;
    auto content = next.job.content;
    auto own =
      std::ranges::count_if(type.hung, [&](const auto& each) { return each.second.job.content.id == content.id; });
    if (own >= (policy.ordered ? 1 : hung_calls_per_effect_max) || type.hung.size() >= hung_calls_max) {
      auto& measured = counters_->operations->effects.at(content.effect.type);
      measured.outcomes[static_cast<std::size_t>(metric_outcome::not_applied)].add(); // it has no latency
      return report_result(
        next, failure{status::errored,
                      "earlier calls have timed out and still hang; give them a timeout, or restart the node"});
    }
    if (content.attempts > traced_attempts_max)
      content.trace.flags &= trace_context::random_flag;
    if (const auto& tracing = next.job.context->app->tracing)
      next.span = tracing->begin(content.trace, span_kind::effect, next.job.actor, content.effect.type, *now);
    apply_rate_limit(type);
    effect_info info{content.external_id(), next.job.actor, content.failures, content.sequence, policy.timeout};
    info.traceparent = content.trace.traceparent();
    next.started_at = *now;
    next.stop = std::stop_source{};
    info.stop_token = next.stop.get_token();
    next.deadline = clock().now() + policy.timeout;
    type.running.emplace(++last_call_, std::move(next));
    detail::effect_callback on_done = [this, owner = &type, port = port_,
                                       call = last_call_](const failure_or<bytes>& result) {
      port->post([this, owner, call, result] { finish_attempt(*owner, call, result); });
    };
    if (!type.handler->blocks)
      return run_attempt([&] { type.handler->start(this, content.effect.payload, info, on_done); }, on_done);
    auto work = [handler = type.handler, supervision = supervision_, effect = content.effect, info, on_done, now] {
      supervisor::scope supervised{*supervision, info.actor, effect.type, *now, true};
      handler->start(nullptr, effect.payload, info, on_done);
    };
    if (!threads_->submit({.key = {}, .run = [work, on_done] { run_attempt(work, on_done); }}))
      on_done(failure{
        status::errored,
        "the leader cannot start a thread; lower effect_policy::concurrency, or raise the process's thread limit"});
  }

  void finish_attempt(effect_type& type, std::uint64_t call, const failure_or<bytes>& result) {
    if (auto ended = type.running.extract(call)) {
      auto is_rejected = !result && result.error().code == status::rejected;
      measure(type, ended.mapped(),
              result        ? metric_outcome::success
              : is_rejected ? metric_outcome::rejected
                            : metric_outcome::failed);
      report_result(ended.mapped(), result);
    } else if (auto late = type.hung.extract(call)) {
      publish_hung(type, late.mapped().job.content.effect.type);
    }
    advance(type);
  }

  void expire_attempts(effect_type& type) {
    while (!type.running.empty() && type.running.begin()->second.deadline <= clock().now()) {
      auto late = type.running.extract(type.running.begin());
      measure(type, late.mapped(), metric_outcome::unknown);
      report_result(late.mapped(),
                    failure{status::errored, "the attempt exceeded its timeout of "
                                               + std::to_string(type.handler->policy.timeout.count()) + " ms"});
      interrupt(late.mapped());
      if (type.handler->blocks)
        publish_hung(type, type.hung.insert(std::move(late)).position->second.job.content.effect.type);
    }
  }

  void measure(const effect_type& type, const attempt& ended, metric_outcome result) {
    auto started_at = ended.deadline - type.handler->policy.timeout;
    counters_->operations->effects.at(ended.job.content.effect.type).record(result, clock().now() - started_at);
  }

  void publish_hung(const effect_type& type, const std::string& effect) {
    counters_->set_hung_calls(
      effect, {type.hung.size(), type.hung.empty() ? durable_id{} : type.hung.begin()->second.job.actor});
  }

  /// Giving the attempt back costs an entry, which pays only if attempts are limited.
  void skip_attempt(const effect_type& type, const attempt& unused) {
    report skipped{unused.empty_result(), unused.job.permit};
    skipped.content.is_skipped = true;
    if (type.handler->policy.attempts != 0)
      queue_report(unused.host, std::move(skipped));
    else
      drop_report(unused.host, skipped);
  }

  void report_result(attempt& ended, const failure_or<bytes>& result) {
    auto is_rejected = !result && result.error().code == status::rejected;
    if (auto span = std::move(ended.span)) {
      span->outcome = to_string(result ? status::success : is_rejected ? status::rejected : status::errored);
      ended.job.context->app->tracing->finish(std::move(span));
    }
    auto content = ended.empty_result();
    if (is_rejected)
      content.outcome = {handler_kind::rejected, truncate_reason(result.error().message)};
    else if (!result)
      content.last_error = truncate_reason(result.error().message);
    else if (auto error = check_size("the effect succeeded, but its result", result->size(), durable_message_bytes_max))
      content.outcome = {handler_kind::unknown, error->message};
    else
      content.outcome.value = *result;
    queue_report(ended.host, {std::move(content), std::move(ended.job.permit)}); // a hung call must not delay a stop
  }

  static void drop_report(const caf::actor_addr& host, const report& dropped) {
    const auto& content = dropped.content;
    if (content.is_heartbeat)
      return dropped.on_response(failure{status::errored, "the heartbeat has not reached a host"});
    if (auto alive = caf::actor_cast<caf::strong_actor_ptr>(host))
      cafx::enqueue(alive, nullptr, caf::make_message(effect_lost{content.row, content.id, content.attempt}), nullptr);
  }

  void queue_report(const caf::actor_addr& host, report next) {
    if (auto& queue = reports_[host]; queue.inflight < inflight_reports_max) {
      ++queue.inflight;
      send_report(host, next, 1);
    } else if (!next.content.is_skipped) {
      queue.results.push_back(std::move(next));
    } else if (queue.skips.size() < queued_skips_max) {
      queue.skips.push_back(std::move(next));
    } else {
      drop_report(host, next);
    }
  }

  /// Hands the slot of a finished report to a queued one.
  void send_next_report(const caf::actor_addr& host) {
    auto& queue = reports_.at(host);
    auto& queued = queue.results.empty() ? queue.skips : queue.results;
    if (queued.empty()) {
      if (--queue.inflight == 0)
        reports_.erase(host);
      return;
    }
    auto releases_attempts = queue.results.size() == queued_results_max;
    send_report(host, queued.front(), 1);
    queued.pop_front();
    if (releases_attempts)
      for (auto& [name, type] : types_)
        advance(type);
  }

  /// Routes by key, because the actor may have another host by now.
  void send_report(const caf::actor_addr& host, const report& sent, int tries) {
    auto on_done = [=, this](const failure_or<bytes>& response) {
      if (!response && tries < report_attempts_max) {
        delayed_send(this, report_retry_delay, local_task{[=, this] { send_report(host, sent, tries + 1); }});
        return;
      }
      if (!response)
        drop_report(host, sent);
      else if (sent.on_response)
        sent.on_response(response);
      send_next_report(host);
    };
    auto key_hash = hash_of(parse_name(sent.content.row)->actor);
    if (auto alive = caf::actor_cast<raft_actor>(node_))
      call_host(*this, alive, key_hash, encode(host_task{sent.content}), {}, on_done);
  }

  caf::actor_addr node_;
  std::shared_ptr<supervisor> supervision_;
  std::shared_ptr<const effect_gate> gate_;
  std::shared_ptr<host_metrics> counters_;
  std::shared_ptr<blocking_pool> threads_;
  std::shared_ptr<executor_port> port_;
  std::map<std::string, effect_type> types_;
  std::map<caf::actor_addr, report_queue> reports_; ///< By the host that has submitted the job.
  std::uint64_t last_call_ = 0;
};

} // namespace

effect_submitter spawn_effect_executor(const raft_actor& node, const application& app,
                                       std::shared_ptr<host_metrics> counters, std::shared_ptr<blocking_pool> threads) {
  auto port = std::make_shared<executor_port>();
  auto& system = *caf::actor_cast<caf::strong_actor_ptr>(node)->home_system;
  port->receiver =
    executor_actor{system.spawn<effect_executor>(node.address(), &app, std::move(counters), std::move(threads), port)};
  std::shared_ptr<void> lifetime{nullptr,
                                 [port](void*) { port->post([port] { port->self->quit(); }, /*is_last=*/true); }};
  return [port, lifetime](effect_job job, caf::actor_addr host) {
    port->post([port, job = std::move(job), host = std::move(host)]() mutable {
      port->self->submit(std::move(job), std::move(host));
    });
  };
}

namespace {

/// `encoded` is null for an effect without a result.
failure_or<bytes> encode_effect_result(decltype(detail::handle_message::encoded) encoded,
                                       cafx::message_content& response) {
  if (encoded == nullptr)
    return bytes{};
  try {
    if (auto value = encoded(response))
      return *std::move(value);
  } catch (const std::exception& error) {
    return failure{status::errored, error.what()};
  }
  return failure{status::errored, "the actor that serves this effect sent a response of the wrong type"};
}

} // namespace

} // namespace kommander::durable

/// Each request has an actor of its own, because CAF 0.17 searches an actor's open requests and timeouts linearly.
void kommander::detail::request_effect(caf::scheduled_actor& executor, const caf::strong_actor_ptr& server,
                                       caf::message request, std::chrono::milliseconds timeout,
                                       decltype(handle_message::encoded) encoded, effect_callback on_done) {
  const failure down{status::errored, "the actor that serves this effect has terminated; restart the node"};
  if (!server || cafx::has_ended(server))
    return on_done(down);
  executor.system().spawn([=, owner = caf::actor_cast<caf::actor>(caf::strong_actor_ptr{executor.ctrl()})](
                            caf::event_based_actor* self) {
    cafx::use_library_handlers(self);
    auto on_response = [=](cafx::message_content* response, const caf::error& error) {
      if (response != nullptr)
        on_done(durable::encode_effect_result(encoded, *response));
      else if (cafx::is_status_error(error))
        on_done(failure_of(error));
      else
        on_done(failure{status::errored,
                        "the request to the serving actor failed: " + cafx::describe(self->system(), error)});
      self->demonitor(owner.address());
      self->quit();
    };
    self->set_down_handler([self](const caf::down_msg&) { self->quit(); }); // an open request must not delay a shutdown
    self->monitor(owner);
    send_request(*self, server, request, on_response,
                 timeout + std::chrono::seconds{1}); // the executor times out first
  });
}
