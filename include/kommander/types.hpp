/// Payloads, identifiers, positions, timestamps and hashes of keys. Each has its own type, so that the compiler detects a term in place of an
/// index. Free of CAF, because the cores include this header.
#pragma once

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "kommander/detail/caf/inspect.hpp"

namespace kommander {

/// Immutable sequence of bytes. A copy costs one atomic increment, whatever the size. A slice shares the memory of its
/// owner. Safe to read from any thread.
class bytes {
public:
  bytes() noexcept = default;

  /// Takes ownership of `content` without copying it.
  explicit bytes(std::string content) {
    if (content.empty())
      return;
    owner_ = std::make_shared<const std::string>(std::move(content));
    view_ = *owner_;
  }

  /// Returns a copy of `content`.
  static bytes copy(std::string_view content) {
    return bytes{std::string{content}};
  }

  /// Returns the bytes [offset, offset + length), which share this memory. Empty if the range exceeds `size()`.
  [[nodiscard]] bytes slice(std::size_t offset, std::size_t length) const {
    bytes result;
    if (length > 0 && offset + length <= view_.size()) {
      result.owner_ = owner_;
      result.view_ = view_.substr(offset, length);
    }
    return result;
  }

  /// Returns a copy with its own memory, so that a small slice does not keep a large owner alive.
  [[nodiscard]] bytes compacted() const {
    return owner_ && owner_->size() != view_.size() ? copy(view_) : *this;
  }

  /// Returns the memory that this object shares. The pointer expires with the last copy or slice.
  [[nodiscard]] std::weak_ptr<const std::string> owner() const noexcept {
    return owner_;
  }

  /// Returns the first byte. No zero byte follows the last one.
  [[nodiscard]] const char* data() const noexcept {
    return view_.data();
  }

  /// Returns the number of bytes.
  [[nodiscard]] std::size_t size() const noexcept {
    return view_.size();
  }

  /// True if there are no bytes.
  [[nodiscard]] bool empty() const noexcept {
    return view_.empty();
  }

  /// Returns the bytes as a view, which is valid as long as this object or a copy.
  [[nodiscard]] std::string_view view() const noexcept {
    return view_;
  }

  friend bool operator==(const bytes& x, const bytes& y) noexcept {
    return x.view_ == y.view_;
  }

private:
  std::shared_ptr<const std::string> owner_;
  std::string_view view_;
};

/// Unsigned 64-bit number that only compares with numbers of the same kind. `Tag` names the kind.
template <class Tag>
class tagged_number {
public:
  /// Type of the plain number.
  using value_type = std::uint64_t;

  constexpr tagged_number() noexcept = default;

  /// Gives a plain number its kind.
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

  /// Advances to the next position.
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

/// Returns the number in decimal digits.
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

/// Id of a node in its cluster. 0: no node. It has no relation to `caf::node_id`, which names a process.
///
/// The lower half is the node's number, which follows from its name. The upper half is the number of its disk, random
/// for each new disk. A node with a wiped disk is therefore another member, which has never voted. Applications see ids
/// without the disk, and may use them in requests.
using raft_id = tagged_number<struct raft_id_tag>;

/// Highest number of a node.
inline constexpr std::uint64_t node_number_max = 0xffffffff;

/// Returns the id without the number of the disk.
[[nodiscard]] constexpr raft_id without_disk(raft_id id) noexcept {
  return raft_id{id.value() & node_number_max};
}

/// True if both ids belong to the same node, perhaps with different disks.
[[nodiscard]] constexpr bool is_same_node(raft_id one, raft_id other) noexcept {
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

/// Last key hash.
inline constexpr std::uint32_t key_hash_max = 0x7fffffff;

/// Stands for "no key hash specified".
inline constexpr std::uint32_t any_key = 0xffffffff;

/// Length of time, in microseconds.
using time_span = std::chrono::microseconds;

/// Time of a node's monotonic clock, since an arbitrary epoch. Times of different nodes cannot be compared.
using time_point = std::chrono::time_point<struct node_clock_tag, time_span>;

/// Replicas that may answer a read, and the guarantee of the answer.
enum class read_policy : std::uint8_t {
  leader,   ///< The leader, after it has confirmed its leadership: linearizable.
  follower, ///< Any replica, after its leader has confirmed its leadership: linearizable.
  local,    ///< Any replica, without delay: its applied state, which may be old.
};

/// Address where a node listens: a numeric IP address or host name, and a TCP port.
struct endpoint {
  std::string host;       ///< Host name, or an IPv4 or IPv6 address without brackets.
  std::uint16_t port = 0; ///< TCP port. 0: none; for a listener, any free port.

  auto operator<=>(const endpoint&) const = default;

  template <class Inspector>
  friend auto inspect(Inspector& f, endpoint& x) {
    return cafx::inspect_each(f, x.host, x.port);
  }
};

/// Returns "host:port", with brackets around an IPv6 address.
std::string to_string(const endpoint& x);

/// Returns a text from outside for logs and terminals: control characters, marks of direction and invalid UTF-8 become `\xNN`.
/// The result is one line, and a second call does not change it.
std::string escaped(std::string_view text);

/// Node with its address.
struct node_info {
  raft_id id;            ///< Id of the node. 0: unknown.
  endpoint address;      ///< Address of its Raft port.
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

// -- hybrid logical clocks (Kulkarni et al., "Logical Physical Clocks", 2014) ------------------------------------------

/// Hybrid timestamp: 42 bits of milliseconds since 1970 and 22 bits of counter. The node id makes timestamps of
/// different nodes unique, and orders equal times.
struct hlc_timestamp {
  std::uint64_t time = 0; ///< (milliseconds << 22) | counter
  std::uint64_t node = 0; ///< Id of the node that issued the timestamp.

  static constexpr unsigned counter_bits = 22; ///< Number of the lower bits of `time` that hold the counter.

  /// Last valid millisecond, in the year 2107. The two years after it are reserved for timestamps issued from then on.
  static constexpr std::uint64_t milliseconds_max = (std::uint64_t{1} << 42) - (std::uint64_t{1} << 36);

  /// Returns the milliseconds since 1970.
  [[nodiscard]] constexpr std::uint64_t milliseconds() const noexcept {
    return time >> counter_bits;
  }

  /// Returns the counter, which orders the timestamps of one millisecond.
  [[nodiscard]] constexpr std::uint64_t counter() const noexcept {
    return time & ((std::uint64_t{1} << counter_bits) - 1);
  }

  auto operator<=>(const hlc_timestamp&) const = default;

  template <class Inspector>
  friend auto inspect(Inspector& f, hlc_timestamp& x) {
    return cafx::inspect_each(f, x.time, x.node);
  }
};

/// Returns "milliseconds.counter@node".
std::string to_string(const hlc_timestamp& x);

/// Parses the output of `to_string`; unset if the text is invalid.
std::optional<hlc_timestamp> parse_timestamp(std::string_view text);

/// Limit on how far all calls of `hybrid_clock::advance` together move a node's clock ahead, in one run of the node.
inline constexpr std::chrono::milliseconds clock_lead_max = std::chrono::hours{1};

/// Maximum time that a proposal waits for the leader's clock to pass its `not_before`.
inline constexpr std::chrono::milliseconds not_before_wait_max = std::chrono::seconds{2};

// -- hashes of keys --------------------------------------------------------------------------------------------------
//
// Hashes that distribute keys over buckets and partitions. They are defined for all inputs and independent of the
// machine, so that clients in every language compute the same values. They hash the UTF-8 bytes of a key.

/// Returns the xxHash64 with seed 0.
std::uint64_t hash64(std::string_view key) noexcept;

/// Returns the xxHash32 with seed 0.
std::uint32_t hash32(std::string_view key) noexcept;

/// Returns the share of one record in `state_chunk::digest`. Leave out what may differ between healthy replicas.
std::uint64_t record_digest(std::string_view key, std::string_view value) noexcept;

/// Returns `hash64` modulo `buckets`. The distribution is even, but almost all keys move when `buckets` changes. 0
/// buckets count as 1.
std::uint32_t static_hash(std::string_view key, std::uint32_t buckets) noexcept;

/// Returns a number in [low, high], derived from `hash64`. Returns `low` if the range is empty.
std::uint64_t hash_in_range(std::string_view key, std::uint64_t low, std::uint64_t high) noexcept;

/// Returns a bucket in [0, buckets) by jump consistent hashing (Lamping and Veach, 2014). One additional bucket moves
/// only one of `buckets + 1` keys, into the new bucket. 0 buckets count as 1.
std::uint32_t jump_hash(std::uint64_t key, std::uint32_t buckets) noexcept;

/// Returns `jump_hash` of a text. Its upper half is xxHash32 with seed 0xAAAAAAAA, its lower half with 0x55555555.
std::uint32_t consistent_hash(std::string_view key, std::uint32_t buckets) noexcept;

/// Returns the part of `key` before the first `separator`, so that keys with the same prefix stay together.
/// Returns the whole key if it does not contain the separator, or if the separator is empty.
std::string_view before_first(std::string_view key, std::string_view separator) noexcept;

/// As `before_first`, with the last `separator`.
std::string_view before_last(std::string_view key, std::string_view separator) noexcept;

/// Returns the position of a key in the key space [0, 2^31 - 1], shared by the partitions. It is the absolute value of
/// the lower half of `hash64` as a signed number; -2^31 becomes 2^31 - 1.
std::uint32_t routing_value(std::string_view key) noexcept;

/// Returns the position of a key with this `hash64`.
std::uint32_t routing_value_of_hash(std::uint64_t hash) noexcept;

/// Returns the key hash: `routing_value` of the part before the last '/'. So "orders/17" and "orders/18" stay together.
std::uint32_t route_key(std::string_view key) noexcept;

/// Returns `routing_value` of the whole `prefix`, which is the key hash of all keys "prefix/...".
std::uint32_t route_prefix(std::string_view prefix) noexcept;

} // namespace kommander

/// Makes ids and positions keys of unordered containers.
template <class Tag>
struct std::hash<kommander::tagged_number<Tag>> {
  std::size_t operator()(kommander::tagged_number<Tag> x) const noexcept {
    return std::hash<std::uint64_t>{}(x.value());
  }
};
