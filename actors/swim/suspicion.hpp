/// Adaptive timeouts for the failure detector, based on other nodes' confirmations and on local health (Lifeguard,
/// section IV). Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "kommander/types.hpp"

namespace kommander {

struct suspicion_timeouts {
  time_span shortest{0};         ///< Duration with enough confirmations.
  time_span longest{0};          ///< Duration while only one node suspects the member.
  std::size_t confirmations = 0; ///< Needed to reach `shortest`. If 0, the duration is always `shortest`.
};

/// Returns the timeouts for a cluster of `members` nodes. `shortest` grows logarithmically, like the dissemination
/// time. Below four members, too few nodes can confirm a suspicion, so `longest` equals `shortest`.
suspicion_timeouts suspicion_timeouts_for(std::chrono::milliseconds suspicion_timeout, std::size_t members);

/// Suspicion timer for one member. It excludes this node's pauses.
class suspicion {
public:
  suspicion(time_point started_at, raft_id accuser, const suspicion_timeouts& times)
    : started_at_{started_at},
      suspicion_timeouts_{times},
      accusers_{accuser} {}

  /// Records another node's confirmation. Returns false for a duplicate, or if there are already enough.
  bool confirm(raft_id accuser);

  /// Reduces the duration to the minimum, because another node has declared the member dead.
  void expedite() noexcept {
    suspicion_timeouts_.longest = suspicion_timeouts_.shortest;
  }

  [[nodiscard]] time_point deadline() const;

  [[nodiscard]] bool is_accuser(raft_id id) const noexcept {
    return std::ranges::contains(accusers_, id);
  }

private:
  time_point started_at_;
  suspicion_timeouts suspicion_timeouts_;
  std::vector<raft_id> accusers_; ///< At most one more than the needed confirmations.
};

/// Lifeguard's local health multiplier. Failures that may be this node's own fault raise it, which extends timeouts.
class local_health {
public:
  explicit local_health(std::uint32_t score_max) noexcept : score_max_{score_max} {}

  void degrade(std::uint32_t by = 1) noexcept {
    score_ = std::min(score_max_, score_ + std::min(by, score_max_));
  }

  void improve() noexcept {
    score_ -= score_ > 0 ? 1 : 0;
  }

  /// 0 means healthy.
  [[nodiscard]] std::uint32_t score() const noexcept {
    return score_;
  }

  /// Returns the factor for all intervals and timeouts, from 1 to `1 + score_max`.
  [[nodiscard]] std::int64_t factor() const noexcept {
    return 1 + static_cast<std::int64_t>(score_);
  }

private:
  std::uint32_t score_max_;
  std::uint32_t score_ = 0;
};

} // namespace kommander
