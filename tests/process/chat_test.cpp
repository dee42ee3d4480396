/// The chat example in a real browser, with a listener at each of three nodes.
#define CAF_SUITE process_chat

#include "kommander/kommander.hpp"

#include <caf/test/unit_test.hpp>

#include <deque>

#include "tests/process/harness/browser.hpp"
#include "tests/process/harness/test.hpp"
#include "tests/support/shell.hpp"

using namespace process_test;

namespace {

/// Counts the page's requests, and loses the response to the first line after the room has added it.
constexpr const char* unreliable_fetch = R"((real => {
  let has_lost = false;
  window.reads = 0;
  window.fetch = async (path, request) => {
    const response = await real(path, request);
    reads += path.endsWith('/get_lines') && response.ok;
    if (!has_lost && path.endsWith('/say') && response.ok) {
      has_lost = true;
      throw new TypeError('lost');
    }
    return response;
  };
})(fetch))";

/// Submits the numbers from `first` to before `end` at once.
void say_numbers(browser& page, int first, int end) {
  page.value_of("(() => { for (let i = " + std::to_string(first) + "; i < " + std::to_string(end)
                + "; ++i) { all('#text')[0].value = i; document.forms[0].requestSubmit(); } })()");
}

void await_chat_lines(browser& page, int count) {
  page.await("all('#lines p').length >= " + std::to_string(count));
}

void chat_through_failover(cluster& servers, client& user) {
  constexpr int each = 60; // two authors then write more than one response of `get_lines` holds
  std::deque<browser> pages;
  for (std::size_t i = 0; i < 3; ++i) {
    auto& page = pages.emplace_back("http://" + to_string(servers.http_address(i)) + "/chat?room=a/b");
    page.await_text("#status", "Connected");
    page.type("#author", "<i>" + cluster::name_of(i));
    page.value_of(unreliable_fetch);
  }
  const std::string markup = "<img src=x onerror=alert(1)>&amp;";
  pages[0].type("#text", markup);
  pages[0].press("Enter");
  for (auto& page : pages)
    page.await_text("#lines p", "<i>n1 " + markup);
  pages[0].await("all('#unsent p').length === 0");
  for (auto& page : pages)
    CAF_CHECK_EQUAL(page.value_of("reads"), "1"); // no polling

  auto leader = user.leader_of(1, 0).node;
  for (auto& page : pages)
    say_numbers(page, 0, 5);
  servers.kill(leader);
  for (auto& page : pages)
    say_numbers(page, 5, each);
  pages[leader].await_text("#status", "Reconnecting");
  for (auto survivor : servers.running())
    await_chat_lines(pages[survivor], 1 + 2 * each);
  servers.start(leader);

  for (auto& page : pages) {
    page.await("all('#unsent p').length === 0");
    page.await_text("#status", "Connected");
  }
  say_numbers(pages[0], each, each + 1); // the last line, so that no duplicate is still on its way
  std::string all_lines = "all('#lines p').map(text)", numbers = "0";
  for (auto i = 1; i < each; ++i)
    numbers += "," + std::to_string(i);
  for (std::size_t i = 0; i < 3; ++i) {
    pages[i].await_text("#lines p", "n1 " + std::to_string(each));
    CAF_CHECK_EQUAL(pages[i].value_of(all_lines), pages[0].value_of(all_lines));
    CAF_CHECK_EQUAL(pages[i].value_of(all_lines + ".slice(1, -1).filter(x => x.startsWith('<i>" + cluster::name_of(i)
                                      + "')).map(x => x.slice(6))"),
                    numbers);
    CAF_CHECK_EQUAL(pages[i].value_of("document.querySelectorAll('img, i').length"), "0");
    CAF_CHECK_EQUAL(pages[i].errors(), "");
  }
}

} // namespace

CAF_TEST(listeners at all nodes see every line once and in order through a kill of the leader) {
  if (skipped(kommander::test::missing_program("chromium")))
    return;
  auto options = long_timeout_options(1);
  options.serves_http = true;
  options.application = KOMMANDER_CHAT;
  with_cluster(options, chat_through_failover);
}
