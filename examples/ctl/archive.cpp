// `backup follow`: keeps an archive restorable up to the last second. See docs/operations/backup.md.
//
// The newest backup of the archive grows with the cluster's logs. When it is old, large, or has missed entries, a new one
// begins beside it. A restore therefore never mixes the files of two backups.
#include "backup_copier.hpp"
#include "commands.hpp"
#include "resizing_pause_guard.hpp"

#include <spdlog/fmt/chrono.h>
#include <spdlog/fmt/fmt.h>

#include <cstring>
#include <filesystem>
#include <iostream>
#include <regex>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

namespace ctl {

using namespace kommander;
using namespace std::chrono_literals;
namespace fs = std::filesystem;

namespace {

constexpr auto round_interval = 1s;

/// A restore replays the logs, so they must not grow much beyond the states. Small logs are fast in any case.
constexpr std::uint64_t small_logs_bytes = std::uint64_t{1} << 30;

/// `--keep` deletes whole backups, so this is also its precision.
constexpr std::chrono::milliseconds backup_span_max = 24h;

/// After a new backup has failed, the current one continues for this long.
constexpr auto new_backup_backoff = 1min;

/// Only directories with such a name are ever deleted.
bool is_own_directory(const fs::path& path) {
  static const std::regex own{R"(\d{8}T\d{6}\.\d{3}Z)"};
  return std::regex_match(path.filename().string(), own);
}

std::string directory_name(std::uint64_t milliseconds) {
  return fmt::format("{:%Y%m%dT%H%M%S}.{:03}Z", fmt::gmtime(static_cast<std::time_t>(milliseconds / 1000)),
                     milliseconds % 1000);
}

/// The manifest goes first, so that an interrupted removal leaves nothing that looks like a backup.
void remove_backup(const fs::path& directory) {
  fs::remove(directory / "manifest.json");
  fs::remove_all(directory);
}

/// Locks the archive until the process ends, and returns its name for the nodes.
std::string lock_archive(const std::string& directory) {
  ::umask(S_IRWXG | S_IRWXO); // a backup contains all payloads
  std::error_code error;
  if (fs::create_directories(directory, error); error)
    throw wrong_usage("DIR: " + directory + ": " + error.message());
  if (fs::exists(fs::path{directory} / "manifest.json"))
    throw wrong_usage(directory + " is a single backup. Name a directory for the archive, which takes its own backups");
  auto path = (fs::path{directory} / "LOCK").string();
  auto file = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR);
  if (file < 0 || ::flock(file, LOCK_EX | LOCK_NB) != 0)
    throw rejection(errno == EWOULDBLOCK ? "another process is writing the archive in " + directory
                                         : fmt::format("cannot lock {}: {}", path, std::strerror(errno)));
  std::string name(16, '\0');
  if (::read(file, name.data(), name.size()) == std::ssize(name))
    return name;
  name = fmt::format("{:016x}",
                     hash64(fmt::format("{} {}", ::getpid(), std::chrono::system_clock::now().time_since_epoch())));
  if (::pwrite(file, name.data(), name.size(), 0) != std::ssize(name))
    throw rejection(fmt::format("cannot write {}: {}", path, std::strerror(errno)));
  return name;
}

class archiver {
public:
  explicit archiver(const options& opts) : opts_{opts}, name_{lock_archive(opts.directory)} {}

  [[noreturn]] void run() {
    auto status = copier_.refresh(); // a wrong address or credential ends the command at once
    resume(status);
    for (;;) {
      auto began = clock::now();
      step();
      std::this_thread::sleep_until(began + round_interval);
    }
  }

private:
  using clock = std::chrono::steady_clock;

  static void say(const std::string& text) {
    std::cerr << text << std::endl;
  }

  void resume(const node_status& status) {
    for (const auto& child : fs::directory_iterator{opts_.directory})
      if (is_own_directory(child.path()) && !fs::exists(child.path() / "manifest.json"))
        remove_backup(child.path());
    auto all = list_backups(opts_.directory);
    if (!all || !is_own_directory(all->back().directory))
      return;
    const auto& newest = all->back();
    cluster_id_ = newest.cluster;
    reject_other_cluster(status);
    auto writer = backup_writer::reopen(newest.directory, show_in(copier_.status_line));
    copier_.status_line.end();
    if (!writer)
      return say("The last backup cannot be continued: " + writer.error().message);
    current_.emplace(open_backup{newest.directory, std::move(*writer), newest.last});
    sealed_ms_ = newest.last;
    say(fmt::format("Continuing {} after {}.", newest.directory, format_precise_time(newest.last)));
    prune();
  }

  /// Only a local error, a rejected credential or another cluster ends the command. Everything else may pass.
  void step() {
    try {
      if (current_)
        extend_current();
      if (!current_ || is_new_backup_due())
        begin_backup();
      if (!std::exchange(last_problem_, {}).empty())
        say("The archive is up to date again.");
    } catch (const copy_failure& failed) {
      report_problem(failed.text());
    } catch (const command_exit& error) {
      if (error.is_other_cluster) // waiting would leave the new cluster without an archive, and nobody would notice
        throw other_cluster_error();
      if (error.status != exit_status::unreachable)
        throw;
      report_problem(error.message);
    }
  }

  void report_problem(const std::string& text) {
    copier_.status_line.end();
    if (text != std::exchange(last_problem_, text))
      say(fmt::format("The archive {}: {}", sealed_ms_ != 0 ? "ends at " + format_precise_time(sealed_ms_) : "is empty",
                      text));
  }

  node_status refresh() {
    auto status = copier_.refresh();
    if (status.random_cluster_id.empty())
      throw command_exit{exit_status::unreachable, "the node has not joined its cluster yet"};
    reject_other_cluster(status);
    return status;
  }

  /// Nodes that have lost all their disks begin an empty cluster, whose backups must not displace the real ones.
  void reject_other_cluster(const node_status& status) const {
    if (cluster_id_ == 0 || status.random_cluster_id.empty())
      return;
    if (status.random_cluster_id != fmt::format("{:016x}", cluster_id_))
      throw other_cluster_error();
  }

  [[nodiscard]] command_exit other_cluster_error() const {
    return rejection(fmt::format("the nodes belong to a different cluster than the archive, as after a restore or the "
                                 "loss of all disks. Keep {} for a restore, and name a new directory",
                                 opts_.directory));
  }

  void extend_current() {
    refresh();
    copier_.renew_archive(name_, *current_, sealed_ms_);
    try {
      copier_.copy_logs(*current_, /*shows_progress=*/false);
    } catch (const copy_failure& failed) {
      if (!failed.is_gap)
        throw;
      return abandon_current(failed.text());
    }
    value_or_exit(current_->writer.seal(current_->milliseconds));
    sealed_ms_ = current_->milliseconds;
  }

  void abandon_current(const std::string& reason) {
    say(fmt::format("The archive has a GAP from {} until a new backup is complete: {}", format_precise_time(sealed_ms_),
                    reason));
    current_.reset();
  }

  [[nodiscard]] bool is_new_backup_due() const {
    auto size = value_or_exit(list_backups(current_->directory)).front();
    return clock::now() >= next_backup_at_
           && (size.log_bytes > std::max(size.state_bytes, small_logs_bytes)
               || std::chrono::milliseconds{size.last - size.first} >= backup_span_max);
  }

  /// The current backup keeps growing meanwhile, and ends after the first time of the new one.
  void begin_backup() {
    next_backup_at_ = clock::now() + new_backup_backoff;
    auto status = refresh();
    auto now = static_cast<std::uint64_t>(std::chrono::system_clock::now().time_since_epoch() / 1ms);
    auto directory = (fs::path{opts_.directory} / directory_name(now)).string();
    if (fs::exists(directory))
      return;
    create_backup_directory(directory);
    open_backup next{directory, {directory, status.machine_name}};
    try {
      resizing_pause_guard no_splits{cluster_};
      copier_.copy_states(next, [&, due = clock::now() + round_interval]() mutable {
        if (current_ && clock::now() >= due) {
          extend_current();
          due = clock::now() + round_interval;
        }
      });
      copier_.renew_archive(name_, current_ ? *current_ : next, sealed_ms_);
      copier_.complete(next);
    } catch (...) {
      copier_.release_holds();
      remove_backup(directory);
      throw;
    }
    say(fmt::format("{} is restorable from {} on.", directory, format_precise_time(next.milliseconds)));
    if (current_)
      close_current(next.milliseconds);
    sealed_ms_ = next.milliseconds;
    cluster_id_ = next.writer.map().cluster;
    current_.emplace(std::move(next));
    prune();
  }

  void close_current(std::uint64_t milliseconds) {
    current_->milliseconds = std::max(current_->milliseconds, milliseconds);
    try {
      copier_.copy_logs(*current_, /*shows_progress=*/false);
      value_or_exit(current_->writer.seal(current_->milliseconds));
    } catch (const copy_failure& failed) {
      abandon_current(failed.text());
    }
  }

  void prune() const {
    if (!opts_.keep)
      return;
    for (const auto& backup : value_or_exit(list_backups(opts_.directory))) {
      auto is_expired = backup.last + static_cast<std::uint64_t>(opts_.keep->count()) < sealed_ms_;
      if (!is_expired || !backup.error.empty() || !is_own_directory(backup.directory))
        continue;
      remove_backup(backup.directory);
      say(fmt::format("Deleted {}, which ended at {}.", backup.directory, format_precise_time(backup.last)));
    }
  }

  const options& opts_;
  const std::string name_;
  cluster_connection cluster_{opts_.connection};
  backup_copier copier_{cluster_, opts_};
  std::optional<open_backup> current_; ///< Unset before the first backup, and after a gap.
  std::uint64_t sealed_ms_ = 0;        ///< Latest restorable time.
  std::uint64_t cluster_id_ = 0;       ///< Of the archive's newest backup. 0: unknown.
  clock::time_point next_backup_at_{};
  std::string last_problem_;
};

} // namespace

void follow_cluster(const options& opts) {
  archiver{opts}.run();
}

} // namespace ctl
