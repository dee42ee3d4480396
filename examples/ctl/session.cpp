#include "session.hpp"

#include "output.hpp"

#include <algorithm>
#include <charconv>
#include <iostream>
#include <thread>

namespace ctl {

using namespace kommander;

namespace {

/// The first roster lacks the client ports. Each member adds its own, and repeats a lost request within 5 s.
constexpr std::chrono::seconds port_time_max{10};

/// Returns the error for a node without a cluster.
std::string without_cluster(const membership& seen, const node_status& node) {
  std::vector<std::string> missing;
  for (const auto& peer : seen.peers)
    if (const auto& member = peer.node; std::ranges::count(node.disconnected, member.id) > 0)
      missing.push_back((member.name.empty() ? "node " + to_string(member.id) : member.name) + " at "
                        + to_string(member.address));
  std::ranges::sort(missing, comes_before);
  auto text = "the node with the Raft port " + to_string(node.self.address) + " belongs to no cluster yet. ";
  if (!missing.empty())
    text += "It has no connection to " + listed(missing) + ". ";
  if (!node.refusals.empty())
    text += node.refusals.front() + ". ";
  return text
         + "A new cluster begins when all its first members run and agree; the log of the node has details. If the "
           "node joins a cluster or has an empty disk, ask another node";
}

/// Returns the reason why a connection has failed, and its usual remedy.
std::string with_hint(const std::string& reason, auth_mode mode) {
  auto says = [&](const char* words) { return reason.find(words) != std::string::npos; };
  if (says("no answer within"))
    return reason + ". An HTTP port behaves like this: use the client port, usually 7101";
  if (says("closed the connection") && mode == auth_mode::disabled)
    return reason + ". A node with authentication needs --certificate or --client-secret-file";
  return reason;
}

} // namespace

ending denied(const std::string& reason) {
  return {exit_status::refused,
          escaped(reason) + "\nTo use another credential: --token-file, --certificate or --config", true};
}

exit_status exit_status_of(status code) noexcept {
  switch (code) {
    case status::success: return exit_status::done;
    case status::operation_cancelled: return exit_status::refused; // a change that was rolled back has no effect
    default: return outcome(code) == proposal_outcome::unknown ? exit_status::outcome_unknown : exit_status::refused;
  }
}

session::config::config() {
  load<caf::io::middleman>();
  setup(*this);
}

session::session(access where) : access_{std::move(where)}, known_{access_.nodes} {
  // nop
}

// -- nodes ----------------------------------------------------------------------------------------------------------

failure_or<raft_actor> session::connect_to(const endpoint& where) {
  {
    std::lock_guard lock{guard_};
    if (auto found = connections_.find(where); found != connections_.end())
      return found->second;
  }
  auto node = connect(system_, where, patience, access_.security);
  if (!node)
    return node;
  std::lock_guard lock{guard_};
  return connections_.emplace(where, *node).first->second;
}

bool session::has_failed(const raft_actor& node) {
  auto replica = ask(node, get_partition_status{system_partition});
  return replica && replica->code == status::success && replica->role == raft_role::failed;
}

/// A node that has left or failed keeps its last roster and map. Each node is asked once, and names the ports of the others.
bool session::is_stale(const endpoint& where, const raft_actor& node) {
  {
    std::lock_guard lock{guard_};
    if (auto found = stale_.find(where); found != stale_.end())
      return found->second;
  }
  auto seen = ask(node, get_membership{});
  const auto* self = seen ? seen->roster.find(seen->self.id) : nullptr;
  auto stale =
    seen && seen->roster.version && (self == nullptr || self->role == member_role::leaving || has_failed(node));
  if (stale)
    learn(*seen);
  std::lock_guard lock{guard_};
  if (seen)
    reached_[seen->self.id] = where;
  return stale_[where] = stale;
}

std::optional<endpoint> session::next_besides(const std::set<endpoint>& tried) {
  std::lock_guard lock{guard_};
  auto found = std::ranges::find_if(known_, [&](const endpoint& where) { return !tried.contains(where); });
  return found != known_.end() ? std::optional{*found} : std::nullopt;
}

raft_actor session::any_node() {
  std::string reasons;
  std::set<endpoint> tried;
  raft_actor former;
  while (auto where = next_besides(tried)) {
    tried.insert(*where);
    auto node = connect_to(*where);
    if (node && is_stale(*where, *node)) {
      former = *node;
      continue;
    }
    if (node) {
      std::lock_guard lock{guard_};
      if (auto found = std::ranges::find(known_, *where); found != known_.end())
        std::rotate(known_.begin(), found, found + 1);
      return *node;
    }
    if (node.error().code == status::invalid_argument) // a file that cannot be read, for example
      throw ending{exit_status::wrong_usage, node.error().message};
    reasons += "\n  " + with_hint(escaped(node.error().message), access_.security.security.mode);
  }
  if (former) {
    std::call_once(warned_, [] {
      std::cerr << "Only a node that has failed, leaves or has left the cluster answers, so its view may be old.\n";
    });
    return former;
  }
  if (!access_.advice.empty())
    reasons += "\n" + access_.advice;
  throw ending{exit_status::unreachable,
               "no node answers. Start a node, or name the client port of a running one: --node host:port" + reasons};
}

endpoint session::client_port_of(raft_id id) {
  std::lock_guard lock{guard_};
  if (const auto* member = members_.roster.find(id); member != nullptr && member->client.port != 0)
    return member->client;
  auto found = reached_.find(id);
  return found != reached_.end() ? found->second : endpoint{};
}

bool session::awaits_port_of(raft_id id) {
  auto now = std::chrono::steady_clock::now();
  std::lock_guard lock{guard_};
  if (!ports_awaited_until_)
    ports_awaited_until_ = now + port_time_max;
  return now < *ports_awaited_until_ && members_.roster.find(id) != nullptr
         && std::ranges::count(members_.dead, id) == 0;
}

failure_or<raft_actor> session::node(raft_id id) {
  while (client_port_of(id).port == 0 && awaits_port_of(id)) {
    std::this_thread::sleep_for(pause_between_tries);
    members();
  }
  return node_if_known(id);
}

failure_or<raft_actor> session::node_if_known(raft_id id) {
  auto where = client_port_of(id);
  if (where.port == 0)
    return failure{status::errored, "the client port of " + name_of(id) + " is not known. Start it with --client-port"};
  return connect_to(where);
}

void session::forget(const raft_actor& node) {
  std::lock_guard lock{guard_};
  for (const auto& [where, connected] : connections_)
    if (connected == node) {
      if (auto found = std::ranges::find(known_, where); found != known_.end())
        std::rotate(found, found + 1, known_.end()); // the other nodes are asked first
      stale_.erase(where);
      connections_.erase(where);
      return;
    }
}

std::size_t session::attempts_max() {
  std::lock_guard lock{guard_};
  return known_.size() + 1;
}

// -- members --------------------------------------------------------------------------------------------------------

membership session::members() {
  auto seen = read(get_membership{});
  for (auto others = attempts_max(); !seen.roster.version && others > 1; --others) {
    forget(any_node()); // it waits for its cluster; another node may belong to one
    seen = read(get_membership{});
  }
  if (!seen.roster.version)
    throw ending{exit_status::refused, without_cluster(seen, read(get_status{}))};
  learn(seen);
  return seen;
}

void session::learn(const membership& seen) {
  std::lock_guard lock{guard_};
  members_ = seen;
  for (const auto& member : seen.roster.members)
    if (member.client.port != 0 && std::ranges::find(known_, member.client) == known_.end())
      known_.push_back(member.client);
}

member_info session::find_member(const std::string& text) {
  auto roster = members().roster;
  if (std::ranges::count(roster.members, text, &member_info::name) > 1)
    throw ending{exit_status::refused,
                 "several members are called \"" + text + "\". Use the id from: kommanderctl member list --json"};
  std::uint64_t number = 0;
  auto end = text.data() + text.size();
  auto is_number = std::from_chars(text.data(), end, number).ptr == end;
  std::vector<std::string> names;
  for (const auto& member : roster.members) {
    if (member.name == text || (is_number && member.id.value() == number))
      return member;
    names.push_back(member.name.empty() ? to_string(member.id) : member.name);
  }
  std::string all;
  for (const auto& name : names)
    all += (all.empty() ? "" : ", ") + name;
  throw ending{exit_status::refused, "\"" + text + "\" is not a member of the cluster. The members are: " + all};
}

std::string session::name_of(raft_id id) {
  std::lock_guard lock{guard_};
  const auto* member = members_.roster.find(id);
  return member != nullptr && !member->name.empty() ? member->name : to_string(id);
}

// -- keys -----------------------------------------------------------------------------------------------------------

client_actor session::start_client() {
  client_config settings{.nodes = {}, .security = access_.security, .connect_timeout = patience};
  std::lock_guard lock{guard_};
  for (const auto& where : known_)
    if (std::ranges::count(settings.nodes, where, &client_node::address) == 0)
      settings.nodes.push_back({.address = where});
  auto client = spawn_client(system_, std::move(settings));
  if (!client)
    throw ending{exit_status::wrong_usage, client.error().message};
  return *client;
}

} // namespace ctl
