/// Command line of kommanderctl: wrong usage, the help, and the completion. No server runs.
#define CAF_SUITE ctl

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>
#include <filesystem>
#include <fstream>

#include "examples/ctl/comparison.hpp"
#include "tests/process/harness/program.hpp"

using namespace process_test;

namespace {

finished_program run(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), ctl_path());
  auto result = run_program(temporary_directory{}, arguments);
  CAF_MESSAGE(result.output);
  return result;
}

} // namespace

CAF_TEST(wrong usage of each command is refused and the help is named) {
  const std::vector<std::vector<std::string>> wrong{{},
                                                    {"stats"},
                                                    {"status", "1"},
                                                    {"members", "n1"},
                                                    {"partitions", "one"},
                                                    {"top", "--interval", "0"},
                                                    {"settings", "n1", "n2"},
                                                    {"metrics", "n1", "n2"},
                                                    {"events", "n1", "n2"},
                                                    {"log"},
                                                    {"actor"},
                                                    {"actor", "status"},
                                                    {"actor", "list"},
                                                    {"actor", "list", "a", "--count", "-1"},
                                                    {"actor", "show", "a", ""},
                                                    {"actor", "problems", "--kind", "x"},
                                                    {"actor", "retry"},
                                                    {"drain"},
                                                    {"maintenance", "n1"},
                                                    {"maintenance", "maybe", "n1"},
                                                    {"transfer"},
                                                    {"transfer", "-1"},
                                                    {"remove-member"},
                                                    {"reseed", "n1"},
                                                    {"create", "--keys", "1"},
                                                    {"split"},
                                                    {"split", "1", "--at", "0"},
                                                    {"merge", "1"},
                                                    {"remove"},
                                                    {"replication"},
                                                    {"cancel"},
                                                    {"propose", "1", "Said"},
                                                    {"propose", "any", "Said", "hello"},
                                                    {"query", "1"},
                                                    {"query", "1", "x", "--policy", "all"},
                                                    {"inspect"},
                                                    {"recover", "n1", "--data-dir", "x"},
                                                    {"recover", "--data-dir", "x", "--reason", "y"},
                                                    {"copy-log"},
                                                    {"copy-log", "--data-dir", "x", "--to-adapter", "z"}};
  for (const auto& arguments : wrong) {
    auto result = run(arguments);
    CAF_CHECK(result.end == (ending{2, 0}));
    CAF_CHECK(result.says("--help"));
  }
  CAF_CHECK(run({"status", "--node", "somewhere"}).says("somewhere"));
  CAF_CHECK(run({"inspect", "--data-dir", "x", "--members", "n1"}).says("name@host:port"));
}

CAF_TEST(the order of an export alone makes no replicas different) {
  using ctl::likeness;
  auto verdict = [](const std::string& libraries, const std::string& exports, const std::string& records) {
    std::vector<ctl::state_digests> all;
    for (std::size_t i = 0; i < libraries.size(); ++i)
      all.push_back({"n" + std::to_string(i + 1), {libraries[i]}, {exports[i]}, {records[i]}});
    return ctl::judge(all);
  };
  const std::vector<std::string> second{"n2"};
  CAF_CHECK(verdict("lll", "aaa", "000").found == likeness::same);
  CAF_CHECK(verdict("lll", "abc", "777").found == likeness::same);
  CAF_CHECK(verdict("lll", "aba", "000").found == likeness::unknown);
  for (const auto& each : {verdict("lll", "abc", "787"), verdict("lll", "abc", "707"), verdict("lml", "aaa", "000")}) {
    CAF_CHECK(each.found == likeness::different);
    CAF_CHECK(each.minority() == second);
  }
  const std::vector<std::string> commands{"kommanderctl transfer 7 n1", "kommanderctl reseed n4 7",
                                          "kommanderctl reseed n5 7"};
  CAF_CHECK(verdict("lllll", "abcde", "11123").remedies("7", "n5") == commands);
  CAF_CHECK(std::ranges::equal(verdict("lllll", "abcde", "11123").remedies("7", "n2"), std::span{commands}.subspan(1)));
  CAF_CHECK(verdict("lll", "abc", "789").minority().empty());
  CAF_CHECK(verdict("ll", "ab", "78").minority().empty());
}

CAF_TEST(commands for a stopped node create no log at a mistyped path) {
  temporary_directory folder;
  std::filesystem::create_directories(folder / "n1/log");
  std::ofstream{folder / "n1/notes"} << "another file";
  for (const auto& path : {folder / "typo", folder / "n1"})
    for (auto arguments :
         {std::vector<std::string>{"inspect"}, {"copy-log"}, {"recover", "n1", "--reason", "test", "--yes"}}) {
      arguments.push_back("--data-dir=" + path);
      auto result = run(arguments);
      CAF_CHECK(result.end == (ending{1, 0}) && result.says("no log in '" + path));
    }
  CAF_CHECK_EQUAL(std::distance(std::filesystem::recursive_directory_iterator{folder / ""}, {}), 3);
}

CAF_TEST(wrong values in the variables for TLS are refused) {
  auto with = [](const std::string& variable) {
    return run_program(temporary_directory{}, {"/usr/bin/env", variable, ctl_path(), "status"});
  };
  auto tls = with("KOMMANDER_REQUIRE_TLS=flase");
  CAF_CHECK(tls.end == (ending{2, 0}) && tls.says("flase not in {true,false}"));
  auto pin = with("KOMMANDER_PINNED_CERTIFICATE=zz");
  CAF_CHECK(pin.end == (ending{2, 0}) && pin.says("\"zz\" is no SHA-256"));
}

CAF_TEST(the help groups the commands and has examples) {
  auto help = run({"--help"});
  CAF_CHECK(help.end == ending{});
  for (const auto* part : {"See the cluster:", "Change partitions:", "Connection:", "Examples:", "Exit status:"})
    CAF_CHECK(help.says(part));
  CAF_CHECK(run({"split", "--help"}).says("--into"));
}

CAF_TEST(without a node the program names the address and the option) {
  auto result = run({"status", "--node", own_address() + ":7000"});
  CAF_CHECK(result.end == (ending{4, 0}));
  CAF_CHECK(result.says(own_address() + ":7000: no process accepts the connection"));
  CAF_CHECK(result.says("--node host:port"));
}

CAF_TEST(bash completes commands and options) {
  auto completed = [](const std::string& words) {
    auto script = R"(source <("$0" completion); COMP_WORDS=()" + words + R"(); COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
_kommanderctl; echo "${COMPREPLY[*]}")";
    return run_program(temporary_directory{}, {"/bin/bash", "-c", script, ctl_path()}).output;
  };
  CAF_CHECK_EQUAL(completed("kommanderctl sta"), "status\n");
  CAF_CHECK_EQUAL(completed("kommanderctl split 1 --int"), "--into\n");
  CAF_CHECK_EQUAL(completed("kommanderctl actor pro"), "problems\n");
}
