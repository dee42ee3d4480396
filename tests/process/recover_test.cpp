/// Two of three servers are lost for good. The third one continues alone, rejects an old log, and accepts empty ones.
#define CAF_SUITE process_recover

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"

#include <filesystem>

#include <sys/stat.h>
#include <unistd.h>

using namespace process_test;

namespace {

constexpr int cannot_run = 1;
constexpr int bad_usage = 2;
constexpr std::size_t survivor = 2;

/// Runs `kommanderctl disk inspect` or `disk recover` on the survivor's log.
finished_program on_log(const cluster& servers, std::vector<std::string> words, const std::string& data_dir) {
  std::string members = "--members=";
  for (std::size_t i = 0; i < servers.size(); ++i)
    members += cluster::name_of(i) + "@" + to_string(servers.raft_address(i)) + ",";
  members.pop_back();
  words.insert(words.end(), {members, "--data-dir=" + data_dir});
  auto result = run_ctl(servers, {}, words);
  CAF_MESSAGE(result.output);
  return result;
}

finished_program recover(cluster& servers, std::vector<std::string> more) {
  more.insert(more.begin(), {"disk", "recover", cluster::name_of(survivor), "--yes"});
  return on_log(servers, std::move(more), servers.data_dir(survivor));
}

/// Returns the random id of the cluster in the output of `recover`.
std::string cluster_in(const std::string& output) {
  const std::string before = ", id ";
  constexpr std::size_t digits = 16;
  auto at = output.find(before);
  if (at == std::string::npos)
    throw test_failure{"the output has no id of the cluster"};
  return output.substr(at + before.size(), digits);
}

/// Starts a lost server with an empty log. Returns when it has led each partition, which only a voter with all entries
/// can do.
void return_empty(cluster& servers, client& user, std::size_t node, const std::set<std::size_t>& voters) {
  std::filesystem::remove_all(servers.wal_path(node));
  servers.start(node);
  auto votes = user.await_voters(node, voters);
  for (std::uint32_t p = 0; votes && p <= servers.options().partitions; ++p)
    votes = eventually([&] { return user.lead(node, p); });
  CAF_REQUIRE(votes);
}

} // namespace

CAF_TEST(the last of three servers continues alone and the others return with empty logs) {
  with_cluster(long_timeout_options(3), [](cluster& servers, client& user) {
    user.run();
    user.await_progress(200);
    CAF_CHECK_EQUAL(user.verdict(), ""); // now the survivor has all acknowledged entries
    servers.kill(0);
    CAF_CHECK(servers.terminate(survivor) == ending{});
    // One of the other servers still runs. Together they are a majority.
    auto early = recover(servers, {"--reason=too early"});
    CAF_CHECK(early.end == (ending{cannot_run, 0}));
    CAF_CHECK(early.says(to_string(servers.raft_address(1))));
    servers.kill(1);
    CAF_CHECK(recover(servers, {}).end == (ending{bad_usage, 0}));
    auto inspected = on_log(servers, {"disk", "inspect"}, servers.data_dir(survivor));
    CAF_CHECK(inspected.end == ending{});
    CAF_CHECK(inspected.says("LAST ENTRY"));
    CAF_CHECK(inspected.says("n1 n2 n3"));
    constexpr uid_t service = 4711;
    auto is_root = ::chown(servers.wal_path(survivor).c_str(), service, service) == 0;
    for (const auto& each : std::filesystem::directory_iterator{servers.wal_path(survivor)})
      is_root = ::chown(each.path().c_str(), service, service) == 0;
    if (!is_root)
      kommander::test::skip("the check of the owner of the files needs the right to change owners");
    auto done = recover(servers, {"--reason=two of three are lost"});
    struct stat file {};
    for (const auto& each : std::filesystem::directory_iterator{servers.wal_path(survivor)})
      CAF_CHECK(::stat(each.path().c_str(), &file) == 0 && file.st_uid == (is_root ? service : ::geteuid()));
    CAF_CHECK(done.end == ending{});
    CAF_CHECK(done.says("LOST PERMANENTLY"));
    CAF_CHECK(done.says("reason: two of three are lost"));
    auto id = cluster_in(done.output);
    CAF_CHECK_NOT_EQUAL(id, cluster_in(inspected.output));
    CAF_CHECK(recover(servers, {"--reason=again"}).end == (ending{cannot_run, 0}));
    servers.start(survivor);
    user.await_ready(survivor);
    user.run();
    user.await_progress(200);
    CAF_CHECK_EQUAL(user.verdict(), ""); // also for entries that were acknowledged before
    // A server with its old log is rejected, and learns why.
    servers.start(0);
    CAF_CHECK(eventually([&] {
      auto output = servers.output_of(0);
      return output.find("belongs to cluster") != std::string::npos && output.find(id) != std::string::npos;
    }));
    user.run();
    user.await_progress(100);
    for (const auto& x : user.status(0).partitions)
      CAF_CHECK_EQUAL(x.leader.id.value(), 0u);
    for (const auto& x : user.status(survivor).partitions)
      CAF_CHECK(x.leader.id == cluster::id_of(survivor));
    CAF_CHECK(servers.terminate(0) == ending{});
    return_empty(servers, user, 0, {0, survivor});
    return_empty(servers, user, 1, {0, 1, survivor});
    user.await_progress(100);
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(a partition that was only on a lost disk is named in the log and removed by force) {
  cluster_options options{.partitions = 3};
  options.arguments = {"--replication-factor=1"};
  with_cluster(options, [](cluster& servers, client& user) {
    auto lost = user.leader_of(1, 0).node;
    auto other = other_than(lost, lost);
    std::set<std::size_t> others{0, 1, 2};
    others.erase(lost);
    servers.kill(lost);
    std::filesystem::remove_all(servers.wal_path(lost));
    auto says = [&](const std::string& words) {
      return eventually([&] { return servers.output_of(other).find(words) != std::string::npos; });
    };
    CAF_CHECK(
      says("finding no_majority: Partition 1 has no majority and accepts no writes: " + cluster::name_of(lost)));
    CAF_CHECK(says("firewalls to " + to_string(servers.raft_address(lost))));
    auto remove = [&](std::vector<std::string> words) {
      words.insert(words.begin(), {"partition", "remove", "1", "--allow-unowned-keys", "--yes", "--timeout", "1s"});
      auto result = run_ctl(servers, others, words);
      CAF_MESSAGE(result.output);
      return result;
    };
    CAF_CHECK(remove({}).end != ending{}); // the partition cannot agree
    CAF_CHECK(remove({"--force"}).says("Removed partition 1."));
    auto created = run_ctl(servers, others, {"partition", "create", "--keys", "0", "1000"}); // the keys are free
    CAF_CHECK_EQUAL(created.output, "Created partition 4.\n");
    servers.start(lost);
    CAF_CHECK(user.await_voters(lost, {0, 1, 2}));
    CAF_CHECK(eventually([&] { return user.lead(lost, 0); }));
  });
}

CAF_TEST(placed partitions get new replicas after a recovery) {
  auto options = long_timeout_options(2);
  options.arguments.push_back("--replication-factor=3");
  with_cluster(options, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(50);
    CAF_CHECK_EQUAL(user.verdict(), "");
    for (std::size_t i = 0; i < servers.size(); ++i)
      servers.kill(i);
    CAF_CHECK(run_ctl(servers, {}, {"disk", "inspect", "--data-dir=" + servers.data_dir(survivor)}).says("n1 n2 n3"));
    CAF_CHECK(recover(servers, {"--reason=two of three are lost"}).says("recovered from n3"));
    servers.start(survivor);
    user.await_ready(survivor);
    CAF_CHECK(eventually([&] { return user.members(survivor).roster.members.size() == 1; }));
    return_empty(servers, user, 0, {0, survivor});
    user.run();
    user.await_progress(50);
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}
