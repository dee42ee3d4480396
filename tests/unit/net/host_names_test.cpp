/// Nodes that know each other by host names. Addresses change, are missing, or are resolved slowly.
#define CAF_SUITE net_host_names

#include <future>
#include <map>
#include <mutex>

#include <spdlog/sinks/ringbuffer_sink.h>

#include "net/log.hpp"
#include "net/middleman/peer_link_actor.hpp"
#include "net/middleman/socket.hpp"
#include "tests/support/text.hpp"
#include "tests/unit/net/support.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace kommander::test;

namespace {

/// A name server.
class name_table {
public:
  void set(const std::string& name, std::vector<std::string> hosts) {
    std::lock_guard guard{mutex_};
    hosts_[name] = std::move(hosts);
  }

  /// Waits until `name` has been looked up `n` more times.
  void await_look_ups(const std::string& name, std::size_t n) {
    std::unique_lock guard{mutex_};
    auto wanted = asked_[name] + n;
    CAF_REQUIRE(changed_.wait_for(guard, timeout, [&] { return asked_[name] >= wanted; }));
  }

  net::resolution find(const std::string& name) {
    std::lock_guard guard{mutex_};
    ++asked_[name];
    changed_.notify_all();
    if (auto found = hosts_.find(name); found != hosts_.end())
      return {true, found->second, {}};
    return {true, {}, "host name '" + name + "' cannot be resolved: unknown"};
  }

private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::string, std::vector<std::string>> hosts_;
  std::map<std::string, std::size_t> asked_;
};

struct fixture {
  std::shared_ptr<name_table> names = std::make_shared<name_table>();

  transport_ptr transport() {
    return net::make_middleman_transport([names = names](const std::string& x) { return names->find(x); });
  }

  /// Returns the error of a node that listens at `host`. Empty: it has started.
  std::string start_at(const std::string& host) {
    test_node x{node_1, 0, "test", [&](transport_context& c) { c.self.address.host = host; }, transport()};
    return x.error();
  }
};

using kommander::test::contains;

} // namespace

CAF_TEST_FIXTURE_SCOPE(host_names, fixture)

CAF_TEST(nodes exchange their host names and connect) {
  names->set("one.example", {"127.0.0.1"});
  names->set("two.example", {"127.0.0.1"});
  test_node one{node_1, 0, "test", [](transport_context& x) { x.self.address.host = "one.example"; }, transport()};
  test_node two{node_2, 0, "test", [](transport_context& x) { x.self.address.host = "two.example"; }, transport()};
  CAF_REQUIRE_EQUAL(one.error() + two.error(), "");
  CAF_CHECK_EQUAL(two.self().address.host, "two.example");
  CAF_CHECK(join_nodes(one, two));
}

CAF_TEST(a name is resolved again after each failure and its reason is logged once) {
  auto lines = std::make_shared<spdlog::sinks::ringbuffer_sink_mt>(1000);
  auto log = spdlog::get(net::network_log()->name());
  log->sinks().push_back(lines);
  test_node one{node_1, 0, "test", {}, transport()};
  test_node two{node_2};
  two.open_link(one.self());
  one.open_link({node_2, {"two.example", two.self().address.port}});
  names->await_look_ups("two.example", 3);
  names->set("two.example", {"127.0.0.9"}); // nothing listens there
  names->await_look_ups("two.example", 3);
  names->set("two.example", {"127.0.0.1"});
  CAF_CHECK(one.await_connected(node_2));
  log->sinks().pop_back();
  auto complaints = lines->last_formatted();
  std::erase_if(complaints,
                [](const std::string& x) { return !contains(x, "'two.example' cannot be resolved: unknown"); });
  CAF_CHECK_EQUAL(complaints.size(), 1u);
}

CAF_TEST(a node that moves is found by its name) {
  test_node one{node_1, 0, "test", {}, transport()};
  names->set("two.example", {"127.0.0.1"});
  std::uint16_t port = 0;
  {
    test_node two{node_2};
    port = two.self().address.port;
    two.open_link(one.self());
    one.open_link({node_2, {"two.example", port}});
    CAF_REQUIRE(one.await_connected(node_2));
  }
  CAF_REQUIRE(one.await(node_2, [](const link_status& x) { return !x.connected; }));
  names->set("two.example", {"127.0.0.2"});
  test_node moved{node_2, port, "test", [](transport_context& x) { x.self.address.host = "127.0.0.2"; }};
  moved.open_link(one.self());
  CAF_CHECK(one.await_connected(node_2));
}

CAF_TEST(all addresses of a name are tried) {
  names->set("two.example", {"127.0.0.8", "127.0.0.9", "127.0.0.1"});
  test_node one{node_1, 0, "test", {}, transport()};
  test_node two{node_2};
  two.open_link(one.self());
  one.open_link({node_2, {"two.example", two.self().address.port}});
  CAF_CHECK(one.await_connected(node_2));
}

CAF_TEST(hanging DNS lookups block nothing) {
  std::promise<void> response;
  auto hang = [responded = response.get_future().share()](const std::string&) {
    responded.wait();
    return net::resolution{};
  };
  test_node one{node_1, 0, "test", {}, net::make_middleman_transport(hang)};
  for (std::uint64_t i = 0; i < 8; ++i) // more look-ups than threads of the scheduler
    one.open_link({raft_id{100 + i}, {"hanging.example", 1}});
  {
    test_node two{node_2};
    CAF_CHECK(join_nodes(one, two)); // not required: the test must continue, to end the look-ups
    one.send(node_2, {make_heartbeat(1)});
    CAF_CHECK_EQUAL(two.in().await(node_1, 1).size(), 1u);
  }
  response.set_value();
}

CAF_TEST(a node that cannot listen at its own name says why) {
  auto unknown = start_at("one.example");
  CAF_MESSAGE(unknown);
  CAF_CHECK(contains(unknown, "host is \"one.example\"") && contains(unknown, "unknown")
            && contains(unknown, "0.0.0.0"));
  names->set("one.example", {"192.0.2.7"}); // reserved for documents
  auto elsewhere = start_at("one.example");
  CAF_MESSAGE(elsewhere);
  CAF_CHECK(contains(elsewhere, "\"one.example\"") && contains(elsewhere, "192.0.2.7"));
}

CAF_TEST(a name is as exposed as its address) {
  names->set("one.example", {"0.0.0.0"});
  CAF_CHECK(contains(start_at("one.example"), "which other machines can reach"));
  names->set("one.example", {"127.0.0.1"});
  CAF_CHECK_EQUAL(start_at("one.example"), "");
}

CAF_TEST_FIXTURE_SCOPE_END()
