// Backups of a running cluster, their check, and the first log of a new cluster: see examples/server/handbook/backup.md.
#include "../server/data_dir.hpp"
#include "commands.hpp"
#include "comparison.hpp"
#include "folder_owner.hpp"
#include "output.hpp"
#include "survey.hpp"
#include "web.hpp"

#include <kommander/raft.hpp>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <future>
#include <iostream>
#include <thread>

#include <spdlog/fmt/chrono.h>
#include <sys/stat.h>

namespace ctl {

using namespace kommander;
namespace fs = std::filesystem;

namespace {

/// Attempts of a backup while an operator splits or merges partitions.
constexpr int attempts_max = 3;

std::string time_text(std::uint64_t milliseconds) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(static_cast<std::time_t>(milliseconds / 1000)));
}

std::string path_of(partition_id id, const std::string& what) {
  return "/v1/partitions/" + to_string(id) + "/" + what;
}

// -- backup -----------------------------------------------------------------------------------------------------------

/// Holds back automatic splits and merges while it exists. Without a pause, the check of the backup finds each operation.
class resizing_hold {
public:
  /// Returns when the operations that have already begun are over, or make no progress.
  explicit resizing_hold(session& cluster) : cluster_{cluster} {
    auto before = map().paused;
    if (auto paused = pause(); paused.code != status::success)
      std::cerr << "automatic splits and merges go on during the backup: " << paused.reason << std::endl;
    else // the node that answers may not have applied the entry yet
      wait_until([&] { return map().paused != before; });
    renewing_ = std::async(std::launch::async, [this, ended = end_.get_future()] {
      while (ended.wait_for(renewal) == std::future_status::timeout)
        pause();
    });
    for (const auto& operation : map().operations)
      if (!is_over(operation.phase))
        await(operation.id);
  }

private:
  static constexpr std::chrono::seconds renewal = resizing_pause / 4;

  partition_map map() {
    return cluster_.read(get_partition_map{});
  }

  change_result pause() {
    auto request = pause_resizing();
    request.timeout = patience;
    try {
      return cluster_.read(request, 2 * patience);
    } catch (const ending& end) {
      change_result refusal;
      refusal.reason = end.message;
      return refusal;
    }
  }

  /// False if the condition does not hold within some seconds.
  static bool wait_until(const std::function<bool()>& condition) {
    for (auto i = 0; i < 50; ++i, std::this_thread::sleep_for(renewal / 50.0))
      if (condition())
        return true;
    return false;
  }

  void await(operation_id id) {
    auto has_ended = [&] {
      auto known = map();
      return known.find(id) == nullptr || is_over(known.find(id)->phase);
    };
    while (!wait_until(has_ended)) {
      auto judged = diagnose(cluster_);
      if (std::ranges::count(judged.findings, finding_code::operation_stalled, &finding::code) > 0
          || !judged.takes_writes())
        return;
      std::cerr << "waiting for the end of operation " << to_string(id) << std::endl;
    }
  }

  session& cluster_;
  std::future<void> renewing_; ///< Its destructor waits for the thread …
  std::promise<void> end_;     ///< … which the destructor of this promise wakes before.
};

class backup_run {
public:
  backup_run(const options& line, session& cluster) : line_{line}, cluster_{cluster} {}

  /// Throws `ending` if a partition cannot be copied.
  failure_or<backup_report> run() {
    copies_.clear();
    holds_.clear();
    std::optional<resizing_hold> no_splits{std::in_place, cluster_};
    get_status brief;
    brief.partitions = {system_partition};
    auto machine_name = cluster_.read(brief).machine_name;
    auto map = cluster_.read(get_partition_map{});
    total_ = 1 + static_cast<std::size_t>(std::ranges::count_if(map.partitions, [](const auto& each) {
               return each.state != partition_state::removed;
             }));
    copy_state(system_partition, nullptr);
    for (const auto& partition : map.partitions)
      if (partition.state != partition_state::removed)
        copy_state(partition.id, &partition);
    auto time = present_time();
    for (std::size_t copied = 0; const auto& [id, from] : copies_) {
      show("logs", copied++);
      auto path = path_of(id, "log?from=" + std::to_string(from.index + 1) + "&until=" + std::to_string(time) + "&"
                                + hold(from.node));
      if (auto answer = node(from.node).download(path, log_file_of(line_.folder, id)); !answer.ok())
        refuse(id, cluster_.name_of(from.node) + ": " + answer.reason);
    }
    holds_.clear();
    no_splits.reset();
    progress_.show("check");
    auto report = seal_backup(line_.folder, time, machine_name);
    progress_.end();
    return report;
  }

private:
  struct partition_source {
    raft_id node;
    std::uint64_t index = 0; ///< Last entry in the exported state. 0: the backup has the whole log.
  };

  void show(const std::string& what, std::size_t copied) {
    progress_.show(what + " of " + counted(total_, "partition") + ": " + std::to_string(100 * copied / total_) + " %");
  }

  [[noreturn]] void refuse(partition_id id, const std::string& reasons) {
    progress_.end();
    throw ending{exit_status::refused, "no backup: partition " + to_string(id) + " cannot be copied. " + reasons};
  }

  web_node& node(raft_id id) {
    auto found = nodes_.find(id);
    if (found == nodes_.end())
      found = nodes_.emplace(id, web_node{cluster_, line_, *cluster_.members().roster.find(id), line_.timeout}).first;
    return found->second;
  }

  /// Returns the parameter with which a node retains the entries after a state, until the backup reads them or ends.
  const std::string& hold(raft_id id) {
    if (!holds_.contains(id)) {
      web_node port{cluster_, line_, *cluster_.members().roster.find(id), line_.timeout};
      try {
        holds_.try_emplace(id, std::move(port));
      } catch (const ending& end) {
        throw ending{exit_status::refused, cluster_.name_of(id) + ": " + end.message};
      }
    }
    return holds_.at(id).parameter();
  }

  /// Copies the state from the first node that can send it. Entries that no state machine exports stay in the log.
  void copy_state(partition_id id, const partition_info* partition) {
    show("states", copies_.size());
    std::string reasons;
    auto roster = cluster_.members().roster;
    // A read-only member or a new replica may be far behind, and a replica that moves away loses its log.
    std::ranges::stable_sort(roster.members, {}, [&](const member_info& x) {
      const auto& placement = partition != nullptr ? partition->placement : partition_placement{};
      auto moves = !placement.former.empty() && !(placement.votes(x.id) && std::ranges::count(placement.former, x.id));
      return x.read_only || x.role != member_role::voter || moves;
    });
    for (const auto& member : roster.members) {
      if (partition != nullptr && !partition->placement.hosts(member.id))
        continue;
      try {
        if (copy_state(id, member.id, reasons))
          return;
      } catch (const ending& end) {
        reasons += end.message + ". ";
      }
    }
    refuse(id, reasons);
  }

  bool copy_state(partition_id id, raft_id from, std::string& reasons) {
    auto file = state_file_of(line_.folder, id);
    auto answer = node(from).download(path_of(id, "state?" + hold(from)), file);
    if (answer.ok()) {
      copies_[id] = {from, answer.index};
      time_ = std::max(time_, answer.milliseconds);
      return true;
    }
    fs::remove(file);
    auto log = answer.status == 409 ? node(from).get(path_of(id, "log?from=1&until=0")) : answer;
    if (log.ok())
      copies_[id] = {from, 0};
    else
      reasons += cluster_.name_of(from) + ": " + answer.reason + (answer.status == 409 ? "; " + log.reason : "") + ". ";
    return log.ok();
  }

  /// Returns a time that no acknowledged entry of this moment is later than, by the clocks of the nodes.
  std::uint64_t present_time() {
    auto roster = cluster_.members().roster;
    for (const auto& member : roster.members) {
      get_status what;
      what.partitions = {system_partition};
      what.node = member.id;
      if (auto status = cluster_.ask(cluster_.any_node(), what); status.ok())
        time_ = std::max(time_, status->clock.milliseconds());
    }
    return time_;
  }

  const options& line_;
  session& cluster_;
  progress progress_;
  std::map<raft_id, web_node> nodes_;
  std::map<raft_id, web_hold> holds_;
  std::map<partition_id, partition_source> copies_;
  std::size_t total_ = 1; ///< Number of partitions.
  std::uint64_t time_ = 0;
};

/// Returns the files of a folder, without those that a fresh volume or a refused start has. A missing folder has none.
std::vector<fs::path> files_in(const std::string& folder, std::error_code& error) {
  std::vector<fs::path> found;
  for (fs::directory_iterator next{folder, error}, end; !error && next != end; next.increment(error))
    if (auto name = next->path().filename(); name != "lost+found" && name != "LOCK")
      found.push_back(next->path());
  if (error == std::errc::no_such_file_or_directory)
    error.clear();
  return found;
}

/// Throws `ending` unless the folder is new or empty.
void require_empty(const std::string& what, const std::string& folder) {
  std::error_code error;
  if (!files_in(folder, error).empty())
    throw ending{exit_status::wrong_usage, what + " " + folder + " is not empty. Name a new folder"};
  if (error)
    throw ending{exit_status::wrong_usage, what + " " + folder + ": " + error.message()};
}

/// Keeps the folder itself, which may be a mount point or a symbolic link.
void remove_files(const std::string& folder) {
  std::error_code ignored;
  for (const auto& file : files_in(folder, ignored))
    fs::remove(file, ignored);
}

void print_report(const options& line, const backup_report& report, const std::string& title) {
  table partitions{{{"PARTITION", "partition", true},
                    {"STATE AT", "state_index", true},
                    {"LAST ENTRY", "last_index", true},
                    {"STATE", "state_bytes", true},
                    {"LOG", "log_bytes", true}},
                   {}};
  for (const auto& each : report.partitions)
    partitions.rows.push_back({each.partition.value(), each.state.value(), each.last.value(),
                               value::size(each.state_bytes), value::size(each.log_bytes)});
  screen out;
  if (line.json)
    return out.write_json({{"time_ms", report.milliseconds},
                           {"partitions", partitions.json()},
                           {"warnings", value::array({report.warnings.begin(), report.warnings.end()})}});
  out.write(title);
  out.write(partitions);
  for (const auto& text : report.warnings)
    out.write(text, tone::warning, "! ");
}

} // namespace

void back_up(const options& line) {
  ::umask(S_IRWXG | S_IRWXO); // a backup has all payloads
  require_empty("the folder", line.folder);
  std::error_code error;
  if (fs::create_directories(line.folder, error); error)
    throw ending{exit_status::wrong_usage, "DIR: " + line.folder + ": " + error.message()};
  session cluster{line.where};
  cluster.read(get_settings{}); // ends the command if the client lacks the rights
  backup_run run{line, cluster};
  auto report = run.run();
  for (auto attempts = 1; !report && report.error().code == status::errored && attempts < attempts_max; ++attempts) {
    std::cerr << report.error().message << ": trying again" << std::endl;
    remove_files(line.folder);
    report = run.run();
  }
  if (!report)
    throw ending{exit_status::refused, report.error().message};
  print_report(line, *report, "Backup of " + time_text(report->milliseconds) + " in " + line.folder + ".");
}

void restore(const options& line) {
  auto files = server::data_dir::at(line.data_dir);
  if (auto locked = files ? files->lock() : failure_or<done>{files.error()}; !locked)
    throw ending{exit_status::refused, locked.error().message};
  const auto& path = files->log();
  folder_owner owner{line.data_dir};
  folder_owner log_owner{path};
  folder_owner store_owner{files->store()};
  require_empty("--data-dir", path);
  require_empty("--data-dir", files->store());
  auto is_own = false; // another process may have begun a log there during the check of the backup
  auto log = [&]() -> failure_or<std::unique_ptr<wal>> {
    // The empty folder tells the server that no store is lost.
    for (const auto& made : {files->create(), server::make_private_folder(files->store())})
      if (!made)
        return made.error();
    auto was_empty = !may_hold_log(path);
    auto opened = wal_by_name(line.wal_adapter, path)();
    is_own = was_empty && opened.ok();
    return opened;
  };
  auto first = line.members.front().node;
  first.name = line.members.front().name;
  auto report = restore_offline(log, {line.folder, first});
  if (!report) {
    if (is_own)
      remove_files(path);
    throw ending{exit_status::refused, report.error().message};
  }
  print_report(line, *report,
               "The log in " + line.data_dir + " begins a new cluster with the backup of "
                 + time_text(report->milliseconds) + ".");
  auto member = first.name + '@' + to_string(first.address);
  auto machine = report->machine_name == server::ledger_machine ? " --machine ledger" : "";
  std::cerr << "\nStart " << first.name << " with --data-dir " << line.data_dir << machine << " --node-name "
            << first.name << " --initial-members " << member << ".\n"
            << "Start the other nodes with empty data directories, their own --port, and --join " << member << ".\n";
}

// -- check ------------------------------------------------------------------------------------------------------------

namespace {

struct replica_digest {
  std::string node;
  web_answer answer;
};

/// Asks all replicas for the digest of their state after the same entry.
std::vector<replica_digest> digests_of(session& cluster, const options& line, partition_id id,
                                       const std::vector<member_info>& hosts, std::uint64_t at) {
  std::vector<std::future<replica_digest>> open;
  for (const auto& host : hosts)
    open.push_back(std::async(std::launch::async, [&cluster, &line, id, host, at] {
      auto name = cluster.name_of(host.id);
      try {
        return replica_digest{name, web_node{cluster, line, host}.get(path_of(id, "digest?at=" + std::to_string(at)))};
      } catch (const ending& end) {
        return replica_digest{name, {0, end.message, {}, 0, 0}};
      }
    }));
  std::vector<replica_digest> found;
  for (auto& each : open)
    found.push_back(each.get());
  return found;
}

/// Result of one partition.
struct comparison {
  std::string text;
  bool differs = false;
  bool is_done = true;
  std::vector<std::string> remedies = {}; ///< Commands that make the replicas equal.
};

comparison describe(partition_id id, const std::string& leader, const state_verdict& verdict,
                    const std::string& missing) {
  auto name = "partition " + to_string(id);
  if (verdict.found == likeness::same)
    return {name + ": the same state on " + listed(verdict.groups.front()) + missing, false, missing.empty()};
  std::string groups;
  for (const auto& names : verdict.groups)
    groups += (groups.empty() ? "" : " | ") + listed(names);
  if (verdict.found == likeness::unknown)
    return {name + ": cannot tell. The exports have different bytes (" + groups
              + "), perhaps only in their order, and the state machine sets no state_chunk::digest" + missing,
            false, false};
  comparison result{name + ": the replicas DIFFER (" + groups + ")" + missing, true};
  result.remedies = verdict.remedies(to_string(id), leader);
  if (result.remedies.empty())
    result.text +=
      ". " + verdict.doubt + ": find out which replica is right, transfer the leadership to it, and reseed the others";
  return result;
}

std::optional<comparison> compare(partition_id id, const std::string& leader, const std::vector<replica_digest>& all) {
  std::vector<state_digests> digests;
  std::string missing;
  for (const auto& [node, answer] : all) {
    auto told = nlohmann::json::parse(answer.content, nullptr, false);
    if (answer.ok() && told.is_object())
      digests.push_back(
        {node, told.value("library", ""), told.value("bytes", ""), told.value("records", "0"),
         told["size"].is_number_unsigned() ? std::optional{told["size"].get<std::uint64_t>()} : std::nullopt});
    else if (answer.status == 409 && answer.reason.find("passed") != std::string::npos)
      return std::nullopt; // the replica was ahead of the wanted entry
    else
      missing += "; " + node + " was not compared: " + (answer.ok() ? "its answer is incomplete" : answer.reason);
  }
  if (digests.empty())
    return comparison{"partition " + to_string(id) + " was not compared" + missing, false, false};
  std::ranges::sort(digests, {}, &state_digests::node);
  return describe(id, leader, judge(digests, all.size() - digests.size()), missing);
}

comparison compare_replicas(session& cluster, const options& line, partition_id id,
                            const std::vector<member_info>& hosts) {
  constexpr int comparisons_max = 6;
  std::uint64_t margin = 0;
  for (auto i = 0; i < comparisons_max; ++i) {
    get_status what;
    what.partitions = {id};
    what.node = cluster.read(get_leader{id}).leader.id;
    auto status = cluster.read(what);
    if (status.partitions.empty())
      break;
    const auto& leader = status.partitions.front();
    if (auto found =
          compare(id, cluster.name_of(what.node), digests_of(cluster, line, id, hosts, leader.commit.value() + margin)))
      return *found;
    // The replicas have applied further entries in the meantime, so they must stop at a later one.
    margin = std::max(margin * 2, static_cast<std::uint64_t>(leader.load.operations_per_second) + 1);
  }
  return {"partition " + to_string(id) + " was not compared: it has no leader, or too many writes", false, false};
}

} // namespace

void compare_cluster(const options& line) {
  session cluster{line.where};
  cluster.read(get_settings{}); // ends the command if the client lacks the rights
  auto roster = cluster.members().roster;
  auto map = cluster.read(get_partition_map{});
  screen out;
  std::vector<value> lines;
  auto differs = false;
  auto is_complete = true;
  auto check_one = [&](partition_id id, const partition_info* partition) {
    auto hosts = roster.members;
    std::erase_if(hosts,
                  [&](const member_info& x) { return partition != nullptr && !partition->placement.hosts(x.id); });
    auto found = compare_replicas(cluster, line, id, hosts);
    differs = differs || found.differs;
    is_complete = is_complete && found.is_done;
    lines.push_back(value::object({{"partition", id.value()},
                                   {"compared", found.is_done},
                                   {"differs", found.differs},
                                   {"text", found.text},
                                   {"remedies", value::array({found.remedies.begin(), found.remedies.end()})}}));
    if (line.json)
      return;
    out.write(found.text, found.differs ? tone::bad : tone::plain);
    for (const auto& command : found.remedies)
      out.write("Remedy: " + command);
  };
  for (const auto& partition : map.partitions)
    if (partition.state != partition_state::removed)
      check_one(partition.id, &partition);
  if (line.json)
    out.write_json({{"replicas_differ", differs}, {"partitions", value::array(lines)}});
  if (differs)
    throw ending{
      exit_status::refused,
      "a state machine is not deterministic, has new rules without a new version, or has damaged data. Correct it, "
      "then reseed each wrong replica"};
  if (!is_complete)
    throw ending{exit_status::outcome_unknown,
                 "not all replicas were compared. A comparison needs a leader, the HTTP port of each node, and a "
                 "state machine that exports its state; --machine ledger does not"};
}

void check_saved(const options& line) {
  auto report = check_backup(line.folder);
  if (!report)
    throw ending{exit_status::refused, report.error().message};
  print_report(line, *report, "The backup of " + time_text(report->milliseconds) + " is complete.");
}

} // namespace ctl
