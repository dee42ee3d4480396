/// Callers that send requests in the background, in a closed or an open loop.
#pragma once

#include <mutex>

#include "tests/bench/durable/actors.hpp"

namespace kommander::bench::bank {

/// Reports the end of a request. Null means success.
using completion = std::function<void(const failure*)>;

/// Sends the request with this number. Runs on several threads.
using request_function = std::function<void(caf::event_based_actor*, std::uint64_t, completion)>;

struct call_plan {
  std::size_t in_flight = 256; ///< A closed loop, which retries a failed request after its backoff.
  double per_second = 0;       ///< If positive, an open loop: requests follow a schedule and are never retried.
  std::uint64_t count = UINT64_MAX;
};

struct call_stats {
  std::vector<double> accepted; ///< Latencies in microseconds, from the scheduled start and including retries.
  std::vector<double> rejected; ///< The same for attempts that certainly had no effect.
  std::uint64_t unknown = 0;    ///< Attempts with an unknown outcome, such as timeouts.
};

class callers {
public:
  callers(caf::actor_system& system, const call_plan& plan, request_function send);

  /// Stops sending, and waits for the pending requests.
  ~callers();

  /// Returns the results since the last call. Throws if no request has succeeded for two minutes.
  call_stats take();

  /// Waits until `count` requests have succeeded. Returns the number of failed attempts.
  std::uint64_t await_all();

private:
  struct attempt {
    std::uint64_t number;
    steady_clock::time_point start;
  };

  void send_due();
  void send(caf::event_based_actor* self, attempt request);

  /// Returns the next request of this caller.
  std::optional<attempt> complete(attempt request, const failure* error);

  caf::actor_system& system_;
  call_plan plan_;
  const request_function send_;
  const steady_clock::time_point begin_ = steady_clock::now();
  std::mutex mutex_;
  call_stats stats_;
  std::uint64_t started_ = 0, pending_ = 0;
  std::multimap<steady_clock::time_point, attempt> retries_;
  steady_clock::time_point last_success_ = begin_;
  std::string last_error_;
  std::jthread pacer_;
};

/// Sends a request and ignores the content of its response.
template <class Handle, class Message>
void ask_then(caf::event_based_actor* self, const Handle& to, Message message, const completion& finish) {
  ask(
    self, to, std::move(message), [finish](const auto&) { finish(nullptr); },
    [finish](const caf::error& why) {
      auto error = failure_of(why);
      finish(&error);
    });
}

} // namespace kommander::bench::bank
