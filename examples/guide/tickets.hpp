/// The actors of the ticket shop, from chapter 4 on. The service, its tests and its
/// clients include this header.
#pragma once

#include <kommander/kommander.hpp>

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

namespace tickets {

inline constexpr int price = 2500; // cents

// From customers
struct deposit {
  int cents = 0;
};
KOMMANDER_FIELDS(deposit, cents)

struct get_balance {};
KOMMANDER_FIELDS(get_balance)

struct reserve {
  int seat = 0;
  std::string customer;
  int seconds = 600;
};
KOMMANDER_FIELDS(reserve, seat, customer, seconds)

struct pay {
  int seat = 0;
};
KOMMANDER_FIELDS(pay, seat)

struct get_seat {
  int seat = 0;
};
KOMMANDER_FIELDS(get_seat, seat)

struct await_seat {
  int seat = 0;
};
KOMMANDER_FIELDS(await_seat, seat)

// From timers and other actors
struct expire {
  int seat = 0;
};
KOMMANDER_FIELDS(expire, seat)

struct charge {
  int seat = 0;
  int cents = 0;
};
KOMMANDER_FIELDS(charge, seat, cents)

// An effect
struct mail {
  int seat = 0;
  std::string customer;
};
KOMMANDER_FIELDS(mail, seat, customer)

// A row of a table
struct booking {
  std::string customer;
  std::string state;
};
KOMMANDER_FIELDS(booking, customer, state)

inline void require(bool holds, const char* reason) {
  if (!holds)
    throw kommander::rejection{reason};
}

struct wallet {
  std::int64_t balance = 0;

  std::int64_t on(const deposit& order) {
    require(order.cents > 0, "a deposit needs at least one cent");
    return balance += order.cents;
  }

  void on(const charge& order) {
    require(order.cents <= balance, "not enough money");
    balance -= order.cents;
  }

  std::int64_t on(const get_balance&) const {
    return balance;
  }
};
KOMMANDER_FIELDS(wallet, balance)
KOMMANDER_DURABLE(wallet, deposit, charge, get_balance)

struct concert {
  kommander::table<int, booking> seats;
  std::map<int, kommander::promise<std::string>> payments; // by seat

  void on(const reserve& order, kommander::context& ctx) {
    require(order.seat >= 1 && order.seat <= 100, "seats are numbered 1 to 100");
    require(order.seconds >= 1 && order.seconds <= 600,
            "a reservation lasts 1 to 600 seconds");
    require(!seats.contains(order.seat), "the seat is taken");
    seats.put(order.seat, {order.customer, "reserved"});
    ctx.send_after(std::to_string(order.seat), std::chrono::seconds{order.seconds},
                   expire{order.seat});
  }

  void on(const expire& timer) {
    seats.erase(timer.seat);
  }

  auto on(const pay& order, kommander::context& ctx) {
    auto found = seats.get(order.seat);
    require(found && found->state == "reserved", "the seat is not reserved");
    seats.put(order.seat, {found->customer, "paying"});
    ctx.cancel(std::to_string(order.seat));
    ctx.ask<wallet>(found->customer, charge{order.seat, price});
    payments[order.seat] = ctx.make_promise<std::string>();
    return payments[order.seat];
  }

  void on(const kommander::outcome_of<charge>& result, kommander::context& ctx) {
    auto seat = result.message.seat;
    auto customer = seats.get(seat).value().customer;
    if (result.ok()) {
      seats.put(seat, {customer, "sold"});
      ctx.emit(mail{seat, customer});
      payments[seat].deliver("sold: " + customer);
    } else {
      seats.erase(seat);
      payments[seat].reject(result.reason());
    }
    payments.erase(seat);
  }

  std::string on(const get_seat& request) const {
    auto found = seats.get(request.seat);
    return found ? found->state + ": " + found->customer : "free";
  }

  std::string on(const await_seat& request) const {
    if (auto found = seats.get(request.seat); found && found->state != "sold")
      throw kommander::not_yet{};
    return on(get_seat{request.seat});
  }
};
KOMMANDER_FIELDS(concert, seats, payments)
KOMMANDER_DURABLE(concert, reserve, expire, pay, get_seat, await_seat)

} // namespace tickets
