#include "actors/partition/reseeding.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// Maximum election timeouts without another leader. They leave time to lead as a last resort, and to hand over.
constexpr int leaderless_timeouts_max = 12;

/// Maximum snapshots of one reseed. It counts only after `snapshot_step_timeout`: a slow leader first sends old states.
constexpr std::size_t reseed_sessions_max = 5;

/// Time between a rejected reseed of a rebuild and the next attempt.
constexpr std::chrono::seconds rebuild_backoff{3};

constexpr auto silent_machine_text =
  "its state machine does not answer. Repeat the request when it does, or restart the node";

} // namespace

void reseeding::start() {
  if (!former_failure_.empty())
    ask_leader();
}

void reseeding::handle(const reseed& request, responder<operation_result> to) {
  if (auto stopped = replica_.refuse_stopped())
    return to(std::move(*stopped));
  if (callers_.size() >= callers_max)
    return to({status::proposal_queue_full, std::to_string(callers_max) + " requests wait for the reseed of "
                                              + replica_.name() + " already: repeat the request later"});
  callers_.push_back({std::move(to), replica_.now() + std::min(request.timeout, wait_time_max)});
  if (auto refused = refuse())
    return give_up(refused->code, refused->reason);
  if (stage_ == stage::none)
    replica_.core().is_leader() ? hand_over() : ask_leader();
}

std::optional<operation_result> reseeding::refuse() const {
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
  if (machine_.has_lost_state() && !machine_.needs_reseed())
    return {{status::storage_failed, "the whole store of this node has failed. The node rebuilds it by itself; the "
                                     "finding store_failed names what it waits for"}};
  if (machine_.blocks_import())
    return {{status::errored, silent_machine_text}};
  return std::nullopt;
}

/// The core chooses only a successor with a working state machine.
void reseeding::hand_over() {
  stage_ = stage::handing_over;
  machine_.is_distrusted = true;
  auto ended = [this](const core_reply& reply) {
    if (stage_ != stage::handing_over)
      return;
    if (!replica_.core().is_leader())
      ask_leader();
    else if (reply.code == status::proposal_timeout)
      give_up(status::insufficient_voters, "this node leads it, and no other healthy replica has taken over. Start the "
                                           "other nodes, and repeat the request");
    else
      give_up(reply.code, "this node leads it, and cannot hand over now. Repeat the request");
  };
  auto failed = [this](const operation_result& why) { answer_all(why.code, why.reason); };
  replica_.step(transfer_input{replies_.add(replies::requester{ended, failed}), {}});
}

void reseeding::ask_leader() {
  replica_.log.warn("{}: reseed; this replica applies no entries until it has the leader's state", replica_.name());
  stage_ = stage::receiving;
  machine_.is_distrusted = true;
  led_at_ = asked_at_ = replica_.now();
  session_ = sessions_ = 0;
  replica_.step(reseed_input{});
}

void reseeding::note_output(write_sequence write, const std::string& refusal) {
  if (stage_ != stage::receiving)
    return;
  if (!replica_.core().wants_state() && write) {
    stage_ = stage::writing;
    awaited_ = write;
    former_failure_.clear();
  } else if (!refusal.empty()) {
    give_up(status::snapshot_required,
            "the leader's state was not imported: " + refusal + ". Correct this, and repeat the request");
  }
}

void reseeding::note_written(const wal_written& written) {
  if (stage_ != stage::writing || !written.failure.empty() || written.sequence < awaited_)
    return;
  replica_.log.info("{}: the reseed is complete", replica_.name());
  answer_all(status::success, {});
}

void reseeding::note_heartbeat(const heartbeat& beat) {
  if (stage_ == stage::receiving && beat.snapshot_required)
    give_up(status::snapshot_required,
            "the leader's state machine has stopped, exports no state, or needs a reseed itself. The leader's log "
            "names the cause: correct it, and repeat the request");
}

void reseeding::note_chunk(const snapshot_chunk& chunk) {
  const auto& core = replica_.core();
  if (stage_ != stage::receiving || chunk.offset != 0 || std::exchange(session_, chunk.session) == chunk.session)
    return;
  if (++sessions_ <= reseed_sessions_max || replica_.now() - asked_at_ < core.options().snapshot_step_timeout)
    return;
  if (auto held = core.doubts().machine_index(); held > chunk.position.index)
    return give_up(
      status::snapshot_required,
      "its state machine holds entries up to " + to_string(held)
        + ", which the leader lacks. "
          "Stop the node, delete the state machine's data of this partition, start it, and repeat the request");
  give_up(status::snapshot_required, std::to_string(sessions_ - 1)
                                       + " snapshots have ended early. See the leader's log. If the log "
                                         "grows faster than the transfer, raise snapshot_bytes_per_second or "
                                         "log_tail_bytes_max, and repeat the request");
}

void reseeding::tick() {
  const auto& core = replica_.core();
  auto now = replica_.now();
  if (core.leader_id() && !core.is_leader()) {
    led_at_ = now;
    if (stage_ == stage::none && machine_.needs_reseed() && now >= retry_at_)
      ask_leader();
  }
  if (stage_ == stage::receiving && now - led_at_ >= leaderless_timeouts_max * core.options().end_election_timeout)
    give_up(status::insufficient_voters, "no other replica leads it" + replica_.links.silent_text()
                                           + ". Start the other nodes, and repeat the request");
  if (stage_ == stage::receiving && machine_.blocks_import())
    give_up(status::errored, silent_machine_text);
  std::erase_if(callers_, [&](const caller& each) {
    if (each.deadline <= now)
      each.to({status::pending, "the reseed of " + replica_.name() + " continues; the status shows it until its end"});
    return each.deadline <= now;
  });
}

void reseeding::give_up(status code, const std::string& why) {
  const auto& core = replica_.core();
  if (stage_ == stage::writing || (stage_ == stage::receiving && !core.wants_state()))
    return; // the new state is in use
  replica_.step(reseed_input{false});
  if (core.wants_state())
    return; // the state machine has the last part, and its answer decides
  retry_at_ = replica_.now() + rebuild_backoff;
  auto reason = replica_.name() + " keeps its state: " + why;
  replica_.log.warn("reseed refused; {}", reason);
  answer_all(code, reason);
  if (!former_failure_.empty())
    replica_.fail(former_failure_);
}

void reseeding::answer_all(status code, const std::string& reason) {
  stage_ = stage::none;
  for (const auto& each : std::exchange(callers_, {}))
    each.to({code, reason});
}

} // namespace kommander
