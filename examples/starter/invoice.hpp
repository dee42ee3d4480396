/// A durable actor: an invoice that is paid at most once, through an external payment provider.
#pragma once

#include <kommander/durable.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

namespace billing {

/// Pays the invoice, and responds with the receipt.
struct pay {
  std::string card;
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(pay, card, cents)

/// Responds with the receipt, whoever has paid. Waits while a payment is in progress.
struct get_receipt {};
KOMMANDER_FIELDS(get_receipt)

/// The effect that calls the provider. Its result is the receipt.
struct charge {
  std::string card;
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(charge, card, cents)

/// After `unknown`, the card may have been charged. An operator must ask the provider, and then correct the state.
enum class phase { open, charging, paid, declined, unknown };
KOMMANDER_ENUM(phase, open, charging, paid, declined, unknown)

struct invoice {
  phase state = phase::open;
  std::string receipt;
  kommander::promise<std::string> payment; // the response to the current `pay`
  std::int32_t charges = 0;                // including the declined ones

  auto on(const pay& request, kommander::context& here) {
    if (request.cents < 1)
      throw kommander::rejection{"the amount must be at least one cent"};
    if (state != phase::open && state != phase::declined)
      throw kommander::rejection{"the invoice already has a payment"};
    state = phase::charging;
    ++charges;
    // With this id, the provider recognizes the payment even if a customer makes it again after a restore.
    kommander::idempotency_key id{"invoice-" + here.name() + "-" + std::to_string(charges)};
    here.emit(charge{request.card, request.cents}, id); // runs only after the new state is committed
    payment = here.make_promise<std::string>();
    return payment;
  }

  void on(const kommander::outcome_of<charge, std::string>& result) {
    if (result.ok()) {
      state = phase::paid;
      receipt = result.value();
    } else {
      state = result.is_unknown() ? phase::unknown : phase::declined;
    }
    payment.deliver(result);
  }

  std::string on(const get_receipt&) const {
    if (state == phase::charging)
      throw kommander::not_yet{};
    if (state != phase::paid)
      throw kommander::rejection{"the invoice has no receipt"};
    return receipt;
  }
};
KOMMANDER_FIELDS(invoice, state, receipt, payment, charges)
KOMMANDER_DURABLE(invoice, pay, get_receipt)

/// Returns the options that the program and its tests share. A charge is retried until the provider accepts or declines it.
kommander::durable_options make_options(auto charge_card) {
  using namespace std::chrono_literals;
  kommander::durable_options options;
  options.offer_http<invoice, pay, get_receipt>();
  options.on_effect<charge>(std::move(charge_card), {.timeout = 10s, .backoff_max = 30s});
  return options;
}

} // namespace billing
