#include "actors/durable/admin/scans.hpp"

namespace kommander::durable {

namespace {

std::deque<hash_range> partition_ranges(const partition_map& map) {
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

} // namespace

page_scan::page_scan(const list_query& request, const partition_map& map) : limit_{request.limit} {
  for (auto keys : partition_ranges(map))
    waiting_.push_back({request.prefixes, request.first, {}, request.limit, keys.first, keys.last});
}

std::optional<scan_query> page_scan::next() {
  while (!waiting_.empty()) {
    auto request = std::move(waiting_.front());
    waiting_.pop_front();
    request.end = end_;
    if (end_.empty() || request.first < end_)
      return scan_query{{request.first_hash, request.last_hash}, request};
  }
  return std::nullopt;
}

void page_scan::on_response(const scan_query& sent, list_response found) {
  const auto& request = std::get<list_query>(sent.body);
  if (found.last_hash < request.last_hash)
    waiting_.emplace_back(request).first_hash = found.last_hash + 1;
  if (found.rest && !found.is_full) {
    auto& rest = waiting_.emplace_back(request);
    rest.first = *found.rest;
    rest.last_hash = found.last_hash;
  } else if (found.rest && (end_.empty() || *found.rest < end_)) {
    end_ = *found.rest;
  }
  types_.insert(found.types.begin(), found.types.end());
  for (auto& each : found.rows) {
    bytes_ += size_in_page(each);
    auto name = each.name;
    rows_.emplace(std::move(name), std::move(each));
  }
  trim_to_limit();
}

void page_scan::trim_to_limit() {
  while (!rows_.empty()) {
    auto last = std::prev(rows_.end());
    auto others = bytes_ - size_in_page(last->second);
    if (end_.empty() || last->first < end_) {
      if (rows_.size() <= limit_ && others < inspection_page_bytes)
        return;
      end_ = last->first;
    }
    bytes_ = others;
    rows_.erase(last);
  }
}

count_scan::count_scan(const partition_map& map) : waiting_{partition_ranges(map)} {}

std::optional<scan_query> count_scan::next() {
  if (waiting_.empty())
    return std::nullopt;
  auto keys = waiting_.front();
  waiting_.pop_front();
  return scan_query{keys, count_query{}};
}

void count_scan::on_response(const scan_query& sent, count_response found) {
  if (found.last_hash < sent.keys.last)
    waiting_.push_back({found.last_hash + 1, sent.keys.last});
  for (auto& type : std::exchange(found.types, {}))
    types_.insert(std::move(type));
  if (auto& known = parts_[found.first_hash]; found.last_hash >= known.last_hash)
    known = std::move(found);
}

actor_counts count_scan::counts() const {
  row_counts sum;
  std::optional<std::uint32_t> covered;
  for (const auto& [first, each] : parts_) {
    if (covered && each.last_hash <= *covered) // its partition has merged into an earlier one, or has split from it
      continue;
    covered = each.last_hash;
    for (const auto& [group, number] : each.rows)
      sum[group] += number;
  }
  actor_counts all;
  for (auto& [type, each] : counts_by_type(sum, {types_.begin(), types_.end()}))
    all.types.push_back(std::move(each));
  return all;
}

} // namespace kommander::durable
