// Status, settings and metrics of the node.
#include <algorithm>
#include <set>
#include <utility>

#include "actors/node/actor/node_impl.hpp"
#include "actors/node/metrics_text.hpp"
#include "actors/node/status_encoding.hpp"
#include "kommander/call.hpp"

namespace kommander {

void status_collector::add(partition_status answer) {
  result.partitions.push_back(std::move(answer));
  if (--missing > 0)
    return;
  std::ranges::sort(result.partitions, {}, &partition_status::partition);
  done(std::move(result));
}

caf::result<node_status> node_impl::on_get_status(const get_status& query) {
  if (query.node && !is_same_node(query.node, parts_.self.id))
    return ask_for_status(query);
  auto promise = make_response_promise<status_promise>();
  describe_node(query.partitions, query.leading,
                [promise](node_status&& result) mutable { promise.deliver(std::move(result)); });
  return promise;
}

std::set<partition_id> node_impl::partitions_in(const std::vector<partition_id>& asked, bool leading) const {
  std::set<partition_id> wanted{asked.begin(), asked.end()};
  if (!wanted.empty())
    return wanted;
  for (const auto& [id, partition] : partitions_)
    if (const auto* known = leadership_.find(id);
        !leading || (known != nullptr && (known->leader == parts_.self.id || !known->halted.empty())))
      wanted.insert(id);
  for (const auto& [id, reason] : leadership_.failures())
    wanted.insert(id);
  return wanted;
}

/// Asks another member. Without its answer, the caller gets an error with the reason.
caf::result<node_status> node_impl::ask_for_status(const get_status& query) {
  auto promise = make_response_promise<status_promise>();
  auto refuse_with = [=, name = parts_.links->short_name(query.node)](status code, const std::string& reason) mutable {
    promise.deliver(error_of({code, "there is no status of " + name + ": " + reason}));
  };
  if (roster_.version && roster_.find(parts_.links->with_disk(query.node)) == nullptr) {
    refuse_with(status::member_not_found, "it is not a member of the cluster");
    return promise;
  }
  request(caller_, caf::infinite,
          status_question{parts_.links->with_disk(query.node), {query.partitions, query.leading}})
    .then(
      [=, this](const status_report& report) mutable {
        auto found = decode_node_status(report.content);
        if (report.code != status::success || !found)
          return refuse_with(report.code, report.code != status::success ? report.reason : "it cannot be read");
        for (auto& partition : found->partitions) {
          partition.leader = parts_.links->describe(partition.leader.id);
          for (auto& peer : partition.peers)
            peer.name = parts_.links->known_name(peer.peer);
        }
        promise.deliver(std::move(*found));
      },
      [=](const caf::error&) mutable { refuse_with(status::stopping, "this node is stopping"); });
  return promise;
}

/// Answers another member.
caf::result<status_report> node_impl::on_status_request(const status_request& query) {
  auto promise = make_response_promise<caf::typed_response_promise<status_report>>();
  describe_node(query.partitions, query.leading, [promise, self = parts_.self.id](node_status&& found) mutable {
    promise.deliver(status_report{status::success, self, {}, encode(found)});
  });
  return promise;
}

void node_impl::describe_node(const std::vector<partition_id>& partitions, bool leading,
                              std::function<void(node_status&&)> next) {
  ask_links([=, this, wanted = partitions_in(partitions, leading)](const std::vector<link_status>& links) {
    std::vector<node_id> disconnected;
    std::vector<std::string> refusals;
    for (const auto& link : links)
      if (!link.connected && !link.refusal.empty() && parts_.links->is_member(parts_.links->with_disk(link.peer)))
        refusals.push_back(parts_.links->short_name(link.peer) + " runs, but has no connection to "
                           + parts_.links->short_name(parts_.self.id) + ": " + link.refusal);
      else if (auto found = founding_refusals_.find(link.peer); link.connected && found != founding_refusals_.end())
        refusals.push_back(found->second);
    auto check = [&](const auto& member) {
      auto name = without_disk(member.id);
      auto is_link = [name](const link_status& link) { return link.peer == name && link.connected; };
      if (!is_same_node(name, parts_.self.id) && std::ranges::none_of(links, is_link))
        disconnected.push_back(name);
    };
    if (roster_.version)
      std::ranges::for_each(roster_.members, check);
    else
      std::ranges::for_each(parts_.contacts, check);
    collect_status(wanted, [=](node_status&& found) {
      found.disconnected = disconnected;
      found.refusals = refusals;
      next(std::move(found));
    });
  });
}

/// Calls `next` with the state of all links, in the order of the nodes.
void node_impl::ask_links(std::function<void(std::vector<link_status>&&)> next) {
  struct collector {
    std::map<node_id, link_status> links;
    std::size_t missing = 1;
  };
  auto all = std::make_shared<collector>();
  auto answered = [=] {
    if (--all->missing > 0)
      return;
    std::vector<link_status> links;
    for (auto& [peer, link] : all->links)
      links.push_back(link);
    next(std::move(links));
  };
  for (const auto& [id, link] : links_) {
    ++all->missing;
    request(link.link, caf::infinite, get_link_status{})
      .then(
        [=, peer = id](const link_status& status) {
          auto& known = all->links[peer] = status;
          known.peer = peer;
          answered();
        },
        [=](const caf::error&) { answered(); });
  }
  answered();
}

void node_impl::collect_status(const std::set<partition_id>& wanted, std::function<void(node_status&&)> next) {
  auto collector = std::make_shared<status_collector>();
  collector->result = own_status();
  collector->done = std::move(next);
  collector->missing = wanted.size();
  for (auto id : wanted)
    ask_status(collector, id);
  if (wanted.empty())
    collector->done(std::move(collector->result));
}

/// Returns the status without partitions.
node_status node_impl::own_status() {
  node_status result;
  result.self = parts_.links->describe(parts_.self.id);
  result.cluster_id = parts_.config.cluster_id;
  result.clock = clock_->issue(now());
  result.maintenance = is_in_maintenance();
  if (!roster_.version)
    for (const auto& member : parts_.first_members)
      result.members.push_back({without_disk(member.id), member.address, parts_.links->known_name(member.id)});
  for (const auto& member : present_membership().roster.members)
    result.members.push_back({member.id, member.address, member.name});
  result.syncs = parts_.log ? parts_.log->sync_count() : 0;
  result.group_writes = writer_counters_->group_writes.load(std::memory_order_relaxed);
  result.writes = writer_counters_->writes.load(std::memory_order_relaxed);
  auto queued = queued_->taken();
  result.queued_entries = queued.entries;
  result.queued_bytes = queued.bytes;
  auto writing = writing_->taken();
  result.wal_queue_entries = writing.entries;
  result.wal_queue_bytes = writing.bytes;
  return result;
}

void node_impl::ask_status(const std::shared_ptr<status_collector>& collector, partition_id id) {
  auto absent = [=, this](const std::string& reason) { collector->add(absent_status(id, reason)); };
  auto found = partitions_.find(id);
  if (found == partitions_.end())
    return absent(absence(id).reason);
  request(found->second.actor, caf::infinite, get_partition_status{id})
    .then([=](partition_status& answer) { collector->add(std::move(answer)); },
          [=](const caf::error&) { absent("the partition has ended on this node"); });
}

partition_status node_impl::absent_status(partition_id id, const std::string& reason) const {
  partition_status answer;
  answer.partition = id;
  answer.role = raft_role::failed;
  answer.leader = host_of(id);
  answer.failure = reason;
  return answer;
}

caf::result<partition_status> node_impl::on_get_partition_status(const get_partition_status& query) {
  auto found = partitions_.find(query.partition);
  if (found != partitions_.end())
    return delegate(found->second.actor, query);
  auto why = absence(query.partition);
  auto answer = absent_status(query.partition, why.reason);
  answer.code = leadership_.failure(query.partition).empty() ? why.code : status::success;
  return answer;
}

node_settings node_impl::present_settings() const {
  node_settings result;
  for (const auto& setting : all_settings()) {
    auto value = setting.value(parts_.config);
    auto is_secret = setting.name.ends_with("_secret") || setting.name.ends_with("_token");
    if (is_secret)
      value = value == "\"\"" ? "not set" : "set";
    result.settings.push_back({std::string{setting.name}, std::move(value)});
  }
  return result;
}

// -- metrics ----------------------------------------------------------------------------------------------------------

void node_impl::publish_metrics() {
  constexpr std::chrono::seconds interval{5};
  if (!cafx::has_metric_registry || now() < metrics_due_)
    return;
  metrics_due_ = now() + interval;
  ask(
    this, caf::actor_cast<raft_actor>(this), get_metrics{},
    [this](const node_metrics& found) {
      cafx::publish_metrics(system(), parts_.config.effective_node_name(), found.text);
    },
    [](const caf::error&) {});
}

/// Collects the state of the links, and then that of the partitions that are awake.
caf::result<node_metrics> node_impl::on_get_metrics() {
  auto promise = make_response_promise<caf::typed_response_promise<node_metrics>>();
  ask_links([=, this](std::vector<link_status>&& links) {
    std::set<partition_id> awake; // and those that have stopped
    for (const auto& [id, partition] : partitions_)
      if (const auto* known = leadership_.find(id);
          awake_->is_awake(id) || (known != nullptr && !known->halted.empty()))
        awake.insert(id);
    for (const auto& [id, reason] : leadership_.failures())
      awake.insert(id);
    std::vector<std::string> peers;
    for (const auto& link : links)
      peers.push_back(parts_.links->short_name(link.peer));
    collect_status(awake, [=, this](node_status&& status) mutable {
      auto dead = std::ranges::count(liveness_->nodes, liveness::dead, [](const auto& seen) { return seen.state; });
      metric_sources from{*counters_,
                          *writer_counters_,
                          std::move(status),
                          partitions_.size(),
                          roster_.members.size(),
                          static_cast<std::uint64_t>(dead),
                          links,
                          peers,
                          refused_connections(system()),
                          parts_.log ? parts_.log->sync_time() : duration{}};
      promise.deliver(node_metrics{metrics_text(from)});
    });
  });
  return promise;
}

} // namespace kommander
