/// Transactions as an application and an operator meet them.
#define CAF_SUITE durable_transactions

#include "tests/unit/durable/inspected_cluster.hpp"

#include <caf/test/unit_test.hpp>
#include <spdlog/fmt/fmt.h>

#include "actors/common/strings.hpp"
#include "actors/durable/admin/locks.hpp"
#include "actors/durable/wire_status.hpp"
#include "tests/unit/durable/manual_cluster.hpp"

namespace transactions_test {

using namespace durable_test;

struct wallet;

/// Runs one of `actions`.
struct act {
  std::uint64_t number = 0;
};
KOMMANDER_FIELDS(act, number)

std::vector<std::function<void(wallet&, context&)>> actions;

act act_of(std::function<void(wallet&, context&)> action) {
  actions.push_back(std::move(action));
  return {actions.size() - 1};
}

struct adjust {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(adjust, cents)

struct await_cents {
  std::int64_t at_least = 0;
};
KOMMANDER_FIELDS(await_cents, at_least)

struct get_log {};
KOMMANDER_FIELDS(get_log)

struct wallet {
  std::int64_t cents = 0;
  std::string log;

  void on(const act& order, context& here) {
    actions.at(order.number)(*this, here);
  }

  void on(const adjust& order, context& here) {
    if (cents + order.cents < 0)
      throw rejection{here.name() + " is short"};
    cents += order.cents;
    log += std::to_string(order.cents) + ' ';
  }

  void on(const outcome_of<act>& result) {
    result.ignore();
    log += result.reason();
  }

  void on(const outcome_of<await_cents, std::int64_t>& result) {
    log += result.ok() ? "saw " + std::to_string(result.value()) + ' ' : result.reason();
  }

  std::int64_t on(const await_cents& order) const {
    return cents >= order.at_least ? cents : throw not_yet{};
  }

  std::string on(const get_log&) const {
    return log;
  }
};
KOMMANDER_FIELDS(wallet, cents, log)
KOMMANDER_DURABLE(wallet, act, adjust, await_cents, get_log)
KOMMANDER_INDEX(wallet, by_cents, cents)

/// Ann and Amy are in partition 1 on node 1, and Bob and Ben in partition 2 on node 2. Neither has other replicas.
struct two_partitions {
  inspected_cluster x{testing::release_of<wallet>(durable_options{}.keep_history<wallet>(5)),
                      {.partitions = 2, .adjust = [](raft_config& config) { config.replication_factor = 1; }}};
  std::string ann = name_in(1, "ann"), amy = name_in(1, "amy"), bob = name_in(2, "bob"), ben = name_in(2, "ben");
  std::size_t anns_node = x.leader_of<wallet>(ann), bobs_node = x.leader_of<wallet>(bob);

  two_partitions() {
    actions.clear();
    CAF_REQUIRE_NOT_EQUAL(anns_node, bobs_node);
  }

  std::string name_in(std::uint32_t partition, const std::string& prefix) {
    for (auto i = 0;; ++i)
      if (auto name = prefix + std::to_string(i); x.partition_of<wallet>(name) == partition_id{partition})
        return name;
  }

  /// Returns a handler that adds one cent to its own actor, and enlists these changes.
  static act transaction(std::vector<std::pair<std::string, std::int64_t>> changes) {
    return act_of([changes](wallet& self, context& here) {
      ++self.cents;
      for (const auto& [name, cents] : changes)
        here.transact<wallet>(name, adjust{cents});
    });
  }

  failure_or<done> run(const act& order) {
    return x.call<wallet>(ann, order);
  }

  std::int64_t cents_of(const std::string& name) {
    return must(x.call<wallet>(name, await_cents{}));
  }

  std::string balances() {
    return fmt::format("{} {} {} {}", cents_of(ann), cents_of(amy), cents_of(bob), cents_of(ben));
  }

  /// Gives Bob an intent for 7 cents, and calls `meanwhile` from his handler.
  auto prepare_bob(std::function<void()> meanwhile) {
    auto has_run = std::make_shared<bool>();
    auto credit = act_of([has_run, meanwhile](wallet& self, context&) {
      self.cents += 7;
      if (!std::exchange(*has_run, true))
        meanwhile();
    });
    auto open = x.call_async<wallet>(ann, act_of([this, credit](wallet& self, context& here) {
                                       ++self.cents;
                                       here.transact<wallet>(bob, credit);
                                     }),
                                     {.node = anns_node});
    CAF_REQUIRE(x.scheduler.run_until([&] { return *has_run; }, 10s));
    return open;
  }

  /// Leaves Bob with the intent of a committed transaction, whose coordinator is down.
  void commit_and_crash() {
    must(x.await(prepare_bob([this] { x.lose<node_call>(); })));
    x.crash(anns_node);
    x.lose<>();
  }

  template <class Response>
  failure_or<Response> inspect_at_bobs_node(const auto& request) {
    auto open = x.ask<Response>(x.client(bobs_node).inspector(), request);
    x.wait_until([&] { return open->done(); }, "the inspector responds");
    if (!open->value)
      return failure_of(*open->error);
    return *open->value;
  }

  /// Returns as soon as a transaction has added a cent to this actor in Bob's partition. The decision is still on its way.
  void pay_slowly(const std::string& name) {
    x.network->set_faults({0, 0, 0, 20ms, 20ms});
    must(x.call<wallet>(ann, transaction({{name, 1}}), {.node = anns_node}));
  }

  std::vector<actor_item> items_of(const std::string& name, const std::string& section) {
    auto details = x.await(x.ask<actor_details>(x.client().inspector(), show_actor{{"wallet", name}, section}));
    return details.sections.at(0).items;
  }

  std::string stalled_finding() {
    std::string text;
    for (const auto& each : must(x.call(bobs_node, get_diagnosis{})).findings)
      if (each.code == finding_code::transaction_stalled)
        text += each.text;
    return text;
  }

  /// Returns the locks, commits, rejections, conflicts and failures on a node.
  std::vector<double> metrics_of(std::size_t node) {
    x.run_for(3s);
    for (const auto& each : must(x.call(node, get_status{})).application.tables)
      if (each.name == "transaction")
        return each.rows.at(0).values;
    return {};
  }
};

} // namespace transactions_test

using namespace transactions_test;

CAF_TEST_FIXTURE_SCOPE(durable_transactions_tests, transactions_test::two_partitions)

CAF_TEST(all handlers commit or none does and the caller gets the first rejection) {
  must(run(transaction({{amy, 2}, {bob, 3}, {ben, 4}, {bob, -1}})));
  CAF_CHECK_EQUAL(balances(), "1 2 2 4");
  auto rejected = run(transaction({{ben, 1}, {bob, -3}, {amy, -3}}));
  CAF_CHECK(code_of(rejected) == status::rejected && says(rejected, bob + " is short"));
  CAF_CHECK(says(run(transaction({{bob, 1}, {amy, 1}, {amy, -4}})), amy + " is short"));
  CAF_CHECK(says(run(transaction({{amy, 1}, {bob, 1}, {bob, -4}})), bob + " is short"));
  CAF_CHECK_EQUAL(balances(), "1 2 2 4");
  x.run_for(5s);
  CAF_CHECK_EQUAL(x.rows_text().find_first_of("TD"), std::string::npos);
  CAF_CHECK_EQUAL(metrics_of(anns_node), (std::vector<double>{0, 1, 3, 0, 0}));
  auto history = items_of(ann, "history");
  CAF_CHECK_EQUAL(history.back().outputs.at(0).kind, "transact");
  CAF_CHECK_EQUAL(history.front().error, bob + " is short");
}

CAF_TEST(a const handler is a condition that does not wait) {
  auto if_rich = [&](const std::string& name) {
    return run(act_of([name](wallet& self, context& here) {
      ++self.cents;
      here.transact<wallet>(name, await_cents{5});
    }));
  };
  for (const auto& name : {amy, bob}) {
    CAF_CHECK(code_of(if_rich(name)) == status::rejected);
    must(x.call<wallet>(name, adjust{5}));
    CAF_CHECK(if_rich(name).ok());
  }
  CAF_CHECK_EQUAL(balances(), "2 5 5 0");
}

CAF_TEST(a waiting ask sees a participant only after its last enlisted message) {
  for (const auto& name : {amy, bob})
    must(x.call<wallet>(ben, act_of([name](wallet&, context& here) { here.ask<wallet>(name, await_cents{5}); })));
  x.run_for(1s);
  must(run(transaction({{amy, 9}, {bob, 9}, {amy, -9}, {bob, -9}})));
  x.run_for(1s);
  CAF_CHECK_EQUAL(must(x.call<wallet>(ben, get_log{})), "");
  must(run(transaction({{amy, 9}, {bob, 9}, {amy, -3}, {bob, -3}})));
  x.run_for(1s);
  CAF_CHECK_EQUAL(must(x.call<wallet>(ben, get_log{})), "saw 6 saw 6 ");
}

CAF_TEST(a mistake in the program is a failure of the handler and not of the request) {
  auto code_after = [&](std::function<void(wallet&, context&)> action) {
    return code_of(run(act_of(std::move(action))));
  };
  CAF_CHECK(code_after([](wallet&, context& here) { here.emit(adjust{}); }) == status::handler_failed);
  CAF_CHECK(code_after([](wallet&, context& here) { here.send_after("t", 1s, note{}); }) == status::handler_failed);
  CAF_CHECK(code_after([](wallet&, context& here) { here.send<probe>("p", note{}); }) == status::handler_failed);
  CAF_CHECK(code_after([](wallet&, context& here) { here.transact<probe>("p", note{}); }) == status::handler_failed);
  CAF_CHECK(code_after([](wallet&, context& here) { here.send<wallet>("", adjust{}); }) == status::invalid_argument);
}

CAF_TEST(an idempotency key covers the whole transaction) {
  auto pay = transaction({{bob, 3}}), overdraw = transaction({{bob, -5}});
  for (auto i = 0; i < 2; ++i) {
    must(x.call<wallet>(ann, pay, {.key = "pay"}));
    CAF_CHECK(says(x.call<wallet>(ann, overdraw, {.key = "overdraw"}), "is short"));
    must(x.call<wallet>(bob, adjust{10}));
  }
  CAF_CHECK_EQUAL(balances(), "1 0 23 0");
}

CAF_TEST(requests around a transaction keep their order) {
  std::vector<testing::pending_ptr<failure_or<done>>> open;
  for (auto cents : {1, -9, 2}) {
    open.push_back(x.call_async<wallet>(ann, adjust{10}));
    open.push_back(x.call_async<wallet>(ann, transaction({{bob, cents}})));
  }
  for (std::size_t i = 0; i < open.size(); ++i)
    CAF_CHECK_EQUAL(x.await(open[i]).ok(), i != 3);
  CAF_CHECK_EQUAL(balances(), "32 0 3 0");
  CAF_CHECK_EQUAL(must(x.call<wallet>(bob, get_log{})), "1 2 ");
}

CAF_TEST(enlisted messages follow earlier sends and precede those of their handler) {
  for (const auto& name : {amy, bob}) {
    auto first =
      x.call_async<wallet>(ann, act_of([name](wallet&, context& here) { here.send<wallet>(name, adjust{1}); }));
    must(run(act_of([name](wallet&, context& here) {
      here.send<wallet>(name, adjust{3});
      here.transact<wallet>(name, adjust{2});
    })));
    x.wait_until_idle();
    CAF_CHECK_EQUAL(must(x.call<wallet>(name, get_log{})), "1 2 3 ");
  }
}

CAF_TEST(a rejected transaction fails its message or timer like an exception) {
  auto overdraw = transaction({{bob, -1}});
  must(x.call<wallet>(ben, act_of([&](wallet&, context& here) { here.send<wallet>(ann, overdraw); })));
  must(run(act_of([&](wallet&, context& here) { here.send_after("collect", 1s, overdraw); })));
  x.run_for(3s);
  CAF_CHECK_EQUAL(must(x.call<wallet>(ben, get_log{})), bob + " is short");
  auto problems = x.problems();
  CAF_REQUIRE_EQUAL(problems.size(), 1U);
  CAF_CHECK(problems[0].kind == problem_kind::waiting_timer && problems[0].reason.ends_with("is short"));
  must(x.call<wallet>(bob, adjust{3}));
  must(x.retry(problems[0]));
  x.run_for(3s);
  CAF_CHECK_EQUAL(balances(), "1 0 2 0");
}

CAF_TEST(messages whose transactions must follow each other end with a rejection) {
  for (const auto& other : {amy, bob}) {
    auto send_to = [](const std::string& to, const std::string& from) {
      return act_of([to, back = transaction({{from, 10}})](wallet&, context& here) { here.send<wallet>(to, back); });
    };
    must(run(act_of([other, there = send_to(other, ann), back = send_to(ann, other)](wallet& self, context& here) {
      actions.at(there.number)(self, here);
      here.transact<wallet>(other, back);
    })));
    x.wait_until_idle(1min);
    auto logs = must(x.call<wallet>(ann, get_log{})) + must(x.call<wallet>(other, get_log{}));
    CAF_CHECK(logs.find("in turn waits for this message") != std::string::npos);
    CAF_CHECK(x.problems().empty());
    must(run(act_of([](wallet& self, context&) { self.log.clear(); })));
  }
}

CAF_TEST(a transaction waits as long as an earlier message is blocked) {
  must(x.repair({{"wallet", bob}, repair_kind::suspend}));
  must(run(act_of([&](wallet&, context& here) { here.send<wallet>(bob, adjust{1}); })));
  auto pay = transaction({{bob, 2}});
  must(x.call<wallet>(ben, act_of([&](wallet&, context& here) { here.send<wallet>(ann, pay); })));
  x.run_for(1min);
  must(x.repair({{"wallet", bob}, repair_kind::resume}));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(must(x.call<wallet>(bob, get_log{})), "1 2 ");
}

CAF_TEST(a request that waits for a message until its timeout gets a lock conflict and delays no read) {
  must(x.repair({{"wallet", bob}, repair_kind::suspend}));
  must(run(act_of([&](wallet&, context& here) { here.send<wallet>(bob, adjust{1}); })));
  auto open = x.call_async<wallet>(ann, transaction({{bob, 2}}), {.node = anns_node});
  x.run_for(200ms);
  auto read = x.call_async<wallet>(ann, await_cents{}, {.node = bobs_node});
  x.run_for(500ms);
  CAF_CHECK(read->done());
  auto result = x.await(open);
  CAF_CHECK(code_of(result) == status::lock_conflict && says(result, "has not handled an earlier message"));
  must(x.repair({{"wallet", bob}, repair_kind::resume}));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(balances(), "0 0 1 0");
}

CAF_TEST(a transaction lets later work pass if the message that it waits for needs that) {
  auto notify_bob = act_of([&](wallet&, context& here) { here.send<wallet>(bob, adjust{100}); });
  auto enlist_ann = act_of([&](wallet&, context& here) { here.transact<wallet>(ann, notify_bob); });
  x.network->set_faults({0, 0, 0, 1ms, 2ms});
  auto first = x.call_async<wallet>(ann, act_of([&](wallet&, context& here) { here.send<wallet>(bob, enlist_ann); }),
                                    {.node = anns_node});
  must(x.call<wallet>(ann, transaction({{bob, 2}}), {.node = anns_node}));
  CAF_CHECK_EQUAL(must(x.call<wallet>(bob, get_log{})), "100 2 ");
  CAF_CHECK(metrics_of(anns_node).at(4) + metrics_of(bobs_node).at(4) == 0); // none has given up
}

CAF_TEST(a misused transaction changes nothing) {
  std::vector<std::pair<std::string, std::int64_t>> many;
  while (many.size() < transaction_actors_max)
    many.emplace_back("many" + std::to_string(many.size()), 1);
  CAF_CHECK(says(run(transaction(many)), "the maximum is 32"));
  CAF_CHECK(says(run(transaction({{bob, 1}, {ann, 1}})), "cannot enlist itself"));
  CAF_CHECK(says(run(transaction({{"", 1}})), "the name of the receiver"));
  auto enlist = [&](const std::vector<std::string>& names, const act& inner) {
    return run(act_of([names, inner](wallet&, context& here) {
      for (const auto& name : names)
        here.transact<wallet>(name, inner);
    }));
  };
  CAF_CHECK(says(enlist({amy}, transaction({{ben, 1}})), "do not nest"));
  CAF_CHECK(says(enlist({bob}, transaction({{ben, 1}})), "do not nest"));
  auto grow = act_of([](wallet& self, context&) { self.log.resize(600'000, 'x'); });
  CAF_CHECK(code_of(enlist({amy, bob, ben}, grow)) == status::payload_too_large);
  CAF_CHECK_EQUAL(x.counts().actors, 0U);
  many.pop_back();
  must(run(transaction(many)));
  must(enlist({amy, bob}, grow));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.counts().actors, transaction_actors_max + 2);
}

CAF_TEST(crossing transactions all finish) {
  const std::vector names{ann, amy, bob, ben};
  std::vector<testing::pending_ptr<failure_or<done>>> open;
  for (std::size_t round = 0; round < 40; ++round) {
    std::vector<std::pair<std::string, std::int64_t>> others;
    for (std::size_t i = 1; i < names.size(); ++i)
      others.emplace_back(names[(round + i) % names.size()], 1);
    open.push_back(x.call_async<wallet>(names[round % names.size()], transaction(others)));
  }
  for (const auto& each : open)
    must(x.await(each));
  CAF_CHECK_EQUAL(balances(), "40 40 40 40");
  CAF_CHECK(metrics_of(anns_node).at(3) + metrics_of(bobs_node).at(3) > 0);
}

CAF_TEST(crossing transactions that also send messages do not block each other) {
  x.network->set_faults({0, 0, 0, 1ms, 2ms});
  auto pay_and_notify = [](const std::string& to) {
    return act_of([to](wallet&, context& here) {
      here.transact<wallet>(to, adjust{1});
      here.send<wallet>(to, adjust{100});
    });
  };
  for (const auto& other : {amy, bob}) {
    std::vector<testing::pending_ptr<failure_or<done>>> open;
    for (std::size_t i = 0; i < 50; ++i) { // from several clients, so that requests queue up ahead of the messages
      open.push_back(x.call_async<wallet>(ann, pay_and_notify(other), {.node = i % 4}));
      open.push_back(x.call_async<wallet>(other, pay_and_notify(ann), {.node = i % 4}));
    }
    for (const auto& each : open)
      must(x.await(each));
  }
  x.wait_until_idle();
  CAF_CHECK_EQUAL(balances(), "10100 5050 5050 0");
  CAF_CHECK(metrics_of(anns_node).at(4) + metrics_of(bobs_node).at(4) == 0); // none has given up
}

CAF_TEST(a snapshot read has all results or an error) {
  must(run(transaction({{amy, 2}, {bob, 3}})));
  auto read = [&](std::vector<std::string> names, await_cents order = {}) {
    return x.run(x.client().read_snapshot<wallet>(std::move(names), order));
  };
  std::string text;
  for (const auto& [name, cents] : must(read({bob, ann, ben, amy})))
    text += name.substr(0, 3) + std::to_string(must(cents));
  CAF_CHECK_EQUAL(text, "bob3ann1ben0amy2");
  CAF_CHECK(must(read({})).empty());
  CAF_CHECK(code_of(read({ann, ben}, {1})) == status::not_yet);
  CAF_CHECK(says(read({ann, bob, ann}), "twice"));
  CAF_CHECK(says(read(std::vector<std::string>(transaction_actors_max + 1, ann)), "the maximum is 32"));
}

CAF_TEST(a suspended participant rejects a request and delays a timer) {
  must(x.repair({{"wallet", bob}, repair_kind::suspend}));
  auto pay = transaction({{amy, 1}, {bob, 1}});
  auto rejected = run(pay);
  CAF_CHECK(code_of(rejected) == status::suspended && says(rejected, bob));
  must(run(act_of([&](wallet&, context& here) { here.send_after("pay", 1s, pay); })));
  x.run_for(20s);
  CAF_CHECK_EQUAL(cents_of(amy), 0);
  CAF_CHECK_EQUAL(x.problems().size(), 2U);
  must(x.repair({{"wallet", bob}, repair_kind::resume}));
  x.run_for(2min);
  CAF_CHECK_EQUAL(balances(), "1 1 1 0");
}

CAF_TEST(a lock outlives its coordinator and is reported and then aborted) {
  auto open = prepare_bob([] {});
  x.crash(anns_node);
  x.run_for(1s);
  auto locks = items_of(bob, "locks");
  CAF_REQUIRE_EQUAL(locks.size(), 1U);
  CAF_CHECK(locks[0].peer == (durable_id{"wallet", ann}) && locks[0].message == "act");
  CAF_CHECK(metrics_of(bobs_node).at(0) == 1);
  auto repair = x.repair({{"wallet", bob}, repair_kind::destroy});
  CAF_CHECK(code_of(repair) == status::lock_conflict && says(repair, "is locked by a transaction of"));
  auto blocked = x.call<wallet>(ben, transaction({{bob, 1}}));
  CAF_CHECK(code_of(blocked) == status::lock_conflict && says(blocked, "is locked by a transaction of"));
  CAF_CHECK_EQUAL(cents_of(ben), 0);
  x.run_for(40s);
  CAF_CHECK(stalled_finding().find(bob) != std::string::npos);
  must(x.start(anns_node));
  x.run_for(20s);
  CAF_CHECK_EQUAL(balances(), "0 0 0 0");
  CAF_CHECK_EQUAL(stalled_finding(), "");
  CAF_CHECK(metrics_of(bobs_node).at(0) == 0);
}

CAF_TEST(reads wait for a committed intent through a restart of both partitions) {
  commit_and_crash();
  x.cut_power(bobs_node);
  must(x.start(bobs_node));
  CAF_CHECK(!x.call<wallet>(bob, await_cents{}));
  must(x.start(anns_node));
  CAF_CHECK_EQUAL(balances(), "1 0 7 0");
}

CAF_TEST(a query waits for the intent of an acknowledged transaction) {
  must(x.run(x.client().count(by_cents())));
  must(x.await(prepare_bob([this] { x.cut(anns_node, bobs_node); })));
  auto query = x.run_async(x.client(bobs_node).find(by_cents(7)));
  x.run_for(100ms);
  CAF_CHECK(!query->done());
  x.heal();
  CAF_CHECK_EQUAL(join_with(must(x.await(query)).names, " "), bob);
}

CAF_TEST(an operator sees every acknowledged transaction) {
  pay_slowly(bob);
  auto shown = must(inspect_at_bobs_node<actor_details>(show_actor{{"wallet", bob}}));
  CAF_CHECK_EQUAL(shown.state + shown.state_error, R"({"cents":1,"log":"1 "})");
  pay_slowly(bob);
  shown = must(inspect_at_bobs_node<actor_details>(show_actor{{"wallet", bob}, "history"}));
  CAF_CHECK_EQUAL(shown.sections.at(0).items.size(), 2U);
  pay_slowly(ben);
  CAF_CHECK_EQUAL(join_with(must(inspect_at_bobs_node<actor_page>(list_actors{"wallet"})).names, " "),
                  fmt::format("{} {} {}", ann, ben, bob));
  pay_slowly(ben);
  auto states = must(inspect_at_bobs_node<actor_summaries>(show_states{"wallet", {bob, ben}})).actors;
  CAF_CHECK_EQUAL(states.at(1).state, R"({"cents":2,"log":"1 1 "})");
  pay_slowly(name_in(2, "bea"));
  CAF_CHECK_EQUAL(must(inspect_at_bobs_node<actor_counts>(count_actors{})).types.at(0).actors, 4U);
}

CAF_TEST(a stream of transactions does not starve an inspection) {
  x.network->set_faults({0, 0, 0, 20ms, 20ms});
  std::vector<testing::pending_ptr<failure_or<done>>> open;
  for (auto i = 0; i < 100; ++i)
    open.push_back(x.call_async<wallet>(ann, transaction({{bob, 1}}), {.node = anns_node}));
  must(x.await(open.front()));
  CAF_CHECK_EQUAL(must(inspect_at_bobs_node<actor_details>(show_actor{{"wallet", bob}})).state_error, "");
  CAF_CHECK(!open.back()->done());
}

CAF_TEST(the view of an actor with a stalled lock is marked as outdated) {
  must(x.call<wallet>(bob, adjust{1}));
  must(x.call<wallet>(ben, adjust{2}));
  commit_and_crash();
  auto names_lock = [&](const std::string& text) { return text.contains("is locked by") && text.contains(ann); };
  auto shown = must(inspect_at_bobs_node<actor_details>(show_actor{{"wallet", bob}}));
  CAF_CHECK(shown.state == R"({"cents":1,"log":"1 "})" && names_lock(shown.state_error));
  CAF_CHECK_EQUAL(std::ranges::find(shown.sections, "locks", &actor_section::name)->items.size(), 1U);
  CAF_CHECK(names_lock(must(inspect_at_bobs_node<actor_details>(show_actor{{"wallet", bob}, "timers"})).state_error));
  auto states = must(inspect_at_bobs_node<actor_summaries>(show_states{"wallet", {bob, ben}})).actors;
  CAF_CHECK(states.at(0).state.empty() && names_lock(states.at(0).state_error));
  CAF_CHECK_EQUAL(states.at(1).state + states.at(1).state_error, R"({"cents":2,"log":"2 "})");
}

CAF_TEST(a list fails rather than omit an actor that a stalled transaction has created) {
  auto is_call_from_ann = [this](const raft_message& message) {
    return std::holds_alternative<node_call>(message.body) && testing::node_number{message.from} == anns_node;
  };
  must(x.await(prepare_bob([&] { x.network->lose(is_call_from_ann); })));
  auto list = inspect_at_bobs_node<actor_page>(list_actors{"wallet"});
  CAF_CHECK(code_of(list) == status::lock_conflict && says(list, bob));
  CAF_CHECK(inspect_at_bobs_node<actor_page>(list_actors{"wallet", bob}).ok());
  CAF_CHECK(inspect_at_bobs_node<actor_counts>(count_actors{}).ok());
}

CAF_TEST(a decision passes the suspension of a type and follows a split) {
  commit_and_crash();
  must(x.repair({{"wallet", ""}, repair_kind::suspend}));
  x.split_at<wallet>(bob);
  CAF_REQUIRE_EQUAL(items_of(bob, "locks").size(), 1U);
  must(x.start(anns_node));
  x.wait_until([&] { return items_of(bob, "locks").empty(); }, "the lock ends");
  must(x.repair({{"wallet", ""}, repair_kind::resume}));
  CAF_CHECK_EQUAL(balances(), "1 0 7 0");
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST(a stream of messages through the coordinator does not starve its transaction) {
  inspected_cluster x{testing::release_of<wallet>(), {.partitions = 4}}; // with replicas, so that commits take time
  x.network->set_faults({0, 0, 0, 5ms, 10ms});
  std::string bob = "bob";
  while (x.partition_of<wallet>(bob) == x.partition_of<wallet>("ann"))
    bob += 'b';
  auto relay = act_of([bob](wallet&, context& here) { here.send<wallet>(bob, adjust{0}); });
  auto feed = act_of([relay](wallet&, context& here) { here.send<wallet>("ann", relay); });
  testing::pending_ptr<failure_or<done>> payment;
  for (std::size_t i = 0; i < 1500 && (!payment || !payment->done()); ++i) {
    x.call_async<wallet>("feeder" + std::to_string(i % 40), feed, {.node = i % 4});
    x.run_for(2ms);
    if (i == 200)
      payment = x.call_async<wallet>("ann", two_partitions::transaction({{bob, 1}}));
  }
  CAF_CHECK(payment->done() && x.await(payment).ok());
}

CAF_TEST(transactions that make the coordinator send messages do not starve its own) {
  inspected_cluster x{testing::release_of<wallet>(), {.partitions = 4}};
  x.network->set_faults({0, 0, 0, 1ms, 2ms});
  std::string ledger = "ledger";
  while (x.partition_of<wallet>(ledger) == x.partition_of<wallet>("shop"))
    ledger += 'r';
  auto book = act_of([ledger](wallet&, context& here) { here.send<wallet>(ledger, adjust{0}); });
  auto pay = act_of([book](wallet&, context& here) { here.transact<wallet>("shop", book); });
  std::vector<testing::pending_ptr<failure_or<done>>> payments(6);
  testing::pending_ptr<failure_or<done>> own;
  for (std::size_t paid = 0; paid < 130 && (!own || !own->done()); x.run_for(1ms)) {
    for (std::size_t i = 0; i < payments.size(); ++i) {
      if (payments[i] && !payments[i]->done())
        continue;
      paid += payments[i] ? 1 : 0;
      payments[i] = x.call_async<wallet>("buyer" + std::to_string(i), pay, {.node = i % 4});
    }
    if (paid >= 100 && !own)
      own = x.call_async<wallet>("shop", two_partitions::transaction({{ledger, 1}}));
  }
  CAF_CHECK(own->done() && x.await(own).ok());
}

CAF_TEST(a transaction takes one commit within a partition and two in a row across two) {
  using namespace host_app;
  constexpr std::uint32_t middle = key_hash_max / 2;
  manual_cluster nodes;
  auto& low = nodes.add_member({0, middle});
  auto& high = nodes.add_member({middle + 1, key_hash_max});
  auto first_in = [](const manual_member& owner, auto actor_of) {
    std::size_t number = 0;
    while (!owner.keys.contains(hash_of(actor_of(number))))
      ++number;
    return actor_of(number);
  };
  auto begin = [&](const durable_id& participant) {
    auto pay = low.script_of([participant](probe&, context& here) { here.transact<tally>(participant.name, add{1}); });
    return low.give(low.batch_of(first_in(low, manual_member::probe_of), pay));
  };
  auto local = begin(first_in(low, manual_member::tally_of));
  low.finish(low.take_proposal());
  CAF_CHECK(low.status_of(local) == status::success);
  CAF_CHECK(low.open.proposals.empty() && low.open.calls.empty());
  CAF_CHECK_EQUAL(low.sum_of(first_in(low, manual_member::tally_of)), 1);

  auto remote = begin(first_in(high, manual_member::tally_of));
  low.is_stalled = high.is_stalled = true;
  nodes.deliver();
  CAF_CHECK(low.open.proposals.empty());
  high.finish(high.take_proposal());
  nodes.deliver();
  CAF_CHECK(low.status_of(remote) == status::pending);
  low.finish(low.take_proposal());
  CAF_CHECK(low.status_of(remote) == status::success);
  low.is_stalled = high.is_stalled = false;
  nodes.run_for(3s);
  CAF_CHECK_EQUAL(high.sum_of(first_in(high, manual_member::tally_of)), 1);
  CAF_CHECK_EQUAL(low.rows.count(row_kind::decision) + high.rows.count(row_kind::intent), 0U);
}

CAF_TEST(the statuses that an older release lacks travel as older ones) {
  for (auto cause : {status::lock_conflict, status::index_not_ready}) {
    auto reason = std::string{to_string(cause)} + ": why";
    CAF_CHECK_EQUAL(durable::with_cause(cause, "why"), reason);
    auto revealed = durable::reveal_cause({status::no_worker, reason});
    CAF_CHECK(revealed.code == cause && revealed.message == "why");
    CAF_CHECK(durable::reveal_cause({status::rejected, reason}).code == status::rejected);
  }
}

CAF_TEST(the wait for locks follows splits and pages and ignores later locks) {
  using namespace kommander::durable;
  const durable_id ann{"wallet", "ann"}, bob{"wallet", "bob"};
  auto lock_of = [](const durable_id& actor, const char* id) {
    listed_row listed{name_of(row_kind::intent, actor)};
    listed.problem.emplace().id = id;
    return listed;
  };
  lock_scan scan{{{lock_group}}, {hash_range{}}, 1ms, {}};
  scan.on_response(scan.next().value(), {.last_hash = 99, .rows = {lock_of(ann, "1")}, .rest = "Tx"});
  auto moved = scan.next().value(), rest = scan.next().value();
  CAF_CHECK(moved.keys == (hash_range{100, key_hash_max}) && std::get<list_query>(moved.body).first.empty());
  CAF_CHECK(rest.keys == (hash_range{0, 99}) && std::get<list_query>(rest.body).first == "Tx");
  scan.on_response(moved, {.last_hash = key_hash_max, .rows = {lock_of(bob, "2")}});
  CAF_CHECK(!scan.next());
  scan.on_response(rest, {.last_hash = 99});
  auto again = scan.next().value();
  CAF_CHECK(again.delay > 0ms && again.keys.contains(hash_of(ann)) && again.keys.contains(hash_of(bob)));
  scan.on_response(again, {.last_hash = again.keys.last, .rows = {lock_of(ann, "3"), lock_of(bob, "2")}});
  CAF_CHECK(!scan.next() && scan.stalled().size() == 1 && scan.stalled().contains(bob));
}

CAF_TEST(a standalone actor shows enlisted messages as sent ones) {
  testing::standalone_actor<wallet> ann;
  must(ann.call(two_partitions::transaction({{"bob", 3}})));
  CAF_CHECK(ann.sent<adjust>().at(0).to.name == "bob");
}
