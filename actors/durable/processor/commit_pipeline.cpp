#include "actors/durable/processor/commit_pipeline.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

constexpr std::size_t batches_in_flight_max = 4;

constexpr millis opening_backoff_max{1000};

std::uint64_t read_last_batch(const host_context& context) {
  auto row = last_batch_row(context.keys.last);
  auto stored = context.read_shared(row);
  return stored ? decode_row<std::uint64_t>(row.name, *stored) : 0;
}

} // namespace

bool is_transient(const failure& error) {
  return error.code == status::proposal_queue_full || error.code == status::transfer_in_progress
         || (error.code != status::rejected && outcome(error.code) != proposal_outcome::not_applied);
}

std::uint64_t commit_pipeline::new_id() const {
  return io_.context->random() | 1;
}

bool commit_pipeline::has_capacity() const noexcept {
  return is_open() && in_flight_.size() < batches_in_flight_max;
}

void commit_pipeline::poll() {
  if (const auto* pause = std::get_if<backoff>(&phase_); pause != nullptr && io_.is_due(pause->until))
    phase_ = open{};
  propose_waiting();
  auto* state = std::get_if<opening>(&phase_);
  if (state == nullptr || !io_.is_due(state->retry_at))
    return;
  state->retry_at = millis::max();
  io_.submit(job_kind::internal, read_last_batch, [this](const failure_or<std::uint64_t>& id) {
    if (id)
      on_last_batch_read(*id);
    else
      retry_opening(id.error());
  });
}

// -- batches ----------------------------------------------------------------------------------------------------------

void commit_pipeline::submit(commit_batch batch, const char* type) {
  require_invariant(last_applied_.has_value(), "a processor opens before it writes");
  batch.previous = in_flight_.empty() ? *last_applied_ : in_flight_.back().id;
  batch.id = new_id();
  in_flight_.push_back({batch.id, type, encode(batch)});
  propose_waiting();
}

/// A burst of large batches would overflow the log's queue, and all but the first few would have to run again.
void commit_pipeline::propose_waiting() {
  if (!is_open())
    return;
  for (std::size_t i = 0; i < std::min(in_flight_.size(), batches_in_flight_max); ++i) {
    auto& next = in_flight_[i];
    if (!next.payload.empty())
      io_.propose({next.type, std::exchange(next.payload, {}),
                   [this, id = next.id](const failure& result) { on_result(id, result); }});
  }
}

void commit_pipeline::on_result(std::uint64_t id, const failure& result) {
  if (result.code == status::success && !result.message.empty())
    io_.output.fatal_error = failure{status::errored, result.message};
  auto found = std::ranges::find(in_flight_, id, &pending_batch::id);
  if (found == in_flight_.end() || std::holds_alternative<opening>(phase_))
    return;
  found->result = result;
  while (!in_flight_.empty() && in_flight_.front().result && in_flight_.front().result->code == status::success)
    commit_oldest();
  if (in_flight_.empty() || !in_flight_.front().result)
    return;
  auto error = *in_flight_.front().result;
  // Its predecessor is applied, so a rejection means that the store is not as we think.
  if (error.code == status::rejected || outcome(error.code) != proposal_outcome::not_applied) {
    phase_ = opening{new_id(), error, io_.now() + proposal_backoff};
    return;
  }
  phase_ = backoff{io_.now() + proposal_backoff};
  discard_all(error);
}

void commit_pipeline::commit_oldest() {
  last_applied_ = in_flight_.front().id;
  in_flight_.pop_front();
  owner_.on_committed();
}

void commit_pipeline::discard_all(const failure& error) {
  in_flight_.clear();
  owner_.on_discarded(error.code == status::rejected ? failure{status::errored, error.message} : error);
}

// -- opening ----------------------------------------------------------------------------------------------------------

void commit_pipeline::on_last_batch_read(std::uint64_t id) {
  auto own_id = std::get<opening>(phase_).id;
  if (id == own_id)
    return finish_opening();
  if (std::ranges::contains(in_flight_, id, &pending_batch::id))
    while (last_applied_ != id)
      commit_oldest();
  if (last_applied_ && last_applied_ != id) {
    io_.output.fatal_error = failure{status::errored, "the partition has applied a commit batch of another processor"};
    return;
  }
  // Reads and removals need an open processor, so this may use the disk reserve.
  io_.propose({removal_batch_type, encode(commit_batch{.id = own_id, .previous = id}), [this](const failure& result) {
                 if (result.code == status::success)
                   finish_opening();
                 else
                   retry_opening(result);
               }});
}

void commit_pipeline::finish_opening() {
  auto finished = std::get<opening>(std::exchange(phase_, open{}));
  last_applied_ = finished.id;
  if (!in_flight_.empty())
    discard_all(finished.cause);
}

void commit_pipeline::retry_opening(const failure& error) {
  auto& state = std::get<opening>(phase_);
  state.retry_at = io_.context->backoff_deadline(proposal_backoff, state.failures++, opening_backoff_max);
  if (!is_transient(error) && error.code != status::rejected) // a rejection only means that a late batch was first
    owner_.on_unavailable(error);
}

} // namespace kommander::durable
