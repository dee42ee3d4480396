#define CAF_SUITE client_core

#include "actors/routing/client_sessions.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

constexpr partition_id p{1};
constexpr partition_id q{2};
constexpr std::uint64_t start = 1'800'000'000'000'000;

client_sessions new_sessions() {
  return client_sessions{{.seed = 5, .window_max = 4, .sessions_max = 1}};
}

} // namespace

CAF_TEST(each partition has its own session with time based sequence numbers) {
  auto x = new_sessions();
  auto first = x.assign(p, start);
  auto other = x.assign(q, start);
  CAF_CHECK_EQUAL(first.sequence, start);
  CAF_CHECK_EQUAL(other.sequence, start);
  CAF_CHECK(first.client);
  CAF_CHECK(first.client != other.client);
}

CAF_TEST(numbers stay within the window of the oldest pending request) {
  auto x = new_sessions();
  auto oldest = x.assign(p, start);
  std::vector<session_number> others;
  while (x.has_capacity(p))
    others.push_back(x.assign(p, start + 1000));
  CAF_CHECK_EQUAL(others.size(), 3u);
  CAF_CHECK(x.has_capacity(q));
  for (const auto& y : others)
    x.release(y);
  CAF_CHECK(!x.has_capacity(p)); // the oldest request is still open
  x.release(oldest);
  CAF_CHECK(x.has_capacity(p));
}

CAF_TEST(further sessions begin only when all windows are full and each one is closed) {
  client_sessions x{{.window_max = 4, .sessions_max = 3}};
  std::vector<session_number> open;
  while (x.has_capacity(p))
    open.push_back(x.assign(p, start));
  CAF_REQUIRE_EQUAL(open.size(), 12u);
  for (std::size_t i = 0; i < open.size(); ++i)
    CAF_CHECK(open[i] == (session_number{open[i / 4 * 4].client, start + i % 4}));
  CAF_CHECK_EQUAL(x.closing_sequence_numbers().size(), 3u);
  for (const auto& each : open)
    CAF_CHECK(x.release(each) == p);
  auto next = x.assign(p, start);
  CAF_CHECK(next.client == open.front().client);
  x.forget(p);
  x.release(next);
  CAF_CHECK_EQUAL(x.size(), 0u);
}

CAF_TEST(an idle session continues with the time but never goes back) {
  auto x = new_sessions();
  auto first = x.assign(p, start);
  x.release(first);
  auto second = x.assign(p, start + 1000);
  CAF_CHECK(second == (session_number{first.client, start + 1000}));
  x.release(second);
  CAF_CHECK_EQUAL(x.assign(p, 0).sequence, start + 1001);
  CAF_CHECK(x.closing_sequence_numbers().at(0).second == (session_number{first.client, start + 1002}));
}

CAF_TEST(an expired session is replaced but pending requests keep their numbers) {
  auto x = new_sessions();
  auto first = x.assign(p, start);
  auto second = x.assign(p, start);
  x.on_expired(first, 0, start);
  auto fresh = x.assign(p, start);
  CAF_CHECK(fresh.client != first.client);
  CAF_CHECK_EQUAL(x.size(), 2u);
  x.release(second);
  CAF_CHECK_EQUAL(x.size(), 1u);
  CAF_CHECK(x.assign(p, start) == (session_number{fresh.client, start + 1}));
}

CAF_TEST(a rejection corrects a clock that is behind or ahead) {
  for (auto clock : {std::uint64_t{0}, 2 * start}) {
    auto x = new_sessions();
    x.on_expired(x.assign(p, clock), start, clock);
    CAF_CHECK_EQUAL(x.assign(p, clock + 5).sequence, start + 5);
  }
}

CAF_TEST(the session of a removed partition ends) {
  auto x = new_sessions();
  auto open = x.assign(p, start);
  x.forget(p);
  CAF_CHECK_EQUAL(x.size(), 1u); // it has a pending request
  CAF_CHECK(x.closing_sequence_numbers().empty());
  x.release(open);
  CAF_CHECK_EQUAL(x.size(), 0u);
}

CAF_TEST(clients with different seeds have different ids) {
  client_sessions x{{.seed = 1}};
  client_sessions y{{.seed = 2}};
  CAF_CHECK(x.assign(p, start).client != y.assign(p, start).client);
}
