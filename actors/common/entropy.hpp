/// System randomness for ids and seeds, which cores receive as plain values. Keys and nonces come from OpenSSL.
#pragma once

#include <cstdint>
#include <random>

namespace kommander {

/// Never returns 0, which means "no id".
inline std::uint64_t random_nonzero() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>{1, UINT64_MAX}(device);
}

} // namespace kommander
