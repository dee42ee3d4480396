/// Application requests that are forwarded to a remote leader, and their responses. Free of CAF.
#pragma once

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "kommander/proposals.hpp"

namespace kommander {

using application_request =
  std::variant<propose, propose_batch, commit_proposal, rollback_proposal, checkpoint, query, worker_request>;
using application_response = std::variant<propose_result, propose_batch_result, query_result, worker_result>;

// Maps each request type to its response type for `application_response_to`. Never defined.
propose_result application_reply(const propose&);
propose_batch_result application_reply(const propose_batch&);
propose_result application_reply(const commit_proposal&);
propose_result application_reply(const rollback_proposal&);
propose_result application_reply(const checkpoint&);
query_result application_reply(const query&);
worker_result application_reply(const worker_request&);

template <class Request>
using application_response_to = decltype(application_reply(std::declval<const Request&>()));

/// Placeholder for a request whose key has no known owner. No partition has this id.
inline constexpr partition_id no_partition{UINT64_MAX};

/// Returns the partition that a request names, or `no_partition`.
template <class Request>
partition_id requested_partition_id(const Request& request) noexcept {
  return std::optional<partition_id>{request.partition}.value_or(no_partition);
}

/// The key hash to route by. `any_key`: the request specifies its partition, or has no key.
template <class Request>
std::uint32_t routing_key(const Request& request) noexcept {
  if constexpr (std::is_same_v<Request, checkpoint>)
    return any_key;
  else if constexpr (std::is_same_v<Request, propose_batch>)
    return request.partition || request.entries.empty() ? any_key : request.entries.front().key.hash();
  else
    return request.partition ? any_key : request.key.hash();
}

/// Returns an error if the request has no unambiguous destination.
template <class Request>
std::optional<failure> check_destination(const Request& request) {
  auto has_key = [](const auto& content) { return static_cast<bool>(content.key); };
  auto any_has_key = false;
  if constexpr (std::is_same_v<Request, propose_batch>) {
    any_has_key = std::ranges::any_of(request.entries, has_key);
    if (!request.partition && any_has_key && !std::ranges::all_of(request.entries, has_key))
      return invalid_argument(
        "the batch names no partition, and one of its entries has no key: set the key of each entry");
  } else {
    any_has_key = has_key(request);
  }
  if (!request.partition && !any_has_key)
    return invalid_argument(
      "the request names neither a key nor a partition: set the key that it concerns, or the partition");
  if (request.partition == system_partition && any_has_key)
    return invalid_argument("the request names a key and partition 0, which owns no keys: omit the partition, and the "
                            "node finds the owner of the key");
  if constexpr (requires { request.expected_term; })
    if (!request.partition && request.expected_term) // the next owner of the key may have the same term
      return invalid_argument(
        "the request has an expected_term, but no partition: a term belongs to one partition, so name it");
  return std::nullopt;
}

inline std::optional<failure> check_destination(const checkpoint&) {
  return std::nullopt;
}

/// Builds an error response for a request. All entries of a batch get the same result.
template <class Request>
application_response_to<Request> rejection_of(const Request& request, status code, node_info leader, std::string reason,
                                              std::chrono::milliseconds retry_after = {}) {
  if constexpr (std::is_same_v<Request, propose_batch>) {
    propose_result each{code, {}, {}, std::move(leader), std::move(reason)};
    each.retry_after = retry_after;
    return {{request.entries.size(), std::move(each)}};
  } else {
    application_response_to<Request> response;
    response.code = code;
    response.leader = std::move(leader);
    response.reason = std::move(reason);
    response.retry_after = retry_after;
    return response;
  }
}

} // namespace kommander
