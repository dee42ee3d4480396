// Serves the files in console/, which are embedded in the library.
#include "net/http/api/routes.hpp"

namespace kommander::net {

namespace {

/// The console loads only its own files and talks only to its node. Trusted Types make the browser reject any attempt
/// by a script to turn a string into markup.
constexpr const char* console_policy =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; "
  "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

constexpr std::pair<std::string_view, std::string_view> embedded_files[] = {
#include "console_files.inc"
};

const char* media_type_of(std::string_view name) noexcept {
  if (name.ends_with(".html"))
    return "text/html; charset=utf-8";
  if (name.ends_with(".css"))
    return "text/css; charset=utf-8";
  return name.ends_with(".js") ? "text/javascript; charset=utf-8" : "text/plain; charset=utf-8";
}

} // namespace

api_response show_console(const http_services&, const api_request& request) {
  auto requested = request.path.empty() ? "index.html" : request.path.front();
  for (const auto& [name, content] : embedded_files)
    if (name == requested)
      return {200, std::string{content}, media_type_of(name), {{"Content-Security-Policy", console_policy}}};
  throw http_failure{404, status::not_found, "the console has no such file: open the path / of this node"};
}

} // namespace kommander::net
