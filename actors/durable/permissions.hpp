/// What a credential may do with durable actors. Both ports use these checks; net/permissions.md has the rules.
#pragma once

#include "actors/durable/admin/queries.hpp"

namespace kommander::durable {

/// Returns `unauthorized` if `sender` must not inspect this actor.
std::optional<failure> check_inspection_access(const caller& sender, const durable_id& actor);

/// Returns `unauthorized` if `sender` must not send this offered message to the actor with this name.
std::optional<failure> check_message_access(const caller& sender, const detail::http_offer& offer,
                                            const std::string& name, bool has_key);

/// Narrows a listing to the actors that `sender` may inspect. Returns `unauthorized` if none remain.
std::optional<failure> narrow_listing(const caller& sender, list_query& listing);

/// Returns the value for `raft_parts::confine`. It admits offered messages and inspector requests.
key_confinement confinement(std::vector<detail::http_offer> offers);

} // namespace kommander::durable
