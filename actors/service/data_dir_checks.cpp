#include "actors/service/data_dir_checks.hpp"

#include <unistd.h>

#include <filesystem>

namespace kommander::server {

namespace {

/// False for a directory that is missing, or as empty as a fresh volume.
bool has_files(const std::string& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator next{directory, error}, end; !error && next != end; next.increment(error))
    if (auto name = next->path().filename(); name != "lost+found" && name != "LOCK")
      return true;
  return false;
}

/// True if `path` is writable or could be created. Creates nothing.
bool is_writable(const std::filesystem::path& path, bool creates_parents) {
  if (::access(path.c_str(), W_OK) == 0)
    return true;
  if (errno != ENOENT || path == ".")
    return false;
  auto parent = path.has_parent_path() ? path.parent_path() : ".";
  return creates_parents ? is_writable(parent, /*creates_parents=*/true) : ::access(parent.c_str(), W_OK) == 0;
}

failure_or<done> check_machine(const service_machine& machine, const data_directory& files,
                               const recovery_report& log) {
  if (!log.machine_name || *log.machine_name == machine.name)
    return done{};
  const auto& name = *log.machine_name;
  return files.unusable("its log belongs to the state machine \"" + name + "\", but this node serves \"" + machine.name
                        + "\". Start it with its former program, or with an empty directory");
}

/// A missing log or store is more often an unmounted disk or a mistake than real data loss, so the operator decides.
failure_or<done> check_log_and_store(const options& opts, const service_machine& machine, const data_directory& files) {
  auto has_store = has_files(files.store());
  if (!may_hold_log(files.log())) {
    if (!has_store)
      return done{};
    return files.unusable("it has a store, but no log in '" + files.log()
                          + "'. Bring the log back. If it is lost, empty '" + files.store()
                          + "' too: the node then rejoins its cluster as if its disk had been replaced");
  }
  std::error_code ignored;
  auto needs_store = machine.has_store;
  if (needs_store ? has_store : !std::filesystem::exists(files.store(), ignored))
    return done{};
  // The library would reject another state machine's log only after the store is created. Other errors are left to it.
  auto log = inspect_offline(log_of(opts, files));
  if (!log || !log->machine_name)
    return done{};
  if (auto same = check_machine(machine, files, *log); !same)
    return same;
  if (needs_store && !std::filesystem::is_directory(files.store(), ignored))
    return files.unusable("it has a log, but no directory '" + files.store()
                          + "'. Put the store back. If it is lost and other members have the data, create it empty: "
                            "the node then rebuilds it; see docs/operations/failed-store.md");
  return done{};
}

failure_or<data_directory> open_data_dir(const options& opts, bool creates) {
  auto files = data_directory::at(opts.raft.data_dir);
  if (!files || opts.wal_adapter == "memory")
    return files;
  if (auto locked = creates ? files->create() : files->lock(); !locked)
    return locked.error();
  return files;
}

} // namespace

wal_factory log_of(const options& opts, const data_directory& files) {
  return opts.wal_adapter == "memory" ? memory_wal() : wal_by_name(opts.wal_adapter, files.log());
}

failure_or<data_directory> prepare_files(const options& opts, const service_machine& machine) {
  auto files = open_data_dir(opts, /*creates=*/true);
  if (!files || opts.wal_adapter == "memory")
    return files;
  if (auto complete = check_log_and_store(opts, machine, *files); !complete)
    return complete.error();
  if (!machine.has_store)
    return files;
  // Create the store directory, then the log, then the store, so that neither looks lost after a crash in between.
  if (auto directory = make_private_directory(files->store()); !directory)
    return directory.error();
  if (!may_hold_log(files->log()))
    if (auto created = log_of(opts, *files)(); !created)
      return created.error();
  return files;
}

failure_or<std::string> check_files(const options& opts, std::optional<service_machine> machine) {
  if (std::error_code ignored; !opts.log_file.empty()
                               && (std::filesystem::is_directory(opts.log_file, ignored)
                                   || !is_writable(opts.log_file, /*creates_parents=*/false)))
    return failure{status::invalid_argument, "--log-file '" + opts.log_file
                                               + "' cannot be written: name a file in an existing, writable directory"};
  auto files = open_data_dir(opts, /*creates=*/false);
  if (!files)
    return files.error();
  auto no_log = "There is no log in '" + opts.raft.data_dir + "' yet.";
  if (opts.wal_adapter == "memory")
    return no_log;
  auto has_log = may_hold_log(files->log());
  if (!has_log && !is_writable(opts.raft.data_dir, /*creates_parents=*/true))
    return files->unusable("this user cannot create it or write to it. Change its permissions, or --data-dir");
  auto report = has_log ? inspect_offline(log_of(opts, *files)) : failure_or<recovery_report>{recovery_report{}};
  if (!report)
    return report.error();
  if (auto name = report->machine_name.value_or(""); !machine)
    machine = service_machine{name, name == "kv" || name == "durable"};
  for (const auto& valid : {check_machine(*machine, *files, *report), check_log_and_store(opts, *machine, *files)})
    if (!valid)
      return valid.error();
  if (!has_log)
    return no_log;
  if (!opts.raft.node_name.empty() && report->node != raft_id{} && report->node != opts.raft.effective_node_id())
    return files->unusable("its log belongs to a node other than \"" + opts.raft.node_name
                           + "\". Use the former --node-name and --node-id, or an empty directory");
  for (const auto& group : report->groups)
    if (!group.damage.empty())
      return failure{status::storage_failed,
                     "partition " + to_string(group.partition) + " is damaged: " + group.damage};
  return "This release can read the log (partitions: " + std::to_string(report->groups.size()) + ").";
}

} // namespace kommander::server
