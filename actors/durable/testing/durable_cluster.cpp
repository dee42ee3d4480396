#include "actors/common/times.hpp"
#include "kommander/testing/durable.hpp"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <random>
#include <typeindex>

#include "actors/durable/client/batcher_actor.hpp"

namespace kommander::testing {

namespace {

namespace fs = std::filesystem;

/// Virtual time between two polls.
constexpr std::chrono::milliseconds poll_interval{50};

template <class T>
T value_of(failure_or<T> found, const std::string& what) {
  if (!found)
    throw cluster_failure{what + " has failed with " + std::string{to_string(found.error().code)} + ": "
                          + found.error().message};
  return std::move(found).value();
}

/// Prefers an in-memory file system, where syncs are free.
fs::path make_directory() {
  auto parent = ::access("/dev/shm", W_OK | X_OK) == 0 ? fs::path{"/dev/shm"} : fs::temp_directory_path();
  auto path = (parent / "kommander-kit-XXXXXX").string();
  if (::mkdtemp(path.data()) == nullptr)
    throw cluster_failure{"the directory " + path + " cannot be created: " + std::system_category().message(errno)};
  return path;
}

struct client_accessor : durable_client {
  explicit client_accessor(durable_client from) : durable_client{std::move(from)} {}

  using durable_client::batcher_;
};

/// Sets a node's clock to the virtual wall time. An election would leave it behind by the network delay.
void set_clock(caf::event_based_actor* self, const raft_actor& node, std::chrono::milliseconds date) {
  auto advance = [target = static_cast<std::uint64_t>(date.count())](const hybrid_clock& clock) {
    std::ignore = detail::follow_peer_clock(clock, {target << hlc_timestamp::counter_bits});
  };
  cafx::use_library_handlers(self);
  ask(self, node, get_clock{}, advance, [](const caf::error&) {});
}

using action_map = std::map<std::uint64_t, std::function<void()>>;

caf::behavior action_runner(caf::event_based_actor* self, action_map* actions) {
  return {[self](std::uint64_t id, caf::timespan delay) { self->delayed_send(self, delay, id); },
          [actions](std::uint64_t id) {
            if (auto due = actions->extract(id))
              due.mapped()();
          }};
}

template <class Request>
failure_or<response_of<Request>> inspect_sync(basic_durable_cluster& nodes, Request request) {
  auto inspector = nodes.client().inspector();
  auto pending = nodes.ask<response_of<Request>>(inspector, std::move(request));
  nodes.require(nodes.scheduler.run_until([&] { return pending->done(); }, std::chrono::hours{2}),
                "the inspector responds");
  return pending->value ? checked(*std::move(pending->value)) : failure_of(*pending->error);
}

failure_or<done> without_value(const failure_or<operation_result>& found) {
  return found ? failure_or<done>{done{}} : found.error();
}

} // namespace

struct basic_durable_cluster::state {
  state(durable_release release, std::uint64_t seed) : first{std::move(release)}, random{seed} {}

  ~state() {
    std::error_code ignored;
    fs::remove_all(root, ignored);
  }

  /// Changes after `replace_disk`.
  [[nodiscard]] fs::path directory_of(std::size_t number) const {
    return root / (std::to_string(number) + "-" + std::to_string(nodes->config_of(number).disk_number.value_or(0)));
  }

  [[nodiscard]] const durable_release& release_of_node(std::size_t number) const {
    return installed.contains(number) ? installed.at(number) : first;
  }

  [[nodiscard]] std::chrono::milliseconds date() const {
    auto clocks = nodes->parts_of(1).clocks;
    return std::chrono::floor<std::chrono::milliseconds>(clocks(local_time(nodes->system->clock().now())).wall);
  }

  /// A default client starts from the real wall clock, so its first batch would have a bad deadline.
  void add_client(std::size_t number, const feed_source& to, std::chrono::milliseconds timeout) {
    client_accessor accessor{durable_client{to, timeout, 1}};
    timeout = std::clamp(timeout, durable::request_timeout_min, durable::request_timeout_max);
    accessor.batcher_ = durable::spawn_batcher(to, timeout, random() | 1, date());
    clients.emplace(number, std::move(accessor));
  }

  void rethrow_action_error() {
    if (action_error)
      std::rethrow_exception(std::exchange(action_error, nullptr));
  }

  void allow_script(const std::string& name, detail::effect_handler& handler) {
    if (!handler.start) // `open_durable` reports it
      return;
    effect_results.emplace(name, *handler.result_type);
    handler.start = [this, name, original = handler](auto* self, const bytes& payload, const effect_info& info,
                                                     detail::effect_callback respond) {
      auto server = servers.find(name);
      if (server == servers.end())
        return original.start(self, payload, info, std::move(respond));
      if (!server->second)
        return;
      if (original.blocks) // or the executor would count a hung thread, and hold back retries
        nodes->run_after(info.timeout + std::chrono::milliseconds{1}, [respond] {
          respond(failure{status::errored, "timed out"});
        });
      server->second(payload, info, std::move(respond));
    };
  }

  machine_handle open(caf::actor_system& in, std::size_t number) {
    starting.reset();
    clients.erase(number);
    auto release = release_of_node(number);
    release.options.memory_bytes = std::size_t{8} << 20;
    for (auto& [name, handler] : release.options.effects)
      allow_script(name, handler);
    auto opened = detail::open_durable(in, std::move(release.types), std::move(release.options),
                                       {directory_of(number).string(), false, random() | 1, std::to_string(number)});
    open_error = opened ? std::nullopt : std::optional{opened.error()};
    starting = value_of(std::move(opened), "the start of node " + std::to_string(number));
    blockers[number] = starting->release_blocker();
    machines[number] = starting->machine().divisible.address();
    return starting->machine();
  }

  void serve(const raft_actor& node, std::size_t number) {
    value_of(std::exchange(starting, nullptr)->serve(node), "the start of node " + std::to_string(number));
    add_client(number, node, release_of_node(number).options.timeout);
    nodes->system->spawn(set_clock, node, date());
    if (client)
      caf::anon_send(client, client_node{.id = raft_id{number}, .local = node});
  }

  failure_or<done> await_acceptance(std::size_t number) {
    const auto& blocker = blockers.at(number);
    nodes->scheduler.run_until([&] { return !blocker() || !nodes->is_up(number); }, std::chrono::seconds{30});
    return blocker() ? *blocker() : failure_or<done>{done{}};
  }

  failure_or<done> restart(std::size_t number) {
    if (nodes->is_up(number))
      nodes->stop(number);
    nodes->crash(number); // releases a node that has stopped itself
    try {
      value_of(nodes->start(number), "the start of node " + std::to_string(number));
    } catch (const cluster_failure&) {
      if (!open_error)
        throw;
      return *open_error;
    }
    return await_acceptance(number);
  }

  cluster_options with_hooks(cluster_options options) {
    options.complete = [this, user_hook = std::move(options.complete)](raft_parts& parts, std::size_t number) {
      starting->complete(parts);
      // Without a port the routes are only validated, which takes most of a start. Once per release is enough.
      if (unvalidated_routes.erase(number) == 0 && nodes->config_of(number).http_port == 0)
        parts.http_routes.clear();
      if (user_hook)
        user_hook(parts, number);
    };
    options.started = [this, user_hook = std::move(options.started)](const raft_actor& node, std::size_t number) {
      serve(node, number);
      if (user_hook)
        user_hook(node, number);
    };
    return options;
  }

  const durable_release first;
  std::mt19937_64 random; ///< Seeds every node start.
  const fs::path root = make_directory();
  basic_durable_cluster* nodes = nullptr;
  std::map<std::size_t, durable_release> installed;
  std::set<std::size_t> unvalidated_routes{1}; ///< Nodes that are the next to start a new release.
  std::unique_ptr<detail::durable_parts> starting;
  std::map<std::size_t, caf::actor_addr> machines; ///< A handle would keep the store open.
  std::map<std::size_t, durable_client> clients;   ///< By node; 0 goes through `client`.
  std::map<std::size_t, std::function<std::optional<failure>()>> blockers;
  std::optional<failure> open_error; ///< Of the last start.
  client_actor client;
  std::set<std::pair<std::string, std::type_index>> effect_results; ///< Of all releases.
  std::map<std::string, effect_server> servers;
  std::uint64_t last_id = 0;
  action_map actions;
  std::exception_ptr action_error;
  caf::actor runner;
  std::map<std::uint64_t, std::shared_ptr<void>> waits; ///< Of the requests without a response.
  std::set<std::uint64_t> unhandled;                    ///< Those that do not wait for a read yet.
};

// -- construction -----------------------------------------------------------------------------------------------------

basic_durable_cluster::basic_durable_cluster(std::shared_ptr<state> shared, cluster_options options)
  : cluster{[shared](caf::actor_system& in, std::size_t number) { return shared->open(in, number); },
            shared->with_hooks(std::move(options))},
    state_{shared} {
  state_->nodes = this;
}

/// The constructor delegates, so the destructor also runs after an exception.
basic_durable_cluster::basic_durable_cluster(durable_release release, cluster_options options)
  : basic_durable_cluster{std::make_shared<state>(std::move(release), options.seed), options} {
  start_all();
  for (auto number : up())
    value_of(state_->await_acceptance(number), "the start of node " + std::to_string(number));
  client_config client_settings;
  client_settings.seed = state_->random() | 1;
  for (auto number : up())
    client_settings.nodes.push_back({.id = raft_id{number}, .local = node(number)});
  state_->client = value_of(spawn_client(*system, client_settings), "the start of the client");
  state_->add_client(0, state_->client, state_->first.options.timeout);
}

basic_durable_cluster::~basic_durable_cluster() {
  for (auto& each : state_->servers) // neither the test's servers nor the handlers that they replace may run now
    each.second = nullptr;
  state_->actions.clear();
  if (state_->runner)
    caf::anon_send_exit(std::exchange(state_->runner, {}), caf::exit_reason::kill);
  std::exchange(state_->waits, {}).clear();
  state_->starting.reset();
  state_->clients.clear();
  state_->machines.clear();
  if (state_->client)
    caf::anon_send_exit(std::exchange(state_->client, {}), caf::exit_reason::kill);
  scheduler.settle();
  end();
}

// -- requests ---------------------------------------------------------------------------------------------------------

durable_client basic_durable_cluster::client(std::size_t number) const {
  if (number != 0 && !is_up(number))
    throw cluster_failure{"node " + std::to_string(number) + " is not running, so it sends no request"};
  return state_->clients.at(number);
}

void basic_durable_cluster::call_packed(durable_id to, detail::packed message, call_options options,
                                        std::function<void(failure_or<bytes>)> callback,
                                        detail::client_schema_ptr schema) {
  state_->rethrow_action_error();
  auto batcher = client_accessor{client(options.node)}.batcher_;
  auto id = ++state_->last_id;
  auto on_waiting = [own = state_.get(), id] { own->unhandled.erase(id); };
  auto on_response = [own = state_.get(), id, callback = std::move(callback)](failure_or<bytes> result) {
    own->unhandled.erase(id);
    auto ended = own->waits.extract(id);
    callback(std::move(result));
  };
  state_->unhandled.insert(id);
  auto wait = detail::send_and_await(batcher, std::move(to), std::move(message), std::move(options.key), on_response,
                                     {.limit = options.wait, .schema = std::move(schema), .on_waiting = on_waiting});
  if (state_->unhandled.contains(id))
    state_->waits.emplace(id, std::move(wait));
}

void basic_durable_cluster::serve_packed(const std::string& effect, const std::type_info& result,
                                         effect_server server) {
  if (!state_->effect_results.contains({effect, result}))
    throw cluster_failure{"the effect " + effect
                          + " has no handler with this result type; pass the options with its "
                            "on_effect to the cluster, and name the handler's return type in script<Effect, Value>"};
  state_->servers[effect] = std::move(server);
}

void basic_durable_cluster::run_after(std::chrono::milliseconds delay, std::function<void()> action) {
  if (!state_->runner)
    state_->runner = system->spawn(action_runner, &state_->actions);
  state_->actions.emplace(++state_->last_id, [own = state_.get(), action = std::move(action)] {
    try {
      action();
    } catch (...) { // it would end the runner, and never reach the test
      own->action_error = own->action_error ? own->action_error : std::current_exception();
    }
  });
  caf::anon_send(state_->runner, state_->last_id, caf::timespan{delay});
}

void basic_durable_cluster::wait_until_idle(std::chrono::seconds limit) {
  // A count is not a snapshot: a message may move from an uncounted partition to one already counted.
  auto quiet = 0;
  for (auto end = now() + limit; quiet < 2; run_for(poll_interval)) {
    auto found = inspect_sync(*this, count_actors{});
    state_->rethrow_action_error();
    auto is_idle = [](const type_counts& each) { return each.outbox + each.effects == 0; };
    quiet = found && state_->unhandled.empty() && std::ranges::all_of(found->types, is_idle) ? quiet + 1 : 0;
    if (quiet > 0 || now() < end)
      continue;
    auto pending = counts();
    auto text = "after " + std::to_string(limit.count()) + " s, " + std::to_string(pending.outbox) + " messages and "
                + std::to_string(pending.effects) + " effects remain";
    if (!state_->unhandled.empty())
      text += ", and " + std::to_string(state_->unhandled.size()) + " requests have not been handled";
    for (const auto& each : problems())
      text += "\n" + std::string{to_string(each.kind)} + " " + each.message + " of "
              + durable::describe_actor(each.actor) + ": " + each.reason;
    throw cluster_failure{text};
  }
}

// -- nodes ------------------------------------------------------------------------------------------------------------

static std::map<fs::path, std::uintmax_t> file_sizes_in(const fs::path& directory) {
  std::map<fs::path, std::uintmax_t> sizes;
  std::error_code ignored; // for a subdirectory, or a file that has just been deleted
  for (const auto& file : fs::recursive_directory_iterator{directory})
    sizes[file.path().lexically_relative(directory)] = file.file_size(ignored);
  return sizes;
}

/// RocksDB's background threads may delete a file during the copy, or complete one and add it to the manifest.
/// A table has its final size before a manifest lists it, so comparing the sizes afterwards reveals a partial copy.
static void copy_running_store(const fs::path& directory, const fs::path& target) {
  constexpr auto attempts_max = 10'000;
  for (auto attempt = 0; attempt < attempts_max; ++attempt) {
    fs::remove_all(target);
    cluster::require(fs::exists(directory), "the node has a store");
    std::error_code failed;
    fs::copy(directory, target, fs::copy_options::recursive, failed);
    cluster::require(!failed || failed == std::errc::no_such_file_or_directory, failed.message());
    if (!failed && file_sizes_in(target) == file_sizes_in(directory))
      return;
  }
  throw cluster_failure{"cut_power cannot copy " + directory.string() + ": its files changed during each of "
                        + std::to_string(attempts_max) + " attempts. Stop any thread or process that writes there"};
}

void basic_durable_cluster::cut_power(node_number number) {
  if (!is_up(number))
    return;
  auto directory = state_->directory_of(number), saved = state_->root / "saved";
  copy_running_store(directory, saved);
  crash(number);
  fs::remove_all(directory);
  fs::rename(saved, directory);
}

call_result<done> basic_durable_cluster::try_install(node_number number, durable_release release) {
  auto previous = state_->release_of_node(number);
  state_->installed.insert_or_assign(number, std::move(release));
  state_->unvalidated_routes.insert(number);
  auto result = is_up(number) ? state_->restart(number) : done{};
  if (!result) {
    state_->installed.insert_or_assign(number, std::move(previous));
    value_of(state_->restart(number), "the rollback of node " + std::to_string(number));
  }
  return result;
}

void basic_durable_cluster::install(node_number number, durable_release release) {
  value_of<done>(try_install(number, std::move(release)), "the start of node " + std::to_string(number));
}

void basic_durable_cluster::install(const durable_release& release) {
  for (const auto& each : state_->blockers) // all nodes that have ever started
    install(each.first, release);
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
  require(owner != nullptr, "a running node knows the partition of " + durable::describe_actor(actor));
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
  for (const auto& each : value_of(inspect_sync(*this, count_actors{}), "counting the actors").types)
    for (auto field : {&type_counts::actors, &type_counts::outbox, &type_counts::waiting_messages, &type_counts::timers,
                       &type_counts::waiting_timers, &type_counts::effects, &type_counts::failing_effects,
                       &type_counts::dead_letters, &type_counts::suspended, &type_counts::asks, &type_counts::promises,
                       &type_counts::due_timers})
      sum.*field += each.*field;
  return sum;
}

std::vector<actor_problem> basic_durable_cluster::problems() {
  std::vector<actor_problem> all;
  for (std::optional<std::string> after{std::in_place}; after;) {
    auto page = value_of(inspect_sync(*this, list_problems{.after = *after}), "listing the problems");
    all.insert(all.end(), page.problems.begin(), page.problems.end());
    after = std::move(page.next);
  }
  return all;
}

call_result<done> basic_durable_cluster::retry(const actor_problem& problem) {
  return without_value(inspect_sync(*this, retry_problem{problem.id}));
}

call_result<done> basic_durable_cluster::discard(const actor_problem& problem) {
  return without_value(inspect_sync(*this, delete_problem{problem.id}));
}

call_result<repair_result> basic_durable_cluster::repair(repair_actor request) {
  return inspect_sync(*this, std::move(request));
}

} // namespace kommander::testing
