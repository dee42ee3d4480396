/// Detects corruption that would make RocksDB's `DB::Open` hang or delete data. Free of CAF and RocksDB headers.
///
/// Manifests and log files consist of 32 KiB blocks of fragments: checksum (4), length (2), type (1), payload. If a bit
/// flip turns the type into a recyclable one, RocksDB 9.10 rereads that fragment forever. We never recycle files.
#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace kommander::detail {

/// True if any fragment has a recyclable type, which never happens in an intact file.
inline bool has_recycled_fragment(const std::filesystem::path& file) {
  constexpr std::size_t header_bytes = 7;
  std::ifstream in{file, std::ios::binary};
  for (std::string block(32768, '\0'); in.read(block.data(), std::ssize(block)).gcount() > 0;) {
    auto byte = [&](std::size_t at) { return std::size_t{static_cast<std::uint8_t>(block[at])}; };
    auto size = static_cast<std::size_t>(in.gcount());
    for (std::size_t at = 0; at + header_bytes <= size;) {
      auto length = byte(at + 4) + (byte(at + 5) << 8);
      auto type = byte(at + 6);
      if ((type >= 5 && type <= 8) || type == 11 || type == 131)
        return true;
      if (type == 0 && length == 0) // the rest of the block is unused
        break;
      at += header_bytes + length;
    }
  }
  return false;
}

/// Records the manifest's name and synced size. RocksDB mistakes a truncated manifest for a crash and deletes the files
/// it no longer lists. The record may lag, so it needs no sync. It is written twice to detect torn writes.
template <class Database>
void record_manifest_size(Database& db) {
  std::vector<std::string> names;
  std::uint64_t size = 0;
  if (!db.GetLiveFiles(names, &size, /*flush_memtable=*/false).ok())
    return;
  for (const auto& name : names)
    if (name.starts_with("/MANIFEST-")) {
      auto path = db.GetName() + "/manifest-size";
      std::ofstream file{path, std::ios::in}; // does not truncate, so it needs no space
      if (!file)
        file.open(path);
      auto line = name.substr(1) + " " + std::to_string(size) + "\n";
      file << line << line;
    }
}

/// Returns an error naming the file if the manifest is missing, truncated or has such a fragment; otherwise empty.
inline std::string find_manifest_corruption(const std::filesystem::path& directory) {
  if (!std::filesystem::exists(directory / "CURRENT"))
    for (const auto& file : std::filesystem::directory_iterator{directory})
      if (auto kind = file.path().extension();
          kind == ".sst" || kind == ".blob" || (kind == ".log" && file.path().stem().native().starts_with('0')))
        return "Corruption: the file " + (directory / "CURRENT").string() + " is missing";
  std::string name, recorded, recorded_again;
  std::uint64_t size = 0, size_again = 0;
  std::ifstream{directory / "CURRENT"} >> name;
  std::ifstream{directory / "manifest-size"} >> recorded >> size >> recorded_again >> size_again;
  if (std::error_code unknown; recorded == name && recorded_again == name && size == size_again
                               && std::filesystem::file_size(directory / name, unknown) < size)
    return "Corruption: the file " + (directory / name).string() + " is shorter than the " + std::to_string(size)
           + " bytes that were durable";
  if (!name.starts_with("MANIFEST-") || !has_recycled_fragment(directory / name))
    return {};
  return "Corruption: the file " + (directory / name).string() + " has a record with a wrong type";
}

} // namespace kommander::detail
