/// `actor send-all` applies each message once, through crashes, repetitions and expired keys.
#define CAF_SUITE ctl_send_all

#include <caf/test/unit_test.hpp>

#include <csignal>
#include <fstream>

#include "tests/process/ctl/durable_node.hpp"

using namespace process_test;
using namespace kommander;
using namespace std::chrono_literals;

namespace {

/// Holds the handlers of the actors whose names begin with "slow".
std::atomic<bool> is_gate_open{true};
std::atomic<int> handlers_at_gate{0};

struct append {
  std::string text;
};
KOMMANDER_FIELDS(append, text)

struct get_text {};
KOMMANDER_FIELDS(get_text)

struct diary {
  std::string text;

  void on(const append& given, context& here) {
    if (given.text == "bad")
      throw rejection{"no bad news"};
    if (here.name().starts_with("slow")) {
      ++handlers_at_gate;
      is_gate_open.wait(false);
    }
    text += given.text;
  }

  std::string on(const get_text&) const {
    return text;
  }
};
KOMMANDER_FIELDS(diary, text)
KOMMANDER_DURABLE(diary, append, get_text)

struct diaries : durable_test_node {
  ~diaries() {
    open_gate();
  }

  static void open_gate() {
    is_gate_open = true;
    is_gate_open.notify_all();
  }

  static std::string send_all(const std::string& options = {}, const std::string& job = "job") {
    return fmt::format(
      R"(kommanderctl actor send-all diary append '{{"text": "x"}}' --job {} --idempotency-key k -y {})", job, options);
  }

  void write_list(const std::string& lines) const {
    std::ofstream{directory / "list"} << lines;
  }

  void create(const std::vector<std::string>& names) {
    for (const auto& name : names)
      send<diary>(name, append{});
  }

  /// Turns the numbers on standard input into lines that may create an actor.
  static constexpr const char* as_json = R"( | sed 's/.*/{"name": "&"}/' | )";

  /// Returns the texts of these actors, separated by commas.
  std::string texts_of(const std::vector<std::string>& names) {
    std::string all;
    for (const auto& name : names)
      all += (&name == &names.front() ? "" : ",") + send<diary>(name, get_text{});
    return all;
  }

  /// Starts the command, and returns once this many of its messages are in their handlers.
  child start_until_gate(const std::string& options, int handlers) const {
    is_gate_open = false;
    handlers_at_gate = 0;
    child process{{{"/bin/sh", "-c", script_of("exec " + send_all(options))}, directory / "output"}};
    CAF_REQUIRE(test::eventually([&] { return handlers_at_gate >= handlers; }));
    return process;
  }

  /// Leaves a job in which "a" and "slow" are applied but have no recorded result, and "z" was never sent.
  void crash_a_job() {
    create({"a", "slow", "z"});
    write_list("a\nslow\nz\n");
    auto process = start_until_gate("--from list --parallel 1", 1);
    CAF_CHECK(ends(1, "another process", send_all()));
    process.signal(SIGKILL);
    CAF_REQUIRE(process.await_end(timeout).has_value());
    open_gate();
    CAF_REQUIRE(test::eventually([&] { return texts_of({"a", "slow", "z"}) == "x,x,"; }));
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(jobs, diaries)

CAF_TEST(the commands of the page work) {
  if (skipped(test::missing_program("sqlite3")))
    return;
  start_bank();
  run_commands_of("docs/operations/kommanderctl-actors.md", "One message to many actors");
  CAF_CHECK_EQUAL(send<example::bank::account>("ann", example::bank::get_funds{}).available, 505);
}

CAF_TEST(all actors of a type get the message once even from a second job) {
  start<diary>();
  const std::vector<std::string> names{"\xff", "a/b", "..", "{odd", "line\nbreak"};
  for (const auto& name : names)
    send<diary>(name, append{"-"});
  output_of(std::string{"seq 1100"} + as_json
            + send_all("--from -", "numbers")); // more than a page of names, and more than a batch
  CAF_CHECK(ends(0, "1105 messages: 1105 applied", send_all()));
  CAF_CHECK_EQUAL(texts_of(names), "-x,-x,-x,-x,-x");
  CAF_CHECK_EQUAL(texts_of({"1", "999", "1100"}), "x,x,x");
}

CAF_TEST(the lines of an actor keep their order through a suspension) {
  start<diary>();
  std::string lines = "{\"name\":\"twice\"}\r\n\n{\"name\": \"twice\"}\n";
  for (const auto* text : {"1", "2", "bad", "3"})
    for (const auto* name : {"ann", "eve"})
      lines += fmt::format("{{\"name\": \"{}\", \"message\": {{\"text\": \"{}\"}}}}\n", name, text);
  write_list(lines + R"({"name": "typo", "message": {"txet": "1"}})");
  output_of("kommanderctl actor suspend diary eve");
  auto first = shell(send_all("--from list"));
  CAF_CHECK(first.status == 1 && first.says("10 messages: 4 applied, 1 rejected, 0 unknown, 5 pending"));
  CAF_CHECK(first.says("rejected: ann (line 8): no bad news") && first.says("pending: typo (line 12)"));
  CAF_CHECK(first.says("pending: eve (line 5)") && !first.says("line 7"));
  output_of("kommanderctl actor resume diary eve");
  auto second = shell(send_all("--json"));
  CAF_CHECK(second.says(R"({"state":"rejected","line":9,"name":"eve","reason":"no bad news"})"));
  CAF_CHECK(second.says(R"({"total":10,"applied":7,"rejected":2,"unknown":0,"pending":1})"));
  CAF_CHECK_EQUAL(texts_of({"twice", "ann", "eve"}), "x,123,123");
}

CAF_TEST(a killed job resumes without applying anything twice) {
  start<diary>();
  crash_a_job();
  CAF_CHECK(ends(0, "3 applied", send_all()));
  CAF_CHECK_EQUAL(texts_of({"a", "slow", "z"}), "x,x,x");
}

CAF_TEST(a message in doubt is not sent again once its key may have expired) {
  if (skipped(test::missing_program("sqlite3")))
    return;
  durable_options options;
  options.key_retention = 2h;
  start<diary>(options);
  crash_a_job();
  select("job", "UPDATE messages SET sent_ms = sent_ms - 60000 * iif(actor = 'a', 100, 115)");
  auto resumed = shell(send_all());
  CAF_CHECK(resumed.status == 3 && resumed.says("1 applied, 0 rejected, 2 unknown"));
  CAF_CHECK(resumed.says("unknown: slow (line 2)") && resumed.says("key may have expired"));
  CAF_CHECK_EQUAL(texts_of({"a", "slow", "z"}), "x,x,");
}

CAF_TEST(several requests are in flight and an interruption leaves none in doubt) {
  start<diary>();
  create({"slow 1", "slow 2", "slow 3", "z"});
  write_list("slow 1\nslow 2\nslow 3\nz\n");
  auto process = start_until_gate("--from list --parallel 3", 3);
  process.signal(SIGTERM);
  auto has_taken_signal = [&] { // its handler is then no longer installed
    auto status = read_file(fmt::format("/proc/{}/status", process.pid()));
    return (std::stoull(status.substr(status.find("SigCgt:") + 7), nullptr, 16) >> (SIGTERM - 1) & 1) == 0;
  };
  CAF_REQUIRE(test::eventually(has_taken_signal));
  open_gate();
  CAF_CHECK(process.await_end(timeout) == ending{.code = 1});
  CAF_CHECK(contains(read_file(directory / "output"), "3 applied, 0 rejected, 0 unknown, 1 pending"));
  CAF_CHECK(ends(0, "4 applied", send_all()));
  CAF_CHECK_EQUAL(texts_of({"slow 1", "slow 3", "z"}), "x,x,x");
}

CAF_TEST(mistakes send nothing or stop early) {
  if (skipped(test::missing_program("sqlite3")))
    return;
  start<diary>();
  create({"a"});
  const auto deep =
    R"({"name": "b", "message": {"text": )" + std::string(200'000, '[') + std::string(200'000, ']') + "}}";
  for (const auto* line : {"\"quoted\"", "{\"nmae\": \"b\"}", "{\"name\": \"b\", \"text\": \"x\"}", "{", "b\rc",
                           "NAME  LAST CHANGE  STATE", deep.c_str()}) {
    write_list(fmt::format("a\n{}\n", line));
    CAF_CHECK(ends(2, "line 2", send_all("--from list")));
  }
  CAF_CHECK(ends(2, "cannot be read", send_all("--from missing")));
  CAF_CHECK(
    ends(2, "--yes", "echo a | kommanderctl actor send-all diary append --from - --job job --idempotency-key k"));
  CAF_CHECK(ends(1, "not a database", send_all("", "list")));
  CAF_CHECK_EQUAL(texts_of({"a"}), "");
  CAF_CHECK(ends(1, "0 applied, 0 rejected, 0 unknown, 50 pending",
                 std::string{"seq 50"} + as_json
                   + "kommanderctl actor send-all diary apend --from - --job job --idempotency-key k -y "
                     "--parallel 1 --max-failures 3"));
  CAF_CHECK(ends(2, "sends apend", send_all()));
  output_of("echo a | " + send_all("--from -", "restored"));
  select("restored", "UPDATE job SET cluster = 'ab12'");
  CAF_CHECK(ends(1, "from the cluster ab12", send_all("", "restored")));
}

CAF_TEST(an incomplete or changed list does not end as a success) {
  start<diary>();
  CAF_CHECK(ends(2, "has no actors", "true | " + send_all("--from -")));
  create({"a", "c"});
  CAF_CHECK(ends(2, "broken off", "printf 'c\\na' | " + send_all("--from -")));
  CAF_CHECK(ends(2, "has failed", R"(printf 'a\n{"error":"the list is incomplete"}\n' | )" + send_all("--from -")));
  write_list("a\n{\"name\": \"\\ufeffb\"}\n");
  CAF_CHECK(ends(0, "2 applied", send_all("--from list")));
  CAF_CHECK(ends(0, "2 applied", send_all("--from list")));
  write_list("a\nc\n");
  CAF_CHECK(ends(2, "omit --from", send_all("--from list")));
  CAF_CHECK(ends(0, "3 applied", "kommanderctl actor list diary | " + send_all("--from -", "listed")));
  CAF_CHECK(ends(3, "output is incomplete", "(kommanderctl actor list diary > /dev/full)"));
}

CAF_TEST(a list as people save it reaches its actors or nobody) {
  start<diary>();
  create({"ann", "bob"});
  const std::pair<std::string, const char*> mistakes[] = {
    {"ann \nbob\n", "line 1"},
    {"ann\nbob,\n", "line 2"},
    {"[\"ann\",\"bob\"]\n", "array"},
    {"# refunds\nann\n", "comment"},
    {"ann\nZo\xeb\n", "UTF-8"},
    {"ann\n{\"name\": \"bob\", \"message\": {}}\n", "one format"},
    {R"({"name": "ann", "message": {"text": "a", "text": "b"}})", "twice"}};
  for (const auto& [lines, cause] : mistakes) {
    write_list(lines);
    CAF_CHECK(ends(2, cause, send_all("--from list")));
  }
  write_list("\xef\xbb\xbf"
             "ann\r\rbob");
  CAF_CHECK(ends(0, "2 applied", send_all("--from list")));
  CAF_CHECK_EQUAL(texts_of({"ann", "bob"}), "x,x");
  CAF_CHECK_EQUAL(output_of("kommanderctl actor list diary"), "ann\nbob");
}

CAF_TEST(a repair with an empty input or a key that a header cannot carry changes nothing) {
  start<diary>();
  CAF_CHECK(ends(2, "is empty", "true | kommanderctl actor set diary ann - --if-version 0 -y"));
  CAF_CHECK(ends(2, "line break", "kommanderctl actor send diary ann append --idempotency-key 'a\nb'"));
  CAF_CHECK_EQUAL(output_of("kommanderctl actor list diary"), "");
}

CAF_TEST(a broken connection ends no command but a reader that leaves does) {
  start<diary>();
  child process{{{"/bin/sh", "-c", script_of("exec kommanderctl events")}, directory / "output"}};
  CAF_REQUIRE(test::eventually([&] { return contains(read_file(directory / "output"), "leader_changed"); }));
  process.signal(SIGPIPE); // as after a write to a socket that the node has reset
  process.signal(SIGTERM); // Linux delivers the lower number first
  CAF_CHECK(process.await_end(timeout) != ending{.signal = SIGPIPE});
  CAF_CHECK_EQUAL(output_of("{ sleep 1; kommanderctl events; } | true"), "");
}

CAF_TEST_FIXTURE_SCOPE_END()
