#include "kommander/testing/cluster.hpp"
#include "actors/common/strings.hpp"
#include "kommander/testing/in_process_network.hpp"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <span>
#include <type_traits>
#include <utility>

#include <caf/actor_registry.hpp>

#include "actors/caf/virtual_time.hpp"
#include "actors/common/times.hpp"

using namespace std::chrono_literals;

namespace kommander::testing {

namespace {

struct client_task {
  std::function<void(caf::event_based_actor*)> run;
};

/// In virtual time.
constexpr auto poll_interval = 50ms;

/// The results of one node's state machine, across restarts.
struct result_history {
  struct recorded_result {
    hlc_timestamp ticket; ///< After a recovery, another entry may have the same index.
    std::string text;
  };

  std::map<partition_id, std::map<log_index, recorded_result>> by_partition;
  std::map<partition_id, std::string> changed; ///< First entry whose result differed after a restart.

  void add(partition_id partition, std::span<const entry> entries, const std::vector<entry_result>& results) {
    std::map<log_index, std::string> texts;
    for (const auto& each : results)
      if (each.rejected || !each.response.empty())
        texts.try_emplace(each.index, (each.rejected ? "the rejection \"" : "the response \"")
                                        + std::string{each.response.view()} + "\"");
    for (const auto& each : entries) {
      recorded_result now{each.time, std::move(texts[each.index])};
      auto& before = by_partition[partition].try_emplace(each.index, now).first->second;
      if (before.ticket == now.ticket && before.text != now.text)
        changed.try_emplace(partition, "entry " + to_string(each.index) + " of partition " + to_string(partition)
                                         + " has got " + format_result(before) + ", and after a restart "
                                         + format_result(now));
      before = std::move(now);
    }
  }

  static std::string format_result(const recorded_result& result) {
    return result.text.empty() ? "an empty response" : result.text.substr(0, 200);
  }
};

constexpr const char* determinism_rule =
  "A state machine may depend on nothing but the entries: no clock, no random numbers. New rules need a new version";

/// Unset if the node has stopped itself, as it does when it learns that its release is too old.
template <class Response, class Request>
std::optional<Response> ask_if_running(cluster& nodes, std::size_t number, Request request) {
  if (!nodes.is_up(number))
    return std::nullopt;
  auto response = nodes.ask<Response>(nodes.node(number), std::move(request));
  nodes.scheduler.run_until([&] { return response->done(); }, 1min);
  return response->value;
}

} // namespace

} // namespace kommander::testing

KOMMANDER_LOCAL_MESSAGE(20'440, kommander::testing::client_task)

namespace kommander::testing {

/// The entries that a state machine has applied or rejected since its node started.
struct cluster::apply_history {
  struct applied_entry {
    log_index index;
    std::string type;
    bytes payload;

    friend bool operator==(const applied_entry&, const applied_entry&) = default;
  };

  std::map<partition_id, std::vector<applied_entry>> log;
  std::map<partition_id, log_index> base_index; ///< Index of the initial or imported state.
  std::shared_ptr<result_history> results = std::make_shared<result_history>();

  void begin(partition_id partition, log_index after) {
    base_index[partition] = after;
    log[partition].clear();
  }

  /// Returns the entries after `index`.
  std::vector<applied_entry> after(partition_id partition, log_index index) {
    auto result = log[partition];
    std::erase_if(result, [index](const applied_entry& each) { return each.index <= index; });
    return result;
  }

  void add(partition_id partition, std::span<const entry> entries) {
    for (const auto& each : entries)
      log[partition].push_back({each.index, each.type, each.payload});
  }

  void add_results(partition_id partition, std::span<const entry> entries, const applied& reply) {
    while (!entries.empty() && entries.front().index <= base_index[partition]) // superseded by an import
      entries = entries.subspan(1);
    results->add(partition, entries, reply.results);
  }

  bool holds(partition_id partition, log_index index, const std::string& payload) {
    if (index <= base_index[partition])
      return true;
    const auto& all = log[partition];
    auto found = std::ranges::lower_bound(all, index, {}, &applied_entry::index);
    return found != all.end() && found->index == index && found->payload.view() == payload;
  }
};

struct cluster::slot {
  wal_factory log;
  raft_actor handle;
  std::shared_ptr<bool> is_running = std::make_shared<bool>(false); ///< Also cleared by a `stop` request.
  bool joins = false;      ///< True if the node is not one of the initial members.
  bool read_only = false;  ///< True if the node has the setting `read_only`.
  std::uint32_t disks = 0; ///< Number of disk replacements.
  bool was_member = false; ///< True once a roster has listed its current disk.
  std::shared_ptr<apply_history> history = std::make_shared<apply_history>();
  caf::actor_addr full_machine = {};      ///< Weak reference, if it is a `full_state_machine`.
  caf::actor_addr divisible_machine = {}; ///< Weak reference, if it is a `divisible_state_machine`.
};

namespace {

/// Sends requests on behalf of the test.
caf::behavior client(caf::event_based_actor* self) {
  return {
    [=](const client_task& task) { task.run(self); },
  };
}

// -- recorder: stands between a node and the application's state machine, and records the entries ------------------

template <class Message, class Self, class Machine>
auto delegate_to(Self* self, Machine inner) {
  return [=](const Message& message) { return self->delegate(inner, message); };
}

template <class Message, class Self, class Machine>
auto forward_to(Self* self, Machine inner) {
  return [=](const Message& message) { self->send(inner, message); };
}

/// Calls `observe` with each request and its reply, or null for an error. Exceptions are not reported.
template <class Message, class Reply, class Self, class Machine, class Observer>
auto intercept(Self* self, Machine inner, Observer observe) {
  return [=](const Message& message) {
    auto promise = self->template make_response_promise<Reply>();
    self->request(inner, caf::infinite, message)
      .then(
        [=](const Reply& reply) mutable {
          observe(message, &reply);
          promise.deliver(reply);
        },
        [=](caf::error& error) mutable {
          if (!cafx::exception_message(error))
            observe(message, nullptr);
          promise.deliver(std::move(error));
        });
    return promise;
  };
}

/// Recording restarts from the state machine's durable state, and after each import.
template <class Machine, class History>
typename Machine::behavior_type recorder(typename Machine::pointer self, std::shared_ptr<History> to,
                                         const Machine& inner) {
  cafx::use_library_handlers(self);
  self->link_to(inner);
  auto on_apply = [=](const apply_entries& message, const applied* reply) {
    auto rest = std::min(reply != nullptr && reply->stop ? reply->stop->rest.size() : 0, message.entries.size());
    auto handled = std::span{message.entries}.first(message.entries.size() - rest);
    to->add(message.partition, handled);
    if (reply != nullptr)
      to->add_results(message.partition, handled, *reply);
  };
  auto on_start = [=](const get_durable_index& query, const durable_state* state) {
    to->begin(query.partition, state != nullptr ? state->index : log_index{});
  };
  auto on_import = [=](const import_state& part, const import_result* result) {
    if (result != nullptr && result->ok && part.last)
      to->begin(part.partition, part.index);
  };
  auto on_drop = [=](const drop_partition& message) {
    to->results->by_partition.erase(message.partition);
    to->results->changed.erase(message.partition);
    self->send(caf::actor_cast<full_state_machine>(inner), message);
  };
  if constexpr (std::is_same_v<Machine, state_machine>)
    return {intercept<apply_entries, applied>(self, inner, on_apply), delegate_to<machine_query>(self, inner)};
  else if constexpr (std::is_same_v<Machine, full_state_machine>)
    return {intercept<apply_entries, applied>(self, inner, on_apply),
            delegate_to<machine_query>(self, inner),
            on_drop,
            intercept<get_durable_index, durable_state>(self, inner, on_start),
            delegate_to<export_state>(self, inner),
            forward_to<end_export>(self, inner),
            intercept<import_state, import_result>(self, inner, on_import),
            forward_to<abort_import>(self, inner)};
  else
    return {intercept<apply_entries, applied>(self, inner, on_apply),
            delegate_to<machine_query>(self, inner),
            on_drop,
            intercept<get_durable_index, durable_state>(self, inner, on_start),
            delegate_to<export_state>(self, inner),
            forward_to<end_export>(self, inner),
            intercept<import_state, import_result>(self, inner, on_import),
            forward_to<abort_import>(self, inner),
            delegate_to<export_range>(self, inner),
            delegate_to<import_range>(self, inner),
            delegate_to<drop_range>(self, inner)};
}

template <class History>
machine_handle record(caf::actor_system& system, std::shared_ptr<History> to, const machine_handle& inner) {
  machine_handle result;
  if (!inner.plain)
    return result; // `spawn_raft` reports this
  if (inner.divisible)
    result = system.spawn(recorder<divisible_state_machine, History>, std::move(to), inner.divisible);
  else if (inner.full)
    result = system.spawn(recorder<full_state_machine, History>, std::move(to), inner.full);
  else
    result = system.spawn(recorder<state_machine, History>, std::move(to), inner.plain);
  result.name = inner.name;
  result.version = inner.version;
  result.may_use_reserve = inner.may_use_reserve;
  result.store = inner.store;
  return result;
}

// -- exports --------------------------------------------------------------------------------------------------------

/// An export session that no node uses. One suffices, because the kit runs one export at a time.
constexpr std::uint64_t kit_session = std::uint64_t{1} << 61;

constexpr std::size_t kit_part_bytes = std::size_t{1} << 20;

struct exported_state {
  std::string data;
  std::uint64_t digest = 0;
};

/// Returns nothing if the state machine has terminated, rejects the export or does not respond.
template <class Machine, class Request>
std::optional<exported_state> export_of(cluster& nodes, const caf::actor_addr& address, partition_id partition,
                                        Request request) {
  auto machine = caf::actor_cast<Machine>(address);
  if (!machine)
    return std::nullopt;
  std::optional<exported_state> all{std::in_place};
  for (auto last = false; !last;) {
    auto open = nodes.ask<state_chunk>(machine, request);
    nodes.scheduler.run_until([&] { return open->done(); }, 10s);
    if (!open->value) {
      all.reset();
      break;
    }
    all->data += open->value->data.view();
    all->digest += open->value->digest;
    request.cursor = open->value->cursor;
    last = open->value->last;
    cluster::require(last || !request.cursor.empty(), "each exported part but the last one has a cursor");
  }
  caf::anon_send(machine, end_export{partition, kit_session});
  nodes.scheduler.settle();
  return all;
}

std::optional<exported_state> export_keys(cluster& nodes, const caf::actor_addr& machine, partition_id partition,
                                          hash_range keys) {
  moving_state what{{}, partition, {}, true, keys, false};
  return export_of<divisible_state_machine>(nodes, machine, partition,
                                            export_range{what, kit_session, {}, kit_part_bytes});
}

/// Each machine has booted at another time, and its monotonic clock drifts. The wall clocks are right, so that the log clock
/// keeps the virtual time.
clock_source simulated_clocks(std::size_t number, time_span wall_offset) {
  return [machine = static_cast<time_span::rep>(number), wall_offset](time_point now) {
    auto time = now.time_since_epoch();
    auto uptime = machine * (24h + 333us);
    auto drift = machine * (time / 50'000);
    return clock_readings{.monotonic = time + uptime + drift, .wall = time + wall_offset};
  };
}

/// A temporary directory for the snapshots of all nodes.
class scratch_directory {
public:
  scratch_directory() {
    if (::mkdtemp(path_.data()) == nullptr)
      throw cluster_failure{"cannot create the directory " + path_
                            + " for the snapshots: set TMPDIR to a writable one"};
  }

  scratch_directory(const scratch_directory&) = delete;

  ~scratch_directory() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }

  [[nodiscard]] std::string of_disk(std::size_t node, std::uint32_t disk) const {
    return path_ + "/" + std::to_string(node) + "." + std::to_string(disk);
  }

private:
  std::string path_ = (std::filesystem::temp_directory_path() / "kommander-snapshots-XXXXXX").string();
};

void require_down(const cluster& nodes, std::size_t number) {
  if (nodes.is_up(number))
    throw cluster_failure{"node " + std::to_string(number) + " runs: stop or crash it first"};
}

caf::actor_system_config& prepare(caf::actor_system_config& config, const cluster_options& options) {
  setup(config);
  use_virtual_time(config);
  if (options.setup)
    options.setup(config);
  return config;
}

} // namespace

// -- construction -------------------------------------------------------------------------------------------------

cluster::cluster(machine_factory machines, cluster_options options)
  : system{std::make_unique<caf::actor_system>(prepare(config_, options))},
    network{in_process_network::make(options.seed)},
    machines_{std::move(machines)},
    options_{std::move(options)},
    client_{system->spawn(client)},
    wall_clock_offset_{std::chrono::milliseconds{wall_milliseconds()}
                       - local_time(system->clock().now()).time_since_epoch()},
    scheduler{*system, options_.seed} {
  while (slots_.size() < options_.nodes)
    slot_of(add_node()).joins = false;
}

cluster::cluster(const class_machine& machine, cluster_options options)
  : cluster{
    [this, machine, files = std::make_shared<scratch_directory>()](caf::actor_system& home, std::size_t number) {
      scheduler.settle(); // the actors of a stopped node release its directory
      auto spawned = machine.spawn(home, files->of_disk(number, slot_of(number).disks));
      if (!spawned)
        throw cluster_failure{spawned.error().message};
      return *std::move(spawned);
    },
    std::move(options)} {}

cluster::~cluster() {
  end();
}

void cluster::end() {
  if (!system)
    return;
  for (auto& own : slots_) {
    caf::anon_send_exit(std::exchange(own->handle, {}), caf::exit_reason::kill);
    own->full_machine = own->divisible_machine = caf::actor_addr{};
  }
  caf::anon_send_exit(std::exchange(client_, {}), caf::exit_reason::kill);
  scheduler.settle();
  // An actor that waits for a retry ends only after its timer, and the system's destructor would wait for it forever.
  scheduler.run_until([this] { return system->registry().running() == 0; }, 1min);
  system.reset();
}

// -- nodes --------------------------------------------------------------------------------------------------------

const cluster::slot& cluster::slot_of(std::size_t number) const {
  if (number == 0 || number > slots_.size())
    throw cluster_failure{"there is no node " + std::to_string(number) + "; the nodes are 1 to "
                          + std::to_string(slots_.size())};
  return *slots_[number - 1];
}

cluster::slot& cluster::slot_of(std::size_t number) {
  return const_cast<slot&>(std::as_const(*this).slot_of(number));
}

raft_id cluster::id_of(std::size_t number) const {
  std::ignore = slot_of(number); // throws for an unknown number
  return raft_id{number};
}

raft_config cluster::config_of(node_number number) const {
  raft_config config;
  config.node_name = "n" + std::to_string(number);
  config.node_id = number;
  config.initial_partitions = options_.partitions;
  config.heartbeat_interval = 100ms;
  config.check_leader_interval = 50ms;
  config.start_election_timeout = 400ms;
  config.ping_interval = 200ms;
  config.ping_timeout = 100ms;
  config.suspicion_timeout = 1s;
  config.gossip_interval = 1s;
  config.end_election_timeout = 800ms;
  config.proposal_timeout = 3s;
  config.election_seed = options_.seed;
  config.detached_wal_actors = false;
  config.port = static_cast<std::uint16_t>(7000 + number);
  config.disk_number = slot_of(number).disks;
  config.enable_leader_balancer = false; // only elections move leaders
  config.read_only = slot_of(number).read_only;
  config.log_level = "off";
  if (options_.adjust)
    options_.adjust(config);
  return config;
}

std::chrono::sys_time<std::chrono::milliseconds> cluster::time() {
  auto since_1970 = local_time(system->clock().now()).time_since_epoch() + wall_clock_offset_;
  return std::chrono::sys_time<std::chrono::milliseconds>{std::chrono::floor<std::chrono::milliseconds>(since_1970)};
}

raft_parts cluster::parts_of(node_number number) const {
  raft_parts parts;
  parts.wal = slot_of(number).log;
  parts.clocks = simulated_clocks(number, wall_clock_offset_);
  parts.transport = in_process_transport(network);
  auto joins = slot_of(number).joins;
  for (std::size_t i = 1; i <= slots_.size(); ++i)
    if (joins ? i != number && (is_up(i) || up().empty()) : !slot_of(i).joins) {
      parts.bootstrap.members.push_back({raft_id{i}, {"127.0.0.1", static_cast<std::uint16_t>(7000 + i)}});
      parts.bootstrap.names.emplace(raft_id{i}, "n" + std::to_string(i));
    }
  parts.bootstrap.join = joins;
  return parts;
}

failure_or<raft_actor> cluster::start(node_number number) {
  auto& own = slot_of(number);
  require_down(*this, number);
  auto inner = machines_(*system, number);
  if (virtual_time::is_detached(caf::actor_cast<caf::strong_actor_ptr>(inner.plain))) {
    caf::anon_send_exit(inner.plain, caf::exit_reason::kill);
    return invalid_argument(
      "the state machine is a detached actor, but its thread does not follow virtual time: spawn it "
      "without caf::detached");
  }
  own.history = std::make_shared<apply_history>(apply_history{{}, {}, own.history->results});
  auto machine = record(*system, own.history, std::exchange(inner, {}));
  own.full_machine = machine.full.address();
  own.divisible_machine = machine.divisible.address();
  auto parts = parts_of(number);
  if (options_.complete)
    options_.complete(parts, number);
  auto started = spawn_raft(*system, config_of(number), std::move(parts), machine);
  if (!started)
    return started;
  own.handle = *started;
  own.is_running = std::make_shared<bool>(true);
  own.handle->attach_functor([is_running = own.is_running, recording = machine.plain.address()] {
    *is_running = false;
    caf::anon_send_exit(recording, caf::exit_reason::unreachable); // it may wait for a state machine that hangs
  });
  if (options_.started)
    options_.started(*started, number);
  return started;
}

void cluster::start_all() {
  refresh_map();
  for (std::size_t i = 1; i <= slots_.size(); ++i) {
    if (is_up(i) || has_left(i))
      continue;
    auto started = start(i);
    require(started.ok(), "node " + std::to_string(i) + " starts: " + (started ? "" : started.error().message));
  }
  auto is_ready = [this](std::size_t i) {
    auto knows_leader = [](const partition_status& partition) { return static_cast<bool>(partition.leader.id); };
    return await(ask<partition_map>(node(i), get_partition_map{})).version != map_version{}
           && std::ranges::all_of(await(ask<node_status>(node(i), get_status{})).partitions, knows_leader);
  };
  for (auto waited = 0ms; waited < 30s && !std::ranges::all_of(up(), is_ready); waited += poll_interval)
    scheduler.run_for(poll_interval);
}

void cluster::wait_until(const std::function<bool()>& condition, const std::string& what, std::chrono::seconds limit) {
  for (auto end = now() + limit; !condition(); scheduler.run_for(poll_interval))
    require(now() < end, what);
}

std::size_t cluster::add_node() {
  auto& own = *slots_.emplace_back(std::make_unique<slot>());
  own.joins = true;
  own.log = options_.log ? options_.log(slots_.size()) : memory_wal();
  return slots_.size();
}

std::size_t cluster::join_read_only_node() {
  auto number = add_node();
  slot_of(number).read_only = true;
  auto name = "node " + std::to_string(number);
  auto started = start(number);
  require(started.ok(), name + " starts: " + (started ? "" : started.error().message));
  auto joined = await(ask<operation_result>(node(number), wait_for_join{}));
  require(joined.code == status::success, name + " joins: " + joined.reason);
  return number;
}

operation_result cluster::stop(node_number number) {
  if (!is_up(number))
    throw cluster_failure{"node " + std::to_string(number) + " is not running, so it cannot stop"};
  auto response = await(ask<operation_result>(node(number), kommander::stop{}));
  slot_of(number).handle = raft_actor{};
  return response;
}

void cluster::crash(node_number number) {
  caf::anon_send_exit(std::exchange(slot_of(number).handle, {}), caf::exit_reason::kill);
  scheduler.settle();
}

bool cluster::is_up(node_number number) const {
  return slot_of(number).handle && *slot_of(number).is_running;
}

std::vector<std::size_t> cluster::up() const {
  std::vector<std::size_t> result;
  for (std::size_t i = 1; i <= slots_.size(); ++i)
    if (is_up(i))
      result.push_back(i);
  return result;
}

raft_actor cluster::node(node_number number) const {
  return is_up(number) ? slot_of(number).handle : raft_actor{};
}

void cluster::set_log(node_number number, wal_factory log) {
  slot_of(number).log = std::move(log);
}

void cluster::replace_disk(node_number number, wal_factory log) {
  require_down(*this, number);
  auto& own = slot_of(number);
  own.log = std::move(log);
  own.joins = true;
  ++own.disks;
  own.was_member = false;
  own.history = std::make_shared<apply_history>();
}

// -- requests -----------------------------------------------------------------------------------------------------

void cluster::send_async(caf::strong_actor_ptr receiver, caf::message request,
                         kommander::cafx::response_handler on_response) {
  caf::anon_send(client_, client_task{[=](caf::event_based_actor* self) {
                   kommander::detail::send_request(*self, receiver, request, on_response);
                 }});
}

pending_ptr<propose_result> cluster::propose_async(node_number number, partition_id partition, std::string type,
                                                   std::string payload,
                                                   std::function<void(const propose_result&)> on_response,
                                                   request_key key) {
  auto response = std::make_shared<pending<propose_result>>();
  auto to = slot_of(number).handle;
  propose message{partition, std::move(type), {bytes::copy(payload)}};
  message.forward = false;
  message.key = key;
  send_async(caf::actor_cast<caf::strong_actor_ptr>(to), caf::make_message(std::move(message)),
             [=, this](cafx::message_content* received, const caf::error& error) {
               if (received == nullptr) {
                 response->error = error;
                 return;
               }
               auto result = cafx::take<propose_result>(*received).value();
               if (result.code == status::success || result.code == status::rejected)
                 acknowledged_.push_back({partition, result.index, payload});
               if (on_response)
                 on_response(result);
               response->value = std::move(result);
             });
  return response;
}

std::size_t cluster::leader_of(partition_id partition) {
  for (auto waited = 0ms; waited < 1min; waited += poll_interval) {
    auto majority = replicas_of(partition) / 2 + 1;
    auto hosts = hosts_of(partition);
    std::erase_if(hosts, [this](std::size_t i) { return slot_of(i).read_only; });
    for (auto i : hosts) {
      auto known = ask_if_running<leader_result>(*this, i, is_leader{partition});
      if (!known || known->code != status::success)
        continue;
      // An isolated leader may not know its successor yet.
      auto agrees = [&](std::size_t j) {
        auto other = ask_if_running<leader_result>(*this, j, get_leader{partition});
        return other && other->leader.id == raft_id{i} && other->term == known->term;
      };
      if (static_cast<std::size_t>(std::ranges::count_if(hosts, agrees)) >= majority)
        return i;
    }
    scheduler.run_for(poll_interval);
  }
  auto problem = "partition " + to_string(partition) + " has had no leader for a minute; ";
  for (auto i : hosts_of(partition))
    if (auto known = await(ask<partition_status>(node(i), get_partition_status{partition}));
        known.code == status::success && !known.failure.empty())
      throw cluster_failure{problem + "on node " + std::to_string(i) + ", " + known.failure};
  throw cluster_failure{problem + "it needs " + std::to_string(replicas_of(partition) / 2 + 1) + " of "
                        + std::to_string(replicas_of(partition))
                        + " voters, and the nodes that are up are: " + numbers_up()};
}

void cluster::move_leader(partition_id partition, node_number to) {
  auto problem = "node " + std::to_string(to) + " cannot lead partition " + to_string(partition) + ": ";
  if (!is_up(to))
    throw cluster_failure{problem + "the node is not running; start it first"};
  if (slot_of(to).read_only)
    throw cluster_failure{problem + "a read-only member never leads; name a voter"};
  if (!std::ranges::contains(live_partitions(), partition))
    throw cluster_failure{problem + "the partition does not exist"};
  std::string cause;
  for (auto end = now() + 1min;; scheduler.run_for(poll_interval)) {
    auto leader = leader_of(partition);
    if (leader == to)
      return;
    if (now() >= end && !cause.empty())
      throw cluster_failure{problem + cause};
    if (!std::ranges::contains(hosts_of(partition), std::size_t{to})) {
      cause = "the node has no replica of it; name a node that has one, or raise the replication factor";
      continue;
    }
    auto moved = await(ask<operation_result>(node(leader), transfer_leadership{partition, id_of(to)}));
    cause = moved.code != status::success ? moved.reason : "the node loses the leadership after each transfer";
  }
}

propose_result cluster::propose_with_retry(request_key key, const std::string& type, const std::string& payload) {
  wait_until([&] { return refresh_map(), map_.route(key.hash()) != nullptr; },
             "a partition owns the key of \"" + payload + "\"");
  return propose_with_retry(map_.route(key.hash())->id, type, payload, key);
}

propose_result cluster::propose_with_retry(partition_id partition, const std::string& type, const std::string& payload,
                                           request_key key) {
  constexpr auto tries_max = 1000;
  for (auto tries = 1;; ++tries) {
    auto response = await(propose_async(leader_of(partition), partition, type, payload, {}, key));
    if (response.code == status::success)
      return response;
    if (response.code == status::partition_moved && key && (refresh_map(), map_.route(key.hash()) != nullptr))
      partition = map_.route(key.hash())->id;
    if (tries == tries_max || retry_of(response.code) == retry::never)
      throw cluster_failure{"\"" + payload + "\" was not acknowledged in " + std::to_string(tries)
                            + " tries; the last response was " + std::string{to_string(response.code)} + ": "
                            + response.reason};
    scheduler.run_for(poll_interval);
  }
}

// -- checks -------------------------------------------------------------------------------------------------------

void cluster::require(bool condition, const std::string& what) {
  if (!condition)
    throw cluster_failure{"requirement not met: " + what};
}

/// Fetches the newest map and roster from the running nodes.
void cluster::refresh_map() {
  for (auto i : up()) {
    auto map = ask_if_running<partition_map>(*this, i, get_partition_map{}).value_or(partition_map{});
    if (map.roster.version > roster_.version)
      roster_ = map.roster;
    for (std::size_t number = 1; number <= slots_.size(); ++number)
      slot_of(number).was_member = slot_of(number).was_member || map.roster.find(raft_id{number}) != nullptr;
    if (map.version > map_.version)
      map_ = std::move(map);
  }
}

/// True if the node is no longer a member. It may still run.
bool cluster::has_left(std::size_t number) const {
  return slot_of(number).was_member && roster_.find(raft_id{number}) == nullptr;
}

std::string cluster::numbers_up() const {
  auto result = join_with(up(), ", ", [](auto i) { return std::to_string(i); });
  return result.empty() ? "none" : result;
}

/// Returns the existing partitions, ascending.
std::vector<partition_id> cluster::live_partitions() {
  refresh_map();
  std::vector<partition_id> result{partition_id{}};
  for (const auto& partition : map_.partitions)
    if (partition.state != partition_state::removed)
      result.push_back(partition.id);
  for (std::uint64_t i = 1; i <= options_.partitions && !map_.version; ++i)
    result.push_back(partition_id{i});
  return result;
}

/// Returns the number of voters of a partition.
std::size_t cluster::replicas_of(partition_id partition) {
  refresh_map();
  const auto* known = map_.find(partition);
  if (known != nullptr && known->placement.is_placed())
    return known->placement.replicas.size();
  if (roster_.version)
    return roster_.in_role(member_role::voter).size();
  return static_cast<std::size_t>(std::ranges::count_if(slots_, [](const auto& each) { return !each->joins; }));
}

/// Returns the running nodes with a replica.
std::vector<std::size_t> cluster::hosts_of(partition_id partition) const {
  auto result = up();
  std::erase_if(result, [&](std::size_t i) { return has_left(i); });
  if (const auto* known = map_.find(partition))
    std::erase_if(result, [&](std::size_t i) { return !known->placement.hosts(raft_id{i}); });
  return result;
}

/// Returns the first difference between the replicas on the running nodes, or the first missing acknowledged entry.
std::string cluster::difference() {
  auto partitions = live_partitions();
  for (const auto& [partition, index, payload] : acknowledged_)
    for (auto i : hosts_of(partition))
      if (std::ranges::binary_search(partitions, partition) && !slot_of(i).history->holds(partition, index, payload))
        return "node " + std::to_string(i) + " does not hold \"" + payload + "\", which was acknowledged at index "
               + to_string(index) + " of partition " + to_string(partition);
  for (auto p : partitions)
    if (auto violation = entry_difference(p); !violation.empty())
      return violation;
  for (auto p : partitions) {
    auto violation = result_difference(p);
    if (violation.empty())
      violation = state_difference(p);
    if (violation.empty())
      violation = foreign_keys(p);
    if (!violation.empty())
      return violation;
  }
  return {};
}

std::string cluster::entry_difference(partition_id partition) {
  auto running = hosts_of(partition);
  if (running.empty())
    return {};
  auto begin = log_index{}; // the comparison begins after the latest initial or imported state
  for (auto i : running)
    begin = std::max(begin, slot_of(i).history->base_index[partition]);
  const auto first = slot_of(running.front()).history->after(partition, begin);
  for (auto i : running) {
    const auto other = slot_of(i).history->after(partition, begin);
    if (auto [one, two] = std::ranges::mismatch(first, other); one != first.end() || two != other.end())
      return "nodes " + std::to_string(running.front()) + " and " + std::to_string(i)
             + " received different entries of partition " + to_string(partition) + " from index "
             + to_string(one != first.end() ? one->index : two->index) + " on";
  }
  for (std::size_t i = 1; i < first.size(); ++i)
    if (first[i - 1].index >= first[i].index)
      return "entry " + to_string(first[i].index) + " of partition " + to_string(partition)
             + " was delivered out of order, or twice";
  return {};
}

std::string cluster::result_difference(partition_id partition) const {
  std::map<log_index, std::pair<std::size_t, const result_history::recorded_result*>> known;
  for (auto i : hosts_of(partition)) {
    auto& own = *slot_of(i).history->results;
    if (auto changed = own.changed.find(partition); changed != own.changed.end())
      return "on node " + std::to_string(i) + ", " + changed->second + ". " + determinism_rule
             + ". If it skips entries that it has stored, make it a full_state_machine";
    for (const auto& [index, result] : own.by_partition[partition])
      if (auto [number, first] = known.try_emplace(index, i, &result).first->second;
          first->ticket == result.ticket && first->text != result.text)
        return "entry " + to_string(index) + " of partition " + to_string(partition) + " has got "
               + result_history::format_result(*first) + " on node " + std::to_string(number) + ", and "
               + result_history::format_result(result) + " on node " + std::to_string(i) + ". " + determinism_rule;
  }
  return {};
}

/// Compares states like `kommanderctl check`, but also fails where that is inconclusive.
std::string cluster::state_difference(partition_id partition) {
  std::optional<exported_state> first;
  std::size_t first_node = 0;
  for (auto i : hosts_of(partition)) {
    const auto& own = slot_of(i);
    if (!own.full_machine)
      continue;
    scheduler.settle();
    auto replica = call(i, get_partition_status{partition});
    if (!replica || !replica->failure.empty())
      continue;
    auto state = export_of<full_state_machine>(
      *this, own.full_machine, partition, export_state{partition, kit_session, replica->applied, {}, kit_part_bytes});
    if (!state) // an in-memory state machine may export ranges but not snapshots
      state = export_keys(*this, own.divisible_machine, partition, {});
    if (!state)
      continue;
    if (!first) {
      first = std::move(state);
      first_node = i;
    } else if (first->data != state->data && (first->digest != state->digest || first->digest == 0)) {
      return "nodes " + std::to_string(first_node) + " and " + std::to_string(i)
             + " have different states of partition " + to_string(partition) + " after the same entries. "
             + determinism_rule
             + (first->digest == state->digest
                  ? ". If only the order of its export differs, set state_chunk::digest, or give its class a digest()"
                  : "");
    }
  }
  return {};
}

/// Even an empty export may have a header, so each unowned range is compared in size with a single hash.
std::string cluster::foreign_keys(partition_id partition) {
  const auto* known = map_.find(partition);
  auto running = hosts_of(partition);
  if (known == nullptr || !known->routed || map_.running_at(partition) != nullptr || running.empty()
      || std::ranges::any_of(map_.operations, &operation_info::application_moves_data))
    return {};
  auto owned = known->range;
  const auto& machine = slot_of(running.front()).divisible_machine;
  for (auto others : {hash_range{0, owned.first - 1}, hash_range{owned.last + 1, key_hash_max}}) {
    auto all = others.is_valid() ? export_keys(*this, machine, partition, others) : std::nullopt;
    if (!all || all->data.empty())
      continue;
    if (auto none = export_keys(*this, machine, partition, {others.last, others.last});
        none && all->data.size() > none->data.size())
      return "partition " + to_string(partition) + " owns the key hashes " + to_string(owned)
             + ", but has data of keys in " + to_string(others)
             + ". An entry may change only the data of its own key. Keys with the same text before "
               "the last '/' count as one";
  }
  return {};
}

void cluster::check_replicas() {
  require(!up().empty(), "a node runs");
  auto violation = difference();
  for (auto waited = 0ms; !violation.empty() && waited < 1min; waited += poll_interval) {
    scheduler.run_for(poll_interval);
    violation = difference();
  }
  if (!violation.empty())
    throw cluster_failure{violation};
  scheduler.settle(); // lets the state machines finish
}

} // namespace kommander::testing
