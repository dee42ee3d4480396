/// A backup as a stream: a tar file (POSIX ustar) of its files, so that `tar x` gives the directory.
#pragma once

#include <iosfwd>
#include <vector>

#include "actors/offline/backup_files.hpp"

namespace kommander {

/// Appends a file under its name without the directory.
failure_or<done> write_tar_file(std::ostream& to, const std::string& path);

/// Writes the end marker, and flushes.
failure_or<done> end_tar(std::ostream& to);

/// Scratch files that the system frees however the process ends, even after SIGKILL or a power cut. Each file is deleted
/// while it is still empty, and its path becomes a symbolic link to its open descriptor.
class unnamed_files {
public:
  unnamed_files() = default;
  unnamed_files(const unnamed_files&) = delete;
  unnamed_files& operator=(const unnamed_files&) = delete;
  ~unnamed_files();

  /// Creates an empty file, which this process can open at `path`. Raises the soft limit on descriptors as needed.
  failure_or<done> create(const std::string& path);

private:
  struct open_file {
    std::string path;
    int descriptor;
  };

  std::vector<open_file> files_;
};

/// Writes a backup's files into `directory`, and calls `on_file` with the path of each complete one. Fails if the stream
/// is truncated. With `unnamed`, only the manifest becomes an ordinary file.
failure_or<done> extract_tar(std::istream& from, const std::string& directory, unnamed_files* unnamed,
                             const std::function<failure_or<done>(const std::string& path)>& on_file);

} // namespace kommander
