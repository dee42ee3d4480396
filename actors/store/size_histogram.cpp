#include "actors/store/size_histogram.hpp"

#include <algorithm>
#include <cstdlib>
#include <set>

namespace kommander::row_storage {

namespace {

/// Collects the rows whose group exceeds a limit.
const std::string overflow_group;

row_counts decode_counts(std::string_view encoded) {
  return encoded.empty() ? row_counts{} : decode<row_counts>(encoded).value();
}

/// Returns the shortfall if the group has fewer rows.
std::uint64_t subtract_rows(row_counts& from, const std::string& group, std::uint64_t rows) {
  auto it = from.find(group);
  if (it == from.end())
    return rows;
  auto taken = std::min(it->second, rows);
  if ((it->second -= taken) == 0)
    from.erase(it);
  return rows - taken;
}

void replace_counts(row_counts& sums, std::string_view before, std::string_view after) {
  for (const auto& [group, rows] : decode_counts(after))
    sums[group] += rows;
  for (const auto& [group, rows] : decode_counts(before))
    subtract_rows(sums, group, rows);
}

} // namespace

/// Counts never affect an entry's result, so an exception from the rules only loses the group name.
void bucket_delta::count(const store_rules& rules, std::string_view name, bool listed, int change) {
  if (!rules.group_of)
    return;
  std::string group;
  try {
    group = rules.group_of(name, listed);
    if (group.empty())
      return;
  } catch (...) {
    group = overflow_group;
  }
  rows[group.size() > row_group_bytes_max ? overflow_group : group] += change;
}

bucket_list size_histogram::after(const size_changes& changes) const {
  std::set<std::string_view> added;
  auto has_capacity_for = [&](const std::string& group) {
    if (counts_.contains(group) || added.contains(group))
      return true;
    return counts_.size() + added.size() < row_groups_max && added.insert(group).second;
  };
  bucket_list changed;
  for (const auto& [bucket, delta] : changes) {
    if (delta.size == 0 && delta.rows.empty())
      continue;
    auto found = buckets_.find(bucket);
    auto& next = changed.emplace_back(bucket, found != buckets_.end() ? found->second : bucket_content{}).second;
    if ((next.size += delta.size) == 0)
      next.counts.clear();
    if (next.size == 0 || delta.rows.empty())
      continue;
    auto counts = decode_counts(next.counts);
    for (const auto& [group, rows] : delta.rows) {
      if (auto number = static_cast<std::uint64_t>(std::abs(rows)); rows > 0)
        counts[has_capacity_for(group) ? group : overflow_group] += number;
      else
        subtract_rows(counts, overflow_group, subtract_rows(counts, group, number));
    }
    next.counts = counts.empty() ? std::string{} : std::string{encode(counts).view()};
  }
  return changed;
}

row_counts size_histogram::counts_after(const size_changes& changes) const {
  auto sums = counts_;
  for (const auto& [bucket, next] : after(changes)) {
    auto found = buckets_.find(bucket);
    replace_counts(sums, found != buckets_.end() ? found->second.counts : std::string_view{}, next.counts);
  }
  return sums;
}

bool size_histogram::set(bucket_list changed) {
  auto counts_changed = false;
  for (auto& [bucket, next] : changed) {
    auto it = buckets_.try_emplace(bucket).first;
    auto delta = next.size - it->second.size;
    total_bytes_ += delta;
    bytes_below_midpoint_ += bucket < midpoint_bucket_ ? delta : 0;
    bytes_changed_since_search_ += std::abs(delta);
    if (next.counts != it->second.counts) {
      replace_counts(counts_, it->second.counts, next.counts);
      counts_changed = true;
    }
    if (next.size == 0)
      buckets_.erase(it);
    else
      it->second = std::move(next);
  }
  return counts_changed;
}

state_midpoint size_histogram::middle() {
  if (buckets_.empty())
    return {};
  if (bytes_changed_since_search_ > total_bytes_ / 32
      || (buckets_.size() > 1 && (bytes_below_midpoint_ == 0 || bytes_below_midpoint_ == total_bytes_)))
    recompute_midpoint();
  return {hashes_of(midpoint_bucket_).first, static_cast<std::uint64_t>(bytes_below_midpoint_)};
}

void size_histogram::recompute_midpoint() {
  bytes_changed_since_search_ = bytes_below_midpoint_ = 0;
  midpoint_bucket_ = buckets_.begin()->first;
  std::int64_t sum = 0;
  for (const auto& [bucket, content] : buckets_) {
    if (std::abs(2 * sum - total_bytes_) > std::abs(2 * bytes_below_midpoint_ - total_bytes_))
      break;
    midpoint_bucket_ = bucket;
    bytes_below_midpoint_ = sum;
    sum += content.size;
  }
}

} // namespace kommander::row_storage
