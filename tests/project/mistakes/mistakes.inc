// Mistakes of an application. Each line with a comment must give one error, which contains the words of the comment.
#include <kommander/call.hpp>
#include <kommander/client.hpp>
#include <kommander/encoding.hpp>
#include <kommander/testing/cluster.hpp>

using namespace kommander;

struct order {};

struct invoice {};

void mistakes(caf::event_based_actor* self, const raft_actor& node, const result<raft_actor>& started,
              const client_actor& client, testing::cluster& nodes) {
  subscribe_to<apply_entries>(node, [](const apply_entries&) {});     // is no event
  listen<order>(self->system(), [](const auto& x) { return x.term; }); // is no event
  auto written = call(node, order{});                                  // is no request
  if (written && written->index)
    call(node, client_write{});                  // does not accept
  call(started, get_status{});                   // is no handle
  call_unchecked(client, get_settings{}).ok();   // does not accept
  call_unchecked(node, "text").ok();             // is no request
  ask(self, node, invoice{}, [](int) {}, [] {}); // is no request
  nodes.call(1, 42);                             // is no request
  nodes.call(1, client_query{});                 // does not accept
}

struct point {
  int x, y;
};
KOMMANDER_FIELDS(point, x)

struct circle {
  float radius;
};
KOMMANDER_FIELDS(circle, radius)

void mistakes_of_encoding(const bytes& data) {
  encode(*decode<order>(data)); // has no encoding
  encode(invoice{});            // has no encoding
  encode(*decode<circle>(data)); // has no encoding
}

using without_queries = cafx::typed<applied(apply_entries)>;
using without_export = cafx::extended<state_machine, durable_state(get_durable_index)>;
using without_import = cafx::extended<full_state_machine, state_chunk(export_range)>;

void mistakes_of_state_machines(caf::actor_system& system) {
  spawn_raft(system, {}, without_queries{}); // is no state_machine
  spawn_raft(system, {}, without_export{});  // has only a part of
  spawn_raft(system, {}, without_import{});  // has only a part of
  spawn_raft(system, {}, caf::actor{});      // has no type
}
