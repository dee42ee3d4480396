#include "actors/partition/feed_service.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// Marks reads of the log for feeds. No node has this id.
constexpr raft_id feed_reader{~std::uint64_t{1}};

/// Minimum time between two alarms, because each one looks at all reads.
constexpr time_span feed_alarm_min = std::chrono::milliseconds{100};

} // namespace

feed_view feed_service::view() const {
  const auto& core = replica_.core();
  return {replica_.id, machine_.delivery, core.log().first(),
          std::min(machine_.delivery.handled(), core.durable_index())};
}

void feed_service::handle(const read_applied& request, responder<applied_page> to) {
  if (auto stopped = replica_.refuse_stopped())
    return replica_.refuse(to, std::move(*stopped));
  if (!request.from.next && (machine_.halted() || !replica_.core().is_ready())) // only the leader knows the present
    return replica_.refuse(to, {status::node_is_not_leader, replica_.name() + " has no leader that is ready"});
  if (open_.size() >= reads_max && !make_room())
    return replica_.refuse(to, {status::proposal_queue_full, replica_.name() + " has " + std::to_string(reads_max)
                                                               + " waiting feeds on this node, the maximum"});
  hold(request.from.next ? request.from.next : view().last + 1);
  open_read open{page_reader{request}, std::move(to), replica_.now() + applied_wait};
  if (advance(open))
    return set_alarm();
  auto wants_entries = static_cast<bool>(open.reader.wanted(view()));
  open_.push_back(std::move(open));
  if (wants_entries)
    read_log();
  set_alarm();
}

void feed_service::handle(const finish_feeds&, responder<operation_result> to) {
  if (auto stopped = replica_.refuse_stopped())
    return to(std::move(*stopped));
  finished_ = std::move(to);
  removed_at_ = replica_.now();
  compactor_.choose_history();
  if (compactor_.keeps_history())
    needed_at_ = removed_at_;
  open_.remove_if([this](open_read& open) { return advance(open); });
  if (finish_at() <= replica_.now())
    std::exchange(finished_, {})({status::success, {}});
  set_alarm();
}

/// Without a hold, a compaction would overtake even a feed that is a few entries behind.
void feed_service::hold(log_index next) {
  if (!compactor_.may_hold_for_feed(next))
    return;
  held_next_ = held_next_ ? std::min(held_next_, next) : next;
  if (!held_)
    renew_at_ = replica_.now() + hold_time;
  if (!held_ || next < held_)
    compactor_.hold_for_feeds(held_ = next);
}

void feed_service::renew_hold() {
  if (!held_ || replica_.now() < renew_at_)
    return;
  renew_at_ = replica_.now() + hold_time;
  compactor_.hold_for_feeds(held_ = std::exchange(held_next_, {}));
  compactor_.compact();
}

time_point feed_service::finish_at() const {
  auto factor = compactor_.keeps_history() ? history_factor : 1;
  auto latest = removed_at_ + factor * finish_time;
  return open_.empty() ? std::min<time_point>(needed_at_ ? *needed_at_ + factor * return_time : removed_at_, latest)
                       : latest;
}

/// False if all open reads wait for the log.
bool feed_service::make_room() {
  auto idle = std::ranges::find_if(open_, [now = view()](const open_read& open) { return !open.reader.wanted(now); });
  if (idle == open_.end())
    return false;
  answer(*idle, without_entries(idle->reader));
  open_.erase(idle);
  return true;
}

/// True if the read has its answer. `page`: the answer, if it is known.
bool feed_service::advance(open_read& open, std::optional<applied_page> page) {
  auto now = view();
  if (!page)
    page = open.reader.look(now);
  auto is_complete = finished_ && now.last >= replica_.core().commit_index(); // no further entry will come
  if (!page && (!open.reader.asked().waits || is_complete) && (open.reader.has_advanced() || !open.reader.wanted(now)))
    page = without_entries(open.reader);
  if (page)
    answer(open, std::move(*page));
  return page.has_value();
}

void feed_service::answer(const open_read& open, applied_page page) {
  if (page.code == status::success && (!finished_ || page.next != std::vector{open.reader.asked().from}))
    needed_at_ = replica_.now();
  page.leader = replica_.known_leader();
  open.to(std::move(page));
}

/// Only a working replica may say that there is no further entry.
applied_page feed_service::without_entries(const page_reader& reader) const {
  if (reader.has_advanced())
    return reader.progress();
  if (machine_.halted())
    return {machine_.error_status(), {}, machine_.halted()->reason};
  if (machine_.hangs())
    return {status::errored, {}, machine_.name() + " does not answer"};
  if (!replica_.known_leader())
    return {status::node_is_not_leader, {}, replica_.name() + " has no known leader"};
  if (liveness_.suspects(replica_.known_leader())) // a node that cannot send still gets heartbeats, but no commits
    return {status::node_is_not_leader, {}, replica_.name() + " cannot reach its leader from this node"};
  if (reader.is_at_end(view()))
    return reader.progress();
  const auto& from = reader.asked().from;
  auto place = from.stage == cursor_stage::arriving ? "the keys of operation " + to_string(from.operation)
                                                    : "entry " + to_string(from.next);
  return {status::proposal_timeout,
          {},
          replica_.name() + " has applied the entries up to " + to_string(view().last) + ", and has not served "
            + place};
}

void feed_service::serve() {
  if (open_.empty())
    return;
  const auto& fence = machine_.state().owner().fence();
  auto fenced_by = fence ? fence->operation : operation_id{};
  if (view().last == served_ && fenced_by == fenced_by_)
    return;
  served_ = view().last;
  fenced_by_ = fenced_by;
  open_.remove_if([this](open_read& open) { return advance(open); });
  read_log();
}

void feed_service::read_log() {
  if (reads_log_)
    return;
  auto now = view();
  auto next = std::ranges::find_if(open_, [&](const open_read& open) { return !!open.reader.wanted(now); });
  if (next == open_.end())
    return;
  reads_log_ = true;
  caf::anon_send(reader_, wal_read{replica_.id, feed_reader, next->reader.wanted(now), now.last, feed_page_bytes,
                                   caf::actor_cast<wal_read_client>(&replica_.actor)});
  open_.splice(open_.end(), open_, next); // a long search for rare keys does not starve the others
}

bool feed_service::take_read(const wal_read_done& found) {
  if (found.peer != feed_reader)
    return false;
  reads_log_ = false;
  page_encoder encoder;
  open_.remove_if([&](open_read& open) {
    auto page = open.reader.look(view());
    if (!page && encoder.size() < turn_bytes_max)
      page = open.reader.take(found.entries, view(), encoder);
    if (advance(open, std::move(page)))
      return true;
    auto has_failed = found.entries.empty() && open.reader.wanted(view()) == found.first;
    if (has_failed)
      answer(open, {status::storage_failed, {}, found.failure});
    return has_failed;
  });
  read_log();
  return true;
}

void feed_service::set_alarm() {
  if (alarm_is_set_ || (open_.empty() && !finished_ && !held_))
    return;
  alarm_is_set_ = true;
  auto first = replica_.now() + applied_wait;
  if (!open_.empty())
    first = std::ranges::min_element(open_, {}, &open_read::deadline)->deadline;
  else if (finished_)
    first = std::min(first, finish_at());
  remind_(std::max<time_span>(first - replica_.now(), feed_alarm_min));
}

/// An isolated node suspects some member at once, but in a large cluster it may take minutes to suspect those of this group. So after
/// any new suspicion, a quiesced replica with readers checks that it still reaches its group.
void feed_service::check_isolation() {
  auto map = replica_.works() && !open_.empty() ? replica_.links.map() : nullptr;
  auto is_suspected = [this](const auto& member) { return liveness_.suspects(member.id); };
  auto count = map ? std::ranges::count_if(map->roster.members, is_suspected) : 0;
  if (count > std::exchange(suspected_, count) && replica_.core().is_quiesced())
    for (auto peer : replica_.relied_on())
      replica_.step(peer_suspected_input{peer});
}

void feed_service::on_alarm() {
  check_isolation();
  alarm_is_set_ = false;
  renew_hold();
  open_.remove_if([this, now = replica_.now()](const open_read& open) {
    if (open.deadline <= now)
      answer(open, without_entries(open.reader));
    return open.deadline <= now;
  });
  if (finished_ && finish_at() <= replica_.now())
    std::exchange(finished_, {})({status::success, {}});
  set_alarm();
}

void feed_service::fail_all(status code, const std::string& reason) {
  if (finished_)
    std::exchange(finished_, {})({code, reason});
  auto why = replica_.failure().empty() ? replica_.name() + " has ended on this node" : reason;
  for (const auto& open : std::exchange(open_, {})) // the source of a merge never tells its progress again
    open.to(open.reader.has_advanced() ? open.reader.progress() : applied_page{code, {}, why});
}

} // namespace kommander
