/// Application routes for a node's HTTP port (docs/reference/http.md), passed in `raft_parts::http_routes`. The
/// server checks permissions, origins and sizes before a handler runs, and lists the routes in `/openapi.json`.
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

/// A request to an application route.
struct http_request {
  std::string method;            ///< In upper case, for example "GET".
  std::vector<std::string> path; ///< Values of the route's placeholders, decoded.
  /// Decoded query parameters. Array values are joined by ','.
  std::map<std::string, std::string> query;
  std::map<std::string, std::string> headers; ///< Keyed by lower-case name. Repeated headers are joined by ", ".
  std::string body;                           ///< Up to `http_route::body_bytes_max` bytes.
  caller sender = {};                         ///< The caller, who has at least the route's permission.
};

/// Response to an `http_request`.
struct http_response {
  int status = 200;                                              ///< HTTP status code. An invalid one becomes 500.
  std::string body = {};                                         ///< The body, or the first chunk of a stream.
  std::string type = "application/json";                         ///< The `Content-Type` header.
  std::vector<std::pair<std::string, std::string>> headers = {}; ///< Additional headers, as name and value.
};

/// Formats an error as `application/problem+json` (RFC 9457). A `status` of 0 is derived from `error.code`; any other
/// value below 400 becomes 500. `status::accepted` gives 202.
http_response http_error(const failure& error, int status = 0);

/// Sends the response to one request. Thread-safe and non-blocking. Dropping the last reference ends a stream, or sends
/// 500 if nothing has been sent yet.
class http_reply {
public:
  virtual ~http_reply() = default;

  /// Sends the response; later calls are ignored. If a stream has begun, aborts it so that the client sees it is
  /// incomplete. An invalid status or header results in 500.
  virtual void send(http_response response) = 0;

  /// Declares that the response awaits an event, as in a long poll. The request then counts as a stream instead of a
  /// running read, and ends as soon as the client closes its side. If there are too many streams, `on_limit` runs on a
  /// server thread, and must `send` a response.
  virtual void begin_wait(std::function<void(const failure&)> on_limit) = 0;

  /// Starts a streaming response, such as `text/event-stream`, with `head.body` as the first chunk. Idle event streams
  /// get keep-alive comments. If there are too many streams, the client gets 503 and the stream counts as closed.
  virtual void begin_stream(http_response head) = 0;

  /// Appends a chunk. `on_sent` runs on a server thread once it is sent, but never after the stream has closed. Wait
  /// for it before writing more: the server closes a stream with over 8 MiB of unsent data.
  virtual void write(std::string chunk, std::function<void()> on_sent = {}) = 0;

  /// Ends the stream once all chunks are sent.
  virtual void end_stream() = 0;

  /// Runs `callback` once on a server thread when the request or stream ends for any reason, even if it already has.
  /// The server then releases all callbacks passed to this object. After server shutdown, it runs on the caller's
  /// thread.
  virtual void on_close(std::function<void()> callback) = 0;
};

/// An HTTP method and path, with the required permission and the handler.
struct http_route {
  std::string method; ///< "GET", which includes "HEAD", or "POST", "PUT", "PATCH" or "DELETE".
  std::string path;   ///< Pattern in which `{name}` matches one segment and a final `{name...}` matches the rest.
  /// Required access level. Unless it is `none`, methods other than GET need at least `read`.
  access_level permission = access_level::administer;
  /// OpenAPI 3.0 Operation Object, as JSON. The server rejects unlisted query parameters and adds its own errors.
  std::string openapi;
  /// The handler. It must not block, because one thread runs all handlers and callbacks. An exception results in 500.
  std::function<void(http_request request, std::shared_ptr<http_reply> reply)> handle;
  std::size_t body_bytes_max = std::size_t{64} << 10; ///< Body size limit. Larger requests get 413.
  /// Set this if the handler checks every key with `sender.may_use`. Otherwise a route that needs `read` or more
  /// rejects prefix-limited credentials. Each 403 from a handler is counted and logged as a rejection.
  bool checks_keys = false;
  /// Whether to audit every request. Changes and downloads that need `administer` are always audited.
  bool is_audited = false;
  /// Set this if the handler checks every durable actor with `sender.may_use_actor`. Otherwise a route that needs
  /// `read` or more responds with 403 to actor-limited credentials.
  bool checks_actors = false;
  /// Whether the permission `backup` is enough, whatever `permission` says. Such a route is audited only with `is_audited`.
  bool allows_backup = false;
  /// Set this if `openapi` lists each header that the handler honours. A change with an unlisted `Idempotency-Key` or
  /// precondition, such as `If-Match`, then gets 400. The library's own routes set it.
  bool lists_headers = false;
};

} // namespace kommander
