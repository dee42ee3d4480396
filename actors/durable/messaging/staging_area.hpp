/// The staged rows of one kind that this processor has committed (docs/internals/durable-staging.md). Most become obsolete within a moment,
/// and so never get a row of their own. The others are spilled, oldest first.
#pragma once

#include <deque>
#include <ranges>

#include "actors/durable/storage/cleanup.hpp"

namespace kommander::durable {

class staging_area {
public:
  struct group;

  struct staged_row {
    row_change change;
    /// For a message: a value of `spills` at which its sender had no stored message. Unset if it may have had one.
    std::optional<std::uint64_t> none_stored_at = {};
    bool is_obsolete = false;
    bool is_spilled = false; ///< True from the decision on, which precedes the commit.
    group* owner = nullptr;
  };

  /// The content of one staging row.
  struct group {
    std::string name; ///< Only its prefix until it is written.
    std::vector<staged_row> rows = {};
    std::size_t size = 0;        ///< In memory.
    std::size_t value_bytes = 0; ///< In the store.
    std::size_t live_rows = 0;
    millis remove_at = {};
    millis checked_at = {}; ///< For receipts. The commit counts as the first check.
  };

  /// The area's part of a commit batch.
  using update = std::vector<group>;

  /// Runs after the commit that has spilled or dropped the row.
  using removal_handler = std::function<void(const staged_row&)>;

  /// A row that is not obsolete after `lifetime` is spilled.
  staging_area(host_io& io, cleanup_queue& cleanup, millis lifetime, removal_handler on_removed)
    : io_{io},
      cleanup_{cleanup},
      lifetime_{lifetime},
      on_removed_{std::move(on_removed)} {}

  /// Adds a row to an update, in a staging row with this prefix.
  void stage(std::string_view prefix, staged_row next, update& to);

  /// Call it once the batch has its cleanup. Either of the two functions below must follow.
  void write(update& added, commit_batch& to);
  void on_committed(update applied);
  void on_discarded(const update& failed);

  /// Queues the removal of the staging rows that are due.
  void poll();

  /// Returns the latest row with this name, or null. Like those below, it is valid until the next commit.
  [[nodiscard]] staged_row* find(std::string_view name) const;

  /// Returns the rows with this prefix, in name order.
  [[nodiscard]] auto find_all(std::string_view prefix) const {
    return std::ranges::subrange{index_.lower_bound(prefix), index_.end()}
           | std::views::take_while([prefix](const auto& each) { return each.first.starts_with(prefix); })
           | std::views::values;
  }

  /// Returns the groups whose removal is not queued yet, oldest first.
  [[nodiscard]] auto open_groups() {
    return std::ranges::subrange{groups_.begin() + static_cast<std::ptrdiff_t>(removing_), groups_.end()};
  }

  void mark_obsolete(staged_row& row);

  /// Ends the lifetime of this row, and of all older ones.
  void spill_soon(const staged_row& row);
  void spill_all();

  [[nodiscard]] bool empty() const noexcept {
    return groups_.empty();
  }

  /// Returns how many rows this area has spilled.
  [[nodiscard]] std::uint64_t spills() const noexcept {
    return spills_;
  }

  /// True if new runs must wait, because removals have fallen behind.
  [[nodiscard]] bool is_full() const noexcept;

private:
  std::string choose_name(const std::string& prefix, const commit_batch& batch);
  void remove_oldest();
  void on_oldest_removed();

  host_io& io_;
  cleanup_queue& cleanup_;
  millis lifetime_;
  removal_handler on_removed_;
  std::deque<group> groups_;
  std::size_t removing_ = 0; ///< Length of the prefix of `groups_` whose removal is queued.
  std::map<std::string_view, staged_row*> index_;
  /// How many groups have each name, in flight or committed. Names are reused, or scans would pass many tombstones.
  std::map<std::string, std::size_t> name_users_;
  std::uint64_t last_sequence_ = 0;
  std::uint64_t spills_ = 0;
  std::size_t bytes_ = 0;
  std::size_t open_bytes_ = 0;
};

} // namespace kommander::durable
