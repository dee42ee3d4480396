// The only file that uses Boost.Beast, which is slow to compile.
#include "net/http/server/wire.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include <boost/beast/core/buffers_to_string.hpp>
#include <boost/beast/http/chunk_encode.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/fields.hpp>
#include <boost/beast/http/parser.hpp>

#include "net/http/server/problem.hpp"

namespace kommander::net {

namespace {

namespace beast = boost::beast;
namespace http = beast::http;

/// Unlike `http::string_body`, allocates only for bytes that have arrived.
struct growing_body {
  using value_type = std::string;

  struct reader {
    template <class Header>
    reader(Header&, std::string& to) : body{to} {}

    void init(const boost::optional<std::uint64_t>&, beast::error_code& error) {
      error = {};
    }

    std::size_t put(const boost::asio::const_buffer& part, beast::error_code& error) {
      error = {};
      body.append(static_cast<const char*>(part.data()), part.size());
      return part.size();
    }

    void finish(beast::error_code& error) {
      error = {};
    }

    std::string& body;
  };
};

using beast_parser = http::request_parser<growing_body>;

/// Headers that affect framing or authorization, and therefore must not appear twice.
constexpr std::string_view non_repeatable_headers[] = {"host",         "origin",         "authorization",
                                                       "content-type", "sec-fetch-site", "content-length"};

std::string to_lower_case(beast::string_view text) {
  std::string result{text.data(), text.size()};
  for (auto& c : result)
    if (c >= 'A' && c <= 'Z')
      c = static_cast<char>(c - 'A' + 'a');
  return result;
}

http_failure head_parse_error(const beast::error_code& error, std::string_view head) {
  auto line = head.substr(0, head.find("\r\n"));
  if (error == http::error::bad_version && line.contains(" HTTP/"))
    return bad_input("the version of HTTP must be 1.1 or 1.0", 505);
  if (error == http::error::bad_content_length)
    return bad_input("Content-Length must be one number below 2^64, and excludes Transfer-Encoding");
  return bad_input("the head of the request cannot be read (" + error.message()
                   + "): send for example GET /livez HTTP/1.1");
}

void read_request_line(const beast_parser::value_type& from, request_head& to) {
  constexpr std::string_view methods[] = {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"};
  to.request.method.assign(from.method_string().data(), from.method_string().size());
  to.target.assign(from.target().data(), from.target().size());
  if (!std::ranges::contains(methods, to.request.method))
    throw bad_input("the method must be GET, HEAD, POST, PUT, PATCH or DELETE", 405);
  if (to.target.size() > target_bytes_max)
    throw bad_input("the target has " + std::to_string(to.target.size()) + " bytes, and at most "
                      + std::to_string(target_bytes_max) + " are allowed",
                    414);
  to.framing = {to.request.method != "HEAD", from.version() == 11, from.keep_alive()};
}

void read_headers(const beast_parser::value_type& from, request_head& to) {
  for (const auto& field : from) {
    auto [at, is_new] = to.request.headers.try_emplace(to_lower_case(field.name_string()));
    if (!is_new && std::ranges::contains(non_repeatable_headers, at->first))
      throw bad_input("the header " + at->first + " appears twice");
    at->second.append(is_new ? "" : ", ").append(field.value().data(), field.value().size());
  }
  if (to.framing.supports_chunked && !to.request.headers.contains("host"))
    throw bad_input("the header Host is missing");
}

/// Reduces "http://host/path" to its path. Its host takes the place of the header (RFC 9112, section 3.2.2).
void read_target(request_head& to) {
  auto scheme = to_lower_case({to.target.data(), std::min(to.target.find("://"), to.target.size())});
  if ((scheme == "http" || scheme == "https") && scheme.size() < to.target.size()) {
    auto host = scheme.size() + 3;
    auto path = std::min(to.target.find_first_of("/?#", host), to.target.size());
    to.request.headers["host"] = to.target.substr(host, path - host);
    to.target.replace(0, path, to.target[path] == '/' ? "" : "/");
  }
  if (!to.target.starts_with('/') || to.target.contains('#'))
    throw bad_input("the target must begin with / and have no #");
}

void read_framing(const beast_parser& from, request_head& to) {
  const auto& headers = to.request.headers;
  if (auto coding = headers.find("transfer-encoding"); coding != headers.end())
    if (!beast::iequals(coding->second, "chunked") || !from.chunked() || !to.framing.supports_chunked)
      throw bad_input("a body needs a Content-Length, or HTTP/1.1 and Transfer-Encoding: chunked", 411);
  if (auto coding = headers.find("content-encoding"); coding != headers.end() && coding->second != "identity")
    throw bad_input("a body must not be compressed: leave out Content-Encoding", 415);
  to.body_bytes = from.content_length().value_or(0);
  to.has_body = !from.is_done();
  if (to.has_body && (to.request.method == "GET" || to.request.method == "HEAD"))
    throw bad_input("a " + to.request.method + " request must have no body");
  to.expects_continue =
    to.has_body && to.framing.supports_chunked && beast::iequals(from.get()[http::field::expect], "100-continue");
}

bool is_header_value(const std::string& text) {
  return text.size() <= head_bytes_max
         && std::ranges::all_of(text, [](unsigned char c) { return c == '\t' || (c >= ' ' && c != 0x7f); });
}

} // namespace

struct request_reader::parser : beast_parser {
  std::size_t searched = 0; ///< Where to resume the search for the end of the head, to avoid a rescan for every byte.
};

request_reader::request_reader() : parser_{std::make_unique<parser>()} {
  parser_->header_limit(static_cast<std::uint32_t>(head_bytes_max));
  parser_->body_limit(std::numeric_limits<std::uint64_t>::max()); // the route enforces the limit
}

request_reader::~request_reader() = default;

/// Passes the head to Beast in one piece, because Beast's limit applies per call.
std::optional<request_head> request_reader::read_head(std::string& input) {
  auto head = std::string_view{input}.substr(0, head_bytes_max);
  auto end = head.find("\r\n\r\n", parser_->searched);
  parser_->searched = std::max<std::size_t>(head.size(), 3) - 3;
  if (end == std::string_view::npos && head.size() == head_bytes_max)
    throw bad_input("the head of the request exceeds " + std::to_string(head_bytes_max) + " bytes", 431);
  if (end == std::string_view::npos)
    return std::nullopt;
  head = head.substr(0, end + 4);
  if (head.contains("\n ") || head.contains("\n\t"))
    throw bad_input(
      "a line of the head begins with whitespace: write each header in one line"); // RFC 9112, section 5.2
  if (std::cmp_greater(std::count(head.begin(), head.end(), '\n'), headers_max + 2))
    throw bad_input("the request has more than " + std::to_string(headers_max) + " headers", 431);
  beast::error_code error;
  auto used = parser_->put(boost::asio::const_buffer{head.data(), head.size()}, error);
  if (error || !parser_->is_header_done())
    throw head_parse_error(error, head);
  input.erase(0, used);
  request_head result;
  read_request_line(parser_->get(), result);
  read_headers(parser_->get(), result);
  read_target(result);
  read_framing(*parser_, result);
  parser_->get().clear();
  parser_->eager(true);
  return result;
}

bool request_reader::read_body(std::string& input, std::size_t bytes_max) {
  // Older releases of Beast fail an assertion if they get a part of "0\r\n\r\n" twice. Other short input must not wait:
  // newer releases consume the last chunk early, and then need only the final "\r\n".
  auto may_be_partial_last_chunk = parser_->chunked() && input.starts_with('0') && input.size() < 5;
  if (!parser_->is_done() && !input.empty() && !may_be_partial_last_chunk) {
    beast::error_code error;
    input.erase(0, parser_->put(boost::asio::const_buffer{input.data(), input.size()}, error));
    auto exceeds_parser_limit = // only newer releases have these limits
      error == http::error::header_limit
      || (error == http::error::bad_chunk_extension && input.find('\n', 2) == std::string::npos);
    if (error && error != http::error::need_more && !exceeds_parser_limit)
      throw bad_input("the chunks of the body cannot be read: " + error.message());
    const auto& trailers = parser_->get();
    if (exceeds_parser_limit || (!parser_->is_done() && input.size() >= head_bytes_max)
        || std::cmp_greater(std::distance(trailers.begin(), trailers.end()), headers_max))
      throw bad_input("the head of a chunk or the trailer is too long", 431);
  }
  check_body_size(body().size(), bytes_max);
  return parser_->is_done();
}

std::string& request_reader::body() noexcept {
  return parser_->get().body();
}

void check_body_size(std::uint64_t bytes, std::size_t bytes_max) {
  if (bytes > bytes_max)
    throw http_failure{413, status::payload_too_large,
                       "the body has at least " + std::to_string(bytes) + " bytes, and at most "
                         + std::to_string(bytes_max) + " are allowed here: send less"};
}

std::string validate_response(const http_response& response) {
  if (response.status < 200 || response.status > 599)
    return "its status is " + std::to_string(response.status) + ", but must be 200 to 599";
  if (!is_header_value(response.type))
    return "its type has control characters, or is too long";
  auto fits_name = [](char c) { return c > ' ' && c < '\x7f' && c != ':'; };
  for (const auto& [name, value] : response.headers)
    if (name.empty() || !std::ranges::all_of(name, fits_name) || !is_header_value(name + value))
      return "a header has an invalid name or control characters, or is too long";
  return {};
}

bool sends_body(int status, const response_framing& framing) noexcept {
  return framing.has_body && status != 204 && status != 304;
}

std::string serialize_head(const http_response& response, const response_framing& framing, bool is_stream) {
  http::fields fields;
  auto has_content = sends_body(response.status, {});
  fields.set(http::field::cache_control, "no-store");
  fields.set("X-Content-Type-Options", "nosniff");
  fields.set("Referrer-Policy", "no-referrer");
  fields.set("Cross-Origin-Resource-Policy", "same-origin");
  if (is_stream)
    fields.set("X-Accel-Buffering", "no"); // or nginx would hold events back until its buffer is full
  if (has_content && !response.type.empty())
    fields.set(http::field::content_type, response.type);
  for (const auto& header : response.headers)
    fields.erase(header.first);
  for (const auto& [name, value] : response.headers)
    if (beast::iequals(name, "Retry-After"))
      fields.set(name, value); // overrides the one from `http_error`
    else
      fields.insert(name, value);
  for (auto reserved : {http::field::content_length, http::field::transfer_encoding, http::field::connection})
    fields.erase(reserved);
  if (has_content && !is_stream)
    fields.set(http::field::content_length, std::to_string(response.body.size()));
  if (has_content && is_stream && framing.supports_chunked)
    fields.set(http::field::transfer_encoding, "chunked");
  if (!framing.keep_alive || !framing.supports_chunked)
    fields.set(http::field::connection, framing.keep_alive ? "keep-alive" : "close");
  http::fields::writer writer{fields, 11u, static_cast<unsigned>(response.status)};
  return beast::buffers_to_string(writer.get());
}

std::string encode_chunk(const std::string& piece) {
  return beast::buffers_to_string(http::make_chunk(boost::asio::const_buffer{piece.data(), piece.size()}));
}

} // namespace kommander::net
