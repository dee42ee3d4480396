/// Holds this node's card and checks the cards of peers. A card has the node's id, the cluster's id and the start.
///
/// Two processes with the same disk, or with copies of one, would vote twice. Each start therefore has a higher number
/// than the last one from the same disk, and a random value. The card has the values of the last starts. A node refuses
/// a peer with a lower number than it has seen, or with another value for the start that it has seen. That peer runs on
/// an old copy of a disk.
///
/// A running node renews the record of its start on its disk, and then tells its peers. So they also refuse a copy that
/// was made while the node ran, unless it is younger than two `start_record_interval`s.
///
/// The starts of peers are on this node's disk before it takes their first messages. Otherwise a restart would let it
/// accept an old copy, while the other members accept the original.
///
/// The card also has these starts, so members tell them each other. A node refuses a process that any member would refuse,
/// also on an open connection. A process that finds a later start of its own disk in a card ends its part.
///
/// A node with another disk may take the place of a member with its name only at the member's address. Elsewhere, the
/// name is a mistake in its settings, and its connection would keep the member out. For the same reason, first members
/// accept each other only at the addresses in their settings.
///
/// A starting node lacks the members' addresses until it has restored its roster, which may need a majority. So it
/// accepts such a process, and gives the link to the member when both want it.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "actors/raft/quorum.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/transport.hpp"

namespace kommander {

/// Metadata key for the starts of peers.
inline constexpr const char* known_starts_key = "known_starts";

/// Thread-safe.
class node_identity {
public:
  /// Maximum number of stored starts. Above it, only members keep theirs.
  static constexpr std::size_t starts_max = 256;

  explicit node_identity(const node_card& own, known_starts known = {})
    : own_{own},
      starts_{std::move(known)},
      recorded_{starts_} {}

  [[nodiscard]] node_card card() const {
    std::lock_guard guard{mutex_};
    auto shown = own_;
    shown.known = starts_;
    return shown;
  }

  /// Sets the cluster, once. Connected peers learn it with the next connection.
  void set_cluster(std::uint64_t cluster) {
    std::lock_guard guard{mutex_};
    own_.cluster = cluster;
  }

  /// Sets the name and the version of the state machine, before the first connection.
  void set_machine(std::string name, std::uint32_t version) {
    std::lock_guard guard{mutex_};
    own_.machine_name = std::move(name);
    own_.machine_version = version;
  }

  /// Returns the newest format that this node and all of `nodes` are known to read.
  [[nodiscard]] std::uint8_t lowest_format(const std::vector<node_info>& nodes) const;

  /// Returns the lowest version of the state machine on this node, and on those of `nodes` that have shown their cards.
  [[nodiscard]] std::uint32_t lowest_machine_version(const std::vector<node_info>& nodes) const;

  /// Sets the first members with the addresses in the settings, until there is a cluster.
  void set_first_members(std::vector<node_info> members) {
    std::lock_guard guard{mutex_};
    first_members_ = std::move(members);
  }

  /// Sets the members that the log of partition 0 has at the start.
  void set_stored_members(group_configuration members) {
    std::lock_guard guard{mutex_};
    stored_members_ = std::move(members);
  }

  /// True if the node with this disk is a member that does not leave. If `map` is null, the stored members count.
  [[nodiscard]] bool is_member(raft_id node, const partition_map* map) const;

  /// Adds a renewal that is on the disk.
  void renewed() {
    std::lock_guard guard{mutex_};
    if (!own_.renewals.empty())
      ++own_.renewals.front();
  }

  /// Returns the reason to refuse a peer, and otherwise remembers its start. Empty: it is accepted. `map` may be null.
  std::string objection(const node_card& peer, const endpoint& address, const partition_map* map);

  /// Takes the reason why a peer has refused this node. Returns true if this process must not act as its node from now
  /// on, because it runs on an old copy, or the disk has moved to another process.
  bool refused(const std::string& why);

  /// Returns the last refusal between this node and one with another state machine, for errors. Empty: there was none.
  [[nodiscard]] std::string other_machine() const {
    std::lock_guard guard{mutex_};
    return other_machine_;
  }

  /// True if this node has accepted a process of the peer, and a member has told of another start of its disk since.
  [[nodiscard]] bool is_superseded(raft_id peer) const {
    std::lock_guard guard{mutex_};
    return superseded_.contains(peer);
  }

  /// True after `refused` has returned true, or after a member's card with another start of this disk.
  [[nodiscard]] bool is_replaced() const {
    std::lock_guard guard{mutex_};
    return is_replaced_;
  }

  // -- the record of the starts on this node's disk -------------------------------------------------------------------

  /// Sets the function that begins to store a value of `known_starts_key`. It must not block. Null: none.
  void set_recorder(std::function<void(std::string value)> store);

  /// Takes the result of a write.
  void on_recorded(bool is_durable);

  /// True if messages of the peer count: its start is on this node's disk, and is not superseded.
  bool may_take_from(raft_id peer);

private:
  std::string objection_to_machine(const node_card& peer, const endpoint& address);
  void record();
  [[nodiscard]] const known_start* start_against(const node_card& process) const;
  void take_card(const node_card& peer);

  mutable std::mutex mutex_; ///< Protects all fields.
  node_card own_;
  std::vector<node_info> first_members_;
  group_configuration stored_members_;
  known_starts starts_;
  std::map<raft_id, node_card> cards_; ///< Last accepted card of each peer in `starts_`, since this start.
  std::set<raft_id> superseded_;       ///< Peers with a card that another card contradicts.
  known_starts recorded_;              ///< Content of the disk.
  bool is_recorded_ = false;           ///< True if both are equal. A frame then needs no look-up.
  known_starts writing_;               ///< Content of the open write.
  bool is_writing_ = false;            ///< True while a write is open.
  bool is_replaced_ = false;           ///< True if a later start or the original of this disk is known.
  std::function<void(std::string value)> store_;
  std::string other_machine_;
};

std::string encode(const known_starts& starts);

/// Parses the value of `known_starts_key`. Empty: none are known.
failure_or<known_starts> parse_known_starts(const std::string& stored);

} // namespace kommander
