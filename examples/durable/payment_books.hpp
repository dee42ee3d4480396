/// The books of a payment provider. The first request with an id decides it, so retries
/// and late requests are harmless.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace example::shop {

/// Not thread-safe.
struct payment_books {
  struct payment {
    std::string order = {};
    std::uint64_t cents = 0; ///< What the provider holds: 0 if declined or refunded.
    std::optional<std::string> receipt = {}; ///< Unset if declined or refunded.
  };

  std::map<std::string, payment> payments = {}; ///< By charge id.

  /// Returns the receipt number, or nothing if the card is named "declined" or the id has
  /// been refunded.
  std::optional<std::string> charge(const std::string& id, const std::string& order,
                                    const std::string& card, std::uint64_t cents) {
    auto receipt = "receipt-" + std::to_string(payments.size() + 1);
    auto decided = card == "declined" ? payment{order} : payment{order, cents, receipt};
    return payments.try_emplace(id, decided).first->second.receipt;
  }

  /// Also records an id that it has never seen, because its charge may still be on the
  /// way.
  void refund(const std::string& id) {
    payments[id].cents = 0;
    payments[id].receipt.reset();
  }
};

} // namespace example::shop
