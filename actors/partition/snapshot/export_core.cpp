#include "actors/partition/snapshot/export_core.hpp"

#include <algorithm>
#include <utility>

namespace kommander {

/// Writes may use at most three quarters of the copy's throughput, which bounds the copy at four times the data size.
/// Small entries that change large records can defeat that bound, so there is a hard budget of five times the size. In
/// its second half writes get only one quarter, and once it is spent the copy finishes under the fence.
export_core::export_core(const range_export& first, raft_term term, std::uint64_t session, std::uint64_t state_bytes)
  : move_{first.what},
    attempt_{first.attempt},
    term_{term},
    session_{session},
    bytes_left_{5 * state_bytes + 64 * first.bytes_max},
    strict_throttle_bytes_{bytes_left_ / 2},
    write_lead_bytes_max_{2 * first.bytes_max} {}

// -- requests -------------------------------------------------------------------------------------------------------

export_core::action export_core::classify(const range_export& request) const noexcept {
  if (request.what != move_ || request.attempt != attempt_)
    return action::lost;
  if (request.cursor == request_cursor_)
    return parts_started_ == 0 ? action::next : part_ ? action::again : action::wait;
  return part_ && !request.cursor.empty() && request.cursor == part_->cursor ? action::next : action::lost;
}

bool export_core::is_superseded_by(const range_export& request) const noexcept {
  return request.cursor.empty()
         && std::pair{request.what.operation, request.attempt} > std::pair{move_.operation, attempt_};
}

/// The pause ends well before writes would be throttled. Nor does it delay the fence, for which changes would pile up.
time_span export_core::remaining_pause(time_point now) noexcept {
  auto has_writes = bytes_since_request_ > 0;
  if (!part_ || part_->wants_fence || !has_writes || write_lead_bytes_ > write_lead_bytes_max_ / 2)
    return {};
  if (!paused_until_)
    paused_until_ = now + std::min(pause_factor * (now - requested_at_), pause_max);
  return std::max(*paused_until_ - now, time_span{});
}

const bytes& export_core::begin_part(bool fenced, time_point now) {
  if (auto before = std::exchange(part_, std::nullopt))
    request_cursor_ = std::move(before->cursor);
  ++parts_started_;
  is_fenced_ = fenced;
  requested_at_ = now;
  paused_until_.reset();
  bytes_since_request_ = 0;
  return machine_cursor_;
}

range_part& export_core::complete_part(bytes data, bytes cursor, bool last) {
  auto& part = part_.emplace();
  part.last = last && is_fenced_;
  if (!part.last && cursor.empty()) { // an empty cursor would start a new export
    part.reason =
      "the state machine has exported a part without a cursor; only the last one under the fence may lack it";
    return part;
  }
  bytes_left_ -= std::min<std::uint64_t>(bytes_left_, data.size());
  std::uint64_t quarters = bytes_left_ < strict_throttle_bytes_ ? 1 : 3;
  write_lead_bytes_ = last ? 0 : write_lead_bytes_ - std::min(write_lead_bytes_, data.size() * quarters / 4);
  machine_cursor_ = std::move(cursor);
  part.code = status::success;
  part.data = std::move(data);
  part.wants_fence = !is_fenced_ && (last || bytes_left_ == 0);
  if (!part.last)
    part.cursor = bytes{to_string(term_) + "." + std::to_string(session_) + "." + std::to_string(parts_started_)};
  return part;
}

void export_core::failed(range_part rejection) {
  part_ = std::move(rejection);
}

// -- writes ---------------------------------------------------------------------------------------------------------

/// This overcounts keys ahead of the cursor and overwritten keys, so the debt from a burst is capped.
void export_core::on_committed(const entry& next) noexcept {
  if (move_.routed && next.key_hash != any_key && !move_.range.contains(next.key_hash))
    return;
  write_lead_bytes_ = std::min<std::uint64_t>(write_lead_bytes_ + next.payload.size(), 4 * write_lead_bytes_max_);
  bytes_since_request_ += next.weight();
}

bool export_core::should_wait(time_point now) noexcept {
  auto since = throttled_since_.value_or(now);
  auto waits = write_lead_bytes_ > write_lead_bytes_max_ && now - requested_at_ < idle_max && now - since < hold_max;
  throttled_since_ = waits ? std::optional{since} : std::nullopt;
  return waits;
}

/// In another term, a snapshot may have replaced the data without the export seeing any change.
bool export_core::is_valid_in(raft_term term, const ownership& owner) const noexcept {
  return term == term_ && !owner.has_ended(move_.operation) && bytes_since_request_ <= idle_bytes_max;
}

} // namespace kommander
