#include "actors/durable/actor_batch.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// A batch starts no more handlers at this size. The last one may add its changes, the state, and its response twice.
constexpr std::size_t write_set_bytes_target = std::size_t{256} << 10;
static_assert(write_set_bytes_target + durable_outcome_bytes_max + durable_state_bytes_max
                + 2 * durable_message_bytes_max
              < (std::size_t{4} << 20) - (std::size_t{128} << 10));

/// A batch starts no more handlers after this time, so that its write set meets its deadline.
constexpr millis batch_time_max = std::chrono::seconds{1};

} // namespace

actor_batch::actor_batch(const host_context& context, actor_rows& rows, const batch_job& job)
  : context_{context},
    job_{job},
    rows_{rows},
    writes_{.record = rows_.name(row_kind::record), .deadline = started_at_ + write_set_ttl},
    // A write set that expects no record may be built until this one's deadline, and then has its own TTL.
    record_{
      rows_.load<actor_record>(writes_.record).value_or(actor_record{.keep_until = writes_.deadline + write_set_ttl})},
    handlers_{context, rows_, record_, outcome_.post_commit} {
  writes_.before = outcome_.version = record_.version;
}

batch_outcome actor_batch::run() {
  auto state_before = record_.state;
  for (auto next = job_.inputs.begin(); next != job_.inputs.end() && !is_full(); ++next)
    outcome_.results.push_back(std::visit([this](const auto& input) { return handle(input); }, **next));
  if (rows_.size() != 0) {
    write_record();
    if (writes_.before != 0) // versions never recur, so even a very slow handler can still commit
      writes_.deadline = now() + write_set_ttl;
    writes_.deadline = std::min(writes_.deadline, request_deadline_);
    outcome_.is_removal = is_removal(state_before);
    writes_.changes = rows_.take_changes();
    outcome_.payload = encode(writes_);
    for (const auto& each : writes_.changes) {
      outcome_.deadlines.add(each);
      context_.counters->record_error(each);
    }
  }
  return std::move(outcome_);
}

millis actor_batch::now() const {
  return time_of(context_.now());
}

bool actor_batch::is_full(std::size_t more) const noexcept {
  return is_time_budget_spent_ || rows_.size() + more >= write_set_bytes_target;
}

actor_response actor_batch::run_handler(const packed& message, std::optional<durable_id> sender,
                                        const std::optional<std::string>& rejection, const backlog* admission) {
  auto result = handlers_.run(message, std::move(sender), rejection, admission);
  is_time_budget_spent_ = now() > started_at_ + batch_time_max;
  return result;
}

/// Keeps a deadline that is still some way off, so that the deadline index rarely changes for a busy actor.
void actor_batch::put_receipt(std::string name, bytes value, const std::optional<row_change>& stored, millis deadline) {
  auto keeps_deadline = stored && stored->deadline > started_at_ + (deadline - started_at_) / 4;
  rows_.put(std::move(name), std::move(value), keeps_deadline ? std::min(*stored->deadline, deadline) : deadline);
}

/// `destroy` always counts, because later write sets remove most of its rows.
bool actor_batch::is_removal(const std::optional<bytes>& state_before) const {
  if (state_before && !record_.state)
    return true;
  return rows_.frees_space(state_before && record_.state->size() < state_before->size());
}

void actor_batch::write_record() {
  writes_.after = record_.version = context_.random() | 1;
  if (record_.state)
    rows_.change({writes_.record, encode(record_), true});
  else
    rows_.put(writes_.record, encode(record_), std::max(record_.keep_until, now()));
}

batch_outcome run_batch(const host_context& context, const batch_job& job) {
  return context.with_rows(job.actor, [&](actor_rows& rows) { return actor_batch{context, rows, job}.run(); });
}

} // namespace kommander::durable
