#include "actors/partition/read/feed_service.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// Pseudo peer that tags the log reads of feeds. No node has this id.
constexpr raft_id feed_reader{~std::uint64_t{1}};

/// Minimum timer interval, because each expiry scans all reads.
constexpr time_span feed_timer_min = std::chrono::milliseconds{100};

} // namespace

feed_view feed_service::view() const {
  const auto& core = replica_.core();
  return {replica_.id, machine_.delivery, core.log().first(),
          std::min(machine_.delivery.handled(), core.durable_index())};
}

void feed_service::handle(const read_applied& request, responder<applied_page> reply_to) {
  if (auto stopped = replica_.check_running())
    return replica_.reject(reply_to, std::move(*stopped));
  if (!request.from.next && (machine_.halted() || !replica_.core().is_ready())) // only the leader knows "now"
    return replica_.reject(reply_to, {status::node_is_not_leader, replica_.name() + " has no leader that is ready"});
  // No other replica holds entries for a feed that waits here, and the snapshot that comes will not contain them.
  if (request.from.stage == cursor_stage::reading && request.from.next > log_index{1} && !replica_.core().log().last())
    return replica_.reject(
      reply_to, {status::restore_in_progress, replica_.name() + " is still empty on this node; ask another node"});
  if (open_reads_.size() >= reads_max && !evict_idle_read())
    return replica_.reject(reply_to, {status::proposal_queue_full, replica_.name() + " has " + std::to_string(reads_max)
                                                                     + " waiting feeds on this node, the maximum"});
  hold(request.from.next ? request.from.next : view().last + 1);
  open_read open{page_reader{request}, std::move(reply_to), replica_.now() + feed_poll_timeout};
  if (advance(open))
    return arm_timer();
  auto wants_entries = static_cast<bool>(open.reader.next_to_read(view()));
  open_reads_.push_back(std::move(open));
  if (wants_entries)
    read_log();
  arm_timer();
}

void feed_service::handle(const drain_feeds&, responder<operation_result> reply_to) {
  if (auto stopped = replica_.check_running())
    return reply_to(std::move(*stopped));
  on_drained_ = std::move(reply_to);
  removed_at_ = replica_.now();
  compactor_.choose_history();
  if (compactor_.keeps_history())
    reconnect_grace_start_ = removed_at_;
  open_reads_.remove_if([this](open_read& open) { return advance(open); });
  if (drain_deadline() <= replica_.now())
    std::exchange(on_drained_, {})({status::success, {}});
  arm_timer();
}

/// Without a hold, a compaction would overtake even a feed that is a few entries behind.
void feed_service::hold(log_index next) {
  if (!compactor_.may_hold_for_feed(next))
    return;
  next_hold_index_ = next_hold_index_ ? std::min(next_hold_index_, next) : next;
  if (!hold_index_)
    renew_hold_at_ = replica_.now() + hold_time;
  if (!hold_index_ || next < hold_index_)
    compactor_.hold_for_feeds(hold_index_ = next);
}

void feed_service::renew_hold() {
  if (!hold_index_ || replica_.now() < renew_hold_at_)
    return;
  renew_hold_at_ = replica_.now() + hold_time;
  compactor_.hold_for_feeds(hold_index_ = std::exchange(next_hold_index_, {}));
  compactor_.compact();
}

time_point feed_service::drain_deadline() const {
  auto factor = compactor_.keeps_history() ? history_timeout_factor : 1;
  auto latest = removed_at_ + factor * drain_timeout;
  if (!open_reads_.empty())
    return latest;
  auto deadline = reconnect_grace_start_ ? *reconnect_grace_start_ + factor * reconnect_grace : removed_at_;
  if (compactor_.holds_for_client()) // an archive needs the last entries too
    deadline = std::max<time_point>(deadline, removed_at_ + drain_timeout);
  return std::min<time_point>(deadline, latest);
}

/// Returns false if every pending read is waiting for a log read.
bool feed_service::evict_idle_read() {
  auto idle =
    std::ranges::find_if(open_reads_, [now = view()](const open_read& open) { return !open.reader.next_to_read(now); });
  if (idle == open_reads_.end())
    return false;
  respond(*idle, empty_page(idle->reader));
  open_reads_.erase(idle);
  return true;
}

/// Returns true if the read was completed. `page`: the response, if already known.
bool feed_service::advance(open_read& open, std::optional<applied_page> page) {
  auto now = view();
  if (!page)
    page = open.reader.try_complete(now);
  auto is_complete = on_drained_ && now.last >= replica_.core().commit_index(); // no further entry will come
  if (!page && (!open.reader.request().waits || is_complete)
      && (open.reader.has_advanced() || !open.reader.next_to_read(now)))
    page = empty_page(open.reader);
  if (page)
    respond(open, std::move(*page));
  return page.has_value();
}

void feed_service::respond(const open_read& open, applied_page page) {
  if (page.code == status::success && (!on_drained_ || page.next != std::vector{open.reader.request().from}))
    reconnect_grace_start_ = replica_.now();
  page.leader = replica_.known_leader();
  open.reply_to(std::move(page));
}

/// Only a healthy replica may claim that there are no more entries.
applied_page feed_service::empty_page(const page_reader& reader) const {
  if (reader.has_advanced())
    return reader.progress();
  if (machine_.halted())
    return {machine_.error_status(), {}, machine_.halt_error().reason};
  if (machine_.hangs())
    return {status::errored, {}, machine_.name() + " does not respond"};
  if (!replica_.known_leader())
    return {status::node_is_not_leader, {}, replica_.name() + " has no known leader"};
  if (liveness_.suspects(replica_.known_leader())) // a node that cannot send still gets heartbeats, but no commits
    return {status::node_is_not_leader, {}, replica_.name() + " cannot reach its leader from this node"};
  if (reader.is_at_end(view()))
    return reader.progress();
  const auto& from = reader.request().from;
  auto position = from.stage == cursor_stage::arriving ? "the keys of operation " + to_string(from.operation)
                                                       : "entry " + to_string(from.next);
  return {status::proposal_timeout,
          {},
          replica_.name() + " has applied the entries up to " + to_string(view().last) + ", and has not served "
            + position};
}

void feed_service::serve() {
  if (open_reads_.empty())
    return;
  const auto& fence = machine_.state().owner().fence();
  auto fenced_by = fence ? fence->operation : operation_id{};
  if (view().last == last_served_index_ && fenced_by == fenced_by_)
    return;
  last_served_index_ = view().last;
  fenced_by_ = fenced_by;
  open_reads_.remove_if([this](open_read& open) { return advance(open); });
  read_log();
}

void feed_service::read_log() {
  if (reading_log_)
    return;
  auto now = view();
  auto next = std::ranges::find_if(open_reads_, [&](const open_read& open) { return !!open.reader.next_to_read(now); });
  if (next == open_reads_.end())
    return;
  reading_log_ = true;
  caf::anon_send(reader_, wal_read{replica_.id, feed_reader, next->reader.next_to_read(now), now.last, feed_page_bytes,
                                   caf::actor_cast<wal_read_client>(&replica_.actor)});
  open_reads_.splice(open_reads_.end(), open_reads_, next); // a long search for rare keys does not starve the others
}

bool feed_service::on_read_done(const wal_read_done& found) {
  if (found.peer != feed_reader)
    return false;
  reading_log_ = false;
  page_encoder encoder;
  open_reads_.remove_if([&](open_read& open) {
    auto page = open.reader.try_complete(view());
    if (!page && encoder.size() < pass_bytes_max)
      page = open.reader.consume(found.entries, view(), encoder);
    if (advance(open, std::move(page)))
      return true;
    auto has_failed = found.entries.empty() && open.reader.next_to_read(view()) == found.first;
    if (has_failed)
      respond(open, {status::storage_failed, {}, found.failure});
    return has_failed;
  });
  read_log();
  return true;
}

void feed_service::arm_timer() {
  if (timer_armed_ || (open_reads_.empty() && !on_drained_ && !hold_index_))
    return;
  timer_armed_ = true;
  auto first = replica_.now() + feed_poll_timeout;
  if (!open_reads_.empty())
    first = std::ranges::min_element(open_reads_, {}, &open_read::deadline)->deadline;
  else if (on_drained_)
    first = std::min(first, drain_deadline());
  set_timer_(std::max<time_span>(first - replica_.now(), feed_timer_min));
}

/// An isolated node soon suspects some member, but in a large cluster it may take minutes to suspect this group's
/// members. So after any new suspicion, a quiesced replica with readers checks that it can still reach its group.
void feed_service::check_isolation() {
  auto map = replica_.is_running() && !open_reads_.empty() ? replica_.links.map() : nullptr;
  auto is_suspected = [this](const auto& member) { return liveness_.suspects(member.id); };
  auto count = map ? std::ranges::count_if(map->roster.members, is_suspected) : 0;
  if (count > std::exchange(suspected_member_count_, count) && replica_.core().is_quiesced())
    for (auto peer : replica_.watched_peers())
      replica_.step(peer_suspected_input{peer});
}

void feed_service::on_timer() {
  check_isolation();
  timer_armed_ = false;
  renew_hold();
  open_reads_.remove_if([this, now = replica_.now()](const open_read& open) {
    if (open.deadline <= now)
      respond(open, empty_page(open.reader));
    return open.deadline <= now;
  });
  if (on_drained_ && drain_deadline() <= replica_.now())
    std::exchange(on_drained_, {})({status::success, {}});
  arm_timer();
}

void feed_service::fail_all(status code, const std::string& reason) {
  if (on_drained_)
    std::exchange(on_drained_, {})({code, reason});
  auto message = replica_.failure().empty() ? replica_.name() + " has ended on this node" : reason;
  for (const auto& open : std::exchange(open_reads_, {})) // a merge source has no later chance to report its progress
    open.reply_to(open.reader.has_advanced() ? open.reader.progress() : applied_page{code, {}, message});
}

} // namespace kommander
