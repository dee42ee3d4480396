#include "net/http/cluster_view.hpp"

#include <algorithm>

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

/// The figures of a member that answers later are missing.
constexpr auto member_time = 1500ms;

constexpr auto history_time = 15min;

/// A partition, and the report of its leader. Null: the leader rests, or there is none.
struct shown_partition {
  const partition_diagnosis* judged = nullptr;
  const partition_status* led = nullptr;
};

using partition_table = std::map<partition_id, shown_partition>;

partition_table gather(const page_facts& facts) {
  partition_table result;
  for (const auto& partition : facts.judged.partitions)
    result[partition.partition].judged = &partition;
  for (const auto& [node, status] : facts.statuses)
    for (const auto& partition : status.partitions)
      if (auto found = result.find(partition.partition); found != result.end() && found->second.judged->leader == node)
        found->second.led = &partition;
  return result;
}

std::uint64_t lag_of(const shown_partition& partition) {
  std::uint64_t result = 0;
  if (partition.led != nullptr)
    for (const auto& peer : partition.led->peers)
      result = std::max(result, peer.lag);
  return result;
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
json columns_of(const page_facts& facts, const partition_table& partitions) {
  std::map<node_id, int> positions;
  for (const auto& member : facts.members.roster.members)
    positions.emplace(member.id, static_cast<int>(positions.size()));
  json result{{"id", json::array()},   {"leader", json::array()}, {"health", json::array()},     {"lag", json::array()},
              {"rate", json::array()}, {"p99_us", json::array()}, {"state_bytes", json::array()}};
  for (const auto& [id, partition] : partitions) {
    auto leader = positions.find(partition.judged->leader);
    const auto load = partition.led != nullptr ? partition.led->load : partition_load{};
    result["id"].push_back(id.value());
    result["leader"].push_back(leader != positions.end() ? leader->second : -1);
    result["health"].push_back(static_cast<int>(partition.judged->health));
    result["lag"].push_back(lag_of(partition));
    result["rate"].push_back(static_cast<std::uint64_t>(load.operations_per_second + 0.5));
    result["p99_us"].push_back(load.commit_wait_p99.count());
    result["state_bytes"].push_back(partition.judged->state_bytes);
  }
  return result;
}

json members_of(const page_facts& facts, const partition_table& partitions) {
  std::map<node_id, std::size_t> led;
  for (const auto& [id, partition] : partitions)
    ++led[partition.judged->leader];
  auto result = to_json(facts.members);
  for (std::size_t i = 0; i < result.size(); ++i) {
    auto id = facts.members.roster.members[i].id;
    result[i]["leads"] = led[id];
    if (auto judged = std::ranges::find(facts.judged.members, id, &member_diagnosis::node);
        judged != facts.judged.members.end())
      result[i]["health"] = to_string(judged->health);
  }
  return result;
}

/// Returns the state of a partition in words. Each change of this text is an event.
std::string event_text(const member_names& names, const partition_info* info, const shown_partition& shown) {
  const auto& partition = *shown.judged;
  auto term = shown.led != nullptr ? " in term " + to_string(shown.led->term) : "";
  auto text =
    partition.leader ? names(partition.leader).get<std::string>() + " leads" + term + "." : "There is no leader.";
  if (partition.health == partition_health::stalled)
    text += " The partition takes no writes.";
  if (partition.health == partition_health::failed)
    text += " A replica has stopped.";
  if (info != nullptr && info->state != partition_state::active)
    text += " The partition is " + std::string{to_string(info->state)} + ".";
  if (info != nullptr && info->placement.phase != placement_phase::settled)
    text += " Replicas move.";
  return text;
}

} // namespace

std::pair<cluster_sample, json> describe_cluster(const page_facts& facts) {
  auto partitions = gather(facts);
  auto members = members_of(facts, partitions);
  auto operations = json::array();
  for (const auto& operation : facts.map.operations)
    operations.push_back(to_json(operation));
  std::vector<figure_table> figures;
  for (const auto& [node, status] : facts.statuses)
    add_figures(figures, status.application.tables);
  json result{{"node", member_names{facts.members.roster}(facts.members.self.id)},
              {"replication_factor", facts.map.replication_factor},
              {"findings", to_json(facts.judged.findings, member_names{facts.members.roster})},
              {"members", std::move(members)},
              {"partitions", columns_of(facts, partitions)},
              {"operations", std::move(operations)},
              {"figures", to_json(figures)}};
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

page_facts cluster_watch::ask_members() const {
  page_facts facts;
  facts.members = node_.ask(get_membership{}, 5s);
  if (!facts.members.roster.version)
    throw problem{503, status::restore_in_progress,
                  "this node does not know the members of its cluster yet: it waits for a majority of them. Open the "
                  "page of another node"};
  sort_by_name(facts.members.roster);
  facts.map = node_.ask(get_partition_map{}, 5s);
  facts.judged = node_.ask(get_diagnosis{.age_max = interval_small});
  std::vector<node_id> members;
  for (const auto& member : facts.judged.members)
    if (member.health == member_health::up)
      members.push_back(member.node);
  facts.statuses = node_.ask_all(members, {.brief = facts.map.partitions.size() > small_cluster_max}, member_time);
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

void cluster_watch::note_events(const page_facts& facts, std::uint64_t milliseconds) {
  auto partitions = gather(facts);
  member_names names{facts.members.roster};
  std::lock_guard guard{mutex_};
  std::erase_if(events_, [&](const auto& each) { return !partitions.contains(each.first); });
  for (const auto& [id, partition] : partitions) {
    auto text = event_text(names, facts.map.find(id), partition);
    auto& events = events_[id];
    // A leader that has begun to rest reports no term. That is no event.
    auto only_rests = !events.empty() && partition.led == nullptr && partition.judged->health == partition_health::idle
                      && events.front().text.starts_with(text.substr(0, text.size() - 1));
    if (events.empty() || (events.front().text != text && !only_rests))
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
