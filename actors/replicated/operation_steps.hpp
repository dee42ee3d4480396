/// The steps that an operation performs in its partitions, as `control` entries in their logs. They depend only on the
/// operation record and the map, so every leader of partition 0 takes the same steps. Pure.
#pragma once

#include <vector>

#include "actors/replicated/ownership.hpp"
#include "kommander/partition_map.hpp"

namespace kommander {

/// Returns the part of the source's state that moves. For a removal that is everything, with no target.
moving_state moving_state_of(const operation_info& operation);

/// True if the library copies state: sessions and undecided proposals, and the data unless the application moves it.
/// Otherwise, `copying` and `fencing` end after their steps.
inline bool copies_state(const operation_info& operation) noexcept {
  return operation.kind == operation_kind::split || operation.kind == operation_kind::merge;
}

inline bool can_roll_back(operation_phase phase) noexcept {
  return phase == operation_phase::copying || phase == operation_phase::fencing;
}

struct partition_step {
  partition_id where;
  ownership_step what = ownership_step::fence;

  friend bool operator==(const partition_step&, const partition_step&) = default;
};

/// Returns the steps of the current phase in order, except the copy itself.
std::vector<partition_step> current_phase_steps(const operation_info& operation);

/// Returns the phase after the current one, or the same phase if the operation has ended.
operation_phase next_phase(const operation_info& operation) noexcept;

/// Returns the entry for any step but `import`, which carries exported data. In `map`, the operation must be in the
/// phase that this step belongs to.
ownership_change change_of(ownership_step what, const operation_info& operation, const partition_map& map);

} // namespace kommander
