/// The shares of clients in the resources of a node.
#define CAF_SUITE admission

#include "actors/common/admission.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

struct shared_node {
  using enum client_resource;
  using permits = std::list<admission_control::read_permit>;

  /// Returns how many units `who` gets.
  std::size_t take_all(client_resource what, const consumer& who) {
    std::size_t count = 0;
    while (claims.emplace_back(control, what, who).try_resize(1))
      ++count;
    claims.pop_back();
    return count;
  }

  permits read(const std::string& name, std::size_t count, bool expects_small = false) {
    permits all;
    while (all.size() < count)
      all.emplace_back(control, consumer{name}, expects_small, [this, name] { woken += name; });
    return all;
  }

  static auto granted(const permits& all) {
    return std::ranges::count_if(all, &admission_control::read_permit::is_granted);
  }

  static void respond(permits& all, int count, std::uint64_t size) {
    for (; count > 0; --count, all.pop_front())
      all.front().finish(size);
  }

  void tick() {
    control->tick(now += admission_control::tick_interval);
  }

  admission_ptr control = std::make_shared<admission_control>();
  std::list<admission_control::claim> claims;
  std::string woken;
  std::chrono::steady_clock::time_point now;
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(admission_tests, shared_node)

CAF_TEST(one credential gets 5000 connections and streams but never all) {
  for (auto what : {connections, streams}) {
    CAF_CHECK_GREATER(take_all(what, {"shop"}), 5000u);
    CAF_CHECK_GREATER(take_all(what, {"reports"}), 1000u);
    claims.clear();
    take_all(what, {"root", true});
    CAF_CHECK_GREATER(take_all(what, {"ops", true}), 0u);
  }
}

CAF_TEST(only administration uses the reserve) {
  const caller anonymous{"*anonymous", "10.0.0.1", access_level::administer};
  auto writing = consumer_of(anonymous, access_level::write);
  take_all(connections, writing);
  for (auto i = 0; take_all(connections, {std::to_string(i)}) > 0;)
    ++i;
  CAF_CHECK_EQUAL(take_all(connections, consumer_of({"prometheus", {}, access_level::monitor}, access_level::monitor)),
                  0u);
  CAF_CHECK_EQUAL(take_all(connections, consumer_of(anonymous, access_level::monitor)), 1024u);
  CAF_CHECK(claims.front().covers(writing) && !claims.back().covers(writing));
  CAF_CHECK(!claims.front().covers(consumer_of({"*anonymous", "10.0.0.2"}, access_level::write)));
}

CAF_TEST(both ports together leave file descriptors for the node) {
  CAF_CHECK_EQUAL(admission_control::descriptors_for(8192), 11'520u);
  for (auto [descriptors, sockets] : {std::pair{1024u, 255u}, {4096u, 2815u}, {11'520u, 10'240u}, {65'536u, 10'240u}}) {
    control->set_descriptor_limit(descriptors);
    auto admitted = take_all(connections, {"a", true});
    admitted += take_all(connections, {"b", true});
    CAF_CHECK_EQUAL(admitted + 2 * control->update_unadmitted_quota(this, 0), sockets);
    claims.clear();
  }
  CAF_CHECK_EQUAL(control->update_unadmitted_quota(&now, 5000), 8192u);
  CAF_CHECK_EQUAL(control->update_unadmitted_quota(&woken, 0), 3192u);
}

CAF_TEST(a burst of large reads runs a few at a time even after many small ones) {
  claims.emplace_back(control, connections, consumer{"a"});
  for (auto i = 0; i < 1000; ++i)
    read("a", 1).front().finish(10);
  auto burst = read("a", 2000);
  for (auto round = 0; round < 20; ++round, tick()) {
    CAF_CHECK(granted(burst) >= 15 && granted(burst) <= 25);
    CAF_CHECK_EQUAL(granted(read("b", 1)), 1);
    respond(burst, 10, 1'000'000);
  }
  CAF_CHECK(control->problems({}).at(0).subject == "response memory");
  burst.clear();
  for (const auto& each : control->usage())
    CAF_CHECK_EQUAL(each.used, 0u);
}

CAF_TEST(small responses raise the concurrency and a large one lowers it at once) {
  auto all = read("a", 2000);
  respond(all, 100, 10);
  auto before = granted(all);
  CAF_CHECK_GREATER(before, 600);
  respond(all, 100, 1'000'000);
  CAF_CHECK_EQUAL(granted(all), before - 100);
}

CAF_TEST(reads without a response do not block further ones) {
  auto all = read("a", 3000);
  auto window = granted(all);
  tick();
  CAF_CHECK_EQUAL(granted(all), window); // the node may just be slow
  respond(all, 1, 10);
  tick();
  CAF_CHECK_GREATER(granted(all), 2 * window);
  for (auto i = 0; i < 100; ++i)
    tick();
  CAF_CHECK(granted(all) > 2000 && granted(all) < 2500 && granted(read("b", 1)) == 1);
  CAF_CHECK(control->problems({}).at(0).subject == "request slots");
}

CAF_TEST(small reads overtake those that wait for slow readers of the same credential) {
  claims.emplace_back(control, response_bytes, consumer{"a"}).resize(std::uint64_t{180} << 20);
  auto large = read("a", 10), small = read("a", 100, true);
  respond(small, 50, 10);
  CAF_CHECK_EQUAL(granted(small), 50);
  CAF_CHECK_EQUAL(granted(large), 0);
}

CAF_TEST(a few small reads at a time overtake a queue of large ones of the same credential) {
  auto large = read("a", 100);
  auto window = granted(large);
  auto small = read("a", 50, true);
  for (auto round = 0; round < 40; ++round) {
    CAF_REQUIRE_EQUAL(granted(small), 4);
    CAF_REQUIRE_GREATER_OR_EQUAL(granted(large), window - 4);
    respond(small, 1, 10);
    respond(large, 1, 1'000'000);
  }
}

CAF_TEST(reads that overtake leave memory for other consumers) {
  permits all;
  for (const std::string name : {"a", "b"}) {
    claims.emplace_back(control, connections, consumer{name}); // keeps its estimate
    read(name, 1).front().finish(4 << 20);
    all.splice(all.end(), read(name, 30, true));
  }
  CAF_CHECK_EQUAL(granted(read("c", 1)), 1);
}

CAF_TEST(waiting consumers take turns and only the large holder is overdrawn) {
  auto& greedy = claims.emplace_back(control, response_bytes, consumer{"greedy"});
  auto& modest = claims.emplace_back(control, response_bytes, consumer{"modest"});
  greedy.resize(std::uint64_t{500} << 20);
  modest.resize(1 << 20);
  CAF_CHECK(greedy.exceeds_share() && !modest.exceeds_share() && !greedy.delays_reads());
  auto a = read("a", 3), b = read("b", 2);
  read("gone", 2);
  CAF_CHECK(greedy.delays_reads());
  greedy.resize(0);
  CAF_CHECK_EQUAL(woken, "ababa");
}

CAF_TEST(the retained log follows the free disk space) {
  auto& reader = claims.emplace_back(control, retained_bytes, consumer{"reader"});
  reader.resize(std::uint64_t{2} << 30);
  control->set_available_disk_space(std::uint64_t{100} << 30);
  CAF_CHECK(!reader.exceeds_share());
  control->set_available_disk_space(std::uint64_t{2} << 30);
  CAF_CHECK(reader.exceeds_share());
}

CAF_TEST(a shortage names its largest holder for 30 s but not to other clients) {
  take_all(copies, {"greedy"});
  auto why = claims.emplace_back(control, copies, consumer{"late"}).try_resize(20).error();
  CAF_CHECK(why.code == status::proposal_queue_full && why.message.find("greedy") == std::string::npos);
  claims.clear();
  for (auto age : {0s, 29s})
    CAF_CHECK(control->problems(time_point{age}).at(0).text
              == R"(clients hold 21 of 32, and the largest holder is "greedy" with 21)");
  CAF_CHECK(control->problems(time_point{30s}).empty());
}

CAF_TEST_FIXTURE_SCOPE_END()
