/// kommanderctl and HTTP erase deleted keys from the files of three busy servers.
#define CAF_SUITE process_erasure

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <httplib.h>

#include <thread>

#include "tests/process/harness/program.hpp"
#include "tests/process/harness/test.hpp"
#include "tests/support/file_search.hpp"

using namespace process_test;

CAF_TEST(an erasure under load leaves no deleted key and is audited) {
  auto options = long_timeout_options(2);
  options.serves_store = options.serves_http = true;
  with_cluster(options, [&](cluster& servers, client& user) {
    auto tool = [&](const std::vector<std::string>& words) { return run_ctl(servers, {0}, words); };
    auto web = [&] {
      httplib::Client made{servers.http_address(0).host, servers.http_address(0).port};
      made.set_read_timeout(std::chrono::minutes{2});
      return made;
    };
    auto traces = [&](std::size_t node) { return kommander::test::files_with(servers.data_dir(node), "SECRET"); };
    CAF_REQUIRE(tool({"put", "live", "stays"}).end == ending{});
    CAF_REQUIRE(tool({"put", "users/SECRET", "SECRET" + std::string(5000, 'x')}).end == ending{});
    for (std::size_t node = 0; node < 3; ++node)
      CAF_REQUIRE(process_test::eventually([&] { return !traces(node).empty(); }));
    CAF_REQUIRE(tool({"del", "users/SECRET"}).end == ending{});
    {
      std::atomic<int> written{0};
      std::jthread writer{[&](const std::stop_token& stop) {
        for (auto to = web(); !stop.stop_requested();)
          if (auto response = to.Put("/v1/kv/busy" + std::to_string(written % 50), "value", "text/plain"))
            written += response->status == 200 ? 1 : 0;
      }};
      auto erased = tool({"erase", "--yes"});
      CAF_MESSAGE(erased.output);
      CAF_CHECK(erased.end == ending{} && written > 0);
    }
    CAF_CHECK_EQUAL(traces(0) + traces(1) + traces(2), "");
    CAF_CHECK(
      process_test::eventually([&] { return servers.output_of(0).find("erase deleted data") != std::string::npos; }));
    CAF_CHECK(tool({"erase", "--yes", "--timeout", "1s"}).says("data may remain")); // too few polls
    CAF_CHECK(tool({"erase", "--drop-results"}).says("result_lost"));
    tool({"erase", "--drop-results", "--yes", "--timeout", "1s"});
    CAF_CHECK(process_test::eventually([&] { return contains(servers.output_of(0), "and drop stored results"); }));
    servers.kill(2);
    CAF_CHECK(tool({"erase", "--yes"}).says("may remain: n3"));
    servers.kill(0);
    servers.kill(1);
    servers.start_all();
    user.await_all_ready();
    CAF_CHECK(tool({"get", "live"}).says("stays"));
    CAF_CHECK(process_test::eventually([&] { // the links may still be connecting
      auto response = web().Post("/v1/erase", R"({"drop_results": true})", "application/json");
      return response && response->status == 200;
    }));
    CAF_CHECK(tool({"check"}).end == ending{});
  });
}
