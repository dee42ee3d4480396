/// The kommanderctl configuration file, the permission that each command needs, and untrusted strings.
#define CAF_SUITE ctl

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/kv/shell.hpp"
#include "tests/support/credentials.hpp"

#include <fstream>

using namespace process_test;

namespace {

/// Runs `status` with the home directory `home`, these variables and these options.
finished_program status_at(const temporary_directory& home, const std::string& variables,
                           const std::string& options = {}) {
  auto output = home / "output";
  std::filesystem::remove(output);
  auto text = "unset KOMMANDER_CONFIG KOMMANDER_NODES; HOME=\"$1\" " + variables + " exec \"$0\" status " + options;
  child process{
    {.arguments = {"/bin/bash", "-c", text, ctl_path(), home / ""}, .output = output, .without_privilege = true}};
  auto end = process.await_end(timeout);
  CAF_MESSAGE(read_file(output));
  return {end, read_file(output)};
}

std::string own_config(const temporary_directory& home, const std::string& content) {
  std::filesystem::create_directories(home / ".config/kommander");
  auto path = home / ".config/kommander/kommanderctl.conf";
  std::ofstream{path} << content;
  return path;
}

using kommander::test::token_of;

} // namespace

CAF_TEST(an option overrides a variable and a variable overrides the configuration file) {
  temporary_directory home;
  auto at = [](int port) { return own_address() + ":" + std::to_string(port); };
  own_config(home, "# comment\nnode = " + at(7001) + "," + at(7002) + "\ntimeout = 5s\n");
  auto plain = status_at(home, "");
  CAF_CHECK(plain.says(at(7001)) && plain.says(at(7002)) && plain.says("kommanderctl.conf. To ignore them"));
  auto variable = status_at(home, "KOMMANDER_NODES=" + at(7003));
  CAF_CHECK(variable.says(at(7003)) && !variable.says(at(7001)));
  auto option = status_at(home, "KOMMANDER_NODES=" + at(7003), "--node " + at(7004));
  CAF_CHECK(option.says(at(7004)) && !option.says(at(7003)));
  std::ofstream{home / "a.conf"} << "node = " << at(7005) << '\n';
  std::ofstream{home / "b.conf"} << "node = " << at(7006) << '\n';
  CAF_CHECK(status_at(home, "KOMMANDER_CONFIG=" + home / "a.conf").says(at(7005)));
  CAF_CHECK(status_at(home, "KOMMANDER_CONFIG=" + home / "a.conf", "--config " + home / "b.conf").says(at(7006)));
}

CAF_TEST(a wrong or unreadable configuration names the file and the remedy) {
  temporary_directory home;
  auto rejects = [&](const std::string& words, const std::string& options = {}) {
    auto result = status_at(home, "", options);
    return result.end == ending{2, 0} && result.says(words);
  };
  CAF_CHECK(rejects("absent.conf: No such file", "--config absent.conf"));
  own_config(home, "\nnodes = a:1\n");
  CAF_CHECK(rejects("kommanderctl.conf:2: nodes is not an option of this file. Did you mean node?"));
  own_config(home, "yes = true\n");
  CAF_CHECK(rejects("yes is not an option of this file"));
  own_config(home, "timeout = 5\n");
  CAF_CHECK(rejects("kommanderctl.conf:1: timeout is wrong"));
  auto path = own_config(home, "token-file = token\n");
  auto token = home / ".config/kommander/token";
  std::ofstream{token};
  CAF_CHECK(rejects("has nothing in its first line"));
  CAF_CHECK(rejects("--certificate: cannot read", "--certificate absent.pem"));
  std::filesystem::permissions(token, std::filesystem::perms::none);
  CAF_CHECK(rejects("kommander/token: Permission denied. Run the command with sudo"));
  std::filesystem::permissions(path, std::filesystem::perms::none);
  CAF_CHECK(rejects("kommanderctl.conf: Permission denied. Run the command with sudo"));
  auto offline =
    run_program(home, {ctl_path(), "--config=absent.conf", "disk", "inspect", "--data-dir", home / "none"});
  CAF_CHECK(offline.says("no log in"));
}

CAF_TEST(each command works with the permission in its help and names a missing permission) {
  const std::vector<std::string> permissions{"none", "monitor", "read", "write", "administer"};
  temporary_directory files;
  std::string lines;
  for (const auto& permission : permissions) {
    lines += kommander::test::credential_line("has-" + permission, permission, token_of(permission));
    std::ofstream{files / permission} << token_of(permission) << '\n';
  }
  auto options = store_servers(2, 1);
  options.arguments.push_back("--credentials-file=" + kommander::test::write_credentials(files / "credentials", lines));
  options.clients.token = token_of("administer");
  with_cluster(options, [&](cluster& servers, client& user) {
    await_http_ports(servers);
    await_client_ports(user, 0);
    auto tool = [&](const std::string& permission) {
      return "kommanderctl --yes --token-file " + files / permission + " ";
    };
    // The exit status with enough permissions: two members have no majority without one of them.
    const std::vector<std::pair<std::string, int>> commands{{"status", 0},
                                                            {"health", 0},
                                                            {"top --interval 100ms", 0},
                                                            {"metrics", 0},
                                                            {"events --count 1", 0},
                                                            {"member list", 0},
                                                            {"member can-stop n2", 1},
                                                            {"partition list 1", 0},
                                                            {"put a/k v", 0},
                                                            {"get a/k", 0},
                                                            {"list a/", 0},
                                                            {"del a/k", 0},
                                                            {"lock a/l -- true", 0},
                                                            {"log show 1", 0},
                                                            {"settings", 0},
                                                            {"check", 0},
                                                            {"partition transfer 1 n2", 0},
                                                            {"member drain n2", 0},
                                                            {"member maintenance off n2", 0},
                                                            {"partition create", 0}};
    for (const auto& [command, status] : commands) {
      auto help = run_script(servers, "kommanderctl --help " + command);
      auto least =
        std::ranges::find_if(permissions, [&](const auto& x) { return contains(help, "the permission " + x + "."); });
      CAF_REQUIRE(least != permissions.end() && least != permissions.begin());
      if (command.starts_with("partition transfer")) // a transfer to the current leader would need no permission
        run_script(servers, tool("administer") + "partition transfer 1 n1");
      auto rejection = run_script(servers, tool(least[-1]) + command, 1);
      CAF_CHECK(contains(rejection, "has-" + least[-1]) && contains(rejection, *least)
                && contains(rejection, "--token-file"));
      CAF_CHECK(!contains(run_script(servers, tool(*least) + command, status), "--token-file"));
    }
    auto rejection = run_script(servers, tool("write") + "backup create saved", 1);
    CAF_CHECK(contains(rejection, "has-write") && contains(rejection, "administer")
              && contains(rejection, "--token-file"));
    run_script(servers, tool("administer") + "backup create saved");
    std::ofstream{files / "wrong"} << token_of("another cluster") << '\n';
    CAF_CHECK(contains(run_script(servers, tool("wrong") + "get a/k", 1), "--token-file"));
    auto other = store_servers(1, 1);
    other.clients.token = token_of("another cluster");
    auto line = kommander::test::credential_line("other", "administer", other.clients.token);
    other.arguments.push_back("--credentials-file=" + kommander::test::write_credentials(files / "other", line));
    with_cluster(other, [&](cluster& strangers, client&) {
      auto both =
        "health --node " + to_string(servers.client_address(0)) + " --node " + to_string(strangers.client_address(0));
      CAF_CHECK(contains(run_script(servers, tool("monitor") + both, 1), "different clusters"));
    });
    auto web = "kommanderctl status --node " + to_string(servers.http_address(0));
    CAF_CHECK(contains(run_script(servers, web, 4), "HTTP port"));
  });
}

CAF_TEST(untrusted strings cannot control a terminal and a pipe gets the exact value) {
  with_cluster(store_servers(1, 1), [](cluster& servers, client&) {
    const std::string value = "a\x1b[2J\xc2\x9b\xe2\x80\xae\xc3\xa4";
    const std::string shown = "a\\x1b[2J\\xc2\\x9b\\xe2\\x80\\xae\xc3\xa4";
    CAF_CHECK(contains(run_script(servers, "kommanderctl put 'k\xe2\x80\xae' '" + value + "'"), "k\\xe2\\x80\\xae at"));
    CAF_CHECK(run_script(servers, "kommanderctl get 'k\xe2\x80\xae' | cat") == value);
    CAF_CHECK(run_script(servers, "kommanderctl list") == "k\\xe2\\x80\\xae\t" + shown + "\n");
    CAF_CHECK(contains(run_script(servers, "kommanderctl list --json"), R"("key":"k\u202e")"));
    auto on_terminal = "script -qec \"kommanderctl get 'k\xe2\x80\xae'\" /dev/null </dev/null";
    CAF_CHECK(run_script(servers, on_terminal) == shown + "\r\n");
  });
}

CAF_TEST(on a terminal a risky command asks and proceeds only after a yes) {
  with_cluster(store_servers(1, 1), [](cluster& servers, client&) {
    auto answer = [&](const std::string& word, int wanted) {
      return run_script(servers, "echo " + word + " | script -qec 'kommanderctl partition replication 3' /dev/null",
                        wanted);
    };
    for (const auto* word : {"n", ""}) {
      auto declined = answer(word, 1);
      CAF_CHECK(contains(declined, "only 1 of the 3 voters") && contains(declined, "[y/N]"));
      CAF_CHECK(contains(declined, "nothing was changed"));
    }
    CAF_CHECK(contains(answer("y", 0), "[y/N]"));
  });
}
