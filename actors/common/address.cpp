// Parsing of addresses in settings and on command lines.
#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "actors/common/strings.hpp"
#include "kommander/config.hpp"

namespace kommander {

namespace {

constexpr std::size_t host_name_bytes_max = 253; ///< RFC 1035, as text.

bool is_blank(unsigned char character) {
  return std::isspace(character) != 0;
}

std::string_view trim_whitespace(std::string_view text) {
  while (!text.empty() && is_blank(text.front()))
    text.remove_prefix(1);
  while (!text.empty() && is_blank(text.back()))
    text.remove_suffix(1);
  return text;
}

} // namespace

bool is_numeric_address(const std::string& host) {
  std::array<unsigned char, sizeof(in6_addr)> address{};
  return inet_pton(AF_INET, host.c_str(), address.data()) == 1
         || inet_pton(AF_INET6, host.c_str(), address.data()) == 1;
}

bool is_host(const std::string& host) {
  if (host.empty() || host.size() > host_name_bytes_max || is_numeric_address(host))
    return is_numeric_address(host);
  auto may_be_in_name = [](unsigned char x) { return std::isalnum(x) != 0 || x == '-' || x == '_' || x == '.'; };
  // Resolvers accept "10.1" for 10.0.0.1. Here it is an error.
  auto last_label = std::string_view{host}.substr(host.rfind('.', host.size() - 2) + 1);
  auto ends_like_address = last_label.find_first_not_of("0123456789.") == std::string_view::npos;
  return std::ranges::all_of(host, may_be_in_name) && host.front() != '.' && host.front() != '-' && !ends_like_address;
}

bool is_wildcard_address(const std::string& host) {
  return host == "0.0.0.0" || host == "::";
}

/// Connecting a UDP socket sends nothing, but selects the source address for this destination.
std::string source_address_for(const std::string& destination) {
  sockaddr_storage to{};
  socklen_t size = sizeof(sockaddr_in);
  auto* v4 = reinterpret_cast<sockaddr_in*>(&to);
  auto* v6 = reinterpret_cast<sockaddr_in6*>(&to);
  constexpr std::uint16_t any_port = 9;
  if (inet_pton(AF_INET, destination.c_str(), &v4->sin_addr) == 1) {
    v4->sin_family = AF_INET;
    v4->sin_port = htons(any_port);
  } else if (inet_pton(AF_INET6, destination.c_str(), &v6->sin6_addr) == 1) {
    v6->sin6_family = AF_INET6;
    v6->sin6_port = htons(any_port);
    size = sizeof(sockaddr_in6);
  } else {
    return {};
  }
  auto socket = ::socket(to.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (socket >= 0 && ::connect(socket, reinterpret_cast<const sockaddr*>(&to), size) == 0
      && ::getsockname(socket, reinterpret_cast<sockaddr*>(&to), &size) == 0)
    inet_ntop(to.ss_family, to.ss_family == AF_INET ? static_cast<const void*>(&v4->sin_addr) : &v6->sin6_addr,
              text.data(), text.size());
  if (socket >= 0)
    ::close(socket);
  return text.data();
}

failure_or<endpoint> parse_endpoint(std::string_view text) {
  auto colon = text.rfind(':');
  auto host = std::string{text.substr(0, colon)};
  auto has_brackets = host.size() > 2 && host.front() == '[' && host.back() == ']';
  if (has_brackets)
    host = host.substr(1, host.size() - 2);
  auto port = parse_number<std::uint16_t>(text.substr(colon + 1)).value_or(0);
  if (colon == std::string_view::npos || port == 0 || !is_host(host) || (has_brackets && !host.contains(':')))
    return failure{status::invalid_argument, "\"" + std::string{text}
                                               + "\" must look like host:port, for example "
                                                 "10.0.0.3:4000, n3.example.org:4000 or [::1]:4000"};
  return endpoint{std::move(host), port};
}

failure_or<named_node> parse_member(std::string_view text) {
  text = trim_whitespace(text);
  auto at = text.find('@');
  auto address = parse_endpoint(at == std::string_view::npos ? text : text.substr(at + 1));
  if (at == 0 || at == std::string_view::npos || !address)
    return failure{status::invalid_argument, "\"" + std::string{text}
                                               + "\" must look like name@host:port, for example "
                                                 "n3@10.0.0.3:4000, n3@n3.example.org:4000 or n3@[::1]:4000"};
  auto name = std::string{text.substr(0, at)};
  if (std::ranges::any_of(name, is_blank))
    return failure{status::invalid_argument,
                   "\"" + std::string{text} + "\" has a space in its name, \"" + name + "\": remove it"};
  auto number = parse_number(name).value_or(0);
  auto id = number != 0 ? raft_id{number} : derive_node_id(name);
  return named_node{std::move(name), {id, std::move(*address)}};
}

} // namespace kommander
