/// kommanderctl finds a replica of the key-value store with wrong data, and repairs it.
#define CAF_SUITE process_reseed

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <httplib.h>

#include <thread>

#include "actors/kv/messages.hpp"
#include "tests/process/harness/program.hpp"
#include "tests/process/harness/spoil_store.hpp"
#include "tests/process/harness/test.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/system_config.hpp"

using namespace process_test;
namespace kv = kommander::kv;

CAF_TEST(check names the replica that differs and its reseed makes all replicas equal) {
  auto options = long_timeout_options(1);
  options.serves_store = true;
  const std::vector http_ports{next_port(), next_port(), next_port()};
  options.security = [=](std::size_t node) {
    return std::vector{"--http-port=" + std::to_string(http_ports.at(node))};
  };
  with_cluster(options, [&](cluster& servers, client& user) {
    auto tool = [&](const std::vector<std::string>& words) {
      auto result = run_ctl(servers, {0}, words);
      CAF_MESSAGE(result.output);
      return result;
    };
    kommander::test::middleman_config config;
    caf::actor_system system{config};
    auto first = kommander::connect(system, servers.client_address(0), std::chrono::minutes{1});
    CAF_REQUIRE(first.ok());
    auto put = kommander::encode(kv::wire::command{kv::transaction{}.put("users/ann", "right")});
    const kommander::propose write{.type = kv::wire::entry_type, .payloads = put, .key = "users/ann"};
    CAF_REQUIRE(kommander::test::eventually([&] { return kommander::call(*first, write).ok(); }));
    CAF_CHECK(tool({"check"}).end == ending{});
    { // under load the replicas overtake the first index that check picks, so it must try a later one
      auto load = write;
      load.payloads = kommander::encode(kv::wire::command{kv::transaction{}.put("users/bob", "busy")});
      std::jthread writer{[&](const std::stop_token& stop) {
        while (!stop.stop_requested())
          (void)kommander::call(*first, load);
      }};
      CAF_CHECK(!tool({"check"}).says("has passed entry"));
    }

    CAF_REQUIRE(servers.terminate(1) == ending{});
    auto without_n2 = tool({"check"});
    CAF_CHECK(without_n2.end == (ending{3, 0}));
    CAF_CHECK(without_n2.says("not compared"));
    CAF_CHECK(tool({"partition", "reseed", "n2", "1", "--yes"}).says("Start the node first"));
    CAF_REQUIRE(spoil_store(servers.store_path(1)) > 0);
    servers.start(1);
    user.await_all_ready();
    auto found = tool({"check"});
    CAF_CHECK(found.end == (ending{1, 0}));
    CAF_CHECK(found.says("kommanderctl partition reseed n2 1") && !found.says("reseed n1") && !found.says("reseed n3"));

    CAF_REQUIRE(user.lead(1, 1));
    CAF_CHECK(tool({"partition", "reseed", "n2", "1", "--yes"}).says("n2 has the leader's state of partition 1"));
    CAF_CHECK(tool({"check"}).says("partition 1: the same state"));

    httplib::Client web{servers.client_address(1).host, http_ports[1]};
    web.set_read_timeout(std::chrono::minutes{2});
    auto response = web.Post("/v1/partitions/1/reseed", "{}", "application/json");
    CAF_REQUIRE(static_cast<bool>(response));
    CAF_CHECK_EQUAL(response->status, 200);
    servers.kill(1);
    servers.start(1);
    user.await_all_ready();
    CAF_CHECK(tool({"check"}).end == ending{});
  });
}
