/// Chapter 14: accounts with an atomic transfer and a unique email address, and a
/// workflow that ends in a transaction.
#include <kommander/service.hpp>

#include <cstdint>
#include <iostream>
#include <string>

using kommander::context;
using kommander::rejection;

struct sign_up {
  std::string email;
};
KOMMANDER_FIELDS(sign_up, email)

struct transfer {
  std::string to;
  std::uint32_t cents = 0;
};
KOMMANDER_FIELDS(transfer, to, cents)

struct credit {
  std::uint32_t cents = 0;
};
KOMMANDER_FIELDS(credit, cents)

struct get_balance {};
KOMMANDER_FIELDS(get_balance)

struct account {
  std::string email;
  std::int64_t balance = 0;

  void on(const sign_up& form) {
    if (!email.empty())
      throw rejection{"the account exists"};
    if (form.email.empty())
      throw rejection{"an account needs an email address"};
    email = form.email;
    balance = 500; // a welcome gift
  }

  void on(const transfer& order, context& ctx) {
    if (order.cents > balance)
      throw rejection{"not enough money"};
    if (order.to == ctx.name())
      throw rejection{"the receiver must be another account"};
    balance -= order.cents;
    ctx.transact<account>(order.to, credit{order.cents});
  }

  void on(const credit& order) {
    if (email.empty())
      throw rejection{"the receiver has no account"};
    balance += order.cents;
  }

  std::int64_t on(const get_balance&) const {
    return balance;
  }
};
KOMMANDER_FIELDS(account, email, balance)
KOMMANDER_DURABLE(account, sign_up, transfer, credit, get_balance)
KOMMANDER_UNIQUE(account, by_email, email)

struct charge {
  std::string card;
  std::uint32_t cents = 0;
};
KOMMANDER_FIELDS(charge, card, cents)

struct refund {
  std::string charge_id;
};
KOMMANDER_FIELDS(refund, charge_id)

struct add_funds {
  kommander::ref<account> to;
  std::string card;
  std::uint32_t cents = 0;
};
KOMMANDER_FIELDS(add_funds, to, card, cents)

struct top_up {
  add_funds wanted;
  kommander::promise<> response;

  auto on(const add_funds& request, context& ctx) {
    if (wanted.to.is_valid())
      throw rejection{"the top-up exists"};
    if (!request.to.is_valid())
      throw rejection{"the account has no valid name"};
    wanted = request;
    ctx.emit(charge{request.card, request.cents}, kommander::idempotency_key{ctx.name()});
    response = ctx.make_promise();
    return response;
  }

  void on(const kommander::outcome_of<charge>& charged, context& ctx) {
    if (charged.is_unknown()) {
      undo(charged.id(), charged.reason(), ctx);
    } else if (charged.is_rejected()) {
      response.reject(charged.reason());
    } else if (const auto& error = ctx.transaction_rejection()) {
      undo(charged.id(), error->message, ctx);
    } else {
      ctx.transact(wanted.to, credit{wanted.cents});
      response.deliver();
    }
  }

  void undo(const std::string& charge_id, const std::string& reason, context& ctx) {
    ctx.emit(refund{charge_id});
    response.reject(reason);
  }
};
KOMMANDER_FIELDS(top_up, wanted, response)
KOMMANDER_DURABLE(top_up, add_funds)

/// These two stand in for the calls to a payment provider.
void charge_card(const charge& order, const kommander::effect_info& call) {
  std::cout << "charge " << call.id << ": " << order.cents << " cents\n" << std::flush;
}

void refund_card(const refund& order, const kommander::effect_info&) {
  std::cout << "refund " << order.charge_id << '\n' << std::flush;
}

void run(kommander::service& app) {
  kommander::durable_options options;
  options.offer_http<account, sign_up, transfer, get_balance>();
  options.offer_http(by_email);
  options.offer_http<top_up, add_funds>();
  options.on_effect<charge>(charge_card).on_effect<refund>(refund_card);
  app.start_durable<account, top_up>(options);
  app.serve();
}

KOMMANDER_MAIN(run)
