#include "tests/support/child.hpp"

#include <fcntl.h>
#include <linux/capability.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>
#include <stdexcept>
#include <system_error>
#include <utility>

namespace kommander::test {

namespace {

constexpr int cannot_start = 126;

/// Async-signal-safe. The format of `offsets` is in time_namespaces(7).
void enter_time_namespace(const std::string& offsets) {
  if (::unshare(CLONE_NEWTIME) != 0)
    return;
  auto file = ::open("/proc/self/timens_offsets", O_WRONLY | O_CLOEXEC);
  if (::write(file, offsets.data(), offsets.size()) > 0)
    ::setns(::open("/proc/self/ns/time_for_children", O_RDONLY | O_CLOEXEC), CLONE_NEWTIME);
}

/// Runs in the child between fork and exec, so it may only call async-signal-safe functions. Does not return.
[[noreturn]] void become(char* const* arguments, char* const* environment, int output, pid_t parent,
                         const child_options& options) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent)
    ::_exit(cannot_start);
  if (options.name_space >= 0 && ::setns(options.name_space, CLONE_NEWNET) != 0)
    ::_exit(cannot_start);
  if (options.without_privilege) {
    // With exec, root gets each capability that remains in this set.
    ::prctl(PR_CAPBSET_DROP, CAP_DAC_OVERRIDE);
    ::prctl(PR_CAPBSET_DROP, CAP_DAC_READ_SEARCH);
  }
  ::dup2(::open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO); // no child may block on terminal input
  if (output >= 0) {
    ::dup2(output, STDOUT_FILENO);
    ::dup2(output, STDERR_FILENO);
  }
  ::execve(arguments[0], arguments, environment);
  ::_exit(cannot_start);
}

ending ending_of(int status) {
  return WIFSIGNALED(status) ? ending{0, WTERMSIG(status)} : ending{WEXITSTATUS(status), 0};
}

} // namespace

child::child(const child_options& options) {
  std::vector<char*> raw;
  for (const auto& x : options.arguments)
    raw.push_back(const_cast<char*>(x.c_str()));
  raw.push_back(nullptr);
  std::vector<char*> environment;
  for (const auto& variable : options.environment)
    environment.push_back(const_cast<char*>(variable.c_str()));
  for (auto* variable = environ; *variable != nullptr; ++variable)
    environment.push_back(*variable);
  environment.push_back(nullptr);
  constexpr std::chrono::seconds second{1};
  auto offsets = "monotonic " + std::to_string(options.clock_offset / second) + " "
                 + std::to_string((options.clock_offset % second).count());
  auto output =
    options.output.empty() ? -1 : ::open(options.output.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (output < 0 && !options.output.empty())
    throw std::system_error{errno, std::system_category(), options.output};
  auto parent = ::getpid();
  pid_ = ::fork();
  if (pid_ == 0) {
    if (options.clock_offset.count() > 0)
      enter_time_namespace(offsets);
    become(raw.data(), environment.data(), output, parent, options);
  }
  auto error = errno;
  if (output >= 0)
    ::close(output);
  if (pid_ < 0)
    throw std::system_error{error, std::system_category(), "fork"};
}

child::child(child&& other) noexcept : pid_{std::exchange(other.pid_, 0)} {
  // nop
}

child& child::operator=(child&& other) noexcept {
  std::swap(pid_, other.pid_);
  return *this;
}

child::~child() {
  kill();
}

bool child::alive() const {
  siginfo_t info{};
  return pid_ > 0 && ::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) == 0
         && info.si_pid == 0;
}

void child::signal(int number) const {
  if (pid_ > 0)
    ::kill(pid_, number);
}

void child::kill() {
  if (pid_ <= 0)
    return;
  signal(SIGKILL);
  ::waitpid(pid_, nullptr, 0);
  pid_ = 0;
}

std::optional<ending> child::await_end(std::chrono::milliseconds limit) {
  if (pid_ <= 0)
    return std::nullopt;
  // A system call, because the header of glibc 2.36 declares the function as C++.
  auto handle = static_cast<int>(::syscall(SYS_pidfd_open, pid_, 0));
  pollfd ended{handle, POLLIN, 0};
  auto count = ::poll(&ended, 1, static_cast<int>(limit.count()));
  ::close(handle);
  if (count != 1)
    return std::nullopt;
  auto status = 0;
  ::waitpid(pid_, &status, 0);
  pid_ = 0;
  return ending_of(status);
}

std::string child::status_line(const std::string& key) const {
  std::ifstream in{"/proc/" + std::to_string(pid_) + "/status"};
  std::string line;
  while (std::getline(in, line))
    if (line.starts_with(key + ":"))
      return line.substr(key.size() + 1);
  return {};
}

std::size_t child::resident_bytes() const {
  std::istringstream in{status_line("RssAnon")};
  std::size_t kibibytes = 0;
  in >> kibibytes;
  return kibibytes << 10;
}

std::size_t child::descriptors() const {
  std::size_t count = 0;
  std::error_code ended;
  for (std::filesystem::directory_iterator each{"/proc/" + std::to_string(pid_) + "/fd", ended}, end;
       !ended && each != end; each.increment(ended))
    ++count;
  return count;
}

bool child::stopped() const {
  return status_line("State").find('T') != std::string::npos;
}

} // namespace kommander::test
