#include "actors/node/restart_advisor.hpp"

#include "actors/common/log_metadata.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

constexpr std::chrono::seconds restart_check_interval{5};

/// Nodes that can each stop may not be able to stop together. This is ample time for a liveness probe to restart one.
constexpr std::chrono::minutes restart_stagger{2};

/// Counts the nodes with stopped replicas that restart before the diagnosing one.
std::ptrdiff_t count_earlier_restarts(const diagnosis& cluster) {
  std::set<raft_id> nodes;
  for (const auto& each : cluster.findings)
    if (each.code == finding_code::replica_stopped && each.node < cluster.node)
      nodes.insert(each.node);
  return std::ssize(nodes);
}

} // namespace

void restart_advisor::tick() {
  auto now = node_.now();
  if (now < next_check_)
    return;
  next_check_ = now + restart_check_interval;
  auto stops = hosted_stops();
  auto is_new = !std::exchange(had_stops_, !stops.empty());
  if (stops.empty()) {
    advisable_since_.reset();
    node_.restart_reason.clear();
    if ((phase_ == phase::recorded || phase_ == phase::probation) && now - last_stop_at_ >= probation_time) {
      logs_.store(restart_key, "0");
      phase_ = phase::idle;
    }
    return;
  }
  last_stop_at_ = now;
  if (phase_ == phase::probation) {
    if (is_new)
      node_.logger->warn(
        "a replica has stopped again after a restart, so this node will not ask for another restart; fix the cause");
    return;
  }
  if (is_new)
    return; // the other replicas need time to take over, or to stop as well
  auto on_response = [this](cafx::message_content* content, const caf::error&) {
    auto found = content != nullptr ? cafx::take<diagnosis>(*content) : std::nullopt;
    if (found && node_.is_running())
      decide(*found);
  };
  detail::send_request(*node_.actor, caf::actor_cast<caf::strong_actor_ptr>(node_.actor),
                       caf::make_message(get_diagnosis{.without = {node_.self.id}}), on_response);
}

void restart_advisor::on_stored(const wal_metadata_set& stored) {
  if (phase_ != phase::recording || !stored.failure.empty())
    return; // a failed log fails `/livez` by itself
  phase_ = phase::recorded;
  next_check_ = {};
}

restart_advisor::stop_table restart_advisor::hosted_stops() const {
  auto stops = stops_.all();
  std::erase_if(stops, [this](const auto& each) { return leaders_.find(each.first) == nullptr; });
  return stops;
}

/// With any of these faults, the node might not start again.
bool restart_advisor::has_other_fault(const stop_table& stops) const {
  auto is_curable = [&](const auto& each) { return stops.contains(each.first); };
  return node_.disk->hangs || node_.disk->is_full() || !std::ranges::all_of(leaders_.failures(), is_curable);
}

/// A safe stop implies that a majority has applied the entry on which this node has thrown, so the entry is not at fault.
/// An unsafe one interrupts healthy partitions, which is only worth it to end an outage.
void restart_advisor::decide(const diagnosis& cluster) {
  auto stops = hosted_stops();
  std::vector<partition_id> stopped;
  auto ends_outage = false;
  for (const auto& each : cluster.partitions) {
    auto stop = stops.find(each.partition);
    if (stop == stops.end())
      continue;
    stopped.push_back(each.partition);
    if (stop->second == curable_stops::cause::process && !takes_writes(each.health))
      ends_outage = true;
  }
  if (stopped.empty() || has_other_fault(stops) || !(cluster.without.safe || ends_outage)) {
    node_.restart_reason.clear();
    advisable_since_.reset();
    return;
  }
  if (!advisable_since_)
    advisable_since_ = node_.now();
  if (!ends_outage && node_.now() < *advisable_since_ + count_earlier_restarts(cluster) * restart_stagger) {
    node_.restart_reason.clear();
  } else if (phase_ == phase::idle) {
    logs_.store(restart_key, "1");
    phase_ = phase::recording;
  } else if (phase_ == phase::recorded && node_.restart_reason.empty()) {
    node_.restart_reason = fmt::format("this node needs a restart to run {} again", partitions_text(stopped));
    node_.logger->warn("/livez fails: {}", node_.restart_reason);
  }
}

} // namespace kommander
