/// Why a node rejects a peer's connection, and the wire encoding of that. Free of CAF.
///
/// A rejection frame holds one readable sentence, in which a fixed prefix or suffix is the code. Nodes of other releases
/// act on these markers, so they are frozen.
#pragma once

#include <string>
#include <string_view>

namespace kommander {

enum class peer_rejection {
  not_a_member,     ///< Every joining node gets it once, so it is not worth a warning.
  stale_copy,       ///< The peer runs on a stale copy of its disk, and must stop taking part.
  machine_mismatch, ///< The peer serves another state machine.
  other,
};

/// Indexed by `peer_rejection`.
inline constexpr std::pair<std::string_view, std::string_view> peer_rejection_markers[] = {
  {"", " is not a member"}, {"it runs on an old copy of its disk", ""}, {"it serves ", ""}, {"", ""}};

inline std::string encode_peer_rejection(peer_rejection code, std::string_view details) {
  auto [prefix, suffix] = peer_rejection_markers[static_cast<int>(code)];
  return std::string{prefix}.append(details).append(suffix);
}

inline peer_rejection decode_peer_rejection(std::string_view encoded) {
  for (auto code = 0;; ++code) // `other` matches anything
    if (auto [prefix, suffix] = peer_rejection_markers[code]; encoded.starts_with(prefix) && encoded.ends_with(suffix))
      return peer_rejection{code};
}

} // namespace kommander
