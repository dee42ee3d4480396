/// The attempts that a processor has given to the executor. Each stays until the run that handles its result is complete.
#pragma once

#include "actors/durable/handler/actor_batch.hpp"

namespace kommander::durable {

class running_effects {
public:
  explicit running_effects(host_io& io) : io_{io} {}

  /// Revokes all attempts that have not started, and makes the others send heartbeats.
  ~running_effects();

  [[nodiscard]] bool contains(const std::string& row) const {
    return attempts_.contains(row);
  }

  /// Call it before the proposal, so that no attempt starts between the commit of a cancellation and the news of it.
  void revoke_settled(const batch_outcome& outcome);

  /// Starts and cancels the attempts of a committed run, or revokes them all if it has suspended the actor.
  void start(const durable_id& actor, batch_outcome& outcome);

  /// Returns revoked jobs for the attempts of a run whose verdict this host will never learn.
  [[nodiscard]] std::vector<effect_job> abandon(const durable_id& actor, batch_outcome& outcome) const;

  void remove(const std::string& row, const std::string& id, std::uint64_t attempt);

private:
  struct running_attempt {
    std::string id; ///< Row names recur after a record has expired.
    std::uint64_t attempt_id = 0;
    std::shared_ptr<attempt_flags> flags = std::make_shared<attempt_flags>();
  };

  host_io& io_;
  std::map<std::string, running_attempt> attempts_; ///< By row name.
};

} // namespace kommander::durable
