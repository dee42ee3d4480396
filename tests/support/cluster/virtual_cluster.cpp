#include "tests/support/cluster/virtual_cluster.hpp"

#include <filesystem>
#include <stdexcept>

#include "tests/support/temporary_directory.hpp"

namespace cluster_test {

using namespace kommander;

virtual_cluster::virtual_cluster(cluster_options options)
  : test_cluster{[this, hooks = options.hooks](caf::actor_system& in, std::size_t number) mutable {
                   hooks.node = number;
                   auto& x = members_.at(number - 1);
                   x.lines = std::make_shared<journal>();
                   return spawn_machine(in, x.lines, hooks);
                 },
                 {options.nodes, options.partitions, options.seed, options.adjust, {}, {}, {}, options.complete}},
    members_(options.nodes) {
  if (!options.rocksdb)
    return;
  for (std::size_t i = 1; i <= options.nodes; ++i) {
    members_[i - 1].path = test::make_directory("kommander-cluster");
    set_log(i, rocksdb_wal(members_[i - 1].path + "/log"));
  }
}

virtual_cluster::~virtual_cluster() {
  end();
  for (const auto& x : members_)
    if (!x.path.empty())
      std::filesystem::remove_all(x.path);
}

pending_ptr<propose_result> virtual_cluster::propose_async(std::size_t number, partition_id partition,
                                                           std::string payload) {
  auto lines = members_.at(number - 1).lines;
  return cluster::propose_async(number, partition, "test", payload, [=, this](const propose_result& x) {
    if (x.code == status::success && !lines->holds(partition, x.index, payload))
      violations_.push_back("\"" + payload + "\" was acknowledged before it was applied");
  });
}

void virtual_cluster::check_replicas() {
  require(violations_.empty(), violations_.empty() ? "" : violations_.front());
  cluster::check_replicas();
}

} // namespace cluster_test
