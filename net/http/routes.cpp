#include "net/http/routes.hpp"

#include <algorithm>
#include <optional>

namespace kommander::net {

namespace {

std::vector<std::string> parts_of(std::string_view path) {
  std::vector<std::string> result;
  for (std::size_t begin = 0; begin <= path.size();) {
    auto end = std::min(path.find('/', begin), path.size());
    result.emplace_back(path.substr(begin, end - begin));
    begin = end + 1;
  }
  return result;
}

/// Returns the parts of `path` at the places {} of the pattern.
std::optional<std::vector<std::string>> match(std::string_view pattern, const std::vector<std::string>& path) {
  auto wanted = parts_of(pattern);
  if (wanted.size() != path.size())
    return std::nullopt;
  std::vector<std::string> values;
  for (std::size_t i = 0; i < path.size(); ++i)
    if (wanted[i] == "{}" && !path[i].empty())
      values.push_back(path[i]);
    else if (wanted[i] != path[i])
      return std::nullopt;
  return values;
}

} // namespace

found_route find_route(const std::string& method, const std::string& path) {
  auto parts = parts_of(path);
  std::string other;
  for (const auto& routes : {reading_routes(), changing_routes(), copying_routes()})
    for (const auto& route : routes)
      if (auto values = match(route.path, parts)) {
        if (route.method == (method == "HEAD" ? "GET" : method))
          return {&route, std::move(*values)};
        other = route.method;
      }
  if (!other.empty())
    throw bad_input(path + " needs the method " + other, 405);
  throw bad_input("there is no " + path + "; include/reference/http.md lists the paths", 404);
}

} // namespace kommander::net
