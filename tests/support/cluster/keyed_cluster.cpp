#include "tests/support/cluster/keyed_cluster.hpp"
#include "tests/support/sequences.hpp"

#include <algorithm>

namespace cluster_test {

using namespace kommander;
using namespace std::chrono_literals;

namespace {

/// True for errors after which a request can be retried without harm.
bool is_transient(status x) {
  return x == status::node_is_not_leader || x == status::proposal_timeout || x == status::replication_failed
         || x == status::restore_in_progress || x == status::proposal_queue_full || x == status::transfer_in_progress;
}

} // namespace

keyed_cluster::keyed_cluster(const testing::cluster_options& options, machine_kind kind)
  : test_cluster{[this, kind](caf::actor_system& in, std::size_t number) {
                   watches.at(number - 1)->exports_under_writes = kind == divisible_under_writes;
                   auto made = spawn_keyed_store(in, disks.at(number - 1), watches.at(number - 1));
                   return kind != indivisible ? machine_handle{made} : machine_handle{full_state_machine{made}};
                 },
                 options} {
  for (std::size_t i = 0; i < options.nodes; ++i) {
    disks.push_back(std::make_shared<keyed_disk>());
    watches.push_back(std::make_shared<keyed_watch>());
  }
  start_all();
  for (std::uint64_t i = 1; i <= options.partitions; ++i)
    leader_of(partition_id{i});
}

/// The receiver of maps may have ended already.
keyed_cluster::~keyed_cluster() {
  if (!watcher_)
    return;
  caf::anon_send_exit(watcher_, caf::exit_reason::kill);
  watcher_ = event_listener{};
  scheduler.settle();
}

// -- members --------------------------------------------------------------------------------------------------------

std::size_t keyed_cluster::add_node() {
  disks.push_back(std::make_shared<keyed_disk>());
  watches.push_back(std::make_shared<keyed_watch>());
  return cluster::add_node();
}

membership keyed_cluster::members_of(std::size_t number) {
  return respond(number, get_membership{});
}

cluster_roster keyed_cluster::roster() {
  cluster_roster latest;
  for (auto i : up())
    if (auto x = members_of(i).roster; x.version > latest.version)
      latest = std::move(x);
  return latest;
}

bool keyed_cluster::wait_for_voters(const std::vector<std::size_t>& numbers) {
  std::vector<raft_id> wanted;
  for (auto i : numbers)
    wanted.emplace_back(i);
  auto knows = [&](std::size_t i) {
    auto known = members_of(i).roster;
    return known.in_role(member_role::voter) == wanted && known.members.size() == wanted.size();
  };
  // A leader follows exactly the other members of its group.
  auto follows = [&](const partition_status& x, const partition_map& map) {
    std::vector<raft_id> group;
    for (const auto& peer : x.peers)
      group.push_back(peer.peer);
    std::ranges::sort(group); // the group sorts by disk
    const auto* known = map.find(x.partition);
    const auto& all = known != nullptr && known->placement.is_placed() ? known->placement.replicas : wanted;
    return group.size() + 1 == all.size() && std::ranges::includes(all, group);
  };
  auto is_reached = [&] {
    if (!std::ranges::all_of(numbers, knows))
      return false;
    std::size_t led = 0;
    const auto latest = map();
    for (auto i : numbers)
      for (const auto& x : respond(i, get_status{}).partitions)
        if (x.role == raft_role::leader && !follows(x, latest))
          return false;
        else if (x.role == raft_role::leader)
          ++led;
    auto all = latest.partitions;
    std::erase_if(all, [](const partition_info& x) { return x.state == partition_state::removed; });
    return led == all.size() + 1;
  };
  return run(is_reached, 60s);
}

// -- the map ------------------------------------------------------------------------------------------------------

partition_map keyed_cluster::map_of(std::size_t number) {
  return respond(number, get_partition_map{});
}

partition_map keyed_cluster::map() {
  partition_map latest;
  for (auto i : up())
    if (auto x = map_of(i); x.version > latest.version)
      latest = std::move(x);
  return latest;
}

/// Returns when the change is accepted, so that tests can disturb the operation.
change_result keyed_cluster::change(change_partitions what, std::size_t number) {
  what.wait = false;
  for (auto tries = 0; tries < 200; ++tries) {
    auto running = up();
    auto to = number != 0 ? number : running[static_cast<std::size_t>(tries) % running.size()];
    auto response = ask<change_result>(node(to), what);
    run([&] { return response->done(); }, 1min);
    require(response->value.has_value(), "a change of the map is answered");
    if (!is_transient(response->value->code))
      return *response->value;
    scheduler.run_for(50ms);
  }
  throw testing::cluster_failure{"a change of the map was not accepted in two hundred tries"};
}

change_result keyed_cluster::change_and_await(const change_partitions& what) {
  auto begun = change(what);
  return begun.code == status::success && begun.operation ? await_end(begun.operation) : begun;
}

change_result keyed_cluster::await_end(operation_id id) {
  auto is_ended = [id](const partition_map& x) {
    const auto* found = x.find(id);
    return found != nullptr && is_over(found->phase);
  };
  require(wait_for_map(is_ended), "operation " + to_string(id) + " ends");
  return change(await_operation(id));
}

bool keyed_cluster::wait_for_map(const std::function<bool(const partition_map&)>& condition) {
  for (auto waited = 0ms; waited < 2min; waited += 20ms) {
    if (condition(map()))
      return true;
    run([] { return false; }, 20ms);
  }
  return false;
}

void keyed_cluster::watch_maps(std::function<void(const partition_map&)> note) {
  watcher_ = system->spawn([note](event_listener::pointer) -> event_listener::behavior_type {
    return {[](const restore_started&) {},
            [](const restore_finished&) {},
            [](const replication_error&) {},
            [](const leader_changed&) {},
            [](const partition_failed&) {},
            [](const disk_stalled&) {},
            [note](const partition_map_changed& y) { note(*y.map); },
            [](const join_progress&) {}};
  });
  for (auto i : up())
    watch_maps_of(i);
}

void keyed_cluster::watch_maps_of(std::size_t number) {
  caf::anon_send(node(number), subscribe{watcher_});
}

// -- writes -------------------------------------------------------------------------------------------------------

propose keyed_cluster::request_for(const std::string& key, const std::string& word, std::uint64_t client) {
  propose x{{}, "put", bytes::copy(key + "=" + word)};
  x.key = key;
  x.client = client_id{client};
  x.sequence = kommander::test::sequence_of(1);
  return x;
}

void keyed_cluster::put(const std::string& key, const std::string& word) {
  auto request = request_for(key, word, ++last_client_);
  auto may_be_applied = false;
  for (auto tries = 0; tries < 1000; ++tries) {
    if (const auto known = map(); const auto* owner = known.route(request.key.hash())) {
      request.partition = owner->id;
      auto running = up();
      for (auto i : running) {
        auto response = ask<propose_result>(node(i), request);
        scheduler.run_until([&] { return response->done(); }, 1min);
        if (response->value && response->value->code == status::success) {
          words_of_[key].push_back(word);
          words_.insert(word);
          return;
        }
        // Keys that move without their sessions raise the partition's floor.
        auto code = response->value ? response->value->code : status::proposal_timeout;
        if (code == status::session_expired && !may_be_applied)
          request.sequence = response->value->first_sequence;
        else if (outcome(code) != proposal_outcome::not_applied)
          may_be_applied = true;
      }
    }
    scheduler.run_for(20ms);
  }
  throw testing::cluster_failure{"\"" + key + "=" + word + "\" was not acknowledged in a thousand tries"};
}

void keyed_cluster::begin_writer(const std::string& name) {
  auto& x = writers_.emplace_back(std::make_unique<writer>());
  x->name = name;
  pump(*x);
}

/// A rejected or unknown write is retried at the next node. The session ensures that it is applied once.
void keyed_cluster::pump(writer& x) {
  if (x.response && !x.response->done())
    return;
  if (x.response && x.response->value && x.response->value->code == status::success) {
    words_of_[x.key].push_back(x.word);
    words_.insert(x.word);
    x.word.clear();
  }
  if (x.word.empty()) {
    x.response.reset();
    if (ending_)
      return;
    x.word = x.name + "-" + std::to_string(++x.next);
    x.key = x.name + std::to_string(x.next % 17) + "/k";
    x.request = request_for(x.key, x.word, ++last_client_);
  }
  auto running = up();
  if (running.empty())
    return;
  // An old map is sufficient, because a partition rejects keys that it does not own.
  auto to = running[++x.tries % running.size()];
  auto response = std::make_shared<testing::pending<propose_result>>();
  x.response = response;
  auto receiver = node(to);
  auto asked = ask<partition_map>(receiver, get_partition_map{});
  scheduler.run_until([&] { return asked->done(); }, 1s);
  const auto* owner = asked->value ? asked->value->route(x.request.key.hash()) : nullptr;
  if (owner == nullptr) {
    response->error = caf::make_error(caf::sec::runtime_error);
    return;
  }
  x.request.partition = owner->id;
  x.response = ask<propose_result>(receiver, x.request);
}

/// Writers continue meanwhile. Virtual time must pass between their requests.
bool keyed_cluster::run(const std::function<bool()>& condition, std::chrono::milliseconds limit) {
  for (auto waited = 0ms; waited < limit; waited += 5ms) {
    pump_all();
    if (scheduler.run_until(condition, 5ms))
      return true;
  }
  return false;
}

void keyed_cluster::pump_all() {
  for (auto& x : writers_)
    pump(*x);
}

void keyed_cluster::end_writers() {
  ending_ = true;
  for (auto waited = 0ms; waited < 2min; waited += 5ms) {
    pump_all();
    if (std::ranges::all_of(writers_, [](const auto& x) { return x->word.empty(); })) {
      writers_.clear();
      ending_ = false;
      return;
    }
    scheduler.run_for(5ms);
  }
  std::string reasons;
  for (const auto& x : writers_)
    if (x->response && x->response->value)
      reasons += ": " + x->response->value->reason;
  throw testing::cluster_failure{"a write was not acknowledged in two minutes" + reasons};
}

// -- checks -------------------------------------------------------------------------------------------------------

std::vector<std::size_t> keyed_cluster::hosts_of(const partition_info& x) const {
  auto result = up();
  std::erase_if(result, [&](std::size_t i) { return !x.placement.hosts(raft_id{i}); });
  return result;
}

std::string keyed_cluster::difference() {
  const auto known = map();
  for (const auto& x : known.operations)
    if (!is_over(x.phase))
      return "operation " + to_string(x.id) + " goes on: " + std::string{to_string(x.phase)};
  for (auto i : up())
    if (map_of(i) != known)
      return "node " + std::to_string(i) + " has another map";
  for (const auto& x : known.partitions) {
    if (x.state == partition_state::removed)
      continue;
    auto hosts = hosts_of(x);
    if (hosts.empty())
      return "no running node has partition " + to_string(x.id);
    auto first = hosts.front();
    for (auto i : hosts)
      for (const auto& [left, right] : {std::pair{first, i}, std::pair{i, first}})
        for (const auto& [key, words] : disks[left - 1]->states[x.id].keys)
          if (const auto& others = disks[right - 1]->states[x.id].keys;
              !others.contains(key) || others.at(key) != words)
            return "nodes " + std::to_string(first) + " and " + std::to_string(i) + " differ in partition "
                   + to_string(x.id) + ": node " + std::to_string(left) + " has " + std::to_string(words.size())
                   + " words under " + key + ", the other "
                   + (others.contains(key) ? std::to_string(others.at(key).size()) : "none");
  }
  return {};
}

void keyed_cluster::check() {
  for (auto waited = 0ms; waited < 2min && !difference().empty(); waited += 50ms)
    scheduler.run_for(50ms);
  if (auto wrong = difference(); !wrong.empty())
    throw testing::cluster_failure{wrong};
  const auto known = map();
  for (const auto& [key, words] : words_of_) {
    const auto* owner = known.route(route_key(key));
    require(owner != nullptr, key + " has an owner");
    auto held = disks[hosts_of(*owner).front() - 1]->states[owner->id].keys[key];
    for (const auto& word : words)
      require(std::ranges::count(held, word) == 1, "\"" + key + "=" + word + "\" stands "
                                                     + std::to_string(std::ranges::count(held, word))
                                                     + " times in partition " + to_string(owner->id));
  }
  for (const auto& x : known.partitions)
    if (x.routed && x.state != partition_state::removed)
      for (const auto& [key, words] : disks[hosts_of(x).front() - 1]->states[x.id].keys)
        require(words.empty() || x.range.contains(route_key(key)),
                key + " does not belong to partition " + to_string(x.id));
}

} // namespace cluster_test
