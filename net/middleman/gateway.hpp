/// The only actor that other nodes reach at the Raft port, and the identity of the peer that calls it.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "actors/common/sorted_map.hpp"
#include "kommander/detail/caf_compat.hpp"
#include "kommander/transport.hpp"
#include "kommander/types.hpp"
#include "net/codec/frame.hpp"
#include "net/log.hpp"
#include "net/security/channel.hpp"

namespace kommander::net {

/// End of the refusal for a node without a link. Each joining node gets it once, so it is no reason for a warning.
inline constexpr std::string_view not_a_member = " is not a member";

/// Interface that CAF reports to nodes that connect to a Raft port. Another interface means a wrong port.
std::set<std::string> gateway_interface();

/// Returns the authenticated peer that has sent the bytes which this thread delivers now. Null: the
/// connection is not protected, or there is none. The thread that reads a message also calls its receiver
/// (`middleman.workers` is 0), so the receiver can use it.
const channel_peer* current_peer() noexcept;

/// Sets `current_peer` during its lifetime.
class peer_scope {
public:
  explicit peer_scope(const channel_peer* peer) noexcept;
  ~peer_scope();
  peer_scope(const peer_scope&) = delete;
  peer_scope& operator=(const peer_scope&) = delete;

private:
  const channel_peer* before_;
};

/// Returns the name of a node for messages to people. May be empty.
using naming = std::function<std::string(node_id node)>;

/// Passes frames to the links of their senders.
///
/// It has no mailbox: the thread of the sender, usually the middleman's, puts the message directly into the link's
/// mailbox. This saves a change of threads. Several threads may call all functions at the same time.
class gateway final : public cafx::direct_actor {
public:
  gateway(caf::actor_config& config, node_id self, std::string cluster, introduction_sink introduced,
          bool demands_proof, naming name_of);

  const char* name() const override;

  /// Passes frames from `peer` to `link` from now on.
  void attach_link(node_id peer, caf::strong_actor_ptr link);

  /// Removes `link`, unless another link has replaced it.
  void detach_link(node_id peer, const caf::strong_actor_ptr& link);

  /// Passes refusals with this epoch to `asker`, which wants to know the id of a node.
  void attach_question(std::uint64_t epoch, caf::strong_actor_ptr asker);
  void detach_question(std::uint64_t epoch);

  /// Ends the actor.
  void close();

  /// Number of refused frames: for another version, cluster or node, or from a node without a link.
  [[nodiscard]] std::uint64_t refused() const noexcept {
    return refused_;
  }

private:
  void receive(caf::mailbox_element_ptr message, cafx::execution_context* context) override;
  caf::strong_actor_ptr receiver_of(const frame& received) const;
  std::string reason_to_refuse(const frame& received) const;
  [[nodiscard]] std::string reason_to_distrust(const frame& received) const;
  [[nodiscard]] std::string name(node_id id) const;
  void answer_refusal(const frame& received, const caf::strong_actor_ptr& sender, cafx::execution_context* context,
                      std::string why);

  void count_refusal(const std::string& why);
  void introduce(const frame& received);

  node_id self_;
  std::string cluster_;
  introduction_sink introduced_;
  bool demands_proof_;
  naming name_of_;
  std::atomic<std::uint64_t> refused_{0};
  mutable std::mutex mutex_; ///< Protects the fields below.
  sorted_map<node_id, caf::strong_actor_ptr> links_;
  std::map<std::uint64_t, caf::strong_actor_ptr> questions_; ///< By epoch.
  log_limiter limiter_;
  std::chrono::steady_clock::time_point next_introduction_{};
};

/// Creates a gateway; the constructor must not be used directly. With `demands_proof`, it refuses frames if their
/// connection is not authenticated as their sender.
caf::strong_actor_ptr make_gateway(caf::actor_system& system, node_id self, const std::string& cluster,
                                   introduction_sink introduced = {}, bool demands_proof = false, naming name_of = {});

} // namespace kommander::net
