#include "actors/node/reporter_actor.hpp"

#include <deque>

#include "actors/common/application_report.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

/// Below the diagnosis's 1.5 s member timeout, so that a late report does not make the node look unresponsive.
constexpr std::chrono::seconds report_timeout{1};

/// Calls the application's function.
class report_runner final : public reporter_actor::base {
public:
  report_runner(caf::actor_config& config, std::function<application_report()> report)
    : reporter_actor::base{config},
      report_{std::move(report)} {}

  const char* name() const override {
    return "kommander.report_runner";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {[this](const get_report&) { return report_result{run_report()}; }};
  }

  void on_exit() override {
    report_ = nullptr;
  }

private:
  application_report run_report() {
    try {
      return sanitize_report(report_());
    } catch (const std::exception& e) {
      return failed_report("has thrown: " + std::string{e.what()});
    } catch (...) {
      return failed_report("has thrown an exception that is not a std::exception");
    }
  }

  std::function<application_report()> report_;
};

/// Owns the request timeouts, which in the raft actor would keep the node alive after its last handle is gone.
class reporter_impl final : public reporter_actor::base {
public:
  reporter_impl(caf::actor_config& config, const reporter_actor& runner)
    : reporter_actor::base{config},
      runner_{caf::actor_cast<caf::strong_actor_ptr>(runner)} {}

  const char* name() const override {
    return "kommander.reporter";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {[this](const get_report&) { return on_request(); }};
  }

  void on_exit() override {
    caf::anon_send_exit(caf::actor_cast<caf::actor>(std::exchange(runner_, nullptr)), caf::exit_reason::user_shutdown);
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
    auto on_response = [this](cafx::message_content* content, const caf::error&) {
      auto result = content != nullptr ? cafx::take<report_result>(*content) : std::nullopt;
      if (!result && !std::exchange(is_hung_, true))
        detail::send_request(*this, runner_, caf::make_message(get_report{}),
                             [this](cafx::message_content*, const caf::error&) { is_hung_ = false; });
      callers_.front().deliver(result ? *std::move(result) : timeout_report());
      callers_.pop_front();
    };
    detail::send_request(*this, runner_, caf::make_message(get_report{}), on_response, report_timeout);
    return callers_.emplace_back(make_response_promise<caf::typed_response_promise<report_result>>());
  }

  caf::strong_actor_ptr runner_;
  std::deque<caf::typed_response_promise<report_result>> callers_; ///< One per pending request to the runner.
  bool is_hung_ = false; ///< True from a timeout until the runner is free again. Keeps its mailbox bounded.
};

} // namespace

reporter_actor spawn_reporter(caf::actor_system& system, std::function<application_report()> report, bool has_thread) {
  auto runner = has_thread ? reporter_actor{system.spawn<report_runner, caf::detached>(std::move(report))}
                           : reporter_actor{system.spawn<report_runner>(std::move(report))};
  return system.spawn<reporter_impl>(runner);
}

} // namespace kommander
