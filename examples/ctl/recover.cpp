// Work on the log of a stopped node: its copy, and the recovery of a cluster that has lost a majority of its voters for
// good. examples/server/handbook/lost-majority.md has the steps.
#include "commands.hpp"
#include "folder_owner.hpp"
#include "output.hpp"

#include <algorithm>
#include <iostream>

namespace ctl {

using namespace kommander;

namespace {

/// Refuses a path without a log, because an adapter would create one there.
wal_factory log_of(const options& line) {
  if (!may_hold_log(line.wal_path))
    throw ending{exit_status::refused,
                 "--wal-path: there is no log in '" + line.wal_path + "'; give the same folder as to the server"};
  return wal_by_name(line.wal_adapter, line.wal_path);
}

/// Returns the name of a voter in the log or on the command line, or its number.
std::string name_of(const options& line, const recovery_report& report, node_id id) {
  for (const auto& member : report.members)
    if (member.id == id && !member.name.empty())
      return member.name;
  for (const auto& member : line.members)
    if (member.node.id == id)
      return member.name;
  return to_string(id);
}

table groups_table(const options& line, const recovery_report& report) {
  table result{{{"PARTITION", "partition", true},
                {"LAST ENTRY", "last_entry", true},
                {"OF TERM", "last_term", true},
                {"COMMITTED", "committed", true},
                {"TERM", "term", true},
                {"VOTERS", "voters"},
                {"TROUBLE", "trouble"}},
               {}};
  for (const auto& group : report.groups) {
    std::vector<std::string> voters;
    for (auto voter : group.voters)
      voters.push_back(name_of(line, report, voter));
    std::ranges::sort(voters, comes_before);
    auto trouble = !group.damage.empty() ? "damaged: " + group.damage : group.quarantined ? "may lack entries" : "";
    result.rows.push_back({group.partition.value(), group.last.index.value(), group.last.term.value(),
                           group.commit.value(), group.term.value(), value::array({voters.begin(), voters.end()}),
                           value{trouble, tone::bad}});
  }
  return result;
}

void print(const options& line, const recovery_report& report) {
  auto groups = groups_table(line, report);
  screen out;
  if (line.json) {
    auto texts = [](const std::vector<std::string>& all) { return value::array({all.begin(), all.end()}); };
    return out.write_json({{"cluster", report.cluster_id},
                           {"cluster_id", report.cluster},
                           {"node", report.node.value()},
                           {"partitions", groups.json()},
                           {"warnings", texts(report.warnings)},
                           {"recoveries", texts(report.audit)}});
  }
  out.write("Log of node " + name_of(line, report, report.node) + " in cluster " + report.cluster_id
            + (report.cluster.empty() ? "" : ", id " + report.cluster) + ". More entries than shown may be committed.");
  out.write(groups);
  for (const auto& text : report.audit)
    std::cout << "\nRecorded recovery:\n" << text;
  for (const auto& text : report.warnings)
    out.write(text, tone::warning, "! ");
}

/// Prints to standard error, so that `--json` stays valid.
void print_next_steps(const recovery_request& request, const recovery_report& report) {
  std::cerr
    << "\nRecovered, with the new id " << report.cluster << ". Now start this server as before.\n"
    << "Start all other servers as before, but with an EMPTY log and no state (--kv-path). They join by themselves.\n"
       "Do not run this command on any of them.\n";
  for (const auto& member : request.members)
    if (member.id != report.node)
      std::cerr << "  delete the log and the state of " << member.name << " at " << to_string(member.address) << '\n';
}

} // namespace

void inspect(const options& line) {
  folder_owner owner{line.wal_path};
  auto report = inspect_offline(log_of(line));
  if (!report)
    throw ending{exit_status::refused, report.error().message};
  print(line, *report);
}

void copy_log(const options& line) {
  folder_owner owner{line.wal_path};
  folder_owner copy_owner{line.target_path};
  auto report = copy_offline(log_of(line), wal_by_name(line.target_adapter, line.target_path));
  if (!report)
    throw ending{exit_status::refused, report.error().message};
  screen out;
  if (line.json)
    out.write_json({{"partitions", report->partitions}, {"entries", report->entries}});
  else
    out.write("Copied and compared: " + std::to_string(report->partitions) + " partitions with "
              + std::to_string(report->entries) + " entries.");
  std::cerr << "\nBoth folders have the identity of the same node. Start it with ONE of them only, and\n"
               "delete the other: a node that starts later with the older log may vote twice and lose\n"
               "acknowledged entries.\n"
               "  for the copy: --wal-adapter "
            << line.target_adapter << " --wal-path " << line.target_path << '\n';
}

void recover(const options& line) {
  std::cerr << line.node
            << " becomes the only voter of all its partitions.\n"
               "Acknowledged entries that this log lacks are LOST PERMANENTLY.\n"
               "If any other member still runs or is started again with its old log, there\n"
               "are TWO CLUSTERS of this name. Stop all other members and delete their logs.\n"
            << (line.force ? "--force is set: some checks are skipped.\n" : "");
  confirm(line, "Recover the cluster with this log?");
  recovery_request request;
  folder_owner owner{line.wal_path};
  auto content = inspect_offline(log_of(line));
  auto known = content ? content->members : std::vector<node_info>{};
  auto id_of = [&known](const std::string& name, node_id derived) { // a node may have a number besides its name
    auto found = std::ranges::find(known, name, &node_info::name);
    return found != known.end() ? found->id : derived;
  };
  request.survivor = id_of(line.node, line.survivor);
  for (const auto& [name, node] : line.members)
    request.members.push_back({id_of(name, node.id), node.address, name});
  request.reason = line.reason;
  request.force = line.force;
  auto report = recover_offline(log_of(line), request);
  if (!report) // an unreadable log is unchanged
    throw ending{content ? exit_status_of(report.error().code) : exit_status::refused, report.error().message};
  print(line, *report);
  print_next_steps(request, *report);
}

} // namespace ctl
