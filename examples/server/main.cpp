/// kommander-server: runs one node. handbook/signals.md lists the signals that it handles.
#include "files.hpp"
#include "log_file.hpp"
#include "machines.hpp"
#include "options.hpp"
#include "service.hpp"

#include <caf/io/all.hpp>

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <spdlog/spdlog.h>

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <iostream>
#include <thread>

using namespace kommander;

namespace {

/// Time limit in seconds for stopping the node, and again for the store's last flush. The library waits at most four.
constexpr unsigned stop_seconds_max = 5;

struct server_config : caf::actor_system_config {
  server_config() {
    load<caf::io::middleman>();
    setup(*this);
  }
};

/// Blocks the signals that `serve` waits for. Must be called before other threads start.
sigset_t block_signals() {
  sigset_t set;
  sigemptyset(&set);
  for (auto signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1, SIGUSR2})
    sigaddset(&set, signal);
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  return set;
}

/// Keeps the process alive on a broken pipe and at the file size limit. Reopens closed standard streams on /dev/null;
/// otherwise the next file opened would inherit their descriptor and receive their output.
void protect_standard_streams() {
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN); // the write fails, and the log names the file
  for (auto stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (::fcntl(stream, F_GETFD) < 0 && ::open("/dev/null", O_RDWR) != stream)
      return;
}

/// Raises the open-file limit as far as allowed. The library reserves no descriptors for the store's table files.
void raise_open_file_limit() {
  constexpr rlim_t target = 65'536;
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0)
    return;
  limit.rlim_cur = std::max(limit.rlim_cur, std::min(limit.rlim_max, target));
  ::setrlimit(RLIMIT_NOFILE, &limit); // the node warns of a limit that is too low
}

/// Creates the directories that the options name. Prints an error and returns false if this fails.
bool prepare_directories(const server::options& options) {
  std::error_code error;
  if (!options.apply_log.empty())
    std::filesystem::create_directories(options.apply_log, error);
  if (error)
    std::cerr << "--apply-log " << options.apply_log << ": " << error.message() << '\n';
  return !error;
}

/// Returns the exit status of `--check`.
int check(const server::options& options) {
  auto found = server::check_files(options);
  if (found)
    std::cout << "The settings are valid. " << *found << '\n';
  else
    std::cerr << server::with_option_names(found.error().message) << '\n';
  return found ? EXIT_SUCCESS : EXIT_FAILURE;
}

/// Leaves the cluster. Prints an error and returns false if the node remains a member.
bool leave(const raft_actor& node) {
  auto left = call(node, leave_cluster());
  if (!left)
    spdlog::error("the node has not left the cluster: {}", escaped(left.error().message));
  return left.ok();
}

/// Handles SIGHUP. If a file cannot be read, the previous one stays in use.
void reload_files(const server::log_file_ptr& log) {
  auto opened = log ? log->open() : failure_or<done>{done{}};
  if (!opened)
    spdlog::error("SIGHUP: {}", opened.error().message);
  auto read = reload_certificates();
  spdlog::info("SIGHUP: {}{}",
               !log     ? "no --log-file is set"
               : opened ? "reopened the log file"
                        : "kept the old log file",
               read ? "" : "; the new certificates are not in use");
}

/// Runs the node until a signal ends it.
int serve(caf::actor_system& system, const server::options& options, const server::data_dir& files,
          const server::log_file_ptr& log, const sigset_t& signals) {
  raft_parts parts;
  parts.wal = server::log_of(options, files);
  parts.transport = middleman_transport();
  parts.bootstrap = {options.members, options.join, options.names};
  parts.discovery = server::select_discovery(options, parts.transport);
  auto machine = server::make_served_machine(system, options, files);
  auto node = machine->start(std::move(parts));
  if (!node) {
    std::cerr << server::with_option_names(node.error().message) << '\n';
    return EXIT_FAILURE;
  }
  // Print on a thread, so a full pipe cannot delay signal handling, and in one write, as the logger shares the stream.
  std::jthread banner{[line = options.raft.effective_node_name() + " is up (process " + std::to_string(getpid())
                              + ")\n"] { std::cout << line << std::flush; }};
  server::report_readiness(system, *node);
  auto watchdog = server::feed_watchdog(*node);
  auto should_stop = false;
  for (auto signal = 0; !should_stop && sigwait(&signals, &signal) == 0;) {
    if (signal == SIGHUP)
      reload_files(log);
    else if (signal == SIGUSR1)
      machine->report_digests();
    else
      should_stop = signal != SIGUSR2 || leave(*node);
  }
  watchdog.request_stop();
  server::report_stop();
  // SIGALRM kills the process if the shutdown hangs. That is safe: the log is always consistent.
  alarm(stop_seconds_max);
  if (auto stopped = call(*node, stop{}); !stopped)
    std::cerr << escaped(stopped.error().message) << '\n';
  machine->report_digests();
  alarm(stop_seconds_max);
  machine.reset();
  banner.join();
  std::cout << options.raft.effective_node_name() << " has stopped" << std::endl;
  return EXIT_SUCCESS;
}

} // namespace

int main(int argc, char** argv) {
  protect_standard_streams();
  raise_open_file_limit();
  auto signals = block_signals();
  auto parsed = server::parse(argc, argv);
  if (auto* end = std::get_if<server::early_exit>(&parsed)) {
    (end->status == 0 ? std::cout : std::cerr) << end->message << '\n';
    return end->status;
  }
  const auto& options = std::get<server::options>(parsed);
  if (options.check_only)
    return check(options);
  if (!prepare_directories(options))
    return server::bad_usage;
  auto log = options.log_file.empty() ? nullptr : std::make_shared<server::log_file>(options.log_file);
  if (auto opened = log ? log->open() : failure_or<done>{done{}}; !opened) {
    std::cerr << "--log-file: " << opened.error().message << '\n';
    return server::bad_usage;
  }
  server::write_log_to(log); // before the library creates its loggers
  auto files = server::prepare_files(options);
  if (!files) {
    std::cerr << server::with_option_names(files.error().message) << '\n';
    return EXIT_FAILURE;
  }
  server_config config;
  caf::actor_system system{config};
  return serve(system, options, *files, log, signals);
}
