// Nodes with a slow state machine, and a client, under more and less load than they can serve.
#define CAF_SUITE overload
#include <caf/test/unit_test.hpp>

#include <algorithm>

#include "kommander/client.hpp"
#include "tests/support/cluster/respond_after.hpp"
#include "tests/support/cluster/test_cluster.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

namespace {

/// Needs `cost` for each entry and each query, one after the other. Adds its entries to `entries`.
machine_handle spawn_slow_machine(caf::actor_system& system, milliseconds cost, std::shared_ptr<std::size_t> entries) {
  return system.spawn([=](state_machine::pointer self) -> state_machine::behavior_type {
    auto delay = [=, busy_until = std::make_shared<caf::actor_clock::time_point>()](std::size_t count) {
      auto now = self->clock().now();
      *busy_until = std::max(*busy_until, now) + static_cast<int>(count) * cost;
      return std::max(std::chrono::ceil<milliseconds>(*busy_until - now), 1ms);
    };
    return {
      [=](const apply_entries& x) {
        *entries += x.entries.size();
        return cluster_test::respond_after(self, delay(x.entries.size()), applied{});
      },
      [=](const machine_query&) { return cluster_test::respond_after(self, delay(1), machine_response{}); },
    };
  });
}

enum class load_way { leader, follower, query, client };

struct load_stats {
  std::size_t served = 0;
  std::size_t rejected = 0; ///< At once, with a time for the retry.
  std::size_t failed = 0;   ///< All other outcomes.
  milliseconds wait_max{0};
};

/// With the default cost, its top rate is 1,000 requests a second.
class slow_cluster : public cluster_test::test_cluster {
public:
  explicit slow_cluster(load_way through, milliseconds cost = 1ms,
                        std::shared_ptr<std::size_t> entries = std::make_shared<std::size_t>())
    : test_cluster{[=](caf::actor_system& home, std::size_t) { return spawn_slow_machine(home, cost, entries); }},
      applied_entries{entries},
      way_{through} {
    start_all();
    propose_with_retry(p, "t", "first");
    leader = leader_of(p);
    client_config config;
    config.seed = 7;
    for (std::size_t i = 1; i <= 3; ++i)
      config.nodes.push_back({.id = raft_id{i}, .local = node(i)});
    client_ = spawn_client(*system, config).value();
  }

  ~slow_cluster() override {
    caf::anon_send_exit(std::exchange(client_, {}), caf::exit_reason::user_shutdown);
    scheduler.settle();
  }

  void offer(std::size_t count) {
    if (way_ == load_way::client)
      send(count, client_, client_write{"key", "t", "x"});
    else if (way_ == load_way::query)
      send(count, node(leader), query{p});
    else
      send(count, node(way_ == load_way::leader ? leader : cluster_test::next_node(leader)), propose{p, "t", "x"});
  }

  /// Returns the statistics of the requests that end in this time.
  load_stats open_loop(std::size_t per_second, milliseconds time) {
    return run(time, [&] { offer(per_second / 100); });
  }

  load_stats closed_loop(std::size_t callers, milliseconds time) {
    return run(time, [&] { offer(callers - tally_->open); });
  }

  bool reports_overload() {
    return std::ranges::count(call(leader, get_diagnosis{})->findings, finding_code::overloaded, &finding::code) > 0;
  }

  bool counts_rejections_by(const std::string& label) {
    auto text = call(leader, get_metrics{})->text;
    auto name = "\nkommander_overload_rejections_total{by=\"" + label + "\"} ";
    auto at = text.find(name);
    CAF_REQUIRE(at != std::string::npos);
    return text.at(at + name.size()) != '0';
  }

  std::size_t leader = 0;
  std::size_t successes = 0;                    ///< Since the start.
  std::shared_ptr<std::size_t> applied_entries; ///< Sum for all nodes.

private:
  struct tally {
    load_stats found;
    std::size_t open = 0;

    void note(const failure& why, milliseconds took) {
      auto is_early = why.code == status::proposal_queue_full && why.retry_after > 0ms && took == 0ms;
      ++(why.code == status::success ? found.served : is_early ? found.rejected : found.failed);
      found.wait_max = std::max(found.wait_max, took);
      --open;
    }
  };

  template <class Handle, class Request>
  void send(std::size_t count, const Handle& to, const Request& request) {
    tally_->open += count;
    system->spawn([=, all = tally_](caf::event_based_actor* self) {
      auto responded = [=, since = self->clock().now()](cafx::message_content* content, const caf::error& why) {
        auto got = content != nullptr ? cafx::take<response_of<Request>>(*content) : std::nullopt;
        all->note(got ? failure_of(*got) : failure_of(why),
                  std::chrono::floor<milliseconds>(self->clock().now() - since));
      };
      for (std::size_t i = 0; i < count; ++i)
        kommander::detail::send_request(*self, caf::actor_cast<caf::strong_actor_ptr>(to), caf::make_message(request),
                                        responded);
    });
  }

  load_stats run(milliseconds time, const std::function<void()>& each_step) {
    for (auto end = now() + time; now() < end; scheduler.run_for(10ms))
      each_step();
    auto found = std::exchange(tally_->found, {});
    CAF_MESSAGE(found.served << " served within " << found.wait_max.count() << " ms, " << found.rejected
                             << " rejected, " << found.failed << " failed");
    successes += found.served;
    return found;
  }

  load_way way_;
  client_actor client_;
  std::shared_ptr<tally> tally_ = std::make_shared<tally>();
};

bool has_no_error(const load_stats& found) {
  return found.served > 0 && found.rejected == 0 && found.failed == 0;
}

} // namespace

CAF_TEST(above its top rate a cluster keeps that rate and rejects the rest at once) {
  for (auto [way, load] : {std::pair{load_way::leader, 5000u},
                           {load_way::follower, 2000u},
                           {load_way::query, 2000u},
                           {load_way::client, 5000u}}) {
    slow_cluster x{way};
    auto before = x.status_of(x.leader);
    CAF_CHECK(has_no_error(x.open_loop(500, 1s)));
    CAF_CHECK_EQUAL(x.open_loop(load, 10s).failed, 0u);
    auto found = x.open_loop(load, 4s);
    CAF_CHECK(found.served >= 3800 && found.failed == 0);
    CAF_CHECK(found.wait_max <= 300ms);
    CAF_CHECK(x.reports_overload());
    CAF_CHECK(x.counts_rejections_by(way == load_way::client ? "client" : "node"));
    x.open_loop(500, 1s);
    found = x.open_loop(800, 3s);
    CAF_CHECK(has_no_error(found) && found.wait_max <= 100ms);
    CAF_CHECK(!x.reports_overload());
    x.open_loop(0, 1s);
    CAF_CHECK(x.status_of(x.leader).term == before.term);
    CAF_CHECK_EQUAL(*x.applied_entries, 3 * (1 + (way == load_way::query ? 0u : x.successes)));
  }
}

CAF_TEST(admin requests and requests with long timeouts succeed under overload) {
  slow_cluster x{load_way::query};
  x.open_loop(2000, 6s);
  x.offer(500);
  x.scheduler.settle();
  auto usual = x.ask<query_result>(x.node(x.leader), query{x.p});
  auto long_timeout = x.ask<query_result>(x.node(x.leader), query{.partition = x.p, .timeout = 1min});
  auto system_query = x.ask<query_result>(x.node(x.leader), query{system_partition});
  auto change = x.ask<change_result>(x.node(x.leader), change_partitions{clear_preference()});
  CAF_CHECK(x.await(usual).reason.find("this node is overloaded") != std::string::npos);
  CAF_CHECK(x.await(long_timeout).code == status::success);
  CAF_CHECK(x.await(system_query).code == status::success);
  CAF_CHECK(x.await(change).code == status::success);
}

CAF_TEST(overload admits or rejects a batch as a whole) {
  slow_cluster x{load_way::leader};
  x.open_loop(3000, 7s);
  propose_batch batch{x.p, {300, {"t", bytes{"x"}}}};
  x.offer(500);
  x.scheduler.settle();
  auto rejected = checked(x.respond(x.leader, batch));
  CAF_CHECK(!rejected && rejected.error().code == status::proposal_queue_full && rejected.error().retry_after > 0ms);
  x.open_loop(100, 300ms);
  CAF_CHECK(x.call(x.leader, batch).ok());
}

CAF_TEST(a burst and thousands of waiting callers get no error from a client) {
  slow_cluster x{load_way::client};
  x.offer(4000);
  CAF_CHECK_EQUAL(x.open_loop(0, 5s).served, 4000u);
  CAF_CHECK(has_no_error(x.closed_loop(4000, 10s)));
  CAF_CHECK(!x.counts_rejections_by("client") && !x.counts_rejections_by("node"));
}

CAF_TEST(a burst of slow queries is not retried while it is served) {
  slow_cluster x{load_way::query};
  x.offer(2000);
  CAF_CHECK_EQUAL(x.open_loop(0, 2100ms).served, 2000u);
  CAF_CHECK(x.open_loop(100, 100ms).wait_max <= 10ms);
}

CAF_TEST(a stall and a failover cause no error at a client) {
  slow_cluster x{load_way::client};
  CAF_CHECK(has_no_error(x.open_loop(700, 1s)));
  x.lose<append_request>();
  CAF_CHECK_EQUAL(x.open_loop(700, 2s).rejected, 0u);
  x.lose<>();
  CAF_CHECK(has_no_error(x.open_loop(700, 8s)));
  x.crash(x.leader);
  auto found = x.open_loop(700, 8s);
  CAF_CHECK(has_no_error(found) && found.served >= 5500);
}

CAF_TEST(a client keeps hundreds of writes in flight over a distance) {
  for (auto way : {load_way::client, load_way::follower}) {
    slow_cluster x{way, 0ms};
    x.network->set_faults({.delay_min = 50ms, .delay_max = 50ms});
    CAF_CHECK(has_no_error(x.open_loop(3000, 3s)));
    auto found = x.open_loop(3000, 2s); // 64 writes in each round trip would be 640 a second
    CAF_CHECK(has_no_error(found) && found.served >= 5400 && found.wait_max <= 400ms);
  }
}
