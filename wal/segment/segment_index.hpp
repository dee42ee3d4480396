/// Positions of all valid records of the segment log, in memory.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "wal/format/keys.hpp"
#include "wal/segment/segment_format.hpp"

namespace kommander {

/// Position of a record. Generation 0: there is none.
struct record_place {
  std::uint32_t generation = 0;
  std::uint32_t offset = 0;
  std::uint32_t size = 0;

  explicit operator bool() const noexcept {
    return generation != 0;
  }

  friend bool operator==(const record_place&, const record_place&) = default;
};

/// Keys in typed form: all records of `what` in a partition from `first` to before `end`.
struct record_range {
  segment_format::action what;
  partition_id partition;
  log_index first;
  log_index end;
};

/// Returns the typed form of a range of wal/format/keys.hpp.
record_range typed(const wal_keys::range& keys);

class segment_index {
public:
  /// Applies the changes of a batch. The first record begins at `offset` in segment `number`. Returns false if the directory
  /// is invalid.
  bool apply(std::string_view directory, std::uint32_t number, std::uint64_t offset);

  /// Returns the position of the record that `key` names, or that `next` would replace.
  [[nodiscard]] record_place find(std::string_view key) const;
  [[nodiscard]] record_place find(const segment_format::change& next) const;

  /// Returns the index of the last record in the range. 0: none.
  [[nodiscard]] log_index last(const record_range& keys) const;

  struct found_record {
    log_index index;
    record_place place;
  };

  /// Returns the first records in the range, up to `bytes_max` together, but at least one.
  [[nodiscard]] std::vector<found_record> list(const record_range& keys, std::uint64_t bytes_max) const;

  /// Returns the size of all valid records in a segment, and in all segments.
  [[nodiscard]] std::uint64_t live_bytes(std::uint64_t number) const;
  [[nodiscard]] std::uint64_t live_bytes() const noexcept {
    return live_sum_;
  }

  /// Returns the position of a batch in a segment, such that the batches from `from` to before it have no valid records.
  /// `from` is the position of a batch. `UINT64_MAX`: no later batch has any.
  [[nodiscard]] std::uint64_t next_live_batch(std::uint64_t number, std::uint64_t from) const;

private:
  using action = segment_format::action;

  static constexpr std::uint32_t part_bytes = 64 << 10;

  /// Valid records that begin in one part of a segment.
  struct live_part {
    std::uint32_t records = 0;
    std::uint32_t first_batch = 0; ///< No batch with such a record begins before this position.
  };

  struct live_segment {
    std::uint64_t bytes = 0;
    std::vector<live_part> parts;
  };

  struct partition_records {
    record_place state;
    record_place commit;
    record_place boundary;
    record_place kept;
    log_index first;                  ///< Index of `entries.front()`.
    std::deque<record_place> entries; ///< Missing ones have no place.
    std::map<log_index, record_place> configs;
  };

  void apply(const segment_format::change& next, record_place place);
  void put(record_place& old, record_place next);
  void put_entry(partition_records& in, log_index index, record_place place);
  void remove_up_to(partition_records& in, log_index last);
  void remove_from(partition_records& in, log_index first);
  void remove_all(partition_records& in);
  static const record_place* single(const partition_records& in, action what);

  std::map<partition_id, partition_records> partitions_;
  std::map<std::string, record_place, std::less<>> values_;
  std::map<std::uint64_t, live_segment> live_; ///< Valid records by generation.
  std::uint64_t live_sum_ = 0;
  std::uint32_t batch_at_ = 0; ///< Position of the batch that is being applied.
};

} // namespace kommander
