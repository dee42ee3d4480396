/// Messages within a partition: they commit with their cause, or else their channel takes over.
#define CAF_SUITE durable_local_delivery

#include "tests/unit/durable/manual_probes.hpp"

#include <random>

using namespace host_app;

namespace {

struct local_fixture : manual_probes {
  request_batch send_notes(const durable_id& from, const durable_id& to, const std::vector<std::string>& texts) {
    return batch_of(from, script_of([=](probe&, context& here) {
                      for (const auto& each : texts)
                        here.send<probe>(to.name, note{each});
                    }));
  }

  /// From pia to the tally bob.
  template <class... Messages>
  request_batch send_to_bob(const Messages&... messages) {
    return batch_of(pia, script_of([=](probe&, context& here) { (here.send<tally>("bob", messages), ...); }));
  }

  std::size_t channel_rows() const {
    return rows.count(row_kind::outbox) + rows.count(row_kind::inbox) + rows.count(row_kind::channel)
           + rows.count(row_kind::staged_messages) + rows.count(row_kind::staged_receipts);
  }

  void drain_channels() {
    routes_calls = true;
    settle();
    for (auto i = 0; i < 100 && channel_rows() > 0; ++i)
      pass_time(1s);
    CAF_CHECK_EQUAL(channel_rows(), 0U);
  }

  void repair(const durable_id& actor, repair_kind kind) {
    CAF_REQUIRE(result_of<actor_response>(give(repair_actor{actor, kind})).code == status::success);
  }
};

/// Probes forward numbered messages to each other, while handlers, entries and results are delayed and entries fail.
struct shuffled_partition : local_fixture {
  static constexpr std::uint32_t actors = 3;

  explicit shuffled_partition(std::uint32_t seed) : random{seed} {
    cache_bytes = seed % 2 == 0 ? 0 : cache_bytes;
    held_type = "probe";
  }

  static std::size_t increment(probe& self, std::int64_t counter) {
    auto marks = self.rows.get(counter).value_or("") + "x";
    self.rows.put(counter, marks);
    return marks.size();
  }

  void forward(probe& self, context& here, int hops) {
    if (hops == 0) {
      self.add("x");
      return;
    }
    auto to = static_cast<std::uint32_t>(random() % actors);
    auto number = increment(self, to);
    here.send<probe>(probe_of(to).name, script_of([=, this](probe& receiver, context& there) {
                       if (increment(receiver, actors + std::stol(there.sender().value().name)) != number)
                         receiver.add("out of order");
                       forward(receiver, there, hops - 1);
                     }));
  }

  void send_request() {
    auto order = script_of([this](probe& self, context& here) { forward(self, here, 3); });
    auto& batch = sent.emplace_back(batch_of(probe_of(random() % actors), order));
    batch.client_id = 100 + sent.size();
    batch.deadline = now + 1h;
    queue(batch);
  }

  template <class T>
  T take_any(std::vector<T>& from) {
    std::swap(from[random() % from.size()], from.back());
    auto taken = std::move(from.back());
    from.pop_back();
    return taken;
  }

  void append_oldest() {
    auto next = open.proposals.front();
    open.proposals.erase(open.proposals.begin());
    failure result{status::proposal_queue_full, {}};
    if (auto dice = random() % 16; dice == 0) {
      result.code = status::proposal_timeout;
      delayed.emplace_back([this, next] { apply(next); });
    } else if (dice > 1) {
      result = apply(next);
    }
    delayed.emplace_back([next, result] { next.on_done(result); });
  }

  void step() {
    auto dice = random() % 32;
    if (dice == 0) {
      send_request();
    } else if (dice < 4) {
      now += 10ms;
    } else if (dice < 14 && !held.empty()) {
      auto job = take_any(held);
      job.run();
      delayed.push_back(job.on_done);
    } else if (dice < 26 && !delayed.empty()) {
      take_any(delayed)();
    } else if (dice < 29 && !open.proposals.empty()) {
      append_oldest();
    } else if (!open.calls.empty()) {
      route(take_any(open.calls));
    } else if (open.proposals.empty()) {
      commit();
    }
    work();
  }

  std::mt19937 random;
  std::vector<request_batch> sent;
  std::vector<std::function<void()>> delayed;
};

} // namespace

CAF_TEST(no order of handlers and results loses or repeats or reorders a message) {
  for (std::uint32_t seed = 1; seed <= 100; ++seed) {
    shuffled_partition x{seed};
    for (auto i = 0; i < 600; ++i)
      x.step();
    if (seed % 3 == 0) {
      x.delayed.clear();
      x.restart();
    }
    for (const auto& each : x.delayed)
      each();
    x.release_held();
    for (const auto& each : x.sent)
      x.give(each);
    x.drain_channels();
    std::string all;
    for (std::size_t i = 0; i < x.actors; ++i)
      all += x.notes(x.probe_of(i));
    std::erase(all, ' ');
    if (all != std::string(x.sent.size(), 'x'))
      CAF_FAIL("seed " << seed << ": " << x.sent.size() << " requests have left " << all);
  }
}

CAF_TEST_FIXTURE_SCOPE(local_delivery_tests, local_fixture)

CAF_TEST(a local message commits with its cause and leaves no rows) {
  routes_calls = false;
  for (const auto& receiver : {quin, pia}) {
    finish(proposal_for(send_notes(pia, receiver, {"1", "2"})));
    CAF_CHECK_EQUAL(notes(receiver), "1 2");
  }
  CAF_CHECK(entries == 2 && channel_rows() == 0 && open.calls.empty());
}

CAF_TEST(a batch does not wait long for a slow receiver and the push is then a duplicate) {
  held_type = "tally";
  auto task = give(send_to_bob(add{1}));
  CAF_CHECK(open.proposals.empty() && held.size() == 1);
  pass_time(local_delivery_wait);
  CAF_CHECK(status_of(task) == status::success && rows.count(row_kind::outbox) == 1);
  CAF_CHECK(run(batch_of(quin, script_of(scripts.front()))).code
            == request_batch_status::handled); // without another wait
  pass_time(1s, 3);
  release_held();
  drain_channels();
  CAF_CHECK_EQUAL(sum_of(bob), 2);
}

CAF_TEST(a local message that its own push has overtaken is handled once) {
  const auto ray = probe_of(1);
  routes_calls = false;
  use_channels(quin);
  run(send_notes(quin, ray, {"open"}));
  auto open_push = std::exchange(open.calls, {}).at(0);
  held_type = "probe";
  auto withdraw = script_of([&](probe& self, context& here) {
    if (!self.notes.empty())
      throw rejection{"the fee has come first"};
    here.transact<probe>(ray.name, note{"enlisted"});
  });
  auto transaction = give(batch_of(quin, withdraw));
  give(send_notes(pia, quin, {"fee"}));
  auto slow_handler = held.at(0), sender = held.at(1);
  held.clear();
  release_held();
  run_or_hold(sender); // the message now waits behind the transaction, which will have to wait for the open one
  pass_time(local_delivery_wait);
  route(std::exchange(open.calls, {}).at(0));
  run_or_hold(slow_handler);
  pass_time(1ms);
  route(open_push);
  drain_channels();
  CAF_CHECK(status_of(transaction) == status::rejected);
  CAF_CHECK_EQUAL(notes(quin) + ", " + notes(ray), "fee, open");
}

CAF_TEST(local messages do not keep a transaction from starting) {
  auto send_note = [&](std::size_t number) { return queue(send_notes(probe_of(number), quin, {"n"})); };
  held_type = "probe";
  send_note(0);
  work();
  auto transaction =
    queue(batch_of(quin, script_of([](probe&, context& here) { here.transact<tally>("bob", add{1}); })));
  std::size_t rounds = 0;
  for (; rounds < 20 && status_of(transaction) == status::pending; ++rounds) {
    send_note(rounds + 1);
    for (const auto& each : std::exchange(held, {})) {
      each.run();
      each.on_done();
    }
    commit();
  }
  CAF_CHECK_LESS(rounds, 20U);
}

CAF_TEST(a blocked local message waits in its channel) {
  run(batch_of(quin, note{"0"}));
  repair(quin, repair_kind::suspend);
  run(send_notes(pia, quin, {"1", "2"}));
  CAF_CHECK_EQUAL(rows.count(row_kind::outbox), 2U);
  repair(quin, repair_kind::resume);
  drain_channels();
  CAF_CHECK_EQUAL(notes(quin), "0 1 2");
}

CAF_TEST(the channel continues where a full run has stopped) {
  routes_calls = false;
  run(send_to_bob(add{1}, fill{1, 300'000}, add{10}));
  CAF_CHECK(sum_of(bob) == 1 && rows.count(row_kind::inbox) == 1);
  restart();
  drain_channels();
  CAF_CHECK(sum_of(bob) == 11 && rows.count(row_kind::table) == 1);
}

CAF_TEST(a local message does not overtake an open one but passes those of other channels) {
  routes_calls = false;
  run(send_to_bob(fill{1, 300'000}, add{1}));
  run(send_to_bob(add{10}));
  run(send_notes(pia, quin, {"1"}));
  CAF_CHECK(sum_of(bob) == 0 && notes(quin) == "1");
  drain_channels();
  run(send_to_bob(add{100}));
  CAF_CHECK(sum_of(bob) == 111 && channel_rows() == 0);
}

CAF_TEST(a late push does not deliver a purged message after its successor) {
  run(batch_of(quin, note{"0"}));
  repair(quin, repair_kind::suspend);
  routes_calls = false;
  run(send_notes(pia, quin, {"purged"}));
  auto late = std::exchange(open.calls, {}).at(0);
  late.on_done(failure{status::proposal_timeout, "no response"}, {});
  repair(pia, repair_kind::purge);
  repair(quin, repair_kind::resume);
  routes_calls = true;
  run(send_notes(pia, quin, {"1"}));
  CAF_CHECK_EQUAL(notes(quin), "0 1");
  host->on_task(++numbers, late.payload);
  drain_channels();
  CAF_CHECK_EQUAL(notes(quin), "0 1");
}

CAF_TEST(a message whose cause is discarded has no effect wherever it is) {
  enum class stage { queued, running, in_next_batch, elided };
  for (auto reached : {stage::queued, stage::running, stage::in_next_batch, stage::elided}) {
    restart(); // forgets the full disk, which turns local delivery off
    held_type = reached == stage::elided ? "" : "tally";
    if (reached == stage::queued)
      give(batch_of(bob, look{}));
    auto task = give(send_to_bob(add{1}));
    auto read = give(batch_of(bob, look{}));
    now += local_delivery_wait;
    auto cause = take_proposal();
    CAF_CHECK(content_of(cause).inserts.empty() == (reached == stage::elided));
    if (reached == stage::in_next_batch)
      release_held();
    work();
    cause.on_done({status::disk_full, "full"});
    release_held();
    drain_channels();
    CAF_CHECK(status_of(task) == status::disk_full && sum_in(result_of(read)) == 0);
    CAF_CHECK_EQUAL(rows.size(), 0U);
  }
}

CAF_TEST(actors that keep each other busy do not hold a batch open) {
  durable_test::script ball;
  ball = script_of([&](probe& self, context& here) {
    if (self.add(std::to_string(self.notes.size() + 1)) <= 100)
      here.send<probe>(here.name() == pia.name ? quin.name : pia.name, ball);
  });
  auto first = proposal_for(batch_of(pia, ball));
  CAF_CHECK_LESS(handler_runs(), 50U);
  finish(first);
  drain_channels();
  CAF_CHECK_EQUAL(notes(quin), durable_test::numbers(1, 100));
}

CAF_TEST(a receiver that runs ahead of the log sees its uncommitted table rows) {
  run(batch_of(quin, script_of([](probe& self, context&) {
                 for (auto key : {1, 2, 3})
                   self.rows.put(key, "old");
               })));
  give(batch_of(quin, script_of([](probe& self, context&) {
                  self.rows.erase(2);
                  self.rows.put(3, "changed");
                  self.rows.put(4, "new");
                })));
  auto list = script_of([](probe& self, context&) {
    for (const auto& [key, value] : self.rows.list(10))
      self.add(value);
    self.add(self.rows.get(2).value_or("none") + "," + self.rows.get(4).value_or("none"));
    self.rows.erase(4);
  });
  give(batch_of(pia, script_of([&](probe&, context& here) { here.send<probe>(quin.name, list); })));
  CAF_CHECK(open.proposals.size() == 2 && handler_runs() == 4);
  CAF_CHECK_EQUAL(notes(quin), "old changed new none,new");
  CAF_CHECK(rows.count(row_kind::table) == 2 && channel_rows() == 0);
}

CAF_TEST_FIXTURE_SCOPE_END()
