/// Lets the read barriers of all partitions that a node leads share one exchange with each peer. Pure.
///
/// A leader may serve a read once a quorum has been in its term at some time after the read arrived. A heartbeat round
/// shows that for one partition. A *term check* asks the other nodes instead of their replicas, so one message covers
/// many partitions. A claim is sent only after its check was added, and a response repeats the claim, so no response
/// can be older than its reads.
///
/// Nothing is retransmitted: the leader's next heartbeat round confirms the reads of a lost check.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <ranges>
#include <utility>
#include <vector>

#include "actors/raft/raft_core.hpp"
#include "kommander/detail/raft_message.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Owns the open checks, at most one for each partition. Each ends once, when its outcome is certain.
class term_check_core {
public:
  /// New claims wait for the response to the previous ones, but not after this time: the peer may be distant or gone.
  static constexpr time_span hold_max = std::chrono::milliseconds{1};

  /// Keeps a message well within a frame.
  static constexpr std::size_t claims_max = 1024;

  using outcome = std::pair<partition_id, term_checked_input>;

  explicit term_check_core(raft_id self) : self_{self} {}

  /// Replaces an earlier check of the partition, whose reads this one confirms too.
  void add(term_check next) {
    for (auto voter : next.voters)
      peers_[voter].unsent.push_back({next.partition, next.term, next.round});
    auto partition = next.partition;
    open_.insert_or_assign(partition, open_check{std::move(next)});
  }

  /// Returns the checks that this response has decided.
  std::vector<outcome> on_response(raft_id from, const term_claims& response) {
    if (auto peer = peers_.find(from); peer != peers_.end())
      peer->second.held_until = {};
    std::vector<outcome> decided;
    for (const auto& claim : response.claims) {
      auto found = find(claim);
      if (found == open_.end() || std::erase(found->second.check.voters, from) == 0)
        continue;
      auto& [check, followers] = found->second;
      if (claim.is_followed)
        followers.push_back(from);
      if (followers.size() >= check.needed || followers.size() + check.voters.size() < check.needed) {
        decided.push_back({check.partition, {check.term, check.round, std::move(followers)}});
        open_.erase(found);
      }
    }
    return decided;
  }

  /// Returns the messages that are due.
  std::vector<raft_message> take_messages(time_point now) {
    std::vector<raft_message> messages;
    for (auto& [id, peer] : peers_) {
      if (now < peer.held_until)
        continue;
      std::erase_if(peer.unsent, [this](const term_claim& claim) { return find(claim) == open_.end(); });
      for (auto part : peer.unsent | std::views::chunk(claims_max)) {
        messages.push_back({{}, self_, id, {}, term_claims{false, {part.begin(), part.end()}}});
        peer.held_until = now + hold_max;
      }
      peer.unsent.clear();
    }
    return messages;
  }

  /// Returns the response to a peer's claims. `followed_term` maps a partition to its replica's `followed_term()`.
  [[nodiscard]] raft_message respond(raft_id from, term_claims request, const auto& followed_term) const {
    request.is_response = true;
    for (auto& claim : request.claims)
      claim.is_followed = claim.term && followed_term(claim.partition) == claim.term;
    return {{}, self_, from, {}, std::move(request)};
  }

private:
  struct open_check {
    term_check check; ///< With the voters that have not responded yet.
    std::vector<raft_id> followers = {};
  };

  struct peer_state {
    std::vector<term_claim> unsent;
    time_point held_until{};
  };

  std::map<partition_id, open_check>::iterator find(const term_claim& claim) {
    auto found = open_.find(claim.partition);
    auto is_current =
      found != open_.end() && found->second.check.term == claim.term && found->second.check.round == claim.round;
    return is_current ? found : open_.end();
  }

  raft_id self_;
  std::map<partition_id, open_check> open_;
  std::map<raft_id, peer_state> peers_;
};

} // namespace kommander
