#include "actors/partition/snapshot/reseeder.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// Election timeouts to wait for another leader: enough to lead as a last resort and then transfer leadership.
constexpr int leaderless_timeouts_max = 12;

/// Limit on snapshots per reseed. Enforced only after `snapshot_step_timeout`: a slow leader sends old states at first.
constexpr std::size_t reseed_sessions_max = 5;

/// Delay before a replica that has lost its state retries a failed reseed.
constexpr std::chrono::seconds rebuild_backoff{3};

constexpr auto silent_machine_text =
  "its state machine does not respond. Retry the request when it does, or restart the node";

} // namespace

void reseeder::start() {
  if (!previous_failure_.empty())
    request_snapshot();
}

void reseeder::handle(const reseed& request, responder<operation_result> reply_to) {
  if (auto stopped = replica_.check_running())
    return reply_to(std::move(*stopped));
  if (callers_.size() >= callers_max)
    return reply_to({status::proposal_queue_full, std::to_string(callers_max) + " requests wait for the reseed of "
                                                    + replica_.name() + " already: retry the request later"});
  callers_.push_back({std::move(reply_to), replica_.now() + std::min(request.timeout, wait_time_max)});
  if (auto error = check_reseed_possible())
    return give_up(error->code, error->reason);
  if (stage_ == stage::none)
    replica_.core().is_leader() ? begin_transfer() : request_snapshot();
}

std::optional<operation_result> reseeder::check_reseed_possible() const {
  const auto& core = replica_.core();
  if (!machine_.handles.full)
    return {
      {status::snapshot_required,
       "its state machine neither exports nor imports a state. Use a full_state_machine, or restart the node with "
       "a corrected state machine, which then receives the entries of the log again"}};
  if (core.configurations().current().is_only_voter(core.options().self))
    return {{status::insufficient_voters,
             "this node is its only voter, so no other replica has a state for it. Correct "
             "the cause and restart the node, or restore a backup"}};
  if (machine_.halted_by(halt_cause::ended))
    return {{status::errored, "its state machine has ended. Restart the node first"}};
  if (machine_.has_failed_store())
    return {{status::storage_failed, "the whole store of this node has failed. The node rebuilds it automatically; the "
                                     "finding store_failed says what it is waiting for"}};
  if (machine_.blocks_import())
    return {{status::errored, silent_machine_text}};
  return std::nullopt;
}

/// The core only picks a successor whose state machine is healthy.
void reseeder::begin_transfer() {
  stage_ = stage::transferring;
  machine_.is_state_untrusted = true;
  auto on_reply = [this](const core_reply& reply) {
    if (stage_ != stage::transferring)
      return;
    if (!replica_.core().is_leader())
      request_snapshot();
    else if (reply.code == status::proposal_timeout)
      give_up(status::insufficient_voters, "this node leads it, and no other healthy replica has taken over. Start the "
                                           "other nodes, and retry the request");
    else
      give_up(reply.code, "this node leads it, and cannot transfer leadership now. Retry the request");
  };
  auto on_failure = [this](const operation_result& cause) { respond_to_all(cause.code, cause.reason); };
  replica_.step(leader_transfer_input{replies_.add(pending_replies::requester{on_reply, on_failure}), {}});
}

void reseeder::request_snapshot() {
  replica_.log.warn("{}: reseed; this replica applies no entries until it has the leader's state", replica_.name());
  stage_ = stage::receiving;
  machine_.is_state_untrusted = true;
  leader_seen_at_ = requested_at_ = replica_.now();
  session_ = snapshots_started_ = 0;
  replica_.step(reseed_input{});
}

void reseeder::on_output(write_sequence write, const std::string& rejection) {
  if (stage_ != stage::receiving)
    return;
  if (!replica_.core().wants_snapshot() && write) {
    stage_ = stage::writing;
    awaited_write_ = write;
    previous_failure_.clear();
  } else if (!rejection.empty()) {
    give_up(status::snapshot_required,
            "the leader's state was not imported: " + rejection + ". Fix this, and retry the request");
  }
}

void reseeder::on_written(const wal_written& written) {
  if (stage_ != stage::writing || !written.failure.empty() || written.sequence < awaited_write_)
    return;
  replica_.log.info("{}: the reseed is complete", replica_.name());
  respond_to_all(status::success, {});
}

void reseeder::on_heartbeat(const heartbeat& beat) {
  if (stage_ == stage::receiving && beat.snapshot_required)
    give_up(status::snapshot_required,
            "the leader's state machine has stopped, exports no state, or needs a reseed itself. The leader's log "
            "names the cause: correct it, and retry the request");
}

void reseeder::on_chunk(const snapshot_chunk& chunk) {
  const auto& core = replica_.core();
  if (stage_ != stage::receiving || chunk.offset != 0 || std::exchange(session_, chunk.session) == chunk.session)
    return;
  if (++snapshots_started_ <= reseed_sessions_max
      || replica_.now() - requested_at_ < core.options().snapshot_step_timeout)
    return;
  if (auto machine_index = core.restrictions().machine_index(); machine_index > chunk.position.index)
    return give_up(
      status::snapshot_required,
      "its state machine holds entries up to " + to_string(machine_index)
        + ", which the leader lacks. "
          "Stop the node, delete the state machine's data of this partition, start it, and retry the request");
  give_up(status::snapshot_required, std::to_string(snapshots_started_ - 1)
                                       + " snapshots have ended early. See the leader's log. If the log "
                                         "grows faster than the transfer, raise snapshot_bytes_per_second or "
                                         "log_tail_bytes_max, and retry the request");
}

void reseeder::tick() {
  const auto& core = replica_.core();
  auto now = replica_.now();
  if (core.leader_id() && !core.is_leader()) {
    leader_seen_at_ = now;
    if (stage_ == stage::none && machine_.needs_reseed() && now >= retry_at_)
      request_snapshot();
  }
  if (stage_ == stage::receiving
      && now - leader_seen_at_ >= leaderless_timeouts_max * core.options().end_election_timeout)
    give_up(status::insufficient_voters, "no other replica leads it" + replica_.links.unresponsive_suffix()
                                           + ". Start the other nodes, and retry the request");
  if (stage_ == stage::receiving && machine_.blocks_import())
    give_up(status::errored, silent_machine_text);
  std::erase_if(callers_, [&](const caller& each) {
    if (each.deadline <= now)
      each.reply_to(
        {status::pending, "the reseed of " + replica_.name() + " continues; the status shows it until it finishes"});
    return each.deadline <= now;
  });
}

void reseeder::give_up(status code, const std::string& cause) {
  const auto& core = replica_.core();
  if (stage_ == stage::writing || (stage_ == stage::receiving && !core.wants_snapshot()))
    return; // the new state is in use
  replica_.step(reseed_input{false});
  if (core.wants_snapshot())
    return; // the state machine has the last part, and its response decides
  retry_at_ = replica_.now() + rebuild_backoff;
  auto reason = replica_.name() + (machine_.has_broken_import() ? " stays halted: " : " keeps its state: ") + cause;
  replica_.log.warn("reseed rejected; {}", reason);
  respond_to_all(code, reason);
  if (!previous_failure_.empty() && !machine_.has_broken_import()) // a halted replica does not use its state either
    replica_.fail(previous_failure_);
}

void reseeder::respond_to_all(status code, const std::string& reason) {
  stage_ = stage::none;
  for (const auto& each : std::exchange(callers_, {}))
    each.reply_to({code, reason});
}

} // namespace kommander
