/// Copies of deleted data in the rows of durable actors. An erasure waits for them, redacts them, or reports them.
#pragma once

#include "actors/durable/index/definitions.hpp"
#include "kommander/store.hpp"

namespace kommander::durable {

/// For `store_rules::delays_erasure`.
std::uint64_t digest_of_leftover(std::string_view name, const key_rows& rows);

/// For `store_rules::redact`. Selects the keyed responses and history entries of all actors, because any may quote
/// deleted data. A redacted key still prevents a second run.
std::optional<redaction> redact_result(std::string_view name, const key_rows& rows);

/// For `store_rules::survives_erasure`. It counts those of all actors, because a message can hold anyone's data.
std::string describe_stuck_payloads(const row_counts& rows, const index_catalog& indexes);

} // namespace kommander::durable
