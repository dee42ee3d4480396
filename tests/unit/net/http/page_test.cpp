/// The files of the console, and the reference of the metrics.
#define CAF_SUITE http
#include <caf/test/unit_test.hpp>

#include <array>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "actors/node/metrics_text.hpp"
#include "tests/support/text.hpp"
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

CAF_TEST(the node serves each file of the console unchanged and no other one) {
  web_node node;
  CAF_REQUIRE(node.is_up());
  httplib::Client client{"127.0.0.1", node.port};
  const std::filesystem::path directory = KOMMANDER_SOURCE_DIR "/net/http/console";
  for (const auto& file : std::filesystem::recursive_directory_iterator{directory}) {
    if (!file.is_regular_file() || file.path().extension() == ".md")
      continue;
    auto name = file.path().lexically_relative(directory).string();
    auto response = client.Get("/console/" + name);
    CAF_REQUIRE(static_cast<bool>(response));
    CAF_CHECK_EQUAL(response->body == test::read_file(file.path()) ? "" : name,
                    ""); // net/CMakeLists.txt lists the files
    CAF_CHECK(response->get_header_value("Content-Security-Policy").starts_with("default-src 'none';"));
  }
  for (const auto* path : {"/console/missing.js", "/console/uplot", "/console/..%2Fport.cpp"})
    CAF_CHECK_EQUAL(get(client, path).status, 404);
}

CAF_TEST(the reference has all metrics) {
  const std::string path = KOMMANDER_SOURCE_DIR "/docs/reference/metrics.md";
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
