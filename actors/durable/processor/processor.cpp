#include "actors/durable/processor/processor.hpp"

namespace kommander::durable {

namespace {

/// Limits on due rows in memory, beside `host_context::type_due_rows_max`. The others wait in the store.
constexpr std::size_t actor_due_rows_max = 256;
constexpr std::size_t queued_expiry_bytes_max = std::size_t{512} << 10;

/// Pause between the pages of a retry pass that would mostly read rows of an actor or type whose queue is full.
constexpr millis skipping_pass_pause{100};

/// Nothing tells a host that the cluster has been resumed.
constexpr millis pause_check_interval{500};

struct transaction_rows {
  std::vector<std::pair<durable_id, actor_lock>> locks;
  std::vector<std::pair<std::string, decision_row>> decisions;
  std::optional<row_storage::deadline_cursor> next;
};

transaction_rows read_transaction_rows(const host_context& context, const row_storage::deadline_cursor& first) {
  auto page = context.read_deadlines(static_cast<std::uint8_t>(due_queue::waits), first, steady_time_max);
  transaction_rows found{.locks = {}, .decisions = {}, .next = std::move(page.next)};
  for (const auto& each : page.rows) {
    if (kind_of(each.name) == row_kind::intent)
      found.locks.emplace_back(parse_name(each.name).value().actor,
                               actor_lock::of(decode_row<intent_row>(each.name, each.value)));
    else if (kind_of(each.name) == row_kind::decision)
      found.decisions.emplace_back(each.name, decode_row<decision_row>(each.name, each.value));
  }
  return found;
}

std::shared_ptr<const host_context> with_start_time(host_context context) {
  context.started_at = context.steady();
  return std::make_shared<host_context>(std::move(context));
}

} // namespace

processor::processor(host_context context) : io_{with_start_time(std::move(context))} {}

processor::~processor() {
  for (auto* actor : actors_.all_active()) {
    for (auto& run : actor->finished)
      finish_spans(run.outcome, proposal_outcome::unknown); // the next leader may commit the batch
    actor->for_each_input([this](const queued_input& each) { measure_requests(each, {.error = {status::pending}}); });
    if (const auto* run = std::get_if<phase::running>(&actor->state))
      run->job->is_fenced = true;
  }
}

void processor::set_rules_version(std::uint32_t version) {
  if (startup_ == startup::disabled && version >= rules_version)
    startup_ = startup::opening;
  io_.context->counters->set_backlog(io_.context->partition, std::make_shared<backlog>());
}

void processor::on_effect_lost(const std::string& row, const std::string& id, std::uint64_t attempt) {
  effects_.remove(row, id, attempt);
}

std::vector<effect_job> processor::abandon_effects() {
  auto jobs = std::exchange(io_.output.effects, {});
  for (auto& each : jobs)
    each.flags->is_claimed = true;
  for (auto* actor : actors_.all_active())
    for (auto& run : actor->finished)
      std::ranges::move(effects_.abandon(*actor->id, run.outcome), std::back_inserter(jobs));
  return jobs;
}

host_output processor::take_output() {
  if (startup_ != startup::disabled)
    pipeline_.poll();
  if (startup_ == startup::opening && pipeline_.is_open())
    load_shared_rows({}, {});
  if (startup_ == startup::complete) {
    indexes_.poll([this](std::uint64_t version) { return locks_.predates_indexes(version); });
    locks_.poll();
    decisions_.poll();
    poll_attempts();
  }
  if (startup_ >= startup::spilling)
    poll_batch();
  if (startup_ == startup::complete) {
    start_runs();
    poll_due_rows();
  }
  if (attempts_.has_votes())
    io_.wake_at(io_.now());
  peers_.flush();
  outbox_.flush();
  inbox_.flush();
  tasks_.flush();
  subscriptions_.flush();
  actors_.trim();
  return std::exchange(io_.output, {});
}

/// Only after the opening, because until then a crashed processor's batches may still add some.
void processor::load_shared_rows(const row_storage::deadline_cursor& first, inherited_rows found) {
  startup_ = startup::loading_shared_rows;
  auto read = [first](const host_context& context) { return receipt_table::load(context, first); };
  io_.submit(job_kind::internal, read, [this, found](const failure_or<receipt_table::page>& page) {
    if (!page) {
      on_unavailable(page.error());
      io_.output.fatal_error = page.error();
      return;
    }
    receipts_.inherit(page->rows);
    for (const auto& each : page->index_states)
      indexes_.inherit(each);
    auto all = found;
    std::ranges::copy(page->staging_rows, std::back_inserter(all));
    if (page->next)
      load_shared_rows(*page->next, std::move(all));
    else
      load_transactions({transaction_index_key()}, std::move(all));
  });
}

void processor::load_transactions(const row_storage::deadline_cursor& first, inherited_rows staging_rows) {
  auto read = [first](const host_context& context) { return read_transaction_rows(context, first); };
  io_.submit(job_kind::internal, read, [this, staging_rows](failure_or<transaction_rows>& page) {
    if (!page) {
      on_unavailable(page.error());
      io_.output.fatal_error = page.error();
      return;
    }
    for (auto& [id, lock] : page->locks) {
      locks_.add(id, std::move(lock));
      if (auto* actor = actors_.find_active(id)) // it may be queued already
        schedule(*actor);
    }
    for (const auto& [name, content] : page->decisions)
      decisions_.add(name, content);
    if (page->next)
      load_transactions(*page->next, staging_rows);
    else
      spill_inherited(staging_rows);
  });
}

/// Afterwards, memory has every staged row. Oldest first, so that the latest receipt of a channel remains.
void processor::spill_inherited(inherited_rows rows) {
  auto replaces_index_states = indexes_.start();
  if (rows.empty() && !replaces_index_states)
    return finish_startup();
  startup_ = startup::spilling;
  std::ranges::stable_sort(rows, {}, &receipt_table::inherited_staging_row::sequence);
  for (auto& each : rows)
    cleanup_.add(spill{std::move(each.id)}, each.size, nullptr);
  cleanup_.after_commit({}, [this] { finish_startup(); });
}

void processor::finish_startup() {
  inbox_.start();
  startup_ = startup::complete;
}

// -- due rows ---------------------------------------------------------------------------------------------------------

void processor::poll_due_rows() {
  if (io_.context->app->supervision->paused_backup_time()) { // idempotency keys must not expire either
    io_.wake_at(io_.now() + pause_check_interval);
    return scanner_.poll_backlog_scan();
  }
  if (auto latest = io_.context->app->supervision->suspended_types();
      std::exchange(suspended_types_, latest) != latest) {
    scanner_.on_commit(earliest_deadlines::after_resume());
    subscriptions_.reset();
  }
  rewind_to_skipped_rows();
  auto expiry_load = cleanup_.size_bytes() / queued_expiry_bytes_max,
       check_load = inbox_.pending_checks() / receipt_checks_max;
  auto retry_pause = [this](due_queue queue) { return would_skip_again(queue) ? skipping_pass_pause : millis{0}; };
  if (expiry_load + check_load < 64) // version 1 put all rows in this queue
    scanner_.poll(due_queue::timers, retry_pause(due_queue::timers));
  scanner_.poll(due_queue::effects, retry_pause(due_queue::effects));
  if (outbox_.accepts_retries() && expiry_load < 64)
    scanner_.poll(due_queue::messages);
  if (expiry_load + check_load == 0)
    scanner_.poll(due_queue::inbox);
  if (expiry_load == 0)
    scanner_.poll(due_queue::expiry);
  salvaged_asks_.poll();
  scanner_.poll_backlog_scan();
}

/// Effects leave half of a type's queue to its timers.
std::size_t processor::due_rows_limit(due_queue queue) const {
  return io_.context->type_due_rows_max / (queue == due_queue::effects ? 2 : 1);
}

void processor::rewind_to_skipped_rows() {
  std::erase_if(skipped_,
                [this](const auto& each) { return !each.second && !scanner_.is_retrying(each.first.second); });
  auto has_space = [this](const durable_id& owner, due_queue queue) {
    if (owner.name.empty())
      return actors_.queues_of(owner.type).due_rows <= due_rows_limit(queue) / 2;
    const auto* actor = actors_.find_active(owner);
    return actor == nullptr || actor->due_rows.empty();
  };
  for (auto& [key, deadline] : skipped_) {
    const auto& [owner, queue] = key;
    if (deadline && has_space(owner, queue) && scanner_.try_rewind(queue, *deadline))
      deadline.reset();
  }
}

/// True if the queue of an actor or a type is full, and nobody waits for the retry pass.
bool processor::would_skip_again(due_queue queue) const {
  auto has_full_queue = false;
  for (const auto& [key, deadline] : skipped_) {
    if (key.second != queue)
      continue;
    if (!deadline)
      return false;
    has_full_queue = true;
  }
  return has_full_queue;
}

void processor::admit_due_row(due_queue queue, const std::string& name, millis deadline, bool is_retry) {
  auto actor = parse_name(name)->actor;
  const auto* known = actors_.find_active(actor);
  if (effects_.contains(name) || (known != nullptr && known->due_rows.contains(name)))
    return;
  auto& queues = actors_.queues_of(actor.type);
  durable_id whole_type{std::string{queues.name}, {}};
  for (const auto* owner : {&actor, &whole_type}) {
    auto earlier = skipped_.find({*owner, queue});
    if (earlier == skipped_.end())
      continue;
    auto& first = earlier->second;
    if (first) // the pass may have been rewound for another owner
      first = std::min(*first, deadline);
    if (first || !is_retry)
      return;
  }
  if (known != nullptr && known->due_rows.size() >= actor_due_rows_max) {
    skipped_[{actor, queue}] = deadline;
  } else if (queues.due_rows >= due_rows_limit(queue)) {
    skipped_[{whole_type, queue}] = deadline;
  } else {
    ++queues.due_rows;
    enqueue(actor, {std::make_shared<actor_input>(due_row{name})}).due_rows.insert(name);
  }
}

void processor::admit_salvaged_ask(const std::string& name) {
  auto actor = parse_name(name)->actor;
  const auto* known = actors_.find_active(actor);
  auto& queues = actors_.queues_of(actor.type);
  if ((known != nullptr && known->due_rows.contains(name)) || queues.due_rows >= due_rows_limit(due_queue::effects))
    return;
  ++queues.due_rows;
  enqueue(actor, {std::make_shared<actor_input>(due_row{name})}).due_rows.insert(name);
}

void processor::admit_backfill(const durable_id& actor, std::uint64_t index) {
  enqueue(actor, {std::make_shared<actor_input>(backfill_task{index, actor})});
}

void processor::on_due(due_queue queue, due_work& work) {
  for (const auto& [name, deadline] : work.for_actors)
    admit_due_row(queue, name, deadline, work.is_retry);
  for (const auto& each : work.channels)
    outbox_.wake(each);
  for (const auto& each : work.inbox_receipts)
    inbox_.check(each);
  for (auto& each : work.expiries)
    cleanup_.add(std::move(each), expiry_delay);
}

} // namespace kommander::durable
