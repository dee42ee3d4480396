/// Turns a list request into partition queries, and their responses into a page. Pure.
#pragma once

#include "actors/kv/messages.hpp"
#include "kommander/detail/page_merger.hpp"

namespace kommander::kv {

class page_builder
  : public detail::page_merger<wire::list_query, item, &item::key, wire::size_in_page, page_bytes_max> {
public:
  page_builder(const list_request& request, const partition_map& map) : page_merger{query_for(request), map} {}

  void on_response(const wire::list_query& sent, wire::list_response response) {
    merge(sent, response, std::move(response.items));
  }

  /// Call once every query has its response.
  page finish() {
    page result;
    for (auto& [key, each] : rows_)
      if (each.mod_revision)
        result.items.push_back(std::move(each));
      else
        result.prefixes.push_back(key);
    if (has_more() && !rows_.empty())
      result.next = rows_.rbegin()->first;
    return result;
  }

private:
  static wire::list_query query_for(const list_request& request) {
    auto first = request.after.empty() ? std::string{} : request.after + '\0';
    if (auto common = wire::common_prefix_of(request.prefix, request.after); request.shallow && !common.empty())
      first = wire::prefix_end(common);
    return {request.prefix, first, {}, 0, key_hash_max, request.limit, request.keys_only, request.shallow};
  }
};

} // namespace kommander::kv
