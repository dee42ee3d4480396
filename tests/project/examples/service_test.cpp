/// An application with KOMMANDER_MAIN is a service just as kommander-server is: each case runs on both.
#define CAF_SUITE service
#include <caf/test/unit_test.hpp>

#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include <nlohmann/json.hpp>

#include "tests/support/child.hpp"
#include "tests/support/eventually.hpp"
#include "tests/support/shell.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

namespace service_test {

namespace fs = std::filesystem;
using namespace kommander::test;

const auto programs = {"kommander-server", "bank"};

/// A single node with a configuration file.
struct installation {
  temporary_directory dir;
  std::string program;
  child process;

  explicit installation(std::string name, const std::string& settings = {}) : program{std::move(name)} {
    std::ofstream{dir / "node.conf"} << "node-name = n1\ndata-dir = data\nclient-port = 0\n" << settings;
  }

  [[nodiscard]] std::string output() const {
    return read_file(dir / "output");
  }

  [[nodiscard]] bool writes(const std::string& file, const std::string& text) const {
    return eventually([&] { return contains(read_file(dir / file), text); });
  }

  void start(const std::string& variable = "A=") {
    fs::remove(dir / "output");
    process =
      child{{{"/usr/bin/env", variable, PROGRAMS "/" + program, "--config", dir / "node.conf"}, dir / "output"}};
    CAF_REQUIRE(writes("output", "n1 is up"));
  }

  void stop(int signal = SIGTERM) {
    process.signal(signal);
    auto end = process.await_end(std::chrono::minutes{1});
    CAF_CHECK(end && end->code == 0 && end->signal == 0);
  }

  [[nodiscard]] bool exits(const std::string& arguments, int status, const std::string& text) const {
    auto result = run_shell("timeout 60 '" PROGRAMS "/" + program + "' --kommander.config='" + dir / "node.conf" + "' "
                            + arguments + "; echo status $?");
    CAF_MESSAGE(result.output);
    return result.says(text) && result.says("status " + std::to_string(status) + "\n");
  }
};

CAF_TEST(the exit status distinguishes invalid options from a failed start) {
  for (const auto* name : programs) {
    CAF_CHECK(installation(name, "heartbeat-interval = fast").exits("", 2, "node.conf:4: heartbeat-interval"));
    CAF_CHECK(installation(name, "authorities = a.pem").exits("--check", 2, "authorities is not an option"));
    installation x{name};
    CAF_CHECK(x.exits("--komander.auth-mode=mutual-tls", 2, "komander.auth-mode"));
    CAF_CHECK(x.exits("--komander.node-name=a", 2, "--node-name"));
    CAF_CHECK(x.exits("--security.ca-file=a", 2, "--ca-file"));
    CAF_CHECK(x.exits("--check --log-file /no/such/file", 1, "/no/such/file"));
    CAF_CHECK(x.exits("--data-dir /dev/null/data --log-file '" + x.dir / "node.log'", 1, "/dev/null/data"));
    CAF_CHECK(x.writes("node.log", "/dev/null/data"));
    CAF_CHECK(x.exits("--wal-adapter memory", 2, "loses the log"));
    CAF_CHECK(
      x.exits("--auth-mode mutual-tls --certificate /no/pem --private-key /no/key --ca-file /no/ca", 1, "/no/"));
  }
}

CAF_TEST(a program checks its schema file without starting a node) {
  installation x{"bank"};
  auto file = " '" + x.dir / "schema'";
  CAF_CHECK(x.exits("--check-schema" + file, 1, "--update-schema"));
  CAF_CHECK(x.exits("--update-schema" + file, 0, "is compatible")
            && x.exits("--check-schema" + file, 0, "is compatible"));
  std::ofstream{x.dir / "schema", std::ios::app} << "  extra: bool\n";
  CAF_CHECK(x.exits("--check-schema" + file, 1, "extra is stored") && !fs::exists(x.dir / "data"));
  CAF_CHECK(installation{"kommander-server"}.exits("--check-schema" + file, 1, "only durable actors"));
}

CAF_TEST(systemd learns of readiness and liveness and the stop) {
  for (const auto* name : programs) {
    installation x{name};
    sockaddr_un address{AF_UNIX, {}};
    (x.dir / "notify").copy(address.sun_path, sizeof address.sun_path - 1);
    auto systemd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    CAF_REQUIRE_EQUAL(::bind(systemd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    std::string received;
    auto receives = [&](const std::string& state) {
      return eventually([&] {
        char text[1024];
        for (ssize_t size = 0; (size = ::recv(systemd, text, sizeof text, 0)) > 0;)
          received.append(text, static_cast<std::size_t>(size));
        return contains(received, state);
      });
    };
    ::setenv("WATCHDOG_USEC", "20000000", 1);
    x.start("NOTIFY_SOCKET=" + x.dir / "notify");
    CAF_CHECK(receives("READY=1") && receives("WATCHDOG=1"));
    x.stop();
    CAF_CHECK(receives("STOPPING=1"));
    ::close(systemd);
  }
}

CAF_TEST(signals rotate the JSON log and do not kill the process) {
  for (const auto* name : programs) {
    installation x{name, "log-file = node.log\nlog-format = json\nstore-memory-bytes = 64MiB\ndiscovery = static\n"};
    x.start();
    CAF_CHECK(x.writes("node.log", R"(cluster \"default\")"));
    fs::rename(x.dir / "node.log", x.dir / "old.log");
    x.process.signal(SIGUSR1);
    x.process.signal(SIGHUP);
    CAF_CHECK(x.writes("node.log", "reopened the log file"));
    x.process.signal(SIGUSR2);
    CAF_CHECK(x.writes("node.log", "has not left the cluster")); // it is the last voter
    x.stop(SIGINT);
    CAF_CHECK(contains(x.output(), R"("message":"n1 has stopped")"));
    std::istringstream lines{read_file(x.dir / "old.log") + read_file(x.dir / "node.log")};
    for (std::string line; std::getline(lines, line);) {
      auto object = nlohmann::json::parse(line);
      CAF_CHECK(object.at("time").get<std::string>().size() == 24 && object.contains("level")
                && object.at("logger") != "" && object.contains("message"));
    }
  }
}

CAF_TEST(a start and a check reject a data directory that is locked or incomplete) {
  for (const auto* name : programs) {
    installation x{name};
    auto is_rejected = [&](const std::string& text) { return x.exits("", 1, text) && x.exits("--check", 1, text); };
    CAF_CHECK(x.exits("--kommander.check", 0, "are valid") && !fs::exists(x.dir / "data"));
    x.start();
    CAF_CHECK(x.writes("output", "partition 1"));
    CAF_CHECK(is_rejected("locked by another process"));
    x.stop();
    for (const auto& [part, error] : {std::pair{"data/log", "a store, but no log"}, {"data/store", "a log, but no"}}) {
      fs::rename(x.dir / part, x.dir / "aside");
      CAF_CHECK(is_rejected(error));
      fs::rename(x.dir / "aside", x.dir / part);
    }
    CAF_CHECK(x.exits("--check --node-name n2", 1, "log belongs to"));
    CAF_CHECK(x.exits("--check", 0, "This release can read the log"));
  }
}

CAF_TEST(kommanderctl does not ignore the former variable for the CA file) {
  const std::string ctl = "'" PROGRAMS "/kommanderctl' ";
  CAF_CHECK(run_shell("KOMMANDER_AUTHORITIES=a " + ctl + "status").says("renamed: use KOMMANDER_CA_FILE"));
}

} // namespace service_test
