/// `kommanderctl lock`: two commands never run under one lock at the same time.
#define CAF_SUITE kv_lock

#include <caf/test/unit_test.hpp>

#include <csignal>

#include "tests/process/kv/shell.hpp"

using namespace process_test;

namespace {

/// Holder with a command that ignores SIGTERM, and has a child in another session. The child writes its number to a file.
std::string stubborn_holder(const std::string& ttl) {
  return "rm -f pid; exec kommanderctl lock l --ttl " + ttl + "s"
         + R"( -- sh -c 'trap "" TERM; setsid sleep 100 & echo $! >pid; echo holding; wait')";
}

/// Next holder, which fails if that child still exists.
constexpr const char* next_holder = "kommanderctl lock l -- sh -c 'test ! -e /proc/$(cat pid)'";

bool child_exists(const cluster& servers) {
  return std::filesystem::exists("/proc/" + std::to_string(std::stoi(read_file(servers.scratch() / "pid"))));
}

} // namespace

CAF_TEST(lockers exclude each other and get rising tokens) {
  with_cluster(store_servers(3, 2), [](cluster& servers, client&) {
    // Each holder leaves its lock after a request to the cluster, so that the others have time to intrude.
    const std::string turns = R"(for i in 1 2 3 4; do kommanderctl lock locks/a --ttl 600s -- sh -c \
      'mkdir inside && echo $KOMMANDER_LOCK_TOKEN >>tokens && kommanderctl get locks/a && rmdir inside' || exit; done)";
    std::vector<script> lockers;
    for (std::size_t node = 0; node < 3; ++node)
      lockers.emplace_back(servers, turns, node);
    for (auto& each : lockers)
      CAF_CHECK_EQUAL(each.status(), 0);
    std::istringstream in{read_file(servers.scratch() / "tokens")};
    std::vector<std::uint64_t> tokens{std::istream_iterator<std::uint64_t>{in}, {}};
    CAF_CHECK(tokens.size() == 12);
    CAF_CHECK(std::ranges::adjacent_find(tokens, std::greater_equal{}) == tokens.end());
    run_script(servers, "kommanderctl get locks/a", 1);
  });
}

CAF_TEST(lock forwards arguments and input and signals and the exit status) {
  with_cluster(store_servers(1, 1), [](cluster& servers, client&) {
    CAF_CHECK(run_script(servers, "kommanderctl lock l -- printf '<%s>' '[a,b]' '' --json --")
              == "<[a,b]><><--json><-->");
    CAF_CHECK(run_script(servers, "echo text | kommanderctl lock l -- cat") == "text\n");
    run_script(servers, "kommanderctl lock l -- sh -c 'exit 42'", 42);
    run_script(servers, "kommanderctl lock l -- sh -c 'kill -9 $$'", 137);
    CAF_CHECK(contains(run_script(servers, "kommanderctl lock l -- no-such-program", 127), "no-such-program"));
    script holder{servers, R"(exec kommanderctl lock l --ttl 600s -- sh -c \
      'trap "exit 7" TERM; sleep 100 & echo $! >pid; echo holding; wait')"};
    CAF_REQUIRE(holder.comes_to_say("holding"));
    run_script(servers, "kommanderctl lock l --wait 0 -- true", 1);
    script waiter{servers, next_holder};
    CAF_REQUIRE(waiter.comes_to_say("Waiting for the lock l"));
    holder.process.signal(SIGTERM);
    CAF_CHECK_EQUAL(holder.status(), 7);
    CAF_CHECK_EQUAL(waiter.status(), 0);
  });
}

CAF_TEST(a lock outlasts its ttl while it is renewed and its command ends when it is removed) {
  with_cluster(store_servers(1, 1), [](cluster& servers, client&) {
    script holder{servers, stubborn_holder("3")};
    CAF_REQUIRE(holder.comes_to_say("holding"));
    run_script(servers, "kommanderctl lock l --wait 3.5s -- true", 1);
    CAF_CHECK(child_exists(servers));
    run_script(servers, "kommanderctl del l");
    CAF_CHECK_EQUAL(holder.status(), 3);
    CAF_CHECK(!child_exists(servers));
  });
}

CAF_TEST(the command of a killed or stopped holder is gone before the next holder runs) {
  with_cluster(store_servers(1, 1), [](cluster& servers, client&) {
    for (auto number : {SIGKILL, SIGSTOP}) {
      // The processes have a tenth of the lease to end, and a busy machine needs more than 300 ms.
      script holder{servers, stubborn_holder(number == SIGSTOP ? "15" : "3")};
      CAF_REQUIRE(holder.comes_to_say("holding"));
      holder.process.signal(number);
      run_script(servers, next_holder);
      holder.process.signal(SIGCONT);
      CAF_CHECK_EQUAL(holder.status(), number == SIGSTOP ? 3 : -1);
    }
  });
}

CAF_TEST(the command ends if no renewal gets a response) {
  with_cluster(store_servers(1, 1), [](cluster& servers, client&) {
    script holder{servers, stubborn_holder("2")};
    CAF_REQUIRE(holder.comes_to_say("holding"));
    servers.pause(0);
    CAF_CHECK_EQUAL(holder.status(), 3);
    CAF_CHECK(contains(holder.output(), "not renewed in time"));
    CAF_CHECK(!child_exists(servers));
  });
}
