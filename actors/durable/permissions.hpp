/// What a credential may do with durable actors. Both ports use these checks; docs/operations/permissions.md has the rules.
#pragma once

#include "actors/durable/admin/queries.hpp"

namespace kommander::durable {

/// Returns `unauthorized` if `sender` must not inspect this actor.
std::optional<failure> check_inspection_access(const caller& sender, const durable_id& actor);

/// Returns `unauthorized` unless `sender` may inspect all actors.
std::optional<failure> check_full_inspection_access(const caller& sender);

/// Returns `unauthorized` if `sender` must not send this offered message to the actor with this name.
std::optional<failure> check_message_access(const caller& sender, const detail::http_offer& offer,
                                            const std::string& name, bool has_key);

/// Narrows a listing to the actors that `sender` may inspect. Returns `unauthorized` if none remain.
std::optional<failure> narrow_listing(const caller& sender, list_query& listing);

/// Narrows a query to the actors that `sender` may use. Returns `unauthorized` if none remain, or if the index is neither
/// offered nor open to `sender` through the grant `inspect`.
std::optional<failure> narrow_query(const caller& sender, index_query& request, bool is_offered);

/// Returns the value for `raft_parts::confine`. It admits offered messages and queries, and inspector requests.
key_confinement confinement(std::vector<detail::http_offer> messages, std::vector<detail::index_offer> indexes = {});

} // namespace kommander::durable
