/// Cache of key ranges that hold only tombstones. Thread-safe.
///
/// RocksDB steps over each deleted key until a compaction drops it, so reading the head of a queue would cost as much as the queue
/// has history. A scan records each long run of tombstones here, and later scans seek past it. A put splits its range before it
/// becomes visible. So a range is empty in every snapshot from its sequence number on, and forgetting one only costs time.
#pragma once

#include <rocksdb/write_batch.h>

#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace kommander::row_storage {

class empty_ranges {
public:
  /// Memory limit. Above it, the cache starts over.
  static constexpr std::size_t bytes_max = std::size_t{4} << 20;

  /// Registers a batch's puts. Must stay alive until they are visible.
  class writer : private rocksdb::WriteBatch::Handler {
  public:
    writer(empty_ranges& cache, const rocksdb::WriteBatch& batch);
    writer(const writer&) = delete;
    ~writer() override;

  private:
    friend class empty_ranges;

    void Put(const rocksdb::Slice& key, const rocksdb::Slice&) override {
      keys_.push_back(key.ToStringView());
    }

    rocksdb::Status DeleteRangeCF(std::uint32_t, const rocksdb::Slice&, const rocksdb::Slice&) override {
      return {};
    }

    empty_ranges& cache_;
    std::vector<std::string_view> keys_;
    std::string_view lowest_, highest_;
  };

  /// One scan of [`first`, `end`). Must be created before its snapshot, so that it sees every put the snapshot misses.
  class reader {
  public:
    reader(empty_ranges& cache, std::string first, std::string end);
    reader(const reader&) = delete;
    ~reader();

    /// Returns the first key from `key` on that may exist in the snapshot with this sequence number.
    [[nodiscard]] std::string skip(const std::string& key, std::uint64_t sequence) const;

    /// Records that this snapshot has no key in [`first`, `end`).
    void record_empty(std::string first, std::string end, std::uint64_t sequence);

  private:
    friend class empty_ranges;

    void on_concurrent_write(const writer& concurrent);

    empty_ranges& cache_;
    std::string first_;
    std::string unchanged_end_; ///< No concurrent put has a key in [`first_`, `unchanged_end_`).
  };

  /// Forgets all ranges, because the database has been replaced.
  void clear();

private:
  struct range {
    std::string first;
    std::uint64_t since = 0; ///< Sequence number of the oldest snapshot in which the range is known to be empty.
  };

  using range_map = std::map<std::string, range, std::less<>>;

  void insert(std::string end, range added);
  range_map::node_type extract(range_map::iterator at);
  void split(std::string_view key);

  std::mutex mutex_;
  range_map ranges_; ///< Disjoint, keyed by their exclusive end.
  std::size_t bytes_ = 0;
  std::vector<const writer*> writers_;
  std::vector<reader*> readers_;
};

} // namespace kommander::row_storage
