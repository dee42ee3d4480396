/// Chapter 6: the log itself, with a plain class as its state machine. Each node tries to
/// buy the same seat.
#include <kommander/service.hpp>

#include <iostream>
#include <map>
#include <string>

using namespace kommander;

struct box_office {
  std::map<std::string, std::string> owners; // for example "jazz/7" -> "ann"

  std::string apply(const entry& next) {
    std::string order{next.payload.view()};
    auto space = order.find(' ');
    if (next.type != "buy" || space == std::string::npos)
      throw rejection{"an entry has the type buy, and a payload like \"jazz/7 ann\""};
    if (!owners.emplace(order.substr(0, space), order.substr(space + 1)).second)
      throw rejection{"the seat is taken"};
    return "sold";
  }

  std::string query(const machine_query& request) const {
    auto found = owners.find(std::string{request.payload.view()});
    return found != owners.end() ? found->second : "free";
  }
};
KOMMANDER_FIELDS(box_office, owners)

void buy_and_query(const raft_actor& node, const std::string& seat,
                   const std::string& customer) {
  propose order{.type = "buy", .payloads = seat + " " + customer, .key = seat};
  auto sold = call(node, order);
  query lookup{.payload = bytes{seat}, .policy = read_policy::follower, .key = seat};
  auto owner = call(node, lookup);
  auto text_of = [](const auto& result) {
    return result ? std::string{result->response.view()} : result.error().message;
  };
  std::cout << "order: " + text_of(sold) + "\nowner: " + text_of(owner) << std::endl;
}

void run(service& app) {
  auto node = app.start(machine_of<box_office>({.name = "box office"}));
  if (auto joined = call(node, wait_for_join{})) // until each partition has a leader
    buy_and_query(node, "jazz/7", app.config().effective_node_name());
  else
    std::cerr << joined.error().message << std::endl;
  app.serve();
}

KOMMANDER_MAIN(run)
