/// Settings of a node. Free of CAF; `kommander::setup` makes them options of CAF's configuration.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Proof that each connection to the cluster must give.
enum class auth_mode : std::uint8_t {
  disabled,      ///< None.
  shared_secret, ///< Both sides prove that they know a secret, and sign all messages.
  mutual_tls,    ///< Both sides present a certificate with the id of the node.
};

/// Rights of client processes at the client port.
enum class client_rights : std::uint8_t {
  propose_and_read, ///< Proposals, decisions on their tickets, and reads.
  administration,   ///< Also changes of leaders, partitions and members.
};

/// Protection of a node's ports. net/security.md explains the guarantees and the set-up of each mode.
struct security_config {
  auth_mode mode = auth_mode::disabled;
  bool allow_unauthenticated_cluster = false;
  client_rights clients = client_rights::administration;
  std::string shared_secret, shared_secret_file, shared_secret_variable;
  std::string accepted_secret, accepted_secret_file;
  std::string client_secret, client_secret_file;
  std::string accepted_client_secret, accepted_client_secret_file;
  std::string http_token, http_token_file;
  std::optional<bool> require_tls;
  std::string certificate_file, private_key_file, authorities_file;
  std::vector<std::string> pinned_certificates;
  bool allow_insecure_certificate_validation = false;
};

// `raft_config` inherits the following structs, and each part of a node takes its own. So a default exists only here.

/// Settings of the snapshot transfers of one replica.
struct snapshot_settings {
  std::size_t snapshot_sessions_max = 8;
  std::size_t snapshot_chunk_bytes = std::size_t{256} << 10;
  std::chrono::milliseconds snapshot_step_timeout{120'000};
};

/// Settings of the Raft protocol.
struct protocol_settings : snapshot_settings {
  std::chrono::milliseconds heartbeat_interval{500};
  std::chrono::milliseconds start_election_timeout{2000};
  std::chrono::milliseconds end_election_timeout{4000};
  bool enable_pre_vote = true;
  bool enable_check_quorum = true;
  bool enable_quiescence = true;
  std::chrono::milliseconds quiesce_after{1500};
  std::chrono::milliseconds proposal_timeout{10'000};
  std::size_t proposal_queue_entries_max = 2048;
  std::size_t proposal_queue_bytes_max = std::size_t{16} << 20;
  std::size_t inflight_messages_max = 64;
  std::size_t inflight_bytes_max = std::size_t{8} << 20;
  std::size_t append_bytes_max = std::size_t{256} << 10;
  std::size_t log_cache_bytes_max = std::size_t{4} << 20;
  std::size_t apply_bytes_max = std::size_t{1} << 20;
  std::size_t wal_queue_entries_max = 8192;
  std::size_t wal_queue_bytes_max = std::size_t{16} << 20;
  bool read_only = false;
};

/// Settings of the compaction of logs.
struct compaction_settings {
  std::uint64_t compact_every_operations = 10'000;
  std::uint64_t compact_every_bytes = std::uint64_t{64} << 20;
  std::uint64_t max_entries_per_compaction = 5000;
  std::uint64_t log_tail_bytes_max = std::uint64_t{256} << 20;
  std::uint64_t node_tail_bytes_max = std::uint64_t{1} << 30;
  std::chrono::milliseconds log_tail_grace{300'000};
  std::uint64_t history_bytes_max = 0;
  std::uint64_t node_history_bytes_max = std::uint64_t{1} << 30;
};

/// Settings of a partition's actor.
struct partition_settings : compaction_settings {
  std::size_t payload_bytes_max = std::size_t{4} << 20;
  std::size_t undecided_proposals_max = 1024;
  std::size_t undecided_bytes_max = std::size_t{64} << 20;
  std::chrono::milliseconds disk_stall_timeout{1000};
  std::chrono::milliseconds machine_stall_timeout{5000};
};

/// Settings of the failure detector.
struct swim_settings {
  std::chrono::milliseconds ping_interval{1000};
  std::chrono::milliseconds ping_timeout{500};
  std::uint32_t indirect_ping_fanout = 2;
  std::chrono::milliseconds suspicion_timeout{5000};
  std::chrono::milliseconds gossip_interval{5000};
  std::uint32_t gossip_fanout = 2;
};

/// Settings for changes of partitions, members, leaders and replicas.
struct coordinator_settings {
  std::uint32_t initial_partitions = 1;
  std::uint32_t replication_factor = 0;
  std::uint64_t split_bytes = 0;
  std::chrono::milliseconds operation_timeout{60'000};
  std::uint64_t learner_promotion_lag = 10;
  std::chrono::milliseconds learner_promotion_stable_window{3000};
  std::chrono::milliseconds dead_member_eviction_grace{120'000};
  std::uint32_t eviction_voters_min = 3;
  bool enable_leader_balancer = true;
  std::chrono::milliseconds leader_balancer_interval{10'000};
  std::uint32_t leader_balancer_moves_max = 16;
  std::chrono::milliseconds leader_balancer_cooldown{60'000};
  bool enable_replica_balancer = true;
  std::chrono::milliseconds replica_balancer_interval{30'000};
  std::uint32_t replica_moves_max = 4;
};

/// Settings of the actors that write and read the log.
struct wal_settings {
  std::uint32_t wal_writers = 1;
  std::uint32_t wal_readers = 2;
  std::uint32_t wal_group_partitions_max = 64;
  std::chrono::milliseconds wal_group_linger{0};
  std::chrono::milliseconds slow_wal_log{25};
  bool detached_wal_actors = true; ///< No setting. False only in tests: these actors then block CAF's scheduler.
};

/// Limits that all partitions of a node share.
struct node_limits {
  std::size_t node_queue_entries_max = 65'536;
  std::size_t node_queue_bytes_max = std::size_t{256} << 20;
  std::size_t wal_node_queue_entries_max = 65'536;
  std::size_t wal_node_queue_bytes_max = std::size_t{64} << 20;
  std::size_t link_window_bytes = std::size_t{16} << 20;
  std::uint64_t disk_reserve_bytes = std::uint64_t{1} << 30;
  std::uint64_t snapshot_bytes_per_second = std::uint64_t{64} << 20;
};

/// Settings of a node. include/reference/settings.md and advanced-settings.md explain each of them. The table in
/// actors/common/config.cpp is the source of these pages, of the limits in `validate`, and of all options.
struct raft_config : protocol_settings,
                     partition_settings,
                     swim_settings,
                     coordinator_settings,
                     wal_settings,
                     node_limits {
  std::string node_name;
  std::uint64_t node_id = 0;
  std::string host = "127.0.0.1";
  std::string advertised_host;
  std::uint16_t port = 0;
  std::uint16_t client_port = 0;
  std::uint16_t http_port = 0;
  std::string zone;
  std::string cluster_id = "default";
  std::string data_dir = "kommander-data";
  std::string initial_members, join;
  security_config security;
  std::string log_level = "info";
  std::chrono::milliseconds check_leader_interval{250};
  std::uint64_t election_seed = 0;
  std::chrono::milliseconds join_timeout{60'000};
  std::chrono::milliseconds start_record_interval{60'000};
  bool trust_moved_log = false;
  std::chrono::milliseconds slow_operation_log{50};

  // Members that are no settings
  /// Only for tests: number of the disk in the id of a node with a new log. The members in `bootstrap` then begin the
  /// cluster at once, with the same number. Unset: random.
  std::optional<std::uint32_t> disk_number;
  std::string refused_setting; ///< First error in CAF's configuration, set by `kommander::setup` for `validate`.

  /// Returns settings for tests: elections after 200 to 400 ms, and failure detection to match. On a busy machine they
  /// cause elections without need.
  static raft_config quick();

  /// Checks all settings. An error names the setting, its value and the rule.
  [[nodiscard]] result<done> validate() const;

  /// Returns `node_id`, or the id derived from the name if `node_id` is 0.
  [[nodiscard]] kommander::node_id effective_node_id() const;

  /// Returns `node_name`, or the name of the host if `node_name` is empty.
  [[nodiscard]] std::string effective_node_name() const;
};

/// Pointer to a member of a configuration.
using setting_pointer =
  std::variant<bool*, std::optional<bool>*, std::uint16_t*, std::uint32_t*, std::uint64_t*, std::chrono::milliseconds*,
               std::string*, std::vector<std::string>*, auth_mode*, client_rights*>;

/// Limits of a number, of the milliseconds of a duration, or of the bytes of a text.
struct setting_limits {
  std::uint64_t low = 0;
  std::uint64_t high = 0;                    ///< 0: unlimited.
  std::span<const std::string_view> names{}; ///< All values of an enumeration, in its order, or of a text.
};

/// Description of a setting.
struct setting_info {
  std::string_view name;                   ///< Name in `raft_config`, for example `port` or `security.mode`.
  setting_pointer (*member)(raft_config&); ///< Returns the setting's member of a configuration.
  setting_limits limits;
  std::string_view text; ///< Meaning, as in the reference.

  /// Returns the name on command lines, for example "payload-bytes-max" or "auth-mode".
  [[nodiscard]] std::string option() const;

  /// Returns the accepted values, for example "1 to 64".
  [[nodiscard]] std::string accepted() const;

  /// Returns the value in a configuration, for example "500 ms". Includes secrets.
  [[nodiscard]] std::string value(const raft_config& config) const;
};

/// Settings with a common subject.
struct setting_group {
  std::string_view title;
  std::span<const setting_info> settings;

  /// True if the defaults suit most clusters. A short help leaves these settings out.
  [[nodiscard]] bool is_advanced() const {
    return title.starts_with("Advanced");
  }
};

/// Returns all groups, the advanced ones last.
std::span<const setting_group> setting_groups();

/// Returns the settings of all groups.
std::span<const setting_info> all_settings();

/// Returns the number of a node without a configured one: half of the xxHash64 of its name, never 0.
node_id derive_node_id(const std::string& node_name);

// -- addresses in settings and on command lines -----------------------------------------------------------------------

/// True if only this machine can reach `host`: localhost, 127.0.0.0/8 or ::1. False for other host names.
bool is_loopback(const std::string& host);

/// True if `host` is a numeric IPv4 or IPv6 address without brackets.
bool is_numeric_address(const std::string& host);

/// True if `host` is 0.0.0.0 or ::, which means all addresses of a machine. Other nodes cannot connect there.
bool is_every_address(const std::string& host);

/// Returns the address of this machine from which packets to the numeric address `destination` leave. Sends nothing.
/// Empty: there is no route, or `destination` is a name.
std::string address_towards(const std::string& destination);

/// True if `host` is a numeric address or a valid host name: 1 to 253 letters, digits, '-', '_' and '.'.
bool is_host(const std::string& host);

/// Parses an address like "10.0.0.3:4000", "n3.example.org:4000", "[::1]:4000" or "::1:4000". Port: 1 to 65535.
result<endpoint> parse_endpoint(std::string_view text);

/// Node with its name and address.
struct named_node {
  std::string name;
  node_info node;
};

/// Parses a member like "n3@10.0.0.3:4000". The name has no blanks. A name that is a number is also the node's id.
result<named_node> parse_member(std::string_view text);

} // namespace kommander
