/// Requests from outside: durable responses, all or nothing, once, in order, and the limits.
#define CAF_SUITE durable_requests

#include "tests/support/cluster/shrinking_disks.hpp"
#include "tests/unit/durable/probe.hpp"

#include <caf/test/unit_test.hpp>

using namespace durable_test;

namespace {

/// Changes all that a handler can change.
void do_everything(probe& self, context& here, const std::string& other) {
  self.notes.emplace_back("changed");
  self.rows.put(1, "changed");
  self.rows.erase(2);
  self.rows.put(3, "new");
  here.cancel("old");
  here.send_after("new", 1s, note{"new timer"});
  here.send<probe>(other, note{"sent"});
  here.emit(mail{"mailed"});
}

std::string rows_of(const probe& self) {
  auto text = std::to_string(self.rows.size()) + ":";
  for (const auto& [key, value] : self.rows.list(100))
    text += " " + std::to_string(key) + "=" + value;
  return text;
}

void prepare(probe& self, context& here) {
  self.rows.put(1, "a");
  self.rows.put(2, "b");
  here.send_after("old", 5s, note{"old timer"});
}

proposal_outcome outcome_of(const auto& response) {
  return outcome(code_of(response));
}

} // namespace

// -- durable responses ------------------------------------------------------------------------------------------------

CAF_TEST(nothing of a handler is visible before its commit) {
  probe_cluster x;
  auto leader = x.leader_of(x.first);
  auto neighbour = x.name_in(x.first, "neighbour");
  x.call<probe>(x.ann, note{"before"});
  x.lose<append_request>();
  auto runs = 0;
  auto order = x.script_of([&](probe& self, context& here) {
    ++runs;
    do_everything(self, here, neighbour);
    here.send<probe>(x.bob, note{"remote"});
    here.send_after("at once", 0s, note{"at once"});
  });
  auto open = x.call_async<probe>(x.ann, order, {.node = leader});
  x.run_for(20ms);
  auto read = x.call_async<probe>(x.ann, notes_of{});
  auto at_neighbour = x.call_async<probe>(neighbour, notes_of{});
  x.run_for(1500ms);
  CAF_CHECK_EQUAL(runs, 1);
  CAF_CHECK(!open->done());
  CAF_CHECK(!read->done() || **read->value == "before");
  CAF_CHECK(x.mails.empty());
  CAF_CHECK(!at_neighbour->done()); // its handler is part of the same commit batch
  CAF_CHECK_EQUAL(x.runs.size() - x.runs.count("sent"), 1U);
  x.lose<>();
  CAF_CHECK(x.await(open).ok());
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(neighbour), "sent");
  CAF_CHECK_EQUAL(x.mails.size(), 1U);
}

CAF_TEST(an acknowledged request survives a power failure of all nodes) {
  probe_cluster x;
  must(x.run(x.ann, prepare));
  must(x.call<probe>(x.ann, note{"kept"}));
  for (auto number : x.up())
    x.cut_power(number);
  x.start_all();
  CAF_CHECK_EQUAL(x.look(x.ann, rows_of), "2: 1=a 2=b");
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "kept old timer");
  x.check_replicas();
}

CAF_TEST(a deposed leader serves no read or rejection from its stale state) {
  probe_cluster x;
  must(x.call<probe>(x.ann, note{"1"}));
  auto old = x.leader_of(x.first);
  x.isolate(old);
  auto check = x.script_of([](probe& self, context&) {
    if (self.notes.size() < 2)
      throw rejection{"too few"};
  });
  auto early = x.call_async<probe>(x.ann, notes_of{}, {.node = old});
  x.run_for(50ms);
  CAF_CHECK(!early->done());
  must(x.call<probe>(x.ann, note{"2"}, {.node = old % 3 + 1}));
  auto read = x.call_async<probe>(x.ann, notes_of{}, {.node = old});
  auto checked = x.call_async<probe>(x.ann, check, {.node = old});
  x.run_for(2s);
  x.heal();
  CAF_CHECK_EQUAL(must(x.await(read)), "1 2");
  CAF_CHECK(x.await(checked).ok());
}

CAF_TEST(a read appends no entry and creates no actor) {
  probe_cluster x;
  must(x.call<probe>(x.ann, note{"1"}));
  x.await_opening(x.name_in(x.second, "other"));
  auto before = x.entries(x.first) + x.entries(x.second);
  CAF_CHECK_EQUAL(x.notes(x.ann), "1");
  CAF_CHECK_EQUAL(x.notes(x.bob), "");
  CAF_CHECK_EQUAL(x.entries(x.first) + x.entries(x.second), before);
  CAF_CHECK_EQUAL(x.counts().actors, 1U);
}

// -- all or nothing ---------------------------------------------------------------------------------------------------

CAF_TEST(a handler changes state and tables and timers and messages and effects together) {
  probe_cluster x;
  must(x.run(x.ann, prepare));
  must(x.run(x.ann, [&](probe& self, context& here) { do_everything(self, here, x.bob); }));
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "changed new timer");
  CAF_CHECK_EQUAL(x.look(x.ann, rows_of), "2: 1=changed 3=new");
  CAF_CHECK_EQUAL(x.notes(x.bob), "sent");
  CAF_CHECK_EQUAL(x.mails.size(), 1U);
}

CAF_TEST(each kind of exception undoes all that its handler has done) {
  probe_cluster x;
  must(x.run(x.ann, prepare));
  std::vector<std::pair<std::string, std::function<void(probe&, context&)>>> endings{
    {"not today", [](probe&, context&) { throw rejection{"not today"}; }},
    {"broken", [](probe&, context&) { throw std::logic_error{"broken"}; }},
    {"", [](probe&, context&) { throw 5; }},
    {"cleared", [](probe& self, context&) { self.rows.clear(), throw rejection{"cleared"}; }},
    {"destroyed", [](probe&, context& here) { here.destroy(), throw rejection{"destroyed"}; }}};
  for (const auto& ending : endings) {
    auto response = x.run(x.ann, [&](probe& self, context& here) {
      do_everything(self, here, x.bob);
      ending.second(self, here);
    });
    CAF_CHECK(code_of(response)
              == (ending.first.empty() || ending.first == "broken" ? status::handler_failed : status::rejected));
    CAF_CHECK(says(response, ending.first));
  }
  x.run_for(10s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "old timer");
  CAF_CHECK_EQUAL(x.look(x.ann, rows_of), "2: 1=a 2=b");
  CAF_CHECK_EQUAL(x.notes(x.bob), "");
  CAF_CHECK(x.mails.empty());
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(an exception costs one message among those that share a commit batch) {
  probe_cluster x;
  std::vector<testing::pending_ptr<failure_or<done>>> open;
  for (auto i = 0; i < 9; ++i)
    open.push_back(x.call_async<probe>(x.ann, x.script_of([&, i](probe& self, context& here) {
      self.notes.push_back(std::to_string(i));
      self.rows.put(0, self.rows.get(0).value_or("") + std::to_string(i));
      here.send<probe>(x.bob, note{std::to_string(i)});
      here.send_after("last", 1s, note{"timer" + std::to_string(i)});
      if (i % 3 == 2)
        throw rejection{"no"};
    })));
  for (std::size_t i = 0; i < open.size(); ++i)
    CAF_CHECK_EQUAL(x.await(open[i]).ok(), i % 3 != 2);
  x.run_for(5s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "0 1 3 4 6 7 timer7");
  CAF_CHECK_EQUAL(x.look(x.ann, rows_of), "1: 0=013467");
  CAF_CHECK_EQUAL(x.notes(x.bob), "0 1 3 4 6 7");
}

CAF_TEST(a rejected first message creates no actor) {
  probe_cluster x;
  x.failing = {"1"};
  CAF_CHECK(says(x.call<probe>(x.ann, note{"1"}), "no 1"));
  CAF_CHECK_EQUAL(x.counts().actors, 0U);
  CAF_CHECK_EQUAL(x.rows_after_retention(""), "");
}

CAF_TEST(only one run of a handler counts and it need not be deterministic) {
  probe_cluster x;
  auto old = x.leader_of(x.first);
  must(x.call<probe>(x.ann, note{"0"}));
  x.isolate(old);
  auto runs = 0;
  must(x.run(x.ann, [&](probe& self, context& here) {
    auto text = "run" + std::to_string(++runs);
    self.notes.push_back(text);
    here.send<probe>(x.bob, note{text});
    here.emit(mail{text});
  }));
  x.heal();
  x.wait_until_idle();
  CAF_CHECK_EQUAL(runs, 2);
  CAF_CHECK_EQUAL(x.notes(x.ann), "0 run2");
  CAF_CHECK_EQUAL(x.notes(x.bob), "run2");
  CAF_REQUIRE_EQUAL(x.mails.size(), 1U);
  CAF_CHECK_EQUAL(x.mails[0].text, "run2");
  x.check_replicas();
}

// -- once and in order ------------------------------------------------------------------------------------------------

CAF_TEST(a request takes effect once if its leader ends between the commit and the response) {
  probe_cluster x;
  must(x.call<probe>(x.ann, note{"1"}));
  auto leader = x.leader_of(x.first);
  x.lose<node_response>();
  auto open = x.call_async<probe>(x.ann, note{"2"}, {.node = leader % 3 + 1});
  x.run_for(200ms);
  CAF_CHECK(!open->done());
  CAF_CHECK_EQUAL(must(x.call<probe>(x.ann, note{"3"}, {.node = leader})), 3U);
  x.crash(leader);
  x.lose<>();
  CAF_CHECK_EQUAL(must(x.await(open)), 2U);
  CAF_CHECK_EQUAL(x.notes(x.ann), "1 2 3");
}

CAF_TEST(the pending commit batch of a host that has crashed takes effect once and loses none of the next host) {
  probe_cluster x;
  auto leader = x.leader_of(x.first);
  x.await_opening(x.ann);
  x.lose<append_request>();
  auto one = x.call_async<probe>(x.ann, note{"1"}, {.node = leader});
  x.run_for(10ms);
  auto two = x.call_async<probe>(x.ann, note{"2"});
  CAF_REQUIRE(x.crash_host(1s));
  x.run_for(1s);
  CAF_CHECK_EQUAL(x.runs.size(), 1U); // the next host runs nothing until it has opened
  x.lose<>();
  CAF_CHECK_EQUAL(must(x.await(one)), 1U);
  CAF_CHECK_EQUAL(must(x.await(two)), 2U);
  CAF_CHECK_EQUAL(x.notes(x.ann), "1 2");
}

CAF_TEST(a retried request finds its response in the partition to which the actor has moved) {
  probe_cluster x;
  auto leader = x.leader_of(x.first);
  x.lose<node_response>();
  auto open = x.call_async<probe>(x.ann, note{"1"}, {.node = leader % 3 + 1});
  x.run_for(200ms);
  CAF_CHECK_EQUAL(x.runs.size(), 1U);
  x.lose<>();
  x.split_at<probe>(x.ann);
  CAF_CHECK(!open->done());
  CAF_CHECK_EQUAL(must(x.await(open)), 1U);
  CAF_CHECK_EQUAL(x.notes(x.ann), "1");
}

CAF_TEST(requests and reads keep their order through a failover and a split) {
  probe_cluster x;
  x.network->set_faults({0.02, 0.1, 0.2, 0ms, 20ms});
  std::vector<testing::pending_ptr<failure_or<std::string>>> reads;
  for (auto i = 1; i <= 90; ++i) {
    x.call_async<probe>(x.ann, note{std::to_string(i)});
    reads.push_back(x.call_async<probe>(x.ann, notes_of{}));
    x.run_for(3ms);
    if (i == 30)
      x.crash(x.leader_of(x.first));
    if (i == 60)
      x.split_at<probe>(x.ann);
  }
  for (auto i = 1; const auto& each : reads)
    CAF_CHECK_EQUAL(must(x.await(each)), numbers(1, i++));
}

CAF_TEST(a request with an unknown outcome takes effect before the later ones or never) {
  auto was_applied = 0;
  for (auto loses_entry : {false, true}) {
    probe_cluster x{{}, {.timeout = 300ms}};
    auto leader = x.leader_of(x.first);
    must(x.call<probe>(x.ann, note{"1"}));
    loses_entry ? x.isolate(leader) : x.lose<append_request>();
    CAF_CHECK(outcome_of(x.call<probe>(x.ann, note{"2"})) == proposal_outcome::unknown);
    x.lose<>();
    std::string seen;
    x.wait_until(
      [&] {
        auto found = x.call<probe>(x.ann, notes_of{});
        return found && (seen = *found, true);
      },
      "a read succeeds");
    x.heal();
    x.run_for(10s);
    CAF_CHECK_EQUAL(x.notes(x.ann), seen);
    was_applied += seen == "1 2" ? 1 : 0;
  }
  CAF_CHECK_EQUAL(was_applied, 1);
}

// -- idempotency keys -------------------------------------------------------------------------------------------------

CAF_TEST(a key gives the first response to any process after a failover and a split) {
  probe_cluster x;
  CAF_CHECK_EQUAL(must(x.call<probe>(x.ann, note{"1"}, {.key = "k"})), 1U);
  must(x.call<probe>(x.ann, note{"2"}));
  x.fail_over(x.ann);
  x.split_at<probe>(x.ann);
  for (std::size_t node = 0; node <= 3; ++node)
    CAF_CHECK_EQUAL(must(x.call<probe>(x.ann, note{"1"}, {"k", node})), 1U);
  CAF_CHECK_EQUAL(x.notes(x.ann), "1 2");
}

CAF_TEST(retries with one key at the same time take effect once) {
  probe_cluster x;
  std::vector<testing::pending_ptr<failure_or<std::uint64_t>>> open;
  for (std::size_t i = 0; i < 12; ++i)
    open.push_back(x.call_async<probe>(x.ann, note{"1"}, {"k", i % 4}));
  for (const auto& each : open)
    CAF_CHECK_EQUAL(must(x.await(each)), 1U);
  CAF_CHECK_EQUAL(x.notes(x.ann), "1");
}

CAF_TEST(a key remembers a rejection) {
  probe_cluster x;
  x.failing = {"1"};
  CAF_CHECK(says(x.call<probe>(x.ann, note{"1"}, {.key = "k"}), "no 1"));
  x.failing.clear();
  CAF_CHECK(says(x.call<probe>(x.ann, note{"1"}, {.key = "k"}), "no 1"));
  CAF_CHECK_EQUAL(x.notes(x.ann), "");
}

CAF_TEST(a key belongs to one actor and one message) {
  probe_cluster x;
  must(x.call<probe>(x.ann, parcel{"1"}, {.key = "k"}));
  CAF_CHECK(code_of(x.call<probe>(x.ann, parcel{"2"}, {.key = "k"})) == status::key_conflict);
  CAF_CHECK(code_of(x.call<probe>(x.ann, note{"1"}, {.key = "k"})) == status::key_conflict);
  auto neighbour = x.name_in(x.first, "neighbour");
  must(x.call<probe>(neighbour, parcel{"2"}, {.key = "k"}));
  CAF_CHECK_EQUAL(x.notes(x.ann), "1");
  CAF_CHECK_EQUAL(x.notes(neighbour), "2");
}

CAF_TEST(an idempotency key expires after its retention) {
  probe_cluster x{{}, {.key_retention = 2min}};
  must(x.call<probe>(x.ann, note{"1"}, {.key = "k"}));
  x.run_for(119s);
  CAF_CHECK_EQUAL(must(x.call<probe>(x.ann, note{"1"}, {.key = "k"})), 1U);
  x.run_for(10s);
  CAF_CHECK_EQUAL(must(x.call<probe>(x.ann, note{"1"}, {.key = "k"})), 2U);
}

// -- limits -----------------------------------------------------------------------------------------------------------

CAF_TEST(a name or a key outside of its limits is rejected) {
  probe_cluster x;
  std::string longest(durable_name_bytes_max, 'n');
  CAF_CHECK(x.call<probe>(longest, note{"1"}, {.key = longest}).ok());
  for (const auto& wrong : {std::string{}, longest + "n"}) {
    CAF_CHECK(code_of(x.call<probe>(wrong, note{"1"})) == status::invalid_argument);
    CAF_CHECK(code_of(x.call<probe>(x.ann, note{"1"}, {.key = wrong})) == status::invalid_argument);
    CAF_CHECK(says(x.run(x.ann, [&](probe&, context& here) { here.send<probe>(wrong, note{"1"}); }), "512"));
    CAF_CHECK(says(x.run(x.ann, [&](probe&, context& here) { here.send_after(wrong, 1s, note{"1"}); }), "512"));
  }
  CAF_CHECK(code_of(x.call<probe>(std::string{"a\0b", 3}, note{"1"})) == status::invalid_argument);
  CAF_CHECK_EQUAL(x.counts().actors, 1U);
}

CAF_TEST(names with slashes and bytes that are no text are different actors) {
  probe_cluster x;
  std::vector<std::string> names{"a", "a/", "a/b", "a/c", "\xff", "\xff\xff", "\x01"};
  for (const auto& name : names)
    must(x.run(name, [&](probe& self, context& here) { self.notes = {here.name()}; }));
  for (const auto& name : names)
    CAF_CHECK_EQUAL(x.notes(name), name);
}

CAF_TEST(a message or a response above its limit fails and names the limit) {
  probe_cluster x;
  auto limit = std::to_string(durable_message_bytes_max);
  std::string large(durable_message_bytes_max + 1, 'x'), fitting(durable_message_bytes_max - 20, 'x');
  auto sent = x.call<probe>(x.ann, note{"large", large});
  CAF_CHECK(code_of(sent) == status::payload_too_large && says(sent, limit));
  CAF_CHECK(says(x.run(x.ann, [&](probe&, context& here) { here.send<probe>(x.bob, note{"large", large}); }), limit));
  CAF_CHECK(says(x.run(x.ann, [&](probe&, context& here) { here.emit(mail{large}); }), limit));
  CAF_CHECK(says(x.run(x.ann, [&](probe& self, context&) { self.rows.put(1, large); }), limit));
  x.glances.emplace_back([&](const probe&) { return large; });
  CAF_CHECK(says(x.call<probe>(x.ann, glance{0}), limit));
  must(x.call<probe>(x.ann, note{"fits", fitting}));
  must(x.run(x.ann, [&](probe&, context& here) { here.send<probe>(x.bob, note{"fits", fitting}); }));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(x.ann) + " " + x.notes(x.bob), "fits fits");
}

CAF_TEST(a state or an outcome above its limit costs one message) {
  probe_cluster x;
  auto grow = [&](std::size_t size) {
    return x.run(x.ann, [size](probe& self, context&) { self.notes = {std::string(size, 'x')}; });
  };
  auto write = [](std::int64_t first, std::int64_t end) {
    return [=](probe& self, context&) {
      for (auto key = first; key < end; ++key)
        self.rows.put(key, std::string(100'000, 'x'));
    };
  };
  CAF_CHECK(says(grow(durable_state_bytes_max), std::to_string(durable_state_bytes_max)));
  must(grow(durable_state_bytes_max - 100));
  CAF_CHECK(says(x.run(x.ann, write(0, 16)), std::to_string(durable_outcome_bytes_max)));
  std::vector<testing::pending_ptr<failure_or<done>>> open; // together, they are far above the limit of an entry
  for (auto i = 0; i < 5; ++i)
    open.push_back(x.call_async<probe>(x.ann, x.script_of(write(15 * i, 15 * i + 15))));
  for (const auto& each : open)
    CAF_CHECK(x.await(each).ok());
  CAF_CHECK_EQUAL(x.look(x.ann, [](const probe& self) { return std::to_string(self.rows.size()); }), "75");
}

CAF_TEST(large responses that do not fit into one batch keep their order) {
  probe_cluster x;
  x.glances.emplace_back(
    [](const probe& self) { return std::to_string(self.notes.size()) + std::string(400'000, ' '); });
  std::vector<testing::pending_ptr<failure_or<std::string>>> reads;
  for (auto i = 1; i <= 12; ++i) {
    x.call_async<probe>(x.ann, note{std::to_string(i)});
    reads.push_back(x.call_async<probe>(x.ann, glance{0}));
  }
  for (auto i = 1; const auto& each : reads)
    CAF_CHECK_EQUAL(std::stoi(must(x.await(each))), i++);
  CAF_CHECK_EQUAL(x.notes(x.ann), numbers(1, 12));
}

// -- full disks -------------------------------------------------------------------------------------------------------

CAF_TEST(on full disks a handler succeeds only if it frees space) {
  cluster_test::shrinking_disks disks;
  probe_cluster x{disks.options()};
  for (const auto& name : {x.ann, x.bob})
    must(x.run(name, [](probe& self, context&) {
      self.notes.emplace_back(1000, 'n');
      for (auto i = 0; i < 100; ++i)
        self.rows.put(i, "row");
    }));
  disks.set_full(x, true);
  auto code = [&](const std::string& name, auto handler) { return code_of(x.run(name, handler)); };
  auto destroy = [](probe&, context& here) { here.destroy(); };
  auto disguised = [](probe& self, context& here) {
    here.cancel("absent");
    self.rows.erase(1);
    self.rows.put(200, std::string(1000, 'x'));
  };
  CAF_CHECK(code(x.ann, disguised) == status::disk_full);
  CAF_CHECK(code(x.ann, [](probe& self, context&) { self.notes[0].pop_back(); }) == status::disk_full);
  CAF_CHECK(code("absent", destroy) == status::disk_full);
  CAF_CHECK(code(x.ann, [](probe& self, context&) { self.rows.erase(1); }) == status::success);
  CAF_CHECK(code(x.ann, [](probe& self, context&) { self.notes.clear(); }) == status::success);
  CAF_CHECK(code(x.ann, [](probe& self, context&) { self.rows.clear(); }) == status::success);
  CAF_CHECK(code(x.bob, destroy) == status::success);
  x.wait_until([&] { return x.status_of(1, x.first).state_bytes + x.status_of(1, x.second).state_bytes < 1000; },
               "the rows of the tables go");
  disks.set_full(x, false);
  CAF_CHECK(code(x.ann, disguised) == status::success);
}

namespace {

enum class teller_error { overdrawn, over };

const char* to_string(teller_error code) {
  return code == teller_error::overdrawn ? "overdrawn" : "over";
}

} // namespace

CAF_TEST(the code of a rejection reaches the caller) {
  probe_cluster x;
  auto order = x.script_of([](probe&, context&) { throw rejection{teller_error::overdrawn, "over: 5 cents"}; });
  auto error = x.await(x.call_async<probe>(x.ann, order)).error();
  CAF_CHECK_EQUAL(error.message, "overdrawn: over: 5 cents");
  CAF_CHECK(has_code(error, teller_error::overdrawn) && !has_code(error, teller_error::over));
  CAF_CHECK(!has_code(failure{status::errored, error.message}, teller_error::overdrawn));
}
