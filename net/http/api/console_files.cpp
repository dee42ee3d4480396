#include "net/http/api/console_files.hpp"

namespace kommander::net {

namespace {

struct embedded_file {
  std::string_view name;
  std::string_view content;
};

constexpr embedded_file embedded_files[] = {
#include "console_files.inc"
};

std::string_view media_type_of(std::string_view name) noexcept {
  if (name.ends_with(".html"))
    return "text/html; charset=utf-8";
  if (name.ends_with(".css"))
    return "text/css; charset=utf-8";
  return name.ends_with(".js") ? "text/javascript; charset=utf-8" : "text/plain; charset=utf-8";
}

} // namespace

std::optional<console_file> find_console_file(std::string_view name) noexcept {
  for (const auto& file : embedded_files)
    if (file.name == name)
      return console_file{media_type_of(name), file.content};
  return std::nullopt;
}

} // namespace kommander::net
