/// No request delays a write until the partition's next tick.
#define CAF_SUITE cluster_flush
#include "tests/support/cluster/word_list.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using cluster_test::add_word;

namespace {

constexpr auto p = cluster_test::word_cluster::p;

/// Sends writes between copies of `other`. The seeded scheduler puts them behind each step of a write, and no time passes.
template <class Request>
void check_writes_beside(cluster_test::word_cluster& x, const Request& other, const std::string& name) {
  auto node = x.node(x.leader_of(p));
  for (auto round = 0; round < 40; ++round) {
    auto written = x.ask<propose_result>(node, add_word("key", "word"));
    for (auto i = 0; i < round; ++i)
      x.scheduler.step();
    x.ask<response_of<Request>>(node, other);
    x.scheduler.settle();
    if (!written->value || written->value->code != status::success)
      CAF_FAIL("a write beside " << name << " waits for a tick, in round " << round);
  }
}

} // namespace

CAF_TEST(a write concurrent with any kind of request completes without a tick) {
  for (std::size_t nodes : {1, 3}) {
    cluster_test::word_cluster x{{.nodes = nodes}};
    constexpr auto unknown = static_cast<read_policy>(9);
    constexpr hlc_timestamp ticket{1, 1};
    check_writes_beside(x, query{p, bytes{"key"}}, "a query");
    check_writes_beside(x, query{p, bytes{"key"}, read_policy::local}, "a local query");
    check_writes_beside(x, query{p, {}}, "a query that throws");
    check_writes_beside(x, query{p, bytes{"key"}, unknown}, "an invalid query");
    check_writes_beside(x, read_barrier{p}, "a read barrier");
    check_writes_beside(x, read_barrier{p, unknown}, "an invalid read barrier");
    check_writes_beside(x, add_word(std::string(256, 't'), "word"), "an invalid proposal");
    check_writes_beside(x, propose_batch{p, {}}, "an empty batch");
    check_writes_beside(x, commit_proposal{p, ticket}, "a commit");
    check_writes_beside(x, rollback_proposal{p, ticket}, "a rollback");
    check_writes_beside(x, checkpoint{p}, "a checkpoint");
    check_writes_beside(x, get_pending_tickets{p}, "a list of tickets");
    check_writes_beside(x, get_partition_status{p}, "a status");
    check_writes_beside(x, retain{p, {}, {}}, "an invalid hold");
    check_writes_beside(x, release{p, {}}, "an invalid release");
    check_writes_beside(x, transfer_leadership{p, raft_id{9}}, "a transfer to an unknown node");
    auto before = x.now();
    CAF_CHECK(x.at_leader(add_word("key", "last")).code == status::success && x.now() == before);
  }
}
