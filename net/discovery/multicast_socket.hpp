/// A UDP socket in a multicast group, on one or all network interfaces of this machine. It never blocks.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <sys/socket.h>

#include "kommander/raft.hpp"

namespace kommander::net {

/// Maximum number of interfaces that are used. The system's own limit is 20 (net.ipv4.igmp_max_memberships).
inline constexpr std::size_t multicast_interfaces_max = 16;

/// A network interface that is up and has an IPv4 address.
struct network_interface {
  unsigned index = 0;
  std::string name;
  bool is_loopback = false;

  auto operator<=>(const network_interface&) const = default;
};

/// Returns the active multicast and loopback interfaces, sorted by index.
std::vector<network_interface> list_interfaces();

struct received_packet {
  std::string content;       ///< At most `packet_bytes_max` + 1 bytes.
  std::string source;        ///< Numeric address of the sender.
  bool via_loopback = false; ///< Arrived on a loopback interface, so it came from this machine.
};

class multicast_socket {
public:
  /// An error names the group, the port or the interface.
  static failure_or<std::unique_ptr<multicast_socket>> open(const multicast_options& options);

  multicast_socket(int descriptor, const multicast_options& options);
  ~multicast_socket();
  multicast_socket(const multicast_socket&) = delete;
  multicast_socket& operator=(const multicast_socket&) = delete;

  [[nodiscard]] int descriptor() const noexcept {
    return descriptor_;
  }

  /// Joins the group on new interfaces. Returns the number of joined interfaces.
  std::size_t refresh();

  /// Sends on all joined interfaces, or only on the loopback ones. Returns an empty string if at least one send
  /// succeeded, otherwise the last error.
  std::string send(std::string_view packet, bool loopback_only);

  /// Returns nothing if no packet is pending.
  std::optional<received_packet> receive();

private:
  bool join(const network_interface& added);
  bool arrived_via_loopback(msghdr& packet) const;

  int descriptor_;
  multicast_options options_;
  std::set<network_interface> joined_interfaces_;
};

} // namespace kommander::net
