// Writes one member's share of a backup into its log. All members must write the same entries at the same indexes, so
// nothing here may depend on the machine or its clock. actors/node/restore_plan.hpp has the step at the first start.
//
// The log of a partition with an exported state holds the state record, the exported state in parts, and the later
// entries. A partition without one gets its whole log back. Either way, the old configurations become no-ops.
#include <algorithm>
#include <utility>

#include <sys/stat.h>

#include <spdlog/fmt/fmt.h>

#include "actors/common/disk_space.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/running_digest.hpp"
#include "actors/node/field_orders.hpp"
#include "actors/node/node_log.hpp"
#include "actors/node/restore_plan.hpp"
#include "actors/offline/backup_directory.hpp"
#include "actors/offline/pause.hpp"
#include "actors/replicated/placement_steps.hpp"
#include "actors/replicated/restored_part.hpp"
#include "kommander/encoding.hpp"

namespace kommander {

namespace {

constexpr std::size_t default_part_bytes = std::size_t{256} << 10;
constexpr std::size_t write_bytes_max = std::size_t{4} << 20;
constexpr raft_term restored_term{1};

failure backup_changed_error(partition_id id) {
  return {status::storage_failed,
          "the files of partition " + to_string(id) + " changed during the restore: check the backup and its disk"};
}

std::uint64_t divide_rounding_up(std::uint64_t dividend, std::uint64_t divisor) {
  return (dividend + divisor - 1) / divisor;
}

/// Where an exported state goes in the new log.
struct state_layout {
  log_index before;        ///< The log begins after this index.
  std::uint64_t parts = 0; ///< Entries with the state machine's data.
  std::uint64_t part_bytes = default_part_bytes;
};

state_layout layout_of(partition_id id, const state_file& state, std::uint64_t milliseconds) {
  const auto& library = state.library;
  state_layout layout;
  if (state.machine_bytes > 0 || (library.last_delivered() && !library.missing_up_to()))
    layout.parts = std::max<std::uint64_t>(divide_rounding_up(state.machine_bytes, layout.part_bytes), 1);
  if (id) {
    // Far above the old indexes, so that a reader of the old log cannot continue in the new one by mistake.
    layout.before = std::max(library.index() + 1, log_index{milliseconds * 1000});
    return layout;
  }
  // The id of an operation is the index of its entry, so the later entries of partition 0 keep their indexes.
  if (auto parts_max = std::max<std::uint64_t>(library.index().value(), 2) - 1; layout.parts > parts_max) {
    layout.part_bytes = divide_rounding_up(state.machine_bytes, parts_max);
    layout.parts = divide_rounding_up(state.machine_bytes, layout.part_bytes);
  }
  layout.before = log_index{std::max(library.index().value(), layout.parts + 1) - layout.parts};
  return layout;
}

/// Writes one partition's log in bounded batches.
class partition_restorer {
public:
  /// `on_written` receives the size of each batch.
  partition_restorer(wal& log, partition_id id, std::function<void(std::uint64_t)> on_written)
    : log_{log},
      on_written_{std::move(on_written)} {
    pending_write_.partition = id;
    pending_write_.state = hard_state{restored_term, {}};
  }

  /// Starts the log with the replicated state as its state record, followed by the state machine's data in parts.
  failure_or<done> add_state(state_file& from, const state_layout& layout) {
    last_index_ = layout.before;
    from.library.begin_restored_log(last_index_);
    pending_write_.install = snapshot_boundary{{last_index_, restored_term}, false, {}, {}};
    pending_write_.kept = state_snapshot{last_index_, from.library.encode()};
    auto end = last_index_ + layout.parts;
    for (std::uint64_t offset = 0; last_index_ < end;) {
      auto data = from.read(layout.part_bytes);
      if (!data)
        return data.error();
      auto size = data->size();
      if (size != std::min(layout.part_bytes, from.machine_bytes - offset))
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
    on_written_(std::exchange(pending_bytes_, 0));
    return written;
  }

  [[nodiscard]] log_index last_index() const noexcept {
    return last_index_;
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
  std::function<void(std::uint64_t)> on_written_;
  partition_write pending_write_;
  log_index last_index_;
  std::size_t pending_bytes_ = 0;
};

/// `end`: entries to append after those of the backup.
failure_or<done> restore_partition(partition_restorer& to, const backup_reader& backup, const backup_cut& cut,
                                   const backup_partition& from, const std::vector<map_command>& end) {
  auto time = cut.report.milliseconds;
  auto state = state_file::open(state_file_of(backup.directory, from.partition));
  if (!state)
    return state.error();
  if ((*state ? (*state)->machine_bytes : 0) != from.state_bytes)
    return backup_changed_error(from.partition);
  if (*state)
    if (auto added = to.add_state(**state, layout_of(from.partition, **state, time)); !added)
      return added;
  auto last = from.state;
  auto visit = [&](entry&& next) {
    last = next.index;
    if (cut.skipped.at(from.partition).contains(next.index)) {
      next.kind = entry_kind::noop; // the origin stays for the client's session
      next.payload = {};
    }
    return to.add(std::move(next));
  };
  auto path = log_file_of(backup.directory, from.partition);
  if (auto read = read_log_file(path, from.state + 1, backup.limit_of(from.partition, time), visit); !read)
    return read.error();
  if (last != from.last)
    return backup_changed_error(from.partition);
  // The clock of each partition must start past the cut, because others may have seen later times of it than its log has.
  hlc_timestamp past_cut{(time + 1) << hlc_timestamp::counter_bits, 0};
  if (auto added = to.add({{}, {}, past_cut, entry_kind::noop, {}, {}}); !added)
    return added;
  for (const auto& command : end)
    if (auto added = to.add({{}, {}, {}, entry_kind::control, {}, encode(command)}); !added)
      return added;
  return to.flush();
}

/// Writes the node's metadata. `map` is that of the new cluster, so the node ignores the old ones that it replays.
failure_or<done> write_node_metadata(wal& log, const restore_plan& plan, const backup_report& report) {
  const auto& map = report.map;
  hosted_record hosted;
  hosted.last_map = map.version;
  for (const auto& each : report.partitions)
    if (each.partition)
      hosted.partitions.emplace(each.partition, hosted_partition{initial_info_of(*map.find(each.partition))});
  if (auto stored = store_restore_plan(log, plan); !stored)
    return stored;
  if (auto named = write_machine_name(log, report.machine_name); !named)
    return named;
  if (auto orders = map.metadata.find(field_orders::name); orders != map.metadata.end())
    if (auto stored = log.set_metadata(field_orders::name, std::string{orders->second.content.view()}); !stored)
      return stored;
  return write_metadata(log, {{hosted_record::name, encode(hosted)},
                              {format_key, std::to_string(map.format)},
                              {machine_version_key, std::to_string(map.machine_version)},
                              {node_id_key, ""}}); // last, because it removes the `incomplete_log_marker`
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

/// Returns the commands that pause a cluster of durable actors.
std::vector<map_command> pause_commands(const backup_report& report, const restore_plan& plan,
                                        const std::vector<raft_id>& members) {
  std::vector<map_command> commands;
  if (report.map.format < pausable_format) { // the first start repeats this command, with the new ids
    auto raise_format = restore_command(plan, members, report.map.cluster);
    raise_format.format = pausable_format; // with a higher one, the upgrade would wait for an operator
    commands.emplace_back(std::move(raise_format));
  }
  commands.push_back(pause_command(report.map, report.milliseconds, report.doubt.has_value()));
  return commands;
}

std::uint64_t total_bytes(const backup_report& report) {
  std::uint64_t total = 0;
  for (const auto& each : report.partitions)
    total += each.state_bytes + each.log_bytes;
  return total;
}

bool are_on_one_disk(const std::string& one, const std::string& other) {
  struct stat x {};
  struct stat y {};
  return ::stat(one.c_str(), &x) == 0 && ::stat(other.c_str(), &y) == 0 && x.st_dev == y.st_dev;
}

/// The data are in the log until the state machine has persisted its own copy. Each copy has a tenth of overhead.
failure_or<done> check_space(wal& log, const std::string& state_directory, std::uint64_t share_bytes) {
  auto check = [&](const wal_space& disk, std::uint64_t copies) -> failure_or<done> {
    auto needed = copies * (share_bytes + share_bytes / 10);
    if (disk.disk_bytes == 0 || needed <= disk.available_bytes)
      return done{};
    return failure{
      status::disk_full,
      fmt::format("the restore needs {} MiB for {}, but only {} MiB are free: enlarge the disk, or restore "
                  "to more nodes than the replication factor",
                  (needed >> 20) + 1, disk.directory, disk.available_bytes >> 20)};
  };
  auto log_disk = log.space();
  if (are_on_one_disk(log_disk.directory, state_directory))
    return check(log_disk, 2);
  if (auto fits = check(log_disk, 1); !fits || state_directory.empty())
    return fits;
  return check(measure_disk(state_directory), 1);
}

/// Returns words that are equal on two nodes only if these restore the same entries.
std::string identify(const backup_reader& backup, const backup_report& report) {
  running_digest digest;
  digest.add(format_cluster_id(report.map.cluster));
  for (const auto& each : report.partitions) {
    const auto* state = backup.manifest.find(state_file_of({}, each.partition));
    digest.add(fmt::format("{} {} {} {};", each.partition.value(), each.state.value(), each.last.value(),
                           state != nullptr ? state->hash : ""));
  }
  return fmt::format("backup {} as of {}", digest.text().substr(0, 16), backup_time_text(report.milliseconds));
}

failure_or<restore_plan> plan_of(const restore_request& request) {
  restore_plan plan{{}, without_disk(request.node), request.members, {}};
  for (auto& member : plan.members) {
    member.id = without_disk(member.id);
    if (!member.id || member.address.host.empty())
      return invalid_argument("each member needs a name or number, and the address of its Raft port");
  }
  std::ranges::sort(plan.members);
  if (!std::ranges::contains(plan.members, plan.self, &node_info::id))
    return invalid_argument("the node is not among the initial members: add it to their list on all nodes");
  for (const auto& member : plan.members)
    if (std::ranges::count(plan.members, member.id, &node_info::id) > 1
        || std::ranges::count(plan.members, member.address, &node_info::address) > 1)
      return invalid_argument(fmt::format("two initial members have the name or the address of {}@{}: use each once",
                                          member.name, to_string(member.address)));
  return plan;
}

failure_or<backup_report> restore_all(const wal_factory& factory, const restore_request& request) {
  auto plan = plan_of(request);
  if (!plan)
    return plan.error();
  std::vector<raft_id> members;
  for (const auto& member : plan->members)
    members.push_back(member.id);
  auto is_hosted = [&](const partition_map& map, const partition_info& partition) {
    auto replicas = restored_replicas(map, partition, members);
    return replicas.empty() || std::ranges::binary_search(replicas, plan->self);
  };
  auto backup = open_backup(request.source, is_hosted);
  if (!backup)
    return backup.error();
  auto cut = backup->reader.cut_until(backup->milliseconds, is_hosted);
  if (!cut)
    return cut.error();
  auto& report = cut->report;
  plan->backup = identify(backup->reader, report);
  std::erase_if(report.partitions, [&](const backup_partition& each) {
    return each.partition && !is_hosted(report.map, *report.map.find(each.partition));
  });

  auto last_commands = cut->cancellations;
  if (has_durable_actors(report.map, report.machine_name)) {
    for (auto& command : pause_commands(report, *plan, members)) {
      if (auto applied = cut->map.apply(log_index{}, command); applied.code != status::success)
        return failure{applied.code, std::move(applied.reason)};
      last_commands.push_back(std::move(command));
    }
    report.warnings.emplace_back(paused_actors_warning);
  }
  // A preview: the real command also has the disk numbers and the cluster id.
  if (auto applied = cut->map.apply(log_index{}, restore_command(*plan, members, 0)); applied.code != status::success)
    return failure{applied.code, std::move(applied.reason)};
  report.map = cut->map.map();

  auto log = open_log(factory);
  if (!log)
    return log.error();
  if (auto empty = check_empty(**log); !empty)
    return empty.error();
  if (auto fits = check_space(**log, request.state_directory, total_bytes(report)); !fits)
    return fits.error();
  if (auto marked = (*log)->set_metadata(node_id_key, incomplete_log_marker); !marked)
    return marked.error();
  auto show_progress = [&, total = total_bytes(report), written = std::uint64_t{0}](std::uint64_t size) mutable {
    written += size;
    if (request.source.progress)
      request.source.progress("restoring", std::min(written, total), total);
  };
  for (const auto& each : report.partitions) {
    partition_restorer to{**log, each.partition, std::ref(show_progress)};
    auto end = each.partition ? std::vector<map_command>{} : last_commands;
    if (auto restored = restore_partition(to, backup->reader, *cut, each, end); !restored)
      return restored.error();
    if (!each.partition)
      plan->last = to.last_index();
  }
  if (auto written = write_node_metadata(**log, *plan, report); !written)
    return written.error();
  return std::move(report);
}

} // namespace

failure_or<backup_report> restore_offline(const wal_factory& factory, const restore_request& request) {
  return catch_backup_errors(request.source.directory, [&] { return restore_all(factory, request); });
}

} // namespace kommander
