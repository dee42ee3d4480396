#include "actors/durable/handler/actor_batch.hpp"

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

static_assert(handler_source_names.size() == static_cast<std::size_t>(history_source::event));

/// A handler that misuses the API fails with the status of its mistake, such as `payload_too_large`.
metric_outcome outcome_of_run(const actor_response& result) {
  if (is_blocked(result) || result.code == status::proposal_queue_full)
    return metric_outcome::not_applied;
  auto usual = metric_outcome_of(result.code);
  return usual == metric_outcome::not_applied || usual == metric_outcome::unknown ? metric_outcome::failed : usual;
}

/// Enters the store for each access rather than for a whole batch, so that a handler that hangs does not keep it open.
class transient_rows final : public key_rows {
public:
  transient_rows(const host_context& context, const batch_job& job) : context_{context}, job_{job} {}

  [[nodiscard]] std::optional<row> get(std::string_view name) const override {
    std::optional<row> found;
    read([&](const key_rows& rows) { found = rows.get(name); });
    if (found && name.starts_with(static_cast<char>(row_kind::record)))
      record_ = found->value;
    return found;
  }

  void scan(const name_range& names, const row_visitor& visit) const override {
    read([&](const key_rows& rows) { rows.scan(names, visit); });
  }

private:
  void read(const std::function<void(const key_rows&)>& reader) const {
    supervisor::read_disk([&] { context_.read(key_hash_, reader); });
    if (!job_.is_fenced)
      return;
    // Others may now change the actor, and rows that do not match its state could crash a correct handler.
    bytes latest;
    auto read_record = [&](const key_rows& rows) {
      latest = rows.get(name_of(row_kind::record, job_.actor)).value_or(row{}).value;
    };
    supervisor::read_disk([&] { context_.read(key_hash_, read_record); });
    if (latest != record_)
      throw run_aborted{"the actor has changed under a fenced batch"};
  }

  const host_context& context_;
  const batch_job& job_;
  std::uint32_t key_hash_ = hash_of(job_.actor);
  mutable bytes record_;
};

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
  auto stamp = [this] { return record_.state_version + (record_.is_suspended ? 1 : 0); }; // versions are odd
  outcome_.stamp_before = stamp();
  auto state_before = record_.state;
  for (auto next = job_.inputs.begin(); next != job_.inputs.end() && !is_full(); ++next)
    outcome_.results.push_back(std::visit([this](const auto& input) { return handle(input); }, **next));
  handlers_.unload();
  outcome_.stamp_after = stamp();
  if (rows_.size() != 0 || record_.state != state_before) {
    write_record();
    if (writes_.before != 0) // versions never recur, so even a very slow handler can still commit
      writes_.deadline = now() + write_set_ttl;
    writes_.deadline = std::min(writes_.deadline, request_deadline_);
    outcome_.is_removal |= is_removal(state_before);
    writes_.changes = rows_.take_changes();
    outcome_.payload = encode(writes_);
    for (const auto& each : writes_.changes) {
      // The version check and the entry's key protect no other rows.
      require_invariant(std::string_view{each.name}.substr(1).starts_with(std::string_view{writes_.record}.substr(1)),
                        "a write set changes only the rows of its own actor");
      outcome_.deadlines.add(each);
      context_.counters->record_error(each);
    }
  }
  outcome_.is_suspended = record_.is_suspended;
  return std::move(outcome_);
}

millis actor_batch::now() const {
  return time_of(context_.now());
}

bool actor_batch::is_full(std::size_t more) const noexcept {
  return is_time_budget_spent_ || rows_.size() + more >= write_set_bytes_target;
}

actor_response actor_batch::run_handler(history_source source, const packed& message, std::optional<durable_id> sender,
                                        const call_outcome& outcome, const backlog* admission) {
  if (job_.is_fenced)
    throw run_aborted{"the batch has been fenced"};
  auto span = handlers_.trace() ? begin_span(source, message.type, outcome.kind) : nullptr;
  if (auto reason = find_suspension(message.type)) {
    keep_span(std::move(span), {status::suspended});
    return {status::suspended, bytes{*reason}};
  }
  job_.has_run_handler = true;
  auto version = record_.state_version;
  auto& measured = context_.counters->operations->of(rows_.actor().type, message.type, static_cast<int>(outcome.kind));
  auto start = std::chrono::steady_clock::now();
  auto result = handlers_.run(message, sender, outcome, admission);
  measured.handler_runs.at(static_cast<std::size_t>(source))
    .record(outcome_of_run(result),
            std::chrono::round<std::chrono::microseconds>(std::chrono::steady_clock::now() - start));
  keep_span(std::move(span), result);
  record_input(source, message, sender, outcome, result);
  is_time_budget_spent_ = now() > started_at_ + batch_time_max;
  if (record_.state_version != version) // now, because the next handler may destroy the result
    recheck_asks();
  return result;
}

/// The span is the parent for the rest of the `trace_scope`, which includes the input's outcome and dead letter.
span_ptr actor_batch::begin_span(history_source source, const std::string& message, handler_kind kind) {
  ++handlers_.trace().depth;
  if (!context_.app->tracing)
    return nullptr;
  auto cause = source == history_source::request ? span_kind::request
               : source == history_source::timer ? span_kind::timer
                                                 : span_kind::message;
  return context_.app->tracing->begin(handlers_.trace(), cause, rows_.actor(), describe_input(message, kind),
                                      started_at_);
}

/// A blocked message or timer is retried without limit, so it gets its span only when it runs.
void actor_batch::keep_span(span_ptr span, const actor_response& result) {
  if (!span || (is_blocked(result) && span->kind != span_kind::request))
    return;
  span->outcome = to_string(result.code);
  outcome_.spans.push_back(std::move(span));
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
  transient_rows stored{context, job};
  actor_rows rows{stored, job.actor};
  return actor_batch{context, rows, job}.run();
}

} // namespace kommander::durable
