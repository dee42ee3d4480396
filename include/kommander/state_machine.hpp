/// Interface of the application's state machine, the actor that receives all committed entries. kommander/class_machine.hpp
/// makes one from a plain class.
#pragma once

#include <concepts>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "kommander/detail/caf_compat.hpp"
#include "kommander/entry.hpp"
#include "kommander/partition_map.hpp"
#include "kommander/status.hpp"
#include "kommander/types.hpp"

namespace kommander {

/// Committed entries in index order, each delivered once per node start. Process-local.
struct apply_entries {
  partition_id partition;     ///< Partition of the entries.
  std::vector<entry> entries; ///< In index order, with gaps where the library's own entries are.
  /// True when replaying entries that were applied before a clean shutdown. After a crash, the latest ones may be
  /// redelivered with `false`. Every replica applies every entry, so side effects belong in a worker on the leader.
  bool restored = false;
  log_index results_kept = {}; ///< The log has persisted the results up to this index; see `stored_results`.
  /// The state machine version to apply these entries with, identical on all replicas. It never decreases and never
  /// exceeds `machine_handle::version`. See docs/reference/versions.md.
  std::uint32_t version = 1;
};

/// Throw this inside `apply_each` or `store_rules::apply` to reject an entry before it has changed anything. The
/// proposer gets `status::rejected` with this message. Every other node rejects the entry as well.
struct rejection : std::runtime_error {
  /// Takes the reason for the proposer. The compiler warns if `throw` is missing.
  [[nodiscard]] explicit rejection(const std::string& reason) : runtime_error{reason} {}

  /// Adds a code that callers test with `has_code`: a value of your own enum, for which `to_string(code)` returns a name
  /// without ':'. The rejection is stored and sent as "name: reason", so a name must not change between releases.
  template <class Code>
  requires(std::is_enum_v<Code>) [[nodiscard]] rejection(Code code, const std::string& reason)
    : runtime_error{std::string{to_string(code)} + ": " + reason} {}
};

/// True if the encoded rejection `reason`, such as `rejected::reason`, carries this code.
template <class Code>
requires std::is_enum_v<Code>
bool has_code(std::string_view reason, Code code) {
  return reason.starts_with(std::string{to_string(code)} + ": ");
}

/// True if a request was rejected, or its workflow has failed, with this code or unique key. False for any status other
/// than `status::rejected` and `status::workflow_failed`.
template <class Code>
bool has_code(const failure& error, const Code& code) {
  auto has_reason = error.code == status::rejected || error.code == status::workflow_failed;
  return has_reason && has_code(std::string_view{error.message}, code);
}

/// Where an exception stopped the state machine.
struct apply_stop {
  std::vector<entry> rest;   ///< The entry that threw, followed by the rest of the message.
  std::exception_ptr thrown; ///< The exception.
};

/// Response to `apply_entries`. Each rejection also raises a `replication_error` event, and delivery continues.
struct applied {
  /// The state up to this entry survives a crash, so the log may be compacted up to here. 0 means unchanged. A state
  /// machine that reports this index must do so from its first response on.
  log_index durable_index;
  /// Responses and rejections, which must be identical on all replicas. Omitted entries succeed with an empty response.
  std::vector<entry_result> results = {};
  std::optional<apply_stop> stop = {}; ///< Set by `apply_each` after an exception. Unset if all entries were handled.
  /// Approximate size of the partition's state, for status, automatic splits and placement. 0 means unchanged, so
  /// report 1 for an empty state.
  std::uint64_t state_bytes = 0;
  state_midpoint middle = {}; ///< Used only with `state_bytes`. If unreported, automatic splits halve the hash range.
};

/// Calls `apply(entry)` for each entry and collects the results, leaving `durable_index` unset. `apply` returns the
/// response as `bytes` or `std::string`, or returns nothing. It throws `rejection` to reject the entry.
///
/// Any other exception stops the partition on this node, with an error that names the entry. Earlier entries count as
/// applied and are not redelivered, so keep their effects. The entry that throws must leave no effect.
template <class Apply>
applied apply_each(const apply_entries& committed, Apply apply) {
  cafx::callback_scope scope{cafx::callback_scope::kind::state_machine};
  applied response;
  for (auto next = committed.entries.begin(); next != committed.entries.end() && !response.stop; ++next) {
    try {
      if constexpr (std::is_void_v<decltype(apply(*next))>)
        apply(*next);
      else if (bytes output{apply(*next)}; !output.empty())
        response.results.push_back({next->index, std::move(output)});
    } catch (const rejection& error) {
      response.results.push_back({next->index, bytes{error.what()}, true});
    } catch (...) {
      response.stop = apply_stop{{next, committed.entries.end()}, std::current_exception()};
    }
  }
  return response;
}

/// A `query` as the state machine receives it, after all entries that the response must reflect have been applied.
struct machine_query {
  partition_id partition;    ///< The queried partition.
  bytes payload;             ///< The query, in an application-defined format.
  std::uint32_t version = 1; ///< Version in effect, which may be higher than that of the last delivered entry.
  /// Estimate of the current `entry::steady_time`. It shows whether a deadline is due, but only an entry may act on it.
  time_span steady_time = {};
  /// Key hashes that the response is valid for, including the query's key. The state machine may also hold other keys
  /// that are moving, so multi-key queries must filter by this range. Unset for an unrouted partition.
  std::optional<hash_range> keys = {};
};

/// Response to `machine_query`. If the handler throws or returns an error, the caller gets `errored` with its message.
struct machine_response {
  bytes payload; ///< Returned to the caller as `query_result::response`; up to `response_bytes_max` bytes.
};

/// Handler for a state machine without queries: `return {apply, no_queries};`. Every `query` fails with `errored`.
inline constexpr auto no_queries = [](const machine_query&) -> machine_response {
  throw std::logic_error{"it serves no queries: replace no_queries with a handler for machine_query"};
};

/// The application's state machine actor. One actor may serve all partitions. It gets a partition's next message only
/// after responding to the previous one, and sees only entries of kind `command`.
///
/// Entries are replayed at startup and must produce the same results as before. A state machine that persists its data
/// would have to skip them, so it must be a `full_state_machine`.
///
/// If a handler throws, or responds to entries with an `error`, that partition stops at that entry on this node, while
/// the actor keeps running. The error names the entry immediately with `apply_each`, and otherwise after a restart. To
/// recover, restart the node with a fixed state machine or remove the entry with `rollback_proposal`. Partition 0
/// itself keeps running; only its application entries wait.
using state_machine = cafx::typed<applied(apply_entries), machine_response(machine_query)>;

// -- durability, export and import --------------------------------------------------------------------------------

/// Asks what the state machine has persisted. Sent once per start, before any entry.
struct get_durable_index {
  partition_id partition;    ///< The partition that is starting on this node.
  std::uint64_t cluster = 0; ///< Random cluster id, or 0 if not known yet.
  /// The node's disk reserve, or 0 for none; it is capped at a tenth of the disk. A state machine that reclaims space
  /// lazily should speed up as its free space approaches the reserve.
  std::uint64_t disk_reserve_bytes = 0;
};

/// Response to `get_durable_index`.
struct durable_state {
  /// Entries up to here are not replayed; 0 means no state. Must not be below any index reported or imported earlier.
  /// Otherwise the log may lack the entries in between, and the partition will not start on this node.
  log_index index;
  /// The cluster id that is stored with the state. If there is none or it is 0, store and return
  /// `get_durable_index::cluster`. The partition does not start without it, or with another cluster's data.
  std::uint64_t cluster = 0;
  std::uint64_t state_bytes = 0; ///< Approximate state size, or 0 if unreported. Report 1 for an empty state.
  /// Directory of the state machine's files, if any. The node stops accepting proposals before that disk fills up.
  std::string directory = {};
  /// Results of the entries up to `index`, persisted atomically with them. After an import, the list starts after the
  /// imported index. Return `stored_results{}` if the state machine never responds or rejects. If unset, a proposal
  /// retried after a restart may get `result_lost`.
  std::optional<stored_results> results = {};
  state_midpoint middle = {}; ///< Where an automatic split should divide the state. Used only with `state_bytes`.
  /// True if `export_range` supports concurrent writes; see `export_range::fenced`. Otherwise writes to the moving keys
  /// wait for the whole copy. Also report `state_bytes`, which bounds the size of an unfenced copy.
  bool exports_under_writes = false;
};

/// Requests a chunk of a snapshot that reflects exactly the entries received so far, up to `index`. An empty cursor
/// starts the export: the state machine takes a point-in-time view and serves all chunks from it while it keeps
/// applying entries. Use shared or versioned data to avoid a slow copy. Several exports may run concurrently, each with
/// its own session.
struct export_state {
  partition_id partition;    ///< Partition of the state.
  std::uint64_t session = 0; ///< Identifies the export; the same for all its chunks.
  log_index index;           ///< Last entry that the state includes.
  bytes cursor;              ///< The previous chunk's cursor, or empty to start.
  std::size_t bytes_max = 0; ///< Target chunk size.
};

/// A chunk of exported state. Responding with an `error` instead ends the session, and the library retries later.
struct state_chunk {
  bytes data;        ///< Roughly `bytes_max` bytes at most. Only the last chunk may be empty.
  bytes cursor;      ///< Opaque position of the next chunk. May be empty only in the last one.
  bool last = false; ///< True if this is the last chunk.
  /// Sum of `record_digest` over this chunk's records, so replicas can be compared regardless of export order and
  /// chunking. If 0, only byte-identical exports can be compared. Not needed for `export_range`.
  std::uint64_t digest = 0;
};

/// Ends an export, so the state machine can release its point-in-time view.
struct end_export {
  partition_id partition;    ///< Partition of the state.
  std::uint64_t session = 0; ///< The session of the `export_state` or `export_range`.
};

/// A chunk of another node's snapshot, sent once the previous chunk is acknowledged. Stage the chunks apart from the
/// live state. On the last one, replace the state atomically and durably; `index` becomes the durable index. Offset 0
/// starts a new import and discards any unfinished one.
///
/// During a `reseed`, import the snapshot even if entry `index` is already applied.
///
/// The snapshot is a byte stream: chunk boundaries need not match those of the export.
struct import_state {
  partition_id partition;    ///< Partition of the state.
  std::uint64_t session = 0; ///< Identifies the import; the same for all its chunks.
  log_index index;           ///< Last entry that the state includes.
  std::uint64_t offset = 0;  ///< Byte offset of `data` in the snapshot.
  bytes data;                ///< Next bytes of the state.
  bool last = false;         ///< True if this is the last chunk.
};

/// Response to `import_state` and `import_range`.
/// `ok` means that the chunk is stored and, after the last one, that the new state is live and durable. Otherwise, or on an
/// `error`, the state machine must keep its old state. After an exception, the replica halts until an import succeeds.
struct import_result {
  bool ok = false;               ///< True if the chunk was accepted.
  std::string reason;            ///< Human-readable error message.
  log_index durable_index = {};  ///< After `import_range`, the last entry that survives a crash; 0 if unchanged.
  std::uint64_t state_bytes = 0; ///< Approximate state size, or 0 if unchanged.
  state_midpoint middle = {};    ///< Where an automatic split should divide the state. Needs `state_bytes`.
};

/// Cancels an import. The state machine discards the staged chunks.
struct abort_import {
  partition_id partition;    ///< Partition of the state.
  std::uint64_t session = 0; ///< The session of the `import_state`.
};

/// The partition was removed from this node or from the cluster, so delete its data. Nothing more arrives for it until
/// the next `get_durable_index`. This message can be lost in a crash.
struct drop_partition {
  partition_id partition; ///< Partition of the data.
};

/// A state machine that reports its durable state and supports snapshots. A node that needs compacted entries receives
/// a snapshot instead; without snapshot support, it cannot catch up (`snapshot_required`).
using full_state_machine =
  cafx::extended<state_machine, durable_state(get_durable_index), state_chunk(export_state), void(end_export),
                 import_result(import_state), void(abort_import), void(drop_partition)>;

// -- moving keys --- -------------------------------------------------------------------------------------------------

/// Like `export_state`, but only for the moving keys. Once `fenced`, the partition accepts no writes to them. An
/// `end_export` for the source ends the session.
struct export_range {
  moving_state what;          ///< The operation, its partitions and the moving keys.
  std::uint64_t session = 0;  ///< Identifies the export; unique within the partition.
  bytes cursor;               ///< The previous chunk's cursor, or empty to start.
  std::size_t bytes_max = 0;  ///< Target chunk size.
  time_span steady_time = {}; ///< The source's steady time. Export deadlines relative to it.
  /// False while entries still modify these keys, which requires `durable_state::exports_under_writes`. Later chunks
  /// must then also carry updates and deletions of data already exported, still within `bytes_max`. Every chunk needs a
  /// cursor, and `last` only means that little remains. The library then fences the keys, though it may do so earlier
  /// or later, and continues the session until a fenced request returns `last`.
  bool fenced = true;
};

/// Exactly one exported chunk of a range. It reaches each replica of `what.target` through the log, like an entry: in
/// order, once per start, and again after a restart. Offset 0 starts a new copy that replaces earlier chunks of the
/// same operation. Chunks can go straight into the live state, because nothing accesses these keys before the last one.
/// Remember which keys the latest operation brought, and include that in `export_state`, because a `drop_range` may
/// remove them.
///
/// After responding with an `error` or `ok == false`, the state machine must not count `index` as applied, and receives
/// no more entries of the target. On the leader, this rolls the operation back and all state machines continue. On a
/// follower, the operation may succeed without this replica; restarting its node redelivers the chunk.
struct import_range {
  moving_state what;          ///< The operation, its partitions and the moving keys.
  log_index index;            ///< This chunk's index in the target's log.
  std::uint64_t offset = 0;   ///< Byte offset of `data` in the whole copy.
  bytes data;                 ///< The `state_chunk::data` of one exported chunk.
  bool last = false;          ///< True if this is the last chunk.
  std::uint32_t version = 1;  ///< State machine version in effect; at least the source's version.
  time_span steady_time = {}; ///< The target's steady time at `index`. Add it to each relative deadline.
};

/// Deletes data that the partition no longer owns: the moved keys in the source of a split (`partition` is
/// `what.source`), or the copy in the target of a failed merge. It is delivered through the log like an entry, and an
/// exception likewise stops the partition on this node.
struct drop_range {
  moving_state what;      ///< Operation, its partitions, and the keys to delete.
  partition_id partition; ///< Partition that deletes the data.
  log_index index;        ///< This message's index in the log of `partition`.
};

/// A state machine that can move key ranges, so that data follows splits and merges.
using divisible_state_machine =
  cafx::extended<full_state_machine, state_chunk(export_range), import_result(import_range), applied(drop_range)>;

/// Returns true if an entry may use the disk reserve because it frees data or at least adds none. While disks are full,
/// the leader accepts only such proposals. Decide by what the entry does, never by a label that callers control. Runs
/// on the leader's thread, concurrently for several partitions, and must not block. An exception counts as false.
using reserve_filter = std::function<bool(std::string_view type, const bytes& payload)>;

namespace detail {
class store_health;
} // namespace detail

/// A handle to any kind of state machine. The interface is deduced from the actor's type, which may include additional
/// application messages. An incomplete interface is a compiler error.
struct machine_handle {
  machine_handle() = default;

  /// Sets the state machine's `version`: `machine_handle{system.spawn(bank), 2}`.
  machine_handle(machine_handle machine, std::uint32_t newest) : machine_handle{std::move(machine)} {
    version = newest;
  }

  /// Wraps a typed actor. Takes it by value, so a moved-in handle leaves no reference that keeps the actor alive.
  template <class... Signatures>
  machine_handle(caf::typed_actor<Signatures...> x) { // NOLINT: implicit on purpose
    using handle_type = caf::typed_actor<Signatures...>;
    if constexpr (takes_any<handle_type, export_range, import_range, drop_range>)
      static_assert(cafx::understands<divisible_state_machine, handle_type>,
                    "this actor implements only part of divisible_state_machine: declare it with that type, or with "
                    "cafx::extended<divisible_state_machine, ...>");
    else if constexpr (takes_any<handle_type, get_durable_index, export_state, end_export, import_state, abort_import,
                                 drop_partition>)
      static_assert(cafx::understands<full_state_machine, handle_type>,
                    "this actor implements only part of full_state_machine: declare it with that type, or with "
                    "cafx::extended<full_state_machine, ...>");
    else
      static_assert(cafx::understands<state_machine, handle_type>,
                    "this actor is not a state_machine: declare it with that type, and handle apply_entries and "
                    "machine_query (or use no_queries)");
    if constexpr (cafx::understands<state_machine, handle_type>)
      plain = state_machine{x};
    if constexpr (cafx::understands<full_state_machine, handle_type>)
      full = full_state_machine{x};
    if constexpr (cafx::understands<divisible_state_machine, handle_type>)
      divisible = divisible_state_machine{x};
  }

  /// Produces a single, clear compiler error for an untyped actor.
  template <std::same_as<caf::actor> Untyped>
  machine_handle(Untyped) { // NOLINT: implicit, so that the compiler prints this text
    static_assert(sizeof(Untyped) == 0,
                  "this actor is untyped: make its function return state_machine::behavior_type, not caf::behavior");
  }

  /// True if the handle refers to an actor.
  explicit operator bool() const noexcept {
    return static_cast<bool>(plain);
  }

  state_machine plain;               ///< The basic interface. Null if there is no state machine.
  full_state_machine full;           ///< The snapshot interface, or null if unsupported.
  divisible_state_machine divisible; ///< The split and merge interface, or null if unsupported.
  /// Newest version of the application logic that this state machine supports; at least 1, and the same throughout a
  /// node. The cluster switches to a version once all members have it, and then rejects older nodes.
  std::uint32_t version = 1;
  /// Identifies the application; up to 64 bytes, and the same throughout a node. Nodes with different names reject each
  /// other. A log and its backups stay bound to their first name, even an empty one.
  std::string name = {};
  /// Lets the node maintain the files of a `row_store` or a `class_machine`. Copy it when wrapping one. Otherwise null.
  std::shared_ptr<detail::store_health> store = {};
  reserve_filter may_use_reserve = {}; ///< Selects the entries accepted on a full disk. By default, none are.

private:
  template <class Handle, class... Requests>
  static constexpr bool takes_any = (cafx::accepts<Handle, Requests> || ...);
};

/// Creates a partition's state machine. Called when the partition starts on this node, including when a `reseed`
/// restarts a failed replica.
using state_machine_factory = std::function<machine_handle(partition_id)>;

} // namespace kommander

namespace kommander::cafx {

// -- handlers that may throw ----------------------------------------------------------------------------------------

template <>
inline constexpr bool survives_exceptions<apply_entries> = true;
template <>
inline constexpr bool survives_exceptions<machine_query> = true;
template <>
inline constexpr bool survives_exceptions<get_durable_index> = true;
template <>
inline constexpr bool survives_exceptions<export_state> = true;
template <>
inline constexpr bool survives_exceptions<end_export> = true;
template <>
inline constexpr bool survives_exceptions<import_state> = true;
template <>
inline constexpr bool survives_exceptions<abort_import> = true;
template <>
inline constexpr bool survives_exceptions<export_range> = true;
template <>
inline constexpr bool survives_exceptions<import_range> = true;
template <>
inline constexpr bool survives_exceptions<drop_range> = true;
template <>
inline constexpr bool survives_exceptions<drop_partition> = true;

} // namespace kommander::cafx

KOMMANDER_LOCAL_MESSAGE(20'240, kommander::machine_query)
KOMMANDER_LOCAL_MESSAGE(20'241, kommander::machine_response)
KOMMANDER_LOCAL_MESSAGE(20'242, kommander::apply_entries)
KOMMANDER_LOCAL_MESSAGE(20'243, kommander::applied)
KOMMANDER_LOCAL_MESSAGE(20'244, kommander::get_durable_index)
KOMMANDER_LOCAL_MESSAGE(20'245, kommander::durable_state)
KOMMANDER_LOCAL_MESSAGE(20'246, kommander::export_state)
KOMMANDER_LOCAL_MESSAGE(20'247, kommander::state_chunk)
KOMMANDER_LOCAL_MESSAGE(20'248, kommander::end_export)
KOMMANDER_LOCAL_MESSAGE(20'249, kommander::import_state)
KOMMANDER_LOCAL_MESSAGE(20'250, kommander::import_result)
KOMMANDER_LOCAL_MESSAGE(20'251, kommander::abort_import)
KOMMANDER_LOCAL_MESSAGE(20'252, kommander::export_range)
KOMMANDER_LOCAL_MESSAGE(20'253, kommander::import_range)
KOMMANDER_LOCAL_MESSAGE(20'254, kommander::drop_range)
KOMMANDER_LOCAL_MESSAGE(20'255, kommander::drop_partition)
