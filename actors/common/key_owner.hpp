/// Binds an idempotency key to the credential that has used it first. Pure.
#pragma once

#include <atomic>
#include <cstdint>

namespace kommander {

/// The newest format that the cluster uses, as far as a node knows. Its ports read it through `node_local`.
struct cluster_format {
  std::atomic<std::uint8_t> value = 0;
};

/// Nodes of earlier formats cannot read an owner, so none is sent or stored before the cluster has this one.
inline constexpr std::uint8_t key_owner_format = 4;

/// True if the caller with this `caller::key_owner` may get the result of a key whose owner is `stored`. The owner is no
/// part of a key's name, because a retry under another credential would then be applied twice.
inline bool may_retry_key(std::uint64_t owner, bool is_administrator, std::uint64_t stored) noexcept {
  return owner == 0 || stored == 0 || owner == stored || is_administrator;
}

} // namespace kommander
