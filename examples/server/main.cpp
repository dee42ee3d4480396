/// kommander-server: a node from the command line. handbook/signals.md lists its signals.
#include "../kv/machine.hpp"
#include "ledger.hpp"
#include "log_file.hpp"
#include "options.hpp"
#include "service.hpp"

#include <caf/io/all.hpp>

#include <fcntl.h>
#include <unistd.h>

#include <spdlog/spdlog.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <thread>

using namespace kommander;

namespace {

/// Maximum duration of a stop, in seconds. The library itself waits for at most four.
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

/// Lets the process continue without a reader of its output, and at the limit of a file's size. Opens /dev/null for closed
/// standard streams. Otherwise the next file would get their number, and the output.
void outlive_readers() {
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN); // the write fails, and the log names the file
  for (auto stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
    if (::fcntl(stream, F_GETFD) < 0 && ::open("/dev/null", O_RDWR) != stream)
      return;
}

/// Writes a line "partition last entries hash" per partition. The file appears complete, because it is renamed at the
/// end.
bool write_digests(const server::digests& all, const std::string& path) {
  auto fresh = path + ".new";
  std::ofstream out{fresh, std::ios::trunc};
  for (const auto& next : all)
    out << to_string(next.partition) << ' ' << to_string(next.last) << ' ' << next.entries << ' ' << std::hex
        << next.hash << std::dec << '\n';
  out.close();
  return out.good() && std::rename(fresh.c_str(), path.c_str()) == 0;
}

void report_digests(caf::scoped_actor& self, const server::ledger_actor& ledger, const std::string& path) {
  if (path.empty())
    return;
  auto written = false;
  self->request(ledger, caf::infinite, server::get_digests{})
    .receive([&](const server::digests& all) { written = write_digests(all, path); }, [](const caf::error&) {});
  if (!written)
    std::cerr << "cannot write the digest file " << path << '\n';
}

/// Creates the folders that the options name. Prints an error and returns false if this fails.
bool prepare_folders(const server::options& options) {
  std::error_code error;
  if (!options.apply_log.empty())
    std::filesystem::create_directories(options.apply_log, error);
  if (error)
    std::cerr << "--apply-log " << options.apply_log << ": " << error.message() << '\n';
  return !error;
}

/// Reads the log without changing its content. Returns the exit status.
int check_log(const server::options& options) {
  if (!may_hold_log(options.wal_path)) {
    std::cout << "The settings are valid. There is no log in '" << options.wal_path << "' yet.\n";
    return EXIT_SUCCESS;
  }
  auto report = inspect_offline(server::log_of(options));
  if (!report) {
    std::cerr << report.error().message << '\n';
    return EXIT_FAILURE;
  }
  for (const auto& group : report->groups)
    if (!group.damage.empty()) {
      std::cerr << "partition " << to_string(group.partition) << " is damaged: " << group.damage << '\n';
      return EXIT_FAILURE;
    }
  std::cout << "The settings are valid. This release reads all " << report->groups.size()
            << " partitions of the log.\n";
  return EXIT_SUCCESS;
}

/// Leaves the cluster. Prints an error and returns false if the node remains a member.
bool leave(const raft_actor& node) {
  auto left = call(node, leave_cluster());
  if (!left)
    spdlog::error("the node has not left the cluster: {}", left.error().message);
  return left.ok();
}

/// Handles SIGHUP. If a file cannot be read, the previous one stays in use.
void read_files_again(const server::log_file_ptr& log) {
  auto opened = log ? log->open() : result<done>{done{}};
  if (!opened)
    spdlog::error("SIGHUP: {}", opened.error().message);
  auto read = reload_certificates();
  spdlog::info("SIGHUP: {}{}",
               !log     ? "no --log-file is set"
               : opened ? "reopened the log file"
                        : "kept the old log file",
               read ? "" : "; the new certificates could not be read");
}

/// Runs the node until a signal ends it.
int serve(caf::actor_system& system, const server::options& options, const server::log_file_ptr& log,
          const sigset_t& signals) {
  auto ledger = server::spawn_ledger(system, options.apply_log);
  raft_parts parts;
  parts.wal = server::log_of(options);
  parts.transport = middleman_transport();
  parts.bootstrap = {options.members, options.join, options.names};
  parts.discovery = server::finder_of(options, parts.transport);
  auto machine = options.kv_path.empty() ? result{machine_handle{ledger}} : kv::spawn_machine(system, options.kv_path);
  auto node =
    machine ? spawn_raft(system, options.raft, std::move(parts), *machine) : result<raft_actor>{machine.error()};
  if (!node) {
    std::cerr << node.error().message << '\n';
    return EXIT_FAILURE;
  }
  caf::scoped_actor self{system};
  // In a thread, because a full pipe must not delay the signals. As one piece, because the log uses the same stream.
  std::jthread greeting{[line = options.raft.effective_node_name() + " is up (process " + std::to_string(getpid())
                                + ")\n"] { std::cout << line << std::flush; }};
  server::report_readiness(system, *node);
  auto is_over = false;
  for (auto signal = 0; !is_over && sigwait(&signals, &signal) == 0;) {
    if (signal == SIGHUP)
      read_files_again(log);
    else if (signal == SIGUSR1)
      report_digests(self, ledger, options.digest_file);
    else
      is_over = signal != SIGUSR2 || leave(*node);
  }
  server::report_stop();
  // The alarm ends the process if the stop blocks. The log is valid at any time.
  alarm(stop_seconds_max);
  if (auto stopped = call(*node, stop{}); !stopped)
    std::cerr << stopped.error().message << '\n';
  report_digests(self, ledger, options.digest_file);
  self->send_exit(ledger, caf::exit_reason::user_shutdown); // the ledger may wait for a disk
  greeting.join();
  std::cout << options.raft.effective_node_name() << " has stopped" << std::endl;
  return EXIT_SUCCESS;
}

} // namespace

int main(int argc, char** argv) {
  outlive_readers();
  auto signals = block_signals();
  auto parsed = server::parse(argc, argv);
  if (auto* end = std::get_if<server::early_end>(&parsed)) {
    (end->status == 0 ? std::cout : std::cerr) << end->message << '\n';
    return end->status;
  }
  const auto& options = std::get<server::options>(parsed);
  if (options.only_checks)
    return check_log(options);
  if (!prepare_folders(options))
    return server::bad_usage;
  auto log = options.log_file.empty() ? nullptr : std::make_shared<server::log_file>(options.log_file);
  if (auto opened = log ? log->open() : result<done>{done{}}; !opened) {
    std::cerr << "--log-file: " << opened.error().message << '\n';
    return server::bad_usage;
  }
  server::write_log_to(log); // before there are loggers of the library
  server_config config;
  caf::actor_system system{config};
  return serve(system, options, log, signals);
}
