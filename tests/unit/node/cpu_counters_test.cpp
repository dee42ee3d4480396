/// The CPU load of a node, on machines of its own, on shared ones and in containers.
#define CAF_SUITE hosting
#include "actors/node/cpu_counters.hpp"

#include <caf/test/unit_test.hpp>

#include <filesystem>
#include <fstream>

#include "tests/support/temporary_directory.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

/// Has three cores, of which the process may use the last two.
struct machine_files {
  machine_files() {
    write("proc/stat", "cpu  3 0 0 1200 50 0\ncpu0 1 0 0 900 0 0\ncpu1 1 0 0 100 0 0\ncpu2 1 0 0 200 50 0\nintr 1\n");
  }

  void write(const std::string& name, const std::string& text) const {
    std::filesystem::path path{root / name};
    std::filesystem::create_directories(path.parent_path());
    std::ofstream{path} << text;
  }

  [[nodiscard]] cpu_counters read() const {
    cpu_set_t cores;
    CPU_ZERO(&cores);
    CPU_SET(1, &cores);
    CPU_SET(2, &cores);
    return read_machine_counters(root.path(), cores);
  }

  test::temporary_directory root;
};

} // namespace

CAF_TEST(only the cores that a process may use count) {
  machine_files x;
  CAF_CHECK_EQUAL(x.read().capacity, 2000u);
  CAF_CHECK(x.read().idle == 3500ms);
  x.write("proc/stat", "");
  CAF_CHECK_EQUAL(x.read().capacity, 0u);
  CAF_CHECK(read_cpu_counters().capacity > 0 && read_cpu_counters().used > 0s);
}

CAF_TEST(the lowest quota of a cgroup and its ancestors limits the capacity) {
  machine_files v2;
  v2.write("proc/self/cgroup", "0::/pod/node\n");
  v2.write("sys/fs/cgroup/pod/node/cpu.max", "max 100000\n");
  CAF_CHECK_EQUAL(v2.read().capacity, 2000u);
  v2.write("sys/fs/cgroup/pod/cpu.max", "150000 100000\n");
  CAF_CHECK_EQUAL(v2.read().capacity, 1500u);
  machine_files v1;
  v1.write("proc/self/cgroup", "5:cpuset:/\n4:cpu,cpuacct:/docker/17\n");
  v1.write("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
  v1.write("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
  CAF_CHECK_EQUAL(v1.read().capacity, 2000u);
  v1.write("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000\n");
  CAF_CHECK_EQUAL(v1.read().capacity, 500u);
}

CAF_TEST(capacity is idle only if the machine and the quota both have it) {
  const cpu_counters start{2000, 100s, 100s};
  CAF_CHECK((cpu_load_between(start, {2000, 105s, 101s}, 10s) == cpu_load{2000, 500, 100}));
  CAF_CHECK((cpu_load_between(start, {2000, 119s, 700s}, 10s) == cpu_load{2000, 1900, 100}));
  CAF_CHECK((cpu_load_between(start, {2000, 125s, 50s}, 10s) == cpu_load{2000, 2000, 0}));
  CAF_CHECK((cpu_load_between(start, {4000, 105s, 900s}, 10s) == cpu_load{}));
}
