/// Chapter 13: tests of the articles and indexes of blog.hpp, in virtual time.
#include "blog.hpp"

#include <kommander/testing/durable.hpp>

#include <cstdlib>
#include <iostream>

using namespace blog;
using namespace std::chrono_literals;
namespace testing = kommander::testing;

constexpr auto check = testing::cluster::require; // throws if the condition is false

void a_cursor_survives_a_crash() {
  using names = std::vector<std::string>;
  testing::durable_cluster<article, profile> nodes{{.partitions = 3}};
  for (std::string name : {"smaug", "fafnir", "ladon"}) {
    check(nodes.call<article>(name, publish{name, "ann", {"dragons"}}).ok(),
          "ann publishes");
    nodes.run_for(1s);
  }

  kommander::page_options options{.limit = 2, .reverse = true};
  auto first = nodes.run(nodes.client().find(by_tag("dragons"), options)).value();
  check(first.names == names{"ladon", "fafnir"}, "the newest articles come first");

  nodes.crash(nodes.leader_of<article>("smaug"));
  options.after = first.next.value();
  auto second = nodes.run(nodes.client().find(by_tag("dragons"), options)).value();
  check(second.names == names{"smaug"} && !second.next, "the last page has the rest");
}

void too_many_tags_are_rejected() {
  testing::standalone_actor<article> smaug{"smaug"};
  auto result = smaug.call(publish{"Smaug", "ann", std::vector<std::string>(11, "gold")});
  check(!result && result.error().code == kommander::status::rejected,
        "11 tags are too many");
}

int main() try {
  too_many_tags_are_rejected();
  a_cursor_survives_a_crash();
  std::cout << "all tests pass" << std::endl;
} catch (const std::exception& why) {
  std::cout << "failed: " << why.what() << std::endl;
  return EXIT_FAILURE;
}
