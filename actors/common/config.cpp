// The table of settings, and the rules for their values.
#include "kommander/config.hpp"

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

/// Limit for the content of one message, which has at most 6 MiB with its headers (see transport_context).
constexpr std::uint64_t message_bytes_max = std::uint64_t{5} << 20;

constexpr std::string_view auth_modes[] = {"disabled", "shared_secret", "mutual_tls"};
constexpr std::string_view log_levels[] = {"trace", "debug", "info", "warn", "error", "critical", "off"};

constexpr setting_limits any{};
constexpr setting_limits positive{1};
constexpr setting_limits counted{1, UINT32_MAX};
constexpr setting_limits partition_count{1, 65'536}; ///< The limit of the partition map.
constexpr setting_limits timespan{1, 86'400'000};    ///< 1 ms to 24 h.

// clang-format off
#define MEMBER(path) #path, [](raft_config& config) -> setting_pointer { return &config.path; }
// clang-format on

/// The settings of each group. A setting in bytes has `bytes` in its name.
namespace rows {

constexpr setting_info node[] = {
  {MEMBER(node_name), {0, 255}, "Name of the node. Empty: the name of the host."},
  {MEMBER(node_id), {0, node_number_max}, "Number of the node. 0: derived from the name."},
  {MEMBER(host), any, "Address or host name at which the node listens."},
  {MEMBER(advertised_host), any,
   "Address or host name at which other nodes reach this one. Empty: `host`. If that is 0.0.0.0: the address in the "
   "list of first members, or that of the network interface towards the other members."},
  {MEMBER(port), {0, 65'535}, "Raft port. 0: any free port."},
  {MEMBER(client_port), {0, 65'535}, "Port for client processes; must differ from `port`. 0: none."},
  {MEMBER(http_port),
   {0, 65'535},
   "Port for the console, metrics, probes and requests in JSON. It must differ from the others. 0: none."},
  {MEMBER(zone),
   {0, zone_bytes_max},
   "Failure domain, for example the rack. Partitions spread their replicas over zones."},
  {MEMBER(data_dir),
   {1, 4096},
   "Data directory, with the log in its folder `log`. The key-value store is in its folder `store`."},
  {MEMBER(log_level), {0, 0, log_levels}, "Minimum level of the log lines."},
};

constexpr setting_info cluster[] = {
  {MEMBER(cluster_id), {1, 64}, "Name of the cluster. Nodes of another cluster are refused."},
  {MEMBER(initial_members), any, "All first members of a new cluster: name@host:port,... Empty: only this node."},
  {MEMBER(join), any, "Members of an existing cluster that the node joins: name@host:port,..."},
  {MEMBER(read_only), any,
   "True if a node that joins has all entries and answers reads, but never votes or leads. It is fixed at the first "
   "start."},
  {MEMBER(initial_partitions), partition_count,
   "Partitions of a new cluster besides partition 0. The first leader's value applies."},
  {MEMBER(replication_factor),
   {0, members_max},
   "Replicas of each partition of a new cluster. The first leader's value applies. 0: one on every member."},
  {MEMBER(split_bytes), any,
   "Size above which a partition is split by itself: at least 64KiB. Neighbours below a quarter of it are merged. The "
   "value of partition 0's leader applies. 0: never."},
  {MEMBER(dead_member_eviction_grace),
   {0, timespan.high},
   "Time until a dead member is removed, if a majority of the others is alive. When it returns, it joins again. 0: "
   "never."},
};

constexpr setting_info limits[] = {
  {MEMBER(heartbeat_interval), timespan, "Time between two heartbeats of a leader. Below `start_election_timeout`."},
  {MEMBER(start_election_timeout), timespan,
   "Minimum time without a leader before a follower campaigns. A new partition and a single node do not wait."},
  {MEMBER(end_election_timeout), timespan,
   "Maximum of the same time. Each wait is random between the two. One follower per partition stays near the minimum."},
  {MEMBER(proposal_timeout), timespan, "Time after which an uncommitted proposal is answered with `proposal_timeout`."},
  {MEMBER(payload_bytes_max), {1, message_bytes_max}, "Maximum bytes of a payload."},
  {MEMBER(client_connections_max),
   {16, 1'000'000},
   "Maximum connections at `client_port` and `http_port` together. An eighth is reserved for administration, and one "
   "credential gets about two thirds. A low limit of open files lowers it."},
  {MEMBER(disk_reserve_bytes),
   {},
   "Room that stays free on the disks of the log and of the state machine; at most a tenth of each disk. With less "
   "room, proposals get `disk_full`, while reads, compaction and administration continue. 0: no reserve."},
};

constexpr setting_info security[] = {
  {MEMBER(security.mode), {0, 0, auth_modes}, "Authentication of nodes and clients."},
  {MEMBER(security.allow_unauthenticated_cluster), any,
   "True if other machines may connect to a node without authentication."},
  {MEMBER(security.credentials_file), any,
   "File that gives rights to tokens and certificates; a change counts within a second. Empty: with authentication, "
   "callers can write, but not administer."},
  {MEMBER(security.shared_secret_file), any,
   "For mode `shared_secret`: file with the secret in its first line, at least 32 random bytes."},
  {MEMBER(security.client_secret_file), any,
   "File with the secret of clients in its first line. It opens only the client port, and is the shared secret in a "
   "client's settings. Empty: the nodes' secret."},
  {MEMBER(security.require_tls), any,
   "True if connections must use TLS. Unset: with authentication, if other machines can connect."},
  {MEMBER(security.certificate_file), any, "PEM file with the node's certificate and its chain."},
  {MEMBER(security.private_key_file), any, "PEM file with the private key."},
  {MEMBER(security.authorities_file), any, "PEM file with the authorities for certificates of nodes and clients."},
};

constexpr setting_info elections[] = {
  {MEMBER(check_leader_interval), timespan,
   "Maximum time between two checks of the timers. Below `start_election_timeout`."},
  {MEMBER(election_seed), any, "Seed of the random election timeouts. 0: from the operating system."},
  {MEMBER(enable_pre_vote), any, "True if a node asks whether it would win before it begins an election."},
  {MEMBER(enable_check_quorum), any, "True if a leader that hears no majority steps down."},
  {MEMBER(enable_quiescence), any,
   "True if an idle partition stops heartbeats and timers. A request, or a suspected leader, wakes it. Requires "
   "`ping_interval` below `start_election_timeout`."},
  {MEMBER(quiesce_after), timespan, "Idle time before a partition is quiesced."},
};

constexpr setting_info members[] = {
  {MEMBER(ping_interval), timespan, "Time between two pings of the failure detector."},
  {MEMBER(ping_timeout), timespan, "Time without an answer before other nodes also ping it. Below `ping_interval`."},
  {MEMBER(indirect_ping_fanout), {1, 16}, "Number of other nodes that ping a silent node."},
  {MEMBER(suspicion_timeout), timespan,
   "Minimum time before a suspected node is declared dead. Longer in large clusters, and without confirmation by other "
   "nodes. At least `ping_interval`."},
  {MEMBER(gossip_interval), timespan, "Time between two exchanges of the complete membership state."},
  {MEMBER(gossip_fanout), {1, 16}, "Number of nodes in each exchange, and of nodes that receive news at once."},
  {MEMBER(learner_promotion_lag), any, "Maximum entries that a learner may lack in each partition to become a voter."},
  {MEMBER(learner_promotion_stable_window), timespan, "Time for which the learner must stay within that lag."},
  {MEMBER(eviction_voters_min),
   {1, members_max},
   "Minimum voters that remain after such a removal. A dead voter stays until a new node has become a voter."},
  {MEMBER(start_record_interval), timespan,
   "Time between two renewals of the record of this node's start. Other nodes refuse a copy of its disk that is "
   "older."},
  {MEMBER(trust_moved_log), any,
   "True if a moved or copied log takes part without asking the other voters. Safe only for the newest copy, when the "
   "old process has ended."},
  {MEMBER(join_timeout), timespan,
   "Time without progress after which `wait_for_join` is answered with the reason why the node has not joined yet."},
};

constexpr setting_info balance[] = {
  {MEMBER(enable_leader_balancer), any, "True if the cluster spreads leaders over the voters."},
  {MEMBER(leader_balancer_interval), timespan, "Time without changes before a round of moves, and between two rounds."},
  {MEMBER(leader_balancer_moves_max), {1, 1024}, "Maximum leaders that move in a round. Two move at a time."},
  {MEMBER(leader_balancer_cooldown), timespan, "Time for which a moved leader stays."},
  {MEMBER(enable_replica_balancer), any, "True if the cluster spreads replicas over the voters."},
  {MEMBER(replica_balancer_interval), timespan,
   "Time without changes before replicas move for balance. With sizes, automatic splits and earlier moves do not "
   "count."},
  {MEMBER(replica_moves_max), {1, 1024}, "Maximum partitions with moving replicas at a time."},
  {MEMBER(operation_timeout), timespan,
   "Time without progress after which a split or merge is rolled back. The "
   "value of partition 0's leader applies, and a new leader begins again."},
};

constexpr setting_info replication[] = {
  {MEMBER(proposal_queue_entries_max), counted,
   "Maximum uncommitted entries per partition. Further proposals get `proposal_queue_full`."},
  {MEMBER(proposal_queue_bytes_max), positive, "The same limit in bytes. At least `payload_bytes_max`."},
  {MEMBER(undecided_proposals_max), counted,
   "Maximum manual proposals without a decision, per partition. Further ones get `proposal_queue_full`."},
  {MEMBER(undecided_bytes_max),
   {1, std::uint64_t{256} << 20},
   "The same limit in bytes. They are part of each snapshot."},
  {MEMBER(node_queue_entries_max), positive,
   "Maximum unanswered entries proposed on this node. At least `proposal_queue_entries_max`."},
  {MEMBER(node_queue_bytes_max), positive, "The same limit in bytes. At least `proposal_queue_bytes_max`."},
  {MEMBER(inflight_messages_max),
   {1, 65'536},
   "Maximum unacknowledged appends, or parts of a snapshot, per peer and partition."},
  {MEMBER(inflight_bytes_max), positive, "The same limit in bytes. At least `append_bytes_max`."},
  {MEMBER(append_bytes_max), {1, message_bytes_max}, "Maximum bytes of entries in one append."},
  {MEMBER(log_cache_bytes_max), positive,
   "Maximum bytes of entries in memory per partition, for a slow state machine or follower. Up to 32 entries that are "
   "not applied may take five times as much."},
  {MEMBER(apply_bytes_max), positive, "Maximum bytes of entries in one message to the state machine."},
  {MEMBER(link_window_bytes), positive,
   "Maximum bytes in flight per peer. At least `payload_bytes_max`, `append_bytes_max` and `snapshot_chunk_bytes`."},
  {MEMBER(slow_operation_log), timespan, "Duration after which a proposal is logged as slow, at most once in 10 s."},
};

constexpr setting_info storage[] = {
  {MEMBER(wal_writers), {1, 64}, "Number of threads that write the log. Each syncs by itself."},
  {MEMBER(wal_readers), {1, 64}, "Number of threads that read the log."},
  {MEMBER(wal_group_partitions_max), partition_count, "Maximum partitions in one group commit."},
  {MEMBER(wal_group_linger),
   {0, 1000},
   "Time for which a group commit waits for further partitions, if syncs are expensive. Below `disk_stall_timeout`."},
  {MEMBER(wal_queue_entries_max), positive,
   "Maximum entries on their way to the disk, per partition. A follower refuses more until half of the queue is free."},
  {MEMBER(wal_queue_bytes_max), positive, "The same limit in bytes."},
  {MEMBER(wal_node_queue_entries_max), positive,
   "The same limit for all partitions together. Above it, only partitions without open writes accept entries."},
  {MEMBER(wal_node_queue_bytes_max), positive, "The same limit for all partitions in bytes."},
  {MEMBER(disk_stall_timeout), timespan,
   "Duration of a write after which a leader hands over to another node. The node leads again after three writes "
   "within a quarter of this time, or ten times this time after the last slow write. An idle partition makes such "
   "writes by itself."},
  {MEMBER(machine_stall_timeout), timespan,
   "Time without an answer for entries after which a state machine counts as hanging. A leader then hands over to a "
   "node with a state machine that answers, and leads again only after it has caught up."},
  {MEMBER(slow_wal_log), timespan, "Duration after which a write or a read of the log is logged as slow."},
};

constexpr setting_info compaction[] = {
  {MEMBER(compact_every_operations), any,
   "Committed entries between two compactions of a partition's log. 0: logs are never compacted."},
  {MEMBER(compact_every_bytes), positive, "Committed bytes between two compactions. The first limit reached applies."},
  {MEMBER(max_entries_per_compaction), counted, "Maximum entries that one step of a compaction removes."},
  {MEMBER(log_tail_bytes_max), any,
   "Maximum bytes of entries that a partition keeps only because a follower lacks them. A follower that lacks more "
   "gets a snapshot. 0: none."},
  {MEMBER(node_tail_bytes_max), any, "The same limit for all partitions of the node together."},
  {MEMBER(log_tail_grace), timespan,
   "Time for which a leader keeps these entries for a follower that does not answer."},
  {MEMBER(history_bytes_max), any,
   "Bytes of recent entries that a partition keeps for feeds that return, unless the disk is low. The source of a "
   "merge then "
   "also stays for a minute. 0: none."},
  {MEMBER(node_history_bytes_max), any, "The same limit for all partitions of the node together."},
  {MEMBER(snapshot_sessions_max), {1, 1024}, "Maximum snapshots that a node sends at a time. Further ones wait."},
  {MEMBER(snapshot_chunk_bytes),
   {1, message_bytes_max},
   "Maximum bytes of a snapshot in one message. The parts of a split or merge have four times this size, and at most 1 "
   "MiB."},
  {MEMBER(snapshot_bytes_per_second), any, "Maximum rate of all snapshots that a node sends. 0: unlimited."},
  {MEMBER(snapshot_step_timeout), timespan, "Time without progress after which a snapshot transfer is abandoned."},
};

constexpr setting_info secrets[] = {
  {MEMBER(security.shared_secret), any, "The secret itself, instead of `shared_secret_file`."},
  {MEMBER(security.shared_secret_variable), any,
   "Name of the environment variable with the secret, instead of `shared_secret_file`."},
  {MEMBER(security.accepted_secret), any, "Second secret, valid while the first is being replaced."},
  {MEMBER(security.accepted_secret_file), any, "File with that second secret in its first line."},
  {MEMBER(security.client_secret), any, "The secret of clients itself, instead of `client_secret_file`."},
  {MEMBER(security.accepted_client_secret), any, "Second secret of clients, valid while the first is being replaced."},
  {MEMBER(security.accepted_client_secret_file), any, "File with that second secret of clients in its first line."},
  {MEMBER(security.private_key_password_file), any,
   "File with the password of the private key in its first line. Empty: the key has none."},
  {MEMBER(security.private_key_password), any, "The password itself, instead of `private_key_password_file`."},
  {MEMBER(security.pinned_certificates), any,
   "SHA-256 of the only accepted certificates, in hex. Replaces authorities."},
  {MEMBER(security.allow_insecure_certificate_validation), any,
   "True if any server certificate is accepted. For development; not with `mutual_tls`."},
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

// -- settings in words ------------------------------------------------------------------------------------------------

std::string quoted(const std::string& x) {
  return "\"" + x + "\"";
}

/// Joins names: "a, b or c".
std::string listed(std::span<const std::string_view> names) {
  std::string all;
  for (const auto& name : names)
    all += (all.empty() ? "" : &name == &names.back() ? " or " : ", ") + std::string{name};
  return all;
}

bool is_size(const setting_info& x) {
  return x.name.find("bytes") != std::string_view::npos;
}

struct description {
  std::uint64_t amount = 0; ///< The limits apply to it. With names, it is the position among them.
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
      return {0, std::to_string(value->size()) + " texts", "a list of texts"};
    else if constexpr (std::is_enum_v<T>)
      return {0, std::string{limits.names[static_cast<std::size_t>(*value)]}, listed(limits.names)};
    else if constexpr (std::is_same_v<T, milliseconds>) // as an amount, a negative duration is above all limits
      return {static_cast<std::uint64_t>(value->count()), duration_text(*value), range(time_text)};
    else if constexpr (std::is_unsigned_v<T>)
      return {*value, number_text(*value), range(number_text)};
    else if (limits.names.empty())
      return {value->size(), quoted(*value), limits.high == 0 ? "a text" : range(number_text) + " bytes of text"};
    else
      return {
        static_cast<std::uint64_t>(std::ranges::find(limits.names, std::string_view{*value}) - limits.names.begin()),
        quoted(*value), listed(limits.names)};
  };
  return std::visit(describe_value, x.member(const_cast<raft_config&>(config))); // the member is only read
}

// -- settings from words ----------------------------------------------------------------------------------------------

/// Options that are not the name of their member. Most are also options of kommanderctl.
constexpr std::pair<std::string_view, std::string_view> shorter_options[] = {
  {"security.mode", "auth-mode"},
  {"security.certificate_file", "certificate"},
  {"security.private_key_file", "private-key"},
  {"security.authorities_file", "authorities"},
  {"security.pinned_certificates", "pinned-certificate"},
};

/// Names that the original's server has for settings, and two in their style.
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

/// Returns the same text for "mutual_tls", "mutual-tls" and the original's "MutualTls".
std::string letters_of(std::string_view name) {
  std::string result;
  for (unsigned char c : name)
    if (c != '-' && c != '_')
      result += static_cast<char>(std::tolower(c));
  return result;
}

/// Returns the items of "a, b". Brackets and quotes, as in CAF's lists, are ignored.
std::vector<std::string> items_of(std::string_view text) {
  std::vector<std::string> items(1);
  for (auto c : text)
    if (c == ',')
      items.emplace_back();
    else if (std::string_view{"[]\" \t"}.find(c) == std::string_view::npos)
      items.back() += c;
  return items;
}

/// Returns false if `text` is no value of the member's type.
template <class T>
bool read_member(T& to, const setting_info& x, std::string_view text) {
  if constexpr (std::is_same_v<T, bool> || std::is_same_v<T, std::optional<bool>>) {
    to = text == "true";
    return text == "true" || text == "false";
  } else if constexpr (std::is_same_v<T, std::vector<std::string>>) {
    to = items_of(text);
    return std::ranges::none_of(to, [](const std::string& item) { return item.empty(); });
  } else if constexpr (std::is_enum_v<T>) {
    auto found = std::ranges::find(x.limits.names, letters_of(text), letters_of);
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
using objection = std::optional<failure>;

failure broken(std::string_view setting, const std::string& value, const std::string& rule) {
  return invalid_argument(std::string{setting} + " is " + value + ", but " + rule);
}

objection check_limits(const raft_config& config, const setting_info& x) {
  auto found = describe(config, x);
  auto high = x.limits.names.empty() ? x.limits.high : x.limits.names.size() - 1;
  if (found.amount >= x.limits.low && (high == 0 || found.amount <= high))
    return std::nullopt;
  return broken(x.name, found.value, "must be " + found.accepted);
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

objection check_order(const raft_config& config, const order& x) {
  auto low = describe(config, *std::ranges::find(all_settings(), x.low, &setting_info::name));
  auto high = describe(config, *std::ranges::find(all_settings(), x.high, &setting_info::name));
  if (low.amount < high.amount || (x.may_be_equal && low.amount == high.amount))
    return std::nullopt;
  auto relation = std::string{x.may_be_equal ? "must not be above " : "must be below "};
  return broken(x.low, low.value, relation + std::string{x.high} + ", which is " + high.value);
}

bool has_further_secrets(const security_config& x) {
  return !(x.accepted_secret + x.accepted_secret_file + x.client_secret + x.client_secret_file
           + x.accepted_client_secret + x.accepted_client_secret_file)
            .empty();
}

bool has_certificates(const security_config& x) {
  return !x.certificate_file.empty() || !x.authorities_file.empty() || !x.pinned_certificates.empty();
}

objection check_other_rules(const raft_config& config) {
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
    {!config.advertised_host.empty() && (!is_host(config.advertised_host) || is_every_address(config.advertised_host)),
     "advertised_host", quoted(config.advertised_host),
     "must be an address or host name that other nodes can reach, without brackets and port"},
    {config.split_bytes != 0 && config.split_bytes < 65'536, "split_bytes", size_text(config.split_bytes),
     "must be at least 64KiB, or 0 for no automatic splits"},
    {config.port != 0 && config.port == config.client_port, "client_port", std::to_string(config.client_port),
     "must differ from port, which has the same value"},
    {config.http_port != 0 && (config.http_port == config.port || config.http_port == config.client_port), "http_port",
     std::to_string(config.http_port), "must differ from port and client_port"},
    {config.http_port != 0 && with_secret && x.credentials_file.empty(), "security.credentials_file", "empty",
     "http_port needs tokens in this mode: list them in a file of credentials"},
    {config.http_port != 0 && is_exposed && x.mode != auth_mode::disabled && x.certificate_file.empty(), "http_port",
     std::to_string(config.http_port),
     "other machines can reach it, so it must use TLS: set certificate_file and private_key_file"},
    {is_exposed && x.mode == auth_mode::disabled && !x.allow_unauthenticated_cluster, "host", quoted(config.host),
     "other machines can reach it, and connections are not authenticated: set security.mode to "
     "shared_secret or mutual_tls, or security.allow_unauthenticated_cluster if only trusted machines reach it"},
    {!with_secret && secrets != 0, "security.mode", with_certificates ? "mutual_tls" : "disabled",
     "a shared secret is set: set the mode shared_secret, or remove the secret"},
    {x.mode == auth_mode::disabled && has_further_secrets(x), "security.mode", "disabled",
     "a secret of clients or an accepted secret is set: set the mode shared_secret, or remove the secret"},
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
  for (const auto& [is_broken, setting, value, rule] : rules)
    if (is_broken)
      return broken(setting, value, rule);
  return std::nullopt;
}

} // namespace

std::string_view to_string(access_right x) noexcept {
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
  auto wanted = dashed(option);
  for (const auto& x : all_settings()) {
    auto is_original = std::ranges::count(original_options, std::pair{x.name, std::string_view{wanted}}) > 0;
    auto is_member = wanted != "mode" && wanted == dashed(x.name.substr(x.name.find('.') + 1));
    if (is_original || is_member || wanted == x.option())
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

failure_or<done> setting_info::assign(raft_config& config, std::string_view given) const {
  auto to = member(config);
  auto is_read = std::visit([&](auto* value) { return read_member(*value, *this, given); }, to);
  if (is_read && !check_limits(config, *this))
    return done{};
  const auto* example = is_read                                     ? ""
                        : std::holds_alternative<milliseconds*>(to) ? ". Write it like 500ms, 5s or 2min"
                        : is_size(*this)                            ? ". Write it like 64KiB, 256MiB or 2GiB"
                                                                    : "";
  return invalid_argument("is " + (is_secret() ? "(hidden)" : quoted(std::string{given})) + ", but must be "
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
  if (!refused_setting.empty())
    return invalid_argument(refused_setting);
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
