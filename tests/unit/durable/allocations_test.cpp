/// Allocations per request, with 256 in flight. Virtual time runs three nodes and the client on the counting thread.
#define CAF_SUITE durable_allocations

#include <caf/test/unit_test.hpp>

#include "tests/support/allocation.hpp"
#include "tests/unit/durable/inspected_cluster.hpp"

namespace allocations_test {

using namespace durable_test;
using namespace std::chrono_literals;

struct deposit {};
KOMMANDER_FIELDS(deposit)

struct transfer {
  std::string to;
};
KOMMANDER_FIELDS(transfer, to)

struct get_balance {};
KOMMANDER_FIELDS(get_balance)

struct account {
  std::int64_t balance = 0;

  std::int64_t on(const deposit&) {
    return ++balance;
  }

  std::int64_t on(const transfer& order, context& here) {
    here.send<account>(order.to, deposit{});
    return --balance;
  }

  std::int64_t on(const get_balance&) const {
    return balance;
  }
};
KOMMANDER_FIELDS(account, balance)
KOMMANDER_DURABLE(account, deposit, transfer, get_balance)

constexpr std::size_t in_flight = 256, accounts = 4 * in_flight;

transfer to_transfer(std::size_t sender) {
  return {"a" + std::to_string((sender + 300) % accounts)};
}

class counted_cluster : public inspected_cluster {
public:
  explicit counted_cluster(std::uint32_t partitions)
    : inspected_cluster{testing::release_of<account>(), {.partitions = partitions}} {
    send_to_each("a", to_transfer); // creates the accounts, and teaches the hosts each other's key ranges
  }

  /// Sends `make_message(i)` to each account, and returns the allocations per request until all work is done.
  template <class MakeMessage>
  double send_to_each(const std::string& prefix, MakeMessage make_message) {
    const auto before = test::allocation_count();
    for (std::size_t first = 0; first < accounts; first += in_flight) {
      std::vector<testing::pending_ptr<failure_or<std::int64_t>>> open;
      for (auto i = first; i < first + in_flight; ++i)
        open.push_back(call_async<account>(prefix + std::to_string(i), make_message(i)));
      for (const auto& each : open)
        must(await(each));
    }
    run_for(1s);
    const auto result = static_cast<double>(test::allocation_count() - before) / accounts;
    CAF_MESSAGE("allocations per request: " << result);
    return result;
  }
};

/// The limits leave about a fifth of room. About 35 allocations of each request belong to the client and the test kit.
CAF_TEST(a request needs few allocations) {
  auto to_deposit = [](std::size_t) { return deposit{}; };
  const auto read_limit = kommander::cafx::major_version == 0 ? 78.0 : 85.0; // a read takes 80 with CAF 1.x
  for (std::uint32_t partitions : {1U, 3U}) {
    counted_cluster cluster{partitions};
    CAF_CHECK_LESS(cluster.send_to_each("a", to_deposit), 85.0);
    CAF_CHECK_LESS(cluster.send_to_each("a", to_transfer), partitions == 1 ? 125.0 : 170.0);
    CAF_CHECK_LESS(cluster.send_to_each("b", to_deposit), 105.0);
    CAF_CHECK_LESS(cluster.send_to_each("a", [](std::size_t) { return get_balance{}; }), read_limit);
  }
}

} // namespace allocations_test
