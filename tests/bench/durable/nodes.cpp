#include "tests/bench/durable/nodes.hpp"

#include <unistd.h>

#include <caf/io/all.hpp>
#include <cstdio>
#include <deque>
#include <filesystem>

#include "kommander/testing/durable.hpp"
#include "tests/bench/durable/rows.hpp"
#include "tests/bench/node.hpp"

namespace kommander::bench::bank {

namespace {

constexpr const char* node_host = "127.0.0.1";
constexpr const char* relay_host = "127.0.0.2";

using lookup_actor = cafx::typed<std::uint64_t(lookup, effect_info), void(timer_tick)>;

/// Stands in for an asynchronous client of a slow service.
lookup_actor::behavior_type lookup_service(lookup_actor::pointer self) {
  auto open = std::make_shared<std::deque<caf::typed_response_promise<std::uint64_t>>>();
  auto peak = std::make_shared<std::uint64_t>();
  return {[=](const lookup&, const effect_info&) -> caf::result<std::uint64_t> {
            self->delayed_send(self, lookup_time, timer_tick{});
            *peak = std::max<std::uint64_t>(*peak, open->size() + 1);
            return open->emplace_back(self->make_response_promise<std::uint64_t>());
          },
          [=](const timer_tick&) {
            open->front().deliver(*peak);
            open->pop_front();
          }};
}

durable_node start_accounts(caf::actor_system& system, raft_config config, const bench_options& options) {
  config.node_id = 0; // the names in `initial_members` give the ids
  config.data_dir = options.directory + "/node" + std::to_string(options.node);
  config.advertised_host = options.relayed ? relay_host : node_host;
  // A moved leader would wake an idle partition, or shorten a hop.
  config.enable_leader_balancer = !options.elects_quickly && !options.relayed;
  for (std::size_t i = 0; i < options.ports.size(); ++i)
    config.initial_members += (i > 0 ? ",node" : "node") + std::to_string(i + 1) + "@" + config.advertised_host + ":"
                              + std::to_string(options.ports[i]);
  durable_options settings{.key_retention = 10s}; // so that keys expire within a run
  settings.keep_history<account>(options.history);
  settings.on_effect<lookup>(system.spawn(lookup_service), {.concurrency = lookup_concurrency});
  settings.offer_http<account, deposit>();
  if (options.stories == "indexed")
    return spawn_durable<account, crawler, probe, story>(system, std::move(config), settings).value();
  if (options.stories == "plain")
    return spawn_durable<account, crawler, probe, plain_story>(system, std::move(config), settings).value();
  return spawn_durable<account, crawler, customer, probe>(system, std::move(config), settings).value();
}

} // namespace

void poll_until(const std::string& what, std::chrono::milliseconds interval, const std::function<bool()>& holds) {
  for (auto end = steady_clock::now() + 10min; !holds(); std::this_thread::sleep_for(interval))
    if (steady_clock::now() > end)
      throw std::runtime_error{"ten minutes have passed before " + what};
}

type_counts count_accounts(const durable_client& through) {
  return call_with_retries(through.inspector(), count_actors{}).types.at(0);
}

partition_id owner_of(const partition_map& map, const durable_id& actor) {
  return map.route(testing::basic_durable_cluster::key_hash_of(actor))->id;
}

remote_nodes::client_only_config::client_only_config() {
  load<caf::io::middleman>();
  kommander::setup(*this);
}

remote_nodes::remote_nodes(bench_options options) : options_{std::move(options)} {
  std::filesystem::create_directories(options_.directory);
  options_.ports = {free_port(), free_port(), free_port()};
  std::vector<relay::route> routes;
  for (auto port : options_.ports) {
    auto client_port = free_port();
    reach.nodes.push_back({.address = {node_host, client_port}});
    routes.push_back({{relay_host, port}, {node_host, port}, relayed_round_trip / 2});
    routes.push_back({{relay_host, client_port}, {node_host, client_port}, 0ms}); // nodes name it to clients
  }
  if (options_.relayed)
    relay_.emplace(routes);
  for (std::size_t i = 0; i < processes.size(); ++i)
    start(i);
  for (std::size_t i = 0; i < processes.size(); ++i)
    poll_until("a node had all partitions", 50ms,
               [&] { return partitions_of(i).size() > options_.partitions.front(); });
}

std::vector<partition_status> remote_nodes::partitions_of(std::size_t i) {
  if (!processes[i].alive())
    throw std::runtime_error{"node " + std::to_string(i + 1) + " has ended"};
  if (!handles[i])
    if (auto connected = connect(observer_system, reach.nodes[i].address, 1s))
      handles[i] = *connected;
  auto found = call(handles[i], get_status{}, 5s);
  if (!found)
    handles[i] = nullptr;
  return found ? found->partitions : std::vector<partition_status>{};
}

partition_map remote_nodes::map() {
  poll_until("node 1 responded", 50ms, [this] { return !partitions_of(0).empty(); });
  return call(handles[0], get_partition_map{}).value();
}

double remote_nodes::used_seconds() const {
  if (!std::ranges::all_of(processes, &child::alive))
    throw std::runtime_error{"a node has ended"};
  return cpu_seconds(processes[0].pid()) + cpu_seconds(processes[1].pid()) + cpu_seconds(processes[2].pid());
}

void remote_nodes::start(std::size_t i) {
  auto own = options_;
  own.client_port = reach.nodes[i].address.port;
  own.http_port = i == 0 ? options_.http_port : std::uint16_t{0};
  auto arguments = node_arguments(own, static_cast<std::uint32_t>(i + 1), own.partitions.front(), true);
  arguments.push_back("--history=" + std::to_string(own.history));
  if (!own.stories.empty())
    arguments.push_back("--stories=" + own.stories);
  if (own.relayed)
    arguments.emplace_back("--relayed");
  processes[i] = start_copy(std::move(arguments));
  handles[i] = nullptr;
}

} // namespace kommander::bench::bank

namespace kommander::bench {

int run_durable_node(const bench_options& options) {
  node_config config{options, options.node};
  caf::actor_system system{config};
  try {
    for (auto node = bank::start_accounts(system, config.raft, options);;)
      ::pause();
  } catch (const std::exception& why) {
    std::fprintf(stderr, "cannot start a node: %s\n", why.what());
    return 1;
  }
}

} // namespace kommander::bench
