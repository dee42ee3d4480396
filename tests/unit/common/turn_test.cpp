/// Actors that run on the thread which has woken them.
#define CAF_SUITE turn
#include <caf/test/unit_test.hpp>

#include "kommander/detail/turn.hpp"
#include "kommander/testing/virtual_scheduler.hpp"

using namespace kommander;
using detail::turn;

namespace {

/// Notes each number, and passes it on.
class relay : public detail::prompt_actor<caf::event_based_actor> {
public:
  relay(caf::actor_config& config, std::vector<int>* seen, caf::actor next)
    : prompt_actor{config},
      seen_{seen},
      next_{std::move(next)} {}

  caf::behavior make_behavior() override {
    return {[this](int number) {
      seen_->push_back(number);
      send(next_, number + 1);
    }};
  }

private:
  std::vector<int>* seen_;
  caf::actor next_;
};

struct virtual_config : caf::actor_system_config {
  virtual_config() {
    testing::use_virtual_time(*this);
  }
};

/// Its scheduler runs nothing by itself.
struct fixture {
  caf::actor idle_relay(caf::actor next = {}) {
    auto made = system.spawn<relay>(&seen, std::move(next));
    scheduler.settle();
    return made;
  }

  std::vector<int> seen;
  virtual_config config;
  caf::actor_system system{config};
  testing::virtual_scheduler scheduler{system, 1};
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(turn_tests, fixture)

CAF_TEST(a turn runs a chain of prompt actors but no actor of the application) {
  auto application =
    system.spawn([this]() -> caf::behavior { return {[this](int number) { seen.push_back(number); }}; });
  auto first = idle_relay(idle_relay(application));
  {
    turn outer{system};
    {
      turn inner{system};
      caf::anon_send(first, 1);
    }
    CAF_CHECK(seen.empty());
  }
  CAF_CHECK((seen == std::vector{1, 2}));
  scheduler.settle();
  CAF_CHECK((seen == std::vector{1, 2, 3}));
}

CAF_TEST(an actor of the application can wait for the end of the turn) {
  auto application =
    system.spawn([this]() -> caf::behavior { return {[this](int number) { seen.push_back(number); }}; });
  auto sender = idle_relay();
  {
    turn woken{system};
    auto* context = turn::context_for(*static_cast<relay*>(caf::actor_cast<caf::abstract_actor*>(sender)));
    cafx::enqueue(caf::actor_cast<caf::strong_actor_ptr>(application), nullptr, caf::make_message(1), context);
    scheduler.settle();
    CAF_CHECK(seen.empty());
  }
  CAF_CHECK(seen.empty());
  scheduler.settle();
  CAF_CHECK(seen == std::vector{1});
}

CAF_TEST(the rest of a large round goes to the scheduler) {
  std::vector<caf::actor> all(turn::jobs_max + 2);
  std::ranges::generate(all, [this] { return idle_relay(); });
  {
    turn woken{system};
    for (const auto& each : all)
      caf::anon_send(each, 1);
  }
  CAF_CHECK_EQUAL(seen.size(), turn::jobs_max);
  scheduler.settle();
  CAF_CHECK_EQUAL(seen.size(), all.size());
}

CAF_TEST(a full turn also runs the actor that collects its output) {
  auto collector = idle_relay();
  std::vector<caf::actor> all(turn::jobs_max);
  std::ranges::generate(all, [&] { return idle_relay(collector); });
  {
    turn woken{system};
    for (const auto& each : all)
      caf::anon_send(each, 1);
  }
  CAF_CHECK_EQUAL(seen.size(), 2 * all.size());
  scheduler.settle();
}

CAF_TEST(the scheduler continues with a busy actor in order) {
  auto busy = idle_relay();
  {
    turn woken{system};
    for (auto i = 0; i < 1000; ++i)
      caf::anon_send(busy, i);
  }
  CAF_CHECK(!seen.empty() && seen.size() < 1000);
  scheduler.settle();
  CAF_CHECK(seen.size() == 1000 && std::ranges::is_sorted(seen));
}

CAF_TEST(a turn runs no actor of another system) {
  fixture other;
  auto foreign = other.idle_relay();
  {
    turn woken{system};
    caf::anon_send(foreign, 1);
  }
  CAF_CHECK(other.seen.empty());
  other.scheduler.settle();
  CAF_CHECK_EQUAL(other.seen.size(), 1u);
}

CAF_TEST_FIXTURE_SCOPE_END()
