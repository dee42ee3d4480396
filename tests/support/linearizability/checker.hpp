/// Decides whether a history of registers is linearizable: whether there is an order of the operations, each at one
/// moment between its invocation and its response, in which every response is right. Pure.
///
/// A search over all orders (Wing and Gong, "Testing and verifying linearizable objects", 1993) that never looks twice
/// at the same set of ordered operations with the same value (Lowe, "Testing for linearizability", 2017), one register
/// at a time (locality: Herlihy and Wing, "Linearizability: a correctness condition for concurrent objects", 1990).
#pragma once

#include <cstddef>
#include <string>

#include "tests/support/linearizability/history.hpp"

namespace kommander::linearizability {

enum class verdict : std::uint8_t {
  linearizable,
  violated,
  unknown, ///< The search reached its limit. Callers must treat this as a failure.
};

struct check_result {
  verdict response = verdict::linearizable;
  std::string why;        ///< The register and the longest order; empty if linearizable.
  std::size_t states = 0; ///< Visited states of all registers.

  [[nodiscard]] bool ok() const noexcept {
    return response == verdict::linearizable;
  }
};

/// Checks the operations of `all`, which may be in any order. `states_max` limits the states per register, and thus
/// time and memory: at most `states_max` × operations / 8 bytes.
check_result check(const history& all, std::size_t states_max = 1'000'000);

} // namespace kommander::linearizability
