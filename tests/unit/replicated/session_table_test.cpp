// Session eviction, and sessions in snapshots and moves. replicated_state_test.cpp covers the other rules.
#define CAF_SUITE session_table
#include <caf/test/unit_test.hpp>

#include <random>
#include <set>

#include "actors/replicated/session_table.hpp"

using namespace kommander;

namespace {

/// Reads a table with these clients in this order. Each has the results of its first `results` requests.
std::optional<session_table> read_sessions(const std::vector<unsigned>& clients, unsigned results) {
  std::string encoded;
  byte_writer out{encoded};
  out(4096u, 4096u, 4096u, 0u, 64u, clients.size());
  for (auto client : clients) {
    out(client, 0u, 0u, results, results);
    for (auto sequence = 1u; sequence <= results; ++sequence)
      out(sequence, hlc_timestamp{sequence, client}, log_index{sequence});
  }
  out(0u); // the steady time
  session_table table;
  byte_reader in{bytes{std::move(encoded)}};
  in(table);
  return in.complete() ? std::optional{table} : std::nullopt;
}

using request_state = session_table::request_state;

constexpr std::uint64_t today = 1'800'000'000'000; // in milliseconds

/// A table with space for few sessions, and the time of its log.
struct small_table {
  session_table table{{.with_results = 2, .time_based = 3, .counter_based = 4}};
  std::uint64_t now = today;

  request_state commit(std::uint64_t client, std::uint64_t sequence) {
    entry next;
    static std::uint64_t tickets = 0; // unique in all tables
    next.time = hlc_timestamp{++tickets, 1};
    next.steady_time = std::chrono::milliseconds{++now};
    next.origin = {client_id{client}, sequence};
    return table.commit(next, now).what;
  }

  /// Begins time based sessions with the clients from `first` on.
  void crowd(std::uint64_t first, std::uint64_t count) {
    for (auto client = first; client < first + count; ++client)
      CAF_REQUIRE(commit(client, table.first_sequence(now)) == request_state::fresh);
  }

  void restart() {
    std::string encoded;
    byte_writer{encoded}(table);
    byte_reader in{bytes{std::move(encoded)}};
    auto before = std::exchange(table, {});
    in(table);
    CAF_REQUIRE(in.complete());
    CAF_REQUIRE(table == before); // so the maintained indexes equal the rebuilt ones
  }
};

} // namespace

CAF_TEST(the first request of an evicted session is not applied again) {
  for (auto first : {std::uint64_t{1}, today * 1000})
    for (std::uint64_t others : {2u, 100u}) {
      small_table x;
      CAF_CHECK(x.commit(7, first) == request_state::fresh);
      CAF_CHECK(x.commit(7, first) == request_state::done);
      x.crowd(100, others);
      x.restart();
      CAF_CHECK(x.commit(7, first) == request_state::expired);
      CAF_CHECK(x.commit(7, first == 1 ? 2 : x.now * 1000 + 1000) == request_state::fresh); // the client continues
      CAF_CHECK(x.commit(7, first) == request_state::expired);
      CAF_CHECK_EQUAL(x.table.size(), 2u);
      CAF_CHECK(x.table.total_size() <= 4);
    }
}

CAF_TEST(the oldest idle session is evicted) {
  small_table x;
  x.commit(1, 1);
  x.commit(2, 1);
  x.commit(1, 2);
  x.commit(3, 1);
  CAF_CHECK(x.commit(2, 1) == request_state::expired);
  CAF_CHECK(x.commit(1, 1) == request_state::done);
}

CAF_TEST(the limit on counter based sessions blocks no time based session and ends after an hour) {
  small_table x;
  for (std::uint64_t client = 1; client <= 4; ++client)
    CAF_CHECK(x.commit(client, 1) == request_state::fresh);
  CAF_CHECK_EQUAL(x.table.counter_based(std::chrono::milliseconds{x.now}), 4u);
  CAF_CHECK(x.commit(5, 1) == request_state::table_full);
  x.crowd(100, 10);
  x.now += session_table::expiry_milliseconds;
  CAF_CHECK_EQUAL(x.table.counter_based(std::chrono::milliseconds{x.now}), 0u);
  CAF_CHECK(x.commit(5, 1) == request_state::fresh);
  CAF_CHECK_EQUAL(x.table.total_size(), 1u);
}

CAF_TEST(a time based request is not applied again after the expiry of its session) {
  small_table x;
  x.commit(7, today * 1000);
  x.now += 2 * session_table::expiry_milliseconds;
  x.crowd(100, 1);
  CAF_CHECK_EQUAL(x.table.total_size(), 1u);
  CAF_CHECK(x.commit(7, today * 1000) == request_state::expired);
}

CAF_TEST(no clock of a client uses up the numbers or changes the kind of a session) {
  small_table x;
  CAF_CHECK(x.commit(1, UINT64_MAX) == request_state::expired);
  CAF_CHECK(x.commit(1, today * 1000 + session_table::sequence_gap_max) == request_state::fresh);
  CAF_CHECK(x.commit(1, UINT64_MAX) == request_state::expired);
  CAF_CHECK(x.commit(1, 1) == request_state::expired);
  CAF_CHECK(x.commit(2, 1) == request_state::fresh);
  CAF_CHECK(x.commit(2, today * 1000) == request_state::expired);
  x.crowd(100, 10);
}

CAF_TEST(a merge rejects a request that only the other partition has applied and then removed) {
  for (auto has_removed_survives : {false, true}) {
    small_table one;
    one.commit(7, today * 1000);
    auto other = one; // a split
    other.commit(7, today * 1000 + 1);
    other.crowd(100, 3);
    one.now += 1000; // the old copy of the session is not the oldest one
    one.commit(7, today * 1000);
    auto& survivor = has_removed_survives ? other : one;
    survivor.table.add((has_removed_survives ? one : other).table.copy_for_key_move());
    CAF_CHECK(survivor.commit(7, today * 1000 + 1) == request_state::expired);
  }
}

CAF_TEST(keys that arrive without their sessions reject earlier requests) {
  small_table x;
  x.commit(7, today * 1000);
  x.table.reject_earlier_requests(x.now);
  CAF_CHECK(x.commit(7, today * 1000) == request_state::done);
  CAF_CHECK(x.commit(7, today * 1000 + 1) == request_state::expired);
  CAF_CHECK(x.commit(8, today * 1000) == request_state::expired);
  x.crowd(100, 1);
}

CAF_TEST(a late request without space for its result is rejected as a whole) {
  small_table x;
  x.commit(7, today * 1000 + 1);
  for (std::uint64_t i = 2; i <= session_table::results_max; ++i)
    x.commit(7, today * 1000 + i);
  CAF_CHECK(x.commit(7, today * 1000) == request_state::expired);
}

CAF_TEST(no request is applied twice in any order of closings and restarts and splits and merges) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    std::mt19937_64 random{seed};
    small_table tables[2];
    std::set<std::pair<std::uint64_t, std::uint64_t>> applied[2]; // by the table, or by those that it has added
    std::vector<std::pair<std::uint64_t, std::uint64_t>> sent;
    for (auto step = 0; step < 500; ++step) {
      auto side = random() % 2;
      auto& x = tables[side];
      auto client = 1 + random() % 8;
      if (sent.empty() || random() % 3 == 0)
        sent.emplace_back(client, client <= 2 ? 1 + random() % 9 : x.now * 1000 - 5000 + random() % 10'000);
      auto request = sent[sent.size() - 1 - random() % std::min<std::size_t>(sent.size(), 12)];
      if (x.commit(request.first, request.second) == request_state::fresh)
        CAF_REQUIRE(applied[side].insert(request).second);
      switch (random() % 30) {
        case 0: x.table.close(client_id{client}); break;
        case 1: x.restart(); break;
        case 2:
          x.table.add(tables[1 - side].table.copy_for_key_move());
          applied[side].insert(applied[1 - side].begin(), applied[1 - side].end());
          break;
        default: break;
      }
    }
    CAF_REQUIRE(applied[0].size() > 20);
  }
}

/// With a walk of the table for each new session, this test would exceed the timeout of its suite.
CAF_TEST(opening a session does not walk the table) {
  small_table x{session_table{{.with_results = 100'000, .time_based = 150'000}}};
  for (std::uint64_t client = 1; client <= 250'000; ++client)
    x.commit(client, x.table.first_sequence(x.now));
  CAF_CHECK_EQUAL(x.table.size(), 100'000u);
  CAF_CHECK_EQUAL(x.table.total_size(), 150'000u);
}

CAF_TEST(a reader rejects tables that no writer produces) {
  CAF_CHECK(read_sessions({1, 2, 9}, session_table::results_max));
  CAF_CHECK(!read_sessions({1, 2, 9}, session_table::results_max + 1));
  CAF_CHECK(!read_sessions({1, 9, 2}, 1));
  CAF_CHECK(!read_sessions({1, 2, 2}, 1));
}

CAF_TEST(a merge keeps the sessions before and between and after the added ones) {
  auto table = read_sessions({1, 4, 9}, 3).value();
  table.add(read_sessions({5}, 1).value()); // the next merge must complete this session
  table.add(read_sessions({2, 5, 7}, 3).value());
  CAF_CHECK(table == read_sessions({1, 2, 4, 5, 7, 9}, 3));
}
