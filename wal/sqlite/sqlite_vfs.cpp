// SQLite VFS shim that adds checksums to database pages and forwards all other calls.
#include <fcntl.h>
#include <sqlite3.h>
#include <unistd.h>
#include <xxhash.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <map>
#include <memory>
#include <mutex>
#include <new>
#include <vector>

#include "actors/common/byte_order.hpp"
#include "wal/directory.hpp"
#include "wal/sqlite/sqlite_files.hpp"

namespace kommander {

namespace {

/// File handle of this VFS. The underlying handle follows it in the memory that SQLite provides.
struct checked_file {
  sqlite3_file base;
  bool has_pages; ///< True for a database file.
};

sqlite3_file* underlying(sqlite3_file* file) {
  return reinterpret_cast<sqlite3_file*>(reinterpret_cast<checked_file*>(file) + 1);
}

/// True for a whole page. Shorter accesses are to the header, which SQLite reads first.
bool is_page(sqlite3_file* file, int size, sqlite3_int64 offset) {
  return reinterpret_cast<checked_file*>(file)->has_pages && size >= 512 && (size & (size - 1)) == 0
         && offset % size == 0;
}

bool is_zero(const unsigned char* data, int size) {
  return data[0] == 0 && std::memcmp(data, data + 1, static_cast<std::size_t>(size - 1)) == 0;
}

void put_checksum(unsigned char* into, const unsigned char* page, int size, sqlite3_int64 offset) {
  auto sum = XXH3_64bits_withSeed(page, static_cast<std::size_t>(size - page_checksum_bytes),
                                  static_cast<XXH64_hash_t>(offset / size + 1));
  write_little_endian({reinterpret_cast<char*>(into), page_checksum_bytes}, sum);
}

// -- the operations of a file ---------------------------------------------------------------------------------------

/// Calls `Method` on the underlying file.
template <auto Method, class R, class... T>
R forward_to_file(sqlite3_file* file, T... arguments) {
  return (underlying(file)->pMethods->*Method)(underlying(file), arguments...);
}

int close_file(sqlite3_file* file) {
  return underlying(file)->pMethods ? underlying(file)->pMethods->xClose(underlying(file)) : SQLITE_OK;
}

int read_file(sqlite3_file* file, void* into, int size, sqlite3_int64 offset) {
  auto code = underlying(file)->pMethods->xRead(underlying(file), into, size, offset);
  if (code != SQLITE_OK || !is_page(file, size, offset))
    return code;
  auto* page = static_cast<unsigned char*>(into);
  if (is_zero(page, size))
    return SQLITE_OK; // never written, so not part of SQLite's B-tree
  unsigned char expected[page_checksum_bytes];
  put_checksum(expected, page, size, offset);
  if (auto* stored = page + size - page_checksum_bytes; std::memcmp(expected, stored, page_checksum_bytes) == 0) {
    std::memset(stored, 0, page_checksum_bytes); // or the changed page would take it into the write-ahead file
    return SQLITE_OK;
  }
  sqlite3_log(SQLITE_IOERR_DATA, "page %lld of a log does not verify", offset / size + 1);
  return SQLITE_IOERR_DATA;
}

int write_file(sqlite3_file* file, const void* from, int size, sqlite3_int64 offset) {
  if (!is_page(file, size, offset))
    return underlying(file)->pMethods->xWrite(underlying(file), from, size, offset);
  // Readers share SQLite's own copy, so it must not change.
  thread_local std::vector<unsigned char> page;
  try {
    page.resize(static_cast<std::size_t>(size));
  } catch (const std::bad_alloc&) {
    return SQLITE_IOERR_NOMEM;
  }
  std::memcpy(page.data(), from, page.size());
  put_checksum(page.data() + size - page_checksum_bytes, page.data(), size, offset);
  return underlying(file)->pMethods->xWrite(underlying(file), page.data(), size, offset);
}

using io = sqlite3_io_methods;

// Without xFetch and xUnfetch, so that `read_file` reads every page.
constexpr io methods = {
  .iVersion = 2,
  .xClose = close_file,
  .xRead = read_file,
  .xWrite = write_file,
  .xTruncate = forward_to_file<&io::xTruncate>,
  .xSync = forward_to_file<&io::xSync>,
  .xFileSize = forward_to_file<&io::xFileSize>,
  .xLock = forward_to_file<&io::xLock>,
  .xUnlock = forward_to_file<&io::xUnlock>,
  .xCheckReservedLock = forward_to_file<&io::xCheckReservedLock>,
  .xFileControl = forward_to_file<&io::xFileControl>,
  .xSectorSize = forward_to_file<&io::xSectorSize>,
  .xDeviceCharacteristics = forward_to_file<&io::xDeviceCharacteristics>,
  .xShmMap = forward_to_file<&io::xShmMap>,
  .xShmLock = forward_to_file<&io::xShmLock>,
  .xShmBarrier = forward_to_file<&io::xShmBarrier>,
  .xShmUnmap = forward_to_file<&io::xShmUnmap>,
  .xFetch = nullptr,
  .xUnfetch = nullptr,
};

// -- the file system ------------------------------------------------------------------------------------------------

sqlite3_vfs* lower(sqlite3_vfs* vfs) {
  return static_cast<sqlite3_vfs*>(vfs->pAppData);
}

/// Calls `Method` on the underlying VFS.
template <auto Method, class... T>
int forward_to_vfs(sqlite3_vfs* vfs, T... arguments) {
  return (lower(vfs)->*Method)(lower(vfs), arguments...);
}

int open_file(sqlite3_vfs* vfs, sqlite3_filename name, sqlite3_file* file, int flags, int* flags_out) {
  auto* opened = reinterpret_cast<checked_file*>(file);
  opened->has_pages = (flags & SQLITE_OPEN_MAIN_DB) != 0;
  opened->base.pMethods = nullptr;
  underlying(file)->pMethods = nullptr;
  auto code = lower(vfs)->xOpen(lower(vfs), name, underlying(file), flags, flags_out);
  if (underlying(file)->pMethods)
    opened->base.pMethods = &methods;
  return code;
}

/// A VFS that stays registered until the process exits.
struct registered_vfs {
  std::string name;
  sqlite3_vfs vfs;
};

std::unique_ptr<registered_vfs> make_vfs(const char* underlying_name, sqlite3_vfs* found) {
  auto created = std::make_unique<registered_vfs>();
  created->name =
    std::string{"kommander-checksummed"} + (underlying_name ? std::string{"-"} + underlying_name : std::string{});
  auto& vfs = created->vfs;
  vfs = *found; // inherit the methods that do not involve files
  vfs.pNext = nullptr;
  vfs.zName = created->name.c_str();
  vfs.pAppData = found;
  vfs.szOsFile = static_cast<int>(sizeof(checked_file)) + found->szOsFile;
  vfs.xOpen = open_file;
  vfs.xDelete = forward_to_vfs<&sqlite3_vfs::xDelete>;
  vfs.xAccess = forward_to_vfs<&sqlite3_vfs::xAccess>;
  vfs.xFullPathname = forward_to_vfs<&sqlite3_vfs::xFullPathname>;
  return created;
}

/// Returns false after an error, which is in `errno`.
bool fill_checksums(int file) {
  std::array<char, 2> field{};
  if (auto got = ::pread(file, field.data(), field.size(), 16); got != std::ssize(field))
    return got >= 0;
  auto stored = static_cast<int>(read_big_endian({field.data(), field.size()}));
  auto size = stored == 1 ? 65'536 : stored; // https://sqlite.org/fileformat2.html#page_size
  if (size < 512 || (size & (size - 1)) != 0)
    return true; // SQLite reports the damage
  std::vector<unsigned char> page(static_cast<std::size_t>(size));
  auto* trailer = page.data() + size - page_checksum_bytes;
  for (off_t offset = 0;; offset += size) {
    if (auto got = ::pread(file, page.data(), page.size(), offset); got != size)
      return got >= 0 && ::fdatasync(file) == 0;
    if (!is_zero(trailer, page_checksum_bytes) || is_zero(page.data(), size))
      continue;
    put_checksum(trailer, page.data(), size, offset);
    if (::pwrite(file, trailer, page_checksum_bytes, offset + size - page_checksum_bytes) != page_checksum_bytes)
      return false;
  }
}

} // namespace

failure_or<done> add_missing_checksums(const std::string& file) {
  auto opened = ::open(file.c_str(), O_RDWR | O_CLOEXEC);
  auto error = opened >= 0 && fill_checksums(opened) ? 0 : errno;
  if (opened >= 0)
    ::close(opened);
  return error == 0 ? failure_or<done>{done{}} : open_failure(file, std::strerror(error));
}

std::string checksummed_vfs(const char* underlying_name) {
  static std::mutex mutex;
  static auto* all =
    new std::map<std::string, std::unique_ptr<registered_vfs>>; // never deleted, as SQLite refers to it
  std::lock_guard guard{mutex};
  auto* found = sqlite3_vfs_find(underlying_name);
  if (!found)
    return {};
  auto& created = (*all)[underlying_name ? underlying_name : ""];
  if (!created) {
    created = make_vfs(underlying_name, found);
    if (sqlite3_vfs_register(&created->vfs, 0) != SQLITE_OK)
      return {};
  }
  return created->name;
}

} // namespace kommander
