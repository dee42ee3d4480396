/// The state of a link's actor. Only peer_link_actor.cpp includes this header.
#pragma once

#include <set>

#include "actors/common/entropy.hpp"
#include "net/link/connected_peer.hpp"
#include "net/link/outbox.hpp"
#include "net/link/session.hpp"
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
    resolving, ///< The resolver looks up the peer's host name.
    dialing,   ///< The broker connects.
    greeting,  ///< The hello is sent, the welcome has not arrived.
    up,
  };

  [[nodiscard]] time_point now() {
    return clock().now();
  }

  void dial();
  void connect_to(const resolution& peer);
  void on_connected(const caf::strong_actor_ptr& remote, const std::set<std::string>& interface);
  void come_up();
  void go_down(const std::string& why, bool is_logged = false);
  void report_refusal(const std::string& why);
  void on_refusal(const std::string& why);
  void schedule_redial();
  void retarget(const link_retarget& change);
  [[nodiscard]] node_card own_card() const;
  bool is_accepted(const frame& received, std::string& why);
  [[nodiscard]] std::string refusal_of(const frame& received, const std::string& why) const;
  bool yields_to_namesake(const frame& received);
  void learn_address(const frame& received);
  void hang_up();

  void on_send(link_send& batch);
  void flush();
  void greet(frame_kind kind);
  void send_frame(frame_kind kind, outgoing_body content = {});
  void send_hello();

  void on_frame(const frame& received);
  void on_new_card(const frame& received);
  void on_hello(const frame& received);
  void answer_refusal(const frame& hello, std::string why);
  void take(const frame& received);

  void on_tick();
  void check_silence();
  link_status status();

  link_settings settings_;
  std::shared_ptr<spdlog::logger> log_ = network_log();
  outbox outbox_;
  link_session session_;
  link_pace pace_;
  phase phase_ = phase::down;
  caf::strong_actor_ptr remote_; ///< The peer's gateway, while a connection to it is open.
  connected_peer peer_;
  frame hello_;
  scribe_handle connection_;                  ///< Set on the dialing side only.
  std::uint64_t next_epoch_ = draw_entropy(); ///< Random, so that a restart repeats no epoch.
  milliseconds pause_;
  time_point heard_{}; ///< Time of the last frame, or of the last change of `phase_`.
  time_point spoke_{};
  time_point ticked_{};
  std::size_t gathered_ = 0; ///< Messages added to the outbox since the last flush.
  time_point down_since_{};  ///< Time of the start, or of the loss of the last connection.
  time_point next_problem_log_{};
  time_point next_refusal_log_{};
  std::set<std::string> told_refusals_;   ///< Reasons in the log since the last change of `next_refusal_log_`.
  std::size_t dials_ = 0;                 ///< Number of attempts. Selects one of the host name's addresses.
  std::vector<std::uint64_t> shown_news_; ///< `news_of` the own card that the peer has.
  link_status counters_;                  ///< Only its counters and its refusal are used.
};

} // namespace kommander::net
