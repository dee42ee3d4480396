/// Searches files for bytes, as an auditor would.
#pragma once

#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

namespace kommander::test {

/// Returns the paths of the files below `directory` that contain `marker`, each followed by a space.
inline std::string files_with(const std::string& directory, const std::string& marker) {
  std::string found;
  for (const auto& file : std::filesystem::recursive_directory_iterator{directory}) {
    std::ostringstream content;
    if (file.is_regular_file() && content << std::ifstream{file.path()}.rdbuf()
        && content.view().find(marker) != std::string::npos)
      found += file.path().string() + " ";
  }
  return found;
}

} // namespace kommander::test
