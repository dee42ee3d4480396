/// The open page in a real browser, while a server fails.
#define CAF_SUITE process_page

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include "tests/process/harness/test.hpp"
#include "tests/support/shell.hpp"

#include <cstdio>
#include <cstdlib>
#include <fstream>

#include <sys/stat.h>
#include <unistd.h>

using namespace process_test;

namespace {

/// Headless Chromium with one page. Messages of its DevTools protocol are JSON, and end with a zero byte.
class browser {
public:
  browser(const temporary_directory& scratch, const std::string& address) {
    auto requests = scratch / "browser-requests";
    ::mkfifo(requests.c_str(), 0600);
    auto command = "timeout 100 chromium --headless --disable-gpu --disable-dev-shm-usage --no-first-run "
                   "--disable-background-networking --remote-debugging-pipe --user-data-dir='"
                   + scratch / "browser" + (::geteuid() == 0 ? "' --no-sandbox" : "'") + " 3<'" + requests
                   + "' 4>&1 >/dev/null 2>&1";
    answers_.reset(popen(command.c_str(), "r"));
    requests_.open(requests);
    auto target = field_of(ask("Target.createTarget", R"("url":")" + address + "\""), "targetId");
    session_ = "," + field_of(ask("Target.attachToTarget", R"("flatten":true,)" + target), "sessionId");
  }

  /// True if an expression of JavaScript is true. It must have no double quotes.
  bool holds(const std::string& expression) {
    return ask("Runtime.evaluate", R"("expression":")" + expression + "\"").find(R"("value":true)")
           != std::string::npos;
  }

private:
  /// Returns `"name":"value"`.
  static std::string field_of(const std::string& answer, const std::string& name) {
    auto begin = answer.find('"' + name);
    return answer.substr(begin, answer.find_first_of(",}", begin) - begin);
  }

  std::string ask(const std::string& method, const std::string& fields) {
    requests_ << R"({"id":1,"method":")" << method << R"(","params":{)" << fields << '}' << session_ << '}' << '\0'
              << std::flush;
    std::string message;
    for (auto c = fgetc(answers_.get()); c != EOF; c = fgetc(answers_.get()))
      if (c != 0)
        message += static_cast<char>(c);
      else if (message.starts_with(R"({"id":)"))
        return message;
      else
        message.clear(); // an event
    throw test_failure{"the browser has ended"};
  }

  std::unique_ptr<FILE, int (*)(FILE*)> answers_{nullptr, pclose};
  std::ofstream requests_; ///< The browser ends when this stream closes.
  std::string session_;
};

} // namespace

CAF_TEST(the page drains a node and shows a killed leader and keeps the focus) {
  if (skipped(kommander::test::missing_program("chromium")))
    return;
  auto options = patient_options(1);
  std::vector ports{next_port(), next_port(), next_port()};
  options.security = [ports](std::size_t node) { return std::vector{"--http-port=" + std::to_string(ports.at(node))}; };
  with_cluster(options, [&](cluster& servers, client& user) {
    auto witness = user.leader_of(1, 0).node;
    browser page{servers.scratch(),
                 "http://" + servers.raft_address(witness).host + ":" + std::to_string(ports[witness])};
    auto shows = [&](const std::string& text) {
      return eventually([&] { return page.holds("document.body.innerText.includes('" + text + "')"); });
    };
    CAF_REQUIRE(shows("All 2 partitions have a leader"));
    auto press = [&](const std::string& where, const std::string& label, std::size_t position) {
      return page.holds("[...document.querySelectorAll('" + where + " button')].filter(x => x.innerText.startsWith('"
                        + label + "'))[" + std::to_string(position) + "].click(), true");
    };
    CAF_CHECK(press("#members", "Drain", witness));
    CAF_CHECK(shows("Transfer all leaderships of " + cluster::name_of(witness)));
    CAF_CHECK_EQUAL(user.leader_of(1, 0).node, witness); // until the question has an answer
    CAF_CHECK(page.holds("document.activeElement.innerText === 'Cancel'"));
    CAF_CHECK(press("dialog", "Drain", 0));
    auto leader = witness;
    CAF_REQUIRE(eventually([&] { return (leader = user.leader_of(1, 0).node) != witness; }));
    CAF_CHECK(eventually([&] { return page.holds("!document.querySelector('dialog[open]')"); }));
    CAF_CHECK(eventually([&] { return page.holds("state.partitions.leader[1] === " + std::to_string(leader)); }));
    page.holds("document.querySelector('#members button').focus()");
    servers.kill(leader);
    auto killed = std::chrono::steady_clock::now();
    CAF_CHECK(shows(cluster::name_of(leader) + " is down"));
    auto took = std::chrono::duration<double>{std::chrono::steady_clock::now() - killed}.count();
    CAF_MESSAGE("the page has needed " << took << " s");
    CAF_CHECK(page.holds("document.activeElement === document.querySelector('#members button')"));
    page.holds("openPartition(1)");
    CAF_CHECK(shows(cluster::name_of(leader) + " leads in term"));
  });
}
