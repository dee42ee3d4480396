// Frames as packets of CAF's wire format.
#define CAF_SUITE net_frame_packets
#include <caf/test/unit_test.hpp>

#include "kommander/transport.hpp"
#include "net/middleman/frame_packets.hpp"

using namespace kommander;

namespace {

constexpr caf::actor_id gateway_id = 9;

struct frames_config : caf::actor_system_config {
  frames_config() {
    cafx::add_types<caf::id_block::kommander_frames>(*this);
  }
};

struct fixture {
  fixture() {
    sent.cluster = "cluster";
    sent.sender = node_id{1};
    sent.receiver = node_id{2};
    sent.sequence = 77;
    sent.kind = net::frame_kind::data;
    sent.body = bytes{"messages"};
  }

  std::optional<frame> unpack(cafx::byte_buffer packet, caf::actor_id receiver = gateway_id) const {
    auto all = cafx::chars(packet);
    return packets.unpack(receiver, all.first(net::packet_header_bytes), all.subspan(net::packet_header_bytes));
  }

  frames_config config;
  caf::actor_system system{config};
  net::frame_packets packets{system};
  frame sent;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(frame_packets_tests, fixture)

CAF_TEST(a connection and the broker read the same frame from a packet) {
  auto packet = packets.pack(gateway_id, sent);
  auto direct = unpack(packet);
  CAF_REQUIRE(direct);
  CAF_CHECK(cafx::save(nullptr, *direct) == cafx::save(nullptr, sent));
  caf::message by_broker;
  auto content = cafx::chars(packet).subspan(net::packet_header_bytes + net::basp::dialect.stages_bytes);
  CAF_REQUIRE(cafx::load(&system, content, by_broker) && by_broker.match_elements<frame>());
  CAF_CHECK(cafx::save(nullptr, by_broker.get_mutable_as<frame>(0)) == cafx::save(nullptr, sent));
}

CAF_TEST(a packet with another header or type is left to the filter and the broker) {
  auto packet = packets.pack(gateway_id, sent);
  CAF_CHECK(!unpack(packet, gateway_id + 1));
  for (std::size_t at = 0; at < packet.size() - cafx::save(nullptr, sent).size(); ++at) {
    auto changed = packet;
    cafx::chars(changed)[at] ^= 1;
    CAF_CHECK(!unpack(changed));
  }
}

CAF_TEST(each field of a frame has the bytes that CAF gives it) {
  sent.kind = net::frame_kind::fragment;
  sent.epoch = 0x0102'0304'0506'0708;
  sent.acked = 0xf1f2'f3f4'f5f6'f7f8;
  sent.fragment_offset = 300;
  sent.fragment_total = 70'000;
  sent.tag = "tag";
  for (std::size_t size : {1, 127, 128, 16'384}) {
    sent.body = bytes{std::string(size, 'b')};
    auto by_caf = cafx::save(nullptr, sent);
    cafx::byte_buffer own;
    net::append_frame(own, sent);
    CAF_CHECK(std::ranges::equal(cafx::chars(own), by_caf));
    CAF_CHECK(cafx::save(nullptr, net::read_frame(by_caf).value()) == by_caf);
  }
}

CAF_TEST(a frame with another length or version is left to the broker) {
  auto whole = cafx::save(nullptr, sent);
  for (std::size_t size = 0; size < whole.size(); ++size)
    CAF_CHECK(!net::read_frame(whole.substr(0, size)));
  CAF_CHECK(!net::read_frame(whole + 'x'));
  ++sent.version;
  CAF_CHECK(!net::read_frame(cafx::save(nullptr, sent)));
}

CAF_TEST(an invalid frame is not unpacked) {
  sent.receiver = sent.sender;
  CAF_CHECK(!unpack(packets.pack(gateway_id, sent)));
}

CAF_TEST_FIXTURE_SCOPE_END()
