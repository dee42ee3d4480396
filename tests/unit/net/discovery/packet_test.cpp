/// Multicast discovery packets: round trips and invalid input.
#define CAF_SUITE discovery_packet

#include "kommander/detail/encoding.hpp"
#include "kommander/types.hpp"
#include "net/discovery/packet.hpp"

#include <caf/test/unit_test.hpp>

#include <random>

using namespace kommander;
using namespace kommander::net;

namespace {

constexpr std::uint64_t seed = 20'260;

announcement sample() {
  return {raft_id{7}, 0x0123'4567'89ab'cdef, {"10.1.2.3", 4001}, true};
}

std::string key_of(const std::string& cluster, const std::string& secret = {}) {
  return make_packet_key(cluster, secret);
}

bool is(const std::variant<announcement, packet_rejection>& x, packet_rejection why) {
  return x == std::variant<announcement, packet_rejection>{why};
}

/// Returns `packet` with a valid checksum, which any program could compute.
std::string with_checksum(std::string packet) {
  std::string sum;
  byte_writer{sum}.put_fixed64(hash64(std::string_view{packet}.substr(13)));
  return packet.replace(5, sum.size(), sum);
}

} // namespace

CAF_TEST(a packet survives its encoding with the same key) {
  announcement all[] = {sample(), sample(), sample()};
  all[1].address = {"", 1};
  all[1].wants_announcements = false;
  all[2] = {raft_id{~std::uint64_t{0}}, ~std::uint64_t{0}, {std::string(packet_host_bytes_max, 'h'), 65'535}, false};
  for (const auto& x : all) {
    auto packet = encode_packet(x, key_of("here", "secret"));
    CAF_CHECK(packet.size() <= packet_bytes_max);
    auto back = decode_packet(packet, key_of("here", "secret"));
    CAF_REQUIRE(std::holds_alternative<announcement>(back));
    CAF_CHECK(std::get<announcement>(back) == x);
  }
}

CAF_TEST(another cluster or another secret is foreign) {
  auto packet = encode_packet(sample(), key_of("here", "secret"));
  CAF_CHECK(is(decode_packet(packet, key_of("there", "secret")), packet_rejection::foreign));
  CAF_CHECK(is(decode_packet(packet, key_of("here", "other")), packet_rejection::foreign));
  CAF_CHECK(is(decode_packet(packet, key_of("here")), packet_rejection::foreign));
  // The end of an id is not the beginning of a secret.
  CAF_CHECK(is(decode_packet(packet, key_of("heres", "ecret")), packet_rejection::foreign));
  CAF_CHECK(is(decode_packet(packet, key_of("", "heresecret")), packet_rejection::foreign));
}

CAF_TEST(a truncated or extended packet is malformed) {
  auto packet = encode_packet(sample(), key_of("here"));
  for (std::size_t n = 0; n < packet.size(); ++n)
    CAF_CHECK(is(decode_packet(std::string_view{packet}.substr(0, n), key_of("here")), packet_rejection::malformed));
  CAF_CHECK(is(decode_packet(packet + "x", key_of("here")), packet_rejection::malformed));
  CAF_CHECK(
    is(decode_packet(packet + std::string(packet_bytes_max, 'x'), key_of("here")), packet_rejection::malformed));
}

CAF_TEST(a changed bit is noticed wherever it is) {
  auto packet = encode_packet(sample(), key_of("here"));
  for (std::size_t bit = 0; bit < packet.size() * 8; ++bit) {
    auto changed = packet;
    changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ (1 << (bit % 8)));
    auto got = decode_packet(changed, key_of("here"));
    CAF_CHECK(is(got, bit / 8 == 4 ? packet_rejection::other_version : packet_rejection::malformed));
  }
}

CAF_TEST(a valid checksum without the key does not make a packet valid) {
  auto packet = encode_packet(sample(), key_of("here"));
  for (std::size_t bit = 13 * 8; bit < packet.size() * 8; ++bit) {
    auto changed = packet;
    changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ (1 << (bit % 8)));
    CAF_CHECK(is(decode_packet(with_checksum(changed), key_of("here")), packet_rejection::foreign));
  }
}

CAF_TEST(a zero node id or port or an overlong host is malformed even with the correct key) {
  announcement all[] = {sample(), sample(), sample()};
  all[0].node = {};
  all[1].address.port = 0;
  all[2].address.host.assign(packet_host_bytes_max + 1, 'h');
  for (const auto& x : all)
    CAF_CHECK(is(decode_packet(encode_packet(x, key_of("here")), key_of("here")), packet_rejection::malformed));
}

CAF_TEST(random packets and random changes are never accepted) {
  std::mt19937_64 random{seed};
  auto key = key_of("here");
  auto valid = encode_packet(sample(), key);
  for (auto i = 0; i < 200'000; ++i) {
    std::string packet;
    if (i % 2 == 0) {
      packet.resize(random() % (packet_bytes_max + 10));
      for (auto& c : packet)
        c = static_cast<char>(random());
      if (i % 4 == 0) // so that the decoder checks the rest as well
        packet.replace(0, std::min<std::size_t>(5, packet.size()), valid, 0, std::min<std::size_t>(5, packet.size()));
    } else {
      packet = valid;
      for (auto n = 1 + random() % 4; n > 0; --n)
        packet[random() % packet.size()] = static_cast<char>(random());
    }
    if (i % 3 == 0 && packet.size() > 13)
      packet = with_checksum(packet);
    if (packet != valid && std::holds_alternative<announcement>(decode_packet(packet, key)))
      CAF_ERROR("a random packet was accepted, number " << i << " of seed " << seed);
  }
}
