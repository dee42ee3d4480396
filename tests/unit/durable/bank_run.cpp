#include "tests/unit/durable/bank_run.hpp"

#include <fstream>
#include <set>

#include "actors/caf/copy_messages.hpp"
#include "actors/common/entry_line.hpp"
#include "kommander/backup.hpp"
#include "kommander/export.hpp"
#include "tests/support/linearizability/checker.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/durable/bank_actors.hpp"
#include "tests/unit/durable/faulty_cluster.hpp"

namespace durable_test::bank {

namespace {

namespace lin = linearizability;

constexpr std::size_t accounts = 4;

/// Longer than any retry of a request with a key, but shorter than the large jumps of the clock.
constexpr auto key_retention = 35s;

/// One attempt of a request, as its sender sees it.
struct attempt {
  std::size_t account = 0;
  order content;             ///< A read has only the id.
  bool is_read = false;      ///< True if the message is `last_order`.
  bool has_key = false;      ///< True if other attempts may have the same order.
  std::uint64_t gateway = 0; ///< Node of the sender, and the number of its starts.
  millis sent = {};
  lin::moment invoked = 0, responded = lin::never;
  status code = status::pending;
  std::uint64_t response = 0;
};

/// What the senders and the handler of effects have seen. It outlives the cluster.
struct observations {
  std::vector<attempt> attempts;
  std::size_t open = 0;
  lin::moment moment = 0;
  std::map<std::uint64_t, std::set<std::string>> effect_ids; ///< By order.
  std::set<std::uint64_t> confirmed;
};

// -- checks -----------------------------------------------------------------------------------------------------------

void check_money(const std::vector<std::string>& names, std::vector<books> all) {
  std::int64_t sum = 0;
  std::multiset<std::uint64_t> begun, ended;
  for (std::size_t i = 0; i < accounts; ++i) {
    expect(all[i].faults.empty(), "at " + names[i] + ", " + all[i].faults);
    for (std::size_t j = 0; j < accounts; ++j)
      expect(all[i].sent[names[j]] == all[j].received[names[i]],
             names[j] + " has not received the messages that " + names[i] + " has sent");
    sum += all[i].balance;
    begun.insert(all[i].begun.begin(), all[i].begun.end());
    ended.insert(all[i].ended.begin(), all[i].ended.end());
  }
  expect(begun == ended, "a rejection, a timer or a message of a courier is lost, or has arrived twice");
  expect(sum == opening_balance * std::int64_t{accounts}, "the sum of the money is " + std::to_string(sum));
}

/// Checks the requests to one account against the orders that it has handled.
class request_checker {
public:
  request_checker(const observations& seen, std::size_t account, const books& own) : seen_{seen} {
    for (const auto& each : seen.attempts)
      if (each.account == account)
        attempts_.push_back(each);
    for (auto id : own.orders)
      expect(places_.emplace(id, places_.size()).second, "order " + std::to_string(id) + " has taken effect twice");
  }

  void check() {
    for (const auto& each : attempts_)
      if (!each.is_read)
        check_outcome(each);
    check_order();
    check_history();
  }

private:
  void check_outcome(const attempt& given) const {
    auto id = given.content.id;
    auto name = "order " + std::to_string(id);
    auto is_applied = places_.contains(id);
    if (given.code == status::success)
      expect(is_applied && place_of(given.response) + 1 == place_of(id), name + " is answered, and lost");
    else if (given.code == status::rejected || (!given.has_key && outcome(given.code) != proposal_outcome::unknown))
      expect(!is_applied, name + " has taken effect after the error " + std::string{to_string(given.code)});
    auto has_effect = is_applied && given.content.what == task::transfer;
    expect(seen_.confirmed.contains(id) || !has_effect, "the effect of " + name + " is lost");
    expect((seen_.effect_ids.contains(id) ? seen_.effect_ids.at(id).size() : 0) == (has_effect ? 1U : 0U),
           name + " has an effect that is not committed");
  }

  /// A request of a client comes after all its earlier ones that take effect, even after those with an unknown outcome.
  void check_order() const {
    std::map<std::uint64_t, std::size_t> reached;
    for (const auto& each : attempts_) {
      if (each.has_key || !(each.is_read ? each.code == status::success : places_.contains(each.content.id)))
        continue;
      auto before = each.is_read ? place_of(each.response) : place_of(each.content.id) - 1;
      expect(before >= reached[each.gateway],
             "request " + std::to_string(each.content.id) + " has overtaken an earlier one of its sender");
      reached[each.gateway] = each.is_read ? before : before + 1;
    }
  }

  /// The account is a register with the id of its last order. All attempts with one key are one operation.
  void check_history() const {
    lin::history history;
    std::map<std::uint64_t, lin::operation> orders;
    for (const auto& each : attempts_) {
      auto id = each.content.id;
      if (each.is_read && each.code == status::success)
        history.push_back(lin::read(0, each.response, each.invoked, each.responded));
      if (each.is_read || !places_.contains(id))
        continue;
      auto& known = orders.try_emplace(id, lin::write(0, id, each.invoked)).first->second;
      if (each.code == status::success)
        known = lin::swap(0, each.response, id, known.invoked, std::min(known.responded, each.responded));
    }
    for (const auto& each : orders)
      history.push_back(each.second);
    auto verdict = lin::check(history);
    expect(verdict.ok(), "the history is not linearizable: " + verdict.why);
  }

  [[nodiscard]] std::size_t place_of(std::uint64_t id) const {
    expect(places_.contains(id), "a response has shown order " + std::to_string(id) + ", which is lost");
    return places_.at(id);
  }

  const observations& seen_;
  std::vector<attempt> attempts_;
  std::map<std::uint64_t, std::size_t> places_{{0, 0}}; ///< Number of orders up to each one.
};

// -- the bank ---------------------------------------------------------------------------------------------------------

class bank_cluster : public observations, public faulty_cluster {
public:
  bank_cluster(testing::cluster_options options, millis timeout, bank_stats& run_stats)
    : faulty_cluster{release(timeout), options, run_stats} {
    for (std::size_t i = 0; i < accounts; ++i)
      names.push_back("account" + std::to_string(draw(250) * accounts + i));
    virtual_now = [this] { return now(); };
    is_clock_steady = [this] { return !has_jumped; };
    present = this;
  }

  /// Runs until no message, timer and effect remains, and returns the books.
  std::vector<books> close_books() {
    wait_until([this] { return open == 0; }, "each request ends");
    await_partitions();
    wait_until_idle();
    for (auto end = now() + 1min; counts().timers != 0; run_for(1s))
      expect(now() < end, "a timer does not fire");
    wait_until_idle();
    expect(problems().empty(), "a dead letter remains");
    std::vector<books> all;
    for (const auto& name : names) {
      auto found = call<account>(name, audit{});
      for (auto i = 0; i < 10 && !found; ++i) // the timeout is short
        found = call<account>(name, audit{});
      sum["timers fired"] += all.emplace_back(must(std::move(found))).expired;
    }
    return all;
  }

  std::vector<std::string> names;

private:
  static inline bank_cluster* present = nullptr;

  static testing::durable_release release(millis timeout) {
    present = nullptr; // a restored cluster runs handlers during its start
    virtual_now = [] { return 0ms; };
    is_clock_steady = [] { return false; };
    durable_options options{.key_retention = key_retention, .timeout = timeout};
    options.on_effect<statement>([](const statement& given, const effect_info& about) {
      if (present == nullptr)
        return;
      present->effect_ids[given.id].insert(about.id);
      if (about.failures < 3 && present->draw(5) == 0)
        throw std::runtime_error{"the printer is busy"};
      present->confirmed.insert(given.id);
    });
    return testing::release_of<account, courier>(std::move(options));
  }

  attempt next_attempt() {
    if (!attempts.empty() && draw(4) == 0)
      for (auto i = 0; i < 3; ++i)
        if (auto old = attempts[attempts.size() - 1 - draw(std::min<std::size_t>(attempts.size(), 20))];
            old.has_key && now() < old.sent + 5s)
          return ++sum["repetitions"], attempt{old.account, old.content, false, true, 0, old.sent};
    order content{attempts.size() + 1, static_cast<task>(draw(8) % 6), any_of(names),
                  static_cast<std::int64_t>(1 + draw(40)), 1ms * draw(draw(2) == 0 ? 300 : 4000)};
    auto is_read = draw(4) == 0;
    return {draw(accounts), content, is_read, !is_read && draw(4) == 0, 0, now()};
  }

  durable_id any_actor() override {
    return testing::id_of_actor<account>(any_of(names));
  }

  std::string suspended_type() override {
    return "account";
  }

  void send_request() override {
    auto through = any_client();
    auto& next = attempts.emplace_back(next_attempt());
    next.gateway = starts[through] * 100 + through;
    next.invoked = ++moment;
    ++open;
    auto ended = [seen = static_cast<observations*>(this), at = attempts.size() - 1](const failure_or<bytes>& found) {
      auto& own = seen->attempts[at];
      own.responded = ++seen->moment;
      own.code = code_of(found);
      own.response = found ? decode<std::uint64_t>(*found).value() : 0;
      --seen->open;
    };
    call_packed(testing::id_of_actor<account>(names[next.account]),
                next.is_read ? detail::pack(last_order{}) : detail::pack(next.content),
                {next.has_key ? std::optional{std::to_string(next.content.id)} : std::nullopt, through}, ended);
  }
};

// -- faults -----------------------------------------------------------------------------------------------------------

class faulty_bank : public bank_cluster {
public:
  faulty_bank(std::uint64_t seed, bank_stats& run_stats)
    : bank_cluster{options_of(seed), seed % 2 == 0 ? 800ms : 6s, run_stats} {
    jumps_far = draw(5) == 0;
  }

  void run(bool has_operator = false) {
    run_faults(7, has_operator);
    if (has_operator)
      finish_operating();
    check();
  }

private:
  /// Ends with a power failure after an erasure, when the logs can no longer make up for the stores.
  void finish_operating() {
    run_for(15s); // beyond the timeouts of earlier requests
    auto resume = [&](const std::string& name) {
      auto code = code_of(repair({{"account", name}, repair_kind::resume}));
      return code == status::success || code == status::not_found;
    };
    for (auto end = now() + 3min; !resume("") || !std::ranges::all_of(names, resume); run_for(1s))
      expect(now() < end, "an account cannot be resumed");
    auto erase = [&] {
      return await(ask<operation_result>(node(1), erase_deleted{.timeout = 4min, .drop_results = true}), 5min);
    };
    auto erased = erase();
    if (erased.reason.find("waiting message") != std::string::npos) { // still in its backoff after the suspension
      run_for(15s);
      erased = erase();
    }
    sum["erasures"] += erased.code == status::success ? 1 : 0;
    cut_all_power();
    leader_of(system_partition);
    has_repair_rows_ = true;
  }

  void check() {
    auto all = close_books();
    check_money(names, all);
    for (std::size_t i = 0; i < accounts; ++i)
      request_checker{*this, i, all[i]}.check();
    auto states = "a" + std::to_string(counts().actors);
    if (has_repair_rows_) // they stay for a week
      states += " u" + std::to_string(rows()[row_kind::repair]);
    auto rest = rows_after_retention(states);
    expect(rest == states, "the rows " + rest + " remain, and not only the states " + states);
    check_replicas();
    for (const auto& each : attempts)
      ++sum[each.code == status::success                      ? "responses"
            : each.code == status::rejected                   ? "rejections"
            : each.code == status::suspended                  ? "suspended requests"
            : outcome(each.code) == proposal_outcome::unknown ? "unknown outcomes"
                                                              : "other errors"];
    count_changes();
  }

  bool has_repair_rows_ = false;
};

// -- a backup ---------------------------------------------------------------------------------------------------------

class copied_bank : public bank_cluster {
public:
  copied_bank(std::uint64_t seed, bank_stats& run_stats) : bank_cluster{backup_options_of(seed), 6s, run_stats} {}

  /// Archives as `kommanderctl backup follow` does, through splits and merges. Returns some times worth restoring.
  std::vector<std::uint64_t> archive(const std::string& directory) {
    network->set_faults({0, 0.1, 0.1, 0ms, 30ms});
    load(10, 30ms);
    backup_writer writer{directory, must(call(1, get_status{})).machine_name};
    copy_state_of(system_partition, directory);
    must(writer.add_state(system_partition));
    for (auto id : writer.open_partitions()) {
      copy_state_of(id, directory);
      must(writer.add_state(id));
    }
    auto first = extend(writer);
    auto holder = system->spawn([]() -> caf::behavior { return {[](const end_copy&) {}}; });
    for (auto round = 0; round < 3; ++round) {
      for (auto number : up()) // a merged partition waits for its readers
        for (const auto& each : owners())
          caf::anon_send(caf::actor_cast<copy_source>(node(number)),
                         retain_for_client{each.id, {}, holder, {"archive"}});
      advance_clock(any_of(up()), 1ms * draw(300));
      change_cluster();
      for (auto i = 0; i < 12; ++i) {
        load(1, 60ms);
        advance_clock(any_of(up()), 1ms * draw(50));
      }
      await_partitions();
      extend(writer);
      writer = must(backup_writer::reopen(directory));
    }
    auto last = extend(writer);
    caf::anon_send_exit(holder, caf::exit_reason::user_shutdown);
    count_changes();
    std::vector times{first + draw(last - first)};
    for (auto i = 0; i < 3 && !step_times_.empty(); ++i)
      times.push_back(std::clamp(any_of(step_times_) - draw(2), first, last));
    return times;
  }

private:
  /// Returns the new end of the archive.
  std::uint64_t extend(backup_writer& writer) {
    std::uint64_t time = 0;
    for (auto number : up())
      time = std::max(time, must(call(number, get_clock{})).now().milliseconds());
    load(3, 60ms);
    run_for(2s); // all clocks pass that time
    append_log(writer, system_partition, time);
    for (auto id : writer.open_partitions())
      append_log(writer, id, writer.map().was_removed(id) ? UINT64_MAX : time);
    must(writer.seal(time));
    return time;
  }

  void append_log(backup_writer& writer, partition_id id, std::uint64_t until) {
    for (auto number : up()) {
      auto source = caf::actor_cast<copy_source>(node(number));
      auto part = await(ask<log_part>(source, copy_log{id, 2, writer.next_index(id), std::size_t{4} << 20, false}));
      for (const auto& each : part.entries) {
        if (each.time.milliseconds() > until)
          break;
        if (each.kind == entry_kind::control)
          step_times_.push_back(each.time.milliseconds());
        auto line = to_line(each);
        must(writer.append(id, std::string_view{line}.substr(0, line.size() - 1)));
      }
    }
  }

  std::vector<std::uint64_t> step_times_; ///< Of the archived steps of splits, merges and moves.
};

/// Adds up the money in an export: balances, holds, and messages that no handler has applied.
class money_counter final : public export_sink {
public:
  failure_or<done> begin(const std::vector<export_table>& tables) override {
    tables_ = tables;
    return done{};
  }

  failure_or<done> add_row(std::size_t position, std::span<const export_value> values) override {
    const auto& [name, columns] = tables_.at(position);
    auto at = [&, &all = columns](const char* column) {
      return values[static_cast<std::size_t>(std::ranges::find(all, column, &export_column::name) - all.begin())];
    };
    if (name == "account") {
      cents += number_in(at("own"), "balance") - opening_balance; // an account without a state has that much too
    } else if (name == "account_holds") {
      cents += std::get<std::int64_t>(at("value"));
    } else if (name == "kommander_messages") {
      cents += number_in(at("content"), "cents");
      ++messages;
      bounces += at("outcome") == export_value{std::string{"rejected"}} ? 1 : 0;
    }
    return done{};
  }

  std::int64_t cents = 0;
  std::uint64_t messages = 0;
  std::uint64_t bounces = 0;

private:
  static std::int64_t number_in(const export_value& object, const std::string& field) {
    const auto& text = std::get<export_json>(object).text;
    return std::stoll(text.substr(text.find(':', text.find('"' + field + '"')) + 1));
  }

  std::vector<export_table> tables_;
};

void check_export(const backup_source& source, bank_stats& sum) {
  test::temporary_directory scratch{true};
  money_counter found;
  must(export_actors({source, scratch.path()}, found));
  expect(found.cents == 0, "the money in the export is off by " + std::to_string(found.cents));
  sum["exported messages"] += found.messages;
  sum["exported bounces"] += found.bounces;
}

/// Restores one to four nodes, and lets them finish the open work.
void check_restored(const backup_source& source, const std::vector<std::string>& names, std::uint64_t seed,
                    bank_stats& sum) {
  auto members = restored_members(1 + seed % 4);
  std::vector<wal_factory> logs;
  for (const auto& member : members) {
    auto report = must(restore_offline(logs.emplace_back(memory_wal()), {source, member.id, members}));
    if (&member != &members.front())
      continue;
    sum["earlier cuts"] += source.until != 0 && report.milliseconds < source.until ? 1 : 0;
    for (const auto& each : report.map.operations)
      sum["cuts in phase " + std::string{to_string(each.phase)}] += is_over(each.phase) ? 0 : 1;
  }
  auto log_of = [&](std::size_t number) { return logs.at(number - 1); };
  bank_cluster restored{{.nodes = members.size(), .seed = ~seed, .log = log_of}, 6s, sum};
  restored.has_jumped = true;
  restored.names = names;
  restored.await_partitions();
  auto early = code_of(restored.call<account>(names.front(), credit{}));
  expect(early == status::suspended, "a request to the paused cluster gives " + std::string{to_string(early)});
  must(restored.repair({.actor = {}, .kind = repair_kind::resume_cluster}));
  auto all = restored.close_books();
  check_money(names, all);
  restored.check_replicas();
  for (const auto& each : all)
    sum["orders in backups"] += each.orders.size();
}

} // namespace

} // namespace durable_test::bank

namespace durable_test {

void run_bank(std::uint64_t seed, bank_stats& sum) {
  bank::faulty_bank{seed, sum}.run();
}

void run_bank_with_operator(std::uint64_t seed, bank_stats& sum) {
  bank::faulty_bank{seed, sum}.run(true);
}

void run_bank_backup(std::uint64_t seed, bank_stats& sum) {
  test::temporary_directory directory{true};
  std::vector<std::string> names;
  {
    bank::copied_bank old{seed, sum};
    old.back_up(directory.path());
    names = old.names;
  }
  bank::check_restored({directory.path()}, names, seed, sum);
  bank::check_export({directory.path()}, sum);
}

void run_bank_archive(std::uint64_t seed, bank_stats& sum) {
  test::temporary_directory directory{true};
  std::vector<std::string> names;
  std::vector<std::uint64_t> times;
  {
    bank::copied_bank old{seed, sum};
    times = old.archive(directory.path());
    names = old.names;
  }
  for (auto time : times) {
    bank::check_restored({directory.path(), time}, names, seed + time % 1000, sum);
    bank::check_export({directory.path(), time}, sum);
  }
}

} // namespace durable_test
