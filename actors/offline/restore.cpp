// Writes the log of a new cluster's first node from a backup.
//
// A partition with an exported state restarts far above its old indexes, so that even a state machine with old data
// imports it. Its log then holds the state record, the exported state in chunks, and the later entries. A partition
// without an exported state gets its whole log back. Either way, the old cluster's configurations become no-ops.
#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "actors/common/entropy.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/restore_pause.hpp"
#include "actors/node/node_log.hpp"
#include "actors/offline/backup_directory.hpp"
#include "actors/offline/backup_files.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/replicated/map_command.hpp"
#include "actors/replicated/restored_part.hpp"
#include "kommander/encoding.hpp"

namespace kommander {

namespace {

/// Returns an index above those of the old cluster and of each earlier restore, as long as a log gets fewer than a million
/// entries per second.
log_index first_index_after(log_index old) {
  auto seconds = std::chrono::duration_cast<std::chrono::seconds>(std::chrono::system_clock::now().time_since_epoch());
  return std::max(old + 1, log_index{static_cast<std::uint64_t>(seconds.count()) * 1'000'000});
}

constexpr std::size_t part_bytes = std::size_t{256} << 10;
constexpr std::size_t write_bytes_max = std::size_t{4} << 20;
constexpr raft_term restored_term{1};

failure backup_changed_error(partition_id id) {
  return {status::storage_failed, "the files of partition " + to_string(id)
                                    + " have changed during the restore: check the backup and its disk"};
}

/// Writes one partition's log in bounded batches.
class partition_restorer {
public:
  partition_restorer(wal& log, partition_id id, raft_id self) : log_{log} {
    pending_write_.partition = id;
    pending_write_.state = hard_state{restored_term, self};
  }

  /// Starts the log above the exported index, with the replicated state as its state record.
  void begin(replicated_state library) {
    last_index_ = first_index_after(library.index());
    library.begin_restored_log(last_index_);
    pending_write_.install = snapshot_boundary{{last_index_, restored_term}, false, {}, {}};
    pending_write_.kept = state_snapshot{last_index_, library.encode()};
  }

  /// Writes the state machine's exported state in chunks.
  failure_or<done> add_state(state_file& from) {
    auto count = std::max<std::uint64_t>((from.machine_bytes + part_bytes - 1) / part_bytes, 1);
    auto end = last_index_ + count;
    for (std::uint64_t offset = 0; last_index_ < end;) {
      auto data = from.read(part_bytes);
      if (!data)
        return data.error();
      auto size = data->size();
      if (size != std::min<std::uint64_t>(part_bytes, from.machine_bytes - offset))
        return backup_changed_error(pending_write_.partition);
      restored_part part{end, offset, std::move(*data), last_index_ + 1 == end};
      offset += size;
      if (auto added = add({{}, {}, {}, entry_kind::control, {}, encode(part)}); !added)
        return added;
    }
    return done{};
  }

  /// Appends an entry from the old log. The entries of one proposal must stay in one batch.
  failure_or<done> add(entry next) {
    if (next.kind == entry_kind::config)
      next = {{}, {}, {}, entry_kind::noop, {}, {}};
    next.index = ++last_index_;
    next.term = restored_term;
    if (pending_bytes_ >= write_bytes_max && !same_proposal(pending_write_.entries.back(), next))
      if (auto written = flush(); !written)
        return written;
    pending_bytes_ += next.weight();
    pending_write_.entries.push_back(std::move(next));
    return done{};
  }

  failure_or<done> flush() {
    pending_write_.commit = pending_write_.entries.empty() ? last_index_ : pending_write_.entries.back().index;
    auto written = log_.write({&pending_write_, 1});
    if (written && !pending_write_.entries.empty())
      written = read_back();
    auto id = pending_write_.partition;
    pending_write_ = {};
    pending_write_.partition = id;
    pending_bytes_ = 0;
    return written;
  }

private:
  failure_or<done> read_back() {
    auto stored = log_.read(pending_write_.partition, pending_write_.entries.front().index,
                            pending_write_.entries.back().index, SIZE_MAX);
    if (!stored)
      return stored.error();
    if (*stored != pending_write_.entries)
      return failure{status::storage_failed, "the restored log of partition " + to_string(pending_write_.partition)
                                               + " differs from the backup: empty the directory, and check its disk"};
    return done{};
  }

  wal& log_;
  partition_write pending_write_;
  log_index last_index_;
  std::size_t pending_bytes_ = 0;
};

/// `end`: the final entries of partition 0.
failure_or<done> restore_partition(wal& log, const std::string& directory, const backup_partition& from, raft_id self,
                                   const std::vector<map_command>& end) {
  partition_restorer to{log, from.partition, self};
  auto state = state_file::open(state_file_of(directory, from.partition));
  if (!state)
    return state.error();
  if ((*state ? (*state)->machine_bytes : 0) != from.state_bytes)
    return backup_changed_error(from.partition);
  if (*state) {
    auto& exported = **state;
    auto has_data =
      exported.machine_bytes > 0 || (exported.library.last_delivered() && !exported.library.missing_up_to());
    to.begin(exported.library);
    if (auto added = has_data ? to.add_state(exported) : failure_or<done>{done{}}; !added)
      return added;
  }
  // An entry that an operator has removed stays removed. The decision is in a later configuration.
  auto path = log_file_of(directory, from.partition);
  std::set<log_index> removed;
  auto collect_skipped = [&](entry&& next) -> failure_or<done> {
    if (next.kind == entry_kind::config)
      if (auto group = decode_configuration(next.payload); group && group->skipped)
        removed.insert(group->skipped);
    return done{};
  };
  if (auto read = read_log_file(path, from.state + 1, collect_skipped); !read)
    return read;
  auto last = from.state;
  auto visit = [&](entry&& next) {
    last = next.index;
    if (removed.contains(next.index)) {
      next.kind = entry_kind::noop; // the origin stays for the client's session
      next.payload = {};
    }
    return to.add(std::move(next));
  };
  if (auto read = read_log_file(path, from.state + 1, visit); !read)
    return read;
  if (last != from.last)
    return backup_changed_error(from.partition);
  for (const auto& command : end)
    if (auto added = to.add({{}, {}, {}, entry_kind::control, {}, encode(command)}); !added)
      return added;
  return to.flush();
}

/// Writes the node's metadata and its list of hosted partitions.
failure_or<done> write_identity(wal& log, raft_id self, std::uint64_t cluster, const partition_map& map) {
  hosted_record hosted;
  hosted.last_map = map.version;
  for (const auto& partition : map.partitions)
    if (partition.state != partition_state::removed)
      hosted.partitions.emplace(partition.id, hosted_partition{initial_info_of(partition)});
  return write_metadata(log, {{hosted_record::name, encode(hosted)},
                              {format_key, std::to_string(map.format)},
                              {machine_version_key, std::to_string(map.machine_version)},
                              {initial_members_key, format_node_list({self})},
                              {cluster_key, format_cluster_id(cluster)}});
}

failure_or<done> check_empty(wal& log) {
  auto owner = log.get_metadata(node_id_key);
  if (!owner)
    return owner.error();
  auto system = log.recover(partition_id{});
  if (!system)
    return system.error();
  if (!owner->empty() || system->last || system->state.current_term)
    return invalid_argument("the log is not empty: a restore needs a new one, and never replaces data");
  return done{};
}

/// Unset unless the cluster has durable actors.
std::optional<map_set_metadata> pause_command(const backup_report& report, const partition_map& map) {
  if (!map.metadata.contains(durable_schema_key))
    return std::nullopt;
  auto earlier = map.metadata.find(restore_pause_key);
  auto version = earlier != map.metadata.end() ? earlier->second.version : 0;
  return map_set_metadata{restore_pause_key, {version, kommander::encode<std::uint64_t>(report.milliseconds)}};
}

failure_or<backup_report> restore_all(const wal_factory& factory, const restore_request& request) {
  if (!request.node.id || request.node.address.host.empty())
    return invalid_argument("the first node needs a name or number, and the address of its Raft port");
  auto content = read_sealed_backup(request.directory);
  if (!content)
    return content.error();
  auto log = open_log(factory);
  if (!log)
    return log.error();
  if (auto empty = check_empty(**log); !empty)
    return empty.error();
  node_directory names;
  names.add_name(request.node.id, request.node.name);
  auto self = bind_node(**log, without_disk(request.node.id), std::nullopt, names);
  if (!self)
    return self.error();
  if (auto marked = (*log)->set_metadata(node_id_key, incomplete_log_marker); !marked)
    return marked.error();
  map_restore bootstrap;
  bootstrap.bootstrap_node.id = *self;
  bootstrap.bootstrap_node.address = request.node.address;
  bootstrap.bootstrap_node.name = request.node.name;
  bootstrap.cluster = random_nonzero();
  auto& report = content->report;
  // A state machine may keep data from the old cluster only if an exported state will replace it.
  auto replaces = [](const auto& each) { return each.state && (!each.partition || each.state_bytes > 0); };
  if (std::ranges::all_of(report.partitions, replaces))
    if (auto written = add_former_cluster(**log, content->map.map().cluster); !written)
      return written.error();
  std::vector<map_command> commands;
  if (auto pause = pause_command(report, content->map.map())) {
    commands.emplace_back(*std::move(pause)); // first, so that each map of the new cluster has it
    report.warnings.emplace_back("The durable actors stay paused until you run: kommanderctl backup resume");
  }
  commands.emplace_back(bootstrap);
  for (const auto& each : commands)
    if (auto applied = content->map.apply(log_index{}, each); applied.code != status::success)
      return failure{applied.code, std::move(applied.reason)};
  for (const auto& partition : report.partitions) {
    auto end = partition.partition ? std::vector<map_command>{} : commands;
    if (auto restored = restore_partition(**log, request.directory, partition, *self, end); !restored)
      return restored.error();
  }
  if (auto written = write_identity(**log, *self, bootstrap.cluster, content->map.map()); !written)
    return written.error();
  if (auto named = write_machine_name(**log, report.machine_name); !named)
    return named.error();
  if (auto finished = (*log)->set_metadata(node_id_key, to_string(*self)); !finished)
    return finished.error();
  report.map = without_disks(content->map.map());
  return std::move(report);
}

} // namespace

failure_or<backup_report> restore_offline(const wal_factory& factory, const restore_request& request) {
  return catch_backup_errors(request.directory, [&] { return restore_all(factory, request); });
}

} // namespace kommander
