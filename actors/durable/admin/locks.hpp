/// How an inspection sees acknowledged transactions. Their caller has its response before a participant in another partition
/// has applied its intent, so an inspection first waits for the intents that it finds (docs/internals/durable-transactions.md).
#pragma once

#include "actors/durable/admin/scans.hpp"

namespace kommander::durable {

// -- at a partition ---------------------------------------------------------------------------------------------------

/// True if the query asks for intents. Most of them are not listed rows, so `list_locks` must serve it.
bool asks_for_locks(const list_query& request);

/// Lists the intents that change their actor. Each has a `problem` with its id, and its coordinator as the receiver.
list_response list_locks(const list_query& request, hash_range served, const partition_rows& rows);

/// Adds the number of these intents to `counts`, under `lock_group`.
void count_locks(hash_range served, const partition_rows& rows, row_counts& counts);

/// It has no type, so `counts_by_type` ignores it.
inline const std::string lock_group(1, static_cast<char>(row_kind::intent));

// -- at the inspector -------------------------------------------------------------------------------------------------

/// By locked actor.
using listed_locks = std::map<durable_id, actor_problem>;

/// Lists the locks in rounds, until those of the first round have ended. A later lock cannot belong to a transaction that was
/// acknowledged before the scan began, so a busy actor never starves it. Pure.
class lock_scan {
public:
  using response_type = list_response;

  /// Asks only the partitions with some of `keys`, and gives up after pauses of `patience` in all.
  lock_scan(list_query request, const std::vector<hash_range>& keys, millis patience, const partition_map& map);

  std::optional<scan_query> next();
  void on_response(const scan_query& sent, list_response found);

  /// Returns the locks that have outlasted the scan. Their transactions may have committed or not.
  [[nodiscard]] const listed_locks& stalled() const noexcept {
    return awaited_;
  }

private:
  void start_round(const std::vector<hash_range>& keys);
  void finish_round();
  void add_query(hash_range keys, const std::string& first);

  list_query request_;
  std::deque<hash_range> partitions_;
  millis patience_;
  millis pause_ = {}; ///< Before the current round. 0 in the first.
  std::deque<scan_query> waiting_;
  std::size_t open_queries_ = 0; ///< Waiting or in flight.
  listed_locks awaited_;
  listed_locks seen_; ///< In the current round.
};

// These keep a response from passing for current while one of its actors has a stalled lock.
actor_details mark_stalled(const listed_locks& stalled, const show_actor& request, actor_details found);
actor_summaries mark_stalled(const listed_locks& stalled, const show_states& request, actor_summaries found);
failure_or<actor_page> mark_stalled(const listed_locks& stalled, const list_actors& request, actor_page found);

} // namespace kommander::durable
