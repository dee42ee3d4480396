/// Example programs as a user starts them: their output and exit status.
#define CAF_SUITE server_program
#include <caf/test/unit_test.hpp>

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/eventually.hpp"
#include "tests/support/ports.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/support/text.hpp"

namespace fs = std::filesystem;

namespace {

using kommander::test::free_port;
using kommander::test::read_file;
using kommander::test::temporary_directory;

/// Running program. The test reads both of its outputs line by line. It ends with this object.
class program {
public:
  /// `shell`: command of a shell that starts the program, with "$@" for its arguments. Empty: no shell.
  explicit program(std::vector<std::string> words, const std::string& shell = {}) {
    words.front() = PROGRAMS "/" + words.front();
    if (!shell.empty())
      words.insert(words.begin(), {"/bin/sh", "-c", shell, "sh"});
    int ends[2] = {-1, -1};
    CAF_REQUIRE_EQUAL(pipe(ends), 0);
    pid_ = fork();
    CAF_REQUIRE_NOT_EQUAL(pid_, -1);
    if (pid_ == 0)
      become(words, ends[0], ends[1]);
    close(ends[1]);
    output_.reset(fdopen(ends[0], "r"));
  }

  ~program() {
    if (pid_ > 0) {
      kill(pid_, SIGKILL);
      waitpid(pid_, nullptr, 0);
    }
  }

  program(const program&) = delete;
  program& operator=(const program&) = delete;

  void send(int signal) const {
    kill(pid_, signal);
  }

  void send_to_each_thread(int signal) const {
    for (const auto& thread : fs::directory_iterator{"/proc/" + std::to_string(pid_) + "/task"})
      tgkill(pid_, std::stoi(thread.path().filename()), signal);
  }

  /// Reads until a line contains `part`. The time limit of the test suite ends the wait.
  void read_until(const std::string& part) {
    while (next_line())
      if (line_.find(part) != std::string::npos)
        return;
    CAF_FAIL("the program ended without saying " << part);
  }

  /// True if the program has a handler for the signal.
  [[nodiscard]] bool catches(int signal) const {
    std::ifstream status{"/proc/" + std::to_string(pid_) + "/status"};
    std::string word;
    while (status >> word && word != "SigCgt:")
      continue;
    return status >> word && (std::stoull(word, nullptr, 16) >> (signal - 1) & 1) != 0;
  }

  /// Returns the line that was read last.
  [[nodiscard]] const std::string& line() const noexcept {
    return line_;
  }

  /// Returns the remaining output, up to the end of the program.
  std::string rest() {
    std::string result;
    while (next_line())
      result += line_;
    return result;
  }

  /// Closes the reading end of the program's output.
  void stop_reading() {
    output_.reset();
  }

  /// Returns the exit status, or the negative number of the signal that ended the program.
  int wait() {
    int status = 0;
    CAF_REQUIRE_EQUAL(waitpid(pid_, &status, 0), pid_);
    pid_ = -1;
    return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
  }

private:
  [[noreturn]] static void become(const std::vector<std::string>& words, int in, int out) {
    dup2(out, STDOUT_FILENO);
    dup2(out, STDERR_FILENO);
    close(in);
    close(out);
    std::vector<char*> argv;
    for (const auto& x : words)
      argv.push_back(const_cast<char*>(x.c_str()));
    argv.push_back(nullptr);
    execv(argv.front(), argv.data());
    _exit(127);
  }

  bool next_line() {
    char* buffer = nullptr;
    std::size_t size = 0;
    auto length = getline(&buffer, &size, output_.get());
    if (length > 0) {
      line_.assign(buffer, static_cast<std::size_t>(length));
      CAF_MESSAGE(line_);
    }
    std::free(buffer);
    return length > 0;
  }

  struct closer {
    void operator()(FILE* x) const noexcept {
      fclose(x);
    }
  };

  pid_t pid_ = -1;
  std::unique_ptr<FILE, closer> output_;
  std::string line_;
};

std::size_t lines_in(const std::string& path) {
  std::ifstream in{path};
  std::size_t count = 0;
  for (std::string line; std::getline(in, line);)
    ++count;
  return count;
}

/// Returns the command line of a single server with short timeouts, its log in `dir`, and additional arguments.
std::vector<std::string> server_words(const temporary_directory& dir, const std::string& client_port,
                                      const std::vector<std::string>& more = {}) {
  std::vector<std::string> words{"ledger-node",
                                 "--raft-nodename",
                                 "n1",
                                 "--client-port",
                                 client_port,
                                 "--data-dir",
                                 dir / "data",
                                 "--apply-log",
                                 dir / "applied",
                                 "--heartbeat-interval",
                                 "50ms",
                                 "--check-leader-interval",
                                 "25ms",
                                 "--start-election-timeout",
                                 "100ms",
                                 "--end-election-timeout",
                                 "200ms"};
  words.insert(words.end(), more.begin(), more.end());
  return words;
}

/// Returns true if the server at `port` acknowledges `count` lines.
bool takes_lines(const temporary_directory& dir, const std::string& port, int count,
                 const std::string& partitions = "1") {
  std::ofstream input{dir / "input"};
  for (auto i = 0; i < count; ++i)
    input << "line " << i << '\n';
  input.close();
  program client{{"replicate", "--nodes", "n1@127.0.0.1:" + port, "--partitions", partitions, dir / "input"}};
  client.rest();
  return client.wait() == 0;
}

std::size_t applied_lines(const temporary_directory& dir) {
  std::size_t sum = 0;
  for (const auto& x : fs::directory_iterator{dir / "applied"})
    sum += lines_in(x.path());
  return sum;
}

} // namespace

CAF_TEST(the first program with durable actors keeps its deposits on three nodes through a kill) {
  temporary_directory dir;
  std::string members;
  for (const auto* name : {"n1", "n2", "n3"})
    members += (members.empty() ? "" : ",") + (name + ("@127.0.0.1:" + std::to_string(free_port())));
  auto start = [&](const std::string& name) {
    return std::make_unique<program>(std::vector<std::string>{"first-program", "--kommander.node-name=" + name,
                                                              "--kommander.data-dir=" + std::string{dir / name},
                                                              "--kommander.initial-members=" + members});
  };
  std::unique_ptr<program> nodes[]{start("n1"), start("n2"), start("n3")};
  for (auto& node : nodes)
    node->read_until("ann has ");
  nodes[0].reset(); // SIGKILL
  nodes[0] = start("n1");
  nodes[0]->read_until("ann has ");
  CAF_CHECK_EQUAL(nodes[0]->line(), "ann has 2000\n");
  for (auto& node : nodes) {
    CAF_REQUIRE(kommander::test::eventually([&] { return node->catches(SIGTERM); }));
    node->send(SIGTERM);
    node->rest();
    CAF_CHECK_EQUAL(node->wait(), 0);
  }
}

CAF_TEST(a server with an invalid value names it and exits with status 2) {
  program server{{"kommander-server", "--cluster-id", ""}};
  CAF_CHECK_NOT_EQUAL(server.rest().find("--cluster-id"), std::string::npos);
  CAF_CHECK_EQUAL(server.wait(), 2);
}

CAF_TEST(a server that cannot create its log names the path and exits with status 1) {
  program server{{"kommander-server", "--data-dir", "/proc/no/such/place"}};
  CAF_CHECK_NOT_EQUAL(server.rest().find("/proc/no/such/place"), std::string::npos);
  CAF_CHECK_EQUAL(server.wait(), 1);
}

CAF_TEST(a server accepts lines from a client and stops cleanly after a signal) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  program server{{"ledger-node", "--raft-nodename", "n1", "--client-port", port, "--data-dir", dir / "data",
                  "--apply-log", dir / "applied", "--digest-file", dir / "digest", "--heartbeat-interval", "50ms",
                  "--check-leader-interval", "25ms", "--start-election-timeout", "100ms", "--end-election-timeout",
                  "200ms"}};
  server.read_until("n1 is up");
  std::ofstream{dir / "input"} << "one\ntwo\nthree\n";
  program client{{"replicate", "--nodes", "n1@127.0.0.1:" + port, "--acks", dir / "acks", dir / "input"}};
  CAF_CHECK_NOT_EQUAL(client.rest().find("replicated 3 lines"), std::string::npos);
  CAF_CHECK_EQUAL(client.wait(), 0);
  CAF_CHECK_EQUAL(lines_in(dir / "acks"), 3u);
  CAF_CHECK_EQUAL(lines_in(dir / "applied/partition-1.log"), 3u);
  server.send(SIGTERM);
  CAF_CHECK_NOT_EQUAL(server.rest().find("n1 has stopped"), std::string::npos);
  CAF_CHECK_EQUAL(server.wait(), 0);
  CAF_CHECK_EQUAL(lines_in(dir / "digest"), 1u);
}

CAF_TEST(a client without a node shows the format of one) {
  program client{{"replicate", "--nodes", "somewhere", "-"}};
  CAF_CHECK_NOT_EQUAL(client.rest().find("\"somewhere\" must look like name@host:port"), std::string::npos);
  CAF_CHECK_NOT_EQUAL(client.wait(), 0);
}

// -- what surrounds a server -----------------------------------------------------------------------------------------

CAF_TEST(a server continues when its output has no reader) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  program server{server_words(dir, port)};
  server.read_until("n1 is up");
  server.stop_reading();
  server.send(SIGHUP); // writes a log line
  server.send(SIGHUP);
  CAF_CHECK(takes_lines(dir, port, 10));
  server.send(SIGTERM);
  CAF_CHECK_EQUAL(server.wait(), 0);
}

CAF_TEST(a server ends after a signal although its output is a full pipe from the start) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  program server{server_words(dir, port), R"(head -c 65536 /dev/zero; exec "$@")"}; // the size of a pipe on Linux
  CAF_CHECK(takes_lines(dir, port, 10));
  server.send(SIGTERM);
  // The kernel prefers the main thread, but the thread sanitizer defers its handler until the blocked write returns.
  if (std::string{SANITIZERS} == "thread")
    server.send_to_each_thread(SIGTERM);
  CAF_CHECK_EQUAL(server.wait(), -SIGALRM);
}

CAF_TEST(a server with closed standard streams writes no output into its files) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  for (auto start = 0; start < 2; ++start) { // the second server reads the log of the first one
    program server{server_words(dir, port, {"--log-level", "trace"}), R"(exec "$@" <&- >&- 2>&-)"};
    CAF_CHECK(takes_lines(dir, port, 10));
    server.send(SIGHUP);
    server.send(SIGTERM);
    CAF_CHECK_EQUAL(server.wait(), 0);
  }
  CAF_CHECK_EQUAL(applied_lines(dir), 20u);
}

CAF_TEST(a server writes audit lines although its log is switched off) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  program server{server_words(dir, port, {"--log-level", "off"})};
  server.read_until("n1 is up");
  program tool{{"kommanderctl", "--node", "127.0.0.1:" + port, "partition", "create"}};
  CAF_MESSAGE(tool.rest());
  server.read_until("[kommander.audit]");
}

CAF_TEST(SIGHUP reopens the log file) {
  temporary_directory dir;
  program server{server_words(dir, "0", {"--log-file", dir / "server.log"})};
  server.read_until("n1 is up");
  fs::rename(dir / "server.log", dir / "server.log.1");
  server.send(SIGHUP);
  server.send(SIGTERM); // the signal with the lower number arrives first
  CAF_CHECK_EQUAL(server.wait(), 0);
  auto later = read_file(dir / "server.log");
  CAF_CHECK_NOT_EQUAL(later.find("reopened the log file"), std::string::npos);
  // A thread writes the lines, so the first ones may also be in the new file.
  CAF_CHECK_NOT_EQUAL((read_file(dir / "server.log.1") + later).find("node n1"), std::string::npos);
}

CAF_TEST(a log file that cannot be opened again stays in use) {
  temporary_directory dir;
  program server{server_words(dir, "0", {"--log-file", dir / "server.log"})};
  server.read_until("n1 is up");
  fs::rename(dir / "server.log", dir / "server.log.1");
  fs::create_directory(dir / "server.log");
  server.send(SIGHUP);
  server.send(SIGTERM);
  CAF_CHECK_EQUAL(server.wait(), 0);
  CAF_CHECK_NOT_EQUAL(read_file(dir / "server.log.1").find("Is a directory"), std::string::npos);
}

CAF_TEST(a server rejects a directory as log file and continues if the disk of its log file is full) {
  temporary_directory dir;
  program wrong{server_words(dir, "0", {"--log-file", dir / ""})};
  CAF_CHECK_NOT_EQUAL(wrong.rest().find("Is a directory"), std::string::npos);
  CAF_CHECK_EQUAL(wrong.wait(), 2);
  auto port = std::to_string(free_port());
  program server{server_words(dir, port, {"--log-file", "/dev/full"})};
  server.read_until("n1 is up");
  CAF_CHECK(takes_lines(dir, port, 10));
  server.send(SIGTERM);
  CAF_CHECK_EQUAL(server.wait(), 0);
}

CAF_TEST(a server with few file descriptors runs many partitions) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  program server{server_words(dir, port, {"--initial-cluster-partitions", "100"}), R"(ulimit -n 64; exec "$@")"};
  server.read_until("the limit of open files is 64");
  server.read_until("n1 is up");
  CAF_CHECK(takes_lines(dir, port, 1000, "100"));
  CAF_CHECK_EQUAL(applied_lines(dir), 1000u);
  server.send(SIGTERM);
  CAF_CHECK_EQUAL(server.wait(), 0);
}

CAF_TEST(an apply log that cannot be written is logged once while other partitions continue) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  fs::create_directories(dir / "applied/partition-1.log");
  program server{server_words(dir, port, {"--initial-cluster-partitions", "2"})};
  server.read_until("n1 is up");
  program waiting{{"kommanderctl", "--node", "127.0.0.1:" + port, "log", "propose", "1", "Said", "one"}};
  server.read_until("partition-1.log cannot be written");
  program other{{"kommanderctl", "--node", "127.0.0.1:" + port, "log", "propose", "2", "Said", "two"}};
  other.rest();
  CAF_CHECK_EQUAL(other.wait(), 0);
  server.send(SIGTERM);
  CAF_CHECK_EQUAL(server.rest().find("be written"), std::string::npos);
}

CAF_TEST(the apply log shows control characters of a payload as text) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  program server{server_words(dir, port)};
  server.read_until("n1 is up");
  std::ofstream{dir / "input"} << "one\r7 forged\x1b[2J\n";
  program client{{"replicate", "--nodes", "n1@127.0.0.1:" + port, "--timeout", "60", dir / "input"}};
  client.rest();
  CAF_CHECK_EQUAL(client.wait(), 0);
  std::string line;
  std::getline(std::ifstream{dir / "applied/partition-1.log"}, line);
  CAF_CHECK(line.ends_with(" one\\x0d7 forged\\x1b[2J"));
  server.send(SIGTERM);
  CAF_CHECK_EQUAL(server.wait(), 0);
}

CAF_TEST(entries wait for an apply log that cannot be written and none is lost) {
  temporary_directory dir;
  auto port = std::to_string(free_port());
  fs::create_directories(dir / "applied/partition-1.log");
  program server{server_words(dir, port)};
  server.read_until("n1 is up");
  std::ofstream{dir / "input"} << "one\ntwo\n";
  program client{{"replicate", "--nodes", "n1@127.0.0.1:" + port, "--timeout", "60", dir / "input"}};
  server.read_until("Entries wait until the files can be written");
  fs::remove(dir / "applied/partition-1.log");
  server.read_until("can be written again");
  client.rest();
  CAF_CHECK_EQUAL(client.wait(), 0);
  CAF_CHECK_EQUAL(applied_lines(dir), 2u);
  server.send(SIGTERM);
  CAF_CHECK_EQUAL(server.wait(), 0);
}
