#include "tests/stories/runner/checker.hpp"

#include <algorithm>

#include "tests/stories/runner/text.hpp"

namespace kommander::stories {

void checker::started(raft_id node, log_index applied) {
  applied_[node] = applied;
}

std::string checker::leads(raft_id node, raft_term term) {
  auto [i, added] = leaders_.emplace(term, node);
  if (added || i->second == node)
    return {};
  return to_string(node) + " and " + to_string(i->second) + " both lead term " + to_string(term);
}

std::string checker::sends(const raft_message& message) const {
  const auto* disk = disks_(message.from);
  if (disk == nullptr)
    return {};
  auto pre_vote = false;
  if (const auto* request = std::get_if<vote_request>(&message.body))
    pre_vote = request->pre_vote;
  if (const auto* reply = std::get_if<vote_reply>(&message.body)) {
    pre_vote = reply->pre_vote;
    if (!pre_vote && reply->granted
        && disk->state != hard_state{message.term, message.to, false, disk->state.unconfirmed})
      return "a vote for " + to_string(message.to) + " leaves before it is durable";
  }
  if (!pre_vote && disk->state.current_term < message.term)
    return "term " + to_string(message.term) + " leaves before it is durable";
  if (const auto* reply = std::get_if<append_reply>(&message.body))
    if (!reply->rejected && reply->index > disk->last())
      return "entry " + to_string(reply->index) + " is acknowledged before it is durable";
  if (const auto* reply = std::get_if<snapshot_reply>(&message.body))
    if (reply->response == snapshot_response::installed && reply->index > disk->last())
      return "a snapshot up to " + to_string(reply->index) + " is acknowledged before its boundary is durable";
  return {};
}

std::string checker::wrote(const disk& content) const {
  if (content.entries.empty() || content.entries.back().time.node == 0)
    return {}; // A no-op, or an entry from a handmade message.
  const auto& last = content.entries.back();
  auto caller = callers_.find(proposal_id{last.time.time});
  if (caller == callers_.end())
    return {};
  auto held = std::count_if(content.entries.begin(), content.entries.end(),
                            [&last](const entry& x) { return same_proposal(x, last); });
  if (static_cast<std::size_t>(held) == caller->second.entries.size())
    return {};
  return "a disk holds only a part of proposal " + to_string(caller->first);
}

std::string checker::commits(raft_id node, const raft_core& core) {
  auto index = core.commit_index();
  auto term = core.log().term_at(index);
  if (!term)
    return to_string(node) + " commits " + to_string(index) + ", which it does not hold";
  // The leader commits first, and its configuration counts. The others may not know it yet.
  if (index <= committed_)
    return {};
  committed_ = index;
  if (auto known = chosen_.find(index); known != chosen_.end() && known->second.term == *term)
    return {}; // Committed before. A disk may have lost it since.
  const auto& all = core.configurations();
  // An entry may be committed in the same step that appends the next configuration. The previous one counts then.
  const auto& group = all.index() > index && all.at(index).is_joint() ? all.at(index) : all.current();
  if (!is_on_majority(group.voters, {index, *term})
      || (group.is_joint() && !is_on_majority(group.old_voters, {index, *term})))
    return to_string(node) + " commits " + to_text(log_position{index, *term}) + ", which no majority of "
           + to_text(group) + " has on disk";
  return {};
}

bool checker::is_on_majority(const std::vector<raft_id>& voters, const log_position& position) const {
  std::size_t holders = 0;
  for (auto voter : voters) {
    const auto* disk = disks_(voter);
    if (disk == nullptr)
      return true; // A voter that exists only in handmade messages. Its log is unknown.
    holders += disk->holds(position) ? 1 : 0;
  }
  return 2 * holders > voters.size();
}

std::string checker::applies(raft_id node, const entry& item) {
  auto& applied = applied_[node];
  if (item.index != applied + 1)
    return to_string(node) + " applies " + to_string(item.index) + " after " + to_string(applied);
  applied = item.index;
  auto [i, added] = chosen_.emplace(item.index, item);
  if (added || i->second == item)
    return {};
  return to_string(node) + " applies " + to_text(item) + " where " + to_text(i->second) + " was applied before";
}

std::string checker::reaches(raft_id node, log_index index, const std::string& content, bool imported) {
  auto& applied = applied_[node];
  auto may_retry = imported && reseeding_.erase(node) > 0;
  if (imported && (may_retry ? index < applied : index <= applied))
    return to_string(node) + " imports " + to_string(index) + " after " + to_string(applied);
  if (imported)
    applied = index;
  auto [i, added] = states_.emplace(index, content);
  if (added || i->second == content)
    return {};
  return to_string(node) + " is at \"" + content + "\" after " + to_string(index) + ", another one at \"" + i->second
         + "\"";
}

void checker::proposed(const propose_input& input) {
  callers_[input.id].entries = input.entries;
}

void checker::asked(proposal_id id) {
  callers_[id] = {};
}

void checker::reads(proposal_id id) {
  callers_[id].committed = committed_;
}

std::string checker::responses(const core_reply& reply, const raft_core& core) {
  auto i = callers_.find(reply.id);
  if (i == callers_.end())
    return "there is no caller " + to_string(reply.id);
  if (std::exchange(i->second.responded, true))
    return "caller " + to_string(reply.id) + " is answered twice";
  if (i->second.committed && reply.code == status::success
      && (reply.index < *i->second.committed || core.applied_index() < reply.index))
    return "read " + to_string(reply.id) + " does not see all that was committed when it came";
  if (i->second.entries.empty())
    return {};
  if (reply.code == status::success)
    return responses_success(reply, i->second, core);
  if (outcome(reply.code) == proposal_outcome::not_applied && reply.index)
    return "caller " + to_string(reply.id) + " is told that nothing was appended, and an index";
  return {};
}

std::string checker::responses_success(const core_reply& reply, const waiting& caller, const raft_core& core) const {
  auto index = reply.index - caller.entries.size();
  if (reply.ticket != caller.entries.front().time)
    return "caller " + to_string(reply.id) + " gets another's ticket";
  if (core.applied_index() < reply.index)
    return "caller " + to_string(reply.id) + " is answered before its entry is applied";
  for (const auto& wanted : caller.entries) {
    auto i = chosen_.find(++index);
    if (i == chosen_.end() || i->second.payload != wanted.payload || i->second.time != wanted.time)
      return "caller " + to_string(reply.id) + " gets success for an entry that is not its own";
  }
  return {};
}

} // namespace kommander::stories
