// Configuration of a replica's group and its changes, as in actors/partition/group_changes.cpp.
#include "actors/partition/next_members.hpp"
#include "tests/sim/elastic/replica.hpp"

namespace kommander::sim {

namespace {

group_report rejected_group(status code, raft_id leads) {
  group_report x;
  x.code = code;
  x.leader = leads;
  return x;
}

} // namespace

void elastic_replica::group(const group_request& x, const partition_map* map, const group_callback& done) {
  auto leads = core().leader_id();
  if (!core().is_ready())
    return done(rejected_group(status::node_is_not_leader, leads));
  if (x.has_target && !goals_.check(x, map, core().configurations().current().placed).empty())
    return done(rejected_group(status::stale_membership, leads));
  auto now = describe_group(status::success);
  auto reached = now.settled && now.voters == x.voters && now.learners == x.learners;
  if (!x.has_target || reached)
    return done(now);
  auto id = owner_.change_group(partition_, next_members(core(), x));
  callers_.emplace(id, [=, this](const core_reply& y) {
    done(delivery_ ? describe_group(y.code) : rejected_group(status::storage_failed, {}));
  });
}

group_report elastic_replica::describe_group(status code) const {
  auto result = rejected_group(code, core().leader_id());
  const auto& group = core().configurations().current();
  result.settled = !group.is_joint() && core().configurations().index() <= core().commit_index();
  result.voters = group.voters;
  result.learners = group.learners;
  auto end = std::min(last_at_tick_before_, core().log().last());
  auto* self = std::get_if<leader>(&core().role());
  auto is_known = [&](const progress& peer) {
    return self->is_healthy(peer) && peer.match() >= core().configurations().index();
  };
  if (self != nullptr)
    for (const auto& [id, peer] : self->peers)
      result.peers.push_back({id, distance(peer.match(), end), is_known(peer)});
  return result;
}

} // namespace kommander::sim
