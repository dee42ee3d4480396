/// Node settings. Free of CAF; `kommander::setup` exposes them as CAF configuration options.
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

/// How connections to the cluster are authenticated.
enum class auth_mode : std::uint8_t {
  disabled,      ///< No authentication.
  shared_secret, ///< Both sides prove that they know a secret, and sign all messages.
  mutual_tls,    ///< Both sides present a certificate that contains their node id.
};

/// What a credential may do. Each level includes the ones before it. See docs/operations/permissions.md.
enum class access_level : std::uint8_t {
  none,       ///< Probes and the console's static files.
  monitor,    ///< Status, metrics, findings and events.
  read,       ///< Queries and log entries.
  write,      ///< Proposals, decisions on the caller's own tickets, and worker requests.
  administer, ///< Leader, partition and membership changes, repairs, settings, backups and the audit log.
};

/// Returns the level's name as spelled in the credentials file.
std::string_view to_string(access_level x) noexcept;

/// Security settings for a node's ports. docs/operations/security.md explains what each mode guarantees and how to set it up.
struct security_config {
  auth_mode mode = auth_mode::disabled;
  bool allow_unauthenticated_cluster = false;
  std::string credentials_file;
  std::string shared_secret, shared_secret_file, shared_secret_variable;
  std::string accepted_secret, accepted_secret_file;
  std::string client_secret, client_secret_file;
  std::string accepted_client_secret, accepted_client_secret_file;
  std::optional<bool> require_tls;
  std::string certificate_file, private_key_file, ca_file;
  std::vector<std::string> pinned_certificates;
  bool allow_insecure_certificate_validation = false;
  std::string private_key_password, private_key_password_file;
  std::vector<std::string> local_users;
};

// `raft_config` inherits these structs and each component takes its own slice, so every default is defined only once.

/// Snapshot transfer settings.
struct snapshot_settings {
  std::size_t snapshot_sessions_max = 8;
  std::size_t snapshot_chunk_bytes = std::size_t{256} << 10;
  std::chrono::milliseconds snapshot_step_timeout{120'000};
};

/// Raft protocol settings.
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

/// Log compaction settings.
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

/// Partition actor settings.
struct partition_settings : compaction_settings {
  std::size_t payload_bytes_max = std::size_t{4} << 20;
  std::size_t undecided_proposals_max = 1024;
  std::size_t undecided_bytes_max = std::size_t{64} << 20;
  std::chrono::milliseconds disk_stall_timeout{1000};
  std::chrono::milliseconds machine_stall_timeout{5000};
};

/// Failure detector settings.
struct swim_settings {
  std::chrono::milliseconds ping_interval{1000};
  std::chrono::milliseconds ping_timeout{500};
  std::uint32_t indirect_ping_fanout = 2;
  std::chrono::milliseconds suspicion_timeout{5000};
  std::chrono::milliseconds gossip_interval{5000};
  std::uint32_t gossip_fanout = 2;
};

/// Settings for partition and membership changes, and for leader and replica balancing.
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

/// Settings of the WAL writer and reader actors.
struct wal_settings {
  std::uint32_t wal_writers = 1;
  std::uint32_t wal_readers = 2;
  std::uint32_t wal_group_partitions_max = 64;
  std::chrono::milliseconds wal_group_linger{0};
  std::chrono::milliseconds slow_wal_log{25};
  bool detached_wal_actors = true; ///< Not a setting. Tests clear it to run WAL I/O on CAF's scheduler.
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

/// All settings of a node, documented in docs/reference/settings.md and docs/reference/advanced-settings.md. Those pages, the
/// limits in `validate` and the options all come from the table in actors/common/config.cpp.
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
  security_config security; ///< Authentication and TLS. Off by default.
  std::string log_level = "info";
  std::chrono::milliseconds check_leader_interval{250};
  std::uint64_t election_seed = 0;
  std::chrono::milliseconds join_timeout{60'000};
  std::chrono::milliseconds start_record_interval{60'000};
  bool trust_moved_log = false;
  std::chrono::milliseconds slow_operation_log{50};

  // The remaining members are not settings.
  /// For tests only: the disk number of a node with a new log, random if unset. If set, the members in `bootstrap` all
  /// use this number and form the cluster immediately.
  std::optional<std::uint32_t> disk_number;
  std::string config_error; ///< First error in CAF's configuration. `kommander::setup` stores it for `validate`.

  /// Returns settings for tests: election timeouts of 200 to 400 ms, and failure detection to match. They cause
  /// spurious elections on a busy machine.
  static raft_config quick();

  /// Checks all settings. An error names the setting, its value and the rule.
  [[nodiscard]] failure_or<done> validate() const;

  /// Returns `node_id`, or the id derived from the name if `node_id` is 0.
  [[nodiscard]] raft_id effective_node_id() const;

  /// Returns `node_name`, or the host name if it is empty.
  [[nodiscard]] std::string effective_node_name() const;
};

/// Maximum number of `caller::actors` patterns. Each one costs a scan when the caller lists actors.
inline constexpr std::size_t actor_patterns_max = 64;

/// Checks the number and the syntax of `caller::actors` patterns. An error names the pattern and the rule.
failure_or<done> check_actor_patterns(const std::vector<std::string>& patterns);

/// The sender of a request on the client port or HTTP port.
struct caller {
  /// Name in the credentials file. An unlisted caller gets a description that starts with '*', which no name can.
  std::string name;
  std::string address;                          ///< The caller's IP address, without the port.
  access_level permission = access_level::none; ///< Access level of the credential.
  std::vector<std::string> prefixes = {};       ///< If set, the allowed key prefixes. Each ends with '/'.
  /// If set, patterns for the allowed durable actors: `TYPE`, `TYPE/NAME` or `TYPE/PREFIX*`.
  std::vector<std::string> actors = {};
  bool inspects = false; ///< Whether the credential has the grant `inspect`.
  bool backs_up = false; ///< Whether it has the permission `backup`. `permission` is then `monitor`.
  /// Stored beside the caller's idempotency keys, so that no other credential gets their results. It is 0 without
  /// authentication, and until an upgrade from 0.11 is finalized.
  std::uint64_t key_owner = 0;
  /// The cluster's format, as far as the receiving node knows, or 0. A rewritten request must not need a newer one.
  std::uint8_t format = 0;

  /// True if the caller may copy all states and logs, and pause automatic splits meanwhile.
  [[nodiscard]] bool may_back_up() const noexcept {
    return backs_up || permission == access_level::administer;
  }

  /// True if the caller may read the names, states, histories and problems of durable actors, bypassing their handlers.
  [[nodiscard]] bool may_inspect() const noexcept {
    return inspects || permission == access_level::administer;
  }

  /// True if the credential has `prefixes` or `actors`. It may then use only the keys and actors that they name.
  [[nodiscard]] bool is_limited() const noexcept {
    return !prefixes.empty() || !actors.empty();
  }

  /// True if the caller may use the durable actor with this type and name.
  [[nodiscard]] bool may_use_actor(std::string_view type, std::string_view actor_name) const;

  /// True if the caller may use this key, or all keys with this prefix.
  [[nodiscard]] bool may_use(std::string_view key) const noexcept;
};

/// Pointer to a member of a configuration.
using setting_pointer = std::variant<bool*, std::optional<bool>*, std::uint16_t*, std::uint32_t*, std::uint64_t*,
                                     std::chrono::milliseconds*, std::string*, std::vector<std::string>*, auth_mode*>;

/// Bounds on a number, a duration in milliseconds, or a string's length in bytes.
struct setting_limits {
  std::uint64_t low = 0;                     ///< Lowest accepted value.
  std::uint64_t high = 0;                    ///< Highest accepted value, or 0 for no limit.
  std::span<const std::string_view> names{}; ///< Accepted strings, or an enum's names in declaration order.
};

/// Description of a setting.
struct setting_info {
  std::string_view name;                   ///< Name in `raft_config`, for example `port` or `security.mode`.
  setting_pointer (*member)(raft_config&); ///< Locates the setting in a configuration.
  setting_limits limits;                   ///< Accepted range.
  std::string_view text;                   ///< Description for the help and the reference.

  /// Returns the name in configuration files and on command lines, for example "payload-bytes-max" or "auth-mode".
  [[nodiscard]] std::string option() const;

  /// True if the value is the path of a file or directory.
  [[nodiscard]] bool is_path() const;

  /// True if the value is a secret that must never be printed.
  [[nodiscard]] bool is_secret() const;

  /// Parses `input` into the member. List items are separated by commas. The error message is meant to follow the
  /// setting's name: `is "7x", but must be 0 to 65535`.
  [[nodiscard]] failure_or<done> assign(raft_config& config, std::string_view input) const;

  /// Returns the accepted values, for example "1 to 64".
  [[nodiscard]] std::string accepted() const;

  /// Formats the configured value, for example "500ms". Does not redact secrets.
  [[nodiscard]] std::string value(const raft_config& config) const;
};

/// A group of related settings.
struct setting_group {
  std::string_view title;                 ///< Heading in the help and in the reference.
  std::span<const setting_info> settings; ///< Settings of the group.

  /// True if the defaults suit most clusters. The short help omits such groups.
  [[nodiscard]] bool is_advanced() const {
    return title.starts_with("Advanced");
  }
};

/// Returns all groups, the advanced ones last.
std::span<const setting_group> setting_groups();

/// Returns the settings of all groups.
std::span<const setting_info> all_settings();

/// Looks up a setting by option name, member name or the original server's option name. Returns null if unknown.
const setting_info* find_setting(std::string_view option);

/// Derives the default node number from a name: 32 bits of its xxHash64, never 0.
raft_id derive_node_id(const std::string& node_name);

// -- configuration files and units: docs/reference/settings.md ------------------------------------------

/// Parses a duration like "250ms", "1.5s", "2min", "2m", "1h" or "7d". Only 0 needs no unit. Accepts whole
/// milliseconds from 0 to 100 years. The error quotes the input and gives examples.
failure_or<std::chrono::milliseconds> parse_duration(std::string_view text);

/// Parses a size like "64KiB", "1.5GiB" or "100MB". A bare number means bytes. KiB, MiB, GiB and TiB are powers of
/// 1024; kB, MB, GB and TB are powers of 1000. The error quotes the input and gives examples.
failure_or<std::uint64_t> parse_size(std::string_view text);

/// Formats a duration in the largest exact unit, such as "1500ms" or "2min". The inverse of `parse_duration`.
std::string duration_text(std::chrono::milliseconds x);

/// Formats a size in the largest exact unit, such as "256MiB" or "100B". The inverse of `parse_size`.
std::string size_text(std::uint64_t bytes);

/// A `name = value` line in a configuration file.
struct config_line {
  std::string name;       ///< The name, with '_' replaced by '-'.
  std::string value;      ///< The value, without quotes or comment. Never empty.
  std::string file;       ///< Path of the file.
  std::size_t number = 0; ///< Line number, starting at 1.
  bool is_quoted = false; ///< True if the value was in quotes.

  /// Fails if the value looks like a mistake: a comment in another syntax, typographic quotes or a no-break space. With
  /// `is_path`, also like `check_path`.
  [[nodiscard]] failure_or<done> check(bool is_path) const;

  /// Returns the value as a path, resolved relative to the file's directory.
  [[nodiscard]] std::string path() const;

  /// Returns the error "FILE:NUMBER: NAME `reason`".
  [[nodiscard]] failure rejection(const std::string& reason) const;
};

/// Fails if a path has a `~` or a variable, which only a shell would expand. The message is meant to follow an option's name.
failure_or<done> check_path(std::string_view path);

/// Reads a configuration file of up to 1 MiB. Fails on a missing value, a section header or a duplicate name, and
/// reports the file and line. The caller validates the names and values.
failure_or<std::vector<config_line>> read_config_file(const std::string& path);

/// Returns the closest match for a mistyped name, or an empty string if none is close.
std::string similar_name(std::string_view input, std::span<const std::string> names);

// -- addresses in settings and on command lines -----------------------------------------------------------------------

/// True if only this machine can reach `host`: localhost, 127.0.0.0/8 or ::1. False for other host names.
bool is_loopback(const std::string& host);

/// True if `host` is a numeric IPv4 or IPv6 address without brackets.
bool is_numeric_address(const std::string& host);

/// True if `host` is the wildcard address 0.0.0.0 or ::, which other nodes cannot connect to.
bool is_wildcard_address(const std::string& host);

/// Returns the local address that packets to the IP address `destination` would be sent from, without sending any.
/// Returns an empty string if there is no route or `destination` is a host name.
std::string source_address_for(const std::string& destination);

/// True if `host` is a numeric address or a valid host name: 1 to 253 letters, digits, '-', '_' and '.'.
bool is_host(const std::string& host);

/// Parses an address like "10.0.0.3:4000", "n3.example.org:4000", "[::1]:4000" or "::1:4000", with a port of 1 to 65535.
failure_or<endpoint> parse_endpoint(std::string_view text);

/// A parsed member address.
struct named_node {
  std::string name; ///< Text before the '@'.
  node_info node;   ///< Id and address.
};

/// Parses a member like "n3@10.0.0.3:4000". The name must not contain spaces. A numeric name is also the node id.
failure_or<named_node> parse_member(std::string_view text);

} // namespace kommander
