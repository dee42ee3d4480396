/// A bug costs one actor: suspensions, repairs and the time limit. Real crashes are in tests/process/bank_test.cpp.
#define CAF_SUITE durable_supervision

#include "tests/unit/durable/manual_partition.hpp"

#include "actors/durable/admin/queries.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/durable/probe.hpp"

using namespace host_app;
using durable_test::code_of;
using durable_test::must;
using durable_test::note;
using durable_test::probe;
using durable_test::probe_cluster;
using durable_test::says;

namespace {

struct supervision_fixture : manual_partition {
  std::size_t abandoned = 0;

  supervisor& supervision() const {
    return *code->supervision;
  }

  std::vector<incident> tick_for(millis time) {
    std::vector<incident> all;
    for (; time > 0ms; time -= supervisor::tick_interval)
      std::ranges::move(supervision().tick([&](auto) { ++abandoned; }), std::back_inserter(all));
    return all;
  }

  failure_or<repair_result> repair(const repair_actor& request) {
    auto [result, payload] = result_of<actor_response>(give(request));
    return result == status::success ? decode<repair_result>(payload) : failure{result, std::string{payload.view()}};
  }

  status add_to(const durable_id& actor, std::optional<std::string> key = {}) {
    auto batch = batch_of(actor, add{1});
    batch.requests[0].key = std::move(key);
    return run(batch).responses.at(0).code;
  }

  std::uint64_t version() const {
    return decode<actor_record>(rows.all.at(name_of(row_kind::record, ann)).value)->state_version;
  }

  /// Returns the job of a task without running it.
  host_job start(const host_task& task, task_id id, job_kind kind = job_kind::request) {
    work();
    host->on_task(id, encode(task));
    return host->take_output().jobs.at(kind).at(0);
  }

  application_report report() const {
    return build_report(*code, counters->read(), {}, {});
  }
};

std::string findings_of(probe_cluster& x) {
  std::string text;
  x.run_for(3s);
  for (auto node : x.up())
    for (auto report = must(x.call(node, get_status{})).application; const auto& each : report.problems)
      text += each.subject + ": " + each.text + "\n";
  return text;
}

/// Lets backlogs age, and returns the codes of all findings. None of them may mark a node.
std::string settled_codes(probe_cluster& x) {
  x.run_for(45s);
  std::string codes;
  for (auto found = must(x.call(1, get_diagnosis{})); const auto& each : found.findings) {
    CAF_MESSAGE(each.text);
    CAF_CHECK(!each.node);
    codes += (codes.empty() ? "" : " ") + std::string{to_string(each.code)};
  }
  return codes;
}

} // namespace

CAF_TEST_FIXTURE_SCOPE(supervision_tests, supervision_fixture)

CAF_TEST(receipts and keys come before a suspension and no key stores it) {
  auto batch = batch_of(ann, add{1});
  batch.requests[0].key = "paid";
  run(batch);
  must(repair({ann}));
  CAF_CHECK(run(batch).responses.at(0).code == status::success);
  CAF_CHECK(says(repair({{"tally", "anne"}, repair_kind::resume}), "check its name"));
  CAF_CHECK(add_to(ann, "paid") == status::success);
  CAF_CHECK(add_to(ann, "new") == status::suspended);
  batch = batch_of(ann, add{100});
  CAF_CHECK(run(batch).responses.at(0).code == status::suspended);
  must(repair({ann, repair_kind::resume}));
  CAF_CHECK(run(batch).responses.at(0).code
            == status::suspended); // a late duplicate of a request that was "not applied"
  CAF_CHECK(add_to(ann, "new") == status::success);
  CAF_CHECK_EQUAL(sum_of(ann), 2);
}

CAF_TEST(a handler past its time limit commits nothing and suspends its actor) {
  std::vector<incident> found;
  tally::during_add = [&] { found = tick_for(21s); };
  CAF_CHECK(run(batch_of(ann, add{5})).code == request_batch_status::failed);
  CAF_REQUIRE(found.size() == 1 && abandoned == 1 && rows.size() == 0);
  CAF_CHECK_EQUAL(found[0].reason, "the handler of add ran for more than 20000 ms");
  CAF_CHECK(add_to(ann) == status::suspended); // before the commit
  CAF_CHECK(result_of<actor_response>(give(found[0])).code == status::success);
  supervision().on_reported(found[0], true);
  restart();
  pass_time(1min, 3);
  CAF_CHECK(add_to(ann) == status::suspended && add_to(bob) == status::success);
  must(repair({ann, repair_kind::resume}));
  CAF_CHECK(result_of<actor_response>(give(found[0])).code == status::not_found); // from a node that was down
  CAF_CHECK_EQUAL(sum_of(ann), 0);
  pass_time(24h, 9);
  CAF_CHECK_EQUAL(rows.size(), 1U);
}

CAF_TEST(a stalled disk and a slow effect and a shutdown suspend nothing) {
  std::vector<incident> found;
  tally::during_add = [&] { supervisor::read_disk([&] { found = tick_for(1min); }); };
  CAF_CHECK(add_to(ann) == status::success && found.empty());
  tally::during_add = [&] {
    for (int i = 0; i < 300; ++i) // an endless loop of reads is not the disk's fault
      supervisor::read_disk([&] { tick_for(1ms); });
  };
  run(batch_of(bob, add{1}));
  CAF_CHECK_EQUAL(abandoned, 1U);
  supervisor::scope effect{supervision(), ann, "mail", now, true};
  tick_for(1min);
  CAF_CHECK_EQUAL(abandoned, 1U);
  supervisor::scope handler{supervision(), ann, "add", now};
  supervision().stop();
  tick_for(2s);
  CAF_CHECK(abandoned == 3 && !supervision().await_tick() && !supervision().find_suspension(ann, "add"));
}

CAF_TEST(a write to the crash log is a pending file call) {
  test::temporary_directory scratch;
  auto health = std::make_shared<kommander::detail::store_health>();
  crash_log file;
  file.open(scratch / "handlers", health);
  std::jthread writer{[&](const std::stop_token& stop) {
    for (std::int64_t time = 0; !stop.stop_requested(); ++time)
      file.save({run_record{.time = time}}, false);
  }};
  CAF_CHECK(test::eventually([&] { return health->file_calls.find_overdue(0s, 0s) == "writing the crash log"; }));
}

CAF_TEST(an incident outlives its process until it is committed) {
  test::temporary_directory scratch;
  auto restarted = [&] {
    code->supervision = make_supervisor();
    supervision().open(scratch / "handlers");
    return tick_for(1s);
  };
  restarted();
  tally::during_add = [&] { tick_for(21s); };
  run(batch_of(ann, add{1}));
  tally::during_add = [&] { tick_for(5s); }; // the file now says that bob is running, as after kill -9
  add_to(bob);
  restarted();
  auto found = restarted();
  CAF_REQUIRE(found.size() == 1 && found[0].actor == ann);
  CAF_CHECK(add_to(ann) == status::suspended && add_to(bob) == status::success);
  supervision().on_reported(found[0], false);
  CAF_REQUIRE(tick_for(1s) == found);
  supervision().on_reported(found[0], true);
  tick_for(1s);
  CAF_CHECK(restarted().empty());
  std::ofstream{scratch / "handlers"} << std::string(100'000, '\3');
  CAF_CHECK(restarted().empty());
}

CAF_TEST(a suspended handler explains only its own threads and suspensions) {
  type_suspensions all;
  all.add({ann, "add", now, "it hung"}, 1);
  supervision().set_type_suspensions(encode(all));
  const row_counts counts{{static_cast<char>(row_kind::suspension) + ("!" + ann.type), 2}};
  auto found = std::make_shared<backlog>();
  auto explains = [&](finding_code symptom) {
    host_metrics::snapshot live;
    live.backlogs[partition_id{1}] = found;
    std::map<finding_code, reported_problem> problems;
    for (auto built = build_report(*code, live, counts, {}); const auto& each : built.problems)
      problems[each.code] = each;
    return std::ranges::count(problems.at(symptom).causes, problems.at(finding_code::type_suspended).faults.at(0)) > 0;
  };
  found->suspended = {{ann, "add"}, {bob, "add"}};
  CAF_CHECK(explains(finding_code::actor_suspended));
  found->suspended.back() = {bob, "", now, "the handler of add is slow"};
  CAF_CHECK(!explains(finding_code::actor_suspended));
  supervisor::scope first{supervision(), ann, "add", now};
  tick_for(21s);
  CAF_CHECK(explains(finding_code::threads_abandoned));
  supervisor::scope second{supervision(), bob, "fill", now};
  tick_for(21s);
  CAF_CHECK(!explains(finding_code::threads_abandoned));
}

CAF_TEST(repeated kills name what was running and suspend nothing) {
  test::temporary_directory scratch;
  auto start_node = [&] {
    code->supervision = make_supervisor();
    supervision().open(scratch / "handlers");
  };
  auto kill_during = [&](const durable_id& actor, millis run_time) {
    supervisor::scope{supervision(), bob, "finished", now}.finish();
    supervisor::scope running{supervision(), actor, "fill", now};
    supervisor::scope{supervision(), bob, "finished", now}.finish();
    tick_for(run_time);
    std::filesystem::copy(scratch / "handlers", scratch / "at the kill");
    running.finish();
    std::filesystem::rename(scratch / "at the kill", scratch / "handlers");
    start_node();
  };
  start_node();
  kill_during(ann, 1s);
  kill_during(bob, 1s);
  CAF_CHECK(report().problems.empty());
  kill_during(ann, 0s); // too fast for the watchdog
  CAF_CHECK(report().problems.at(0).text.ends_with(
    R"(: fill at tally "ann" (at least 2 of 3 times), fill at tally "bob" (at least 1 of 3 times).)"));
  kill_during(ann, 1s);
  CAF_CHECK(test::contains(report().problems.at(0).text, "\"ann\" (at least 3 of 4 times)"));
  CAF_CHECK(tick_for(1s).empty() && !supervision().find_suspension(ann, "fill"));
  CAF_CHECK((build_report(*code, {}, {}, std::chrono::steady_clock::now() + 10min).problems.empty()));
  supervision().stop();
  tick_for(1s);
  start_node();
  CAF_CHECK(supervision().kills().count == 0 && supervision().kills().interrupted.empty());
}

CAF_TEST(a handler that fails in three actors within an hour is suspended for its type) {
  run(batch_of(ann, remind{}));
  type_suspensions all;
  for (auto [name, at] : {std::pair{"a", 0min}, {"b", 61min}, {"b", 61min}, {"c", 62min}})
    all.add({{"tally", name}, "add", at}, 3);
  CAF_CHECK(!all.find("tally", "add"));
  all.add({{"tally", "d"}, "add", 63min}, 3);
  supervision().set_type_suspensions(encode(all));
  pass_time(30s, 4);
  CAF_CHECK(add_to(ann) == status::suspended && sum_of(ann) == 0);
  CAF_CHECK(counters->read().backlogs.at(partition)->oldest.empty());
  CAF_CHECK(report().problems.at(0).subject == "Suspended handler add of tally");
  all.resume("tally");
  supervision().set_type_suspensions(encode(all));
  commit();
  CAF_CHECK_EQUAL(sum_of(ann), 1);
}

CAF_TEST(a node with too many abandoned threads runs no handler until one returns) {
  std::list<supervisor::scope> hanging;
  while (hanging.size() < supervision().limits.abandoned_threads_max)
    hanging.emplace_back(supervision(), durable_id{"tally", std::to_string(hanging.size())}, "fill", now);
  tick_for(12s);
  CAF_CHECK(test::contains(report().problems.at(0).text, "tally \"0\" has been handling fill for 12 s"));
  tick_for(9s);
  CAF_CHECK(supervision().find_suspension(ann, "fill")); // without any commit
  CAF_CHECK(!report().restart_reason.empty());
  CAF_CHECK(run(batch_of(ann, add{1})).code == request_batch_status::failed);
  hanging.pop_back();
  supervision().on_reported(supervision().read().pending.at(0), false);
  CAF_CHECK(tick_for(1s).empty()); // a retry waits for the other reports
  CAF_CHECK(report().restart_reason.empty() && add_to(ann) == status::success);
}

CAF_TEST(a repair fences a running handler and its request runs again) {
  add_to(ann);
  auto late = start(batch_of(ann, add{5}), 1);
  late.run();
  must(repair({.actor = ann, .kind = repair_kind::set, .content = R"({"sum":100})", .version = version()}));
  late.on_done();
  CAF_CHECK_EQUAL(sum_of(ann), 105);
  late = start(batch_of(ann, add{5}), 2);
  must(repair({ann}));
  CAF_CHECK(result_of(2).responses.at(0).code == status::suspended);
  must(repair({ann, repair_kind::resume}));
  auto runs = handler_runs();
  late.run(), late.on_done();
  CAF_CHECK(handler_runs() == runs);
  CAF_CHECK_EQUAL(sum_of(ann), 105);
}

CAF_TEST(a fenced handler does not see the rows that a repair has changed) {
  run(batch_of(ann, fill{3, 1}));
  auto late = start(batch_of(ann, guess{}), 1);
  rows.before_table_read = [&] { must(repair({ann, repair_kind::destroy})); };
  auto runs = handler_runs();
  late.run(), late.on_done();
  CAF_CHECK(handler_runs() == runs + 1); // only the second run has ended
}

CAF_TEST(a disk that stalls under a fenced handler suspends nothing) {
  run(batch_of(ann, fill{3, 1}));
  auto late = start(batch_of(ann, guess{}), 1);
  rows.before_table_read = [&] {
    must(repair({ann}));
    rows.before_next_read = [&] { CAF_CHECK(tick_for(1min).empty()); };
  };
  late.run();
  CAF_CHECK(!rows.before_next_read && abandoned == 0);
  late.on_done();
}

CAF_TEST(messages for a suspended handler congest no other message) {
  type_suspensions all;
  all.add({bob, "add"}, 1);
  supervision().set_type_suspensions(encode(all));
  auto batch = batch_of(ann, pass{"bob"});
  batch.requests.resize(1001, actor_request{batch.requests[0]});
  run(batch);
  pass_time(2s, 3);
  auto waiting = counters->read().backlogs.at(partition);
  CAF_CHECK(!waiting->oldest.empty() && !waiting->congestion(due_queue::messages, bob));
  auto last_finding = [&](std::uint64_t outbox) {
    return build_report(*code, counters->read(), {{"o.tally", outbox}}, {}).problems.back().subject;
  };
  CAF_CHECK(last_finding(9999) != "Message backlog of tally" && last_finding(10'000) == "Message backlog of tally");
}

CAF_TEST(set checks the version of the state and keeps the tables) {
  run(batch_of(ann, fill{3, 1}));
  repair_actor request{.actor = ann, .kind = repair_kind::set, .content = R"({"sum":100})", .version = version()};
  give(batch_of(ann, add{1})); // proposed already, so it wins
  CAF_CHECK(code_of(repair(request)) == status::version_conflict);
  request.version = version();
  must(repair({ann}));
  add_to(ann); // writes a receipt
  must(repair(request));
  CAF_CHECK(code_of(repair(request)) == status::version_conflict);
  request.version.reset();
  CAF_CHECK(says(repair(request), "needs the expected version"));
  must(repair({ann, repair_kind::resume}));
  run(batch_of(ann, guess{}, remind{}));
  CAF_CHECK_EQUAL(sum_of(ann), 101);
  must(repair({ann, repair_kind::destroy}));
  CAF_CHECK(sum_of(ann) == 0 && rows.count(row_kind::table) + rows.count(row_kind::timer) == 0);
  CAF_CHECK(code_of(repair({ann, repair_kind::destroy})) == status::not_found);
}

CAF_TEST(send runs once for its key and needs force during a suspension) {
  repair_actor request{.actor = ann, .kind = repair_kind::send, .message = "add", .content = R"({"amount":7})"};
  CAF_CHECK(says(repair(request), "idempotency key"));
  request.key = "refund";
  must(repair({ann}));
  CAF_CHECK(code_of(repair(request)) == status::suspended);
  request.force = true;
  auto hanging = start(request, 1, job_kind::accepted);
  give(incident{ann, "add", now});
  CAF_CHECK(result_of<actor_response>(1).code == status::errored);
  for (int i = 0; i < 2; ++i)
    CAF_CHECK(must(repair(request)).response == "7");
  CAF_CHECK(add_to(ann) == status::suspended);
}

CAF_TEST(purge reports a message that its receiver has handled and causes no duplicate) {
  use_channels(ann);
  routes_calls = false;
  auto batch = batch_of(ann, pass{"bob"}, pass{"bob"}, pass{"bob"});
  run(batch);
  host->on_task(++numbers, open.calls.at(0).payload); // handled, but the acknowledgement is lost
  auto result = must(repair({.actor = ann, .kind = repair_kind::purge, .limit = 2}));
  CAF_REQUIRE(result.purged.size() == 2 && result.has_more && rows.count(row_kind::outbox) == 1);
  CAF_CHECK(result.purged[0].receiver == bob && result.purged[0].content == R"({"amount":1})");
  CAF_CHECK(must(repair({.actor = ann, .kind = repair_kind::purge, .receiver = ann})).purged.empty());
  restart();
  routes_calls = true;
  run(batch); // its receipt has stayed
  pass_time(1s, 10);
  CAF_CHECK(sum_of(bob) == 3 && rows.count(row_kind::outbox) + rows.count(row_kind::dead_letter) == 0);
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST(messages and timers and effects wait through a suspension and a split and a failover) {
  probe_cluster x;
  x.failing = {"letter"};
  must(x.run(x.ann, [](probe&, context& here) {
    here.emit(durable_test::mail{"letter"});
    for (int i = 1; i <= 300; ++i)
      here.send_after(std::to_string(i), 2s + i * 10ms, note{std::to_string(i)});
  }));
  must(x.repair({{"probe", x.ann}, repair_kind::suspend, "an audit"}));
  x.failing.clear();
  x.mails.clear();
  must(x.run(x.bob, [&](probe&, context& here) { here.send<probe>(x.ann, note{"sent"}); }));
  x.run_for(10s);
  x.split_at<probe>(x.ann);
  x.fail_over(x.ann);
  CAF_CHECK(says(x.call<probe>(x.ann, note{"no"}), "is suspended: an operator requested it (an audit)"));
  CAF_CHECK(test::contains(findings_of(x), "1 actor is suspended. probe \"" + x.ann));
  CAF_CHECK(x.runs.empty() && x.mails.empty());
  must(x.repair({{"probe", x.ann}, repair_kind::resume}));
  x.wait_until_idle();
  auto notes = x.notes(x.ann) + " ";
  CAF_CHECK_EQUAL(notes.erase(notes.find("sent "), 5), durable_test::numbers(1, 300) + " ");
  CAF_CHECK_EQUAL(x.mails.size(), 1U);
  CAF_CHECK_EQUAL(findings_of(x), "");
}

CAF_TEST(a repair that meets a split is retried) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    probe_cluster x{{.seed = seed}};
    must(x.call<probe>(x.ann, note{"a"}));
    x.network->set_faults({0, 0, 0, 1ms, 10ms});
    const change_partitions request = split_partition{x.partition_of<probe>(x.ann)};
    auto split = x.ask<change_result>(x.node(x.leader_of(system_partition)), request);
    while (!split->done())
      for (auto kind : {repair_kind::suspend, repair_kind::resume})
        must(x.repair({{"probe", x.ann}, kind}));
    CAF_CHECK(split->value && split->value->code == status::success);
  }
}

CAF_TEST(a bug has its own status and a finding and is marked for the sender) {
  probe_cluster x;
  x.buggy = {"bug"};
  x.failing = {"refund"};
  CAF_CHECK(code_of(x.call<probe>(x.bob, note{"refund"})) == status::rejected && findings_of(x).empty());
  CAF_CHECK(code_of(x.call<probe>(x.bob, note{"bug"}, {"key"})) == status::handler_failed);
  CAF_CHECK(test::contains(findings_of(x), "Failing handlers of probe"));
  for (const auto* text : {"bug", "refund"})
    must(x.run(x.ann, [&](probe&, context& here) { here.send<probe>(x.bob, durable_test::parcel{text}); }));
  x.wait_until_idle();
  CAF_CHECK(x.returned_as_bug == std::set<std::string>{"bug"});
  x.buggy.clear();
  CAF_CHECK(code_of(x.call<probe>(x.bob, note{"bug"}, {"key"})) == status::handler_failed);
}

CAF_TEST(each cause has one finding with its own code and marks no node) {
  probe_cluster x;
  x.move_leader(x.first, 1);
  x.move_leader(x.second, 2);
  x.failing = {"bad"};
  for (const auto& name : {x.ann, x.bob})
    must(x.run(name, [&](probe&, context& here) {
      here.emit(durable_test::mail{"bad"});
      here.send<probe>(x.bob, note{"bad"});
    }));
  CAF_CHECK_EQUAL(settled_codes(x), "dead_letters effect_failing");
  auto found = must(x.call(3, get_diagnosis{}));
  CAF_CHECK(found.findings.at(0).text.starts_with("Dead letters of probe: 2 messages have failed permanently. Last"));
  CAF_CHECK(!found.has_application_outage());
  must(x.repair({{"probe", x.bob}, repair_kind::suspend}));
  must(x.run(x.ann, [&](probe&, context& here) { here.send<probe>(x.bob, note{"waits"}); }));
  CAF_CHECK_EQUAL(settled_codes(x), "actor_suspended dead_letters effect_failing");
  must(x.repair({{"probe", ""}, repair_kind::suspend}));
  must(x.repair({{"probe", x.bob}, repair_kind::resume}));
  CAF_CHECK_EQUAL(settled_codes(x), "type_suspended dead_letters effect_failing");
  found = must(x.call(3, get_diagnosis{}));
  CAF_CHECK(found.findings.at(0).severity == finding_severity::critical);
  CAF_CHECK(summarize(found).state == cluster_state::partly_down);
}

CAF_TEST(a bug and its dead letter are one finding) {
  probe_cluster x;
  x.buggy = {"bug"};
  must(x.run(x.ann, [&](probe&, context& here) { here.send<probe>(x.bob, note{"bug"}); }));
  CAF_CHECK_EQUAL(settled_codes(x), "handler_failing");
}

CAF_TEST(a custom report that throws hides no outage) {
  probe_cluster x{{}, {.report = []() -> application_report { throw std::runtime_error{"no counters"}; }}};
  must(x.repair({{"probe", ""}, repair_kind::suspend}));
  CAF_CHECK_EQUAL(settled_codes(x), "type_suspended report_incomplete");
}
