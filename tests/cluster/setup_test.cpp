#include "kommander/kommander.hpp"

#include <fstream>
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

void check_refused(const std::string& file, const std::string& complaint) {
  app_config config;
  CAF_MESSAGE(file);
  auto failed = parse(config, {}, file);
  CAF_REQUIRE(!failed || cafx::major_version > 0); // CAF 1.x reads texts in files like those of the command line
  caf::actor_system system{config};
  auto valid = config.raft.validate();
  CAF_REQUIRE(!valid);
  CAF_MESSAGE(valid.error().message);
  CAF_CHECK(valid.error().message.find(complaint) != std::string::npos);
  // This also holds if the application has its own settings.
  auto node = spawn_raft(system, raft_config{}, {}, machine_handle{});
  CAF_REQUIRE(!node);
  CAF_CHECK_EQUAL(node.error().message, valid.error().message);
}

/// Returns the error of a node with this configuration file. Empty: none.
std::string refusal_of(const std::string& text) {
  test::temporary_directory folder;
  auto path = folder.path() + "/node.conf";
  std::ofstream{path} << text;
  app_config config;
  CAF_REQUIRE(!config.parse({"--config-file=" + path}));
  caf::actor_system system{config};
  return config.raft.refused_setting;
}

} // namespace

CAF_TEST(the command line sets what it names and nothing else) {
  app_config config;
  CAF_REQUIRE(!parse(config, {"--kommander.node-name=alpha", "--kommander.port=7001", "--kommander.node-id=12",
                              "--kommander.heartbeat-interval=100ms", "--kommander.end-election-timeout=2s",
                              "--kommander.enable-pre-vote=false", "--kommander.payload-bytes-max=1024",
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
  CAF_REQUIRE(!parse(config, {}, R"(
kommander {
node-name = "beta"
client-port = 9000
proposal-timeout = 3s
check-leader-interval = 50ms
wal-writers = 4
election-seed = 77
enable-check-quorum = false
}
)"));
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
  CAF_REQUIRE(!parse(config, {"--kommander.auth-mode=shared_secret", "--kommander.client-rights=propose_and_read"}, R"(
kommander {
shared-secret-file = "/run/secret"
accepted-secret-file = "/run/new"
client-secret-file = "/run/clients"
accepted-client-secret-file = "/run/new-clients"
require-tls = false
pinned-certificates = ["AB:CD", "EF"]
}
)"));
  const auto& found = config.raft.security;
  CAF_CHECK(found.mode == auth_mode::shared_secret && found.clients == client_rights::propose_and_read);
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
  CAF_REQUIRE(!parse(config, {"--kommander.port=2"}, block("port = 1")));
  CAF_CHECK_EQUAL(config.raft.port, 2u);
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

CAF_TEST(both spellings of a value are taken) {
  for (const auto* mode : {"shared_secret", "shared-secret"})
    for (const auto* rights : {"propose_and_read", "propose-and-read"}) {
      app_config by_file;
      CAF_REQUIRE(
        !parse(by_file, {}, block("auth-mode = \"" + std::string{mode} + "\"\nclient-rights = \"" + rights + "\"")));
      app_config by_option;
      CAF_REQUIRE(!parse(
        by_option, {"--kommander.auth-mode=" + std::string{mode}, "--kommander.client-rights=" + std::string{rights}}));
      for (const auto* x : {&by_file, &by_option}) {
        CAF_CHECK(x->raft.security.mode == auth_mode::shared_secret);
        CAF_CHECK(x->raft.security.clients == client_rights::propose_and_read);
      }
    }
}

CAF_TEST(both spellings of a name are taken) {
  const std::string lines = "client_rights = \"propose_and_read\"\nclient_port = 1\nwal_group_linger = 2ms\n";
  for (const auto& file : {block(lines), cafx::major_version == 0 ? "[kommander]\n" + lines : block(lines)}) {
    app_config config;
    CAF_REQUIRE(!parse(config, {"--kommander.client-port=2", "--kommander.node_name=alpha"}, file));
    CAF_CHECK(config.raft.security.clients == client_rights::propose_and_read);
    CAF_CHECK(config.raft.wal_group_linger == 2ms);
    caf::actor_system system{config};
    CAF_CHECK_EQUAL(config.raft.refused_setting, "");
    CAF_CHECK_EQUAL(config.raft.client_port, 2u);
    CAF_CHECK_EQUAL(config.raft.node_name, "alpha");
  }
}

CAF_TEST(a node does not start with a file that has both spellings of a name) {
  const std::string lines = "client-rights = \"propose_and_read\"\nclient_rights = \"administration\"\n";
  for (const auto& file : {block(lines), cafx::major_version == 0 ? "[kommander]\n" + lines : block(lines)})
    CAF_CHECK(refusal_of(file).find("node.conf has client-rights and client_rights") != std::string::npos);
  CAF_CHECK_EQUAL(refusal_of(block("client-port = 1\nclient_rights = \"administration\"")), "");
}

CAF_TEST(a node does not start with a folder as its file) {
  test::temporary_directory folder;
  app_config config;
  auto failed = config.parse({"--config-file=" + folder.path()});
  caf::actor_system system{config};
  CAF_CHECK(failed || config.raft.refused_setting.find("is a folder") != std::string::npos);
}

CAF_TEST(a node does not start with a file that is cut off) {
  for (const auto* text :
       {"kommander {\nauth-mode = \"shared_secret\"\n", "kommander {\nport = 1",
        "kommander {\nport =", "kommander {\npinned-certificates = [\"a\"", "other {\nkommander {\nport = 1\n}\n"})
    CAF_CHECK(refusal_of(text).find("node.conf ends within a block") != std::string::npos);
  for (const auto* text : {"", "\n", "kommander {\nport = 1\n}", "own = 1"})
    CAF_CHECK_EQUAL(refusal_of(text), "");
  if (cafx::major_version == 0) {
    CAF_CHECK_EQUAL(refusal_of("[kommander]\nport = 1\n[own.inner]\nvalue = 1 ; comment"), "");
    CAF_CHECK_NOT_EQUAL(refusal_of("[kommander]\npinned-certificates = [\"a\",\n"), "");
  } else {
    CAF_CHECK_EQUAL(refusal_of("{\n\"kommander\": {\"port\": 1}\n}\n"), "");
  }
}

CAF_TEST(a node does not start with an invalid setting in the file) {
  const std::vector<std::pair<std::string, std::string>> all{
    {"auth-mode=\"secret\"", "auth-mode is \"secret\", but must be disabled, shared_secret or mutual_tls"},
    {"client-rights=\"read\"", "client-rights is \"read\", but must be propose_and_read or administration"},
    {"heartbeat-interval=100", "heartbeat-interval is 100, but must be 1 ms to 24 h"},
    {"heartbeat-interval=500us", "heartbeat-interval is 500us, but must be 1 ms to 24 h"},
    {"port=70000", "port is 70000, but must be 0 to 65535"},
    {"node-id=-1", "node-id is -1, but must be 0 to 4294967295"},
    {"node-name=5", "node-name is 5, but must be 0 to 255 bytes of text"},
    {"enable-pre-vote=1", "enable-pre-vote is 1, but must be true or false"},
    {"require-tls=\"yes\"", "require-tls is \"yes\", but must be true or false"},
    {"shared-secret=12345", "shared-secret is (hidden), but must be a text"},
    {"heartbeat-intervall=100ms", "there is no such setting; a similar one is kommander.heartbeat-interval"},
    {"auth_mode=\"secret\"", "auth-mode is \"secret\", but must be disabled, shared_secret or mutual_tls"},
    {"auth_modes=\"disabled\"", "there is no such setting; a similar one is kommander.auth-mode"},
    {"detached-wal-actors=true", "there is no such setting. --long-help lists all settings"}};
  for (const auto& [line, complaint] : all) {
    check_refused(block(line), complaint);
    if (cafx::major_version == 0)
      check_refused("[kommander]\n" + line + "\n", complaint);
  }
  check_refused("port=1\n",
                "port is set outside of a group, where no option reads it: put it into the block kommander");
  check_refused(block(block("auth-mode=\"shared_secret\"", "security")),
                "kommander.security is a group, but there is no such setting");
  check_refused(block("auth-mode=\"shared_secret\"", "Kommander"),
                "Kommander.auth-mode is set, but the group's name is kommander");
  check_refused(block("auth-mode=\"shared_secret\"", "KOMMANDER"), "KOMMANDER.auth-mode is set");
  if (cafx::major_version == 0) { // CAF 1.x converts such texts, and has no sections
    check_refused("[kommander]\nport=70000\nport=1\n", "port is 70000");
    check_refused(block("port=\"4000\""), "port is \"4000\", but must be 0 to 65535");
    check_refused(block("pinned-certificates=\"ab\""), "pinned-certificates is \"ab\", but must be a list");
  }
}

CAF_TEST(the environment sets nothing) {
  ::setenv("KOMMANDER_PORT", "tcp://10.0.0.1:4000", 1); // as Kubernetes does for a service of this name
  app_config config;
  CAF_CHECK(!parse(config, {}));
  CAF_CHECK(config.raft.validate().ok());
}

CAF_TEST(an option that CAF does not read is refused) {
  app_config config;
  CAF_REQUIRE(!parse(config, {"file", "--kommander.auth-mode=shared_secret"}));
  caf::actor_system system{config};
  auto valid = config.raft.validate();
  CAF_REQUIRE(!valid);
  CAF_CHECK(valid.error().message.find("--kommander.auth-mode comes after") != std::string::npos);
}

CAF_TEST(settings that the application does not read are refused) {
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
  CAF_REQUIRE(!parse(config, {}, block("own=1\nport=2") + block("port=3", "commander") + block("port=4", "other")));
  caf::actor_system system{config};
  CAF_CHECK(config.raft.validate().ok());
  CAF_CHECK_EQUAL(config.raft.port, 2u);
}

CAF_TEST(every setting of the file can be given) {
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
                                     "client-rights=administration",
                                     "shared-secret=s",
                                     "shared-secret-file=s",
                                     "shared-secret-variable=S",
                                     "accepted-secret=s",
                                     "accepted-secret-file=s",
                                     "require-tls=true",
                                     "certificate-file=c",
                                     "private-key-file=k",
                                     "authorities-file=a",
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
