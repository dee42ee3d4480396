/// When the workers of a node start and end.
#define CAF_SUITE worker_core
#include <caf/test/unit_test.hpp>

#include "actors/node/worker_core.hpp"

using namespace kommander;
using namespace std::chrono_literals;

namespace {

constexpr partition_id p{1}, q{2};

worker_scope scope_of(std::uint64_t term) {
  return {raft_term{term}, {generation{1}, hash_range{0, 99}}};
}

struct staged_core {
  /// Returns the actions as "step registration/partition".
  std::string orders() {
    constexpr const char* names[] = {"start", "request_exit", "kill", "abandon", "log_error", "release"};
    std::string text;
    for (const auto& order : core.take_actions())
      text += std::string{text.empty() ? "" : ", "} + names[static_cast<int>(order.kind)] + " "
              + std::to_string(order.worker.registration) + "/" + to_string(order.worker.partition);
    return text;
  }

  std::string after(time_span time) {
    core.tick(now += time);
    return orders();
  }

  time_point now{1s};
  worker_core core;
};

} // namespace

CAF_TEST(the backoff doubles up to its maximum and a stable run resets it) {
  staged_core x;
  x.core.set_scope(p, scope_of(1), x.now);
  x.core.add(1, p, "w", x.now);
  CAF_CHECK(x.orders() == "start 1/1");
  for (auto pause : {100, 200, 400, 800, 1600, 3200, 6400, 12800, 25600, 30000, 30000}) {
    x.core.on_started({1, p}, {}, x.now);
    x.core.on_exited({1, p}, "no luck", x.now);
    CAF_CHECK(x.after(std::chrono::milliseconds{pause - 1}) == "log_error 1/1");
    CAF_CHECK(x.after(1ms) == "start 1/1");
  }
  x.core.on_started({1, p}, {}, x.now);
  x.after(9s);
  CAF_CHECK(x.core.problems().size() == 1);
  x.after(1s);
  CAF_CHECK(x.core.problems().empty() && x.core.is_idle());
  x.core.on_exited({1, p}, "no luck", x.now);
  CAF_CHECK(x.after(100ms) == "log_error 1/1, start 1/1");
}

CAF_TEST(a blocked factory is reported and delays only its own registration) {
  staged_core x;
  x.core.add(1, std::nullopt, "slow", x.now);
  x.core.add(2, q, "quick", x.now);
  x.core.set_scope(p, scope_of(1), x.now);
  x.core.set_scope(q, scope_of(1), x.now);
  CAF_CHECK(x.orders() == "start 1/1, start 2/2");
  x.core.on_started({2, q}, {}, x.now);
  CAF_CHECK(x.after(10s) == "log_error 1/1");
  CAF_CHECK(x.after(1h).empty() && x.core.problems().size() == 1);
  x.core.on_started({1, p}, {}, x.now);
  CAF_CHECK(x.orders() == "start 1/2" && x.core.problems().empty());
}

CAF_TEST(a worker that arrives after its term gets no request and ends before its successor starts) {
  staged_core x;
  x.core.add(1, p, "w", x.now);
  x.core.set_scope(p, scope_of(1), x.now);
  x.core.set_scope(p, scope_of(2), x.now);
  CAF_CHECK(x.orders() == "start 1/1");
  x.core.on_started({1, p}, {}, x.now);
  CAF_CHECK(x.orders() == "request_exit 1/1");
  CAF_CHECK(x.core.receiver(p, "w", 5).error().code == status::no_worker);
  x.core.on_exited({1, p}, "user_shutdown", x.now);
  auto next = x.core.take_actions();
  CAF_CHECK(next.size() == 1 && next[0].scope == scope_of(2));
  x.core.on_started({1, p}, {}, x.now);
  CAF_CHECK(x.core.receiver(p, "w", 99).ok());
  CAF_CHECK(x.core.receiver(p, "w", 100).error().code == status::partition_moved);
}

CAF_TEST(a registration is released after its last worker and its name is free then) {
  staged_core x;
  x.core.set_scope(p, scope_of(1), x.now);
  x.core.add(1, p, "w", x.now);
  x.core.remove(1, x.now);
  x.core.add(2, p, "w", x.now);
  x.core.on_started({1, p}, {}, x.now);
  CAF_CHECK(x.orders() == "start 1/1, request_exit 1/1");
  CAF_CHECK(x.after(2s) == "log_error 1/1, kill 1/1");
  CAF_CHECK(x.after(2s) == "abandon 1/1, start 2/1, release 1/0");
}
