/// An in-process network for tests, with faults that can be changed at any time.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>

#include "kommander/transport.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Faults applied to all connections. Probabilities are in [0, 1]; delays are uniform in [delay_min, delay_max].
struct network_faults {
  double loss = 0;        ///< Probability that a message is lost.
  double duplication = 0; ///< Probability that a message arrives twice.
  double reordering = 0;  ///< Probability of a delay of up to `delay_max`, so that later messages overtake.
  std::chrono::milliseconds delay_min{0}; ///< Minimum message delay.
  std::chrono::milliseconds delay_max{0}; ///< Maximum message delay.
};

/// Connects in-process transports. Thread-safe.
class in_process_network {
public:
  /// `seed` determines all random choices. With `encode`, messages pass through the wire format.
  static std::shared_ptr<in_process_network> make(std::uint64_t seed = 1, bool encode = true);

  virtual ~in_process_network() = default;

  /// Sets the faults of all connections.
  virtual void set_faults(const network_faults& faults) = 0;

  /// Blocks traffic from `from` to `to`, in that direction only.
  virtual void cut(raft_id from, raft_id to) = 0;

  /// Blocks all traffic to and from `node`.
  virtual void isolate(raft_id node) = 0;

  /// Blocks the outgoing traffic of `node`. It still receives.
  virtual void silence(raft_id node) = 0;

  /// Restores all cut connections. Other faults remain.
  virtual void heal() = 0;

  /// Drops the messages that match `is_lost`, such as `std::holds_alternative<heartbeat>(message.body)`. The predicate
  /// may run on any thread. Pass null to drop none.
  virtual void lose(std::function<bool(const raft_message& message)> is_lost) = 0;

  /// Returns the number of delivered messages.
  [[nodiscard]] virtual std::uint64_t delivered() const = 0;

  /// Returns the number of dropped messages, whatever the cause.
  [[nodiscard]] virtual std::uint64_t dropped() const = 0;
};

/// Returns a transport between nodes of one process, through `network`.
transport_ptr in_process_transport(std::shared_ptr<in_process_network> network);

} // namespace kommander
