// Sends committed entries to the state machine.
#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

#include "actors/partition/partition_impl.hpp"

namespace kommander {

namespace {

/// Maximum size of the entries that wait in memory for a stopped state machine.
constexpr std::uint64_t kept_bytes_max = std::uint64_t{64} << 20;

/// Number of refused entries with a reason that their callers may still ask for.
constexpr std::size_t refusals_max = 4096;
constexpr std::size_t refusal_bytes_max = 1024;

} // namespace

void partition_impl::deliver(std::vector<entry> committed) {
  if (!committed.empty())
    take_committed(std::move(committed));
  if (!log_waits_.empty())
    serve_log_copies();
  if (undelivered_.empty())
    return;
  push_committed();
  after_delivery();
}

void partition_impl::take_committed(std::vector<entry> committed) {
  // A new leader accepts proposals after it has applied all inherited entries. Its tickets are then above theirs.
  std::uint64_t weight = 0;
  auto at = now();
  for (auto next = committed.rbegin(); next != committed.rend(); ++next) { // only the newest ticket changes the clock
    ticket_clock().observe(next->time, at);
    weight += next->weight();
  }
  if (halt_ && !core_.is_leader() && std::ranges::count(committed, entry_kind::command, &entry::kind) > 0)
    note_successor();
  compaction_.committed(committed.size(), weight);
  ahead_bytes_ = delivery_.waiting() > 0 ? ahead_bytes_ + weight : weight;
  if (halt_ && ahead_bytes_ > kept_bytes_max)
    delivery_.give_up(); // the entries remain in the log
  if (undelivered_.empty())
    undelivered_ = std::move(committed);
  else
    std::ranges::move(committed, std::back_inserter(undelivered_));
}

/// Partition 0 never gathers, because other partitions wait for its map.
bool partition_impl::gathers_committed() noexcept {
  auto is_awaited = core_.is_leader() || core_.waiting_reads() > 0 || core_.waiting_proposals() > 0;
  return partition_ && deliveries_.holds(core_.applied_index(), core_.commit_index(), is_awaited);
}

void partition_impl::await_delivery_tick() {
  auto node = caf::actor_cast<caf::strong_actor_ptr>(parts_.observer);
  if (node && parts_.sleep->await_delivery(partition_))
    delayed_send<caf::message_priority::high>(caf::actor_cast<node_observer>(node), delivery_batcher::gather_time,
                                              delivery_tick{});
}

/// False while an export waits: it needs the library's state and the state machine's state as of the same entry.
bool partition_impl::may_push() const noexcept {
  auto holds = export_.wants_begin() && !delivery_.is_ahead() && !core_.log().splits_proposal(settled());
  return !undelivered_.empty() && !holds && !awaits_copy();
}

/// Adds the committed entries to the library's state, and captures this state where compaction may need it.
void partition_impl::push_committed() {
  if (!may_push())
    return;
  auto all = std::exchange(undelivered_, {});
  keep_back(all);
  auto last = all.back().index;
  auto is_checkpoint = [](const entry& x) { return x.kind == entry_kind::checkpoint; };
  for (auto i = all.begin(); !all.empty();) {
    auto end = std::find_if(i, all.end(), is_checkpoint);
    auto has_checkpoint = end != all.end();
    end = has_checkpoint ? std::next(end) : end;
    auto at = std::prev(end)->index;
    if (at == last) {
      all.erase(all.begin(), i);
      delivery_.push(std::exchange(all, {}));
    } else {
      delivery_.push({std::make_move_iterator(std::exchange(i, end)), std::make_move_iterator(end)});
    }
    if (has_checkpoint)
      compaction_.checkpoint_at(at);
    if (has_checkpoint || (at == last && compaction_.wants_capture() && !core_.log().splits_proposal(at)))
      compaction_.capture({at, delivery_.state().encode()});
  }
  publish_map();
}

void partition_impl::after_delivery() {
  check_skips();
  check_refused_import();
  if (!works())
    return;
  settle_pending();
  continue_exports();
  continue_range_exports();
  auto handled = settled();
  auto has_progress = handled > core_.applied_index();
  if (has_progress) {
    auto waiting = core_.waiting_proposals();
    step(applied_input{handled});
    batcher_.answering(waiting - core_.waiting_proposals());
  }
  jump_to_machine();
  std::erase_if(late_, [this](late_answer& late) { return try_answer(late); });
  if (restored() && !restore_published_) {
    restore_published_ = true;
    tell(restore_finished{partition_, delivery_.handled()});
    report();
  }
  continue_import();
  if (auto batch = delivers_ && !halt_ ? delivery_.next() : std::nullopt)
    deliver_batch(std::move(*batch));
  auto lacks = halt_ && delivery_.state().lacks(); // the state machine gets no entries after a restart either
  auto final_index = lacks ? settled() : delivery_.handled();
  compaction_.handled(final_index, {});
  compaction_.machine_needs_nothing(lacks || !delivery_.state().last_delivered() ? final_index : log_index{});
  compact();
  stepped(has_progress || may_push() ? 1 : 0); // callers get their answers before the waiting entries are pushed
}

void partition_impl::deliver_batch(delivery_batch batch) {
  outstanding_.clear();
  for (const auto& next : batch.entries)
    outstanding_.push_back({next.index, next.time});
  outstanding_type_ = batch.entries.front().type;
  outstanding_ticket_ = batch.entries.front().time;
  delivered_at_ = now();
  if (batch.entries.front().kind == entry_kind::control)
    return deliver_step(batch.entries.front());
  ask_to_apply({partition_, std::move(batch.entries), batch.restore});
}

/// Like `ask`, but allocates only the message, because each round comes here. `take_frequent` takes most answers.
void partition_impl::ask_to_apply(apply_entries request) {
  if (!apply_handler_)
    apply_handler_ =
      cafx::answer_behavior(machine_handler<applied>([this](const applied& reply) { on_applied(reply); },
                                                     [this](const caf::error& reason) { on_apply_error(reason); }));
  note_question();
  apply_request_ = new_request_id(caf::message_priority::normal);
  add_multiplexed_response_handler(apply_request_.response_id(), apply_handler_);
  caf::actor_cast<caf::abstract_actor*>(parts_.machine.plain)
    ->enqueue(cafx::make_element(*this, apply_request_, std::move(request)), detail::turn::context_for(*this));
}

void partition_impl::on_applied(const applied& reply) {
  if (reply.stop)
    return on_stopped(reply);
  if (stopping_ && failure_.empty()) {
    delivery_.answered();
    return continue_stop();
  }
  if (!works())
    return;
  parts_.counters->applies.note(now() - delivered_at_);
  if (reply.state_bytes != 0)
    state_bytes_ = reply.state_bytes;
  note_refusals(reply);
  delivery_.answered();
  compaction_.handled(delivery_.handled(), reply.durable_index);
  after_delivery();
}

/// The entries before the exception count as applied. The error then names one entry.
void partition_impl::on_stopped(const applied& reply) {
  const auto& rest = reply.stop->rest;
  auto is_end = !rest.empty() && rest.front().index > delivery_.handled() // a snapshot may have come since
                && rest.size() <= outstanding_.size()
                && std::ranges::equal(rest, std::span{outstanding_}.last(rest.size()), {}, &entry::index,
                                      &outstanding_entry::index);
  if (is_end && failure_.empty()) {
    note_refusals(reply);
    delivery_.stopped(rest);
    outstanding_ = {{rest.front().index, rest.front().time}};
    outstanding_type_ = rest.front().type;
    outstanding_ticket_ = rest.front().time;
  }
  on_apply_error(
    cafx::exception_answer(reply.stop->thrown ? reply.stop->thrown : std::make_exception_ptr(std::bad_exception{})));
}

/// Followers keep the reasons too, because a caller may repeat its proposal at the next leader.
void partition_impl::note_refusals(const applied& reply) {
  while (refusals_.size() > refusals_max)
    refusals_.erase(refusals_.begin());
  for (const auto& bad : reply.failures) {
    tell(replication_error{partition_, bad.index, bad.reason});
    auto found = std::ranges::lower_bound(outstanding_, bad.index, {}, &outstanding_entry::index);
    if (found != outstanding_.end() && found->index == bad.index)
      refusals_.try_emplace(found->ticket, bad.reason, 0, refusal_bytes_max);
  }
}

propose_result partition_impl::with_refusal(propose_result&& result) const {
  if (auto found = refusals_.find(result.ticket); found != refusals_.end() && result.code == status::success)
    result.reason = found->second;
  return result;
}

void partition_impl::on_apply_error(const caf::error& reason) {
  if (stopping_) { // the next start delivers the entries again
    stops_now_ = true;
    return continue_stop();
  }
  if (!works())
    return;
  if (reason == caf::sec::request_receiver_down)
    return machine_ended({});
  if (auto thrown = cafx::thrown_text(reason))
    return on_thrown(*thrown);
  auto text = cafx::describe(system(), reason);
  log_->error("partition {}: the state machine refused entries {} to {}: {}", partition_.value(),
              outstanding_.front().index.value(), outstanding_.back().index.value(), text);
  applied all;
  for (const auto& each : outstanding_)
    all.failures.push_back({each.index, text});
  note_refusals(all);
  delivery_.answered();
  after_delivery();
}

} // namespace kommander
