/// The transactions that a processor coordinates (docs/internals/durable-transactions.md), and what they wait for.
#pragma once

#include <deque>

#include "actors/durable/processor/activation.hpp"
#include "actors/durable/transaction/ballot.hpp"

namespace kommander::durable {

/// An attempt, from its first handler until it is aborted or its batch has an outcome.
struct open_attempt {
  finished_run* coordinator;
  ballot votes;
  millis deadline;
  index_catalog_ptr indexes;             ///< Those that its runs have maintained.
  std::vector<finished_run*> local = {}; ///< The prepared participants in this partition.
  bool has_sent_claims = false;
  bool is_committing = false;
};

class attempt_table {
public:
  explicit attempt_table(host_io& io) : io_{io} {}

  void add(std::uint64_t id, open_attempt attempt) {
    deadlines_.emplace(attempt.deadline, id);
    attempts_.emplace(id, std::move(attempt));
  }

  /// Null if the attempt has ended.
  [[nodiscard]] open_attempt* find(std::uint64_t id) {
    auto found = attempts_.find(id);
    return found != attempts_.end() ? &found->second : nullptr;
  }

  /// From now on, only the outcome of its batch ends the attempt.
  void begin_commit(std::uint64_t id) {
    auto& attempt = attempts_.at(id);
    attempt.is_committing = true;
    deadlines_.erase({attempt.deadline, id});
  }

  open_attempt remove(std::uint64_t id) {
    auto attempt = std::move(attempts_.at(id));
    attempts_.erase(id);
    deadlines_.erase({attempt.deadline, id});
    return attempt;
  }

  /// Returns an attempt that has passed its deadline, and must be removed.
  [[nodiscard]] std::optional<std::uint64_t> find_overdue() {
    if (deadlines_.empty() || !io_.is_due(deadlines_.begin()->first))
      return std::nullopt;
    return deadlines_.begin()->second;
  }

  /// Votes are counted later, because the end of an attempt changes the queues of several actors.
  void queue_vote(std::uint64_t id, durable_id participant, vote cast) {
    votes_.push_back({id, std::move(participant), std::move(cast)});
  }

  [[nodiscard]] bool has_votes() const noexcept {
    return !votes_.empty();
  }

  /// Counts votes until they decide an attempt. Returns its id and result.
  std::optional<std::pair<std::uint64_t, vote>> count_votes() {
    while (has_votes()) {
      auto [id, participant, cast] = std::move(votes_.front());
      votes_.pop_front();
      auto* attempt = find(id);
      if (attempt == nullptr || attempt->is_committing)
        continue;
      attempt->votes.add(participant, std::move(cast));
      if (auto result = attempt->votes.result())
        return std::pair{id, *std::move(result)};
    }
    return std::nullopt;
  }

  void back_off(const durable_id& coordinator, millis until) {
    backoffs_.emplace(until, coordinator);
  }

  /// Returns a coordinator whose backoff has ended.
  std::optional<durable_id> take_due_retry() {
    if (backoffs_.empty() || !io_.is_due(backoffs_.begin()->first))
      return std::nullopt;
    return std::move(backoffs_.extract(backoffs_.begin()).mapped());
  }

private:
  struct received_vote {
    std::uint64_t attempt;
    durable_id participant;
    vote cast;
  };

  host_io& io_;
  std::map<std::uint64_t, open_attempt> attempts_;
  std::set<std::pair<millis, std::uint64_t>> deadlines_; ///< Of the attempts that are not committing.
  std::deque<received_vote> votes_;
  std::multimap<millis, durable_id> backoffs_;
};

} // namespace kommander::durable
