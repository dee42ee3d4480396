/// JSON of the application's types, in both directions, and its schemas.
#define CAF_SUITE durable_json
#include <caf/test/unit_test.hpp>

#include <cmath>
#include <random>

#include "actors/common/json_integers.hpp"
#include "actors/durable/admin/json.hpp"
#include "kommander/durable.hpp"
#include "tests/support/openapi.hpp"
#include "tests/support/text.hpp"

namespace json_types {

using namespace kommander;

enum class colour : std::uint8_t { red, green };
KOMMANDER_ENUM(colour, red, green)

enum class phase : std::int8_t { frozen = -1, open };
KOMMANDER_ENUM(phase, frozen, open)

struct item {
  std::string what = "apple";
  std::int8_t count = 1;
  friend auto operator<=>(const item&, const item&) = default;
};
KOMMANDER_FIELDS(item, what, count)

struct order {
  std::vector<item> items;
  std::uint64_t id = 7;
  item gift = {"card", 2};
};
KOMMANDER_FIELDS(order, items, id, gift)

struct tree {
  std::vector<tree> below;
};
KOMMANDER_FIELDS(tree, below)

struct wordy {
  std::string text = std::string(1000, 'x');
};
KOMMANDER_FIELDS(wordy, text)

struct shelf {
  std::int64_t version = 3;
  table<std::string, item> stock;
};
KOMMANDER_FIELDS(shelf, version, stock)

struct everything {
  bool flag = true;
  colour paint = colour::green;
  log_index index{300};
  std::chrono::milliseconds pause{100};
  double real = 1.5;
  bytes raw = bytes::copy("\xff");
  hlc_timestamp time{std::uint64_t{17} << hlc_timestamp::counter_bits, 3};
  kommander::ref<shelf> other{"bob"};
  std::optional<std::optional<int>> maybe{std::in_place};
  std::pair<int, bool> both{1, true};
  std::set<item> items{{}};
  std::map<std::string, int> named{{"a", 1}};
  std::map<int, std::optional<double>> numbered{{-2, std::nullopt}};
  std::map<bool, int> listed{{true, 1}};
  std::vector<std::variant<item, int, std::monostate>> choices{item{}, 9, std::monostate{}};
};
KOMMANDER_FIELDS(everything, flag, paint, index, pause, real, raw, time, other, maybe, both, items, named, numbered,
                 listed, choices)

template <class T>
std::string shown(const T& value) {
  return durable::json_of_shape(detail::shape_of<T>, encode(value)).value();
}

template <class T>
failure_or<bytes> taken(const std::string& text) {
  return durable::encode_from_json(detail::shape_of<T>, text, durable_message_bytes_max);
}

/// Returns the JSON of what the text means, or the error.
template <class T>
std::string again(const std::string& text) {
  auto found = taken<T>(text);
  return found ? durable::json_of_shape(detail::shape_of<T>, *found).value() : found.error().message;
}

template <class T>
bool rejects(const std::string& text, const std::string& words) {
  auto found = taken<T>(text);
  CAF_MESSAGE((found ? "accepted" : found.error().message));
  return !found && found.error().code == status::invalid_argument && test::contains(found.error().message, words);
}

template <class T>
std::string difference(const std::string& text, durable::schema_use use = durable::schema_use::response) {
  return test::openapi{"{}"}.difference(nlohmann::json::parse(durable::schema_of_shape(detail::shape_of<T>, use)),
                                        nlohmann::json::parse(text), "value");
}

std::string tree_text(std::size_t levels) {
  return levels == 1 ? R"({"below":[]})" : R"({"below":[)" + tree_text(levels - 1) + "]}";
}

CAF_TEST(each type has the JSON of the page in both directions and fits its schema) {
  const std::string text =
    R"({"flag":true,"paint":"green","index":300,"pause":100,"real":1.5,"raw":{"base64":"/w=="},"time":"17.0@3",)"
    R"("other":{"name":"bob"},"maybe":[null],"both":{"first":1,"second":true},"items":[{"what":"apple","count":1}],)"
    R"("named":{"a":1},"numbered":{"-2":null},"listed":[{"key":true,"value":1}],)"
    R"("choices":[{"item":{"what":"apple","count":1}},{"1":9},{"monostate":{}}]})";
  CAF_CHECK_EQUAL(shown(everything{}), text);
  CAF_CHECK(taken<everything>(text).value() == encode(everything{}));
  CAF_CHECK(taken<everything>("{}").value() == encode(everything{}));
  CAF_CHECK_EQUAL(difference<everything>(text), "");
  CAF_CHECK_EQUAL(difference<everything>("{}", durable::schema_use::request), "");
  CAF_CHECK(test::contains(difference<everything>("{}"), "lacks the field"));
  CAF_CHECK(test::contains(difference<order>(R"({"id":true})", durable::schema_use::request), "fits no alternative"));
}

CAF_TEST(missing fields and older data have the defaults of their struct) {
  CAF_CHECK_EQUAL(again<order>(R"({"items":[{"count":5}]})"),
                  R"({"items":[{"what":"apple","count":5}],"id":7,"gift":{"what":"card","count":2}})");
  auto older = encode(tree{}); // one field, which is an empty list
  CAF_CHECK((durable::json_of_shape(detail::shape_of<order>, older).value() == shown(order{})));
  CAF_CHECK(durable::json_of_shape(detail::shape_of<tree>, encode(order{})).error().code == status::unknown_fields);
  CAF_CHECK(durable::json_of_shape(detail::shape_of<order>, bytes::copy("\x03\x7f")).error().code
            == status::invalid_argument);
}

CAF_TEST(a table shows only its size) {
  detail::stored_actor<shelf> state;
  detail::table_base::stored_part(state.object.stock) = {5, 12, "floor"};
  CAF_CHECK_EQUAL(shown(state), R"({"version":3,"stock":{"rows":12}})");
}

CAF_TEST(a patch changes only the fields that it names) {
  detail::stored_actor<shelf> state;
  detail::table_base::stored_part(state.object.stock) = {5, 12, "floor"};
  const detail::durable_type type{.name = "shelf", .state_shape = detail::shape_of<decltype(state)>};
  auto before = encode(state);
  state.object.version = 0;
  for (const auto* text : {R"({"version":0})", R"({"version":0,"stock":{"rows":12}})"})
    CAF_CHECK(durable::patch_state(type, before, text).value() == encode(state));
  for (const auto* text : {R"({"stock":{"rows":0}})", R"({"other":1})", R"({"version":true})", "[]", ""})
    CAF_CHECK(durable::patch_state(type, before, text).error().code == status::invalid_argument);
  CAF_CHECK(durable::patch_state(type, {}, "{}").value().view() == "\x01\x06");
  const detail::durable_type nested{.name = "order", .state_shape = detail::shape_of<order>};
  CAF_CHECK(durable::patch_state(nested, encode(order{{}, 1, {"pen", 3}}), R"({"gift":{"count":9}})").value()
            == encode(order{{}, 1, {"pen", 9}}));
  CAF_CHECK(!durable::patch_state(nested, {}, R"({"items":[{"count":9}]})"));
}

CAF_TEST(enumerators and floats and further containers have the JSON of the page) {
  using mixed = std::tuple<std::array<phase, 2>, float, std::unordered_map<phase, bool>, std::chrono::sys_days>;
  const std::string text = R"([["frozen","open"],0.1,{"open":true,"frozen":false},"2024-02-29T00:00:00Z"])";
  CAF_CHECK_EQUAL(again<mixed>(text), text);
  CAF_CHECK_EQUAL(difference<mixed>(text), "");
  CAF_CHECK(rejects<mixed>("[[0],0,{},0]", "value[0] is an array, but must be an array of 2 values"));
  CAF_CHECK(rejects<mixed>(R"([[0,0],0,{"0":true,"open":true},0])", "a key twice"));
  CAF_CHECK(rejects<phase>(R"("shut")", "one of frozen, open"));
  CAF_CHECK(rejects<phase>("-7", "is -7, but must be one of frozen, open"));
  CAF_CHECK_EQUAL(again<phase>("-1"), R"("frozen")");
  CAF_CHECK(rejects<float>("1e39", "range of a float"));
  for (auto number : {-0.0f, 1e-45f, 7.038531e-26f, std::numeric_limits<float>::max(), -INFINITY})
    CAF_CHECK(taken<float>(shown(number)).value() == encode(number));
}

CAF_TEST(a time point is exact or rejected) {
  using instant = std::chrono::sys_time<std::chrono::milliseconds>;
  using precise = std::chrono::sys_time<std::chrono::nanoseconds>;
  CAF_CHECK_EQUAL(again<instant>(R"("1969-12-31 23:59:59.250 UTC")"), R"("1969-12-31T23:59:59.25Z")");
  CAF_CHECK_EQUAL(again<instant>(R"("2030-01-01T01:00:00.500+02:30")"), R"("2029-12-31T22:30:00.5Z")");
  CAF_CHECK_EQUAL(shown(instant::max()), "9223372036854775807");
  CAF_CHECK(taken<instant>(shown(instant::max())).value() == encode(instant::max()));
  for (const auto* number : {"1893837600", "2031", "\"2031\"", "-750"})
    CAF_CHECK(rejects<instant>(number, "must be a time such as"));
  for (auto time : {precise::min(), precise::max()})
    CAF_CHECK(taken<precise>(shown(time)).value() == encode(time));
  for (std::string text : {"2030-02-30T00:00:00Z", "2030-01-01T24:00:00Z", "2030-01-01T00:00:00",
                           "2030-01-01T00:00:00.Z", "2030-01-01T00:00:00.0001Z", "2030-01-01T00:00:00+1", ""})
    CAF_CHECK(rejects<instant>('"' + text + '"', "must be a time"));
  CAF_CHECK(rejects<precise>(R"("2300-01-01T00:00:00Z")", "within the range"));
}

CAF_TEST(a bound that is finer than its field is rounded up) {
  const auto& type = detail::shape_of<std::chrono::sys_seconds>();
  CAF_CHECK_EQUAL(durable::round_up_time(type, "2030-01-01T00:00:00.001Z"), "2030-01-01T00:00:01Z");
  CAF_CHECK_EQUAL(durable::round_up_time(type, "1969-12-31T23:59:58.5Z"), "1969-12-31T23:59:59Z");
  CAF_CHECK_EQUAL(durable::round_up_time(type, "2031"), "2031");
}

CAF_TEST(only the integers that JavaScript would round become strings over HTTP) {
  CAF_CHECK_EQUAL(kommander::quote_large_integers(R"({"a":[9007199254740991,9007199254740992,-9223372036854775808]})"),
                  R"({"a":[9007199254740991,"9007199254740992","-9223372036854775808"]})");
  for (const std::string same : {R"(["\\","\",9007199254740993,",9007199254740993.0,1e+300,null])", "7", ""})
    CAF_CHECK_EQUAL(kommander::quote_large_integers(same), same);
  CAF_CHECK_EQUAL(kommander::quote_large_integers("18446744073709551615"), "\"18446744073709551615\"");
}

CAF_TEST(numbers keep all their bits) {
  CAF_CHECK_EQUAL(again<std::uint64_t>("18446744073709551615"), "18446744073709551615");
  CAF_CHECK_EQUAL(again<std::int64_t>("-9223372036854775808"), "-9223372036854775808");
  CAF_CHECK_EQUAL(again<std::int64_t>(R"("9007199254740993")"), "9007199254740993");
  for (const auto* text : {"18446744073709551616", "-1", "1.0", "1e3", R"("")", R"("1 ")", R"("+1")", "null"})
    CAF_CHECK(rejects<std::uint64_t>(text, "must be a whole number from 0 to 18446744073709551615"));
  CAF_CHECK(rejects<std::int64_t>("9223372036854775808", "must be a whole number"));
  for (std::string text : {R"("NaN")", R"("Infinity")", R"("-Infinity")", "-0.0", "0.1", "5e-324"}) {
    CAF_CHECK_EQUAL(again<double>(text), text);
    CAF_CHECK_EQUAL(difference<double>(text), "");
  }
  CAF_CHECK(std::isnan(decode<double>(taken<double>(R"("NaN")").value()).value()));
  CAF_CHECK(rejects<double>("1e999", "overflow"));
}

CAF_TEST(bytes that are not UTF8 survive as values and as keys) {
  for (std::string text : {"\xff", "a\xc3", "\xed\xa0\x80", "\xc0\x80"})
    CAF_CHECK(shown(text).starts_with(R"({"base64":)") && taken<std::string>(shown(text)).value() == encode(text));
  CAF_CHECK_EQUAL(shown(std::string("\"\n\0\xef\xbf\xbd", 6)), "\"\\\"\\n\\u0000\xef\xbf\xbd\"");
  using names = std::map<std::string, int>;
  const names mixed{{"a", 1}, {"\xff", 2}};
  CAF_CHECK_EQUAL(shown(mixed), R"([{"key":"a","value":1},{"key":{"base64":"/w=="},"value":2}])");
  CAF_CHECK(taken<names>(shown(mixed)).value() == encode(mixed));
  CAF_CHECK_EQUAL(difference<names>(shown(mixed)), "");
  CAF_CHECK(rejects<std::string>("\"\xff\"", "not valid JSON"));
}

CAF_TEST(sets and maps take any order but no key twice) {
  using numbers = std::map<int, int>;
  using falling = std::set<int, std::greater<>>;
  CAF_CHECK_EQUAL(again<numbers>(R"({"10":1,"9":2,"-1":3})"), R"({"-1":3,"9":2,"10":1})");
  CAF_CHECK_EQUAL(again<falling>("[1,3,2]"), "[3,2,1]");
  CAF_CHECK(rejects<falling>("[1,3,1]", "a key twice"));
  CAF_CHECK(rejects<numbers>(R"({"1":1,"01":2})", "a key twice"));
  CAF_CHECK(rejects<item>(R"({"count":1,"count":100})", R"(the name "count" twice)"));
}

CAF_TEST(an error names the place and the rule) {
  const std::pair<const char*, const char*> wrong_orders[] = {
    {R"({"items":[{},{"count":128}]})", "order.items[1].count is 128, but must be a whole number from -128 to 127"},
    {R"({"gift":{"wat":1}})", R"(order.gift has the unknown field "wat", but it takes the fields what, count)"},
    {R"({"items":{}})", "order.items is an object, but must be an array"},
    {R"({"gift":null})", "order.gift is null, but must be an object"},
    {"[]", "order is an array, but must be an object with the fields items, id, gift"},
    {"{} x", "not valid JSON"}};
  for (const auto& [text, words] : wrong_orders)
    CAF_CHECK(rejects<order>(text, words));
  const std::pair<const char*, const char*> others[] = {
    {R"({"flag":1})", "everything.flag is 1, but must be true or false"},
    {R"({"raw":{"base64":"?"}})", "everything.raw is an object, but must be a string"},
    {R"({"time":"17"})", "must be a timestamp"},
    {R"({"maybe":7})", "must be null, or an array with one value"},
    {R"({"both":{"first":1}})", "everything.both lacks the field second"},
    {R"({"named":{"a":"b"}})", R"(everything.named["a"] is "b")"},
    {R"({"numbered":{"x":1}})", R"(everything.numbered.key is "x")"},
    {R"({"choices":[{"2":{}}]})", "exactly one of the fields item, 1, monostate"}};
  for (const auto& [text, words] : others)
    CAF_CHECK(rejects<everything>(text, words));
}

CAF_TEST(depth and size are limited before they cost memory) {
  CAF_CHECK_EQUAL(again<tree>(tree_text(encoding_depth_max)), tree_text(encoding_depth_max));
  CAF_CHECK_EQUAL(difference<tree>(tree_text(3)), "");
  CAF_CHECK(rejects<tree>(tree_text(encoding_depth_max + 1), "within 64 structs"));
  CAF_CHECK(rejects<tree>(std::string(1'000'000, '['), "more than 1024 levels"));
  std::string many = "[{}";
  for (auto i = 0; i < 1000; ++i)
    many += ",{}";
  CAF_CHECK(taken<std::vector<wordy>>(many + "]").error().code == status::payload_too_large);
}

CAF_TEST(damaged JSON is rejected or gives bytes that decode) {
  const auto text = shown(everything{});
  std::minstd_rand random{1};
  auto accepted = 0;
  for (auto i = 0; i < 2000; ++i) {
    auto damaged = text;
    auto piece = text.substr(random() % text.size(), random() % 4);
    auto at = random() % text.size();
    auto found = taken<everything>(damaged.replace(at, random() % 4, piece));
    accepted += found ? 1 : 0;
    if (found && !(detail::encode_trimmed(decode<everything>(*found).value()) == *found))
      CAF_FAIL(damaged);
  }
  CAF_CHECK(accepted > 100 && accepted < 1900);
}

} // namespace json_types
