/// Releases of an application for the tests of kommanderctl and the console. The later ones add indexes or a unique key.
#pragma once

#include "kommander/kommander.hpp"

namespace indexed_orders {

enum class order_phase : std::uint8_t { reserving, charging, delivered };
KOMMANDER_ENUM(order_phase, reserving, charging, delivered)

using order_time = std::chrono::sys_time<std::chrono::milliseconds>;

/// Returns midnight on this day of January 2030.
inline order_time january(int day) {
  return std::chrono::sys_days{std::chrono::year{2030} / 1 / 1} + std::chrono::days{day - 1};
}

struct update {
  order_phase phase = order_phase::reserving;
  order_time since = {};
  std::string coupon = {};
};
KOMMANDER_FIELDS(update, phase, since, coupon)

struct cancel_order {};
KOMMANDER_FIELDS(cancel_order)

template <int Release>
struct order_of {
  order_phase phase = order_phase::reserving;
  order_time since;
  std::string coupon;

  void on(const update& next) {
    if (next.coupon == "expired")
      throw kommander::rejection{"the coupon has expired"};
    *this = {next.phase, next.since, next.coupon};
  }

  void on(const cancel_order&, kommander::context& here) {
    if (phase == order_phase::delivered)
      throw kommander::rejection{"the order is delivered"};
    here.destroy();
  }
};

using unindexed_order = order_of<1>;
KOMMANDER_FIELDS_AS(unindexed_order, "order", phase, since, coupon)
KOMMANDER_DURABLE(unindexed_order, update, cancel_order)

using order = order_of<2>;
KOMMANDER_FIELDS_AS(order, "order", phase, since, coupon)
KOMMANDER_DURABLE(order, update, cancel_order)
KOMMANDER_INDEX(order, by_phase, phase, since)
KOMMANDER_INDEX(order, by_coupon, coupon)

using order_with_unique_coupon = order_of<3>;
KOMMANDER_FIELDS_AS(order_with_unique_coupon, "order", phase, since, coupon)
KOMMANDER_DURABLE(order_with_unique_coupon, update, cancel_order)
KOMMANDER_UNIQUE(order_with_unique_coupon, by_used_coupon, coupon)

/// Too long for an index entry, so it holds up the backfill of `by_coupon`. Its state is also too large for a list.
inline update oversized_order() {
  return {.coupon = std::string(3000, 'x')};
}

} // namespace indexed_orders
