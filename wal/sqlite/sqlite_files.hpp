/// Integrity checks that SQLite lacks: database page checksums, and damage detection in the write-ahead file.
#pragma once

#include <string>

#include "kommander/status.hpp"

namespace kommander {

/// Returns the name of a VFS that checksums every database page, so that a flipped bit becomes a read error. The last
/// `page_checksum_bytes` of a page hold the little-endian XXH3-64 of its page number and its other bytes. The
/// write-ahead file has SQLite's own checksums, and zeros in those bytes. `underlying` names the wrapped VFS; null selects
/// the default. Returns an empty string if SQLite does not know that name.
std::string checksummed_vfs(const char* underlying);

inline constexpr int page_checksum_bytes = 8;

/// Gives a checksum to each page that has zeros instead. Any other SQLite leaves such pages after a crash, even if it only
/// reads: on closing, it copies the write-ahead file into the database, and deletes it. The database must not be open.
failure_or<done> add_missing_checksums(const std::string& file);

/// Checks a database's write-ahead file before SQLite reads it, and fails with the file and offset if an acknowledged
/// transaction is damaged. SQLite would silently drop everything after the first invalid frame. But it starts a
/// transaction only after the previous sync, so an intact one after an invalid one proves damage. An invalid tail is a
/// torn transaction, which SQLite removes. A missing file is valid.
failure_or<done> check_write_ahead_file(const std::string& file);

} // namespace kommander
