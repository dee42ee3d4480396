/// Costs of durable actors: rows that remain, entries, and idle partitions. Also tables, and `destroy`.
#define CAF_SUITE durable_bounds

#include "tests/unit/durable/probe.hpp"

#include <caf/test/unit_test.hpp>

using namespace durable_test;

namespace {

void fill(probe_cluster& x, std::int64_t rows, std::size_t size = 1) {
  for (std::int64_t first = 0; first < rows; first += 1000)
    must(x.run(x.ann, [=](probe& self, context&) {
      for (auto key = first; key < first + 1000; ++key)
        self.rows.put(key, std::string(size, 'x'));
    }));
}

std::string keys_of(const probe& self) {
  auto text = std::to_string(self.rows.size()) + ":";
  for (const auto& each : self.rows.list(5))
    text += " " + std::to_string(each.first);
  return text;
}

} // namespace

CAF_TEST(after all work and the retention the store has the states and nothing else) {
  probe_cluster x{{}, {.key_retention = 1min}};
  x.failing = {"rejected"};
  for (std::size_t node = 0; node <= 3; ++node) {
    auto work = [&](probe& self, context& here) {
      self.rows.put(1, "kept");
      here.send<probe>(x.bob, note{"sent"});
      here.send<probe>("never created", parcel{"rejected"});
      here.send_after("t", 1s, note{"fired"});
      here.emit(mail{"mailed"});
    };
    must(x.run(x.ann, work, {"key" + std::to_string(node), node}));
    x.call<probe>("only rejections", note{"rejected"}, {"key", node});
  }
  x.split_at<probe>(x.ann);
  CAF_CHECK(x.rows()[row_kind::key] == 5U);
  CAF_CHECK_EQUAL(x.rows_after_retention("a2 t1"), "a2 t1");
  x.run_for(10s);
  for (const auto& each : x.owners())
    CAF_CHECK(x.is_quiescent(each.id));
  x.check_replicas();
}

CAF_TEST(a key expires although it is in another partition whenever it falls due) {
  probe_cluster x{{}, {.key_retention = 1min}};
  must(x.call<probe>(x.ann, note{"once"}, {"key"}));
  auto home = x.partition_of<probe>(x.ann);
  auto start = x.now();
  for (auto minute = 1; minute <= 5; ++minute) {
    x.run_for(start + minute * 1min - 15s - x.now());
    auto away = x.split_at<probe>(x.ann);
    if (minute == 1)
      CAF_CHECK(x.rows()[row_kind::key] == 1U);
    x.run_for(30s);
    x.merge(home, away);
  }
  CAF_CHECK(x.rows()[row_kind::key] == 0U);
}

CAF_TEST(idle actors and distant timers and keys leave their partitions quiescent) {
  probe_cluster x;
  x.failing = {"rejected"};
  for (auto i = 0; i < 50; ++i)
    must(x.run(std::to_string(i), [](probe&, context& here) { here.send_after("t", 24h, note{"fired"}); }, {"key"}));
  x.call<probe>("no state", note{"rejected"}, {"key"});
  x.run_for(3min);
  auto before = x.entries(x.first) + x.entries(x.second);
  auto wakings = 0;
  for (auto end = x.now() + 5min; x.now() < end; x.run_for(1s))
    wakings += x.status_of(1, x.first).quiesced && x.status_of(1, x.second).quiesced ? 0 : 1;
  CAF_CHECK_EQUAL(wakings, 0);
  CAF_CHECK_EQUAL(x.entries(x.first) + x.entries(x.second), before);
}

CAF_TEST(one request costs one entry and the requests of a busy actor share their commit batches) {
  probe_cluster x;
  x.network->set_faults({.delay_min = 2ms, .delay_max = 2ms});
  x.await_opening(x.ann);
  auto before = x.entries(x.first);
  must(x.call<probe>(x.ann, note{"0"}));
  CAF_CHECK_EQUAL(x.entries(x.first), before + 1);
  std::vector<testing::pending_ptr<failure_or<std::uint64_t>>> open;
  for (std::size_t i = 0; i < 400; ++i)
    open.push_back(x.call_async<probe>(x.ann, note{"x"}, {.node = i % 4}));
  std::set<std::uint64_t> responses;
  for (const auto& each : open)
    responses.insert(must(x.await(each)));
  CAF_CHECK_EQUAL(responses.size(), 400U);
  CAF_CHECK_LESS_OR_EQUAL(x.entries(x.first), before + 10);
}

// -- tables -----------------------------------------------------------------------------------------------------------

CAF_TEST(a table merges stored rows with the changes of its handler) {
  probe_cluster x;
  fill(x, 1000);
  must(x.run(x.ann, [](probe& self, context&) {
    self.rows.put(-7, "negative");
    self.rows.put(2, "replaced");
    self.notes = {std::to_string(self.rows.erase(1)), std::to_string(self.rows.erase(1)), keys_of(self),
                  self.rows.list(1, 1).at(0).second, self.rows.first().value().second};
  }));
  CAF_CHECK_EQUAL(x.notes(x.ann), "1 0 1000: -7 0 2 3 4 replaced negative");
  x.split_at<probe>(x.ann);
  CAF_CHECK_EQUAL(x.look(x.ann, keys_of), "1000: -7 0 2 3 4");
  CAF_CHECK_EQUAL(x.look(x.bob, keys_of), "0:");
}

CAF_TEST(a table that is used as a queue finds a key below its removed ones) {
  probe_cluster x;
  fill(x, 1000);
  must(x.run(x.ann, [](probe& self, context&) {
    for (auto i = 0; i < 998; ++i)
      self.rows.erase(self.rows.first().value().first);
  }));
  CAF_CHECK_EQUAL(x.look(x.ann, keys_of), "2: 998 999");
  must(x.run(x.ann, [](probe& self, context&) { self.rows.put(5, "again"); }));
  CAF_CHECK_EQUAL(x.look(x.ann, keys_of), "3: 5 998 999");
}

CAF_TEST(a cleared table is empty at once and its rows go later) {
  probe_cluster x;
  fill(x, 3000);
  must(x.run(x.ann, [](probe& self, context&) { self.rows.clear(), self.rows.put(7, "new"); }));
  CAF_CHECK_EQUAL(x.look(x.ann, keys_of), "1: 7");
  CAF_CHECK_EQUAL(x.rows_after_retention("a1 t1"), "a1 t1");
  CAF_CHECK_EQUAL(x.look(x.ann, keys_of), "1: 7");
}

// -- destroy ----------------------------------------------------------------------------------------------------------

CAF_TEST(destroy removes the state and the timers and a table that is larger than an entry) {
  probe_cluster x;
  fill(x, 6000, 1000);
  must(x.run(x.ann, [](probe& self, context& here) {
    self.notes = {"old"};
    here.send_after("soon", 2s, note{"old timer"});
    here.send_after("distant", 24h, note{"old timer"});
  }));
  must(x.run(x.ann, [](probe&, context& here) { here.send_after("last", 1s, note{"old timer"}), here.destroy(); }));
  CAF_CHECK_EQUAL(x.look(x.ann, keys_of) + x.notes(x.ann), "0:");
  x.fail_over(x.ann);
  CAF_CHECK_EQUAL(x.rows_after_retention(""), "");
  CAF_CHECK(x.runs.empty());
}

CAF_TEST(a recreated actor keeps its new rows and timers while the old ones are deleted) {
  probe_cluster x;
  fill(x, 3000);
  must(x.run(x.ann, [](probe&, context& here) { here.send_after("t", 1s, note{"old"}); }));
  x.call_async<probe>(x.ann, x.script_of([](probe&, context& here) { here.destroy(); }));
  must(x.run(x.ann, [](probe& self, context& here) {
    self.rows.put(2999, "new");
    here.send_after("t", 5s, note{"new"});
  }));
  CAF_CHECK_EQUAL(x.rows_after_retention("a1 t1"), "a1 t1");
  CAF_CHECK_EQUAL(x.look(x.ann, keys_of), "1: 2999");
  CAF_CHECK_EQUAL(x.notes(x.ann), "new");
}

CAF_TEST(messages and effects and keys outlive destroy) {
  probe_cluster x;
  auto last_will = x.script_of([&](probe&, context& here) {
    here.send<probe>(x.bob, note{"sent"});
    here.emit(mail{"mailed"});
    here.destroy();
  });
  must(x.call<probe>(x.ann, last_will, {"key"}));
  x.run_for(5min);
  must(x.call<probe>(x.ann, last_will, {"key", 1}));
  x.wait_until_idle();
  CAF_CHECK_EQUAL(x.notes(x.bob), "sent");
  CAF_CHECK_EQUAL(x.mails.size(), 1U);
  CAF_CHECK_EQUAL(x.counts().actors, 1U);
}

CAF_TEST(the messages of an actor arrive after all its earlier rows have gone) {
  probe_cluster x;
  for (auto i = 1; i <= 3; ++i) {
    must(
      x.run(x.ann, [&](probe&, context& here) { here.send<probe>(x.bob, note{std::to_string(i)}), here.destroy(); }));
    CAF_CHECK_EQUAL(x.rows_after_retention("a1"), "a1");
  }
  CAF_CHECK_EQUAL(x.notes(x.bob), "1 2 3");
}
