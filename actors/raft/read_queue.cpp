#include "actors/raft/read_queue.hpp"

namespace kommander {

void read_queue::add(proposal_id id, read_policy policy, time_point deadline) {
  reads_.push_back({id, policy, deadline, 0, {}});
}

std::uint64_t read_queue::oldest_attempt() const noexcept {
  return confirmed_count_ < reads_.size() ? reads_[confirmed_count_].attempt : 0;
}

void read_queue::begin(std::uint64_t attempt) {
  for (auto i = reads_.size(); i > 0 && reads_[i - 1].attempt == 0; --i)
    reads_[i - 1].attempt = attempt;
}

void read_queue::confirm(std::uint64_t attempt, log_index index) {
  for (; oldest_attempt() != 0 && oldest_attempt() <= attempt; ++confirmed_count_)
    reads_[confirmed_count_].index = index;
}

void read_queue::reset_attempts() {
  for (auto i = confirmed_count_; i < reads_.size(); ++i)
    reads_[i].attempt = 0;
}

template <class Predicate>
std::vector<completed_read> read_queue::take_front(Predicate should_remove) {
  std::vector<completed_read> result;
  for (; !reads_.empty() && should_remove(reads_.front()); reads_.pop_front()) {
    result.push_back({reads_.front().id, reads_.front().index});
    confirmed_count_ -= confirmed_count_ > 0 ? 1 : 0;
  }
  if (reads_.empty())
    reads_.clear(); // an idle partition keeps no memory
  return result;
}

std::vector<completed_read> read_queue::take_applied(log_index applied) {
  return take_front([&](const pending_read& x) { return confirmed_count_ > 0 && x.index <= applied; });
}

std::vector<completed_read> read_queue::take_expired(time_point now) {
  return take_front([&](const pending_read& x) { return x.deadline <= now; });
}

std::vector<completed_read> read_queue::take_unconfirmed(read_policy policy) {
  std::vector<completed_read> result;
  auto kept = confirmed_count_;
  for (auto i = confirmed_count_; i < reads_.size(); ++i) {
    if (reads_[i].policy == policy)
      result.push_back({reads_[i].id, {}});
    else
      reads_[kept++] = reads_[i];
  }
  while (reads_.size() > kept)
    reads_.pop_back();
  return result;
}

std::vector<completed_read> read_queue::take_all() {
  return take_front([](const pending_read&) { return true; });
}

} // namespace kommander
