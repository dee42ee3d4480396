#include "actors/durable/messaging/outbox.hpp"

#include "actors/durable/faults.hpp"

#include "kommander/detail/overload_gate.hpp"

namespace kommander::durable {

namespace {

/// Limits for a push. The last message may exceed the byte limit.
constexpr std::size_t push_envelopes_max = 1024, push_bytes_max = std::size_t{256} << 10;

/// Limits on channels in memory. A slow receiver or an unreachable partition must not crowd out the others.
constexpr std::size_t channels_max = 16'384, receiver_channels_max = 2048, unreachable_channels_max = 8;

constexpr std::size_t loads_max = 128, pushed_bytes_max = std::size_t{32} << 20;

/// After this many failed pushes, a channel is reported as waiting.
constexpr std::uint64_t failed_pushes_max = 4;

/// How long the removal of an acknowledged message waits for a commit batch.
constexpr millis removal_delay{100};

/// Shorter than `push_retry_delay`, because only a spilled message is found by its deadline.
constexpr millis staged_message_lifetime{500};

} // namespace

outbox::outbox(host_io& io, cleanup_queue& cleanup, staging_area::removal_handler on_unstaged)
  : io_{io},
    cleanup_{cleanup},
    staged_{io, cleanup, staged_message_lifetime, std::move(on_unstaged)} {}

outbox_usage outbox::staged_by(const durable_id& sender) const {
  outbox_usage found;
  if (staged_.empty())
    return found;
  auto prefix = name_of(row_kind::outbox, sender);
  for (const auto* each : staged_.find_all(prefix)) {
    ++found.messages;
    found.size += each->change.value->size();
  }
  return found;
}

outbox::destination& outbox::destination_of(const channel_id& id) {
  return destinations_[detail::flow_of_key(hash_of(id.second))];
}

bool outbox::accepts_retries() const noexcept {
  return channels_.size() < channels_max / 2;
}

void outbox::wake(const channel_id& id) {
  auto it = channels_.find(id);
  auto& to = destination_of(id);
  if (it == channels_.end()) {
    auto others = active_by_receiver_.find(id.second);
    if (channels_.size() >= channels_max
        || (to.is_unreachable && (to.active >= unreachable_channels_max || bytes_in_flight_ >= pushed_bytes_max / 2))
        || (others != active_by_receiver_.end() && others->second >= receiver_channels_max))
      return;
    it = channels_.try_emplace(id).first;
    it->second.prefix = name_of(row_kind::outbox, id.first, encode_id(id.second));
  }
  it->second.is_woken = true;
  if (std::exchange(it->second.is_active, true))
    return;
  it->second.started_at = io_.now();
  ++to.active;
  ++active_by_receiver_[id.second];
  ready_.push_back(it);
}

void outbox::flush() {
  for (; !ready_.empty() && loads_ < loads_max && bytes_in_flight_ < pushed_bytes_max; ready_.pop_front())
    start_push(ready_.front());
  for (auto& sent : bundler_.take()) {
    auto payload = encode(host_task{std::exchange(sent.content, {})});
    auto on_done = [this, sent](const failure_or<bytes>& response, const hlc_timestamp&) {
      bundler_.on_response(sent, response, [&](handle it, const failure_or<bytes>& item) {
        destination_of(it->first).is_unreachable = !response && response.error().code != status::proposal_queue_full;
        on_response(it,
                    destination_of(it->first).is_unreachable ? failure{status::errored, item.error().message} : item);
      });
    };
    io_.output.calls.push_back({false, sent.key_hash, std::move(payload), std::move(on_done)});
  }
}

bool outbox::channel_head::add(const std::string& name, const bytes& value, bool is_probe) {
  envelopes.push_back(decode_row<envelope>(name, value));
  size += value.size();
  auto has_failed = row && row->attempts > 0;
  has_more = is_probe || has_failed || envelopes.size() == push_envelopes_max || size >= push_bytes_max;
  return !has_more;
}

void outbox::start_push(handle it) {
  auto& [id, state] = *it;
  state.is_woken = false;
  auto is_probe = state.is_pending || destination_of(id).is_unreachable;
  // The clock alone would prove nothing, because a deposed leader's outbox is stale.
  auto as_of = io_.committed_time;
  auto staged = staged_.find_all(state.prefix);
  auto open = staged | std::views::filter([](const auto* each) { return !each->is_obsolete; });
  // Only a spill gives a message to another partition a row of its own.
  auto proves_none_stored = [this](const auto* each) { return each->none_stored_at == staged_.spills(); };
  if (std::ranges::any_of(staged, proves_none_stored)) {
    channel_head head;
    for (const auto* each : open)
      if (!head.add(each->change.name, *each->change.value, is_probe))
        break;
    return send(it, std::move(head), as_of);
  }
  std::vector<row_change> copies;
  for (const auto* each : open | std::views::take(push_envelopes_max))
    copies.push_back(each->change);
  auto read = [channel = id, acknowledged = state.acknowledged, copies = std::move(copies), is_probe](
                const host_context& context) { return load(context, channel, acknowledged, copies, is_probe); };
  ++loads_;
  io_.submit(job_kind::internal, std::move(read),
             [this, it, as_of](failure_or<channel_head>& head) { on_loaded(it, head, as_of); });
}

/// A staged message may follow the stored ones only if none of those is missing. A split removes them too, and can reach
/// this replica before the host is stopped. The barrier fails in that case.
void outbox::on_loaded(handle it, failure_or<channel_head>& loaded, const hlc_timestamp& as_of) {
  --loads_;
  auto head = loaded ? std::move(loaded).value() : channel_head{};
  if (!head.has_staged)
    return send(it, std::move(head), as_of);
  bytes_in_flight_ += head.size;
  it->second.head = std::move(head);
  io_.output.readers.emplace_back([this, it, as_of](const failure& barrier) {
    bytes_in_flight_ -= it->second.head.size;
    if (barrier.code == status::success)
      send(it, std::move(it->second.head), as_of);
    else
      finish(it, /*continues=*/false); // the message is spilled, and then retried at its deadline
  });
}

/// `staged` was copied before the store is read, so a spill in between leaves no gap.
outbox::channel_head outbox::load(const host_context& context, const channel_id& id, std::uint64_t acknowledged,
                                  const std::vector<row_change>& staged, bool is_probe) {
  return context.with_rows(id.first, [&](const actor_rows& rows) {
    channel_head head;
    head.row = rows.load<channel_row>(rows.channel_row_name(id.second));
    rows.scan_outbox(id.second, acknowledged + 1,
                     [&](const std::string& name, const bytes& value) { return head.add(name, value, is_probe); });
    auto last = head.envelopes.empty() ? acknowledged : head.envelopes.back().position.number;
    for (auto next = staged.begin(); next != staged.end() && !head.has_more; ++next) {
      if (message_number(next->name) <= last)
        continue;
      head.add(next->name, *next->value, is_probe);
      head.has_staged = true;
    }
    return head;
  });
}

void outbox::send(handle it, channel_head head, const hlc_timestamp& as_of) {
  const auto& [sender, receiver] = it->first;
  if (head.envelopes.empty()) {
    if (head.row)
      cleanup_.add({{name_of(row_kind::channel, sender, encode_id(receiver))}}, {});
    return finish(it, it->second.is_woken);
  }
  host_task task{push{sender, receiver, as_of, io_.context->now(), std::move(head.envelopes)}};
  bundler_.add(hash_of(receiver), encode(task), it);
  head.envelopes = std::move(std::get<push>(task).envelopes);
  bytes_in_flight_ += head.size;
  it->second.head = std::move(head);
}

void outbox::on_response(handle it, const failure_or<bytes>& response) {
  auto& head = it->second.head;
  bytes_in_flight_ -= head.size;
  auto result = response ? decode<push_result>(*response) : response.error();
  // The removal must be later than the receiver's commit batch, or a backup could lose the message.
  if (auto advanced = result ? io_.context->advance(result->time) : done{}; !advanced)
    result = advanced.error();
  it->second.is_pending = !result && result.error().code == status::pending;
  if (result)
    return on_result(it, *result);
  auto code = result.error().code;
  if (code == status::pending || code == status::partition_moved) // slow receivers give way when channels are scarce
    return finish(it, channels_.size() < receiver_channels_max || io_.now() < it->second.started_at + push_retry_delay);
  if (code != status::proposal_queue_full || head.envelopes.size() > 1) { // the row turns the retries into probes
    auto row = head.row.value_or(channel_row{});
    if (++row.attempts >= failed_pushes_max && row.last_error.empty())
      row.last_error = "the receiver's partition does not respond, or accepts no entries: " + result.error().message;
    if (!row.last_error.empty())
      io_.context->counters->record_blocked_channel(it->first.first, it->first.second, row.last_error,
                                                    {reported_problem::unavailable_partition});
    put_channel_row(it, row, 4 * push_retry_delay);
  }
  finish(it, /*continues=*/false);
}

void outbox::on_result(handle it, const push_result& result) {
  auto& [id, state] = *it;
  const auto& head = state.head;
  if (result.is_stale)
    return cleanup_.after_commit({}, [this, it] { finish(it, /*continues=*/true); });
  auto unhandled =
    std::ranges::find_if(head.envelopes, [&](const auto& each) { return each.position.number > result.handled; });
  auto has_progressed = unhandled != head.envelopes.begin();
  if (has_progressed) {
    state.started_at = io_.now();
    remove_acknowledged(it, std::prev(unhandled)->position.number);
  }
  auto is_blocked = !result.last_error.empty();
  if (is_blocked && unhandled != head.envelopes.end())
    io_.context->counters->record_blocked_channel(id.first, id.second, result.last_error,
                                                  causes_of_blocking(id.second, unhandled->message.type));
  if (is_blocked)
    put_channel_row(it, {0, head.row && !has_progressed ? head.row->attempts + 1 : 1, result.last_error},
                    std::chrono::seconds{10});
  else if (head.row)
    put_channel_row(it, {}, push_retry_delay);
  finish(it, has_progressed && !is_blocked
               && (state.is_woken || head.row || head.has_more || unhandled != head.envelopes.end()));
}

void outbox::remove_acknowledged(handle it, std::uint64_t handled) {
  auto& state = it->second;
  state.acknowledged = handled;
  auto last_stored = handled;
  for (auto* each : staged_.find_all(state.prefix)) {
    auto number = message_number(each->change.name);
    if (number > handled)
      break;
    if (!each->is_obsolete && !each->is_spilled)
      last_stored = std::min(last_stored, number - 1);
    staged_.mark_obsolete(*each);
  }
  if (state.head.envelopes.front().position.number > last_stored)
    return;
  // Oldest first: if a receipt check finds one message gone, so are all earlier ones.
  for (const auto& each : state.head.envelopes)
    if (each.position.number <= last_stored)
      cleanup_.add({{state.prefix + encode_number(each.position.number)}}, removal_delay);
  ++state.removals;
  cleanup_.after_commit(removal_delay, [this, it] {
    if (--it->second.removals == 0 && !it->second.is_active)
      channels_.erase(it);
  });
}

/// Conditional, so that a late error cannot undo an operator's discard.
void outbox::put_channel_row(handle it, const channel_row& next, millis backoff_max) {
  const auto& [id, state] = *it;
  if (!next.last_error.empty() && next.attempts == 1) // a problem is identified by its oldest stored message
    for (const auto* each : staged_.find_all(state.prefix))
      staged_.spill_soon(*each);
  cleanup_.add({{name_of(row_kind::channel, id.first, encode_id(id.second)), encode(next), !next.last_error.empty(),
                 io_.context->backoff_deadline(push_retry_delay / 2, next.attempts, backoff_max)},
                state.head.row ? hash64(encode(*state.head.row).view()) : 0},
               {});
}

void outbox::finish(handle it, bool continues) {
  it->second.head = {};
  if (continues)
    return ready_.push_back(it);
  it->second.is_active = false;
  --destination_of(it->first).active;
  if (auto count = active_by_receiver_.find(it->first.second); --count->second == 0)
    active_by_receiver_.erase(count);
  if (it->second.removals == 0)
    channels_.erase(it);
}

} // namespace kommander::durable
