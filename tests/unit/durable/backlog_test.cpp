/// A slow actor delays only itself, accepted work comes first, and backlogs are bounded or reported.
#define CAF_SUITE durable_backlog

#include "tests/unit/durable/manual_partition.hpp"

#include "actors/durable/admin/queries.hpp"
#include "actors/durable/processor/job_runner.hpp"
#include "tests/support/text.hpp"

using namespace host_app;

namespace {

struct backlog_fixture : manual_partition {
  void store_timer(const durable_id& actor, int number, millis due) {
    rows.put({name_of(row_kind::timer, actor, encode_number(0) + std::to_string(number)),
              encode(timer_row{detail::pack(add{1}), due}), false, due});
  }

  application_report report() const {
    return build_report(*code, counters->read(), {}, {});
  }

  template <class Message>
  status code_for(const durable_id& actor, const Message& message, std::optional<std::string> key = {}) {
    auto asked = batch_of(actor, message);
    asked.requests[0].key = std::move(key);
    return run(asked).responses.at(0).code;
  }
};

const durable_id carl{"tally", "carl"};

} // namespace

CAF_TEST_FIXTURE_SCOPE(backlog_tests, backlog_fixture)

CAF_TEST(a bundle does not wait for a slow actor and the retry joins the original) {
  auto slow = hang(bob);
  auto for_bob = encode(host_task{batch_of(bob, look{})});
  auto task = give(bundle{{for_bob, encode(host_task{batch_of(ann, add{1})})}});
  pass_time(20ms, 3);
  auto first = result_of<bundle_result>(task).responses;
  CAF_CHECK(first.at(0).code == status::pending && first.at(1).code == status::success);
  task = give(bundle{{for_bob}});
  slow.run(), slow.on_done();
  CAF_CHECK(result_of<bundle_result>(task).responses.at(0).code == status::success);
  CAF_CHECK(handler_runs() == 3U);
}

CAF_TEST(a read that finishes before its retry arrives does not run again) {
  auto slow = hang(bob);
  bundle read{{encode(host_task{batch_of(bob, look{})})}};
  give(read);
  pass_time(1s);
  slow.run(), slow.on_done();
  commit();
  CAF_CHECK(result_of<bundle_result>(give(read)).responses.at(0).code == status::success);
  CAF_CHECK(handler_runs() == 2U);
}

CAF_TEST(a request is measured after its commit and unknown names add no series) {
  auto& all = *counters->operations;
  auto series = all.messages.size();
  give(batch_of(ann, add{1}, add{2}));
  CAF_CHECK(handler_runs() == 2U && all.of("tally", "add").at_leader.total() == 0U);
  commit();
  give(batch_of(ann, add{3}));
  restart();
  const auto& outcomes = all.of("tally", "add").at_leader.outcomes;
  CAF_CHECK(outcomes.front().value() == 2U && outcomes.back().value() == 1U); // success and unknown
  auto strange = batch_of(ann, add{1});
  strange.requests[0].message.type = "strange";
  run(strange);
  run(batch_of({"strange", "ann"}, add{1}));
  CAF_CHECK(all.undeclared.at_leader.total() == 2U && all.messages.size() == series);
  CAF_CHECK(counters->read().types.size() == 1U);
}

CAF_TEST(a subscription counts until its actor changes or its host ends) {
  auto count = [&] { return counters->read().types.at("tally").subscriptions; };
  for (const auto& actor : {ann, ann, bob}) {
    auto read = batch_of(actor, look{});
    read.subscription = subscription_request{};
    run(read);
  }
  CAF_CHECK(count() == 2);
  run(batch_of(ann, add{1}));
  CAF_CHECK(count() == 1);
  restart();
  CAF_CHECK(count() == 0);
}

CAF_TEST(the effect results of a stuck actor do not wait for their commit) {
  auto slow = hang(bob);
  pass_time(1s);
  auto task = give(effect_result{name_of(row_kind::effect, bob, encode_number(1)), "id"});
  CAF_CHECK(responses.at(task).ok());
}

CAF_TEST(a timer does not wait until a busy actor has worked off its earlier ones) {
  for (auto i = 0; i < 3000; ++i)
    store_timer(bob, i, now - 1s);
  store_timer(ann, 0, now - 1ms);
  restart_unopened();
  finish(take_proposal());
  for (auto step = 0; step < 11; ++step) { // a page takes as long as a commit
    auto output = host->take_output();
    for (auto& [kind, jobs] : output.jobs)
      for (auto& each : jobs)
        each.run(), each.on_done();
    for (const auto& each : output.proposals)
      each.on_done(apply(each));
  }
  CAF_CHECK(rows.all.contains(name_of(row_kind::record, ann)) && rows.count(row_kind::timer) > 1000);
  commit();
  CAF_CHECK_EQUAL(sum_of(bob), 3000);
}

CAF_TEST(the reads for a timer do not grow with the due timers of its actor) {
  auto reads_per_timer = [&](const durable_id& actor, int count) {
    for (auto i = 0; i < count; ++i)
      store_timer(actor, i, now + 1s + millis{i / 100});
    restart();
    commit();
    auto before = rows.reads;
    pass_time(2s);
    CAF_CHECK_EQUAL(sum_of(actor), count);
    return static_cast<double>(rows.reads - before) / count;
  };
  auto few = reads_per_timer(ann, 1500);
  CAF_CHECK_LESS(reads_per_timer(bob, 4500), 1.2 * few);
}

CAF_TEST(a full queue at one actor leaves the partition open and holds no worker task) {
  auto slow = hang(bob);
  std::size_t tasks = 1;
  for (; responses.empty(); ++tasks)
    give(batch_of(bob, add{1}));
  CAF_CHECK(result_of(responses.begin()->first).error.code == status::proposal_queue_full);
  pass_time(5s);
  CAF_CHECK_EQUAL(responses.size(), tasks);
  CAF_CHECK(code_for(ann, pass{"carl"}) == status::success && sum_of(carl) == 1);
}

CAF_TEST(pushes of many senders leave capacity for the other tasks of their partition) {
  store_timer(ann, 0, now + 500ms);
  auto slow = hang(bob);
  std::size_t tasks = 0;
  for (; responses.empty(); ++tasks) {
    CAF_REQUIRE(tasks < 5000);
    push next{{"tally", std::to_string(tasks)}, bob, time(), time(), {{{tasks + 1, 1}, detail::pack(add{1})}}};
    give(bundle{{encode(host_task{next})}});
  }
  CAF_CHECK(result_of<bundle_result>(responses.begin()->first).responses.at(0).code == status::proposal_queue_full);
  pass_time(1s);
  CAF_CHECK_EQUAL(responses.size(), tasks);
  CAF_CHECK(sum_of(ann) == 1 && code_for(ann, pass{"carl"}) == status::success && sum_of(carl) == 1);
}

CAF_TEST(a backlog at one receiver rejects only the requests that would add to it) {
  use_channels(ann);
  use_channels(carl);
  auto slow = hang(bob);
  CAF_CHECK(code_for(carl, pass{"bob"}, "paid") == status::success);
  auto many = batch_of(ann, pass{"bob"});
  many.requests.resize(999, many.requests[0]);
  run(many);
  pass_time(2s, 2);
  CAF_CHECK(code_for(carl, pass{"bob"}, "new") == status::proposal_queue_full);
  CAF_CHECK(code_for(carl, pass{"bob"}, "paid") == status::success);
  CAF_CHECK(code_for(ann, pass{"carl"}) == status::success && sum_of(carl) == 1);
  CAF_CHECK(report().problems.empty());
  pass_time(27s);
  CAF_CHECK(test::contains(report().problems.at(0).text, "31 s")
            && test::contains(report().problems.at(0).text, "to tally \"bob\""));
  auto of_two_nodes = report().tables;
  merge_metrics(of_two_nodes, report().tables);
  CAF_CHECK_EQUAL(of_two_nodes.at(0).rows.at(0).values.end()[-3], 31.0);
  slow.run(), slow.on_done();
  pass_time(2s, 3);
  CAF_CHECK(code_for(carl, pass{"bob"}, "new") == status::success && report().problems.empty());
  CAF_CHECK_EQUAL(sum_of(bob), 1001);
}

CAF_TEST(the due timers of a slow actor delay no others and are reported) {
  for (auto i = 0; i < 1500; ++i)
    store_timer(bob, i, now + 1s);
  store_timer(ann, 0, now + 2s);
  auto slow = hang(bob);
  pass_time(2001ms);
  CAF_CHECK_EQUAL(sum_of(ann), 1);
  pass_time(30s);
  CAF_CHECK(report().problems.at(0).subject == "Timer backlog of tally");
  CAF_CHECK(code_for(ann, remind{}) == status::success);
  slow.run(), slow.on_done();
  CAF_CHECK(code_for(bob, remind{}) == status::proposal_queue_full);
  CAF_CHECK_EQUAL(sum_of(bob), 1500);
}

CAF_TEST(an old effect is reported even during its backoff) {
  rows.put_in_queue(
    {name_of(row_kind::effect, ann, encode_number(1)), encode(effect_row{{"mail", {}}, "id", now}), false, now + 1h},
    static_cast<std::uint8_t>(due_queue::effects));
  pass_time(10s, 3);
  CAF_CHECK(test::contains(report().problems.at(0).text, "type mail"));
}

CAF_TEST(accepted work comes before requests without starving them) {
  for (auto i = 0; i < 600; ++i)
    store_timer({"tally", "timer" + std::to_string(i)}, 0, now - 1ms);
  work();
  std::size_t requests = 0;
  for (; responses.empty(); ++requests)
    give(batch_of({"tally", std::to_string(requests)}, add{1}));
  CAF_CHECK_EQUAL(handler_runs(), 600U + 80);
  CAF_CHECK_EQUAL(requests, 80U + 2048 + 1);
  CAF_CHECK(result_of(responses.begin()->first).error.code == status::proposal_queue_full);
  CAF_CHECK_EQUAL(responses.size(), requests);
}

CAF_TEST(a backlog across many actors or effects congests only their type) {
  backlog found;
  for (auto i = 0; i < 65'536; ++i) {
    if (i == 500)
      CAF_CHECK(!found.congestion(due_queue::messages, bob) && !found.congestion(due_queue::effects, {"mail", {}}));
    found.add(due_queue::messages, {ann, {"tally", std::to_string(i)}, 2s});
    found.add(due_queue::effects, {ann, {"mail", {}}, 2s});
  }
  CAF_CHECK(found.congestion(due_queue::messages, bob) && !found.congestion(due_queue::messages, {"other", "bob"}));
  CAF_CHECK(found.congestion(due_queue::effects, {"mail", {}}) && !found.congestion(due_queue::effects, {"sms", {}}));
  CAF_CHECK(!found.congestion(due_queue::timers, bob));
}

CAF_TEST(the jobs before and after a slow one finish without it) {
  std::deque<host_job> pool;
  job_runner runner{[&](job_kind, std::string_view, auto run_group, auto on_done) {
    pool.push_back({run_group, on_done});
  }};
  auto drain = [&] {
    for (const auto& each : std::exchange(pool, {}))
      each.run(), each.on_done();
  };
  std::string finished;
  std::vector<host_job> jobs;
  for (auto name : {'a', 'b', 'c', 'd'})
    jobs.push_back({[&, name] { name == 'b' ? (runner.split_slow_groups(runner.check_interval()), drain()) : void(); },
                    [&, name] { finished += name; }});
  runner.start(job_kind::request, jobs, {});
  CAF_CHECK_EQUAL(pool.size(), 1U);
  drain();
  CAF_CHECK_EQUAL(finished, "acdb");
}

CAF_TEST(a group has up to 128 jobs of one type) {
  std::vector<host_job> pool;
  job_runner runner{[&](job_kind, std::string_view type, auto run_group, auto on_done) {
    pool.push_back({run_group, on_done, type});
  }};
  std::string ran;
  std::vector<host_job> jobs;
  for (auto i = 0; i < 130; ++i)
    for (std::string_view type : {"a", "b"})
      jobs.push_back({[&ran, type] { ran += type; }, [] {}, type});
  runner.start(job_kind::request, jobs, {});
  CAF_REQUIRE_EQUAL(pool.size(), 4U);
  for (std::size_t i = 0; i < pool.size(); ++i) {
    ran.clear();
    pool[i].run();
    CAF_CHECK_EQUAL(ran, std::string(i % 2 == 0 ? 128U : 2U, pool[i].type.front()));
  }
}

CAF_TEST(a type that keeps waiting for handler threads is reported) {
  auto live = counters->read();
  std::chrono::steady_clock::time_point since;
  live.saturated_types["tally"] = {64, since};
  CAF_CHECK(build_report(*code, live, {}, since + 2s).problems.empty());
  auto problems = build_report(*code, live, {}, since + 3s).problems;
  CAF_REQUIRE_EQUAL(problems.size(), 1U);
  CAF_CHECK(problems[0].code == finding_code::handler_slow);
  CAF_CHECK_EQUAL(problems[0].subject, "Waiting handlers of tally");
}

CAF_TEST_FIXTURE_SCOPE_END()
