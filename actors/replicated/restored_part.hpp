/// Payload of the `control` entries with which the log of a restored partition begins: the state that the application's
/// state machine had at the backup, in parts. Every replica delivers them like entries, and its state machine imports
/// them as it imports a snapshot. So neither a restart nor a new replica needs the backup. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "kommander/types.hpp"

namespace kommander {

struct restored_part {
  log_index index;          ///< Entry of the last part. The imported state includes everything up to it.
  std::uint64_t offset = 0; ///< Position of `data` in the whole state.
  bytes data;
  bool last = false;

  friend bool operator==(const restored_part&, const restored_part&) = default;
};

bytes encode(const restored_part& part);

/// True if the payload of a `control` entry is a part. Steps of operations begin with another byte.
bool is_restored_part(const bytes& payload) noexcept;

/// Parses a part. Unset unless `payload` is exactly the output of `encode`.
std::optional<restored_part> decode_restored_part(const bytes& payload);

} // namespace kommander
