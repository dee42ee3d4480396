#include "kommander/service.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

namespace kommander {

failure_or<done> make_private_directory(const std::string& directory) {
  std::error_code error;
  auto absolute_path = std::filesystem::absolute(directory, error);
  if (!error)
    std::filesystem::create_directories(
      (absolute_path.has_filename() ? absolute_path : absolute_path.parent_path()).parent_path(), error);
  if (!error && ::mkdir(directory.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    error.assign(errno, std::generic_category());
  if (!error && !std::filesystem::is_directory(directory, error) && !error)
    error = std::make_error_code(std::errc::not_a_directory);
  if (error)
    return failure{status::storage_failed, "the directory '" + directory + "' cannot be created: " + error.message()};
  return done{};
}

failure_or<data_directory> data_directory::at(const std::string& path) {
  auto log = log_directory_of(path);
  if (!log)
    return log.error();
  return data_directory{path, *std::move(log)};
}

data_directory::data_directory(data_directory&& other) noexcept
  : path_{std::move(other.path_)},
    log_{std::move(other.log_)},
    lock_{std::exchange(other.lock_, -1)} {}

data_directory::~data_directory() {
  if (lock_ >= 0)
    ::close(lock_);
}

std::string data_directory::store() const {
  return (std::filesystem::path{path_} / "store").string();
}

failure data_directory::unusable(const std::string& reason) const {
  return {status::storage_failed, "the data directory '" + path_ + "' cannot be used: " + reason};
}

failure_or<done> data_directory::lock() {
  if (lock_ < 0)
    lock_ = ::open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (lock_ < 0 && errno != ENOENT)
    return unusable(std::strerror(errno));
  // If the file system cannot lock directories, the log and the store still have their own locks.
  if (lock_ >= 0 && ::flock(lock_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return unusable("it is locked by another process. Stop that one first, or give each node its own --data-dir");
  return done{};
}

failure_or<done> data_directory::create() {
  auto created = make_private_directory(path_);
  return created ? lock() : created;
}

} // namespace kommander
