/// The votes of one attempt of a transaction (docs/internals/durable-transactions.md). Pure.
#pragma once

#include "actors/durable/storage/rows.hpp"

namespace kommander::durable {

/// Returns the vote that rejects a transaction of this size. Unset if it is within the limit.
std::optional<vote> check_transaction_size(std::size_t size);

class ballot {
public:
  /// `own_size` is that of the coordinator's changes.
  explicit ballot(std::size_t own_size) : size_{own_size} {}

  /// The order decides which of several rejections counts.
  void enlist(durable_id participant);

  /// Ignores a second vote of the same participant.
  void add(const durable_id& participant, vote cast);

  /// Returns `prepared` once all participants are, or else the vote that ends the attempt. Unset while it is undecided.
  [[nodiscard]] std::optional<vote> result() const;

  /// Returns the participants that have not declined, and so may be locked or wait for a lock.
  [[nodiscard]] std::vector<durable_id> possibly_locked() const;

  /// These three need the result `prepared`.
  [[nodiscard]] std::vector<prepared_intent> intents() const;
  [[nodiscard]] std::vector<bytes> responses() const;
  [[nodiscard]] std::vector<claim_change> claims() const;

private:
  struct entry {
    durable_id participant;
    std::optional<vote> cast = {};
  };

  std::vector<entry> entries_;
  std::size_t size_;
};

} // namespace kommander::durable
