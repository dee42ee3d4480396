/// The pool for blocking work: ordering, limits, shutdown, and virtual time.
#define CAF_SUITE blocking_pool

#include "actors/caf/blocking_pool.hpp"

#include <caf/test/unit_test.hpp>

#include <array>
#include <atomic>
#include <future>
#include <latch>
#include <set>
#include <thread>

#include "kommander/testing/virtual_scheduler.hpp"
#include "tests/support/system_config.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

struct virtual_pool {
  struct config : test::plain_config {
    config() {
      testing::use_virtual_time(*this);
    }
  };

  explicit virtual_pool(std::uint64_t seed) : scheduler{system, seed} {}

  config settings;
  caf::actor_system system{settings};
  testing::virtual_scheduler scheduler;
  blocking_pool pool{{.threads_max = 4, .system = &system, .dedicated_threads = false}};
};

/// Makes a request from a new actor, which only that request keeps alive.
caf::error request_from_actor(caf::actor_system& system, blocking_pool& pool, std::function<void()> work,
                              std::chrono::milliseconds timeout = {}) {
  auto result = std::make_shared<std::promise<caf::error>>();
  auto future = result->get_future();
  system.spawn([&pool, result, work, timeout](caf::event_based_actor* self) {
    pool.request(
      *self, "", work, [result](const caf::error& error) { result->set_value(error); }, timeout);
  });
  return future.get();
}

} // namespace

CAF_TEST(jobs with one key run in order and need no lock) {
  constexpr int jobs = 2000;
  std::array<int, 6> in_order{};
  blocking_pool pool{{.threads_max = 4}};
  {
    std::vector<std::jthread> submitters;
    for (std::size_t key = 0; key < in_order.size(); ++key)
      submitters.emplace_back([&pool, &count = in_order[key], key] {
        for (auto i = 0; i < jobs; ++i)
          pool.submit({std::to_string(key), [&count, i] { count += count == i ? 1 : 0; }});
      });
  }
  pool.finish();
  for (auto count : in_order)
    CAF_CHECK(count == jobs);
}

CAF_TEST(an abandoned thread is replaced and may outlive its pool) {
  std::promise<std::thread::id> started;
  std::promise<void> release;
  auto ended = std::make_shared<std::promise<void>>();
  auto has_ended = ended->get_future();
  auto resource = std::make_shared<int>();
  auto has_run = false;
  {
    blocking_pool pool{{.serial_by_key = false}};
    auto hang = [&started, ended, released = release.get_future().share()] {
      started.set_value(std::this_thread::get_id());
      released.wait();
      ended->set_value();
    };
    auto thread = started.get_future();
    pool.submit({.key = {}, .run = hang, .resource = resource});
    pool.submit({{}, [&] { has_run = true; }});
    pool.abandon(thread.get());
  }
  CAF_CHECK(has_run && resource.use_count() == 1);
  release.set_value();
  has_ended.wait();
}

CAF_TEST(a blocked key occupies one thread and delays no other key) {
  std::latch released{1}, other_ran{1};
  std::atomic<int> behind = 0;
  blocking_pool pool{{.threads_max = 2}};
  pool.submit({"a", [&] { released.wait(); }});
  for (auto i = 0; i < 3; ++i)
    pool.submit({"a", [&] { ++behind; }});
  pool.submit({"b", [&] { other_ran.count_down(); }});
  other_ran.wait();
  CAF_CHECK(behind == 0);
  released.count_down();
  pool.finish();
  CAF_CHECK(behind == 3);
}

CAF_TEST(jobs behind a blocked key count against the limit although threads are free) {
  std::latch released{1};
  blocking_pool pool{{.threads_max = 4, .queued_weight_max = 1}};
  CAF_CHECK(pool.submit({"a", [&] { released.wait(); }}));
  CAF_CHECK(pool.submit({"a", [] {}}));
  CAF_CHECK(!pool.submit({"a", [] {}}));
  CAF_CHECK(pool.submit({"b", [] {}}));
  released.count_down();
}

CAF_TEST(jobs wait for a bounded number of threads in a bounded queue) {
  std::latch blocked{2}, released{1}, ended{3};
  std::atomic<int> runs = 0;
  test::plain_config config;
  caf::actor_system system{config};
  blocking_pool pool{{.threads_max = 2, .queued_weight_max = 10, .serial_by_key = false, .system = &system}};
  for (auto i = 0; i < 2; ++i)
    CAF_CHECK(pool.submit({"", [&] { blocked.count_down(), released.wait(); }}));
  blocked.wait();
  auto submit = [&](std::size_t weight) { return pool.submit({"", [&] { ++runs, ended.count_down(); }, {}, weight}); };
  CAF_CHECK(submit(5));
  CAF_CHECK(submit(5));
  CAF_CHECK(!submit(1));
  CAF_CHECK(submit(0));
  CAF_CHECK(runs == 0);
  released.count_down();
  ended.wait();
  CAF_CHECK(pool.submit({"", [] {}, {}, 10}));
}

CAF_TEST(a full thread pool rejects work and drops that of clients that have left) {
  for (auto is_serial : {false, true}) {
    std::latch released{1};
    std::string order;
    std::atomic<bool> stays{true};
    blocking_pool pool{{.queued_weight_max = 3, .serial_by_key = is_serial}};
    pool.submit({"", [&] { released.wait(); }});
    CAF_CHECK(pool.submit({"a", [&] { order += "1"; }}) && pool.submit({"a", [&] { order += "2"; }}));
    CAF_CHECK(pool.submit({"a", [&] { order += "3"; }, [&] { return stays.load(); }}));
    CAF_CHECK(!pool.submit({"b", [&] { order += "4"; }}));
    stays = false;
    CAF_CHECK(pool.submit({"b", [&] { order += "5"; }}));
    released.count_down();
    pool.finish();
    CAF_CHECK_EQUAL(order, "152"); // round-robin across keys
  }
}

CAF_TEST(cancelled jobs never run and do not pile up behind a blocked thread) {
  std::latch released{1};
  auto runs = std::make_shared<int>(0);
  blocking_pool pool;
  pool.submit({"0", [&] { released.wait(); }});
  for (auto i = 0; i < 1000; ++i)
    pool.submit({std::to_string(i % 3), [runs] { ++*runs; }, [] { return false; }});
  CAF_CHECK(runs.use_count() < 100);
  pool.submit({"0", [runs] { ++*runs; }});
  released.count_down();
  pool.finish();
  CAF_CHECK(*runs == 1);
}

CAF_TEST(a thread pool takes as many jobs in a burst as one by one) {
  for (auto round = 0; round < 20; ++round) {
    std::latch released{1};
    blocking_pool pool{{.threads_max = 16, .queued_weight_max = 3, .serial_by_key = false}};
    auto taken = 0;
    while (pool.submit({"", [&] { released.wait(); }}))
      ++taken;
    released.count_down();
    CAF_CHECK(taken == 16 + 3);
  }
}

CAF_TEST(blocked shares leave threads to others and still finish) {
  std::latch released{1}, other_ran{1};
  std::atomic<int> runs = 0;
  auto block = [&] {
    released.wait();
    ++runs;
  };
  blocking_pool pool{{.threads_max = 96, .serial_by_key = false}};
  for (const auto& [share, threads] : {std::pair{"a", 64U}, {"b", 22U}, {"c", 7U}, {"d", 2U}}) {
    for (auto i = 0; i < 200; ++i)
      pool.submit({.key = share + std::to_string(i % 3), .run = block, .share = share});
    CAF_CHECK(pool.saturated_shares()[share].threads == threads);
  }
  pool.submit({.key = "e", .run = [&] { other_ran.count_down(); }, .share = "e"});
  other_ran.wait();
  CAF_CHECK(!pool.saturated_shares().contains("e"));
  released.count_down();
  pool.finish();
  CAF_CHECK(runs == 800);
  CAF_CHECK(pool.saturated_shares().empty());
}

CAF_TEST(a share grows when another one frees its threads) {
  std::latch released{1}, all_running{6};
  blocking_pool pool{{.threads_max = 9, .serial_by_key = false}};
  for (auto i = 0; i < 6; ++i)
    pool.submit({.key = "a", .run = [&] { released.wait(); }, .share = "a"});
  for (auto i = 0; i < 6; ++i)
    pool.submit({.key = "b", .run = [&] { all_running.arrive_and_wait(); }, .share = "b"});
  CAF_CHECK(pool.saturated_shares()["b"].threads == 2U);
  released.count_down();
  all_running.wait();
}

CAF_TEST(an abandoned thread no longer counts toward its share) {
  std::promise<void> release;
  auto started = std::make_shared<std::promise<std::thread::id>>();
  auto thread = started->get_future();
  auto block = [released = release.get_future().share()] { released.wait(); };
  auto hang = [started, block] {
    started->set_value(std::this_thread::get_id());
    block();
  };
  blocking_pool pool{{.threads_max = 3, .serial_by_key = false}};
  pool.submit({.key = {}, .run = hang, .share = "a"});
  for (auto i = 0; i < 2; ++i)
    pool.submit({.key = {}, .run = block, .share = "a"});
  CAF_CHECK(pool.saturated_shares().contains("a"));
  pool.abandon(thread.get());
  CAF_CHECK(pool.saturated_shares().empty());
  release.set_value();
}

CAF_TEST(in virtual time the jobs beyond a share run even after the pool has finished) {
  virtual_pool x{1};
  auto runs = 0;
  for (auto i = 0; i < 10; ++i)
    x.pool.submit({.key = std::to_string(i), .run = [&] { ++runs; }, .share = "a"});
  CAF_CHECK(x.pool.saturated_shares()["a"].threads == 3U);
  x.pool.finish();
  x.scheduler.settle();
  CAF_CHECK_EQUAL(runs, 10);
}

CAF_TEST(a job may throw and its destructor may submit another) {
  std::latch ran{1};
  blocking_pool pool;
  std::shared_ptr<void> held{nullptr, [&](void*) { pool.submit({"a", [&] { ran.count_down(); }}); }};
  CAF_CHECK(pool.submit({"a", [owned = std::move(held)] { throw std::runtime_error{"expected by the test"}; }}));
  ran.wait();
}

CAF_TEST(the actor system waits for the jobs of a destroyed pool) {
  std::latch released{1};
  std::atomic<bool> has_run = false;
  {
    test::plain_config config;
    caf::actor_system system{config};
    {
      blocking_pool pool{{.system = &system}};
      pool.submit({"", [&] { released.wait(); }});
      pool.submit({"", [&] { has_run = true; }});
    }
    released.count_down();
  }
  CAF_CHECK(has_run.load());
}

CAF_TEST(a request completes in its actor after success or exception or timeout or rejection) {
  std::latch released{1};
  test::plain_config config;
  caf::actor_system system{config};
  blocking_pool pool{{.system = &system}};
  auto may_block = false;
  CAF_CHECK(!request_from_actor(system, pool, [&] { may_block = cafx::may_block("a job").ok(); }));
  CAF_CHECK(may_block);
  CAF_CHECK(cafx::exception_message(request_from_actor(system, pool, [] { throw std::runtime_error{"no"}; })) == "no");
  CAF_CHECK(request_from_actor(
              system, pool, [&] { released.wait(); }, 1ms)
            == caf::sec::request_timeout);
  released.count_down();
  pool.finish();
  CAF_CHECK(cafx::is_status_error(request_from_actor(system, pool, [] {})));
}

CAF_TEST(in virtual time the seed decides the order across keys) {
  auto order_of = [](std::uint64_t seed) {
    virtual_pool x{seed};
    std::string order;
    for (auto name : {'a', 'b', '1', '2'})
      x.pool.submit({name < 'a' ? "digits" : "letters", [&order, name] { order += name; }});
    CAF_CHECK(order.empty());
    x.scheduler.settle();
    return order;
  };
  std::set<std::string> orders;
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    auto order = order_of(seed);
    CAF_CHECK(order == order_of(seed));
    orders.insert(order);
  }
  CAF_CHECK((orders == std::set<std::string>{"ab12", "a1b2", "a12b", "1ab2", "1a2b", "12ab"}));
}
