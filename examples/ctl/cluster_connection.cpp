#include "cluster_connection.hpp"

#include "output.hpp"

#include <algorithm>
#include <charconv>
#include <iostream>
#include <thread>

namespace ctl {

using namespace kommander;

namespace {

/// The initial roster has no client ports. Each member registers its own, and retries a lost request within 5 s.
constexpr std::chrono::seconds client_port_timeout{10};

/// Returns the error message for a node that has not joined a cluster yet.
std::string no_cluster_message(const membership& view, const node_status& node) {
  std::vector<std::string> missing;
  for (const auto& peer : view.peers)
    if (const auto& member = peer.node; std::ranges::contains(node.disconnected, member.id))
      missing.push_back((member.name.empty() ? "node " + to_string(member.id) : member.name) + " at "
                        + to_string(member.address));
  std::ranges::sort(missing, natural_less);
  auto text = "the node with the Raft port " + to_string(node.self.address)
              + " is still starting, or does not belong to a cluster yet. ";
  if (!missing.empty())
    text += "It has no connection to " + join_names(missing) + ". ";
  if (!node.rejections.empty())
    text += node.rejections.front() + ". ";
  return text
         + "A new cluster starts once all its initial members are running and agree; see the node's log for details. "
           "If the node joins a cluster or has an empty disk, ask another node";
}

} // namespace

constexpr const char* other_cluster_reason = " belongs to a different cluster than the first node that responded";

command_exit access_denied(const std::string& reason) {
  return {exit_status::rejected,
          escaped(reason) + "\nTo use another credential: --token-file, --certificate or --config", true};
}

exit_status exit_status_of(status code) noexcept {
  switch (code) {
    case status::success: return exit_status::done;
    case status::operation_cancelled: return exit_status::rejected; // a change that was rolled back has no effect
    default: return outcome(code) == proposal_outcome::unknown ? exit_status::outcome_unknown : exit_status::rejected;
  }
}

std::string reason_of(const failure& cause) {
  auto reason = cause.message.empty() ? std::string{to_string(cause.code)} : escaped(cause.message);
  auto delay = cause.retry_after.count();
  return delay > 0 ? reason + " (retry_after: " + std::to_string(delay) + " ms)" : reason;
}

cluster_connection::config::config() {
  load<caf::io::middleman>();
  setup(*this);
}

cluster_connection::cluster_connection(connection_options connection)
  : options_{std::move(connection)},
    known_{options_.nodes} {
  // nop
}

// -- nodes ----------------------------------------------------------------------------------------------------------

failure_or<raft_actor> cluster_connection::connect_to(const endpoint& address) {
  {
    std::lock_guard lock{mutex_};
    if (auto found = connections_.find(address); found != connections_.end())
      return found->second;
  }
  auto node = connect(system_, address, rpc_timeout, options_.security);
  if (!node)
    return node;
  std::lock_guard lock{mutex_};
  return connections_.emplace(address, *node).first->second;
}

/// Another cluster may have taken over a member's address, as in a restore drill.
failure_or<raft_actor> cluster_connection::connect_within_cluster(const endpoint& address) {
  auto node = connect_to(address);
  std::unique_lock lock{mutex_};
  if (!node || verified_.contains(address))
    return node;
  lock.unlock();
  auto status = call_unchecked(*node, get_status{{system_partition}}, rpc_timeout);
  if (!status || status->random_cluster_id.empty()) // the next request reports the problem
    return node;
  lock.lock();
  if (cluster_id_.empty())
    cluster_id_ = status->random_cluster_id;
  if (status->random_cluster_id != cluster_id_) {
    connections_.erase(address);
    return failure{status::errored, to_string(address) + other_cluster_reason};
  }
  verified_.insert(address);
  return node;
}

bool cluster_connection::has_failed(const raft_actor& node) {
  auto replica = ask(node, get_partition_status{system_partition});
  return replica && replica->code == status::success && replica->role == raft_role::failed;
}

/// A departed or failed node keeps its last roster and map. It is checked once, and still supplies the others' ports.
bool cluster_connection::is_stale(const endpoint& address, const raft_actor& node) {
  {
    std::lock_guard lock{mutex_};
    if (auto found = stale_.find(address); found != stale_.end())
      return found->second;
  }
  auto view = ask(node, get_membership{});
  const auto* self = view ? view->roster.find(view->self.id) : nullptr;
  auto stale =
    view && view->roster.version && (self == nullptr || self->role == member_role::leaving || has_failed(node));
  if (stale)
    update_members(*view);
  std::lock_guard lock{mutex_};
  if (view)
    reached_[view->self.id] = address;
  return stale_[address] = stale;
}

std::optional<endpoint> cluster_connection::next_untried(const std::set<endpoint>& tried) {
  std::lock_guard lock{mutex_};
  auto found = std::ranges::find_if(known_, [&](const endpoint& address) { return !tried.contains(address); });
  return found != known_.end() ? std::optional{*found} : std::nullopt;
}

raft_actor cluster_connection::any_node() {
  std::string reasons;
  std::set<endpoint> tried;
  raft_actor stale_node;
  auto has_met_other_cluster = false;
  while (auto address = next_untried(tried)) {
    tried.insert(*address);
    auto node = connect_within_cluster(*address);
    if (node && is_stale(*address, *node)) {
      stale_node = *node;
      continue;
    }
    if (node) {
      std::lock_guard lock{mutex_};
      if (auto found = std::ranges::find(known_, *address); found != known_.end())
        std::rotate(known_.begin(), found, found + 1);
      return *node;
    }
    if (node.error().code == status::invalid_argument) // for example, an unreadable file
      throw wrong_usage(node.error().message);
    has_met_other_cluster = has_met_other_cluster || node.error().message.ends_with(other_cluster_reason);
    reasons += "\n  " + escaped(node.error().message);
  }
  if (stale_node) {
    std::call_once(warned_, [] {
      std::cerr
        << "The only responding node has failed, is leaving or has left the cluster, so its view may be stale.\n";
    });
    return stale_node;
  }
  if (has_met_other_cluster)
    throw command_exit{.status = exit_status::unreachable,
                       .message = "the cluster has been replaced, as after a restore. Run the command again" + reasons,
                       .is_other_cluster = true};
  if (!options_.advice.empty())
    reasons += "\n" + options_.advice;
  throw command_exit{exit_status::unreachable,
                     "no node responds. Start a node, or name the client port of a running one: --node host:port"
                       + reasons};
}

endpoint cluster_connection::client_port_of(raft_id id) {
  std::lock_guard lock{mutex_};
  if (const auto* member = members_.roster.find(id); member != nullptr && member->client.port != 0)
    return member->client;
  auto found = reached_.find(id);
  return found != reached_.end() ? found->second : endpoint{};
}

bool cluster_connection::awaits_port_of(raft_id id) {
  auto now = std::chrono::steady_clock::now();
  std::lock_guard lock{mutex_};
  if (!port_deadline_)
    port_deadline_ = now + client_port_timeout;
  return now < *port_deadline_ && members_.roster.find(id) != nullptr && !std::ranges::contains(members_.dead, id);
}

failure_or<raft_actor> cluster_connection::node(raft_id id) {
  while (client_port_of(id).port == 0 && awaits_port_of(id)) {
    std::this_thread::sleep_for(retry_delay);
    members();
  }
  return node_if_known(id);
}

failure_or<raft_actor> cluster_connection::node_if_known(raft_id id) {
  auto address = client_port_of(id);
  if (address.port == 0)
    return failure{status::errored, "the client port of " + name_of(id) + " is not known. Start it with --client-port"};
  return connect_within_cluster(address);
}

raft_actor cluster_connection::connected_node(raft_id id) {
  auto address = client_port_of(id);
  std::lock_guard lock{mutex_};
  auto found = connections_.find(address);
  return found != connections_.end() ? found->second : raft_actor{};
}

void cluster_connection::forget(const raft_actor& node) {
  std::lock_guard lock{mutex_};
  for (const auto& [address, connected] : connections_)
    if (connected == node) {
      if (auto found = std::ranges::find(known_, address); found != known_.end())
        std::rotate(found, found + 1, known_.end()); // try the other nodes first
      stale_.erase(address);
      verified_.erase(address);
      connections_.erase(address);
      return;
    }
}

std::size_t cluster_connection::attempts_max() {
  std::lock_guard lock{mutex_};
  return known_.size() + 1;
}

// -- members --------------------------------------------------------------------------------------------------------

membership cluster_connection::members() {
  auto view = read(get_membership{});
  for (auto others = attempts_max(); !view.roster.version && others > 1; --others) {
    forget(any_node()); // it has no cluster yet, but another node may
    view = read(get_membership{});
  }
  if (!view.roster.version)
    throw rejection(no_cluster_message(view, read(get_status{})));
  update_members(view);
  return view;
}

void cluster_connection::prefer_newest_roster() {
  auto newest = members();
  auto view_at = [this](const endpoint& address) -> failure_or<membership> {
    auto node = connect_within_cluster(address);
    return node ? ask(*node, get_membership{}) : node.error();
  };
  for (std::set<endpoint> tried;;) {
    std::map<endpoint, std::future<failure_or<membership>>> pending;
    while (auto address = next_untried(tried)) {
      tried.insert(*address);
      pending.emplace(*address, std::async(std::launch::async, view_at, *address));
    }
    if (pending.empty())
      return;
    for (auto& [address, response] : pending)
      if (auto view = response.get(); view && view->roster.version > newest.roster.version) {
        newest = *std::move(view);
        update_members(newest);
        std::lock_guard lock{mutex_};
        std::iter_swap(known_.begin(), std::ranges::find(known_, address));
      }
  }
}

void cluster_connection::update_members(const membership& view) {
  std::lock_guard lock{mutex_};
  members_ = view;
  for (const auto& member : view.roster.members)
    if (member.client.port != 0 && !std::ranges::contains(known_, member.client))
      known_.push_back(member.client);
}

member_info cluster_connection::find_member(const std::string& text) {
  auto roster = members().roster;
  if (std::ranges::count(roster.members, text, &member_info::name) > 1)
    throw rejection("several members are called \"" + text + "\". Use the id from: kommanderctl member list --json");
  std::uint64_t number = 0;
  auto end = text.data() + text.size();
  auto is_number = std::from_chars(text.data(), end, number).ptr == end;
  std::vector<std::string> names;
  for (const auto& member : roster.members) {
    if (member.name == text || (is_number && member.id.value() == number))
      return member;
    names.push_back(member.name.empty() ? to_string(member.id) : member.name);
  }
  throw rejection("\"" + text + "\" is not a member of the cluster. The members are: " + join(names, ", "));
}

std::string cluster_connection::name_of(raft_id id) {
  std::lock_guard lock{mutex_};
  const auto* member = members_.roster.find(id);
  return member != nullptr && !member->name.empty() ? member->name : to_string(id);
}

// -- keys -----------------------------------------------------------------------------------------------------------

client_actor cluster_connection::start_client() {
  client_config settings{.nodes = {}, .security = options_.security, .connect_timeout = rpc_timeout};
  std::lock_guard lock{mutex_};
  settings.random_cluster_id = cluster_id_;
  for (const auto& address : known_)
    if (!std::ranges::contains(settings.nodes, address, &client_node::address))
      settings.nodes.push_back({.address = address});
  return value_or_exit(spawn_client(system_, std::move(settings)), exit_status::wrong_usage);
}

} // namespace ctl
