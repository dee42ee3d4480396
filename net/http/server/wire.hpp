/// HTTP/1.1 parsing and serialization with Boost.Beast. No sockets or threads.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "kommander/http.hpp"

namespace kommander::net {

inline constexpr std::size_t head_bytes_max = std::size_t{40} << 10;
inline constexpr std::size_t target_bytes_max = std::size_t{32} << 10;
inline constexpr std::size_t headers_max = 100;

/// How the response to a request must be framed.
struct response_framing {
  bool has_body = true;         ///< True unless the method is HEAD.
  bool supports_chunked = true; ///< False for HTTP/1.0, where a stream ends by closing the connection.
  bool keep_alive = false;      ///< True if another request may follow.
};

struct request_head {
  http_request request;         ///< Method and headers. The route adds the path and the query.
  std::string target;           ///< Path and query, not decoded.
  std::uint64_t body_bytes = 0; ///< Content-Length, or 0 for a chunked body.
  bool has_body = false;
  bool expects_continue = false; ///< True if the client waits for "100 Continue" before it sends the body.
  response_framing framing;
};

/// Parses one request. Its functions consume bytes from the front of `input`, and throw `problem`.
class request_reader {
public:
  request_reader();
  ~request_reader();

  /// Returns nothing until the head is complete.
  std::optional<request_head> read_head(std::string& input);

  /// Continues after the head. True if the request is complete.
  bool read_body(std::string& input, std::size_t bytes_max);

  std::string& body() noexcept;

private:
  struct parser;
  std::unique_ptr<parser> parser_;
};

/// Throws `problem` if a body is too large.
void check_body_size(std::uint64_t bytes, std::size_t bytes_max);

/// Returns why a response is invalid, or an empty string if it is valid.
std::string validate_response(const http_response& response);

/// True if the body of a response with this status is sent.
bool sends_body(int status, const response_framing& framing) noexcept;

/// Returns the status line and headers of a valid response. A stream has no Content-Length.
std::string serialize_head(const http_response& response, const response_framing& framing, bool is_stream);

/// Applies chunked encoding. An empty chunk ends the stream.
std::string encode_chunk(const std::string& piece);

} // namespace kommander::net
