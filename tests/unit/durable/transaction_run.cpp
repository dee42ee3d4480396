// Transactions run beside faults. Each appends its id to the ledgers that it changes, so their states give the history.
#include <sstream>

#include "kommander/export.hpp"
#include "tests/support/serializability.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/durable/faulty_cluster.hpp"

namespace durable_test::ledgers {

namespace ser = serializability;

constexpr std::int64_t opening_cents = 100;

/// Changes one ledger, and causes a row, a message, a timer and an effect.
struct posting {
  std::uint64_t id = 0;
  std::int64_t cents = 0;
  bool may_overdraw = false;
  std::string witness = {};   ///< Gets the message.
  std::uint64_t sequence = 0; ///< Counts all messages from the sender to this ledger.
};
KOMMANDER_FIELDS(posting, id, cents, may_overdraw, witness, sequence)

struct witnessed {
  std::uint64_t sequence = 0;
};
KOMMANDER_FIELDS(witnessed, sequence)

struct ring {};
KOMMANDER_FIELDS(ring)

struct receipt_mail {
  std::uint64_t id = 0;
};
KOMMANDER_FIELDS(receipt_mail, id)

/// A condition that always holds.
struct observe {
  std::uint64_t id = 0;
};
KOMMANDER_FIELDS(observe, id)

enum class trigger : std::uint8_t { request, message, timer, outcome };
KOMMANDER_ENUM(trigger, request, message, timer, outcome)

struct transfer {
  posting own;
  std::map<std::string, posting> others = {};
  std::vector<std::string> conditions = {};
};
KOMMANDER_FIELDS(transfer, own, others, conditions)

/// Makes a transfer begin in another kind of handler.
struct arrange {
  trigger by = {};
  std::string peer;
  transfer content;
};
KOMMANDER_FIELDS(arrange, by, peer, content)

struct get_position {};
KOMMANDER_FIELDS(get_position)

struct position {
  std::uint64_t version = 0;
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(position, version, cents)

struct bounce_back {
  transfer content;
};
KOMMANDER_FIELDS(bounce_back, content)

struct get_journal {};
KOMMANDER_FIELDS(get_journal)

struct journal {
  std::vector<std::uint64_t> writers = {};
  std::map<std::string, std::uint64_t> sent = {}, received = {};
  std::uint64_t rings = 0;
  std::uint64_t rows = 0;
  std::vector<std::uint64_t> bounced = {};
  std::string faults = {};
};
KOMMANDER_FIELDS(journal, writers, sent, received, rings, rows, bounced, faults)

/// The versions that the runs of each condition have seen, by transaction and ledger.
std::map<std::pair<std::uint64_t, std::string>, std::set<std::size_t>> observed;
std::set<std::pair<std::uint64_t, std::string>> mailed;

struct ledger {
  std::int64_t cents = opening_cents;
  journal own;
  table<std::uint64_t, std::int64_t> postings;

  void on(const transfer& order, context& here) {
    for (auto [name, each] : order.others) {
      each.sequence = ++own.sent[name];
      here.transact<ledger>(name, each);
    }
    for (const auto& name : order.conditions)
      here.transact<ledger>(name, observe{order.own.id});
    post(order.own, here);
  }

  void on(const posting& order, context& here) {
    check_order(order.sequence, here);
    post(order, here);
  }

  void on(const observe& order, const context& here) const {
    observed[{order.id, here.name()}].insert(own.writers.size());
  }

  void on(const witnessed& note, context& here) {
    check_order(note.sequence, here);
  }

  void on(const ring&) {
    ++own.rings;
  }

  void on(const arrange& order, context& here) {
    if (order.by == trigger::message)
      here.send<ledger>(order.peer, order.content);
    else if (order.by == trigger::timer)
      here.send_after("transfer " + std::to_string(order.content.own.id), 20ms, order.content);
    else
      here.ask<ledger>(order.peer, bounce_back{order.content});
  }

  void on(const bounce_back&) const {}

  void on(const outcome_of<bounce_back>& result, context& here) {
    result.ignore();
    on(result.message.content, here);
  }

  void on(const outcome_of<transfer>& result) {
    if (result.is_bug() || !result.is_rejected())
      own.faults += result.reason();
    own.bounced.push_back(result.message.own.id);
  }

  position on(const get_position&) const {
    return {own.writers.size(), cents};
  }

  journal on(const get_journal&) const {
    auto all = own;
    all.rows = postings.list(SIZE_MAX).size();
    return all;
  }

  void post(const posting& order, context& here) {
    if (cents + order.cents < 0 && order.cents < 0 && !order.may_overdraw)
      throw rejection{"overdrawn " + here.name() + " " + std::to_string(own.writers.size())};
    cents += order.cents;
    own.writers.push_back(order.id);
    postings.put(order.id, order.cents);
    if (order.witness.empty())
      return;
    here.send<ledger>(order.witness, witnessed{++own.sent[order.witness]});
    here.send_after("ring " + std::to_string(order.id), 50ms, ring{});
    here.emit(receipt_mail{order.id});
  }

  void check_order(std::uint64_t sequence, const context& here) {
    if (sequence != ++own.received[here.sender().value().name])
      own.faults += "a message of " + here.sender()->name + " is out of order; ";
  }
};
KOMMANDER_FIELDS(ledger, cents, own, postings)
KOMMANDER_DURABLE(ledger, transfer, posting, observe, witnessed, ring, arrange, bounce_back, get_position, get_journal)
KOMMANDER_INDEX(ledger, by_cents, cents)

namespace {

/// One transfer, with all its attempts under the same idempotency key.
struct sent_transfer {
  std::string coordinator;
  transfer content;
  trigger by = trigger::request;
  std::string receiver = {}; ///< Of the request.
  bool has_key = false;
  std::chrono::milliseconds sent_at = {};
  ser::transaction times = {};
  bool has_succeeded = false;
  bool may_have_applied = false;

  [[nodiscard]] std::map<std::string, posting> postings() const {
    auto all = content.others;
    all.emplace(coordinator, content.own);
    return all;
  }
};

/// It outlives the cluster, whose end completes the open requests.
struct client_records {
  std::vector<std::string> names;
  std::map<std::uint64_t, sent_transfer> transfers;
  std::map<std::uint64_t, ser::transaction> reads; ///< Including rejections.
  std::uint64_t last_id = 0;
  std::uint64_t moment = 0;
  std::size_t open = 0;
  std::string errors;
  std::function<void(const std::string&)> read_at_once; ///< Unset while the cluster ends.
};

class busy_ledgers : public client_records, public faulty_cluster {
public:
  busy_ledgers(const testing::cluster_options& options, millis timeout, bank_stats& run_stats)
    : faulty_cluster{release(timeout), options, run_stats} {
    for (auto count = 4 + draw(5); names.size() < count;)
      names.push_back("ledger" + std::to_string(draw(1000) * 10 + names.size()));
    read_at_once = [this](const std::string& name) { start_read(name); };
  }

  ~busy_ledgers() override {
    read_at_once = {};
  }

  void run(bool has_operator) {
    await_leaders();
    network->set_faults({0, 0.1, 0.3, 0ms, 40ms}); // without losses, contended transactions take many attempts
    load(40, 30ms);
    run_for(2s);
    run_faults(5, has_operator);
    if (has_operator)
      resume_all();
    auto all = settle();
    check_atomicity(all);
    check_outcomes(all);
    check_history(all);
    expect(errors.empty(), errors);
    check_rest();
    count_changes();
  }

  /// Runs until all work has ended, and returns the journals.
  std::map<std::string, journal> settle() {
    wait_until([this] { return open == 0; }, "each request ends");
    await_partitions();
    run_for(10s); // no request with an unknown outcome can take effect any longer
    for (auto end = now() + 5min; !finish_work(); run_for(1s))
      expect(now() < end, "a timer or a problem remains");
    std::map<std::string, journal> all;
    for (const auto& [name, result] : must(basic_durable_cluster::run(client().read_all<ledger>(names, get_journal{}))))
      all[name] = must(result);
    return all;
  }

  void check_atomicity(std::map<std::string, journal>& all) {
    std::map<std::string, std::uint64_t> rings;
    for (const auto& [id, each] : transfers) {
      auto is_committed = has_written(all[each.coordinator], id);
      sum["committed transactions"] += is_committed ? 1 : 0;
      for (const auto& [name, part] : each.postings()) {
        expect(has_written(all[name], id) == is_committed, "transaction " + std::to_string(id) + " is not atomic");
        rings[name] += is_committed && !part.witness.empty() ? 1 : 0;
      }
    }
    for (auto& [name, own] : all) {
      expect(own.faults.empty(), "at " + name + ", " + own.faults);
      expect(own.rows == own.writers.size() && own.rings == rings[name], name + " has the wrong rows or timers");
      for (auto& [peer, other] : all)
        expect(own.sent[peer] == other.received[name], peer + " has not received the messages of " + name);
    }
  }

  void check_rest() {
    for (auto end = now() + 1min; rows().contains(row_kind::intent) || rows().contains(row_kind::decision); run_for(1s))
      expect(now() < end, "an intent or a decision remains: " + rows_text());
    std::int64_t total = 0;
    for (const auto& each : must(basic_durable_cluster::run(client().read_snapshot<ledger>(names, get_position{}))))
      total += must(each.result).cents;
    expect(total == opening_total(), "the total is " + std::to_string(total));
    expect(await(ask<index_check>(client().inspector(), check_indexes{})).mismatches.empty(), "an index is wrong");
    check_replicas();
  }

private:
  static testing::durable_release release(millis timeout) {
    observed.clear();
    mailed.clear();
    durable_options options{.timeout = timeout};
    options.on_effect<receipt_mail>(
      [](const receipt_mail& mail, const effect_info& about) { mailed.emplace(mail.id, about.actor.name); });
    return testing::release_of<ledger>(std::move(options));
  }

  /// An outcome that was rejected in a cycle of messages needs an operator. Returns true once nothing remains.
  bool finish_work() {
    wait_until_idle(5min);
    auto open_problems = problems();
    for (const auto& each : open_problems) {
      if (each.kind != problem_kind::dead_letter)
        continue;
      expect(each.reason.find("in turn waits") != std::string::npos, "a dead letter remains: " + each.reason);
      std::ignore = retry(each);
    }
    auto pending = counts();
    return open_problems.empty() && pending.timers + pending.outbox + pending.effects == 0;
  }

  static bool has_written(const journal& own, std::uint64_t id) {
    return std::ranges::count(own.writers, id) > 0;
  }

  [[nodiscard]] std::int64_t opening_total() const {
    return opening_cents * static_cast<std::int64_t>(names.size());
  }

  durable_id any_actor() override {
    return {"ledger", any_of(names)};
  }

  std::string suspended_type() override {
    return "ledger";
  }

  void send_request() override {
    auto choice = draw(12);
    if (choice == 0)
      start_snapshot_read();
    else if (choice < 4)
      start_read(any_of(names));
    else if (choice == 4 && !transfers.empty() && may_repeat(transfers.rbegin()->second))
      send(transfers.rbegin()->second);
    else if (choice == 5)
      send_skewed_pair();
    else
      send(add_transfer());
  }

  /// Each transaction reads the ledger that the other changes, so one of them must see that change.
  void send_skewed_pair() {
    auto first = draw(names.size());
    auto name_at = [&](std::size_t offset) { return names[(first + offset) % names.size()]; };
    for (std::size_t side = 0; side < 2; ++side) {
      auto id = ++last_id;
      transfer content{{id}, {{name_at(2 + side), posting{id}}}, {name_at(3 - side)}};
      sent_transfer next{name_at(side), content, trigger::request, name_at(side)};
      next.times.invoked = ++moment;
      send(transfers.emplace(id, std::move(next)).first->second);
    }
  }

  bool may_repeat(const sent_transfer& earlier) {
    return earlier.has_key && now() < earlier.sent_at + 5s;
  }

  sent_transfer& add_transfer() {
    auto id = ++last_id;
    auto by = draw(3) == 0 ? static_cast<trigger>(draw(4)) : trigger::request;
    // A rejected timer or outcome would remain as a problem.
    auto may_overdraw = by == trigger::timer || by == trigger::outcome;
    auto any_posting = [&](std::int64_t cents) {
      return posting{id, cents, may_overdraw, draw(4) == 0 ? any_of(names) : std::string{}};
    };
    sent_transfer next{any_of(names), {any_posting(0)}, by};
    std::set<std::string> peers;
    for (auto count = 1 + draw(4); count > 0; --count)
      peers.insert(any_of(names));
    peers.erase(next.coordinator);
    for (const auto& name : peers) {
      if (draw(5) < 2) {
        next.content.conditions.push_back(name);
      } else {
        auto cents = static_cast<std::int64_t>(draw(160)) - 80;
        next.content.others.emplace(name, any_posting(cents));
        next.content.own.cents -= cents;
      }
    }
    next.receiver = by == trigger::message ? any_of(names) : next.coordinator;
    next.has_key = draw(3) == 0;
    next.sent_at = now();
    next.times.invoked = ++moment;
    return transfers.emplace(id, std::move(next)).first->second;
  }

  void send(sent_transfer& next) {
    auto peer = next.by == trigger::message ? next.coordinator : any_of(names);
    auto message =
      next.by == trigger::request ? detail::pack(next.content) : detail::pack(arrange{next.by, peer, next.content});
    auto key = next.has_key ? std::optional{std::to_string(next.content.own.id)} : std::nullopt;
    ++open;
    call_packed({"ledger", next.receiver}, std::move(message), {key, any_client()},
                [records = static_cast<client_records*>(this), &stats = sum, &next](const failure_or<bytes>& response) {
                  on_response(*records, stats, next, response);
                });
  }

  static void on_response(client_records& records, bank_stats& stats, sent_transfer& sent,
                          const failure_or<bytes>& response) {
    --records.open;
    auto responded = ++records.moment;
    sent.has_succeeded = sent.has_succeeded || response;
    sent.may_have_applied = sent.may_have_applied || outcome(code_of(response)) != proposal_outcome::not_applied;
    if (response && sent.by == trigger::request)
      sent.times.responded = std::min(sent.times.responded, responded);
    if (response && !sent.content.others.empty() && records.read_at_once) // it races with the decision
      records.read_at_once(sent.content.others.begin()->first);
    if (code_of(response) == status::rejected) {
      std::string word;
      ser::observation seen;
      std::istringstream{response.error().message} >> word >> seen.object >> seen.oldest;
      seen.newest = seen.oldest;
      if (word != "overdrawn")
        records.errors += "an unexpected rejection: " + response.error().message;
      records.reads[++records.last_id] = {sent.times.invoked, responded, {seen}};
      ++stats["rejected transactions"];
    } else if (!response) {
      ++stats[outcome(response.error().code) == proposal_outcome::unknown ? "unknown outcomes" : "other errors"];
    }
  }

  void start_read(const std::string& name) {
    ++open;
    auto on_result = [records = static_cast<client_records*>(this), name,
                      invoked = ++moment](const failure_or<bytes>& found) {
      --records->open;
      if (!found)
        return;
      auto version = detail::decode_trimmed<position>(*found).value().version;
      records->reads[++records->last_id] = {invoked, ++records->moment, {{name, version, version}}};
    };
    call_packed({"ledger", name}, detail::pack(get_position{}), {.node = any_client()}, on_result);
  }

  void start_snapshot_read() {
    auto order = names;
    std::swap(order.front(), order[draw(order.size())]);
    ++open;
    auto on_results = [records = static_cast<client_records*>(this), &stats = sum, invoked = ++moment,
                       missing =
                         opening_total()](const failure_or<std::vector<actor_result<position>>>& found) mutable {
      --records->open;
      if (!found)
        return;
      auto& read = records->reads[++records->last_id] = {invoked, ++records->moment};
      for (const auto& [name, result] : *found) {
        read.reads.push_back({name, result->version, result->version});
        missing -= result->cents;
      }
      if (missing != 0)
        records->errors += "a snapshot read has the wrong total; ";
      ++stats["snapshot reads"];
    };
    client(any_client()).read_snapshot<ledger>(order, get_position{}).then(on_results);
  }

  void resume_all() {
    run_for(15s); // beyond the timeouts of earlier repairs
    auto resume = [&](const std::string& name) {
      auto code = code_of(repair({{"ledger", name}, repair_kind::resume}));
      return code == status::success || code == status::not_found;
    };
    for (auto end = now() + 3min; !resume("") || !std::ranges::all_of(names, resume); run_for(1s))
      expect(now() < end, "a ledger cannot be resumed");
  }

  void check_outcomes(std::map<std::string, journal>& all) {
    for (const auto& [id, each] : transfers) {
      auto name = "transaction " + std::to_string(id);
      auto is_committed = has_written(all[each.coordinator], id);
      auto results = std::ranges::count(all[each.receiver].bounced, id) + (is_committed ? 1 : 0);
      expect(results >= (each.has_succeeded ? 1 : 0), name + " is acknowledged, and lost");
      expect(results <= (each.may_have_applied ? 1 : 0), name + " has taken effect after an error, or twice");
      for (const auto& [actor, part] : each.postings())
        expect(mailed.contains({id, actor}) == (is_committed && !part.witness.empty()),
               name + " has lost an effect, or has one without a commit");
    }
  }

  void check_history(std::map<std::string, journal>& all) {
    ser::history history{.transactions = reads, .writers = {}};
    for (const auto& [name, own] : all)
      history.writers[name] = own.writers;
    for (const auto& [id, each] : transfers) {
      if (!has_written(all[each.coordinator], id))
        continue;
      auto& added = history.transactions[id] = each.times;
      for (const auto& name : each.content.conditions) {
        const auto& versions = observed[{id, name}];
        expect(!versions.empty(), "transaction " + std::to_string(id) + " has committed without its condition");
        added.reads.push_back({name, *versions.begin(), *versions.rbegin()});
      }
    }
    auto violation = ser::dependency_graph::check(history);
    expect(violation.empty(), "the history is not strictly serializable: " + violation);
  }
};

/// Adds up by how much the exported ledgers differ from their opening balances.
class balance_counter final : public export_sink {
public:
  failure_or<done> begin(const std::vector<export_table>& tables) override {
    tables_ = tables;
    return done{};
  }

  failure_or<done> add_row(std::size_t table, std::span<const export_value> values) override {
    const auto& [name, columns] = tables_.at(table);
    for (std::size_t i = 0; i < columns.size(); ++i) {
      if (name == "ledger" && columns[i].name == "cents")
        balances += std::get<std::int64_t>(values[i]) - opening_cents;
      if (name == "ledger_postings" && columns[i].name == "value")
        postings += std::get<std::int64_t>(values[i]);
    }
    return done{};
  }

  std::int64_t balances = 0;
  std::int64_t postings = 0;

private:
  std::vector<export_table> tables_;
};

} // namespace

} // namespace durable_test::ledgers

void durable_test::run_transactions(std::uint64_t seed, bank_stats& sum) {
  auto options = faulty_cluster::options_of(seed);
  if (seed % 4 >= 2) // only prepares to different partitions can arrive far apart
    options.partitions = 5;
  ledgers::busy_ledgers{options, seed % 2 == 0 ? 800ms : 6s, sum}.run(seed % 4 == 1);
}

void durable_test::run_transaction_backup(std::uint64_t seed, bank_stats& sum) {
  test::temporary_directory directory{true};
  test::temporary_directory scratch{true};
  ledgers::client_records records;
  {
    ledgers::busy_ledgers old{faulty_cluster::backup_options_of(seed), 6s, sum};
    old.back_up(directory.path());
    records = old;
  }
  ledgers::balance_counter exported;
  must(export_actors({{directory.path()}, scratch.path()}, exported));
  expect(exported.balances == 0 && exported.postings == 0, "the export has a part of a transaction");
  ledgers::busy_ledgers restored{restored_options({directory.path()}, 1 + seed % 3, seed), 6s, sum};
  restored.names = records.names;
  restored.transfers = records.transfers;
  restored.await_leaders();
  sum["intents in backups"] += restored.rows()[row_kind::intent];
  restored.await_partitions();
  restored.check_rest(); // it is still paused
  must(restored.repair({.actor = {}, .kind = repair_kind::resume_cluster}));
  auto all = restored.settle();
  restored.check_atomicity(all);
}
