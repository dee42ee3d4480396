#include "actors/swim/suspicion.hpp"

#include <cmath>

namespace kommander {

namespace {

/// Lifeguard's beta: timeout multiplier for an unconfirmed suspicion.
constexpr int unconfirmed_timeout_factor = 6;

/// Lifeguard's K, less one, because a small cluster has too few other nodes.
constexpr std::size_t expected_confirmations = 2;

time_span scaled(time_span time, double factor) {
  return time_span{static_cast<time_span::rep>(static_cast<double>(time.count()) * factor)};
}

} // namespace

suspicion_timeouts suspicion_timeouts_for(std::chrono::milliseconds suspicion_timeout, std::size_t members) {
  suspicion_timeouts result;
  auto growth = std::max(1.0, std::log10(static_cast<double>(std::max<std::size_t>(members, 1))));
  result.shortest = scaled(suspicion_timeout, growth);
  // The suspect and the first accuser cannot confirm it.
  result.confirmations = members >= expected_confirmations + 2 ? expected_confirmations : 0;
  result.longest = result.confirmations == 0 ? result.shortest : result.shortest * unconfirmed_timeout_factor;
  return result;
}

bool suspicion::confirm(raft_id accuser) {
  if (accusers_.size() > suspicion_timeouts_.confirmations || is_accuser(accuser))
    return false;
  accusers_.push_back(accuser);
  return true;
}

/// The first confirmations shorten the duration most.
time_point suspicion::deadline() const {
  if (suspicion_timeouts_.confirmations == 0 || suspicion_timeouts_.longest <= suspicion_timeouts_.shortest)
    return started_at_ + suspicion_timeouts_.shortest;
  auto share = std::log(static_cast<double>(accusers_.size()))
               / std::log(static_cast<double>(suspicion_timeouts_.confirmations + 1));
  return started_at_
         + std::max(suspicion_timeouts_.shortest,
                    suspicion_timeouts_.longest
                      - scaled(suspicion_timeouts_.longest - suspicion_timeouts_.shortest, share));
}

} // namespace kommander
