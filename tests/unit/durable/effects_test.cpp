/// Effects end in exactly one outcome, and follow their policy.
#define CAF_SUITE durable_effects

#include "tests/support/text.hpp"
#include "tests/unit/durable/inspected_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include <cmath>
#include <set>

using namespace durable_test;

namespace {

struct bill {
  std::string text;
};
KOMMANDER_FIELDS(bill, text)

/// Has no outcome handlers.
struct fax {
  std::string text;
};
KOMMANDER_FIELDS(fax, text)

struct act {};
KOMMANDER_FIELDS(act)

struct history {};
KOMMANDER_FIELDS(history)

std::function<void(context&)> next_action;
bool rejects_receipts = false;

struct payer {
  std::string seen;

  static inline std::size_t completions = 0; ///< Includes uncommitted ones.

  void on(const act&, context& here) {
    next_action(here);
  }

  [[nodiscard]] std::string on(const history&) const {
    return seen;
  }

  void on(const outcome_of<bill, std::string>& x) {
    if (!x.ok()) {
      seen += x.message.text + (x.is_unknown() ? "?" : "!" + x.reason()) + ";";
      return;
    }
    ++completions;
    if (rejects_receipts)
      throw rejection{"not now"};
    seen += x.message.text + "=" + x.value() + ";";
  }
};
KOMMANDER_FIELDS(payer, seen)
KOMMANDER_DURABLE(payer, act, history)

/// The release before `bill` had a result.
struct old_payer {
  std::string seen;

  void on(const act&, context& here) {
    next_action(here);
  }

  [[nodiscard]] std::string on(const history&) const {
    return seen;
  }
};
KOMMANDER_FIELDS_AS(old_payer, "payer", seen)
KOMMANDER_DURABLE(old_payer, act, history)

/// Records each attempt, and responds only when told to.
struct provider {
  struct attempt {
    std::string text;
    effect_info info;
    detail::effect_callback end;
  };

  template <class Result = std::string>
  durable_options options_with(const effect_policy& policy) {
    durable_options result{.effects = {{"bill", detail::describe_effect<bill, Result>(policy)},
                                       {"fax", detail::describe_effect<fax, void>(policy)}}};
    for (auto& each : result.effects)
      each.second.start = [this](auto*, const bytes& payload, const effect_info& info, detail::effect_callback end) {
        attempts.push_back({must(decode<bill>(payload)).text, info, std::move(end)});
        if (ends_at_once)
          attempts.back().end(bytes{});
      };
    return result;
  }

  [[nodiscard]] std::string started() const {
    std::string text;
    for (const auto& each : attempts)
      text += each.text;
    return text;
  }

  std::vector<attempt> attempts;
  bool ends_at_once = false;
};

const bytes paid = encode(std::string{"ok"});
const failure outage{status::errored, "down"}, declined{status::rejected, "no"};

struct billing : provider, inspected_cluster {
  explicit billing(const effect_policy& policy = {})
    : inspected_cluster{testing::release_of<payer>(options_with(policy))} {}

  explicit billing(const std::function<testing::durable_release(provider&)>& make) : inspected_cluster{make(*this)} {}

  failure_or<done> run(std::function<void(context&)> action, const std::string& name = "ann") {
    next_action = std::move(action);
    auto result = call<payer>(name, act{});
    run_for(100ms);
    return result;
  }

  /// Emits a bill for each letter.
  void emit(const std::string& letters, bool is_named = false) {
    must(run([&](context& here) {
      for (auto each : letters)
        is_named ? here.emit(std::string{each}, bill{{each}}) : here.emit(bill{{each}});
    }));
  }

  void respond(std::size_t number, failure_or<bytes> result) {
    attempts.at(number).end(std::move(result));
    run_for(100ms);
  }

  std::string seen() {
    return must(call<payer>("ann", history{}));
  }

  std::uint64_t entries() {
    return status_of(leader_of<payer>("ann"), partition_of<payer>("ann")).last.value();
  }

  void transfer() {
    move_leader(partition_of<payer>("ann"), leader_of<payer>("ann") % 3 + 1);
  }

  /// The new leader gets no heartbeats, and so repeats the running attempts.
  void transfer_and_supersede() {
    lose<node_call>();
    transfer();
    run_for(5s);
    lose<>();
  }

  testing::pending_ptr<operation_result> begin_stop() {
    return ask<operation_result>(node(leader_of<payer>("ann")), kommander::stop{});
  }

  /// Returns the discarded effects of all pages.
  std::vector<purged_work> purge(const std::string& type = {}, std::uint64_t limit = inspection_page_max) {
    std::vector<purged_work> all;
    repair_actor request{
      .actor = {"payer", "ann"}, .kind = repair_kind::purge_effects, .message = type, .limit = limit};
    for (auto has_more = true; has_more;) {
      auto page = must(repair(request));
      all.insert(all.end(), page.discarded.begin(), page.discarded.end());
      has_more = page.has_more;
      request.after = page.next;
    }
    return all;
  }

  [[nodiscard]] bool is_interrupted(std::size_t number) const {
    return attempts.at(number).info.stop_token.stop_requested();
  }
};

} // namespace

CAF_TEST(only a rejection rejects and used up attempts are unknown) {
  billing x{{.timeout = 5s, .attempts = 2, .backoff = 5s}};
  x.emit("abcd");
  x.respond(0, paid);
  x.respond(0, declined);
  x.respond(1, declined);
  x.respond(2, outage);
  x.run_for(2s);
  CAF_CHECK_EQUAL(x.started(), "abcd");
  x.run_for(4s);
  x.respond(3, declined); // after its timeout
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.started(), "abcdcd");
  CAF_CHECK_EQUAL(x.seen(), "a=ok;b!no;c?;d?;");
  auto metrics = must(x.call(x.leader_of<payer>("ann"), get_metrics{})).text;
  for (std::string count : {"success\"} 1", "rejected\"} 1", "failed\"} 1", "unknown\"} 3"})
    CAF_CHECK(metrics.find("attempts_total{effect=\"bill\",outcome=\"" + count) != std::string::npos);
  CAF_CHECK(metrics.find(R"(message="unknown<bill>",source="effect",outcome="success"} 2)") != std::string::npos);
}

CAF_TEST(an unhandled outcome is a dead letter whose retry keeps the id) {
  billing x{{.attempts = 1}};
  must(x.run([](context& here) { here.emit(fax{"f"}), here.destroy(); }));
  x.respond(0, outage);
  auto dead = x.problems().at(0);
  CAF_CHECK(dead.message == "unknown<fax>" && dead.content == R"({"text":"f"})");
  must(x.retry(dead));
  x.run_for(1s);
  x.respond(1, bytes{});
  CAF_CHECK(x.attempts[0].info.id == x.attempts[1].info.id
            && x.attempts[0].info.sequence == x.attempts[1].info.sequence);
  CAF_CHECK_EQUAL(x.rows_after_retention(""), "");
}

CAF_TEST(the retry of a dead letter does not run a cancelled effect) {
  billing x{{.backoff = 1min}};
  must(x.run([](context& here) { here.emit("name", fax{"f"}, idempotency_key{"order-17"}); }));
  x.respond(0, outage);
  must(x.run([](context& here) { here.cancel("name"); }));
  x.run_for(10s);
  auto dead = x.problems().at(0);
  CAF_REQUIRE(dead.message == "unknown<fax>");
  auto retried = x.retry(dead);
  CAF_CHECK(code_of(retried) == status::handler_failed);
  CAF_CHECK(says(retried, "has cancelled the effect fax with the id order-17"));
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.started(), "f");
  must(x.discard(dead));
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(the retry of a failed outcome handler does not repeat the effect) {
  billing x;
  x.emit("a");
  rejects_receipts = true;
  x.respond(0, paid);
  rejects_receipts = false;
  must(x.retry(x.problems().at(0)));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.started() + x.seen(), "aa=ok;");
}

CAF_TEST(names and outcomes belong to an incarnation) {
  billing x;
  x.emit("a", true);
  CAF_CHECK(says(x.run([](context& here) { here.emit("a", fax{}); }), "has the name \"a\""));
  CAF_CHECK(says(x.run([](context& here) { here.send_after("a", 1s, act{}); }), "has the name"));
  CAF_CHECK(says(x.run([](context& here) { here.send_after("t", 1s, act{}), here.emit("t", fax{}); }), "has the name"));
  must(x.run([](context& here) { here.destroy(); }));
  x.emit("a", true);
  x.respond(0, paid);
  x.respond(1, declined);
  CAF_CHECK_EQUAL(x.seen(), "a!no;");
  CAF_CHECK(says(x.retry(x.problems().at(0)), "destroyed"));
  CAF_CHECK_EQUAL(x.rows_after_retention("a1 d1"), "a1 d1");
}

CAF_TEST(a cancelled effect starts no attempt and awaits the running one) {
  billing x{{.backoff = 5s, .concurrency = 1}};
  x.emit("abcd", true);
  x.respond(0, outage);
  CAF_CHECK(!x.run([](context& here) { here.cancel("d"), throw rejection{"rolled back"}; }).ok());
  must(x.run([](context& here) {
    here.emit("e", bill{"e"});
    for (const auto* name : {"a", "b", "c", "e"}) // in its backoff, running, queued, uncommitted
      here.cancel(name);
  }));
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.seen(), "a?;c?;e?;");
  x.respond(1, paid);
  x.respond(2, paid);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.started(), "abd");
  CAF_CHECK_EQUAL(x.seen(), "a?;c?;e?;b?;d=ok;");
}

CAF_TEST(queued and running effects use no attempts and no entries) {
  billing x{{.timeout = 10min, .attempts = 2, .concurrency = 1}};
  x.emit("ab");
  x.run_for(2min);
  auto before = x.entries();
  x.run_for(7min);
  CAF_CHECK_EQUAL(x.entries(), before);
  x.respond(0, paid);
  x.run_for(2min);
  x.respond(1, paid);
  CAF_CHECK_EQUAL(x.started() + x.seen(), "aba=ok;b=ok;");
}

CAF_TEST(a crash uses up an attempt but a leader transfer does not ) {
  billing x{{.attempts = 1, .concurrency = 1}};
  x.emit("ab");
  x.transfer();
  x.run_for(10s);
  x.respond(0, paid);
  x.run_for(10s);
  x.crash(x.leader_of<payer>("ann"));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.started() + x.seen(), "aba=ok;b?;");
}

CAF_TEST(a split does not use up attempts that have long been queued) {
  billing x{{.timeout = 5s, .attempts = 1, .concurrency = 1}};
  x.emit("abcde");
  for (std::size_t i = 0; i < 5; ++i) {
    if (i == 3)
      x.split_at<payer>("ann");
    x.run_for(3s);
    x.respond(i, paid);
  }
  CAF_CHECK_EQUAL(x.seen(), "a=ok;b=ok;c=ok;d=ok;e=ok;");
}

CAF_TEST(one round of replication takes as many outcomes as it takes requests) {
  constexpr std::size_t request_window = 512;
  billing x{{.timeout = 10min, .concurrency = 1000}};
  next_action = [](context& here) { here.emit(bill{}); };
  std::vector<testing::pending_ptr<failure_or<done>>> calls;
  for (auto i = 0; calls.size() < request_window; ++i)
    if (auto name = std::to_string(i); x.partition_of<payer>(name) == x.partition_of<payer>("ann"))
      calls.push_back(x.call_async<payer>(name, act{}));
  x.wait_until([&] { return x.attempts.size() == request_window; }, "all effects start");
  auto before = payer::completions;
  x.network->lose([](const raft_message&) { return true; });
  for (auto& each : x.attempts)
    each.end(paid);
  x.run_for(100ms);
  CAF_CHECK_GREATER_OR_EQUAL(payer::completions - before, request_window);
  x.network->lose(nullptr);
}

/// Emits more effects than the executor has memory for, and much faster than their outcomes can commit.
static void check_flood_of_effects(std::uint32_t attempts) {
  constexpr std::size_t actors = 100, effects_each = 100, rounds = 8;
  billing x{{.attempts = attempts, .concurrency = 1000}};
  x.ends_at_once = true;
  next_action = [](context& here) {
    for (std::size_t i = 0; i < effects_each; ++i)
      here.emit(fax{});
  };
  x.network->set_faults({0, 0, 0, 1ms, 1ms}); // a commit must take time
  auto next_name = 0;
  for (std::size_t round = 0; round < rounds; ++round) {
    std::vector<testing::pending_ptr<failure_or<done>>> calls;
    while (calls.size() < actors)
      if (auto name = std::to_string(++next_name); x.partition_of<payer>(name) == x.partition_of<payer>("ann"))
        calls.push_back(x.call_async<payer>(name, act{}));
    for (const auto& each : calls)
      must(x.await(each));
  }
  x.wait_until_idle(5min);
  CAF_CHECK_EQUAL(x.attempts.size(), rounds * actors * effects_each);
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(effects that finish faster than their outcomes commit run only once) {
  check_flood_of_effects(0);
}

CAF_TEST(such effects do not lose their only attempt) {
  check_flood_of_effects(1);
}

CAF_TEST(the rejection of a superseded attempt is ignored) {
  billing x;
  x.emit("a");
  x.transfer_and_supersede();
  x.respond(0, declined);
  x.respond(1, paid);
  CAF_CHECK_EQUAL(x.seen(), "a=ok;");
}

CAF_TEST(an outcome and a queued effect wait through a suspension) {
  billing x{{.attempts = 1, .concurrency = 1}};
  x.emit("ab");
  must(x.repair({{"payer", "ann"}, repair_kind::suspend}));
  x.respond(0, paid);
  x.crash(x.leader_of<payer>("ann"));
  x.run_for(1min);
  CAF_CHECK_EQUAL(x.started(), "a");
  must(x.repair({{"payer", "ann"}, repair_kind::resume}));
  x.run_for(1s);
  CAF_CHECK_EQUAL(x.started() + x.seen(), "aba=ok;");
}

CAF_TEST(an effect gains a result and waits during a rollback) {
  auto older = [](provider& with) { return testing::release_of<old_payer>(with.options_with<void>({.timeout = 1h})); };
  billing x{older};
  auto partition = x.partition_of<payer>("ann");
  x.install(1, testing::release_of<payer>(x.options_with({.timeout = 1h, .concurrency = 1})));
  x.move_leader(partition, 1);
  x.emit("ab");
  x.move_leader(partition, 2);
  x.run_for(5s);
  x.respond(0, paid);
  CAF_CHECK_EQUAL(x.problems().size(), 2U);
  CAF_CHECK_EQUAL(x.started(), "a");
  x.move_leader(partition, 1);
  x.run_for(1min);
  CAF_CHECK_EQUAL(x.started() + x.seen(), "aba=ok;");
  auto retyped = testing::release_of<old_payer>(x.options_with<std::int64_t>({}));
  CAF_CHECK(says(x.try_install(2, retyped), "bill.response"));
}

CAF_TEST(an oversized result and a deletion give unknown) {
  billing x{{.backoff = 1min}};
  x.emit("ab");
  x.respond(0, encode(std::string(durable_message_bytes_max, 'x')));
  x.respond(1, outage);
  must(x.discard(x.problems().at(0)));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.started() + x.seen(), "aba?;b?;");
}

CAF_TEST(an ordered effect waits for the certain end of its predecessor) {
  billing x{{.ordered = true}};
  x.emit("abc");
  CAF_CHECK(says(x.run([](context& here) { here.emit("name", bill{}); }), "is ordered"));
  x.transfer_and_supersede();
  x.respond(0, paid); // the deposed leader's, while the new one's still runs
  x.run_for(30s);
  must(x.run([](context& here) { here.emit(bill{"X"}); }, "bob"));
  CAF_CHECK_EQUAL(x.started(), "aaaX");
  x.respond(2, paid);
  x.respond(3, paid);
  x.respond(4, declined);
  x.respond(5, paid);
  CAF_CHECK_EQUAL(x.seen(), "a=ok;b!no;c=ok;");
  must(x.run([](context& here) { here.destroy(); }));
  CAF_CHECK_EQUAL(x.rows_after_retention("a1"), "a1");
  x.emit("d");
  auto sequence = [&](std::size_t number) { return x.attempts.at(number).info.sequence; };
  CAF_CHECK(0 < sequence(0) && sequence(0) == sequence(2) && sequence(2) < sequence(4));
  CAF_CHECK(sequence(4) < sequence(5) && sequence(5) < sequence(6));
}

CAF_TEST(a long ordered queue costs no entries and causes backpressure) {
  billing x{{.backoff = 1h, .backoff_max = 1h, .ordered = true}};
  for (auto i = 0; i < 2; ++i)
    x.emit(std::string(5000, 'a'));
  x.respond(0, outage);
  x.run_for(2min);
  auto before = x.entries();
  x.run_for(2min);
  CAF_CHECK_EQUAL(x.entries(), before);
  CAF_CHECK(says(x.run([](context& here) { here.emit(bill{}); }), "10000 ordered effects of the type bill"));
  CAF_CHECK(x.run([](context& here) { here.emit(bill{}); }, "bob").ok());
}

CAF_TEST(an actor serves a thousand effects at once and its end is a failure) {
  using server = cafx::typed<std::string(bill, effect_info), void(fax, effect_info)>;
  billing x;
  auto open = std::make_shared<std::vector<caf::typed_response_promise<std::string>>>();
  auto serving = x.system->spawn([open](server::pointer self) -> server::behavior_type {
    return {
      [=](const bill&, const effect_info&) { return open->emplace_back(self->make_response_promise<std::string>()); },
      [=](const fax&, const effect_info&) {
        for (auto& each : *open)
          &each == &open->front() ? void(each.deliver(error_of(declined))) : void(each.deliver(std::string{}));
        open->clear();
      }};
  });
  x.install(testing::release_of<payer>(
    durable_options{}.on_effect<bill>(serving, {.concurrency = 1000}).on_effect<fax>(serving)));
  x.emit(std::string(1001, 'a'));
  CAF_CHECK_EQUAL(open->size(), 1000U);
  for (auto i = 0; i < 2; ++i)
    must(x.run([](context& here) { here.emit(fax{}); }));
  x.wait_until_idle();
  auto seen = x.seen();
  CAF_CHECK(std::ranges::count(seen, '=') == 999 && std::ranges::count(seen, '!') == 2);
  caf::anon_send_exit(serving, caf::exit_reason::user_shutdown);
  x.run_for(1s);
  x.emit("b");
  CAF_CHECK(test::contains(x.problems().at(0).reason, "has terminated"));
}

CAF_TEST(a wrong policy or result type fails the start) {
  billing x{[](provider& with) { return testing::release_of<old_payer>(with.options_with({})); }};
  CAF_CHECK(says(x.run([](context& here) { here.emit(bill{}); }), "needs on(const kommander::outcome_of<bill"));
  auto fails = [&](durable_options options, const char* words) {
    return says(detail::open_durable(*x.system, detail::describe_all<payer>(), std::move(options), {}), words);
  };
  CAF_CHECK(fails(x.options_with({.timeout = 0s}), "bill, effect_policy::timeout is 0"));
  CAF_CHECK(fails(x.options_with({.backoff = 1h}), "backoff_max"));
  CAF_CHECK(fails(x.options_with({.concurrency = 0}), "concurrency is 0"));
  CAF_CHECK(fails(x.options_with({.rate = -1}), "rate is -1"));
  CAF_CHECK(fails(x.options_with({.rate = std::nan("")}), "rate is nan"));
  CAF_CHECK(fails({.stop_grace_period = 2h}, "stop_grace_period"));
  CAF_CHECK(fails(x.options_with({.attempts = 3, .ordered = true}), "an ordered effect"));
  CAF_CHECK(fails(x.options_with<void>({}), "does not return this Value"));
}

// -- planned stops and moves ------------------------------------------------------------------------------------------

CAF_TEST(a stopping node finishes its running attempts and leaves the others to the next leader) {
  for (std::uint64_t attempts_max : {0U, 1U}) {
    billing x{{.attempts = attempts_max, .concurrency = 2}};
    x.emit("abc");
    auto stopped = x.begin_stop();
    x.emit("d");
    x.respond(0, paid);
    x.run_for(10s);
    CAF_CHECK(!stopped->done() && !x.is_interrupted(1));
    CAF_CHECK_EQUAL(x.started(), "ab");
    x.respond(1, paid);
    CAF_CHECK(x.await(stopped, 2s).code == status::success);
    x.wait_until([&] { return x.attempts.size() == 4; }, "the other attempts start");
    x.respond(2, paid);
    x.respond(3, paid);
    x.wait_until_idle();
    CAF_CHECK_EQUAL(x.attempts.size(), 4U);
    CAF_CHECK_EQUAL(std::ranges::count(x.seen(), '='), 4);
  }
}

CAF_TEST(no other node can stop while one waits for its effects) {
  billing x{{.timeout = 1h}};
  x.emit("a");
  auto other = x.leader_of<payer>("ann") % 3 + 1;
  auto verdict = [&] { return must(x.call(other, get_diagnosis{.without = {raft_id{other}}})).without; };
  CAF_CHECK(verdict().safe);
  auto stopped = x.begin_stop();
  x.run_for(1s);
  CAF_CHECK(!verdict().safe && test::contains(verdict().reason, "is stopping"));
}

CAF_TEST(the end of the grace period signals the stop token and an attempt cannot prolong it) {
  billing x{{.timeout = 1h, .attempts = 1}};
  x.emit("ab");
  auto stopped = x.begin_stop();
  x.run_for(durable_options{}.stop_grace_period - 1s);
  CAF_CHECK(!x.is_interrupted(0));
  x.run_for(2s);
  CAF_CHECK(x.is_interrupted(0) && x.is_interrupted(1));
  x.respond(0, paid);
  CAF_CHECK(x.await(stopped, 3s).code == status::success);
  x.run_for(5s);
  CAF_CHECK_EQUAL(x.seen(), "a=ok;");
}

CAF_TEST(a leader transfer or a split or a merge repeats no running attempt) {
  billing x{{.timeout = 10min}};
  x.emit("a");
  auto source = x.partition_of<payer>("ann");
  x.transfer();
  x.run_for(20s);
  auto added = x.split_at<payer>("ann");
  x.run_for(20s);
  x.merge(source, added);
  x.run_for(20s);
  CAF_CHECK(!x.is_interrupted(0));
  x.respond(0, paid);
  CAF_CHECK_EQUAL(x.started() + x.seen(), "aa=ok;");
}

CAF_TEST(an attempt is repeated if the node that runs it for another leader crashes) {
  billing x{{.timeout = 10min}};
  x.emit("a");
  auto runner = x.leader_of<payer>("ann");
  x.transfer();
  x.run_for(20s);
  x.crash(runner);
  x.run_for(5s);
  CAF_CHECK_EQUAL(x.started(), "aa");
}

CAF_TEST(a host gives back an attempt that it never saw committed) {
  billing x{{.attempts = 1}};
  x.seen();
  auto leader = x.leader_of<payer>("ann");
  x.network->lose([leader](const raft_message& message) { return message.to == raft_id{leader}; });
  next_action = [](context& here) { here.emit(bill{"a"}); };
  x.call_async<payer>("ann", act{}, {.node = leader});
  x.run_for(50ms);
  x.call_async<payer>("ann", history{}); // wakes the host, so that it can be killed
  CAF_REQUIRE(x.crash_host(100ms));
  x.lose<>();
  CAF_CHECK_EQUAL(x.started(), "");
  x.wait_until([&] { return !x.attempts.empty(); }, "the attempt starts");
  x.respond(0, paid);
  CAF_CHECK_EQUAL(x.seen(), "a=ok;");
}

CAF_TEST(a rolling restart under load repeats no effect and leaves none unknown) {
  for (std::uint64_t attempts_max : {0U, 1U}) {
    billing x{{.attempts = attempts_max, .concurrency = 20}};
    std::multiset<std::string> ids;
    x.serve_packed("bill", typeid(std::string), [&](const bytes&, const effect_info& info, auto respond) {
      ids.insert(info.id);
      x.run_after(3s, [respond] { respond(paid); });
    });
    x.network->set_faults({.delay_min = 1ms, .delay_max = 10ms});
    next_action = [](context& here) { here.emit(bill{}); };
    constexpr std::ptrdiff_t requests = 300;
    for (auto i = 0; i < requests; ++i)
      x.run_after(i * 100ms, [&x] { x.call_async<payer>("ann", act{}); });
    for (auto round = 0; round < 4; ++round) {
      x.run_for(2s);
      auto leader = x.leader_of<payer>("ann");
      CAF_CHECK(x.stop(leader).code == status::success);
      x.start_all();
      x.run_for(4s);
      x.move_leader(x.partition_of<payer>("ann"), leader);
    }
    x.wait_until_idle(10min);
    CAF_CHECK_EQUAL(std::ranges::count(x.seen(), '='), requests);
    CAF_CHECK_EQUAL(std::ssize(ids), requests);
  }
}

// -- toward the service -----------------------------------------------------------------------------------------------

CAF_TEST(a cancellation or a timeout signals the stop token) {
  billing x{{.timeout = 20s, .attempts = 1}};
  x.emit("abc", true);
  CAF_CHECK(!x.run([](context& here) { here.cancel("c"), throw rejection{"rolled back"}; }).ok());
  must(x.run([](context& here) { here.cancel("a"); }));
  x.run_for(1s);
  CAF_CHECK(x.is_interrupted(0) && !x.is_interrupted(1));
  x.transfer();
  must(x.run([](context& here) { here.cancel("b"); }));
  x.run_for(2s);
  CAF_CHECK(x.is_interrupted(1) && !x.is_interrupted(2));
  x.run_for(20s);
  CAF_CHECK(x.is_interrupted(2));
}

CAF_TEST(effects that have failed together are retried at different times) {
  billing x{{.timeout = 1h, .backoff = 100s}};
  x.emit(std::string(60, 'a'));
  for (auto& each : x.attempts)
    each.end(outage);
  x.run_for(49s);
  CAF_CHECK_EQUAL(x.attempts.size(), 60U);
  x.run_for(26s);
  CAF_CHECK(x.attempts.size() > 70 && x.attempts.size() < 110);
  x.run_for(26s);
  CAF_CHECK_EQUAL(x.attempts.size(), 120U);
}

CAF_TEST(actors take turns and one cannot fill the queue) {
  billing x{{.timeout = 1h, .concurrency = 1}};
  for (auto i = 0; i < 200; ++i) // more than the queue holds
    must(x.run([](context& here) { here.emit(bill{std::string(100'000, 'a')}); }));
  must(x.run([](context& here) { here.emit(bill{std::string(100'000, 'b')}); }, "bob"));
  x.respond(0, outage);
  x.respond(1, outage);
  CAF_CHECK_EQUAL(x.attempts.at(2).info.actor.name, "bob");
}

CAF_TEST(a rate limit spaces the attempts and saves up no burst) {
  billing x{{.timeout = 1h, .concurrency = 1000, .rate = 50}};
  x.emit("a");
  x.run_for(1min);
  auto start = x.now();
  x.emit(std::string(500, 'b'));
  for (auto seconds = 1; seconds <= 5; ++seconds) {
    x.run_for(start + seconds * 1s - x.now());
    auto started = std::ssize(x.attempts) - 1;
    CAF_CHECK(started >= 50 * seconds - 2 && started <= 50 * seconds + 1);
  }
}

CAF_TEST(the key of an effect is its id for the service and the operator and its outcome) {
  billing x{{.attempts = 2, .backoff = 1min}};
  CAF_CHECK(says(x.run([](context& here) { here.emit(fax{}, idempotency_key{""}); }), "key of the effect has 0 bytes"));
  must(x.run([](context& here) { here.emit("name", fax{"f"}, idempotency_key{"order-17"}); }));
  x.respond(0, outage);
  auto shown = x.await(x.ask<actor_details>(x.client().inspector(), show_actor{{"payer", "ann"}, "effects"}));
  CAF_CHECK_EQUAL(shown.sections.at(0).items.at(0).id, "order-17");
  x.wait_until([&] { return x.attempts.size() == 2; }, "the retry starts", 2min);
  x.respond(1, outage);
  must(x.retry(x.problems().at(0))); // of unknown<fax>
  x.run_for(1s);
  CAF_REQUIRE_EQUAL(x.attempts.size(), 3U);
  for (const auto& each : x.attempts)
    CAF_CHECK_EQUAL(each.info.id, "order-17");
}

// -- purges -----------------------------------------------------------------------------------------------------------

CAF_TEST(purged effects of a destroyed actor never start and leave nothing behind) {
  billing x{{.concurrency = 2}};
  must(x.run([](context& here) {
    for (auto i = 0; i < 2500; ++i)
      here.emit(fax{"wrong"});
    here.emit(bill{"b"});
  }));
  must(x.repair({{"payer", "ann"}, repair_kind::suspend}));
  CAF_CHECK_EQUAL(x.purge("bill").size(), 1U); // behind pages without a match
  must(x.repair({{"payer", "ann"}, repair_kind::destroy}));
  auto purged = x.purge();
  CAF_REQUIRE_EQUAL(purged.size(), 2500U);
  CAF_CHECK(purged[0].content == R"({"text":"wrong"})" && purged[0].id == x.attempts[0].info.id);
  must(x.repair({{"payer", "ann"}, repair_kind::resume}));
  for (auto& each : x.attempts)
    each.end(outage);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.attempts.size(), 3U);
  auto problems = x.problems();
  CAF_CHECK(problems.size() == 1 && problems[0].message == "unknown<bill>"); // it was awaited when it was purged
}

CAF_TEST(purged effects end as unknown in any phase and spare other types) {
  billing x{{.backoff = 1min, .concurrency = 1}};
  x.emit("abc", true);
  x.respond(0, outage);
  must(x.run([](context& here) { here.emit(fax{"f"}); }));
  CAF_CHECK_EQUAL(x.purge("bill", 2).size(), 3U); // in its backoff, running, queued
  CAF_CHECK(x.purge("bill").empty());
  x.run_for(1s);
  CAF_CHECK(x.is_interrupted(1) && !x.is_interrupted(2));
  x.respond(1, paid);
  x.respond(2, bytes{});
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.started() + x.seen(), "abfa?;c?;b?;");
  CAF_CHECK(says(x.repair({.actor = {"payer", "ann"}, .kind = repair_kind::purge_effects, .after = "z"}), "cursor"));
  for (auto kind : {repair_kind::purge, repair_kind::purge_effects, repair_kind::purge_timers})
    CAF_CHECK(says(x.repair({{"payer", "anne"}, kind}), "check its name"));
  for (auto kind : {repair_kind::purge_effects, repair_kind::purge_timers})
    CAF_CHECK(says(x.repair({.actor = {"payer", "ann"}, .kind = kind, .message = "bil"}), "knows no"));
}

CAF_TEST(a purge keeps the order of ordered effects and of their outcomes) {
  billing x{{.ordered = true}};
  x.emit("abc");
  CAF_CHECK_EQUAL(x.purge().size(), 3U);
  x.emit("d");
  x.run_for(5s);
  CAF_CHECK_EQUAL(x.started() + x.seen(), "a");
  x.respond(0, outage);
  x.respond(1, paid);
  CAF_CHECK_EQUAL(x.started() + x.seen(), "ada?;b?;c?;d=ok;");
  CAF_CHECK_EQUAL(x.rows_after_retention("a1"), "a1");
}

CAF_TEST(a purged queue of ordered effects ends in few entries) {
  billing x{{.ordered = true}};
  x.emit(std::string(2000, 'a'));
  x.purge();
  auto before = x.entries();
  x.respond(0, outage);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(std::ranges::count(x.seen(), '?'), 2000);
  CAF_CHECK_LESS(x.entries() - before, 50U);
}
