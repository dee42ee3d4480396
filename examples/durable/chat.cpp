/// kommander-chat: a node that hosts chat rooms, and serves their web page (README.md).
#include <kommander/service.hpp>

struct say {
  std::string author;
  std::string text;
};
KOMMANDER_FIELDS(say, author, text)

struct count_lines {};
KOMMANDER_FIELDS(count_lines)

struct get_lines {
  std::uint64_t from = 0;
};
KOMMANDER_FIELDS(get_lines, from)

struct room {
  kommander::table<std::uint64_t, say> lines; ///< Numbered from 0, without gaps.

  void on(const say& line) {
    if (line.author.empty() || line.author.size() > 100 || line.text.empty()
        || line.text.size() > 2000)
      throw kommander::rejection{"a name has 1 to 100 bytes, and a line 1 to 2,000"};
    lines.put(lines.size(), line);
  }

  std::uint64_t on(const count_lines&) const {
    return lines.size();
  }

  /// Returns up to 100 lines, which always fit into one response.
  std::vector<say> on(const get_lines& request) const {
    std::vector<say> page;
    for (const auto& [number, line] : lines.list(100, request.from))
      page.push_back(line);
    return page;
  }
};
KOMMANDER_FIELDS(room, lines)
KOMMANDER_DURABLE(room, say, count_lines, get_lines)

/// The HTTP port rejects requests from other sites, so the page must come from the node
/// itself.
void serve_page(const kommander::http_request&,
                const std::shared_ptr<kommander::http_reply>& reply) {
  constexpr const char* page =
#include "chat_page.inc" // chat.html as a string literal
    ;
  // The page shares its origin with the console. With Trusted Types, the browser never
  // turns a string into markup.
  constexpr auto* policy = "default-src 'self' 'unsafe-inline'; frame-ancestors 'none'; "
                           "require-trusted-types-for 'script'";
  reply->send(
    {200, page, "text/html; charset=utf-8", {{"Content-Security-Policy", policy}}});
}

constexpr auto* page_description = R"({
  "parameters": [{"name": "room", "in": "query", "schema": {}}],
  "responses": {"200": {"description": "The chat page."}}
})";

void run(kommander::service& app) {
  kommander::durable_options options;
  options.offer_http<room, say, count_lines, get_lines>();
  options.http_routes.push_back({.method = "GET",
                                 .path = "/chat",
                                 .permission = kommander::access_level::none,
                                 .openapi = page_description,
                                 .handle = serve_page});
  app.start_durable<room>(options);
  app.serve();
}

KOMMANDER_MAIN(run, .description = "Chat rooms. Open /chat on the HTTP port.",
               .opens_local_ports = true)
