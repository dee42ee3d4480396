/// Keeps the library's client in one session when its credential gets another name (docs/reference/sessions.md). Pure.
///
/// A port hashes a session's id with the credential's name, because a program may choose an id that others can guess. A
/// retry under another name would then be applied again. The client's ids are random and never stored, so knowing one
/// proves ownership, and the port hashes it without a name.
#pragma once

#include <cstdint>

#include "kommander/types.hpp"

namespace kommander {

/// The value of `propose::owner` that tells a port that the id is such a secret.
inline constexpr std::uint64_t secret_session_mark = UINT64_MAX;

/// Ports of earlier formats ignore the mark, so a retry at one of them would get another id.
inline constexpr std::uint8_t secret_session_format = 4;

/// Returns the id that the log has. Stored sessions depend on this function, so it must never change.
client_id public_id_of(client_id secret);

} // namespace kommander
