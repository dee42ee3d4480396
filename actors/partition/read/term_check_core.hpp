/// Lets the read barriers of all partitions that a node leads share one exchange with each peer. Pure.
///
/// A leader may serve a read once a quorum has been in its term at some time after the read arrived. A heartbeat round
/// shows that for one partition. A *term check* asks the other nodes instead of their replicas, so one message covers
/// many partitions. A claim is sent only after its check was added, and a response repeats the claim, so no response
/// can be older than its reads.
///
/// A check first asks only as many peers as it needs, and each peer has one exchange at a time. The other peers are asked
/// after a denial or a late response, and a late peer loses its place.
///
/// Nothing is retransmitted: the leader's next heartbeat round confirms the reads of a lost check.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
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
  /// After this time, a response is late. A peer that fails delays the reads once, by up to twice as much.
  static constexpr time_span patience = std::chrono::milliseconds{10};

  /// Keeps a message well within a frame.
  static constexpr std::size_t claims_max = 1024;

  using outcome = std::pair<partition_id, term_checked_input>;

  explicit term_check_core(raft_id self) : self_{self} {}

  /// Replaces an earlier check of the partition, whose reads this one confirms too.
  void add(term_check next) {
    std::ranges::sort(next.voters, std::greater{}, [this](raft_id id) { return std::pair{peers_[id].late_at, id}; });
    auto partition = next.partition;
    auto& added = open_.insert_or_assign(partition, open_check{std::move(next)}).first->second;
    ask(added, added.check.needed);
  }

  /// Returns the checks that this response has decided.
  std::vector<outcome> on_response(raft_id from, const term_claims& response) {
    if (auto peer = peers_.find(from); peer != peers_.end())
      peer->second.sent_at.reset();
    std::vector<outcome> decided;
    for (const auto& claim : response.claims) {
      auto found = find(claim);
      if (found == open_.end() || std::erase(found->second.asked, from) == 0)
        continue;
      auto& [check, asked, followers] = found->second;
      if (claim.is_followed)
        followers.push_back(from);
      else
        ask(found->second, check.voters.size());
      if (followers.size() >= check.needed || followers.size() + asked.size() + check.voters.size() < check.needed) {
        decided.push_back({check.partition, {check.term, check.round, std::move(followers)}});
        open_.erase(found);
      }
    }
    return decided;
  }

  /// Returns the messages that are due. Call it after any inputs, and every `patience` while `is_waiting`.
  std::vector<raft_message> take_messages(time_point now) {
    for (auto& [id, peer] : peers_)
      if (peer.sent_at && now - *peer.sent_at >= patience) {
        peer.sent_at.reset();
        peer.late_at = now;
        for (auto& [partition, each] : open_)
          if (std::ranges::contains(each.asked, id))
            ask(each, each.check.voters.size());
      }
    std::vector<raft_message> messages;
    for (auto& [id, peer] : peers_) {
      if (peer.sent_at)
        continue;
      std::erase_if(peer.unsent, [this](const term_claim& claim) { return find(claim) == open_.end(); });
      for (auto part : peer.unsent | std::views::chunk(claims_max)) {
        messages.push_back({{}, self_, id, {}, term_claims{false, {part.begin(), part.end()}}});
        peer.sent_at = now;
      }
      peer.unsent.clear();
    }
    return messages;
  }

  /// True if a response is outstanding that is not late yet.
  [[nodiscard]] bool is_waiting() const {
    return std::ranges::any_of(peers_, [](const auto& each) { return each.second.sent_at.has_value(); });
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
    term_check check;                ///< With the voters that were not asked yet, the best one last.
    std::vector<raft_id> asked = {}; ///< These have not responded yet.
    std::vector<raft_id> followers = {};
  };

  struct peer_state {
    std::vector<term_claim> unsent;
    std::optional<time_point> sent_at; ///< Of the exchange in progress.
    time_point late_at{};              ///< When its last response was late.
  };

  void ask(open_check& open, std::size_t count) {
    for (auto& check = open.check; count > 0 && !check.voters.empty(); --count, check.voters.pop_back()) {
      open.asked.push_back(check.voters.back());
      peers_[check.voters.back()].unsent.push_back({check.partition, check.term, check.round});
    }
  }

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
