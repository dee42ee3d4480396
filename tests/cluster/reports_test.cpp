/// Application metrics and problems in the status, the metrics output and the diagnosis.
#define CAF_SUITE cluster_reports
#include <caf/test/unit_test.hpp>

#include <cmath>

#include "tests/cluster/test.hpp"
#include "tests/support/map_machine.hpp"

using namespace cluster_test;

namespace {

struct silent_rules : test::map_rules {
  bytes apply(const entry&) override {
    return {};
  }
};

/// Only n2 has a report.
struct reporting {
  reporting() {
    nodes.start_all();
  }

  application_report seen_at(std::size_t number) {
    return nodes.call(number, get_status{.node = raft_id{2}}).value().application;
  }

  /// Returns the last problem with this report.
  std::string fault_of(application_report given) {
    make = [given] { return given; };
    auto problems = seen_at(1).problems;
    return problems.empty() ? "" : problems.back().text;
  }

  bool has_metrics(const std::string& lines) {
    return nodes.call(2, get_metrics{}).value().text.find(lines) != std::string::npos;
  }

  std::string findings(finding_code code = finding_code::application_problem) {
    std::string text;
    auto found = nodes.call(1, get_diagnosis{}).value();
    for (const auto& each : found.findings)
      if (each.code == code && each.node == raft_id{2})
        text += each.text + " " + each.remedy;
    return text;
  }

  std::function<application_report()> make = [] { return application_report{}; };
  std::shared_ptr<int> token = std::make_shared<int>();
  testing::cluster nodes{
    [](caf::actor_system& system, std::size_t) { return test::spawn_map<silent_rules>(system, {.detached = false}); },
    {.complete = [this](raft_parts& parts, std::size_t number) {
      if (number == 2)
        parts.report = [this, held = token] { return make(); };
    }}};
};

metric_table stock(std::string name = "stock") {
  return {std::move(name), "item", {{"sold_total", "Sold \\ given."}, {"level"}}, {{"a \"b\"", {3, -0.5}}}};
}

reported_problem outage() {
  return {.subject = "Payments",
          .text = "No provider responds",
          .remedy = "Call them.",
          .code = finding_code::application_outage};
}

bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

} // namespace

CAF_TEST_FIXTURE_SCOPE(with_reports, reporting)

CAF_TEST(a report reaches the status of each node and the metrics and the diagnosis) {
  CAF_CHECK_EQUAL(findings(), "");
  make = [] { return application_report{{stock()}, {{"Empty shelves", "3 are empty", "Fill them."}}}; };
  for (std::size_t number : {1, 2}) {
    auto row = seen_at(number).tables.at(0).rows.at(0);
    CAF_CHECK((row.key == "a \"b\"" && row.values == std::vector{3.0, -0.5}));
  }
  CAF_CHECK(has_metrics("# HELP kommander_app_stock_sold_total Sold \\\\ given.\n"
                        "# TYPE kommander_app_stock_sold_total counter\n"
                        "kommander_app_stock_sold_total{item=\"a \\\"b\\\"\"} 3"));
  CAF_CHECK(
    has_metrics("# TYPE kommander_app_stock_level gauge\nkommander_app_stock_level{item=\"a \\\"b\\\"\"} -0.5\n"));
  CAF_CHECK_EQUAL(findings(), "Empty shelves on n2: 3 are empty. Fill them.");
  CAF_CHECK(nodes.call(2, get_diagnosis{}).value().is_ready());
  CAF_CHECK(has_metrics("kommander_findings{code=\"application_problem\",severity=\"warning\"} 1\n"));
  CAF_CHECK(nodes.call(1, get_status{}).value().application.tables.empty());
}

CAF_TEST(an outage is critical and no number of warnings displaces it) {
  application_report report{.problems = std::vector<reported_problem>(100, {"s", "t", "r"})};
  make = [&] { return report; };
  CAF_CHECK(!nodes.call(1, get_diagnosis{}).value().has_application_outage());
  report.problems.push_back({.subject = "Orders", .text = "t", .remedy = "r", .code = finding_code::type_suspended});
  report.problems.push_back(outage());
  make = [report] { return report; };
  auto found = nodes.call(1, get_diagnosis{}).value();
  CAF_CHECK_EQUAL(found.findings.at(0).text, "Payments on n2: No provider responds.");
  CAF_CHECK(nodes.call(2, get_diagnosis{}).value().has_application_outage());
  CAF_CHECK(has_metrics("kommander_findings{code=\"application_outage\",severity=\"critical\"} 1\n"));
  CAF_CHECK(has_metrics("kommander_findings{code=\"type_suspended\",severity=\"critical\"} 1\n"));
}

CAF_TEST(only its code makes a problem critical) {
  make = [] { return application_report{.problems = {{"Suspended type of payment", "t", "r"}}}; };
  CAF_CHECK_EQUAL(findings(), "Suspended type of payment on n2: t. r");
  auto foreign = outage();
  foreign.code = finding_code::no_majority;
  CAF_CHECK(has(fault_of({.problems = {foreign}}), "the code \"no_majority\""));
  CAF_CHECK(has(findings(), "Payments"));
}

CAF_TEST(an outage lasts until a report without it) {
  make = [] { return application_report{.problems = {outage()}, .restart_reason = "stuck"}; };
  CAF_CHECK(nodes.call(1, get_diagnosis{}).value().has_application_outage());
  make = []() -> application_report { throw 5; };
  CAF_CHECK(nodes.call(1, get_diagnosis{}).value().has_application_outage());
  CAF_CHECK_EQUAL(seen_at(1).restart_reason, "stuck");
  CAF_CHECK_EQUAL(fault_of({}), "");
}

CAF_TEST(an exception loses only its own report) {
  make = []() -> application_report { throw std::runtime_error{"no counters"}; };
  CAF_CHECK(has(findings(finding_code::report_incomplete), "raft_parts::report has thrown: no counters"));
  make = []() -> application_report { throw 5; };
  CAF_CHECK(has(findings(finding_code::report_incomplete), "not a std::exception"));
  CAF_CHECK_EQUAL(fault_of({{stock()}}), "");
}

CAF_TEST(invalid parts are omitted and strings become single lines) {
  auto fault_with = [&](auto change) {
    auto table = stock();
    change(table);
    return fault_of({{table, stock("other")}});
  };
  CAF_CHECK(has(fault_with([](auto& x) { x.name = "1st"; }), "the table \"1st\""));
  CAF_CHECK(has(fault_with([](auto& x) { x.label = "node"; }), "no label may be"));
  CAF_CHECK(has(fault_with([](auto& x) { x.columns[0].name = "a b"; }), "letters, digits"));
  CAF_CHECK(
    has(fault_with([](auto& x) { x.columns[0].name = "level"; }), "kommander_app_stock_level is defined twice"));
  CAF_CHECK(seen_at(1).tables.size() == 1 && !has_metrics("app_stock") && has_metrics("app_other"));
  CAF_CHECK(has(fault_with([](auto& x) { x.name = "other"; }), "the same name"));
  CAF_CHECK(has(fault_with([](auto& x) { x.rows.push_back(x.rows[0]); }), "unique"));
  CAF_CHECK(has(fault_with([](auto& x) { x.rows[0].key = "\xff"; }), "UTF-8"));
  CAF_CHECK(has(fault_with([](auto& x) { x.rows[0].values.pop_back(); }), "each column"));
  CAF_CHECK(has(fault_with([](auto& x) { x.rows[0].values[0] = std::nan(""); }), "finite"));
  CAF_CHECK_EQUAL(fault_with([](auto& x) { x.rows[0].key = "K\xc3\xb6ln"; }), "");
  CAF_CHECK_EQUAL(fault_of({{}, {{"s", "a\nb\xff", "r"}}}), "a b\xef\xbf\xbd");
  CAF_CHECK_EQUAL(fault_of({{}, {{"s", std::string(5000, 'x'), "r"}}}).size(), 1024u);
  CAF_CHECK_EQUAL(fault_of({{}, {{"s", std::string(5000, '\xff'), "r"}}}).size(), 1023u);
}

CAF_TEST(a report above a limit loses only its surplus) {
  application_report large;
  for (auto i = 0; i < 9; ++i)
    large.tables.push_back(stock("t" + std::to_string(i)));
  CAF_CHECK(has(fault_of(large), "\"t8\": a report has at most 8 tables") && seen_at(1).tables.size() == 8);
  large.tables.resize(2);
  for (auto i = 0; i < 300; ++i)
    large.tables[1].rows.push_back({std::to_string(i), {1, 2}});
  CAF_CHECK(has(fault_of(large), "at most 256 rows") && seen_at(1).tables.at(1).rows.size() == 255);
  large.tables[0].columns.resize(17);
  CAF_CHECK(has(fault_of(large), "more than 16 columns"));
  large = {{}, std::vector<reported_problem>(100, {"s", "t", "r"})};
  CAF_CHECK(has(fault_of(large), "at most 32 problems") && seen_at(1).problems.size() == 33);
}

CAF_TEST(a node releases the report callback when it stops or crashes) {
  CAF_CHECK_EQUAL(token.use_count(), 2);
  nodes.stop(2);
  nodes.scheduler.settle();
  CAF_CHECK_EQUAL(token.use_count(), 1);
  CAF_REQUIRE(nodes.start(2));
  CAF_REQUIRE(nodes.call(2, get_status{}));
  nodes.crash(2);
  nodes.scheduler.settle();
  CAF_CHECK_EQUAL(token.use_count(), 1);
}

CAF_TEST_FIXTURE_SCOPE_END()

CAF_TEST(the status and the metrics have the random id of the cluster) {
  testing::cluster nodes{
    [](caf::actor_system& system, std::size_t) { return test::spawn_map<silent_rules>(system, {.detached = false}); },
    {.adjust = [](raft_config& x) { x.disk_number.reset(); }}}; // only a real bootstrap picks an id
  for (std::size_t number : {1, 2, 3})
    CAF_REQUIRE(nodes.start(number));
  nodes.scheduler.run_for(std::chrono::seconds{30});
  auto id = nodes.call(1, get_status{.node = raft_id{2}}).value().random_cluster_id;
  CAF_CHECK(!id.empty() && id == nodes.call(1, get_status{}).value().random_cluster_id);
  CAF_CHECK(has(nodes.call(2, get_metrics{}).value().text, "kommander_cluster_info{id=\"" + id + "\"} 1\n"));
}

CAF_TEST(metrics of different releases are summed by name) {
  std::vector<metric_table> sum;
  merge_metrics(sum, {{"t", "k", {{"a"}, {"b"}}, {{"y", {1, 2}}, {"z", {3, 4}}}}});
  merge_metrics(sum, {{"t", "k", {{"c"}, {"a"}}, {{"y", {10, 20}}, {"x", {30, 40}}}}, {"u", "k", {}}});
  CAF_REQUIRE(sum.size() == 2 && sum[0].columns.size() == 3 && sum[0].rows.size() == 3);
  CAF_CHECK((sum[0].rows[0].values == std::vector<double>{40, 0, 30}));
  CAF_CHECK((sum[0].rows[1].values == std::vector<double>{21, 2, 10}));
  CAF_CHECK((sum[0].rows[2].values == std::vector<double>{3, 4, 0}));
}
