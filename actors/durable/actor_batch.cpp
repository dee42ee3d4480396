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

actor_batch::actor_batch(host_context& context, const key_rows& stored, const durable_id& actor)
  : context_{context},
    rows_{stored, actor},
    writes_{.record = rows_.name(row_kind::record), .deadline = started_at_ + write_set_ttl},
    // A write set that expects no record may be built until this one's deadline, and then has its own TTL.
    record_{
      rows_.load<actor_record>(writes_.record).value_or(actor_record{.keep_until = writes_.deadline + write_set_ttl})},
    handlers_{context, rows_, record_, outcome_.post_commit} {
  writes_.before = outcome_.version = record_.version;
}

batch_outcome actor_batch::run(std::deque<actor_input>& inputs) {
  auto state_before = record_.state;
  while (outcome_.inputs_handled < inputs.size() && !is_full())
    std::visit([this](auto& input) { handle(input); }, inputs[outcome_.inputs_handled++]);
  if (rows_.size() != 0 || is_record_due_) {
    write_record();
    if (writes_.before != 0) // versions never recur, so even a very slow handler can still commit
      writes_.deadline = now() + write_set_ttl;
    writes_.deadline = std::min(writes_.deadline, request_deadline_);
    outcome_.is_removal = is_removal(state_before);
    writes_.changes = rows_.take_changes();
    context_.counters->record_errors(writes_);
    outcome_.payload = encode(writes_);
    outcome_.time = now();
  }
  return std::move(outcome_);
}

millis actor_batch::now() const {
  return time_of(context_.now());
}

bool actor_batch::is_full(std::size_t more) const noexcept {
  return is_time_budget_spent_ || rows_.size() + more >= write_set_bytes_target;
}

/// Returns the end of a backoff that starts at `first` and has doubled `times` times, up to `limit`.
millis actor_batch::backoff_deadline(millis first, std::uint64_t times, millis limit) const {
  return now() + std::min(first * (millis::rep{1} << std::min<std::uint64_t>(times, 20)), limit);
}

actor_response actor_batch::run_handler(const packed& message, std::optional<durable_id> sender,
                                        const std::optional<std::string>& rejection) {
  auto result = handlers_.run(message, std::move(sender), rejection);
  is_time_budget_spent_ = now() > started_at_ + batch_time_max;
  return result;
}

/// `destroy` always counts, because later write sets remove most of its rows.
bool actor_batch::is_removal(const std::optional<bytes>& state_before) const {
  if (state_before && !record_.state)
    return true;
  return rows_.frees_space(state_before && record_.state->size() < state_before->size());
}

void actor_batch::write_record() {
  auto is_needed = record_.state || rows_.has_non_record_rows();
  if (!is_needed && now() > record_.keep_until)
    return rows_.erase(writes_.record);
  writes_.after = record_.version = context_.random() | 1;
  if (is_needed)
    rows_.change({writes_.record, encode(record_), record_.state.has_value()});
  else
    rows_.put(writes_.record, encode(record_), record_.keep_until);
}

batch_outcome run_batch(host_context& context, const durable_id& actor, std::deque<actor_input>& inputs) {
  batch_outcome outcome;
  context.read(hash_of(actor), [&](const key_rows& stored) {
    outcome = actor_batch{context, stored, actor}.run(inputs);
  });
  return outcome;
}

std::uint64_t read_version(host_context& context, const durable_id& actor) {
  return read_row<actor_record>(context, actor, row_kind::record).value_or(actor_record{}).version;
}

} // namespace kommander::durable
