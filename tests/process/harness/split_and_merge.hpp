/// The fault schedule of the tests that check a history. Must be included after caf-test.
#pragma once

#include "tests/process/harness/test.hpp"

namespace process_test {

/// Splits partition 1 and merges it again. `fault` begins during each of both operations, and returns its repair.
inline void split_and_merge(cluster& servers, client& user, const std::function<bool()>& await_progress,
                            const std::function<std::function<void()>(std::size_t node)>& fault) {
  auto other = kommander::partition_id{};
  for (auto splits : {true, false}) {
    kommander::change_partitions change = kommander::split_partition{kommander::partition_id{1}};
    if (!splits)
      change = kommander::merge_partitions{kommander::partition_id{1}, other};
    change.wait = false;
    auto victim = user.leader_of(splits ? 1 : 0, 0).node;
    auto begun = user.change(other_than(victim, victim), change);
    CAF_REQUIRE_EQUAL(begun.operation ? "" : begun.reason, "");
    other = splits ? begun.partition : other;
    auto repair = fault(victim);
    auto ended = user.change(other_than(victim, victim), kommander::await_operation(begun.operation, timeout));
    CAF_REQUIRE_EQUAL(std::string{to_string(ended.phase)} + ended.reason, "done");
    CAF_CHECK(await_progress());
    repair();
    for (std::size_t node = 0; node < servers.size(); ++node)
      user.await_ready(node);
  }
}

} // namespace process_test
