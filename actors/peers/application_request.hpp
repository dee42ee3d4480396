/// Requests of applications on their way to the leader on another node, and the answers. Free of CAF.
#pragma once

#include <utility>
#include <variant>

#include "kommander/proposals.hpp"

namespace kommander {

using application_request = std::variant<propose, propose_batch, commit_proposal, rollback_proposal, checkpoint, query>;
using application_answer = std::variant<propose_result, propose_batch_result, query_result>;

// Type of the answer to each request. Only declared, for `application_answer_to`.
propose_result application_reply(const propose&);
propose_batch_result application_reply(const propose_batch&);
propose_result application_reply(const commit_proposal&);
propose_result application_reply(const rollback_proposal&);
propose_result application_reply(const checkpoint&);
query_result application_reply(const query&);

template <class Request>
using application_answer_to = decltype(application_reply(std::declval<const Request&>()));

/// Returns the key hash that selects the partition of a request. `any_key`: the request names its partition.
template <class Request>
std::uint32_t routing_key(const Request& request) noexcept {
  if constexpr (std::is_same_v<Request, checkpoint>) {
    return any_key;
  } else if constexpr (std::is_same_v<Request, propose_batch>) {
    if (!request.partition)
      for (const auto& each : request.entries)
        if (each.key_hash != any_key)
          return each.key_hash;
    return any_key;
  } else {
    return request.partition ? any_key : request.key_hash;
  }
}

/// Returns the answer that refuses a request. Each entry of a batch has the same result.
template <class Request>
application_answer_to<Request> refusal_of(const Request& request, status code, node_info leader, std::string reason) {
  if constexpr (std::is_same_v<Request, propose_batch>) {
    propose_result each{code, {}, {}, std::move(leader), std::move(reason)};
    return {{request.entries.size(), std::move(each)}};
  } else {
    application_answer_to<Request> answer;
    answer.code = code;
    answer.leader = std::move(leader);
    answer.reason = std::move(reason);
    return answer;
  }
}

} // namespace kommander
