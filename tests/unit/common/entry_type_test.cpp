// The type of an entry, as applications use it and as messages carry it.
#define CAF_SUITE entry_type
#include <caf/test/unit_test.hpp>

#include <map>
#include <sstream>

#include "kommander/detail/encoding.hpp"

using namespace kommander;

namespace {

std::string text_of_size(std::size_t size) {
  std::string text;
  while (text.size() < size)
    text += static_cast<char>('a' + (text.size() + size) % 26);
  return text;
}

} // namespace

CAF_TEST(a copy of a type outlives its source for each size) {
  for (std::size_t size = 0; size <= 300; ++size) {
    entry_type copy;
    {
      entry_type source = text_of_size(size);
      copy = source;
    }
    CAF_CHECK_EQUAL(copy.str(), text_of_size(size));
    CAF_CHECK_EQUAL(std::string{copy.c_str()}, text_of_size(size));
  }
}

CAF_TEST(a type finds characters and texts) {
  entry_type type = "orders/eu/7";
  CAF_CHECK(type.find('/') == 6 && type.find("/", 7) == 9 && type.find(std::string{"us"}) == std::string::npos);
}

CAF_TEST(a type stays valid after a move and after an assignment of its own part) {
  entry_type source = text_of_size(40);
  auto target = std::move(source);
  CAF_CHECK(source.empty() && *source.c_str() == 0);
  target = target.view().substr(5);
  CAF_CHECK(target == text_of_size(40).substr(5));
}

CAF_TEST(a type works where applications expect a string) {
  entry_type type = "pears";
  std::map<std::string, int> values{{"pears", 3}};
  CAF_CHECK_EQUAL(values[type], 3);
  CAF_CHECK(type == "pears" && std::string{"pears"} == type && type != entry_type{"pear"} && "apples" < type);
  CAF_CHECK_EQUAL("(" + type + ")", "(pears)");
  CAF_CHECK_EQUAL(type + type, "pearspears");
  CAF_CHECK(type.starts_with("pe") && type.ends_with("rs") && type.substr(1, 3) == "ear");
  CAF_CHECK_EQUAL((std::ostringstream{} << type).str(), "pears");
}

CAF_TEST(decoded entries keep types of all sizes without their input) {
  std::vector<entry> sent(700);
  for (std::size_t i = 0; i < sent.size(); ++i)
    sent[i].type = text_of_size(i * 23 % 256);
  std::string encoded;
  byte_writer{encoded}.list(sent);
  std::vector<entry> received;
  byte_reader{bytes{std::move(encoded)}}.list(received);
  CAF_CHECK(received == sent);
  for (const auto& next : received)
    CAF_CHECK(next.type == next.type.c_str());
}
