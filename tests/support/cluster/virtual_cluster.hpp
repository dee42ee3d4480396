/// The fixture with state machines that record their entries. The test starts the nodes.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/cluster/journal.hpp"
#include "tests/support/cluster/test_cluster.hpp"

namespace cluster_test {

struct cluster_options {
  std::size_t nodes = 3;
  std::uint32_t partitions = 1;
  bool rocksdb = false; ///< False: in memory.
  std::uint64_t seed = 1;
  std::function<void(kommander::raft_config&)> adjust;                    ///< May be empty.
  machine_hooks hooks;                                                    ///< Of all state machines.
  std::function<void(kommander::raft_parts&, std::size_t)> complete = {}; ///< As in the test kit.
};

class virtual_cluster : public test_cluster {
public:
  explicit virtual_cluster(cluster_options options);
  ~virtual_cluster() override;

  [[nodiscard]] const journal& journal_of(std::size_t number) const {
    return *members_.at(number - 1).lines;
  }

  /// Proposes this payload. `check_replicas` checks that it is applied before its acknowledgement.
  pending_ptr<kommander::propose_result> propose_async(std::size_t number, kommander::partition_id partition,
                                                       std::string payload);

  kommander::propose_result propose(std::size_t number, kommander::partition_id partition, std::string payload) {
    return await(propose_async(number, partition, std::move(payload)));
  }

  void propose_with_retry(kommander::partition_id partition, const std::string& payload) {
    cluster::propose_with_retry(partition, "test", payload);
  }

  void check_replicas() override;

private:
  struct member {
    journal_ptr lines = std::make_shared<journal>();
    std::string path; ///< Of its log on disk, if it has one.
  };

  std::vector<member> members_;
  std::vector<std::string> violations_; ///< Violations of the rules for responses.
};

} // namespace cluster_test
