/// A backup as a stream: a tar file (POSIX ustar) of its files, so that `tar x` gives the directory.
#pragma once

#include <iosfwd>

#include "actors/offline/backup_files.hpp"

namespace kommander {

/// Appends a file under its name without the directory.
failure_or<done> write_tar_file(std::ostream& to, const std::string& path);

/// Writes the end marker, and flushes.
failure_or<done> end_tar(std::ostream& to);

/// Writes a backup's files into `directory`, and calls `on_file` with the path of each complete one. Fails if the stream
/// is truncated.
failure_or<done> extract_tar(std::istream& from, const std::string& directory,
                             const std::function<failure_or<done>(const std::string& path)>& on_file);

} // namespace kommander
