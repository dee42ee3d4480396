/// Two releases of an application in one cluster: the older one waits for what it does not know, and loses nothing.
#define CAF_SUITE durable_releases

#include "tests/unit/durable/inspected_cluster.hpp"

#include "actors/durable/cluster_metadata.hpp"
#include "actors/durable/release/release_watcher.hpp"
#include "actors/node/node_log.hpp"

#include <caf/test/unit_test.hpp>

using namespace durable_test;

namespace older {

struct add {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(add, cents)

struct total {};
KOMMANDER_FIELDS(total)

struct purse {
  std::int64_t cents = 0;

  std::int64_t on(const add& order) {
    return cents += order.cents;
  }

  [[nodiscard]] std::int64_t on(const total&) const {
    return cents;
  }
};
KOMMANDER_FIELDS(purse, cents)
KOMMANDER_DURABLE(purse, add, total)

/// The newer release adds only messages to it.
struct till {
  std::int64_t cents = 0;

  std::int64_t on(const add& order) {
    return cents += order.cents;
  }

  [[nodiscard]] std::int64_t on(const total&) const {
    return cents;
  }
};
KOMMANDER_FIELDS(till, cents)
KOMMANDER_DURABLE(till, add, total)

} // namespace older

namespace newer {

using older::total;

struct add {
  std::int64_t cents = 0;
  std::optional<std::int64_t> tip = {};
};
KOMMANDER_FIELDS(add, cents, tip)

struct multiply {
  std::int64_t factor = 0;
};
KOMMANDER_FIELDS(multiply, factor)

/// Orders the work that the older release does not know.
struct plan {
  std::string what;
};
KOMMANDER_FIELDS(plan, what)

struct report {};
KOMMANDER_FIELDS(report)

struct purse {
  std::int64_t cents = 0;
  std::optional<std::int64_t> tips = {};

  std::int64_t on(const add& order) {
    tips = tips.value_or(7000) + order.tip.value_or(100);
    return (cents += order.cents) + *tips;
  }

  [[nodiscard]] std::int64_t on(const total&) const {
    return cents + tips.value_or(7000);
  }
};
KOMMANDER_FIELDS(purse, cents, tips)
KOMMANDER_DURABLE(purse, add, total)

struct safe {
  std::int64_t cents = 0;

  std::int64_t on(const add& order) {
    return cents += order.cents;
  }
};
KOMMANDER_FIELDS(safe, cents)
KOMMANDER_DURABLE(safe, add)

struct till {
  std::int64_t cents = 0;

  std::int64_t on(const add& order) {
    return cents += order.cents;
  }

  void on(const multiply& order) {
    if (order.factor == 0)
      throw rejection{"zero"};
    cents *= order.factor;
  }

  void on(const outcome_of<multiply>& result) {
    if (result.is_rejected())
      cents = -1;
  }

  void on(const plan& order, context& here);

  [[nodiscard]] std::int64_t on(const total&) const {
    return cents;
  }
};
KOMMANDER_FIELDS(till, cents)
KOMMANDER_DURABLE(till, add, multiply, plan, total)

void till::on(const plan& order, context& here) {
  if (order.what == "timer")
    return here.send_after("t", 5s, multiply{10});
  if (order.what == "effect")
    return here.emit(report{});
  if (order.what == "new type")
    return here.send<safe>(here.name(), add{1});
  if (order.what == "zero")
    return here.send<till>("other", multiply{0});
  here.send<till>("other", multiply{10});
  here.send<till>("other", older::total{});
  here.send<till>("other", add{5, 100});
}

} // namespace newer

/// Declares a release of `purse` whose state and message have the same fields.
#define PURSE_RELEASE(release, members, ...)                                                                           \
  namespace release {                                                                                                  \
  struct add {                                                                                                         \
    members;                                                                                                           \
  };                                                                                                                   \
  KOMMANDER_FIELDS(add, __VA_ARGS__)                                                                                   \
  struct purse {                                                                                                       \
    members;                                                                                                           \
    std::int64_t on(const add& order) {                                                                                \
      return static_cast<std::int64_t>(cents += order.cents);                                                          \
    }                                                                                                                  \
    std::int64_t on(const older::total&) const {                                                                       \
      return static_cast<std::int64_t>(cents);                                                                         \
    }                                                                                                                  \
  };                                                                                                                   \
  KOMMANDER_FIELDS(purse, __VA_ARGS__)                                                                                 \
  KOMMANDER_DURABLE(purse, add, older::total)                                                                          \
  }

PURSE_RELEASE(retyped, std::uint64_t cents = 0, cents)
PURSE_RELEASE(reordered, std::int64_t limit = 0; std::int64_t cents = 0, limit, cents)
PURSE_RELEASE(text_note, std::int64_t cents = 0; std::string note = {}, cents, note)
PURSE_RELEASE(number_note, std::int64_t cents = 0; std::int64_t note = 0, cents, note)

#undef PURSE_RELEASE

namespace {

using testing::release_of;

bool reports_problem(inspected_cluster& nodes, std::size_t node, std::string_view text) {
  return std::ranges::any_of(must(nodes.call(node, get_status{})).application.problems,
                             [&](const reported_problem& each) { return each.text.find(text) != std::string::npos; });
}

void lose_partition_0(inspected_cluster& nodes) {
  nodes.network->lose([](const raft_message& message) { return !message.partition; });
}

/// Node 1 has the newer release, and the others have the older one.
struct mixed_cluster : inspected_cluster {
  static constexpr partition_id p{1};

  mixed_cluster() : inspected_cluster{testing::release_of<older::purse, older::till>()} {
    upgrade(1);
  }

  void upgrade(std::size_t number) {
    durable_options options;
    options.on_effect<newer::report>([this](const newer::report&, const effect_info&) {
      if (!takes_reports)
        throw std::runtime_error{"not now"};
      ++reports;
    });
    install(number, testing::release_of<newer::purse, newer::till, newer::safe>(options));
  }

  /// Splits the partition between two actors. Returns their partitions.
  std::pair<partition_id, partition_id> part(const durable_id& one, const durable_id& other) {
    split(p, std::max(key_hash_of(one), key_hash_of(other)));
    return {partition_of(one), partition_of(other)};
  }

  /// Runs for some minutes, and returns the only problem.
  actor_problem waiting() {
    run_for(2min);
    auto found = problems();
    require(found.size() == 1, "there is one problem, not " + std::to_string(found.size()));
    require(counts().dead_letters == 0, "no message is dead");
    return found[0];
  }

  bool takes_reports = false;
  int reports = 0;
};

} // namespace

CAF_TEST(new fields of states and messages have their defaults in older data) {
  mixed_cluster x;
  x.move_leader(x.p, 2);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{5})), 5);
  x.move_leader(x.p, 1);
  CAF_CHECK_EQUAL(must(x.call<newer::purse>("ann", newer::total{})), 7005);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1})), 7106);
  x.check_replicas();
}

CAF_TEST(an unused field fails no request and no retry in an upgrade and a rollback) {
  testing::durable_cluster<older::purse> x;
  must(x.call<older::purse>("ann", older::add{500}, {"payment"}));
  x.install(3, release_of<text_note::purse>());
  for (std::size_t leader : {1u, 3u}) {
    x.move_leader(partition_id{1}, leader);
    must(x.call<text_note::purse>("ann", text_note::add{1}));
    CAF_CHECK_EQUAL(must(x.call<text_note::purse>("ann", text_note::add{500}, {"payment"})), 500);
  }
  x.install(release_of<older::purse>());
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1})), 503);
}

CAF_TEST(a release that would misread or orphan data does not start) {
  inspected_cluster x{release_of<older::purse>({.release = "1.0"})};
  must(x.call<older::purse>("ann", older::add{500}));
  auto before = x.map().metadata;
  auto result = x.try_install(1, release_of<retyped::purse>());
  CAF_CHECK(code_of(result) == status::schema_conflict && says(result, "cents") && says(result, "uint64"));
  CAF_CHECK(code_of(x.try_install(2, release_of<reordered::purse>())) == status::schema_conflict);
  CAF_CHECK(says(x.try_install(3, release_of<older::till>()), "purse"));
  CAF_CHECK(x.map().metadata == before);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1})), 501);
  CAF_CHECK_EQUAL(must(x.call(1, get_status{.node = raft_id{2}})).application.release, "1.0");
}

CAF_TEST(one of two conflicting releases wins and the other node stops with the conflict) {
  auto reason = std::make_shared<failure>();
  inspected_cluster x{release_of<older::purse>()};
  x.crash(1);
  x.crash(2);
  x.install(1, release_of<text_note::purse>());
  x.install(2, release_of<number_note::purse>());
  for (std::size_t node : {1u, 2u})
    must(x.start(node))->attach_functor([reason](const caf::error& error) { *reason = failure_of(error); });
  x.run_for(10s);
  CAF_CHECK(x.is_up(1) != x.is_up(2));
  CAF_CHECK(reason->code == status::schema_conflict && reason->message.find("note") != std::string::npos);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1})), 1);
}

CAF_TEST(without partition 0 an accepted release restarts and a new one waits and says why) {
  inspected_cluster x{release_of<older::purse>({.timeout = 5s})};
  must(x.call<older::purse>("ann", older::add{5}));
  lose_partition_0(x);
  x.cut_power(1);
  x.crash(2);
  x.install(2, release_of<text_note::purse>());
  must(x.start(1));
  must(x.start(2));
  x.move_leader(partition_id{1}, 1);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1})), 6);
  x.move_leader(partition_id{1}, 2);
  auto waiting = x.call<older::purse>("ann", older::add{1});
  CAF_CHECK(code_of(waiting) == status::no_worker && says(waiting, "partition 0 has not confirmed"));
  CAF_CHECK(reports_problem(x, 2, "partition 0 has not confirmed"));
  auto shown = x.ask<actor_details>(x.client().inspector(), show_actor{{"purse", "ann"}});
  x.wait_until([&] { return shown->done(); }, "the inspector responds");
  CAF_CHECK(!shown->value);
  x.network->lose(nullptr);
  x.wait_until([&] { return !reports_problem(x, 2, "partition 0"); }, "the release is accepted");
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1})), 7);
}

CAF_TEST(a node does not trust its copy of the metadata from before a recovery) {
  inspected_cluster x{release_of<older::purse>({.timeout = 5s}),
                      {.adjust = [](raft_config& config) { config.replication_factor = 1; }}};
  must(x.call<older::purse>("ann", older::add{5}));
  x.run_for(10s);
  auto node = x.leader_of(partition_id{1});
  auto cluster = must(x.call(node, get_partition_map{})).cluster;
  lose_partition_0(x);
  x.crash(node);
  must(x.start(node));
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1}, {.node = node})), 6);
  x.crash(node);
  x.scheduler.settle();
  { // A recovery begins with this. The pause follows in partition 0, which has not committed it yet.
    auto log = must(x.parts_of(node).wal());
    must(add_former_cluster(*log, cluster));
    must(write_cluster(*log, cluster + 1));
  }
  must(x.start(node));
  CAF_CHECK(says(x.call<older::purse>("ann", older::add{1}, {.node = node}), "partition 0 has not confirmed"));
}

CAF_TEST(a release stays accepted if it lacks a newer type or has a retired one) {
  inspected_cluster x{release_of<older::purse>()};
  x.install(release_of<older::purse, older::till>());
  x.install(3, release_of<older::purse>());
  CAF_CHECK(says(x.try_install(1, release_of<text_note::purse>()), "till"));
  x.install(1, release_of<text_note::purse>({.retired = {"till"}}));
  x.move_leader(partition_id{1}, 2);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1})), 1);
  x.install(1, release_of<older::purse, older::till>());
}

CAF_TEST(replacing the schema takes back a mistaken field exactly once) {
  inspected_cluster x{release_of<older::purse>()};
  x.install(1, release_of<text_note::purse>());
  x.move_leader(partition_id{1}, 1);
  must(x.call<older::purse>("ann", older::add{5}));
  x.run_for(1s);
  auto version = x.map().metadata.at(durable::catalog_key).version;
  CAF_CHECK(says(x.try_install(2, release_of<number_note::purse>()), "version " + std::to_string(version)));
  x.install(2, release_of<older::purse>({.replace_schema = version}));
  x.wait_until([&] { return reports_problem(x, 1, "replaced"); }, "the mistaken release stops serving");
  CAF_CHECK(says(x.call<older::purse>("ann", older::add{1}), "replaced") && x.is_up(1));
  x.install(1, release_of<number_note::purse>());
  x.install(2, release_of<older::purse>({.replace_schema = version}));
  CAF_CHECK(code_of(x.try_install(3, release_of<text_note::purse>())) == status::schema_conflict);
}

CAF_TEST(a client with a conflicting schema is rejected even if it was compatible before) {
  inspected_cluster x{release_of<older::purse>()};
  auto first = x.call_async<older::purse>("ann", older::add{500}); // would share a batch
  auto result = x.call<retyped::purse>("ann", retyped::add{1});
  CAF_CHECK(code_of(result) == status::schema_conflict && says(result, "cents") && says(result, "uint64"));
  CAF_CHECK_EQUAL(must(x.await(first)), 500);
  x.move_leader(partition_id{1}, 2);
  CAF_CHECK_EQUAL(must(x.call<number_note::purse>("ann", number_note::add{1})), 501);
  x.install(1, release_of<text_note::purse>());
  x.run_for(1s);
  CAF_CHECK(code_of(x.call<number_note::purse>("ann", number_note::add{1})) == status::schema_conflict);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::total{})), 501);
}

CAF_TEST(concurrent metadata updates through nodes and a client all take effect) {
  inspected_cluster x{release_of<older::purse>()};
  client_config settings;
  settings.nodes.push_back({.id = raft_id{1}, .local = x.node(1)});
  x.move_leader(partition_id{1}, 1);
  auto client = must(spawn_client(*x.system, settings));
  auto completed = std::make_shared<int>();
  auto insert = [&](const feed_source& to, char letter) {
    auto change = [letter](const bytes& old) {
      return old.view().find(letter) != std::string::npos ? old : bytes{std::string{old.view()} + letter};
    };
    durable::update_metadata(to, "letters", change, 10s,
                             [completed](const failure_or<bytes>& result) { *completed += result.ok(); });
  };
  insert(x.node(1), 'a');
  insert(x.node(2), 'b');
  insert(client, 'c');
  x.wait_until([&] { return *completed == 3; }, "all updates succeed");
  auto before = x.map().metadata;
  CAF_CHECK_EQUAL(before.at("letters").content.size(), 3u);
  insert(x.node(3), 'c');
  x.wait_until([&] { return *completed == 4; }, "an update without a change succeeds");
  CAF_CHECK(x.map().metadata == before);
  caf::anon_send_exit(client, caf::exit_reason::kill);
}

CAF_TEST(a read of the newer release leaves the state readable for the older one) {
  mixed_cluster x;
  x.move_leader(x.p, 2);
  must(x.call<older::purse>("ann", older::add{5}));
  x.move_leader(x.p, 1);
  must(x.call<newer::purse>("ann", newer::total{}));
  x.run_for(1min); // the newer host removes the receipt
  x.move_leader(x.p, 2);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1})), 6);
}

CAF_TEST(an older leader rejects requests for a state with a new field and keeps that field) {
  mixed_cluster x;
  x.move_leader(x.p, 1);
  CAF_CHECK_EQUAL(must(x.call<newer::purse>("ann", newer::add{5, 20})), 7025);
  x.move_leader(x.p, 2);
  auto rejection = x.call<older::purse>("ann", older::add{1}, {"key"});
  CAF_CHECK(code_of(rejection) == status::unknown_fields && says(rejection, "purse"));
  CAF_CHECK(code_of(x.call<older::purse>("ann", older::total{})) == status::unknown_fields);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("bob", older::add{1})), 1);
  x.run_for(3min);
  CAF_CHECK(reports_problem(x, 2, "seen so far: 1, such as purse \"ann\""));
  x.move_leader(x.split_at<older::purse>("ann"), 1);
  CAF_CHECK(!reports_problem(x, 2, "seen so far"));
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1}, {"key"})), 7126);
  x.check_replicas();
}

CAF_TEST(an older leader rejects a new type and a new message and a new field of a message) {
  mixed_cluster x;
  x.move_leader(x.p, 2);
  auto is_clear = [](const auto& response, const char* name) {
    return says(response, name) && outcome(response.error().code) == proposal_outcome::not_applied;
  };
  CAF_CHECK(is_clear(x.call<newer::safe>("ann", newer::add{1}), "safe"));
  CAF_CHECK(is_clear(x.call<newer::till>("ann", newer::multiply{2}), "multiply"));
  CAF_CHECK(is_clear(x.call<newer::till>("ann", newer::add{1, 100}), "add"));
  CAF_CHECK_EQUAL(x.rows_after_retention(""), "");
}

CAF_TEST(a new message waits for a newer leader and later messages wait behind it) {
  mixed_cluster x;
  auto [from, to] = x.part({"till", "ann"}, {"till", "other"});
  x.move_leader(from, 1);
  x.move_leader(to, 2);
  must(x.call<older::till>("other", older::add{3}));
  must(x.call<newer::till>("ann", newer::plan{"messages"}));
  auto found = x.waiting();
  CAF_CHECK(found.kind == problem_kind::waiting_message && found.reason.find("multiply") != std::string::npos);
  CAF_CHECK_EQUAL(must(x.call<older::till>("other", older::add{1})), 4);
  x.move_leader(from, 3); // an older sender carries it, too
  x.move_leader(to, 1);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(must(x.call<older::till>("other", older::total{})), 45);
  CAF_CHECK(x.problems().empty());
  x.check_replicas();
}

CAF_TEST(a message for a new type waits until the upgrade) {
  mixed_cluster x;
  auto [from, to] = x.part({"till", "ann"}, {"safe", "ann"});
  x.move_leader(from, 1);
  x.move_leader(to, 2);
  must(x.call<newer::till>("ann", newer::plan{"new type"}));
  CAF_CHECK(x.waiting().reason.find("safe") != std::string::npos);
  x.upgrade(2);
  x.upgrade(3);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(must(x.call<newer::safe>("ann", newer::add{0})), 1);
}

CAF_TEST(the rejection of a new message waits for a newer leader) {
  mixed_cluster x;
  auto [from, to] = x.part({"till", "ann"}, {"till", "other"});
  x.move_leader(from, 1);
  x.move_leader(to, 2);
  must(x.call<newer::till>("ann", newer::plan{"zero"}));
  x.move_leader(from, 2);
  x.move_leader(to, 1);
  CAF_CHECK_EQUAL(x.waiting().actor.name, "other");
  x.move_leader(from, 1);
  x.wait_until_idle();
  CAF_CHECK_EQUAL(must(x.call<older::till>("ann", older::total{})), -1);
}

CAF_TEST(a timer with a new message waits for a newer leader) {
  mixed_cluster x;
  x.move_leader(x.p, 1);
  must(x.call<newer::till>("ann", newer::plan{"timer"}));
  x.move_leader(x.p, 2);
  CAF_CHECK(x.waiting().kind == problem_kind::waiting_timer);
  CAF_CHECK_EQUAL(must(x.call<older::till>("ann", older::add{3})), 3);
  x.move_leader(x.p, 1);
  x.wait_until([&] { return x.counts().timers == 0; }, "the timer fires");
  CAF_CHECK_EQUAL(must(x.call<older::till>("ann", older::total{})), 30);
}

CAF_TEST(a new effect waits for a newer leader) {
  mixed_cluster x;
  x.move_leader(x.p, 1);
  must(x.call<newer::till>("ann", newer::plan{"effect"}));
  x.move_leader(x.p, 2);
  x.takes_reports = true;
  CAF_CHECK(x.waiting().kind == problem_kind::failing_effect);
  x.move_leader(x.p, 1);
  x.wait_until_idle(6min);
  CAF_CHECK_EQUAL(x.reports, 1);
}
