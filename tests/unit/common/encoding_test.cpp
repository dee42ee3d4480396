/// The public encoding. The bytes in this file are in the data of applications, so they never change.
#define CAF_SUITE encoding
#include <caf/test/unit_test.hpp>

#include <random>

#include "tests/unit/common/encoding_samples.hpp"

using namespace kommander;
using namespace std::chrono_literals;
using kommander::test::branch;
using kommander::test::specimen;

namespace {

struct nothing {};
KOMMANDER_FIELDS(nothing)

struct old_line {
  std::string article;
};
KOMMANDER_FIELDS(old_line, article)

struct new_line {
  std::uint32_t pieces = 1; // the line alone decides the order
  std::string article;
};
KOMMANDER_FIELDS(new_line, article, pieces)

struct old_order {
  std::vector<old_line> lines;
  bool is_paid = false;
};
KOMMANDER_FIELDS(old_order, lines, is_paid)

struct new_order {
  std::vector<new_line> lines;
  bool is_paid = false;
  std::string currency = "EUR";
};
KOMMANDER_FIELDS(new_order, lines, is_paid, currency)

enum class level { low, middle, high };
KOMMANDER_ENUM(level, low, middle, high)
enum loose { loose_one };

template <class... Ts>
constexpr bool lack_encoding = (!detail::has_encoding<Ts> && ...);
static_assert(
  lack_encoding<char, long double, loose, const char*, entry, std::tuple<>, std::chrono::steady_clock::time_point>);

std::string hex_of(const bytes& data) {
  std::string text;
  for (unsigned char next : data.view())
    text += std::string{text.empty() ? "" : " "} + "0123456789abcdef"[next >> 4] + "0123456789abcdef"[next & 15];
  return text;
}

std::string from_hex(const std::string& text) {
  std::string data;
  for (std::size_t at = 0; at < text.size(); at += 3)
    data += static_cast<char>(std::stoi(text.substr(at, 2), nullptr, 16));
  return data;
}

template <class T>
void check_bytes(const T& value, const std::string& hex) {
  CAF_CHECK_EQUAL(hex_of(encode(value)), hex);
  auto found = decode<T>(from_hex(hex));
  CAF_REQUIRE(found.ok());
  CAF_CHECK_EQUAL(hex_of(encode(*found)), hex);
}

template <class T>
status status_of(const std::string& hex) {
  auto found = decode<T>(from_hex(hex));
  return found ? status::success : found.error().code;
}

specimen full_specimen() {
  return {300,
          true,
          1.5,
          test::colour::green,
          100ms,
          "hi",
          bytes{"x"},
          log_index{9},
          {258, 3},
          -3,
          {false, true},
          {"a", "b"},
          {{7, {true, "c"}}},
          branch{2, {branch{}}}};
}

} // namespace

CAF_TEST(each type has the bytes of the reference) {
  check_bytes(300u, "ac 02");
  check_bytes(log_index{300}, "ac 02");
  check_bytes(UINT64_MAX, "ff ff ff ff ff ff ff ff ff 01");
  check_bytes(-3, "05");
  check_bytes(std::int8_t{-128}, "ff 01");
  check_bytes(INT64_MIN, "ff ff ff ff ff ff ff ff ff 01");
  check_bytes(INT64_MAX, "fe ff ff ff ff ff ff ff ff 01");
  check_bytes(true, "01");
  check_bytes(1.5, "00 00 00 00 00 00 f8 3f");
  check_bytes(1.5f, "00 00 c0 3f");
  check_bytes(std::chrono::sys_seconds{100s}, "c8 01");
  check_bytes(std::tuple{1u, true, -3}, "01 01 05");
  check_bytes(std::array{4u, 5u}, "02 04 05");
  check_bytes(std::deque{4u, 5u}, "02 04 05");
  check_bytes(std::list{true, false}, "02 01 00");
  check_bytes(std::unordered_set{-3, 1, 0}, "03 00 02 05");
  check_bytes(std::unordered_set{0, 1, -3}, "03 00 02 05");
  check_bytes(std::unordered_map<std::string, unsigned>{{"b", 1}, {"aa", 2}, {"a", 3}},
              "03 01 61 03 01 62 01 02 61 61 02");
  check_bytes(retired<int>{-3}, "05");
  check_bytes(level::high, "04");
  check_bytes(100ms, "c8 01");
  check_bytes(std::string{"hi"}, "02 68 69");
  check_bytes(bytes{"hi"}, "02 68 69");
  check_bytes(hlc_timestamp{258, 3}, "02 01 00 00 00 00 00 00 03");
  check_bytes(std::optional{7u}, "01 07");
  check_bytes(std::optional<unsigned>{}, "00");
  check_bytes(std::pair{1u, true}, "01 01");
  check_bytes(std::vector{4u, 5u}, "02 04 05");
  check_bytes(std::set{5u, 4u}, "02 04 05");
  check_bytes(std::map<std::string, unsigned>{{"a", 1}}, "01 01 61 01");
  check_bytes(std::variant<unsigned, unsigned>{std::in_place_index<1>, 9u}, "01 09");
  check_bytes(std::monostate{}, "00");
  check_bytes(nothing{}, "00");
  check_bytes(new_line{5, "a"}, "02 01 61 05");
  check_bytes(stored_results{log_index{1}, {{log_index{2}, bytes{"a"}, true}}}, "02 01 01 03 02 01 61 01");
  check_bytes(full_specimen(), "0e ac 02 01 00 00 00 00 00 00 f8 3f 01 c8 01 02 68 69 01 78 09 02 01 00 00 00 00 00 00 "
                               "03 01 05 02 00 01 02 01 61 01 62 01 07 01 01 63 02 02 04 01 02 01 00");
}

CAF_TEST(a field that older data lack has its default at each depth) {
  auto found = decode<new_order>(encode(old_order{{{"apple"}, {"pear"}}, true})).value();
  CAF_REQUIRE_EQUAL(found.lines.size(), 2u);
  CAF_CHECK(found.lines[1].article == "pear" && found.lines[1].pieces == 1);
  CAF_CHECK(found.is_paid && found.currency == "EUR");
}

CAF_TEST(data of a newer release differ from damaged data) {
  auto nested = decode<old_order>(encode(new_order{{{2, "apple"}}}));
  CAF_CHECK(nested.error().code == status::unknown_fields);
  CAF_CHECK_EQUAL(nested.error().message,
                  "cannot decode old_line at byte 9: the data have field 2, but this release knows only 1; a newer "
                  "release of the application wrote them, so upgrade this one");
  CAF_CHECK(decode<old_order>(encode(new_order{})).error().code == status::unknown_fields);
  CAF_CHECK(decode<std::variant<bool>>(encode(std::variant<bool, nothing>{nothing{}})).error().code
            == status::unknown_fields);
  CAF_CHECK(status_of<old_line>("02 01 61") == status::invalid_argument); // the second field is missing
  auto damaged = decode<old_order>(from_hex("02 00 02"));
  CAF_CHECK_EQUAL(
    damaged.error().message,
    "cannot decode old_order.is_paid at byte 2: the number 2 is above 1; the data are damaged, or of another type");
}

CAF_TEST(an unlisted number is neither written nor read) {
  auto found = decode<std::vector<level>>(encode(std::vector{2, 3}));
  CAF_REQUIRE(!found && found.error().code == status::unknown_fields);
  CAF_CHECK(found.error().message.find("level does not list the number 3") != std::string::npos);
  std::string thrown;
  try {
    encode(std::optional{level{-1}});
  } catch (const std::out_of_range& error) {
    thrown = error.what();
  }
  CAF_CHECK(thrown.starts_with("cannot encode the number -1 as level"));
}

CAF_TEST(a byte and a status of a later release keep their numbers) {
  check_bytes(std::byte{200}, "c8 01");
  check_bytes(status{200}, "c8 01");
}

CAF_TEST(invalid numbers and counts and orders are rejected) {
  for (auto code :
       {status_of<std::uint8_t>("80 02"), status_of<std::int8_t>("80 02"), status_of<std::int8_t>("81 02"),
        status_of<unsigned>("80 00"), status_of<std::uint64_t>("ff ff ff ff ff ff ff ff ff 02"),
        status_of<bool>("01 00"), status_of<float>("00 00 c0"), status_of<std::array<unsigned, 2>>("01 04 05"),
        status_of<std::unordered_set<int>>("02 04 04"), status_of<std::optional<bool>>("02 00"),
        status_of<std::set<unsigned>>("02 05 04"), status_of<std::map<bool, bool>>("02 01 00 01 00"),
        status_of<std::string>("ff ff ff ff ff ff ff ff 7f 61"),
        status_of<std::vector<specimen>>("ff ff ff ff ff ff ff ff 7f 00")})
    CAF_CHECK(code == status::invalid_argument);
}

CAF_TEST(data that end early are damaged) {
  auto whole = encode(full_specimen());
  for (std::size_t size = 0; size < whole.size(); ++size)
    CAF_CHECK(decode<specimen>(whole.slice(0, size)).error().code == status::invalid_argument);
}

CAF_TEST(the depth has the same limit in both directions) {
  branch tree;
  for (std::size_t depth = 1; depth < encoding_depth_max; ++depth)
    tree = branch{0, {tree}};
  auto deepest = std::string{encode(tree).view()};
  CAF_CHECK(decode<branch>(deepest).ok());
  CAF_CHECK(!decode<branch>(from_hex("02 00 01") + deepest));
  auto has_thrown = false;
  try {
    encode(branch{0, {tree}});
  } catch (const std::length_error&) {
    has_thrown = true;
  }
  CAF_CHECK(has_thrown);
  std::string endless;
  for (auto i = 0; i < 500'000; ++i)
    endless.append("\x02\x00\x01", 3);
  CAF_CHECK(decode<branch>(endless).error().message.find("64 structs") != std::string::npos);
}

CAF_TEST(a small input cannot cause a large allocation) {
  auto with_defaults = [](std::size_t count) { return encode(std::vector<nothing>(count)); };
  CAF_CHECK_EQUAL(detail::nominal_size<specimen>(), 280u);
  CAF_CHECK(decode<std::vector<specimen>>(with_defaults(1000)).ok());
  auto rejected = decode<std::vector<specimen>>(with_defaults(300'000));
  CAF_CHECK(rejected.error().code == status::invalid_argument);
  CAF_CHECK(rejected.error().message.find("need 84000000 bytes of memory") != std::string::npos);
  auto has_thrown = false;
  try {
    encode(std::vector<std::optional<specimen>>(300'000));
  } catch (const std::length_error&) {
    has_thrown = true;
  }
  CAF_CHECK(has_thrown);
}

CAF_TEST(changed bytes give an error or a value that can be encoded) {
  std::mt19937 random{1};
  auto accepted = 0;
  for (auto round = 0; round < 5000; ++round) {
    std::string data{encode(full_specimen()).view()};
    for (auto changes = 1 + random() % 3; changes > 0; --changes)
      data[random() % data.size()] = static_cast<char>(random() % 2 == 0 ? random() % 4 : random());
    if (auto found = decode<specimen>(data)) {
      ++accepted;
      CAF_REQUIRE(encode(decode<specimen>(encode(*found)).value()) == encode(*found));
    }
  }
  CAF_CHECK(accepted > 100 && accepted < 4900);
}

CAF_TEST(the names of the fields are available) {
  std::string names;
  const new_order order;
  for_each_field(order, [&](std::string_view name, const auto&) { names += std::string{name} + " "; });
  CAF_CHECK_EQUAL(names, "lines is_paid currency ");
}
