/// Round trips and messages of writes, reads and snapshots between distant nodes, counted in virtual time.
#define CAF_SUITE cluster_distance

#include <set>

#include "tests/support/cluster/vault_cluster.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::pending_ptr;
using cluster_test::test_cluster;
using cluster_test::vault_cluster;

namespace {

constexpr auto p = test_cluster::p;

/// Requests of a load: at most `in_flight` at a time, with a `pause` after each.
struct offered_load {
  std::size_t in_flight = 0;
  std::chrono::microseconds pause{0};
};

/// Costs of a load.
struct trip_counts {
  double mean = 0;    ///< Round trips of a request.
  double worst = 0;   ///< Round trips of the slowest request.
  double appends = 0; ///< Appends with entries per follower and round trip.
  double rounds = 0;  ///< Heartbeat rounds in each round trip.
};

struct distant_cluster : test_cluster {
  explicit distant_cluster(std::chrono::milliseconds round_trip)
    : test_cluster{cluster_test::spawn_idle_machine, {.adjust = [](raft_config& x) { x.enable_quiescence = false; }}},
      trip{round_trip} {
    network->set_faults({.delay_min = trip / 2, .delay_max = trip / 2});
    start_all();
    leader = leader_of(p);
    scheduler.run_for(1s);
    network->lose([this, watched = follower()](const raft_message& message) {
      if (message.partition != p || without_disk(message.to).value() != watched)
        return false;
      if (const auto* append = std::get_if<append_request>(&message.body))
        appends += append->entries.empty() ? 0 : 1;
      if (const auto* beat = std::get_if<heartbeat>(&message.body))
        rounds.insert(beat->round);
      return false;
    });
  }

  ~distant_cluster() override {
    network->lose({});
  }

  /// Offers a load for some round trips. `expected`: the round trips that the network alone needs for a request.
  template <class Request>
  trip_counts measure(std::size_t number, const Request& request, offered_load load, int expected = 1) {
    auto time = [this] { return system->clock().now(); };
    auto trips = [this](auto span) { return std::chrono::duration<double>{span} / trip; };
    std::vector<std::pair<pending_ptr<response_of<Request>>, decltype(time())>> open;
    trip_counts result;
    double responses = 0;
    auto collect = [&] {
      return 0 < std::erase_if(open, [&](const auto& each) {
               if (!each.first->done())
                 return false;
               require(each.first->value && each.first->value->code == status::success, "the request succeeds");
               result.mean += trips(time() - each.second);
               result.worst = std::max(result.worst, trips(time() - each.second));
               ++responses;
               return true;
             });
    };
    appends = 0;
    rounds.clear();
    auto begun = time();
    while (time() - begun < 4 * expected * trip) {
      open.emplace_back(ask<response_of<Request>>(node(number), request), time());
      scheduler.run_until([&] { return collect() && false; }, load.pause);
      if (open.size() == load.in_flight)
        require(scheduler.run_until(collect, 1min), "a request ends");
    }
    while (!open.empty())
      require(scheduler.run_until(collect, 1min), "a request ends");
    result.mean /= responses;
    result.appends = static_cast<double>(appends) / trips(time() - begun);
    result.rounds = static_cast<double>(rounds.size()) / trips(time() - begun);
    CAF_MESSAGE(trip.count() << " ms, " << responses << " requests: " << result.mean << " round trips, at most "
                             << result.worst << "; " << result.appends << " appends, " << result.rounds << " rounds");
    return result;
  }

  /// Returns closed loops and open ones.
  [[nodiscard]] std::vector<offered_load> loads() const {
    std::chrono::microseconds whole = trip;
    return {{1, 0us}, {16, whole / 200}, {1000, whole / 3}, {1000, whole / 100}};
  }

  std::chrono::milliseconds trip;
  std::size_t leader = 0;
  std::size_t appends = 0;
  std::set<std::uint64_t> rounds;
};

/// A follower, 20 ms away, that needs a snapshot of many chunks.
struct distant_snapshot : vault_cluster {
  static constexpr std::size_t window_bytes = 3200; // 32 chunks

  explicit distant_snapshot(std::size_t state_bytes)
    : vault_cluster{{.adjust = [](raft_config& x) {
        x.append_bytes_max = x.inflight_bytes_max = window_bytes;
        x.snapshot_step_timeout = 10min;
      }}} {
    propose_with_retry(p, "put", std::string(state_bytes, 'x'));
    victim = left_behind();
  }

  ~distant_snapshot() override {
    network->lose({});
  }

  /// Runs the snapshot transfer. `lose_each`: the interval between lost chunks or responses. 0: none is lost.
  void transfer(network_faults faults, std::size_t lose_each = 0) {
    faults.delay_min = faults.delay_max = 10ms;
    network->set_faults(faults);
    network->lose([this, lose_each](const raft_message& message) {
      const auto* chunk = std::get_if<snapshot_chunk>(&message.body);
      const auto* reply = std::get_if<snapshot_reply>(&message.body);
      if (message.partition != p || (chunk == nullptr && reply == nullptr))
        return false;
      if (reply != nullptr) {
        stored = std::max(stored, reply->offset);
      } else {
        begun = sent == 0 ? now() : begun;
        sessions.insert(chunk->session);
        sent += chunk->data.size();
        size = std::max<std::uint64_t>(size, chunk->offset + chunk->data.size());
        in_flight_max = std::max(in_flight_max, size - stored);
      }
      return lose_each != 0 && ++messages % lose_each == 0;
    });
    heal();
    require(wait_for([this] { return watches[victim - 1]->imports > 0; }), "the snapshot arrives");
    trips = (now() - begun) / 20ms;
    CAF_MESSAGE(size << " bytes in " << trips << " round trips; " << sent << " sent, " << in_flight_max
                     << " in flight");
    check();
  }

  std::size_t victim = 0;
  std::size_t messages = 0;
  std::set<std::uint64_t> sessions;
  std::uint64_t size = 0, sent = 0, stored = 0, in_flight_max = 0;
  std::chrono::milliseconds begun{0};
  std::int64_t trips = 0;
};

} // namespace

CAF_TEST(a write takes one round trip at each distance in closed and open loops) {
  for (auto trip : {2ms, 20ms, 150ms}) {
    distant_cluster x{trip};
    for (auto load : x.loads()) {
      auto counts = x.measure(x.leader, propose{p, "put", "x"}, load);
      CAF_CHECK_LESS(counts.worst, 1.15);
      CAF_CHECK_LESS(counts.appends, 18.0);
    }
  }
}

CAF_TEST(a read takes one round trip at each distance in closed and open loops) {
  for (auto trip : {2ms, 20ms, 150ms}) {
    distant_cluster x{trip};
    for (auto load : x.loads()) {
      auto counts = x.measure(x.leader, read_barrier{p}, load);
      CAF_CHECK_LESS(counts.worst, 1.15);
      CAF_CHECK_LESS(counts.rounds, 19.0);
    }
  }
}

CAF_TEST(a write or a read through a follower takes one more round trip) {
  distant_cluster x{20ms};
  auto follower = x.follower();
  for (auto load : x.loads())
    CAF_CHECK_LESS(x.measure(follower, read_barrier{p, read_policy::follower}, load, 2).worst, 2.3);
  for (auto load : {offered_load{16, 100us}, {1000, 1ms}})
    CAF_CHECK_LESS(x.measure(follower, propose{p, "put", "x"}, load, 2).worst, 2.3);
}

CAF_TEST(one round serves all reads that wait) {
  distant_cluster x{20ms};
  x.crowd(x.leader, 1, read_barrier{p});
  CAF_CHECK_EQUAL(x.count(x.crowd(x.leader, 500, read_barrier{p}), status::success), 500u);
  CAF_CHECK_LESS_OR_EQUAL(x.rounds.size(), 3u); // the round of the first read, theirs, and a periodic one
}

CAF_TEST(a snapshot keeps a window of bytes in flight) {
  distant_snapshot x{32'000};
  x.transfer({});
  CAF_CHECK_EQUAL(x.in_flight_max, distant_snapshot::window_bytes);
  CAF_CHECK_LESS_OR_EQUAL(x.trips, 17); // for more than 320 chunks
  CAF_CHECK_EQUAL(x.sent, x.size);
}

CAF_TEST(a snapshot session survives lost and duplicated and reordered chunks) {
  distant_snapshot x{10'000};
  x.transfer({.duplication = 0.1, .reordering = 0.05}, 23);
  CAF_CHECK_EQUAL(x.sessions.size(), 1u);
  CAF_CHECK_GREATER(x.sent, x.size);
  CAF_CHECK_GREATER(x.in_flight_max, 100u);
  CAF_CHECK_LESS_OR_EQUAL(x.in_flight_max, distant_snapshot::window_bytes);
}
