#include "actors/common/descriptors.hpp"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <iterator>
#include <limits>
#include <system_error>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <unistd.h>

namespace kommander {

namespace {

/// Minimum limit for the full reserve. With a lower limit, the reserve is proportionally smaller.
constexpr std::size_t usual_limit = 256;

std::size_t to_size(rlim_t limit) {
  return limit == RLIM_INFINITY ? std::numeric_limits<std::size_t>::max() : static_cast<std::size_t>(limit);
}

} // namespace

void occupy_standard_descriptors() {
  for (auto number : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (::fcntl(number, F_GETFD) < 0 && ::open("/dev/null", O_RDWR) != number) // open() assigns the lowest free number
      return;
}

bool is_out_of_descriptors(std::string_view reason) {
  const auto& category = std::generic_category();
  return reason.contains(category.message(EMFILE)) || reason.contains(category.message(ENFILE));
}

bool is_near_descriptor_limit(int descriptor, std::size_t reserve) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || descriptor < 0)
    return false;
  auto all = to_size(limit.rlim_cur);
  auto share = all >= usual_limit ? reserve : reserve * all / usual_limit;
  return static_cast<std::size_t>(descriptor) + share >= all;
}

int move_to_high_descriptor(int socket) {
  auto moves = socket < FD_SETSIZE && raise_descriptor_limit(0).now >= 2 * FD_SETSIZE;
  auto high = moves ? ::fcntl(socket, F_DUPFD_CLOEXEC, FD_SETSIZE) : -1;
  if (high >= 0)
    ::close(socket);
  return high >= 0 ? high : socket;
}

std::size_t count_open_descriptors() {
  std::error_code error;
  std::filesystem::directory_iterator all{"/proc/self/fd", error};
  if (error == std::errc::too_many_files_open)
    return raise_descriptor_limit(0).now;
  return error ? 0 : static_cast<std::size_t>(std::distance(begin(all), end(all)));
}

bool sync_path(const std::string& path) {
  auto file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  auto synced = file >= 0 && ::fsync(file) == 0;
  auto error = errno;
  if (file >= 0)
    ::close(file);
  errno = error;
  return synced;
}

descriptor_limit raise_descriptor_limit(std::size_t requested) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0)
    return {requested, requested};
  descriptor_limit result{to_size(limit.rlim_cur), to_size(limit.rlim_cur)};
  auto allowed = std::min(requested, to_size(limit.rlim_max));
  if (allowed <= result.before)
    return result;
  limit.rlim_cur = static_cast<rlim_t>(allowed);
  if (::setrlimit(RLIMIT_NOFILE, &limit) == 0)
    result.now = allowed;
  return result;
}

} // namespace kommander
