/// Holds this node's identity (node id, cluster id, start history) and verifies the identities of peers.
///
/// Two processes with the same disk, or with copies of it, would vote twice. Each start from a disk therefore gets an
/// increasing number and a random value, and the identity carries the values of the latest starts. A node rejects a
/// peer whose start number is lower than one it has seen, or whose value for that start differs: such a peer runs on a
/// stale copy of the disk.
///
/// A running node periodically renews its start record on disk and then notifies its peers. They thus also reject a
/// copy taken while the node was running, unless it is younger than two `start_record_interval`s.
///
/// A peer's start is persisted before its first message is accepted. Otherwise this node could restart and accept a
/// stale copy while the other members accept the original.
///
/// The identity also carries these known starts, so members share them. A node rejects any process that another member
/// would reject, even on an open connection. A process that learns of a later start of its own disk withdraws.
///
/// A node with a new disk may replace the member of the same name only at that member's address. Anywhere else the name
/// is a misconfiguration, and its connection would lock the member out. For the same reason, initial members accept
/// each other only at their configured addresses.
///
/// A starting node does not know the members' addresses until it has restored its roster, which may need a majority. It
/// therefore accepts such a duplicate node, but gives the link to the real member when both compete for it.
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

/// Metadata key for the known starts of peers.
inline constexpr const char* known_starts_key = "known_starts";

/// Thread-safe.
class node_identity {
public:
  /// Limit on stored starts. Beyond it, those of non-members are evicted.
  static constexpr std::size_t starts_max = 256;

  explicit node_identity(const peer_identity& own, known_starts known = {})
    : own_identity_{own},
      starts_{std::move(known)},
      persisted_starts_{starts_} {}

  [[nodiscard]] peer_identity identity() const {
    std::lock_guard guard{mutex_};
    auto result = own_identity_;
    result.known = starts_;
    return result;
  }

  /// Sets the cluster id, once. Connected peers learn it when they reconnect.
  void set_cluster(std::uint64_t cluster) {
    std::lock_guard guard{mutex_};
    own_identity_.cluster = cluster;
  }

  /// Sets the state machine's name and version. Call before the first connection.
  void set_machine(std::string name, std::uint32_t version) {
    std::lock_guard guard{mutex_};
    own_identity_.machine_name = std::move(name);
    own_identity_.machine_version = version;
  }

  /// Returns the newest format that this node and all of `nodes` are known to read.
  [[nodiscard]] std::uint8_t lowest_format(const std::vector<node_info>& nodes) const;

  /// Returns the lowest state machine version among this node and those of `nodes` that have identified themselves.
  [[nodiscard]] std::uint32_t lowest_machine_version(const std::vector<node_info>& nodes) const;

  /// Sets the initial members and their configured addresses. Used until the cluster exists.
  void set_initial_members(std::vector<node_info> members) {
    std::lock_guard guard{mutex_};
    initial_members_ = std::move(members);
  }

  /// Marks the log as restored. Until its cluster exists, nodes of other clusters must then stay away from it.
  void set_restored() {
    std::lock_guard guard{mutex_};
    is_restored_ = true;
  }

  /// Sets the members found in partition 0's log at startup.
  void set_stored_members(group_configuration members) {
    std::lock_guard guard{mutex_};
    stored_members_ = std::move(members);
  }

  /// True if the node with this disk is a member and is not leaving. Uses the stored members if `map` is null.
  [[nodiscard]] bool is_member(raft_id node, const partition_map* map) const;

  /// Counts a renewal once it is durable.
  void on_renewed() {
    std::lock_guard guard{mutex_};
    if (!own_identity_.renewals.empty())
      ++own_identity_.renewals.front();
  }

  /// Returns the reason to reject a peer, or records its start and returns an empty string. `map` may be null.
  std::string check_peer(const peer_identity& peer, const endpoint& address, const partition_map* map);

  /// Handles a peer's rejection of this node. Returns true if this process must now stop acting as the node, because it
  /// runs on a stale copy or the disk has moved to another process.
  bool on_rejected(const std::string& reason);

  /// Describes the last rejection, in either direction, due to a state machine mismatch. Empty: there was none.
  [[nodiscard]] std::string machine_mismatch() const {
    std::lock_guard guard{mutex_};
    return machine_mismatch_;
  }

  /// True if a member has reported another start of the peer's disk since this node accepted the peer.
  [[nodiscard]] bool is_superseded(raft_id peer) const {
    std::lock_guard guard{mutex_};
    return superseded_.contains(peer);
  }

  /// True once `on_rejected` has returned true, or a member's identity has shown another start of this disk.
  [[nodiscard]] bool is_replaced() const {
    std::lock_guard guard{mutex_};
    return is_replaced_;
  }

  // -- persistence of known starts ----------------------------------------------------------------------------------

  /// Sets the callback that starts a write of `known_starts_key`. It must not block. May be null.
  void set_recorder(std::function<void(std::string value)> store);

  /// Handles the result of that write.
  void on_recorded(bool is_durable);

  /// True if the peer's messages may be processed: its start is persisted here and is not superseded.
  bool accepts_messages_from(raft_id peer);

private:
  std::string check_peer_machine(const peer_identity& peer, const endpoint& address);
  void persist();
  [[nodiscard]] const known_start* conflicting_start(const peer_identity& process) const;
  void record_identity(const peer_identity& peer);

  mutable std::mutex mutex_; ///< Protects all fields.
  peer_identity own_identity_;
  std::vector<node_info> initial_members_;
  group_configuration stored_members_;
  known_starts starts_;
  std::map<raft_id, peer_identity> identities_; ///< Last accepted identity per peer in `starts_`, since startup.
  std::set<raft_id> superseded_;                ///< Peers whose identity is contradicted by another peer's.
  known_starts persisted_starts_;               ///< What is on disk.
  bool starts_persisted_ = false;               ///< True if that equals `starts_`, which saves a lookup per frame.
  known_starts pending_starts_;                 ///< Content of the pending write.
  bool is_restored_ = false;                    ///< See `set_restored`.
  bool is_writing_ = false;                     ///< True while a write is pending.
  bool is_replaced_ = false;                    ///< True if a later start or the original of this disk is known.
  std::function<void(std::string value)> store_;
  std::string machine_mismatch_;
};

std::string encode(const known_starts& starts);

/// Parses the value of `known_starts_key`. Empty: none are known.
failure_or<known_starts> parse_known_starts(const std::string& stored);

} // namespace kommander
