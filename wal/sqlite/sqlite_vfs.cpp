// File system for SQLite that adds checksums to the pages of a database file. It passes all other calls on.
#include <sqlite3.h>
#include <xxhash.h>

#include <cstring>
#include <map>
#include <memory>
#include <mutex>
#include <new>
#include <vector>

#include "actors/common/byte_order.hpp"
#include "wal/sqlite/sqlite_files.hpp"

namespace kommander {

namespace {

/// File of this file system. The file below follows it in the memory that SQLite provides.
struct checked_file {
  sqlite3_file base;
  bool has_pages; ///< True for a database file.
};

sqlite3_file* below(sqlite3_file* file) {
  return reinterpret_cast<sqlite3_file*>(reinterpret_cast<checked_file*>(file) + 1);
}

/// Returns true for a whole page. Shorter parts belong to the header, which SQLite reads first.
bool is_page(sqlite3_file* file, int size, sqlite3_int64 offset) {
  return reinterpret_cast<checked_file*>(file)->has_pages && size >= 512 && (size & (size - 1)) == 0
         && offset % size == 0;
}

void put_checksum(unsigned char* into, const unsigned char* page, int size, sqlite3_int64 offset) {
  auto sum = XXH3_64bits_withSeed(page, static_cast<std::size_t>(size - page_checksum_bytes),
                                  static_cast<XXH64_hash_t>(offset / size + 1));
  write_little_endian({reinterpret_cast<char*>(into), page_checksum_bytes}, sum);
}

// -- the operations of a file ---------------------------------------------------------------------------------------

/// Calls `Method` of the file below.
template <auto Method, class R, class... T>
R pass_on(sqlite3_file* file, T... arguments) {
  return (below(file)->pMethods->*Method)(below(file), arguments...);
}

int close_file(sqlite3_file* file) {
  return below(file)->pMethods ? below(file)->pMethods->xClose(below(file)) : SQLITE_OK;
}

int read_file(sqlite3_file* file, void* into, int size, sqlite3_int64 offset) {
  auto code = below(file)->pMethods->xRead(below(file), into, size, offset);
  if (code != SQLITE_OK || !is_page(file, size, offset))
    return code;
  const auto* page = static_cast<const unsigned char*>(into);
  if (page[0] == 0 && std::memcmp(page, page + 1, static_cast<std::size_t>(size - 1)) == 0)
    return SQLITE_OK; // never written, and no page of SQLite's tree
  unsigned char expected[page_checksum_bytes];
  put_checksum(expected, page, size, offset);
  if (std::memcmp(expected, page + size - page_checksum_bytes, page_checksum_bytes) == 0)
    return SQLITE_OK;
  sqlite3_log(SQLITE_IOERR_DATA, "page %lld of a log does not verify", offset / size + 1);
  return SQLITE_IOERR_DATA;
}

int write_file(sqlite3_file* file, const void* from, int size, sqlite3_int64 offset) {
  if (!is_page(file, size, offset))
    return below(file)->pMethods->xWrite(below(file), from, size, offset);
  // Readers share SQLite's own copy, so it must not change.
  thread_local std::vector<unsigned char> page;
  try {
    page.resize(static_cast<std::size_t>(size));
  } catch (const std::bad_alloc&) {
    return SQLITE_IOERR_NOMEM;
  }
  std::memcpy(page.data(), from, page.size());
  put_checksum(page.data() + size - page_checksum_bytes, page.data(), size, offset);
  return below(file)->pMethods->xWrite(below(file), page.data(), size, offset);
}

using io = sqlite3_io_methods;

// Without xFetch and xUnfetch, so that `read_file` reads every page.
constexpr io methods = {
  .iVersion = 2,
  .xClose = close_file,
  .xRead = read_file,
  .xWrite = write_file,
  .xTruncate = pass_on<&io::xTruncate>,
  .xSync = pass_on<&io::xSync>,
  .xFileSize = pass_on<&io::xFileSize>,
  .xLock = pass_on<&io::xLock>,
  .xUnlock = pass_on<&io::xUnlock>,
  .xCheckReservedLock = pass_on<&io::xCheckReservedLock>,
  .xFileControl = pass_on<&io::xFileControl>,
  .xSectorSize = pass_on<&io::xSectorSize>,
  .xDeviceCharacteristics = pass_on<&io::xDeviceCharacteristics>,
  .xShmMap = pass_on<&io::xShmMap>,
  .xShmLock = pass_on<&io::xShmLock>,
  .xShmBarrier = pass_on<&io::xShmBarrier>,
  .xShmUnmap = pass_on<&io::xShmUnmap>,
  .xFetch = nullptr,
  .xUnfetch = nullptr,
};

// -- the file system ------------------------------------------------------------------------------------------------

sqlite3_vfs* lower(sqlite3_vfs* vfs) {
  return static_cast<sqlite3_vfs*>(vfs->pAppData);
}

/// Calls `Method` of the file system below.
template <auto Method, class... T>
int pass_down(sqlite3_vfs* vfs, T... arguments) {
  return (lower(vfs)->*Method)(lower(vfs), arguments...);
}

int open_file(sqlite3_vfs* vfs, sqlite3_filename name, sqlite3_file* file, int flags, int* flags_out) {
  auto* opened = reinterpret_cast<checked_file*>(file);
  opened->has_pages = (flags & SQLITE_OPEN_MAIN_DB) != 0;
  opened->base.pMethods = nullptr;
  below(file)->pMethods = nullptr;
  auto code = lower(vfs)->xOpen(lower(vfs), name, below(file), flags, flags_out);
  if (below(file)->pMethods)
    opened->base.pMethods = &methods;
  return code;
}

/// File system that remains registered until the process ends.
struct registered {
  std::string name;
  sqlite3_vfs vfs;
};

std::unique_ptr<registered> make_vfs(const char* below_name, sqlite3_vfs* found) {
  auto made = std::make_unique<registered>();
  made->name = std::string{"kommander-checksummed"} + (below_name ? std::string{"-"} + below_name : std::string{});
  auto& vfs = made->vfs;
  vfs = *found; // functions without files are the same
  vfs.pNext = nullptr;
  vfs.zName = made->name.c_str();
  vfs.pAppData = found;
  vfs.szOsFile = static_cast<int>(sizeof(checked_file)) + found->szOsFile;
  vfs.xOpen = open_file;
  vfs.xDelete = pass_down<&sqlite3_vfs::xDelete>;
  vfs.xAccess = pass_down<&sqlite3_vfs::xAccess>;
  vfs.xFullPathname = pass_down<&sqlite3_vfs::xFullPathname>;
  return made;
}

} // namespace

std::string checksummed_vfs(const char* below_name) {
  static std::mutex mutex;
  static auto* all = new std::map<std::string, std::unique_ptr<registered>>; // never deleted, as SQLite refers to it
  std::lock_guard guard{mutex};
  auto* found = sqlite3_vfs_find(below_name);
  if (!found)
    return {};
  auto& made = (*all)[below_name ? below_name : ""];
  if (!made) {
    made = make_vfs(below_name, found);
    if (sqlite3_vfs_register(&made->vfs, 0) != SQLITE_OK)
      return {};
  }
  return made->name;
}

} // namespace kommander
