#include "net/http/api/node_access.hpp"

namespace kommander::net {

node_access::node_access(caf::actor_system& system, const raft_actor& node)
  : system_{system},
    node_{caf::actor_cast<caf::weak_actor_ptr>(node)} {
  requester_ = system.spawn([](caf::event_based_actor* self) -> caf::behavior {
    cafx::use_library_handlers(self);
    return {[self](http_task& task) { task.run(self); }};
  });
  caf::actor_cast<caf::strong_actor_ptr>(node)->get()->attach_functor(
    [requester = requester_] { caf::anon_send_exit(requester, caf::exit_reason::user_shutdown); });
}

raft_actor node_access::handle() const {
  auto node = caf::actor_cast<caf::strong_actor_ptr>(node_);
  if (!node)
    throw http_failure{503, status::stopping, "the node has stopped"};
  return caf::actor_cast<raft_actor>(node);
}

std::map<raft_id, node_status> node_access::ask_all(const std::vector<raft_id>& members, get_status message,
                                                    std::chrono::milliseconds limit) const {
  auto node = handle();
  caf::scoped_actor self{system_};
  auto ask = [&](raft_id id) {
    message.node = id;
    return self->request(node, cafx::timeout(limit), message);
  };
  std::vector<std::pair<raft_id, decltype(ask(raft_id{}))>> pending;
  for (auto id : members)
    pending.emplace_back(id, ask(id));
  std::map<raft_id, node_status> found;
  for (auto& [id, response] : pending)
    response.receive([&, from = id](node_status& status) { found.emplace(from, std::move(status)); },
                     [](const caf::error&) {});
  return found;
}

} // namespace kommander::net
