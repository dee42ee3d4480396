// Moves all leaderships away from a member, for kommanderctl and the HTTP port alike.
#include "actors/diagnosis/drain.hpp"

#include <algorithm>
#include <thread>

#include <spdlog/fmt/fmt.h>

#include "actors/common/member_text.hpp"
#include "kommander/call.hpp"

namespace kommander {

namespace {

bool has_peer_in_maintenance(const partition_status& partition, const cluster_roster& roster) {
  return std::ranges::any_of(partition.peers, [&](const peer_status& peer) {
    const auto* member = roster.find(peer.peer);
    return peer.votes && member != nullptr && member->maintenance;
  });
}

/// A transfer can take up to the election timeout, which may be long.
constexpr std::chrono::seconds drain_call_timeout{30};

constexpr std::chrono::milliseconds drain_retry_delay{200};

/// A transfer to a named peer blocks proposals until that peer has caught up, or until it times out.
bool is_ready_to_lead(const peer_status& peer) {
  constexpr std::chrono::seconds delay_max{1};
  constexpr std::uint64_t lag_max = 1000;
  return peer.votes && !peer.quarantined && peer.snapshot == snapshot_progress::none && peer.lag <= lag_max
         && peer.silent_for < delay_max && peer.stalled_for < delay_max;
}

} // namespace

std::optional<raft_id> choose_successor(const partition_status& partition, const membership& members,
                                        std::map<raft_id, transfer_tally> tallies) {
  auto peers = partition.peers;
  std::erase_if(peers, [&](const peer_status& peer) {
    const auto* member = members.roster.find(peer.peer);
    auto is_dead = std::ranges::contains(members.dead, peer.peer); // a quiesced leader has not noticed
    return member == nullptr || member->read_only || member->maintenance || is_dead;
  });
  if (peers.empty())
    return std::nullopt;
  std::erase_if(peers,
                [&](const peer_status& peer) { return !is_ready_to_lead(peer) || tallies[peer.peer].failed > 0; });
  auto best =
    std::ranges::min_element(peers, {}, [&](const peer_status& peer) { return tallies[peer.peer].succeeded; });
  return best != peers.end() ? best->peer : raft_id{};
}

failure_or<std::size_t> drain_member(const raft_actor& node, raft_id member, std::chrono::milliseconds timeout,
                                     const std::function<void(std::size_t)>& on_progress) {
  using std::chrono::steady_clock;
  std::map<raft_id, transfer_tally> tallies;
  std::size_t transferred = 0;
  std::size_t fewest_led = SIZE_MAX;
  steady_clock::time_point deadline;
  std::string cause = "it keeps getting new leaderships";
  for (;; std::this_thread::sleep_for(drain_retry_delay)) {
    auto members = call(node, get_membership{}, drain_call_timeout);
    if (!members)
      return members.error();
    auto report = call(node, get_status{.node = member}, drain_call_timeout);
    if (!report)
      return report.error();
    auto led = report->partitions;
    std::erase_if(led, [](const partition_status& partition) { return partition.role != raft_role::leader; });
    if (led.empty())
      return transferred;
    auto remaining = led.size();
    for (const auto& partition : led) {
      if (remaining < fewest_led) {
        fewest_led = remaining;
        deadline = steady_clock::now() + timeout;
      }
      if (steady_clock::now() > deadline)
        return failure{status::proposal_timeout,
                       fmt::format("{} still leads {} of the partitions: {}. Resolve the findings, and drain it again",
                                   member_text(members->roster, member), remaining, cause)};
      auto target = choose_successor(partition, *members, tallies);
      if (!target)
        return failure{status::insufficient_voters,
                       fmt::format("partition {} has no other voter outside maintenance that is up: start one, add a "
                                   "replica, or end the maintenance of one",
                                   partition.partition.value())};
      // A leader that chooses for itself falls back to a peer in maintenance, which hands the leadership straight back.
      if (*target == raft_id{} && has_peer_in_maintenance(partition, members->roster)) {
        cause = fmt::format("partition {} has no other voter outside maintenance that is ready to lead",
                            partition.partition.value());
        for (const auto& peer : partition.peers)
          tallies[peer.peer].failed = 0; // naming a peer again is the only way forward
        continue;
      }
      if (on_progress)
        on_progress(transferred);
      auto moved = call(node, transfer_leadership{partition.partition, *target}, drain_call_timeout);
      if (moved) {
        ++tallies[*target].succeeded;
        ++transferred;
        --remaining;
      } else if (moved.error().code == status::unauthorized) {
        return moved.error();
      } else {
        ++tallies[*target].failed;
        cause = fmt::format("partition {}: {}", partition.partition.value(), moved.error().message);
      }
    }
  }
}

} // namespace kommander
