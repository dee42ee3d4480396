#include "net/codec/frame.hpp"

#include "kommander/detail/encoding.hpp"

namespace kommander {

template <class Codec>
void fields(Codec& codec, known_start& start) {
  codec(start.number, start.value, start.renewals);
}

} // namespace kommander

namespace kommander::net {

template <class Codec>
void fields(Codec& codec, introduction& content) {
  auto& [address, identity, name] = content;
  codec(address.host, address.port, identity.node);
  codec.fixed(identity.cluster);
  codec(identity.start);
  codec.list(identity.start_values);
  codec.list(identity.renewals);
  codec(identity.format, identity.machine_version);
  codec.list(identity.known);
  codec(identity.machine_name);
  codec.require(identity.machine_name.size() <= machine_name_bytes_max);
  codec.require(!address.host.empty() && address.host.size() <= host_bytes_max && address.port != 0);
}

std::string encode_introduction(const endpoint& address, const peer_identity& identity, const std::string& name) {
  std::string out;
  byte_writer writer{out};
  introduction content{address, identity};
  writer(content);
  if (!name.empty())
    writer(name);
  return out;
}

std::optional<introduction> decode_introduction(const bytes& body) {
  byte_reader in{body};
  introduction result;
  in(result);
  if (!in.ok()) // a later release may add fields at the end
    return std::nullopt;
  result.name = in.get_view();
  return result;
}

frame rejection_for(const frame& rejected, const transport_context& node, std::string reason) {
  frame response;
  response.cluster = node.cluster_id;
  response.sender = node.self.id;
  response.receiver =
    rejected.sender && rejected.sender != response.sender ? rejected.sender : raft_id{response.sender.value() + 1};
  response.epoch = rejected.epoch;
  response.kind = frame_kind::rejection;
  reason.resize(std::min(reason.size(), rejection_bytes_max));
  response.body = bytes{std::move(reason)};
  return response;
}

caf::error check_frame(const frame& content) {
  auto bad = [](const char* reason) { return caf::make_error(caf::sec::invalid_argument, std::string{reason}); };
  if (content.cluster.empty() || content.cluster.size() > cluster_id_bytes_max)
    return bad("frame: the cluster id must have 1 to 96 bytes");
  if (content.kind > frame_kind::ack)
    return bad("frame: unknown kind");
  if (!content.sender || !content.receiver || content.sender == content.receiver)
    return bad("frame: sender and receiver must be two different nodes");
  auto is_greeting = content.kind == frame_kind::hello || content.kind == frame_kind::welcome;
  if (is_greeting && !decode_introduction(content.body))
    return bad("frame: a hello or welcome must contain its sender's address");
  if (content.kind == frame_kind::rejection && content.body.size() > rejection_bytes_max)
    return bad("frame: the reason of a rejection must have at most 512 bytes");
  auto has_body = is_greeting || content.kind == frame_kind::data || content.kind == frame_kind::fragment;
  if (content.kind != frame_kind::rejection && has_body == content.body.empty())
    return bad("frame: a body is missing, or not allowed for this kind");
  if (content.kind != frame_kind::fragment)
    return content.fragment_offset == 0 && content.fragment_total == 0
             ? caf::error{}
             : bad("frame: it is not a fragment, but has an offset or total size");
  if (content.body.size() > content.fragment_total
      || content.fragment_offset > content.fragment_total - content.body.size())
    return bad("frame: a fragment exceeds its message");
  return caf::none;
}

std::optional<raft_id> sender_of_frame(std::span<const char> serialized) {
  frame head;
  auto loaded_head = cafx::load(nullptr, serialized, head.version, head.cluster, head.sender);
  return loaded_head && head.version == protocol_version ? std::optional{head.sender} : std::nullopt;
}

template <class Inspector>
static auto inspect_fields(Inspector& f, frame& x) {
  auto kind = static_cast<std::uint8_t>(x.kind);
  auto check = [&] {
    x.kind = static_cast<frame_kind>(kind);
    return cafx::loaded(!check_frame(x));
  };
  auto with_rest = [&](auto&... first) {
    return cafx::inspect_then(f, check, first..., x.sender, x.receiver, x.epoch, x.sequence, kind, x.acked,
                              x.fragment_offset, x.fragment_total, x.body);
  };
  if constexpr (cafx::is_loading<Inspector>) {
    auto rest = [&] { return x.version == protocol_version ? with_rest() : cafx::loaded(true); };
    return cafx::inspect_then(f, rest, x.version, x.cluster);
  } else {
    return with_rest(x.version, x.cluster);
  }
}

KOMMANDER_EACH_INSPECTOR(KOMMANDER_DEFINE_INSPECT, frame)

} // namespace kommander::net
