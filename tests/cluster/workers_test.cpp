/// Workers on the leader, and requests to them.
#define CAF_SUITE cluster_workers
#include <caf/test/unit_test.hpp>

#include <map>
#include <random>

#include "tests/cluster/test.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/text.hpp"

using namespace cluster_test;
using kommander::test::contains;

namespace {

/// One incarnation of a worker.
struct life {
  std::size_t node = 0;
  worker_context here;
  caf::actor actor;
  bool runs = true;
  std::size_t beside = 0; ///< Other workers that ran on this node at its start.
};

/// What the workers have done.
struct record {
  std::deque<life> lives;
  std::map<std::string, int> tasks; ///< Number of arrivals by payload.
  std::vector<caf::response_promise> held;
  int misdirected = 0;
  int factory_failures = 0; ///< Number of next calls that throw.
  bool ignores_exit = false;
};

/// The payload selects the behavior; other payloads are echoed. A `bool` makes it respond to the held tasks.
caf::behavior probe(caf::event_based_actor* self, const worker_context& here, record* seen) {
  if (seen->ignores_exit)
    self->set_exit_handler([](caf::exit_msg&) {});
  auto response_held = [=](bool) {
    for (auto& promise : std::exchange(seen->held, {}))
      promise.deliver(worker_response{});
  };
  auto work = [=](const worker_task& task) -> caf::result<worker_response> {
    std::string what{task.payload.view().substr(0, 20)};
    ++seen->tasks[what];
    seen->misdirected += task.key && !here.serves(task.key) ? 1 : 0;
    if (what == "reject")
      throw rejection{"not today"};
    if (what == "throw")
      throw std::runtime_error{"out of ink"};
    if (what == "reject by error")
      return error_of({status::rejected, "not tomorrow"});
    if (what == "lie")
      return error_of({status::node_is_not_leader, "try again"});
    if (what == "large")
      return worker_response{bytes{std::string(response_bytes_max + 1, 'x')}};
    if (what == "crash")
      self->quit(error_of({status::errored, "a wheel is off"}));
    if (what == "finish")
      self->quit();
    if (!what.starts_with("hold") && what != "crash")
      return worker_response{task.payload};
    seen->held.push_back(self->make_response_promise());
    return caf::delegated<worker_response>{};
  };
  return {work, response_held};
}

/// Throws at the entry "poison".
struct fragile : test::map_rules {
  bytes apply(const entry& next) override {
    if (next.type == "poison")
      throw std::runtime_error{"poisoned"};
    values[next.type] = next.payload.view();
    return {};
  }
};

/// Each node registers the worker "probe" for all partitions.
struct workshop : record, test_cluster {
  explicit workshop(testing::cluster_options options = {})
    : test_cluster{[](caf::actor_system& on, std::size_t) { return test::spawn_map<fragile>(on, {.detached = false}); },
                   with_workers(this, std::move(options))} {
    start_all();
  }

  ~workshop() override {
    for (auto number : up())
      crash(number);
    for (auto& each : lives)
      each = {};
    held.clear();
  }

  static testing::cluster_options with_workers(workshop* x, testing::cluster_options options) {
    options.started = [x](const raft_actor& at, std::size_t number) {
      require(spawn_on_leader(at, all_partitions, x->factory(number), "probe").ok(), "the worker is registered");
    };
    return options;
  }

  worker_factory factory(std::size_t number) {
    return [this, number](caf::actor_system& on, const worker_context& here) {
      if (factory_failures > 0 && factory_failures-- > 0)
        throw std::runtime_error{"no parts"};
      auto beside = std::ranges::count_if(running(here.partition), [=](auto* each) { return each->node == number; });
      auto worker = on.spawn(probe, here, static_cast<record*>(this));
      auto& own = lives.emplace_back(life{number, here, worker, true, static_cast<std::size_t>(beside)});
      worker->attach_functor([&own] { own.runs = false; });
      return worker;
    };
  }

  std::vector<const life*> running(partition_id partition = p) {
    std::vector<const life*> found;
    for (const auto& each : lives)
      if (each.runs && each.here.partition == partition)
        found.push_back(&each);
    return found;
  }

  /// Waits until only the leader runs a worker.
  const life& only(partition_id partition = p) {
    wait_until([&] { return running(partition).size() == 1 && running(partition)[0]->node == leader_of(partition); },
               "one worker runs");
    return *running(partition)[0];
  }

  worker_result task(std::size_t number, const std::string& payload) {
    return respond(number, worker_request{p, "probe", bytes{payload}});
  }

  /// Returns the texts of the findings about workers.
  std::string findings() {
    std::string text;
    for (const auto& each : respond(up().front(), get_diagnosis{}).findings)
      text += each.code == finding_code::worker_failing ? each.text : "";
    return text;
  }

  failure_or<propose_result> write_as(const life& worker, const std::string& key) {
    return checked(await(ask<propose_result>(worker.here.log, propose{.type = key, .payloads = "x", .key = key})));
  }
};

std::string key_within(const hash_range& range) {
  auto key = std::string{"k"};
  while (!range.contains(route_key(key)))
    key += "k";
  return key;
}

} // namespace

// -- lifecycle ------------------------------------------------------------------------------------------------------

CAF_TEST(a worker follows the leadership through a transfer a crash and a stop) {
  workshop x;
  const auto& first = x.only();
  CAF_CHECK(first.here.term == x.status_of(first.node).term && first.here.keys == hash_range{});
  CAF_CHECK(x.write_as(first, "a"));
  CAF_REQUIRE(x.call(first.node, transfer_leadership{p, raft_id{x.follower()}}));
  const auto& second = x.only();
  CAF_CHECK(second.node != first.node && second.here.term > first.here.term);
  CAF_CHECK(x.write_as(first, "b").error().code == status::term_changed);
  CAF_CHECK(x.await(x.ask<read_result>(first.here.log, read_barrier{})).code == status::term_changed);
  x.crash(second.node);
  CAF_CHECK(!second.runs);
  x.start_all();
  const auto& third = x.only();
  x.stop(third.node);
  CAF_CHECK(x.write_as(x.only(), "c"));
  CAF_CHECK(!third.runs && x.running(system_partition).empty());
}

CAF_TEST(a quiescent leader that is cut off ends its worker) {
  workshop x;
  const auto& first = x.only();
  x.wait_until([&] { return x.status_of(first.node).quiesced; }, "the partition rests beside its worker");
  x.isolate(first.node);
  x.wait_until([&] { return !first.runs; }, "the worker ends");
  CAF_CHECK(x.only().node != first.node);
}

CAF_TEST(each generation of a split and a merge has its own worker and keys) {
  workshop x;
  const auto& first = x.only();
  constexpr hash_range low{0, 0x3fffffff}, high{0x40000000, key_hash_max};
  x.network->set_faults({.delay_min = 2ms, .delay_max = 2ms});
  auto split = x.call(1, split_partition{.source = p, .boundary = high.first});
  CAF_REQUIRE(split);
  x.scheduler.run_for(1s);
  CAF_CHECK(x.only().here.keys == low && x.only(split->partition).here.keys == high);
  CAF_CHECK(x.only(split->partition).here.current == split->current);
  for (const auto& each : x.lives) // also the worker during the fence
    CAF_CHECK(&each == &first || each.here.keys == (each.here.partition == p ? low : high));
  CAF_CHECK(x.write_as(first, key_within(low)).error().code == status::partition_moved);
  CAF_CHECK(x.respond(1, worker_request{p, "probe", {}, key_within(high)}).code == status::partition_moved);
  CAF_REQUIRE(x.call(1, merge_partitions{p, split->partition}));
  x.scheduler.run_for(1s);
  CAF_CHECK(x.only().here.keys == hash_range{} && x.running(split->partition).empty());
  CAF_CHECK(x.write_as(x.only(), key_within(high)));
  auto plain = x.call(1, create_partition{});
  CAF_REQUIRE(plain);
  CAF_CHECK(!x.only(plain->partition).here.keys);
  CAF_REQUIRE(x.call(1, remove_partition{plain->partition}));
  x.wait_until([&] { return x.running(plain->partition).empty(); }, "the worker of a removed partition ends");
}

CAF_TEST(a halted state machine ends the worker) {
  workshop x{{.nodes = 1}};
  const auto& first = x.only();
  CAF_CHECK(!x.write_as(first, "poison"));
  x.wait_until([&] { return !first.runs; }, "the worker ends");
  auto asked = x.task(1, "hello");
  CAF_CHECK(outcome(asked.code) == proposal_outcome::not_applied && contains(asked.reason, "the state machine threw"));
  CAF_CHECK(x.running().empty());
}

CAF_TEST(a worker that crashes or does not start returns and the diagnosis says so) {
  workshop x;
  x.only();
  x.factory_failures = 6;
  CAF_CHECK(x.task(x.follower(), "crash").code == status::replication_failed);
  CAF_CHECK(contains(x.findings(), "worker \"probe\" has crashed: ") && contains(x.findings(), "a wheel is off"));
  auto early = x.task(x.follower(), "early");
  CAF_CHECK(early.code == status::no_worker && contains(early.reason, "its factory threw: no parts"));
  CAF_CHECK(contains(x.findings(), "no parts"));
  x.only();
  CAF_CHECK(x.task(x.follower(), "hello").response.view() == "hello");
  x.wait_until([&] { return x.findings().empty(); }, "the finding ends");
  CAF_CHECK(x.tasks["crash"] == 1 && x.tasks["early"] == 0);
}

CAF_TEST(a worker that ends normally returns only in the next term) {
  workshop x;
  const auto& first = x.only();
  CAF_CHECK(x.task(first.node, "finish").code == status::success);
  auto asked = x.task(first.node, "hello");
  CAF_CHECK(asked.code == status::no_worker && contains(asked.reason, "has ended normally"));
  auto long_timeout =
    x.respond(first.node, worker_request{.partition = p, .name = "probe", .timeout = std::chrono::hours{24}});
  CAF_CHECK(long_timeout.code == status::no_worker); // the kit waits for ten minutes
  CAF_CHECK(x.running().empty() && x.findings().empty());
  CAF_REQUIRE(x.call(first.node, step_down{p}));
  CAF_CHECK(x.task(first.node, "hello").code == status::success);
}

CAF_TEST(a worker that ignores its exit message is killed before its successor starts) {
  workshop x{{.nodes = 1}};
  x.only();
  x.ignores_exit = true;
  x.task(1, "crash");
  const auto& stubborn = x.only();
  CAF_REQUIRE(x.call(1, split_partition{.source = p}));
  CAF_CHECK(stubborn.runs);
  x.wait_until([&] { return !stubborn.runs; }, "the worker is killed");
  CAF_CHECK_EQUAL(x.only().beside, 0u);
  x.stop(1);
  x.scheduler.settle();
  CAF_CHECK(std::ranges::none_of(x.lives, &life::runs));
}

CAF_TEST(registrations run side by side and end one by one) {
  workshop x{{.nodes = 1, .partitions = 2}};
  auto token = std::make_shared<int>();
  auto other = spawn_on_leader(
    x.node(1), p, [token, make = x.factory(1)](auto& on, const auto& here) { return make(on, here); }, "other");
  auto twin = spawn_on_leader(x.node(1), p, x.factory(1), "other");
  CAF_REQUIRE(other && twin && spawn_on_leader(x.node(1), p, x.factory(1)));
  CAF_CHECK(x.call(1, worker_request{p, "other"}));
  CAF_CHECK(x.respond(1, worker_request{partition_id{2}, "other"}).code == status::no_worker);
  CAF_CHECK(x.running().size() == 3 && contains(x.findings(), "an earlier registration has the same name"));
  twin->end();
  other->end();
  x.wait_until([&] { return token.use_count() == 1; }, "the node releases the factory");
  CAF_CHECK(x.running().size() == 2 && x.findings().empty());
}

CAF_TEST(a worker does not keep its node alive) {
  workshop x{{.nodes = 1}};
  x.stop(1);
  auto own = spawn_raft(*x.system, x.config_of(1), x.parts_of(1), spawn_idle_machine(*x.system, 1)).value();
  CAF_REQUIRE(spawn_on_leader(own, p, x.factory(1)));
  x.wait_until([&] { return x.running().size() == 1; }, "the worker starts");
  const auto& worker = *x.running()[0];
  own = nullptr;
  x.wait_until([&] { return !worker.runs; }, "the worker ends with the last handle of its node");
  auto late = x.ask<query_result>(worker.here.log, query{});
  x.scheduler.settle();
  CAF_CHECK(late->error && failure_of(*late->error).code == status::stopping);
}

CAF_TEST(each of 1000 partitions has a worker and quiesces) {
  workshop x{{.nodes = 1, .partitions = 1000}};
  x.wait_until([&] { return x.respond(1, get_status{.brief = true}).quiesced.size() >= 1000; }, "the partitions rest");
  CAF_CHECK(x.lives.size() == 1000 && std::ranges::all_of(x.lives, &life::runs));
  auto before = x.scheduler.steps();
  x.scheduler.run_for(10s);
  CAF_CHECK_LESS(x.scheduler.steps() - before, 1000u);
}

// -- requests -------------------------------------------------------------------------------------------------------

CAF_TEST(wrong registrations and requests get a clear error) {
  workshop x{{.nodes = 1}};
  auto make = x.factory(1);
  CAF_CHECK(contains(spawn_on_leader(x.node(1), system_partition, make).error().message, "partition 0"));
  CAF_CHECK(contains(spawn_on_leader(x.node(1), p, nullptr).error().message, "factory"));
  CAF_CHECK(contains(spawn_on_leader(x.node(1), p, make, std::string(256, 'x')).error().message, "255"));
  CAF_CHECK(contains(spawn_on_leader({}, p, make).error().message, "spawn_raft"));
  CAF_CHECK(x.respond(1, worker_request{.name = "probe"}).code == status::invalid_argument);
  CAF_CHECK(x.respond(1, worker_request{system_partition, "probe"}).code == status::invalid_argument);
  CAF_CHECK(x.respond(1, worker_request{p}).code == status::invalid_argument);
  CAF_CHECK(x.respond(1, worker_request{partition_id{9}, "probe"}).code == status::unknown_partition);
  CAF_CHECK(contains(x.respond(1, worker_request{p, "porbe"}).reason, "\"porbe\" of partition 1 is not registered"));
  CAF_CHECK(x.task(1, std::string(x.config_of(1).payload_bytes_max + 1, 'x')).code == status::payload_too_large);
  auto foreign = x.ask<query_result>(x.only().here.log, query{system_partition});
  x.scheduler.settle();
  CAF_CHECK(foreign->error && failure_of(*foreign->error).code == status::invalid_argument);
  CAF_CHECK(x.tasks.empty());
}

CAF_TEST(a rejection or an exception fails only one request) {
  workshop x;
  const auto& worker = x.only();
  for (auto number : x.up()) {
    auto ends_with = [&](const std::string& payload, status code, const std::string& words) {
      auto result = x.task(number, payload);
      return result.code == code && contains(result.reason, words) && result.leader.id == raft_id{worker.node};
    };
    CAF_CHECK(ends_with("reject", status::rejected, "not today"));
    CAF_CHECK(ends_with("reject by error", status::rejected, "not tomorrow"));
    CAF_CHECK(ends_with("throw", status::worker_failed, "has thrown; the exception is in the log"));
    CAF_CHECK(ends_with("lie", status::worker_failed, "try again"));
    CAF_CHECK(ends_with("large", status::result_lost, "respond in parts"));
    CAF_CHECK(ends_with("hello", status::success, ""));
  }
  CAF_CHECK(worker.runs && std::ranges::all_of(x.tasks, [](const auto& each) { return each.second == 3; }));
  CAF_CHECK(x.respond(x.follower(), worker_request{p, "probe", {}, {}, false}).code == status::node_is_not_leader);
}

CAF_TEST(a request waits for an election but is not retried after a lost response) {
  workshop x;
  auto from = x.follower();
  x.only();
  x.lose<node_response>();
  CAF_CHECK(x.task(from, "lost").code == status::proposal_timeout);
  x.lose<>();
  auto held = x.ask<worker_result>(x.node(from), worker_request{p, "probe", bytes{"hold"}});
  x.wait_until([&] { return x.tasks["hold"] == 1; }, "the worker has the request");
  x.isolate(x.only().node);
  CAF_CHECK(x.await(held).code == status::replication_failed);
  x.heal();
  x.crash(x.only().node);
  CAF_CHECK(x.task(x.up().front(), "early").code == status::success);
  CAF_CHECK(x.tasks["lost"] == 1 && x.tasks["hold"] == 1 && x.tasks["early"] == 1);
}

CAF_TEST(a worker that does not respond has a bounded mailbox) {
  workshop x{{.nodes = 1}};
  x.only();
  auto open = x.crowd(1, worker_tasks_max + 1, worker_request{p, "probe", bytes{"hold"}});
  CAF_CHECK_EQUAL(x.count(open, status::proposal_timeout), worker_tasks_max);
  CAF_CHECK(x.task(1, "hello").code == status::proposal_queue_full);
  CAF_CHECK(contains(x.findings(), "has not responded to a request"));
  caf::anon_send(x.only().actor, true);
  x.scheduler.settle();
  CAF_CHECK(x.task(1, "hello").code == status::success && x.findings().empty());
  auto large = x.crowd(1, 17, worker_request{p, "probe", bytes{"hold" + std::string((1 << 20) - 4, 'x')}});
  CAF_CHECK_EQUAL(x.count(large, status::proposal_queue_full), 1u);
}

CAF_TEST(the workers of a node share a limit) {
  workshop x{{.nodes = 1, .partitions = 17}};
  bytes large{"hold" + std::string((1 << 20) - 4, 'x')};
  for (std::uint64_t id = 1; id <= 17; ++id) {
    x.only(partition_id{id});
    auto open = x.crowd(1, 16, worker_request{partition_id{id}, "probe", large, {}, false});
    CAF_CHECK_EQUAL(open.back()->done(), id == 17);
  }
  CAF_CHECK(contains(x.task(1, "hello").reason, "has 16 pending requests"));
  CAF_CHECK(
    contains(x.respond(1, worker_request{partition_id{17}, "probe", large}).reason, "the workers of the leader"));
}

namespace {

/// Sends requests through all nodes and a client, during one fault after the other.
void check_once_under_faults(std::uint64_t seed, std::map<proposal_outcome, int>& outcomes) {
  workshop x{{.partitions = 2, .seed = seed}};
  client_config settings{.nodes = {}, .seed = seed};
  for (auto number : x.up())
    settings.nodes.push_back({.id = raft_id{number}, .local = x.node(number)});
  auto client = spawn_client(*x.system, std::move(settings)).value();
  x.network->set_faults({.loss = 0.03, .duplication = 0.3, .reordering = 0.2, .delay_min = 1ms, .delay_max = 20ms});
  std::mt19937_64 random{seed};
  std::vector<pending_ptr<worker_result>> open;
  for (auto round = 0; round < 12; ++round) {
    auto victim = random() % 3 + 1;
    for (auto i = 0; i < 20; ++i) {
      auto name = std::to_string(open.size());
      worker_request request{.name = "probe", .payload = bytes{name}, .key = name};
      auto from = x.up()[random() % x.up().size()];
      open.push_back(i % 3 == 0 ? x.ask<worker_result>(client, request) : x.ask<worker_result>(x.node(from), request));
      x.scheduler.run_for(std::chrono::milliseconds{random() % (i < 10 ? 20 : 200)});
      if (i == 8 && round % 4 == 0)
        x.crash(victim);
      else if (i == 8 && round % 4 == 1)
        x.isolate(victim);
      else if (i == 8 && round % 4 == 2)
        x.ask<operation_result>(x.node(from), transfer_leadership{p, raft_id{victim}});
      else if (i == 0 && round % 4 == 3)
        x.ask<change_result>(x.node(from), split_partition{.source = p});
    }
    x.heal();
    if (!x.is_up(victim))
      caf::anon_send(client, client_node{.id = raft_id{victim}, .local = x.start(victim).value()});
  }
  x.scheduler.run_for(15s);
  caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
  for (std::size_t i = 0; i < open.size(); ++i) {
    CAF_REQUIRE(open[i]->done());
    auto result = open[i]->value ? outcome(open[i]->value->code) : proposal_outcome::unknown;
    auto arrivals = x.tasks[std::to_string(i)];
    auto is_permission = result == proposal_outcome::applied
                           ? arrivals == 1 && open[i]->value->response.view() == std::to_string(i)
                           : arrivals <= (result == proposal_outcome::unknown ? 1 : 0);
    if (!is_permission)
      CAF_ERROR("seed " << seed << ": request " << i << " has arrived " << arrivals << " times");
    ++outcomes[result];
  }
  CAF_CHECK_EQUAL(x.misdirected, 0);
  CAF_CHECK(std::ranges::all_of(x.lives, [](const life& each) { return each.beside == 0; }));
  CAF_CHECK(x.only().runs);
}

} // namespace

CAF_TEST(each request arrives at most once under faults and its outcome is accurate) {
  std::map<proposal_outcome, int> outcomes;
  const auto* more = std::getenv("KOMMANDER_WORKER_SEEDS");
  for (std::uint64_t seed = 1; seed <= (more != nullptr ? std::stoull(more) : 10); ++seed)
    check_once_under_faults(seed, outcomes);
  CAF_MESSAGE("applied: " << outcomes[proposal_outcome::applied] << ", unknown: " << outcomes[proposal_outcome::unknown]
                          << ", not applied: " << outcomes[proposal_outcome::not_applied]);
  CAF_CHECK_GREATER(outcomes[proposal_outcome::unknown], 0);
  CAF_CHECK_GREATER(outcomes[proposal_outcome::applied], 3 * outcomes[proposal_outcome::unknown]);
}

CAF_TEST(a request at the leader keeps its own timeout behind an older request) {
  workshop x;
  auto leader = x.only().node;
  auto older = x.ask<worker_result>(x.node(leader), worker_request{p, "probe", bytes{"hold"}});
  x.wait_until([&] { return x.tasks["hold"] == 1; }, "the worker has the request");
  worker_request hurried{p, "probe", bytes{"hold"}};
  hurried.timeout = 100ms;
  auto before = x.scheduler.now();
  CAF_CHECK(x.respond(leader, hurried).code == status::proposal_timeout);
  CAF_CHECK(x.scheduler.now() - before < 1s && x.tasks["hold"] == 2);
  CAF_CHECK(x.await(older).code == status::proposal_timeout);
}
