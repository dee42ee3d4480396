#include "actors/partition/pending_replies.hpp"

namespace kommander {

namespace {

bool has_key(const std::optional<served_keys>& keys, std::uint32_t key_hash) {
  return keys && (!keys->range || keys->range->contains(key_hash));
}

} // namespace

proposal_id pending_replies::add(caller reply_to, std::optional<queue_cost> cost) {
  auto now = replica_.now();
  if (cost)
    overload_gate_.entered(now);
  return callers_.emplace_hint(callers_.end(), new_id(), waiting{std::move(reply_to), cost, now})->first;
}

proposal_id pending_replies::add(std::vector<proposer> callers, time_point now) {
  auto first = new_id();
  last_proposal_id_ += callers.size() - 1;
  rounds_.emplace_hint(rounds_.end(), proposal_id{last_proposal_id_}, round{std::move(callers), first, now});
  return first;
}

auto pending_replies::find_round(proposal_id id) -> round_table::iterator {
  auto found = rounds_.lower_bound(id);
  return found != rounds_.end() && found->second.first <= id ? found : rounds_.end();
}

/// Partition 0 is exempt, because administration must keep working under overload.
std::optional<propose_result> pending_replies::check_overload(time_point now) {
  if (!replica_.id || !overload_gate_.rejects(now))
    return std::nullopt;
  counters_.overload.record(now);
  return rejection_of(propose{}, status::proposal_queue_full, replica_.leader_info(),
                      overload_gate_.explain(replica_.name()), overload_gate_.retry_after());
}

void pending_replies::respond(const std::vector<core_reply>& all) {
  if (!all.empty())
    release_budget(all);
  for (const auto& reply : all)
    if (auto of = find_round(reply.id); of != rounds_.end()) {
      respond_to_proposer(of, reply);
    } else if (auto found = callers_.extract(reply.id); !found.empty()) {
      found.mapped().reply = reply;
      if (!try_respond(found.mapped()))
        awaiting_apply_.push_back(std::move(found.mapped()));
    }
  machine_.delivery.forget_outcomes(machine_.settled()); // all callers up to here have their results
}

void pending_replies::respond_applied() {
  std::erase_if(unapplied_, [this](unapplied_proposal& pending) { return try_respond(pending); });
  std::erase_if(awaiting_apply_, [this](waiting& pending) { return try_respond(pending); });
}

bool pending_replies::try_respond(waiting& next) {
  return std::visit([&](auto& reply_to) { return reply_to.respond(*this, next.reply); }, next.reply_to);
}

/// Runs before the responses are sent, because their callers may propose again immediately.
void pending_replies::release_budget(const std::vector<core_reply>& all) {
  auto at = replica_.now();
  for (const auto& reply : all)
    if (auto of = find_round(reply.id); of != rounds_.end())
      record(reply.code, of->second.callers[distance(of->second.first, reply.id)].cost, at, at - of->second.since);
    else if (auto found = callers_.find(reply.id); found != callers_.end() && found->second.cost)
      record(reply.code, *std::exchange(found->second.cost, std::nullopt), at, at - found->second.since);
}

void pending_replies::record(status code, queue_cost cost, time_point at, time_span took) {
  budget_.release(cost);
  code == status::success ? overload_gate_.served(at, took) : overload_gate_.dropped();
  if (code == status::proposal_queue_full) {
    overload_gate_.overflowed(at);
    counters_.overload.record(at);
  }
  if (code != status::success)
    return;
  counters_.commits.record(took);
  meter_.committed(at, took, cost.entries);
  slow_commits_.record(took);
}

void pending_replies::fail_all(status code, const std::string& reason) {
  auto fail = [&](auto& reply_to) { reply_to.fail(*this, code, reason); };
  auto fail_proposer = [&](proposer& each) {
    counters_.count_proposal(code, each.cost.entries);
    each.reply_to({code, {}, {}, {}, reason});
  };
  for (const auto& [id, open] : callers_)
    budget_.release(open.cost.value_or(queue_cost{}));
  overload_gate_ = {};
  for (auto& [last, open] : std::exchange(rounds_, {}))
    for (auto& each : open.callers)
      if (!each.has_reply) {
        budget_.release(each.cost);
        fail_proposer(each);
      }
  for (auto& pending : std::exchange(unapplied_, {}))
    fail_proposer(pending.caller);
  for (auto& [id, open] : std::exchange(callers_, {}))
    std::visit(fail, open.reply_to);
  for (auto& pending : std::exchange(awaiting_apply_, {}))
    std::visit(fail, pending.reply_to);
}

// -- writes ---------------------------------------------------------------------------------------------------------

void pending_replies::respond_to_proposer(round_table::iterator of, const core_reply& reply) {
  auto& waiting_caller = of->second.callers[distance(of->second.first, reply.id)];
  waiting_caller.has_reply = true;
  std::optional<entry_origin> duplicate_of;
  unapplied_proposal next{std::move(waiting_caller), reply.index, result_of(reply, duplicate_of), duplicate_of};
  if (--of->second.open == 0)
    rounds_.erase(of);
  if (reply.code == status::proposal_queue_full)
    next.result.retry_after = overload_gate_.retry_after();
  if (!try_respond(next))
    unapplied_.push_back(std::move(next));
}

bool pending_replies::try_respond(unapplied_proposal& next) {
  auto& result = next.result;
  if (result.code == status::success && next.index > machine_.delivery.handled()) {
    if (!machine_.halted())
      return false;
    result.code = status::pending; // not a success: an operator may still remove the entry
    result.reason = "committed, but not applied on this node: " + machine_.halt_error().reason;
  }
  if (result.code == status::success)
    machine_.delivery.explain(next.index, next.duplicate_of, result);
  counters_.count_proposal(result.code, next.caller.cost.entries);
  next.caller.reply_to(std::move(result));
  return true;
}

/// A committed entry can still be rejected when it is applied. Its outcome then replaces the core's reply.
propose_result pending_replies::result_of(const core_reply& reply, std::optional<entry_origin>& duplicate_of) {
  const auto& core = replica_.core();
  auto result = [&](status code, std::string reason) {
    return propose_result{code, reply.ticket, reply.index, replica_.leader_info(), std::move(reason)};
  };
  if (reply.code == status::success && reply.index <= machine_.delivery.snapshot_index())
    return result(status::replication_failed,
                  "committed, but this replica has installed a snapshot since; the outcome of the request is unknown");
  if (auto outcome = reply.code == status::success ? machine_.delivery.take_outcome(reply.index) : std::nullopt) {
    duplicate_of = outcome->result_of;
    return {outcome->code,          outcome->ticket, outcome->index, replica_.leader_info(), std::move(outcome->reason),
            outcome->first_sequence};
  }
  if (reply.code == status::proposal_timeout && reply.index <= core.commit_index())
    return result(reply.code, "the entry is committed in " + replica_.name()
                                + ", but the state machine of this node has not applied it in time");
  if (reply.code == status::proposal_queue_full)
    return result(reply.code, replica_.explain(reply.code) + " (proposal_queue_entries_max is "
                                + std::to_string(core.options().proposal_queue_entries_max)
                                + ", proposal_queue_bytes_max is "
                                + std::to_string(core.options().proposal_queue_bytes_max) + ")");
  return result(reply.code, replica_.explain(reply.code) + replica_.error_hint_for(reply.code));
}

// -- reads ----------------------------------------------------------------------------------------------------------

bool pending_replies::reader::respond(pending_replies& from, const core_reply& reply) const {
  const auto& replica = from.replica_;
  const auto& machine = from.machine_;
  auto is_early = reply.code == status::success && reply.index > machine.delivery.handled();
  if (is_early && !machine.halted())
    return false;
  // The keys may have moved since the request, and another partition may have written them already.
  auto has_keys = reply.code == status::success && (key_hash != any_key || expected);
  if (reply.code == status::proposal_queue_full) {
    from.counters_.overload.record(replica.now());
    reply_to({reply.code, {}, replica.leader_info(), from.explain_read(reply.code), 0, detail::default_retry_after});
    return true;
  }
  if (is_early || (reply.code == status::success && machine.has_broken_import()))
    replica.reject(reply_to, machine.halt_error());
  else if (auto changed = reply.code == status::success ? replica.check_term(expected_term) : std::nullopt)
    replica.reject(reply_to, std::move(*changed));
  else if (auto moved = has_keys ? machine.state().owner().rejection(key_hash, expected) : std::nullopt)
    replica.reject(reply_to, {status::partition_moved, replica.explain_moved(*moved, key_hash)});
  else if (has_keys && key_hash != any_key && !has_key(machine.readable(), key_hash))
    replica.reject(
      reply_to, {status::partition_moved, machine.name() + " is still importing the data of this key; retry the read"});
  else
    reply_to({reply.code, reply.index, replica.leader_info(), from.explain_read(reply.code),
              reply.code == status::success ? machine.delivery.version_at(machine.delivery.handled()) : 0});
  return true;
}

void pending_replies::reader::fail(const pending_replies& from, status, const std::string&) const {
  reply_to(
    {from.replica_.is_stopping() ? status::stopping : status::errored, {}, {}, "the partition has ended on this node"});
}

/// A read leaves nothing in the log, so it is always safe to retry.
std::string pending_replies::explain_read(status code) const {
  const auto& core = replica_.core();
  if (code == status::proposal_queue_full)
    return std::to_string(core.options().waiting_reads_max) + " reads wait in " + replica_.name()
           + ", the maximum; retry the read later";
  if (code == status::proposal_timeout && core.applied_index() < core.commit_index())
    return machine_.name() + " has not applied the entries before this read in time; retry the read";
  if (code == status::proposal_timeout)
    return "no leader of " + replica_.name() + " was confirmed in time; retry the read" + replica_.error_hint_for(code);
  return code == status::storage_failed ? replica_.name() + " has failed"
                                        : replica_.explain(code) + replica_.error_hint_for(code);
}

} // namespace kommander
