/// Finds damage at which RocksDB would never return from `DB::Open`, or would delete data. Free of CAF and of RocksDB's headers.
///
/// Its manifests and log files consist of blocks of 32 KiB with fragments: checksum (4), length (2), type (1), payload. If one flipped
/// bit gives a fragment the type of a recycled file, RocksDB 9.10 reads this fragment again without end. The library recycles no files.
#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace kommander::detail {

/// True if a fragment of the file has a type of recycled files. An intact file has none.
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

/// Stores the name and the synced size of the manifest. RocksDB takes a shortened manifest for the result of a crash, and deletes
/// the files that it no longer names. The record needs no sync, because it may lag. Its repetition reveals a torn write.
template <class Database>
void record_manifest_size(Database& db) {
  std::vector<std::string> names;
  std::uint64_t size = 0;
  if (!db.GetLiveFiles(names, &size, false).ok())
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

/// Returns the error for a manifest that is lost, shortened or has such a fragment. It names the file. Empty: there is none.
inline std::string damage_in_manifest(const std::filesystem::path& folder) {
  if (!std::filesystem::exists(folder / "CURRENT"))
    for (const auto& file : std::filesystem::directory_iterator{folder})
      if (auto kind = file.path().extension();
          kind == ".sst" || kind == ".blob" || (kind == ".log" && file.path().stem().native().starts_with('0')))
        return "Corruption: the file " + (folder / "CURRENT").string() + " is missing";
  std::string name, recorded, recorded_again;
  std::uint64_t size = 0, size_again = 0;
  std::ifstream{folder / "CURRENT"} >> name;
  std::ifstream{folder / "manifest-size"} >> recorded >> size >> recorded_again >> size_again;
  if (std::error_code unknown; recorded == name && recorded_again == name && size == size_again
                               && std::filesystem::file_size(folder / name, unknown) < size)
    return "Corruption: the file " + (folder / name).string() + " is shorter than the " + std::to_string(size)
           + " bytes that were durable";
  if (!name.starts_with("MANIFEST-") || !has_recycled_fragment(folder / name))
    return {};
  return "Corruption: the file " + (folder / name).string() + " has a record with a wrong type";
}

} // namespace kommander::detail
