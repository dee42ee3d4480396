/// Follows each chapter of docs/guide as a reader does: its code is that of its files, and its commands print what it shows.
#define CAF_SUITE guide
#include <caf/test/unit_test.hpp>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

#include "tests/support/console_page.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/skip.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

namespace {

namespace fs = std::filesystem;
using namespace kommander::test;

const std::string guide = KOMMANDER_SOURCE_DIR "/examples/guide/";
const std::string pages = KOMMANDER_SOURCE_DIR "/docs/guide/";

/// The build has compiled the programs of the guide, so this `cmake` links each copied source to its program. The suite `install`
/// runs the real one on the chapters' CMakeLists.txt.
constexpr const char* prelude = R"sh(
export KOMMANDER_CONFIG=/dev/null no_proxy='*' LC_ALL=C
trap 'kill -s KILL $(jobs -p) 2>/dev/null' EXIT
cmake() {
  mkdir -p build
  for copy in *.cpp; do
    for source in "$GUIDE"/*.cpp "$GUIDE"/../durable/*.cpp; do
      if cmp -s $copy "$source"; then ln -sf "$PROGRAMS/$(basename "$source" .cpp)" build/${copy%.cpp}; fi
    done
  done
}
)sh";

/// Gives the nodes an address of this process, on which the ports of the pages are free.
std::string at_own_address(std::string text) {
  const std::string usual = "127.0.0.1";
  for (auto at = text.find(usual); at != std::string::npos; at = text.find(usual, at + 1))
    text.replace(at, usual.size(), own_address());
  return text;
}

std::string without_indentation(const std::string& text) {
  std::istringstream in{text};
  std::string all = "\n";
  for (std::string line; std::getline(in >> std::ws, line);)
    all += line + '\n';
  return all;
}

void check_code(const std::string& chapter) {
  auto page = read_file(pages + chapter + ".md");
  auto files = fs::exists(guide + chapter + ".cpp") ? read_file(guide + chapter + ".cpp") : "";
  for (const auto* name :
       {"tickets.hpp", "nodes.sh", "../durable/order.hpp", "../durable/cart.hpp", "../durable/trip.hpp",
        "../durable/shop.cpp", "blog.hpp", "13_search.cpp", "13_search_test.cpp"})
    files += read_file(guide + name);
  files = without_indentation(files);
  auto blocks = blocks_in(page, "cpp");
  CAF_CHECK(!blocks.empty());
  std::ranges::copy(blocks_in(page, "sh nodes.sh"), std::back_inserter(blocks));
  for (const auto& block : blocks)
    if (!contains(files, without_indentation(block)))
      CAF_ERROR("the files of " << chapter << " lack this block of its page:\n" << block);
}

/// Runs the commands in one shell, until one fails. Command `i` writes its standard output into the file `dir/i`.
shell_result run_commands(const std::vector<shown_command>& commands, const temporary_directory& dir) {
  fs::create_directory(dir / "project");
  fs::copy(guide, dir / "guide");
  fs::copy(guide + "../durable", dir / "durable");
  std::ofstream{dir / "guide/nodes.sh"} << at_own_address(read_file(guide + "nodes.sh"));
  std::ofstream script{dir / "script"};
  script << "cd '" << dir / "project"
         << "'; GUIDE=../guide PROGRAMS='" PROGRAMS "'; PATH=$PROGRAMS:$PATH" << prelude;
  for (std::size_t i = 0; i < commands.size(); ++i)
    script << "{ " << at_own_address(commands[i].command) << "\n} >../" << i << " || exit\n";
  script << "[ ! -e trial ] && [ -z \"$(jobs -rp)\" ] # the next chapter needs the directory and the ports\n"
         << std::flush;
  return run_shell("timeout 240 bash '" + dir / "script" + "' </dev/null");
}

void follow(const std::string& chapter) {
  check_code(chapter);
  if (skipped(missing_program("curl")))
    return;
  temporary_directory dir;
  auto commands = commands_in(pages + chapter + ".md");
  CAF_REQUIRE(!commands.empty());
  auto session = run_commands(commands, dir);
  CAF_MESSAGE(session.output);
  for (std::size_t i = 0; i < commands.size() && fs::exists(dir / std::to_string(i)); ++i) {
    auto printed = read_file(dir / std::to_string(i));
    CAF_MESSAGE("$ " << commands[i].command << "\n" << printed);
    if (!fits(at_own_address(commands[i].output), printed))
      CAF_ERROR(commands[i].command << " has printed\n" << printed << "but its page shows\n" << commands[i].output);
  }
  if (session.status != 0)
    CAF_MESSAGE(run_shell("tail -n 30 '" + dir.path() + "'/project/trial/*.log").output);
  CAF_CHECK_EQUAL(session.status, 0);
}

} // namespace

CAF_TEST(one node keeps its sales) {
  follow("1_one_node");
}

CAF_TEST(three nodes keep their sales through two kills) {
  follow("2_three_nodes");
}

CAF_TEST(a concert sells each seat once) {
  follow("3_durable_actors");
}

CAF_TEST(a sale has a timer and messages and a mail) {
  follow("4_timers_and_messages");
}

CAF_TEST(the tests of the shop pass) {
  follow("5_testing");
}

CAF_TEST(the state machines of three nodes agree on one buyer) {
  follow("6_state_machine");
}

CAF_TEST(a client loses no cent through splits and a join) {
  follow("7_partitions");
}

CAF_TEST(a second release reads the wallets of the first) {
  follow("8_second_release");
}

CAF_TEST(a secure cluster serves through a kill and a rolling restart) {
  follow("9_production");
}

CAF_TEST(the caller of a payment learns that the account is closed) {
  follow("10_workflows");
}

CAF_TEST(an order is delivered or cancelled or refunded) {
  follow("11_external_services");
}

CAF_TEST(a chat reaches its listeners) {
  follow("12_live_data");
}

CAF_TEST(a blog serves its feed to another origin) {
  follow("13_search");
  check_code("web_server");
}

CAF_TEST(a transfer is atomic and an address has one owner) {
  follow("14_transactions");
}

CAF_TEST(the service exits with status 1 if its node cannot start) {
  auto start = run_shell("'" PROGRAMS "/9_production' --kommander.data-dir=/proc/no/such/place; echo status $?");
  CAF_CHECK(start.says("/proc/no/such/place"));
  CAF_CHECK(start.says("status 1\n"));
}
