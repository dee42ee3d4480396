#include "net/codec/frame.hpp"

#include <byteswap.h>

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
  auto& [address, card, name] = content;
  codec(address.host, address.port, card.node);
  codec.fixed(card.cluster);
  codec(card.start);
  codec.list(card.start_values);
  codec.list(card.renewals);
  codec(card.format);
  codec.list(card.known);
  codec.require(!address.host.empty() && address.host.size() <= host_bytes_max && address.port != 0);
}

std::string_view to_string(frame_kind kind) noexcept {
  switch (kind) {
    case frame_kind::hello: return "hello";
    case frame_kind::welcome: return "welcome";
    case frame_kind::refusal: return "refusal";
    case frame_kind::data: return "data";
    case frame_kind::fragment: return "fragment";
    case frame_kind::ack: return "ack";
  }
  return "invalid";
}

std::string encode_introduction(const endpoint& address, const node_card& card, const std::string& name) {
  std::string out;
  byte_writer writer{out};
  introduction content{address, card};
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

caf::error check_frame(const frame& content) {
  auto bad = [](const char* reason) { return caf::make_error(caf::sec::invalid_argument, std::string{reason}); };
  if (content.cluster.empty() || content.cluster.size() > cluster_id_bytes_max)
    return bad("frame: the cluster id must have 1 to 96 bytes");
  if (content.kind > frame_kind::ack)
    return bad("frame: unknown kind");
  if (!content.sender || !content.receiver || content.sender == content.receiver)
    return bad("frame: sender and receiver must be two different nodes");
  if (content.tag.size() > tag_bytes_max)
    return bad("frame: the authentication tag must have at most 64 bytes");
  auto greets = content.kind == frame_kind::hello || content.kind == frame_kind::welcome;
  if (greets && !decode_introduction(content.body))
    return bad("frame: a hello or welcome must contain its sender's address");
  if (content.kind == frame_kind::refusal && content.body.size() > refusal_bytes_max)
    return bad("frame: the reason of a refusal must have at most 512 bytes");
  auto has_body = greets || content.kind == frame_kind::data || content.kind == frame_kind::fragment;
  if (content.kind != frame_kind::refusal && has_body == content.body.empty())
    return bad("frame: a body is missing, or not allowed for this kind");
  if (content.kind != frame_kind::fragment)
    return content.fragment_offset == 0 && content.fragment_total == 0
             ? caf::error{}
             : bad("frame: it is no fragment, but has an offset or total size");
  if (content.body.size() > content.fragment_total
      || content.fragment_offset > content.fragment_total - content.body.size())
    return bad("frame: a fragment exceeds its message");
  return caf::none;
}

// CAF's numbers are big-endian, and those of `byte_writer` are little-endian. Their texts have the same format.

void append_frame(cafx::byte_buffer& to, const frame& content) {
  std::string text;
  text.reserve(sizeof content);
  byte_writer out{text};
  out.put_byte(static_cast<std::uint8_t>(content.version >> 8));
  out.put_byte(static_cast<std::uint8_t>(content.version));
  out.put_bytes(content.cluster);
  for (auto number : {content.sender.value(), content.receiver.value(), content.epoch, content.sequence})
    out.put_fixed64(bswap_64(number));
  out.put_byte(static_cast<std::uint8_t>(content.kind));
  for (auto number : {content.acked, content.fragment_offset, content.fragment_total})
    out.put_fixed64(bswap_64(number));
  out.put_varint(content.body.size());
  cafx::append(to, text);
  cafx::append(to, content.body.view());
  text.clear();
  out.put_bytes(content.tag);
  cafx::append(to, text);
}

std::optional<frame> read_frame(std::string_view from) {
  byte_reader in{bytes::copy(from)};
  if (in.get_byte() != protocol_version >> 8 || in.get_byte() != (protocol_version & 0xff))
    return std::nullopt;
  auto number = [&in] { return bswap_64(in.get_fixed64()); };
  frame content{.cluster = std::string{in.get_view()},
                .sender = node_id{number()},
                .receiver = node_id{number()},
                .epoch = number(),
                .sequence = number(),
                .kind = static_cast<frame_kind>(in.get_byte()),
                .acked = number(),
                .fragment_offset = number(),
                .fragment_total = number(),
                .body = in.get_bytes(),
                .tag = std::string{in.get_view()}};
  return in.complete() && !check_frame(content) ? std::optional{std::move(content)} : std::nullopt;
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
                              x.fragment_offset, x.fragment_total, x.body, x.tag);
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
