/// Payloads, ids, log positions, timestamps and key hashes. Each has a distinct type, so the compiler catches a term
/// passed as an index. Free of CAF, because the cores include this header.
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

/// An immutable, reference-counted byte string. Copying costs one atomic increment, and slices share the underlying
/// buffer. Safe to read from any thread.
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

  /// Returns a copy with its own buffer, so that a small slice does not keep a large buffer alive.
  [[nodiscard]] bytes compacted() const {
    return owner_ && owner_->size() != view_.size() ? copy(view_) : *this;
  }

  /// Returns the shared buffer. The pointer expires with the last copy or slice.
  [[nodiscard]] std::weak_ptr<const std::string> owner() const noexcept {
    return owner_;
  }

  /// Returns a pointer to the first byte. The data is not NUL-terminated.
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

  /// Returns a view that stays valid as long as this object or a copy exists.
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

/// A strongly typed 64-bit unsigned integer, comparable only to numbers with the same `Tag`.
template <class Tag>
class tagged_number {
public:
  /// The underlying integer type.
  using value_type = std::uint64_t;

  constexpr tagged_number() noexcept = default;

  /// Wraps a raw integer.
  constexpr explicit tagged_number(value_type value) noexcept : value_{value} {
    // nop
  }

  /// Returns the raw integer, for encoding and printing.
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

/// A Raft term (Raft paper, section 5.1); 0 before the first election.
using raft_term = tagged_number<struct raft_term_tag>;

/// An entry's position in a partition's log. Indexes are contiguous from 1; 0 is before the first entry.
using log_index = tagged_number<struct log_index_tag>;

/// Identifies a partition, which is one Raft group. 0 is the system partition.
using partition_id = tagged_number<struct partition_id_tag>;

/// The partition that stores the partition map and the roster.
inline constexpr partition_id system_partition{0};

/// Identifies a node in its cluster; 0 means none. Unrelated to `caf::node_id`, which identifies a process.
///
/// The low 32 bits are the node number, derived from its name. The high 32 bits are the disk number, chosen at random
/// for each new disk. A node with a wiped disk is therefore a new member that has never voted. Applications see ids
/// without the disk number and may use them in requests.
using raft_id = tagged_number<struct raft_id_tag>;

/// The highest node number.
inline constexpr std::uint64_t node_number_max = 0xffffffff;

/// Strips the disk number from an id.
[[nodiscard]] constexpr raft_id without_disk(raft_id id) noexcept {
  return raft_id{id.value() & node_number_max};
}

/// True if both ids belong to the same node, perhaps with different disks.
[[nodiscard]] constexpr bool is_same_node(raft_id one, raft_id other) noexcept {
  return without_disk(one) == without_disk(other);
}

/// Partition map version, incremented by each change. 0 means no map yet.
using map_version = tagged_number<struct map_version_tag>;

/// Roster version, incremented by each change. 0 means no roster yet.
using roster_version = tagged_number<struct roster_version_tag>;

/// Identifies a partition map operation by the index of its first entry in partition 0.
using operation_id = tagged_number<struct operation_id_tag>;

/// A partition's key ownership epoch, raised by each ownership change. In a request, 0 skips the check.
using generation = tagged_number<struct generation_tag>;

/// A client-chosen session id, which must be unique among all clients. 0 means no session.
using client_id = tagged_number<struct client_id_tag>;

/// Sequence number of a core's log writes, which become durable in this order.
using write_sequence = tagged_number<struct write_sequence_tag>;

/// The highest key hash.
inline constexpr std::uint32_t key_hash_max = 0x7fffffff;

/// Sentinel for "no key hash".
inline constexpr std::uint32_t any_key = 0xffffffff;

/// A duration in microseconds.
using time_span = std::chrono::microseconds;

/// A reading of a node's monotonic clock. The epoch is arbitrary, so readings from different nodes are not comparable.
using time_point = std::chrono::time_point<struct node_clock_tag, time_span>;

/// What the two clocks of a machine show at one moment.
struct clock_readings {
  time_span monotonic{}; ///< Since an arbitrary origin.
  time_span wall{};      ///< Since 1970.
};

/// Reads a machine's clocks when the actor clock shows `now`. Must be thread-safe, and must neither block nor throw.
using clock_source = std::function<clock_readings(time_point now)>;

/// Which replicas may serve a read, and with what consistency.
enum class read_policy : std::uint8_t {
  leader,   ///< The leader, after it has confirmed its leadership: linearizable.
  follower, ///< Any replica, after its leader has confirmed its leadership: linearizable.
  local,    ///< Any replica, immediately, from its applied state: may be stale.
};

/// Address where a node listens: a numeric IP address or host name, and a TCP port.
struct endpoint {
  std::string host;       ///< Host name, or an IPv4 or IPv6 address without brackets.
  std::uint16_t port = 0; ///< TCP port. 0 means none or, when listening, any free port.

  auto operator<=>(const endpoint&) const = default;

  template <class Inspector>
  friend auto inspect(Inspector& f, endpoint& x) {
    return cafx::inspect_each(f, x.host, x.port);
  }
};

/// Returns "host:port", with brackets around an IPv6 address.
std::string to_string(const endpoint& x);

/// Sanitizes untrusted text for logs and terminals: control characters, bidi marks and invalid UTF-8 become `\xNN`. The
/// result is a single line. Idempotent.
std::string escaped(std::string_view text);

/// Node with its address.
struct node_info {
  raft_id id;            ///< Node id, or 0 if unknown.
  endpoint address;      ///< Address of its Raft port.
  std::string name = {}; ///< Node name, or empty if unknown. Ignored in comparisons.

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
/// different nodes unique, and breaks ties.
struct hlc_timestamp {
  std::uint64_t time = 0; ///< (milliseconds << 22) | counter
  std::uint64_t node = 0; ///< Id of the node that issued the timestamp.

  static constexpr unsigned counter_bits = 22; ///< Number of low bits of `time` that hold the counter.

  /// Last valid millisecond, in the year 2107. The following two years are headroom for timestamps issued after it.
  static constexpr std::uint64_t milliseconds_max = (std::uint64_t{1} << 42) - (std::uint64_t{1} << 36);

  /// Returns the milliseconds since 1970.
  [[nodiscard]] constexpr std::uint64_t milliseconds() const noexcept {
    return time >> counter_bits;
  }

  /// Returns the logical counter, which orders timestamps within a millisecond.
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

/// Parses the output of `to_string`. Returns nothing for invalid input.
std::optional<hlc_timestamp> parse_timestamp(std::string_view text);

/// Limit on how far `hybrid_clock::advance` can move a node's clock ahead in total, per run of the node.
inline constexpr std::chrono::milliseconds clock_lead_max = std::chrono::hours{1};

/// Maximum time that a proposal waits for the leader's clock to pass its `not_before`.
inline constexpr std::chrono::milliseconds not_before_wait_max = std::chrono::seconds{2};

// -- key hashes ---- --------------------------------------------------------------------------------------------------
//
// These distribute keys over buckets and partitions. They hash a key's UTF-8 bytes, accept any input and are
// platform-independent, so clients in any language can compute the same values.

/// Returns the xxHash64 with seed 0.
std::uint64_t hash64(std::string_view key) noexcept;

/// Returns the xxHash32 with seed 0.
std::uint32_t hash32(std::string_view key) noexcept;

/// Returns one record's contribution to `state_chunk::digest`. Omit anything that may differ between healthy replicas.
std::uint64_t record_digest(std::string_view key, std::string_view value) noexcept;

/// Returns `hash64` modulo `buckets`. The distribution is even, but almost all keys move when `buckets` changes. 0
/// buckets count as 1.
std::uint32_t static_hash(std::string_view key, std::uint32_t buckets) noexcept;

/// Returns a number in [low, high], derived from `hash64`. Returns `low` if the range is empty.
std::uint64_t hash_in_range(std::string_view key, std::uint64_t low, std::uint64_t high) noexcept;

/// Returns a bucket in [0, buckets) by jump consistent hashing (Lamping and Veach, 2014). Adding a bucket moves only
/// one in `buckets + 1` keys, all into the new bucket. 0 buckets count as 1.
std::uint32_t jump_hash(std::uint64_t key, std::uint32_t buckets) noexcept;

/// Applies `jump_hash` to a string's xxHash32 with seeds 0xAAAAAAAA (high half) and 0x55555555 (low half).
std::uint32_t consistent_hash(std::string_view key, std::uint32_t buckets) noexcept;

/// Returns the part of `key` before the first `separator`, so that keys with the same prefix stay together.
/// Returns the whole key if it does not contain the separator, or if the separator is empty.
std::string_view before_first(std::string_view key, std::string_view separator) noexcept;

/// Returns the part of `key` before the last `separator`, or the whole key if the separator is absent or empty.
std::string_view before_last(std::string_view key, std::string_view separator) noexcept;

/// Maps a key into the partitioned key space [0, 2^31 - 1]: the absolute value of the low 32 bits of `hash64`, read as
/// a signed integer. -2^31 becomes 2^31 - 1.
std::uint32_t routing_value(std::string_view key) noexcept;

/// Returns the `routing_value` of a key with this `hash64`.
std::uint32_t routing_value_of_hash(std::uint64_t hash) noexcept;

/// Returns the key hash: `routing_value` of the part before the last '/'. So "orders/17" and "orders/18" stay together.
std::uint32_t route_key(std::string_view key) noexcept;

/// Returns `routing_value` of the whole `prefix`, which is the key hash of all keys "prefix/...".
std::uint32_t route_prefix(std::string_view prefix) noexcept;

} // namespace kommander

/// Allows tagged numbers as keys in unordered containers.
template <class Tag>
struct std::hash<kommander::tagged_number<Tag>> {
  std::size_t operator()(kommander::tagged_number<Tag> x) const noexcept {
    return std::hash<std::uint64_t>{}(x.value());
  }
};
