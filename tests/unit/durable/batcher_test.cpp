/// The batcher core of a durable client. The test plays the hosts and controls the time.
#define CAF_SUITE durable_batcher

#include "actors/durable/client/batcher_core.hpp"

#include <caf/test/unit_test.hpp>

#include <random>

#include "actors/durable/bundler.hpp"
#include "tests/support/attempt_table.hpp"
#include "tests/support/text.hpp"

using namespace kommander;
using namespace kommander::durable;
using namespace std::chrono_literals;

namespace {

const durable_id ann{"account", "ann"}, bob{"account", "bob"};
constexpr millis log_start{1'000'000'000};

request_batch batch_in(const batch_attempt& attempt) {
  return std::get<request_batch>(decode<host_task>(attempt.payload).value());
}

std::string texts_in(const batch_attempt& attempt) {
  std::string all;
  for (const auto& each : batch_in(attempt).requests)
    all += each.message.payload.view();
  return all;
}

struct desk {
  explicit desk(batcher_options options = {.id = 7, .clock_offset = log_start}) : core{options} {}

  void add(const std::string& text, const durable_id& to = ann) {
    auto note = [this, text](failure_or<bytes> got) { CAF_CHECK(ends.emplace(text, std::move(got)).second); };
    core.add(to, {{"deposit", bytes::copy(text)}}, note, now);
  }

  /// Lets time pass until an attempt is due. Unset: all requests have ended.
  std::optional<batch_attempt> wait() {
    while (auto due = core.next_due()) {
      now = std::max(now, *due);
      if (auto attempts = core.take_attempts(now); !attempts.empty()) {
        CAF_REQUIRE(attempts.size() == 1);
        return attempts.front();
      }
    }
    return std::nullopt;
  }

  batch_attempt next() {
    auto attempt = wait();
    CAF_REQUIRE(attempt.has_value());
    return *attempt;
  }

  void reply(const batch_attempt& to, const request_batch_result& what) {
    core.on_response(to.actor, to.id, encode(what), now);
  }

  /// Responds to the first requests with their own texts.
  void handle(const batch_attempt& to, std::size_t most = SIZE_MAX) {
    request_batch_result handled{request_batch_status::handled, log_time()};
    for (const auto& each : batch_in(to).requests)
      if (handled.responses.size() < most)
        handled.responses.push_back({status::success, each.message.payload});
    reply(to, handled);
  }

  void fail(const batch_attempt& to, status code) {
    core.on_response(to.actor, to.id, failure{code, "the cause"}, now);
  }

  [[nodiscard]] millis log_time() const {
    return log_start + std::chrono::duration_cast<millis>(now.time_since_epoch());
  }

  [[nodiscard]] status end_of(const std::string& text) const {
    auto found = ends.find(text);
    if (found == ends.end())
      return status::pending;
    CAF_CHECK((!found->second || found->second->view() == text));
    return found->second ? status::success : found->second.error().code;
  }

  batcher_core core;
  time_point now{};
  std::map<std::string, failure_or<bytes>> ends;
};

} // namespace

CAF_TEST(an actor has one pending batch and its waiting requests share the next one) {
  desk at;
  at.add("a");
  auto first = at.next();
  at.add("b");
  at.add("c");
  at.add("x", bob);
  auto other = at.next();
  CAF_CHECK(other.actor == bob && at.core.take_attempts(at.now).empty());
  at.handle(first);
  auto second = at.next();
  CAF_CHECK(texts_in(first) == "a" && texts_in(second) == "bc" && batch_in(second).client_id == 7);
  CAF_CHECK(batch_in(first).number < batch_in(other).number && batch_in(other).number < batch_in(second).number);
  at.handle(second);
  at.handle(other);
  for (const auto* text : {"a", "b", "c", "x"})
    CAF_CHECK(at.end_of(text) == status::success);
  CAF_CHECK(at.now == time_point{} && !at.core.next_due());
}

CAF_TEST(a batch is retried unchanged with growing backoff) {
  desk at;
  at.add("a");
  auto first = at.next(), last = first;
  at.add("b");
  time_span pause{0};
  for (auto code : {status::no_worker, status::proposal_timeout, status::worker_failed, status::partition_moved}) {
    auto failed_at = at.now;
    at.fail(last, code);
    last = at.next();
    CAF_CHECK(last.payload == first.payload && at.now - failed_at > pause);
    pause = at.now - failed_at;
  }
  CAF_CHECK(last.timeout > first.timeout);
  at.handle(first); // late
  CAF_CHECK(at.end_of("a") == status::pending);
  at.handle(last);
  CAF_CHECK(at.end_of("a") == status::success && batch_in(at.next()).unknown_until == 0ms);
}

CAF_TEST(a request fails at once if its key has no owner but not if an attempt has timed out on a stale map) {
  desk at;
  at.add("a");
  auto first = at.next();
  at.now += first.timeout;
  at.fail(first, status::unknown_partition);
  CAF_CHECK(at.end_of("a") == status::pending);
  at.fail(at.next(), status::unknown_partition);
  CAF_CHECK(at.end_of("a") == status::unknown_partition && at.ends.at("a").error().message == "the cause");
}

CAF_TEST(outstanding batches have distinct slots and the last one freed is reused first) {
  desk at;
  at.add("a");
  auto first = at.next();
  at.add("x", bob);
  auto second = at.next();
  CAF_CHECK(batch_in(first).slot == 1 && batch_in(second).slot == 2);
  at.handle(first);
  at.fail(second, status::proposal_timeout);
  auto again = at.next();
  CAF_CHECK(again.payload == second.payload);
  at.handle(again);
  at.add("b");
  auto third = batch_in(at.next());
  CAF_CHECK(third.slot == 2 && third.number > batch_in(second).number);
}

CAF_TEST(a batch that is broken up or abandoned frees its slot) {
  desk at;
  at.add("a");
  at.add("b");
  at.reply(at.next(), {request_batch_status::bad_deadline, at.log_time()});
  at.fail(at.next(), status::unauthorized);
  at.fail(at.next(), status::invalid_argument);
  while (auto attempt = at.wait())
    at.fail(*attempt, status::no_worker);
  at.add("abandoned");
  at.next();
  CAF_CHECK(!at.wait());
  at.add("c");
  CAF_CHECK(batch_in(at.next()).slot == 1);
}

CAF_TEST(the rest of a partly handled batch goes first) {
  desk at;
  for (const auto* text : {"a", "b", "c"})
    at.add(text);
  auto first = at.next();
  at.add("d");
  at.reply(first, {request_batch_status::handled, at.log_time(), {{status::rejected, bytes::copy("no money")}}});
  CAF_CHECK(at.end_of("a") == status::rejected && at.ends.at("a").error().message == "no money");
  auto second = at.next();
  CAF_CHECK(texts_in(second) == "bcd" && batch_in(second).number > batch_in(first).number);
}

CAF_TEST(a batch keeps its limits) {
  desk at;
  for (std::size_t i = 0; i < batch_requests_max + 1; ++i)
    at.add(std::to_string(i));
  at.add(std::string(batch_bytes_max, 'x'));
  for (std::size_t size : {batch_requests_max, std::size_t{1}, std::size_t{1}}) {
    auto attempt = at.next();
    CAF_CHECK(batch_in(attempt).requests.size() == size);
    at.handle(attempt);
  }
  CAF_CHECK(!at.core.next_due());
}

CAF_TEST(a wrong clock costs one attempt) {
  for (millis error : {-5h, 5h}) {
    desk at{{.clock_offset = log_start + error}};
    at.add("a");
    auto first = at.next();
    at.reply(first, {request_batch_status::bad_deadline, at.log_time()});
    auto second = batch_in(at.next());
    CAF_CHECK(second.number > batch_in(first).number && second.unknown_until == 0ms);
    CAF_CHECK(second.deadline > at.log_time() + 29s && second.deadline < at.log_time() + 40s);
  }
}

CAF_TEST(the estimate of the clock follows the latest host) {
  desk at{{.clock_offset = log_start + 1h}};
  auto lead_after = [&](const char* text, millis skew) {
    at.add(text);
    auto attempt = at.next();
    at.reply(attempt, {request_batch_status::handled, at.log_time() + skew, {actor_response{}}});
    return std::chrono::floor<std::chrono::minutes>(batch_in(attempt).deadline - at.log_time());
  };
  CAF_CHECK(lead_after("a", 0min) == 60min);
  CAF_CHECK(lead_after("b", 10min) == 0min);
  CAF_CHECK(lead_after("c", 0min) == 10min);
  CAF_CHECK(lead_after("d", 0min) == 10min);
}

CAF_TEST(deadlines stay close to a log clock that runs slow) {
  desk at;
  for (auto minute = 0; minute < 60; ++minute) {
    auto log_time = at.log_time() - minute * 3s;
    at.add(std::to_string(minute));
    auto attempt = at.next();
    CAF_CHECK(batch_in(attempt).deadline > log_time + 29s && batch_in(attempt).deadline < log_time + 45s);
    at.reply(attempt, {request_batch_status::handled, log_time, {actor_response{}}});
    at.now += 1min;
  }
}

CAF_TEST(each final failure after an unknown attempt is unknown) {
  for (auto is_mistimed : {true, false}) {
    desk at;
    at.add("a");
    auto first = at.next();
    at.fail(first, status::replication_failed);
    auto second = at.next();
    is_mistimed ? at.reply(second, {request_batch_status::bad_deadline, at.log_time()})
                : at.fail(second, status::unauthorized);
    CAF_CHECK(at.end_of("a") == status::replication_failed);
    at.add("x", bob);
    CAF_CHECK(batch_in(at.next()).unknown_until == batch_in(first).deadline);
  }
  desk at;
  at.add("a");
  at.fail(at.next(), status::unauthorized);
  CAF_CHECK(at.end_of("a") == status::unauthorized && !at.core.next_due());
}

CAF_TEST(a forbidden message does not fail the others of its batch) {
  desk at;
  for (const auto* text : {"a", "X", "b"})
    at.add(text);
  at.fail(at.next(), status::unauthorized);
  at.add("c");
  at.add("d");
  for (std::string expected : {"a", "X", "b", "cd"}) {
    auto attempt = at.next();
    CAF_CHECK_EQUAL(texts_in(attempt), expected);
    expected == "X" ? at.fail(attempt, status::unauthorized) : at.handle(attempt);
  }
  CAF_CHECK(at.end_of("a") == status::success && at.end_of("X") == status::unauthorized
            && at.end_of("b") == status::success);
}

CAF_TEST(a request that was always rejected ends with the cause and leaves the batch) {
  desk at;
  at.add("a");
  at.now += 10s;
  at.add("b");
  auto attempt = at.next();
  for (; at.end_of("a") == status::pending; attempt = at.next()) {
    CAF_REQUIRE(at.now + attempt.timeout <= time_point{30s});
    at.reply(attempt,
             {request_batch_status::failed, at.log_time(), {}, {status::disk_full, bytes::copy("the disk is full")}});
  }
  CAF_CHECK(at.end_of("a") == status::disk_full && test::contains(at.ends.at("a").error().message, "disk is full"));
  CAF_CHECK(texts_in(attempt) == "b" && batch_in(attempt).unknown_until == 0ms);
}

CAF_TEST(a request behind a silent batch is not applied) {
  desk at;
  at.add("a");
  auto silent = at.next();
  at.add("b");
  CAF_CHECK(!at.wait() && at.now == time_point{30s});
  CAF_CHECK(at.end_of("a") == status::proposal_timeout && at.end_of("b") == status::proposal_queue_full);
  at.add("c");
  auto later = at.next();
  at.handle(silent);
  CAF_CHECK(at.end_of("c") == status::pending && batch_in(later).unknown_until == batch_in(silent).deadline);
}

CAF_TEST(a younger request gets its own response after an older one has expired) {
  desk at;
  at.add("a");
  at.now += 10s;
  at.add("b");
  auto first = at.next(), last = first;
  for (; at.end_of("a") == status::pending; last = at.next())
    at.fail(last, status::replication_failed);
  CAF_CHECK(at.end_of("a") == status::proposal_timeout && last.payload == first.payload);
  at.handle(last);
  CAF_CHECK(at.end_of("b") == status::success);
}

CAF_TEST(pending requests are bounded in number and size) {
  desk at{{.requests_max = 2, .bytes_max = 1000}};
  std::string large(1000, 'x');
  for (const auto& text : {large, std::string{"a"}, std::string{"b"}, std::string{"c"}})
    at.add(text);
  CAF_CHECK(at.end_of(large) == status::proposal_queue_full && at.end_of("c") == status::proposal_queue_full);
  at.handle(at.next());
  at.add("d");
  CAF_CHECK(texts_in(at.next()) == "d");
}

CAF_TEST(a backlogged actor leaves a part of the limits to the others) {
  desk at{{.requests_max = 80}};
  for (auto i = 1; i <= 80; ++i)
    at.add(std::to_string(i));
  at.add("other", bob);
  CAF_CHECK(at.ends.size() == 10 && at.end_of("other") == status::pending);
}

CAF_TEST(responses pace the retries of many actors that have met a full queue) {
  desk at;
  for (auto i = 0; i < 1000; ++i)
    at.add(std::to_string(i), {"account", std::to_string(i)});
  auto attempts = at.core.take_attempts(at.now);
  for (std::size_t i = 10; i < attempts.size(); ++i)
    at.fail(attempts[i], status::proposal_queue_full);
  CAF_CHECK(at.core.take_attempts(at.now += 50ms).size() < 100);
  for (std::size_t i = 0; i < 10; ++i)
    at.handle(attempts[i]);
  CAF_CHECK(at.core.take_attempts(at.now).size() == 10);
}

CAF_TEST(sustained overload of one actor is rejected at once and other actors are served) {
  desk at;
  std::size_t sent = 0;
  auto add_many = [&] {
    for (auto i = 0; i < 100; ++i)
      at.add(std::to_string(++sent));
  };
  for (auto round = 0; round < 200; ++round) { // 1,000 requests arrive each second, and 500 are served
    add_many();
    auto attempt = at.next();
    at.now += millis{100};
    at.handle(attempt, 50);
  }
  add_many();
  auto last = at.ends.find(std::to_string(sent));
  CAF_REQUIRE(last != at.ends.end() && !last->second);
  CAF_CHECK(last->second.error().code == status::proposal_queue_full && last->second.error().retry_after.count() > 0);
  CAF_CHECK(sent - at.ends.size() <= 300);
  at.add("x", {"account", "eve"}); // in another range of keys
  CAF_CHECK(at.end_of("x") == status::pending);
}

CAF_TEST(a client that shuts down reports the outcome of each request) {
  desk at;
  at.add("sent");
  at.next();
  at.add("waiting");
  at.add("rejected", bob);
  at.fail(at.next(), status::no_worker);
  at.core.stop();
  CAF_CHECK(at.end_of("sent") == status::replication_failed && !at.core.next_due());
  CAF_CHECK(at.end_of("waiting") == status::stopping && at.end_of("rejected") == status::stopping);
}

namespace {

/// Host with a receipt, behind a network that delays attempts and loses responses.
struct flaky_host {
  request_batch_result run(const batch_attempt& attempt, millis now) {
    auto asked = batch_in(attempt);
    if (now > asked.deadline || asked.number < number)
      return {request_batch_status::bad_deadline, now};
    if (asked.number > std::exchange(number, asked.number)) {
      responses.clear();
      asked.requests.resize(1 + random() % asked.requests.size());
      for (const auto& each : asked.requests) {
        applied.push_back(std::stoi(std::string{each.message.payload.view()}));
        responses.push_back({status::success, each.message.payload});
      }
    }
    return {request_batch_status::handled, now, responses};
  }

  void deliver_one(desk& at) {
    auto chosen = flying.begin() + static_cast<std::ptrdiff_t>(random() % flying.size());
    auto [attempt, is_late] = *chosen;
    auto fate = random() % 4;
    if (fate == 0) {
      chosen->second = true;
      return at.fail(attempt, status::proposal_timeout);
    }
    flying.erase(chosen);
    if (fate == 1)
      return at.fail(attempt, status::no_worker);
    if (auto made = run(attempt, at.log_time()); !is_late)
      at.reply(attempt, made);
  }

  std::mt19937 random;
  std::vector<std::pair<batch_attempt, bool>> flying = {};
  std::uint64_t number = 0;
  std::vector<actor_response> responses = {};
  std::vector<int> applied = {};
};

} // namespace

CAF_TEST(requests take effect once and in order and as reported under random faults) {
  std::set<proposal_outcome> seen;
  for (unsigned seed = 0; seed < 100; ++seed) {
    desk at{{.timeout = 300ms, .clock_offset = log_start}};
    flaky_host host{std::mt19937{seed}};
    constexpr int count = 60;
    for (int added = 0; added < count || at.core.next_due() || !host.flying.empty();
         at.now += 1ms * (host.random() % 40)) {
      if (added < count && host.random() % 2 == 0)
        at.add(std::to_string(added++));
      for (auto& attempt : at.core.take_attempts(at.now))
        host.flying.emplace_back(attempt, false);
      if (!host.flying.empty() && host.random() % 3 == 0)
        host.deliver_one(at);
    }
    CAF_REQUIRE(at.ends.size() == count);
    CAF_REQUIRE(std::ranges::adjacent_find(host.applied, std::greater_equal{}) == host.applied.end());
    for (int i = 0; i < count; ++i) {
      auto told = outcome(at.end_of(std::to_string(i)));
      seen.insert(told);
      if (told != proposal_outcome::unknown)
        CAF_REQUIRE(std::ranges::binary_search(host.applied, i) == (told == proposal_outcome::applied));
    }
  }
  CAF_CHECK(seen.size() == 3);
}

CAF_TEST(an unknown outcome stays unknown for every pair of attempts) {
  auto play = [](const test::attempt_script& script) {
    batcher_core core{{.timeout = 50ms}};
    test::scripted_run run;
    auto on_done = [&](const failure_or<bytes>& result) {
      run.reported = result ? status::success : result.error().code;
      if (run.reported == status::proposal_queue_full)
        CAF_CHECK(result.error().retry_after > 0ms);
    };
    core.add(ann, {{"deposit", {}}}, on_done, {});
    while (auto now = core.next_due())
      for (const auto& attempt : core.take_attempts(*now)) {
        if (auto code = script[std::min(run.attempts++, script.size() - 1)]; code == status::success)
          core.on_response(ann, attempt.id,
                           encode(request_batch_result{request_batch_status::handled, {}, {{status::success, {}}}}),
                           *now);
        else if (code)
          core.on_response(ann, attempt.id, failure{*code, {}}, *now);
      }
    return run;
  };
  CAF_CHECK_EQUAL(test::find_retry_violation(2, idempotence::deduplicated, play), "");
}

namespace {

struct window_desk {
  std::vector<bundler<int>::group> send(std::size_t count, std::uint32_t key_hash = 0) {
    for (; count > 0; --count)
      bundles.add(key_hash, {}, 0, false, now + 4ms);
    return bundles.take_due(now);
  }

  bundler<int> bundles;
  time_point now{};
};

} // namespace

CAF_TEST(a full window briefly holds back only small bundles to its own partition) {
  window_desk at;
  CAF_CHECK(at.send(1).size() == 1 && at.send(1).size() == 1);
  CAF_CHECK(at.send(1).empty() && at.bundles.next_due() == at.now + 4ms);
  CAF_CHECK(at.send(1, key_hash_max).at(0).key_hash == key_hash_max);
  at.now += 4ms;
  CAF_CHECK(at.send(1).at(0).tags.size() == 2);
  CAF_CHECK(at.send(bundle_items_max).size() == 1);
  at.now += bundle_window_age_max;
  CAF_CHECK(at.send(1).size() == 1 && !at.bundles.next_due());
}

CAF_TEST(callers that return one by one share large bundles) {
  window_desk at;
  std::list<bundler<int>::group> in_flight;
  std::size_t returning = 256, served = 0;
  constexpr std::size_t rounds = 100;
  for (std::size_t round = 0; round < rounds; ++round) {
    std::ranges::move(at.send(0), std::back_inserter(in_flight));
    for (; returning > 0; --returning)
      std::ranges::move(at.send(1), std::back_inserter(in_flight));
    CAF_REQUIRE(!in_flight.empty() && in_flight.size() <= bundle_window);
    returning = in_flight.front().tags.size();
    served += returning;
    at.bundles.release(in_flight.front());
    in_flight.pop_front();
  }
  CAF_CHECK_GREATER(served / rounds, 80U);
}
