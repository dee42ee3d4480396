/// Cluster bootstrap: the initial members agree on their ids and a random cluster id before any of them votes. Pure.
///
/// An initial member knows the others' node numbers, but not their disk numbers. The member with the lowest number is
/// the *bootstrap node*.
///  1. Each initial member polls all others for their cluster until it belongs to one itself. The request carries
///     the sender's attempt number, and the response a ticket (a nonce) for that attempt.
///     The member lists must match, including host names, except for how each node names itself. This keeps
///     servers with copied settings but different addresses out of a bootstrapping cluster.
///  2. Once all report that they have no cluster and the same list, the bootstrap node sends them a
///     `cluster_record` and starts the next attempt. A member accepts a record only with the last ticket it issued
///     to the bootstrap node, so a delayed record from an earlier attempt has no effect.
///  3. Members persist the record before they respond. The bootstrap node adopts it on the first such response. Until
///     then, it may send another record with different members.
///  4. A member that learns of a record adopts it if the record lists its own disk. Otherwise the cluster is older
///     than this disk, and the node joins it.
///
/// A response expires `response_ttl` after its request was sent, because the member may later accept another record.
/// Two clusters can therefore form only if a member loses its disk and returns within that time.
///
/// The bootstrap node first waits for `initial_delay`, so that members of an existing cluster can connect to every
/// address in their roster. Otherwise initial members with new disks could form a second cluster beside later members.
///
/// After a restore, the members must also have restored the same backup. Their logs then have data, so they never join
/// an existing cluster.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/common/seeded_random.hpp"
#include "actors/rpc/node_request.hpp"

namespace kommander {

struct bootstrap_options {
  raft_id self;                            ///< Includes the disk number.
  std::vector<raft_id> initial_members;    ///< Sorted ids of all initial members, without disk numbers.
  std::vector<std::string> addresses = {}; ///< Their configured addresses, in order. Not compared if empty.
  std::uint64_t random = 1;                ///< Seed for cluster ids and tickets.
  time_span initial_delay = std::chrono::milliseconds{500};
  time_span poll_interval = std::chrono::milliseconds{250}; ///< Per peer.
  time_span response_ttl = std::chrono::milliseconds{750};  ///< Measured from when the request was sent.
  std::string initial_member_names = {};                    ///< For error messages. Empty if unknown.
  std::string restored_backup = {};                         ///< Identifies the backup in the log. Empty: none.
};

class bootstrap_core {
public:
  struct outgoing_request {
    raft_id to; ///< Without the disk number.
    bootstrap_request what;
  };

  explicit bootstrap_core(bootstrap_options options);

  /// Advances the clock.
  void tick(time_point now);

  /// Polls `id` too: it may belong to a cluster even if it is not an initial member.
  void on_peer_connected(raft_id id);

  /// Handles the response to a request sent at `sent_at`, or its timeout. Responses may be delayed, duplicated and
  /// reordered.
  void on_response(raft_id name, const bootstrap_reply& reply, time_point sent_at);

  /// Handles another member's request. If this node adopts the record in it, `decision` is set, and the caller must
  /// persist the record before sending the response.
  bootstrap_reply on_request(raft_id from, const bootstrap_request& request);

  /// Returns the requests that are due. Pass their responses to `on_response`.
  std::vector<outgoing_request> take_requests();

  /// Returns this node's cluster record, once decided. A record without members means: join that existing cluster.
  [[nodiscard]] const std::optional<cluster_record>& decision() const noexcept {
    return decision_;
  }

  /// Returns the members without an unexpired response, sorted.
  [[nodiscard]] std::vector<raft_id> missing_members() const;

  [[nodiscard]] time_point now() const noexcept {
    return now_;
  }

  /// Returns the members that currently reject the bootstrap, with their reasons and the remedy.
  [[nodiscard]] const std::map<raft_id, std::string>& rejections() const noexcept {
    return rejections_;
  }

private:
  struct peer {
    time_point next_poll{};
    std::optional<bootstrap_reply> response; ///< Latest response in the current attempt.
    time_point sent_at{};                    ///< When its request was sent.
  };

  [[nodiscard]] bool has_same_initial_members(raft_id other, const bootstrap_request& request) const;
  [[nodiscard]] bool may_adopt(const cluster_record& record) const;
  [[nodiscard]] bootstrap_request request_with(const cluster_record& record, std::uint64_t ticket) const;
  std::uint64_t next_random();
  void adopt(const cluster_record& record);
  void try_bootstrap();

  bootstrap_options options_;
  seeded_random random_;
  time_point now_{};
  std::optional<time_point> started_at_;
  std::map<raft_id, peer> peers_;             ///< The other initial members, and any node that has connected.
  std::map<raft_id, std::uint64_t> tickets_;  ///< Last ticket issued to each requester.
  std::uint64_t attempt_number_;              ///< Random number that identifies the current attempt.
  std::optional<cluster_record> last_record_; ///< Last record sent. Bootstrap node only.
  std::vector<outgoing_request> record_requests_;
  std::optional<cluster_record> decision_;
  std::map<raft_id, std::string> rejections_;
};

} // namespace kommander
