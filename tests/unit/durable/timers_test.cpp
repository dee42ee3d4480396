/// Timers fire exactly once and never early. Effects reach their handler at least once.
#define CAF_SUITE durable_timers

#include "tests/unit/durable/probe.hpp"

#include <caf/test/unit_test.hpp>

using namespace durable_test;

namespace {

void set_timer(probe_cluster& x, const std::string& name, std::chrono::milliseconds delay, const std::string& text) {
  must(x.run(x.ann, [=](probe&, context& here) { here.send_after(name, delay, note{text}); }));
}

/// Sets a timer of a minute, and checks that it fires once and on time after `meanwhile`. No request wakes the actor.
void check_timer(const std::function<void(probe_cluster&)>& meanwhile) {
  probe_cluster x;
  auto due = x.now() + 1min;
  set_timer(x, "t", 1min, "fired");
  x.run_for(20s);
  meanwhile(x);
  CAF_REQUIRE(x.now() < due);
  x.run_for(due + 2s - x.now());
  CAF_REQUIRE_EQUAL(x.runs.size(), 1U);
  CAF_CHECK(x.runs.begin()->second >= due);
  x.fail_over(x.ann);
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "fired");
  CAF_CHECK_EQUAL(x.counts().timers, 0U);
}

void emit(probe_cluster& x, const std::string& text) {
  must(x.run(x.ann, [=](probe&, context& here) { here.emit(mail{text}); }));
}

} // namespace

// -- timers -----------------------------------------------------------------------------------------------------------

CAF_TEST(a timer wakes a quiescent partition) {
  check_timer([](probe_cluster& x) {
    x.run_for(25s);
    CAF_CHECK(x.is_quiescent(x.first));
  });
}

CAF_TEST(a timer fires after a failover) {
  check_timer([](probe_cluster& x) { x.fail_over(x.ann); });
}

CAF_TEST(a timer fires after a restart of all nodes) {
  check_timer([](probe_cluster& x) {
    for (auto number : x.up())
      x.cut_power(number);
    x.start_all();
  });
}

CAF_TEST(a timer fires at its date or at once if that has passed) {
  probe_cluster x;
  std::chrono::system_clock::time_point date, fired;
  auto tick = x.script_of([&](probe&, context& here) { fired = here.time(); });
  must(x.run(x.ann, [&](probe&, context& here) {
    here.send_at("date", date = here.time() + 30s + 1us, tick);
    here.send_at("past", std::chrono::sys_days::min(), note{"past"});
    here.send_at("never", std::chrono::sys_days::max(), note{"never"});
  }));
  x.fail_over(x.ann);
  x.run_for(1min);
  CAF_CHECK(fired >= date && fired < date + 1s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "past");
}

CAF_TEST(a periodic timer keeps its phase and merges missed ticks until it is cancelled) {
  probe_cluster x;
  std::chrono::milliseconds start{0};
  auto tick = x.script_of([&](probe& self, context& here) {
    if (self.add(std::to_string((here.now() - start) / 1s)) == 5)
      here.cancel("t");
  });
  auto begin = x.now();
  must(x.run(x.ann, [&](probe&, context& here) { start = here.now(), here.send_every("t", 20s, tick); }));
  x.run_for(21s);
  x.fail_over(x.ann);
  x.run_for(begin + 45s - x.now());
  must(x.repair({testing::id_of_actor<probe>(x.ann), repair_kind::suspend}));
  x.run_for(begin + 110'500ms - x.now());
  must(x.repair({testing::id_of_actor<probe>(x.ann), repair_kind::resume}));
  x.run_for(80s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "20 40 110 120 140");
  CAF_CHECK_EQUAL(x.counts().timers, 0U);
}

CAF_TEST(a failing periodic timer continues and is one problem until a tick succeeds) {
  probe_cluster x;
  CAF_CHECK(code_of(x.run(x.ann, [](probe&, context& here) { here.send_every("t", 0s, note{"tick"}); }))
            == status::invalid_argument);
  x.failing.insert("tick");
  must(x.run(x.ann, [](probe&, context& here) { here.send_every("t", 1s, note{"tick"}); }));
  x.run_for(20'500ms);
  auto found = x.problems();
  CAF_REQUIRE_EQUAL(found.size(), 1U);
  CAF_CHECK(found[0].kind == problem_kind::waiting_timer && found[0].attempts == 20 && found[0].reason == "no tick");
  x.failing.clear();
  x.run_for(2s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "tick tick");
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(the retry of a failed tick keeps its id and the next tick) {
  probe_cluster x;
  x.failing.insert("tick");
  std::chrono::milliseconds start{0};
  must(x.run(x.ann, [&](probe&, context& here) {
    start = here.now();
    here.send_every("t", 10s, note{"tick"});
  }));
  x.run_for(11s);
  auto failed = x.problems().at(0);
  CAF_CHECK(failed.time == start + 10s); // the failed tick, not the next
  x.run_for(10s);
  x.failing.clear();
  must(x.retry(failed));
  x.run_for(1s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "tick");
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "tick tick");
}

CAF_TEST(a timer moves in a split) {
  check_timer([](probe_cluster& x) { x.split_at<probe>(x.ann); });
}

CAF_TEST(a timer moves in a merge) {
  check_timer([](probe_cluster& x) { x.merge(x.second, x.first); });
}

CAF_TEST(a timer counts the time in which all nodes are down) {
  probe_cluster x;
  auto due = x.now() + 3h;
  set_timer(x, "t", 3h, "fired");
  for (auto number : x.up())
    x.crash(number);
  x.run_for(3h - 1min);
  x.start_all();
  x.run_for(due + 2s - x.now());
  CAF_REQUIRE_EQUAL(x.runs.size(), 1U);
  CAF_CHECK(x.runs.begin()->second >= due);
}

CAF_TEST(timers fire in the order of their times and not early by the log clock) {
  probe_cluster x;
  must(x.run(x.ann, [&](probe&, context& here) {
    for (auto delay : {3000ms, 0ms, -5ms, 1ms, 700ms})
      here.send_after(std::to_string(delay.count()), delay,
                      x.script_of([delay, due = here.now() + delay](probe& self, context& then) {
                        self.notes.push_back(then.now() < due || then.sender() ? "wrong"
                                                                               : std::to_string(delay / 100ms));
                      }));
    here.send_after("never", std::chrono::milliseconds::max(), note{"never"});
    here.send_after("not even then", std::chrono::hours::max(), note{"never"});
  }));
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "0 0 0 7 30");
  CAF_CHECK_EQUAL(x.counts().timers, 2U);
}

CAF_TEST(a timer replaces one with its name and a cancelled one never fires) {
  probe_cluster x;
  set_timer(x, "later", 1s, "replaced");
  set_timer(x, "later", 4s, "later");
  set_timer(x, "earlier", 8s, "replaced");
  set_timer(x, "earlier", 2s, "earlier");
  set_timer(x, "cancelled", 1s, "cancelled");
  must(x.run(x.ann, [](probe&, context& here) { here.cancel("cancelled"), here.cancel("unknown"); }));
  x.run_for(3s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "earlier");
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "earlier later");
}

CAF_TEST(of two timers that are due together and cancel each other one fires) {
  probe_cluster x;
  auto cancel_all = x.script_of([](probe& self, context& here) {
    self.notes.emplace_back("fired");
    here.cancel("a");
    here.cancel("b");
  });
  must(x.run(x.ann, [&](probe&, context& here) {
    here.send_after("a", 1s, cancel_all);
    here.send_after("b", 1s, cancel_all);
  }));
  x.run_for(5s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "fired");
}

CAF_TEST(a timer sets itself again) {
  probe_cluster x;
  x.script_of([](probe& self, context& here) {
    if (self.add(std::to_string(self.notes.size() + 1)) < 20)
      here.send_after("tick", 500ms, script{0});
  });
  must(x.call<probe>(x.ann, script{0}));
  x.run_for(3s);
  x.fail_over(x.ann);
  x.run_for(20s);
  CAF_CHECK_EQUAL(x.notes(x.ann), numbers(1, 20));
}

CAF_TEST(a thousand timers of one actor fire at the same time) {
  probe_cluster x;
  must(x.run(x.ann, [](probe&, context& here) {
    for (auto i = 0; i < 1000; ++i)
      here.send_after(std::to_string(i), 1s, note{std::to_string(i)});
  }));
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.runs.size(), 1000U);
  CAF_CHECK_EQUAL(x.counts().timers, 0U);
}

CAF_TEST(a timer that fails stays a timer until a retry succeeds) {
  probe_cluster x;
  x.failing = {"fired"};
  set_timer(x, "t", 1s, "fired");
  x.run_for(1min);
  x.fail_over(x.ann);
  x.split_at<probe>(x.ann);
  x.run_for(1min);
  CAF_CHECK_EQUAL(x.runs.size(), 1U);
  CAF_CHECK(x.counts().waiting_timers == 1 && x.counts().dead_letters == 0);
  auto failed = x.problems().at(0);
  must(x.retry(failed));
  x.run_for(1min);
  CAF_CHECK_EQUAL(x.runs.size(), 2U);
  x.failing.clear();
  must(x.retry(failed));
  x.run_for(1s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "fired");
  CAF_CHECK_EQUAL(x.counts().timers, 0U);
  CAF_CHECK(code_of(x.retry(failed)) == status::not_found);
}

CAF_TEST(no retry fires a failed timer that was cancelled or replaced or whose actor was destroyed) {
  const std::vector<std::function<void(probe&, context&)>> endings{
    [](probe&, context& here) { here.cancel("t"); },
    [](probe&, context& here) { here.send_after("t", 24h, note{"fired"}); },
    [](probe&, context& here) { here.destroy(); }};
  for (const auto& ending : endings) {
    probe_cluster x;
    x.failing = {"fired"};
    set_timer(x, "t", 1s, "fired");
    x.run_for(2s);
    auto failed = x.problems().at(0);
    must(x.run(x.ann, ending));
    x.failing.clear();
    CAF_CHECK(x.problems().empty());
    CAF_CHECK(code_of(x.retry(failed)) == status::not_found);
    x.run_for(1min);
    CAF_CHECK_EQUAL(x.notes(x.ann), "");
  }
}

CAF_TEST(an operator purges the timers of one message type) {
  probe_cluster x;
  must(x.run(x.ann, [](probe&, context& here) {
    here.send_after("once", 5s, note{"wrong"});
    here.send_every("periodic", 5s, note{"wrong"});
    here.send_after("other", 5s, parcel{"right"});
  }));
  auto result = must(x.repair({.actor = {"probe", x.ann}, .kind = repair_kind::purge_timers, .message = "note"}));
  CAF_REQUIRE(result.discarded.size() == 2 && !result.has_more);
  CAF_CHECK_EQUAL(result.discarded[1].name + " " + result.discarded[1].message, "periodic note");
  x.run_for(1min);
  CAF_CHECK_EQUAL(x.notes(x.ann), "right");
}

// -- effects ----------------------------------------------------------------------------------------------------------

CAF_TEST(without a fault each effect reaches its handler once with an id of its own) {
  probe_cluster x;
  for (auto i = 0; i < 30; ++i)
    x.call_async<probe>(i % 2 == 0 ? x.ann : x.bob, x.script_of([](probe&, context& here) {
      here.emit(mail{here.name()});
      here.emit(mail{here.name()});
    }));
  x.run_for(1min);
  x.fail_over(x.ann);
  x.run_for(10s);
  std::set<std::string> ids;
  for (const auto& each : x.mails) {
    ids.insert(each.about.id);
    CAF_CHECK(each.about.id.size() == 32 && each.about.actor.name == each.text && each.about.failures == 0);
  }
  CAF_CHECK_EQUAL(x.mails.size(), 60U);
  CAF_CHECK_EQUAL(ids.size(), 60U);
}

CAF_TEST(a failing effect is retried with growing backoff and blocks nothing) {
  probe_cluster x;
  x.failing = {"bad"};
  emit(x, "bad");
  x.run_for(15min);
  auto runs = x.mails;
  CAF_REQUIRE_GREATER(runs.size(), 8U);
  CAF_CHECK_LESS(runs.size(), 18U);
  for (std::size_t i = 2; i < runs.size(); ++i) {
    auto pause = runs[i].time - runs[i - 1].time;
    auto backoff = std::min<std::chrono::milliseconds>(500ms * (1 << (i - 1)), 5min);
    CAF_CHECK(pause >= backoff / 2 && pause <= backoff + 1s);
    CAF_CHECK_EQUAL(runs[i].about.failures, i);
  }
  emit(x, "good");
  x.run_for(100ms);
  CAF_CHECK_EQUAL(std::ranges::count(x.mails, "good", &outside::mail_run::text), 1);
  auto found = x.problems();
  CAF_REQUIRE_EQUAL(found.size(), 1U);
  CAF_CHECK(found[0].kind == problem_kind::failing_effect && found[0].reason.find("no bad") != std::string::npos);
  x.failing.clear();
  must(x.retry(found[0]));
  x.wait_until_idle(3s);
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(an effect keeps its id through a failover and a split and the end of its actor) {
  probe_cluster x;
  x.failing = {"bad"};
  emit(x, "bad");
  x.fail_over(x.ann);
  x.split_at<probe>(x.ann);
  must(x.run(x.ann, [](probe&, context& here) { here.destroy(); }));
  auto failed = x.mails.size();
  x.failing.clear();
  x.wait_until_idle();
  CAF_REQUIRE_GREATER(failed, 0U);
  CAF_CHECK_EQUAL(x.mails.size(), failed + 1);
  for (const auto& each : x.mails)
    CAF_CHECK_EQUAL(each.about.id, x.mails[0].about.id);
}

CAF_TEST(an effect runs again if its leader ends before the confirmation is committed) {
  probe_cluster x;
  auto leader = x.leader_of(x.first);
  x.network->set_faults({.delay_min = 5ms, .delay_max = 5ms});
  x.network->lose([&](const raft_message& message) { return !x.mails.empty() && message.from == raft_id{leader}; });
  emit(x, "twice");
  x.run_for(100ms);
  x.crash(leader);
  x.wait_until_idle();
  CAF_REQUIRE_EQUAL(x.mails.size(), 2U);
  CAF_CHECK_EQUAL(x.mails[0].about.id, x.mails[1].about.id);
}

CAF_TEST(a discarded effect never runs again) {
  probe_cluster x;
  x.failing = {"bad"};
  emit(x, "bad");
  x.run_for(5s);
  must(x.discard(x.problems().at(0)));
  auto before = x.mails.size();
  CAF_CHECK_EQUAL(x.rows_after_retention("a1"), "a1");
  CAF_CHECK_EQUAL(x.mails.size(), before);
}

CAF_TEST(an effect without a handler and a timer with a foreign message fail in the handler) {
  probe_cluster x;
  CAF_CHECK(says(x.run(x.ann, [](probe&, context& here) { here.emit(parcel{"1"}); }), "parcel"));
  CAF_CHECK(says(x.run(x.ann, [](probe&, context& here) { here.send_after("t", 1s, mail{"1"}); }), "mail"));
}
