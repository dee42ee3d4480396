// Status, settings and metrics of the node.
#include <algorithm>
#include <set>
#include <utility>

#include "actors/node/node_impl.hpp"
#include "actors/node/metrics_text.hpp"
#include "actors/node/status_encoding.hpp"
#include "kommander/call.hpp"
#include "actors/common/descriptors.hpp"

namespace kommander {

void status_collector::add(partition_status answer) {
  result.partitions.push_back(std::move(answer));
  if (--missing > 0)
    return;
  std::ranges::sort(result.partitions, {}, &partition_status::partition);
  done(std::move(result));
}

result<std::shared_ptr<budget_share>> node_impl::admit_status(std::size_t asked) {
  constexpr std::size_t unknown_partitions_max = 1024;
  auto known = hosting_.map() ? hosting_.map()->partitions.size() + 1 : partitions_.size();
  if (asked > known + unknown_partitions_max)
    return failure{status::invalid_argument, "the request names " + std::to_string(asked)
                                               + " partitions, but this node knows only " + std::to_string(known)
                                               + ": name existing ones, or none for all"};
  auto charge = std::make_shared<budget_share>(describing_);
  auto most = describing_->limited({UINT64_MAX, UINT64_MAX});
  if (!charge->try_take({1, asked > 0 ? asked : known}))
    return failure{
      status::proposal_queue_full,
      "too many requests for the status or the metrics are open on this node; repeat the request later (at "
      "most "
        + std::to_string(most.entries) + ", for " + std::to_string(most.bytes) + " partitions)"};
  return charge;
}

caf::result<node_status> node_impl::on_get_status(const get_status& query) {
  auto charge = admit_status(query.partitions.size());
  if (!charge)
    return error_of(charge.error());
  if (query.node && !is_same_node(query.node, parts_.self.id))
    return ask_for_status(query, *charge);
  auto promise = make_response_promise<status_promise>();
  describe_node(query.partitions, query.brief,
                [promise, open = *charge](node_status&& result) mutable { promise.deliver(std::move(result)); });
  return promise;
}

std::set<partition_id> node_impl::partitions_in(const std::vector<partition_id>& asked, bool brief,
                                                std::vector<resting_replica>& resting) const {
  std::set<partition_id> wanted{asked.begin(), asked.end()};
  if (!wanted.empty())
    return wanted;
  if (brief)
    resting = awake_->resting();
  std::erase_if(resting, [this](const resting_replica& replica) { // its state machine may have ended since
    const auto* known = leadership_.find(replica.partition);
    return known == nullptr || !known->halted.empty();
  });
  for (const auto& [id, partition] : partitions_)
    if (!std::ranges::binary_search(resting, id, {}, &resting_replica::partition))
      wanted.insert(id);
  for (const auto& [id, reason] : leadership_.failures())
    wanted.insert(id);
  return wanted;
}

/// Asks another member. Without its answer, the caller gets an error with the reason.
caf::result<node_status> node_impl::ask_for_status(const get_status& query, std::shared_ptr<budget_share> charge) {
  auto promise = make_response_promise<status_promise>();
  auto refuse_with = [=, name = parts_.links->short_name(query.node)](status code, const std::string& reason) mutable {
    promise.deliver(error_of({code, "there is no status of " + name + ": " + reason}));
  };
  if (roster_.version && roster_.find(parts_.links->with_disk(query.node)) == nullptr) {
    refuse_with(status::member_not_found, "it is not a member of the cluster");
    return promise;
  }
  request(caller_, caf::infinite, status_question{parts_.links->with_disk(query.node), {query.partitions, query.brief}})
    .then(
      [=, this](const status_report& report) mutable {
        charge->close();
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
  auto charge = admit_status(query.partitions.size());
  if (!charge)
    return status_report{charge.error().code, parts_.self.id, charge.error().message, {}};
  auto promise = make_response_promise<caf::typed_response_promise<status_report>>();
  describe_node(query.partitions, query.brief,
                [promise, self = parts_.self.id, open = *charge](node_status&& found) mutable {
                  promise.deliver(status_report{status::success, self, {}, encode(found)});
                });
  return promise;
}

void node_impl::describe_node(const std::vector<partition_id>& partitions, bool brief,
                              std::function<void(node_status&&)> next) {
  std::vector<resting_replica> resting;
  auto wanted = partitions_in(partitions, brief, resting);
  ask_links([=, this](const std::vector<link_status>& links) {
    std::vector<node_id> disconnected;
    std::vector<std::string> refusals;
    for (const auto& link : links)
      if (!link.connected && !link.refusal.empty() && parts_.links->is_member(parts_.links->with_disk(link.peer)))
        refusals.push_back(parts_.links->short_name(link.peer) + " runs, but has no connection to "
                           + parts_.links->short_name(parts_.self.id) + ": " + link.refusal);
      else if (auto found = founding_refusals_.find(link.peer); link.connected && found != founding_refusals_.end())
        refusals.push_back(found->second);
    auto identity = parts_.identity;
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
    collect_status(wanted, [=, this](node_status&& found) {
      found.disconnected = disconnected;
      found.refusals = refusals;
      found.superseded = identity->is_replaced();
      found.resting = resting;
      add_stalled_work(std::move(found), next);
    });
  });
}

void node_impl::add_stalled_work(node_status found, std::function<void(node_status&&)> next) {
  if (!coordinator_ || phase_ != node_phase::running || !leadership_.led_for(system_partition, now()))
    return next(std::move(found));
  auto result = std::make_shared<node_status>(std::move(found));
  request(coordinator_, caf::infinite, stall_question{})
    .then(
      [=](stall_list& answer) {
        result->stalled = std::move(answer.work);
        next(std::move(*result));
      },
      [=](const caf::error&) { next(std::move(*result)); });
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
  result.version = KOMMANDER_VERSION;
  result.descriptors = count_open_descriptors();
  result.descriptors_max = raise_descriptor_limit(0).now;
  auto certificate = parts_.net->own_certificate();
  result.certificate_seconds = certificate.end - certificate.begin;
  result.certificate_seconds_left = certificate.end;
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
  auto disk = parts_.disk->facts();
  result.disk_bytes = disk.disk_bytes;
  result.disk_free_bytes = disk.free_bytes;
  result.disk_full = disk.level == disk_level::full;
  result.disk_shortage = std::move(disk.shortage);
  result.log_failure = parts_.disk->log_failure();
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
  auto charge = admit_status(0);
  if (!charge)
    return error_of(charge.error());
  auto promise = make_response_promise<caf::typed_response_promise<node_metrics>>();
  ask_links([=, this](std::vector<link_status>&& links) {
    std::vector<resting_replica> resting;
    auto awake = partitions_in({}, true, resting);
    std::vector<std::string> peers;
    for (const auto& link : links)
      peers.push_back(parts_.links->short_name(link.peer));
    collect_status(awake, [=, this](node_status&& status) mutable {
      status.resting = std::move(resting);
      auto dead = std::ranges::count(liveness_->nodes, liveness::dead, [](const auto& seen) { return seen.state; });
      metric_sources from{*counters_,
                          *writer_counters_,
                          std::move(status),
                          roster_.members.size(),
                          static_cast<std::uint64_t>(dead),
                          links,
                          peers,
                          refused_connections(system()),
                          parts_.log ? parts_.log->sync_time() : duration{}};
      std::ranges::copy(*findings_, from.findings.begin());
      (*charge)->close();
      promise.deliver(node_metrics{metrics_text(from)});
    });
  });
  return promise;
}

} // namespace kommander
