/// `actor find`, `actor indexes`, lists with states, and the comparison of indexes by `check`.
#define CAF_SUITE ctl_find

#include <caf/test/unit_test.hpp>

#include "tests/process/ctl/durable_node.hpp"
#include "tests/process/harness/spoil_store.hpp"
#include "tests/process/indexed_orders.hpp"

using namespace process_test;
using namespace indexed_orders;

namespace {

/// Has the kinds of indexed fields that an order lacks.
struct parcel {
  bool is_gift = false;
  kommander::ref<order> source;
  std::vector<std::int32_t> floors;

  void on(const cancel_order&) {
    floors.clear();
  }
};
KOMMANDER_FIELDS(parcel, is_gift, source, floors)
KOMMANDER_DURABLE(parcel, cancel_order)
KOMMANDER_INDEX(parcel, by_gift, is_gift, source)
KOMMANDER_INDEX(parcel, by_floor, floors)

/// The next release of `order`.
struct shelved_order {
  order_phase phase = order_phase::reserving;
  order_time since;
  std::string coupon;
  std::string shelf;

  void on(const update& next) {
    shelf = next.coupon;
  }

  void on(const cancel_order&) {}
};
KOMMANDER_FIELDS_AS(shelved_order, "order", phase, since, coupon, shelf)
KOMMANDER_DURABLE(shelved_order, update, cancel_order)
KOMMANDER_INDEX(shelved_order, by_shelf, shelf)

struct order_node : durable_test_node {
  template <class... Types>
  void start_with_indexes(int count) {
    start<Types...>();
    await_complete_indexes(count);
  }

  void await_complete_indexes(int count) const {
    auto complete = [&] { return shell("kommanderctl actor indexes | grep -c complete").output; };
    CAF_REQUIRE(kommander::test::eventually([&] { return complete() == std::to_string(count) + "\n"; }));
  }

  /// Returns the lines of the output, separated by commas.
  std::string find(const std::string& arguments) const {
    auto lines = output_of("kommanderctl actor find " + arguments);
    std::ranges::replace(lines, '\n', ',');
    return lines;
  }

  void add_parcel(const std::string& name, const std::string& state) const {
    output_of(fmt::format("kommanderctl actor set parcel {} '{}' --if-version 0 -y", name, state));
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(order_nodes, order_node)

CAF_TEST(the commands of the page work) {
  start_with_indexes<order>(2);
  send<order>("17", update{order_phase::charging, january(3)});
  send<order>("18", update{order_phase::delivered, january(1), "42"});
  send<order>("19", update{order_phase::charging, january(2)});
  send<order>("20", update{order_phase::charging, january(9)});
  run_commands_of("docs/operations/kommanderctl-actors.md", "Finding actors");
}

CAF_TEST(values of each kind need no quotes and mistakes name their remedy) {
  start_with_indexes<order, parcel>(4);
  for (const std::string coupon : {"42", "true", "[a,b]", "", "\xff"})
    send<order>("with " + coupon, update{.coupon = coupon});
  for (const std::string coupon : {"42", "true", "[a,b]", ""})
    CAF_CHECK_EQUAL(find("order by_coupon '" + coupon + "'"), "with " + coupon);
  CAF_CHECK_EQUAL(find("order by_coupon $(printf '\\377') --total --json"), R"({"total":1})");
  add_parcel("a", R"({"is_gift": true, "source": {"name": "17"}, "floors": [-2, 5]})");
  add_parcel("b", R"({"is_gift": true, "source": {"name": "18"}, "floors": [3]})");
  add_parcel("c", R"({"source": {"name": "17"}})");
  CAF_CHECK_EQUAL(find("parcel by_gift true"), "a,b");
  CAF_CHECK_EQUAL(find("parcel by_gift false 17"), "c");
  CAF_CHECK_EQUAL(find("parcel by_gift true --from 18"), "b");
  CAF_CHECK_EQUAL(find("parcel by_floor -2"), "a");
  CAF_CHECK_EQUAL(find("parcel by_floor --from -1 --until 5"), "b");
  CAF_CHECK_EQUAL(output_of("kommanderctl actor find parcel by_floor --states | cut -c 1 | xargs"), "N a b a");
  CAF_CHECK_EQUAL(find("parcel by_floor 7 --states"), "");
  CAF_CHECK_EQUAL(output_of("kommanderctl actor indexes parcel | grep -c by_"), "2");

  const std::string command = "kommanderctl actor find ";
  CAF_CHECK(ends(1, "use one of order, parcel", command + "ordre by_phase"));
  CAF_CHECK(ends(1, "use one of by_coupon, by_phase", command + "order by_stage"));
  CAF_CHECK(ends(1, "one of reserving, charging, delivered", command + "order by_phase paying"));
  CAF_CHECK(ends(1, "true or false", command + "parcel by_gift yes"));
  CAF_CHECK(ends(2, "has only coupon", command + "order by_coupon a b"));
  CAF_CHECK(ends(2, "omit the value for coupon", command + "order by_coupon a --until b"));
  CAF_CHECK(ends(2, "--until", command + "order by_coupon --until ''")); // an unset variable must not match all
  CAF_CHECK(ends(1, "is not a unique key", command + "order by_coupon --duplicates"));
  CAF_CHECK(ends(2, "--total", command + "order by_coupon --total --count 1"));
}

CAF_TEST(all pages are printed and odd names survive the pipe into send all) {
  start_with_indexes<order>(2);
  auto send_all = [](const std::string& job, const std::string& fields) {
    return fmt::format(" | kommanderctl actor send-all order update '{1}' --from - --job {0} --idempotency-key {0} -y",
                       job, fields);
  };
  output_of(R"(seq -f '{"name": "%g"}' 1000 2099)" + send_all("numbers", R"({"phase": "charging"})"));
  for (const auto* command : {"kommanderctl actor find order by_phase charging", "kommanderctl actor list order"}) {
    CAF_CHECK(output_of(command) == output_of("seq 1000 2099"));
    CAF_CHECK(output_of(fmt::format("{} --count 1001 --states | cut -d ' ' -f 1", command))
              == output_of("echo NAME; seq 1000 2000"));
  }
  CAF_CHECK_EQUAL(find("order by_phase charging --reverse --count 2"), "2099,2098");

  for (const auto* name : {"\xff", R"({"name": "other"})", "\"quoted\"", "line\nbreak", " ", " a/b "})
    send<order>(name, update{.coupon = "old"});
  output_of("kommanderctl actor find order by_coupon old" + send_all("plain", R"({"coupon": "new"})"));
  CAF_CHECK_EQUAL(find("order by_coupon old --total"), "0");
  output_of("kommanderctl actor find order by_coupon new --json" + send_all("json", R"({"coupon": "newer"})"));
  CAF_CHECK_EQUAL(output_of("kommanderctl actor list order --states --json | grep -c newer"), "6");
  CAF_CHECK_EQUAL(find("order by_coupon --total"), "1106");
}

CAF_TEST(an unfinished backfill is shown and fails only its own queries) {
  start<unindexed_order>();
  send<unindexed_order>("17", oversized_order());
  CAF_CHECK(ends(0, "There is no index", "kommanderctl actor indexes"));
  CAF_CHECK(!contains(output_of("kommanderctl check"), "indexes"));
  start_with_indexes<order>(1);
  CAF_REQUIRE(kommander::test::eventually([&] { return ends(0, "3 of 4 partitions", "kommanderctl actor indexes"); }));
  CAF_CHECK(ends(0, R"("fields":["coupon"],"entries":0,"ready":false,"partitions":4,"ready_partitions":3,)",
                 "kommanderctl actor indexes --json"));
  CAF_CHECK(ends(1, "still being built (3 of 4 partitions done)", "kommanderctl actor find order by_coupon"));
  CAF_CHECK(ends(0, "UTC  (the state is too large", "kommanderctl actor find order by_phase --states"));
  CAF_CHECK(ends(0, "order.by_coupon is still being built", "kommanderctl check"));
  send<order>("17", update{.coupon = "short"});
  await_complete_indexes(2);
  CAF_CHECK_EQUAL(find("order by_coupon short"), "17");
}

CAF_TEST(the duplicates of a new unique key are listed) {
  start<unindexed_order>();
  for (const auto& [name, coupon] : {std::pair{"1", "b"}, {"2", "a"}, {"3", "b"}, {"4", "a"}, {"5", "c"}, {"6", ""}})
    send<unindexed_order>(name, update{.coupon = coupon});
  start_with_indexes<order_with_unique_coupon>(1);
  CAF_CHECK_EQUAL(find("order by_used_coupon --duplicates"), "2,4,1,3");
  CAF_CHECK_EQUAL(find("order by_used_coupon b --duplicates"), "1,3");
  CAF_CHECK_EQUAL(find("order by_used_coupon c"), "5");
  CAF_CHECK(ends(0, "coupon (unique, but 4 duplicates)", "kommanderctl actor indexes"));
  CAF_CHECK(ends(0, "the entries match the states (6 actors, 5 entries)", "kommanderctl check"));
}

CAF_TEST(check fails if a state has changed without its entries) {
  start_with_indexes<order>(2);
  send<order>("intact", update{});
  for (auto i = 100; i < 160; ++i)
    send<order>(std::to_string(i), update{.coupon = "right"});
  stop_node();
  CAF_REQUIRE_GREATER_OR_EQUAL(spoil_store(directory / "data/store"), 60);
  start_with_indexes<order>(2);
  auto checked = shell("kommanderctl check");
  CAF_CHECK(checked.status == 1 && checked.says("the entries DIFFER from the states (61 actors, 122 entries)"));
  CAF_CHECK(checked.says(" in by_coupon: an entry is missing") && checked.says("and 20 more"));
  CAF_CHECK(checked.says("Remedy: declare the index order.by_coupon under a new name"));
  CAF_CHECK(!checked.says("by_phase") && !checked.says("intact"));
  CAF_CHECK(ends(1, R"("mismatches_total":120,"mismatches":[{"type":"order","name":"1)", "kommanderctl check --json"));
}

CAF_TEST(check skips the states of a newer release after a rollback) {
  start<unindexed_order>();
  stop_node();
  start_with_indexes<shelved_order>(1);
  send<shelved_order>("new", update{.coupon = "top"});
  send<shelved_order>("old", update{});
  stop_node();
  start<unindexed_order>();
  auto checked = shell("kommanderctl check");
  CAF_CHECK(checked.status == 3 && checked.says("only a newer release") && !checked.says("DIFFER"));
  stop_node();
  start_with_indexes<shelved_order>(1);
  CAF_CHECK(ends(0, "the entries match the states (2 actors, 2 entries)", "kommanderctl check"));
}

CAF_TEST(the log names the actors that each entry changes) {
  start<unindexed_order>();
  send<unindexed_order>("kept", update{});
  send<unindexed_order>("lost", update{});
  send<unindexed_order>("lost", cancel_order{});
  auto absent = actors->actor<unindexed_order>("absent", kommander::idempotency_key{"first"});
  CAF_CHECK(!kommander::call(absent, update{.coupon = "expired"})); // stores only the rejection
  auto entries = output_of(
    "for p in $(kommanderctl partition list --json | jq '.partitions[].partition'); do kommanderctl log show $p; done");
  CAF_CHECK(entries.find(" order/kept\n") != std::string::npos);
  CAF_CHECK(entries.find("order/absent") == std::string::npos);
  CAF_CHECK(entries.find(" order/lost\n") < entries.find(" order/lost (no state)\n"));
  CAF_CHECK(entries.find(" order/lost (no state)\n") != std::string::npos);
}

CAF_TEST_FIXTURE_SCOPE_END()
