/// Holds a credential to the store's requests and to its prefixes. The client port and the HTTP routes both use these functions; rights.md has the rules.
#pragma once

#include "messages.hpp"

namespace kv {

/// See `kommander::key_confinement`.
kommander::failure_or<kommander::bytes> confine(const kommander::caller& sender,
                                                const kommander::confined_request& request);

/// Returns `unauthorized` if a watch has no key of `sender`.
kommander::failure_or<kommander::done> check_watch(const kommander::caller& sender, const watch_request& what);

} // namespace kv
