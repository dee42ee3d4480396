// Taking, checking and restoring backups. See docs/operations/backup.md.
#include "backup_copier.hpp"
#include "backup_input.hpp"
#include "commands.hpp"
#include "ownership_guard.hpp"
#include "resizing_pause_guard.hpp"

#include <kommander/service.hpp>

#include <spdlog/fmt/fmt.h>

#include <climits>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

namespace ctl {

using namespace kommander;
namespace fs = std::filesystem;

namespace {

/// Limit on backup attempts while nodes fail, or an operator splits or merges partitions.
constexpr int attempts_max = 3;

/// Standard output for binary data. `std::cout` escapes control characters.
class binary_output : public std::streambuf {
  std::streamsize xsputn(const char* data, std::streamsize size) override {
    return static_cast<std::streamsize>(std::fwrite(data, 1, static_cast<std::size_t>(size), stdout));
  }

  int sync() override {
    return std::fflush(stdout);
  }
};

fs::path temporary_directory() {
  const auto* configured = std::getenv("TMPDIR");
  return configured != nullptr && *configured != '\0' ? configured : "/var/tmp"; // /tmp is often in memory
}

/// Not a string, because a signal may still arrive while the static objects are destroyed.
char staging_path[PATH_MAX];

/// Uses only system calls, because a signal handler must not allocate. A backup has no subdirectories.
void remove_staged_files() {
  auto directory = ::open(staging_path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (directory < 0)
    return;
  alignas(dirent64) char entries[4096];
  for (ssize_t size = 0; (size = ::getdents64(directory, entries, sizeof entries)) > 0;) {
    for (ssize_t offset = 0; offset < size;) {
      const auto* file = reinterpret_cast<const dirent64*>(entries + offset);
      ::unlinkat(directory, file->d_name, 0); // fails for "." and ".."
      offset += file->d_reclen;
    }
  }
  ::close(directory);
}

void remove_staging_and_end(int number) {
  constexpr int passes_max = 8; // another thread may still create a file
  for (auto pass = 0; pass < passes_max && ::rmdir(staging_path) != 0; ++pass)
    remove_staged_files();
  std::signal(number, SIG_DFL);
  std::raise(number);
  ::_exit(128 + number); // the first process of a container survives that signal
}

/// The directory has only links and a manifest, but Ctrl-C or a job's timeout should not leave it behind.
/// A flag for an orderly end would not do, because the command may be blocked on its pipe.
void remove_on_interruption(const std::string& directory) {
  directory.copy(staging_path, sizeof staging_path - 1);
  struct sigaction action {};
  action.sa_handler = remove_staging_and_end;
  action.sa_flags = SA_NODEFER; // or `raise` would wait for the handler to return
  for (auto number : {SIGHUP, SIGINT, SIGTERM}) {
    struct sigaction former {};
    if (::sigaction(number, nullptr, &former) == 0 && former.sa_handler != SIG_IGN) // `nohup` must keep its effect
      ::sigaction(number, &action, nullptr);
  }
}

/// Keeps a node from starting on a data directory, even if this process is killed before it has written a log.
class restore_marker {
public:
  explicit restore_marker(const fs::path& data_dir) : path_{data_dir / "restoring"} {
    if (!std::ofstream{path_})
      throw rejection(fmt::format("cannot create {}: {}", path_.string(), std::strerror(errno)));
    sync_directory();
  }

  restore_marker(const restore_marker&) = delete;

  ~restore_marker() {
    std::error_code ignored;
    fs::remove(path_, ignored);
    sync_directory(); // or a crash could bring the marker back to a node that has voted
  }

private:
  void sync_directory() const {
    if (auto directory = ::open(path_.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); directory >= 0) {
      ::fsync(directory);
      ::close(directory);
    }
  }

  fs::path path_;
};

backup_report take_backup(cluster_connection& cluster, const options& opts, const std::string& directory,
                          std::ostream* stream = nullptr, staged_files* staged = nullptr) {
  backup_copier copier{cluster, opts};
  for (auto attempt = 1;; ++attempt) {
    open_backup backup{directory, {directory, copier.refresh().machine_name, stream}, 0, staged};
    try {
      resizing_pause_guard no_splits{cluster};
      copier.copy_states(backup);
      copier.complete(backup);
      copier.report_backup(backup.milliseconds);
      return backup.writer.report();
    } catch (const copy_failure& failed) {
      copier.status_line.end();
      if (!failed.is_gap || stream != nullptr || attempt == attempts_max)
        throw rejection("no backup: " + failed.text()
                        + (failed.is_gap ? "Run the command again" : "See: kommanderctl health"));
      std::cerr << failed.text() << "Starting over." << std::endl;
    }
    copier.release_holds();
    remove_files(directory);
  }
}

void create_piped_backup(const options& opts) {
  if (::isatty(STDOUT_FILENO) == 1 || opts.json)
    throw wrong_usage("- writes the backup to standard output: redirect that to a file or a pipe, and omit --json");
  std::signal(SIGPIPE, SIG_IGN); // an error instead, so that the scratch files are removed
  scratch_directory scratch{temporary_directory()};
  remove_on_interruption(scratch.path());
  staged_files staged; // a piped backup is usually meant to be encrypted
  binary_output buffer;
  std::ostream output{&buffer};
  cluster_connection cluster{opts.connection};
  auto report = take_backup(cluster, opts, scratch.path(), &output, &staged);
  for (const auto& warning : report.warnings)
    std::cerr << "! " << warning << '\n';
  std::cerr << "Backup of " << format_precise_time(report.milliseconds) << ".\n";
}

/// Returns the members with their names.
std::vector<node_info> initial_members(const options& opts) {
  std::vector<node_info> members;
  for (const auto& [name, node] : opts.members)
    members.push_back({node.id, node.address, name});
  return members;
}

std::string member_list(const std::vector<node_info>& members) {
  std::vector<std::string> all;
  for (const auto& member : members)
    all.push_back(member.name + '@' + to_string(member.address));
  return join(all, ",");
}

} // namespace

void create_backup_directory(const std::string& directory) {
  ::umask(S_IRWXG | S_IRWXO); // a backup contains all payloads
  require_empty("the directory", directory);
  std::error_code error;
  if (fs::create_directories(directory, error); error)
    throw wrong_usage("DIR: " + directory + ": " + error.message());
}

backup_report write_backup_directory(const std::string& directory, const std::function<backup_report()>& write) {
  create_backup_directory(directory);
  try {
    return write();
  } catch (...) {
    remove_files(directory);
    throw;
  }
}

void create_backup(const options& opts) {
  if (is_pipe(opts))
    return create_piped_backup(opts);
  auto report = write_backup_directory(opts.directory, [&] {
    cluster_connection cluster{opts.connection};
    return take_backup(cluster, opts, opts.directory);
  });
  print_report(opts, report, "Backup of " + format_precise_time(report.milliseconds) + " in " + opts.directory + ".");
}

void verify_backup(const options& opts) {
  backup_input input{opts, temporary_directory()};
  if (is_pipe(opts)) // otherwise the directory is the backup itself
    remove_on_interruption(input.source.directory);
  backup_report report;
  auto checks_all = opts.until == 0 && !is_pipe(opts);
  if (!checks_all)
    report = value_or_exit(check_backup(input.source));
  auto intervals = value_or_exit(list_backups(input.source.directory));
  if (checks_all)
    for (const auto& each : intervals)
      report = value_or_exit(check_backup({each.directory, 0, nullptr, input.source.progress}));
  for (std::size_t i = 1; i < intervals.size(); ++i) {
    const auto& earlier = intervals[i - 1];
    const auto& later = intervals[i];
    if (!earlier.error.empty())
      continue;
    if (later.cluster != earlier.cluster)
      report.warnings.push_back(later.directory + " belongs to a different cluster than the backup before it");
    else if (later.first > earlier.last + 1)
      report.warnings.push_back(fmt::format("There is a gap: no time between {} and {} can be restored",
                                            format_precise_time(earlier.last), format_precise_time(later.first)));
  }
  input.status_line.end();
  print_report(opts, report, "The backup of " + format_precise_time(report.milliseconds) + " is complete.", intervals);
}

void restore(const options& opts) {
  auto nodes = initial_members(opts);
  auto self = std::ranges::find(nodes, opts.node, &node_info::name);
  if (self == nodes.end())
    throw wrong_usage("--initial-members does not name " + opts.node + ": list all nodes of the new cluster");
  auto files = value_or_exit(kommander::data_directory::at(opts.data_dir));
  value_or_exit(files.lock());
  const auto& path = files.log();
  ownership_guard owner{opts.data_dir};
  ownership_guard log_owner{path};
  ownership_guard store_owner{files.store()};
  require_empty("the log's directory", path);
  require_empty("the store's directory", files.store());
  if (!is_pipe(opts))
    value_or_exit(list_backups(opts.directory)); // a mistyped name must not leave a directory behind
  value_or_exit(files.create());
  restore_marker marker{opts.data_dir};
  backup_input input{opts, opts.data_dir};
  auto created_log = false; // another process may create a log there while the backup is verified
  auto log = [&]() -> failure_or<std::unique_ptr<wal>> {
    // The empty directory shows the server that the store was not lost.
    if (auto created = kommander::make_private_directory(files.store()); !created)
      return created.error();
    auto was_empty = !may_hold_log(path);
    auto opened = wal_by_name(opts.wal_adapter, path)();
    created_log = was_empty && opened.ok();
    return opened;
  };
  auto report = restore_offline(log, {input.source, self->id, nodes, files.store()});
  input.status_line.end();
  if (!report) {
    if (created_log)
      remove_files(path);
    throw rejection(report.error().message);
  }
  print_report(opts, *report,
               fmt::format("{} has the share of {} in the backup of {}.", opts.data_dir, opts.node,
                           format_precise_time(report->milliseconds)));
  if (nodes.size() > 1)
    std::cerr << "\nRun the same command for each other member. The cluster starts once all of them are running.";
  std::cerr << "\nStart this node with --data-dir " << opts.data_dir << " --node-name " << opts.node
            << " --initial-members " << member_list(nodes) << '\n';
}

} // namespace ctl
