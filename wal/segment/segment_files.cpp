#include "wal/segment/segment_files.hpp"

#include <algorithm>
#include <charconv>
#include <filesystem>

#include "wal/directory.hpp"
#include "wal/segment/segment_scan.hpp"

namespace kommander {

namespace {

using segment_format::header_bytes;

constexpr std::string_view segment_prefix = "segment-";
constexpr std::string_view segment_suffix = ".log";

/// Returns the numbers of all segment files, ascending.
std::vector<std::uint64_t> segment_files_in(const std::string& path) {
  std::vector<std::uint64_t> numbers;
  for (const auto& file : std::filesystem::directory_iterator{path}) {
    auto name = file.path().filename().string();
    if (!name.starts_with(segment_prefix) || !name.ends_with(segment_suffix))
      continue;
    std::uint64_t number = 0;
    const auto* end = name.data() + name.size() - segment_suffix.size();
    auto [rest, error] = std::from_chars(name.data() + segment_prefix.size(), end, number);
    if (error == std::errc{} && rest == end)
      numbers.push_back(number);
  }
  std::ranges::sort(numbers);
  return numbers;
}

/// Opens a file and reads its header. An invalid header yields generation 0.
failure_or<segment_ptr> open_segment(segment_disk& disk, const std::string& name) {
  auto found = std::make_shared<segment>();
  if (auto error = disk.open(name, /*is_new=*/false, found->file); error != 0)
    return disk_failure(name, "opened", error);
  found->size = std::filesystem::file_size(name);
  found->written = found->size;
  std::string begin;
  if (auto error = disk.read(*found->file, 0, header_bytes, begin); error != 0)
    return disk_failure(name, "read", error);
  if (auto header = segment_format::decode_header(begin))
    found->header = *header;
  return found;
}

/// Separates a log's segments from its unused files, and replays the segments.
class segment_loader {
public:
  segment_loader(segment_disk& disk, const std::string& path, std::uint64_t log)
    : disk_{disk},
      path_{path},
      log_id_{log} {}

  failure_or<loaded_segments> load() {
    auto files = open_files();
    if (!files)
      return files.error();
    if (auto sorted = sort(std::move(*files)); !sorted)
      return sorted.error();
    if (auto replayed = replay(); !replayed)
      return replayed.error();
    if (auto checked = check_unused_files(); !checked)
      return checked.error();
    return std::move(loaded_);
  }

private:
  failure_or<std::vector<segment_ptr>> open_files() {
    std::vector<segment_ptr> files;
    for (auto number : segment_files_in(path_)) {
      auto found = open_segment(disk_, segment_file_name(path_, number));
      if (!found)
        return found.error();
      auto& header = (*found)->header;
      if (header.generation != 0 && header.log != log_id_)
        return damage("file '" + (*found)->file->path() + "' belongs to another log");
      (*found)->salt = segment_format::segment_salt(log_id_, header.generation);
      loaded_.next_file_number = number + 1;
      files.push_back(std::move(*found));
    }
    return files;
  }

  failure_or<done> sort(std::vector<segment_ptr> files) {
    std::ranges::sort(files, {}, [](const segment_ptr& x) { return x->header.generation; });
    if (files.empty())
      return damage("all its segment files are missing");
    if (files.back()->header.generation == 0)
      return damage("file '" + files.back()->file->path() + "' at offset 0: its header is invalid");
    auto oldest = files.back()->header.oldest;
    auto expected = oldest;
    for (auto& file : files) {
      auto number = file->header.generation;
      if (number < oldest) {
        loaded_.unused.push_back(std::move(file));
        continue;
      }
      if (number != expected)
        return damage(number < expected ? "file '" + file->file->path() + "' is a copy of another one"
                                        : "segment " + std::to_string(expected)
                                            + " is missing, or its header is invalid" + invalid_files());
      ++expected;
      loaded_.segments.push_back(std::move(file));
    }
    return done{};
  }

  [[nodiscard]] std::string invalid_files() const {
    std::string names;
    for (const auto& file : loaded_.unused)
      if (file->header.generation == 0)
        names += (names.empty() ? ": file '" : ", '") + file->file->path() + "' at offset 0";
    return names;
  }

  failure_or<done> replay() {
    auto& segments = loaded_.segments;
    loaded_.next_sequence = segments.front()->header.first;
    for (std::size_t i = 0; i < segments.size(); ++i) {
      segment_scan scan{disk_, path_, *segments[i], loaded_.index, loaded_.next_sequence};
      auto scanned =
        i + 1 < segments.size() ? scan.replay_up_to(segments[i + 1]->header.first) : scan.replay_newest_segment();
      if (!scanned)
        return scanned;
    }
    return done{};
  }

  /// A segment's header is durable before its first batch, so a batch after an invalid or older header proves that the
  /// newest segment's header was lost.
  failure_or<done> check_unused_files() {
    auto number = loaded_.segments.back()->header.generation + 1;
    for (auto& file : loaded_.unused) {
      auto as_newest = *file;
      as_newest.salt = segment_format::segment_salt(log_id_, number);
      segment_scan scan{disk_, path_, as_newest, loaded_.index, loaded_.next_sequence};
      auto search_end = file->header.generation == 0 ? file->size : header_bytes + segment_format::alignment;
      auto found = scan.has_later_batch(header_bytes, search_end);
      if (!found)
        return found.error();
      if (*found)
        return damage("file '" + file->file->path() + "' at offset 0: the header of segment " + std::to_string(number)
                      + " is invalid, but its batches are intact");
    }
    return done{};
  }

  [[nodiscard]] failure damage(const std::string& what) const {
    return damaged_log(path_, what);
  }

  segment_disk& disk_;
  const std::string& path_;
  std::uint64_t log_id_;
  loaded_segments loaded_;
};

} // namespace

std::string segment_file_name(const std::string& path, std::uint64_t number) {
  return path + "/" + std::string{segment_prefix} + std::to_string(number) + std::string{segment_suffix};
}

failure_or<loaded_segments> load_segments(segment_disk& disk, const std::string& path, std::uint64_t log) {
  return segment_loader{disk, path, log}.load();
}

failure_or<done> remove_unfinished_segments(segment_disk& disk, const std::string& path) {
  for (auto number : segment_files_in(path)) {
    auto name = segment_file_name(path, number);
    auto found = open_segment(disk, name);
    if (!found)
      return found.error();
    std::string begin;
    if (auto error = disk.read(*(*found)->file, 0, (*found)->size, begin); error != 0)
      return disk_failure(name, "read", error);
    auto content =
      std::string_view{begin}.substr(std::min(begin.size(), (*found)->header.generation == 0 ? 0 : header_bytes));
    if (content.find_first_not_of('\0') != std::string_view::npos)
      return damaged_log(path, "its file 'segment-log' is missing, but file '" + name + "' has content");
    if (auto error = disk.remove(name); error != 0)
      return disk_failure(name, "removed", error);
  }
  return done{};
}

} // namespace kommander
