/// The fixture with the store as its state machine, and a client.
#pragma once

#include <filesystem>
#include <string>
#include <utility>

#include "examples/kv/machine.hpp"
#include "examples/kv/store.hpp"
#include "tests/support/cluster/test_cluster.hpp"
#include "tests/support/temporary_directory.hpp"

namespace kv_test {

using namespace kommander;

class store_cluster : public cluster_test::test_cluster {
public:
  explicit store_cluster(testing::cluster_options options = {})
    : test_cluster{[this](caf::actor_system& in, std::size_t number) {
                     auto machine = kv::spawn_machine(in, folder(number), false);
                     require(machine.ok(), machine ? "" : machine.error().message);
                     return *machine;
                   },
                   std::move(options)} {
    start_all();
    client_config reach;
    reach.seed = 7;
    for (auto number : up())
      reach.nodes.push_back({.id = node_id{number}, .local = node(number)});
    client = *spawn_client(*system, reach);
  }

  ~store_cluster() override {
    caf::anon_send_exit(std::exchange(client, {}), caf::exit_reason::user_shutdown);
    scheduler.settle();
    end(); // the state machines use `disk_`
  }

  /// Ends a node like a power failure: its state machine loses all that was not synced.
  void cut_power(std::size_t number) {
    auto saved = folder(number) + "-saved";
    std::filesystem::copy(folder(number), saved, std::filesystem::copy_options::recursive);
    crash(number);
    std::filesystem::remove_all(folder(number));
    std::filesystem::rename(saved, folder(number));
  }

  /// Starts a node, and gives its handle to the client.
  void start_for_client(std::size_t number) {
    auto started = start(number);
    require(started.ok(), "the node starts again");
    caf::anon_send(client, client_node{.id = node_id{number}, .name = {}, .local = *started});
  }

  /// Returns a store. Its calls advance the virtual time.
  kv::store store() {
    return kv::store{
      kv::connection{[this](const client_write& x) { return checked(await(ask<client_write_result>(client, x))); },
                     [this](const client_query& x) { return checked(await(ask<client_query_result>(client, x))); }}};
  }

  client_actor client;

private:
  [[nodiscard]] std::string folder(std::size_t number) const {
    return disk_ / std::to_string(number);
  }

  test::temporary_directory disk_{true};
};

} // namespace kv_test
