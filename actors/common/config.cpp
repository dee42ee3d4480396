// The settings table and its validation rules.
#include "kommander/config.hpp"
#include "actors/common/strings.hpp"

#include <arpa/inet.h>
#include <unistd.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <climits>
#include <tuple>

#include "kommander/partition_map.hpp"

namespace kommander {

namespace {

using std::chrono::milliseconds;

/// Limit on a message's content. With headers, a message is at most 6 MiB (see transport_context).
constexpr std::uint64_t message_bytes_max = std::uint64_t{5} << 20;

constexpr std::string_view auth_modes[] = {"disabled", "shared_secret", "mutual_tls"};
constexpr std::string_view log_levels[] = {"trace", "debug", "info", "warn", "error", "critical", "off"};

constexpr setting_limits any{};
constexpr setting_limits positive{1};
constexpr setting_limits positive_u32{1, UINT32_MAX};
constexpr setting_limits partition_count{1, 65'536}; ///< The limit of the partition map.
constexpr setting_limits timespan{1, 86'400'000};    ///< 1 ms to 24 h.

// clang-format off
#define MEMBER(path) #path, [](raft_config& config) -> setting_pointer { return &config.path; }
// clang-format on

/// The settings of each group. A setting in bytes has `bytes` in its name.
namespace rows {

constexpr setting_info node[] = {
  {MEMBER(node_name), {0, 255}, "Name of the node. Defaults to the host name."},
  {MEMBER(node_id), {0, node_number_max}, "Node number. 0 derives it from the name."},
  {MEMBER(host), any, "Address or host name to listen on."},
  {MEMBER(advertised_host), any,
   "Address or host name that other nodes connect to. Defaults to `host`. If that is 0.0.0.0, the node uses its "
   "address in the initial members, or that of the network interface that faces the other members."},
  {MEMBER(port), {0, 65'535}, "Raft port. 0 picks a free port."},
  {MEMBER(client_port), {0, 65'535}, "Port for client processes; must differ from `port`. 0 disables it."},
  {MEMBER(http_port),
   {0, 65'535},
   "Port for the console, metrics, probes and JSON API; must differ from the other ports. 0 disables it."},
  {MEMBER(zone),
   {0, zone_bytes_max},
   "Failure domain, for example the rack. Partitions spread their replicas over zones."},
  {MEMBER(data_dir),
   {1, 4096},
   "Data directory. The log is in the subdirectory `log`, and the state machine's data in `store` or `snapshots`."},
  {MEMBER(log_level), {0, 0, log_levels}, "Minimum severity to log."},
};

constexpr setting_info cluster[] = {
  {MEMBER(cluster_id), {1, 64}, "Name of the cluster. Nodes of another cluster are rejected."},
  {MEMBER(initial_members), any,
   "All initial members of a new cluster: name@host:port,... Defaults to this node alone. A node that the list does "
   "not name joins."},
  {MEMBER(join), any, "Members of an existing cluster to join through: name@host:port,..."},
  {MEMBER(read_only), any,
   "Join as a member that replicates everything and serves reads, but never votes or leads. Fixed at the first "
   "start."},
  {MEMBER(initial_partitions), partition_count,
   "Partitions of a new cluster besides partition 0. The first leader's value applies."},
  {MEMBER(replication_factor),
   {0, members_max},
   "Replicas per partition in a new cluster; 0 puts one on every member. The first leader's value applies."},
  {MEMBER(split_bytes), any,
   "Size above which a partition splits automatically: at least 64KiB, or 0 to disable (durable actors then use 1GiB). "
   "Neighbours below a quarter "
   "of it are merged. Unless it is 0, busy partitions split too. The value on partition 0's leader applies."},
  {MEMBER(dead_member_eviction_grace),
   {0, timespan.high},
   "Time before a dead member is evicted, provided that a majority of the others is alive. It rejoins when it "
   "returns. 0 disables eviction."},
};

constexpr setting_info limits[] = {
  {MEMBER(heartbeat_interval), timespan,
   "Interval between a leader's heartbeats. Must be below `start_election_timeout`."},
  {MEMBER(start_election_timeout), timespan,
   "Minimum election timeout: time without a leader before a follower campaigns. A new partition or a single node "
   "does not wait."},
  {MEMBER(end_election_timeout), timespan,
   "Maximum election timeout. Each timeout is random within the range; one follower per partition stays near the "
   "minimum."},
  {MEMBER(proposal_timeout), timespan, "Time after which an uncommitted proposal fails with `proposal_timeout`."},
  {MEMBER(payload_bytes_max), {1, message_bytes_max}, "Maximum payload size."},
  {MEMBER(client_connections_max),
   {16, 1'000'000},
   "Maximum connections on `client_port` and `http_port` combined. An eighth is reserved for administration, and one"
   " credential can use about two thirds. A low open file limit reduces it."},
  {MEMBER(disk_reserve_bytes),
   {},
   "Space to keep free on the log's and state machine's disks, capped at a tenth of each. Below it, proposals fail "
   "with `disk_full`, while reads, compaction and administration continue. 0 disables the reserve."},
};

constexpr setting_info security[] = {
  {MEMBER(security.mode), {0, 0, auth_modes}, "How nodes and clients authenticate."},
  {MEMBER(security.allow_unauthenticated_cluster), any, "Allow other machines to connect without authentication."},
  {MEMBER(security.local_users), any,
   "Users of this machine that may connect without authentication, besides the node's own and root. Names or ids."},
  {MEMBER(security.credentials_file), any,
   "File that grants permissions to tokens and certificates; changes apply within a second. Without it, "
   "authenticated callers can write but not administer."},
  {MEMBER(security.shared_secret_file), any,
   "File whose first line is the secret for mode `shared_secret`, at least 32 random bytes."},
  {MEMBER(security.client_secret_file), any,
   "File whose first line is the client secret, which is valid only on the client port. Clients configure it as "
   "their shared secret. The mode `shared_secret` needs it for that port."},
  {MEMBER(security.require_tls), any,
   "Require TLS. By default, it is required if authentication is on and other machines can connect."},
  {MEMBER(security.certificate_file), any, "PEM file with the node's certificate and its chain."},
  {MEMBER(security.private_key_file), any, "PEM file with the private key."},
  {MEMBER(security.ca_file), any, "PEM file with the CAs that sign node and client certificates."},
};

constexpr setting_info elections[] = {
  {MEMBER(check_leader_interval), timespan,
   "Maximum interval between timer checks. Must be below `start_election_timeout`."},
  {MEMBER(election_seed), any, "Seed for the election timeouts. 0 picks a random one."},
  {MEMBER(enable_pre_vote), any, "Check whether an election could be won before starting it."},
  {MEMBER(enable_check_quorum), any, "Make a leader step down when it loses contact with the majority."},
  {MEMBER(enable_quiescence), any,
   "Stop the heartbeats and timers of idle partitions. A request or a suspected leader wakes them. Requires "
   "`ping_interval` below `start_election_timeout`."},
  {MEMBER(quiesce_after), timespan, "Idle time before a partition is quiesced."},
};

constexpr setting_info members[] = {
  {MEMBER(ping_interval), timespan, "Interval between failure detector pings."},
  {MEMBER(ping_timeout), timespan,
   "Time without a response before a node is pinged indirectly. Must be below `ping_interval`."},
  {MEMBER(indirect_ping_fanout), {1, 16}, "Number of other nodes asked to ping an unresponsive node."},
  {MEMBER(suspicion_timeout), timespan,
   "Minimum time before a suspected node is declared dead. Longer in large clusters, and without confirmation by other "
   "nodes. At least `ping_interval`."},
  {MEMBER(gossip_interval), timespan, "Interval between exchanges of the full membership state."},
  {MEMBER(gossip_fanout), {1, 16}, "Number of nodes in each exchange, and of nodes that get an update immediately."},
  {MEMBER(learner_promotion_lag), any,
   "Maximum lag per partition, in entries, at which a learner is promoted to voter."},
  {MEMBER(learner_promotion_stable_window), timespan, "How long a learner must stay within `learner_promotion_lag`."},
  {MEMBER(eviction_voters_min),
   {1, members_max},
   "Minimum voters left after an eviction. At this size, a dead voter stays until a new node has become a voter."},
  {MEMBER(start_record_interval), timespan,
   "How often the node renews its start record. Other nodes reject a copy of its disk with an older record."},
  {MEMBER(trust_moved_log), any,
   "Let a moved or copied log participate without confirmation by the other voters. Safe only for the newest copy, "
   "after the old process has stopped. It applies once, and again only after a start without it."},
  {MEMBER(join_timeout), timespan,
   "Time without progress after which `wait_for_join` fails and reports what blocks the join."},
};

constexpr setting_info balance[] = {
  {MEMBER(enable_leader_balancer), any, "Spread leaders over the voters. Splits by load need it."},
  {MEMBER(leader_balancer_interval), timespan, "Time without changes before a balancing round, and between rounds."},
  {MEMBER(leader_balancer_moves_max), {1, 1024}, "Maximum leadership transfers per round. Two run at a time."},
  {MEMBER(leader_balancer_cooldown), timespan, "Time before a moved leader may be moved again."},
  {MEMBER(enable_replica_balancer), any, "Spread replicas over the voters."},
  {MEMBER(replica_balancer_interval), timespan,
   "Time without changes before replicas are rebalanced. If sizes are reported, automatic splits and earlier moves "
   "do not count as changes."},
  {MEMBER(replica_moves_max), {1, 1024}, "Maximum partitions that move replicas concurrently."},
  {MEMBER(operation_timeout), timespan,
   "Time without progress after which a split or merge is rolled back. The value on partition 0's leader applies, "
   "and a new leader restarts the timer."},
};

constexpr setting_info replication[] = {
  {MEMBER(proposal_queue_entries_max), positive_u32,
   "Maximum uncommitted entries per partition. Further proposals fail with `proposal_queue_full`."},
  {MEMBER(proposal_queue_bytes_max), positive,
   "Maximum uncommitted bytes per partition. At least `payload_bytes_max`."},
  {MEMBER(undecided_proposals_max), positive_u32,
   "Maximum undecided manual proposals per partition. Further ones fail with `proposal_queue_full`."},
  {MEMBER(undecided_bytes_max),
   {1, std::uint64_t{256} << 20},
   "Maximum bytes of undecided manual proposals per partition. Every snapshot includes them."},
  {MEMBER(node_queue_entries_max), positive,
   "Maximum pending entries proposed on this node. At least `proposal_queue_entries_max`."},
  {MEMBER(node_queue_bytes_max), positive,
   "Maximum pending bytes proposed on this node. At least `proposal_queue_bytes_max`."},
  {MEMBER(inflight_messages_max),
   {1, 65'536},
   "Maximum unacknowledged appends or snapshot chunks per peer and partition."},
  {MEMBER(inflight_bytes_max), positive,
   "Maximum unacknowledged bytes per peer and partition. At least `append_bytes_max`."},
  {MEMBER(append_bytes_max), {1, message_bytes_max}, "Maximum bytes of entries in one append."},
  {MEMBER(log_cache_bytes_max), positive,
   "Entry cache size per partition, for a slow state machine or follower. Up to 32 unapplied entries may take five "
   "times as much."},
  {MEMBER(apply_bytes_max), positive, "Maximum bytes of entries in one message to the state machine."},
  {MEMBER(link_window_bytes), positive,
   "Maximum bytes in flight per peer. At least `payload_bytes_max`, `append_bytes_max` and `snapshot_chunk_bytes`."},
  {MEMBER(slow_operation_log), timespan, "Threshold for logging a proposal as slow, at most once per 10 s."},
};

constexpr setting_info storage[] = {
  {MEMBER(wal_writers), {1, 64}, "Number of threads that write the log. Each syncs independently."},
  {MEMBER(wal_readers), {1, 64}, "Number of threads that read the log."},
  {MEMBER(wal_group_partitions_max), partition_count, "Maximum partitions in one group commit."},
  {MEMBER(wal_group_linger),
   {0, 1000},
   "How long a group commit waits for more partitions, if syncs are expensive. Must be below `disk_stall_timeout`."},
  {MEMBER(wal_queue_entries_max), positive,
   "Maximum entries queued for the disk per partition. A leader sends a peer no more than this without an "
   "acknowledgement."},
  {MEMBER(wal_queue_bytes_max), positive, "Maximum bytes queued for the disk per partition."},
  {MEMBER(wal_node_queue_entries_max), positive,
   "Maximum entries queued for the disk per node. Above it, only partitions without pending writes accept entries."},
  {MEMBER(wal_node_queue_bytes_max), positive, "Maximum bytes queued for the disk per node."},
  {MEMBER(disk_stall_timeout), timespan,
   "Write latency at which a leader transfers leadership to a faster voter. The node may lead again after three "
   "writes within a quarter of this time, or after ten times this time without a slow write. Idle partitions "
   "issue such writes automatically."},
  {MEMBER(machine_stall_timeout), timespan,
   "Time without a response to entries or queries after which a state machine counts as stalled. A leader then "
   "transfers leadership to a responsive node, and leads again only after catching up. Also limits each read of the "
   "log or the store."},
  {MEMBER(slow_wal_log), timespan, "Threshold for logging a WAL write or read as slow."},
};

constexpr setting_info compaction[] = {
  {MEMBER(compact_every_operations), any,
   "Committed entries between compactions of a partition's log. 0 disables compaction."},
  {MEMBER(compact_every_bytes), positive, "Committed bytes between compactions. The first limit reached applies."},
  {MEMBER(max_entries_per_compaction), positive_u32, "Maximum entries removed per compaction step."},
  {MEMBER(log_tail_bytes_max), any,
   "Maximum log bytes that a partition retains for lagging followers. A follower further behind gets a snapshot. 0 "
   "retains none."},
  {MEMBER(node_tail_bytes_max), any, "Maximum log bytes retained for lagging followers per node."},
  {MEMBER(log_tail_grace), timespan, "How long a leader retains entries for an unresponsive follower."},
  {MEMBER(history_bytes_max), any,
   "Recent log bytes that a partition retains so feeds can resume, unless disk space is low. The source of a merge "
   "then also stays for a minute. 0 retains none."},
  {MEMBER(node_history_bytes_max), any, "Maximum log bytes retained for feeds per node."},
  {MEMBER(snapshot_sessions_max), {1, 1024}, "Maximum snapshots that a node sends at a time. Further ones wait."},
  {MEMBER(snapshot_chunk_bytes),
   {1, message_bytes_max},
   "Maximum snapshot chunk size. Splits and merges use chunks four times as large, up to 1 MiB."},
  {MEMBER(snapshot_bytes_per_second), any, "Rate limit on all snapshots that a node sends. 0 is unlimited."},
  {MEMBER(snapshot_step_timeout), timespan,
   "Time without progress after which a snapshot transfer is abandoned. A leader also keeps its leadership for this "
   "long while one export blocks its state machine."},
};

constexpr setting_info secrets[] = {
  {MEMBER(security.shared_secret), any, "The secret itself, instead of `shared_secret_file`."},
  {MEMBER(security.shared_secret_variable), any,
   "Name of the environment variable with the secret, instead of `shared_secret_file`."},
  {MEMBER(security.accepted_secret), any, "Second secret that is accepted during a rotation."},
  {MEMBER(security.accepted_secret_file), any, "File whose first line is the `accepted_secret`."},
  {MEMBER(security.client_secret), any, "The client secret itself, instead of `client_secret_file`."},
  {MEMBER(security.accepted_client_secret), any, "Second client secret that is accepted during a rotation."},
  {MEMBER(security.accepted_client_secret_file), any, "File whose first line is the `accepted_client_secret`."},
  {MEMBER(security.private_key_password_file), any,
   "File whose first line is the private key's password, if it has one."},
  {MEMBER(security.private_key_password), any, "The password itself, instead of `private_key_password_file`."},
  {MEMBER(security.pinned_certificates), any,
   "Hex SHA-256 digests of the only accepted certificates. Replaces the CAs."},
  {MEMBER(security.allow_insecure_certificate_validation), any,
   "Accept any server certificate. For development only; not allowed with `mutual_tls`."},
};

} // namespace rows

constexpr setting_group groups[] = {
  {"This node", rows::node},
  {"Cluster", rows::cluster},
  {"Timing and limits", rows::limits},
  {"Security", rows::security},
  {"Advanced: elections", rows::elections},
  {"Advanced: failure detection and members", rows::members},
  {"Advanced: balance, splits and merges", rows::balance},
  {"Advanced: proposals and replication", rows::replication},
  {"Advanced: storage", rows::storage},
  {"Advanced: compaction and snapshots", rows::compaction},
  {"Advanced: security", rows::secrets},
};

#undef MEMBER

// -- formatting -------------------------------------------------------------------------------------------------------

std::string quoted(const std::string& x) {
  return "\"" + x + "\"";
}

bool is_size(const setting_info& x) {
  return x.name.contains("bytes");
}

struct description {
  std::uint64_t amount = 0; ///< Checked against the limits. For a named value, its index.
  std::string value;
  std::string accepted;
};

description describe(const raft_config& config, const setting_info& x) {
  const auto& limits = x.limits;
  auto number_text = [&x](std::uint64_t number) { return is_size(x) ? size_text(number) : std::to_string(number); };
  auto time_text = [](std::uint64_t number) { return duration_text(milliseconds{static_cast<std::int64_t>(number)}); };
  auto range = [&](const auto& text) {
    return limits.high == 0 ? (is_size(x) ? "a size from " : "a number from ") + text(limits.low)
                            : text(limits.low) + " to " + text(limits.high);
  };
  auto describe_value = [&]<class T>(const T* value) -> description {
    if constexpr (std::is_same_v<T, bool>)
      return {0, *value ? "true" : "false", "true or false"};
    else if constexpr (std::is_same_v<T, std::optional<bool>>)
      return {0, !*value ? "unset" : **value ? "true" : "false", "true or false"};
    else if constexpr (std::is_same_v<T, std::vector<std::string>>)
      return {0, std::to_string(value->size()) + " strings", "a list of strings"};
    else if constexpr (std::is_enum_v<T>)
      return {0, std::string{limits.names[static_cast<std::size_t>(*value)]}, join_as_prose(limits.names, " or ")};
    else if constexpr (std::is_same_v<T, milliseconds>) // as an amount, a negative duration is above all limits
      return {static_cast<std::uint64_t>(value->count()), duration_text(*value), range(time_text)};
    else if constexpr (std::is_unsigned_v<T>)
      return {*value, number_text(*value), range(number_text)};
    else if (limits.names.empty())
      return {value->size(), quoted(*value), limits.high == 0 ? "a string" : range(number_text) + " bytes of text"};
    else
      return {
        static_cast<std::uint64_t>(std::ranges::find(limits.names, std::string_view{*value}) - limits.names.begin()),
        quoted(*value), join_as_prose(limits.names, " or ")};
  };
  return std::visit(describe_value, x.member(const_cast<raft_config&>(config))); // the member is only read
}

// -- parsing ----------------------------------------------------------------------------------------------------------

/// Options whose name differs from their member's. Most are also kommanderctl options.
constexpr std::pair<std::string_view, std::string_view> shorter_options[] = {
  {"security.mode", "auth-mode"},
  {"security.certificate_file", "certificate"},
  {"security.private_key_file", "private-key"},
  {"security.pinned_certificates", "pinned-certificate"},
};

/// Option names used by the original's server, and two in their style.
constexpr std::pair<std::string_view, std::string_view> original_options[] = {
  {"node_name", "raft-nodename"},
  {"node_id", "raft-nodeid"},
  {"host", "raft-host"},
  {"port", "raft-port"},
  {"initial_members", "initial-cluster"},
  {"initial_partitions", "initial-cluster-partitions"},
  {"security.mode", "node-auth-mode"},
  {"security.shared_secret", "node-shared-secret"},
  {"security.shared_secret_file", "node-shared-secret-file"},
  {"security.accepted_secret_file", "node-accepted-secret-file"},
};

std::string dashed(std::string_view name) {
  std::string result{name};
  std::ranges::replace(result, '_', '-');
  return result;
}

/// Returns the same string for "mutual_tls", "mutual-tls" and the original's "MutualTls".
std::string normalize_name(std::string_view name) {
  std::string result;
  for (unsigned char c : name)
    if (c != '-' && c != '_')
      result += static_cast<char>(std::tolower(c));
  return result;
}

/// Returns the items of "a, b". Brackets and quotes, as in CAF's lists, are ignored.
std::vector<std::string> split_list(std::string_view text) {
  std::vector<std::string> items(1);
  for (auto c : text)
    if (c == ',')
      items.emplace_back();
    else if (!std::string_view{"[]\" \t"}.contains(c))
      items.back() += c;
  return items;
}

/// Returns false if `text` cannot be parsed as the member's type.
template <class T>
bool read_member(T& to, const setting_info& x, std::string_view text) {
  if constexpr (std::is_same_v<T, bool> || std::is_same_v<T, std::optional<bool>>) {
    auto is = [text](const std::string& word) { return text.size() == word.size() && normalize_name(text) == word; };
    to = is("true");
    return is("true") || is("false");
  } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
    to = split_list(text);
    return std::ranges::none_of(to, [](const std::string& item) { return item.empty(); });
  } else if constexpr (std::is_enum_v<T>) {
    auto found = std::ranges::find(x.limits.names, normalize_name(text), normalize_name);
    if (found != x.limits.names.end())
      to = static_cast<T>(found - x.limits.names.begin());
    return found != x.limits.names.end();
  } else if constexpr (std::is_same_v<T, milliseconds>) {
    auto time = parse_duration(text);
    to = time ? *time : to;
    return time.ok();
  } else if constexpr (std::is_unsigned_v<T>) {
    if (is_size(x)) {
      auto size = parse_size(text);
      to = size ? static_cast<T>(*size) : to;
      return size.ok();
    }
    auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), to);
    return error == std::errc{} && end == text.data() + text.size();
  } else {
    to = text;
    return true;
  }
}

// -- rules ------------------------------------------------------------------------------------------------------------

/// First violated rule, if any.
using rule_violation = std::optional<failure>;

failure invalid_setting(std::string_view setting, const std::string& value, const std::string& rule) {
  return invalid_argument(std::string{setting} + " is " + value + ", but " + rule);
}

rule_violation check_limits(const raft_config& config, const setting_info& x) {
  auto found = describe(config, x);
  auto high = x.limits.names.empty() ? x.limits.high : x.limits.names.size() - 1;
  if (found.amount >= x.limits.low && (high == 0 || found.amount <= high))
    return std::nullopt;
  return invalid_setting(x.name, found.value, "must be " + found.accepted);
}

/// Two settings, of which the first must be below the second.
struct order {
  std::string_view low;
  std::string_view high;
  bool may_be_equal = true;
};

constexpr order orders[] = {
  {"heartbeat_interval", "start_election_timeout", false},
  {"check_leader_interval", "start_election_timeout", false},
  {"start_election_timeout", "end_election_timeout"},
  {"ping_timeout", "ping_interval", false},
  {"ping_interval", "suspicion_timeout"},
  {"payload_bytes_max", "proposal_queue_bytes_max"},
  {"proposal_queue_entries_max", "node_queue_entries_max"},
  {"proposal_queue_bytes_max", "node_queue_bytes_max"},
  {"append_bytes_max", "inflight_bytes_max"},
  {"append_bytes_max", "link_window_bytes"},
  {"payload_bytes_max", "link_window_bytes"},
  {"snapshot_chunk_bytes", "link_window_bytes"},
  {"wal_group_linger", "disk_stall_timeout", false},
  {"wal_queue_entries_max", "wal_node_queue_entries_max"},
  {"wal_queue_bytes_max", "wal_node_queue_bytes_max"},
};

rule_violation check_order(const raft_config& config, const order& x) {
  auto low = describe(config, *std::ranges::find(all_settings(), x.low, &setting_info::name));
  auto high = describe(config, *std::ranges::find(all_settings(), x.high, &setting_info::name));
  if (low.amount < high.amount || (x.may_be_equal && low.amount == high.amount))
    return std::nullopt;
  auto relation = std::string{x.may_be_equal ? "must not be above " : "must be below "};
  return invalid_setting(x.low, low.value, relation + std::string{x.high} + ", which is " + high.value);
}

bool has_extra_secrets(const security_config& x) {
  return !(x.accepted_secret + x.accepted_secret_file + x.client_secret + x.client_secret_file
           + x.accepted_client_secret + x.accepted_client_secret_file)
            .empty();
}

bool has_certificates(const security_config& x) {
  return !x.certificate_file.empty() || !x.ca_file.empty() || !x.pinned_certificates.empty();
}

rule_violation check_other_rules(const raft_config& config) {
  const auto& x = config.security;
  auto with_secret = x.mode == auth_mode::shared_secret;
  auto with_certificates = x.mode == auth_mode::mutual_tls;
  auto is_exposed = is_numeric_address(config.host) && !is_loopback(config.host); // host names: checked when resolved
  auto needs_tls = with_certificates || x.require_tls.value_or(with_secret && is_exposed);
  auto secrets =
    int{!x.shared_secret.empty()} + int{!x.shared_secret_file.empty()} + int{!x.shared_secret_variable.empty()};
  const std::tuple<bool, std::string, std::string, std::string> rules[] = {
    {!is_host(config.host), "host", quoted(config.host),
     "must be an IPv4 or IPv6 address or a host name, without brackets and port"},
    {!config.advertised_host.empty()
       && (!is_host(config.advertised_host) || is_wildcard_address(config.advertised_host)),
     "advertised_host", quoted(config.advertised_host),
     "must be an address or host name that other nodes can reach, without brackets and port"},
    {config.split_bytes != 0 && config.split_bytes < 65'536, "split_bytes", size_text(config.split_bytes),
     "must be at least 64KiB, or 0 for no automatic splits"},
    {config.port != 0 && config.port == config.client_port, "client_port", std::to_string(config.client_port),
     "must differ from port, which has the same value"},
    {config.http_port != 0 && (config.http_port == config.port || config.http_port == config.client_port), "http_port",
     std::to_string(config.http_port), "must differ from port and client_port"},
    {config.http_port != 0 && with_secret && x.credentials_file.empty(), "security.credentials_file", "empty",
     "http_port needs tokens in this mode: list them in a credentials file"},
    {config.http_port != 0 && is_exposed && x.mode != auth_mode::disabled && x.certificate_file.empty(), "http_port",
     std::to_string(config.http_port),
     "other machines can reach it, so it must use TLS: set certificate_file and private_key_file"},
    {is_exposed && x.mode == auth_mode::disabled && !x.allow_unauthenticated_cluster, "host", quoted(config.host),
     "other machines can reach it, and connections are not authenticated: set security.mode to "
     "shared_secret or mutual_tls, or security.allow_unauthenticated_cluster if only trusted machines reach it"},
    {!with_secret && secrets != 0, "security.mode", with_certificates ? "mutual_tls" : "disabled",
     "a shared secret is set: set the mode shared_secret, or remove the secret"},
    {x.mode == auth_mode::disabled && has_extra_secrets(x), "security.mode", "disabled",
     "a client secret or an accepted secret is set: set the mode shared_secret, or remove the secret"},
    {with_secret && secrets != 1, "security.mode", "shared_secret",
     "this requires exactly one of security.shared_secret, shared_secret_file and shared_secret_variable, and "
       + std::to_string(secrets) + " are set"},
    {with_secret && !x.shared_secret.empty() && x.shared_secret.find_first_not_of(" \t\r\n") == std::string::npos,
     "security.shared_secret", "blank", "must be at least 32 random bytes"},
    {with_secret && !x.accepted_secret.empty() && !x.accepted_secret_file.empty(), "security.accepted_secret", "set",
     "accepted_secret_file is also set: set only one of them"},
    {with_secret && !x.client_secret.empty() && !x.client_secret_file.empty(), "security.client_secret", "set",
     "client_secret_file is also set: set only one of them"},
    {with_secret && !x.client_secret.empty() && x.client_secret == x.shared_secret, "security.client_secret",
     "the shared secret", "clients could then act as nodes: set a different secret"},
    {with_secret && !x.accepted_client_secret.empty() && !x.accepted_client_secret_file.empty(),
     "security.accepted_client_secret", "set", "accepted_client_secret_file is also set: set only one of them"},
    {x.certificate_file.empty() && !x.private_key_file.empty(), "security.certificate_file", "empty",
     "a certificate and its key must be set together"},
    {!x.certificate_file.empty() && x.private_key_file.empty(), "security.private_key_file", "empty",
     "a certificate and its key must be set together"},
    {x.mode == auth_mode::disabled && !x.require_tls.has_value() && has_certificates(x), "security.mode", "disabled",
     "certificates are set, which no connection would use: set the mode mutual_tls, or require_tls"},
    {needs_tls && x.certificate_file.empty(), "security.certificate_file", "empty",
     "the node must use TLS: set certificate_file and private_key_file"
       + std::string{with_secret ? ", or require_tls to false" : ""}},
    {with_certificates && x.require_tls == false, "security.require_tls", "false",
     "mutual_tls always uses TLS: set it to true or leave it unset"},
    {with_certificates && x.allow_insecure_certificate_validation, "security.allow_insecure_certificate_validation",
     "true", "mutual_tls requires valid certificates: set it to false"},
  };
  for (const auto& [is_violated, setting, value, rule] : rules)
    if (is_violated)
      return invalid_setting(setting, value, rule);
  return std::nullopt;
}

} // namespace

std::string_view to_string(access_level x) noexcept {
  constexpr std::string_view names[] = {"none", "monitor", "read", "write", "administer"};
  auto number = static_cast<std::size_t>(x);
  return number < std::size(names) ? names[number] : "invalid";
}

failure_or<done> check_actor_patterns(const std::vector<std::string>& patterns) {
  if (patterns.size() > actor_patterns_max)
    return invalid_argument("the credential has " + std::to_string(patterns.size())
                            + " actor patterns, but the maximum is " + std::to_string(actor_patterns_max)
                            + ": use common prefixes, or several credentials");
  for (const auto& each : patterns) {
    auto slash = each.find('/'), star = each.find('*');
    if (std::ranges::any_of(each, [](unsigned char c) { return c <= ' '; }))
      return invalid_argument(
        "an actor pattern has a space or a control character: end it with * before that character");
    if (each.empty() || slash == 0 || each.ends_with('/')
        || (star != each.npos && (star < slash || star + 1 != each.size())))
      return invalid_argument("the actor pattern \"" + each + "\" is invalid: write TYPE, TYPE/NAME or TYPE/PREFIX*");
  }
  return done{};
}

bool caller::may_use(std::string_view key) const noexcept {
  return !is_limited() || std::ranges::any_of(prefixes, [&](const auto& each) { return key.starts_with(each); });
}

bool caller::may_use_actor(std::string_view type, std::string_view actor_name) const {
  auto matches = [&](std::string_view pattern) {
    auto slash = pattern.find('/');
    auto names = slash == pattern.npos ? "*" : pattern.substr(slash + 1);
    return pattern.substr(0, slash) == type
           && (names.ends_with('*') ? actor_name.starts_with(names.substr(0, names.size() - 1)) : actor_name == names);
  };
  return !is_limited() || std::ranges::any_of(actors, matches);
}

std::span<const setting_group> setting_groups() {
  return groups;
}

std::span<const setting_info> all_settings() {
  static const auto all = [] {
    std::vector<setting_info> result;
    for (const auto& group : groups)
      result.insert(result.end(), group.settings.begin(), group.settings.end());
    return result;
  }();
  return all;
}

const setting_info* find_setting(std::string_view option) {
  auto normalized = dashed(option);
  for (const auto& x : all_settings()) {
    auto is_original = std::ranges::contains(original_options, std::pair{x.name, std::string_view{normalized}});
    auto is_member = normalized != "mode" && normalized == dashed(x.name.substr(x.name.find('.') + 1));
    if (is_original || is_member || normalized == x.option())
      return &x;
  }
  return nullptr;
}

std::string setting_info::option() const {
  for (const auto& [setting, shorter] : shorter_options)
    if (setting == name)
      return std::string{shorter};
  return dashed(name.substr(name.find('.') + 1));
}

bool setting_info::is_path() const {
  return name.ends_with("_file") || name.ends_with("_dir");
}

bool setting_info::is_secret() const {
  return name.ends_with("_secret") || name.ends_with("_password");
}

failure_or<done> setting_info::assign(raft_config& config, std::string_view input) const {
  auto to = member(config);
  auto parsed = std::visit([&](auto* value) { return read_member(*value, *this, input); }, to);
  if (parsed && !check_limits(config, *this))
    return done{};
  const auto* example = parsed                                      ? ""
                        : std::holds_alternative<milliseconds*>(to) ? ". Write it with a unit, like 500ms, 5s or 2min"
                        : is_size(*this)                            ? ". Write it like 64KiB, 256MiB or 2GiB"
                                                                    : "";
  return invalid_argument("is " + (is_secret() ? "(hidden)" : quoted(std::string{input})) + ", but must be "
                          + accepted() + example);
}

std::string setting_info::accepted() const {
  return describe({}, *this).accepted;
}

std::string setting_info::value(const raft_config& config) const {
  return describe(config, *this).value;
}

raft_config raft_config::quick() {
  using std::chrono::milliseconds;
  raft_config config;
  config.heartbeat_interval = milliseconds{50};
  config.check_leader_interval = milliseconds{25};
  config.start_election_timeout = milliseconds{200};
  config.end_election_timeout = milliseconds{400};
  config.ping_interval = milliseconds{100};
  config.ping_timeout = milliseconds{50};
  config.suspicion_timeout = milliseconds{500};
  config.gossip_interval = milliseconds{500};
  return config;
}

failure_or<done> raft_config::validate() const {
  if (!config_error.empty())
    return invalid_argument(config_error);
  for (const auto& x : all_settings())
    if (auto bad = check_limits(*this, x))
      return *std::move(bad);
  for (const auto& x : orders)
    if (auto bad = check_order(*this, x))
      return *std::move(bad);
  if (enable_quiescence) // quiesced partitions notice a dead leader only by pings
    if (auto bad = check_order(*this, {"ping_interval", "start_election_timeout", false}))
      return *std::move(bad);
  if (auto bad = check_other_rules(*this))
    return *std::move(bad);
  return done{};
}

raft_id raft_config::effective_node_id() const {
  return node_id != 0 ? raft_id{node_id} : derive_node_id(effective_node_name());
}

std::string raft_config::effective_node_name() const {
  if (!node_name.empty())
    return node_name;
  std::array<char, HOST_NAME_MAX + 1> name{};
  if (gethostname(name.data(), name.size() - 1) != 0 || name.front() == '\0')
    return "localhost";
  return name.data();
}

raft_id derive_node_id(const std::string& node_name) {
  auto hash = XXH64(node_name.data(), node_name.size(), 0) & node_number_max;
  return raft_id{hash != 0 ? hash : 1}; // 0 means "no node"
}

bool is_loopback(const std::string& host) {
  in_addr v4{};
  in6_addr v6{};
  if (inet_pton(AF_INET, host.c_str(), &v4) == 1)
    return (ntohl(v4.s_addr) >> 24) == 127;
  return host == "localhost" || (inet_pton(AF_INET6, host.c_str(), &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6));
}

} // namespace kommander
