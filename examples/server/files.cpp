#include "files.hpp"

namespace server {

using namespace kommander;

namespace {

/// False for a folder that is missing, or as empty as a fresh volume.
bool has_files(const std::string& folder) {
  std::error_code error;
  for (std::filesystem::directory_iterator next{folder, error}, end; !error && next != end; next.increment(error))
    if (auto name = next->path().filename(); name != "lost+found" && name != "LOCK")
      return true;
  return false;
}

failure_or<done> check_machine(const options& line, const data_dir& files, const recovery_report& log) {
  if (!log.machine_name || *log.machine_name == line.machine)
    return done{};
  const auto& name = *log.machine_name;
  return files.unusable("its log belongs to the state machine \"" + name + "\", but this node serves \"" + line.machine
                        + "\". Start it with "
                        + (name == store_machine || name == ledger_machine ? "--machine " + name : "its former program")
                        + ", or with an empty directory");
}

/// A half that is missing is more often an unmounted disk or a mistake than a loss, so the operator decides.
failure_or<done> check_halves(const options& line, const data_dir& files) {
  auto has_store = has_files(files.store());
  if (!may_hold_log(files.log())) {
    if (!has_store)
      return done{};
    return files.unusable("it has a store, but no log in '" + files.log()
                          + "'. Bring the log back. If it is lost, empty '" + files.store()
                          + "' too: the node then returns to its cluster as one with a new disk");
  }
  std::error_code ignored;
  auto needs_store = line.machine == store_machine;
  if (needs_store ? has_store : !std::filesystem::exists(files.store(), ignored))
    return done{};
  // The library would refuse the log of another machine only after the store has been created. It reports other errors.
  auto log = inspect_offline(log_of(line, files));
  if (!log || !log->machine_name)
    return done{};
  if (auto same = check_machine(line, files, *log); !same)
    return same;
  if (needs_store && !std::filesystem::is_directory(files.store(), ignored))
    return files.unusable("it has a log, but no folder '" + files.store()
                          + "'. Bring the store back. If it is lost and other members have the data, "
                            "create it empty: the node then rebuilds it; see handbook/failed-store.md");
  return done{};
}

failure_or<data_dir> checked_files(const options& line, bool creates) {
  auto files = data_dir::at(line.raft.data_dir);
  if (!files || line.wal_adapter == "memory")
    return files;
  if (auto locked = creates ? files->create() : files->lock(); !locked)
    return locked.error();
  if (auto whole = check_halves(line, *files); !whole)
    return whole.error();
  return files;
}

} // namespace

wal_factory log_of(const options& line, const data_dir& files) {
  return line.wal_adapter == "memory" ? memory_wal() : wal_by_name(line.wal_adapter, files.log());
}

failure_or<data_dir> prepare_files(const options& line) {
  auto files = checked_files(line, true);
  if (!files || line.machine != store_machine)
    return files;
  // The folder of the store, then the log, then the store. So a crash in between leaves no half that seems lost.
  if (auto made = make_private_folder(files->store()); !made)
    return made.error();
  if (!may_hold_log(files->log()))
    if (auto created = log_of(line, *files)(); !created)
      return created.error();
  return files;
}

failure_or<std::string> check_files(const options& line) {
  auto files = checked_files(line, false);
  if (!files)
    return files.error();
  if (line.wal_adapter == "memory" || !may_hold_log(files->log()))
    return "There is no log in '" + line.raft.data_dir + "' yet.";
  auto report = inspect_offline(log_of(line, *files));
  if (!report)
    return report.error();
  if (auto same = check_machine(line, *files, *report); !same)
    return same.error();
  for (const auto& group : report->groups)
    if (!group.damage.empty())
      return failure{status::storage_failed,
                     "partition " + to_string(group.partition) + " is damaged: " + group.damage};
  return "This release reads all " + std::to_string(report->groups.size()) + " partitions of the log.";
}

} // namespace server
