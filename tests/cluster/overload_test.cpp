// Slow disks, and more proposals than a node accepts.
#define CAF_SUITE cluster_overload
#include <caf/test/unit_test.hpp>

#include <algorithm>

#include "tests/support/cluster/stalling_disks.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using cluster_test::another;
using cluster_test::cluster_options;
using cluster_test::pending_ptr;
using cluster_test::stalling_disks;
using cluster_test::virtual_cluster;

namespace {

constexpr partition_id p{1};

node_status node_status_of(virtual_cluster& cluster, std::size_t node) {
  return cluster.await(cluster.ask<node_status>(cluster.node(node), get_status{}));
}

status hand_to(virtual_cluster& cluster, std::size_t from, std::size_t to) {
  return cluster.await(cluster.ask<operation_result>(cluster.node(from), transfer_leadership{p, raft_id{to}})).code;
}

std::size_t count(const std::vector<std::string>& lines, const std::string& what) {
  return static_cast<std::size_t>(std::ranges::count(lines, what));
}

} // namespace

CAF_TEST(a leader with a stalled disk transfers leadership until its disk recovers) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    cluster_options options;
    options.seed = seed;
    virtual_cluster cluster{options};
    stalling_disks disks{cluster, 3};
    cluster.start_all();
    cluster.propose_with_retry(p, "before");
    auto slow = cluster.leader_of(p);
    auto events = cluster.listen(slow);
    auto seen = cluster.listen(another(slow));
    cluster.scheduler.settle();
    auto known = seen->size();
    auto has_moved = [&] {
      return std::any_of(seen->begin() + static_cast<std::ptrdiff_t>(known), seen->end(), [&](const auto& x) {
        return x.starts_with("leader_changed 1 to") && x != "leader_changed 1 to 0"
               && x != "leader_changed 1 to " + std::to_string(slow);
      });
    };
    disks.stall(slow, has_moved);
    auto during = cluster.propose_async(slow, p, "during");
    CAF_CHECK(cluster.await(during).code == status::success); // the other disks were a majority
    CAF_CHECK(has_moved());
    auto next = cluster.leader_of(p);
    CAF_CHECK(next != slow);
    CAF_CHECK_EQUAL(count(*events, "disk_stalled 1"), 1u);
    CAF_CHECK(cluster.status_of(slow).load.disk_stalled);
    // It is the only candidate for the transfer, and rejects it. Its next probe stalls as well.
    auto transfer = cluster.ask<operation_result>(cluster.node(next), transfer_leadership{p, raft_id{slow}});
    disks.stall(slow, [&] { return transfer->done(); });
    CAF_CHECK(cluster.await(transfer).code == status::proposal_timeout);
    for (auto i = 0; i < 5; ++i)
      cluster.propose_with_retry(p, "quick");
    cluster.check_replicas();
    CAF_CHECK(!cluster.status_of(slow).load.disk_stalled);
    CAF_CHECK(hand_to(cluster, cluster.leader_of(p), slow) == status::success);
    cluster.propose_with_retry(p, "after");
    cluster.check_replicas();
    CAF_CHECK_EQUAL(count(*events, "disk_stalled 1"), 1u);
  }
}

CAF_TEST(large rounds commit in order while the leader still writes an earlier one) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    cluster_options options;
    options.seed = seed;
    virtual_cluster cluster{options};
    stalling_disks disks{cluster, 3};
    cluster.start_all();
    cluster.propose_with_retry(p, "0");
    auto leader = cluster.leader_of(p);
    cluster.scheduler.settle();
    std::vector<pending_ptr<propose_result>> responses;
    for (auto i = 1; i <= 500; ++i)
      responses.push_back(cluster.propose_async(leader, p, std::to_string(i)));
    disks.stall(leader, [&] { return responses[300]->done(); });
    CAF_CHECK(cluster.await(responses.back()).code == status::success);
    CAF_CHECK(responses[300]->value->code == status::success); // a tick has released the entries to the followers
    cluster.check_replicas();
    auto lines = cluster.journal_of(another(leader)).of(p);
    CAF_REQUIRE_EQUAL(lines.size(), 501u);
    for (std::size_t i = 0; i < lines.size(); ++i)
      CAF_REQUIRE_EQUAL(lines[i].payload, std::to_string(i));
  }
}

CAF_TEST(a short stall of all disks ends with a transfer and not with a group without a leader) {
  cluster_options options;
  options.adjust = [](raft_config& x) {
    x.start_election_timeout = raft_config{}.start_election_timeout;
    x.end_election_timeout = raft_config{}.end_election_timeout;
  };
  virtual_cluster cluster{options};
  stalling_disks disks{cluster, 3};
  cluster.start_all();
  cluster.propose_with_retry(p, "before");
  cluster.check_replicas();
  auto first = cluster.leader_of(p);
  auto events = {cluster.listen(1), cluster.listen(2), cluster.listen(3)};
  auto all_stall = [&] {
    return std::ranges::all_of(events, [](const auto& lines) { return count(*lines, "disk_stalled 1") == 1; });
  };
  for (std::size_t node = 1; node <= 3; ++node)
    disks.stall(node, all_stall);
  CAF_CHECK(cluster.propose(first, p, "during").code == status::success);
  CAF_CHECK(all_stall());
  cluster.scheduler.run_for(raft_config{}.start_election_timeout); // no timer has started an election yet
  auto leads = [&](std::size_t node) { return cluster.propose(node, p, "after").code == status::success; };
  CAF_CHECK(leads(1) || leads(2) || leads(3));
  cluster.check_replicas();
}

CAF_TEST(a single leader continues when its disk stalls) {
  cluster_options options;
  options.nodes = 1;
  virtual_cluster cluster{options};
  stalling_disks disks{cluster, 1};
  cluster.start_all();
  cluster.propose_with_retry(p, "before");
  auto events = cluster.listen(1);
  disks.stall(1, [&] { return count(*events, "disk_stalled 1") == 1; });
  CAF_CHECK(cluster.propose(1, p, "during").code == status::success);
  CAF_CHECK_EQUAL(cluster.leader_of(p), 1u);
}

CAF_TEST(a follower with a stalled disk pauses replication and catches up later) {
  cluster_options options;
  options.adjust = [](raft_config& x) {
    x.wal_queue_entries_max = 5;
    x.disk_stall_timeout = 30s; // long, so that only the queue limit matters
  };
  virtual_cluster cluster{options};
  stalling_disks disks{cluster, 3};
  cluster.start_all();
  cluster.propose_with_retry(p, "before");
  auto leader = cluster.leader_of(p);
  auto slow = another(leader);
  std::vector<pending_ptr<propose_result>> responses;
  pending_ptr<node_status> of_leader, of_follower;
  // 30 proposals, one after the other, and then a check of both.
  disks.stall(slow, [&] {
    if (!responses.empty() && !responses.back()->done())
      return false;
    if (responses.size() < 30) {
      responses.push_back(cluster.propose_async(leader, p, std::to_string(responses.size())));
      return false;
    }
    if (!of_leader) {
      of_leader = cluster.ask<node_status>(cluster.node(leader), get_status{{p}});
      of_follower = cluster.ask<node_status>(cluster.node(slow), get_status{{p}});
    }
    return of_leader->done() && of_follower->done();
  });
  CAF_CHECK(cluster.propose(leader, p, "first").code == status::success);
  CAF_REQUIRE(cluster.scheduler.run_until([&] { return of_follower && of_follower->done(); }, 1min));
  for (const auto& x : responses)
    CAF_CHECK(x->value && x->value->code == status::success);
  auto held = of_follower->value->partitions.at(0);
  CAF_CHECK(held.load.wal_queue_entries <= 6u);
  CAF_CHECK_EQUAL(of_follower->value->wal_queue_entries, held.load.wal_queue_entries);
  auto seen = of_leader->value->partitions.at(0);
  auto peer = std::ranges::find(seen.peers, raft_id{slow}, &peer_status::peer);
  CAF_REQUIRE(peer != seen.peers.end());
  CAF_CHECK(peer->state == catch_up_state::saturated);
  CAF_CHECK(peer->recently_active || peer->lag > 0);
  CAF_CHECK(peer->lag >= 25u);
  cluster.check_replicas();
  auto later = cluster.status_of(cluster.leader_of(p));
  for (const auto& x : later.peers) {
    CAF_CHECK(x.state == catch_up_state::replicating);
    CAF_CHECK_EQUAL(x.lag, 0u);
  }
  CAF_CHECK_EQUAL(cluster.journal_of(slow).size(p), 32u);
}

CAF_TEST(a node rejects proposals above its budget and appends none of them) {
  constexpr std::size_t partitions = 4, node_max = 100;
  for (auto by_bytes : {false, true}) {
    cluster_options options;
    options.nodes = 1;
    options.partitions = partitions;
    options.adjust = [=](raft_config& x) {
      x.payload_bytes_max = 1024;
      x.proposal_queue_entries_max = by_bytes ? 2048 : 60;
      x.proposal_queue_bytes_max = by_bytes ? 80 << 10 : 16 << 20;
      (by_bytes ? x.node_queue_bytes_max : x.node_queue_entries_max) = by_bytes ? node_max << 10 : node_max;
      x.disk_stall_timeout = 30s;
    };
    virtual_cluster cluster{options};
    stalling_disks disks{cluster, 1};
    cluster.start_all();
    for (std::uint64_t i = 1; i <= partitions; ++i)
      cluster.propose_with_retry(partition_id{i}, "before");
    std::vector<pending_ptr<propose_result>> responses;
    pending_ptr<node_status> looked;
    std::size_t waiting = 0;
    // While the disk writes one entry, 1000 proposals come at once.
    disks.stall(1, [&] {
      if (responses.empty()) {
        for (std::uint64_t i = 0; i < 1000; ++i)
          responses.push_back(
            cluster.propose_async(1, partition_id{1 + i % partitions}, std::string(900, 'x') + std::to_string(i)));
        cluster.scheduler.settle();
        waiting = static_cast<std::size_t>(std::ranges::count_if(responses, [](const auto& x) { return !x->done(); }));
        looked = cluster.ask<node_status>(cluster.node(1), get_status{});
      }
      return looked->done();
    });
    CAF_CHECK(cluster.propose(1, p, "first").code == status::success);
    CAF_REQUIRE(cluster.scheduler.run_until([&] { return looked && looked->done(); }, 1min));
    CAF_CHECK(waiting > node_max / 2);
    CAF_CHECK(by_bytes ? looked->value->queued_bytes <= node_max << 10 : waiting < node_max);
    CAF_CHECK_EQUAL(looked->value->queued_entries, waiting + 1); // and the first one
    std::size_t done = 0;
    for (const auto& x : responses) {
      auto code = cluster.await(x).code;
      CAF_CHECK(code == status::success || code == status::proposal_queue_full);
      done += code == status::success ? 1 : 0;
    }
    CAF_CHECK_EQUAL(done, waiting);
    std::size_t applied = 0;
    for (std::uint64_t i = 1; i <= partitions; ++i)
      applied += cluster.journal_of(1).size(partition_id{i});
    CAF_CHECK_EQUAL(applied, partitions + 1 + done);
    auto after = node_status_of(cluster, 1);
    CAF_CHECK_EQUAL(after.queued_entries, 0u);
    CAF_CHECK_EQUAL(after.queued_bytes, 0u);
    CAF_CHECK_EQUAL(after.wal_queue_entries, 0u);
    CAF_CHECK(cluster.propose(1, p, "after").code == status::success);
  }
}
