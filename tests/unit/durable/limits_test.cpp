/// Limits of durable actors that concern time and the keys of tables.
#define CAF_SUITE durable_limits

#include "tests/unit/durable/probe.hpp"

#include <caf/test/unit_test.hpp>

using namespace durable_test;

namespace {

struct remember {
  std::string key;
};
KOMMANDER_FIELDS(remember, key)

struct glossary {
  table<std::string, bool> keys;

  void on(const remember& order) {
    keys.put(order.key, true);
  }
};
KOMMANDER_FIELDS(glossary, keys)
KOMMANDER_DURABLE(glossary, remember)

/// Returns a message for `bob`. Its handler takes `time` by the clock of its node, and adds a note.
script slow_script(probe_cluster& x, const std::chrono::milliseconds& time) {
  auto clock = must(x.call(x.leader_of(x.second), get_clock{}));
  return x.script_of([clock, &time](probe& self, context&) {
    auto later = clock.now();
    later.time += static_cast<std::uint64_t>(time.count()) << hlc_timestamp::counter_bits;
    must(detail::follow_peer_clock(clock, later)); // the retries add up to more than `advance` allows
    self.notes.push_back(std::to_string(self.notes.size() + 1));
  });
}

} // namespace

CAF_TEST(slow handlers work off a backlog that takes longer than any timeout) {
  probe_cluster x;
  std::chrono::milliseconds time{400};
  auto slow = slow_script(x, time);
  must(x.run(x.ann, [&](probe&, context& here) {
    for (auto i = 0; i < 100; ++i)
      here.send<probe>(x.bob, slow);
  }));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(x.bob), numbers(1, 100));
}

CAF_TEST(a message takes effect once although the log clock jumps during its handler) {
  probe_cluster x;
  std::chrono::milliseconds time{31'000};
  auto slow = slow_script(x, time);
  must(x.run(x.ann, [&](probe&, context& here) { here.send<probe>(x.bob, slow); }));
  x.run_for(20s);
  CAF_CHECK(x.problems().empty());
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(x.bob), "1");
}

CAF_TEST(a timer runs once although the log clock jumps during its handler) {
  probe_cluster x;
  std::chrono::milliseconds time{31'000};
  auto slow = slow_script(x, time);
  must(x.run(x.bob, [&](probe&, context& here) { here.send_after("t", 1s, slow); }));
  x.run_for(20s);
  CAF_CHECK_EQUAL(x.notes(x.bob), "1");
}

CAF_TEST(each effect of a burst runs once) {
  probe_cluster x;
  x.network->set_faults({.delay_min = 2ms, .delay_max = 2ms});
  must(x.run(x.ann, [](probe&, context& here) {
    for (auto i = 0; i < 12'000; ++i)
      here.emit(mail{});
  }));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.mails.size(), 12'000U);
}

CAF_TEST(the key of a table has a limit) {
  testing::standalone_actor<glossary> words;
  CAF_CHECK(words.call(remember{std::string(durable_name_bytes_max - 2, 'k')}).ok());
  auto longer = words.call(remember{std::string(durable_name_bytes_max - 1, 'k')});
  CAF_CHECK(code_of(longer) == status::payload_too_large && says(longer, std::to_string(durable_name_bytes_max)));
  CAF_CHECK_EQUAL(words.state().keys.size(), 1U);
}

CAF_TEST(a long rejection reason is truncated) {
  probe_cluster x;
  auto ended = x.run(x.ann, [](probe&, context&) { throw rejection{std::string(2000, 'r')}; });
  CAF_CHECK(says(ended, std::string(1024, 'r')) && !says(ended, std::string(1025, 'r')));
}
