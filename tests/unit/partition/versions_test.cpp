/// The version of the state machine in the replicated state, and in the messages of the delivery.
#include "actors/partition/apply/delivery_core.hpp"
#include "actors/replicated/operation_steps.hpp"
#include "actors/replicated/version_raise.hpp"
#include "tests/unit/replicated/rosters.hpp"

#define CAF_SUITE versions
#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

/// Delivery to a state machine with version 3.
struct versioned_log {
  explicit versioned_log(partition_id id = partition_id{1}, log_index restore_until = {})
    : core{replicated_state{{}, birth_with(id)}, restore_until, {}, 3} {}

  static partition_info birth_with(partition_id id) {
    partition_info birth;
    birth.id = id;
    return birth;
  }

  void write() {
    core.push({{++last, {}, {}, entry_kind::command, "test", {}}});
  }

  void control(const auto& content) {
    core.push({{++last, {}, {}, entry_kind::control, {}, encode(content)}});
  }

  /// Returns the next messages in the form "v1: 1 2; v2: 4; ".
  std::string messages() {
    std::string text;
    for (; auto batch = core.next(); core.on_applied()) {
      text += "v" + std::to_string(batch->version) + ":";
      for (const auto& each : batch->entries)
        text += " " + to_string(each.index);
      text += "; ";
    }
    return text;
  }

  delivery_core core;
  log_index last;
};

ownership_change step_with_version(ownership_step step, std::uint32_t version = 1) {
  ownership_change change;
  change.step = step;
  change.what.operation = operation_id{7};
  change.machine_version = version;
  return change;
}

member_change report_of(std::uint64_t node, std::uint32_t version) {
  auto change = test::joining(node);
  change.machine_version = version;
  return change;
}

} // namespace

CAF_TEST(a message never mixes two versions also in a restore) {
  for (auto restore_until : {log_index{}, log_index{9}}) {
    versioned_log x{partition_id{1}, restore_until};
    x.write();
    x.write();
    x.control(version_raise{2});
    x.write();
    x.control(version_raise{1}); // late
    x.write();
    x.control(version_raise{3});
    x.write();
    CAF_CHECK_EQUAL(x.messages(), "v1: 1 2; v2: 4 6; v3: 8; ");
    CAF_CHECK(replicated_state::decode(x.core.state().encode())->machine_version() == 3);
  }
}

CAF_TEST(a state machine gets nothing once the log has a version that it lacks) {
  versioned_log x;
  x.control(version_raise{4});
  x.write();
  CAF_CHECK(x.core.is_too_old() && !x.core.next());
}

CAF_TEST(a query gets the version of the entries that the state machine has) {
  versioned_log x;
  x.write();
  x.control(version_raise{2});
  x.write();
  CAF_REQUIRE(x.core.next());
  CAF_CHECK(x.core.current_version() == 1u);
  x.core.on_applied();
  CAF_CHECK(x.core.current_version() == 2u);

  versioned_log ahead;
  ahead.core.skip_until(log_index{3});
  ahead.write();
  CAF_CHECK(!ahead.core.current_version());
  ahead.control(version_raise{2});
  ahead.write();
  CAF_CHECK(ahead.core.current_version() == 2u);
  ahead.write();
  CAF_CHECK_EQUAL(ahead.messages(), "v2: 4; ");

  versioned_log behind;
  behind.core.installed(x.core.state());
  behind.last = x.last;
  behind.write();
  CAF_CHECK_EQUAL(behind.messages(), "v2: 4; ");
}

CAF_TEST(a fence defers the raise and moved data bring their version) {
  versioned_log source;
  source.control(step_with_version(ownership_step::fence));
  source.control(version_raise{2});
  source.write();
  source.control(step_with_version(ownership_step::unfence));
  source.control(version_raise{2});
  source.write();
  CAF_CHECK_EQUAL(source.messages(), "v1: 3; v2: 6; ");

  versioned_log target;
  target.write();
  target.control(step_with_version(ownership_step::import, 2));
  CAF_CHECK_EQUAL(target.messages(), "v1: 1; v2: 2; ");

  versioned_log without_data;
  operation_info split;
  split.id = operation_id{7};
  split.application_moves_data = true;
  partition_map map;
  map.machine_version = 3;
  without_data.control(change_of(ownership_step::activate, split, map));
  without_data.write();
  CAF_CHECK_EQUAL(without_data.messages(), "v3: 2; ");
}

CAF_TEST(partition 0 changes its version with the report of the last member) {
  versioned_log x{partition_id{}};
  auto control = [&](const map_command& command) { x.control(command); };
  control(map_initialize{.members = test::first_members(2), .machine_version = 2});
  control(report_of(1, 3));
  x.write();
  control(report_of(2, 3));
  control(report_of(1, 2)); // too late for a way back
  control(report_of(3, 2));
  control(map_create{});
  x.write();
  CAF_CHECK_EQUAL(x.messages(), "v2: 3; v3: 8; ");
  for (auto index : {log_index{5}, log_index{6}})
    CAF_CHECK(x.core.take_outcome(index).value().reason.find("the cluster uses version 3") != std::string::npos);
  auto map = replicated_state::decode(x.core.state().encode()).value().map().map();
  CAF_CHECK(map.partitions.at(0).initial_machine_version == 2 && map.partitions.at(1).initial_machine_version == 3);
}
