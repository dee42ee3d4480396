/// Each kind of schema change at each place, unused fields, digests and the schema file.
#define CAF_SUITE durable_schema
#include <caf/test/unit_test.hpp>

#include <fstream>

#include "actors/durable/admin/json.hpp"
#include "actors/durable/schema/schema.hpp"
#include "actors/durable/schema/trim.hpp"
#include "kommander/testing/durable.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/durable/manual_partition.hpp"

namespace schema_types {

using namespace kommander;
using detail::shape_of;
using detail::shape_source;
using std::int64_t;
using test::contains;

/// A struct with one field, which has the same stored name for each `T`.
template <class T>
struct box {
  T a{};

  friend constexpr const char* kommander_type_name(detail::fields_of<box>) noexcept {
    return "box";
  }

  friend void kommander_fields(detail::fields_of<box>, auto& self, auto& visit) {
    visit("a", self.a);
  }
};

// clang-format off
struct two { int64_t a = 0, b = 0; };                     KOMMANDER_FIELDS_AS(two, "box", a, b)
struct swapped { int64_t a = 0, b = 0; };                 KOMMANDER_FIELDS_AS(swapped, "box", b, a)
struct preset { int64_t a = 0, b = 7; };                  KOMMANDER_FIELDS_AS(preset, "box", a, b)
struct undeclared { int64_t c = 0; };                     KOMMANDER_FIELDS_AS(undeclared, "box", c)
struct declared { int64_t c = 0; };                       KOMMANDER_FIELDS_AS(declared, "box", c) KOMMANDER_RENAMED(declared, c was a)
struct mistyped { int64_t c = 0; };                       KOMMANDER_FIELDS_AS(mistyped, "box", c) KOMMANDER_RENAMED(mistyped, a was c)
struct crate { int64_t a = 0; };                          KOMMANDER_FIELDS(crate, a)
struct enclosing { two a{5, 0}; };                        KOMMANDER_FIELDS_AS(enclosing, "box", a)
struct tree { std::vector<tree> a; };                     KOMMANDER_FIELDS(tree, a)
struct grown { std::vector<grown> a; std::string b; };    KOMMANDER_FIELDS_AS(grown, "tree", a, b)
enum class unnamed { red, green };                        KOMMANDER_OPEN_ENUM(unnamed) // as 0.10 stored an undeclared one
enum class grade { good = 1 };                            KOMMANDER_ENUM(grade, good)
struct graded { int64_t a = 0; grade b{}; };              KOMMANDER_FIELDS_AS(graded, "box", a, b)
enum class color { red, green };                          KOMMANDER_ENUM(color, red, green)
enum class extended { red, green, blue };                 KOMMANDER_ENUM(extended, red, green, blue)
enum class reordered { green, red };                      KOMMANDER_ENUM(reordered, red, green)
enum class reworded { red, lime };                        KOMMANDER_ENUM(reworded, red, lime) KOMMANDER_RENAMED(reworded, lime was green)
  // clang-format on

  using one = box<int64_t>;

enum place { in_state, in_struct, in_container, in_table, in_message, in_response, in_effect, place_count };

/// The shapes of a struct at each place. Real actors for all combinations would take minutes to compile.
using placed = std::array<shape_source, place_count>;

template <class T>
constexpr placed as{shape_of<T>, shape_of<box<T>>, shape_of<std::vector<T>>, shape_of<table<int, T>>, shape_of<T>,
                    shape_of<T>, shape_of<T>};

template <class T>
constexpr placed field = as<box<T>>;

durable::schema schema_with(const placed& shapes, std::size_t at = in_message) {
  detail::durable_type type{.name = "account", .state_shape = at <= in_table ? shapes[at] : shape_of<crate>};
  type.handlers.push_back({.message = "pay",
                           .message_shape = at == in_message ? shapes[at] : shape_of<crate>,
                           .response_shape = at == in_response ? shapes[at] : nullptr});
  durable_options options;
  options.effects["mail"].shape = at == in_effect ? shapes[at] : shape_of<crate>;
  return durable::schema_of({type}, options).value();
}

durable::catalog catalog_of(const std::vector<durable::schema>& releases) {
  durable::catalog all;
  for (const auto& each : releases)
    all = durable::accept(all, each).value();
  return all;
}

template <class T>
bool conflicts(const failure_or<T>& result, const std::string& words) {
  CAF_MESSAGE((result ? "accepted" : result.error().message));
  return !result && result.error().code == status::schema_conflict && contains(result.error().message, words);
}

/// Returns what `reader` makes of a value that `writer` has stored.
std::string read_as(const placed& reader, const placed& writer, std::size_t at, const std::string& value) {
  std::string open = at == in_struct ? R"({"a":)" : at == in_container ? "[" : "";
  std::string close = at == in_struct ? "}" : at == in_container ? "]" : "";
  at = at == in_table ? std::size_t{in_state} : at; // a row holds just the value
  auto found =
    durable::json_of_shape(reader[at], durable::encode_from_json(writer[at], open + value + close, 1000).value());
  return found ? found->substr(open.size(), found->size() - open.size() - close.size())
               : std::string{to_string(found.error().code)};
}

CAF_TEST(an allowed change keeps each value at each place through an upgrade and a rollback) {
  struct change {
    placed before, after;
    std::string old_value, new_value;
    std::string unreadable = {}; ///< Uses the change, so the older release must fail.
  };
  const change changes[] = {
    {as<one>, as<two>, R"({"a":500})", R"({"a":500,"b":0})", R"({"b":1})"},
    {as<one>, as<two>, R"({"a":0})", R"({"a":0,"b":0})"},
    {as<one>, as<declared>, R"({"a":500})", R"({"c":500})"},
    {as<one>, field<retired<int64_t>>, R"({"a":500})", R"({"a":500})"},
    {field<int>, as<one>, R"({"a":-500})", R"({"a":-500})", R"({"a":4294967296})"},
    {as<tree>, as<grown>, R"({"a":[{"a":[]}]})", R"({"a":[{"a":[],"b":""}],"b":""})", R"({"a":[{"b":"x"}]})"},
    {field<std::vector<int>>, field<std::list<int>>, R"({"a":[2,1]})", R"({"a":[2,1]})"},
    {field<std::variant<one>>, field<std::variant<one, crate>>, R"({"a":{"box":{"a":1}}})", R"({"a":{"box":{"a":1}}})",
     R"({"a":{"crate":{}}})"},
    {field<unnamed>, field<color>, R"({"a":1})", R"({"a":"green"})"},
    {field<color>, field<extended>, R"({"a":"green"})", R"({"a":"green"})", R"({"a":"blue"})"},
    {field<color>, field<reworded>, R"({"a":"green"})", R"({"a":"lime"})"}};
  for (const auto& x : changes) {
    for (std::size_t at = 0; at < place_count; ++at) {
      auto before = schema_with(x.before, at), after = schema_with(x.after, at);
      CAF_CHECK(catalog_of({before, after, before}) == catalog_of({before, after}));
      CAF_CHECK(durable::check_client(catalog_of({before}), after)
                && durable::check_client(catalog_of({after}), before));
      CAF_CHECK_EQUAL(read_as(x.after, x.before, at, x.old_value), x.new_value);
      CAF_CHECK_EQUAL(read_as(x.before, x.after, at, x.new_value), x.old_value);
      CAF_CHECK(x.unreadable.empty() || read_as(x.before, x.after, at, x.unreadable) == "unknown_fields");
    }
  }
}

CAF_TEST(any other change is rejected at each place) {
  using namespace std::chrono;
  struct change {
    placed before, after;
    std::string words;
    bool suits_a_client = false; ///< It looks like an older or a newer release.
  };
  const change changes[] = {
    {as<one>, field<std::uint64_t>, "box.a is stored as int64, but is now uint64: restore the type, and append"},
    {as<one>, field<int>, "is now int32", true},
    {as<one>, field<double>, "is now double"},
    {as<one>, field<std::optional<int64_t>>, "is now optional<int64>"},
    {as<one>, field<seconds>, "is now duration"},
    {field<float>, field<double>, "as float, but is now double"},
    {field<seconds>, field<milliseconds>, "as duration<int64, 1 s>, but is now duration<int64, 1/1000 s>"},
    {field<seconds>, field<sys_seconds>, "is now time_point"},
    {as<two>, as<swapped>, "box.a is stored as field 1 with the type int64, but is now field 2"},
    {as<one>, as<swapped>, "add new fields at the end"},
    {as<two>, as<one>, "kommander::retired", true},
    {as<one>, as<undeclared>, "KOMMANDER_RENAMED(box, c was a)"},
    {as<one>, as<crate>, R"(KOMMANDER_FIELDS_AS(crate, "box")"},
    {as<one>, as<preset>, "the new field box.b has a default", true},
    {as<one>, as<graded>, "an enumerator with the number 0", true},
    {as<two>, as<preset>, "its default"},
    {as<preset>, as<two>, "its default"},
    {field<two>, as<enclosing>, "its default"},
    {field<color>, field<reordered>, "red is stored as 0, but is now 1"},
    {field<extended>, field<color>, "blue is stored as 2, but is now missing", true},
    {field<color>, field<unnamed>, "as int32<enum color>", true},
    {field<std::variant<one, crate>>, field<std::variant<crate, one>>, "is now variant<struct crate"},
    {field<std::variant<one, crate>>, field<std::variant<one>>, "is now variant", true},
    {field<std::vector<int>>, field<std::set<int>>, "is now set<int32>"},
    {field<std::set<int>>, field<std::set<int, std::greater<>>>, "descending"},
    {field<std::array<int, 2>>, field<std::array<int, 3>>, "is now array<int32, 3>"},
    {field<std::tuple<int>>, field<std::pair<int, int>>, "is now tuple<int32, int32>"},
    {field<kommander::ref<tree>>, field<kommander::ref<crate>>, "is now ref<crate>"},
    {field<kommander::ref<tree>>, field<kommander::ref<struct only_declared>>, "include the definition", true}};
  for (const auto& x : changes) {
    for (std::size_t at = 0; at < place_count; ++at) {
      auto stored = catalog_of({schema_with(x.before, at)});
      auto after = schema_with(x.after, at);
      CAF_CHECK(conflicts(durable::accept(stored, after), x.words));
      CAF_CHECK_EQUAL(durable::check_client(stored, after).ok(),
                      x.suits_a_client || (at != in_message && at != in_response));
    }
  }
  CAF_CHECK(conflicts(durable::accept(catalog_of({schema_with(as<one>, in_table)}),
                                      schema_with({shape_of<table<unsigned, one>>}, in_state)),
                      "is now table<uint32"));
  CAF_CHECK(
    conflicts(durable::accept(catalog_of({schema_with(as<crate>)}), schema_with(as<crate>, in_response)), "as void"));
}

CAF_TEST(a retired message keeps its definition and its releases) {
  auto first = schema_with(as<tree>), second = first;
  second.sections.erase("message account.pay");
  second.sections["struct tree"] = {{"unrelated", "bool"}};
  CAF_CHECK(
    conflicts(durable::accept(catalog_of({first}), second), R"(add "account.pay" to durable_options::retired)"));
  second.retired = {"account.pay"};
  auto stored = catalog_of({first, second});
  CAF_CHECK(durable::accept(stored, first).value() == stored);
  CAF_CHECK(durable::accept(stored, schema_with(as<grown>)).ok());
  CAF_CHECK(conflicts(durable::accept(stored, schema_with(as<one>)), "struct tree"));
  CAF_CHECK(conflicts(durable::accept(stored, {{}, {"account"}}), "The effect mail is missing"));
  CAF_CHECK(conflicts(durable::accept(stored, {{}, {"mail"}}), "The actor account is missing"));
  CAF_CHECK(durable::accept(stored, {{}, {"account", "mail"}}).ok());
}

CAF_TEST(the catalog does not grow with the number of releases) {
  auto stored = catalog_of({schema_with(as<tree>)});
  stored.accepted.insert(stored.accepted.begin(), durable::accepted_schemas_max - 1, 0);
  auto next = durable::accept(stored, schema_with(as<grown>)).value();
  CAF_CHECK(next.known == schema_with(as<grown>) && next.accepted.size() == stored.accepted.size());
}

CAF_TEST(a malformed schema or declaration is an error) {
  auto client = schema_with(as<tree>);
  auto stored = catalog_of({client});
  for (const auto& type :
       std::vector<std::string>{"", "list<", "list<>", "list<,,>>", "list<struct tree#9>", std::string(100'000, '<')}) {
    client.sections["struct tree"][0].type = type;
    CAF_CHECK(!durable::check_client(stored, client));
  }
  CAF_CHECK(contains(
    durable::schema_of({{.name = "box", .state_shape = shape_of<mistyped>}}, durable_options{}).error().message,
    "\"a was c\""));
}

template <class T>
bool survives(const T& value) {
  auto stored = detail::encode_trimmed(value);
  return encode(decode<T>(stored).value()) == encode(value) && detail::untrim(shape_of<T>, stored) == encode(value);
}

CAF_TEST(a zero is omitted only where the reader supplies it) {
  CAF_CHECK(survives(preset{0, 0}) && survives(enclosing{{0, 0}}) && survives(box<enclosing>{{{0, 0}}}));
  CAF_CHECK(survives(box<double>{-0.0}) && survives(box<float>{-0.0f}) && survives(box<std::optional<int64_t>>{0}));
  CAF_CHECK(survives(box<std::vector<int>>{{0}}) && survives(box<std::variant<one, crate>>{crate{}}));
  CAF_CHECK(detail::encode_trimmed(enclosing{{0, 0}}) == encode(box<one>{}));
  CAF_CHECK(detail::encode_trimmed(box<std::array<int, 2>>{}) == encode(std::monostate{}));
  // Without their fields, these elements would come close to the reader's memory limit.
  using large = box<std::optional<std::array<int64_t, 1000>>>;
  auto many = encode(std::vector<box<bool>>(5000));
  CAF_CHECK(detail::trim(shape_of<std::vector<large>>, many) == many);
  for (auto damaged : {std::string{}, std::string{"\x01"}, std::string(100'000, '\x01'), std::string("\x02\0\0", 3)}) {
    CAF_CHECK(detail::trim(shape_of<tree>, bytes::copy(damaged)).view() == damaged);
    CAF_CHECK(detail::untrim(shape_of<tree>, bytes::copy(damaged)).view() == damaged);
  }
}

CAF_TEST(each kind of zero is restored within the memory limit) {
  using kinds = std::tuple<hlc_timestamp, float, std::string, std::array<two, 2>, std::variant<two, bool>, tree>;
  CAF_CHECK(survives(box<kinds>{}));
  CAF_CHECK(survives(std::map<int, std::optional<two>>{{0, two{}}, {1, {}}, {2, two{1}}}));
  auto many = encode(std::vector<std::monostate>(10'000));
  CAF_CHECK(detail::untrim(shape_of<std::vector<box<std::array<int64_t, 1000>>>>, many) == many);
}

CAF_TEST(a field that was appended with another default under Kommander 0.10 keeps it) {
  const durable::catalog old_backup{schema_with(as<one>), {durable::fingerprint(schema_with(as<one>))}};
  auto restored = durable::accept(old_backup, schema_with(as<preset>));
  CAF_REQUIRE(restored.ok());
  auto stored = *restored;
  auto later = stored.known;
  later.sections.at("struct box").push_back({"c", "nonzero_default<int64>"});
  CAF_CHECK(conflicts(durable::accept(stored, later), "the new field box.c"));
  CAF_CHECK(durable::accept({stored.known}, schema_with(as<preset>)).ok());
  CAF_CHECK_EQUAL(read_as(as<preset>, as<one>, in_state, R"({"a":0})"), R"({"a":0,"b":7})");
}

int64_t promotion = 0;

struct bonus {
  int64_t cents = promotion;
};
KOMMANDER_FIELDS(bonus, cents)

struct card {
  table<int, bonus> rows;
  std::vector<bonus> all;
  int64_t cents = promotion;

  void on(const crate&) {
    rows.put(1, bonus{0});
    all.push_back(bonus{0});
  }

  bonus on(const bonus& more) const {
    return {rows.get(1)->cents + all.at(0).cents + cents + more.cents};
  }
};
KOMMANDER_FIELDS(card, rows, all, cents)
KOMMANDER_DURABLE(card, crate, bonus)

CAF_TEST(a stored zero stays zero when the default changes) {
  testing::durable_cluster<card> nodes;
  CAF_CHECK(nodes.call<card>("ann", crate{}).ok());
  promotion = 500;
  for (auto node : {1U, 2U}) {
    nodes.move_leader(nodes.partition_of<card>("ann"), node);
    CAF_CHECK(nodes.call<card>("ann", bonus{0}).value().cents == 0);
  }
  CAF_CHECK(durable::json_of_shape(shape_of<bonus>, detail::encode_trimmed(bonus{0})).value() == R"({"cents":0})");
  promotion = 0;
}

CAF_TEST(an enum without zero must be set) {
  CAF_CHECK(survives(graded{0, grade::good}));
  CAF_CHECK(contains(durable::encode_from_json(shape_of<graded>, "{}", 100).error().message, "one of good"));
  CAF_CHECK(detail::decode_trimmed<graded>(detail::encode_trimmed(two{})).error().code == status::unknown_fields);
}

template <class Color>
struct palette {
  table<std::pair<int, Color>, bool> used;

  void on(const box<Color>& x) {
    used.put({0, x.a}, true);
  }

  /// Takes the number of a color, and returns how many are in use.
  std::size_t on(const crate& x) {
    auto before = used.list(10, std::pair{0, Color{-1}}).size();
    used.put({0, static_cast<Color>(x.a)}, true);
    return before;
  }
};
KOMMANDER_FIELDS_AS(palette<color>, "palette", used)
KOMMANDER_DURABLE(palette<color>, box<color>, crate)
KOMMANDER_FIELDS_AS(palette<extended>, "palette", used)
KOMMANDER_DURABLE(palette<extended>, box<extended>, crate)

CAF_TEST(an unlisted number fails in a request and in the key of a table) {
  using older = palette<color>;
  using newer = palette<extended>;
  testing::durable_cluster<older> nodes;
  auto lead = [&](std::size_t node) { nodes.move_leader(nodes.partition_of<older>("ann"), node); };
  nodes.install(1, testing::release_of<newer>());
  lead(2);
  CAF_CHECK(nodes.call<newer>("ann", box<extended>{extended::blue}).error().code == status::unknown_fields);
  CAF_CHECK(nodes.call<older>("ann", crate{2}).error().code == status::handler_failed);
  CAF_CHECK(nodes.call<older>("ann", crate{1}).value() == 0U);
  lead(1);
  CAF_CHECK(nodes.call<newer>("ann", box<extended>{extended::blue}).ok());
  lead(2);
  CAF_CHECK(nodes.call<older>("ann", crate{1}).error().code == status::unknown_fields);
}

CAF_TEST(a digest ignores unused fields even if it is from before trimming) {
  using old_message = std::pair<one, tree>;
  using new_message = std::pair<two, grown>;
  const detail::durable_handler older{.message = "m", .message_shape = shape_of<old_message>};
  const detail::durable_handler newer{.message = "m", .message_shape = shape_of<new_message>};
  const new_message same{{5, 0}, {{grown{}}, ""}}, other{{5, 1}, same.second};
  const detail::packed first{"m", encode(old_message{{5}, {{tree{}}}})};
  for (auto digest : {durable::message_digest(&older, first), hash64(encode(first).view())}) {
    for (const auto& retry : {first.payload, encode(same), detail::encode_trimmed(same)})
      CAF_CHECK(durable::matches_digest(&newer, {"m", retry}, digest));
    for (const auto* handler : {&older, &newer})
      CAF_CHECK(!durable::matches_digest(handler, {"m", encode(other)}, digest));
  }
}

/// Uses `Value` at each place.
template <class Value, class Key>
struct vault {
  Value last;
  std::vector<Value> all;
  table<std::tuple<std::chrono::sys_seconds, Key>, Value> rows;

  Value on(const Value& x, context& here) {
    if (x.a >= 0)
      all.push_back(last = x);
    rows.put({std::chrono::sys_seconds{std::chrono::seconds{-x.a}}, static_cast<Key>(x.a)}, x);
    if (x.a >= 0)
      here.emit(x);
    return rows.first()->second;
  }
};

using old_vault = vault<one, std::int8_t>;
KOMMANDER_FIELDS_AS(old_vault, "vault", last, all, rows)
KOMMANDER_DURABLE(old_vault, one)

using new_vault = vault<two, int64_t>;
KOMMANDER_FIELDS_AS(new_vault, "vault", last, all, rows)
KOMMANDER_DURABLE(new_vault, two)

CAF_TEST(an older release serves what a newer one wrote without using its changes) {
  std::set<int64_t> mailed;
  durable_options older, newer;
  older.on_effect<one>([&](const one& x, const effect_info&) { mailed.insert(x.a); });
  newer.on_effect<two>([](const two&, const effect_info&) { throw std::runtime_error{"not now"}; });
  testing::durable_cluster<old_vault> nodes{{}, older};
  auto lead = [&](std::size_t node) { nodes.move_leader(nodes.partition_of<old_vault>("ann"), node); };
  nodes.install(1, testing::release_of<new_vault>(newer));
  lead(1);
  CAF_CHECK(nodes.call<old_vault>("ann", one{9}, {.key = "k"}).value().a == 9);
  CAF_CHECK(nodes.call<new_vault>("bob", two{300}).ok());
  CAF_CHECK(nodes.call<new_vault>("cy", two{-1, 7}).ok()); // only a row uses the new field
  lead(2);
  CAF_CHECK(nodes.call<new_vault>("ann", two{5}).value().a == 9);
  CAF_CHECK(nodes.call<new_vault>("ann", two{10}).value().a == 10);
  CAF_CHECK(nodes.call<new_vault>("ann", two{9}, {.key = "k"}).value().a == 9);
  CAF_CHECK(nodes.call<new_vault>("ann", two{8}, {.key = "k"}).error().code == status::key_conflict);
  CAF_CHECK(nodes.call<old_vault>("bob", one{1}).error().code == status::unknown_fields); // the key 300 is too wide
  CAF_CHECK(nodes.call<old_vault>("cy", one{-1}).error().code == status::unknown_fields);
  nodes.wait_until_idle();
  CAF_CHECK((mailed == std::set<int64_t>{5, 9, 10, 300}));
}

template <class Number>
struct meter {
  Number sum = 0;

  void on(const crate& x, context& here) {
    here.send_after("later", std::chrono::minutes{1}, box<Number>{static_cast<Number>(x.a)});
  }

  Number on(const box<Number>& x) {
    if (x.a < 0)
      throw rejection{"negative"};
    return sum += x.a;
  }
};
KOMMANDER_FIELDS_AS(meter<int>, "meter", sum)
KOMMANDER_DURABLE(meter<int>, crate, box<int>)
KOMMANDER_FIELDS_AS(meter<int64_t>, "meter", sum)
KOMMANDER_DURABLE(meter<int64_t>, crate, one)

CAF_TEST(a timer with a widened integer waits for the newer release) {
  testing::durable_cluster<meter<int>> nodes;
  auto lead = [&](std::size_t node) { nodes.move_leader(nodes.partition_of<meter<int>>("ann"), node); };
  nodes.install(1, testing::release_of<meter<int64_t>>());
  lead(1);
  CAF_CHECK(nodes.call<meter<int64_t>>("ann", crate{3'000'000'000}).ok());
  lead(2);
  nodes.run_for(std::chrono::seconds{70});
  CAF_CHECK_EQUAL(nodes.counts().waiting_timers, 1U);
  lead(1);
  nodes.run_for(std::chrono::seconds{40});
  CAF_CHECK(nodes.call<meter<int64_t>>("ann", one{}).value() == 3'000'000'000);
}

struct payer {
  void on(const box<unsigned>&, context& here) {
    here.send<meter<int>>("ann", box<int>{-500});
  }

  void on(const outcome_of<box<unsigned>>& result) {
    result.ignore();
  }
};
KOMMANDER_FIELDS(payer)
KOMMANDER_DURABLE(payer, box<unsigned>)

CAF_TEST(a rejection is not decoded as another struct with the same name) {
  testing::durable_cluster<meter<int>, payer> nodes;
  CAF_CHECK(nodes.call<payer>("bob", box<unsigned>{}).ok());
  nodes.wait_until_idle();
  CAF_CHECK_EQUAL(nodes.counts().dead_letters, 1U);
}

CAF_TEST(the name hashes of an adopted state still reveal a moved field) {
  using namespace host_app;
  manual_partition x;
  x.add_once();
  auto add_with_first_field = [&](const char* name) {
    auto& stored = x.rows.all.at(durable::name_of(durable::row_kind::record, ann)).value;
    auto record = decode<durable::actor_record>(stored).value();
    record.layout = durable::encode_number(hash64(name)).substr(0, 2);
    stored = encode(record);
    x.restart(); // drops the cached record
    return x.run(x.batch_of(ann, add{1})).responses.at(0).code;
  };
  CAF_CHECK(add_with_first_field("ballast") == status::unknown_fields);
  CAF_CHECK(add_with_first_field("sum") == status::success);
}

CAF_TEST(a schema file protects the structs that an application encodes itself) {
  test::temporary_directory directory;
  auto path = directory / "values.schema";
  CAF_CHECK(check_value_schema<one>(path).error().code == status::not_found);
  CAF_CHECK(check_value_schema<one>(path, schema_file::update).ok());
  CAF_CHECK(conflicts(check_value_schema<preset>(path), "the new field box.b"));
  CAF_CHECK(check_value_schema<two>(path, schema_file::update).ok());
  CAF_CHECK(conflicts(check_value_schema<swapped>(path, schema_file::update), "restore the order"));
  CAF_CHECK(conflicts(check_value_schema<crate>(path), "box is no longer listed"));
  CAF_CHECK((check_value_schema<crate, two>(path).value().is_outdated));
  CAF_CHECK((check_value_schema<two, swapped>(path).error().code == status::invalid_argument));
}

CAF_TEST(a schema file gives the same verdicts without a cluster) {
  test::temporary_directory directory;
  auto path = directory / "bank.schema";
  CAF_CHECK(check_schema<old_vault>(path).error().code == status::not_found);
  CAF_CHECK(check_schema<old_vault>(path, {.effects = {{"mail", {shape_of<box<unnamed>>}}}}, schema_file::update).ok());
  CAF_CHECK(contains(test::read_file(path), "\n  rows: table<tuple<time_point<int64, 1 s>, int8>, struct box>\n"));
  const durable_options next{.effects = {{"mail", {shape_of<box<color>>}}}};
  auto report = check_schema<new_vault>(path, next).value();
  CAF_CHECK(report.is_outdated && report.warnings.size() == 1
            && contains(report.warnings.at(0), "enum color was stored as a plain number"));
  CAF_CHECK(check_schema<new_vault>(path, next, schema_file::update).ok());
  CAF_CHECK(conflicts(check_schema<old_vault>(path, next, schema_file::update), "vault.rows"));
  CAF_CHECK(!check_schema<new_vault>(path, next).value().is_outdated);
  std::ofstream{path, std::ios::app} << "=======\n";
  CAF_CHECK(check_schema<new_vault>(path, next).error().code == status::invalid_argument);
}

} // namespace schema_types
