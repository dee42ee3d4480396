#include "actors/store/size_histogram.hpp"

#include <algorithm>
#include <cstdlib>
#include <set>

#include "kommander/detail/encoding.hpp"

namespace kommander::row_storage {

namespace {

/// Collects the rows whose group exceeds a limit.
const std::string overflow_group;

/// Reads encoded `row_counts` in place. Each new row comes here, and `decode` would allocate for every group.
template <class Visit>
void for_each_count(std::string_view encoded, Visit visit) {
  if (encoded.empty())
    return;
  auto in = byte_reader::borrowing(encoded);
  for (auto groups = in.get_varint(); groups > 0; --groups) {
    auto group = in.get_view();
    visit(group, in.get_varint());
  }
}

/// Edits the encoded counts of one bucket after another, and reuses its memory. It borrows all group names.
class counts_editor {
public:
  void load(std::string_view encoded) {
    counts_.clear();
    for_each_count(encoded, [this](std::string_view group, std::uint64_t rows) { counts_.push_back({group, rows}); });
  }

  void add(std::string_view group, std::uint64_t rows) {
    auto it = std::ranges::lower_bound(counts_, group, {}, &group_count::group);
    if (it == counts_.end() || it->group != group)
      it = counts_.insert(it, group_count{group, 0});
    it->rows += rows;
  }

  /// Returns the shortfall if the group has fewer rows.
  std::uint64_t subtract(std::string_view group, std::uint64_t rows) {
    auto it = std::ranges::find(counts_, group, &group_count::group);
    if (it == counts_.end())
      return rows;
    auto taken = std::min(it->rows, rows);
    it->rows -= taken;
    if (it->rows == 0)
      counts_.erase(it);
    return rows - taken;
  }

  /// Returns the new `bucket_content::counts`.
  const std::string& finish() {
    encoded_.clear();
    byte_writer out{encoded_};
    if (!counts_.empty())
      out.put_varint(counts_.size());
    for (const auto& [group, rows] : counts_) {
      out.put_bytes(group);
      out.put_varint(rows);
    }
    return encoded_;
  }

private:
  struct group_count {
    std::string_view group;
    std::uint64_t rows = 0;
  };

  std::vector<group_count> counts_; ///< Sorted by group.
  std::string encoded_;
};

void subtract_count(row_counts& sums, const std::string& group, std::uint64_t rows) {
  auto& sum = sums[group];
  sum -= std::min(sum, rows);
  if (sum == 0)
    sums.erase(group);
}

void replace_counts(row_counts& sums, std::string_view before, std::string_view after) {
  std::string name; // `row_counts` cannot look up a view
  for_each_count(after, [&](std::string_view group, std::uint64_t rows) { sums[name.assign(group)] += rows; });
  for_each_count(before,
                 [&](std::string_view group, std::uint64_t rows) { subtract_count(sums, name.assign(group), rows); });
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
  if (group.size() > row_group_bytes_max)
    group = overflow_group;
  rows[std::move(group)] += change;
}

bucket_list size_histogram::after(const size_changes& changes) const {
  std::set<std::string_view> added;
  auto has_capacity_for = [&](const std::string& group) {
    if (counts_.contains(group) || added.contains(group))
      return true;
    return counts_.size() + added.size() < row_groups_max && added.insert(group).second;
  };
  bucket_list changed;
  changed.reserve(changes.size());
  counts_editor counts;
  for (const auto& [bucket, delta] : changes) {
    if (delta.size == 0 && delta.rows.empty())
      continue;
    auto found = buckets_.find(bucket);
    auto& next = changed.emplace_back(bucket, found != buckets_.end() ? found->second : bucket_content{}).second;
    if ((next.size += delta.size) == 0)
      next.counts.clear();
    if (next.size == 0 || delta.rows.empty())
      continue;
    counts.load(next.counts);
    for (const auto& [group, rows] : delta.rows) {
      if (auto number = static_cast<std::uint64_t>(std::abs(rows)); rows > 0)
        counts.add(has_capacity_for(group) ? group : overflow_group, number);
      else
        counts.subtract(overflow_group, counts.subtract(group, number));
    }
    next.counts = counts.finish();
  }
  return changed;
}

bool size_histogram::is_outside(std::uint16_t bucket) const noexcept {
  return !hashes_of(bucket).overlaps(counted_keys_);
}

void size_histogram::recount_outside(hash_range keys) {
  counted_keys_ = keys;
  counts_outside_.clear();
  auto add = [this](const auto& bucket) { replace_counts(counts_outside_, {}, bucket.second.counts); };
  std::for_each(buckets_.begin(), buckets_.lower_bound(bucket_of(keys.first)), add);
  std::for_each(buckets_.upper_bound(bucket_of(keys.last)), buckets_.end(), add);
}

row_counts size_histogram::counts_in(hash_range keys, const size_changes& changes) {
  if (keys != counted_keys_)
    recount_outside(keys);
  auto sums = counts_;
  for (const auto& [group, rows] : counts_outside_)
    subtract_count(sums, group, rows);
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
      if (is_outside(bucket))
        replace_counts(counts_outside_, it->second.counts, next.counts);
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
  auto below = static_cast<std::uint64_t>(std::max<std::int64_t>(bytes_below_midpoint_, 0)); // see `total`
  return {hashes_of(midpoint_bucket_).first, std::min(below, total())};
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
