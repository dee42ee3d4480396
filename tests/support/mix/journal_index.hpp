/// The parts of the checker, and the index of the journals that they share.
#pragma once

#include <spdlog/fmt/fmt.h>

#include "tests/support/mix/checker.hpp"

namespace kommander::mix {

/// An entry in its journal.
struct place {
  std::uint32_t actor = 0;
  std::size_t position = 0;
  const entry* content = nullptr;
};

struct placed_output {
  place by;
  const output* content = nullptr;
};

/// Refers to the journals, which must outlive it.
struct journal_index {
  explicit journal_index(const std::vector<journal>& all);

  const std::vector<journal>& journals;
  std::vector<place> entries;              ///< By actor, and then in order.
  std::map<task_id, place> handled;        ///< The first entry with each id.
  std::map<task_id, placed_output> issued; ///< Messages, asks and timers.
  std::map<task_id, placed_output> ended;  ///< Cancelled timers and settled promises.
};

/// A transaction has the id of its coordinator's entry. Any other entry is a transaction by itself.
inline task_id transaction_of(const entry& each) {
  return each.kind == act::enlist ? parent_of(each.id) : each.id;
}

// In delivery.cpp. Each check relies on those before it.
void check_causes(const history& given, const journal_index& index, complaints& out);
void check_results(const history& given, const journal_index& index, complaints& out);
void check_channel_order(const history& given, const journal_index& index, complaints& out);

// In serial_order.cpp.
void check_views(const history& given, const journal_index& index, complaints& out);
void check_serial_order(const history& given, const journal_index& index, complaints& out);

} // namespace kommander::mix
