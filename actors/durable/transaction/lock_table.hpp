/// The committed intents of a partition (docs/internals/durable-transactions.md). Each locks its actor, and asks its coordinator until it is resolved.
#pragma once

#include "actors/durable/transaction/peer_calls.hpp"

namespace kommander::durable {

/// What the processor keeps of an `intent_row`.
struct actor_lock {
  std::uint64_t intent = 0;
  transaction_id transaction;
  durable_id coordinator;
  millis prepared_at = {};
  std::uint64_t index_version = 0;
  std::optional<vote> cast = {}; ///< For a retry of the prepare. Unset if an earlier processor has prepared it.
  bool is_decided = false;       ///< True once its decision has arrived, so that it no longer waits for anyone.

  static actor_lock of(const intent_row& stored) {
    return {stored.id, stored.transaction, stored.coordinator, time_of(hlc_timestamp{stored.prepared_at}),
            stored.index_version};
  }
};

class lock_table {
public:
  class listener {
  public:
    /// The coordinator will never commit the actor's intent.
    virtual void on_aborted(const durable_id& actor, const actor_lock& lock) = 0;

    /// Repeats while the lock is stalled.
    virtual void on_stalled(const durable_id& actor, const actor_lock& lock) = 0;

  protected:
    ~listener() = default;
  };

  lock_table(host_io& io, peer_calls& peers, listener& owner) : io_{io}, peers_{peers}, owner_{owner} {}
  ~lock_table();

  void add(const durable_id& actor, actor_lock lock);
  void remove(const durable_id& actor);

  /// Null if the actor is not locked.
  [[nodiscard]] actor_lock* find(const durable_id& actor);

  /// True if the lock has outlasted any ordinary commit. Whoever waits for it would only spread the outage.
  [[nodiscard]] bool is_stalled(const actor_lock& lock) const;

  /// True if an intent has the entries of an index catalog before `version`.
  [[nodiscard]] bool predates_indexes(std::uint64_t version) const;

  void poll();

private:
  struct entry {
    actor_lock lock;
    millis query_at = {};
  };

  void query_coordinator(const durable_id& actor, const actor_lock& lock);
  void report_oldest();

  host_io& io_;
  peer_calls& peers_;
  listener& owner_;
  std::map<durable_id, entry> locks_;
  millis check_at_ = millis::max(); ///< The earliest `query_at`, or earlier.
  bool is_reported_ = false;
};

/// Returns why an actor is unavailable, for an error.
std::string describe_lock(const durable_id& actor, const actor_lock& lock);

} // namespace kommander::durable
