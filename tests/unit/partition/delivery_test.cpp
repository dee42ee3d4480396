#include "actors/partition/apply/delivery_core.hpp"

#define CAF_SUITE delivery
#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

std::vector<entry> entries(std::uint64_t first, std::initializer_list<entry_kind> kinds) {
  std::vector<entry> result;
  for (auto kind : kinds) {
    entry x;
    x.index = log_index{first++};
    x.kind = kind;
    result.push_back(std::move(x));
  }
  return result;
}

std::vector<std::uint64_t> indexes(const delivery_batch& x) {
  std::vector<std::uint64_t> result;
  for (const auto& e : x.entries)
    result.push_back(e.index.value());
  return result;
}

constexpr auto command = entry_kind::command;
constexpr auto noop = entry_kind::noop;

using numbers = std::vector<std::uint64_t>;

} // namespace

CAF_TEST(one message is outstanding at a time) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  core.push(entries(1, {command, command}));
  auto first = core.next();
  CAF_REQUIRE(first.has_value());
  CAF_CHECK_EQUAL(indexes(*first), (numbers{1, 2}));
  core.push(entries(3, {command}));
  CAF_CHECK(!core.next());
  CAF_CHECK(core.handled() == log_index{0});
  core.on_applied();
  CAF_CHECK(core.handled() == log_index{2});
  auto second = core.next();
  CAF_REQUIRE(second.has_value());
  CAF_CHECK_EQUAL(indexes(*second), (numbers{3}));
}

CAF_TEST(committed commands reach the state machine in their own vector) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  auto committed = entries(1, {command, noop, command});
  const auto* memory = committed.data();
  core.push(std::move(committed));
  auto batch = core.next();
  CAF_REQUIRE(batch.has_value());
  CAF_CHECK_EQUAL(indexes(*batch), (numbers{1, 3}));
  CAF_CHECK(batch->entries.data() == memory);
}

CAF_TEST(the rest of a stopped message comes before the entries that already wait) {
  delivery_core core{replicated_state{log_index{0}}, log_index{3}};
  core.push(entries(1, {command, command, command, command, command, command, command}));
  auto first = core.next().value();
  CAF_REQUIRE_EQUAL(indexes(first), (numbers{1, 2, 3}));
  auto stopped = entries(2, {command, command});
  stopped.back().payload = bytes{"third"};
  core.stopped(stopped);
  CAF_CHECK_EQUAL(core.waiting(), 6u);
  core.on_applied();
  auto rest = core.next().value();
  CAF_CHECK(rest.entries == std::vector{stopped.back()});
  core.on_applied();
  auto later = core.next().value();
  CAF_CHECK_EQUAL(indexes(later), (numbers{4, 5, 6, 7}));
}

CAF_TEST(entries for the library need no message) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  core.push(entries(1, {noop, noop}));
  CAF_CHECK(!core.next());
  CAF_CHECK(core.handled() == log_index{2});
}

CAF_TEST(an entry without a message is handled after all earlier entries) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  core.push(entries(1, {noop, command, noop, command, noop}));
  CAF_CHECK(core.handled() == log_index{1});
  auto batch = core.next();
  CAF_REQUIRE(batch.has_value());
  CAF_CHECK_EQUAL(indexes(*batch), (numbers{2, 4}));
  core.push(entries(6, {noop}));
  CAF_CHECK(core.handled() == log_index{1});
  core.on_applied();
  CAF_CHECK(core.handled() == log_index{6});
  CAF_CHECK(!core.next());
}

CAF_TEST(a message never mixes restored entries with new ones) {
  delivery_core core{replicated_state{log_index{4}}, log_index{6}};
  CAF_CHECK(!core.restored());
  core.push(entries(5, {command, command, command}));
  auto restored = core.next();
  CAF_REQUIRE(restored.has_value());
  CAF_CHECK(restored->restore);
  CAF_CHECK_EQUAL(indexes(*restored), (numbers{5, 6}));
  CAF_CHECK(!core.restored());
  core.on_applied();
  CAF_CHECK(core.restored());
  auto later = core.next();
  CAF_REQUIRE(later.has_value());
  CAF_CHECK(!later->restore);
  CAF_CHECK_EQUAL(indexes(*later), (numbers{7}));
}

CAF_TEST(a restore that ends with a silent entry ends without a message) {
  delivery_core core{replicated_state{log_index{0}}, log_index{2}};
  core.push(entries(1, {command, noop}));
  auto batch = core.next();
  CAF_REQUIRE(batch.has_value());
  CAF_CHECK_EQUAL(indexes(*batch), (numbers{1}));
  core.on_applied();
  CAF_CHECK(core.restored());
}

CAF_TEST(an empty restore is complete at the start) {
  CAF_CHECK((delivery_core{replicated_state{log_index{3}}, log_index{3}}.restored()));
}

CAF_TEST(entries that the state machine holds are not delivered again) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  core.push(entries(1, {command, command, command, command}));
  core.skip_until(log_index{2});
  CAF_CHECK(core.handled() == log_index{2});
  auto batch = core.next();
  CAF_REQUIRE(batch.has_value());
  CAF_CHECK_EQUAL(indexes(*batch), (numbers{3, 4}));
}

CAF_TEST(delivery is not idle while the state machine is ahead of the log) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  core.skip_until(log_index{5});
  CAF_CHECK(core.is_ahead());
  CAF_CHECK(!core.is_idle());
  core.push(entries(1, {command, command, command, command}));
  CAF_CHECK(core.handled() == log_index{4});
  CAF_CHECK(!core.is_idle());
  core.push(entries(5, {command, command}));
  CAF_CHECK(!core.is_idle());
  CAF_CHECK_EQUAL(indexes(*core.next()), (numbers{6}));
  core.on_applied();
  CAF_CHECK(core.is_idle());
}

CAF_TEST(after an import delivery continues behind it even if the state machine was ahead before) {
  delivery_core core{replicated_state{log_index{3}}, log_index{3}};
  core.skip_until(log_index{50});
  CAF_CHECK(core.snapshot_index() == log_index{0});
  core.installed(replicated_state{log_index{20}});
  CAF_CHECK(core.snapshot_index() == log_index{20}); // the outcome of these entries is unknown
  CAF_CHECK(core.handled() == log_index{20});
  CAF_CHECK(core.is_idle());
  core.push(entries(21, {command}));
  CAF_CHECK_EQUAL(indexes(*core.next()), (numbers{21}));
}

CAF_TEST(the outcome of an entry is kept until its proposer has the response) {
  delivery_core core{replicated_state{}, log_index{0}};
  entry nonsense;
  nonsense.index = log_index{1};
  nonsense.kind = entry_kind::decision;
  core.push({nonsense});
  CAF_CHECK(core.handled() == log_index{1});
  core.push(entries(2, {entry_kind::checkpoint, command}));
  auto outcome = core.take_outcome(log_index{1});
  CAF_REQUIRE(outcome.has_value());
  CAF_CHECK(outcome->code == status::errored);
  CAF_CHECK(!core.take_outcome(log_index{1}));
  nonsense.index = log_index{4};
  core.push({nonsense});
  core.forget_outcomes(core.handled()); // it is not handled yet
  core.next();
  core.on_applied();
  CAF_CHECK(core.handled() == log_index{4});
  core.forget_outcomes(core.handled());
  CAF_CHECK(!core.take_outcome(log_index{4}));
}

CAF_TEST(entries after the restore that were in the log come one at a time) {
  delivery_core core{replicated_state{log_index{0}}, log_index{1}, log_index{4}};
  core.push(entries(1, {command, command, noop, command, command, command}));
  for (const auto& expected : {numbers{1}, numbers{2}, numbers{4}, numbers{5, 6}}) {
    auto batch = core.next();
    CAF_REQUIRE(batch.has_value());
    CAF_CHECK_EQUAL(indexes(*batch), expected);
    core.on_applied();
  }
  CAF_CHECK(core.is_idle());
}

CAF_TEST(a skipped entry is not delivered and an undecided skip delays the entry) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  CAF_CHECK(core.set_skipped({{log_index{2}, log_index{9}}}, log_index{5}) == log_index{0});
  core.push(entries(1, {command, command, command}));
  CAF_CHECK_EQUAL(indexes(*core.next()), (numbers{1}));
  core.on_applied();
  CAF_CHECK(!core.next()); // entry 9 is not committed
  CAF_CHECK(core.set_skipped({{log_index{2}, log_index{9}}}, log_index{9}) == log_index{0});
  CAF_CHECK(core.handled() == log_index{2});
  CAF_CHECK_EQUAL(indexes(*core.next()), (numbers{3}));
  core.on_applied();
  CAF_CHECK(core.set_skipped({{log_index{2}, log_index{9}}}, log_index{10}) == log_index{0});
}

CAF_TEST(a delayed entry is delivered when the decision to skip it is removed from the log) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  core.set_skipped({{log_index{1}, log_index{9}}}, log_index{5});
  core.push(entries(1, {command, command}));
  CAF_CHECK(!core.next());
  core.set_skipped({}, log_index{8});
  CAF_CHECK_EQUAL(indexes(*core.next()), (numbers{1, 2}));
}

CAF_TEST(a skipped entry that was already applied is reported) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  core.push(entries(1, {command, command}));
  core.next();
  core.on_applied();
  CAF_CHECK(core.set_skipped({{log_index{2}, log_index{3}}}, log_index{3}) == log_index{2});
}

CAF_TEST(delivery passes the entry at which the state machine has stopped when it is skipped) {
  delivery_core core{replicated_state{log_index{0}}, log_index{0}};
  core.push(entries(1, {command, noop}));
  core.next();
  CAF_CHECK(!core.can_skip());
  core.set_skipped({{log_index{1}, log_index{3}}}, log_index{3});
  CAF_REQUIRE(core.can_skip());
  core.skip_outstanding();
  CAF_CHECK(core.handled() == log_index{2});
  CAF_CHECK(core.set_skipped({{log_index{1}, log_index{3}}}, log_index{4}) == log_index{0});
}
