/// Conformance tests for an application's state machine. They work with any test framework, or none:
///
///     for (const auto& x : kommander::testing::machine_conformance_cases())
///       if (auto error = x.run(fixture); !error.empty())
///         report(x.name, error);
///
/// The cases act like a node: they replay entries after a restart, transfer snapshots and move keys between two
/// partitions. Cases for interfaces that the state machine lacks pass trivially.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "kommander/state_machine.hpp"

namespace kommander::testing {

/// The state machine under test, with sample entries and queries.
struct machine_conformance_fixture {
  caf::actor_system* system = nullptr; ///< Actor system for the state machines; required.

  /// Starts the state machine of node `number`, 1 or 2, from its persisted data. The two nodes must share nothing.
  std::function<machine_handle(caf::actor_system& system, std::size_t number)> start;

  /// Deletes the stored data of both nodes. Called before each case.
  std::function<void()> clear;

  /// Returns the type and payload of entry `number`, starting at 1. For a `divisible_state_machine`, also set
  /// `key_hash` to `route_key(key)`. The entries should cover all commands and several keys.
  std::function<entry(std::uint64_t number)> make_entry;

  /// Query payloads whose responses together reveal the whole state.
  std::vector<bytes> queries;

  std::uint64_t entries = 100; ///< Entries per case, at least 10.
};

/// One required behaviour of a state machine.
struct machine_conformance_case {
  std::string name; ///< Unique description of the behaviour.
  /// Returns the first error, or an empty string if the state machine passes.
  std::function<std::string(const machine_conformance_fixture&)> run;
};

/// Returns all cases.
std::vector<machine_conformance_case> machine_conformance_cases();

} // namespace kommander::testing
