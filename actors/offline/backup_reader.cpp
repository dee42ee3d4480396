#include "actors/offline/backup_reader.hpp"

#include <algorithm>
#include <filesystem>

#include <spdlog/fmt/fmt.h>

#include "actors/common/strings.hpp"
#include "actors/common/unowned_keys.hpp"
#include "actors/node/hosted_record.hpp"
#include "actors/raft/configuration.hpp"
#include "actors/replicated/operation_steps.hpp"

namespace kommander {

namespace {

failure inconsistent_cut(partition_id id, const std::string& reason) {
  return {status::errored, fmt::format("the backup is not usable: partition {}: {}", id.value(), reason)};
}

/// Returns why a partition will contradict the map after the remaining steps of its operation; empty if it will not.
std::string map_mismatch(const partition_map& map, const partition_info& expected, ownership owner) {
  if (const auto* operation = map.running_at(expected.id))
    for (const auto& [partition, step] : current_phase_steps(*operation)) {
      if (partition != expected.id)
        continue;
      if (auto outcome = owner.commit(change_of(step, *operation, map)); outcome.code != status::success)
        return outcome.reason;
    }
  moving_state next_operation;
  next_operation.operation = operation_id{UINT64_MAX};
  if (!owner.may_export(next_operation))
    return "its keys were moving";
  if (owner.current() != expected.current)
    return fmt::format("it has generation {}, but the partition map has {}", owner.current().value(),
                       expected.current.value());
  if (expected.routed && owner.owns() != expected.range)
    return fmt::format("it has the key hashes {}, but the partition map has {}", to_string(owner.owns()),
                       to_string(expected.range));
  return {};
}

/// Warns about key hashes that have no owner.
void warn_of_gaps(const partition_map& map, std::vector<std::string>& warnings) {
  for (const auto& gap : unowned_ranges(map))
    warnings.push_back(fmt::format("key hashes {} to {} have no partition, as in the cluster at the time of the backup",
                                   gap.first, gap.last));
}

} // namespace

backup_reader::backup_reader(std::string path, backup_manifest listed, backup_progress progress)
  : directory{std::move(path)},
    manifest{std::move(listed)},
    progress_{std::move(progress)} {}

// -- verifying files --------------------------------------------------------------------------------------------------

failure_or<done> backup_reader::trust(const std::string& path, const verified_state& found) {
  const auto* expected = manifest.find(path);
  if (expected == nullptr || *expected != found.digest)
    return damaged_file(path, "it differs from the manifest");
  verified_.insert(path);
  verified_bytes_ += expected->bytes;
  lacks_row_totals_ = lacks_row_totals_ || !found.has_row_totals;
  return done{};
}

failure_or<done> backup_reader::verify(const std::string& path) {
  if (verified_.contains(path))
    return done{};
  if (progress_) {
    std::uint64_t total = 0;
    for (const auto& [name, digest] : manifest.files)
      total += digest.bytes;
    progress_("verifying", verified_bytes_, total);
  }
  if (auto checked = check_file(path, manifest); !checked)
    return checked;
  if (path.ends_with(".state")) {
    auto state = state_file::open(path);
    auto has_totals = state ? state->value().verify() : state.error();
    if (!has_totals)
      return has_totals.error();
    lacks_row_totals_ = lacks_row_totals_ || !*has_totals;
  }
  verified_.insert(path);
  verified_bytes_ += manifest.find(path)->bytes;
  return done{};
}

failure_or<done> backup_reader::verify_all() {
  for (const auto& [name, digest] : manifest.files)
    if (auto verified = verify((std::filesystem::path{directory} / name).string()); !verified)
      return verified;
  return done{};
}

// -- cuts -------------------------------------------------------------------------------------------------------------

log_limit backup_reader::limit_of(partition_id id, std::uint64_t milliseconds) const {
  const auto* listed = manifest.find(log_file_of(directory, id));
  return {listed != nullptr ? listed->bytes : 0, milliseconds};
}

/// `initial`: the partition as it was created; id 0 for the system partition.
auto backup_reader::replay(const partition_info& initial, std::uint64_t milliseconds, bool needs_state)
  -> failure_or<replayed_partition> {
  replayed_partition found{{initial.id, {}, {}, 0, 0}, replicated_state{{}, initial}};
  auto state_path = state_file_of(directory, initial.id);
  auto log_path = log_file_of(directory, initial.id);
  if (manifest.find(log_path) == nullptr)
    return inconsistent_cut(initial.id, "it has no log file");
  if (auto verified = verify(log_path); !verified)
    return verified.error();
  if (manifest.find(state_path) != nullptr || std::filesystem::exists(state_path)) {
    auto is_intact = needs_state || manifest.find(state_path) == nullptr ? verify(state_path) : done{};
    auto state = is_intact ? state_file::open(state_path) : is_intact.error();
    if (!state)
      return state.error();
    if (!*state)
      return open_regular_file(state_path).error();
    found.end = std::move((*state)->library);
    found.info.state = found.end.index();
    found.info.state_bytes = manifest.find(state_path)->bytes - (*state)->library_bytes;
  }
  if (found.end.milliseconds() > milliseconds)
    return inconsistent_cut(initial.id, "its state is later than the backup");
  auto visit = [&](entry&& next) -> failure_or<done> {
    // An entry that an operator has removed stays removed. The decision is in a later configuration.
    if (next.kind == entry_kind::config)
      if (auto group = decode_configuration(next.payload); group && group->skipped)
        found.skipped.insert(group->skipped);
    found.end.commit(std::move(next));
    return done{};
  };
  auto size = read_log_file(log_path, found.end.index() + 1, limit_of(initial.id, milliseconds), visit);
  if (!size)
    return size.error();
  found.info.last = found.end.index();
  found.info.log_bytes = *size;
  return found;
}

/// The partition that an unfinished operation removes is not restored, so it must have nothing that the other one lacks.
failure_or<done> backup_reader::check_removed_partition(const partition_map& map, const operation_info& operation,
                                                        std::uint64_t milliseconds) {
  auto is_merged = operation.kind == operation_kind::merge && operation.phase == operation_phase::committed;
  auto is_abandoned = operation.kind == operation_kind::split && operation.phase == operation_phase::rolling_back;
  if (!is_merged && !is_abandoned)
    return done{};
  auto id = is_merged ? operation.source : operation.target;
  if (is_abandoned && manifest.find(log_file_of(directory, id)) == nullptr)
    return done{};
  auto found = replay(initial_info_of(*map.find(id)), milliseconds, /*needs_state=*/false);
  if (!found)
    return found.error();
  const auto& owner = found->end.owner();
  if (is_merged ? owner.fence() != moving_state_of(operation) : owner.serves())
    return inconsistent_cut(id, "its keys were moving");
  return done{};
}

failure_or<backup_cut> backup_reader::cut_at(std::uint64_t milliseconds, const state_filter& needs_state) {
  auto system = replay({}, milliseconds, /*needs_state=*/true);
  if (!system)
    return system.error();
  backup_cut cut{{milliseconds, {}, {system->info}, {}, manifest.machine_name, manifest.doubt}, system->end.map()};
  cut.skipped[partition_id{}] = std::move(system->skipped);
  if (!cut.map.map().version)
    return inconsistent_cut({}, "it has no partition map");
  for (const auto& operation : cut.map.map().operations)
    if (can_roll_back(operation.phase))
      cut.cancellations.emplace_back(map_cancel{operation.id});
  for (const auto& command : cut.cancellations)
    cut.map.apply(log_index{}, command);
  auto& report = cut.report;
  report.map = cut.map.map();
  for (const auto& operation : report.map.operations)
    if (auto checked = check_removed_partition(report.map, operation, milliseconds); !checked)
      return checked.error();
  for (const auto& partition : report.map.partitions) {
    if (partition.state == partition_state::removed)
      continue;
    auto found = replay(initial_info_of(partition), milliseconds, needs_state(report.map, partition));
    if (!found)
      return found.error();
    if (auto reason = map_mismatch(report.map, partition, found->end.owner()); !reason.empty())
      return inconsistent_cut(partition.id, reason);
    report.partitions.push_back(found->info);
    cut.skipped[partition.id] = std::move(found->skipped);
  }
  if (const auto& doubt = manifest.doubt)
    report.warnings.push_back(
      fmt::format("INCONSISTENT: this salvage may lack writes to {} {} from {} on, while other partitions have their "
                  "effects. Messages between actors from then until {} may be lost or repeated",
                  doubt->partitions.size() == 1 ? "partition" : "partitions",
                  join_with(doubt->partitions, ", ", [](partition_id id) { return to_string(id); }),
                  doubt->since > 1 ? backup_time_text(doubt->since) : "the beginning", backup_time_text(milliseconds)));
  if (lacks_row_totals_)
    report.warnings.emplace_back("a node of release 0.9.0 has exported rows without totals: if its store was damaged, "
                                 "rows may be missing. Take a new backup after the upgrade");
  warn_of_gaps(report.map, report.warnings);
  if (system->end.missing_up_to())
    report.warnings.emplace_back("the application's data in partition 0 are missing: no state machine exports them");
  return cut;
}

/// The steps of an operation are entries of different logs, whose clocks may be skewed. The first time of a backup is
/// known to be consistent, so the search ends there.
failure_or<backup_cut> backup_reader::cut_until(std::uint64_t milliseconds, const state_filter& needs_state) {
  auto cut = cut_at(milliseconds, needs_state);
  auto time = milliseconds;
  for (std::uint64_t step = 4; !cut && cut.error().code == status::errored && time > manifest.first_ms; step *= 2) {
    time -= std::min(step, time - manifest.first_ms);
    cut = cut_at(time, needs_state);
  }
  if (cut && time != milliseconds)
    cut->report.warnings.push_back(fmt::format("keys were moving at {}, so this is the state {} ms earlier",
                                               backup_time_text(milliseconds), milliseconds - time));
  return cut;
}

} // namespace kommander
