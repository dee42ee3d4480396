#include "actors/swim/member_list.hpp"

#include <algorithm>

namespace kommander {

std::vector<node_id> member_list::set(const std::vector<node_id>& members, time_point now, swim_random& random) {
  std::vector<node_id> wanted{members};
  std::ranges::sort(wanted);
  std::vector<node_id> gone;
  for (const auto& [id, member] : members_)
    if (!std::ranges::binary_search(wanted, id))
      gone.push_back(id);
  for (auto id : gone) {
    members_.erase(id);
    std::erase(suspects_, id);
    auto at = static_cast<std::size_t>(std::ranges::find(round_, id) - round_.begin());
    round_.erase(round_.begin() + static_cast<std::ptrdiff_t>(at));
    next_ -= at < next_ ? 1 : 0;
  }
  auto changed = !gone.empty();
  for (auto id : wanted) {
    if (!id || id == self_ || !members_.try_emplace(id).second)
      continue;
    members_[id].since = now;
    auto at = random.below(round_.size() + 1);
    round_.insert(round_.begin() + static_cast<std::ptrdiff_t>(at), id);
    next_ += at < next_ ? 1 : 0;
    changed = true;
  }
  version_ += changed ? 1 : 0;
  return gone;
}

swim_member* member_list::find(node_id id) noexcept {
  auto found = members_.find(id);
  return found != members_.end() ? &found->second : nullptr;
}

// -- beliefs --------------------------------------------------------------------------------------------------------

merge_outcome member_list::merge(const rumour& news, const suspicion_times& times, const swim_time& now) {
  auto* member = find(news.subject);
  if (member == nullptr || news.incarnation < member->incarnation)
    return merge_outcome::old;
  auto is_same = news.incarnation == member->incarnation;
  if (news.state == liveness::alive)
    return is_same ? merge_outcome::old : revive(*member, news, now);
  if (news.state == liveness::dead && member->state == liveness::dead)
    return is_same ? merge_outcome::old : bury(*member, news.incarnation, now.now);
  if (news.state == liveness::dead && member->state == liveness::suspect && is_same) {
    member->doubt->conclude();
    return merge_outcome::old;
  }
  return suspect(*member, news, times, now);
}

merge_outcome member_list::revive(swim_member& member, const rumour& news, const swim_time& now) {
  auto is_first = member.incarnation == 0 && member.state == liveness::alive;
  member.incarnation = news.incarnation;
  if (member.state == liveness::suspect)
    std::erase(suspects_, news.subject);
  enter(member, liveness::alive, now.now);
  member.doubt.reset();
  member.accuser = {};
  return is_first ? merge_outcome::known : merge_outcome::changed;
}

/// With the same incarnation, the rumour may confirm a suspicion, but it cannot revive a dead member.
merge_outcome member_list::suspect(swim_member& member, const rumour& news, const suspicion_times& times,
                                   const swim_time& now) {
  auto is_same = news.incarnation == member.incarnation;
  if (is_same && member.state == liveness::dead)
    return merge_outcome::old;
  if (is_same && member.state == liveness::suspect)
    return member.doubt->confirm(news.accuser) ? merge_outcome::changed : merge_outcome::old;
  if (member.state != liveness::suspect)
    suspects_.push_back(news.subject);
  member.incarnation = news.incarnation;
  member.accuser = news.accuser;
  member.doubt.emplace(now.lived, news.accuser, times);
  if (news.state == liveness::dead)
    member.doubt->conclude();
  enter(member, liveness::suspect, now.now);
  return merge_outcome::changed;
}

merge_outcome member_list::bury(swim_member& member, std::uint64_t incarnation, time_point now) {
  member.incarnation = incarnation;
  member.doubt.reset();
  enter(member, liveness::dead, now);
  return merge_outcome::changed;
}

void member_list::enter(swim_member& member, liveness state, time_point now) {
  ++version_;
  if (member.state != state)
    member.since = now;
  member.state = state;
}

std::vector<rumour> member_list::expire(const swim_time& now) {
  std::vector<rumour> result;
  std::erase_if(suspects_, [&](node_id id) {
    auto& member = members_.at(id);
    if (member.doubt->deadline() > now.lived)
      return false;
    bury(member, member.incarnation, now.now);
    result.push_back(belief(id));
    return true;
  });
  return result;
}

rumour member_list::belief(node_id id) const {
  return members_.at(id).belief(id);
}

// -- the next members to ping ---------------------------------------------------------------------------------------

node_id member_list::next_in_round(node_id spared, swim_random& random) {
  for (std::size_t i = 0; i < 3; ++i) { // `spared` may be the last of one round and the first of the next
    if (next_ >= round_.size()) {
      random.shuffle(round_);
      next_ = 0;
    }
    if (!round_.empty() && round_[next_++] != spared)
      return round_[next_ - 1];
  }
  return {};
}

node_id member_list::watched() const noexcept {
  auto is_alive = [](const auto& x) { return x.second.state == liveness::alive; };
  auto above = members_.upper_bound(self_);
  auto found = std::find_if(above, members_.end(), is_alive);
  if (found != members_.end())
    return found->first;
  found = std::find_if(members_.begin(), above, is_alive);
  return found != above ? found->first : node_id{};
}

node_id member_list::next_accused() {
  for (std::size_t i = 0; i < suspects_.size(); ++i) {
    auto id = suspects_[++next_accused_ % suspects_.size()];
    if (members_.at(id).doubt->is_accuser(self_))
      return id;
  }
  return {};
}

liveness_view member_list::view() const {
  liveness_view result{version_, {}};
  result.nodes.reserve(members_.size());
  for (const auto& [id, member] : members_)
    result.nodes.push_back({id, member.state, member.incarnation, member.since});
  return result;
}

} // namespace kommander
