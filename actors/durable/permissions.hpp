/// What a credential may do with durable actors. Both ports use these checks; net/services.md has the rules.
#pragma once

#include "actors/durable/questions.hpp"

namespace kommander::durable {

/// Returns `unauthorized` if the actor is outside the limits of `sender`.
std::optional<failure> check_actor_access(const caller& sender, const durable_id& actor);

/// Returns `unauthorized` if `sender` must not send this offered message to the actor with this name.
std::optional<failure> check_message_access(const caller& sender, const detail::http_offer& offer,
                                            const std::string& name, bool has_key);

/// Narrows a listing to the actors of `sender`. Returns `unauthorized` if none remains.
std::optional<failure> narrow_listing(const caller& sender, read_listed& listing);

/// Returns the value for `raft_parts::confine`. It accepts offered messages and the requests of an inspector.
key_confinement confinement(std::vector<detail::http_offer> offers);

} // namespace kommander::durable
