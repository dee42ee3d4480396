/// Changes of rows that wait for one write, and the view of one entry on them.
#pragma once

#include <exception>
#include <map>
#include <vector>

#include "actors/store/half.hpp"
#include "actors/store/size_histogram.hpp"

namespace kommander::row_storage {

/// Effects of changes on the rest of a partition.
struct change_summary {
  size_changes sizes;
  /// Changed rows, each with its growth in bytes. Valid as long as the `row_changes`.
  std::vector<std::pair<std::string_view, std::int64_t>> places;
  std::vector<std::string> deadline_keys; ///< New keys in the index of deadlines.
};

class row_changes {
public:
  explicit row_changes(half base) : base_{std::move(base)} {}

  /// These two include the changes so far.
  [[nodiscard]] std::optional<row_body> get(const std::string& place);
  void walk(const std::string& first, const std::string& end, const body_visitor& visit) const;

  /// Replaces a row. Unset: removes it.
  void set(const std::string& place, std::optional<row_body> body);

  /// Adds a row that certainly does not exist, without a read.
  void add_new(const std::string& place, row_body body);

  /// Keep or undo the calls of `set` since the last call of either.
  void keep() noexcept;
  void undo();

  /// Returns the approximate memory of this object.
  [[nodiscard]] std::size_t held_bytes() const noexcept {
    return held_bytes_;
  }

  /// Adds the rows and their indexes to a write.
  change_summary add_to(rocksdb::WriteBatch& batch, const store_rules& rules) const;

private:
  /// The parts of a row on which sizes and indexes depend.
  struct facts {
    std::int64_t size = 0; ///< 0: there is no row.
    bool listed = false;
    std::optional<time_span> deadline = {};
  };

  struct change {
    bool is_made = false;
    std::optional<row_body> body = {};
  };

  struct slot {
    facts stored; ///< From the first read, so a `set` after a `get` reads nothing.
    change pending = {};
  };

  static facts facts_of(std::string_view place, const std::optional<row_body>& body);
  slot& note(const std::string& place, const std::optional<row_body>& stored);

  half base_;
  std::map<std::string, slot> slots_; ///< By place.
  std::vector<std::pair<slot*, change>> undo_;
  std::size_t held_bytes_ = 0;
};

class entry_writer final : public entry_rows {
public:
  entry_writer(row_changes& changes, std::uint32_t key_hash, std::uint32_t rules_version, hlc_timestamp latest)
    : changes_{changes},
      key_hash_{key_hash},
      version_{rules_version},
      latest_{latest} {}

  [[nodiscard]] std::optional<row> get(std::string_view name) const override;
  void scan(const name_range& names, const row_visitor& visit) const override;
  void put(row next) override;
  void erase(std::string_view name) override;

  [[nodiscard]] std::uint32_t version() const noexcept override {
    return version_;
  }

  [[nodiscard]] hlc_timestamp latest_time() const noexcept override {
    return latest_;
  }

  /// Returns the first error of the disk, also if the rules have caught it. Their result would differ from other replicas.
  [[nodiscard]] const std::exception_ptr& disk_error() const noexcept {
    return disk_error_;
  }

private:
  void charge(std::size_t size);

  template <class Access>
  auto on_disk(Access access) const;

  row_changes& changes_;
  std::uint32_t key_hash_;
  std::uint32_t version_;
  hlc_timestamp latest_;
  std::size_t changed_bytes_ = 0;
  mutable std::exception_ptr disk_error_;
};

} // namespace kommander::row_storage
