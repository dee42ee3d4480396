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
    last_{std::max(recovered.last, recovered.boundary.index)},
    terms_{recovered.terms},
    cache_bytes_max_{cache_bytes_max} {}

log_position raft_log::last_position() const noexcept {
  return last_ == boundary_.index ? boundary_ : log_position{last_, terms_.back().term};
}

raft_term raft_log::search_term(log_index index) const noexcept {
  return run_of(terms_, index)->term;
}

bool raft_log::is_up_to_date(const log_position& other) const noexcept {
  auto mine = last_position();
  return other.term != mine.term ? other.term > mine.term : other.index >= mine.index;
}

log_index raft_log::first_of_term_at(log_index index) const noexcept {
  if (index <= boundary_.index || index > last_)
    return index;
  return run_of(terms_, index)->first;
}

log_index raft_log::last_not_above(log_index index, raft_term term) const noexcept {
  index = std::min(index, last_);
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
  last_ = added.index;
  memory_.emplace_back(std::move(added), end_);
  end_ += memory_.back().weight();
}

void raft_log::truncate_from(log_index index) {
  if (index > last_ || index <= boundary_.index)
    return;
  while (!memory_.empty() && memory_.back().index >= index) {
    end_ = memory_.back().begin;
    memory_.pop_back();
  }
  while (!terms_.empty() && terms_.back().first >= index)
    terms_.pop_back();
  last_ = index - 1;
}

void raft_log::compact(log_index index) {
  if (index <= boundary_.index || index > last_)
    return;
  boundary_ = {index, run_of(terms_, index)->term};
  while (terms_.size() > 1 && terms_[1].first <= index + 1)
    terms_.erase(terms_.begin());
  if (index == last_)
    terms_.clear();
  else
    terms_.front().first = index + 1;
  while (!memory_.empty() && memory_.front().index <= index)
    evict_oldest();
}

void raft_log::reset(const log_position& boundary) {
  boundary_ = boundary;
  last_ = boundary.index;
  terms_.clear();
  memory_.clear();
  begin_ = end_;
}

bool raft_log::splits_proposal(log_index index) const noexcept {
  const auto* current = find(index);
  const auto* next = find(index + 1);
  return current != nullptr && next != nullptr && same_proposal(*current, *next);
}

std::vector<entry> raft_log::slice(log_index first, log_index last, std::size_t bytes_max) const {
  std::vector<entry> result;
  last = std::min(last, last_);
  if (first < first_in_memory() || first > last)
    return result;
  auto begin = distance(first_in_memory(), first);
  auto end = weight(first, last) <= bytes_max ? distance(first_in_memory(), last + 1) : begin;
  for (std::size_t sum = 0; end <= distance(first_in_memory(), last); ++end) {
    sum += memory_[end].weight();
    if (sum > bytes_max && end != begin && !same_proposal(memory_[end - 1], memory_[end]))
      break;
  }
  result.reserve(end - begin);
  for (auto next = begin; next < end; ++next)
    result.push_back(memory_[next]);
  return result;
}

const entry* raft_log::find(log_index index) const noexcept {
  if (index < first_in_memory() || index > last_)
    return nullptr;
  return &memory_[distance(first_in_memory(), index)];
}

std::size_t raft_log::weight(log_index first, log_index last) const noexcept {
  auto begin_of = [this](log_index index) {
    return index > last_                ? end_
           : index <= first_in_memory() ? begin_
                                        : memory_[distance(first_in_memory(), index)].begin;
  };
  return first <= last ? begin_of(std::min(last, last_) + 1) - begin_of(first) : 0;
}

void raft_log::evict(log_index unpinned, std::size_t bytes_max) {
  while (memory_bytes() > bytes_max && first_in_memory() <= std::min(unpinned, last_))
    for (auto continues = true; continues; evict_oldest())
      continues = memory_.size() > 1 && same_proposal(memory_[0], memory_[1]);
}

void raft_log::evict_oldest() noexcept {
  begin_ += memory_.front().weight();
  memory_.pop_front();
}

} // namespace kommander
