// Node with the counters of tests/support/counter.hpp. It runs until a signal ends it.
// Arguments: name, initial members, client port, directory.
#include <iostream>

#include "kommander/kommander.hpp"
#include "tests/support/counter.hpp"

using namespace kommander;

int main(int argc, char** argv) {
  if (argc != 5)
    return EXIT_FAILURE;
  auto settings = raft_config::quick();
  settings.node_name = argv[1];
  settings.initial_members = argv[2];
  settings.client_port = static_cast<std::uint16_t>(std::stoi(argv[3]));
  settings.data_dir = argv[4];
  settings.compact_every_operations = 50;
  settings.log_tail_bytes_max = 0;
  application_config config;
  caf::actor_system system{config}; // its destructor waits for the node
  auto machine =
    test::spawn_map<test::counters>(system, {.directory = settings.data_dir + "/counters", .save_every = 7});
  auto node = spawn_raft(system, settings, std::move(machine));
  if (!node)
    std::cerr << node.error().message << std::endl;
  return node ? EXIT_SUCCESS : EXIT_FAILURE;
}
