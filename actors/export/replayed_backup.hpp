/// The rows of all partitions at a backup's cut, in a temporary store.
///
/// The store and the rules of durable actors apply the backup, as they would in a restored cluster. No host runs, so no
/// message is delivered and no timer fires.
#pragma once

#include <map>
#include <memory>

#include "actors/durable/protocol.hpp"
#include "actors/offline/backup_reader.hpp"
#include "actors/store/partition_store.hpp"
#include "kommander/export.hpp"

namespace kommander::durable {

/// Returns the value, or throws its `failure`. An export ends at the first error, wherever that occurs.
template <class T>
T value_or_throw(failure_or<T> result) {
  if (!result)
    throw result.error();
  return std::move(*result);
}

/// Its functions throw `failure`, or the errors of the store.
class replayed_backup {
public:
  /// Replays the partitions, spills their staging rows, and resolves their intents.
  replayed_backup(const export_request& request, const backup_reader& backup, const backup_cut& cut);

  /// Visits each row once, by key hash and then by name. During a split or merge, it skips the copy that the map does not own.
  void scan(const std::function<void(const row&)>& visit);

  /// Calls `reader` with the rows of a key hash, unless no partition owns it.
  void read(std::uint32_t key_hash, const std::function<void(const key_rows&)>& reader) const;

  /// Returns the number of intents with changes whose coordinator has no commit in the backup.
  [[nodiscard]] std::size_t aborted_intents() const noexcept {
    return aborted_intents_;
  }

private:
  struct replayed_partition {
    partition_id id;
    hash_range keys;
    std::unique_ptr<row_storage::partition_store> rows;
    log_index last = {}; ///< Last entry of its log.
  };

  void replay(replayed_partition& to, const backup_reader& backup, const backup_cut& cut, const backup_partition& from);
  void import_file(replayed_partition& to, state_file& from);
  void spill_staging_rows(replayed_partition& to);
  void commit_intents(replayed_partition& to);
  void apply(replayed_partition& to, commit_batch batch);
  void on_progress(std::string_view step, std::uint64_t size);

  const export_request& request_;
  std::shared_ptr<row_storage::shared_store> store_;
  std::map<std::uint32_t, replayed_partition> partitions_; ///< By their last key hash.
  std::uint64_t done_bytes_ = 0;                           ///< Of the current step.
  std::uint64_t total_bytes_ = 0;
  std::size_t aborted_intents_ = 0;
};

} // namespace kommander::durable
