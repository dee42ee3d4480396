/// The partitions of a store as other threads see them, for `row_store::read` and `row_store::counts`. Thread-safe.
///
/// A reader holds no lock and no snapshot, so no entry waits for it. It checks after each access that its half is still in use.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <unordered_map>

#include "actors/store/half.hpp"

namespace kommander::row_storage {

class open_partitions {
public:
  /// Lets readers use the half with this prefix.
  void open(partition_id id, std::string prefix, row_counts counts);

  /// Lets all present readers throw, and further ones until `open`. It must precede the write that deletes the half.
  void stop_readers(partition_id id);

  void close(partition_id id);
  void set_counts(partition_id id, row_counts counts);

  [[nodiscard]] row_counts counts(partition_id id) const;
  void read(const database& db, partition_id id, std::uint32_t key_hash,
            const std::function<void(const key_rows&)>& reader) const;

private:
  struct shown {
    std::string prefix;
    std::shared_ptr<std::atomic<bool>> is_replaced;
    row_counts counts;
  };

  mutable std::mutex mutex_;
  std::unordered_map<partition_id, shown> all_;
};

} // namespace kommander::row_storage
