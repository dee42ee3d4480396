#include "guard.hpp"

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

// Shares of the lease's length. The last tenth is for clocks with different rates, and for the end of the processes.
constexpr int percent_until_sigterm = 75;
constexpr int percent_until_sigkill = 90;

struct guard_order {
  enum kind : std::uint64_t { start, renewed, lost, signal };

  kind what = lost;
  std::uint64_t number = 0; ///< Token, or number of the signal.
  std::chrono::nanoseconds asked{0};
};

void send_order(int socket, guard_order order) {
  ::send(socket, &order, sizeof order, MSG_NOSIGNAL | MSG_DONTWAIT);
}

std::atomic<int> socket_for_signals{-1};

void forward_signal(int number, siginfo_t* sender, void*) {
  auto saved = errno;
  if (sender->si_code != SI_KERNEL || number == SIGHUP) // the keys of a terminal also reach the command
    send_order(socket_for_signals, {guard_order::signal, static_cast<std::uint64_t>(number)});
  errno = saved;
}

void kill_children() {
  auto mark = "\nPPid:\t" + std::to_string(::getpid()) + "\n";
  std::error_code error;
  for (std::filesystem::directory_iterator i{"/proc", error}, end; !error && i != end; i.increment(error)) {
    auto process = std::atoi(i->path().filename().c_str());
    std::string state;
    std::ifstream in{i->path() / "status"};
    if (process > 0 && std::getline(in, state, '\0') && state.find(mark) != std::string::npos)
      ::kill(process, SIGKILL);
  }
}

/// Kills all descendants of a subreaper, which inherits the children of each killed process.
void kill_descendants() {
  for (auto pause = 1;; pause = std::min(pause + 1, 200)) { // a process of another user may stay for long
    kill_children();
    ::poll(nullptr, 0, pause);
    pid_t ended = 0;
    do
      ended = ::waitpid(-1, nullptr, WNOHANG);
    while (ended > 0);
    if (ended < 0)
      return;
  }
}

/// The command stays in the process group of kommanderctl, so that it can use the terminal.
[[noreturn]] void become_command(std::vector<std::string> command, std::uint64_t token, pid_t parent) {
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

/// Work of the guard's process.
class supervisor {
public:
  supervisor(int socket, std::chrono::milliseconds ttl) : socket_{socket}, ttl_{ttl} {
    ::prctl(PR_SET_NAME, "lock-guard"); // killall kommanderctl must leave it
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    sigset_t signals;
    sigfillset(&signals);
    sigprocmask(SIG_SETMASK, &signals, nullptr); // also the terminal's stop key: the lease does not stop either
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    children_ = ::signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
  }

  command_end run(const std::vector<std::string>& command) {
    guard_order first;
    if (children_ < 0 || ::recv(socket_, &first, sizeof first, 0) <= 0)
      return {.interrupted = true};
    asked_ = first.asked;
    auto self = ::getpid();
    if (uptime() >= after(percent_until_sigterm) || (command_ = ::fork()) < 0)
      return {.interrupted = true};
    if (command_ == 0)
      become_command(command, first.number, self);
    while (!status_ && step()) {
      // nop
    }
    // A command that ends by itself may leave a service behind. After a signal, its children are unfinished work.
    if (!status_ || ending_ || signalled_ || WIFSIGNALED(*status_))
      kill_descendants();
    if (!status_ || ending_)
      return {.interrupted = true};
    return {WIFSIGNALED(*status_) ? 128 + WTERMSIG(*status_) : WEXITSTATUS(*status_)};
  }

private:
  [[nodiscard]] std::chrono::nanoseconds after(int percent) const {
    return asked_ + ttl_ / 100 * percent;
  }

  /// Returns false if the command must be killed now.
  bool step() {
    if (!ending_ && uptime() >= after(percent_until_sigterm)) {
      ending_ = true;
      ::kill(command_, SIGTERM);
    }
    auto rest = std::chrono::ceil<std::chrono::milliseconds>(
      after(ending_ ? percent_until_sigkill : percent_until_sigterm) - uptime());
    if (ending_ && rest.count() <= 0)
      return false;
    pollfd sources[] = {{socket_, POLLIN, 0}, {children_, POLLIN, 0}};
    // The timeout of poll does not advance while the machine sleeps, so it is short.
    ::poll(sources, 2, static_cast<int>(std::clamp<std::int64_t>(rest.count(), 0, 100)));
    if (sources[0].revents != 0 && !take_order())
      return false;
    signalfd_siginfo seen;
    while (::read(children_, &seen, sizeof seen) > 0) {
      // nop
    }
    int status = 0;
    for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;)
      if (ended == command_)
        status_ = status;
    return true;
  }

  /// Returns false if kommanderctl has ended.
  bool take_order() {
    guard_order order;
    if (::recv(socket_, &order, sizeof order, 0) <= 0)
      return false;
    if (order.what == guard_order::signal) {
      signalled_ = true;
      ::kill(command_, static_cast<int>(order.number));
    } else if (order.what == guard_order::lost) {
      asked_ -= std::max(after(percent_until_sigterm) - uptime(), std::chrono::nanoseconds{0});
    } else if (!ending_) {
      asked_ = std::max(asked_, order.asked);
    }
    return true;
  }

  int socket_;
  std::chrono::nanoseconds ttl_;
  int children_ = -1;                 ///< Readable after the end of a child.
  std::chrono::nanoseconds asked_{0}; ///< Time before the last confirmed request for the lease.
  pid_t command_ = 0;
  std::optional<int> status_; ///< End of the command, from `waitpid`.
  bool ending_ = false;       ///< True if the command has got SIGTERM because of the lease.
  bool signalled_ = false;    ///< True if the command has got a forwarded signal.
};

} // namespace

std::chrono::nanoseconds uptime() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds{now.tv_sec} + std::chrono::nanoseconds{now.tv_nsec};
}

command_guard::command_guard(const std::vector<std::string>& command, std::chrono::milliseconds ttl) {
  std::signal(SIGCHLD, SIG_DFL);      // if the caller ignores it, `waitpid` reports no status
  ::prctl(PR_SET_CHILD_SUBREAPER, 1); // for the case that the guard is killed
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0 || (guard_ = ::fork()) < 0)
    throw std::system_error{errno, std::generic_category(), "no process can be started"};
  socket_ = ends[guard_ == 0 ? 0 : 1];
  ::close(ends[guard_ == 0 ? 1 : 0]);
  if (guard_ != 0)
    return;
  auto end = supervisor{socket_, ttl}.run(command);
  ::send(socket_, &end, sizeof end, MSG_NOSIGNAL);
  // A socket that closes with unread orders would give its peer an error before the report.
  for (guard_order late; ::recv(socket_, &late, sizeof late, 0) > 0;) {
    // nop
  }
  ::_exit(0);
}

command_guard::~command_guard() {
  socket_for_signals = -1;
  ::close(socket_);
  ::waitpid(guard_, nullptr, 0);
}

void command_guard::start(std::uint64_t token, std::chrono::nanoseconds asked) const {
  send_order(socket_, {guard_order::start, token, asked});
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

void command_guard::renewed(std::chrono::nanoseconds asked) const {
  send_order(socket_, {guard_order::renewed, 0, asked});
}

void command_guard::lost() const {
  send_order(socket_, {guard_order::lost});
}

std::optional<command_end> command_guard::await_end(std::chrono::milliseconds timeout) const {
  pollfd source{socket_, POLLIN, 0};
  if (::poll(&source, 1, static_cast<int>(std::clamp<std::int64_t>(timeout.count(), 1, 60'000))) <= 0)
    return std::nullopt;
  if (command_end end; ::recv(socket_, &end, sizeof end, 0) > 0)
    return end;
  kill_descendants();
  return command_end{.interrupted = true};
}

} // namespace ctl
