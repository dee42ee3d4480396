// Copies a stopped node's log to another backend or directory.
//
// The node id is written last. Until then it is a placeholder that no node accepts, so a partial copy never starts.
#include <algorithm>
#include <string>
#include <vector>

#include "actors/common/log_metadata.hpp"
#include "actors/coordinator/members/member_actor.hpp"
#include "actors/node/broken_imports.hpp"
#include "actors/node/field_orders.hpp"
#include "actors/node/log_guard.hpp"
#include "actors/node/node_identity.hpp"
#include "actors/node/node_log.hpp"
#include "actors/node/restore_plan.hpp"
#include "kommander/raft.hpp"

namespace kommander {

namespace {

constexpr std::size_t copy_batch_bytes_max = std::size_t{4} << 20;

/// All metadata keys except the node id. A log cannot enumerate its keys.
failure_or<std::vector<std::string>> metadata_keys(wal& log) {
  std::vector<std::string> keys{format_key,          cluster_name_key, cluster_key,      former_clusters_key,
                                initial_members_key, starts_key,       known_starts_key, hosted_record::name,
                                left_cluster_key,    recoveries_key,   node_name_key,    read_only_key,
                                machine_version_key, machine_name_key, restart_key,      restore_plan::name};
  auto recoveries = read_decimal(log, recoveries_key, 0);
  if (!recoveries)
    return recoveries.error();
  for (std::uint32_t i = 1; i <= *recoveries; ++i)
    keys.push_back(recovery_report_key(i));
  keys.insert(keys.end(),
              {start_location_key, trust_used_key, superseded_key, broken_imports::name, field_orders::name});
  return keys;
}

/// Returns the partitions with content. A damaged one is an error.
failure_or<std::vector<std::pair<partition_id, recovered_partition>>> load_partitions(wal& log) {
  auto hosted = load_hosted_record(log);
  if (!hosted)
    return hosted.error();
  std::vector<partition_id> ids{system_partition};
  for (const auto& [id, ignored] : hosted->partitions)
    ids.push_back(id);
  std::vector<std::pair<partition_id, recovered_partition>> partitions;
  for (auto id : ids) {
    auto found = log.recover(id);
    if (!found)
      return found.error();
    if (!found->damage.empty())
      return failure{status::storage_failed, found->damage
                                               + ". A damaged log is not copied: start the node with it, and "
                                                 "let the other members repair it"};
    partitions.emplace_back(id, std::move(*found));
  }
  return partitions;
}

/// Returns the configuration in effect at the compaction boundary. Null: the initial one.
const entry* compacted_configuration(const recovered_partition& found) {
  return found.configs.empty() || found.configs.front().index > found.boundary.index ? nullptr : &found.configs.front();
}

/// Passes all entries in batches to `visit`, which returns an error or `done`.
template <class F>
failure_or<done> for_each_entry_batch(wal& log, partition_id id, const recovered_partition& found, F visit) {
  for (auto next = found.boundary.index + 1; next <= found.last;) {
    auto entries = log.read(id, next, found.last, copy_batch_bytes_max);
    if (!entries)
      return entries.error();
    next = entries->back().index + 1;
    if (auto visited = visit(std::move(*entries)); !visited)
      return visited;
  }
  return done{};
}

failure_or<done> copy_partition(wal& from, wal& to, partition_id id, const recovered_partition& found) {
  partition_write begin;
  begin.partition = id;
  if (found.state != hard_state{})
    begin.state = found.state;
  begin.kept = found.kept;
  if (found.boundary.index) {
    begin.install = snapshot_boundary{found.boundary, false, {}, {}};
    if (const auto* configuration = compacted_configuration(found)) {
      begin.install->configuration_index = configuration->index;
      begin.install->configuration = configuration->payload;
    }
  }
  if (auto written = to.write({&begin, 1}); !written)
    return written;
  auto copied = for_each_entry_batch(from, id, found, [&](std::vector<entry> entries) {
    partition_write next;
    next.partition = id;
    next.entries = std::move(entries);
    return to.write({&next, 1});
  });
  if (!copied || found.commit <= found.boundary.index)
    return copied;
  partition_write end;
  end.partition = id;
  end.commit = found.commit;
  return to.write({&end, 1});
}

/// True if both have the same content. An entry that is compacted away keeps only its index and payload.
bool is_equal(const recovered_partition& x, const recovered_partition& y) {
  auto same_config = [&](const entry& a, const entry& b) {
    return a == b || (a.index <= x.boundary.index && a.index == b.index && a.payload == b.payload);
  };
  return x.state == y.state && x.boundary == y.boundary && x.last == y.last && x.terms == y.terms
         && x.commit == y.commit && x.kept == y.kept && y.damage.empty()
         && std::ranges::equal(x.configs, y.configs, same_config);
}

failure_or<done> compare_partition(wal& from, wal& to, partition_id id, const recovered_partition& found) {
  failure differs{status::storage_failed, "the copy of partition " + to_string(id)
                                            + " differs from the original: delete the copy, and check its disk"};
  auto copy = to.recover(id);
  if (!copy)
    return copy.error();
  if (!is_equal(found, *copy))
    return differs;
  return for_each_entry_batch(from, id, found, [&](const std::vector<entry>& entries) -> failure_or<done> {
    auto copied = to.read(id, entries.front().index, entries.back().index, SIZE_MAX);
    if (!copied)
      return copied.error();
    return *copied == entries ? failure_or<done>{done{}} : differs;
  });
}

/// Calls `use` with each metadata key and value, except the node id.
template <class F>
failure_or<done> for_each_metadata(wal& from, F use) {
  auto keys = metadata_keys(from);
  if (!keys)
    return keys.error();
  for (const auto& key : *keys) {
    auto value = from.get_metadata(key);
    if (!value)
      return value.error();
    if (auto used = use(key, *value); !used)
      return used;
  }
  return done{};
}

failure_or<std::unique_ptr<wal>> open_empty_log(const wal_factory& factory) {
  auto log = open_log(factory);
  if (!log)
    return log;
  auto owner = (*log)->get_metadata(node_id_key);
  if (!owner)
    return owner.error();
  if (*owner == incomplete_log_marker)
    return invalid_argument("the target has an incomplete copy: delete it, and copy again");
  if (!owner->empty())
    return invalid_argument("the target already has the log of node " + *owner + ": choose an empty directory");
  return log;
}

failure_or<done> retire(wal& original) {
  auto mark = original.get_metadata(superseded_key);
  if (!mark)
    return mark.error();
  return mark->empty() ? original.set_metadata(superseded_key, copied_mark) : done{};
}

} // namespace

failure_or<copy_report> copy_offline(const wal_factory& from, const wal_factory& to, original_log afterwards) {
  auto original = open_log(from);
  if (!original)
    return original.error();
  auto owner = (*original)->get_metadata(node_id_key);
  if (!owner)
    return owner.error();
  auto restore = load_restore_plan(**original);
  if (!restore)
    return restore.error();
  auto awaits_first_start = *restore && owner->empty();
  if (auto ids = parse_node_list(*owner); !awaits_first_start && (!ids || ids->size() != 1))
    return invalid_argument("the log has never been used by a node, so there is nothing to copy");
  if (auto loss = (*original)->loss(); !loss.evidence.empty())
    return failure{status::storage_failed,
                   loss.evidence + ". A copy would hide this loss: start the node with this log first"};
  auto partitions = load_partitions(**original);
  if (!partitions)
    return partitions.error();
  auto copy = open_empty_log(to);
  if (!copy)
    return copy.error();
  if (auto marked = (*copy)->set_metadata(node_id_key, incomplete_log_marker); !marked)
    return marked.error();
  auto store = [&](const std::string& key, const std::string& value) {
    return value.empty() ? failure_or<done>{done{}} : (*copy)->set_metadata(key, value);
  };
  if (auto stored = for_each_metadata(**original, store); !stored)
    return stored.error();
  copy_report report;
  for (const auto& [id, found] : *partitions) {
    if (auto copied = copy_partition(**original, **copy, id, found); !copied)
      return copied.error();
    ++report.partitions;
    report.entries += distance(found.boundary.index, found.last);
  }
  copy->reset();
  copy = open_log(to);
  if (!copy)
    return copy.error();
  auto compare = [&](const std::string& key, const std::string& value) -> failure_or<done> {
    auto copied = (*copy)->get_metadata(key);
    if (!copied)
      return copied.error();
    return *copied == value ? failure_or<done>{done{}}
                            : failure{status::storage_failed, "the copy of the value '" + key + "' differs"};
  };
  if (auto compared = for_each_metadata(**original, compare); !compared)
    return compared.error();
  for (const auto& [id, found] : *partitions)
    if (auto compared = compare_partition(**original, **copy, id, found); !compared)
      return compared.error();
  if (auto finished = (*copy)->set_metadata(node_id_key, *owner); !finished)
    return finished.error();
  if (auto retired = afterwards == original_log::retire ? retire(**original) : done{}; !retired)
    return failure{retired.error().code, "the copy is complete, but the original cannot be marked as replaced: "
                                           + retired.error().message + ". Use the copy, and delete the original"};
  return report;
}

} // namespace kommander
