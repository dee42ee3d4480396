/// Rules of raft_config::validate, as tables of changes and error messages.
#include "kommander/config.hpp"

#define CAF_SUITE config
#include <caf/test/unit_test.hpp>

#include <functional>
#include <set>
#include <string>
#include <vector>

using namespace kommander;
using std::chrono::hours;
using std::chrono::milliseconds;

namespace {

/// Change of a valid configuration, and the expected message. Empty: the configuration remains valid.
struct row {
  std::function<void(raft_config&)> change;
  std::string message;
};

constexpr auto duration_rule = "must be 1ms to 24h";

void check_all(const std::vector<row>& rows) {
  for (const auto& x : rows) {
    raft_config config;
    x.change(config);
    auto outcome = config.validate();
    if (x.message.empty()) {
      CAF_CHECK_EQUAL(outcome.ok() ? "" : outcome.error().message, "");
      continue;
    }
    if (outcome.ok()) {
      CAF_ERROR("accepted what should be rejected with: " << x.message);
      continue;
    }
    CAF_CHECK_EQUAL(outcome.error().message, x.message);
    CAF_CHECK(outcome.error().code == status::invalid_argument);
  }
}

} // namespace

CAF_TEST(the defaults are valid) {
  check_all({{[](raft_config&) {}, ""}});
}

CAF_TEST(names and addresses of a node must be valid) {
  check_all({
    {[](auto& x) { x.node_name = std::string(255, 'n'); }, ""},
    {[](auto& x) { x.node_name = std::string(256, 'n'); },
     "node_name is \"" + std::string(256, 'n') + "\", but must be 0 to 255 bytes of text"},
    {[](auto& x) { x.host = "localhost"; }, ""},
    {[](auto& x) { x.host = "10.0.0.7", x.security.allow_unauthenticated_cluster = true; }, ""},
    {[](auto& x) { x.host = "::1"; }, ""},
    {[](auto& x) { x.host = "example.org"; }, ""},
    {[](auto& x) { x.node_id = 4'294'967'295; }, ""},
    {[](auto& x) { x.node_id = 4'294'967'296; }, "node_id is 4294967296, but must be 0 to 4294967295"},
    {[](auto& x) { x.host = ""; },
     "host is \"\", but must be an IPv4 or IPv6 address or a host name, without brackets and port"},
    {[](auto& x) { x.host = "127.0.0.1:80"; },
     "host is \"127.0.0.1:80\", but must be an IPv4 or IPv6 address or a host name, without brackets and port"},
    {[](auto& x) { x.advertised_host = "10.0.0.7"; }, ""},
    {[](auto& x) { x.advertised_host = "n1.example.org"; }, ""},
    {[](auto& x) { x.advertised_host = "0.0.0.0"; }, "advertised_host is \"0.0.0.0\", but must be an address or host "
                                                     "name that other nodes can reach, without brackets and port"},
    {[](auto& x) { x.advertised_host = "n1.example.org:4000"; },
     "advertised_host is \"n1.example.org:4000\", but must be an address or host name that other nodes can reach, "
     "without brackets and port"},
    {[](auto& x) { x.port = 4000, x.client_port = 4001; }, ""},
    {[](auto& x) { x.port = 4000, x.client_port = 4000; },
     "client_port is 4000, but must differ from port, which has the same value"},
    {[](auto& x) { x.cluster_id = std::string(64, 'c'); }, ""},
    {[](auto& x) { x.cluster_id = ""; }, "cluster_id is \"\", but must be 1 to 64 bytes of text"},
    {[](auto& x) { x.cluster_id = std::string(65, 'c'); },
     "cluster_id is \"" + std::string(65, 'c') + "\", but must be 1 to 64 bytes of text"},
    {[](auto& x) { x.initial_partitions = 65'536; }, ""},
    {[](auto& x) { x.initial_partitions = 0; }, "initial_partitions is 0, but must be 1 to 65536"},
    {[](auto& x) { x.initial_partitions = 65'537; }, "initial_partitions is 65537, but must be 1 to 65536"},
  });
}

CAF_TEST(a host that other machines can reach needs authentication or an explicit exception) {
  const std::string exposed =
    "host is \"10.0.0.7\", but other machines can reach it, and connections are not authenticated: set security.mode "
    "to shared_secret or mutual_tls, or security.allow_unauthenticated_cluster if only trusted "
    "machines reach it";
  const std::string secret(32, 's');
  auto secure = [secret](raft_config& x) {
    x.security.mode = auth_mode::shared_secret;
    x.security.shared_secret = secret;
  };
  auto certified = [](raft_config& x) {
    x.security.certificate_file = "node.pem";
    x.security.private_key_file = "node.key";
  };
  check_all({
    {[](auto& x) { x.host = "10.0.0.7"; }, exposed},
    {[](auto& x) { x.host = "127.1.2.3"; }, ""},
    {secure, ""},
    {[=](auto& x) { secure(x), x.host = "10.0.0.7"; },
     "security.certificate_file is empty, but the node must use TLS: set certificate_file and private_key_file, or "
     "require_tls to false"},
    {[=](auto& x) { secure(x), x.host = "10.0.0.7", x.security.require_tls = false; }, ""},
    {[=](auto& x) { secure(x), x.host = "10.0.0.7", certified(x); }, ""},
    {[=](auto& x) { secure(x), x.security.shared_secret = " \n"; },
     "security.shared_secret is blank, but must be at least 32 random bytes"},
    {[=](auto& x) { secure(x), x.security.shared_secret_file = "secret"; },
     "security.mode is shared_secret, but this requires exactly one of security.shared_secret, shared_secret_file and "
     "shared_secret_variable, and 2 are set"},
    {[=](auto& x) { secure(x), x.security.client_secret = secret; },
     "security.client_secret is the shared secret, but clients could then act as nodes: set a different secret"},
    {[=](auto& x) { secure(x), x.security.client_secret = "another", x.security.client_secret_file = "file"; },
     "security.client_secret is set, but client_secret_file is also set: set only one of them"},
    {[=](auto& x) { secure(x), x.security.client_secret = "another"; }, ""},
    {[=](auto& x) { x.security.shared_secret = secret; },
     "security.mode is disabled, but a shared secret is set: set the mode shared_secret, or remove the secret"},
    {[](auto& x) { x.security.mode = auth_mode::shared_secret; },
     "security.mode is shared_secret, but this requires exactly one of security.shared_secret, shared_secret_file and "
     "shared_secret_variable, and 0 are set"},
    {[](auto& x) { x.security.mode = auth_mode::mutual_tls; },
     "security.certificate_file is empty, but the node must use TLS: set certificate_file and private_key_file"},
    {[=](auto& x) { x.security.mode = auth_mode::mutual_tls, certified(x), x.security.require_tls = false; },
     "security.require_tls is false, but mutual_tls always uses TLS: set it to true or leave it unset"},
    {[=](auto& x) {
       x.security.mode = auth_mode::mutual_tls, certified(x);
       x.security.allow_insecure_certificate_validation = true;
     },
     "security.allow_insecure_certificate_validation is true, but mutual_tls requires valid certificates: "
     "set it to false"},
    {[](auto& x) { x.security.certificate_file = "node.pem"; },
     "security.private_key_file is empty, but a certificate and its key must be set together"},
  });
}

CAF_TEST(each duration is positive and at most a day) {
  const std::vector<std::pair<std::string, milliseconds raft_config::*>> durations{
    {"heartbeat_interval", &raft_config::heartbeat_interval},
    {"check_leader_interval", &raft_config::check_leader_interval},
    {"start_election_timeout", &raft_config::start_election_timeout},
    {"end_election_timeout", &raft_config::end_election_timeout},
    {"quiesce_after", &raft_config::quiesce_after},
    {"ping_interval", &raft_config::ping_interval},
    {"ping_timeout", &raft_config::ping_timeout},
    {"suspicion_timeout", &raft_config::suspicion_timeout},
    {"gossip_interval", &raft_config::gossip_interval},
    {"learner_promotion_stable_window", &raft_config::learner_promotion_stable_window},
    {"leader_balancer_interval", &raft_config::leader_balancer_interval},
    {"leader_balancer_cooldown", &raft_config::leader_balancer_cooldown},
    {"replica_balancer_interval", &raft_config::replica_balancer_interval},
    {"proposal_timeout", &raft_config::proposal_timeout},
    {"join_timeout", &raft_config::join_timeout},
    {"operation_timeout", &raft_config::operation_timeout},
    {"disk_stall_timeout", &raft_config::disk_stall_timeout},
    {"machine_stall_timeout", &raft_config::machine_stall_timeout},
    {"slow_operation_log", &raft_config::slow_operation_log},
    {"slow_wal_log", &raft_config::slow_wal_log},
    {"snapshot_step_timeout", &raft_config::snapshot_step_timeout},
  };
  for (const auto& [name, field] : durations)
    for (auto value : {milliseconds{0}, milliseconds{-1}, milliseconds{hours{24}} + milliseconds{1}})
      check_all({{[member = field, value](auto& x) { x.*member = value; },
                  name + " is " + duration_text(value) + ", but " + duration_rule}});
}

CAF_TEST(eviction can be switched off and leaves at least one voter) {
  raft_config config;
  config.dead_member_eviction_grace = milliseconds{0};
  CAF_CHECK(config.validate().ok());
  config.eviction_voters_min = 0;
  CAF_CHECK(!config.validate().ok());
}

CAF_TEST(heartbeats and ticks are shorter than the election timeout) {
  check_all({
    {[](auto& x) { x.heartbeat_interval = milliseconds{1999}; }, ""},
    {[](auto& x) { x.heartbeat_interval = milliseconds{2000}; },
     "heartbeat_interval is 2s, but must be below start_election_timeout, which is 2s"},
    {[](auto& x) { x.check_leader_interval = milliseconds{1999}; }, ""},
    {[](auto& x) { x.check_leader_interval = milliseconds{2001}; },
     "check_leader_interval is 2001ms, but must be below start_election_timeout, which is 2s"},
    {[](auto& x) { x.start_election_timeout = milliseconds{4000}; }, ""},
    {[](auto& x) { x.start_election_timeout = milliseconds{4001}; },
     "start_election_timeout is 4001ms, but must not be above end_election_timeout, which is 4s"},
  });
}

CAF_TEST(a ping timeout is shorter than its interval and than the suspicion) {
  check_all({
    {[](auto& x) { x.ping_timeout = milliseconds{999}; }, ""},
    {[](auto& x) { x.ping_timeout = milliseconds{1000}; },
     "ping_timeout is 1s, but must be below ping_interval, which is 1s"},
    {[](auto& x) { x.suspicion_timeout = milliseconds{1000}; }, ""},
    {[](auto& x) { x.suspicion_timeout = milliseconds{999}; },
     "ping_interval is 1s, but must not be above suspicion_timeout, which is 999ms"},
    {[](auto& x) { x.ping_interval = milliseconds{2000}; },
     "ping_interval is 2s, but must be below start_election_timeout, which is 2s"},
    {[](auto& x) { x.ping_interval = milliseconds{2000}, x.enable_quiescence = false; }, ""},
    {[](auto& x) { x.indirect_ping_fanout = 1, x.gossip_fanout = 16; }, ""},
    {[](auto& x) { x.indirect_ping_fanout = 0; }, "indirect_ping_fanout is 0, but must be 1 to 16"},
    {[](auto& x) { x.gossip_fanout = 17; }, "gossip_fanout is 17, but must be 1 to 16"},
  });
}

CAF_TEST(the number of leader moves is limited) {
  check_all({
    {[](auto& x) { x.leader_balancer_moves_max = 1024; }, ""},
    {[](auto& x) { x.leader_balancer_moves_max = 0; }, "leader_balancer_moves_max is 0, but must be 1 to 1024"},
    {[](auto& x) { x.leader_balancer_moves_max = 1025; }, "leader_balancer_moves_max is 1025, but must be 1 to 1024"},
  });
}

CAF_TEST(the replication factor and the number of replica moves are limited) {
  check_all({
    {[](auto& x) { x.replication_factor = 64; }, ""},
    {[](auto& x) { x.replication_factor = 65; }, "replication_factor is 65, but must be 0 to 64"},
    {[](auto& x) { x.replica_moves_max = 0; }, "replica_moves_max is 0, but must be 1 to 1024"},
    {[](auto& x) { x.zone = std::string(64, 'z'); }, ""},
    {[](auto& x) { x.zone = std::string(65, 'z'); },
     "zone is \"" + std::string(65, 'z') + "\", but must be 0 to 64 bytes of text"},
  });
}

CAF_TEST(a payload fits into a message and into its queues) {
  check_all({
    {[](auto& x) { x.payload_bytes_max = 5 << 20; }, ""},
    {[](auto& x) { x.payload_bytes_max = 0; }, "payload_bytes_max is 0, but must be 1B to 5MiB"},
    {[](auto& x) { x.payload_bytes_max = (5 << 20) + 1; }, "payload_bytes_max is 5242881B, but must be 1B to 5MiB"},
    {[](auto& x) { x.proposal_queue_bytes_max = (4 << 20) - 1; },
     "payload_bytes_max is 4MiB, but must not be above proposal_queue_bytes_max, which is 4194303B"},
    {[](auto& x) { x.proposal_queue_entries_max = 0; }, "proposal_queue_entries_max is 0, but must be 1 to 4294967295"},
    {[](auto& x) { x.link_window_bytes = (4 << 20) - 1; },
     "payload_bytes_max is 4MiB, but must not be above link_window_bytes, which is 4194303B"},
  });
}

CAF_TEST(the messages in flight hold at least one append) {
  check_all({
    {[](auto& x) { x.inflight_messages_max = 1; }, ""},
    {[](auto& x) { x.inflight_messages_max = 0; }, "inflight_messages_max is 0, but must be 1 to 65536"},
    {[](auto& x) { x.append_bytes_max = 0; }, "append_bytes_max is 0, but must be 1B to 5MiB"},
    {[](auto& x) { x.inflight_bytes_max = (256 << 10) - 1; },
     "append_bytes_max is 256KiB, but must not be above inflight_bytes_max, which is 262143B"},
    {[](auto& x) { x.payload_bytes_max = 1024, x.link_window_bytes = (256 << 10) - 1; },
     "append_bytes_max is 256KiB, but must not be above link_window_bytes, which is 262143B"},
    {[](auto& x) { x.log_cache_bytes_max = 0; }, "log_cache_bytes_max is 0, but must be a size from 1B"},
    {[](auto& x) { x.apply_bytes_max = 0; }, "apply_bytes_max is 0, but must be a size from 1B"},
  });
}

CAF_TEST(there is at least one writer and one reader of the log) {
  check_all({
    {[](auto& x) { x.wal_writers = 1, x.wal_readers = 1, x.wal_group_partitions_max = 1; }, ""},
    {[](auto& x) { x.wal_writers = 0; }, "wal_writers is 0, but must be 1 to 64"},
    {[](auto& x) { x.wal_readers = 65; }, "wal_readers is 65, but must be 1 to 64"},
    {[](auto& x) { x.wal_group_partitions_max = 0; }, "wal_group_partitions_max is 0, but must be 1 to 65536"},
    {[](auto& x) { x.wal_group_linger = milliseconds{999}; }, ""},
    {[](auto& x) { x.wal_group_linger = milliseconds{-1}; }, "wal_group_linger is -1ms, but must be 0s to 1s"},
    {[](auto& x) { x.wal_group_linger = milliseconds{1000}; },
     "wal_group_linger is 1s, but must be below disk_stall_timeout, which is 1s"},
  });
}

CAF_TEST(the queues of a node are at least as large as those of a partition) {
  check_all({
    {[](auto& x) { x.node_queue_entries_max = 2048, x.node_queue_bytes_max = 16 << 20; }, ""},
    {[](auto& x) { x.node_queue_entries_max = 2047; },
     "proposal_queue_entries_max is 2048, but must not be above node_queue_entries_max, which is 2047"},
    {[](auto& x) { x.node_queue_bytes_max = (16 << 20) - 1; },
     "proposal_queue_bytes_max is 16MiB, but must not be above node_queue_bytes_max, which is 16777215B"},
    {[](auto& x) { x.wal_queue_entries_max = 0; }, "wal_queue_entries_max is 0, but must be a number from 1"},
    {[](auto& x) { x.wal_queue_bytes_max = 0; }, "wal_queue_bytes_max is 0, but must be a size from 1B"},
    {[](auto& x) { x.wal_node_queue_entries_max = 8191; },
     "wal_queue_entries_max is 8192, but must not be above wal_node_queue_entries_max, which is 8191"},
    {[](auto& x) { x.wal_node_queue_bytes_max = (16 << 20) - 1; },
     "wal_queue_bytes_max is 16MiB, but must not be above wal_node_queue_bytes_max, which is 16777215B"},
  });
}

CAF_TEST(compaction steps are positive and a snapshot chunk fits into a message) {
  check_all({
    {[](auto& x) { x.compact_every_operations = 1, x.compact_every_bytes = 1, x.max_entries_per_compaction = 1; }, ""},
    {[](auto& x) { x.compact_every_operations = 0; }, ""}, // never
    {[](auto& x) { x.compact_every_bytes = 0; }, "compact_every_bytes is 0, but must be a size from 1B"},
    {[](auto& x) { x.max_entries_per_compaction = 0; }, "max_entries_per_compaction is 0, but must be 1 to 4294967295"},
    {[](auto& x) { x.snapshot_sessions_max = 0; }, "snapshot_sessions_max is 0, but must be 1 to 1024"},
    {[](auto& x) { x.snapshot_chunk_bytes = 0; }, "snapshot_chunk_bytes is 0, but must be 1B to 5MiB"},
    {[](auto& x) { x.snapshot_chunk_bytes = 5 << 20, x.link_window_bytes = 5 << 20; }, ""},
    {[](auto& x) { x.snapshot_chunk_bytes = (4 << 20) + 1, x.link_window_bytes = 4 << 20; },
     "snapshot_chunk_bytes is 4194305B, but must not be above link_window_bytes, which is 4MiB"},
  });
}

CAF_TEST(the log level must exist) {
  for (const auto* level : {"trace", "debug", "info", "warn", "error", "critical", "off"})
    check_all({{[level](auto& x) { x.log_level = level; }, ""}});
  check_all({{[](auto& x) { x.log_level = "loud"; },
              "log_level is \"loud\", but must be trace, debug, info, warn, error, critical or off"}});
}

CAF_TEST(a node id is derived from the name unless it is given) {
  raft_config config;
  config.node_name = "alpha";
  CAF_CHECK(config.effective_node_id() == derive_node_id("alpha"));
  // Lower half of the reference value 14364478406410262600: `printf alpha | xxhsum -H64`.
  CAF_CHECK_EQUAL(to_string(derive_node_id("alpha")), "500848712");
  CAF_CHECK(derive_node_id("alpha") != derive_node_id("beta"));
  config.node_id = 7;
  CAF_CHECK_EQUAL(config.effective_node_id().value(), 7u);
}

CAF_TEST(a node without a name takes that of its host) {
  raft_config config;
  CAF_CHECK(!config.effective_node_name().empty());
  CAF_CHECK(config.effective_node_id() == derive_node_id(config.effective_node_name()));
  config.node_name = "beta";
  CAF_CHECK_EQUAL(config.effective_node_name(), "beta");
}

CAF_TEST(a node that listens at all addresses finds the one towards another node) {
  CAF_CHECK(is_wildcard_address("0.0.0.0") && is_wildcard_address("::"));
  for (const auto* host : {"", "127.0.0.1", "::1", "n1.example.org"})
    CAF_CHECK(!is_wildcard_address(host));
  CAF_CHECK_EQUAL(source_address_for("127.0.0.1"), "127.0.0.1");
  CAF_CHECK_EQUAL(source_address_for("n1.example.org"), ""); // names are not resolved
  CAF_CHECK_EQUAL(source_address_for(""), "");
}

CAF_TEST(an invalid setting in the configuration file is an error) {
  check_all({{[](auto& x) { x.config_error = "kommander.port is 7x"; }, "kommander.port is 7x"}});
}

CAF_TEST(addresses are parsed exactly) {
  const std::vector<std::pair<std::string, endpoint>> good{
    {"10.0.0.3:4000", {"10.0.0.3", 4000}}, {"n3.example.org:1", {"n3.example.org", 1}},
    {"[::1]:4000", {"::1", 4000}},         {"::1:4000", {"::1", 4000}},
    {"vm:65535", {"vm", 65535}},           {"n_1-a.7b.:80", {"n_1-a.7b.", 80}}};
  for (const auto& [text, expected] : good) {
    auto x = parse_endpoint(text);
    CAF_REQUIRE(x.ok());
    CAF_CHECK(*x == expected);
  }
  for (const auto* bad : {"",
                          ":",
                          "10.0.0.3",
                          "10.0.0.3:",
                          "10.0.0.3:0",
                          "10.0.0.3:65536",
                          "10.0.0.3:8x",
                          "10.0.0.3:-1",
                          ":4000",
                          "[]:4000",
                          "[::1]",
                          "::1",
                          "[10.0.0.3]:4000",
                          "[::1:4000",
                          "10.0.0:4000",
                          "10.0.0.256:4000",
                          "a b:1",
                          ".:1",
                          "-a:1",
                          "n@b:1"}) {
    auto x = parse_endpoint(bad);
    CAF_MESSAGE(bad);
    CAF_REQUIRE(!x.ok());
    CAF_CHECK(x.error().message.starts_with("\"" + std::string{bad} + "\" must look like host:port"));
  }
}

CAF_TEST(members have a name or a number) {
  auto by_name = parse_member("n3@[::1]:4000");
  CAF_REQUIRE(by_name.ok());
  CAF_CHECK_EQUAL(by_name->name, "n3");
  CAF_CHECK(by_name->node == (node_info{derive_node_id("n3"), {"::1", 4000}}));
  auto by_number = parse_member("7@n7.example:4000");
  CAF_REQUIRE(by_number.ok());
  CAF_CHECK(by_number->node == (node_info{raft_id{7}, {"n7.example", 4000}}));
  auto among_blanks = parse_member(" n3@10.0.0.3:4000\t");
  CAF_REQUIRE(among_blanks.ok());
  CAF_CHECK_EQUAL(among_blanks->name, "n3");
  for (const auto* bad :
       {"", " ", "@", "n3", "n3@", "@10.0.0.3:4000", "10.0.0.3:4000", "n3@10.0.0.3", "n 3@10.0.0.3:4000", "n3 @a:1"})
    CAF_CHECK(!parse_member(bad).ok());
}

CAF_TEST(each setting is in one group and has an option of its own) {
  std::set<std::string> options;
  for (const auto& group : setting_groups()) {
    CAF_CHECK(!group.settings.empty());
    for (const auto& x : group.settings)
      CAF_CHECK(options.insert(x.option()).second);
  }
  CAF_CHECK(options.size() == all_settings().size());
  for (const auto& x : all_settings())
    CAF_CHECK(options.contains(x.option()));
}

CAF_TEST(few settings are for users and they come before the advanced ones) {
  auto groups = setting_groups();
  CAF_CHECK(std::ranges::is_sorted(groups, {}, &setting_group::is_advanced));
  std::size_t count = 0;
  for (const auto& group : groups)
    count += group.is_advanced() ? 0 : group.settings.size();
  CAF_CHECK(count > 0 && count <= 35);
}
