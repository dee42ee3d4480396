/// Two releases of an application in one cluster: the older one waits for what it does not know, and loses nothing.
#define CAF_SUITE durable_releases

#include "tests/unit/durable/inspected_cluster.hpp"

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
  std::int64_t tip = 100;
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
  std::int64_t tips = 7000;

  std::int64_t on(const add& order) {
    return (cents += order.cents) + (tips += order.tip);
  }

  [[nodiscard]] std::int64_t on(const total&) const {
    return cents + tips;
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

  void on(const rejected<multiply>&) {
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
  here.send<till>("other", add{5});
}

} // namespace newer

namespace mistaken {

/// A new field stands first.
struct purse {
  std::int64_t limit = 0;
  std::int64_t cents = 0;

  std::int64_t on(const older::add& order) {
    return cents += order.cents;
  }
};
KOMMANDER_FIELDS(purse, limit, cents)
KOMMANDER_DURABLE(purse, older::add)

/// A field has a new name, which is allowed.
struct till {
  std::int64_t amount = 0;

  std::int64_t on(const older::add& order) {
    return amount += order.cents;
  }
};
KOMMANDER_FIELDS(till, amount)
KOMMANDER_DURABLE(till, older::add)

} // namespace mistaken

namespace {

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

CAF_TEST(a release that has moved a field leaves the state alone and is a finding) {
  mixed_cluster x;
  x.install(3, testing::release_of<mistaken::purse, mistaken::till>());
  x.move_leader(x.p, 2);
  must(x.call<older::purse>("ann", older::add{5}));
  must(x.call<older::till>("ann", older::add{5}));
  x.move_leader(x.p, 3);
  CAF_CHECK_EQUAL(must(x.call<older::till>("ann", older::add{1})), 6);
  auto rejection = x.call<older::purse>("ann", older::add{1});
  CAF_REQUIRE(!rejection && rejection.error().code == status::unknown_fields);
  auto is_reported = [&] {
    return std::ranges::any_of(must(x.call(1, get_diagnosis{})).findings, [](const finding& each) {
      return each.text.find("cents is field 2 in KOMMANDER_FIELDS, but field 1") != std::string::npos;
    });
  };
  x.run_for(5s);
  CAF_CHECK(is_reported());
  x.move_leader(x.p, 2);
  CAF_CHECK_EQUAL(must(x.call<older::purse>("ann", older::add{1})), 6);
  x.run_for(5s);
  CAF_CHECK(!is_reported());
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
  x.move_leader(x.split_at<older::purse>("ann"), 1);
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
  CAF_CHECK(is_clear(x.call<newer::till>("ann", newer::add{1}), "add"));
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
