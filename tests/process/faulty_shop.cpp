// A shop whose orders get stuck in three ways, as in docs/operations/stuck-actor.md.
#include <sys/resource.h>

#include <csignal>

#include "kommander/durable.hpp"
#include "kommander/service.hpp"

namespace faulty_shop {

using kommander::context, kommander::rejection;

// clang-format off
struct fill { std::uint32_t pieces = 0; };    KOMMANDER_FIELDS(fill, pieces)
struct reserve { std::uint32_t pieces = 0; }; KOMMANDER_FIELDS(reserve, pieces)
struct serve_backorder { std::string order; }; KOMMANDER_FIELDS(serve_backorder, order)
struct reserved { std::uint32_t cents = 0; }; KOMMANDER_FIELDS(reserved, cents)
struct pay { std::string provider; };         KOMMANDER_FIELDS(pay, provider)
struct remind {};                             KOMMANDER_FIELDS(remind)
struct charge { std::string provider; std::uint32_t cents = 0; }; KOMMANDER_FIELDS(charge, provider, cents)
struct place { std::string article; std::uint32_t pieces = 1, instalments = 1; std::string provider = "newpay"; };
KOMMANDER_FIELDS(place, article, pieces, instalments, provider)
enum class stage : std::uint8_t { empty, reserving, unpaid, charging, delivered };
KOMMANDER_ENUM(stage, empty, reserving, unpaid, charging, delivered)
// clang-format on

struct stock {
  std::uint32_t pieces = 0;
  kommander::table<std::string, reserve> backorders;

  /// The first bug: it forgets the backorders.
  void on(const fill& x) {
    pieces += x.pieces;
  }
  void on(const reserve& x, context& here) {
    if (!here.sender())
      throw rejection{"only an order can reserve"};
    backorders.put(here.sender()->name, x);
    if (x.pieces <= pieces)
      on(serve_backorder{here.sender()->name}, here);
  }
  void on(const serve_backorder& x, context& here);
};
KOMMANDER_FIELDS(stock, pieces, backorders)
KOMMANDER_DURABLE(stock, fill, reserve, serve_backorder)

struct order {
  place wanted;
  stage phase = stage::empty;
  std::uint32_t cents_per_instalment = 0;

  void on(const place& x, context& here) {
    step(stage::empty, stage::reserving, "the order exists");
    wanted = x;
    here.send<stock>(x.article, reserve{x.pieces});
    here.send_every("reminder", std::chrono::hours{24}, remind{});
  }
  /// The second bug: nobody has checked the divisor.
  void on(const reserved& x, context& here) {
    step(stage::reserving, stage::unpaid, "the order is not waiting for goods");
    if (wanted.instalments == 0)
      std::raise(SIGFPE); // not every CPU traps on a division by zero
    cents_per_instalment = x.cents / wanted.instalments;
    on(pay{wanted.provider}, here);
  }
  void on(const pay& x, context& here) {
    step(stage::unpaid, stage::charging, "only an order in the phase unpaid can start a payment");
    wanted.provider = x.provider;
    here.emit("payment", charge{x.provider, cents_per_instalment});
  }
  void on(const kommander::outcome_of<charge>& result, context& here) {
    if (result.is_rejected() || result.is_unknown()) {
      phase = stage::unpaid;
      return;
    }
    phase = stage::delivered;
    here.cancel("reminder");
  }
  void on(const remind&) {}

  void step(stage from, stage to, const char* error) {
    phase = phase == from ? to : throw rejection{error};
  }
};
KOMMANDER_FIELDS(order, wanted, phase, cents_per_instalment)
KOMMANDER_DURABLE(order, place, reserved, pay, remind)

void stock::on(const serve_backorder& x, context& here) {
  auto wanted = backorders.get(x.order);
  if (!wanted || wanted->pieces > pieces)
    throw rejection{wanted ? "out of stock" : "there is no such backorder"};
  pieces -= wanted->pieces;
  backorders.erase(x.order);
  here.send<order>(x.order, reserved{wanted->pieces * 500});
}

void run(kommander::service& app) {
  rlimit no_core_dumps{};
  ::setrlimit(RLIMIT_CORE, &no_core_dumps);
  kommander::durable_options options;
  options.keep_history<order>().keep_history<stock>();
  options.on_effect<charge>([](const charge& x, const kommander::effect_info&) {
    if (x.provider != "newpay")
      throw std::runtime_error{x.provider + ": 503 Service Unavailable"};
  });
  options.offer_http<order, place>();
  options.offer_http<stock, fill>();
  app.start_durable<order, stock>(options);
  app.serve();
}

} // namespace faulty_shop

KOMMANDER_MAIN(faulty_shop::run)
