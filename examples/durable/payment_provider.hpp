/// An unreliable payment provider for the shop, as an HTTP service.
#pragma once

#include "payment_books.hpp"

#include <httplib.h>
#include <nlohmann/json.hpp>

#include <chrono>
#include <mutex>
#include <random>
#include <thread>

namespace example::shop {

/// Thread-safe.
class payment_provider {
public:
  /// `fault_percent` of the requests go wrong. The card "silent" never gets a response.
  explicit payment_provider(unsigned long fault_percent)
    : fault_percent_{fault_percent} {}

  /// Handles `/charge` and `/refund`.
  void serve(const httplib::Request& request, httplib::Response& response) {
    using namespace std::chrono_literals;
    auto injected = choose_fault(request);
    std::this_thread::sleep_for(injected == fault::books_late ? 3000ms : 200ms);
    std::optional<std::string> result;
    if (injected != fault::fails)
      result = book(request);
    if (injected == fault::never_responds)
      std::this_thread::sleep_for(3s); // the caller has hung up by then

    if (injected != fault::none)
      respond(response, 503, "unavailable");
    else if (!result)
      respond(response, 402, "the card is declined");
    else
      respond(response, 200, *result);
  }

  /// Returns the cents that the provider holds for each order.
  std::string books_json() {
    std::lock_guard lock{mutex_};
    std::map<std::string, std::uint64_t> cents;
    for (const auto& [id, payment] : books_.payments)
      cents[payment.order] += payment.cents;
    return nlohmann::json(cents).dump() + "\n";
  }

private:
  enum class fault { none, fails, books_late, never_responds };

  fault choose_fault(const httplib::Request& request) const {
    if (request.get_param_value("card") == "silent")
      return fault::never_responds;
    std::random_device random;
    if (random() % 100 >= fault_percent_)
      return fault::none;
    constexpr fault faults[] = {fault::fails, fault::books_late, fault::never_responds};
    return faults[random() % std::size(faults)];
  }

  /// Returns the body of the response, or nothing if the card is declined.
  std::optional<std::string> book(const httplib::Request& request) {
    auto field = [&](const char* name) { return request.get_param_value(name); };
    std::lock_guard lock{mutex_};
    if (request.path == "/refund") {
      books_.refund(field("id"));
      return "";
    }
    auto cents = std::stoull(field("cents"));
    return books_.charge(field("id"), field("order"), field("card"), cents);
  }

  static void respond(httplib::Response& response, int status, const std::string& text) {
    response.status = status;
    response.set_content(text, "text/plain");
  }

  unsigned long fault_percent_;
  std::mutex mutex_;
  payment_books books_;
};

} // namespace example::shop
