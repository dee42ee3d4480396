/// Chapter 13: the backend of a blog, with cpp-httplib in front of the actors of
/// blog.hpp.
#include "blog.hpp"

#include <kommander/http.hpp>
#include <kommander/service.hpp>

#include <httplib.h>

#include <iostream>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <thread>
#include <type_traits>

using namespace blog;
using httplib::Request;
using httplib::Response;
using kommander::durable_client;
using kommander::failure_or;

struct feed_page {
  std::vector<summary> articles = {};
  std::map<std::string, std::string> authors = {}; ///< Display names, by author.
  std::optional<std::string> next = {};
};
KOMMANDER_FIELDS(feed_page, articles, authors, next)

auto condition_of(const Request& request) {
  if (request.has_param("tag"))
    return by_tag(request.get_param_value("tag"));
  if (request.has_param("author"))
    return by_author(request.get_param_value("author"));
  return by_date();
}

failure_or<feed_page> load_feed(const durable_client& actors, const Request& request) {
  kommander::page_options options{.limit = 2, .reverse = true}; // small, to show paging
  options.after = request.get_param_value("after");
  auto found = actors.find(condition_of(request), get_summary{}, options).get();
  if (!found)
    return found.error();

  feed_page page{.next = found->next};
  std::set<std::string> authors;
  for (const auto& [name, result] : found->actors) {
    if (!result)
      continue; // one suspended article should not take the feed down
    page.articles.push_back(*result);
    authors.insert(result->author);
  }

  auto profiles =
    actors.read_all<profile>({authors.begin(), authors.end()}, get_name{}).get();
  if (!profiles)
    return profiles.error();
  for (const auto& [name, result] : *profiles)
    page.authors[name] = result ? *result : name;
  return page;
}

/// Sends a message to the actor that the path names. The body has the fields of the
/// message.
template <class Actor, class Message>
failure_or<kommander::done> send_body(const durable_client& actors,
                                      const Request& request) {
  auto action = request.get_header_value("Idempotency-Key");
  if (action.empty())
    return kommander::invalid_argument("a write needs the header Idempotency-Key");
  auto user = request.get_header_value("X-Forwarded-User");
  kommander::idempotency_key key{user + "\n" + action}; // no header has a line break
  auto message = kommander::decode_json<Message>(request.body);
  if (!message)
    return message.error();
  return kommander::call(actors.actor<Actor>(request.matches.str(1), key), *message);
}

template <class Value>
void respond(Response& response, const failure_or<Value>& result) {
  if (!result) {
    auto error = result.error();
    if (error.code != kommander::status::rejected
        && error.code != kommander::status::invalid_argument) {
      std::clog << error.message << '\n'; // it may quote an exception
      error.message = "see the server's log";
    }
    auto problem = kommander::http_error(error);
    response.status = problem.status;
    response.set_content(problem.body, problem.type.c_str());
    response.headers.insert(problem.headers.begin(), problem.headers.end());
  } else if constexpr (std::is_same_v<Value, kommander::done>) {
    response.status = 204; // the handler returns nothing
  } else {
    response.set_content(kommander::encode_json(*result) + "\n", "application/json");
  }
}

void add_routes(httplib::Server& server, const durable_client& actors) {
  server.Get("/articles", [actors](const Request& request, Response& response) {
    auto page = load_feed(actors, request);
    respond(response, page);
  });
  server.Post("/articles/([^/]+)", [actors](const Request& request, Response& response) {
    respond(response, send_body<article, publish>(actors, request));
  });
  server.Post("/authors/([^/]+)", [actors](const Request& request, Response& response) {
    respond(response, send_body<profile, set_name>(actors, request));
  });
}

void allow_origin(httplib::Server& server, const std::string& origin) {
  // Errors need these headers too, or the browser hides them from the front end.
  server.set_default_headers({
    {"Access-Control-Allow-Origin", origin},
    {"Access-Control-Expose-Headers", "Retry-After"},
  });
  server.Options(".*", [](const Request&, Response& response) {
    response.status = 204;
    response.set_header("Access-Control-Allow-Methods", "GET, POST");
    response.set_header("Access-Control-Allow-Headers", "Content-Type, Idempotency-Key");
  });
}

void run(kommander::service& app) {
  httplib::Server server;
  server.set_payload_max_length(64 * 1024);
  server.set_keep_alive_timeout(1); // in seconds; an idle connection delays the shutdown
  allow_origin(server, app.option("origin"));

  // Bind first, so that the port accepts connections by the time the node reports ready.
  auto address = kommander::or_throw(kommander::parse_endpoint(app.option("api")));
  if (!server.bind_to_port(address.host, address.port))
    throw std::runtime_error{"cannot listen at " + app.option("api") + ": change --api"};
  add_routes(server, app.start_durable<article, profile>());

  std::jthread listener{[&](std::stop_token end) {
    std::stop_callback on_end{end, [&] { server.stop(); }};
    server.listen_after_bind();
  }};
  while (!server.is_running()) // an earlier `stop` would be ignored
    std::this_thread::yield();
  app.serve();
}

KOMMANDER_MAIN(run,
               .options = {
                 {"api", "HOST:PORT", "Address of the blog's API.", "127.0.0.1:7300"},
                 {"origin", "URL", "Origin of the front end.", "http://localhost:5173"}})
