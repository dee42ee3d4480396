#include "command_guard.hpp"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <system_error>

namespace ctl {

namespace {

constexpr int forwarded_signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

// Percentages of the lease TTL. The last 10 % allow for clock drift and for the processes to exit.
constexpr int percent_until_sigterm = 75;
constexpr int percent_until_sigkill = 90;

struct guard_message {
  enum kind : std::uint64_t { start, renewed, lost, signal };

  kind what = lost;
  std::uint64_t number = 0; ///< Fencing token or signal number.
  std::chrono::nanoseconds requested_at{0};
};

void send_message(int socket, guard_message message) {
  ::send(socket, &message, sizeof message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

std::atomic<int> socket_for_signals{-1};

void forward_signal(int number, siginfo_t* sender, void*) {
  auto saved = errno;
  if (sender->si_code != SI_KERNEL || number == SIGHUP) // terminal keys already signal the command directly
    send_message(socket_for_signals, {guard_message::signal, static_cast<std::uint64_t>(number)});
  errno = saved;
}

void kill_children() {
  auto mark = "\nPPid:\t" + std::to_string(::getpid()) + "\n";
  std::error_code error;
  for (std::filesystem::directory_iterator i{"/proc", error}, end; !error && i != end; i.increment(error)) {
    auto process = std::atoi(i->path().filename().c_str());
    std::string state;
    std::ifstream in{i->path() / "status"};
    if (process > 0 && std::getline(in, state, '\0') && state.contains(mark))
      ::kill(process, SIGKILL);
  }
}

/// Kills all descendants of a subreaper, which inherits the children of each killed process.
void kill_descendants() {
  for (auto delay_ms = 1;; delay_ms = std::min(delay_ms + 1, 200)) { // another user's process may linger
    kill_children();
    ::poll(nullptr, 0, delay_ms);
    pid_t exited = 0;
    do
      exited = ::waitpid(-1, nullptr, WNOHANG);
    while (exited > 0);
    if (exited < 0)
      return;
  }
}

/// The command stays in the process group of kommanderctl, so that it can use the terminal.
[[noreturn]] void exec_command(std::vector<std::string> command, std::uint64_t token, pid_t parent) {
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (::getppid() != parent)
    ::_exit(126);
  std::signal(SIGXFSZ, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  ::setenv("KOMMANDER_LOCK_TOKEN", std::to_string(token).c_str(), 1);
  std::vector<char*> words;
  for (auto& word : command)
    words.push_back(word.data());
  words.push_back(nullptr);
  ::execvp(words.front(), words.data());
  auto error = errno;
  std::fprintf(stderr, "the command \"%s\" cannot run: %s\n", words.front(), std::strerror(error));
  ::_exit(error == ENOENT ? 127 : 126);
}

/// Main loop of the guard process.
class command_runner {
public:
  command_runner(int socket, std::chrono::milliseconds ttl) : socket_{socket}, ttl_{ttl} {
    ::prctl(PR_SET_NAME, "lock-guard"); // survive `killall kommanderctl`
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    sigset_t signals;
    sigfillset(&signals);
    sigprocmask(SIG_SETMASK, &signals, nullptr); // including Ctrl-Z, because the lease keeps running
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    children_ = ::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
  }

  command_result run(const std::vector<std::string>& command) {
    guard_message first;
    if (children_ < 0 || ::recv(socket_, &first, sizeof first, 0) <= 0)
      return {.interrupted = true};
    requested_at_ = first.requested_at;
    auto self = ::getpid();
    if (uptime() >= after(percent_until_sigterm) || (command_ = ::fork()) < 0)
      return {.interrupted = true};
    if (command_ == 0)
      exec_command(command, first.number, self);
    while (!status_ && step()) {
      // nop
    }
    // A command that exits normally may leave a daemon behind. After a signal, its children are unfinished work.
    if (!status_ || terminating_ || signalled_ || WIFSIGNALED(*status_))
      kill_descendants();
    if (!status_ || terminating_)
      return {.interrupted = true};
    return {WIFSIGNALED(*status_) ? 128 + WTERMSIG(*status_) : WEXITSTATUS(*status_)};
  }

private:
  [[nodiscard]] std::chrono::nanoseconds after(int percent) const {
    return requested_at_ + ttl_ / 100 * percent;
  }

  /// Returns false if the command must be killed now.
  bool step() {
    if (!terminating_ && uptime() >= after(percent_until_sigterm)) {
      terminating_ = true;
      ::kill(command_, SIGTERM);
    }
    auto remaining = std::chrono::ceil<std::chrono::milliseconds>(
      after(terminating_ ? percent_until_sigkill : percent_until_sigterm) - uptime());
    if (terminating_ && remaining.count() <= 0)
      return false;
    pollfd sources[] = {{socket_, POLLIN, 0}, {children_, POLLIN, 0}};
    // Keep the timeout short, because it does not advance during system suspend.
    ::poll(sources, 2, static_cast<int>(std::clamp<std::int64_t>(remaining.count(), 0, 100)));
    if (sources[0].revents != 0 && !handle_message())
      return false;
    signalfd_siginfo info;
    while (::read(children_, &info, sizeof info) > 0) {
      // nop
    }
    int status = 0;
    for (pid_t exited = 0; (exited = ::waitpid(-1, &status, WNOHANG)) > 0;)
      if (exited == command_)
        status_ = status;
    return true;
  }

  /// Returns false if kommanderctl has exited.
  bool handle_message() {
    guard_message message;
    if (::recv(socket_, &message, sizeof message, 0) <= 0)
      return false;
    if (message.what == guard_message::signal) {
      signalled_ = true;
      ::kill(command_, static_cast<int>(message.number));
    } else if (message.what == guard_message::lost) {
      requested_at_ -= std::max(after(percent_until_sigterm) - uptime(), std::chrono::nanoseconds{0});
    } else if (!terminating_) {
      requested_at_ = std::max(requested_at_, message.requested_at);
    }
    return true;
  }

  int socket_;
  std::chrono::nanoseconds ttl_;
  int children_ = -1;                        ///< Becomes readable when a child exits.
  std::chrono::nanoseconds requested_at_{0}; ///< When the last successful lease request was sent.
  pid_t command_ = 0;
  std::optional<int> status_; ///< The command's `waitpid` status.
  bool terminating_ = false;  ///< True once the command was sent SIGTERM because of the lease.
  bool signalled_ = false;    ///< True once a signal was forwarded to the command.
};

} // namespace

std::chrono::nanoseconds uptime() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds{now.tv_sec} + std::chrono::nanoseconds{now.tv_nsec};
}

command_guard::command_guard(const std::vector<std::string>& command, std::chrono::milliseconds ttl) {
  std::signal(SIGCHLD, SIG_DFL);      // if the caller ignores it, `waitpid` reports no status
  ::prctl(PR_SET_CHILD_SUBREAPER, 1); // in case the guard is killed
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0 || (guard_ = ::fork()) < 0)
    throw std::system_error{errno, std::generic_category(), "no process can be started"};
  socket_ = ends[guard_ == 0 ? 0 : 1];
  ::close(ends[guard_ == 0 ? 1 : 0]);
  if (guard_ != 0)
    return;
  auto result = command_runner{socket_, ttl}.run(command);
  ::send(socket_, &result, sizeof result, MSG_NOSIGNAL);
  // Closing with unread messages would give the peer an error instead of the result.
  for (guard_message late; ::recv(socket_, &late, sizeof late, 0) > 0;) {
    // nop
  }
  ::_exit(0);
}

command_guard::~command_guard() {
  socket_for_signals = -1;
  ::close(socket_);
  ::waitpid(guard_, nullptr, 0);
}

void command_guard::start(std::uint64_t token, std::chrono::nanoseconds requested_at) const {
  send_message(socket_, {guard_message::start, token, requested_at});
  socket_for_signals = socket_;
  for (auto number : forwarded_signals) {
    struct sigaction action {};
    if (::sigaction(number, nullptr, &action) != 0 || action.sa_handler == SIG_IGN) // as under nohup
      continue;
    action.sa_sigaction = forward_signal;
    action.sa_flags = SA_SIGINFO | SA_RESTART;
    ::sigaction(number, &action, nullptr);
  }
}

void command_guard::renewed(std::chrono::nanoseconds requested_at) const {
  send_message(socket_, {guard_message::renewed, 0, requested_at});
}

void command_guard::lost() const {
  send_message(socket_, {guard_message::lost});
}

std::optional<command_result> command_guard::await_exit(std::chrono::milliseconds timeout) const {
  pollfd source{socket_, POLLIN, 0};
  if (::poll(&source, 1, static_cast<int>(std::clamp<std::int64_t>(timeout.count(), 1, 60'000))) <= 0)
    return std::nullopt;
  if (command_result result; ::recv(socket_, &result, sizeof result, 0) > 0)
    return result;
  kill_descendants();
  return command_result{.interrupted = true};
}

} // namespace ctl
