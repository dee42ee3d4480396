/// Encoding of `application_request` and `application_response`, for node_request.cpp.
///
/// `forward` and `timeout` are omitted: the receiver serves the request itself, under its own timeout. Only the
/// leader's id is sent, because every node knows its address and name.
#pragma once

#include "actors/rpc/application_request.hpp"
#include "kommander/detail/encoding.hpp"

namespace kommander {

/// Preserves invalid values too, so that the leader can reject them with a reason.
template <class Codec, class Span>
void duration_field(Codec& codec, Span& span) {
  auto count = static_cast<std::uint64_t>(span.count());
  codec(count);
  span = Span{static_cast<std::int64_t>(count)};
}

template <class Codec>
void status_code(Codec& codec, status& code) {
  codec.choice(code, static_cast<status>(UINT8_MAX));
  codec.require(is_valid(code));
}

/// Only `proposal_queue_full` carries `retry_after`.
template <class Codec, class Response>
void retry_after_field(Codec& codec, Response& response) {
  if (response.code == status::proposal_queue_full)
    duration_field(codec, response.retry_after);
}

/// The forwarder always resolves the partition before it sends a request.
template <class Codec, class Request>
void resolved_partition_field(Codec& codec, Request& request) {
  auto id = requested_partition_id(request);
  codec(id);
  if constexpr (Codec::reads)
    request.partition = id;
}

template <class Codec>
void fields(Codec& codec, request_key& key) {
  auto hash = key.hash();
  codec(hash);
  if constexpr (Codec::reads)
    key = request_key::of_hash(hash);
}

template <class Codec>
void fields(Codec& codec, propose& request) {
  resolved_partition_field(codec, request);
  codec(request.type);
  codec.list(request.payloads);
  codec(request.auto_commit, request.expected_generation, request.key, request.client, request.sequence);
  duration_field(codec, request.decide_within);
  codec(request.expected_term, request.not_before, request.owner);
}

template <class Codec>
void fields(Codec& codec, batch_entry& entry) {
  codec(entry.type, entry.payload, entry.auto_commit, entry.expected_generation, entry.key);
}

template <class Codec>
void fields(Codec& codec, propose_batch& request) {
  resolved_partition_field(codec, request);
  codec.list(request.entries);
  codec(request.client, request.sequence);
  duration_field(codec, request.decide_within);
  codec(request.expected_term, request.not_before, request.owner);
}

template <class Codec>
void fields(Codec& codec, commit_proposal& request) {
  resolved_partition_field(codec, request);
  codec(request.ticket, request.key, request.expected_term, request.owner);
}

template <class Codec>
void fields(Codec& codec, rollback_proposal& request) {
  resolved_partition_field(codec, request);
  codec(request.ticket, request.key, request.expected_term, request.owner);
}

template <class Codec>
void fields(Codec& codec, checkpoint& request) {
  codec(request.partition);
}

template <class Codec>
void fields(Codec& codec, query& request) {
  auto policy = static_cast<std::uint8_t>(request.policy);
  resolved_partition_field(codec, request);
  codec(request.payload, policy, request.expected_generation, request.key, request.expected_term);
  request.policy = static_cast<read_policy>(policy);
}

template <class Codec>
void fields(Codec& codec, worker_request& request) {
  resolved_partition_field(codec, request);
  codec(request.name, request.payload, request.key);
}

template <class Codec>
void fields(Codec& codec, worker_result& response) {
  status_code(codec, response.code);
  codec(response.response, response.leader.id, response.reason);
  retry_after_field(codec, response);
}

template <class Codec>
void fields(Codec& codec, propose_result& response) {
  status_code(codec, response.code);
  codec(response.ticket, response.index, response.leader.id, response.reason, response.first_sequence,
        response.response);
  codec.list(response.results, SIZE_MAX, [&](payload_result& each) { codec(each.response, each.rejected); });
  retry_after_field(codec, response);
}

template <class Codec>
void fields(Codec& codec, propose_batch_result& response) {
  codec.list(response.results);
}

template <class Codec>
void fields(Codec& codec, query_result& response) {
  status_code(codec, response.code);
  codec(response.response, response.index, response.leader.id, response.reason);
  duration_field(codec, response.age);
  codec(response.time);
  retry_after_field(codec, response);
}

} // namespace kommander
