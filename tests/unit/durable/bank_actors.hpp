/// The application of bank_run.hpp. Its actors record all that they handle, so that the run can check it at the end.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "kommander/durable.hpp"

namespace durable_test::bank {

using kommander::context;
using millis = std::chrono::milliseconds;

inline constexpr std::int64_t opening_balance = 100;

/// Returns the virtual time.
inline std::function<millis()> virtual_now;

/// True if the log clock has not jumped. A jump shortens a timer.
inline std::function<bool()> is_clock_steady;

/// The log clock steps by up to 1 ms at each start of a replica, snapshot, split and merge (seed 5425). By that clock, the
/// check of a timer is exact.
inline constexpr millis clock_steps_max{10};

enum class task : std::uint8_t {
  transfer, ///< Sends money to an account, and emits a statement.
  loan,     ///< Sends money, which the receiver replies.
  gift,     ///< Sends money, which the receiver rejects.
  errand,   ///< Sends money through a courier.
  reserve,  ///< Holds money until a timer.
  release,  ///< Ends the oldest reservation, and cancels its timer.
};
KOMMANDER_ENUM(task, transfer, loan, gift, errand, reserve, release)

/// Request from outside. Its response is the id of the account's previous order.
struct order {
  std::uint64_t id = 0; ///< Ascending in the order of sending.
  task what = task::transfer;
  std::string to;
  std::int64_t cents = 0;
  millis delay = {};
};
KOMMANDER_FIELDS(order, id, what, to, cents, delay)

/// Its response is the id of the account's last order.
struct last_order {};
KOMMANDER_FIELDS(last_order)

struct credit {
  std::uint64_t sequence = 0; ///< From 1, for each pair.
  std::int64_t cents = 0;
  bool returns = false;
};
KOMMANDER_FIELDS(credit, sequence, cents, returns)

struct gift {
  std::uint64_t id = 0;
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(gift, id, cents)

struct purse {
  std::uint64_t id = 0;
  std::int64_t cents = 0;
  std::string to;
};
KOMMANDER_FIELDS(purse, id, cents, to)

struct expiry {
  std::uint64_t id = 0;
  millis delay = {};
  millis set = {}; ///< By the log clock.
  millis virtual_set = {};
};
KOMMANDER_FIELDS(expiry, id, delay, set, virtual_set)

struct statement {
  std::uint64_t id = 0;
};
KOMMANDER_FIELDS(statement, id)

struct books {
  std::int64_t balance = opening_balance;
  std::vector<std::uint64_t> orders;                   ///< Ids, in the order of handling.
  std::vector<std::uint64_t> begun;                    ///< Gifts, errands and reservations.
  std::vector<std::uint64_t> ended;                    ///< The same, when their money has arrived here.
  std::map<std::string, std::uint64_t> sent, received; ///< Last sequence, by the other account.
  std::uint64_t expired = 0;
  std::string faults;
};
KOMMANDER_FIELDS(books, balance, orders, begun, ended, sent, received, expired, faults)

struct audit {};
KOMMANDER_FIELDS(audit)

/// Never has a state: it passes a purse on, and ends.
struct courier {
  void on(const purse& given, context& here);
};
KOMMANDER_FIELDS(courier)
KOMMANDER_DURABLE(courier, purse)

struct account {
  books own;
  kommander::table<std::uint64_t, std::int64_t> holds;

  std::uint64_t on(const order& given, context& here);
  void on(const credit& given, context& here);

  void on(const gift& given) {
    own.balance += given.cents;
    throw kommander::rejection{"no gifts"};
  }

  void on(const kommander::outcome_of<gift>& back) {
    if (back.is_rejected())
      end(back.message.id, back.message.cents);
  }

  void on(const purse& given) {
    end(given.id, given.cents);
  }

  void on(const expiry& given, context& here) {
    auto name = "the timer of order " + std::to_string(given.id);
    if (here.now() < given.set + given.delay)
      own.faults += name + " has fired early by the clock of the log. ";
    if (auto early = given.virtual_set + given.delay - virtual_now(); early > clock_steps_max && is_clock_steady())
      own.faults += name + " has fired " + std::to_string(early.count()) + " ms early in virtual time. ";
    if (!holds.contains(given.id))
      own.faults += name + " has fired twice, or after its cancellation. ";
    ++own.expired;
    end_hold(given.id);
  }

  [[nodiscard]] std::uint64_t on(const last_order&) const {
    return own.orders.empty() ? 0 : own.orders.back();
  }

  [[nodiscard]] books on(const audit&) const {
    return own;
  }

  void end(std::uint64_t id, std::int64_t cents) {
    own.balance += cents;
    own.ended.push_back(id);
  }

  void end_hold(std::uint64_t id) {
    end(id, holds.get(id).value_or(0));
    holds.erase(id);
  }
};
KOMMANDER_FIELDS(account, own, holds)
KOMMANDER_DURABLE(account, order, last_order, credit, gift, purse, expiry, audit)

inline void courier::on(const purse& given, context& here) {
  here.send<account>(given.to, given);
  here.destroy();
}

/// Rejects at its end, so that each rejection has something to undo.
inline std::uint64_t account::on(const order& given, context& here) {
  auto previous = on(last_order{});
  own.orders.push_back(given.id);
  own.balance -= given.what == task::release ? 0 : given.cents;
  if (given.what == task::gift || given.what == task::errand || given.what == task::reserve)
    own.begun.push_back(given.id);
  switch (given.what) {
    case task::transfer: here.emit(statement{given.id}); [[fallthrough]];
    case task::loan:
      here.send<account>(given.to, credit{++own.sent[given.to], given.cents, given.what == task::loan});
      break;
    case task::gift: here.send<account>(given.to, gift{given.id, given.cents}); break;
    case task::errand: here.send<courier>(given.to, purse{given.id, given.cents, given.to}); break;
    case task::reserve:
      holds.put(given.id, given.cents);
      here.send_after(std::to_string(given.id), given.delay, expiry{given.id, given.delay, here.now(), virtual_now()});
      break;
    case task::release:
      if (auto oldest = holds.first()) {
        here.cancel(std::to_string(oldest->first));
        end_hold(oldest->first);
      }
  }
  if (own.balance < 0)
    throw kommander::rejection{"not enough money"};
  return previous;
}

inline void account::on(const credit& given, context& here) {
  const auto& from = here.sender().value().name;
  if (auto last = std::exchange(own.received[from], given.sequence); given.sequence != last + 1)
    own.faults += "message " + std::to_string(given.sequence) + " of " + from + " has arrived after message "
                  + std::to_string(last) + ". ";
  if (given.returns)
    here.reply(credit{++own.sent[from], given.cents});
  else
    own.balance += given.cents;
}

} // namespace durable_test::bank
