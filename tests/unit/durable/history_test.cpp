/// An actor's history is bounded, committed with each change, and removed with the actor.
#define CAF_SUITE durable_history

#include "tests/unit/durable/inspected_cluster.hpp"
#include "tests/unit/durable/manual_partition.hpp"

namespace history_test {

using namespace host_app;

struct poll {};
KOMMANDER_FIELDS(poll)

struct fan_out {
  bool fails = false;
};
KOMMANDER_FIELDS(fan_out, fails)

struct poller {
  auto on(const pass& x, context& here) {
    here.ask<tally>(x.to, add{1});
    auto verdict = here.make_promise();
    verdict.reject("failed");
    return verdict;
  }

  void on(const outcome_of<add>& result) {
    result.ignore();
  }

  void on(const poll&, context& here) {
    here.send_after("poll", 1s, poll{});
  }

  void on(const fan_out& x, context& here) {
    for (int i = 0; i < 20; ++i)
      here.send<tally>("bob", add{1});
    if (x.fails)
      throw rejection{"no"};
  }
};
KOMMANDER_FIELDS(poller)
KOMMANDER_DURABLE(poller, poll, fan_out, pass)

const durable_id pat{"poller", "pat"};

struct history_fixture : manual_partition {
  history_fixture() {
    restart_with<tally, poller>();
    keep(4);
  }

  void keep(std::size_t kept) {
    code->history_sizes = {{"tally", kept}, {"poller", kept}};
  }

  /// Oldest first, including garbage.
  std::vector<history_entry> history(const durable_id& actor = ann) const {
    std::vector<history_entry> found;
    for (const auto& [name, each] : rows.all)
      if (name.starts_with(name_of(row_kind::history, actor)))
        found.push_back(decode<history_entry>(each.value).value());
    return found;
  }

  std::string messages(const durable_id& actor = ann) const {
    std::string text;
    for (const auto& each : history(actor))
      text += each.message + ";";
    return text;
  }

  void add_up_to(std::int64_t last) {
    for (std::int64_t i = 1; i <= last; ++i)
      run(batch_of(ann, add{i}));
  }
};

CAF_TEST_FIXTURE_SCOPE(history_tests, history_fixture)

CAF_TEST(an entry names the sender and the outcome) {
  run(batch_of(ann, pass{"bob"}, edit{.changes = {}, .fails = true}));
  CAF_REQUIRE_EQUAL(messages() + messages(bob), "pass;edit;add;");
  auto sent = history()[0], failed = history()[1], received = history(bob)[0];
  CAF_CHECK(sent.time == now && sent.source == history_source::request && !sent.sender && sent.code == status::success);
  CAF_CHECK(sent.outputs.total == 1 && sent.outputs.first.at(0).receiver == bob);
  CAF_CHECK(failed.code == status::rejected && failed.reason == "no");
  CAF_CHECK(received.source == history_source::actor && received.sender == ann);
}

CAF_TEST(an entry is committed with its change and only once) {
  auto request = batch_of(ann, add{1});
  proposal_for(request);
  restart();
  CAF_CHECK_EQUAL(messages(), "");
  apply(proposal_for(request));
  CAF_CHECK(messages() == "add;" && entries == 1);
  restart();
  run(request);
  add_once();
  add_once();
  CAF_CHECK_EQUAL(messages(), "add;add;");
}

CAF_TEST(reads and actors without a state leave no entry) {
  run(batch_of(bob, edit{.changes = {}, .fails = true}));
  run(batch_of(ann, add{1}));
  auto before = entries;
  sum_of(ann);
  CAF_CHECK(entries == before && rows.count(row_kind::history) == 1);
}

CAF_TEST(the history keeps only the newest entries) {
  keep(100);
  add_up_to(120);
  CAF_REQUIRE_EQUAL(history().size(), 100U);
  CAF_CHECK(decode<add>(*history().front().content).value().amount == 21);
  for (std::size_t size : {2U, 0U}) { // later releases
    keep(size);
    add_up_to(1);
    pass_time(1s, 3);
    CAF_CHECK_EQUAL(history().size(), size);
  }
}

CAF_TEST(an entry is bounded) {
  add_up_to(1);
  run(batch_of(ann, edit{{{{std::string(history_content_bytes_max, 'k'), 0}, 1}}, false, false}));
  CAF_CHECK(history().back().message == "edit" && !history().back().content);
  run(batch_of(pat, fan_out{}, fan_out{true}));
  CAF_CHECK(history(pat).at(0).outputs.total == 20 && history(pat)[0].outputs.first.size() == history_outputs_max);
  CAF_CHECK(history(pat).at(1).outputs.total == 0); // rolled back
}

CAF_TEST(destroy removes the history but not that of a successor) {
  keep(100);
  add_up_to(100);
  run(batch_of(ann, vanish{}, remind{}));
  pass_time(1s, 3);
  CAF_CHECK_EQUAL(messages(), "remind;");
  run(batch_of(ann, vanish{}));
  CAF_CHECK_EQUAL(messages(), "");
}

CAF_TEST(a polling timer displaces nothing) {
  run(batch_of(pat, poll{}));
  pass_time(2s, 10);
  CAF_REQUIRE_EQUAL(messages(pat), "poll;poll;");
  auto ticks = history(pat)[1];
  CAF_CHECK(ticks.source == history_source::timer && ticks.count == 10 && ticks.time == now);
}

CAF_TEST(a retrying caller displaces nothing) {
  add_up_to(1);
  for (int i = 0; i < 10; ++i)
    run(batch_of(ann, edit{.changes = {}, .fails = true}));
  CAF_CHECK(messages() == "add;edit;" && history()[1].count == 10);
}

CAF_TEST(both ends of an ask record its response) {
  run(batch_of(pat, pass{"bob"}));
  pass_time(1s, 3);
  CAF_CHECK(history(pat).at(0).outputs.first.at(0).kind == output_kind::ask);
  CAF_CHECK(history(bob).at(0).outputs.first.at(0).message == "completed<add>");
  CAF_CHECK(history(pat).at(1).kind == handler_kind::completed && history(pat)[1].sender == bob);
}

CAF_TEST(a repair that starts a failing workflow is reported as applied) {
  auto result = result_of<actor_response>(give(repair_actor{
    .actor = pat, .kind = repair_kind::send, .message = "pass", .content = R"({"to":"bob"})", .key = "k"}));
  CAF_CHECK(result.code == status::workflow_failed && history(pat).at(0).code == status::workflow_failed);
}

CAF_TEST(incidents and repairs are recorded but blocked requests are not ) {
  add_up_to(1);
  result_of<actor_response>(give(incident{ann, "add", now, "it crashed"}));
  add_up_to(5);
  result_of<actor_response>(give(repair_actor{.actor = ann, .kind = repair_kind::resume}));
  result_of<actor_response>(
    give(repair_actor{.actor = ann, .kind = repair_kind::send, .message = "remind", .key = "k"}));
  CAF_REQUIRE_EQUAL(messages(), "add;suspend;resume;remind;");
  CAF_CHECK(history()[1].reason == "it crashed" && history()[3].source == history_source::repair);
}

CAF_TEST(the history has no say in who may use the disk reserve) {
  auto type_of = [this](const auto& message) {
    auto proposal = proposal_for(batch_of(ann, message));
    proposal.on_done(apply(proposal));
    return std::string{proposal.type};
  };
  cell key{std::string(200, 'k'), 0};
  CAF_CHECK_EQUAL(type_of(edit{{{key, 1}}}), batch_type);
  CAF_CHECK_EQUAL(type_of(edit{{{key, std::nullopt}}}), removal_batch_type);
  for (int i = 0; i < 4; ++i) // these displace larger entries
    CAF_CHECK_EQUAL(type_of(add{1}), batch_type);
}

CAF_TEST(a node rejects an invalid history setting) {
  auto error_of = [](const durable_options& options) -> std::string {
    try {
      durable_test::inspected_cluster{testing::release_of<tally>(options), {}};
      return {};
    } catch (const std::exception& error) {
      return error.what();
    }
  };
  CAF_CHECK_NOT_EQUAL(error_of(durable_options{}.keep_history<tally>(1001)).find("maximum is 1000"), std::string::npos);
  CAF_CHECK_NOT_EQUAL(error_of(durable_options{}.keep_history<poller>()).find("the type poller"), std::string::npos);
}

CAF_TEST_FIXTURE_SCOPE_END()

} // namespace history_test
