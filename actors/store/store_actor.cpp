// The store's state machine. It never blocks: it queues each partition's messages in order and runs them on a pool.
#include "actors/store/store_actor.hpp"

#include <deque>
#include <set>
#include <unordered_map>

#include "actors/caf/blocking_pool.hpp"
#include "actors/common/times.hpp"
#include "actors/store/partition_store.hpp"
#include "actors/store/sync_pacer.hpp"

namespace kommander::row_storage {

/// Asks the timer relay for a `wakeup` after a delay.
struct schedule_wakeup {
  time_span delay = {};
  wakeup message = {};
};

} // namespace kommander::row_storage

KOMMANDER_LOCAL_MESSAGE(20'805, kommander::row_storage::schedule_wakeup)

namespace kommander::row_storage {

namespace {

/// Maximum number of queries in one job.
constexpr std::size_t queries_per_job_max = 32;

/// Backoff bounds for resuming after a full disk.
constexpr time_span resume_backoff_min = std::chrono::milliseconds{100}, resume_backoff_max = std::chrono::seconds{2};

/// A sweep pauses for this multiple of the time that its last step took. Every replica sweeps after a split, and would
/// otherwise keep a core busy.
constexpr int sweep_pause_factor = 3;
constexpr time_span sweep_pause_max = std::chrono::seconds{1};

std::runtime_error not_rebuilt(partition_id id) {
  return std::runtime_error{"the store of this node has not rebuilt partition " + to_string(id)
                            + " yet; ask another node"};
}

using timer_relay = cafx::typed<void(schedule_wakeup), void(wakeup)>;

/// A delayed message keeps its receiver alive. With this actor in between, the store still closes after its last handle.
timer_relay::behavior_type relay_timers(timer_relay::pointer self, const caf::actor_addr& store) {
  cafx::use_library_handlers(self);
  return {
    [=](const schedule_wakeup& timer) { self->delayed_send(self, timer.delay, timer.message); },
    [=](const wakeup& due) {
      if (auto alive = caf::actor_cast<store_actor>(store))
        caf::anon_send(alive, due);
    },
  };
}

/// Result of blocking work. The job fills it in.
struct work_outcome {
  caf::error error;
  bool is_retryable = false; ///< True if the work can be retried after a successful sync.

  template <class Work>
  void capture(Work work) {
    perf_counters_disabled no_counters;
    *this = {};
    try {
      work();
    } catch (const resource_exhausted&) {
      *this = {cafx::exception_response(std::current_exception()), true};
    } catch (...) {
      error = cafx::exception_response(std::current_exception());
    }
  }
};

/// The part of a task that its job sees.
struct partition_work {
  std::function<void(partition_store&)> run;
  work_outcome outcome = {};
};

struct task {
  std::shared_ptr<partition_work> work;
  std::function<void(const caf::error&)> reply = {}; ///< Empty: the message has no response.
  caf::strong_actor_ptr sender = {};                 ///< Only with `reply`.
  bool is_query = false;
  bool is_sweep = false;
};

enum class sweep_phase : std::uint8_t { none, queued, paused };

/// One partition's messages, in order. The first few may be running.
struct partition_queue {
  std::shared_ptr<partition_store> rows;
  std::deque<task> tasks;
  bool is_active = false; ///< Running, or waiting for a thread or for disk space.
  time_point started_at;  ///< Of the latest job.
  sweep_phase sweep = sweep_phase::none;
  caf::error space_error; ///< Why the first task is waiting for space.
};

class store_impl final : public store_actor::base {
public:
  store_impl(caf::actor_config& config, std::shared_ptr<shared_store> shared, bool dedicated_threads)
    : store_actor::base{config},
      shared_{std::move(shared)},
      has_dedicated_threads_{dedicated_threads},
      partition_pool_{{.threads_max = threads_max, .system = &system(), .dedicated_threads = dedicated_threads}},
      sync_pool_{{.system = &system(), .dedicated_threads = dedicated_threads}} {}

  const char* name() const override {
    return "kommander.store";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this);
    sync_pool_.submit({"", [] {}}); // starts the thread now: in `on_exit`, the actor system may be shutting down
    timer_relay_ = system().spawn(relay_timers, address());
    if (has_dedicated_threads_) // under the test kit, an idle store has no timers
      schedule_scrub(scrub_pass_delay);
    return {
      [this](apply_entries& x) { return respond<applied>(x.partition, x); },
      [this](machine_query& x) { return serve_query(x); },
      [this](get_durable_index& x) { return respond<durable_state>(x.partition, x); },
      [this](export_state& x) { return respond<state_chunk>(x.partition, x); },
      [this](const end_export& x) { enqueue_one_way(x); },
      [this](import_state& x) { return respond<import_result>(x.partition, x, x.last); },
      [this](const abort_import& x) { enqueue_one_way(x); },
      [this](const drop_partition& x) { enqueue_one_way(x); },
      [this](export_range& x) { return respond<state_chunk>(x.what.source, x); },
      [this](import_range& x) { return respond<import_result>(x.what.target, x); },
      [this](drop_range& x) { return respond<applied>(x.partition, x); },
      [this](find_due& x) { return respond<due_work>(x.partition, x); },
      [this](prepare_erasure& x) { return respond<erasure_readiness>(x.partition, x); },
      [this](const wakeup& due) { on_wakeup(due); },
    };
  }

  /// Dropping the last reference closes the database, which blocks, so the syncer drops this actor's references.
  void on_exit() override {
    auto held = std::make_shared<std::vector<std::shared_ptr<void>>>();
    for (auto& [id, each] : queues_)
      held->push_back(std::move(each.rows));
    held->push_back(std::move(shared_));
    queues_.clear();
    if (has_dedicated_threads_)
      sync_pool_.submit({"", [held = std::move(held)] { held->clear(); }});
    sync_pool_.finish();
    partition_pool_.finish();
    if (timer_relay_)
      caf::anon_send_exit(std::exchange(timer_relay_, {}), caf::exit_reason::user_shutdown);
  }

private:
  // -- messages -----------------------------------------------------------------------------------------------------

  /// Returns an error unless the store can accept the request. After a database replacement, a replica assumes the old
  /// rows until it reopens its partition.
  template <class Request>
  caf::error admit(partition_id id) {
    constexpr auto reads = detail::one_of<Request, machine_query, find_due, export_state, export_range>;
    const auto& health = *shared_->db.health;
    if (health.is_stopped())
      return cafx::exception_response(std::make_exception_ptr(store_failure{health.describe().failure}));
    if (reopened_partitions_ && std::is_same_v<Request, get_durable_index>)
      reopened_partitions_->insert(id);
    if ((reopened_partitions_ && !reopened_partitions_->contains(id)) || (reads && !health.serves(id)))
      return cafx::exception_response(std::make_exception_ptr(not_rebuilt(id)));
    return {};
  }

  /// Moves from `request`. With `is_synced`, the response waits for a sync.
  template <class Response, class Request>
  caf::typed_response_promise<Response> respond(partition_id id, Request& request, bool is_synced = false) {
    auto rejection = admit<Request>(id);
    caf::strong_actor_ptr origin = current_sender(); // a copy, because the promise takes it from the message
    auto promise = make_response_promise<Response>();
    if (rejection) {
      promise.deliver(std::move(rejection));
      return promise;
    }
    auto found = std::make_shared<std::optional<Response>>();
    auto run = [found, is_synced, message = std::move(request)](partition_store& rows) {
      if (!*found)
        *found = rows.handle(message);
      if (is_synced)
        rows.sync();
    };
    auto reply = [found, promise](const caf::error& error) mutable {
      if (error)
        promise.deliver(error);
      else
        promise.deliver(std::move(**found));
    };
    add(id, {make_work(std::move(run)), std::move(reply), std::move(origin), std::is_same_v<Request, machine_query>});
    return promise;
  }

  caf::result<machine_response> serve_query(machine_query& message) {
    if (message.payload.data() == steady_time_query().data())
      return machine_response{encode(message.steady_time)};
    if (auto queue = queues_.find(message.partition); queue != queues_.end()) {
      if (queue->second.space_error)
        return queue->second.space_error;
      if (queue->second.tasks.size() >= waiting_messages_max)
        throw std::runtime_error{std::to_string(waiting_messages_max)
                                 + " queries are waiting for this partition of the store; retry later"};
    }
    return respond<machine_response>(message.partition, message);
  }

  template <class Request>
  void enqueue_one_way(const Request& request) {
    if (!admit<Request>(request.partition))
      add(request.partition, {make_work([request](partition_store& rows) { rows.handle(request); })});
  }

  static std::shared_ptr<partition_work> make_work(std::function<void(partition_store&)> run) {
    return std::make_shared<partition_work>(partition_work{std::move(run)});
  }

  // -- partition queues ---------------------------------------------------------------------------------------------

  void add(partition_id id, task next) {
    auto& queue = queues_[id];
    if (!queue.rows)
      queue.rows = std::make_shared<partition_store>(shared_, id);
    queue.tasks.push_back(std::move(next));
    if (!std::exchange(queue.is_active, true))
      start(id);
  }

  /// A job has one task, or several queries. The rest stay here, because a full disk may hold them back.
  void start(partition_id id) {
    auto& queue = queues_.at(id);
    queue.started_at = local_time(clock().now());
    std::vector<std::shared_ptr<partition_work>> items;
    for (const auto& each : queue.tasks) {
      if (!items.empty() && (!each.is_query || !queue.tasks.front().is_query || items.size() == queries_per_job_max))
        break;
      items.push_back(each.work);
    }
    auto count = items.size();
    auto run = [&db = shared_->db, rows = queue.rows, items = std::move(items)] {
      for (const auto& each : items)
        each->outcome.capture([&] {
          db.guarded([&] {
            rows->load();
            each->run(*rows);
          });
        });
    };
    partition_pool_.request(*this, to_string(id), std::move(run), [this, id, count](const caf::error& error) {
      if (error)
        return quit(error);
      finish(id, count);
      schedule_sync();
    });
  }

  void finish(partition_id id, std::size_t count) {
    auto& queue = queues_.at(id);
    auto has_failed = false;
    for (; count > 0; --count, queue.tasks.pop_front()) {
      const auto& next = queue.tasks.front();
      const auto& outcome = next.work->outcome;
      if (outcome.is_retryable && !next.is_query)
        return wait_for_space(id, outcome.error);
      has_failed = static_cast<bool>(outcome.error);
      if (next.reply)
        next.reply(outcome.error);
      if (next.is_sweep)
        end_sweep_step(id, has_failed);
    }
    // After a failure, only the next message continues the sweep. A broken disk would otherwise keep a thread busy.
    if (queue.rows->needs_sweep() && !has_failed && queue.sweep == sweep_phase::none)
      queue_sweep_step(queue);
    proceed(id);
  }

  static void queue_sweep_step(partition_queue& queue) {
    queue.sweep = sweep_phase::queued;
    queue.tasks.push_back({.work = make_work([](partition_store& rows) { rows.sweep(); }), .is_sweep = true});
  }

  void end_sweep_step(partition_id id, bool has_failed) {
    auto& queue = queues_.at(id);
    queue.sweep = sweep_phase::none;
    auto pause = std::min(sweep_pause_factor * (local_time(clock().now()) - queue.started_at), sweep_pause_max);
    if (has_failed || !queue.rows->needs_sweep() || pause == time_span{})
      return;
    queue.sweep = sweep_phase::paused;
    send(timer_relay_, schedule_wakeup{pause, {.kind = maintenance_task::sweep, .partition = id}});
  }

  void resume_sweep(partition_id id) {
    auto queue = queues_.find(id);
    if (queue == queues_.end() || queue->second.sweep != sweep_phase::paused)
      return;
    queue_sweep_step(queue->second);
    if (!queue->second.is_active)
      proceed(id);
  }

  void proceed(partition_id id) {
    auto& queue = queues_.at(id);
    queue.is_active = !queue.tasks.empty();
    if (queue.is_active)
      start(id);
    else if (!queue.rows->is_loaded())
      queues_.erase(id);
  }

  // -- maintenance --------------------------------------------------------------------------------------------------

  void on_wakeup(const wakeup& due) {
    if (due.kind == maintenance_task::scrub) {
      auto delay = std::make_shared<time_span>(scrub_pass_delay);
      run_maintenance([delay](database& db) { *delay = db.scrub(); }, [this, delay](bool) { schedule_scrub(*delay); });
    } else if (due.kind == maintenance_task::replace_database) {
      replace_database();
    } else if (due.kind == maintenance_task::remove_failed_files) {
      run_maintenance(&database::remove_failed_files, [](bool) {}); // after an error, the next start tries again
    } else if (due.kind == maintenance_task::sweep) {
      resume_sweep(due.partition);
    } else if (sync_timer_delay_ && due.at == sync_timer_id_) {
      on_sync_timer();
    }
  }

  /// The syncer runs one task at a time. `on_done` is told whether the work ran out of space.
  void run_maintenance(std::function<void(database&)> work, std::function<void(bool)> on_done) {
    auto outcome = std::make_shared<work_outcome>();
    sync_pool_.request(
      *this, "", [outcome, work, shared = shared_] { outcome->capture([&] { work(shared->db); }); },
      [this, outcome, on_done](const caf::error& error) { error ? quit(error) : on_done(outcome->is_retryable); });
  }

  void schedule_scrub(time_span delay) {
    send(timer_relay_, schedule_wakeup{delay, {{}, maintenance_task::scrub}});
  }

  /// A stopped store admits no tasks, so its partition queues become idle. The node retries until then.
  void replace_database() {
    if (is_replacing_ || !shared_->db.health->is_stopped()
        || std::ranges::any_of(queues_, [](const auto& each) { return each.second.is_active; }))
      return;
    is_replacing_ = true;
    reopened_partitions_.emplace();
    for (const auto& [id, each] : queues_)
      shared_->partitions->close(id);
    auto replace = [old = std::make_shared<decltype(queues_)>(std::exchange(queues_, {}))](database& db) {
      old->clear(); // releases export snapshots, which may block
      db.replace();
    };
    run_maintenance(std::move(replace), [this](bool) { is_replacing_ = false; });
  }

  // -- syncs and a full disk ----------------------------------------------------------------------------------------

  void wait_for_space(partition_id id, caf::error error) {
    auto& queue = queues_.at(id);
    queue.space_error = std::move(error);
    std::erase_if(queue.tasks, [&queue](const task& each) {
      if (each.is_query)
        each.reply(queue.space_error);
      return each.is_query;
    });
    waiting_for_space_.push_back(id);
  }

  void schedule_sync() {
    auto delay = needs_db_resume_ || !waiting_for_space_.empty() ? resume_backoff_ : shared_->db.sync_delay();
    if (is_syncing_ || !delay || (shared_->db.health->is_stopped() && waiting_for_space_.empty()))
      return;
    if (*delay == time_span{})
      return start_sync();
    if (sync_timer_delay_ && *delay >= *sync_timer_delay_)
      return;
    sync_timer_delay_ = *delay;
    send(timer_relay_, schedule_wakeup{*delay, {++sync_timer_id_}});
  }

  void on_sync_timer() {
    const auto& db = shared_->db;
    if (needs_db_resume_ || !waiting_for_space_.empty() || db.is_low_on_space())
      return start_sync();
    if (!has_dedicated_threads_) // a rate means nothing in virtual time
      return start_sync();
    if (!sync_pacer_.postpones(*sync_timer_delay_, db.unsynced_records()))
      return start_sync();
    sync_timer_delay_.reset();
    schedule_sync();
  }

  void start_sync() {
    sync_pacer_ = {};
    sync_timer_delay_.reset();
    is_syncing_ = true;
    run_maintenance(&database::sync, [this](bool is_still_full) { end_sync(is_still_full); });
  }

  /// Tasks also resume after a disk failure, and then get its error.
  void end_sync(bool is_still_full) {
    is_syncing_ = false;
    needs_db_resume_ = is_still_full;
    resume_backoff_ = is_still_full ? std::min(2 * resume_backoff_, resume_backoff_max) : resume_backoff_min;
    for (auto id : waiting_for_space_) // a promise would keep the store open after its node has stopped
      std::erase_if(queues_.at(id).tasks, [](const task& x) { return x.sender && cafx::has_ended(x.sender); });
    if (!is_still_full)
      for (auto id : std::exchange(waiting_for_space_, {})) {
        queues_.at(id).space_error = {};
        proceed(id);
      }
    schedule_sync();
  }

  std::shared_ptr<shared_store> shared_;
  bool has_dedicated_threads_;
  std::unordered_map<partition_id, partition_queue> queues_;
  std::vector<partition_id> waiting_for_space_;
  blocking_pool partition_pool_; ///< Holds at most one job per partition.
  blocking_pool sync_pool_;      ///< Separate, so that blocked partitions cannot delay a sync.
  timer_relay timer_relay_;
  std::optional<std::set<partition_id>>
    reopened_partitions_; ///< Partitions reopened since the database was replaced, if it was.
  bool is_replacing_ = false;
  bool is_syncing_ = false;
  bool needs_db_resume_ = false; ///< The last sync ran out of space.
  time_span resume_backoff_ = resume_backoff_min;
  std::optional<time_span> sync_timer_delay_; ///< Unset while no timer is pending.
  time_span sync_timer_id_{};                 ///< Older sync timers are ignored.
  sync_pacer sync_pacer_;
};

} // namespace

const bytes& steady_time_query() {
  static const bytes payload{"steady time"};
  return payload;
}

} // namespace kommander::row_storage

namespace kommander {

class row_store::implementation {
public:
  row_storage::store_actor actor;
  std::string name;
  std::uint32_t version = 1;
  bool has_deadlines = false;                         ///< True if the rules have `on_deadline`.
  std::weak_ptr<row_storage::shared_store> rows = {}; ///< Weak, because the actor decides when the database closes.
  std::shared_ptr<row_storage::open_partitions> partitions = {};
  bool has_dates = false; ///< Copy of `store_rules::deadlines_are_dates`.
  std::shared_ptr<detail::store_health> health = {};
  reserve_filter may_use_reserve = {};
};

row_store::operator machine_handle() const {
  machine_handle machine{machine_handle{shared_->actor}, shared_->version};
  machine.name = shared_->name;
  machine.store = shared_->health;
  machine.may_use_reserve = shared_->may_use_reserve;
  return machine;
}

failure_or<worker_registration> row_store::serve_deadlines(const raft_actor& node) const {
  if (!shared_->has_deadlines)
    return failure{status::invalid_argument, "the rules have no on_deadline, but serve_deadlines proposes it; set it"};
  return spawn_on_leader(
    node, all_partitions,
    [store = shared_->actor, has_dates = shared_->has_dates](caf::actor_system& system, const worker_context& worker) {
      return row_storage::spawn_deadline_worker(system, worker, store, has_dates);
    });
}

void row_store::read(partition_id partition, const request_key& key,
                     const std::function<void(const key_rows& rows)>& reader) const {
  if (key.hash() > key_hash_max)
    throw std::invalid_argument{"the read has no key, but each row of the store belongs to one; name the key"};
  auto open = shared_->rows.lock();
  if (!open)
    throw std::runtime_error{"the store has closed, because its actor has ended; open it again"};
  row_storage::perf_counters_disabled no_counters;
  open->db.guarded([&] {
    if (!shared_->health->serves(partition))
      throw row_storage::not_rebuilt(partition);
    shared_->partitions->read(open->db, partition, key.hash(), reader);
  });
}

row_counts row_store::counts(partition_id partition) const {
  return shared_->partitions->counts(partition);
}

failure_or<row_store> open_store(caf::actor_system& system, const store_options& options, store_rules rules) {
  constexpr std::size_t memory_bytes_min = std::size_t{8} << 20;
  auto open_error = [&](status code, const std::string& reason) {
    return failure{code, "cannot open the store in " + options.directory + ": " + reason};
  };
  if (options.directory.empty())
    return failure{status::invalid_argument, "the store has no directory; set store_options::directory"};
  if (options.memory_bytes < memory_bytes_min)
    return open_error(status::invalid_argument, "its memory is " + std::to_string(options.memory_bytes)
                                                  + " bytes, but it needs at least "
                                                  + std::to_string(memory_bytes_min));
  if (!rules.apply)
    return open_error(status::invalid_argument, "the rules have no apply; set it");
  row_store::implementation impl{{}, rules.name, rules.version, static_cast<bool>(rules.on_deadline)};
  impl.has_dates = rules.deadlines_are_dates;
  impl.may_use_reserve = rules.may_use_reserve;
  try {
    auto shared = std::make_shared<row_storage::shared_store>(options, std::move(rules));
    for (auto id : row_storage::take_recount_requests(shared->db))
      row_storage::partition_store{shared, id}.recount();
    impl.rows = shared;
    impl.partitions = shared->partitions;
    impl.health = shared->db.health;
    impl.actor = system.spawn<row_storage::store_impl>(std::move(shared), options.dedicated_threads);
  } catch (const std::exception& error) {
    return open_error(status::storage_failed, error.what());
  }
  auto trigger = [store = impl.actor.address()](row_storage::maintenance_task kind) {
    if (auto alive = caf::actor_cast<row_storage::store_actor>(store))
      caf::anon_send(alive, row_storage::wakeup{{}, kind});
  };
  impl.health->replace_database = [trigger] { trigger(row_storage::maintenance_task::replace_database); };
  impl.health->remove_failed_files = [trigger] { trigger(row_storage::maintenance_task::remove_failed_files); };
  impl.health->address = impl.actor.address();
  auto lock = [rows = impl.rows] { return std::shared_ptr<row_storage::shared_store>(rows); }; // throws once closed
  impl.health->stored_partitions = [lock] { return lock()->db.partitions(); };
  impl.health->erase_removed = [lock](auto& cancelled) { return lock()->db.erase_removed(cancelled); };
  return row_store{std::make_shared<row_store::implementation>(std::move(impl))};
}

} // namespace kommander
