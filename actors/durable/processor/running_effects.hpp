/// The attempts that a processor has given to the executor. Each stays until the run that handles its result is complete.
#pragma once

#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

class running_effects {
public:
  explicit running_effects(host_io& io) : io_{io} {}

  /// Revokes all attempts that have not started.
  ~running_effects();

  [[nodiscard]] bool contains(const std::string& row) const {
    return attempts_.contains(row);
  }

  /// Call it before the proposal, so that no attempt starts between the commit of a cancellation and the news of it.
  void revoke_settled(const batch_outcome& outcome);

  /// Starts the attempts of a committed run, or revokes them all if it has suspended the actor.
  void start(const durable_id& actor, batch_outcome& outcome);

  void remove(const std::string& row, const std::string& id, std::uint64_t attempt);

private:
  struct running_attempt {
    std::string id; ///< Row names recur after a record has expired.
    std::uint64_t number = 0;
    std::shared_ptr<std::atomic<bool>> is_claimed = std::make_shared<std::atomic<bool>>(false);
  };

  host_io& io_;
  std::map<std::string, running_attempt> attempts_; ///< By row name.
};

} // namespace kommander::durable
