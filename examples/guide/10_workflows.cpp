/// Chapter 10: a payment between two accounts, whose caller awaits the receiver's verdict.
#include <kommander/service.hpp>

#include <cstdint>
#include <optional>
#include <string>

using kommander::completed, kommander::context, kommander::not_yet, kommander::rejected, kommander::rejection;

// clang-format off
struct debit { std::uint32_t cents = 0; };     KOMMANDER_FIELDS(debit, cents)
struct credit { std::uint32_t cents = 0; };    KOMMANDER_FIELDS(credit, cents)
struct give_back { std::uint32_t cents = 0; }; KOMMANDER_FIELDS(give_back, cents)
struct close_account {};                       KOMMANDER_FIELDS(close_account)

struct account {
  std::int64_t balance = 0;
  bool is_closed = false;

  std::int64_t on(const debit& x) { return x.cents <= balance ? balance -= x.cents : throw rejection{"not enough money"}; }
  void on(const credit& x) { balance += is_closed ? throw rejection{"the account is closed"} : x.cents; }
  void on(const give_back& x) { balance += x.cents; } // a compensation must not be rejected
  void on(const close_account&) { is_closed = true; }
};
KOMMANDER_FIELDS(account, balance, is_closed)
KOMMANDER_DURABLE(account, debit, credit, give_back, close_account)

struct pay { kommander::ref<account> from, to; std::uint32_t cents = 0; }; KOMMANDER_FIELDS(pay, from, to, cents)
struct get_result {};                                                      KOMMANDER_FIELDS(get_result)

struct payment {
  std::optional<pay> wanted;
  std::int64_t rest = 0; // the payer's new balance
  bool is_paid = false;
  std::optional<std::string> error;

  auto on(const pay& x, context& ctx) {
    if (wanted) throw rejection{"the payment exists"};
    if (!x.to.is_valid()) throw rejection{"the receiver has no valid name"};
    wanted = x;
    ctx.ask(x.from, debit{x.cents});
    return ctx.wait_for(get_result{});
  }
  void on(const rejected<debit>& x) { error = x.reason; }
  void on(const completed<debit, std::int64_t>& x, context& ctx) {
    rest = x.value;
    ctx.ask(wanted->to, credit{x.message.cents});
  }
  void on(const completed<credit>&) { is_paid = true; }
  void on(const rejected<credit>& x, context& ctx) {
    error = x.reason;
    ctx.send(wanted->from, give_back{x.message.cents});
  }
  std::int64_t on(const get_result&) const {
    if (error) throw rejection{*error};
    if (!is_paid) throw not_yet{};
    return rest;
  }
};
KOMMANDER_FIELDS(payment, wanted, rest, is_paid, error)
KOMMANDER_DURABLE(payment, pay, get_result)
// clang-format on

void run(kommander::service& app) {
  kommander::durable_options options;
  options.offer_http<account, credit, close_account>();
  options.offer_http<payment, pay, get_result>();
  app.start_durable<account, payment>(options);
  app.serve();
}

KOMMANDER_MAIN(run)
