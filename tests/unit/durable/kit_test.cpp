/// The kit for durable actors, and the examples of docs/reference/durable-testing.md.
#define CAF_SUITE durable_kit

#include "tests/unit/durable/probe.hpp"

#include <caf/test/unit_test.hpp>

#include <thread>

#include "durable_testing.inc"
#include "examples/durable/order.hpp"

using namespace durable_test;

namespace {

struct lone_probe : outside, testing::standalone_actor<probe> {
  lone_probe() : standalone_actor{"ann"} {
    present = this;
    clock = [this] { return now(); };
  }

  failure_or<done> run(std::function<void(probe&, context&)> handler, std::optional<durable_id> sender = {}) {
    scripts.push_back(std::move(handler));
    return call(script{scripts.size() - 1}, std::move(sender));
  }

  std::string notes() {
    return must(call(notes_of{}));
  }
};

/// Returns the text of the `cluster_failure` that `work` throws.
std::string complaint_of(const std::function<void()>& work) {
  try {
    work();
  } catch (const testing::cluster_failure& why) {
    return why.what();
  }
  return "no complaint";
}

namespace elsewhere {

struct note {
  std::int64_t number = 0;
};
KOMMANDER_FIELDS(note, number)

struct mail {
  std::int64_t number = 0;
};
KOMMANDER_FIELDS(mail, number)

} // namespace elsewhere

} // namespace

CAF_TEST(the examples of the page pass) {
  CAF_CHECK_EQUAL(complaint_of(kit_page::test_payment), "no complaint");
  CAF_CHECK_EQUAL(complaint_of(kit_page::test_payment_through_faults), "no complaint");
  CAF_CHECK_EQUAL(complaint_of(kit_page::test_invoice), "no complaint");
  CAF_CHECK_EQUAL(complaint_of(kit_page::test_unreliable_provider), "no complaint");
}

// -- one actor alone --------------------------------------------------------------------------------------------------

CAF_TEST(a lone actor shows its tables and messages and timers and effects) {
  lone_probe x;
  CAF_CHECK(x.notes().empty() && !x.exists());
  auto work = [](probe& self, context& here) {
    self.rows.put(2, here.name());
    self.rows.put(-1, "first");
    here.send<probe>("bob", note{"1"});
    here.send<probe>("bob", parcel{"2"});
    here.reply(note{"3"});
    here.send_after("t", 5s, note{"fired"});
    here.emit(mail{"4"});
  };
  must(x.run(work, durable_id{"probe", "cid"}));
  CAF_CHECK(x.exists() && x.state().rows.get(2) == "ann" && x.state().rows.first().value().first == -1);
  auto sent = x.sent<note>();
  CAF_CHECK(sent.size() == 2 && sent[0].to.name == "bob" && sent[1].to.name == "cid" && sent[1].message.text == "3");
  CAF_CHECK(x.sent<note>().empty() && x.sent<parcel>().size() == 1);
  CAF_CHECK(x.emitted<mail>().at(0).text == "4" && x.timers().at("t") == 5s);
  must(x.reject({"probe", "bob"}, parcel{"2"}, "full"));
  CAF_CHECK_EQUAL(x.notes(), "back from bob: full");
}

CAF_TEST(the rows of a table can be piped into a view and still be used as a vector) {
  lone_probe x;
  must(x.run([](probe& self, context&) { self.rows.put(1, "one"), self.rows.put(2, "two"); }));
  const auto& rows = x.state().rows;
  CAF_CHECK((rows.list(5) | std::views::values | std::views::join | std::ranges::to<std::string>()) == "onetwo");
  auto copy = rows.list(5);
  std::ranges::reverse(copy);
  std::vector<decltype(copy)::value_type> plain = copy;
  CAF_CHECK(plain.front().second == "two" && encode(copy) == encode(plain));
}

CAF_TEST(an exception undoes all that the handler of a lone actor has done) {
  lone_probe x;
  must(x.run([](probe& self, context& here) { self.rows.put(1, "old"), here.send_after("old", 1s, note{"old"}); }));
  auto response = x.run([](probe& self, context& here) {
    self.notes.emplace_back("new");
    self.rows.put(1, "new");
    self.rows.put(1, "newer");
    self.rows.put(2, "new");
    self.rows.clear();
    here.cancel("old");
    here.send_after("new", 1s, note{"new"});
    here.send<probe>("bob", note{"new"});
    here.emit(mail{"new"});
    here.destroy();
    throw rejection{"not today"};
  });
  CAF_CHECK(code_of(response) == status::rejected && says(response, "not today"));
  CAF_CHECK(x.state().rows.list(5).size() == 1 && x.state().rows.get(1) == "old");
  CAF_CHECK(x.sent<note>().empty() && x.emitted<mail>().empty());
  x.run_for(1s);
  CAF_CHECK_EQUAL(x.notes(), "old");
}

CAF_TEST(the timers of a lone actor fire at their times and a failing one is reported) {
  lone_probe x;
  auto begin = x.now();
  x.failing = {"3"};
  must(x.run([](probe&, context& here) {
    here.send_after("a", 48h, note{"2"});
    here.send_after("b", 24h, note{"1"});
    here.send_after("c", 72h, note{"3"});
  }));
  x.run_for(24h - 1ms);
  CAF_CHECK_EQUAL(x.notes(), "");
  x.run_for(25h);
  CAF_CHECK_EQUAL(x.notes(), "1 2");
  CAF_CHECK(x.runs.find("2")->second == begin + 48h);
  CAF_CHECK_EQUAL(complaint_of([&] { x.run_for(24h); }), "the timer \"c\" has failed: no 3");
}

CAF_TEST(a lone actor is destroyed and has the limits of a cluster) {
  lone_probe x;
  must(x.run([](probe& self, context& here) { self.rows.put(1, "old"), here.send_after("t", 1s, note{"old"}); }));
  std::string large(durable_state_bytes_max, 'x');
  CAF_CHECK(code_of(x.call(note{large})) == status::payload_too_large);
  CAF_CHECK(code_of(x.run([&](probe& self, context&) { self.notes = {large}; })) == status::payload_too_large);
  CAF_CHECK(code_of(x.run([](probe&, context& here) { here.reply(note{}); })) == status::handler_failed);
  CAF_CHECK(says(x.run([](probe&, context& here) { here.send_after("t", 1s, mail{}); }), "mail"));
  must(x.run([](probe&, context& here) { here.destroy(); }));
  CAF_CHECK(!x.exists() && x.timers().empty() && x.state().rows.empty());
}

CAF_TEST(a lone actor fires periodic timers and timers at a date) {
  lone_probe x;
  must(x.run([](probe&, context& here) {
    here.send_every("tick", 1h, note{"tick"});
    here.send_at("date", here.time() + 90min, note{"date"});
  }));
  x.run_for(150min);
  CAF_CHECK(x.notes() == "tick date tick" && x.timers().at("tick") == 30min);
  must(x.run([](probe&, context& here) { here.cancel("tick"); }));
  CAF_CHECK(x.timers().empty());
}

CAF_TEST(each call of a lone actor has one outcome and a cancelled one is unknown) {
  namespace app = example::shop;
  testing::standalone_actor<app::order> x;
  CAF_CHECK(code_of(x.call(app::place{"tea", 2, "visa"})) == status::accepted);
  CAF_CHECK(code_of(x.call(app::get_outcome{})) == status::not_yet);
  CAF_CHECK(
    complaint_of([&] { x.complete<app::take>(6, "coffee"); }).starts_with("no ask or effect take named coffee"));
  must(x.complete<app::take>(6, "tea"));
  CAF_CHECK(complaint_of([&] { x.reject<app::take>("no"); }).starts_with("no ask or effect"));
  must(x.call(app::approve{}));
  auto payment = x.pending_calls<app::charge>().at(0);
  CAF_CHECK(payment.name == "payment" && payment.message.cents == 6);
  x.run_for(1h);
  CAF_CHECK(x.pending_calls<app::charge>().empty() && x.emitted<app::charge>().size() == 1);
  CAF_CHECK(x.emitted<app::refund>().at(0).charge_id == payment.id);
  must(x.give_up<app::refund>());
  CAF_CHECK(must(x.call(app::get_outcome{})).now == app::phase::unknown);
}

CAF_TEST(an outcome frees the name of its effect and a lone actor reports dead letters) {
  lone_probe x;
  auto emit = [&] { return x.run([](probe&, context& here) { here.emit("m", mail{}); }); };
  CAF_CHECK(emit() && !emit() && x.complete<mail>() && emit());
  CAF_CHECK(says(x.reject<mail>("no"), "rejected<mail> is a dead letter") && emit());
  auto cancel = [&] { must(x.run([](probe&, context& here) { here.cancel("m"); })); };
  CAF_CHECK(complaint_of(cancel).find("unknown<mail> is a dead letter") != std::string::npos);
}

// -- a cluster --------------------------------------------------------------------------------------------------------

CAF_TEST(a mistake fails its handler at once and changes nothing) {
  probe_cluster x;
  testing::standalone_actor<probe> alone{x.ann};
  auto bob = x.client().actor<probe>(x.bob);
  auto check = [&](const std::string& words, const std::function<void(probe&, context&)>& mistake) {
    auto message = x.script_of([&](probe& self, context& here) { self.add("changed"), mistake(self, here); });
    for (const auto& response : {x.call<probe>(x.ann, message), alone.call(message)})
      CAF_CHECK(code_of(response) == status::handler_failed && says(response, words));
  };
  check("`call` is not allowed", [&](probe&, context&) { call(bob, note{"1"}); });
  check("`call` is not allowed", [&](probe&, context&) { call(x.node(1), get_status{}).value(); });
  check("`call` is not allowed", [&](probe&, context&) { call(bob, note{"2"}), throw rejection{"bob is away"}; });
  check("through a handle", [&](probe&, context&) { caf::anon_send(bob, note{"3"}); });
  check("to a node", [&](probe&, context&) { caf::anon_send(x.node(1), stop{}); });
  check("follows destroy", [](probe&, context& here) { here.destroy(), here.send_after("t", 1s, note{"4"}); });
  check("follows destroy", [](probe& self, context& here) { here.destroy(), self.rows.put(1, "5"); });
  check("another thread", [](probe& self, context&) { std::thread{[&] { self.rows.put(1, "6"); }}.join(); });
  check("two structs", [](probe&, context& here) { here.send_after("t", 1s, elsewhere::note{}); });
  check("broken", [](probe&, context&) { throw std::out_of_range{"broken"}; });
  CAF_CHECK(says(alone.call(x.script_of([](probe&, context& here) { here.send_after("t", here.now() + 1s, note{}); })),
                 "looks like a date"));
  CAF_CHECK(says(x.run(x.ann, [](probe&, context& here) { here.emit(elsewhere::mail{}); }), "two structs"));
  x.run_for(2s);
  CAF_CHECK(x.notes(x.ann).empty() && x.notes(x.bob).empty() && x.mails.empty() && !alone.exists());
  must(x.call<probe>(x.ann, note{"7"}, {.node = 1}));
}

CAF_TEST(a state machine cannot block even on a thread of its own) {
  apply_entries committed;
  committed.entries = {entry{}};
  failure_or<node_status> response = failure{};
  apply_each(committed, [&](const entry&) { response = call(raft_actor{}, get_status{}); });
  CAF_CHECK(says(response, "would block the state machine") && cafx::may_block("a test").ok());
}

CAF_TEST(an effect has only one handler) {
  durable_options options;
  options.on_effect<mail>([](const mail&, const effect_info&) {});
  auto complaint = complaint_of([&] { probe_cluster adds_another{{}, options}; });
  CAF_CHECK(complaint.find("the effect mail has two handlers") != std::string::npos);
}

CAF_TEST(a lone actor keeps the order of its messages and loses all timers with its state) {
  lone_probe x;
  must(x.run([](probe&, context& here) {
    for (auto i = 99; i > 0; --i)
      here.send<probe>(std::to_string(i), note{}), here.send_after(std::to_string(i), 1s, note{});
  }));
  must(x.run([](probe&, context& here) { here.cancel("7"); }));
  CAF_CHECK(x.sent<note>().at(0).to.name == "99" && x.timers().size() == 98);
  must(x.run([](probe&, context& here) { here.destroy(); }));
  CAF_CHECK(x.timers().empty());
  CAF_CHECK(complaint_of([&] { x.run_for(std::chrono::years{80}); }).find("2107") != std::string::npos);
}

CAF_TEST(a cluster that does not become quiet names its problems) {
  probe_cluster x;
  x.failing = {"bad"};
  must(x.run(x.ann, [](probe&, context& here) { here.emit(mail{"bad"}); }));
  CAF_CHECK_EQUAL(complaint_of([&] { x.wait_until_idle(2s); }),
                  "after 2 s, 0 messages and 1 effects remain\nfailing_effect mail of probe \"" + x.ann + "\": no bad");
}

namespace watched_invoice {

struct get_result {};
KOMMANDER_FIELDS(get_result)

struct invoice {
  std::string result;
  promise<std::string> receipt;

  auto on(const kit_page::pay& request, context& here) {
    here.emit(kit_page::charge{request.cents});
    receipt = here.make_promise<std::string>();
    return receipt;
  }

  void on(const outcome_of<kit_page::charge, std::string>& charged) {
    result = charged.value();
    receipt.deliver(result);
  }

  std::string on(const get_result&) const {
    if (result.empty())
      throw not_yet{};
    return result;
  }
};
KOMMANDER_FIELDS(invoice, result, receipt)
KOMMANDER_DURABLE(invoice, kit_page::pay, get_result)

} // namespace watched_invoice

CAF_TEST(an idle cluster has finished its scripted effects but may have waiting reads) {
  using kit_page::charge, watched_invoice::invoice, watched_invoice::get_result;
  durable_options options;
  options.on_effect<charge>(cafx::typed<std::string(charge, effect_info)>{}, {.timeout = 2s});
  testing::durable_cluster<invoice> x{{}, options};
  CAF_CHECK(complaint_of([&] { x.script<charge>(); }).find("result type") != std::string::npos);
  auto provider = x.script<charge, std::string>().hang().complete("paid", 1s);
  auto seen = x.watch<invoice>("1", get_result{});
  auto paid = x.call_async<invoice>("1", kit_page::pay{"bob", 5});
  auto unpaid = x.call_async<invoice>("2", get_result{}, {.wait = 1h});
  x.wait_until_idle();
  CAF_CHECK(paid->done() && !unpaid->done() && seen->values == std::vector<std::string>{"paid"});
  const auto &first = provider.attempts().at(0), &second = provider.attempts().at(1);
  CAF_CHECK(first.info.id == second.info.id && second.effect.cents == 5 && second.time >= first.time + 2250ms);
  CAF_CHECK(code_of(x.call<invoice>("2", get_result{}, {.wait = 0s})) == status::not_yet);
  x.run_after(1ms, [] { throw testing::cluster_failure{"from an action"}; });
  CAF_CHECK_EQUAL(complaint_of([&] { x.wait_until_idle(); }), "from an action");
}

CAF_TEST(a node with another disk and an added node get their actors from the others) {
  probe_cluster x;
  must(x.call<probe>(x.ann, note{"1"}));
  x.crash(3);
  CAF_CHECK_EQUAL(complaint_of([&] { x.call<probe>(x.ann, note{"2"}, {.node = 3}); }),
                  "node 3 is not running, so it sends no request");
  x.replace_disk(3);
  x.add_node();
  x.start_all();
  for (std::size_t number : {3, 4}) {
    x.move_leader(x.first, number);
    CAF_CHECK_EQUAL(must(x.call<probe>(x.ann, notes_of{}, {.node = number})), "1");
  }
  x.check_replicas();
}
