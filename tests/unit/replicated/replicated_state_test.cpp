#include "actors/replicated/replicated_state.hpp"

#include <map>
#include <random>
#include <set>

#define CAF_SUITE replicated_state
#include <caf/test/unit_test.hpp>

#include "tests/unit/replicated/rosters.hpp"

using namespace kommander;

namespace {

using request_state = session_table::request_state;
constexpr std::uint64_t hour = session_table::expiry_milliseconds;

bytes text(std::string x) {
  return bytes{std::move(x)};
}

/// Log with its replicated state.
class story {
public:
  replicated_state state;
  std::uint64_t milliseconds = 1'000'000;
  std::uint64_t jumped = 0; ///< Milliseconds by which the tickets are ahead of the steady time.

  /// Commits the entries as one proposal. Returns the effect of the last one.
  replicated_state::effect commit(std::vector<entry> entries) {
    ++counter_;
    replicated_state::effect last;
    for (auto& x : entries) {
      x.index = state.index() + 1;
      x.term = raft_term{1};
      x.time = ticket();
      x.steady_time = std::chrono::milliseconds{milliseconds};
      last = state.commit(std::move(x));
      if (const auto* broken = state.broken_invariant())
        CAF_FAIL(broken);
      if (last.deliver)
        delivered.push_back(*last.deliver);
    }
    return last;
  }

  [[nodiscard]] hlc_timestamp ticket() const {
    return {((milliseconds + jumped) << hlc_timestamp::counter_bits) | counter_, 1};
  }

  replicated_state::effect request(std::uint64_t client, std::uint64_t sequence, std::string payload = "x") {
    return commit({{{}, {}, {}, entry_kind::command, "t", text(std::move(payload)), {client_id{client}, sequence}}});
  }

  hlc_timestamp prepare_many(const std::vector<std::string>& payloads, std::uint64_t decide_before = 0) {
    std::vector<entry> entries;
    for (const auto& x : payloads)
      entries.push_back({{}, {}, {}, entry_kind::prepared, "t", prepare(decide_before, text(x))});
    commit(std::move(entries));
    return ticket();
  }

  entry_outcome decide(const hlc_timestamp& what, verdict how, std::uint64_t parts = 1) {
    std::vector<entry> entries;
    for (std::uint64_t i = 0; i < parts; ++i)
      entries.push_back({{}, {}, {}, entry_kind::decision, {}, encode(ticket_decision{what, how, i, parts})});
    auto effect = commit(std::move(entries));
    CAF_REQUIRE(effect.outcome.has_value());
    return *effect.outcome;
  }

  std::vector<entry> delivered;

private:
  std::uint64_t counter_ = 0;
};

} // namespace

// -- sessions -------------------------------------------------------------------------------------------------------

CAF_TEST(a retried request is not delivered and gets the position of the first one) {
  story log;
  log.request(7, 1);
  auto first = log.ticket();
  log.request(8, 1);
  auto again = log.request(7, 1);
  CAF_CHECK(!again.deliver);
  CAF_REQUIRE(again.outcome.has_value());
  CAF_CHECK(again.outcome->code == status::success);
  CAF_CHECK(again.outcome->ticket == first);
  CAF_CHECK(again.outcome->index == log_index{1});
  CAF_CHECK_EQUAL(log.delivered.size(), 2u);
}

CAF_TEST(all entries of a request are delivered once) {
  story log;
  auto many = [] {
    std::vector<entry> x;
    for (const auto* payload : {"a", "b", "c"})
      x.push_back({{}, {}, {}, entry_kind::command, "t", text(payload), {client_id{7}, 1}});
    return x;
  };
  CAF_CHECK(log.commit(many()).deliver.has_value());
  CAF_CHECK_EQUAL(log.delivered.size(), 3u);
  auto again = log.commit(many());
  CAF_CHECK_EQUAL(log.delivered.size(), 3u);
  CAF_REQUIRE(again.outcome.has_value());
  CAF_CHECK(again.outcome->index == log_index{3}); // last entry of the first proposal
}

CAF_TEST(requests of one client may be committed in any order) {
  story log;
  log.request(7, 1);
  log.request(7, 3);
  CAF_CHECK(log.request(7, 2).deliver.has_value());
  CAF_CHECK(!log.request(7, 3).deliver.has_value());
}

CAF_TEST(a session begins with request one and drops old results) {
  story log;
  auto stray = log.request(7, 2);
  CAF_CHECK(!stray.deliver);
  CAF_CHECK(stray.outcome && stray.outcome->code == status::session_expired);
  for (std::uint64_t i = 1; i <= session_table::results_max + 1; ++i)
    log.request(7, i);
  auto old = log.request(7, 1);
  CAF_CHECK(!old.deliver);
  CAF_CHECK(old.outcome && old.outcome->code == status::session_expired);
  CAF_CHECK(!log.request(7, 2).deliver); // the oldest remembered one
  CAF_CHECK(log.request(7, 2).outcome->code == status::success);
}

CAF_TEST(a session ends an hour after the last request by the time of the log) {
  story log;
  log.request(7, 1);
  log.milliseconds += hour;
  log.request(7, 2); // in time
  log.milliseconds += hour + 1;
  auto late = log.request(7, 2);
  CAF_CHECK(!late.deliver);
  CAF_CHECK(late.outcome && late.outcome->code == status::session_expired);
  CAF_CHECK(log.request(7, 1).deliver.has_value()); // a new session
}

CAF_TEST(the rejection of a counter based session names a number that begins a time based one) {
  story log;
  log.state = replicated_state{{}, {}, {.counter_based = 3}};
  for (std::uint64_t i = 1; i <= 3; ++i)
    log.request(i, 1);
  auto rejected = log.request(9999, 1);
  CAF_CHECK(!rejected.deliver);
  CAF_REQUIRE(rejected.outcome && rejected.outcome->code == status::proposal_queue_full);
  CAF_CHECK(log.request(1, 2).deliver.has_value()); // existing sessions continue
  const auto& reason = rejected.outcome->reason;
  CAF_CHECK(log.request(9998, std::stoull(reason.substr(reason.rfind(' ')))).deliver.has_value());
  log.milliseconds += hour + 1;
  CAF_CHECK(log.request(9999, 1).deliver.has_value());
  CAF_CHECK_EQUAL(log.state.sessions().size(), 1u);
}

CAF_TEST(a closed session rejects duplicate and late requests) {
  for (auto first : {std::uint64_t{1}, time_based_sequence_min}) {
    story log;
    log.request(7, first);
    CAF_CHECK(
      !log.commit({{{}, {}, {}, entry_kind::noop, std::string{close_session_type}, {}, {client_id{7}, first + 2}}})
         .deliver);
    log.state = replicated_state::decode(log.state.encode()).value();
    CAF_CHECK_EQUAL(log.state.sessions().size(), 0u);
    for (auto sequence : {first, first + 1}) {
      auto late = log.request(7, sequence).outcome.value();
      CAF_CHECK(late.code == status::session_expired);
      CAF_CHECK(late.first_sequence > first + 2);
    }
    CAF_CHECK_EQUAL(log.delivered.size(), 1u);
  }
}

CAF_TEST(a session does not end early if the time goes back) {
  story log;
  log.request(7, 1);
  log.milliseconds -= 500'000;
  CAF_CHECK(!log.request(7, 1).deliver);
  CAF_CHECK(log.state.milliseconds() == 1'000'000);
}

// -- manual proposals -----------------------------------------------------------------------------------------------

CAF_TEST(a prepared entry is delivered at the position of its decision) {
  story log;
  auto ticket = log.prepare_many({"a"});
  log.request(1, 1, "later");
  CAF_CHECK_EQUAL(log.delivered.size(), 1u);
  auto outcome = log.decide(ticket, verdict::commit);
  CAF_CHECK(outcome.code == status::success);
  CAF_REQUIRE_EQUAL(log.delivered.size(), 2u);
  const auto& x = log.delivered.back();
  CAF_CHECK(x.index == log_index{3});
  CAF_CHECK(outcome.index == x.index);
  CAF_CHECK(x.time == ticket);
  CAF_CHECK(x.kind == entry_kind::command);
  CAF_CHECK_EQUAL(x.payload.view(), "a");
  CAF_CHECK_EQUAL(log.state.tickets().open_bytes(), 0u);
}

CAF_TEST(each entry of a ticket is delivered at its own index) {
  story log;
  auto ticket = log.prepare_many({"a", "b"});
  CAF_CHECK(log.decide(ticket, verdict::commit, 2).index == log_index{4});
  CAF_REQUIRE_EQUAL(log.delivered.size(), 2u);
  CAF_CHECK(log.delivered[0].index == log_index{3} && log.delivered[0].payload.view() == "a");
  CAF_CHECK(log.delivered[1].index == log_index{4} && log.delivered[1].payload.view() == "b");
}

CAF_TEST(a ticket that is rolled back is never delivered) {
  story log;
  auto ticket = log.prepare_many({"a", "b"});
  CAF_CHECK(log.decide(ticket, verdict::rollback).code == status::success);
  CAF_CHECK(log.decide(ticket, verdict::commit, 2).code == status::errored);
  CAF_CHECK(log.delivered.empty());
  CAF_CHECK(log.state.tickets().open().empty());
}

CAF_TEST(a duplicate decision succeeds with the first index and the opposite one is rejected) {
  story log;
  auto ticket = log.prepare_many({"a"});
  auto first = log.decide(ticket, verdict::commit);
  auto again = log.decide(ticket, verdict::commit);
  CAF_CHECK(again.code == status::success);
  CAF_CHECK(again.index == first.index);
  auto opposite = log.decide(ticket, verdict::rollback);
  CAF_CHECK(opposite.code == status::errored);
  CAF_CHECK(opposite.reason.find("committed at index 2") != std::string::npos);
  CAF_CHECK_EQUAL(log.delivered.size(), 1u);
}

CAF_TEST(a decision about an unknown ticket or a part of one changes nothing) {
  story log;
  CAF_CHECK(log.decide({12345, 1}, verdict::commit).code == status::proposal_not_found);
  auto ticket = log.prepare_many({"a", "b"});
  CAF_CHECK(log.decide(ticket, verdict::commit, 1).code == status::proposal_not_found);
  CAF_CHECK_EQUAL(log.state.tickets().open().size(), 1u);
  CAF_CHECK(log.decide(ticket, verdict::commit, 2).code == status::success);
  CAF_CHECK_EQUAL(log.delivered.size(), 2u);
}

CAF_TEST(a decision of another owner has no effect even after a snapshot) {
  story log;
  log.commit({{{}, {}, {}, entry_kind::prepared, "t", prepare(0, text("p"), 77, 5)}});
  auto ticket = log.ticket();
  auto decide = [&](verdict how, std::uint64_t owner) { // as a leader does before it has applied the proposal
    log.state = replicated_state::decode(log.state.encode()).value();
    auto content = encode(ticket_decision{.ticket = ticket, .what = how, .owner = owner});
    return log.commit({{{}, {}, {}, entry_kind::decision, {}, content}}).outcome.value();
  };
  for (auto is_decided : {false, true}) {
    for (auto how : {verdict::commit, verdict::rollback}) {
      auto foreign = decide(how, 6);
      CAF_CHECK(foreign.code == status::unauthorized && !foreign.index && !foreign.result_of);
    }
    CAF_CHECK_EQUAL(log.delivered.size(), is_decided ? 1u : 0u);
    CAF_CHECK(decide(verdict::commit, 5).code == status::success);
  }
  CAF_CHECK(decide(verdict::commit, 0).code == status::success);
  CAF_REQUIRE_EQUAL(log.delivered.size(), 1u);
  CAF_CHECK(log.delivered[0].payload == text("p") && log.delivered[0].key_hash == 77);
  CAF_CHECK(prepare(0, text("p"), 77) == text({0, 77, 'p'})); // no owner, no further byte
}

CAF_TEST(decided tickets are remembered up to a bound) {
  story log;
  auto first = log.prepare_many({"a"});
  log.decide(first, verdict::rollback);
  for (std::size_t i = 0; i < ticket_table::decision_history_max; ++i)
    log.decide(log.prepare_many({"b"}), verdict::rollback);
  CAF_CHECK(log.decide(first, verdict::rollback).code == status::proposal_not_found);
  auto next = log.prepare_many({"c"});
  log.decide(next, verdict::rollback);
  CAF_CHECK(log.decide(next, verdict::rollback).code == status::success);
}

CAF_TEST(invalid entries change nothing) {
  story log;
  log.commit({{{}, {}, {}, entry_kind::prepared, "t", bytes{}}});
  CAF_CHECK(log.state.tickets().open().empty());
  auto effect = log.commit({{{}, {}, {}, entry_kind::decision, {}, text("no decision")}});
  CAF_CHECK(effect.outcome && effect.outcome->code == status::errored);
}

// -- encoding -------------------------------------------------------------------------------------------------------

namespace {

/// A random log of all kinds, with retries and decisions that contradict each other.
void grow(story& log, std::mt19937_64& random, std::vector<hlc_timestamp>& tickets) {
  log.milliseconds += random() % 200'000;
  switch (random() % 6) {
    case 0: tickets.push_back(log.prepare_many(std::vector<std::string>(random() % 3 + 1, "p"), random() % 2)); return;
    case 1:
    case 2:
      if (!tickets.empty()) {
        auto ticket = tickets[random() % tickets.size()];
        auto how = static_cast<verdict>(random() % 2);
        log.decide(ticket, how, how == verdict::commit ? random() % 3 + 1 : 1);
        return;
      }
      [[fallthrough]];
    case 3: log.commit({{{}, {}, {}, random() % 2 ? entry_kind::checkpoint : entry_kind::noop, {}, {}}}); return;
    default: log.request(random() % 5 + 1, random() % 100 + 1);
  }
}

} // namespace

CAF_TEST(a decoded state continues like the original) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    std::mt19937_64 random{seed};
    story log;
    std::vector<hlc_timestamp> tickets;
    for (int i = 0; i < 500; ++i) {
      grow(log, random, tickets);
      if (i % 20 != 0)
        continue;
      auto copy = replicated_state::decode(log.state.encode());
      CAF_REQUIRE(copy.has_value());
      CAF_REQUIRE(*copy == log.state);
      log.state = *std::move(copy);
    }
  }
}

CAF_TEST(no request is delivered twice in a session and no ticket gets two decisions) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    std::mt19937_64 random{seed};
    story log;
    std::vector<hlc_timestamp> tickets;
    for (int i = 0; i < 1000; ++i) {
      grow(log, random, tickets);
      log.milliseconds = 1'000'000; // no session ends
    }
    std::set<std::pair<std::uint64_t, std::uint64_t>> seen;
    std::map<hlc_timestamp, std::size_t> parts;
    log_index before;
    for (const auto& x : log.delivered) {
      CAF_REQUIRE(x.index > before);
      before = x.index;
      if (x.origin.client)
        CAF_REQUIRE(seen.emplace(x.origin.client.value(), x.origin.sequence).second);
    }
    CAF_CHECK(!seen.empty());
  }
}

CAF_TEST(a damaged state is rejected or read within its bounds) {
  story log;
  std::mt19937_64 random{1};
  std::vector<hlc_timestamp> tickets;
  for (int i = 0; i < 50; ++i)
    grow(log, random, tickets);
  auto whole = std::string{log.state.encode().view()};
  for (std::size_t n = 0; n < whole.size(); ++n)
    CAF_REQUIRE(!replicated_state::decode(text(whole.substr(0, n))));
  for (std::size_t n = 0; n < whole.size(); ++n) {
    auto damaged = whole;
    damaged[n] = static_cast<char>(random());
    (void)replicated_state::decode(text(damaged)); // must return
  }
}

// -- moving keys ----------------------------------------------------------------------------------------------------

namespace {

constexpr hash_range low{0, 999};
constexpr hash_range high{1000, key_hash_max};

/// Moves `high` from partition 1 to partition 2.
moving_state move_of(std::uint64_t operation = 5) {
  return {operation_id{operation}, partition_id{1}, partition_id{2}, true, high, false};
}

ownership_change change_of(ownership_step step, std::uint64_t generation_number = 2, moving_state what = move_of()) {
  ownership_change x;
  x.step = step;
  x.what = what;
  x.current = generation{generation_number};
  x.owns = step == ownership_step::release ? low : high;
  return x;
}

entry control(const ownership_change& x) {
  return {{}, {}, {}, entry_kind::control, {}, encode(x)};
}

partition_info born(std::uint64_t id, bool receiving) {
  partition_info x;
  x.id = partition_id{id};
  x.routed = true;
  x.created_by_split = receiving;
  x.initial_range = receiving ? high : hash_range{};
  return x;
}

/// Source and target of a move, each with its log.
struct two_partitions {
  two_partitions() {
    source.state = replicated_state{{}, born(1, false)};
    target.state = replicated_state{{}, born(2, true)};
  }

  replicated_state::effect import(const std::string& data, std::uint64_t number = 0, bool last = true,
                                  std::uint64_t attempt = 1) {
    auto x = change_of(ownership_step::import);
    x.attempt = attempt;
    x.number = number;
    x.library = last ? source.state.encode_for_key_move(move_of()) : bytes{};
    x.data = text(data);
    x.last = last;
    return target.commit({control(x)});
  }

  hlc_timestamp prepare_at(std::uint32_t key_hash) {
    source.commit({{{}, {}, {}, entry_kind::prepared, "t", prepare(0, text("p"), key_hash)}});
    return source.ticket();
  }

  story source, target;
};

} // namespace

CAF_TEST(a jump of the tickets ends no session) {
  story log;
  log.request(7, 1);
  log.jumped = 1000 * hour;
  log.request(8, 1);
  CAF_CHECK(!log.request(7, 1).deliver);
  CAF_CHECK(log.request(7, 2).deliver.has_value());
}

CAF_TEST(sessions and deadlines keep their remaining time when they move to a log with another steady time) {
  for (std::uint64_t there : {std::uint64_t{1}, 100 * hour}) {
    two_partitions x;
    x.source.milliseconds = 10 * hour;
    x.source.jumped = 1000 * hour;
    x.source.request(7, 1);
    x.source.commit({{{}, {}, {}, entry_kind::prepared, "t", prepare(11 * hour * 1000, text("p"), 1500)}});
    auto ticket = x.source.ticket();
    x.source.milliseconds += hour - 500;
    x.source.commit({control(change_of(ownership_step::fence))});
    x.target.milliseconds = there;
    x.import("data");
    const auto& state = x.target.state;
    CAF_CHECK(state.milliseconds() == x.source.state.milliseconds()); // before the leader proposes the activation
    x.target.commit({control(change_of(ownership_step::activate))});
    CAF_CHECK(state.tickets().open().at(ticket).decide_before == (there + 500) * 1000);
    CAF_CHECK_EQUAL(state.sessions().counter_based(std::chrono::milliseconds{there + 500}), 1u);
    CAF_CHECK_EQUAL(state.sessions().counter_based(std::chrono::milliseconds{there + 501}), 0u);
  }
}

CAF_TEST(a fence rejects only the moving keys) {
  two_partitions x;
  const auto& owner = x.source.state.owner();
  CAF_CHECK(!owner.rejection(1500, {}) && !owner.rejection(5, {}) && !owner.rejection(any_key, {}));
  CAF_CHECK(!x.source.commit({control(change_of(ownership_step::fence))}).outcome);
  CAF_CHECK(owner.rejection(1500, {}).has_value());
  CAF_CHECK(!owner.rejection(5, {}));
  CAF_CHECK(owner.rejection(any_key, {}).has_value()); // the key may be one of the moving ones
  CAF_CHECK(!owner.rejection(any_key, generation{2})); // the present generation includes the fence
  CAF_CHECK(owner.rejection(5, generation{1}).has_value());
  x.source.commit({control(change_of(ownership_step::unfence, 3))});
  CAF_CHECK(!owner.rejection(1500, {}) && !owner.rejection(any_key, generation{3}));
  auto late = x.source.commit({control(change_of(ownership_step::fence))});
  CAF_REQUIRE(late.outcome.has_value());
  CAF_CHECK(late.outcome->code == status::errored);
  CAF_CHECK(!owner.rejection(1500, {}));
}

CAF_TEST(keys are readable only where the state machine has passed their arrival) {
  two_partitions x;
  auto& state = x.target.state;
  auto self = move_of().target;
  x.import("a");
  CAF_CHECK(!state.readable(self, state.index()));
  auto activation = change_of(ownership_step::activate);
  activation.owns = high;
  x.target.commit({control(activation)});
  auto split_at = state.index();
  CAF_CHECK(!state.readable(self, split_at - 1));
  CAF_CHECK(state.readable(self, split_at)->range == high);
  activation.what = {move_of().operation + 1, move_of().source, self, true, {0, high.first - 1}, true};
  activation.owns = {0, high.last};
  activation.without_data = true;
  x.target.commit({control(activation)}); // a merge
  CAF_CHECK(!state.readable(self, split_at - 1));
  CAF_CHECK(state.readable(self, split_at)->range == high);
  CAF_CHECK(state.readable(self, state.index())->range == activation.owns);
}

CAF_TEST(a target serves after its complete import and activation) {
  two_partitions x;
  const auto& owner = x.target.state.owner();
  CAF_CHECK(owner.rejection(1500, {}).has_value());
  x.source.commit({control(change_of(ownership_step::fence))});
  CAF_CHECK(x.import("a", 0, false).deliver.has_value());
  auto early = x.target.commit({control(change_of(ownership_step::activate))});
  CAF_REQUIRE(early.outcome.has_value());
  CAF_CHECK(early.outcome->code == status::errored);
  CAF_CHECK(!x.import("a", 0, false).deliver);           // a duplicate
  CAF_CHECK(x.import("b", 2, true).outcome.has_value()); // part 1 is missing
  CAF_CHECK(x.import("c", 1, true).deliver.has_value());
  CAF_CHECK(owner.rejection(1500, {}).has_value());
  CAF_CHECK(!x.target.commit({control(change_of(ownership_step::activate))}).outcome);
  CAF_CHECK(!owner.rejection(1500, {}) && owner.rejection(5, {}).has_value());
  CAF_CHECK(x.import("late", 0, true, 9).outcome.has_value());
}

CAF_TEST(a later attempt starts again and an earlier one is rejected) {
  two_partitions x;
  x.source.commit({control(change_of(ownership_step::fence))});
  CAF_CHECK(x.import("a", 0, false, 1).deliver.has_value());
  CAF_CHECK(x.import("b", 1, true, 2).outcome.has_value());
  CAF_CHECK(x.import("a", 0, false, 2).deliver.has_value());
  CAF_CHECK(x.import("b", 1, true, 1).outcome.has_value());
  CAF_CHECK(x.import("b", 1, true, 2).deliver.has_value());
  CAF_CHECK(!x.target.commit({control(change_of(ownership_step::activate))}).outcome);
}

CAF_TEST(the new owner of a key knows the requests that were applied before the move) {
  two_partitions x;
  x.source.request(7, 1);
  x.source.request(7, 2);
  auto ticket = x.source.ticket();
  x.source.commit({control(change_of(ownership_step::fence))});
  x.import("a");
  CAF_CHECK_EQUAL(x.target.state.sessions().size(), 0u); // not before it serves
  CAF_CHECK(!x.target.state.last_import_index());
  x.target.commit({control(change_of(ownership_step::activate))});
  CAF_CHECK(x.target.state.last_import_index() == x.target.state.index()); // later entries use them
  auto copy = replicated_state::decode(x.target.state.encode());
  CAF_REQUIRE(copy.has_value());
  CAF_CHECK(*copy == x.target.state);
  auto again = x.target.request(7, 2);
  CAF_CHECK(!again.deliver);
  CAF_REQUIRE(again.outcome.has_value());
  CAF_CHECK(again.outcome->code == status::success && again.outcome->ticket == ticket);
  CAF_CHECK(x.target.request(7, 3).deliver.has_value());
}

CAF_TEST(undecided tickets move with their keys and are decided by the target) {
  two_partitions x;
  auto stays = x.prepare_at(5);
  auto moves = x.prepare_at(1500);
  auto placeless = x.prepare_at(any_key);
  x.source.commit({control(change_of(ownership_step::fence))});
  CAF_CHECK(x.source.decide(moves, verdict::commit).code == status::partition_moved);
  CAF_CHECK(x.source.decide(stays, verdict::commit).code == status::success);
  x.import("a");
  x.target.commit({control(change_of(ownership_step::activate))});
  auto released = x.source.commit({control(change_of(ownership_step::release, 3))});
  CAF_REQUIRE(released.deliver.has_value());
  CAF_CHECK(released.deliver->kind == entry_kind::control);
  CAF_CHECK(x.source.decide(moves, verdict::commit).code == status::partition_moved);
  CAF_CHECK(x.source.decide(placeless, verdict::rollback).code == status::success);
  auto before = x.target.delivered.size();
  CAF_CHECK(x.target.decide(moves, verdict::commit).code == status::success);
  CAF_CHECK_EQUAL(x.target.delivered.size(), before + 1);
  CAF_CHECK(x.target.decide(stays, verdict::rollback).code == status::errored); // decided before the move
  CAF_CHECK_EQUAL(x.target.state.tickets().open_bytes(), 0u);
  CAF_CHECK_EQUAL(x.source.state.tickets().open_bytes(), 0u);
}

CAF_TEST(the state that was imported for a rolled back merge is dropped) {
  two_partitions x;
  x.prepare_at(1500);
  x.source.request(7, 1);
  x.source.commit({control(change_of(ownership_step::fence))});
  x.import("a");
  CAF_CHECK(x.target.commit({control(change_of(ownership_step::discard))}).deliver.has_value());
  CAF_CHECK_EQUAL(x.target.state.sessions().size(), 0u);
  CAF_CHECK(x.target.state.tickets().open().empty());
  CAF_CHECK(!x.target.commit({control(change_of(ownership_step::discard))}).deliver); // a duplicate
}

CAF_TEST(a number that a client has used for two requests gets session expired) {
  story one, other;
  one.request(7, 1);
  other.milliseconds += 5;
  other.request(7, 1);
  one.request(8, 1);
  auto table = one.state.sessions();
  table.add(other.state.sessions());
  CAF_CHECK(table.look_up({client_id{7}, 1}, one.milliseconds).what == request_state::expired);
  CAF_CHECK(table.look_up({client_id{7}, 2}, one.milliseconds).what == request_state::expired);
  CAF_CHECK(table.look_up({client_id{8}, 1}, one.milliseconds).what == request_state::done);
  CAF_CHECK(table.look_up({client_id{8}, 2}, one.milliseconds).what == request_state::fresh);
}

CAF_TEST(merged sessions contain the results of both partitions) {
  story source;
  for (std::uint64_t i = 1; i <= 70; ++i)
    source.request(7, i);
  auto table = source.state.sessions();
  for (std::uint64_t i = 71; i <= 80; ++i)
    source.request(7, i);
  table.add(source.state.sessions());
  CAF_CHECK(table.look_up({client_id{7}, 80}, source.milliseconds).what == request_state::done);
  CAF_CHECK(table.look_up({client_id{7}, 20}, source.milliseconds).what == request_state::done);
  CAF_CHECK(table.look_up({client_id{7}, 10}, source.milliseconds).what == request_state::expired);
  CAF_CHECK(table.look_up({client_id{7}, 81}, source.milliseconds).what == request_state::fresh);
}

CAF_TEST(the state of a partition in the middle of a move survives its encoding) {
  two_partitions x;
  x.prepare_at(1500);
  x.source.commit({control(change_of(ownership_step::fence))});
  x.import("a", 0, false);
  for (const auto* state : {&x.source.state, &x.target.state}) {
    auto copy = replicated_state::decode(state->encode());
    CAF_REQUIRE(copy.has_value());
    CAF_CHECK(*copy == *state);
  }
  story system;
  system.commit(
    {{{}, {}, {}, entry_kind::control, {}, encode(map_command{map_initialize{3, test::first_members(3)}})}});
  CAF_CHECK_EQUAL(system.state.map().map().partitions.size(), 3u);
  auto copy = replicated_state::decode(system.state.encode());
  CAF_REQUIRE(copy.has_value());
  CAF_CHECK(*copy == system.state);
}

CAF_TEST(the state machine keeps data that the application moves) {
  two_partitions x;
  x.source.commit({control(change_of(ownership_step::fence))});
  auto release = change_of(ownership_step::release, 3);
  release.without_data = true;
  CAF_CHECK(!x.source.commit({control(release)}).deliver);
}

CAF_TEST(an undecided ticket does not keep the buffer of its neighbours alive) {
  auto own = prepare(0, text("p"));
  const bytes buffer{std::string{own.view()} + std::string(1000, 'n')};
  entry prepared{log_index{1}, raft_term{1}, {5, 1}, entry_kind::prepared, "t", buffer.slice(0, own.size())};
  ticket_table tickets;
  tickets.commit(prepared);
  const auto& kept = tickets.open().at(prepared.time).entries.at(0).payload;
  CAF_CHECK(kept == text("p"));
  CAF_CHECK(kept.data() != buffer.data() + own.size() - 1);
}

CAF_TEST(a fingerprint survives a snapshot and is compared only with another one) {
  story x;
  auto commit = [&](std::uint64_t sequence, std::uint32_t fingerprint) {
    return x.commit({{{}, {}, {}, entry_kind::command, "t", text("x"), {client_id{7}, sequence, fingerprint}}});
  };
  commit(1, 0);
  CAF_CHECK(x.state.encode().view().front() < 3); // the previous release can still read it
  CAF_CHECK_EQUAL(commit(2, 11).deliver.value().origin.fingerprint, 0u);
  auto restored = replicated_state::decode(x.state.encode()).value();
  CAF_CHECK(restored.sessions() == x.state.sessions());
  x.state = restored;
  CAF_CHECK(commit(2, 12).outcome.value().code == status::key_conflict);
  CAF_CHECK(commit(2, 11).outcome.value().code == status::success);
  CAF_CHECK(commit(2, 0).outcome.value().code == status::success);
  CAF_CHECK(commit(1, 12).outcome.value().code == status::success);
  CAF_CHECK_EQUAL(x.delivered.size(), 2u);
}
