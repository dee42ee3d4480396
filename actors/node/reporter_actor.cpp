#include "actors/node/reporter_actor.hpp"

#include <deque>

#include "actors/caf/blocking_pool.hpp"
#include "actors/common/application_report.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

/// Below the diagnosis's 1.5 s member timeout, so that a late report does not make the node look unresponsive.
constexpr std::chrono::seconds report_timeout{1};

using report_function = std::function<application_report()>;

application_report run_report(const report_function& report) {
  return sanitize_report(call_report(report));
}

/// Owns the request timeouts, which in the raft actor would keep the node alive after its last handle is gone.
class reporter_impl final : public reporter_actor::base {
public:
  reporter_impl(caf::actor_config& config, report_function report, bool has_thread)
    : reporter_actor::base{config},
      report_{std::make_shared<report_function>(std::move(report))},
      pool_{{.system = &system(), .dedicated_threads = has_thread}} {}

  const char* name() const override {
    return "kommander.reporter";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {[this](const get_report&) { return on_request(); }};
  }

  void on_exit() override {
    pool_.finish();
    report_.reset();
    for (auto& caller : std::exchange(callers_, {}))
      caller.deliver(report_result{});
  }

private:
  static report_result timeout_report() {
    return {failed_report("has not returned within " + std::to_string(report_timeout.count()) + " s")};
  }

  caf::result<report_result> on_request() {
    if (is_hung_)
      return timeout_report();
    auto result = std::make_shared<report_result>();
    auto on_done = [this, result](const caf::error& error) {
      if (error && !std::exchange(is_hung_, true))
        pool_.request(
          *this, "", [] {}, [this](const caf::error&) { is_hung_ = false; });
      callers_.front().deliver(error ? timeout_report() : std::move(*result));
      callers_.pop_front();
    };
    pool_.request(
      *this, "", [result, report = report_] { result->content = run_report(*report); }, on_done, report_timeout);
    return callers_.emplace_back(make_response_promise<caf::typed_response_promise<report_result>>());
  }

  std::shared_ptr<report_function> report_;
  blocking_pool pool_;
  std::deque<caf::typed_response_promise<report_result>> callers_; ///< One per pending request to the pool.
  bool is_hung_ = false; ///< True from a timeout until the thread is free again. Keeps the queue bounded.
};

} // namespace

reporter_actor spawn_reporter(caf::actor_system& system, std::function<application_report()> report, bool has_thread) {
  return system.spawn<reporter_impl>(std::move(report), has_thread);
}

} // namespace kommander
