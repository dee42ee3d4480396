/// The fixture with vaults, with frequent compaction and snapshots of several messages.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/cluster/vault.hpp"

namespace cluster_test {

/// Its nodes run, and partition 1 has a leader.
struct vault_cluster : test_cluster {
  explicit vault_cluster(const kommander::testing::cluster_options& options = {})
    : test_cluster{[this](caf::actor_system& in, std::size_t number) -> kommander::machine_handle {
                     return spawn_vault(in, disks.at(number - 1), watches.at(number - 1));
                   },
                   compacting_often(options)} {
    for (std::size_t i = 0; i < options.nodes; ++i) {
      disks.push_back(std::make_shared<vault_disk>());
      watches.push_back(std::make_shared<vault_watch>());
    }
    start_all();
    leader_of(p);
  }

  void propose(std::size_t entries) {
    for (std::size_t i = 0; i < entries; ++i)
      propose_with_retry(p, "put", "value-" + std::to_string(++proposed));
  }

  /// Returns the leader's status of `follower`.
  kommander::peer_status peer_of(std::size_t leader, std::size_t follower) {
    for (const auto& x : status_of(leader).peers)
      if (x.peer == kommander::raft_id{follower})
        return x;
    return {};
  }

  /// Cuts a follower off until the others have compacted entries that it needs, and returns it.
  std::size_t left_behind() {
    auto victim = next_node(leader_of(p));
    network->isolate(kommander::raft_id{victim});
    propose(60);
    require(status_of(leader_of(p)).first > status_of(victim).last + 1, "the others compact");
    return victim;
  }

  bool wait_for(const std::function<bool()>& what) {
    return scheduler.run_until(what, std::chrono::minutes{1});
  }

  /// Checks that all replicas have received and hold the same entries.
  void check() {
    check_replicas();
    const auto& first = disks[0]->states[p];
    for (const auto& x : disks) {
      require(x->states[p].content == first.content, "all vaults hold the same");
      require(x->states[p].index == first.index, "all vaults are at the same index");
    }
    std::uint64_t lines = static_cast<std::uint64_t>(std::ranges::count(first.content, '\n'));
    require(lines >= proposed, "nothing is lost"); // what was unknown was proposed again
  }

  std::vector<std::shared_ptr<vault_disk>> disks;
  std::vector<std::shared_ptr<vault_watch>> watches;
  std::size_t proposed = 0;

private:
  static kommander::testing::cluster_options compacting_often(kommander::testing::cluster_options options) {
    options.adjust = [adjust = options.adjust](kommander::raft_config& x) {
      x.compact_every_operations = 20;
      x.log_tail_bytes_max = 0;
      x.max_entries_per_compaction = 7;
      x.snapshot_chunk_bytes = 100;
      x.snapshot_step_timeout = std::chrono::seconds{2};
      if (adjust)
        adjust(x);
    };
    return options;
  }
};

} // namespace cluster_test
