/// Restricts a credential to store requests within its key prefixes, on both the client port and HTTP (permissions.md).
#pragma once

#include "messages.hpp"

namespace kv {

/// See `kommander::key_confinement`.
kommander::failure_or<kommander::bytes> confine(const kommander::caller& sender,
                                                const kommander::confined_request& request);

/// Returns `unauthorized` if the watch covers no key that `sender` may use.
kommander::failure_or<kommander::done> check_watch(const kommander::caller& sender, const watch_request& request);

} // namespace kv
