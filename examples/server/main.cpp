/// kommander-server: one node of the replicated key-value store.
#include "definition.hpp"

#include <kommander/kv.hpp>

void run(kommander::service& app) {
  app.start_with(kv_machine, [&](kommander::raft_parts parts, const kommander::store_options& store) {
    return kommander::kv::spawn_node(app.system(), app.config(), std::move(parts), store);
  });
  app.serve();
}

KOMMANDER_MAIN(run, server_definition())
