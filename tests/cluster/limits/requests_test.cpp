/// Requests beyond the limits of a node: the rejection names the limit, and the node continues.
#define CAF_SUITE limits
#include <caf/test/unit_test.hpp>

#include "actors/common/times.hpp"
#include "tests/cluster/limits/support.hpp"
#include "tests/support/sequences.hpp"

using namespace limits_test;

namespace {

constexpr auto full = status::proposal_queue_full;

propose entry_of(std::size_t size = 1) {
  return {p, "t", bytes{std::string(size, 'x')}};
}

/// Sends `fitting` proposals that cannot be committed, and one more. Then lets the leader commit them.
void overfill(running_cluster& x, std::size_t fitting, const propose& request, const std::string& limit) {
  x.lose<append_request>();
  auto open = x.crowd(x.leader, fitting, request);
  CAF_CHECK(all_wait(open));
  CAF_CHECK(says(x.respond(x.leader, request), full, limit));
  x.lose<>();
  CAF_CHECK_EQUAL(x.count(open, status::success), fitting);
  CAF_CHECK(x.call(x.leader, request).ok());
  x.check_replicas();
  CAF_CHECK_EQUAL(x.journal_of(x.follower).size(p), 1 + fitting + 1);
}

void small_queue(raft_config& config) {
  config.payload_bytes_max = 1000;
  config.proposal_queue_bytes_max = 3500;
  config.proposal_queue_entries_max = 5;
}

} // namespace

// -- proposals --------------------------------------------------------------------------------------------------------

CAF_TEST(a proposal too large for any queue is rejected and its parts are accepted) {
  running_cluster x{1, small_queue};
  auto many = [](std::size_t count, std::size_t size) {
    return propose{p, "t", std::vector<bytes>(count, bytes{std::string(size, 'x')})};
  };
  constexpr auto large = status::payload_too_large;
  CAF_CHECK(says(x.respond(1, many(1, 1001)), large, "1001 bytes, but payload_bytes_max is 1000: divide it"));
  CAF_CHECK(says(x.respond(1, many(4, 1000)), large, "proposal_queue_bytes_max is 3500: divide it"));
  CAF_CHECK(says(x.respond(1, many(6, 1)), large, "6 payloads, but proposal_queue_entries_max is 5: divide it"));
  CAF_CHECK(x.call(1, many(3, 1000)).ok());
  CAF_CHECK(x.call(1, many(5, 1)).ok());
  CAF_CHECK_EQUAL(x.journal_of(1).size(p), 1u + 3u + 5u);
}

CAF_TEST(no setting admits a proposal that links cannot carry) {
  running_cluster x{1, [](raft_config& config) { config.proposal_queue_bytes_max = 2 * proposal_bytes_max; }};
  bytes part{std::string(proposal_bytes_max / 16, 'x')};
  CAF_CHECK(says(x.respond(1, propose{p, "t", std::vector<bytes>(17, part)}), status::payload_too_large, "67108864"));
  CAF_CHECK(x.call(1, propose{p, "t", part}).ok());
}

CAF_TEST(a full queue of a partition rejects proposals until it commits) {
  running_cluster by_entries{3, small_queue};
  overfill(by_entries, 5, entry_of(), "proposal_queue_entries_max is 5");
  running_cluster by_bytes{3, small_queue};
  overfill(by_bytes, 3, entry_of(1000), "proposal_queue_bytes_max is 3500");
}

CAF_TEST(a full queue of a node rejects proposals until it commits) {
  auto small_node = [](raft_config& config) {
    small_queue(config);
    config.node_queue_entries_max = 5;
    config.node_queue_bytes_max = 3500;
  };
  running_cluster by_entries{3, small_node};
  overfill(by_entries, 5, entry_of(), "node_queue_entries_max is 5");
  running_cluster by_bytes{3, small_node};
  overfill(by_bytes, 3, entry_of(1000), "node_queue_bytes_max is 3500");
}

CAF_TEST(a proposal without a majority ends as unknown and the next one succeeds) {
  running_cluster x{3};
  x.lose<append_request>();
  auto late = x.respond(x.leader, entry_of());
  CAF_CHECK(says(late, status::proposal_timeout, "may still be committed"));
  CAF_CHECK(outcome(late.code) == proposal_outcome::unknown);
  x.lose<>();
  CAF_CHECK(x.call(x.leader, entry_of()).ok());
  x.check_replicas();
}

CAF_TEST(a decision frees capacity for the next manual proposal) {
  running_cluster x{1, [](raft_config& config) {
                      config.undecided_proposals_max = 2;
                      config.undecided_bytes_max = 1000;
                    }};
  auto manual = [&](std::size_t size) {
    auto request = entry_of(size);
    request.auto_commit = false;
    return x.respond(1, request);
  };
  auto large = manual(1000);
  CAF_CHECK(says(manual(1), full, "undecided_bytes_max is 1000: commit or roll back"));
  CAF_CHECK(x.call(1, commit_proposal{p, large.ticket}).ok());
  auto first = manual(1);
  CAF_CHECK(manual(1).code == status::success);
  CAF_CHECK(says(manual(1), full, "undecided_proposals_max is 2: commit or roll back"));
  CAF_CHECK(x.call(1, rollback_proposal{p, first.ticket}).ok());
  CAF_CHECK(manual(1).code == status::success);
}

CAF_TEST(a list of tickets ends at its maximum and names the total) {
  running_cluster x{1, [](raft_config& config) { config.undecided_proposals_max = 2 * listed_tickets_max; }};
  propose_batch manual{p, {1024, {"t", bytes{"x"}, false}}};
  for (std::size_t i = 0; i < listed_tickets_max; i += manual.entries.size())
    x.respond(1, manual);
  manual.entries.resize(1);
  auto newest = x.respond(1, manual).results.at(0).ticket;
  auto listed = x.respond(1, get_pending_tickets{p});
  CAF_CHECK(says(listed, status::success, "the oldest of 16385 tickets"));
  CAF_REQUIRE_EQUAL(listed.tickets.size(), listed_tickets_max);
  CAF_CHECK(x.call(1, rollback_proposal{p, listed.tickets.front().ticket}).ok());
  listed = x.respond(1, get_pending_tickets{p});
  CAF_CHECK(listed.reason.empty() && listed.tickets.back().ticket == newest);
}

CAF_TEST(a retry loses its result after four mebibytes of later ones) {
  cluster_test::machine_hooks hooks;
  hooks.reject = [](const entry& next) {
    return next.type == "t" ? std::optional{std::string(2000, 'r')} : std::nullopt;
  };
  running_cluster x{1, {}, hooks};
  auto request = entry_of();
  request.client = client_id{7};
  request.sequence = kommander::test::sequence_of(1);
  auto first = x.respond(1, request);
  CAF_CHECK_EQUAL(first.reason.size(), 1024u);
  std::uint64_t last_client = 100;
  auto reject_more = [&](std::size_t sessions) { // 64 KiB each
    for (std::size_t i = 0; i < sessions; ++i)
      x.respond(1,
                propose_batch{p, {64, {"t", bytes{"x"}}}, client_id{++last_client}, kommander::test::sequence_of(1)});
    x.respond(1, entry_of());
  };
  reject_more(55);
  CAF_CHECK(says(x.respond(1, request), status::rejected, first.reason));
  reject_more(10);
  auto again = x.respond(1, request);
  CAF_CHECK(says(again, status::result_lost, "no longer known") && again.index == first.index);
  CAF_CHECK(x.respond(1, entry_of()).reason == first.reason);
}

CAF_TEST(entries above all flow control limits still reach each replica) {
  running_cluster x{3, [](raft_config& config) {
                      config.append_bytes_max = 1;
                      config.inflight_bytes_max = 1;
                      config.inflight_messages_max = 1;
                      config.log_cache_bytes_max = 1;
                      config.apply_bytes_max = 1;
                      config.wal_group_partitions_max = 1;
                      config.wal_queue_entries_max = 1;
                      config.wal_queue_bytes_max = 1;
                      config.wal_node_queue_entries_max = 1;
                      config.wal_node_queue_bytes_max = 1;
                    }};
  x.crash(x.follower);
  CAF_CHECK_EQUAL(x.count(x.crowd(x.leader, 10, entry_of(5000)), status::success), 10u);
  x.start_all();
  x.check_replicas();
  CAF_CHECK_EQUAL(x.journal_of(x.follower).size(p), 11u);
}

// -- requests that wait -----------------------------------------------------------------------------------------------

CAF_TEST(a partition rejects the read after 2048 waiting ones) {
  running_cluster x{3};
  read_barrier read{p, read_policy::leader};
  x.lose<heartbeat, append_request>();
  auto open = x.crowd(x.leader, 2048, read);
  CAF_CHECK(all_wait(open));
  CAF_CHECK(says(x.respond(x.leader, read), full, "2048 reads wait in partition 1"));
  x.lose<>();
  CAF_CHECK_EQUAL(x.count(open, status::success), 2048u);
  CAF_CHECK(x.call(x.leader, read).ok());
}

CAF_TEST(a node rejects the forwarded request after 3500 pending ones) {
  running_cluster x{3};
  x.lose<node_call>();
  auto request = entry_of();
  request.timeout = 100ms;
  auto open = x.crowd(x.follower, 3500, request);
  CAF_CHECK(all_wait(open));
  CAF_CHECK(says(x.respond(x.follower, request), full, "at most 3500"));
  CAF_CHECK_EQUAL(x.count(open, status::success), 0u);
  x.lose<>();
  CAF_CHECK(x.call(x.follower, entry_of()).ok());
}

CAF_TEST(a node rejects the change of partitions after 1024 pending ones) {
  running_cluster x{3};
  auto map_leader = x.leader_of(system_partition);
  auto change = clear_preference();
  x.lose<append_request>();
  auto open = x.crowd(map_leader, 1024, change);
  CAF_CHECK(all_wait(open));
  CAF_CHECK(says(x.respond(map_leader, change), full, "1024 changes wait for partition 0"));
  x.lose<>();
  CAF_CHECK_EQUAL(x.count(open, status::success), 1024u);
  CAF_CHECK(x.call(map_leader, change).ok());
}

CAF_TEST(a node rejects the membership change after 256 pending ones) {
  running_cluster x{3};
  auto change = begin_maintenance(raft_id{x.follower}, 200ms);
  x.lose<append_request>();
  auto open = x.crowd(x.leader, 256, change);
  CAF_CHECK(all_wait(open));
  CAF_CHECK(says(x.respond(x.leader, change), full, "256 requests are waiting for membership changes"));
  CAF_CHECK_EQUAL(x.count(open, status::success), 0u);
  x.lose<>();
  x.scheduler.run_for(5s);
  CAF_CHECK(x.call(x.leader, end_maintenance(raft_id{x.follower})).ok());
}

CAF_TEST(an infinite timeout counts as one day) {
  constexpr auto endless = std::chrono::milliseconds::max();
  CAF_CHECK(bounded(endless) == 24h);
  running_cluster x{3};
  auto request = entry_of();
  request.timeout = endless;
  CAF_CHECK(x.call(x.follower, request).ok()); // an overflow would end each of these requests at once
  CAF_CHECK(x.call(x.follower, wait_for_leader{p, 2s, endless}).ok());
  CAF_CHECK(x.call(x.follower, remove_partition{p, true, endless}).ok());
  CAF_CHECK(x.call(x.leader, begin_maintenance(raft_id{x.follower}, endless)).ok());
}
