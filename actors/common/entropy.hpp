/// Random numbers of the machine, for ids and seeds. A core gets them as values. Keys and nonces come from OpenSSL.
#pragma once

#include <cstdint>
#include <random>

namespace kommander {

/// Never returns 0, which means "no id".
inline std::uint64_t draw_entropy() {
  std::random_device device;
  return std::uniform_int_distribution<std::uint64_t>{1, UINT64_MAX}(device);
}

} // namespace kommander
