/// A state machine that stores rows in RocksDB (docs/reference/store.md). The application supplies only its rules,
/// as row reads and writes. The store handles syncs, snapshots, splits, merges and full disks.
///
/// Each row belongs to one key hash, and an entry touches only the rows of its own hash, so splits never separate them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kommander/detail/needs_rocksdb.hpp"
#include "kommander/state_machine.hpp"
#include "kommander/workers.hpp"

namespace rocksdb {
class Env;
} // namespace rocksdb

namespace kommander {

// Not settings, because all nodes must agree on them. An entry that exceeds one is rejected.
inline constexpr std::size_t row_name_bytes_max = 4096;                  ///< Maximum length of a row's name.
inline constexpr std::size_t row_value_bytes_max = std::size_t{2} << 20; ///< Maximum size of a row's value.
/// Maximum total size of one entry's changes.
inline constexpr std::size_t entry_rows_bytes_max = std::size_t{16} << 20;

/// Named value that belongs to one key hash.
struct row {
  std::string name;    ///< Arbitrary bytes; unique within the key hash.
  bytes value = {};    ///< Arbitrary bytes, up to `row_value_bytes_max`.
  bool listed = false; ///< Whether `partition_rows::list` finds the row. Costs an extra write on creation.
  /// When the row is due, in its partition's `entry::steady_time`. The remaining time is preserved when the row moves.
  /// With `store_rules::deadlines_are_dates`, it is an absolute date instead.
  std::optional<time_span> deadline = {};
  std::uint32_t key_hash = any_key; ///< The key hash that owns the row. Set by the store.

  friend bool operator==(const row&, const row&) = default;
};

/// The names in [`first`, `end`) that start with `prefix`. Names compare as unsigned bytes.
struct name_range {
  std::string prefix = {}; ///< Required prefix; empty matches all names.
  std::string first = {};  ///< Inclusive lower bound; empty for none.
  std::string end = {};    ///< Exclusive upper bound; empty for none.
  bool reverse = false;    ///< Whether a scan begins at the highest name, and descends.
};

/// Called for each row; returns false to stop the scan. If it changes rows, the scan sees the changes to later names.
using row_visitor = std::function<bool(const row&)>;

/// The rows of one key hash, valid during one call of the rules. Disk errors throw; let them propagate.
class key_rows {
public:
  /// Returns the row with this name, if it exists.
  [[nodiscard]] virtual std::optional<row> get(std::string_view name) const = 0;

  /// Visits the rows in name order.
  virtual void scan(const name_range& names, const row_visitor& visit) const = 0;

protected:
  ~key_rows() = default;
};

/// The rows of an entry's key hash. Reads see the entry's own writes, and all its changes commit atomically.
class entry_rows : public key_rows {
public:
  /// Creates or replaces a row. Throws `rejection` if a limit is exceeded.
  virtual void put(row next) = 0;

  /// Removes a row, if it exists.
  virtual void erase(std::string_view name) = 0;

  /// Returns the state machine version to apply this entry with; see `apply_entries::version`.
  [[nodiscard]] virtual std::uint32_t version() const noexcept = 0;

  /// Returns an upper bound on the `entry::time` of all earlier entries that changed these rows, in any partition.
  /// Rejected entries do not count. A manual proposal, or a later payload of the same proposal, need not be newer.
  [[nodiscard]] virtual hlc_timestamp latest_time() const noexcept = 0;

protected:
  ~entry_rows() = default;
};

/// Maximum number of groups counted per partition. Rows of further groups are counted under the empty name, so no entry
/// fails, but only the total stays exact.
inline constexpr std::size_t row_groups_max = 1024;
/// Maximum length of a group name, in bytes. Longer names are counted under the empty name.
inline constexpr std::size_t row_group_bytes_max = 255;

/// Number of rows by group; see `store_rules::group_of`. A group without rows is absent.
using row_counts = std::map<std::string, std::uint64_t>;

/// A point-in-time view of the rows in `machine_query::keys`, valid during one query.
class partition_rows {
public:
  /// Returns the rows of a key. Throws `std::out_of_range` if its hash is not among `machine_query::keys`.
  [[nodiscard]] virtual const key_rows& of(const request_key& key) const = 0;

  /// Visits the `listed` rows with a hash in `keys`, in name order. One call skips only a limited number of other rows,
  /// and then returns the next call's `first` or, in reverse, its `end`. Returns nothing once the scan is finished.
  virtual std::optional<std::string> list(const name_range& names, hash_range keys, const row_visitor& visit) const = 0;

  /// Returns the row count per group, restricted to `machine_query::keys`.
  [[nodiscard]] virtual row_counts counts() const = 0;

protected:
  ~partition_rows() = default;
};

/// How to remove a stored result from a row; see `store_rules::redact`.
struct redaction {
  std::string description; ///< The kind of row, in the plural and without any data: "keyed responses of order".
  /// Must be idempotent, because every replica repeats it until it is applied. The store sets its key.
  propose proposal;
};

/// The application's logic. It runs on the store's threads, concurrently for several partitions, and must be stateless.
struct store_rules {
  std::string name;          ///< Application name, up to 64 bytes. The store rejects data written under another.
  std::uint32_t version = 1; ///< Newest supported version, at least 1; see `machine_handle::version`.
  /// Applies an entry deterministically and returns the response. `throw rejection{…}` discards the entry's changes.
  /// Any other exception stops the partition on this node.
  std::function<bytes(const entry& next, entry_rows& rows)> apply = {};
  /// Serves a query. If empty, every query fails with `errored`.
  std::function<bytes(const machine_query& request, const partition_rows& rows)> query = {};
  /// Builds the proposal for up to 256 due rows of one key hash; see `serve_deadlines`. The store sets its key. The
  /// entry must recheck `row::deadline` against its own steady time, then delete or reschedule the rows.
  std::function<propose(const std::vector<row>& due, const key_rows& rows)> on_deadline = {};
  /// Maps a row to its group for `row_store::counts`, deterministically. Rows with an empty group are not counted.
  std::function<std::string(std::string_view name, bool listed)> group_of = {};
  /// With 0, a store with `group_of` reads all rows at each start to count them. Any other number identifies one
  /// definition of `group_of`, and the store recounts only when that number changes. `UINT32_MAX` is reserved.
  std::uint32_t groups_version = 0;
  /// If true, each `row::deadline` is a time since 1970 on the log clock (`entry::time`). That clock includes downtime
  /// but may jump ahead. Leave it false for leases, which must never expire early.
  bool deadlines_are_dates = false;
  /// Selects the entries accepted on a full disk; by default none. Include those of `on_deadline`, or due rows stay.
  reserve_filter may_use_reserve = {};
  /// Selects rows with a deadline that may hold deleted data and will soon be removed. Returns a digest of such a row's
  /// content, and 0 for any other or missing row. `erase_deleted` waits until each of these digests has changed.
  std::function<std::uint64_t(std::string_view name, const key_rows& rows)> delays_erasure = {};
  /// Selects rows that record an earlier request or its result, and so may hold a copy of deleted data. Returns nothing
  /// for any other, missing or redacted row. `erase_deleted` lists these rows and fails, unless it has `drop_results`.
  std::function<std::optional<redaction>(std::string_view name, const key_rows& rows)> redact = {};
  /// Describes a partition's rows that may hold deleted data, but that only an operator may remove. Unless the result is
  /// empty, `erase_deleted` erases everything else, and then fails with it.
  std::function<std::string(const row_counts& rows)> survives_erasure = {};
  /// False if `apply` returns only metadata, such as revisions. Of a session's results, `erase_deleted` then considers
  /// only the rejections.
  bool responses_hold_data = true;
};

/// Options of `open_store`.
struct store_options {
  std::string directory; ///< Database directory. The store creates it with owner-only access.
  /// Memory budget for caches, indexes and unflushed changes, independent of the data size. At least 8 MiB.
  std::size_t memory_bytes = std::size_t{256} << 20;
  /// Only the test kit clears this, to run the store on CAF's scheduler and clock.
  bool dedicated_threads = true;
  rocksdb::Env* env = nullptr; ///< File access for disk tests, or null for the default.
};

/// The state machine for all partitions of a node. Pass it to `spawn_raft`.
class row_store {
public:
  class implementation;

  /// For library use only; call `open_store`.
  explicit row_store(std::shared_ptr<implementation> shared) : shared_{std::move(shared)} {}

  /// Returns the state machine for `spawn_raft`.
  operator machine_handle() const; // NOLINT: implicit on purpose

  /// Has each partition's leader run `store_rules::on_deadline` for due rows; other partitions stay quiesced. Call it
  /// on every node after every start. Fails like `spawn_on_leader`, or with `invalid_argument` without `on_deadline`.
  [[nodiscard]] failure_or<worker_registration> serve_deadlines(const raft_actor& node) const;

  /// Calls `reader` on the caller's thread with this replica's rows for one key. Blocks on disk I/O but never delays
  /// entries. This is not a snapshot: each access sees all entries applied by then. The rows are valid only while the
  /// partition owns the key, and a deposed leader may see anything, so a worker must confirm its result with a fenced
  /// proposal or read barrier. Throws, even if `reader` catches the error, if the partition is not open, is replaced by
  /// a snapshot meanwhile, or has not been rebuilt since a store failure. A full disk is not an error.
  void read(partition_id partition, const request_key& key,
            const std::function<void(const key_rows& rows)>& reader) const;

  /// Returns this replica's row count per `store_rules::group_of` group, without blocking or waking the partition.
  /// During a split or merge, moving rows count in both partitions for a while. Empty if the partition is not open.
  [[nodiscard]] row_counts counts(partition_id partition) const;

private:
  std::shared_ptr<implementation> shared_;
};

/// Opens or creates a store, which stays open until its last handle and its node are gone. Blocks, and waits up to 10 s
/// if another store in this process still holds the directory. An error names the directory and the cause. A store that
/// is corrupt or belongs to other rules is left untouched.
KOMMANDER_NEEDS_ROCKSDB
failure_or<row_store> open_store(caf::actor_system& system, const store_options& options, store_rules rules);

} // namespace kommander
