/// Monitoring of an actor that may outlive its observer.
#pragma once

#include <caf/actor_addr.hpp>
#include <caf/actor_cast.hpp>
#include <caf/scheduled_actor.hpp>

namespace kommander::cafx {

/// Monitors `other` until `self` terminates. CAF removes a monitor only when `other` terminates, and until then its weak
/// handle pins all the memory of `self`. An actor whose monitors come and go calls `demonitor` in `on_exit` instead.
template <class Handle>
void monitor_until_exit(caf::scheduled_actor* self, const Handle& other) {
  self->monitor(other);
  self->attach_functor([self, address = caf::actor_cast<caf::actor_addr>(other)] { self->demonitor(address); });
}

} // namespace kommander::cafx
