/// The commands of kommanderctl for the store, and their exit statuses.
#define CAF_SUITE kv_shell

#include <caf/test/unit_test.hpp>

#include <fstream>
#include <nlohmann/json.hpp>

#include "tests/process/kv/shell.hpp"

using namespace process_test;

namespace {

std::string field_in(const std::string& line, const char* name) {
  return nlohmann::json::parse(line).value(name, "");
}

} // namespace

CAF_TEST(values from arguments and files and pipes come back unchanged) {
  with_cluster(store_servers(1, 2), [](cluster& servers, client&) {
    for (std::string text : {"", "[1,2]", "{}", "status", " two  words "})
      CAF_CHECK(run_script(servers, "kommanderctl put k '" + text + "' >log && kommanderctl get k") == text);
    CAF_CHECK(run_script(servers, "kommanderctl put lock -- -5 >log && kommanderctl get lock") == "-5");
    std::string bytes;
    while (bytes.size() < std::size_t{1} << 20)
      bytes += static_cast<char>(bytes.size());
    std::ofstream{servers.scratch() / "bytes", std::ios::binary} << bytes;
    run_script(servers, "kommanderctl put a --file bytes && kommanderctl get a | kommanderctl put b - &&"
                        "kommanderctl get b | cmp - bytes");
    run_script(servers, "printf %b \"$(kommanderctl list b | cut -f2)\" | cmp - bytes");
    CAF_CHECK(field_in(run_script(servers, "kommanderctl get b --json"), "value_base64").starts_with("AAECAwQF"));
    CAF_CHECK(contains(run_script(servers, "kommanderctl put c - </dev/zero", 1), "1048576 bytes"));
    CAF_CHECK(contains(run_script(servers, "kommanderctl get b >/dev/full", 3), "incomplete"));
  });
}

CAF_TEST(del with a prefix removes its keys in all key groups and no others) {
  with_cluster(store_servers(1, 2), [](cluster& servers, client&) {
    for (auto first : {1000, 1200}) { // more keys than one transaction has
      nlohmann::json work;
      for (auto i = first; i < first + 200; ++i)
        work["put"].push_back({{"key", "a/" + std::to_string(i)}, {"value", "v"}});
      run_script(servers, "kommanderctl txn '" + work.dump() + "'");
    }
    run_script(servers, "for k in a/1100/x a/b/c ab b/k; do kommanderctl put $k v || exit; done");
    CAF_CHECK(contains(run_script(servers, "kommanderctl del --prefix a/ </dev/null", 2), "--yes"));
    run_script(servers, "kommanderctl del --prefix '' --yes", 2);
    CAF_CHECK(run_script(servers, "kommanderctl del --prefix a/ --yes") == "Removed 402 keys.\n");
    CAF_CHECK(run_script(servers, "kommanderctl list --keys-only") == "ab\nb/k\n");
  });
}

CAF_TEST(a condition that fails has the exit status 1 and changes nothing) {
  with_cluster(store_servers(1, 2), [](cluster& servers, client&) {
    auto run = [&](const std::string& words, int wanted) {
      return run_script(servers, "kommanderctl " + words, wanted);
    };
    CAF_CHECK(field_in(run("get d/k --json", 1), "error") == "rejected");
    run("del d/k", 1);
    auto first = field_in(run("put d/k 1 --if-absent --json", 0), "revision");
    run("put d/k 2 --if-absent", 1);
    auto second = field_in(run("put d/k 3 --json --if-revision " + first, 0), "revision");
    run("put d/k 4 --if-revision " + first, 1);
    run("del d/k --if-revision " + first, 1);
    run(R"(txn '{"expect":[{"key":"d/k","exists":false}],"put":[{"key":"d/l","value":"5"}]}')", 1);
    CAF_CHECK(run("list d/", 0) == "d/k\t3\n");
    auto work = R"(txn --idempotency-key once <<<'{"expect":[{"key":"d/k","revision":")" + second
                + R"("}],"put":[{"key":"d/l","value":"a\tb\n"}],"delete":["d/k"]}')";
    CAF_CHECK(!contains(run(work, 0), "earlier request"));
    CAF_CHECK(contains(run(work, 0), "earlier request"));
    CAF_CHECK(run("list d/", 0) == "d/l\ta\\tb\\n\n");
    run("del d/l", 0);
    CAF_CHECK(contains(run("put d/m 6 --ttl 0.2s", 0), "with the lease"));
    CAF_CHECK(eventually([&] { return run("list", 0).empty(); }));
    for (const auto* wrong : {"put k", "put k v --file f", "put k --file absent", "put k --file .", "put '' v",
                              "put k v --ttl 0", "put k v --if-revision 0", "put k v --if-revision 1 --if-absent",
                              "get", "del", "list a b", "watch --position nonsense", "txn '{'", R"(txn '{"puts":[]}')",
                              "lock k", "lock k true", "lock -- true", "lock k --ttl 0.5s -- true"})
      run(wrong, 2);
  });
}

CAF_TEST(list reads all pages of all partitions) {
  with_cluster(store_servers(1, 4), [](cluster& servers, client&) {
    std::string all;
    for (char directory = 'a'; directory < 'f'; ++directory) {
      nlohmann::json work;
      for (auto i = 100; i < 350; ++i) {
        auto key = std::string{directory} + "/" + std::to_string(i);
        work["put"].push_back({{"key", key}, {"value", "v"}});
        all += key + '\n';
      }
      run_script(servers, "kommanderctl txn '" + work.dump() + "'");
    }
    CAF_CHECK(run_script(servers, "kommanderctl list --keys-only") == all);
    CAF_CHECK(run_script(servers, "kommanderctl list --keys-only --count 1001") == all.substr(0, 1001 * 6));
  });
}

CAF_TEST(watch prints into a pipe at once and continues after its node is killed) {
  with_cluster(store_servers(3, 1), [](cluster& servers, client& user) {
    auto leader = user.leader_of(1, 0).node;
    auto other = other_than(leader, leader);
    await_client_ports(user, leader);
    script lines{servers, "set -o pipefail; kommanderctl watch users/ --count 3 | cat", leader};
    script objects{servers, "exec kommanderctl watch users/a --exact --json --count 1", leader};
    CAF_REQUIRE(lines.comes_to_say("Watching users/\n") && objects.comes_to_say("ready"));
    run_script(servers, "kommanderctl put other 0 && kommanderctl put users/ab 1");
    CAF_REQUIRE(lines.comes_to_say("put\tusers/ab\t1\n"));
    servers.kill(leader);
    run_script(servers, "kommanderctl put users/a 2 && kommanderctl del users/a", 0, other);
    CAF_CHECK_EQUAL(lines.status(), 0);
    CAF_CHECK(lines.output() == "Watching users/\nput\tusers/ab\t1\nput\tusers/a\t2\ndelete\tusers/a\n");
    CAF_CHECK_EQUAL(objects.status(), 0);
    auto position = field_in(objects.output().substr(0, objects.output().find('\n')), "position");
    CAF_CHECK(run_script(servers, "kommanderctl watch users/a --exact --count 2 --position=" + position, 0, other)
              == "Watching users/a\nput\tusers/a\t2\ndelete\tusers/a\n");
  });
}

CAF_TEST(without a majority a write is unknown and a read does not call its key absent) {
  auto options = store_servers(3, 1);
  options.arguments = {"--enable-check-quorum=false", "--enable-leader-balancer=false"}; // the leader appends the entry
  with_cluster(options, [](cluster& servers, client& user) {
    run_script(servers, "kommanderctl put k 1");
    auto leader = user.leader_of(1, 0).node;
    for (auto node : servers.running())
      if (node != leader)
        servers.kill(node);
    script write{servers, "exec kommanderctl put k 2 --timeout 2s", leader};
    run_script(servers, "kommanderctl get k --timeout 1s", 4, leader);
    CAF_CHECK_EQUAL(write.status(), 3);
    servers.kill(leader);
    run_script(servers, "kommanderctl put k 3", 4, leader);
  });
}

CAF_TEST(the commands say that a server of the ledger has no store and append nothing) {
  with_cluster({.nodes = 1, .partitions = 1}, [](cluster& servers, client&) {
    for (std::string words : {"put k v", "get k", "del k", "list", "watch", "txn {}", "lock k -- true"})
      CAF_CHECK(contains(run_script(servers, "kommanderctl " + words, 2), "serves the state machine \"ledger\""));
    CAF_CHECK(contains(run_script(servers, "kommanderctl log query 1 digest"), "no entries"));
  });
}
