/// Hashes that distribute keys over buckets and partitions. They are defined for all inputs and independent of the
/// machine, so that clients in every language compute the same values. They hash the UTF-8 bytes of a key. Free of
/// CAF.
#pragma once

#include <cstdint>
#include <string_view>

namespace kommander {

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

/// Return the part of `key` before the first or last `separator`, so that keys with the same prefix stay together.
/// Return the whole key if it does not contain the separator, or if the separator is empty.
std::string_view before_first(std::string_view key, std::string_view separator) noexcept;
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
