#include "actors/node/worker_manager_actor.hpp"

#include <atomic>
#include <map>
#include <utility>

#include "actors/caf/open_request.hpp"
#include "actors/common/exception_text.hpp"
#include "actors/common/node_budget.hpp"
#include "actors/common/times.hpp"
#include "kommander/call.hpp"
#include "kommander/detail/overload_gate.hpp"

namespace kommander {

/// Request to a starter, which fills in the context's `log`.
struct start_worker {
  worker_context context;
};

struct worker_spawn_result {
  caf::strong_actor_ptr actor;
  std::string problem; ///< Empty if there is an actor.
};

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'728, kommander::start_worker)
KOMMANDER_LOCAL_MESSAGE(20'729, kommander::worker_spawn_result)

namespace kommander {

namespace {

constexpr std::chrono::milliseconds worker_manager_tick_interval{50};

/// Limit on pending tasks across all workers of a node.
constexpr queue_cost node_tasks_max{16'384, std::uint64_t{256} << 20};

constexpr std::size_t worker_problems_max = 64;

/// Longer application error messages are truncated.
constexpr std::size_t worker_text_bytes_max = 1024;

std::string truncate_worker_text(std::string_view text) {
  return std::string{text.substr(0, worker_text_bytes_max)};
}

void send_worker_exit(const caf::strong_actor_ptr& worker, caf::exit_reason reason) {
  caf::anon_send_exit(caf::actor_cast<caf::actor>(worker), reason);
}

// -- the fence ----------------------------------------------------------------------------------------------------

template <class Request>
caf::result<response_of<Request>> forward_fenced(fenced_log::pointer self, const worker_context& context,
                                                 Request& request) {
  if (request.partition && request.partition != context.partition)
    return error_of(invalid_argument("the request names partition " + to_string(*request.partition)
                                     + ", but the log of this worker is that of partition "
                                     + to_string(context.partition)
                                     + ": omit the partition, or ask worker_context::node()"));
  auto node = context.node();
  if (!node)
    return error_of({status::stopping, "the node of this worker has ended"});
  request.partition = context.partition;
  request.expected_term = context.term;
  if constexpr (std::is_same_v<Request, propose_batch>)
    for (auto& each : request.entries)
      each.expected_generation = context.current;
  else if constexpr (requires { request.expected_generation; })
    request.expected_generation = context.current;
  return self->delegate(node, std::move(request));
}

fenced_log::behavior_type fence_requests(fenced_log::pointer self, const worker_context& context) {
  cafx::use_library_handlers(self);
  return {
    [=](propose& x) { return forward_fenced(self, context, x); },
    [=](propose_batch& x) { return forward_fenced(self, context, x); },
    [=](commit_proposal& x) { return forward_fenced(self, context, x); },
    [=](rollback_proposal& x) { return forward_fenced(self, context, x); },
    [=](query& x) { return forward_fenced(self, context, x); },
    [=](read_barrier& x) { return forward_fenced(self, context, x); },
  };
}

// -- the starter --------------------------------------------------------------------------------------------------

using starter_actor = cafx::typed<worker_spawn_result(start_worker)>;

class starter_impl final : public starter_actor::base {
public:
  starter_impl(caf::actor_config& config, worker_factory factory)
    : starter_actor::base{config},
      factory_{std::move(factory)} {}

  const char* name() const override {
    return "kommander.starter";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {[this](start_worker& action) { return spawn_worker(action.context); }};
  }

  /// If the worker manager exited while the factory ran, it never learned of the last worker.
  void on_exit() override {
    send_worker_exit(caf::actor_cast<caf::strong_actor_ptr>(last_worker_), caf::exit_reason::kill);
    factory_ = nullptr;
  }

private:
  worker_spawn_result spawn_worker(worker_context& context) {
    try {
      context.log = system().spawn(fence_requests, context);
      auto worker = factory_(system(), context).pointer;
      if (!worker || worker->node() != node())
        return {nullptr, "its factory did not return an actor of this process"};
      last_worker_ = caf::actor_cast<caf::weak_actor_ptr>(worker);
      return {std::move(worker), {}};
    } catch (const std::exception& e) {
      return {nullptr, "its factory threw: " + truncate_worker_text(e.what())};
    } catch (...) {
      return {nullptr, "its factory threw an exception that is not a std::exception"};
    }
  }

  worker_factory factory_;
  caf::weak_actor_ptr last_worker_;
};

// -- the worker manager -----------------------------------------------------------------------------------------------

class worker_manager_impl final : public worker_manager_actor::base {
public:
  worker_manager_impl(caf::actor_config& config, worker_manager_parts parts)
    : worker_manager_actor::base{config},
      parts_{std::move(parts)} {}

  const char* name() const override {
    return "kommander.worker_manager";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler([this](const caf::down_msg& down) { on_down(down); });
    return {
      [this](local_worker_request& x) { return on_request(x.partition, x.request); },
      [this](const scope_change& x) {
        core_.set_scope(x.partition, x.scope, now());
        process_actions();
      },
      [this](registration_change& x) { on_registration(x); },
      [this](const stop_workers&) {
        core_.clear_scopes(now());
        process_actions();
      },
      [this](const get_worker_problems&) { return list_problems(); },
      [this](const worker_manager_tick&) { on_tick(); },
    };
  }

  void on_exit() override {
    while (!workers_.empty()) {
      auto id = workers_.begin()->first;
      send_worker_exit(workers_.at(id).actor, caf::exit_reason::kill);
      forget(id, "its node has stopped");
    }
    for (const auto& [number, starter] : std::exchange(starters_, {}))
      caf::anon_send_exit(starter, caf::exit_reason::user_shutdown);
  }

private:
  /// A task counts until its worker responds, even after a timeout: it may still be in the worker's mailbox.
  struct pending_task {
    std::size_t size = 0;
    time_point sent_at{};
    std::chrono::milliseconds timeout{0};
    std::optional<caf::typed_response_promise<worker_result>> caller; ///< Unset after the timeout.
    caf::message_id request = {};
  };

  struct running_worker {
    caf::strong_actor_ptr actor;
    std::string label;
    std::map<std::uint64_t, pending_task> tasks = {}; ///< Ordered by number, and thus by age.
    std::size_t task_bytes = 0;
  };

  // -- workers ------------------------------------------------------------------------------------------------------

  void on_registration(registration_change& change) {
    if (change.factory) {
      auto& factory = change.factory;
      starters_[change.number] = parts_.has_threads
                                   ? starter_actor{system().spawn<starter_impl, caf::detached>(std::move(factory))}
                                   : starter_actor{system().spawn<starter_impl>(std::move(factory))};
      core_.add(change.number, change.partition, std::move(change.name), now());
    } else {
      core_.remove(change.number, now());
    }
    process_actions();
  }

  void process_actions() {
    for (const auto& action : core_.take_actions())
      execute_action(action);
    if ((!core_.is_idle() || !workers_with_tasks_.empty()) && !std::exchange(tick_scheduled_, true))
      delayed_send(this, worker_manager_tick_interval, worker_manager_tick{});
  }

  void execute_action(const worker_action& action) {
    auto id = action.worker;
    switch (action.kind) {
      case worker_action_kind::start: return start(id, action.scope);
      case worker_action_kind::request_exit:
        return send_worker_exit(workers_.at(id).actor, caf::exit_reason::user_shutdown);
      case worker_action_kind::kill: return send_worker_exit(workers_.at(id).actor, caf::exit_reason::kill);
      case worker_action_kind::abandon: return forget(id, "it was killed");
      case worker_action_kind::log_error:
        return parts_.logger->error("partition {}: {}", id.partition.value(), action.text);
      case worker_action_kind::release:
        return caf::anon_send_exit(starters_.extract(id.registration).mapped(), caf::exit_reason::user_shutdown);
    }
  }

  void start(worker_id id, const worker_scope& scope) {
    worker_context context{id.partition, scope.term,  scope.keys.current, scope.keys.range,
                           {},           parts_.node, parts_.timeout};
    request(starters_.at(id.registration), caf::infinite, start_worker{std::move(context)})
      .then([this, id](worker_spawn_result& result) { on_spawned(id, std::move(result)); },
            [this, id](const caf::error& error) {
              on_spawned(id, {nullptr, cafx::describe(system(), error)});
            });
  }

  void on_spawned(worker_id id, worker_spawn_result result) {
    if (result.actor && !addresses_.emplace(result.actor->id(), id).second)
      result = {nullptr, "its factory returned the actor of another worker; spawn a new one in each call"};
    if (result.actor) {
      monitor(caf::actor_cast<caf::actor>(result.actor));
      workers_.emplace(id, running_worker{std::move(result.actor), core_.label_of(id)});
    }
    core_.on_started(id, result.problem, now());
    process_actions();
  }

  void on_down(const caf::down_msg& down) {
    auto found = addresses_.find(down.source.id());
    if (found == addresses_.end())
      return; // it was killed
    auto id = found->second;
    auto is_normal = !down.reason || down.reason == caf::exit_reason::normal;
    auto problem = is_normal ? std::string{} : truncate_worker_text(cafx::describe(system(), down.reason));
    forget(id, is_normal ? "it has ended" : "it has ended with " + problem);
    core_.on_exited(id, problem, now());
    process_actions();
  }

  void forget(worker_id id, const std::string& cause) {
    auto worker = std::move(workers_.extract(id).mapped());
    addresses_.erase(worker.actor->id());
    workers_with_tasks_.erase(id);
    pending_task_cost_.entries -= worker.tasks.size();
    pending_task_cost_.bytes -= worker.task_bytes;
    for (auto& [number, task] : worker.tasks) {
      cafx::abandon_request(*this, task.request);
      if (task.caller)
        task.caller->deliver(result_of(status::replication_failed, worker.label + " has not responded, because " + cause
                                                                     + "; the outcome is unknown"));
    }
  }

  worker_problem_list list_problems() {
    auto all = core_.problems();
    for (const auto& [id, worker] : workers_)
      if (!worker.tasks.empty() && now() - worker.tasks.begin()->second.sent_at >= parts_.timeout)
        all.emplace(id, worker.label + timeout_text(parts_.timeout));
    worker_problem_list list;
    for (auto& [id, text] : all)
      if (list.problems.size() < worker_problems_max)
        list.problems.push_back({id.partition, std::move(text)});
    return list;
  }

  // -- requests -----------------------------------------------------------------------------------------------------

  caf::result<worker_result> on_request(partition_id partition, worker_request& request) {
    auto found = core_.receiver(partition, request.name, request.key.hash());
    if (!found && request.forward)
      return delegate(parts_.forwarder, std::move(request));
    if (!found)
      return result_of(found.error().code, found.error().message);
    auto id = *found;
    auto& worker = workers_.at(id);
    auto size = request.payload.size();
    auto is_full = worker.tasks.size() >= worker_tasks_max
                   || (!worker.tasks.empty() && worker.task_bytes + size > worker_task_bytes_max);
    if (is_full || pending_task_cost_.entries >= node_tasks_max.entries
        || pending_task_cost_.bytes + size > node_tasks_max.bytes)
      return result_of(status::proposal_queue_full,
                       (is_full ? worker.label + " has " : "the workers of the leader have ")
                         + std::to_string(is_full ? worker.tasks.size() : pending_task_cost_.entries)
                         + " pending requests with "
                         + std::to_string(is_full ? worker.task_bytes : pending_task_cost_.bytes)
                         + " bytes, and no capacity for this one; retry the request later");
    auto number = ++last_task_id_;
    auto promise = make_response_promise<caf::typed_response_promise<worker_result>>();
    auto timeout = request.timeout.count() > 0 ? std::min(request.timeout, parts_.timeout) : parts_.timeout;
    worker.tasks.emplace(number, pending_task{size, now(), timeout, promise});
    worker.task_bytes += size;
    pending_task_cost_.entries += 1;
    pending_task_cost_.bytes += size;
    workers_with_tasks_.insert(id);
    worker.tasks.at(number).request =
      cafx::open_request(*this, worker.actor, caf::make_message(worker_task{request.key, request.payload.compacted()}),
                         [this, id, number](cafx::message_content* response, const caf::error& error) {
                           on_response(id, number, response, error);
                         });
    process_actions();
    return promise;
  }

  void on_response(worker_id id, std::uint64_t number, cafx::message_content* response, const caf::error& error) {
    auto found = workers_.find(id);
    if (found == workers_.end() || !found->second.tasks.contains(number))
      return;
    auto& worker = found->second;
    auto task = std::move(worker.tasks.extract(number).mapped());
    worker.task_bytes -= task.size;
    pending_task_cost_.entries -= 1;
    pending_task_cost_.bytes -= task.size;
    if (task.caller)
      task.caller->deliver(response != nullptr ? result_of(worker, cafx::take<worker_response>(*response))
                                               : result_of(worker, error));
  }

  [[nodiscard]] worker_result result_of(status code, std::string reason) const {
    auto retry_after = code == status::proposal_queue_full ? detail::default_retry_after : std::chrono::milliseconds{0};
    return {code, {}, parts_.self, std::move(reason), retry_after};
  }

  [[nodiscard]] worker_result result_of(const running_worker& worker, std::optional<worker_response> response) const {
    if (!response)
      return result_of(status::worker_failed,
                       worker.label + " responded with the wrong type: return a worker_response");
    if (response->payload.size() > response_bytes_max)
      return result_of(status::result_lost, "the response of " + worker.label + " has "
                                              + std::to_string(response->payload.size()) + " bytes, but the maximum is "
                                              + std::to_string(response_bytes_max) + "; respond in parts");
    return {status::success, std::move(response->payload), parts_.self, {}};
  }

  /// No other status from a worker is passed through: it could falsely claim that the request never arrived.
  [[nodiscard]] worker_result result_of(const running_worker& worker, const caf::error& error) {
    if (auto thrown = cafx::exception_message(error))
      return cafx::is_thrown_rejection(error)
               ? result_of(status::rejected, truncate_worker_text(*thrown))
               : result_of(status::worker_failed, worker.label
                                                    + " has thrown; the exception is in the log of its node, "
                                                    + refer_to_log(truncate_worker_text(*thrown)));
    if (cafx::is_status_error(error) && outcome(error) == proposal_outcome::rejected)
      return result_of(status::rejected, truncate_worker_text(failure_of(error).message));
    auto has_ended = cafx::has_ended(worker.actor);
    return result_of(has_ended ? status::replication_failed : status::worker_failed,
                     worker.label + (has_ended ? " ended without a response: " : " responded with an error: ")
                       + truncate_worker_text(cafx::describe(system(), error)));
  }

  // -- time ---------------------------------------------------------------------------------------------------------

  void on_tick() {
    tick_scheduled_ = false;
    auto at = now();
    for (auto id : std::exchange(workers_with_tasks_, {})) {
      auto& worker = workers_.at(id);
      for (auto& [number, task] : worker.tasks) {
        if (at - task.sent_at < task.timeout)
          workers_with_tasks_.insert(id);
        else if (auto caller = std::exchange(task.caller, std::nullopt))
          caller->deliver(result_of(status::proposal_timeout,
                                    worker.label + timeout_text(task.timeout) + "; the outcome is unknown"));
      }
    }
    core_.tick(at);
    process_actions();
  }

  [[nodiscard]] std::string timeout_text(std::chrono::milliseconds timeout) const {
    if (timeout < parts_.timeout)
      return " has not responded within " + std::to_string(timeout.count()) + " ms";
    return " has not responded to a request within proposal_timeout (" + std::to_string(parts_.timeout.count())
           + " ms)";
  }

  time_point now() {
    return local_time(clock().now());
  }

  worker_manager_parts parts_;
  worker_core core_;
  std::map<std::uint64_t, starter_actor> starters_; ///< By registration.
  std::map<worker_id, running_worker> workers_;
  std::map<caf::actor_id, worker_id> addresses_;
  std::set<worker_id> workers_with_tasks_; ///< Workers that may have tasks that have not timed out.
  queue_cost pending_task_cost_;           ///< Pending tasks of all workers.
  std::uint64_t last_task_id_ = 0;
  bool tick_scheduled_ = false;
};

} // namespace

worker_manager_actor spawn_worker_manager(caf::actor_system& system, worker_manager_parts parts) {
  return system.spawn<worker_manager_impl, caf::lazy_init>(std::move(parts));
}

// -- the public interface -----------------------------------------------------------------------------------------

void worker_registration::end() const {
  if (auto node = caf::actor_cast<caf::strong_actor_ptr>(node_))
    cafx::enqueue(node, nullptr, caf::make_message(registration_change{number_}), nullptr);
}

failure_or<worker_registration> spawn_on_leader(const raft_actor& node, std::optional<partition_id> partition,
                                                worker_factory factory, std::string name) {
  static std::atomic<std::uint64_t> last_registration_id{0};
  auto target = caf::actor_cast<caf::strong_actor_ptr>(node);
  if (!target || target->node() != target->home_system->node())
    return invalid_argument("the node is not in this process: call spawn_on_leader with the handle from spawn_raft");
  if (partition == system_partition)
    return invalid_argument("partition 0 has no workers: name a partition of the application, or all_partitions");
  if (!factory)
    return invalid_argument("the factory is empty: pass a function that spawns the worker");
  if (name.size() > worker_name_bytes_max)
    return invalid_argument("the name of the worker has " + std::to_string(name.size()) + " bytes, but the maximum is "
                            + std::to_string(worker_name_bytes_max) + ": use a shorter one");
  auto number = ++last_registration_id;
  cafx::enqueue(target, nullptr,
                caf::make_message(registration_change{number, partition, std::move(name), std::move(factory)}),
                nullptr);
  return worker_registration{caf::actor_cast<caf::weak_actor_ptr>(target), number};
}

} // namespace kommander
