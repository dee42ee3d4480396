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
#include "actors/common/log.hpp"
#include "kommander/wal.hpp"

namespace kommander {

namespace {

failure unusable(const std::string& path, const std::string& why) {
  return {status::storage_failed, "the data directory '" + path + "' cannot be used: " + why};
}

/// Also for a path that ends with a slash.
std::filesystem::path parent_of(const std::string& path, std::error_code& error) {
  auto own = std::filesystem::absolute(path, error);
  return (own.has_filename() ? own : own.parent_path()).parent_path();
}

} // namespace

failure_or<done> prepare_directory(const std::string& path) {
  auto bad = [&path](const std::string& why) { return unusable(path, why); };
  occupy_standard_descriptors(); // otherwise a file of the log could get one of them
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
  return done{};
}

std::string_view adapter_in(const std::string& path) {
  // Files that each log has from its creation on. A log that has lost one must not look like an empty directory.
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
  return error ? error != std::errc::no_such_file_or_directory : !adapter_in(path).empty();
}

failure_or<std::string> log_folder_of(const std::string& data_dir) {
  namespace fs = std::filesystem;
  if (data_dir.empty())
    return unusable(data_dir, "the path is empty");
  if (!adapter_in(data_dir).empty())
    return unusable(data_dir,
                    "it has the files of a log or a store itself, but these belong into its folders 'log' and "
                    "'store'. Name the directory above them, or an empty one");
  std::error_code ignored;
  auto folder = (fs::path{data_dir} / "log").string();
  if (fs::is_symlink(folder, ignored) && fs::status(folder, ignored).type() == fs::file_type::not_found)
    return unusable(data_dir, "its 'log' is a link to " + fs::read_symlink(folder, ignored).string()
                                + ", which is missing. Mount that disk, or create that folder");
  return folder;
}

failure_or<done> refuse_other_log(const std::string& path, std::string_view adapter) {
  auto present = adapter_in(path);
  if (present.empty() || present == adapter)
    return done{};
  return unusable(path, "it holds a log of another kind; open it with " + std::string{present}
                          + "_wal or choose another directory");
}

failure_or<done> sync_directory(const std::string& path) {
  std::error_code ignored;
  for (const auto& directory : {path, parent_of(path, ignored).string()}) {
    auto file = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (file < 0)
      continue; // a parent without read permission
    auto synced = ::fsync(file) == 0 || errno == EINVAL;
    auto why = errno;
    ::close(file);
    if (!synced)
      return unusable(path, std::string{"it cannot be synced: "} + std::strerror(why));
  }
  return done{};
}

std::shared_ptr<spdlog::logger> storage_logger() {
  return component_logger("wal");
}

void warn_about_missing_syncs(const std::string& path) {
  storage_logger()->warn(
    "the log in '{}' does not sync its writes (sync_writes = false): a crash of this machine loses "
    "entries that were acknowledged. For tests only.",
    path);
}

failure_or<directory_lock> directory_lock::acquire(const std::string& path) {
  auto name = path + "/LOCK";
  auto file = ::open(name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0)
    return unusable(path, std::string{"its LOCK cannot be opened: "} + std::strerror(errno));
  if (::flock(file, LOCK_EX | LOCK_NB) == 0)
    return directory_lock{file};
  auto why = errno;
  ::close(file);
  return unusable(path, std::string{"it is locked, most likely by another process that runs on it ("}
                          + std::strerror(why) + ")");
}

directory_lock::~directory_lock() {
  if (file_ >= 0)
    ::close(file_);
}

} // namespace kommander
