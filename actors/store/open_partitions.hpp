/// A store's partitions as seen from other threads, for `row_store::read` and `row_store::counts`. Thread-safe.
///
/// A reader holds no lock or snapshot, so it never blocks an entry. After each access it checks that its slot is
/// active.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <unordered_map>

#include "actors/store/slot.hpp"

namespace kommander::row_storage {

class open_partitions {
public:
  /// Publishes the slot with this prefix to readers.
  void open(partition_id id, std::string prefix, row_counts counts);

  /// Makes current readers throw, and new ones until the next `open`. Must precede the write that deletes the slot.
  void stop_readers(partition_id id);

  void close(partition_id id);
  void set_counts(partition_id id, row_counts counts);

  [[nodiscard]] row_counts counts(partition_id id) const;
  void read(const database& db, partition_id id, std::uint32_t key_hash,
            const std::function<void(const key_rows&)>& reader) const;

private:
  struct published_partition {
    std::string prefix;
    std::shared_ptr<std::atomic<bool>> is_replaced;
    row_counts counts;
  };

  mutable std::mutex mutex_;
  std::unordered_map<partition_id, published_partition> partitions_;
};

} // namespace kommander::row_storage
