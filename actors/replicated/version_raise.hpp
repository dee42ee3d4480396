/// Payload of the `control` entry that raises a partition's state machine version. The leader appends it when the map
/// has a higher version. Partition 0 needs none, because the map is its own state. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "kommander/detail/encoding.hpp"

namespace kommander {

struct version_raise {
  /// First payload byte. Other `control` entries start with a small format version, or with the restored-part tag.
  static constexpr std::uint8_t mark = 0xf2;

  std::uint32_t version = 1;
};

inline bytes encode(const version_raise& raise) {
  std::string result;
  byte_writer out{result};
  out.put_byte(version_raise::mark);
  out(raise.version);
  return bytes{std::move(result)};
}

/// Unset unless `payload` is exactly the output of `encode`.
inline std::optional<version_raise> decode_version_raise(const bytes& payload) {
  byte_reader in{payload};
  if (in.get_byte() != version_raise::mark)
    return std::nullopt;
  version_raise raise;
  in(raise.version);
  return in.complete() ? std::optional{raise} : std::nullopt;
}

} // namespace kommander
