#include "actors/offline/backup_directory.hpp"

#include <algorithm>
#include <filesystem>
#include <ranges>

#include <spdlog/fmt/fmt.h>

#include "actors/common/strings.hpp"
#include "actors/offline/backup_stream.hpp"

namespace kommander {

namespace {

namespace fs = std::filesystem;

backup_interval interval_of(const std::string& directory) {
  backup_interval found{directory};
  auto manifest = read_manifest(directory);
  if (!manifest) {
    found.error = manifest.error().message;
    return found;
  }
  found.first = manifest->first_ms;
  found.last = manifest->last_ms;
  found.cluster = manifest->cluster;
  for (const auto& [name, digest] : manifest->files)
    (name.ends_with(".log") ? found.log_bytes : found.state_bytes) += digest.bytes;
  return found;
}

std::string interval_text(const backup_interval& backup) {
  if (backup.first == backup.last)
    return backup_time_text(backup.last);
  return backup_time_text(backup.first) + " to " + backup_time_text(backup.last);
}

/// Nodes that have lost all their disks begin an empty cluster, and the next backup is of that one.
failure_or<done> check_single_cluster(const std::vector<backup_interval>& all, std::uint64_t until) {
  std::map<std::uint64_t, backup_interval> newest_by_cluster;
  for (const auto& backup : all)
    if (backup.error.empty() && (until == 0 || (backup.first <= until && until <= backup.last)))
      newest_by_cluster.insert_or_assign(backup.cluster, backup);
  if (newest_by_cluster.size() <= 1)
    return done{};
  auto describe = [](const auto& each) {
    return fmt::format("{} ({})", each.second.directory, interval_text(each.second));
  };
  return invalid_argument("the backups belong to different clusters, as after a restore or the loss of all disks. Name "
                          "the directory of the right one. The newest of each: "
                          + join_with(newest_by_cluster, "; ", describe));
}

/// Prefers the newest backup, which has the fewest entries to replay.
failure_or<backup_interval> choose_backup(const std::string& directory, std::uint64_t until) {
  auto all = list_backups(directory);
  if (!all)
    return all.error();
  if (auto single = check_single_cluster(*all, until); !single)
    return single.error();
  for (const auto& backup : *all | std::views::reverse)
    if (backup.error.empty() && backup.first <= until && until <= backup.last)
      return backup;
  // An unreadable backup may be the right one, so an older one must not take its place unnoticed.
  for (const auto& backup : *all)
    if (!backup.error.empty())
      return failure{status::storage_failed, backup.error};
  if (until == 0)
    return all->back();
  return invalid_argument(fmt::format("no backup covers {}. Choose one of these times: {}", backup_time_text(until),
                                      join_with(*all, "; ", interval_text)));
}

/// Extracts a stream, and returns its verified states by path.
failure_or<std::map<std::string, verified_state>> extract_backup(const backup_source& source,
                                                                 const state_filter& needs_state,
                                                                 unnamed_files* unnamed) {
  std::map<std::string, verified_state> states;
  std::optional<partition_map> map; // kommanderctl sends partition 0 first
  std::uint64_t total = 0;
  auto on_file = [&](const std::string& path) -> failure_or<done> {
    total += fs::file_size(path);
    if (source.progress)
      source.progress("reading", total, 0);
    if (!path.ends_with(".state"))
      return done{};
    auto verified = verify_state_file(path);
    if (!verified)
      return verified.error();
    auto id = *partition_of_file(fs::path{path}.filename().string());
    if (!id)
      map = state_file::open(path).value()->library.map().map();
    else if (const auto* partition = map ? map->find(id) : nullptr;
             partition != nullptr && !needs_state(*map, *partition))
      fs::resize_file(path, verified->library_bytes);
    states.emplace(path, std::move(*verified));
    return done{};
  };
  if (auto extracted = extract_tar(*source.stream, source.directory, unnamed, on_file); !extracted)
    return extracted.error();
  return states;
}

} // namespace

failure_or<std::vector<backup_interval>> list_backups(const std::string& directory) {
  return catch_backup_errors(directory, [&]() -> failure_or<std::vector<backup_interval>> {
    std::vector<backup_interval> all;
    if (fs::exists(manifest_path(directory)))
      return std::vector{interval_of(directory)};
    if (fs::is_directory(directory))
      for (const auto& child : fs::directory_iterator{directory})
        if (std::error_code ignored; child.is_directory(ignored) && fs::exists(manifest_path(child.path()), ignored))
          all.push_back(interval_of(child.path().string()));
    if (all.empty())
      return read_manifest(directory).error();
    std::ranges::sort(all, {}, [](const backup_interval& x) { return std::tie(x.last, x.first, x.directory); });
    return all;
  });
}

failure_or<opened_backup> open_backup(const backup_source& source, const state_filter& needs_state,
                                      unnamed_files* unnamed) {
  std::map<std::string, verified_state> states;
  if (source.stream != nullptr) {
    auto extracted = extract_backup(source, needs_state, unnamed);
    if (!extracted)
      return extracted.error();
    states = std::move(*extracted);
  }
  auto chosen = choose_backup(source.directory, source.until);
  if (!chosen)
    return chosen.error();
  auto manifest = read_manifest(chosen->directory);
  if (!manifest)
    return manifest.error();
  opened_backup opened{{chosen->directory, std::move(*manifest), source.progress},
                       source.until != 0 ? source.until : chosen->last};
  for (const auto& [path, state] : states)
    if (auto trusted = opened.reader.trust(path, state); !trusted)
      return trusted.error();
  return opened;
}

failure_or<backup_report> check_backup(const backup_source& source) {
  return catch_backup_errors(source.directory, [&]() -> failure_or<backup_report> {
    unnamed_files unnamed; // a stream is often the only plain form of an encrypted backup
    auto backup = open_backup(source, no_state, &unnamed);
    if (!backup)
      return backup.error();
    if (auto verified = backup->reader.verify_all(); !verified)
      return verified.error();
    auto cut = backup->reader.cut_until(backup->milliseconds, no_state);
    if (!cut)
      return cut.error();
    cut->report.map = without_disks(std::move(cut->report.map));
    return std::move(cut->report);
  });
}

} // namespace kommander
