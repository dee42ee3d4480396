/// What the commands that read a backup share.
#pragma once

#include "backup_copier.hpp"

#include <spdlog/fmt/fmt.h>

#include <cstring>
#include <filesystem>
#include <iostream>

#include <unistd.h>

namespace ctl {

inline bool is_pipe(const options& opts) {
  return opts.directory == "-";
}

/// A private directory for temporary files. Its name is `prefix` with a random suffix.
class scratch_directory {
public:
  explicit scratch_directory(const std::filesystem::path& parent, const std::string& prefix = "kommander-backup")
    : path_{(parent / (prefix + "-XXXXXX")).string()} {
    if (::mkdtemp(path_.data()) == nullptr)
      throw rejection(fmt::format("cannot create a directory in {}: {}", parent.string(), std::strerror(errno)));
  }

  scratch_directory(const scratch_directory&) = delete;

  ~scratch_directory() {
    std::error_code ignored;
    std::filesystem::remove_all(path_, ignored);
  }

  [[nodiscard]] const std::string& path() const noexcept {
    return path_;
  }

private:
  std::string path_;
};

/// The backup that `check`, `restore` or `export` reads.
class backup_input {
public:
  backup_input(const options& opts, const std::filesystem::path& scratch_parent) : source{opts.directory, opts.until} {
    source.progress = show_in(status_line);
    if (!is_pipe(opts))
      return;
    if (::isatty(STDIN_FILENO) == 1)
      throw wrong_usage("- reads a backup from standard input, but that is a terminal: pipe the backup into it");
    source.directory = scratch_.emplace(scratch_parent).path();
    source.stream = &std::cin;
  }

  progress status_line;
  kommander::backup_source source;

private:
  std::optional<scratch_directory> scratch_;
};

} // namespace ctl
