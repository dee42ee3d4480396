/// Chapter 6: the log itself, with a state machine in memory. Each node tries to buy the same seat.
#include <kommander/kommander.hpp>

#include <iostream>
#include <map>
#include <memory>
#include <string>

using namespace kommander;

state_machine::behavior_type box_office() {
  auto owners = std::make_shared<std::map<std::string, std::string>>(); // "jazz/7" -> "ann"
  auto apply = [owners](const entry& next) {
    std::string order{next.payload.view()};
    auto blank = order.find(' ');
    if (next.type != "buy" || blank == std::string::npos)
      throw rejection{"an entry has the type buy, and a payload like \"jazz/7 ann\""};
    if (!owners->emplace(order.substr(0, blank), order.substr(blank + 1)).second)
      throw rejection{"the seat is taken"};
    return std::string{"sold"};
  };
  return {
    [apply](const apply_entries& committed) { return apply_each(committed, apply); },
    [owners](const machine_query& question) {
      auto found = owners->find(std::string{question.payload.view()});
      return machine_response{bytes{found != owners->end() ? found->second : "free"}};
    },
  };
}

void buy_and_look(const raft_actor& node, const std::string& seat, const std::string& customer) {
  auto sold = call(node, propose{.type = "buy", .payloads = seat + " " + customer, .key = seat});
  auto owner = call(node, query{.payload = bytes{seat}, .policy = read_policy::follower, .key = seat});
  std::cout << "order: " + (sold ? std::string{sold->response.view()} : sold.error().message) + "\n"
            << "owner: " + (owner ? std::string{owner->response.view()} : owner.error().message) + "\n"
            << std::flush;
}

void caf_main(caf::actor_system& system, const application_config& config) {
  machine_handle machine{system.spawn(box_office)};
  machine.name = "box office"; // the log then rejects each other state machine
  auto node = spawn_raft(system, config.raft, machine);
  if (!node) {
    std::cerr << node.error().message << std::endl;
    return;
  }
  if (auto joined = call(*node, wait_for_join{})) // until each partition has a leader
    buy_and_look(*node, "jazz/7", config.raft.effective_node_name());
  else
    std::cerr << joined.error().message << std::endl;
  serve_until_signal(*node);
}

CAF_MAIN()
