#include "actors/class_machine/snapshot_directory.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <system_error>
#include <thread>
#include <utility>

#include <spdlog/fmt/fmt.h>

#include "actors/common/descriptors.hpp"

namespace kommander::snapshots {

namespace {

namespace fs = std::filesystem;

constexpr std::string_view finished_extension = ".snapshot", unfinished_extension = ".unfinished";

constexpr std::uint64_t step_bytes = std::uint64_t{8} << 20;

[[noreturn]] void fail_on_file(std::string_view action, const fs::path& path, int error = errno) {
  throw std::system_error{error, std::generic_category(), fmt::format("cannot {} '{}'", action, path.string())};
}

/// The size of a snapshot is not known in advance, and it must not take the last bytes from the log.
bool has_little_space(const fs::path& directory) {
  std::error_code unknown; // all sizes are then at their maximum
  return fs::space(directory, unknown).available < 4 * step_bytes;
}

int open_locked(const fs::path& path, std::chrono::milliseconds patience) {
  constexpr std::chrono::milliseconds interval{10};
  auto descriptor = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (descriptor < 0)
    fail_on_file("open", path);
  // If the file system cannot lock directories, the log's lock still keeps other processes out.
  for (; ::flock(descriptor, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK; patience -= interval) {
    if (patience.count() <= 0) {
      ::close(descriptor);
      throw std::runtime_error{fmt::format(
        "another node has locked '{}'. Stop that node first, or give each node its own data_dir", path.string())};
    }
    std::this_thread::sleep_for(interval);
  }
  return descriptor;
}

} // namespace

snapshot_directory::snapshot_directory(fs::path path, std::chrono::milliseconds patience)
  : path_{fs::absolute(path / "").parent_path()} {
  occupy_standard_descriptors();
  fs::create_directories(path_.parent_path());
  if (::mkdir(path_.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    fail_on_file("create", path_);
  if (!sync_path(path_.parent_path().string()))
    fail_on_file("sync", path_.parent_path());
  descriptor_ = open_locked(path_, patience);
  std::error_code ignored; // a file that stays is overwritten by the next save
  for (const auto& file : fs::directory_iterator{path_, ignored})
    if (file.path().extension() == unfinished_extension)
      fs::remove(file, ignored);
}

snapshot_directory::~snapshot_directory() {
  ::close(descriptor_);
}

fs::path snapshot_directory::file_of(partition_id partition) const {
  return path_ / fmt::format("{}{}", partition.value(), finished_extension);
}

std::set<partition_id> snapshot_directory::partitions() const {
  std::set<partition_id> found;
  for (const auto& file : fs::directory_iterator{path_}) {
    auto name = file.path().filename().string();
    std::uint64_t number = 0;
    std::from_chars(name.data(), name.data() + name.size(), number);
    if (file.path() == file_of(partition_id{number}))
      found.emplace(number);
  }
  return found;
}

void snapshot_directory::remove(partition_id partition) const {
  if (fs::remove(file_of(partition)))
    sync();
}

void snapshot_directory::sync() const {
  if (::fsync(descriptor_) != 0)
    fail_on_file("sync", path_);
}

unfinished_file::unfinished_file(const snapshot_directory& directory, partition_id partition, std::string_view purpose)
  : directory_{directory},
    target_{directory.file_of(partition)},
    path_{directory.path() / fmt::format("{}.{}{}", partition.value(), purpose, unfinished_extension)},
    descriptor_{::open(path_.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, S_IRUSR | S_IWUSR)} {
  if (descriptor_ < 0)
    fail_on_file("create", path_);
}

unfinished_file::~unfinished_file() {
  ::close(descriptor_);
  ::unlink(path_.c_str());
}

void unfinished_file::append(std::string_view data) {
  while (!data.empty() && write_error_ == 0) {
    auto written = ::write(descriptor_, data.data(), std::min<std::size_t>(data.size(), step_bytes));
    if (directory_.is_closing || (written < 0 && errno != EINTR))
      write_error_ = directory_.is_closing ? ECANCELED : errno;
    if (written <= 0)
      continue;
    data.remove_prefix(static_cast<std::size_t>(written));
    auto before = std::exchange(size_, size_ + static_cast<std::uint64_t>(written));
    if (before / step_bytes != size_ / step_bytes && has_little_space(directory_.path()))
      write_error_ = ENOSPC;
  }
  if (write_error_ != 0)
    fail_on_file("write", path_, write_error_);
}

void unfinished_file::publish() {
  // One sync of a gigabyte would fill the disk's queue, and the log's syncs would wait behind it.
  constexpr auto and_wait = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
  for (std::uint64_t offset = 0; offset + step_bytes < size_; offset += step_bytes) {
    if (directory_.is_closing)
      fail_on_file("sync", path_, ECANCELED);
    if (::sync_file_range(descriptor_, static_cast<off_t>(offset), step_bytes, and_wait) != 0 && errno != ENOSYS)
      fail_on_file("sync", path_); // the next sync would not report this error again
  }
  if (::fdatasync(descriptor_) != 0)
    fail_on_file("sync", path_);
  fs::rename(path_, target_);
  directory_.sync();
}

} // namespace kommander::snapshots
