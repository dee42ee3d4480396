#include "actors/partition/replica_reporter.hpp"

#include "actors/partition/quarantine_checks.hpp"

namespace kommander {

namespace {

/// Unresponsive members are logged once partition 0 has been leaderless for this long …
constexpr std::chrono::seconds missing_members_log_delay{1};
/// … and then again at this interval.
constexpr std::chrono::seconds missing_members_log_interval{10};

/// Minimum time between two log lines about unknown senders.
constexpr time_span unknown_sender_log_interval = std::chrono::minutes{1};

/// If the state machine is unresponsive for this long while its disk is full, the disk is blamed.
constexpr time_span disk_full_stall_threshold = std::chrono::seconds{1};

/// Timeout for polling the wall clocks. A partition must keep working without a cluster-wide majority.
constexpr time_span clock_poll_timeout = std::chrono::seconds{3};

} // namespace

void replica_reporter::report() {
  const auto& core = replica_.core();
  const auto& groups = core.configurations();
  report_quarantine();
  auto campaigns = !core.is_leader() && !core.has_failed() && !std::holds_alternative<follower>(core.role());
  if (!std::exchange(was_campaigning_, campaigns) && campaigns)
    counters_.elections.add();
  leadership current;
  current.leader = core.leader_id();
  current.term = core.current_term();
  current.transferring = core.is_transferring_leadership();
  current.ready = is_ready();
  current.settled =
    current.leader && (core.is_leader() ? current.ready : core.log().term_at(core.commit_index()) == current.term);
  current.restored = machine_.restored() || machine_.halted();
  if (replica_.id && machine_.halted())
    current.halted = machine_.halted()->reason;
  current.snapshot_required = snapshot_required_ && !core.is_leader();
  current.votes = groups.current().is_voter(core.options().self) && groups.index() <= core.commit_index();
  current.restoring = current.restored ? log_index{} : core.applied_index();
  current.serves = keys_for_workers();
  current.has_broken_import = machine_.has_broken_import();
  if (current == reported_)
    return;
  if (current.leader != reported_.leader || current.term != reported_.term) {
    if (core.is_leader())
      record_clock(core.options().self, replica_.ticket_clock.wall_clock(replica_.now()));
    replica_.log.info("{}: term {}, leader {}", replica_.name(), current.term.value(),
                      current.leader ? replica_.links.short_name(current.leader) : "unknown");
  }
  reported_ = current;
  replica_.notify_node(leader_update{replica_.id, current});
}

bool replica_reporter::is_ready() const noexcept {
  return replica_.core().is_ready() && !replica_.core().is_transferring_leadership()
         && !(replica_.id && machine_.halted());
}

/// Ownership changes when an entry commits, but the state machine receives the new keys' data only later.
std::optional<served_keys> replica_reporter::keys_for_workers() {
  const auto& core = replica_.core();
  if (!replica_.id || !core.is_ready() || !replica_.is_running() || machine_.halted())
    return std::nullopt;
  auto keys = machine_.state().owner().served();
  if (std::exchange(served_keys_, keys) != keys)
    keys_changed_index_ = core.commit_index();
  return core.applied_index() >= keys_changed_index_ ? keys : std::nullopt;
}

bool replica_reporter::report_restored() {
  if (!machine_.restored() || std::exchange(restore_reported_, true))
    return false;
  replica_.notify_node(restore_finished{replica_.id, machine_.delivery.handled()});
  return true;
}

std::string replica_reporter::explain_quarantine() const {
  return quarantine_reason(replica_.core(), damage_, [this](raft_id id) { return replica_.links.short_name(id); });
}

/// The node itself reports a moved log, once for all its partitions.
void replica_reporter::report_quarantine() {
  const auto& core = replica_.core();
  auto lacks_entries = core.is_quarantined() || core.restrictions().machine_index() > core.log().last();
  if (std::exchange(quarantined_, lacks_entries) == lacks_entries)
    return;
  if (quarantined_)
    replica_.log.warn("{}: this node's log may lack acknowledged entries, so the replica is quarantined: {}",
                      replica_.name(), explain_quarantine());
  else
    replica_.log.info("{}: this node's log is complete up to index {}{}", replica_.name(), core.log().last().value(),
                      replica_.core().options().read_only ? "" : ", and it votes");
}

/// Only partition 0 reports this: it starts first, and its group has all members.
void replica_reporter::report_missing() {
  auto at = replica_.now();
  if (replica_.id || replica_.core().leader_id() || missing_members_log_due_ == time_point{})
    missing_members_log_due_ = at + missing_members_log_delay;
  if (at < missing_members_log_due_)
    return;
  missing_members_log_due_ = at + missing_members_log_interval;
  for (auto id : replica_.core().pending_voters())
    replica_.log.info("waiting for {}", replica_.links.name_of(id));
}

void replica_reporter::on_vote(raft_id voter, raft_term term, const vote_reply& vote) {
  if (!vote.pre_vote && term == replica_.core().current_term())
    record_clock(voter, vote.clock);
}

/// Votes that arrive after the election is won still count: they settle a disagreement among the earlier ones.
void replica_reporter::record_clock(raft_id voter, std::uint64_t wall) {
  const auto& core = replica_.core();
  if (std::exchange(clocks_term_, core.current_term()) != core.current_term())
    clocks_ = {};
  auto at = replica_.now();
  auto& log_clock = replica_.ticket_clock;
  auto confirmed = log_clock.confirmed_time(at);
  clocks_.record(voter, wall, confirmed);
  const auto& group = core.configurations().current();
  auto by_new = clocks_.bounds(group.voters, confirmed);
  auto by_old = group.is_joint() ? clocks_.bounds(group.old_voters, confirmed) : by_new;
  if (!core.is_leader() || !by_new || !by_old)
    return;
  wall_clock_bounds both{std::min(by_new->earliest, by_old->earliest), std::max(by_new->latest, by_old->latest)};
  auto map = replica_.links.map();
  auto is_minority =
    replica_.id && (!map || !map->version || 2 * group.majority() <= map->roster.in_role(member_role::voter).size());
  // A status has no wall clock in format 1.
  auto can_poll = !(map && map->version && map->format < 2) && log_clock.has_wall_clock();
  if (!is_minority || !can_poll)
    return log_clock.synchronize(both, at);
  log_clock.suggest(both.latest, at);
  if (both.earliest > log_clock.milliseconds(at) + node_clock::tolerance.count())
    clock_poll_deadline_ = at + clock_poll_timeout;
}

void replica_reporter::on_heartbeat(const heartbeat& beat) {
  if (!std::exchange(snapshot_required_, beat.snapshot_required) && beat.snapshot_required)
    replica_.log.error(
      "{}: the leader has compacted entries that this replica needs, and its state machine does not export its state. "
      "The replica stays behind: use a full_state_machine on all nodes, or see the error of the export in the leader's "
      "log",
      replica_.name());
}

/// Not an error: the sender may be a newer leader whose configuration has not arrived yet.
void replica_reporter::log_unknown_sender(raft_id sender) {
  if (replica_.now() < unknown_sender_log_due_)
    return;
  unknown_sender_log_due_ = replica_.now() + unknown_sender_log_interval;
  replica_.log.info("{}: ignored a leader message from {}, which is not in any known configuration ({} in total)",
                    replica_.name(), replica_.links.short_name(sender), replica_.core().unknown_senders_rejected());
}

// -- the status -------------------------------------------------------------------------------------------------------

std::string replica_reporter::explain_failure() const {
  if (!replica_.failure().empty())
    return replica_.failure();
  if (machine_.halted())
    return machine_.halted()->reason;
  if (!disk_.is_full() || machine_.silent_for().value_or(time_span{0}) < disk_full_stall_threshold)
    return {};
  auto disk = disk_.facts();
  return disk.machine_disk_full ? "the state machine is waiting for space: " + disk.shortage : std::string{};
}

partition_status replica_reporter::describe(const replica_monitor& watch) const {
  const auto& core = replica_.core();
  const auto& state = machine_.state();
  const auto& group = core.configurations().current();
  auto at = replica_.now();
  partition_status result;
  result.partition = replica_.id;
  result.role = replica_.failure().empty() ? static_cast<raft_role>(core.role().index()) : raft_role::failed;
  result.term = core.current_term();
  result.leader = replica_.leader_info();
  result.first = core.log().first();
  result.last = core.log().last();
  result.last_term = core.log().last_position().term;
  result.commit = core.commit_index();
  result.applied = std::min(core.applied_index(), machine_.delivery.handled());
  result.machine_version = machine_.delivery.version_at(result.applied);
  result.waiting_proposals = core.waiting_proposals();
  result.pending_tickets = state.tickets().open().size();
  result.sessions = state.sessions().size();
  result.counted_sessions = state.sessions().counter_based(replica_.steady_time());
  result.checkpoint = state.checkpoint();
  result.ready = replica_.is_running() && is_ready();
  result.votes = group.is_voter(core.options().self);
  result.restored = machine_.restored() && !core.wants_snapshot();
  result.reseeding = core.wants_snapshot();
  result.quiesced = replica_.is_running() && core.is_quiesced();
  result.load.uncommitted_entries = core.is_leader() ? distance(result.commit, result.last) : 0;
  result.load.uncommitted_bytes = core.uncommitted_bytes();
  result.load.wal_queue_entries = core.backlog().entries;
  result.load.wal_queue_bytes = core.backlog().bytes;
  result.load.waiting_reads = core.waiting_reads();
  result.load.machine_stalled = machine_.hangs() || machine_.has_hung_disk() || machine_.halted_by(halt_cause::silent);
  auto lacks_data = state.missing_up_to() || machine_.halted_by(halt_cause::missing_entries); // partition 0 only
  result.snapshot_required = (snapshot_required_ && !core.is_leader()) || lacks_data;
  result.quarantine_reason = explain_quarantine();
  result.quarantined = !result.quarantine_reason.empty();
  result.failure = explain_failure();
  result.state_bytes = machine_.state_bytes;
  if (reported_.serves) // implies that the step that started this generation has been applied
    result.basis = {reported_.serves->current, machine_.middle, static_cast<bool>(machine_.handles.divisible)};
  result.voters = without_disks(group.voters);
  result.former_voters = without_disks(group.old_voters);
  result.stalled_for = watch.stalled_for(at);
  if (const auto* self = std::get_if<leader>(&core.role()))
    for (const auto& [id, known] : self->peers) {
      auto& peer = result.peers.emplace_back();
      peer.peer = without_disk(id);
      peer.name = replica_.links.known_name(id);
      peer.match = known.match();
      peer.next = known.next();
      peer.recently_active = known.recently_active;
      if (known.last_contact != time_point{} && !core.is_quiesced())
        peer.silent_for = std::chrono::duration_cast<std::chrono::milliseconds>(at - known.last_contact);
      // A new leader knows nothing about a silent peer. Reporting the whole log as its lag would be misleading.
      peer.lag = distance(known.last_contact != time_point{} ? known.match() : known.next() - 1, result.last);
      peer.state = self->is_saturated(known) ? catch_up_state::saturated : static_cast<catch_up_state>(known.mode());
      peer.quarantined = known.quarantined;
      peer.votes = group.is_voter(id);
      peer.stalled_for = watch.stalled_for(id, at);
      peer.problem = watch.problem(id);
    }
  return result;
}

} // namespace kommander
