#include "backup_copier.hpp"

#include <spdlog/fmt/chrono.h>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <unistd.h>

namespace ctl {

using namespace kommander;
using namespace std::chrono_literals;
namespace fs = std::filesystem;

namespace {

/// A node that has not responded is asked last for this long.
constexpr auto suspicion_time = 10s;

/// A log comes from another replica after this long without an entry. This one may be cut off from its leader.
constexpr auto log_stall_timeout = 3s;

constexpr int http_not_found = 404, http_conflict = 409, http_gone = 410;

std::vector<fs::path> files_in(const std::string& directory, std::error_code& error) {
  std::vector<fs::path> found;
  for (fs::directory_iterator next{directory, error}, end; !error && next != end; next.increment(error))
    if (auto name = next->path().filename(); name != "lost+found" && name != "LOCK")
      found.push_back(next->path());
  if (error == std::errc::no_such_file_or_directory)
    error.clear();
  return found;
}

std::string share_text(const char* what, std::size_t copied, std::size_t total) {
  return fmt::format("{} of {}: {} %", what, pluralize(total, "partition"), 100 * copied / total);
}

bool is_removed(const partition_map& map, partition_id id) {
  return id && map.was_removed(id);
}

} // namespace

staged_files::staged_files() {
  if (rlimit limit{}; ::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    limit.rlim_cur = limit.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &limit);
  }
}

staged_files::~staged_files() {
  for (const auto& [path, descriptor] : descriptors_)
    ::close(descriptor);
}

void staged_files::provide(const std::string& path) {
  auto failed = [&](std::string_view advice) {
    return rejection(fmt::format("cannot create {}: {}{}", path, std::strerror(errno), advice));
  };
  auto descriptor = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (descriptor < 0 && errno == EEXIST)
    return;
  if (descriptor < 0)
    throw failed(errno == EMFILE ? ". Each partition needs two: raise ulimit -n" : "");
  // The low descriptors remain for the sockets of httplib, which may use `select`.
  if (auto high = ::fcntl(descriptor, F_DUPFD_CLOEXEC, FD_SETSIZE); high >= 0)
    ::close(std::exchange(descriptor, high));
  if (auto [known, is_new] = descriptors_.try_emplace(path, descriptor); !is_new)
    ::close(std::exchange(known->second, descriptor)); // frees what a failed download has left
  auto target = fmt::format("/proc/self/fd/{}", descriptor);
  if (::unlink(path.c_str()) != 0 || ::symlink(target.c_str(), path.c_str()) != 0 || ::access(path.c_str(), F_OK) != 0)
    throw failed(". Scratch files need symbolic links, and /proc");
}

backup_copier::backup_copier(cluster_connection& cluster, const options& opts) : cluster_{cluster}, opts_{opts} {}

// -- nodes ------------------------------------------------------------------------------------------------------------

node_status backup_copier::refresh() {
  membership view;
  try {
    view = cluster_.members();
  } catch (command_exit& error) {
    if (error.status == exit_status::rejected && !error.is_access_denied) // the nodes are still starting
      error.status = exit_status::unreachable;
    throw;
  }
  auto status = cluster_.read(get_status{{system_partition}});
  roster_ = view.roster;
  for (const auto* missing : {&view.dead, &status.disconnected})
    for (auto id : *missing)
      if (!nodes_.contains(id))
        mark_unreachable(id);
  return status;
}

void backup_copier::mark_unreachable(raft_id id) {
  nodes_.erase(id);
  suspect_until_[id] = clock::now() + suspicion_time;
}

bool backup_copier::is_suspect(raft_id id) const {
  auto found = suspect_until_.find(id);
  return found != suspect_until_.end() && clock::now() < found->second;
}

http_client* backup_copier::connect(raft_id id, std::string& reasons) {
  try {
    if (const auto* member = roster_.find(id); member != nullptr && !nodes_.contains(id))
      nodes_.try_emplace(id, cluster_, opts_, *member);
  } catch (const command_exit& error) {
    if (error.is_access_denied || error.status == exit_status::wrong_usage)
      throw;
    reasons += error.message + ". ";
    mark_unreachable(id);
    if (auto stale = cluster_.connected_node(id)) // the process may have been replaced
      cluster_.forget(stale);
  }
  auto found = nodes_.find(id);
  return found != nodes_.end() ? &found->second : nullptr;
}

std::vector<raft_id> backup_copier::hosts_of(partition_id id, const partition_map& map) {
  const auto* partition = is_removed(map, id) ? nullptr : map.find(id);
  auto placement = partition != nullptr ? partition->placement : partition_placement{};
  auto candidates = roster_.members;
  std::erase_if(candidates, [&](const member_info& x) { return !placement.hosts(x.id); });
  // Read-only members and new replicas may lag, and a replica that moves away loses its log.
  std::ranges::stable_sort(candidates, {}, [&](const member_info& x) {
    auto moves = !placement.former.empty() && !(placement.votes(x.id) && std::ranges::contains(placement.former, x.id));
    auto is_source = sources_.contains(id) && sources_.at(id) == x.id;
    return std::tuple{is_suspect(x.id), !is_source, x.read_only || x.role != member_role::voter || moves};
  });
  std::vector<raft_id> hosts;
  for (const auto& member : candidates)
    hosts.push_back(member.id);
  return hosts;
}

// -- states -----------------------------------------------------------------------------------------------------------

/// Returns the query parameter that makes a node retain the entries after a state copy.
const std::string& backup_copier::hold_parameter(raft_id id) {
  if (!holds_.contains(id))
    holds_.try_emplace(id, http_client{cluster_, opts_, *roster_.find(id), opts_.timeout});
  return holds_.at(id).parameter();
}

void backup_copier::release_holds() {
  holds_.clear();
}

void backup_copier::copy_states(open_backup& to, const std::function<void()>& between) {
  auto map = cluster_.read(get_partition_map{});
  std::vector<partition_id> all{system_partition};
  for (const auto& partition : map.partitions)
    if (partition.state != partition_state::removed)
      all.push_back(partition.id);
  for (std::size_t copied = 0; auto id : all) {
    status_line.show(share_text("states", copied++, all.size()));
    refresh();
    try {
      copy_state(to, id, hosts_of(id, map));
    } catch (const copy_failure&) {
      if (is_removed(cluster_.read(get_partition_map{}), id))
        throw copy_failure{id, "It was merged or removed before its state was copied. ", /*is_gap=*/true};
      throw;
    }
    if (between)
      between();
  }
}

void backup_copier::copy_state(open_backup& to, partition_id id, const std::vector<raft_id>& hosts,
                               const std::string& parameters) {
  auto file = state_file_of(to.directory, id);
  std::string reasons;
  for (auto host : hosts) {
    auto* node = connect(host, reasons);
    if (node == nullptr)
      continue;
    std::string hold;
    try {
      hold = hold_parameter(host);
    } catch (const command_exit& error) {
      if (error.is_access_denied)
        throw;
      reasons += cluster_.name_of(host) + ": " + error.message + ". ";
      mark_unreachable(host);
      continue;
    }
    if (to.staged != nullptr)
      to.staged->provide(file);
    node->set_read_timeout(opts_.timeout);
    auto response = node->download(partition_url(id, "state?" + hold + parameters), file);
    if (response.ok()) {
      value_or_exit(to.writer.add_state(id));
      to.milliseconds = std::max(to.milliseconds, response.milliseconds);
      sources_[id] = host;
      return;
    }
    fs::remove(file);
    if (response.status == http_conflict && parameters.empty()) { // the state machine exports nothing
      auto log = node->get(partition_url(id, "log?from=1&until=0"));
      if (log.ok()) {
        sources_[id] = host;
        return;
      }
      response.reason += "; " + log.reason;
    }
    reasons += cluster_.name_of(host) + ": " + response.reason + ". ";
    if (response.status == 0 || response.status == http_not_found) // a hold ends with its process
      holds_.erase(host);
    if (response.status == 0)
      mark_unreachable(host);
  }
  throw copy_failure{id, reasons};
}

// -- logs -------------------------------------------------------------------------------------------------------------

http_result backup_copier::read_log(open_backup& to, partition_id id, http_client& node,
                                    const std::string& parameters) {
  if (to.staged != nullptr)
    to.staged->provide(log_file_of(to.directory, id));
  auto deadline = clock::now() + log_stall_timeout;
  auto is_stalled = false;
  failure_or<done> appended = done{};
  auto on_line = [&](const std::string& line) {
    appended = to.writer.append(id, line);
    deadline = clock::now() + log_stall_timeout;
    return appended.ok();
  };
  auto on_heartbeat = [&] {
    is_stalled = clock::now() >= deadline;
    return !is_stalled;
  };
  auto path = fmt::format("{}?from={}&{}", archive_.empty() ? "log" : "archives/" + archive_,
                          to.writer.next_index(id).value(), parameters);
  node.set_read_timeout(2 * log_stall_timeout);
  auto response = node.read_lines(partition_url(id, path), on_line, on_heartbeat);
  if (!appended && appended.error().code != status::invalid_argument)
    throw rejection(appended.error().message);
  if (!appended || is_stalled)
    return {http_conflict, is_stalled ? "no leader confirms the end of its log" : appended.error().message, {}};
  return response;
}

void backup_copier::copy_log(open_backup& to, partition_id id, const std::vector<raft_id>& hosts,
                             const std::string& parameters) {
  copy_failure failed{id, {}};
  auto may_have_entries = false;
  for (auto host : hosts) {
    auto* node = connect(host, failed.reasons);
    if (node == nullptr)
      continue;
    auto response = read_log(to, id, *node, parameters);
    if (response.ok()) {
      sources_[id] = host;
      return;
    }
    failed.reasons += cluster_.name_of(host) + ": " + response.reason + ". ";
    failed.is_gap = failed.is_gap || response.status == http_gone;
    may_have_entries = may_have_entries || (response.status != http_gone && response.status != http_not_found);
    if (response.status == 0)
      mark_unreachable(host);
  }
  failed.is_gap = failed.is_gap && !may_have_entries;
  throw failed;
}

/// A replica that has been removed from the map lingers for the archive, but has no leader to confirm a time.
void backup_copier::copy_last_entries(open_backup& to, partition_id id) {
  copy_failure failed{id, "It was merged or removed before its last entries were copied. "};
  auto may_have_entries = false;
  for (auto host : hosts_of(id, to.writer.map())) {
    auto* node = connect(host, failed.reasons);
    if (node == nullptr)
      continue;
    auto response = read_log(to, id, *node, "follow=0");
    if (!std::ranges::contains(to.writer.open_partitions(), id))
      return;
    failed.is_gap = true;
    may_have_entries = may_have_entries || (response.status != http_gone && response.status != http_not_found);
  }
  failed.is_gap = failed.is_gap && !may_have_entries;
  throw failed;
}

/// Each state was copied after a read barrier, so its time covers all earlier writes. Without a state, the clock of the
/// node that has passed the barrier does.
void backup_copier::copy_logs(open_backup& to, bool shows_progress) {
  to.milliseconds = std::max(to.milliseconds, refresh().clock.milliseconds());
  for (const auto& [id, hold] : holds_)
    if (auto node = nodes_.contains(id) ? cluster_.connected_node(id) : raft_actor{})
      if (auto status = cluster_.ask(node, get_status{{system_partition}}))
        to.milliseconds = std::max(to.milliseconds, status->clock.milliseconds());
  auto until = "until=" + std::to_string(to.milliseconds);
  copy_log(to, system_partition, hosts_of(system_partition, {}), until);
  auto map = to.writer.map();
  auto all = to.writer.open_partitions();
  for (std::size_t copied = 0; auto id : all) {
    if (shows_progress)
      status_line.show(share_text("logs", copied++, all.size()));
    if (is_removed(map, id))
      copy_last_entries(to, id);
    else
      copy_log(to, id, hosts_of(id, map), until);
  }
}

void backup_copier::complete(open_backup& backup) {
  retry([&] {
    copy_logs(backup, /*shows_progress=*/true);
    status_line.show("verifying");
    auto sealed = backup.writer.seal(backup.milliseconds);
    if (!sealed && sealed.error().code == status::errored) // a later time may be consistent
      throw copy_failure{system_partition, sealed.error().message + ". "};
    value_or_exit(std::move(sealed));
  });
  status_line.end();
  release_holds();
}

void backup_copier::retry(const std::function<void()>& attempt) {
  std::map<partition_id, clock::time_point> deadlines;
  for (;;) {
    try {
      return attempt();
    } catch (const copy_failure& failed) {
      auto deadline = deadlines.try_emplace(failed.partition, clock::now() + opts_.timeout).first->second;
      if (failed.is_gap || clock::now() >= deadline)
        throw;
      status_line.show("waiting for partition " + to_string(failed.partition));
      std::this_thread::sleep_for(retry_delay);
    }
  }
}

// -- telling the nodes ------------------------------------------------------------------------------------------------

/// Skips a suspect, which is safe because these requests only help.
http_result backup_copier::post(raft_id id, const std::string& path, const std::string& body) {
  std::string ignored;
  auto* node = is_suspect(id) && !nodes_.contains(id) ? nullptr : connect(id, ignored);
  if (node == nullptr)
    return {};
  node->set_read_timeout(rpc_timeout);
  auto response = node->change("POST", path, body);
  if (response.status == 0)
    mark_unreachable(id);
  return response;
}

void backup_copier::renew_archive(const std::string& name, const open_backup& backup, std::uint64_t sealed_ms) {
  archive_ = name;
  auto positions = "0=" + to_string(backup.writer.next_index(system_partition));
  for (auto id : backup.writer.open_partitions())
    positions += fmt::format(",{}={}", id.value(), backup.writer.next_index(id).value());
  auto body = value::object({{"positions", positions}, {"time_ms", sealed_ms}}).json();
  for (const auto& member : roster_.members) {
    auto response = post(member.id, "/v1/archives/" + name, body);
    if (response.status == http_conflict) {
      response = post(member.id, "/v1/archives", value::object({{"name", name}}).json());
      if (response.status == http_conflict)
        throw rejection(cluster_.name_of(member.id) + ": " + response.reason);
      post(member.id, "/v1/archives/" + name, body);
    }
  }
}

void backup_copier::report_backup(std::uint64_t time_ms) {
  for (const auto& member : roster_.members)
    post(member.id, "/v1/backups", value::object({{"time_ms", time_ms}}).json());
}

// -- helpers of the commands ------------------------------------------------------------------------------------------

std::string format_precise_time(std::uint64_t time_ms) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S}.{:03} UTC", fmt::gmtime(static_cast<std::time_t>(time_ms / 1000)),
                     time_ms % 1000);
}

void require_empty(const std::string& what, const std::string& directory) {
  std::error_code error;
  if (!files_in(directory, error).empty())
    throw wrong_usage(what + " " + directory
                      + " is not empty, and nothing is overwritten. Move it aside, or name another one");
  if (error)
    throw wrong_usage(what + " " + directory + ": " + error.message());
}

void remove_files(const std::string& directory) {
  std::error_code ignored;
  for (const auto& file : files_in(directory, ignored))
    fs::remove(file, ignored);
}

void print_report(const options& opts, const backup_report& report, const std::string& title,
                  const std::vector<backup_interval>& intervals) {
  table partitions{{{"PARTITION", "partition", true},
                    {"STATE AT", "state_index", true},
                    {"LAST ENTRY", "last_index", true},
                    {"STATE", "state_bytes", true},
                    {"LOG", "log_bytes", true}}};
  for (const auto& each : report.partitions)
    partitions.rows.push_back({each.partition.value(), each.state.value(), each.last.value(),
                               value::size(each.state_bytes), value::size(each.log_bytes)});
  std::vector<value> times;
  for (const auto& each : intervals)
    times.push_back(value::object({{"first_ms", each.first}, {"last_ms", each.last}, {"directory", each.directory}}));
  screen out;
  if (opts.json)
    return out.write_json({{"time_ms", report.milliseconds},
                           {"consistent", !report.doubt},
                           {"restorable", value::array(times)},
                           {"partitions", partitions.json()},
                           {"warnings", value::strings(report.warnings)}});
  out.write(title);
  out.write(partitions);
  for (const auto& each : intervals)
    if (intervals.size() > 1 || each.first != each.last)
      out.write("Restorable from " + format_precise_time(each.first) + " to " + format_precise_time(each.last) + ".");
  for (const auto& text : report.warnings)
    out.write(text, tone::warning, "! ");
}

backup_progress show_in(progress& line) {
  return [&line](std::string_view step, std::uint64_t done, std::uint64_t total) {
    constexpr std::uint64_t quiet_bytes_max = std::uint64_t{64} << 20; // takes less than a second
    if (total > quiet_bytes_max)
      line.show(fmt::format("{}: {} %", step, 20 * done / total * 5));
    else if (done > quiet_bytes_max)
      line.show(fmt::format("{}: {} MiB", step, done / quiet_bytes_max * 64));
  };
}

} // namespace ctl
