/// An ask ends in exactly one outcome, which reaches only the actor that asked.
#define CAF_SUITE durable_asks

#include "tests/unit/durable/inspected_cluster.hpp"

#include <caf/test/unit_test.hpp>

namespace asks_test {

using namespace durable_test;

// clang-format off
struct add { std::int64_t amount = 0; };                       KOMMANDER_FIELDS(add, amount)
struct reach { std::int64_t goal = 0; std::uint32_t pad = 0; }; KOMMANDER_FIELDS(reach, goal, pad)
struct enter { std::int64_t goal = 0; };                       KOMMANDER_FIELDS(enter, goal)
struct finish {};                                              KOMMANDER_FIELDS(finish)
struct act {};                                                 KOMMANDER_FIELDS(act)
struct get_log {};                                             KOMMANDER_FIELDS(get_log)
// clang-format on

struct switches {
  std::function<void(context&)> action;
  bool fails_outcome = false, fails_read = false;
} control;

struct counter {
  std::int64_t total = 0;
  std::vector<std::pair<std::int64_t, promise<std::string>>> visitors; ///< With their goals.

  std::int64_t on(const add& x) {
    total += x.amount;
    if (x.amount == -1)
      throw rejection{"negative"};
    if (x.amount == -2)
      throw not_yet{}; // a bug, because this is no read
    for (auto& [goal, departure] : visitors)
      if (total >= goal)
        total == 13 ? departure.reject("unlucky") : departure.deliver(std::to_string(total));
    return total;
  }

  std::string on(const reach& x) const {
    if (control.fails_read)
      throw std::out_of_range{"read"};
    if (total < x.goal)
      throw not_yet{};
    if (total == 13)
      throw rejection{"unlucky"};
    return std::to_string(total) + std::string(x.pad, ' ');
  }

  auto on(const enter& x, context& here) {
    visitors.emplace_back(x.goal, here.make_promise<std::string>());
    on(add{1});
    return visitors.back().second;
  }

  void on(const act&, context& here) {
    control.action(here);
  }

  void on(const finish&, context& here) {
    here.destroy();
  }
};
KOMMANDER_FIELDS(counter, total, visitors)
KOMMANDER_DURABLE(counter, add, reach, enter, act, finish)

struct asker {
  std::string log;

  void record(const std::string& text) {
    log += text + ";";
    if (control.fails_outcome)
      throw std::out_of_range{"outcome"};
  }

  void on(const act&, context& here) {
    control.action(here);
  }

  void on(const finish&, context& here) {
    here.destroy();
  }

  std::string on(const get_log&) const {
    return log;
  }

  void on(const outcome_of<add, std::int64_t>& x, context& here) {
    if (x.ok())
      record(here.sender()->name + "+" + std::to_string(x.message.amount) + "=" + std::to_string(x.value()));
    else if (x.is_unknown())
      record(here.sender()->name + "+" + std::to_string(x.message.amount) + "?");
    else
      record(x.is_bug() ? "bug" : x.reason());
  }

  void on(const outcome_of<reach>& x) {
    record(x.ok() ? "reached" : "unreached");
  }

  void on(const outcome_of<enter, std::string>& x) {
    if (x.ok())
      record("left at " + x.value());
    else
      record(x.is_unknown() ? "unknown" : x.reason());
  }
};
KOMMANDER_FIELDS(asker, log)
KOMMANDER_DURABLE(asker, act, finish, get_log)

namespace older {

struct asker {
  std::string log;

  // clang-format off
  void on(const act&) {}
  void on(const finish&) {}
  std::string on(const get_log&) const { return log; }
  // clang-format on
};
KOMMANDER_FIELDS(asker, log)
KOMMANDER_DURABLE(asker, act, finish, get_log)

} // namespace older

struct ask_fixture {
  ask_fixture() {
    control = {};
  }

  template <class Message>
  void start(Message message, std::size_t times = 1) {
    control.action = [=](context& here) {
      for (std::size_t i = 0; i < times; ++i)
        here.ask<counter>("c", message);
    };
    must(x.call<asker>("a", act{}));
  }

  std::string log() {
    x.run_for(2s);
    x.wait_until_idle();
    return must(x.call<asker>("a", get_log{}));
  }

  std::int64_t raise(std::int64_t amount) {
    return must(x.call<counter>("c", add{amount}));
  }

  actor_problem dead_letter() {
    x.wait_until_idle();
    auto found = x.problems();
    CAF_REQUIRE(found.size() == 1 && found[0].kind == problem_kind::dead_letter);
    return found[0];
  }

  template <class T>
  void fail_over(const std::string& name) {
    x.cut_power(x.leader_of<T>(name));
    x.leader_of<T>(name);
    x.start_all();
  }

  inspected_cluster x{testing::release_of<asker, counter>(), {.partitions = 2}};
};

CAF_TEST_FIXTURE_SCOPE(ask_tests, ask_fixture)

CAF_TEST(each ask has one outcome through failovers and splits) {
  x.network->set_faults({0.02, 0.1, 0.2, 0ms, 20ms});
  start(add{1});
  fail_over<asker>("a");
  start(add{-1});
  fail_over<counter>("c");
  start(add{-2});
  x.split_at<asker>("a");
  start(add{2}, 2);
  x.split_at<counter>("c");
  CAF_CHECK_EQUAL(log(), "c+1=1;negative;bug;c+2=3;c+2=5;");
  CAF_CHECK(x.problems().empty());
  x.check_replicas();
}

CAF_TEST(an ask fails at once in an actor without a handler for its outcome) {
  control.action = [](context& here) { here.ask<counter>("c", add{1}); };
  auto result = x.call<counter>("other", act{});
  CAF_REQUIRE(code_of(result) == status::handler_failed);
  CAF_CHECK(result.error().message.find("outcome_of<add, Value>&) in counter") != std::string::npos);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(raise(0), 0);
}

CAF_TEST(the retry of a failed outcome handler does not repeat the request) {
  control.fails_outcome = true;
  start(add{5});
  CAF_CHECK_EQUAL(dead_letter().message, "completed<add>");
  CAF_CHECK(code_of(x.retry(dead_letter())) == status::handler_failed); // and it is kept
  control.fails_outcome = false;
  must(x.retry(dead_letter()));
  CAF_CHECK_EQUAL(log(), "c+5=5;");
  CAF_CHECK_EQUAL(raise(0), 5);
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(both actors show an open ask) {
  auto items = [&](const show_actor& request) {
    x.run_for(2s);
    auto shown = x.ask<actor_details>(x.client().inspector(), request);
    x.wait_until([&] { return shown->done(); }, "the inspector responds");
    return shown->value.value().sections.at(0).items;
  };
  start(reach{1}); // a read, so the counter has no state
  auto open = items({{"asker", "a"}, "asks"}).at(0), waiting = items({{"counter", "c"}, "waiting_asks"}).at(0);
  CAF_CHECK(open.peer.value().name == "c" && open.message == "reach" && open.time > 0ms && open.time == waiting.time);
  CAF_CHECK(waiting.peer.value().name == "a" && waiting.status == "waits for reach");
  CAF_CHECK_EQUAL(waiting.content, R"({"goal":1,"pad":0})");
  raise(1);
  CAF_CHECK((items({{"asker", "a"}, "asks"}).empty() && items({{"counter", "c"}, "waiting_asks"}).empty()));
}

CAF_TEST(an outcome never reaches the successor of a destroyed actor) {
  start(enter{3});
  must(x.call<asker>("a", finish{}));
  x.run_for(3min); // the record expires, so the successor's numbering starts over
  start(enter{4});
  x.wait_until_idle();
  raise(1);
  CAF_CHECK(dead_letter().reason.find("destroyed") != std::string::npos);
  CAF_CHECK(code_of(x.retry(dead_letter())) == status::invalid_argument);
  CAF_CHECK_EQUAL(log(), "");
  raise(1);
  CAF_CHECK_EQUAL(log(), "left at 4;");
}

CAF_TEST(a destroyed asker cancels its reads and its successor gets none of them) {
  start(reach{1}, 1200);
  x.wait_until_idle();
  control.action = [](context& here) {
    here.ask<counter>("c", reach{0}); // its outcome crosses its cancellation
    here.destroy();
  };
  must(x.call<asker>("a", act{}));
  start(reach{2});
  CAF_CHECK_EQUAL(log(), "");
  CAF_CHECK(x.rows()[row_kind::waiting_ask] == 1);
  raise(1);
  CAF_CHECK_EQUAL(log(), "");
  raise(1);
  CAF_CHECK_EQUAL(log(), "reached;");
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(a purged or deleted ask ends as unknown) {
  must(x.repair({testing::id_of_actor<counter>("c"), repair_kind::suspend}));
  for (auto amount : {1, 2, 3})
    start(add{amount});
  x.run_for(5s);
  auto waiting = x.problems().at(0);
  CAF_REQUIRE(waiting.kind == problem_kind::waiting_message);
  must(x.discard(waiting));
  must(x.repair({.actor = testing::id_of_actor<asker>("a"), .kind = repair_kind::purge, .limit = 1}));
  x.run_for(1s);
  must(x.repair({testing::id_of_actor<counter>("c"), repair_kind::resume}));
  CAF_CHECK_EQUAL(log(), "c+1?;c+2?;c+3=3;");
  CAF_CHECK(x.problems().empty() && x.counts().asks == 0);
}

CAF_TEST(an outcome waits for a release that handles it) {
  start(reach{1});
  x.install(testing::release_of<older::asker, counter>());
  raise(1);
  x.run_for(10s);
  auto found = x.problems();
  CAF_CHECK(found.size() == 1 && found[0].kind == problem_kind::waiting_message);
  x.install(testing::release_of<asker, counter>());
  CAF_CHECK_EQUAL(log(), "reached;");
}

CAF_TEST(an asked workflow responds at its end and blocks no later message) {
  start(enter{5});
  start(enter{13});
  start(add{1});
  CAF_CHECK_EQUAL(log(), "c+1=3;");
  fail_over<counter>("c");
  x.split_at<counter>("c");
  raise(2);
  raise(8);
  raise(1);
  start(enter{0});
  CAF_CHECK_EQUAL(log(), "c+1=3;left at 5;unlucky;left at 15;");
}

CAF_TEST(a waiting ask sees a result that the same batch destroys) {
  control.action = [](context& here) {
    here.ask<counter>("c", reach{5});
    here.ask<counter>("c", enter{5});
    for (std::size_t i = 0; i < 5; ++i)
      here.ask<counter>("c", enter{0});
    here.send<counter>("c", finish{});
  };
  must(x.call<asker>("a", act{}));
  CAF_CHECK_EQUAL(log(), "left at 2;left at 3;left at 4;left at 5;reached;left at 5;left at 6;");
}

CAF_TEST(a bug in a waiting read rejects its ask) {
  start(reach{1});
  x.wait_until_idle();
  control.fails_read = true;
  raise(1);
  CAF_CHECK_EQUAL(log(), "unreached;");
}

CAF_TEST(a waiting read that cannot run is retried without a further change) {
  auto callee = testing::id_of_actor<counter>("c");
  start(reach{1});
  x.wait_until_idle();
  must(x.repair({callee, repair_kind::suspend}));
  must(x.repair({.actor = callee,
                 .kind = repair_kind::send,
                 .message = "add",
                 .content = R"({"amount":1})",
                 .key = "k",
                 .force = true}));
  CAF_CHECK_EQUAL(log(), "");
  must(x.repair({callee, repair_kind::resume}));
  x.run_for(10s);
  CAF_CHECK_EQUAL(log(), "reached;");
}

CAF_TEST(destroying the receiver ends its waiting asks) {
  start(enter{5});
  start(reach{5});
  x.wait_until_idle();
  must(x.call<counter>("c", finish{}));
  x.run_for(1s);
  start(reach{5});
  x.wait_until_idle();
  must(x.repair({testing::id_of_actor<counter>("c"), repair_kind::destroy}));
  raise(5);
  CAF_CHECK_EQUAL(log(), "unreached;unknown;unreached;");
}

CAF_TEST(any number of asks can wait and their results may fill several commits) {
  start(reach{1, 20'000}, 400);
  start(reach{2}, 1000);
  start(enter{0});
  const std::string reached = "reached;";
  auto size = log().size();
  CAF_CHECK_EQUAL(size, std::string{"left at 1;"}.size() + 400 * reached.size());
  raise(1);
  CAF_CHECK_EQUAL(log().size(), size + 1000 * reached.size());
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(a change during a long recheck is seen by the asks that it has passed) {
  start(reach{2});
  start(reach{1'000'000}, 1500);
  start(reach{2});
  x.wait_until_idle();
  control.action = [](context& here) {
    for (auto i = 0; i < 2; ++i)
      here.send<counter>("c", add{1});
  };
  must(x.call<asker>("a", act{}));
  CAF_CHECK_EQUAL(log(), "reached;reached;");
}

CAF_TEST_FIXTURE_SCOPE_END()

} // namespace asks_test
