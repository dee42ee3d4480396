/// Use of the replicated log in the simulator: the state machine of each replica has a few registers, and each proposal
/// is an operation on one of them. The responses to clients must be linearizable.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "kommander/entry.hpp"
#include "tests/sim/random.hpp"
#include "tests/support/linearizability/history.hpp"

namespace kommander::sim {

/// Number of registers per partition.
inline constexpr std::uint64_t register_count = 4;

/// Returns the key of a partition's register in histories.
constexpr std::uint64_t register_key(partition_id partition, std::uint64_t which) noexcept {
  return partition.value() * register_count + which;
}

/// Registers of one replica, with their values after each entry, so that a restarted replica can return to an earlier
/// state.
class register_machine {
public:
  /// Executes `x`, the operation of the entry at `index`. Returns it with its response.
  linearizability::operation apply(log_index index, linearizability::operation x);

  /// Records that everything up to `index` is applied.
  void reach(log_index index);

  /// Removes the effects of entries above `index`, except durable ones.
  void rewind(log_index index);

  /// Removes all data, also the durable ones.
  void forget();

  // -- snapshots ------------------------------------------------------------------------------------------------------

  /// Makes everything up to `index` durable.
  void make_durable(log_index index) noexcept {
    durable_ = std::max(durable_, index);
  }

  /// Returns a random recent index, for a compaction.
  [[nodiscard]] log_index any_reached(random_source& random) const;

  /// Returns the current state. `chain`: hash over all applied entries.
  [[nodiscard]] std::string export_state(std::uint64_t chain) const;

  /// Returns the chain in a result of `export_state`, and a wrong number if any part has changed.
  [[nodiscard]] static std::uint64_t chain_of(const std::string& state) noexcept;

  /// Durably imports a result of `export_state` at `index`.
  void import_state(log_index index, const std::string& state);

  [[nodiscard]] log_index durable() const noexcept {
    return durable_;
  }

  [[nodiscard]] log_index applied() const noexcept {
    return applied_;
  }

  [[nodiscard]] linearizability::register_value value_of(std::uint64_t key) const noexcept {
    const auto& versions = registers_[key % register_count];
    return versions.empty() ? 0 : versions.back().value;
  }

private:
  struct version {
    log_index index;
    linearizability::register_value value = 0;
  };

  static constexpr std::size_t reached_max = 16;

  log_index applied_;
  log_index durable_; ///< Lowest index after a restart.
  std::deque<log_index> reached_;
  std::array<std::vector<version>, register_count> registers_;
};

} // namespace kommander::sim
