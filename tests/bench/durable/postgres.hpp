/// PostgreSQL with two standbys and quorum commit, loaded by pgbench. Free of CAF.
#pragma once

#include <cstdint>
#include <string>

namespace kommander::bench::bank {

// Scripts for pgbench, of one statement each. `:a` and `:b` are random accounts, and `:key` is a random number.
namespace sql {
inline constexpr auto update = "UPDATE accounts SET cents = cents + 1 WHERE id = :a RETURNING cents";
inline constexpr auto upsert =
  "INSERT INTO accounts VALUES (:a, 1) ON CONFLICT (id) DO UPDATE SET cents = accounts.cents + 1 RETURNING cents";
inline constexpr auto keyed_update =
  "WITH fresh AS (INSERT INTO keys VALUES (:a, :key) ON CONFLICT DO NOTHING RETURNING id) "
  "UPDATE accounts SET cents = cents + 1 WHERE id = (SELECT id FROM fresh) RETURNING cents";
inline constexpr auto slow_update =
  "UPDATE accounts SET cents = cents + 1 WHERE id = :a RETURNING cents, pg_sleep(0.02)";
inline constexpr auto transfer =
  "UPDATE accounts SET cents = cents + (id = :b)::int - (id = :a)::int WHERE id IN (:a, :b) RETURNING cents";
inline constexpr auto read = "SELECT cents FROM accounts WHERE id = :a";
/// For 10,000 accounts and four connections. Each has its own accounts, so that they cannot deadlock.
inline constexpr auto update_64 = "UPDATE accounts SET cents = cents + 1 WHERE id = ANY (ARRAY("
                                  "SELECT (:a + g * 61) % 2500 * 4 + :client_id + 1 FROM generate_series(1, 64) g"
                                  ")) RETURNING cents";
inline constexpr auto insert_story =
  "INSERT INTO stories (tag, author, title) "
  "VALUES ('tag' || :key::bigint % 1000, :key::bigint / 1000 % 10000, repeat('t', 60)) RETURNING created";
inline constexpr auto read_page =
  "SELECT * FROM stories WHERE tag = 'tag' || :key::bigint % 1000 ORDER BY created DESC LIMIT 20";
inline constexpr auto smallbank = "SELECT smallbank(:key::bigint % 100, :a, :b)";
inline constexpr auto skewed_smallbank = "\\set a case when random(1, 10) <= 9 then random(1, 100) else :a end\n"
                                         "\\set b case when random(1, 10) <= 9 then random(1, 100) else :b end\n"
                                         "SELECT smallbank(:key::bigint % 100, :a, :b)";
} // namespace sql

struct postgres_plan {
  std::string directory; ///< Must not exist.
  std::string script;
  std::uint64_t accounts = 0;
  bool prefilled = true;
  bool has_stories = false;   ///< If true, there are as many stories with three indexes.
  bool has_customers = false; ///< If true, there are as many customers of SmallBank, and transactions are serializable.
  std::size_t connections_max = 1;
  double seconds = 0; ///< Rounded up to whole seconds.
};

struct postgres_result {
  std::string version;
  std::size_t connections = 0;
  double per_second = 0;
};

/// Returns the directory with the programs of the newest PostgreSQL from 15 on, in Debian's layout. Empty: none.
std::string find_postgres();

/// Starts a cluster and measures it with the best of a few connection pool sizes. Throws if a program fails.
postgres_result measure_postgres(const postgres_plan& plan);

} // namespace kommander::bench::bank
