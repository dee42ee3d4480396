/// Tests the invoice, on its own and in a simulated cluster. The test kit also works with any test framework.
#include "invoice.hpp"

#include <kommander/testing/durable.hpp>

#include <cstdlib>
#include <iostream>

using namespace billing;
using namespace std::chrono_literals;
namespace testing = kommander::testing;

namespace {

constexpr auto require = testing::cluster::require;

void a_declined_invoice_can_be_paid_once() {
  testing::standalone_actor<invoice> bill;
  auto first = bill.call_async(pay{"expired", 500});
  bill.reject<charge>("declined");
  auto second = bill.call_async(pay{"visa", 500});
  bill.complete<charge>("receipt-1");
  require(first->value->error().message == "declined", "the first caller learns that the card was declined");
  require(second->value->value() == "receipt-1", "the second card pays the invoice");
  require(!bill.call(pay{"visa", 500}) && bill.pending_calls<charge>().empty(), "a paid invoice is not charged again");
}

void a_payment_survives_a_crash_of_the_leader() {
  auto placeholder = [](const charge&, const kommander::effect_info&) { return std::string{}; };
  testing::durable_cluster<invoice> nodes{{}, make_options(placeholder)};
  auto provider = nodes.script<charge, std::string>();
  provider.hang().fail("HTTP status 503").complete("receipt-1");

  auto payment = nodes.call_async<invoice>("1", pay{"visa", 500}, {.wait = 2min});
  nodes.run_for(1s); // virtual time
  require(provider.attempts().size() == 1, "the first attempt is in flight");
  nodes.crash(nodes.leader_of<invoice>("1"));

  require(*nodes.await(payment, 2min) == "receipt-1", "another node finishes the payment");
  for (const auto& attempt : provider.attempts())
    require(attempt.info.id == "invoice-1-1", "the provider can deduplicate the attempts");
}

} // namespace

int main() try {
  a_declined_invoice_can_be_paid_once();
  a_payment_survives_a_crash_of_the_leader();
} catch (const std::exception& error) {
  std::cerr << "failed: " << error.what() << '\n';
  return EXIT_FAILURE;
}
