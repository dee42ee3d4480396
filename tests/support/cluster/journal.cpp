#include "tests/support/cluster/journal.hpp"

namespace {

struct open_gate {};

} // namespace

KOMMANDER_LOCAL_MESSAGE(1130, open_gate)

namespace cluster_test {

using namespace kommander;

namespace {

/// Returns each response when the gate opens.
using gate_keeper = cafx::typed<applied(applied), void(open_gate)>;

gate_keeper::behavior_type keeper(gate_keeper::pointer self) {
  auto kept = std::make_shared<std::vector<std::pair<caf::typed_response_promise<applied>, applied>>>();
  return {
    [=](const applied& x) {
      auto promise = self->make_response_promise<applied>();
      kept->emplace_back(promise, x);
      return promise;
    },
    [=](const open_gate&) {
      for (auto& [promise, response] : std::exchange(*kept, {}))
        promise.deliver(std::move(response));
    },
  };
}

caf::expected<applied> take(journal& to, const machine_hooks& hooks, partition_id partition,
                            const std::vector<entry>& entries, bool restored) {
  if (hooks.fail)
    if (auto error = hooks.fail(entries.front()))
      return *error;
  applied response;
  for (const auto& x : entries) {
    auto rejection = hooks.reject ? hooks.reject(x) : std::nullopt;
    if (rejection)
      response.results.push_back({x.index, bytes{*rejection}, true});
    else
      to.add(partition, x, restored);
  }
  return response;
}

state_machine::behavior_type machine(state_machine::pointer self, journal_ptr to, machine_hooks hooks) {
  gate_keeper keeper_of_responses;
  if (hooks.gates) {
    keeper_of_responses = self->spawn<caf::linked>(keeper);
    hooks.gates->keepers[hooks.node] = caf::actor_cast<caf::weak_actor_ptr>(keeper_of_responses);
  }
  auto respond = [=](caf::expected<applied> x) -> caf::result<applied> {
    if (!x || !hooks.gates || !hooks.gates->closed.contains(hooks.node))
      return x;
    return self->delegate(keeper_of_responses, std::move(*x));
  };
  return {
    [=](const apply_entries& x) {
      if (!x.restored && hooks.end && hooks.end())
        self->quit(caf::sec::runtime_error);
      return respond(take(*to, hooks, x.partition, x.entries, x.restored));
    },
    no_queries,
  };
}

} // namespace

void machine_gates::open(std::size_t node) {
  closed.erase(node);
  if (auto keeper = caf::actor_cast<gate_keeper>(keepers[node]))
    caf::anon_send(keeper, open_gate{});
}

state_machine spawn_machine(caf::actor_system& system, journal_ptr to, machine_hooks hooks) {
  return system.spawn(machine, std::move(to), std::move(hooks));
}

} // namespace cluster_test
