/// The mixed workload of tests/support/mix on real processes, with handlers that take real time.
/// `KOMMANDER_MIX_ROUNDS=30` makes it longer.
#define CAF_SUITE process_mix

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <thread>

#include "tests/process/harness/test.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/mix/workload.hpp"

using namespace kommander;
using namespace process_test;
using namespace std::chrono_literals;

namespace {

/// Sends requests without a thread or an actor for each.
struct packed_client : durable_client {
  explicit packed_client(durable_client from) : durable_client{std::move(from)} {}

  using durable_client::batcher_;
};

class process_stage final : public mix::stage {
public:
  explicit process_stage(const cluster& servers) : client_{connect_to(servers)} {}

  void send(durable_id to, detail::packed message, std::optional<std::string> key,
            response_handler on_response) override {
    waits_.push_back(detail::send_and_await(client_.batcher_, std::move(to), std::move(message), std::move(key),
                                            std::move(on_response), {.limit = 24h}));
  }

  durable_client queries() override {
    return client_;
  }

  /// The limit is several times the timeout of a request.
  bool run_until(const std::function<bool()>& condition) override {
    return test::eventually(condition, 2min);
  }

  void pause() override {
    std::this_thread::sleep_for(200ms);
  }

  std::optional<type_counts> count_work() override {
    auto found = call(client_.inspector(), count_actors{});
    if (!found)
      return std::nullopt;
    auto players = std::ranges::find(found->types, "player", &type_counts::type);
    return players != found->types.end() ? std::optional{*players} : std::nullopt;
  }

  std::optional<std::vector<actor_problem>> find_problems() override {
    auto found = call(client_.inspector(), list_problems{});
    return found ? std::optional{found->problems} : std::nullopt;
  }

  void retry_dead_letter(const actor_problem& letter) override {
    std::ignore = call(client_.inspector(), retry_problem{letter.id}); // the next poll repeats it
  }

private:
  durable_client connect_to(const cluster& servers) {
    client_config settings{.nodes = {}, .security = {{}, servers.options().cluster_id, {}}};
    for (std::size_t i = 0; i < servers.size(); ++i)
      settings.nodes.push_back({.address = servers.client_address(i)});
    return connect_durable(system_, settings).value();
  }

  application_config config_;
  caf::actor_system system_{config_};
  packed_client client_;
  std::vector<std::shared_ptr<void>> waits_; ///< Dropping one would end its wait.
};

/// Progress sets the pace, so a busy machine only makes it slower.
void send_requests(process_stage& stage, mix::workload& load, std::size_t count) {
  constexpr std::size_t open_requests_max = 4;
  for (auto goal = load.applied_requests() + count; load.applied_requests() < goal; load.send_request())
    if (!stage.run_until([&] { return load.open_requests() < open_requests_max; }))
      throw test_failure{"the requests get no response"};
}

/// The harness derives the other intervals from these, in the proportions of the defaults.
cluster_options default_settings() {
  const raft_config defaults;
  return {.partitions = 2,
          .heartbeat = defaults.heartbeat_interval,
          .election_min = defaults.start_election_timeout,
          .election_max = defaults.end_election_timeout,
          .arguments = {"--kommander.allow-unauthenticated-cluster=true"},
          .application = KOMMANDER_MIX_NODE};
}

} // namespace

CAF_TEST(the guarantees hold when all features meet while leaders are killed and restarted) {
  std::uint64_t rounds = 2;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): no thread changes the environment
  if (const auto* wish = std::getenv("KOMMANDER_MIX_ROUNDS"))
    rounds = std::stoull(wish);
  with_cluster(default_settings(), [rounds](cluster& servers, client& user) {
    process_stage stage{servers};
    std::map<std::string, std::uint64_t> cases;
    for (std::uint64_t round = 0; round < rounds; ++round) {
      // Each round has new actors, so that their journals fit into one snapshot read.
      mix::workload load{stage, {.seed = round + 1, .size = 5, .sleeps = true}, /*is_calm=*/false};
      send_requests(stage, load, 120);
      auto victim = user.leader_of(1 + round % 2, 0).node;
      servers.kill(victim);
      send_requests(stage, load, 40);
      servers.start(victim);
      send_requests(stage, load, 40);
      user.await_ready(victim);
      CAF_REQUIRE_EQUAL(load.finish(), mix::complaints{});
      load.count_cases(cases);
    }
    for (const auto& [name, count] : cases)
      CAF_MESSAGE(name << ": " << count);
    for (const auto* name : {"enlisted messages", "messages", "outcomes", "timers", "waiting asks", "promises"})
      CAF_CHECK_GREATER(cases[name], 0U);
  });
}
