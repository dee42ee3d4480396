/// Publishes the failure detector's view to the node and its actors.
#pragma once

#include "actors/swim/liveness.hpp"
#include "kommander/detail/caf_compat.hpp"

namespace kommander {

struct liveness_changed {
  liveness_view_ptr view; ///< New view; not null.
};

} // namespace kommander

KOMMANDER_LOCAL_MESSAGE(20'420, kommander::liveness_changed)
