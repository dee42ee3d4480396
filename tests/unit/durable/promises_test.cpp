/// A promise has one result, which belongs to its request.
#define CAF_SUITE durable_promises

#include "tests/unit/durable/inspected_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "examples/starter/invoice.hpp"
#include "tests/support/text.hpp"

namespace promises_test {

using namespace durable_test;

/// Starts a workflow.
struct start {
  std::int64_t id = 0;
  std::string padding = {};
};
KOMMANDER_FIELDS(start, id, padding)

/// Runs `next_action`.
struct act {};
KOMMANDER_FIELDS(act)

/// Runs `next_start`.
struct start_badly {};
KOMMANDER_FIELDS(start_badly)

/// Runs `next_read`.
struct look {};
KOMMANDER_FIELDS(look)

struct get_log {};
KOMMANDER_FIELDS(get_log)

struct job {};
KOMMANDER_FIELDS(job)

struct desk;
using text_promise = promise<std::string>;

std::function<void(desk&, context&)> next_action;
std::function<text_promise(desk&, context&)> next_start;
std::function<void(const desk&)> next_read;
std::function<void(desk&, const outcome_of<job, std::string>&)> next_outcome;

struct desk {
  std::map<std::int64_t, text_promise> open;
  std::string log;

  text_promise on(const start& request, context& here) {
    open[request.id] = here.make_promise<std::string>();
    return open[request.id];
  }

  text_promise on(const start_badly&, context& here) {
    log += "started;";
    return next_start(*this, here);
  }

  void on(const act&, context& here) {
    next_action(*this, here);
  }

  void on(const look&) const {
    next_read(*this);
  }

  std::string on(const get_log&) const {
    return log;
  }

  void on(const outcome_of<start, std::string>& result) {
    if (result.ok())
      log += result.value();
    else if (result.is_unknown())
      log += "unknown";
    else
      log += result.reason() + (result.is_applied() ? " (applied)" : "");
    log += ";";
  }

  void on(const outcome_of<job, std::string>& result) {
    next_outcome(*this, result);
  }
};
KOMMANDER_FIELDS(desk, open, log)
KOMMANDER_DURABLE(desk, start, start_badly, act, look, get_log)

durable_options desk_options() {
  durable_options options{.key_retention = 10s};
  options.on_effect<job>([](const job&, const effect_info&) { return std::string{"done"}; });
  return options;
}

struct desks {
  using response = testing::pending_ptr<failure_or<std::string>>;

  response begin(std::int64_t id, std::optional<std::string> key = {}) {
    auto open = x.call_async<desk>("d", start{id}, {.key = std::move(key), .wait = 1h});
    x.run_for(1s);
    return open;
  }

  failure_or<std::string> retry(std::int64_t id, std::string key) {
    return x.call<desk>("d", start{id}, {.key = std::move(key), .wait = 0s});
  }

  void run(std::function<void(desk&, context&)> action, const std::string& name = "d") {
    next_action = std::move(action);
    must(x.call<desk>(name, act{}));
  }

  void deliver(std::int64_t id, const std::string& text) {
    run([=](desk& self, context&) { self.open.at(id).deliver(text); });
  }

  void ask(const std::string& asker, const std::string& callee, std::int64_t first, std::int64_t count = 1,
           std::size_t padding = 0) {
    run(
      [=](desk&, context& here) {
        for (auto id = first; id < first + count; ++id)
          here.ask<desk>(callee, start{id, std::string(padding, ' ')});
      },
      asker);
  }

  std::string log_of(const std::string& name) {
    x.run_for(2s);
    x.wait_until_idle();
    return must(x.call<desk>(name, get_log{}));
  }

  type_counts counts() {
    x.run_for(5s); // the audit follows within a few seconds
    return x.await(x.ask<actor_counts>(x.client().inspector(), count_actors{})).types.at(0);
  }

  inspected_cluster x{testing::release_of<desk>(desk_options()), {.partitions = 2}};
};

CAF_TEST(a retry gets its own rejection after another caller has paid the invoice) {
  using billing::invoice, billing::pay;
  auto placeholder = [](const billing::charge&, const effect_info&) { return std::string{}; };
  testing::durable_cluster<invoice> x{{}, billing::make_options(placeholder)};
  x.script<billing::charge, std::string>().reject("declined").complete("receipt of bob");
  auto pay_as_ann = [&] { return x.call<invoice>("1", pay{"expired", 500}, {.key = "first"}); };
  CAF_CHECK(code_of(pay_as_ann()) == status::workflow_failed);
  CAF_CHECK_EQUAL(must(x.call<invoice>("1", pay{"visa", 1})), "receipt of bob");
  auto again = pay_as_ann();
  CAF_CHECK(code_of(again) == status::workflow_failed && says(again, "declined"));
}

CAF_TEST_FIXTURE_SCOPE(promise_tests, desks)

CAF_TEST(a result is written once and outlives its actor and its partition) {
  auto first = begin(1, "one");
  auto second = begin(2);
  x.cut_power(x.leader_of<desk>("d"));
  run([](desk& self, context& here) {
    auto copy = self.open.at(1);
    copy.deliver("first");
    CAF_CHECK(!self.open.at(1).pending() && self.open.at(2).pending());
    self.open.at(1).reject("too late");
    here.destroy();
    self.open.at(2).deliver("second");
  });
  CAF_CHECK(must(x.await(first)) == "first" && must(x.await(second)) == "second");
  x.start_all();
  x.split_at<desk>("d");
  begin(1, "of the successor");
  deliver(1, "other");
  CAF_CHECK_EQUAL(must(retry(1, "one")), "first");
  x.check_replicas();
}

CAF_TEST(a rollback also undoes a delivery) {
  auto open = begin(1);
  next_action = [](desk& self, context&) {
    self.open.at(1).deliver("undone");
    throw rejection{"no"};
  };
  CAF_CHECK(code_of(x.call<desk>("d", act{})) == status::rejected);
  deliver(1, "kept");
  CAF_CHECK_EQUAL(must(x.await(open)), "kept");
}

CAF_TEST(a late failure says that the request was applied) {
  auto rejected = begin(1, "one");
  auto abandoned = begin(2);
  ask("asker", "d", 3, 2);
  x.wait_until_idle();
  run([](desk& self, context&) {
    for (auto& [id, each] : self.open)
      id % 2 == 1 ? each.reject("sold out") : each.abandon("no idea");
  });
  for (const auto& result : {x.await(rejected), retry(1, "one")})
    CAF_CHECK(code_of(result) == status::workflow_failed && result.error().message == "sold out");
  CAF_CHECK(code_of(x.await(abandoned)) == status::broken_promise);
  CAF_CHECK_EQUAL(log_of("asker"), "sold out (applied);unknown;");
}

CAF_TEST(a promise that is overwritten or erased or destroyed or repaired away is broken) {
  auto check_broken = [&](const char* cause, const std::function<void()>& drop) {
    auto key = std::to_string(x.now().count());
    auto open = begin(1, key);
    drop();
    for (const auto& result : {x.await(open), retry(1, key)})
      CAF_CHECK(code_of(result) == status::broken_promise && says(result, cause));
  };
  check_broken("was destroyed", [&] { run([](desk&, context& here) { here.destroy(); }); });
  check_broken("was destroyed", [&] { must(x.repair({{"desk", "d"}, repair_kind::destroy})); });
  check_broken("has dropped", [&] { run([](desk& self, context&) { self.open.clear(); }); });
  check_broken("has dropped", [&] {
    auto version = x.await(x.ask<actor_details>(x.client().inspector(), show_actor{{"desk", "d"}})).version;
    must(x.repair({.actor = {"desk", "d"}, .kind = repair_kind::set, .content = R"({"open":{}})", .version = version}));
  });
  response successor;
  check_broken("has dropped", [&] { successor = begin(1); });
  deliver(1, "mine");
  CAF_CHECK_EQUAL(must(x.await(successor)), "mine");
  CAF_CHECK_EQUAL(counts().promises, 0U);
}

CAF_TEST(destroy breaks more promises than one commit can hold) {
  constexpr std::size_t askers = 12;
  for (std::size_t i = 0; i < askers; ++i)
    ask("asker", "d", static_cast<std::int64_t>(i), 1, durable_message_bytes_max - 100);
  x.wait_until_idle();
  run([](desk&, context& here) { here.destroy(); });
  CAF_CHECK_EQUAL(log_of("asker").size(), askers * std::string{"unknown;"}.size());
  CAF_CHECK_EQUAL(x.rows_after_retention("a1"), "a1");
}

CAF_TEST(a key lasts as long as its workflow and then for its retention) {
  CAF_CHECK(code_of(retry(1, "key")) == status::accepted);
  x.run_for(200s);
  CAF_CHECK(code_of(retry(1, "key")) == status::accepted && counts().promises == 1);
  deliver(1, "first");
  x.run_for(9s);
  CAF_CHECK_EQUAL(must(retry(1, "key")), "first");
  CAF_CHECK_EQUAL(x.rows_after_retention("a1"), "a1");
  CAF_CHECK(code_of(retry(1, "key")) == status::accepted);

  run([](desk&, context& here) { here.destroy(); });
  auto unkeyed = begin(2);
  deliver(2, "second");
  x.run_for(59min);
  CAF_CHECK_EQUAL(x.rows_text(), "a1 j1");
  CAF_CHECK_EQUAL(x.rows_after_retention("a1"), "a1");
}

CAF_TEST(a promise that nobody awaits leaves no result) {
  run([](desk&, context& here) {
    here.send<desk>("d", start{1});
    here.send_after("timer", 1s, start{2});
  });
  CAF_CHECK_EQUAL(counts().promises, 2U);
  run([](desk& self, context&) {
    self.open.at(1).reject("no bounce");
    self.open.clear();
  });
  CAF_CHECK_EQUAL(log_of("d"), "");
  CAF_CHECK(!x.rows().contains(row_kind::result) && !x.rows().contains(row_kind::promise) && x.problems().empty());
}

CAF_TEST(a handler may settle its own promise at once) {
  next_start = [](desk&, context& here) {
    auto made = here.make_promise<std::string>();
    made.deliver("at once");
    return made;
  };
  CAF_CHECK_EQUAL(must(x.call<desk>("d", start_badly{})), "at once");
  next_start = [](desk&, context& here) {
    auto made = here.make_promise<std::string>();
    made.reject("failed");
    return made;
  };
  for (int i = 0; i < 2; ++i)
    CAF_CHECK(code_of(x.call<desk>("d", start_badly{}, {.key = "key"})) == status::workflow_failed);
  CAF_CHECK_EQUAL(log_of("d"), "started;started;");
}

CAF_TEST(a misused promise fails its handler) {
  auto earlier = begin(1);
  auto fails = [&](const char* words, decltype(next_start) mistake) {
    next_start = std::move(mistake);
    auto result = x.call<desk>("d", start_badly{});
    return code_of(result) == status::handler_failed && says(result, words);
  };
  CAF_CHECK(fails("belongs to one request", [](desk& self, context&) { return self.open.at(1); }));
  CAF_CHECK(fails("belongs to one request", [](desk&, context&) { return text_promise{}; }));
  CAF_CHECK(fails("nothing can settle", [](desk&, context& here) { return here.make_promise<std::string>(); }));
  CAF_CHECK(fails("nothing can settle", [](desk& self, context& here) {
    here.destroy();
    return self.open[2] = here.make_promise<std::string>();
  }));
  CAF_CHECK(fails("called twice", [](desk& self, context& here) {
    self.open[2] = here.make_promise<std::string>();
    return self.open[3] = here.make_promise<std::string>();
  }));
  next_action = [](desk& self, context& here) { self.open[2] = here.make_promise<std::string>(); };
  CAF_CHECK(says(x.call<desk>("d", act{}), "did not return it"));
  next_action = [](desk& self, context&) { self.open.at(1).deliver(std::string(durable_message_bytes_max, ' ')); };
  CAF_CHECK(code_of(x.call<desk>("d", act{})) == status::payload_too_large);
  next_read = [](const desk& self) { text_promise{self.open.at(1)}.deliver("by a read"); };
  CAF_CHECK(says(x.call<desk>("d", look{}), "a const handler cannot settle"));
  deliver(1, "intact");
  CAF_CHECK(must(x.await(earlier)) == "intact" && log_of("d").empty());
}

CAF_TEST(at the limit of promises an ask waits and a request is not applied) {
  constexpr std::int64_t limit = pending_promises_max;
  ask("asker", "d", 0, limit + 1);
  x.run_for(10s);
  CAF_CHECK(test::contains(x.problems().at(0).reason, "limit of 4096 pending promises"));
  CAF_CHECK(code_of(retry(-1, "key")) == status::proposal_queue_full);
  deliver(0, "first");
  CAF_CHECK_EQUAL(log_of("asker"), "first;");
  deliver(limit, "last");
  CAF_CHECK(code_of(retry(-1, "key")) == status::accepted);
  CAF_CHECK_EQUAL(log_of("asker"), "first;last;");

  run([](desk&, context& here) { here.send_after("timer", 1s, start{-2}); });
  x.run_for(3s);
  CAF_CHECK(x.problems().at(0).kind == problem_kind::waiting_timer);
  deliver(1, "makes space");
  x.run_for(30s);
  CAF_CHECK(x.problems().empty() && x.counts().promises == pending_promises_max);
}

CAF_TEST(a caller is told of the dead letter or failed timer that blocks its workflow) {
  auto open = begin(1, "key");
  next_outcome = [](desk&, const auto&) { throw std::runtime_error{"a secret"}; };
  run([](desk&, context& here) { here.emit(job{}); });
  for (const auto& result : {x.await(open), retry(1, "key")})
    CAF_CHECK(code_of(result) == status::accepted
              && says(result, "is probably blocked by the dead letter completed<job>") && !says(result, "secret"));
  next_outcome = [](desk& self, const auto& result) { self.open.at(1).deliver(result); };
  must(x.retry(x.problems().at(0)));
  CAF_CHECK_EQUAL(must(retry(1, "key")), "done");

  auto timed = x.call_async<desk>("d", start{2}, {.wait = 10s});
  run([](desk&, context& here) { here.send_after("timer", 3s, act{}); });
  next_action = [](desk&, context&) { throw std::runtime_error{"a bug"}; };
  CAF_CHECK(says(x.await(timed), "may be blocked by the failed timer act"));
}

CAF_TEST(the dead letter of a predecessor blocks no workflow) {
  x.script<job, std::string>().complete("late", 3s);
  run([](desk&, context& here) { here.emit(job{}); });
  run([](desk&, context& here) { here.destroy(); });
  auto open = begin(1);
  x.run_for(5s);
  CAF_CHECK(x.problems().size() == 1 && !open->done());
}

CAF_TEST(workflows that wait for each other show in the counts and metrics) {
  auto before = counts();
  CAF_CHECK(before.asks + before.promises == 0 && !before.oldest_ask && !before.oldest_promise);
  ask("ann", "bob", 1);
  x.run_for(2min);
  ask("bob", "ann", 2);
  x.split_at<desk>("ann");
  auto stuck = counts();
  CAF_REQUIRE(stuck.asks == 2 && stuck.promises == 2 && stuck.oldest_ask && stuck.oldest_promise);
  CAF_CHECK(stuck.oldest_ask->actor == "ann" && stuck.oldest_ask->peer.value().name == "bob");
  CAF_CHECK(stuck.oldest_promise->actor == "bob" && stuck.oldest_promise->message == "start");
  auto metrics = must(x.call(x.leader_of<desk>("ann"), get_metrics{})).text;
  constexpr std::string_view gauge = "workflow_oldest_ask_seconds{type=\"desk\"} ";
  CAF_CHECK(std::stod(metrics.substr(metrics.find(gauge) + gauge.size())) >= 120);
  auto shown = x.await(x.ask<actor_details>(x.client().inspector(), show_actor{{"desk", "bob"}, "promises"}));
  const auto& item = shown.sections.at(0).items.at(0);
  CAF_CHECK(item.peer.value().name == "ann" && item.message == "start" && item.problem.empty());
  CAF_CHECK(x.problems().empty());

  run([](desk& self, context&) { self.open.at(1).deliver("done"); }, "bob");
  auto rest = counts();
  CAF_CHECK(rest.asks == 1 && rest.oldest_ask.value().actor == "bob" && rest.oldest_promise.value().actor == "ann");
}

CAF_TEST_FIXTURE_SCOPE_END()

/// The name of a type selects its range of the index.
CAF_TEST(the oldest promise is found whatever the name of its type) {
  testing::durable_release code{.types = {}, .options = desk_options()};
  for (int i = 0; i < 32; ++i) {
    code.types.push_back(detail::describe_all<desk>().at(0));
    code.types.back().name = "desk" + std::to_string(i);
  }
  testing::basic_durable_cluster x{code, {.nodes = 1}};
  for (const auto* name : {"older", "newer"}) {
    for (const auto& type : code.types)
      x.call_packed({type.name, name}, detail::pack(start{}), {.wait = 0s}, [](const auto&) {});
    x.run_for(5s);
  }
  for (const auto& each : x.await(x.ask<actor_counts>(x.client().inspector(), count_actors{})).types)
    CAF_CHECK(each.promises == 2 && each.oldest_promise && each.oldest_promise->actor == "older");
}

// -- without a cluster ------------------------------------------------------------------------------------------------

CAF_TEST(the handler of an outcome fails unless it has checked how the call has ended) {
  using result_type = outcome_of<job, std::string>;
  // Returns a letter for each of a success, a rejection and an unknown outcome that the handler may take.
  auto accepted_by = [](decltype(next_outcome) handler, bool has_promise = false) {
    next_outcome = std::move(handler);
    std::string accepted;
    for (auto kind : {'s', 'r', 'u'}) {
      testing::standalone_actor<desk> alone;
      if (has_promise)
        std::ignore = alone.call(start{1});
      next_action = [](desk&, context& here) { here.emit(job{}); };
      must(alone.call(act{}));
      auto ended = kind == 's'   ? alone.complete<job>("value")
                   : kind == 'r' ? alone.reject<job>("no")
                                 : alone.give_up<job>();
      accepted += ended ? std::string{kind} : "";
    }
    return accepted;
  };
  CAF_CHECK_EQUAL(accepted_by([](desk&, const result_type&) {}), "");
  CAF_CHECK_EQUAL(accepted_by([](desk& self, const result_type& x) { self.log = x.reason(); }), "");
  CAF_CHECK_EQUAL(accepted_by([](desk& self, const result_type& x) { self.log = x.value(); }), "s");
  CAF_CHECK_EQUAL(accepted_by([](desk&, const result_type& x) { std::ignore = x.ok(); }), "sr");
  CAF_CHECK_EQUAL(accepted_by([](desk&, const result_type& x) { std::ignore = x.is_rejected(); }), "sr");
  CAF_CHECK_EQUAL(accepted_by([](desk&, const result_type& x) { std::ignore = x.is_unknown(); }), "su");
  CAF_CHECK_EQUAL(accepted_by([](desk&, const result_type& x) { std::ignore = x.ok() || x.is_unknown(); }), "sru");
  CAF_CHECK_EQUAL(accepted_by([](desk&, const result_type& x) { x.ignore(); }), "sru");
  auto pass_on = [](desk& self, const result_type& x) { self.open[1].deliver(x); };
  CAF_CHECK_EQUAL(accepted_by(pass_on, true), "sru");
  CAF_CHECK_EQUAL(accepted_by(pass_on, false), ""); // nobody would learn of it
}

CAF_TEST(a lone actor delivers and breaks promises like a cluster) {
  testing::standalone_actor<desk> alone;
  auto kept = alone.call_async(start{1});
  auto dropped = alone.call_async(start{2});
  CAF_CHECK(code_of(alone.call(start{3})) == status::accepted && !kept->done() && alone.state().open.at(1).pending());
  next_action = [](desk& self, context& here) {
    self.open.at(1).deliver("kept");
    here.destroy();
  };
  must(alone.call(act{}));
  CAF_CHECK(must(kept->value.value()) == "kept" && code_of(dropped->value.value()) == status::broken_promise);
}

struct carrier {
  std::optional<promise<>> inner;
};
KOMMANDER_FIELDS(carrier, inner)

struct with_table {
  table<int, carrier> rows;

  void on(const act&) {}
};
KOMMANDER_FIELDS(with_table, rows)
KOMMANDER_DURABLE(with_table, act)

struct with_message {
  carrier own;

  void on(const carrier&) {}
};
KOMMANDER_FIELDS(with_message, own)
KOMMANDER_DURABLE(with_message, carrier)

CAF_TEST(a promise outside the state fails the start) {
  auto error_of_start = []<class T>(std::type_identity<T>) -> std::string {
    try {
      testing::durable_cluster<T> x{{.nodes = 1}};
    } catch (const std::exception& error) {
      return error.what();
    }
    return {};
  };
  CAF_CHECK(test::contains(error_of_start(std::type_identity<with_table>{}), "has a promise in a table"));
  CAF_CHECK(test::contains(error_of_start(std::type_identity<with_message>{}), "carrier has a promise in its request"));
}

} // namespace promises_test
