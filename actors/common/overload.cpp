#include <algorithm>
#include <utility>

#include "actors/common/node_local.hpp"
#include "kommander/detail/overload_counter.hpp"
#include "kommander/detail/overload_gate.hpp"

namespace kommander::detail {

namespace {

constexpr time_span gate_period_min = std::chrono::milliseconds{250};

/// Target queuing delay under overload.
constexpr time_span queue_wait_target = std::chrono::milliseconds{100};

/// Below this delay, a growing queue is not overload unless it overflows: callers may still be ramping up.
constexpr time_span tolerated_wait = std::chrono::seconds{1};

/// Periods of growth that indicate overload, and periods without growth that reset that count.
constexpr unsigned growth_periods_min = 4, stable_periods_min = 8;

/// This many pending requests are always admitted.
constexpr std::size_t open_min = 16;

/// Time without a rejection after which the gate opens, and after which the overload is reported as over.
constexpr time_span gate_release_time = std::chrono::seconds{1}, record_gap_max = std::chrono::seconds{3};

} // namespace

// -- the gate -------------------------------------------------------------------------------------------------------

bool overload_gate::rejects(time_point now, std::uint64_t flow) {
  advance(now);
  if (limit_ == 0 || open_ < limit_)
    return false;
  auto own = flows_.find(flow);
  if (own == flows_.end() || own->second * flows_.size() < limit_)
    return false;
  rejected_at_ = now;
  return true;
}

void overload_gate::overflowed(time_point now) noexcept {
  ++current_.overflows;
  rejected_at_ = now;
}

void overload_gate::entered(time_point now, std::uint64_t flow) {
  advance(now);
  ++flows_[flow];
  current_.peak = std::max(current_.peak, ++open_);
}

void overload_gate::served(time_point now, time_span latency, std::uint64_t flow) {
  dropped(flow);
  ++current_.served;
  current_.waits += latency;
  current_.last_response = now;
}

void overload_gate::dropped(std::uint64_t flow) {
  if (auto own = flows_.find(flow); --own->second == 0)
    flows_.erase(own);
  --open_;
}

/// Only a new request ends a period, so that the period includes all responses from its last batch.
void overload_gate::advance(time_point now) {
  // A gap without any request does not end an overload: the queue's owner may have been paused, and its mailbox be full.
  if (limit_ != 0 && now - current_.begin >= gate_release_time + allowed_wait())
    rejected_at_ = now;
  if (limit_ != 0
      && now - rejected_at_ >= gate_release_time + 2 * allowed_wait()) // rejections may come only once a round
    limit_ = peak_ = growth_periods_ = 0;
  if (current_.last_response - current_.begin >= gate_period_min) {
    evaluate(std::exchange(current_, {current_.last_response, current_.last_response, 0, 0, open_}));
    if (limit_ != 0 && growth_periods_ != 0)
      rejected_at_ = now; // the overload begins
    growth_periods_ = limit_ != 0 ? 0 : growth_periods_;
  }
  if (open_ == 0 && now - current_.last_response >= gate_period_min) { // idle time says nothing about the rate
    if (current_.served > 0)
      evaluate(current_);
    current_ = {now, now};
    limit_ = peak_ = growth_periods_ = 0;
  }
}

void overload_gate::evaluate(const period& past) {
  auto length = std::max(past.last_response - past.begin, gate_period_min);
  auto rate = static_cast<double>(past.served) / std::chrono::duration<double>{length}.count();
  auto wait = past.waits / static_cast<time_span::rep>(past.served);
  rate_ = wait_ ? (rate_ + rate) / 2 : rate;
  wait_ = wait;
  // If the base latency has grown, the limit and the rate would drag each other down. Measuring afresh stops that.
  auto had_queue = past.peak > 2 * open_min + flows_.size();
  baseline_wait_ = had_queue ? std::min(wait, baseline_wait_.value_or(queue_wait_target)) : wait;
  if (wait <= allowed_wait()) {
    peak_ = growth_periods_ = 0;
  } else if (limit_ == 0) {
    auto overflows = past.overflows > past.served / 32;
    if (overflows || past.peak > peak_ + peak_ / 32) {
      peak_ = std::max(peak_, past.peak);
      calm_periods_ = 0;
      if (++growth_periods_ >= growth_periods_min && (overflows || wait > tolerated_wait))
        limit_ = open_min;
    } else if (++calm_periods_ >= stable_periods_min) {
      growth_periods_ = 0;
    }
  }
  if (limit_ != 0)
    limit_ =
      std::max(open_min, static_cast<std::size_t>(rate_ * std::chrono::duration<double>{allowed_wait()}.count()));
}

/// A busy partition needs up to twice the usual latency, because a request waits for the previous batch.
time_span overload_gate::allowed_wait() const noexcept {
  return queue_wait_target + 2 * baseline_wait_.value_or(time_span{0});
}

std::chrono::milliseconds overload_gate::retry_after() const noexcept {
  auto half = std::min(wait_.value_or(time_span{0}), allowed_wait()) / 2;
  return std::max(std::chrono::ceil<std::chrono::milliseconds>(half), default_retry_after);
}

std::string overload_gate::explain(const std::string& subject) const {
  return subject + " is overloaded: it serves about " + std::to_string(static_cast<std::uint64_t>(rate_))
         + " requests per second, but receives more; retry the request after " + std::to_string(retry_after().count())
         + " ms, and send fewer at a time";
}

// -- the record -----------------------------------------------------------------------------------------------------

void overload_counter::record(time_point now) noexcept {
  auto is_first = count_.fetch_add(1, std::memory_order_relaxed) == 0;
  if (is_first || now - last_.load() >= record_gap_max)
    first_ = now;
  last_ = now;
}

time_span overload_counter::duration(time_point now) const noexcept {
  auto last = last_.load();
  return now - last < record_gap_max ? std::max(last - first_.load(), time_span{0}) : time_span{0};
}

std::shared_ptr<overload_counter> client_overload_counter(const void* system) {
  return node_local<overload_counter>(system, 0); // clients belong to no node
}

} // namespace kommander::detail
