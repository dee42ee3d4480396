// Read barriers and the status of a partition.
#include <algorithm>
#include <functional>
#include <utility>
#include <variant>

#include "actors/partition/partition_impl.hpp"

namespace kommander {

caf::result<read_result> partition_impl::on_read_barrier(const read_barrier& request) {
  if (auto stopped = refuse_stopped())
    return read_result{stopped->code, {}, {}, std::move(stopped->reason)};
  if (halt_)
    return read_result{status::errored, {}, {}, halt_->reason};
  if (request.policy > read_policy::local)
    return read_result{
      status::invalid_argument, {}, {}, "the read policy is unknown; it must be leader, follower or local"};
  auto promise = make_response_promise<caf::typed_response_promise<read_result>>();
  begin_read({promise, request.key_hash, request.expected_generation}, request.policy);
  return promise;
}

void partition_impl::begin_read(read_promise to, read_policy policy) {
  auto id = callers_.add(std::move(to));
  step(read_input{id, policy});
  stepped();
}

caf::result<query_result> partition_impl::on_query(query& request) {
  auto refused = [this](status code, std::string reason) {
    return query_result{code, {}, {}, {}, leader_info(), std::move(reason)};
  };
  if (auto stopped = refuse_stopped())
    return refused(stopped->code, std::move(stopped->reason));
  if (halt_)
    return refused(status::errored, halt_->reason);
  if (!parts_.machine.queries)
    return refused(status::errored, "the state machine of partition " + to_string(partition_)
                                      + " answers no queries: give it a handler for machine_query");
  if (request.policy > read_policy::local)
    return refused(status::invalid_argument, "the read policy is unknown; it must be leader, follower or local");
  auto promise = make_response_promise<caf::typed_response_promise<query_result>>();
  open_query question{promise, std::move(request.payload), request.policy == read_policy::local};
  begin_read({std::move(question), request.key_hash, request.expected_generation}, request.policy);
  return promise;
}

/// Answers a read barrier, or puts the question of a query to the state machine.
void partition_impl::deliver_read(read_promise& read, read_result barrier) {
  if (auto* promise = std::get_if<caf::typed_response_promise<read_result>>(&read.to)) {
    promise->deliver(std::move(barrier));
    return;
  }
  auto& asked = std::get<open_query>(read.to);
  auto promise = asked.promise;
  query_result result{barrier.code, {}, barrier.index, {}, std::move(barrier.leader), std::move(barrier.reason)};
  if (result.code != status::success) {
    promise.deliver(std::move(result));
    return;
  }
  if (asked.is_local)
    result.age = contact_age();
  ask<machine_answer>(
    parts_.machine.queries, machine_query{partition_, std::move(asked.question)},
    [=](const machine_answer& answer) mutable {
      if (answer.payload.size() <= answer_bytes_max) {
        result.answer = answer.payload;
      } else {
        result.code = status::payload_too_large;
        result.reason = "the answer of the state machine has " + std::to_string(answer.payload.size())
                        + " bytes, but the maximum is " + std::to_string(answer_bytes_max) + "; ask for it in parts";
      }
      promise.deliver(std::move(result));
    },
    [=, this](const caf::error& why) mutable {
      result.code = status::errored;
      result.reason = "the state machine has refused the query: " + text_of(why);
      promise.deliver(std::move(result));
    });
}

/// A leader that no longer hears a majority may have a successor.
std::chrono::milliseconds partition_impl::contact_age() {
  auto heard = freshness_.complete_at(delivery_.handled(), core_.log());
  if (const auto* self = std::get_if<leader>(&core_.role()); self != nullptr && core_.is_ready()) {
    const auto& group = core_.configurations().current();
    std::vector<time_point> answers;
    for (const auto& [id, peer] : self->peers)
      if (group.is_voter(id))
        answers.push_back(peer.heard);
    auto needed = group.majority() - 1; // besides this node
    if (needed == 0 || needed > answers.size())
      return {};
    std::ranges::nth_element(answers, answers.begin() + static_cast<std::ptrdiff_t>(needed - 1), std::greater{});
    heard = answers[needed - 1];
  }
  return heard == time_point{} ? unknown_age : std::chrono::ceil<std::chrono::milliseconds>(now() - heard);
}

std::optional<operation_result> partition_impl::refuse_stopped() const {
  if (stopping_)
    return operation_result{status::stopping, "this node is stopping"};
  if (!failure_.empty())
    return operation_result{status::errored, failure_};
  return std::nullopt;
}

partition_load partition_impl::describe_load() {
  using std::chrono::microseconds;
  auto rates = meter_.look(now());
  auto backlog = core_.backlog();
  partition_load load;
  load.uncommitted_entries = core_.is_leader() ? distance(core_.commit_index(), core_.log().last()) : 0;
  load.uncommitted_bytes = core_.uncommitted_bytes();
  load.wal_queue_entries = backlog.entries;
  load.wal_queue_bytes = backlog.bytes;
  load.waiting_reads = core_.waiting_reads();
  load.operations_per_second = rates.operations_per_second;
  load.commit_wait_p50 = std::chrono::duration_cast<microseconds>(rates.wait_p50);
  load.commit_wait_p99 = std::chrono::duration_cast<microseconds>(rates.wait_p99);
  load.disk_stalled = disk_.stalled();
  load.machine_stalled = machine_.hangs() || (halt_ && halt_->cause == halt_cause::silent);
  return load;
}

partition_status partition_impl::describe() {
  partition_status result;
  result.partition = partition_;
  result.role = failure_.empty() ? static_cast<raft_role>(core_.role().index()) : raft_role::failed;
  result.term = core_.current_term();
  result.leader = leader_info();
  result.first = core_.log().first();
  result.kept = compaction_.kept();
  result.holds = compaction_.holds();
  result.last = core_.log().last();
  result.commit = core_.commit_index();
  result.applied = std::min(core_.applied_index(), delivery_.handled());
  result.waiting_proposals = core_.waiting_proposals();
  result.pending_tickets = delivery_.state().tickets().open().size();
  result.sessions = delivery_.state().sessions().size();
  result.counted_sessions = delivery_.state().sessions().counted(ticket_clock().milliseconds(now()));
  result.checkpoint = delivery_.state().checkpoint();
  result.ready = works() && core_.is_ready() && !core_.is_handing_over() && !(partition_ && halt_);
  result.votes = core_.configurations().current().is_voter(parts_.options.self);
  result.restored = restored();
  result.quiesced = works() && core_.is_quiesced();
  result.load = describe_load();
  auto lacks_data = delivery_.state().lacks() || (halt_ && halt_->cause == halt_cause::lacking); // partition 0 only
  result.snapshot_required = (snapshot_required_ && !core_.is_leader()) || lacks_data;
  result.quarantine_reason = explain_quarantine();
  result.quarantined = !result.quarantine_reason.empty();
  result.failure = failure_.empty() && halt_ ? halt_->reason : failure_;
  if (result.failure.empty())
    result.failure = explain_waiting_machine();
  result.state_bytes = state_bytes_;
  result.log_bytes = compaction_.log_bytes();
  const auto& group = core_.configurations().current();
  result.voters = without_disks(group.voters);
  result.former_voters = without_disks(group.old_voters);
  describe_progress(result);
  if (const auto* self = std::get_if<leader>(&core_.role()))
    for (const auto& [id, state] : self->peers) {
      auto& peer = result.peers.emplace_back();
      peer.peer = without_disk(id);
      peer.name = parts_.links->known_name(id);
      peer.match = state.match();
      peer.next = state.next();
      peer.recently_active = state.recently_active;
      if (state.heard != time_point{} && !core_.is_quiesced())
        peer.silent_for = std::chrono::duration_cast<std::chrono::milliseconds>(now() - state.heard);
      // A new leader knows nothing about a silent peer. The whole log as its lag would be a false alarm.
      peer.lag = distance(state.heard != time_point{} ? state.match() : state.next() - 1, core_.log().last());
      peer.state = state.paused() ? catch_up_state::saturated : static_cast<catch_up_state>(state.mode());
      peer.quarantined = state.quarantined;
      peer.votes = group.is_voter(id);
      peer.stalled_for = watch_.stalled_for(id, now());
      peer.problem = watch_.problem(id);
      describe_snapshot(id, peer);
    }
  return result;
}

/// During a transfer of leadership, callers must not be sent to this node, and the next leader is not known.
node_id partition_impl::known_leader() const {
  return failure_.empty() && !core_.is_handing_over() ? core_.leader_id() : node_id{};
}

node_info partition_impl::leader_info() const {
  auto leader = known_leader();
  return leader ? parts_.links->describe(leader) : node_info{};
}

} // namespace kommander
