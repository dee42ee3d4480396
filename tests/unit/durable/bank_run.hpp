/// A bank and a shop under random faults. A run throws `cluster_failure` if a promise of durable actors is broken.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace durable_test {

/// Number of times that something has happened, by its name. It shows that the runs reach their cases.
using bank_stats = std::map<std::string, std::uint64_t>;

/// Requests under crashes, cuts, jumps of clocks, splits, merges and moves of replicas. Then all checks.
void run_bank(std::uint64_t seed, bank_stats& sum);

/// The same, while an operator suspends, resumes and erases.
void run_bank_with_operator(std::uint64_t seed, bank_stats& sum);

/// A backup under load with skewed clocks. Then the checks in a cluster that is restored from it.
void run_bank_backup(std::uint64_t seed, bank_stats& sum);

/// Archives the bank through splits and merges with skewed clocks, and restores it to several times.
void run_bank_archive(std::uint64_t seed, bank_stats& sum);

/// Workflows, effects, waits and watches under the same faults. Then the orders must agree with the provider's books.
void run_orders(std::uint64_t seed, bank_stats& sum);

/// Many workflows at few actors under the same faults. Each caller, retry and asker must get its own result.
void run_races(std::uint64_t seed, bank_stats& sum);

/// Writes and queries under the same faults, while releases add and drop indexes, and then a restore. Each result must match
/// a plain model.
void run_indexes(std::uint64_t seed, bank_stats& sum);

/// Transactions, reads and snapshot reads under the same faults, sometimes with an operator. The history must be strictly
/// serializable, and no lock may remain.
void run_transactions(std::uint64_t seed, bank_stats& sum);

/// A backup during transactions with skewed clocks. Its export and its restored cluster must have each wholly or not at all.
void run_transaction_backup(std::uint64_t seed, bank_stats& sum);

/// Writes compete for the values of unique keys under the same faults, sometimes while releases add and drop the keys. Each
/// rejection and lookup must match a plain model, and the claims must match the states.
void run_unique_keys(std::uint64_t seed, bank_stats& sum);

/// A backup during such writes, and sometimes during a backfill. The restored claims must match the restored states.
void run_unique_key_backup(std::uint64_t seed, bank_stats& sum);

/// All features at once on a few actors with slow handlers (tests/support/mix). Every fourth seed adds the same faults.
void run_mix(std::uint64_t seed, bank_stats& sum);

} // namespace durable_test
