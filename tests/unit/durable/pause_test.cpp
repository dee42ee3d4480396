/// A restored or recovered cluster runs no work until an operator resumes it.
#define CAF_SUITE durable_pause

#include "tests/unit/durable/inspected_cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "actors/common/restore_pause.hpp"
#include "actors/durable/cluster_metadata.hpp"
#include "tests/support/text.hpp"

namespace pause_test {

using namespace durable_test;

/// Starts a timer, an effect, a message and an ask.
struct plan {};
KOMMANDER_FIELDS(plan)

struct note {
  std::string text;
};
KOMMANDER_FIELDS(note, text)

struct get_notes {};
KOMMANDER_FIELDS(get_notes)

struct mail {};
KOMMANDER_FIELDS(mail)

struct clerk {
  std::set<std::string> notes;

  void on(const plan&, context& here);

  void on(const note& next) {
    notes.insert(next.text);
  }

  std::size_t on(const get_notes&) const {
    return notes.size();
  }

  void on(const outcome_of<get_notes>& result) {
    notes.insert(result.ok() ? "outcome" : result.reason());
  }
};
KOMMANDER_FIELDS(clerk, notes)
KOMMANDER_DURABLE(clerk, plan, note, get_notes)

void clerk::on(const plan&, context& here) {
  here.send_after("soon", 1s, note{"timer"});
  here.send_after("late", 24h, note{"late timer"});
  here.emit(mail{});
  here.send<clerk>(here.name(), note{"message"});
  here.ask<clerk>("other", get_notes{});
}

namespace later {

struct clerk {
  std::set<std::string> notes;
  std::int64_t salary = 0;

  void on(const plan&) {}

  void on(const note&) {
    ++salary;
  }

  std::size_t on(const get_notes&) const {
    return notes.size();
  }
};
KOMMANDER_FIELDS(clerk, notes, salary)
KOMMANDER_DURABLE(clerk, plan, note, get_notes)

} // namespace later

/// Sets the pause as a restore does. durable_bank and stored_data restore real backups.
struct paused_clerks {
  paused_clerks() {
    must(x.call<clerk>("ann", note{"before"}, {.key = "old"}));
    auto is_stored = false;
    durable::update_metadata(
      caf::actor_cast<feed_source>(x.node(1)), restore_status_key,
      [](const bytes&) { return encode(restore_status{.paused_backup_ms = 1'800'000'000'000}); }, 10s,
      [&](const failure_or<bytes>& stored) { is_stored = stored.ok(); });
    x.wait_until([&] { return is_stored; }, "the pause is stored");
    x.run_for(1s);
  }

  actor_counts count() {
    return x.await(x.ask<actor_counts>(x.client().inspector(), count_actors{}));
  }

  std::size_t notes() {
    return must(x.call<clerk>("ann", get_notes{}));
  }

  void resume() {
    must(x.repair({.actor = {}, .kind = repair_kind::resume_cluster}));
  }

  std::size_t mails = 0;
  inspected_cluster x{testing::release_of<clerk>(durable_options{.key_retention = 10s}.on_effect<mail>(
                        [this](const mail&, const effect_info&) { ++mails; })),
                      {.partitions = 2}};
};

CAF_TEST(a recovery from one log pauses the cluster) {
  auto log = memory_wal();
  inspected_cluster x{
    testing::release_of<clerk>(durable_options{}.on_effect<mail>([](const mail&, const effect_info&) {})),
    {.nodes = 1, .log = [log](std::size_t) { return log; }}};
  must(x.call<clerk>("ann", plan{}));
  x.wait_until_idle(); // the timer is still pending
  auto before = must(x.call<clerk>("ann", get_notes{}));
  x.stop(1);
  x.scheduler.settle();
  auto report = must(recover_offline(log, {.survivor = raft_id{1}, .members = {}, .reason = "a test", .force = true}));
  CAF_CHECK(std::ranges::any_of(report.warnings, [](const auto& each) { return each.contains("backup resume"); }));
  must(x.start(1));
  x.run_for(1min);
  CAF_CHECK_EQUAL(must(x.call<clerk>("ann", get_notes{}, {.node = 1})), before);
  x.await(x.ask<repair_result>(x.client(1).inspector(), repair_actor{{}, repair_kind::resume_cluster}));
  x.run_for(1min);
  CAF_CHECK_EQUAL(must(x.call<clerk>("ann", get_notes{}, {.node = 1})), before + 1);
}

CAF_TEST_FIXTURE_SCOPE(pause_tests, paused_clerks)

CAF_TEST(reads and repairs work but no request changes anything) {
  CAF_CHECK_EQUAL(notes(), 1U);
  for (const auto& key : {std::optional<std::string>{}, std::optional<std::string>{"new"}}) {
    auto write = x.call<clerk>("ann", note{"during"}, {.key = key});
    CAF_CHECK(code_of(write) == status::suspended && says(write, "kommanderctl backup resume"));
  }
  CAF_CHECK(code_of(x.call<clerk>("ann", get_notes{}, {.key = "read"})) == status::suspended); // it would be stored
  x.run_for(1min);
  CAF_CHECK(x.call<clerk>("ann", note{"before"}, {.key = "old"}).ok()); // the key has not expired
  must(x.repair({.actor = {"clerk", "ann"},
                 .kind = repair_kind::send,
                 .message = "note",
                 .content = R"({"text":"fix"})",
                 .key = "k"}));
  CAF_CHECK_EQUAL(notes(), 2U);
  resume();
  must(x.call<clerk>("ann", note{"during"}, {.key = "new"}));
  CAF_CHECK(notes() == 3 && !count().paused_backup_time);
  resume();
}

CAF_TEST(no timer or message or effect runs through restarts until the cluster is resumed) {
  must(x.repair({.actor = {"clerk", "ann"}, .kind = repair_kind::send, .message = "plan", .key = "k"}));
  x.run_for(1min);
  for (auto number : x.up())
    x.cut_power(number);
  x.start_all();
  x.split_at<clerk>("ann");
  x.run_for(1min);
  CAF_CHECK(notes() == 1 && mails == 0);

  auto found = count();
  const auto& due = found.types.at(0);
  CAF_CHECK(found.paused_backup_time == 1'800'000'000'000ms && !found.is_backup_inconsistent);
  CAF_CHECK(due.timers == 2 && due.due_timers == 1 && due.effects == 1 && due.outbox == 2);
  auto findings = must(x.call(1, get_diagnosis{})).findings;
  CAF_REQUIRE_EQUAL(findings.size(), 1U);
  CAF_CHECK(test::contains(findings[0].remedy, "kommanderctl backup resume"));

  resume();
  x.wait_until_idle();
  CAF_CHECK(notes() == 4 && mails == 1 && x.problems().empty());
}

CAF_TEST(a release that is older than the data resumes the cluster only by force) {
  auto options = durable_options{}.on_effect<mail>([](const mail&, const effect_info&) {});
  auto resume_through = [&](std::size_t node, bool force = false) {
    repair_actor request{.actor = {}, .kind = repair_kind::resume_cluster, .force = force};
    auto open = x.ask<repair_result>(x.client(node).inspector(), request);
    x.wait_until([&] { return open->done(); }, "the inspector responds");
    return open->value ? failure_or<repair_result>{*open->value} : failure_of(*open->error);
  };
  x.install(testing::release_of<later::clerk>(options));
  x.install(3, testing::release_of<clerk>(options));
  for (std::size_t node : {0, 1}) { // a client, and a node with the right release
    auto refused = resume_through(node);
    CAF_CHECK(code_of(refused) == status::schema_conflict && says(refused, "the actor clerk"));
  }
  CAF_CHECK(count().paused_backup_time.has_value());
  must(resume_through(1, /*force=*/true));
  CAF_CHECK(!count().paused_backup_time);
  CAF_CHECK(must(x.call(1, get_diagnosis{})).findings.empty());
}

CAF_TEST(a release that is newer than the data resumes the cluster) {
  x.install(testing::release_of<later::clerk>(durable_options{.retired = {"mail"}}));
  resume();
  CAF_CHECK(!count().paused_backup_time);
}

CAF_TEST_FIXTURE_SCOPE_END()

} // namespace pause_test
