#include "tests/bench/store/traffic.hpp"

#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <mutex>
#include <numeric>
#include <stdexcept>
#include <utility>

#include "tests/bench/process.hpp"
#include "tests/bench/report.hpp"

namespace kommander::bench {

namespace {

using namespace std::chrono_literals;

constexpr auto response_timeout = 60s;
constexpr std::uint64_t open_operations_max = 100'000; ///< Bound of the memory of an open loop.
constexpr std::size_t sample_size = 64;

/// The finalizer of SplitMix64: distinct numbers give distinct results.
std::uint64_t scatter(std::uint64_t x) {
  x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
  x = (x ^ x >> 27) * 0x94d049bb133111eb;
  return x ^ x >> 31;
}

/// Returns the operation for the key with this number. Keys are in 4,096 key groups, and values cannot be compressed.
operation operation_for(std::uint64_t number, bool is_get, std::size_t value_bytes) {
  static const auto noise = [] {
    std::string all(32 << 20, '\0');
    for (std::size_t at = 0; at < all.size(); at += sizeof(std::uint64_t)) {
      auto word = scatter(at + 1);
      std::memcpy(&all[at], &word, sizeof word);
    }
    return all;
  }();
  auto random = scatter(number + 1);
  return {is_get, "f" + std::to_string(random % 4096) + "/" + std::to_string(random >> 12),
          std::string_view{noise}.substr(random % (noise.size() - value_bytes), value_bytes)};
}

instant after(instant begin, double seconds) {
  return begin + std::chrono::duration_cast<instant::duration>(std::chrono::duration<double>{seconds});
}

/// Retries the operation of each key until it succeeds.
void complete_all(sender& to, std::vector<std::uint64_t> keys, bool is_get, std::size_t value_bytes,
                  std::size_t callers) {
  struct progress {
    std::mutex lock;
    std::vector<std::uint64_t> waiting;
    std::size_t open = 0;
    bool is_wrong = false;
    instant last_success = instant::clock::now();
  };
  auto state = std::make_shared<progress>();
  state->waiting = std::move(keys);
  for (;; to.run_until(instant::clock::now() + 1ms)) {
    std::unique_lock guard{state->lock};
    if (state->is_wrong)
      throw std::runtime_error{"a get has not found the value of an acknowledged put"};
    if (instant::clock::now() > state->last_success + response_timeout)
      throw std::runtime_error{"no operation has succeeded for a minute"};
    if (state->waiting.empty() && state->open == 0)
      return;
    std::vector<std::uint64_t> next;
    for (; state->open < callers && !state->waiting.empty(); ++state->open, state->waiting.pop_back())
      next.push_back(state->waiting.back());
    guard.unlock();
    for (auto key : next)
      to.send(operation_for(key, is_get, value_bytes), [state, key](verdict result) {
        std::lock_guard inner{state->lock};
        --state->open;
        state->is_wrong |= result == verdict::wrong;
        if (result == verdict::success)
          state->last_success = instant::clock::now();
        else
          state->waiting.push_back(key);
      });
  }
}

/// State of one loop. Callbacks share it, on any thread.
class traffic : public std::enable_shared_from_this<traffic> {
public:
  traffic(sender& to, const traffic_plan& plan) : to_{to}, plan_{plan}, resting_{plan.rate > 0 ? 0 : plan.callers} {}

  /// Starts the operations that are due: those of an open loop, and those of callers without a success.
  void start_due() {
    auto now = instant::clock::now();
    std::unique_lock guard{lock_};
    auto callers = std::exchange(resting_, 0);
    guard.unlock();
    for (; callers > 0; --callers)
      start(now);
    for (instant due; plan_.rate > 0 && (due = after(origin_, scheduled_ / plan_.rate)) <= now; ++scheduled_)
      start(due);
  }

  void run_for(double seconds) {
    auto end = after(instant::clock::now(), seconds);
    for (auto now = instant::clock::now(); now < end; now = instant::clock::now()) {
      start_due();
      to_.run_until(std::min(end, now + (plan_.rate > 0 ? 1ms : 10ms)));
    }
  }

  void begin_counting() {
    std::lock_guard guard{lock_};
    stats_ = {};
    begin_ = instant::clock::now();
  }

  void stop() {
    std::lock_guard guard{lock_};
    has_stopped_ = true;
    stats_.seconds = seconds_since(begin_);
  }

  /// Waits for the open operations. Returns the statistics, and a sample of the keys with an acknowledged put.
  std::pair<traffic_stats, std::vector<std::uint64_t>> finish() {
    for (auto end = instant::clock::now() + response_timeout;; to_.run_until(instant::clock::now() + 1ms)) {
      std::lock_guard guard{lock_};
      if (has_wrong_)
        throw std::runtime_error{"a get has not found the value of an acknowledged put"};
      if (open_ > 0 && instant::clock::now() < end)
        continue;
      stats_.verdicts[static_cast<std::size_t>(verdict::failed)] += open_;
      return {stats_, sample_};
    }
  }

private:
  void start(instant due) {
    std::unique_lock guard{lock_};
    auto number = next_++;
    auto has_space = ++open_ <= open_operations_max;
    guard.unlock();
    auto is_get = plan_.written_keys > 0;
    auto key = is_get ? scatter(number) % plan_.written_keys : number;
    if (!has_space)
      return note(key, due, verdict::unsent);
    to_.send(operation_for(key, is_get, plan_.value_bytes),
             [self = shared_from_this(), key, due](verdict result) { self->note(key, due, result); });
  }

  void note(std::uint64_t key, instant due, verdict result) {
    auto now = instant::clock::now();
    auto milliseconds = std::chrono::duration<double, std::milli>{now - due}.count();
    std::unique_lock guard{lock_};
    ++stats_.verdicts[static_cast<std::size_t>(result)];
    has_wrong_ |= result == verdict::wrong;
    if (result == verdict::rejected || result == verdict::rejected_with_time)
      stats_.rejection_milliseconds.push_back(milliseconds);
    if (result == verdict::success) {
      stats_.success_milliseconds.push_back(milliseconds);
      stats_.in_time += has_stopped_ ? 0 : 1;
      add_to_sample(key);
    }
    --open_;
    if (plan_.rate > 0 || has_stopped_)
      return;
    if (result != verdict::success)
      return void(++resting_); // a failure within `send` must not recurse
    ++open_;                   // `finish` must not see a gap before the next operation
    guard.unlock();
    start(now);
    guard.lock();
    --open_;
  }

  /// Each success has the same chance (Vitter's algorithm R).
  void add_to_sample(std::uint64_t key) {
    ++successes_;
    if (sample_.size() < sample_size)
      sample_.push_back(key);
    else if (auto place = scatter(successes_) % successes_; place < sample_size)
      sample_[place] = key;
  }

  sender& to_;
  const traffic_plan plan_;
  const instant origin_ = instant::clock::now();
  double scheduled_ = 0; ///< Operations of an open loop so far.
  std::mutex lock_;      ///< Guards the fields below.
  std::size_t resting_;
  std::uint64_t next_ = std::uint64_t{1} << 32; ///< Above the keys of `fill`.
  std::uint64_t open_ = 0, successes_ = 0;
  bool has_stopped_ = false, has_wrong_ = false;
  instant begin_;
  traffic_stats stats_;
  std::vector<std::uint64_t> sample_;
};

/// Adds the use so far, with a sign.
void add_use(process_use& sum, pid_t process, double sign) {
  sum.cpu_seconds += sign * cpu_seconds(process);
  sum.disk_bytes += sign * written_bytes(process);
}

} // namespace

void fill(sender& to, std::uint64_t keys, std::size_t value_bytes, std::size_t callers) {
  std::vector<std::uint64_t> numbers(keys);
  std::iota(numbers.begin(), numbers.end(), 0);
  complete_all(to, std::move(numbers), false, value_bytes, callers);
}

traffic_stats run_traffic(store_system& system, sender& to, const traffic_plan& plan, const std::string& label) {
  const auto first = system.leader();
  process_use client, leader, followers;
  auto add_uses = [&](double sign) {
    add_use(client, ::getpid(), sign);
    for (std::size_t node = 0; node < 3; ++node)
      add_use(node == first ? leader : followers, system.process(node), sign);
  };
  auto loop = std::make_shared<traffic>(to, plan);
  loop->start_due();
  const auto opened = to.opened();
  try {
    loop->run_for(plan.warm_up_seconds);
    std::fprintf(stderr, "%s: the counted time begins; the leader is process %d\n", label.c_str(),
                 system.process(first));
    add_uses(-1);
    loop->begin_counting();
    loop->run_for(plan.seconds);
  } catch (...) {
    loop->stop();
    throw;
  }
  loop->stop();
  add_uses(1);
  auto [stats, sample] = loop->finish();
  if (system.leader() != first)
    std::fprintf(stderr, "%s: the leader has changed\n", label.c_str());
  stats.client = client, stats.leader = leader, stats.followers = followers;
  stats.read_back = sample.size();
  complete_all(to, std::move(sample), true, plan.value_bytes, std::min<std::size_t>(plan.callers, 16));
  stats.new_connections = to.opened() - opened;
  return stats;
}

} // namespace kommander::bench
