#include "actors/node/cpu_counters.hpp"

#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <fstream>
#include <sstream>

namespace kommander {

namespace {

constexpr std::uint64_t no_quota = UINT64_MAX;

/// Without a quota, cgroup v2 has "max", and v1 has -1.
std::uint64_t quota_of_cgroup(const std::string& directory) {
  std::int64_t quota = 0;
  std::int64_t period = 0;
  std::ifstream{directory + "/cpu.max"} >> quota >> period;
  std::ifstream{directory + "/cpu.cfs_quota_us"} >> quota;
  std::ifstream{directory + "/cpu.cfs_period_us"} >> period;
  return quota > 0 && period > 0 ? static_cast<std::uint64_t>(quota * 1000 / period) : no_quota;
}

/// The quota of each ancestor applies too, and a container may see its own cgroup as the root.
std::uint64_t quota_of_process(const std::string& root) {
  auto quota = no_quota;
  std::ifstream memberships{root + "/proc/self/cgroup"};
  std::string hierarchy, controllers, path;
  while (std::getline(memberships, hierarchy, ':') && std::getline(memberships, controllers, ':')
         && std::getline(memberships, path)) {
    auto is_v2 = controllers.empty();
    if (!is_v2 && !(controllers + ",").contains("cpu,"))
      continue;
    auto mount = root + (is_v2 ? "/sys/fs/cgroup" : "/sys/fs/cgroup/cpu");
    for (; path.starts_with('/'); path.erase(path.rfind('/')))
      quota = std::min(quota, quota_of_cgroup(mount + path));
    quota = std::min(quota, quota_of_cgroup(mount));
  }
  return quota;
}

} // namespace

cpu_counters read_machine_counters(const std::string& root, const cpu_set_t& cores) {
  const auto tick = time_span{std::chrono::seconds{1}} / ::sysconf(_SC_CLK_TCK);
  cpu_counters counters;
  std::ifstream statistics{root + "/proc/stat"};
  std::string line;
  std::getline(statistics, line); // the sum of all cores
  while (std::getline(statistics, line) && line.starts_with("cpu")) {
    std::size_t core = 0;
    std::int64_t user = 0, nice = 0, system = 0, idle = 0, io_wait = 0;
    std::istringstream columns{line.substr(3)};
    if (columns >> core >> user >> nice >> system >> idle >> io_wait && CPU_ISSET(core, &cores)) {
      counters.capacity += 1000;
      counters.idle += (idle + io_wait) * tick;
    }
  }
  counters.capacity = std::min(counters.capacity, quota_of_process(root));
  return counters;
}

cpu_counters read_cpu_counters() {
  cpu_set_t cores;
  timespec used{};
  if (::sched_getaffinity(::getpid(), sizeof cores, &cores) != 0
      || ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) != 0)
    return {};
  auto counters = read_machine_counters("", cores);
  counters.used = std::chrono::seconds{used.tv_sec} + std::chrono::microseconds{used.tv_nsec / 1000};
  return counters;
}

cpu_load cpu_load_between(const cpu_counters& earlier, const cpu_counters& later, time_span elapsed) noexcept {
  if (earlier.capacity != later.capacity || elapsed <= time_span{0})
    return {};
  auto average = [elapsed](time_span time) {
    return static_cast<std::uint64_t>(1000 * std::max(time, time_span{0}) / elapsed);
  };
  auto used = std::min(average(later.used - earlier.used), later.capacity);
  // A process that has spent its quota cannot use the idle cores of its host.
  return {later.capacity, used, std::min(average(later.idle - earlier.idle), later.capacity - used)};
}

} // namespace kommander
