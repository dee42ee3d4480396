// Prometheus alerting rules and dashboard queries.
#define CAF_SUITE alerts
#include <caf/test/unit_test.hpp>

#include <fstream>
#include <regex>
#include <sstream>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"

using namespace kommander::test;

namespace {

std::string project_file(const std::string& name) {
  std::ostringstream text;
  text << std::ifstream{KOMMANDER_SOURCE_DIR "/" + name}.rdbuf();
  return text.str();
}

std::vector<std::string> matches_in(const std::string& text, const char* pattern) {
  std::regex form{pattern};
  return {std::sregex_token_iterator{text.begin(), text.end(), form, 1}, std::sregex_token_iterator{}};
}

std::vector<std::string> dashboard_queries() {
  std::vector<std::string> result;
  auto dashboard = nlohmann::json::parse(project_file("examples/server/deploy/dashboard.json"));
  for (const auto& panel : dashboard["panels"])
    for (const auto& target : panel.value("targets", nlohmann::json::array())) // a row has none
      result.push_back(target["expr"].get<std::string>());
  return result;
}

bool lacks_promtool() {
  return skipped(missing_program("promtool"));
}

/// Returns the output on failure, otherwise an empty string.
std::string promtool(const std::string& arguments) {
  auto done = run_shell("promtool " + arguments);
  return done.status == 0 ? "" : "failed: " + done.output;
}

} // namespace

CAF_TEST(a cluster without nodes has a critical alert and two clusters stay apart) {
  if (!lacks_promtool())
    CAF_CHECK_EQUAL(promtool("test rules '" KOMMANDER_SOURCE_DIR "/tests/project/alerts/cases.yml'"), "");
}

CAF_TEST(the handbook has a remedy for each alert) {
  auto names = matches_in(project_file("examples/server/deploy/alerts.yml"), R"(alert: (\w+))");
  auto page = project_file("docs/operations/alerts.md");
  CAF_CHECK(names.size() > 10);
  for (const auto& name : names)
    CAF_CHECK_EQUAL(page.find("`" + name + "`") != std::string::npos ? "" : name, "");
}

CAF_TEST(each dashboard query selects one cluster) {
  for (const auto& query : dashboard_queries()) {
    auto selectors = matches_in(query, R"(\b((kommander_\w+|process_\w+|up)\b(\{[^}]*\})?))");
    CAF_CHECK(!selectors.empty());
    for (const auto& selector : selectors)
      CAF_CHECK_EQUAL(selector.find("cluster=\"$cluster\"") != std::string::npos ? "" : selector, "");
  }
}

CAF_TEST(Prometheus accepts each dashboard query) {
  if (lacks_promtool())
    return;
  nlohmann::json group{{"name", "dashboard"}};
  for (const auto& query : dashboard_queries())
    group["rules"].push_back({{"record", "query" + std::to_string(group["rules"].size())},
                              {"expr", std::regex_replace(query, std::regex{R"(\$__rate_interval)"}, "1m")}});
  CAF_CHECK(group["rules"].size() > 20);
  temporary_directory directory;
  std::ofstream{directory / "rules.yml"} << R"({"groups": [)" << group << "]}";
  CAF_CHECK_EQUAL(promtool("check rules '" + directory.path() + "/rules.yml'"), "");
}

CAF_TEST(the reference has each metric of the dashboard) {
  auto page = project_file("docs/reference/metrics.md");
  for (const auto& query : dashboard_queries())
    for (const auto& name :
         matches_in(query, R"((?:kommander_app_durable_|kommander_app_transaction_)?(\w+?)(?:_bucket)?\{)"))
      CAF_CHECK_EQUAL(name == "up" || page.find("`" + name + "`") != std::string::npos ? "" : name, "");
}
