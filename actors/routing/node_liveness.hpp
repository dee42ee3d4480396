/// Tells a node that a client cannot reach from one that is only slow. Pure.
///
/// A late response proves nothing, and retries would add to the load of a slow leader. But a node responds to
/// `get_leader` from memory, however long its partitions' queues are. So the client sends this *check* to a node that
/// keeps it waiting. The node is *silent* if the check is overdue, and another node has since responded to one. That
/// witness rules out a pause of the client itself. Any response ends the silence.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "kommander/retry.hpp"

namespace kommander {

/// Asks `node` who leads `partition`, because the client waits for `awaited`.
struct liveness_check {
  raft_id node;
  partition_id partition;
  raft_id awaited;
  time_point sent_at{};
};

/// A feed read in flight. The client actor routes it, and the core only checks that its node is alive.
struct feed_attempt {
  raft_id node;
  time_point sent_at{};

  friend auto operator<=>(const feed_attempt&, const feed_attempt&) = default;
};

class node_liveness {
public:
  /// Time without a response before a check. It grows with the wait, so that long polls cause few checks.
  static constexpr time_span check_delay_min = std::chrono::milliseconds{250};
  static constexpr time_span check_delay_max = std::chrono::seconds{1};

  /// Covers two TCP retransmissions. A node whose last check was slow gets more time.
  static constexpr time_span check_timeout_min = std::chrono::seconds{1};

  /// The requests in flight to one node.
  struct wait {
    time_point newest_sent_at{};
    time_point oldest_sent_at = time_point::max();
    std::size_t bytes = 0;
    std::set<partition_id> partitions;

    void add(partition_id partition, time_point sent_at, std::size_t size) {
      newest_sent_at = std::max(newest_sent_at, sent_at);
      oldest_sent_at = std::min(oldest_sent_at, sent_at);
      bytes += size;
      partitions.insert(partition);
    }
  };

  /// Checks `node` if it has been quiet for too long. Returns true if its check is overdue, which calls for a witness.
  bool on_waiting(raft_id node, const wait& open, time_point now) {
    auto& state = nodes_[node];
    if (state.overdue_at)
      return *state.overdue_at <= now;
    auto delay = std::clamp((now - open.newest_sent_at) / 2, check_delay_min, check_delay_max);
    if (now - std::max(state.heard_at, open.oldest_sent_at) < delay)
      return false;
    // On the connection, the check queues behind the requests.
    state.overdue_at = now + attempt_timeout_for(std::max(check_timeout_min, 4 * state.round_trip), open.bytes);
    send({node, *open.partitions.begin(), node, now});
    return false;
  }

  /// Does nothing if the same check is in flight.
  void send(const liveness_check& check) {
    if (nodes_[check.node].checks.emplace(check.partition, check.awaited).second)
      checks_.push_back(check);
  }

  /// `node` has responded to any request that was sent at `sent_at`.
  void on_response(raft_id node, time_point sent_at, time_point now) {
    auto& state = nodes_[node];
    state.heard_at = now;
    state.round_trip = std::min(state.round_trip, now - sent_at);
    state.overdue_at.reset();
    state.is_silent = false;
    state.successor_witnesses.clear();
  }

  /// Handles the response to a check. Returns true if it shows that the awaited node is silent.
  bool on_checked(const liveness_check& check, time_point now) {
    on_response(check.node, check.sent_at, now);
    nodes_[check.node].round_trip = now - check.sent_at;
    nodes_[check.node].checks.erase({check.partition, check.awaited});
    auto& awaited = nodes_[check.awaited];
    if (!awaited.overdue_at || *awaited.overdue_at > check.sent_at)
      return false;
    awaited.is_silent = true;
    return true;
  }

  /// Records that a witness names another leader than the silent node. Returns all that have done so.
  const std::set<raft_id>& on_other_leader(const liveness_check& check) {
    auto& witnesses = nodes_[check.awaited].successor_witnesses[check.partition];
    witnesses.insert(check.node);
    return witnesses;
  }

  void on_feed_attempt(const feed_attempt& attempt) {
    feed_attempts_.insert(attempt);
  }

  void on_feed_attempt_ended(const feed_attempt& attempt, bool has_response, time_point now) {
    auto was_open = !feed_attempts_.extract(attempt).empty();
    if (was_open && has_response)
      on_response(attempt.node, attempt.sent_at, now);
  }

  [[nodiscard]] const std::multiset<feed_attempt>& feed_attempts() const noexcept {
    return feed_attempts_;
  }

  void on_disconnected(raft_id node) {
    std::erase_if(feed_attempts_, [&](const feed_attempt& each) { return each.node == node; });
    nodes_.erase(node);
    std::erase_if(checks_, [&](const liveness_check& each) { return each.node == node; });
  }

  [[nodiscard]] bool is_silent(raft_id node) const {
    auto found = nodes_.find(node);
    return found != nodes_.end() && found->second.is_silent;
  }

  std::vector<liveness_check> take_checks() {
    return std::exchange(checks_, {});
  }

private:
  struct node_state {
    time_point heard_at{};
    time_span round_trip{0};              ///< Of the last check, or of a faster request since.
    std::optional<time_point> overdue_at; ///< Set from a check until the next response.
    bool is_silent = false;
    std::set<std::pair<partition_id, raft_id>> checks;             ///< Checks in flight, by partition and awaited node.
    std::map<partition_id, std::set<raft_id>> successor_witnesses; ///< See `on_other_leader`.
  };

  std::map<raft_id, node_state> nodes_;
  std::vector<liveness_check> checks_;
  std::multiset<feed_attempt> feed_attempts_;
};

} // namespace kommander
