/// The manual builds as a self-contained site, and the build fails on each kind of broken page.
#define CAF_SUITE manual
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>

#include <nlohmann/json.hpp>

#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

using namespace kommander::test;

namespace {

namespace fs = std::filesystem;

shell_result build_site(const std::string& config, const std::string& site) {
  auto result = run_shell("PYTHONDONTWRITEBYTECODE=1 mkdocs build -f '" + config + "' -d '" + site + "'");
  CAF_MESSAGE(result.output);
  return result;
}

/// A project with the real configuration, two pages and a source file.
struct small_project {
  temporary_directory root;

  small_project() {
    for (const auto* name : {"docs", ".github", "wal"})
      fs::create_directory(root / name);
    fs::copy(KOMMANDER_SOURCE_DIR "/docs/site", root / "docs/site", fs::copy_options::recursive);
    std::ofstream{root / "docs/site/small.yml"} << "INHERIT: mkdocs.yml\nnav: [README.md, .github/SECURITY.md]\n";
    std::ofstream{root / ".github/SECURITY.md"} << "# Security\n## `a_b` & 1.x\n## Twice\n## Twice\n";
    std::ofstream{root / "wal/a.cpp"} << "int in_the_source;\n";
  }

  shell_result build(const std::string& front_page) {
    std::ofstream{root / "README.md"} << "# Front\n\n" << front_page << "\n";
    return build_site(root / "docs/site/small.yml", root / "site");
  }

  bool fails_with(const std::string& front_page, const std::string& error) {
    auto result = build(front_page);
    return result.status != 0 && result.says(error);
  }
};

bool lacks_mkdocs() {
  return skipped(missing_program("mkdocs"));
}

} // namespace

CAF_TEST(the manual builds with a search index and loads nothing from other hosts) {
  if (lacks_mkdocs())
    return;
  temporary_directory site;
  CAF_REQUIRE_EQUAL(build_site(KOMMANDER_SOURCE_DIR "/docs/site/mkdocs.yml", site.path()).status, 0);
  auto sections = nlohmann::json::parse(read_file(site / "search/search_index.json")).at("docs");
  CAF_CHECK(std::any_of(sections.begin(), sections.end(), [](const nlohmann::json& section) {
    return section.at("location") == "docs/concepts/deduplication.html#idempotency-keys"
           && contains(section.at("text").get<std::string>(), "retry");
  }));
  const std::string external = R"('<(script|link|img) [^>]*"(https?:)?//')";
  CAF_CHECK_EQUAL(run_shell("grep -rlE --include='*.html' " + external + " '" + site.path() + "'").output, "");
}

CAF_TEST(links lead to sources and directories and to the anchors of GitHub) {
  if (lacks_mkdocs())
    return;
  small_project project;
  const std::string page = ".github/SECURITY.md";
  auto built = project.build("[1](" + page + "#a_b--1x) [2](" + page + "#twice-1) [3](wal/a.cpp) [4](wal/)");
  CAF_REQUIRE_EQUAL(built.status, 0);
  auto front = read_file(project.root / "site/index.html");
  for (std::string link : {"_github/SECURITY.html#twice-1", "source/wal/a.cpp.html", "source/wal.html"})
    CAF_CHECK(contains(front, "href=\"" + link + "\""));
  CAF_CHECK(contains(read_file(project.root / "site/_github/SECURITY.html"), "id=\"twice-1\""));
  CAF_CHECK(contains(read_file(project.root / "site/source/wal/a.cpp.html"), "in_the_source"));
  CAF_CHECK(contains(read_file(project.root / "site/source/wal.html"), "href=\"wal/a.cpp.html\""));
}

CAF_TEST(a broken link or anchor or image fails the build) {
  if (lacks_mkdocs())
    return;
  small_project project;
  CAF_CHECK(project.fails_with("[a](wal/README.md)", "wal/README.md, which is not in the project"));
  CAF_CHECK(project.fails_with("[a](#back)", "#back, which is not a heading"));
  CAF_CHECK(project.fails_with("![a](wal/a.svg)", "wal/a.svg, which is not in the project"));
  CAF_CHECK(project.fails_with("```mermaid\nflowchart\n```", "needs an external script"));
}

CAF_TEST(a page that the navigation omits fails the build) {
  if (lacks_mkdocs())
    return;
  small_project project;
  std::ofstream{project.root / "wal/README.md"} << "# WAL\n";
  CAF_CHECK(project.fails_with("[a](wal/)", "wal/README.md is not in the navigation"));
}
