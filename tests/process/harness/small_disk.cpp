#include "tests/process/harness/small_disk.hpp"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "tests/process/harness/basics.hpp"
#include "tests/process/harness/port.hpp"
#include "tests/support/temporary_directory.hpp"

namespace process_test {

namespace {

std::string failed(const std::string& what) {
  return what + ": " + std::strerror(errno);
}

} // namespace

small_disk::small_disk() : problem_{mount()} {
  // nop
}

small_disk::small_disk(const std::string& image, std::uint64_t bytes) : problem_{mount(image, bytes)} {
  // nop
}

std::string small_disk::prepare() {
  path_ = kommander::test::make_directory("kommander-disk");
  if (::unshare(CLONE_NEWNS) != 0)
    return failed("unshare");
  if (::mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0)
    return failed("making mounts private");
  return {};
}

std::string small_disk::mount(const std::string& image, std::uint64_t bytes) {
  if (auto error = prepare(); !error.empty())
    return error;
  auto output = image + ".output";
  // No space is reserved for root, and no table is written in advance.
  const std::vector<std::string> commands[] = {{"/sbin/mkfs.ext4", "-q", "-m0", "-b4096",
                                                "-Elazy_itable_init,lazy_journal_init", image,
                                                std::to_string(bytes >> 10) + "k"},
                                               {"/bin/mount", "-oloop,noinit_itable", image, path_}};
  for (const auto& command : commands)
    if (child{{command, output}}.await_end(timeout) != ending{})
      return command.front() + " has failed: " + read_file(output);
  return {};
}

std::string small_disk::mount() {
  if (auto error = prepare(); !error.empty())
    return error;
  if (::mount("kommander", path_.c_str(), "tmpfs", 0, "size=100m,mode=0700") != 0)
    return failed("mount");
  return {};
}

small_disk::~small_disk() {
  if (path_.empty())
    return;
  if (available())
    ::umount2(path_.c_str(), MNT_DETACH);
  ::rmdir(path_.c_str());
}

bool small_disk::grow() {
  return ::mount("kommander", path_.c_str(), "tmpfs", MS_REMOUNT, "size=16g,mode=0700") == 0;
}

bool small_disk::abort() {
  ::mount(nullptr, path_.c_str(), nullptr, MS_REMOUNT, "abort"); // some kernels report the abort itself as an error
  return descriptor{::open((path_ + "/probe").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)}.number() < 0;
}

void small_disk::fill(std::uint64_t left) {
  descriptor file{::open((path_ + "/filler").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)};
  if (file.number() < 0)
    throw std::runtime_error{failed("creating a file in " + path_)};
  // In halves, because the file system needs blocks of its own, and other processes write meanwhile.
  constexpr std::uint64_t block = 4096;
  for (auto free = std::filesystem::space(path_).available; free >= left + block;
       free = std::filesystem::space(path_).available) {
    auto bytes = static_cast<off_t>(std::max((free - left) / 2 / block, std::uint64_t{1}) * block);
    if (::fallocate(file.number(), 0, ::lseek(file.number(), 0, SEEK_END), bytes) != 0)
      return;
  }
}

void small_disk::release() {
  std::filesystem::remove(path_ + "/filler");
}

} // namespace process_test
