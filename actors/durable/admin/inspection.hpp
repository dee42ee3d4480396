/// Operator queries about durable actors. Each partition's store serves its own hash range, and the inspector merges
/// the responses. The request types are in kommander/durable.hpp.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "actors/durable/index/index_query.hpp"
#include "actors/durable/runtime.hpp"
#include "actors/durable/storage/rows.hpp"

namespace kommander::durable {

/// Serves the `bytes` alternative of a `store_query`. Throws only on a disk error.
bytes serve_inspection(const application& app, const host_metrics& counters, const bytes& payload,
                       const machine_query& context, const partition_rows& rows);

/// Computes `resolve_request::fingerprint` from the listed row's value or, for a channel, from its oldest outbox row.
/// Retries do not change the fingerprint.
std::uint64_t fingerprint_of(row_kind kind, const bytes& value);

/// For `raft_parts::audit_worker`: describes a repair, or a request to retry or delete a problem, without any content.
std::string audit_message(const worker_request& request);

/// Starts an inspector that sees only the actors `sender` may use. `to` is a local `raft_actor` or a `client_actor`,
/// and the inspector keeps it alive. `timeout` covers a whole request.
durable_inspector spawn_inspector(const feed_source& to, millis timeout,
                                  caller sender = {{}, {}, access_level::administer});

/// Queries all partitions through `to`, and calls `on_done` once, in an actor. The caller has checked the permissions.
void query_index(const feed_source& to, millis timeout, index_query request,
                 std::function<void(failure_or<index_response>)> on_done);

/// Returns a node's metrics and problems. `rows` sums the row counts of the partitions in `live.hosted`.
application_report build_report(const application& app, const host_metrics::snapshot& live, const row_counts& rows,
                                std::chrono::steady_clock::time_point now);

/// Returns the function for `raft_parts::component_reports`, which holds the store until the node stops.
std::function<application_report()> make_report(std::shared_ptr<const application> app,
                                                std::shared_ptr<const host_metrics> counters, row_store store,
                                                std::string release);

} // namespace kommander::durable
