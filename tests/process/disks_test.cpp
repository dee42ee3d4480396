/// Disks are copied, rolled back and moved to another host. Only one process may act for a disk, and nothing that was
/// acknowledged is lost.
#define CAF_SUITE process_disks

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/harness/disks.hpp"
#include "tests/process/harness/program.hpp"

using namespace process_test;

namespace {

constexpr const char* old_copy = "runs on an old copy of its disk";

std::size_t count(const std::string& text, const std::string& words) {
  std::size_t result = 0;
  for (auto at = text.find(words); at != std::string::npos; at = text.find(words, at + 1))
    ++result;
  return result;
}

/// Waits until `observer` knows a newer start record of `node`.
void await_renewal(const cluster& servers, std::size_t observer, std::size_t node) {
  auto words = to_string(servers.raft_address(node)) + ": it has renewed its start record";
  auto before = count(servers.output_of(observer), words);
  if (!eventually([&] { return count(servers.output_of(observer), words) > before + 1; }))
    throw test_failure{"the start was not renewed\n" + servers.describe()};
}

void restart(cluster& servers, client& user, std::size_t node) {
  CAF_CHECK(servers.terminate(node) == ending{});
  servers.start(node);
  user.await_ready(node);
}

} // namespace

CAF_TEST(a clone of a running member is rejected and the member keeps its place) {
  cluster_options options{.partitions = 2};
  options.arguments = {"--start-record-interval=300ms", "--log-level=debug"};
  with_cluster(options, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(100);
    outsider clone{servers, 2, cluster::name_of(2)};
    servers.pause(2); // as for a snapshot of its volume
    copy_disk(servers.data_dir(2), clone.data_dir());
    servers.resume(2);
    user.await_progress(100);
    for (std::size_t i : {0, 1})
      await_renewal(servers, i, 2);
    // The name is free while the member restarts.
    CAF_CHECK(servers.terminate(2) == ending{});
    clone.start({member_of(servers, 0), member_of(servers, 1)});
    CAF_CHECK(eventually([&] { return clone.says(old_copy); }));
    servers.start(2);
    user.await_ready(2);
    // The next entries need the member.
    servers.kill(1);
    user.await_progress(100);
    servers.start(1);
    for (std::size_t i = 0; i < servers.size(); ++i)
      await_vote(servers, user, i, {0, 1, 2});
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(a disk that was rolled back does not vote even if all other members have restarted) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(100);
    auto backup = servers.scratch() / "backup";
    CAF_CHECK(servers.terminate(2) == ending{});
    copy_disk(servers.wal_path(2), backup);
    servers.start(2);
    user.await_ready(2);
    user.await_progress(100);
    CAF_CHECK(servers.terminate(2) == ending{});
    copy_disk(backup, servers.wal_path(2));
    restart(servers, user, 0);
    restart(servers, user, 1);
    servers.start(2);
    CAF_CHECK(eventually([&] { return servers.output_of(2).find(old_copy) != std::string::npos; }));
    user.await_progress(100);
    for (const auto& x : user.status(2).partitions)
      CAF_CHECK_EQUAL(x.leader.id.value(), 0u);
    replace_disk(servers, user, 2); // the remedy
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(a volume moves to another host while its old process hangs) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(100);
    auto moved = user.leader_of(1, 0).node; // a leader may believe for longest that it leads
    servers.pause(moved);
    auto old_process = std::move(servers.process(moved));
    auto volume = servers.scratch() / "volume";
    copy_disk(servers.data_dir(moved), volume); // the old process keeps its lock on the old directory
    servers.data_dir(moved) = volume;
    servers.applied_path(moved) = servers.scratch() / "applied-elsewhere";
    servers.change_host(moved);
    servers.start(moved);
    user.follow(moved);
    await_vote(servers, user, moved, {0, 1, 2});
    user.await_progress(100);
    old_process.signal(SIGCONT);
    CAF_CHECK(eventually([&] { return servers.output_of(moved).find("no longer participates") != std::string::npos; }));
    user.await_progress(100);
    for (std::size_t i = 0; i < servers.size(); ++i)
      await_vote(servers, user, i, {0, 1, 2});
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(a copy that the first member has accepted loses nothing when the old leader continues) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(100);
    auto copied = user.leader_of(1, 0).node;
    auto first = (copied + 1) % 3;
    auto second = (copied + 2) % 3;
    servers.pause(copied);
    servers.kill(second); // so it knows only the old process
    outsider clone{servers, copied, cluster::name_of(copied)};
    copy_disk(servers.data_dir(copied), clone.data_dir());
    clone.start({member_of(servers, first), member_of(servers, second)});
    CAF_REQUIRE(eventually([&] { return clone.says(to_string(servers.raft_address(first)) + ": connected"); }));
    servers.resume(copied);
    servers.start(second);
    CAF_CHECK(eventually([&] { return user.status(copied).superseded; }));
    for (std::uint64_t p : {1, 2}) // the copy may lead, and the load does not know its port
      CAF_CHECK(eventually([&] { return user.lead(first, p); }));
    user.await_progress(100);
    CAF_CHECK(clone.terminate() == ending{});
    // The remedy if the original is to stay. If the copy has had the time to record its address, the name is bound to it.
    CAF_CHECK(eventually([&] { return user.lead(first, 0); }));
    user.await_progress(100);
    if (user.members(first).roster.find(cluster::id_of(copied))->address == clone.address()) {
      servers.kill(copied);
      CAF_CHECK(eventually([&] {
        run_ctl(servers, {first}, {"member", "remove", cluster::name_of(copied), "--yes"});
        return user.members(first).roster.members.size() == 2;
      }));
      CAF_CHECK(run_ctl(servers, {first}, {"member", "admit", cluster::name_of(copied)}).end == ending{});
    }
    replace_disk(servers, user, copied);
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(a single server with a truncated log fails its check and its start until it is recovered) {
  with_cluster({.nodes = 1, .partitions = 1}, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(60);
    user.drain();
    CAF_CHECK(servers.terminate(0) == ending{});
    auto file = servers.wal_path(0) + "/segment-1.log";
    std::filesystem::resize_file(file, read_file(file).find_last_not_of('\0') - 1000);
    auto line = servers.command_line(0);
    for (auto words : {"recover --force", "has lost its end"}) {
      auto rejected = run_program(servers.scratch(), line);
      CAF_CHECK(rejected.end && rejected.end != ending{} && rejected.says(words));
      line.push_back("--check");
    }
    auto recovered = run_ctl(
      servers, {}, {"disk", "recover", "n1", "--yes", "--force", "--reason=cut", "--data-dir=" + servers.data_dir(0)});
    CAF_MESSAGE(recovered.output);
    CAF_CHECK(recovered.end == ending{});
    servers.start(0);
    user.await_ready(0);
  });
}
