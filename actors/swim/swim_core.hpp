/// Failure detector and gossip of one node: SWIM (Das, Gupta and Motivala, 2002) with the extensions of Lifeguard
/// (Dadgar, Phillips and Currey, 2017). Pure. See docs/internals/swim.md.
///
/// swim_core.cpp handles inputs, member state and gossip; swim_core_probes.cpp handles probes.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "actors/common/seeded_random.hpp"
#include "actors/swim/gossip_queue.hpp"
#include "actors/swim/liveness.hpp"
#include "actors/swim/member_list.hpp"
#include "actors/swim/suspicion.hpp"
#include "actors/swim/swim_message.hpp"
#include "kommander/config.hpp"

namespace kommander {

/// Switches for the extensions, so that tests can measure the effect of each one.
struct lifeguard {
  bool local_health = true;        ///< An unhealthy node waits longer for others.
  bool confirmations = true;       ///< An unconfirmed suspicion lasts longer.
  bool notify_suspects = true;     ///< Every packet to a suspect or dead member includes the update about it.
  bool ignore_local_pauses = true; ///< This node's pauses do not count towards timeouts.
};

struct swim_options : swim_settings {
  raft_id self = {};
  /// Initial incarnation, for example the wall clock. Gossip corrects it if it does not exceed earlier ones.
  std::uint64_t incarnation = 1;
  std::uint64_t seed = 1;
  time_point now{};

  std::size_t packet_bytes_max = 1200;                   ///< Maximum packet size, except syncs and rosters.
  std::size_t sync_bytes_max = std::size_t{64} << 10;    ///< Maximum size of a sync. The rest follows in later ones.
  std::size_t roster_bytes_max = std::size_t{512} << 10; ///< Maximum size of a roster. Larger ones are rejected.
  std::size_t relays_max = 64;                           ///< Limit on concurrent pings on behalf of other nodes.
  std::uint32_t health_score_max = 8;
  lifeguard extensions = {};

  /// Returns the interval for `tick`.
  [[nodiscard]] std::chrono::milliseconds tick_interval() const;
};

struct swim_packet {
  raft_id to;
  bytes body;
};

struct gossiped_roster {
  std::uint64_t version = 0;
  bytes content;
};

struct swim_output {
  std::vector<swim_packet> packets;      ///< Packets to send; any of them may be lost.
  liveness_view_ptr view;                ///< New view, or null if unchanged.
  std::optional<gossiped_roster> roster; ///< Received roster that is newer than the known one.
};

/// Counters for tests and logs.
struct swim_counters {
  std::uint64_t malformed = 0; ///< Packets that could not be parsed.
  std::uint64_t probes = 0;
  std::uint64_t failed_probes = 0;
  std::uint64_t refutations = 0; ///< Refuted suspicions of this node.
  std::uint64_t pauses = 0;      ///< Periods in which this node did not run.
};

class swim_core {
public:
  explicit swim_core(const swim_options& options);

  /// Sets the members, which may include this node. Non-members are neither pinged nor trusted.
  void set_members(const std::vector<raft_id>& members, time_point now);

  /// Sets the committed roster, unless a newer one was received. Returns false if it exceeds `roster_bytes_max` and so
  /// cannot be gossiped.
  bool set_roster(std::uint64_t version, bytes content);

  /// Handles a packet. The transport has verified the sender.
  void step(raft_id from, const bytes& packet, time_point now);

  void tick(time_point now);

  /// Returns the effects since the last call.
  swim_output take_output();

  [[nodiscard]] const member_list& members() const noexcept {
    return members_;
  }

  [[nodiscard]] std::uint64_t incarnation() const noexcept {
    return incarnation_;
  }

  [[nodiscard]] std::uint32_t health_score() const noexcept {
    return health_.score();
  }

  [[nodiscard]] const swim_counters& counters() const noexcept {
    return counters_;
  }

  /// Returns the number of updates that this node is still gossiping.
  [[nodiscard]] std::size_t pending_updates() const noexcept {
    return gossip_.size();
  }

private:
  enum class probe_step : std::uint8_t { sent, retransmitted, indirect };

  /// An unacknowledged ping. All times from here on use `time_.active_time`.
  struct probe {
    std::uint64_t number = 0;
    raft_id target;
    probe_step step = probe_step::sent;
    time_point started_at{};
    time_span timeout{0};
    time_point deadline{};
    std::vector<raft_id> helpers; ///< Indirect probers that have not responded.
  };

  /// A ping on behalf of another node.
  struct relay {
    std::uint64_t number = 0;
    raft_id target;
    raft_id requester;
    std::uint64_t requester_probe_number = 0; ///< The requester's probe number.
    bool nack_sent = false;
    time_point nack_at{};
    time_point deadline{};
  };

  // -- swim_core.cpp ----------------------------------------------------------------------------------------------

  void advance_time(time_point now);
  void on_member_contact(raft_id from, const swim_message& message);
  void on_update_about_self(const gossip_update& update);
  void merge_update(const gossip_update& update);
  void dispatch(raft_id from, const swim_message& message);
  [[nodiscard]] suspicion_timeouts times() const;
  swim_message message_for(raft_id to, swim_kind kind, const std::optional<gossip_update>& first = std::nullopt);
  void send(raft_id to, const swim_message& message);
  void send_gossip();
  void start_sync();
  swim_message sync_message_for(raft_id to, swim_kind kind);
  void offer_roster(raft_id to);
  void on_roster(const swim_message& message);

  // -- swim_core_probes.cpp ---------------------------------------------------------------------------------------

  void start_protocol_period();
  void start_probe(raft_id target);
  void ping(raft_id target, std::uint64_t number);
  void tick_probes();
  bool tick_probe(probe& pending);
  void start_indirect_probe(probe& pending);
  void on_probe_failed(const probe& failed);
  void tick_relays();
  void on_ping_request(raft_id from, const swim_message& request);
  void on_ack(raft_id from, const swim_message& ack);
  void end_probe(std::uint64_t number, raft_id target);
  void on_nack(raft_id from, const swim_message& nack);
  void send_nack(raft_id to, std::uint64_t number, raft_id target);

  swim_options options_;
  seeded_random random_;
  local_health health_;
  std::uint64_t incarnation_;
  swim_time time_;
  member_list members_;
  suspicion_timeouts suspicion_timeouts_; ///< For the current cluster size.
  gossip_queue gossip_;
  swim_counters counters_;

  std::uint64_t last_probe_number_ = 0;
  std::vector<probe> probes_; ///< Few, because they last about one interval.
  std::vector<relay> relays_;
  time_point next_protocol_period_{};
  time_point next_gossip_{};
  time_point next_sync_{};

  std::uint64_t roster_version_ = 0;
  bytes roster_;
  std::map<raft_id, time_point> non_members_; ///< When the roster was last sent to each non-member.
  raft_id last_synced_member_;                ///< Last member in the previous sync. The next one begins after it.

  swim_output output_;
  std::uint64_t published_version_ = 0; ///< Version of the last view.
};

} // namespace kommander
