/// Indexes and queries as an application and an operator meet them.
#define CAF_SUITE durable_indexes

#include "tests/unit/durable/index_actors.hpp"

#include <caf/test/unit_test.hpp>

#include "actors/common/strings.hpp"
#include "actors/durable/schema/schema.hpp"
#include "tests/support/text.hpp"

namespace indexes_test {

using namespace durable_test;
using namespace durable_test::items;

enum class phase : std::uint8_t { draft, open, closed };
KOMMANDER_ENUM(phase, draft, open, closed)

using moment = std::chrono::sys_time<std::chrono::milliseconds>;

struct place {
  std::map<std::string, double> ignored = {};
  std::string city = {};
};
KOMMANDER_FIELDS(place, ignored, city)

struct profile;

struct details {
  std::variant<std::int64_t, std::string> ignored = {};
  place address = {};
  phase stage = phase::draft;
  moment since = {};
  bool is_public = false;
  std::optional<std::uint8_t> age = {};
  std::set<ref<profile>> friends = {};
  std::string language = "en";
};
KOMMANDER_FIELDS(details, ignored, address, stage, since, is_public, age, friends, language)

struct note {
  std::int32_t key = 0;
  bool is_removed = false;
};
KOMMANDER_FIELDS(note, key, is_removed)

struct list_notes {
  std::vector<note> changes;
  std::optional<std::int32_t> from, until;
  std::uint64_t limit = 100;
  bool reverse = false;
};
KOMMANDER_FIELDS(list_notes, changes, from, until, limit, reverse)

struct profile {
  table<std::int32_t, bool> notes;
  details data;

  void on(const details& next) {
    data = next;
  }

  std::string on(const list_notes& order) {
    for (const auto& each : order.changes) {
      if (each.is_removed)
        notes.erase(each.key);
      else
        notes.put(each.key, true);
    }
    std::string keys;
    for (const auto& each : notes.list({order.from, order.until, order.limit, order.reverse}))
      keys += std::to_string(each.first) + ' ';
    return keys;
  }
};
KOMMANDER_FIELDS(profile, notes, data)
KOMMANDER_DURABLE(profile, details, list_notes)
KOMMANDER_INDEX(profile, by_city, data.address.city, data.is_public, data.language)
KOMMANDER_INDEX(profile, by_stage, data.stage, data.since)
KOMMANDER_INDEX(profile, by_age, data.age)
KOMMANDER_INDEX(profile, by_friend, data.friends)

struct banner {
  std::string text = std::string(300'000, 'x');

  void on(const place& next) {
    text = next.city;
  }
};
KOMMANDER_FIELDS(banner, text)
KOMMANDER_DURABLE(banner, place)
KOMMANDER_INDEX(banner, by_text, text)

struct get_scan {
  std::string from = {}; ///< Albums with a lower name have none.
};
KOMMANDER_FIELDS(get_scan, from)

struct album {
  std::string city;

  static inline std::set<std::string> scanned;

  void on(const place& next) {
    city = next.city;
  }

  std::string on(const get_scan& order, const context& here) const {
    scanned.insert(here.name());
    return std::string(here.name() < order.from ? 0 : 400'000, 's');
  }
};
KOMMANDER_FIELDS(album, city)
KOMMANDER_DURABLE(album, place, get_scan)
KOMMANDER_INDEX(album, albums_by_city, city)

/// The names sort like their numbers.
std::vector<std::string> album_names(std::size_t count) {
  std::vector<std::string> names;
  while (names.size() < count)
    names.push_back(std::to_string(1000 + names.size()));
  return names;
}

std::string names_in(const failure_or<actor_page>& page) {
  return join_with(must(page).names, " ");
}

struct indexed_items {
  explicit indexed_items(testing::durable_release code = with_indexes()) : x{std::move(code), {.partitions = 3}} {}

  failure_or<done> store(const std::string& name, content next) {
    return x.call<item>(name, put{std::move(next)});
  }

  failure_or<actor_page> find(const auto& condition, page_options page = {}) {
    return x.run(x.client().find(condition, std::move(page)));
  }

  /// Returns the texts and remedies of the findings with this code.
  std::string findings(finding_code code) {
    std::string text;
    for (const auto& each : must(x.call(1, get_diagnosis{})).findings)
      if (each.code == code)
        text += each.text + each.remedy;
    return text;
  }

  inspected_cluster x;
};

struct unindexed_items : indexed_items {
  unindexed_items() : indexed_items{without_indexes()} {}
};

CAF_TEST(each kind of field can be indexed) {
  inspected_cluster x{testing::release_of<profile>(), {.partitions = 2}};
  const moment noon{12h};
  must(x.call<profile>("ann",
                       details{"text", {{{"x", 1.5}}, "Oslo"}, phase::open, noon, true, 44, {{"bob"}, {""}}, "no"}));
  must(x.call<profile>("bob", details{7, {{}, "Oslo"}, phase::open, noon - 24h, true, {}, {}}));
  must(x.call<profile>("cy", details{}));
  auto find = [&](const auto& condition) { return names_in(x.run(x.client(2).find(condition))); };
  CAF_CHECK_EQUAL(find(by_city("Oslo", true)), "bob ann");
  CAF_CHECK_EQUAL(find(by_city("Oslo", true, "no")), "ann");
  CAF_CHECK_EQUAL(find(by_city("", false, "en")), "cy");
  CAF_CHECK_EQUAL(find(by_city("Osl")), "");
  CAF_CHECK_EQUAL(find(by_city().from("Osl").until("Osm")), "bob ann");
  CAF_CHECK_EQUAL(find(by_stage(phase::open)), "bob ann");
  CAF_CHECK_EQUAL(find(by_stage(phase::open).from(moment{})), "ann");
  CAF_CHECK_EQUAL(find(by_stage(phase::open).until(noon)), "bob");
  CAF_CHECK_EQUAL(find(by_stage(phase::open).from(noon).until(moment{})), "");
  CAF_CHECK_EQUAL(find(by_age()), "ann");
  CAF_CHECK_EQUAL(find(by_age(300)), "");
  CAF_CHECK(says(x.run(x.client().find(by_age().from(-1))), "the value -1 is outside the range"));
  CAF_CHECK_EQUAL(find(by_friend(ref<profile>{"bob"})), "ann");
  CAF_CHECK_EQUAL(find(by_friend()), "ann ann");
}

CAF_TEST(a table lists a range in either direction with its pending changes) {
  inspected_cluster x{testing::release_of<profile>(), {}};
  testing::standalone_actor<profile> alone;
  auto list = [&](const list_notes& order) {
    auto keys = must(x.call<profile>("ann", order));
    CAF_CHECK_EQUAL(must<std::string>(alone.call(order)), keys);
    return keys;
  };
  CAF_CHECK_EQUAL(list({{{-1}, {2}, {4}, {6}, {8}}, {}, {}, 100, true}), "8 6 4 2 -1 ");
  CAF_CHECK_EQUAL(list({{}, 2, 8, 100, false}), "2 4 6 ");
  CAF_CHECK_EQUAL(list({{}, 2, 8, 2, true}), "6 4 ");
  CAF_CHECK_EQUAL(list({{}, 8, 2, 100, true}), "");
  CAF_CHECK_EQUAL(list({{{9}, {6, true}, {5}, {4}, {-2}, {-1, true}}, {}, {}, 100, true}), "9 8 5 4 2 -2 ");
  CAF_CHECK_EQUAL(list({{}, {}, 5, 100, false}), "-2 2 4 ");
}

CAF_TEST(any struct converts to JSON and back) {
  const content value{{"a"}, -2, 3};
  CAF_CHECK_EQUAL(encode_json(value), R"({"tags":["a"],"score":-2,"rank":3})");
  CAF_CHECK_EQUAL(encode_json(done{}), "null");
  CAF_CHECK(must(decode_json<content>(encode_json(value))) == value);
  CAF_CHECK_EQUAL(must(decode_json<details>("{}")).language, "en");
  CAF_CHECK(says(decode_json<content>(R"({"rank":-1})"), "content.rank"));
}

CAF_TEST(a type has a limited number of indexes with distinct names) {
  auto types = detail::describe_all<item>();
  auto& indexes = types.front().indexes;
  indexes.push_back(indexes.front());
  CAF_CHECK(says(durable::schema_of(types, {}), "two indexes with the name by_tag"));
  indexes.resize(indexes_max + 1, indexes.front());
  CAF_CHECK(says(durable::schema_of(types, {}), "has 17 indexes, but the maximum is 16"));
  auto repeated = *indexes.front();
  repeated.fields = "tags, score, tags";
  indexes = {&repeated};
  CAF_CHECK(says(durable::schema_of(types, {}), "names tags twice"));
}

CAF_TEST(a cluster ends while a query waits for its retry) {
  testing::pending_ptr<failure_or<actor_page>> open;
  {
    inspected_cluster x{without_indexes(), {}};
    open = x.run_async(x.client(1).find(by_tag("t")));
    x.run_for(2s);
    CAF_REQUIRE(!open->done());
  }
  CAF_CHECK(open->done() && !*open->value);
}

CAF_TEST(a page of large results ends early and reads few actors beyond its end) {
  inspected_cluster x{testing::release_of<album>(), {.nodes = 1, .partitions = 2}};
  auto names = album_names(250);
  for (const auto& name : names)
    x.call_async<album>(name, place{});
  x.wait_until_idle();
  auto page_of = [&](const get_scan& read, page_options options) {
    album::scanned.clear();
    return must(x.run(x.client().find(albums_by_city(), read, std::move(options))));
  };
  for (auto reverse : {false, true}) {
    auto first = page_of({}, {.limit = 1000, .reverse = reverse});
    CAF_CHECK_EQUAL(first.actors.size(), 21U);
    CAF_CHECK_EQUAL(album::scanned.size(), 32U);
    auto second = page_of({}, {.limit = 1, .reverse = reverse, .after = first.next.value_or("")});
    CAF_CHECK_EQUAL(second.actors.at(0).name, reverse ? "1228" : "1021");
  }
  CAF_CHECK_EQUAL(page_of({"1032"}, {.limit = 1000}).actors.size(), 32U + 21U);
  CAF_CHECK_EQUAL(album::scanned.size(), 32U + 128U);
  auto full = page_of({"1229"}, {.limit = 1000}); // its last result reaches the limit
  CAF_CHECK(join_with(full.actors, " ", &actor_result<std::string>::name) == join_with(names, " ") && !full.next);
}

CAF_TEST(reading named actors stops as soon as their results are too large) {
  inspected_cluster x{testing::release_of<album>(), {.nodes = 1, .partitions = 2}};
  auto names = album_names(1000);
  album::scanned.clear();
  auto refused = x.run(x.client().read_all<album>(names, get_scan{}));
  CAF_CHECK(code_of(refused) == status::payload_too_large && says(refused, "the first 168 of the 1000 results"));
  CAF_CHECK_LESS(album::scanned.size(), 180U);
  auto all = must(x.run(x.client().read_all<album>(names, get_scan{"1970"})));
  CAF_CHECK(join_with(all, " ", &actor_result<std::string>::name) == join_with(names, " "));
  CAF_CHECK(must(all.at(969).result).empty() && must(all.at(970).result).size() == 400'000);
}

CAF_TEST(a standalone actor enforces the limits of its indexes) {
  testing::standalone_actor<item> alone;
  CAF_CHECK(says(alone.call(put{{{std::string(1015, 't')}}}), "in the index by_tag"));
  CAF_CHECK(alone.call(put{{{std::string(1014, 't')}}}).ok());
}

CAF_TEST_FIXTURE_SCOPE(query_tests, indexed_items)

CAF_TEST(a cursor continues only its own query) {
  for (auto i = 0; i < 5; ++i)
    must(store("i" + std::to_string(i), {{"t"}, i}));
  auto first = must(find(by_tag("t"), {.limit = 2, .reverse = true}));
  CAF_CHECK_EQUAL(names_in(first), "i4 i3");
  x.split_at<item>("i2");
  auto rest = must(find(by_tag("t").from(1), {.limit = 2, .reverse = true, .after = *first.next}));
  CAF_CHECK(names_in(rest) == "i2 i1" && !rest.next);
  constexpr auto error = "is not from this query";
  CAF_CHECK(says(find(by_tag("t"), {.after = *first.next}), error));
  CAF_CHECK(says(find(by_tag("u"), {.reverse = true, .after = *first.next}), error));
  CAF_CHECK(says(find(by_tag("t"), {.reverse = true, .after = first.next->substr(0, 20)}), error));
  CAF_CHECK(says(find(by_tag("t"), {.after = "i3"}), error));
  CAF_CHECK(says(find(by_tag("t"), {.limit = 0}), "the limit is 0"));
  CAF_CHECK(says(x.run(x.client().read_all<item>(std::vector<std::string>(1001, "i0"), get_item{})), "has 1001 names"));
  CAF_CHECK(says(find(by_tag(std::string(2000, 't'))), "an index entry has at most 1024"));
}

CAF_TEST(a count continues across its steps) {
  content many;
  for (auto i = 0; i < 250; ++i)
    many.tags.push_back(std::to_string(i));
  for (auto i = 0; i < 60; ++i)
    must(store("i" + std::to_string(i), many));
  CAF_CHECK_EQUAL(must(x.run(x.client().count(by_tag()))), 15'000U);
  CAF_CHECK_EQUAL(must(x.run(x.client().count(by_tag("7")))), 60U);
}

CAF_TEST(a write beyond a limit changes nothing) {
  must(store("ann", {{"t"}}));
  content many, large;
  for (auto i = 0; i < 257; ++i)
    many.tags.push_back(std::to_string(i));
  for (auto i = 0; i < 40; ++i)
    large.tags.push_back(std::to_string(i) + std::string(900, 't'));
  CAF_CHECK(says(store("ann", many), "257 entries, but the maximum is 256"));
  CAF_CHECK(says(store("ann", large), "in all, but the maximum is 32768"));
  auto oversized = store("ann", {{std::string(2000, 't')}});
  CAF_CHECK(code_of(oversized) == status::payload_too_large && says(oversized, "but the maximum is 1024"));
  x.run_for(10s);
  CAF_CHECK_EQUAL(findings(finding_code::handler_failing), ""); // or any caller could degrade the cluster
  auto version = x.await(x.ask<actor_details>(x.client().inspector(), show_actor{{"item", "ann"}})).version;
  auto set_tag = [&](const std::string& tag) {
    return x.repair({.actor = {"item", "ann"},
                     .kind = repair_kind::set,
                     .content = R"({"tags":[")" + tag + "\"]}",
                     .version = version});
  };
  CAF_CHECK(says(set_tag(std::string(2000, 't')), "but the maximum is 1024"));
  CAF_CHECK_EQUAL(names_in(find(by_tag("t"))), "ann");
  must(set_tag("u"));
  CAF_CHECK(names_in(find(by_tag("t"))).empty() && names_in(find(by_tag("u"))) == "ann");
  must(x.repair({.actor = {"item", "ann"}, .kind = repair_kind::destroy}));
  CAF_CHECK(!x.rows().contains(row_kind::index_entry));
}

CAF_TEST(an operator sees the states of several actors with their last change) {
  must(store("ann", {{"t"}, 1}));
  x.run_for(1min);
  must(store("bob", {{std::string(1000, 'a'), std::string(1000, 'b'), std::string(1000, 'c')}}));
  must(x.call<item>("ann", get_item{}));
  auto found =
    x.await(x.ask<actor_summaries>(x.client().inspector(), show_states{"item", {"bob", "nobody", "ann"}})).actors;
  CAF_REQUIRE_EQUAL(found.size(), 2U);
  CAF_CHECK(found[0].state.empty() && test::contains(found[0].state_error, "too large"));
  CAF_CHECK_EQUAL(found[1].state, R"({"exists":true,"tags":["t"],"score":1,"rank":0})");
  CAF_CHECK(found[0].changed_at - found[1].changed_at >= 59s && found[1].changed_at > 0s);
  CAF_CHECK(std::chrono::abs(x.time().time_since_epoch() - found[0].changed_at) < 2s);
}

CAF_TEST(a suspended actor fails only its own read) {
  must(store("ann", {{"t"}, 1}));
  must(store("bob", {{"t"}, 2}));
  must(x.repair({.actor = {"item", "ann"}, .kind = repair_kind::suspend}));
  auto page = must(x.run(x.client().find(by_tag("t"), get_item{})));
  CAF_REQUIRE_EQUAL(page.actors.size(), 2U);
  CAF_CHECK(code_of(page.actors[0].result) == status::suspended && must(page.actors[1].result)->score == 2);
  auto named = must(x.run(x.client().read_all<item>({"bob", "", "nobody", "bob"}, get_item{})));
  CAF_CHECK(must(named.at(0).result)->score == 2 && says(named.at(1).result, "has 0 bytes"));
  CAF_CHECK(!must(named.at(2).result) && named.at(3).name == "bob");
}

CAF_TEST(a query fails rather than leave out a partition and ends with its node) {
  must(store("ann", {{"t"}}));
  must(find(by_tag("t")));
  x.crash(2);
  x.crash(3);
  CAF_CHECK(!x.run(x.client(1).find(by_tag("t"))));
  auto open = x.run_async(x.client(1).find(by_tag("t"), get_item{}));
  x.run_for(100ms);
  x.crash(1);
  CAF_CHECK(!x.await(open, 1s));
}

CAF_TEST(a callback that throws does no harm) {
  must(store("ann", {{"t"}}));
  x.client().find(by_tag("t"), get_item{}).then([](const auto&) { throw std::runtime_error{"a bug"}; });
  x.run_for(2s);
  CAF_CHECK(store("ann", {{"u"}}).ok());
}

/// Passes on what a client sends to its node, and counts it.
caf::behavior counting_proxy(caf::event_based_actor* self, raft_actor node, std::size_t* requests) {
  return {[=](get_partition_map& request) { return self->delegate(node, std::move(request)); },
          [=](query& request) {
            ++*requests;
            return self->delegate(node, std::move(request));
          },
          [=](worker_request& request) {
            ++*requests;
            return self->delegate(node, std::move(request));
          }};
}

CAF_TEST(a page with its reads takes two requests for each partition) {
  for (auto i = 0; i < 60; ++i)
    must(store("i" + std::to_string(i), {{"t"}, i}));
  std::size_t requests = 0;
  auto proxy = x.system->spawn(counting_proxy, x.node(1), &requests);
  {
    durable_client counted{caf::actor_cast<feed_source>(proxy), 30s, 1};
    must(x.run(counted.find(by_tag("t"), get_item{}))); // a new client learns the key ranges and the time
    requests = 0;
    CAF_CHECK_EQUAL(must(x.run(counted.find(by_tag("t"), get_item{}, {.limit = 20}))).actors.size(), 20U);
  }
  CAF_CHECK_EQUAL(requests, 2 * 3U);
  caf::anon_send_exit(proxy, caf::exit_reason::kill);
  x.scheduler.settle();
}

CAF_TEST(a release can neither change an index nor omit it silently) {
  auto changed = x.try_install(1, testing::release_of<reordered_item>({.retired = {"item.by_rank"}}));
  CAF_CHECK(says(changed, "the fields were tags, score, but are now score, tags"));
  CAF_CHECK(says(x.try_install(1, testing::release_of<untagged_item>()), "The index item.by_tag is missing"));
  must(store("ann", {{"t"}}));
  CAF_CHECK(code_of(find(reordered::by_tag())) == status::schema_conflict);
}

CAF_TEST(a retired index is removed and a rollback builds it again) {
  must(store("ann", {{"t"}}));
  x.install(without_tag_index());
  await_indexes(x, 1);
  CAF_CHECK(says(find(by_tag("t")), "the cluster has no index item.by_tag"));
  auto stored = x.rows();
  CAF_CHECK_EQUAL(stored[row_kind::index_entry], 1U);
  must(store("ann", {{"u"}}));
  x.install(with_indexes());
  CAF_CHECK(names_in(find(by_tag("t"))).empty() && names_in(find(by_tag("u"))) == "ann");
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST_FIXTURE_SCOPE(backfill_tests, unindexed_items)

CAF_TEST(a release without the index and its field maintains it) {
  must(store("ann", {{"t"}}));
  x.install(with_indexes());
  await_indexes(x, 2);
  x.install(without_indexes());
  must(store("ann", {{"u"}}));
  must(store("bob", {{"u"}, -1}));
  CAF_CHECK_EQUAL(names_in(find(by_tag())), "bob ann");
  CAF_CHECK_EQUAL(names_in(find(by_rank(0))), "ann bob");
}

CAF_TEST(an actor beyond a limit blocks only that backfill until it is corrected) {
  const std::string long_tag(2000, 't');
  must(store("ann", {{long_tag}}));
  must(store("bob", {{"t"}}));
  x.install(with_indexes());
  x.wait_until([&] { return !findings(finding_code::index_blocked).empty(); }, "the backfill is reported");
  CAF_CHECK(test::contains(findings(finding_code::index_blocked), R"(item "ann" has values of at least 2002 bytes)"));
  CAF_CHECK(says(find(by_tag("t")), "the index item.by_tag is still being built"));
  must(store("ann", {{long_tag}, 0, 7})); // its other fields can still change
  CAF_CHECK_EQUAL(names_in(find(by_rank())), "bob ann");
  must(store("ann", {{"t"}}));
  CAF_CHECK_EQUAL(names_in(find(by_tag("t"))), "ann bob");
  x.wait_until([&] { return findings(finding_code::index_blocked).empty(); }, "the finding ends");
}

CAF_TEST(definitions that the cluster cannot store are a finding while the actors keep working) {
  x.install(testing::release_of<unindexed::item, banner>());
  x.wait_until([&] { return !findings(finding_code::index_blocked).empty(); }, "the definitions are reported");
  CAF_CHECK(test::contains(findings(finding_code::index_blocked), "The cluster cannot store them"));
  CAF_CHECK(x.call<banner>("top", place{.city = "Oslo"}).ok());
}

CAF_TEST_FIXTURE_SCOPE_END()

} // namespace indexes_test
