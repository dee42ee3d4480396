// The host: the worker on a partition's leader. `host_state` makes the decisions, and its blocking work runs on a pool.
#include <atomic>

#include "actors/caf/blocking_pool.hpp"
#include "actors/durable/host_state.hpp"

namespace kommander::durable {

struct retry_time_query {};

struct host_event {
  host_input input;
};

/// An effect's result, to be routed to its actor's current host.
struct effect_report {
  request_key key;
  effect_result content;
  caf::actor_addr origin; ///< The host that started the effect.
  int attempts = 0;
};

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'883, kommander::durable::effect_report)
KOMMANDER_LOCAL_MESSAGE(20'882, kommander::durable::host_event)
KOMMANDER_LOCAL_MESSAGE(20'884, kommander::durable::retry_time_query)

namespace kommander::durable {

namespace {

using host_actor = cafx::extended<worker_actor, void(host_event), void(retry_time_query)>;

using effect_reporter = cafx::typed<void(effect_report)>;

/// Retry policy for an `effect_report`.
constexpr int report_attempts_max = 10;
constexpr millis report_retry_delay{100};

/// Per-host limits on effect reports. The in-flight limit leaves the host capacity for other tasks.
constexpr std::size_t inflight_reports_max = 128, queued_reports_max = 65'536;

// Threads per node: one pool for all handlers, and one for each effect type.
constexpr std::size_t handler_threads_max = 16, effect_threads_max = 8;

/// Memory limit for queued effects of one type. Each counts as its payload plus the overhead.
constexpr std::size_t waiting_effect_bytes_max = std::size_t{16} << 20, effect_overhead_bytes = 1024;

/// Limits for one `propose_batch`. A single write set may exceed the byte limit.
constexpr std::size_t proposed_write_sets_max = 256, proposed_bytes_max = std::size_t{1} << 20;

/// Delay before a write set is proposed again.
constexpr millis proposal_backoff{20};

constexpr millis time_query_backoff{100};

/// Shorter than the timeout of the hint that is waiting for this pull.
constexpr millis pull_timeout{5000};

/// What the hosts of a node share.
struct host_resources {
  row_store store;
  std::shared_ptr<const application> app;
  std::shared_ptr<host_metrics> counters;
  effect_reporter reporter;
  blocking_pool handlers; ///< Holds at most one job per host.
  std::map<std::string, blocking_pool, std::less<>> effects = {};
};

/// Returns the exception message if the handler throws.
std::optional<std::string> run_effect(const application& app, const effect_job& job) {
  try {
    app.effects.at(job.content.effect.type)(job.content.effect.payload,
                                            {job.content.id, job.actor, job.content.failures});
    return std::nullopt;
  } catch (const std::exception& error) {
    return truncate_reason(error.what());
  } catch (...) {
    return "an exception of an unknown type";
  }
}

template <class Message>
void notify_host(const caf::actor_addr& host, Message message) {
  if (auto alive = caf::actor_cast<host_actor>(host))
    caf::anon_send(alive, std::move(message));
}

/// Reports of one host's effects.
struct report_queue {
  std::size_t inflight = 0;
  std::deque<effect_report> waiting;
};

using report_queues = std::map<caf::actor_addr, report_queue>;

void send_report(effect_reporter::pointer self, const caf::actor_addr& node,
                 const std::shared_ptr<report_queues>& queues, const effect_report& report) {
  auto send_next = [self, node, queues, origin = report.origin] {
    auto& queue = queues->at(origin);
    if (!queue.waiting.empty()) {
      auto next = std::move(queue.waiting.front());
      queue.waiting.pop_front();
      send_report(self, node, queues, next);
    } else if (--queue.inflight == 0) {
      queues->erase(origin);
    }
  };
  auto on_error = [self, send_next, copy = report](const caf::error&) mutable {
    if (++copy.attempts < report_attempts_max) {
      self->delayed_send(self, report_retry_delay, std::move(copy));
      return;
    }
    notify_host(copy.origin, host_event{effect_lost{copy.content.id}});
    send_next();
  };
  if (auto alive = caf::actor_cast<raft_actor>(node))
    ask(
      self, alive, worker_request{.name = host_name, .payload = encode(host_task{report.content}), .key = report.key},
      [send_next](const worker_result&) { send_next(); }, on_error);
}

/// Outlives the hosts, so that a split or a leader change does not rerun an effect that has just succeeded.
effect_reporter::behavior_type report_effects(effect_reporter::pointer self, const caf::actor_addr& node) {
  cafx::use_library_handlers(self);
  return {[self, node, queues = std::make_shared<report_queues>()](const effect_report& report) {
    auto& queue = (*queues)[report.origin];
    auto is_retry = report.attempts > 0; // already counted as in flight
    if (is_retry || queue.inflight < inflight_reports_max) {
      queue.inflight += is_retry ? 0 : 1;
      send_report(self, node, queues, report);
    } else if (queue.waiting.size() < queued_reports_max) {
      queue.waiting.push_back(report);
    } else {
      notify_host(report.origin, host_event{effect_lost{report.content.id}});
    }
  }};
}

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
        query_partition_time();
        tasks_.emplace(++last_task_, promise);
        on_input(task_arrived{last_task_, task.key.hash(), std::move(task.payload)});
        return promise;
      },
      [this](host_event& event) { on_input(std::move(event.input)); },
      [this](retry_time_query) {
        is_time_query_pending_ = false;
        query_partition_time();
      },
    };
  }

  /// A pending message keeps this object alive, and it must not keep the store open.
  void on_exit() override {
    *stopped_ = true;
    if (auto resources = std::exchange(resources_, nullptr))
      resources->counters->add_host(worker_.partition, -1);
    core_.reset();
    tasks_.clear();
    worker_.log = nullptr;
  }

private:
  /// One stopwatch reading is enough, because it never stops on a leader. The rules version may still rise, though.
  void query_partition_time() {
    if (!log_clock_ || *rules_version_ >= expiry_guard_version || std::exchange(is_time_query_pending_, true))
      return;
    ask(
      this, worker_.log, query{.payload = bytes::copy(time_query), .policy = read_policy::local, .forward = false},
      [this](const query_result& found) {
        auto time = decode<partition_time>(found.response).value();
        is_time_query_pending_ = false;
        *rules_version_ = time.version;
        if (!core_)
          start_core(*log_clock_, time.steady);
      },
      [this](const caf::error&) { delayed_send(this, time_query_backoff, retry_time_query{}); });
  }

  void start_core(const hybrid_clock& clock, time_span steady) {
    host_context context{worker_.partition, resources_->app, resources_->counters, {}, {}, {}};
    context.read = [store = resources_->store, partition = worker_.partition](std::uint32_t key_hash,
                                                                              const auto& reader) {
      store.read(partition, request_key::of_hash(key_hash), reader);
    };
    context.now = [clock] { return clock.now(); };
    context.advance = [clock](const hlc_timestamp& seen) { return detail::follow_peer_clock(clock, seen); };
    context.uncertainty = [clock] { return clock.uncertainty(); };
    context.time = [local = &system().clock(), origin = system().clock().now() - steady, version = rules_version_] {
      return partition_time{std::chrono::floor<time_span>(local->now() - origin), *version};
    };
    auto unique = clock.now();
    std::seed_seq seeds{seed_, seed_ >> 32, unique.time, unique.time >> 32, unique.node, unique.node >> 32};
    context.random.seed(seeds);
    core_ = std::make_shared<host_state>(std::move(context));
    advance();
  }

  void on_input(host_input input) {
    inputs_.push_back(std::move(input));
    advance();
  }

  void advance() {
    if (!core_ || is_core_busy_)
      return;
    for (auto& each : std::exchange(inputs_, {}))
      core_->on_input(std::move(each));
    auto output = core_->take_output();
    is_core_busy_ = core_->has_work();
    if (is_core_busy_) // keyed by host, not by partition: a blocked handler must not hold up this host's successor
      resources_->handlers.request(
        *this, std::to_string(id()), [core = core_] { core->work(); },
        [this](const caf::error& error) {
          if (error)
            return quit(error);
          is_core_busy_ = false;
          advance();
        });
    execute(output);
  }

  void execute(host_output& output) {
    propose_write_sets(output.write_sets, output.removals);
    for (auto& [task, response] : output.responses) {
      auto pending = tasks_.extract(task);
      if (response)
        pending.mapped().deliver(worker_response{*std::move(response)});
      else
        pending.mapped().deliver(error_of(response.error()));
    }
    if (!output.readers.empty())
      await_barrier(std::move(output.readers));
    for (const auto& each : output.pulls)
      send_pull(each);
    for (const auto& each : output.hints)
      send_hint(each);
    for (auto& each : output.effects)
      start_effect(std::move(each));
    if (output.needs_backoff)
      delayed_send(this, proposal_backoff, host_event{backoff_elapsed{}});
  }

  void propose_write_sets(std::vector<std::pair<durable_id, bytes>>& write_sets, const std::set<durable_id>& removals) {
    for (auto next = write_sets.begin(); next != write_sets.end();) {
      propose_batch proposal{.entries = {}, .forward = false};
      std::vector<durable_id> actors;
      for (std::size_t size = 0; next != write_sets.end() && actors.size() < proposed_write_sets_max; ++next) {
        if (size += next->second.size(); size > proposed_bytes_max && !actors.empty())
          break;
        proposal.entries.push_back({removals.contains(next->first) ? removal_type : write_set_type,
                                    std::move(next->second),
                                    true,
                                    {},
                                    request_key::of_hash(hash_of(next->first))});
        actors.push_back(std::move(next->first));
      }
      detail::send_request(
        *this, caf::actor_cast<caf::strong_actor_ptr>(worker_.log), caf::make_message(std::move(proposal)),
        [this, actors = std::move(actors)](cafx::message_content* content, const caf::error& error) {
          on_proposal_results(actors, content ? cafx::take<propose_batch_result>(*content) : std::nullopt, error);
        });
    }
  }

  void on_proposal_results(const std::vector<durable_id>& actors, const std::optional<propose_batch_result>& reply,
                           const caf::error& error) {
    auto is_complete = reply && reply->results.size() == actors.size();
    for (std::size_t i = 0; i < actors.size(); ++i)
      inputs_.emplace_back(
        write_set_done{actors[i], is_complete ? failure_of(reply->results[i])
                                              : failure{status::replication_failed, failure_of(error).message}});
    advance();
  }

  void await_barrier(std::vector<durable_id> readers) {
    auto end = [this, actors = std::make_shared<std::vector<durable_id>>(std::move(readers))](failure error) {
      on_input(barrier_done{std::move(*actors), std::move(error)});
    };
    ask(
      this, worker_.log, read_barrier{.forward = false},
      [end](const read_result&) {
        end({status::success, {}});
      },
      [end](const caf::error& error) { end(failure_of(error)); });
  }

  void send_pull(const pull_request& pull) {
    ask(
      this, worker_.node(),
      query{.payload = encode(store_query{pull}),
            .key = request_key::of_hash(hash_of(pull.sender)),
            .timeout = pull_timeout},
      [this, pull](const query_result& found) {
        on_input(pull_done{pull, found.response, found.time});
      },
      [this, pull](const caf::error& error) {
        on_input(pull_done{pull, failure_of(error)});
      });
  }

  void send_hint(const hint& message) {
    ask(
      this, worker_.node(),
      worker_request{.name = host_name,
                     .payload = encode(host_task{message}),
                     .key = request_key::of_hash(hash_of(message.receiver))},
      [this, message](const worker_result& result) {
        on_input(hint_done{message, result.response});
      },
      [this, message](const caf::error& error) {
        on_input(hint_done{message, failure_of(error)});
      });
  }

  void start_effect(effect_job job) {
    effect_report report{request_key::of_hash(hash_of(job.actor)), {job.row, job.content.id}, address()};
    auto threads = resources_->effects.find(job.content.effect.type);
    if (threads == resources_->effects.end()) {
      report.content.last_error = "the leader has no handler for this effect; set one with durable_options::on_effect";
      return caf::anon_send(resources_->reporter, std::move(report));
    }
    auto weight = job.content.effect.payload.size() + effect_overhead_bytes;
    auto work = [app = resources_->app, to = resources_->reporter, job = std::move(job), report,
                 host_stopped = stopped_]() mutable {
      if (*host_stopped) // the next host will run the effect
        return;
      report.content.last_error = run_effect(*app, job);
      caf::anon_send(to, std::move(report));
    };
    if (!threads->second.submit({.key = {}, .run = std::move(work), .weight = weight}))
      send(this, host_event{effect_lost{report.content.id}});
  }

  worker_context worker_;
  std::shared_ptr<host_resources> resources_;
  std::uint64_t seed_;
  std::optional<hybrid_clock> log_clock_;
  std::shared_ptr<std::atomic<std::uint32_t>> rules_version_ = std::make_shared<std::atomic<std::uint32_t>>(0);
  bool is_time_query_pending_ = false; ///< True during a `time_query` and its backoff.
  std::shared_ptr<host_state> core_;   ///< Null until both clocks have arrived.
  bool is_core_busy_ = false;          ///< True while a job owns the core.
  std::vector<host_input> inputs_;     ///< Buffered until the core is free.
  std::map<task_id, caf::typed_response_promise<worker_response>> tasks_;
  task_id last_task_ = 0;
  std::shared_ptr<std::atomic<bool>> stopped_ = std::make_shared<std::atomic<bool>>(false);
};

} // namespace

failure_or<done> start_hosts(const raft_actor& node, const row_store& store, std::shared_ptr<const application> app,
                             std::shared_ptr<host_metrics> counters, const detail::durable_setup& setup) {
  auto& home = *caf::actor_cast<caf::strong_actor_ptr>(node)->home_system;
  auto resources = std::make_shared<host_resources>(host_resources{
    store, std::move(app), std::move(counters), home.spawn(report_effects, node.address()),
    blocking_pool{
      {.threads_max = handler_threads_max, .system = &home, .dedicated_threads = setup.dedicated_threads}}});
  for (const auto& each : resources->app->effects)
    resources->effects.try_emplace(each.first, pool_options{.threads_max = effect_threads_max,
                                                            .queued_weight_max = waiting_effect_bytes_max,
                                                            .serial_by_key = false,
                                                            .system = &home,
                                                            .dedicated_threads = setup.dedicated_threads});
  auto seed = setup.seed;
  if (std::random_device source; seed == 0)
    seed = std::uint64_t{source()} << 32 | source();
  auto factory = [resources, seed](caf::actor_system& system, const worker_context& worker) {
    return system.spawn<host_impl>(worker, resources, seed);
  };
  auto started = spawn_on_leader(node, all_partitions, factory, host_name);
  if (started)
    started = store.serve_deadlines(node);
  return started ? failure_or<done>{done{}} : started.error();
}

} // namespace kommander::durable
