/// Unique keys as an application and an operator meet them.
#define CAF_SUITE durable_unique_keys

#include "tests/unit/durable/unique_actors.hpp"

#include <caf/test/unit_test.hpp>

#include "actors/common/strings.hpp"
#include "tests/unit/durable/manual_partition.hpp"

namespace unique_keys_test {

using namespace durable_test;
using namespace durable_test::members;

struct take_seat {
  std::string event;
  std::int32_t number = 0;
};
KOMMANDER_FIELDS(take_seat, event, number)

struct seat_ticket {
  std::string event;
  std::int32_t number = 0;

  void on(const take_seat& order) {
    *this = {order.event, order.number};
  }
};
KOMMANDER_FIELDS(seat_ticket, event, number)
KOMMANDER_DURABLE(seat_ticket, take_seat)
KOMMANDER_UNIQUE(seat_ticket, by_seat, event, number)

enum class pitch : std::uint8_t { none, north };
KOMMANDER_ENUM(pitch, none, north)

struct book_pitch {
  std::optional<std::int64_t> number = {};
  ref<member> host = {};
  pitch place = {};
  std::chrono::sys_seconds start = {};
};
KOMMANDER_FIELDS(book_pitch, number, host, place, start)

struct booking {
  book_pitch own;

  void on(const book_pitch& order) {
    own = order;
  }
};
KOMMANDER_FIELDS(booking, own)
KOMMANDER_DURABLE(booking, book_pitch)
KOMMANDER_UNIQUE(booking, by_number, own.number)
KOMMANDER_UNIQUE(booking, by_host, own.host)
KOMMANDER_UNIQUE(booking, by_slot, own.place, own.start)

/// Each of three partitions has one replica, on a node of its own.
struct club {
  inspected_cluster x;

  explicit club(testing::durable_release code = with_keys())
    : x{std::move(code), {.partitions = 3, .adjust = [](raft_config& config) { config.replication_factor = 1; }}} {}

  failure_or<done> store(const std::string& name, profile next) {
    return x.call<member>(name, set_profile{std::move(next)});
  }

  std::string owner_of(const std::string& email) {
    auto found = x.run(x.client().lookup(by_email, email));
    return found ? found->value_or("nobody") : found.error().message;
  }

  partition_id partition_of_email(const std::string& email) {
    return x.partition_of(durable::claim_bucket("member", detail::ordered(email)));
  }

  std::string email_in(partition_id partition) {
    for (auto i = 0;; ++i)
      if (auto email = std::to_string(i) + "@example.org"; partition_of_email(email) == partition)
        return email;
  }

  std::string name_in(partition_id partition) {
    for (auto i = 0;; ++i)
      if (auto name = "m" + std::to_string(i); x.partition_of<member>(name) == partition)
        return name;
  }

  failure_or<repair_result> set_email(const std::string& name, const std::string& email) {
    auto details = x.await(x.ask<actor_details>(x.client().inspector(), show_actor{{"member", name}}));
    return x.repair({.actor = {"member", name},
                     .kind = repair_kind::set,
                     .content = R"({"own": {"email": ")" + email + R"("}})",
                     .version = details.version});
  }

  std::string duplicate_findings() {
    x.run_for(5s);
    std::string text;
    for (const auto& each : must(x.call(1, get_diagnosis{})).findings)
      if (each.code == finding_code::duplicate_keys)
        text += each.text + each.remedy;
    return text;
  }
};

struct club_without_keys : club {
  club_without_keys() : club{without_keys()} {}

  /// Returns the nodes of the partitions 1 and 2. The first stays down, so that the backfill cannot end.
  std::pair<std::size_t, std::size_t> add_keys_without_partition_1() {
    auto owners_node = x.leader_of(partition_id{1});
    auto buckets_node = x.leader_of(partition_id{2});
    x.crash(owners_node);
    x.crash(buckets_node);
    x.install(buckets_node, with_keys());
    must(x.start(buckets_node));
    x.run_for(20s);
    return {owners_node, buckets_node};
  }

  bool reports_refusals(std::size_t node) {
    x.run_for(6s);
    return std::ranges::any_of(must(x.call(node, get_diagnosis{})).findings, [](const finding& each) {
      return each.code == finding_code::index_blocked && each.text.contains("refuses writes");
    });
  }
};

/// Its release declares the keys, and the test decides when the partition learns of them.
struct manual_club : host_app::manual_partition {
  const durable_id ann{"member", "ann"}, bob{"member", "bob"};

  manual_club() {
    restart_with<member>();
    code->indexes = durable::define_indexes(code->types);
    commit();
  }

  void declare_keys() {
    code->release->set_indexes(durable::apply_release({}, code->indexes, {}, time()));
    pass_time(50ms, 3);
  }

  status status_of(durable::task_id task) {
    auto result = result_of(task);
    return result.responses.empty() ? result.error.code : result.responses.front().code;
  }
};

constexpr auto email_violation = "member.by_email: another member already has this value of the unique key by_email";

} // namespace unique_keys_test

using namespace unique_keys_test;

CAF_TEST_FIXTURE_SCOPE(unique_key_tests, unique_keys_test::club)

CAF_TEST(a violation names the key and changes nothing) {
  must(store("ann", {"a@", {"one"}}));
  auto rejected = store("bob", {"a@", {"two"}});
  CAF_CHECK(code_of(rejected) == status::rejected);
  CAF_CHECK_EQUAL(rejected.error().message, email_violation);
  CAF_CHECK(says(store("bob", {"b@", {"two", "one"}}), "the unique key by_handle"));
  CAF_CHECK_EQUAL(x.counts().actors, 1U);
  CAF_CHECK(owner_of("a@") == "ann" && owner_of("b@") == "nobody");
  must(store("cat", {"b@", {"two"}}));
  auto page = must(x.run(x.client().find(by_handle("two"), get_profile{})));
  CAF_CHECK_EQUAL(must(page.actors.at(0).result).email, "b@");
  CAF_CHECK_EQUAL(join_with(must(x.run(x.client().find(by_email().from("b")))).names, " "), "cat");
}

CAF_TEST(a change or destroy frees the value and leaves no row) {
  must(store("ann", {"a@"}));
  must(store("ann", {"b@"}));
  must(store("bob", {"a@"}));
  must(x.call<member>("ann", leave{}));
  must(store("bob", {"b@"}));
  CAF_CHECK(owner_of("a@") == "nobody" && owner_of("b@") == "bob");
  must(x.call<member>("bob", leave{}));
  CAF_CHECK_EQUAL(x.rows_after_retention("J3"), "J3");
}

CAF_TEST(of two racing writes with the same two keys exactly one succeeds) {
  for (auto round = 0; round < 200; ++round) {
    auto id = std::to_string(round);
    set_profile same{{id + "@", {id}}};
    auto first = x.call_async<member>("first" + id, same, {.node = 1});
    auto second = x.call_async<member>("second" + id, same, {.node = 2});
    std::multiset codes{code_of(x.await(first)), code_of(x.await(second))};
    CAF_REQUIRE(codes == (std::multiset{status::success, status::rejected}));
  }
}

CAF_TEST(a write that changes no key is no transaction) {
  auto name = name_in(partition_id{1});
  auto email = email_in(partition_id{2});
  must(store(name, {email}));
  x.run_for(1s);
  x.crash(x.leader_of(partition_id{2}));
  CAF_CHECK(store(name, {email}).ok());
  CAF_CHECK(!store(name, {""}));
}

CAF_TEST(a lookup asks one partition) {
  auto email = email_in(partition_id{2});
  must(store(name_in(partition_id{1}), {email}));
  items::await_indexes(x, 2);
  auto node = x.leader_of(partition_id{2});
  auto owner = name_in(partition_id{1});
  for (auto other : x.up())
    if (other != node)
      x.crash(other);
  CAF_CHECK(must(x.run(x.client(node).lookup(by_email, email))) == owner);
}

CAF_TEST(a transaction can exchange values but not repeat one) {
  must(store("ann", {"a@"}));
  must(store("bob", {"b@"}));
  must(x.call<member>("ann", set_profiles{{"b@"}, {{"bob", {"a@"}}}}));
  CAF_CHECK(owner_of("a@") == "bob" && owner_of("b@") == "ann");
  CAF_CHECK(says(x.call<member>("cat", set_profiles{{"c@"}, {{"dan", {"c@"}}}}), email_violation));
  CAF_CHECK(says(x.call<member>("cat", set_profiles{{}, {{"dan", {"a@"}}}}), email_violation));
  CAF_CHECK(owner_of("c@") == "nobody" && x.counts().actors == 2);
}

CAF_TEST(a message that violates a key bounces) {
  must(store("ann", {"a@"}));
  must(x.call<member>("ann", send_profile{"bob", {"a@"}}));
  must(x.call<member>("ann", send_profile{"bob", {"b@"}}));
  x.wait_until_idle();
  CAF_CHECK(x.problems().at(0).reason == email_violation);
  CAF_CHECK_EQUAL(owner_of("b@"), "bob");
}

CAF_TEST(an operator cannot bypass a key) {
  must(store("ann", {"a@"}));
  must(store("bob", {"b@"}));
  CAF_CHECK(says(set_email("bob", "a@"), email_violation));
  must(x.repair({{"member", "ann"}, repair_kind::suspend}));
  must(x.repair({{"member", "ann"}, repair_kind::destroy}));
  must(set_email("bob", "a@"));
  CAF_CHECK(owner_of("a@") == "bob" && owner_of("b@") == "nobody");
}

CAF_TEST(a retired key is no longer enforced and leaves no claim) {
  must(store("ann", {"a@"}));
  x.install(with_retired_keys());
  x.run_for(5s);
  must(store("bob", {"a@"}));
  CAF_CHECK(!x.rows().contains(row_kind::claim));
}

CAF_TEST(a release cannot turn a key into a plain index unnoticed) {
  must(store("ann", {"a@"}));
  auto started = x.try_install(1, testing::release_of<member_with_plain_indexes>());
  CAF_CHECK(
    says(started, "has changed between KOMMANDER_INDEX and KOMMANDER_UNIQUE: give the changed index a new name"));
}

CAF_TEST(an actor has a limited number of values) {
  profile many;
  while (many.handles.size() < unique_entries_max)
    many.handles.push_back(std::to_string(many.handles.size()));
  must(store("ann", many));
  many.handles.emplace_back("one more");
  CAF_CHECK(says(store("ann", many), "at least 33 entries, but the maximum is 32"));
}

CAF_TEST(an empty optional or ref is exempt and an enum or a time never is) {
  x.install(testing::release_of<member, booking>());
  auto at = [](int seconds) { return std::chrono::sys_seconds{std::chrono::seconds{seconds}}; };
  auto book = [&](const char* name, const book_pitch& order) { return x.call<booking>(name, order); };
  must(book("default", {}));
  CAF_CHECK(says(book("other", {}), "by_slot"));
  must(book("full", {0, {"ann"}, pitch::north, at(0)}));
  CAF_CHECK(says(book("other", {.number = 0, .start = at(1)}), "by_number"));
  CAF_CHECK(says(book("other", {.host = {"ann"}, .start = at(1)}), "by_host"));
  must(book("other", {.start = at(1)}));
  CAF_CHECK(must(x.run(x.client().lookup(by_number, 0))) == "full");
  CAF_CHECK(must(x.run(x.client().lookup(by_host, ref<member>{"ann"}))) == "full");
  CAF_CHECK(must(x.run(x.client().lookup(by_slot, pitch::none, at(1)))) == "other");
}

CAF_TEST(a key is exempt only if all its strings are empty) {
  x.install(testing::release_of<member, seat_ticket>());
  for (const auto* name : {"ann", "bob"}) {
    CAF_CHECK(store(name, {"", {""}}).ok());
    CAF_CHECK(x.call<seat_ticket>(name, take_seat{"", 7}).ok());
  }
  CAF_CHECK_EQUAL(owner_of(""), "nobody");
  must(x.call<seat_ticket>("ann", take_seat{"opera", 0}));
  CAF_CHECK(says(x.call<seat_ticket>("bob", take_seat{"opera", 0}), "by_seat"));
  must(x.call<seat_ticket>("bob", take_seat{"opera", 1}));
  CAF_CHECK(must(x.run(x.client().lookup(by_seat, "opera", 1))) == "bob");
  CAF_CHECK_EQUAL(must(x.run(x.client().count(by_seat("opera")))), 2U);
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST_FIXTURE_SCOPE(added_key_tests, unique_keys_test::club_without_keys)

CAF_TEST(a new key lists the duplicates until they are resolved) {
  for (const auto& [name, email] : {std::pair{"ann", "a@"}, {"bob", "a@"}, {"cat", "a@"}, {"dan", "d@"}})
    must(store(name, {email}));
  x.install(with_keys());
  items::await_indexes(x, 2);
  auto duplicates = [&] { return join_with(must(x.run(x.client().find(by_email.duplicates()))).names, " "); };
  CAF_CHECK_EQUAL(duplicates(), "ann bob cat");
  CAF_CHECK(duplicate_findings().find("actor find member by_email --duplicates") != std::string::npos);
  CAF_CHECK(owner_of("d@") == "dan" && owner_of("a@").starts_with("several actors"));
  CAF_CHECK(says(store("eve", {"a@"}), email_violation));
  must(store("ann", {"a@", {"ann"}})); // its other fields can still change
  must(store("ann", {"b@"}));
  CAF_CHECK_EQUAL(duplicates(), "bob cat");
  CAF_CHECK(says(store("ann", {"a@"}), email_violation));
  must(x.call<member>("bob", leave{}));
  CAF_CHECK(duplicates().empty() && owner_of("a@") == "cat");
  CAF_CHECK_EQUAL(duplicate_findings(), "");
}

CAF_TEST(a crowd with one value is claimed and resolved without a finding of a blocked backfill) {
  std::vector<testing::pending_ptr<failure_or<done>>> open;
  auto store_all = [&](const auto& email_of) {
    for (auto i = 0; i < 600; ++i)
      open.push_back(x.call_async<member>(std::to_string(i), set_profile{{email_of(i)}}));
    for (const auto& each : std::exchange(open, {}))
      must(x.await(each));
  };
  store_all([](int) { return std::string{"unknown@"}; });
  x.network->set_faults({0, 0, 0, 4ms, 6ms});
  x.install(with_keys());
  while (!x.run(x.client().count(by_email.duplicates())))
    CAF_REQUIRE(
      std::ranges::count(must(x.call(1, get_diagnosis{})).findings, finding_code::index_blocked, &finding::code) == 0);
  CAF_CHECK_EQUAL(must(x.run(x.client().count(by_email.duplicates()))), 600U);
  store_all([](int i) { return std::to_string(i) + "@"; });
  CAF_CHECK_EQUAL(must(x.run(x.client().count(by_email.duplicates()))), 0U);
}

CAF_TEST(a lookup fails until each partition has backfilled the key) {
  auto email = email_in(partition_id{2});
  auto name = name_in(partition_id{1});
  must(store(name, {email}));
  auto [owners_node, buckets_node] = add_keys_without_partition_1();
  auto early = x.run(x.client(buckets_node).lookup(by_email, email));
  CAF_CHECK(code_of(early) == status::index_not_ready && says(early, "is still being built"));
  must(x.start(owners_node)); // with the older release
  x.run_for(20s);
  CAF_CHECK_EQUAL(owner_of(email), name);
}

CAF_TEST(a new value waits until each partition has backfilled the key) {
  auto email = email_in(partition_id{2});
  auto twin = name_in(partition_id{2});
  must(store(name_in(partition_id{1}), {email}));
  auto [owners_node, buckets_node] = add_keys_without_partition_1();
  auto early = x.call<member>(twin, set_profile{{email}}, {.node = buckets_node});
  CAF_CHECK(code_of(early) == status::index_not_ready && says(early, "by_email"));
  CAF_CHECK(reports_refusals(buckets_node));
  must(x.start(owners_node));
  x.run_for(20s);
  CAF_CHECK(has_code(store(twin, {email}).error(), by_email));
  CAF_CHECK(!reports_refusals(buckets_node));
}

CAF_TEST(a finding also names the refusal of a participant) {
  auto coordinator = name_in(partition_id{2});
  auto participant = coordinator + '+';
  while (x.partition_of<member>(participant) != partition_id{2})
    participant += '+';
  const set_profiles order{{}, {{participant, {email_in(partition_id{2})}}}};
  auto [owners_node, buckets_node] = add_keys_without_partition_1();
  CAF_CHECK(!reports_refusals(buckets_node));
  CAF_CHECK(code_of(x.call<member>(coordinator, order, {.node = buckets_node})) == status::index_not_ready);
  CAF_CHECK(reports_refusals(buckets_node));
  must(x.start(owners_node));
  x.run_for(20s);
  CAF_CHECK(x.call<member>(coordinator, order).ok());
  CAF_CHECK(!reports_refusals(buckets_node));
}

CAF_TEST(a release that predates a key enforces it) {
  x.install(with_keys());
  must(store("ann", {"a@"}));
  x.install(without_keys());
  CAF_CHECK(says(store("bob", {"a@"}), email_violation));
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST_FIXTURE_SCOPE(manual_key_tests, unique_keys_test::manual_club)

CAF_TEST(a write waits until its partition has the key) {
  auto first = give(batch_of(ann, set_profile{{"a@"}}));
  auto second = give(batch_of({"member", "cat"}, set_profiles{{}, {{"bob", {"a@"}}}}));
  pass_time(50ms, 3);
  CAF_CHECK_EQUAL(rows.count(row_kind::record), 0U);
  declare_keys();
  CAF_CHECK((std::multiset{status_of(first), status_of(second)} == std::multiset{status::success, status::rejected}));
}

CAF_TEST(a write does not wait for a key that a newer release has dropped) {
  declare_keys();
  code->release->set_declared_version(code->release->index_version());
  code->release->set_indexes(durable::apply_release(*code->release->indexes(), {}, {"member.by_email"}, time()));
  commit();
  for (const auto& actor : {ann, bob})
    CAF_CHECK(status_of(give(batch_of(actor, set_profile{{"a@"}}))) == status::success);
}

CAF_TEST(within a partition a claim takes one commit) {
  declare_keys();
  auto before = entries;
  CAF_CHECK(status_of(give(batch_of(ann, set_profile{{"a@", {"one", "two"}}}))) == status::success);
  CAF_CHECK(entries == before + 1 && rows.count(row_kind::claim) == 3);
}

CAF_TEST(a full disk rejects a claim and lets destroy release one) {
  declare_keys();
  run(batch_of(ann, set_profile{{"a@"}}));
  auto task = give(batch_of(bob, set_profile{{"b@"}}));
  take_proposal().on_done({status::disk_full, "the disk is full"});
  jump(durable::proposal_backoff);
  CAF_CHECK(status_of(task) == status::disk_full);
  CAF_CHECK(status_of(give(batch_of(bob, set_profile{{"b@"}}))) == status::disk_full);
  auto removal = proposal_for(batch_of(ann, leave{}));
  CAF_CHECK_EQUAL(std::string{removal.type}, durable::removal_batch_type);
  finish(removal);
  CAF_CHECK_EQUAL(rows.count(row_kind::claim), 0U);
}

CAF_TEST_FIXTURE_SCOPE_END()
