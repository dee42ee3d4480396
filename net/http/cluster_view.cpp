#include "net/http/cluster_view.hpp"

#include <algorithm>
#include <set>

#include "net/log.hpp"

namespace kommander::net {

namespace {

using namespace std::chrono_literals;

/// Maximum number of partitions of a small cluster. Its members report all their replicas, and more often.
constexpr std::size_t small_cluster_max = 256;

/// Maximum number of events per partition.
constexpr std::size_t partition_events_max = 8;

constexpr auto interval_small = 500ms;
constexpr auto interval_watched = 2s;
constexpr auto interval_unwatched = 30s;
constexpr auto interval_troubled = 300ms;

/// Time without a request after which the page counts as closed.
constexpr auto watched_for = 20s;

/// A member that answers later counts as silent.
constexpr auto member_time = 1500ms;

constexpr auto history_time = 15min;

/// Maximum number of partitions that a warning lists.
constexpr std::size_t listed_max = 10;

/// State of a partition for the page, the worst last.
enum class partition_health : std::uint8_t { good, idle, changing, lagging, failed, leaderless };

/// Lag above which the page marks a partition.
constexpr std::uint64_t lag_shown = 1000;

struct partition_facts {
  const partition_status* led = nullptr; ///< Status on its leader.
  node_id leader;
  std::vector<std::pair<node_id, const partition_status*>> failures;
};

using partition_table = std::map<partition_id, partition_facts>;

bool is_missing(const cluster_facts& facts, node_id member) {
  return !facts.statuses.contains(member);
}

partition_table gather(const cluster_facts& facts) {
  partition_table result;
  result[system_partition];
  for (const auto& partition : facts.map.partitions)
    if (partition.state != partition_state::removed)
      result[partition.id];
  for (const auto& [node, status] : facts.statuses)
    for (const auto& partition : status.partitions) {
      auto found = result.find(partition.partition);
      if (found == result.end())
        continue;
      auto& known = found->second;
      if (!partition.failure.empty())
        known.failures.emplace_back(node, &partition);
      if (partition.role == raft_role::leader && (known.led == nullptr || known.led->term < partition.term)) {
        known.led = &partition;
        known.leader = node;
      }
    }
  const auto& dead = facts.members.dead;
  for (const auto& partition : facts.here.partitions) { // a silent member may lead it
    auto found = result.find(partition.partition);
    auto is_dead = std::ranges::find(dead, partition.leader.id) != dead.end();
    if (found != result.end() && !found->second.leader && !is_dead && is_missing(facts, partition.leader.id))
      found->second.leader = partition.leader.id;
  }
  return result;
}

std::uint64_t lag_of(const partition_facts& partition) {
  std::uint64_t result = 0;
  if (partition.led != nullptr)
    for (const auto& peer : partition.led->peers)
      result = std::max(result, peer.lag);
  return result;
}

partition_health health_of(const cluster_facts& facts, partition_id id, const partition_facts& partition) {
  if (!partition.leader)
    return partition_health::leaderless;
  if (!partition.failures.empty())
    return partition_health::failed;
  if (lag_of(partition) > lag_shown)
    return partition_health::lagging;
  const auto* info = facts.map.find(id);
  if (info != nullptr && (info->state != partition_state::active || info->placement.phase != placement_phase::settled))
    return partition_health::changing;
  return partition.led != nullptr && partition.led->quiesced ? partition_health::idle : partition_health::good;
}

cluster_sample sample_of(const partition_table& partitions) {
  cluster_sample result;
  auto now = std::chrono::system_clock::now().time_since_epoch();
  result.milliseconds = static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  for (const auto& [id, partition] : partitions)
    if (partition.led != nullptr)
      result.operations_per_second += partition.led->load.operations_per_second;
  for (const auto& [id, partition] : partitions) {
    result.lag = std::max(result.lag, lag_of(partition));
    if (partition.led == nullptr || partition.led->load.operations_per_second <= 0)
      continue;
    const auto& load = partition.led->load;
    result.commit_p99 = std::max(result.commit_p99, static_cast<std::uint64_t>(load.commit_wait_p99.count()));
    if (load.operations_per_second * 10 >= result.operations_per_second)
      result.commit_p50 = std::max(result.commit_p50, static_cast<std::uint64_t>(load.commit_wait_p50.count()));
  }
  return result;
}

/// One list per field: a tenth of the size of one object per partition.
json columns_of(const cluster_facts& facts, const partition_table& partitions) {
  std::map<node_id, int> positions;
  for (const auto& member : facts.members.roster.members)
    positions.emplace(member.id, static_cast<int>(positions.size()));
  json result{{"id", json::array()},  {"leader", json::array()}, {"health", json::array()},
              {"lag", json::array()}, {"rate", json::array()},   {"p99_us", json::array()}};
  for (const auto& [id, partition] : partitions) {
    auto leader = positions.find(partition.leader);
    const auto load = partition.led != nullptr ? partition.led->load : partition_load{};
    result["id"].push_back(id.value());
    result["leader"].push_back(leader != positions.end() ? leader->second : -1);
    result["health"].push_back(static_cast<int>(health_of(facts, id, partition)));
    result["lag"].push_back(lag_of(partition));
    result["rate"].push_back(static_cast<std::uint64_t>(load.operations_per_second + 0.5));
    result["p99_us"].push_back(load.commit_wait_p99.count());
  }
  return result;
}

json members_of(const cluster_facts& facts, const partition_table& partitions) {
  std::map<node_id, std::size_t> led;
  for (const auto& [id, partition] : partitions)
    ++led[partition.leader];
  auto result = to_json(facts.members);
  for (std::size_t i = 0; i < result.size(); ++i) {
    auto id = facts.members.roster.members[i].id;
    result[i]["leads"] = led[id];
    if (is_missing(facts, id) && result[i]["health"] == "alive")
      result[i]["health"] = "silent";
  }
  return result;
}

/// Returns the state of a partition in words. Each change of this text is an event.
std::string event_text(const member_names& names, const partition_info* info, const partition_facts& partition) {
  std::string text = "There is no leader.";
  if (partition.led != nullptr)
    text = names(partition.leader).get<std::string>() + " leads in term " + to_string(partition.led->term) + ".";
  else if (partition.leader)
    text = "The leader " + names(partition.leader).get<std::string>() + " does not answer.";
  for (const auto& [node, status] : partition.failures)
    text += " The replica on " + names(node).get<std::string>() + " has stopped.";
  if (info != nullptr && info->state != partition_state::active)
    text += " The partition is " + std::string{to_string(info->state)} + ".";
  if (info != nullptr && info->placement.phase != placement_phase::settled)
    text += " Replicas move.";
  return text;
}

// -- warnings ---------------------------------------------------------------------------------------------------------

json warning(std::string text, std::string remedy, std::optional<partition_id> partition = {}) {
  return {{"text", std::move(text)},
          {"remedy", std::move(remedy)},
          {"partition", partition ? json(partition->value()) : json()}};
}

std::string list_of(const std::vector<partition_id>& ids) {
  std::string result = ids.size() == 1 ? "Partition " : "Partitions ";
  for (std::size_t i = 0; i < std::min(ids.size(), listed_max); ++i)
    result += (i > 0 ? ", " : "") + to_string(ids[i]);
  return ids.size() > listed_max ? result + " and " + std::to_string(ids.size() - listed_max) + " others" : result;
}

/// True if a process runs at the address of a dead or suspected member. The member is its former disk then.
bool has_other_disk(const cluster_facts& facts, node_id member) {
  auto is_lost =
    std::ranges::count(facts.members.dead, member) + std::ranges::count(facts.members.suspects, member) > 0;
  return is_lost && is_missing(facts, member) && std::ranges::count(facts.here.disconnected, member) == 0;
}

/// `is_stopped`: true if a partition has no leader. An empty folder would be a wrong remedy then.
void warn_of_members(const cluster_facts& facts, const json& members, bool is_stopped, json& out) {
  for (const auto& member : members) {
    auto name = member["name"].get<std::string>();
    if (member["maintenance"])
      continue; // it may be down
    if (has_other_disk(facts, node_id{member["id"].get<std::uint64_t>()}))
      out.push_back(warning("Member " + name
                              + " is connected but does not answer: its disk is empty, or it hangs or is overloaded.",
                            "Keep it running. With an empty disk, it returns by itself when a majority of the voters "
                            "runs with their disks."));
    else if (member["health"] == "dead")
      out.push_back(warning("Member " + name + " is down, or the network to it is.",
                            "If it runs, check the network and the firewalls to " + member["address"].get<std::string>()
                              + ". Otherwise start it again"
                              + (is_stopped ? "." : ". If its disk is lost, start it with an empty folder.")));
    else if (member["health"] != "alive")
      out.push_back(warning("Member " + name + " does not answer.",
                            "Look at its process and at the network. It counts as dead if this continues."));
  }
}

/// After the eviction of a dead member, all remaining ones are healthy.
void warn_of_few_voters(const cluster_facts& facts, json& out) {
  auto voters = facts.members.roster.in_role(member_role::voter).size();
  if (voters == 2 || voters < facts.map.replication_factor)
    out.push_back(
      warning("The number of voters is only " + std::to_string(voters)
                + (voters <= 2 ? ", so the next failure stops all writes." : ", below the replication factor."),
              "Add a node. If the cluster has removed a dead member, start that one again."));
}

/// A pair of nodes may lose its connection although both answer here.
void warn_of_links(const cluster_facts& facts, json& out) {
  member_names names{facts.members.roster};
  for (const auto& [node, status] : facts.statuses)
    for (auto peer : status.disconnected)
      if (auto other = facts.statuses.find(peer);
          other != facts.statuses.end() && (node < peer || std::ranges::count(other->second.disconnected, node) == 0))
        out.push_back(warning("There is no connection between " + names(node).get<std::string>() + " and "
                                + names(peer).get<std::string>() + ", although both run.",
                              "Check the network and the firewalls between them. Their logs may name the cause."));
}

/// Names the members that a group without a leader needs.
void warn_of_leaders(const cluster_facts& facts, const partition_table& partitions, json& out) {
  std::vector<partition_id> ids;
  for (const auto& [id, partition] : partitions)
    if (!partition.leader)
      ids.push_back(id);
  if (ids.empty())
    return;
  std::set<node_id> stopped;
  for (auto id : ids)
    for (const auto& [node, status] : partitions.at(id).failures)
      stopped.insert(node);
  std::string silent;
  for (const auto& member : facts.members.roster.members)
    if ((is_missing(facts, member.id) && !has_other_disk(facts, member.id)) || stopped.contains(member.id))
      silent += (silent.empty() ? "" : ", ") + (member.name.empty() ? to_string(member.id) : member.name);
  out.push_back(
    warning(list_of(ids) + (ids.size() == 1 ? " accepts" : " accept") + " no writes, because there is no leader.",
            silent.empty() ? "An election takes a few seconds. If this continues, look at the logs of the "
                             "nodes. If a majority of the disks is lost, see kommanderctl recover --help."
                           : "A majority of the replicas must run and reach each other. Start these members again, or "
                             "repair the network to them: "
                               + silent + ". If a majority is lost for good, see kommanderctl recover --help.",
            ids.front()));
}

void warn_of_replica(const std::string& name, const partition_status& replica, json& out) {
  auto where = "Partition " + to_string(replica.partition) + " on " + name;
  if (!replica.failure.empty())
    out.push_back(warning(where + " has stopped: " + replica.failure,
                          "If this names no other remedy: correct the cause, and start " + name + " again.",
                          replica.partition));
  if (replica.quarantined)
    out.push_back(warning(where + " may lack acknowledged entries, so it does not vote.",
                          "Keep the other nodes running: it votes again when it has all entries.", replica.partition));
  if (replica.load.disk_stalled)
    out.push_back(warning(where + " waits for a slow disk.", "Look at the disk of " + name + ".", replica.partition));
  if (replica.load.machine_stalled)
    out.push_back(warning(where + " waits for its state machine.",
                          "Look for slow or blocked code in its handler of apply_entries.", replica.partition));
  for (const auto& peer : replica.peers)
    if (peer.snapshot == snapshot_progress::snapshot_required)
      out.push_back(warning("A replica of partition " + to_string(replica.partition)
                              + " needs a snapshot, which the state machine does not export.",
                            "Use a full_state_machine, or keyed_state.", replica.partition));
}

json warnings_of(const cluster_facts& facts, const partition_table& partitions, const json& members) {
  constexpr std::size_t warnings_max = 50;
  auto result = json::array();
  for (const auto& [node, status] : facts.statuses)
    for (const auto& refusal : status.refusals)
      if (result.size() < warnings_max)
        result.push_back(warning(refusal, "Correct this cause first. For TLS, check the certificates of both nodes, "
                                          "their dates and their authorities."));
  auto refusals = result.size();
  warn_of_leaders(facts, partitions, result);
  warn_of_members(facts, members, result.size() > refusals, result);
  warn_of_links(facts, result);
  warn_of_few_voters(facts, result);
  member_names names{facts.members.roster};
  for (const auto& [node, status] : facts.statuses)
    for (const auto& partition : status.partitions)
      if (result.size() < warnings_max)
        warn_of_replica(names(node).get<std::string>(), partition, result);
  return result;
}

} // namespace

std::pair<cluster_sample, json> describe_cluster(const cluster_facts& facts) {
  auto partitions = gather(facts);
  auto members = members_of(facts, partitions);
  auto operations = json::array();
  for (const auto& operation : facts.map.operations)
    operations.push_back(to_json(operation));
  json result{{"node", member_names{facts.members.roster}(facts.members.self.id)},
              {"replication_factor", facts.map.replication_factor},
              {"warnings", warnings_of(facts, partitions, members)},
              {"members", std::move(members)},
              {"partitions", columns_of(facts, partitions)},
              {"operations", std::move(operations)}};
  return {sample_of(partitions), std::move(result)};
}

// -- the thread -------------------------------------------------------------------------------------------------------

void cluster_watch::run() noexcept {
  std::unique_lock lock{mutex_};
  while (!stops_) {
    lock.unlock();
    std::string trouble;
    try {
      look();
    } catch (const problem& why) {
      trouble = why.reason;
    } catch (const std::exception& e) {
      trouble = e.what();
    }
    lock.lock();
    looked_at_ = clock::now();
    trouble_ = std::move(trouble);
    changed_.notify_all();
    auto is_due = [this] {
      std::chrono::milliseconds interval = interval_unwatched;
      if (clock::now() - watched_at_ < watched_for)
        interval = trouble_.empty() ? interval_ : interval_troubled;
      return stops_ || clock::now() - looked_at_ >= interval;
    };
    while (!is_due())
      changed_.wait_for(lock, interval_troubled);
  }
}

void cluster_watch::stop() noexcept {
  std::lock_guard guard{mutex_};
  stops_ = true;
  changed_.notify_all();
}

std::shared_ptr<const std::string> cluster_watch::latest() {
  std::unique_lock lock{mutex_};
  watched_at_ = clock::now();
  changed_.notify_all();
  auto is_fresh = [this] { return stops_ || (trouble_.empty() && clock::now() - looked_at_ < 2 * interval_watched); };
  changed_.wait_for(lock, 2 * interval_watched, is_fresh);
  if (!latest_ || !trouble_.empty())
    throw problem{503, status::restore_in_progress, trouble_};
  return latest_;
}

cluster_facts cluster_watch::ask_members() const {
  cluster_facts facts;
  facts.members = node_.ask(get_membership{}, 5s);
  if (!facts.members.roster.version)
    throw problem{503, status::restore_in_progress,
                  "this node does not know the members of its cluster yet: it waits for a majority of them. Open the "
                  "page of another node"};
  sort_by_name(facts.members.roster);
  facts.map = node_.ask(get_partition_map{}, 5s);
  auto disconnected = node_.ask(get_status{{system_partition}}, 5s).disconnected; // they would delay the result
  std::vector<node_id> members;
  for (const auto& member : facts.members.roster.members)
    if (std::ranges::find(facts.members.dead, member.id) == facts.members.dead.end()
        && std::ranges::count(disconnected, member.id) == 0)
      members.push_back(member.id);
  facts.statuses = node_.ask_all(members, {{}, {}, facts.map.partitions.size() > small_cluster_max}, member_time);
  if (facts.statuses.size() < facts.members.roster.members.size())
    facts.here = node_.ask(get_status{}, 5s);
  return facts;
}

json cluster_watch::events_of(partition_id id) {
  auto result = json::array();
  std::lock_guard guard{mutex_};
  if (auto found = events_.find(id); found != events_.end())
    for (const auto& event : found->second)
      result.push_back({{"time_ms", event.milliseconds}, {"text", event.text}});
  return result;
}

void cluster_watch::note_events(const cluster_facts& facts, std::uint64_t milliseconds) {
  auto partitions = gather(facts);
  member_names names{facts.members.roster};
  std::lock_guard guard{mutex_};
  std::erase_if(events_, [&](const auto& each) { return !partitions.contains(each.first); });
  for (const auto& [id, partition] : partitions) {
    auto text = event_text(names, facts.map.find(id), partition);
    auto& events = events_[id];
    if (events.empty() || events.front().text != text)
      events.insert(events.begin(), {milliseconds, std::move(text)});
    events.resize(std::min(events.size(), partition_events_max));
  }
}

void cluster_watch::look() {
  auto facts = ask_members();
  auto [sample, content] = describe_cluster(facts);
  note_events(facts, sample.milliseconds);
  interval_ = facts.map.partitions.size() > small_cluster_max ? interval_watched : interval_small;
  content["interval_ms"] = interval_.count();
  constexpr std::uint64_t sample_step = std::chrono::milliseconds{interval_watched}.count();
  if (history_.empty() || sample.milliseconds - history_.back().milliseconds >= sample_step)
    history_.push_back(sample);
  constexpr std::uint64_t kept = std::chrono::milliseconds{history_time}.count();
  while (history_.front().milliseconds + kept < sample.milliseconds)
    history_.pop_front();
  auto history = json::array();
  for (const auto& x : history_)
    history.push_back(
      {x.milliseconds, static_cast<std::uint64_t>(x.operations_per_second + 0.5), x.commit_p50, x.commit_p99, x.lag});
  content["history"] = std::move(history);
  content["administration"] = administration_;
  auto text = std::make_shared<const std::string>(text_of(content));
  std::lock_guard guard{mutex_};
  latest_ = std::move(text);
}

} // namespace kommander::net
