/// A saga: a trip books a flight and a hotel, and charges a card. If a step fails, it
/// undoes the earlier ones.
#pragma once

#include <kommander/durable.hpp>

#include <cstdint>
#include <string>
#include <vector>

namespace example::travel {

using kommander::context;
using kommander::outcome_of;

/// Responds with the receipt of the payment.
struct book {
  std::string flight;
  std::string hotel;
  std::string card;
  std::string number; ///< Of the booking. Each booking needs a new one.
};
KOMMANDER_FIELDS(book, flight, hotel, card, number)

/// An effect, which returns the price in cents.
struct book_flight {
  std::string flight;
};
KOMMANDER_FIELDS(book_flight, flight)

/// An effect, which returns the price in cents.
struct book_hotel {
  std::string hotel;
};
KOMMANDER_FIELDS(book_hotel, hotel)

/// An effect, which returns the receipt.
struct charge {
  std::string card;
  std::uint64_t cents = 0;
};
KOMMANDER_FIELDS(charge, card, cents)

/// The effect that undoes a step. The service must also decline a call with this id that
/// has yet to reach it.
struct undo {
  std::string service;
  std::string call_id;
};
KOMMANDER_FIELDS(undo, service, call_id)

struct trip {
  book wanted;
  std::uint64_t cents = 0;
  std::vector<undo> compensations;
  kommander::promise<std::string> receipt;

  auto on(const book& request, context& here) {
    if (receipt.pending())
      throw kommander::rejection{"the trip is being booked"};
    if (request.number.empty())
      throw kommander::rejection{"the booking has no number"};
    wanted = request;
    here.emit(book_flight{wanted.flight}, id_for("airline"));
    receipt = here.make_promise<std::string>();
    return receipt;
  }

  void on(const outcome_of<book_flight, std::uint64_t>& result, context& here) {
    if (!finish_step("airline", result, here))
      return;
    cents += result.value();
    here.emit(book_hotel{wanted.hotel}, id_for("hotel"));
  }

  void on(const outcome_of<book_hotel, std::uint64_t>& result, context& here) {
    if (!finish_step("hotel", result, here))
      return;
    cents += result.value();
    here.emit(charge{wanted.card, cents}, id_for("bank"));
  }

  void on(const outcome_of<charge, std::string>& result, context& here) {
    if (!finish_step("bank", result, here))
      return;
    receipt.deliver(result.value());
    here.destroy();
  }

  /// Lets a service recognize a call that is repeated after a restore.
  kommander::idempotency_key id_for(const std::string& service) const {
    return kommander::idempotency_key{service + "-" + wanted.number};
  }

  /// Returns true if the step has succeeded. Otherwise ends the trip.
  bool finish_step(const char* service, const auto& result, context& here) {
    if (result.ok() || result.is_unknown()) // an unknown call may have taken effect
      compensations.push_back({service, result.id()});
    if (result.ok())
      return true;
    for (const auto& each : compensations)
      here.emit(each); // retried until it succeeds, also after destroy
    receipt.reject(result.reason());
    here.destroy();
    return false;
  }
};
KOMMANDER_FIELDS(trip, wanted, cents, compensations, receipt)
KOMMANDER_DURABLE(trip, book)

} // namespace example::travel
