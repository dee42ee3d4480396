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
#include "actors/coordinator/work_watch.hpp"
#include "actors/replicated/roster_steps.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

using change_promise = caf::typed_response_promise<change_result>;

/// Period of `coordinator_tick`. No timer runs while no duty and no caller needs the time.
constexpr milliseconds tick_interval{25};

/// Pause between two proposals of the same change.
constexpr time_span retry_delay = milliseconds{50};

/// Maximum number of callers. Further requests are refused.
constexpr std::size_t waiting_max = 1024;

/// Limits of `node_status::stalled`.
constexpr milliseconds stall_min{1000};
constexpr std::size_t stalls_max = 64;

/// Pause between two questions to a node with a new disk.
constexpr time_span new_disk_interval = milliseconds{250};

change_result refusal(status code, std::string reason) {
  change_result result;
  result.code = code;
  result.reason = std::move(reason);
  return result;
}

change_result too_many(const std::string& waiters) {
  return refusal(status::proposal_queue_full,
                 std::to_string(waiting_max) + " " + waiters + " on this node, the maximum; repeat the request later");
}

/// Returns the entry for partition 0. Unset if the request is invalid for every map.
std::optional<map_command> command_of(const change_partitions& change) {
  switch (change.what) {
    case map_change::create:
      return map_create{change.partition, change.routed, change.range, change.replication_factor};
    case map_change::remove:
      return map_begin{operation_kind::remove,     change.partition, {}, false, any_key, false,
                       change.allow_unowned_range, change.force};
    case map_change::split:
      return map_begin{operation_kind::split,
                       change.partition,
                       change.other,
                       change.routed,
                       change.boundary,
                       change.application_moves_data,
                       false};
    case map_change::merge:
      return map_begin{operation_kind::merge,         change.other, change.partition, false, any_key,
                       change.application_moves_data, false};
    case map_change::cancel: return map_cancel{change.operation};
    case map_change::replicate: return map_replication{change.partition, change.replication_factor};
    case map_change::prefer: return map_prefer{change.partition, change.preferred};
    case map_change::pause: return map_pause{};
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
        + (operation.reason.empty() ? "" : " (" + operation.reason + ")") + "; await_operation waits for its end";
      break;
  }
  return result;
}

/// True if a duty takes the answer to this kind of request. Duties only send such requests.
template <class Duty, class Request>
concept takes_answer_to = requires(Duty& owner, std::uint64_t number, const reply_of<Request>& reply) {
  owner.answered(number, reply);
};

class coordinator_impl final : public coordinator_actor::base {
public:
  coordinator_impl(caf::actor_config& config, coordinator_parts parts)
    : coordinator_actor::base{config},
      parts_{std::move(parts)},
      log_{component_logger("coordinator")},
      core_{parts_.options},
      growth_{parts_.growth},
      members_{parts_.members},
      balancer_{parts_.balancer},
      placement_{parts_.placement},
      work_{parts_.members.self, parts_.members.learner_promotion_lag} {}

  const char* name() const override {
    return "kommander.coordinator";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {
      [this](const change_partitions& change) { return on_change(change); },
      [this](const map_update& update) { on_map(update.map); },
      [this](const system_leadership& leadership) {
        core_.begin_with_version(leadership.first_machine_version, leadership.first_format);
        tick_all();
        for (auto* each : duties_)
          each->leads(leadership.term);
        drive();
      },
      [this](const liveness_changed& changed) {
        tick_all();
        members_.believes(changed.view);
        balancer_.believes(changed.view);
        placement_.believes(changed.view);
        work_.believes(changed.view);
        drive();
      },
      [this](const progress_request& question) { return progress_of(question.node); },
      [this](const stall_question&) { return list_stalls(); },
      [this](const coordinator_tick&) {
        ticking_ = false;
        tick_all();
        propose_again();
        ask_new_disks();
        log_spared();
        answer_waiting();
        drive();
      },
      [this](const move_alarm& alarm) {
        if (alarm.number != alarms_)
          return;
        alarm_at_.reset();
        tick_all();
        drive();
      },
    };
  }

  void on_exit() override {
    for (auto& [number, change] : std::exchange(proposed_, {}))
      change.promise.deliver(refusal(status::replication_failed, "this node has stopped; the change may continue"));
    for (auto& caller : std::exchange(waiting_, {}))
      caller.promise.deliver(refusal(status::replication_failed, "this node has stopped; the operation continues"));
    parts_.caller = node_caller_actor{};
  }

private:
  /// Change that partition 0 has not accepted or refused yet.
  struct proposed {
    change_promise promise;
    control_proposal what;
    partition_id partition;   ///< Partition in the request. 0: the change creates it.
    bool is_operation = true; ///< True if the map will have an operation for the change.
    bool waits = true;        ///< True if the caller waits for the end of the operation.
    time_point deadline{};
    std::optional<time_point> again; ///< Time of the next proposal, after a refusal without effect.
    request_sender sender;
  };

  /// Caller that waits for an operation.
  struct waiting {
    change_promise promise;
    operation_id operation;
    bool to_its_end = false; ///< True if it waits for the end. False: until this node's map has the operation.
    time_point deadline{};
    request_sender sender;
  };

  // -- callers --------------------------------------------------------------------------------------------------------

  /// Returns the error in the values of a request. Empty: none.
  static std::string wrong_value_of(const change_partitions& change) {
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
    if (auto wrong = wrong_value_of(change); !wrong.empty())
      return refusal(status::invalid_argument, wrong);
    auto command = command_of(change);
    if (!command)
      return refusal(status::invalid_argument, "there is no such change of the partition map");
    if (proposed_.size() == waiting_max)
      return too_many("changes wait for partition 0");
    request_sender from{current_sender()};
    auto promise = make_response_promise<change_promise>();
    auto number = ++last_change_;
    proposed_.emplace(number, proposed{promise, control_proposal{system_partition, encode(*command)}, change.partition,
                                       change.what != map_change::replicate && change.what != map_change::prefer
                                         && change.what != map_change::pause,
                                       change.wait, now() + bounded(change.timeout), std::nullopt, from});
    propose(number);
    return promise;
  }

  void propose(std::uint64_t number) {
    auto& change = proposed_.at(number);
    change.again.reset();
    request(parts_.caller, caf::infinite, change.what)
      .then([=, this](const control_result& result) { on_answer(number, result); },
            [=, this](const caf::error&) {
              on_answer(number, {status::replication_failed, {}, {}, "this node has ended; the change may continue"});
            });
  }

  void on_answer(std::uint64_t number, const control_result& result) {
    auto found = proposed_.find(number);
    if (found == proposed_.end())
      return;
    if (is_momentary(result.code) && now() + retry_delay < found->second.deadline) {
      found->second.again = now() + retry_delay;
      return wake();
    }
    auto change = std::move(found->second);
    proposed_.erase(found);
    if (result.code != status::success)
      change.promise.deliver(refusal(result.code, result.reason));
    else if (!result.index || !change.is_operation)
      change.promise.deliver(in_force(change.partition));
    else
      wait({change.promise, operation_id{result.index.value()}, change.waits, change.deadline, change.sender});
  }

  void propose_again() {
    for (auto& [number, change] : proposed_)
      if (change.again && *change.again <= now())
        propose(number);
  }

  /// Answer for a change without an operation, for example because the map was already so.
  change_result in_force(partition_id partition) const {
    change_result result;
    result.code = status::success;
    result.partition = partition;
    if (const auto* found = core_.map() ? core_.map()->find(partition) : nullptr)
      result.current = found->current;
    return result;
  }

  caf::result<change_result> on_await(const change_partitions& change) {
    if (!change.operation)
      return refusal(status::invalid_argument, "the operation must not be 0");
    // Ids ascend. If the map has a later operation, this one never existed, or is no longer stored.
    const auto& map = core_.map();
    if (map && map->find(change.operation) == nullptr && !map->operations.empty()
        && map->operations.back().id > change.operation)
      return refusal(status::proposal_not_found,
                     "operation " + to_string(change.operation) + " is unknown, or has ended long ago");
    request_sender from{current_sender()};
    auto promise = make_response_promise<change_promise>();
    wait({promise, change.operation, true, now() + bounded(change.timeout), from});
    return promise;
  }

  void wait(waiting caller) {
    if (auto answer = answer_for(caller)) {
      caller.promise.deliver(std::move(*answer));
      return;
    }
    if (waiting_.size() == waiting_max) {
      caller.promise.deliver(too_many("requests wait for operations"));
      return;
    }
    waiting_.push_back(std::move(caller));
    wake();
  }

  void answer_waiting() {
    std::erase_if(waiting_, [this](waiting& caller) {
      auto answer = answer_for(caller);
      if (answer)
        caller.promise.deliver(std::move(*answer));
      return answer.has_value() || caller.sender.is_gone();
    });
  }

  std::optional<change_result> answer_for(const waiting& caller) {
    const auto& map = core_.map();
    const auto* found = map ? map->find(caller.operation) : nullptr;
    auto is_late = now() >= caller.deadline;
    if (!is_late && (found == nullptr || (caller.to_its_end && !is_over(found->phase))))
      return std::nullopt;
    if (found == nullptr)
      return refusal(caller.to_its_end ? status::proposal_not_found : status::pending,
                     "operation " + to_string(caller.operation) + " is not known on this node yet");
    auto answer = describe(*found, *map);
    if (!caller.to_its_end) { // the change was accepted, even if it fails later
      answer.code = status::success;
      answer.reason.clear();
    }
    return answer;
  }

  /// Returns the progress of a join or a leave. Only the leader of partition 0 knows it.
  progress_report progress_of(raft_id node) {
    work_.tick(now());
    auto work = work_.work_of(node);
    if (!work)
      return {status::member_not_found, {}, name_of(node) + " is no member here", 0, 0};
    auto all = members_.progress();
    auto found = std::ranges::find(all, node, &learner_progress::node);
    auto learner = found != all.end() ? *found : learner_progress{};
    return {status::success, {}, {}, learner.caught_up, learner.partitions, work->stalled_for, work->cause};
  }

  stall_list list_stalls() {
    work_.tick(now()); // the operations have the ticks anyway
    auto all = core_.open_work();
    std::ranges::move(work_.open_work(), std::back_inserter(all));
    std::erase_if(all, [](const stalled_work& work) { return work.stalled_for < stall_min; });
    std::ranges::stable_sort(all, std::ranges::greater{}, &stalled_work::stalled_for);
    all.resize(std::min(all.size(), stalls_max));
    return {std::move(all), growth_.blocked()};
  }

  std::string name_of(raft_id node) const {
    const auto& map = core_.map();
    return member_name(map ? map->roster : cluster_roster{}, node);
  }

  // -- duties ---------------------------------------------------------------------------------------------------------

  void on_map(const std::shared_ptr<const partition_map>& map) {
    if (const auto& known = core_.map(); known && map->version <= known->version)
      return;
    log_changes(*map);
    if (const auto& known = core_.map()) {
      log_new_disks(*known, *map);
      log_departures(known->roster, map->roster);
      count_moves(*known, *map);
    }
    tick_all();
    for (auto* each : duties_)
      each->map(map);
    answer_waiting();
    drive();
  }

  /// A node with a new disk is a second member, until it has replaced the first one.
  void log_new_disks(const partition_map& known, const partition_map& map) {
    for (const auto& old : known.roster.members)
      for (const auto& member : map.roster.members) {
        if (!is_same_node(member.id, old.id) || member.joined <= old.joined || member.id == old.id)
          continue;
        auto is_hosted = [&](const partition_info& partition) {
          return partition.state != partition_state::removed && partition.placement.hosts(old.id);
        };
        if (known.roster.find(member.id) == nullptr)
          log_->info("{} returned with an empty disk: replacing its {} replicas", name_of(old.id),
                     1 + std::ranges::count_if(known.partitions, is_hosted));
        if (map.roster.find(old.id) == nullptr)
          new_disks_.try_emplace(member.id, now());
      }
    std::erase_if(new_disks_, [&](const auto& entry) { return map.roster.find(entry.first) == nullptr; });
  }

  /// An operator waits for this line before the next disk. Only the node itself knows that it has all its data.
  void ask_new_disks() {
    for (auto& [node, due] : new_disks_) {
      if (now() < due)
        continue;
      due = time_point::max();
      auto answered = [this, id = node](const load_report& report) {
        if (auto found = new_disks_.find(id); found != new_disks_.end())
          found->second = now() + new_disk_interval;
        if (report.joined && report.leader == id && new_disks_.erase(id) > 0)
          log_->info("the new disk of {} has replaced the old one: it has the data of all its partitions{}",
                     name_of(id), core_.map()->roster.is_read_only(id) ? "" : ", and votes");
      };
      request(parts_.caller, caf::infinite, load_question{node}).then(answered, [answered](const caf::error&) {
        answered(load_report{});
      });
    }
  }

  void log_departures(const cluster_roster& known, const cluster_roster& roster) const {
    auto voters = roster.in_role(member_role::voter).size();
    for (const auto& before : known.members) {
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

  void log_spared() {
    if (auto spared = members_.spared(); std::exchange(spared_, spared) != spared && spared)
      log_->warn(
        "{} is dead, but is not evicted: fewer than {} voters would remain (eviction_voters_min). Start it, or "
        "add another node",
        name_of(*spared), parts_.members.eviction_voters_min);
  }

  void count_moves(const partition_map& known, const partition_map& map) const {
    for (const auto& partition : map.partitions)
      if (const auto* before = known.find(partition.id); before != nullptr
                                                         && partition.state != partition_state::removed
                                                         && before->placement.replicas != partition.placement.replicas)
        parts_.counters->replica_moves.add();
  }

  void log_preference(const std::string& what, const leader_preference& before, const leader_preference& now) const {
    if (before != now)
      log_->info("preferred leader of {}: {}", what,
                 now.node           ? name_of(now.node)
                 : now.zone.empty() ? "none"
                                    : "a node of zone " + now.zone);
  }

  void log_changes(const partition_map& map) const {
    const auto& known = core_.map();
    if (known)
      log_preference("all partitions", known->preferred, map.preferred);
    for (const auto& partition : map.partitions)
      if (const auto* before = known ? known->find(partition.id) : nullptr)
        log_preference("partition " + to_string(partition.id), before->preferred, partition.preferred);
    for (const auto& operation : map.operations) {
      const auto* before = known ? known->find(operation.id) : nullptr;
      if (!known || (before != nullptr && before->phase == operation.phase))
        continue;
      log_->info("operation {}: {} of partition {}{}: {}{}{}", operation.id.value(), to_string(operation.kind),
                 operation.source.value(), operation.target ? " to partition " + to_string(operation.target) : "",
                 to_string(operation.phase), operation.reason.empty() ? "" : ": ", operation.reason);
    }
  }

  void drive() {
    send_requests(core_, "operations");
    send_requests(growth_, "growth");
    send_requests(members_, "members");
    send_requests(balancer_, "balancing");
    send_requests(placement_, "replicas");
    for (const auto& line : growth_.take_lines())
      log_->info("{}", line);
    if (auto number = growth_.take_question())
      measure(number);
    wake();
    set_alarm();
  }

  void measure(std::uint64_t number) {
    auto answered = [this, number](cafx::message_content* content, const caf::error&) {
      auto judged = content != nullptr ? cafx::take<diagnosis>(*content) : std::nullopt;
      tick_all();
      if (auto sizes = growth_.diagnosed(number, judged ? &*judged : nullptr))
        placement_.measured(std::move(*sizes));
      drive();
    };
    detail::send_request(*this, caf::actor_cast<caf::strong_actor_ptr>(parts_.node), caf::make_message(get_diagnosis{}),
                         answered);
  }

  template <class Duty>
  void send_requests(Duty& owner, std::string_view topic) {
    for (auto& each : owner.take_requests())
      std::visit(
        [&, this]<class Request>(Request& what) {
          if constexpr (takes_answer_to<Duty, Request> && !std::is_same_v<Request, member_request>)
            send_request(owner, topic, each, std::move(what));
        },
        each.what);
  }

  template <class Duty, class Request>
  void send_request(Duty& owner, std::string_view topic, const duty_request& sent, Request what) {
    std::optional<group_request> goal;
    if constexpr (std::is_same_v<Request, group_request>)
      goal = what;
    auto answered = [this, &owner, topic, goal, number = sent.number](const reply_of<Request>& reply) {
      tick_all();
      if constexpr (std::is_same_v<Request, group_request>)
        work_.reported(*goal, reply);
      if (reply.code != status::success)
        log_->debug("{}: {}", topic, reply.reason);
      auto moved = balancer_.counters().moved;
      owner.answered(number, reply);
      parts_.counters->leader_moves.add(balancer_.counters().moved - moved);
      drive();
    };
    auto failed = [answered](const caf::error&) { answered(reply_of<Request>{}); };
    if constexpr (std::is_same_v<Request, leader_load_request>)
      request(parts_.caller, caf::infinite, load_question{sent.of}).then(answered, failed);
    else
      request(parts_.caller, caf::infinite, std::move(what)).then(answered, failed);
  }

  // -- time -----------------------------------------------------------------------------------------------------------

  void wake() {
    auto has_callers = !waiting_.empty() || !proposed_.empty();
    if (ticking_ || (!has_callers && new_disks_.empty() && !core_.is_busy() && !members_.is_busy()))
      return;
    ticking_ = true;
    delayed_send(this, tick_interval, coordinator_tick{});
  }

  void tick_all() {
    auto time = now();
    for (auto* each : duties_)
      each->tick(time);
  }

  /// Measurements and moves are rare, so they have a timer of their own instead of the tick.
  void set_alarm() {
    auto due = balancer_.due();
    for (auto other : {placement_.due(), growth_.due()})
      if (other && (!due || *other < *due))
        due = other;
    if (!due || (alarm_at_ && *alarm_at_ <= *due))
      return;
    alarm_at_ = due;
    auto wait = std::chrono::ceil<milliseconds>(*due - std::min(now(), *due));
    delayed_send(this, std::max(wait, milliseconds{1}), move_alarm{++alarms_});
  }

  time_point now() {
    return local_time(clock().now());
  }

  coordinator_parts parts_;
  std::shared_ptr<spdlog::logger> log_;
  split_merge_driver core_;
  growth_core growth_;
  roster_manager members_;
  balance_core balancer_;
  placement_core placement_;
  work_watch work_;
  std::array<duty*, 6> duties_{&core_, &growth_, &members_, &balancer_, &placement_, &work_};
  std::map<raft_id, time_point> new_disks_; ///< Members that replace a disk, each with the time of the next question.
  std::optional<raft_id> spared_;           ///< Dead voter of the last log line.
  std::map<std::uint64_t, proposed> proposed_;
  std::uint64_t last_change_ = 0;
  std::vector<waiting> waiting_;
  bool ticking_ = false;
  std::optional<time_point> alarm_at_; ///< Time of the last alarm. Unset: none is set.
  std::uint64_t alarms_ = 0;
};

} // namespace

coordinator_actor spawn_coordinator(caf::actor_system& system, coordinator_parts parts) {
  return system.spawn<coordinator_impl>(std::move(parts));
}

} // namespace kommander
