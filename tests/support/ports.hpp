/// Addresses and ports for nodes with real sockets.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <string>
#include <system_error>

namespace kommander::test {

/// Returns an address in 127.0.0.0/8 that only this process uses. So its ports are free, and remain free while a node
/// is down.
inline std::string own_address() {
  // Process numbers have at most 22 bits. 127.0.0.0/10 is left free, because other programs use 127.0.0.1 by default.
  auto pid = static_cast<unsigned>(::getpid());
  return "127." + std::to_string(64 + (pid >> 16 & 63)) + "." + std::to_string(pid >> 8 & 255) + "."
         + std::to_string(pid & 255);
}

/// Returns a port on `own_address` that this process has not used before.
inline std::uint16_t next_port() {
  static std::uint16_t last = 7000;
  return ++last;
}

/// Returns a TCP port of 127.0.0.1 that no process uses now. Throws `std::system_error`.
inline std::uint16_t free_port() {
  auto probe = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* raw = reinterpret_cast<sockaddr*>(&address);
  auto error = ::bind(probe, raw, size) == 0 && ::getsockname(probe, raw, &size) == 0 ? 0 : errno;
  ::close(probe);
  if (error != 0)
    throw std::system_error{error, std::system_category(), "127.0.0.1 has no free port"};
  return ntohs(address.sin_port);
}

} // namespace kommander::test
