// Signals that an operator's next step is safe, and slow membership changes.
#define CAF_SUITE cluster_safe_steps
#include "tests/support/cluster/member_steps.hpp"
#include "tests/support/text.hpp"

#include <spdlog/sinks/ringbuffer_sink.h>

#include "actors/common/log.hpp"

using namespace cluster_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

/// Lines of the coordinators of all nodes. Create it after the cluster.
class coordinator_lines {
public:
  coordinator_lines() {
    log_->sinks().swap(sinks_);
  }

  ~coordinator_lines() {
    log_->sinks().swap(sinks_);
  }

  bool have(const std::string& text) {
    log_->set_level(spdlog::level::info); // each start of a node sets the level
    return std::ranges::any_of(lines_->last_formatted(), [&](const auto& x) { return x.find(text) != x.npos; });
  }

private:
  std::shared_ptr<spdlog::logger> log_ = spdlog::get(component_logger("coordinator")->name());
  std::shared_ptr<spdlog::sinks::ringbuffer_sink_mt> lines_ = std::make_shared<spdlog::sinks::ringbuffer_sink_mt>(100);
  std::vector<spdlog::sink_ptr> sinks_{lines_};
};

using kommander::test::contains;

void put_words(keyed_cluster& x, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i)
    x.put("key" + std::to_string(i) + "/x", "w" + std::to_string(i));
}

/// Sends one entry at a time, so that a replica catches up slowly on a network with delays.
void one_entry_at_a_time(raft_config& config) {
  config.append_bytes_max = 1;
  config.inflight_messages_max = 1;
}

void delay_messages(keyed_cluster& x) {
  x.network->set_faults({.delay_min = 30ms, .delay_max = 30ms});
}

/// Loses the entries of partition 1 for one node.
void starve(keyed_cluster& x, std::size_t number) {
  x.network->lose([number](const raft_message& message) {
    return message.partition == partition_id{1} && without_disk(message.to) == raft_id{number}
           && std::holds_alternative<append_request>(message.body);
  });
}

std::vector<stalled_work> stalled_work_of(keyed_cluster& x) {
  return x.call(x.leader_of(system_partition), get_status{})->stalled;
}

} // namespace

CAF_TEST(the next disk can be replaced at the log line or after the join of the last one) {
  for (std::uint32_t factor : {0u, 3u})
    for (auto reads_log : {true, false}) {
      CAF_MESSAGE("replication factor " << factor << (reads_log ? ", log line" : ", join"));
      auto adjust = [factor](raft_config& config) {
        one_entry_at_a_time(config);
        config.replication_factor = factor;
      };
      keyed_cluster x{{.partitions = 2, .seed = 1 + factor, .adjust = adjust}};
      coordinator_lines lines;
      put_words(x, 60);
      delay_messages(x);
      x.crash(3);
      start_with_empty_disks(x, {3});
      if (reads_log)
        CAF_REQUIRE(x.run([&] { return lines.have("the new disk of n3 has replaced the old one"); }, 120s));
      else
        CAF_REQUIRE_EQUAL(join_of(x, 3).reason, "");
      x.crash(2);
      start_with_empty_disks(x, {2});
      CAF_REQUIRE_EQUAL(join_of(x, 2).reason, "");
      x.check();
    }
}

CAF_TEST(a lone leader accepts a proposal directly after its join) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    keyed_cluster x{{.nodes = 1, .partitions = 4, .seed = seed}};
    put_words(x, 4);
    x.crash(1);
    CAF_REQUIRE(x.start(1).ok());
    CAF_REQUIRE(x.call(1, wait_for_join{}).ok());
    for (std::uint64_t id = 0; id <= 4; ++id)
      CAF_CHECK(x.call(1, is_leader{partition_id{id}}).ok());
  }
}

CAF_TEST(of two leaves at once after an unnoticed crash only one happens) {
  for (auto by_themselves : {true, false}) {
    keyed_cluster x{{.nodes = 4, .partitions = 2, .seed = 3}};
    CAF_REQUIRE(x.wait_for_voters({1, 2, 3, 4}));
    std::vector<std::size_t> others{1, 2, 3, 4};
    auto stays = x.leader_of(system_partition);
    std::erase(others, stays);
    x.crash(others[2]);
    std::vector<pending_ptr<membership_result>> responses;
    for (std::size_t i : {0, 1})
      responses.push_back(
        x.ask<membership_result>(x.node(by_themselves ? others[i] : stays),
                                 by_themselves ? leave_cluster() : remove_member(raft_id{others[i]})));
    std::multiset<status> codes{x.await(responses[0]).code, x.await(responses[1]).code};
    // A removed node that runs joins again, and then frees capacity for the second removal.
    CAF_CHECK(codes.count(status::success) >= 1);
    CAF_CHECK(!by_themselves || codes.count(status::insufficient_voters) == 1);
    CAF_CHECK(x.roster().in_role(member_role::voter).size() >= 3);
    put_words(x, 10);
  }
}

CAF_TEST(a member cannot leave while the majority without it is behind) {
  keyed_cluster x{{.seed = 4}};
  auto leader = x.leader_of(partition_id{1});
  auto behind = leader % 3 + 1;
  auto third = behind % 3 + 1;
  starve(x, behind);
  put_words(x, 5);
  auto rejected = change_of(x, third, leave_cluster());
  CAF_CHECK_EQUAL(rejected.code, status::insufficient_voters);
  CAF_CHECK(contains(rejected.reason, "partition 1") && contains(rejected.reason, "n" + std::to_string(behind)));
  x.lose<>();
  CAF_CHECK_EQUAL(change_of(x, third, leave_cluster()).reason, "");
}

CAF_TEST(a dead voter among three stays until a new node votes and the log names it) {
  keyed_cluster x{{.seed = 5, .adjust = [](raft_config& config) { config.dead_member_eviction_grace = 5s; }}};
  coordinator_lines lines;
  x.crash(3);
  CAF_REQUIRE(x.run([&] { return lines.have("n3 is dead, but is not evicted"); }, 60s));
  x.scheduler.run_for(30s);
  x.crash(2);
  CAF_REQUIRE(x.start(3).ok());
  put_words(x, 5); // two machines with intact disks are enough
  auto number = grow(x);
  CAF_CHECK(x.run([&] { return lines.have("n2 is evicted") && lines.have("n2 is no longer a member"); }, 60s));
  CAF_CHECK(x.wait_for_voters({1, 3, number}));
}

CAF_TEST(a join may take longer than its timeout while it advances) {
  auto adjust = [](raft_config& config) {
    one_entry_at_a_time(config);
    config.join_timeout = 5s;
  };
  keyed_cluster x{{.seed = 6, .adjust = adjust}};
  put_words(x, 250);
  delay_messages(x);
  auto begun = x.now();
  grow(x);
  CAF_CHECK(x.now() - begun > 15s); // virtual time
}

CAF_TEST(a leave may take longer than its timeout while its replica moves) {
  auto adjust = [](raft_config& config) {
    one_entry_at_a_time(config);
    config.replication_factor = 3;
  };
  keyed_cluster x{{.nodes = 4, .seed = 7, .adjust = adjust}};
  put_words(x, 250);
  delay_messages(x);
  auto begun = x.now();
  CAF_CHECK_EQUAL(change_of(x, x.leader_of(partition_id{1}), leave_cluster(5s)).reason, "");
  CAF_CHECK(x.now() - begun > 10s); // virtual time
}

CAF_TEST(a join without progress ends with its cause and the status has it until the node catches up) {
  keyed_cluster x{{.seed = 8, .adjust = [](raft_config& config) { config.join_timeout = 35s; }}};
  put_words(x, 30);
  auto number = x.add_node();
  starve(x, number);
  CAF_REQUIRE(x.start(number).ok());
  auto rejected = join_of(x, number);
  CAF_CHECK_EQUAL(rejected.code, status::proposal_timeout);
  CAF_CHECK(contains(rejected.reason, "the join of n4 waits: in partition 1, n4 "));
  auto stalled = stalled_work_of(x);
  CAF_REQUIRE_EQUAL(stalled.size(), 1u);
  CAF_CHECK(stalled[0].kind == work_kind::join && stalled[0].node == raft_id{number} && stalled[0].stalled_for >= 30s);
  auto findings = x.call(1, get_diagnosis{})->findings;
  CAF_CHECK_EQUAL(std::ranges::count(findings, finding_code::operation_stalled, &finding::code), 1);
  x.lose<>();
  CAF_CHECK_EQUAL(join_of(x, number).reason, "");
  CAF_CHECK(stalled_work_of(x).empty());
}
