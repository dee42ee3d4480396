/// Log record format, encoding and corruption detection. Shared by all on-disk adapters.
///
/// Format
/// ------
///   record   := body checksum
///   body     := format (1 byte, see kommander/detail/formats.hpp) tag (1 byte) partition (varint) content
///   checksum := XXH3-64 of the body, 8 bytes, little-endian
///
///   tag   meaning                  key                    content
///   'e'   entry                    'e' partition index    entry: index, term, time, kind, [origin,] [fingerprint,]
///                                                         [key hash,] [steady time,] type, payload
///   's'   term and vote            's' partition          current_term, voted_for (varints), 1: incomplete + 2: unconfirmed
///   'c'   commit hint              'c' partition          index (varint)
///   'b'   compaction boundary      'b' partition          index, term (varints)
///   'e'   copy of a config entry   'g' partition index    the same entry; remains after compaction, or is a snapshot's
///   'k'   replica state             'k' partition          index (varint), data (byte string)
///   'm'   node metadata            'm' name               name, value (byte strings); the partition is 0
///
/// Partition and index are 8 big-endian bytes each in keys, so that keys sort in log order. Varints and byte strings
/// are defined in kommander/detail/encoding.hpp. The body repeats the key, so a misplaced record fails verification.
///
/// States after a crash
/// --------------------
/// All records of one `wal::write` form one atomic write to the underlying database:
///   crash before the database wrote its log file    nothing of the write, which was never acknowledged
///   crash during this write or before its sync      all or nothing: the database removes a torn last write
///   crash after the sync                            all
/// Everything else is damage. The log reports it and removes nothing:
///   invalid entry record                            recovery stops before it: `damaged_at`
///   missing index between others                    the same
///   commit hint above the last entry                the same: durable entries are missing
///   invalid term and vote, or commit hint           `vote_lost`, or `hard_state::incomplete` for the hint
///   invalid boundary, 'g' or 'k' record             error that names the key: the partition cannot be recovered
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "kommander/entry.hpp"
#include "kommander/types.hpp"
#include "kommander/wal.hpp"

namespace kommander::wal_record {

/// Maximum payload of an entry, in bytes.
inline constexpr std::size_t payload_bytes_max = std::size_t{1} << 30;

/// Kind of a record. Part of the disk format.
enum class tag : std::uint8_t {
  entry = 'e',
  hard_state = 's',
  commit = 'c',
  boundary = 'b',
  metadata = 'm',
  kept = 'k',
  config = 'g', ///< In keys only.
};

/// Result of verifying a record.
enum class verdict : std::uint8_t {
  good,
  too_short, ///< Shorter than any record.
  bad_checksum,
  unknown_version, ///< Intact, but this code does not know the format.
  misplaced,       ///< Intact, but it belongs to another key.
  malformed,       ///< Intact, but the content does not match the tag.
};

/// Returns for example "it belongs to another key".
std::string_view to_string(verdict found) noexcept;

// -- writing: each appends one record to `out` ----------------------------------------------------------------------

void encode(std::string& out, partition_id partition, const entry& stored);
void encode(std::string& out, partition_id partition, const hard_state& state);
void encode_commit(std::string& out, partition_id partition, log_index commit);
void encode_boundary(std::string& out, partition_id partition, const log_position& boundary);
void encode(std::string& out, partition_id partition, const state_snapshot& kept);
void encode_metadata(std::string& out, std::string_view name, std::string_view value);

// -- reading: verifies `record` under the given key, and changes the last argument only if the result is `good` -------

/// The payload shares the record's memory.
verdict decode(const bytes& record, partition_id partition, log_index index, entry& found);
verdict decode(const bytes& record, partition_id partition, hard_state& found);
verdict decode_commit(const bytes& record, partition_id partition, log_index& found);
verdict decode_boundary(const bytes& record, partition_id partition, log_position& found);
/// The data shares the record's memory.
verdict decode(const bytes& record, partition_id partition, state_snapshot& found);
verdict decode_metadata(const bytes& record, std::string_view name, std::string& found);

} // namespace kommander::wal_record
