/// hello: three nodes in one process replicate three sentences, and each node prints what it has.
#include <kommander/kommander.hpp>
#include <kommander/testing/in_process_network.hpp>

#include <iostream>
#include <memory>
#include <string>
#include <vector>

using namespace kommander;

namespace {

struct app_config : caf::actor_system_config {
  app_config() {
    setup(*this);
  }
};

/// Keeps the sentences in memory, and answers each query with all of them.
state_machine::behavior_type journal() {
  auto text = std::make_shared<std::string>();
  return {
    [text](const apply_entries& committed) {
      return apply_each(committed, [&](const entry& next) { *text += "  " + std::string{next.payload.view()} + "\n"; });
    },
    [text](const machine_query&) { return machine_answer{bytes{*text}}; },
  };
}

} // namespace

int main() {
  app_config config;
  caf::actor_system system{config};
  auto network = in_process_network::make();
  static_discovery members;
  for (const auto* name : {"ada", "bob", "eve"})
    members.members.push_back({derive_node_id(name), {"127.0.0.1", 0}});
  std::vector<raft_actor> nodes;
  for (const auto* name : {"ada", "bob", "eve"}) {
    auto settings = raft_config::quick();
    settings.node_name = name;
    settings.log_level = "warn";
    auto machine = system.spawn(journal);
    auto node = spawn_raft(system, settings, {memory_wal(), in_process_transport(network), members}, machine);
    if (!node) {
      std::cerr << node.error().message << '\n';
      return EXIT_FAILURE;
    }
    nodes.push_back(*node);
  }
  const std::vector<std::string> sentences{"Hello,", "replicated", "world!"};
  for (std::size_t i = 0; i < sentences.size(); ++i) // each node takes one, and passes it on to the leader
    if (auto said = call(nodes[i], propose{.type = "said", .payloads = sentences[i], .key = "said"}); !said)
      std::cerr << said.error().message << '\n';
  for (const auto& node : nodes) {
    auto name = call(node, get_status{});
    auto has = call(node, query{.policy = read_policy::follower, .key = "said"});
    if (name && has)
      std::cout << name->self.name << " has\n" << has->answer.view();
  }
  for (const auto& node : nodes)
    call(node, stop{});
  return EXIT_SUCCESS;
}
