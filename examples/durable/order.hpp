/// A saga: an order reserves goods, books a van and charges a wallet. If a step fails, the earlier ones are
/// compensated.
#pragma once

#include <kommander/durable.hpp>

#include <chrono>
#include <cstdint>
#include <string>

namespace example::shop {

// clang-format off
struct fill { std::uint32_t amount = 0; };     KOMMANDER_FIELDS(fill, amount)
struct take { std::uint32_t amount = 0; };     KOMMANDER_FIELDS(take, amount)
struct put_back { std::uint32_t amount = 0; }; KOMMANDER_FIELDS(put_back, amount)
/// Reply to `take` and `put_back`.
struct confirmed {};                           KOMMANDER_FIELDS(confirmed)
struct get_amount {};                          KOMMANDER_FIELDS(get_amount)
// clang-format on

/// A countable resource: items in stock, slots in a van, or cents in a wallet.
struct supply {
  std::uint64_t amount = 0;

  void on(const fill& message) {
    amount += message.amount;
  }

  void on(const take& message, kommander::context& here) {
    if (message.amount > amount)
      throw kommander::rejection{here.name() + " has too little"}; // the sender gets `rejected<take>`
    amount -= message.amount;
    here.reply(confirmed{});
  }

  void on(const put_back& message, kommander::context& here) {
    amount += message.amount;
    here.reply(confirmed{});
  }

  std::uint64_t on(const get_amount&) const {
    return amount;
  }
};
KOMMANDER_FIELDS(supply, amount)
KOMMANDER_DURABLE(supply, fill, take, put_back, get_amount)

using source = kommander::ref<supply>;

// clang-format off
enum class phase : std::uint8_t { empty, taking_goods, booking_van, unpaid, charging, paid, // happy path
                                  freeing_van, returning_goods, cancelled };                // compensation
struct place { source article, van; std::uint32_t pieces = 0, cents = 0; std::uint16_t seconds_to_pay = 900; };
KOMMANDER_FIELDS(place, article, van, pieces, cents, seconds_to_pay)
struct pay { source wallet; }; KOMMANDER_FIELDS(pay, wallet)
struct overdue {};             KOMMANDER_FIELDS(overdue)
struct get_progress {};        KOMMANDER_FIELDS(get_progress)
struct progress { phase now = phase::empty; std::string why_cancelled = {}; };
KOMMANDER_FIELDS(progress, now, why_cancelled)
// clang-format on

/// Each message arrives exactly once, so no step needs a timeout, a retry, or a check for duplicates.
struct order {
  place wanted;
  progress state;

  void on(const place& message, kommander::context& here) {
    if (state.now != phase::empty)
      throw kommander::rejection{"the order exists"};
    if (!message.van.is_valid()) // a later step would throw, and leave the order half done
      throw kommander::rejection{"the van has no valid name"};
    wanted = message;
    begin(phase::taking_goods, wanted.article, take{wanted.pieces}, here);
  }

  void on(const pay& message, kommander::context& here) {
    if (state.now != phase::unpaid)
      throw kommander::rejection{"the order does not wait for a payment"};
    here.cancel("payment");
    begin(phase::charging, message.wallet, take{wanted.cents}, here);
  }

  void on(const confirmed&, kommander::context& here) {
    switch (state.now) {
      case phase::taking_goods: return begin(phase::booking_van, wanted.van, take{1}, here);
      case phase::booking_van:
        state.now = phase::unpaid;
        return here.send_after("payment", std::chrono::seconds{wanted.seconds_to_pay}, overdue{});
      case phase::charging: state.now = phase::paid; return;
      case phase::freeing_van: return begin(phase::returning_goods, wanted.article, put_back{wanted.pieces}, here);
      case phase::returning_goods: state.now = phase::cancelled; return;
      default: throw kommander::rejection{"the order waits for no confirmation"};
    }
  }

  void on(const kommander::rejected<take>& step, kommander::context& here) {
    undo(step.reason, here);
  }

  void on(const overdue&, kommander::context& here) {
    undo("the payment is overdue", here);
  }

  progress on(const get_progress&) const {
    return state;
  }

private:
  template <class Message>
  void begin(phase next, const source& to, const Message& message, kommander::context& here) {
    state.now = next;
    here.send(to, message);
  }

  void undo(const std::string& reason, kommander::context& here) {
    state.why_cancelled = reason;
    if (state.now == phase::taking_goods)
      state.now = phase::cancelled;
    else if (state.now == phase::booking_van)
      begin(phase::returning_goods, wanted.article, put_back{wanted.pieces}, here);
    else
      begin(phase::freeing_van, wanted.van, put_back{1}, here);
  }
};
KOMMANDER_FIELDS(order, wanted, state)
KOMMANDER_DURABLE(order, place, pay, confirmed, overdue, get_progress)

} // namespace example::shop
