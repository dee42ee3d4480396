#include "actors/raft/progress.hpp"

#include <algorithm>

namespace kommander {

bool progress::may_send() const noexcept {
  if (paused_ || mode_ == replication_mode::snapshot)
    return false;
  if (mode_ == replication_mode::probe)
    return !probe_sent_;
  if (fills_write_queue())
    return false;
  return inflight_.size() < limits_.messages_max && inflight_bytes_ < limits_.bytes_max;
}

void progress::sent(log_index last, std::size_t bytes) {
  if (mode_ == replication_mode::probe) {
    probe_sent_ = true;
    probe_last_index_ = last;
    probe_bytes_ = bytes;
    return;
  }
  next_index_ = last + 1;
  inflight_.push_back({last, bytes});
  inflight_bytes_ += bytes;
}

bool progress::accepted(log_index index) {
  auto updated = index > match_index_;
  match_index_ = std::max(match_index_, index);
  while (!inflight_.empty() && inflight_.front().last <= match_index_) {
    inflight_bytes_ -= inflight_.front().bytes;
    inflight_.pop_front();
  }
  next_index_ = std::max(next_index_, match_index_ + 1);
  if (mode_ != replication_mode::probe)
    return updated;
  auto probe_last = probe_last_index_;
  auto probe_bytes = probe_bytes_;
  restart();
  mode_ = replication_mode::replicate;
  if (probe_last > match_index_)
    sent(probe_last, probe_bytes);
  return true;
}

bool progress::rejected(log_index previous, log_index candidate) {
  auto is_probe_response = mode_ == replication_mode::probe && previous + 1 == next_index_;
  if (!is_probe_response && (mode_ != replication_mode::replicate || previous <= match_index_))
    return false;
  auto next = std::max(candidate, match_index_) + 1;
  auto changed = mode_ != replication_mode::probe || next != next_index_;
  restart();
  next_index_ = next;
  probe_sent_ = !changed; // the same probe would be rejected again, so wait for the next heartbeat
  return changed;
}

void progress::on_entries_lost(log_index last) {
  match_index_ = log_index{};
  restart();
  next_index_ = last + 1;
}

void progress::restart() {
  mode_ = replication_mode::probe;
  probe_sent_ = false;
  probe_last_index_ = log_index{};
  probe_bytes_ = 0;
  next_index_ = match_index_ + 1;
  inflight_.clear();
  inflight_bytes_ = 0;
}

void progress::pause() {
  paused_ = true;
  if (mode_ == replication_mode::replicate && next_index_ > match_index_ + 1)
    restart();
  else if (mode_ == replication_mode::probe) // the match index is still unknown
    probe_last_index_ = log_index{};
}

void progress::needs_snapshot() {
  restart();
  mode_ = replication_mode::snapshot;
}

void progress::installed(log_index index) {
  restart();
  next_index_ = std::max(index, match_index_) + 1;
  if (match_index_ >= index) // already acknowledged; without new entries, the peer would not respond to a probe
    mode_ = replication_mode::replicate;
}

} // namespace kommander
