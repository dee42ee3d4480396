// Splits and merges that copy first and fence only for the remaining delta.
#include "kommander/client.hpp"
#include "tests/support/cluster/keyed_cluster.hpp"

#define CAF_SUITE cluster_moves_under_writes
#include <caf/test/unit_test.hpp>

#include <cstdlib>

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id p1{1}, p2{2};
constexpr std::size_t part_bytes = 400;

/// Callers that ask again as soon as they have a response, and never retry a request. Together they outrun the copy.
class busy_cluster : public keyed_cluster {
public:
  busy_cluster(std::uint64_t seed, std::size_t keys, std::uint32_t partitions = 1)
    : keyed_cluster{{.partitions = partitions, .seed = seed, .adjust = adjust}, divisible_under_writes},
      words_(keys) {
    client_config reach;
    reach.seed = seed;
    for (auto number : up()) {
      reach.nodes.push_back({.id = raft_id{number}, .local = node(number)});
      watches[number - 1]->reported_bytes = keys * 100;
    }
    client_ = spawn_client(*system, reach).value();
    load_until([&] { return acknowledged() >= keys; });
    network->set_faults({.delay_min = 1ms, .delay_max = 3ms});
  }

  ~busy_cluster() override {
    caf::anon_send_exit(std::exchange(client_, {}), caf::exit_reason::user_shutdown);
    scheduler.settle();
  }

  void load_until(const std::function<bool()>& condition) {
    auto is_open = [](const auto& each) { return static_cast<bool>(each); };
    auto has_ended = false;
    for (auto begun = now(); !has_ended || std::ranges::any_of(callers_, is_open); scheduler.run_for(1ms)) {
      require(now() - begun < 1min, "the load ends");
      has_ended = has_ended || condition();
      for (std::size_t i = 0; i < callers_.size(); ++i)
        if (!callers_[i] || callers_[i]())
          callers_[i] = has_ended ? nullptr : next_request(i);
    }
  }

  void change_under_load(const change_partitions& what) {
    auto response = ask<change_result>(node(1), what);
    load_until([&] { return response->done(); });
    CAF_CHECK(response->value && response->value->code == status::success);
    check();
  }

  std::size_t sum(std::size_t keyed_watch::*count) const {
    return (*watches[0]).*count + (*watches[1]).*count + (*watches[2]).*count;
  }

  std::vector<std::string> failures;
  std::chrono::milliseconds longest{0}; ///< Longest wait of a request, in virtual time.

private:
  /// Returns true when its request has ended.
  using caller = std::function<bool()>;

  static void adjust(raft_config& config) {
    config.snapshot_chunk_bytes = part_bytes / 4;
    config.compact_every_operations = 20;
  }

  /// Callers use the client and each node. One in five reads.
  caller next_request(std::size_t number) {
    auto at = ++requests_ * 7 % words_.size();
    auto key = "key" + std::to_string(at) + "/x";
    auto word = std::to_string(requests_) + std::string(50, 'w');
    auto written = [=, this](const propose_result&) { expect(key, word), ++words_[at]; };
    auto read = [=, this, known = words_[at]](const query_result& x) {
      if (std::stoul(std::string{x.response.view()}) < known)
        failures.push_back("a query misses words of " + key);
    };
    auto policy = requests_ % 2 == 0 ? read_policy::leader : read_policy::follower;
    bytes payload{key + "=" + word};
    if (number % 4 == 0 && number % 5 == 0)
      return follow(ask<client_query_result>(client_, client_query{key, bytes{key}, policy}), read);
    if (number % 4 == 0)
      return follow(ask<client_write_result>(client_, client_write{.key = key, .type = "put", .payloads = payload}),
                    written);
    if (number % 5 == 0)
      return follow(ask<query_result>(node(number % 4), query{.payload = bytes{key}, .policy = policy, .key = key}),
                    read);
    return follow(ask<propose_result>(node(number % 4), propose{.type = "put", .payloads = payload, .key = key}),
                  written);
  }

  template <class Response, class Then>
  caller follow(pending_ptr<Response> response, Then then) {
    return [=, this, begun = now()] {
      if (!response->done())
        return false;
      longest = std::max(longest, now() - begun);
      auto take = [&](const auto& x) {
        x.code == status::success ? then(x) : failures.push_back(std::string{to_string(x.code)} + ": " + x.reason);
      };
      if constexpr (requires { Response::result; })
        take(response->value.value().result);
      else
        take(response->value.value());
      return true;
    };
  }

  client_actor client_;
  std::vector<caller> callers_{40};
  std::vector<std::size_t> words_; ///< Number of acknowledged words of each key.
  std::size_t requests_ = 0;
};

void check_service(const busy_cluster& x) {
  CAF_CHECK_EQUAL(x.failures, std::vector<std::string>{});
  CAF_CHECK_LESS_OR_EQUAL(x.longest.count(), 500);
}

} // namespace

CAF_TEST(a copy ends under faster writes and leaves little for the fence whatever its size) {
  for (std::size_t keys : {300, 1200}) {
    busy_cluster x{keys, keys};
    x.change_under_load(split_partition(p1));
    check_service(x);
    CAF_CHECK_GREATER(x.sum(&keyed_watch::unfenced_bytes), keys * 30);
    CAF_CHECK_LESS(x.sum(&keyed_watch::unfenced_bytes), 3 * x.watches[0]->reported_bytes); // 5 would force the fence
    CAF_CHECK_LESS(x.sum(&keyed_watch::fenced_bytes), 12 * part_bytes);
  }
}

/// KOMMANDER_MOVE_SEEDS and KOMMANDER_MOVE_FIRST in the environment select more seeds.
CAF_TEST(no request fails in a split or a merge) {
  auto number = [](const char* name, std::uint64_t otherwise) {
    const auto* text = std::getenv(name);
    return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
  };
  auto first = number("KOMMANDER_MOVE_FIRST", 1);
  for (auto seed = first; seed < first + number("KOMMANDER_MOVE_SEEDS", 3); ++seed) {
    busy_cluster x{seed, 40};
    x.change_under_load(split_partition(p1));
    x.change_under_load(seed % 2 == 0 ? merge_partitions(p1, p2) : merge_partitions(p2, p1));
    check_service(x);
  }
}

CAF_TEST(a new leader of the source or of the map begins the copy again while writes continue) {
  for (auto partition : {p1, system_partition}) {
    busy_cluster x{5, 200};
    auto begun = x.change(split_partition(p1));
    x.load_until([&] { return x.watches[0]->imports >= 3; });
    auto leader = x.leader_of(partition);
    CAF_REQUIRE(x.call(leader, transfer_leadership{partition, raft_id{leader % 3 + 1}}).ok());
    CAF_REQUIRE(x.map().find(begun.operation)->phase == operation_phase::copying);
    x.change_under_load(await_operation(begun.operation));
    check_service(x);
    CAF_CHECK_LESS(x.sum(&keyed_watch::fenced_bytes), 12 * part_bytes);
  }
}

CAF_TEST(during the copy the source keeps its generation and both logs are compacted) {
  for (auto merges : {false, true}) {
    busy_cluster x{6, 600, merges ? 2u : 1u};
    auto first_of = [&](partition_id id) {
      return x.await(x.ask<partition_status>(x.node(1), get_partition_status{id})).first;
    };
    auto begun = merges ? x.change(merge_partitions(p2, p1)) : x.change(split_partition(p1));
    x.wait_until([&] { return x.watches[0]->imports > 0; }, "the copy begins");
    auto target_first = first_of(p2);
    x.wait_until([&] { return first_of(p2) > target_first + 20; }, "imports alone let the target compact its log");
    auto source_first = first_of(p1);
    for (auto& watch : x.watches)
      watch->import_time = 1s;
    auto before = x.acknowledged();
    x.load_until([&] { return x.acknowledged() > before + 200; });
    CAF_CHECK(first_of(p1) > source_first);
    auto map = x.map();
    CAF_REQUIRE(map.find(begun.operation)->phase == operation_phase::copying);
    read_barrier read{p1}; // as a worker sends it
    read.expected_generation = map.find(p1)->current;
    CAF_CHECK(read.expected_generation == generation{1} && x.call(x.leader_of(p1), read).ok());
    CAF_CHECK_EQUAL(x.change(cancel_operation(begun.operation)).code, status::success);
    x.check();
    CAF_CHECK_EQUAL(x.failures, std::vector<std::string>{});
    CAF_CHECK_EQUAL(x.sum(&keyed_watch::fenced_bytes), 0u);
  }
}
