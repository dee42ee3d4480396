#include "tests/unit/caf/host.hpp"

// The library comes first here, and last in own_types_test.cpp.
#include "kommander/kommander.hpp"

#include "tests/unit/caf/greeting.hpp"

#include <caf/io/all.hpp>

using namespace kommander;

namespace {

struct app_config : caf::actor_system_config {
  app_config() {
    load<caf::io::middleman>();
    setup(*this);
    kommander::cafx::add_types<caf::id_block::my_app>(*this);
  }
};

state_machine::behavior_type apply_nothing() {
  return {
    [](const apply_entries&) { return applied{}; },
    no_queries,
  };
}

/// A request that is lost on the way fails after this time.
constexpr std::chrono::seconds timeout{30};

caf::behavior greet_back() {
  return {[](const my_app::greeting& x) { return my_app::farewell{x.text + " " + std::to_string(x.number)}; }};
}

} // namespace

struct host::state {
  app_config config;
  caf::actor_system system{config};
  raft_actor node;
  caf::actor greeter_actor = system.spawn(greet_back);
  node_info self;
  endpoint clients;
  std::uint16_t greeter = 0;

  template <class Response, class Handle, class Request>
  Response ask(const Handle& target, Request x) {
    auto response = call_unchecked<Handle, Request, Response>(target, std::move(x), timeout);
    return response ? *std::move(response) : Response{};
  }
};

host::host(const std::string& name, const node_info& contact) : state_{std::make_unique<state>()} {
  auto& system = state_->system;
  raft_config settings;
  settings.node_name = name;
  settings.log_level = "off";
  static_discovery members{.members = {}, .bootstraps_once = true};
  if (contact.id)
    members = {{contact}, true};
  if (auto node =
        spawn_raft(system, settings, {memory_wal(), middleman_transport(), members}, system.spawn(apply_nothing))) {
    state_->node = *node;
    if (auto where = publish_client_port(system, *node, {"127.0.0.1", 0}))
      state_->clients = *where;
    if (!contact.id || state_->ask<operation_result>(*node, wait_for_join{}).code == status::success)
      state_->self = state_->ask<membership>(*node, get_membership{}).self;
  }
  if (auto port = system.middleman().publish(state_->greeter_actor, 0, "127.0.0.1"))
    state_->greeter = *port;
}

host::~host() {
  if (state_->node)
    call(state_->node, stop{});
  state_->system.middleman().unpublish(state_->greeter_actor);
  caf::anon_send_exit(state_->greeter_actor, caf::exit_reason::user_shutdown);
}

const node_info& host::self() const {
  return state_->self;
}

const endpoint& host::clients() const {
  return state_->clients;
}

std::uint16_t host::greeter() const {
  return state_->greeter;
}

std::string host::greet(std::uint16_t greeter) {
  auto target = state_->system.middleman().remote_actor("127.0.0.1", greeter);
  if (!target)
    return cafx::describe(state_->system, target.error());
  return state_->ask<my_app::farewell>(*target, my_app::greeting{"hello", 1}).text;
}

raft_id host::ask_as_client(const endpoint& clients) {
  auto node = connect(state_->system, clients, timeout);
  return node.ok() ? state_->ask<membership>(*node, get_membership{}).self.id : raft_id{};
}

bool host::replicate() {
  state_->ask<leader_result>(state_->node, wait_for_leader{partition_id{1}});
  return state_->ask<propose_result>(state_->node, propose{partition_id{1}, "greeting", bytes{"hello"}}).code
         == status::success;
}
