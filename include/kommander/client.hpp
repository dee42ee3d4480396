/// A client that routes requests by key. It tracks the partition map and the leaders, so callers need only the key.
///
///   auto client = kommander::spawn_client(system, {.nodes = {{.name = "n1", .address = {"127.0.0.1", 7101}}, …}});
///   self->request(*client, caf::infinite, kommander::client_write{"orders/17", "OrderCreated", payload})
///     .then([](const kommander::client_write_result& x) { … });
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kommander/entry.hpp"
#include "kommander/messages.hpp"
#include "kommander/raft.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// A cluster node and how to reach it.
struct client_node {
  raft_id id = {};       ///< Node id. If 0, it is fetched from `address`, or with `local` derived from the name.
  std::string name = {}; ///< The node's `node_name`. Optional if the id or address is set.
  endpoint address = {}; ///< Client port address. The client reconnects automatically.
  raft_actor local = {}; ///< Handle of a node in this process, which needs no port.
};

/// Settings of `spawn_client`.
struct client_config {
  /// Seed nodes; at least one. If any has an address, the client discovers all other nodes with a client port. If all
  /// are in this process, it opens no connections and lets them forward its requests.
  std::vector<client_node> nodes;
  /// Limit on in-flight requests per partition, 1 to 2048. The window starts at no more than 64 and grows while
  /// responses take less than 250 ms.
  std::size_t in_flight_max = 1024;
  std::size_t open_requests_max = 4096;               ///< Limit on pending requests; further ones fail.
  std::size_t open_bytes_max = std::size_t{64} << 20; ///< Limit on their total size, in bytes.
  client_security security = {};                      ///< Cluster name and client credentials.
  std::chrono::milliseconds connect_timeout{1000};    ///< Timeout of one connection attempt.
  std::chrono::milliseconds reconnect_delay{200};     ///< Delay between connection attempts.
  std::uint64_t seed = 0; ///< In virtual time, a distinct seed makes session ids reproducible. Otherwise unused.
  std::chrono::milliseconds roster_interval{1000}; ///< How often to look for new members; at least 1 ms.
  /// Request size limit in bytes, unless all nodes are local. A client port disconnects on a larger request.
  std::size_t request_bytes_max = client_port_limits{}.request_bytes_max;
  /// The client uses only nodes with this `node_status::random_cluster_id`. Empty: that of the first node that it reaches. A restored
  /// or recovered cluster has a new id, and so needs a new client.
  std::string random_cluster_id = {};
};

/// Appends entries to the partition that owns `key`, exactly once, even if nodes fail or keys move. Multiple payloads
/// form one proposal. Concurrent writes may be applied in any order, so wait for the response if order matters.
struct client_write {
  request_key key;                           ///< Selects the partition. A missing key fails with `invalid_argument`.
  std::string type;                          ///< Application-defined entry type, 0 to 255 bytes.
  payload_list payloads;                     ///< One or more payloads of up to `payload_bytes_max` bytes each.
  std::chrono::milliseconds timeout{10'000}; ///< Overall timeout, including retries.
  hlc_timestamp not_before = {};             ///< If set, the ticket will be later; see `propose::not_before`.
};

/// Response to `client_write`.
/// `result` holds the state machine's response or rejection. Notable values of `result.code`:
///  - `proposal_timeout`: the write timed out, but may have been applied or may still be,
///  - `session_expired`: the outcome is unknown, and a retry would not reveal it,
///  - `proposal_queue_full`: the client or the partition is overloaded; retry after `retry_after`,
///  - `unknown_partition`: no partition owns the key,
///  - `errored`, `node_is_not_leader` and others with the outcome `not_applied`: see `reason`.
struct client_write_result {
  partition_id partition;     ///< Partition that received the write, or 0 if none did.
  propose_result result;      ///< Response to the last attempt.
  std::uint64_t attempts = 0; ///< How many times the request was sent.
};

/// A `read_barrier` for the partition that owns `key`. With policy `follower` or `local`, the client prefers a node in
/// this process.
struct client_read {
  request_key key;                           ///< Selects the partition. A missing key fails with `invalid_argument`.
  read_policy policy = read_policy::leader;  ///< Which replicas may serve the read.
  std::chrono::milliseconds timeout{10'000}; ///< Overall timeout, including retries.
};

/// Response to `client_read`.
struct client_read_result {
  partition_id partition; ///< Partition that owns the key.
  raft_id node;           ///< Node whose state machine is now safe to read.
  read_result result;     ///< That node's response to the read barrier.
};

/// Queries the state machine of the partition that owns `key`; see `query`.
struct client_query {
  request_key key;                           ///< Selects the partition. A missing key fails with `invalid_argument`.
  bytes payload;                             ///< The query, in an application-defined format.
  read_policy policy = read_policy::leader;  ///< Which replicas may serve the query.
  std::chrono::milliseconds timeout{10'000}; ///< Overall timeout, including retries.
};

/// Response to `client_query`.
struct client_query_result {
  partition_id partition; ///< Partition that owns the key.
  query_result result;    ///< Response to the last attempt.
};

// For `call` and `ask`; see kommander/call.hpp.
client_write_result response_to(const client_write&);
client_read_result response_to(const client_read&);
client_query_result response_to(const client_query&);

/// Handle of a client, returned by `spawn_client`.
///
/// `get_partition_map` returns the client's cached map, which may be stale, or version 0 if it has none yet. Every
/// other request completes within its timeout. A `worker_request` is delivered at most once, as it is through a node.
///
/// Send a `client_node` to add a node or to update a known one, for example after restarting a local node.
///
/// On an exit message, the client completes all pending requests, closes its sessions without waiting, and terminates.
using client_actor = cafx::typed<client_write_result(client_write), client_read_result(client_read),
                                 client_query_result(client_query), worker_result(worker_request),
                                 partition_map(get_partition_map), applied_page(read_applied), void(client_node)>;

/// Starts a client. The actor system's configuration must have gone through `setup`, and needs the middleman to reach
/// remote nodes. Fails if a setting is invalid.
failure_or<client_actor> spawn_client(caf::actor_system& system, client_config config);

// -- following the log ------------------------------------------------------------------------------------------------

/// Which keys a feed follows and where it starts. The default follows all keys from now on.
struct follow_options {
  /// If set, follows only the keys that this partition owns at entry `first`. Required for an unrouted partition.
  std::optional<partition_id> partition = {};
  log_index first = {}; ///< Start index in `partition`. 0 means the next entry that its leader applies.
  request_key key = {}; ///< If set, follows only entries with this key's hash.
  hash_range keys = {}; ///< Key hashes to follow. The default includes all entries, even keyless ones.
  bytes position = {};  ///< If set, resumes after this `followed_entries::position`. Leave the above unset.
  std::chrono::milliseconds timeout{10'000}; ///< How long to go on without a working replica, 1 ms to 24 h.
};

/// A batch of applied entries. Each key's entries arrive exactly once and in order, even across splits and merges.
struct followed_entries {
  partition_id partition;     ///< Partition that applied them, or 0 if there are none.
  std::vector<entry> entries; ///< In index order. Empty in the first message, or if only the position moved.
  bytes position;             ///< Resume token for `follow_options`, valid on any node.
};

/// Acknowledges `followed_entries`. The feed waits for it before sending more.
struct entries_seen {};

/// The final message of a feed that cannot continue. There are no gaps in what it delivered before.
///  - `snapshot_required`: the next entries were compacted, or deleted by a merge. Reload the state.
///  - `proposal_timeout`, `stopping`: no replica responded, or the source terminated. Resume from the last position.
///  - `unknown_partition`, `invalid_argument`: the partition does not exist, or does not own the keys.
///  - `errored`: the listener responded with an error.
struct follow_ended {
  status code = status::errored; ///< Why the feed ended; never `success`.
  std::string reason;            ///< Human-readable error message.
  /// With `snapshot_required`, any position that does not cover this one is also too old. Empty if unknown.
  bytes needed = {};
};

/// A decoded feed position, for applications that fan one feed out to many readers. Positions compare per key.
class feed_position {
public:
  /// Parses `followed_entries::position`. Fails with `invalid_argument` if corrupt or it has an unrouted partition.
  static failure_or<feed_position> parse(const bytes& position);

  /// Returns the value for `follow_options::position`.
  [[nodiscard]] bytes encoded() const;

  /// False if the positions are from different clusters or span a restore. The functions below require true.
  [[nodiscard]] bool is_comparable(const feed_position& other) const noexcept;

  /// Whether this position is at or after `other` for all `keys` that both contain.
  [[nodiscard]] bool covers(const feed_position& other, hash_range keys = {}) const noexcept;

  /// Whether this position is past a keyed entry. `message` is the position that was delivered with the entry.
  [[nodiscard]] bool is_after(partition_id partition, log_index index, std::uint32_t key_hash,
                              const feed_position& message) const noexcept;

  /// Returns the union of both key sets, with the earlier position for each key.
  [[nodiscard]] feed_position earliest(const feed_position& other) const;

  /// Returns the union of both key sets, with the later position for each key.
  [[nodiscard]] feed_position latest(const feed_position& other) const;

  /// Returns the small part of this position that covers a key. It may include other keys of the same partition.
  [[nodiscard]] feed_position around(std::uint32_t key_hash) const;

private:
  explicit feed_position(std::vector<log_cursor> cursors) : cursors_{std::move(cursors)} {}

  std::vector<log_cursor> cursors_;
};

/// Actor that receives the entries of a feed.
using entry_listener = cafx::typed<entries_seen(followed_entries), void(follow_ended)>;

/// Stops a feed. No `follow_ended` is sent.
struct stop_following {};

/// Handle of a feed. Dropping it does not stop the feed.
using log_feed = cafx::typed<void(stop_following)>;

/// Starts a feed that sends applied entries to `listener`. It skips duplicate, rejected and removed entries, and
/// delivers a manual proposal at its commit index. `source` is a `raft_actor` or `client_actor`. The feed stops when
/// its listener or source does. It does not hold back compaction; use `retain` for that. Fails if an option is invalid.
failure_or<log_feed> follow_log(const feed_source& source, const follow_options& from, entry_listener listener);

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'200, kommander::client_node)
KOMMANDER_LOCAL_MESSAGE(20'201, kommander::client_write)
KOMMANDER_LOCAL_MESSAGE(20'202, kommander::client_write_result)
KOMMANDER_LOCAL_MESSAGE(20'203, kommander::client_read)
KOMMANDER_LOCAL_MESSAGE(20'204, kommander::client_read_result)
KOMMANDER_LOCAL_MESSAGE(20'205, kommander::client_query)
KOMMANDER_LOCAL_MESSAGE(20'206, kommander::client_query_result)
KOMMANDER_LOCAL_MESSAGE(20'740, kommander::followed_entries)
KOMMANDER_LOCAL_MESSAGE(20'741, kommander::entries_seen)
KOMMANDER_LOCAL_MESSAGE(20'742, kommander::follow_ended)
KOMMANDER_LOCAL_MESSAGE(20'743, kommander::stop_following)
