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

} // namespace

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
  for (; !ready_.empty() && loads_ < loads_max && bytes_in_flight_ < pushed_bytes_max; ready_.pop_front(), ++loads_) {
    auto it = ready_.front();
    it->second.is_woken = false;
    // The clock alone would prove nothing, because a deposed leader's outbox is stale.
    push next{it->first.first, it->first.second, io_.committed_time};
    io_.submit(
      job_kind::internal,
      [next, acknowledged = it->second.acknowledged,
       is_probe = it->second.is_pending || destination_of(it->first).is_unreachable](const host_context& context) {
        return load(context, next, acknowledged, is_probe);
      },
      [this, it](failure_or<channel_head>& head) { on_loaded(it, head); });
  }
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

outbox::channel_head outbox::load(const host_context& context, push next, std::uint64_t acknowledged, bool is_probe) {
  return context.with_rows(next.sender, [&](const actor_rows& rows) {
    channel_head head;
    head.row = rows.load<channel_row>(rows.channel_row_name(next.receiver));
    auto limit = is_probe || (head.row && head.row->attempts > 0) ? 1 : push_envelopes_max;
    std::size_t size = 0;
    rows.scan_outbox(next.receiver, acknowledged + 1, [&](const std::string& name, const bytes& value) {
      head.numbers.push_back(next.envelopes.emplace_back(decode_row<envelope>(name, value)).position.number);
      head.types.push_back(next.envelopes.back().message.type);
      head.has_more = head.numbers.size() == limit || (size += value.size()) >= push_bytes_max;
      return !head.has_more;
    });
    next.time = context.now();
    head.payload = encode(host_task{std::move(next)});
    return head;
  });
}

void outbox::on_loaded(handle it, failure_or<channel_head>& head) {
  --loads_;
  const auto& [sender, receiver] = it->first;
  if (!head || head->numbers.empty()) {
    if (head && head->row)
      cleanup_.add({{name_of(row_kind::channel, sender, encode_id(receiver))}}, {});
    return finish(it, it->second.is_woken);
  }
  bytes_in_flight_ += head->payload.size();
  bundler_.add(hash_of(receiver), head->payload, it);
  it->second.head = *std::move(head);
}

void outbox::on_response(handle it, const failure_or<bytes>& response) {
  auto& head = it->second.head;
  bytes_in_flight_ -= std::exchange(head.payload, {}).size();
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
  if (code != status::proposal_queue_full || head.numbers.size() > 1) { // the row turns the retries into probes
    auto row = head.row.value_or(channel_row{});
    if (++row.attempts >= failed_pushes_max && row.last_error.empty())
      row.last_error = "the receiver's partition does not respond, or accepts no entries: " + result.error().message;
    if (!row.last_error.empty())
      io_.context->counters->record_blocked_channel(it->first.first, it->first.second, row.last_error,
                                                    {reported_problem::unavailable_partition});
    put_channel_row(it, row, 4 * push_retry_delay);
  }
  finish(it, false);
}

void outbox::on_result(handle it, const push_result& result) {
  auto& [id, state] = *it;
  const auto& head = state.head;
  if (result.is_stale)
    return cleanup_.after_commit({}, [this, it] { finish(it, true); });
  auto has_progressed = result.handled >= head.numbers.front();
  // Oldest first: if a receipt check finds one message gone, so are all earlier ones.
  for (auto number = head.numbers.begin(); number != head.numbers.end() && *number <= result.handled; ++number) {
    cleanup_.add({{name_of(row_kind::outbox, id.first, encode_id(id.second) + encode_number(*number))}}, removal_delay);
    state.acknowledged = *number;
  }
  if (has_progressed) {
    state.started_at = io_.now();
    ++state.removals;
    cleanup_.after_commit(removal_delay, [this, it] {
      if (--it->second.removals == 0 && !it->second.is_active)
        channels_.erase(it);
    });
  }
  auto is_blocked = !result.last_error.empty();
  auto handled =
    static_cast<std::size_t>(std::ranges::upper_bound(head.numbers, result.handled) - head.numbers.begin());
  if (is_blocked && handled < head.types.size())
    io_.context->counters->record_blocked_channel(id.first, id.second, result.last_error,
                                                  causes_of_blocking(id.second, head.types[handled]));
  if (is_blocked)
    put_channel_row(it, {0, head.row && !has_progressed ? head.row->attempts + 1 : 1, result.last_error},
                    std::chrono::seconds{10});
  else if (head.row)
    put_channel_row(it, {}, push_retry_delay);
  finish(it, has_progressed && !is_blocked
               && (state.is_woken || head.row || head.has_more || result.handled < head.numbers.back()));
}

/// Conditional, so that a late error cannot undo an operator's discard.
void outbox::put_channel_row(handle it, const channel_row& next, millis backoff_max) {
  const auto& [id, state] = *it;
  cleanup_.add({{name_of(row_kind::channel, id.first, encode_id(id.second)), encode(next), !next.last_error.empty(),
                 io_.context->backoff_deadline(push_retry_delay / 2, next.attempts, backoff_max)},
                state.head.row ? hash64(encode(*state.head.row).view()) : 0},
               {});
}

void outbox::finish(handle it, bool continues) {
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
