// Assembles a node that serves the store: the rows, the raft actor, lease expiry and the HTTP routes.
#include <filesystem>

#include "actors/common/shared_value.hpp"
#include "actors/kv/http.hpp"

namespace kommander::kv {

namespace {

/// Limit on pending HTTP requests. It is below the port's 7,168 authenticated connections, so that overload rejects
/// requests before it closes connections.
constexpr std::size_t http_requests_max = 6144;

/// The client behind the HTTP routes. The port opens before it exists, and the port's threads may outlive it.
using client_slot = shared_value<store>;

} // namespace

failure_or<raft_actor> spawn_node(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  const store_options& options) {
  if (auto allowed = cafx::may_block("kv::spawn_node"); !allowed)
    return allowed.error();
  if (parts.confine)
    return invalid_argument("raft_parts::confine is set, but the key-value store installs its own: leave it empty");
  if (auto valid = config.validate(); !valid) // before the store creates its directory
    return valid.error();
  auto rows = open_store(system, options, rules());
  if (!rows)
    return rows.error();
  parts.confine = confinement();
  auto slot = std::make_shared<client_slot>();
  if (config.http_port != 0)
    std::ranges::move(http_routes([slot] { return slot->load(); }), std::back_inserter(parts.http_routes));
  auto node = spawn_raft(system, config, std::move(parts), machine_handle(*rows));
  if (!node)
    return node;
  auto stop_after = [&](const failure& error) {
    std::ignore = call(*node, stop{});
    return error;
  };
  if (auto expiry = rows->serve_deadlines(*node); !expiry)
    return stop_after(expiry.error());
  if (config.http_port == 0)
    return node;
  client_config local;
  local.nodes = {{.id = config.effective_node_id(), .local = *node}};
  local.open_requests_max = http_requests_max;
  auto client = spawn_client(system, std::move(local));
  if (!client)
    return stop_after(client.error());
  slot->store(std::make_shared<const store>(system, *client, config.proposal_timeout));
  caf::actor_cast<caf::strong_actor_ptr>(*node)->get()->attach_functor([slot, owned = *client] {
    slot->store(nullptr);
    caf::anon_send_exit(owned, caf::exit_reason::user_shutdown); // also ends the open watches
  });
  return node;
}

failure_or<raft_actor> spawn_node(caf::actor_system& system, raft_config config) {
  auto parts = default_parts(config);
  if (!parts)
    return parts.error();
  return spawn_node(system, config, std::move(parts).value(), {std::filesystem::path{config.data_dir} / "store"});
}

} // namespace kommander::kv
