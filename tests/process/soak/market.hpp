/// The actors of the durable soak test. A purchase is a workflow, its payment is a transaction, and both are found by an index.
#pragma once

#include "kommander/durable.hpp"

namespace soak::market {

inline constexpr std::int64_t opening_cents = 1000;

struct credit {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(credit, cents)

struct pay {
  std::string seller;
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(pay, seller, cents)

struct set_alias {
  std::string alias;
};
KOMMANDER_FIELDS(set_alias, alias)

struct get_account {};
KOMMANDER_FIELDS(get_account)

struct account {
  std::int64_t gained_cents = 0; ///< Since the opening. It may be negative.
  std::uint64_t payments = 0;
  std::string alias;
};
KOMMANDER_FIELDS(account, gained_cents, payments, alias)

struct trader {
  account own;

  void on(const pay& order, kommander::context& here) {
    if (opening_cents + own.gained_cents < order.cents)
      throw kommander::rejection{"not enough money"};
    own.gained_cents -= order.cents;
    own.payments += 1;
    here.transact<trader>(order.seller, credit{order.cents});
  }

  void on(const credit& order) {
    own.gained_cents += order.cents;
  }

  void on(const set_alias& request) {
    own.alias = request.alias;
  }

  account on(const get_account&) const {
    return own;
  }
};
KOMMANDER_FIELDS(trader, own)
KOMMANDER_DURABLE(trader, pay, credit, set_alias, get_account)
KOMMANDER_UNIQUE(trader, by_alias, own.alias)

/// Responds with whether the buyer has paid, once the goods are shipped.
struct place {
  std::string buyer;
  pay payment;
};
KOMMANDER_FIELDS(place, buyer, payment)

/// An effect.
struct ship {};
KOMMANDER_FIELDS(ship)

struct forget {};
KOMMANDER_FIELDS(forget)

struct get_buyer {};
KOMMANDER_FIELDS(get_buyer)

/// Destroys itself soon after its end, so that the data set has a steady size.
struct purchase {
  std::string buyer;
  std::chrono::sys_time<std::chrono::milliseconds> placed_at;
  kommander::promise<bool> is_paid;

  auto on(const place& request, kommander::context& here) {
    buyer = request.buyer;
    placed_at = here.time();
    here.ask<trader>(buyer, request.payment);
    is_paid = here.make_promise<bool>();
    return is_paid;
  }

  void on(const kommander::outcome_of<pay>& result, kommander::context& here) {
    if (result.ok())
      here.emit(ship{});
    else
      finish(false, here);
  }

  void on(const kommander::outcome_of<ship>& result, kommander::context& here) {
    finish(result.ok(), here);
  }

  void on(const forget&, kommander::context& here) {
    here.destroy();
  }

  std::string on(const get_buyer&) const {
    return buyer;
  }

  void finish(bool result, kommander::context& here) {
    is_paid.deliver(result);
    here.send_after("forget", std::chrono::seconds{3}, forget{});
  }
};
KOMMANDER_FIELDS(purchase, buyer, placed_at, is_paid)
KOMMANDER_DURABLE(purchase, place, forget, get_buyer)
KOMMANDER_INDEX(purchase, by_buyer, buyer, placed_at)

} // namespace soak::market
