// The events and the charts of the console.
#include "net/http/api/timeline.hpp"
#include "tests/unit/diagnosis/facts.hpp"

#define CAF_SUITE diagnosis_timeline
#include <caf/test/unit_test.hpp>

using namespace diagnosis_test;
using net::sample_history;

namespace {

net::cluster_snapshot look_at(const healthy& x, std::uint64_t time = 0) {
  return {time, x.members, x.map, x.judged(), x.statuses};
}

struct fixture {
  net::timeline past;
  std::uint64_t time = 1'000'000;
  std::uint64_t shown = 0;

  fixture() {
    CAF_CHECK_EQUAL(news(healthy{}), "n1 has started. This list begins here.");
  }

  /// Polls a second later and returns the messages of the new events.
  std::string news(net::cluster_snapshot look) {
    look.time = time += 1000;
    past.add(look);
    std::string text;
    for (const auto& event : past.events())
      if (event.number > shown) {
        text += (text.empty() ? "" : " ") + event.text;
        shown = event.number;
      }
    return text;
  }

  std::string news(const healthy& x) {
    return news(look_at(x));
  }
};

} // namespace

CAF_TEST(an outage and a time without commits are gaps and not zero) {
  healthy x;
  auto idle = net::sample_of(look_at(x));
  CAF_CHECK(idle.rate == 0u && idle.lag == 0u && !idle.commit_p50 && !idle.commit_p99);
  x.replica(1).load = {.operations_per_second = 100, .commit_wait_p50 = 300us, .commit_wait_p99 = 900us};
  x.replica(1, 2).load = {.operations_per_second = 1, .commit_wait_p50 = 5000us, .commit_wait_p99 = 6000us};
  x.peer(2).lag = 5;
  x.peer(3).lag = 90'000;
  x.kill(3);
  auto busy = net::sample_of(look_at(x));
  CAF_CHECK(busy.rate == 101u && busy.commit_p50 == 300u && busy.commit_p99 == 6000u && busy.lag == 5u);
  x.kill(2); // n1 still reports the load of its last seconds
  auto down = net::sample_of(look_at(x));
  CAF_CHECK(!down.rate && !down.lag && !down.commit_p50 && !down.commit_p99);
  CAF_CHECK(down.members_up == 1u && down.unavailable == 3u);
}

CAF_TEST(a quiesced partition has its size and no load) {
  healthy x;
  x.replica(2).log_bytes = 4096;
  x.rest();
  auto look = look_at(x);
  auto run_stats = net::partition_stats_of(look).at(1);
  CAF_CHECK(run_stats.log_bytes == 4096 && run_stats.rate == 0.0 && run_stats.lag == 0u);
}

CAF_TEST(the history keeps one hour in order and marks a time without samples) {
  sample_history history;
  const auto& samples = history.samples();
  std::uint64_t time = 0;
  for (; time < 3 * sample_history::retention; time += 500)
    history.add({time, 7});
  CAF_CHECK_EQUAL(samples.size(), sample_history::retention / sample_history::step + 1);
  history.add({time + sample_history::gap_threshold + 1, 8});
  CAF_CHECK(samples.back().rate == 8u && !samples[samples.size() - 2].rate);
  history.add({time - 60'000, 9}); // the clock was set back
  CAF_CHECK(samples.back().time <= time - 60'000);
  CAF_CHECK(std::ranges::adjacent_find(samples, std::greater_equal{}, &net::cluster_sample::time) == samples.end());
}

CAF_TEST(the audit lines of all members are ordered and rejections push no change out) {
  healthy x;
  x.node(2).audit.push_back({1, "admin", "10.0.0.9", "remove_partition 2", "success", false});
  for (std::uint64_t time = 2; time < 770; ++time)
    x.node(1 + time % 3).audit.push_back({time, "*", "10.0.0.66", "GET /metrics", "rejected", true});
  auto lines = net::newest_audit_lines(x.statuses);
  CAF_REQUIRE_EQUAL(lines.size(), net::audit_lines_max + 1);
  CAF_CHECK(lines[0].first->time == 769 && lines[1].first->time == 768 && lines[1].second == raft_id{1});
  CAF_CHECK(lines.back().first->credential == "admin");
}

CAF_TEST_FIXTURE_SCOPE(event_tests, fixture)

CAF_TEST(each change of a member is one event) {
  healthy x;
  CAF_CHECK_EQUAL(news(x), "");
  x.statuses.erase(raft_id{3}); // one late response
  CAF_CHECK_EQUAL(news(x), "");
  x.kill(3);
  CAF_CHECK_EQUAL(news(x), "n3 is down.");
  for (auto i = 0; i < 10; ++i)
    CAF_CHECK_EQUAL(news(x), "");
  x = healthy{4};
  x.node(2).uptime = 1h;
  CAF_CHECK_EQUAL(news(x), "n3 is up again. n4 has joined the cluster.");
  x = healthy{};
  x.map.roster.members[2].maintenance = true;
  CAF_CHECK_EQUAL(news(x), "n2 has restarted. n3 is in maintenance. n4 has left the cluster.");
}

CAF_TEST(a stable finding has a start event and an end event) {
  healthy x;
  x.node(2).overloaded_for = 10s;
  CAF_CHECK_EQUAL(news(x), "");
  auto begin = time;
  time += 5000;
  CAF_CHECK(news(x).starts_with("n2 gets more requests"));
  CAF_CHECK(past.events().back().node == "n2" && past.events().back().severity == net::event_severity::warning);
  CAF_CHECK(past.since(x.judged().findings.at(0)) == begin);
  CAF_CHECK(news(healthy{}).starts_with("Ended: n2 gets more requests"));
}

CAF_TEST(an operation has a start event and an event with its outcome) {
  healthy x;
  auto& split = x.map.operations.emplace_back();
  split.id = operation_id{7};
  split.kind = operation_kind::split;
  split.source = partition_id{1};
  CAF_CHECK_EQUAL(news(x), "The split of partition 1 has begun, as operation 7.");
  split.phase = operation_phase::rolling_back;
  CAF_CHECK_EQUAL(news(x), "");
  split.phase = operation_phase::failed;
  split.reason = "the disk is full";
  CAF_CHECK_EQUAL(news(x), "The split of partition 1 has failed: the disk is full.");
  CAF_CHECK_EQUAL(news(x), "");
}

CAF_TEST(the new leaders of a thousand partitions are one event) {
  auto look = look_at(healthy{});
  auto& partitions = look.diagnosed.partitions;
  for (std::uint64_t id = 3; id <= 1000; ++id) {
    partitions.push_back(partitions.front());
    partitions.back().partition = partition_id{id};
  }
  CAF_CHECK_EQUAL(news(look), "");
  partitions[1].leader = {};
  CAF_CHECK_EQUAL(news(look), "");
  partitions[1].leader = raft_id{2};
  CAF_CHECK_EQUAL(news(look), "n2 now leads partition 1.");
  for (std::size_t i = 2; i <= 1000; ++i) { // the balancer moves a hundred at a time
    partitions[i].leader = raft_id{2 + i % 2};
    if (i % 100 == 0)
      news(look);
  }
  CAF_CHECK_EQUAL(past.events().size(), 2u);
  CAF_CHECK(past.events().back().text == "1000 partitions have new leaders: 501 on n2, 499 on n3.");
}

CAF_TEST(a flood of one kind pushes no other event out) {
  auto look = look_at(healthy{});
  for (std::uint64_t i = 0; i < 3 * net::timeline::events_max; ++i) {
    time += net::timeline::leader_window;
    look.diagnosed.partitions[1].leader = raft_id{2 + i % 2};
    news(look);
  }
  CAF_CHECK_EQUAL(past.events().size(), net::timeline::events_max + 1);
  CAF_CHECK(past.events().front().kind == net::event_kind::member);
  CAF_CHECK_EQUAL(past.events().back().time, time);
}

CAF_TEST_FIXTURE_SCOPE_END()
