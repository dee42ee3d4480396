/// What an operator sees of durable actors, and what a retry or a deletion does.
#define CAF_SUITE durable_inspection

#include "actors/common/application_report.hpp"
#include "actors/durable/admin/scans.hpp"

#include <caf/test/unit_test.hpp>

#include "actors/durable/admin/json.hpp"
#include "tests/unit/durable/probe.hpp"

using namespace durable_test;

namespace inspection_first {

struct tick {};
KOMMANDER_FIELDS(tick)

/// Its constructor throws on demand.
struct fragile {
  static inline bool throws = false;

  fragile() {
    if (throws)
      throw std::runtime_error{"no object today"};
  }

  std::int64_t ticks = 0;

  void on(const tick&) {
    ++ticks;
  }
};
KOMMANDER_FIELDS(fragile, ticks)
KOMMANDER_DURABLE(fragile, tick)

struct meter {
  std::int64_t ticks = 0;

  void on(const tick&) {
    ++ticks;
  }
};
KOMMANDER_FIELDS(meter, ticks)
KOMMANDER_DURABLE(meter, tick)

} // namespace inspection_first

namespace inspection_second {

using inspection_first::tick;

struct jump {
  std::int64_t by = 0;
};
KOMMANDER_FIELDS(jump, by)

struct meter {
  std::int64_t ticks = 0;

  void on(const tick&) {}

  void on(const jump& order) {
    ticks += order.by;
  }
};
KOMMANDER_FIELDS(meter, ticks)
KOMMANDER_DURABLE(meter, tick, jump)

struct fragile {
  std::int64_t ticks = 0;
  std::int64_t more = 0;

  void on(const tick&, context& here) {
    more = 1;
    for (std::int64_t by : {1, 10, 100})
      here.send<meter>("m", jump{by});
    here.send_after("later", 1min, jump{});
  }

  void on(const jump&) {}
};
KOMMANDER_FIELDS(fragile, ticks, more)
KOMMANDER_DURABLE(fragile, tick, jump)

} // namespace inspection_second

namespace inspection_third {

struct order {
  bool is_rejected = false;
};
KOMMANDER_FIELDS(order, is_rejected)

struct notice {};
KOMMANDER_FIELDS(notice)

struct get_returns {};
KOMMANDER_FIELDS(get_returns)

/// Its effect has no `on_effect`.
struct supplier {
  void on(const order& asked, context& here) {
    if (asked.is_rejected)
      throw rejection{"sold out"};
    here.emit(notice{});
  }
};
KOMMANDER_FIELDS(supplier)
KOMMANDER_DURABLE(supplier, order)

struct buyer {
  int returns = 0;

  void on(const order& asked, context& here) {
    here.send<supplier>("s", asked);
  }

  void on(const outcome_of<order>& result) {
    returns += result.is_rejected() ? 1 : 0;
  }

  int on(const get_returns&) const {
    return returns;
  }
};
KOMMANDER_FIELDS(buyer, returns)
KOMMANDER_DURABLE(buyer, order, get_returns)

} // namespace inspection_third

namespace {

/// `number`: as in `client`.
template <class Request>
failure_or<response_of<Request>> inspect_at(inspected_cluster& x, Request request, std::size_t number = 0) {
  auto open = x.ask<response_of<Request>>(x.client(number).inspector(), std::move(request));
  CAF_REQUIRE(x.scheduler.run_until([&] { return open->done(); }, 1min));
  return open->value ? failure_or<response_of<Request>>{*open->value} : failure_of(*open->error);
}

std::vector<std::string> all_names(inspected_cluster& x, std::size_t limit, std::size_t number) {
  std::vector<std::string> names;
  for (std::optional<std::string> after{std::in_place}; after;) {
    auto page = must(inspect_at(x, list_actors{"probe", *after, limit}, number));
    CAF_REQUIRE(page.next ? page.names.size() == limit : page.names.size() <= limit && !page.names.empty());
    names.insert(names.end(), page.names.begin(), page.names.end());
    after = page.next;
  }
  return names;
}

std::vector<actor_item> all_items(inspected_cluster& x, const durable_id& actor, const std::string& section,
                                  std::size_t limit = 2) {
  std::vector<actor_item> items;
  for (std::optional<std::string> after{std::in_place}; after;) {
    auto page = must(inspect_at(x, show_actor{actor, section, *after, limit})).sections.at(0);
    CAF_REQUIRE(page.items.size() <= limit && (after->empty() || !page.items.empty()));
    items.insert(items.end(), page.items.begin(), page.items.end());
    after = page.next;
  }
  return items;
}

std::vector<std::string> make_probes(probe_cluster& x, int count) {
  std::vector<std::string> names{"p", "p\x01", "p/1", "\xff"};
  for (auto i = 4; i < count; ++i)
    names.push_back("p" + std::to_string(i));
  for (const auto& name : names)
    x.call_async<probe>(name, note{"a"});
  x.wait_until([&] { return x.counts().actors == names.size(); }, "all actors exist");
  std::ranges::sort(names);
  return names;
}

/// Returns the sums over the running nodes, as "name value" for those that are not 0.
std::string stats_of(inspected_cluster& x, const std::string& type) {
  std::vector<metric_table> sum;
  for (auto number : x.up())
    merge_metrics(sum, must(x.call(number, get_status{.brief = true})).application.tables);
  auto row = std::ranges::find(sum.at(0).rows, type, &metric_row::key);
  CAF_REQUIRE(row != sum[0].rows.end());
  std::string text;
  for (std::size_t i = 0; i < row->values.size(); ++i)
    if (auto name = sum[0].columns[i].name; row->values[i] != 0)
      text += (text.empty() ? "" : ", ") + name + " " + std::to_string(static_cast<int>(row->values[i]));
  return text;
}

std::string findings_of(inspected_cluster& x) {
  std::string text;
  auto found = must(x.call(x.up().front(), get_diagnosis{}));
  for (const auto& each : found.findings)
    if (is_from_application(each.code))
      text += each.text + "\n";
  CAF_MESSAGE(text);
  return text;
}

bool mentions(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

void await_problems(inspected_cluster& x, std::size_t count) {
  x.wait_until([&] { return x.run_for(100ms), x.problems().size() == count; }, std::to_string(count) + " problems",
               5min);
}

/// Gives ann a dead letter and a failing effect.
void make_problems(probe_cluster& x) {
  x.failing = {"bad"};
  must(x.run(x.ann, [&](probe&, context& here) {
    here.send<probe>(x.bob, note{"bad"});
    here.emit(mail{"bad"});
    here.send_after("far", 24h, note{"far"});
  }));
  await_problems(x, 2);
}

} // namespace

CAF_TEST(pages have each actor with a state once and in order) {
  probe_cluster x;
  CAF_CHECK(must(inspect_at(x, list_actors{"probe"})).names.empty());
  auto names = make_probes(x, 30);
  x.notes("only read");
  must(x.call<probe>("gone", note{"a"}));
  must(x.run("gone", [](probe&, context& here) { here.destroy(); }));
  for (std::size_t limit : {1, 7, 30, 1000})
    for (std::size_t number : {0, 2})
      CAF_CHECK(all_names(x, limit, number) == names);
  CAF_CHECK((must(inspect_at(x, list_actors{"probe", "p8a", 1})).names.at(0) == "p9"));
}

CAF_TEST(lists stay complete while partitions split and merge) {
  probe_cluster x;
  auto names = make_probes(x, 40);
  auto lists = 0;
  auto during = [&](const change_partitions& change) {
    auto open = x.ask<change_result>(x.node(x.leader_of(partition_id{})), change);
    for (; !open->done(); ++lists)
      CAF_REQUIRE(all_names(x, lists % 4 < 2 ? 1000 : 15, lists % 2 * 3) == names);
    for (std::size_t number : {0, 3}) {
      CAF_REQUIRE(all_names(x, 1000, number) == names);
      CAF_CHECK((must(inspect_at(x, count_actors{}, number)).types.at(0).actors == 40u));
    }
    return must(checked(x.await(open))).partition;
  };
  x.network->set_faults({.delay_min = 1ms, .delay_max = 5ms});
  auto third = during(split_partition{x.first});
  auto fourth = during(split_partition{x.second});
  during(merge_partitions{x.second, third});
  during(merge_partitions{fourth, x.second});
  during(merge_partitions{x.first, fourth});
  CAF_CHECK_GREATER(lists, 5);
}

CAF_TEST(a count has each hash once whatever its map says) {
  partition_map halves;
  for (std::uint32_t first : {0, 100}) {
    auto& each = halves.partitions.emplace_back();
    each.routed = true;
    each.range.first = first;
  }
  // Each partition has one actor.
  auto count = [](const partition_map& map, const std::vector<hash_range>& owners) {
    durable::count_scan walk{map};
    while (auto next = walk.next())
      for (auto keys : owners)
        if (keys.contains(next->keys.first))
          walk.on_response(*next, {keys.first, keys.last, {{"a!probe", 1}}});
    return walk.counts().types.at(0).actors;
  };
  for (const auto& map : {halves, partition_map{}}) {
    CAF_CHECK((count(map, {{0, key_hash_max}}) == 1));
    CAF_CHECK((count(map, {{0, 49}, {50, 149}, {150, key_hash_max}}) == 3));
  }
}

CAF_TEST(an actor shows its state and its open work) {
  probe_cluster x;
  must(x.run(x.ann, [](probe& self, context& here) {
    self.notes = {"a"};
    here.send_after("old", 1h, note{});
    here.destroy();
  }));
  CAF_CHECK(code_of(inspect_at(x, show_actor{{"probe", x.ann}})) == status::not_found);
  must(x.run(x.ann, [](probe& self, context& here) {
    self.notes = {"b\"c"};
    here.send_after("one", 1h, note{});
    here.send_after("two", 1h, note{});
  }));
  auto entries = x.entries(x.first);
  auto shown = must(inspect_at(x, show_actor{{"probe", x.ann}}, 1));
  CAF_CHECK(shown.state.starts_with(R"({"notes":["b\"c"],"rows":)"));
  CAF_CHECK(shown.timers == 2 && shown.outbox == 0 && shown.state_bytes > 3);
  CAF_CHECK_EQUAL(x.entries(x.first), entries);
}

CAF_TEST(the view describes pending work and history and outlives the state) {
  probe_cluster x{{}, durable_options{}.keep_history<probe>(5)};
  const durable_id ann{"probe", x.ann}, bob{"probe", x.bob};
  make_problems(x);
  x.run_for(10s);
  auto dead = all_items(x, ann, "dead_letters").at(0), effect = all_items(x, ann, "effects").at(0);
  CAF_CHECK(dead.peer == bob && dead.error == "no bad" && dead.problem == x.problems().at(0).id);
  CAF_CHECK(effect.id == x.mails.at(0).about.id && effect.attempts > 0 && mentions(effect.error, "no bad"));
  CAF_CHECK(effect.status == "retrying" && effect.due > effect.time && !effect.peer);
  auto timer = all_items(x, ann, "timers").at(0), first = all_items(x, ann, "history").back();
  CAF_CHECK(timer.name == "far" && mentions(timer.content, "far") && timer.problem.empty());
  CAF_CHECK(std::chrono::abs(timer.due - first.time - 24h) < 1s);
  CAF_CHECK(first.name == "request" && first.status == "success" && first.outputs.at(0).peer == bob);
  for (auto node : x.up()) {
    auto findings = must(x.call(node, get_diagnosis{})).findings;
    CAF_CHECK(std::ranges::count(findings, x.ann, &finding::actor_name) >= 2);
  }
  for (const auto* text : {"1", "2", "3", "4", "5", "bad"})
    static_cast<void>(x.call<probe>(x.ann, note{text}));
  auto history = all_items(x, ann, "history");
  CAF_REQUIRE_EQUAL(history.size(), 5u);
  CAF_CHECK(history[0].status == "rejected" && mentions(history[1].content, "5") && mentions(history[4].content, "2"));
  must(x.repair({ann, repair_kind::destroy}));
  auto shown = must(inspect_at(x, show_actor{ann}));
  CAF_CHECK(shown.state == "null" && shown.state_error.empty() && shown.history_max == 5);
  for (const auto& each : shown.sections)
    CAF_CHECK_EQUAL(each.items.size(), each.name == "dead_letters" || each.name == "effects" ? 1u : 0u);
  CAF_CHECK(all_items(x, bob, "messages", 100).at(0).content == R"({"number":0})");
}

CAF_TEST(sections have bounded pages and omit the rows of earlier incarnations) {
  probe_cluster x{{.nodes = 1}};
  const durable_id ann{"probe", x.ann};
  must(x.run(x.ann, [](probe& self, context& here) {
    for (auto i = -1000; i < 1000; ++i) {
      self.rows.put(i, "v");
      here.send_after(std::to_string(i), 1h, note{});
    }
  }));
  auto rows = all_items(x, ann, "table:rows", 1000);
  CAF_CHECK(rows.size() == 2000 && rows[0].key == "-1000" && rows[1000].key == "0" && rows[0].content == "\"v\"");
  CAF_CHECK_EQUAL(all_items(x, ann, "timers", 700).size(), 2000u);
  must(x.repair({ann, repair_kind::suspend})); // so that the garbage stays
  must(x.repair({ann, repair_kind::destroy}));
  CAF_CHECK(all_items(x, ann, "timers").empty() && all_items(x, ann, "table:rows").empty());
  must(inspect_at(x, retry_problem{all_items(x, ann, "suspensions").at(0).problem}));
  for (auto i = 0; i < 9; ++i)
    must(x.run(x.ann, [i](probe& self, context&) { self.rows.put(i, std::string(256 << 10, 'x')); }));
  auto page = must(inspect_at(x, show_actor{ann})).sections.back();
  CAF_CHECK(page.items.size() == 1 && page.next && mentions(page.items[0].content_error, "section alone"));
  CAF_CHECK((must(inspect_at(x, show_actor{ann, "table:rows"})).sections.at(0).items.size() == 4));
  rows = all_items(x, ann, "table:rows", 1000);
  CAF_CHECK(rows.size() == 9 && rows[8].content.size() == (256 << 10) + 2);
  CAF_CHECK((says(inspect_at(x, show_actor{ann, "rows"}), "history, table:rows")));
  CAF_CHECK((says(inspect_at(x, show_actor{ann, "timers", "z"}), "`after`")));
}

CAF_TEST(a damaged row costs only its own item) {
  struct damaged_rows final : key_rows {
    std::optional<row> get(std::string_view name) const override {
      return row{std::string{name}, bytes{"\xff"}};
    }

    void scan(const name_range& names, const row_visitor& visit) const override {
      visit(*get(names.prefix));
    }
  };
  durable::application app{detail::describe_all<probe>()};
  auto shown = must(durable::read_actor_view(app, damaged_rows{}, {{"probe", "a"}}));
  CAF_CHECK(shown.state == "null" && !shown.state_error.empty());
  for (const auto& each : shown.sections)
    CAF_CHECK(each.name == "history" || mentions(each.items.at(0).error, "cannot read"));
  using key = std::tuple<std::string, std::uint8_t, std::chrono::seconds>;
  auto stored = detail::ordered(key{std::string{"a\0", 2}, 7, -3s});
  CAF_CHECK_EQUAL(must(durable::json_of_key(detail::shape_of<key>, stored)), R"(["a\u0000",7,-3])");
  CAF_CHECK(!durable::json_of_key(detail::shape_of<key>, stored + "x")
            && !durable::json_of_key(detail::shape_of<key>, "a"));
}

CAF_TEST(wrong requests get a clear error) {
  probe_cluster x;
  auto is_invalid = [&](auto request, const char* words) {
    auto found = inspect_at(x, request);
    return code_of(found) == status::invalid_argument && says(found, words);
  };
  CAF_CHECK((is_invalid(list_actors{"prob"}, "\"prob\": use one of probe")));
  CAF_CHECK((is_invalid(list_problems{"prob"}, "use one of probe")));
  CAF_CHECK((is_invalid(show_actor{{"prob", "ann"}}, "use one of probe")));
  CAF_CHECK((is_invalid(list_actors{}, "the name of a type has 0 bytes")));
  CAF_CHECK((is_invalid(show_actor{{"probe", std::string(513, 'a')}}, "513 bytes")));
  for (std::size_t limit : {0, 1001})
    CAF_CHECK((is_invalid(list_actors{"probe", {}, limit}, "1 to 1000")
               && is_invalid(list_problems{.limit = limit}, "1 to 1000")));
  for (const auto* id : {"", "zz", "640", "640000000000000000", "61700061000000000000000000"})
    CAF_CHECK((is_invalid(delete_problem{id}, "names no problem")));
  CAF_CHECK((is_invalid(list_problems{.after = "x"}, "`after`")));
  CAF_CHECK((says(inspect_at(x, show_actor{{"probe", "nix"}}), "probe \"nix\" does not exist")));
  auto garbage = must(x.call(1, query{.payload = encode(durable::store_query{bytes{"?"}}), .key = "k"}));
  CAF_CHECK(must(decode<durable::actor_response>(garbage.response)).code != status::success);
}

CAF_TEST(problems have their facts and pass filters) {
  probe_cluster x;
  make_problems(x);
  auto all = x.problems();
  const auto &dead = all[0], &effect = all[1];
  CAF_CHECK(dead.kind == problem_kind::dead_letter && dead.actor.name == x.ann && dead.receiver.name == x.bob);
  CAF_CHECK(dead.message == "note" && dead.reason == "no bad" && dead.time > 0ms);
  CAF_CHECK_EQUAL(dead.content, R"({"text":"bad","ballast":""})");
  CAF_CHECK(effect.kind == problem_kind::failing_effect && effect.message == "mail" && effect.attempts > 0);
  CAF_CHECK(effect.content == R"({"text":"bad"})" && mentions(effect.reason, "no bad"));
  x.run_for(1min);
  x.fail_over(x.ann);
  auto later = must(inspect_at(x, list_problems{"probe", problem_kind::failing_effect}, 1)).problems;
  CAF_CHECK(later.size() == 1 && later[0].id == effect.id && later[0].attempts > effect.attempts);
  auto page = must(inspect_at(x, list_problems{.limit = 1}));
  CAF_REQUIRE(page.problems.size() == 1 && page.next == dead.id);
  page = must(inspect_at(x, list_problems{.after = dead.id, .limit = 1}));
  CAF_CHECK(page.problems.at(0).id == effect.id && !page.next);
  CAF_CHECK((must(inspect_at(x, list_problems{.kind = problem_kind::waiting_timer})).problems.empty()));
}

CAF_TEST(a retry and a deletion work once and end their findings) {
  probe_cluster x;
  make_problems(x);
  auto findings = findings_of(x);
  CAF_CHECK(mentions(findings, "Dead letters of probe: ") && mentions(findings, "Failing effects of probe: "));
  CAF_CHECK(mentions(findings, "the message note of probe \"" + x.ann + "\" to probe \"" + x.bob + "\": no bad"));
  auto all = x.problems();
  CAF_CHECK((inspect_at(x, delete_problem{all[1].id}, 2).ok()));
  auto mails = x.mails.size();
  x.failing.clear();
  CAF_CHECK((inspect_at(x, retry_problem{all[0].id}, 3).ok()));
  for (const auto& each : all)
    CAF_CHECK(code_of(x.retry(each)) == status::not_found && code_of(x.discard(each)) == status::not_found);
  x.run_for(1min);
  CAF_CHECK(x.notes(x.bob) == "bad" && x.mails.size() == mails && x.problems().empty());
  CAF_CHECK_EQUAL(findings_of(x), "");
}

CAF_TEST(a mistake of a receiver is a finding although its sender handles the rejection) {
  using namespace inspection_third;
  inspected_cluster x{testing::release_of<buyer, supplier>()};
  auto returns = 0;
  auto send = [&](order asked) {
    must(x.call<buyer>("b", asked));
    ++returns;
    x.wait_until([&] { return must(x.call<buyer>("b", get_returns{})) == returns; }, "the order returns");
    x.run_for(1min);
  };
  send(order{true});
  CAF_CHECK_EQUAL(findings_of(x), "");
  send(order{false});
  auto findings = findings_of(x);
  CAF_CHECK(mentions(findings, "Failing handlers of supplier: ") && mentions(findings, "on_effect"));
  CAF_CHECK(x.problems().empty());
  CAF_CHECK_EQUAL(std::ranges::count(must(x.call(1, get_diagnosis{})).findings, "s", &finding::actor_name), 1);
}

CAF_TEST(large problems make short pages and none is lost) {
  probe_cluster x{{.nodes = 1}};
  x.failing = {"bad"};
  for (std::size_t i = 0; i < 60; ++i)
    must(x.run(i % 2 == 0 ? x.ann : x.bob, [i](probe&, context& here) {
      here.send<probe>("sink", note{"bad", std::string(i < 40 ? 60'000 : 500'000, 'x')});
    }));
  x.wait_until_idle();
  auto page = must(inspect_at(x, list_problems{.limit = 1000}));
  CAF_CHECK(page.next && page.problems.size() < 40);
  auto all = x.problems();
  std::set<std::string> ids;
  for (const auto& each : all)
    ids.insert(each.id);
  CAF_CHECK(all.size() == 60 && ids.size() == 60);
  CAF_CHECK_EQUAL(std::ranges::count(all, "", &actor_problem::content), 20);
}

CAF_TEST(a list passes over large states) {
  probe_cluster x{{.nodes = 1}};
  std::vector<std::string> names;
  for (auto i = 10; i < 22; ++i)
    must(x.call<probe>(names.emplace_back(x.name_in(x.first, "big" + std::to_string(i))),
                       note{std::string(500'000, 'x')}));
  for (const auto& name : names)
    must(x.call<probe>(name, note{std::string(500'000, 'y')}));
  CAF_CHECK(all_names(x, 1000, 0) == names);
}

CAF_TEST(the metrics of the nodes add up and wake no partition) {
  probe_cluster x;
  CAF_CHECK_EQUAL(stats_of(x, "probe"), "");
  make_problems(x);
  x.wait_until([&] { return mentions(stats_of(x, "probe"), "timers 1, effects 1, failing_effects 1, dead_letters 1"); },
               "the figures have the problems");
  must(x.discard(x.problems().at(1)));
  must(x.call<probe>(x.bob, note{"a"}));
  x.run_for(5min);
  CAF_REQUIRE(x.is_quiescent(x.first) && x.is_quiescent(x.second));
  CAF_CHECK_EQUAL(stats_of(x, "probe"), "actors 2, timers 1, dead_letters 1");
  auto metrics = must(x.call(x.leader_of(x.first), get_metrics{})).text;
  CAF_CHECK(mentions(metrics, "kommander_app_durable_dead_letters{type=\"probe\"} 1"));
  CAF_CHECK(mentions(findings_of(x), "1 message has failed"));
  CAF_CHECK(x.is_quiescent(x.first) && x.is_quiescent(x.second));
  x.fail_over(x.ann);
  x.split_at<probe>(x.ann);
  x.run_for(1min);
  auto moved = stats_of(x, "probe");
  CAF_CHECK(moved.starts_with("actors 2, ") && moved.ends_with("timers 1, dead_letters 1"));
}

CAF_TEST(the metrics have every source and survive a leader change) {
  probe_cluster x;
  make_problems(x);
  must(x.run(x.ann, [](probe&, context& here) { here.send_after("near", 1s, note{"near"}); }));
  must(x.call<probe>(x.ann, note{"a"}, {.node = 1}));
  x.run_for(5s);
  x.move_leader(x.first, x.leader_of(x.first) % 3 + 1);
  std::string text;
  for (auto number : x.up())
    text += must(x.call(number, get_metrics{})).text;
  for (std::string rest :
       {R"(at="caller",outcome="success")", R"(at="leader",outcome="success")", R"(at="caller",le="+Inf")",
        R"(source="timer",outcome="success")", R"(source="actor",outcome="rejected")"})
    CAF_CHECK_EQUAL(mentions(text, R"({type="probe",message="note",)" + rest + "} 1\n") ? "" : rest, "");
}

CAF_TEST(an older leader names what waits and a duplicate deletion spares the next message) {
  namespace first = inspection_first;
  namespace second = inspection_second;
  auto older = testing::release_of<first::fragile, first::meter>();
  auto newer = testing::release_of<second::fragile, second::meter>();
  inspected_cluster x{older, {.partitions = 2}};
  x.install(1, newer);
  x.install(2, newer);
  std::string sender = "s";
  while (x.partition_of<second::fragile>(sender) == x.partition_of<second::meter>("m"))
    sender += '+';
  x.move_leader(x.partition_of<second::meter>("m"), 3);
  x.move_leader(x.partition_of<second::fragile>(sender), 1);
  must(x.call<second::fragile>(sender, first::tick{}));
  await_problems(x, 1);
  auto oldest = x.problems().at(0);
  CAF_CHECK(oldest.kind == problem_kind::waiting_message && oldest.receiver.name == "m");
  CAF_CHECK_EQUAL(oldest.content, R"({"by":1})");
  CAF_CHECK((must(inspect_at(x, show_actor{{"fragile", sender}})).outbox == 3u));
  auto outbox = all_items(x, {"fragile", sender}, "outbox");
  CAF_CHECK(outbox.at(0).problem == oldest.id && outbox[0].error == oldest.reason && outbox[0].peer == oldest.receiver);
  CAF_CHECK(outbox.at(2).content == R"({"by":100})" && outbox[1].problem.empty() && outbox[2].problem.empty());
  must(x.discard(oldest));
  await_problems(x, 1);
  CAF_CHECK(code_of(x.discard(oldest)) == status::not_found);

  x.move_leader(x.partition_of<second::fragile>(sender), 3);
  auto shown = must(inspect_at(x, show_actor{{"fragile", sender}, "timers"}));
  CAF_CHECK(shown.state == "null" && mentions(shown.state_error, "cannot show the state"));
  CAF_CHECK(mentions(shown.sections.at(0).items.at(0).content_error, "does not know"));
  await_problems(x, 2);
  x.run_for(1min);
  auto findings = findings_of(x);
  CAF_CHECK(mentions(findings, "Waiting messages of fragile: ") && mentions(findings, "to meter \"m\": "));
  CAF_CHECK(mentions(findings, "Waiting timers of fragile: ") && mentions(findings, "the message jump in a timer"));
  auto counts = x.counts();
  CAF_CHECK(counts.outbox == 2 && counts.waiting_messages == 1 && counts.timers == 1 && counts.waiting_timers == 1);
  x.install(3, newer);
  await_problems(x, 0);
  x.wait_until_idle();
  CAF_CHECK((must(inspect_at(x, show_actor{{"meter", "m"}})).state == R"({"ticks":110})"));
}

CAF_TEST(a constructor that throws costs one query) {
  using inspection_first::fragile;
  inspected_cluster x{testing::release_of<fragile>()};
  must(x.call<fragile>("f", inspection_first::tick{}));
  fragile::throws = true;
  auto shown = inspect_at(x, show_actor{{"fragile", "f"}});
  fragile::throws = false;
  CAF_CHECK(mentions(must(shown).state_error, "no object today"));
  CAF_CHECK((must(inspect_at(x, show_actor{{"fragile", "f"}})).state == R"({"ticks":1})"));
}

CAF_TEST(a request ends without a majority and with its node) {
  probe_cluster x;
  x.crash(2);
  x.crash(3);
  for (std::size_t number : {0, 1})
    CAF_CHECK((!inspect_at(x, count_actors{}, number) && !inspect_at(x, list_actors{"probe"}, number)));
  auto open = x.ask<actor_page>(x.client(1).inspector(), list_actors{"probe"});
  x.run_for(100ms);
  CAF_REQUIRE(!open->done());
  x.crash(1);
  x.scheduler.settle();
  CAF_CHECK(open->error.has_value());
}

CAF_TEST(a suspended actor is shown and counted and listed even without a state) {
  probe_cluster x;
  const durable_id ann{"probe", x.ann};
  must(x.repair({ann, repair_kind::suspend, "fraud"}));
  auto shown = must(inspect_at(x, show_actor{ann}));
  CAF_CHECK(shown.state == "null" && shown.version == 0 && mentions(shown.suspension.value(), "fraud"));
  auto problem = x.problems().at(0);
  CAF_CHECK(problem.kind == problem_kind::suspended_actor && mentions(problem.reason, "fraud"));
  CAF_CHECK(!x.discard(problem) && x.counts().suspended == 1);
  CAF_CHECK(x.retry(problem).ok() && x.counts().suspended == 0);
  must(x.call<probe>(x.ann, note{"a"}));
  shown = must(inspect_at(x, show_actor{ann}));
  CAF_CHECK(shown.version != 0 && !shown.suspension);
  query of_old_client{.payload =
                        encode(durable::store_query{encode(durable::inspection_query{durable::actor_query{ann}})}),
                      .key = request_key::of_hash(x.key_hash_of(ann))};
  auto response = must(decode<durable::actor_response>(must(x.call(1, of_old_client)).response));
  CAF_CHECK(response.code == status::invalid_argument);
  CAF_CHECK(mentions(std::string{response.payload.view()}, "upgrade the client"));
}

CAF_TEST(all leaders know the suspension of a type once it is acknowledged) {
  probe_cluster x;
  CAF_CHECK((says(x.repair({{"prob", ""}}), "use one of probe")));
  CAF_CHECK((says(x.repair({{"probe", ""}, repair_kind::destroy}), "the name of an actor")));
  for (std::size_t number : {0, 1})
    for (auto kind : {repair_kind::suspend, repair_kind::resume}) {
      auto suspends = kind == repair_kind::suspend;
      must(inspect_at(x, repair_actor{{"probe", ""}, kind, "bad release"}, number));
      for (const auto& name : {x.ann, x.bob})
        CAF_CHECK(code_of(x.call<probe>(name, note{"a"})) == (suspends ? status::suspended : status::success));
      CAF_CHECK(must(inspect_at(x, count_actors{})).types.at(0).suspended_handlers.contains("") == suspends);
    }
}

CAF_TEST(the report of the application follows that of the actors) {
  probe_cluster x{{}, {.report = [] { return application_report{{{"own", "key", {}}}, {{"Own", "text", ""}}}; }}};
  auto report = must(x.call(1, get_status{})).application;
  CAF_CHECK(report.tables.at(0).name == "durable" && report.tables.at(1).name == "workflow");
  CAF_CHECK(report.tables.at(2).name == "own" && report.problems.size() == 1);
}

CAF_TEST(the finding of a failed handler ends after ten minutes) {
  std::chrono::steady_clock::time_point start{};
  durable::host_metrics::snapshot work;
  work.handler_failures["probe"] = {"a mistake", start};
  CAF_CHECK_EQUAL((durable::build_report({}, work, {}, start + 9min).problems.size()), 1u);
  CAF_CHECK((durable::build_report({}, work, {}, start + 10min).problems.empty()));
}

CAF_TEST(the report names counts without a type) {
  auto problems = durable::build_report({}, {}, {{"", 5}}, {}).problems;
  CAF_REQUIRE_EQUAL(problems.size(), 1u);
  CAF_CHECK(mentions(problems[0].text, "5 rows"));
}
