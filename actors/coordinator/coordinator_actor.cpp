#include "actors/coordinator/coordinator_actor.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/caf/request_sender.hpp"
#include "actors/common/log.hpp"
#include "actors/common/times.hpp"
#include "actors/coordinator/stall_monitor.hpp"
#include "actors/replicated/roster_steps.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

using change_promise = caf::typed_response_promise<change_result>;

/// Period of `coordinator_tick`. The timer stops while no task or caller needs it.
constexpr milliseconds tick_interval{25};

/// Delay before a change is proposed again.
constexpr time_span retry_delay = milliseconds{50};

/// Limit on waiting callers. Further requests are rejected.
constexpr std::size_t change_waiters_max = 1024;

/// Limits of `node_status::stalled`.
constexpr milliseconds reported_stall_min{1000};
constexpr std::size_t reported_stalls_max = 64;

/// Poll interval for a node that is replacing its disk.
constexpr time_span new_disk_poll_interval = milliseconds{250};

change_result change_failure(status code, std::string reason) {
  change_result result;
  result.code = code;
  result.reason = std::move(reason);
  return result;
}

change_result too_many_waiters(const std::string& waiters) {
  return change_failure(status::proposal_queue_full, std::to_string(change_waiters_max) + " " + waiters
                                                       + " on this node, the maximum; retry the request later");
}

/// Returns the command for partition 0, or nothing if the request is invalid regardless of the map.
std::optional<map_command> to_map_command(const change_partitions& change) {
  switch (change.what) {
    case map_change::create:
      return map_create{change.partition, change.routed, change.range, change.replication_factor};
    case map_change::remove:
      return map_begin_operation{operation_kind::remove,     change.partition, {}, false, any_key, false,
                                 change.allow_unowned_range, change.force};
    case map_change::split:
      return map_begin_operation{operation_kind::split,
                                 change.partition,
                                 change.other,
                                 change.routed,
                                 change.boundary,
                                 change.application_moves_data,
                                 false};
    case map_change::merge:
      return map_begin_operation{operation_kind::merge,         change.other, change.partition, false, any_key,
                                 change.application_moves_data, false};
    case map_change::cancel: return map_cancel{change.operation};
    case map_change::replicate: return map_replication{change.partition, change.replication_factor};
    case map_change::prefer: return map_prefer_leader{change.partition, change.preferred};
    case map_change::pause: return map_pause{};
    case map_change::metadata: return map_set_metadata{change.key, change.value};
    case map_change::finalize: return map_finalize{};
    default: return std::nullopt;
  }
}

change_result describe(const operation_info& operation, const partition_map& map) {
  change_result result;
  result.operation = operation.id;
  result.partition = operation.target ? operation.target : operation.source;
  if (const auto* partition = map.find(result.partition))
    result.current = partition->current;
  result.phase = operation.phase;
  result.reason = operation.reason;
  switch (operation.phase) {
    case operation_phase::done: result.code = status::success; break;
    case operation_phase::cancelled: result.code = status::operation_cancelled; break;
    case operation_phase::failed: result.code = status::errored; break;
    default:
      result.code = status::pending;
      result.reason =
        "operation " + to_string(operation.id) + " is still in phase " + std::string{to_string(operation.phase)}
        + (operation.reason.empty() ? "" : " (" + operation.reason + ")") + "; use await_operation to wait for it";
      break;
  }
  return result;
}

/// True if the task has a response handler for this request type. Tasks send no other requests.
template <class Task, class Request>
concept handles_response_to = requires(Task& task, std::uint64_t number, const reply_of<Request>& reply) {
  task.on_response(number, reply);
};

class coordinator_impl final : public coordinator_actor::base {
public:
  coordinator_impl(caf::actor_config& config, coordinator_parts parts)
    : coordinator_actor::base{config},
      parts_{std::move(parts)},
      log_{component_logger("coordinator")},
      operations_{parts_.options},
      growth_{parts_.growth},
      members_{parts_.members},
      balancer_{parts_.balancer},
      placement_{parts_.placement},
      stalls_{parts_.members.self, parts_.members.learner_promotion_lag} {}

  const char* name() const override {
    return "kommander.coordinator";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {
      [this](const change_partitions& change) { return on_change(change); },
      [this](const map_update& update) { on_map(update.map); },
      [this](const system_leadership& leadership) {
        operations_.set_initial_version(leadership.initial_machine_version, leadership.initial_format);
        tick_tasks();
        for (auto* each : tasks_)
          each->set_leader_term(leadership.term);
        drive();
      },
      [this](const liveness_changed& changed) {
        tick_tasks();
        members_.set_liveness(changed.view);
        balancer_.set_liveness(changed.view);
        placement_.set_liveness(changed.view);
        stalls_.set_liveness(changed.view);
        drive();
      },
      [this](const progress_request& query) { return progress_of(query.node); },
      [this](const stall_request&) { return list_stalls(); },
      [this](const coordinator_tick&) {
        is_tick_scheduled_ = false;
        tick_tasks();
        retry_proposals();
        poll_new_disks();
        log_blocked_eviction();
        respond_to_waiters();
        drive();
      },
      [this](const planning_timer& timer) {
        if (timer.number != timer_generation_)
          return;
        timer_due_.reset();
        tick_tasks();
        drive();
      },
    };
  }

  void on_exit() override {
    for (auto& [number, change] : std::exchange(pending_changes_, {}))
      change.promise.deliver(
        change_failure(status::replication_failed, "this node has stopped; the change may continue"));
    for (auto& caller : std::exchange(waiters_, {}))
      caller.promise.deliver(
        change_failure(status::replication_failed, "this node has stopped; the operation continues"));
    parts_.caller = node_caller_actor{};
  }

private:
  /// Change that partition 0 has not accepted or rejected yet.
  struct pending_change {
    change_promise promise;
    control_proposal what;
    partition_id partition;   ///< Partition named in the request; 0 if the change creates it.
    bool is_operation = true; ///< True if the map tracks the change as an operation.
    bool waits = true;        ///< True if the caller waits for the operation to finish.
    time_point deadline{};
    std::optional<time_point> retry_at; ///< Set after a transient failure that had no effect.
    request_sender sender;
  };

  /// Caller that waits for an operation.
  struct waiter {
    change_promise promise;
    operation_id operation;
    bool until_finished = false; ///< If false, waits only until the local map contains the operation.
    time_point deadline{};
    request_sender sender;
  };

  // -- callers --------------------------------------------------------------------------------------------------------

  /// Returns why the request is invalid, or an empty string.
  static std::string validate(const change_partitions& change) {
    auto needs_partition =
      change.what == map_change::remove || change.what == map_change::split || change.what == map_change::merge;
    if (needs_partition && (!change.partition || (change.what == map_change::merge && !change.other)))
      return "partition 0 has the partition map and the members, so it cannot be removed, split or merged";
    if (change.boundary != any_key && change.boundary > key_hash_max)
      return "boundary is " + std::to_string(change.boundary) + ", but the last key hash is "
             + std::to_string(key_hash_max);
    if (change.what == map_change::create && change.routed && !change.range.is_valid())
      return "the range " + to_string(change.range)
             + " is invalid: it goes from a key hash to the same or a higher one, up to "
             + std::to_string(key_hash_max);
    if (change.replication_factor > members_max)
      return "replication_factor is " + std::to_string(change.replication_factor) + ", but a cluster has at most "
             + std::to_string(members_max) + " members";
    return {};
  }

  caf::result<change_result> on_change(const change_partitions& change) {
    if (change.what == map_change::await)
      return on_await(change);
    if (auto problem = validate(change); !problem.empty())
      return change_failure(status::invalid_argument, problem);
    auto command = to_map_command(change);
    if (!command)
      return change_failure(status::invalid_argument, "there is no such change of the partition map");
    // An entry that an older member cannot read must not reach the log.
    if (const auto* metadata = std::get_if<map_set_metadata>(&*command))
      if (auto error = check_metadata(*metadata, operations_.map() ? *operations_.map() : partition_map{}))
        return change_failure(error->code, error->message);
    if (change.what == map_change::finalize
        && (!operations_.map() || operations_.map()->format < manual_upgrade_format))
      return change_failure(status::errored, "not all members are known to run a release after 0.10. Start them on it; "
                                             "that upgrade then finalizes itself");
    if (pending_changes_.size() == change_waiters_max)
      return too_many_waiters("changes wait for partition 0");
    request_sender from{current_sender()};
    auto promise = make_response_promise<change_promise>();
    auto number = ++last_change_id_;
    pending_changes_.emplace(
      number, pending_change{promise, control_proposal{system_partition, encode(*command)}, change.partition,
                             change.what != map_change::replicate && change.what != map_change::prefer
                               && change.what != map_change::pause && change.what != map_change::metadata
                               && change.what != map_change::finalize,
                             change.wait, now() + bounded(change.timeout), std::nullopt, from});
    propose(number);
    return promise;
  }

  void propose(std::uint64_t number) {
    auto& change = pending_changes_.at(number);
    change.retry_at.reset();
    request(parts_.caller, caf::infinite, change.what)
      .then([=, this](const control_result& result) { on_response(number, result); },
            [=, this](const caf::error&) {
              on_response(number, {status::replication_failed, {}, {}, "this node has ended; the change may continue"});
            });
  }

  void on_response(std::uint64_t number, const control_result& result) {
    auto found = pending_changes_.find(number);
    if (found == pending_changes_.end())
      return;
    if (is_transient_failure(result.code) && now() + retry_delay < found->second.deadline) {
      found->second.retry_at = now() + retry_delay;
      return schedule_tick();
    }
    auto change = std::move(found->second);
    pending_changes_.erase(found);
    if (result.code != status::success)
      change.promise.deliver(change_failure(result.code, result.reason));
    else if (!result.index || !change.is_operation)
      change.promise.deliver(already_applied(change.partition));
    else
      wait({change.promise, operation_id{result.index.value()}, change.waits, change.deadline, change.sender});
  }

  void retry_proposals() {
    for (auto& [number, change] : pending_changes_)
      if (change.retry_at && *change.retry_at <= now())
        propose(number);
  }

  /// Result of a change that needs no operation, for example because the map already reflects it.
  change_result already_applied(partition_id partition) const {
    change_result result;
    result.code = status::success;
    result.partition = partition;
    if (const auto* found = operations_.map() ? operations_.map()->find(partition) : nullptr)
      result.current = found->current;
    return result;
  }

  caf::result<change_result> on_await(const change_partitions& change) {
    if (!change.operation)
      return change_failure(status::invalid_argument, "the operation must not be 0");
    // Ids increase, so if the map has a later operation, this one never existed or has been pruned.
    const auto& map = operations_.map();
    if (map && map->find(change.operation) == nullptr && !map->operations.empty()
        && map->operations.back().id > change.operation)
      return change_failure(status::proposal_not_found,
                            "operation " + to_string(change.operation) + " is unknown, or ended long ago");
    request_sender from{current_sender()};
    auto promise = make_response_promise<change_promise>();
    wait({promise, change.operation, true, now() + bounded(change.timeout), from});
    return promise;
  }

  void wait(waiter caller) {
    if (auto response = response_for(caller)) {
      caller.promise.deliver(std::move(*response));
      return;
    }
    if (waiters_.size() == change_waiters_max) {
      caller.promise.deliver(too_many_waiters("requests wait for operations"));
      return;
    }
    waiters_.push_back(std::move(caller));
    schedule_tick();
  }

  void respond_to_waiters() {
    std::erase_if(waiters_, [this](waiter& caller) {
      auto response = response_for(caller);
      if (response)
        caller.promise.deliver(std::move(*response));
      return response.has_value() || caller.sender.is_gone();
    });
  }

  std::optional<change_result> response_for(const waiter& caller) {
    const auto& map = operations_.map();
    const auto* found = map ? map->find(caller.operation) : nullptr;
    auto has_expired = now() >= caller.deadline;
    if (!has_expired && (found == nullptr || (caller.until_finished && !is_over(found->phase))))
      return std::nullopt;
    if (found == nullptr)
      return change_failure(caller.until_finished ? status::proposal_not_found : status::pending,
                            "operation " + to_string(caller.operation) + " is not known on this node yet");
    auto response = describe(*found, *map);
    if (!caller.until_finished) { // the change was accepted, even if it fails later
      response.code = status::success;
      response.reason.clear();
    }
    return response;
  }

  /// Returns the progress of a join or a leave. Only the leader of partition 0 knows it.
  progress_report progress_of(raft_id node) {
    stalls_.tick(now());
    auto work = stalls_.work_of(node);
    if (!work)
      return {status::member_not_found, {}, name_of(node) + " is not a member of this cluster", 0, 0};
    auto all = members_.progress();
    auto found = std::ranges::find(all, node, &learner_progress::node);
    auto learner = found != all.end() ? *found : learner_progress{};
    return {status::success, {}, {}, learner.caught_up, learner.partitions, work->stalled_for, work->cause};
  }

  stall_list list_stalls() {
    stalls_.tick(now()); // `operations_` is already being ticked
    auto all = operations_.work_in_progress();
    std::ranges::move(stalls_.work_in_progress(), std::back_inserter(all));
    std::erase_if(all, [](const stalled_work& work) { return work.stalled_for < reported_stall_min; });
    std::ranges::stable_sort(all, std::ranges::greater{}, &stalled_work::stalled_for);
    all.resize(std::min(all.size(), reported_stalls_max));
    return {std::move(all), growth_.blocked()};
  }

  std::string name_of(raft_id node) const {
    const auto& map = operations_.map();
    return member_name(map ? map->roster : cluster_roster{}, node);
  }

  // -- tasks ----------------------------------------------------------------------------------------------------------

  void on_map(const std::shared_ptr<const partition_map>& map) {
    if (const auto& previous = operations_.map(); previous && map->version <= previous->version)
      return;
    log_changes(*map);
    if (const auto& previous = operations_.map()) {
      log_new_disks(*previous, *map);
      log_departures(previous->roster, map->roster);
      count_replica_moves(*previous, *map);
    }
    tick_tasks();
    for (auto* each : tasks_)
      each->map(map);
    respond_to_waiters();
    drive();
  }

  /// A node with a new disk is a separate member until it has replaced the old one.
  void log_new_disks(const partition_map& previous, const partition_map& map) {
    for (const auto& old : previous.roster.members)
      for (const auto& member : map.roster.members) {
        if (!is_same_node(member.id, old.id) || member.joined <= old.joined || member.id == old.id)
          continue;
        auto is_hosted = [&](const partition_info& partition) {
          return partition.state != partition_state::removed && partition.placement.hosts(old.id);
        };
        if (previous.roster.find(member.id) == nullptr)
          log_->info("{} returned with an empty disk: replacing its {} replicas", name_of(old.id),
                     1 + std::ranges::count_if(previous.partitions, is_hosted));
        if (map.roster.find(old.id) == nullptr)
          new_disk_poll_times_.try_emplace(member.id, now());
      }
    std::erase_if(new_disk_poll_times_, [&](const auto& entry) { return map.roster.find(entry.first) == nullptr; });
  }

  /// Operators wait for this log line before replacing the next disk. Only the node knows when it has all its data.
  void poll_new_disks() {
    for (auto& [node, due] : new_disk_poll_times_) {
      if (now() < due)
        continue;
      due = time_point::max();
      auto on_reply = [this, id = node](const load_report& report) {
        if (auto found = new_disk_poll_times_.find(id); found != new_disk_poll_times_.end())
          found->second = now() + new_disk_poll_interval;
        if (report.joined && report.leader == id && new_disk_poll_times_.erase(id) > 0)
          log_->info("the new disk of {} has replaced the old one: it has the data of all its partitions{}",
                     name_of(id), operations_.map()->roster.is_read_only(id) ? "" : ", and votes");
      };
      request(parts_.caller, caf::infinite, leader_load_call{node}).then(on_reply, [on_reply](const caf::error&) {
        on_reply(load_report{});
      });
    }
  }

  void log_departures(const cluster_roster& previous, const cluster_roster& roster) const {
    auto voters = roster.in_role(member_role::voter).size();
    for (const auto& before : previous.members) {
      auto is_new_disk = [&](const member_info& x) { return x.id != before.id && is_same_node(x.id, before.id); };
      const auto* member = roster.find(before.id);
      if (std::ranges::any_of(roster.members, is_new_disk))
        continue;
      if (member == nullptr)
        log_->info("{} is no longer a member: the cluster has {} voters", name_of(before.id), voters);
      else if (member->evicted && !before.evicted)
        log_->warn("{} is evicted, because it was dead for dead_member_eviction_grace: {} voters remain. If it "
                   "returns, it joins again",
                   name_of(before.id), voters);
    }
  }

  void log_blocked_eviction() {
    if (auto blocked = members_.blocked_eviction(); std::exchange(blocked_eviction_, blocked) != blocked && blocked)
      log_->warn(
        "{} is dead, but is not evicted: fewer than {} voters would remain (eviction_voters_min). Start it, or "
        "add another node",
        name_of(*blocked), parts_.members.eviction_voters_min);
  }

  void count_replica_moves(const partition_map& previous, const partition_map& map) const {
    for (const auto& partition : map.partitions)
      if (const auto* before = previous.find(partition.id);
          before != nullptr && partition.state != partition_state::removed
          && before->placement.replicas != partition.placement.replicas)
        parts_.counters->replica_moves.add();
  }

  void log_leader_preference(const std::string& what, const leader_preference& before,
                             const leader_preference& now) const {
    if (before != now)
      log_->info("preferred leader of {}: {}", what,
                 now.node           ? name_of(now.node)
                 : now.zone.empty() ? "none"
                                    : "a node of zone " + now.zone);
  }

  void log_changes(const partition_map& map) const {
    const auto& previous = operations_.map();
    if (previous)
      log_leader_preference("all partitions", previous->preferred, map.preferred);
    for (const auto& partition : map.partitions)
      if (const auto* before = previous ? previous->find(partition.id) : nullptr)
        log_leader_preference("partition " + to_string(partition.id), before->preferred, partition.preferred);
    for (const auto& operation : map.operations) {
      const auto* before = previous ? previous->find(operation.id) : nullptr;
      if (!previous || (before != nullptr && before->phase == operation.phase))
        continue;
      log_->info("operation {}: {} of partition {}{}: {}{}{}", operation.id.value(), to_string(operation.kind),
                 operation.source.value(), operation.target ? " to partition " + to_string(operation.target) : "",
                 to_string(operation.phase), operation.reason.empty() ? "" : ": ", operation.reason);
    }
  }

  void drive() {
    if (auto loads = balancer_.take_loads())
      growth_.on_loads(*loads);
    send_requests(operations_, "operations");
    send_requests(growth_, "growth");
    send_requests(members_, "members");
    send_requests(balancer_, "balancing");
    send_requests(placement_, "replicas");
    for (const auto& line : growth_.take_log_lines())
      log_->info("{}", line);
    if (auto number = growth_.start_measurement())
      measure(number);
    schedule_tick();
    schedule_planning();
  }

  void measure(std::uint64_t number) {
    auto on_reply = [this, number](cafx::message_content* content, const caf::error&) {
      auto report = content != nullptr ? cafx::take<diagnosis>(*content) : std::nullopt;
      tick_tasks();
      if (auto sizes = growth_.on_diagnosis(number, report ? &*report : nullptr))
        placement_.set_sizes(std::move(*sizes));
      drive();
    };
    detail::send_request(*this, caf::actor_cast<caf::strong_actor_ptr>(parts_.node), caf::make_message(get_diagnosis{}),
                         on_reply);
  }

  template <class Task>
  void send_requests(Task& task, std::string_view topic) {
    for (auto& each : task.take_requests())
      std::visit(
        [&, this]<class Request>(Request& what) {
          if constexpr (
            handles_response_to<
              Task, Request> && !std::is_same_v<Request, member_request> && !std::is_same_v<Request, erasure_request>)
            send_request(task, topic, each, std::move(what));
        },
        each.what);
  }

  template <class Task, class Request>
  void send_request(Task& task, std::string_view topic, const task_request& sent, Request what) {
    std::optional<group_request> group_change;
    if constexpr (std::is_same_v<Request, group_request>)
      group_change = what;
    auto on_reply = [this, &task, topic, group_change, number = sent.number](const reply_of<Request>& reply) {
      tick_tasks();
      if constexpr (std::is_same_v<Request, group_request>)
        stalls_.on_group_report(*group_change, reply);
      if (reply.code != status::success)
        log_->debug("{}: {}", topic, reply.reason);
      auto moved = balancer_.counters().moved;
      task.on_response(number, reply);
      parts_.counters->leader_moves.add(balancer_.counters().moved - moved);
      drive();
    };
    auto failed = [on_reply](const caf::error&) { on_reply(reply_of<Request>{}); };
    if constexpr (std::is_same_v<Request, leader_load_request>)
      request(parts_.caller, caf::infinite, leader_load_call{sent.target}).then(on_reply, failed);
    else
      request(parts_.caller, caf::infinite, std::move(what)).then(on_reply, failed);
  }

  // -- time -----------------------------------------------------------------------------------------------------------

  void schedule_tick() {
    auto has_callers = !waiters_.empty() || !pending_changes_.empty();
    if (is_tick_scheduled_
        || (!has_callers && new_disk_poll_times_.empty() && !operations_.is_busy() && !members_.is_busy()))
      return;
    is_tick_scheduled_ = true;
    delayed_send(this, tick_interval, coordinator_tick{});
  }

  void tick_tasks() {
    auto time = now();
    for (auto* each : tasks_)
      each->tick(time);
  }

  /// Measurements and moves are rare, so they use a one-shot timer instead of the periodic tick.
  void schedule_planning() {
    auto due = balancer_.due();
    for (auto other : {placement_.due(), growth_.due()})
      if (other && (!due || *other < *due))
        due = other;
    if (!due || (timer_due_ && *timer_due_ <= *due))
      return;
    timer_due_ = due;
    auto wait = std::chrono::ceil<milliseconds>(*due - std::min(now(), *due));
    delayed_send(this, std::max(wait, milliseconds{1}), planning_timer{++timer_generation_});
  }

  time_point now() {
    return local_time(clock().now());
  }

  coordinator_parts parts_;
  std::shared_ptr<spdlog::logger> log_;
  split_merge_driver operations_;
  growth_core growth_;
  roster_manager members_;
  balance_core balancer_;
  placement_core placement_;
  stall_monitor stalls_;
  std::array<coordinator_task*, 6> tasks_{&operations_, &growth_, &members_, &balancer_, &placement_, &stalls_};
  std::map<raft_id, time_point> new_disk_poll_times_; ///< Members that are replacing a disk, with their next poll time.
  std::optional<raft_id> blocked_eviction_;           ///< The dead voter that was last logged.
  std::map<std::uint64_t, pending_change> pending_changes_;
  std::uint64_t last_change_id_ = 0;
  std::vector<waiter> waiters_;
  bool is_tick_scheduled_ = false;
  std::optional<time_point> timer_due_; ///< When the latest `planning_timer` fires, if one is set.
  std::uint64_t timer_generation_ = 0;
};

} // namespace

coordinator_actor spawn_coordinator(caf::actor_system& system, coordinator_parts parts) {
  return system.spawn<coordinator_impl>(std::move(parts));
}

} // namespace kommander
