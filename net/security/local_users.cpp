#include "net/security/local_users.hpp"

#include <array>
#include <cstring>
#include <optional>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pwd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <spdlog/fmt/fmt.h>

#include "actors/common/strings.hpp"

namespace kommander::net {

namespace {

std::optional<uid_t> find_user(const std::string& name) {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 16'384> buffer{};
  ::getpwnam_r(name.c_str(), &entry, buffer.data(), buffer.size(), &found);
  return found != nullptr ? std::optional{entry.pw_uid} : parse_number<uid_t>(name);
}

void copy_endpoint(const sockaddr_storage& from, void* address, std::uint16_t& port) {
  const auto& v4 = reinterpret_cast<const sockaddr_in&>(from);
  const auto& v6 = reinterpret_cast<const sockaddr_in6&>(from);
  if (from.ss_family == AF_INET6)
    std::memcpy(address, &v6.sin6_addr, sizeof v6.sin6_addr);
  else
    std::memcpy(address, &v4.sin_addr, sizeof v4.sin_addr);
  port = from.ss_family == AF_INET6 ? v6.sin6_port : v4.sin_port;
}

/// TCP carries no credentials, so this asks the kernel for the socket at the other end; see sock_diag(7).
std::optional<uid_t> user_of_peer(int socket) {
  sockaddr_storage own{};
  sockaddr_storage peer{};
  socklen_t size = sizeof own;
  if (::getsockname(socket, reinterpret_cast<sockaddr*>(&own), &size) != 0
      || ::getpeername(socket, reinterpret_cast<sockaddr*>(&peer), &size) != 0)
    return std::nullopt;
  struct {
    nlmsghdr head;
    inet_diag_req_v2 body;
  } request{};
  request.head.nlmsg_len = sizeof request;
  request.head.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.head.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = static_cast<std::uint8_t>(peer.ss_family);
  request.body.sdiag_protocol = IPPROTO_TCP;
  auto& id = request.body.id;
  copy_endpoint(peer, id.idiag_src, id.idiag_sport);
  copy_endpoint(own, id.idiag_dst, id.idiag_dport);
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  struct {
    nlmsghdr head;
    inet_diag_msg body;
  } response{};
  auto kernel = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
  if (kernel < 0)
    return std::nullopt;
  auto is_answered = ::send(kernel, &request, sizeof request, 0) > 0
                     && std::cmp_equal(::recv(kernel, &response, sizeof response, 0), sizeof response)
                     && response.head.nlmsg_type == SOCK_DIAG_BY_FAMILY;
  ::close(kernel);
  // A socket that its process has closed has no inode, and may show root as its owner.
  if (!is_answered || response.body.idiag_inode == 0 || response.body.idiag_state == TCP_LISTEN)
    return std::nullopt;
  return response.body.idiag_uid;
}

} // namespace

failure_or<std::shared_ptr<const local_users>> local_users::of(const security_config& config) {
  if (config.mode != auth_mode::disabled || config.allow_unauthenticated_cluster)
    return std::shared_ptr<const local_users>{};
  auto users = std::make_shared<local_users>();
  users->admitted_ = {0, ::geteuid()};
  for (const auto& name : config.local_users) {
    auto user = find_user(name);
    if (!user)
      return invalid_argument("local_users has \"" + name
                              + "\", but this machine has no such user: give a name or an id");
    users->admitted_.insert(*user);
  }
  return std::shared_ptr<const local_users>{std::move(users)};
}

std::string local_users::refusal(int socket) const {
  constexpr auto* rule = "but without authentication, the node admits only its own user and root";
  auto user = user_of_peer(socket);
  if (!user)
    return fmt::format("the system does not tell which user has opened the connection, {}: set auth-mode, or "
                       "allow-unauthenticated-cluster if all users of the machine are trusted",
                       rule);
  if (admitted_.contains(*user))
    return {};
  return fmt::format("the connection is from the user {0}, {1}: use sudo, or set local-users = {0} on the node", *user,
                     rule);
}

} // namespace kommander::net
