/// Chapter 10: a payment whose caller awaits the receiver's verdict.
#include <kommander/service.hpp>

#include <cstdint>

using kommander::context;
using kommander::outcome_of;
using kommander::rejection;

struct debit {
  std::uint32_t cents = 0;
};
KOMMANDER_FIELDS(debit, cents)

struct credit {
  std::uint32_t cents = 0;
};
KOMMANDER_FIELDS(credit, cents)

struct give_back {
  std::uint32_t cents = 0;
};
KOMMANDER_FIELDS(give_back, cents)

struct close_account {};
KOMMANDER_FIELDS(close_account)

struct account {
  std::int64_t balance = 0;
  bool is_closed = false;

  std::int64_t on(const debit& request) {
    if (request.cents > balance)
      throw rejection{"not enough money"};
    balance -= request.cents;
    return balance;
  }

  void on(const credit& request) {
    if (is_closed)
      throw rejection{"the account is closed"};
    balance += request.cents;
  }

  /// A compensation, so it must not be rejected.
  void on(const give_back& request) {
    balance += request.cents;
  }

  void on(const close_account&) {
    is_closed = true;
  }
};
KOMMANDER_FIELDS(account, balance, is_closed)
KOMMANDER_DURABLE(account, debit, credit, give_back, close_account)

/// Responds with the payer's new balance.
struct pay {
  kommander::ref<account> from;
  kommander::ref<account> to;
  std::uint32_t cents = 0;
};
KOMMANDER_FIELDS(pay, from, to, cents)

struct payment {
  pay wanted;
  std::int64_t new_balance = 0;
  kommander::promise<std::int64_t> response;

  auto on(const pay& request, context& ctx) {
    if (response.pending())
      throw rejection{"the payment is in progress"};
    if (!request.to.is_valid())
      throw rejection{"the receiver has no valid name"};
    wanted = request;
    ctx.ask(wanted.from, debit{wanted.cents});
    response = ctx.make_promise<std::int64_t>();
    return response;
  }

  void on(const outcome_of<debit, std::int64_t>& result, context& ctx) {
    if (result.ok()) {
      new_balance = result.value();
      ctx.ask(wanted.to, credit{wanted.cents});
    } else {
      response.reject(result.reason());
      ctx.destroy();
    }
  }

  void on(const outcome_of<credit>& result, context& ctx) {
    if (result.ok()) {
      response.deliver(new_balance);
    } else {
      ctx.send(wanted.from, give_back{wanted.cents});
      response.reject(result.reason());
    }
    ctx.destroy();
  }
};
KOMMANDER_FIELDS(payment, wanted, new_balance, response)
KOMMANDER_DURABLE(payment, pay)

void run(kommander::service& app) {
  kommander::durable_options options;
  options.offer_http<account, credit, close_account>();
  options.offer_http<payment, pay>();
  app.start_durable<account, payment>(options);
  app.serve();
}

KOMMANDER_MAIN(run)
