#include "actors/node/reporter_actor.hpp"

#include <list>
#include <mutex>

#include "actors/caf/blocking_pool.hpp"
#include "actors/common/application_report.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

/// Below the diagnosis's 1.5 s member timeout, so that a late report does not make the node look unresponsive.
constexpr std::chrono::seconds report_timeout{1};

/// A report function and its latest result, even one that came too late. Shared with the function's thread.
class report_source {
public:
  explicit report_source(report_function report) : report_{std::move(report)} {}

  application_report run() {
    try {
      auto result = report_();
      std::scoped_lock lock{mutex_};
      last_ = result;
      return result;
    } catch (const std::exception& e) {
      return stand_in("has thrown: " + std::string{e.what()});
    } catch (...) {
      return stand_in("threw an exception that is not a std::exception");
    }
  }

  application_report timeout_report() const {
    return stand_in("has not returned within " + std::to_string(report_timeout.count()) + " s");
  }

private:
  application_report stand_in(const std::string& what) const {
    std::scoped_lock lock{mutex_};
    return failed_report(what, last_);
  }

  report_function report_;
  mutable std::mutex mutex_;
  application_report last_;
};

/// Owns the request timeouts, which in the raft actor would keep the node alive after its last handle is gone.
class reporter_impl final : public reporter_actor::base {
public:
  reporter_impl(caf::actor_config& config, std::vector<report_function> reports, bool has_thread)
    : reporter_actor::base{config} {
    for (auto& each : reports)
      runners_.push_back({std::make_shared<report_source>(std::move(each)),
                          blocking_pool{pool_options{.system = &system(), .dedicated_threads = has_thread}}});
  }

  const char* name() const override {
    return "kommander.reporter";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    return {[this](const get_report&) { return on_request(); }};
  }

  void on_exit() override {
    runners_.clear();
    for (auto& each : std::exchange(requests_, {}))
      each.promise.deliver(report_result{});
  }

private:
  struct runner {
    std::shared_ptr<report_source> source;
    blocking_pool pool;
    bool is_hung = false; ///< True from a timeout until the thread is free again. Keeps the queue bounded.
  };

  struct open_request {
    caf::typed_response_promise<report_result> promise;
    std::vector<application_report> parts; ///< One for each runner.
    std::size_t outstanding = parts.size();
  };

  using request_handle = std::list<open_request>::iterator;

  caf::result<report_result> on_request() {
    auto promise = make_response_promise<caf::typed_response_promise<report_result>>();
    auto open =
      requests_.insert(requests_.end(), open_request{promise, std::vector<application_report>(runners_.size())});
    for (std::size_t i = 0; i < runners_.size(); ++i)
      fetch_part(open, i);
    return promise;
  }

  void fetch_part(request_handle open, std::size_t index) {
    auto& from = runners_[index];
    if (from.is_hung)
      return add_part(open, index, from.source->timeout_report());
    auto result = std::make_shared<application_report>();
    auto on_done = [this, &from, open, index, result](const caf::error& error) {
      if (error && !std::exchange(from.is_hung, true))
        from.pool.request(
          *this, "", [] {}, [&from](const caf::error&) { from.is_hung = false; });
      add_part(open, index, error ? from.source->timeout_report() : std::move(*result));
    };
    from.pool.request(
      *this, "", [result, source = from.source] { *result = source->run(); }, on_done, report_timeout);
  }

  void add_part(request_handle open, std::size_t index, application_report part) {
    open->parts[index] = std::move(part);
    if (--open->outstanding > 0)
      return;
    open->promise.deliver(report_result{sanitize_report(combine_reports(open->parts))});
    requests_.erase(open);
  }

  std::vector<runner> runners_;
  std::list<open_request> requests_;
};

} // namespace

reporter_actor spawn_reporter(caf::actor_system& system, std::vector<report_function> reports, bool has_thread) {
  return system.spawn<reporter_impl>(std::move(reports), has_thread);
}

} // namespace kommander
