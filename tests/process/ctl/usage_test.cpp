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

CAF_TEST(wrong usage of each command is rejected and the help is named) {
  const std::vector<std::vector<std::string>> wrong{{},
                                                    {"stats"},
                                                    {"status", "1"},
                                                    {"member", "list", "n1"},
                                                    {"partition", "list", "one"},
                                                    {"top", "--interval", "0"},
                                                    {"settings", "n1", "n2"},
                                                    {"metrics", "n1", "n2"},
                                                    {"events", "n1", "n2"},
                                                    {"log"},
                                                    {"log", "show"},
                                                    {"member"},
                                                    {"status", "--timeout", "5"},
                                                    {"status", "--timeout", "2d"},
                                                    {"partition", "list", "0x1"},
                                                    {"actor"},
                                                    {"actor", "status"},
                                                    {"actor", "list"},
                                                    {"actor", "list", "a", "--count", "-1"},
                                                    {"actor", "show", "a", ""},
                                                    {"actor", "problems", "--kind", "x"},
                                                    {"actor", "retry"},
                                                    {"member", "drain"},
                                                    {"member", "maintenance", "n1"},
                                                    {"member", "maintenance", "maybe", "n1"},
                                                    {"partition", "transfer"},
                                                    {"partition", "transfer", "-1"},
                                                    {"member", "remove"},
                                                    {"partition", "reseed", "n1"},
                                                    {"partition", "create", "--keys", "1"},
                                                    {"partition", "split"},
                                                    {"partition", "split", "1", "--at", "0"},
                                                    {"partition", "merge", "1"},
                                                    {"partition", "remove"},
                                                    {"partition", "replication"},
                                                    {"partition", "cancel"},
                                                    {"log", "propose", "1", "Said"},
                                                    {"log", "propose", "any", "Said", "hello"},
                                                    {"log", "query", "1"},
                                                    {"log", "query", "1", "x", "--policy", "all"},
                                                    {"disk", "inspect"},
                                                    {"disk", "recover", "n1", "--data-dir", "x"},
                                                    {"disk", "recover", "--data-dir", "x", "--reason", "y"},
                                                    {"disk", "copy"},
                                                    {"disk", "copy", "--data-dir", "x", "--to-adapter", "z"}};
  for (const auto& arguments : wrong) {
    auto result = run(arguments);
    CAF_CHECK(result.end == (ending{2, 0}));
    CAF_CHECK(result.says("--help"));
  }
  CAF_CHECK(run({"status", "--node", "somewhere"}).says("somewhere"));
  CAF_CHECK(run({"disk", "inspect", "--data-dir", "x", "--members", "n1"}).says("name@host:port"));
}

CAF_TEST(a mistyped or misplaced word gets the command that was meant) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases{
    {{"remove", "n3"}, "member remove n3\n          or: kommanderctl credential remove n3\nSee"},
    {{"remove", "3"}, "member remove 3\n          or: kommanderctl partition remove 3\n"},
    {{"--node", "a:1", "remove-member", "n3", "-y"}, "--node a:1 member remove n3 -y\n"},
    {{"partition", "remove", "n3"}, "member remove n3\n"},
    {{"stauts"}, "status\n"},
    {{"splt", "1"}, "partition split 1\n"},
    {{"partition", "splt", "1"}, "partition split 1\n"},
    {{"membr", "list"}, "member list\n"},
    {{"member", "delete", "n3"}, "member remove n3\n"},
    {{"partitions", "2"}, "partition list 2\n"},
    {{"log", "1"}, "log show 1\n"},
    {{"backup", "my directory"}, "backup create 'my directory'\n"},
    {{"check", "directory"}, "backup check directory\n"},
    {{"status", "--jsno"}, "status --json\n"},
    {{"partition", "split", "1", "--int=2"}, "partition split 1 --into=2\n"},
    {{"events", "--http-token-file", "f"}, "events --token-file f\n"}};
  for (const auto& [arguments, meant] : cases) {
    auto result = run(arguments);
    CAF_CHECK(result.end == (ending{2, 0}) && result.says("Did you mean: kommanderctl " + meant));
  }
}

CAF_TEST(a wrong argument is named with its rule) {
  CAF_CHECK((run({"partition", "remove", "n3"}).says("\"n3\" is no partition")));
  CAF_CHECK((run({"get", "k", "a", "--yes", "b", "c"}).says("too many arguments: a b c\n")));
  CAF_CHECK((run({"list", "--prefix", "a/"}).says("Give PREFIX as an argument")));
  CAF_CHECK((run({"get", "--prefix", "a/"}).says("kommanderctl list PREFIX")));
  CAF_CHECK((run({"put", "k", "v", "--ttl", "15"}).says("15 needs a unit, for example 15s")));
  CAF_CHECK((run({"top", "--interval", "2h"}).says("2h is not between 100ms and 1h")));
  CAF_CHECK((run({"status", "--node"}).says("--node needs a value: HOST:PORT")));
  CAF_CHECK((run({"member"}).says("The commands are: list, ")));
  CAF_CHECK((run({"status", "--\x1b[2J\n"}).says("--\\x1b[2J\\x0a\n")));
}

CAF_TEST(export order alone does not make replicas differ) {
  using ctl::digest_match;
  auto verdict = [](const std::string& libraries, const std::string& exports, const std::string& records) {
    std::vector<ctl::state_digests> all;
    for (std::size_t i = 0; i < libraries.size(); ++i)
      all.push_back({"n" + std::to_string(i + 1), {libraries[i]}, {exports[i]}, {records[i]}});
    return ctl::compare_digests(all);
  };
  const std::vector<std::string> second{"n2"};
  CAF_CHECK(verdict("lll", "aaa", "000").match == digest_match::same);
  CAF_CHECK(verdict("lll", "abc", "777").match == digest_match::same);
  CAF_CHECK(verdict("lll", "aba", "000").match == digest_match::unknown);
  for (const auto& each : {verdict("lll", "abc", "787"), verdict("lll", "abc", "707"), verdict("lml", "aaa", "000")}) {
    CAF_CHECK(each.match == digest_match::different);
    CAF_CHECK(each.minority() == second);
  }
  const std::vector<std::string> commands{"kommanderctl partition transfer 7 n1", "kommanderctl partition reseed n4 7",
                                          "kommanderctl partition reseed n5 7"};
  CAF_CHECK(verdict("lllll", "abcde", "11123").remedies("7", "n5") == commands);
  CAF_CHECK(std::ranges::equal(verdict("lllll", "abcde", "11123").remedies("7", "n2"), std::span{commands}.subspan(1)));
  CAF_CHECK(verdict("lll", "abc", "789").minority().empty());
  CAF_CHECK(verdict("ll", "ab", "78").minority().empty());
}

CAF_TEST(check advises no reseed of a replica that may be the only intact one) {
  auto advises = [](std::uint64_t common, std::uint64_t other, std::size_t missing) {
    auto verdict = ctl::compare_digests(
      {{"n1", "l", "a", "1", common}, {"n2", "l", "b", "2", other}, {"n3", "l", "a", "1", common}}, missing);
    CAF_CHECK(verdict.remedies("1", "n1").empty() != verdict.caveat.empty());
    return verdict.caveat.empty();
  };
  CAF_CHECK(advises(100, 100, 0) && advises(100, 70, 0));
  CAF_CHECK(!advises(70, 100, 0));
  CAF_CHECK(!advises(100, 100, 2));
}

CAF_TEST(commands for a stopped node create no log at a mistyped path) {
  temporary_directory directory;
  std::filesystem::create_directories(directory / "n1/log");
  std::ofstream{directory / "n1/notes"} << "another file";
  for (const auto& path : {directory / "typo", directory / "n1"})
    for (auto arguments : {std::vector<std::string>{"disk", "inspect"},
                           {"disk", "copy"},
                           {"disk", "recover", "n1", "--reason", "test", "--yes"}}) {
      arguments.push_back("--data-dir=" + path);
      auto result = run(arguments);
      CAF_CHECK(result.end == (ending{1, 0}) && result.says("no log in '" + path));
    }
  CAF_CHECK_EQUAL(std::distance(std::filesystem::recursive_directory_iterator{directory / ""}, {}), 3);
}

CAF_TEST(wrong values in the variables for TLS are rejected) {
  auto with = [](const std::string& variable) {
    return run_program(temporary_directory{}, {"/usr/bin/env", variable, ctl_path(), "status"});
  };
  auto tls = with("KOMMANDER_REQUIRE_TLS=flase");
  CAF_CHECK(tls.end == (ending{2, 0}) && tls.says("flase not in {true,false}"));
  auto pin = with("KOMMANDER_PINNED_CERTIFICATE=zz");
  CAF_CHECK(pin.end == (ending{2, 0}) && pin.says("\"zz\" is not a SHA-256 digest"));
}

CAF_TEST(the help groups the commands and has examples) {
  auto help = run({"--help"});
  CAF_CHECK(help.end == ending{});
  for (const auto* part : {"See the cluster:", "Work with an object:", "Connection:", "Examples:", "Exit status:"})
    CAF_CHECK(help.says(part));
  CAF_CHECK(run({"partition", "split", "--help"}).says("--into"));
}

CAF_TEST(without a node the program names the address and the option) {
  auto result = run({"status", "--node", own_address() + ":7000"});
  CAF_CHECK(result.end == (ending{4, 0}));
  CAF_CHECK(result.says(own_address() + ":7000: no process is accepting the connection"));
  CAF_CHECK(result.says("--node host:port"));
  CAF_CHECK(!result.says("--certificate") && !result.says("HTTP"));
}

CAF_TEST(bash completes commands and options) {
  auto completed = [](const std::string& words) {
    auto script = R"(source <("$0" completion); COMP_WORDS=()" + words + R"(); COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
_kommanderctl; echo "${COMPREPLY[*]}")";
    return run_program(temporary_directory{}, {"/bin/bash", "-c", script, ctl_path()}).output;
  };
  CAF_CHECK_EQUAL(completed("kommanderctl sta"), "status\n");
  CAF_CHECK_EQUAL(completed("kommanderctl partition split 1 --int"), "--into\n");
  CAF_CHECK_EQUAL(completed("kommanderctl --json member ma"), "maintenance\n");
  CAF_CHECK_EQUAL(completed("kommanderctl partition list --js"), "--json\n");
  CAF_CHECK_EQUAL(completed("kommanderctl partition"), "partition\n");
  CAF_CHECK_EQUAL(completed("kommanderctl actor pro"), "problems\n");
}

CAF_TEST(a comparison waits for further entries only while the log keeps growing) {
  ::ctl::comparison_target target;
  auto index_for = [&](std::uint64_t commit) {
    target.advance(commit, {});
    return target.index();
  };
  CAF_CHECK_EQUAL(index_for(11), 11U);
  CAF_CHECK_EQUAL(index_for(13), 13U); // after an election in an idle partition
  CAF_CHECK_EQUAL(index_for(18), 28U);
  CAF_CHECK_EQUAL(index_for(20), 20U);
}
