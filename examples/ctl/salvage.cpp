// `backup salvage`: a backup from the surviving replicas of a cluster that has lost majorities.
// See docs/operations/disaster-recovery.md.
#include "backup_copier.hpp"
#include "commands.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <fstream>
#include <future>
#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

/// A status of many partitions takes longer than other requests.
constexpr std::chrono::seconds survey_timeout{10};

struct surviving_replica {
  raft_id node;
  partition_status status;
};

/// What the running nodes have of one partition.
struct survivors {
  /// The best log first. By Raft's election restriction (section 5.4.1), it has every committed entry that any has.
  std::vector<surviving_replica> replicas;

  /// True if no acknowledged entry can be missing.
  [[nodiscard]] bool has_majority() const {
    auto is_majority = [&](const std::vector<raft_id>& voters) {
      auto counts = [&](const surviving_replica& x) {
        return x.status.votes && !x.status.quarantined && std::ranges::contains(without_disks(voters), x.node);
      };
      return 2 * std::ranges::count_if(replicas, counts) > std::ssize(voters);
    };
    const auto& best = replicas.front().status;
    return is_majority(best.voters) && (best.former_voters.empty() || is_majority(best.former_voters));
  }

  /// True if it may still accept writes.
  [[nodiscard]] bool is_running() const {
    return has_majority()
           && std::ranges::any_of(replicas, [](const auto& x) { return x.status.role == raft_role::leader; });
  }

  [[nodiscard]] std::vector<raft_id> nodes() const {
    std::vector<raft_id> all;
    for (const auto& replica : replicas)
      all.push_back(replica.node);
    return all;
  }
};

/// Counts the application's entries in a log file, from this offset on.
std::uint64_t count_writes(const std::string& path, std::uint64_t offset) {
  std::ifstream file{path, std::ios::binary};
  file.seekg(static_cast<std::streamoff>(offset));
  std::uint64_t count = 0;
  for (std::string line; std::getline(file, line);) {
    auto kind = nlohmann::json::parse(line).at("kind").get<std::string>();
    count += kind == "command" || kind == "prepared" || kind == "decision" ? 1 : 0;
  }
  if (!file.eof())
    throw rejection("no backup: cannot read " + path);
  return count;
}

class salvage {
public:
  explicit salvage(const options& opts) : opts_{opts} {}

  backup_report run() {
    cluster_.prefer_newest_roster();
    auto status = copier_.refresh();
    survey(status.random_cluster_id);
    open_backup backup{opts_.directory, {opts_.directory, status.machine_name}};
    backup.milliseconds = clock_ms_;
    copy_base(backup, system_partition);
    // Each copy may move the time of the backup, and the map at that time may have further partitions.
    for (auto has_new_partitions = true; has_new_partitions;) {
      copy_running_log(backup, system_partition);
      has_new_partitions = false;
      for (auto id : backup.writer.open_partitions())
        if (!copied_.contains(id) && !is_dropped(id)) {
          copy_base(backup, id);
          has_new_partitions = true;
        }
    }
    for (auto id : backup.writer.open_partitions()) {
      if (!is_dropped(id))
        copy_running_log(backup, id);
      else if (!backup.writer.map().was_removed(id)) // the target of a split goes with its source
        value_or_exit(backup.writer.drop_partition(id));
    }
    copier_.status_line.show("verifying");
    auto sealed = backup.writer.seal_salvage(backup.milliseconds, incomplete_, opts_.cut == salvage_cut::latest);
    if (!sealed && sealed.error().code == status::errored)
      throw rejection(sealed.error().message
                      + ". The surviving copies of the map and of that partition are from different times. Start "
                        "further nodes, or restore a backup");
    value_or_exit(std::move(sealed));
    copier_.status_line.end();
    auto report = backup.writer.report();
    auto dropped = describe_dropped_writes(backup, report);
    require_choice(report, dropped);
    describe_losses(backup, report, dropped);
    return report;
  }

private:
  void survey(const std::string& cluster_id) {
    if (cluster_id.empty())
      throw rejection("the node has not joined a cluster, so it has no data: name only survivors in --node");
    auto roster = cluster_.members().roster;
    std::vector<std::future<failure_or<node_status>>> pending;
    for (const auto& member : roster.members)
      pending.push_back(std::async(std::launch::async, [this, id = member.id]() -> failure_or<node_status> {
        auto node = cluster_.node_if_known(id);
        return node ? cluster_.ask(*node, get_status{}, survey_timeout) : node.error();
      }));
    for (std::size_t i = 0; const auto& member : roster.members) {
      auto status = pending[i++].get();
      if (!status || status->random_cluster_id != cluster_id || status->superseded) {
        missing_.push_back(cluster_.name_of(member.id));
        continue;
      }
      present_.push_back(cluster_.name_of(member.id));
      clock_ms_ = std::max(clock_ms_, status->clock.milliseconds());
      for (const auto& replica : status->partitions)
        if (replica.code == status::success && replica.last)
          found_[replica.partition].replicas.push_back({member.id, replica});
    }
    for (auto& [id, partition] : found_)
      std::ranges::stable_sort(partition.replicas, std::greater{}, [](const surviving_replica& x) {
        return std::pair{x.status.last_term, x.status.last};
      });
  }

  [[nodiscard]] bool is_dropped(partition_id id) const {
    return opts_.force && !found_.contains(id);
  }

  const survivors& survivors_of(partition_id id) {
    if (!found_.contains(id))
      throw rejection(
        fmt::format("no running node has a replica of partition {}. Start all nodes that still have their "
                    "disk, with their client and HTTP ports. Otherwise restore a backup{}",
                    id.value(), id ? ", or give up that partition with --force" : ""));
    return found_.at(id);
  }

  /// Copies the state, and the log of a partition that has stopped. A whole log is better than a state, because it also
  /// has all earlier times.
  void copy_base(open_backup& backup, partition_id id) {
    show_progress(backup);
    const auto& partition = survivors_of(id);
    auto has_whole_log = [](const surviving_replica& x) { return x.status.first == log_index{1}; };
    auto needs_state = partition.is_running() ? std::ranges::none_of(partition.replicas, has_whole_log)
                                              : !has_whole_log(partition.replicas.front());
    if (needs_state)
      copier_.copy_state(backup, id, partition.nodes(), "&salvage=1");
    copied_.insert(id);
    if (partition.is_running())
      return;
    // Only committed entries show how far it is complete: a later leader may have replaced the others.
    std::vector best{partition.replicas.front().node};
    copier_.retry([&] { copier_.copy_log(backup, id, best, "follow=0"); });
    if (!partition.has_majority())
      incomplete_[id] = backup.writer.last_time(id);
    copier_.retry([&] { copier_.copy_log(backup, id, best, "follow=0&salvage=1"); });
    backup.milliseconds = std::max(backup.milliseconds, backup.writer.last_time(id));
  }

  /// A partition with a leader may still accept writes, so that leader must confirm the time.
  void copy_running_log(open_backup& backup, partition_id id) {
    if (const auto& partition = survivors_of(id); partition.is_running())
      copier_.retry(
        [&] { copier_.copy_log(backup, id, partition.nodes(), "until=" + std::to_string(backup.milliseconds)); });
  }

  void show_progress(const open_backup& backup) {
    if (auto total = backup.writer.open_partitions().size() + 1; total > 1)
      copier_.status_line.show(
        fmt::format("copying {}: {} %", pluralize(total, "partition"), 100 * copied_.size() / total));
  }

  /// Returns such words as "3 surviving writes (1 in partition 1, 2 in partition 4)", or none if all are in the backup.
  [[nodiscard]] std::string describe_dropped_writes(const open_backup& backup, const backup_report& report) const {
    std::uint64_t total = 0;
    std::vector<std::string> counts;
    for (auto id : copied_) {
      auto kept = std::ranges::find(report.partitions, id, &backup_partition::partition);
      auto is_kept = kept != report.partitions.end(); // otherwise it is younger than the cut
      if (backup.writer.next_index(id) == (is_kept ? kept->last : log_index{}) + 1 || (!is_kept && report.doubt))
        continue;
      if (auto count = count_writes(log_file_of(opts_.directory, id), is_kept ? kept->log_bytes : 0); count > 0) {
        total += count;
        counts.push_back(fmt::format("{} in partition {}", count, id.value()));
      }
    }
    return total == 0 ? "" : fmt::format("{} ({})", pluralize(total, "surviving write"), join(counts, ", "));
  }

  /// Only the operator knows whether the application suffers more from lost writes or from half of a transfer.
  void require_choice(const backup_report& report, const std::string& dropped) const {
    if (opts_.cut == salvage_cut::consistent && report.doubt)
      throw rejection("no backup: --consistent needs a time at which all partitions are complete, but the survivors "
                      "have none. Start further nodes, restore a backup, or accept an inconsistent one with --latest");
    if (opts_.cut != salvage_cut::unchosen || dropped.empty())
      return;
    throw rejection(fmt::format(
      "no backup: a consistent one would drop writes that have survived. Repeat the command with one of:\n"
      "  --latest      keeps all that has survived. If only the lost disks had some write after {0}, other partitions "
      "may still have its effects: a message between actors may then be lost or repeated\n"
      "  --consistent  ends all partitions at {0}, and so drops {1}",
      format_precise_time(report.milliseconds), dropped));
  }

  void describe_losses(const open_backup& backup, backup_report& report, const std::string& dropped) {
    auto& warnings = report.warnings;
    if (!missing_.empty())
      warnings.push_back(
        fmt::format("This backup has the data of {}, but not of {}. If another node still has its disk, "
                    "even one that has joined later, start it, add it to --node, and salvage again",
                    join_names(present_), join_names(missing_)));
    auto map = backup.writer.map();
    for (const auto& [id, partition] : found_)
      if (id && map.find(id) == nullptr && !map.was_removed(id))
        warnings.push_back(
          fmt::format("Partition {} is left out, because the surviving map is older than it", id.value()));
    for (const auto& [id, committed_ms] : incomplete_)
      warnings.push_back(fmt::format("Partition {} has lost its majority. Its best copy, on {}, ends at {}", id.value(),
                                     cluster_.name_of(found_.at(id).replicas.front().node),
                                     format_precise_time(backup.writer.last_time(id))));
    if (!dropped.empty())
      warnings.push_back(fmt::format("This consistent backup omits all writes after {}, including {}",
                                     format_precise_time(report.milliseconds), dropped));
  }

  const options& opts_;
  cluster_connection cluster_{opts_.connection};
  backup_copier copier_{cluster_, opts_};
  std::map<partition_id, survivors> found_;
  std::set<partition_id> copied_; ///< Partitions that have their state, or need none.
  /// Those without a majority, with the time of their last committed entry.
  std::map<partition_id, std::uint64_t> incomplete_;
  std::vector<std::string> present_; ///< Names of the members that have responded.
  std::vector<std::string> missing_; ///< Names of the members that contribute nothing.
  std::uint64_t clock_ms_ = 0;       ///< Latest clock of the survivors.
};

} // namespace

void salvage_cluster(const options& opts) {
  auto report = write_backup_directory(opts.directory, [&] {
    try {
      return salvage{opts}.run();
    } catch (const copy_failure& failed) {
      throw rejection("no backup: " + failed.text());
    }
  });
  print_report(opts, report,
               fmt::format("{} backup of {} in {}.", report.doubt ? "Inconsistent" : "Consistent",
                           format_precise_time(report.milliseconds), opts.directory));
}

} // namespace ctl
