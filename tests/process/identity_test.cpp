/// Servers lose their disks, have the name of another one, know an address of another cluster, or come late.
#define CAF_SUITE process_identity

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/harness/disks.hpp"

using namespace process_test;

namespace {

/// A lost disk is replaced when the failure detector has declared it dead. The first test waits for the default time.
const cluster_options several_losses{.partitions = 2, .arguments = {"--suspicion-timeout=2000ms"}};

} // namespace

CAF_TEST(a server that has lost its disk under load returns by itself with all entries) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(200);
    auto lost = user.leader_of(1, 0).node;
    replace_disk(servers, user, lost);
    auto news = cluster::name_of(lost) + " returned with an empty disk: replacing its 3 replicas";
    CAF_CHECK(eventually([&] { return servers.output_of((lost + 1) % 3).find(news) != std::string::npos; }));
    for (std::size_t i = 0; i < servers.size(); ++i)
      CAF_CHECK(user.await_voters(i, {0, 1, 2}));
    user.await_progress(200);
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(all disks of a cluster are replaced one after the other under load) {
  with_cluster(several_losses, [](cluster& servers, client& user) {
    user.run();
    for (std::size_t i = 0; i < servers.size(); ++i) {
      user.await_progress(200);
      replace_disk(servers, user, i);
    }
    user.await_progress(200);
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(an empty server with the name of a running one is rejected and learns why) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(50);
    outsider twin{servers, 2, cluster::name_of(2)};
    twin.start({member_of(servers, 0), member_of(servers, 1)});
    CAF_CHECK(eventually([&] { return twin.says("in use") && twin.says(to_string(servers.raft_address(2))); }));
    user.await_progress(100);
    // The name is not free while its server restarts.
    CAF_CHECK(servers.terminate(2) == ending{});
    user.await_progress(200);
    servers.start(2);
    user.await_ready(2);
    for (std::size_t i = 0; i < servers.size(); ++i)
      CAF_CHECK(user.await_voters(i, {0, 1, 2}));
    user.await_progress(100);
    CAF_CHECK(twin.runs());
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(an empty server with the name of a member does not keep it out after a crash of all servers) {
  with_cluster({.partitions = 1}, [](cluster& servers, client& user) {
    outsider twin{servers, 0, cluster::name_of(0)};
    twin.start({member_of(servers, 1), member_of(servers, 2)});
    CAF_CHECK(eventually([&] { return twin.says("in use"); }));
    for (std::size_t i = 0; i < servers.size(); ++i)
      servers.kill(i);
    auto before = servers.output_of(2).size();
    servers.start(2); // without a majority, it does not restore its roster
    auto has_met_twin = [&] {
      return servers.output_of(2).find(to_string(twin.address()), before) != std::string::npos;
    };
    CAF_CHECK(eventually(has_met_twin));
    servers.start(0);
    user.await_ready(0);
    CAF_CHECK(!twin.has_data());
  });
}

CAF_TEST(two clusters with the same settings do not mix if one names an address of the other) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    outsider alone{servers, 0, "alone"};
    alone.start({});
    CAF_REQUIRE(eventually([&] { return alone.says("alone is up"); })); // it has bootstrapped its cluster
    CAF_REQUIRE(alone.terminate() == ending{});
    user.run();
    user.await_progress(50);
    alone.start({member_of(servers, 0)});
    constexpr const char* reason = "belongs to cluster";
    CAF_CHECK(eventually([&] { return servers.output_of(0).find(reason) != std::string::npos; }));
    CAF_CHECK(eventually([&] { return alone.says(reason); }));
    user.await_progress(100);
    for (std::size_t i = 0; i < servers.size(); ++i)
      CAF_CHECK(user.await_voters(i, {0, 1, 2}));
    CAF_CHECK_EQUAL(user.verdict(), "");
    CAF_CHECK(alone.terminate() == ending{});
  });
}

CAF_TEST(a new cluster waits for the last initial member and names it) {
  try {
    cluster servers{{.partitions = 2}};
    client user{servers};
    servers.start(0);
    servers.start(1);
    for (std::size_t i : {0, 1}) {
      CAF_CHECK(eventually([&] { return servers.output_of(i).find("waiting for n3") != std::string::npos; }));
      CAF_CHECK(user.members(i).roster.members.empty());
    }
    servers.start(2);
    user.await_all_ready();
    for (std::size_t i = 0; i < servers.size(); ++i)
      CAF_CHECK(user.await_voters(i, {0, 1, 2}));
    user.run();
    user.await_progress(100);
    CAF_CHECK_EQUAL(user.verdict(), "");
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
}

CAF_TEST(a staging cluster with the settings of production and one forgotten address does not mix with it) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(50);
    outsider first{servers, 0, cluster::name_of(0)};
    outsider second{servers, 1, cluster::name_of(1)};
    auto forgotten = member_of(servers, 2);
    first.start({second.member(), forgotten});
    second.start({first.member(), forgotten});
    for (auto* each : {&first, &second})
      CAF_CHECK(eventually([&] { return each->says("in use"); }));
    for (std::size_t i : {2, 0, 1}) { // each server looks for the others again
      CAF_CHECK(servers.terminate(i) == ending{});
      servers.start(i);
      user.await_ready(i);
      user.await_progress(50);
    }
    for (std::size_t i = 0; i < servers.size(); ++i)
      await_vote(servers, user, i, {0, 1, 2});
    CAF_CHECK(!first.has_data());
    CAF_CHECK(!second.has_data());
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(disks are lost after a member has left for good and while another one is away) {
  try {
    cluster servers{several_losses};
    auto leaver = servers.add_node();
    auto newcomer = servers.add_node();
    client user{servers};
    for (std::size_t i = 0; i < leaver; ++i)
      servers.start(i);
    for (std::size_t i = 0; i < leaver; ++i)
      user.await_ready(i);
    user.run();
    servers.start(leaver);
    CAF_REQUIRE(user.await_voters(leaver, {0, 1, 2, leaver}));
    user.await_progress(100);
    servers.process(leaver).signal(SIGUSR2);
    CAF_CHECK(servers.process(leaver).await_end(timeout) == ending{});
    CAF_CHECK(user.await_voters(0, {0, 1, 2}));
    replace_disk(servers, user, 2);
    servers.kill(1);
    user.await_progress(100); // the server with the new disk is needed now
    // A joining server loses its disk before it votes.
    servers.start(newcomer);
    CAF_REQUIRE(eventually([&] { return user.members(0).roster.find(cluster::id_of(newcomer)) != nullptr; }));
    servers.kill(newcomer);
    std::filesystem::remove_all(servers.wal_path(newcomer));
    servers.start(newcomer);
    // With a member away, the failure detector takes longer to declare the lost disk dead.
    const std::set<std::size_t> all{0, 1, 2, newcomer};
    CAF_REQUIRE(user.await_voters(newcomer, all) || user.await_voters(newcomer, all));
    user.await_progress(100);
    servers.start(1);
    for (std::size_t i : {std::size_t{0}, std::size_t{1}, std::size_t{2}, newcomer})
      await_vote(servers, user, i, {0, 1, 2, newcomer});
    CAF_CHECK_EQUAL(user.verdict(), "");
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
}
