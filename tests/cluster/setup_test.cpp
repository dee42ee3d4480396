#include "kommander/kommander.hpp"

#include <fstream>
#include <iostream>
#include <sstream>

#define CAF_SUITE cluster_setup
#include <caf/test/unit_test.hpp>

#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

/// The configuration class of an application.
struct app_config : caf::actor_system_config {
  raft_config raft;

  app_config() {
    setup(*this, raft);
  }
};

caf::error parse(app_config& config, std::vector<std::string> arguments, const std::string& file = {}) {
  std::istringstream in{file};
  return config.parse(std::move(arguments), in);
}

/// Returns a group of a file, in the syntax that both generations of CAF read.
std::string block(const std::string& lines, const std::string& name = "kommander") {
  return name + " {\n" + lines + "\n}\n";
}

/// Returns the error of a node with this text in the file of `option`. Empty: none.
std::string rejection_of(const std::string& text, const std::string& option = "--config-file") {
  test::temporary_directory directory;
  auto path = directory.path() + "/node.conf";
  std::ofstream{path} << text;
  app_config config;
  auto failed = config.parse({option + "=" + path});
  CAF_REQUIRE(!failed || cafx::major_version > 0);
  caf::actor_system system{config};
  if (!config.raft.config_error.empty()) { // even if the application has its own settings
    auto node = spawn_raft(system, raft_config{}, {}, machine_handle{});
    CAF_CHECK(!node && node.error().message == config.raft.validate().error().message);
  }
  return config.raft.config_error;
}

/// Reads a configuration file. Its option comes after the first argument, and before the others.
void read_settings(app_config& config, const std::string& text, std::vector<std::string> arguments = {}) {
  test::temporary_directory directory;
  std::ofstream{directory / "node.conf"} << text;
  arguments.insert(arguments.begin() + (arguments.empty() ? 0 : 1), "--kommander.config=" + directory / "node.conf");
  CAF_REQUIRE(!parse(config, arguments));
  CAF_CHECK_EQUAL(config.raft.config_error, "");
}

} // namespace

CAF_TEST(the command line sets what it names and nothing else) {
  app_config config;
  CAF_REQUIRE(!parse(config, {"--kommander.node-name=alpha", "--kommander.port=7001", "--kommander.node-id=12",
                              "--kommander.heartbeat-interval=100ms", "--kommander.end-election-timeout=2s",
                              "--kommander.enable-pre-vote=false", "--kommander.payload-bytes-max=1KiB",
                              "--kommander.initial-partitions=8", "--kommander.log-level=warn"}));
  CAF_CHECK_EQUAL(config.raft.node_name, "alpha");
  CAF_CHECK_EQUAL(config.raft.node_id, 12u);
  CAF_CHECK_EQUAL(config.raft.port, 7001u);
  CAF_CHECK(config.raft.heartbeat_interval == 100ms);
  CAF_CHECK(config.raft.end_election_timeout == 2s);
  CAF_CHECK(!config.raft.enable_pre_vote);
  CAF_CHECK_EQUAL(config.raft.payload_bytes_max, 1024u);
  CAF_CHECK_EQUAL(config.raft.initial_partitions, 8u);
  CAF_CHECK_EQUAL(config.raft.log_level, "warn");
  CAF_CHECK(config.raft.start_election_timeout == raft_config{}.start_election_timeout);
  CAF_CHECK(config.raft.enable_check_quorum);
}

CAF_TEST(the configuration file sets what it names) {
  app_config config;
  read_settings(config, R"(
node-name = "beta"
client-port = 9000
proposal-timeout = 3s
check-leader-interval = 50ms
wal-writers = 4
election-seed = 77
enable-check-quorum = false
split-bytes = 256MiB
)");
  CAF_CHECK(config.raft.split_bytes == 256 << 20);
  CAF_CHECK_EQUAL(config.raft.node_name, "beta");
  CAF_CHECK_EQUAL(config.raft.client_port, 9000u);
  CAF_CHECK(config.raft.proposal_timeout == 3s);
  CAF_CHECK(config.raft.check_leader_interval == 50ms);
  CAF_CHECK_EQUAL(config.raft.wal_writers, 4u);
  CAF_CHECK_EQUAL(config.raft.election_seed, 77u);
  CAF_CHECK(!config.raft.enable_check_quorum);
}

CAF_TEST(the security of the ports is set by name) {
  app_config config;
  read_settings(config, R"(
shared-secret-file = "/run/secret"
accepted-secret-file = "/run/new"
client-secret-file = "/run/clients"
accepted-client-secret-file = "/run/new-clients"
require-tls = false
pinned-certificate = AB:CD, EF
)",
                {"--kommander.auth-mode=shared_secret", "--kommander.credentials-file=permissions"});
  const auto& found = config.raft.security;
  CAF_CHECK(found.mode == auth_mode::shared_secret && found.credentials_file == "permissions");
  CAF_CHECK_EQUAL(found.shared_secret_file, "/run/secret");
  CAF_CHECK_EQUAL(found.accepted_secret_file, "/run/new");
  CAF_CHECK_EQUAL(found.client_secret_file, "/run/clients");
  CAF_CHECK_EQUAL(found.accepted_client_secret_file, "/run/new-clients");
  CAF_CHECK(found.require_tls == false);
  CAF_CHECK((found.pinned_certificates == std::vector<std::string>{"AB:CD", "EF"}));
  app_config untouched;
  CAF_REQUIRE(!parse(untouched, {}));
  CAF_CHECK(!untouched.raft.security.require_tls.has_value());
  CAF_CHECK(untouched.raft.security.mode == auth_mode::disabled);
}

CAF_TEST(the command line wins over the file) {
  app_config config;
  read_settings(config, "port = 1\nclient-port = 1\nhttp-port = 1",
                {"--kommander.port=2", "--kommander.client-port=3"});
  CAF_CHECK(config.raft.port == 2 && config.raft.client_port == 3 && config.raft.http_port == 1);
}

CAF_TEST(values of a wrong type or range are errors) {
  for (const auto* bad :
       {"--kommander.port=70000", "--kommander.port=-1", "--kommander.port=x", "--kommander.heartbeat-interval=fast",
        "--kommander.heartbeat-interval=1500us", "--kommander.enable-pre-vote=perhaps", "--kommander.auth-mode=secret",
        "--kommander.auth-mode=1", "--kommander.require-tls=perhaps"}) {
    app_config config;
    CAF_CHECK(parse(config, {bad}));
  }
}

CAF_TEST(both spellings of a value are accepted) {
  for (const std::string mode : {"shared_secret", "shared-secret"}) {
    app_config by_file;
    read_settings(by_file, "auth-mode = " + mode);
    app_config by_option;
    CAF_REQUIRE(!parse(by_option, {"--kommander.auth-mode=" + mode}));
    for (const auto* x : {&by_file, &by_option})
      CAF_CHECK(x->raft.security.mode == auth_mode::shared_secret);
  }
}

CAF_TEST(both spellings of a name are accepted) {
  app_config config;
  read_settings(config, "client_port = 1\nwal_group_linger = 2ms\n",
                {"--kommander.client-port=2", "--kommander.node_name=alpha"});
  CAF_CHECK(config.raft.wal_group_linger == 2ms);
  caf::actor_system system{config};
  CAF_CHECK_EQUAL(config.raft.config_error, "");
  CAF_CHECK_EQUAL(config.raft.client_port, 2u);
  CAF_CHECK_EQUAL(config.raft.node_name, "alpha");
}

CAF_TEST(a node does not start with one of its settings in the CAF configuration file) {
  const std::string mode = "auth-mode = \"shared_secret\"";
  std::vector<std::string> files{block(mode),
                                 block("auth_mode = 1"),
                                 block("port = 70000"),
                                 "port = 1\n",
                                 block("config = \"/dev/null\""),
                                 block(mode, "Kommander"),
                                 block(mode, "KOMMANDER")};
  if (cafx::major_version == 0)
    files.insert(files.end(), {"[kommander]\n" + mode + "\n", "[kommander]\nport = \"x\"\n"});
  for (const auto& file : files) {
    auto said = rejection_of(file);
    CAF_MESSAGE(file << said);
    CAF_CHECK(said.ends_with("--kommander.config=FILE") || said.starts_with("--kommander."));
  }
  CAF_CHECK(rejection_of(block(block(mode, "security"))).starts_with("kommander.security is not an option"));
  CAF_CHECK(rejection_of(block("auth_modes = 1")).find("the closest match is auth-mode") != std::string::npos);
}

CAF_TEST(a node does not start with a setting that CAF would ignore) {
  if (cafx::major_version > 0) // its groups have other names, and it converts values
    return;
  CAF_CHECK_EQUAL(rejection_of(block("max-threads = 2", "scheduler") + block("own = 1", "app")), "");
  CAF_CHECK(rejection_of(block("max-thread = 2", "scheduler")).contains("write scheduler.max-threads"));
  CAF_CHECK(rejection_of(block("max-threads = \"2\"", "scheduler")).contains("has the wrong type"));
}

CAF_TEST(a node does not start if its configuration file is a directory) {
  test::temporary_directory directory;
  app_config config;
  auto failed = config.parse({"--config-file=" + directory.path()});
  caf::actor_system system{config};
  CAF_CHECK(failed || config.raft.config_error.contains("cannot be read: Is a directory"));
}

CAF_TEST(a node does not start with a truncated configuration file) {
  for (const auto* text :
       {"kommander {\nauth-mode = \"shared_secret\"\n", "kommander {\nport = 1",
        "kommander {\nport =", "kommander {\npinned-certificates = [\"a\"", "other {\nkommander {\nport = 1\n}\n"})
    CAF_CHECK(rejection_of(text).find("node.conf ends within a block") != std::string::npos);
  for (const auto* text : {"", "\n", "own {\nport = 1\n}", "own = 1"})
    CAF_CHECK_EQUAL(rejection_of(text), "");
  if (cafx::major_version == 0) {
    CAF_CHECK_EQUAL(rejection_of("[own]\nport = 1\n[own.inner]\nvalue = 1 ; comment"), "");
    CAF_CHECK_NOT_EQUAL(rejection_of("[kommander]\npinned-certificates = [\"a\",\n"), "");
  } else {
    CAF_CHECK_EQUAL(rejection_of("{\n\"own\": {\"port\": 1}\n}\n"), "");
  }
}

CAF_TEST(a node does not start with an invalid setting in the file) {
  const std::vector<std::pair<std::string, std::string>> all{
    {"auth-mode=secret", "auth-mode is \"secret\", but must be disabled, shared-secret or mutual-tls"},
    {"heartbeat-interval=0", "heartbeat-interval is \"0\", but must be 1ms to 24h"},
    {"heartbeat-interval=500us", "heartbeat-interval is \"500us\", but must be 1ms to 24h. Write it with a unit"},
    {"port=70000", "port is \"70000\", but must be 0 to 65535"},
    {"node-id=-1", "node-id is \"-1\", but must be 0 to 4294967295"},
    {"enable-pre-vote=1", "enable-pre-vote is \"1\", but must be true or false"},
    {"require-tls=yes", "require-tls is \"yes\", but must be true or false"},
    {"shared-secrett=12345", "shared-secrett is not an option; the closest match is shared-secret."},
    {"heartbeat-intervall=100ms", "heartbeat-intervall is not an option; the closest match is heartbeat-interval"},
    {"detached-wal-actors=true", "detached-wal-actors is not an option. --help lists"},
    {"config=other.conf", "config is only allowed on the command line"},
    {"node_name=b", "node-name is also set on line 1"}};
  for (const auto& [line, complaint] : all) {
    auto said = rejection_of("node-name = a\n" + line, "--kommander.config");
    CAF_MESSAGE(said);
    CAF_CHECK(said.find("node.conf:2: " + complaint) != std::string::npos && said.find("12345") == std::string::npos);
  }
  app_config config;
  CAF_REQUIRE(!parse(config, {"--kommander.config=/no/such/file"}));
  CAF_CHECK(config.raft.config_error.find("/no/such/file cannot be read") != std::string::npos);
}

CAF_TEST(the environment sets nothing) {
  ::setenv("KOMMANDER_PORT", "tcp://10.0.0.1:4000", 1); // as Kubernetes does for a service of this name
  app_config config;
  CAF_CHECK(!parse(config, {}));
  CAF_CHECK(config.raft.validate().ok());
}

CAF_TEST(an option that CAF does not read is rejected) {
  app_config config;
  CAF_REQUIRE(!parse(config, {"file", "--kommander.auth-mode=shared_secret"}));
  caf::actor_system system{config};
  auto valid = config.raft.validate();
  CAF_REQUIRE(!valid);
  CAF_CHECK(valid.error().message.find("--kommander.auth-mode comes after") != std::string::npos);
}

CAF_TEST(settings that the application does not read are rejected) {
  struct : caf::actor_system_config {
  } config;
  setup(config);
  std::istringstream file{block("auth-mode=\"shared_secret\"")};
  CAF_REQUIRE(!config.parse({}, file));
  caf::actor_system system{config};
  auto node = spawn_raft(system, raft_config{}, {}, machine_handle{});
  CAF_REQUIRE(!node);
  CAF_CHECK(node.error().message.starts_with("kommander.auth-mode is set, but this program does not read it"));
}

CAF_TEST(the application may have options of its own in any group) {
  struct own_config : app_config {
    int own = 0;
    own_config() {
      opt_group{custom_options_, "kommander"}.add(own, "own", "");
      opt_group{custom_options_, "commander"}.add(own, "port", "");
    }
  } config;
  CAF_REQUIRE(
    !parse(config, {"--kommander.port=2"}, block("own=1") + block("port=3", "commander") + block("port=4", "other")));
  caf::actor_system system{config};
  CAF_CHECK(config.raft.validate().ok());
  CAF_CHECK_EQUAL(config.raft.port, 2u);
}

CAF_TEST(every setting can be given on the command line) {
  const std::vector<std::string> all{"node-name=x",
                                     "node-id=1",
                                     "host=127.0.0.1",
                                     "advertised-host=10.0.0.7",
                                     "port=1",
                                     "client-port=1",
                                     "cluster-id=c",
                                     "initial-partitions=1",
                                     "log-level=off",
                                     "heartbeat-interval=1s",
                                     "check-leader-interval=1s",
                                     "start-election-timeout=1s",
                                     "end-election-timeout=1s",
                                     "election-seed=1",
                                     "enable-pre-vote=true",
                                     "enable-check-quorum=true",
                                     "enable-quiescence=false",
                                     "quiesce-after=1s",
                                     "ping-interval=1s",
                                     "ping-timeout=1s",
                                     "indirect-ping-fanout=1",
                                     "suspicion-timeout=1s",
                                     "gossip-interval=1s",
                                     "gossip-fanout=1",
                                     "learner-promotion-lag=1",
                                     "learner-promotion-stable-window=1s",
                                     "dead-member-eviction-grace=1s",
                                     "join-timeout=1s",
                                     "proposal-timeout=1s",
                                     "payload-bytes-max=1",
                                     "proposal-queue-entries-max=1",
                                     "proposal-queue-bytes-max=1",
                                     "inflight-messages-max=1",
                                     "inflight-bytes-max=1",
                                     "append-bytes-max=1",
                                     "log-cache-bytes-max=1",
                                     "apply-bytes-max=1",
                                     "link-window-bytes=1",
                                     "wal-writers=1",
                                     "wal-readers=1",
                                     "wal-group-partitions-max=1",
                                     "auth-mode=mutual_tls",
                                     "allow-unauthenticated-cluster=true",
                                     "credentials-file=c",
                                     "shared-secret=s",
                                     "shared-secret-file=s",
                                     "shared-secret-variable=S",
                                     "accepted-secret=s",
                                     "accepted-secret-file=s",
                                     "require-tls=true",
                                     "certificate-file=c",
                                     "private-key-file=k",
                                     "ca-file=a",
                                     "pinned-certificates=[\"ab\"]",
                                     "allow-insecure-certificate-validation=true"};
  for (const auto& x : all) {
    app_config config;
    CAF_MESSAGE("--kommander." << x);
    CAF_CHECK(!parse(config, {"--kommander." + x}));
  }
}

CAF_TEST(the library sets the scheduler and the application can override it) {
  auto group = std::string{cafx::setting_prefix} + "scheduler.";
  app_config config;
  CAF_REQUIRE(!parse(config, {"--" + group + "max-throughput=7"}));
  CAF_CHECK(to_string(caf::config_value{config.content}).find("sharing") != std::string::npos);
  CAF_CHECK_EQUAL(caf::get_or(config, group + "max-throughput", std::size_t{0}), 7u);
}

CAF_TEST(setup keeps the scheduler settings that the application made before) {
  caf::actor_system_config config;
  auto prefix = std::string{cafx::setting_prefix};
  CAF_REQUIRE(!config.parse(std::vector<std::string>{"--" + prefix + "scheduler.policy=stealing"}));
  const auto names = {"scheduler.max-threads", "scheduler.max-throughput", "middleman.workers"};
  for (const auto* name : names)
    cafx::set_number(config, name, 7);
  setup(config);
  CAF_CHECK(to_string(caf::config_value{config.content}).find("sharing") == std::string::npos);
  for (const auto* name : names)
    CAF_CHECK_EQUAL(caf::get_or(config, prefix + name, std::size_t{0}), 7u);
}

CAF_TEST(the help lists the usual settings) {
  std::ostringstream output;
  auto* original = std::cout.rdbuf(output.rdbuf());
  app_config config;
  auto error = parse(config, {"--help"});
  std::cout.rdbuf(original);
  auto help = output.str();
  CAF_CHECK(!error && help.find("\n  Timing and limits:\n    heartbeat-interval: ") != std::string::npos);
  // CAF 1.x then lists all options of the application by itself.
  CAF_CHECK(help.find("inflight-messages-max")
            > (cafx::major_version > 0 ? help.find("--long-help explains") : help.size()));
}
