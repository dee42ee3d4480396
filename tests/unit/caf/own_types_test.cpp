/// An application with message types of its own, numbered as CAF's manual says, uses them beside those of the library.
#include "tests/unit/caf/greeting.hpp"

#include "kommander/kommander.hpp"

#include "net/codec/frame.hpp"
#include "tests/unit/caf/host.hpp"

#include <atomic>

#include <caf/io/all.hpp>

#define CAF_SUITE own_types
#include <caf/test/unit_test.hpp>

// host.cpp sends this type too, but does not see its fields. Both files must agree on the layout of its messages.
namespace my_app {
KOMMANDER_FIELDS(greeting, text, number)
}

using namespace kommander;

namespace {

struct app_config : caf::actor_system_config {
  app_config() {
    load<caf::io::middleman>();
    kommander::cafx::add_types<caf::id_block::my_app>(*this);
    setup(*this);
  }
};

} // namespace

CAF_TEST(type ids never change) {
  CAF_CHECK_EQUAL(caf::type_id<propose>::value, 20'000u);
  CAF_CHECK_EQUAL(caf::type_id<membership_result>::value, 20'031u);
  CAF_CHECK_EQUAL(caf::type_id<frame>::value, 20'900u);
  CAF_CHECK_EQUAL(caf::type_id<my_app::greeting>::value, caf::first_custom_type_id);
}

CAF_TEST(an application spawns functions without arguments) {
  std::atomic<int> calls = 0;
  {
    app_config config;
    caf::actor_system system{config}; // its destructor waits for the actors
    auto count = [&] { return caf::behavior{[&](int) { ++calls; }}; };
    system.spawn([&] { ++calls; });
    system.spawn([&](caf::event_based_actor*) { ++calls; });
    caf::anon_send(system.spawn(count), 1);
    caf::anon_send(system.spawn([count](caf::event_based_actor*) { return count(); }), 1);
  }
  CAF_CHECK_EQUAL(calls.load(), 4);
}

CAF_TEST(two systems exchange messages of the application and of the library) {
  host other{"host"};
  CAF_REQUIRE_NOT_EQUAL(other.clients().port, 0u);
  CAF_REQUIRE_NOT_EQUAL(other.greeter(), 0u);
  app_config config;
  caf::actor_system system{config};
  auto node = connect(system, other.clients(), std::chrono::seconds{10});
  CAF_REQUIRE(node.ok());
  auto greeter = system.middleman().remote_actor("127.0.0.1", other.greeter());
  CAF_REQUIRE(greeter);
  caf::scoped_actor self{system};
  auto failed = [&](const caf::error& x) { CAF_FAIL(cafx::describe(system, x)); };
  for (std::uint32_t i = 1; i <= 3; ++i) {
    self->request(*node, caf::infinite, wait_for_leader{partition_id{1}}).receive([](const leader_result&) {}, failed);
    self->request(*node, caf::infinite, propose{partition_id{1}, "greeting", bytes{"hello"}})
      .receive([](const propose_result& x) { CAF_CHECK(x.code == status::success); }, failed);
    self->request(*greeter, std::chrono::seconds{10}, my_app::greeting{"hello", i})
      .receive([&](const my_app::farewell& x) { CAF_CHECK_EQUAL(x.text, "hello " + std::to_string(i)); }, failed);
  }
}

CAF_TEST(nodes that replicate together also connect as applications and as clients) {
  host one{"one"};
  host two{"two", one.self()};
  CAF_REQUIRE(one.self().id && two.self().id);
  CAF_REQUIRE_EQUAL(one.greet(two.greeter()), "hello 1");
  CAF_CHECK_EQUAL(two.greet(one.greeter()), "hello 1");
  CAF_CHECK(one.ask_as_client(two.clients()) == two.self().id);
  CAF_CHECK(two.ask_as_client(one.clients()) == one.self().id);
  CAF_CHECK_EQUAL(one.greet(two.greeter()), "hello 1");
  CAF_CHECK(one.replicate());
}
