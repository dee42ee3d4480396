/// Little- and big-endian encoding of fixed-width integers of up to eight bytes. Pure.
#pragma once

#include <endian.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace kommander {

inline std::uint64_t read_little_endian(std::string_view field) noexcept {
  std::uint64_t number = 0;
  field.copy(reinterpret_cast<char*>(&number), sizeof number);
  return le64toh(number);
}

inline std::uint64_t read_big_endian(std::string_view field) noexcept {
  std::uint64_t number = 0;
  for (auto next : field)
    number = number << 8 | static_cast<std::uint8_t>(next);
  return number;
}

/// Fills `field` with the low-order bytes of `number`, least significant first.
inline void write_little_endian(std::span<char> field, std::uint64_t number) noexcept {
  number = htole64(number);
  std::string_view{reinterpret_cast<const char*>(&number), sizeof number}.copy(field.data(), field.size());
}

/// Fills `field` with the low-order bytes of `number`, most significant first.
inline void write_big_endian(std::span<char> field, std::uint64_t number) noexcept {
  write_little_endian(field, number);
  std::reverse(field.begin(), field.end());
}

inline std::string little_endian(std::uint64_t number, std::size_t size) {
  std::string field(size, '\0');
  write_little_endian(field, number);
  return field;
}

inline std::string big_endian(std::uint64_t number, std::size_t size) {
  std::string field(size, '\0');
  write_big_endian(field, number);
  return field;
}

} // namespace kommander
