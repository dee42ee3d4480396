/// A release of a plain state machine that has moved a field does not start.
#define CAF_SUITE cluster_field_orders

#include "kommander/testing/cluster.hpp"

#include <caf/test/unit_test.hpp>

#include "actors/node/field_orders.hpp"
#include "tests/support/cluster/virtual_cluster.hpp"
#include "tests/support/map_machine.hpp"

namespace field_orders_test {

using namespace kommander;
using namespace std::chrono_literals;

struct payment {};

struct ignoring_rules : test::map_rules {
  bytes apply(const entry&) override {
    return {};
  }
};

/// The struct of the release that starts next. It is listed on first use, so that other suites do not see it.
detail::encoded_struct& next_release(const char* fields, const char* renames = "") {
  static detail::encoded_struct listed{typeid(payment), "payment", "", ""};
  listed.fields = fields;
  listed.renames = renames;
  return listed;
}

struct recorded_cluster : cluster_test::virtual_cluster {
  recorded_cluster() : virtual_cluster{{}} {
    next_release("to, from");
    start_all();
    await_record("from");
  }

  void await_record(const std::string& field) {
    scheduler.run_for(10s);
    auto map = call(1, get_partition_map{}).value();
    CAF_REQUIRE(map.metadata[field_orders::name].content.view().contains(field));
  }

  /// Returns why node 1 does not start. Empty if it does.
  std::string restart_with(const char* fields, const char* renames = "") {
    if (is_up(1))
      stop(1);
    next_release(fields, renames);
    auto started = start(1);
    return started ? "" : started.error().message;
  }
};

CAF_TEST(a field keeps its position and may be renamed) {
  recorded_cluster x;
  CAF_CHECK(
    x.restart_with("from, to").contains("payment.from is field 1 in this release's KOMMANDER_FIELDS, but field 2"));
  CAF_CHECK(x.restart_with("cents, to, from").contains("is field"));
  CAF_CHECK(x.restart_with("from").contains("is field"));
  CAF_CHECK_EQUAL(x.restart_with("payee, from, cents"), "");
  x.await_record("cents");
  CAF_CHECK_EQUAL(x.restart_with("to, from"), ""); // a rollback
  CAF_CHECK(x.restart_with("to, from, note, cents").contains("payment.cents"));
  CAF_CHECK_EQUAL(x.restart_with("from, payer", "from was to, payer was from"), "");
}

CAF_TEST(the name of a state machine does not exempt it) {
  for (const std::string name : {"kv", "durable"}) {
    next_release("to, from");
    testing::cluster x{[&](caf::actor_system& system, std::size_t) {
                         machine_handle machine{test::spawn_map<ignoring_rules>(system, {.detached = false})};
                         machine.name = name;
                         return machine;
                       },
                       {.nodes = 1}};
    x.start_all();
    x.scheduler.run_for(10s);
    x.stop(1);
    next_release("from, to");
    auto started = x.start(1);
    CAF_CHECK(!started && started.error().code == status::schema_conflict);
  }
}

CAF_TEST(a new node with a moved field stops before it applies an entry and leaves no trace) {
  recorded_cluster x;
  x.propose_with_retry(partition_id{1}, "ann pays bob");
  const std::size_t joiner = 3;
  x.crash(joiner);
  x.replace_disk(joiner);
  next_release("from, to");
  CAF_REQUIRE(x.start(joiner).ok());
  x.wait_until([&] { return !x.is_up(joiner); }, "the node stops");
  CAF_CHECK(x.journal_of(joiner).of(partition_id{1}).empty());
  x.crash(joiner);
  next_release("to, from");
  CAF_REQUIRE(x.start(joiner).ok());
  x.wait_until([&] { return !x.journal_of(joiner).of(partition_id{1}).empty(); }, "the right release joins");
}

} // namespace field_orders_test
