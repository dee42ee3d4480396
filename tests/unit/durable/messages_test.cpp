/// Messages between durable actors: exactly once and in order, rejections, dead letters, and a full outbox.
#define CAF_SUITE durable_messages

#include "tests/unit/durable/probe.hpp"

#include <caf/test/unit_test.hpp>

using namespace durable_test;

namespace {

/// Lets `from` send the notes `first` to `last` in one handler.
failure_or<done> send_numbers(probe_cluster& x, const std::string& from, const std::string& to, int first, int last) {
  return x.run(from, [=](probe&, context& here) {
    for (auto i = first; i <= last; ++i)
      here.send<probe>(to, note{std::to_string(i)});
  });
}

actor_problem only_problem(probe_cluster& x) {
  x.wait_until_idle();
  auto found = x.problems();
  x.require(found.size() == 1, "there is one problem, not " + std::to_string(found.size()));
  return found[0];
}

/// Gives the two partitions different leaders, and loses the requests between them.
void separate(probe_cluster& x) {
  x.move_leader(x.first, 1);
  x.move_leader(x.second, 2);
  x.lose<node_call>();
}

} // namespace

CAF_TEST(messages arrive once and in order through failovers and splits and merges) {
  probe_cluster x;
  x.network->set_faults({0.02, 0.1, 0.2, 0ms, 20ms});
  partition_id of_ann, of_bob;
  std::vector<std::function<void()>> faults{[&] { x.fail_over(x.ann); },
                                            [&] { x.fail_over(x.bob); },
                                            [&] { of_ann = x.split_at<probe>(x.ann); },
                                            [&] { of_bob = x.split_at<probe>(x.bob); },
                                            [&] { x.merge(x.second, of_bob); },
                                            [&] { x.merge(x.second, of_ann); }};
  auto last = 0;
  for (const auto& fault : faults) {
    must(send_numbers(x, x.ann, x.bob, last + 1, last + 10));
    must(send_numbers(x, x.ann, x.bob, last + 11, last + 20));
    last += 20;
    fault();
  }
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(x.bob), numbers(1, last));
  x.check_replicas();
}

CAF_TEST(a message arrives once although its acknowledgements are lost for a long time) {
  probe_cluster x;
  x.move_leader(x.first, 1);
  x.move_leader(x.second, 2);
  x.network->lose([&](const raft_message& message) {
    return !x.runs.empty() && std::holds_alternative<node_response>(message.body) && message.from == raft_id{2};
  });
  must(send_numbers(x, x.ann, x.bob, 1, 1));
  x.run_for(3min);
  CAF_CHECK(x.rows()[row_kind::outbox] == 1U);
  x.lose<>();
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(x.bob), "1");
  CAF_CHECK_EQUAL(x.rows_after_retention("a2"), "a2");
}

CAF_TEST(messages that wait arrive after a restart of all nodes without any request) {
  probe_cluster x;
  separate(x);
  must(send_numbers(x, x.ann, x.bob, 1, 3));
  x.run_for(5s);
  CAF_CHECK(x.runs.empty());
  for (auto number : x.up())
    x.cut_power(number);
  x.lose<>();
  x.start_all();
  x.run_for(40s);
  CAF_CHECK_EQUAL(x.runs.size(), 3U);
  CAF_CHECK_EQUAL(x.notes(x.bob), "1 2 3");
}

CAF_TEST(a receiver that cannot be reached delays no other receiver) {
  probe_cluster x;
  separate(x);
  auto neighbour = x.name_in(x.first, "neighbour");
  must(send_numbers(x, x.ann, x.bob, 1, 1));
  must(send_numbers(x, x.ann, neighbour, 2, 2));
  x.run_for(100ms);
  CAF_CHECK_EQUAL(x.runs.count("1"), 0U);
  CAF_CHECK_EQUAL(x.runs.count("2"), 1U);
}

CAF_TEST(a handler knows the sender and replies to it) {
  probe_cluster x;
  auto response = x.script_of([](probe&, context& here) {
    const auto& from = here.sender().value();
    here.reply(note{here.name() + " to " + from.type + " " + from.name});
  });
  must(x.run(x.ann, [&](probe&, context& here) { here.send(ref<probe>{x.bob}, response); }));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(x.ann), x.bob + " to probe " + x.ann);
  CAF_CHECK(says(x.run(x.ann, [](probe&, context& here) { here.reply(note{"to no actor"}); }), "reply"));
}

CAF_TEST(an actor sends to itself and two actors send to each other at the same time) {
  probe_cluster x;
  for (const auto& names : {std::pair{x.ann, x.bob}, {x.bob, x.ann}, {"self", "self"}})
    for (auto i = 1; i <= 20; ++i)
      x.call_async<probe>(names.first, x.script_of([=](probe&, context& here) {
        here.send<probe>(names.second, note{std::to_string(i)});
      }));
  x.run_for(1s);
  for (const auto& name : {x.ann, x.bob, std::string{"self"}})
    CAF_CHECK_EQUAL(x.notes(name), numbers(1, 20));
}

CAF_TEST(the time of a message is not before that of its cause) {
  probe_cluster x{{.adjust = [](raft_config& config) { config.replication_factor = 1; }}};
  CAF_REQUIRE_NOT_EQUAL(x.leader_of(x.first), x.leader_of(x.second));
  auto clock = must(x.call(x.leader_of(x.first), get_clock{}));
  auto later = clock.now();
  later.time += std::uint64_t{600'000} << hlc_timestamp::counter_bits;
  must(clock.advance(later));
  std::chrono::milliseconds cause{0}, effect{0};
  auto receive = x.script_of([&](probe&, context& here) { effect = here.now(); });
  must(x.run(x.ann, [&](probe&, context& here) { cause = here.now(), here.send<probe>(x.bob, receive); }));
  x.wait_until_idle();
  CAF_CHECK(cause >= std::chrono::milliseconds{later.milliseconds()});
  CAF_CHECK(effect >= cause);
}

// -- rejections and dead letters --------------------------------------------------------------------------------------

CAF_TEST(a rejected message returns to its sender once and blocks no later one) {
  probe_cluster x;
  x.failing = {"2"};
  must(x.run(x.ann, [&](probe&, context& here) {
    for (const auto* text : {"1", "2", "3"})
      here.send<probe>(x.bob, parcel{text});
  }));
  x.fail_over(x.bob);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(x.bob), "1 3");
  CAF_CHECK_EQUAL(x.notes(x.ann), "back from " + x.bob + ": no 2");
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(a rejected message without a handler at its sender is a dead letter until a retry succeeds) {
  probe_cluster x;
  x.failing = {"2"};
  must(send_numbers(x, x.ann, x.bob, 1, 3));
  x.wait_until_idle();
  x.fail_over(x.ann);
  x.split_at<probe>(x.ann);
  auto dead = only_problem(x);
  CAF_CHECK(dead.kind == problem_kind::dead_letter);
  CAF_CHECK_EQUAL(dead.actor.name + " " + dead.message, x.ann + " note");
  CAF_CHECK(dead.reason.find("no 2") != std::string::npos);
  must(x.retry(dead));
  dead = only_problem(x);
  x.failing.clear();
  must(x.retry(dead));
  CAF_CHECK(code_of(x.retry(dead)) == status::not_found);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(x.bob), "1 3 2");
  CAF_CHECK(x.problems().empty());
}

CAF_TEST(a rejection is a dead letter if its sender fails) {
  probe_cluster x;
  x.failing = {"1", "back from " + x.bob + ": no 1"};
  must(x.run(x.ann, [&](probe&, context& here) { here.send<probe>(x.bob, parcel{"1"}); }));
  auto dead = only_problem(x);
  CAF_CHECK_EQUAL(dead.message, "parcel");
  CAF_CHECK_EQUAL(x.notes(x.ann), "");
  must(x.discard(dead));
  CAF_CHECK(x.problems().empty());
  CAF_CHECK_EQUAL(x.rows_after_retention("a1"), "a1");
}

CAF_TEST(a rejection is a dead letter if its sender is gone) {
  probe_cluster x;
  x.failing = {"1"};
  must(x.run(x.ann, [&](probe&, context& here) { here.send<probe>(x.bob, parcel{"1"}), here.destroy(); }));
  x.run_for(5min);
  CAF_CHECK(x.is_quiescent(x.first));
  CAF_CHECK(x.counts().actors == 0 && x.counts().dead_letters == 1);
  must(x.discard(only_problem(x)));
  CAF_CHECK_EQUAL(x.rows_after_retention(""), "");
}

CAF_TEST(a rejection never reaches a later owner of the name of its sender) {
  for (auto has_record_expired : {false, true}) {
    probe_cluster x;
    x.failing = {"1"};
    separate(x);
    must(x.run(x.ann, [&](probe&, context& here) {
      here.send<probe>(x.bob, parcel{"1"});
      here.destroy();
    }));
    if (has_record_expired) { // the parcel arrives and is acknowledged, but its bounce does not get through
      x.network->lose([](const raft_message& message) {
        return std::holds_alternative<node_call>(message.body) && message.from == raft_id{2};
      });
      x.wait_until([&] { return x.run_for(5s), x.rows()[row_kind::record] == 1; }, "the record expires", 10min);
    }
    must(x.call<probe>(x.ann, note{"successor"}));
    x.lose<>();
    auto dead = only_problem(x);
    CAF_CHECK(dead.reason.find("destroyed") != std::string::npos);
    must(x.retry(dead));
    CAF_CHECK(only_problem(x).id != dead.id);
    CAF_CHECK_EQUAL(x.notes(x.ann), "successor");
  }
}

CAF_TEST(a context fails once its handler has returned) {
  probe_cluster x;
  context* kept = nullptr;
  must(x.run(x.ann, [&](probe&, context& here) { kept = &here; }));
  auto misuse = x.run(x.bob, [&](probe&, context&) { kept->send<probe>("ledger", note{"paid"}); });
  CAF_CHECK(code_of(misuse) == status::handler_failed && says(misuse, "after its handler has returned"));
  std::string error;
  try {
    std::ignore = kept->name();
  } catch (const std::logic_error& thrown) {
    error = thrown.what();
  }
  CAF_CHECK(error.find("after its handler has returned") != std::string::npos);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes("ledger"), "");
}

// -- a full outbox ----------------------------------------------------------------------------------------------------

CAF_TEST(a full outbox rejects requests from outside but no reads and timers and messages of actors) {
  probe_cluster x;
  separate(x);
  auto neighbour = x.name_in(x.first, "neighbour");
  must(x.run(x.ann, [](probe&, context& here) { here.send_after("t", 2s, note{"timer"}); }));
  auto received = 0;
  auto count = x.script_of([&](probe&, context&) { ++received; });
  for (std::size_t sent = 0; sent < outbox_messages_max; sent += 2500)
    must(x.run(x.ann, [&](probe&, context& here) {
      for (auto i = 0; i < 2500; ++i)
        here.send<probe>(x.bob, count);
    }));
  auto rejection = x.call<probe>(x.ann, note{"request"}, {"k", 1});
  CAF_CHECK(code_of(rejection) == status::proposal_queue_full && says(rejection, "outbox"));
  must(send_numbers(x, neighbour, x.ann, 1, 1));
  x.run_for(3s);
  CAF_CHECK_EQUAL(x.notes(x.ann), "1 timer");
  x.lose<>();
  x.wait_until_idle();
  CAF_CHECK_EQUAL(received, 10'000);
  CAF_CHECK_EQUAL(must(x.call<probe>(x.ann, note{"request"}, {"k", 1})), 3U);
}
