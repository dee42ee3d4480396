#include "net/discovery/resolve.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "kommander/config.hpp"

namespace kommander::net {

namespace {

/// Formats the address. Returns an empty string if it is unusable.
std::string host_of(const addrinfo& found) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const void* raw = nullptr;
  if (found.ai_family == AF_INET)
    raw = &reinterpret_cast<const sockaddr_in*>(found.ai_addr)->sin_addr;
  else if (found.ai_family == AF_INET6
           && !IN6_IS_ADDR_LINKLOCAL(&reinterpret_cast<sockaddr_in6*>(found.ai_addr)->sin6_addr))
    raw = &reinterpret_cast<const sockaddr_in6*>(found.ai_addr)->sin6_addr;
  if (raw == nullptr || inet_ntop(found.ai_family, raw, text.data(), text.size()) == nullptr)
    return {};
  return text.data();
}

resolution failed_resolution(const std::string& name, int code, int system_code) {
  resolution failed;
  failed.responded = code == EAI_NONAME || code == EAI_NODATA;
  failed.problem = "host name '" + name
                   + "' cannot be resolved: " + (code == EAI_SYSTEM ? std::strerror(system_code) : gai_strerror(code));
  return failed;
}

lookup_actor::behavior_type respond_once(lookup_actor::pointer self, const resolver& resolve_host) {
  cafx::use_library_handlers(self);
  return {[self, resolve_host](const look_up& request) {
    self->quit();
    return resolve_host(request.name);
  }};
}

} // namespace

bool needs_lookup(const std::string& host) {
  return host != "localhost" && !is_numeric_address(host);
}

resolution resolve(const std::string& name) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  if (auto code = getaddrinfo(name.c_str(), nullptr, &hints, &first); code != 0)
    return failed_resolution(name, code, errno);
  resolution found;
  found.responded = true;
  for (const auto* i = first; i != nullptr; i = i->ai_next)
    if (auto host = host_of(*i); !host.empty())
      found.hosts.push_back(std::move(host));
  freeaddrinfo(first);
  std::ranges::sort(found.hosts);
  found.hosts.erase(std::ranges::unique(found.hosts).begin(), found.hosts.end());
  if (found.hosts.empty())
    found.problem = "'" + name + "' has no usable address";
  return found;
}

lookup_actor spawn_lookup(caf::actor_system& system, resolver resolve_host) {
  return system.spawn<caf::detached>(respond_once, std::move(resolve_host));
}

} // namespace kommander::net
