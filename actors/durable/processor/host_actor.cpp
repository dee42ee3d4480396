// The host: the worker on a partition's leader. `processor` makes the decisions, and its blocking work runs on a pool.
#include <atomic>

#include "actors/caf/run_after.hpp"
#include "actors/common/entropy.hpp"
#include "actors/common/node_local.hpp"
#include "actors/durable/cluster_metadata.hpp"
#include "actors/durable/effects/effect_executor.hpp"
#include "actors/durable/host_calls.hpp"
#include "actors/durable/processor/job_runner.hpp"
#include "actors/durable/processor/job_timing.hpp"
#include "actors/durable/processor/processor.hpp"
#include "actors/durable/supervision/watchdog.hpp"
#include "kommander/retry.hpp"

namespace kommander::durable {

struct retry_time_query {};

/// From a host to itself, after a delay or behind a burst of messages.
struct host_wakeup {
  std::optional<millis> at; ///< Local time of a delayed wakeup.
};

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'887, kommander::durable::host_wakeup)
KOMMANDER_LOCAL_MESSAGE(20'884, kommander::durable::retry_time_query)

namespace kommander::durable {

namespace {

using host_actor = cafx::extended<worker_actor, void(effect_lost), void(host_wakeup), void(retry_time_query)>;

// Threads per node: one pool for all handlers, and one for the hosts' own reads. One actor type gets up to 64.
constexpr std::size_t handler_threads_max = 96, internal_threads_max = 16;

constexpr millis time_query_backoff{100};

/// Every upgrade waits a moment for the rules version, which is not worth a finding.
constexpr std::uint64_t unreported_time_queries = 10;

/// Timeout of a call to another host, which responds within a second even if its actors are slow.
constexpr millis call_timeout{3000};

/// What the hosts of a node share.
struct host_resources {
  row_store store;
  std::shared_ptr<const application> app;
  std::shared_ptr<host_metrics> counters;
  effect_submitter submit_effect;
  std::shared_ptr<blocking_pool> handlers;
  blocking_pool internal;
  std::shared_ptr<const application> handler_app = {}; ///< Without the effect functions, which may hold actor handles.
  std::shared_ptr<void> watchdog = {};
  std::shared_ptr<void> span_thread = {};
  std::shared_ptr<job_timing> timing = {}; ///< Null with real threads.
};

/// The parts of the node that jobs use. The pool owns them on a job's behalf, because an abandoned thread must not delay a
/// shutdown, and may return after it.
struct node_services {
  row_store store;
  hybrid_clock log_clock;
};

class host_impl final : public host_actor::base {
public:
  host_impl(caf::actor_config& config, worker_context worker, std::shared_ptr<host_resources> resources,
            std::uint64_t seed)
    : host_actor::base{config},
      worker_{std::move(worker)},
      resources_{std::move(resources)},
      seed_{seed} {
    resources_->counters->add_host(worker_.partition, 1);
  }

  const char* name() const override {
    return "kommander.durable_host";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    ask(
      this, worker_.node(), get_clock{},
      [this](const hybrid_clock& found) {
        log_clock_ = found;
        query_partition_time();
      },
      [this](const caf::error& error) { quit(error); });
    return {
      [this](worker_task& task) {
        auto promise = make_response_promise<worker_response>();
        if (auto metadata = parse_metadata_task(task.payload)) {
          serve_metadata_task(*this, worker_.node(), *metadata, promise);
          return promise;
        }
        tasks_.emplace(++last_task_, promise);
        arrived_.emplace_back(last_task_, std::move(task.payload));
        schedule_flush();
        return promise;
      },
      [this](const effect_lost& lost) { core_->on_effect_lost(lost.row, lost.id, lost.attempt); },
      [this](const host_wakeup& wakeup) {
        if (wakeup.at)
          wakeups_.erase(*wakeup.at);
        else
          is_flush_pending_ = false;
        flush();
      },
      [this](retry_time_query) { query_partition_time(); },
    };
  }

  /// A pending message keeps this object alive, and it must not keep the store open.
  void on_exit() override {
    if (core_)
      for (auto& each : core_->abandon_effects())
        resources_->submit_effect(std::move(each), address());
    if (auto resources = std::exchange(resources_, nullptr))
      resources->counters->add_host(worker_.partition, -1);
    jobs_.cancel();
    index_watch_.reset();
    core_.reset();
    services_.reset();
    tasks_.clear();
    worker_.log = nullptr;
  }

private:
  /// One stopwatch reading is enough, because it never stops on a leader. The rules version may still rise, though.
  void query_partition_time() {
    query reading{.payload = bytes::copy(time_query), .policy = read_policy::local, .forward = false};
    request_checked(*this, worker_.log, reading, [this](const failure_or<query_result>& found) {
      if (!found) {
        delayed_send(this, time_query_backoff, retry_time_query{});
        return;
      }
      auto time = decode<partition_time>(found->response).value();
      if (!core_)
        start_core(*log_clock_, time.steady);
      has_rules_ = time.version >= rules_version;
      if (++time_queries_ > unreported_time_queries)
        resources_->counters->set_awaiting_rules(worker_.partition, !has_rules_);
      if (!has_rules_ || !resources_->app->release->is_open())
        delayed_send(this, time_query_backoff, retry_time_query{});
      flush();
    });
  }

  void start_core(const hybrid_clock& clock, time_span steady) {
    services_ = std::make_shared<node_services>(node_services{resources_->store, clock});
    auto node = [weak = std::weak_ptr{services_}] {
      auto services = weak.lock();
      if (!services)
        throw run_aborted{"the host has stopped"};
      return services;
    };
    host_context context{worker_.partition, worker_.keys.value_or(hash_range{}), resources_->handler_app,
                         resources_->counters};
    context.read = [node, partition = worker_.partition](std::uint32_t key_hash, const auto& reader) {
      node()->store.read(partition, request_key::of_hash(key_hash), reader);
    };
    context.now = [node] { return node()->log_clock.now(); };
    context.advance = [node](const hlc_timestamp& seen) { return detail::follow_peer_clock(node()->log_clock, seen); };
    context.uncertainty = [node] { return node()->log_clock.uncertainty(); };
    context.steady = [node, origin = detail::steady_now(clock) - steady] {
      return std::chrono::floor<millis>(detail::steady_now(node()->log_clock) - origin);
    };
    // A test may restore a backup with the seed that has written it, and must then get new ids. The steady time ensures
    // that. The log clock would too, but it follows the real date, and no seed would reproduce its run.
    context.random = [seed = seed_, started = static_cast<std::uint64_t>(steady.count()),
                      counter = std::make_shared<std::atomic<std::uint64_t>>(0)] {
      std::array words{seed, started, ++*counter};
      return hash64(std::string_view{reinterpret_cast<const char*>(words.data()), sizeof words});
    };
    context.cache_bytes = [total = resources_->app->cache_bytes, counters = resources_->counters] {
      return total / std::max<std::size_t>(counters->hosted_partitions(), 1);
    };
    context.task_timeout = worker_.task_timeout;
    core_ = std::make_unique<processor>(std::move(context));
    index_watch_ = resources_->app->release->watch_indexes([weak = address()] {
      if (auto self = caf::actor_cast<host_actor>(weak))
        caf::anon_send(self, host_wakeup{millis{0}});
    });
  }

  /// A burst of messages shares its jobs, proposals and bundles.
  void schedule_flush() {
    if (cafx::mailbox_is_empty(this))
      flush();
    else if (!std::exchange(is_flush_pending_, true))
      send(this, host_wakeup{});
  }

  void flush() {
    if (core_)
      call_core([this] { run_core(); });
  }

  /// A worker survives an exception in a task, but the core would be in an unknown state.
  void call_core(const auto& step) {
    try {
      step();
    } catch (const std::exception& error) {
      stop_after({status::errored, error.what()});
    }
  }

  void complete(const auto& completion_handler) {
    call_core([&] {
      completion_handler();
      schedule_flush();
    });
  }

  /// The node starts another host, which begins with an empty cache.
  void stop_after(const failure& error) {
    log_internal_error(worker_.partition, error.message);
    quit(error_of(error));
  }

  void run_core() {
    auto is_accepted = resources_->app->release->is_open();
    if (is_serving_ && !is_accepted) // drops all queued work; the next host waits
      return quit(error_of({status::schema_conflict, "the cluster no longer accepts this release"}));
    if (has_rules_ && is_accepted && !std::exchange(is_serving_, true))
      core_->set_rules_version(rules_version);
    auto now = std::chrono::floor<millis>(clock().now().time_since_epoch());
    for (const auto& [task, payload] : std::exchange(arrived_, {}))
      core_->on_task(task, payload);
    jobs_.split_slow_groups(now);
    auto output = core_->take_output();
    for (auto& each : output.proposals)
      send_proposal(std::move(each));
    for (auto& [kind, jobs] : output.jobs)
      jobs_.start(kind, std::move(jobs), now);
    for (auto& [task, response] : output.responses) {
      auto pending = tasks_.extract(task);
      if (response)
        pending.mapped().deliver(worker_response{std::move(response).value()});
      else
        pending.mapped().deliver(error_of(response.error()));
    }
    if (output.fatal_error)
      return stop_after(*output.fatal_error);
    if (!output.readers.empty())
      await_barrier(std::move(output.readers));
    for (auto& each : output.calls)
      send_call(std::move(each));
    for (auto& each : output.effects)
      resources_->submit_effect(std::move(each), address());
    // CAF cannot cancel timers, so a wakeup is set only if no pending one comes in time.
    auto delay = std::clamp(std::min(output.wakeup - time_of(log_clock_->now()), jobs_.check_interval()), millis{1},
                            millis{60'000});
    if (resources_->app->supervision->is_exhausted())
      delay = std::min(delay, hand_over(now));
    if (wakeups_.empty() || now + delay + millis{1} < *wakeups_.begin())
      delayed_send(this, delay, host_wakeup{*wakeups_.insert(now + delay).first});
  }

  /// Asks for a new leader, and returns when to ask again. It waits first, because the other nodes may be no better off.
  millis hand_over(millis now) {
    constexpr millis backoff{2000};
    if (!hand_over_at_ || now >= *hand_over_at_)
      if (std::exchange(hand_over_at_, now + backoff))
        send_request(worker_.node(), transfer_leadership{worker_.partition}, [](const auto&) {});
    return *hand_over_at_ - now;
  }

  void run_job(job_kind kind, std::string_view type, std::function<void()> work, std::function<void()> on_done) {
    const auto& timing = resources_->timing;
    if (!timing || !timing->next)
      return run_on_pool(kind, type, std::move(work), std::move(on_done));
    // The delays stay outside the pool, where a job would keep the store of a crashed node open.
    auto delays = timing->next(kind);
    auto report = [this, delays, on_done = std::move(on_done)] {
      cafx::run_after(*this, delays.after, [this, on_done] { complete(on_done); });
    };
    cafx::run_after(*this, delays.before, [=, this, work = std::move(work)] { run_on_pool(kind, type, work, report); });
  }

  /// The pool takes its keys in turn, so accepted work does not queue behind requests, nor one partition behind another.
  void run_on_pool(job_kind kind, std::string_view type, std::function<void()> work, std::function<void()> on_done) {
    auto& pool = kind == job_kind::internal ? resources_->internal : *resources_->handlers;
    auto share = kind == job_kind::internal ? std::string{} : std::string{type};
    pool.request(
      *this, static_cast<char>(kind) + to_string(worker_.partition) + ' ' + share, std::move(work),
      [this, on_done = std::move(on_done)](const caf::error& error) {
        if (error)
          return quit(error);
        complete(on_done);
      },
      {}, services_, share);
  }

  void send_proposal(host_proposal next) {
    propose proposal{.type = next.type,
                     .payloads = std::move(next.payload),
                     .key = request_key::of_hash(worker_.keys.value_or(hash_range{}).last),
                     .forward = false};
    detail::send_request(
      *this, caf::actor_cast<caf::strong_actor_ptr>(worker_.log), caf::make_message(std::move(proposal)),
      [this, on_done = std::move(next.on_done)](cafx::message_content* content, const caf::error& error) {
        auto result = content ? cafx::take<propose_result>(*content) : std::nullopt;
        auto verdict = result ? failure_of(*result) : failure{status::replication_failed, failure_of(error).message};
        if (result && result->code == status::success)
          verdict = {status::success, std::string{result->response.view()}};
        complete([&] { on_done(verdict); });
      });
  }

  /// Calls `on_done` with the response or the error.
  template <class Handle, class Request, class Done>
  void send_request(const Handle& receiver, Request request, Done on_done) {
    request_checked(*this, receiver, std::move(request),
                    [this, then = std::move(on_done)](const auto& result) { this->complete([&] { then(result); }); });
  }

  void await_barrier(decltype(host_output::readers) waiting) {
    send_request(worker_.log, read_barrier{.forward = false}, [readers = std::move(waiting)](const auto& result) {
      for (const auto& each : readers)
        each(result ? failure{status::success, {}} : result.error());
    });
  }

  void send_call(host_call next) {
    auto key = request_key::of_hash(next.key_hash);
    auto timeout = std::chrono::ceil<millis>(attempt_timeout_for(call_timeout, next.payload.size()));
    if (next.is_query)
      send_request(worker_.node(), query{.payload = next.payload, .key = key, .timeout = timeout},
                   [on_done = std::move(next.on_done)](const auto& result) {
                     result ? on_done(result->response, result->time) : on_done(result.error(), {});
                   });
    else
      send_request(worker_.node(),
                   worker_request{.name = host_name, .payload = next.payload, .key = key, .timeout = timeout},
                   [on_done = std::move(next.on_done)](const auto& result) {
                     result ? on_done(result->response, {}) : on_done(result.error(), {});
                   });
  }

  worker_context worker_;
  std::shared_ptr<host_resources> resources_;
  std::uint64_t seed_;
  std::uint64_t time_queries_ = 0;
  std::optional<hybrid_clock> log_clock_;
  std::unique_ptr<processor> core_; ///< Null until both clocks have arrived.
  job_runner jobs_{std::bind_front(&host_impl::run_job, this)};
  std::vector<std::pair<task_id, bytes>> arrived_;
  std::set<millis> wakeups_;
  std::optional<millis> hand_over_at_;
  bool is_flush_pending_ = false;
  bool has_rules_ = false, is_serving_ = false;
  std::map<task_id, caf::typed_response_promise<worker_response>> tasks_;
  task_id last_task_ = 0;
  std::shared_ptr<node_services> services_;
  std::shared_ptr<void> index_watch_; ///< Wakes an idle host.
};

} // namespace

failure_or<done> start_hosts(const raft_actor& node, const row_store& store, std::shared_ptr<const application> app,
                             std::shared_ptr<host_metrics> counters, const detail::durable_setup& setup) {
  auto& home = *caf::actor_cast<caf::strong_actor_ptr>(node)->home_system;
  node_local(&home, node.id(), counters->operations); // for the node's clients and its metrics
  // Only threads outside the actor system can be abandoned.
  auto pool_of = [&](std::size_t threads, bool may_hang, std::size_t queued = SIZE_MAX) {
    return blocking_pool{{.threads_max = threads,
                          .queued_weight_max = queued,
                          .serial_by_key = false,
                          .system = may_hang && setup.dedicated_threads ? nullptr : &home,
                          .dedicated_threads = setup.dedicated_threads}};
  };
  auto handlers = std::make_shared<blocking_pool>(pool_of(handler_threads_max, /*may_hang=*/true));
  if (setup.dedicated_threads) // the pool measures waits in real time
    counters->set_handler_pool(handlers);
  auto effects =
    std::make_shared<blocking_pool>(pool_of(SIZE_MAX, /*may_hang=*/true, 0)); // the executor bounds its threads
  auto resources = std::make_shared<host_resources>(
    host_resources{store, app, counters, spawn_effect_executor(node, *app, counters, effects), handlers,
                   pool_of(internal_threads_max, /*may_hang=*/false)});
  if (const auto& supervision = resources->app->supervision; setup.dedicated_threads) {
    machine_handle machine = store;
    supervision->open(setup.directory + ".handlers", machine.store);
    resources->watchdog = start_watchdog(node, supervision, {handlers, effects});
  }
  if (!setup.dedicated_threads)
    resources->timing = node_local<job_timing>(&home, node.id());
  if (app->tracing && setup.dedicated_threads) {
    auto thread = app->tracing->start_thread();
    if (!thread)
      return thread.error();
    resources->span_thread = *std::move(thread);
  }
  auto handler_app = std::make_shared<application>(*resources->app);
  for (auto& each : handler_app->effects)
    each.second.start = {};
  resources->handler_app = std::move(handler_app);
  auto last_seed = std::make_shared<std::atomic<std::uint64_t>>(setup.seed != 0 ? setup.seed : random_nonzero());
  auto factory = [resources, last_seed](caf::actor_system& system, const worker_context& worker) {
    return system.spawn<host_impl>(worker, resources, ++*last_seed); // no two hosts may draw the same ids
  };
  auto started = spawn_on_leader(node, all_partitions, factory, host_name);
  return started ? failure_or<done>{done{}} : started.error();
}

} // namespace kommander::durable
