#include "tests/project/tidy/limits.hpp"

#include <algorithm>
#include <regex>

#include "kommander/config.hpp"

namespace tidy {

complaints check_settings_of_limits(const source_tree& tree) {
  static const std::regex quoted_default{R"(`([\w.]+)`\s=\s(\w+(?:\.\w+)?))"};
  const auto& settings = kommander::all_settings();
  complaints out;
  for (const auto& [path, text] : tree) {
    if (!path.starts_with("docs/reference/limits/"))
      continue;
    for (std::sregex_iterator i{text.begin(), text.end(), quoted_default}, end; i != end; ++i) {
      const auto name = i->str(1);
      const auto setting = std::ranges::find(settings, std::string_view{name}, &kommander::setting_info::name);
      if (setting == settings.end())
        out.push_back(path + " has " + i->str() + ", but there is no such setting");
      else if (setting->value({}) != i->str(2))
        out.push_back(path + " has " + i->str() + ", but the default is " + setting->value({}));
    }
  }
  return out;
}

} // namespace tidy
