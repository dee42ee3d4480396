/// Merges the partitions' sorted lists into one page, for the key-value store and durable actors. Pure.
///
/// Each response says which key hashes it covers, and the next query starts after them. Each hash is thus read once,
/// despite concurrent splits and merges. The partition map only divides the work, so it may be stale or empty.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>

#include "kommander/partition_map.hpp"

namespace kommander::detail {

/// Divides the whole hash space at the partitions' boundaries.
inline std::deque<hash_range> partition_ranges(const partition_map& map) {
  std::set<std::uint32_t> starts{0};
  for (const auto& each : map.partitions)
    if (each.routed && each.state != partition_state::removed)
      starts.insert(each.range.first);
  std::deque<hash_range> ranges;
  for (auto first : starts) {
    if (!ranges.empty())
      ranges.back().last = first - 1;
    ranges.push_back({first, key_hash_max});
  }
  return ranges;
}

/// `Query` selects up to `limit` names from `first` to below `end`, with hashes from `first_hash` through `last_hash`.
/// The page ends with the row that brings the sum of `SizeOf` to `BytesMax`.
template <class Query, class Row, std::string Row::*Name, auto SizeOf, std::size_t BytesMax>
class page_merger {
public:
  page_merger(Query request, const partition_map& map) : limit_{request.limit} {
    for (auto keys : partition_ranges(map)) {
      request.first_hash = keys.first;
      request.last_hash = keys.last;
      waiting_.push_back(request);
    }
  }

  /// Returns the next query; several may be in flight. Unset if there are no more until a response arrives.
  std::optional<Query> next_query() {
    while (!waiting_.empty()) {
      auto next = std::move(waiting_.front());
      waiting_.pop_front();
      next.end = end_;
      if (is_in_page(next.first))
        return next;
    }
    return std::nullopt;
  }

  // These two are valid once every query has its response.
  [[nodiscard]] const std::map<std::string, Row>& rows() const noexcept {
    return rows_;
  }

  [[nodiscard]] bool has_more() const noexcept {
    return !end_.empty();
  }

protected:
  /// `response` covers the hashes through its `last_hash`, and stopped at the name `rest`, if set. `is_full` tells a full
  /// page from a scan that only yielded.
  void merge(const Query& sent, const auto& response, std::vector<Row>&& found) {
    if (response.last_hash < sent.last_hash)
      waiting_.emplace_back(sent).first_hash = response.last_hash + 1;
    if (response.rest && !response.is_full) {
      auto& rest = waiting_.emplace_back(sent);
      rest.first = *response.rest;
      rest.last_hash = response.last_hash;
    } else if (response.rest && is_in_page(*response.rest)) {
      end_ = *response.rest;
    }
    for (auto& each : found) // several partitions may return the same common prefix of a shallow list
      if (auto [at, is_new] = rows_.emplace(std::string{each.*Name}, std::move(each)); is_new)
        bytes_ += SizeOf(at->second);
    trim_to_limit();
  }

  std::map<std::string, Row> rows_; ///< Lowest rows so far.

private:
  [[nodiscard]] bool is_in_page(const std::string& name) const {
    return end_.empty() || name < end_;
  }

  void trim_to_limit() {
    while (!rows_.empty()) {
      auto last = std::prev(rows_.end());
      auto others = bytes_ - SizeOf(last->second);
      if (is_in_page(last->first)) {
        if (rows_.size() <= limit_ && others < BytesMax)
          return;
        end_ = last->first;
      }
      bytes_ = others;
      rows_.erase(last);
    }
  }

  std::uint64_t limit_;
  std::deque<Query> waiting_;
  std::size_t bytes_ = 0;
  std::string end_; ///< Lowest known name that does not fit in the page, or empty.
};

} // namespace kommander::detail
