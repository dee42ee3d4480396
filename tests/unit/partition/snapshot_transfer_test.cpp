/// The export and import of a leader's snapshot, and of the state in a backup.
#define CAF_SUITE snapshot_transfer
#include "tests/unit/partition/copying_replica.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

struct follower_fixture : test::copying_replica {
  follower_fixture() : copying_replica{{n1, n2, n3}} {
    start();
  }

  /// Receives a snapshot from node 2, with the bytes that a real export has made. Returns its index.
  log_index receive_snapshot(std::uint32_t version = 1, snapshot_session session = 1) {
    test::copying_replica source{
      {n1}, [=](partition_parts& own) { own.machine.version = own.initial_config.initial_machine_version = version; }};
    source.start();
    source.write("a");
    test::response_slot<state_part> part;
    source.submit(source.copies, copy_state{p, 1, 0, 4096}, part);
    snapshot_chunk chunk{session, {part.value().index, raft_term{1}}, {}, {}, 0, part->data, 0, true};
    chunk.digest = chain_digest(0, chunk);
    run([&] { replica.step(raft_message{p, n2, n1, raft_term{1}, chunk}); });
    return part->index;
  }
};

} // namespace

CAF_TEST(a snapshot replaces the state and the log after the import) {
  follower_fixture x;
  auto index = x.receive_snapshot();
  CAF_CHECK(x.script->heard == test::script_lines{"import state"});
  CAF_CHECK(x.machine.state().index() == index && x.core.log().boundary().index == index);
  CAF_CHECK(x.compactor.plan.record_index() == index && x.parts.counters->snapshots_installed.value() == 1);
}

CAF_TEST(a rejected snapshot changes nothing) {
  follower_fixture x;
  x.script->imports = false;
  x.receive_snapshot();
  CAF_CHECK((x.script->heard == test::script_lines{"import state", "abort import"}));
  CAF_CHECK(!x.machine.state().index() && !x.core.log().boundary().index && x.replica.is_running());
}

CAF_TEST(an exception in an import halts the replica until an import succeeds) {
  follower_fixture x;
  x.script->throws_at_import = true;
  x.receive_snapshot();
  CAF_REQUIRE(x.machine.has_broken_import());
  CAF_CHECK(x.machine.halted()->reason.contains("out of memory") && x.machine.needs_reseed());
  test::response_slot<state_part> part;
  x.submit(x.copies, copy_state{x.p, 1, 0, 4096}, part);
  CAF_CHECK(part.is(status::restore_in_progress));
  x.script->throws_at_import = false;
  x.receive_snapshot();
  CAF_CHECK(!x.machine.halted() && !x.machine.is_state_untrusted);
}

CAF_TEST(an exception in the import of a backup stops the partition) {
  follower_fixture x;
  x.script->throws_at_import = true;
  x.run([&] { x.snapshots.deliver_restored({}); });
  CAF_CHECK(x.replica.failure().contains("out of memory"));
}

CAF_TEST(a replica that gives up a backup for a snapshot is halted until that has arrived) {
  follower_fixture x;
  snapshot_chunk first{1, {log_index{2}, raft_term{1}}, {}, {}, 0, bytes{"a"}, 0, false};
  first.digest = chain_digest(0, first);
  x.run([&] { x.replica.step(raft_message{x.p, x.n2, x.n1, raft_term{1}, first}); });
  x.run([&] { x.snapshots.deliver_restored({}); });
  CAF_CHECK(x.machine.has_broken_import() && x.machine.needs_reseed() && x.script->heard.empty());
  x.receive_snapshot(1, 2);
  CAF_CHECK(!x.machine.halted() && !x.machine.is_state_untrusted);
}

CAF_TEST(a snapshot of a higher version stops the partition before the state machine gets a part) {
  follower_fixture x;
  x.receive_snapshot(2);
  CAF_CHECK(x.replica.failure().find("the cluster uses version 2") != std::string::npos && x.script->heard.empty());
}

CAF_TEST(a snapshot that is ahead of the core waits for it instead of failing) {
  test::copying_replica x{{raft_id{1}}, [](partition_parts& own) { own.options.group.learners = {raft_id{2}}; }};
  auto has_sent_chunk = [&] {
    return std::ranges::any_of(x.sent,
                               [](const auto& each) { return std::holds_alternative<snapshot_chunk>(each.body); });
  };
  x.start();
  x.awaits_clock = true;
  x.write("a");
  x.run([&] {
    x.replica.step(raft_message{x.p, x.n2, x.n1, x.core.current_term(), heartbeat_reply{.wants_snapshot = true}});
  });
  CAF_CHECK(!has_sent_chunk() && x.core.snapshots_sent().size() == 1u);
  x.awaits_clock = false;
  x.run([&] { x.after_delivery(); });
  CAF_CHECK(has_sent_chunk());
}

CAF_TEST(a restored state with a missing part stops the partition) {
  follower_fixture x;
  restored_part part;
  part.offset = 10;
  x.run([&] { x.snapshots.deliver_restored(part); });
  CAF_CHECK(x.replica.failure().find("a part is missing") != std::string::npos && x.script->heard.empty());
}
