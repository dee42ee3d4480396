#include "wal/directory.hpp"

#include <fcntl.h>
#include <fnmatch.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "actors/common/descriptors.hpp"
#include "kommander/wal.hpp"

namespace kommander {

namespace {

failure unusable_directory(const std::string& path, const std::string& reason) {
  return {status::storage_failed, "the data directory '" + path + "' cannot be used: " + reason};
}

/// Handles a trailing slash.
std::filesystem::path parent_of(const std::string& path, std::error_code& error) {
  auto full_path = std::filesystem::absolute(path, error);
  return (full_path.has_filename() ? full_path : full_path.parent_path()).parent_path();
}

} // namespace

failure_or<done> prepare_directory(const std::string& path, std::string_view adapter) {
  auto bad = [&path](const std::string& reason) { return unusable_directory(path, reason); };
  occupy_standard_descriptors(); // or a log file could be assigned one of them
  if (path.empty())
    return bad("the path is empty");
  std::error_code error;
  auto parent = parent_of(path, error);
  if (!error)
    std::filesystem::create_directories(parent, error);
  if (error)
    return bad("its parent directory cannot be created: " + error.message());
  if (::mkdir(path.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    return bad(std::strerror(errno));
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0)
    return bad(std::strerror(errno));
  if (!S_ISDIR(info.st_mode))
    return bad("it is not a directory");
  if (::access(path.c_str(), R_OK | W_OK | X_OK) != 0)
    return bad(std::strerror(errno));
  if (auto existing = detect_adapter(path); !existing.empty() && existing != adapter)
    return bad("it holds a log of another kind; open it with " + std::string{existing}
               + "_wal or choose another directory");
  return done{};
}

std::string_view detect_adapter(const std::string& path) {
  // Files that exist from a log's creation. A log that has lost one must not look like an empty directory.
  constexpr std::pair<const char*, std::string_view> logs[] = {
    {"CURRENT", "rocksdb"},  {"shard-0.sqlite", "sqlite"}, {"segment-log", "segment"},
    {"IDENTITY", "rocksdb"}, {"manifest-size", "rocksdb"}, {"shard-1.sqlite", "sqlite"}};
  std::error_code ignored;
  for (const auto& [file, adapter] : logs)
    if (std::filesystem::exists(path + "/" + file, ignored))
      return adapter;
  for (std::filesystem::directory_iterator file{path, ignored}; !ignored && file != end(file); file.increment(ignored))
    if (file->path().extension() == ".sst" || file->path().filename() == "shard-0.sqlite-wal")
      return file->path().extension() == ".sst" ? "rocksdb" : "sqlite";
  return {};
}

bool may_hold_log(const std::string& path) {
  std::error_code error;
  for (std::filesystem::directory_iterator file{path, error}; !error && file != end(file); file.increment(error))
    for (const auto* pattern : {"segment-*log", "shard-*.sqlite*", "MANIFEST-*", "*.sst", "0*[0-9].log"})
      if (::fnmatch(pattern, file->path().filename().c_str(), 0) == 0)
        return true;
  return error ? error != std::errc::no_such_file_or_directory : !detect_adapter(path).empty();
}

failure_or<std::string> log_directory_of(const std::string& data_dir) {
  namespace fs = std::filesystem;
  if (data_dir.empty())
    return unusable_directory(data_dir, "the path is empty");
  if (!detect_adapter(data_dir).empty())
    return unusable_directory(data_dir,
                              "it has the files of a log or a store itself, but these belong in its directories 'log' "
                              "and 'store'. Name the directory above them, or an empty one");
  std::error_code ignored;
  if (fs::exists(fs::path{data_dir} / "restoring", ignored)) // see kommanderctl backup restore
    return unusable_directory(
      data_dir, "a restore into it is still running, or was interrupted. In that case empty it, and restore again");
  auto directory = (fs::path{data_dir} / "log").string();
  if (fs::is_symlink(directory, ignored) && fs::status(directory, ignored).type() == fs::file_type::not_found)
    return unusable_directory(data_dir, "its 'log' is a link to " + fs::read_symlink(directory, ignored).string()
                                          + ", which is missing. Mount that disk, or create that directory");
  return directory;
}

failure damaged_log(const std::string& path, const std::string& what) {
  return {status::storage_failed, "the log in '" + path + "' is damaged: " + what
                                    + ". If a majority of the other members works, start this node with empty "
                                      "directories; otherwise restore a backup"};
}

failure_or<done> sync_directory(const std::string& path) {
  std::error_code ignored;
  for (const auto& directory : {path, parent_of(path, ignored).string()}) {
    auto file = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (file < 0)
      continue; // a parent without read permission
    auto synced = ::fsync(file) == 0 || errno == EINVAL;
    auto reason = errno;
    ::close(file);
    if (!synced)
      return unusable_directory(path, std::string{"it cannot be synced: "} + std::strerror(reason));
  }
  return done{};
}

failure open_failure(const std::string& path, const std::string& reason) {
  return {status::storage_failed, "the log in '" + path + "' cannot be opened: " + reason};
}

void warn_sync_disabled(const std::string& path) {
  component_logger("wal")->warn(
    "the log in '{}' does not sync its writes (sync_writes = false): a crash of this machine loses "
    "entries that were acknowledged. For tests only.",
    path);
}

failure_or<directory_lock> directory_lock::acquire(const std::string& path) {
  auto name = path + "/LOCK";
  auto file = ::open(name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0)
    return unusable_directory(path, std::string{"its LOCK cannot be opened: "} + std::strerror(errno));
  if (::flock(file, LOCK_EX | LOCK_NB) == 0)
    return directory_lock{file};
  auto reason = errno;
  ::close(file);
  return unusable_directory(path, std::string{"it is locked, most likely by another process that is using it ("}
                                    + std::strerror(reason) + ")");
}

directory_lock::~directory_lock() {
  if (file_ >= 0)
    ::close(file_);
}

} // namespace kommander
