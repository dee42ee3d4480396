#include "actors/durable/handler/actor_batch.hpp"

#include <algorithm>

namespace kommander::durable {

namespace {

/// Upper bound on the size of a record apart from its state and the actor's id, and of each pending promise in it.
constexpr std::size_t record_overhead_bytes = 186, promise_number_bytes = 10;

/// A batch starts no more handlers at this size. The last one may add its changes, the state, and its response twice.
constexpr std::size_t run_bytes_target = std::size_t{256} << 10;
static_assert(run_bytes_target + durable_outcome_bytes_max + durable_state_bytes_max + 2 * durable_message_bytes_max
                + pending_promises_max * promise_number_bytes
              < (std::size_t{4} << 20) - (std::size_t{128} << 10));

/// A batch starts no more handlers after this time, so that the first results need not wait for the last.
constexpr millis batch_time_max = std::chrono::seconds{1};

/// How long after its creation a record is kept, even without a state.
constexpr millis record_retention = std::chrono::minutes{1};

static_assert(handler_source_names.size() == static_cast<std::size_t>(history_source::event));

/// A handler that misuses the API fails with the status of its mistake, such as `payload_too_large`.
metric_outcome outcome_of_run(const actor_response& result) {
  if (is_blocked(result) || result.code == status::no_worker) // its transaction could not commit in time
    return metric_outcome::not_applied;
  auto usual = metric_outcome_of(result.code);
  return usual == metric_outcome::not_applied || usual == metric_outcome::unknown ? metric_outcome::failed : usual;
}

cached_record read_record(const host_context& context, const durable_id& actor) {
  std::optional<row> stored;
  context.read(hash_of(actor), [&](const key_rows& rows) { stored = rows.get(name_of(row_kind::record, actor)); });
  if (!stored)
    return {};
  cached_record found{decode_row<actor_record>(stored->name, stored->value), std::nullopt};
  if (stored->listed && !stored->deadline)
    found.stored_bytes = stored->value.size();
  return found;
}

/// Enters the store for each access rather than for a whole batch, so that a handler that hangs does not keep it open.
class transient_rows final : public key_rows {
public:
  transient_rows(const host_context& context, const batch_job& job, std::uint64_t version)
    : context_{context},
      job_{job},
      version_{version} {}

  [[nodiscard]] std::optional<row> get(std::string_view name) const override {
    std::optional<row> found;
    auto changed = job_.overlay.find(name);
    if (changed == job_.overlay.end())
      read([&](const key_rows& rows) { found = rows.get(name); });
    else if (const auto& change = changed->second; change.value)
      found = row{change.name, *change.value, change.listed, change.deadline};
    return found;
  }

  /// Yields only names and values, which is all that `actor_rows` uses.
  void scan(const name_range& names, const row_visitor& visit) const override {
    read([&](const key_rows& rows) {
      scan_changed_rows(rows, job_.overlay, names, [&](const std::string& name, const bytes& value) {
        return visit({name, value});
      });
    });
  }

private:
  void read(const std::function<void(const key_rows&)>& reader) const {
    supervisor::read_disk([&] {
      context_.read(hash_of(job_.actor), reader);
      // Others may now change the actor, and rows that do not match its state could crash a correct handler.
      if (job_.is_fenced && read_record(context_, job_.actor).record.version != version_)
        throw run_aborted{"the actor has changed under a fenced batch"};
    });
  }

  const host_context& context_;
  const batch_job& job_;
  std::uint64_t version_;
};

batch_outcome run_within_limit(const host_context& context, const key_rows& stored, const batch_job& job,
                               const actor_record& record) {
  for (run_limit limit;;) {
    try {
      actor_rows rows{stored, job.actor};
      return actor_batch{context, rows, job, record, limit}.run();
    } catch (const run_limit& lower) {
      require_invariant(lower.inputs < limit.inputs || lower.handlers < limit.handlers,
                        "a run that starts over is shorter");
      limit = lower;
    }
  }
}

} // namespace

actor_batch::actor_batch(const host_context& context, actor_rows& rows, const batch_job& job, actor_record record,
                         run_limit limit)
  : context_{context},
    job_{job},
    rows_{rows},
    record_{std::move(record)},
    handlers_{context, rows_, record_, outcome_.post_commit, job.indexes.get()},
    limit_{limit} {
  if (record_.version == 0)
    record_.keep_until = started_at_ + record_retention;
}

batch_outcome actor_batch::run() {
  auto stamp = [this] { // versions are odd
    return record_.state_version + 2 * record_.failures + (record_.is_suspended ? 1 : 0);
  };
  outcome_.stamp_before = stamp();
  auto before = record_;
  for (std::size_t i = 0; i < std::min(job_.inputs.size(), limit_.inputs) && !is_full(); ++i)
    outcome_.results.push_back(
      std::visit([this](const auto& input) { return handle(input); }, *job_.inputs[i].content));
  handlers_.unload();
  outcome_.stamp_after = stamp();
  outcome_.is_suspended = record_.is_suspended;
  if (rows_.size() != 0 || record_.state_version != before.state_version)
    collect_changes(before);
  return std::move(outcome_);
}

void actor_batch::collect_changes(const actor_record& before) {
  auto id = encode_id(job_.actor);
  outcome_.is_removal |= is_removal(before.state);
  outcome_.size += rows_.size() + id.size() + record_overhead_bytes + (record_.state ? record_.state->size() : 0);
  outcome_.size += record_.promises.size() * promise_number_bytes;
  outcome_.changes = rows_.take_changes();
  for (const auto& [name, change] : outcome_.changes) {
    auto is_own = is_index_row(name) ? parse_name(name).value().actor == job_.actor
                                     : std::string_view{name}.substr(1).starts_with(id);
    require_invariant(is_own, "a run changes only the rows of its own actor");
    require_invariant(kind_of(name) != row_kind::record, "a record changes only through the cache");
    context_.counters->record_error(change);
  }
  collect_local_messages(before);
  if (!record_.state)
    outcome_.deadlines.add({.name = rows_.name(row_kind::record), .deadline = std::max(record_.keep_until, now())});
  record_.version = context_.new_version();
  outcome_.record = std::move(record_);
}

millis actor_batch::now() const {
  return time_of(context_.now());
}

bool actor_batch::is_full(std::size_t more) const noexcept {
  if (handler_runs_ >= limit_.handlers)
    return true;
  return outcome_.duration > batch_time_max || rows_.size() + outcome_.size + more >= run_bytes_target;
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
  if (auto paused = find_pause(); paused && !(source == history_source::request && is_read({message}))) {
    keep_span(std::move(span), *paused);
    return *std::move(paused);
  }
  job_.has_run_handler = true;
  auto version = record_.state_version;
  auto& measured = context_.counters->operations->of(rows_.actor().type, message.type, static_cast<int>(outcome.kind));
  auto start = std::chrono::steady_clock::now();
  const auto* verdict = find_verdict(message);
  auto runs = verdict == nullptr || verdict->is_for_handler;
  auto rejected = runs && verdict != nullptr ? std::optional{verdict->response.result().error()} : std::nullopt;
  auto result = runs ? handlers_.run(message, sender, outcome, admission, std::move(rejected)) : verdict->response;
  if (runs && is_applied(result))
    begin_transaction(source == history_source::request ? transaction_origin::request
                                                        : transaction_origin::accepted_work,
                      message, sender, result);
  ++handler_runs_;
  measured.handler_runs.at(static_cast<std::size_t>(source))
    .record(outcome_of_run(result),
            std::chrono::round<std::chrono::microseconds>(std::chrono::steady_clock::now() - start));
  keep_span(std::move(span), result);
  record_input(source, message, sender, outcome, result);
  outcome_.duration = now() - started_at_;
  // Now, because the next handler may destroy the result. A participant's state is final only after its last handler.
  if (record_.state_version != version && !handlers_.is_participant())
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

/// `destroy` always counts, because later runs remove most of its rows.
bool actor_batch::is_removal(const std::optional<bytes>& state_before) const {
  if (state_before && !record_.state)
    return true;
  return rows_.frees_space(state_before ? state_before->size() : 0, record_.state ? record_.state->size() : 0);
}

/// An earlier record of the name has expired at least a millisecond after its last message.
bool actor_batch::is_from_this_incarnation(std::uint64_t message_number) const {
  auto created_at = record_.keep_until - record_retention;
  return message_number > record_.destroyed_at && time_of(hlc_timestamp{message_number}) >= created_at;
}

batch_outcome run_batch(const host_context& context, const batch_job& job) {
  std::optional<cached_record> loaded;
  if (!job.cached)
    loaded = read_record(context, job.actor);
  const auto& record = (job.cached ? job.cached : loaded)->record;
  transient_rows stored{context, job, record.version};
  auto outcome = run_within_limit(context, stored, job, record);
  outcome.memory_bytes = outcome.size + (record.state ? record.state->size() : 0);
  for (const auto& result : outcome.results)
    if (const auto* batch = std::get_if<request_batch_result>(&result))
      for (const auto& each : batch->responses)
        outcome.memory_bytes += each.payload.size();
  outcome.loaded = std::move(loaded);
  return outcome;
}

} // namespace kommander::durable
