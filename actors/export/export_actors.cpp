// An export replays a backup into a temporary store, and then reads that once. All partitions must be there at the same time,
// because the receipt of a message is with its receiver.
#include <spdlog/fmt/fmt.h>

#include "actors/common/restore_pause.hpp"
#include "actors/common/strings.hpp"
#include "actors/export/table_writer.hpp"
#include "actors/offline/backup_directory.hpp"

namespace kommander {

namespace {

durable::schema schema_in(const backup_report& report) {
  auto stored = report.map.metadata.find(durable_schema_key);
  if (stored == report.map.metadata.end())
    throw invalid_argument(fmt::format("the backup is of the state machine \"{}\", and has no schema: an export needs "
                                       "durable actors. If they are from Kommander 0.9, restore the backup, start the "
                                       "application on it, and take a new one",
                                       report.machine_name));
  return durable::value_or_throw(decode<durable::catalog>(stored->second.content)).known;
}

backup_report export_cut(const export_request& request, export_sink& sink) {
  auto all_states = [](const partition_map&, const partition_info&) { return true; };
  auto backup = durable::value_or_throw(open_backup(request.source, all_states));
  auto cut = durable::value_or_throw(backup.reader.cut_until(backup.milliseconds, all_states));
  auto known = schema_in(cut.report);
  durable::replayed_backup rows{request, backup.reader, cut};
  durable::table_writer tables{std::move(known), rows, sink};
  rows.scan([&](const row& each) { tables.add(each); });
  if (cut.report.doubt && rows.aborted_intents() > 0)
    cut.report.warnings.push_back(
      fmt::format("{} actors lack their part of a transaction whose commit this salvage may have lost. A restore lists "
                  "these as dead letters",
                  rows.aborted_intents()));
  auto flaws = tables.flaws();
  if (!flaws.empty() && !request.force)
    throw failure{
      status::schema_conflict,
      fmt::format("no export, because a report on it could be wrong: {}. To accept that, force it (--force)",
                  join_with(flaws, "; "))};
  std::ranges::move(flaws, std::back_inserter(cut.report.warnings));
  tables.finish(cut.report);
  cut.report.map = without_disks(std::move(cut.report.map));
  return std::move(cut.report);
}

} // namespace

failure_or<backup_report> export_actors(const export_request& request, export_sink& sink) {
  try {
    return export_cut(request, sink);
  } catch (const failure& error) {
    return error;
  } catch (const row_storage::resource_exhausted& error) {
    return failure{status::disk_full, fmt::format("the export cannot write to {}: {}. Use a larger disk",
                                                  request.scratch_directory, error.what())};
  } catch (const std::exception& error) {
    return failure{status::storage_failed,
                   fmt::format("the backup in {} cannot be exported: {}", request.source.directory, error.what())};
  }
}

} // namespace kommander
