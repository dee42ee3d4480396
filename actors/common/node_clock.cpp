#include "actors/common/node_clock.hpp"

#include <algorithm>
#include <ctime>
#include <utility>

#include <spdlog/fmt/fmt.h>

#include "actors/common/times.hpp"

namespace kommander {

namespace {

/// Rate of a clock that is ahead. Timers are late by the difference meanwhile.
constexpr double slow_clock_rate = 0.95;

/// Rate of a clock that is behind. It shortens running timers, so it only just outruns the drift of a working oscillator
/// (500 ppm: RFC 5905, appendix A.1.1).
constexpr double fast_clock_rate = 1.001;

/// If the majority seems even slower than this, its wall clocks were stepped back.
constexpr double measured_rate_min = 0.25;
constexpr std::chrono::seconds rate_interval_min{2};

/// A clock that needs a larger correction is drifting.
constexpr std::chrono::milliseconds correction_max{50};

constexpr auto clock_lead_ms_max = static_cast<std::uint64_t>(clock_lead_max.count());

/// Twice this still fits into `nanoseconds`.
constexpr std::chrono::nanoseconds log_time_max = std::chrono::milliseconds{hlc_timestamp::milliseconds_max};

std::chrono::nanoseconds log_time_of(std::uint64_t time_ms) {
  return std::chrono::milliseconds{std::min(time_ms, hlc_timestamp::milliseconds_max)};
}

std::uint64_t whole_milliseconds(std::chrono::nanoseconds time) {
  return static_cast<std::uint64_t>(time / std::chrono::milliseconds{1});
}

/// Saturates, because a broken clock may show any time.
std::chrono::nanoseconds after_elapsed(std::chrono::nanoseconds time, time_span elapsed, double rate) {
  std::chrono::duration<double, std::nano> step = elapsed * rate;
  if (step >= log_time_max - time)
    return log_time_max;
  return time + std::chrono::duration_cast<std::chrono::nanoseconds>(step);
}

} // namespace

/// The two clocks check each other, so they must not fail together. `steady_clock` would: a time daemon changes its rate
/// along with that of the wall clock, chrony by up to 8.3 % (`maxslewrate` in chrony.conf(5)).
clock_readings read_system_clocks(time_point) {
  timespec raw{};
  ::clock_gettime(CLOCK_MONOTONIC_RAW, &raw);
  auto monotonic = std::chrono::seconds{raw.tv_sec} + std::chrono::nanoseconds{raw.tv_nsec};
  return {std::chrono::floor<time_span>(monotonic), time_span{wall_microseconds()}};
}

// -- elapsed time -----------------------------------------------------------------------------------------------------

/// Compares totals since `origin_`. Taking the smaller of each pair of increments would add up the jitter of the readings.
node_clock::elapsed_bounds node_clock::take_elapsed(const clock_readings& readings) {
  if (!origin_)
    origin_ = readings;
  auto monotonic = readings.monotonic - origin_->monotonic;
  auto wall = readings.wall - origin_->wall;
  auto was_stepped_back = wall + tolerance < counted_.least; // it then says nothing about the elapsed time
  if (was_stepped_back) // other nodes may share the time server, and a step is no rate
    rate_sample_.reset();
  auto least = std::max(counted_.least, was_stepped_back ? monotonic : std::min(monotonic, wall));
  auto most = std::max({counted_.most, monotonic, wall});
  auto furthest = std::max(counted_.monotonic, monotonic);
  elapsed_bounds result{least - counted_.least, most - counted_.most, furthest - counted_.monotonic};
  counted_ = {least, most, furthest};
  if (std::chrono::abs(monotonic - wall) > tolerance) { // or the clock that is ahead could no longer check the other
    origin_ = readings;
    counted_ = {};
    result.least = std::min(result.least, result.monotonic); // a step of the wall clock confirms no earlier drift
  }
  return result;
}

/// Locks the clock, and brings it up to date.
node_clock::lock node_clock::update(time_point now) {
  lock held{mutex_};
  auto elapsed = take_elapsed(source_ ? source_(now) : clock_readings{now.time_since_epoch(), now.time_since_epoch()});
  if (source_ && elapsed.least > step_max_) { // a resumed virtual machine can get both clocks wrong
    elapsed = {.most = elapsed.most};
    is_disputed_ = true;
  }
  confirmed_time_ += elapsed.least;
  unconfirmed_ += elapsed.monotonic - elapsed.least;
  corrected_time_ = after_elapsed(corrected_time_, elapsed.least, rate_);
  steady_time_ = std::min(corrected_time_, after_elapsed(steady_time_, elapsed.monotonic, 1));
  earliest_ = after_elapsed(earliest_, elapsed.least, rate_);
  latest_ = after_elapsed(latest_, elapsed.most, rate_);
  auto next = after_elapsed(time_, elapsed.least, rate_);
  if (ceiling_) {
    ceiling_ = after_elapsed(*ceiling_, elapsed.most, rate_);
    if (next > *ceiling_) {
      auto slowed = std::max(*ceiling_, after_elapsed(time_, elapsed.least, rate_ * slow_clock_rate));
      slowed_by_ += next - slowed;
      next = slowed;
    } else if (next < earliest_) {
      next = std::min(earliest_, after_elapsed(time_, elapsed.least, rate_ * fast_clock_rate));
    }
  }
  time_ = next;
  return held;
}

void node_clock::tick(time_point now) {
  auto held = update(now);
}

// -- readings ---------------------------------------------------------------------------------------------------------

std::uint64_t node_clock::milliseconds(time_point now) {
  auto held = update(now);
  return whole_milliseconds(time_);
}

hlc_timestamp node_clock::issue(time_point now, std::uint64_t count) {
  auto held = update(now);
  auto next = std::max(whole_milliseconds(time_) << hlc_timestamp::counter_bits, last_timestamp_ + 1);
  last_timestamp_.store(next + count - 1, std::memory_order_release);
  return {next, node_};
}

std::uint64_t node_clock::wall_clock(time_point now) const {
  if (!source_)
    return wall_milliseconds();
  return static_cast<std::uint64_t>(std::max(source_(now).wall, time_span{}) / std::chrono::milliseconds{1});
}

time_point node_clock::confirmed_time(time_point now) {
  auto held = update(now);
  return confirmed_time_;
}

time_point node_clock::steady_now(time_point now) {
  auto held = update(now);
  return time_point{std::chrono::floor<time_span>(steady_time_)};
}

std::chrono::milliseconds node_clock::uncertainty() const {
  lock held{mutex_};
  return lag();
}

std::chrono::milliseconds node_clock::possible_jump() const {
  lock held{mutex_};
  if (slowed_by_ <= tolerance)
    return lag();
  return std::max(lag(), std::chrono::ceil<std::chrono::milliseconds>(slowed_by_));
}

std::chrono::milliseconds node_clock::lag() const {
  auto gap = std::chrono::floor<std::chrono::milliseconds>(latest_ - time_);
  return gap > tolerance ? gap : std::chrono::milliseconds{0};
}

// -- timestamps of others ---------------------------------------------------------------------------------------------

/// The sender's clock had reached the *start* of this millisecond. Keeping our own fraction would gain time with every
/// message.
void node_clock::raise_time(std::uint64_t milliseconds) {
  if (milliseconds <= hlc_timestamp::milliseconds_max)
    time_ = std::max(time_, log_time_of(milliseconds));
}

void node_clock::observe(const hlc_timestamp& ticket, time_point now) {
  if (ticket.time <= last_timestamp_ || ticket.milliseconds() > hlc_timestamp::milliseconds_max)
    return;
  auto held = update(now);
  last_timestamp_ = std::max(last_timestamp_.load(), ticket.time);
  raise_time(ticket.milliseconds());
}

void node_clock::advance(std::uint64_t milliseconds, time_point now) {
  auto held = update(now);
  raise_time(milliseconds);
}

failure_or<done> node_clock::follow(const hlc_timestamp& seen, std::uint64_t wall, time_point now) {
  if (milliseconds_ahead(seen, wall, now) > clock_lead_ms_max)
    return too_far_ahead_error(seen, now, "by more than an hour");
  observe(seen, now);
  return done{};
}

failure_or<done> node_clock::push(const hlc_timestamp& seen, std::uint64_t wall, time_point now) {
  // The local wall clock is trusted only until this clock has caught up with the node's downtime.
  auto lead = milliseconds_ahead(seen, is_synchronized_ ? 0 : wall, now);
  auto used = total_advance_ms_.load();
  do {
    if (lead > clock_lead_ms_max - used)
      return too_far_ahead_error(seen, now, "and all calls of advance together may move it by at most an hour");
  } while (!total_advance_ms_.compare_exchange_weak(used, used + lead));
  observe(seen, now);
  return done{};
}

/// Returns how far `time` is ahead of both this clock and `wall`.
std::uint64_t node_clock::milliseconds_ahead(const hlc_timestamp& time, std::uint64_t wall, time_point now) {
  if (time.milliseconds() > hlc_timestamp::milliseconds_max)
    return UINT64_MAX;
  auto current = std::max(milliseconds(now), wall);
  return time.milliseconds() - std::min(time.milliseconds(), current);
}

failure node_clock::too_far_ahead_error(const hlc_timestamp& time, time_point now, const std::string& rule) {
  return invalid_argument(fmt::format("the time {} is ahead of this node's clock, which shows {} ms, {}; pass only "
                                      "timestamps of this cluster, and check the wall clocks of the nodes",
                                      to_string(time), milliseconds(now), rule));
}

// -- wall clocks of the cluster ---------------------------------------------------------------------------------------

void node_clock::synchronize(const wall_clock_bounds& wall, time_point now) {
  auto held = update(now);
  raise_time(wall.earliest);
  latest_ = log_time_of(wall.latest);
  if (ceiling_) // a vote may have been delayed for any time, so only a poll lowers it
    ceiling_ = std::max(*ceiling_, latest_);
  is_disputed_ = lag().count() > 0;
  is_synchronized_ = true;
}

void node_clock::suggest(std::uint64_t latest, time_point now) {
  auto held = update(now);
  latest_ = std::max(latest_, log_time_of(latest));
  is_disputed_ = lag().count() > 0;
}

bool node_clock::needs_poll() const {
  lock held{mutex_};
  return !is_synchronized_ || (is_disputed_ && lag().count() > 0);
}

bool node_clock::slew(const clock_poll& poll, time_point now) {
  constexpr std::chrono::milliseconds rounding{2}; // of a reading, and of its age
  auto held = update(now);
  auto expected = std::exchange(earliest_, log_time_of(poll.wall.earliest));
  confirm_monotonic_clock(earliest_ - expected);
  raise_time(std::min(poll.wall.earliest, poll.log_clock));
  latest_ = log_time_of(poll.wall.latest);
  ceiling_ = after_elapsed(latest_, poll.round_trip + rounding, 1);
  if (time_ <= *ceiling_ + tolerance)
    slowed_by_ = {};
  is_disputed_ = is_disputed_ && lag().count() > 0;
  measure_rate();
  // The first poll has no expectation, so a second one soon follows and measures the rate.
  return std::chrono::abs(earliest_ - expected) > correction_max + poll.round_trip || rate_ * fast_clock_rate < 1;
}

/// If the majority agrees with the monotonic clock, a slow wall clock must not keep leases from expiring.
void node_clock::confirm_monotonic_clock(nanoseconds correction) {
  auto unconfirmed = std::exchange(unconfirmed_, {});
  if (ceiling_ && correction > correction_max && unconfirmed > correction_max)
    corrected_time_ =
      after_elapsed(corrected_time_, std::min(unconfirmed, std::chrono::floor<time_span>(correction)), 1);
}

/// Without a time daemon, both local clocks follow one oscillator, and cannot reveal that it is too fast. This takes the
/// longest time that may have passed for the majority, so that network delays never slow the clock.
void node_clock::measure_rate() {
  if (rate_sample_) {
    std::chrono::duration<double> local = confirmed_time_ - rate_sample_->local;
    if (local < rate_interval_min)
      return;
    auto measured = (*ceiling_ - rate_sample_->majority) / local;
    rate_ = measured < measured_rate_min ? 1 : std::min(measured, 1.0);
  }
  rate_sample_ = {confirmed_time_, earliest_};
}

} // namespace kommander
