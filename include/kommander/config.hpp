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

/// Right of a credential. Each right includes those before it. See net/rights.md.
enum class access_right : std::uint8_t {
  none,       ///< Probes, and the files of the console, which have no data.
  monitor,    ///< Status, metrics, findings and events.
  read,       ///< Queries, and the entries of the log.
  write,      ///< Proposals, decisions on own tickets, and requests to workers.
  administer, ///< Changes of leaders, partitions and members, settings, backups, and the audit lines.
};

/// Returns the name of the value, as in the file of credentials.
std::string_view to_string(access_right x) noexcept;

/// Protection of a node's ports. net/security.md explains the guarantees and the set-up of each mode.
struct security_config {
  auth_mode mode = auth_mode::disabled;
  bool allow_unauthenticated_cluster = false;
  std::string credentials_file;
  std::string shared_secret, shared_secret_file, shared_secret_variable;
  std::string accepted_secret, accepted_secret_file;
  std::string client_secret, client_secret_file;
  std::string accepted_client_secret, accepted_client_secret_file;
  std::optional<bool> require_tls;
  std::string certificate_file, private_key_file, authorities_file;
  std::vector<std::string> pinned_certificates;
  bool allow_insecure_certificate_validation = false;
  std::string private_key_password, private_key_password_file;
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
  std::uint32_t client_connections_max = 8192;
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
  security_config security; ///< Protection of the node's ports. Default: none.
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
  [[nodiscard]] failure_or<done> validate() const;

  /// Returns `node_id`, or the id derived from the name if `node_id` is 0.
  [[nodiscard]] raft_id effective_node_id() const;

  /// Returns `node_name`, or the name of the host if `node_name` is empty.
  [[nodiscard]] std::string effective_node_name() const;
};

/// Maximum number of `caller::actors` patterns. Each one costs a scan when the caller lists actors.
inline constexpr std::size_t actor_patterns_max = 64;

/// Checks the number and the syntax of `caller::actors` patterns. An error names the pattern and the rule.
failure_or<done> check_actor_patterns(const std::vector<std::string>& patterns);

/// Sender of a request at the client port or the HTTP port.
struct caller {
  /// Name in the file of credentials. An unlisted caller has a description that begins with '*', which no name does.
  std::string name;
  std::string address;                     ///< Numeric address of the connection, without the port.
  access_right right = access_right::none; ///< Right of its credential.
  std::vector<std::string> prefixes = {};  ///< If set: only keys that begin with one of them. Each ends with '/'.
  /// If set: only durable actors that match one of these patterns: `TYPE`, `TYPE/NAME` or `TYPE/PREFIX*`.
  std::vector<std::string> actors = {};

  /// True if the credential has `prefixes` or `actors`. It may then use only the keys and actors that they name.
  [[nodiscard]] bool is_limited() const noexcept {
    return !prefixes.empty() || !actors.empty();
  }

  /// True if the caller may use the durable actor with this type and name.
  [[nodiscard]] bool may_use_actor(std::string_view type, std::string_view actor_name) const;

  /// True if the caller may use this key, or all keys with this beginning.
  [[nodiscard]] bool may_use(std::string_view key) const noexcept;
};

/// Pointer to a member of a configuration.
using setting_pointer = std::variant<bool*, std::optional<bool>*, std::uint16_t*, std::uint32_t*, std::uint64_t*,
                                     std::chrono::milliseconds*, std::string*, std::vector<std::string>*, auth_mode*>;

/// Limits of a number, of the milliseconds of a duration, or of the bytes of a text.
struct setting_limits {
  std::uint64_t low = 0;                     ///< Lowest accepted value.
  std::uint64_t high = 0;                    ///< 0: unlimited.
  std::span<const std::string_view> names{}; ///< All values of an enumeration, in its order, or of a text.
};

/// Description of a setting.
struct setting_info {
  std::string_view name;                   ///< Name in `raft_config`, for example `port` or `security.mode`.
  setting_pointer (*member)(raft_config&); ///< Returns the setting's member of a configuration.
  setting_limits limits;                   ///< Range of the accepted values.
  std::string_view text;                   ///< Meaning, as in the reference.

  /// Returns the name in configuration files and on command lines, for example "payload-bytes-max" or "auth-mode".
  [[nodiscard]] std::string option() const;

  /// True if the value is the path of a file or folder.
  [[nodiscard]] bool is_path() const;

  /// True if the value is a secret, which no output may show.
  [[nodiscard]] bool is_secret() const;

  /// Sets the member from its text in a file or on a command line. Commas separate the items of a list. An error has
  /// the value and the rule, and follows the name: `is "7x", but must be 0 to 65535`.
  [[nodiscard]] failure_or<done> assign(raft_config& config, std::string_view given) const;

  /// Returns the accepted values, for example "1 to 64".
  [[nodiscard]] std::string accepted() const;

  /// Returns the value in a configuration, for example "500ms". Includes secrets.
  [[nodiscard]] std::string value(const raft_config& config) const;
};

/// Settings with a common subject.
struct setting_group {
  std::string_view title;                 ///< Heading in the help and in the reference.
  std::span<const setting_info> settings; ///< Settings of the group.

  /// True if the defaults suit most clusters. A short help leaves these settings out.
  [[nodiscard]] bool is_advanced() const {
    return title.starts_with("Advanced");
  }
};

/// Returns all groups, the advanced ones last.
std::span<const setting_group> setting_groups();

/// Returns the settings of all groups.
std::span<const setting_info> all_settings();

/// Returns the setting of an option, or null. It also knows the members' names, and those of the original's server.
const setting_info* find_setting(std::string_view option);

/// Returns the number of a node without a configured one: half of the xxHash64 of its name, never 0.
raft_id derive_node_id(const std::string& node_name);

// -- configuration files and units: include/reference/configuration-files.md ------------------------------------------

/// Parses a duration like "250ms", "1.5s", "2min", "2m", "1h" or "7d". A number without a unit counts milliseconds.
/// An error quotes the text and gives examples. Range: whole milliseconds from 0 to 100 years.
failure_or<std::chrono::milliseconds> parse_duration(std::string_view text);

/// Parses a size like "64KiB", "1.5GiB" or "100MB". A number without a unit counts bytes. KiB, MiB, GiB and TiB are
/// powers of 1024; kB, MB, GB and TB are powers of 1000. An error quotes the text and gives examples.
failure_or<std::uint64_t> parse_size(std::string_view text);

/// Returns the exact duration in the largest possible unit, for example "1500ms" or "2min". `parse_duration` reads it.
std::string duration_text(std::chrono::milliseconds x);

/// Returns the exact size in the largest possible unit, for example "256MiB" or "100B". `parse_size` reads it.
std::string size_text(std::uint64_t bytes);

/// Line `name = value` of a configuration file.
struct config_line {
  std::string name;       ///< With '-' for each '_'.
  std::string value;      ///< Without quotes and comment. Never empty.
  std::string file;       ///< Path of the file.
  std::size_t number = 0; ///< The first line has 1.

  /// Returns the value as a path. A relative path counts from the folder of the file.
  [[nodiscard]] std::string path() const;

  /// Returns the error "FILE:NUMBER: NAME `why`".
  [[nodiscard]] failure refusal(const std::string& why) const;
};

/// Reads a configuration file of at most 1 MiB. Fails for a line without a value, a section, or a name that occurs
/// twice. An error names the file and the line. The caller checks the names, and the meaning of the values.
failure_or<std::vector<config_line>> read_config_file(const std::string& path);

/// Returns the one of `names` that a mistyped name most likely means. Empty: none is close.
std::string similar_name(std::string_view given, std::span<const std::string> names);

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
failure_or<endpoint> parse_endpoint(std::string_view text);

/// Node with its name and address.
struct named_node {
  std::string name; ///< Text before the '@'.
  node_info node;   ///< Id and address.
};

/// Parses a member like "n3@10.0.0.3:4000". The name has no blanks. A name that is a number is also the node's id.
failure_or<named_node> parse_member(std::string_view text);

} // namespace kommander
