/// Serves one feed read from a replica's state and log. It selects the applied entries for the cursor's keys, and
/// redirects the cursor to another partition at the entry where its keys move there. Pure.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "actors/partition/apply/delivery_core.hpp"
#include "kommander/detail/applied_reads.hpp"

namespace kommander {

/// A point-in-time view of the replica.
struct feed_view {
  partition_id id;
  const delivery_core& delivery;
  log_index first; ///< First entry of the log.
  log_index last;  ///< Last entry that is both handled and on the local disk.
};

/// Encodes each distinct selection from a log read only once, so that many feeds share a large entry's memory.
class page_encoder {
public:
  bytes encode(const std::vector<entry>& entries);

  /// Total size of the distinct selections.
  [[nodiscard]] std::size_t size() const noexcept {
    return size_;
  }

private:
  std::map<std::vector<log_index>, bytes> cache_;
  std::size_t size_ = 0;
};

class page_reader {
public:
  explicit page_reader(const read_applied& request) : request_{request}, cursor_{request.from} {}

  /// Returns the response if it needs no log entries. Call before `consume`, with the same view.
  std::optional<applied_page> try_complete(const feed_view& view);

  /// The index from which to read the log. 0: the replica has nothing for this read yet.
  [[nodiscard]] log_index next_to_read(const feed_view& view) const noexcept {
    return cursor_.stage == cursor_stage::reading && cursor_.next <= view.last ? cursor_.next : log_index{};
  }

  /// Processes consecutive log entries. Returns the response once it is complete.
  std::optional<applied_page> consume(std::span<const entry> entries, const feed_view& view, page_encoder& encoder);

  /// True if the cursor has moved past entries for other keys.
  [[nodiscard]] bool has_advanced() const noexcept {
    return cursor_ != request_.from;
  }

  /// True if the replica has handled exactly the entries before the cursor.
  [[nodiscard]] bool is_at_end(const feed_view& view) const noexcept {
    return cursor_.stage == cursor_stage::reading && cursor_.next == view.last + 1;
  }

  /// Returns a page without entries.
  [[nodiscard]] applied_page progress() const {
    return {status::success, {}, {}, {cursor_}};
  }

  [[nodiscard]] const read_applied& request() const noexcept {
    return request_;
  }

private:
  std::optional<applied_page> start(const feed_view& view);
  std::optional<applied_page> arrive(const feed_view& view);
  [[nodiscard]] bool selects(const entry& next, const replicated_state& state) const;
  [[nodiscard]] std::vector<log_cursor> split_cursor(const moving_state& leaving) const;

  read_applied request_;
  log_cursor cursor_;
};

/// The response for a partition that `map` has removed. After a merge, its keys continue in the surviving partition.
applied_page page_after_removal(const log_cursor& cursor, const partition_map& map);

} // namespace kommander
