#include "actors/offline/backup_directory.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>

#include <nlohmann/json.hpp>

#include "actors/common/descriptors.hpp"
#include "actors/common/entry_line.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/running_digest.hpp"
#include "actors/node/hosted_record.hpp"
#include "actors/offline/backup_files.hpp"

namespace kommander {

namespace {

using json = nlohmann::ordered_json;

constexpr int directory_format = 1;

/// Manifest limits, sufficient for more than 100,000 partitions.
constexpr std::uint64_t manifest_bytes_max = std::uint64_t{64} << 20;
constexpr std::size_t manifest_depth_max = 8;
constexpr std::size_t manifest_values_max = 2'000'000;

failure unusable_backup_error(const std::string& reason) {
  return {status::errored, "the backup is not usable: " + reason + ". Take it again"};
}

// -- the partitions ---------------------------------------------------------------------------------------------------

struct replayed_partition {
  backup_partition info;
  replicated_state end;          ///< Replicated state at backup time.
  bool begins_operation = false; ///< True if an operation has begun after the exported state.
  bool lacks_row_totals = false; ///< True if nothing shows that the exported rows are complete.
};

/// `initial`: the partition as it was created; id 0 for the system partition.
failure_or<replayed_partition> replay_partition(const std::string& directory, const partition_info& initial,
                                                std::uint64_t milliseconds) {
  replayed_partition found{{initial.id, {}, {}, 0, 0}, replicated_state{{}, initial}};
  auto state = state_file::open(state_file_of(directory, initial.id));
  if (!state)
    return state.error();
  if (*state) {
    found.end = std::move((*state)->library);
    found.info.state = found.end.index();
    found.info.state_bytes = (*state)->machine_bytes;
    auto verified = (*state)->verify();
    if (!verified)
      return verified.error();
    found.lacks_row_totals = !*verified;
  }
  auto visit = [&](entry&& next) -> failure_or<done> {
    auto command = !initial.id && next.kind == entry_kind::control ? decode_map_command(next.payload) : std::nullopt;
    operation_id begun{command && std::holds_alternative<map_begin_operation>(*command) ? next.index.value() : 0};
    if (milliseconds != 0 && next.time.milliseconds() > milliseconds)
      return unusable_backup_error("entry " + to_string(next.index) + " of partition " + to_string(initial.id)
                                   + " is later than the backup");
    found.end.commit(std::move(next));
    found.begins_operation = found.begins_operation || found.end.map().map().find(begun) != nullptr; // unless rejected
    return done{};
  };
  auto path = log_file_of(directory, initial.id);
  if (auto read = read_log_file(path, found.end.index() + 1, visit); !read)
    return read.error();
  found.info.last = found.end.index();
  found.info.log_bytes = std::filesystem::file_size(path);
  return found;
}

/// Returns why a partition is inconsistent with the map; empty if it matches.
std::string map_mismatch(const partition_info& expected, const replicated_state& found) {
  const auto& owner = found.owner();
  if (owner.fence() || !owner.serves())
    return "its keys were moving";
  if (owner.current() != expected.current)
    return "it has generation " + to_string(owner.current()) + ", but the partition map has "
           + to_string(expected.current);
  return {};
}

/// Warns about key hashes that have no owner.
void warn_of_gaps(const partition_map& map, std::vector<std::string>& warnings) {
  std::vector<hash_range> owned;
  for (const auto& partition : map.partitions)
    if (partition.routed && partition.state != partition_state::removed)
      owned.push_back(partition.range);
  std::ranges::sort(owned);
  std::uint64_t next = 0;
  auto warn_if_gap = [&](std::uint64_t end) {
    if (next < end)
      warnings.push_back("key hashes " + std::to_string(next) + " to " + std::to_string(end - 1)
                         + " have no partition, as in the cluster at the time of the backup");
  };
  for (const auto& range : owned) {
    warn_if_gap(range.first);
    next = std::uint64_t{range.last} + 1;
  }
  warn_if_gap(std::uint64_t{key_hash_max} + 1);
}

// -- the manifest -----------------------------------------------------------------------------------------------------

std::string manifest_path(const std::string& directory) {
  return (std::filesystem::path{directory} / "manifest.json").string();
}

std::string manifest_digest(const json& content) {
  running_digest digest;
  digest.add(content.dump());
  return digest.text();
}

/// Adds the digests of a partition's files.
failure_or<done> describe_files(const std::string& directory, const backup_partition& partition, json& to) {
  for (const auto& path :
       {state_file_of(directory, partition.partition), log_file_of(directory, partition.partition)}) {
    if (!std::filesystem::exists(path) && !partition.state)
      continue;
    auto digest = digest_of(path);
    if (!digest)
      return digest.error();
    to.push_back({{"file", std::filesystem::path{path}.filename().string()},
                  {"bytes", digest->bytes},
                  {"xxh3", std::move(digest->hash)}});
  }
  return done{};
}

failure_or<json> describe(const std::string& directory, const backup_report& report) {
  auto files = json::array();
  auto partitions = json::array();
  auto members = json::array();
  for (const auto& member : report.map.roster.members)
    members.push_back({{"name", member.name}, {"address", to_string(member.address)}});
  for (const auto& partition : report.partitions) {
    partitions.push_back({{"id", partition.partition.value()},
                          {"state_index", partition.state.value()},
                          {"last_index", partition.last.value()}});
    if (auto described = describe_files(directory, partition, files); !described)
      return described.error();
  }
  return json{{"format", directory_format},
              {"time_ms", report.milliseconds},
              {"cluster", format_cluster_id(report.map.cluster)},
              {"machine", report.machine_name},
              {"members", std::move(members)},
              {"partitions", partitions},
              {"files", std::move(files)}};
}

failure_or<done> sync_backup_path(const std::string& path) {
  if (sync_path(path))
    return done{};
  std::string reason = std::strerror(errno);
  return failure{status::storage_failed, "cannot sync " + path + ": " + reason};
}

/// Syncs all files before writing the manifest, and the manifest before renaming it into place.
failure_or<done> write_manifest(const std::string& directory, const json& content) {
  for (const auto& file : content["files"])
    if (auto checked = sync_backup_path((std::filesystem::path{directory} / file["file"].get<std::string>()).string());
        !checked)
      return checked;
  auto path = manifest_path(directory);
  auto temp_path = path + ".new";
  std::ofstream out{temp_path, std::ios::binary | std::ios::trunc};
  out << json{{"digest", manifest_digest(content)}, {"backup", content}}.dump(1) << '\n';
  out.close();
  if (!out)
    return failure{status::storage_failed, "cannot write " + temp_path};
  if (auto checked = sync_backup_path(temp_path); !checked)
    return checked;
  if (std::rename(temp_path.c_str(), path.c_str()) != 0)
    return failure{status::storage_failed, "cannot rename " + temp_path + ": " + std::strerror(errno)};
  return sync_backup_path(directory);
}

/// A validated manifest.
struct manifest {
  std::uint64_t milliseconds = 0;
  std::map<std::string, file_digest> files; ///< By path.
  std::string machine_name;
};

/// True for valid backup file names. Anything else could escape the directory.
bool is_backup_file_name(const std::string& name) {
  constexpr std::string_view begin = "partition-";
  auto end = name.find_first_not_of("0123456789", begin.size());
  return name.starts_with(begin) && end != std::string::npos
         && (name.substr(end) == ".state" || name.substr(end) == ".log");
}

/// Unset: a field is missing, or has a wrong type or value.
std::optional<manifest> manifest_of(const std::string& directory, json& content) {
  if (!content["time_ms"].is_number_unsigned() || !content["files"].is_array() || !content["machine"].is_string())
    return std::nullopt;
  manifest found{content["time_ms"].get<std::uint64_t>(), {}, content["machine"].get<std::string>()};
  if (found.milliseconds > hlc_timestamp{UINT64_MAX, 0}.milliseconds())
    return std::nullopt;
  for (auto& each : content["files"]) {
    if (!each.is_object() || !each["file"].is_string() || !each["bytes"].is_number_unsigned()
        || !each["xxh3"].is_string() || !is_backup_file_name(each["file"].get<std::string>()))
      return std::nullopt;
    auto path = (std::filesystem::path{directory} / each["file"].get<std::string>()).string();
    found.files[path] = {each["bytes"].get<std::uint64_t>(), each["xxh3"].get<std::string>()};
  }
  return found;
}

failure_or<manifest> read_manifest(const std::string& directory) {
  auto path = manifest_path(directory);
  if (!std::filesystem::exists(path))
    return failure{status::storage_failed, "there is no " + path + ": the directory is no complete backup"};
  auto file = open_regular_file(path);
  if (!file)
    return file.error();
  failure damaged{status::storage_failed, path + " is damaged. Use another backup"};
  if (std::filesystem::file_size(path) > manifest_bytes_max)
    return damaged;
  std::string text{std::istreambuf_iterator<char>{*file}, {}};
  if (!is_json_within_limits(text, manifest_depth_max, manifest_values_max))
    return damaged;
  auto all = json::parse(text, nullptr, false);
  if (!all.is_object() || !all.contains("backup") || !all.contains("digest") || !all["backup"].is_object()
      || all["digest"] != manifest_digest(all["backup"]))
    return damaged;
  if (auto format = all["backup"]["format"]; format != directory_format)
    return failure{status::storage_failed, path + " has format " + format.dump().substr(0, 20)
                                             + ", but this version reads only " + std::to_string(directory_format)};
  auto found = manifest_of(directory, all["backup"]);
  return found ? failure_or<manifest>{std::move(*found)} : damaged;
}

failure_or<done> check_file(const std::string& path, const file_digest& expected) {
  std::error_code unknown;
  if (auto size = std::filesystem::file_size(path, unknown); !unknown && size != expected.bytes)
    return failure{status::storage_failed, path + " is damaged: it has " + std::to_string(size) + " bytes instead of "
                                             + std::to_string(expected.bytes) + ". Use another backup"};
  auto found = digest_of(path);
  if (!found)
    return found.error();
  if (*found != expected)
    return failure{status::storage_failed, path + " is damaged: its digest is wrong. Use another backup"};
  return done{};
}

} // namespace

failure_or<backup_content> read_backup(const std::string& directory, std::uint64_t milliseconds) {
  auto system = replay_partition(directory, {}, milliseconds);
  if (!system)
    return system.error();
  backup_content content{{milliseconds, system->end.map().map(), {system->info}, {}}, system->end.map()};
  auto& report = content.report;
  if (!report.map.version)
    return unusable_backup_error("partition 0 has no partition map");
  for (const auto& operation : report.map.operations)
    if (!is_over(operation.phase))
      return unusable_backup_error("operation " + to_string(operation.id) + " was moving keys");
  if (system->begins_operation && system->info.state)
    return unusable_backup_error("the partitions have changed in the meantime");
  auto lacks_row_totals = false;
  for (const auto& partition : report.map.partitions) {
    if (partition.state == partition_state::removed)
      continue;
    if (!std::filesystem::exists(log_file_of(directory, partition.id)))
      return unusable_backup_error("partition " + to_string(partition.id) + " was created in the meantime");
    auto found = replay_partition(directory, initial_info_of(partition), milliseconds);
    if (!found)
      return found.error();
    if (auto reason = map_mismatch(partition, found->end); !reason.empty())
      return unusable_backup_error("partition " + to_string(partition.id) + ": " + reason);
    report.partitions.push_back(found->info);
    lacks_row_totals = lacks_row_totals || found->lacks_row_totals;
  }
  if (lacks_row_totals)
    report.warnings.emplace_back("a node of release 0.9.0 has exported rows without totals: if its store was damaged, "
                                 "rows may be missing. Take a new backup after the upgrade");
  warn_of_gaps(report.map, report.warnings);
  if (system->end.missing_up_to())
    report.warnings.emplace_back("the application's data in partition 0 are missing: no state machine exports them");
  return content;
}

failure_or<backup_report> seal_backup(const std::string& directory, std::uint64_t milliseconds,
                                      const std::string& machine_name) {
  return catch_backup_errors(directory, [&]() -> failure_or<backup_report> {
    auto content = read_backup(directory, milliseconds);
    if (!content)
      return content.error();
    content->report.machine_name = machine_name;
    auto described = describe(directory, content->report);
    if (!described)
      return described.error();
    if (auto written = write_manifest(directory, *described); !written)
      return written.error();
    content->report.map = without_disks(std::move(content->report.map));
    return std::move(content->report);
  });
}

failure_or<backup_report> check_backup(const std::string& directory) {
  return catch_backup_errors(directory, [&]() -> failure_or<backup_report> {
    auto content = read_sealed_backup(directory);
    if (!content)
      return content.error();
    content->report.map = without_disks(std::move(content->report.map));
    return std::move(content->report);
  });
}

failure_or<backup_content> read_sealed_backup(const std::string& directory) {
  auto listed = read_manifest(directory);
  if (!listed)
    return listed.error();
  for (const auto& [path, expected] : listed->files)
    if (auto checked = check_file(path, expected); !checked)
      return checked.error();
  auto content = read_backup(directory, listed->milliseconds);
  if (!content)
    return content;
  content->report.machine_name = listed->machine_name;
  for (const auto& each : content->report.partitions)
    for (const auto& path : {state_file_of(directory, each.partition), log_file_of(directory, each.partition)})
      if (std::filesystem::exists(path) && !listed->files.contains(path))
        return failure{status::storage_failed, path + " is not in the manifest. Use another backup"};
  return content;
}

} // namespace kommander
