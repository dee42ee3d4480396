/// Merges the partitions' responses into one list page. Pure.
///
/// Each response says which key hashes it covers, and the next query starts after them. Each hash is thus read once,
/// despite concurrent splits and merges.
#pragma once

#include "messages.hpp"

#include <algorithm>
#include <deque>
#include <map>

namespace kv {

class page_builder {
public:
  /// The map only divides the work, so it may be stale or empty.
  page_builder(const list_request& request, const kommander::partition_map& map) : limit_{request.limit} {
    std::vector<std::uint32_t> starts{0};
    for (const auto& each : map.partitions)
      if (each.routed && each.state != kommander::partition_state::removed)
        starts.push_back(each.range.first);
    std::ranges::sort(starts);
    starts.erase(std::unique(starts.begin(), starts.end()), starts.end());
    auto first = request.after.empty() ? std::string{} : request.after + '\0';
    if (auto common_prefix = wire::common_prefix_of(request.prefix, request.after);
        request.shallow && !common_prefix.empty())
      first = wire::prefix_end(common_prefix);
    for (std::size_t i = 0; i < starts.size(); ++i) {
      auto last = i + 1 < starts.size() ? starts[i + 1] - 1 : kommander::key_hash_max;
      waiting_.push_back(
        {request.prefix, first, {}, starts[i], last, request.limit, request.keys_only, request.shallow});
    }
  }

  /// Returns the next query; several may be in flight. Unset if there are no more until a response arrives.
  std::optional<wire::list_query> next_query() {
    while (!waiting_.empty()) {
      auto next = std::move(waiting_.front());
      waiting_.pop_front();
      next.end = end_;
      if (end_.empty() || next.first < end_)
        return next;
    }
    return std::nullopt;
  }

  void on_response(const wire::list_query& sent, wire::list_response response) {
    if (response.last_hash < sent.last_hash)
      waiting_.emplace_back(sent).first_hash = response.last_hash + 1;
    if (response.rest && !response.is_full) {
      auto& rest = waiting_.emplace_back(sent);
      rest.first = *response.rest;
      rest.last_hash = response.last_hash;
    }
    if (response.rest && response.is_full && (end_.empty() || *response.rest < end_))
      end_ = *response.rest;
    for (auto& each : response.items) {
      auto key = each.key;
      // In a shallow list, several partitions may return the same common prefix.
      if (auto [at, is_new] = items_.emplace(std::move(key), std::move(each)); is_new)
        bytes_ += wire::size_in_page(at->second);
    }
    trim_to_limit();
  }

  /// Call once every query has its response.
  page finish() {
    page result;
    for (auto& [key, each] : items_)
      if (each.mod_revision)
        result.items.push_back(std::move(each));
      else
        result.prefixes.push_back(key);
    if (!end_.empty() && !items_.empty())
      result.next = items_.rbegin()->first;
    return result;
  }

private:
  void trim_to_limit() {
    while (!items_.empty()) {
      auto last = std::prev(items_.end());
      auto others = bytes_ - wire::size_in_page(last->second);
      auto is_beyond = !end_.empty() && last->first >= end_;
      if (!is_beyond && items_.size() <= limit_ && others < page_bytes_max)
        return;
      if (!is_beyond)
        end_ = last->first;
      bytes_ = others;
      items_.erase(last);
    }
  }

  std::size_t limit_;
  std::deque<wire::list_query> waiting_;
  std::map<std::string, item> items_; ///< Lowest keys so far.
  std::size_t bytes_ = 0;
  std::string end_; ///< Lowest known key that does not fit in the page, or empty.
};

} // namespace kv
