/// Servers join, leave and move while clients write.
#define CAF_SUITE process_members

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <signal.h>

#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"

using namespace process_test;

CAF_TEST(a server joins and another one leaves under load) {
  try {
    cluster servers{{.partitions = 2}};
    auto newcomer = servers.add_node();
    client user{servers};
    for (std::size_t i = 0; i < newcomer; ++i)
      servers.start(i);
    for (std::size_t i = 0; i < newcomer; ++i)
      user.await_ready(i);
    user.run();
    user.await_progress(300);
    servers.start(newcomer);
    CAF_CHECK(user.await_voters(newcomer, {0, 1, 2, 3}));
    // The first attempt of a joining node is always rejected, which is no reason for a warning.
    auto first = cluster::name_of(0) + " at " + to_string(servers.raft_address(0));
    auto has_logged = [&](std::size_t i, const std::string& text) {
      return servers.output_of(i).find(text) != std::string::npos;
    };
    auto rejection = "[info] " + first + ": n4 is rejected there, because n4 is not a member";
    CAF_CHECK(eventually([&] { return has_logged(newcomer, rejection); }));
    // A node logs one rejection in five seconds, so the line may name an initial member that has connected too early.
    CAF_CHECK(eventually([&] { return has_logged(0, "[info] rejected a frame: n"); }));
    CAF_CHECK(!has_logged(0, "[warning] rejected a frame"));
    user.await_progress(300);
    auto leaves = user.leader_of(1, 0).node;
    if (leaves == newcomer)
      leaves = 0;
    servers.process(leaves).signal(SIGUSR2);
    CAF_CHECK(servers.process(leaves).await_end(timeout) == ending{});
    std::set<std::size_t> others{0, 1, 2, 3};
    others.erase(leaves);
    CAF_CHECK(user.await_voters(newcomer, others));
    user.await_progress(300);
    CAF_CHECK_EQUAL(user.verdict(), "");
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
}

CAF_TEST(a read only server gets all entries and no write waits for it) {
  try {
    cluster servers{{.partitions = 2}};
    auto reader = servers.add_node({"--read-only=true", "--join=n1@" + to_string(servers.raft_address(0))});
    client user{servers};
    for (std::size_t i = 0; i < reader; ++i)
      servers.start(i);
    for (std::size_t i = 0; i < reader; ++i)
      user.await_ready(i);
    user.run();
    user.await_progress(300);
    servers.start(reader);
    CAF_CHECK(
      eventually([&] { return user.members(0).roster.in_role(kommander::member_role::read_only).size() == 1; }));
    CAF_CHECK(run_ctl(servers, {reader}, {"member", "list"}).says("read_only"));
    servers.pause(reader);
    auto lost = user.leader_of(1, 0).node;
    servers.kill(lost);
    user.await_progress(300); // two of four nodes run
    servers.resume(reader);
    servers.start(lost);
    user.await_progress(300);
    CAF_CHECK_EQUAL(user.verdict(), "");
    for (const auto& each : user.status(reader).partitions)
      CAF_CHECK(!each.votes);
  } catch (const std::exception& x) {
    CAF_ERROR(x.what());
  }
}

CAF_TEST(all servers are restarted one after another under load) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    user.run();
    for (std::size_t i = 0; i < servers.size(); ++i) {
      user.await_progress(200);
      CAF_CHECK(servers.terminate(i) == ending{});
      user.await_progress(200);
      servers.start(i);
      user.await_ready(i);
    }
    user.await_progress(200);
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(a server that returns at another address is found by those that do not know it) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    user.run();
    for (std::size_t i = 0; i < servers.size(); ++i) {
      user.await_progress(100);
      CAF_CHECK(servers.terminate(i) == ending{});
      servers.move(i);
      servers.start(i);
      user.await_ready(i);
      CAF_CHECK(user.await_voters(other_than(i, i), {0, 1, 2}));
    }
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}

CAF_TEST(all servers return at other addresses at once) {
  with_cluster({.partitions = 2}, [](cluster& servers, client& user) {
    user.run();
    user.await_progress(200);
    for (std::size_t i = 0; i < servers.size(); ++i)
      servers.kill(i);
    for (std::size_t i = 0; i < servers.size(); ++i)
      servers.move(i);
    servers.start_all();
    user.await_all_ready();
    user.await_progress(200);
    for (std::size_t i = 0; i < servers.size(); ++i)
      CAF_CHECK(user.await_voters(i, {0, 1, 2}));
    CAF_CHECK_EQUAL(user.verdict(), "");
  });
}
