#include "actors/node/reporter_actor.hpp"

#include <deque>

#include "actors/common/application_report.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

/// The diagnosis waits 1.5 s for a member, so a late report must not make its node look silent.
constexpr std::chrono::seconds report_time{1};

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
    return {[this](const get_report&) { return made_report{make()}; }};
  }

  void on_exit() override {
    report_ = nullptr;
  }

private:
  application_report make() {
    try {
      return checked_report(report_());
    } catch (const std::exception& e) {
      return failed_report("has thrown: " + std::string{e.what()});
    } catch (...) {
      return failed_report("has thrown an exception that is not a std::exception");
    }
  }

  std::function<application_report()> report_;
};

/// Has the timeouts, because each would keep the node alive after its last handle.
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
      caller.deliver(made_report{});
  }

private:
  static made_report late() {
    return {failed_report("has not returned within " + std::to_string(report_time.count()) + " s")};
  }

  caf::result<made_report> on_request() {
    if (hangs_)
      return late();
    auto take = [this](cafx::message_content* content, const caf::error&) {
      auto made = content != nullptr ? cafx::take<made_report>(*content) : std::nullopt;
      if (!made && !std::exchange(hangs_, true))
        detail::send_request(*this, runner_, caf::make_message(get_report{}),
                             [this](cafx::message_content*, const caf::error&) { hangs_ = false; });
      callers_.front().deliver(made ? *std::move(made) : late());
      callers_.pop_front();
    };
    detail::send_request(*this, runner_, caf::make_message(get_report{}), take, report_time);
    return callers_.emplace_back(make_response_promise<caf::typed_response_promise<made_report>>());
  }

  caf::strong_actor_ptr runner_;
  std::deque<caf::typed_response_promise<made_report>> callers_; ///< One for each open request to the runner.
  bool hangs_ = false; ///< True from a late report until the runner is free again. So its mailbox stays bounded.
};

} // namespace

reporter_actor spawn_reporter(caf::actor_system& system, std::function<application_report()> report, bool has_thread) {
  auto runner = has_thread ? reporter_actor{system.spawn<report_runner, caf::detached>(std::move(report))}
                           : reporter_actor{system.spawn<report_runner>(std::move(report))};
  return system.spawn<reporter_impl>(runner);
}

} // namespace kommander
