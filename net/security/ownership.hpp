/// Binds sessions and tickets to the credential of their sender (docs/reference/sessions.md).
///
/// A port calls `bind_to` exactly once for each such external request, after the permission check. The result travels
/// with the request, so the leader needs no credentials.
#pragma once

#include "kommander/config.hpp"
#include "kommander/proposals.hpp"

namespace kommander::net {

/// Sets `owner`, and replaces `client` with a one-way hash of the credential and that id. If anonymous callers are
/// administrators, `client` is unchanged and `owner` becomes 0. A secret id is hashed alone; see secret_session.hpp.
void bind_to(const caller& sender, propose& request);
void bind_to(const caller& sender, propose_batch& request);

/// Sets `owner`. An administrator gets 0, and may therefore commit or roll back any proposal.
void bind_to(const caller& sender, commit_proposal& request);
void bind_to(const caller& sender, rollback_proposal& request);

} // namespace kommander::net
