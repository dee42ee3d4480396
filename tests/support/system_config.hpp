/// Configurations of actor systems that run the library.
#pragma once

#include <caf/actor_system_config.hpp>
#include <caf/io/middleman.hpp>

#include "kommander/kommander.hpp"

namespace kommander::test {

struct plain_config : caf::actor_system_config {
  plain_config() {
    setup(*this);
  }
};

struct middleman_config : caf::actor_system_config {
  middleman_config() {
    load<caf::io::middleman>();
    setup(*this);
  }
};

} // namespace kommander::test
