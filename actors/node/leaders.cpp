// Leaders of the partitions, callers that wait for them, and events for listeners.
#include <algorithm>
#include <utility>

#include "actors/common/times.hpp"
#include "actors/node/node_impl.hpp"

namespace kommander {

namespace {

bool others_are_in_maintenance(const partition_map& map, partition_id id, node_id self) {
  const auto* partition = map.find(id);
  auto is_placed = partition != nullptr && partition->placement.is_placed();
  auto others = is_placed ? partition->placement.replicas : map.roster.in_role(member_role::voter);
  std::erase(others, self);
  return !others.empty() && std::ranges::includes(map.roster.in_maintenance(), others);
}

std::string too_many_waits() {
  return std::to_string(waiting_requests_max) + " requests wait for leaders on this node, the maximum; repeat it later";
}

} // namespace

caf::result<leader_result> node_impl::on_wait_for_leader(const wait_for_leader& query) {
  if (phase_ != node_phase::running)
    return leader_result{status::stopping, {}, {}, "this node is stopping"};
  request_sender caller{current_sender()};
  auto promise = make_response_promise<leader_promise>();
  auto id = add_wait(promise, std::move(caller));
  leadership_.wait(id, query.partition, bounded(query.stable_for), now() + bounded(query.timeout));
  answer_waits();
  if (waits_.size() > waiting_requests_max) { // a request that need not wait has its answer
    leadership_.cancel(id);
    deliver({{id, status::proposal_queue_full, {}, {}, too_many_waits()}});
  }
  return promise;
}

leader_result node_impl::on_get_leader(const get_leader& query) const {
  const auto* known = leadership_.find(query.partition);
  if (known == nullptr) {
    auto why = absence(query.partition);
    return {why.code, host_of(query.partition), {}, std::move(why.reason)};
  }
  if (known->hands_over)
    return {status::transfer_in_progress, {}, known->term, "this node hands the leadership over; ask again soon"};
  return {status::success, parts_.links->describe(known->leader), known->term, {}};
}

leader_result node_impl::on_is_leader(const is_leader& query) const {
  auto result = on_get_leader({query.partition});
  const auto* known = leadership_.find(query.partition);
  if (result.code != status::success || (known->ready && known->leader == parts_.self.id))
    return result;
  result.code = status::node_is_not_leader;
  if (known->leader == parts_.self.id)
    result.reason = "this node is the leader, but has not applied all earlier entries yet";
  else
    result.reason = known->leader
                      ? parts_.links->short_name(known->leader) + " leads partition " + to_string(query.partition)
                      : "partition " + to_string(query.partition) + " has no known leader";
  return result;
}

/// Passes a transfer with a target on to the leader on another node.
caf::result<operation_result> node_impl::on_transfer(const transfer_leadership& transfer) {
  if (transfer.timeout.count() != 0 && phase_ == node_phase::running)
    return within_timeout(transfer, "the leadership transfer of partition " + to_string(transfer.partition));
  const auto* known = leadership_.find(transfer.partition);
  auto is_led_elsewhere = known != nullptr ? known->leader != parts_.self.id // or the leader is not known yet
                                           : placed_elsewhere(transfer.partition) != nullptr;
  if (!transfer.target && hosting_.map()
      && others_are_in_maintenance(*hosting_.map(), transfer.partition, parts_.self.id))
    return operation_result{status::insufficient_voters, "all other voters of partition "
                                                           + to_string(transfer.partition)
                                                           + " are in maintenance: end it on one of them first"};
  if (!transfer.target || !is_led_elsewhere || phase_ != node_phase::running)
    return pass_on(transfer);
  auto promise = make_response_promise<operation_promise>();
  forward_transfer({transfer, promise, now() + 4 * parts_.config.heartbeat_interval});
  return promise;
}

/// A new leader refuses transfers until it is ready and has heard the target, which takes up to two heartbeats.
void node_impl::forward_transfer(open_transfer open) {
  request(caller_, caf::infinite, handover_request{open.what.partition, parts_.links->with_disk(open.what.target)})
    .then(
      [=, this](control_result& answer) mutable {
        auto may_be_early = answer.code == status::errored || answer.code == status::node_is_not_leader;
        if (may_be_early && now() < open.repeat_until && phase_ == node_phase::running)
          refused_transfers_.push_back(std::move(open));
        else
          open.promise.deliver(operation_result{answer.code, answer.reason});
      },
      [=](const caf::error&) mutable {
        open.promise.deliver(operation_result{status::stopping, "this node is stopping"});
      });
}

caf::result<operation_result> node_impl::on_join() {
  if (phase_ != node_phase::running)
    return operation_result{status::stopping, "this node is stopping"};
  if (waits_.size() + joining_callers_.size() >= waiting_requests_max)
    return operation_result{status::proposal_queue_full, too_many_waits()};
  auto promise = make_response_promise<operation_promise>();
  if (member_)
    await_voter_role(promise);
  else
    joining_callers_.emplace_back(now() + parts_.config.join_timeout, promise);
  return promise;
}

void node_impl::await_voter_role(operation_promise promise) {
  request(member_, caf::infinite, await_voter{parts_.config.join_timeout})
    .then(
      [=, this](const membership_result& answer) mutable {
        if (answer.code != status::success) {
          promise.deliver(operation_result{answer.code, answer.reason});
        } else {
          leadership_.wait_for_all(add_wait(promise), now() + parts_.config.join_timeout, parts_.config.join_timeout);
          answer_waits();
        }
      },
      [=](const caf::error&) mutable {
        promise.deliver(operation_result{status::stopping, "this node is stopping"});
      });
}

waiter_id node_impl::add_wait(wait_promise promise, request_sender caller) {
  auto id = ++last_wait_;
  waits_.emplace(id, open_wait{std::move(promise), std::move(caller)});
  return id;
}

void node_impl::end_orphaned_waits() {
  std::erase_if(waits_, [this](const auto& each) {
    auto is_gone = each.second.sender.is_gone();
    if (is_gone)
      leadership_.cancel(each.first);
    return is_gone;
  });
}

void node_impl::tell_votes() {
  if (auto news = member_ ? leadership_.take_vote_news() : std::nullopt)
    send(member_, *news);
}

void node_impl::answer_waits() {
  tell_votes();
  deliver(leadership_.take_answers(now()));
}

void node_impl::deliver(const std::vector<wait_answer>& answers) {
  for (const auto& answer : answers) {
    auto found = waits_.extract(answer.id);
    if (found.empty())
      continue;
    auto* promise = std::get_if<leader_promise>(&found.mapped().promise);
    if (promise != nullptr && answer.code == status::unknown_partition)
      promise->deliver(on_get_leader({answer.absent}));
    else if (promise != nullptr)
      promise->deliver(leader_result{answer.code, parts_.links->describe(answer.leader), answer.term,
                                     answer.code == status::proposal_timeout
                                       ? answer.reason + parts_.links->silent_text() + awaited_text()
                                       : answer.reason});
    else
      std::get<operation_promise>(found.mapped().promise).deliver(operation_result{answer.code, answer.reason});
  }
}

void node_impl::on_leader_moved(const leader_moved& moved) {
  if (phase_ != node_phase::running)
    return;
  send(caller_, moved);
  send(forwarder_, moved);
}

void node_impl::on_leader_update(const leader_update& update) {
  if (phase_ != node_phase::running)
    return;
  const auto& report = update.what;
  const auto* known = leadership_.find(update.partition);
  if (known != nullptr && !report.halted.empty() && known->halted != report.halted)
    publish(partition_failed{update.partition, report.halted});
  if (known != nullptr && known->leader != report.leader && report.leader) {
    on_leader_moved({update.partition});
    counters_->leader_changes.add();
  }
  if (known != nullptr && known->snapshot_required != report.snapshot_required)
    send(member_, join_hindered{update.partition, report.snapshot_required});
  publish(leadership_.update(update.partition, report, now()));
  wake_under_suspicion(update.partition, report);
  if (!update.partition) {
    follow_system(report);
    send(member_, system_leader_known{static_cast<bool>(report.leader)});
  }
  answer_waits();
}

// -- events -------------------------------------------------------------------------------------------------------

void node_impl::on_subscribe(const subscribe& subscription) {
  const auto& listener = subscription.listener;
  if (!listener || std::ranges::find(listeners_, listener) != listeners_.end())
    return;
  monitor(listener);
  listeners_.push_back(listener);
  if (hosting_.map())
    send(listener, partition_map_changed{std::make_shared<const partition_map>(without_disks(*hosting_.map()))});
  for (const auto& known : leadership_.published())
    send(listener, leader_changed{known.partition, parts_.links->describe(known.leader), known.term});
  for (const auto& [id, reason] : leadership_.failures())
    send(listener, partition_failed{id, reason});
  if (joining_)
    send(listener, *joining_);
}

void node_impl::on_partition_failed(const partition_failed& event) {
  if (leadership_.find(event.partition) == nullptr)
    return; // it was removed
  lines_->error("partition {} has stopped on this node: {}", event.partition.value(), event.reason);
  publish(leadership_.fail(event.partition, event.reason));
  publish(event);
  answer_waits();
}

} // namespace kommander
