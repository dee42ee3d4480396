/// The key-value store of kommander-server, and its clients in other processes.
#define CAF_SUITE process_store

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <httplib.h>
#include <sys/resource.h>

#include <csignal>
#include <filesystem>
#include <future>
#include <mutex>

#include "kommander/kv.hpp"
#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"
#include "tests/support/linearizability/checker.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/system_config.hpp"

using namespace process_test;
using namespace kommander;

namespace {

cluster_options store_servers(std::size_t nodes) {
  return {.nodes = nodes, .partitions = 1, .serves_store = true};
}

/// Client of the store that knows one server at first.
struct store_user {
  store_user(const cluster& servers, std::size_t node)
    : actor{spawn_client(system, {.nodes = {{.address = servers.client_address(node)}}}).value()} {}

  ~store_user() {
    caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
  }

  /// Returns an absent key as an item without a revision.
  [[nodiscard]] failure_or<kv::item> find(const std::string& key) const {
    auto found = store.get(key);
    return !found && kv::rejection_of(found.error()) == kv::rejection_code::missing
             ? failure_or<kv::item>{kv::item{key}}
             : found;
  }

  [[nodiscard]] failure_or<kv::committed> swap(const kv::item& seen, std::string value) const {
    return store.commit(kv::transaction{}.expect(seen.key, seen.mod_revision).put(seen.key, std::move(value)));
  }

  test::middleman_config config;
  caf::actor_system system{config};
  client_actor actor;
  kv::store store{system, actor};
};

/// Counter in one key, with the history of all threads.
class shared_counter {
public:
  /// Reads the value, and swaps it for the next one. Returns true if the swap is applied.
  bool count(const store_user& user) {
    auto invoked = ++now_;
    auto found = user.find("counter/x");
    if (!found)
      return false;
    auto value = found->mod_revision ? std::stoull(found->value) : 0;
    note(linearizability::read(0, value, invoked, ++now_));
    auto swap = linearizability::swap(0, value, value + 1, ++now_);
    auto written = user.swap(*found, std::to_string(value + 1));
    auto has_response = written || written.error().code == status::rejected;
    if (has_response) {
      swap.swapped = written.ok();
      swap.responded = ++now_;
    }
    if (has_response || outcome(written.error().code) == proposal_outcome::unknown)
      note(swap);
    return written.ok();
  }

  linearizability::history history;

private:
  void note(const linearizability::operation& what) {
    std::lock_guard guard{mutex_};
    history.push_back(what);
  }

  std::atomic<linearizability::moment> now_{0};
  std::mutex mutex_;
};

/// Returns the soft and the hard limit of a process's open files.
std::pair<std::uint64_t, std::uint64_t> file_limits_of(const child& process) {
  rlimit limit{};
  CAF_REQUIRE_EQUAL(::prlimit(process.pid(), RLIMIT_NOFILE, nullptr, &limit), 0);
  return {limit.rlim_cur, limit.rlim_max};
}

} // namespace

CAF_TEST(a server without options serves kommanderctl and HTTP and stops with open watches) {
  namespace fs = std::filesystem;
  if (skipped("the ports 7101 and 7201",
              find_listening({{raft_id{1}, {"127.0.0.1", 7101}}, {raft_id{2}, {"127.0.0.1", 7201}}}, timeout).empty()
                ? ""
                : "another process listens there"))
    return;
  cluster unused{store_servers(1)};
  const auto& in = unused.scratch();
  child server{{{"/bin/sh", "-c", R"(cd "$0" && umask 0 && ulimit -Sn 1024 && exec "$1")", in / "", unused.program(0)},
                in / "output"}};
  CAF_REQUIRE(eventually([&] { return read_file(in / "output").find(" is up ") != std::string::npos; }));
  auto [soft, hard] = file_limits_of(server);
  CAF_CHECK(soft >= std::min<std::uint64_t>(hard, 65'536));
  CAF_CHECK(run_program(in, {ctl_path(), "put", "users/ann", "Ann"}).end == ending{});
  httplib::Client web{"127.0.0.1", 7201};
  web.set_read_timeout(timeout);
  auto found = web.Get("/v1/kv/users/ann");
  CAF_CHECK(found && found->status == 200 && found->body.find("Ann") != std::string::npos);
  for (const auto* directory : {"kommander-data", "kommander-data/log", "kommander-data/store"})
    CAF_CHECK(fs::status(in / directory).permissions() == fs::perms::owner_all);

  child tool{{{ctl_path(), "watch", "users/"}, in / "watched"}};
  std::atomic<bool> has_event{false};
  auto stream = std::async(std::launch::async, [&] {
    httplib::Client own{"127.0.0.1", 7201};
    own.set_read_timeout(timeout);
    own.Get("/v1/watch?prefix=users/", [&](const char* data, std::size_t size) {
      has_event = has_event || std::string_view{data, size}.find("users/bob") != std::string::npos;
      return true;
    });
  });
  CAF_CHECK(eventually([&] {
    web.Put("/v1/kv/users/bob", "Bob", "text/plain");
    return has_event && read_file(in / "watched").find("Bob") != std::string::npos;
  }));
  server.signal(SIGTERM);
  CAF_CHECK(server.await_end(timeout) == ending{});
  CAF_MESSAGE(read_file(in / "output"));
}

CAF_TEST(a server with the default settings compacts its log) {
  with_cluster(store_servers(1), [](cluster& servers, client& user) {
    store_user writer{servers, 0};
    const std::string value(kv::value_bytes_max, 'x');
    auto is_compacted = [&] {
      return std::ranges::any_of(user.status(0).partitions,
                                 [](const auto& each) { return each.partition && each.first > log_index{10}; });
    };
    for (auto mebibytes = 0; mebibytes < 256 && !is_compacted(); ++mebibytes)
      CAF_REQUIRE(writer.store.put("one/key", value).ok());
    CAF_CHECK(eventually(is_compacted));
  });
}

CAF_TEST(a server keeps the store although it is killed) {
  cluster servers{store_servers(1)};
  store_user user{servers, 0};
  for (auto round = 0; round < 3; ++round) {
    servers.start(0);
    for (auto i = 0; i < 100; ++i) {
      auto found = user.find("folder" + std::to_string(i % 7) + "/" + std::to_string(i));
      if (!found)
        CAF_FAIL(found.error().message << "\n" << servers.describe());
      CAF_REQUIRE_EQUAL(found->value, round == 0 ? "" : std::to_string(round));
      CAF_REQUIRE(user.swap(*found, std::to_string(round + 1)).ok());
    }
    if (round < 2)
      servers.kill(0);
  }
  CAF_CHECK(servers.terminate(0) == ending{});
}

CAF_TEST(the store is linearizable while each server is paused in turn) {
  cluster servers{store_servers(3)};
  servers.start_all();
  const store_user users[] = {{servers, 0}, {servers, 1}, {servers, 2}};
  shared_counter counter;
  auto count_at = [&](std::size_t node) {
    return std::async(std::launch::async, [&, node] {
      auto swaps = 0;
      return eventually([&] { return counter.count(users[node % 3]) && ++swaps == 10; });
    });
  };
  for (std::size_t node = 0; node < 3; ++node)
    CAF_REQUIRE(count_at(node).get());
  for (std::size_t paused = 0; paused < 3; ++paused) {
    auto interrupted = count_at(paused);
    servers.process(paused).signal(SIGSTOP);
    CAF_CHECK(count_at(paused + 1).get());
    auto late = count_at(paused); // a former leader must not serve it from stale state
    CAF_CHECK(count_at(paused + 2).get());
    servers.resume(paused);
    CAF_CHECK(interrupted.get() && late.get());
  }
  CAF_CHECK_EQUAL(linearizability::check(counter.history).why, "");
}

CAF_TEST(a call to a paused server ends after the timeout of its request) {
  with_cluster(store_servers(1), [](cluster& servers, client&) {
    test::middleman_config config;
    caf::actor_system system{config};
    auto node = connect(system, servers.client_address(0), timeout).value();
    servers.pause(0);
    CAF_CHECK(call(node, query{.timeout = std::chrono::milliseconds{1}}).error().code == status::proposal_timeout);
    servers.resume(0);
  });
}

CAF_TEST(an idle client finds a new member before its only node leaves) {
  cluster servers{store_servers(1)};
  servers.start(0);
  client{servers}.await_ready(0);
  auto added = servers.add_node();
  servers.admit_joiners();
  store_user user{servers, 0};
  CAF_CHECK(user.store.put("users/ann", "Ann").ok());
  CAF_CHECK(user.store.put("users/big", std::string(7 << 20, 'x')).error().code == status::payload_too_large);
  servers.start(added);
  test::middleman_config config;
  caf::actor_system system{config};
  auto first = connect(system, servers.client_address(0), timeout).value();
  CAF_CHECK(eventually([&] { return call(first, get_membership{})->roster.in_role(member_role::voter).size() == 2; }));
  CAF_CHECK(call(first, leave_cluster()).ok());
  servers.kill(0);
  auto found = user.store.get("users/ann");
  CAF_CHECK_EQUAL(found ? found->value : found.error().message, "Ann");
}

// The store's actor ends with its last response. With CAF 1.x, an operation in this moment once stopped all later ones.
CAF_TEST(an operation that begins while the last one ends gets its response) {
  test::plain_config config;
  caf::actor_system system{config};
  auto rejecting = system.spawn([]() -> caf::behavior {
    return {[](const client_query&) -> caf::result<client_query_result> { return caf::sec::runtime_error; }};
  });
  kv::store store{system, caf::actor_cast<client_actor>(rejecting)};
  auto responses = std::make_shared<std::atomic<int>>(0);
  constexpr int rounds = 20'000;
  for (auto begun = 0; begun < rounds && *responses == begun; ++begun) {
    store.get("key", [responses](const failure_or<kv::item>&) { ++*responses; });
    auto deadline = std::chrono::steady_clock::now() + timeout;
    while (*responses == begun && std::chrono::steady_clock::now() < deadline)
      std::this_thread::yield(); // a thread that sleeps would wake too late
  }
  CAF_CHECK_EQUAL(responses->load(), rounds);
  caf::anon_send_exit(rejecting, caf::exit_reason::user_shutdown);
}

CAF_TEST(a client gives up a paused leader when it is replaced and not at a timeout) {
  with_cluster(store_servers(3), [](cluster& servers, client& observer) {
    store_user user{servers, 0};
    auto leader = observer.leader_of(1, 0);
    auto reaches_leader = [&] {
      leader = observer.leader_of(1, 0);
      auto read = call(user.actor, client_read{"a"});
      return read && read->node == read->result.leader.id && observer.leader_of(1, 0).term == leader.term;
    };
    CAF_REQUIRE(eventually(reaches_leader));
    servers.pause(leader.node);
    worker_request task{partition_id{1}, "any"};
    task.timeout = std::chrono::minutes{1};
    auto result = call(user.actor, task, std::chrono::minutes{2});
    servers.resume(leader.node);
    CAF_CHECK(!result && result.error().code == status::replication_failed);
  });
}

CAF_TEST(another node serves a feed read that waits at a paused one) {
  with_cluster(store_servers(3), [](cluster& servers, client& observer) {
    store_user user{servers, 0};
    std::set<raft_id> connected;
    CAF_REQUIRE(eventually([&] {
      if (auto read = call(user.actor, client_read{.key = "a", .policy = read_policy::local}))
        connected.insert(read->node);
      return connected.size() == 3;
    }));
    auto follower = (observer.leader_of(1, 0).node + 1) % 3;
    servers.pause(follower);
    for (std::uint64_t turn = 0; turn < 3; ++turn) {
      read_applied read{.from = {cursor_stage::starting, partition_id{1}, log_index{1}}, .turn = turn};
      applied_page page;
      auto keep = [&](cafx::message_content& response) { page = cafx::take<applied_page>(response).value(); };
      kommander::detail::send_and_wait(caf::actor_cast<caf::strong_actor_ptr>(user.actor), caf::make_message(read),
                                       std::chrono::minutes{1}, {}, keep);
      CAF_CHECK(page.code == status::success);
    }
    servers.resume(follower);
  });
}
