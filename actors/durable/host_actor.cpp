// The host: the worker on the leader of one partition. `host_state` makes the decisions, and works on a runner.
#include <atomic>

#include "actors/durable/host_state.hpp"
#include "actors/durable/runners.hpp"

namespace kommander::durable {

/// The runner has ended `host_state::work`.
struct core_returned {};

struct retry_time_query {};

struct host_event {
  host_input input;
};

/// Result of an effect on its way to the present host of its actor.
struct effect_report {
  request_key key;
  effect_result content;
  caf::actor_addr origin; ///< Host that has begun the effect.
  int attempts = 0;
};

} // namespace kommander::durable

KOMMANDER_LOCAL_MESSAGE(20'883, kommander::durable::effect_report)
KOMMANDER_LOCAL_MESSAGE(20'881, kommander::durable::core_returned)
KOMMANDER_LOCAL_MESSAGE(20'882, kommander::durable::host_event)
KOMMANDER_LOCAL_MESSAGE(20'884, kommander::durable::retry_time_query)

namespace kommander::durable {

namespace {

using host_actor = cafx::extended<worker_actor, void(core_returned), void(host_event), void(retry_time_query)>;

using effect_reporter = cafx::typed<void(effect_report)>;

/// Maximum number of attempts for an `effect_report`, and the pause between them.
constexpr int report_attempts_max = 10;
constexpr millis report_pause{100};

/// Maximum number of a host's reports on their way, which leaves it room for other tasks, and of those that wait.
constexpr std::size_t open_reports_max = 128, waiting_reports_max = 65'536;

// Threads of a node: for all handlers, and for each type of effects.
constexpr std::size_t handler_threads_max = 16, effect_threads_max = 8;

/// Size of the effects of one type that may wait in memory. Each counts with its payload and the overhead.
constexpr std::size_t waiting_effect_bytes_max = std::size_t{16} << 20, effect_overhead_bytes = 1024;

/// Limits of one `propose_batch`. A single step may exceed the bytes.
constexpr std::size_t proposed_steps_max = 256, proposed_bytes_max = std::size_t{1} << 20;

/// Pause before a step is proposed again.
constexpr millis step_pause{20};

constexpr millis time_query_backoff{100};

/// Shorter than the time of the hint that waits for the pull.
constexpr millis pull_timeout{5000};

/// What the hosts of a node share.
struct host_supplies {
  row_store store;
  std::shared_ptr<const application> code;
  std::shared_ptr<activity> counters;
  effect_reporter reporter;
  runners handlers;
  std::map<std::string, runners, std::less<>> effects = {};
};

/// Returns the text of the handler's exception.
std::optional<std::string> run_effect(const application& code, const effect_order& order) {
  try {
    code.effects.at(order.content.effect.type)(order.content.effect.payload,
                                               {order.content.id, order.actor, order.content.failures});
    return std::nullopt;
  } catch (const std::exception& why) {
    return shortened(why.what());
  } catch (...) {
    return "an exception of an unknown type";
  }
}

template <class Message>
void tell_host(const caf::actor_addr& host, Message message) {
  if (auto alive = caf::actor_cast<host_actor>(host))
    caf::anon_send(alive, std::move(message));
}

/// Reports of one host's effects.
struct report_line {
  std::size_t open = 0;
  std::deque<effect_report> waiting;
};

using report_lines = std::map<caf::actor_addr, report_line>;

void send_report(effect_reporter::pointer self, const caf::actor_addr& node, const std::shared_ptr<report_lines>& lines,
                 const effect_report& report) {
  auto send_next = [self, node, lines, origin = report.origin] {
    auto& line = lines->at(origin);
    if (!line.waiting.empty()) {
      auto next = std::move(line.waiting.front());
      line.waiting.pop_front();
      send_report(self, node, lines, next);
    } else if (--line.open == 0) {
      lines->erase(origin);
    }
  };
  auto repeat = [self, send_next, again = report](const caf::error&) mutable {
    if (++again.attempts < report_attempts_max) {
      self->delayed_send(self, report_pause, std::move(again));
      return;
    }
    tell_host(again.origin, host_event{effect_lost{again.content.id}});
    send_next();
  };
  if (auto alive = caf::actor_cast<raft_actor>(node))
    ask(
      self, alive, worker_request{.name = host_name, .payload = encode(host_task{report.content}), .key = report.key},
      [send_next](const worker_result&) { send_next(); }, repeat);
}

/// It outlives each host, so a split or a new leader does not repeat an effect that has just succeeded.
effect_reporter::behavior_type report_effects(effect_reporter::pointer self, const caf::actor_addr& node) {
  cafx::use_library_handlers(self);
  return {[self, node, lines = std::make_shared<report_lines>()](const effect_report& report) {
    auto& line = (*lines)[report.origin];
    auto is_repeat = report.attempts > 0; // it counts as open already
    if (is_repeat || line.open < open_reports_max) {
      line.open += is_repeat ? 0 : 1;
      send_report(self, node, lines, report);
    } else if (line.waiting.size() < waiting_reports_max) {
      line.waiting.push_back(report);
    } else {
      tell_host(report.origin, host_event{effect_lost{report.content.id}});
    }
  }};
}

class host_impl final : public host_actor::base {
public:
  host_impl(caf::actor_config& config, worker_context here, std::shared_ptr<host_supplies> supplies, std::uint64_t seed)
    : host_actor::base{config},
      here_{std::move(here)},
      supplies_{std::move(supplies)},
      seed_{seed} {
    supplies_->counters->add_host(here_.partition, 1);
  }

  const char* name() const override {
    return "kommander.durable_host";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    ask(
      this, here_.node(), get_clock{},
      [this](const hybrid_clock& found) {
        log_clock_ = found;
        read_time();
      },
      [this](const caf::error& why) { quit(why); });
    return {
      [this](worker_task& task) {
        auto promise = make_response_promise<worker_answer>();
        read_time();
        tasks_.emplace(++last_task_, promise);
        take(task_arrived{last_task_, task.key.hash(), std::move(task.payload)});
        return promise;
      },
      [this](core_returned) {
        is_core_away_ = false;
        advance();
      },
      [this](host_event& event) { take(std::move(event.input)); },
      [this](retry_time_query) {
        reads_time_ = false;
        read_time();
      },
    };
  }

  /// A pending message keeps this object, which must not keep the store open.
  void on_exit() override {
    *has_ended_ = true;
    if (auto supplies = std::exchange(supplies_, nullptr))
      supplies->counters->add_host(here_.partition, -1);
    core_.reset();
    tasks_.clear();
    here_.log = nullptr;
  }

private:
  /// One reading of the stopwatch is enough, because it never stops on a leader. But the version may still rise.
  void read_time() {
    if (!log_clock_ || *version_ >= guard_version || std::exchange(reads_time_, true))
      return;
    ask(
      this, here_.log, query{.payload = bytes::copy(time_query), .policy = read_policy::local, .forward = false},
      [this](const query_result& found) {
        auto time = decode<partition_time>(found.answer).value();
        reads_time_ = false;
        *version_ = time.version;
        if (!core_)
          begin(*log_clock_, time.steady);
      },
      [this](const caf::error&) { delayed_send(this, time_query_backoff, retry_time_query{}); });
  }

  void begin(const hybrid_clock& clock, time_span steady) {
    surroundings around{here_.partition, supplies_->code, supplies_->counters, {}, {}, {}};
    around.read = [store = supplies_->store, partition = here_.partition](std::uint32_t key_hash, const auto& reader) {
      store.read(partition, request_key::of_hash(key_hash), reader);
    };
    around.now = [clock] { return clock.now(); };
    around.advance = [clock](const hlc_timestamp& seen) { return detail::follow_peer_clock(clock, seen); };
    around.uncertainty = [clock] { return clock.uncertainty(); };
    around.time = [local = &system().clock(), origin = system().clock().now() - steady, version = version_] {
      return partition_time{std::chrono::floor<time_span>(local->now() - origin), *version};
    };
    auto unique = clock.now();
    std::seed_seq seeds{seed_, seed_ >> 32, unique.time, unique.time >> 32, unique.node, unique.node >> 32};
    around.random.seed(seeds);
    core_ = std::make_shared<host_state>(std::move(around));
    advance();
  }

  void take(host_input input) {
    inputs_.push_back(std::move(input));
    advance();
  }

  void advance() {
    if (!core_ || is_core_away_)
      return;
    for (auto& each : std::exchange(inputs_, {}))
      core_->take(std::move(each));
    auto output = core_->take_output();
    is_core_away_ = core_->has_work();
    if (is_core_away_)
      supplies_->handlers.run([core = core_, host = address()] {
        core->work();
        tell_host(host, core_returned{});
      });
    carry_out(output);
  }

  void carry_out(host_output& output) {
    propose_steps(output.steps, output.removals);
    for (auto& [task, answer] : output.answers) {
      auto open = tasks_.extract(task);
      if (answer)
        open.mapped().deliver(worker_answer{*std::move(answer)});
      else
        open.mapped().deliver(error_of(answer.error()));
    }
    if (!output.readers.empty())
      await_barrier(std::move(output.readers));
    for (const auto& each : output.pulls)
      send_pull(each);
    for (const auto& each : output.hints)
      send_hint(each);
    for (auto& each : output.effects)
      begin_effect(std::move(each));
    if (output.wants_pause)
      delayed_send(this, step_pause, host_event{pause_ended{}});
  }

  void propose_steps(std::vector<std::pair<durable_id, bytes>>& steps, const std::set<durable_id>& removals) {
    for (auto next = steps.begin(); next != steps.end();) {
      propose_batch together{.entries = {}, .forward = false};
      std::vector<durable_id> actors;
      for (std::size_t size = 0; next != steps.end() && actors.size() < proposed_steps_max; ++next) {
        if (size += next->second.size(); size > proposed_bytes_max && !actors.empty())
          break;
        together.entries.push_back({removals.contains(next->first) ? removal_type : step_type,
                                    std::move(next->second),
                                    true,
                                    {},
                                    request_key::of_hash(hash_of(next->first))});
        actors.push_back(std::move(next->first));
      }
      detail::send_request(
        *this, caf::actor_cast<caf::strong_actor_ptr>(here_.log), caf::make_message(std::move(together)),
        [this, actors = std::move(actors)](cafx::message_content* content, const caf::error& why) {
          end_steps(actors, content ? cafx::take<propose_batch_result>(*content) : std::nullopt, why);
        });
    }
  }

  void end_steps(const std::vector<durable_id>& actors, const std::optional<propose_batch_result>& ended,
                 const caf::error& why) {
    auto is_whole = ended && ended->results.size() == actors.size();
    for (std::size_t i = 0; i < actors.size(); ++i)
      inputs_.emplace_back(step_ended{actors[i], is_whole
                                                   ? failure_of(ended->results[i])
                                                   : failure{status::replication_failed, failure_of(why).message}});
    advance();
  }

  void await_barrier(std::vector<durable_id> readers) {
    auto end = [this, actors = std::make_shared<std::vector<durable_id>>(std::move(readers))](failure why) {
      take(barrier_ended{std::move(*actors), std::move(why)});
    };
    ask(
      this, here_.log, read_barrier{.forward = false},
      [end](const read_result&) {
        end({status::success, {}});
      },
      [end](const caf::error& why) { end(failure_of(why)); });
  }

  void send_pull(const pull& asked) {
    ask(
      this, here_.node(),
      query{.payload = encode(store_question{asked}),
            .key = request_key::of_hash(hash_of(asked.sender)),
            .timeout = pull_timeout},
      [this, asked](const query_result& found) {
        take(pull_ended{asked, found.answer, found.time});
      },
      [this, asked](const caf::error& why) {
        take(pull_ended{asked, failure_of(why)});
      });
  }

  void send_hint(const hint& told) {
    ask(
      this, here_.node(),
      worker_request{
        .name = host_name, .payload = encode(host_task{told}), .key = request_key::of_hash(hash_of(told.receiver))},
      [this, told](const worker_result& said) {
        take(hint_ended{told, said.answer});
      },
      [this, told](const caf::error& why) {
        take(hint_ended{told, failure_of(why)});
      });
  }

  void begin_effect(effect_order order) {
    effect_report report{request_key::of_hash(hash_of(order.actor)), {order.row, order.content.id}, address()};
    auto threads = supplies_->effects.find(order.content.effect.type);
    if (threads == supplies_->effects.end()) {
      report.content.trouble = "the leader has no handler for this effect; set one with durable_options::on_effect";
      return caf::anon_send(supplies_->reporter, std::move(report));
    }
    auto weight = order.content.effect.payload.size() + effect_overhead_bytes;
    auto job = [code = supplies_->code, to = supplies_->reporter, order = std::move(order), report,
                is_over = has_ended_]() mutable {
      if (*is_over) // the next host begins the effect
        return;
      report.content.trouble = run_effect(*code, order);
      caf::anon_send(to, std::move(report));
    };
    if (!threads->second.run(std::move(job), weight))
      send(this, host_event{effect_lost{report.content.id}});
  }

  worker_context here_;
  std::shared_ptr<host_supplies> supplies_;
  std::uint64_t seed_;
  std::optional<hybrid_clock> log_clock_;
  std::shared_ptr<std::atomic<std::uint32_t>> version_ = std::make_shared<std::atomic<std::uint32_t>>(0);
  bool reads_time_ = false;          ///< True during a `time_query` and its backoff.
  std::shared_ptr<host_state> core_; ///< Null until both clocks have arrived.
  bool is_core_away_ = false;        ///< True while a runner has the core.
  std::vector<host_input> inputs_;   ///< They wait for the core.
  std::map<task_id, caf::typed_response_promise<worker_answer>> tasks_;
  task_id last_task_ = 0;
  std::shared_ptr<std::atomic<bool>> has_ended_ = std::make_shared<std::atomic<bool>>(false);
};

} // namespace

failure_or<done> start_hosts(const raft_actor& node, const row_store& store, std::shared_ptr<const application> code,
                             std::shared_ptr<activity> counters, const detail::durable_setup& setup) {
  auto& home = *caf::actor_cast<caf::strong_actor_ptr>(node)->home_system;
  auto supplies = std::make_shared<host_supplies>(
    host_supplies{store, std::move(code), std::move(counters), home.spawn(report_effects, node.address()),
                  runners{home, setup.own_threads ? handler_threads_max : 0, 0}});
  for (const auto& each : supplies->code->effects)
    supplies->effects.try_emplace(each.first, home, setup.own_threads ? effect_threads_max : 0,
                                  waiting_effect_bytes_max);
  auto seed = setup.seed;
  if (std::random_device source; seed == 0)
    seed = std::uint64_t{source()} << 32 | source();
  auto factory = [supplies, seed](caf::actor_system& system, const worker_context& here) {
    return system.spawn<host_impl>(here, supplies, seed);
  };
  auto started = spawn_on_leader(node, all_partitions, factory, host_name);
  if (started)
    started = store.serve_deadlines(node);
  return started ? failure_or<done>{done{}} : started.error();
}

} // namespace kommander::durable
