/// Message types of an application, registered as CAF's manual says. Whether the library's headers come before or after
/// this one must not matter.
#pragma once

#include <caf/all.hpp>

#include <cstdint>
#include <string>

#include "kommander/detail/caf/inspect.hpp" // has no type ids

namespace my_app {

struct greeting {
  std::string text;
  std::uint32_t number = 0;
};

struct farewell {
  std::string text;
};

farewell response_to(const greeting&); ///< Only declared, for `kommander::call`.

template <class Inspector>
auto inspect(Inspector& f, greeting& x) {
  return kommander::cafx::inspect_each(f, x.text, x.number);
}

template <class Inspector>
auto inspect(Inspector& f, farewell& x) {
  return kommander::cafx::inspect_each(f, x.text);
}

} // namespace my_app

CAF_BEGIN_TYPE_ID_BLOCK(my_app, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(my_app, (my_app::greeting))
CAF_ADD_TYPE_ID(my_app, (my_app::farewell))
CAF_END_TYPE_ID_BLOCK(my_app)
