/// The report of the application, with real threads.
#define CAF_SUITE cluster_report_threads
#include <caf/test/unit_test.hpp>

#include <future>

#include "kommander/kommander.hpp"
#include "kommander/testing/in_process_network.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/map_machine.hpp"

using namespace kommander;

namespace {

struct no_responses : test::map_rules {
  bytes apply(const entry&) override {
    return {};
  }
};

struct reporting_node {
  explicit reporting_node(std::function<application_report()> report,
                          std::function<application_report()> component = {})
    : node{spawn_raft(system, raft_config::quick(),
                      {.wal = memory_wal(),
                       .transport = in_process_transport(in_process_network::make()),
                       .report = std::move(report),
                       .component_reports = {std::move(component)}},
                      test::spawn_map<no_responses>(system))
             .value()} {}

  application_config config;
  caf::actor_system system{config};
  raft_actor node;
};

} // namespace

CAF_TEST(a report that blocks loses only its own metrics) {
  std::promise<void> release;
  std::atomic<int> calls = 0;
  reporting_node x{[&calls, released = release.get_future().share()] {
    ++calls;
    released.wait();
    return application_report{{{"late", "key", {{"value"}}}}};
  }};
  for (auto i = 0; i < 100; ++i) {
    auto problems = call(x.node, get_status{}).value().application.problems;
    CAF_CHECK(problems.size() == 1 && problems[0].text.ends_with("has not returned within 1 s"));
  }
  CAF_CHECK(call(x.node, wait_for_leader{partition_id{1}}) && call(x.node, propose{.payloads = "a", .key = "a"}));
  release.set_value();
  CAF_CHECK(test::eventually([&] { return call(x.node, get_status{}).value().application.tables.size() == 1; }));
  CAF_CHECK_LESS(calls.load(), 50);
}

CAF_TEST(a report that blocks hides no outage) {
  auto report_of = [](finding_code code) {
    return application_report{.problems = {{.subject = "s", .text = "t", .remedy = "r", .code = code}}};
  };
  std::promise<void> release;
  std::atomic<bool> blocks = false;
  auto custom = [&, released = release.get_future().share()] {
    if (blocks)
      released.wait();
    return report_of(finding_code::application_outage);
  };
  reporting_node x{custom, [&] { return blocks ? report_of(finding_code::type_suspended) : application_report{}; }};
  auto codes = [&] {
    std::string text;
    for (auto found = call(x.node, get_status{}).value(); const auto& each : found.application.problems)
      text += std::string{to_string(each.code)} + " ";
    return text;
  };
  CAF_CHECK(test::eventually([&] { return codes() == "application_outage "; }));
  blocks = true;
  CAF_CHECK(test::eventually([&] { return codes() == "type_suspended application_outage report_incomplete "; }));
  release.set_value();
}

CAF_TEST(status requests do not keep a node alive after its last handle) {
  reporting_node x{[] { return application_report{}; }};
  auto weak = caf::actor_cast<caf::weak_actor_ptr>(x.node);
  CAF_REQUIRE(call(x.node, get_status{}));
  x.node = nullptr;
  CAF_CHECK(test::eventually([&] {
    auto alive = caf::actor_cast<raft_actor>(caf::actor_cast<caf::strong_actor_ptr>(weak));
    return !alive || !call(alive, get_status{});
  }));
}
