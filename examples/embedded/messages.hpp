/// The application's own CAF messages. `inspect_each` lets them compile with CAF 0.17 and
/// 1.x; an application for one of the two can keep the `inspect` functions that it has.
#pragma once

#include <cstdint>
#include <string>

#include <caf/all.hpp>
#include <kommander/kommander.hpp>

namespace warehouse {

/// Adds pieces of an article, or takes them out if the number is negative.
struct change {
  std::string article;
  std::int32_t pieces = 0;
};

/// Asks how many pieces there are.
struct lookup {
  std::string article;
};

auto inspect(auto& f, change& x) {
  return kommander::cafx::inspect_each(f, x.article, x.pieces);
}

auto inspect(auto& f, lookup& x) {
  return kommander::cafx::inspect_each(f, x.article);
}

} // namespace warehouse

CAF_BEGIN_TYPE_ID_BLOCK(warehouse_types, caf::first_custom_type_id)
CAF_ADD_TYPE_ID(warehouse_types, (warehouse::change))
CAF_ADD_TYPE_ID(warehouse_types, (warehouse::lookup))
CAF_END_TYPE_ID_BLOCK(warehouse_types)
