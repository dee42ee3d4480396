/// Scans over the whole key space that merge the partitions' responses. Pure.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "actors/durable/admin/queries.hpp"
#include "kommander/detail/page_merger.hpp"

namespace kommander::durable {

/// A query for the range `keys`, sent to the owner of `keys.first`.
struct scan_query {
  hash_range keys;
  inspection_query body;
  millis delay = {}; ///< For a query that repeats until the partition has a result.
};

/// Collects the first page of listed rows across the cluster.
class page_scan
  : public detail::page_merger<list_query, listed_row, &listed_row::name, size_in_page, inspection_page_bytes> {
public:
  using response_type = list_response;

  using page_merger::page_merger;

  /// Returns the next query; several may be in flight. Unset if there are no more until a response arrives.
  std::optional<scan_query> next();
  void on_response(const scan_query& sent, list_response found);

  /// Returns the types that any leader knows.
  [[nodiscard]] std::vector<std::string> types() const {
    return {types_.begin(), types_.end()};
  }

private:
  std::set<std::string> types_;
};

/// Collects a page of index entries across the cluster, or counts them.
class index_scan : public index_merger {
public:
  using response_type = index_response;

  using index_merger::index_merger;

  std::optional<scan_query> next();
  void on_response(const scan_query& sent, index_response found);
};

/// Collects the states of named actors. It asks only the partitions that have some.
class states_scan {
public:
  using response_type = states_response;

  states_scan(show_states request, const partition_map& map);

  std::optional<scan_query> next();
  void on_response(const scan_query& sent, states_response found);
  [[nodiscard]] actor_summaries summaries() const;

private:
  show_states request_;
  std::deque<hash_range> unqueried_ranges_;
  std::map<std::string, actor_summary> found_;
};

class count_scan {
public:
  using response_type = count_response;

  explicit count_scan(const partition_map& map);

  std::optional<scan_query> next();
  void on_response(const scan_query& sent, count_response found);
  [[nodiscard]] actor_counts counts() const;

  /// True if a partition has intents, whose changes the counts lack.
  [[nodiscard]] bool has_locks() const;

private:
  using wait_map = std::map<std::string, open_wait>;

  [[nodiscard]] std::optional<open_wait> find_oldest(const std::string& type, wait_map count_response::*waits) const;

  std::deque<hash_range> unqueried_ranges_;
  std::map<std::uint32_t, count_response> responses_by_hash_; ///< The widest response for each first hash.
  std::set<std::string> types_;
};

} // namespace kommander::durable
