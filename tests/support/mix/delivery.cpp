// Checks that each input is handled at most once, has a committed cause, gets the right result, and keeps its order.
#include <algorithm>
#include <optional>
#include <tuple>

#include "tests/support/mix/journal_index.hpp"

namespace kommander::mix {

namespace {

/// The position in the message tells a committed run of its sender from an aborted one.
bool has_committed_cause(const journal_index& index, const place& at) {
  const auto& input = *at.content;
  auto is_outcome = input.kind == act::outcome;
  auto found = index.issued.find(is_outcome ? parent_of(input.id) : input.id);
  if (found == index.issued.end() || found->second.by.position != input.issued_at)
    return false;
  const auto& [by, sent] = found->second;
  if (is_outcome)
    return by.actor == at.actor && sent->to == input.from;
  return by.actor == input.from && sent->to == at.actor && sent->kind == input.kind;
}

view view_after(const place& at) {
  return {at.position + 1, at.content->id};
}

/// Returns what the journals say that the caller of a task must get.
result true_result(const journal_index& index, task_id id) {
  auto handled = index.handled.find(id);
  if (handled == index.handled.end())
    return {ending::rejected};
  if (!handled->second.content->has_promise)
    return {ending::success, view_after(handled->second)};
  auto settled = index.ended.find(id);
  if (settled == index.ended.end())
    return {ending::accepted};
  const auto& [by, how] = settled->second;
  if (how->kind == act::deliver)
    return {ending::success, view_after(by)};
  return {how->kind == act::fail ? ending::workflow_failed : ending::broken_promise};
}

bool is_right_outcome(const journal_index& index, const entry& ended) {
  const auto& call = *index.issued.at(parent_of(ended.id)).content;
  const auto& [end, seen] = ended.outcome;
  if (call.kind == act::wait) {
    auto is_closed = seen.version > 0 && index.journals[call.to][seen.version - 1].is_closed;
    return end == ending::success && (seen.version >= call.version || is_closed);
  }
  return ended.outcome == true_result(index, call.id) && (call.kind == act::ask || end == ending::rejected);
}

/// An attempt that was not applied says nothing about the other attempts with its idempotency key.
bool is_right_response(const journal_index& index, const write_call& call) {
  switch (call.response.end) {
    case ending::not_applied:
    case ending::unknown: return true;
    case ending::accepted: return index.handled.contains(call.id);
    default: return call.response == true_result(index, call.id);
  }
}

/// Orders what one actor sends: by its version after the handler, and then enlisted messages, sent ones, and results.
using channel_rank = std::tuple<std::uint64_t, int, task_id>;

/// Unset if the input has no known place in a channel. An error does not say in which state its sender was.
std::optional<channel_rank> rank_of(const history& given, const entry& input) {
  if (input.kind == act::enlist || input.kind == act::send || input.kind == act::ask)
    return channel_rank{input.issued_at + 1, input.kind == act::enlist ? 0 : 1, input.id};
  if (input.kind == act::outcome && input.outcome.end == ending::success && !given.retried.contains(input.id))
    return channel_rank{input.outcome.seen.version, 2, 0};
  return std::nullopt;
}

/// A read leaves no entry at its receiver. It has kept its order if it has seen the earlier messages of its channel.
void check_order_of_reads(const journal_index& index, complaints& out) {
  std::map<std::pair<std::uint32_t, std::uint32_t>, std::size_t> version_reached;
  for (const auto& at : index.entries) {
    for (const auto& sent : at.content->outputs) {
      auto& reached = version_reached[{at.actor, sent.to}];
      auto is_message = sent.kind == act::send || sent.kind == act::ask || sent.kind == act::enlist;
      if (auto handled = index.handled.find(sent.id); is_message && handled != index.handled.end())
        reached = std::max(reached, handled->second.position + 1);
      auto outcome = index.handled.find(outcome_id(sent.id));
      if (sent.kind == act::wait && outcome != index.handled.end()
          && outcome->second.content->outcome.seen.version < reached)
        out.push_back(fmt::format("the read {} has overtaken an earlier message of actor {}", sent.id, at.actor));
    }
  }
}

} // namespace

void check_causes(const history& given, const journal_index& index, complaints& out) {
  std::set<std::pair<task_id, std::uint32_t>> possible_requests;
  for (const auto& call : given.writes)
    if (call.response.end != ending::not_applied)
      possible_requests.emplace(call.id, call.actor);
  for (const auto& at : index.entries) {
    auto id = at.content->id;
    auto cancelled = at.content->kind == act::timer ? index.ended.find(id) : index.ended.end();
    if (index.handled.at(id).content != at.content)
      out.push_back(fmt::format("actor {} has handled {} twice", at.actor, id));
    else if (at.content->kind == act::request && !possible_requests.contains({id, at.actor}))
      out.push_back(fmt::format("actor {} has handled the request {}, which was not applied", at.actor, id));
    else if (at.content->kind != act::request && !has_committed_cause(index, at))
      out.push_back(fmt::format("actor {} has handled {}, which no committed handler has issued", at.actor, id));
    else if (cancelled != index.ended.end() && cancelled->second.by.position < at.position)
      out.push_back(fmt::format("actor {} has handled the timer {} after its cancellation", at.actor, id));
  }
}

void check_results(const history& given, const journal_index& index, complaints& out) {
  for (const auto& at : index.entries)
    if (at.content->kind == act::outcome && !is_right_outcome(index, *at.content))
      out.push_back(fmt::format("actor {} has got a wrong outcome of {}", at.actor, parent_of(at.content->id)));
  for (const auto& call : given.writes)
    if (!is_right_response(index, call))
      out.push_back(fmt::format("the request {} has got a wrong response", call.id));
}

void check_channel_order(const history& given, const journal_index& index, complaints& out) {
  std::map<std::pair<std::uint32_t, std::uint32_t>, std::pair<channel_rank, task_id>> latest;
  for (const auto& at : index.entries) {
    const auto& input = *at.content;
    auto rank = rank_of(given, input);
    if (!rank)
      continue;
    auto& previous = latest[{input.from, at.actor}];
    if (*rank < previous.first)
      out.push_back(fmt::format("{} has overtaken {} on the way from actor {} to actor {}", previous.second, input.id,
                                input.from, at.actor));
    previous = {*rank, input.id};
  }
  check_order_of_reads(index, out);
}

} // namespace kommander::mix
