/// Segment log format, version 1: segment files with batches of records. See docs/internals/wal-segment.md for the states after a crash.
///
/// Integers are little-endian. Varints and byte strings are defined in kommander/detail/encoding.hpp.
///
///   segment   := header batch* rest          rest: zeros, or stale data in a recycled file
///   header    := "kommander segment log 1\n"   24 bytes of text; the number is the format version
///                log                         8 bytes: random id of the log
///                generation                  8 bytes: number of the segment, from 1 without gaps
///                first                       8 bytes: sequence of its first batch
///                oldest                      8 bytes: lowest generation that the log still needed
///                size                        8 bytes: size of the file
///                XXH3-64 of the above        8 bytes
///   batch     := head directory records pad  begins at a multiple of 8; padded with zeros
///   head      := XXH3-64 of the rest of the head, using `seed`   8 bytes
///                sequence                    8 bytes: number of the batch, from 1 without gaps over all segments
///                directory size, records size   4 bytes each
///                XXH3-64 of the directory, using `seed`          8 bytes
///   directory := change*                     in this order; a record has its bytes at the same position in `records`
///   change    := tag fields                  tag: 1 byte; numbers are varints
///
///   tag   fields                    effect
///   'e'   partition index size      stores an entry
///   'g'   partition index size      stores the copy of a `config` entry
///   'b'   partition index size      stores a boundary, and removes the entries up to `index`
///   's' 'c' 'k'   partition size    stores term and vote, the commit hint, or the replica state record
///   'm'   name size                 stores node metadata
///   't'   partition index           removes the entries and configurations from `index` on
///   'l'   partition                 removes all entries and configurations, and the commit hint
///   'h'   partition                 removes the commit hint
///   'd'   partition                 removes the partition
///
/// Records are as in wal/format/record.hpp, with the `seed` of their first byte XORed into the checksum. `seed` is the
/// file offset plus XXH3-64 of (log, generation). Generations are never reused, so stale or misplaced data fails
/// verification.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "kommander/detail/encoding.hpp"
#include "kommander/types.hpp"
#include "wal/format/record.hpp"

namespace kommander::segment_format {

inline constexpr std::size_t header_bytes = 72;
inline constexpr std::size_t head_bytes = 32;
inline constexpr std::size_t alignment = 8;
/// Maximum size of a batch without its head. File offsets are 32 bits wide.
inline constexpr std::uint64_t batch_bytes_max = (std::uint64_t{1} << 32) - 4096;

struct header {
  std::uint64_t log = 0;
  std::uint64_t generation = 0;
  std::uint64_t first = 0;
  std::uint64_t oldest = 0;
  std::uint64_t size = 0;
};

std::string encode(const header& segment);

/// Returns the header at the start of `file`, if it is valid.
std::optional<header> decode_header(std::string_view file);

/// Returns the `seed` at offset 0 of segment `number`.
std::uint64_t segment_salt(std::uint64_t log, std::uint64_t number);

struct batch_head {
  std::uint64_t sequence = 0;
  std::uint32_t directory_size = 0;
  std::uint32_t records_size = 0;
  std::uint64_t directory_checksum = 0;

  /// Returns the size of the batch in the file.
  [[nodiscard]] std::uint64_t size() const noexcept {
    auto sum = head_bytes + std::uint64_t{directory_size} + records_size;
    return (sum + alignment - 1) / alignment * alignment;
  }
};

std::string encode(const batch_head& head, std::uint64_t seed);

/// Returns the batch head at the start of `file`, if it is valid.
std::optional<batch_head> decode_head(std::string_view file, std::uint64_t seed);

/// Returns the sequence number from an unverified head. `file` must hold at least `head_bytes`.
std::uint64_t peek_batch_sequence(std::string_view file);

std::uint64_t directory_checksum(std::string_view directory, std::uint64_t seed);

/// Kind of a change. Part of the disk format.
enum class action : std::uint8_t {
  entry = 'e',
  config = 'g',
  boundary = 'b',
  hard_state = 's',
  commit = 'c',
  kept = 'k',
  metadata = 'm',
  truncate = 't',
  clear_log = 'l',
  clear_commit = 'h',
  drop = 'd',
};

struct change {
  action what = action::drop;
  partition_id partition;
  log_index index = {};
  std::string_view name = {}; ///< Metadata key.
  std::uint32_t size = 0;     ///< Record size, or 0 if the change has no record.
};

void encode(std::string& directory, const change& next);

/// Iterates over the changes in a batch directory.
class directory_reader {
public:
  explicit directory_reader(std::string_view directory) noexcept : in_{byte_reader::borrowing(directory)} {}

  /// Returns false at the end, or if the directory is invalid.
  bool next(change& into);

  [[nodiscard]] bool ok() const noexcept {
    return in_.ok();
  }

private:
  byte_reader in_;
};

/// XORs `seed` into a record's checksum. A second call undoes it.
void xor_checksum_seed(char* record, std::size_t size, std::uint64_t seed);

/// Applies `xor_checksum_seed` to all records of a batch. `seed` belongs to the first one.
void xor_checksum_seeds(std::span<const std::uint32_t> sizes, std::string& records, std::uint64_t seed);

/// Verifies the checksum of a record that was stored with `seed`.
bool is_intact(std::string_view record, std::uint64_t seed);

} // namespace kommander::segment_format
