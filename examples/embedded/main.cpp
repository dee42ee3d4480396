/// A CAF application that keeps its stock in a replicated log. docs/guide/embedded.md
/// explains it. Without --article it is a server, and with it a client.
#include <iostream>

#include <caf/all.hpp>
#include <caf/io/all.hpp>

#include "stock.hpp"

namespace warehouse {

struct settings : caf::actor_system_config {
  settings() {
    load<caf::io::middleman>();
    kommander::cafx::add_types<caf::id_block::warehouse_types>(*this);
    opt_group{custom_options_, "global"}
      .add(port, "port", "the port of the desk")
      .add(order.article, "article", "ask the desk for this article")
      .add(order.pieces, "pieces", "first add this many pieces of it");
    kommander::setup(*this, raft); // adds the options --kommander.*
  }

  std::uint16_t port = 7301;
  change order;
  kommander::raft_config raft;
};

/// The published actor. It turns the application's messages into requests to its node.
caf::behavior desk(caf::event_based_actor* self, const kommander::raft_actor& node) {
  auto pass_on = [=](auto request) {
    auto promise = self->make_response_promise();
    kommander::ask(
      self, node, std::move(request),
      [=](const auto& result) mutable {
        promise.deliver(std::string{result.response.view()});
      },
      [=](const caf::error& error) mutable { promise.deliver(error); });
    return promise;
  };
  return {
    [=](const change& order) { return pass_on(proposal_of(order)); },
    [=](const lookup& request) { return pass_on(query_of(request)); },
  };
}

int fail(const std::string& reason) {
  std::cerr << reason << '\n';
  return 1;
}

int serve(caf::actor_system& system, const settings& config) {
  auto machine = kommander::machine_of<stock>({.name = "stock"});
  auto node = kommander::spawn_raft(system, config.raft, machine);
  if (!node)
    return fail(node.error().message);
  auto front = system.spawn(desk, *node);
  auto published = system.middleman().publish(front, config.port, "127.0.0.1", true);
  auto stopped = published ? kommander::serve_until_signal(*node).ok()
                           : kommander::call(*node, kommander::stop{}).ok();
  caf::anon_send_exit(front, caf::exit_reason::user_shutdown);
  if (!published)
    return fail("the port " + std::to_string(config.port) + " is taken: set --port");
  return stopped ? 0 : fail("the node has failed: see its log");
}

int ask_desk(caf::actor_system& system, const settings& config) {
  auto front = system.middleman().remote_actor("127.0.0.1", config.port);
  if (!front)
    return fail("no desk listens at port " + std::to_string(config.port));
  auto status = 0;
  caf::scoped_actor self{system};
  auto send = [&](const auto& request) {
    self->request(*front, std::chrono::seconds{30}, request)
      .receive(
        [&](const std::string& pieces) {
          std::cout << request.article << ": " << pieces << '\n';
        },
        [&](const caf::error& error) {
          status = fail(kommander::failure_of(error).message);
        });
  };
  if (config.order.pieces != 0)
    send(config.order);
  else
    send(lookup{config.order.article});
  return status;
}

} // namespace warehouse

int main(int argc, char** argv) {
  using namespace warehouse;
  auto status = 0;
  auto run = [&](caf::actor_system& system, const settings& config) {
    status =
      config.order.article.empty() ? serve(system, config) : ask_desk(system, config);
  };
  return caf::exec_main<>(run, argc, argv) != 0 ? 2 : status;
}
