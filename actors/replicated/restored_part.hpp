/// Payload of the `control` entries at the start of a restored partition's log: the application state from the backup,
/// split into parts. Every replica delivers them like ordinary entries, and its state machine imports them like a
/// snapshot, so neither a restart nor a new replica needs the backup. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "kommander/types.hpp"

namespace kommander {

struct restored_part {
  log_index index;          ///< Index of the last part. The imported state covers everything up to it.
  std::uint64_t offset = 0; ///< Position of `data` in the whole state.
  bytes data;
  bool last = false;

  friend bool operator==(const restored_part&, const restored_part&) = default;
};

bytes encode(const restored_part& part);

/// True if a `control` payload is a restored part. Operation steps start with a different byte.
bool is_restored_part(const bytes& payload) noexcept;

/// Parses a part. Unset unless `payload` is exactly the output of `encode`.
std::optional<restored_part> decode_restored_part(const bytes& payload);

} // namespace kommander
