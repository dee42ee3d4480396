#include "actors/rpc/node_request.hpp"

#include <algorithm>

#include "actors/replicated/map_fields.hpp"
#include "actors/rpc/application_fields.hpp"

namespace kommander {

namespace {

/// Longer reasons are truncated.
constexpr std::size_t reply_reason_bytes_max = 1024;

/// Limit on partitions in a list. No cluster can start with more.
constexpr std::size_t listed_partitions_max = 1'000'000;

} // namespace

// -- encoding: the number of a kind is its position in the variant, and part of the wire format -----------------------

template <class Codec>
void fields(Codec& codec, control_proposal& request) {
  codec(request.partition, request.payload);
  codec.require(!request.payload.empty());
}

template <class Codec>
void fields(Codec& codec, range_export& request) {
  codec(request.what, request.attempt, request.cursor, request.bytes_max);
  codec.since(3, request.without_data);
  codec.require(request.what.operation && request.bytes_max > 0);
}

template <class Codec>
void fields(Codec& codec, group_request& request) {
  codec(request.partition, request.has_target);
  if (!request.has_target)
    return;
  node_ids(codec, request.voters, members_max);
  node_ids(codec, request.learners, members_max);
  codec(request.version, request.placed);
  auto is_learner = [&](raft_id id) { return std::ranges::binary_search(request.learners, id); };
  codec.require(!request.voters.empty() && std::ranges::none_of(request.voters, is_learner));
}

template <class Codec>
void fields(Codec& codec, member_request& request) {
  codec(request.change);
  codec.require(!request.change.empty());
}

template <class Codec>
void fields(Codec& codec, leader_transfer_request& request) {
  codec(request.partition, request.target);
  codec.require(static_cast<bool>(request.target));
}

template <class Codec>
void fields(Codec&, leader_load_request&) {
  // nop
}

template <class Codec>
void fields(Codec& codec, progress_request& request) {
  codec(request.node);
  codec.require(static_cast<bool>(request.node));
}

template <class Codec>
void fields(Codec& codec, cluster_record& record) {
  codec.fixed(record.cluster);
  node_ids(codec, record.members, members_max);
  codec.require(record.cluster != 0 || record.members.empty());
}

template <class Codec>
void fields(Codec& codec, bootstrap_request& request) {
  node_ids(codec, request.initial_members, members_max);
  codec(request.found);
  codec.fixed(request.ticket);
  codec.list(request.addresses, members_max);
  codec.since(3, request.restored_backup);
}

template <class Codec>
void fields(Codec& codec, forwarded_request& request) {
  codec.any_of(request.what);
}

template <class Codec>
void fields(Codec& codec, status_request& request) {
  codec.list(request.partitions, listed_partitions_max);
  codec.flags(request.brief, request.with_audit);
}

template <class Codec>
void fields(Codec& codec, erasure_request& request) {
  codec.fixed(request.id);
  codec(request.map, request.rewrites_files);
  auto pass = static_cast<std::uint64_t>(request.pass);
  codec.since(3, pass);
  codec.require(pass <= static_cast<std::uint64_t>(erasure_pass::drop_results));
  if constexpr (Codec::reads)
    request.pass = static_cast<erasure_pass>(pass);
}

/// The fields that all replies have.
template <class Codec, class Reply>
void reply_fields(Codec& codec, Reply& reply) {
  status_code(codec, reply.code);
  codec(reply.leader);
  codec.text(reply.reason, reply_reason_bytes_max);
}

template <class Codec>
void fields(Codec& codec, control_result& reply) {
  reply_fields(codec, reply);
  codec(reply.index);
}

template <class Codec>
void fields(Codec& codec, range_part& reply) {
  reply_fields(codec, reply);
  codec(reply.library, reply.data, reply.cursor);
  codec.flags(reply.last, reply.wants_fence);
  codec(reply.machine_version);
}

template <class Codec>
void fields(Codec& codec, group_peer& peer) {
  codec(peer.node, peer.known, peer.lag, peer.snapshot_bytes);
  codec.text(peer.blocker, reply_reason_bytes_max);
}

template <class Codec>
void fields(Codec& codec, group_report& reply) {
  reply_fields(codec, reply);
  codec(reply.settled);
  node_ids(codec, reply.voters, group_members_max);
  node_ids(codec, reply.learners, group_members_max);
  codec.list(reply.peers, group_members_max);
  codec.require((reply.peers.empty() || reply.peers.front().node)
                && std::ranges::adjacent_find(reply.peers, std::ranges::greater_equal{}, &group_peer::node)
                     == reply.peers.end());
}

template <class Codec>
void fields(Codec& codec, leader_load_entry& load) {
  codec(load.partition, load.led_for_seconds, load.operations_per_second);
}

template <class Codec>
void fields(Codec& codec, load_report& reply) {
  reply_fields(codec, reply);
  codec(reply.reluctant, reply.leaders, reply.maintenance, reply.joined);
  codec.list(reply.led, listed_partitions_max);
  codec.since(3, reply.cpu.capacity, reply.cpu.used, reply.cpu.idle);
  codec.require((reply.led.empty() || reply.led.front().partition)
                && std::ranges::adjacent_find(reply.led, std::ranges::greater_equal{}, &leader_load_entry::partition)
                     == reply.led.end());
}

template <class Codec>
void fields(Codec& codec, progress_report& reply) {
  reply_fields(codec, reply);
  codec(reply.caught_up, reply.partitions);
  duration_field(codec, reply.idle);
  codec.text(reply.blocker, reply_reason_bytes_max);
  codec.require(reply.idle.count() >= 0);
  codec.require(reply.caught_up <= reply.partitions);
}

template <class Codec>
void fields(Codec& codec, bootstrap_reply& reply) {
  reply_fields(codec, reply);
  codec(reply.found);
  codec.fixed(reply.ticket);
}

template <class Codec>
void fields(Codec& codec, forwarded_reply& reply) {
  reply_fields(codec, reply);
  auto has_response = reply.response.has_value();
  codec(has_response);
  if (!has_response)
    return;
  if (!reply.response)
    reply.response.emplace();
  codec.any_of(*reply.response);
}

template <class Codec>
void fields(Codec& codec, status_report& reply) {
  reply_fields(codec, reply);
  codec(reply.content);
}

template <class Codec>
void fields(Codec& codec, read_applied& request) {
  codec(request.from, request.until, request.bytes_max, request.turn, request.waits);
}

template <class Codec>
void fields(Codec& codec, applied_page& reply) {
  reply_fields(codec, reply);
  codec.list(reply.next, 3); // three cursors if a middle range has moved away
  codec(reply.entries, reply.merged);
}

namespace {

template <class Variant>
bytes encode_variant(const Variant& message) {
  std::string result;
  result.reserve(1024); // a forwarded list would grow the string seven times
  byte_writer out{result};
  out.formatted_by([&] { out.any_of(message); });
  return bytes{std::move(result)};
}

template <class Variant>
std::optional<Variant> decode_variant(const bytes& data) {
  byte_reader in{data};
  Variant message;
  in.get_format();
  in.any_of(message);
  if (!in.complete())
    return std::nullopt;
  return message;
}

} // namespace

bytes encode(const node_request& request) {
  return encode_variant(request);
}

bytes encode(const node_reply& reply) {
  return encode_variant(reply);
}

bool operator==(const forwarded_request& x, const forwarded_request& y) {
  return encode(node_request{x}) == encode(node_request{y});
}

bool operator==(const forwarded_reply& x, const forwarded_reply& y) {
  return encode(node_reply{x}) == encode(node_reply{y});
}

std::optional<node_request> decode_node_request(const bytes& data) {
  return decode_variant<node_request>(data);
}

std::optional<node_reply> decode_node_reply(const bytes& data) {
  return decode_variant<node_reply>(data);
}

bytes encode_truncated(node_reply reply, std::size_t size, std::size_t bytes_max) {
  auto* forwarded = std::get_if<forwarded_reply>(&reply);
  auto* batch =
    forwarded != nullptr && forwarded->response ? std::get_if<propose_batch_result>(&*forwarded->response) : nullptr;
  for (auto limit = batch != nullptr ? bytes_max / 2 / (batch->results.size() + 1) + 1 : 0; limit > 0; limit /= 2) {
    for (auto& result : batch->results) // the status still shows the rejection
      result.reason.resize(std::min(result.reason.size(), limit));
    if (auto body = encode(reply); body.size() <= bytes_max)
      return body;
  }
  auto has_written =
    forwarded != nullptr && forwarded->response && !std::holds_alternative<query_result>(*forwarded->response);
  auto reject = [&]<class Reply>(const Reply&) {
    Reply rejection;
    rejection.code = has_written ? status::replication_failed : status::payload_too_large;
    rejection.reason = "the response has " + std::to_string(size) + " bytes, and nodes send each other "
                       + std::to_string(bytes_max) + " at most";
    return encode(node_reply{std::move(rejection)});
  };
  return std::visit(reject, reply);
}

node_request empty_like(const node_request& what) {
  return std::visit([]<class Request>(const Request&) -> node_request { return Request{}; }, what);
}

// -- all kinds ---------------------------------------------------------------------------------------------------

partition_id partition_of(const node_request& x) noexcept {
  if (const auto* control = std::get_if<control_proposal>(&x))
    return control->partition;
  if (const auto* group = std::get_if<group_request>(&x))
    return group->partition;
  if (const auto* range = std::get_if<range_export>(&x))
    return range->what.source;
  if (const auto* read = std::get_if<read_applied>(&x))
    return read->from.partition;
  if (const auto* handover = std::get_if<leader_transfer_request>(&x))
    return handover->partition;
  if (const auto* forwarded = std::get_if<forwarded_request>(&x))
    return std::visit([](const auto& what) { return requested_partition_id(what); }, forwarded->what);
  return {}; // partition 0 keeps the roster
}

bool is_node_level_request(const node_request& x) noexcept {
  return std::holds_alternative<leader_load_request>(x) || std::holds_alternative<progress_request>(x)
         || std::holds_alternative<bootstrap_request>(x) || std::holds_alternative<status_request>(x)
         || std::holds_alternative<erasure_request>(x);
}

node_reply rejection_of(const node_request& x, status code, raft_id leader, std::string reason) {
  auto make_rejection = [&]<class Request>(const Request&) -> node_reply {
    reply_of<Request> reply;
    reply.code = code;
    reply.leader = leader;
    reply.reason = std::move(reason);
    return reply;
  };
  return std::visit(make_rejection, x);
}

bool is_reply_to(const node_reply& reply, const node_request& request) noexcept {
  auto fits = [&]<class Request>(const Request&) { return std::holds_alternative<reply_of<Request>>(reply); };
  return std::visit(fits, request);
}

} // namespace kommander
