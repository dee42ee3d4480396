/// Chapter 6: the log itself, with a state machine in memory. Each node tries to buy the same seat.
#include <kommander/service.hpp>

#include <iostream>
#include <map>
#include <memory>
#include <string>

using namespace kommander;

state_machine::behavior_type box_office() {
  auto owners = std::make_shared<std::map<std::string, std::string>>(); // "jazz/7" -> "ann"
  auto apply = [owners](const entry& next) {
    std::string order{next.payload.view()};
    auto space = order.find(' ');
    if (next.type != "buy" || space == std::string::npos)
      throw rejection{"an entry has the type buy, and a payload like \"jazz/7 ann\""};
    if (!owners->emplace(order.substr(0, space), order.substr(space + 1)).second)
      throw rejection{"the seat is taken"};
    return std::string{"sold"};
  };
  return {
    [apply](const apply_entries& committed) { return apply_each(committed, apply); },
    [owners](const machine_query& request) {
      auto found = owners->find(std::string{request.payload.view()});
      return machine_response{bytes{found != owners->end() ? found->second : "free"}};
    },
  };
}

void buy_and_query(const raft_actor& node, const std::string& seat, const std::string& customer) {
  auto sold = call(node, propose{.type = "buy", .payloads = seat + " " + customer, .key = seat});
  auto owner = call(node, query{.payload = bytes{seat}, .policy = read_policy::follower, .key = seat});
  std::cout << "order: " + (sold ? std::string{sold->response.view()} : sold.error().message) + "\n"
            << "owner: " + (owner ? std::string{owner->response.view()} : owner.error().message) + "\n"
            << std::flush;
}

void run(service& app) {
  machine_handle machine{app.system().spawn(box_office)};
  machine.name = "box office"; // the log then rejects any other state machine
  auto node = app.start(machine);
  if (auto joined = call(node, wait_for_join{})) // until each partition has a leader
    buy_and_query(node, "jazz/7", app.config().effective_node_name());
  else
    std::cerr << joined.error().message << std::endl;
  app.serve();
}

KOMMANDER_MAIN(run)
