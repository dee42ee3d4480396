/// Requests to random accounts, and the books against which the accounts are audited.
#pragma once

#include <atomic>

#include "tests/bench/durable/callers.hpp"
#include "tests/bench/durable/nodes.hpp"

namespace kommander::bench::bank {

/// Up to this number, accounts are created in advance and their handles are reused.
inline constexpr std::uint64_t prepared_accounts_max = 10'000;

enum class load_kind {
  deposits,
  keyed_deposits,
  slow_deposits,
  reads,
  transfers,
  awaited_transfers, ///< Each ends when a read of the receiver shows the credit.
  mixed,             ///< Deposits and transfers in turn.
};

class workload {
public:
  workload(remote_nodes& nodes, std::uint64_t accounts);

  request_function requests(load_kind kind);

  /// Sends deposits through the HTTP port until `token` is set. Passes each latency, or nothing for a failure.
  void send_http(std::uint16_t port, std::size_t connections, const std::stop_token& token,
                 const std::function<void(std::optional<double>)>& report);

  /// Throws if one of the first `limit` accounts differs from the books. If these are all accounts, debits must also
  /// equal credits. Call it when the outboxes are empty.
  void audit(std::uint64_t limit);

private:
  /// A request with an unknown outcome raises only the upper bound.
  struct bounds {
    std::atomic<std::int32_t> least = 0, most = 0;
    std::atomic<bool> used = false; ///< Also by a rejected request, which must have left no trace.

    void book(const failure* error);

    [[nodiscard]] bool contain(std::int64_t x) const {
      return least <= x && x <= most;
    }
  };

  struct expectation {
    bounds deposited, sent, received;
  };

  [[nodiscard]] durable_handle<account> handle(std::uint64_t number) const;

  /// Prefers an account in another of the initial partitions.
  [[nodiscard]] std::uint64_t receiver_for(std::uint64_t from, std::uint64_t random) const;

  void send_transfer(caf::event_based_actor* self, std::uint64_t random, bool awaits, const completion& finish);
  void await_credit(caf::event_based_actor* self, std::uint64_t to, steady_clock::time_point deadline,
                    const completion& finish);

  caf::actor_system& system_;
  const durable_client client_;
  const partition_map map_;
  std::vector<expectation> books_;
  std::vector<durable_handle<account>> handles_;
  std::uint64_t series_ = 0;
};

} // namespace kommander::bench::bank
