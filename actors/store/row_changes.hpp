/// Row changes buffered for one write, and one entry's view of them.
#pragma once

#include <exception>
#include <map>
#include <vector>

#include "actors/store/size_histogram.hpp"
#include "actors/store/slot.hpp"

namespace kommander::row_storage {

/// How the changes affect the rest of the partition.
struct change_summary {
  size_changes sizes;
  /// Changed rows with their size deltas in bytes. Valid for the lifetime of the `row_changes`.
  std::vector<std::pair<std::string_view, std::int64_t>> row_keys;
  std::vector<std::string> deadline_keys; ///< New keys in deadline queue 0.
};

class row_changes {
public:
  explicit row_changes(slot base) : base_{std::move(base)} {}

  /// Both see the buffered changes.
  [[nodiscard]] std::optional<row_body> get(const std::string& row_key);
  void iterate(const std::string& first, const std::string& end, const body_visitor& visit) const;
  void iterate_in_reverse(const std::string& first, std::string end, const body_visitor& visit) const;

  /// Replaces a row, or removes it if `body` is unset.
  void set(std::string row_key, std::optional<row_body> body);

  /// Replaces a row without reading it. `before` counts only if the row has not been read or changed here.
  void set_blind(std::string row_key, row_body body, std::optional<replaced_row> before);
  void erase_shared_blind(std::string row_key, replaced_row before, std::uint32_t limit);

  /// Adds a row that is known not to exist, which saves a read.
  void add_new_row(const std::string& row_key, row_body body);

  /// These keep or undo every change since either was last called.
  void commit() noexcept;
  void rollback();

  /// Approximate, in bytes.
  [[nodiscard]] std::size_t memory_usage() const noexcept {
    return memory_usage_;
  }

  /// Adds the rows and their indexes to a write.
  change_summary add_to(rocksdb::WriteBatch& batch, const store_rules& rules) const;

private:
  /// The parts of a row on which sizes and indexes depend.
  struct row_metadata {
    std::int64_t size = 0; ///< 0: there is no row.
    bool listed = false;
    std::optional<time_span> deadline = {};
    std::uint8_t queue = 0;
    bool is_stated = false; ///< True if it comes from a blind write, and so may be wrong.
  };

  struct change {
    bool is_set = false;
    std::optional<row_body> body = {};
  };

  struct tracked_row {
    row_metadata stored; ///< From the first read, so a `set` after a `get` reads nothing.
    change pending = {};
  };

  using row_map = std::map<std::string, tracked_row, std::less<>>;

  static row_metadata metadata_of(std::string_view row_key, const std::optional<row_body>& body);
  row_map::iterator track(std::string row_key, const row_metadata& stored);
  void replace(row_map::iterator tracked, std::optional<row_body> body);

  slot base_;
  row_map rows_; ///< By row key.
  std::vector<std::pair<row_map::iterator, change>> undo_;
  std::size_t memory_usage_ = 0;
};

class entry_writer final : public partition_writer {
public:
  entry_writer(row_changes& changes, std::uint32_t key_hash, std::uint32_t rules_version, hlc_timestamp latest)
    : changes_{changes},
      key_hash_{key_hash},
      rules_version_{rules_version},
      latest_time_{latest} {}

  [[nodiscard]] std::optional<row> get(std::string_view name) const override;
  void scan(const name_range& names, const row_visitor& visit) const override;
  void put_in_queue(row next, std::uint8_t queue) override;
  void put_blind(row next, std::uint8_t queue, std::optional<replaced_row> before) override;
  void erase_shared_blind(std::string_view name, replaced_row before, std::uint32_t limit) override;
  void erase(std::string_view name) override;

  void put(row next) override {
    put_in_queue(std::move(next), 0);
  }

  void select(std::uint32_t key_hash) override {
    key_hash_ = key_hash;
  }

  [[nodiscard]] std::uint32_t version() const noexcept override {
    return rules_version_;
  }

  [[nodiscard]] hlc_timestamp latest_time() const noexcept override {
    return latest_time_;
  }

  /// Returns the first disk error, even if the rules caught it: their result would then differ from other replicas'.
  [[nodiscard]] const std::exception_ptr& disk_error() const noexcept {
    return disk_error_;
  }

private:
  void charge(std::size_t size);

  /// Enforces the limits, and returns the body to store.
  row_body admit(const row& next, std::uint8_t queue);

  template <class Access>
  auto track_disk_error(Access access) const;

  row_changes& changes_;
  std::uint32_t key_hash_;
  std::uint32_t rules_version_;
  hlc_timestamp latest_time_;
  std::size_t changed_bytes_ = 0;
  mutable std::exception_ptr disk_error_;
};

} // namespace kommander::row_storage
