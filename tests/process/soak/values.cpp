#include "tests/process/soak/values.hpp"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <stdexcept>

namespace soak {

namespace fs = std::filesystem;

value_source::value_source(const plan& run) : random_{run.seed} {
  if (run.files.empty())
    return;
  std::error_code unreadable;
  for (const auto& file : fs::recursive_directory_iterator{run.files, fs::directory_options::skip_permission_denied})
    if (file.is_regular_file(unreadable) && file.file_size(unreadable) > 0 && std::ifstream{file.path()})
      paths_.push_back(file.path());
  if (paths_.empty())
    throw std::invalid_argument{"KOMMANDER_SOAK_FILES: " + run.files + " has no readable file. Name another directory"};
  std::ranges::sort(paths_);
  std::ranges::shuffle(paths_, random_);
}

std::string value_source::next() {
  if (paths_.empty()) {
    std::vector<std::uint64_t> words(random_() % (8 * kibibyte) + 1);
    std::ranges::generate(words, std::ref(random_));
    return {reinterpret_cast<const char*>(words.data()), words.size() * sizeof words[0]};
  }
  const auto& path = paths_[taken_++ % paths_.size()];
  std::error_code gone;
  auto size = fs::file_size(path, gone);
  if (gone || size == 0)
    return path;
  std::string content(std::min<std::size_t>(size, bytes_max), '\0');
  std::ifstream{path, std::ios::binary}.read(content.data(), static_cast<std::streamsize>(content.size()));
  return content;
}

} // namespace soak
