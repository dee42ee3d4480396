/// Data of one partition: applies transactions, ends leases, and answers questions. All its state is in the records, so
/// a snapshot of RocksDB is a snapshot of the partition. Free of CAF.
#pragma once

#include "records.hpp"

namespace kv {

/// State that the next entry needs from the earlier ones.
struct progress {
  kommander::log_index applied; ///< Last applied entry.
  revision last;                ///< Last assigned revision.
  std::uint64_t remembered = 0; ///< Number of changes since the beginning.
};
KOMMANDER_FIELDS(progress, applied, last, remembered)

class partition_data {
public:
  /// Changes that a partition remembers. All replicas must use the same number, so it is not a setting.
  static constexpr std::uint64_t remembered_max = 10'000;

  partition_data(database& db, const std::string& prefix);

  /// Applies an entry, unless it is applied already, and stores its result. Unset: the entry has no answer.
  std::optional<kommander::entry_result> apply(const kommander::entry& next);

  /// Returns the results that the log may still need after a restart.
  [[nodiscard]] kommander::stored_results results();
  void forget_results(kommander::log_index up_to);

  /// `now`: steady time of the partition.
  [[nodiscard]] answer ask(const question& asked, kommander::duration now);

  /// Stores a record that moves here with its key. `shift`: steady time of this partition, less that of the other one.
  void take_over(const std::string& key, std::string_view record, kommander::duration shift);

  /// Returns the first key and the end of the records that move.
  static std::pair<std::string, std::string> moving(const kommander::moving_state& what);

  /// Stores all changes at once, and that the entries up to `applied` have taken effect.
  void write(kommander::log_index applied);

  [[nodiscard]] const progress& state() const noexcept {
    return state_;
  }

private:
  // `bucket`: beginning of all record keys that belong to one key hash.
  [[nodiscard]] item find(const std::string& key);
  [[nodiscard]] answer list_items(const std::string& bucket, const question& asked);
  [[nodiscard]] answer list_changes(const std::string& bucket, const question& asked);
  [[nodiscard]] outcome commit(transaction work, const kommander::entry& next);
  [[nodiscard]] bool is_held(const item& lease);
  std::map<std::string, item> due_leases(const std::string& bucket, kommander::duration now);
  void end_leases(const std::string& bucket, kommander::duration now);
  void change(const std::string& bucket, item next, kommander::duration now);
  void remember(const std::string& key, const item& what);

  records all_;
  progress state_;
  std::uint32_t changes_ = 0; ///< Number of changes of the current entry.
};

} // namespace kv
