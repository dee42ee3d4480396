/// Options of release 0.9 that have a new name, so that an old command line or configuration file gets a precise error.
#pragma once

#include <string>
#include <string_view>
#include <utility>

namespace ctl {

/// Returns the end of the error message for an old name, or an empty string for any other. `prefix` precedes the new name.
inline std::string renamed_option_error(std::string_view name, const std::string& prefix = {}) {
  constexpr std::pair<std::string_view, const char*> renamed[] = {
    {"authorities", "ca-file"},
    {"add-authority", "add-ca"},
    {"remove-old-authorities", "remove-old-cas"},
    {"authority-password-file", "ca-password-file"},
    {"right", "permission"},
  };
  for (const auto& [old_name, new_name] : renamed)
    if (name == old_name)
      return "has been renamed: use " + prefix + new_name;
  return {};
}

} // namespace ctl
