// Checks of configurations: their order, and the logs and votes of their quorums.
#include <algorithm>

#include "tests/sim/checker/checker.hpp"
#include "tests/sim/checker/violation.hpp"
#include "tests/sim/trace.hpp"

namespace kommander::sim {

namespace {

template <class Holds>
bool is_quorum(const group_configuration& group, Holds holds) {
  auto is_majority = [&](const std::vector<raft_id>& voters) {
    auto count = static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), holds));
    return 2 * count > voters.size();
  };
  return is_majority(group.voters) && (group.old_voters.empty() || is_majority(group.old_voters));
}

std::size_t count_differences(const std::vector<raft_id>& xs, const std::vector<raft_id>& ys) {
  auto lacks = [](const std::vector<raft_id>& all) {
    return [&all](raft_id x) { return std::find(all.begin(), all.end(), x) == all.end(); };
  };
  return static_cast<std::size_t>(std::count_if(xs.begin(), xs.end(), lacks(ys))
                                  + std::count_if(ys.begin(), ys.end(), lacks(xs)));
}

} // namespace

/// Checks the new configuration `made`, which `x` does not contain yet.
void checker::check_change(const view& x, partition_id partition, const raft_core& core, const entry& made) {
  auto next = decode_configuration(made.payload).value_or(group_configuration{});
  auto before = x.group_at(x.last());
  const auto& now = *before.group;
  require(before.group_index <= core.commit_index(), "a change begins while another one is not committed");
  require(x.term_at(std::min(core.commit_index(), x.last())) == made.term || core.commit_index() >= made.index,
          "a change begins before an entry of the leader's term is committed");
  if (!now.old_voters.empty())
    require(next.voters == now.voters && next.old_voters.empty(), "a joint configuration is left for another one");
  else if (next.old_voters.empty())
    require(count_differences(now.voters, next.voters) <= 1, "several voters change without a joint configuration");
  else
    require(next.old_voters == now.voters, "a joint configuration has other old voters");
  require(!next.voters.empty(), "a group is left without voters");
  if (watch_)
    watch_(partition, now, next);
}

/// Checks that a quorum of the configuration in the log of a new leader has voted for it.
void checker::check_votes(const view& x, raft_id node, partition_id partition, const leader& self,
                          raft_term term) const {
  auto before = x.group_at(std::min(self.term_start_index - 1, x.last()));
  const auto& history = histories_[partition.value()];
  require(is_quorum(*before.group,
                    [&](raft_id voter) {
                      return voter == node ? x.state.voted_for == node : history.vote_of(voter, term) == node;
                    }),
          "leads without the votes of a quorum of its configuration");
}

/// Checks that the entry is durable on a quorum of a configuration that was in effect on the leader at the commit. `x` is
/// the view of this leader.
void checker::check_quorum(const view& x, partition_id partition, log_index index, raft_term term) const {
  auto is_held = [&](const logged& by, log_index at, raft_term term_there) {
    return is_quorum(*by.group, [&](raft_id voter) {
      return images_(voter, partition).term_at(at) == term_there || has_lost(voter, partition, at);
    });
  };
  for (std::size_t i = 0; i < x.acting.size(); ++i) {
    if (!is_held(x.acting[i], index, term))
      continue;
    // A joint configuration ends only when it is committed itself, not through later entries.
    auto leaves_joint = i > 0 && !x.acting[i - 1].group->old_voters.empty();
    if (!leaves_joint)
      return;
    const auto& joint = x.acting[i - 1];
    auto is_committed = joint.group_index <= histories_[partition.value()].committed();
    if (is_committed || is_held(joint, joint.group_index, x.term_at(joint.group_index)))
      return;
  }
  throw violation{"entry " + to_text(log_position{index, term})
                  + " is committed, but not durable on a quorum of the leader's configuration"};
}

} // namespace kommander::sim
