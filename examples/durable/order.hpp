/// A workflow: an order takes goods from the stock, waits for a human approval, and charges a card at a payment provider.
#pragma once

#include <kommander/durable.hpp>

#include <chrono>
#include <cstdint>
#include <string>

namespace example::shop {

// clang-format off
struct fill { std::uint32_t pieces = 0, cents_each = 0; }; KOMMANDER_FIELDS(fill, pieces, cents_each)
struct take { std::uint32_t pieces = 0; };                 KOMMANDER_FIELDS(take, pieces)
struct put_back { std::uint32_t pieces = 0; };             KOMMANDER_FIELDS(put_back, pieces)
struct get_pieces {};                                      KOMMANDER_FIELDS(get_pieces)
// clang-format on

/// The stock of one article.
struct stock {
  std::uint64_t pieces = 0, cents_each = 0;

  void on(const fill& x) {
    pieces += x.pieces;
    cents_each = x.cents_each;
  }
  /// Returns the price.
  std::uint64_t on(const take& x) {
    if (x.pieces > pieces)
      throw kommander::rejection{"out of stock"};
    pieces -= x.pieces;
    return x.pieces * cents_each;
  }
  void on(const put_back& x) {
    pieces += x.pieces;
  }
  std::uint64_t on(const get_pieces&) const {
    return pieces;
  }
};
KOMMANDER_FIELDS(stock, pieces, cents_each)
KOMMANDER_DURABLE(stock, fill, take, put_back, get_pieces)

// clang-format off
struct place { std::string article; std::uint32_t pieces = 0; std::string card; std::uint32_t timeout_seconds = 900; };
KOMMANDER_FIELDS(place, article, pieces, card, timeout_seconds)
struct approve {};                     KOMMANDER_FIELDS(approve)
struct cancel { std::string reason; }; KOMMANDER_FIELDS(cancel, reason)
struct get_price {};                   KOMMANDER_FIELDS(get_price)
struct get_progress {};                KOMMANDER_FIELDS(get_progress)
struct get_outcome {};                 KOMMANDER_FIELDS(get_outcome)

// The effects. A charge returns its receipt number. A refund also voids a charge that has yet to reach the provider.
struct charge { std::string card; std::uint64_t cents = 0; }; KOMMANDER_FIELDS(charge, card, cents)
struct refund { std::string charge_id; };                     KOMMANDER_FIELDS(refund, charge_id)

enum class phase : std::uint8_t { empty, reserving, unapproved, charging, refunding,
                                  delivered, cancelled, refunded, unknown }; // the four ends
KOMMANDER_ENUM(phase, empty, reserving, unapproved, charging, refunding, delivered, cancelled, refunded, unknown)
/// `detail` is the receipt number if delivered, the reason if cancelled, and the charge's id from `refunding` on.
struct progress { phase now = phase::empty; std::string detail = {}; };
KOMMANDER_FIELDS(progress, now, detail)

using kommander::completed, kommander::rejected, kommander::unknown;
using kommander::context, kommander::not_yet, kommander::rejection;

struct order {
  place wanted;
  std::uint64_t cents = 0;
  progress state;

  auto on(const place& x, context& here) {
    step(phase::empty, phase::reserving, "the order exists");
    wanted = x;
    here.ask<stock>(x.article, take{x.pieces});
    return here.wait_for(get_outcome{});
  }
  void on(const rejected<take>& x) { state = {phase::cancelled, x.reason}; }
  void on(const completed<take, std::uint64_t>& x, context& here) {
    cents = x.value;
    state = {phase::unapproved};
    here.send_after("deadline", std::chrono::seconds{wanted.timeout_seconds}, cancel{"timed out"});
  }
  void on(const approve&, context& here) {
    step(phase::unapproved, phase::charging, "the order is not waiting for approval");
    here.emit("payment", charge{wanted.card, cents});
  }
  void on(const cancel& x, context& here) {
    if (state.now == phase::charging) return here.cancel("payment"); // continues with unknown<charge>
    if (state.now != phase::unapproved) throw rejection{"the order cannot be cancelled now"};
    settle({phase::cancelled, x.reason}, here);
  }
  void on(const completed<charge, std::string>& x, context& here) { settle({phase::delivered, x.value}, here); }
  void on(const rejected<charge>& x, context& here) { settle({phase::cancelled, x.reason}, here); }
  void on(const unknown<charge>& x, context& here) {
    settle({phase::refunding, x.id}, here);
    here.emit(refund{x.id});
  }
  void on(const completed<refund>&) { state.now = phase::refunded; }
  void on(const rejected<refund>&) { state.now = phase::unknown; }
  void on(const unknown<refund>&) { state.now = phase::unknown; }
  std::uint64_t on(const get_price&) const {
    if (state.now == phase::cancelled) throw rejection{state.detail};
    return state.now > phase::reserving ? cents : throw not_yet{};
  }
  progress on(const get_progress&) const { return state; }
  progress on(const get_outcome&) const { return state.now >= phase::delivered ? state : throw not_yet{}; }

  void step(phase from, phase to, const char* error) { state.now = state.now == from ? to : throw rejection{error}; }
  void settle(const progress& next, context& here) {
    state = next;
    here.cancel("deadline");
    if (state.now != phase::delivered) here.send<stock>(wanted.article, put_back{wanted.pieces});
  }
};
// clang-format on
KOMMANDER_FIELDS(order, wanted, cents, state)
KOMMANDER_DURABLE(order, place, approve, cancel, get_price, get_progress, get_outcome)

} // namespace example::shop
