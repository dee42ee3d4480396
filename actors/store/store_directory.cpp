#include "actors/store/store_directory.hpp"

#include <fnmatch.h>

#include <chrono>
#include <filesystem>
#include <sstream>
#include <thread>

namespace kommander::row_storage {

namespace {

constexpr std::chrono::seconds close_timeout{10};
constexpr std::chrono::seconds rebuild_window = std::chrono::hours{24};

std::string failed_path(const std::string& path, std::size_t number) {
  return path + "/failed-" + std::to_string(number);
}

/// An application may keep files of its own in the directory, and those must not be deleted with a failed database.
bool is_database_file(const std::string& name) {
  for (const auto* pattern :
       {"CURRENT", "IDENTITY", "MANIFEST-*", "OPTIONS-*", "manifest-size", "*.sst", "*.blob", "[0-9]*[0-9].log"})
    if (::fnmatch(pattern, name.c_str(), 0) == 0)
      return true;
  return false;
}

void throw_on_io_error(const rocksdb::Status& outcome) {
  if (!outcome.ok())
    throw std::runtime_error{outcome.ToString() + ". Repair or replace the disk, or free space on it"};
}

void sync_directory(rocksdb::Env& env, const std::string& path) {
  std::unique_ptr<rocksdb::Directory> directory;
  throw_on_io_error(env.NewDirectory(path, &directory));
  throw_on_io_error(directory->Fsync());
}

/// The file lists the start of each recent rebuild in seconds since 1970, so a restart does not reset the limit.
void count_rebuild(rocksdb::Env& env, const std::string& file) {
  std::int64_t now = 0;
  throw_on_io_error(env.GetCurrentTime(&now));
  std::string earlier, recent;
  if (std::filesystem::exists(file))
    throw_on_io_error(rocksdb::ReadFileToString(&env, file, &earlier));
  std::istringstream lines{earlier};
  std::size_t count = 0;
  for (std::int64_t started_at = 0; lines >> started_at;)
    if (started_at > now - rebuild_window.count()) {
      recent += std::to_string(started_at) + "\n";
      ++count;
    }
  if (count >= rebuilds_max)
    throw std::runtime_error{"the limit of " + std::to_string(rebuilds_max)
                             + " rebuilds in 24 hours is reached. Replace the disk, or delete " + file
                             + " to allow more"};
  throw_on_io_error(
    rocksdb::WriteStringToFile(&env, recent + std::to_string(now) + "\n", file + ".new", /*should_sync=*/true));
  throw_on_io_error(env.RenameFile(file + ".new", file));
}

} // namespace

std::shared_ptr<void> store_directory::lock() const {
  auto limit = std::chrono::steady_clock::now() + close_timeout;
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds{5})) {
    rocksdb::FileLock* held = nullptr;
    auto outcome = env.LockFile(path + "/LOCK", &held);
    if (outcome.ok())
      return {held,
              [owner = &env](rocksdb::FileLock* file_lock) { owner->UnlockFile(file_lock).PermitUncheckedError(); }};
    auto text = outcome.ToString();
    if (!text.contains("by current process") || std::chrono::steady_clock::now() > limit)
      throw std::runtime_error{text + ". Is another node using it?"};
  }
}

void store_directory::begin_set_aside() const {
  if (failed_databases().size() >= rebuilds_max)
    throw std::runtime_error{"the limit of " + std::to_string(rebuilds_max)
                             + " unfinished rebuilds is reached. Replace the disk, or delete " + path
                             + "/failed-* to allow more"};
  count_rebuild(env, path + "/rebuilds");
  throw_on_io_error(env.CreateDirIfMissing(path + "/moving"));
  sync_directory(env, path);
}

void store_directory::finish_set_aside() const {
  auto moving = path + "/moving";
  if (!std::filesystem::exists(moving))
    return;
  std::vector<std::string> names;
  throw_on_io_error(env.GetChildren(path, &names));
  for (const auto& name : names)
    if (is_database_file(name))
      throw_on_io_error(env.RenameFile(path + "/" + name, moving + "/" + name));
  sync_directory(env, moving);
  sync_directory(env, path);
  std::size_t number = 1;
  while (std::filesystem::exists(failed_path(path, number)))
    ++number;
  throw_on_io_error(env.RenameFile(moving, failed_path(path, number)));
  sync_directory(env, path);
}

std::vector<std::string> store_directory::failed_databases() const {
  std::vector<std::string> found;
  for (std::size_t number = 1; number <= rebuilds_max; ++number)
    if (std::filesystem::exists(failed_path(path, number)))
      found.push_back(failed_path(path, number));
  return found;
}

} // namespace kommander::row_storage
