#include "actors/node/status.hpp"

#include "actors/common/descriptors.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/node_local.hpp"
#include "actors/node/metrics_text.hpp"
#include "actors/node/status_encoding.hpp"
#include "kommander/call.hpp"
#include "kommander/detail/store_health.hpp"

namespace kommander {

/// Returns a callback that collects `count` responses, then passes the non-empty ones to `next`, sorted by `key`.
template <class Response, class Key, class Next>
static auto gather(std::size_t count, Key Response::*key, Next next) {
  struct gathered {
    std::size_t outstanding;
    Next done;
    std::vector<Response> responses = {};
  };
  auto add =
    [key, all = std::make_shared<gathered>(gathered{count + 1, std::move(next)})](std::optional<Response> response) {
      if (response)
        all->responses.push_back(*std::move(response));
      if (--all->outstanding > 0)
        return;
      std::ranges::sort(all->responses, {}, key);
      all->done(std::move(all->responses));
    };
  add({}); // completes immediately if `count` is 0
  return add;
}

/// Charges a status request to the budget while the result lives. `count`: length of its partition list, if any.
failure_or<std::shared_ptr<budget_share>> status_collector::admit_status(std::size_t count) {
  constexpr std::size_t unknown_partitions_max = 1024;
  auto map = node_.links->map();
  auto known = map ? map->partitions.size() + 1 : sources_.running.size();
  if (count > known + unknown_partitions_max)
    return failure{status::invalid_argument, "the request names " + std::to_string(count)
                                               + " partitions, but this node knows only " + std::to_string(known)
                                               + ": name existing ones, or none for all"};
  auto charge = std::make_shared<budget_share>(status_budget_);
  auto limits = status_budget_->clamped({UINT64_MAX, UINT64_MAX});
  if (!charge->try_acquire({1, count > 0 ? count : known}))
    return failure{status::proposal_queue_full,
                   "too many requests for the status or the metrics are open on this node; retry the request later (at "
                   "most "
                     + std::to_string(limits.entries) + ", for " + std::to_string(limits.bytes) + " partitions)"};
  return charge;
}

caf::result<node_status> status_collector::on_get_status(const get_status& query) {
  auto charge = admit_status(query.partitions.size());
  if (!charge)
    return error_of(charge.error());
  if (query.node && !is_same_node(query.node, node_.self.id))
    return fetch_remote_status(query, *charge);
  auto promise = node_.promise<node_status>();
  describe_node({query.partitions, query.brief, query.with_audit},
                [promise, open = *charge](node_status&& result) mutable { promise.deliver(std::move(result)); });
  return promise;
}

/// Returns the partitions to query. With `brief`, quiesced ones go to the output parameter instead.
std::set<partition_id> status_collector::partitions_to_query(const std::vector<partition_id>& requested, bool brief,
                                                             std::vector<quiesced_replica>& quiesced) const {
  std::set<partition_id> ids{requested.begin(), requested.end()};
  if (!ids.empty())
    return ids;
  if (brief)
    quiesced = sources_.shares.active->quiesced();
  std::erase_if(quiesced, [this](const quiesced_replica& replica) { // its state machine may have stopped since
    const auto* known = sources_.leaders.find(replica.partition);
    return known == nullptr || !known->halted.empty();
  });
  for (const auto& [id, partition] : sources_.running)
    if (!std::ranges::binary_search(quiesced, id, {}, &quiesced_replica::partition))
      ids.insert(id);
  for (const auto& [id, reason] : sources_.leaders.failures())
    ids.insert(id);
  return ids;
}

/// Fetches another member's status. If it does not respond, the caller gets an error with the reason.
caf::result<node_status> status_collector::fetch_remote_status(const get_status& query,
                                                               std::shared_ptr<budget_share> charge) {
  auto promise = node_.promise<node_status>();
  auto reject_with = [=, name = node_.links->short_name(query.node)](status code, const std::string& reason) mutable {
    promise.deliver(error_of({code, "there is no status of " + name + ": " + reason}));
  };
  if (sources_.members.roster().version
      && sources_.members.roster().find(node_.links->with_disk(query.node)) == nullptr) {
    reject_with(status::member_not_found, "it is not a member of the cluster");
    return promise;
  }
  node_.actor
    ->request(sources_.helpers.caller, caf::infinite,
              status_call{node_.links->with_disk(query.node), {query.partitions, query.brief, query.with_audit}})
    .then(
      [=, this](const status_report& report) mutable {
        charge->close();
        auto found = decode_node_status(report.content);
        if (report.code != status::success || !found)
          return reject_with(report.code, report.code != status::success ? report.reason : "it cannot be read");
        for (auto& partition : found->partitions) {
          partition.leader = node_.links->describe(partition.leader.id);
          for (auto& peer : partition.peers)
            peer.name = node_.links->known_name(peer.peer);
        }
        promise.deliver(std::move(*found));
      },
      [=](const caf::error&) mutable { reject_with(status::stopping, "this node is stopping"); });
  return promise;
}

/// Serves another member's status request.
caf::result<status_report> status_collector::on_status_request(const status_request& query) {
  auto charge = admit_status(query.partitions.size());
  if (!charge)
    return status_report{charge.error().code, node_.self.id, charge.error().message, {}};
  auto promise = node_.promise<status_report>();
  auto map = node_.links->map();
  auto format = map ? map->format : format_min; // the requester may still run the previous release
  // One outdated member must not hide the codes of problems, and so an outage, from the others.
  if (query.requester)
    format =
      std::max(format, node_.identity->lowest_format({node_info{node_.links->with_disk(query.requester), {}, {}}}));
  describe_node(query, [promise, format, self = node_.self.id, open = *charge](node_status&& found) mutable {
    promise.deliver(status_report{status::success, self, {}, encode(found, format)});
  });
  return promise;
}

void status_collector::describe_node(const status_request& query, status_handler next) {
  std::vector<quiesced_replica> quiesced;
  auto ids = partitions_to_query(query.partitions, query.brief, quiesced);
  auto with_audit = query.with_audit;
  collect_links([=, this](const std::vector<link_status>& links) {
    std::vector<raft_id> disconnected;
    std::vector<std::string> rejections;
    for (const auto& link : links)
      if (!link.connected && !link.rejection.empty() && node_.links->is_member(node_.links->with_disk(link.peer)))
        rejections.push_back(node_.links->short_name(link.peer) + " runs, but has no connection to "
                             + node_.links->short_name(node_.self.id) + ": " + link.rejection);
      else if (auto found = sources_.helpers.bootstrap_rejections.find(link.peer);
               link.connected && found != sources_.helpers.bootstrap_rejections.end())
        rejections.push_back(found->second);
    auto check = [&](const auto& member) {
      auto name = without_disk(member.id);
      auto is_link = [name](const link_status& link) { return link.peer == name && link.connected; };
      if (!is_same_node(name, node_.self.id) && std::ranges::none_of(links, is_link))
        disconnected.push_back(name);
    };
    if (sources_.members.roster().version)
      std::ranges::for_each(sources_.members.roster().members, check);
    else
      std::ranges::for_each(node_.contacts, check);
    collect_status(ids, [=, this](node_status&& found) {
      found.disconnected = disconnected;
      found.rejections = rejections;
      found.superseded = node_.identity->is_replaced();
      found.quiesced = quiesced;
      if (with_audit)
        found.audit = audit_->recent();
      add_worker_problems(std::move(found), next);
    });
  });
}

void status_collector::add_worker_problems(node_status found, status_handler next) {
  if (!sources_.helpers.worker_manager)
    return add_stalled_work(std::move(found), std::move(next));
  auto result = std::make_shared<node_status>(std::move(found));
  node_.actor->request(sources_.helpers.worker_manager, caf::infinite, get_worker_problems{})
    .then(
      [=, this](worker_problem_list& response) {
        result->worker_problems = std::move(response.problems);
        add_stalled_work(std::move(*result), next);
      },
      [=](const caf::error&) { next(std::move(*result)); });
}

void status_collector::add_stalled_work(node_status found, status_handler next) {
  if (!sources_.helpers.coordinator || !node_.is_running() || !sources_.leaders.led_for(system_partition, node_.now()))
    return next(std::move(found));
  auto result = std::make_shared<node_status>(std::move(found));
  node_.actor->request(sources_.helpers.coordinator, caf::infinite, stall_request{})
    .then(
      [=](stall_list& response) {
        result->stalled = std::move(response.work);
        result->blocked_resizes = std::move(response.resizes);
        next(std::move(*result));
      },
      [=](const caf::error&) { next(std::move(*result)); });
}

/// Calls `next` with the status of all links, sorted by node.
void status_collector::collect_links(std::function<void(std::vector<link_status>&&)> next) {
  auto add = gather(sources_.members.links().size(), &link_status::peer, std::move(next));
  for (const auto& [id, link] : sources_.members.links())
    node_.actor->request(link.link, caf::infinite, get_link_status{})
      .then(
        [add, peer = id](link_status& state) {
          state.peer = peer;
          add(std::move(state));
        },
        [add](const caf::error&) { add({}); });
}

void status_collector::collect_status(const std::set<partition_id>& ids, status_handler next) {
  auto add =
    gather(ids.size(), &partition_status::partition, [this, next, own = local_status()](auto&& partitions) mutable {
      own.partitions = std::move(partitions);
      add_application_report(std::move(own), next);
    });
  for (auto id : ids)
    if (auto found = sources_.running.find(id); found == sources_.running.end())
      add(missing_replica_status(id, why_missing(id)));
    else
      node_.actor->request(found->second.actor, caf::infinite, get_partition_status{id})
        .then(
          [add](partition_status& response) { add(std::move(response)); },
          [=, this](const caf::error&) { add(missing_replica_status(id, "the partition has ended on this node")); });
}

void status_collector::add_application_report(node_status found, status_handler next) {
  if (!sources_.helpers.reporter)
    return next(std::move(found));
  auto result = std::make_shared<node_status>(std::move(found));
  node_.actor->request(sources_.helpers.reporter, caf::infinite, get_report{})
    .then(
      [=](report_result& response) {
        if (response.content.restart_reason.empty())
          response.content.restart_reason = result->application.restart_reason; // the node's own, if any
        result->application = std::move(response.content);
        next(std::move(*result));
      },
      [=](const caf::error&) { next(std::move(*result)); });
}

static void add_store_health(const disk_state& disk, node_status& to) {
  for (const auto& store : disk.stores()) {
    auto state = store->describe();
    if (disk.hangs) {
      state.blocker = "a disk does not respond";
      state.needs_restart = false; // a new process would hang too
    }
    if (!state.failure.empty())
      to.store_failure = state.failure + (state.blocker.empty() ? "" : ". It cannot be rebuilt yet: " + state.blocker);
    if (state.needs_restart) {
      to.store_failure = state.failure + ". Its files are intact and its disk works again, so restart the node";
      to.application.restart_reason = "the store stopped after a disk error that has since cleared";
    }
    to.store_rebuilding = to.store_rebuilding || state.is_rebuilding;
    to.store_rebuilds += state.rebuilds;
  }
}

/// Returns the status without partitions.
node_status status_collector::local_status() {
  node_status result;
  result.self = node_.links->describe(node_.self.id);
  result.cluster_id = node_.config.cluster_id;
  if (auto cluster = node_.identity->identity().cluster; cluster != 0)
    result.random_cluster_id = format_cluster_id(cluster);
  result.clock = sources_.shares.clock->issue(node_.now());
  if (sources_.shares.clock->has_wall_clock())
    result.wall_clock = sources_.shares.clock->wall_clock(node_.now());
  result.maintenance = std::ranges::binary_search(*sources_.shares.maintenance, node_.self.id);
  result.version = KOMMANDER_VERSION;
  result.machine_version = node_.machine_version;
  result.machine_name = node_.machine_name;
  if (auto map = node_.links->map())
    result.cluster_machine_version = map->machine_version;
  result.uptime = std::chrono::duration_cast<std::chrono::milliseconds>(node_.now() - started_);
  result.http_port = node_.config.http_port;
  result.http_encrypted = node_.http_encrypted;
  result.disk_reserve_bytes = node_.config.disk_reserve_bytes;
  result.credentials_problem = audit_->credentials_problem();
  result.credentials_digest = audit_->credentials_digest();
  result.descriptors = count_open_descriptors();
  result.descriptors_max = raise_descriptor_limit(0).now;
  auto certificate = sources_.members.own_certificate();
  result.certificate_seconds = certificate.end - certificate.begin;
  result.certificate_seconds_left = certificate.end;
  result.certificate_problem = std::move(certificate.problem);
  if (!sources_.members.roster().version)
    for (const auto& member : node_.initial_members)
      result.members.push_back({without_disk(member.id), member.address, node_.links->known_name(member.id)});
  for (const auto& member : sources_.members.current_membership().roster.members)
    result.members.push_back({member.id, member.address, member.name});
  result.syncs = sources_.logs.log() ? sources_.logs.log()->sync_count() : 0;
  result.group_writes = sources_.logs.counters().group_writes.load(std::memory_order_relaxed);
  result.writes = sources_.logs.counters().writes.load(std::memory_order_relaxed);
  result.wal_write_milliseconds = sources_.logs.counters().recent.median_milliseconds();
  auto queued = sources_.shares.queued->used();
  result.queued_entries = queued.entries;
  result.queued_bytes = queued.bytes;
  auto writing = sources_.shares.writing->used();
  result.wal_queue_entries = writing.entries;
  result.wal_queue_bytes = writing.bytes;
  auto disk = node_.disk->facts();
  result.disk_bytes = disk.disk_bytes;
  result.disk_free_bytes = disk.free_bytes;
  result.available_bytes = disk.available_bytes;
  admission_->set_available_disk_space(disk.available_bytes);
  admission_->set_descriptor_limit(result.descriptors_max);
  result.client_limits = admission_->problems(node_.now());
  result.disk_full = disk.level == disk_level::full;
  result.disk_shortage = std::move(disk.shortage);
  result.log_failure = node_.disk->log_failure();
  result.application.restart_reason = node_.restart_reason;
  result.bootstraps_with = node_.bootstraps_with;
  result.is_stopping = node_.stop_requested_at.has_value();
  add_store_health(*node_.disk, result);
  result.overloaded_for = std::chrono::duration_cast<std::chrono::milliseconds>(
    std::max(node_.counters->overload.duration(node_.now()), node_.counters->client_overload->duration(node_.now())));
  return result;
}

partition_status status_collector::missing_replica_status(partition_id id, const std::string& reason) const {
  partition_status response;
  response.partition = id;
  response.role = raft_role::failed;
  response.leader = sources_.locator.host_of(id);
  response.failure = reason;
  return response;
}

/// Unlike the result of a request, a status quotes an exception.
std::string status_collector::why_missing(partition_id id) const {
  const auto& reason = sources_.leaders.failure(id);
  return reason.empty() ? sources_.locator.why_unavailable(id).reason : reason;
}

caf::result<partition_status> status_collector::on_get_partition_status(const get_partition_status& query) {
  auto found = sources_.running.find(query.partition);
  if (found != sources_.running.end())
    return node_.actor->delegate(found->second.actor, query);
  auto error = sources_.locator.why_unavailable(query.partition);
  auto response = missing_replica_status(query.partition, why_missing(query.partition));
  response.code = sources_.leaders.failure(query.partition).empty() ? error.code : status::success;
  return response;
}

node_settings redacted_settings(const raft_config& config) {
  node_settings result;
  for (const auto& setting : all_settings()) {
    auto value = setting.value(config);
    if (setting.is_secret())
      value = value == "\"\"" ? "not set" : "set";
    result.settings.push_back({std::string{setting.name}, std::move(value)});
  }
  return result;
}

// -- metrics ------------------------------------------------------------------------------------------------------

void status_collector::publish_metrics() {
  constexpr std::chrono::seconds interval{5};
  if (!cafx::has_metric_registry || node_.now() < metrics_due_)
    return;
  metrics_due_ = node_.now() + interval;
  ask(
    node_.actor, raft_actor{node_.actor}, get_metrics{},
    [this](const node_metrics& found) {
      cafx::publish_metrics(node_.system(), node_.config.effective_node_name(), found.text);
    },
    [](const caf::error&) {});
}

/// Collects the status of the links, then that of the active partitions.
caf::result<node_metrics> status_collector::on_get_metrics() {
  auto charge = admit_status(0);
  if (!charge)
    return error_of(charge.error());
  auto promise = node_.promise<node_metrics>();
  collect_links([=, this](std::vector<link_status>&& links) {
    std::vector<quiesced_replica> quiesced;
    auto active = partitions_to_query({}, /*brief=*/true, quiesced);
    std::vector<std::string> peers;
    for (const auto& link : links)
      peers.push_back(node_.links->short_name(link.peer));
    collect_status(active, [=, this](node_status&& status) mutable {
      status.quiesced = std::move(quiesced);
      auto dead =
        std::ranges::count(sources_.members.view()->nodes, liveness::dead, [](const auto& seen) { return seen.state; });
      metric_sources from{*node_.counters,
                          sources_.logs.counters(),
                          std::move(status),
                          sources_.members.roster().members.size(),
                          static_cast<std::uint64_t>(dead),
                          links,
                          peers,
                          rejected_connections(node_.system()),
                          sources_.logs.log() ? sources_.logs.log()->sync_time() : time_span{}};
      from.rejected_by_clients = node_.counters->client_overload->count();
      from.client_rejections = audit_->rejections(access_port::client);
      from.http_rejections = audit_->rejections(access_port::http);
      from.client_resources = admission_->usage();
      from.http = node_local<http_counters>(&node_.system(), node_.actor->id());
      from.actors = node_local<actor_metrics>(&node_.system(), node_.actor->id());
      from.read_only = sources_.members.roster().read_only_members().size();
      std::ranges::copy(*sources_.helpers.findings, from.findings.begin());
      (*charge)->close();
      promise.deliver(node_metrics{metrics_text(from)});
    });
  });
  return promise;
}

} // namespace kommander
