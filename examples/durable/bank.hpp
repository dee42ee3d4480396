/// A bank: each account is a durable actor. It shows a transaction, messages between
/// actors, timers and effects.
#pragma once

#include <kommander/durable.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

namespace example::bank {

struct deposit {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(deposit, cents)

struct transfer {
  std::string to;
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(transfer, to, cents)

/// The receiving side of a transfer.
struct credit {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(credit, cents)

struct reserve {
  std::string id;
  std::int64_t cents = 0;
  std::chrono::milliseconds lasts{60'000};
};
KOMMANDER_FIELDS(reserve, id, cents, lasts)

/// Transfers the reserved money.
struct capture {
  std::string id;
  std::string to;
};
KOMMANDER_FIELDS(capture, id, to)

struct expire {
  std::string id;
};
KOMMANDER_FIELDS(expire, id)

struct get_funds {};
KOMMANDER_FIELDS(get_funds)

struct funds {
  std::int64_t available = 0;
  std::int64_t reserved = 0;
};
KOMMANDER_FIELDS(funds, available, reserved)

/// Effect: tells the owner about a deposit.
struct mail {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(mail, cents)

inline std::int64_t checked_amount(std::int64_t cents) {
  if (cents < 1 || cents > 1'000'000'000)
    throw kommander::rejection{"the amount is " + std::to_string(cents)
                               + " cents, but must be 1 to 1000000000"};
  return cents;
}

struct account {
  std::int64_t balance = 0; ///< In cents, excluding reservations.
  std::map<std::string, std::int64_t> reservations = {};

  std::int64_t on(const deposit& order, kommander::context& here) {
    here.emit(mail{order.cents}); // sent only if the deposit commits
    return balance += checked_amount(order.cents);
  }

  std::int64_t on(const transfer& order, kommander::context& here) {
    if (order.to == here.name())
      throw kommander::rejection{"a transfer needs two different accounts"};
    here.transact<account>(order.to, credit{order.cents}); // both change, or neither
    return withdraw(order.cents);
  }

  void on(const credit& order) {
    balance += order.cents;
  }

  std::int64_t on(const reserve& order, kommander::context& here) {
    if (!reservations.emplace(order.id, order.cents).second)
      throw kommander::rejection{"the reservation " + order.id + " exists"};
    here.send_after(order.id, order.lasts, expire{order.id});
    return withdraw(order.cents);
  }

  void on(const capture& order, kommander::context& here) {
    // It arrives exactly once, soon after the commit.
    here.send<account>(order.to, credit{end_reservation(order.id)});
    here.cancel(order.id);
  }

  void on(const expire& timer) {
    balance += end_reservation(timer.id);
  }

  funds on(const get_funds&) const { // const: a read, which appends no entry
    funds all{balance};
    for (const auto& [id, cents] : reservations)
      all.reserved += cents;
    return all;
  }

private:
  std::int64_t withdraw(std::int64_t cents) {
    if (checked_amount(cents) > balance)
      throw kommander::rejection{"not enough money"};
    return balance -= cents;
  }

  std::int64_t end_reservation(const std::string& id) {
    auto found = reservations.extract(id);
    if (!found)
      throw kommander::rejection{"the reservation " + id
                                 + " does not exist, or has ended"};
    return found.mapped();
  }
};
KOMMANDER_FIELDS(account, balance, reservations)
KOMMANDER_DURABLE(account, deposit, transfer, credit, reserve, capture, expire, get_funds)

} // namespace example::bank
