// Indexes the journals, finds unfinished work, and runs the other checks.
#include "tests/support/mix/journal_index.hpp"

namespace kommander::mix {

namespace {

bool is_finished(const journal_index& index, const output& sent) {
  auto handled = index.handled.find(sent.id);
  auto is_handled = handled != index.handled.end();
  auto has_outcome = index.handled.contains(outcome_id(sent.id));
  const auto& receiver = index.journals.at(sent.to);
  switch (sent.kind) {
    case act::send: return is_handled || has_outcome;
    case act::ask:
      return has_outcome || (is_handled && handled->second.content->has_promise && !index.ended.contains(sent.id));
    case act::wait:
      return has_outcome || (receiver.size() < sent.version && (receiver.empty() || !receiver.back().is_closed));
    case act::timer: return is_handled || index.ended.contains(sent.id);
    case act::enlist: return is_handled;
    default: return true;
  }
}

void check_completion(const history&, const journal_index& index, complaints& out) {
  for (const auto& [id, sent] : index.issued)
    if (!is_finished(index, *sent.content))
      out.push_back(fmt::format("{} from actor {} to actor {} has not ended", id, sent.by.actor, sent.content->to));
}

} // namespace

journal_index::journal_index(const std::vector<journal>& all) : journals{all} {
  for (std::uint32_t actor = 0; actor < all.size(); ++actor)
    for (std::size_t position = 0; position < all[actor].size(); ++position)
      entries.push_back({actor, position, &all[actor][position]});
  for (const auto& at : entries) {
    handled.try_emplace(at.content->id, at);
    for (const auto& each : at.content->outputs)
      (each.kind >= act::cancel ? ended : issued).try_emplace(each.id, at, &each);
  }
}

complaints find_unfinished(const std::vector<journal>& journals) {
  complaints found;
  check_completion({}, journal_index{journals}, found);
  return found;
}

/// Stops after the first check that fails, because the later ones would report its consequences.
complaints find_violations(const history& given) {
  journal_index index{given.journals};
  complaints found;
  for (auto check :
       {check_causes, check_completion, check_views, check_results, check_channel_order, check_serial_order})
    if (found.empty())
      check(given, index, found);
  return found;
}

} // namespace kommander::mix
