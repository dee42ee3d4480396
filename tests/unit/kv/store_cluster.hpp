/// A cluster in virtual time with the store as its state machine, and a client.
#pragma once

#include <filesystem>
#include <string>
#include <utility>

#include "examples/kv/machine.hpp"
#include "examples/kv/store.hpp"
#include "kommander/testing/cluster.hpp"
#include "tests/support/temporary_directory.hpp"

namespace kv_test {

using namespace kommander;

class store_cluster {
public:
  explicit store_cluster(testing::cluster_options options = {})
    : nodes{[this](caf::actor_system& system, std::size_t number) {
              auto machine = kv::spawn_machine(system, folder(number), false);
              testing::cluster::require(machine.ok(), machine ? "" : machine.error().message);
              return *machine;
            },
            std::move(options)} {
    nodes.start_all();
    client_config reach;
    reach.seed = 7;
    for (auto number : nodes.up())
      reach.nodes.push_back({.id = node_id{number}, .local = nodes.node(number)});
    client = *spawn_client(*nodes.system, reach);
  }

  ~store_cluster() {
    caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
    nodes.scheduler.settle();
  }

  /// Ends a node like a power failure: its state machine loses all that was not synced.
  void crash(std::size_t number) {
    auto saved = folder(number) + "-saved";
    std::filesystem::copy(folder(number), saved, std::filesystem::copy_options::recursive);
    nodes.crash(number);
    std::filesystem::remove_all(folder(number));
    std::filesystem::rename(saved, folder(number));
  }

  void start(std::size_t number) {
    auto started = nodes.start(number);
    testing::cluster::require(started.ok(), "the node starts again");
    caf::anon_send(client, client_node{.id = node_id{number}, .name = {}, .local = *started});
  }

  /// Returns a store. Its calls advance the virtual time.
  kv::store store() {
    return kv::store{kv::connection{
      [this](const client_write& x) { return checked(nodes.await(nodes.ask<client_write_result>(client, x))); },
      [this](const client_query& x) { return checked(nodes.await(nodes.ask<client_query_result>(client, x))); }}};
  }

private:
  [[nodiscard]] std::string folder(std::size_t number) const {
    return disk_ / std::to_string(number);
  }

  test::temporary_directory disk_{true};

public:
  testing::cluster nodes;
  client_actor client;
};

} // namespace kv_test
