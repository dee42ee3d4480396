#include "net/discovery/multicast_socket.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/common/strings.hpp"
#include "net/discovery/packet.hpp"

namespace kommander::net {

namespace {

std::optional<in_addr> parse_group(const std::string& text) {
  in_addr group{};
  if (inet_pton(AF_INET, text.c_str(), &group) != 1 || !IN_MULTICAST(ntohl(group.s_addr)))
    return std::nullopt;
  return group;
}

sockaddr_in group_socket_address(const multicast_options& options) {
  sockaddr_in target{};
  target.sin_family = AF_INET;
  target.sin_port = htons(options.port);
  target.sin_addr = parse_group(options.group).value_or(in_addr{});
  return target;
}

template <class T>
bool set_option(int socket, int level, int option, T value) {
  return setsockopt(socket, level, option, &value, sizeof value) == 0;
}

failure cannot_listen(const multicast_options& options, const std::string& reason) {
  return {status::errored,
          "discovery cannot listen to the multicast group " + options.group + ":" + std::to_string(options.port)
            + (options.interface.empty() ? std::string{} : " on the interface '" + options.interface + "'") + ": "
            + reason};
}

std::string join_interface_names(const std::vector<network_interface>& all) {
  auto names = join_with(all, ", ", &network_interface::name);
  return names.empty() ? "none" : names;
}

/// Configures a socket that other nodes of this machine can share. Without IP_MULTICAST_ALL = 0, Linux would also
/// deliver packets of groups that other programs have joined.
bool prepare(int socket, const multicast_options& options) {
  auto where = group_socket_address(options);
  return set_option(socket, SOL_SOCKET, SO_REUSEADDR, 1) && set_option(socket, IPPROTO_IP, IP_MULTICAST_ALL, 0)
         && set_option(socket, IPPROTO_IP, IP_MULTICAST_LOOP, 1) && set_option(socket, IPPROTO_IP, IP_PKTINFO, 1)
         && set_option(socket, IPPROTO_IP, IP_MULTICAST_TTL, static_cast<int>(options.hops))
         && ::bind(socket, reinterpret_cast<sockaddr*>(&where), sizeof where) == 0;
}

} // namespace

std::vector<network_interface> list_interfaces() {
  std::set<network_interface> all;
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0)
    return {};
  for (const auto* entry = first; entry != nullptr; entry = entry->ifa_next) {
    auto is_loopback = (entry->ifa_flags & IFF_LOOPBACK) != 0;
    if (entry->ifa_addr == nullptr || entry->ifa_addr->sa_family != AF_INET || (entry->ifa_flags & IFF_UP) == 0
        || ((entry->ifa_flags & IFF_MULTICAST) == 0 && !is_loopback))
      continue;
    if (auto index = if_nametoindex(entry->ifa_name); index != 0)
      all.insert({index, entry->ifa_name, is_loopback});
  }
  freeifaddrs(first);
  return {all.begin(), all.end()};
}

failure_or<std::unique_ptr<multicast_socket>> multicast_socket::open(const multicast_options& options) {
  if (!parse_group(options.group))
    return invalid_argument("multicast_options.group is '" + options.group
                            + "', but must be an address from 224.0.0.0 to 239.255.255.255");
  auto available = list_interfaces();
  if (!options.interface.empty() && !std::ranges::contains(available, options.interface, &network_interface::name))
    return invalid_argument(
      "multicast_options.interface is '"
      + options.interface + "', but the active interfaces with multicast and an IPv4 address are: "
      + join_interface_names(available));
  auto descriptor = ::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (descriptor < 0)
    return cannot_listen(options, std::strerror(errno));
  auto socket = std::make_unique<multicast_socket>(descriptor, options);
  if (!prepare(descriptor, options))
    return cannot_listen(options, std::strerror(errno));
  if (socket->refresh() == 0)
    return cannot_listen(options, "no network interface supports it; there are: " + join_interface_names(available));
  return socket;
}

multicast_socket::multicast_socket(int descriptor, const multicast_options& options)
  : descriptor_{descriptor},
    options_{options} {
  // nop
}

multicast_socket::~multicast_socket() {
  ::close(descriptor_);
}

std::size_t multicast_socket::refresh() {
  auto available = list_interfaces();
  std::erase_if(joined_interfaces_, [&](const auto& known) { return !std::ranges::binary_search(available, known); });
  for (const auto& known : available) {
    auto selected = options_.interface.empty() || options_.interface == known.name;
    if (selected && joined_interfaces_.size() < multicast_interfaces_max && join(known))
      joined_interfaces_.insert(known);
  }
  return joined_interfaces_.size();
}

bool multicast_socket::join(const network_interface& added) {
  ip_mreqn request{};
  request.imr_multiaddr = group_socket_address(options_).sin_addr;
  request.imr_ifindex = static_cast<int>(added.index);
  // An interface that was temporarily down is still joined.
  return set_option(descriptor_, IPPROTO_IP, IP_ADD_MEMBERSHIP, request) || errno == EADDRINUSE;
}

std::string multicast_socket::send(std::string_view packet, bool loopback_only) {
  auto to = group_socket_address(options_);
  std::string problem = "no network interface is available";
  auto sent = false;
  for (const auto& target : joined_interfaces_) {
    if (loopback_only && !target.is_loopback)
      continue;
    ip_mreqn via{};
    via.imr_ifindex = static_cast<int>(target.index);
    if (set_option(descriptor_, IPPROTO_IP, IP_MULTICAST_IF, via)
        && ::sendto(descriptor_, packet.data(), packet.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&to),
                    sizeof to)
             == static_cast<ssize_t>(packet.size()))
      sent = true;
    else
      problem = "interface " + target.name + ": " + std::strerror(errno);
  }
  return sent ? std::string{} : problem;
}

std::optional<received_packet> multicast_socket::receive() {
  std::array<char, packet_bytes_max + 1> buffer;
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(in_pktinfo))> control{};
  sockaddr_in source{};
  iovec content{buffer.data(), buffer.size()};
  msghdr packet{};
  packet.msg_name = &source;
  packet.msg_namelen = sizeof source;
  packet.msg_iov = &content;
  packet.msg_iovlen = 1;
  packet.msg_control = control.data();
  packet.msg_controllen = control.size();
  auto n = ::recvmsg(descriptor_, &packet, 0);
  if (n < 0)
    return std::nullopt;
  std::array<char, INET_ADDRSTRLEN> text{};
  inet_ntop(AF_INET, &source.sin_addr, text.data(), text.size());
  return received_packet{{buffer.data(), static_cast<std::size_t>(n)}, text.data(), arrived_via_loopback(packet)};
}

bool multicast_socket::arrived_via_loopback(msghdr& packet) const {
  for (auto* header = CMSG_FIRSTHDR(&packet); header != nullptr; header = CMSG_NXTHDR(&packet, header)) {
    if (header->cmsg_level != IPPROTO_IP || header->cmsg_type != IP_PKTINFO)
      continue;
    in_pktinfo info{};
    std::memcpy(&info, CMSG_DATA(header), sizeof info);
    auto matches = [&](const network_interface& candidate) {
      return candidate.index == static_cast<unsigned>(info.ipi_ifindex);
    };
    auto via = std::ranges::find_if(joined_interfaces_, matches);
    return via != joined_interfaces_.end() && via->is_loopback;
  }
  return false;
}

} // namespace kommander::net
