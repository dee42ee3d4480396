/// Restricts a credential to store requests within its key prefixes, on both the client port and HTTP.
#pragma once

#include "actors/kv/messages.hpp"

namespace kommander::kv {

/// See `key_confinement`.
failure_or<bytes> confine(const caller& sender, const confined_request& request);

/// Returns `unauthorized` if the watch covers no key that `sender` may use.
failure_or<done> check_watch(const caller& sender, const watch_request& request);

} // namespace kommander::kv
