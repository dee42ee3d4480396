// Compaction of the log, which depends on the state machine, the state record and holds.
#define CAF_SUITE compaction
#include <caf/test/unit_test.hpp>

#include "actors/partition/compaction/compaction_core.hpp"

using namespace kommander;

namespace {

constexpr compaction_settings often{
  .compact_every_operations = 100, .compact_every_bytes = 10'000, .max_entries_per_compaction = 40};

log_index at(std::uint64_t x) {
  return log_index{x};
}

state_snapshot state_at(std::uint64_t index) {
  return {log_index{index}, bytes{std::to_string(index)}};
}

compaction_core reporting(std::uint64_t durable = 0) {
  return compaction_core{often, {{}, {}, {}, at(durable)}};
}

compaction_core silent() {
  return compaction_core{often, {{}, {}, {}, {}}};
}

/// Carries out all steps, and returns the new boundary of the log.
std::uint64_t carry_out(compaction_core& core, std::uint64_t boundary = 0) {
  while (auto step = core.next()) {
    if (step->up_to)
      boundary = step->up_to.value();
    CAF_REQUIRE(boundary <= core.record_index().value());
    core.complete_step(at(boundary));
  }
  return boundary;
}

} // namespace

CAF_TEST(without a checkpoint and a durable index nothing is compacted) {
  auto core = silent();
  core.committed(1000, 1'000'000);
  CAF_CHECK(!core.wants_capture());
  core.capture(state_at(1000));
  core.handled(at(1000), {});
  CAF_CHECK(!core.next());
}

CAF_TEST(entries before a checkpoint are compacted after the state machine has confirmed it) {
  auto core = silent();
  core.committed(100, 0);
  core.add_checkpoint(at(80));
  core.capture(state_at(80));
  core.handled(at(79), {});
  CAF_CHECK(!core.next());
  core.handled(at(100), {});
  auto step = core.next();
  CAF_REQUIRE(step.has_value());
  CAF_CHECK(step->record == state_at(80));
  CAF_CHECK_EQUAL(step->up_to.value(), 40u); // entries_max
  CAF_CHECK(!core.next());                   // one step at a time
  core.complete_step(at(40));
  CAF_CHECK_EQUAL(carry_out(core, 40), 80u);
}

CAF_TEST(each checkpoint stores the state even if no pass is due) {
  auto core = silent();
  core.committed(5, 0);
  core.add_checkpoint(at(5));
  core.capture(state_at(5));
  core.handled(at(5), {});
  auto step = core.next();
  CAF_REQUIRE(step.has_value());
  CAF_CHECK(step->record == state_at(5));
  CAF_CHECK(!step->up_to);
  core.complete_step({});
  CAF_CHECK(!core.next());
}

CAF_TEST(a pass begins after the configured number of entries or bytes) {
  for (auto by_bytes : {false, true}) {
    auto core = reporting();
    auto grow = [&](std::uint64_t share) { by_bytes ? core.committed(1, 100 * share) : core.committed(share, 0); };
    grow(99);
    CAF_CHECK(!core.wants_capture());
    grow(1);
    CAF_CHECK(core.wants_capture());
    core.capture(state_at(30));
    CAF_CHECK(!core.wants_capture());
    core.handled(at(30), at(30));
    CAF_CHECK_EQUAL(carry_out(core), 30u);
    grow(99);
    core.add_checkpoint(at(31));
    core.capture(state_at(31));
    core.handled(at(31), at(31));
    CAF_CHECK_EQUAL(carry_out(core, 30), 30u); // the state is kept, but the next pass is not due
    CAF_CHECK_EQUAL(core.record_index().value(), 31u);
    grow(1);
    CAF_CHECK_EQUAL(carry_out(core, 30), 31u);
  }
}

CAF_TEST(a checkpoint neither overtakes nor holds back a durable index) {
  auto core = reporting();
  core.committed(200, 0);
  for (auto i : {50, 100, 150})
    core.capture(state_at(i));
  core.add_checkpoint(at(100));
  core.handled(at(150), at(60));
  CAF_CHECK_EQUAL(carry_out(core), 50u);
  core.committed(100, 0);
  core.handled(at(150), at(150));
  CAF_CHECK_EQUAL(carry_out(core, 50), 150u);
  CAF_CHECK_EQUAL(core.captures(), 0u);
}

CAF_TEST(a durable index above the delivered entries is limited) {
  auto core = reporting();
  core.committed(100, 0);
  core.capture(state_at(50));
  core.handled(at(10), at(1000));
  CAF_CHECK(!core.next());
}

CAF_TEST(the durable index at the start counts at once) {
  compaction_core core{often, {{}, at(10), {}, at(90)}};
  core.committed(100, 0);
  core.capture(state_at(80));
  CAF_CHECK_EQUAL(carry_out(core), 80u); // entries up to 90 are not even delivered again
}

CAF_TEST(few captures wait and the oldest is among them) {
  auto core = reporting();
  core.committed(100, 0);
  for (auto i : {10, 20, 30, 40, 50, 60})
    core.capture(state_at(i));
  CAF_CHECK_EQUAL(core.captures(), 4u);
  core.handled(at(60), at(15));
  CAF_CHECK_EQUAL(carry_out(core), 10u);
  core.handled(at(60), at(60));
  carry_out(core, 10);
  CAF_CHECK_EQUAL(core.record_index().value(), 60u);
}

CAF_TEST(a hold retains entries but does not delay the state record) {
  auto core = reporting();
  core.hold(1, at(30));
  core.hold(2, at(21));
  core.committed(100, 0);
  core.capture(state_at(90));
  core.handled(at(100), at(100));
  CAF_CHECK_EQUAL(carry_out(core), 20u);
  CAF_CHECK_EQUAL(core.record_index().value(), 90u);
  core.release(2);
  core.committed(100, 0);
  CAF_CHECK_EQUAL(carry_out(core, 20), 29u);
  core.hold(1, at(60)); // replaces the first hold
  core.committed(100, 0);
  CAF_CHECK_EQUAL(carry_out(core, 29), 59u);
  core.release(1);
  CAF_CHECK_EQUAL(core.holds(), 0u);
  core.committed(100, 0);
  CAF_CHECK_EQUAL(carry_out(core, 59), 90u);
}

CAF_TEST(a pass that was held back ends as soon as the tail is free) {
  auto core = reporting();
  core.keep_tail(at(20));
  core.committed(100, 0);
  core.capture(state_at(90));
  core.handled(at(100), at(100));
  CAF_CHECK_EQUAL(carry_out(core), 20u);
  CAF_CHECK(core.limit() == compaction_limit::tail);
  core.keep_tail(at(25));
  CAF_CHECK_EQUAL(carry_out(core, 20), 20u); // no write for each response of a follower
  core.keep_tail(at(95));
  CAF_CHECK_EQUAL(carry_out(core, 20), 90u);
  CAF_CHECK(!core.is_due());
}

CAF_TEST(a compaction that is due names its limit and the time without progress) {
  using std::chrono::seconds;
  auto core = silent();
  core.committed(99, 0);
  CAF_CHECK(core.limit() == compaction_limit::none);
  core.committed(1, 0);
  CAF_CHECK(core.limit() == compaction_limit::no_durable_index);
  core.handled(at(100), at(10));
  core.capture(state_at(100));
  CAF_CHECK(core.limit() == compaction_limit::none); // it may save soon
  core.committed(100, 0);
  core.update(time_point{seconds{5}});
  CAF_CHECK(core.limit() == compaction_limit::machine);
  core.hold(1, at(1));
  core.handled(at(200), at(200));
  CAF_CHECK_EQUAL(carry_out(core), 0u);
  core.update(time_point{seconds{45}});
  CAF_CHECK(core.limit() == compaction_limit::hold);
  CAF_CHECK(core.stalled_for(time_point{seconds{45}}) == seconds{40});
  core.release(1);
  CAF_CHECK_EQUAL(carry_out(core), 100u);
  core.update(time_point{seconds{46}});
  CAF_CHECK(core.stalled_for(time_point{seconds{50}}) == seconds{0});
}

CAF_TEST(a failed write is retried with its state unless a snapshot has replaced it) {
  for (auto installs : {false, true}) {
    auto core = reporting();
    core.committed(100, 0);
    core.capture(state_at(30));
    core.handled(at(100), at(100));
    CAF_REQUIRE(core.next().has_value());
    core.failed(time_point{});
    CAF_CHECK(core.limit() == compaction_limit::failed_write);
    CAF_CHECK(!core.next());
    if (installs)
      core.installed(at(500), {});
    core.update(time_point{std::chrono::seconds{1}});
    auto again = core.next();
    // The snapshot has a write of its own. A retry could store its boundary before its state.
    CAF_REQUIRE(again.has_value() == !installs);
    if (again) {
      CAF_CHECK(again->is_retry && again->record == state_at(30));
      core.complete_step(at(30));
    }
    CAF_CHECK(core.limit() == compaction_limit::none);
    CAF_CHECK(!core.next());
  }
}

CAF_TEST(a disk that is nearly full makes a pass due early) {
  compaction_core core{{}, {{}, {}, {}, at(0)}};
  core.committed(10, 2'000'000);
  CAF_CHECK(!core.is_due() && !core.wants_capture());
  core.set_urgent(true);
  CAF_CHECK(core.is_due() && core.wants_capture());
}

CAF_TEST(a blocked pass ends and the next pass tries again) {
  auto core = reporting();
  core.committed(100, 0);
  core.capture(state_at(30));
  core.handled(at(100), at(100));
  auto step = core.next();
  CAF_REQUIRE(step.has_value());
  CAF_CHECK_EQUAL(step->up_to.value(), 30u);
  core.complete_step({}); // a transfer needs all entries
  CAF_CHECK(!core.next());
  core.committed(100, 0);
  CAF_CHECK_EQUAL(carry_out(core), 30u);
}

CAF_TEST(a proposal that is larger than a step goes as a whole) {
  auto core = reporting();
  core.committed(100, 0);
  core.capture(state_at(95));
  core.handled(at(100), at(100));
  CAF_CHECK_EQUAL(core.next()->up_to.value(), 40u);
  core.complete_step({});
  CAF_CHECK_EQUAL(core.next()->up_to.value(), 80u);
  core.complete_step(at(70));
  CAF_CHECK_EQUAL(carry_out(core, 70), 95u);
}

CAF_TEST(an import resets the compaction) {
  auto core = reporting();
  core.committed(500, 0);
  core.add_checkpoint(at(40));
  core.capture(state_at(40));
  core.installed(at(1000), at(900));
  CAF_CHECK_EQUAL(core.record_index().value(), 1000u);
  CAF_CHECK_EQUAL(core.checkpoint().value(), 900u);
  CAF_CHECK_EQUAL(core.captures(), 0u);
  CAF_CHECK(!core.next());
  core.committed(100, 0);
  core.add_checkpoint(at(1100));
  core.capture(state_at(1100));
  core.handled(at(1100), at(1100));
  CAF_CHECK_EQUAL(carry_out(core, 1000), 1100u);
}

namespace {

/// Commits and applies entries of 10 bytes one by one, and carries out each step.
struct log_with_history {
  void grow(std::uint64_t entries) {
    for (; entries > 0; --entries) {
      core.committed(1, 10);
      ++last;
      if (core.wants_capture())
        core.capture(state_at(last));
      core.handled(at(last), at(last));
      core.keep_history(history);
      if (auto step = core.next()) { // each step takes the time of one entry
        cuts += step->up_to ? 1 : 0;
        core.complete_step(at(boundary = std::max(boundary, step->up_to.value())));
      }
      CAF_REQUIRE(core.limit() == compaction_limit::none);
    }
  }

  compaction_core core = reporting();
  std::uint64_t history = 3000, last = 0, boundary = 0, cuts = 0;
};

} // namespace

CAF_TEST(a log keeps its history and is still compacted in few steps) {
  log_with_history x;
  x.grow(300);
  CAF_CHECK_EQUAL(x.boundary, 0u);
  for (auto i = 0; i < 1000; ++i) {
    x.grow(1);
    CAF_REQUIRE(x.last - x.boundary >= 300 && x.last - x.boundary <= 410);
  }
  CAF_CHECK(x.cuts <= 30);
}

CAF_TEST(an idle log gives up its history at once) {
  log_with_history x;
  x.grow(550);
  CAF_CHECK(!x.core.is_due());
  x.core.keep_history(0);
  CAF_CHECK_EQUAL(carry_out(x.core, x.boundary), 500u);
  CAF_CHECK(!x.core.is_due());
}

CAF_TEST(a save waits until the log has outgrown the snapshot unless the disk is nearly full) {
  compaction_core plan{{},
                       {.boundary = {}, .record_index = {}, .checkpoint = {}, .durable = {}, .saves_on_request = true}};
  plan.committed(10, 1000);
  plan.capture({log_index{10}, {}});
  plan.handled(log_index{10}, {});
  CAF_CHECK(!plan.begin_save(4000));
  plan.set_urgent(true);
  CAF_CHECK(plan.begin_save(4000));
}

CAF_TEST(a checkpoint does not stand in for a save) {
  compaction_core plan{{},
                       {.boundary = {}, .record_index = {}, .checkpoint = {}, .durable = {}, .saves_on_request = true}};
  plan.committed(10, 1000);
  plan.add_checkpoint(log_index{10});
  plan.capture({log_index{10}, {}});
  plan.handled(log_index{10}, {});
  CAF_CHECK(!plan.next());
}
