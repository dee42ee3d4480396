/// Logs in memory for three nodes, on disks that a test can fill up to their reserve.
#pragma once

#include <array>

#include "kommander/testing/cluster.hpp"
#include "kommander/testing/memory_wal_faults.hpp"

namespace cluster_test {

class shrinking_disks {
public:
  [[nodiscard]] kommander::testing::cluster_options options() const {
    return {.log = [stores = stores_](std::size_t number) { return kommander::memory_wal(stores.at(number - 1)); }};
  }

  /// Returns when the nodes have measured their disks.
  void set_full(kommander::testing::cluster& nodes, bool is_full) const {
    for (const auto& each : stores_)
      set_space(*each, std::uint64_t{100} << 30, std::uint64_t{50} << (is_full ? 20 : 30));
    nodes.scheduler.run_for(std::chrono::seconds{3});
  }

private:
  std::array<std::shared_ptr<kommander::memory_wal_store>, 3> stores_{
    kommander::make_memory_wal_store(), kommander::make_memory_wal_store(), kommander::make_memory_wal_store()};
};

} // namespace cluster_test
