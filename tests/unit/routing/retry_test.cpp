/// An unknown outcome stays unknown: the retry rules on their own, and as the client core applies them.
#define CAF_SUITE retry

#include <caf/test/unit_test.hpp>

#include "tests/support/attempt_table.hpp"
#include "tests/unit/routing/client_stage.hpp"

using namespace client_test;

CAF_TEST(the table finds a sender that forgets an attempt or resends without a session) {
  test::attempt_script script{status::proposal_timeout, status::node_is_not_leader};
  CAF_CHECK(test::broken_retry_rule(script, idempotence::deduplicated, {2, status::replication_failed}).empty());
  CAF_CHECK(!test::broken_retry_rule(script, idempotence::deduplicated, {2, status::node_is_not_leader}).empty());
  CAF_CHECK(!test::broken_retry_rule(script, idempotence::none, {2, status::replication_failed}).empty());
}

CAF_TEST(the tracker keeps an unknown outcome for every sequence of attempts) {
  for (auto kind : {idempotence::deduplicated, idempotence::none})
    for (auto scope : {retry_scope::all, retry_scope::routing}) {
      auto play = [=](const test::attempt_script& script) {
        retry_tracker tracker;
        for (auto code : script) {
          tracker.begin_attempt(kind);
          if (code ? tracker.on_result(*code, scope) == retry::never : !tracker.may_resend())
            return test::scripted_run{tracker.attempts(), tracker.report({code.value_or(status::stopping), {}}).code};
        }
        return test::scripted_run{tracker.attempts(), tracker.report({status::stopping, {}}).code};
      };
      CAF_CHECK_EQUAL(test::find_retry_violation(3, kind, play), "");
    }
}

CAF_TEST(the client keeps an unknown outcome for every pair of attempts) {
  for (auto is_write : {true, false}) {
    auto play = [=](const test::attempt_script& script) {
      auto x = client::ready();
      x.core.add({.key_hash = 5, .is_write = is_write, .is_for_worker = !is_write}, x.now + 1min);
      std::size_t attempts = 0;
      for (; !x.core.is_idle(); x.core.tick(x.now += 6s)) {
        if (auto node = x.core.take_map_refresh_target())
          x.core.on_map_response(*node, two_partitions());
        for (const auto& sent : x.sends())
          if (auto code = script[std::min(attempts++, script.size() - 1)])
            x.respond(sent, *code);
      }
      return test::scripted_run{attempts, x.core.take_completions().at(0).code};
    };
    CAF_CHECK_EQUAL(test::find_retry_violation(2, is_write ? idempotence::deduplicated : idempotence::none, play), "");
  }
}

CAF_TEST(a rejected credential does not hide the unknown outcome of a worker request) {
  auto x = client::ready();
  x.core.add({.key_hash = 5, .is_write = false, .is_for_worker = true}, x.now + 1min);
  x.next();
  for (auto node : {a, b, c})
    x.core.on_disconnected(node);
  x.core.on_unauthorized("the token is revoked");
  CAF_CHECK(outcome(x.end().code) == proposal_outcome::unknown);
}

CAF_TEST(a read is never reported as possibly applied) {
  retry_tracker tracker;
  tracker.begin_attempt(idempotence::read_only);
  CAF_CHECK(tracker.on_result(status::proposal_timeout) != retry::never);
  CAF_CHECK(tracker.report({status::unauthorized, {}}).code == status::unauthorized);
}

CAF_TEST(an overload error always says when to retry and delays are bounded) {
  CAF_CHECK(retry_tracker{}.report({status::proposal_queue_full, {}, 70ms}).retry_after == 70ms);
  CAF_CHECK(retry_tracker{}.report({status::proposal_queue_full, {}}).retry_after > 0ms);
  CAF_CHECK(exponential_backoff(5ms, 1s, 2) == 20ms && exponential_backoff(5ms, 1s, UINT64_MAX) == 1s);
  CAF_CHECK(with_jitter(100ms, 0) == 100ms && with_jitter(100ms, UINT64_MAX) <= 150ms);
  CAF_CHECK(with_jitter(1h, 0) == 5s && with_jitter(-1s, 7) == 0s);
}
