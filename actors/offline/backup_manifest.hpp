/// The file that makes a backup complete: it lists the other files, and the times to which they can be restored.
#pragma once

#include <map>
#include <string>

#include "actors/offline/backup_files.hpp"

namespace kommander {

inline constexpr const char* manifest_file_name = "manifest.json";

struct backup_manifest {
  std::uint64_t first_ms = 0; ///< Earliest restorable time.
  std::uint64_t last_ms = 0;  ///< Latest restorable time.
  std::uint64_t cluster = 0;  ///< Its random id.
  std::string machine_name;
  /// By file name. A log file may have grown since, and the digest then covers its beginning.
  std::map<std::string, file_digest> files;
  std::optional<backup_doubt> doubt;

  /// Returns the entry of the file at `path`, or null.
  [[nodiscard]] const file_digest* find(const std::string& path) const;

  void add(const std::string& path, file_digest digest);
};

std::string manifest_path(const std::string& directory);

failure_or<backup_manifest> read_manifest(const std::string& directory);

/// Replaces the manifest atomically and durably. The files that it lists must be durable already.
failure_or<done> write_manifest(const std::string& directory, const backup_manifest& manifest);

failure_or<done> sync_backup_path(const std::string& path);

/// Compares a file with its entry in the manifest.
failure_or<done> check_file(const std::string& path, const backup_manifest& manifest);

/// Returns a time such as "2027-01-04 08:30:00.250 UTC".
std::string backup_time_text(std::uint64_t milliseconds);

} // namespace kommander
