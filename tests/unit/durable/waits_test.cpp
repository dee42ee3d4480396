/// Waiting reads, awaited workflows and watches of outside callers: in a cluster, and with each message ordered by hand.
#define CAF_SUITE durable_waits

#include <random>

#include "actors/durable/client/wait_core.hpp"
#include "tests/unit/durable/inspected_cluster.hpp"
#include "tests/unit/durable/manual_partition.hpp"

namespace durable_waits_test {

using namespace durable_test;
using durable::wait_core;

struct lift {
  std::int64_t by = 1;
};
struct reach {
  std::int64_t level = 0;
};
struct climb {
  std::int64_t level = 0;
};
struct demolish {};
KOMMANDER_FIELDS(lift, by)
KOMMANDER_FIELDS(reach, level)
KOMMANDER_FIELDS(climb, level)
KOMMANDER_FIELDS(demolish)

struct tower {
  std::int64_t level = 0;
  std::vector<std::pair<std::int64_t, promise<std::int64_t>>> climbers; ///< With their goals.

  static inline std::size_t reads = 0;

  std::int64_t on(const reach& x) const {
    ++reads;
    return level >= x.level ? level : throw not_yet{};
  }

  std::int64_t on(const lift& x) {
    level += x.by;
    for (auto& [goal, arrival] : climbers) {
      if (level < 0)
        arrival.reject("sunk");
      else if (level >= goal)
        arrival.deliver(level);
    }
    return level;
  }

  auto on(const climb& x, context& here) {
    climbers.emplace_back(x.level, here.make_promise<std::int64_t>());
    on(lift{});
    return climbers.back().second;
  }

  void on(const demolish&, context& here) {
    here.destroy();
  }
};
KOMMANDER_FIELDS(tower, level, climbers)
KOMMANDER_DURABLE(tower, lift, reach, climb, demolish)

using levels = std::vector<std::int64_t>;
const durable_id pisa{"tower", "pisa"};

// -- in a cluster -----------------------------------------------------------------------------------------------------

struct towers {
  explicit towers(testing::cluster_options options = {}) : x{testing::release_of<tower>(), std::move(options)} {}

  /// Sends a request from a CAF actor, through a handle.
  template <class Message>
  auto start(Message message, std::chrono::milliseconds limit = 1h, std::optional<idempotency_key> key = {}) {
    auto open = x.ask<std::int64_t>(x.client(node).with_wait(limit).actor<tower>(name, key), message);
    x.run_for(1s);
    return open;
  }

  failure_or<std::int64_t> end_of(const testing::pending_ptr<std::int64_t>& open) {
    x.wait_until([&] { return open->done(); }, "the wait ends", 2min);
    return open->value ? failure_or<std::int64_t>{*open->value} : failure_of(*open->error);
  }

  bool is_accepted(const testing::pending_ptr<std::int64_t>& open, const char* cause) {
    auto result = end_of(open);
    return code_of(result) == status::accepted && says(result, cause);
  }

  std::int64_t raise(std::int64_t by = 1) {
    return must(x.call<tower>(name, lift{by}));
  }

  durable_watch watch(std::int64_t level = 0) {
    auto handle = x.client(node).watch<tower>(name, reach{level}, [this](const failure_or<std::int64_t>& next) {
      next ? seen.push_back(*next) : errors.push_back(next.error().code);
    });
    x.run_for(1s);
    return handle;
  }

  void await_level(std::int64_t level) {
    x.wait_until([&] { return !seen.empty() && seen.back() == level; }, "the watch catches up", 2min);
  }

  std::string name = pisa.name;
  std::size_t node = 0;
  levels seen;
  std::vector<status> errors;
  inspected_cluster x;
};

CAF_TEST(an isolated leader that never steps down gives up its waits) {
  towers t{{.adjust = [](raft_config& config) { config.enable_check_quorum = false; }}};
  auto handle = t.watch();
  auto leader = t.x.leader_of<tower>("pisa");
  t.x.silence(leader);
  t.await_level(must(t.x.call<tower>("pisa", lift{}, {.node = leader % 3 + 1})));
}

CAF_TEST_FIXTURE_SCOPE(cluster_waits, towers)

CAF_TEST(a waiting read sees earlier requests and lets later ones overtake it) {
  x.call_async<tower>(name, lift{});
  auto early = x.call_async<tower>(name, reach{0}), late = x.call_async<tower>(name, reach{2});
  CAF_CHECK_EQUAL(raise(), 2);
  CAF_CHECK(must(x.await(early)) == 1 && must(x.await(late)) == 2);
}

CAF_TEST(a wait ends at its limit) {
  auto patient = start(reach{1});
  CAF_CHECK(start(reach{1}, 0s)->done());
  auto result = x.call<tower>(name, reach{1});
  CAF_CHECK(code_of(result) == status::not_yet && says(result, "within 30000 ms"));
  raise();
  CAF_CHECK_EQUAL(must(end_of(patient)), 1);
}

CAF_TEST(idle waits run no handler and write no entry and raise no finding) {
  must(x.call<tower>(name, reach{0}));
  auto leader = x.leader_of<tower>(name);
  auto last_entry = [&] { return must(x.call(leader, get_partition_status{x.partition_of(pisa)})).last; };
  x.run_for(5s);
  auto before = last_entry();
  std::vector<testing::pending_ptr<failure_or<std::int64_t>>> all;
  for (std::size_t i = 0; i < 2 * worker_tasks_max; ++i)
    all.push_back(x.call_async<tower>(i % 2 == 0 ? name : std::to_string(i), reach{1}));
  auto keyed = start(reach{1}, 1h, idempotency_key{"k"});
  x.run_for(2s);
  tower::reads = 0;
  x.run_for(20s);
  CAF_CHECK(tower::reads == 0 && last_entry() == before);
  CAF_CHECK(must(x.call(leader, get_diagnosis{})).findings.empty());
  raise();
  CAF_CHECK(must(end_of(keyed)) == 1 && must(x.await(all[2046])) == 1 && !all[1]->done());
  CAF_CHECK_EQUAL(tower::reads, 2U); // equal reads run once, and those of other actors not at all
  raise();
  CAF_CHECK_EQUAL(must(end_of(start(reach{1}, 1h, idempotency_key{"k"}))), 1);
}

CAF_TEST(waits and watches survive failovers and splits and merges and outages) {
  auto handle = watch(1);
  CAF_CHECK(seen.empty());
  auto workflow = start(climb{7}), read = start(reach{7});
  x.cut_power(x.leader_of<tower>(name));
  await_level(raise());
  x.start_all();
  auto source = x.partition_of(pisa), target = x.split_at<tower>(name);
  await_level(raise());
  x.merge(source, target);
  await_level(raise());
  x.silence(x.leader_of<tower>(name));
  await_level(raise());
  for (auto each : x.up())
    x.isolate(each);
  x.run_for(45s);
  x.heal();
  await_level(raise());
  x.stop(x.leader_of<tower>(name));
  await_level(raise());
  CAF_CHECK(must(end_of(workflow)) == 7 && must(end_of(read)) == 7);
  CAF_CHECK((errors.empty() && seen == levels{1, 2, 3, 4, 5, 6, 7}));
}

CAF_TEST(a workflow that times out is applied once and its key attaches again) {
  idempotency_key key{"k"};
  CAF_CHECK(is_accepted(start(climb{2}, 2s, key), "within 2000 ms"));
  auto again = start(climb{2}, 1h, key);
  CAF_CHECK_EQUAL(raise(), 2);
  CAF_CHECK(must(end_of(again)) == 2 && must(end_of(start(climb{2}, 0s, key))) == 2);
}

CAF_TEST(after the commit only a result is not reported as accepted) {
  auto open = start(climb{9});
  raise(-2);
  CAF_CHECK(code_of(end_of(open)) == status::workflow_failed);
  raise(2);
  open = (node = 1, start(climb{9}));
  x.stop(1);
  CAF_CHECK(is_accepted(open, "stopping"));
}

CAF_TEST(a suspension of the actor or its type ends waits and watches) {
  for (const auto& target : {pisa, durable_id{"tower", ""}}) {
    auto workflow = start(climb{9}), read = start(reach{9});
    auto handle = watch();
    must(x.repair({target, repair_kind::suspend, "leaning"}));
    CAF_CHECK(is_accepted(workflow, "leaning") && code_of(end_of(read)) == status::suspended);
    must(x.repair({target, repair_kind::resume}));
    CAF_CHECK(std::exchange(errors, {}) == std::vector{status::suspended});
  }
}

CAF_TEST(a workflow never yields the result of a successor) {
  auto workflow = start(climb{5}, 1h, idempotency_key{"k"}), read = start(reach{5});
  x.call_async<tower>(name, demolish{});
  raise(5);
  CAF_CHECK(code_of(end_of(workflow)) == status::broken_promise && must(end_of(read)) == 5);
  must(x.call<tower>(name, demolish{}));
  x.run_for(90s); // the record expires, and with it the count of incarnations
  raise(5);
  CAF_CHECK(code_of(end_of(start(climb{5}, 1h, idempotency_key{"k"}))) == status::broken_promise);
}

CAF_TEST(one way messages and operators do not wait) {
  caf::anon_send(x.client().actor<tower>(name), climb{3});
  repair_actor send{
    .actor = pisa, .kind = repair_kind::send, .message = "climb", .content = R"({"level":3})", .key = "k"};
  x.run_for(5s);
  CAF_CHECK(code_of(x.repair(send)) == status::accepted);
  tower::reads = 0;
  CAF_CHECK_EQUAL(raise(), 3);
  x.run_for(1s);
  CAF_CHECK(tower::reads == 0 && must(x.repair(send)).response == "3");
}

CAF_TEST(a watch pauses until its listener asks for more and ends with its handle or an exception) {
  std::function<void()> resume;
  auto listener = [&](const failure_or<std::int64_t>& next, std::function<void()> more) {
    next ? seen.push_back(*next) : errors.push_back(next.error().code);
    resume = next && *next == 4 ? throw std::runtime_error{"four"} : std::move(more);
  };
  auto handle = x.client().watch<tower>(name, reach{}, listener);
  raise(), raise(), raise();
  resume();
  await_level(3);
  resume();
  handle.reset();
  std::ignore = x.client().watch<tower>(name, reach{}, listener);
  raise();
  handle = x.client().watch<tower>(name, reach{}, listener);
  x.run_for(1s);
  tower::reads = 0;
  raise();
  x.run_for(1s);
  CAF_CHECK((seen == levels{0, 3, 4} && errors == std::vector{status::result_lost} && tower::reads == 0));
}

CAF_TEST_FIXTURE_SCOPE_END()

// -- by hand ----------------------------------------------------------------------------------------------------------

struct manual_waits : host_app::manual_partition {
  manual_waits() {
    restart_with<tower>();
  }

  durable::wait_request wait_for(std::int64_t level, std::string caller = {}) {
    auto record = [this](const failure_or<bytes>& next) {
      next ? seen.push_back(must(decode<std::int64_t>(*next))) : errors.push_back(next.error().code);
    };
    return {pisa, {detail::pack(reach{level})}, record, {}, 1000h, std::move(caller)};
  }

  std::uint64_t park(durable::wait_request request) {
    return client.add(std::move(request), failure{status::not_yet, {}}, at, at);
  }

  durable::actor_response subscribe(std::uint64_t client_id, const std::string& credential) {
    auto batch = batch_of(pisa, reach{1});
    batch.client_id = client_id;
    batch.subscription = {0, credential};
    return run(batch).responses.at(1);
  }

  /// Moves each message one hop, or with `is_faulty` may delay, duplicate or lose it.
  void step(bool is_faulty) {
    at += 100ms, now += 100ms, steady += 100ms;
    for (const auto& each : client.take_attempts(at))
      calls.push_back({each.payload, [this](const auto& reply) { client.on_response(pisa, reply, at); }});
    for (const auto& each : client.take_polls(at))
      calls.push_back({encode(durable::host_task{each.content}),
                       [this, each](const auto& reply) { client.on_poll_response(each.content, reply, at); }});
    calls.remove_if([&](call_in_flight& each) {
      auto dice = is_faulty ? random() % 16 : 15;
      if (dice == 0 || (each.task != 0 && each.task <= restarted_at && !responses.contains(each.task)))
        return each.on_reply(failure{status::replication_failed, {}}), true;
      if (dice == 1 || (dice > 8 && each.task == 0))
        host->on_task(each.task = ++numbers, each.payload);
      return dice > 8 && responses.contains(each.task) && (each.on_reply(responses.at(each.task)), true);
    });
  }

  struct call_in_flight {
    bytes payload;
    durable::request_callback on_reply;
    durable::task_id task = 0;
  };

  wait_core client{{}};
  time_point at{1h};
  std::list<call_in_flight> calls;
  std::uint64_t restarted_at = 0;
  std::minstd_rand random;
  levels seen;
  std::vector<status> errors;
};

CAF_TEST_FIXTURE_SCOPE(manual_wait_tests, manual_waits)

CAF_TEST(no order of messages loses a wakeup) {
  for (std::int64_t level = 1; level <= 1000; ++level) {
    auto other = park(wait_for(level + 1));
    auto cancel_at = random() % 12, park_at = random() % 12, write_at = random() % 12;
    for (std::size_t i = 0; i < 12; ++i, commit()) {
      if (random() % 50 == 0)
        restart(), restarted_at = numbers;
      if (i == cancel_at)
        client.cancel(other);
      if (i == park_at)
        park(wait_for(level));
      step(true);
      if (i == write_at)
        give(batch_of(pisa, lift{}));
    }
    for (auto i = 0; i < 100 && seen.empty(); ++i)
      step(false), commit();
    CAF_REQUIRE(std::exchange(seen, {}) == levels{level});
  }
  for (auto i = 0; i < 100; ++i)
    step(false), commit();
  CAF_CHECK(calls.empty() && !client.next_due());
}

CAF_TEST(many different reads and the writes of a busy actor take turns) {
  for (auto i = 0; i < 1000; ++i)
    park(wait_for(1000 + i));
  park(wait_for(10));
  for (auto i = 0; i < 30; ++i) {
    step(false);
    tower::reads = 0;
    CAF_CHECK(run(batch_of(pisa, lift{})).responses.size() == 1 && tower::reads <= 256);
  }
  CAF_CHECK_EQUAL(seen.size(), 1U);
}

CAF_TEST(a guessed ticket yields no result) {
  auto accepted = run(batch_of(pisa, climb{2})).responses.at(0);
  auto rest = must(decode<durable::continuation>(accepted.payload));
  auto poll = [&](std::uint64_t error) {
    auto ticket = must(decode<durable::promise_ticket>(rest.read.payload));
    ticket.token += error;
    auto batch = batch_of(pisa, climb{});
    batch.requests.at(0).message.payload = encode(ticket);
    batch.subscription = {.awaits_promises = true};
    return run(batch).responses.at(0).code;
  };
  CAF_CHECK(poll(0) == status::not_yet);
  run(batch_of(pisa, lift{}));
  CAF_CHECK(poll(0) == status::success && poll(1) == status::result_lost);
}

CAF_TEST(a client bounds its waits and reclaims cancelled ones) {
  client = wait_core{{.requests_max = 4, .bytes_max = 1000}};
  auto large = wait_for(1), abandoned = wait_for(1);
  large.content.key = std::string(1000, 'k');
  abandoned.is_abandoned = [] { return true; };
  auto first = park(wait_for(1, "eve"));
  CAF_CHECK(!park(large) && park(wait_for(1, "eve")) && !park(wait_for(1, "eve")));
  CAF_CHECK(park(wait_for(1, "bob")) && park(abandoned) && !park(wait_for(1)));
  CAF_CHECK(errors == std::vector(3, status::proposal_queue_full));
  client.add(wait_for(1), failure{status::accepted, std::string{encode(durable::continuation{{}, 1}).view()}}, at, at);
  CAF_CHECK(errors.back() == status::accepted);
  client.cancel(first);
  at += 1s;
  CAF_CHECK(park(wait_for(1, "eve")) && park(wait_for(1)) && !park(wait_for(1)));
}

CAF_TEST(a host bounds its sessions and subscriptions for each credential) {
  for (auto each : {std::pair{"eve", 256}, {"bob", 192}, {"", 64}})
    for (auto i = 0; i <= each.second; ++i)
      CAF_REQUIRE((subscribe(++numbers + 1, each.first).code == status::success) == (i < each.second));
  park(wait_for(1));
  step(false), commit(), step(false);
  CAF_CHECK(errors == std::vector{status::proposal_queue_full});
  pass_time(11s);
  CAF_CHECK(subscribe(1, "eve").code == status::success);
  durable::host_context context{partition, keys, code, counters};
  context.now = [] { return hlc_timestamp{}; };
  context.steady = [this] { return steady; };
  context.random = [this] { return ++numbers; };
  durable::host_io io{std::make_shared<durable::host_context>(context)};
  durable::subscriptions table{io};
  auto fits = [&](std::uint64_t id, const char* type) {
    durable::request_batch batch{{type, std::string(9 << 20, 'n')}, id};
    batch.subscription = {0, std::to_string(id)};
    return table.subscribe(batch, 1).code == status::success;
  };
  CAF_CHECK(fits(1, "a") && !fits(1, "b") && fits(2, "a") && fits(3, "a") && !fits(4, "a"));
}

CAF_TEST(a batch without a receipt cannot write) {
  auto batch = batch_of(pisa, lift{});
  batch.subscription.emplace();
  CAF_CHECK(run(batch).responses.at(0).code == status::unknown_fields && entries == 0);
}

CAF_TEST_FIXTURE_SCOPE_END()

} // namespace durable_waits_test
