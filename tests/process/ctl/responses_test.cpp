/// kommanderctl with a state machine that responds and rejects, on a node in this process.
#define CAF_SUITE ctl

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/harness/program.hpp"
#include "tests/support/map_machine.hpp"
#include "tests/support/system_config.hpp"

using namespace process_test;

namespace {

struct greeter : kommander::test::map_rules {
  kommander::bytes apply(const kommander::entry& next) override {
    if (next.payload.view() == "forbidden")
      throw kommander::rejection{"the word is forbidden"};
    if (next.payload.view() == "long")
      return kommander::bytes{std::string(kommander::result_bytes_max + 1, 'x')};
    return kommander::bytes{values[next.type] = "hello " + std::string{next.payload.view()}};
  }
};

} // namespace

CAF_TEST(a proposal prints its response and the exit status distinguishes a rejection from an unknown outcome) {
  kommander::test::middleman_config config;
  caf::actor_system system{config};
  auto node = kommander::spawn_raft(system, kommander::raft_config::quick(),
                                    {.wal = kommander::memory_wal(), .transport = kommander::middleman_transport()},
                                    kommander::test::spawn_map<greeter>(system))
                .value();
  CAF_REQUIRE(kommander::call(node, kommander::wait_for_leader{kommander::partition_id{1}}).ok());
  auto port = to_string(kommander::publish_client_port(system, node, {"127.0.0.1", 0}).value());
  auto ends = [&](int status, const std::string& words, std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {ctl_path(), "--node", port});
    auto result = run_program(temporary_directory{}, arguments);
    CAF_MESSAGE(result.output);
    return result.end == ending{status, 0} && result.says(words);
  };
  CAF_CHECK((ends(0, "\nhello Ada\n", {"log", "propose", "auto", "k", "Ada", "--key", "k"})));
  CAF_CHECK((ends(0, R"("response":"hello Bo")", {"log", "propose", "1", "k", "Bo", "--key", "k", "--json"})));
  CAF_CHECK((ends(0, "hello Bo", {"log", "query", "auto", "k", "--key", "k"})));
  CAF_CHECK((ends(1, "forbidden", {"log", "propose", "auto", "k", "forbidden", "--key", "k"})));
  CAF_CHECK((ends(1, "no key", {"log", "propose", "1", "k", "Ada"})));
  CAF_CHECK((ends(2, "--key", {"log", "propose", "auto", "k", "Ada"})));
  CAF_CHECK((ends(3, "committed", {"log", "propose", "auto", "k", "long", "--key", "k"})));
  CAF_CHECK((ends(2, "no durable actors", {"actor", "types"})));
  kommander::propose two{.type = "k",
                         .payloads = {kommander::bytes{"Ada"}, kommander::bytes{"forbidden"}},
                         .auto_commit = false,
                         .key = "k"};
  auto ticket = to_string(kommander::call(node, two)->ticket);
  CAF_CHECK((ends(3, "applied in part", {"log", "commit", "auto", ticket, "--key", "k"})));
  kommander::call(node, kommander::stop{});
}
