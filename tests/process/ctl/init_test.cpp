/// The files of `init` and `credential` on running servers, and kommanderctl's rules for TLS.
#define CAF_SUITE ctl_init

#include <caf/test/unit_test.hpp>
#include <httplib.h>

#include <csignal>
#include <filesystem>
#include <map>

#include "examples/ctl/openssl_context.hpp"
#include "tests/bench/store/relay.hpp"
#include "tests/process/ctl/json.hpp"
#include "tests/process/harness/program.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/shell.hpp"

using namespace process_test;
using ctl_test::json_at;
using kommander::test::run_shell;

namespace {

using words = std::vector<std::string>;

/// The directory of a cluster on this machine, and its servers.
struct site {
  temporary_directory scratch;
  const std::string directory = scratch / "ledger";
  const std::string host = kommander::test::own_address();
  std::map<std::string, child> servers;

  /// Runs kommanderctl, and checks its exit status.
  std::string tool(words arguments, int wanted = 0) const {
    arguments.insert(arguments.begin(), ctl_path());
    auto result = run_program(scratch, arguments);
    CAF_MESSAGE(result.output);
    CAF_CHECK((result.end == ending{wanted, 0}));
    return result.output;
  }

  /// Retries a command with the configuration in `home`, until it prints `text`.
  bool sees(const std::string& home, words arguments, const std::string& text) const {
    arguments.insert(arguments.begin(), {ctl_path(), "--config=" + directory + "/" + home + "/kommanderctl.conf"});
    finished_program last;
    auto is_seen = kommander::test::eventually([&] { return (last = run_program(scratch, arguments)).says(text); },
                                               timeout, std::chrono::milliseconds{50});
    CAF_MESSAGE(last.output);
    return is_seen;
  }

  void start(const std::string& node, words more = {}) {
    more.insert(more.begin(), {server_path(), "--config=" + directory + "/nodes/" + node + "/server.conf"});
    servers[node] = child{{more, scratch / (node + ".log")}};
  }

  /// Waits until the output of a server contains `text`.
  bool logs(const std::string& node, const std::string& text) const {
    std::string output;
    auto is_seen = eventually([&] { return contains(output = read_file(scratch / (node + ".log")), text); });
    if (!is_seen)
      CAF_ERROR(node << " does not log \"" << text << "\":\n" << output);
    return is_seen;
  }

  void found() {
    tool({"init", directory, "n1@" + host, "n2@" + host, "n3@" + host});
    for (const auto* node : {"n1", "n2", "n3"})
      start(node);
    CAF_REQUIRE(sees("clients/admin", {"status"}, "3 of 3 members up"));
  }

  /// Each of the three ports of each server must take its files.
  void reload() {
    for (auto& [node, process] : servers) {
      auto log = scratch / (node + ".log");
      auto before = read_file(log).size();
      process.signal(SIGHUP);
      CAF_CHECK(eventually([&] {
        auto text = read_file(log).substr(before);
        auto count = 0;
        for (std::size_t at = 0; (at = text.find("were loaded again", at)) != std::string::npos; ++at)
          ++count;
        return count == 3;
      }));
    }
  }

  /// Returns the status of a request to an HTTP port, by default that of n1.
  int ask(const std::string& path, const std::string& token, int port = 8080) const {
    httplib::SSLClient client{host, port};
    client.set_ca_cert_path(directory + "/authority.pem");
    client.set_bearer_token_auth(token.substr(0, token.find('\n')));
    auto response = client.Get(path);
    return response ? response->status : 0;
  }

  std::string file(const std::string& name) const {
    return read_file(directory + "/" + name);
  }

  /// Copies a client's directory, as its machine would keep it.
  void keep(const std::string& name, const std::string& copy) const {
    std::filesystem::copy(directory + "/clients/" + name, directory + "/" + copy);
  }

  std::string contents() const {
    return run_shell("find " + scratch.path() + " -mindepth 2 -type f -exec sha256sum {} + | sort").output;
  }

  std::string pin_of(const std::string& name) const {
    return run_shell("openssl x509 -outform DER -in " + directory + "/" + name + " | sha256sum").output.substr(0, 64);
  }
};

/// Listens on a node's HTTP port and records whether it receives a token.
class impostor {
public:
  impostor(const std::string& host, const std::string& stem, int version)
    : server_{(stem + ".pem").c_str(), (stem + ".key").c_str()} {
    SSL_CTX_set_max_proto_version(::ctl::openssl_context(server_), version);
    server_.Get(".*", [this](const httplib::Request& request, httplib::Response&) {
      has_token = request.has_header("Authorization");
    });
    server_.set_socket_options([](int socket) { // an earlier server has used the port
      const int on = 1;
      ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    });
    CAF_REQUIRE(server_.bind_to_port(host, 8080));
    thread_ = std::jthread{[this] { server_.listen_after_bind(); }};
    CAF_CHECK(eventually([this] { return server_.is_running(); }));
  }

  ~impostor() {
    server_.stop();
  }

  std::atomic<bool> has_token{false};

private:
  httplib::SSLServer server_;
  std::jthread thread_;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(init_tests, site)

CAF_TEST(init protects the keys and keeps the CA off the nodes) {
  auto steps = tool({"init", directory, "n1@10.0.0.1", "n2@ledger-2.example:4100", "n3@fd00::3"});
  CAF_CHECK(contains(steps, "scp " + directory + "/nodes/n3/* root@[fd00::3]:/etc/kommander/"));
  CAF_CHECK_EQUAL(
    run_shell("cd " + directory + " && LC_ALL=C stat -c '%a %n' . authority.key nodes/n1/* clients/*/token").output,
    "700 .\n600 authority.key\n644 nodes/n1/authority.pem\n600 nodes/n1/client.key\n"
    "644 nodes/n1/client.pem\n644 nodes/n1/credentials\n644 nodes/n1/kommanderctl.conf\n"
    "640 nodes/n1/node.key\n644 nodes/n1/node.pem\n644 nodes/n1/server.conf\n"
    "600 clients/admin/token\n600 clients/prometheus/token\n");
  auto verifies = [&](const std::string& rest) {
    return run_shell("cd " + directory + " && openssl verify -x509_strict -CAfile authority.pem " + rest).status == 0;
  };
  CAF_CHECK(verifies("-purpose sslserver -verify_hostname ledger-2.example nodes/n2/node.pem"));
  CAF_CHECK(verifies("-purpose sslserver -verify_ip fd00::3 nodes/n3/node.pem"));
  CAF_CHECK(!verifies("-purpose sslserver clients/admin/client.pem"));
  CAF_CHECK(
    contains(file("nodes/n2/server.conf"), "host = 0.0.0.0\nadvertised-host = ledger-2.example\nport = 4100\n"));
  auto lines = kommander::read_config_file(directory + "/nodes/n3/kommanderctl.conf");
  CAF_CHECK(lines && lines->at(0).value == "[fd00::3]:7101,10.0.0.1:7101,ledger-2.example:7101");
  tool({"init", directory, "--renew", "n1@10.0.0.9"});
  CAF_CHECK(verifies("-verify_ip 10.0.0.9 nodes/n1/node.pem"));
}

CAF_TEST(host names and the secret follow later nodes and renewals) {
  auto verifies = [&](const std::string& name, const std::string& node) {
    return run_shell("cd " + directory
                     + "/secret && openssl verify -x509_strict -CAfile authority.pem -verify_hostname " + name + " "
                     + node + ".pem")
             .status
           == 0;
  };
  tool({"init", directory, "--host-name=a,URI:kommander:name:n2", "n1@n1.peers"}, 2);
  tool({"init", directory, "--secret", "authority@n1.peers"}, 1);
  tool({"init", directory, "--secret", "--host-name", "ledger,{node}.peers.prod", "n1@n1.peers"});
  tool({"init", directory, "--add", "n2@n2.peers", "--host-name=ledger.prod"}, 2);
  CAF_CHECK(contains(tool({"init", directory, "--add", "n2@n2.peers"}), "kubectl create secret"));
  CAF_CHECK(verifies("ledger", "n1") && verifies("ledger", "n2"));
  tool({"init", directory, "--renew", "--host-name=ledger.prod"});
  tool({"init", directory, "--renew", "n2"});
  for (const auto* name : {"n2.peers", "n2.peers.prod", "ledger", "ledger.prod"})
    CAF_CHECK(verifies(name, "n2"));
  CAF_CHECK(!verifies("n1.peers.prod", "n2"));
  CAF_CHECK_EQUAL(file("secret/n2.key"), file("nodes/n2/node.key"));
  std::filesystem::remove_all(directory + "/nodes/n1");
  tool({"credential", "remove", directory, "root@n1", "--yes"});
  CAF_CHECK_EQUAL(file("secret/credentials"), file("credentials"));
  CAF_CHECK_EQUAL(run_shell("cd " + directory + "/secret && LC_ALL=C ls | xargs").output,
                  "authority.pem credentials jobs.client.key jobs.client.pem jobs.conf "
                  "n2.client.key n2.client.pem n2.conf n2.key n2.pem\n");
  CAF_CHECK_EQUAL(file("secret/jobs.client.key"), file("clients/jobs/client.key"));
}

CAF_TEST(a shared host name does not hide that a certificate is for another node or address) {
  tool({"init", directory, "--host-name=ledger", "n1@" + host});
  auto steps = tool({"init", directory, "--add", "n2@" + host});
  CAF_CHECK(contains(steps, "n1 admits no node") && contains(steps, "initial-members = n1@" + host));
  start("n1");
  CAF_REQUIRE(logs("n1", "is up"));
  tool({"init", directory, "--renew", "n1@10.0.0.9"});
  servers["n1"].signal(SIGHUP);
  CAF_CHECK(logs("n1", "a node at another address needs a restart"));
  run_shell("cd " + directory + "/nodes && cp n2/node.* n1");
  servers["n1"].signal(SIGHUP);
  CAF_CHECK(logs("n1", "names n2"));
}

CAF_TEST(health fails if an address belongs to a cluster with another CA) {
  tool({"init", directory, "n1@" + host});
  tool({"init", scratch / "other", "n1@" + host + ":4001"});
  start("n1");
  words other{server_path(), "--config=" + (scratch / "other/nodes/n1/server.conf"), "--client-port=7102",
              "--http-port=8081"};
  servers["other"] = child{{other, scratch / "other.log"}};
  auto both = "--node=" + host + ":7101," + host + ":7102";
  CAF_REQUIRE(sees("clients/admin", {"health", both}, "different clusters"));
  tool({"--config=" + directory + "/clients/admin/kommanderctl.conf", "health", both}, 1);
}

CAF_TEST(one member list serves all nodes through growth and lost disks) {
  const words first{"n1", "n2", "n3"}, later{"n4", "n5"};
  tool({"init", directory, "--secret", "n1@" + host, "n2@" + host, "n3@" + host, "n4@" + host, "n5@" + host});
  const auto three = "n1@" + host + ":4000,n2@" + host + ":4001,n3@" + host + ":4002";
  words shared{"--heartbeat-interval=100ms",     "--check-leader-interval=50ms",
               "--start-election-timeout=500ms", "--end-election-timeout=1000ms",
               "--initial-partitions=1",         "--learner-promotion-stable-window=200ms",
               "--suspicion-timeout=1500ms",     "--initial-members=" + three};
  enum class disk { kept, lost };
  auto restart = [&](const words& nodes, disk data, const std::string& line) {
    for (const auto& node : nodes) {
      servers.erase(node);
      std::filesystem::remove(scratch / (node + ".log"));
      if (data == disk::lost)
        std::filesystem::remove_all(directory + "/nodes/" + node + "/data");
    }
    for (const auto& node : nodes)
      start(node, shared);
    for (const auto& node : nodes)
      CAF_REQUIRE(logs(node, line));
  };
  auto all_vote = [&] {
    for (auto port = 8080; port < 8085; ++port)
      CAF_REQUIRE(eventually([&] { return ask("/readyz", file("clients/admin/token"), port) == 200; }));
  };
  restart(later, disk::lost, "it is not among the initial members");
  restart(first, disk::lost, "is bootstrapped, with 3 members");
  all_vote();
  tool({"--config=" + directory + "/secret/n5.conf", "put", "key", "precious"});
  restart({"n4"}, disk::kept, "is up");
  restart({"n5"}, disk::lost, "is up");
  all_vote();
  shared.push_back("--join=" + three);
  restart({"n1"}, disk::kept, "is up");
  shared.pop_back();
  all_vote();

  CAF_MESSAGE("a removed node returns");
  const auto as_job = "--config=" + directory + "/secret/jobs.conf";
  tool({as_job, "member", "list"});
  tool({as_job, "backup", "create", directory + "/backup"});
  tool({as_job, "member", "remove", "n5", "--yes"}, 1);
  tool({"--config=" + directory + "/secret/n1.conf", "member", "remove", "n5", "--yes"});
  restart({"n5"}, disk::kept, "admit");
  restart({"n5"}, disk::lost, "the cluster does not accept this node");
  tool({"--config=" + directory + "/secret/n1.conf", "member", "admit", "n5"});
  all_vote();

  CAF_MESSAGE("the list grows to the five nodes in server.conf");
  shared.pop_back();
  restart({"n2"}, disk::lost, "already exists");
  all_vote();
  CAF_CHECK(sees("nodes/n2", {"get", "key"}, "precious"));
  servers.clear();
  restart(first, disk::lost, "waiting for n4");
  restart(later, disk::kept, "is up");
  for (const auto& node : first)
    CAF_CHECK(logs(node, "already exists"));
}

CAF_TEST(a rejected command changes no file) {
  for (std::string node : {"n1", "1@10.0.0.1", "../n1@10.0.0.1", "n1@0.0.0.0", "n1@a,URI:x", "n1@a b", "n1@a:0"})
    tool({"init", directory, node}, 2);
  tool({"init", directory, "n1@a:4000", "n2@a:4000"}, 2);
  tool({"init", directory, "n1@a", "n1@b"}, 1);
  tool({"init", directory, "--renew"}, 1);
  CAF_CHECK(!std::filesystem::exists(directory));
  std::ofstream{scratch / "password"} << "a long password\n";
  auto password = "--ca-password-file=" + (scratch / "password");
  tool({"init", directory, "n1@10.0.0.1", password});
  tool({"credential", "remove", directory, "root@n1", "--yes"});
  const auto before = contents();
  CAF_CHECK(contains(tool({"init", directory, "n1@10.0.0.1"}, 1), "overwrites nothing"));
  CAF_CHECK(contains(tool({"init", directory, "--renew"}, 1), "--ca-password-file"));
  tool({"init", directory, password, "--add", "n2@10.0.0.2", "n1@10.0.0.3"}, 1);
  tool({"init", directory, password, "--renew", "n1", "n7"}, 1);
  tool({"credential", "add", directory, "admin", "--permission=read", password}, 1);
  tool({"credential", "add", directory, "../x", "--permission=read", password}, 2);
  tool({"credential", "add", directory, "x", "--permission=read", "--prefix=a/ certificate/", password}, 2);
  tool({"credential", "add", directory, "x", "--permission=monitor", "--prefix=a/", password}, 2);
  tool({"credential", "add", directory, "x", "--permission=read", "--actor=a certificate", password}, 2);
  tool({"credential", "add", directory, "x", "--permission=monitor", "--inspect", password}, 2);
  tool({"credential", "add", directory, "admin", "--renew", "--inspect", password}, 2);
  CAF_CHECK(contains(tool({"credential", "remove", directory, "admin", "--yes"}, 1),
                     "last credential with the permission administer"));
  CAF_CHECK_EQUAL(contents(), before);
  tool({"init", directory, password, "--renew"});
  CAF_CHECK(contents() != before);
}

CAF_TEST(credentials are added and rotated and revoked while the servers run) {
  found();
  CAF_CHECK_EQUAL(ask("/metrics", file("clients/prometheus/token")), 200);
  CAF_CHECK_EQUAL(ask("/v1/settings", file("clients/prometheus/token")), 403);
  CAF_CHECK_EQUAL(ask("/v1/settings", file("clients/admin/token")), 200);
  std::ofstream{directory + "/credentials", std::ios::app} << "ann read certificate # by hand\n";
  tool({"credential", "add", directory, "shop", "--permission=write", "--prefix=shop/", "--actor=cart/eu-*"});
  CAF_CHECK(contains(file("nodes/n2/credentials"), "certificate # by hand\n"));
  CAF_CHECK(sees("clients/shop", {"put", "shop/1", "one", "--json"}, "revision"));
  CAF_CHECK(sees("clients/shop", {"get", "users/ann"}, "shop/"));
  tool({"credential", "add", directory, "support", "--permission=read", "--inspect", "--proof=token"});
  CAF_CHECK(eventually([&] { return ask("/metrics", file("clients/support/token")) == 200; }));
  auto listing = tool({"credential", "list", directory, "--json"});
  CAF_CHECK_EQUAL(json_at(listing, "$.credentials[6].may_inspect"), "0");
  CAF_CHECK_EQUAL(json_at(listing, "$.credentials[7].may_inspect"), "1");
  CAF_CHECK_EQUAL(json_at(listing, "$.credentials[6].prefixes[0]"), "shop/");
  CAF_CHECK_EQUAL(json_at(listing, "$.credentials[6].actors[0]"), "cart/eu-*");
  auto old = file("clients/prometheus/token");
  tool({"credential", "add", directory, "prometheus", "--renew"});
  CAF_CHECK(eventually([&] { return ask("/metrics", file("clients/prometheus/token")) == 200; }));
  CAF_CHECK(file("clients/prometheus/token") != old && ask("/metrics", old) == 200);
  tool({"credential", "remove", directory, "prometheus", "--old-tokens"});
  CAF_CHECK(eventually([&] { return ask("/metrics", old) == 401; }));
  CAF_CHECK_EQUAL(ask("/metrics", file("clients/prometheus/token")), 200);
  keep("shop", "thief");
  tool({"credential", "remove", directory, "shop", "--yes"});
  CAF_CHECK(!std::filesystem::exists(directory + "/clients/shop"));
  CAF_CHECK(sees("thief", {"status", "--json"}, "\"error\":\"rejected\""));
  CAF_CHECK(contains(tool({"credential", "add", directory, "shop", "--permission=write"}, 1), "would work again"));
}

CAF_TEST(a new cluster keeps three replicas and five nodes learn what that tolerates) {
  CAF_CHECK(contains(tool({"init", directory, "n1@a", "n2@b", "n3@c", "n4@d", "n5@e"}), "tolerates one failed node"));
  CAF_CHECK(contains(file("nodes/n5/server.conf"), "\nreplication-factor = 3\n"));
}

CAF_TEST(a node is added and the CA is replaced while the servers run) {
  found();
  tool({"init", directory, "--add", "n4@" + host});
  start("n4");
  CAF_CHECK(sees("nodes/n4", {"status"}, "4 of 4 members up"));
  tool({"init", directory, "--add-ca"});
  reload();
  keep("admin", "thief");
  CAF_CHECK(contains(tool({"init", directory, "--remove-old-cas"}, 1), "use --renew first"));
  tool({"init", directory, "--renew"});
  reload();
  CAF_CHECK(sees("thief", {"status"}, "4 of 4 members up"));
  tool({"init", directory, "--remove-old-cas"});
  reload();
  CAF_CHECK(sees("thief", {"status"}, "no node responds"));
  servers.erase("n1");
  start("n1");
  CAF_CHECK(sees("nodes/n1", {"check"}, "the same state"));
}

CAF_TEST(a server and kommanderctl use keys with a password and kommanderctl backs up with only a pin) {
  tool({"init", directory, "n1@" + host});
  auto password = "--private-key-password-file=" + directory + "/password";
  CAF_REQUIRE_EQUAL(
    run_shell("cd " + directory
              + " && echo secret >password && for key in nodes/n1/node.key "
                "clients/admin/client.key; do openssl pkey -aes256 -passout file:password -in $key -out x "
                "&& mv x $key || exit; done")
      .status,
    0);
  auto rejection = run_program(scratch, {server_path(), "--config=" + directory + "/nodes/n1/server.conf"});
  CAF_CHECK(rejection.end && rejection.says("has a password"));
  start("n1", {password});
  CAF_CHECK(sees("clients/admin", {"status"}, "has a password"));
  CAF_REQUIRE(sees("clients/admin", {"put", "a", "b", "--json", password}, "revision"));
  tool({"backup", "create", scratch / "backup", "--config=/dev/null", "--node=" + host + ":7101", password,
        "--certificate=" + directory + "/clients/admin/client.pem",
        "--private-key=" + directory + "/clients/admin/client.key",
        "--pinned-certificate=" + pin_of("nodes/n1/node.pem")});
}

CAF_TEST(the token goes only to an HTTP port that the rules of the client port accept) {
  // The node listens elsewhere. At its known address, only the client port leads to it.
  auto hidden = "127." + std::to_string(std::stoi(host.substr(4)) + 64) + host.substr(host.find('.', 4));
  tool({"init", directory, "n1@" + host});
  kommander::bench::relay network{{{{host, 7101}, {hidden, 7101}, {}}}};
  start("n1", {"--host=" + hidden, "--advertised-host=" + host});
  CAF_REQUIRE(sees("clients/admin", {"put", "a", "b", "--json"}, "revision"));
  std::filesystem::copy(directory + "/nodes/n1", directory + "/real");
  std::string output;
  auto gets_token = [&](const std::string& stem, words more = {}, int version = TLS1_3_VERSION) {
    impostor port{host, stem, version};
    more.insert(more.begin(), {ctl_path(), "events", "--count=1", "--config=" + directory + "/real/kommanderctl.conf",
                               "--token-file=" + directory + "/clients/admin/token"});
    output = run_program(scratch, more).output;
    CAF_MESSAGE(output);
    return port.has_token.load();
  };
  const words pinned{"--pinned-certificate=" + pin_of("real/node.pem")};
  CAF_CHECK(gets_token(directory + "/real/node") && gets_token(directory + "/real/node", pinned));
  CAF_CHECK(!gets_token(directory + "/real/node", {}, TLS1_2_VERSION));
  tool({"init", scratch / "other", "n1@" + host});
  CAF_CHECK(!gets_token(scratch / "other/nodes/n1/node") && contains(output, "certificate is not accepted"));
  tool({"credential", "add", directory, host, "--permission=monitor"}); // its subject is the host
  CAF_CHECK(!gets_token(directory + "/clients/" + host + "/client"));
  tool({"init", directory, "--add", "n2@" + host});
  CAF_CHECK(!gets_token(directory + "/nodes/n2/node") && contains(output, "belongs to n2"));
  tool({"init", directory, "--renew", "n1"});
  CAF_CHECK(!gets_token(directory + "/nodes/n1/node", pinned) && contains(output, "not a pinned one"));
  tool({"init", directory, "--renew", "n1@10.0.0.1"});
  CAF_CHECK(!gets_token(directory + "/nodes/n1/node") && contains(output, "address mismatch"));
}

CAF_TEST_FIXTURE_SCOPE_END()
