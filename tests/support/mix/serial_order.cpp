// Checks that reads see only committed states, and that the transactions have a serial order in which each alias has one
// owner at a time.
#include <algorithm>
#include <optional>

#include "tests/support/mix/journal_index.hpp"
#include "tests/support/serializability.hpp"

namespace kommander::mix {

namespace {

namespace ser = serializability;

/// False between two messages that one transaction has enlisted for this actor.
bool is_between_transactions(const journal& own, std::size_t version) {
  return version == 0 || version == own.size() || transaction_of(own[version - 1]) != transaction_of(own[version]);
}

void check_view(task_id reader, const journal& own, const view& seen, complaints& out) {
  if (seen.version > own.size() || seen.last != (seen.version == 0 ? 0 : own[seen.version - 1].id))
    out.push_back(fmt::format("the read {} has seen a state that was never committed", reader));
  else if (!is_between_transactions(own, seen.version))
    out.push_back(fmt::format("the read {} has seen half of transaction {}", reader, parent_of(seen.last)));
}

/// Translates a history for the `dependency_graph`, where a transaction writes an actor once, however many messages it enlists.
class transaction_history {
public:
  transaction_history(const history& given, const journal_index& index) {
    for (const auto& own : given.journals)
      add_writers(own);
    for (const auto& at : index.entries)
      add_reads(index, *at.content);
    std::set<task_id> invoked;
    for (const auto& call : given.writes)
      if (index.handled.contains(call.id))
        add_attempt(call, invoked.insert(call.id).second);
    for (const auto& call : given.reads) {
      auto& read = content.transactions[call.id] = {call.invoked, call.responded};
      for (const auto& [actor, seen] : call.seen)
        read.reads.push_back(observation_of(actor, seen.version, seen.version));
    }
  }

  /// Returns the transactions that must precede this one because of its reads and writes.
  [[nodiscard]] std::set<task_id> past_of(task_id id) const {
    std::set<task_id> past;
    for (std::vector<task_id> open{id}; !open.empty();) {
      auto next = open.back();
      open.pop_back();
      for (const auto& [object, oldest, newest] : content.transactions.at(next).reads)
        if (oldest > 0 && past.insert(content.writers.at(object)[oldest - 1]).second)
          open.push_back(content.writers.at(object)[oldest - 1]);
    }
    return past;
  }

  ser::history content;

private:
  /// Each write also reads the version that it replaces.
  void add_writers(const journal& own) {
    auto object = std::to_string(writes_before_.size());
    auto& writers = content.writers[object];
    auto& counts = writes_before_.emplace_back(1, 0);
    for (std::size_t position = 0; position < own.size(); ++position) {
      if (is_between_transactions(own, position)) {
        auto id = transaction_of(own[position]);
        content.transactions[id].reads.push_back({object, writers.size(), writers.size()});
        writers.push_back(id);
      }
      counts.push_back(writers.size());
    }
  }

  /// A message counts as a read of its sender's state or a later one, so that no effect precedes its cause.
  void add_reads(const journal_index& index, const entry& input) {
    auto& reads = content.transactions[transaction_of(input)].reads;
    if (input.kind == act::send || input.kind == act::ask)
      reads.push_back(observation_of(input.from, input.issued_at + 1, SIZE_MAX));
    if (input.kind == act::outcome)
      reads.push_back(observation_of(input.from, input.outcome.seen.version, SIZE_MAX));
    for (const auto& each : input.outputs)
      if (each.kind == act::condition)
        reads.push_back(observation_of(each.to, 0, std::min(each.version, index.journals[each.to].size())));
  }

  /// A request takes effect between its first attempt and the first response that says so.
  void add_attempt(const write_call& call, bool is_first) {
    auto& times = content.transactions[call.id];
    times.invoked = is_first ? call.invoked : std::min(times.invoked, call.invoked);
    if (call.response.end != ending::not_applied && call.response.end != ending::unknown)
      times.responded = std::min(times.responded, call.responded);
  }

  [[nodiscard]] ser::observation observation_of(std::uint32_t actor, std::size_t oldest, std::size_t newest) const {
    const auto& counts = writes_before_.at(actor);
    return {std::to_string(actor), counts.at(oldest), counts[std::min(newest, counts.size() - 1)]};
  }

  std::vector<std::vector<std::size_t>> writes_before_; ///< By actor and version.
};

/// The time during which an actor has an alias.
struct tenure {
  task_id taken_by = 0;
  std::optional<std::set<task_id>> before_release = {}; ///< The transactions that precede its end, if it has one.

  /// One transaction may release an alias and take it at another actor.
  [[nodiscard]] bool may_precede(const tenure& other) const {
    return before_release && !before_release->contains(other.taken_by);
  }
};

std::map<std::string, std::vector<tenure>> tenures_by_alias(const history& given, const transaction_history& order) {
  std::map<std::string, std::vector<tenure>> found;
  for (const auto& own : given.journals) {
    std::string held;
    for (std::size_t position = 0; position < own.size(); ++position) {
      if (own[position].alias == held || !is_between_transactions(own, position + 1))
        continue;
      auto id = transaction_of(own[position]);
      if (!held.empty())
        found[held].back().before_release = order.past_of(id);
      if (held = own[position].alias; !held.empty())
        found[held].push_back({id});
    }
  }
  return found;
}

void check_tenures(const history& given, const transaction_history& order, complaints& out) {
  for (const auto& [alias, all] : tenures_by_alias(given, order))
    for (auto first = all.begin(); first != all.end(); ++first)
      for (auto second = std::next(first); second != all.end(); ++second)
        if (!first->may_precede(*second) && !second->may_precede(*first))
          out.push_back(
            fmt::format("{} has had two owners, through {} and {}", alias, first->taken_by, second->taken_by));
}

void check_owners(const history& given, complaints& out) {
  for (const auto& call : given.reads) {
    std::set<std::string> aliases;
    for (const auto& [actor, seen] : call.seen)
      if (seen.version > 0)
        if (const auto& alias = given.journals[actor][seen.version - 1].alias;
            !alias.empty() && !aliases.insert(alias).second)
          out.push_back(fmt::format("{} has had two owners in the snapshot {}", alias, call.id));
  }
  std::map<std::string, std::uint32_t> owners;
  for (std::uint32_t actor = 0; actor < given.journals.size(); ++actor)
    if (const auto& own = given.journals[actor]; !own.empty() && !own.back().alias.empty())
      owners[own.back().alias] = actor;
  if (owners != given.owners)
    out.emplace_back("the lookups do not match the final aliases");
}

} // namespace

void check_views(const history& given, const journal_index& index, complaints& out) {
  for (const auto& call : given.reads)
    for (const auto& [actor, seen] : call.seen)
      check_view(call.id, given.journals.at(actor), seen, out);
  for (const auto& at : index.entries) {
    const auto& input = *at.content;
    if (input.kind == act::outcome && index.issued.at(parent_of(input.id)).content->kind == act::wait)
      check_view(parent_of(input.id), given.journals.at(input.from), input.outcome.seen, out);
  }
}

void check_serial_order(const history& given, const journal_index& index, complaints& out) {
  transaction_history order{given, index};
  if (auto violation = ser::dependency_graph::check(order.content); !violation.empty())
    return out.push_back("the history is not strictly serializable: " + violation);
  check_tenures(given, order, out);
  check_owners(given, out);
}

} // namespace kommander::mix
