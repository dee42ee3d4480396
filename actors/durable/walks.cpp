#include "actors/durable/walks.hpp"

namespace kommander::durable {

namespace {

std::deque<hash_range> shares_of(const partition_map& map) {
  std::set<std::uint32_t> firsts{0};
  for (const auto& each : map.partitions)
    if (each.routed && each.state != partition_state::removed)
      firsts.insert(each.range.first);
  std::deque<hash_range> shares;
  for (auto first : firsts) {
    if (!shares.empty())
      shares.back().last = first - 1;
    shares.push_back({first, key_hash_max});
  }
  return shares;
}

} // namespace

page_walk::page_walk(const read_listed& wanted, const partition_map& map) : limit_{wanted.limit} {
  for (auto keys : shares_of(map))
    waiting_.push_back({wanted.prefixes, wanted.first, {}, wanted.limit, keys.first, keys.last});
}

std::optional<walk_question> page_walk::next() {
  while (!waiting_.empty()) {
    auto wanted = std::move(waiting_.front());
    waiting_.pop_front();
    wanted.end = end_;
    if (end_.empty() || wanted.first < end_)
      return walk_question{{wanted.first_hash, wanted.last_hash}, wanted};
  }
  return std::nullopt;
}

void page_walk::take(const walk_question& asked, listed_part found) {
  const auto& wanted = std::get<read_listed>(asked.what);
  if (found.last_hash < wanted.last_hash)
    waiting_.emplace_back(wanted).first_hash = found.last_hash + 1;
  if (found.rest && !found.is_full) {
    auto& rest = waiting_.emplace_back(wanted);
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
  drop_surplus();
}

void page_walk::drop_surplus() {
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

count_walk::count_walk(const partition_map& map) : waiting_{shares_of(map)} {}

std::optional<walk_question> count_walk::next() {
  if (waiting_.empty())
    return std::nullopt;
  auto keys = waiting_.front();
  waiting_.pop_front();
  return walk_question{keys, read_counts{}};
}

void count_walk::take(const walk_question& asked, counted_part found) {
  if (found.last_hash < asked.keys.last)
    waiting_.push_back({found.last_hash + 1, asked.keys.last});
  for (auto& type : std::exchange(found.types, {}))
    types_.insert(std::move(type));
  if (auto& known = parts_[found.first_hash]; found.last_hash >= known.last_hash)
    known = std::move(found);
}

actor_counts count_walk::counts() const {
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
