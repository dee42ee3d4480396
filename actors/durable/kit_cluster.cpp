#include "kommander/testing/durable.hpp"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <random>

#include "actors/durable/gateway_actor.hpp"

namespace kommander::testing {

namespace {

namespace fs = std::filesystem;

/// Virtual time between two attempts of an operation.
constexpr std::chrono::milliseconds attempt_pause{50};

/// Lead of the nodes' clocks over the real wall clock at the beginning. So no election moves them, also on a slow machine.
constexpr std::chrono::minutes wall_clock_lead{30};

template <class T>
T value_of(failure_or<T> found, const std::string& what) {
  if (!found)
    throw cluster_failure{what + " has failed with " + std::string{to_string(found.error().code)} + ": "
                          + found.error().message};
  return std::move(found).value();
}

/// Prefers a file system in memory, because its syncs take no time.
fs::path make_folder() {
  auto parent = ::access("/dev/shm", W_OK | X_OK) == 0 ? fs::path{"/dev/shm"} : fs::temp_directory_path();
  auto path = (parent / "kommander-kit-XXXXXX").string();
  if (::mkdtemp(path.data()) == nullptr)
    throw cluster_failure{"the folder " + path + " cannot be created: " + std::system_category().message(errno)};
  return path;
}

struct opened_client : durable_client {
  explicit opened_client(durable_client from) : durable_client{std::move(from)} {}

  using durable_client::gateway_;
};

std::uint64_t wall_date() {
  auto since = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::floor<std::chrono::milliseconds>(since).count());
}

/// Gives a node the time that a wall clock would show in virtual time. Otherwise no time would pass while all nodes are down.
void set_clock(caf::event_based_actor* self, const raft_actor& node, std::chrono::milliseconds date) {
  auto advance = [wanted = static_cast<std::uint64_t>(date.count())](const hybrid_clock& clock) {
    constexpr auto stride = static_cast<std::uint64_t>(clock_lead_max.count());
    for (auto at = clock.now().milliseconds(); at < wanted; at = clock.now().milliseconds())
      if (!detail::follow_peer_clock(
            clock, {std::min(wanted, std::max(at + stride, wall_date())) << hlc_timestamp::counter_bits}))
        return;
  };
  cafx::use_library_handlers(self);
  ask(self, node, get_clock{}, advance, [](const caf::error&) {});
}

template <class Request>
failure_or<answer_of<Request>> inspect_now(basic_durable_cluster& nodes, Request request) {
  auto inspector = nodes.client().inspector();
  auto open = nodes.ask<answer_of<Request>>(inspector, std::move(request));
  nodes.require(nodes.scheduler.run_until([&] { return open->done(); }, std::chrono::hours{2}),
                "the inspector answers");
  return open->value ? checked(*std::move(open->value)) : failure_of(*open->error);
}

failure_or<done> without_value(const failure_or<operation_result>& found) {
  return found ? failure_or<done>{done{}} : found.error();
}

} // namespace

struct basic_durable_cluster::state {
  state(durable_release code, std::uint64_t seed) : first{std::move(code)}, random{seed} {}

  ~state() {
    std::error_code ignored;
    fs::remove_all(root, ignored);
  }

  /// After `replace_disk`, a node has another one.
  [[nodiscard]] fs::path folder_of(std::size_t number) const {
    return root / (std::to_string(number) + "-" + std::to_string(nodes->config_of(number).disk_number.value_or(0)));
  }

  [[nodiscard]] const durable_release& release_of_node(std::size_t number) const {
    return installed.contains(number) ? installed.at(number) : first;
  }

  [[nodiscard]] std::chrono::milliseconds date() const {
    return begin + nodes->now();
  }

  /// The usual gateway begins with the real wall clock, so its first batch would be mistimed.
  void add_gateway(std::size_t number, const feed_source& to, std::chrono::milliseconds timeout) {
    opened_client made{durable_client{to, timeout, 1}};
    timeout = std::clamp(timeout, durable::request_timeout_min, durable::request_timeout_max);
    made.gateway_ = durable::spawn_gateway(to, timeout, random() | 1, date());
    gateways.emplace(number, std::move(made));
  }

  machine_handle open(caf::actor_system& in, std::size_t number) {
    starting.reset();
    gateways.erase(number);
    auto code = release_of_node(number);
    code.options.memory_bytes = std::size_t{8} << 20;
    starting = value_of(detail::open_durable(in, std::move(code.types), std::move(code.options),
                                             {folder_of(number).string(), false, random() | 1}),
                        "the start of node " + std::to_string(number));
    machines[number] = starting->machine().divisible.address();
    return starting->machine();
  }

  void serve(const raft_actor& node, std::size_t number) {
    value_of(std::exchange(starting, nullptr)->serve(node), "the start of node " + std::to_string(number));
    add_gateway(number, node, release_of_node(number).options.timeout);
    nodes->system->spawn(set_clock, node, date());
    if (client)
      caf::anon_send(client, client_node{.id = raft_id{number}, .local = node});
  }

  cluster_options with_hooks(cluster_options options) {
    options.complete = [this, own = std::move(options.complete)](raft_parts& parts, std::size_t number) {
      starting->complete(parts);
      if (own)
        own(parts, number);
    };
    options.started = [this, own = std::move(options.started)](const raft_actor& node, std::size_t number) {
      serve(node, number);
      if (own)
        own(node, number);
    };
    return options;
  }

  const durable_release first;
  std::mt19937_64 random; ///< Source of the seeds of all starts.
  const fs::path root = make_folder();
  const std::chrono::milliseconds begin = std::chrono::milliseconds{wall_date()} + wall_clock_lead;
  cluster* nodes = nullptr;
  std::map<std::size_t, durable_release> installed;
  std::unique_ptr<detail::durable_parts> starting;
  std::map<std::size_t, caf::actor_addr> machines; ///< A handle would keep the store open.
  std::map<std::size_t, durable_client> gateways;  ///< By node. 0: that of `client`.
  client_actor client;
};

// -- construction -----------------------------------------------------------------------------------------------------

basic_durable_cluster::basic_durable_cluster(std::shared_ptr<state> own, cluster_options options)
  : cluster{[own](caf::actor_system& in, std::size_t number) { return own->open(in, number); },
            own->with_hooks(std::move(options))},
    state_{own} {
  state_->nodes = this;
}

/// The constructor delegates, so the destructor also runs after an exception.
basic_durable_cluster::basic_durable_cluster(durable_release code, cluster_options options)
  : basic_durable_cluster{std::make_shared<state>(std::move(code), options.seed), options} {
  start_all();
  client_config reach;
  reach.seed = state_->random() | 1;
  for (auto number : up())
    reach.nodes.push_back({.id = raft_id{number}, .local = node(number)});
  state_->client = value_of(spawn_client(*system, reach), "the start of the client");
  state_->add_gateway(0, state_->client, state_->first.options.timeout);
}

basic_durable_cluster::~basic_durable_cluster() {
  state_->starting.reset();
  state_->gateways.clear();
  state_->machines.clear();
  if (state_->client)
    caf::anon_send_exit(std::exchange(state_->client, {}), caf::exit_reason::kill);
  scheduler.settle();
  end();
}

// -- requests ---------------------------------------------------------------------------------------------------------

durable_client basic_durable_cluster::client(std::size_t number) const {
  if (number != 0 && !is_up(number))
    throw cluster_failure{"node " + std::to_string(number) + " does not run, so it sends no request"};
  return state_->gateways.at(number);
}

void basic_durable_cluster::call_packed(durable_id to, detail::packed message, call_options how,
                                        std::function<void(failure_or<bytes>)> answered) {
  detail::send_packed(opened_client{client(how.node)}.gateway_, std::move(to), std::move(message), std::move(how.key),
                      std::move(answered));
}

void basic_durable_cluster::wait_until_quiet(std::chrono::seconds limit) {
  // One count is no snapshot: a message may pass from a partition that is not counted yet to one that is.
  auto quiet = 0;
  for (auto end = now() + limit; quiet < 2; run_for(attempt_pause)) {
    auto found = inspect_now(*this, count_actors{});
    auto is_idle = [](const type_counts& each) { return each.outbox + each.effects == 0; };
    quiet = found && std::ranges::all_of(found->types, is_idle) ? quiet + 1 : 0;
    if (quiet > 0 || now() < end)
      continue;
    auto open = counts();
    auto text = "after " + std::to_string(limit.count()) + " s, " + std::to_string(open.outbox) + " messages and "
                + std::to_string(open.effects) + " effects remain";
    for (const auto& each : problems())
      text += "\n" + std::string{to_string(each.kind)} + " " + each.message + " of " + durable::text_of(each.actor)
              + ": " + each.reason;
    throw cluster_failure{text};
  }
}

// -- nodes ------------------------------------------------------------------------------------------------------------

void basic_durable_cluster::cut_power(node_number number) {
  if (!is_up(number))
    return;
  auto folder = state_->folder_of(number), saved = state_->root / "saved";
  // RocksDB may delete a file meanwhile, on a thread of its own.
  for (auto failed = std::make_error_code(std::errc::interrupted); failed;) {
    fs::remove_all(saved);
    require(fs::exists(folder), "the node has a store");
    fs::copy(folder, saved, fs::copy_options::recursive, failed);
    require(!failed || failed == std::errc::no_such_file_or_directory, failed.message());
  }
  crash(number);
  fs::remove_all(folder);
  fs::rename(saved, folder);
}

void basic_durable_cluster::install(node_number number, durable_release code) {
  auto was_up = is_up(number);
  state_->installed.insert_or_assign(number, std::move(code));
  if (!was_up)
    return;
  stop(number);
  scheduler.settle();
  value_of(start(number), "the start of node " + std::to_string(number));
}

machine_handle basic_durable_cluster::machine_of(node_number number) const {
  require(is_up(number), "node " + std::to_string(number) + " runs");
  return caf::actor_cast<divisible_state_machine>(state_->machines.at(number));
}

// -- partitions -------------------------------------------------------------------------------------------------------

partition_map basic_durable_cluster::map() {
  partition_map newest;
  for (auto number : up())
    if (auto known = call(number, get_partition_map{}); known && known->version > newest.version)
      newest = std::move(known).value();
  return newest;
}

std::uint32_t basic_durable_cluster::key_hash_of(const durable_id& actor) {
  return durable::hash_of(actor);
}

partition_id basic_durable_cluster::partition_of(const durable_id& actor) {
  auto known = map();
  const auto* owner = known.route(key_hash_of(actor));
  require(owner != nullptr, "a running node knows the partition of " + durable::text_of(actor));
  return owner->id;
}

partition_id basic_durable_cluster::split(partition_id source, std::uint32_t boundary) {
  leader_of(source);
  return change("the split of partition " + to_string(source), split_partition{source, boundary});
}

void basic_durable_cluster::merge(partition_id survivor, partition_id source) {
  leader_of(source);
  leader_of(survivor);
  change("the merge of partition " + to_string(source), merge_partitions{survivor, source});
}

partition_id basic_durable_cluster::change(const std::string& what, const change_partitions& request) {
  return value_of<change_result>(call(leader_of(partition_id{}), request), what).partition;
}

// -- inspection -------------------------------------------------------------------------------------------------------

type_counts basic_durable_cluster::counts() {
  type_counts sum;
  for (const auto& each : value_of(inspect_now(*this, count_actors{}), "the count of the actors").types)
    for (auto field : {&type_counts::actors, &type_counts::outbox, &type_counts::waiting_messages, &type_counts::timers,
                       &type_counts::waiting_timers, &type_counts::effects, &type_counts::failing_effects,
                       &type_counts::dead_letters})
      sum.*field += each.*field;
  return sum;
}

std::vector<actor_problem> basic_durable_cluster::problems() {
  std::vector<actor_problem> all;
  for (std::optional<std::string> after{std::in_place}; after;) {
    auto page = value_of(inspect_now(*this, list_problems{.after = *after}), "the list of the problems");
    all.insert(all.end(), page.problems.begin(), page.problems.end());
    after = std::move(page.next);
  }
  return all;
}

call_result<done> basic_durable_cluster::retry(const actor_problem& problem) {
  return without_value(inspect_now(*this, retry_problem{problem.id}));
}

call_result<done> basic_durable_cluster::discard(const actor_problem& problem) {
  return without_value(inspect_now(*this, delete_problem{problem.id}));
}

} // namespace kommander::testing
