/// Start of a node inside a CAF application, discovery of other nodes, access from client processes, recovery after
/// the permanent loss of a majority, and backups.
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

/// Prepares a CAF configuration for nodes of this library. Registers the message types, configures the scheduler and
/// the node ids of the middleman, and adds each setting of `raft` as the option `--kommander.<name>`. The option
/// `--kommander.config=FILE` reads them from a file like that of kommander-server. If a setting is unknown or invalid,
/// `raft_config::validate` and `spawn_raft` fail. Call this function in the constructor of the application's
/// configuration, after `load<caf::io::middleman>()` if the application loads the middleman. `raft` must outlive
/// `config`.
void setup(caf::actor_system_config& config, raft_config& raft);

/// The same for a process that is only a client, or that sets the fields of `raft_config` itself.
void setup(caf::actor_system_config& config);

/// Configuration for the usual application: it loads the middleman and calls `setup`. Derive from it to add options.
struct application_config : caf::actor_system_config {
  application_config();

  raft_config raft; ///< Each setting is an option, for example `--kommander.node-name=n1`.
};

// -- discovery ----------------------------------------------------------------------------------------------------

/// Addresses for the first start of a node. With an empty log, the node is a first member of a new cluster, or joins
/// an existing cluster. Later its log contains the members, and only the addresses are used.
struct static_discovery {
  /// First members; all of them must be started with the same list. With `join`: members of the existing cluster.
  std::vector<node_info> members;
  bool join = false;                         ///< True if a node with an empty log joins an existing cluster.
  std::map<raft_id, std::string> names = {}; ///< Names for the log lines. Default: those in `members`.
};

/// Possible member of the cluster, found by discovery. The replicated log alone decides which nodes are members and
/// vote.
struct contact {
  raft_id id;       ///< 0: unknown.
  endpoint address; ///< Address of its Raft port.

  auto operator<=>(const contact&) const = default;
};

/// Maximum number of contacts that a discovery reports. The smallest ones in ascending order are kept.
inline constexpr std::size_t contacts_max = 256;

/// Information about the node that uses a discovery.
struct discovery_context {
  std::string cluster_id; ///< Name of the cluster. Nodes of others are ignored.
  node_info self;         ///< Address where other nodes reach this one. Never reported as a contact.
  /// Receives the complete list of contacts after each change, ascending and without duplicates. The list is empty at
  /// first. Called once at a time, by a thread of the discovery or by the thread that changes the list. Must not block,
  /// and must not call the discovery.
  std::function<void(std::vector<contact>)> found;
};

/// Counters of received and failed packets.
struct discovery_counters {
  std::uint64_t packets = 0;   ///< All received packets, including those below.
  std::uint64_t malformed = 0; ///< Damaged, too long, of another version, or of another program.
  std::uint64_t foreign = 0;   ///< From another cluster, or made with another key.
  std::uint64_t failures = 0;  ///< Failed look-ups, and packets that could not be sent.
};

/// Finds contacts for one node, from `start` to `stop`. An application may implement its own. All functions may be
/// called from any thread, but `start` and `stop` not concurrently. Stop or destroy a discovery before its actor
/// system.
class discovery {
public:
  virtual ~discovery() = default;

  /// Starts the search without waiting for the network. An error names the invalid setting, or the reason of the
  /// operating system.
  virtual failure_or<done> start(caf::actor_system& system, discovery_context context) = 0;

  /// Stops the search. After it returns, `found` is not called again. Background work ends by itself.
  virtual void stop() = 0;

  /// Returns the counters since the start. The default: all are 0.
  [[nodiscard]] virtual discovery_counters counters() const {
    return {};
  }
};

/// Shared handle of a discovery, for `raft_parts::discovery`.
using discovery_ptr = std::shared_ptr<discovery>;

/// Returns a discovery that reports the members of `fixed` once, at its start.
discovery_ptr make_discovery(static_discovery fixed);

/// Discovery with contacts that the application sets.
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
  std::uint16_t port = 19790;               ///< UDP port, shared by all nodes of a machine.
  std::string interface;                    ///< Network interface, e.g. "eth0". Empty: all active ones.
  std::chrono::milliseconds interval{5000}; ///< Time between two announcements, 50 ms to 1 h; varies by 25 %.
  std::uint32_t forget_after = 4;           ///< Intervals without a packet before a node is dropped, 2 to 1000.
  std::uint32_t hops = 1;                   ///< Time to live of the packets: 1 plus the number of routers; 1 to 255.
  std::string key;                          ///< Secret of all nodes, up to 1024 bytes. Empty: none.
};

/// Returns a discovery by UDP multicast. Packets are authenticated with the cluster's name and `key`;
/// others are ignored and counted. This finds nodes but proves nothing: the name is not a secret, and a
/// recorded packet can be repeated. A node that listens at 0.0.0.0 is found at the source address of its
/// packets. A node at a loopback address is found only on its own machine, and not on another
/// `interface`.
discovery_ptr multicast_discovery(multicast_options options = {});

/// Options of `dns_discovery`.
struct dns_options {
  std::string name;                         ///< Host name. All its IPv4 and IPv6 addresses are contacts.
  std::uint16_t port = 0;                   ///< Raft port at each address.
  std::chrono::milliseconds refresh{30000}; ///< Time between two look-ups, 50 ms to 24 h; shorter after a failure.
};

/// Returns a discovery by DNS. Nodes ignore contacts without an id. With `net`, the node's own transport, the discovery
/// asks each address for its id until it answers; without `net`, no contact has an id. If the name does not exist or
/// has no addresses, there are no contacts. If a look-up fails, the previous contacts remain. A blocked look-up delays
/// the end of the actor system until the resolver gives up, after about ten seconds.
discovery_ptr dns_discovery(dns_options options, transport_ptr net = {});

// -- nodes --------------------------------------------------------------------------------------------------------

/// Content of a request at the client port.
struct confined_request {
  /// Origin of the payload.
  enum class use : std::uint8_t {
    proposal,    ///< One payload of a `propose` or `propose_batch`.
    query,       ///< The payload of a `query`.
    worker,      ///< The payload of a `worker_request`.
    entry,       ///< An applied entry for a feed. After a failure, the feed leaves it out. A new payload is ignored.
    feed,        ///< A feed's request for entries; no payload. Only with `key_confinement::is_exclusive`.
    session_end, ///< A `close_session`; no payload. Only with `key_confinement::is_exclusive`.
  };

  use kind = use::proposal; ///< Origin of `payload`.
  std::string_view type;    ///< Type of the entry, or name of the worker. Empty for a query.
  bytes payload;            ///< Content, in a format of the application.
};

/// Holds a caller with `prefixes` to its keys, because only the application knows the keys in a payload. Returns the payload
/// that continues, usually the same one, or a failure with `unauthorized`. Several threads that actors share call it at the
/// same time. It must not block. An exception counts as a failure.
class key_confinement : public std::function<failure_or<bytes>(const caller& sender, const confined_request& request)> {
public:
  key_confinement() = default; ///< No check.

  /// Takes the check, and the value of `is_exclusive`.
  template <std::invocable<const caller&, const confined_request&> Check>
  key_confinement(Check check, bool exclusive = false) // NOLINT: implicit on purpose
    : function{std::move(check)},
      is_exclusive{exclusive} {}

  /// True if the node is a service whose log is private (net/services.md). The check then sees the requests of all
  /// credentials, and accepts only the service's own. All others need `administer`, as do manual proposals, partition 0
  /// and the HTTP routes of the log. Worker requests reach the check with `read`, so it must test `sender.right`.
  bool is_exclusive = false;
};

/// Returns the text for the audit line of a request to a worker at the client port. Empty: it needs no line. Threads call it as
/// they call a `key_confinement`. After an exception, the request gets a line with the worker's name.
using worker_audit = std::function<std::string(const worker_request& request)>;

/// Components of a node besides its settings.
struct raft_parts {
  wal_factory wal;                 ///< Write-ahead log, e.g. `rocksdb_wal(path)`.
  transport_ptr transport;         ///< Transport between nodes, e.g. `middleman_transport()`.
  static_discovery bootstrap = {}; ///< First members. Empty, and no `discovery`: a cluster of one node.
  /// Finds contacts while the node runs. Null: none. A node with an empty log and no members in `bootstrap` joins an
  /// existing cluster through these contacts, and waits until it finds one. It never starts a new cluster: for that,
  /// name the first members in `bootstrap`. Contacts without an id are ignored.
  discovery_ptr discovery = {};
  std::vector<event_listener> listeners = {}; ///< Subscribed before the node starts, so they miss no event.
  std::vector<http_route> http_routes = {};   ///< Routes of the application. Unused without the setting `http_port`.
  /// Returns figures and problems of the application, for the status, the metrics and the diagnosis (include/reference/own-figures.md).
  /// The node calls it for these requests and every 5 s, on a thread of its own, and releases it at its stop. An exception, or no
  /// result within 1 s, becomes a finding. Empty: the application reports nothing.
  std::function<application_report()> report = {};
  key_confinement confine = {};   ///< Empty: credentials with prefixes can neither read nor write at the client port.
  worker_audit audit_worker = {}; ///< Empty: requests to workers get no audit line.
};

/// Starts a node. The log and the port are open when it returns. An error names the invalid setting, data directory or
/// port; the process continues. `machine` receives the committed entries of all partitions.
///
/// The node stops after a `stop` request, after an exit message, or when its last handle is released.
/// A client port holds a handle: a node with `client_port` needs the request or the message.
failure_or<raft_actor> spawn_raft(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  machine_handle machine);

/// Starts a node with a state machine for each partition. All else is as in the other `spawn_raft`.
failure_or<raft_actor> spawn_raft(caf::actor_system& system, const raft_config& config, raft_parts parts,
                                  state_machine_factory machines);

/// Returns the usual parts: a log in `log_folder_of(data_dir)`, the transport over TCP, and the members in the settings
/// `initial_members` or `join`. The node's own entry there gives `host` and `port` in `config`, unless these are set. It opens
/// nothing. An error names the invalid setting.
failure_or<raft_parts> usual_parts(raft_config& config);

/// Starts a node with `usual_parts`. `listeners`, for example from `listen`, are subscribed before the node starts.
failure_or<raft_actor> spawn_raft(caf::actor_system& system, raft_config config, machine_handle machine,
                                  std::vector<event_listener> listeners = {});

// -- clients ------------------------------------------------------------------------------------------------------

/// Limits of a client port against misuse. Connections and memory are limited per node (include/reference/admission.md).
struct client_port_limits {
  std::size_t request_bytes_max = std::size_t{6} << 20; ///< Maximum request size. Larger ones close the connection.
  std::chrono::milliseconds handshake_timeout{3000};    ///< Maximum duration of the authentication.
  std::uint32_t handshakes_per_second = 50; ///< Maximum failed handshakes per address, with authentication; bursts of
                                            ///< four times as many.
};

/// Security of the connections between clients and nodes.
struct client_security {
  security_config security = {};      ///< Client: the secret for clients, or the nodes' authorities.
  std::string cluster_id = "default"; ///< Name of the cluster, as in the nodes' settings.
  kommander::raft_id node = {};       ///< Port: id of its node. Client: id of the wanted node; 0: any node.
  std::string token = {}; ///< Client: token of its credential. Empty: its certificate names it, or it is unlisted.
  key_confinement confine = {};   ///< Port: as in `raft_parts`.
  worker_audit audit_worker = {}; ///< Port: as in `raft_parts`.
};

/// Opens a port for client processes at the address or host name `where`, and returns its address. Port 0: any free
/// port. Clients use `kommander::connect`. They may send the requests that their credential allows (net/client-port.md) to
/// `node`, and nothing to other actors. Other requests get `unauthorized`. The port and its connections close when `node` ends.
///
/// An error names the address: a port in use, an address of another machine, or a system without the middleman. May be
/// called from any thread. Blocks only to resolve a host name.
failure_or<endpoint> publish_client_port(caf::actor_system& system, const raft_actor& node, const endpoint& where,
                                         const client_port_limits& limits = {}, const client_security& security = {});

/// Connects a client process to the client port of a node, without blocking the middleman or other actors. Returns the
/// node's handle or, within `timeout`, an error. If the connection is lost, monitors of the handle receive a
/// `down_msg`. Open requests are then never answered, and their outcome is unknown. Call it from an ordinary thread,
/// for example in `caf_main`. On a thread that actors share: `invalid_argument`.
failure_or<raft_actor> connect(caf::actor_system& system, const endpoint& node, std::chrono::milliseconds timeout,
                               const client_security& security = {});

/// Gives OpenSSL's context of an HTTPS client the rules of `connect`: TLS 1.3, the pins or the authorities, the own
/// certificate, and the node at `host` as the peer. The HTTP library must not verify certificates itself, because it would
/// replace these rules. They last as long as the context. An error names the wrong setting or file.
///
/// The returned function tells why the last certificate was refused. Empty: it was not. Any thread may call it.
failure_or<std::function<std::string()>> secure_https_client(ssl_ctx_st& context, const client_security& security,
                                                             const std::string& host);

// -- quorum lost for good -----------------------------------------------------------------------------------------

/// Content of a stopped node's log for one partition.
struct recovery_group {
  partition_id partition;      ///< Id of the partition.
  raft_term term;              ///< Current term of the node.
  log_position last;           ///< Last entry.
  log_index commit;            ///< Last entry known to be committed. Later ones may be committed as well.
  std::vector<raft_id> voters; ///< Voters of the last configuration, ascending. Joint: of both parts.
  bool quarantined = false;    ///< True if acknowledged entries may be missing.
  std::string damage;          ///< Damaged file or record, and its position. Empty: no damage.
};

/// Result of `inspect_offline` and `recover_offline`.
struct recovery_report {
  std::string cluster_id;             ///< Name of the cluster, as in the settings.
  raft_id node;                       ///< Node that owns the log.
  std::string cluster;                ///< Random id of the cluster; after a recovery the new one. Empty: none.
  std::vector<recovery_group> groups; ///< State before the recovery, by partition.
  std::vector<node_info> reachable;   ///< Other voters that accepted a connection.
  std::vector<std::string> warnings;  ///< Warnings for the user, one sentence each.
  std::vector<std::string>
    audit; ///< Records of all recoveries of this log, the oldest first. Each record has several lines of text.
  std::vector<node_info> members; ///< Members of the cluster with their names, as far as the log has them.
  /// `machine_handle::name` that the log belongs to. Unset: any, because the node has not taken part in a cluster yet.
  std::optional<std::string> machine_name = {};
};

/// Parameters of `recover_offline`.
struct recovery_request {
  raft_id survivor;                        ///< Id of the node that owns the log.
  std::vector<node_info> members;          ///< Addresses of the voters, to check that they are down.
  std::string reason;                      ///< Reason and name of the operator, 1 to 1000 bytes. The log records it.
  bool force = false;                      ///< True if checks for a live majority and a complete log are skipped.
  std::chrono::milliseconds timeout{2000}; ///< Time for each voter to accept a connection.
};

/// Reads the log of a stopped node without changes, to compare the survivors before a recovery. In each partition, the
/// best survivor has the last entry with the highest term and, for equal terms, the highest index.
failure_or<recovery_report> inspect_offline(const wal_factory& log);

/// Recovers a cluster after the permanent loss of a majority of its voters. The survivor with this log becomes the only
/// voter of all its partitions. Committed entries that the log lacks are lost permanently. Uncommitted entries in the
/// log become committed.
///
/// The cluster gets a new random id, so that it and the old one refuse each other. Run the recovery on *one* survivor
/// only: two recovered survivors are two clusters. Stop all other members and delete their logs. They then join again
/// by themselves.
///
/// Refused without changes: a log in use or of another node, and a node that is already the only voter. Also refused,
/// unless `force` is set: a majority that may be alive (a voter accepts connections or is missing in `members`), a
/// survivor that does not vote or is read-only, and a quarantined or damaged log. Blocks for the timeout and the writes to the log.
/// After a failure or crash in between, the node has no quorum: run it again.
failure_or<recovery_report> recover_offline(const wal_factory& log, const recovery_request& request);

/// Result of `copy_offline`.
struct copy_report {
  std::uint64_t partitions = 0; ///< Copied partitions, with partition 0.
  std::uint64_t entries = 0;    ///< Copied entries.
};

/// Copies the log of a stopped node to an empty one, for example of another adapter, and compares both. The original
/// does not change. Start the node with one of the two only, and delete the other. Blocks for the reads and writes.
///
/// Refused: a log in use, a damaged original, and a target with content. After a failure, delete the target.
failure_or<copy_report> copy_offline(const wal_factory& from, const wal_factory& to);

/// Returns those of `nodes` that accept a TCP connection within `timeout`, and those with an unresolved host name.
/// Blocks, also for the name look-ups. For programs that do not run a node.
std::vector<node_info> find_listening(const std::vector<node_info>& nodes, std::chrono::milliseconds timeout);

// -- backups ---------------------------------------------------------------------------------------------------------
//
// Backups of a whole cluster as folders, and new clusters from them. `kommanderctl backup create` writes a folder through the
// HTTP ports of a running cluster. All functions block, and work without a node.
//
// A folder has up to two files per partition, and `manifest.json`, which is written last:
//  - `partition-<id>.state`: the state at some entry S, as nodes send it to each other;
//  - `partition-<id>.log`: the committed entries after S up to the time of the backup, one JSON object per line. Without
//    the first file, all entries from 1.
//
// So all partitions have the state of one moment by the clock of the log, although they were copied one after another.

/// Returns the path of a partition's exported state in a backup.
std::string state_file_of(const std::string& folder, partition_id id);

/// Returns the path of a partition's entries in a backup.
std::string log_file_of(const std::string& folder, partition_id id);

/// Partition in a backup.
struct backup_partition {
  partition_id partition;        ///< Id of the partition.
  log_index state;               ///< Entry S of the exported state. 0: the backup has the whole log instead.
  log_index last;                ///< Last entry in the backup.
  std::uint64_t state_bytes = 0; ///< Size of the exported state.
  std::uint64_t log_bytes = 0;   ///< Size of the lines.
};

/// Content of a backup.
struct backup_report {
  std::uint64_t milliseconds = 0;           ///< Time of the backup, by the clock of the log, since 1970.
  partition_map map;                        ///< Partitions and members at this time.
  std::vector<backup_partition> partitions; ///< Ascending by id, from partition 0.
  std::vector<std::string> warnings;        ///< Warnings for the user, one sentence each.
  std::string machine_name = {};            ///< `machine_handle::name` of the cluster. A restored log accepts no other.
};

/// Completes a folder with the files of all partitions: checks them, syncs them, and writes the manifest. Refused if a
/// file is missing or damaged, or if an operation was moving keys at `milliseconds`: take the backup again.
/// `machine_name`: `node_status::machine_name` of the cluster's nodes.
failure_or<backup_report> seal_backup(const std::string& folder, std::uint64_t milliseconds,
                                      const std::string& machine_name = {});

/// Checks a folder: the manifest, the length and digest of each file, all entries, and the partition map. An error names
/// the damaged file.
failure_or<backup_report> check_backup(const std::string& folder);

/// Parameters of `restore_offline`.
struct restore_request {
  std::string folder; ///< Folder of the backup.
  node_info node;     ///< First node of the new cluster: its number, Raft address and name.
};

/// Writes the log of the first node of a new cluster, with all data of the backup. The node is its only member, and others
/// join it. The cluster has a new random id. `log` must be new and empty. After an error, delete it.
///
/// The first start delivers the exported states to the state machines as `import_state`, and the later entries as
/// `apply_entries` with `restored`. Indexes continue far above the old ones, so an exported state replaces the data that a
/// state machine still has from the old cluster. If the backup has the whole log instead, delete these data first.
/// Sessions of clients continue: a retry is not applied twice.
failure_or<backup_report> restore_offline(const wal_factory& log, const restore_request& request);

} // namespace kommander
