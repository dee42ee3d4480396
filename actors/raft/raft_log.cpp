#include "actors/raft/raft_log.hpp"

#include <algorithm>

namespace kommander {

namespace {

/// Returns the run of `index`, or `terms.end()` if it is before all runs.
auto run_of(const std::vector<term_run>& terms, log_index index) {
  auto above = std::upper_bound(terms.begin(), terms.end(), index,
                                [](log_index target, const term_run& run) { return target < run.first; });
  return above == terms.begin() ? terms.end() : above - 1;
}

} // namespace

raft_log::raft_log(const recovered_partition& recovered, std::size_t cache_bytes_max)
  : boundary_{recovered.boundary},
    last_index_{std::max(recovered.last, recovered.boundary.index)},
    terms_{recovered.terms},
    cache_bytes_max_{cache_bytes_max} {}

log_position raft_log::last_position() const noexcept {
  return last_index_ == boundary_.index ? boundary_ : log_position{last_index_, terms_.back().term};
}

raft_term raft_log::search_term(log_index index) const noexcept {
  return run_of(terms_, index)->term;
}

bool raft_log::is_up_to_date(const log_position& other) const noexcept {
  auto mine = last_position();
  return other.term != mine.term ? other.term > mine.term : other.index >= mine.index;
}

log_index raft_log::term_start_index_at(log_index index) const noexcept {
  if (index <= boundary_.index || index > last_index_)
    return index;
  return run_of(terms_, index)->first;
}

log_index raft_log::last_not_above(log_index index, raft_term term) const noexcept {
  index = std::min(index, last_index_);
  for (auto run = terms_.rbegin(); run != terms_.rend(); ++run) {
    if (run->first > index)
      continue;
    if (run->term <= term)
      return index;
    index = run->first - 1;
  }
  return std::min(index, boundary_.index);
}

void raft_log::append(entry&& added) {
  if (terms_.empty() || terms_.back().term != added.term)
    terms_.push_back({added.index, added.term});
  last_index_ = added.index;
  entry_cache_.emplace_back(std::move(added), cache_end_offset_);
  cache_end_offset_ += entry_cache_.back().weight();
}

void raft_log::truncate_from(log_index index) {
  if (index > last_index_ || index <= boundary_.index)
    return;
  while (!entry_cache_.empty() && entry_cache_.back().index >= index) {
    cache_end_offset_ = entry_cache_.back().begin;
    entry_cache_.pop_back();
  }
  while (!terms_.empty() && terms_.back().first >= index)
    terms_.pop_back();
  last_index_ = index - 1;
}

void raft_log::compact(log_index index) {
  if (index <= boundary_.index || index > last_index_)
    return;
  boundary_ = {index, run_of(terms_, index)->term};
  while (terms_.size() > 1 && terms_[1].first <= index + 1)
    terms_.erase(terms_.begin());
  if (index == last_index_)
    terms_.clear();
  else
    terms_.front().first = index + 1;
  while (!entry_cache_.empty() && entry_cache_.front().index <= index)
    evict_oldest();
}

void raft_log::reset(const log_position& boundary) {
  boundary_ = boundary;
  last_index_ = boundary.index;
  terms_.clear();
  entry_cache_.clear();
  cache_begin_offset_ = cache_end_offset_;
}

bool raft_log::splits_proposal(log_index index) const noexcept {
  const auto* current = find(index);
  const auto* next = find(index + 1);
  return current != nullptr && next != nullptr && same_proposal(*current, *next);
}

std::vector<entry> raft_log::slice(log_index first, log_index last, std::size_t bytes_max) const {
  std::vector<entry> result;
  last = std::min(last, last_index_);
  if (first < first_in_memory() || first > last)
    return result;
  auto begin = distance(first_in_memory(), first);
  auto end = weight(first, last) <= bytes_max ? distance(first_in_memory(), last + 1) : begin;
  for (std::size_t sum = 0; end <= distance(first_in_memory(), last); ++end) {
    sum += entry_cache_[end].weight();
    if (sum > bytes_max && end != begin && !same_proposal(entry_cache_[end - 1], entry_cache_[end]))
      break;
  }
  result.reserve(end - begin);
  for (auto next = begin; next < end; ++next)
    result.push_back(entry_cache_[next]);
  return result;
}

const entry* raft_log::find(log_index index) const noexcept {
  if (index < first_in_memory() || index > last_index_)
    return nullptr;
  return &entry_cache_[distance(first_in_memory(), index)];
}

std::size_t raft_log::weight(log_index first, log_index last) const noexcept {
  auto begin_of = [this](log_index index) {
    return index > last_index_          ? cache_end_offset_
           : index <= first_in_memory() ? cache_begin_offset_
                                        : entry_cache_[distance(first_in_memory(), index)].begin;
  };
  return first <= last ? begin_of(std::min(last, last_index_) + 1) - begin_of(first) : 0;
}

void raft_log::evict(log_index unpinned, std::size_t bytes_max) {
  while (memory_bytes() > bytes_max && first_in_memory() <= std::min(unpinned, last_index_))
    for (auto continues = true; continues; evict_oldest())
      continues = entry_cache_.size() > 1 && same_proposal(entry_cache_[0], entry_cache_[1]);
}

void raft_log::evict_oldest() noexcept {
  cache_begin_offset_ += entry_cache_.front().weight();
  entry_cache_.pop_front();
}

} // namespace kommander
