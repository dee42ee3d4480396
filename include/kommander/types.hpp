/// Identifiers and positions. Each has its own type, so that the compiler detects a term in place of an index. Free of
/// CAF, because the cores include this header.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <functional>
#include <string>

#include "kommander/detail/caf/inspect.hpp"

namespace kommander {

/// Unsigned 64-bit number that only compares with numbers of the same kind. `Tag` names the kind.
template <class Tag>
class tagged_number {
public:
  using value_type = std::uint64_t;

  constexpr tagged_number() noexcept = default;

  constexpr explicit tagged_number(value_type value) noexcept : value_{value} {
    // nop
  }

  /// Returns the plain number, for encoding and printing.
  [[nodiscard]] constexpr value_type value() const noexcept {
    return value_;
  }

  /// False if the number is 0, which means "none" for every kind.
  [[nodiscard]] constexpr explicit operator bool() const noexcept {
    return value_ != 0;
  }

  constexpr auto operator<=>(const tagged_number&) const noexcept = default;

  /// Returns the position `n` after `x`.
  [[nodiscard]] friend constexpr tagged_number operator+(tagged_number x, value_type n) noexcept {
    return tagged_number{x.value_ + n};
  }

  /// Returns the position `n` before `x`, but never below 0.
  [[nodiscard]] friend constexpr tagged_number operator-(tagged_number x, value_type n) noexcept {
    return tagged_number{x.value_ < n ? 0 : x.value_ - n};
  }

  constexpr tagged_number& operator++() noexcept {
    ++value_;
    return *this;
  }

  /// Called by CAF and by other inspectors that take references to fields.
  template <class Inspector>
  friend auto inspect(Inspector& f, tagged_number& x) {
    return cafx::inspect_each(f, x.value_);
  }

private:
  value_type value_ = 0;
};

template <class Tag>
std::string to_string(tagged_number<Tag> x) {
  return std::to_string(x.value());
}

/// Returns the number of positions in (from, to]; 0 if `to` is not above `from`.
template <class Tag>
constexpr std::uint64_t distance(tagged_number<Tag> from, tagged_number<Tag> to) noexcept {
  return to.value() > from.value() ? to.value() - from.value() : 0;
}

/// Raft term (Raft paper, section 5.1). 0: before the first election.
using raft_term = tagged_number<struct raft_term_tag>;

/// Position of an entry in a partition's log, from 1 without gaps. 0: before the first entry.
using log_index = tagged_number<struct log_index_tag>;

/// Id of a partition, which is one Raft group. 0: the system partition.
using partition_id = tagged_number<struct partition_id_tag>;

/// Partition that stores the partition map and the roster of members.
inline constexpr partition_id system_partition{0};

/// Identity of a node. 0: no node.
///
/// The lower half is the node's number, which follows from its name. The upper half is the number of its disk, random
/// for each new disk. A node with a wiped disk is therefore another member, which has never voted. Applications see ids
/// without the disk, and may use them in requests.
using node_id = tagged_number<struct node_id_tag>;

/// Highest number of a node.
inline constexpr std::uint64_t node_number_max = 0xffffffff;

/// Returns the id without the number of the disk.
[[nodiscard]] constexpr node_id without_disk(node_id id) noexcept {
  return node_id{id.value() & node_number_max};
}

/// True if both ids belong to the same node, perhaps with different disks.
[[nodiscard]] constexpr bool is_same_node(node_id one, node_id other) noexcept {
  return without_disk(one) == without_disk(other);
}

/// Version of the partition map. Each change raises it by one. 0: no map yet.
using map_version = tagged_number<struct map_version_tag>;

/// Version of the roster. Each change raises it by one. 0: no roster yet.
using roster_version = tagged_number<struct roster_version_tag>;

/// Id of a change of the partition map: the index of its first entry in the log of partition 0.
using operation_id = tagged_number<struct operation_id_tag>;

/// Version of a partition's ownership of keys. Each change of ownership raises it. 0 in a request: no check.
using generation = tagged_number<struct generation_tag>;

/// Id that a client chooses for its session. It must be unique among all clients with a session. 0: no session.
using client_id = tagged_number<struct client_id_tag>;

/// Number of a write of one core to its log. Writes become durable in this order.
using write_sequence = tagged_number<struct write_sequence_tag>;

/// Length of time.
using duration = std::chrono::microseconds;

/// Time of a node's monotonic clock, since an arbitrary epoch. Times of different nodes cannot be compared.
using time_point = std::chrono::time_point<struct node_clock_tag, duration>;

/// Replicas that may answer a read, and the guarantee of the answer.
enum class read_policy : std::uint8_t {
  leader,   ///< The leader, after it has confirmed its leadership: linearizable.
  follower, ///< Any replica, after its leader has confirmed its leadership: linearizable.
  local,    ///< Any replica, without delay: its applied state, which may be old.
};

/// Address where a node listens: a numeric IP address or host name, and a TCP port.
struct endpoint {
  std::string host;
  std::uint16_t port = 0;

  auto operator<=>(const endpoint&) const = default;

  template <class Inspector>
  friend auto inspect(Inspector& f, endpoint& x) {
    return cafx::inspect_each(f, x.host, x.port);
  }
};

/// Returns "host:port", with brackets around an IPv6 address.
std::string to_string(const endpoint& x);

/// Node with its address.
struct node_info {
  node_id id;
  endpoint address;
  std::string name = {}; ///< Name of the node. Empty: not known. Comparisons ignore it.

  friend bool operator==(const node_info& x, const node_info& y) noexcept {
    return x.id == y.id && x.address == y.address;
  }

  friend auto operator<=>(const node_info& x, const node_info& y) noexcept {
    auto order = x.id <=> y.id;
    return order != 0 ? order : x.address <=> y.address;
  }

  template <class Inspector>
  friend auto inspect(Inspector& f, node_info& x) {
    return cafx::inspect_each(f, x.id, x.address, x.name);
  }
};

} // namespace kommander

template <class Tag>
struct std::hash<kommander::tagged_number<Tag>> {
  std::size_t operator()(kommander::tagged_number<Tag> x) const noexcept {
    return std::hash<std::uint64_t>{}(x.value());
  }
};
