#include "net/middleman/gateway.hpp"

#include <map>
#include <utility>

#include <caf/io/middleman.hpp>

#include "actors/common/entropy.hpp"
#include "actors/common/peer_rejection.hpp"
#include "net/log.hpp"
#include "net/middleman/system_module.hpp"

namespace kommander::net {

namespace {

/// Minimum time between two reports of unknown nodes.
constexpr std::chrono::milliseconds introduction_interval{20};

class gateway_impl final : public caf::event_based_actor {
public:
  gateway_impl(caf::actor_config& config, transport_context node, network_state_ptr network)
    : caf::event_based_actor{config},
      node_{std::move(node)},
      network_{std::move(network)} {}

  const char* name() const override {
    return "gateway";
  }

  caf::behavior make_behavior() override {
    cafx::use_library_handlers(this);
    set_down_handler([this](const caf::down_msg& ended) {
      auto has_ended = [&](const auto& each) { return each.second->address() == ended.source; };
      std::erase_if(links_, has_ended);
      std::erase_if(probes_, has_ended);
    });
    return {
      [this](frame& received) { on_frame(received); },
      [this](const attach_link& request) { monitor(links_[request.peer] = current_sender()); },
      [this](const attach_probe& request) { monitor(probes_[request.epoch] = current_sender()); },
      [this] { count_rejection("it cannot be read"); }, // an undecodable frame arrives as an empty message
    };
  }

  /// The broker may hold the last handle, and its thread must not destroy application objects.
  void on_exit() override {
    node_ = {};
    links_.clear();
    probes_.clear();
  }

private:
  void on_frame(frame& received) {
    auto is_hello = received.kind == frame_kind::hello;
    auto is_rejection = received.kind == frame_kind::rejection;
    auto content = is_hello || received.kind == frame_kind::welcome ? decode_introduction(received.body) : std::nullopt;
    if (content)
      cache_node_name(content->name);
    if (is_hello && received.version == protocol_version && received.receiver == any_node
        && received.cluster == node_.cluster_id)
      return send_rejection(received, {});
    auto reason = reason_to_reject(received);
    // A rejection from another cluster gets no response, but must reach the link so that it stops awaiting a welcome.
    auto link = reason.empty() || is_rejection ? receiver_of(received) : nullptr;
    if (!link && reason.empty()) {
      if (is_hello && content)
        introduce({received.sender, content->address});
      reason = encode_peer_rejection(peer_rejection::not_a_member, label(received.sender));
    }
    if (!reason.empty()) {
      count_rejection(reason);
      // Respond so that the other side can log the mismatch too, but never respond to a rejection.
      if (is_hello || (received.version != protocol_version && !is_rejection))
        send_rejection(received, std::move(reason));
    }
    if (link)
      cafx::enqueue(link, current_sender(), caf::make_message(std::move(received)), context());
  }

  caf::strong_actor_ptr receiver_of(const frame& received) const {
    if (received.kind == frame_kind::rejection)
      if (auto i = probes_.find(received.epoch); i != probes_.end())
        return i->second;
    auto i = links_.find(received.sender);
    return i != links_.end() ? i->second : nullptr;
  }

  std::string reason_to_reject(const frame& received) const {
    if (received.version != protocol_version)
      return "its protocol version is " + std::to_string(received.version) + ", not " + std::to_string(protocol_version)
             + ": use the same version of the library on all nodes";
    if (received.cluster != node_.cluster_id)
      return "its cluster_id is '" + received.cluster + "', not '" + node_.cluster_id + "'";
    if (received.receiver != node_.self.id)
      return "it expects " + label(received.receiver) + " at the address of " + label(node_.self.id)
             + ": check the names and addresses in its settings";
    return {};
  }

  std::string label(raft_id node) const {
    return node_.name_of ? node_.name_of(node) : node_label(node);
  }

  void send_rejection(const frame& received, std::string reason) {
    if (current_sender())
      caf::anon_send(caf::actor_cast<caf::actor>(current_sender()), rejection_for(received, node_, std::move(reason)));
  }

  void count_rejection(const std::string& reason) {
    ++network_->counters.rejected_frames;
    auto level =
      decode_peer_rejection(reason) == peer_rejection::not_a_member ? spdlog::level::info : spdlog::level::warn;
    if (auto suppressed = limiter_.admit(); suppressed >= 0)
      network_log()->log(level, "rejected a frame: {} ({} more since the last such line)", reason, suppressed);
  }

  /// Reports an unknown node that wants to join. Its hello is rejected; at the next attempt there may be a link for it.
  void introduce(const node_info& joining_peer) {
    if (!node_.introduced || clock().now() < next_introduction_)
      return;
    next_introduction_ = clock().now() + introduction_interval;
    node_.introduced(joining_peer);
  }

  transport_context node_;
  network_state_ptr network_;
  std::map<raft_id, caf::strong_actor_ptr> links_;
  std::map<std::uint64_t, caf::strong_actor_ptr> probes_; ///< By epoch.
  log_limiter limiter_;
  caf::actor_clock::time_point next_introduction_{};
};

} // namespace

std::set<std::string> gateway_interface() {
  return {"kommander.gateway"};
}

/// `spawn` would assign a sequential id. A random one is known only to peers that got past the scribe, so the gateway
/// cannot be reached through one of the application's own ports.
caf::actor spawn_gateway(caf::actor_system& system, const transport_context& context) {
  caf::actor_id id = random_nonzero() | (std::uint64_t{1} << 63);
  caf::actor_config config;
  auto gateway =
    caf::make_actor<gateway_impl, caf::actor>(id, system.node(), &system, config, context, state_of(system));
  static_cast<gateway_impl*>(caf::actor_cast<caf::abstract_actor*>(gateway))
    ->launch(&system.middleman().backend(), /*lazy=*/true, /*hide=*/true);
  return gateway;
}

} // namespace kommander::net
