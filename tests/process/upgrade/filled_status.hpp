/// A status with a value in every field, so that its encoding shows fields that are lost or have changed places.
#pragma once

#include "actors/caf/status_fields.hpp"

namespace kommander::test {

/// A value depends on its position only, so adding a field leaves the others unchanged.
template <class T>
void fill_status(T& x, unsigned seed = 1) {
  auto fill_next = [next = seed * 37](auto& part) mutable { test::fill_status(part, ++next % 127); };
  [[maybe_unused]] auto fill_all = [&](auto&... parts) { (fill_next(parts), ...); };
  if constexpr (detail::status_type<T>) {
    detail::for_each_status_field(x, [&](auto field) { fill_next(field.value); });
  } else if constexpr (detail::is_instance<T, std::vector>) {
    x.resize(2);
    fill_all(x[0], x[1]);
  } else if constexpr (std::is_same_v<T, node_info>) {
    fill_all(x.id, x.address.host, x.address.port);
  } else if constexpr (std::is_same_v<T, split_basis>) {
    fill_all(x.current, x.middle.key_hash, x.middle.bytes_below, x.divisible);
  } else if constexpr (std::is_same_v<T, application_report>) {
    fill_all(x.tables, x.problems);
  } else if constexpr (std::is_same_v<T, hlc_timestamp>) {
    fill_all(x.time, x.node);
  } else if constexpr (std::is_same_v<T, std::string>) {
    x = std::to_string(seed);
  } else {
    x = static_cast<T>(std::is_enum_v<T> || std::is_same_v<T, bool> ? seed % 2 : seed);
  }
}

} // namespace kommander::test
