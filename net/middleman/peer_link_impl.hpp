/// The link actor's state. Only peer_link_actor.cpp includes this header.
#pragma once

#include <set>

#include "actors/common/entropy.hpp"
#include "net/link/connected_peer.hpp"
#include "net/link/link_protocol.hpp"
#include "net/link/send_queue.hpp"
#include "net/log.hpp"
#include "net/middleman/peer_link_actor.hpp"
#include "net/middleman/system_module.hpp"

namespace kommander::net {

class peer_link_impl final : public peer_link_actor::base {
public:
  peer_link_impl(caf::actor_config& config, link_settings settings);

  const char* name() const override {
    return "peer_link";
  }

  behavior_type make_behavior() override;
  void on_exit() override;

private:
  using milliseconds = std::chrono::milliseconds;
  using time_point = caf::actor_clock::time_point;

  enum class phase : std::uint8_t {
    down,      ///< The dialing side waits for its next attempt, the other side for a connection.
    resolving, ///< Looking up the peer's host name.
    dialing,   ///< The broker is connecting.
    greeting,  ///< Sent the hello, awaiting the welcome.
    up,
  };

  [[nodiscard]] time_point now() {
    return clock().now();
  }

  void dial();
  void connect_to(const resolution& peer);
  void on_connected(const caf::strong_actor_ptr& remote, const std::set<std::string>& interface);
  void mark_up();
  void mark_down(const std::string& reason, bool is_logged = false);
  void report_disconnect();
  void report_rejection(const std::string& reason);
  void on_rejection(const std::string& reason);
  void schedule_redial();
  void retarget(const link_retarget& change);
  [[nodiscard]] peer_identity own_identity() const;
  std::string accept_identity(frame_kind kind, const introduction& content);
  bool yields_to_duplicate_node(const frame& hello, const introduction& content);
  void learn_address(frame_kind kind, endpoint where);
  void close_connection();

  void on_send(link_send& batch);
  void flush();
  void send_greeting(frame_kind kind);
  void send_frame(frame_kind kind, outgoing_body content = {});
  void send_hello();

  void on_frame(const frame& received);
  void on_welcome(const frame& received, const introduction& content);
  void on_hello(const frame& received, const introduction& content);
  void send_rejection(const frame& hello, std::string reason);
  void process_frame(const frame& received);

  void on_tick();
  void check_peer_timeout();
  link_status status();

  link_settings settings_;
  std::shared_ptr<spdlog::logger> log_ = network_log();
  send_queue send_queue_;
  link_protocol protocol_;
  send_window window_;
  phase phase_ = phase::down;
  caf::strong_actor_ptr remote_gateway_; ///< The peer's gateway, while a connection to it is open.
  caf::node_id peer_process_;            ///< The process that was last connected, until its disconnect is reported.
  connected_peer peer_;
  frame hello_;
  scribe_handle connection_;                    ///< Set on the dialing side only.
  std::uint64_t next_epoch_ = random_nonzero(); ///< Random, so that a restart reuses no epoch.
  milliseconds backoff_;
  time_point last_received_{}; ///< Time of the last frame, or of the last change of `phase_`.
  time_point last_sent_{};
  time_point last_tick_{};
  std::size_t unflushed_messages_ = 0; ///< Messages added to the send queue since the last flush.
  time_point down_since_{};            ///< When the link started or last lost its connection.
  time_point next_problem_log_{};
  time_point next_rejection_log_{};
  std::set<std::string> logged_rejections_;  ///< Reasons logged since `next_rejection_log_` last changed.
  std::size_t dial_attempts_ = 0;            ///< Number of attempts. Selects one of the host name's addresses.
  std::vector<std::uint64_t> sent_identity_; ///< `identity_summary` of the identity last sent to the peer.
  link_status counters_;                     ///< Only its counters and its rejection are used.
};

} // namespace kommander::net
