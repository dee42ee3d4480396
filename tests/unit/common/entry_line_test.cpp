/// Entries as lines of JSON, and the text encodings.
#define CAF_SUITE entry_line

#include "actors/common/entry_line.hpp"
#include "kommander/text_encoding.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

CAF_TEST(base64 follows RFC 4648) {
  const std::pair<std::string, std::string> known[] = {{"", ""},
                                                       {"f", "Zg=="},
                                                       {"fo", "Zm8="},
                                                       {"foo", "Zm9v"},
                                                       {"foob", "Zm9vYg=="},
                                                       {"fooba", "Zm9vYmE="},
                                                       {"foobar", "Zm9vYmFy"}};
  for (const auto& [plain, text] : known) {
    CAF_CHECK_EQUAL(to_base64(plain), text);
    CAF_CHECK(from_base64(text) == plain);
  }
  std::string all;
  for (int i = 0; i < 256; ++i)
    all.push_back(static_cast<char>(i));
  CAF_CHECK(from_base64(to_base64(all)) == all);
  for (const auto* wrong : {"Zg", "Zg=", "Z===", "Zg==Zg==", "Zm 9", "Zm9*", "====", "=", "==", "Zh==", "Zm9v\n",
                            "    Zm9v", "Zm9v----", "Z=9v"})
    CAF_CHECK(!from_base64(wrong));
  while (all.size() < 500'000) // several calls to OpenSSL
    all += all + "x";
  CAF_CHECK(from_base64(to_base64(all)) == all);
  CAF_CHECK(to_base64(all).substr(4) == to_base64(all.substr(3)));
}

CAF_TEST(hex and URLs have one encoding) {
  const std::string content{"\0a/\xff", 4};
  CAF_CHECK_EQUAL(to_hex(content), "00612fff");
  CAF_CHECK(from_hex("00612fff") == content);
  for (const auto* wrong : {"0", "FF", "0g", " 1", "-1", "00:1", "0x"})
    CAF_CHECK(!from_hex(wrong));
  CAF_CHECK_EQUAL(url_encode(content + " +-~"), "%00a%2F%FF%20%2B-~");
}

CAF_TEST(UTF8 follows RFC 3629) {
  for (const auto* valid : {"", "a\x7f", "\xc2\x80", "\xed\x9f\xbf", "\xef\xbf\xbf", "\xf4\x8f\xbf\xbf"})
    CAF_CHECK(is_utf8(valid));
  for (const auto* wrong : {"\x80", "a\xc2", "\xc2z", "\xc1\xbf", "\xe0\x9f\xbf", "\xed\xa0\x80", "\xf4\x90\x80\x80"})
    CAF_CHECK(!is_utf8(wrong));
}

CAF_TEST(each kind of entry survives its line) {
  for (int kind = 0; kind <= static_cast<int>(entry_kind::control); ++kind) {
    entry next{log_index{7},
               raft_term{3},
               {(std::uint64_t{1700} << 22) + 5, ~std::uint64_t{0}},
               static_cast<entry_kind>(kind),
               "Order",
               bytes{std::string{"\0\n\xff", 3}},
               {client_id{~std::uint64_t{0}}, 9, kind % 2 == 0 ? UINT32_MAX : 0}};
    next.steady_time = kind == 0 ? steady_time_max : time_span{kind - 1};
    auto line = to_line(next);
    CAF_REQUIRE(line.ends_with("}\n"));
    CAF_CHECK_EQUAL(line.find('\n'), line.size() - 1);
    line.pop_back();
    auto read = parse_entry_line(line);
    CAF_REQUIRE(read.ok());
    CAF_CHECK(*read == next);
    next.type = "\xff is no text";
    next.origin = {};
    line = to_line(next);
    line.pop_back();
    read = parse_entry_line(line);
    CAF_REQUIRE(read.ok());
    CAF_CHECK(*read == next);
  }
}

CAF_TEST(a sequence number that JavaScript would round is a string) {
  entry next{log_index{1}, raft_term{1}, {}, entry_kind::command, "t", {}, {client_id{1}, 9'007'199'254'740'991}};
  CAF_CHECK(to_line(next).contains(R"("sequence":9007199254740991)"));
  next.origin.sequence += 2;
  auto line = to_line(next);
  CAF_CHECK(line.contains(R"("sequence":"9007199254740993")"));
  line.pop_back();
  CAF_CHECK(parse_entry_line(line).value() == next);
}

CAF_TEST(a damaged line is rejected) {
  auto line = to_line({log_index{1}, raft_term{1}, {}, entry_kind::command, "t", bytes::copy("content")});
  for (std::size_t size = 0; size + 1 < line.size(); ++size)
    CAF_CHECK(!parse_entry_line(line.substr(0, size)));
  for (const auto* wrong : {"[]", "{}", R"({"index":1,"term":1,"kind":"other"})",
                            R"({"index":1,"term":1,"kind":"command","payload_base64":"*"})"})
    CAF_CHECK(!parse_entry_line(wrong));
}
