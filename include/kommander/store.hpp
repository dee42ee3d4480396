/// Rows on RocksDB as a state machine (include/reference/store.md). The application writes only its rules, as reads and writes
/// of rows. The store does the syncs, snapshots, splits and merges, and waits on a full disk.
///
/// Each row belongs to one key hash, and an entry touches only the rows of its own. So a split never tears them apart.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "kommander/detail/needs_rocksdb.hpp"
#include "kommander/state_machine.hpp"
#include "kommander/workers.hpp"

namespace rocksdb {
class Env;
} // namespace rocksdb

namespace kommander {

// All nodes must use the same values, so these are not settings. Above them, the entry is refused.
inline constexpr std::size_t row_name_bytes_max = 4096;                  ///< Maximum length of a row's name.
inline constexpr std::size_t row_value_bytes_max = std::size_t{2} << 20; ///< Maximum size of a row's value.
inline constexpr std::size_t entry_rows_bytes_max = std::size_t{16}
                                                    << 20; ///< Maximum size of all changes of one entry.

/// Named value that belongs to one key hash.
struct row {
  std::string name;    ///< Any bytes; unique among the rows of one key hash.
  bytes value = {};    ///< Any bytes.
  bool listed = false; ///< True if `partition_rows::list` finds the row. That costs one more write at its creation.
  /// Time at which the row is due, by the `entry::steady_time` of its partition. It keeps its distance when the row moves.
  /// With `store_rules::deadlines_are_dates`, it is a date instead.
  std::optional<time_span> deadline = {};
  std::uint32_t key_hash = any_key; ///< Owner of the row. The store sets it.

  friend bool operator==(const row&, const row&) = default;
};

/// Names that begin with `prefix`, and are not below `first` and below `end`. Names compare as unsigned bytes.
struct name_range {
  std::string prefix = {}; ///< Beginning of all names. Empty: any.
  std::string first = {};  ///< Lowest name. Empty: from the first row.
  std::string end = {};    ///< Empty: no end.
};

/// Receives rows one by one, and returns false to end the walk. It must not change rows.
using row_visitor = std::function<bool(const row&)>;

/// Rows of one key hash, valid during one call of the rules. After an error of the disk, each function throws; let it pass.
class key_rows {
public:
  /// Returns the row with this name. Unset: there is none.
  [[nodiscard]] virtual std::optional<row> get(std::string_view name) const = 0;

  /// Walks the rows in the order of their names.
  virtual void scan(const name_range& names, const row_visitor& visit) const = 0;

protected:
  ~key_rows() = default;
};

/// Rows of an entry's key hash. Reads include the changes so far. All changes of an entry take effect together, or none.
class entry_rows : public key_rows {
public:
  /// Creates or replaces a row. Throws `refused` above a limit.
  virtual void put(row next) = 0;

  /// Removes a row, if it exists.
  virtual void erase(std::string_view name) = 0;

  /// Returns `apply_entries::version`.
  [[nodiscard]] virtual std::uint32_t version() const noexcept = 0;

  /// Returns a time that is at least the `entry::time` of each earlier entry that has changed these rows, also in another
  /// partition. Refused entries do not count. A manual proposal, or a further payload of one proposal, may have no later time than that.
  [[nodiscard]] virtual hlc_timestamp latest_time() const noexcept = 0;

protected:
  ~entry_rows() = default;
};

/// Maximum number of groups that a partition counts. The rows of other groups count under the
/// empty name. Only the sum is exact then, and no entry fails.
inline constexpr std::size_t row_groups_max = 1024;
/// Maximum length of a group's name, in bytes. A group with a longer name counts under the empty name.
inline constexpr std::size_t row_group_bytes_max = 255;

/// Number of rows by group; see `store_rules::group_of`. A group without rows is absent.
using row_counts = std::map<std::string, std::uint64_t>;

/// Rows of `machine_query::keys` at one moment, valid during one query.
class partition_rows {
public:
  /// Returns the rows of a key. Throws `std::out_of_range` if its hash is not among `machine_query::keys`.
  [[nodiscard]] virtual const key_rows& of(const request_key& key) const = 0;

  /// Walks the `listed` rows with a hash in `keys`, in the order of their names. One call passes over a limited number of other
  /// rows. After these it returns the name at which another call continues. Unset: the walk has ended.
  virtual std::optional<std::string> list(const name_range& names, hash_range keys, const row_visitor& visit) const = 0;

  /// As `row_store::counts`, but only with the rows of `machine_query::keys`.
  [[nodiscard]] virtual row_counts counts() const = 0;

protected:
  ~partition_rows() = default;
};

/// Rules of an application. They run on the store's threads, for several partitions at a time, and keep no state of their own.
struct store_rules {
  std::string name;          ///< As in `machine_handle`. The store refuses a folder with the rows of other rules.
  std::uint32_t version = 1; ///< As in `machine_handle`.
  /// Applies an entry, the same on each replica, and returns the answer. After `throw refused{…}`, the entry has changed nothing.
  /// Any other exception stops the partition on this node, as in `apply_each`.
  std::function<bytes(const entry& next, entry_rows& rows)> apply = {};
  /// Answers a query. Empty: each query gets `errored`.
  std::function<bytes(const machine_query& asked, const partition_rows& rows)> query = {};
  /// Returns the proposal for rows of one key hash that are due; see `serve_deadlines`. The store sets its key. The entry must
  /// check `row::deadline` against its own steady time, and remove the rows or change their deadlines. `due` has at most 256 rows.
  /// A `worker_request` in its place leaves the entry to a worker on this leader, which answers after it.
  std::function<std::variant<propose, worker_request>(const std::vector<row>& due, const key_rows& rows)> on_deadline =
    {};
  /// Returns the group of a row for `row_store::counts`, and always the same one. Empty: the row is not counted.
  std::function<std::string(std::string_view name, bool listed)> group_of = {};
  /// True if each `row::deadline` is a date: the time since 1970 by the clock of `entry::time`. That clock also counts the time
  /// without a running node, but it may jump ahead. False suits leases, which must never end early.
  bool deadlines_are_dates = false;
  /// Selects the entries that a full disk still accepts. Include those of `on_deadline`, or due rows stay. Empty: none.
  reserve_filter may_use_reserve = {};
};

/// Options of `open_store`.
struct store_options {
  std::string folder; ///< Folder of the database. The store creates it, for its owner only.
  /// Memory for all caches, indexes and unwritten changes, whatever the size of the data. At least 8 MiB.
  std::size_t memory_bytes = std::size_t{256} << 20;
  /// False only for the test kit: the store then blocks CAF's scheduler, and follows its time.
  bool own_threads = true;
  rocksdb::Env* env = nullptr; ///< Access to the files, for tests of disks. Null: the default.
};

/// State machine of all partitions of one node: pass it to `spawn_raft`.
class row_store {
public:
  class implementation;

  /// Only `open_store` makes a store.
  explicit row_store(std::shared_ptr<implementation> shared) : shared_{std::move(shared)} {}

  /// Returns the state machine for `spawn_raft`.
  operator machine_handle() const; // NOLINT: implicit on purpose

  /// Lets the leader of each partition propose `store_rules::on_deadline` when rows are due. Call it on each node, after each start.
  /// A partition without due rows stays quiescent. Errors: as in `spawn_on_leader`, and `invalid_argument` without `on_deadline`.
  [[nodiscard]] failure_or<worker_registration> serve_deadlines(const raft_actor& node) const;

  /// Calls `reader` with this replica's rows of one key, on the caller's thread, and blocks for the disk. No entry waits for it. Each
  /// function of `rows` sees all applied entries, also those that arrive meanwhile. The rows are only valid while the partition owns the
  /// key, and a former leader may see anything. So a worker shows its result only after a proposal or a read barrier through its fence.
  /// Throws if the partition is not open, if a snapshot replaces it meanwhile, or from a failure of the store until the
  /// partition is rebuilt, even if `reader` catches the error. A full disk is no error.
  void read(partition_id partition, const request_key& key,
            const std::function<void(const key_rows& rows)>& reader) const;

  /// Returns the number of this replica's rows in each group of `store_rules::group_of`. It does not block or wake the partition.
  /// Rows that move in a split or a merge count in both partitions for a while. Empty if the partition is not open.
  [[nodiscard]] row_counts counts(partition_id partition) const;

private:
  std::shared_ptr<implementation> shared_;
};

/// Opens or creates a store. It closes after its last handle and its node. An error names the directory and the cause.
/// If the store is damaged or belongs to other rules, the error leaves its files unchanged.
/// It blocks. If a store of this process still has the folder, it waits up to 10 s for that one to close.
KOMMANDER_NEEDS_ROCKSDB
failure_or<row_store> open_store(caf::actor_system& system, const store_options& options, store_rules rules);

} // namespace kommander
