#include "tests/process/soak/stall_watch.hpp"

#include <algorithm>
#include <utility>

namespace soak {

using kommander::finding;
using kommander::finding_code;

namespace {

bool can_explain_a_stall(const finding& x) {
  static const std::set harmless{
    finding_code::few_voters,           finding_code::compaction_stalled,     finding_code::disk_near_limit,
    finding_code::sessions_near_limit,  finding_code::cluster_near_limit,     finding_code::descriptors_near_limit,
    finding_code::certificate_expiring, finding_code::certificate_not_loaded, finding_code::replica_behind,
    finding_code::overloaded,           finding_code::client_limit,           finding_code::clock_skew,
    finding_code::zone_majority,        finding_code::leader_disk_slow};
  return x.severity != kommander::finding_severity::notice && !harmless.contains(x.code);
}

bool fits(const finding& x, const subject& watched, const std::set<finding_code>& causes) {
  if (!x.partitions.empty() && std::ranges::find(x.partitions, watched.partition) == x.partitions.end())
    return false;
  if (!causes.empty())
    return causes.contains(x.code);
  return can_explain_a_stall(x) && (!x.node || !watched.node || x.node == watched.node);
}

} // namespace

void stall_watch::waits(const subject& watched, std::uint64_t position, moment now) {
  if (auto known = stalls_.find(watched); known == stalls_.end() || known->second.position != position)
    stalls_[watched] = {position, now, now, 0, false};
}

void stall_watch::rests(const subject& watched) {
  stalls_.erase(watched);
}

std::vector<std::string> stall_watch::judge(const std::vector<finding>& findings, const std::set<finding_code>& causes,
                                            moment now) {
  std::vector<std::string> silent;
  for (auto& each : stalls_) {
    auto& [watched, state] = each;
    if (std::ranges::any_of(findings, [&](const finding& x) { return fits(x, each.first, causes); })) {
      state.silent_since = now;
      state.silent_responses = 0;
      if (now - state.since >= promised && !std::exchange(state.is_counted, true))
        ++explained_;
    } else if (now - state.silent_since >= promised && ++state.silent_responses >= silent_responses_min
               && now - state.silent_since >= promised + slack) {
      silent.push_back(watched.name + " has not advanced for " + std::to_string((now - state.since).count() / 1000)
                       + " s, and no finding names the cause");
      state.silent_since = now;
      state.silent_responses = 0;
    }
  }
  return silent;
}

} // namespace soak
