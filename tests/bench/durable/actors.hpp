/// The benchmark's durable actors: accounts take the load, and probes time their own timers and messages.
#pragma once

#include <algorithm>
#include <thread>

#include "kommander/durable.hpp"

namespace kommander::bench::bank {

using namespace std::chrono_literals;
using std::chrono::steady_clock;

/// Returns the monotonic clock, which all processes of a machine share. The log clock could hide a delay.
inline std::int64_t now_microseconds() {
  return steady_clock::now().time_since_epoch() / 1us;
}

// -- accounts ---------------------------------------------------------------------------------------------------------

struct deposit {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(deposit, cents)

struct slow_deposit {};
KOMMANDER_FIELDS(slow_deposit)

struct transfer {
  std::string to;
};
KOMMANDER_FIELDS(transfer, to)

struct credit {};
KOMMANDER_FIELDS(credit)

struct remind {};
KOMMANDER_FIELDS(remind)

struct get_statement {};
KOMMANDER_FIELDS(get_statement)

struct await_deposit {};
KOMMANDER_FIELDS(await_deposit)

struct statement {
  std::int64_t deposited = 0, sent = 0, received = 0;
};
KOMMANDER_FIELDS(statement, deposited, sent, received)

struct account {
  std::int64_t deposited = 0, sent = 0, received = 0;

  std::int64_t on(const deposit& order) {
    return deposited += order.cents;
  }

  std::int64_t on(const slow_deposit&) {
    std::this_thread::sleep_for(20ms);
    return ++deposited;
  }

  std::int64_t on(const transfer& order, context& here) {
    here.send<account>(order.to, credit{});
    return ++sent;
  }

  std::int64_t on(const credit&) {
    return ++received;
  }

  std::int64_t on(const remind&, context& here) {
    here.send_after("tomorrow", 24h, deposit{1});
    return deposited;
  }

  std::int64_t on(const await_deposit&) const {
    return deposited > 0 ? deposited : throw not_yet{};
  }

  statement on(const get_statement&) const {
    return {deposited, sent, received};
  }
};
KOMMANDER_FIELDS(account, deposited, sent, received)
KOMMANDER_DURABLE(account, deposit, slow_deposit, transfer, credit, remind, await_deposit, get_statement)

inline std::string account_name(std::uint64_t number) {
  return "account" + std::to_string(number);
}

// -- SmallBank ---------------------------------------------------------------------------------------------------------

inline constexpr std::int64_t smallbank_opening_cents = 10'000;

enum class smallbank_kind : std::uint8_t { deposit_checking, transact_savings, write_check, send_payment, amalgamate };
KOMMANDER_ENUM(smallbank_kind, deposit_checking, transact_savings, write_check, send_payment, amalgamate)

struct smallbank_order {
  smallbank_kind kind = {};
  std::string other;
};
KOMMANDER_FIELDS(smallbank_order, kind, other)

struct receive_payment {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(receive_payment, cents)

/// Returns by how much transfers have changed the two balances. The sum over all customers is 0.
struct get_net_balance {};
KOMMANDER_FIELDS(get_net_balance)

struct customer {
  std::int64_t checking = smallbank_opening_cents;
  std::int64_t savings = smallbank_opening_cents;
  std::int64_t paid_in = 2 * smallbank_opening_cents;

  std::int64_t on(const smallbank_order& order, context& here) {
    if (order.kind == smallbank_kind::deposit_checking) {
      pay_in(checking, 13);
    } else if (order.kind == smallbank_kind::transact_savings) {
      pay_in(savings, 20);
    } else if (order.kind == smallbank_kind::write_check) {
      pay_in(checking, checking + savings < 5 ? -6 : -5);
    } else if (order.kind == smallbank_kind::amalgamate) {
      here.transact<customer>(order.other, receive_payment{std::exchange(checking, 0) + std::exchange(savings, 0)});
    } else if (checking >= 5) {
      checking -= 5;
      here.transact<customer>(order.other, receive_payment{5});
    }
    return checking;
  }

  std::int64_t on(const receive_payment& payment) {
    return checking += payment.cents;
  }

  std::int64_t on(const get_net_balance&) const {
    return checking + savings - paid_in;
  }

  void pay_in(std::int64_t& balance, std::int64_t cents) {
    balance += cents;
    paid_in += cents;
  }
};
KOMMANDER_FIELDS(customer, checking, savings, paid_in)
KOMMANDER_DURABLE(customer, smallbank_order, receive_payment, get_net_balance)

// -- stories ----------------------------------------------------------------------------------------------------------

inline constexpr std::uint64_t story_tags = 1000, story_authors = 10'000;

struct story_fields {
  std::string tag;
  std::uint64_t author = 0;
  std::int64_t created = 0;
  std::string title;
};
KOMMANDER_FIELDS(story_fields, tag, author, created, title)

struct get_story {};
KOMMANDER_FIELDS(get_story)

/// Two releases of one type.
template <bool IsIndexed>
struct basic_story {
  story_fields fields;

  std::int64_t on(const story_fields& next) {
    fields = next;
    return fields.created;
  }

  story_fields on(const get_story&) const {
    return fields;
  }
};

using plain_story = basic_story<false>;
KOMMANDER_FIELDS_AS(plain_story, "story", fields)
KOMMANDER_DURABLE(plain_story, story_fields, get_story)

using story = basic_story<true>;
KOMMANDER_FIELDS_AS(story, "story", fields)
KOMMANDER_DURABLE(story, story_fields, get_story)
KOMMANDER_INDEX(story, stories_by_tag, fields.tag, fields.created)
KOMMANDER_INDEX(story, stories_by_author, fields.author, fields.created)
KOMMANDER_INDEX(story, stories_by_date, fields.created)

// -- probes -----------------------------------------------------------------------------------------------------------

inline constexpr std::int64_t tick_microseconds = 1'000'000;

struct start_ticks {
  std::int64_t after_microseconds = 0;
};
KOMMANDER_FIELDS(start_ticks, after_microseconds)

struct timer_tick {};
KOMMANDER_FIELDS(timer_tick)

/// Circles forever among the probes of `ring`.
struct baton {
  std::vector<std::string> ring; ///< Starts with the receiver.
  std::int64_t sent_at = 0;      ///< 0 from the client.
};
KOMMANDER_FIELDS(baton, ring, sent_at)

/// Selects the timers and batons that were overdue or under way at some time within [from, to).
struct get_delays {
  std::int64_t from = 0, to = 0;
};
KOMMANDER_FIELDS(get_delays, from, to)

struct delays {
  std::vector<std::int64_t> microseconds;
};
KOMMANDER_FIELDS(delays, microseconds)

/// Ticks have a fixed schedule, and a late timer counts for each tick that it has missed. Otherwise the worst periods
/// would yield the fewest samples.
struct probe {
  std::int64_t due = 0;                      ///< Time of the next tick, or 0 without a timer.
  table<std::int64_t, std::int64_t> samples; ///< Delays by their end.

  void on(const start_ticks& order, context& here) {
    due = now_microseconds() + order.after_microseconds;
    here.send_after("tick", order.after_microseconds * 1us, timer_tick{});
  }

  void on(const timer_tick&, context& here) {
    const auto now = now_microseconds();
    for (auto fired = std::max(now, due); due <= fired; due += tick_microseconds, ++fired) // keys must differ
      samples.put(fired, fired - due);
    here.send_after("tick", (due - now) * 1us, timer_tick{});
  }

  void on(const baton& received, context& here) {
    baton next{received.ring, now_microseconds()};
    if (received.sent_at != 0)
      samples.put(next.sent_at, next.sent_at - received.sent_at);
    std::ranges::rotate(next.ring, next.ring.begin() + 1);
    here.send<probe>(next.ring.front(), next);
  }

  /// A tick that is still overdue counts with its age.
  delays on(const get_delays& period) const {
    delays found;
    for (const auto& [end, delay] : samples.list(50'000, period.from))
      if (end - delay < period.to)
        found.microseconds.push_back(delay);
    for (auto missed = due; missed != 0 && missed < period.to; missed += tick_microseconds)
      found.microseconds.push_back(now_microseconds() - missed);
    return found;
  }
};
KOMMANDER_FIELDS(probe, due, samples)
KOMMANDER_DURABLE(probe, start_ticks, timer_tick, baton, get_delays)

// -- effects ----------------------------------------------------------------------------------------------------------

inline constexpr auto lookup_time = 500ms;
inline constexpr std::size_t lookup_concurrency = 1000;

/// An effect that repeats until `to`, and counts from `from`. Its result is its service's peak of calls in flight.
struct lookup {
  std::int64_t from = 0, to = 0;
};
KOMMANDER_FIELDS(lookup, from, to)

struct await_lookups {};
KOMMANDER_FIELDS(await_lookups)

struct lookup_totals {
  std::uint64_t pending = 0, counted = 0, peak = 0;
};
KOMMANDER_FIELDS(lookup_totals, pending, counted, peak)

struct crawler {
  lookup_totals totals;

  /// The second effect waits at the executor, and takes the place of one whose result is being committed.
  std::uint64_t on(const lookup& first, context& here) {
    for (; totals.pending < 2; ++totals.pending)
      here.emit(first);
    return totals.pending;
  }

  void on(const outcome_of<lookup, std::uint64_t>& last, context& here) {
    if (!last.ok()) {
      --totals.pending;
      return;
    }
    const auto now = now_microseconds();
    totals.peak = std::max(totals.peak, last.value());
    totals.counted += now >= last.message.from && now < last.message.to ? 1 : 0;
    now < last.message.to ? here.emit(last.message) : void(--totals.pending);
  }

  lookup_totals on(const await_lookups&) const {
    return totals.pending == 0 ? totals : throw not_yet{};
  }
};
KOMMANDER_FIELDS(crawler, totals)
KOMMANDER_DURABLE(crawler, lookup, await_lookups)

} // namespace kommander::bench::bank
