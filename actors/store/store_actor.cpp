// The state machine of the store. It never blocks: it keeps the messages of each partition in order, and gives them to runners.
#include "actors/store/store_actor.hpp"

#include <deque>
#include <set>
#include <unordered_map>

#include "actors/store/partition_store.hpp"

namespace kommander::row_storage {

/// Work that may block, for a runner. It does not throw.
struct job {
  std::function<void()> run;
};

struct job_done {};

/// Asks the alarm clock for an `alarm` after a pause.
struct set_alarm {
  time_span pause = {};
  alarm then = {};
};

} // namespace kommander::row_storage

KOMMANDER_LOCAL_MESSAGE(20'803, kommander::row_storage::job)
KOMMANDER_LOCAL_MESSAGE(20'804, kommander::row_storage::job_done)
KOMMANDER_LOCAL_MESSAGE(20'805, kommander::row_storage::set_alarm)

namespace kommander::row_storage {

namespace {

/// Maximum number of queries in one job.
constexpr std::size_t job_queries_max = 32;

/// Limits of the pause between two attempts to continue after a full disk.
constexpr time_span resume_pause_min = std::chrono::milliseconds{100}, resume_pause_max = std::chrono::seconds{2};

std::runtime_error not_rebuilt(partition_id id) {
  return std::runtime_error{"the store of this node has not rebuilt partition " + to_string(id)
                            + " yet; ask another node"};
}

using runner = cafx::typed<job_done(job)>;

runner::behavior_type run_jobs(runner::pointer self) {
  cafx::use_library_handlers(self);
  return {[](job& next) {
    without_counters faster;
    std::exchange(next.run, {})(); // releases its references before the answer
    return job_done{};
  }};
}

using alarm_clock = cafx::typed<void(set_alarm), void(alarm)>;

/// A delayed message keeps its receiver alive. With this actor in between, the store still closes after its last handle.
alarm_clock::behavior_type ring_later(alarm_clock::pointer self, const caf::actor_addr& store) {
  cafx::use_library_handlers(self);
  return {
    [=](const set_alarm& order) { self->delayed_send(self, order.pause, order.then); },
    [=](const alarm& due) {
      if (auto alive = caf::actor_cast<store_actor>(store))
        caf::anon_send(alive, due);
    },
  };
}

/// Result of blocking work, which a runner writes before its answer.
struct work_outcome {
  caf::error error;
  bool waits = false; ///< True if the work can be repeated after a successful sync.

  template <class Work>
  void take(Work work) {
    *this = {};
    try {
      work();
    } catch (const must_wait&) {
      *this = {cafx::exception_answer(std::current_exception()), true};
    } catch (...) {
      error = cafx::exception_answer(std::current_exception());
    }
  }
};

/// The part of a task that a runner sees.
struct partition_work {
  std::function<void(partition_store&)> run;
  work_outcome outcome = {};
};

struct task {
  std::shared_ptr<partition_work> work;
  std::function<void(const caf::error&)> reply = {}; ///< Empty: the message has no answer.
  caf::strong_actor_ptr sender = {};                 ///< Only with `reply`.
  bool is_query = false;
};

/// Messages of one partition, in order. The first ones may be at a runner.
struct lane {
  std::shared_ptr<partition_store> rows;
  std::deque<task> tasks;
  bool is_active = false; ///< True if the lane has a runner, or waits for one or for space.
  bool sweeps = false;    ///< True if one of the tasks is a sweep.
  caf::error lack;        ///< Reason why the first task waits for space.
};

class store_impl final : public store_actor::base {
public:
  store_impl(caf::actor_config& config, std::shared_ptr<shared_store> shared, bool own_threads)
    : store_actor::base{config},
      shared_{std::move(shared)},
      own_threads_{own_threads} {}

  const char* name() const override {
    return "kommander.store";
  }

  behavior_type make_behavior() override {
    cafx::use_library_handlers(this);
    cafx::clean_up_before_monitors(this);
    syncer_ = new_runner();
    alarm_clock_ = system().spawn(ring_later, address());
    if (own_threads_) // the test kit keeps an idle store without timers
      plan_scrub(scrub_pass_delay);
    return {
      [this](apply_entries& x) { return answer<applied>(x.partition, x); },
      [this](machine_query& x) { return answer_query(x); },
      [this](get_durable_index& x) { return answer<durable_state>(x.partition, x); },
      [this](export_state& x) { return answer<state_chunk>(x.partition, x); },
      [this](const end_export& x) { pass_on(x); },
      [this](import_state& x) { return answer<import_result>(x.partition, x, x.last); },
      [this](const abort_import& x) { pass_on(x); },
      [this](const drop_partition& x) { pass_on(x); },
      [this](export_range& x) { return answer<state_chunk>(x.what.source, x); },
      [this](import_range& x) { return answer<import_result>(x.what.target, x); },
      [this](drop_range& x) { return answer<applied>(x.partition, x); },
      [this](find_due& x) { return answer<due_work>(x.partition, x); },
      [this](const alarm& due) { on_alarm(due); },
    };
  }

  /// The database closes with its last reference, and that blocks. So the syncer releases the references of this actor.
  void on_exit() override {
    auto held = std::make_shared<std::vector<std::shared_ptr<void>>>();
    for (auto& [id, each] : lanes_)
      held->push_back(std::move(each.rows));
    held->push_back(std::move(shared_));
    lanes_.clear();
    if (syncer_ && own_threads_)
      caf::anon_send(syncer_, job{[held = std::move(held)] { held->clear(); }});
    for (const auto& each : std::exchange(runners_, {}))
      caf::anon_send_exit(each, caf::exit_reason::user_shutdown);
    if (alarm_clock_)
      caf::anon_send_exit(std::exchange(alarm_clock_, {}), caf::exit_reason::user_shutdown);
    idle_.clear();
    syncer_ = nullptr;
  }

private:
  // -- messages -----------------------------------------------------------------------------------------------------

  /// Returns an error unless the store can take the request. A replica that has not opened its partition in a new database
  /// still assumes the former rows.
  template <class Request>
  caf::error admit(partition_id id) {
    constexpr auto reads =
      std::is_same_v<
        Request,
        machine_query> || std::is_same_v<Request, find_due> || std::is_same_v<Request, export_state> || std::is_same_v<Request, export_range>;
    const auto& health = *shared_->db.health;
    if (health.is_stopped())
      return cafx::exception_answer(std::make_exception_ptr(store_failure{health.describe().failure}));
    if (reopened_ && std::is_same_v<Request, get_durable_index>)
      reopened_->insert(id);
    if ((reopened_ && !reopened_->contains(id)) || (reads && !health.serves(id)))
      return cafx::exception_answer(std::make_exception_ptr(not_rebuilt(id)));
    return {};
  }

  /// Moves from `request`. `is_synced`: the answer waits for a sync.
  template <class Answer, class Request>
  caf::typed_response_promise<Answer> answer(partition_id id, Request& request, bool is_synced = false) {
    auto rejection = admit<Request>(id);
    caf::strong_actor_ptr asker = current_sender(); // a copy, because the promise takes it from the message
    auto promise = make_response_promise<Answer>();
    if (rejection) {
      promise.deliver(std::move(rejection));
      return promise;
    }
    auto found = std::make_shared<std::optional<Answer>>();
    auto run = [found, is_synced, asked = std::move(request)](partition_store& rows) {
      if (!*found)
        *found = rows.handle(asked);
      if (is_synced)
        rows.sync();
    };
    auto reply = [found, promise](const caf::error& why) mutable {
      if (why)
        promise.deliver(why);
      else
        promise.deliver(std::move(**found));
    };
    add(id, {work_of(std::move(run)), std::move(reply), std::move(asker), std::is_same_v<Request, machine_query>});
    return promise;
  }

  caf::result<machine_answer> answer_query(machine_query& asked) {
    if (asked.payload.data() == steady_time_question().data())
      return machine_answer{encode(asked.steady_time)};
    if (auto own = lanes_.find(asked.partition); own != lanes_.end()) {
      if (own->second.lack)
        return own->second.lack;
      if (own->second.tasks.size() >= waiting_messages_max)
        throw std::runtime_error{std::to_string(waiting_messages_max)
                                 + " queries wait for this partition of the store; repeat the query later"};
    }
    return answer<machine_answer>(asked.partition, asked);
  }

  template <class Request>
  void pass_on(const Request& request) {
    if (!admit<Request>(request.partition))
      add(request.partition, {work_of([request](partition_store& rows) { rows.handle(request); })});
  }

  static std::shared_ptr<partition_work> work_of(std::function<void(partition_store&)> run) {
    return std::make_shared<partition_work>(partition_work{std::move(run)});
  }

  // -- lanes --------------------------------------------------------------------------------------------------------

  void add(partition_id id, task next) {
    auto& own = lanes_[id];
    if (!own.rows)
      own.rows = std::make_shared<partition_store>(shared_, id);
    own.tasks.push_back(std::move(next));
    if (!std::exchange(own.is_active, true))
      ready_.push_back(id);
    dispatch();
  }

  runner new_runner() {
    return runners_.emplace_back(own_threads_ ? system().spawn<caf::detached>(run_jobs) : system().spawn(run_jobs));
  }

  void dispatch() {
    for (; !ready_.empty() && (!idle_.empty() || runners_.size() <= threads_max); ready_.pop_front()) {
      if (idle_.empty())
        idle_.push_back(new_runner());
      start(ready_.front(), idle_.back());
      idle_.pop_back();
    }
  }

  /// A job has one task, or several queries.
  void start(partition_id id, const runner& free) {
    const auto& own = lanes_.at(id);
    std::vector<std::shared_ptr<partition_work>> works;
    for (const auto& each : own.tasks) {
      if (!works.empty() && (!each.is_query || !own.tasks.front().is_query || works.size() == job_queries_max))
        break;
      works.push_back(each.work);
    }
    auto count = works.size();
    auto run = [&db = shared_->db, rows = own.rows, works = std::move(works)] {
      for (const auto& each : works)
        each->outcome.take([&] {
          db.guarded([&] {
            rows->load();
            each->run(*rows);
          });
        });
    };
    request(free, caf::infinite, job{std::move(run)})
      .then(
        [this, id, count, free](job_done) {
          idle_.push_back(free);
          finish(id, count);
          dispatch();
          plan_sync();
        },
        [this](const caf::error& why) { quit(why); });
  }

  void finish(partition_id id, std::size_t count) {
    auto& own = lanes_.at(id);
    auto has_failed = false;
    for (; count > 0; --count, own.tasks.pop_front()) {
      const auto& next = own.tasks.front();
      const auto& outcome = next.work->outcome;
      if (outcome.waits && !next.is_query)
        return wait_for_space(id, outcome.error);
      has_failed = static_cast<bool>(outcome.error);
      if (next.reply)
        next.reply(outcome.error);
    }
    // After a failure, only the next message continues the sweep. A broken disk would otherwise keep a runner busy.
    own.sweeps = own.sweeps && std::ranges::any_of(own.tasks, [](const task& x) { return !x.reply; });
    if (own.rows->needs_sweep() && !has_failed && !std::exchange(own.sweeps, true))
      own.tasks.push_back({work_of([](partition_store& rows) { rows.sweep(); })});
    proceed(id);
  }

  void proceed(partition_id id) {
    auto& own = lanes_.at(id);
    own.is_active = !own.tasks.empty();
    if (own.is_active)
      ready_.push_back(id);
    else if (!own.rows->is_loaded())
      lanes_.erase(id);
  }

  // -- chores -------------------------------------------------------------------------------------------------------

  void on_alarm(const alarm& due) {
    if (due.what == chore::scrub) {
      auto delay = std::make_shared<time_span>(scrub_pass_delay);
      run_chore([delay](database& db) { *delay = db.scrub(); }, [this, delay](bool) { plan_scrub(*delay); });
    } else if (due.what == chore::replace_database) {
      replace_database();
    } else if (due.what == chore::remove_failed_files) {
      run_chore(&database::remove_failed_files, [](bool) {}); // after an error, the next start tries again
    } else if (has_alarm_ && due.at == last_alarm_) {
      start_sync();
    }
  }

  /// The syncer runs one chore at a time. `then` learns whether the work has lacked space.
  void run_chore(std::function<void(database&)> work, std::function<void(bool)> then) {
    auto outcome = std::make_shared<work_outcome>();
    request(syncer_, caf::infinite,
            job{[outcome, work, shared = shared_] { outcome->take([&] { work(shared->db); }); }})
      .then([outcome, then](job_done) { then(outcome->waits); }, [this](const caf::error& why) { quit(why); });
  }

  void plan_scrub(time_span delay) {
    send(alarm_clock_, set_alarm{delay, {{}, chore::scrub}});
  }

  /// A stopped store admits no tasks, so its partition queues become idle. The node retries until then.
  void replace_database() {
    if (is_replacing_ || !shared_->db.health->is_stopped()
        || std::ranges::any_of(lanes_, [](const auto& each) { return each.second.is_active; }))
      return;
    is_replacing_ = true;
    reopened_.emplace();
    for (const auto& [id, each] : lanes_)
      shared_->partitions->close(id);
    auto replace = [old = std::make_shared<decltype(lanes_)>(std::exchange(lanes_, {}))](database& db) {
      old->clear(); // releases the snapshots of exports, which may block
      db.replace();
    };
    run_chore(std::move(replace), [this](bool) { is_replacing_ = false; });
  }

  // -- syncs and a full disk ----------------------------------------------------------------------------------------

  void wait_for_space(partition_id id, caf::error why) {
    auto& own = lanes_.at(id);
    own.lack = std::move(why);
    std::erase_if(own.tasks, [&own](const task& each) {
      if (each.is_query)
        each.reply(own.lack);
      return each.is_query;
    });
    short_of_space_.push_back(id);
  }

  void plan_sync() {
    auto delay = must_resume_ || !short_of_space_.empty() ? resume_pause_ : shared_->db.sync_delay();
    if (is_syncing_ || !delay || (shared_->db.health->is_stopped() && short_of_space_.empty()))
      return;
    if (*delay == time_span{})
      return start_sync();
    if (has_alarm_ && *delay >= alarm_delay_)
      return;
    has_alarm_ = true;
    alarm_delay_ = *delay;
    send(alarm_clock_, set_alarm{*delay, {++last_alarm_}});
  }

  void start_sync() {
    has_alarm_ = false;
    is_syncing_ = true;
    run_chore(&database::sync, [this](bool still_lacks) { end_sync(still_lacks); });
  }

  /// After a failure of the disk, the tasks continue as well, and get its error.
  void end_sync(bool still_lacks) {
    is_syncing_ = false;
    must_resume_ = still_lacks;
    resume_pause_ = still_lacks ? std::min(2 * resume_pause_, resume_pause_max) : resume_pause_min;
    for (auto id : short_of_space_) // a promise would keep the store open after the end of its node
      std::erase_if(lanes_.at(id).tasks, [](const task& x) { return x.sender && cafx::has_ended(x.sender); });
    if (!still_lacks)
      for (auto id : std::exchange(short_of_space_, {})) {
        lanes_.at(id).lack = {};
        proceed(id);
      }
    dispatch();
    plan_sync();
  }

  std::shared_ptr<shared_store> shared_;
  bool own_threads_;
  std::unordered_map<partition_id, lane> lanes_;
  std::deque<partition_id> ready_; ///< Lanes that wait for a runner.
  std::vector<partition_id> short_of_space_;
  std::vector<runner> runners_; ///< All of them, with the syncer.
  std::vector<runner> idle_;
  runner syncer_;
  alarm_clock alarm_clock_;
  std::optional<std::set<partition_id>> reopened_; ///< Partitions opened in a new database. Unset: it is the first one.
  bool is_replacing_ = false;
  bool is_syncing_ = false;
  bool must_resume_ = false; ///< True if the last sync has found no space.
  time_span resume_pause_ = resume_pause_min;
  bool has_alarm_ = false;
  time_span alarm_delay_{};
  time_span last_alarm_{}; ///< Name of the only alarm that counts.
};

} // namespace

const bytes& steady_time_question() {
  static const bytes question{"steady time"};
  return question;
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
  bool has_dates = false; ///< As `store_rules::deadlines_are_dates`.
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
    [store = shared_->actor, has_dates = shared_->has_dates](caf::actor_system& system, const worker_context& here) {
      return row_storage::spawn_deadline_worker(system, here, store, has_dates);
    });
}

void row_store::read(partition_id partition, const request_key& key,
                     const std::function<void(const key_rows& rows)>& reader) const {
  if (key.hash() > key_hash_max)
    throw std::invalid_argument{"the read has no key, but each row of the store belongs to one; name the key"};
  auto open = shared_->rows.lock();
  if (!open)
    throw std::runtime_error{"the store has closed, because its actor has ended; open it again"};
  row_storage::without_counters faster;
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
  auto refusal = [&](status code, const std::string& why) {
    return failure{code, "cannot open the store in " + options.folder + ": " + why};
  };
  if (options.folder.empty())
    return failure{status::invalid_argument, "the store has no folder; set store_options::folder"};
  if (options.memory_bytes < memory_bytes_min)
    return refusal(status::invalid_argument, "its memory is " + std::to_string(options.memory_bytes)
                                               + " bytes, but it needs at least " + std::to_string(memory_bytes_min));
  if (!rules.apply)
    return refusal(status::invalid_argument, "the rules have no apply; set it");
  row_store::implementation made{{}, rules.name, rules.version, static_cast<bool>(rules.on_deadline)};
  made.has_dates = rules.deadlines_are_dates;
  made.may_use_reserve = rules.may_use_reserve;
  try {
    auto shared = std::make_shared<row_storage::shared_store>(options, std::move(rules));
    made.rows = shared;
    made.partitions = shared->partitions;
    made.health = shared->db.health;
    made.actor = system.spawn<row_storage::store_impl>(std::move(shared), options.own_threads);
  } catch (const std::exception& why) {
    return refusal(status::storage_failed, why.what());
  }
  auto order = [store = made.actor.address()](row_storage::chore what) {
    if (auto alive = caf::actor_cast<row_storage::store_actor>(store))
      caf::anon_send(alive, row_storage::alarm{{}, what});
  };
  made.health->replace_database = [order] { order(row_storage::chore::replace_database); };
  made.health->remove_failed_files = [order] { order(row_storage::chore::remove_failed_files); };
  return row_store{std::make_shared<row_store::implementation>(std::move(made))};
}

} // namespace kommander
