/// The commands in the store's pages print what the pages show.
#define CAF_SUITE kv_pages

#include <caf/test/unit_test.hpp>

#include "tests/process/kv/shell.hpp"
#include "tests/support/console_page.hpp"
#include "tests/support/credentials.hpp"
#include "tests/support/shell.hpp"

using namespace process_test;

namespace {

void run_page(const cluster& servers, std::size_t node, const std::string& page) {
  auto commands = kommander::test::commands_in(KOMMANDER_SOURCE_DIR "/" + page);
  CAF_CHECK(commands.size() > 5);
  for (auto& [command, shown, is_endless] : commands) {
    if (command.starts_with("NODE="))
      command = "NODE=http://" + to_string(servers.http_address(node));
    auto text = "set -a; touch variables; . ./variables\n"
                + (is_endless ? "exec " + command : command + "\nexport -p > variables");
    script running{servers, text, node};
    auto is_as_shown = [&running, wanted = shown] { return kommander::test::fits(wanted, running.output()); };
    if (!(is_endless ? eventually(is_as_shown) : running.status() == 0 && is_as_shown()))
      CAF_ERROR(command << " prints " << running.output() << " instead of " << shown);
  }
}

} // namespace

CAF_TEST(the commands of the pages work after the leader has failed) {
  if (skipped(kommander::test::missing_program("curl") + kommander::test::missing_program("jq")))
    return;
  with_cluster(store_servers(3, 1), [](cluster& servers, client& user) {
    auto leader = user.leader_of(1, 0).node;
    auto asked = other_than(leader, leader);
    await_client_ports(user, asked);
    await_http_ports(servers);
    servers.kill(leader);
    run_page(servers, asked, "docs/reference/kv-http.md");
    run_page(servers, asked, "docs/operations/kommanderctl.md");
  });
}

CAF_TEST(the commands of the page on prefixes work after the leader has failed) {
  if (skipped(kommander::test::missing_program("curl")))
    return;
  temporary_directory directory;
  const std::string token = "shop-0123456789abcdef";
  auto lines = "* write\n" + kommander::test::credential_line("shop", "write", token, "prefix=shop/ prefix=carts/");
  auto options = store_servers(3, 1);
  options.arguments = {"--credentials-file", kommander::test::write_credentials(directory / "credentials", lines)};
  with_cluster(options, [&](cluster& servers, client& user) {
    auto leader = user.leader_of(1, 0).node;
    auto asked = other_than(leader, leader);
    await_client_ports(user, asked);
    await_http_ports(servers);
    run_script(servers, "umask 077; echo " + token + " > shop.token; kommanderctl put users/ann Ann");
    servers.kill(leader);
    run_page(servers, asked, "docs/reference/kv.md");
  });
}

CAF_TEST(the five lines of the README put and get and watch without any option) {
  network net{1}; // so the default ports are free
  if (skipped("network namespaces", net.problem()) || skipped(kommander::test::missing_program("curl")))
    return;
  temporary_directory scratch;
  for (const auto* name : {"kommander-server", "kommanderctl"})
    std::filesystem::create_symlink(std::filesystem::absolute(ctl_path()).replace_filename(name), scratch / name);
  auto page = read_file(KOMMANDER_SOURCE_DIR "/docs/reference/kv.md");
  std::istringstream lines{page.substr(page.find("```sh store"))};
  std::vector<child> running;
  auto output = [&](std::size_t line) { return read_file(scratch / std::to_string(line)); };
  std::string line;
  for (std::getline(lines, line); std::getline(lines, line) && line != "```";) {
    auto number = running.size();
    auto command = "cd '" + scratch / "" + "'; exec " + line.substr(0, line.find(" &"));
    running.emplace_back(child_options{{"/bin/sh", "-c", command}, scratch / std::to_string(number)});
    if (contains(line, " &")) // the first output replaces the sleep
      CAF_REQUIRE(eventually([&] { return contains(output(number), number == 0 ? "is up" : "Watching"); }));
    else
      CAF_REQUIRE(running.back().await_end(timeout) == ending{});
  }
  CAF_REQUIRE_EQUAL(running.size(), 5u);
  CAF_CHECK_EQUAL(output(4), "Bob");
  CAF_CHECK(eventually([&] { return output(1).ends_with("put\tusers/ann\tAnn\nput\tusers/bob\tBob\n"); }));
}
