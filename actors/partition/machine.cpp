// A state machine that stops because it has thrown at an entry, or has refused moving data. In partition 0, also one that
// does not answer, has ended, or lacks entries.
//
// The partition continues to vote, replicate and commit, so that its log can take the decision to skip the entry. It
// refuses proposals and reads, and transfers leadership. Partition 0 does the same, but its leader still serves the map and the roster.
#include <algorithm>
#include <utility>

#include "actors/partition/partition_impl.hpp"

namespace kommander {

namespace {

/// Partition 0 commits without its state machine while less than this waits for it.
constexpr std::uint64_t ahead_bytes_max = std::uint64_t{1} << 20;

/// Maximum bytes of an exception's text in an error. It may quote a whole payload.
constexpr std::size_t thrown_bytes_max = 1024;

/// Pause between transfers of leadership. It grows, because all replicas may have stopped at the same entry.
constexpr duration handover_pause_min = std::chrono::seconds{10};
constexpr duration handover_pause_max = std::chrono::minutes{10};

} // namespace

log_index partition_impl::settled() const noexcept {
  auto goes_ahead = halt_ || (!partition_ && ahead_bytes_ <= ahead_bytes_max);
  return goes_ahead ? std::max(delivery_.state().index(), delivery_.handled()) : delivery_.handled();
}

void partition_impl::halt_machine(halt_cause cause, std::string reason, log_index entry) {
  log_->error("{}", reason);
  halt_ = machine_halt{cause, std::move(reason), entry, outstanding_ticket_, now(), handover_pause_min};
  if (cause == halt_cause::refused_import && core_.is_leader()) // a rollback follows, which a transfer would only delay
    halt_->next_handover += parts_.options.proposal_timeout;
  if (core_.doubts().awaits_machine()) // partition 0 goes on without its answer
    step(machine_holds_input{});
  if (given_part_ && cause == halt_cause::silent)
    on_import_result({false, halt_->reason});
  report();
  after_delivery();
}

void partition_impl::machine_ended(const std::string& why) {
  auto reason = "the state machine of partition " + to_string(partition_) + " has ended" + why;
  if (partition_ && works())
    fail(std::move(reason));
  else if (works() && (!halt_ || halt_->cause != halt_cause::ended))
    halt_machine(halt_cause::ended, std::move(reason) + ". Partition 0 continues without it");
}

void partition_impl::on_thrown(const std::string& thrown) {
  auto is_known = outstanding_.size() == 1;
  auto first = outstanding_.front().index;
  auto where = is_known ? "entry " + to_string(first) + " (type \"" + outstanding_type_ + "\")"
                        : "one of the entries " + to_string(first) + " to " + to_string(outstanding_.back().index);
  auto remedy =
    is_known ? "start the node with a corrected state machine, or remove the entry on all nodes with "
               "rollback_proposal and its ticket, or with: kommanderctl rollback "
                 + to_string(partition_) + " " + to_string(outstanding_ticket_)
             : "restart each node with this error: it then delivers the entries one at a time, and names the entry. "
               "A state machine that uses apply_each needs no restart for this";
  auto reason = "the state machine has thrown at " + where + " of partition " + to_string(partition_) + ": "
                + thrown.substr(0, thrown_bytes_max)
                + ". It receives no further entries of this partition on this node; " + remedy;
  tell(replication_error{partition_, first, reason});
  halt_machine(halt_cause::thrown, std::move(reason), is_known ? first : log_index{});
}

std::string partition_impl::text_of(const caf::error& reason) const {
  auto thrown = cafx::thrown_text(reason);
  return thrown ? "it has thrown: " + *thrown : cafx::describe(system(), reason);
}

bool partition_impl::machine_answered() {
  --open_questions_;
  machine_answered_at_ = now();
  if (!halt_ || halt_->cause != halt_cause::silent || !works() || delivery_.has_given_up())
    return false;
  log_->info("partition {}: the state machine answers again", partition_.value());
  halt_.reset();
  return true;
}

/// Stops partition 0's state machine if it does not answer. Other partitions wait for theirs, but transfer leadership.
void partition_impl::watch_machine() {
  if (!partition_ && !halt_ && open_questions_ > 0 && now() - machine_answered_at_ >= parts_.options.proposal_timeout) {
    constexpr auto reason = "the state machine of partition 0 does not answer. Partition 0 continues without it";
    tell(replication_error{partition_, delivery_.handled() + 1, reason});
    halt_machine(halt_cause::silent, reason);
  }
  // A leader that is not ready would refuse the transfer, and the pause would begin without an offer.
  if (!halt_ || !core_.is_ready() || core_.is_handing_over() || now() < halt_->next_handover)
    return;
  halt_->next_handover = now() + halt_->handover_pause;
  halt_->handover_pause = std::min(2 * halt_->handover_pause, handover_pause_max);
  halt_->handover = callers_.add({});
  step(transfer_input{halt_->handover, {}});
}

/// True if this leader has not yet offered its leadership to a replica that may have a working state machine.
bool partition_impl::seeks_successor() {
  return halt_ && core_.is_leader() && !core_.configurations().current().is_only_voter(parts_.options.self)
         && (halt_->handover || now() >= halt_->next_handover);
}

/// The state machine of another replica works. If this replica leads, now or later, it hands over at once.
void partition_impl::note_successor() {
  halt_->next_handover = now();
  halt_->handover_pause = handover_pause_min;
}

/// Ends the pause of a leader if a voter with all entries reports a working state machine. Partition 0 has no such reports.
void partition_impl::note_working_voter(node_id peer, const heartbeat_reply& reply) {
  const auto* self = std::get_if<leader>(&core_.role());
  if (!partition_ || reply.machine_hangs || self == nullptr || !core_.configurations().current().is_voter(peer))
    return;
  if (auto found = self->peers.find(peer);
      found != self->peers.end() && self->hears(found->second) && found->second.match() >= core_.commit_index())
    note_successor();
}

// -- skipped entries --------------------------------------------------------------------------------------------------

/// Continues the state machine if the entry at which it has stopped is now skipped.
void partition_impl::check_skips() {
  auto applied_index = delivery_.leave_out(core_.configurations().skipped(), core_.commit_index());
  if (applied_index && (partition_ || !halt_)) {
    auto reason = "entry " + to_string(applied_index) + " of partition " + to_string(partition_)
                  + " was removed, but the state machine of this node has applied it. Restart this node; if its state "
                    "machine stores its data, also delete them";
    return partition_ ? fail(std::move(reason)) : halt_machine(halt_cause::doubted, std::move(reason));
  }
  if (!halt_ || halt_->cause != halt_cause::thrown || !halt_->entry || !delivery_.may_pass())
    return;
  if (delivery_.has_given_up()) { // the next entries are only in the log
    halt_->reason = "entry " + to_string(halt_->entry) + " of partition " + to_string(partition_)
                    + " is removed; restart this node, so that its state machine receives the next entries";
    return;
  }
  log_->warn("partition {}: entry {} is removed; the state machine continues with the next entry", partition_.value(),
             halt_->entry.value());
  last_skip_ = {halt_->ticket, halt_->entry};
  refusals_.try_emplace(halt_->ticket,
                        "entry " + to_string(halt_->entry) + " is removed: the state machine has thrown");
  halt_.reset();
  delivery_.pass();
}

/// Handles the rollback of the entry at which the state machine has stopped. Empty: the ticket has another entry.
std::optional<caf::result<propose_result>> partition_impl::skip(const hlc_timestamp& ticket) {
  auto has_thrown = halt_ && halt_->entry && halt_->ticket == ticket; // the entries of a proposal share their ticket
  if (!has_thrown && ticket.time != 0 && ticket == last_skip_.first) {
    parts_.proposals->give_back(small_request);
    return propose_result{status::success, ticket, last_skip_.second, leader_info(), {}};
  }
  if (!has_thrown || !works())
    return std::nullopt;
  parts_.proposals->give_back(small_request);
  if (seeks_successor()) // the removal would stop each replica that has applied the entry
    return refusal(status::transfer_in_progress, explain(status::transfer_in_progress, partition_));
  auto promise = make_response_promise<propose_promise>();
  log_->warn("partition {}: removing entry {}", partition_.value(), halt_->entry.value());
  step(skip_input{callers_.add(skipper{promise, ticket, halt_->entry}), halt_->entry});
  stepped();
  return promise;
}

// -- answers that wait for the state machine --------------------------------------------------------------------------

void partition_impl::answer_applied(caller&& to, const core_reply& reply) {
  auto is_read = std::holds_alternative<read_promise>(to);
  if (!is_read && reply.index <= delivery_.handled())
    return deliver_to(*this, to, with_refusal(result_of(reply)));
  late_answer late{std::move(to), reply, is_read ? propose_result{} : result_of(reply)};
  if (!try_answer(late))
    late_.push_back(std::move(late));
}

bool partition_impl::try_answer(late_answer& late) {
  auto* read = std::get_if<read_promise>(&late.to);
  auto is_success = late.reply.code == status::success && (read != nullptr || late.result.code == status::success);
  auto is_early = is_success && late.reply.index > delivery_.handled();
  if (is_early && !halt_)
    return false;
  if (read != nullptr) {
    deliver_read(*read, is_early ? read_result{status::errored, {}, leader_info(), halt_->reason}
                                 : read_result_of(late.reply, *read));
    return true;
  }
  if (is_early) { // no success, because an operator may still remove the entry
    late.result.code = status::pending;
    late.result.reason = "committed, but not applied on this node: " + halt_->reason;
  }
  deliver_to(*this, late.to, with_refusal(std::move(late.result)));
  return true;
}

} // namespace kommander
