/// Chapter 14: accounts with an atomic transfer and a unique email address.
#include <kommander/service.hpp>

#include <cstdint>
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

void run(kommander::service& app) {
  kommander::durable_options options;
  options.offer_http<account, sign_up, transfer, get_balance>();
  options.offer_http(by_email);
  app.start_durable<account>(options);
  app.serve();
}

KOMMANDER_MAIN(run)
