// Online backup, restore, and the replica consistency check. See examples/server/handbook/backup.md.
#include "cluster_snapshot.hpp"
#include "commands.hpp"
#include "comparison.hpp"
#include "http_client.hpp"
#include "output.hpp"
#include "ownership_guard.hpp"

#include <kommander/service.hpp>

#include <kommander/raft.hpp>

#include <algorithm>
#include <filesystem>
#include <functional>
#include <future>
#include <iostream>
#include <thread>

#include <sys/stat.h>

namespace ctl {

using namespace kommander;
namespace fs = std::filesystem;

namespace {

/// Limit on backup attempts while an operator splits or merges partitions.
constexpr int attempts_max = 3;

std::string partition_url(partition_id id, const std::string& what) {
  return "/v1/partitions/" + to_string(id) + "/" + what;
}

// -- backup -----------------------------------------------------------------------------------------------------------

/// Pauses automatic splits and merges while it lives. If pausing fails, backup verification still detects them.
class resizing_pause_guard {
public:
  /// Blocks until running operations have finished or stalled.
  explicit resizing_pause_guard(session& cluster) : cluster_{cluster} {
    auto before = map().paused;
    if (auto paused = pause(); paused.code != status::success)
      std::cerr << "automatic splits and merges continue during the backup: " << paused.reason << std::endl;
    else // the connected node may not have applied the entry yet
      wait_until([&] { return map().paused != before; });
    renewing_ = std::async(std::launch::async, [this, ended = end_.get_future()] {
      while (ended.wait_for(renewal_interval) == std::future_status::timeout)
        pause();
    });
    for (const auto& operation : map().operations)
      if (!is_over(operation.phase))
        await(operation.id);
  }

private:
  static constexpr std::chrono::seconds renewal_interval = resizing_pause / 4;

  partition_map map() {
    return cluster_.read(get_partition_map{});
  }

  change_result pause() {
    auto request = pause_resizing();
    request.timeout = rpc_timeout;
    try {
      return cluster_.read(request, 2 * rpc_timeout);
    } catch (const command_exit& error) {
      change_result failed;
      failed.reason = error.message;
      return failed;
    }
  }

  /// Returns false if the condition does not hold within a few seconds.
  static bool wait_until(const std::function<bool()>& condition) {
    for (auto i = 0; i < 50; ++i, std::this_thread::sleep_for(renewal_interval / 50.0))
      if (condition())
        return true;
    return false;
  }

  void await(operation_id id) {
    auto has_finished = [&] {
      auto known = map();
      return known.find(id) == nullptr || is_over(known.find(id)->phase);
    };
    while (!wait_until(has_finished)) {
      auto report = diagnose(cluster_);
      if (std::ranges::count(report.findings, finding_code::operation_stalled, &finding::code) > 0
          || !report.takes_writes())
        return;
      std::cerr << "waiting for the end of operation " << to_string(id) << std::endl;
    }
  }

  session& cluster_;
  std::future<void> renewing_; ///< Its destructor joins the thread.
  std::promise<void> end_;     ///< Destroyed first, which wakes that thread.
};

class backup_run {
public:
  backup_run(const options& opts, session& cluster) : opts_{opts}, cluster_{cluster} {}

  /// Throws `command_exit` if a partition cannot be copied.
  failure_or<backup_report> run() {
    copies_.clear();
    holds_.clear();
    std::optional<resizing_pause_guard> no_splits{std::in_place, cluster_};
    auto machine_name = cluster_.read(get_status{{system_partition}}).machine_name;
    auto map = cluster_.read(get_partition_map{});
    total_ = 1 + static_cast<std::size_t>(std::ranges::count_if(map.partitions, [](const auto& each) {
               return each.state != partition_state::removed;
             }));
    copy_state(system_partition, nullptr);
    for (const auto& partition : map.partitions)
      if (partition.state != partition_state::removed)
        copy_state(partition.id, &partition);
    auto time = cluster_time();
    for (std::size_t copied = 0; const auto& [id, from] : copies_) {
      show("logs", copied++);
      auto path = partition_url(id, "log?from=" + std::to_string(from.index + 1) + "&until=" + std::to_string(time)
                                      + "&" + hold(from.node));
      if (auto response = node(from.node).download(path, log_file_of(opts_.directory, id)); !response.ok())
        fail(id, cluster_.name_of(from.node) + ": " + response.reason);
    }
    holds_.clear();
    no_splits.reset();
    progress_.show("check");
    auto report = seal_backup(opts_.directory, time, machine_name);
    progress_.end();
    return report;
  }

private:
  struct partition_source {
    raft_id node;
    std::uint64_t index = 0; ///< Last entry in the exported state. 0: the backup has the whole log.
  };

  void show(const std::string& what, std::size_t copied) {
    progress_.show(what + " of " + pluralize(total_, "partition") + ": " + std::to_string(100 * copied / total_)
                   + " %");
  }

  [[noreturn]] void fail(partition_id id, const std::string& reasons) {
    progress_.end();
    throw rejection("no backup: partition " + to_string(id) + " cannot be copied. " + reasons);
  }

  http_client& node(raft_id id) {
    if (!nodes_.contains(id))
      nodes_.try_emplace(id, cluster_, opts_, *cluster_.members().roster.find(id), opts_.timeout);
    return nodes_.at(id);
  }

  /// Returns the query parameter that makes a node retain the entries after a state copy, until read or the backup
  /// ends.
  const std::string& hold(raft_id id) {
    if (!holds_.contains(id)) {
      http_client port{cluster_, opts_, *cluster_.members().roster.find(id), opts_.timeout};
      try {
        holds_.try_emplace(id, std::move(port));
      } catch (const command_exit& error) {
        throw rejection(cluster_.name_of(id) + ": " + error.message);
      }
    }
    return holds_.at(id).parameter();
  }

  /// Copies the state from the first node that can send it. Entries that no state machine exports stay in the log.
  void copy_state(partition_id id, const partition_info* partition) {
    show("states", copies_.size());
    std::string reasons;
    auto roster = cluster_.members().roster;
    // Try these last: read-only members and new replicas may lag, and a replica that moves away loses its log.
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
      } catch (const command_exit& error) {
        reasons += error.message + ". ";
      }
    }
    fail(id, reasons);
  }

  bool copy_state(partition_id id, raft_id from, std::string& reasons) {
    auto file = state_file_of(opts_.directory, id);
    auto response = node(from).download(partition_url(id, "state?" + hold(from)), file);
    if (response.ok()) {
      copies_[id] = {from, response.index};
      time_ = std::max(time_, response.milliseconds);
      return true;
    }
    fs::remove(file);
    auto log = response.status == 409 ? node(from).get(partition_url(id, "log?from=1&until=0")) : response;
    if (log.ok())
      copies_[id] = {from, 0};
    else
      reasons +=
        cluster_.name_of(from) + ": " + response.reason + (response.status == 409 ? "; " + log.reason : "") + ". ";
    return log.ok();
  }

  /// Returns an upper bound on the timestamps of all entries acknowledged so far, according to the nodes' clocks.
  std::uint64_t cluster_time() {
    auto roster = cluster_.members().roster;
    for (const auto& member : roster.members)
      if (auto status = cluster_.ask(cluster_.any_node(), get_status{{system_partition}, member.id}))
        time_ = std::max(time_, status->clock.milliseconds());
    return time_;
  }

  const options& opts_;
  session& cluster_;
  progress progress_;
  std::map<raft_id, http_client> nodes_;
  std::map<raft_id, log_hold> holds_;
  std::map<partition_id, partition_source> copies_;
  std::size_t total_ = 1; ///< Number of partitions.
  std::uint64_t time_ = 0;
};

/// Lists a directory, ignoring what a fresh volume or a failed start leaves. A missing directory counts as empty.
std::vector<fs::path> files_in(const std::string& directory, std::error_code& error) {
  std::vector<fs::path> found;
  for (fs::directory_iterator next{directory, error}, end; !error && next != end; next.increment(error))
    if (auto name = next->path().filename(); name != "lost+found" && name != "LOCK")
      found.push_back(next->path());
  if (error == std::errc::no_such_file_or_directory)
    error.clear();
  return found;
}

/// Throws `command_exit` unless the directory is new or empty.
void require_empty(const std::string& what, const std::string& directory) {
  std::error_code error;
  if (!files_in(directory, error).empty())
    throw wrong_usage(what + " " + directory + " is not empty. Name a new directory");
  if (error)
    throw wrong_usage(what + " " + directory + ": " + error.message());
}

/// Keeps the directory itself, which may be a mount point or a symbolic link.
void remove_files(const std::string& directory) {
  std::error_code ignored;
  for (const auto& file : files_in(directory, ignored))
    fs::remove(file, ignored);
}

void print_report(const options& opts, const backup_report& report, const std::string& title) {
  table partitions{{{"PARTITION", "partition", true},
                    {"STATE AT", "state_index", true},
                    {"LAST ENTRY", "last_index", true},
                    {"STATE", "state_bytes", true},
                    {"LOG", "log_bytes", true}}};
  for (const auto& each : report.partitions)
    partitions.rows.push_back({each.partition.value(), each.state.value(), each.last.value(),
                               value::size(each.state_bytes), value::size(each.log_bytes)});
  screen out;
  if (opts.json)
    return out.write_json({{"time_ms", report.milliseconds},
                           {"partitions", partitions.json()},
                           {"warnings", value::strings(report.warnings)}});
  out.write(title);
  out.write(partitions);
  for (const auto& text : report.warnings)
    out.write(text, tone::warning, "! ");
}

} // namespace

void create_backup(const options& opts) {
  ::umask(S_IRWXG | S_IRWXO); // a backup contains all payloads
  require_empty("the directory", opts.directory);
  std::error_code error;
  if (fs::create_directories(opts.directory, error); error)
    throw wrong_usage("DIR: " + opts.directory + ": " + error.message());
  session cluster{opts.connection};
  cluster.read(get_settings{}); // fail early if the client lacks permission
  backup_run run{opts, cluster};
  auto report = run.run();
  for (auto attempts = 1; !report && report.error().code == status::errored && attempts < attempts_max; ++attempts) {
    std::cerr << report.error().message << ": trying again" << std::endl;
    remove_files(opts.directory);
    report = run.run();
  }
  if (!report)
    throw rejection(report.error().message);
  print_report(opts, *report, "Backup of " + format_time(report->milliseconds) + " in " + opts.directory + ".");
}

void restore(const options& opts) {
  auto files = value_or_exit(kommander::data_directory::at(opts.data_dir));
  value_or_exit(files.lock());
  const auto& path = files.log();
  ownership_guard owner{opts.data_dir};
  ownership_guard log_owner{path};
  ownership_guard store_owner{files.store()};
  require_empty("--data-dir", path);
  require_empty("--data-dir", files.store());
  auto created_log = false; // another process may create a log there while the backup is verified
  auto log = [&]() -> failure_or<std::unique_ptr<wal>> {
    // The empty directory shows the server that the store was not lost.
    for (const auto& created : {files.create(), kommander::make_private_directory(files.store())})
      if (!created)
        return created.error();
    auto was_empty = !may_hold_log(path);
    auto opened = wal_by_name(opts.wal_adapter, path)();
    created_log = was_empty && opened.ok();
    return opened;
  };
  auto first = opts.members.front().node;
  first.name = opts.members.front().name;
  auto report = restore_offline(log, {opts.directory, first});
  if (!report) {
    if (created_log)
      remove_files(path);
    throw rejection(report.error().message);
  }
  print_report(opts, *report,
               "The log in " + opts.data_dir + " begins a new cluster with the backup of "
                 + format_time(report->milliseconds) + ".");
  auto member = first.name + '@' + to_string(first.address);
  std::cerr << "\nStart " << first.name << " with --data-dir " << opts.data_dir << " --node-name " << first.name
            << " --initial-members " << member << ".\n"
            << "Start the other nodes with empty data directories, their own --port, and --join " << member << ".\n";
}

// -- check ------------------------------------------------------------------------------------------------------------

namespace {

struct replica_digest {
  std::string node;
  http_result response;
  bool is_ahead = false; ///< True if the replica was already past the requested index.
};

/// A stopped replica also responds with `errored`, so its status has to tell the two apart.
bool is_ahead_of(std::uint64_t at, session& cluster, raft_id host, partition_id id) {
  auto node = cluster.node(host);
  auto found = node ? cluster.ask(*node, get_status{{id}}) : failure_or<node_status>{node.error()};
  return found && std::ranges::any_of(found->partitions, [&](const partition_status& x) {
           return x.failure.empty() && x.commit.value() > at;
         });
}

/// Fetches the state digest of every replica at the same log index.
std::vector<replica_digest> digests_of(session& cluster, const options& opts, partition_id id,
                                       const std::vector<member_info>& hosts, std::uint64_t at) {
  std::vector<std::future<replica_digest>> pending;
  for (const auto& host : hosts)
    pending.push_back(std::async(std::launch::async, [&cluster, &opts, id, host, at] {
      auto name = cluster.name_of(host.id);
      try {
        auto response = http_client{cluster, opts, host}.get(partition_url(id, "digest?at=" + std::to_string(at)));
        auto is_ahead = response.code == to_string(status::errored) && is_ahead_of(at, cluster, host.id, id);
        return replica_digest{name, std::move(response), is_ahead};
      } catch (const command_exit& error) {
        return replica_digest{name, {0, error.message, {}, 0, 0}};
      }
    }));
  // If the writes stop before that index, the replicas wait for it until their timeout.
  if (!pending.empty() && pending.front().wait_for(std::chrono::seconds{5}) == std::future_status::timeout)
    std::cerr << "partition " << to_string(id) << ": waiting for the digests at entry " << at << std::endl;
  std::vector<replica_digest> found;
  for (auto& each : pending)
    found.push_back(each.get());
  return found;
}

/// Result for one partition.
struct comparison {
  std::string text;
  bool differs = false;
  bool is_compared = true;
  std::vector<std::string> remedies = {}; ///< Commands that repair the divergent replicas.
};

comparison describe(partition_id id, const std::string& leader, const digest_comparison& verdict,
                    const std::string& missing) {
  auto name = "partition " + to_string(id);
  if (verdict.match == digest_match::same)
    return {name + ": the same state on " + join_names(verdict.groups.front()) + missing, false, missing.empty()};
  std::string groups;
  for (const auto& names : verdict.groups)
    groups += (groups.empty() ? "" : " | ") + join_names(names);
  if (verdict.match == digest_match::unknown)
    return {name + ": cannot tell. The exports have different bytes (" + groups
              + "), perhaps only in their order, and the state machine sets no state_chunk::digest" + missing,
            false, false};
  comparison result{name + ": the replicas DIFFER (" + groups + ")" + missing, true};
  result.remedies = verdict.remedies(to_string(id), leader);
  if (result.remedies.empty())
    result.text +=
      ". " + verdict.caveat + ": find out which replica is right, transfer the leadership to it, and reseed the others";
  return result;
}

std::optional<comparison> compare(partition_id id, const std::string& leader, const std::vector<replica_digest>& all) {
  std::vector<state_digests> digests;
  std::string missing;
  for (const auto& [node, response, is_ahead] : all) {
    auto digest = nlohmann::json::parse(response.content, nullptr, false);
    if (response.ok() && digest.is_object() && digest["size"].is_number_unsigned())
      digests.push_back({node, digest.value("library", ""), digest.value("bytes", ""), digest.value("records", "0"),
                         digest["size"].get<std::uint64_t>()});
    else if (is_ahead)
      return std::nullopt;
    else
      missing += "; " + node + " was not compared: " + (response.ok() ? "its response is incomplete" : response.reason);
  }
  if (digests.empty())
    return comparison{"partition " + to_string(id) + " was not compared" + missing, false, false};
  std::ranges::sort(digests, {}, &state_digests::node);
  return describe(id, leader, compare_digests(digests, all.size() - digests.size()), missing);
}

comparison compare_replicas(session& cluster, const options& opts, partition_id id,
                            const std::vector<member_info>& hosts) {
  constexpr int comparisons_max = 10;
  comparison_target target;
  std::optional<comparison> incomplete;
  for (auto i = 0; i < comparisons_max; ++i) {
    get_status request{{id}, cluster.read(get_leader{id}).leader.id};
    auto status = cluster.read(request);
    if (status.partitions.empty())
      break;
    auto commit = status.partitions.front().commit.value();
    if (incomplete && commit >= target.index()) // otherwise the replicas have waited for entries that never came
      return *incomplete;
    target.advance(commit, std::chrono::steady_clock::now());
    auto found = compare(id, cluster.name_of(request.node), digests_of(cluster, opts, id, hosts, target.index()));
    if (found && (found->is_compared || target.index() == commit))
      return *found;
    incomplete = found;
  }
  return {"partition " + to_string(id) + " was not compared: it has no leader, or too many writes", false, false};
}

/// Returns no hosts if the partition has been removed.
std::vector<member_info> current_hosts(session& cluster, partition_id id) {
  auto map = cluster.read(get_partition_map{});
  auto found = std::ranges::find(map.partitions, id, &partition_info::id);
  if (found == map.partitions.end() || found->state == partition_state::removed)
    return {};
  auto hosts = cluster.members().roster.members;
  std::erase_if(hosts, [&](const member_info& x) { return !found->placement.hosts(x.id); });
  return hosts;
}

/// Replicas keep moving during a check, and one that has left is not missing.
comparison compare_moving_replicas(session& cluster, const options& opts, partition_id id,
                                   std::vector<member_info> hosts) {
  constexpr int moves_max = 3;
  for (auto moves = 0;; ++moves) {
    auto found = compare_replicas(cluster, opts, id, hosts);
    if (found.is_compared || found.differs || moves == moves_max)
      return found;
    auto current = current_hosts(cluster, id);
    if (current.empty() || std::ranges::equal(current, hosts, {}, &member_info::id, &member_info::id))
      return found;
    hosts = std::move(current);
  }
}

} // namespace

void compare_cluster(const options& opts) {
  session cluster{opts.connection};
  cluster.read(get_settings{}); // fail early if the client lacks permission
  auto roster = cluster.members().roster;
  auto map = cluster.read(get_partition_map{});
  screen out;
  std::vector<value> lines;
  auto differs = false;
  auto is_complete = true;
  for (const auto& partition : map.partitions) {
    if (partition.state == partition_state::removed)
      continue;
    auto hosts = roster.members;
    std::erase_if(hosts, [&](const member_info& x) { return !partition.placement.hosts(x.id); });
    auto found = compare_moving_replicas(cluster, opts, partition.id, std::move(hosts));
    differs = differs || found.differs;
    is_complete = is_complete && found.is_compared;
    lines.push_back(value::object({{"partition", partition.id.value()},
                                   {"compared", found.is_compared},
                                   {"differs", found.differs},
                                   {"text", found.text},
                                   {"remedies", value::strings(found.remedies)}}));
    if (opts.json)
      continue;
    out.write(found.text, found.differs ? tone::bad : tone::plain);
    for (const auto& command : found.remedies)
      out.write("Remedy: " + command);
  }
  if (opts.json)
    out.write_json({{"replicas_differ", differs}, {"partitions", value::array(lines)}});
  if (differs)
    throw rejection(
      "a state machine is not deterministic, has new rules without a new version, or has damaged data. Correct it, "
      "then reseed each wrong replica");
  if (!is_complete)
    throw command_exit{exit_status::outcome_unknown,
                       "not all replicas were compared. A comparison needs a leader, the HTTP port of each node, and a "
                       "state machine that exports its state"};
}

void verify_backup(const options& opts) {
  auto report = value_or_exit(check_backup(opts.directory));
  print_report(opts, report, "The backup of " + format_time(report.milliseconds) + " is complete.");
}

} // namespace ctl
