#include "net/discovery/multicast_core.hpp"

#include <algorithm>

namespace kommander::net {

namespace {

/// Minimum time between announcements, so that a single one serves the requests of many nodes.
time_span announcement_gap_min(const multicast_rules& rules) {
  return std::min<time_span>(rules.interval / 10, std::chrono::milliseconds{100});
}

/// Maximum response jitter, which keeps nodes from all responding at once.
time_span response_delay_max(const multicast_rules& rules) {
  return std::min<time_span>(rules.interval / 4, std::chrono::milliseconds{500});
}

} // namespace

multicast_core::multicast_core(const node_info& self, std::uint64_t instance, const multicast_rules& rules,
                               seeded_random random)
  : self_{self.id, instance, self.address, true},
    rules_{rules},
    random_{random} {
  // nop
}

void multicast_core::on_announcement(const announcement& received, const std::string& source, time_point now) {
  if (received.node == self_.node) {
    if (received.instance != self_.instance)
      output_.duplicate_node = source;
    return;
  }
  auto address = received.address;
  if (address.host.empty())
    address.host = source;
  auto found = known_nodes_.find(received.node);
  if (found == known_nodes_.end() && known_nodes_.size() < rules_.known_max)
    found = known_nodes_.emplace(received.node, entry{}).first;
  if (found != known_nodes_.end()) {
    output_.changed = output_.changed || found->second.address != address;
    found->second = {std::move(address), now};
  }
  if (received.wants_announcements && last_sent_at_)
    next_announcement_at_ =
      std::min(next_announcement_at_, std::max(*last_sent_at_ + announcement_gap_min(rules_),
                                               now + random_delay(time_span{0}, response_delay_max(rules_))));
}

void multicast_core::tick(time_point now) {
  expire(now);
  if (last_sent_at_ && now < next_announcement_at_)
    return;
  output_.send = self_;
  self_.wants_announcements = false; // from now on, the other nodes announce themselves periodically
  last_sent_at_ = now;
  next_announcement_at_ = now + random_delay(rules_.interval * 3 / 4, rules_.interval * 5 / 4);
}

multicast_core::output multicast_core::take_output() {
  return std::exchange(output_, {});
}

std::vector<node_info> multicast_core::known() const {
  std::vector<node_info> all;
  for (const auto& [id, state] : known_nodes_)
    all.push_back({id, state.address});
  return all;
}

void multicast_core::expire(time_point now) {
  auto silence_max = rules_.interval * rules_.forget_after;
  auto expired =
    std::erase_if(known_nodes_, [&](const auto& candidate) { return now - candidate.second.last_seen > silence_max; });
  output_.changed = output_.changed || expired > 0;
}

time_span multicast_core::random_delay(time_span low, time_span high) {
  return time_span{random_.between(low.count(), high.count())};
}

} // namespace kommander::net
