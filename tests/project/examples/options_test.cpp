/// Command line of kommander-server: the resulting settings, and the message for each invalid value.
#include "actors/service/options.hpp"
#include "examples/server/definition.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"

#define CAF_SUITE server_options
#include <caf/test/unit_test.hpp>

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <regex>
#include <set>
#include <sstream>
#include <string>
#include <vector>

using namespace kommander;

namespace {

std::variant<server::options, server::early_exit> parse(
  std::vector<std::string> arguments, const service_definition& definition = server_definition()) try {
  arguments.insert(arguments.begin(), "kommander-server");
  return server::parse(arguments, definition);
} catch (const server::early_exit& end) {
  return end;
}

server::options accepted(const std::vector<std::string>& arguments) {
  auto result = parse(arguments);
  if (auto* end = std::get_if<server::early_exit>(&result))
    CAF_FAIL("rejected: " << end->message);
  return std::get<server::options>(result);
}

std::string help(const std::string& option) {
  auto end = std::get<server::early_exit>(parse({option}));
  CAF_CHECK_EQUAL(end.status, 0);
  return end.message;
}

std::set<std::string> matches(const std::string& text, const std::regex& form) {
  return {std::sregex_token_iterator{text.begin(), text.end(), form, 1}, {}};
}

/// Checks that a string names no member of `raft_config`, and only options that exist or that the user has written.
void check_names_in(const std::string& text, const std::vector<std::string>& arguments = {}) {
  static const auto options = matches(help("--help-all"), std::regex{"\n  (?:-h, )?(--[a-z-]+)"});
  static const std::regex option{"(--[a-z][a-z-]*)"}, word{R"(((?:security\.)?[a-z]+(?:_[a-z]+)+|security\.[a-z]+))"};
  for (const auto& name : matches(text, option))
    if (!options.contains(name) && std::ranges::none_of(arguments, [&](const auto& x) { return x.starts_with(name); }))
      CAF_ERROR("\"" << text << "\" names " << name << ", which is not an option");
  for (const auto& name : matches(text, word))
    if ((name.starts_with("security.") && !name.ends_with(".md")) || find_setting(name) != nullptr)
      CAF_ERROR("\"" << text << "\" names the member " << name);
}

/// Checks that `arguments` end the program with status 2, and that the message contains all of `parts`.
void rejected(const std::vector<std::string>& arguments, const std::vector<std::string>& parts) {
  auto result = parse(arguments);
  auto* end = std::get_if<server::early_exit>(&result);
  CAF_REQUIRE(end != nullptr);
  CAF_MESSAGE(end->message);
  CAF_CHECK_EQUAL(end->status, 2);
  for (const auto& part : parts)
    CAF_CHECK_NOT_EQUAL(end->message.find(part), std::string::npos);
  check_names_in(end->message, arguments);
}

std::string content_of(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream{path}.rdbuf();
  return text.str();
}

/// File with options, removed at the end.
class options_file {
public:
  explicit options_file(const std::string& text) {
    std::ofstream{path_} << text;
  }

  ~options_file() {
    std::filesystem::remove(path_);
  }

  options_file(const options_file&) = delete;
  options_file& operator=(const options_file&) = delete;

  [[nodiscard]] const std::string& path() const {
    return path_;
  }

private:
  std::string path_ = std::filesystem::temp_directory_path() / ("kommander-options-" + std::to_string(getpid()));
};

const std::string three = "n1@127.0.0.1:4001,n2@127.0.0.1:4002,7@[::1]:4003";

} // namespace

CAF_TEST(a member finds its own address among the members) {
  auto x = accepted({"--initial-cluster", three, "--raft-nodename", "n2", "--data-dir", "somewhere"});
  CAF_CHECK_EQUAL(x.raft.port, 4002u);
  CAF_CHECK_EQUAL(x.wal_adapter, "auto");
  CAF_REQUIRE_EQUAL(x.members.size(), 3u);
  CAF_CHECK(x.members[0] == (node_info{derive_node_id("n1"), {"127.0.0.1", 4001}}));
  CAF_CHECK(x.members[2] == (node_info{raft_id{7}, {"::1", 4003}}));
}

CAF_TEST(a member can be named by its number) {
  auto x = accepted({"--initial-cluster", three, "--raft-nodeid", "7"});
  CAF_CHECK_EQUAL(x.raft.node_name, "node-7");
  CAF_CHECK_EQUAL(x.raft.host, "::1");
  CAF_CHECK_EQUAL(x.raft.port, 4003u);
}

CAF_TEST(the log may be in SQLite) {
  auto x =
    accepted({"--initial-cluster", three, "--raft-nodename", "n1", "--wal-adapter", "sqlite", "--data-dir", "x"});
  CAF_CHECK_EQUAL(x.wal_adapter, "sqlite");
  CAF_CHECK_EQUAL(x.raft.data_dir, "x");
}

CAF_TEST(an explicit address has priority over the one among the members) {
  auto x =
    accepted({"--initial-cluster", three, "--raft-nodename", "n1", "--raft-host", "127.0.0.2", "--raft-port", "5000"});
  CAF_CHECK_EQUAL(x.raft.host, "127.0.0.2");
  CAF_CHECK_EQUAL(x.raft.port, 5000u);
}

CAF_TEST(a duration without a unit counts milliseconds) {
  auto x = accepted({"--heartbeat-interval", "100ms", "--check-leader-interval", "50ms", "--start-election-timeout",
                     "400ms", "--end-election-timeout", "800ms"});
  CAF_CHECK(x.raft.heartbeat_interval == std::chrono::milliseconds{100});
  CAF_CHECK(x.raft.check_leader_interval == std::chrono::milliseconds{50});
  CAF_CHECK(x.raft.start_election_timeout == std::chrono::milliseconds{400});
  CAF_CHECK(x.raft.end_election_timeout == std::chrono::milliseconds{800});
}

CAF_TEST(an invalid member is rejected by name) {
  for (const auto* bad : {"n1", "n1@127.0.0.1", "@127.0.0.1:1", "n1@:1", "n1@127.0.0.1:0", "n1@127.0.0.1:65536",
                          "n1@127.0.0.1:80x", "n1@127.0.0.1:"})
    rejected({"--initial-cluster", bad, "--raft-nodename", "n1"}, {"--initial-cluster", bad, "name@host:port"});
  rejected({"--initial-cluster", "n1@127.0.0.1:1,n1@127.0.0.1:2", "--raft-nodename", "n1"}, {"n1", "twice"});
  rejected({"--initial-cluster", three, "--raft-nodename", "n9"}, {"n9", "--node-name"});
  rejected({"--initial-cluster", ",", "--raft-nodename", "n1"}, {"--initial-cluster", "no member"});
  for (const auto* option : {"--initial-cluster", "--join"})
    rejected({option, "n1@127.0.0.1:1,n2@127.0.0.1:2,n3@127.0.0.1:1", "--raft-nodename", "n1", "--raft-port", "1"},
             {option, "n1", "n3", "127.0.0.1:1", "same address"});
}

CAF_TEST(a node joins if the initial members do not name it) {
  const auto list = "--initial-members=" + three;
  auto later = accepted({list, "--node-name=n4", "--port=4004"});
  CAF_CHECK(later.join && later.members.size() == 3 && later.raft.port == 4004);
  // Only the name counts, however the address is spelled.
  CAF_CHECK(!accepted({list, "--node-name=n1", "--host=localhost", "--port=4001"}).join);
  rejected({list, "--node-name=n4"}, {"n4", "port"});
  rejected({list, "--node-name=N2", "--port=4002"}, {"N2", "n2", "at its address", "--node-name"});
  rejected({"--initial-members=n1@127.0.0.1:4001", "--node-name=n2", "--port=4002"}, {"n2", "second cluster"});
}

CAF_TEST(join keeps an initial member from bootstrapping) {
  auto x = accepted({"--initial-members", three, "--join=n2@127.0.0.1:4002,n4@127.0.0.1:4004", "--node-name=n1"});
  CAF_CHECK(x.join && x.members.size() == 4 && x.raft.port == 4001);
}

CAF_TEST(blanks around a member are ignored) {
  auto x = accepted({"--initial-cluster", "n1@127.0.0.1:4001, n2@127.0.0.1:4002 ", "--raft-nodename", "n2"});
  CAF_REQUIRE_EQUAL(x.members.size(), 2u);
  CAF_CHECK(x.members[1] == (node_info{derive_node_id("n2"), {"127.0.0.1", 4002}}));
}

CAF_TEST(an option with an empty value is rejected and not ignored) {
  for (const std::string option : {"--join", "--initial-cluster", "--raft-nodename", "--discovery-key-file"}) {
    rejected({"--raft-port", "1", option, ""}, {option, "empty"});
    rejected({option + "=", "--raft-port", "1"}, {option, "empty"});
  }
  rejected({"--join", ""}, {"name@host:port"});
}

CAF_TEST(an option without a value does not take the next option as its value) {
  rejected({"--zone", "--auth-mode=mutual-tls"}, {"--zone", "empty"});
  rejected({"--data-dir", "-h"}, {"--data-dir", "empty"});
  rejected({"--allow-unauthenticated-cluster={}"}, {"--allow-unauthenticated", "true or false"});
  CAF_CHECK_EQUAL(accepted({"--enable-pre-vote", "--zone=--a_b"}).raft.zone, "--a_b");
}

CAF_TEST(names on the command line may have underscores) {
  auto x = accepted({"--wal_adapter", "sqlite", "--cluster_id=a_b", "--zone", "c_d"});
  CAF_CHECK_EQUAL(x.raft.cluster_id, "a_b");
  CAF_CHECK_EQUAL(x.raft.zone, "c_d");
}

CAF_TEST(secrets and certificates without a mode that uses them are rejected) {
  for (const auto* option : {"--client-secret-file", "--accepted-client-secret-file", "--node-accepted-secret-file"})
    rejected({option, "f"}, {"--auth-mode is disabled", "shared-secret"});
  for (const auto* option : {"--ca-file", "--pinned-certificate"})
    rejected({option, "f"}, {"--auth-mode is disabled", "mutual-tls"});
  rejected({"--certificate", "c", "--private-key", "k"}, {"no connection would use"});
  accepted({"--certificate", "c", "--private-key", "k", "--require-tls", "true"});
}

CAF_TEST(the command line selects the discovery) {
  const std::vector<std::string> base{};
  auto plus = [&](std::vector<std::string> more) {
    more.insert(more.begin(), base.begin(), base.end());
    return more;
  };
  CAF_CHECK(accepted(base).discovery == server::discovery_kind::none);
  auto x = accepted(plus({"--discovery", "dns", "--discovery-name", "nodes.example", "--raft-port", "4001"}));
  CAF_CHECK(x.discovery == server::discovery_kind::dns);
  CAF_CHECK_EQUAL(x.dns.name, "nodes.example");
  CAF_CHECK_EQUAL(x.dns.port, 4001u);
  CAF_CHECK(x.dns.refresh == dns_options{}.refresh);
  auto y = accepted(plus({"--discovery", "dns", "--discovery-name", "nodes.example", "--raft-port", "4001",
                          "--discovery-port", "4002", "--discovery-interval", "1000ms"}));
  CAF_CHECK_EQUAL(y.dns.port, 4002u);
  CAF_CHECK(y.dns.refresh == std::chrono::milliseconds{1000});
  auto z =
    accepted(plus({"--discovery", "multicast", "--initial-cluster", three, "--raft-nodename", "n1", "--discovery-port",
                   "5000", "--discovery-group", "239.1.1.1", "--discovery-interface", "lo"}));
  CAF_CHECK(z.discovery == server::discovery_kind::multicast);
  CAF_CHECK_EQUAL(z.multicast.port, 5000u);
  CAF_CHECK_EQUAL(z.multicast.group, "239.1.1.1");
  CAF_CHECK_EQUAL(z.multicast.interface, "lo");
  CAF_CHECK(z.multicast.interval == multicast_options{}.interval);
  rejected(plus({"--discovery", "dns", "--raft-port", "1"}), {"--discovery-name"});
  rejected(plus({"--discovery-name", "nodes.example"}), {"--discovery-name", "--discovery dns"});
  rejected(plus({"--discovery-interface", "lo"}), {"--discovery-interface", "--discovery multicast"});
  rejected(plus({"--discovery", "multicast"}), {"--port"});
  rejected(plus({"--discovery", "gossip"}), {"--discovery", "gossip", "multicast"});
  rejected(plus({"--discovery", "multicast", "--raft-port", "1", "--discovery-key-file", "/nowhere"}), {"/nowhere"});
}

CAF_TEST(the command line sets the grace of a dead member) {
  CAF_CHECK(accepted({}).raft.dead_member_eviction_grace == raft_config{}.dead_member_eviction_grace);
  auto x = accepted({"--dead-member-eviction-grace", "5000ms"});
  CAF_CHECK(x.raft.dead_member_eviction_grace == std::chrono::milliseconds{5000});
}

CAF_TEST(a server without options is a single node with the store for this machine) {
  auto x = accepted({});
  CAF_CHECK_EQUAL(x.raft.data_dir, "kommander-data");
  CAF_CHECK_EQUAL(x.raft.host, "127.0.0.1");
  CAF_CHECK_EQUAL(x.raft.split_bytes, std::uint64_t{256} << 20);
  CAF_CHECK_EQUAL(x.raft.history_bytes_max, std::uint64_t{64} << 20);
  for (const auto& alone : {x, accepted({"--data-dir", "d", "--raft-nodename", "n1"})})
    CAF_CHECK(alone.raft.client_port == 7101 && alone.raft.http_port == 7201);
  CAF_CHECK_EQUAL(accepted({"--client-port", "9000"}).raft.http_port, 0u);
  auto member = accepted({"--initial-cluster", three, "--raft-nodename", "n1"});
  CAF_CHECK(member.raft.client_port == 0 && member.raft.http_port == 0);
}

CAF_TEST(each state machine rejects the options of the other) {
  auto store = accepted({"--split-bytes", "0", "--store-memory-bytes", "16777216"});
  CAF_CHECK(store.raft.split_bytes == 0 && store.store_memory_bytes == std::size_t{16} << 20);
  const service_definition plain{.machine = service_machine{"ledger"}};
  auto ledger = std::get<server::options>(parse({"--wal-adapter", "memory"}, plain));
  CAF_CHECK(ledger.raft.split_bytes == 0 && ledger.raft.history_bytes_max == 0 && ledger.raft.client_port == 0);
  CAF_CHECK(ledger.raft.node_queue_bytes_max == raft_config{}.node_queue_bytes_max);
  CAF_CHECK(std::get<server::early_exit>(parse({"--store-memory-bytes=16MiB"}, plain))
              .message.starts_with("--store-memory-bytes has no effect"));
  rejected({"--wal-adapter", "memory"}, {"--wal-adapter memory", "loses the log"});
  rejected({"--store-memory-bytes", "256"}, {"--store-memory-bytes", "8MiB"});
}

CAF_TEST(options may have the prefix kommander and other prefixes are left to CAF) {
  auto x =
    accepted({"--kommander.node-name=n1", "--kommander.check", "--scheduler.max-threads", "3", "--config-file=f"});
  CAF_CHECK(x.raft.node_name == "n1" && x.check_only);
  CAF_CHECK((x.caf_arguments == std::vector<std::string>{"--scheduler.max-threads=3", "--config-file=f"}));
  CAF_CHECK(std::holds_alternative<server::early_exit>(parse({"--kommander.security.mode=mutual-tls"})));
}

CAF_TEST(an application has its own options and defaults) {
  service_definition app{.options = {{"mail-dir", "DIRECTORY", "Mails.", "mails"}, {"dry-run", "", "No mails."}}};
  app.defaults.node_name = "n2";
  app.defaults.host = "127.0.0.2";
  app.defaults.initial_members = three;
  auto x = std::get<server::options>(parse({}, app));
  CAF_CHECK(x.texts["mail-dir"] == "mails" && x.texts["dry-run"] == "false" && x.members.size() == 3);
  CAF_CHECK(x.raft.host == "127.0.0.2" && x.raft.port == 4002);
  options_file file{"mail-dir = out\n"};
  x = std::get<server::options>(parse({"--dry-run", "--config", file.path()}, app));
  CAF_CHECK(x.texts["mail-dir"].ends_with("/out") && x.texts["dry-run"] == "true");
  CAF_CHECK(std::get<server::early_exit>(parse({"--help"}, app)).message.find("--mail-dir DIRECTORY")
            != std::string::npos);
  for (const auto* taken : {"port", "raft-port", "check", "log-file", "wal-writers"})
    CAF_CHECK(std::holds_alternative<server::early_exit>(parse({}, {.options = {{taken, "X", ""}}})));
}

CAF_TEST(members have host names) {
  auto x = accepted({"--initial-cluster", "n1@n1.example:4001,n2@n2.example:4002", "--raft-nodename", "n2"});
  CAF_CHECK_EQUAL(x.raft.host, "n2.example");
  CAF_CHECK(x.members[0] == (node_info{derive_node_id("n1"), {"n1.example", 4001}}));
}

CAF_TEST(an address that others can reach needs a second option) {
  rejected({"--raft-host", "0.0.0.0"}, {"0.0.0.0", "--allow-unauthenticated-cluster"});
  rejected({"--initial-cluster", "n1@10.0.0.1:4001", "--raft-nodename", "n1"},
           {"10.0.0.1", "--allow-unauthenticated-cluster"});
  auto x = accepted({"--raft-host", "0.0.0.0", "--allow-unauthenticated-cluster"});
  CAF_CHECK_EQUAL(x.raft.host, "0.0.0.0");
}

CAF_TEST(the command line selects the authentication of nodes) {
  const std::string secret(32, 's');
  auto x = accepted(
    {"--node-auth-mode", "shared-secret", "--node-shared-secret", secret, "--credentials-file", "permissions"});
  CAF_CHECK(x.raft.security.mode == kommander::auth_mode::shared_secret);
  CAF_CHECK_EQUAL(x.raft.security.shared_secret, secret);
  CAF_CHECK_EQUAL(x.raft.security.credentials_file, "permissions");
  auto underlined = accepted({"--node-auth-mode", "shared_secret", "--node-shared-secret", secret});
  CAF_CHECK(underlined.raft.security.mode == kommander::auth_mode::shared_secret);
  auto y = accepted({"--node-auth-mode", "shared-secret"});
  CAF_CHECK_EQUAL(y.raft.security.shared_secret_variable, "KOMMANDER_NODE_SHARED_SECRET");
  auto z = accepted({"--node-auth-mode", "shared-secret", "--node-shared-secret-file", "f", "--raft-host", "10.0.0.1",
                     "--require-tls", "false", "--client-secret-file", "c", "--accepted-client-secret-file", "d"});
  CAF_CHECK_EQUAL(z.raft.security.shared_secret_file, "f");
  CAF_CHECK_EQUAL(z.raft.security.client_secret_file, "c");
  CAF_CHECK_EQUAL(z.raft.security.accepted_client_secret_file, "d");
  CAF_CHECK(z.raft.security.require_tls == false);
  rejected({"--node-auth-mode", "secret"}, {"--node-auth-mode", "shared-secret"});
  rejected({"--node-auth-mode", "shared-secret", "--node-shared-secret", " "}, {"--shared-secret", "blank"});
  rejected({"--node-auth-mode", "mutual-tls"}, {"--certificate is empty", "--private-key"});
}

CAF_TEST(the log may be in segment files) {
  auto x =
    accepted({"--initial-cluster", three, "--raft-nodename", "n1", "--wal-adapter", "segment", "--data-dir", "x"});
  CAF_CHECK_EQUAL(x.wal_adapter, "segment");
}

CAF_TEST(an empty directory and an unknown adapter are rejected) {
  rejected({"--data-dir="}, {"--data-dir", "empty"});
  rejected({"--wal-adapter", "tape", "--data-dir", "x"}, {"--wal-adapter", "tape", "rocksdb", "sqlite"});
}

CAF_TEST(bad settings and unknown options are rejected) {
  rejected({"--heartbeat-interval", "2000ms"}, {"--heartbeat-interval is 2s", "--start-election-timeout"});
  rejected({"--disk-stall-timeout", "30x"}, {"--disk-stall-timeout", "30x", "5s"});
  rejected({"--raft-port", "70000"}, {"--raft-port", "70000", "65535"});
  rejected({"--initial-cluster-partitions", "0"}, {"--initial-cluster-partitions", "0", "1 to 65536"});
  rejected({"--initial-cluster-partitions", "-1"}, {"--initial-cluster-partitions", "-1"});
  rejected({"--replication-factor", "65"}, {"--replication-factor", "65", "0 to 64"});
  rejected({"--zone", std::string(65, 'z')}, {"zone", "0 to 64 bytes"});
  rejected({"--end-election-timeout", "0"}, {"--end-election-timeout"});
  rejected({"--log-level", "loud"}, {"--log-level", "loud"});
  rejected({"--no-such-option"}, {"--no-such-option", "--help"});
}

CAF_TEST(a switch is true or false and nothing else) {
  CAF_CHECK(!accepted({"--enable-pre-vote=false"}).raft.enable_pre_vote);
  for (const std::string name : {"enable-pre-vote", "allow-unauthenticated-cluster", "require-tls"})
    for (const std::string value : {"2", "-1", "flase"}) {
      rejected({"--" + name + "=" + value}, {name, value, "true or false"});
      options_file file{"wal-adapter = sqlite\n" + name + " = " + value + "\n"};
      rejected({"--config", file.path()}, {name, value, "true or false"});
    }
}

CAF_TEST(help is not a failure and groups the options) {
  auto short_help = help("--help"), long_help = help("--help-all");
  CAF_CHECK(help("-h") == short_help && help("--long-help") == long_help);
  for (const auto* part : {"--initial-members", "--credentials-file FILE", "--private-key FILE", "--help-all",
                           "\nSecurity:\n", "Default: 256MiB."})
    CAF_CHECK_NOT_EQUAL(short_help.find(part), std::string::npos);
  for (const auto* part : {"\nTiming and limits:\n", "\nAdvanced: storage:\n", "--inflight-messages-max",
                           "Maximum unacknowledged appends", "--heartbeat-interval DURATION", "Default: 2min."}) {
    CAF_CHECK_EQUAL(short_help.find(part), std::string::npos);
    CAF_CHECK_NOT_EQUAL(long_help.find(part), std::string::npos);
  }
  CAF_CHECK(long_help.find("--discovery-key-file") < long_help.find("\nAdvanced"));
  CAF_CHECK_LESS(std::ranges::count(short_help, '\n'), 80);
}

CAF_TEST(the help and the configuration file fit 100 columns and name only options) {
  for (const auto& text : {help("--help"), help("--help-all"), server::settings_file(server_definition())}) {
    std::istringstream lines{text};
    for (std::string line; std::getline(lines, line);) {
      CAF_CHECK(line.size() <= 100 && line.find("UINT") == std::string::npos && line.find('`') == std::string::npos);
      check_names_in(line);
    }
  }
}

CAF_TEST(durations and sizes have units) {
  options_file file{"proposal-timeout = 1.5min\ndisk-reserve-bytes = 2GiB\n"};
  auto x = accepted({"--config", file.path(), "--heartbeat-interval=1s", "--split-bytes", "1GiB",
                     "--store-memory-bytes", "16MiB", "--discovery-interval", "2s"});
  CAF_CHECK(x.raft.proposal_timeout.count() == 90'000 && x.raft.heartbeat_interval.count() == 1000);
  CAF_CHECK(x.raft.disk_reserve_bytes == std::uint64_t{2} << 30 && x.raft.split_bytes == 1 << 30);
  CAF_CHECK(x.store_memory_bytes == 16 << 20 && x.dns.refresh.count() == 2000);
  rejected({"--split-bytes", "256M"}, {"--split-bytes is \"256M\"", "256MiB"});
  rejected({"--split-bytes", "1KiB"}, {"--split-bytes is 1KiB", "64KiB"});
  rejected({"--wal-writers", "1KiB"}, {"--wal-writers", "1 to 64"});
}

CAF_TEST(each error of the library names options) {
  // Each pair of these values, with each mode. Together they break the rules of `validate` that options can break.
  const std::vector<std::string> values{"--host=10.0.0.1",
                                        "--host=[",
                                        "--advertised-host=0.0.0.0",
                                        "--port=7",
                                        "--client-port=7",
                                        "--http-port=7",
                                        "--shared-secret= ",
                                        "--shared-secret=s",
                                        "--shared-secret-file=f",
                                        "--accepted-secret=s",
                                        "--accepted-secret-file=f",
                                        "--client-secret=s",
                                        "--client-secret-file=f",
                                        "--accepted-client-secret=s",
                                        "--accepted-client-secret-file=f",
                                        "--certificate=c",
                                        "--private-key=k",
                                        "--private-key-password=p",
                                        "--private-key-password-file=f",
                                        "--require-tls=false",
                                        "--credentials-file=f",
                                        "--allow-insecure-certificate-validation",
                                        "--link-window-bytes=1",
                                        "--ping-interval=1h"};
  std::set<std::string> errors;
  for (const auto* mode : {"--auth-mode=disabled", "--auth-mode=shared-secret", "--auth-mode=mutual-tls"})
    for (auto first = values.begin(); first != values.end(); ++first)
      for (auto second = first; second != values.end(); ++second)
        if (auto parsed = parse({mode, *first, *second}); auto* end = std::get_if<server::early_exit>(&parsed))
          errors.insert(end->message);
  CAF_CHECK_GREATER(errors.size(), 20u);
  for (const auto& text : errors) {
    CAF_MESSAGE(text);
    CAF_CHECK(text.starts_with("--"));
    check_names_in(text);
  }
  for (const auto& x : all_settings())
    CAF_CHECK(server::with_option_names(std::string{x.name} + " is wrong.") == "--" + x.option() + " is wrong.");
  const std::string values_of_the_user = "the node's file \"http_port\", 'data_dir' or /etc/node_id has no host.";
  CAF_CHECK(server::with_option_names(values_of_the_user) == values_of_the_user);
}

CAF_TEST(a mistyped option gets a suggestion) {
  rejected({"--http-prot", "1"}, {"--http-prot is not an option; the closest match is --http-port"});
  rejected({"--raft-prot", "1"}, {"the closest match is --port"});
  rejected({"--credentials=f"}, {"the closest match is --credentials-file"});
  rejected({"--confg", "f"}, {"the closest match is --config"});
  rejected({"start"}, {"\"start\" does not belong to any option"});
  rejected({"--read-only", "false"}, {"--NAME=false"});
  options_file file{"\nclientport = 1\n"};
  rejected({"--config", file.path()}, {":2: clientport is not an option; the closest match is client-port"});
}

CAF_TEST(an option with two values is rejected and a list grows) {
  rejected({"--port", "1", "--port", "2"}, {"--port has two values"});
  rejected({"--port", "1", "--raft-port", "2"}, {"--port and --raft-port"});
  CAF_CHECK_EQUAL(accepted({"--join", "a@h:1", "--join", "b@h:2", "c@h:3", "--port", "1"}).members.size(), 3u);
}

CAF_TEST(each option of the original server is accepted or explained) {
  auto raft = [](const std::vector<std::string>& arguments) { return accepted(arguments).raft; };
  auto x = raft({"--host",
                 "*",
                 "--raft-host",
                 "n1.example",
                 "--raft-port",
                 "2070",
                 "--http-ports",
                 "8081",
                 "--raft-nodename",
                 "n1",
                 "--raft-nodeid",
                 "1",
                 "--initial-cluster",
                 "1@n1.example:2070",
                 "2@n2.example:2070",
                 "--initial-cluster-partitions",
                 "16",
                 "--node-auth-mode",
                 "Disabled",
                 "--allow-unauthenticated-cluster"});
  CAF_CHECK(x.host == "0.0.0.0" && x.advertised_host == "n1.example" && x.port == 2070 && x.http_port == 8081);
  CAF_CHECK(x.node_name == "n1" && x.node_id == 1 && x.initial_partitions == 16);
  x = raft({"-h", "127.0.0.2", "-p", "8081"});
  CAF_CHECK(x.host == "127.0.0.2" && x.http_port == 8081);

  x = raft({"--https-ports", "8082", "--https-certificate", "a.pfx", "--https-certificate-password", "p",
            "--allow-insecure-certificate-validation"});
  CAF_CHECK(x.http_port == 8082 && x.security.require_tls == true && x.security.allow_insecure_certificate_validation);
  CAF_CHECK(x.security.certificate_file == "a.pfx" && x.security.private_key_file == "a.pfx");
  CAF_CHECK_EQUAL(x.security.private_key_password, "p");
  x = raft({"--node-auth-mode", "MutualTls", "--client-certificate", "b.pfx", "--client-certificate-password", "q",
            "--trusted-server-cert-thumbprint", "AB", "CD", "--trusted-client-cert-thumbprint", "EF"});
  CAF_CHECK(x.security.mode == auth_mode::mutual_tls && x.security.private_key_file == "b.pfx");
  CAF_CHECK(x.security.private_key_password == "q" && x.security.pinned_certificates.size() == 3);
  x = raft({"--node-auth-mode", "SharedSecret", "--node-shared-secret", "s", "--allow-plaintext-listener"});
  CAF_CHECK(x.security.mode == auth_mode::shared_secret && x.security.shared_secret == "s");
  CAF_CHECK(x.security.require_tls == false);

  auto y = accepted({"--rocksdb-wal-path", "r", "--rocksdb-wal-revision", "v1"});
  CAF_CHECK(y.raft.data_dir == "r/v1" && y.wal_adapter == "rocksdb");
  y = accepted(
    {"--wal-adapter", "sqlite", "--rocksdb-wal-path", "r", "--sqlite-wal-path", "s", "--sqlite-wal-revision", "v2"});
  CAF_CHECK(y.raft.data_dir == "s/v2" && y.wal_adapter == "sqlite");

  rejected({"--node-auth-header", "X-Auth"}, {"--node-auth-header has no meaning here", "remove it"});
  rejected({"--http-ports", "1", "2"}, {"--http-ports has several ports"});
  rejected({"--https-ports", "1"}, {"--certificate is empty"});
  rejected({"--https-certificate", "a", "--client-certificate", "b"}, {"--certificate", "only one"});
  rejected({"--wal-adapter", "sqlite", "--rocksdb-wal-path", "r"}, {"--rocksdb-wal-path has no effect", "--data-dir"});
  rejected({"--sqlite-wal-path", "s", "--sqlite-wal-revision", ".."}, {"--sqlite-wal-revision", "one directory"});
  rejected({"--initial-cluster", "localhost:2071"}, {"name@host:port"});
}

// -- the configuration file -------------------------------------------------------------------------------------------

CAF_TEST(the configuration file of the package has all options) {
  const std::string path = KOMMANDER_SOURCE_DIR "/examples/server/deploy/server.conf";
  auto text = server::settings_file(server_definition());
  if (std::getenv("KOMMANDER_UPDATE") != nullptr)
    std::ofstream{path} << text;
  else if (text != content_of(path))
    CAF_ERROR(
      "examples/server/deploy/server.conf differs from the options; KOMMANDER_UPDATE=1 sh tests/run.sh server_options "
      "writes it");
  CAF_CHECK_EQUAL(accepted({"--config", path}).raft.data_dir, "/var/lib/kommander");
}

CAF_TEST(each default in the configuration file is accepted) {
  std::istringstream lines{server::settings_file(server_definition())};
  std::string all;
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with('#') && !line.starts_with("# ") && !line.ends_with("=") && !line.ends_with("unset"))
      all += line.substr(1) + "\n";
  CAF_CHECK_NOT_EQUAL(all.find("\nenable-pre-vote = true\n"), std::string::npos);
  options_file file{all};
  auto x = accepted({"--config", file.path()});
  for (const auto& setting : all_settings())
    if (setting.name != "security.shared_secret_variable")
      CAF_CHECK_EQUAL(setting.value(x.raft), setting.value(accepted({"--client-port=0"}).raft));
}

CAF_TEST(the configuration file has members without quotes and each setting) {
  options_file file{"initial-cluster = " + three
                    + "\nraft-nodename = n2\nwal-adapter = sqlite\nwal-writers = 3\n"
                      "enable-pre-vote = false\n"};
  auto x = accepted({"--config", file.path()});
  CAF_CHECK_EQUAL(x.members.size(), 3u);
  CAF_CHECK_EQUAL(x.raft.port, 4002u);
  CAF_CHECK_EQUAL(x.raft.wal_writers, 3u);
  CAF_CHECK(!x.raft.enable_pre_vote);
}

CAF_TEST(names in the configuration file may have underscores) {
  options_file file{"wal_adapter = sqlite\nwal_writers = 3\n"};
  CAF_CHECK_EQUAL(accepted({"--config", file.path()}).raft.wal_writers, 3u);
}

CAF_TEST(unknown names and empty values in the configuration file are rejected) {
  options_file misspelt{"wal-adapter = sqlite\nraft-nodenam = n1\n"};
  rejected({"--config", misspelt.path()}, {misspelt.path() + ":2: raft-nodenam is not an option"});
  options_file too_short{"wal-adapter = sqlite\n#\n \nxy\n"};
  rejected({"--config", too_short.path()}, {":4: xy"});
  options_file empty{"wal-adapter = sqlite\nraft-port = 1\njoin =\n"};
  rejected({"--config", empty.path()}, {":3: join", "empty"});
  options_file bare{"wal-adapter = sqlite\nenable-pre-vote = true\ndata-dir\n"};
  rejected({"--config", bare.path()}, {":3: data-dir", "has no value"});
}

CAF_TEST(a setting that the configuration file has twice is rejected) {
  for (const std::string between : {"wal-writers = 2\n", "# a comment\n", ""}) {
    options_file mode{"wal-adapter = sqlite\nnode-auth-mode = disabled\n" + between + "node_auth_mode = mutual-tls\n"};
    rejected({"--config", mode.path()}, {"node-auth-mode is also set on line 2"});
    options_file port{"wal-adapter = sqlite\nclient-port = 7101\n" + between + "client-port = 7102\n"};
    rejected({"--config", port.path()}, {"client-port"});
    options_file flag{"wal-adapter = sqlite\nenable-pre-vote = true\n" + between + "enable-pre-vote = false\n"};
    rejected({"--config", flag.path()}, {"enable-pre-vote"});
  }
}

CAF_TEST(a value of the configuration file is read as it is written or rejected) {
  for (const std::string line : {"allow-unauthenticated-cluster =", "allow-unauthenticated-cluster = \"\"",
                                 "allow-unauthenticated-cluster = {}", "zone = \"rack"}) {
    options_file file{"wal-adapter = sqlite\n" + line + "\ncredentials-file = permissions\n"};
    rejected({"--config", file.path()}, {":2: " + line.substr(0, line.find(' '))});
  }
  options_file file{"wal-adapter = sqlite # for a test\nzone = [a]1\ncluster-id = \"a #b\"\nheartbeat-interval = "
                    "0100ms\nwal-writers = 010\n"};
  auto read = accepted({"--config", file.path()}).raft;
  CAF_CHECK_EQUAL(read.zone, "[a]1");
  CAF_CHECK_EQUAL(read.cluster_id, "a #b");
  CAF_CHECK_EQUAL(read.heartbeat_interval.count(), 100);
  CAF_CHECK_EQUAL(read.wal_writers, 10u);
  for (const std::string number : {"-1", "99999999999999999999999"})
    rejected({"--snapshot-bytes-per-second=" + number}, {"--snapshot-bytes-per-second", number});
}

CAF_TEST(the server and an application read the file of the reference alike) {
  auto page = content_of(KOMMANDER_SOURCE_DIR "/docs/reference/settings.md");
  auto begin = page.find('\n', page.find("```ini node.conf"));
  options_file file{page.substr(begin, page.find("```", begin) - begin)
                    + "auth-mode = mutual-tls\ncertificate = node.pem\nprivate-key = /node.key\n"};
  auto served = accepted({"--config", file.path(), "--payload-bytes-max=2MiB"}).raft;
  application_config application;
  CAF_REQUIRE(!application.parse(
    std::vector<std::string>{"--kommander.payload-bytes-max=2MiB", "--kommander.config=" + file.path()}));
  auto directory = std::filesystem::path{file.path()}.parent_path();
  for (const auto& x : {served, application.raft}) {
    CAF_CHECK(x.validate().ok() && x.node_name == "n1" && x.initial_members.ends_with(":7003"));
    CAF_CHECK(x.heartbeat_interval.count() == 250 && x.payload_bytes_max == 2 << 20);
    CAF_CHECK(x.security.mode == auth_mode::mutual_tls && x.security.private_key_file == "/node.key");
    CAF_CHECK(x.data_dir == directory / "data" && x.security.certificate_file == directory / "node.pem");
  }
  options_file section{"[kommander]\nwal-adapter = sqlite\n"};
  rejected({"--config", section.path()}, {":1: ", "no sections"});
}

CAF_TEST(the server accepts the arguments of the Helm chart) {
  std::istringstream lines{content_of(KOMMANDER_SOURCE_DIR "/examples/server/deploy/chart/templates/statefulset.yaml")};
  std::vector<std::string> arguments;
  for (std::string line; std::getline(lines, line);)
    if (auto begin = line.find("- --"); begin != std::string::npos)
      arguments.push_back(line.substr(begin + 2));
  for (auto& each : arguments) {
    each = std::regex_replace(each, std::regex{R"(\$\(MEMBERS\))"}, "a@a:4000,b@b:4000,c@c:4000");
    each = std::regex_replace(each, std::regex{R"(\$\((POD|POD_HOST|CLUSTER)\))"}, "a");
  }
  auto x = accepted(arguments);
  CAF_CHECK_EQUAL(x.members.size(), 3u);
  CAF_CHECK_EQUAL(x.raft.port, 4000u);
  CAF_CHECK_EQUAL(x.raft.client_port, 7101u);
}

CAF_TEST(the Helm chart passes lint and scales without changing its pods) {
  using kommander::test::run_shell;
  if (kommander::test::skipped(kommander::test::missing_program("helm")))
    return;
  const std::string chart =
    " '" KOMMANDER_SOURCE_DIR "/examples/server/deploy/chart' --kube-version 1.30.0 --set image=x";
  CAF_CHECK_EQUAL(run_shell("helm lint --strict" + chart).status, 0);
  auto render = [&](const std::string& options) {
    return run_shell("helm template ledger -n books" + chart + options);
  };
  auto before = render(" -s templates/statefulset.yaml");
  CAF_CHECK(before.says("replicas: 3"));
  CAF_CHECK_EQUAL(std::regex_replace(before.output, std::regex{"replicas: 3"}, "replicas: 5"),
                  render(",replicas=5 -s templates/statefulset.yaml").output);
  CAF_CHECK(render(",replicas=5").says(",ledger-4@ledger-4.ledger.books.svc:4000"));
  CAF_CHECK(render(",replicas=0").says("1 to 64 members"));
}

CAF_TEST(one check lists each setting that is refused) {
  test::temporary_directory files;
  std::ofstream{files / "node.conf"} << "\xef\xbb\xbf"
                                        "data-dir = ~/data\r\nzone = rack one ; ground floor\r\n"
                                        "dead-member-eviction-grace = 300\r\nclient-port = 7101\r\n"
                                        "auth-mode = shared-secret\r\nshared-secret = short\r\n";
  rejected({"--check", "--config", files / "node.conf", "--proposal-timeout=30", "--log-file=~/log"},
           {":1: data-dir is \"~/data\"", ":2: zone has ;", ":3: dead-member-eviction-grace is \"300\"", "with a unit",
            "--proposal-timeout is \"30\"", "--log-file is \"~/log\"", "shared-secret has only 5 bytes",
            "--client-secret-file is not set"});
}

CAF_TEST(only the container ctl of the Helm chart mounts the keys of all nodes) {
  if (kommander::test::skipped(kommander::test::missing_program("helm")))
    return;
  auto render = [](const std::string& name) {
    return kommander::test::run_shell("helm template ledger '" KOMMANDER_SOURCE_DIR "/examples/server/deploy/chart' "
                                      "--kube-version 1.30.0 --set image=x,backup.schedule=@daily,backup.claim=b,"
                                      "restore.directory=/backup -s templates/"
                                      + name + ".yaml");
  };
  for (const std::string name : {"backup", "check", "statefulset"}) {
    auto found = render(name);
    CAF_CHECK(found.says("key: jobs.client.key") && !found.says("key: ledger-"));
    auto others = found.output.substr(name == "statefulset" ? found.output.find("- name: restore") : 0);
    CAF_CHECK(others.contains("{name: client, mountPath") && !others.contains("{name: certificates, mountPath"));
  }
  auto pod = render("statefulset").output;
  auto server = pod.substr(pod.find("- name: server"));
  CAF_CHECK(server.contains("{name: node, mountPath: /etc/kommander/certificates, readOnly: true}"));
  CAF_CHECK(server.contains("{name: node, emptyDir: {medium: Memory}}")
            && !server.contains("{name: client, mountPath"));
  CAF_CHECK(std::regex_search(
    pod, std::regex{
           R"re(args:\s+- "\$\(POD\)\.pem"\s+- "\$\(POD\)\.key"\s+- "authority\.pem"\s+- "credentials"\s+env:)re"}));
}

CAF_TEST(a server of the Helm chart gets only its own files and their updates) {
  auto found = kommander::test::run_shell("sh '" KOMMANDER_SOURCE_DIR "/tests/project/kubernetes/copy_files.sh'");
  CAF_CHECK_EQUAL(found.output, "PASS\n");
}
