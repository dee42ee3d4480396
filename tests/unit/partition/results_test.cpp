/// Results of the state machine on their way to the first caller, and to the callers that retry a request.
#include "actors/partition/apply/delivery_core.hpp"

#define CAF_SUITE results
#include <caf/test/unit_test.hpp>

using namespace kommander;

namespace {

/// Replica with a state machine that echoes each payload, and rejects those that begin with '-'.
struct echo_replica {
  explicit echo_replica(replicated_state start = replicated_state{{}, owner(1)}) : core{std::move(start), {}} {}

  static partition_info owner(std::uint64_t id) {
    partition_info birth;
    birth.id = partition_id{id};
    return birth;
  }

  /// Commits a proposal, and returns its last entry.
  entry commit(entry_origin origin, const std::vector<std::string>& payloads, entry_kind kind = entry_kind::command) {
    static std::uint64_t tickets = 0;
    hlc_timestamp ticket{++tickets, 1};
    std::vector<entry> entries;
    for (const auto& payload : payloads)
      entries.push_back(
        {core.state().index() + entries.size() + 1, raft_term{1}, ticket, kind, {}, bytes{payload}, origin});
    log.insert(log.end(), entries.begin(), entries.end());
    core.push(entries);
    return entries.back();
  }

  void apply() {
    while (auto batch = core.next()) {
      std::vector<entry_result> results;
      for (const auto& each : batch->entries)
        if (each.kind == entry_kind::command && !each.payload.empty())
          results.push_back({each.index, each.payload, each.payload.view().starts_with('-')});
      stored.add(results, {});
      core.on_applied(results);
    }
  }

  /// Returns what the caller of this entry gets.
  propose_result respond(const entry& last) {
    auto outcome = core.take_outcome(last.index).value_or(entry_outcome{status::success, last.time, last.index, {}});
    propose_result result{outcome.code, outcome.ticket, outcome.index, {}, outcome.reason};
    if (result.code == status::success)
      core.explain(last.index, outcome.result_of, result);
    core.forget_outcomes(last.index);
    return result;
  }

  propose_result ask(entry_origin origin, const std::vector<std::string>& payloads = {"repetition"},
                     entry_kind kind = entry_kind::command) {
    auto last = commit(origin, payloads, kind);
    apply();
    return respond(last);
  }

  /// Takes over the replicated state of another partition, as in a merge.
  void take_over(const echo_replica& source) {
    ownership_change step;
    step.what = {operation_id{++operations}, partition_id{9}, partition_id{1}, false, {}, true};
    step.step = ownership_step::import;
    step.attempt = 1;
    step.last = true;
    step.library = source.core.state().encode_for_key_move(step.what);
    CAF_REQUIRE(ask({}, {std::string{encode(step).view()}}, entry_kind::control).code == status::success);
    ownership_change activation;
    activation.what = step.what;
    activation.step = ownership_step::activate;
    activation.current = generation{operations + 1};
    CAF_REQUIRE(ask({}, {std::string{encode(activation).view()}}, entry_kind::control).code == status::success);
  }

  delivery_core core;
  std::vector<entry> log;
  stored_results stored;
  std::uint64_t operations = 0;
};

entry_origin request(std::uint64_t client, std::uint64_t sequence = 1) {
  return {client_id{client}, sequence};
}

bool says(const propose_result& result, std::string_view response) {
  return result.code == status::success && result.response.view() == response;
}

} // namespace

CAF_TEST(each caller of one message gets its own result) {
  echo_replica x;
  auto first = x.commit({}, {"one"});
  auto silent = x.commit({}, {""});
  auto rejection = x.commit({}, {"-no"});
  x.apply();
  CAF_CHECK(says(x.respond(first), "one") && says(x.respond(silent), ""));
  auto result = x.respond(rejection);
  CAF_CHECK(result.code == status::rejected && result.reason == "-no" && result.response.empty());
  CAF_CHECK(x.core.state().results().size() == 0);
}

CAF_TEST(several payloads have a result each and so has their retry) {
  echo_replica x;
  const std::vector<payload_result> all{{bytes{"a"}}, {bytes{"-b"}, true}, {}};
  for (const auto& result : {x.ask(request(1), {"a", "-b", ""}), x.ask(request(1))}) {
    CAF_CHECK(result.code == status::rejected && result.results == all);
    CAF_CHECK(result.reason == "-b (payload 2 of 3; the state machine has applied 2 of them)");
  }
  x.ask(request(2), {"", ""});
  CAF_CHECK(x.ask(request(2)).results.size() == 2);
}

CAF_TEST(a retried commit gets the result but a retried manual proposal does not ) {
  echo_replica x;
  const std::vector<std::string> prepared{std::string{prepare(0, bytes{"-sold out"}).view()}};
  auto ticket = x.ask(request(1), prepared, entry_kind::prepared).ticket;
  const std::vector<std::string> decision{std::string{encode(ticket_decision{ticket}).view()}};
  CAF_CHECK(x.ask({}, decision, entry_kind::decision).reason == "-sold out");
  CAF_CHECK(x.ask({}, decision, entry_kind::decision).code == status::rejected);
  CAF_CHECK(says(x.ask(request(1), prepared, entry_kind::prepared), ""));
}

CAF_TEST(a captured state gets the results that arrive later) {
  echo_replica x;
  x.commit(request(1), {"one"});
  x.commit(request(2), {""});
  auto captured = x.core.state().encode();
  x.apply();
  echo_replica restarted{*replicated_state::decode(x.core.state().with_results(captured))};
  CAF_CHECK(says(restarted.ask(request(1)), "one") && says(restarted.ask(request(2)), ""));
  echo_replica careless{*replicated_state::decode(captured)};
  CAF_CHECK(careless.ask(request(1)).code == status::result_lost);
}

CAF_TEST(only stored results are returned for entries that a restart does not deliver) {
  echo_replica x;
  x.ask(request(1), {"-no"});
  x.ask(request(2), {"two"});
  x.ask(request(3), {""});
  auto restart = [&](std::optional<stored_results> stored) {
    echo_replica next;
    next.core.push({x.log.front()}); // before the response of the state machine
    next.core.skip_until(x.log.back().index, std::move(stored));
    next.core.push({x.log.begin() + 1, x.log.end()});
    CAF_CHECK(!next.core.next());
    return next;
  };
  auto whole = restart(x.stored);
  CAF_CHECK(whole.ask(request(1)).code == status::rejected);
  CAF_CHECK(says(whole.ask(request(2)), "two") && says(whole.ask(request(3)), ""));
  x.stored.add({}, log_index{1});
  auto later = restart(x.stored);
  CAF_CHECK(later.ask(request(1)).code == status::result_lost && says(later.ask(request(2)), "two"));
  auto none = restart({}).ask(request(3));
  CAF_CHECK(none.code == status::result_lost && none.reason.find("durable_state::results") != std::string::npos);
}

CAF_TEST(a skipped entry is rejected on each replica) {
  echo_replica x;
  auto poison = x.commit(request(1), {"poison"});
  x.core.set_skipped({{poison.index, poison.index}}, poison.index);
  CAF_CHECK(x.ask(request(1)).code == status::rejected);
}

CAF_TEST(results move with their sessions and an open one is completed by the next move) {
  echo_replica source;
  echo_replica target;
  source.ask(request(1), {"one"});
  source.commit(request(2), {"two"});
  source.commit(request(3), {""});
  target.take_over(source);
  CAF_CHECK(says(target.ask(request(1)), "one") && target.ask(request(2)).code == status::result_lost);
  source.apply();
  source.take_over(target);
  target.take_over(source);
  for (auto* each : {&source, &target})
    CAF_CHECK(says(each->ask(request(2)), "two") && says(each->ask(request(3)), ""));
}

CAF_TEST(a response above the maximum is lost with its size) {
  echo_replica x;
  CAF_CHECK(x.ask(request(1), {std::string(result_bytes_max, 'x')}).response.size() == result_bytes_max);
  for (const auto& result : {x.ask(request(2), {std::string(result_bytes_max, 'x'), "y"}), x.ask(request(2))})
    CAF_CHECK(result.code == status::result_lost && result.reason.find("262145 bytes") != std::string::npos);
  CAF_CHECK(x.ask({}, {std::string(2 * result_bytes_max, '-')}).reason.size() == 1024);
}

CAF_TEST(the oldest responses are evicted and their requests are not applied again) {
  echo_replica x;
  const std::string large(100'000, 'x');
  for (std::uint64_t client = 1; client <= 100; ++client) {
    CAF_CHECK(says(x.ask(request(client), {large}), large));
    CAF_CHECK(x.core.state().results().weight() <= result_table::bytes_max);
  }
  CAF_CHECK(x.ask(request(1)).code == status::result_lost && says(x.ask(request(75)), large));
  CAF_CHECK(x.stored.results.size() == 100);
  CAF_CHECK(x.core.state().encode_for_key_move({}).size() <= result_table::moved_result_bytes_max + 10'000);
}

CAF_TEST(a busy session does not displace the response of an idle one) {
  echo_replica x;
  x.ask(request(1), {"idle"});
  for (std::uint64_t sequence = 1; sequence <= 10'000; ++sequence)
    x.ask(request(2, sequence), {std::string(1000, 'x')});
  CAF_CHECK(x.core.state().results().size() < 500 && says(x.ask(request(1)), "idle"));
}

CAF_TEST(a proposal that is committed in two parts keeps the positions of its results) {
  echo_replica x;
  auto first = x.commit(request(1), {""});
  x.apply();
  auto second = first;
  ++second.index;
  second.payload = bytes{"-no"};
  x.core.push({second});
  x.apply();
  CAF_CHECK(x.ask(request(1)).reason.starts_with("-no (payload 2 of 2"));
}

CAF_TEST(a skipped entry of a restored log is not a success) {
  echo_replica x;
  x.commit(request(1), {""}, entry_kind::noop);
  CAF_CHECK(x.ask(request(1)).code == status::result_lost);
}

CAF_TEST(full sessions with responses fit into the first part of a move) {
  echo_replica x;
  for (std::uint64_t client = 1; client <= session_table::moved_result_sessions_max; ++client) {
    for (std::uint64_t i = 1; i <= session_table::results_max; ++i)
      x.commit({client_id{~client}, time_based_sequence_min + i, UINT32_MAX}, {std::string(100, 'x')});
    x.apply();
  }
  CAF_CHECK(x.core.state().encode_for_key_move({}).size() <= std::size_t{3} << 20);
}
