/// Interface of the application's state machine, the actor that receives all committed entries.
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
#include "kommander/types.hpp"

namespace kommander {

/// Committed entries, in index order, each once per start. Local to the process.
struct apply_entries {
  partition_id partition;     ///< Partition of the entries.
  std::vector<entry> entries; ///< Ascending. The entries of the library leave gaps between their indexes.
  /// True for entries that were applied before an orderly stop. After a crash, the last applied entries may arrive with
  /// `false` again. Every replica applies every entry, so effects such as mails belong into a worker on the leader.
  bool restored = false;
  log_index results_kept = {}; ///< The log has stored the results up to this entry; see `stored_results`.
  /// Version of the rules for all these entries, the same on each replica. It never falls, and is at most
  /// `machine_handle::version`. include/reference/versions.md shows its use.
  std::uint32_t version = 1;
};

/// Thrown within `apply_each` or by `store_rules::apply` to refuse an entry, before it has changed anything. The caller of
/// the proposal gets `status::refused` with this text, and every other node refuses the entry as well.
struct refused : std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Place at which an exception has stopped the state machine.
struct apply_stop {
  std::vector<entry> rest;   ///< The entry that has thrown, and all later ones of the message.
  std::exception_ptr thrown; ///< The exception.
};

/// Answer to entries. Each refusal also becomes a `replication_error` event, and delivery continues.
struct applied {
  /// The state up to this entry survives a crash, so the log may be compacted up to here. 0: no news. A state machine
  /// that reports this index must do so from its first answer on.
  log_index durable_index;
  /// Answers and refusals, which every replica must give alike. An entry without a result is applied, with an empty answer.
  std::vector<entry_result> results = {};
  std::optional<apply_stop> stop = {}; ///< Set by `apply_each`. Unset: the machine has handled all entries.
  /// Size of the partition's state, for the status, automatic splits and placement; may be an estimate. 0: no news, so
  /// an empty state reports 1.
  std::uint64_t state_bytes = 0;
  state_middle middle = {}; ///< Only with `state_bytes`. Not told: an automatic split halves the range of key hashes.
};

/// Calls `apply(entry)` for each entry, and returns the results without a `durable_index`. `apply` returns the answer
/// to the proposer: `bytes`, a `std::string`, or nothing. It refuses the entry with `refused`.
///
/// Any other exception stops the partition on this node, and the error names this entry. The entries before it count
/// as applied and are not delivered again, so keep their effects. The entry that throws must leave no effect.
template <class Apply>
applied apply_each(const apply_entries& committed, Apply apply) {
  applied answer;
  for (auto next = committed.entries.begin(); next != committed.entries.end() && !answer.stop; ++next) {
    try {
      if constexpr (std::is_void_v<decltype(apply(*next))>)
        apply(*next);
      else if (bytes said{apply(*next)}; !said.empty())
        answer.results.push_back({next->index, std::move(said)});
    } catch (const refused& why) {
      answer.results.push_back({next->index, bytes{why.what()}, true});
    } catch (...) {
      answer.stop = apply_stop{{next, committed.entries.end()}, std::current_exception()};
    }
  }
  return answer;
}

/// Question of a `query`. The machine has applied at least all entries that the answer must include.
struct machine_query {
  partition_id partition;    ///< Partition that is asked.
  bytes payload;             ///< As in `query`.
  std::uint32_t version = 1; ///< Version in effect. The last entry that the machine has received may have a lower one.
  /// This replica's estimate of the present `entry::steady_time`. It tells whether a deadline is due. Only an entry may act on that.
  time_span steady_time = {};
  /// Key hashes for which this answer is valid; they include the key of the query. The machine may also hold data of other keys,
  /// which move, so a question about many keys must leave those out. Unset: the partition owns no range of keys.
  std::optional<hash_range> keys = {};
};

/// Answer to a question. An `error` or an exception in its place: the caller gets `errored` with its text.
struct machine_answer {
  bytes payload; ///< As in `query_result`.
};

/// Handler for a state machine that answers no queries: `return {apply, no_queries};`. A `query` gets `errored`.
inline constexpr auto no_queries = [](const machine_query&) -> machine_answer {
  throw std::logic_error{"it answers no queries: replace no_queries by a handler for machine_query"};
};

/// Actor of the application. It receives the next message of a partition after its answer to the last one. One actor
/// may serve all partitions. An `error` as the answer to entries counts as an exception, see below. Only entries of kind
/// `command` are delivered.
///
/// A start delivers entries again, and they must get the same results as before. A state machine that stores its data
/// would have to skip such entries, so it is a `full_state_machine`.
///
/// A handler that throws stops only its partition on this node, at that entry; the actor continues. With `apply_each`,
/// the error names the entry at once, otherwise after a restart of the node. Restart the node with a corrected state
/// machine, or remove the entry with `rollback_proposal`. Partition 0 itself continues: only the application's entries
/// in it wait.
using state_machine = cafx::typed<applied(apply_entries), machine_answer(machine_query)>;

// -- durability, export and import --------------------------------------------------------------------------------

/// Asks for the durable state of the machine. Sent once per start, before any entry.
struct get_durable_index {
  partition_id partition;    ///< Partition that starts on this node.
  std::uint64_t cluster = 0; ///< Random id of the cluster. 0: not known yet.
  /// The node's `disk_reserve_bytes`, of which at most a tenth of a disk applies. A machine that frees deleted data lazily should
  /// hurry as its free space approaches the reserve. 0: no reserve.
  std::uint64_t disk_reserve_bytes = 0;
};

/// Durable state of the machine.
struct durable_state {
  /// Entries up to here are not delivered again. 0: no state. The index must not be below any reported or imported one:
  /// the log may lack the entries in between, and the partition then does not start on this node.
  log_index index;
  /// `get_durable_index::cluster` at the time when this state was empty; the machine stores it with the state. The
  /// partition does not start with the data of another cluster. 0: not checked.
  std::uint64_t cluster = 0;
  std::uint64_t state_bytes = 0; ///< As in `applied`.
  /// Directory of the machine's files. The node refuses proposals before its disk is full. Empty: no disk is watched.
  std::string directory = {};
  /// Results of the entries up to `index`, stored atomically with them. After an import, the list begins after its index. A
  /// state machine that never answers or refuses returns `stored_results{}`. Unset: a proposal that is repeated after a
  /// restart may get `result_lost`.
  std::optional<stored_results> results = {};
  state_middle middle = {}; ///< As in `applied`.
  /// True if `export_range` works while the keys still change; see `export_range::fenced`. False: writes to the moving keys wait
  /// for the whole copy. Also report `state_bytes`, which limits the size of a copy without a fence.
  bool exports_under_writes = false;
};

/// Requests a part of the state after exactly the entries that the machine received before this message, up to `index`.
/// An empty cursor starts an export: the machine fixes its state, and later parts come from this fixed state, even
/// while it applies further entries. Use shared or versioned data to avoid a slow copy. Several exports may run at the
/// same time, each with its own session.
struct export_state {
  partition_id partition;    ///< Partition of the state.
  std::uint64_t session = 0; ///< Number of the export, the same for all its parts.
  log_index index;           ///< Last entry that the state includes.
  bytes cursor;              ///< Cursor of the previous part. Empty: start.
  std::size_t bytes_max = 0; ///< Wanted size of the part.
};

/// Part of an exported state. An `error` in its place ends the session; the library tries again later.
struct state_chunk {
  bytes data;   ///< At most about `bytes_max` bytes. Only the last part may be empty.
  bytes cursor; ///< Position of the next part, in a format of the machine. Only the last part may have an empty one.
  bool last = false; ///< True if this is the last part.
  /// Sum of `record_digest` over the records of this part, to compare replicas that export in different orders or parts. 0:
  /// not told; replicas with different bytes can then not be compared. `export_range` needs none.
  std::uint64_t digest = 0;
};

/// Ends an export. The machine releases the fixed state of the session.
struct end_export {
  partition_id partition;    ///< Partition of the state.
  std::uint64_t session = 0; ///< As in `export_state` or `export_range`.
};

/// Part of a state that another node has exported. Each part follows the answer to the previous one. The machine stores
/// the parts separately. With the last part it replaces its state atomically and durably, and `index` becomes its
/// durable index. Offset 0 starts a new import and discards an unfinished one.
///
/// In a `reseed`, the machine may hold the entry `index` already, and imports the state nevertheless.
///
/// The state is one stream of bytes. A part may end at any byte of it, also within an exported part.
struct import_state {
  partition_id partition;    ///< Partition of the state.
  std::uint64_t session = 0; ///< Number of the import, the same for all its parts.
  log_index index;           ///< Last entry that the state includes.
  std::uint64_t offset = 0;  ///< Position of `data` in the whole state.
  bytes data;                ///< Next bytes of the state.
  bool last = false;         ///< True if this is the last part.
};

/// Answer to `import_state` and `import_range`.
/// `ok`: the part is stored; with the last part, the new state is in use and durable. Otherwise, or with an `error`,
/// the import ends and the machine keeps its old state.
struct import_result {
  bool ok = false;               ///< True if the part was accepted.
  std::string reason;            ///< Explanation for the user.
  log_index durable_index = {};  ///< After `import_range`: as in `applied`.
  std::uint64_t state_bytes = 0; ///< As in `applied`.
  state_middle middle = {};      ///< As in `applied`.
};

/// Cancels an import. The machine discards the stored parts.
struct abort_import {
  partition_id partition;    ///< Partition of the state.
  std::uint64_t session = 0; ///< As in `import_state`.
};

/// The partition has left this node, or the cluster: the machine deletes its data. No other message for the partition
/// follows until the next `get_durable_index`. A crash may prevent this message.
struct drop_partition {
  partition_id partition; ///< Partition of the data.
};

/// State machine that reports its durable state and exports it to other nodes. A node that needs compacted entries
/// receives this state instead. Without an export, the node stays behind (`snapshot_required`).
using full_state_machine =
  cafx::extended<state_machine, durable_state(get_durable_index), state_chunk(export_state), void(end_export),
                 import_result(import_state), void(abort_import), void(drop_partition)>;

// -- keys that move -------------------------------------------------------------------------------------------------

/// Like `export_state`, but only for the keys that move. Once `fenced`, the partition refuses writes to them, so their data do
/// not change. `end_export` to the source ends the session. Session numbers are unique within a partition.
struct export_range {
  moving_state what;          ///< Operation, its partitions, and the keys that move.
  std::uint64_t session = 0;  ///< As in `export_state`.
  bytes cursor;               ///< As in `export_state`.
  std::size_t bytes_max = 0;  ///< As in `export_state`.
  time_span steady_time = {}; ///< Steady time of the source. Export each deadline as its distance from this time.
  /// False, only with `durable_state::exports_under_writes`: entries still change these keys. Later parts of the session must then
  /// also carry each change and removal of data that earlier parts had. Each part has a cursor, and `last` only means that little
  /// remains. The library then fences the keys, and continues the session until the next `last` with `fenced`. The fence
  /// may also come earlier or later. Keep parts with changes within `bytes_max`, too.
  bool fenced = true;
};

/// Part of an exported range, delivered in order through the log of `what.target` to each of its replicas, like an
/// entry: once per start, and again after a restart. Each part adds data to the machine. Offset 0 starts a new copy,
/// which replaces the earlier parts of the same operation. Parts may be applied at once, because nothing reads or
/// writes these keys before the last part. The machine must remember which keys came with the latest operation, also in
/// `export_state`, because a `drop_range` may remove them. Unlike in `import_state`, each part is exactly one
/// exported part.
///
/// A machine that answers an `error` or `ok == false` must not count `index` as applied. It then receives no further
/// entries of the target. If it is the leader's machine, the operation is rolled back, and all machines continue.
/// Otherwise the operation may succeed without this replica; a restart of its node delivers the part again.
struct import_range {
  moving_state what;          ///< Operation, its partitions, and the keys that move.
  log_index index;            ///< Entry of this part in the log of the target.
  std::uint64_t offset = 0;   ///< Position of `data` in the whole copy, in bytes.
  bytes data;                 ///< `state_chunk::data` of one exported part.
  bool last = false;          ///< True if this is the last part.
  std::uint32_t version = 1;  ///< As in `apply_entries`. At least the version of the source.
  time_span steady_time = {}; ///< Steady time of the target at `index`. Add it to each exported distance.
};

/// Delivered through the log, like an entry: the machine deletes data that the partition no longer owns. In the source
/// of a split (`partition` is `what.source`): the moved data. In the target of a failed merge: the copied data. An
/// exception stops the partition on this node, as with `apply_entries`.
struct drop_range {
  moving_state what;      ///< Operation, its partitions, and the keys to delete.
  partition_id partition; ///< Partition that deletes the data.
  log_index index;        ///< Entry of this message in the log of `partition`.
};

/// State machine that can divide its state, so that partitions split and merge with their data.
using divisible_state_machine =
  cafx::extended<full_state_machine, state_chunk(export_range), import_result(import_range), applied(drop_range)>;

/// Returns true if an entry may use the disk reserve, because it removes data or at least adds none. While disks are full, the leader
/// accepts only such proposals. Judge by what the entry will do, never by a label that a caller can put on any write. The function
/// runs on the leader's thread for several partitions at a time, and must not block. An exception counts as false.
using reserve_filter = std::function<bool(std::string_view type, const bytes& payload)>;

namespace detail {
class store_health;
} // namespace detail

/// Handle of any state machine. It detects the interface from the type of the actor handle, which may have further
/// messages of the application. A handle with only a part of an interface does not compile.
struct machine_handle {
  machine_handle() = default;

  /// Gives a machine its `version`: `machine_handle{system.spawn(bank), 2}`.
  machine_handle(machine_handle machine, std::uint32_t newest) : machine_handle{std::move(machine)} {
    version = newest;
  }

  /// Takes a typed actor. By value: a moved-in handle leaves no reference that would keep the actor alive.
  template <class... Signatures>
  machine_handle(caf::typed_actor<Signatures...> x) { // NOLINT: implicit on purpose
    using given = caf::typed_actor<Signatures...>;
    if constexpr (takes_any<given, export_range, import_range, drop_range>)
      static_assert(cafx::understands<divisible_state_machine, given>,
                    "this actor has only a part of divisible_state_machine: declare it with that type, or with "
                    "cafx::extended<divisible_state_machine, ...>");
    else if constexpr (takes_any<given, get_durable_index, export_state, end_export, import_state, abort_import,
                                 drop_partition>)
      static_assert(cafx::understands<full_state_machine, given>,
                    "this actor has only a part of full_state_machine: declare it with that type, or with "
                    "cafx::extended<full_state_machine, ...>");
    else
      static_assert(cafx::understands<state_machine, given>,
                    "this actor is no state_machine: declare it with that type, and handle apply_entries and "
                    "machine_query (or use no_queries)");
    if constexpr (cafx::understands<state_machine, given>)
      plain = state_machine{x};
    if constexpr (cafx::understands<full_state_machine, given>)
      full = full_state_machine{x};
    if constexpr (cafx::understands<divisible_state_machine, given>)
      divisible = divisible_state_machine{x};
  }

  /// Gives one compiler error for an actor without a type.
  template <std::same_as<caf::actor> Untyped>
  machine_handle(Untyped) { // NOLINT: implicit, so that the compiler prints this text
    static_assert(sizeof(Untyped) == 0,
                  "this actor has no type: let its function return state_machine::behavior_type, not caf::behavior");
  }

  /// True if the handle has an actor.
  explicit operator bool() const noexcept {
    return static_cast<bool>(plain);
  }

  state_machine plain;               ///< The machine with its smallest interface. Invalid: no machine.
  full_state_machine full;           ///< Invalid if the machine does not support it.
  divisible_state_machine divisible; ///< Invalid if the machine does not support it.
  /// Newest version of the rules that this machine can apply, at least 1. All machines of a node have the same one. The
  /// cluster uses a version when all members have it, and then refuses older nodes.
  std::uint32_t version = 1;
  /// Name of the application's rules, up to 64 bytes; the same for all machines of a node. Nodes with different names refuse
  /// each other. A log and its backups stay with their first name, also if that is empty.
  std::string name = {};
  /// Lets the node notice that a `row_store` has failed, and rebuild it. A machine that wraps a store copies it. Null: no store.
  std::shared_ptr<detail::store_health> store = {};
  reserve_filter may_use_reserve = {}; ///< Selects the entries that a full disk still accepts. Empty: none.

private:
  template <class Handle, class... Requests>
  static constexpr bool takes_any = (cafx::accepts<Handle, Requests> || ...);
};

/// Returns the state machine of a partition. Called when the partition starts on this node, also in the `reseed` of a
/// replica that has failed.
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
KOMMANDER_LOCAL_MESSAGE(20'241, kommander::machine_answer)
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
