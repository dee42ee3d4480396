/// Cryptographic primitives for the shared secret: HMAC-SHA256 and HKDF from OpenSSL, and integer encoding.
#pragma once

#include <array>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "net/security/openssl.hpp"

namespace kommander::net {

inline constexpr std::size_t key_bytes = 32;

/// A key, or a SHA-256 hash.
using key_array = std::array<unsigned char, key_bytes>;

/// HMAC-SHA256 under one key, for any number of messages.
class hmac_sha256 {
public:
  /// Has no key, so `compute` fails.
  hmac_sha256() = default;

  explicit hmac_sha256(const key_array& key);

  /// Hashes the concatenation of `parts`. If it returns false, no message may be sent or accepted.
  [[nodiscard]] bool compute(std::initializer_list<std::string_view> parts, key_array& out);

private:
  std::unique_ptr<EVP_MAC_CTX, openssl_deleter<EVP_MAC_CTX_free>> context_;
};

/// Derives a key from `secret` for the purpose `info`, using HKDF-SHA256 (RFC 5869). Returns false if OpenSSL fails.
[[nodiscard]] bool derive_key(std::string_view secret, std::string_view salt, std::string_view info, key_array& out);

/// Computes the SHA-256 of the concatenation of `parts`. Returns false if OpenSSL fails.
[[nodiscard]] bool hash_of(std::initializer_list<std::string_view> parts, key_array& out);

/// Fills `out` with cryptographic random bytes. Returns false if the system has none.
[[nodiscard]] bool fill_random(std::span<unsigned char> out);

/// Compares in constant time, so that timing does not reveal where the values differ.
[[nodiscard]] bool constant_time_equal(std::string_view one, std::string_view other) noexcept;

/// Overwrites a secret in memory.
void wipe(std::span<char> secret) noexcept;

inline std::string_view view_of(std::span<const unsigned char> octets) noexcept {
  return {reinterpret_cast<const char*>(octets.data()), octets.size()};
}

} // namespace kommander::net
