#include "actors/offline/backup_manifest.hpp"

#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <iterator>

#include <nlohmann/json.hpp>
#include <spdlog/fmt/chrono.h>
#include <spdlog/fmt/fmt.h>

#include "actors/common/descriptors.hpp"
#include "actors/common/entry_line.hpp"
#include "actors/common/log_metadata.hpp"
#include "actors/common/running_digest.hpp"

namespace kommander {

namespace {

using json = nlohmann::ordered_json;

constexpr int directory_format = 1;

/// Release 0.10 rejects this format. It would restore an inconsistent backup without a warning.
constexpr int inconsistent_format = 2;

/// Manifest limits, sufficient for more than 100,000 partitions.
constexpr std::uint64_t manifest_bytes_max = std::uint64_t{64} << 20;
constexpr std::size_t manifest_depth_max = 8;
constexpr std::size_t manifest_values_max = 2'000'000;

std::string manifest_digest(const json& content) {
  running_digest digest;
  digest.add(content.dump());
  return digest.text();
}

/// Unset: a field is missing, or has a wrong type or value.
std::optional<backup_manifest> manifest_of(json& content) {
  if (!content.contains("first_time_ms")) // release 0.10
    content["first_time_ms"] = json(content["time_ms"]);
  if (!content["time_ms"].is_number_unsigned() || !content["first_time_ms"].is_number_unsigned()
      || !content["files"].is_array() || !content["machine"].is_string())
    return std::nullopt;
  backup_manifest found;
  found.first_ms = content["first_time_ms"].get<std::uint64_t>();
  found.last_ms = content["time_ms"].get<std::uint64_t>();
  found.machine_name = content["machine"].get<std::string>();
  auto cluster = content["cluster"].is_string() ? content["cluster"].get<std::string>() : std::string{};
  std::from_chars(cluster.data(), cluster.data() + cluster.size(), found.cluster, 16);
  if (found.last_ms > hlc_timestamp::milliseconds_max || found.first_ms > found.last_ms)
    return std::nullopt;
  for (auto& each : content["files"]) {
    if (!each.is_object() || !each["file"].is_string() || !each["bytes"].is_number_unsigned()
        || !each["xxh3"].is_string() || !partition_of_file(each["file"].get<std::string>()))
      return std::nullopt;
    found.files[each["file"].get<std::string>()] = {each["bytes"].get<std::uint64_t>(),
                                                    each["xxh3"].get<std::string>()};
  }
  if (content["format"] != inconsistent_format)
    return found;
  if (!content["in_doubt_since_ms"].is_number_unsigned() || !content["in_doubt_partitions"].is_array())
    return std::nullopt;
  found.doubt = backup_doubt{content["in_doubt_since_ms"].get<std::uint64_t>(), {}};
  for (const auto& id : content["in_doubt_partitions"])
    found.doubt->partitions.emplace_back(id.get<std::uint64_t>());
  return found.doubt->since <= found.last_ms ? std::optional{found} : std::nullopt;
}

json describe(const backup_manifest& manifest) {
  auto files = json::array();
  for (const auto& [name, digest] : manifest.files)
    files.push_back({{"file", name}, {"bytes", digest.bytes}, {"xxh3", digest.hash}});
  json content{{"format", manifest.doubt ? inconsistent_format : directory_format},
               {"first_time_ms", manifest.first_ms},
               {"time_ms", manifest.last_ms},
               {"cluster", format_cluster_id(manifest.cluster)},
               {"machine", manifest.machine_name},
               {"files", std::move(files)}};
  if (manifest.doubt) {
    content["in_doubt_since_ms"] = manifest.doubt->since;
    auto& partitions = content["in_doubt_partitions"] = json::array();
    for (auto id : manifest.doubt->partitions)
      partitions.push_back(id.value());
  }
  return content;
}

} // namespace

const file_digest* backup_manifest::find(const std::string& path) const {
  auto found = files.find(std::filesystem::path{path}.filename().string());
  return found != files.end() ? &found->second : nullptr;
}

void backup_manifest::add(const std::string& path, file_digest digest) {
  files[std::filesystem::path{path}.filename().string()] = std::move(digest);
}

std::string manifest_path(const std::string& directory) {
  return (std::filesystem::path{directory} / manifest_file_name).string();
}

failure_or<backup_manifest> read_manifest(const std::string& directory) {
  auto path = manifest_path(directory);
  if (std::filesystem::is_regular_file(directory))
    return invalid_argument(directory + " is a file, not a directory. To read a tar file, name - and pipe it in");
  if (!std::filesystem::exists(path))
    return failure{status::storage_failed, "there is no " + path + ": the directory does not hold a complete backup"};
  auto file = open_regular_file(path);
  if (!file)
    return file.error();
  failure damaged{status::storage_failed, path + " is damaged. Use another backup"};
  if (std::filesystem::file_size(path) > manifest_bytes_max)
    return damaged;
  std::string text{std::istreambuf_iterator<char>{*file}, {}};
  if (!is_json_within_limits(text, manifest_depth_max, manifest_values_max))
    return damaged;
  auto all = json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!all.is_object() || !all.contains("backup") || !all.contains("digest") || !all["backup"].is_object()
      || all["digest"] != manifest_digest(all["backup"]))
    return damaged;
  if (auto format = all["backup"]["format"]; format != directory_format && format != inconsistent_format)
    return failure{status::storage_failed, path + " has format " + format.dump().substr(0, 20)
                                             + ", but this version reads only up to "
                                             + std::to_string(inconsistent_format)};
  auto found = manifest_of(all["backup"]);
  return found ? failure_or<backup_manifest>{std::move(*found)} : damaged;
}

failure_or<done> sync_backup_path(const std::string& path) {
  if (sync_path(path))
    return done{};
  std::string reason = std::strerror(errno);
  return failure{status::storage_failed, "cannot sync " + path + ": " + reason};
}

failure_or<done> write_manifest(const std::string& directory, const backup_manifest& manifest) {
  auto content = describe(manifest);
  auto path = manifest_path(directory);
  auto temp_path = path + ".new";
  std::ofstream out{temp_path, std::ios::binary | std::ios::trunc};
  out << json{{"digest", manifest_digest(content)}, {"backup", content}}.dump(1) << '\n';
  out.close();
  if (!out)
    return failure{status::storage_failed, "cannot write " + temp_path + ": " + std::strerror(errno)};
  // The directory first, or a crash could leave a manifest that lists a new file without that file.
  for (const auto& each : {temp_path, directory})
    if (auto synced = sync_backup_path(each); !synced)
      return synced;
  if (std::rename(temp_path.c_str(), path.c_str()) != 0)
    return failure{status::storage_failed, "cannot rename " + temp_path + ": " + std::strerror(errno)};
  return sync_backup_path(directory);
}

failure_or<done> check_file(const std::string& path, const backup_manifest& manifest) {
  const auto* expected = manifest.find(path);
  if (expected == nullptr)
    return failure{status::storage_failed, path + " is not in the manifest. Use another backup"};
  std::error_code unknown;
  auto size = std::filesystem::file_size(path, unknown);
  auto may_grow = path.ends_with(".log");
  if (!unknown && (may_grow ? size < expected->bytes : size != expected->bytes))
    return damaged_file(path, fmt::format("it has {} bytes instead of {}", size, expected->bytes));
  auto found = digest_of(path, expected->bytes);
  if (!found)
    return found.error();
  if (*found != *expected)
    return damaged_file(path, "its digest is wrong");
  return done{};
}

std::string backup_time_text(std::uint64_t milliseconds) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S}.{:03} UTC", fmt::gmtime(static_cast<std::time_t>(milliseconds / 1000)),
                     milliseconds % 1000);
}

} // namespace kommander
