#include "tests/bench/durable/callers.hpp"

#include <caf/all.hpp>

#include "tests/bench/report.hpp"

namespace kommander::bench::bank {

callers::callers(caf::actor_system& system, const call_plan& plan, request_function send)
  : system_{system},
    plan_{plan},
    send_{std::move(send)},
    pacer_{[this](const std::stop_token& token) {
      for (; !token.stop_requested(); std::this_thread::sleep_for(5ms))
        send_due();
    }} {}

callers::~callers() {
  pacer_ = {};
  for (std::unique_lock guard{mutex_}; pending_ > 0; guard.lock()) {
    plan_.count = 0;
    guard.unlock();
    std::this_thread::sleep_for(1ms);
  }
}

call_stats callers::take() {
  std::lock_guard guard{mutex_};
  if (steady_clock::now() - last_success_ > 2min)
    throw std::runtime_error{"no request has succeeded for two minutes: " + last_error_};
  return std::exchange(stats_, {});
}

std::uint64_t callers::await_all() {
  std::uint64_t failed = 0;
  for (auto left = plan_.count; left > 0; std::this_thread::sleep_for(1ms)) {
    auto got = take();
    left -= got.accepted.size();
    failed += got.rejected.size() + got.unknown;
  }
  return failed;
}

void callers::send_due() {
  std::lock_guard guard{mutex_};
  const auto now = steady_clock::now();
  std::vector<attempt> due;
  if (plan_.per_second > 0) {
    auto next = [this] { return begin_ + std::llround(static_cast<double>(started_) / plan_.per_second * 1e6) * 1us; };
    for (; next() <= now; ++started_)
      due.push_back({started_, next()});
  } else {
    while (started_ < std::min<std::uint64_t>(plan_.in_flight, plan_.count))
      due.push_back({started_++, now});
    for (; !retries_.empty() && retries_.begin()->first <= now; retries_.erase(retries_.begin()))
      due.push_back(retries_.begin()->second);
  }
  pending_ += due.size();
  if (!due.empty())
    system_.spawn([this, due](caf::event_based_actor* self) {
      for (auto request : due)
        send(self, request);
    });
}

void callers::send(caf::event_based_actor* self, attempt request) {
  send_(self, request.number, [this, self, request](const failure* error) {
    if (auto next = complete(request, error))
      send(self, *next);
  });
}

std::optional<callers::attempt> callers::complete(attempt request, const failure* error) {
  std::lock_guard guard{mutex_};
  const auto now = steady_clock::now();
  const auto is_closed = plan_.per_second <= 0;
  if (error == nullptr) {
    stats_.accepted.push_back(seconds_since(request.start) * 1e6);
    last_success_ = now;
    if (is_closed && started_ < plan_.count)
      return attempt{started_++, now};
  } else {
    last_error_ = error->message;
    if (outcome(error->code) == proposal_outcome::not_applied)
      stats_.rejected.push_back(seconds_since(request.start) * 1e6);
    else
      ++stats_.unknown;
    if (is_closed)
      retries_.emplace(now + error->retry_after, request);
  }
  --pending_;
  return std::nullopt;
}

} // namespace kommander::bench::bank
