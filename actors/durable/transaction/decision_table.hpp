/// The committed decisions of a partition (docs/internals/durable-transactions.md). Each is sent to its participants until all have confirmed it.
#pragma once

#include "actors/durable/storage/cleanup.hpp"
#include "actors/durable/transaction/peer_calls.hpp"

namespace kommander::durable {

class decision_table {
public:
  decision_table(host_io& io, peer_calls& peers, cleanup_queue& cleanup) : io_{io}, peers_{peers}, cleanup_{cleanup} {}

  /// Takes a row that has been committed. `name` ends with its attempt.
  void add(const std::string& name, const decision_row& content);

  /// True if a participant may still have to commit an intent of this attempt.
  [[nodiscard]] bool contains(std::uint64_t attempt) const {
    return decisions_.contains(attempt);
  }

  void poll();

private:
  struct entry {
    std::string name;
    std::size_t unconfirmed = 0;
  };

  void send(const decision& commit, std::uint64_t failures);
  void on_confirmed(std::uint64_t attempt);

  host_io& io_;
  peer_calls& peers_;
  cleanup_queue& cleanup_;
  std::map<std::uint64_t, entry> decisions_;                          ///< By attempt.
  std::multimap<millis, std::pair<decision, std::uint64_t>> retries_; ///< Each with its failures so far.
};

} // namespace kommander::durable
