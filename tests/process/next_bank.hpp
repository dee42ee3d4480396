/// Second release of the bank in examples/durable: an account has a new field, and a new message sets it. The reservations
/// are only kept, because the test makes none.
#pragma once

#include "examples/durable/bank.hpp"

namespace process_test::next_bank {

using example::bank::credit;
using example::bank::deposit;
using example::bank::get_funds;
using example::bank::transfer;

struct allow_overdraft {
  std::int64_t cents = 0;
};
KOMMANDER_FIELDS(allow_overdraft, cents)

struct account {
  std::int64_t balance = 0;
  std::map<std::string, std::int64_t> reservations = {};
  std::optional<std::int64_t> overdraft = {};

  std::int64_t on(const deposit& order, kommander::context& here) {
    here.emit(example::bank::mail{order.cents});
    return balance += order.cents;
  }

  std::int64_t on(const transfer& order, kommander::context& here) {
    if (order.cents > balance + overdraft.value_or(5))
      throw kommander::rejection{"not enough money"};
    here.send<account>(order.to, credit{order.cents});
    return balance -= order.cents;
  }

  void on(const credit& order) {
    balance += order.cents;
  }

  example::bank::funds on(const get_funds&) const {
    return {balance};
  }

  /// Returns the previous value.
  std::int64_t on(const allow_overdraft& order) {
    return std::exchange(overdraft, order.cents).value_or(5);
  }
};
KOMMANDER_FIELDS(account, balance, reservations, overdraft)
KOMMANDER_DURABLE(account, deposit, transfer, credit, get_funds, allow_overdraft)

} // namespace process_test::next_bank
