/// Starting a node in a CAF application, node discovery, client access, and recovery from permanent quorum loss.
#pragma once

#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <variant>
#include <vector>

#include "kommander/config.hpp"
#include "kommander/http.hpp"
#include "kommander/messages.hpp"
#include "kommander/state_machine.hpp"
#include "kommander/status.hpp"
#include "kommander/transport.hpp"
#include "kommander/wal.hpp"

struct ssl_ctx_st; // OpenSSL's SSL_CTX

namespace kommander {

/// Prepares a CAF configuration for running nodes. Registers the message types, configures the scheduler and the
/// middleman's node ids, and exposes each setting of `raft` as `--kommander.<name>`. `--kommander.config=FILE` loads
/// settings from a file in the kommander-server format. An unknown or invalid setting makes `raft_config::validate` and
/// `spawn_raft` fail.
///
/// Call it in your configuration's constructor, after any `load<caf::io::middleman>()`. `raft` must outlive `config`.
void setup(caf::actor_system_config& config, raft_config& raft);

/// Prepares a configuration without adding options, for clients and for programs that fill in `raft_config` themselves.
void setup(caf::actor_system_config& config);

/// A ready-made configuration that loads the middleman and calls `setup`. Derive from it to add options.
struct application_config : caf::actor_system_config {
  application_config();

  raft_config raft; ///< Each setting is an option, for example `--kommander.node-name=n1`.
};

// -- discovery ----------------------------------------------------------------------------------------------------

/// Addresses for a node's first start. With an empty log, the node either bootstraps a new cluster as an initial member
/// or joins an existing one. On later starts, the log defines the membership and only the addresses are used.
struct static_discovery {
  /// The initial members, which must all start with the same list. With `join`, members of the existing cluster.
  std::vector<node_info> members;            ///< A node that lists only itself admits no other by default.
  bool join = false;                         ///< True if a node with an empty log joins an existing cluster.
  std::map<raft_id, std::string> names = {}; ///< Node names for logging. Defaults to those in `members`.
  /// Lets a node that lists only itself admit others, without a restart. Set it only if the program never starts that node
  /// again with an empty log and without `join`, as in a test: such a start would begin a second cluster.
  bool bootstraps_once = false;
};

/// A potential member found by discovery. Only the replicated log decides which nodes are members and vote.
struct contact {
  raft_id id;       ///< Node id, or 0 if unknown.
  endpoint address; ///< Address of its Raft port.

  auto operator<=>(const contact&) const = default;
};

/// Maximum number of contacts that a discovery reports. It keeps the ones that sort first.
inline constexpr std::size_t contacts_max = 256;

/// Information about the node that uses a discovery.
struct discovery_context {
  std::string cluster_id; ///< Cluster name. Nodes of other clusters are ignored.
  node_info self;         ///< This node's advertised address. Never reported as a contact.
  /// Receives the full contact list, sorted and deduplicated, whenever it changes; it starts out empty. Calls are
  /// serialized and come from a discovery thread or the thread that changed the list. Must not block or call back into
  /// the discovery.
  std::function<void(std::vector<contact>)> found;
};

/// Packet statistics of a discovery.
struct discovery_counters {
  std::uint64_t packets = 0;   ///< All received packets, including those below.
  std::uint64_t malformed = 0; ///< Corrupt, too long, or from another version or program.
  std::uint64_t foreign = 0;   ///< From another cluster, or signed with another key.
  std::uint64_t failures = 0;  ///< Failed look-ups, and packets that could not be sent.
};

/// Interface for finding a node's contacts; applications may implement their own. Any thread may call it, but `start`
/// and `stop` must not run concurrently. Stop or destroy a discovery before its actor system.
class discovery {
public:
  virtual ~discovery() = default;

  /// Starts searching without waiting for the network. Fails on an invalid setting or an operating system error.
  virtual failure_or<done> start(caf::actor_system& system, discovery_context context) = 0;

  /// Stops searching. `found` is never called after this returns; background work winds down on its own.
  virtual void stop() = 0;

  /// Returns the counters since `start`. The default implementation returns zeros.
  [[nodiscard]] virtual discovery_counters counters() const {
    return {};
  }
};

/// Shared handle of a discovery, for `raft_parts::discovery`.
using discovery_ptr = std::shared_ptr<discovery>;

/// Returns a discovery that reports the members of `fixed` once, when it starts.
discovery_ptr make_discovery(static_discovery fixed);

/// A discovery whose contacts the application supplies.
class dynamic_discovery final : public discovery {
public:
  dynamic_discovery();
  ~dynamic_discovery() override;

  /// Replaces the contacts. May be called from any thread at any time. Contacts set before `start` are kept, those set
  /// after `stop` are ignored.
  void set(std::vector<contact> contacts);

  failure_or<done> start(caf::actor_system& system, discovery_context context) override;
  void stop() override;

private:
  class implementation;
  std::shared_ptr<implementation> implementation_;
};

/// Options of `multicast_discovery`.
struct multicast_options {
  std::string group = "239.0.0.222";        ///< Multicast address, 224.0.0.0 to 239.255.255.255.
  std::uint16_t port = 19790;               ///< UDP port, shared by all nodes on a machine.
  std::string interface;                    ///< Network interface such as "eth0", or empty for all active ones.
  std::chrono::milliseconds interval{5000}; ///< Announcement interval, 50 ms to 1 h, with 25 % jitter.
  std::uint32_t forget_after = 4;           ///< Intervals without a packet before a node is dropped, 2 to 1000.
  std::uint32_t hops = 1;                   ///< Packet TTL, 1 to 255: the number of routers to cross, plus 1.
  std::string key;                          ///< Optional secret shared by all nodes, up to 1024 bytes.
};

/// Returns a UDP multicast discovery. Packets are authenticated with the cluster name and `key`; others are counted and
/// ignored. This is not a security mechanism: the name is not secret, and packets can be replayed. A node listening on
/// 0.0.0.0 is found at its packets' source address. A node on a loopback address is found only on its own machine, and
/// not through another `interface`.
discovery_ptr multicast_discovery(multicast_options options = {});

/// Options of `dns_discovery`.
struct dns_options {
  std::string name;                         ///< Host name. All its IPv4 and IPv6 addresses are contacts.
  std::uint16_t port = 0;                   ///< Raft port at each address.
  std::chrono::milliseconds refresh{30000}; ///< Lookup interval, 50 ms to 24 h; shorter after a failure.
};

/// Returns a DNS discovery. Pass the node's transport as `net` so that it can ask each address for its id until one
/// arrives; otherwise contacts have no id and nodes ignore them. A name that does not exist or has no addresses yields
/// no contacts, while a failed lookup keeps the previous ones. A blocked lookup delays actor system shutdown until the
/// resolver times out, after about ten seconds.
discovery_ptr dns_discovery(dns_options options, transport_ptr net = {});

// -- nodes --------------------------------------------------------------------------------------------------------

/// A client port request, as presented to a `key_confinement`.
struct confined_request {
  /// Where the payload comes from.
  enum class use : std::uint8_t {
    proposal,    ///< One payload of a `propose` or `propose_batch`.
    query,       ///< The payload of a `query`.
    worker,      ///< The payload of a `worker_request`.
    entry,       ///< An applied entry for a feed, which skips it if the check fails. It cannot be rewritten.
    feed,        ///< A feed's request for entries; no payload. Only with `key_confinement::is_exclusive`.
    session_end, ///< A `close_session`; no payload. Only with `key_confinement::is_exclusive`.
  };

  use kind = use::proposal; ///< Origin of `payload`.
  std::string_view type;    ///< Entry type or worker name. Empty for a query.
  bytes payload;            ///< Application-defined content.
};

/// Authorization hook that confines a caller with `prefixes` to its keys; only the application knows which keys a
/// payload touches. Returns the payload to pass on, usually unchanged, or fails with `unauthorized`. It runs
/// concurrently on shared actor threads and must not block. An exception counts as a failure.
class key_confinement : public std::function<failure_or<bytes>(const caller& sender, const confined_request& request)> {
public:
  key_confinement() = default; ///< No check.

  /// Wraps a check and sets `is_exclusive`.
  template <std::invocable<const caller&, const confined_request&> Check>
  key_confinement(Check check, bool exclusive = false) // NOLINT: implicit on purpose
    : function{std::move(check)},
      is_exclusive{exclusive} {}

  /// True if the node is a service with a private log (docs/operations/permissions.md). The check then covers every credential and
  /// should accept only the service's own requests. Everything else requires `administer`, including manual proposals,
  /// partition 0 and the log's HTTP routes. Worker requests arrive with just `read`, so check `sender.permission`.
  bool is_exclusive = false;

  /// Optional, with `is_exclusive`. Rewrites the payloads of an administrator with a `caller::key_owner`, to whom the check
  /// does not apply. If it fails, the request passes unchanged.
  failure_or<bytes> (*rewrite_for_administrator)(const caller& sender, const confined_request& request) = nullptr;

  /// Optional. Removes from the result of a worker request what a caller without the grant `inspect` must not see.
  void (*redact)(const worker_request& request, worker_result& result) = nullptr;

  /// Selects worker requests that wait for an event and have a small response. The client port reserves no memory while they wait.
  bool (*is_long_poll)(const worker_request& request) noexcept = nullptr;
};

/// Describes a client port worker request for the audit log, or returns an empty string to skip it. It runs
/// concurrently on shared actor threads and must not block. If it throws, the audit line shows the worker's name.
using worker_audit = std::function<std::string(const worker_request& request)>;

/// The pluggable components of a node.
struct raft_parts {
  wal_factory wal;                 ///< Write-ahead log, e.g. `rocksdb_wal(path)`.
  transport_ptr transport;         ///< Transport between nodes, e.g. `middleman_transport()`.
  static_discovery bootstrap = {}; ///< Initial members. With neither these nor `discovery`, a one-node cluster.
  /// Optionally finds contacts while the node runs. A node with an empty log and an empty `bootstrap` waits until it
  /// can join an existing cluster through them. It never forms a new cluster; list the initial members in `bootstrap`
  /// for that. Contacts without an id are ignored.
  discovery_ptr discovery = {};
  std::vector<event_listener> listeners = {}; ///< Subscribed before the node starts, so they miss no event.
  std::vector<http_route> http_routes = {};   ///< Application routes. Ignored unless `http_port` is set.
  /// Optional source of application metrics and problems (docs/reference/metrics.md). The node calls it on a
  /// dedicated thread every 5 s and for status, metrics and diagnosis requests, and releases it on stopping. Throwing,
  /// or taking more than 1 s, raises a finding.
  std::function<application_report()> report = {};
  key_confinement confine = {};   ///< Without it, prefix-limited credentials cannot read or write on the client port.
  worker_audit audit_worker = {}; ///< Without it, worker requests are not audited.
  /// The clocks that drive the log clock (docs/reference/time.md). Defaults to those of the operating system. The test
  /// kit simulates them.
  clock_source clocks = {};
  /// Further functions like `report`, such as that of durable actors. Each has its own thread, so one that blocks hides
  /// no other. Their results precede that of `report`.
  std::vector<std::function<application_report()>> component_reports = {};
  /// Optional. Lets work in progress finish before a planned stop. The node keeps serving, and calls it on every tick with
  /// the time since the `stop`, until it returns true or `drain_timeout` has passed. It must not block. Throwing counts as true.
  std::function<bool(std::chrono::milliseconds elapsed)> drain = {};
  std::chrono::milliseconds drain_timeout{0}; ///< Limit on that wait. With 0, the node does not wait.
  /// Whether the cluster records the order of the program's `KOMMANDER_FIELDS`, and rejects a release that changes it.
  /// Durable actors clear it, because their schema covers that.
  bool checks_field_orders = true;
};

/// Starts a node whose `machine` receives the committed entries of all partitions. The log and port are open on return.
/// An error names the offending setting, data directory or port, and never ends the process.
///
/// The node stops on a `stop` request, on an exit message, or when its last handle is dropped. A client port holds a
/// handle, so a node with `client_port` must be stopped explicitly.
failure_or<raft_actor> spawn_raft(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  machine_handle machine);

/// Like the overload above, but with a separate state machine per partition.
failure_or<raft_actor> spawn_raft(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  state_machine_factory machines);

/// Returns a log in `log_directory_of(data_dir)`, the TCP transport, and the members from `initial_members` or `join`.
/// Fills in `host` and `port` from the node's own member entry unless they are already set. Opens nothing. Fails if a
/// setting is invalid.
failure_or<raft_parts> default_parts(raft_config& config);

/// Starts a node with `default_parts`. `listeners`, for example from `listen`, are subscribed before the node starts.
failure_or<raft_actor> spawn_raft(caf::actor_system& system, raft_config config, machine_handle machine,
                                  std::vector<event_listener> listeners = {});

// -- clients ------------------------------------------------------------------------------------------------------

/// Abuse limits of a client port. Connections and memory are limited per node (docs/reference/overload.md).
struct client_port_limits {
  std::size_t request_bytes_max = std::size_t{6} << 20; ///< Maximum request size. Larger ones close the connection.
  std::chrono::milliseconds handshake_timeout{3000};    ///< Time allowed for authentication.
  /// Rate limit on failed handshakes per address, with authentication. Bursts may be four times as large.
  std::uint32_t handshakes_per_second = 50;
};

/// Security settings for connections between clients and nodes.
struct client_security {
  security_config security = {};      ///< On a client: the client secret, or the CAs that sign the nodes.
  std::string cluster_id = "default"; ///< Cluster name; must match the nodes' setting.
  kommander::raft_id node = {};       ///< On a port: its node's id. On a client: the expected node, or 0 for any.
  /// The client's token. If empty, it is identified by its certificate or is unlisted. A token leaves this machine only
  /// over TLS, unless `require_tls` is false.
  std::string token = {};
  key_confinement confine = {};   ///< On a port: authorizes the requests of prefix-limited credentials.
  worker_audit audit_worker = {}; ///< On a port: describes worker requests for the audit log.
};

/// Opens a port for `kommander::connect` at `where` and returns the bound address; port 0 picks a free one. Clients can
/// reach only `node`, and requests that their credential does not allow fail with `unauthorized` (docs/operations/permissions.md).
/// The port and its connections close when `node` terminates.
///
/// Fails if the port is in use, the address is not local, or the middleman is not loaded. Thread-safe, and blocks only
/// to resolve a host name.
failure_or<endpoint> publish_client_port(caf::actor_system& system, const raft_actor& node, const endpoint& where,
                                         const client_port_limits& limits = {}, const client_security& security = {});

/// Connects to a node's client port and returns its handle, or an error within `timeout`. Blocks only the caller, so
/// use an ordinary thread such as `caf_main`; on a shared actor thread, it fails with `invalid_argument`. If the
/// connection drops, monitors of the handle receive a `down_msg`. Pending requests then never complete, and their
/// outcome is unknown.
failure_or<raft_actor> connect(caf::actor_system& system, const endpoint& node, std::chrono::milliseconds timeout,
                               const client_security& security = {});

/// Configures an HTTPS client's OpenSSL context with the same policy as `connect`: TLS 1.3, pinned certificates or CAs,
/// the client certificate, and the node at `host` as the expected peer. The policy lasts as long as the context.
/// Disable the HTTP library's own verification, which would override it. Fails on an invalid setting or file.
///
/// The returned thread-safe function tells why the last certificate was rejected, or returns an empty string.
failure_or<std::function<std::string()>> secure_https_client(ssl_ctx_st& context, const client_security& security,
                                                             const std::string& host);

// -- permanent quorum loss ----------------------------------------------------------------------------------------

/// Summary of one partition in a stopped node's log.
struct recovery_group {
  partition_id partition;      ///< Id of the partition.
  raft_term term;              ///< Current term of the node.
  log_position last;           ///< Last entry.
  log_index commit;            ///< Last entry known to be committed. Later ones may be committed as well.
  std::vector<raft_id> voters; ///< Voters of the last configuration, sorted; both sets if it is joint.
  bool quarantined = false;    ///< True if acknowledged entries may be missing.
  std::string damage;          ///< The corrupt file or record and its position, if any.
};

/// Result of `inspect_offline` and `recover_offline`.
struct recovery_report {
  std::string cluster_id;             ///< The configured cluster name.
  raft_id node;                       ///< Node that owns the log.
  std::string cluster;                ///< Random cluster id, if any; after a recovery, the new one.
  std::vector<recovery_group> groups; ///< State before the recovery, by partition.
  std::vector<node_info> reachable;   ///< Other voters that accepted a connection.
  std::vector<std::string> warnings;  ///< Human-readable warnings, one sentence each.
  /// A multi-line record of each recovery of this log, oldest first.
  std::vector<std::string> audit;
  std::vector<node_info> members; ///< Cluster members and their names, as far as the log knows them.
  /// The `machine_handle::name` that the log is bound to. Unset if the node has never been part of a cluster.
  std::optional<std::string> machine_name = {};
};

/// Parameters of `recover_offline`.
struct recovery_request {
  raft_id survivor;                        ///< Id of the node that owns the log.
  std::vector<node_info> members;          ///< Addresses of the voters, to check that they are down.
  std::string reason;                      ///< The reason and the operator's name, 1 to 1000 bytes. Stored in the log.
  bool force = false;                      ///< Skips the checks for a live majority and a complete log.
  std::chrono::milliseconds timeout{2000}; ///< Connect timeout per voter.
};

/// Reads a stopped node's log without modifying it, to compare survivors before a recovery. For each partition, the
/// best survivor is the one whose last entry has the highest term and then the highest index.
failure_or<recovery_report> inspect_offline(const wal_factory& log);

/// Recovers a cluster after the permanent loss of a majority of its voters. The survivor with this log becomes the only
/// voter of all its partitions. Committed entries that the log lacks are lost permanently. Uncommitted entries in the
/// log become committed.
///
/// The cluster gets a new random id, so it and the old cluster reject each other. Run this on *one* survivor only: two
/// recovered survivors are two clusters. Stop all other members and delete their logs; they then rejoin automatically.
/// Durable actors are paused afterwards, as after a restore.
/// Fails without changes if the log is in use or belongs to another node, or if the node is already the only voter.
/// Unless `force` is set, it also fails if a majority may be alive (voters accept connections or are missing from
/// `members`), if the survivor is a non-voter or read-only, or if the log is quarantined or corrupt. Blocks for the
/// timeout and the log writes. If it fails or crashes midway, the node has no quorum; run it again.
failure_or<recovery_report> recover_offline(const wal_factory& log, const recovery_request& request);

/// Result of `copy_offline`.
struct copy_report {
  std::uint64_t partitions = 0; ///< Copied partitions, including partition 0.
  std::uint64_t entries = 0;    ///< Copied entries.
};

/// What `copy_offline` does with the original log.
enum class original_log : std::uint8_t {
  retire, ///< No node can start with it again, because it would forget the votes and entries of the copy.
  keep,   ///< It stays unchanged. For a caller that replaces it with the copy before the node can start.
};

/// Copies a stopped node's log into an empty one, for example to switch backends, and verifies the copy. Then start the
/// node with the copy, and delete the original. Blocks on I/O.
///
/// Fails if a log is in use, the source is corrupt or the target is not empty. After a failure, delete the target, unless
/// the error says otherwise.
failure_or<copy_report> copy_offline(const wal_factory& from, const wal_factory& to,
                                     original_log afterwards = original_log::retire);

/// Returns the nodes that accept a TCP connection within `timeout` or whose host name does not resolve. Blocks, also on
/// DNS lookups. Intended for programs that do not run a node.
std::vector<node_info> find_listening(const std::vector<node_info>& nodes, std::chrono::milliseconds timeout);

} // namespace kommander
