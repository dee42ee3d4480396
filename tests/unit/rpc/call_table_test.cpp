/// Pending requests and concurrent calls between nodes.
#define CAF_SUITE node_request

#include "actors/rpc/call_table.hpp"

#include <caf/test/unit_test.hpp>

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr raft_id peer{2};
constexpr raft_id other{3};
constexpr time_point start{};

call_table small() {
  return call_table{{.timeout = 10s, .base = 1000, .open_max = 3, .calls_per_peer_max = 2, .dedup_window = 4}};
}

} // namespace

CAF_TEST(ids ascend from the base and none is used twice) {
  auto x = small();
  CAF_CHECK_EQUAL(x.open(start).value(), 1001u);
  CAF_CHECK(x.close(call_id{1001}));
  CAF_CHECK_EQUAL(x.open(start).value(), 1002u);
}

CAF_TEST(the number of pending requests is limited) {
  auto x = small();
  auto first = x.open(start);
  x.open(start);
  x.open(start);
  CAF_CHECK(!x.open(start));
  x.close(first);
  CAF_CHECK(x.open(start));
}

CAF_TEST(only the asked node can respond and only a pending request) {
  auto x = small();
  auto id = x.open(start);
  CAF_CHECK(!x.expects(id, peer));
  CAF_CHECK(!x.is_sent(id));
  x.sent(id, peer);
  CAF_CHECK(x.is_sent(id));
  CAF_CHECK(x.expects(id, peer));
  CAF_CHECK(x.expects(id, raft_id{(7ull << 32) + peer.value()})); // the request may not name the disk
  CAF_CHECK(!x.expects(id, other));
  CAF_CHECK(!x.expects(id, raft_id{}));
  CAF_CHECK(x.close(id));
  CAF_CHECK(!x.expects(id, peer));
  CAF_CHECK(!x.close(id));
  CAF_CHECK(x.is_idle());
}

CAF_TEST(a request that was not sent expects no response) {
  auto x = small();
  CAF_CHECK(!x.expects(x.open(start), raft_id{}));
}

CAF_TEST(requests expire after their timeout) {
  auto x = small();
  auto first = x.open(start);
  auto second = x.open(start + 3s);
  CAF_CHECK(x.expired(start + 9s).empty());
  CAF_CHECK(x.expired(start + 10s) == std::vector{first});
  CAF_CHECK(x.expired(start + 13s) == (std::vector{first, second}));
  x.close(first);
  CAF_CHECK(x.expired(start + 13s) == std::vector{second});
}

CAF_TEST(the number of concurrent calls per peer is limited) {
  using enum call_table::admission;
  auto x = small();
  CAF_CHECK(x.admit(peer, call_id{1}, start) == admitted);
  CAF_CHECK(x.admit(peer, call_id{2}, start) == admitted);
  CAF_CHECK(x.admit(peer, call_id{3}, start) == rejected);
  CAF_CHECK(x.admit(other, call_id{3}, start) == admitted);
  x.served(peer, call_id{1});
  CAF_CHECK(x.admit(peer, call_id{4}, start) == admitted);
}

CAF_TEST(a call without a response stops counting after its timeout) {
  using enum call_table::admission;
  auto x = small();
  CAF_CHECK(x.admit(peer, call_id{1}, start) == admitted);
  CAF_CHECK(x.admit(peer, call_id{2}, start + 3s) == admitted);
  CAF_CHECK(x.admit(peer, call_id{3}, start + 9s) == rejected);
  CAF_CHECK(x.admit(peer, call_id{3}, start + 10s) == duplicate); // its caller has got the rejection
  CAF_CHECK(x.admit(peer, call_id{4}, start + 10s) == admitted);
  CAF_CHECK(x.admit(peer, call_id{5}, start + 10s) == rejected);
  x.served(peer, call_id{1}); // too late
  CAF_CHECK(x.admit(peer, call_id{6}, start + 10s) == rejected);
}

CAF_TEST(a duplicate call runs once) {
  using enum call_table::admission;
  auto x = small();
  for (std::uint64_t i = 1; i <= 5; ++i) {
    CAF_CHECK(x.admit(peer, call_id{i}, start) == admitted);
    x.served(peer, call_id{i});
    CAF_CHECK(x.admit(peer, call_id{i}, start) == duplicate);
  }
  CAF_CHECK(x.admit(peer, call_id{2}, start) == duplicate);
  CAF_CHECK(x.admit(other, call_id{2}, start) == admitted); // other nodes use the same numbers
  CAF_CHECK(x.admit(peer, call_id{1}, start) == admitted);  // the oldest call is forgotten
}
