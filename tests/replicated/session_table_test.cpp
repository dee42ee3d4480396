// Sessions as snapshots and moves carry them. replicated_state_test.cpp has their rules.
#define CAF_SUITE session_table
#include <caf/test/unit_test.hpp>

#include "actors/replicated/session_table.hpp"

using namespace kommander;

namespace {

/// Reads a table with these clients in this order. Each has the results of its first `results` requests.
std::optional<session_table> read_sessions(const std::vector<unsigned>& clients, unsigned results) {
  std::string encoded;
  byte_writer out{encoded};
  out(clients.size());
  for (auto client : clients) {
    out(client, 0u, 0u, results);
    for (auto sequence = 1u; sequence <= results; ++sequence)
      out(sequence, hlc_timestamp{sequence, client}, log_index{sequence});
  }
  session_table table;
  byte_reader in{bytes{std::move(encoded)}};
  in(table);
  return in.complete() ? std::optional{table} : std::nullopt;
}

} // namespace

CAF_TEST(a reader refuses tables that no writer produces) {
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
