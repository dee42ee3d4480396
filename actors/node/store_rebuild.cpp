#include "actors/node/store_rebuild.hpp"

#include "kommander/call.hpp"
#include "kommander/detail/store_health.hpp"

namespace kommander {

namespace {

constexpr time_span survey_backoff_min = std::chrono::milliseconds{250}, survey_backoff_max = std::chrono::seconds{8};

/// Failed stores start their rebuilds this far apart, so that each sees those of the others.
constexpr time_span rebuild_stagger = 2 * survey_backoff_max;

/// True if this replica has its state, and could send it as a leader.
bool is_healthy_copy(const partition_status& replica) {
  return replica.failure.empty() && replica.restored && replica.votes && replica.leader.id && !replica.quarantined
         && !replica.snapshot_required && !replica.load.machine_stalled;
}

} // namespace

/// One search for healthy replicas of all partitions of this node.
struct store_rebuild::survey {
  store_ptr store;
  bool was_stopped = false;
  std::uint64_t epoch = 0;
  node_status own = {};
  std::map<partition_id, std::uint64_t> found = {}; ///< Size of a healthy replica.
  std::set<partition_id> smaller = {};      ///< Partitions with a replica that seems healthy, but has less data.
  std::set<partition_id> awaited = {};      ///< Partitions of this node that another rebuild still lacks.
  std::multiset<partition_id> sources = {}; ///< Has a partition once for each healthy replica.
  int failed_predecessors = 0;              ///< Members with a lower id whose store has failed too.
  std::size_t outstanding = 0;

  [[nodiscard]] bool has_single_source() const {
    return std::ranges::any_of(found, [this](const auto& each) { return sources.count(each.first) < 2; });
  }

  void take(const node_status& other) {
    if (!other.store_failure.empty() && other.self.id < own.self.id)
      ++failed_predecessors;
    if (!other.store_failure.empty() || !other.log_failure.empty() || other.superseded)
      return;
    for (const auto& theirs : other.partitions) {
      auto mine = std::ranges::lower_bound(own.partitions, theirs.partition, {}, &partition_status::partition);
      if (mine == own.partitions.end() || mine->partition != theirs.partition)
        continue;
      if (other.store_rebuilding && theirs.role != raft_role::failed && (!theirs.failure.empty() || theirs.reseeding))
        awaited.insert(theirs.partition);
      if (!is_healthy_copy(theirs))
        continue;
      sources.insert(theirs.partition);
      // A store that still applies entries is often ahead of the others.
      if (was_stopped ? theirs.applied >= mine->applied : theirs.applied + 1 >= mine->first)
        found[theirs.partition] = theirs.state_bytes;
      // A replica may still stem from an unverified snapshot of release 0.9.0, read from the files now found damaged.
      auto bytes_min = theirs.applied == mine->applied ? mine->state_bytes
                       : was_stopped                   ? 0
                                                       : mine->state_bytes / 100 * 99;
      if (mine->restored && theirs.state_bytes != 0 && theirs.state_bytes < bytes_min)
        smaller.insert(theirs.partition);
    }
  }
};

void store_rebuild::tick() {
  for (const auto& store : node_.disk->stores()) {
    auto& own = stores_[store];
    std::pair current{store->is_stopped(), store->epoch()};
    auto state = store->describe();
    if (own.announced != current) {
      own = {current};
      if (!current.first)
        node_.logger->warn("the failed store is set aside; this node rebuilds it from the other replicas");
      for (const auto& [id, replica] : running_) // a quiesced replica would not notice
        node_.send(replica.actor, disk_degraded{});
    }
    if (state.failure.empty())
      own.backoff = {};
    if (state.failure.empty() && state.is_rebuilding)
      finish_if_complete(store);
    if (state.failure.empty() || node_.now() < own.next_survey)
      continue;
    if (own.backoff == time_span{})
      node_.logger->error("the store of this node has failed: {}", state.failure);
    own.backoff = std::clamp(2 * own.backoff, survey_backoff_min, survey_backoff_max);
    own.next_survey = node_.now() + own.backoff;
    survey_members(std::make_shared<survey>(survey{store, current.first, current.second}));
  }
}

void store_rebuild::fetch_status(raft_id member, std::function<void(const node_status*)> next) {
  auto take = [this, handler = std::move(next)](cafx::message_content* content, const caf::error&) {
    auto found = content != nullptr ? cafx::take<node_status>(*content) : std::nullopt;
    if (node_.is_running())
      handler(found ? &*found : nullptr);
  };
  detail::send_request(*node_.actor, caf::actor_cast<caf::strong_actor_ptr>(node_.actor),
                       caf::make_message(get_status{{}, member}), take,
                       std::chrono::ceil<std::chrono::milliseconds>(survey_backoff_max));
}

void store_rebuild::survey_members(const std::shared_ptr<survey>& poll) {
  fetch_status({}, [this, poll](const node_status* own) {
    if (own == nullptr || own->partitions.empty())
      return;
    poll->own = *own;
    for (const auto& member : own->members) {
      if (is_same_node(member.id, node_.self.id) || std::ranges::contains(own->disconnected, member.id))
        continue;
      ++poll->outstanding;
      fetch_status(member.id, [this, poll](const node_status* other) {
        --poll->outstanding;
        if (other != nullptr)
          poll->take(*other);
        decide(*poll);
      });
    }
    decide(*poll);
  });
}

void store_rebuild::decide(survey& poll) {
  auto& store = *poll.store;
  auto cause = store.describe().failure;
  if (poll.outstanding > 0 || cause.empty() || poll.epoch != store.epoch())
    return;
  std::vector<partition_id> missing;
  std::uint64_t needed_bytes = 0;
  for (const auto& replica : poll.own.partitions)
    if (auto healthy = poll.found.find(replica.partition); healthy != poll.found.end())
      needed_bytes += healthy->second;
    else
      missing.push_back(replica.partition);
  // A replica that seems healthy may have undetected damage, so two nodes must not give up their copies at the same time.
  auto& possible_since = stores_[poll.store].possible_since;
  if (!missing.empty() || !poll.awaited.empty())
    possible_since.reset();
  else if (!possible_since)
    possible_since = node_.now();
  if (!missing.empty())
    store.record_blocker("no other node has reported a healthy replica of " + partitions_text(missing)
                         + ", so this may be the last copy. Start or repair the other nodes, or restore a backup");
  else if (!poll.smaller.empty())
    store.record_blocker(
      "another replica of " + partitions_text({poll.smaller.begin(), poll.smaller.end()})
      + " has less data, so this may be the last complete copy. Copy this data directory, and run kommanderctl check");
  else if (needed_bytes > poll.own.available_bytes)
    store.record_blocker("a second copy needs " + std::to_string(needed_bytes) + " bytes, but only "
                         + std::to_string(poll.own.available_bytes)
                         + " are available. Free some space, or restart the node with an empty store directory");
  else if (!poll.awaited.empty())
    store.record_blocker(fmt::format("another node is rebuilding {}, and may need this copy",
                                     partitions_text({poll.awaited.begin(), poll.awaited.end()})));
  else if (!poll.was_stopped && !poll.own.disconnected.empty() && poll.has_single_source())
    store.record_blocker("a member is down, and may need this copy. The store keeps serving until it returns");
  else if (node_.now() < *possible_since + poll.failed_predecessors * rebuild_stagger)
    store.record_blocker("another failed store goes first");
  else if (!poll.was_stopped)
    store.stop(cause); // the next survey compares with the final state
  else
    store.replace_database();
}

void store_rebuild::finish_if_complete(const store_ptr& store) {
  auto is_complete = [&](partition_id id) {
    auto replica = running_.find(id);
    return replica != running_.end() && (replica->second.store != store || store->serves(id));
  };
  if (!std::ranges::all_of(leaders_.partitions(), is_complete))
    return;
  store->end_rebuild();
  store->remove_failed_files();
  node_.logger->info("the store of this node is rebuilt");
}

} // namespace kommander
