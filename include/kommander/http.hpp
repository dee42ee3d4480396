/// Routes of the application at the HTTP port of a node (include/reference/http.md). Pass them in `raft_parts::http_routes`.
/// The port checks rights, origins and sizes before a handler runs, and lists the routes in `/openapi.json`.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kommander/config.hpp"
#include "kommander/status.hpp"

namespace kommander {

/// Request at a route of the application.
struct http_request {
  std::string method;            ///< In upper case, for example "GET".
  std::vector<std::string> path; ///< Values of the route's placeholders, decoded.
  std::map<std::string, std::string>
    query; ///< Parameters after the '?', decoded. Values of an array are joined by ','.
  std::map<std::string, std::string> headers; ///< By their names in lower case. Repeated ones are joined by ", ".
  std::string body;                           ///< Up to `http_route::body_bytes_max` bytes.
  caller sender = {};                         ///< It has the right of the route.
};

/// Answer to an `http_request`.
struct http_response {
  int status = 200;                                              ///< Status code of HTTP. An invalid one gives 500.
  std::string body = {};                                         ///< Content, or the first piece of a stream.
  std::string type = "application/json";                         ///< Value of the header `Content-Type`.
  std::vector<std::pair<std::string, std::string>> headers = {}; ///< Further headers, as names and values.
};

/// Returns an error as `application/problem+json` (RFC 9457). `status` 0: the one that fits `why.code`. One below
/// 400 becomes 500.
http_response http_error(const failure& why, int status = 0);

/// Way to the visitor of one request, for any thread. No function blocks. If the last reference ends without an answer, the
/// visitor gets 500. A stream ends with the last reference.
class http_reply {
public:
  virtual ~http_reply() = default;

  /// Sends the answer. Later calls have no effect. A stream breaks off instead, and the visitor sees that it is incomplete.
  /// An invalid status or header gives 500.
  virtual void send(http_response answer) = 0;

  /// Sends the head of an answer without an end, such as `text/event-stream`, with `head.body` as its first piece. The port keeps an
  /// idle event stream open by comments between its pieces. With too many streams, the visitor gets 503 instead, and the stream counts as closed.
  virtual void begin_stream(http_response head) = 0;

  /// Adds a piece to the stream. `sent` runs when the piece has left, on a thread of the port, and never after the stream has closed.
  /// The port closes a stream with more than 8 MiB of unsent pieces, so wait for `sent`.
  virtual void write(std::string piece, std::function<void()> sent = {}) = 0;

  /// Ends the stream after its pieces.
  virtual void end_stream() = 0;

  /// Runs `closed` once, on a thread of the port, when the request or stream has ended for any cause, also if it already has. The
  /// port then releases all functions that it has got through this object. After the end of the port, the caller runs `closed`.
  virtual void on_close(std::function<void()> closed) = 0;
};

/// Method and path at the HTTP port, with their right and their handler.
struct http_route {
  std::string method; ///< "GET", which includes "HEAD", or "POST", "PUT", "PATCH" or "DELETE".
  std::string path;   ///< `{name}` stands for one part. `{name...}`, at the end, stands for the rest, with its slashes.
  /// Right that a request needs. Above `none`, a method other than GET needs at least `read`.
  access_right right = access_right::administer;
  /// Operation Object of OpenAPI 3.0, in JSON. The port refuses query parameters that it does not list, and adds its own errors.
  std::string openapi;
  /// Must not block: one thread of the port runs all handlers, and all their callbacks. An exception becomes the answer 500.
  std::function<void(http_request request, std::shared_ptr<http_reply> reply)> handle;
  std::size_t body_bytes_max = std::size_t{64} << 10; ///< Maximum size of the body. A larger one gets 413.
  /// True if the handler checks each key with `sender.may_use`. Otherwise a route that needs `read` or more refuses
  /// credentials with prefixes. The port counts and logs each answer 403 of a handler as a refusal.
  bool checks_keys = false;
  bool is_audited =
    false; ///< True if each request gets an audit line, as all changes and downloads with `administer` do.
  /// True if the handler checks each durable actor with `sender.may_use_actor`. Otherwise a route that needs `read` or
  /// more responds with 403 to credentials that are limited to actors.
  bool checks_actors = false;
};

} // namespace kommander
