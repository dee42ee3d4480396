#include "actors/replicated/operation_steps.hpp"

namespace kommander {

moving_state moving_state_of(const operation_info& operation) {
  moving_state result;
  result.operation = operation.id;
  result.source = operation.source;
  result.target = operation.target;
  result.routed = operation.routed;
  if (operation.routed)
    result.range = operation.moving;
  result.all = operation.kind == operation_kind::merge || operation.kind == operation_kind::remove;
  return result;
}

std::vector<partition_step> current_phase_steps(const operation_info& operation) {
  using step = ownership_step;
  switch (operation.phase) {
    case operation_phase::copying:
      // A new partition first elects a leader, so that writes do not wait for the election behind the fence.
      return {{operation.target, step::ready}};
    case operation_phase::fencing: return {{operation.source, step::fence}};
    case operation_phase::committed:
      // The target first: until it serves, only the source has the data.
      if (operation.kind == operation_kind::split)
        return {{operation.target, step::activate}, {operation.source, step::release}};
      if (operation.kind == operation_kind::merge)
        return {{operation.target, step::activate}};
      return {}; // a removed partition accepts no entries
    case operation_phase::rolling_back:
      if (operation.kind == operation_kind::merge)
        return {{operation.source, step::unfence}, {operation.target, step::discard}};
      return {{operation.source, step::unfence}}; // the target of a split is removed with its data
    default: return {};
  }
}

operation_phase next_phase(const operation_info& operation) noexcept {
  switch (operation.phase) {
    case operation_phase::copying: return operation_phase::fencing;
    case operation_phase::fencing: return operation_phase::committed;
    case operation_phase::committed: return operation_phase::done;
    case operation_phase::rolling_back: return operation_phase::failed;
    default: return operation.phase;
  }
}

ownership_change change_of(ownership_step what, const operation_info& operation, const partition_map& map) {
  ownership_change result;
  result.step = what;
  result.what = moving_state_of(operation);
  auto at_target = what == ownership_step::activate || what == ownership_step::discard;
  result.current = at_target ? operation.target_generation : operation.source_generation;
  if (what == ownership_step::activate || what == ownership_step::release) {
    const auto* owner = map.find(at_target ? operation.target : operation.source);
    if (owner != nullptr && owner->routed)
      result.owns = owner->range;
  }
  if (what == ownership_step::activate)
    result.machine_version = map.machine_version;
  result.without_data = (at_target || what == ownership_step::release) && operation.application_moves_data;
  return result;
}

} // namespace kommander
