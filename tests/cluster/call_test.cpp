/// A node with the default parts, and calls with a uniform error type.
#define CAF_SUITE cluster_call
#include <caf/test/unit_test.hpp>

#include <future>
#include <latch>
#include <thread>

#include <caf/io/all.hpp>

#include "kommander/kommander.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/net/raw_socket.hpp"

using namespace kommander;

namespace {

struct app_config : caf::actor_system_config {
  raft_config raft;

  app_config() {
    load<caf::io::middleman>();
    setup(*this, raft);
  }
};

state_machine::behavior_type accept_all() {
  return {[](const apply_entries&) { return applied{}; }, no_queries};
}

struct fixture {
  test::temporary_directory directory;
  app_config config;
  caf::actor_system system{config};

  failure_or<raft_actor> start(raft_config settings = {}) {
    settings.data_dir = directory / "data";
    return spawn_raft(system, settings, system.spawn(accept_all));
  }

  /// Returns the error of a node that does not start.
  std::string rejection(const std::string& initial_members, const std::string& join) {
    raft_config settings;
    settings.node_name = "n1";
    settings.initial_members = initial_members;
    settings.join = join;
    auto node = start(settings);
    return node ? std::string{"it has started"} : node.error().message;
  }
};

constexpr partition_id p{1};

template <class Response>
bool fails_with(const failure_or<Response>& response, const std::string& words) {
  return !response && response.error().message.find(words) != std::string::npos;
}

} // namespace

CAF_TEST_FIXTURE_SCOPE(call_tests, fixture)

CAF_TEST(a thread calls a node and gets responses or failures) {
  auto node = start();
  CAF_REQUIRE(node);
  CAF_REQUIRE(call(*node, wait_for_leader{p}));
  auto written = call(*node, propose{p, "T", bytes{"x"}});
  CAF_REQUIRE(written);
  CAF_CHECK(written->index);
  auto lost = call(*node, propose{partition_id{77}, "T", bytes{"x"}});
  CAF_REQUIRE(!lost);
  CAF_CHECK(lost.error().code == status::unknown_partition);
  CAF_CHECK(!lost.error().message.empty());
  CAF_CHECK(call(*node, stop{}));
  auto late = call(*node, propose{p, "T", bytes{"x"}});
  CAF_REQUIRE(!late);
}

CAF_TEST(an actor gets only successful responses and errors with an outcome) {
  auto node = start();
  CAF_REQUIRE(node);
  CAF_REQUIRE(call(*node, wait_for_leader{p}));
  std::promise<propose_result> written;
  std::promise<caf::error> rejected;
  system.spawn([&](caf::event_based_actor* self) {
    ask(
      self, *node, propose{p, "T", bytes{"x"}}, [&](const propose_result& response) { written.set_value(response); },
      [](const caf::error&) {});
    ask(
      self, *node, propose{partition_id{77}, "T", bytes{"x"}}, [](const propose_result&) {},
      [&](const caf::error& why) { rejected.set_value(why); });
  });
  CAF_CHECK(written.get_future().get().index);
  auto why = rejected.get_future().get();
  CAF_CHECK(outcome(why) == proposal_outcome::not_applied);
  CAF_CHECK_NOT_EQUAL(cafx::describe(system, why).find("partition 77"), std::string::npos);
}

CAF_TEST(each request gets exactly one response and keeps the error of its receiver) {
  std::promise<int> counted;
  auto echo = system.spawn([]() -> caf::behavior {
    return {
      [](const get_metrics&) { return node_metrics{"metrics"}; },
      [](const get_settings&) -> caf::result<node_settings> {
        return error_of({status::unauthorized, "not you"});
      },
    };
  });
  auto rejected = call_unchecked(echo, get_settings{});
  CAF_REQUIRE(!rejected);
  CAF_CHECK(rejected.error().code == status::unauthorized);
  CAF_CHECK_EQUAL(rejected.error().message, "not you");
  system.spawn([&](caf::event_based_actor* self) {
    auto responses = std::make_shared<int>(0);
    ask(
      self, echo, get_metrics{}, [=](const node_metrics&) { ++*responses; }, [=](const caf::error&) { ++*responses; });
    ask(
      self, echo, get_settings{}, [](const node_settings&) {},
      [=, &counted](const caf::error&) { counted.set_value(*responses); });
  });
  CAF_CHECK_EQUAL(counted.get_future().get(), 1);
  caf::anon_send_exit(echo, caf::exit_reason::user_shutdown);
}

CAF_TEST(a finished call leaks no memory at its receiver) {
  auto caller = std::make_shared<caf::actor_addr>();
  auto echo = system.spawn([caller](caf::event_based_actor* self) -> caf::behavior {
    return {[self, caller](const get_metrics&) {
      *caller = self->current_sender()->address();
      return node_metrics{};
    }};
  });
  CAF_REQUIRE(call_unchecked(echo, get_metrics{}));
  CAF_CHECK(
    kommander::test::eventually([&] { return caf::actor_cast<caf::actor_control_block*>(*caller)->weak_refs == 1; }));
}

CAF_TEST(blocking functions are rejected on the shared scheduler threads) {
  auto node = start();
  CAF_REQUIRE(node);
  auto port = publish_client_port(system, *node, {"127.0.0.1", 0});
  CAF_REQUIRE(port);
  auto rejections = [&] {
    return int{fails_with(call(*node, get_status{}), "use `ask`")}
           + int{fails_with(connect(system, *port, std::chrono::milliseconds{1}), "caf::detached")}
           + int{fails_with(start(), "caf::detached")};
  };
  auto count_in = [&](auto run) {
    auto counted = std::make_shared<std::promise<int>>();
    run([=] { counted->set_value(rejections()); });
    return counted->get_future().get();
  };
  auto at_start = [&](auto work) { system.spawn([=](caf::event_based_actor*) { work(); }); };
  auto in_handler = [&](auto work) {
    caf::anon_send(system.spawn([=]() -> caf::behavior { return {[=](const get_metrics&) { work(); }}; }),
                   get_metrics{});
  };
  auto in_network = [&](auto work) { system.middleman().backend().post(work); };
  auto detached = [&](auto work) { system.spawn<caf::detached>([=](caf::event_based_actor*) { work(); }); };
  auto blocking = [&](auto work) { system.spawn([=](caf::blocking_actor*) { work(); }); };
  std::thread child; // it inherits the name of the scheduler's thread
  std::promise<void> spawned;
  auto in_child = [&](auto work) {
    at_start([&, work] {
      child = std::thread{work};
      spawned.set_value();
    });
  };
  for (auto i = 0; i < 8; ++i)
    CAF_CHECK(count_in(at_start) == 3);
  CAF_CHECK(count_in(in_handler) == 3);
  CAF_CHECK(count_in(in_network) == 3);
  CAF_CHECK(count_in(detached) == 0);
  CAF_CHECK(count_in(blocking) == 0);
  CAF_CHECK(count_in(in_child) == 0);
  spawned.get_future().wait();
  child.join();
  CAF_CHECK(call(*node, stop{}));
}

CAF_TEST(a timeout holds while all threads of the scheduler are blocked) {
  auto node = start();
  CAF_REQUIRE(node && call(*node, propose{p, "T", "x"}));
  auto threads = std::max(2u, std::thread::hardware_concurrency()); // as `setup` configures it
  auto blocked = std::make_shared<std::latch>(threads);
  std::promise<void> release;
  for (auto released = release.get_future().share(); threads > 0; --threads)
    system.spawn([=](caf::event_based_actor*) {
      blocked->count_down();
      released.wait();
    });
  blocked->wait();
  auto limited = call(*node, get_status{}, std::chrono::milliseconds{1});
  CAF_CHECK(!limited && limited.error().code == status::proposal_timeout);
  CAF_CHECK(fails_with(call(*node, wait_for_leader{p, {}, std::chrono::milliseconds{1}}), "scheduler are blocked"));
  release.set_value(); // the late responses must not reach the variables of the callers
  CAF_CHECK(call(*node, get_status{}));
  CAF_CHECK(call(*node, stop{}));
}

CAF_TEST(errors have the outcome of their status) {
  CAF_CHECK(outcome(error_of({status::proposal_timeout, "late"})) == proposal_outcome::unknown);
  CAF_CHECK(outcome(error_of({status::payload_too_large, "large"})) == proposal_outcome::not_applied);
  CAF_CHECK(outcome(caf::make_error(caf::sec::runtime_error)) == proposal_outcome::unknown);
  auto stopping = checked(propose_result{status::stopping, {}, {}, {}, {}});
  CAF_REQUIRE(!stopping);
  CAF_CHECK_EQUAL(stopping.error().message, "stopping");
}

CAF_TEST(wrong members in the settings are rejected by name) {
  auto says = [](const std::string& error, const std::string& words) { return error.find(words) != std::string::npos; };
  CAF_CHECK(says(rejection("n1@127.0.0.1:7001", "n1@127.0.0.1:7001"), "no other member"));
  CAF_CHECK(says(rejection("n2@127.0.0.1:7002,n3@127.0.0.1:7003", ""), "does not name this node, \"n1\""));
  CAF_CHECK(says(rejection("n1@127.0.0.1", ""), "initial_members: "));
  CAF_CHECK(says(rejection("", "127.0.0.1:7002,x"), "join: "));
  CAF_CHECK(says(rejection("n1@127.0.0.1:7001,n1@127.0.0.1:7002", ""), "has n1 twice"));
}

CAF_TEST(a request to join ends with a reason if an initial member is missing) {
  raft_config settings;
  settings.node_name = "n1";
  settings.join_timeout = std::chrono::milliseconds{300};
  {
    test::raw_listener own, missing; // free ports
    settings.initial_members = "n1@" + to_string(own.where()) + ",n2@" + to_string(missing.where());
  }
  auto node = start(settings);
  CAF_REQUIRE(node);
  auto late = call(*node, wait_for_join{}, std::chrono::seconds{30});
  CAF_REQUIRE(!late);
  CAF_CHECK_NOT_EQUAL(late.error().message.find("initial members"), std::string::npos);
  CAF_CHECK(fails_with(call(*node, wait_for_leader{p, {}, settings.join_timeout}), "n2 at 127.0.0.1"));
  CAF_CHECK(fails_with(call(*node, checkpoint{p, false}), "n2 at 127.0.0.1"));
  call(*node, stop{});
}

CAF_TEST(a waiting node follows its current settings and says what it waits for) {
  raft_config settings;
  settings.node_name = "n1";
  settings.port = test::raw_listener{}.where().port;
  settings.data_dir = directory / "data";
  settings.initial_members = "n2@127.0.0.1:2,n3@127.0.0.1:3";
  auto parts = default_parts(settings);
  CAF_REQUIRE(parts && parts->bootstrap.join);
  auto waits_with = [&](bool joins, const std::string& words) {
    parts->bootstrap.join = joins;
    parts->transport = middleman_transport();
    settings.port = 0;
    app_config own;
    caf::actor_system process{own};
    auto node = spawn_raft(process, settings, *parts, process.spawn(accept_all));
    CAF_REQUIRE(node);
    auto response = call(*node, checkpoint{p, false});
    call(*node, stop{});
    return fails_with(response, words);
  };
  CAF_CHECK(waits_with(true, "trying to join through"));
  CAF_CHECK(waits_with(true, "trying to join through"));
  // Unlike the setting, the parts of an initial member may list only the other ones.
  CAF_CHECK(waits_with(false, "a new cluster starts"));
}

CAF_TEST(an initial member accepts settings that join its own cluster and no others) {
  auto run = [&](const std::string& initial_members, const std::string& join) {
    raft_config settings;
    settings.node_name = "n1";
    settings.port = test::raw_listener{}.where().port;
    settings.data_dir = directory / "data";
    auto own = "n1@127.0.0.1:" + std::to_string(settings.port);
    settings.initial_members = initial_members == "n1" ? own : initial_members;
    settings.join = join == "n1" ? own : join;
    app_config own_config;
    caf::actor_system process{own_config};
    auto node = spawn_raft(process, settings, process.spawn(accept_all));
    if (!node)
      return node.error().message;
    CAF_CHECK(call(*node, propose{p, "T", "x"}));
    call(*node, stop{});
    return std::string{};
  };
  const std::string others = "n2@127.0.0.1:2,n3@127.0.0.1:3";
  CAF_CHECK_EQUAL(run("n1", ""), "");
  for (const auto& error : {run(others, ""), run("", others), run("n1", others)})
    CAF_CHECK(error.starts_with("the log belongs to an initial member"));
  CAF_CHECK_EQUAL(run("n1", "n1"), "");
}

CAF_TEST(a listener from before the start receives the first event) {
  auto first = std::make_shared<std::promise<void>>();
  auto listener = listen<restore_started>(system, [first](const restore_started& event) {
    if (!event.partition)
      first->set_value();
  });
  raft_config settings;
  settings.data_dir = directory / "data";
  auto node = spawn_raft(system, settings, system.spawn(accept_all), {listener});
  CAF_REQUIRE(node);
  CAF_CHECK(first->get_future().wait_for(std::chrono::minutes{1}) == std::future_status::ready);
  call(*node, stop{});
}

CAF_TEST(the metrics include the sync time of the default log) {
  auto node = start();
  CAF_REQUIRE(node && call(*node, propose{p, "T", "x"}));
  auto text = call(*node, get_metrics{})->text;
  std::string name = "\nkommander_wal_sync_seconds_total ";
  CAF_CHECK(std::stod(text.substr(text.find(name) + name.size())) > 0);
  call(*node, stop{});
}

CAF_TEST(a batch fails unless all entries succeed and its status says whether a retry is safe) {
  auto code_of = [](const std::vector<status>& codes) {
    propose_batch_result batch;
    for (auto code : codes)
      batch.results.push_back({code, {}, {}, {}, {}});
    auto response = checked(batch);
    return response ? status::success : response.error().code;
  };
  constexpr auto full = status::proposal_queue_full;
  CAF_CHECK_EQUAL(code_of({}), status::success);
  CAF_CHECK((code_of({status::success, status::success}) == status::success));
  CAF_CHECK((code_of({full, status::invalid_argument}) == full));
  CAF_CHECK((code_of({status::success, status::rejected}) == status::rejected));
  CAF_CHECK((code_of({status::rejected, status::result_lost}) == status::result_lost));
  CAF_CHECK((code_of({full, status::proposal_timeout, status::success}) == status::proposal_timeout));
  for (auto committed : {status::success, status::rejected, status::result_lost})
    CAF_CHECK((code_of({full, committed}) == status::partly_applied));
  CAF_CHECK(outcome(status::partly_applied) == proposal_outcome::unknown);
  propose_result failed{full, {}, {}, {}, {}};
  CAF_CHECK((fails_with(checked(propose_batch_result{{failed, failed}}), "proposal_queue_full")));
}

CAF_TEST(a client needs only an address and reports why it cannot use a node) {
  raft_config settings;
  settings.node_name = "n1";
  auto node = start(settings);
  CAF_REQUIRE(node && call(*node, wait_for_join{}));
  auto port = publish_client_port(system, *node, {"127.0.0.1", 0});
  CAF_REQUIRE(port);
  app_config other_config;
  caf::actor_system other{other_config};
  auto write = [&](const client_node& to, const std::string& cluster, int seconds) {
    client_config wanted{{to}};
    wanted.security.cluster_id = cluster;
    auto client = spawn_client(other, wanted).value();
    auto response = call(client, client_write{"key", "T", "x", std::chrono::seconds{seconds}});
    if (response)
      CAF_CHECK(call(client, client_read{"key"})->node == derive_node_id("n1"));
    caf::anon_send_exit(client, caf::exit_reason::user_shutdown);
    return response;
  };
  CAF_CHECK(write({.address = *port}, "default", 30));
  CAF_CHECK(write({.name = "wrong", .address = *port}, "default", 30));
  CAF_CHECK(fails_with(write({.address = *port}, "staging", 2), "belongs to cluster \"default\""));
  call(*node, stop{});
  CAF_CHECK(fails_with(write({.name = "n1", .address = *port}, "default", 2), "n1: cannot connect"));
}

CAF_TEST_FIXTURE_SCOPE_END()
