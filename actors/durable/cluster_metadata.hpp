// Reads and updates the named values in partition 0, through a local node or a client. Nothing here blocks.
#pragma once

#include <functional>
#include <string>

#include "actors/durable/protocol.hpp"
#include "kommander/workers.hpp"

namespace kommander::durable {

/// Runs once, in an actor, and must not block.
using metadata_callback = std::function<void(failure_or<bytes>)>;

/// Replaces the value with what `change` returns, by compare-and-set, and reports the new value. Appends no entry if
/// `change` fails or changes nothing. `change` must be idempotent: after a lost response, it sees its own result.
void update_metadata(const feed_source& to, std::string key,
                     std::function<failure_or<bytes>(const bytes& current)> change, millis timeout,
                     metadata_callback on_done);

/// Makes one attempt, and calls `on_done` in `self`. A compare-and-set returns an empty value, or `version_conflict`.
void request_metadata(caf::scheduled_actor& self, const caf::strong_actor_ptr& to, const metadata_request& request,
                      millis timeout, std::function<void(failure_or<detail::metadata_value>)> on_done);

/// Gets a local node's map once it has all changes that were committed before the call.
void request_current_map(caf::scheduled_actor& self, const raft_actor& node, millis timeout,
                         std::function<void(failure_or<partition_map>)> on_done);

/// True if the request would end the pause after a restore.
bool ends_pause(const metadata_request& request);

/// Fails with `schema_conflict` if a member reports that its release cannot read the data. `node` is a local one.
void check_releases(caf::scheduled_actor& self, const raft_actor& node, std::function<void(failure_or<done>)> on_done);

/// Returns the `metadata_request` in a `host_task`. Other tasks cost one comparison.
std::optional<metadata_request> parse_metadata_task(const bytes& task);

/// Serves a client's request. Clients cannot change the partition map, so a host does it for them.
void serve_metadata_task(caf::scheduled_actor& self, const raft_actor& node, const metadata_request& request,
                         caf::typed_response_promise<worker_response> promise);

} // namespace kommander::durable
