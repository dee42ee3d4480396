// Offline commands for the log of a stopped node: inspect it, copy it, or recover a cluster that has permanently lost
// its majority. See docs/operations/lost-majority.md.
#include "commands.hpp"
#include "output.hpp"
#include "ownership_guard.hpp"

#include <kommander/service.hpp>

#include <algorithm>
#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

/// Locks the data directory. Fails if it has no log, because the backend would otherwise create one.
kommander::data_directory lock_data_dir(const options& opts) {
  auto files = value_or_exit(kommander::data_directory::at(opts.data_dir));
  value_or_exit(files.lock());
  if (!may_hold_log(files.log()))
    throw rejection("--data-dir: there is no log in '" + opts.data_dir + "'; give the same directory as to the server");
  return files;
}

/// Copies the log in `directory` to `target`, with the same owner.
failure_or<copy_report> copy_beside(const options& opts, const std::string& directory, const std::string& target) {
  struct stat log_stat {};
  if (::stat(directory.c_str(), &log_stat) != 0 || ::mkdir(target.c_str(), S_IRWXU) != 0)
    throw rejection(errno == EEXIST ? target + " is left over from an interrupted copy: delete it"
                                    : "cannot create " + target + ": " + std::strerror(errno));
  if (::geteuid() == 0 && ::lchown(target.c_str(), log_stat.st_uid, log_stat.st_gid) != 0)
    return failure{status::storage_failed, "cannot give " + target + " to the log's owner: " + std::strerror(errno)};
  ownership_guard owner{directory};
  ownership_guard copy_owner{target};
  return copy_offline(wal_by_name(opts.wal_adapter, directory), wal_by_name(opts.target_adapter, target),
                      original_log::keep);
}

/// Swaps two sibling directories atomically and durably. Both still exist after an error.
void exchange_directories(const std::filesystem::path& x, const std::string& y) {
  auto parent = ::open(x.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  auto succeeded =
    parent >= 0 && ::renameat2(AT_FDCWD, x.c_str(), AT_FDCWD, y.c_str(), RENAME_EXCHANGE) == 0 && ::fsync(parent) == 0;
  std::string reason = std::strerror(errno);
  if (parent >= 0)
    ::close(parent);
  if (!succeeded)
    throw rejection("cannot exchange " + x.string() + " and its copy " + y + ": " + reason
                    + ". Both have the whole log. Keep ONE of them as " + x.string() + ", and delete the other");
}

/// Looks up a voter's name in the log or on the command line, falling back to its number.
std::string name_of(const options& opts, const recovery_report& report, raft_id id) {
  for (const auto& member : report.members)
    if (member.id == id && !member.name.empty())
      return member.name;
  for (const auto& member : opts.members)
    if (member.node.id == id)
      return member.name;
  return to_string(id);
}

table groups_table(const options& opts, const recovery_report& report) {
  table result{{{"PARTITION", "partition", true},
                {"LAST ENTRY", "last_entry", true},
                {"OF TERM", "last_term", true},
                {"COMMITTED", "committed", true},
                {"TERM", "term", true},
                {"VOTERS", "voters"},
                {"PROBLEM", "problem"}}};
  for (const auto& group : report.groups) {
    std::vector<std::string> voters;
    for (auto voter : group.voters)
      voters.push_back(name_of(opts, report, voter));
    std::ranges::sort(voters, natural_less);
    auto problem = !group.damage.empty() ? "damaged: " + group.damage : group.quarantined ? "may lack entries" : "";
    result.rows.push_back({group.partition.value(), group.last.index.value(), group.last.term.value(),
                           group.commit.value(), group.term.value(), value::strings(voters),
                           value{problem, tone::bad}});
  }
  return result;
}

void print(const options& opts, const recovery_report& report) {
  auto groups = groups_table(opts, report);
  screen out;
  if (opts.json)
    return out.write_json({{"cluster", report.cluster_id},
                           {"cluster_id", report.cluster},
                           {"node", report.node.value()},
                           {"machine_name", report.machine_name.value_or("")},
                           {"partitions", groups.json()},
                           {"warnings", value::strings(report.warnings)},
                           {"recoveries", value::strings(report.audit)}});
  out.write("Log of node " + name_of(opts, report, report.node) + " in cluster " + report.cluster_id
            + (report.cluster.empty() ? "" : ", id " + report.cluster) + ". More entries than shown may be committed.");
  out.write(groups);
  for (const auto& text : report.audit)
    std::cout << "\nRecorded recovery:\n" << text;
  for (const auto& text : report.warnings)
    out.write(text, tone::warning, "! ");
}

/// Prints to standard error, so that `--json` stays valid.
void print_next_steps(const recovery_request& request, const recovery_report& report) {
  std::cerr << "\nRecovered, with the new id " << report.cluster << ". Now start this server as before.\n"
            << "Start all other servers as before, but with an EMPTY data directory. They join automatically.\nDo not "
               "run this command on any of them.\n";
  for (const auto& member : request.members)
    if (member.id != report.node)
      std::cerr << "  empty the data directory of " << member.name << " at " << to_string(member.address) << '\n';
}

} // namespace

void inspect(const options& opts) {
  auto files = lock_data_dir(opts);
  ownership_guard owner{files.log()};
  print(opts, value_or_exit(inspect_offline(wal_by_name(opts.wal_adapter, files.log()))));
}

/// Keeps only one log, because a node that later starts from the older one could vote twice.
void copy_log(const options& opts) {
  auto files = lock_data_dir(opts);
  std::error_code error;
  auto directory = std::filesystem::canonical(files.log(), error); // preserves a symlink to another disk
  struct stat log_stat {};
  struct stat parent {};
  if (error || ::stat(directory.c_str(), &log_stat) != 0 || ::stat(directory.parent_path().c_str(), &parent) != 0)
    throw rejection(files.log() + ": " + (error ? error.message() : std::strerror(errno)));
  if (log_stat.st_dev != parent.st_dev)
    throw rejection(directory.string() + " is a mount point, which no copy can replace. Move its files "
                    + "into a directory on that disk, and make " + files.log() + " a link to it");
  auto target = directory.string() + ".new";
  auto copied = copy_beside(opts, directory, target);
  if (copied)
    exchange_directories(directory, target);
  std::filesystem::remove_all(target, error);
  auto report = value_or_exit(std::move(copied));
  if (error)
    std::cerr << "Delete the former log, " << target << ": " << error.message() << '\n';
  print_result(opts, {{"partitions", report.partitions}, {"entries", report.entries}},
               "Copied and compared: " + std::to_string(report.partitions) + " partitions with "
                 + std::to_string(report.entries) + " entries.");
  std::cerr << "\nThe copy has replaced the log. Start the node with --wal-adapter auto, which is the default.\n";
}

void recover(const options& opts) {
  std::cerr << opts.node
            << " becomes the only voter of all its partitions.\n"
               "Acknowledged entries that this log lacks are LOST PERMANENTLY.\n"
               "If any other member still runs or is started again with its old log, there\n"
               "are TWO CLUSTERS of this name. Stop all other members and delete their logs.\n"
            << (opts.force ? "--force is set: some checks are skipped.\n" : "");
  confirm(opts, "Recover the cluster from this log?");
  recovery_request request;
  auto files = lock_data_dir(opts);
  ownership_guard owner{files.log()};
  auto log = wal_by_name(opts.wal_adapter, files.log());
  auto content = inspect_offline(log);
  auto has_peers = [](const recovery_group& group) { return group.voters.size() > 1; };
  if (content && !opts.force && std::filesystem::exists(files.store() + "/CURRENT")
      && std::ranges::any_of(content->groups, has_peers))
    throw rejection(
      "nothing was changed, because a salvage is safer: it uses all survivors, and says what is lost. Start "
      "them, and see: kommanderctl backup salvage --help. If none starts, add --force");
  auto known = content ? content->members : std::vector<node_info>{};
  auto id_of = [&known](const std::string& name, raft_id derived) { // the node may have an explicit number
    auto found = std::ranges::find(known, name, &node_info::name);
    return found != known.end() ? found->id : derived;
  };
  request.survivor = id_of(opts.node, opts.survivor);
  for (const auto& [name, node] : opts.members)
    request.members.push_back({id_of(name, node.id), node.address, name});
  request.reason = opts.reason;
  request.force = opts.force;
  auto report = recover_offline(log, request);
  if (!report) // an unreadable log is unchanged
    throw command_exit{content ? exit_status_of(report.error().code) : exit_status::rejected, report.error().message};
  print(opts, *report);
  print_next_steps(request, *report);
}

} // namespace ctl
