// Numbers as bytes. Files and frames depend on these exact values.
#define CAF_SUITE byte_order
#include <caf/test/unit_test.hpp>

#include "actors/common/byte_order.hpp"
#include "kommander/detail/encoding.hpp"

using namespace kommander;

CAF_TEST(a field of each size has the lowest bytes of its number) {
  const std::string lowest_first = "\xf1\x02\xf3\x04\xf5\x06\xf7\x88";
  const std::uint64_t number = 0x88f706f504f302f1;
  for (std::size_t size = 0; size <= 8; ++size) {
    auto little = lowest_first.substr(0, size);
    std::string big{little.rbegin(), little.rend()};
    auto kept = size == 8 ? number : number & ((std::uint64_t{1} << (8 * size)) - 1);
    CAF_CHECK(little_endian(number, size) == little);
    CAF_CHECK(big_endian(number, size) == big);
    CAF_CHECK(read_little_endian(little) == kept);
    CAF_CHECK(read_big_endian(big) == kept);
  }
}

CAF_TEST(a payload from borrowed memory outlives that memory) {
  std::string input = "\x03one";
  auto payload = byte_reader::borrowing(input).get_bytes();
  input.assign(input.size(), 'x');
  CAF_CHECK(payload.view() == "one");
}
