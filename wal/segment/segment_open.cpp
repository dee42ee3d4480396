// Opens the segment log: directory, marker file and format version.
#include <algorithm>
#include <charconv>
#include <filesystem>

#include <spdlog/fmt/fmt.h>

#include "actors/common/entropy.hpp"
#include "wal/directory.hpp"
#include "wal/segment/segment_wal.hpp"

namespace kommander {

namespace {

constexpr std::size_t segment_bytes_min = std::size_t{64} << 10;
constexpr std::size_t segment_bytes_max = std::size_t{1} << 30;
constexpr std::string_view marker_prefix = "kommander segment log\nformat ";
constexpr std::string_view marker_separator = "\nid ";
constexpr std::size_t hex_digits = 16;

/// Content of the marker file, `segment_log_file`.
struct log_marker {
  std::string version;
  std::uint64_t log = 0; ///< 0 if invalid.
};

std::string encode(std::uint64_t log) {
  return fmt::format("{}{}{}{:016x}\n", marker_prefix, wal_keys::format_version_value, marker_separator, log);
}

log_marker decode_marker(std::string_view text) {
  log_marker marker;
  if (!text.starts_with(marker_prefix))
    return marker;
  text.remove_prefix(marker_prefix.size());
  auto middle = text.find(marker_separator);
  marker.version = text.substr(0, std::min(middle, text.find('\n')));
  if (middle == std::string_view::npos)
    return marker;
  text.remove_prefix(middle + marker_separator.size());
  std::from_chars(text.data(), text.data() + std::min(text.size(), hex_digits), marker.log, 16);
  if (text.size() != hex_digits + 1 || encode(marker.log).substr(encode(marker.log).size() - text.size()) != text)
    marker.log = 0;
  return marker;
}

/// Writes the marker file atomically, by renaming a temporary file.
failure_or<done> write_marker(segment_disk& disk, const std::string& name, std::uint64_t log) {
  auto unfinished = name + ".new";
  std::error_code ignored;
  std::filesystem::remove(unfinished, ignored);
  file_ptr file;
  auto error = disk.open(unfinished, /*is_new=*/true, file);
  auto text = encode(log);
  iovec part{text.data(), text.size()};
  if (error == 0)
    error = disk.write(*file, {&part, 1}, 0);
  if (error == 0)
    error = disk.sync(*file);
  if (error == 0)
    error = disk.rename(unfinished, name);
  if (error != 0)
    return disk_failure(name, "written", error);
  return done{};
}

} // namespace

failure_or<std::unique_ptr<wal>> segment_log::open(const std::string& path, const segment_wal_options& options,
                                                   std::shared_ptr<segment_disk> disk) {
  try {
    if (options.segment_bytes < segment_bytes_min || options.segment_bytes > segment_bytes_max)
      return invalid_argument("segment_wal_options.segment_bytes is " + std::to_string(options.segment_bytes)
                              + "; it must be " + std::to_string(segment_bytes_min) + " to "
                              + std::to_string(segment_bytes_max));
    if (auto prepared = prepare_directory(path, "segment"); !prepared)
      return prepared.error();
    auto lock = directory_lock::acquire(path);
    if (!lock)
      return lock.error();
    std::unique_ptr<segment_log> log{new segment_log{path, std::move(*lock)}};
    if (auto opened = log->open_store(options, disk ? std::move(disk) : std::make_shared<segment_disk>()); !opened)
      return opened.error();
    if (!options.sync_writes)
      warn_sync_disabled(path);
    return std::unique_ptr<wal>{std::move(log)};
  } catch (const std::exception& error) {
    return open_failure(path, error.what());
  }
}

/// A new log's marker file is written last, so no segment can have a batch while it is missing.
failure_or<done> segment_log::open_store(const segment_wal_options& options, std::shared_ptr<segment_disk> disk) {
  auto name = path_ + "/" + segment_log_file;
  if (std::filesystem::exists(name)) {
    file_ptr file;
    std::string text;
    auto error = disk->open(name, /*is_new=*/false, file);
    if (error == 0)
      error = disk->read(*file, 0, 4096, text);
    if (error != 0)
      return disk_failure(name, "read", error);
    auto marker = decode_marker(text);
    if (!marker.version.empty() && marker.version != wal_keys::format_version_value)
      return unknown_format(path_, marker.version);
    if (marker.log == 0)
      return damaged_log(path_, "file '" + name + "' at offset 0: its content is invalid");
    store_ = std::make_unique<segment_store>(path_, marker.log, options, std::move(disk));
    auto loaded = store_->load();
    if (loaded)
      loaded = end_mark_.open(path_, {false, store_->last_batch_sequence(), store_->describe_truncation()});
    return loaded ? sync_directory(path_) : loaded; // a killed process may not have synced the marker's name
  }
  if (auto removed = remove_unfinished_segments(*disk, path_); !removed)
    return removed;
  auto id = random_nonzero();
  store_ = std::make_unique<segment_store>(path_, id, options, disk);
  if (auto created = store_->create(); !created)
    return created;
  if (auto opened = end_mark_.open(path_, {.is_new = true}); !opened)
    return opened;
  if (auto marked = write_marker(*disk, name, id); !marked)
    return marked;
  return sync_directory(path_);
}

wal_factory segment_wal(std::string path, segment_wal_options options) {
  return [path = std::move(path), options] { return segment_log::open(path, options); };
}

wal_factory wal_by_name(const std::string& name, std::string path) {
  if (name == "auto")
    return [path = std::move(path)] {
      auto present = detect_adapter(path);
      return wal_by_name(present.empty() ? "segment" : std::string{present}, path)();
    };
  if (name == "rocksdb")
    return rocksdb_wal(std::move(path));
  if (name == "sqlite")
    return sqlite_wal(std::move(path));
  if (name == "segment")
    return segment_wal(std::move(path));
  return [name]() -> failure_or<std::unique_ptr<wal>> {
    return invalid_argument("there is no log adapter '" + name + "': use auto, rocksdb, sqlite or segment");
  };
}

} // namespace kommander
