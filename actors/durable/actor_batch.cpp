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
    context_.read(key_hash_, [&](const key_rows& rows) {
      latest = rows.get(name_of(row_kind::record, job_.actor)).value_or(row{}).value;
    });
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

actor_response actor_batch::run_handler(const packed& message, std::optional<durable_id> sender,
                                        const call_outcome& outcome, const backlog* admission) {
  if (job_.is_fenced)
    throw run_aborted{"the batch has been fenced"};
  if (auto reason = find_suspension(message.type))
    return {status::suspended, bytes{*reason}};
  job_.has_run_handler = true;
  auto version = record_.state_version;
  auto result = handlers_.run(message, std::move(sender), outcome, admission);
  is_time_budget_spent_ = now() > started_at_ + batch_time_max;
  if (record_.state_version != version) // now, because the next handler may destroy the result
    recheck_asks();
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
  transient_rows stored{context, job};
  actor_rows rows{stored, job.actor};
  return actor_batch{context, rows, job}.run();
}

} // namespace kommander::durable
