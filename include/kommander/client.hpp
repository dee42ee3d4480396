/// Client that routes requests by key. It follows the partition map and the leaders, so callers only name the
/// key.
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

/// Node of the cluster, and how the client reaches it.
struct client_node {
  raft_id id = {};       ///< 0: the node at `address` tells it. With `local`: derived from the name.
  std::string name = {}; ///< Name as in the node's settings. Not needed with an id or an address.
  endpoint address = {}; ///< Address of the client port. The client reconnects by itself.
  raft_actor local = {}; ///< Handle of a node in this process, which needs no port.
};

/// Settings of `spawn_client`.
struct client_config {
  /// At least one node. With an address among them, the client finds the others that have a client port. With only nodes of
  /// this process it opens no connection, and these nodes forward its requests.
  std::vector<client_node> nodes;
  /// Maximum sent requests without an answer per partition, 1 to 2048. The client begins with at most 64, and sends more
  /// while the answers take less than 250 ms.
  std::size_t in_flight_max = 1024;
  std::size_t open_requests_max = 4096;               ///< Maximum unanswered requests; further ones are refused.
  std::size_t open_bytes_max = std::size_t{64} << 20; ///< The same limit in bytes.
  client_security security = {};                      ///< Cluster to connect to, and credentials of the client.
  std::chrono::milliseconds connect_timeout{1000};    ///< Maximum duration of one attempt to connect.
  std::chrono::milliseconds reconnect_delay{200};     ///< Time between two attempts.
  std::uint64_t seed = 0; ///< Seed of the session ids; must be unique among all clients. 0: from the operating system.
  std::chrono::milliseconds roster_interval{1000}; ///< Time between two searches for new members, at least 1 ms.
  /// Maximum size of a request, unless all nodes are in this process. A client port closes the connection after a larger one.
  std::size_t request_bytes_max = client_port_limits{}.request_bytes_max;
};

/// Appends entries to the log of the partition that owns `key`: exactly once, even if nodes fail or keys move. Several
/// payloads form one proposal. Concurrent writes may be applied in any order: wait for an answer if order matters.
struct client_write {
  request_key key;       ///< Key, as a text or a hash; it selects the partition. Without one: `invalid_argument`.
  std::string type;      ///< As in `propose`.
  payload_list payloads; ///< As in `propose`.
  std::chrono::milliseconds timeout{10'000}; ///< Time after which the write is answered in any case.
  hlc_timestamp not_before = {};             ///< As in `propose`.
};

/// Answer to `client_write`.
/// `result` has the answer of the state machine, or its refusal. These values of `result.code` have a special meaning:
///  - `proposal_timeout`: no answer in time; the write may be applied, now or later,
///  - `session_expired`: the same, and a retry would not show the outcome,
///  - `proposal_queue_full`: the client or the partition is overloaded; repeat the write after `retry_after`,
///  - `unknown_partition`: no partition owns the key,
///  - `errored`, `node_is_not_leader` and others with the outcome "not applied": `reason` names the cause.
struct client_write_result {
  partition_id partition;     ///< Partition that received the write. 0: none.
  propose_result result;      ///< Answer of the last attempt.
  std::uint64_t attempts = 0; ///< Number of times that the request was sent.
};

/// Asks for permission to read the state machine of the partition that owns `key`; see `read_barrier`. With policy
/// `follower` or `local`, a node of this process answers if there is one.
struct client_read {
  request_key key; ///< Key, as a text or a hash; it selects the partition. Without one: `invalid_argument`.
  read_policy policy = read_policy::leader;  ///< Replicas that may answer.
  std::chrono::milliseconds timeout{10'000}; ///< Time after which the request is answered in any case.
};

/// Answer to `client_read`.
struct client_read_result {
  partition_id partition; ///< Partition that owns the key.
  raft_id node;           ///< Node with the state machine to read.
  read_result result;     ///< See `read_result`.
};

/// Asks the state machine of the partition that owns `key`; see `query`.
struct client_query {
  request_key key; ///< Key, as a text or a hash; it selects the partition. Without one: `invalid_argument`.
  bytes payload;   ///< As in `query`.
  read_policy policy = read_policy::leader;  ///< Replicas that may answer.
  std::chrono::milliseconds timeout{10'000}; ///< Time after which the request is answered in any case.
};

/// Answer to `client_query`.
struct client_query_result {
  partition_id partition; ///< Partition that owns the key.
  query_result result;    ///< Answer of the last attempt.
};

// For `call` and `ask`; see kommander/call.hpp.
client_write_result answer_to(const client_write&);
client_read_result answer_to(const client_read&);
client_query_result answer_to(const client_query&);

/// Handle of a client, from `spawn_client`.
///
/// The client answers `get_partition_map` with its own copy, which may be old. Version 0: no map yet. Every other
/// request ends within its timeout. An exit message ends the client, which then answers all open requests, and
/// closes its sessions without waiting for the result.
///
/// A `worker_request` goes to the leader as at a node: at most once.
///
/// The message `client_node` adds a node, or replaces the access to a known one, for example to a restarted node of
/// this process.
using client_actor = cafx::typed<client_write_result(client_write), client_read_result(client_read),
                                 client_query_result(client_query), worker_result(worker_request),
                                 partition_map(get_partition_map), applied_page(read_applied), void(client_node)>;

/// Starts a client. Prepare the system's configuration with `setup`, and load the middleman if the client connects. An
/// error names the invalid setting.
failure_or<client_actor> spawn_client(caf::actor_system& system, client_config config);

// -- following the log ------------------------------------------------------------------------------------------------

/// Keys of a feed, and its beginning. The default follows all keys from now on.
struct follow_options {
  /// If set: only the keys that this partition owns at entry `first`. Necessary for a partition that owns no keys.
  std::optional<partition_id> partition = {};
  log_index first = {}; ///< First entry in the log of `partition`. 0: the next one that its leader applies.
  request_key key = {}; ///< If set: only the entries with the hash of this key.
  hash_range keys = {}; ///< Only the entries with a key hash in this range. Default: all, also those without a key.
  bytes position = {};  ///< If set, instead of the fields above: continue after this `followed_entries::position`.
  std::chrono::milliseconds timeout{10'000}; ///< Time without a working replica that ends the feed, 1 ms to 24 h.
};

/// Entries as the state machine has applied them. Those of one key come once and in order, also through splits and merges.
struct followed_entries {
  partition_id partition;     ///< Partition that has applied them. 0 without entries.
  std::vector<entry> entries; ///< Ascending. Empty in the first message, and if only the position has advanced.
  bytes position;             ///< Place after these entries, for `follow_options`. It is valid at each node.
};

/// Answer to `followed_entries`. The next message follows it.
struct entries_seen {};

/// Last message of a feed that cannot continue. The earlier messages have no gap.
///  - `snapshot_required`: the next entries are compacted, or a merge has deleted them. Read the state again.
///  - `proposal_timeout`, `stopping`: no replica has answered, or the source has ended. Continue from the last position.
///  - `unknown_partition`, `invalid_argument`: the partition does not exist, or does not own the keys.
///  - `errored`: the listener has answered with an error.
struct follow_ended {
  status code = status::errored; ///< Cause of the end; never `success`.
  std::string reason;            ///< Explanation for the user.
  bytes needed =
    {}; ///< With `snapshot_required`: each position that does not cover this one is too old as well. Empty: unknown.
};

/// Position of a feed by keys, for applications that serve many readers from one feed. Positions compare key by key.
class feed_position {
public:
  /// Parses `followed_entries::position`. `invalid_argument`: it is damaged, or includes a partition that owns no keys.
  static failure_or<feed_position> parse(const bytes& position);

  /// Returns the value for `follow_options::position`.
  [[nodiscard]] bytes encoded() const;

  /// False if a position belongs to another cluster, or to the time before a restore. The functions below need true.
  [[nodiscard]] bool is_comparable(const feed_position& other) const noexcept;

  /// True if this position is not before `other` for any of the `keys` that both have.
  [[nodiscard]] bool covers(const feed_position& other, hash_range keys = {}) const noexcept;

  /// True if this position is after an entry with a key. `message`: position of the message that has brought the entry.
  [[nodiscard]] bool is_after(partition_id partition, log_index index, std::uint32_t key_hash,
                              const feed_position& message) const noexcept;

  /// Returns a position with the keys of both, which has the earlier place of each key.
  [[nodiscard]] feed_position earliest(const feed_position& other) const;

  /// Returns a position with the keys of both, which has the later place of each key.
  [[nodiscard]] feed_position latest(const feed_position& other) const;

  /// Returns the small part that has the place of this key. It may include other keys of the same partition.
  [[nodiscard]] feed_position around(std::uint32_t key_hash) const;

private:
  explicit feed_position(std::vector<log_cursor> cursors) : cursors_{std::move(cursors)} {}

  std::vector<log_cursor> cursors_;
};

/// Actor that receives the entries of a feed.
using entry_listener = cafx::typed<entries_seen(followed_entries), void(follow_ended)>;

/// Ends a feed, without `follow_ended`.
struct stop_following {};

/// Handle of a feed. The feed also runs without it.
using log_feed = cafx::typed<void(stop_following)>;

/// Starts a feed, which sends the applied entries to `listener`. It leaves out repeated, refused and removed entries, and
/// gives a manual proposal at the index of its commit. `source` is a `raft_actor` or a `client_actor`. The feed ends with its
/// listener or its source, and keeps no entries in the log: `retain` does. An error names the invalid option.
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
