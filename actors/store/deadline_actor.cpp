// The worker that proposes `on_deadline` on a partition's leader. `deadline_scanner` makes the decisions.
#include <set>

#include "actors/caf/checked_request.hpp"
#include "actors/store/store_actor.hpp"
#include "kommander/encoding.hpp"

namespace kommander::row_storage {

namespace {

using deadline_actor = cafx::typed<void(wakeup)>;

/// Sleep bounds. The maximum keeps CAF's clock from overflowing.
constexpr time_span sleep_min = std::chrono::milliseconds{1}, sleep_max = std::chrono::hours{24};

/// Maximum sleep when deadlines are dates. Their clock may jump ahead at any time, which a pending timer would miss.
constexpr time_span date_sleep_max = std::chrono::minutes{1};

/// Backoff after a failed steady time query.
constexpr time_span query_retry_delay = std::chrono::milliseconds{100};

/// Marks a wakeup that is not for a deadline.
constexpr time_span no_deadline = time_span::min();

class deadline_impl final : public deadline_actor::base {
public:
  deadline_impl(caf::actor_config& config, worker_context worker, store_actor store, bool has_dates)
    : deadline_actor::base{config},
      worker_{std::move(worker)},
      store_{std::move(store)},
      deadlines_are_dates_{has_dates} {}

  const char* name() const override {
    return "kommander.deadlines";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    poll();
    return {[this](const wakeup& due) {
      timers_.erase(due.at);
      poll();
    }};
  }

  /// A pending timer keeps this object alive, and it must not keep the store open.
  void on_exit() override {
    store_ = nullptr;
    worker_.log = nullptr;
  }

private:
  void poll() {
    must_poll_ = std::exchange(is_busy_, true);
    if (must_poll_)
      return;
    ask(
      this, worker_.log, query{.payload = steady_time_query(), .policy = read_policy::local, .forward = false},
      [this](const query_result& time) {
        find(deadlines_are_dates_ ? std::chrono::milliseconds{time.time.milliseconds()}
                                  : decode<time_span>(time.response).value());
      },
      [this](const caf::error&) {
        is_busy_ = false;
        delayed_send(this, query_retry_delay, wakeup{no_deadline});
      });
  }

  void find(time_span now) {
    auto wake = [worker = address()] {
      if (auto alive = caf::actor_cast<deadline_actor>(worker))
        caf::anon_send(alive, wakeup{no_deadline});
    };
    request(store_, caf::infinite, find_due{worker_.partition, id(), worker_.keys.value_or(hash_range{}), now, wake})
      .then([this, now](due_work& work) { execute(work, now); }, [this](const caf::error& error) { quit(error); });
  }

  void execute(due_work& work, time_span now) {
    if (!work.exception_message.empty())
      last_error_ = "on_deadline has thrown: " + work.exception_message;
    if (work.is_stuck) // the node logs this, reports a finding, and starts the next worker
      return quit(error_of({status::errored, "rows of the store stay due: " + last_error_}));
    if (work.next && *work.next <= now)
      must_poll_ = true;
    else if (work.next)
      sleep_until(std::clamp(*work.next, now + sleep_min, now + (deadlines_are_dates_ ? date_sleep_max : sleep_max)),
                  now);
    pending_requests_ = work.proposals.size() + 1;
    for (auto& each : work.proposals)
      submit(std::move(each));
    on_request_done();
  }

  void submit(propose request) {
    request.forward = false;
    request_checked(*this, worker_.log, std::move(request), [this](const failure_or<propose_result>& result) {
      if (!result)
        last_error_ = "a proposal of on_deadline failed: " + result.error().message;
      on_request_done();
    });
  }

  /// An earlier timer polls again anyway, so timers do not pile up.
  void sleep_until(time_span at, time_span now) {
    if (!timers_.empty() && *timers_.begin() <= at)
      return;
    timers_.insert(at);
    delayed_send(this, at - now, wakeup{at});
  }

  void on_request_done() {
    if (--pending_requests_ > 0)
      return;
    is_busy_ = false;
    if (must_poll_)
      poll();
  }

  worker_context worker_;
  store_actor store_;
  bool deadlines_are_dates_;   ///< Copy of `store_rules::deadlines_are_dates`.
  std::set<time_span> timers_; ///< Steady times of the pending timers.
  bool is_busy_ = false;       ///< True from a poll until its proposals have completed.
  bool must_poll_ = false;
  std::size_t pending_requests_ = 0;
  std::string last_error_ = "the entry of on_deadline neither removes them nor changes their deadlines";
};

} // namespace

any_actor spawn_deadline_worker(caf::actor_system& system, const worker_context& worker, store_actor store,
                                bool has_dates) {
  return system.spawn<deadline_impl>(worker, std::move(store), has_dates);
}

} // namespace kommander::row_storage
