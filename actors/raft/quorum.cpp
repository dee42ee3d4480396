#include "actors/raft/quorum.hpp"

#include <array>
#include <span>

namespace kommander {

namespace {

void normalise(std::vector<raft_id>& nodes) {
  std::sort(nodes.begin(), nodes.end());
  nodes.erase(std::unique(nodes.begin(), nodes.end()), nodes.end());
}

bool contains(const std::vector<raft_id>& nodes, raft_id node) noexcept {
  return std::ranges::contains(nodes, node); // for a few nodes, faster than a binary search
}

std::size_t majority_of(const std::vector<raft_id>& voters) noexcept {
  return voters.size() / 2 + 1;
}

log_index reached_by_majority(const std::vector<raft_id>& voters, const std::function<log_index(raft_id)>& match) {
  if (voters.empty())
    return {};
  std::array<log_index, 9> on_stack; // saves an allocation for each acknowledgement
  std::vector<log_index> on_heap(voters.size() > on_stack.size() ? voters.size() : 0);
  std::span reached{on_heap.empty() ? on_stack.data() : on_heap.data(), voters.size()};
  std::ranges::transform(voters, reached.begin(), std::cref(match));
  auto nth = reached.begin() + static_cast<std::ptrdiff_t>(majority_of(voters) - 1);
  std::nth_element(reached.begin(), nth, reached.end(), std::greater<>{});
  return *nth;
}

vote_result tally_of(const std::vector<raft_id>& voters, const std::vector<raft_id>& granted,
                     const std::vector<raft_id>& rejected) {
  auto count = [&voters](const std::vector<raft_id>& votes) {
    auto is_counted = [&voters](raft_id node) { return contains(voters, node); };
    return static_cast<std::size_t>(std::count_if(votes.begin(), votes.end(), is_counted));
  };
  if (count(granted) >= majority_of(voters))
    return vote_result::won;
  if (voters.size() - count(rejected) < majority_of(voters))
    return vote_result::lost;
  return vote_result::pending;
}

} // namespace

group_configuration group_configuration::of(std::vector<raft_id> voters, std::vector<raft_id> learners) {
  normalise(voters);
  normalise(learners);
  return {std::move(voters), std::move(learners), {}};
}

bool group_configuration::is_voter(raft_id node) const noexcept {
  return contains(voters, node) || contains(old_voters, node);
}

bool group_configuration::is_member(raft_id node) const noexcept {
  return is_voter(node) || contains(learners, node);
}

std::vector<raft_id> group_configuration::members() const {
  auto all = voters;
  all.insert(all.end(), old_voters.begin(), old_voters.end());
  all.insert(all.end(), learners.begin(), learners.end());
  normalise(all);
  return all;
}

log_index majority_index(const group_configuration& group, const std::function<log_index(raft_id)>& match) {
  auto reached = reached_by_majority(group.voters, match);
  return group.is_joint() ? std::min(reached, reached_by_majority(group.old_voters, match)) : reached;
}

vote_result tally(const group_configuration& group, const std::vector<raft_id>& granted,
                  const std::vector<raft_id>& rejected) {
  auto by_new = tally_of(group.voters, granted, rejected);
  if (!group.is_joint() || by_new == vote_result::lost)
    return by_new;
  auto by_old = tally_of(group.old_voters, granted, rejected);
  return by_old == vote_result::won ? by_new : by_old;
}

} // namespace kommander
