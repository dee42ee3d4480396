/// Tells clients which of their actors have changed, so that they repeat their waiting reads. docs/internals/durable-waits.md has the protocol.
#pragma once

#include <deque>
#include <set>

#include "actors/durable/host_context.hpp"

namespace kommander::durable {

class subscriptions {
public:
  /// Limits per host, of which one credential gets half. Each subscriber's poll is one of the worker's 1,024 tasks.
  static constexpr std::size_t subscribers_max = 512, bytes_max = std::size_t{64} << 20;

  explicit subscriptions(host_io& io) : io_{io} {}
  ~subscriptions();

  /// Subscribes the client of a handled batch to the first change from `stamp`. Returns its subscriber token or an error.
  actor_response subscribe(const request_batch& batch, std::uint64_t stamp);

  /// Call it when a run is complete.
  void observe(const durable_id& actor, std::uint64_t stamp);

  void on_poll(task_id task, const change_poll& poll);

  /// Drops all subscribers, so that their clients repeat every read.
  void reset();

  void flush();

private:
  struct subscriber {
    std::uint64_t token = 0;
    std::string caller;
    millis due; ///< When the poll ends or, without one, when the subscriber expires. In steady time.
    task_id poll = 0;
    std::set<durable_id> actors = {};
    std::deque<durable_id> changed = {};
    std::uint64_t acknowledged = 0; ///< Number of changes that precede `changed`.
  };

  struct topic {
    std::uint64_t stamp = 0;
    std::set<std::uint64_t> clients = {};
  };

  struct usage {
    std::size_t subscribers = 0, size = 0;
  };

  void notify(std::uint64_t client, const durable_id& actor);
  void acknowledge(subscriber& of, std::uint64_t count);
  void respond(subscriber& to);
  void close(std::uint64_t client);

  host_io& io_;
  std::map<std::uint64_t, subscriber> subscribers_; ///< By client id.
  std::map<durable_id, topic> topics_;
  std::map<std::string, usage> usage_; ///< By credential.
  std::size_t size_ = 0;
  millis check_at_ = {}, barrier_at_ = {};
};

} // namespace kommander::durable
