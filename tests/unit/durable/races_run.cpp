// Callers race to start workflows at a few actors, under the bank's faults. Each must get its own result, and only one.
#include <deque>

#include "tests/unit/durable/faulty_cluster.hpp"

namespace durable_test::races {

/// What a workflow does when its timer fires.
enum class ending : std::uint8_t { deliver, reject, drop, deliver_and_destroy };
KOMMANDER_ENUM(ending, deliver, reject, drop, deliver_and_destroy)

struct begin {
  std::uint64_t id = 0;
  ending end = ending::deliver;
  std::chrono::milliseconds duration{};
};
KOMMANDER_FIELDS(begin, id, end, duration)

struct finish {
  begin request;
};
KOMMANDER_FIELDS(finish, request)

/// Asks a desk to begin.
struct delegate {
  std::string desk;
  begin request;
};
KOMMANDER_FIELDS(delegate, desk, request)

/// A desk reports what it has committed.
struct report {
  std::uint64_t id = 0;
  std::string event;
};
KOMMANDER_FIELDS(report, id, event)

struct audit {};
KOMMANDER_FIELDS(audit)

/// The events of each workflow at its desk, and its outcomes if it was asked for.
struct journal {
  std::map<std::uint64_t, std::string> events;
  std::map<std::uint64_t, std::string> outcomes;
};
KOMMANDER_FIELDS(journal, events, outcomes)

struct witness {
  journal seen;

  void on(const delegate& order, context& here);

  void on(const outcome_of<begin, std::string>& result) {
    auto& to = seen.outcomes[result.message.id];
    if (result.ok())
      to += result.value();
    else
      to += result.is_unknown() ? "broken" : result.reason();
  }

  void on(const report& next) {
    seen.events[next.id] += next.event;
  }

  journal on(const audit&) const {
    return seen;
  }
};
KOMMANDER_FIELDS(witness, seen)
KOMMANDER_DURABLE(witness, delegate, report, audit)

struct desk {
  std::map<std::uint64_t, promise<std::string>> open;

  auto on(const begin& request, context& here) {
    here.send<witness>("witness", report{request.id, "begun "});
    here.send_after(std::to_string(request.id), request.duration, finish{request});
    open[request.id] = here.make_promise<std::string>();
    return open[request.id];
  }

  void on(const finish& timer, context& here) {
    const auto& [id, end, duration] = timer.request;
    std::string result = "broken";
    if (end == ending::reject) {
      result = "failure " + std::to_string(id);
      open.at(id).reject(result);
    } else if (end != ending::drop) {
      result = "value " + std::to_string(id);
      open.at(id).deliver(result);
    }
    open.erase(id);
    here.send<witness>("witness", report{id, result});
    if (end != ending::deliver_and_destroy)
      return;
    for (const auto& [other, unused] : open)
      here.send<witness>("witness", report{other, "broken"});
    here.destroy();
  }
};
KOMMANDER_FIELDS(desk, open)
KOMMANDER_DURABLE(desk, begin, finish)

void witness::on(const delegate& order, context& here) {
  here.ask<desk>(order.desk, order.request);
  seen.outcomes[order.request.id];
}

namespace {

using response = testing::pending_ptr<failure_or<std::string>>;

struct workflow {
  std::string desk;
  begin request;
  std::optional<std::string> key = {};
  std::vector<response> responses = {};
  testing::pending_ptr<failure_or<done>> delegation = {};
};

/// Returns what the desk would report for this result, or nothing if it is none.
std::optional<std::string> event_of(const failure_or<std::string>& result) {
  if (result)
    return *result;
  if (result.error().code == status::workflow_failed)
    return result.error().message;
  if (result.error().code == status::broken_promise)
    return "broken";
  return std::nullopt;
}

class racing_callers : public faulty_cluster {
public:
  racing_callers(std::uint64_t seed, bank_stats& run_stats)
    : faulty_cluster{testing::release_of<desk, witness>({.timeout = seed % 2 == 0 ? 800ms : 3s}), options_of(seed),
                     run_stats} {
    jumps_far = draw(5) == 0;
  }

  void run() {
    await_leaders();
    run_faults(draw(4) == 0 ? 3 : 2, false);
    await_partitions();
    await_end();
    for (auto& each : workflows_) // a key gives its result, or else starts the workflow only now
      if (each.key)
        send(each, 1min);
    await_end();
    auto seen = must(call<witness>("witness", audit{}));
    for (const auto& each : workflows_)
      check(each, seen);
    expect(problems().empty(), "a problem remains");
    for (auto kind : {row_kind::promise, row_kind::ask, row_kind::broken_promises})
      expect(!rows().contains(kind), "some of the rows " + rows_text() + " should be gone");
    check_replicas();
    count_changes();
  }

private:
  durable_id any_actor() override {
    return draw(4) == 0 ? durable_id{"witness", "witness"} : durable_id{"desk", any_of(desks_)};
  }

  std::string suspended_type() override {
    return "desk";
  }

  void send(workflow& which, millis wait) {
    which.responses.push_back(call_async<desk>(which.desk, which.request, {which.key, any_client(), wait}));
  }

  void send_request() override {
    auto wait = any_of<millis>({0ms, 300ms, 1h, 1h});
    if (!workflows_.empty() && draw(3) == 0)
      if (auto& old = workflows_[draw(workflows_.size())]; old.key)
        return send(old, wait);
    auto end = any_of<ending>(
      {ending::deliver, ending::deliver, ending::reject, ending::reject, ending::drop, ending::deliver_and_destroy});
    auto& next = workflows_.emplace_back(workflow{any_of(desks_), {workflows_.size(), end, 1ms * draw(600)}});
    auto choice = draw(4);
    if (choice > 1)
      next.key = std::to_string(next.request.id);
    if (choice == 0)
      next.delegation = call_async<witness>("witness", delegate{next.desk, next.request}, {.node = any_client()});
    else
      send(next, wait);
  }

  /// A count can fail, because the timeout is short.
  bool is_idle() {
    auto open = ask<actor_counts>(client().inspector(), count_actors{});
    wait_until([&] { return open->done(); }, "the inspector responds");
    auto has_no_work = [](const type_counts& each) {
      return each.timers + each.outbox + each.asks + each.promises == 0;
    };
    return open->value && std::ranges::all_of(open->value->types, has_no_work);
  }

  /// Most waits have no timeout that could hide a lost wakeup.
  void await_end() {
    auto has_ended = [](const workflow& each) {
      return (!each.delegation || each.delegation->done())
             && std::ranges::all_of(each.responses, [](const response& open) { return open->done(); });
    };
    auto limit = now() + 3min;
    for (auto quiet = 0; quiet < 2; run_for(quiet == 0 ? 500ms : 50ms)) { // a count is not a snapshot
      if (now() > limit)
        expect(false, "a workflow or a wait does not end, with the rows " + rows_text());
      quiet = is_idle() && std::ranges::all_of(workflows_, has_ended) ? quiet + 1 : 0;
    }
  }

  void check(const workflow& x, journal& seen) {
    auto name = "workflow " + std::to_string(x.request.id);
    const auto& events = seen.events[x.request.id];
    expect(events.find("begun", 1) == std::string::npos, name + " has run twice");
    auto is_result = [&](const std::string& result) { return events == "begun " + result; };
    auto may_be_applied = x.delegation && outcome(code_of(*x.delegation->value)) != proposal_outcome::not_applied;
    for (const auto& each : x.responses) {
      const auto& got = *each->value;
      auto told = outcome(code_of(got));
      may_be_applied |= told != proposal_outcome::not_applied;
      expect(told != proposal_outcome::rejected && code_of(got) != status::result_lost, name + " has lost its result");
      expect(told != proposal_outcome::applied || !events.empty(), name + " was applied, and is lost");
      auto result = event_of(got);
      expect(!result || is_result(*result), "a caller of " + name + " has got another result: " + result.value_or(""));
      ++sum[std::string{each == x.responses.front() ? "first " : "repeated "} + std::string{to_string(code_of(got))}];
    }
    expect(may_be_applied || events.empty(), name + " has run, but its callers were told that it was not applied");
    expect(!x.key || event_of(*x.responses.back()->value), "the key of " + name + " gives no result");
    if (auto asked = seen.outcomes.find(x.request.id); asked != seen.outcomes.end()) {
      expect(is_result(asked->second), "the asker of " + name + " has got another result: " + asked->second);
      ++sum["outcomes"];
    } else if (x.delegation) {
      expect(!*x.delegation->value && events.empty(), "the ask for " + name + " is lost");
    }
  }

  const std::vector<std::string> desks_{"desk" + std::to_string(draw(1000)), "other" + std::to_string(draw(1000))};
  std::deque<workflow> workflows_;
};

} // namespace

} // namespace durable_test::races

void durable_test::run_races(std::uint64_t seed, bank_stats& sum) {
  races::racing_callers{seed, sum}.run();
}
