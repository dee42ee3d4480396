/// Scans over the whole key space that merge the partitions' responses. Pure.
///
/// Each response says which hashes it covers, and the next query starts after them. A scan thus reads each hash once,
/// despite concurrent splits and merges. The partition map only divides the work, so it may be stale or empty.
#pragma once

#include <deque>
#include <map>
#include <set>

#include "actors/durable/admin/queries.hpp"

namespace kommander::durable {

/// A query for the range `keys`, sent to the owner of `keys.first`.
struct scan_query {
  hash_range keys;
  inspection_query body;
};

/// Collects the first page of listed rows across the cluster.
class page_scan {
public:
  using response_type = list_response;

  page_scan(const list_query& request, const partition_map& map);

  /// Returns the next query; several may be in flight. Unset if there are no more until a response arrives.
  std::optional<scan_query> next();
  void on_response(const scan_query& sent, list_response found);

  // These three are valid once every query has its response.
  [[nodiscard]] const std::map<std::string, listed_row>& rows() const noexcept {
    return rows_;
  }

  [[nodiscard]] bool has_more() const noexcept {
    return !end_.empty();
  }

  /// Returns the types that any leader knows.
  [[nodiscard]] std::vector<std::string> types() const {
    return {types_.begin(), types_.end()};
  }

private:
  void trim_to_limit();

  std::size_t limit_;
  std::deque<list_query> waiting_;
  std::map<std::string, listed_row> rows_;
  std::size_t bytes_ = 0;
  std::string end_; ///< Lowest known row that does not fit in the page, or empty.
  std::set<std::string> types_;
};

class count_scan {
public:
  using response_type = count_response;

  explicit count_scan(const partition_map& map);

  std::optional<scan_query> next();
  void on_response(const scan_query& sent, count_response found);
  [[nodiscard]] actor_counts counts() const;

private:
  std::deque<hash_range> waiting_;
  std::map<std::uint32_t, count_response> parts_; ///< The widest response for each first hash.
  std::set<std::string> types_;
};

} // namespace kommander::durable
