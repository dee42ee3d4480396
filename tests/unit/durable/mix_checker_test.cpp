/// The checker of the mixed workload accepts correct histories, and finds each kind of violation.
#define CAF_SUITE durable_mix_checker

#include <caf/test/unit_test.hpp>

#include "tests/support/mix/journal_index.hpp"

using namespace kommander::mix;

namespace {

/// Writes the history of three actors, one handler after another.
struct script : history {
  script() : history{std::vector<journal>(3)} {}

  /// The caller does not learn the outcome, unless the test sets `writes.back()`.
  entry& request(std::uint32_t actor, task_id id, std::vector<output> outputs = {}) {
    writes.push_back({id, actor, 0, 0, {ending::unknown}});
    return journals[actor].emplace_back(entry{act::request, id, actor, 0, std::move(outputs)});
  }

  entry& handle(task_id id, std::vector<output> outputs = {}) {
    auto [by, sent] = journal_index{journals}.issued.at(id);
    return journals[sent->to].emplace_back(entry{sent->kind, id, by.actor, by.position, std::move(outputs)});
  }

  void end_call(task_id id, result outcome) {
    auto [by, sent] = journal_index{journals}.issued.at(id);
    journals[by.actor].push_back({act::outcome, outcome_id(id), sent->to, by.position, {}, outcome});
  }

  [[nodiscard]] std::string verdict() const {
    auto found = find_violations(*this);
    return found.empty() ? "correct" : found.front();
  }
};

result success(std::uint64_t version, task_id last) {
  return {ending::success, {version, last}};
}

} // namespace

CAF_TEST(each message and timer is handled exactly once) {
  for (auto kind : {act::send, act::enlist, act::timer}) {
    script run;
    auto to = kind == act::timer ? 0U : 1U;
    run.request(0, 10, {{kind, 101, to}});
    CAF_CHECK_EQUAL(run.verdict(), fmt::format("101 from actor 0 to actor {} has not ended", to));
    run.handle(101);
    CAF_CHECK_EQUAL(run.verdict(), "correct");
    run.handle(101);
    CAF_CHECK_EQUAL(run.verdict(), fmt::format("actor {} has handled 101 twice", to));
  }
}

CAF_TEST(an ask has exactly one outcome which matches its handler) {
  auto after = [](const std::vector<result>& outcomes) {
    script run;
    run.request(0, 10, {{act::ask, 101, 1}});
    run.handle(101);
    for (const auto& each : outcomes)
      run.end_call(101, each);
    return run.verdict();
  };
  CAF_CHECK_EQUAL(after({success(1, 101)}), "correct");
  CAF_CHECK_EQUAL(after({}), "101 from actor 0 to actor 1 has not ended");
  CAF_CHECK_EQUAL(after({success(1, 101), success(1, 101)}), "actor 0 has handled 1019 twice");
  CAF_CHECK_EQUAL(after({success(2, 101)}), "actor 0 has got a wrong outcome of 101");
  CAF_CHECK_EQUAL(after({{ending::rejected}}), "actor 0 has got a wrong outcome of 101");
}

CAF_TEST(a message that bounces is not handled) {
  script run;
  run.request(0, 10, {{act::send, 101, 1}});
  run.end_call(101, {ending::rejected});
  CAF_CHECK_EQUAL(run.verdict(), "correct");
  run.handle(101);
  CAF_CHECK_EQUAL(run.verdict(), "actor 0 has got a wrong outcome of 101");
}

CAF_TEST(nothing comes from an aborted run or a cancelled timer) {
  script aborted;
  aborted.request(0, 10, {{act::enlist, 101, 1}});
  aborted.handle(101);
  auto repeated = aborted;
  aborted.journals[0].clear();
  CAF_CHECK_EQUAL(aborted.verdict(), "actor 1 has handled 101, which no committed handler has issued");
  repeated.journals[1][0].issued_at = 1;
  CAF_CHECK_EQUAL(repeated.verdict(), aborted.verdict());
  script cancelled;
  cancelled.request(0, 10, {{act::timer, 101, 0}});
  cancelled.request(0, 20, {{act::cancel, 101}});
  CAF_CHECK_EQUAL(cancelled.verdict(), "correct");
  cancelled.handle(101);
  CAF_CHECK_EQUAL(cancelled.verdict(), "actor 0 has handled the timer 101 after its cancellation");
}

CAF_TEST(a response matches its request or its promise) {
  script run;
  run.request(0, 10).has_promise = true;
  run.request(0, 20, {{act::deliver, 10}});
  auto with = [&run](const result& response) {
    run.writes.front().response = response;
    return run.verdict();
  };
  CAF_CHECK_EQUAL(with(success(2, 20)), "correct");
  CAF_CHECK_EQUAL(with({ending::accepted}), "correct");
  for (auto wrong : {success(1, 10), result{ending::rejected}, result{ending::broken_promise}})
    CAF_CHECK_EQUAL(with(wrong), "the request 10 has got a wrong response");
  CAF_CHECK_EQUAL(with({ending::not_applied}), "actor 0 has handled the request 10, which was not applied");
  run.journals[0].clear();
  CAF_CHECK_EQUAL(with(success(2, 20)), "the request 10 has got a wrong response");
}

CAF_TEST(enlisted messages follow earlier ones and precede those of their own handler) {
  auto in_order = [](const std::vector<task_id>& ids) {
    script run;
    run.request(0, 10, {{act::send, 101, 1}});
    run.request(0, 20, {{act::send, 201, 1}, {act::enlist, 202, 1}, {act::enlist, 203, 1}});
    for (auto id : ids)
      run.handle(id);
    return run.verdict();
  };
  CAF_CHECK_EQUAL(in_order({101, 202, 203, 201}), "correct");
  CAF_CHECK(in_order({202, 203, 101, 201}).starts_with("203 has overtaken 101"));
  CAF_CHECK(in_order({101, 201, 202, 203}).starts_with("201 has overtaken 202"));
  CAF_CHECK(in_order({101, 203, 202, 201}).starts_with("203 has overtaken 202"));
}

CAF_TEST(outcomes and asked reads keep their place in the channel) {
  script outcome;
  outcome.request(0, 10, {{act::ask, 101, 1}});
  outcome.handle(101, {{act::send, 1011, 0}});
  outcome.end_call(101, success(1, 101));
  outcome.handle(1011);
  CAF_CHECK(outcome.verdict().starts_with("1019 has overtaken 1011"));
  outcome.retried = {1019};
  CAF_CHECK_EQUAL(outcome.verdict(), "correct");
  script read;
  read.request(0, 10, {{act::send, 101, 1}, {act::wait, 102, 1}});
  read.handle(101);
  read.end_call(102, success(0, 0));
  CAF_CHECK_EQUAL(read.verdict(), "the read 102 has overtaken an earlier message of actor 0");
}

CAF_TEST(a waiting ask ends once its version is reached and sees only committed states) {
  script run;
  run.request(2, 10, {{act::wait, 101, 1, 1}});
  CAF_CHECK_EQUAL(run.verdict(), "correct");
  run.request(0, 20, {{act::enlist, 201, 1}, {act::enlist, 202, 1}});
  run.handle(201);
  run.handle(202);
  CAF_CHECK_EQUAL(run.verdict(), "101 from actor 2 to actor 1 has not ended");
  auto seeing = [run](const result& outcome) {
    auto ended = run;
    ended.end_call(101, outcome);
    return ended.verdict();
  };
  CAF_CHECK_EQUAL(seeing(success(2, 202)), "correct");
  CAF_CHECK_EQUAL(seeing(success(1, 201)), "the read 101 has seen half of transaction 20");
  CAF_CHECK_EQUAL(seeing(success(2, 30)), "the read 101 has seen a state that was never committed");
  CAF_CHECK_EQUAL(seeing(success(0, 0)), "actor 2 has got a wrong outcome of 101");
}

CAF_TEST(transactions and reads have a serial order) {
  auto is_refuted = [](const script& run) { return run.verdict().contains("not strictly serializable"); };
  script crossing;
  crossing.request(0, 10, {{act::enlist, 101, 1}});
  crossing.request(1, 20, {{act::enlist, 201, 0}});
  crossing.handle(101);
  crossing.handle(201);
  CAF_CHECK(is_refuted(crossing));
  script skewed;
  skewed.request(0, 10, {{act::condition, 101, 1, 0}});
  skewed.request(1, 20, {{act::condition, 201, 0, 1}});
  CAF_CHECK_EQUAL(skewed.verdict(), "correct");
  skewed.journals[1][0].outputs[0].version = 0;
  CAF_CHECK(is_refuted(skewed));
  script read;
  read.request(0, 10, {{act::enlist, 101, 1}});
  read.handle(101);
  read.writes.back() = {10, 0, 1, 3, success(1, 10)};
  read.reads = {{20, 2, 5, {{1, {}}}}};
  CAF_CHECK_EQUAL(read.verdict(), "correct");
  read.reads = {{20, 4, 5, {{1, {}}}}}; // it begins after the response
  CAF_CHECK(is_refuted(read));
  read.reads = {{20, 2, 5, {{0, {1, 10}}, {1, {}}}}};
  CAF_CHECK(is_refuted(read));
}

CAF_TEST(an alias has one owner at a time) {
  script run;
  run.request(0, 10).alias = "ann";
  run.request(1, 20, {{act::send, 201, 0}}).alias = "ann";
  run.owners = {{"ann", 1}};
  auto late = run;
  late.handle(201); // the release follows the second claim
  CAF_CHECK_EQUAL(late.verdict(), "ann has had two owners, through 10 and 20");
  run.request(0, 30);
  run.handle(201);
  CAF_CHECK_EQUAL(run.verdict(), "correct");
  auto seen = run;
  seen.reads = {{40, 1, 2, {{0, {1, 10}}, {1, {1, 20}}}}};
  CAF_CHECK_EQUAL(seen.verdict(), "ann has had two owners in the snapshot 40");
  run.owners = {{"ann", 0}};
  CAF_CHECK_EQUAL(run.verdict(), "the lookups do not match the final aliases");
}

CAF_TEST(a transaction may hand an alias over) {
  script run;
  run.request(0, 10).alias = "ann";
  run.request(1, 20, {{act::enlist, 201, 0}}).alias = "ann";
  run.handle(201);
  run.owners = {{"ann", 1}};
  CAF_CHECK_EQUAL(run.verdict(), "correct");
}
