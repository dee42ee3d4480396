/// Hosts and the rules of the store, without a cluster. The test orders each entry, so it reaches races that seeds seldom do.
#define CAF_SUITE durable_host

#include "actors/durable/host_state.hpp"

#include <caf/test/unit_test.hpp>

#include <random>

#include "kommander/workers.hpp"
#include "tests/support/text.hpp"

using namespace kommander;
using namespace kommander::durable;
using namespace std::chrono_literals;

namespace host_app {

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

  std::int64_t on(const add& x) {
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

} // namespace host_app

namespace {

using namespace host_app;

const durable_id ann{"tally", "ann"}, bob{"tally", "bob"};

struct rows_in_memory final : entry_rows, partition_rows {
  std::map<std::string, row, std::less<>> all;
  char broken_kind = 0; ///< A read of such a row throws.

  std::optional<row> get(std::string_view name) const override {
    if (name.starts_with(broken_kind))
      throw std::runtime_error{"input/output error"};
    auto found = all.find(name);
    return found == all.end() ? std::nullopt : std::optional{found->second};
  }

  void scan(const name_range& names, const row_visitor& visit) const override {
    for (auto next = all.lower_bound(names.first); next != all.end() && next->first < names.end && visit(next->second);)
      ++next;
  }

  void put(row next) override {
    all[next.name] = next;
  }

  void erase(std::string_view name) override {
    all.erase(std::string{name});
  }

  std::uint32_t version() const noexcept override {
    return 1;
  }

  hlc_timestamp latest_time() const noexcept override {
    return {};
  }

  const key_rows& of(const request_key&) const override {
    return *this;
  }

  std::optional<std::string> list(const name_range&, hash_range, const row_visitor&) const override {
    return {};
  }

  row_counts counts() const override {
    return {};
  }
};

/// One partition. Several hosts stand for one that has crashed and its successor, which have the same fence.
struct partition_by_hand {
  std::shared_ptr<application> code = std::make_shared<application>(application{detail::describe_all<tally>()});
  store_rules rules = make_rules(code);
  rows_in_memory rows;
  partition_id partition{1};
  std::uint32_t version = expiry_guard_version;
  millis now = 1000h;
  millis steady = 1h;
  millis uncertainty = {};
  std::uint64_t numbers = 0;
  std::unique_ptr<host_state> host = new_host();

  hlc_timestamp time() const {
    return {static_cast<std::uint64_t>(now.count()) << hlc_timestamp::counter_bits, 1};
  }

  std::unique_ptr<host_state> new_host(millis handler_time_max = 1h) {
    return std::make_unique<host_state>(host_context{partition,
                                                     code,
                                                     std::make_shared<host_metrics>(),
                                                     [this](auto, const auto& reader) { reader(rows); },
                                                     [this] { return time(); },
                                                     [](const auto&) { return done{}; },
                                                     std::mt19937_64{++numbers},
                                                     {},
                                                     handler_time_max,
                                                     [this] {
                                                       return partition_time{steady, version};
                                                     },
                                                     [this] { return uncertainty; }});
  }

  host_output give(host_input input) {
    host->on_input(std::move(input));
    while (host->has_work())
      host->work();
    return host->take_output();
  }

  host_output give(const durable_id& actor, host_task task) {
    return give(task_arrived{++numbers, hash_of(actor), encode(task)});
  }

  template <class... Messages>
  request_batch batch_of(const durable_id& actor, const Messages&... messages) {
    return {actor, 7, ++numbers, now + 10s, {}, {actor_request{detail::pack(messages)}...}};
  }

  failure apply(const bytes& payload) {
    try {
      rules.apply(entry{{}, {}, time(), entry_kind::command, "step", payload, {}, 0, now}, rows);
      return {status::success, {}};
    } catch (const rejection& why) {
      return {status::rejected, why.what()};
    }
  }

  /// Ends the write sets and barriers of one actor.
  host_output commit(host_output output) {
    while (!output.write_sets.empty() || !output.readers.empty())
      output = output.write_sets.empty()
                 ? give(barrier_done{output.readers, {status::success, {}}})
                 : give(write_set_done{output.write_sets[0].first, apply(output.write_sets[0].second)});
    return output;
  }

  pull_done response_to(const pull_request& asked) const {
    return {asked, rules.query({partition_id{1}, encode(store_query{asked})}, rows), time()};
  }

  static request_batch_result result_in(const host_output& output) {
    CAF_REQUIRE_EQUAL(output.responses.size(), 1U);
    return decode<request_batch_result>(output.responses[0].second.value()).value();
  }

  request_batch_result run(const request_batch& asked) {
    return result_in(commit(give(asked.actor, asked)));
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

  /// Lets time pass, and gives each due row to the host once.
  void pass_time(millis time) {
    steady += time;
    jump(time);
  }

  /// Does the same with only the log clock.
  void jump(millis time) {
    now += time;
    for (const auto& [name, each] : decltype(rows.all){rows.all})
      if (each.deadline && *each.deadline < now)
        commit(give(parse_name(name)->actor, due_rows{{name}}));
  }
};

} // namespace

CAF_TEST_FIXTURE_SCOPE(host_tests, partition_by_hand)

CAF_TEST(a write set with an unknown outcome is retried unchanged and never counts as failed) {
  auto first = give(ann, batch_of(ann, add{5})).write_sets.at(0).second;
  CAF_CHECK(apply(first).code == status::success);
  for (auto cause : {status::proposal_timeout, status::disk_full, status::term_changed}) {
    auto output = give(write_set_done{ann, {cause, "no response"}});
    CAF_CHECK(output.responses.empty() && output.needs_backoff);
    CAF_CHECK(give(backoff_elapsed{}).write_sets.at(0).second == first);
  }
  now += 2 * write_set_ttl;
  CAF_CHECK(result_in(give(write_set_done{ann, apply(first)})).code == request_batch_status::handled);
  CAF_CHECK_EQUAL(sum_of(ann), 5);
}

CAF_TEST(a write set that the log rejects at its first attempt fails with the cause) {
  give(ann, batch_of(ann, add{5}));
  auto ended = result_in(give(write_set_done{ann, {status::disk_full, "full"}}));
  CAF_CHECK(ended.code == request_batch_status::failed && ended.error.code == status::disk_full);
  CAF_CHECK_EQUAL(sum_of(ann), 0);
}

CAF_TEST(messages that wait for a write set share the next one) {
  auto open = give(ann, batch_of(ann, add{1}));
  for (auto i = 0; i < 10; ++i)
    CAF_CHECK(give(ann, batch_of(ann, add{1})).write_sets.empty());
  open = give(write_set_done{ann, apply(open.write_sets.at(0).second)});
  CAF_CHECK_EQUAL(open.responses.size(), 1U);
  CAF_CHECK_EQUAL(give(write_set_done{ann, apply(open.write_sets.at(0).second)}).responses.size(), 10U);
  CAF_CHECK_EQUAL(sum_of(ann), 11);
}

CAF_TEST(a write set of a crashed host and its retry by the next one count once) {
  auto asked = batch_of(ann, add{5});
  auto left = give(ann, asked).write_sets.at(0).second;
  host = new_host();
  auto again = give(ann, asked);
  auto other = batch_of(ann, add{1});
  other.client_id = 9;
  CAF_CHECK(apply(left).code == status::success);
  CAF_CHECK(result_in(commit(again)).code == request_batch_status::handled);
  CAF_CHECK(run(other).code == request_batch_status::handled);
  CAF_CHECK(apply(left).code == status::rejected);
  CAF_CHECK_EQUAL(sum_of(ann), 6);
}

CAF_TEST(a read runs again if a write set of a crashed host precedes its barrier) {
  auto left = give(ann, batch_of(ann, add{5})).write_sets.at(0).second;
  host = new_host();
  auto reading = give(ann, batch_of(ann, look{}));
  CAF_CHECK(reading.responses.empty() && reading.write_sets.empty());
  apply(left);
  CAF_CHECK_EQUAL(sum_in(result_in(commit(reading))), 5);
}

CAF_TEST(a batch with an unknown outcome takes no effect after a later read) {
  auto lost = batch_of(ann, add{5}), later = batch_of(ann, look{});
  later.unknown_until = lost.deadline;
  later.deadline += 20s;
  now += 15s; // the clock of this leader is ahead
  CAF_CHECK_EQUAL(sum_in(run(later)), 0);
  later.number = ++numbers;
  CAF_CHECK(give(ann, later).write_sets.empty()); // the log has passed that deadline
  now -= 15s;
  host = new_host();
  CAF_CHECK(run(lost).code == request_batch_status::failed);
  CAF_CHECK_EQUAL(sum_of(ann), 0);
}

CAF_TEST(a late copy of a batch does not reach the requests that its first response has left out) {
  auto asked = batch_of(ann, look{300'000}, add{5});
  CAF_CHECK_EQUAL(run(asked).responses.size(), 1U);
  run(batch_of(ann, add{5}));
  CAF_CHECK(run(asked).code == request_batch_status::failed);
  CAF_CHECK_EQUAL(sum_of(ann), 5);
}

CAF_TEST(a receipt outlives each copy of its batches) {
  run(batch_of(ann, add{1}));
  auto asked = batch_of(ann, add{5});
  asked.deadline = now + 1h;
  run(asked);
  pass_time(30min);
  CAF_CHECK(run(asked).code == request_batch_status::handled);
  pass_time(31min);
  CAF_CHECK_EQUAL(rows.all.size(), 1U);
  CAF_CHECK(run(asked).code == request_batch_status::bad_deadline);
  CAF_CHECK_EQUAL(sum_of(ann), 6);
}

CAF_TEST(no jump of the log clock expires a key or a receipt) {
  add_once();
  auto asked = batch_of(bob, add{5});
  run(asked);
  for (auto i = 0; i < 3; ++i)
    jump(48h);
  CAF_CHECK(run(asked).code == request_batch_status::handled);
  CAF_CHECK_EQUAL(sum_of(bob), 5);
  pass_time(24h - 1s);
  jump(48h);
  CAF_CHECK_EQUAL(add_once(), 1);
  pass_time(2s);
  CAF_CHECK_EQUAL(add_once(), 2);
}

CAF_TEST(the stopwatch of another partition does not expire a key) {
  add_once();
  partition = partition_id{2};
  steady += 1000h;
  host = new_host();
  jump(48h);
  pass_time(23h);
  CAF_CHECK_EQUAL(add_once(), 1);
  pass_time(2h);
  CAF_CHECK_EQUAL(add_once(), 2);
}

CAF_TEST(rows keep their first format during an upgrade and get their guard afterwards) {
  version = 1;
  uncertainty = 1h;
  add_once();
  jump(48h);
  run(batch_of(bob, remind{}));
  for (const auto& [name, each] : rows.all)
    CAF_CHECK(!unpack_guarded(each.value).guard);
  version = expiry_guard_version;
  jump(48h);
  jump(48h);
  CAF_CHECK_EQUAL(add_once(), 1);
  pass_time(25h);
  CAF_CHECK_EQUAL(add_once(), 2);
}

CAF_TEST(the correction of a slow log clock fires no timer early) {
  uncertainty = 1h;
  run(batch_of(ann, remind{}));
  jump(1h);
  pass_time(59s);
  CAF_CHECK_EQUAL(sum_of(ann), 0);
  pass_time(2s);
  CAF_CHECK_EQUAL(sum_of(ann), 1);
  run(batch_of(ann, remind{})); // the clock was right after all, and the timer is on time
  pass_time(61s);
  CAF_CHECK_EQUAL(sum_of(ann), 2);
  run(batch_of(ann, remind{})); // downtime beyond the uncertainty counts
  jump(1h + 61s);
  CAF_CHECK_EQUAL(sum_of(ann), 3);
}

CAF_TEST(a late write set does not find the missing record that it expects) {
  auto asked = batch_of(ann, add{5});
  asked.deadline = now + 1h;
  auto left = give(ann, asked).write_sets.at(0).second;
  host = new_host();
  auto gone = batch_of(ann, vanish{});
  gone.client_id = 9;
  gone.deadline = now;
  run(gone);
  for (auto i = 0; i < 100 && !rows.all.empty(); ++i) {
    CAF_CHECK(apply(left).code == status::rejected);
    pass_time(2s);
  }
  CAF_CHECK(rows.all.empty());
  CAF_CHECK(apply(left).code == status::rejected);
}

CAF_TEST(a pull that is older than the receipt delivers nothing) {
  auto told = commit(give(ann, batch_of(ann, pass{"bob"}))).hints.at(0);
  auto left = give(response_to(give(bob, told).pulls.at(0))).write_sets.at(0).second;
  host = new_host();
  auto old = response_to(give(bob, told).pulls.at(0));
  apply(left);
  auto said = commit(give(old)).responses.at(0).second.value();
  CAF_CHECK(decode<acknowledgement>(said).value().handled.has_value());
  CAF_CHECK_EQUAL(sum_of(bob), 1);
}

CAF_TEST(an acknowledgement of an earlier incarnation of the sender removes no message) {
  auto told = commit(give(ann, batch_of(ann, pass{"bob"}))).hints.at(0);
  auto position = decode<pull_response>(response_to({ann, bob}).response.value()).value().envelopes.at(0).position;
  ++position.id;
  CAF_CHECK_EQUAL(commit(give(hint_done{told, encode(acknowledgement{position})})).hints.size(), 1U);
  CAF_CHECK_EQUAL(decode<pull_response>(response_to({ann, bob, position}).response.value()).value().envelopes.size(),
                  1U);
}

CAF_TEST(hints of many senders leave capacity for the other tasks of their receiver) {
  std::vector<pull_request> open;
  for (std::size_t i = 0; i < worker_tasks_max; ++i)
    if (auto output = give(bob, hint{{"tally", std::to_string(i)}, bob}); output.responses.empty())
      open.push_back(output.pulls.at(0));
  CAF_CHECK_EQUAL(open.size(), 768U);
  CAF_CHECK(give(response_to(open.front())).responses.at(0).second.ok());
  CAF_CHECK_EQUAL(give(bob, hint{ann, bob}).pulls.size(), 1U);
}

CAF_TEST(hints to a partition that is down leave capacity for the other partitions) {
  std::string healthy = "h";
  while (hash_of({"tally", healthy}) >> 24 == hash_of(bob) >> 24)
    healthy += 'h';
  auto hints_of = [&](const durable_id& sender, const std::string& to) {
    return commit(give(sender, batch_of(sender, pass{to}))).hints;
  };
  give(hint_done{hints_of(ann, "bob").at(0), failure{status::proposal_timeout, "no response"}});
  std::size_t open = 0;
  for (auto i = 0; i < 1100; ++i)
    open += hints_of({"tally", std::to_string(i)}, "bob").size();
  CAF_CHECK_EQUAL(open, 512U);
  CAF_CHECK_EQUAL(hints_of(ann, healthy).size(), 1U);
}

CAF_TEST(an error of the disk rejects nothing even if the handler catches it) {
  run(batch_of(ann, fill{1}));
  rows.broken_kind = static_cast<char>(row_kind::table);
  auto asked = batch_of(ann, guess{});
  auto ended = run(asked);
  CAF_CHECK(ended.code == request_batch_status::failed);
  CAF_CHECK(test::contains(std::string{ended.error.payload.view()}, "input/output error"));
  rows.broken_kind = 0;
  CAF_CHECK(run(asked).code == request_batch_status::handled);
  CAF_CHECK_EQUAL(sum_of(ann), 1);
}

CAF_TEST(the largest write set fits into a payload and its receipt into a row) {
  constexpr auto most = durable_message_bytes_max - 100;
  auto asked = batch_of(ann, fill{1, 255'000}, fill{3, most - 1000, durable_state_bytes_max - 100, most});
  asked.requests[1].key = "once";
  auto open = give(ann, asked);
  CAF_CHECK_GREATER(open.write_sets.at(0).second.size(), 3'900'000U);
  CAF_CHECK_LESS(open.write_sets.at(0).second.size(), raft_config{}.payload_bytes_max);
  CAF_CHECK(result_in(commit(open)).responses.at(1).code == status::success);
  for (const auto& each : rows.all)
    CAF_CHECK_LESS(each.second.value.size(), row_value_bytes_max);
  CAF_CHECK(run(batch_of(ann, fill{100'000})).responses.at(0).code == status::payload_too_large);
}

CAF_TEST(a table behaves like a map through rejections and shared write sets) {
  std::mt19937_64 random{5};
  const std::vector<std::string> texts{"", std::string(1, '\0'), "a", std::string{"a\0b", 3}, "a\xff", "b"};
  auto any_cell = [&] { return cell{texts[random() % texts.size()], static_cast<std::int64_t>(random() % 7) - 3}; };
  std::map<cell, std::int64_t> model;
  for (auto i = 0; i < 300; ++i) {
    auto asked = batch_of(ann);
    std::vector<bytes> expected;
    for (auto count = 1 + random() % 3; count > 0; --count) {
      edit next{
        {}, random() % 40 == 0, random() % 4 == 0, random() % 2 == 0 ? std::optional{any_cell()} : std::nullopt};
      auto after = next.clears ? decltype(model){} : model;
      for (auto changes = random() % 8; changes > 0; --changes) {
        const auto& [key, value] =
          next.changes.emplace_back(any_cell(), random() % 100 < i % 100U ? std::nullopt : std::optional{i});
        value ? void(after[key] = *value) : void(after.erase(key));
      }
      model = next.fails ? model : after;
      std::vector<std::pair<cell, std::int64_t>> seen{next.from ? model.lower_bound(*next.from) : model.begin(),
                                                      model.end()};
      expected.push_back(next.fails ? bytes{"no"} : encode(seen));
      asked.requests.push_back({detail::pack(next)});
    }
    CAF_REQUIRE(std::ranges::equal(run(asked).responses, expected, {}, &actor_response::payload));
  }
  pass_time(1min);
  CAF_CHECK_EQUAL(rows.all.size(), 1 + model.size());
}

CAF_TEST(a handler that takes too long costs only its message) {
  host = new_host(-1ms);
  auto given = run(batch_of(ann, add{5})).responses.at(0);
  CAF_CHECK(given.code == status::rejected);
  CAF_CHECK(test::contains(std::string{given.payload.view()}, "move slow work into an effect"));
  host = new_host();
  CAF_CHECK_EQUAL(sum_of(ann), 0);
}

CAF_TEST(tasks and entries of any other sender are rejected) {
  auto is_rejected = [](const host_output& x) { return x.write_sets.empty() && !x.responses.at(0).second; };
  CAF_CHECK(is_rejected(give(task_arrived{1, hash_of(ann), bytes{"hello"}})));
  CAF_CHECK(is_rejected(give(bob, batch_of(ann, add{1}))));
  CAF_CHECK(is_rejected(give({"tally", ""}, batch_of({"tally", ""}, add{1}))));
  CAF_CHECK(is_rejected(give(ann, hint{{"tally", std::string(1, '\0')}, ann})));
  CAF_CHECK(is_rejected(give(ann, due_rows{})));
  CAF_CHECK(is_rejected(give(ann, due_rows{{name_of(row_kind::record, ann), "x"}})));
  CAF_CHECK(is_rejected(give(ann, resolve_request{"x"})));
  CAF_CHECK(apply(bytes{"hello"}).code == status::rejected);
  CAF_CHECK(rows.all.empty());
}

CAF_TEST_FIXTURE_SCOPE_END()
