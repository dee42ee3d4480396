/// A workflow: an order takes goods from the stock, waits for a human approval, and
/// charges a card at a payment provider.
#pragma once

#include <kommander/durable.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

namespace example::shop {

struct fill {
  std::uint32_t pieces = 0;
  std::uint32_t cents_each = 0;
};
KOMMANDER_FIELDS(fill, pieces, cents_each)

struct take {
  std::uint32_t pieces = 0;
};
KOMMANDER_FIELDS(take, pieces)

struct put_back {
  std::uint32_t pieces = 0;
};
KOMMANDER_FIELDS(put_back, pieces)

struct get_pieces {};
KOMMANDER_FIELDS(get_pieces)

/// The stock of one article.
struct stock {
  std::uint64_t pieces = 0;
  std::uint64_t cents_each = 0;

  void on(const fill& request) {
    pieces += request.pieces;
    cents_each = request.cents_each;
  }

  /// Returns the price.
  std::uint64_t on(const take& request) {
    if (request.pieces > pieces)
      throw kommander::rejection{"out of stock"};
    pieces -= request.pieces;
    return request.pieces * cents_each;
  }

  void on(const put_back& request) {
    pieces += request.pieces;
  }

  std::uint64_t on(const get_pieces&) const {
    return pieces;
  }
};
KOMMANDER_FIELDS(stock, pieces, cents_each)
KOMMANDER_DURABLE(stock, fill, take, put_back, get_pieces)

/// Responds when the order has ended.
struct place {
  std::string article;
  std::uint32_t pieces = 0;
  std::string card;
  std::uint32_t timeout_seconds = 900;
};
KOMMANDER_FIELDS(place, article, pieces, card, timeout_seconds)

struct approve {};
KOMMANDER_FIELDS(approve)

struct cancel {
  std::string reason;
};
KOMMANDER_FIELDS(cancel, reason)

/// Waits until the goods are reserved.
struct get_price {};
KOMMANDER_FIELDS(get_price)

struct get_progress {};
KOMMANDER_FIELDS(get_progress)

/// Waits until the order has ended, for those who have not placed it.
struct get_outcome {};
KOMMANDER_FIELDS(get_outcome)

/// An effect, which returns the receipt number.
struct charge {
  std::string card;
  std::uint64_t cents = 0;
};
KOMMANDER_FIELDS(charge, card, cents)

/// An effect. It also voids a charge that has yet to reach the provider.
struct refund {
  std::string charge_id;
};
KOMMANDER_FIELDS(refund, charge_id)

/// An order ends in one of the last four.
enum class phase : std::uint8_t {
  empty,
  reserving,
  unapproved,
  charging,
  refunding,
  delivered,
  cancelled,
  refunded,
  unknown,
};
KOMMANDER_ENUM(phase, empty, reserving, unapproved, charging, refunding, delivered,
               cancelled, refunded, unknown)

struct progress {
  phase now = phase::empty;
  /// The receipt number if delivered, the reason if cancelled, and the charge's id from
  /// `refunding` on.
  std::string detail = {};
};
KOMMANDER_FIELDS(progress, now, detail)

using kommander::context;
using kommander::not_yet;
using kommander::outcome_of;
using kommander::rejection;

struct order {
  place wanted;
  std::uint64_t cents = 0;
  progress state;
  kommander::promise<progress> response;
  /// When the current phase began. An order that was stored without this field reads as
  /// 1970, and so sorts as the oldest.
  std::chrono::sys_time<std::chrono::milliseconds> since;

  auto on(const place& request, context& here) {
    if (state.now != phase::empty)
      throw rejection{"the order exists"};
    wanted = request;
    enter({phase::reserving}, here);
    here.ask<stock>(wanted.article, take{wanted.pieces});
    response = here.make_promise<progress>();
    return response;
  }

  void on(const outcome_of<take, std::uint64_t>& result, context& here) {
    if (result.is_rejected()) {
      finish({phase::cancelled, result.reason()}, here);
      return;
    }
    cents = result.value();
    enter({phase::unapproved}, here);
    std::chrono::seconds timeout{wanted.timeout_seconds};
    here.send_after("deadline", timeout, cancel{"timed out"});
  }

  void on(const approve&, context& here) {
    if (state.now != phase::unapproved)
      throw rejection{"the order is not waiting for approval"};
    enter({phase::charging}, here);
    kommander::idempotency_key id{"order-" + here.name()};
    here.emit("payment", charge{wanted.card, cents}, id);
  }

  void on(const cancel& request, context& here) {
    if (state.now == phase::charging) {
      here.cancel("payment"); // its outcome follows, as unknown
      return;
    }
    if (state.now != phase::unapproved)
      throw rejection{"the order cannot be cancelled now"};
    here.cancel("deadline");
    return_goods(here);
    finish({phase::cancelled, request.reason}, here);
  }

  void on(const outcome_of<charge, std::string>& result, context& here) {
    here.cancel("deadline");
    if (result.ok()) {
      finish({phase::delivered, result.value()}, here);
      return;
    }
    return_goods(here);
    if (result.is_unknown()) {
      enter({phase::refunding, result.id()}, here);
      here.emit(refund{result.id()});
    } else {
      finish({phase::cancelled, result.reason()}, here);
    }
  }

  void on(const outcome_of<refund>& result, context& here) {
    auto has_failed = result.is_rejected() || result.is_unknown();
    finish({has_failed ? phase::unknown : phase::refunded, state.detail}, here);
  }

  std::uint64_t on(const get_price&) const {
    if (state.now == phase::cancelled)
      throw rejection{state.detail};
    if (state.now <= phase::reserving)
      throw not_yet{};
    return cents;
  }

  progress on(const get_progress&) const {
    return state;
  }

  progress on(const get_outcome&) const {
    if (state.now < phase::delivered)
      throw not_yet{};
    return state;
  }

  void return_goods(context& here) const {
    here.send<stock>(wanted.article, put_back{wanted.pieces});
  }

  void enter(progress next, const context& here) {
    state = std::move(next);
    since = here.time();
  }

  void finish(progress end, const context& here) {
    enter(std::move(end), here);
    response.deliver(state);
  }
};
KOMMANDER_FIELDS(order, wanted, cents, state, response, since)
KOMMANDER_DURABLE(order, place, approve, cancel, get_price, get_progress, get_outcome)
KOMMANDER_INDEX(order, by_phase, state.now, since)

} // namespace example::shop
