#include "net/codec/message_codec.hpp"

#include "kommander/detail/encoding.hpp"

namespace kommander {

// A message's kind is its index in the variant, so the order is part of the wire format.
static_assert(
  std::is_same_v<raft_message_body,
                 std::variant<vote_request, vote_reply, append_request, append_reply, heartbeat, heartbeat_reply,
                              timeout_now, catch_up_request, catch_up_reply, read_index_request, read_index_reply,
                              snapshot_chunk, snapshot_reply, node_call, node_response, node_gossip, term_claims>>);

template <class Codec>
void fields(Codec& codec, log_position& position) {
  codec(position.index, position.term);
}

template <class Codec>
void fields(Codec& codec, vote_request& request) {
  codec.flags(request.pre_vote, request.transfer);
  codec(request.last);
}

template <class Codec>
void fields(Codec& codec, vote_reply& reply) {
  auto has_clock = reply.clock != 0;
  codec.flags(reply.pre_vote, reply.granted, has_clock);
  if (has_clock) {
    codec(reply.clock);
    codec.require(reply.clock != 0);
  }
}

template <class Codec>
void fields(Codec& codec, append_request& request) {
  codec(request.previous, request.commit);
  codec.list(request.entries);
}

template <class Codec>
void fields(Codec& codec, append_reply& reply) {
  codec.flags(reply.rejected, reply.saturated, reply.awaits_commit);
  codec.require(reply.rejected || !reply.saturated);
  codec(reply.index);
  if (reply.rejected)
    codec(reply.conflict, reply.last);
}

template <class Codec>
void fields(Codec& codec, heartbeat& beat) {
  codec.flags(beat.sleep, beat.snapshot_required);
  codec(beat.commit, beat.round, beat.unneeded);
}

template <class Codec>
void fields(Codec& codec, heartbeat_reply& reply) {
  codec.flags(reply.quiesced, reply.saturated, reply.quarantined, reply.machine_hangs, reply.disk_full,
              reply.wants_snapshot);
  codec(reply.round);
}

template <class Codec>
void fields(Codec&, timeout_now&) {
  // nop
}

template <class Codec>
void fields(Codec& codec, catch_up_request& request) {
  codec(request.nonce, request.last);
}

template <class Codec>
void fields(Codec& codec, catch_up_reply& reply) {
  codec(reply.nonce, reply.leads, reply.last, reply.counted, reply.last_term);
}

template <class Codec>
void fields(Codec& codec, read_index_request& request) {
  codec(request.request);
}

template <class Codec>
void fields(Codec& codec, read_index_reply& reply) {
  codec(reply.request, reply.index);
}

template <class Codec>
void fields(Codec& codec, snapshot_chunk& chunk) {
  codec(chunk.last, chunk.session, chunk.position, chunk.configuration_index, chunk.configuration, chunk.offset,
        chunk.data);
  codec.fixed(chunk.digest);
}

template <class Codec>
void fields(Codec& codec, snapshot_reply& reply) {
  codec.choice(reply.response, snapshot_response::rejected);
  codec(reply.session, reply.offset, reply.index);
}

template <class Codec>
void fields(Codec& codec, node_call& call) {
  codec(call.id, call.body, call.target, call.origin);
}

template <class Codec>
void fields(Codec& codec, node_response& response) {
  codec(response.id, response.body);
}

template <class Codec>
void fields(Codec& codec, node_gossip& gossip) {
  codec(gossip.body);
}

template <class Codec>
void fields(Codec& codec, term_claim& claim) {
  codec(claim.partition, claim.term, claim.round, claim.is_followed);
}

template <class Codec>
void fields(Codec& codec, term_claims& check) {
  codec(check.is_response);
  codec.list(check.claims);
}

} // namespace kommander

namespace kommander::net {

namespace {

/// Bodies up to this size are never worth a copy.
constexpr std::size_t small_body_bytes = 1024;

/// Maximum number of messages to preallocate before decoding.
constexpr std::size_t reserved_messages_max = 128;

/// Copies the payloads of `x`, `sum` bytes in total, into a separate buffer.
void copy_payloads(append_request& x, std::size_t sum) {
  std::string block;
  block.reserve(sum);
  for (const auto& e : x.entries)
    block.append(e.payload.view());
  bytes owner{std::move(block)};
  std::size_t offset = 0;
  for (auto& e : x.entries) {
    auto n = e.payload.size();
    e.payload = owner.slice(offset, n);
    offset += n;
  }
}

/// Copies payloads that are only a small part of `body`, unless the budget allows pinning it.
void pin_body_or_copy_payloads(std::vector<raft_message>& messages, const bytes& body, body_budget* budget) {
  for (auto& message : messages) {
    auto* append = std::get_if<append_request>(&message.body);
    if (append == nullptr)
      continue;
    std::size_t sum = 0;
    for (const auto& next : append->entries)
      sum += next.payload.size();
    if (sum == 0 || sum >= body.size() / 4)
      continue;
    if (budget != nullptr && std::exchange(budget, nullptr)->try_pin(body)) // try once per body
      return;
    copy_payloads(*append, sum);
  }
}

} // namespace

void encode_message(std::string& body, const raft_message& x, std::uint8_t format) {
  byte_writer out{body, format};
  if (body.empty())
    out.put_byte(format);
  out.put_byte(static_cast<std::uint8_t>(x.body.index()));
  out.put(x.partition);
  out.put(x.term);
  out.alternative(x.body, x.body.index());
}

failure_or<std::vector<raft_message>> decode_messages(const bytes& body, raft_id from, raft_id to,
                                                      body_budget* budget) {
  byte_reader in{body};
  if (auto format = in.get_format(); !in.ok())
    return failure{status::errored, body.empty()
                                      ? "an empty body: at least its format was expected"
                                      : "a body of format " + std::to_string(format) + ": this node reads formats "
                                          + std::to_string(format_min) + " to " + std::to_string(format_max())};
  std::vector<raft_message> result;
  while (in.ok() && in.remaining() > 0) {
    auto offset = body.size() - in.remaining();
    if (result.size() == messages_per_body_max)
      return failure{status::errored, "more than " + std::to_string(messages_per_body_max) + " messages in a body of "
                                        + std::to_string(body.size()) + " bytes"};
    auto kind = in.get_byte();
    if (kind >= std::variant_size_v<raft_message_body>)
      return failure{status::errored, "a message of kind " + std::to_string(kind) + " at byte " + std::to_string(offset)
                                        + ": this node does not know that kind"};
    raft_message x{{}, from, to, {}, {}};
    in(x.partition, x.term);
    in.alternative(x.body, kind);
    if (!in.ok())
      return failure{status::errored, "a malformed message of kind " + std::to_string(kind) + " at byte "
                                        + std::to_string(offset) + " of " + std::to_string(body.size())};
    if (result.empty()) // the messages of one round have similar sizes
      result.reserve(std::min(body.size() / (body.size() - in.remaining() - offset), reserved_messages_max));
    result.push_back(std::move(x));
  }
  if (body.size() > small_body_bytes)
    pin_body_or_copy_payloads(result, body, budget);
  return result;
}

} // namespace kommander::net

namespace kommander {

bytes pack_messages(const std::vector<raft_message>& messages, std::uint8_t format) {
  std::string body(1, static_cast<char>(format));
  for (const auto& message : messages)
    net::encode_message(body, message, format);
  return bytes{std::move(body)};
}

failure_or<std::vector<raft_message>> unpack_messages(const bytes& packed, raft_id from, raft_id to) {
  return net::decode_messages(packed, from, to);
}

} // namespace kommander
