/// The decisions of a gateway: which requests form a batch, when it is repeated, and what their callers learn. Pure.
///
/// An actor has one open batch, so its requests keep their order. A batch is *uncertain* after an attempt with an unknown outcome.
/// Only a batch that is neither uncertain nor on its way may be taken apart, and only then a request ends as "not applied".
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "actors/durable/protocol.hpp"
#include "kommander/detail/overload_gate.hpp"

namespace kommander::durable {

struct gateway_options {
  std::uint64_t id = 1;
  millis timeout{30'000};
  std::size_t requests_max = 65'536;
  std::size_t bytes_max = std::size_t{64} << 20;
  time_span clock_offset = {}; ///< First guess of the log's time minus the local time.
};

/// Takes the encoded answer or the error, once. It must not call the core.
using request_end = std::function<void(failure_or<bytes>)>;

/// Order to send one `worker_request`.
struct gateway_attempt {
  durable_id actor;
  std::uint64_t id = 0;
  bytes payload = {}; ///< A `host_task` with the batch.
  millis timeout = {};
};

class gateway_core {
public:
  explicit gateway_core(gateway_options options);

  /// Takes a request. Above a limit, and under lasting overload, it ends at once: the result is then false.
  bool add(const durable_id& actor, request what, request_end answered, time_point now);

  /// Takes the end of an attempt: the payload of the `worker_result`, or its error.
  void answered(const durable_id& actor, std::uint64_t attempt, const failure_or<bytes>& reply, time_point now);

  /// Ends the requests that have expired, and returns the attempts that are due.
  std::vector<gateway_attempt> take_attempts(time_point now);

  /// Returns the time for the next `take_attempts`. Unset: no request is open, and the core holds nothing for any actor.
  [[nodiscard]] std::optional<time_point> next_due() const;

  /// Ends all open requests.
  void stop();

private:
  struct open_request {
    request what;
    request_end answered;
    time_point expires; ///< No attempt begins later. One on its way has `grace_` for its answer.
    std::size_t size = 0;
    std::uint64_t lane = 0; ///< Lane in the gate.
  };

  struct open_batch {
    bytes payload;
    millis deadline;
    std::size_t open = 0;    ///< Number of its requests that have not ended. They are the first ones of the line.
    std::size_t expired = 0; ///< Number of its requests before those.
    bool is_uncertain = false;
  };

  /// Open requests to one actor.
  struct line {
    std::deque<open_request> requests;
    std::optional<open_batch> sealed;
    std::uint64_t attempt = 0; ///< Attempt on its way. 0: none.
    unsigned failures = 0;     ///< Number of attempts since the last progress.
    unsigned timeouts = 0;     ///< Number of these without an answer in time.
    std::size_t singles = 0;   ///< Number of the first requests that each need a batch of their own.
    std::optional<failure> cause;
    time_point pause_ends{};
    time_point due{}; ///< Its place in `due_`.
  };

  using line_map = std::map<durable_id, line>;

  void seal(const durable_id& actor, line& own, time_point now);
  gateway_attempt begin_attempt(const durable_id& actor, line& own, time_point now);
  void on_result(line& own, batch_result& got, time_point now);
  void on_handled(line& own, std::vector<answer>& answers, time_point now);
  void on_failure(line& own, failure why, bool is_final, time_point now);
  void expire(line& own, time_point now);
  /// Ends the first request of the batch with an unknown outcome.
  void give_up_first(line& own, const failure& why);
  /// `served_at`: time of the actor's answer. Unset: there is none.
  void end_first(line& own, failure_or<bytes> outcome, std::optional<time_point> served_at = {});
  /// Follows each change of a line. Removes it if it is empty.
  void schedule(line_map::iterator at);

  gateway_options options_;
  time_span grace_;
  line_map lines_;
  std::set<std::pair<time_point, durable_id>> due_;
  std::size_t requests_ = 0, bytes_ = 0;
  std::uint64_t last_batch_ = 0, last_attempt_ = 0;
  millis unknown_until_{0};
  bool knows_clock_ = false; ///< True after the first time from a host.
  detail::overload_gate gate_;
};

} // namespace kommander::durable
