/// The page in a real browser, and the reference of the metrics.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include <array>
#include <cstdlib>
#include <fstream>
#include <sstream>

#include "actors/node/metrics_text.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/unit/net/http/support.hpp"

using namespace http_test;

namespace {

/// Returns the reference with the table of metrics that the library yields.
std::string with_metrics(const std::string& reference) {
  std::string table = "| name | type | meaning |\n|---|---|---|\n";
  for (const auto& x : all_metrics())
    table += "| `" + std::string{x.name} + "` | " + std::string{x.type} + " | " + std::string{x.text} + " |\n";
  const std::string first = "<!-- metrics -->\n";
  auto begin = reference.find(first) + first.size();
  return reference.substr(0, begin) + table + reference.substr(reference.find("<!-- end of metrics -->"));
}

} // namespace

CAF_TEST(a browser shows the leader of a partition) {
  if (test::skipped(test::missing_program("chromium")))
    return;
  web_node node;
  CAF_REQUIRE(node.is_up());
  test::temporary_directory directory;
  auto shown = test::run_shell("timeout 100 chromium --headless --no-sandbox --disable-gpu --disable-dev-shm-usage "
                               "--user-data-dir='"
                               + directory.path() + "' --virtual-time-budget=8000 --dump-dom 'http://127.0.0.1:"
                               + std::to_string(node.port) + "/#partition=1' 2>/dev/null")
                 .output;
  CAF_CHECK(shown.find("<p id=\"leader\">Leader: <strong class=\"\">n1</strong></p>") != std::string::npos);
  CAF_CHECK(shown.find("n1 leads in term") != std::string::npos);
  CAF_CHECK(shown.find("All 2 partitions have a leader") != std::string::npos);
}

CAF_TEST(the reference has all metrics) {
  const std::string path = KOMMANDER_SOURCE_DIR "/include/reference/metrics.md";
  std::ostringstream text;
  text << std::ifstream{path}.rdbuf();
  auto updated = with_metrics(text.str());
  if (std::getenv("KOMMANDER_UPDATE") != nullptr)
    std::ofstream{path} << updated;
  else if (updated != text.str())
    CAF_ERROR("the reference has another table of metrics than actors/node/metrics_text.cpp; KOMMANDER_UPDATE=1 sh "
              "tests/run.sh http writes it");
  CAF_CHECK(!all_metrics().empty());
}
