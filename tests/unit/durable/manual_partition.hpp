/// A processor and the store's rules, without a cluster. The test orders each entry and call, so it reaches races that seeds seldom do.
#pragma once

#include <caf/test/unit_test.hpp>

#include "actors/durable/processor/processor.hpp"

namespace host_app {

using namespace kommander;
using namespace kommander::durable;
using namespace std::chrono_literals;

struct add {
  std::int64_t amount = 0;
};
KOMMANDER_FIELDS(add, amount)

struct look {
  std::uint64_t padding = 0;
};
KOMMANDER_FIELDS(look, padding)

struct pass {
  std::string to;
};
KOMMANDER_FIELDS(pass, to)

struct fill {
  std::uint64_t rows = 0, row_bytes = 0, state_bytes = 0, response_bytes = 0;
};
KOMMANDER_FIELDS(fill, rows, row_bytes, state_bytes, response_bytes)

struct remind {};
KOMMANDER_FIELDS(remind)

struct guess {};
KOMMANDER_FIELDS(guess)

struct vanish {};
KOMMANDER_FIELDS(vanish)

using cell = std::pair<std::string, std::int64_t>;

/// Changes a table, and may then fail.
struct edit {
  std::vector<std::pair<cell, std::optional<std::int64_t>>> changes;
  bool clears = false;
  bool fails = false;
  std::optional<cell> from = {};
};
KOMMANDER_FIELDS(edit, changes, clears, fails, from)

struct tally {
  std::int64_t sum = 0;
  std::string ballast;
  table<std::uint64_t, std::string> rows;
  table<cell, std::int64_t> cells;

  static inline std::function<void()> during_add; ///< Runs once.

  std::int64_t on(const add& x) {
    if (during_add)
      std::exchange(during_add, {})();
    return sum += x.amount;
  }

  std::pair<std::int64_t, std::string> on(const look& x) const {
    return {sum, std::string(x.padding, ' ')};
  }

  void on(const pass& x, context& here) {
    here.send<tally>(x.to, add{1});
  }

  std::string on(const fill& x) {
    for (auto first = rows.size(), i = first; i < first + x.rows; ++i)
      rows.put(i, std::string(x.row_bytes, 'r'));
    ballast.resize(x.state_bytes);
    return std::string(x.response_bytes, 'a');
  }

  void on(const remind&, context& here) {
    here.send_after("t", 1min, add{1});
  }

  void on(const guess&) {
    try {
      sum += rows.contains(0) ? 1 : 0;
    } catch (...) {
      sum = -1;
    }
  }

  void on(const vanish&, context& here) {
    here.destroy();
  }

  std::vector<std::pair<cell, std::int64_t>> on(const edit& x) {
    if (x.clears)
      cells.clear();
    for (const auto& [key, value] : x.changes)
      value ? cells.put(key, *value) : void(cells.erase(key));
    if (x.fails)
      throw rejection{"no"};
    return cells.list(1000, x.from);
  }
};
KOMMANDER_FIELDS(tally, sum, ballast, rows, cells)
KOMMANDER_DURABLE(tally, add, remind, look, pass, fill, guess, vanish, edit)

inline const durable_id ann{"tally", "ann"}, bob{"tally", "bob"};

struct rows_in_memory final : row_storage::partition_writer, row_storage::deadline_reader, partition_rows {
  std::map<std::string, row, std::less<>> all;
  std::map<std::string, std::uint8_t> queues;
  char broken_kind = 0;                            ///< A read of such a row throws.
  mutable std::function<void()> before_table_read; ///< Runs once.
  mutable std::function<void()> before_next_read;  ///< Runs once.
  std::uint32_t applied_version = rules_version;
  std::optional<std::uint32_t> selected; ///< The key hash, while an entry is applied.
  /// Work as the real store would do it: point reads and seeks, and written records including index keys.
  mutable std::size_t reads = 0;
  std::size_t records = 0;
  mutable std::size_t visited_rows = 0; ///< By scans.
  mutable std::set<row_kind> kinds_read;
  mutable std::set<std::string, std::less<>> read_by_entry;

  std::optional<row> get(std::string_view name) const override {
    if (before_next_read)
      std::exchange(before_next_read, {})();
    if (before_table_read && name.starts_with(static_cast<char>(row_kind::table)))
      std::exchange(before_table_read, {})();
    if (name.starts_with(broken_kind))
      throw std::runtime_error{"input/output error"};
    ++reads;
    kinds_read.insert(kind_of(name));
    read_by_entry.emplace(name);
    auto found = all.find(name);
    return found == all.end() ? std::nullopt : std::optional{found->second};
  }

  void scan(const name_range& names, const row_visitor& visit) const override {
    ++reads;
    const auto& first = std::max(names.prefix, names.first);
    kinds_read.insert(kind_of(first));
    for (auto next = all.lower_bound(first); next != all.end(); ++next) {
      auto is_in_range = next->first.starts_with(names.prefix) && (names.end.empty() || next->first < names.end);
      visited_rows += is_in_range ? 1 : 0;
      if (!is_in_range || !visit(next->second))
        break;
    }
  }

  row_storage::deadline_page scan_deadlines(std::uint8_t queue, hash_range keys,
                                            const row_storage::deadline_cursor& first, time_span end) const override {
    std::set<row_storage::deadline_cursor> index;
    for (const auto& [name, each] : all)
      if (each.deadline && queues.at(name) == queue && keys.contains(each.key_hash))
        index.insert({*each.deadline, name});
    row_storage::deadline_page page;
    for (auto next = index.lower_bound(first); next != index.end() && !page.next; ++next)
      next->deadline < end&& page.rows.size() < 512 ? page.rows.push_back(*get(next->row_key))
                                                    : void(page.next = *next);
    return page;
  }

  void count_write(const row& next) {
    auto old = all.contains(next.name) ? all.at(next.name) : row{};
    reads += !read_by_entry.contains(next.name);
    records +=
      1U + (old.listed != next.listed) + (old.deadline == next.deadline ? 0U : 0U + !!old.deadline + !!next.deadline);
  }

  /// Names are unique here, but the real store would miss a row under any other hash.
  std::uint32_t check_key_hash(std::string_view name) const {
    auto found = all.find(name);
    auto expected = selected.value_or(0);
    if (found != all.end())
      expected = found->second.key_hash;
    else if (!is_shared(name))
      expected = hash_of_row(name);
    if (selected && selected != expected)
      CAF_FAIL("an entry writes a row of kind " << name.front() << " under the wrong key hash");
    return expected;
  }

  static bool is_shared(std::string_view name) {
    return kind_of(name) == row_kind::last_batch || kind_of(name) == row_kind::receipts
           || kind_of(name) == row_kind::index_state || is_staging_row(name);
  }

  void put_blind(row next, std::uint8_t queue, std::optional<row_storage::replaced_row> before) override {
    std::optional<row_storage::replaced_row> actual;
    auto found = all.find(next.name);
    if (found != all.end())
      actual = {found->second.value.size(), found->second.listed};
    if (before != actual || (actual && found->second.deadline))
      CAF_FAIL("a blind write is wrong about the row of kind " << next.name.front() << " that it replaces");
    read_by_entry.insert(next.name);
    put_in_queue(std::move(next), queue);
  }

  void erase_shared_blind(std::string_view name, row_storage::replaced_row before, std::uint32_t limit) override {
    const auto& actual = all.at(std::string{name});
    if (before != row_storage::replaced_row{actual.value.size(), actual.listed}
        || actual.deadline != row_storage::shared_row_limit(limit))
      CAF_FAIL("a blind removal is wrong about its row of kind " << name.front());
    read_by_entry.emplace(name);
    erase(name);
  }

  void put_in_queue(row next, std::uint8_t queue) override {
    next.key_hash = check_key_hash(next.name);
    count_write(next);
    queues[next.name] = queue;
    all[next.name] = next;
  }

  void put(row next) override {
    put_in_queue(std::move(next), 0);
  }

  void erase(std::string_view name) override {
    check_key_hash(name);
    count_write({std::string{name}});
    all.erase(std::string{name});
  }

  void select(std::uint32_t key_hash) override {
    selected = key_hash;
  }

  std::uint32_t version() const noexcept override {
    return applied_version;
  }

  hlc_timestamp latest_time() const noexcept override {
    return {};
  }

  const key_rows& of(const request_key&) const override {
    return static_cast<const deadline_reader&>(*this);
  }

  std::optional<std::string> list(const name_range& names, hash_range keys, const row_visitor& visit) const override {
    scan(names, [&](const row& each) { return !each.listed || !keys.contains(each.key_hash) || visit(each); });
    return std::nullopt;
  }

  row_counts counts() const override {
    row_counts found;
    for (const auto& [name, each] : all)
      if (auto group = group_of(name, each.listed); !group.empty())
        ++found[group];
    return found;
  }

  /// Leaves out the id of the last batch, which stays forever.
  std::size_t size() const {
    return all.size() - count(row_kind::last_batch);
  }

  std::size_t count(row_kind kind) const {
    return static_cast<std::size_t>(
      std::ranges::count(all, static_cast<char>(kind), [](auto& x) { return x.first[0]; }));
  }
};

/// A second processor stands for the successor of one that has crashed. Both have the same fence.
struct manual_partition {
  std::shared_ptr<application> code = std::make_shared<application>(application{detail::describe_all<tally>()});
  std::shared_ptr<host_metrics> counters = std::make_shared<host_metrics>(*code);
  store_rules rules = make_rules(code, counters);
  rows_in_memory rows;
  partition_id partition{1};
  hash_range keys;
  millis now = 1000h, steady = 1h, uncertainty = {};
  std::uint64_t numbers = 0;
  std::size_t entries = 0, replica_reads = 0;
  std::size_t cache_bytes = std::size_t{16} << 20;
  std::size_t type_due_rows_max = host_context{}.type_due_rows_max;
  std::unique_ptr<processor> host;
  host_output open; ///< Proposals, barriers, calls and effects that the test has not completed.
  std::map<task_id, failure_or<bytes>> responses;
  std::map<task_id, host_call> routed;
  std::map<durable_id, std::uint32_t> slots;
  bool routes_calls = true;
  bool applies_opening = false; ///< If set, `work` commits the next proposal, and does not count it.
  bool expects_fatal_error = false;
  std::string held_type; ///< `work` leaves the handlers of this type in `held`.
  std::vector<host_job> held;

  manual_partition() {
    restart();
  }

  hlc_timestamp time() {
    return {static_cast<std::uint64_t>(now.count()) << hlc_timestamp::counter_bits | ++numbers, 1};
  }

  std::uint64_t handler_runs() const {
    std::uint64_t sum = 0;
    for (const auto& [key, message] : counters->operations->messages)
      for (const auto& each : message.handler_runs)
        sum += each.total();
    return sum;
  }

  /// The new processor opens in the next `work`.
  void restart() {
    restart_unopened();
    applies_opening = true;
  }

  /// Leaves the opening batch to the test.
  void restart_unopened() {
    applies_opening = false;
    open = {};
    held.clear();
    routed.clear();
    host_context context{partition,
                         keys,
                         code,
                         counters,
                         [this](auto, const auto& reader) { reader(rows.of({})); },
                         [this] { return time(); },
                         [](const auto&) { return done{}; },
                         [this] { return 2 * ++numbers; },
                         [this] { return steady; },
                         [this] { return uncertainty; }};
    context.cache_bytes = [this] { return cache_bytes; };
    context.type_due_rows_max = type_due_rows_max;
    host = std::make_unique<processor>(std::move(context));
    host->set_rules_version(rows.applied_version);
  }

  template <class... Types>
  void restart_with() {
    host.reset(); // it refers to the old types
    code->types = detail::describe_all<Types...>();
    restart();
  }

  /// Keeps a new actor from delivering locally. Its messages and their receipts get rows of their own, without staging.
  void use_channels(const durable_id& sender) {
    if (auto name = name_of(row_kind::record, sender); !rows.all.contains(name))
      rows.put({name, encode(actor_record{.has_purged = true})});
  }

  /// Runs jobs until the host waits for the test.
  void work() {
    for (auto is_busy = true; is_busy;) {
      auto output = host->take_output();
      is_busy = !output.jobs.empty();
      responses.insert(output.responses.begin(), output.responses.end());
      std::ranges::move(output.proposals, std::back_inserter(open.proposals));
      std::ranges::move(output.readers, std::back_inserter(open.readers));
      std::ranges::move(output.calls, std::back_inserter(open.calls));
      std::ranges::move(output.effects, std::back_inserter(open.effects));
      if (output.fatal_error) {
        if (!expects_fatal_error)
          CAF_FAIL("the processor has stopped: " << output.fatal_error->message);
        open.fatal_error = output.fatal_error;
        return;
      }
      for (auto& [kind, jobs] : output.jobs)
        for (auto& each : jobs)
          run_or_hold(std::move(each));
      if (!open.proposals.empty() && std::exchange(applies_opening, false)) {
        finish(std::exchange(open.proposals, {}).front());
        --entries;
        is_busy = true;
      }
    }
  }

  void run_or_hold(host_job job) {
    if (!held_type.empty() && job.type == held_type)
      return held.push_back(std::move(job));
    job.run();
    job.on_done();
  }

  void release_held() {
    held_type.clear();
    for (auto& each : std::exchange(held, {}))
      run_or_hold(std::move(each));
  }

  task_id give(const host_task& task) {
    auto id = ++numbers;
    host->on_task(id, encode(task));
    work();
    return id;
  }

  /// Starts a handler that does not return until the test runs the job.
  host_job hang(const durable_id& actor) {
    work();
    host->on_task(++numbers, encode(host_task{batch_of(actor, look{})}));
    return host->take_output().jobs.at(job_kind::request).at(0);
  }

  /// Each actor has its own slot.
  template <class... Messages>
  request_batch batch_of(const durable_id& actor, const Messages&... messages) {
    request_batch batch{actor, 7, ++numbers, now + 10s, {}, {actor_request{detail::pack(messages)}...}};
    batch.slot = slots.try_emplace(actor, static_cast<std::uint32_t>(slots.size() + 1)).first->second;
    return batch;
  }

  /// Takes the only open proposal.
  host_proposal take_proposal() {
    work();
    CAF_REQUIRE_EQUAL(open.proposals.size(), 1U);
    return std::exchange(open.proposals, {}).front();
  }

  host_proposal proposal_for(const host_task& task) {
    give(task);
    return take_proposal();
  }

  failure apply(const host_proposal& proposal) {
    ++entries;
    rows.read_by_entry.clear();
    rows.selected = keys.last;
    failure result{status::success, {}};
    try {
      auto before = rows.reads;
      auto response = rules.apply(
        entry{{}, {}, time(), entry_kind::command, proposal.type, proposal.payload, {}, keys.last, now}, rows);
      replica_reads += rows.reads - before;
      result.message = response.view();
    } catch (const rejection& why) {
      result = {status::rejected, why.what()};
    }
    rows.selected.reset();
    return result;
  }

  void finish(const host_proposal& proposal) {
    proposal.on_done(apply(proposal));
  }

  /// Completes everything that is open.
  void commit() {
    for (std::uint64_t before = 0, steps = 1; std::exchange(before, steps) != steps;) {
      work();
      for (const auto& each : std::exchange(open.proposals, {}))
        each.on_done(apply(each)), ++steps;
      for (const auto& each : std::exchange(open.readers, {}))
        each({status::success, {}}), ++steps;
      for (const auto& each : routes_calls ? std::exchange(open.calls, {}) : std::vector<host_call>{})
        route(each), ++steps;
      steps += complete_routed_calls();
    }
  }

  /// Returns how many had a response.
  std::size_t complete_routed_calls() {
    return std::erase_if(routed, [&](const auto& each) {
      auto response = responses.find(each.first);
      if (response != responses.end())
        each.second.on_done(response->second, {});
      return response != responses.end();
    });
  }

  void route(const host_call& call) {
    if (call.is_query)
      call.on_done(rules.query({partition, call.payload, rules_version, {}, keys}, rows), time());
    else
      host->on_task(routed.emplace(++numbers, call).first->first, call.payload);
  }

  template <class Result = request_batch_result>
  Result result_of(task_id task) {
    commit();
    return decode<Result>(responses.at(task).value()).value();
  }

  request_batch_result run(const request_batch& asked) {
    return result_of(give(asked));
  }

  static std::int64_t sum_in(const request_batch_result& x) {
    return decode<std::pair<std::int64_t, std::string>>(x.responses.at(0).payload).value().first;
  }

  std::int64_t sum_of(const durable_id& actor) {
    auto asked = batch_of(actor, look{});
    asked.client_id = 8;
    return sum_in(run(asked));
  }

  /// Adds 1 under an idempotency key, and returns the sum.
  std::int64_t add_once() {
    auto asked = batch_of(ann, add{1});
    asked.requests[0].key = "key";
    run(asked);
    return sum_of(ann);
  }

  /// Lets time pass in steps, and completes the work that falls due.
  void pass_time(millis step, int steps = 1) {
    for (; steps > 0; --steps) {
      steady += step;
      jump(step);
    }
  }

  /// Does the same with only the log clock.
  void jump(millis time) {
    now += time;
    commit();
  }

  /// Lets queued removals give up waiting for a commit batch.
  void flush() {
    jump(expiry_delay);
  }
};

} // namespace host_app
