/// Requests and answers as the bytes of HTTP/1.1. Boost.Beast parses and writes them. No socket, no thread.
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

/// What a request demands of the form of its answer.
struct answer_form {
  bool has_body = true;     ///< True unless the method is HEAD.
  bool has_chunks = true;   ///< True if the visitor knows chunks. Otherwise a stream ends with its connection.
  bool keeps_alive = false; ///< True if another request may follow.
};

struct request_head {
  http_request request;         ///< Method and headers. The route adds the path and the query.
  std::string target;           ///< Path and query, not decoded.
  std::uint64_t body_bytes = 0; ///< Announced size. 0 with chunks.
  bool has_body = false;
  bool awaits_continue = false; ///< True if the visitor sends its body only after "100 Continue".
  answer_form form;
};

/// Reads one request. Its functions remove their bytes from the front of `input`, and throw `problem`.
class request_reader {
public:
  request_reader();
  ~request_reader();

  /// Unset: the head is not complete yet.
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

/// Returns why an answer cannot be sent; empty: it can.
std::string fault_of(const http_response& answer);

/// True if the body of an answer with this status is sent.
bool sends_body(int status, const answer_form& form) noexcept;

/// Returns the status line and the headers of an answer without a fault. A stream has no length.
std::string head_of(const http_response& answer, const answer_form& form, bool is_stream);

/// Returns a piece of a stream as a chunk. An empty one ends the stream.
std::string chunk_of(const std::string& piece);

} // namespace kommander::net
