// Fuzz target: bodies of Raft messages, frames, and packets of CAF's protocol. The first byte selects one.
#include "net/codec/frame.hpp"
#include "net/codec/message_codec.hpp"
#include "net/middleman/packet_filter.hpp"
#include "tests/fuzz/targets/check.hpp"

#include <caf/all.hpp>
#include <caf/io/basp/message_type.hpp>

using namespace kommander;
using namespace kommander::net;
using namespace kommander::test;

namespace {

constexpr std::uint64_t gateway = 9;

struct fuzz_config : caf::actor_system_config {
  fuzz_config() {
    kommander::cafx::add_types<caf::id_block::kommander_frames>(*this);
    cafx::set_number(*this, "scheduler.max-threads", 1);
  }
};

struct world {
  fuzz_config config;
  caf::actor_system system{config};
  socket_limits_ptr limits = make_limits();
  packet_filter greeted{system, limits, true, {}};

  static socket_limits_ptr make_limits() {
    auto x = std::make_shared<socket_limits>();
    x->destination = gateway;
    x->content_types.emplace(frame_content_type);
    return x;
  }

  world() {
    // A peer that has introduced itself, because most inputs come after that.
    auto peer = caf::make_node_id(4711, "0123456789abcdef0123456789abcdef01234567");
    cafx::byte_buffer payload;
    cafx::append(payload, cafx::save(&system, *peer));
    demand(payload.size() == basp::dialect.node_id_bytes, "a node id is written");
    std::vector<char> header(packet_header_bytes);
    header[0] = static_cast<char>(caf::io::basp::message_type::client_handshake);
    header[7] = static_cast<char>(payload.size());
    demand(greeted.on_header(std::span<const char, packet_header_bytes>{header}), "a handshake's header is taken");
    demand(greeted.on_payload(payload) == packet_verdict::pass, "a handshake is taken");
  }
};

world& the_world() {
  static auto* x = new world; // never deleted, because an actor system cannot end during the exit of a process
  return *x;
}

void try_body(std::string_view input) {
  auto x = decode_messages(bytes{std::string{input}}, raft_id{1}, raft_id{2});
  if (!x)
    return;
  std::string again;
  for (const auto& message : *x)
    encode_message(again, message, static_cast<std::uint8_t>(input[0]));
  demand(again == input || (x->empty() && input.size() == 1), "there is one way to write a body in each format");
}

void try_frame(std::string_view input) {
  frame x;
  if (cafx::load(&the_world().system, input, x) && x.version == protocol_version)
    demand(!check_frame(x), "a frame that was loaded is sound");
}

void check_passed(world& in, const packet_filter& filter, cafx::byte_buffer& payload) {
  caf::message x;
  // CAF creates an empty message if it cannot read one.
  demand(!cafx::load(&in.system, cafx::chars(payload).subspan(net::basp::dialect.stages_bytes), x) || x.empty()
           || x.match_elements<frame>(),
         "only frames pass");
  if (x.match_elements<frame>() && x.get_as<frame>(0).version == protocol_version)
    demand(filter.frame_sender() == x.get_as<frame>(0).sender, "the filter and the broker read the same sender");
  demand(basp::is_safe_for_broker(in.system, cafx::chars(payload)), "the broker survives each message that passes");
}

/// Reads like CAF: header, payload, header, payload, until an error.
void try_packets(packet_filter filter, std::string_view input, world& in) {
  while (input.size() >= packet_header_bytes) {
    auto type = static_cast<caf::io::basp::message_type>(input[0]);
    if (!filter.on_header(std::span<const char, packet_header_bytes>{input.data(), packet_header_bytes}))
      return;
    demand(filter.payload_bytes() <= std::max(in.limits->payload_bytes_max, introduction_bytes_max),
           "lengths have a limit");
    input.remove_prefix(packet_header_bytes);
    if (input.size() < filter.payload_bytes())
      return;
    cafx::byte_buffer payload;
    cafx::append(payload, input.substr(0, filter.payload_bytes()));
    input.remove_prefix(payload.size());
    auto verdict = payload.empty() ? packet_verdict::drop : filter.on_payload(payload);
    if (verdict == packet_verdict::disconnect)
      return;
    if (verdict == packet_verdict::pass && type == caf::io::basp::message_type::direct_message)
      check_passed(in, filter, payload);
  }
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0)
    return 0;
  auto& in = the_world();
  std::string_view input{reinterpret_cast<const char*>(data) + 1, size - 1};
  switch (*data % 5) {
    case 0: try_body(input); break;
    case 1: try_frame(input); break;
    case 2: try_packets(in.greeted, input, in); break;
    case 3: try_packets(packet_filter{in.system, in.limits, true, {}}, input, in); break;
    default: try_packets(packet_filter{in.system, in.limits, false, {}}, input, in); break;
  }
  return 0;
}
