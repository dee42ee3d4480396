/// Answers one read of a feed from a replica's state and log: selects the applied entries of the cursor's keys, and hands
/// keys over to other partitions at the entry with which they leave. Pure.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "actors/partition/delivery_core.hpp"
#include "kommander/detail/applied_reads.hpp"

namespace kommander {

/// What a replica knows at one moment.
struct feed_view {
  partition_id id;
  const delivery_core& delivery;
  log_index first; ///< First entry of the log.
  log_index last;  ///< Last entry that is handled, and on this node's disk.
};

/// Encodes each selection from one read of the log once, so that many feeds of a large entry share its memory.
class page_encoder {
public:
  bytes encode(const std::vector<entry>& entries);

  /// Returns the bytes of all different selections.
  [[nodiscard]] std::size_t size() const noexcept {
    return size_;
  }

private:
  std::map<std::vector<log_index>, bytes> known_;
  std::size_t size_ = 0;
};

class page_reader {
public:
  explicit page_reader(const read_applied& request) : asked_{request}, at_{request.from} {}

  /// Returns the answer, if it needs no entries of the log. Call it before `take`, with the same view.
  std::optional<applied_page> look(const feed_view& view);

  /// Returns the entry from which the log must be read. 0: the replica has none for this read yet.
  [[nodiscard]] log_index wanted(const feed_view& view) const noexcept {
    return at_.stage == cursor_stage::reading && at_.next <= view.last ? at_.next : log_index{};
  }

  /// Takes consecutive entries of the log. Returns the answer, if it is complete.
  std::optional<applied_page> take(std::span<const entry> entries, const feed_view& view, page_encoder& encoder);

  /// True if the cursor has passed entries of other keys.
  [[nodiscard]] bool has_advanced() const noexcept {
    return at_ != asked_.from;
  }

  /// True if the replica has handled exactly the entries before the cursor.
  [[nodiscard]] bool is_at_end(const feed_view& view) const noexcept {
    return at_.stage == cursor_stage::reading && at_.next == view.last + 1;
  }

  /// Returns a page without entries.
  [[nodiscard]] applied_page progress() const {
    return {status::success, {}, {}, {at_}};
  }

  [[nodiscard]] const read_applied& asked() const noexcept {
    return asked_;
  }

private:
  std::optional<applied_page> start(const feed_view& view);
  std::optional<applied_page> arrive(const feed_view& view);
  [[nodiscard]] bool selects(const entry& next, const replicated_state& state) const;
  [[nodiscard]] std::vector<log_cursor> divide(const moving_state& leaving) const;

  read_applied asked_;
  log_cursor at_;
};

/// Returns the answer to a read of a partition that `map` has removed: its keys continue in the survivor of a merge.
applied_page page_after_removal(const log_cursor& cursor, const partition_map& map);

} // namespace kommander
